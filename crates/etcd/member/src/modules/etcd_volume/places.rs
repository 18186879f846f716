//! Where a member has its files, and the moves between these places.

use super::files::{self, copy_files, create, create_for, entries, flush, name, remove};
use crate::examiner::data::{former_data_path, has_log};
use crate::examiner::settings::StartSettings;
use crate::examiner::site::BESIDE_MEMBER;
use crate::modules::etcd_service;
use quorate_data::{salvage, wal};
use quorate_host::Runtime;
use quorate_module::args::Args;
use quorate_module::{Ctx, Failure};
use quorate_value::{Dict, dict};
use rustix::fs::{FlockOperation, flock};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// The folder of each volume for former data, and for new data that is not in place yet.
const ASIDE: &str = ".aside";
/// The file that says from which snapshot data was restored.
pub(super) const MARK: &str = ".restored";

pub(crate) struct Places {
    pub(super) data: PathBuf,
    /// The directory of its log, if that is set.
    log: Option<PathBuf>,
    layout: Layout,
}

enum Layout {
    /// The beginning of the paths for other data. Files of others may be in the data directory.
    Host { beside: String },
    /// The mount points, the one with the data first. All in them is the member's.
    Pod { volumes: Vec<PathBuf> },
}

impl Places {
    pub(crate) fn on_host(args: &Args, ctx: &Ctx) -> Self {
        let (data, process) = (Path::new(args.text("data")), etcd_service::process(args));
        let unit = process.nonempty("name").unwrap_or("etcd");
        let details = etcd_service::inspect(ctx, &process, unit).map_or_default(|(_, details)| details);
        let settings = StartSettings::of(ctx, &details, unit);

        // A unit with other data is that of another member.
        let is_its = settings.path("data-dir").is_some_and(|path| is_same(Path::new(&path), data));
        let log = settings.path("wal-dir").filter(|_| is_its);
        Self::at(data, log.as_deref().or(args.nonempty("log")).map(Path::new))
    }

    pub(super) fn at(data: &Path, log: Option<&Path>) -> Self {
        let beside = former_data_path(data, &fs::read_to_string("/proc/self/mountinfo").unwrap_or_default());
        Self { data: data.to_owned(), log: log.map(Path::to_owned), layout: Layout::Host { beside } }
    }

    pub(crate) fn of_stand_in(ctx: &Ctx) -> Result<Self, Failure> {
        let set = |name: &str| ctx.env(name).filter(|value| !value.is_empty());
        let (data, volumes) = set("ETCD_DATA_DIR")
            .zip(set(quorate_host::VOLUMES))
            .ok_or_else(|| Failure::new("the runtime statefulset works only in the stand-in of a pod"))?;
        let volumes = volumes.split(':').map(PathBuf::from).collect();
        Ok(Self {
            data: data.into(),
            log: set("ETCD_WAL_DIR").map(PathBuf::from),
            layout: Layout::Pod { volumes },
        })
    }

    /// The process as `etcd_service::inspect` describes it.
    pub(crate) fn describe(&self, ctx: &Ctx) -> Dict {
        let variables = ["ETCD_NAME", "ETCD_DATA_DIR", "ETCD_WAL_DIR"]
            .map(|name| format!("{name}={}", ctx.env(name).unwrap_or_default()));
        let spec = etcd_service::container::ContainerSpec {
            argv: vec!["etcd".to_owned()],
            env: variables.into(),
            mounts: vec!["/:/".to_owned()],
            ..Default::default()
        };
        let text = |path: &Path| path.display().to_string();
        dict! {
            "runtime" => Runtime::StatefulSet.name(), "shape" => spec.to_dict(), "beside" => text(&self.beside("")),
            "wal" => self.log.as_deref().map_or_default(text),
        }
    }

    pub(super) fn beside(&self, suffix: &str) -> PathBuf {
        match &self.layout {
            Layout::Host { beside } => format!("{beside}{suffix}").into(),
            Layout::Pod { volumes } => volumes[0].join(ASIDE).join(format!("data{suffix}")),
        }
    }

    /// A new path for former data, with the time in its name.
    fn stamped(&self, what: &str) -> PathBuf {
        loop {
            let name = format!("{what}-{}", jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ"));
            let path = match &self.layout {
                Layout::Host { .. } => self.beside(&format!(".{name}")),
                Layout::Pod { volumes } => volumes[0].join(ASIDE).join(name),
            };
            if !path.exists() {
                return path;
            }
            std::thread::sleep(std::time::Duration::from_millis(200));
        }
    }

    pub(super) fn log(&self) -> PathBuf {
        self.log.clone().unwrap_or_else(|| self.data.join("member/wal"))
    }

    pub(super) fn separate_log(&self) -> Option<&Path> {
        self.log.as_deref().filter(|log| *log != self.data.join("member/wal"))
    }

    pub(super) fn has_separate_log(&self) -> bool {
        self.separate_log().is_some_and(|log| has_log(log) == Some(true))
    }

    pub(crate) fn has_data(&self) -> bool {
        self.data.join("member").exists() && has_log(&self.log()) != Some(false)
    }

    pub(super) fn check_unused(&self) -> io::Result<()> {
        match File::open(self.data.join("member/snap/db")) {
            Ok(store)
                if flock(&store, FlockOperation::NonBlockingLockShared)
                    == Err(rustix::io::Errno::WOULDBLOCK) =>
            {
                Err(io::Error::other("a process still uses the database"))
            }
            _ => Ok(()),
        }
    }

    /// Moves the data aside. Returns whether there was any.
    pub(super) fn empty(&self) -> io::Result<bool> {
        let to = self.stamped("purged");
        match &self.layout {
            Layout::Pod { volumes } => empty_volumes(volumes, name(&to)),
            Layout::Host { beside } => {
                let had_data = self.empty_directory(&to, Path::new(beside) == self.data)?;
                Ok(self.move_log(&to)? || had_data)
            }
        }
    }

    /// The directory itself moves only if it `can_move`, and has no files of others.
    fn empty_directory(&self, to: &Path, can_move: bool) -> io::Result<bool> {
        let (own, others): (Vec<_>, Vec<_>) = entries(&self.data)?.into_iter().partition(|path| is_own(path));
        if can_move && others.is_empty() && self.data.exists() {
            match fs::rename(&self.data, to) {
                // An overlay cannot rename a directory of its image.
                Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {}
                moved => return moved.and_then(|()| flush(to.parent().unwrap_or(to))).map(|()| true),
            }
        }

        for path in &own {
            create(to)?;
            fs::rename(path, to.join(name(path)))?;
            flush(&self.data)?;
        }
        Ok(!own.is_empty())
    }

    /// For a log whose store is gone. etcd would start with it as the former member.
    pub(super) fn move_log_aside(&self) -> io::Result<bool> {
        self.move_log(&self.stamped("purged"))
    }

    /// The directory stays, since it may be a mount point.
    fn move_log(&self, former: &Path) -> io::Result<bool> {
        let Some(log) = self.separate_log().filter(|_| self.has_separate_log()) else { return Ok(false) };
        // A member may have had its log at the usual place once.
        let usual = former.join("member/wal");
        let to = if usual.exists() { former.join("wal-dir") } else { usual };

        create_for(&to, &log.metadata()?)?;
        for file in entries(log)?.iter().filter(|path| path.extension().is_some_and(|end| end == "wal")) {
            files::move_file(file, &to)?;
        }
        flush(log).map(|()| true)
    }

    pub(super) fn copy(&self) -> io::Result<()> {
        let to = self.stamped("before-recovery");
        let parts = [(self.data.join("member/snap"), "member/snap"), (self.log(), "member/wal")];
        let mut present = parts.iter().filter(|(from, _)| from.exists());
        let copied = present.try_for_each(|(from, name)| copy_files(from, &to.join(name)));
        copied.inspect_err(|_| drop(fs::remove_dir_all(&to)))
    }

    /// Writes an empty log for a member that was just added, so that it joins whatever its settings `initial-…` say.
    pub(crate) fn join(&self, member: u64, cluster: u64) -> io::Result<bool> {
        // A start that has failed leaves these empty.
        for name in ["member/snap", "member"] {
            fs::remove_dir(self.data.join(name)).ok();
        }
        if self.data.join("member").exists() {
            return Err(io::Error::other("it has the data of a former member"));
        }

        // etcd refuses a member beside the files of a former proxy, which has no data.
        if self.data.join("proxy/cluster").exists() {
            fs::rename(self.data.join("proxy"), self.data.join("proxy.former"))?;
        }

        let is_pod = matches!(self.layout, Layout::Pod { .. });
        let new = if is_pod { self.beside(".joining") } else { self.data.join("member.joining") };
        remove(&new)?;
        create(&new)?;
        salvage::fill(&new.join("member"), if is_pod { &new } else { &self.data }, || {
            wal::rewrite::write_empty(&new.join("member/wal"), member, cluster)
        })?;
        if is_pod {
            fs::write(self.beside(".joined"), format!("{member:x}"))?;
        }
        self.put_in_place(&new).map(|()| true)
    }

    pub(super) fn place_restored(&self) -> io::Result<()> {
        let staged = self.beside(MARK);
        if !staged.join(MARK).exists() || !staged.join("member").exists() {
            return Err(io::Error::other("the restored data is missing"));
        }

        // The data directory keeps its owner and its mode, unless the member gets another user.
        let new = staged.metadata()?;
        let old = self.data.join("member").metadata().or_else(|_| self.data.metadata());
        let model = if old.is_ok_and(|old| old.uid() == new.uid()) { self.data.metadata()? } else { new };

        self.empty()?;
        if !self.data.exists() {
            create_for(&self.data, &model)?;
            fs::set_permissions(&self.data, model.permissions())?;
        }
        self.put_in_place(&staged)
    }

    /// Makes a data directory that of a member which has none.
    pub(super) fn put_in_place(&self, new: &Path) -> io::Result<()> {
        create(&self.data)?;
        if let Some(log) = self.separate_log() {
            // The log leaves `member` first, so that no second one arrives with it.
            if !new.join("wal").exists() {
                fs::rename(new.join("member/wal"), new.join("wal"))?;
            }
            self.move_log_aside()?;
            let inside = log.strip_prefix(self.data.join("member")).map(|rest| new.join("member").join(rest));
            copy_files(&new.join("wal"), inside.as_deref().unwrap_or(log))?;
        }

        if new.join(MARK).exists() {
            files::copy(&new.join(MARK), &self.data)?;
        }
        fs::rename(new.join("member"), self.data.join("member"))?;
        flush(&self.data)?;
        remove(new)
    }
}

fn is_same(one: &Path, other: &Path) -> bool {
    one == other || one.canonicalize().is_ok_and(|real| other.canonicalize().is_ok_and(|other| other == real))
}

/// Whether etcd or Quorate has made this entry of a data directory.
fn is_own(path: &Path) -> bool {
    ["member", "fixtures", MARK, super::archive::UNPACKED].contains(&name(path))
        || BESIDE_MEMBER.iter().any(|start| name(path).starts_with(start))
        || has_log(path) == Some(true)
}

/// Moves all of the volumes aside, since a script may have left a note on which the next start deletes the data.
fn empty_volumes(volumes: &[PathBuf], folder: &str) -> io::Result<bool> {
    let stays = |path: &PathBuf| {
        [ASIDE, "lost+found"].contains(&name(path)) || volumes.iter().any(|volume| volume.starts_with(path))
    };
    let mut changed = false;
    for volume in volumes {
        let to = volume.join(ASIDE).join(folder);
        for path in entries(volume)?.iter().filter(|path| !stays(path)) {
            create(&to)?;
            fs::rename(path, to.join(path.file_name().unwrap_or_default()))?;
            changed = true;
        }
        flush(volume)?;
    }
    Ok(changed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_member_gets_its_log_in_the_separate_directory_and_all_else_is_kept_aside() {
        let volume = tempfile::tempdir().unwrap();
        let at = |path: &str| volume.path().join(path);
        let places = Places {
            data: at("data"),
            log: Some(at("data/log")),
            layout: Layout::Pod { volumes: vec![at("")] },
        };
        create(&at("data/member/snap")).unwrap();
        for file in ["data/member/snap/db", "left"] {
            fs::write(at(file), "old").unwrap();
        }
        let store = File::open(at("data/member/snap/db")).unwrap();
        flock(&store, FlockOperation::LockExclusive).unwrap();
        assert!(places.check_unused().is_err());
        assert!(places.join(7, 9).is_err(), "data stays");

        assert!(places.empty().unwrap() && !places.empty().unwrap());
        let kept = fs::read_dir(at(ASIDE)).unwrap().next().unwrap().unwrap().path();
        assert!(
            kept.join("left").exists() && kept.join("data/member/snap/db").exists() && !at("left").exists()
        );
        assert!(places.join(7, 9).unwrap());
        assert_eq!(wal::end(&at("data/log")).map(|end| (end.member, end.cluster)), Some((7, 9)));
        assert!(at("data/member/snap").is_dir() && !at("data/member/wal").exists());
    }

    #[test]
    fn log_on_a_host_leaves_and_arrives_with_its_store_and_files_of_others_stay() {
        let host = tempfile::tempdir().unwrap();
        let at = |path: &str| host.path().join(path);
        let member_in = |log: &Path| wal::end(log).map(|end| end.member);
        let places = Places::at(&at("data"), Some(&at("fast/log")));
        create(&at("data/notes")).unwrap();
        places.join(1, 9).unwrap();

        create(&at("data.restored")).unwrap();
        Places::at(&at("data.restored"), None).join(2, 9).unwrap();
        assert!(places.place_restored().is_err(), "it has no mark");
        fs::write(at("data.restored/.restored"), "").unwrap();
        places.place_restored().unwrap();
        assert_eq!(member_in(&at("fast/log")), Some(2));

        // the store is lost, and its log is left
        remove(&at("data/member")).unwrap();
        places.join(3, 9).unwrap();
        assert_eq!(member_in(&at("fast/log")), Some(3));

        let kept =
            entries(host.path()).unwrap().into_iter().filter_map(|path| member_in(&path.join("member/wal")));
        assert_eq!(kept.collect::<Vec<_>>(), [1, 2]);
        assert!(at("data/notes").exists());
    }
}
