//! Snapshots, and the steps of a restore.

use crate::observation::STORE;
use crate::raft::{Disk, FIRST_CLUSTER, Payload, Peer, World};
use quorate_planner::facts::{Mark, StoredAlarms};
use quorate_planner::id::MemberId;
use quorate_planner::{Release, Restore, Snapshot};
use std::rc::Rc;

/// What a snapshot has.
#[derive(Debug, Clone)]
pub(crate) struct Saved {
    writes: u128,
    description: Snapshot,
}

impl Disk {
    pub(crate) fn revision(&self) -> i64 {
        self.raised + i64::from(self.writes(self.commit).count_ones())
    }

    pub(crate) fn mark(&self) -> Option<Mark> {
        let (snapshot, token) = self.restored.clone()?;
        let revision = (!self.damaged).then(|| self.revision());
        Some(Mark { snapshot, token, revision, is_finished: self.is_restore_finished })
    }
}

impl World {
    pub(crate) fn alarms(&self) -> StoredAlarms {
        let differing =
            self.hosts.iter().filter_map(|it| it.disk.as_ref()).filter(|it| it.differs && self.corrupt);
        StoredAlarms {
            no_space: self.no_space,
            corrupt: differing.map(|it| MemberId::new(it.member)).collect(),
        }
    }

    /// Saves a snapshot from the leader, if there is one.
    pub(crate) fn save(&mut self) {
        let Some(leader) = self.leader() else { return };
        let disk = self.disk(leader);
        let description = Snapshot {
            file: "last.db".into(),
            sha256: format!("{}-{}", disk.cluster, disk.commit),
            size: STORE,
            saved: "noon".into(),
            release: self.hosts[leader].release.or(Some(crate::raft::RELEASE)),
            revision: Some(disk.revision()),
            members: self.members().iter().map(|it| MemberId::new(it.id)).collect(),
            alarms: self.alarms(),
        };
        self.snapshot = Some(Saved { writes: disk.writes(disk.commit), description });
    }

    /// The request to restore the last snapshot, a second after the last such request.
    pub(crate) fn restore_request(
        &mut self,
        confirmed: bool,
        token: Option<&str>,
        release: Option<Release>,
    ) -> Restore {
        self.seconds += 1;
        Restore {
            snapshot: self.snapshot.as_ref().unwrap().description.clone(),
            confirmed,
            fenced: Vec::new(),
            token: token.map(str::to_owned),
            new_token: format!("etcd-r{}", self.seconds),
            raises: true,
            circumstances: self.circumstances.clone(),
            release,
            // the clock may be wrong
            now: if self.seconds % 3 == 0 { 0 } else { 1_800_000_000 + 100 * self.seconds },
        }
    }

    /// The same token and voters give the same IDs.
    pub(crate) fn stage(&mut self, hosts: &[usize], token: &str, revision: i64) {
        let saved = self.snapshot.clone().unwrap();
        if !self.tokens.iter().any(|it| it == token) {
            self.tokens.push(token.to_owned());
        }
        let number = 1 + self.tokens.iter().position(|it| it == token).unwrap() as u64;
        let peer = |host: usize| Peer {
            id: 10_000 * number + host as u64,
            host,
            address: self.hosts[host].address,
            learner: false,
        };
        let peers: Vec<Peer> =
            self.listed().into_iter().filter(|at| !self.hosts[*at].learner).map(peer).collect();
        let writes = (0..128).filter(|bit| saved.writes >> bit & 1 == 1).map(|bit| (1, Payload::Write(bit)));
        let log: Vec<_> = writes.chain([(1, Payload::Members(Rc::new(peers)))]).collect();
        let staged: Vec<Disk> = (hosts.iter())
            .map(|host| Disk {
                member: peer(*host).id,
                cluster: FIRST_CLUSTER + number,
                commit: log.len(),
                log: Rc::new(log.clone()),
                vote_term: 1,
                restored: Some((saved.description.sha256.clone(), token.to_owned())),
                raised: revision - i64::from(saved.writes.count_ones()),
                ..Disk::default()
            })
            .collect();
        for (host, disk) in hosts.iter().zip(staged) {
            self.hosts[*host].staged = Some(disk);
        }
        self.acknowledged.entry(FIRST_CLUSTER + number).or_insert(saved.writes);
    }

    pub(crate) fn put_in_place(&mut self, host: usize) -> Result<(), String> {
        let disk = self.hosts[host].staged.take().ok_or("there is no restored data")?;
        let mut restored =
            self.hosts.iter().filter_map(|it| it.disk.as_ref()).filter(|it| it.cluster == disk.cluster);
        // votes matter only while a disk has an entry of a leader that they have elected
        let has_served = self
            .hosts
            .iter()
            .flat_map(|it| it.disk.iter().chain(&it.unmounted))
            .any(|it| it.cluster == disk.cluster && it.last().0 > 1);
        let wrong = [
            (self.hosts[host].runs, "runs while its data is replaced"),
            (has_served && self.served.contains(&disk.member), "gets data without its votes"),
            (
                restored.any(|it| it.restored.is_some() && it.raised != disk.raised),
                "gets another revision than the others",
            ),
        ];
        let wrong: Vec<String> =
            wrong.iter().filter(|it| it.0).map(|(_, what)| format!("h{host} {what}")).collect();
        self.violations.extend(wrong);
        let alarms = &self.snapshot.as_ref().unwrap().description.alarms;
        (self.no_space, self.corrupt) = (alarms.no_space, !alarms.corrupt.is_empty());
        let it = &mut self.hosts[host];
        (it.disk, it.store_only, it.denied, it.other_directory) = (Some(disk), false, false, false);
        Ok(())
    }
}
