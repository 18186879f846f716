//! Restarting members, one after another.

use super::Planned;
use crate::state::{Data, Host, State};
use crate::{Reason, Step};

impl State<'_> {
    pub(super) fn restart(&mut self, names: &[String], since: Option<i64>) -> Planned {
        if !self.inventory.override_guard {
            self.check_quorum()?;
        }
        let mut hosts = self.in_turn(names);
        hosts.retain(|host| self.entry(&host.wanted.name).is_some());
        if hosts.is_empty() && since.is_none() {
            return Err(Reason::NotMember(names.join(", ")));
        }
        let is_fresh = |host: &Host<'_>| {
            since.zip(host.facts.and_then(|it| it.started)).is_some_and(|(since, at)| at >= since)
                && !host.is_unchecked()
        };
        hosts.retain(|host| !is_fresh(host) && !self.done.contains(&Step::Restart(host.name())));
        for host in hosts {
            self.check_restart(&host)?;
            self.push(Step::Restart(host.name()));
        }
        Ok(())
    }

    /// Checks that the member can start again, and that the cluster can do without it meanwhile.
    pub(super) fn check_restart(&self, host: &Host<'_>) -> Planned {
        if host.data != Data::Own {
            return Err(self.data_problem(host));
        }
        self.check_start(host, false)?;
        self.check_absence(host)
    }

    /// Checks that the cluster can do without the member for a moment. One that is full takes no writes anyway.
    pub(crate) fn check_absence(&self, host: &Host<'_>) -> Planned {
        if !self.inventory.override_guard {
            self.check_visible()?;
        }
        let voter = self.entry(&host.wanted.name).filter(|it| it.is_healthy() && !it.learner);
        if let Some(member) = voter.filter(|_| !self.inventory.override_guard) {
            let voters = self.voters().count();
            let during = self.count_without(member.id, voters);
            if voters <= 2 && !self.inventory.allow_outage && !self.facts.cluster.no_space {
                return Err(Reason::Outage { voters });
            }
            if voters > 2 && !during.has_quorum() {
                return Err(self.would_lose_quorum(member, during, true));
            }
        }
        Ok(())
    }
}
