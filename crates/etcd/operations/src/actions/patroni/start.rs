//! Decides when `pgsql.yml` may start the Patroni of a host: first, after a primary, or not at all.
//!
//! **Invariant:** Patroni is not started on data that is not its own, nor before an instance with newer rows.
//!
//! Not here: the rule (`quorate_postgres`).

use quorate_planner::clients::operations::Refusal;
use quorate_postgres::{Cluster, Objection};

/// When a Patroni starts.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// The cluster has a leader, or no data yet.
    Any,
    /// Before the others, which wait until the cluster has a primary.
    First,
    /// After those.
    Later,
    /// Not in this run, for this reason.
    Never(String),
}

/// `in_play` are the hosts on which the run starts Patroni.
pub(super) fn turn(
    cluster: &Cluster,
    scope: &str,
    host: &str,
    in_play: &[String],
    allows_loss: bool,
) -> Turn {
    let Some(own) = cluster.instances.iter().find(|instance| instance.host == host) else { return Turn::Any };
    let has_data = cluster.instances.iter().any(|instance| instance.database.identifier.is_some());
    let complete = cluster.complete();
    match cluster.check_start(own) {
        Err(why @ Objection::OtherData(_)) if !own.has_patroni => {
            Turn::Never(format!("{why}. Move its data directory aside, so that Patroni copies the primary's"))
        }
        _ if cluster.leader().is_some() || !has_data => Turn::Any,
        _ if complete.iter().any(|instance| instance.name == own.name) => Turn::First,
        _ if complete.iter().any(|instance| in_play.contains(&instance.host)) => Turn::Later,
        Ok(()) | Err(Objection::NoData(_)) => Turn::Later,
        Err(_) if own.has_patroni || allows_loss => Turn::Later,
        Err(why) => Turn::Never(Refusal::StartsTooEarly { scope: scope.to_owned(), why }.to_string()),
    }
}

/// The refusal of a database in `pg_data` that no Patroni has run, unless it is a copy of the cluster's.
pub(super) fn foreign_data(
    cluster: &Cluster,
    host: &str,
    data: &str,
    identifier: Option<u64>,
) -> Option<String> {
    let mut others = cluster.instances.iter().filter(|instance| instance.host != host);
    let is_copy = identifier.is_some() && others.any(|instance| instance.database.identifier == identifier);
    (!is_copy).then(|| {
        format!(
            "pg_data {data} has a database that Patroni has never run, and would leave read-only. Set pg_data to an empty \
             directory, and copy the rows into the new cluster, for example with pg_dumpall"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_postgres::{Database, Instance, Log, State};

    /// The stopped instances `a` and `b`, of which `b` has more rows.
    fn stopped() -> Cluster {
        let instance = |name: &str, end| Instance {
            name: name.into(),
            host: name.into(),
            state: State::Stopped,
            database: Database {
                identifier: Some(7),
                is_standby: name == "a",
                log: Some(Log { timeline: 1, end, ..Log::default() }),
                ..Database::default()
            },
            ..Instance::default()
        };
        Cluster { instances: vec![instance("a", 10), instance("b", 20)], ..Cluster::default() }
    }

    #[test]
    fn instance_with_the_newest_rows_starts_first() {
        let turn = |cluster: &Cluster, host, in_play: &str, allows_loss| {
            turn(cluster, "db", host, &in_play.split(' ').map(str::to_owned).collect::<Vec<_>>(), allows_loss)
        };
        let mut cluster = stopped();
        assert_eq!(["a", "b"].map(|host| turn(&cluster, host, "a b", false)), [Turn::Later, Turn::First]);
        assert!(
            matches!(turn(&cluster, "a", "a", false), Turn::Never(why) if why.contains("a lacks 10 bytes"))
        );
        assert_eq!(turn(&cluster, "a", "a", true), Turn::Later);

        cluster.instances[0].database.identifier = Some(8);
        assert!(
            matches!(turn(&cluster, "a", "a b", true), Turn::Never(why) if why.contains("system identifier"))
        );
    }

    #[test]
    fn database_of_another_program_is_refused_unless_it_is_a_copy() {
        let is_refused = |identifier| foreign_data(&stopped(), "c", "/d", identifier).is_some();
        assert_eq!([Some(7), Some(8), None].map(is_refused), [false, true, true]);
    }
}
