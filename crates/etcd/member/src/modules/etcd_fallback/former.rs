//! What a process of etcd runs with, and the drop-in that starts another one with the same.

use crate::examiner::files::newer;
use crate::examiner::installation::{file_of_process, is_member, variables};
use crate::examiner::process::Process;
use quorate_settings::{Settings, from_command, readable_part};
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, chown};
use std::path::{Path, PathBuf};

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Former {
    pub(super) pid: i64,
    /// When it started, in the kernel's ticks. That tells it from a later process with its ID.
    began: String,
    /// With the whole path of its program.
    words: Vec<String>,
    variables: Vec<(String, String)>,
    directory: String,
    owner: (u32, u32),
    /// The text of its configuration file at its start, if it has one, and that is known.
    configuration: Option<String>,
    /// To its next start.
    pub(super) differences: Vec<String>,
    /// A way back has started it.
    pub(super) is_fallback: bool,
}

/// It ends with the process, at the next boot.
fn record(unit: &str) -> PathBuf {
    format!("/run/quorate-{unit}.former").into()
}

fn began(process: Process) -> Option<String> {
    process.stat().get(19).cloned()
}

impl Former {
    pub(super) fn of_running(unit: &str) -> Option<Self> {
        let process =
            Process::all().into_iter().find(|it| is_member(*it) && it.unit().as_deref() == Some(unit))?;
        if let Some(noted) = Self::load(unit).filter(Self::still_runs) {
            return Some(noted);
        }

        let mut words = process.words("cmdline");
        process.link("exe").trim_end_matches(" (deleted)").clone_into(words.first_mut()?);
        let owner = fs::metadata(format!("/proc/{}", process.0)).ok()?;
        let mut former = Self {
            pid: process.0,
            began: began(process)?,
            words,
            variables: variables(process),
            directory: process.link("cwd"),
            owner: (owner.uid(), owner.gid()),
            ..Self::default()
        };

        let file = former.launched().get("config-file").map(|path| file_of_process(process.0, path));
        let unchanged = file.filter(|path| newer([path].into_iter(), process).is_empty());
        former.configuration = unchanged.and_then(|path| fs::read_to_string(path).ok());
        Some(former)
    }

    pub(super) fn load(unit: &str) -> Option<Self> {
        serde_json::from_slice(&fs::read(record(unit)).ok()?).ok()
    }

    pub(super) fn store(&self, unit: &str) -> io::Result<()> {
        write(&record(unit), &serde_json::to_string(self)?, 0o600)
    }

    pub(super) fn forget(unit: &str) {
        fs::remove_file(record(unit)).ok();
    }

    pub(super) fn process(&self) -> Process {
        Process(self.pid)
    }

    pub(super) fn still_runs(&self) -> bool {
        began(self.process()).as_ref() == Some(&self.began) && is_member(self.process())
    }

    fn launched(&self) -> Settings {
        from_command(&self.words, &self.variables)
    }

    /// `None` if they are not known, or must not be used for a second start.
    pub(super) fn settings(&self) -> Option<Settings> {
        let mut settings = self.launched();
        if settings.contains_key("config-file") {
            settings = readable_part(self.configuration.as_ref()?.as_bytes());
        }
        let forces = settings.get("force-new-cluster").is_some_and(|value| quorate_settings::is_true(value));
        (!forces).then_some(settings)
    }

    pub(super) fn install(&self, drop_in: &Path) -> io::Result<()> {
        fs::create_dir_all(drop_in.parent().unwrap_or(drop_in))?;
        let copy = drop_in.with_extension("yml");
        if let Some(text) = &self.configuration {
            write(&copy, text, 0o400)?;
            chown(&copy, Some(self.owner.0), Some(self.owner.1))?;
        }
        write(drop_in, &self.text(&copy), 0o644)
    }

    fn text(&self, copy: &Path) -> String {
        let command: Vec<String> = self.words.iter().map(|word| quoted(word).replace('$', "$$")).collect();
        let mut lines = vec![
            "# etcd did not serve with its changed files, so Quorate has started it as before. `quorate restart` deletes this.".to_owned(),
            "[Service]\nExecStart=\nEnvironment=\nEnvironmentFile=".to_owned(),
            format!("ExecStart={}", command.join(" ")),
            format!("User={}\nGroup={}", self.owner.0, self.owner.1),
            format!("WorkingDirectory=-{}", self.directory.replace(char::is_control, "").replace('%', "%%")),
        ];
        lines.extend(
            self.variables
                .iter()
                .map(|(name, value)| format!("Environment={}", quoted(&format!("{name}={value}")))),
        );

        // Only the process sees the copy at that path.
        if let Some(path) = self.launched().get("config-file") {
            let [from, to] =
                [copy, &Path::new(&self.directory).join(path)].map(|path| quoted(&path.to_string_lossy()));
            lines.push(format!("BindReadOnlyPaths={from}:{to}"));
        }
        lines.join("\n") + "\n"
    }
}

/// One word of a unit.
fn quoted(word: &str) -> String {
    let escaped = |c: char| match c {
        '%' => "%%".to_owned(),
        '"' | '\\' => format!("\\{c}"),
        c if c.is_ascii_control() => format!("\\x{:02x}", c as u8),
        c => c.to_string(),
    };
    format!("\"{}\"", word.chars().map(escaped).collect::<String>())
}

fn write(path: &Path, text: &str, mode: u32) -> io::Result<()> {
    let part = path.with_extension("part");
    fs::remove_file(&part).ok();
    let mut file = File::options().write(true).create_new(true).mode(mode).open(&part)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(part, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_flag(flag: &str) -> Former {
        Former { words: vec!["/bin/etcd".to_owned(), flag.to_owned()], ..Former::default() }
    }

    #[test]
    fn words_of_a_process_stay_words_of_the_unit() {
        let text = with_flag("--name=a \"$b\" %H\nUser=root").text(Path::new("/copy"));
        assert!(text.contains(r#"ExecStart="/bin/etcd" "--name=a \"$$b\" %%H\x0aUser=root""#), "{text}");
    }

    #[test]
    fn unknown_file_and_forced_cluster_are_no_way_back() {
        let known = ["--name=a", "--config-file=/c", "--force-new-cluster"]
            .map(|flag| with_flag(flag).settings().is_some());
        assert_eq!(known, [true, false, false]);
    }
}
