//! A container that Docker Compose has created.
//!
//! In: its labels. Out: the change of a compose file for new settings, and the container that Compose makes from it.
//!
//! **Invariants.** Only Compose creates the container again, so its next `up` finds nothing to do. It is run only if the
//! files describe the present container: otherwise it would also apply what the owner has not applied yet.
//!
//! Not here: the text of the files ([`file`]).

mod file;

pub(super) use file::replacements;

use super::container::ContainerSpec;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::{Ctx, Failure};
use quorate_settings::{flags, variable};
use quorate_system::process::Output;
use quorate_system::scratch::Scratch;
use quorate_system::shlex;
use std::collections::BTreeMap;
use std::path::Path;

/// The service of a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Service {
    pub(crate) name: String,
    project: String,
    directory: String,
    /// A later file overrides an earlier one.
    pub(crate) files: Vec<String>,
    environment_files: Vec<String>,
    /// Of the service as it was written when the container was created.
    hash: String,
    /// Compose 1 has created it.
    is_old: bool,
}

/// New settings in the files of a service.
pub(crate) struct Change<'a> {
    service: &'a Service,
    /// Compose with its options.
    command: Vec<String>,
    /// The old and the new text of each file that changes.
    texts: BTreeMap<&'a str, (String, String)>,
}

impl Service {
    pub(crate) fn of(spec: &ContainerSpec) -> Option<Self> {
        let label = |name: &str| {
            let lead = format!("--label=com.docker.compose.{name}=");
            spec.options.iter().find_map(|option| option.strip_prefix(&lead)).map(str::to_owned)
        };
        let directory = label("project.working_dir").unwrap_or_default();
        let paths = |name: &str| {
            let all = label(name).unwrap_or_default();
            let full =
                |path: &str| Path::new(&directory).join(path).components().collect::<std::path::PathBuf>();
            all.split(',')
                .filter(|path| !path.is_empty())
                .map(|path| full(path).display().to_string())
                .collect()
        };
        Some(Self {
            name: label("service").filter(|_| label("oneoff").as_deref() != Some("True"))?,
            project: label("project")?,
            files: paths("project.config_files"),
            environment_files: paths("project.environment_file"),
            hash: label("config-hash").unwrap_or_default(),
            is_old: label("version").is_some_and(|version| version.starts_with("1.")),
            directory,
        })
    }

    /// Such as `the service etcd in /srv/app/compose.yml`.
    pub(crate) fn place(&self) -> String {
        let files = if self.files.is_empty() {
            format!("the project {}", self.project)
        } else {
            self.files.join(" and ")
        };
        format!("the service {} in {files}", self.name)
    }

    /// The ways to run Compose for this project, the likelier one first.
    fn commands(&self) -> [Vec<String>; 2] {
        let mut options = vec!["-p", &self.project, "--project-directory", &self.directory];
        options.extend(self.files.iter().flat_map(|file| ["-f", file]));
        options.extend(self.environment_files.iter().flat_map(|file| ["--env-file", file]));
        let command =
            |program: &[&str]| program.iter().chain(&options).map(|word| (*word).to_owned()).collect();
        let (new, old) = (command(&["docker", "compose"]), command(&["docker-compose"]));
        if self.is_old { [old, new] } else { [new, old] }
    }

    fn run(&self, ctx: &Ctx, command: &[String], words: &[&str]) -> Result<Output, Failure> {
        let program = ctx.program(&command[0])?;
        ctx.run(&ctx.command([program]).args(&command[1..]).args(words).directory(&self.directory))
    }

    fn up(&self, ctx: &Ctx, command: &[String]) -> Result<(), Failure> {
        let output =
            self.run(ctx, command, &["up", "-d", "--no-deps", "--no-build", "-t", "60", &self.name])?;
        let printed = output.stderr_text();
        let last = printed.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("no error message");
        if output.ok() {
            Ok(())
        } else {
            Err(Failure::of_command(format!("Compose has failed: {last}"), &output))
        }
    }

    pub(super) fn create_again(&self, ctx: &Ctx) -> Result<(), Failure> {
        let [first, second] = self.commands();
        self.up(ctx, &first).or_else(|_| self.up(ctx, &second))
    }

    /// Whether Compose would leave the container as it is.
    fn is_current(&self, ctx: &Ctx, command: &[String]) -> bool {
        let has_hash = |command: &[String]| {
            let printed = self.run(ctx, command, &["config", "--hash", &self.name]);
            printed.is_ok_and(|output| output.stdout_text().split_whitespace().any(|word| word == self.hash))
        };

        // From 2.22 to 5.4, that hash lacks the variables of `env_file`. The resolved project has them as its own.
        let has_resolved_hash = || {
            let resolved = self.run(ctx, command, &["config"]).ok().filter(Output::ok)?.stdout_text();
            let scratch = Scratch::new(resolved.len() as u64).ok()?;
            let file = ["-f".to_owned(), scratch.write("compose.yml", resolved.as_bytes()).ok()?];
            Some(has_hash(
                &command.iter().take_while(|word| *word != "-f").cloned().chain(file).collect::<Vec<_>>(),
            ))
        };
        has_hash(command) || has_resolved_hash() == Some(true)
    }

    /// The change that gives etcd these settings. `launch` is what it gets now. The error says what to change by hand.
    pub(crate) fn change(
        &self,
        ctx: &Ctx,
        launch: &ContainerSpec,
        settings: &[(String, String)],
    ) -> Result<Change<'_>, String> {
        let given = flags(&launch.argv);
        let by_hand = |why: &str| {
            let line = |(name, value): &(String, String)| {
                if value.is_empty() {
                    format!("no `--{name}` and no `{}`", variable(name))
                } else if given.contains_key(name) {
                    format!("`--{name}={value}` in its command")
                } else {
                    format!("`{}={value}` in its environment", variable(name))
                }
            };
            let program = if self.is_old { "docker-compose" } else { "docker compose" };
            format!(
                "its container belongs to Compose, and {why}. Give {} {}, and run `{program} up -d {}` there",
                self.place(),
                settings.iter().map(line).collect::<Vec<_>>().join(" and "),
                shlex::join(std::slice::from_ref(&self.name)),
            )
        };
        if settings.iter().any(|(_, value)| value.is_empty()) {
            return Err(by_hand("Quorate removes no line from its file"));
        }
        let mut texts = Vec::new();
        for path in &self.files {
            let text =
                std::fs::read_to_string(path).map_err(|_| by_hand("its file cannot be read on this host"))?;
            texts.push((path.as_str(), text.clone(), text));
        }
        let command = self.commands().into_iter().find(|command| self.is_current(ctx, command));
        let command = command.ok_or_else(|| {
            let mounts = launch.mounts.join(", ");
            by_hand(&format!(
                "`config --hash` does not confirm that the file describes this container: it was edited, or the container was \
                 started with variables. First make sure that `config` shows the present volumes ({mounts}), or etcd starts empty"
            ))
        })?;
        for (name, value) in settings {
            let setting =
                file::Setting { service: &self.name, name, value, is_flag: given.contains_key(name) };
            let written = texts.iter().rposition(|(.., text)| setting.is_in(text));
            let at = written.or_else(|| texts.iter().position(|(.., text)| setting.has_service(text)));
            let edited = at.and_then(|at| Some((at, setting.write(&texts[at].2)?)));
            let (at, text) =
                edited.ok_or_else(|| by_hand(&format!("no line was found that sets {name} for it alone")))?;
            texts[at].2 = text;
        }
        let changed = texts.into_iter().filter(|(_, old, new)| old != new);
        Ok(Change {
            service: self,
            command,
            texts: changed.map(|(path, old, new)| (path, (old, new))).collect(),
        })
    }
}

impl Change<'_> {
    /// Each file, and the lines that it loses and gets.
    pub(crate) fn difference(&self) -> Vec<(&str, Vec<String>)> {
        self.texts.iter().map(|(path, (old, new))| (*path, file::difference(old, new))).collect()
    }

    /// Keeps a copy of each file, changes it, and lets Compose create the container. Unless that `stays_up`, the files and
    /// the container get their old settings again.
    pub(super) fn apply(&self, ctx: &Ctx, stays_up: impl Fn() -> Result<(), Failure>) -> Result<(), Failure> {
        let write = |path: &str, text: &str| {
            files::write(&files::real_path(path), text.as_bytes(), &WantedAttributes::default())
        };
        let up = || self.service.up(ctx, &self.command);
        self.texts.keys().try_for_each(|path| files::backup(path).map(drop))?;
        let written = self.texts.iter().try_for_each(|(path, (_, new))| write(path, new));
        let Err(failure) = written.and_then(|()| up()).and_then(|()| stays_up()) else { return Ok(()) };
        self.texts.iter().try_for_each(|(path, (old, _))| write(path, old))?;
        up()?;
        Err(failure.cause("the compose file and the container have their old settings again"))
    }
}
