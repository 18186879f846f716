//! Operations on a cluster through one member: status, membership, leadership, maintenance.
//!
//! Every call goes to the member of its [`MemberClient`], has a timeout, and returns a classified error. None of them
//! calls the guard: the caller must have the guard's permission for the step.

use std::time::{Duration, Instant};

use serde::Serialize;

use crate::client::MemberClient;
use crate::endpoint::Endpoint;
use crate::error::{Answer, EtcdError};
use crate::id::{ClusterId, MemberId};
use crate::observation::{Alarm, ListedMember, StatusResponse, one_line};

/// The time for a compaction.
const COMPACTION: Duration = Duration::from_mins(10);

/// A member list, and the member that returned it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MemberList {
    /// The member that answered.
    pub responder: MemberId,
    /// The cluster that it belongs to.
    pub cluster: ClusterId,
    /// The entries of this member's list. They may be outdated while the membership changes.
    pub members: Vec<ListedMember>,
}

/// The result of adding a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct AddedMember {
    /// The new member's ID.
    pub id: MemberId,
    /// All members including the new one. The new member's `initial-cluster` must have exactly these.
    pub members: Vec<ListedMember>,
}

/// The role of a new member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinAs {
    /// A learner, which has no vote until it is promoted. This is the safe way.
    AsLearner,
    /// A voter, which raises the quorum before it has started.
    AsVoter,
}

/// The hash of a member's data at a revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct KvHash {
    /// The hash.
    pub hash: u32,
    /// The last compacted revision. Hashes are comparable only between members with the same one.
    pub compact_revision: i64,
    /// The last revision that is included in the hash, from releases that report it.
    pub revision: i64,
}

impl MemberClient {
    fn broken(&self, why: &str) -> EtcdError {
        EtcdError::Protocol { address: self.endpoint().address().clone(), why: why.to_owned() }
    }

    fn header<'a>(
        &self,
        header: Option<&'a etcd_client::ResponseHeader>,
    ) -> Result<&'a etcd_client::ResponseHeader, EtcdError> {
        header.ok_or_else(|| self.broken("the header is missing"))
    }

    /// Returns the member's status. Works without a quorum. The leader may have died up to 2 s ago.
    pub async fn status(&self) -> Result<StatusResponse, EtcdError> {
        let (mut client, asked) = (self.raw(), Instant::now());
        let answer = self.call("Status", self.deadlines().status, client.status()).await?;
        let header = self.header(answer.header())?;
        let bytes = |count: i64| u64::try_from(count).unwrap_or(0);
        Ok(StatusResponse {
            id: MemberId::new(header.member_id()),
            cluster: ClusterId::new(header.cluster_id()),
            leader: (answer.leader() != 0).then(|| MemberId::new(answer.leader())),
            version: one_line(answer.version()),
            revision: header.revision(),
            raft_index: answer.raft_index(),
            raft_applied: answer.raft_applied_index(),
            raft_term: answer.raft_term(),
            db_size: bytes(answer.db_size()),
            db_in_use: bytes(answer.raft_used_db_size()),
            db_quota: Some(bytes(answer.db_size_quota())).filter(|quota| *quota != 0),
            downgrade: answer
                .downgrade_info()
                .filter(|it| it.enabled())
                .map(|it| one_line(it.target_version())),
            learner: answer.is_learner(),
            errors: answer.errors().iter().map(|error| one_line(error)).collect(),
            took: asked.elapsed(),
        })
    }

    /// Returns this member's list. It may be outdated: compare the lists of a quorum, or also make a linearizable read.
    pub async fn member_list(&self) -> Result<MemberList, EtcdError> {
        let mut client = self.raw();
        let answer = self.call("MemberList", self.deadlines().status, client.member_list()).await?;
        let header = self.header(answer.header())?;
        Ok(MemberList {
            responder: MemberId::new(header.member_id()),
            cluster: ClusterId::new(header.cluster_id()),
            members: answer.members().iter().map(listed).collect(),
        })
    }

    /// Makes a linearizable read, which succeeds only if there is a quorum. Returns the ID of the member that answered.
    pub async fn linearizable_read(&self) -> Result<MemberId, EtcdError> {
        let mut client = self.raw();
        let options = etcd_client::GetOptions::new().with_keys_only().with_limit(1);
        let read = client.get("health", Some(options));
        let answer = self.call("Range", self.deadlines().read, read).await?;
        Ok(MemberId::new(self.header(answer.header())?.member_id()))
    }

    /// Adds a member by its peer URL.
    ///
    /// If the member list already has this URL, the error is [`Answer::MemberExists`] or [`Answer::PeerUrlExists`].
    pub async fn member_add(&self, peer: &Endpoint, enter: JoinAs) -> Result<AddedMember, EtcdError> {
        let mut client = self.raw();
        let options = match enter {
            JoinAs::AsLearner => Some(etcd_client::MemberAddOptions::new().with_is_learner()),
            JoinAs::AsVoter => None,
        };
        let add = client.member_add([peer.to_string()], options);
        let answer = self.call("MemberAdd", self.deadlines().write, add).await?;
        let new = answer.member().ok_or_else(|| self.broken("the new member is missing"))?;
        Ok(AddedMember {
            id: MemberId::new(new.id()),
            members: answer.member_list().iter().map(listed).collect(),
        })
    }

    /// Like [`MemberClient::member_add`], but tries again for up to `patience` while the cluster reports that it is
    /// unhealthy: releases below 3.5.30 do so until every voter has been connected for 5 s. It also tries again if a
    /// member with the same URL was removed within this second.
    pub async fn member_add_patiently(
        &self,
        peer: &Endpoint,
        enter: JoinAs,
        patience: Duration,
    ) -> Result<AddedMember, EtcdError> {
        let started = Instant::now();
        loop {
            match self.member_add(peer, enter).await {
                Err(error)
                    if started.elapsed() < patience
                        && (error.is_answer(&Answer::UnhealthyCluster)
                            || error.is_answer(&Answer::MemberNotFound)) =>
                {
                    tokio::time::sleep(Duration::from_millis(1100)).await;
                }
                other => return other,
            }
        }
    }

    /// Removes a member. The request must go to a member that stays. Returns [`OperationResult::Already`] if the member is not in
    /// the list.
    pub async fn member_remove(&self, id: MemberId) -> Result<OperationResult, EtcdError> {
        let mut client = self.raw();
        let remove = client.member_remove(id.raw());
        done_if(self.call("MemberRemove", self.deadlines().write, remove).await, &Answer::MemberNotFound)
    }

    /// Like [`MemberClient::member_remove`], but tries again for up to `patience` while the cluster reports that it is
    /// unhealthy: etcd does so until every voter has been connected for 5 s.
    pub async fn member_remove_patiently(
        &self,
        id: MemberId,
        patience: Duration,
    ) -> Result<OperationResult, EtcdError> {
        let started = Instant::now();
        loop {
            match self.member_remove(id).await {
                Err(error) if started.elapsed() < patience && error.is_answer(&Answer::UnhealthyCluster) => {
                    tokio::time::sleep(Duration::from_millis(500)).await;
                }
                other => return other,
            }
        }
    }

    /// Promotes a learner to a voter. The request must go to the leader. Returns [`OperationResult::Already`] if the member is a
    /// voter.
    ///
    /// etcd allows this as soon as the learner has nine tenths of the leader's entries. Check with
    /// [`settled`](crate::settle::settled) first that it has caught up.
    pub async fn member_promote(&self, id: MemberId) -> Result<OperationResult, EtcdError> {
        let mut client = self.raw();
        let promote = client.member_promote(id.raw());
        done_if(self.call("MemberPromote", self.deadlines().write, promote).await, &Answer::NotALearner)
    }

    /// Like [`MemberClient::member_promote`], but tries again for up to `patience` while the leader does not know yet
    /// how far the learner has caught up. A leader may return the same error for a member that it promoted a moment
    /// ago, so the member list is checked, too.
    pub async fn member_promote_patiently(
        &self,
        id: MemberId,
        patience: Duration,
    ) -> Result<OperationResult, EtcdError> {
        let started = Instant::now();
        loop {
            match self.member_promote(id).await {
                Err(error) if started.elapsed() < patience && error.is_answer(&Answer::LearnerNotInSync) => {
                    let listed = self.member_list().await?.members;
                    if listed.iter().any(|member| member.id == id && !member.learner) {
                        return Ok(OperationResult::Already);
                    }
                    tokio::time::sleep(Duration::from_millis(200)).await;
                }
                other => return other,
            }
        }
    }

    /// Changes a member's peer URLs. Releases below 3.5.31 turn a learner into a voter by this, so the guard refuses it
    /// there.
    pub async fn member_update(&self, id: MemberId, peers: &[Endpoint]) -> Result<(), EtcdError> {
        let mut client = self.raw();
        let urls: Vec<String> = peers.iter().map(ToString::to_string).collect();
        let update = client.member_update(id.raw(), urls);
        self.call("MemberUpdate", self.deadlines().write, update).await.map(drop)
    }

    /// Transfers the leadership to another member. The request must go to the leader.
    pub async fn move_leader(&self, to: MemberId) -> Result<(), EtcdError> {
        let mut client = self.raw();
        self.call("MoveLeader", self.deadlines().write, client.move_leader(to.raw())).await.map(drop)
    }

    /// Returns the database's free pages to the file system. Blocks all reads and writes of this member meanwhile.
    /// It has no time limit: the caller can see on the host whether it makes progress.
    pub async fn defragment(&self) -> Result<(), EtcdError> {
        let mut client = self.raw();
        self.call("Defragment", Duration::MAX, client.defragment()).await.map(drop)
    }

    /// Queries the raised alarms, which writes an entry to the raft log. An [`Observation`](crate::Observation) has the
    /// alarms without such a write.
    pub async fn alarms(&self) -> Result<Vec<(MemberId, Alarm)>, EtcdError> {
        use etcd_client::{AlarmAction, AlarmType};
        let mut client = self.raw();
        let ask = client.alarm(AlarmAction::Get, AlarmType::None, None);
        let answer = self.call("Alarm", self.deadlines().write, ask).await?;
        let known = answer.alarms().iter().filter_map(|raised| {
            let alarm = match raised.alarm() {
                AlarmType::Nospace => Alarm::NoSpace,
                AlarmType::Corrupt => Alarm::Corrupt,
                AlarmType::None => return None,
            };
            Some((MemberId::new(raised.member_id()), alarm))
        });
        Ok(known.collect())
    }

    /// Lets the members convert their data for an older minor release, such as `3.6`.
    pub async fn enable_downgrade(&self, release: &str) -> Result<(), EtcdError> {
        let mut client = self.raw().maintenance_client();
        let enable = client.downgrade(etcd_client::DowngradeOptions::Enable(release.to_owned()));
        self.call("Downgrade", self.deadlines().write, enable).await.map(drop)
    }

    /// The release whose format the member's store has, such as `3.6.0`; empty before 3.6.
    pub async fn storage_release(&self) -> Result<String, EtcdError> {
        let mut client = self.raw();
        let answer = self.call("Status", self.deadlines().status, client.status()).await?;
        Ok(one_line(answer.storage_version()))
    }

    /// Ends a downgrade that was begun. The members keep their releases.
    pub async fn cancel_downgrade(&self) -> Result<(), EtcdError> {
        let mut client = self.raw().maintenance_client();
        let cancel = client.downgrade(etcd_client::DowngradeOptions::Cancel);
        self.call("Downgrade", self.deadlines().write, cancel).await.map(drop)
    }

    /// Disarms an alarm on one member, or on all members that have it. Returns these members.
    ///
    /// NOSPACE is raised again by the next write if no space was freed before.
    pub async fn disarm(&self, alarm: Alarm, member: Option<MemberId>) -> Result<Vec<MemberId>, EtcdError> {
        use etcd_client::{AlarmAction, AlarmOptions, AlarmType};
        let kind = match alarm {
            Alarm::NoSpace => AlarmType::Nospace,
            Alarm::Corrupt => AlarmType::Corrupt,
        };
        // the server matches the ID exactly, so each member with the alarm needs a separate request
        let raised = self
            .alarms()
            .await?
            .into_iter()
            .filter(|(id, kind)| *kind == alarm && member.is_none_or(|one| one == *id));
        let mut disarmed = Vec::new();
        for (id, _) in raised {
            let mut client = self.raw();
            let mut options = AlarmOptions::new();
            options.with_member(id.raw());
            let disarm = client.alarm(AlarmAction::Deactivate, kind, Some(options));
            self.call("Alarm", self.deadlines().write, disarm).await?;
            disarmed.push(id);
        }
        Ok(disarmed)
    }

    /// Deletes the history before `revision`, and waits until the pages are free. Returns [`OperationResult::Already`] if it was
    /// compacted before.
    pub async fn compact(&self, revision: i64) -> Result<OperationResult, EtcdError> {
        let mut client = self.raw();
        let options = etcd_client::CompactionOptions::new().with_physical();
        let compact = client.compact(revision, Some(options));
        // compacting a large database takes as long as defragmenting it
        done_if(self.call("Compact", COMPACTION, compact).await, &Answer::Compacted)
    }

    /// Returns the hash of this member's data up to `revision`; 0 means the current one.
    pub async fn hash_kv(&self, revision: i64) -> Result<KvHash, EtcdError> {
        let mut client = self.raw();
        // reads the whole database
        let answer = self.call("HashKV", Duration::from_mins(1), client.hash_kv(revision)).await?;
        Ok(KvHash {
            hash: answer.hash(),
            compact_revision: answer.compact_version(),
            revision: answer.hash_revision(),
        })
    }
}

/// Whether a request changed anything.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum OperationResult {
    /// The request made the change.
    Now,
    /// The cluster already had the requested state.
    Already,
}

/// Turns the error `already`, which means that the cluster has the requested state, into success.
pub(crate) fn done_if<T>(
    result: Result<T, EtcdError>,
    already: &Answer,
) -> Result<OperationResult, EtcdError> {
    match result {
        Ok(_) => Ok(OperationResult::Now),
        Err(error) if error.is_answer(already) => Ok(OperationResult::Already),
        Err(error) => Err(error),
    }
}

fn listed(member: &etcd_client::Member) -> ListedMember {
    ListedMember {
        id: MemberId::new(member.id()),
        name: one_line(member.name()),
        peer_urls: member.peer_urls().iter().map(|url| one_line(url)).collect(),
        client_urls: member.client_urls().iter().map(|url| one_line(url)).collect(),
        learner: member.is_learner(),
    }
}
