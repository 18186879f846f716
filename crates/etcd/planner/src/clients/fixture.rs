//! Clients that work, for tests to break.

use std::time::{Duration, Instant};

use quorate_postgres::{Database, Log, Sender, View};

use super::auth::AuthFacts;
use super::{Clients, ClusterKeys, LeaderKey, MemberKey, Patroni, Settings, UnitState, VipManager};

pub(super) const PREFIX: &str = "/pg/db/";

pub(super) fn key(primary: bool) -> MemberKey {
    MemberKey {
        lease: 1,
        revision: 1,
        age: Duration::ZERO,
        expires: (Instant::now(), Instant::now()),
        primary,
        state: "running".into(),
        paused: false,
        release: vec![3, 0, 2],
        api_address: String::new(),
        position: Some(0),
        no_failover: false,
        no_sync: false,
        corrections: Vec::new(),
    }
}

fn database(primary: bool) -> Database {
    let sender =
        Sender { name: "r".into(), address: "r".into(), streams: true, is_synchronous: true, lag: Some(0) };
    let view =
        View { receives: !primary, senders: Vec::from_iter(primary.then_some(sender)), ..View::default() };
    Database {
        identifier: Some(1),
        is_standby: !primary,
        log: Some(Log { timeline: 1, end: 100, ..Log::default() }),
        view: Some(Ok(view)),
        ..Database::default()
    }
}

/// What the server of the Patroni at this index says.
pub(super) fn view(clients: &mut Clients, at: usize) -> &mut View {
    clients.patronis[at]
        .database
        .view
        .as_mut()
        .and_then(|view| view.as_mut().ok())
        .expect("the fixture has one")
}

/// Stops the Patroni at this index with its PostgreSQL, and lets its keys expire.
pub(super) fn stop(clients: &mut Clients, at: usize) {
    let patroni = &mut clients.patronis[at];
    (patroni.state, patroni.is_idle, patroni.primary, patroni.vip) = (UnitState::Stopped, true, false, None);
    patroni.database.view = None;
    let name = patroni.name.clone();
    keys(clients).members.remove(&name);
    keys(clients).leader.take_if(|leader| leader.name == name);
}

/// The same for its whole host, of which nothing is seen then.
pub(super) fn lose(clients: &mut Clients, at: usize) {
    stop(clients, at);
    (clients.patronis[at].state, clients.patronis[at].database) =
        (UnitState::Unreachable, Database::default());
}

/// The primary `p` and the replica `r`. Their hosts have the same names.
pub(super) fn clients() -> Clients {
    let patroni = |name: &str, primary: bool| Patroni {
        host: name.into(),
        prefix: PREFIX.into(),
        name: name.into(),
        config: "/etc/patroni.yml".into(),
        unit: Some("patroni".into()),
        state: UnitState::Running,
        starts_at_boot: true,
        keeps_postgres: true,
        managed: true,
        knows_config: true,
        primary,
        database: database(primary),
        vip: Some(VipManager {
            starts_at_boot: true,
            unit: "vip-manager".into(),
            state: UnitState::Running,
            has_address: primary,
            ..VipManager::default()
        }),
        ..Patroni::default()
    };
    let keys = ClusterKeys {
        members: [("p".to_owned(), key(true)), ("r".to_owned(), key(false))].into(),
        leader: Some(LeaderKey { name: "p".into(), lease: 1 }),
        settings: Some(Settings::default()),
        ..ClusterKeys::default()
    };
    Clients {
        patronis: vec![patroni("p", true), patroni("r", false)],
        keys: [(PREFIX.to_owned(), keys)].into(),
        auth: Some(AuthFacts::default()),
        ..Clients::default()
    }
}

pub(super) fn keys(clients: &mut Clients) -> &mut ClusterKeys {
    clients.keys.get_mut(PREFIX).expect("the fixture has them")
}

/// Turns authentication on, with this release of etcd.
pub(super) fn with_auth(clients: &mut Clients, release: &str) {
    clients.auth = Some(AuthFacts { enabled: true, ..AuthFacts::default() });
    clients.releases = crate::Release::parse(release).into_iter().collect();
}

pub(super) fn names(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

/// Members on the hosts `a`, `b` and `c`, at the port 1.
pub(super) fn known() -> super::endpoints::Known {
    super::endpoints::Known(["a", "b", "c"].map(|host| (format!("{host}:1"), Some(host.to_owned()))).into())
}
