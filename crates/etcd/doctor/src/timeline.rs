//! What has happened to a cluster and its clients, in one order across all hosts.
//!
//! In: the events of each host, and Patroni's history. Out: a few [`Entry`]s.
//!
//! **Invariants.** Hosts report ages, so their clocks need not agree. What a run of Quorate does as a matter of course is
//! part of that run's entry; trouble during a run is shown. A time whose logs are gone is never called quiet.

mod sentences;
#[cfg(test)]
mod tests;

use quorate_host::Reading;
use quorate_host::events::{Event, Kind, Log, Program};
use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;

/// Events of one kind with at most so many seconds between them are folded, by the first of these that fits a screen.
const GAPS: [f64; 3] = [300.0, 3600.0, f64::INFINITY];
const SCREEN: usize = 24;
/// Events within so many seconds belong together.
const NEAR: f64 = 45.0;

/// The input. Its times are the controller's, in seconds since 1970.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Past {
    /// Where it begins.
    pub since: f64,
    /// The seconds by which the controller's time zone is ahead of UTC.
    pub offset: i32,
    /// The answer of each host.
    pub logs: Vec<HostLog>,
    /// Other hosts have not answered.
    pub is_partial: bool,
    /// From Patroni's key `history`, which outlasts logs and hosts.
    pub promotions: Vec<Promotion>,
}

/// The events of a host.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct HostLog {
    /// Its name.
    pub host: String,
    /// From when their ages count.
    pub at: f64,
    /// The scope of its Patroni.
    pub scope: Option<String>,
    /// What was read.
    pub log: Reading<Log>,
}

/// A new primary.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Promotion {
    /// When.
    pub at: f64,
    /// Its Patroni's scope.
    pub scope: String,
    /// Its host, or else its name.
    pub host: String,
}

/// An event on its way to an entry.
#[derive(Debug, Clone)]
struct Item {
    at: f64,
    until: f64,
    count: u32,
    program: Program,
    kind: Kind,
    detail: String,
    hosts: Vec<String>,
    /// Patroni's scope, for an event of a client.
    scope: String,
    /// An election or a promotion was asked for; a run has noted its end.
    is_ordered: bool,
    /// The virtual IP has come back to the host that it has just left.
    is_return: bool,
    time: Time,
}

/// What is known of the time of an item.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Time {
    Logged,
    /// It came after the start of a member, which is in the time that is shown.
    AfterStart,
    /// That start is older, so the item may be older, too.
    MaybeEarlier,
}

/// The field `timeline` of `quorate doctor --json`. Times are in seconds since 1970.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Timeline {
    since: i64,
    /// From when on the logs of all hosts that have answered are complete.
    complete_since: i64,
    entries: Vec<Entry>,
    #[serde(skip)]
    offset: i32,
    #[serde(skip)]
    now: i64,
    #[serde(skip)]
    has_unread: bool,
}

#[derive(Debug, Clone, Serialize)]
struct Entry {
    at: i64,
    until: i64,
    count: u32,
    program: Program,
    kind: Kind,
    hosts: Vec<String>,
    /// It was not ordered, and clients may have noticed.
    trouble: bool,
    text: String,
}

impl Past {
    fn has_unread(&self) -> bool {
        self.is_partial || self.logs.iter().any(|it| it.log.seen().is_none())
    }
}

impl Item {
    fn new(at: f64, program: Program, kind: Kind, host: &str) -> Self {
        let (detail, hosts, scope) = (String::new(), vec![host.to_owned()], String::new());
        Self {
            at,
            until: at,
            count: 1,
            program,
            kind,
            detail,
            hosts,
            scope,
            is_ordered: false,
            is_return: false,
            time: Time::Logged,
        }
    }

    /// Whether one of them happened at most so many seconds before or after the other.
    fn is_near(&self, other: &Self, seconds: f64) -> bool {
        self.at <= other.until + seconds && other.at <= self.until + seconds
    }

    fn is_trouble(&self) -> bool {
        use Kind::{AddressLeft, AddressTaken, Boot, Order, Pause, Run, Start, Stop};
        let is_usual =
            matches!(self.kind, Run | Boot | Stop | Start | Order | Pause | AddressTaken | AddressLeft);
        self.is_return || !self.is_ordered && !is_usual && self.time != Time::MaybeEarlier
    }
}

impl Timeline {
    pub(crate) fn of(cluster: &Cluster, past: &Past) -> Self {
        let mut all = items(cluster, past);
        all.sort_by(|a, b| a.at.total_cmp(&b.at));
        let all = with_orders(&all);
        let shown: Vec<Item> = all.iter().filter(|it| !is_explained(it, &all)).cloned().collect();
        let mut folds = GAPS.iter().map(|gap| folded(&shown, *gap));
        let items = folds.find(|it| it.len() <= SCREEN).unwrap_or_else(|| folded(&shown, f64::INFINITY));

        let entry = |item: Item| Entry {
            at: item.at as i64,
            until: item.until as i64,
            count: item.count,
            program: item.program,
            kind: item.kind,
            trouble: item.is_trouble(),
            text: crate::one_line(&sentences::of(&item)),
            hosts: item.hosts,
        };
        let begins = past.logs.iter().filter_map(|it| Some(it.at - it.log.seen()?.reach?));
        Self {
            since: past.since as i64,
            complete_since: begins.fold(past.since, f64::max) as i64,
            entries: items.into_iter().map(entry).collect(),
            offset: past.offset,
            now: cluster.now,
            has_unread: past.has_unread(),
        }
    }

    pub(crate) fn has_trouble(&self) -> bool {
        self.entries.iter().any(|it| it.trouble)
    }
}

fn items(cluster: &Cluster, past: &Past) -> Vec<Item> {
    let mut all = Vec::new();
    for HostLog { host, at, scope, log } in &past.logs {
        let events = || log.seen().into_iter().flat_map(|it| &it.events);
        for event in events() {
            let is_of_client = matches!(event.program, Program::Patroni | Program::VipManager);
            let mut item = Item {
                until: at - event.age + event.lasted,
                count: event.count,
                detail: event.detail.clone(),
                scope: scope.clone().filter(|_| is_of_client).unwrap_or_default(),
                ..Item::new(at - event.age, event.program, event.kind, host)
            };
            // A member also logs the leader that it finds after a start, so this only stands in for a log that was not read.
            if event.kind == Kind::NewLeader && !past.has_unread() {
                continue;
            }
            // A member that misses several others is cut off itself.
            let is_other_loss = |it: &Event| {
                it.kind == Kind::LostPeer && it.detail != event.detail && (it.age - event.age).abs() < 15.0
            };
            if event.kind == Kind::LostPeer && events().any(is_other_loss) {
                continue;
            }
            // It is about the member that is missed. Of one that has been replaced or removed since, only the ID is left.
            if event.kind == Kind::LostPeer {
                let mut members = cluster.facts.cluster.members.iter();
                let is_meant = |id: String| id.trim_start_matches('0') == event.detail;
                let name = members.find(|it| is_meant(it.id.to_string())).map_or_else(
                    || format!("the former member {}", event.detail),
                    |member| member.host.clone().unwrap_or_else(|| member.name.clone()),
                );
                (item.hosts, item.detail) = (vec![name], String::new());
            }
            all.push(item);
        }
    }

    for Promotion { at, scope, host } in &past.promotions {
        let item = Item { scope: scope.clone(), ..Item::new(*at, Program::Patroni, Kind::Promotion, host) };
        // A promotion of another host shortly before or after it is another one.
        let is_same = |it: &Item| it.is_near(&item, if it.hosts == item.hosts { 2.0 * NEAR } else { 10.0 });
        if !all.iter().any(|it| it.kind == Kind::Promotion && it.scope == *scope && is_same(it)) {
            all.push(item);
        }
    }

    // A member's histogram counts since its start, also if it logs to nowhere.
    for member in &cluster.members {
        let started = cluster.facts.hosts.get(&member.label).and_then(|it| it.started).map(|it| it as f64);
        let count = member.metrics.seen().map_or(0, crate::metrics::Window::stalls);
        let is_logged = all.iter().any(|it| it.kind == Kind::SlowDisk && it.hosts.contains(&member.label));
        if let Some(at) = started.filter(|at| *at > past.since && count > 0 && !is_logged) {
            let item = Item::new(at, Program::Etcd, Kind::SlowDisk, &member.label);
            all.push(Item { count, until: cluster.now as f64, ..item });
        }
    }

    for alarm in ["NOSPACE", "CORRUPT"] {
        if !all.iter().any(|it| it.kind == Kind::Alarm && it.detail == alarm) {
            all.extend(unlogged_alarm(cluster, past, alarm));
        }
    }
    all
}

/// From 3.6 on, an alarm often leaves no line. But each member keeps a series for it until its next start.
fn unlogged_alarm(cluster: &Cluster, past: &Past, alarm: &str) -> Option<Item> {
    let series = format!("etcd_debugging_server_alarms{{alarm_type=\"{alarm}\"");
    let witnesses = cluster.members.iter().filter_map(|member| {
        member.metrics.seen()?.after.below(&series).next()?;
        Some((cluster.facts.hosts.get(&member.label).and_then(|it| it.started), &member.label))
    });
    let (started, host) = witnesses.max()?;
    let (at, time) = match started.map(|it| it as f64).filter(|at| *at > past.since) {
        Some(at) => (at, Time::AfterStart),
        None => (past.since, Time::MaybeEarlier),
    };
    Some(Item { detail: alarm.to_owned(), time, ..Item::new(at, Program::Etcd, Kind::Alarm, host) })
}

/// Marks what was asked for, and gives each run its end.
fn with_orders(all: &[Item]) -> Vec<Item> {
    let mark = |own: &Item| {
        let has_moved_since = |at: f64| {
            let is_alike = |it: &&Item| (it.kind, &it.scope) == (own.kind, &own.scope);
            all.iter().filter(is_alike).any(|it| it.hosts != own.hosts && (at..own.at).contains(&it.at))
        };
        let mut item = own.clone();
        let term = |it: &Item| it.detail.parse::<u64>().unwrap_or_default();
        let mut near = all.iter().filter(|it| it.is_near(&item, 2.0 * NEAR));
        item.is_ordered = match item.kind {
            Kind::Election | Kind::NewLeader => {
                near.any(|it| it.kind == Kind::Handover && term(it) + 1 == term(&item))
            }
            // An order is used up by the first promotion after it.
            Kind::Promotion => near.any(|it| {
                it.kind == Kind::Order
                    && it.scope == item.scope
                    && it.at <= item.at + 5.0
                    && !has_moved_since(it.at)
            }),
            _ => false,
        };
        item.is_return = item.kind == Kind::AddressTaken
            && all.iter().any(|it| {
                let is_before = it.at <= item.at && it.is_near(&item, NEAR);
                it.kind == Kind::AddressLeft && it.hosts == item.hosts && is_before && !has_moved_since(it.at)
            });
        let ends = |it: &&Item| it.kind == Kind::RunEnd && it.detail == item.detail && it.at >= item.at;
        if let Some(end) = all.iter().find(ends).filter(|_| item.kind == Kind::Run) {
            (item.until, item.is_ordered) = (end.at, true);
        }
        item
    };
    all.iter().map(mark).collect()
}

/// Whether another entry says all that this one would.
fn is_explained(item: &Item, all: &[Item]) -> bool {
    let near = |seconds: f64, kinds: &'static [Kind]| {
        all.iter().filter(move |it| kinds.contains(&it.kind) && it.is_near(item, seconds))
    };
    let here = |seconds, kinds| near(seconds, kinds).filter(|it| it.hosts == item.hosts);
    let is_in_run = near(5.0, &[Kind::Run]).any(|run| run.is_ordered && item.until <= run.until + NEAR);
    let ends_or_starts = &[Kind::Stop, Kind::Crash, Kind::Start];
    let member_here = || here(NEAR, ends_or_starts).any(|it| it.program == Program::Etcd);

    match item.kind {
        Kind::RunEnd | Kind::Handover => true,
        Kind::Stop | Kind::Pause | Kind::Boot if is_in_run => true,
        Kind::Stop
            if here(2.0, &[Kind::Crash]).any(|it| it.program == item.program && it.detail == "9/KILL") =>
        {
            true
        }
        // That is how Quorate restarts a Patroni, and how it stops the members for a restore or a purge.
        Kind::Crash => {
            let is_asked_for = || here(2.0, &[Kind::Stop]).any(|it| it.program == item.program);
            is_in_run && item.detail == "9/KILL" && (item.program == Program::Patroni || is_asked_for())
        }
        Kind::Start => is_in_run || here(2.0 * NEAR, &[Kind::Boot]).next().is_some(),
        Kind::NewLeader if near(f64::INFINITY, &[Kind::Election]).any(|it| it.detail == item.detail) => true,
        // The first leader, and that of a cluster that was restored or stopped, follow the starts of its members.
        Kind::Election | Kind::NewLeader => {
            let has_crash =
                near(NEAR, &[Kind::Crash]).any(|it| it.program == Program::Etcd && !is_explained(it, all));
            let is_first = !has_crash && near(5.0, &[Kind::Start]).any(|it| it.program == Program::Etcd);
            is_in_run && item.is_ordered || is_first
        }
        Kind::NoLeader => is_in_run || member_here() || near(10.0, &[Kind::Election]).next().is_some(),
        Kind::LostPeer => {
            is_in_run || member_here() || here(NEAR, &[Kind::NoLeader, Kind::SlowDisk]).next().is_some()
        }
        Kind::PostgresDown => {
            here(NEAR, &[Kind::Start, Kind::Demotion, Kind::Order]).any(|it| it.program == Program::Patroni)
        }
        Kind::NoEtcd => is_in_run,
        // A new vip-manager gives the address up before its first read.
        Kind::AddressKept => is_in_run || here(5.0, &[Kind::Stop, Kind::Crash]).next().is_some(),
        Kind::Order => near(2.0 * NEAR, &[Kind::Promotion]).any(|it| it.scope == item.scope),
        Kind::AddressLeft => near(NEAR, &[Kind::AddressTaken]).any(|it| it.scope == item.scope),
        Kind::AddressTaken => is_in_run && near(NEAR, &[Kind::Promotion]).next().is_none(),
        _ => false,
    }
}

/// What several hosts have logged at once is one item, and so are repeats on one host within the `gap`.
fn folded(items: &[Item], gap: f64) -> Vec<Item> {
    let mut all: Vec<Item> = Vec::new();
    for item in items {
        let is_alike = |it: &&mut Item| {
            (it.program, it.kind, it.is_ordered, it.is_return, &it.scope)
                == (item.program, item.kind, item.is_ordered, item.is_return, &item.scope)
        };
        // Each new primary counts, unless the screen is full.
        let is_single =
            matches!(item.kind, Kind::Promotion | Kind::AddressTaken) && !item.is_return && gap < GAPS[1];
        let has_text = matches!(item.kind, Kind::Run | Kind::Alarm | Kind::NewLeader);
        let is_twin = |it: &Item| {
            (!has_text || it.detail == item.detail)
                && it.is_near(item, if has_text { NEAR } else { 5.0 })
                && !matches!(item.kind, Kind::Election | Kind::Promotion | Kind::AddressTaken)
        };
        let is_repeat = |it: &Item| {
            let is_same_run = sentences::run(&it.detail) == sentences::run(&item.detail);
            let is_same =
                if has_text { is_same_run || item.kind == Kind::NewLeader } else { it.hosts == item.hosts };
            !is_single
                && it.is_near(item, gap)
                && (is_same || item.kind == Kind::Election || gap > GAPS[1] && !has_text)
        };

        let Some(first) = all.iter_mut().rev().filter(is_alike).find(|it| is_twin(it) || is_repeat(it))
        else {
            all.push(item.clone());
            continue;
        };
        let is_copy = is_twin(first) && (first.hosts != item.hosts || item.kind == Kind::LostPeer);
        first.count = if is_copy { first.count.max(item.count) } else { first.count + item.count };
        first.until = first.until.max(item.until);
        if item.kind != Kind::SlowDisk || item.detail.parse::<f64>().ok() > first.detail.parse().ok() {
            first.detail.clone_from(&item.detail);
        }
        // the last one is the last host
        first.hosts.retain(|host| !item.hosts.contains(host));
        first.hosts.extend(item.hosts.iter().cloned());
    }
    all
}
