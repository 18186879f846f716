//! Asks the member on this host with etcdctl, since the helper has no gRPC.
//!
//! **Invariant:** a password is in no argument list.

use crate::examiner::data::find_holders;
use quorate_backups::file::Facts;
use quorate_system::process::is_executable;
use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A running etcd.
pub(super) struct Process {
    /// Its root directory, which is another one in a container.
    root: String,
    program: PathBuf,
}

impl Process {
    /// The one that has this data directory open.
    pub(super) fn with_data(data: &str) -> Option<Self> {
        let holders = find_holders(&std::fs::canonicalize(data).ok()?.join("member"), Path::new("/proc"));
        let process = |pid: i64| {
            Some(Self {
                root: format!("/proc/{pid}/root"),
                program: std::fs::read_link(format!("/proc/{pid}/exe")).ok()?,
            })
        };
        let all = holders?.into_iter().filter_map(process);
        all.max_by_key(|process| process.program.to_string_lossy().contains("etcd"))
    }

    /// The host's etcdctl, or the one beside the member's program if only root can change it.
    fn etcdctl(&self) -> io::Result<PathBuf> {
        let beside =
            PathBuf::from(format!("{}{}", self.root, self.program.with_file_name("etcdctl").display()));
        let is_roots =
            |path: &Path| path.metadata().is_ok_and(|file| file.uid() == 0 && file.mode() & 0o022 == 0);
        let is_safe = beside.ancestors().take_while(|path| path.starts_with(&self.root)).all(is_roots);
        let usual = ["/usr/local/bin/etcdctl", "/usr/bin/etcdctl"].map(PathBuf::from);
        let found = usual.into_iter().chain(is_safe.then_some(beside)).find(|path| is_executable(path));
        found.ok_or_else(|| {
            io::Error::other("this host has no etcdctl: install it in /usr/local/bin or /usr/bin")
        })
    }
}

/// The member, with one set of etcdctl's variables.
pub(super) struct Member<'a> {
    pub(super) process: &'a Process,
    pub(super) endpoint: &'a str,
    pub(super) credentials: &'a BTreeMap<String, String>,
}

impl Member<'_> {
    /// The facts that a snapshot of this moment would have, as far as they are known without one. `None` for a learner, which
    /// gives no snapshot: etcdctl would ask it for ever.
    pub(super) fn status(&self) -> io::Result<Option<Facts>> {
        let answer: serde_json::Value =
            serde_json::from_slice(&self.etcdctl(&["endpoint", "status", "-w", "json"])?)?;
        let status = &answer[0]["Status"];
        if status["isLearner"].as_bool() == Some(true) {
            return Ok(None);
        }

        let [cluster, member] =
            ["cluster_id", "member_id"].map(|name| status["header"][name].as_u64().unwrap_or(0));
        let mut alarms =
            status["errors"].as_array().into_iter().flatten().filter_map(serde_json::Value::as_str);
        let is_accused = alarms.any(|alarm| alarm.contains("CORRUPT") && alarm.contains(&member.to_string()));
        Ok(Some(Facts {
            cluster: format!("{cluster:x}"),
            member: format!("{member:x}"),
            version: status["version"].as_str().unwrap_or_default().to_owned(),
            revision: status["header"]["revision"].as_i64().unwrap_or(0),
            bytes: status["dbSize"].as_u64().unwrap_or(0),
            damage: is_accused.then(|| "the alarm CORRUPT names this member".to_owned()),
            no_quorum: status["leader"].as_u64().unwrap_or(0) == 0,
            ..Facts::default()
        }))
    }

    /// Waits until the member has all confirmed writes, and returns whether it has.
    pub(super) fn catches_up(&self) -> bool {
        self.etcdctl(&["get", "health", "--keys-only"]).is_ok()
    }

    pub(super) fn save(&self, to: &Path) -> io::Result<()> {
        self.etcdctl(&["snapshot", "save", &to.to_string_lossy()]).map(drop)
    }

    fn etcdctl(&self, words: &[&str]) -> io::Result<Vec<u8>> {
        let mut command = Command::new(self.process.etcdctl()?);
        command.args(words).stdin(Stdio::null()).env_clear().env("PATH", "/usr/local/bin:/usr/bin:/bin");
        command
            .env("ETCDCTL_API", "3")
            .env("ETCDCTL_DIAL_TIMEOUT", "10s")
            .env("ETCDCTL_ENDPOINTS", self.endpoint);
        for (name, value) in self.credentials {
            // a file in a container was found through the process of that time
            let inside = value.strip_prefix("/proc/").and_then(|rest| rest.split_once("/root/"));
            command.env(
                name,
                inside.map_or_else(|| value.clone(), |(_, path)| format!("{}/{path}", self.process.root)),
            );
        }
        let output = command.output()?;
        if output.status.success() {
            return Ok(output.stdout);
        }
        // its last line names only the timeout, and its log the cause
        let errors = String::from_utf8_lossy(&output.stderr);
        let logged = |line: &str| {
            Some(serde_json::from_str::<serde_json::Value>(line).ok()?["error"].as_str()?.to_owned())
        };
        let why = errors.lines().rev().find_map(logged).or(errors.lines().last().map(str::to_owned));
        Err(io::Error::other(format!(
            "etcdctl {} {} at {}: {}",
            words[0],
            words[1],
            self.endpoint,
            why.unwrap_or_default()
        )))
    }
}
