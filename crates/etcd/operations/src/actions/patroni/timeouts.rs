//! Gives a running cluster the edits of `pg_ttl`, `pg_loop_wait` and `pg_retry_timeout`.
//!
//! Patroni reads `bootstrap.dcs` in its file only for a new cluster. Later, these settings are in etcd.
//!
//! **Invariant:** only a value that changes in the file is set, so what a person has set with `patronictl` stays otherwise.
//!
//! Not here: the files, and their way back ([`roll`](super::roll)).

use super::Work;
use super::change::Change;
use super::files::{File, Texts};
use super::machine::{Machine, Settings};
use super::verify::{self, Fault, INTERVAL};
use quorate_looking::patroni::values::least_ttl;
use quorate_looking::session::message;
use std::time::{Duration, Instant};

/// Each setting with Patroni's default, and the lowest value that it supports.
const SETTINGS: [(&str, i64, i64); 3] = [("ttl", 30, 20), ("loop_wait", 10, 1), ("retry_timeout", 10, 3)];

/// A setting of the cluster that gets another value.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Timeout {
    name: &'static str,
    present: i64,
    wanted: i64,
}

impl Timeout {
    pub(super) fn describe(&self) -> String {
        format!("change {} from {} to {} in etcd", self.name, self.present, self.wanted)
    }
}

/// The former and the wanted text of a setting below `bootstrap.dcs`, if these differ.
fn edit(change: &Change, path: &str) -> Option<(String, String)> {
    let text =
        |texts: &Texts| Some(Settings::of(texts.get(&File::Patroni)?).text(&format!("bootstrap.dcs.{path}")));
    text(&change.former).zip(text(&change.wanted)).filter(|(former, wanted)| former != wanted)
}

/// The settings of its cluster, as an instance has last seen them.
fn seen(machine: &Machine) -> Settings {
    Settings::of(machine.patroni().map_or("", |it| &it.postgres.settings))
}

/// What these changes mean for the cluster, or their refusal.
pub(super) fn find(machines: &[Machine], changes: &[Change]) -> Result<Vec<Timeout>, String> {
    let Some(cluster) = machines.iter().max_by_key(|it| (it.is_primary(), it.runs_patroni())).map(seen)
    else {
        return Ok(Vec::new());
    };

    let (mut all, mut after) = (Vec::new(), [0; 3]);
    for ((name, default, lowest), after) in SETTINGS.into_iter().zip(&mut after) {
        let present = cluster.text(name).parse().unwrap_or(default);
        let values: Vec<i64> = changes.iter().filter_map(|it| edit(it, name)?.1.parse().ok()).collect();
        let wanted = values.first().copied().unwrap_or(present);
        *after = wanted;

        if values.iter().any(|other| *other != wanted) {
            return Err(format!("pg_{name} differs between the hosts, but the cluster has only one {name}"));
        }
        if wanted != present && wanted < lowest {
            return Err(format!("pg_{name} is {wanted}, but Patroni needs at least {lowest} s"));
        }
        all.extend((wanted != present).then_some(Timeout { name, present, wanted }));
    }

    let [ttl, cycle, retry] = after;
    if !all.is_empty() && least_ttl(cycle, retry) > ttl {
        return Err(format!(
            "with the cluster's other settings in etcd, loop_wait {cycle} + 2 × retry_timeout {retry} would be more than ttl \
             {ttl}. Give pg_ttl a greater value, or change the others with `patronictl edit-config`"
        ));
    }
    Ok(all)
}

/// The warning for an edit that has no effect on a running cluster.
pub(super) fn unapplied(changes: &[Change]) -> Option<String> {
    changes.iter().any(|it| edit(it, "postgresql.parameters").is_some()).then(|| {
        "pg_parameters has changed, but it counts only for a new cluster. To change the parameters of this one, run on one \
         of its hosts, as root: patronictl -c /etc/patroni/config.yml edit-config -p NAME=VALUE"
            .to_owned()
    })
}

impl Work<'_> {
    /// Sets them, and waits until all instances have them and work but for the `excused`. Otherwise, it sets the former ones.
    pub(super) async fn set_timeouts(
        &self,
        timeouts: &[Timeout],
        hosts: &[String],
        excused: &[Fault],
        limit: Duration,
    ) -> Result<(), String> {
        if timeouts.is_empty() {
            return Ok(());
        }

        let machines = Machine::all(&self.context, hosts, &[], &[]).await.map_err(|it| message(&it))?;
        let running = machines.iter().filter(|it| it.runs_patroni()).max_by_key(|it| it.is_primary());
        let host = &running.ok_or("no Patroni runs that could change the timeouts in etcd")?.host;
        let instance = self.instance(host).await.map_err(|it| message(&it))?;
        let set = async |value: fn(&Timeout) -> i64| {
            let pairs: Vec<String> =
                timeouts.iter().map(|it| format!("-s {}={}", it.name, value(it))).collect();
            let words = format!("edit-config --force --quiet {}", pairs.join(" "));
            let done = instance.patronictl(&self.context, &words).await;
            done.map_err(|error| format!("`patronictl {words}` fails on {host}: {error}"))
        };

        set(|it| it.wanted).await?;
        let Err(why) = Box::pin(self.await_timeouts(timeouts, hosts, excused, limit)).await else {
            return Ok(());
        };
        Err(match set(|it| it.present).await {
            Ok(_) => why,
            Err(problem) => format!("{why}\n  etcd keeps the new timeouts, since {problem}"),
        })
    }

    async fn await_timeouts(
        &self,
        timeouts: &[Timeout],
        hosts: &[String],
        excused: &[Fault],
        limit: Duration,
    ) -> Result<(), String> {
        let lacks_one = |machine: &&Machine| {
            machine.runs_patroni()
                && timeouts.iter().any(|it| seen(machine).text(it.name) != it.wanted.to_string())
        };

        let began = Instant::now();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let now = Machine::all(&self.context, hosts, hosts, &[]).await.map_err(|it| message(&it))?;
            let mut faults = verify::try_all(&self.context, &now).await.faults;
            faults.retain(|it| !it.is_among(excused));

            let behind = now.iter().find(lacks_one);
            if behind.is_none() && faults.is_empty() {
                return Ok(());
            }
            if began.elapsed() < limit && !self.call.run.is_interrupted() {
                continue;
            }
            return Err(match behind {
                Some(machine) => format!("Patroni on {} has not read the new timeouts", machine.host),
                None => verify::explain(&self.context, &faults).await,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::network::tests::machine;
    use super::*;

    fn change(former: &str, wanted: &str) -> Change {
        let texts = |dcs: &str| [(File::Patroni, format!("bootstrap: {{dcs: {{{dcs}}}}}").into())].into();
        Change { former: texts(former), wanted: texts(wanted), ..Change::default() }
    }

    #[test]
    fn only_an_edit_reaches_etcd_and_only_if_it_fits_the_other_settings_there() {
        let mut primary = machine("scope: a", "");
        primary.report.patronis[0].postgres.settings =
            r#"{"ttl": 60, "retry_timeout": 20}"#.to_owned().into();

        for (edits, expected) in [
            (
                &[("ttl: 30, loop_wait: 10", "ttl: 30, loop_wait: 5")][..],
                Ok("change loop_wait from 10 to 5 in etcd"),
            ),
            (&[("ttl: 30", "ttl: 60")], Ok("")),
            (&[("ttl: 30", "")], Ok("")),
            (&[("ttl: 30", "ttl: 40")], Err("2 × retry_timeout 20 would be more than ttl 40")),
            (&[("loop_wait: 10", "loop_wait: 0")], Err("at least 1 s")),
            (&[("ttl: 30", "ttl: 70"), ("ttl: 30", "ttl: 80")], Err("differs between the hosts")),
        ] {
            let changes: Vec<Change> = edits.iter().map(|(former, wanted)| change(former, wanted)).collect();
            let found = find(std::slice::from_ref(&primary), &changes);
            match (found.map(|all| all.iter().map(Timeout::describe).collect::<String>()), expected) {
                (Err(refusal), Err(words)) => assert!(refusal.contains(words), "{refusal}"),
                (found, _) => assert_eq!(found.as_deref().map_err(String::as_str), expected),
            }
        }
    }

    #[test]
    fn new_parameters_get_a_warning() {
        let with = |parameters: &str| format!("postgresql: {{parameters: {parameters}}}");
        assert!(unapplied(&[change(&with("{}"), &with("{work_mem: 8MB}"))]).is_some());
        assert!(unapplied(&[change(&with("{}"), &format!("ttl: 40, {}", with("{}")))]).is_none());
    }
}
