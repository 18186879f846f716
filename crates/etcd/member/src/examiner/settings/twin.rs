//! Asks systemd what it would give the next start of a unit.
//!
//! In: the unit's lines. Out: a process with its words, variables, user, credentials and view of the files.
//!
//! The twin is a unit in `/run` with those lines. Its program is a shell that only sleeps, and has the unit's command as
//! arguments. systemd reads a new unit without a reload, so the real one stays as it is loaded.
//!
//! **Invariant:** no program of the unit runs, and the twin has no line by which systemd creates, deletes or hands over a
//! directory of the member.

use super::unit::{Line, Shown};
use crate::examiner::process::{Process, answer, entries, file_name, output};
use crate::examiner::shared::unit_properties;
use quorate_module::Ctx;
use quorate_module::files::{self, WantedAttributes};
use rustix::process::{Pid, Signal, kill_process};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

/// The beginning of the names of twins.
pub(crate) const PREFIX: &str = "quorate-twin-";
const FOLDER: &str = "/run/systemd/system";
const PATIENCE: Duration = Duration::from_secs(15);
const HEAD: &str = "[Unit]\nDescription=Quorate's look at the settings of a unit\nDefaultDependencies=no\n\
    CollectMode=inactive-or-failed\n[Service]\nLogLevelMax=notice\n";
/// The words before those of the unit's command. If its helper is killed, it ends by itself.
const SHELL: [&str; 4] = ["/bin/sh", "-c", "'/bin/sleep 120; :'", "twin"];

const OF_VARIABLES: [&str; 4] = ["Environment", "EnvironmentFile", "PassEnvironment", "UnsetEnvironment"];
const OF_USER: [&str; 3] = ["User", "Group", "SupplementaryGroups"];
/// The beginnings of the keys that decide which files a process has.
const OF_FILES: [&str; 11] = [
    "WorkingDirectory",
    "LoadCredential",
    "SetCredential",
    "ImportCredential",
    "ProtectSystem",
    "ProtectHome",
    "PrivateTmp",
    "ReadOnly",
    "ReadWrite",
    "Inaccessible",
    "TemporaryFileSystem",
];
/// The directories that systemd creates for a unit: the key, the variable, and where.
const DIRECTORIES: [(&str, &str, &str); 4] = [
    ("StateDirectory", "STATE_DIRECTORY", "/var/lib"),
    ("LogsDirectory", "LOGS_DIRECTORY", "/var/log"),
    ("CacheDirectory", "CACHE_DIRECTORY", "/var/cache"),
    ("RuntimeDirectory", "RUNTIME_DIRECTORY", "/run"),
];
/// Parts of systemd's messages about a failure that the unit would have, too.
const REFUSALS: [&str; 8] = [
    "Failed to load environment files",
    "fatal error",
    "Refusing",
    "/CHDIR",
    "/USER",
    "/GROUP",
    "/NAMESPACE",
    "/CREDENTIALS",
];

/// It ends when this is dropped.
#[derive(Debug)]
pub(crate) struct Twin {
    name: String,
    unit: String,
    pub(crate) process: Process,
    pub(super) environment_files: Vec<String>,
    /// Those that systemd would create for the unit's user.
    pub(crate) directories: Vec<PathBuf>,
    /// False if it has only the unit's command and variables, since systemd has not started it with more.
    pub(crate) is_whole: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Asked {
    pub(crate) twin: Option<Twin>,
    /// systemd's words, if it would not start the unit.
    pub(crate) refusal: Option<String>,
}

/// `texts` replace those of files with variables. Nothing is known without root.
pub(super) fn ask(ctx: &Ctx, unit: &str, lines: &[Line], texts: &BTreeMap<String, String>) -> Asked {
    let unit = unit.trim_end_matches(".service");
    let question =
        Question { ctx, unit, lines: lines.iter().filter(|line| line.is_of_service).collect(), texts };
    let has_one_command = !question.last("ExecStart").is_empty() && question.last("Type") != "oneshot";
    if !has_one_command || !rustix::process::geteuid().is_root() || !Path::new(FOLDER).is_dir() {
        return Asked::default();
    }

    match question.start(true) {
        Ok(twin) => Asked { twin: Some(twin), refusal: None },
        Err(refusal) => Asked { twin: question.start(false).ok(), refusal },
    }
}

struct Question<'a> {
    ctx: &'a Ctx,
    unit: &'a str,
    lines: Vec<&'a Line>,
    texts: &'a BTreeMap<String, String>,
}

impl Question<'_> {
    fn last(&self, key: &str) -> &str {
        self.lines.iter().rfind(|line| line.key == key).map_or("", |line| line.value.trim())
    }

    fn start(&self, is_whole: bool) -> Result<Twin, Option<String>> {
        let mut text = self.text(is_whole);
        let mut file = UnitFile::new(&text).ok_or(None)?;
        let shown = unit_properties(self.ctx, &file.name, &["EnvironmentFiles"]).unwrap_or_default();
        let named = Shown(&shown).environment_files();

        let mut copies = Vec::new();
        if !is_whole || named.iter().any(|(path, _)| self.texts.contains_key(path)) {
            text += "EnvironmentFile=\n";
            for (path, is_optional) in &named {
                let copy = self
                    .texts
                    .get(path)
                    .map(|text| UnitFile::ending_with("env", text).ok_or(None))
                    .transpose()?;
                let path = copy.as_ref().map_or(path, |copy| &copy.path).replace('%', "%%");
                text +=
                    &format!("EnvironmentFile={}{path}\n", if *is_optional || !is_whole { "-" } else { "" });
                copies.extend(copy);
            }
            file = UnitFile::new(&text).ok_or(None)?;
        }

        let Some(process) = self.run(&file.name) else {
            let refusal = self.refusal(&file, &named);
            output(self.ctx, &["systemctl", "stop", "--no-block", "--", &file.name]);
            return Err(refusal);
        };
        Ok(Twin {
            name: file.name.clone(),
            unit: self.unit.to_owned(),
            process,
            environment_files: named.into_iter().map(|(path, _)| path).collect(),
            directories: DIRECTORIES
                .iter()
                .flat_map(|(key, _, top)| self.directories(key, top))
                .map(PathBuf::from)
                .collect(),
            is_whole,
        })
    }

    fn directories(&self, key: &str, top: &str) -> Vec<String> {
        let names =
            self.lines.iter().filter(|line| line.key == key).flat_map(|line| line.value.split_whitespace());
        names.map(|name| format!("{top}/{}", with_name(name, self.unit))).collect()
    }

    fn text(&self, is_whole: bool) -> String {
        let mut text = HEAD.to_owned();
        let mut created = Vec::new();
        for (key, variable, top) in DIRECTORIES {
            let paths = self.directories(key, top);
            if !paths.is_empty() {
                text += &format!("Environment={variable}={}\n", paths.join(":"));
            }
            created.extend(paths);
        }

        // The twin would get another dynamic user, which cannot read the member's files.
        let is_dynamic = quorate_settings::is_true(self.last("DynamicUser"));
        for Line { key, value, .. } in &self.lines {
            let value = with_name(value, self.unit);
            let is_of_files = OF_FILES.iter().any(|start| key.starts_with(start))
                && !created.iter().any(|path| value.contains(path) && !Path::new(path).exists());
            let is_of_process = is_of_files
                || OF_USER.contains(&key.as_str()) && !is_dynamic
                || key.starts_with("Bind") && has_its_mount_points(&value);

            if key == "ExecStart" {
                text += &format!("ExecStart={}\n", behind_shell(&value));
            } else if OF_VARIABLES.contains(&key.as_str()) || is_whole && is_of_process {
                text += &format!("{key}={value}\n");
            }
        }
        if is_dynamic && is_whole {
            text += "ProtectSystem=strict\nPrivateTmp=yes\n";
        }
        text
    }

    /// Starts a twin, and waits until systemd has handed it to the shell.
    fn run(&self, name: &str) -> Option<Process> {
        answer(self.ctx, &["systemctl", "start", "--", name]).seen()?;
        let process =
            Process(Shown(&unit_properties(self.ctx, name, &["MainPID"])?).value("MainPID").parse().ok()?);

        let began = Instant::now();
        while process.words("cmdline").get(3).is_none_or(|word| word != SHELL[3])
            || process.words("environ").is_empty()
        {
            process.ticks()?;
            (began.elapsed() < PATIENCE).then_some(())?;
            self.ctx.sleep(Duration::from_millis(2)).ok()?;
        }
        Some(process)
    }

    fn refusal(&self, file: &UnitFile, named: &[(String, bool)]) -> Option<String> {
        output(self.ctx, &["journalctl", "--sync"]);
        let log = answer(self.ctx, &["journalctl", "--unit", &file.name, "--since=-1min", "-q", "-o", "cat"])
            .into_seen()?;
        let last = log.lines().position(|line| REFUSALS.iter().any(|part| line.contains(part)))?;

        // The places in these lines are the twin's, and a command that they quote may have secrets.
        let mut words: Vec<String> = Vec::new();
        for line in log.lines().take(last + 1).filter(|line| !line.contains("Failed at step")) {
            let Some((_, message)) = line.split_once(": ").filter(|(place, _)| place.contains(&file.name))
            else {
                continue;
            };
            let message =
                message.split([',', '"']).next().filter(|_| line.starts_with('/')).unwrap_or(message);
            if !message.contains("gnoring") && !words.iter().any(|earlier| earlier == message) {
                words.push(message.to_owned());
            }
        }
        let missing = named.iter().filter(|(path, is_optional)| !is_optional && !Path::new(path).exists());
        words.extend(missing.map(|(path, _)| format!("{path} is missing")));
        for (step, key) in [("/USER", "User"), ("/GROUP", "Group"), ("/CHDIR", "WorkingDirectory")] {
            words.extend(log.contains(step).then(|| format!("it has {key}={}", self.last(key))));
        }
        Some(format!("systemd does not start its unit: {}", words.join("; ")))
    }
}

/// systemd would create those that are missing.
fn has_its_mount_points(binds: &str) -> bool {
    binds
        .split_whitespace()
        .filter_map(|bind| bind.split(':').nth(1))
        .all(|path| Path::new(path.trim_matches('"')).exists())
}

/// A command as the arguments of [`SHELL`]. It keeps the prefixes that concern variables and privileges.
fn behind_shell(command: &str) -> String {
    let rest = command.trim_start_matches(['-', '@', ':', '+', '!']);
    let prefixes = &command[..command.len() - rest.len()];
    if rest.trim().is_empty() {
        return String::new();
    }

    // After `@`, the second word is the name of the process.
    let mut words: Vec<&str> = rest.splitn(3, ' ').collect();
    if prefixes.contains('@') && words.len() > 1 {
        words.remove(1);
    }
    format!("{}{} {}", prefixes.replace(['-', '@'], ""), SHELL.join(" "), words.join(" "))
}

/// Replaces the specifiers for the unit's name, since the twin has another one.
fn with_name(value: &str, unit: &str) -> String {
    let (prefix, instance) = unit.split_once('@').unwrap_or((unit, ""));
    let (whole, unescaped) = (format!("{unit}.service"), instance.replace('-', "/"));
    let last = prefix.rsplit('-').next().unwrap_or(prefix);
    let names = [
        ("%n", &*whole),
        ("%N", unit),
        ("%p", prefix),
        ("%P", prefix),
        ("%i", instance),
        ("%I", &unescaped),
        ("%j", last),
    ];

    let replaced = |part: &str| {
        names.iter().fold(part.to_owned(), |text, (specifier, name)| text.replace(specifier, name))
    };
    value.split("%%").map(replaced).collect::<Vec<_>>().join("%%")
}

/// A file for systemd, which is deleted when this is dropped.
struct UnitFile {
    name: String,
    path: String,
}

impl UnitFile {
    fn new(text: &str) -> Option<Self> {
        Self::ending_with("service", text)
    }

    fn ending_with(extension: &str, text: &str) -> Option<Self> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let is_abandoned = |path: &PathBuf| {
            let name = file_name(path);
            let helper = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').next());
            helper.is_some_and(|pid| !Path::new("/proc").join(pid).exists())
        };
        for path in entries(FOLDER).into_iter().filter(is_abandoned) {
            std::fs::remove_file(path).ok();
        }

        // systemd notices a new file by the time of its folder, which may advance only with a tick of the kernel.
        std::thread::sleep(Duration::from_millis(10));
        let name =
            format!("{PREFIX}{}-{}.{extension}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed));
        let path = format!("{FOLDER}/{name}");
        // Each user can ask systemd for the lines of a unit, and it warns of a closed one.
        let mode = if extension == "service" && !text.contains("SetCredential") { "0644" } else { "0600" };
        files::write(
            &path,
            text.as_bytes(),
            &WantedAttributes { mode: Some(mode.into()), ..WantedAttributes::default() },
        )
        .ok()?;
        Some(Self { name, path })
    }
}

impl Drop for UnitFile {
    fn drop(&mut self) {
        std::fs::remove_file(&self.path).ok();
    }
}

impl Twin {
    /// The paths of its credentials have its name.
    fn as_of_unit(&self, file: &str) -> Vec<String> {
        let service = format!("{}.service", self.unit);
        self.process.words(file).iter().map(|word| word.replace(&self.name, &service)).collect()
    }

    pub(super) fn command(&self) -> Vec<String> {
        self.as_of_unit("cmdline").into_iter().skip(SHELL.len()).collect()
    }

    /// As `NAME=value`.
    pub(super) fn variables(&self) -> Vec<String> {
        self.as_of_unit("environ")
    }

    /// Where this process finds what the unit's process would have at a path.
    pub(crate) fn view(&self, path: &Path) -> PathBuf {
        let path = match path.strip_prefix(format!("/run/credentials/{}.service", self.unit)) {
            Ok(name) => Path::new("/run/credentials").join(&self.name).join(name),
            Err(_) => path.canonicalize().unwrap_or_else(|_| path.to_owned()),
        };
        format!("/proc/{}/root{}", self.process.0, path.display()).into()
    }
}

impl Drop for Twin {
    fn drop(&mut self) {
        let is_there = self.process.unit().is_some_and(|unit| unit.starts_with(PREFIX));
        if let Some(pid) = i32::try_from(self.process.0).ok().and_then(Pid::from_raw).filter(|_| is_there) {
            kill_process(pid, Signal::TERM).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_becomes_arguments_and_keeps_the_name_of_its_unit() {
        assert_eq!(
            behind_shell(&with_name("-+@/bin/%p other --name=%i-%H-%%i", "etcd@a")),
            "+/bin/sh -c '/bin/sleep 120; :' twin /bin/etcd --name=a-%H-%%i"
        );
    }
}
