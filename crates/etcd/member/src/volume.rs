//! Changes the files of a member whose pod is held. This runs in a stand-in pod, whose image may have no other tools.
//!
//! In: the variables of the stand-in, and an action. Out: whether anything has changed.
//!
//! **Invariants.** Nothing of the member is deleted, and nothing is changed while a process has locked its store. The
//! directory `member` arrives last, so data that has it is complete.

use quorate_data::{salvage, wal};
use quorate_host::Runtime;
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::{Dict, dict};
use rustix::fs::{FlockOperation, flock};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// The folder of each volume for former data, and for new data that is not in place yet.
const ASIDE: &str = ".aside";

/// What runs for a job with the name [`quorate_host::VOLUME`].
pub(crate) struct Volume;

static SPEC: Spec = Spec::new("volume", "").params(&[
    Param::str("action").required().choices(&["empty", "copy", "check", "join", "stage", "place"]),
    Param::str("member"),
    Param::str("cluster"),
    Param::str("snapshot"),
    Param::str("mark"),
    Param::list("options", quorate_module::spec::ParamType::Str),
]);

/// Where a member has its files.
pub(crate) struct Places {
    data: PathBuf,
    /// The directory of its log, if that is set.
    log: Option<PathBuf>,
    /// The mount points, the one with the data first.
    volumes: Vec<PathBuf>,
}

impl Places {
    pub(crate) fn of_stand_in(ctx: &Ctx) -> Result<Self, Failure> {
        let set = |name: &str| ctx.env(name).filter(|value| !value.is_empty());
        let (data, volumes) = set("ETCD_DATA_DIR")
            .zip(set(quorate_host::VOLUMES))
            .ok_or_else(|| Failure::new("the runtime statefulset works only in the stand-in of a pod"))?;
        let volumes = volumes.split(':').map(PathBuf::from).collect();
        Ok(Self { data: data.into(), log: set("ETCD_WAL_DIR").map(PathBuf::from), volumes })
    }

    /// The process as `etcd_service::inspect` describes it.
    pub(crate) fn describe(&self, ctx: &Ctx) -> Dict {
        let variables = ["ETCD_NAME", "ETCD_DATA_DIR", "ETCD_WAL_DIR"]
            .map(|name| format!("{name}={}", ctx.env(name).unwrap_or_default()));
        let spec = crate::modules::etcd_service::container::ContainerSpec {
            argv: vec!["etcd".to_owned()],
            env: variables.into(),
            mounts: vec!["/:/".to_owned()],
            ..Default::default()
        };
        let text = |path: &Path| path.display().to_string();
        dict! {
            "runtime" => Runtime::StatefulSet.name(), "shape" => spec.to_dict(), "beside" => text(&self.beside("")),
            "wal" => self.log.as_deref().map(text).unwrap_or_default(),
        }
    }

    fn beside(&self, suffix: &str) -> PathBuf {
        self.volumes[0].join(ASIDE).join(format!("data{suffix}"))
    }

    fn check_unused(&self) -> io::Result<()> {
        match File::open(self.data.join("member/snap/db")) {
            Ok(store)
                if flock(&store, FlockOperation::NonBlockingLockShared)
                    == Err(rustix::io::Errno::WOULDBLOCK) =>
            {
                Err(io::Error::other("a process still uses the store"))
            }
            _ => Ok(()),
        }
    }

    /// Moves all of the volumes aside, since a script may have left a note on which the next start deletes the data.
    fn empty(&self) -> io::Result<bool> {
        let (name, mut changed) = (stamped("purged"), false);
        for volume in &self.volumes {
            let to = volume.join(ASIDE).join(&name);
            for entry in fs::read_dir(volume)? {
                let (path, name) = entry.map(|it| (it.path(), it.file_name()))?;
                if name != ASIDE
                    && name != "lost+found"
                    && !self.volumes.iter().any(|it| it.starts_with(&path))
                {
                    create(&to)?;
                    fs::rename(path, to.join(name))?;
                    changed = true;
                }
            }
            File::open(volume)?.sync_all()?;
        }
        Ok(changed)
    }

    fn copy(&self) -> io::Result<()> {
        let to = self.volumes[0].join(ASIDE).join(stamped("before-recovery"));
        let log = self.log.clone().unwrap_or_else(|| self.data.join("member/wal"));
        let copied = copy_files(&self.data.join("member/snap"), &to.join("member/snap"))
            .and_then(|()| copy_files(&log, &to.join("member/wal")));
        copied.inspect_err(|_| drop(fs::remove_dir_all(&to)))
    }

    /// Writes an empty log for a member that was just added, so that it joins whatever its settings `initial-…` say.
    fn join(&self, member: u64, cluster: u64) -> io::Result<bool> {
        if self.data.join("member").exists() {
            return Ok(false);
        }
        let new = self.beside(".joining");
        remove(&new)?;
        create(&new)?;
        salvage::fill(&new.join("member"), &new, || {
            wal::rewrite::write_empty(&new.join("member/wal"), member, cluster)
        })?;
        fs::write(self.beside(".joined"), format!("{member:x}"))?;
        self.put_in_place(&new).map(|()| true)
    }

    /// Makes a data directory the member's.
    fn put_in_place(&self, new: &Path) -> io::Result<()> {
        create(&self.data)?;
        let (usual, mark) = (self.data.join("member/wal"), new.join(".restored"));
        let apart = self.log.as_ref().filter(|log| **log != usual);
        if let Some(log) = apart {
            copy_files(&new.join("member/wal"), log)?;
        }
        if mark.exists() {
            fs::copy(&mark, self.data.join(".restored"))?;
            File::open(self.data.join(".restored"))?.sync_all()?;
        }
        fs::rename(new.join("member"), self.data.join("member"))?;
        if apart.is_some() {
            remove(&usual)?;
        }
        File::open(&self.data)?.sync_all()?;
        remove(new)
    }

    /// Creates restored data with the tool of the member's own image. It has no mark yet, so it does not count as complete.
    fn stage(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (new, snapshot) = (self.beside(".restored"), args.text("snapshot"));
        let failed = |error: io::Error| Failure::new(format!("cannot create {}: {error}", new.display()));
        if let Some(mark) = args.nonempty("mark") {
            let marked = fs::write(new.join(".restored"), mark)
                .and_then(|()| Ok(rustix::fs::syncfs(File::open(&new)?)?));
            return marked.map(|()| Outcome::changed()).map_err(failed);
        }
        remove(&new).and_then(|()| create(&self.volumes[0].join(ASIDE))).map_err(failed)?;
        // images of 3.4 have no etcdutl
        let tool = ["etcdutl", "etcdctl"].into_iter().find_map(|name| ctx.which(name));
        let tool =
            tool.ok_or_else(|| Failure::new("the image of the pod has neither etcdutl nor etcdctl"))?;
        let words =
            [&tool, "snapshot", "restore", snapshot, "--data-dir", &new.to_string_lossy()].map(str::to_owned);
        let restored = ctx.run_ok(
            &ctx.command([&words[..], &args.strings("options")].concat()),
            "cannot restore the snapshot",
        );
        fs::remove_file(snapshot).ok();
        restored.map(|_| Outcome::changed().with("data", new.display().to_string()))
    }
}

impl Module for Volume {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (places, action) = (Places::of_stand_in(ctx)?, args.text("action"));
        if action == "stage" {
            return places.stage(args, ctx);
        }
        let id = |name| u64::from_str_radix(args.text(name), 16).map_err(io::Error::other);
        let staged = places.beside(".restored");
        let changed = places.check_unused().and_then(|()| match action {
            "empty" => places.empty(),
            "copy" => places.copy().map(|()| true),
            "join" => places.join(id("member")?, id("cluster")?),
            "place" if !staged.join(".restored").exists() || !staged.join("member").exists() => {
                Err(io::Error::other("the restored data is missing"))
            }
            "place" => places.empty().and_then(|_| places.put_in_place(&staged)).map(|()| true),
            _ => Ok(false),
        });
        let failed = |error| Failure::new(format!("cannot change {}: {error}", places.data.display()));
        changed.map(Outcome::changed_if).map_err(failed)
    }
}

fn stamped(what: &str) -> String {
    format!("{what}-{}", jiff::Timestamp::now().strftime("%Y%m%dT%H%M%S%.3fZ"))
}

fn create(directory: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)
}

fn remove(directory: &Path) -> io::Result<()> {
    if directory.exists() { fs::remove_dir_all(directory) } else { Ok(()) }
}

fn copy_files(from: &Path, to: &Path) -> io::Result<()> {
    create(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            fs::copy(entry.path(), to.join(entry.file_name()))?;
            File::open(to.join(entry.file_name()))?.sync_all()?;
        }
    }
    File::open(to)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_member_gets_its_log_in_the_separate_directory_and_all_else_is_kept_aside() {
        let volume = tempfile::tempdir().unwrap();
        let at = |path: &str| volume.path().join(path);
        let places = Places { data: at("data"), log: Some(at("data/log")), volumes: vec![at("")] };
        create(&at("data/member/snap")).unwrap();
        for file in ["data/member/snap/db", "left"] {
            fs::write(at(file), "old").unwrap();
        }
        let store = File::open(at("data/member/snap/db")).unwrap();
        flock(&store, FlockOperation::LockExclusive).unwrap();
        assert!(places.check_unused().is_err());
        assert!(!places.join(7, 9).unwrap(), "data stays");

        assert!(places.empty().unwrap() && !places.empty().unwrap());
        let kept = fs::read_dir(at(ASIDE)).unwrap().next().unwrap().unwrap().path();
        assert!(
            kept.join("left").exists() && kept.join("data/member/snap/db").exists() && !at("left").exists()
        );
        assert!(places.join(7, 9).unwrap());
        assert_eq!(wal::end(&at("data/log")).map(|end| (end.member, end.cluster)), Some((7, 9)));
        assert!(at("data/member/snap").is_dir() && !at("data/member/wal").exists());
    }
}
