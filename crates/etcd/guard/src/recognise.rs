//! Recognises the tasks that stop a member of an etcd cluster.
//!
//! In: a task with rendered arguments. Out: its [`DetectedAction`]s, or the one that concerns a member whose unit is
//! known.
//!
//! **Invariant:** on a host without a member, this costs one lookup of a variable, and comparisons of strings.

use super::files::{MemberFiles, PATH_PARAMETERS};
use super::paths::Pattern;
pub(super) use super::shell::DetectedEffect;
use super::shell::{self, DetectedAction};
pub(super) use super::shell::{PodSelection, Subject};
use super::{runtime, words};
use quorate_host::Runtime;
use quorate_observe::context::cluster::{Cluster, MANIFEST, data_directories, text};
use quorate_run::actions::ActionCall;
use quorate_value::{Dict, Value, dict, str_of};
use std::borrow::Cow;

/// Scripts up to this size in bytes are parsed.
const SCRIPT_LIMIT: u64 = 1 << 20;

/// A task with one of these words may change the files of a member that the inventory does not declare.
const HINTS: [&str; 4] = ["etcd", "/manifests", "kubeadm", "crictl"];

/// Without such a word, no path below these directories is taken for a member's data.
const WITHOUT_DATA: [&str; 12] = [
    "/boot",
    "/dev",
    "/etc",
    "/proc",
    "/run",
    "/sys",
    "/tmp",
    "/usr/bin",
    "/usr/share",
    "/var/cache",
    "/var/log",
    "/var/tmp",
];

/// How the member on a host runs.
pub(super) struct Member {
    files: MemberFiles,
    runtime: Runtime,
    container: String,
    unit: String,
}

impl Member {
    /// A member that was found on its host, with the name of its unit or container.
    pub(super) fn found(runtime: Runtime, name: &str, data: &[String], manifest: Option<&str>) -> Member {
        let files = MemberFiles {
            data: data.iter().map(|path| Pattern::new(path)).collect(),
            manifest: Pattern::new(manifest.unwrap_or(MANIFEST)),
            is_static_pod: manifest.is_some(),
        };
        let name = if manifest.is_some() { "etcd" } else { name };
        Member { files, runtime, container: name.to_owned(), unit: name.to_owned() }
    }

    /// The member on the host that runs the step, according to the inventory. If that declares none, and the arguments
    /// hint at one or delete a path, it is any member with that path or the usual ones, so that the guard asks the host.
    fn of(call: &ActionCall<'_>, args: &Dict) -> Option<Member> {
        let delegated = call.delegated.map(|host| {
            quorate_vars::TaskScope::new(&call.run.shared, call.play, &host.into(), Some(call.step))
        });
        let scope = delegated.as_ref().unwrap_or(call.scope);
        if scope.lookup("etcd_cluster").is_none() {
            let named = PATH_PARAMETERS.iter().chain(&["_raw_params", "cmd", "command", "argv", "chdir"]);
            let texts: Vec<String> = named.filter_map(|name| args.get(name)).map(str_of).collect();
            let deleted = deleted_paths(args, &texts);
            let has_hint = texts.iter().any(|text| HINTS.iter().any(|hint| text.contains(hint)));
            if !has_hint && deleted.is_empty() {
                return None;
            }
            let data = [data_directories(scope), deleted].concat();
            let (runtime, manifest) =
                if has_hint { (Runtime::StaticPod, Some(MANIFEST)) } else { (Runtime::Systemd, None) };
            return Some(Member::found(runtime, "etcd", &data, manifest));
        }

        let or = |name: &str, otherwise: &str| text(scope, name).unwrap_or_else(|| otherwise.to_owned());
        let runtime = quorate_observe::inventory::runtime(scope);
        let manifest = text(scope, "etcd_manifest").filter(|path| path.starts_with('/'));
        let files = MemberFiles {
            data: data_directories(scope).iter().map(|path| Pattern::new(path)).collect(),
            manifest: Pattern::new(manifest.as_deref().unwrap_or(MANIFEST)),
            is_static_pod: runtime == Runtime::StaticPod,
        };
        Some(Member {
            files,
            runtime,
            container: or("etcd_container", "etcd"),
            unit: or("etcd_unit", "etcd"),
        })
    }

    /// Adds what a step does to the member's files, or to a container that may be the member's.
    fn add_effects(&self, module: &str, args: &Dict, detected: &mut Vec<DetectedAction>) {
        let found = if runs_commands(module) {
            let commands = commands(args);
            let chdir = args.get("chdir").map(str_of);
            let mut found = self.files.of_commands(&commands, chdir.as_deref());
            found.extend(runtime::of_commands(&commands, &self.files, self.runtime, &self.container));
            found
        } else {
            self.files.of_module(module, args)
        };
        let units = [self.unit.clone(), self.container.clone()];
        let is_certain = |action: &DetectedAction| {
            action.kind != DetectedEffect::Start
                && !matches!(action.subject, Subject::Packages(_))
                && is_about(action, &units, &[])
        };
        let manifest = Subject::Path(self.files.manifest.to_string());
        let has_certain = detected.iter().any(is_certain);
        let mut effects: Vec<DetectedAction> = Vec::new();
        for action in found {
            match effects.last_mut() {
                // a manifest that is moved away and back restarts the pod
                Some(last) if last.subject == manifest && action.subject == manifest => {
                    *last = DetectedAction { returns_early: true, ..action };
                }
                _ if action.kind == DetectedEffect::Stop => effects.push(action),
                // a possible stop adds nothing to a certain one
                None if !has_certain => effects.push(action),
                Some(last) if last.kind != DetectedEffect::Stop && action.returns_early => *last = action,
                _ => {}
            }
        }
        // after the stops, and before a start that makes it a restart
        let at =
            detected.iter().rposition(|action| action.kind == DetectedEffect::Stop).map_or(0, |at| at + 1);
        detected.splice(at..at, effects);
    }
}

/// The paths in the `texts` of a task that deletes something, if they may be a member's data. The host then says where that is.
fn deleted_paths(args: &Dict, texts: &[String]) -> Vec<String> {
    let words =
        texts.iter().flat_map(|text| text.split(|c: char| c.is_whitespace() || "\"';,[]".contains(c)));
    let deletes =
        args.get("state").and_then(Value::as_str) == Some("absent") || words.clone().any(|it| it == "rm");
    let may_be_data = |word: &&str| {
        word.contains("etcd") || !WITHOUT_DATA.iter().any(|top| std::path::Path::new(word).starts_with(top))
    };
    words.filter(|word| deletes && word.starts_with('/')).filter(may_be_data).map(str::to_owned).collect()
}

/// The actions of a step that may concern etcd, in their order.
pub(super) fn detected(call: &ActionCall<'_>) -> Vec<DetectedAction> {
    detected_for(call, |args| Member::of(call, args))
}

/// The module of a task with its arguments. A script counts as a shell command with its text.
pub(super) fn as_module<'a>(call: &'a ActionCall<'_>) -> (&'a str, Cow<'a, Dict>) {
    if call.module != "script" {
        return (&call.module, Cow::Borrowed(&call.args));
    }
    let args = dict! {"cmd" => script(call).unwrap_or_default(), "chdir" => call.args.get("chdir").cloned()};
    ("shell", Cow::Owned(args))
}

/// The actions for the member that a function returns, which is called only if the step may change files.
pub(super) fn detected_for(
    call: &ActionCall<'_>,
    member: impl FnOnce(&Dict) -> Option<Member>,
) -> Vec<DetectedAction> {
    let (module, args) = as_module(call);
    let args = &*args;
    let mut detected = of_module(module, args);
    let is_path =
        |name: &&str| args.get(name).is_some_and(|it| it.as_str().is_none_or(|it| it.starts_with('/')));
    if (runs_commands(module) || purges_server(module, args) || PATH_PARAMETERS.iter().any(is_path))
        && let Some(member) = member(args)
    {
        member.add_effects(module, args, &mut detected);
    }
    detected
}

/// The actions of a module on any host of a cluster, also those on the paths of its members.
pub(super) fn in_cluster(module: &str, args: &Dict, cluster: &Cluster) -> Vec<DetectedAction> {
    let mut detected = of_module(module, args);
    Member::found(Runtime::Systemd, "etcd", &cluster.data, None).add_effects(module, args, &mut detected);
    detected
}

/// The actions that the arguments of a module show, whatever the host.
pub(super) fn of_module(module: &str, args: &Dict) -> Vec<DetectedAction> {
    match module {
        "service" | "systemd" | "systemd_service" | "sysvinit" => service(args),
        "quorate.etcd.etcd_service" | "etcd_service" => member_process(args),
        "command" | "shell" | "raw" => command(args),
        _ if installs_packages(module) => package(args),
        // the module waits until the host is up again
        "reboot" => {
            vec![DetectedAction { returns_early: false, ..DetectedAction::host(DetectedEffect::Restart) }]
        }
        "community.general.shutdown" => vec![DetectedAction::host(DetectedEffect::Stop)],
        _ => Vec::new(),
    }
}

fn service(args: &Dict) -> Vec<DetectedAction> {
    let text =
        |names: &[&str]| names.iter().find_map(|name| args.get(name)).filter(|v| !v.is_null()).map(str_of);
    let kind = match text(&["state"]).as_deref() {
        Some("stopped") => DetectedEffect::Stop,
        Some("restarted") => DetectedEffect::Restart,
        Some("started") => DetectedEffect::Start,
        _ => return Vec::new(),
    };
    if text(&["scope"]).is_some_and(|scope| scope != "system") {
        return Vec::new();
    }
    let returns_early = args.get("no_block").and_then(Value::to_bool_loose).unwrap_or(false);
    match text(&["name", "service", "unit"]) {
        Some(unit) => vec![DetectedAction { returns_early, ..DetectedAction::unit(kind, &unit) }],
        None => Vec::new(),
    }
}

/// The actions of `etcd_service`, for any runtime.
fn member_process(args: &Dict) -> Vec<DetectedAction> {
    let kind = match args.get("state").map(str_of).as_deref() {
        Some("stopped" | "absent") => DetectedEffect::Stop,
        Some("restarted") => DetectedEffect::Restart,
        Some("started") => DetectedEffect::Start,
        _ => return Vec::new(),
    };
    // with containers, the process exists before etcd is healthy
    let returns_early = args.get("no_block").and_then(Value::to_bool_loose).unwrap_or(false);
    let process = args.get("process").and_then(Value::as_dict);
    let text = |name: &str| process.and_then(|process| process.get(name)).map_or_default(str_of);
    let name = Some(text("name")).filter(|name| !name.is_empty()).unwrap_or_else(|| "etcd".into());
    let subject = match process.and_then(Runtime::of).unwrap_or_default() {
        Runtime::Podman | Runtime::Docker => Subject::Container(name),
        Runtime::StaticPod | Runtime::Process => Subject::Unit("etcd".into()),
        Runtime::Systemd | Runtime::StatefulSet => Subject::Unit(name),
    };
    vec![DetectedAction { subject, returns_early, ..DetectedAction::unit(kind, "etcd") }]
}

pub(super) fn installs_packages(module: &str) -> bool {
    matches!(module, "package" | "apt" | "yum" | "dnf" | "dnf5" | "apk")
}

pub(super) fn package_names(args: &Dict) -> Vec<String> {
    let names = match ["name", "pkg", "package", "deb"].iter().find_map(|name| args.get(name)) {
        Some(Value::List(items)) => items.iter().map(str_of).collect(),
        Some(Value::Null) | None => Vec::new(),
        Some(one) => vec![str_of(one)],
    };
    names.iter().flat_map(|name| name.split(',')).map(|name| name.trim().to_owned()).collect()
}

/// Whether a module purges the package of etcd, which deletes the data in that package's directory.
pub(super) fn purges_server(module: &str, args: &Dict) -> bool {
    installs_packages(module)
        && args.get("purge").and_then(Value::to_bool_loose) == Some(true)
        && args.get("state").and_then(Value::as_str) == Some("absent")
        && package_names(args).iter().any(|name| shell::is_server_package(name))
}

pub(super) fn upgrades_all(args: &Dict) -> bool {
    let how = args.get("upgrade").filter(|value| !value.is_null()).map(str_of);
    how.is_some_and(|how| !matches!(how.to_lowercase().as_str(), "no" | "false" | ""))
}

/// Removing the package stops the service, and upgrading it restarts the service.
fn package(args: &Dict) -> Vec<DetectedAction> {
    let text = |name: &str| args.get(name).filter(|value| !value.is_null()).map(str_of);
    let flag = |name: &str| args.get(name).and_then(Value::to_bool_loose).unwrap_or(false);
    let names = package_names(args);
    let mut names = names.iter().map(String::as_str);
    let state = text("state");
    if matches!(state.as_deref(), Some("absent" | "removed" | "purged")) {
        let hit = names.any(shell::is_server_package);
        return if hit { vec![DetectedAction::unit(DetectedEffect::Stop, "etcd")] } else { Vec::new() };
    }
    let refreshed = flag("update_cache") || flag("update-cache");
    if upgrades_all(args) {
        return vec![DetectedAction::upgrade(refreshed, false)];
    }
    let latest = state.as_deref() == Some("latest");
    let names: Vec<&str> = names.collect();
    let hits = names.iter().filter(|name| shell::runs_members(name) || (latest && **name == "*"));
    // a version in the name, or a file: this version replaces the installed one
    let has_version =
        |name: &&&str| name.contains(['=', '/', '_']) || name.contains(|c: char| c.is_ascii_digit());
    let release = hits.clone().any(|name| has_version(&name));
    if release || (latest && hits.count() > 0) {
        vec![DetectedAction::upgrade(refreshed, release)]
    } else {
        Vec::new()
    }
}

fn command(args: &Dict) -> Vec<DetectedAction> {
    if let Some(Value::List(argv)) = args.get("argv") {
        return shell::scan_words(&argv.iter().map(str_of).collect::<Vec<_>>());
    }
    command_line(args).map_or_default(|text| shell::scan(&text))
}

pub(super) fn commands(args: &Dict) -> Vec<words::SimpleCommand> {
    match args.get("argv") {
        Some(Value::List(argv)) => words::of_words(&argv.iter().map(str_of).collect::<Vec<_>>()),
        _ => words::of_text(&command_line(args).unwrap_or_default()),
    }
}

pub(super) fn runs_commands(module: &str) -> bool {
    matches!(module, "command" | "shell" | "raw" | "expect")
}

pub(super) fn command_line(args: &Dict) -> Option<String> {
    ["_raw_params", "cmd", "command"].iter().find_map(|name| args.get(name)).map(str_of)
}

fn script(call: &ActionCall<'_>) -> Option<String> {
    let line = command_line(&call.args)?;
    let words = quorate_system::shlex::split(&line).ok()?;
    let path = quorate_vars::render::find_file(call.scope, "files", words.first()?).ok()?;
    let size = std::fs::metadata(&path).ok().filter(std::fs::Metadata::is_file)?.len();
    if size > SCRIPT_LIMIT {
        return None;
    }
    String::from_utf8(std::fs::read(path).ok()?).ok()
}

/// Combines all actions that concern this unit, these paths or their host into one.
pub(super) fn combined_action(
    detected: &[DetectedAction],
    units: &[String],
    data: &[String],
) -> Option<DetectedAction> {
    let mut all: Option<DetectedAction> = None;
    for action in detected.iter().filter(|action| is_about(action, units, data)) {
        all = Some(match all {
            None => action.clone(),
            // whether packages contain a new etcd has to be checked on the host, so other actions take precedence
            Some(before) if matches!(action.subject, Subject::Packages(_)) => before,
            Some(before)
                if matches!(before.subject, Subject::Packages(_)) && action.kind != DetectedEffect::Start =>
            {
                action.clone()
            }
            // stopping and starting is a restart
            Some(before) if action.kind == DetectedEffect::Start && before.kind != DetectedEffect::Start => {
                DetectedAction { kind: DetectedEffect::Restart, ..before }
            }
            Some(before) if before.subject == Subject::Host => before,
            Some(before) => DetectedAction {
                returns_early: before.returns_early || action.returns_early,
                ..action.clone()
            },
        });
    }
    all
}

pub(super) fn is_about(action: &DetectedAction, units: &[String], data: &[String]) -> bool {
    match &action.subject {
        Subject::Host => true,
        Subject::Unit(named) => {
            is_member_unit(named, "etcd") || units.iter().any(|unit| is_member_unit(named, unit))
        }
        Subject::Container(named) => is_member_container(named) || units.contains(named),
        Subject::Path(path) => data.iter().any(|own| Pattern::new(own) == Pattern::new(path)),
        // the host shows whether its member uses these packages
        Subject::Packages(_) => true,
        // the inventory shows whose pods these are, independently of the host that runs the command
        Subject::Pods(_) => false,
    }
}

/// Whether these actions delete the member's data.
pub(super) fn deletes_data(detected: &[DetectedAction], data: &[String]) -> bool {
    let deletes = |action: &&DetectedAction| {
        matches!(action.subject, Subject::Path(_)) && action.kind == DetectedEffect::Stop
    };
    detected.iter().filter(deletes).any(|action| is_about(action, &[], data))
}

/// `etcd`, `etcd-1`, `etcd_main`, `k8s_etcd_…`, and the value of `etcd_container`. Not: RKE's container for snapshots,
/// an old container that was renamed, and the temporary container of a recovery.
fn is_member_container(named: &str) -> bool {
    let begins = ["etcd-", "etcd_", "k8s_etcd_"].iter().any(|start| named.starts_with(start));
    named == "etcd"
        || (begins
            && !named.starts_with("etcd-rolling-snapshots")
            && !named.ends_with("-old")
            && named != "etcd-force")
}

/// `etcd`, `etcd.service`, `etcd@a`, `etcd*`, and the value of `etcd_unit`.
fn is_member_unit(named: &str, unit: &str) -> bool {
    let bare = |name: &str| name.strip_suffix(".service").unwrap_or(name).to_owned();
    let (named, unit) = (bare(named), bare(unit));
    if let Some(prefix) = named.find(['*', '?', '[']).map(|at| &named[..at]) {
        return unit.starts_with(prefix) || "etcd".starts_with(prefix);
    }
    named == "etcd" || named.starts_with("etcd@") || named == unit
}

#[cfg(test)]
#[path = "member_tests.rs"]
mod member_tests;

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    fn member(runtime: &str) -> Member {
        let runtime = Runtime::named(runtime).unwrap_or_default();
        let files = MemberFiles {
            data: ["/data/etcd", "/var/lib/etcd"].map(Pattern::new).to_vec(),
            manifest: Pattern::new(MANIFEST),
            is_static_pod: runtime == Runtime::StaticPod,
        };
        Member { files, runtime, container: "etcd".into(), unit: "etcd".into() }
    }

    pub(super) fn effects(runtime: &str, module: &str, args: &Dict) -> Vec<DetectedAction> {
        let mut detected = of_module(module, args);
        member(runtime).add_effects(module, args, &mut detected);
        detected
    }

    fn kind(module: &str, args: Dict, unit: &str) -> Option<(DetectedEffect, bool)> {
        combined_action(&effects("systemd", module, &args), &[unit.into()], &["/data/etcd".into()])
            .map(|action| (action.kind, action.returns_early))
    }

    #[test]
    fn which_tasks_are_guarded() {
        let raw = |text: &str| dict! {"_raw_params" => text};
        #[rustfmt::skip] // read in columns
        let cases: Vec<(&str, Dict, Option<(DetectedEffect, bool)>)> = vec![
            ("systemd_service", dict! {"name" => "etcd", "state" => "restarted"},            Some((DetectedEffect::Restart, false))),
            ("systemd_service", dict! {"name" => "etcd", "state" => "restarted", "no_block" => true}, Some((DetectedEffect::Restart, true))),
            ("systemd",         dict! {"unit" => "etcd.service", "state" => "stopped"},      Some((DetectedEffect::Stop, false))),
            ("service",         dict! {"name" => "etcd", "state" => "stopped"},              Some((DetectedEffect::Stop, false))),
            ("service",         dict! {"name" => "etcd@b", "state" => "stopped"},            Some((DetectedEffect::Stop, false))),
            ("sysvinit",        dict! {"name" => "etcd", "state" => "restarted"},            Some((DetectedEffect::Restart, false))),
            ("service",         dict! {"name" => "etcd", "state" => "started"},              Some((DetectedEffect::Start, false))),
            ("service",         dict! {"name" => "etcd", "state" => "reloaded"},             None),
            ("service",         dict! {"name" => "etcd", "enabled" => false},                None),
            ("service",         dict! {"name" => "patroni", "state" => "restarted"},         None),
            ("service",         dict! {"name" => "etcd3", "state" => "restarted"},           None),
            ("systemd",         dict! {"name" => "etcd", "state" => "stopped", "scope" => "user"}, None),
            ("systemd",         dict! {"daemon_reload" => true},                             None),
            ("command",         raw("systemctl restart etcd"),                               Some((DetectedEffect::Restart, false))),
            ("shell",           raw("systemctl stop etcd; mv a b; systemctl start etcd"),    Some((DetectedEffect::Restart, false))),
            ("shell",           raw("systemctl restart etcd; systemctl stop etcd"),          Some((DetectedEffect::Stop, false))),
            ("raw",             raw("systemctl --no-block restart etcd"),                    Some((DetectedEffect::Restart, true))),
            ("command",         dict! {"argv" => Value::list([Value::from("systemctl"), Value::from("stop"), Value::from("etcd")])}, Some((DetectedEffect::Stop, false))),
            ("command",         dict! {"cmd" => "reboot"},                                   Some((DetectedEffect::Restart, true))),
            ("command",         raw("systemctl restart 'etcd*'"),                            Some((DetectedEffect::Restart, false))),
            ("command",         raw("systemctl stop 'pat*'"),                                None),
            ("command",         raw("etcdctl member remove 1"),                              None),
            ("command",         raw("uptime"),                                               None),
            ("reboot",          Dict::new(),                                                 Some((DetectedEffect::Restart, false))),
            ("copy",            dict! {"dest" => "/etc/etcd/etcd.conf"},                     None),
            ("apt",             dict! {"name" => "etcd-server", "state" => "absent"},        Some((DetectedEffect::Stop, false))),
            ("package",         dict! {"name" => "curl, etcd", "state" => "absent"},         Some((DetectedEffect::Stop, false))),
            ("apt",             dict! {"name" => "etcd-client", "state" => "absent"},        None),
            ("apt",             dict! {"name" => "etcd-server", "state" => "present"},       None),
            ("apt",             dict! {"name" => "etcd-server=3.5.16-4"},                    Some((DetectedEffect::Restart, false))),
            ("apt",             dict! {"name" => "etcd-server", "state" => "latest"},        Some((DetectedEffect::Restart, false))),
            ("apt",             dict! {"name" => "curl", "state" => "latest"},               None),
            ("apt",             dict! {"upgrade" => "dist", "update_cache" => true},         Some((DetectedEffect::Restart, false))),
            ("apt",             dict! {"upgrade" => "no", "update_cache" => true},           None),
            ("apt",             dict! {"deb" => "/tmp/etcd-server_3.5.16-4_amd64.deb"},      Some((DetectedEffect::Restart, false))),
            ("dnf",             dict! {"name" => "*", "state" => "latest"},                  Some((DetectedEffect::Restart, false))),
            ("package",         dict! {"name" => Value::list([Value::from("curl"), Value::from("etcd")]), "state" => "latest"}, Some((DetectedEffect::Restart, false))),
            ("file",            dict! {"path" => "/data/etcd", "state" => "absent"},         Some((DetectedEffect::Stop, false))),
            ("file",            dict! {"path" => "/data", "state" => "absent"},              Some((DetectedEffect::Stop, false))),
            ("file",            dict! {"path" => "/data/etcd/member", "state" => "absent"},  Some((DetectedEffect::Stop, false))),
            ("file",            dict! {"path" => "/data/etcd/old.log", "state" => "absent"}, None),
            ("file",            dict! {"path" => "/data/etcd2", "state" => "absent"},        None),
            ("file",            dict! {"path" => "/data/etcd", "state" => "directory"},      None),
            ("shell",           raw("rm -rf /data/etcd/*"),                                  Some((DetectedEffect::Stop, false))),
            ("shell",           raw("rm -rf /tmp/build"),                                    None),
            ("shell",           raw("mv /data/etcd /data/old"),                              Some((DetectedEffect::Stop, false))),
            ("command",         raw("podman stop -t 5 etcd"),                                Some((DetectedEffect::Stop, false))),
            ("command",         raw("docker rm -f etcd-10"),                                 Some((DetectedEffect::Stop, false))),
            ("command",         raw("docker stop etcd-rolling-snapshots"),                   None),
            ("command",         raw("podman rm etcd-old"),                                   None),
            ("command",         raw("podman stop web"),                                      None),
            ("etcd_service",    dict! {"state" => "stopped"},                                Some((DetectedEffect::Stop, false))),
            ("etcd_service",    dict! {"state" => "restarted", "no_block" => true},          Some((DetectedEffect::Restart, true))),
            ("etcd_service",    dict! {"state" => "stopped", "process" => dict! {"runtime" => "podman", "name" => "etcd-force"}}, None),
            ("etcd_service",    dict! {"state" => "stopped", "process" => dict! {"runtime" => "docker", "name" => "etcd"}}, Some((DetectedEffect::Stop, false))),
            ("etcd_service",    dict! {"state" => "started"},                                Some((DetectedEffect::Start, false))),
        ];
        for (module, args, expected) in cases {
            assert_eq!(kind(module, args.clone(), "etcd"), expected, "{module} {args:?}");
        }
    }

    #[test]
    fn a_unit_of_another_name() {
        let restart = |name: &str| dict! {"name" => name, "state" => "restarted"};
        assert!(kind("service", restart("store"), "store.service").is_some());
        assert!(kind("service", restart("store"), "etcd").is_none());
        assert!(kind("service", restart("etcd"), "store").is_some(), "the usual name counts too");
    }

    #[test]
    fn unit_or_container_of_a_member_is_recognized() {
        let units = ["store".to_owned(), "docker".to_owned()];
        let kind = |text: &str| {
            combined_action(&of_module("shell", &dict! {"_raw_params" => text}), &units, &[])
                .map(|action| action.kind)
        };
        assert_eq!(kind("docker stop store"), Some(DetectedEffect::Stop), "a container of another name");
        assert_eq!(
            kind("systemctl restart docker"),
            Some(DetectedEffect::Restart),
            "it takes its containers along"
        );
        assert_eq!(kind("systemctl restart docker.socket"), None);
    }

    #[test]
    fn reboot_counts_as_stopping_the_member() {
        let both = of_module("shell", &dict! {"_raw_params" => "systemctl restart etcd; reboot"});
        assert_eq!(combined_action(&both, &[], &[]).map(|action| action.subject), Some(Subject::Host));
        let scheduled = of_module("command", &dict! {"_raw_params" => "shutdown -r +5"});
        assert!(combined_action(&scheduled, &[], &[]).is_some_and(|action| action.is_scheduled));
    }
}
