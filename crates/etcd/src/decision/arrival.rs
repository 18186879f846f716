//! Decides whether a host may become a member of a running cluster, as an additional member (`etcd-add.yml`) or as the
//! replacement of an existing one (`etcd-replace.yml`).
//!
//! In: the reports of the cluster and of the host ([`ArrivalInput`]). Out: an [`Arrival`] with the reasons against it,
//! if any. The roles `etcd_add` and `etcd_replace` call this through the lookup `quorate.etcd_arrival`.
//!
//! **Invariants.** Pure: no clock, no I/O.
//!
//! * A member is removed only if another one can be added afterwards: etcd allows one learner at a time, and accepts no
//!   new member while a voter is down.
//! * A member is announced only if the role may then configure and start it.
//! * Data that its member can start with is given up only if the user has asked for that.

use serde::{Deserialize, Serialize};

use super::setup::{ClusterReport, HostReport, MemberReport};
use super::{Rule, holds};
use crate::live::Liveness;

/// The input of the decision.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ArrivalInput {
    /// The host's name in the inventory.
    pub host: String,
    /// The cluster's name in the inventory.
    pub cluster_name: String,
    /// The member's peer URL in the inventory.
    pub peer: String,
    /// `etcd_data`.
    pub data: String,
    /// The ID of the member on this host, if it joined within the last hour.
    pub joined: String,
    /// `etcd_replace_intact`: replace a member even if it still has its data.
    pub intact_too: bool,
    /// `etcd-sync.yml` is running, which removes learners first and adds them again later.
    pub makes_room: bool,
    /// `etcd_allow_degraded`.
    pub allow_degraded: bool,
    /// `etcd_keep`: the role must not write the unit and the configuration of this host.
    pub keeps_files: bool,
    /// The host's data may be purged.
    pub may_purge: bool,
    /// Why the data must not be purged, as shown to the user.
    pub protection: String,
    /// The report of the cluster's members.
    pub cluster: ClusterReport,
    /// The report of the host.
    pub seen: HostReport,
}

/// The decision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Arrival {
    /// The id of the member that has to be removed first; empty if there is none.
    pub removes: String,
    /// The member to remove is not healthy. What still runs on the host is stopped first, so that it does not interfere
    /// later.
    pub is_dead: bool,
    /// The host has no running member, and the data on it belongs to none. An interrupted replacement left it, and it
    /// is moved aside.
    pub has_leftovers: bool,
    /// The host has no vote yet, or loses it, so clients are not sent there for the time being.
    pub is_away: bool,
    /// Why the host must not be added as a new member; empty if it may.
    pub add_refusal: String,
    /// Why the member cannot be replaced; empty if it can.
    pub replace_refusal: String,
}

impl ArrivalInput {
    /// Decides what to remove first, and whether the host may be added or its member replaced.
    pub fn decide(&self) -> Arrival {
        Arrival {
            removes: self.removed().map(|member| member.id.clone()).unwrap_or_default(),
            is_dead: self.removed().is_some_and(|member| !member.healthy),
            has_leftovers: self.has_leftovers(),
            is_away: self.removed().is_some()
                || self.entry().is_none_or(|member| !member.started || member.learner),
            add_refusal: self.cannot_add().or_else(|| self.cannot_configure("add")).unwrap_or_default(),
            replace_refusal: self
                .cannot_replace()
                .or_else(|| self.cannot_configure("replace"))
                .unwrap_or_default(),
        }
    }

    fn entry(&self) -> Option<&MemberReport> {
        self.cluster.member_at(&self.peer)
    }

    fn others(&self) -> impl Iterator<Item = &MemberReport> {
        self.cluster.members.iter().filter(|member| !member.peer_urls.contains(&self.peer))
    }

    /// Whether the host has no data that a member could start with. This also holds for a unit that systemd restarts in
    /// a loop: it counts as running.
    fn has_no_data(&self) -> bool {
        matches!(self.seen.verdict, Some(Liveness::Absent | Liveness::Remnant))
            || (self.seen.verdict == Some(Liveness::Live) && !self.seen.remembers())
    }

    /// Whether a member is replaced although it still has its data. A member that joined within the last hour is itself
    /// the replacement, from an interrupted run that this run completes.
    fn gives_up_data(&self, member: &MemberReport) -> bool {
        self.intact_too && self.joined != member.id
    }

    fn has_leftovers(&self) -> bool {
        let rests = matches!(self.seen.verdict, Some(Liveness::Dormant | Liveness::Remnant));
        self.intact_too && self.entry().is_none() && rests && self.seen.wal
    }

    /// The member that a replacement removes: it is not healthy and its data is lost, or its data is to be given up.
    fn removed(&self) -> Option<&MemberReport> {
        let is_dead = |member: &&MemberReport| !member.healthy && self.has_no_data();
        self.entry().filter(|member| member.started && (is_dead(member) || self.gives_up_data(member)))
    }

    fn names<'m>(members: impl Iterator<Item = &'m MemberReport>) -> Option<String> {
        let names: Vec<&str> = members.map(|member| member.name.as_str()).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }

    /// A new member needs a configuration with the present member list. Without one, it would be announced and never
    /// start.
    fn cannot_configure(&self, verb: &str) -> Option<String> {
        let host = &self.host;
        let is_new = self.removed().is_some()
            || self.entry().is_none_or(|member| !member.started && self.has_no_data());
        (self.keeps_files && is_new).then(|| {
            format!(
                "cannot {verb} {host}: etcd_keep is on, so Quorate would not configure and start the new member. Nothing \
                 was changed. Set etcd_keep: false in this host's line of the inventory. With TLS, also put the CA's \
                 key in files/pki/ca.key. If a unit with another name than `etcd` ran a member on this host, stop and \
                 disable it"
            )
        })
    }

    fn cannot_add(&self) -> Option<String> {
        let Self { host, cluster_name: name, data, protection, seen, .. } = self;
        let Some(entry) = self.entry() else {
            if let Some(learner) = Self::names(self.others().filter(|member| member.learner)) {
                return Some(format!(
                    "cannot add {host}: {learner} is a learner, and etcd allows one learner at a time. Nothing was \
                     changed. Run etcd-sync.yml: it removes the learner, applies the inventory, and adds the learner \
                     again"
                ));
            }
            if seen.is_live() {
                let own = seen.log.map(|log| log.member.to_string());
                let cure = match self.cluster.members.iter().find(|member| Some(&member.id) == own.as_ref()) {
                    Some(MemberReport { id, .. }) => {
                        format!(
                            "It is member {id}, whose address has changed: run etcd-sync.yml to update the member \
                             list"
                        )
                    }
                    None => "First remove it from its current cluster: run etcd-rm.yml with that cluster's inventory"
                        .to_owned(),
                };
                return Some(format!(
                    "cannot add {host}: an etcd already runs there ({}), but cluster {name} has no member at this \
                     host's peer URL. Nothing was changed. {cure}",
                    seen.why.join("; ")
                ));
            }
            return (seen.wal && !self.may_purge && !self.cluster.has_removed(seen)).then(|| {
                format!(
                    "cannot add {host}: the data in {data} does not belong to a member of cluster {name}, and \
                     {protection}, which protects it. Nothing was changed. To move the data aside, run etcd.yml -t \
                     etcd_purge -l {host}"
                )
            });
        };
        (entry.started && self.has_no_data()).then(|| {
            format!(
                "cannot add {host}: it is already member {}, whose data is gone. Nothing was changed. Replace the \
                 member: run etcd-replace.yml -l {host}",
                entry.id
            )
        })
    }

    fn cannot_replace(&self) -> Option<String> {
        let Self { host, data, .. } = self;
        let removed = self.removed();
        if let Some(member) = self.entry()
            && member.started
            && removed.is_none()
            && !self.has_no_data()
            && !member.healthy
            && !member.learner
        {
            let again = if self.intact_too {
                "The member joined within the last hour, so it is treated as the replacement. To replace it again, \
                 first delete /etc/etcd/joined on that host"
            } else {
                "If its data is damaged, replace the member with -e etcd_replace_intact=true"
            };
            return Some(format!(
                "{host} does not need to be replaced: its member {} is not healthy, but still has its data. Nothing \
                 was changed. Start it: run etcd.yml -l {host} -e etcd_init=existing. {again}",
                member.id
            ));
        }
        // This is checked before the old member is removed: otherwise the cluster would stay one voter short.
        let comes_in = removed.is_some() || self.entry().is_none();
        if let Some(learner) = Self::names(self.others().filter(|member| member.learner))
            && comes_in
            && !self.makes_room
            && holds(Rule::LastStep)
        {
            return Some(format!(
                "cannot replace {host}: {learner} is a learner, and etcd allows one learner at a time. Nothing was \
                 changed. Run etcd-sync.yml: it removes the learner, replaces the dead members, and adds the learner \
                 again"
            ));
        }
        removed?;
        let is_broken = |member: &&MemberReport| !member.learner && member.started && !member.healthy;
        if let Some(broken) = Self::names(self.others().filter(is_broken))
            && !self.allow_degraded
        {
            return Some(format!(
                "cannot replace {host} alone: other members are not healthy either ({broken}), and etcd accepts no \
                 new member until they are. Nothing was changed. Start those that still have their data. To replace \
                 all lost members together, run etcd-sync.yml -e etcd_sync_destroy={}",
                self.others().filter(is_broken).count() + 1
            ));
        }
        // the log may be in a separate directory (`--wal-dir`), which the host report does not cover
        let alone = self.seen.why.iter().any(|why| why.contains("database without a log"));
        (alone && !self.intact_too).then(|| {
            format!(
                "the member on {host} may be intact: {data} has a database, but no write-ahead log. Nothing was \
                 changed. If the log is in a separate directory (--wal-dir), start the member. If the log is lost, \
                 replace the member with -e etcd_replace_intact=true"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: &str = "https://c:2380";

    /// The decision for a host in this state. `member` says whether its member is healthy, if it has one.
    fn decide(keeps_files: bool, member: Option<bool>, verdict: Liveness) -> Arrival {
        let member = member.map(|healthy| MemberReport {
            id: "c1".into(),
            peer_urls: vec![PEER.into()],
            started: true,
            healthy,
            ..MemberReport::default()
        });
        let cluster = ClusterReport { members: member.into_iter().collect(), ..ClusterReport::default() };
        let seen =
            HostReport { verdict: Some(verdict), wal: verdict == Liveness::Dormant, ..HostReport::default() };
        ArrivalInput {
            host: "c".into(),
            peer: PEER.into(),
            keeps_files,
            cluster,
            seen,
            ..ArrivalInput::default()
        }
        .decide()
    }

    #[test]
    fn no_member_is_removed_or_announced_that_the_role_may_not_configure() {
        let added = |keeps_files| decide(keeps_files, None, Liveness::Absent).add_refusal;
        assert!(added(true).starts_with("cannot add c: etcd_keep is on"));
        assert_eq!(added(false), "");
        let replaced = |keeps_files| decide(keeps_files, Some(false), Liveness::Absent).replace_refusal;
        assert!(replaced(true).starts_with("cannot replace c: etcd_keep is on"));
        assert_eq!(replaced(false), "");
        // its own unit starts a member that has its data
        assert_eq!(decide(true, Some(false), Liveness::Dormant).add_refusal, "");
    }
}
