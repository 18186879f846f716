//! Whether the clients survive an operation, checked before its first step, and in which order hosts take their turns.

use std::time::Duration;

use quorate_postgres::Objection;
use quorate_value::quote::shell;

use crate::Release;
use crate::command::STATUS;
use crate::risk::{FAILOVER, LOST_ROWS, OUTAGE};

use super::{
    Api, Clients, ClusterKeys, Fault, KNOWN, Patroni, PatroniFault, PauseOwner, Seen, Settings, Severity,
    UnitState, WantedClients,
};

/// Why an operation does not begin.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the message documents each variant")]
pub enum Refusal {
    #[error(
        "the primary of PostgreSQL cluster {scope} steps down after {} s without etcd (ttl {}, loop_wait {}, \
         retry_timeout {}), and an election may take {} s (etcd_election_timeout {} ms). Increase ttl and retry_timeout \
         with `patronictl edit-config` (loop_wait + 2 × retry_timeout must not be more than ttl). To let the primary step \
         down: {FAILOVER}",
        tolerance(.settings).as_secs_f64(), .settings.ttl.as_secs_f64(), .settings.loop_wait.as_secs_f64(),
        .settings.retry_timeout.as_secs_f64(), interruption(*.election).as_secs_f64(), .election.as_millis()
    )]
    Timeouts { scope: String, settings: Settings, election: Duration },
    #[error(
        "all members will be stopped for a while, and the primary of PostgreSQL cluster {scope} would step down: its \
         failsafe_mode is off, and it is not paused. Run on {host}: `patronictl -c {file} edit-config --force -s \
         failsafe_mode=true {name}`, or `patronictl -c {file} pause {name}`, and `resume` afterwards. To let the \
         primary step down: {FAILOVER}", file = shell(.config), name = shell(.scope)
    )]
    NoFailsafe { scope: String, host: String, config: String },
    #[error(
        "all members will be stopped for a while, and the primary of PostgreSQL cluster {scope} would step down: \
         Patroni on {host} is older than 3.0, and ignores failsafe_mode. Run there: `patronictl -c {file} pause {name}`, \
         and `resume` afterwards. To let the primary step down: {FAILOVER}",
        file = shell(.config), name = shell(.scope)
    )]
    BeforeFailsafe { scope: String, host: String, config: String },
    #[error(
        "etcd {release} has no v2 API, but Patroni on {} uses it ({}): its primary would step down{}", .hosts.join(", "),
        .files.join(", "), crate::Advice::new(None, crate::Cure::MoveToEtcd3).sentence(.options)
    )]
    NoV2 { release: String, hosts: Vec<String>, files: Vec<String>, options: String },
    #[error(
        "etcd {release} returns its member list only after a login, but Patroni on {} asks before it logs in: it would \
         not start again. First upgrade Patroni to {}{}", .hosts.join(", "),
        PatroniFault::LosesLogin.fix().first_releases(),
        if .release.patch.is_some() { String::new() } else {
            format!(". If you install a version before {}, give its full number", KNOWN.etcd.list_needs_login.first_releases())
        }
    )]
    LocksOut { release: Release, hosts: Vec<String> },
    #[error("{0}")]
    Fault(Fault),
    #[error("{0} does not answer: start the host, or repair ssh to it")]
    Unreachable(String),
    #[error("Patroni on {0} would not start after a reboot: enable its unit")]
    NotEnabled(String),
    #[error(
        "PostgreSQL cluster {scope} has no replica to take over ({why}), so it is unavailable meanwhile. To \
         accept that: {OUTAGE}"
    )]
    NoReplica { scope: String, why: String },
    #[error(
        "commits in PostgreSQL cluster {0} would wait, since it has synchronous_mode_strict and no other replica. Turn that \
         setting off with `patronictl edit-config`. To accept the wait: {OUTAGE}"
    )]
    HoldsCommits(String),
    #[error(
        "PostgreSQL cluster {scope} has no working primary, and with other data in etcd, Patroni could promote an instance that \
         lacks confirmed rows: {why}. Bring the primary back first. If all hosts answer, you can instead stop Patroni on each, and \
         afterwards start the instances as `{STATUS}` advises. To accept the loss: {LOST_ROWS}"
    )]
    Forgets { scope: String, why: Objection },
    #[error(
        "the start of Patroni could lose rows of PostgreSQL cluster {scope}: {why}. First start the instance that `{STATUS}` \
         names. To accept the loss: {LOST_ROWS}"
    )]
    StartsTooEarly { scope: String, why: Objection },
    #[error("Patroni on {0} is not running: start it")]
    NotRunning(String),
    #[error(
        "Patroni on {0} is not the main process of a systemd unit, so it cannot be restarted: restart it yourself"
    )]
    NoUnit(String),
    #[error(
        "Patroni on {host} has to restart, but its unit would stop PostgreSQL, too. Set KillMode=process with \
         `systemctl edit {}`", shell(.unit)
    )]
    KillsPostgres { host: String, unit: String },
    #[error(
        "PostgreSQL cluster {0} does not have exactly one primary on the hosts of the inventory: see `patronictl list`"
    )]
    NoPrimary(String),
    #[error("the host of the Patroni {0} is not in the inventory: add it to the group etcd_clients")]
    UnknownPatroni(String),
    #[error(
        "the v3 API has another PostgreSQL cluster below {prefix}, whose primary is {leader}: change `scope` or `namespace` of one of them"
    )]
    PrefixTaken { prefix: String, leader: String },
    #[error(
        "vip-manager on {0} is older than 2.0 and reads only keys of the v2 API, so the virtual IP would be lost. \
         Install a version that asks Patroni instead (`dcs-type: patroni`), or stop it and move the address yourself"
    )]
    OldVipManager(String),
}

/// How long a primary can work without etcd. Patroni renews its lock every `loop_wait`, retries for `retry_timeout`, and
/// the lock expires after `ttl`.
pub fn tolerance(settings: &Settings) -> Duration {
    settings.retry_timeout.min(settings.ttl.saturating_sub(settings.loop_wait))
}

/// How long the restart of a member interrupts etcd at most: one election, which takes up to twice the election timeout,
/// and a second for clients to connect again.
pub fn interruption(election: Duration) -> Duration {
    election.saturating_mul(2).saturating_add(Duration::from_secs(1))
}

/// Checks that a primary keeps its role while one member restarts.
pub fn check_restart(scope: &str, settings: Settings, election: Duration) -> Result<(), Refusal> {
    if tolerance(&settings) > interruption(election) {
        return Ok(());
    }
    Err(Refusal::Timeouts { scope: scope.to_owned(), settings, election })
}

/// Checks that the primaries keep their role while all members are stopped.
pub fn check_outage(clients: &Clients) -> Result<(), Refusal> {
    let is_old = |patroni: &&Patroni| {
        let key = clients.keys.get(&patroni.prefix).and_then(|keys| keys.members.get(&patroni.name));
        let release = key.map_or(&patroni.release, |key| &key.release);
        !release.is_empty() && !KNOWN.patroni.has_failsafe.is_in(release)
    };
    let relies_on_failsafe =
        |it: &&Patroni| it.runs() && clients.settings(it).is_some_and(|it| it.failsafe && it.pause.is_none());
    if let Some(it) = clients.patronis.iter().filter(relies_on_failsafe).find(is_old) {
        let (scope, host, config) = (it.scope().to_owned(), it.host.clone(), it.config.clone());
        return Err(Refusal::BeforeFailsafe { scope, host, config });
    }

    let steps_down = |it: &&Patroni| {
        it.runs() && clients.settings(it).is_some_and(|it| !it.failsafe && it.pause.is_none())
    };
    clients.patronis.iter().find(steps_down).map_or(Ok(()), |it| {
        Err(Refusal::NoFailsafe {
            scope: it.scope().to_owned(),
            host: it.host.clone(),
            config: it.config.clone(),
        })
    })
}

/// Checks that the clients can work with a release of etcd, and returns warnings. `options` select the inventory.
pub fn check_upgrade(clients: &Clients, release: Release, options: &str) -> Result<Vec<String>, Refusal> {
    let v2 = clients.patronis.iter().filter(|it| it.api == Api::V2 && release.has(&KNOWN.etcd.no_v2_api));
    let (hosts, mut files): (Vec<String>, Vec<String>) =
        v2.map(|it| (it.host.clone(), it.config.clone())).unzip();
    if !hosts.is_empty() {
        files.dedup();
        return Err(Refusal::NoV2 {
            release: release.to_string(),
            hosts,
            files,
            options: options.to_owned(),
        });
    }
    let then = Clients { releases: vec![release], ..clients.clone() };
    // the upgrade takes nothing from a Patroni that all members lock out already
    let is_new = clients.releases.iter().any(|it| !it.has(&KNOWN.etcd.list_needs_login));
    let hosts: Vec<String> =
        then.patronis.iter().filter(|it| is_new && then.locks_out(it)).map(|it| it.host.clone()).collect();
    if !hosts.is_empty() {
        return Err(Refusal::LocksOut { release, hosts });
    }
    let needs_login = then.has_auth_with(&KNOWN.etcd.list_needs_login);
    let may_harm = needs_login || release.has(&KNOWN.etcd.no_v2_api);
    let warning = |fault: &Fault| match fault {
        Fault::OldPatroni(_) | Fault::LockedOut { .. } => Some(fault.to_string()),
        Fault::Unreachable(_)
        | Fault::Silent(_)
        | Fault::Uninspected { .. }
        | Fault::NotUnderstood { .. }
            if may_harm =>
        {
            Some(fault.to_string())
        }
        Fault::Unlisted(_) if needs_login => Some(format!(
            "{fault}. With etcd {release}, it may not start again unless its version is {}, or a later one",
            PatroniFault::LosesLogin.fix().first_releases()
        )),
        _ => None,
    };
    let has_auth = clients.auth.as_ref().is_some_and(|auth| auth.enabled);
    let is_mixed = has_auth && release.minor == 5 && clients.releases.iter().any(|it| it.minor == 4);
    let mixed = "until all members run 3.5, do not add users or change passwords with etcdctl: members of 3.4 would \
                 reject these passwords";
    let faults = super::faults(&then, &WantedClients::default());
    Ok(is_mixed.then(|| mixed.to_owned()).into_iter().chain(faults.iter().filter_map(warning)).collect())
}

/// The faults that make it unsafe to take a host away, or show that one is not fully back.
pub fn unready(clients: &Clients) -> Vec<Fault> {
    let is_unready = |fault: &Fault| {
        fault.severity() == Severity::Broken
            || matches!(
                fault,
                Fault::Postgres { .. }
                    | Fault::Diverged { .. }
                    | Fault::Idle(_)
                    | Fault::Paused(_)
                    | Fault::OldApi(_)
                    | Fault::Unread(_)
            )
    };
    super::faults(clients, &WantedClients::default()).into_iter().filter(is_unready).collect()
}

/// Checks that the PostgreSQL clusters stay available while `hosts` reboot one by one.
pub fn check_reboot(clients: &Clients, hosts: &[String], allow_outage: bool) -> Result<(), Refusal> {
    if let Some(fault) = unready(clients).first() {
        return Err(Refusal::Fault(fault.clone()));
    }
    if let Some(silent) =
        clients.unknown.iter().find(|it| it.seen == Seen::Nothing && hosts.contains(&it.host))
    {
        return Err(Refusal::Unreachable(silent.host.clone()));
    }
    for patroni in clients.patronis.iter().filter(|it| hosts.contains(&it.host)) {
        if patroni.state == UnitState::Unreachable {
            return Err(Refusal::Unreachable(patroni.host.clone()));
        }
        if !patroni.starts_at_boot {
            return Err(Refusal::NotEnabled(patroni.host.clone()));
        }
        if !allow_outage {
            check_successor(clients, patroni)?;
        }
    }
    Ok(())
}

/// Checks that a replica can take over, if this Patroni leads.
fn check_successor(clients: &Clients, patroni: &Patroni) -> Result<(), Refusal> {
    if clients.leads(patroni) { successor(clients, patroni).map(drop) } else { Ok(()) }
}

/// The name of the replica that takes over from this Patroni.
pub fn successor(clients: &Clients, leader: &Patroni) -> Result<String, Refusal> {
    let refusal = |objections: Vec<Objection>| {
        let reasons: Vec<String> = objections.iter().map(ToString::to_string).collect();
        let why = if reasons.is_empty() { "it has only one instance".to_owned() } else { reasons.join("; ") };
        Refusal::NoReplica { scope: leader.scope().to_owned(), why }
    };
    clients.postgres(&leader.prefix).successors().map(|all| all[0].name.clone()).map_err(refusal)
}

/// For how long it is worth waiting for a replica that can take over; zero if each cluster has one, or will get none.
pub fn successor_delay(clients: &Clients) -> Duration {
    let is_due = |(prefix, _): &(&String, &ClusterKeys)| {
        clients
            .postgres(prefix)
            .successors()
            .is_err_and(|objections| objections.iter().any(Objection::may_pass))
    };
    clients.keys.iter().filter(is_due).map(|(_, keys)| 2 * keys.loop_wait()).max().unwrap_or_default()
}

/// Checks that no replica with too few rows is promoted, if etcd loses what Patroni has recorded about them.
pub fn check_forgetting(clients: &Clients) -> Result<(), Refusal> {
    for patronis in clients.clusters() {
        let pause = patronis.iter().find_map(|patroni| clients.settings(patroni)?.pause);
        if pause != Some(PauseOwner::Operator)
            && let Err(why) = clients.postgres(&patronis[0].prefix).check_forgetting()
        {
            return Err(Refusal::Forgets { scope: patronis[0].scope().to_owned(), why });
        }
    }
    Ok(())
}

/// Checks that the start of the Patronis on a host loses no rows.
pub fn check_start(clients: &Clients, host: &str) -> Result<(), Refusal> {
    let all = clients.patronis.iter().chain(clients.drained_patronis());
    for patroni in all.filter(|patroni| patroni.host == host && !patroni.runs()) {
        let postgres = clients.postgres(&patroni.prefix);
        if let Some(Err(why)) = postgres.instance(&patroni.name).map(|own| postgres.check_start(own)) {
            return Err(Refusal::StartsTooEarly { scope: patroni.scope().to_owned(), why });
        }
    }
    Ok(())
}

/// Checks that the PostgreSQL clusters take writes without a host. What is wrong with its replicas does not matter.
pub fn check_drain(clients: &Clients, host: &str, allow_outage: bool) -> Result<(), Refusal> {
    let own: Vec<&Patroni> = clients.patronis.iter().filter(|it| it.host == host).collect();
    let is_silent = clients.unknown.iter().any(|it| it.seen == Seen::Nothing && it.host == host);
    if is_silent || own.iter().any(|it| it.state == UnitState::Unreachable) {
        return Err(Refusal::Unreachable(host.to_owned()));
    }

    let mut rest = clients.clone();
    rest.patronis.retain(|it| it.host != host || it.primary || clients.leads(it));
    if let Some(fault) = unready(&rest).first() {
        return Err(Refusal::Fault(fault.clone()));
    }

    for patroni in own {
        if patroni.unit.is_none() {
            return Err(Refusal::NoUnit(host.to_owned()));
        }
        let Some(mut keys) = clients.keys.get(&patroni.prefix).filter(|_| !allow_outage).cloned() else {
            continue;
        };
        check_successor(clients, patroni)?;

        keys.members.remove(&patroni.name);
        if let Some((leader, successor)) = keys.leader.as_mut().zip(keys.members.keys().next())
            && leader.name == patroni.name
        {
            leader.name.clone_from(successor);
        }
        if keys.holds_commits() {
            return Err(Refusal::HoldsCommits(patroni.scope().to_owned()));
        }
    }
    Ok(())
}

/// Sorts hosts for a reboot. Replicas come before primaries, so each cluster has one switchover, to a host that is
/// done. A leader of etcd comes as late as that allows.
pub fn reboot_order(hosts: &mut [String], clients: &[Clients], etcd_leaders: &[String]) {
    hosts.sort_by_cached_key(|host| {
        let roles = clients
            .iter()
            .flat_map(|all| all.patronis.iter().filter(|it| it.host == *host).map(|it| all.leads(it)));
        match (roles.max(), etcd_leaders.contains(host)) {
            (Some(false), false) => 0,
            (None, false) => 1,
            (Some(false), true) => 2,
            (Some(true), false) => 3,
            (Some(true) | None, true) => 4,
        }
    });
}

/// Checks that Patroni can be restarted while PostgreSQL keeps running, and returns its unit.
pub fn restartable(patroni: &Patroni) -> Result<&str, Refusal> {
    let host = patroni.host.clone();
    match patroni.unit.as_deref() {
        None => Err(Refusal::NoUnit(host)),
        Some(unit) if !patroni.keeps_postgres => Err(Refusal::KillsPostgres { host, unit: unit.to_owned() }),
        Some(unit) => Ok(unit),
    }
}

/// Checks that a cluster can move from the v2 API to `etcd3`, and returns the index of its primary. `listed` are the
/// names of the Patronis in the v2 API, `keys` those of the v3 API.
///
/// The primary has to move first: in the v3 API a replica would find no leader, and would be promoted once the pause ends.
pub fn check_etcd3(patronis: &[&Patroni], listed: &[String], keys: &ClusterKeys) -> Result<usize, Refusal> {
    for patroni in patronis {
        if !patroni.runs() {
            return Err(Refusal::NotRunning(patroni.host.clone()));
        }
        restartable(patroni)?;
        if patroni.vip.as_ref().is_some_and(|vip| vip.uses_v2) {
            return Err(Refusal::OldVipManager(patroni.host.clone()));
        }
    }
    if let Some(name) = listed.iter().find(|name| patronis.iter().all(|it| it.name != **name)) {
        return Err(Refusal::UnknownPatroni(name.clone()));
    }
    let primaries: Vec<usize> = (0..patronis.len()).filter(|at| patronis[*at].primary).collect();
    let [primary] = primaries[..] else {
        return Err(Refusal::NoPrimary(patronis.first().map_or_default(|it| it.scope().to_owned())));
    };
    match keys.leader.as_ref().filter(|leader| leader.name != patronis[primary].name) {
        Some(other) => {
            Err(Refusal::PrefixTaken { prefix: patronis[primary].prefix.clone(), leader: other.name.clone() })
        }
        None => Ok(primary),
    }
}

/// Whether a pause has to end: one by a playbook does, one by an operator is kept. Roles of earlier releases mark theirs
/// with a file on the hosts.
pub fn is_own_pause(keys: &ClusterKeys, has_pause_file: bool) -> bool {
    keys.pause().is_some_and(|owner| owner == PauseOwner::Quorate || has_pause_file)
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{clients, keys, lose, names, stop, view, with_auth};
    use super::*;
    use quorate_postgres::{Database, Synchronous, View};

    fn upgrade(clients: &Clients, to: &str) -> Result<Vec<String>, Refusal> {
        check_upgrade(clients, Release::parse(to).unwrap(), "")
    }

    #[test]
    fn replica_is_ready_only_while_it_streams() {
        let is_ready = |change: fn(&mut Patroni)| {
            let mut clients = clients();
            change(&mut clients.patronis[1]);
            unready(&clients).is_empty()
        };
        assert!(is_ready(|_| ()) && is_ready(|it| it.knows_config = false));
        assert!(!is_ready(|it| (it.is_idle, it.settings) = (true, Some(Settings::default()))));
        assert!(!is_ready(|it| (it.knows_config, it.database.view) = (false, Some(Ok(View::default())))));
    }

    #[test]
    fn pause_file_of_earlier_releases_makes_a_pause_ours() {
        let mut clients = clients();
        assert!(!is_own_pause(keys(&mut clients), true));
        keys(&mut clients).settings =
            Some(Settings { pause: Some(PauseOwner::Operator), ..Settings::default() });
        assert_eq!([true, false].map(|has_file| is_own_pause(keys(&mut clients), has_file)), [true, false]);
    }

    #[test]
    fn election_has_to_be_shorter_than_the_timeouts() {
        let check = |ms| check_restart("db", Settings::default(), Duration::from_millis(ms));
        assert_eq!(check(4499), Ok(()));
        assert!(check(4500).unwrap_err().to_string().contains("steps down after 10 s without etcd (ttl 30,"));
    }

    #[test]
    fn outage_needs_the_failsafe_mode_also_if_etcd_is_down() {
        let mut clients = clients();
        assert!(check_outage(&clients).is_err());
        clients.keys.clear();
        for (failsafe, is_safe) in [(false, false), (true, true)] {
            clients.patronis[0].settings = Some(Settings { failsafe, ..Settings::default() });
            assert_eq!(check_outage(&clients).is_ok(), is_safe);
        }

        clients.patronis[0].release = vec![2, 1, 3];
        assert!(matches!(check_outage(&clients), Err(Refusal::BeforeFailsafe { .. })));
    }

    #[test]
    fn upgrade_warns_of_a_patroni_that_would_lose_its_login() {
        let mut clients = clients();
        with_auth(&mut clients, "3.5.16");
        clients.patronis.iter_mut().for_each(|it| it.has_tls = true);
        clients.auth.as_mut().unwrap().takes_certificates = true;
        let warns = |clients: &Clients, to| upgrade(clients, to).unwrap().concat().contains("expired login");
        assert_eq!([warns(&clients, "3.5.27"), warns(&clients, "3.5.28")], [false, true]);

        clients
            .keys
            .values_mut()
            .flat_map(|it| it.members.values_mut())
            .for_each(|it| it.corrections = vec!["loses-login".into()]);
        assert!(!warns(&clients, "3.7.1"));
    }

    #[test]
    fn upgrade_is_refused_for_the_v2_api() {
        let mut clients = clients();
        with_auth(&mut clients, "3.4.23");
        assert!(upgrade(&clients, "3.5.16").unwrap()[0].starts_with("until all members run 3.5"));
        assert!(upgrade(&clients, "3.6.8").unwrap()[0].ends_with("upgrade Patroni to 4.1.1 or later"));
        clients.patronis[1].api = Api::V2;
        assert!(upgrade(&clients, "3.5.16").is_ok());
        assert!(matches!(upgrade(&clients, "3.6"), Err(Refusal::NoV2 { .. })));
    }

    #[test]
    fn upgrade_is_refused_if_patroni_would_not_start_again() {
        let refused = |to, change: fn(&mut Clients)| {
            let mut clients = clients();
            with_auth(&mut clients, "3.4.23");
            change(&mut clients);
            match upgrade(&clients, to) {
                Err(Refusal::LocksOut { hosts, .. }) => hosts.join(" "),
                other => other.map(|_| String::new()).unwrap(),
            }
        };
        assert_eq!(
            ["3.4.42", "3.5", "3.5.28", "3.5.27"].map(|to| refused(to, |_| {})),
            ["p r", "p r", "p r", ""]
        );
        assert_eq!(refused("3.5", |it| keys(it).members.get_mut("p").unwrap().release = vec![4, 0, 8]), "r");
        assert_eq!(refused("3.5", |it| it.auth.as_mut().unwrap().enabled = false), "");
        assert_eq!(refused("3.5", |it| it.patronis[0].has_tls = true), "p r", "TLS alone is no login");
        assert_eq!(refused("3.5", |it| it.patronis[0].state = UnitState::Unreachable), "r");
        let with_certificate = |it: &mut Clients| {
            (it.patronis[0].has_tls, it.auth.as_mut().unwrap().takes_certificates) = (true, true);
        };
        assert_eq!(refused("3.5", with_certificate), "r");
    }

    #[test]
    fn name_of_a_cluster_is_one_word_in_a_command() {
        let (scope, config) = ("shop; touch x".to_owned(), "/etc/my patroni.yml".to_owned());
        let text = Refusal::NoFailsafe { scope, host: "p".into(), config }.to_string();
        assert!(text.contains("`patronictl -c '/etc/my patroni.yml' pause 'shop; touch x'`"), "{text}");
        assert!(text.contains("failsafe_mode=true 'shop; touch x'`"), "{text}");
    }

    #[test]
    fn replicas_reboot_first_and_the_leader_of_etcd_last() {
        for (leader, order) in [("a", "r b p a"), ("p", "r a b p"), ("r", "a b r p")] {
            let mut hosts = names("a p b r");
            reboot_order(&mut hosts, &[clients()], &names(leader));
            assert_eq!(hosts, names(order));
        }
    }

    #[test]
    fn reboot_needs_a_replica_that_replicates() {
        let mut clients = clients();
        assert_eq!(check_reboot(&clients, &names("p"), false), Ok(()));
        clients.patronis[1].starts_at_boot = false;
        assert_eq!(check_reboot(&clients, &names("r"), false), Err(Refusal::NotEnabled("r".into())));
        let mut silent = clients.clone();
        (silent.patronis[1].state, silent.patronis[1].database) =
            (UnitState::Unreachable, Database::default());
        assert_eq!(check_reboot(&silent, &names("r"), false), Err(Refusal::Unreachable("r".into())));
        view(&mut clients, 0).senders.clear();
        assert!(matches!(check_reboot(&clients, &names("p"), false), Err(Refusal::Fault(_))));
        clients.patronis.pop();
        keys(&mut clients).members.remove("r");
        assert!(matches!(check_reboot(&clients, &names("p"), false), Err(Refusal::NoReplica { .. })));
        assert_eq!(check_reboot(&clients, &names("p"), true), Ok(()));
    }

    #[test]
    fn host_is_drained_only_if_the_rest_takes_writes() {
        let check = |host, change: fn(&mut Clients)| {
            let mut clients = clients();
            change(&mut clients);
            check_drain(&clients, host, false)
        };
        assert_eq!([check("p", |_| {}), check("r", |_| {})], [Ok(()), Ok(())]);

        let stop_replica: fn(&mut Clients) = |it| it.patronis[1].state = UnitState::Failed;
        assert_eq!(check("r", stop_replica), Ok(()));
        assert!(matches!(check("p", stop_replica), Err(Refusal::Fault(Fault::Stopped { .. }))));

        let make_strict: fn(&mut Clients) = |it| {
            keys(it).settings = Some(Settings { synchronous: true, is_strict: true, ..Settings::default() });
            keys(it).record.sync = Some(Synchronous { leader: "p".into(), standbys: names("r"), quorum: 0 });
        };
        for host in ["p", "r"] {
            assert_eq!(check(host, make_strict), Err(Refusal::HoldsCommits("db".into())));
        }

        let alone = check("p", |it| {
            it.patronis.pop();
            keys(it).members.remove("r");
        });
        assert!(matches!(alone, Err(Refusal::NoReplica { .. })));
    }

    #[test]
    fn all_patronis_move_to_etcd3_or_none() {
        let mut clients = clients();
        let mut v3 = keys(&mut clients).clone();
        let both = [&clients.patronis[1], &clients.patronis[0]];
        assert_eq!(check_etcd3(&both, &names("p r"), &v3), Ok(1));
        assert_eq!(check_etcd3(&both, &names("p r x"), &v3), Err(Refusal::UnknownPatroni("x".into())));
        assert_eq!(check_etcd3(&both[..1], &names("r"), &v3), Err(Refusal::NoPrimary("db".into())));
        v3.leader.as_mut().unwrap().name = "other".into();
        assert!(matches!(check_etcd3(&both, &names("p r"), &v3), Err(Refusal::PrefixTaken { .. })));
    }

    #[test]
    fn move_to_etcd3_needs_clients_that_can_follow() {
        let refusal = |change: fn(&mut Patroni)| {
            let mut primary = clients().patronis.remove(0);
            change(&mut primary);
            check_etcd3(&[&primary], &names("p"), &ClusterKeys::default()).unwrap_err()
        };
        assert_eq!(refusal(|it| it.state = UnitState::Stopped), Refusal::NotRunning("p".into()));
        assert_eq!(refusal(|it| it.unit = None), Refusal::NoUnit("p".into()));
        assert!(matches!(refusal(|it| it.keeps_postgres = false), Refusal::KillsPostgres { .. }));
        assert_eq!(refusal(|it| it.vip.as_mut().unwrap().uses_v2 = true), Refusal::OldVipManager("p".into()));
    }

    #[test]
    fn reboot_of_a_primary_needs_a_replica_that_may_take_over() {
        let refusal = |host, lag, no_failover| {
            let mut clients = clients();
            view(&mut clients, 0).senders[0].lag = Some(lag);
            keys(&mut clients).members.get_mut("r").unwrap().no_failover = no_failover;
            check_reboot(&clients, &names(host), false).err().map(|it| it.to_string())
        };
        assert_eq!([refusal("p", 1 << 20, false), refusal("r", 1 << 30, true)], [None, None]);
        assert!(refusal("p", 0, true).unwrap().contains("r has the tag nofailover"));
        assert!(refusal("p", 25_000_000, false).unwrap().contains("r is 25000000 bytes behind"));
    }

    #[test]
    fn successor_can_hold_the_virtual_ip() {
        let mut clients = clients();
        assert_eq!(successor(&clients, &clients.patronis[0]).as_deref(), Ok("r"));
        clients.patronis[1].vip = None;
        let refusal = check_drain(&clients, "p", false).unwrap_err().to_string();
        assert!(refusal.contains("no vip-manager would give r the virtual IP"), "{refusal}");
    }

    #[test]
    fn etcd_forgets_only_if_no_stale_replica_would_be_promoted() {
        let is_refused = |change: fn(&mut Clients)| {
            let mut clients = clients();
            clients.patronis[1].database.log.as_mut().unwrap().end = 50;
            change(&mut clients);
            check_forgetting(&clients).is_err()
        };
        assert!(is_refused(|it| stop(it, 0)) && is_refused(|it| lose(it, 0)));
        assert!(
            !is_refused(|_| ())
                && !is_refused(|it| it.keys.clear())
                && !is_refused(|it| keys(it).leader = None)
        );
        assert!(!is_refused(|it| (0..2).for_each(|at| stop(it, at))));
    }
}
