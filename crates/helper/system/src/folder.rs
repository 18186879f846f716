//! Runs a job in another working directory, while the process's other threads keep theirs.
//!
//! In: a directory and a closure. Out: the closure's result. The closure runs in a separate thread.
//!
//! **Invariant:** the working directory of the process and of its other threads never changes.
#![expect(unsafe_code, reason = "`unshare` is unsafe for file descriptors, which this leaves shared")]

use std::path::Path;

/// Stack size of the thread, in bytes. It is the same as for other jobs of the helper.
const STACK: usize = 8 << 20;

/// The directory in which the closure runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkingDirectory {
    /// The requested directory.
    There,
    /// The process's directory, because the system does not support a separate directory for a thread.
    Elsewhere,
    /// The process's directory, because the user may not enter the requested one.
    Closed,
}

/// Calls `work` in the directory if this is possible, and passes it the place in which it runs.
pub fn within<T: Send>(directory: &Path, work: impl FnOnce(WorkingDirectory) -> T + Send) -> T {
    if std::env::current_dir().is_ok_and(|current| current == directory) {
        return work(WorkingDirectory::There);
    }
    // The thread takes `work`. If no thread could be started, it is called here.
    let slot = std::sync::Mutex::new(Some(work));
    let take = || slot.lock().unwrap_or_else(std::sync::PoisonError::into_inner).take();
    let there = || take().map(|work| work(enter(directory)));
    std::thread::scope(|scope| {
        let done = std::thread::Builder::new()
            .stack_size(STACK)
            .spawn_scoped(scope, there)
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        match done {
            Ok(Some(result)) => result,
            _ => take().expect("only a thread that ran has taken it")(WorkingDirectory::Elsewhere),
        }
    })
}

fn enter(directory: &Path) -> WorkingDirectory {
    // SAFETY: the thread gets a separate working directory, root directory and umask, but no separate file descriptors.
    if unsafe { rustix::thread::unshare_unsafe(rustix::thread::UnshareFlags::FS) }.is_err() {
        return WorkingDirectory::Elsewhere;
    }
    if std::env::set_current_dir(directory).is_ok() {
        WorkingDirectory::There
    } else {
        WorkingDirectory::Closed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_jobs_have_separate_directories() {
        let here = std::env::current_dir().unwrap();
        let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let barrier = std::sync::Barrier::new(2);
        let seen = |dir: &Path| {
            within(dir, |place| {
                barrier.wait();
                let found = std::env::current_dir().unwrap();
                barrier.wait();
                (place, found)
            })
        };
        let (first, second) = std::thread::scope(|scope| {
            let other = scope.spawn(|| seen(dirs[1].path()));
            (seen(dirs[0].path()), other.join().unwrap())
        });
        for ((place, found), dir) in [first, second].into_iter().zip(&dirs) {
            // A container may forbid `unshare`.
            let expected = if place == WorkingDirectory::There { dir.path() } else { here.as_path() };
            assert_eq!(found, expected.canonicalize().unwrap());
        }
        assert_eq!(std::env::current_dir().unwrap(), here);
        assert!(!within(Path::new("/no/such/place"), |place| place == WorkingDirectory::There));
    }
}
