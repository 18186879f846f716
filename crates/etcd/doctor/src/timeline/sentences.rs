//! The words of a timeline.

use quorate_host::events::{Kind, Program};

use super::{Item, Time, Timeline};
use crate::units::span;

/// A run without its process, which only tells it from others.
pub(super) fn run(detail: &str) -> &str {
    detail.rsplit_once(", process ").map_or(detail, |(words, _)| words)
}

pub(super) fn of(item: &Item) -> String {
    let Item { detail, scope, is_ordered, .. } = item;
    let mut sorted = item.hosts.clone();
    sorted.sort();
    let (hosts, last) = (sorted.join(", "), item.hosts.last().map_or("", String::as_str));
    let program = match item.program {
        Program::Patroni => "Patroni",
        Program::VipManager => "vip-manager",
        _ => "etcd",
    };

    let what = match item.kind {
        Kind::Run | Kind::RunEnd if *is_ordered => run(detail).to_owned(),
        Kind::Run | Kind::RunEnd => format!("{}, which has not noted its end", run(detail)),
        Kind::Boot => format!("{hosts} booted"),
        Kind::Crash if detail == "9/KILL" => format!("{program} on {hosts} was killed"),
        Kind::Crash => format!("{program} on {hosts} crashed, with the status {detail}"),
        Kind::Stop => format!("{program} on {hosts} was stopped"),
        Kind::Start => format!("{program} on {hosts} started"),
        Kind::Election | Kind::Handover if *is_ordered => format!("etcd's leader handed over to {last}"),
        Kind::Election | Kind::Handover => format!("etcd elected a new leader, {last}"),
        Kind::NewLeader => "etcd got a new leader".to_owned(),
        Kind::NoLeader => format!("etcd on {hosts} lost its leader"),
        Kind::LostPeer => format!("the other members lost {hosts}"),
        Kind::SlowDisk if detail.is_empty() => {
            format!("slow disk on {hosts}: an fsync took over 1 s, after this start")
        }
        Kind::SlowDisk => format!("slow disk on {hosts}: an fsync took {detail} s"),
        Kind::Alarm => match item.time {
            Time::Logged => format!("etcd raised the alarm {detail}"),
            Time::AfterStart => {
                format!("etcd raised the alarm {detail}, at some time after this start on {hosts}")
            }
            Time::MaybeEarlier => {
                format!(
                    "etcd raised the alarm {detail}, at some time since its start on {hosts}, perhaps before this"
                )
            }
        },
        Kind::NoEtcd => format!("Patroni on {hosts} could not use etcd"),
        Kind::PostgresDown => format!("PostgreSQL on {hosts} was down"),
        Kind::Demotion => format!("the primary of {scope} on {hosts} stepped down"),
        Kind::Order => format!("a switchover of {scope} was asked for"),
        Kind::Promotion if *is_ordered => format!("switchover of {scope} to {last}"),
        Kind::Promotion => format!("FAILOVER of {scope} to {last}"),
        Kind::Pause => format!("{scope} was paused"),
        Kind::AddressTaken if item.is_return => {
            format!("the virtual IP of {scope} left {hosts}, and came back")
        }
        Kind::AddressKept => {
            format!("vip-manager on {hosts} could not read etcd, and the virtual IP of {scope} stayed")
        }
        Kind::AddressTaken => format!("the virtual IP of {scope} went to {last}"),
        Kind::AddressLeft => format!("the virtual IP of {scope} left {hosts}"),
    };

    // These are logged in each cycle, so their number says nothing.
    let is_state = matches!(item.kind, Kind::Pause | Kind::NoEtcd | Kind::PostgresDown | Kind::Demotion);
    let lasted = span((item.until - item.at).round().max(10.0));
    match item.count {
        2.. if !is_state => format!("{what} ({} times within {lasted})", item.count),
        _ if item.until - item.at >= 10.0 => format!("{what} (for {lasted})"),
        _ => what,
    }
}

impl Timeline {
    fn clock(&self, time: i64, form: &str) -> String {
        let offset = jiff::tz::Offset::from_seconds(self.offset).unwrap_or(jiff::tz::Offset::UTC);
        let zone = jiff::tz::TimeZone::fixed(offset);
        jiff::Timestamp::from_second(time)
            .unwrap_or_default()
            .to_zoned_datetime(zone)
            .strftime(form)
            .to_string()
    }

    /// Its heading, and a line for each entry, with whether that is trouble. A quiet time is only a heading.
    pub(crate) fn lines(&self) -> (String, Vec<(String, bool)>) {
        let moment = |time| self.clock(time, "%Y-%m-%d %H:%M");
        let since = format!("{} {}", moment(self.since), self.clock(self.since, "%:z"));
        let gap = match () {
            () if self.has_unread => " (some logs could not be read)".to_owned(),
            () if self.complete_since > self.since => {
                format!(" (some logs begin at {})", moment(self.complete_since))
            }
            () => String::new(),
        };
        if self.entries.is_empty() {
            return (format!("Nothing was logged since {since}{gap}."), Vec::new());
        }

        let is_today = |time| self.clock(time, "%F") == self.clock(self.now, "%F");
        let form = if self.entries.iter().all(|it| is_today(it.at)) { "%H:%M:%S" } else { "%m-%d %H:%M:%S" };
        let lines =
            self.entries.iter().map(|it| (format!("{}  {}", self.clock(it.at, form), it.text), it.trouble));
        (format!("What happened since {since}{gap}:"), lines.collect())
    }
}
