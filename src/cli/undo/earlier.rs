//! Finds the earlier state that `quorate undo` goes back to, and remembers it until the run is finished.

use super::{Args, Now};
use crate::cli::clusters::relative;
use crate::cli::error::CommandError;
use crate::cli::store::Session;
use crate::cli::units::age;
use crate::report::display;
use jiff::Timestamp;
use quorate_store::database::Database;
use quorate_store::file;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// After this time, the same command is a new request, and does not finish an earlier run.
const UNFINISHED_FOR: Duration = Duration::from_hours(24);

/// The earlier state.
pub(super) struct Earlier {
    /// The database that has it; `None` if the cluster's history does.
    pub(super) database: Option<Database>,
    /// `None` for the newest revision of `database`.
    pub(super) revision: Option<i64>,
    /// Where it comes from, for messages.
    pub(super) source: String,
}

/// A snapshot on the controller.
struct Backup {
    /// Its age in seconds.
    age: u64,
    revision: i64,
    path: PathBuf,
}

impl Earlier {
    /// `begun` is the revision that an unfinished run of the same command has chosen.
    pub(super) fn find(
        args: &Args,
        begun: Option<i64>,
        session: &Session,
        now: &Now,
    ) -> Result<Self, CommandError> {
        let open = |path: &Path, revision: Option<i64>| {
            let database = session.open(path, args.passphrase_file.as_deref())?;
            if let Some(to) = revision.filter(|to| *to < database.compacted) {
                return Err(compacted(to, database.compacted, now));
            }
            Ok(Earlier { database: Some(database), revision, source: relative(path) })
        };
        if let Some(name) = &args.from {
            let path = session.local_file(name)?;
            if file::facts(&path).is_some_and(|facts| facts.cluster != now.info.cluster.to_string()) {
                display::warning(&format!(
                    "{name} is from another cluster, or from before this one was restored"
                ));
            }
            return open(&path, args.to);
        }
        let to = match args.to.or(begun) {
            Some(to) => to,
            None => revision_before(args.ago.unwrap_or_default().as_secs(), now)?,
        };
        if to >= now.database.compacted {
            return Ok(Earlier {
                database: None,
                revision: Some(to),
                source: "the cluster's history".into(),
            });
        }
        // later snapshots have no more history than the first one that has the revision
        match backups(now).iter().find(|backup| backup.revision >= to) {
            Some(backup) => open(&backup.path, Some(to)),
            None => Err(compacted(to, now.database.compacted, now)),
        }
    }
}

/// The snapshots of this cluster, the oldest first. Those from before a restore have other revisions.
fn backups(now: &Now) -> Vec<Backup> {
    let mut files = file::list(&now.cluster.backups, now.cluster.cluster.name());
    files.sort();
    let backup = |(time, path): (Timestamp, PathBuf)| {
        let facts = file::facts(&path).filter(|facts| facts.cluster == now.info.cluster.to_string())?;
        let age = Timestamp::now().duration_since(time).as_secs().max(0) as u64;
        Some(Backup { age, revision: facts.revision, path })
    };
    files.into_iter().filter_map(backup).collect()
}

/// The revision of the last backup that is at least so many seconds old. Prints how exact that is.
fn revision_before(ago: u64, now: &Now) -> Result<i64, CommandError> {
    let backups = backups(now);
    // the time in a name is cut to whole seconds
    let Some(before) = backups.iter().rfind(|backup| backup.age > ago) else {
        return Err(CommandError::start(format!(
            "etcd stores no times, and no backup shows which revision the cluster had {} ago\n`quorate undo PREFIX` \
             lists deletions and changes with their revisions",
            age(ago)
        )));
    };
    display::out(&format!(
        "etcd stores no times. The last backup before that time is {} old, so changes of up to {} earlier are undone, too.",
        age(before.age),
        age(before.age - ago)
    ));
    Ok(before.revision)
}

fn compacted(to: i64, compacted: i64, now: &Now) -> CommandError {
    let cure = backups(now).iter().rfind(|backup| backup.revision < to).map_or_else(
        || "`quorate backups` lists the snapshots that --from can read".to_owned(),
        |older| {
            format!(
                "the last backup before it has revision {}: --from {}",
                older.revision,
                relative(&older.path)
            )
        },
    );
    CommandError::start(format!(
        "revision {to} is gone: the history was compacted at revision {compacted}\n{cure}"
    ))
}

/// The file in which a run notes its revisions. With them, the same command finishes it: it means the same time, and
/// does not take what clients have written meanwhile for a part of the mistake.
pub(super) struct Unfinished(PathBuf);

impl Unfinished {
    pub(super) fn of(args: &Args, now: &Now) -> Self {
        let request =
            format!("{:?}", (now.info.cluster.to_string(), &args.prefix, args.to, args.ago, &args.from));
        let hash = quorate_agent::protocol::hash_of(request.as_bytes());
        Self(now.cluster.backups.join(format!("undo-{}.json", quorate_agent::protocol::hex(&hash[..8]))))
    }

    /// The revisions of `--to` and `--until`.
    pub(super) fn read(&self) -> Option<(i64, i64)> {
        let since = std::fs::metadata(&self.0).ok()?.modified().ok()?.elapsed().unwrap_or_default();
        let revisions =
            serde_json::from_slice(&std::fs::read(&self.0).ok()?).ok().filter(|_| since < UNFINISHED_FOR)?;
        let (since, file) = (age(since.as_secs()), relative(&self.0));
        display::out(&format!(
            "continuing the run of {since} ago, and keeping later writes; to start over, delete {file}"
        ));
        Some(revisions)
    }

    pub(super) fn write(&self, to: i64, until: i64) -> Result<(), CommandError> {
        // the file of the first run is never empty or half written
        let part = self.0.with_extension("part");
        let written = std::fs::write(&part, format!("[{to}, {until}]\n"))
            .and_then(|()| std::fs::rename(&part, &self.0));
        written.map_err(|error| CommandError::start(format!("cannot write {}: {error}", relative(&self.0))))
    }

    pub(super) fn remove(&self) {
        std::fs::remove_file(&self.0).ok();
    }
}
