//! `etcd_survey`: finds the etcd members of a host, and examines one of them. For `quorate doctor` and `etcd-check.yml`.
//!
//! Out: `survey`, with the fields of the types in `quorate_doctor::survey`. It judges nothing.
//!
//! **Invariants.** Nothing is written. Each part that cannot be determined is null or empty, and does not fail the
//! others. The result has no private key.
//!
//! Not here: the state of the data, which `etcd_facts` verifies.

mod certificates;
mod containers;
mod files;
mod load;
pub(crate) mod log;
mod members;
mod network;
mod ports;
pub(crate) mod shared;

use crate::args::Args;
use crate::module::{Ctx, Failure, Module, Outcome};
use crate::spec::{Param, ParamType, Spec};
pub(crate) use certificates::last_end;
pub(crate) use containers::launch_in;
pub(crate) use files::access;
pub(crate) use members::{file_of_process, launch_of_process, settings_of_process};
pub(crate) use network::{listening_ports, local_ports, sockets_of_thread};
use quorate_value::Value;
use serde_json::{Value as Json, json};
use std::path::Path;
use std::time::{Duration, SystemTime};

/// The `etcd_survey` module.
pub struct EtcdSurvey;

static SPEC: Spec = Spec::new(
    "etcd_survey",
    "Finds the etcd members of a host, or measures the files, disk, load and network of one of them.",
)
.collection("quorate.etcd")
.params(&[
    Param::str("gather").choices(&["members", "client", "listen", "ports", "filters", "change", "state"]).default_str("state").doc(
        "`members`: processes, units, containers, manifests and data directories of etcd. `client`: the paths of a client \
         certificate near `certificates`, of its key and of its CA. `listen`: answer at the ports in `listen` until \
         the next such call, and return those that were free. `ports`: only try `ports`. `filters`: the rules that drop \
         packets. `change`: the lines that `flags` would change in the compose files of a container. `state`: all that the other parameters ask for.",
    ),
    Param::str("runtime").doc("What runs the member: `systemd`, `podman`, `docker` or `staticpod`. With it, the log is read."),
    Param::str("name").doc("Name of the unit or container."),
    Param::new("flags", ParamType::Dict).doc("New settings of etcd, by the names of their flags."),
    Param::int("pid").doc("The member's process."),
    Param::str("user").doc("The user that the member starts as. Default: root."),
    Param::list("groups", ParamType::Str).doc("Its group, and further groups, if they are not only those of the user."),
    Param::list("data", ParamType::Path).doc("The data directory, then the directory of the log if it is separate."),
    Param::list("reads", ParamType::Path).doc("Files that the member must be able to read."),
    Param::list("sources", ParamType::Path).doc("Files in which its settings are written."),
    Param::list("logs", ParamType::Path).doc("Files to which the member logs."),
    Param::list("command", ParamType::Str).doc("The command of the next start. Its program is asked for its release."),
    Param::list("certificates", ParamType::Dict)
        .options(&[
            Param::path("path").required().doc("File with a certificate."),
            Param::path("key").no_log_false().doc("File with its key."),
            Param::path("ca").doc("File with the CAs that should have signed it."),
        ])
        .doc("Certificates to describe."),
    Param::list("peers", ParamType::Str).doc("URLs to which round trips are measured."),
    Param::list("ports", ParamType::Str).doc("URLs to which one connection is tried."),
    Param::list("listen", ParamType::Int).doc("Ports that other hosts are about to try."),
    Param::int("seconds").default_int(1).doc("How long to measure."),
    Param::new("sent", ParamType::Float).doc("The controller's time, which is returned beside that of the host."),
]);

/// The time that a program such as `journalctl` or `docker` gets. On a host in trouble, any of them may hang.
const PROGRAM_TIMEOUT: Duration = Duration::from_secs(6);

impl Module for EtcdSurvey {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let survey = match args.text("gather") {
            "members" => members::find(ctx),
            "client" => certificates::client(&args.dicts("certificates")),
            "listen" => ports::listen(&args.strings("listen")),
            "ports" => network::probe(&args.strings("ports"), 1),
            "filters" => network::filters(ctx),
            "change" => super::etcd_service::difference(ctx, args)?,
            _ => state(args, ctx),
        };
        Ok(Outcome::ok().with("survey", Value::from(survey)))
    }
}

fn state(args: &Args, ctx: &Ctx) -> Json {
    let began = now();
    let window = Duration::from_secs(args.int("seconds").unwrap_or(1).clamp(1, 600) as u64);
    let (data, peers, ports) = (args.strings("data"), args.strings("peers"), args.strings("ports"));
    let pid = args.int("pid");
    let store = data.first().map(|data| Path::new(data).join("member/snap/db"));
    let mut state = std::thread::scope(|scope| {
        let load = scope.spawn(|| load::measure(pid, store.as_deref(), window));
        let peers = scope.spawn(|| network::probe(&peers, window.as_secs().min(10) as u32 * 4));
        let ports = scope.spawn(|| network::probe(&ports, 1));
        json!({
            "log": log::read(ctx, args, began),
            "edited": files::last_change(&[args.strings("sources"), args.strings("reads"), args.strings("command")].concat()).map(|at| began - at),
            "expired_clients": certificates::expired_clients(&args.dicts("certificates")),
            "access": files::access(args.nonempty("user"), &args.strings("groups"), &data, &args.strings("reads")),
            "disks": data.iter().filter_map(|path| files::disk(Path::new(path), &data)).collect::<Json>(),
            "program": files::try_program(ctx, &args.strings("command")),
            "certificates": args.dicts("certificates").iter().filter_map(certificates::describe).collect::<Json>(),
            "listeners": network::listeners(),
            "addresses": network::addresses(),
            "control_plane": crate::system::kubeadm::first_end().filter(|_| args.text("runtime") == "staticpod"),
            "has_chrony": ctx.which("chronyc").is_some(),
            "load": load.join().unwrap_or_default(),
            "peers": peers.join().unwrap_or_default(),
            "ports": ports.join().unwrap_or_default(),
        })
    });
    state["filters"] = if args.has("runtime") { network::filters(ctx) } else { json!({}) };

    state["clock"] = json!({"sent": args.float("sent"), "began": began, "ended": now()});
    state
}

/// Seconds since 1970.
fn now() -> f64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs_f64()
}

/// What a program prints on both streams; empty if it cannot run.
fn output(ctx: &Ctx, words: &[&str]) -> String {
    let Some(program) = words.first().and_then(|name| ctx.which(name)) else { return String::new() };
    let command = ctx.command([program.as_str()]).args(words[1..].iter().copied());
    let output = ctx.run(&command.env("LC_ALL", "C").timeout(PROGRAM_TIMEOUT));
    output.map(|output| output.stdout_text() + &output.stderr_text()).unwrap_or_default()
}

/// The text of a regular file of at most 1 MiB; empty if there is none.
fn text(path: impl AsRef<Path>) -> String {
    let is_small = std::fs::metadata(&path).is_ok_and(|file| file.is_file() && file.len() <= 1 << 20);
    let bytes = is_small.then(|| std::fs::read(&path).ok()).flatten().unwrap_or_default();
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The paths in a directory, sorted.
fn entries(directory: impl AsRef<Path>) -> Vec<std::path::PathBuf> {
    let mut paths: Vec<_> =
        std::fs::read_dir(directory).into_iter().flatten().flatten().map(|it| it.path()).collect();
    paths.sort();
    paths
}

/// The last part of a path.
fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// A process, as `/proc` shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Process(i64);

impl Process {
    fn all() -> Vec<Self> {
        entries("/proc").iter().filter_map(|path| file_name(path).parse().ok()).map(Self).collect()
    }

    fn read(self, name: &str) -> String {
        text(format!("/proc/{}/{name}", self.0))
    }

    fn link(self, name: &str) -> String {
        std::fs::read_link(format!("/proc/{}/{name}", self.0)).unwrap_or_default().display().to_string()
    }

    fn name(self) -> String {
        self.read("comm").trim().to_owned()
    }

    /// The fields of `stat` from the state on.
    fn stat(self) -> Vec<String> {
        let stat = self.read("stat");
        stat.rsplit_once(')').map_or("", |(_, rest)| rest).split_whitespace().map(str::to_owned).collect()
    }

    fn cgroup(self) -> String {
        let groups = self.read("cgroup");
        let path = |mark: &str| {
            groups.lines().find_map(|line| Some(format!(":{line}").split_once(mark)?.1.to_owned()))
        };
        // a host may have both versions of cgroups, and use only one
        path(":0::").filter(|path| path != "/").or_else(|| path(":name=systemd:")).unwrap_or_default()
    }

    /// The service of the system that it belongs to.
    fn unit(self) -> Option<String> {
        let group = self.cgroup();
        let unit = group.rsplit('/').next()?.strip_suffix(".service")?;
        (!group.contains("/user.slice/")).then(|| unit.to_owned())
    }

    /// Each open file: its path in `/proc`, and what it is.
    fn open_files(self) -> Vec<(std::path::PathBuf, String)> {
        let target = |path: std::path::PathBuf| {
            let target = std::fs::read_link(&path).ok()?.display().to_string();
            Some((path, target))
        };
        entries(format!("/proc/{}/fd", self.0)).into_iter().filter_map(target).collect()
    }

    fn describe(self) -> Json {
        json!({"pid": self.0, "name": self.name(), "unit": self.unit()})
    }
}
