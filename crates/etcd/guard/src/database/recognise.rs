//! Recognises the tasks that may take an instance of PostgreSQL away, by their text.
//!
//! In: a module with rendered arguments. Out: its [`Action`]s, in their order.
//!
//! Not here: whether the host has such a unit, package or data directory ([`cost`](super::cost)).

use crate::recognise::{self, Subject};
use crate::shell::{self, DetectedAction, DetectedEffect};
use crate::words::{SimpleCommand, after_options, base, has_option};
use quorate_value::{Dict, Value, str_of};

/// A command without one of these words can concern an instance only as it concerns etcd: by a reboot, or an upgrade of all.
const SIGNS: [&str; 3] = ["patroni", "postgres", "pg_ctl"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Action {
    pub(super) kind: DetectedEffect,
    pub(super) target: Target,
    /// The task may end before it takes effect.
    pub(super) returns_early: bool,
    /// It takes effect at a later time.
    pub(super) is_scheduled: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Target {
    Host,
    /// A unit that may be Patroni's, as it is written.
    Patroni(String),
    /// A server, as the arguments of `server.sh` describe it.
    Server(Vec<String>),
    /// The words after `patronictl restart`.
    Members(Vec<String>),
    Packages(Upgrade),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Upgrade {
    /// The packages of Patroni and PostgreSQL that it names; empty for an upgrade of all.
    pub(super) names: Vec<String>,
    /// It reads the lists of the repositories first.
    pub(super) refreshes: bool,
    /// It also installs the version that the host has.
    pub(super) reinstalls: bool,
}

impl Action {
    fn new(kind: DetectedEffect, target: Target) -> Self {
        Self { kind, target, returns_early: false, is_scheduled: false }
    }

    /// The action on a unit or on the host, if that can concern an instance. A signal may be one for a reload.
    fn of(detected: &DetectedAction) -> Option<Self> {
        let target = match &detected.subject {
            _ if detected.kind == DetectedEffect::Kill => return None,
            Subject::Host => Target::Host,
            Subject::Unit(name) if name.contains("exporter") => return None,
            Subject::Unit(name) if name.contains("patroni") || is_unit(name, "patroni") => {
                Target::Patroni(name.clone())
            }
            Subject::Unit(name) if name.starts_with("postgres") && detected.kind != DetectedEffect::Start => {
                Target::Server(vec!["unit".into(), name.trim_end_matches(".service").into()])
            }
            _ => return None,
        };
        let DetectedAction { kind, returns_early, is_scheduled, .. } = *detected;
        Some(Self { kind, target, returns_early, is_scheduled })
    }
}

/// Whether a name or a pattern in a command means this unit.
pub(super) fn is_unit(named: &str, unit: &str) -> bool {
    let named = named.trim_end_matches(".service");
    named.find(['*', '?', '[']).map_or(named == unit, |at| unit.starts_with(&named[..at]))
}

/// Whether a package, its file or a pattern is Patroni's.
pub(super) fn is_patroni_package(name: &str) -> bool {
    base(name).starts_with("patroni") && !name.contains("-doc") && !name.contains("exporter")
}

/// The same for Patroni or the server, and not for a client or an extension.
pub(super) fn is_package(name: &str) -> bool {
    let stem = base(name).split(['=', ':', '_', '*']).next().unwrap_or_default();
    let is_server = stem.strip_prefix("postgresql").is_some_and(|rest| {
        let rest = rest.trim_start_matches(|c: char| c.is_ascii_digit() || matches!(c, '-' | '.'));
        matches!(rest, "" | "common") || rest.starts_with("server") && !rest.starts_with("server-dev")
    });
    is_server || is_patroni_package(name)
}

/// Whether a task may pause a cluster.
pub(super) fn may_pause(module: &str, args: &Dict) -> bool {
    let names_pause =
        || args.contains_key("pause") || args.values().any(|value| str_of(value).contains("pause"));
    (module.contains("patroni") || module == "uri" || recognise::runs_commands(module)) && names_pause()
}

pub(super) fn of_module(module: &str, args: &Dict) -> Vec<Action> {
    if recognise::installs_packages(module) {
        return Vec::from_iter(of_package_module(module, args));
    }
    if !recognise::runs_commands(module) {
        return recognise::of_module(module, args).iter().filter_map(Action::of).collect();
    }

    let text = recognise::command_line(args).or_else(|| args.get("argv").map(str_of)).unwrap_or_default();
    if !SIGNS.iter().any(|sign| text.contains(sign)) && !shell::may_have_effect(&text) {
        return Vec::new();
    }
    let commands = recognise::commands(args);
    commands.iter().filter(|it| !it.is_text).flat_map(|it| of_command(it, &text)).collect()
}

fn removal() -> Action {
    Action::new(DetectedEffect::Stop, Target::Patroni("patroni".into()))
}

fn of_package_module(module: &str, args: &Dict) -> Option<Action> {
    let flag = |name: &str| args.get(name).and_then(Value::to_bool_loose).unwrap_or(false);
    let (state, mut names) = (args.get("state").map(str_of), recognise::package_names(args));
    let is_latest = state.as_deref() == Some("latest");
    if matches!(state.as_deref(), Some("absent" | "removed" | "purged")) {
        return names.iter().any(|it| is_patroni_package(it)).then(removal);
    }
    if flag("download_only") {
        return None;
    }

    let has_version = |name: &str| {
        let is_of_rpm =
            name.split('-').skip(1).any(|part| part.starts_with(char::is_numeric) && part.contains('.'));
        name.contains(['=', '/', '_']) || is_of_rpm
    };
    let is_of_all = recognise::upgrades_all(args) || is_latest && names.iter().any(|it| it == "*");
    names.retain(|it| !is_of_all && is_package(it) && (is_latest || has_version(it)));
    let refreshes = flag("update_cache")
        || flag("update-cache")
        || module == "apt" && args.contains_key("cache_valid_time");
    (is_of_all || !names.is_empty()).then(|| {
        Action::new(
            DetectedEffect::Restart,
            Target::Packages(Upgrade { names, refreshes, reinstalls: false }),
        )
    })
}

/// `text` is the whole script.
fn of_command(simple: &SimpleCommand, text: &str) -> Vec<Action> {
    let (program, words) = simple.program();
    let has = |wanted: &[&str]| words.iter().any(|word| wanted.contains(&word.as_str()));
    // Patroni starts a server again that was stopped without it.
    let server = |words: Vec<String>| vec![Action::new(DetectedEffect::Restart, Target::Server(words))];
    match program {
        "pg_ctl" if has(&["stop", "restart"]) => server(vec!["directory".into(), data_directory(simple)]),
        "pg_ctlcluster" if has(&["stop", "restart"]) => {
            let name = after_options(words, &["-m", "--mode", "-o"]).iter();
            let name: Vec<&str> =
                name.map(String::as_str).take_while(|it| !["stop", "restart"].contains(it)).collect();
            server(vec!["cluster".into(), name.join("/").replacen('-', "/", usize::from(name.len() == 1))])
        }
        "patronictl" => {
            let rest = after_options(words, &["-c", "--config-file", "-d", "--dcs", "--dcs-url"]);
            let members = rest.split_first().filter(|(verb, _)| *verb == "restart");
            Vec::from_iter(
                members.map(|(_, rest)| Action::new(DetectedEffect::Restart, Target::Members(rest.to_vec()))),
            )
        }
        _ if shell::is_package_tool(program) => Vec::from_iter(of_package_tool(program, words, text)),
        // Unlike etcd, both can reload.
        _ if has(&["reload-or-restart", "try-reload-or-restart", "force-reload"]) => Vec::new(),
        _ => {
            let mut detected = Vec::new();
            shell::command(simple, false, &mut detected);
            let of = |it: DetectedAction| match &it.subject {
                Subject::Unit(name) if name.starts_with('$') && text.contains("patroni") => {
                    Action::of(&DetectedAction { subject: Subject::Unit("patroni".into()), ..it })
                }
                Subject::Packages(_) => {
                    let all = Upgrade { names: Vec::new(), refreshes: refreshes(text), reinstalls: false };
                    Some(Action::new(it.kind, Target::Packages(all)))
                }
                _ => Action::of(&it),
            };
            detected.into_iter().filter_map(of).collect()
        }
    }
}

fn refreshes(text: &str) -> bool {
    text.split(|c: char| c.is_whitespace() || c == ';').any(|word| word == "update")
}

fn of_package_tool(tool: &str, words: &[String], text: &str) -> Option<Action> {
    if shell::is_dry_run(words) {
        return None;
    }
    if shell::removes(tool, words) {
        return words.iter().any(|it| is_patroni_package(it)).then(removal);
    }
    shell::upgrades(tool, words, is_package)?;

    let is_of_files = matches!(tool, "dpkg" | "rpm");
    let may_be_one = |word: &&String| is_package(word) || is_of_files && word.contains(['*', '$']);
    let upgrade = Upgrade {
        names: words.iter().filter(may_be_one).cloned().collect(),
        refreshes: refreshes(text),
        reinstalls: tool == "dpkg"
            || words.iter().any(|it| it == "reinstall")
            || has_option(words, &[], "reinstall"),
    };
    Some(Action::new(DetectedEffect::Restart, Target::Packages(upgrade)))
}

/// The data directory of `pg_ctl`; empty if only the host knows it.
fn data_directory(simple: &SimpleCommand) -> String {
    let given = simple.words.iter().enumerate().find_map(|(at, word)| match word.as_str() {
        "-D" | "--pgdata" => simple.words.get(at + 1).map(String::as_str),
        word => word.strip_prefix("--pgdata=").or_else(|| word.strip_prefix("-D")),
    });
    let set = simple.assignments.iter().find(|(name, _)| name == "PGDATA").map(|(_, path)| path.as_str());
    given.or(set).filter(|path| path.starts_with('/') && !path.contains('$')).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    fn describe(module: &str, args: &Dict) -> String {
        let one = |action: &Action| {
            let target = match &action.target {
                Target::Host => "host".to_owned(),
                Target::Patroni(unit) => unit.clone(),
                Target::Server(words) => words.join(" ").trim_end().to_owned(),
                Target::Members(words) => format!("members {}", words.join(" ")),
                Target::Packages(Upgrade { names, refreshes, reinstalls }) => {
                    let (fresh, again) =
                        (if *refreshes { " fresh" } else { "" }, if *reinstalls { " again" } else { "" });
                    format!("[{}]{fresh}{again}", names.join(" "))
                }
            };
            format!("{:?} {target}", action.kind)
        };
        of_module(module, args).iter().map(one).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn module_for_patroni_pauses_only_if_its_arguments_say_so() {
        assert!(may_pause("patroni_cluster", &dict! {"state" => "paused"}));
        assert!(may_pause("patroni_config", &dict! {"pause" => true}));
        assert!(!may_pause("patroni_info", &dict! {"name" => "pg-test"}));
    }

    #[test]
    fn commands_that_may_take_an_instance_away_are_recognised() {
        #[rustfmt::skip] // read in columns
        let cases = [
            ("systemctl restart patroni vip-manager",               "Restart patroni"),
            ("sudo service patroni stop; service patroni start",    "Stop patroni, Start patroni"),
            ("for it in chrony patroni; do systemctl stop $it; done", "Stop patroni"),
            ("systemctl restart 'pat*'",                            "Restart pat*"),
            ("systemctl restart postgresql@15-main.service",        "Restart unit postgresql@15-main"),
            ("sleep 2 && reboot",                                   "Restart host"),
            ("/usr/pgsql/bin/pg_ctl -D /pg/data stop -m fast",      "Restart directory /pg/data"),
            ("su postgres -c 'pg_ctl restart -D $PGDATA'",          "Restart directory"),
            ("pg_ctlcluster 15 main restart",                       "Restart cluster 15/main"),
            ("pg_ctlcluster 15-main stop",                          "Restart cluster 15/main"),
            ("patronictl -c /etc/p.yml restart db db-1 --force",    "Restart members db db-1 --force"),
            ("apt-get update; apt-get -o Dpkg::Use-Pty=0 -y upgrade", "Restart [] fresh"),
            ("apt-get install --reinstall -y jq patroni",           "Restart [patroni] again"),
            ("dnf update -y postgresql15-server",                   "Restart [postgresql15-server] fresh"),
            ("dpkg -i /tmp/*.deb",                                  "Restart [/tmp/*.deb] again"),
            ("unattended-upgrade",                                  "Restart []"),
            ("apt-get purge patroni",                               "Stop patroni"),
        ];
        for (text, expected) in cases {
            assert_eq!(describe("shell", &dict! {"cmd" => text}), expected, "{text}");
        }
    }

    #[test]
    fn harmless_commands_lead_to_no_question() {
        for text in [
            "systemctl reload patroni; systemctl status patroni; systemctl reload-or-restart patroni",
            "systemctl kill -s HUP patroni; systemctl restart nginx postgres_exporter",
            "patronictl -c /etc/restart list; patronictl pause; pg_ctl -D /pg/data reload",
            "psql -U postgres -c 'select 1'; echo systemctl restart patroni",
            "cat >/usr/local/bin/again <<END\nsystemctl restart patroni\nEND",
            "apt-get update; apt-get -s upgrade; apt-get install postgresql-client-15 postgresql-15-repack",
        ] {
            assert_eq!(describe("shell", &dict! {"cmd" => text}), "", "{text}");
        }
    }

    #[test]
    fn modules_count_only_if_they_may_restart_or_replace_a_program() {
        let package = |name: &str, state: &str| dict! {"name" => name, "state" => state};
        #[rustfmt::skip] // read in columns
        let cases = [
            ("service", package("patroni", "restarted"),                   "Restart patroni"),
            ("service", package("patroni", "reloaded"),                    ""),
            ("service", package("postgresql", "started"),                  ""),
            ("reboot",  Dict::new(),                                       "Restart host"),
            ("apt",     dict! {"upgrade" => "dist", "update_cache" => true}, "Restart [] fresh"),
            ("dnf",     package("*", "latest"),                            "Restart []"),
            ("apt",     package("curl, postgresql-15", "latest"),          "Restart [postgresql-15]"),
            ("apt",     package("patroni=3.0.2-1", "present"),             "Restart [patroni=3.0.2-1]"),
            ("dnf",     package("patroni-4.0.4", "present"),               "Restart [patroni-4.0.4]"),
            ("apt",     package("patroni, postgresql-15", "present"),      ""),
            ("apt",     package("postgresql-server-dev-15", "latest"),     ""),
            ("apt",     package("etcd-server", "absent"),                  ""),
            ("copy",    dict! {"dest" => "/etc/patroni/config.yml"},       ""),
        ];
        for (module, args, expected) in cases {
            assert_eq!(describe(module, &args), expected, "{module} {args:?}");
        }
    }
}
