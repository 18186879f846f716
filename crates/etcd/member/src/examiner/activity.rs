//! How far a member has got with work during which it does not answer. Reading that puts no load on it.

use super::data::find_holders;
use super::{Process, entries, file_name};
use quorate_data::{salvage, wal};
use quorate_host::member::Activity;
use std::path::Path;
use std::time::Duration;

/// A temporary file that has not grown for so long is left from an earlier attempt.
const ABANDONED: Duration = Duration::from_mins(2);

pub(super) fn measure(data: &Path) -> Activity {
    let member = data.canonicalize().unwrap_or_else(|_| data.to_owned()).join("member");
    let memory = |pid: i64| {
        let status = Process(pid).read("status");
        let kilobytes =
            status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?.split_whitespace().next()?;
        kilobytes.parse::<u64>().ok()?.checked_mul(1024)
    };

    Activity {
        received: received(&member),
        rewritten: growing(&member, "db.tmp"),
        salvaged: entries(data)
            .iter()
            .filter(|path| file_name(path).starts_with("member.salvage-"))
            .find_map(|new| growing(new, "db")),
        applied: salvage::applied(&member.join("snap/db")),
        logged: wal::end(&member.join("wal")).map(|end| end.index),
        memory: find_holders(&member, Path::new("/proc")).into_iter().flatten().filter_map(memory).max(),
    }
}

pub(super) fn received(member: &Path) -> Option<u64> {
    growing(member, "tmp")
}

/// The size of the file beside the store whose name begins so, and which etcd is writing.
fn growing(member: &Path, prefix: &str) -> Option<u64> {
    let files = entries(member.join("snap")).into_iter().filter(|path| file_name(path).starts_with(prefix));
    let (changed, size) = files
        .filter_map(|path| {
            let file = path.metadata().ok()?;
            Some((file.modified().ok()?, file.len()))
        })
        .max()?;
    (changed.elapsed().unwrap_or_default() < ABANDONED).then_some(size)
}
