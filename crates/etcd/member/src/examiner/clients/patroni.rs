//! Finds each Patroni of a host, by its process or else by its configuration, and its PostgreSQL.

use super::is_ours;
use super::service::{self, Launch};
use crate::examiner::network::{LISTENING, sockets};
use crate::examiner::process::known_text;
use crate::examiner::{Process, now, output, text};
use quorate_host::Unread;
use quorate_host::clients::{Patroni, Postgres, Secret};
use quorate_module::Ctx;
use quorate_postgres_host::{Found, Login};
use quorate_system::glob::glob;
use quorate_system::process::is_executable;
use quorate_value::{FileId, Value, str_of};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use zeroize::Zeroizing;

/// The configuration that `pgsql.yml` writes.
pub(super) const OURS: &str = "/etc/patroni/config.yml";
/// Where a stopped one may have its configuration.
const USUAL: [&str; 4] = [OURS, "/etc/patroni/*.yml", "/etc/patroni/*.yaml", "/etc/patroni.yml"];
/// What it logs while it waits for etcd.
const WAITING: [&str; 3] = ["waiting on etcd", "list of machines", "not get cluster from dcs"];
/// What it logs if etcd does not serve it.
const COMPLAINTS: [&str; 4] = ["password not set", "list of machines", "Request to server", "CommonName"];

/// The last error in a log with which Patroni ends, unless it has worked after that.
fn fatal_error(log: &str) -> Option<&str> {
    let last = log.lines().rfind(|line| {
        ["CRITICAL: ", "PatroniFatalException: ", "Lock owner", "no action", "bootstrap"]
            .iter()
            .any(|it| line.contains(it))
    });
    Some(last?.split_once("CRITICAL: ").or(last?.split_once("PatroniFatalException: "))?.1)
}

pub(super) fn find(ctx: &Ctx, processes: &[Process]) -> Result<Vec<Patroni>, Unread> {
    let (mut all, mut without_unit) = (Vec::new(), Vec::new());
    if is_ours(OURS) {
        all.push(describe(ctx, OURS, Some("patroni"), None)?);
    }
    for process in processes {
        let Some((program, config)) = invocation(&process.words("cmdline"), &process.link("cwd")) else {
            continue;
        };
        let Some(unit) = service::unit_of(ctx, *process) else {
            without_unit.push(config);
            continue;
        };
        let is_same = |other: &Patroni| {
            other.config == config
                && (!config.is_empty() || other.service.as_ref().is_some_and(|it| it.unit == unit))
        };
        if (Path::new(&config).exists() || !variables_of(*process).is_empty()) && !all.iter().any(is_same) {
            all.push(describe(ctx, &config, Some(&unit), program.parent())?);
        }
    }
    let uses_etcd = |path: &PathBuf| {
        !path.ends_with("dcs.yml")
            && Zeroizing::new(text(path))
                .lines()
                .any(|line| line.starts_with("etcd:") || line.starts_with("etcd3:"))
    };
    if all.is_empty()
        && let Some(config) = USUAL.iter().flat_map(|pattern| glob(pattern, None)).find(uses_etcd)
    {
        let config = config.display().to_string();
        all.push(describe(ctx, &config, (!without_unit.contains(&config)).then_some("patroni"), None)?);
    }
    Ok(all)
}

fn is_patroni(word: &str) -> bool {
    matches!(word.rsplit('/').next(), Some("patroni" | "patroni.py"))
}

/// The program and the configuration in a command of Patroni, which may begin with its interpreter.
fn invocation(words: &[String], directory: &str) -> Option<(PathBuf, String)> {
    let words: Vec<&String> = words.iter().filter(|word| !word.starts_with('-')).collect();
    let program = words.iter().take(2).find(|word| is_patroni(word))?;
    let config = words.last().filter(|last| *last != program).map(|last| Path::new(directory).join(last));
    Some((PathBuf::from(program), config.map_or_default(|path| path.display().to_string())))
}

pub(super) fn take_from_unit(ctx: &Ctx, found: &mut Patroni) -> Result<(), Unread> {
    let Some(service) = &found.service else { return Ok(()) };
    let launch = Launch::of_unit(ctx, &service.unit);
    if let Some((_, config)) = invocation(&launch.words, &launch.directory) {
        (found.texts, found.environment) = (texts(&config)?, variables(&launch.variables));
        (found.paths, found.config) = (paths(&config), config);
    }
    Ok(())
}

fn variables_of(process: Process) -> Secret {
    variables(&Launch::of_process(process).variables)
}

fn variables(all: &[String]) -> Secret {
    let own = all.iter().filter(|it| it.starts_with("PATRONI_")).map(String::as_str);

    // Its PostgreSQL inherits these. Their names are enough.
    let of_libpq =
        all.iter().filter(|it| it.starts_with("PG")).filter_map(|it| it.split_inclusive('=').next());
    own.chain(of_libpq).flat_map(|it| [it, "\0"]).collect::<String>().into()
}

fn texts(config: &str) -> Result<Vec<Secret>, Unread> {
    service::files(config).into_iter().map(|path| known_text(path).map(Secret::from)).collect()
}

fn paths(config: &str) -> Vec<String> {
    service::files(config).iter().map(|path| path.display().to_string()).collect()
}

/// `programs` is the directory of the running one.
fn describe(ctx: &Ctx, config: &str, unit: Option<&str>, programs: Option<&Path>) -> Result<Patroni, Unread> {
    let texts = texts(config)?;
    let beside =
        programs.map(|folder| folder.join("patronictl")).filter(|it| it.is_absolute() && is_executable(it));
    let patronictl = beside.map(|path| path.display().to_string()).or_else(|| ctx.which("patronictl"));
    let service = unit.map(|unit| service::describe(ctx, unit, config)).transpose()?;
    let main = service.as_ref().and_then(|it| it.pid).map(|pid| Process(pid.into()));
    let launch = unit.filter(|_| main.is_some() || !is_ours(config)).map(|unit| Launch::of(ctx, unit, main));
    let environment = launch.map_or_default(|it| variables(&it.variables));
    let log = main.and_then(|it| {
        output(ctx, &["journalctl", "-q", "-o", "cat", "-n", "8", &format!("_PID={}", it.0)]).into_seen()
    });
    let (log, is_ours) = (log.unwrap_or_default(), is_ours(config));
    let waits = main.is_some_and(|main| waits(main, &log));
    let complaint = log.lines().rfind(|line| COMPLAINTS.iter().any(|words| line.contains(words)));
    let asked = service.as_ref().zip(patronictl.as_ref()).filter(|_| waits || main.is_none());
    let postgres = postgres(&texts, &environment);
    let receives = postgres.database.seen().is_some_and(|view| view.receives);
    let idle = unit.filter(|_| main.is_none() || !(postgres.is_primary || receives));
    let earlier = idle
        .and_then(|unit| output(ctx, &["journalctl", "-q", "-o", "cat", "-n", "20", "-u", unit]).into_seen());
    Ok(Patroni {
        fatal: earlier.as_deref().and_then(fatal_error).map(str::to_owned),
        config: config.to_owned(),
        paths: paths(config),
        is_ours,
        waits,
        error: complaint.filter(|_| waits || !is_ours).map(str::to_owned),
        release: asked.and_then(|(it, ctl)| release(ctx, it.user.as_deref(), ctl)).unwrap_or_default(),
        has_pause_file: Path::new(&format!("{config}.paused")).exists(),
        certified: std::fs::metadata("/etc/patroni/tls/patroni.crt")
            .ok()
            .filter(|_| is_ours)
            .map(|it| it.mtime()),
        is_frozen: main.is_some_and(Process::is_frozen),
        has_watchdog: main.and_then(has_watchdog),
        postgres,
        texts,
        environment,
        service,
        patronictl,
    })
}

/// Only the names of its open files are read, since opening a watchdog would arm it.
fn has_watchdog(main: Process) -> Option<bool> {
    let files = main.open_files();
    (!files.is_empty()).then(|| files.iter().any(|(_, file)| file.starts_with("/dev/watchdog")))
}

/// Patroni opens its REST API only after etcd has answered. Without a sign in its log, it gets 30 s for that.
fn waits(main: Process, log: &str) -> bool {
    let is_late = || main.started().is_some_and(|started| now() as i64 - started > 30);
    main.words("cmdline").iter().any(|word| is_patroni(word))
        && !main.link("fd/1").is_empty()
        && sockets(LISTENING, &[main]).iter().all(|socket| socket.owner.is_none())
        && (WAITING.iter().any(|words| log.contains(words)) || is_late())
}

/// The interpreter of patronictl answers much sooner than patronictl itself.
fn release(ctx: &Ctx, user: Option<&str>, patronictl: &str) -> Option<String> {
    let run = |words: &[&str]| {
        let command = ctx.command(["runuser", "-u", user.unwrap_or("root"), "--", "timeout", "3"]);
        let output =
            ctx.run(&command.args(words.iter().copied()).directory("/").timeout(Duration::from_secs(6)));
        output
            .ok()
            .filter(quorate_system::process::Output::ok)?
            .stdout_text()
            .split_whitespace()
            .last()
            .map(str::to_owned)
    };
    let script = text(patronictl);
    let by_interpreter = || {
        let words = script.lines().next()?.strip_prefix("#!")?.split_whitespace();
        run(&words
            .chain(["-c", "from patroni.version import __version__ as it; print(it)"])
            .collect::<Vec<_>>())
    };
    by_interpreter().or_else(|| run(&[patronictl, "version"]))
}

/// The PostgreSQL that these files and variables of a Patroni name.
fn postgres(texts: &[Secret], environment: &str) -> Postgres {
    let parse = |text: &Secret| Some(quorate_yaml::parse(text, FileId::default()).ok()?.root.to_value());
    let files: Vec<Value> = texts.iter().filter_map(parse).collect();
    let setting = |variable: &str, path: &str| {
        let given = environment.split('\0').find_map(|pair| pair.strip_prefix(variable)?.strip_prefix('='));
        let in_file = |file: &Value| {
            let value = path.split('.').try_fold(file.get("postgresql")?, |value, name| value.get(name))?;
            (!value.is_null()).then(|| str_of(value))
        };
        let value = given.filter(|value| !value.is_empty()).map(str::to_owned);
        value.or_else(|| files.iter().rev().find_map(in_file)).filter(|value| !value.is_empty())
    };
    let Some(data) = setting("PATRONI_POSTGRESQL_DATA_DIR", "data_dir") else { return Postgres::default() };

    let folder = setting("PATRONI_POSTGRESQL_CONFIG_DIR", "config_dir");
    let user = setting("PATRONI_SUPERUSER_USERNAME", "authentication.superuser.username");
    let password =
        setting("PATRONI_SUPERUSER_PASSWORD", "authentication.superuser.password").map(Secret::from);
    let login = Login { user: user.as_deref(), password: password.as_deref() };
    let Found { database, runs, is_primary } =
        quorate_postgres_host::read(Path::new(&data), Path::new(folder.as_ref().unwrap_or(&data)), &login);
    let settings = text(Path::new(&data).join("patroni.dynamic.json")).into();
    Postgres { data, database, settings, runs, is_primary }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fatal_error_counts_until_patroni_works_again() {
        let log =
            "INFO: Lock owner: a; I am b\n12:00 CRITICAL: system ID mismatch\npatroni.service: Failed\n";
        assert_eq!(fatal_error(log), Some("system ID mismatch"));
        assert_eq!(fatal_error(&format!("{log}INFO: trying to bootstrap from leader 'a'")), None);
    }

    #[test]
    fn configuration_is_the_last_word_of_a_command_of_patroni() {
        let config = |command: &str| {
            invocation(&command.split(' ').map(str::to_owned).collect::<Vec<_>>(), "/w")
                .map(|(_, config)| config)
        };
        assert_eq!(config("/usr/bin/python3 -u /v/bin/patroni /etc/p.yml").as_deref(), Some("/etc/p.yml"));
        assert_eq!(config("python3 patroni.py p.yml").as_deref(), Some("/w/p.yml"));
        assert_eq!(config("/usr/bin/patroni").as_deref(), Some(""));
        assert_eq!(config("sudo -u postgres patroni p.yml"), None);
    }

    #[test]
    fn stopped_database_has_its_identifier_and_no_role() {
        let dir = tempfile::tempdir().unwrap();
        let config = format!("postgresql:\n  data_dir: '{}' # here\n", dir.path().display());
        std::fs::create_dir(dir.path().join("global")).unwrap();
        std::fs::write(dir.path().join("global/pg_control"), 7_u64.to_ne_bytes()).unwrap();
        let found = || postgres(&[config.clone().into()], "");
        assert_eq!((found().database.identifier, found().is_primary), (Some(7), false));
        std::fs::write(dir.path().join("postmaster.pid"), format!("{}\n", std::process::id())).unwrap();
        assert!(found().is_primary);
        std::fs::write(dir.path().join("standby.signal"), "").unwrap();
        assert!(!found().is_primary);
    }
}
