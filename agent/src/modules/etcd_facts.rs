//! `etcd_facts`: returns the state of etcd on a host, from local information. The action `etcd_live` runs it.
//!
//! In: the unit and the data directory. Out: the unit's state, the processes that have the data open, and what data
//! exists. It makes no decisions, since these also need the answers of the members over the network.
//!
//! **Invariant:** a value that cannot be determined is null, never false.

mod host;
pub(crate) mod settings;

use crate::args::Args;
use crate::module::{Ctx, Failure, Module, Outcome};
use crate::modules::etcd_service::{self, PROCESS};
use crate::modules::etcd_survey::{file_of_process, settings_of_process};
use crate::spec::{Param, ParamType, Spec};
use crate::system::wal;
pub(crate) use host::{free_bytes, started, with_salvage};
use quorate_value::{Dict, Value, dict, str_of};
use settings::StartSettings;
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// The `etcd_facts` module.
pub struct EtcdFacts;

static SPEC: Spec =
    Spec::new("etcd_facts", "Returns the state of an etcd member: its unit, its processes and its data.")
        .collection("quorate.etcd")
        .params(&[
            Param::str("unit").default_str("etcd").doc("The systemd unit that runs the member."),
            Param::new("process", ParamType::Dict)
                .options(PROCESS)
                .apply_defaults()
                .doc("How the member runs, if not as a systemd unit."),
            Param::path("data").doc("The member's data directory. Default: the one in its settings."),
            Param::list("programs", ParamType::Path).doc(
                "Paths of programs to check. `programs` in the result has those that exist, each with the path to which it resolves.",
            ),
            Param::list("files", ParamType::Path).doc("Text files to read. `files` in the result has those that exist."),
            Param::str("inspect").choices(&["settings", "data", "replay"]).doc(
                "Also return `host`, with the facts on which operations are planned: the machine, the process, and the settings of the next start. `data` reads the whole log and the whole store, too, to find damage and the member list. `replay` returns `replays_v2` instead: whether a start would replay a request of the v2 API.",
            ),
        ]);

impl Module for EtcdFacts {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let process = etcd_service::process(args);
        let runtime = etcd_service::runtime(ctx, &process, args.text("unit"));
        let (mut state, mut process) = runtime.inspect()?;
        let data = match args.nonempty("data") {
            Some(data) => data.to_owned(),
            None => match directory(ctx, &process, args.text("unit"), "data-dir") {
                Some(data) => data,
                None => return Ok(Outcome::ok().with("unit_state", state).with("process", process)),
            },
        };
        let data = Path::new(&data);
        let member = std::fs::canonicalize(data).unwrap_or_else(|_| data.to_path_buf()).join("member");
        let db = exists(&member.join("snap/db"));
        let log_dir = log_directory(ctx, &member, &process, args.text("unit"));
        if args.nonempty("inspect") == Some("replay") {
            return Ok(Outcome::ok().with("replays_v2", wal::rewrite::Entries::read(&log_dir).replays_v2()));
        }
        let (wal, log) = (has_log(&log_dir), read_log_end(&log_dir));
        // a log in another directory counts, too
        let blank = is_blank(&wal, &log)
            && directory_in_unit(ctx, args.text("unit"), "wal-dir")
                .is_none_or(|at| has_log(Path::new(&at)).as_bool() == Some(false));
        let holders = find_holders(&member, Path::new("/proc"));
        let mut pids = holders.as_list().into_iter().flatten().filter_map(Value::as_int);
        let (pid, running) = pids.find_map(|pid| Some((pid, settings_of_process(pid)?))).unzip();
        if !args.has("inspect") {
            etcd_service::add_owner(&*runtime, &mut process, data);
            let certificates = StartSettings::beside(ctx, &process, args.text("unit"), pid).certificates();
            process.insert("certificates", certificates.into_iter().collect::<Value>());
            process.insert("client_port", running.as_ref().map(client_port));
        }
        let idle = holders.as_list().is_some_and(<[Value]>::is_empty);
        // data that this user cannot read is neither missing nor damaged
        let host = args.nonempty("inspect").filter(|_| !wal.is_null()).map(|depth| {
            let found = host::Found {
                unit: args.text("unit"),
                is_active: state.as_str().is_some_and(|state| !matches!(state, "inactive" | "failed")),
                process: &process,
                data,
                log: &log_dir,
                has_log: wal.as_bool() != Some(false),
                holders: holders.as_list().map(|pids| pids.iter().filter_map(Value::as_int).collect()),
            };
            Value::from(host::describe(ctx, &found, depth == "data"))
        });
        if idle
            && is_blank(&wal, &log)
            && state.as_str() == Some("activating")
            && waits_for_restart(ctx, args.text("unit"))
        {
            state = Value::from("failed");
        }
        Ok(Outcome::ok()
            .with("unit_state", state)
            .with("process", process)
            .with("data", data.to_string_lossy().as_ref())
            .with(
                "aside",
                former_data_path(data, &std::fs::read_to_string("/proc/self/mountinfo").unwrap_or_default()),
            )
            .with("machine", std::env::consts::ARCH)
            .with("pkg_mgr", super::package::find(ctx))
            .with("programs", resolve_programs(&args.strings("programs")))
            .with("files", read_files(&args.strings("files")))
            .with("holders", holders)
            .with("gateway", pid.zip(running).map(|(pid, settings)| gateway(pid, &settings)))
            .with("host", host)
            .with("blank", blank)
            .with("wal", wal)
            .with("db", db)
            .with("log", log))
    }
}

/// Whether a running member has its JSON gateway, and the certificate that this presents to the member.
fn gateway(pid: i64, settings: &quorate_settings::Settings) -> Value {
    let path =
        settings.get("client-cert-file").or(settings.get("cert-file")).map(|path| file_of_process(pid, path));
    Value::from(dict! {
        "is_off" => settings.get("enable-grpc-gateway").is_some_and(|value| !quorate_settings::is_true(value)),
        "certificate" => path.map(|path| super::etcd_host_facts::certificates(&path)),
    })
}

/// The settings that decide how clients log in.
fn client_port(settings: &quorate_settings::Settings) -> Value {
    let mut found = Dict::new();
    for name in ["cert-file", "trusted-ca-file", "client-cert-auth"] {
        if let Some(value) = settings.get(name) {
            found.insert(name, value);
        }
    }
    Value::from(found)
}

/// The directory of the write-ahead log. It is searched in the settings only if the member's data directory has a
/// database but no log.
pub(crate) fn log_directory(ctx: &Ctx, member: &Path, process: &Dict, unit: &str) -> PathBuf {
    let default = member.join("wal");
    if exists(&member.join("snap")).as_bool() != Some(true) || has_log(&default).as_bool() != Some(false) {
        return default;
    }
    let configured = process.get("wal").map(str_of).filter(|path| !path.is_empty());
    configured.or_else(|| directory_in_unit(ctx, unit, "wal-dir")).map_or(default, PathBuf::from)
}

/// Whether the data contains no entries: there is no log, or the log is empty.
fn is_blank(wal: &Value, log: &Value) -> bool {
    let position = |name: &str| log.as_dict().and_then(|log| log.get(name)?.as_int());
    wal.as_bool() == Some(false) || (position("index") == Some(0) && position("commit") == Some(0))
}

/// Whether the unit's process has ended and systemd waits before it restarts it.
fn waits_for_restart(ctx: &Ctx, unit: &str) -> bool {
    let properties = unit_properties(ctx, unit, &["SubState"]).unwrap_or_default();
    properties.trim().starts_with("SubState=auto-restart")
}

/// Properties of a unit, as `systemctl show` prints them.
pub(crate) fn unit_properties(ctx: &Ctx, unit: &str, properties: &[&str]) -> Option<String> {
    if let Some(lines) = crate::system::bus::properties(unit, properties) {
        return Some(lines);
    }
    let systemctl = ctx.which("systemctl")?;
    let properties = format!("--property={}", properties.join(","));
    let words = [systemctl.as_str(), "show", properties.as_str(), "--", unit];
    let output = ctx.run(&ctx.command(words).env("LC_ALL", "C")).ok()?;
    output.ok().then(|| output.stdout_text())
}

/// The beginning of the paths to which former data is moved. This is the path of the data directory, or a path inside
/// it if it is a mount point or a symbolic link, which cannot be renamed.
fn former_data_path(data: &Path, mounts: &str) -> String {
    let real = std::fs::canonicalize(data).unwrap_or_else(|_| data.to_path_buf());
    // the fifth field of a line is the mount point, with spaces as `\\040`
    let is_here = |line: &str| {
        let point = line.split(' ').nth(4).unwrap_or_default();
        real == Path::new(&point.replace("\\040", " ").replace("\\011", "\t").replace("\\134", "\\"))
    };
    if data.is_symlink() || mounts.lines().any(is_here) {
        let name = data.file_name().unwrap_or_default().to_string_lossy();
        return format!("{}/.aside/{name}", data.display());
    }
    data.display().to_string()
}

/// The real path of each program that exists and is executable.
fn resolve_programs(paths: &[String]) -> Dict {
    use std::os::unix::fs::PermissionsExt as _;
    let is_executable = |path: &Path| {
        std::fs::metadata(path).is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0)
    };
    let mut found = Dict::new();
    for path in paths {
        if let Ok(real) = std::fs::canonicalize(path)
            && is_executable(&real)
        {
            found.insert(path.as_str(), real.to_string_lossy().as_ref());
        }
    }
    found
}

/// The content of each file that exists.
fn read_files(paths: &[String]) -> Dict {
    let mut found = Dict::new();
    for path in paths {
        if let Ok(bytes) = std::fs::read(path) {
            found.insert(path.as_str(), String::from_utf8_lossy(&bytes).as_ref());
        }
    }
    found
}

/// A directory that is set in the unit: on its command line, in an environment variable, or in a file that one of them
/// refers to. `None` if the unit file has changed and systemd has not reloaded it.
fn directory_in_unit(ctx: &Ctx, unit: &str, name: &str) -> Option<String> {
    directory(ctx, &dict! {"runtime" => "systemd"}, unit, name)
}

/// The same for a process of any runtime.
fn directory(ctx: &Ctx, process: &Dict, unit: &str, name: &str) -> Option<String> {
    let settings = StartSettings::of(ctx, process, unit);
    settings.path(name).filter(|_| !settings.is_reload_pending)
}

/// The IDs of processes that have a file below `member` open. Null if none is found, but there is an etcd process whose
/// open files this user cannot read.
pub(crate) fn find_holders(member: &Path, proc: &Path) -> Value {
    let inside = member.join("");
    let inside = inside.to_string_lossy();
    // a process in a container has the directory under another path, so also compare file IDs
    let ids = file_ids(member);
    let mut found: Vec<i64> = Vec::new();
    let mut hidden = false;
    for entry in std::fs::read_dir(proc).into_iter().flatten().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse::<i64>().ok()) else {
            continue;
        };
        match std::fs::read_dir(entry.path().join("fd")) {
            Ok(files) => {
                let open = files.flatten().any(|file| {
                    let path = file.path();
                    let Ok(target) = std::fs::read_link(&path) else { return false };
                    let target = target.to_string_lossy();
                    target.starts_with(&*inside)
                        || (may_be_member_file(&target)
                            && std::fs::metadata(&path)
                                .is_ok_and(|metadata| ids.contains(&(metadata.dev(), metadata.ino()))))
                });
                if open {
                    found.push(pid);
                }
            }
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                let name = std::fs::read_to_string(entry.path().join("comm")).unwrap_or_default();
                hidden |= name.trim() == "etcd";
            }
            // the process has ended in the meantime
            Err(_) => {}
        }
    }
    if found.is_empty() && hidden {
        return Value::Null;
    }
    found.sort_unstable();
    Value::list(found.into_iter().map(Value::from).collect::<Vec<_>>())
}

/// The device and inode numbers of a member's database and log files. They are the same under every mount point.
fn file_ids(member: &Path) -> BTreeSet<(u64, u64)> {
    let mut paths = vec![member.join("snap/db"), member.join("wal")];
    paths.extend(
        std::fs::read_dir(member.join("wal")).into_iter().flatten().flatten().map(|entry| entry.path()),
    );
    paths
        .iter()
        .filter_map(|path| std::fs::metadata(path).ok())
        .map(|metadata| (metadata.dev(), metadata.ino()))
        .collect()
}

/// Whether a path looks like a member's database, log file or log directory under any mount point.
fn may_be_member_file(path: &str) -> bool {
    path.ends_with("/snap/db") || path.ends_with("/wal") || path.contains("/wal/")
}

/// Whether a process has the member's data open. Also true if this cannot be determined.
pub(crate) fn is_held(data: &Path) -> bool {
    let member = std::fs::canonicalize(data).unwrap_or_else(|_| data.to_path_buf()).join("member");
    find_holders(&member, Path::new("/proc")).as_list().is_none_or(|pids| !pids.is_empty())
}

/// The end of the write-ahead log: member, cluster, last entry with its term, and last recorded commit. Null if there
/// is no readable log. Used to compare stopped members; a running member reports more itself.
fn read_log_end(directory: &Path) -> Value {
    wal::end(directory).map_or(Value::Null, |end| Value::from(log_end(&end)))
}

/// The end of a log in the format of results.
pub(crate) fn log_end(end: &wal::WalEnd) -> Dict {
    dict! {
        "member" => format!("{:x}", end.member), "cluster" => format!("{:x}", end.cluster),
        "term" => end.term as i64, "index" => end.index as i64, "commit" => end.commit as i64,
    }
}

/// Whether a directory has a write-ahead log; null if it cannot be read.
fn has_log(directory: &Path) -> Value {
    match std::fs::read_dir(directory) {
        Ok(entries) => {
            let is_log = |entry: &std::fs::DirEntry| entry.path().extension().is_some_and(|end| end == "wal");
            Value::from(entries.flatten().any(|entry| is_log(&entry)))
        }
        Err(error) => false_or_null(&error),
    }
}

/// Whether a path exists; null if this cannot be determined.
fn exists(path: &Path) -> Value {
    match std::fs::symlink_metadata(path) {
        Ok(_) => Value::from(true),
        Err(error) => false_or_null(&error),
    }
}

/// False if an error means that the path does not exist, otherwise null.
fn false_or_null(error: &std::io::Error) -> Value {
    if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) {
        Value::from(false)
    } else {
        Value::Null
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::to_json;

    #[test]
    fn data_and_processes_that_use_it_are_found() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().canonicalize().unwrap();
        let member = data.join("member");
        assert_eq!(has_log(&member.join("wal")), Value::from(false), "nothing is there");
        assert_eq!(exists(&member.join("snap/db")), Value::from(false));

        std::fs::create_dir_all(member.join("wal")).unwrap();
        std::fs::create_dir_all(member.join("snap")).unwrap();
        std::fs::write(member.join("wal/0.tmp"), "").unwrap();
        assert_eq!(has_log(&member.join("wal")), Value::from(false), "a preallocated file is not a log");
        assert_eq!(to_json(&find_holders(&member, Path::new("/proc"))), "[]");

        let open = std::fs::File::create(member.join("wal/0-0.wal")).unwrap();
        std::fs::write(member.join("snap/db"), "").unwrap();
        assert_eq!(has_log(&member.join("wal")), Value::from(true));
        assert_eq!(exists(&member.join("snap/db")), Value::from(true));
        let own = format!("[{}]", std::process::id());
        assert_eq!(to_json(&find_holders(&member, Path::new("/proc"))), own);
        drop(open);
    }

    #[test]
    fn former_data_stays_inside_a_mount_point() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().canonicalize().unwrap().join("et cd");
        std::fs::create_dir(&data).unwrap();
        let shown = data.display().to_string();
        let mounts = format!("36 35 98:0 / {} rw - ext4 /dev/x rw", shown.replace(' ', "\\040"));
        assert_eq!(former_data_path(&data, ""), shown);
        assert_eq!(former_data_path(&data, &mounts), format!("{shown}/.aside/et cd"));
        assert_eq!(former_data_path(&data.join("below"), &mounts), format!("{shown}/below"));
        let link = dir.path().join("link");
        std::os::unix::fs::symlink(&data, &link).unwrap();
        assert_eq!(former_data_path(&link, ""), format!("{}/.aside/link", link.display()));
    }

    #[test]
    fn blank_members_are_recognized() {
        let log = |index: i64, commit: i64| Value::from(dict! {"index" => index, "commit" => commit});
        assert!(is_blank(&Value::from(false), &Value::Null));
        assert!(is_blank(&Value::from(true), &log(0, 0)), "started after its data was lost");
        assert!(!is_blank(&Value::from(true), &log(3, 0)));
        assert!(!is_blank(&Value::from(true), &Value::Null), "what cannot be read may be anything");
        assert!(!is_blank(&Value::Null, &Value::Null));
    }

    #[test]
    fn files_in_a_directory_with_a_similar_name_do_not_count() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().canonicalize().unwrap();
        std::fs::create_dir_all(root.join("member-old")).unwrap();
        let _open = std::fs::File::create(root.join("member-old/x")).unwrap();
        assert_eq!(to_json(&find_holders(&root.join("member"), Path::new("/proc"))), "[]");
    }
}
