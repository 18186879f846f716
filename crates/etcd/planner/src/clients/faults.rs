//! What is wrong with the clients of a cluster, and where they differ from the inventory.

use crate::remedies::{self, OF_CLIENTS};
use std::collections::BTreeSet;
use std::time::Duration;

use quorate_postgres::{Cluster, MissingRows, Objection, Writes};
use quorate_value::quote::shell;

use super::apps::Leaky;
use super::auth::Gateway;
use super::kubernetes::{ApiServer, Expiry};
use super::secrets::KeyCopy;
use super::{
    Api, Astray, Clients, ClusterKeys, KNOWN, Obstacle, Patroni, PauseOwner, Standby, UnitState, Unknown,
    VipManager, WantedClients, dotted,
};

/// A certificate with fewer days left is a fault.
pub(super) const CERTIFICATE_DAYS: i64 = 30;

fn expires(days: i64) -> String {
    if days < 0 { "has expired".to_owned() } else { format!("expires in {days} days") }
}

/// `Patroni` with its release, if that is known.
fn named(release: &[u32]) -> String {
    format!("Patroni {}", dotted(release)).trim_end().to_owned()
}

/// How much a fault counts, from worst to least.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// A client does not work. No operation ends well.
    Broken,
    /// Authentication is not as the inventory has it. `sync` and `auth` do not end well.
    Unapplied,
    /// Something has to be done, but etcd is not the cause.
    Attention,
    /// A part of the inventory that `sync` does not apply, or a check that was not possible.
    Omitted,
    /// A possible improvement.
    Advice,
}

fn which_primary(former: Option<&(String, String)>) -> String {
    match former {
        Some((host, _)) => format!(
            "That on {host} does not have the leader key: stop it, and save the writes that only it has"
        ),
        None => "etcd does not show which is the leader: stop all but the one that has the writes you need"
            .to_owned(),
    }
}

fn missing_rows(MissingRows { unseen, best, known_loss }: &MissingRows) -> String {
    let loss = match known_loss {
        0 => "any that were confirmed without it".to_owned(),
        bytes => format!("those in at least {} of WAL", crate::size(*bytes)),
    };
    format!(
        "its newest rows may be only on {}, whose data was not seen. Bring that instance back. A failover to {best} would lose \
         {loss}; to accept that, run Patroni there, and `patronictl failover`",
        unseen.join(" or ")
    )
}

/// Something about the clients that is wrong.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
#[expect(missing_docs, reason = "the message documents each variant")]
pub enum Fault {
    #[error("PostgreSQL cluster {cluster} has a primary on each of {}. {}", .hosts.join(", "), which_primary(.former.as_ref()))]
    TwoPrimaries { cluster: String, hosts: Vec<String>, former: Option<(String, String)> },
    #[error(
        "both {other} and {host} have the virtual IP {address}, so clients may reach {host}, which does not have the leader"
    )]
    TwoHolders { address: String, host: String, other: String, unit: String },
    #[error("{unit} is not running on {host}; `journalctl -u {}` there shows why", shell(.unit))]
    Stopped {
        host: String,
        unit: String,
        #[serde(default)]
        has_failed: bool,
    },
    #[error("Patroni is not running on {host}. Do not start it yet: {why}")]
    StartsLater { host: String, why: Objection },
    #[error("PostgreSQL cluster {cluster} has no primary, and {}", missing_rows(.rows))]
    RowsAway { cluster: String, rows: MissingRows },
    #[error(
        "PostgreSQL on {host} cannot follow the primary, and gets no rows: it has {} of WAL that a failover has left behind. \
         Save any rows that you need from it, then copy the primary's data: `quorate patronictl reinit {} {}`",
        crate::size(*.bytes), shell(.cluster), shell(.name)
    )]
    Diverged { host: String, cluster: String, name: String, bytes: u64 },
    #[error(
        "commits on {host} wait, since {}", match .replicas.as_slice() {
            [] => "its synchronous replica is not connected. A working Patroni ends that in its next cycle".to_owned(),
            all => format!("the synchronous replica on {} does not confirm them: check its disk and its network", all.join(", ")),
        }
    )]
    CommitsWait { host: String, replicas: Vec<String> },
    #[error("{unit} on {host} will not start after a reboot, since its unit is disabled")]
    Disabled { host: String, unit: String },
    #[error("{host} {drain}")]
    Drained { host: String, drain: crate::facts::Drain },
    #[error("Patroni on {host} exits with an error: {error}. Before you start it again: {}", remedies::find(OF_CLIENTS, .error).unwrap_or("remove that cause"))]
    Ends { host: String, error: String },
    #[error(
        "Patroni on {0} has no key in etcd, and its host does not answer: start the host, or delete it from the \
         inventory if it is lost"
    )]
    Unreachable(String),
    #[error(
        "the Patroni {name} reports the state `{state}`, and its host was not examined: name that host, too"
    )]
    Unseen { name: String, state: String },
    #[error(
        "Patroni on {host} has the name `{name}`, as that on {other} has: give it a name of its own, and restart it"
    )]
    SameName { host: String, name: String, other: String },
    #[error(
        "commits in PostgreSQL cluster {0} wait, since it has synchronous_mode_strict and no replica that can confirm them: \
         bring a replica back, or turn that setting off with `patronictl edit-config`"
    )]
    HoldsCommits(String),
    #[error("cannot inspect Patroni on {host}: {why}")]
    Uninspected { host: String, why: String },
    #[error(
        "the clients on {0} are in an unknown state, since that host does not answer: start it, or delete it from the \
         inventory if it is lost"
    )]
    Silent(String),
    #[error("{program} on {host} was not checked, and no operation can update it: {why}")]
    NotUnderstood { program: String, host: String, why: String },
    #[error("Patroni on {host} does not work: {why}")]
    LostEtcd { host: String, why: String },
    #[error("{} on {host} cannot use etcd: {obstacle}", named(.release))]
    Blocked { host: String, release: Vec<u32>, obstacle: Obstacle },
    #[error(
        "{} on {host} waits for etcd at {endpoints}, so it does not look after PostgreSQL{}", named(.release),
        if .error.is_empty() { "; its log shows why".to_owned() } else { format!(". Its log has: {error}") }
    )]
    Waits { host: String, release: Vec<u32>, endpoints: String, error: String },
    #[error("{} on {host} will not start again: {}", named(.release), Obstacle::ListsBeforeLogin)]
    LockedOut { host: String, release: Vec<u32> },
    #[error(
        "vip-manager on {host} waits for the leader `{awaited}`, but its Patroni is `{name}`, so the host never gets the \
         virtual IP: set its trigger-value to that name, and restart it"
    )]
    OtherName { host: String, awaited: String, name: String, leads: bool },
    #[error("PostgreSQL cluster {0} has no primary; `patronictl list` and Patroni's log show why")]
    NoPrimary(String),
    #[error(
        "PostgreSQL on {0} takes no writes: its Patroni has the leader key, but the promotion has not ended. It may wait for a \
         restore_command that hangs, or still replay the log; `ps f -u postgres` there shows which"
    )]
    NotPromoted(String),
    #[error(
        "PostgreSQL cluster {cluster} has no replica to fail over to. {} streams from it, but no Patroni there has a key in etcd: \
         if that is a replica, name its host, too", .hosts.join(", ")
    )]
    Keyless { cluster: String, hosts: Vec<String> },
    #[error("vip-manager on {host} does not work: {why}")]
    Address { host: String, why: String, managed: bool, unit: String },
    #[error(
        "PostgreSQL cluster {0} took writes before, and takes none now; `patronictl list` and Patroni's log show why"
    )]
    ReadOnly(String),
    #[error("PostgreSQL cluster {0} has no primary, and gets none until `patronictl resume`")]
    PausedWithoutPrimary(String),
    #[error("the certificate {path}, with which a client on {host} connects to etcd, {}", expires(*.days))]
    Certificate { host: String, path: String, days: i64 },
    #[error("the certificate of the application {name} {}", expires(*.days))]
    AppCertificate { name: String, days: i64 },
    #[error("give the application {name} its renewed certificate: the former one {}", expires(*.days))]
    AppRenewed { name: String, days: i64 },
    #[error("etcd has no user for the application {0}")]
    AppUser(String),
    #[error(
        "Patroni at {} ({}) was not checked: its host does not answer or is not in the group etcd_clients, or no systemd \
         unit runs it", .0.address, .0.key
    )]
    Unlisted(super::Unlisted),
    #[error("{0}")]
    Astray(Astray),
    #[error(
        "PostgreSQL cluster {0} has no failover: a run has paused it, and is still under way or was killed"
    )]
    LeftPaused(String),
    #[error("only some Patronis of PostgreSQL cluster {0} have moved from etcd's v2 API to etcd3")]
    HalfMoved(String),
    #[error("the API server on {host} is not ready: {why}")]
    ApiServer { host: String, why: String },
    #[error(
        "an operation has stopped the API server on {0}, and is still under way or was killed: the same \
         command finishes it, or this one only starts the API server"
    )]
    ApiServerLeftStopped(String),
    #[error("on {host}, {expiry}. {}", .expiry.remedy())]
    ControlPlaneCertificate { host: String, expiry: Expiry },
    #[error("authentication is off, although etcd_auth is true")]
    AuthOff,
    #[error("authentication is on, although etcd_auth is false")]
    AuthOn,
    #[error("etcd lacks users that are in etcd_users: {}", .0.join(", "))]
    MissingUsers(Vec<String>),
    #[error("{0}")]
    Gateway(Gateway),
    #[error(
        "the configuration of Patroni on {0} has changed since its start, so it may run with other endpoints or another login"
    )]
    Outdated(String),
    #[error("{0}")]
    Stale(super::endpoints::Stale),
    #[error("PostgreSQL on {host} {why}; its log there, or Patroni's, shows why")]
    Postgres { host: String, why: String },
    #[error("Patroni on {0} runs, but its PostgreSQL does not")]
    Idle(String),
    #[error(
        "Patroni on {host} does not work, and none of its endpoints ({endpoints}) is one that a member advertises"
    )]
    Stray { host: String, endpoints: String },
    #[error(
        "the replacement of the CA is not finished, so certificates of the old one may still be accepted"
    )]
    CaUnfinished,
    #[error("the backup timer is stopped")]
    TimerStopped(String),
    #[error("the last run of the backup timer has failed")]
    TimerFailed(String),
    #[error("PostgreSQL cluster {cluster} lacks a replica, since Patroni is not set up on {}", .hosts.join(", "))]
    MissingReplica { cluster: String, hosts: Vec<String> },
    #[error("pgsql.yml has not applied the inventory's {} on {}", .variables.join(", "), .hosts.join(", "))]
    Edited { variables: Vec<String>, hosts: Vec<String> },
    #[error(
        "no Patroni has the key {0}leader, so that PostgreSQL cluster has no primary. None of its hosts was examined"
    )]
    UnseenWithoutPrimary(String),
    #[error("Patroni is not set up on {}", .0.join(", "))]
    NotSetUp(Vec<String>),
    #[error("vip-manager is not set up on {}, although pg_vip_address is set", .0.join(", "))]
    NoVipManager(Vec<String>),
    #[error("etcd_backup_schedule is `{wanted}`, but this controller has {}", .has.as_ref().map_or("no backup timer".into(), |has| format!("a timer for `{has}`")))]
    Schedule { wanted: String, has: Option<String> },
    #[error("PostgreSQL cluster {0} was not checked, since its keys in etcd cannot be read")]
    Unread(String),
    #[error("PostgreSQL cluster {0} is paused, so it has no failover until `patronictl resume`")]
    Paused(String),
    #[error("Patroni of PostgreSQL cluster {0} uses etcd's v2 API, which etcd 3.6 no longer has")]
    OldApi(String),
    #[error(
        "Patroni of PostgreSQL cluster {0} does not recognize an expired login with this version of etcd, so its primary \
         may step down if a member fails: upgrade Patroni to 4.1.1 or later"
    )]
    OldPatroni(String),
    #[error(
        "vip-manager of PostgreSQL cluster {0} gives up the virtual IP while etcd has no leader or one member answers badly, \
         even if Patroni keeps the primary; `quorate doctor` shows the cure"
    )]
    VipNeedsLeader(String),
    #[error("{0}")]
    #[serde(skip)]
    Leaky(Leaky),
    #[error(
        "{why}. {}, since changes of the cluster need them", match .copy {
            None => "Copy the project's keys into pki_dir",
            Some(KeyCopy::Vault) => "Unpack the project's keys from their vault",
            Some(KeyCopy::Backup) => "Unpack the project's keys from an encrypted backup",
        }
    )]
    LacksKeys { why: String, copy: Option<KeyCopy> },
}

impl Fault {
    /// How much it counts.
    pub fn severity(&self) -> Severity {
        match self {
            Self::TwoPrimaries { .. }
            | Self::TwoHolders { .. }
            | Self::Stopped { .. }
            | Self::StartsLater { .. }
            | Self::RowsAway { .. }
            | Self::Ends { .. }
            | Self::SameName { .. }
            | Self::Unreachable(_)
            | Self::Uninspected { .. }
            | Self::Blocked { .. }
            | Self::Waits { .. }
            | Self::OtherName { leads: true, .. }
            | Self::LostEtcd { .. }
            | Self::NoPrimary(_)
            | Self::NotPromoted(_)
            | Self::ReadOnly(_)
            | Self::Address { .. }
            | Self::LeftPaused(_)
            | Self::HalfMoved(_)
            | Self::Astray(Astray { belongs: true, .. })
            | Self::ApiServer { .. }
            | Self::ControlPlaneCertificate { expiry: Expiry { days: ..0, .. }, .. }
            | Self::ApiServerLeftStopped(_) => Severity::Broken,
            Self::AuthOff | Self::AuthOn | Self::MissingUsers(_) | Self::Gateway(_) => Severity::Unapplied,
            Self::ControlPlaneCertificate { .. }
            | Self::PausedWithoutPrimary(_)
            | Self::Disabled { .. }
            | Self::Drained { .. }
            | Self::HoldsCommits(_)
            | Self::CommitsWait { .. }
            | Self::Diverged { .. }
            | Self::OtherName { .. }
            | Self::Certificate { .. }
            | Self::AppCertificate { .. }
            | Self::AppUser(_)
            | Self::LockedOut { .. }
            | Self::LacksKeys { .. }
            | Self::Outdated(_)
            | Self::Stale(_)
            | Self::Postgres { .. }
            | Self::Unseen { .. }
            | Self::Silent(_)
            | Self::MissingReplica { .. }
            | Self::Edited { .. }
            | Self::NoVipManager(_)
            | Self::UnseenWithoutPrimary(_)
            | Self::Idle(_)
            | Self::Stray { .. }
            | Self::CaUnfinished
            | Self::TimerStopped(_)
            | Self::TimerFailed(_) => Severity::Attention,
            Self::NotSetUp(_)
            | Self::Schedule { .. }
            | Self::Unread(_)
            | Self::Astray(_)
            | Self::NotUnderstood { .. }
            | Self::Keyless { .. }
            | Self::Unlisted(_) => Severity::Omitted,
            Self::Paused(_)
            | Self::OldApi(_)
            | Self::OldPatroni(_)
            | Self::VipNeedsLeader(_)
            | Self::Leaky(_)
            | Self::AppRenewed { .. } => Severity::Advice,
        }
    }

    /// Whether a database that exists differs from the inventory, until `pgsql.yml` runs.
    pub fn awaits_pgsql(&self) -> bool {
        matches!(self, Self::MissingReplica { .. } | Self::Edited { .. } | Self::NoVipManager(_))
    }

    /// Whether it says that this Patroni does not work.
    pub fn is_about(&self, patroni: &Patroni) -> bool {
        match self {
            Self::Stopped { host, unit, .. } => {
                *host == patroni.host && patroni.unit.as_ref().is_none_or(|own| own == unit)
            }
            Self::Ends { host, .. }
            | Self::StartsLater { host, .. }
            | Self::Diverged { host, .. }
            | Self::SameName { host, .. }
            | Self::LostEtcd { host, .. }
            | Self::Blocked { host, .. }
            | Self::Waits { host, .. }
            | Self::Postgres { host, .. }
            | Self::Stray { host, .. }
            | Self::NotPromoted(host)
            | Self::Idle(host) => *host == patroni.host,
            Self::NoPrimary(scope) | Self::ReadOnly(scope) | Self::RowsAway { cluster: scope, .. } => {
                scope == patroni.scope()
            }
            Self::Astray(astray) => astray.program == patroni.program().to_string(),
            _ => false,
        }
    }

    /// The same for its vip-manager.
    pub fn is_about_vip_of(&self, patroni: &Patroni) -> bool {
        match self {
            Self::Stopped { host, .. } => *host == patroni.host && !self.is_about(patroni),
            Self::Address { host, .. } | Self::OtherName { host, .. } | Self::TwoHolders { host, .. } => {
                *host == patroni.host
            }
            Self::Astray(astray) => {
                patroni.vip_program().is_some_and(|vip| astray.program == vip.to_string())
            }
            _ => false,
        }
    }

    /// Whether clients may write to two instances. That comes before all else, also if etcd has no quorum.
    pub fn splits_writes(&self) -> bool {
        matches!(self, Self::TwoPrimaries { .. } | Self::TwoHolders { .. })
    }

    /// Whether it is only a symptom, so that its cure is a guess.
    pub fn lacks_cause(&self) -> bool {
        matches!(
            self,
            Self::Stopped { has_failed: true, .. }
                | Self::LostEtcd { .. }
                | Self::Waits { .. }
                | Self::Address { .. }
                | Self::NoPrimary(_)
                | Self::ReadOnly(_)
                | Self::Postgres { .. }
                | Self::Idle(_)
        )
    }

    /// Whether it may pass by itself.
    pub fn may_pass(&self) -> bool {
        matches!(
            self,
            Self::LostEtcd { .. }
                | Self::TwoPrimaries { .. }
                | Self::TwoHolders { .. }
                | Self::Blocked { .. }
                | Self::Waits { .. }
                | Self::Ends { .. }
                | Self::NotPromoted(_)
                | Self::RowsAway { .. }
                | Self::NoPrimary(_)
                | Self::ReadOnly(_)
                | Self::Astray(_)
                | Self::Address { .. }
                | Self::ApiServer { .. }
        )
    }

    /// How much longer than other faults it may take to pass. A kubelet waits up to five minutes before it starts a pod
    /// that has failed several times.
    pub fn delay(&self) -> Duration {
        if matches!(self, Self::ApiServer { .. }) { Duration::from_mins(5) } else { Duration::ZERO }
    }
}

/// Returns the faults, the worst first.
pub fn faults(clients: &Clients, wanted: &WantedClients) -> Vec<Fault> {
    let mut faults: Vec<Fault> = clients.unknown.iter().map(Unknown::fault).collect();
    let drained = clients.drained.iter().filter(|(_, it)| !it.has_member);
    faults.extend(drained.map(|(host, it)| Fault::Drained { host: host.clone(), drain: it.drain.clone() }));
    for mut patronis in clients.clusters() {
        let postgres = clients.postgres(&patronis[0].prefix);
        if postgres.leader().is_none() {
            // The first advice is followed first.
            let complete = postgres.complete();
            patronis.sort_by_key(|patroni| {
                complete.iter().position(|instance| instance.name == patroni.name).unwrap_or(usize::MAX)
            });
        }
        faults.extend(disabled(&patronis));
        faults.extend(super::rivals::faults(clients, &patronis));
        faults.extend(of_cluster(clients, &postgres, &patronis).into_iter().flatten());
        faults.extend(unapplied(clients, wanted, &patronis).into_iter().flatten());
        for (name, key) in clients.keys.get(&patronis[0].prefix).into_iter().flat_map(|keys| &keys.members) {
            // A Patroni that has got another name leaves the key of its former one.
            let is_seen = |patroni: &&Patroni| {
                patroni.name == *name || !key.api_address.is_empty() && patroni.api_address == key.api_address
            };
            let is_drained = clients.drained_patronis().any(|it| is_seen(&it));
            let is_unseen = key.state != "running" && !is_drained && !patronis.iter().any(is_seen);
            faults.extend(is_unseen.then(|| Fault::Unseen { name: name.clone(), state: key.state.clone() }));
        }
        for patroni in patronis {
            faults.extend(
                of_patroni(clients, &postgres, patroni).into_iter().chain(of_vip_manager(clients, patroni)),
            );
            let expiring = patroni.certificates.iter().filter(|(_, days)| *days < CERTIFICATE_DAYS).cloned();
            faults.extend(expiring.map(|(path, days)| Fault::Certificate {
                host: patroni.host.clone(),
                path,
                days,
            }));
        }
    }
    if let Some(first) = clients.first_certificate.clone().filter(|it| it.is_due) {
        let fault = Fault::Certificate { host: first.host, path: first.path, days: first.days };
        if !faults.contains(&fault) {
            faults.push(fault);
        }
    }
    let lacks_primary = |(prefix, keys): &(&String, &ClusterKeys)| {
        keys.leader.is_none()
            && clients.patronis.iter().all(|it| it.prefix != **prefix)
            && clients.registered().any(|it| it.prefix() == Some(prefix))
    };
    faults.extend(
        clients.keys.iter().filter(lacks_primary).map(|it| Fault::UnseenWithoutPrimary(it.0.clone())),
    );
    faults.extend(clients.api_servers.iter().filter_map(ApiServer::fault));
    faults.extend(of_auth(clients, wanted));
    let users = clients.auth.as_ref().filter(|auth| auth.enabled).and_then(|auth| auth.users.as_ref());
    for app in &wanted.apps {
        let lacks_user = users.is_some_and(|users| !users.contains(&app.name));
        faults.extend(lacks_user.then(|| Fault::AppUser(app.name.clone())).or_else(|| app.fault()));
    }
    let limits_users = clients.auth.as_ref().is_some_and(|auth| auth.enabled)
        && !(wanted.apps.is_empty() && wanted.users.is_empty());
    faults.extend(wanted.replaces_ca.then_some(Fault::CaUnfinished));
    faults.extend(Leaky::among(&clients.releases).filter(|_| limits_users).map(Fault::Leaky));
    faults.extend(
        not_set_up(clients, wanted).into_iter().chain(of_timer(clients, wanted).into_iter().flatten()),
    );

    // One fault is enough for a host that has the virtual IP too many.
    let holder =
        |fault: &Fault| if let Fault::TwoHolders { host, .. } = fault { Some(host.clone()) } else { None };
    let holders: Vec<String> = faults.iter().filter_map(holder).collect();
    faults.retain(|fault| !matches!(fault, Fault::Address { host, .. } if holders.contains(host)));

    faults.sort_by_key(|fault| {
        let is_cause = matches!(
            fault,
            Fault::Blocked { .. } | Fault::Waits { .. } | Fault::Ends { .. } | Fault::RowsAway { .. }
        );
        (fault.severity(), !fault.splits_writes(), !is_cause)
    });
    faults
}

fn of_cluster(clients: &Clients, postgres: &Cluster, patronis: &[&Patroni]) -> [Option<Fault>; 7] {
    let (first, scope) = (patronis[0], || patronis[0].scope().to_owned());
    let v2 = patronis.iter().filter(|it| it.api == Api::V2).count();
    let has_moved = patronis.iter().any(|it| it.api == Api::V3 && it.state != UnitState::Unreachable);
    let keys = clients.keys.get(&first.prefix).filter(|_| v2 == 0);
    let pause = patronis.iter().find_map(|it| clients.settings(it)).and_then(|settings| settings.pause);
    // The keys of the v2 API are not read, so the hosts tell.
    let is_replica = |it: &&Patroni| {
        it.runs()
            && !it.is_stuck()
            && !it.data.is_empty()
            && !it.primary
            && it.settings.is_some_and(|it| it.standby.is_none())
    };
    let is_fed_by_other = patronis.iter().all(|it| clients.streams(it));
    let lacks_primary = keys.is_some_and(|keys| keys.leader.is_none())
        || v2 > 0 && patronis.iter().all(is_replica) && !is_fed_by_other;
    let keyless = clients.keyless(patronis);
    let is_alone = patronis.len() == 1 && keys.is_some_and(|keys| keys.members.len() == 1);
    let expires = clients.has_auth_with(&KNOWN.etcd.rejects_old_token);
    [
        match (v2, has_moved) {
            (0, _) => keys.is_none().then(|| Fault::Unread(scope())),
            (_, true) => Some(Fault::HalfMoved(scope())),
            // the move needs Patronis that work
            (_, false) => patronis.iter().all(|it| !it.is_stuck()).then(|| Fault::OldApi(scope())),
        },
        lacks_primary.then(|| match postgres.missing_rows() {
            _ if pause == Some(PauseOwner::Operator) => Fault::PausedWithoutPrimary(scope()),
            Some(rows) => Fault::RowsAway { cluster: scope(), rows },
            None => Fault::NoPrimary(scope()),
        }),
        (is_alone && !keyless.is_empty()).then(|| Fault::Keyless { cluster: scope(), hosts: keyless }),
        keys.is_some_and(ClusterKeys::holds_commits)
            .then(|| Fault::HoldsCommits(scope()))
            .or_else(|| waiting_commits(postgres)),
        pause.and_then(|owner| match owner {
            PauseOwner::Operator => Some(Fault::Paused(scope())),
            PauseOwner::Quorate if v2 == 0 => Some(Fault::LeftPaused(scope())),
            PauseOwner::Quorate => (!has_moved).then(|| Fault::HalfMoved(scope())),
        }),
        (expires && keys.is_some_and(ClusterKeys::has_old_patroni)).then(|| Fault::OldPatroni(scope())),
        patronis
            .iter()
            .flat_map(|it| &it.vip)
            .any(VipManager::yields_to_errors)
            .then(|| Fault::VipNeedsLeader(scope())),
    ]
}

fn waiting_commits(postgres: &Cluster) -> Option<Fault> {
    let primary = postgres.leader().filter(|leader| leader.writes() == Some(Writes::Wait))?;
    let senders = primary.database.seen()?.senders.iter().filter(|sender| sender.is_synchronous);
    let replicas = senders
        .map(|sender| postgres.instance(&sender.name).map_or(&sender.address, |replica| &replica.host));
    Some(Fault::CommitsWait { host: primary.host.clone(), replicas: replicas.cloned().collect() })
}

/// Why no rows arrive at a replica.
fn of_replica(postgres: &Cluster, patroni: &Patroni) -> Option<Fault> {
    let (host, own) = (patroni.host.clone(), postgres.instance(&patroni.name)?);
    if let Some(bytes) = postgres.divergence(own) {
        return Some(Fault::Diverged {
            host,
            cluster: patroni.scope().to_owned(),
            name: own.name.clone(),
            bytes,
        });
    }
    let why = match (postgres.streams(own), postgres.sender_to(own).and_then(|sender| sender.lag)) {
        (Some(true), _) => return None,
        (_, Some(bytes @ 1..)) => format!("does not replicate yet, and is {} behind", crate::size(bytes)),
        _ => "does not replicate".to_owned(),
    };
    Some(Fault::Postgres { host, why })
}

/// The units that run, and would not start at a boot. If another tool has disabled all of one program, the owner has meant it.
fn disabled(patronis: &[&Patroni]) -> Vec<Fault> {
    fn of_program(units: &[(&String, &String, bool, bool)]) -> Vec<Fault> {
        let is_expected = units.iter().any(|(_, _, is_ours, is_enabled)| *is_ours || *is_enabled);
        let disabled = units.iter().filter(|(.., is_enabled)| is_expected && !is_enabled);
        disabled
            .map(|(host, unit, ..)| Fault::Disabled { host: (*host).clone(), unit: (*unit).clone() })
            .collect()
    }

    let running = || patronis.iter().filter(|it| it.runs());
    let own: Vec<_> = running()
        .filter_map(|it| Some((&it.host, it.unit.as_ref()?, it.managed, it.starts_at_boot)))
        .collect();
    let of_vips: Vec<_> = running()
        .filter_map(|it| Some((&it.host, it.vip.as_ref().filter(|vip| vip.state == UnitState::Running)?)))
        .map(|(host, vip)| (host, &vip.unit, vip.managed, vip.starts_at_boot))
        .collect();
    [of_program(&own), of_program(&of_vips)].concat()
}

fn of_patroni(clients: &Clients, postgres: &Cluster, patroni: &Patroni) -> Option<Fault> {
    let host = patroni.host.clone();
    if let Some(other) = clients.namesake(patroni) {
        return Some(Fault::SameName { host, name: patroni.name.clone(), other: other.host.clone() });
    }
    if let Some(error) = patroni.fatal.clone() {
        return Some(Fault::Ends { host, error });
    }
    if matches!(patroni.state, UnitState::Stopped | UnitState::Failed) {
        if let Some(Err(why)) = postgres.instance(&patroni.name).map(|own| postgres.check_start(own)) {
            return Some(Fault::StartsLater { host, why });
        }
        let unit = patroni.unit.clone().unwrap_or_else(|| "patroni".into());
        return Some(Fault::Stopped { host, unit, has_failed: patroni.state == UnitState::Failed });
    }
    if patroni.is_frozen {
        let why = "its process is suspended, as SIGSTOP or `systemctl freeze` does it";
        return Some(Fault::LostEtcd { host, why: why.to_owned() });
    }
    let release = clients.release(patroni).to_vec();
    let blocked = Obstacle::of(clients, patroni).map(|obstacle| Fault::Blocked {
        host: host.clone(),
        release: release.clone(),
        obstacle,
    });
    // its lease may be renewed all the same
    if patroni.obstacle == Some(Obstacle::NoLogin) {
        return blocked;
    }
    if let Some(error) = patroni.waits.clone() {
        return blocked.or(Some(Fault::Waits {
            host,
            release,
            endpoints: patroni.endpoints.join(", "),
            error,
        }));
    }
    let unasked =
        patroni.database.view.as_ref().and_then(|view| view.as_ref().err()).map(|error| Fault::Postgres {
            host: host.clone(),
            why: format!("does not answer a query of its superuser ({error})"),
        });
    let Some(keys) = clients.keys.get(&patroni.prefix).filter(|_| patroni.api == Api::V3) else {
        if patroni.is_stuck() {
            return Some(Fault::Idle(host));
        }
        let has_primary = clients.patronis.iter().any(|it| it.prefix == patroni.prefix && it.primary);
        let follows = has_primary && patroni.runs() && !patroni.data.is_empty() && !patroni.primary;
        return unasked.or_else(|| of_replica(postgres, patroni).filter(|_| follows));
    };
    let lost = |host, why: &str| blocked.unwrap_or(Fault::LostEtcd { host, why: why.to_owned() });
    let streams = keys.settings.is_some_and(|it| it.standby == Some(Standby::Stream));
    let is_in_recovery = !patroni.primary && !patroni.is_idle && !patroni.data.is_empty();
    let behind = of_replica(postgres, patroni);
    match clients.key(patroni) {
        None if !patroni.runs() => Some(Fault::Unreachable(host)),
        None => Some(lost(host, super::progress::NO_KEY)),
        Some(_) if keys.is_overdue(&patroni.name) => Some(lost(host, super::progress::NOT_RENEWED)),
        Some(_) if matches!(behind, Some(Fault::Diverged { .. })) => behind,
        Some(key) if key.state != "running" => {
            Some(Fault::Postgres { host, why: format!("has the state `{}`", key.state) })
        }
        Some(_) if !patroni.runs() => None,
        // Its key keeps saying `running` while PostgreSQL crashes after each start. The settings are from its data directory.
        Some(_) if patroni.is_idle && patroni.settings.is_some() => Some(Fault::Idle(host)),
        Some(_) if clients.leads(patroni) && is_in_recovery && !clients.leads_standby(patroni) => {
            Some(Fault::NotPromoted(host))
        }
        Some(_) if unasked.is_some() => unasked,
        Some(_) if keys.leader.is_some() && !clients.leads(patroni) && behind.is_some() => behind,
        Some(_) if patroni.managed && !patroni.knows_config => Some(Fault::Outdated(host)),
        Some(_) if streams && clients.leads_standby(patroni) && behind.is_some() => Some(Fault::Postgres {
            host,
            why: "takes no writes, since its cluster has the setting standby_cluster, and does not replicate"
                .into(),
        }),
        Some(_) => clients.locks_out(patroni).then_some(Fault::LockedOut { host, release }),
    }
}

fn of_vip_manager(clients: &Clients, patroni: &Patroni) -> Option<Fault> {
    let (vip, host) = (patroni.vip.as_ref()?, patroni.host.clone());
    if vip.state != UnitState::Running {
        let has_failed = vip.state == UnitState::Failed;
        return Some(Fault::Stopped { host, unit: vip.unit.clone(), has_failed });
    }
    if let Some(awaited) = vip.other_name.clone().filter(|_| !vip.has_address) {
        return Some(Fault::OtherName {
            host,
            awaited,
            name: patroni.name.clone(),
            leads: clients.leads(patroni),
        });
    }
    vip.fault(clients.leads(patroni)).map(|why| Fault::Address {
        host,
        why: why.to_owned(),
        managed: vip.managed,
        unit: vip.unit.clone(),
    })
}

fn of_auth(clients: &Clients, wanted: &WantedClients) -> Vec<Fault> {
    let Some(auth) = &clients.auth else { return Vec::new() };
    match (auth.enabled, wanted.auth) {
        (false, Some(true)) => vec![Fault::AuthOff],
        (false, _) => Vec::new(),
        (true, Some(false)) => vec![Fault::AuthOn],
        (true, _) => {
            let lacks = |name: &&String| {
                wanted.auth.is_some() && auth.users.as_ref().is_some_and(|all| !all.contains(name))
            };
            let missing: Vec<String> = wanted.users.iter().filter(lacks).cloned().collect();
            let gateways = auth.open_gateways(wanted.auth.is_some()).into_iter().map(Fault::Gateway);
            gateways.chain((!missing.is_empty()).then_some(Fault::MissingUsers(missing))).collect()
        }
    }
}

/// Where a PostgreSQL cluster differs from the inventory.
fn unapplied(clients: &Clients, wanted: &WantedClients, patronis: &[&Patroni]) -> [Option<Fault>; 3] {
    let hosts = |is_named: &dyn Fn(&Patroni) -> bool| {
        let hosts: Vec<String> =
            patronis.iter().filter(|it| is_named(it)).map(|it| it.host.clone()).collect();
        (!hosts.is_empty()).then_some(hosts)
    };
    let lacks_vip = |patroni: &Patroni| {
        patroni.managed
            && patroni.vip.is_none()
            && wanted.postgres.iter().any(|it| it.host == patroni.host && it.has_vip)
    };
    let variables: BTreeSet<&str> = patronis.iter().flat_map(|it| &it.edited).copied().collect();
    let variables = variables.into_iter().map(str::to_owned).collect();
    let missing = Some(wanted.missing_in(clients, &patronis[0].prefix)).filter(|hosts| !hosts.is_empty());
    [
        missing.map(|hosts| Fault::MissingReplica { cluster: patronis[0].scope().to_owned(), hosts }),
        hosts(&lacks_vip).map(Fault::NoVipManager),
        hosts(&|it| !it.edited.is_empty()).map(|hosts| Fault::Edited { variables, hosts }),
    ]
}

/// The hosts of the PostgreSQL clusters that do not exist yet.
fn not_set_up(clients: &Clients, wanted: &WantedClients) -> Option<Fault> {
    let clusters = clients.clusters();
    let new = wanted.missing(clients).filter(|it| clusters.iter().all(|all| all[0].prefix != it.prefix));
    let hosts: Vec<String> = new.map(|it| it.host.clone()).collect();
    (!hosts.is_empty()).then_some(Fault::NotSetUp(hosts))
}

fn of_timer(clients: &Clients, wanted: &WantedClients) -> [Option<Fault>; 2] {
    let has = clients.timer.as_ref().map(|timer| timer.schedule.clone());
    let differs = wanted.schedule.clone().filter(|wanted| *wanted != has.clone().unwrap_or_default());
    let state = clients.timer.as_ref().and_then(|timer| match (timer.active, timer.failed) {
        (false, _) => Some(Fault::TimerStopped(timer.unit.clone())),
        (true, failed) => failed.then(|| Fault::TimerFailed(timer.unit.clone())),
    });
    [differs.map(|wanted| Fault::Schedule { wanted, has }), state]
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{clients, keys, lose, stop, view, with_auth};
    use super::super::kubernetes::ApiState;
    use super::super::{Owner, Seen, Settings, Timer, WantedPatroni};
    use super::*;
    use quorate_postgres::{Fork, Log};

    /// The worst fault after a change: its severity, the start of its message, and the end of its command.
    #[test]
    fn each_fault_is_found_with_its_cure() {
        use Severity::{Advice, Attention, Broken, Omitted, Unapplied};
        type Change = fn(&mut Clients, &mut WantedClients);
        fn pause(clients: &mut Clients, owner: PauseOwner) {
            keys(clients).settings = Some(Settings { pause: Some(owner), ..Settings::default() });
        }
        fn unknown(clients: &mut Clients, seen: Seen) {
            clients.unknown.push(Unknown { host: "x".into(), owner: Owner::Imported, seen });
        }
        fn want(wanted: &mut WantedClients, host: &str, prefix: &str) {
            wanted.postgres.push(WantedPatroni { host: host.into(), prefix: prefix.into(), has_vip: true });
        }
        fn waits(clients: &mut Clients) {
            clients.keys.clear();
            let it = &mut clients.patronis[1];
            (it.waits, it.release, it.endpoints) =
                (Some("timed out".into()), vec![4, 0, 7], vec!["a:1".into()]);
        }
        fn api(clients: &mut Clients, state: ApiState) {
            let server = |state| ApiServer { host: "k".into(), endpoints: Vec::new(), expiry: None, state };
            clients.api_servers = [ApiState::Ready, ApiState::Stopped, state].map(server).into();
        }
        #[rustfmt::skip] // read in columns
        let cases: &[(Change, Severity, &str, &str)] = &[
            (|c, _| c.patronis[1].state = UnitState::Failed, Broken, "patroni is not running on r", "'systemctl start patroni' -i x"),
            (|c, _| c.patronis[1].fatal = Some("system ID mismatch".into()), Broken, "Patroni on r exits with an error: system ID mismatch. Before you start it again: its data directory", ""),
            (|c, _| c.patronis[1].is_frozen = true, Broken, "Patroni on r does not work: its process is suspended", "sync --clients -i x"),
            (|c, _| drop(keys(c).members.remove("r")), Broken, "Patroni on r does not work: it has no key", "sync --clients -i x"),
            (|c, _| keys(c).members.get_mut("p").unwrap().age = Duration::from_secs(16), Broken, "Patroni on p does not work: it does not renew", "sync --clients -i x"),
            (|c, _| { c.patronis[1].state = UnitState::Unreachable; keys(c).members.remove("r"); }, Broken, "Patroni on r has no key", ""),
            (|c, _| { let it = &mut c.patronis[1]; (it.name, it.api_address) = ("p".into(), "r:1".into()); assert!(!c.leads(&c.patronis[1])); }, Broken, "Patroni on r has the name `p`, as that on p has", ""),
            (|c, _| { keys(c).settings = Some(Settings { synchronous: true, is_strict: true, ..Settings::default() }); keys(c).members.get_mut("r").unwrap().no_sync = true; }, Attention, "commits in PostgreSQL cluster db wait", ""),
            (|c, _| (c.patronis[0].primary, c.patronis[0].data) = (false, "/d".into()), Broken, "PostgreSQL on p takes no writes: its Patroni has the leader key", ""),
            (|c, _| { c.patronis.remove(1); keys(c).members.remove("r"); }, Omitted, "PostgreSQL cluster db has no replica to fail over to. r streams", ""),
            (|c, _| for it in &mut c.patronis { (it.api, it.primary, it.data, it.settings, it.vip) = (Api::V2, false, "/d".into(), Some(Settings::default()), None); }, Broken, "PostgreSQL cluster db has no primary", ""),
            (|c, _| { stop(c, 0); stop(c, 1); c.keys.clear(); (c.patronis[0].data, c.patronis[0].database.identifier) = ("/d".into(), None); }, Broken, "patroni is not running on r", "'systemctl start patroni' -i x"),
            (|c, _| { stop(c, 0); stop(c, 1); c.keys.clear(); c.patronis.reverse(); }, Broken, "patroni is not running on p", "'systemctl start patroni' -i x"),
            (|c, _| { lose(c, 0); keys(c).record.position = Some(2148); }, Broken, "PostgreSQL cluster db has no primary, and its newest rows may be only on p, whose data was not seen. Bring that instance back. A failover to r would lose those in at least 2.0 KiB of WAL", ""),
            (|c, _| { lose(c, 0); stop(c, 1); c.keys.clear(); }, Broken, "Patroni is not running on r. Do not start it yet: r may lack rows that are on p", ""),
            (|c, _| view(c, 0).waiting = 1, Attention, "commits on p wait, since the synchronous replica on r does not confirm them", ""),
            (|c, _| { view(c, 0).senders.clear(); c.patronis[0].database.log = Some(Log { timeline: 2, forks: vec![Fork { timeline: 1, end: 40 }], end: 900 }); }, Attention, "PostgreSQL on r cannot follow the primary, and gets no rows: it has 60 B of WAL", ""),
            (|c, _| view(c, 0).senders.clear(), Attention, "PostgreSQL on r does not replicate", ""),
            (|c, _| c.patronis[0].database.view = Some(Err("no".into())), Attention, "PostgreSQL on p does not answer a query of its superuser (no)", ""),
            (|c, _| keys(c).leader = None, Broken, "PostgreSQL cluster db has no primary", ""),
            (|c, _| c.patronis[1].vip.as_mut().unwrap().has_address = true, Broken, "both p and r have the virtual IP", "restart vip-manager' -i x"),
            (|c, _| c.patronis[0].vip.as_mut().unwrap().state = UnitState::Stopped, Broken, "vip-manager is not running on p", "start vip-manager' -i x"),
            (|c, _| pause(c, PauseOwner::Quorate), Broken, "PostgreSQL cluster db has no failover", "sync --clients -i x"),
            (|c, _| c.patronis[1].api = Api::V2, Broken, "only some Patronis", "sync --etcd3 -i x"),
            (|c, _| api(c, ApiState::NotReady("500".into())), Broken, "the API server on k is not ready: 500", ""),
            (|c, _| api(c, ApiState::LeftStopped), Broken, "an operation has stopped", "state=started -i x"),
            (|c, _| { pause(c, PauseOwner::Quorate); c.patronis[0].api = Api::V2; c.patronis[1].api = Api::V2; c.patronis[0].settings = keys(c).settings; }, Broken, "only some Patronis", "sync --etcd3 -i x"),
            (|c, w| { let auth = c.auth.as_mut().unwrap(); (auth.enabled, auth.users) = (true, Some(Vec::new())); (w.auth, w.users) = (Some(true), vec!["app".into()]); }, Unapplied, "etcd lacks users that are in etcd_users: app", "quorate sync -i x"),
            (|_, w| w.auth = Some(true), Unapplied, "authentication is off", "quorate sync -i x"),
            (|c, _| c.patronis[0].knows_config = false, Attention, "the configuration of Patroni on p has changed", "sync --clients -i x"),
            (|c, _| view(c, 1).receives = false, Attention, "PostgreSQL on r does not replicate", ""),
            (|c, _| keys(c).members.get_mut("r").unwrap().state = "starting".into(), Attention, "PostgreSQL on r has the state `starting`", ""),
            (|_, w| w.replaces_ca = true, Attention, "the replacement of the CA is not finished", "renew --ca -i x"),
            (|c, _| c.timer = Some(Timer { unit: "b".into(), schedule: "daily".into(), active: true, failed: true }), Attention, "the last run", "journalctl -u b.service"),
            (|_, w| want(w, "new", "/pg/db/"), Attention, "PostgreSQL cluster db lacks a replica, since Patroni is not set up on new", "pgsql.yml -i x"),
            (|c, _| c.patronis[1].edited = vec!["pg_ttl"], Attention, "pgsql.yml has not applied the inventory's pg_ttl on r", "pgsql.yml -i x"),
            (|c, _| { c.patronis.clear(); keys(c).leader = None; unknown(c, Seen::Key("/pg/db/members/r".into())); }, Attention, "no Patroni has the key /pg/db/leader", ""),
            (|c, _| { c.keys.clear(); c.patronis[1].data = "/d".into(); view(c, 1).receives = false; }, Attention, "PostgreSQL on r does not replicate", ""),
            (|_, w| want(w, "new", "/pg/other/"), Omitted, "Patroni is not set up on new", "pgsql.yml -i x"),
            (|_, w| w.schedule = Some("daily".into()), Omitted, "etcd_backup_schedule is `daily`, but this controller has no", "backup --every 'daily' -i x"),
            (|c, w| { want(w, "r", "/pg/db/"); c.patronis[1].vip = None; }, Attention, "vip-manager is not set up on r", "pgsql.yml -i x"),
            (|c, w| { w.schedule = Some(String::new()); c.timer = Some(Timer { unit: "b".into(), schedule: "daily".into(), active: true, failed: false }); }, Omitted, "etcd_backup_schedule is ``", "backup --every 'never' -i x"),
            (|c, _| { pause(c, PauseOwner::Operator); keys(c).leader = None; c.patronis[0].vip = None; }, Attention, "PostgreSQL cluster db has no primary, and gets none", ""),
            (|c, _| c.patronis[1].certificates = vec![("/a".into(), 30), ("/b".into(), 9)], Attention, "the certificate /b, with which a client on r connects to etcd, expires in 9", "renew -i x"),
            (|c, _| c.first_certificate = Some(crate::clients::FirstCertificate { host: "r".into(), path: "/c".into(), ends: 0, days: 9, is_due: true }), Attention, "the certificate /c, with which a client on r connects to etcd, expires in 9", "renew -i x"),
            (|c, _| unknown(c, Seen::Key("/k".into())), Omitted, "Patroni at x (/k) was not checked", ""),
            (|c, _| unknown(c, Seen::Nothing), Attention, "the clients on x are in an unknown state", ""),
            (|c, _| c.keys.clear(), Omitted, "PostgreSQL cluster db was not checked", ""),
            (|c, _| pause(c, PauseOwner::Operator), Advice, "PostgreSQL cluster db is paused", ""),
            (|c, _| { c.keys.clear(); c.patronis[0].api = Api::V2; c.patronis[1].api = Api::V2; }, Advice, "Patroni of PostgreSQL cluster db uses etcd's v2", "sync --etcd3 -i x"),
            (|c, _| with_auth(c, "3.6.8"), Advice, "Patroni of PostgreSQL cluster db does not recognize", ""),
            (|c, _| with_auth(c, "3.5.28"), Attention, "Patroni 3.0.2 on p will not start again: it asks for the member list", ""),
            (|c, _| { with_auth(c, "3.5.28"); waits(c); }, Broken, "Patroni 4.0.7 on r cannot use etcd: it asks for the member list before it logs in", ""),
            (|c, _| { with_auth(c, "3.5.27"); waits(c); c.patronis[1].managed = false; }, Broken, "Patroni 4.0.7 on r cannot use etcd: etcd demands a login", ""),
            (|c, _| { waits(c); c.patronis[0].api = Api::V2; c.patronis[1].api = Api::V2; c.patronis[1].obstacle = Some(Obstacle::NoGateway); }, Broken, "Patroni 4.0.7 on r cannot use etcd: it uses the v2 API", "sync --etcd3 -i x"),
            (|c, _| { with_auth(c, "3.7.1"); (c.patronis[0].state, c.patronis[0].managed) = (UnitState::Unreachable, false); keys(c).members.get_mut("p").unwrap().age = Duration::from_secs(16); }, Broken, "Patroni on p does not work: it does not renew", "sync --clients -i x"),
            (|c, _| waits(c), Broken, "Patroni 4.0.7 on r waits for etcd at a:1, so it does not look after PostgreSQL. Its log has: timed out", "sync --clients -i x"),
            (|c, _| { keys(c).settings = Some(Settings { standby: Some(Standby::Stream), ..Settings::default() }); c.patronis[0].primary = false; }, Attention, "PostgreSQL on p takes no writes", ""),
            (|c, _| { let vip = c.patronis[0].vip.as_mut().unwrap(); (vip.release, vip.endpoints) = (vec![5, 0, 0], vec!["a:1".into()]); }, Advice, "vip-manager of PostgreSQL cluster db gives up", ""),
            (|c, w| { with_auth(c, "3.4.23"); w.users = vec!["app".into()]; }, Advice, "etcd 3.4.23 does not keep a user within its permissions: it can read all later keys", ""),
        ];
        let accept = |cure| Ok(crate::Advice::new(None, cure));
        assert_eq!(faults(&clients(), &WantedClients::default()), []);
        for (change, severity, message, cure) in cases {
            let (mut clients, mut wanted) = (clients(), WantedClients::default());
            change(&mut clients, &mut wanted);
            let worst = faults(&clients, &wanted).into_iter().next().expect(message);
            let command = worst.finding(&accept).advice.advice().map_or_default(|it| it.line(" -i x"));
            assert!(worst.to_string().starts_with(message), "{worst}");
            assert!(command.ends_with(cure) && command.is_empty() == cure.is_empty(), "{worst}: {command}");
            assert_eq!(worst.severity(), *severity, "{worst}");
        }
    }

    #[test]
    fn only_an_api_server_gets_time_for_its_kubelet() {
        let server = ApiServer {
            host: "k".into(),
            endpoints: Vec::new(),
            expiry: None,
            state: ApiState::NotReady("500".into()),
        };
        assert_eq!(server.fault().map(|it| it.delay()), Some(Duration::from_mins(5)));
        assert_eq!(Fault::AuthOff.delay(), Duration::ZERO);
    }

    #[test]
    fn unreachable_hosts_of_a_cluster_that_never_existed_are_no_fault() {
        let mut clients = clients();
        *keys(&mut clients) = ClusterKeys::default();
        for patroni in &mut clients.patronis {
            patroni.state = UnitState::Unreachable;
        }
        assert_eq!(faults(&clients, &WantedClients::default()), []);
    }
}
