//! Snapshots: streams a member's database, and checks that it is complete.
//!
//! [`agreement`] finds the members whose data is damaged, and one whose data is not.
//!
//! In: a client of one member. Out: the file's bytes to any writer, and a [`SnapshotInfo`] to store beside the file.
//!
//! A snapshot file has the database, followed by the database's SHA-256 hash of 32 bytes. `etcdctl snapshot status`
//! does not check the hash, but this module does, while it streams the data. **Invariant:** `Ok` means that the hash
//! matched.
//!
//! A snapshot has all keys, users and roles of the cluster. Not here: file modes, `.part` names, rotation, encryption.

use quorate_value::hex;
use std::collections::BTreeSet;
use std::time::Duration;

use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::client::MemberClient;
use crate::error::{Answer, EtcdError};
use crate::id::{ClusterId, MemberId};

/// Length of the hash at the end of the file, in bytes.
const TAIL: usize = 32;

/// The database's size is a multiple of this. A file whose size is not such a multiple plus the hash has no hash.
const PAGE: u64 = 512;

/// Maximum pause in the stream.
const PAUSE: Duration = Duration::from_secs(30);

/// Facts about a snapshot, stored beside it as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotInfo {
    /// The cluster of the data.
    pub cluster: ClusterId,
    /// The member that returned the snapshot.
    pub member: MemberId,
    /// That member's etcd release. A restore needs the same minor release.
    pub version: String,
    /// The snapshot is at this revision or later.
    pub revision: i64,
    /// Size of the file in bytes, including the hash.
    pub bytes: u64,
    /// SHA-256 of the database in hex. etcd's hash and the computed one were equal.
    pub sha256: String,
}

/// Why the data is not a valid snapshot.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotASnapshot {
    /// The file is truncated, or a plain copy of `member/snap/db`.
    #[error(
        "not a snapshot: no hash at the end of its {bytes} bytes. It is truncated, or a copy of `member/snap/db`"
    )]
    NoHash {
        /// Size of the file in bytes.
        bytes: u64,
    },
    /// The data was changed during the transfer or on disk.
    #[error(
        "the snapshot is damaged: the hash at its end is {expected}, but the hash of its content is {found}"
    )]
    WrongHash {
        /// The last 32 bytes, in hex.
        expected: String,
        /// SHA-256 of the rest, in hex.
        found: String,
    },
}

/// Streams a snapshot of this member to `out`, which is flushed but not synced.
///
/// Works without a quorum, from the member's database. Learners support it from 3.5 on. `progress` is called with the
/// number of bytes written so far.
pub async fn save(
    client: &MemberClient,
    out: &mut (impl AsyncWrite + Unpin),
    mut progress: impl FnMut(u64),
) -> Result<SnapshotInfo, EtcdError> {
    let status = client.status().await?;
    let mut raw = client.raw();
    let mut stream = client.call("Snapshot", client.deadlines().write, raw.snapshot()).await?;
    let mut check = Check::default();
    // The last message with data says that no bytes remain, but the hash follows in another one. So the stream is read
    // to its end.
    while let Some(message) = client.call("Snapshot", PAUSE, stream.message()).await? {
        out.write_all(message.blob()).await.map_err(local)?;
        check.update(message.blob());
        progress(check.bytes);
    }
    out.flush().await.map_err(local)?;
    let bytes = check.bytes;
    let sha256 = check.finish().map_err(|why| {
        let address = client.endpoint().address().clone();
        EtcdError::Protocol { address, why: why.to_string() }
    })?;
    Ok(SnapshotInfo {
        cluster: status.cluster,
        member: status.id,
        version: status.version,
        revision: status.revision,
        bytes,
        sha256,
    })
}

/// Whose data can be trusted. Members are given by their places in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Agreement {
    /// Several members have the same data, and no other group of members is as large.
    Agrees {
        /// The first of them.
        member: usize,
        /// The members that were found to differ from it.
        differing: Vec<usize>,
        /// Whether every member was compared with it.
        is_complete: bool,
    },
    /// The data of these members differs, and there is no largest group that agrees.
    Disputed(Vec<usize>),
    /// No two members could be compared.
    Unknown,
}

/// Sorts members into groups with the same data. A member reads its whole database for each comparison, so the search
/// ends once a group has `enough` members.
pub async fn agreement(members: &[&MemberClient], enough: usize) -> Agreement {
    let mut groups: Vec<Vec<usize>> = Vec::new();
    // the first members of two groups that are known to differ
    let mut different: BTreeSet<[usize; 2]> = BTreeSet::new();
    for member in 0..members.len() {
        let mut own = None;
        for (at, group) in groups.iter().enumerate() {
            match same_data(members[group[0]], members[member]).await {
                Some(true) => own = Some(at),
                Some(false) => different.extend([[group[0], member], [member, group[0]]]),
                None => {}
            }
            if own.is_some() {
                break;
            }
        }
        match own {
            Some(at) => groups[at].push(member),
            None => groups.push(vec![member]),
        }
        if groups.iter().any(|group| group.len() >= enough) {
            break;
        }
    }
    let most = groups.iter().map(Vec::len).max().unwrap_or(0);
    let largest: Vec<&Vec<usize>> = groups.iter().filter(|group| group.len() == most).collect();
    let differ_from = |others: &[usize]| {
        let differs =
            |group: &&Vec<usize>| others.iter().any(|other| different.contains(&[*other, group[0]]));
        groups.iter().filter(differs).flatten().copied().collect::<Vec<_>>()
    };
    match largest[..] {
        [group] if most > 1 => {
            let differing = differ_from(group);
            Agreement::Agrees {
                member: group[0],
                is_complete: most + differing.len() == members.len(),
                differing,
            }
        }
        _ if different.is_empty() => Agreement::Unknown,
        _ => Agreement::Disputed(differ_from(&groups.concat())),
    }
}

/// Whether two members have the same data up to a revision that both have; `None` if they cannot be compared.
async fn same_data(a: &MemberClient, b: &MemberClient) -> Option<bool> {
    let statuses = async || futures::future::try_join(a.status(), b.status()).await.ok();
    // A member applies no write while it computes a hash, so they take turns.
    let hashes =
        async |revision| Ok::<_, EtcdError>((a.hash_kv(revision).await?, b.hash_kv(revision).await?));

    // a compaction between the two answers changes the history, and so the hashes
    for _ in 0..3 {
        let (of_a, of_b) = statuses().await?;
        let revision = of_a.revision.min(of_b.revision);
        let (hash_a, hash_b) = match hashes(revision).await {
            // etcd does not hash up to the compacted revision itself, except as the current one
            Err(error) if error.is_answer(&Answer::Compacted) => {
                let current = hashes(0).await.ok()?;
                if statuses().await.is_some_and(|(a, b)| a.revision.max(b.revision) > revision) {
                    continue;
                }
                current
            }
            other => other.ok()?,
        };
        if hash_a.compact_revision == hash_b.compact_revision {
            // releases differ in which revisions a compaction leaves
            let is_same = hash_a.hash == hash_b.hash;
            return (is_same || of_a.version == of_b.version).then_some(is_same);
        }
    }
    None
}

/// Checks a snapshot file by the hash at its end. Returns the hash in hex.
pub async fn verify(
    file: &mut (impl AsyncRead + Unpin),
) -> Result<Result<String, NotASnapshot>, std::io::Error> {
    let mut check = Check::default();
    let mut buffer = vec![0; 1 << 16];
    loop {
        match file.read(&mut buffer).await? {
            0 => return Ok(check.finish()),
            count => check.update(&buffer[..count]),
        }
    }
}

fn local(error: std::io::Error) -> EtcdError {
    EtcdError::Local(format!("cannot write the snapshot: {error}"))
}

/// Hashes all data except for the last 32 bytes, independently of the sizes of the pieces.
struct Check {
    hash: Context,
    tail: Vec<u8>,
    bytes: u64,
}

impl Default for Check {
    fn default() -> Self {
        Self { hash: Context::new(&SHA256), tail: Vec::new(), bytes: 0 }
    }
}

impl Check {
    fn update(&mut self, blob: &[u8]) {
        self.bytes += blob.len() as u64;
        self.tail.extend_from_slice(blob);
        let settled = self.tail.len().saturating_sub(TAIL);
        self.hash.update(&self.tail[..settled]);
        self.tail.drain(..settled);
    }

    fn finish(self) -> Result<String, NotASnapshot> {
        if self.bytes % PAGE != TAIL as u64 || self.bytes <= TAIL as u64 {
            return Err(NotASnapshot::NoHash { bytes: self.bytes });
        }
        let (expected, found) = (hex(&self.tail), hex(self.hash.finish().as_ref()));
        if expected == found { Ok(found) } else { Err(NotASnapshot::WrongHash { expected, found }) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use sha2::{Digest as _, Sha256};

    fn file(pages: usize) -> Vec<u8> {
        let db: Vec<u8> = (0..pages * 512).map(|at| (at % 251) as u8).collect();
        let hash = Sha256::digest(&db);
        [db.as_slice(), hash.as_slice()].concat()
    }

    fn check(bytes: &[u8], piece: usize) -> Result<String, NotASnapshot> {
        let mut check = Check::default();
        bytes.chunks(piece.max(1)).for_each(|blob| check.update(blob));
        check.finish()
    }

    proptest! {
        #[test]
        fn pieces_do_not_matter(pages in 1_usize..5, piece in 1_usize..3000) {
            prop_assert!(check(&file(pages), piece).is_ok());
        }

        #[test]
        fn one_flipped_bit_is_seen(at in 0_usize..(512 * 2 + 32), bit in 0_u8..8) {
            let mut bytes = file(2);
            bytes[at] ^= 1 << bit;
            let refused = matches!(check(&bytes, 700), Err(NotASnapshot::WrongHash { .. }));
            prop_assert!(refused);
        }

        #[test]
        fn a_cut_is_seen(keep in 0_usize..(512 * 3 + 32)) {
            prop_assert!(check(&file(3)[..keep], 4096).is_err());
        }
    }

    #[test]
    fn a_bare_database_is_not_a_snapshot() {
        assert_eq!(check(&[0; 1024], 100), Err(NotASnapshot::NoHash { bytes: 1024 }));
        assert_eq!(check(&[0; 32], 100), Err(NotASnapshot::NoHash { bytes: 32 }));
    }
}
