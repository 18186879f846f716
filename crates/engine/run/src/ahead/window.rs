//! How many jobs a host may have in its queue.
//!
//! **Invariant:** the work for jobs that are discarded grows only in proportion to the jobs that are used.

/// The number of jobs that the hosts of a batch share, since each one takes the controller's memory.
const OF_A_BATCH: usize = 4096;

/// A limit that is halved when jobs are discarded, and grows by one with each that is used.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Window {
    size: usize,
    largest: usize,
}

impl Window {
    /// The window of each host of a batch.
    pub(crate) fn for_hosts(hosts: usize) -> Self {
        let size = (OF_A_BATCH / hosts.max(1)).clamp(16, 128);
        Window { size, largest: size }
    }

    /// Whether another job fits beside these.
    pub(crate) fn has_room(self, jobs: usize) -> bool {
        jobs < self.size
    }

    pub(crate) fn grow(&mut self) {
        self.size = self.largest.min(self.size + 1);
    }

    pub(crate) fn shrink(&mut self) {
        self.size = self.size.div_ceil(2);
    }
}
