//! Moving a member to another host: a new member joins before the old one is removed, or the member moves with its data.
//!
//! With its data, the member keeps its ID, so it must never run on both hosts. Its address in the member list changes
//! once the new host has all the data, and shows a later run which host has the member.

use std::fmt;

use super::{Planned, ROOM_FOR_LOG};
use crate::facts::{Member, Process};
use crate::state::{Data, Host, State};
use crate::{Reason, Step};

/// Why a member is not moved with its data.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the sentence of each variant explains it and its fields")]
pub enum MigrateRefusal {
    BothMembers(String),
    TooFewVoters(usize),
}

impl fmt::Display for MigrateRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BothMembers(_) => f.write_str("both hosts are members already"),
            Self::TooFewVoters(voters) => write!(
                f,
                "moving a member with its data needs 3 voters or more, and the cluster has {voters} (use -e \
                 etcd_by=learner instead, which moves it without an outage)"
            ),
        }
    }
}

impl State<'_> {
    pub(super) fn migrate(&mut self, from: &str, to: &str, with_data: bool) -> Planned {
        self.check_quorum()?;
        let host =
            |name: &str| self.host(name).cloned().ok_or_else(|| Reason::NotInInventory(name.to_owned()));
        let (old, new) = (host(from)?, host(to)?);
        self.check_directory(&new)?;
        if new.wanted.learner
            && !with_data
            && self.done.is_empty()
            && self.entry(from).is_some_and(|it| !it.learner)
        {
            let left = self.voters().count() - 1;
            self.notes.push(format!(
                "WARNING: {to} has etcd_learner, so it gets no vote, and the cluster keeps {left} voters"
            ));
        }
        match (self.entry(from).cloned(), self.entry(to)) {
            _ if !with_data => self.add(&[new.name()])?,
            (Some(member), None) => self.move_data(&member, &old, &new)?,
            (None, Some(_)) => self.resume_move(&old, &new)?,
            (Some(_), Some(_)) => return Err(MigrateRefusal::BothMembers(old.name()).into()),
            (None, None) => return Err(Reason::NotMember(old.name())),
        }
        self.remove(&[old.name()])
    }

    fn move_data(&mut self, member: &Member, old: &Host<'_>, new: &Host<'_>) -> Planned {
        // the others change its address while it is stopped
        let voters = self.voters().count();
        let during = self.count_without(member.id, voters);
        if voters <= 2 {
            return Err(MigrateRefusal::TooFewVoters(voters).into());
        }
        if !during.has_quorum() {
            return Err(self.would_lose_quorum(member, during, true));
        }
        // the controller finds the other members only through hosts of the inventory
        if !self.voters().any(|it| it.id != member.id && it.is_healthy() && it.host.is_some()) {
            return Err(Reason::TooFewVisible);
        }
        if self.corrupt {
            return Err(Reason::Corrupt(self.differing()));
        }
        if old.data != Data::Own {
            return Err(self.data_problem(old));
        }
        self.check_directory(old)?;
        // the move of a member that is down repairs the cluster; one that runs may vote, whatever it answers
        let may_vote = member.is_healthy() || old.process == Process::Running;
        if may_vote && self.voters().any(|it| it.id != member.id && !it.is_healthy()) {
            self.check_others_healthy()?;
        }
        self.check_arrival(new, super::join::Replaces::Never)?;
        let size = old.facts.and_then(|it| it.data.as_ref()).map_or(0, |data| data.size);
        let is_packed = self.done.contains(&Step::Pack(old.name())) && !old.has_process();
        // the archive on both hosts, and the data on the new one
        for (host, needed) in [(old, size + ROOM_FOR_LOG), (new, 2 * size + ROOM_FOR_LOG)] {
            if let Some(free) = host.facts.and_then(|it| it.free).filter(|free| *free < needed && !is_packed)
            {
                return Err(Reason::NoRoom { host: host.name(), free, needed, copy: false });
            }
        }
        self.push_preparation(Step::Prepare(new.name()));
        self.push_once(Step::Snapshot);
        if new.data != Data::Missing || new.has_process() {
            self.push(Step::MoveAside(new.name()));
        }
        if !is_packed {
            self.push(Step::Pack(old.name()));
        }
        self.push(Step::Unpack { host: new.name(), id: member.id });
        self.push(Step::Arrive(new.name()));
        Ok(())
    }

    /// The member list has the address of the new host already.
    fn resume_move(&mut self, old: &Host<'_>, new: &Host<'_>) -> Planned {
        let is_unpacked = new.data == Data::Missing && new.facts.is_some_and(|it| it.is_unpacked);
        if new.data != Data::Own && !is_unpacked {
            return Err(self.data_problem(new));
        }
        // the old host is purged only once the other members have reached the new one
        if is_unpacked || old.data == Data::CopyOf(new.name()) {
            if !is_unpacked {
                self.check_start(new, true)?;
            }
            self.push_once(Step::Arrive(new.name()));
        }
        Ok(())
    }
}
