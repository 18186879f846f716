//! Finds the earlier state that `quorate undo` goes back to, and remembers it until the run is finished.

use super::{Args, Now};
use crate::cli::error::CommandError;
use crate::cli::etcd::clusters::relative;
use crate::cli::etcd::store::{Session, unreadable};
use crate::cli::units::age;
use quorate_report::display;
use quorate_store::catalogue::{Entry, Origin};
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
    /// The snapshot that `--ago` has chosen.
    pub(super) chosen: Option<String>,
    /// Whether its revisions are those of the cluster.
    is_same_history: bool,
}

impl Earlier {
    pub(super) fn find(
        args: &Args,
        begun: Option<&Begun>,
        session: &Session,
        now: &Now,
    ) -> Result<Self, CommandError> {
        let chosen = match begun {
            Some(begun) => begun.from.clone(),
            None => args.ago.map(|ago| backup_before(ago.as_secs(), now)).transpose()?,
        };
        if let Some(name) = args.from.as_ref().or(chosen.as_ref()) {
            let path = session.local_file(name)?;
            let (database, is_same_history) = open(&path, args, session, now)?;
            if !is_same_history {
                display::warning(&format!(
                    "{name} is from another cluster, or from before this one was restored or rebuilt"
                ));
            }
            if let Some(to) = args.to.filter(|to| *to < database.compacted) {
                return Err(compacted(to, database.compacted, now));
            }
            return Ok(Self {
                database: Some(database),
                revision: args.to,
                source: relative(&path),
                chosen,
                is_same_history,
            });
        }
        let to = args.to.or(begun.map(|it| it.to)).unwrap_or_default();
        let (database, source) = if to >= now.database.compacted {
            (None, "the cluster's history".into())
        } else {
            let found = backup_with(to, args, session, now)?;
            let (database, path) = found.ok_or_else(|| compacted(to, now.database.compacted, now))?;
            (Some(database), relative(&path))
        };
        Ok(Self { database, revision: Some(to), source, chosen: None, is_same_history: true })
    }

    /// A snapshot with the state at `until`, which the cluster has compacted; `None` if this one's database is it.
    pub(super) fn with_state_at(
        &self,
        until: i64,
        args: &Args,
        session: &Session,
        now: &Now,
    ) -> Result<Option<Database>, CommandError> {
        let compacted = now.database.compacted;
        let found = backup_with(until, args, session, now)?.map(|(database, _)| database);
        let database = found
            .as_ref()
            .or(self.database.as_ref().filter(|it| self.is_same_history && it.compacted <= until));
        let end =
            database.map(Database::check).transpose().map_err(|error| unreadable("the snapshot", &error))?;
        let Some(end) = end.filter(|end| *end >= until) else {
            return Err(CommandError::start(format!(
                "cannot determine which keys were deleted after revision {until}: the history was compacted at revision \
                 {compacted}, and no snapshot has that state. Nothing was changed\nwithout --until, the plan also has \
                 the keys that were deleted or changed later"
            )));
        };
        if end < compacted {
            display::warning(&format!(
                "revisions {} to {compacted} are compacted, and in no snapshot: a key that a client created and deleted \
                 again in that time comes back, too",
                end + 1
            ));
        }
        Ok(found)
    }
}

/// Opens a snapshot, and finds out whether the cluster continues its history.
fn open(path: &Path, args: &Args, session: &Session, now: &Now) -> Result<(Database, bool), CommandError> {
    let database = session.open(path, args.passphrase_file.as_deref())?;
    let is_same = file::facts(path).is_none_or(|facts| facts.cluster == now.info.cluster.to_string())
        && now.database.continues(&database).map_err(|error| unreadable(relative(path), &error))?;
    Ok((database, is_same))
}

/// The snapshot that has the cluster's state at a revision, and the most of the history after it.
fn backup_with(
    revision: i64,
    args: &Args,
    session: &Session,
    now: &Now,
) -> Result<Option<(Database, PathBuf)>, CommandError> {
    let later: Vec<&Entry> = now.saved.of_this_life().filter(|it| it.facts.revision >= revision).collect();
    // if the facts do not say where a history begins, that of the oldest snapshot begins first
    let known = later.iter().find(|it| it.facts.compacted.is_some_and(|first| first <= revision));
    let Some(entry) = known.or(later.last().filter(|it| it.facts.compacted.is_none())) else {
        return Ok(None);
    };
    let path = session.local_file(&now.cluster.backups.name(entry))?;
    let (database, is_same_history) = open(&path, args, session, now)?;
    Ok((is_same_history && database.compacted <= revision).then_some((database, path)))
}

/// The last backup that is at least so many seconds old. Prints how exact that is.
fn backup_before(ago: u64, now: &Now) -> Result<String, CommandError> {
    let is_own = |it: &Entry| it.origin == Origin::Own || now.saved.owner.ids.contains(&it.facts.cluster);
    // the time in a name is cut to whole seconds
    let is_before = |it: &&Entry| it.is_usable() && is_own(it) && it.age().as_secs() > ago;
    let Some(before) = now.saved.entries.iter().find(is_before) else {
        return Err(CommandError::start(format!(
            "etcd stores no times, and no backup shows which revision the cluster had {} ago\n`quorate undo PREFIX` \
             lists deletions and changes with their revisions",
            age(ago)
        )));
    };
    display::out(&format!(
        "etcd stores no times. The last backup before that time is {} old, so changes of up to {} earlier are undone, too.",
        age(before.age().as_secs()),
        age(before.age().as_secs() - ago)
    ));
    Ok(now.cluster.backups.name(before))
}

fn compacted(to: i64, compacted: i64, now: &Now) -> CommandError {
    let cure = now.saved.of_this_life().find(|it| it.facts.revision < to).map_or_else(
        || "`quorate backups` lists the snapshots that --from can read".to_owned(),
        |older| {
            format!(
                "the last backup before it has revision {}: --from {}",
                older.facts.revision,
                now.cluster.backups.name(older)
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

/// The content of that file: an array of these fields.
#[derive(serde::Deserialize)]
pub(super) struct Begun {
    to: i64,
    pub(super) until: i64,
    /// The snapshot that `--ago` has chosen.
    #[serde(default)]
    from: Option<String>,
}

impl Unfinished {
    pub(super) fn of(args: &Args, now: &Now) -> Self {
        let request =
            format!("{:?}", (now.info.cluster.to_string(), &args.prefix, args.to, args.ago, &args.from));
        let hash = quorate_protocol::hash_of(request.as_bytes());
        Self(now.cluster.backups.folder.join(format!("undo-{}.json", quorate_protocol::hex(&hash[..8]))))
    }

    pub(super) fn read(&self) -> Option<Begun> {
        let since = std::fs::metadata(&self.0).ok()?.modified().ok()?.elapsed().unwrap_or_default();
        let revisions =
            serde_json::from_slice(&std::fs::read(&self.0).ok()?).ok().filter(|_| since < UNFINISHED_FOR)?;
        let (since, file) = (age(since.as_secs()), relative(&self.0));
        display::out(&format!(
            "continuing the run of {since} ago, and keeping later writes; to start over, delete {file}"
        ));
        Some(revisions)
    }

    pub(super) fn write(&self, to: i64, until: i64, from: Option<&str>) -> Result<(), CommandError> {
        // the file of the first run is never empty or half written
        let part = self.0.with_extension("part");
        let written = std::fs::write(&part, format!("{}\n", serde_json::json!([to, until, from])))
            .and_then(|()| std::fs::rename(&part, &self.0));
        written.map_err(|error| CommandError::start(format!("cannot write {}: {error}", relative(&self.0))))
    }

    pub(super) fn remove(&self) {
        std::fs::remove_file(&self.0).ok();
    }
}
