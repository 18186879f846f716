//! `etcd_facts`: returns the state of etcd on a host, from local information. The action `etcd_live` runs it.
//!
//! In: the unit and the data directory. Out: what the examiner finds of the unit, its processes and its data. It makes
//! no decisions, since these also need the answers of the members over the network.
//!
//! **Invariant:** a value that cannot be determined is null, never false.

use crate::examiner::data::{directory, directory_in_unit, exists, former_data_path, has_log, log_end};
use crate::examiner::installation::{file_of_process, settings_of_process};
use crate::examiner::member::Presence;
use crate::examiner::settings::StartSettings;
use crate::examiner::shared::unit_properties;
use crate::examiner::{author, certificates, view};
use crate::modules::etcd_service::{self, PROCESS};
use quorate_data::wal;
use quorate_host::Runtime;
use quorate_host::member::LogEnd;
use quorate_host::question::Depth;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::{Dict, Value, dict};
use std::path::Path;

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
                "Paths of programs to check. `programs` in the result has those that exist, each with the path to which it resolves, and as `unit` another one that the unit starts.",
            ),
            Param::list("files", ParamType::Path).doc("Text files to read; for a plain process, below its prefix. `files` in the result has those that exist."),
            Param::str("inspect").choices(&["settings", "data", "replay"]).doc(
                "Also return `host`, with the facts on which operations are planned: the machine, the process, and the settings of the next start. `data` reads the whole log and the whole store, too, to find damage and the member list. `replay` returns `replays_v2` instead: whether a start would replay a request of the v2 API.",
            ),
        ]);

impl Module for EtcdFacts {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (process, unit) = (etcd_service::process(args), args.text("unit"));
        let runtime = etcd_service::runtime(ctx, &process, unit);
        let (mut state, mut process) = runtime.inspect()?;
        let data =
            args.nonempty("data").map(str::to_owned).or_else(|| directory(ctx, &process, unit, "data-dir"));
        let Some(data) = data.as_deref().map(Path::new) else {
            return Ok(Outcome::ok().with("unit_state", state).with("process", process));
        };
        let found = Presence::of(ctx, unit, (state.clone(), process.clone()), data);
        let host = match args.nonempty("inspect") {
            Some("replay") => return Ok(Outcome::ok().with("replays_v2", found.replays_v2())),
            Some("data") => found.report(ctx, Depth::Data).into_seen(),
            Some(_) => found.report(ctx, Depth::Settings).into_seen(),
            None => None,
        };
        let log = wal::end(&found.log).as_ref().map(log_end);
        // a log in another directory counts, too, and so does one inside a stopped container
        let is_inside = process.get("has_log_inside").and_then(Value::as_bool) == Some(true);
        let blank = !is_inside
            && is_blank(found.has_log, log)
            && directory_in_unit(ctx, unit, "wal-dir")
                .is_none_or(|at| has_log(Path::new(&at)) == Some(false));
        let mut pids = found.holders.iter().flatten();
        let (pid, running) = pids.find_map(|pid| Some((*pid, settings_of_process(*pid)?))).unzip();
        if !args.has("inspect") {
            etcd_service::add_owner(&*runtime, &mut process, data);
            let settings = StartSettings::beside(ctx, &process, unit, pid);
            process.insert("certificates", settings.certificates().into_iter().collect::<Value>());
            process.insert("is_quorates", author::is_quorates(etcd_service::plain::prefix(&process)));
            process.insert("other_author", found.other_author(&settings));
            process.insert("client_port", running.as_ref().map(client_port));
        }
        let asked = args.strings("programs");
        let mut programs = resolve_programs(&asked);
        let is_unit = Runtime::of(&process) == Some(Runtime::Systemd);
        if is_unit
            && !found.log.starts_with(data.canonicalize().unwrap_or_else(|_| data.into()).join("member/wal"))
        {
            process.insert("wal", found.log.to_string_lossy().as_ref());
        }
        let own = (is_unit && !asked.is_empty()).then(|| program_of(&StartSettings::of(ctx, &process, unit)));
        if let Some(own) = own.flatten().filter(|own| !asked.contains(own)) {
            programs.insert("unit", own);
        }
        if found.holders.as_ref().is_some_and(Vec::is_empty)
            && is_blank(found.has_log, log)
            && state.as_str() == Some("activating")
            && waits_for_restart(ctx, unit)
        {
            state = Value::from("failed");
        }
        let files = read_files(etcd_service::plain::prefix(&process), &args.strings("files"));
        Ok(Outcome::ok()
            .with("unit_state", state)
            .with("process", process)
            .with("data", data.to_string_lossy().as_ref())
            .with("log_directory", found.log.to_string_lossy().as_ref())
            .with(
                "aside",
                former_data_path(data, &std::fs::read_to_string("/proc/self/mountinfo").unwrap_or_default()),
            )
            .with("machine", std::env::consts::ARCH)
            .with("machine_id", found.machine())
            .with("pkg_mgr", quorate_ansible::packages::package::find(ctx))
            .with("programs", programs)
            .with("files", files)
            .with("holders", view(&found.holders))
            .with("gateway", pid.zip(running).map(|(pid, settings)| gateway(pid, &settings)))
            .with("host", view(&host))
            .with("blank", blank)
            .with("wal", found.has_log.map(|found| found || is_inside))
            .with("db", exists(&data.join("member/snap/db")))
            .with("log", view(&log)))
    }
}

/// Whether a running member has its JSON gateway, and the certificate that this presents to the member.
fn gateway(pid: i64, settings: &quorate_settings::Settings) -> Value {
    let path =
        settings.get("client-cert-file").or(settings.get("cert-file")).map(|path| file_of_process(pid, path));
    Value::from(dict! {
        "is_off" => settings.get("enable-grpc-gateway").is_some_and(|value| !quorate_settings::is_true(value)),
        "certificate" => path.map(|path| certificates::in_file(&path)),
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

/// Whether the data contains no entries: there is no log, or the log is empty.
fn is_blank(has_log: Option<bool>, end: Option<LogEnd>) -> bool {
    has_log == Some(false) || end.is_some_and(|end| end.is_blank())
}

/// Whether the unit's process has ended and systemd waits before it restarts it.
fn waits_for_restart(ctx: &Ctx, unit: &str) -> bool {
    let properties = unit_properties(ctx, unit, &["SubState"]).unwrap_or_default();
    properties.trim().starts_with("SubState=auto-restart")
}

/// The program that a unit starts, if another unit could start it, too.
fn program_of(settings: &StartSettings) -> Option<String> {
    let words =
        || settings.commands.iter().flat_map(|(words, _)| words).map(|word| word.trim_matches(['"', '\'']));
    let is_program = |word: &&str| {
        ["/usr/", "/opt/", "/srv/"].iter().any(|folder| word.starts_with(folder))
            && word.ends_with("/etcd")
            && !resolve_programs(&[(*word).to_owned()]).is_empty()
    };
    // a shell or a script may start it; after an engine, a path is that in an image
    words().take_while(|word| !super::etcd_trial::is_engine(word)).find(is_program).map(str::to_owned)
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
fn read_files(prefix: &str, paths: &[String]) -> Dict {
    let mut found = Dict::new();
    for path in paths {
        if let Ok(bytes) = std::fs::read(format!("{prefix}{path}")) {
            found.insert(path.as_str(), String::from_utf8_lossy(&bytes).as_ref());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blank_members_are_recognized() {
        let log = |index| Some(log_end(&wal::WalEnd { member: 1, cluster: 1, term: 0, index, commit: 0 }));
        assert!(is_blank(Some(false), None));
        assert!(is_blank(Some(true), log(0)), "started after its data was lost");
        assert!(!is_blank(Some(true), log(3)));
        assert!(!is_blank(Some(true), None), "what cannot be read may be anything");
        assert!(!is_blank(None, None));
    }
}
