//! A static pod: the kubelet runs it as long as its manifest is in the directory that the kubelet watches.
//!
//! **Invariant:** the manifest of a stopped pod is moved, never deleted. A pod counts as stopped only once the kubelet
//! has noticed that, since until then it may start the container again.

use super::container::{ContainerSpec, same_image};
use super::engine::run_in_image;
use super::kubelet::{self, has_kubelet, has_sandbox};
use super::manifest::{self, Manifest};
use super::runtime::{Change, Runner, add_settings, like_most, pairs, write_started_settings};
use crate::examiner::data::is_held;
use quorate_host::Runtime;
use quorate_module::args::Args;
use quorate_module::files::io_failure;
use quorate_module::{Ctx, Failure, Outcome};
use quorate_system::process::Output;
use quorate_value::{Dict, Value, dict, str_of};
use rustix::process::Signal;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// How long the kubelet may take to notice a manifest. While its API server hangs, it stalls for half a minute at a time.
const KUBELET_TIMEOUT: Duration = Duration::from_mins(6);
/// If the kubelet has had a pod for so long and etcd still does not run, the reason is not the kubelet.
const CONTAINER_TIMEOUT: Duration = Duration::from_mins(1);
/// How long the kubelet gets to stop a pod by itself. If it has not reached its API server since its own start, it never
/// does.
const PATIENCE: Duration = Duration::from_secs(40);
/// How long a program gets to end after `SIGTERM`; the default of Kubernetes.
const GRACE: Duration = Duration::from_secs(30);

/// The manifest of a static pod, in its place or parked.
pub(crate) struct ManifestFile(pub(crate) PathBuf);

impl ManifestFile {
    /// The path while the pod is stopped: next to the directory that the kubelet watches, on the same file system.
    fn parked(&self) -> PathBuf {
        let name = self.0.file_name().unwrap_or_default().to_string_lossy();
        self.0.parent().and_then(Path::parent).unwrap_or(Path::new("/")).join(format!("{name}.parked"))
    }

    fn text(&self) -> Option<String> {
        std::fs::read_to_string(&self.0).or_else(|_| std::fs::read_to_string(self.parked())).ok()
    }

    pub(crate) fn read(&self) -> Option<Manifest> {
        Manifest::read(&self.text()?)
    }

    /// Its text with the `flags` of `process`, if they change it.
    pub(crate) fn changed_by(&self, process: &Args) -> Option<String> {
        let text = self.text()?;
        manifest::change(&text, &pairs(process, "flags"), None).filter(|changed| *changed != text)
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<(), Failure> {
        std::fs::rename(from, to)
            .map_err(|error| io_failure("could not move", &self.0.to_string_lossy(), &error))
    }

    /// Takes the manifest away from the kubelet.
    pub(crate) fn park(&self) -> Result<(), Failure> {
        if self.0.exists() { self.rename(&self.0, &self.parked()) } else { Ok(()) }
    }

    /// Gives a parked manifest back, unless there is another one.
    pub(crate) fn unpark(&self) -> Result<(), Failure> {
        if self.0.exists() || !self.parked().exists() { Ok(()) } else { self.rename(&self.parked(), &self.0) }
    }

    /// Replaces the parked manifest in one step, so that it is never incomplete.
    fn write_parked(&self, text: &str) -> Result<(), Failure> {
        let (parked, part) = (self.parked(), self.parked().with_extension("part"));
        let write = || {
            if parked.exists() {
                // for its mode
                std::fs::copy(&parked, &part)?;
            }
            std::fs::write(&part, text)?;
            std::fs::File::open(&part)?.sync_all()
        };
        write().map_err(|error| io_failure("could not write", &part.to_string_lossy(), &error))?;
        self.rename(&part, &parked)
    }

    /// Waits until the pod of a parked manifest is gone, and `runs` is false. If the kubelet does not stop the pod, it is
    /// restarted, so that it cannot start the pod again, and the pod's processes are ended.
    pub(crate) fn wait_until_stopped(&self, ctx: &Ctx, runs: impl Fn() -> bool) -> Result<(), Failure> {
        let manifest = self.read().unwrap_or_default();
        let is_stopped = || !(runs() || has_kubelet() && has_sandbox(&manifest.pod));
        let began = Instant::now();
        while !is_stopped() && began.elapsed() < PATIENCE {
            ctx.sleep(Duration::from_millis(500))?;
        }
        let restarted = (!is_stopped() && kubelet::restart(ctx)?).then(Instant::now);
        self.wait(ctx, "stopped", || {
            if let Some(restarted) = restarted {
                kubelet::signal(
                    &manifest,
                    if restarted.elapsed() < GRACE { Signal::TERM } else { Signal::KILL },
                );
            }
            is_stopped()
        })
    }

    fn wait(&self, ctx: &Ctx, what: &str, mut is_done: impl FnMut() -> bool) -> Result<(), Failure> {
        let (began, mut kubelet_seen) = (Instant::now(), Instant::now());
        while !is_done() {
            if has_kubelet() {
                kubelet_seen = Instant::now();
            }
            let why = if kubelet_seen.elapsed() > CONTAINER_TIMEOUT {
                "no kubelet runs on this host. Start it"
            } else if began.elapsed() > KUBELET_TIMEOUT {
                "the kubelet has not done it, maybe because it waits for its API server. See `journalctl -u kubelet`"
            } else {
                ctx.sleep(Duration::from_millis(500))?;
                continue;
            };
            return Err(Failure::new(format!(
                "the pod of {} has not {what} after {} s: {why}, then run the same command again",
                self.0.display(),
                began.elapsed().as_secs()
            )));
        }
        Ok(())
    }
}

/// A member in a static pod.
pub(super) struct Pod<'a> {
    ctx: &'a Ctx,
    process: &'a Args,
    file: ManifestFile,
}

impl<'a> Pod<'a> {
    pub(super) fn of(ctx: &'a Ctx, process: &'a Args) -> Self {
        let name = process.nonempty("name").unwrap_or("/etc/kubernetes/manifests/etcd.yaml");
        Pod { ctx, process, file: ManifestFile(name.into()) }
    }

    /// The host's manifest, or else a new one by `like` or `like_most`.
    fn text(&self) -> Result<Option<String>, Failure> {
        match (self.file.text(), self.process.dict("like").and_then(|like| like.get("manifest"))) {
            (Some(text), _) => Ok(Some(text)),
            (None, Some(text)) => {
                let spec = ContainerSpec { argv: vec![str_of(text)], ..ContainerSpec::default() };
                Ok(spec.replace_words(&pairs(self.process, "swap")).argv.pop())
            }
            (None, None) => Ok(like_most(self.process)?.map(|spec| manifest::write(&spec))),
        }
    }

    fn outcome(&self, changed: bool, state: &str) -> Outcome {
        let name = self.file.0.to_string_lossy().into_owned();
        Outcome::changed_if(changed).with("name", name).with("state", state.to_owned())
    }

    /// Waits until etcd has opened its data, or the kubelet has done its part.
    fn wait_until_started(&self, data: &Path) -> Result<(), Failure> {
        let (pod, mut noticed) = (self.file.read().unwrap_or_default().pod, None);
        self.file.wait(self.ctx, "started", || {
            is_held(data)
                || has_sandbox(&pod) && noticed.get_or_insert_with(Instant::now).elapsed() > CONTAINER_TIMEOUT
        })
    }
}

/// Does work with the files of an image of containerd. Its `ctr` cannot run a container with the kubelet's settings, but it
/// can mount the image, and etcd's programs need nothing else of it.
pub(crate) fn with_mounted<T>(ctx: &Ctx, image: &str, work: impl FnOnce(&str) -> Option<T>) -> Option<T> {
    let run = |words: &[&str]| ctx.run(&ctx.command(words.iter().copied())).ok().filter(Output::ok);
    let images = |words: &[&str]| run(&[&["ctr", "-n", "k8s.io", "images"], words].concat());
    let known = images(&["ls", "-q"])?.stdout_text();
    let image = known.lines().find(|name| same_image(name, image))?;
    let config = run(&["containerd", "config", "dump"]).map_or_default(|it| it.stdout_text());
    let set = config.lines().filter_map(|line| line.trim().strip_prefix("snapshotter = "));
    let snapshotters = set.map(|name| name.trim_matches(['"', '\''])).filter(|name| !name.is_empty());
    let root = "/run/quorate-etcd-programs";
    let unmount = |snapshotter: &str| images(&["unmount", "--rm", "--snapshotter", snapshotter, root]);
    let mounts = |snapshotter: &&str| {
        // an interrupted run may have left it
        unmount(snapshotter);
        std::fs::create_dir_all(root).is_ok()
            && images(&["mount", "--snapshotter", snapshotter, image, root]).is_some()
    };

    let used = snapshotters.chain(["overlayfs", "native"]).find(mounts);
    let result = used.and_then(|_| work(root));
    used.and_then(unmount);
    drop(std::fs::remove_dir(root));
    result
}

/// The member's data directory on the host: that of the task, or else that of the manifest.
fn data_directory(change: &Change<'_>, text: &str) -> Option<PathBuf> {
    change.data.map(Path::to_owned).or_else(|| {
        let spec = Manifest::read(text)?.spec;
        spec.on_host(&spec.flag("data-dir")?).map(PathBuf::from)
    })
}

impl Runner for Pod<'_> {
    fn inspect(&self) -> Result<(Value, Dict), Failure> {
        let (is_active, exists) = (self.file.0.exists(), self.file.text().is_some());
        let definition = match exists {
            _ if !has_kubelet() => "no_kubelet",
            true => "present",
            false => "missing",
        };
        let name = self.file.0.to_string_lossy().into_owned();
        let mut details = dict! {
            "runtime" => Runtime::StaticPod.name(), "exists" => exists, "own" => false, "name" => name, "definition" => definition,
        };
        if let Some(text) = self.text()? {
            add_settings(&mut details, &Manifest::read(&text).unwrap_or_default().spec);
            details.insert("manifest", text);
        }
        Ok((Value::from(if is_active { "active" } else { "inactive" }), details))
    }

    fn start(&self, change: &Change<'_>, again: bool) -> Result<Outcome, Failure> {
        let (path, state) = (self.file.0.display(), if again { "restarted" } else { "started" });
        let text = self.text()?.ok_or_else(|| {
            Failure::new(format!(
                "neither {path} nor {} exists: create the manifest as on the other members, for example with kubeadm",
                self.file.parked().display()
            ))
        })?;
        let data = data_directory(change, &text);
        // after a container has failed several times, the kubelet waits up to five minutes, unless the pod is new
        let is_idle = has_kubelet() && data.as_deref().is_some_and(|data| !is_held(data));
        if self.file.0.exists() && !again && !is_idle {
            return Ok(self.outcome(false, state));
        }
        let flags = pairs(self.process, "flags");
        let text = manifest::change(&text, &flags, self.process.nonempty("image")).ok_or_else(|| {
            Failure::new(format!(
                "cannot use {path}: it has to be a pod in YAML, with each flag of etcd on a line of its own, as `- --name=value`"
            ))
        })?;
        if !self.ctx.check {
            self.stop(change, false)?;
            write_started_settings(self.ctx, self.process, "")?;
            self.file.write_parked(&text)?;
            self.file.unpark()?;
            if let Some(data) = data.filter(|_| has_kubelet()) {
                self.wait_until_started(&data)?;
            }
        }
        Ok(self.outcome(true, state))
    }

    fn stop(&self, change: &Change<'_>, for_good: bool) -> Result<Outcome, Failure> {
        let outcome = self.outcome(self.file.0.exists(), if for_good { "absent" } else { "stopped" });
        if !self.ctx.check {
            self.file.park()?;
            // also if an interrupted run has moved the manifest
            let data = data_directory(change, &self.file.text().unwrap_or_default());
            self.file.wait_until_stopped(self.ctx, || data.as_deref().is_some_and(is_held))?;
        }
        Ok(outcome)
    }

    fn run_once(&self, program: &str, arguments: &[&str]) -> Option<Output> {
        let own = Manifest::read(&self.text().ok()??)?.spec.image;
        let (image, program) = (self.process.nonempty("image").unwrap_or(&own), program.rsplit('/').next()?);
        // podman has the images of CRI-O
        let by_engine = |engine: &&str| run_in_image(self.ctx, engine, image, program, arguments);
        let run = |path: String| self.ctx.run(&self.ctx.command([path]).args(arguments.iter().copied())).ok();
        let mounted = |root: &str| {
            ["usr/local/bin", "usr/bin"]
                .into_iter()
                .find_map(|folder| run(format!("{root}/{folder}/{program}")))
        };
        with_mounted(self.ctx, image, mounted).or_else(|| ["podman", "docker"].iter().find_map(by_engine))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manifest_of_a_stopped_pod_is_next_to_the_watched_directory() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("manifests")).unwrap();
        let file = ManifestFile(dir.path().join("manifests/etcd.yaml"));
        std::fs::write(&file.0, "old").unwrap();
        file.park().unwrap();
        assert_eq!(std::fs::read_to_string(dir.path().join("etcd.yaml.parked")).unwrap(), "old");
        // kubeadm has written another one meanwhile
        std::fs::write(&file.0, "new").unwrap();
        file.unpark().unwrap();
        assert_eq!(file.text().unwrap(), "new");
    }
}
