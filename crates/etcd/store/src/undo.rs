//! Brings back keys as they were, in a cluster that keeps running.
//!
//! In: a database that has the earlier state, and a new snapshot of the cluster. Out: a [`Verdict`] for each key that
//! differs, and the writes.
//!
//! **Invariants:** no key is deleted. A key is written only if it still is as the new snapshot has it, so a write of a
//! client is never overwritten unseen, and a request can be repeated if its outcome is unknown.

pub mod kubernetes;
pub mod namespace;
pub(crate) mod object;

use crate::Progress;
use crate::database::{Change, Database};
use crate::index::{Index, Keys, Summary};
use quorate_cluster::error::Answer;
use quorate_cluster::kv::{Compare, CompareOp, Txn, TxnOp};
use quorate_cluster::{EtcdError, MemberClient};
use std::io;
use std::time::Duration;

/// The most keys in a transaction. By default, etcd accepts 128.
const BATCH_KEYS: usize = 100;
/// The most bytes in a transaction of several keys. By default, etcd accepts 1.5 MiB.
const BATCH_BYTES: u64 = 512 << 10;
/// How often a request is sent before the cluster counts as unavailable.
const ATTEMPTS: usize = 30;
const PAUSE: Duration = Duration::from_millis(500);

/// What to undo.
#[derive(Debug, Clone)]
pub struct Request {
    /// Only keys that begin with this.
    pub prefix: Vec<u8>,
    /// The revision of the earlier state. `i64::MAX` is the newest one of its database.
    pub to: i64,
    /// The last revision to undo. `i64::MAX` is the newest one of the cluster's snapshot.
    pub until: i64,
    /// Whether keys that exist keep their values.
    pub deleted_only: bool,
    /// Whether keys with a [`Verdict::Conflict`] in the plan are written, too.
    pub overwrite: bool,
}

/// What happens to a key that is not as it was.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// It was deleted, and comes back.
    Restore,
    /// It was changed, and gets its earlier value.
    Revert,
    /// A client has written it after the mistake: created it again, or changed it after [`Request::until`].
    Conflict,
    /// It had or has a lease. Its owner creates it, and it must end with its owner.
    Leased,
    /// It names a leader of Patroni or Kubernetes. An outdated name could make a second leader.
    Leadership,
    /// etcd refuses a request of its size.
    TooLarge,
    /// It is new, or has only been written by changes that are not undone.
    Kept,
}

/// The difference between the earlier state and the cluster.
pub struct Plan<'a> {
    request: &'a Request,
    earlier: (&'a Database, Index),
    now: (&'a Database, Index),
    /// The state at [`Request::until`], if the cluster no longer has it.
    at_until: Option<Index>,
}

/// A key that is not as it was.
#[derive(Debug, Clone)]
pub struct Step {
    /// The key.
    pub key: Vec<u8>,
    /// What happens to it.
    pub verdict: Verdict,
    /// The change that wrote its earlier value.
    earlier: Option<Change>,
    /// The revision of its last change; 0 if it does not exist.
    revision: i64,
}

impl Step {
    /// The room that the write takes in the store, in bytes; `None` if the key is not written.
    pub fn write_bytes(&self) -> Option<u64> {
        self.earlier
            .filter(|_| matches!(self.verdict, Verdict::Restore | Verdict::Revert))
            .map(|change| change.bytes)
    }
}

impl<'a> Plan<'a> {
    /// Reads both databases, which may be the same one.
    pub fn new(
        earlier: &'a Database,
        now: &'a Database,
        request: &'a Request,
        progress: Progress<'_>,
    ) -> io::Result<Self> {
        Ok(Self {
            request,
            earlier: (earlier, Index::build(earlier, &request.prefix, request.to, progress)?),
            now: (now, Index::build(now, &request.prefix, request.until, progress)?),
            at_until: None,
        })
    }

    /// Takes the state at [`Request::until`] from a snapshot. This is needed after a later compaction, which leaves no
    /// trace of when a key was deleted.
    pub fn read_until_from(&mut self, database: &Database, progress: Progress<'_>) -> io::Result<()> {
        self.at_until = Some(Index::build(database, &self.request.prefix, self.request.until, progress)?);
        Ok(())
    }

    /// A checksum of the names, revisions and sizes of the earlier keys. A compaction does not change it.
    pub fn checksum(&self) -> io::Result<u32> {
        let (mut keys, mut sum) = (self.earlier.1.keys()?, flate2::Crc::new());
        while let Some((key, summary)) = keys.next_key()? {
            if let Some(change) = summary.then.filter(|change| !change.deleted) {
                sum.update(&[&key[..], &change.revision.to_be_bytes(), &change.bytes.to_be_bytes()].concat());
            }
        }
        Ok(sum.sum())
    }

    /// The newest revisions of the earlier database, and of the cluster's snapshot.
    pub fn revisions(&self) -> (i64, i64) {
        (self.earlier.1.extent.revision, self.now.1.extent.revision)
    }

    /// The keys that are not as they were, in their order.
    pub fn steps(&self) -> io::Result<impl Iterator<Item = io::Result<Step>>> {
        let (mut earlier, mut now) = (self.earlier.1.keys()?, self.now.1.keys()?);
        let mut at_until = self.at_until.as_ref().map(Index::keys).transpose()?;
        Ok(std::iter::from_fn(move || self.next_step(&mut earlier, at_until.as_mut(), &mut now).transpose()))
    }

    fn next_step(
        &self,
        earlier: &mut Keys<'_>,
        mut at_until: Option<&mut Keys<'_>>,
        now: &mut Keys<'_>,
    ) -> io::Result<Option<Step>> {
        while let Some(key) = earlier.peek().into_iter().chain(now.peek()).min().map(<[u8]>::to_vec) {
            let take = |keys: &mut Keys<'_>| {
                while keys.peek().is_some_and(|next| *next < *key) {
                    keys.next_key()?;
                }
                let found = if keys.peek() == Some(&key) { keys.next_key()? } else { None };
                io::Result::Ok(found.map(|(_, summary)| summary))
            };
            let earlier = take(earlier)?.and_then(|summary| summary.then).filter(|change| !change.deleted);
            let now = take(now)?;
            let between = at_until.as_deref_mut().map_or(Ok(now), take)?;
            if let Some(verdict) = self.verdict(&key, earlier, between, now)? {
                let revision = now.filter(|now| !now.last.deleted).map_or(0, |now| now.last.revision);
                return Ok(Some(Step { key, verdict, earlier, revision }));
            }
        }
        Ok(None)
    }

    /// `None` if the key is as it was. `between` is from the database that has the state at [`Request::until`].
    fn verdict(
        &self,
        key: &[u8],
        earlier: Option<Change>,
        between: Option<Summary>,
        now: Option<Summary>,
    ) -> io::Result<Option<Verdict>> {
        let current = now.map(|now| now.last).filter(|change| !change.deleted);
        let Some(earlier) = earlier else { return Ok(current.map(|_| Verdict::Kept)) };
        if let Some(current) = &current
            && self.earlier.0.value(&earlier)? == self.now.0.value(current)?
        {
            return Ok(None);
        }
        let at_until = between.and_then(|it| it.then);
        let is_later = now.iter().chain(&between).any(|it| it.last.revision > self.request.until)
            || current.is_none() && at_until.is_some_and(|change| !change.deleted);
        let is_untouched = at_until.is_some_and(|change| change.revision == earlier.revision);
        let was_deleted = at_until.is_none_or(|change| change.deleted || change.created != earlier.created);
        let is_created_again = current.is_some_and(|current| current.created != earlier.created);
        Ok(Some(if (is_later && is_untouched) || (self.request.deleted_only && !was_deleted) {
            Verdict::Kept
        } else if self.names_a_leader(key) {
            Verdict::Leadership
        } else if earlier.leased || current.is_some_and(|current| current.leased) {
            Verdict::Leased
        } else if (is_later || is_created_again) && !self.request.overwrite {
            Verdict::Conflict
        } else if current.is_some() {
            Verdict::Revert
        } else {
            Verdict::Restore
        }))
    }

    fn names_a_leader(&self, key: &[u8]) -> bool {
        let (folder, name) = key.split_at(key.iter().rposition(|byte| *byte == b'/').map_or(0, |at| at + 1));
        let is_patroni = self.earlier.1.patroni.contains(folder) || self.now.1.patroni.contains(folder);
        (is_patroni && matches!(name, b"leader" | b"failover" | b"sync"))
            || key.starts_with(b"/registry/leases/")
            || key == b"compact_rev_key"
    }
}

/// Why [`apply`] has stopped. The keys that it has written stay.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    /// A snapshot or a temporary file cannot be read.
    #[error(transparent)]
    Read(#[from] io::Error),
    /// The cluster refuses writes, or does not answer.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// More keys would raise the alarm NOSPACE, with which the cluster refuses all writes.
    #[error(
        "the database uses {} of its {} MiB, and at this quota the cluster would refuse all writes. Raise etcd_quota and \
         run `quorate sync`, or free space: `quorate du` shows what fills it", .used >> 20, .quota >> 20
    )]
    Quota {
        /// In bytes.
        used: u64,
        /// In bytes.
        quota: u64,
    },
}

/// Carries out a plan through these voters, and reports what has happened to each key. `quota` is the lowest limit of
/// their stores, in bytes.
pub async fn apply(
    plan: &Plan<'_>,
    voters: &[MemberClient],
    quota: u64,
    report: impl FnMut(&Step),
) -> Result<(), ApplyError> {
    write(plan.earlier.0, plan.steps()?.map(|step| Ok(vec![step?])), voters, quota, report).await
}

/// Writes the keys in their order. A group is split only if it does not fit into one transaction.
async fn write(
    database: &Database,
    groups: impl Iterator<Item = io::Result<Vec<Step>>>,
    voters: &[MemberClient],
    quota: u64,
    mut report: impl FnMut(&Step),
) -> Result<(), ApplyError> {
    let mut cluster = Cluster { voters, current: 0, quota, expected: None };
    let (mut batch, mut bytes) = (Vec::new(), 0);
    for group in groups {
        let group = group?;
        let mut whole = Some((group.len(), group.iter().filter_map(Step::write_bytes).sum()));
        for step in group {
            let (Some(earlier), Some(size)) = (step.earlier, step.write_bytes()) else {
                report(&step);
                continue;
            };
            let (more_keys, more_bytes) = whole.take().unwrap_or((1, size));
            if batch.len() + more_keys > BATCH_KEYS || bytes + more_bytes > BATCH_BYTES {
                cluster.write(std::mem::take(&mut batch), std::mem::take(&mut bytes), &mut report).await?;
            }
            bytes += size;
            batch.push((step, database.value(&earlier)?));
        }
    }
    cluster.write(batch, bytes, &mut report).await
}

struct Cluster<'a> {
    voters: &'a [MemberClient],
    /// The voter that has answered last.
    current: usize,
    quota: u64,
    /// The least that the store uses after the writes so far. A member reports only what it has committed.
    expected: Option<u64>,
}

impl Cluster<'_> {
    /// Writes keys with their values. A transaction that fails is split, until the keys that cause it are found.
    async fn write(
        &mut self,
        batch: Vec<(Step, Vec<u8>)>,
        bytes: u64,
        report: &mut impl FnMut(&Step),
    ) -> Result<(), ApplyError> {
        if batch.is_empty() {
            return Ok(());
        }
        let status = self.ask(async |voter| voter.status().await).await?;
        let expected = self.expected.get_or_insert(status.db_in_use);
        let (used, quota) = (status.db_in_use.max(*expected), self.quota);
        *expected += bytes;
        // clients need room, too; and etcd adds a request to the size of the file, even if that has free pages
        if used + 2 * bytes > quota - quota / 10
            || status.db_size + 2 * bytes + 256 * batch.len() as u64 > quota
        {
            return Err(ApplyError::Quota { used: used.max(status.db_size), quota });
        }
        let mut left = vec![batch];
        while let Some(mut batch) = left.pop() {
            let unchanged =
                |(step, _): &(Step, _)| Compare::mod_revision(&*step.key, CompareOp::Equal, step.revision);
            let put = |(step, value): &(Step, Vec<u8>)| TxnOp::put(&*step.key, &**value, None);
            let txn = Txn::new().when(batch.iter().map(unchanged).collect::<Vec<_>>());
            let written = self.run(txn.and_then(batch.iter().map(put).collect::<Vec<_>>())).await?;
            match (written, &mut batch[..]) {
                (Some(true), _) => {}
                (None, [(step, _)]) => step.verdict = Verdict::TooLarge,
                (Some(false), [(step, value)]) => {
                    // an attempt without an answer may have written it
                    let is_there = Txn::new().when([Compare::value(&*step.key, CompareOp::Equal, &**value)]);
                    if self.run(is_there).await? != Some(true) {
                        step.verdict = Verdict::Conflict;
                    }
                }
                _ => {
                    left.extend([batch.split_off(batch.len() / 2), batch]);
                    continue;
                }
            }
            for (step, _) in &batch {
                report(step);
            }
        }
        Ok(())
    }

    /// Whether the comparisons of a transaction were true; `None` if it is too large for this cluster.
    async fn run(&mut self, txn: Txn) -> Result<Option<bool>, EtcdError> {
        match self.ask(async |voter| voter.txn(txn.clone()).await).await {
            Ok(done) => Ok(Some(done.succeeded)),
            Err(EtcdError::Says { answer: Answer::TooLarge }) => Ok(None),
            Err(EtcdError::Says { answer: Answer::Other { message, .. } })
                if message.contains("too many operations") || message.contains("larger than max") =>
            {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Sends a request to one voter after another, until one carries it out or refuses it for good.
    async fn ask<T>(
        &mut self,
        request: impl AsyncFn(&MemberClient) -> Result<T, EtcdError>,
    ) -> Result<T, EtcdError> {
        let mut last = EtcdError::Local("no voter answers".into());
        for (at, voter) in self.voters.iter().enumerate().cycle().skip(self.current).take(ATTEMPTS) {
            self.current = at;
            match request(voter).await {
                Err(error)
                    if matches!(error.answer(), None | Some(Answer::NoLeader | Answer::TooManyRequests)) =>
                {
                    last = error;
                }
                done => return done,
            }
            tokio::time::sleep(PAUSE).await;
        }
        Err(last)
    }
}
