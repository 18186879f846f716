//! What the logs of a host say has happened to etcd, Patroni and vip-manager, and which runs of Quorate have changed them.
//!
//! **Invariant:** of a program's line, only its kind and a number or an ID are kept, so no key and no secret is.

use serde::{Deserialize, Serialize};

use crate::excerpt::printable;

/// The name under which runs of Quorate write to the journals of hosts.
pub const TAG: &str = "quorate";
/// How the two lines of a run begin.
pub const BEGINS: &str = "begins: ";
/// See [`BEGINS`].
pub const ENDS: &str = "ends: ";
/// Equal events with at most so many seconds between them are one.
const REPEAT: f64 = 45.0;

/// Who writes a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Program {
    /// A member.
    Etcd,
    /// A Patroni.
    Patroni,
    /// A vip-manager.
    VipManager,
    /// The host's systemd.
    System,
    /// A run on any controller.
    Quorate,
}

/// Where a program logs.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Source {
    /// The program.
    pub program: Program,
    /// What runs it.
    pub runtime: crate::Runtime,
    /// The name of its unit or container.
    pub name: String,
    /// The files to which it logs, too.
    pub files: Vec<String>,
}

/// The question for the events of a host.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Wanted {
    /// The age of the oldest one.
    pub seconds: u64,
    /// Its members and clients.
    pub sources: Vec<Source>,
}

/// The answer.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Log {
    /// In no order.
    pub events: Vec<Event>,
    /// The age of the oldest line that could be read, if that is less than what was wanted.
    pub reach: Option<f64>,
}

/// What has happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A run has begun to change the cluster; the detail names it.
    Run,
    /// That run has ended.
    RunEnd,
    /// The host has booted.
    Boot,
    /// The program has ended by itself, or was killed; the detail is its status.
    Crash,
    /// It was told to stop.
    Stop,
    /// It has started.
    Start,
    /// The member has become the leader; the detail is the term.
    Election,
    /// It follows a new leader, in this term.
    NewLeader,
    /// The leader of this term has handed over to it.
    Handover,
    /// It has no leader.
    NoLeader,
    /// It no longer reaches the member with this ID.
    LostPeer,
    /// An fsync has taken so many seconds.
    SlowDisk,
    /// This alarm was raised.
    Alarm,
    /// Patroni cannot use etcd.
    NoEtcd,
    /// Its PostgreSQL is down.
    PostgresDown,
    /// Its primary has stepped down, without an order.
    Demotion,
    /// A person or a program has asked for another primary.
    Order,
    /// Its PostgreSQL has become the primary.
    Promotion,
    /// Its cluster is paused.
    Pause,
    /// vip-manager has taken the virtual IP.
    AddressTaken,
    /// It has given it up.
    AddressLeft,
    /// It wanted to, and the `ip` of `pgsql.yml` has refused that.
    AddressKept,
}

/// One event, or a row of equal ones.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Event {
    /// The age of the first one in seconds, by the host's own clock.
    pub age: f64,
    /// The seconds from the first to the last.
    pub lasted: f64,
    /// Their number.
    pub count: u32,
    /// Whose it is.
    pub program: Program,
    /// What it is.
    pub kind: Kind,
    /// What its kind says; otherwise empty.
    pub detail: String,
}

/// What systemd logs for a unit.
const OF_UNITS: &[(&str, Kind)] = &[
    ("Main process exited, code=", Kind::Crash),
    ("systemd[1]: Stopping ", Kind::Stop),
    ("Sent signal SIGKILL to main process", Kind::Stop),
];

impl Program {
    /// The words by which its lines are recognised. The first that fits counts.
    pub fn words(self) -> impl Iterator<Item = (&'static str, Kind)> {
        let own: &[_] = match self {
            Self::Etcd => &[
                ("published local member to cluster", Kind::Start),
                ("published {Name:", Kind::Start),
                ("became leader at term ", Kind::Election),
                (" elected leader ", Kind::NewLeader),
                (" changed leader from ", Kind::NewLeader),
                ("received MsgTimeoutNow", Kind::Handover),
                (" lost leader ", Kind::NoLeader),
                ("became inactive", Kind::LostPeer),
                ("slow fdatasync", Kind::SlowDisk),
                ("sync duration of ", Kind::SlowDisk),
                ("alarm raised", Kind::Alarm),
                (" raised by peer ", Kind::Alarm),
                // From 3.6 on, etcd does not log the alarm itself, but only some of its causes and effects.
                ("backend quota; raising alarm", Kind::Alarm),
                ("then hashes must match", Kind::Alarm),
                ("Detected compaction hash mismatch", Kind::Alarm),
                ("/health false due to an alarm", Kind::Alarm),
            ],
            Self::Patroni => &[
                ("systemd[1]: Started ", Kind::Start),
                ("PAUSE: ", Kind::Pause),
                ("Demoting self (graceful)", Kind::Order),
                ("received switchover request", Kind::Order),
                ("received failover request", Kind::Order),
                ("Cleaning up failover key", Kind::Order),
                ("Demoting self (", Kind::Demotion),
                ("promoted self to ", Kind::Promotion),
                ("Error communicating with DCS", Kind::NoEtcd),
                ("Postgresql is not running", Kind::PostgresDown),
            ],
            Self::VipManager => &[
                ("Configuring address ", Kind::AddressTaken),
                ("Removing address ", Kind::AddressLeft),
                (" stays, since Patroni still leads", Kind::AddressKept),
            ],
            Self::System => &[("Startup finished in ", Kind::Boot)],
            Self::Quorate => &[(BEGINS, Kind::Run), (ENDS, Kind::RunEnd)],
        };
        let has_unit = !matches!(self, Self::System | Self::Quorate);
        own.iter().chain(OF_UNITS.iter().filter(move |_| has_unit)).copied()
    }

    /// The kind of a line, and its detail.
    pub fn read(self, line: &str) -> Option<(Kind, String)> {
        let (words, kind) = self.words().find(|(words, _)| line.contains(words))?;
        let after = |lead: &str| Some(line.split_once(lead)?.1);
        let number =
            |text: &str| text.split(|c: char| !c.is_ascii_digit()).next().unwrap_or_default().to_owned();
        let detail = match kind {
            Kind::Run | Kind::RunEnd => printable(after(words)?),
            // Programs end by this signal when they are told to stop.
            Kind::Crash if line.contains("status=15/TERM") => return None,
            Kind::Crash => printable(after("status=")?.trim()),
            Kind::Election | Kind::NewLeader => number(after("at term ")?),
            Kind::Handover => number(after("[term ")?),
            Kind::LostPeer => {
                let id = after("\"peer-id\":\"").or_else(|| after("peer "))?;
                id.chars().take_while(char::is_ascii_hexdigit).collect()
            }
            Kind::SlowDisk => {
                let took = after("\"took\":\"").or_else(|| after(words))?.split(['"', ',']).next()?;
                format!("{:.1}", took.parse::<jiff::SignedDuration>().ok()?.as_secs_f64())
            }
            Kind::Alarm if words.contains("quota") => "NOSPACE".to_owned(),
            Kind::Alarm if words.contains("hash") => "CORRUPT".to_owned(),
            Kind::Alarm => ["NOSPACE", "CORRUPT"].into_iter().find(|it| line.contains(it))?.to_owned(),
            _ => String::new(),
        };
        Some((kind, detail))
    }
}

impl Log {
    /// Adds an event that is not older than those of its program before it. Of slow fsyncs in a row, the worst is kept.
    pub fn add(&mut self, age: f64, program: Program, (kind, detail): (Kind, String)) {
        // vip-manager logs a removal before it tries it.
        if kind == Kind::AddressKept
            && let Some(attempt) = self.events.iter().rposition(|it| it.program == program)
            && self.events[attempt].kind == Kind::AddressLeft
        {
            self.events.remove(attempt);
        }

        let is_row = matches!(
            kind,
            Kind::SlowDisk
                | Kind::Alarm
                | Kind::Pause
                | Kind::NoEtcd
                | Kind::PostgresDown
                | Kind::Crash
                | Kind::AddressKept
        );
        let is_alarm = kind == Kind::Alarm;
        let is_alike =
            |it: &&mut Event| (it.program, it.kind) == (program, kind) && (!is_alarm || it.detail == detail);
        let last = self.events.iter_mut().rev().take(20).find(is_alike);
        match last.filter(|it| is_row && (0.0..=REPEAT).contains(&(it.age - it.lasted - age))) {
            Some(row) => {
                // One alarm leaves many lines.
                (row.lasted, row.count) = (row.age - age, row.count + u32::from(!is_alarm));
                if detail.parse::<f64>().ok() > row.detail.parse().ok() {
                    row.detail = detail;
                }
            }
            None => self.events.push(Event { age, lasted: 0.0, count: 1, program, kind, detail }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_systemd_are_read_and_keys_are_not() {
        for (line, expected) in [
            ("etcd.service: Main process exited, code=killed, status=9/KILL", Some((Kind::Crash, "9/KILL"))),
            ("etcd.service: Main process exited, code=killed, status=15/TERM", None),
            (
                "etcd.service: Sent signal SIGKILL to main process 7 (etcd) on client request.",
                Some((Kind::Stop, "")),
            ),
            (r#"request "key:\"/slow fdatasync secret\"" took too long"#, None),
        ] {
            assert_eq!(Program::Etcd.read(line), expected.map(|(kind, it)| (kind, it.to_owned())), "{line}");
        }
    }

    #[test]
    fn lines_of_one_alarm_are_one_event() {
        let mut log = Log::default();
        for (age, alarm) in [(500.0, "NOSPACE"), (495.0, "CORRUPT"), (490.0, "NOSPACE"), (100.0, "NOSPACE")] {
            log.add(age, Program::Etcd, (Kind::Alarm, alarm.to_owned()));
        }
        let rows: Vec<_> = log.events.iter().map(|it| (it.lasted, it.count, it.detail.as_str())).collect();
        assert_eq!(rows, [(10.0, 1, "NOSPACE"), (0.0, 1, "CORRUPT"), (0.0, 1, "NOSPACE")]);
    }

    #[test]
    fn row_keeps_its_worst_and_ends_at_a_gap() {
        let mut log = Log::default();
        for (age, took) in [(500.0, "2.0"), (490.0, "11.0"), (480.0, "3.0"), (100.0, "1.5")] {
            log.add(age, Program::Etcd, (Kind::SlowDisk, took.to_owned()));
        }
        let rows: Vec<_> =
            log.events.iter().map(|it| (it.age, it.lasted, it.count, it.detail.as_str())).collect();
        assert_eq!(rows, [(500.0, 20.0, 3, "11.0"), (100.0, 0.0, 1, "1.5")]);
    }
}
