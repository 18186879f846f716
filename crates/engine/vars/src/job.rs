//! What differs if the run is a job of AWX, or of a worker of ansible-runner.
//!
//! The job's folder is deleted when it ends, and with it the default places of keys, passwords and snapshots. AWX also
//! generates the inventory, and leaves out the hosts that are disabled or belong to another slice.
//!
//! **Invariant:** nothing here affects other runs, not even `ansible-runner run` on a folder that stays.

use super::{TaskScope, specified};
use quorate_value::{Value, str_of};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// Where ansible-runner mounts the job's folder in the container of an execution environment.
const IN_CONTAINER: &str = "/runner";

/// The folders that are deleted with the job; none if the run is no job.
static FOLDERS: LazyLock<Vec<PathBuf>> = LazyLock::new(|| {
    let of_awx = quorate_playbook::environment("AWX_PRIVATE_DATA_DIR").map(PathBuf::from);
    if of_awx.is_none() && !is_child_of_deleting_worker() {
        return Vec::new();
    }

    // AWX names the folder on its own node. On the worker, it is known by `FOLDER/artifacts/JOB`.
    let artifacts = quorate_playbook::environment("AWX_ISOLATED_DATA_DIR").map(PathBuf::from);
    let on_worker = artifacts.and_then(|path| Some(path.parent()?.parent()?.to_owned()));
    of_awx.into_iter().chain(on_worker).filter_map(|folder| folder.canonicalize().ok()).collect()
});

/// Whether the folder of this run is deleted when it ends.
pub fn is_job() -> bool {
    !FOLDERS.is_empty()
}

/// Whether `ansible-runner worker` has started this process, in a folder that it does not keep. If the job has an ssh key,
/// a shell is between them.
fn is_child_of_deleting_worker() -> bool {
    let of_process =
        |pid: &str, name: &str| std::fs::read_to_string(format!("/proc/{pid}/{name}")).unwrap_or_default();
    let parent = |pid: &str| {
        Some(of_process(pid, "status").split_once("\nPPid:")?.1.split_whitespace().next()?.to_owned())
    };

    std::iter::successors(parent("self"), |pid| parent(pid)).take(3).any(|pid| {
        let command = of_process(&pid, "cmdline");
        let words: Vec<&str> = command.split('\0').collect();

        // Other programs have workers, too, and may call ansible-runner as a library.
        let is_runner = words.iter().any(|word| word.replace('_', "-").ends_with("ansible-runner"));
        let names_folder = words.iter().any(|word| word.starts_with("--private-data-dir"));
        is_runner && words.contains(&"worker") && (words.contains(&"--delete") || !names_folder)
    })
}

/// Whether a file at this path of the controller is deleted when the job ends. The path need not exist.
pub fn is_transient(path: &Path) -> bool {
    if FOLDERS.is_empty() {
        return false;
    }
    let path = match path.strip_prefix("~") {
        Ok(rest) => quorate_playbook::home().join(rest),
        Err(_) => std::path::absolute(path).unwrap_or_else(|_| path.to_owned()),
    };
    let Some(existing) = path.ancestors().find_map(|part| part.canonicalize().ok()) else { return true };

    // A volume that is mounted into the container outlives it.
    let device = |path: &Path| path.metadata().map(|about| about.dev()).ok();
    FOLDERS.iter().any(|folder| {
        let is_of_container =
            folder == Path::new(IN_CONTAINER) && device(&existing) == device(Path::new("/"));
        is_of_container || existing.starts_with(folder)
    })
}

/// Fails if a key or a password would be created at this path, and be deleted with the job.
pub fn check_new_secret(path: &Path) -> Result<(), String> {
    if path.exists() {
        return Ok(());
    }
    check_lasting(path, &format!("create {}", path.file_name().unwrap_or_default().display()))
}

/// Fails if the keys at this path are deleted with the job. `change` is what the job would do to them.
pub fn check_lasting(path: &Path, change: &str) -> Result<(), String> {
    if !is_transient(path) {
        return Ok(());
    }
    Err(format!(
        "this job would {change} in a folder that is deleted when it ends. Set pki_dir, etcd_secrets and pg_secrets to \
         folders that outlive the job. Or create the keys and passwords outside of a job, commit them as files/keys.vault, and \
         give the job the password of that vault"
    ))
}

/// Whether AWX has generated the inventory, which may then be a part of the real one.
pub fn has_generated_inventory(scope: &TaskScope) -> bool {
    let is_set = |name| quorate_playbook::environment(name).is_some();
    let is_marked = |name| scope.lookup(name).is_some();
    (is_set("AWX_PRIVATE_DATA_DIR") && is_set("INVENTORY_ID"))
        || (is_marked("remote_tower_id") && is_marked("awx_job_id"))
}

/// Whether the cluster of this host may have more hosts than the inventory lists.
pub fn may_lack_hosts(scope: &TaskScope) -> bool {
    if !has_generated_inventory(scope) {
        return false;
    }
    let read = |scope: &TaskScope, name| specified::read(scope, name).ok().flatten();
    let Some(declared) = read(scope, "etcd_host_count").and_then(|count| count.as_int()) else { return true };

    let cluster = read(scope, "etcd_cluster");
    let groups = scope.shared.groups();
    let hosts = groups.get("etcd").and_then(Value::as_list).unwrap_or_default();
    let listed =
        hosts.iter().filter(|host| read(&scope.of_delegate(&str_of(host)), "etcd_cluster") == cluster);
    listed.count() as i64 != declared
}
