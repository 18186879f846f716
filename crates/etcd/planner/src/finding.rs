//! A finding or a refusal: what is wrong, what shows it, and what to run. It is data; its text is written last.

use serde::Serialize;

use crate::state::State;
use crate::{Advice, Due, Facts, Inventory, Reason};

/// What the user notices. The most urgent kind comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A member does not start, or does not serve clients.
    Down,
    /// The store or the disk is full.
    Full,
    /// Requests are slow, or leaders change.
    Slow,
    /// All works now, but will fail.
    Later,
    /// A part of the cluster could not be examined.
    Unknown,
    /// Nothing has to be done. This does not count for the exit status.
    Advice,
}

/// Something that is wrong. The planner's has a [`Reason`] and an operation; `doctor` has more causes, and repairs of hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding<R = Box<Reason>, C = Option<Advice>> {
    /// What the user notices.
    pub kind: Kind,
    /// What is wrong.
    pub reason: R,
    /// The hosts that it is about; empty for the whole cluster.
    pub hosts: Vec<String>,
    /// What shows it.
    pub evidence: Vec<String>,
    /// What to run. Without that, the user has to act first, as the reason says.
    pub advice: C,
}

impl<R, C> Finding<R, C> {
    /// The same with more evidence.
    #[must_use]
    pub fn shown_by(mut self, evidence: impl IntoIterator<Item = String>) -> Self {
        self.evidence.extend(evidence);
        self
    }

    /// Whether it is about this host.
    pub fn concerns(&self, host: &str) -> bool {
        self.hosts.iter().any(|own| own == host)
    }
}

impl Finding {
    /// A finding without evidence.
    pub fn of(reason: Reason, advice: Option<Advice>) -> Self {
        let kind = match &reason {
            _ if reason.is_advice() => Kind::Advice,
            Reason::Unexamined(_) | Reason::LinksUnknown(_) | Reason::Certificates(_) => Kind::Unknown,
            Reason::NoSpace { .. } | Reason::Due(Due::NearQuota { .. }) => Kind::Full,
            Reason::Cut(_) => Kind::Slow,
            Reason::Drained(..) => Kind::Later,
            _ if reason.is_acute() => Kind::Down,
            _ => Kind::Later,
        };
        Self { kind, hosts: reason.hosts(), reason: Box::new(reason), evidence: Vec::new(), advice }
    }

    /// The sentence with its command, after a full stop; empty if it has none. `options` select the inventory.
    pub fn next(&self, options: &str) -> String {
        self.advice.as_ref().map_or_default(|advice| advice.sentence(options))
    }

    /// Its reason, and that sentence.
    pub fn text(&self, options: &str) -> String {
        format!("{}{}", self.reason, self.next(options))
    }
}

impl State<'_> {
    /// A finding with what the hosts have reported about it.
    pub(crate) fn finding(&self, reason: Reason, advice: Option<Advice>) -> Finding {
        let data = |host: &str| data_evidence(self.facts, self.inventory, host);
        let evidence = match &reason {
            Reason::MajorityLost { .. } | Reason::NothingLeft(_) | Reason::TwoClusters(_) => self
                .hosts
                .iter()
                .filter_map(|host| Some(format!("{}: {}", host.name(), data(&host.name())?)))
                .collect(),
            Reason::DataLost(host)
            | Reason::LogMissing(host)
            | Reason::Damaged { host, .. }
            | Reason::ForeignData { host, .. }
            | Reason::NotMember(host)
            | Reason::Stopped { host, .. } => Vec::from_iter(data(host)),
            Reason::Unexamined(_) | Reason::Frozen(_) => {
                let line = |host: &String| {
                    Some(format!(
                        "the log of {host} ends with: {}",
                        self.host(host)?.pod()?.last_line.as_ref()?
                    ))
                };
                reason.hosts().iter().filter_map(line).collect()
            }
            _ => Vec::new(),
        };
        Finding::of(reason, advice).shown_by(evidence)
    }
}

/// What a host has of data; `None` if it has not answered.
pub fn data_evidence(facts: &Facts, inventory: &Inventory, host: &str) -> Option<String> {
    let wanted = inventory.hosts.iter().find(|wanted| wanted.name == host && !wanted.data.is_empty());
    let (path, report) = (wanted.map_or("its data directory", |wanted| &wanted.data), facts.hosts.get(host)?);
    let data = report.data.as_ref();
    Some(match (data.and_then(|it| it.damage.as_ref()), data.and_then(|it| it.log)) {
        (Some(damage), _) => damage.clone(),
        (None, Some(log)) if facts.skips_until(host).is_some() => {
            format!(
                "the log in {path} ends at entry {}, before the database, so etcd skips new writes",
                log.index
            )
        }
        (None, Some(log)) if log.index > 0 => {
            let serving = facts.cluster.id.filter(|id| *id != log.cluster);
            let others = serving.map_or_default(|id| format!("; the others are cluster {id}"));
            format!(
                "{path} has member {} of cluster {}, up to entry {}{others}",
                log.member, log.cluster, log.index
            )
        }
        _ if report.is_unread || report.pod.as_ref().is_some_and(|pod| pod.is_unread) => return None,
        (None, None) if report.store => format!("{path} has a database, but no log"),
        _ => format!("{path} has no data"),
    })
}
