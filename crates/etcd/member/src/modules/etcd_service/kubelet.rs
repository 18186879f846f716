//! The kubelet of this host, and the processes of its static pods.

use super::container::flag;
use super::manifest::Manifest;
use quorate_module::{Ctx, Failure};
use rustix::process::{Pid, Signal, kill_process};
use std::path::{Path, PathBuf};

/// containerd has a directory here for each container and each pod of the kubelet that runs.
const TASKS: &str = "/run/containerd/io.containerd.runtime.v2.task/k8s.io";

/// The directory in `/proc` and the command line of each process with this name.
pub(crate) fn processes(name: &str) -> Vec<(PathBuf, Vec<String>)> {
    let describe = |path: PathBuf| {
        // the kernel keeps 15 characters of a name
        let short = std::fs::read_to_string(path.join("comm")).ok()?;
        (short.trim_end() == name.get(..15).unwrap_or(name)).then_some(())?;
        let line = std::fs::read_to_string(path.join("cmdline")).ok().filter(|line| !line.is_empty())?;
        Some((path, line.split_terminator('\0').map(str::to_owned).collect()))
    };
    std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(|it| describe(it.path())).collect()
}

/// Whether a kubelet runs. On a machine that has not joined a cluster, it starts without its configuration again and again.
pub(crate) fn has_kubelet() -> bool {
    processes("kubelet").iter().any(|(process, words)| {
        let config = flag(words, "config").filter(|path| path.starts_with('/'));
        config.is_none_or(|path| process.join("root").join(&path[1..]).exists())
    })
}

/// Restarts the kubelet, which then knows only the static pods that have a manifest. No container stops by that.
/// Returns false if it is not a unit of systemd.
pub(super) fn restart(ctx: &Ctx) -> Result<bool, Failure> {
    let is_unit = |(process, _): &(PathBuf, _)| cgroup(process).contains("/kubelet.service");
    Ok(processes("kubelet").iter().any(is_unit)
        && ctx.run(&ctx.command(["systemctl", "try-restart", "kubelet.service"]))?.ok())
}

fn cgroup(process: &Path) -> String {
    std::fs::read_to_string(process.join("cgroup")).unwrap_or_default()
}

/// containerd's directories for this static pod, whose name ends with that of the node. None with other runtimes.
fn sandboxes(pod: &str) -> Vec<PathBuf> {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().to_lowercase();
    let mark = format!("\"/var/log/pods/{pod}-{}", host.trim().split('.').next().unwrap_or_default());
    let tasks = std::fs::read_dir(TASKS).into_iter().flatten().flatten().map(|task| task.path());
    tasks
        .filter(|task| std::fs::read_to_string(task.join("config.json")).is_ok_and(|it| it.contains(&mark)))
        .collect()
}

/// Whether containerd runs a part of this static pod.
pub(super) fn has_sandbox(pod: &str) -> bool {
    !sandboxes(pod).is_empty()
}

/// Sends a signal to the program of a static pod; once that has ended, to its sandbox.
pub(super) fn signal(manifest: &Manifest, signal: Signal) {
    let argv = &manifest.spec.argv;
    let name = argv.first().and_then(|program| program.rsplit('/').next()).unwrap_or_default();
    let network = |process: &Path| std::fs::read_link(process.join("ns/net")).ok();
    // pods of applications may run the same program, and a second static pod of etcd has other ports
    let is_of_pod = |(process, words): &(PathBuf, Vec<String>)| {
        (name == "etcd" || name.starts_with("kube-"))
            && cgroup(process).contains("kubepods")
            && network(process) == network(Path::new("/proc/self"))
            && ["listen-peer-urls", "secure-port"].iter().all(|name| flag(words, name) == flag(argv, name))
    };
    let programs = processes(name).into_iter().filter(is_of_pod);
    let mut ids: Vec<String> =
        programs.filter_map(|(process, _)| Some(process.file_name()?.to_str()?.to_owned())).collect();
    if ids.is_empty() {
        let tasks = sandboxes(&manifest.pod);
        ids.extend(tasks.iter().filter_map(|task| std::fs::read_to_string(task.join("init.pid")).ok()));
    }
    for pid in ids.iter().filter_map(|id| Pid::from_raw(id.trim().parse().ok().filter(|id| *id > 1)?)) {
        // it may have ended meanwhile
        kill_process(pid, signal).ok();
    }
}
