//! What a host reads of one instance: its files, and the answers of its server.

use serde::{Deserialize, Serialize};

/// The data directory of an instance, which may be running or stopped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Database {
    /// The system identifier; `None` if the directory has no database.
    pub identifier: Option<u64>,
    /// It has last run as a replica.
    pub is_standby: bool,
    /// The server that it has last been told to follow, as `host:port`.
    pub upstream: Option<String>,
    /// `None` if no file of the write-ahead log could be read.
    pub log: Option<Log>,
    /// The free bytes on the disk of that log.
    pub room: Option<u64>,
    /// The answers of the server, or why there are none; `None` if it does not run.
    pub view: Option<Result<View, String>>,
}

impl Database {
    /// The answers of the server, if it has given any.
    pub fn seen(&self) -> Option<&View> {
        self.view.as_ref()?.as_ref().ok()
    }
}

/// A promotion in the history of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fork {
    /// The timeline that has ended.
    pub timeline: u32,
    /// The position at which it has.
    pub end: u64,
}

/// The write-ahead log that an instance has written or received.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Log {
    /// Its timeline.
    pub timeline: u32,
    /// The earlier ones, the oldest first.
    pub forks: Vec<Fork>,
    /// The position after its last whole record, in bytes.
    pub end: u64,
}

impl Log {
    /// Up to which position both logs have the same history.
    fn common_end(&self, other: &Self) -> u64 {
        let ends = |log: &Self| -> Vec<Fork> {
            log.forks.iter().copied().chain([Fork { timeline: log.timeline, end: log.end }]).collect()
        };
        let mut common = 0;
        for (own, others) in ends(self).into_iter().zip(ends(other)) {
            if own.timeline != others.timeline {
                break;
            }
            common = own.end.min(others.end);
            if own.end != others.end {
                break;
            }
        }
        common.min(self.end).min(other.end)
    }

    /// The bytes that the other log has, and this one lacks.
    pub fn lacks(&self, other: &Self) -> u64 {
        other.end - self.common_end(other)
    }

    /// Whether a promotion has left the end of this log behind, so that it cannot follow the other one.
    pub fn has_diverged_from(&self, other: &Self) -> bool {
        (self.timeline, &self.forks) != (other.timeline, &other.forks) && other.lacks(self) > 0
    }
}

/// What a running server says.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct View {
    /// A new session cannot write.
    pub is_read_only: bool,
    /// By its settings, each commit waits for a replica.
    pub needs_replica: bool,
    /// The number of commits that have waited for one for some seconds.
    pub waiting: u32,
    /// Its WAL receiver streams. Only the sender knows whether that is still true.
    pub receives: bool,
    /// The rows of `pg_stat_replication`.
    pub senders: Vec<Sender>,
    /// Its replication slots.
    pub slots: Vec<Slot>,
    /// `wal_keep_size` in bytes; `None` before PostgreSQL 13.
    pub keeps: Option<u64>,
}

/// A connection over which a server sends its log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sender {
    /// `application_name`, which Patroni sets to the name of the replica.
    pub name: String,
    /// The address of the other end; empty for a Unix socket.
    pub address: String,
    /// It has caught up, and sends new records as they are written.
    pub streams: bool,
    /// Commits wait for it.
    pub is_synchronous: bool,
    /// The bytes that the other end has yet to flush; `None` before its first report.
    pub lag: Option<u64>,
}

/// A replication slot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slot {
    /// Its name.
    pub name: String,
    /// A connection uses it.
    pub is_active: bool,
    /// The bytes of the log that it holds back; `None` if it holds none.
    pub holds: Option<u64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(forks: &[(u32, u64)], timeline: u32, end: u64) -> Log {
        Log { timeline, end, forks: forks.iter().map(|&(timeline, end)| Fork { timeline, end }).collect() }
    }

    #[test]
    fn position_counts_only_on_a_common_timeline() {
        let primary = log(&[(1, 100)], 2, 500);
        for (other, primary_lacks, other_lacks, has_diverged) in [
            (log(&[(1, 100)], 2, 500), 0, 0, false),
            (log(&[(1, 100)], 2, 300), 0, 200, false),
            (log(&[(1, 100)], 2, 600), 100, 0, false),
            (log(&[], 1, 100), 0, 400, false),
            (log(&[], 1, 60), 0, 440, false),
            (log(&[(1, 100)], 2, 60), 0, 440, false),
            (log(&[], 1, 900), 800, 400, true),
            (log(&[(1, 140)], 2, 500), 400, 400, true),
            (log(&[(1, 100)], 3, 200), 100, 400, true),
        ] {
            let found = (primary.lacks(&other), other.lacks(&primary), other.has_diverged_from(&primary));
            assert_eq!(found, (primary_lacks, other_lacks, has_diverged), "{other:?}");
        }
    }
}
