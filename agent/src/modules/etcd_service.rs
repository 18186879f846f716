//! `etcd_service`: starts, stops and removes the process of an etcd member. The process runs as a systemd unit, in a
//! container of podman or docker, or as a static pod.
//!
//! **Invariant:** a container is recreated only if its settings differ from the wanted ones. The old container is
//! renamed. It is deleted if the new one keeps running, and restored if not. A manifest of a stopped pod is moved, not
//! deleted.
//!
//! Not here: whether the member may stop (the guard), the settings of etcd (the role `etcd`).

pub(crate) mod container;
mod like;

use super::systemd_service;
use crate::args::Args;
use crate::module::{Ctx, Failure, Module, Outcome};
use crate::spec::{Param, ParamType, Spec};
use crate::system::process::{Command, Output};
use container::{Container, ContainerSpec, same_image};
use quorate_value::{Dict, Value, dict, str_of};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The `etcd_service` module.
pub struct EtcdService;

/// The parameters that describe how a member's process runs. Other modules for etcd have them, too.
pub const PROCESS: &[Param] = &[
    Param::str("runtime")
        .default_str("systemd")
        .choices(&["systemd", "podman", "docker", "staticpod"])
        .doc("What runs etcd."),
    Param::str("name").default_str("etcd").doc("Name of the unit or container, or path of the static pod's manifest."),
    Param::str("image").doc("Image of the container."),
    Param::list("argv", ParamType::Str).doc("Program and arguments for a new container."),
    Param::list("mounts", ParamType::Str).doc("Mounts of the container, in the format of `--volume`."),
    Param::str("network").default_str("host").doc("Network of the container."),
    Param::str("restart").default_str("always").doc("Restart policy of the container."),
    Param::list("options", ParamType::Str).doc("Additional options for `podman create` or `docker create`."),
    Param::new("like", ParamType::Dict).doc(
        "A process as `etcd_live` returns it. If this host has no container or manifest yet, the new one is an exact copy of it, with all its privileges. For processes of other hosts, prefer `like_most`.",
    ),
    Param::new("swap", ParamType::Dict).doc("Words to replace in `like`, each with its value for this host."),
    Param::list("like_most", ParamType::Dict).doc(
        "Processes of members on other hosts, each as `process.shape` in the result of `etcd_live`. If this host has no container or manifest yet, the new one gets what most of them have in common: image, flags, network, limits, and mounts of directories of etcd and its certificates. `swap` in a process contains words to replace, each with its value for this host.",
    ),
    Param::new("flags", ParamType::Dict).doc("Flags to set for etcd, in containers and pods that Quorate did not create."),
    Param::str("mark").doc("Shell command that prints the settings with which etcd starts. Its output is written to `/run/etcd/started`."),
];

static SPEC: Spec = Spec::new("etcd_service", "Starts, stops or removes the process of an etcd member.")
    .collection("quorate.etcd")
    .params(&[
        Param::str("state").required().choices(&["started", "stopped", "restarted", "absent"]).doc(
            "`restarted` recreates a container if its settings have changed. `absent` stops etcd and disables its unit, deletes its container, or moves its manifest away.",
        ),
        Param::bool("enabled").doc("Whether etcd starts when the host boots."),
        Param::bool("no_block").default_bool(false).doc("Wait only until the old process has ended, not until systemd reports that the new one is ready."),
        Param::new("process", ParamType::Dict).options(PROCESS).apply_defaults().doc("How etcd runs."),
        Param::path("data").doc("The member's data directory. A pod counts as stopped once no process uses this directory."),
    ])
    .visible_to_others();

/// The time that a container gets to stop, in seconds, before it is killed.
const STOP_SECONDS: u64 = 60;
/// How long a new container must run to count as started. With an unknown flag or unreadable data, etcd exits at once.
const START_CHECK: Duration = Duration::from_secs(3);
/// The maximum time for kubelet to stop a pod after its manifest was moved.
const KUBELET_TIMEOUT: Duration = Duration::from_mins(2);

impl Module for EtcdService {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let process = args.sub("process").unwrap_or_else(|| Args::new(Dict::new(), &SPEC));
        let (state, enabled) = (args.text("state"), args.flag("enabled"));
        match runtime(&process) {
            "systemd" => {
                let (state, enabled) =
                    if state == "absent" { ("stopped", Some(false)) } else { (state, enabled) };
                let unit = process.nonempty("name").unwrap_or("etcd");
                systemd_service::run_unit(ctx, unit, Some(state), enabled, args.bool("no_block"))
            }
            "staticpod" => {
                let pod = Pod::of(&process, args.str("data"));
                pod.set_state(ctx, &process, state)
            }
            program => {
                let tool = ContainerTool {
                    ctx,
                    program: ctx.program(program)?,
                    name: process_name(&process).to_owned(),
                };
                tool.set_state(&process, state, enabled)
            }
        }
    }
}

fn runtime(process: &Args) -> &str {
    process.nonempty("runtime").unwrap_or("systemd")
}

fn process_name(process: &Args) -> &str {
    process.nonempty("name").unwrap_or("etcd")
}

/// Returns the state of the process, in the words of systemd's `ActiveState` (null if unknown), and its settings.
pub(crate) fn inspect(ctx: &Ctx, process: &Args, unit: &str) -> Result<(Value, Dict), Failure> {
    match runtime(process) {
        "systemd" => Ok((unit_state(ctx, unit)?, dict! {"runtime" => "systemd", "own" => true})),
        "staticpod" => {
            let pod = Pod::of(process, None);
            let text = std::fs::read_to_string(&pod.manifest)
                .or_else(|_| std::fs::read_to_string(pod.parked_path()));
            let state = if pod.manifest.exists() { "active" } else { "inactive" };
            let mut details = dict! {
                "runtime" => "staticpod", "exists" => text.is_ok(), "own" => false, "name" => process_name(process),
            };
            let text = match text {
                Ok(text) => Some(text),
                Err(_) => new_manifest(process)?,
            };
            if let Some(text) = text {
                let argv = manifest_flags(&text);
                add_etcd_settings(
                    &mut details,
                    |flag| container::flag(&argv, flag),
                    |path| Some(path.to_owned()),
                );
                details.insert("manifest", text);
            }
            Ok((Value::from(state), details))
        }
        program => {
            let mut details = dict! {"runtime" => program, "exists" => false, "own" => true, "name" => process_name(process)};
            let Some(path) = ctx.which(program) else { return Ok((Value::from("inactive"), details)) };
            let tool = ContainerTool { ctx, program: path, name: process_name(process).to_owned() };
            let found = tool.find()?.map(|(_, found)| found);
            let running = found.as_ref().is_some_and(|found| found.running);
            if let Some(found) = &found {
                details.insert("exists", true);
                details.insert("started", found.started.clone());
            }
            let spec = match found {
                Some(found) => Some(found.spec),
                None => new_container(process)?,
            };
            if let Some(spec) = spec {
                details.insert("own", spec.is_managed());
                add_etcd_settings(&mut details, |flag| spec.flag(flag), |path| spec.on_host(path));
                details.insert("shape", spec.to_dict());
            }
            Ok((Value::from(if running { "active" } else { "inactive" }), details))
        }
    }
}

/// Adds settings from etcd's flags: the member's name, and the paths of its data and certificates on the host.
fn add_etcd_settings(
    details: &mut Dict,
    flag: impl Fn(&str) -> Option<String>,
    on_host: impl Fn(&str) -> Option<String>,
) {
    let path = |name: &str| flag(name).and_then(|inside| on_host(&inside));
    let all = |names: [&str; 2]| -> Value {
        let mut paths: Vec<String> = names.into_iter().filter_map(path).collect();
        paths.dedup();
        paths.iter().map(Value::from).collect()
    };
    details.insert("member", flag("name").unwrap_or_default());
    details.insert("data", path("data-dir").unwrap_or_default());
    details.insert("wal", path("wal-dir").unwrap_or_default());
    let files = dict! {
        "ca" => all(["trusted-ca-file", "peer-trusted-ca-file"]), "cert" => all(["cert-file", "peer-cert-file"]),
        "key" => all(["key-file", "peer-key-file"]),
    };
    details.insert("files", files);
}

/// The unit's `ActiveState`; `inactive` if the host does not run systemd, null if systemd does not answer.
fn unit_state(ctx: &Ctx, unit: &str) -> Result<Value, Failure> {
    if !Path::new("/run/systemd/system").is_dir() {
        return Ok(Value::from("inactive"));
    }
    if let Some(state) = crate::system::bus::active_state(unit) {
        return Ok(Value::from(state));
    }
    let systemctl = ctx.program("systemctl")?;
    let command = ctx
        .command([systemctl.as_str(), "show", "-p", "ActiveState", "--value", "--", unit])
        .env("LC_ALL", "C");
    let output = ctx.run(&command)?;
    let state = output.stdout_text().trim().to_owned();
    Ok(if output.ok() && !state.is_empty() { Value::from(state) } else { Value::Null })
}

/// Writes the settings with which the process starts to `/run/etcd/started`, if the task has a command for it.
fn write_started_settings(ctx: &Ctx, process: &Args) -> Result<(), Failure> {
    let Some(command) = process.nonempty("mark") else { return Ok(()) };
    let text = format!("mkdir -p /run/etcd && {{ {command}; }} >/run/etcd/started");
    ctx.run_ok(
        &ctx.command(["sh", "-c", text.as_str()]),
        "cannot write the settings of etcd to /run/etcd/started",
    )
    .map(drop)
}

/// The settings for a container that does not exist yet. `None` if the task has neither `like` nor `like_most`.
fn new_container(process: &Args) -> Result<Option<ContainerSpec>, Failure> {
    match process.dict("like").filter(|like| !like.is_empty()) {
        Some(like) => Ok(Some(ContainerSpec::from_dict(like).replace_words(&pairs(process, "swap")))),
        None => like_most(process),
    }
}

/// The manifest for a static pod that does not exist yet. `None` if the task has neither `like` nor `like_most`.
fn new_manifest(process: &Args) -> Result<Option<String>, Failure> {
    match process.dict("like").and_then(|like| like.get("manifest")) {
        Some(text) => {
            let spec = ContainerSpec { argv: vec![str_of(text)], ..ContainerSpec::default() };
            Ok(spec.replace_words(&pairs(process, "swap")).argv.pop())
        }
        None => Ok(like_most(process)?.map(|spec| like::manifest(&spec))),
    }
}

/// The settings that most processes in `like_most` have in common. `None` if the list is empty.
fn like_most(process: &Args) -> Result<Option<ContainerSpec>, Failure> {
    let others = process.dicts("like_most");
    if others.is_empty() {
        return Ok(None);
    }
    let others: Vec<ContainerSpec> = others
        .iter()
        .map(|other| ContainerSpec::from_dict(other.all()).replace_words(&pairs(other, "swap")))
        .collect();
    let known = process.strings("mounts");
    let known: Vec<String> =
        known.iter().filter_map(|mount| Some(mount.split(':').next()?.to_owned())).collect();
    let name = process_name(process);
    let mut spec = like::settings(&others, &known).map_err(|why| {
        Failure::new(format!(
            "cannot create {name} as on the other members: {why}. Create it yourself, then run the same command again"
        ))
    })?;
    if let Some(image) = process.nonempty("image").filter(|image| !same_image(image, &spec.image)) {
        image.clone_into(&mut spec.image);
    }
    if spec.image.is_empty() {
        return Err(Failure::new(format!(
            "cannot create {name} as on the other members: most of them do not have the same image. Set etcd_image"
        )));
    }
    Ok(Some(spec))
}

fn pairs(process: &Args, name: &str) -> Vec<(String, String)> {
    let dict = process.dict(name).cloned().unwrap_or_default();
    dict.iter().map(|(key, value)| (key.json_text().into_owned(), str_of(value))).collect()
}

/// A container and the program that manages it, podman or docker.
struct ContainerTool<'a> {
    ctx: &'a Ctx,
    program: String,
    name: String,
}

impl ContainerTool<'_> {
    fn run(&self, words: &[&str]) -> Result<Output, Failure> {
        self.run_with(&[], words)
    }

    fn run_with(&self, variables: &[(&str, &str)], words: &[&str]) -> Result<Output, Failure> {
        let command =
            self.ctx.command([self.program.as_str()]).args(words.iter().copied()).env("LC_ALL", "C");
        let add = |command: Command, (name, value): &(&str, &str)| command.env(*name, *value);
        self.ctx.run(&variables.iter().fold(command, add))
    }

    fn run_ok(&self, words: &[&str]) -> Result<(), Failure> {
        self.run_ok_with(&[], words)
    }

    fn run_ok_with(&self, variables: &[(&str, &str)], words: &[&str]) -> Result<(), Failure> {
        let output = self.run_with(variables, words)?;
        if output.ok() {
            return Ok(());
        }
        let stderr = output.stderr_text();
        let last = stderr
            .lines()
            .rfind(|line| !line.trim().is_empty())
            .unwrap_or("no error message")
            .trim()
            .to_owned();
        let what = words.iter().take(2).copied().collect::<Vec<_>>().join(" ");
        Err(Failure::of_command(format!("{} {what}: {last}", self.program), &output))
    }

    fn inspect(&self, name: &str) -> Result<Option<Container>, Failure> {
        let output = self.run(&["container", "inspect", name])?;
        if !output.ok() {
            let stderr = output.stderr_text().to_lowercase();
            if stderr.contains("no such") || stderr.contains("not found") {
                return Ok(None);
            }
            return Err(Failure::of_command(
                format!("{} cannot inspect the container {name}", self.program),
                &output,
            ));
        }
        match Container::parse(&output.stdout_text()) {
            Some(found) => Ok(Some(found)),
            None => Err(Failure::of_command(
                format!("invalid output of `{} container inspect {name}`", self.program),
                &output,
            )),
        }
    }

    fn old_name(&self) -> String {
        format!("{}-old", self.name)
    }

    /// Finds the container by its name, or by the name that an interrupted run has given it.
    fn find(&self) -> Result<Option<(String, Container)>, Failure> {
        for name in [self.name.clone(), self.old_name()] {
            if let Some(found) = self.inspect(&name)? {
                return Ok(Some((name, found)));
            }
        }
        Ok(None)
    }

    /// The settings that the container should have.
    fn wanted_spec(&self, process: &Args, found: Option<&Container>) -> Result<ContainerSpec, Failure> {
        let image = process.nonempty("image");
        let from_task = || ContainerSpec {
            image: image.unwrap_or_default().to_owned(),
            argv: process.strings("argv"),
            env: Vec::new(),
            mounts: process.strings("mounts"),
            network: process.text("network").to_owned(),
            restart: process.text("restart").to_owned(),
            options: process.strings("options"),
        };
        let mut spec = match found {
            // in containers of the role, only image, command and mounts can change; the image sets the environment
            Some(found) if found.spec.is_managed() && !process.strings("argv").is_empty() => {
                let task = from_task();
                ContainerSpec {
                    image: task.image,
                    argv: task.argv,
                    mounts: task.mounts,
                    ..found.spec.clone()
                }
            }
            Some(found) => found.spec.clone(),
            None => new_container(process)?.unwrap_or_else(from_task),
        };
        if let Some(image) = image.filter(|image| !same_image(image, &spec.image)) {
            image.clone_into(&mut spec.image);
        }
        if spec.image.is_empty() {
            return Err(Failure::new(format!(
                "the container {} does not exist and cannot be created: no image is set",
                self.name
            )));
        }
        if !spec.is_managed() {
            for (flag, value) in pairs(process, "flags") {
                spec.set_flag(&flag, &value);
            }
        }
        Ok(spec)
    }

    fn set_state(&self, process: &Args, state: &str, enabled: Option<bool>) -> Result<Outcome, Failure> {
        let found = self.find()?;
        let outcome = |changed| {
            Outcome::changed_if(changed).with("name", self.name.clone()).with("state", state.to_owned())
        };
        if matches!(state, "stopped" | "absent") {
            return self.stop_or_remove(found, state, enabled).map(outcome);
        }
        let mut wanted = self.wanted_spec(process, found.as_ref().map(|(_, found)| found))?;
        if let Some(enabled) = enabled {
            wanted.set_enabled(enabled);
        }
        let running = found.as_ref().is_some_and(|(name, found)| found.running && *name == self.name);
        if state == "started" && running {
            return Ok(outcome(false));
        }
        if self.ctx.check {
            return Ok(outcome(true));
        }
        let same = found
            .as_ref()
            .is_some_and(|(name, found)| *name == self.name && found.spec.is_equivalent(&wanted));
        write_started_settings(self.ctx, process)?;
        if same {
            let wait = STOP_SECONDS.to_string();
            let verb: &[&str] =
                if running { &["restart", "-t", wait.as_str(), &self.name] } else { &["start", &self.name] };
            self.run_ok(verb)?;
        } else {
            self.replace(found, &wanted, true)?;
        }
        Ok(outcome(true).with("recreated", !same))
    }

    /// Replaces the container. The old one is deleted if the new one runs, otherwise it is restored.
    fn replace(
        &self,
        found: Option<(String, Container)>,
        wanted: &ContainerSpec,
        start: bool,
    ) -> Result<(), Failure> {
        let old = self.old_name();
        let was_running = found.as_ref().map(|(_, found)| found.running);
        if let Some((name, found)) = found {
            // pull the image before the member stops, since this can fail
            if !self.run(&["image", "inspect", &wanted.image])?.ok() {
                self.run_ok(&["pull", &wanted.image])?;
            }
            if found.running {
                self.run_ok(&["stop", "-t", &STOP_SECONDS.to_string(), &name])?;
            }
            if name == self.name {
                if self.inspect(&old)?.is_some() {
                    self.run_ok(&["rm", "-f", &old])?;
                }
                self.run_ok(&["rename", &name, &old])?;
            }
        }
        let created = self.create(wanted, start);
        let predecessor = self.inspect(&old)?.is_some();
        match created {
            Ok(()) if predecessor => self.run_ok(&["rm", "-f", &old]),
            Err(failure) if predecessor => {
                self.run(&["rm", "-f", &self.name])?;
                self.run_ok(&["rename", &old, &self.name])?;
                if was_running == Some(true) {
                    self.run_ok(&["start", &self.name])?;
                }
                Err(failure.cause("the previous container was restored"))
            }
            created => created,
        }
    }

    /// Creates the container, and starts it if `start` is true. It is a failure if it exits within [`START_CHECK`].
    fn create(&self, wanted: &ContainerSpec, start: bool) -> Result<(), Failure> {
        let words = wanted.create_command(&self.program, &self.name);
        let words: Vec<&str> = words.iter().skip(1).map(String::as_str).collect();
        let variables: Vec<(&str, &str)> = wanted.hidden_environment().collect();
        self.run_ok_with(&variables, &words)?;
        if !start {
            return Ok(());
        }
        self.run_ok(&["start", &self.name])?;
        let (began, mut started) = (Instant::now(), None);
        while began.elapsed() < START_CHECK {
            let now = self.inspect(&self.name)?.filter(|found| found.running).map(|found| found.started);
            // if the start time changes, the container has exited and its restart policy has started it again
            if now.is_none() || started.get_or_insert_with(|| now.clone()) != &now {
                let logs = self.run(&["logs", "--tail", "5", &self.name])?;
                let printed = format!("{}{}", logs.stdout_text(), logs.stderr_text());
                let last = printed.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("no output");
                return Err(Failure::new(format!(
                    "the new container {} exited right after its start: {last}",
                    self.name
                )));
            }
            self.ctx.sleep(Duration::from_millis(250))?;
        }
        Ok(())
    }

    /// Stops, disables or removes the container. Returns whether anything has to change.
    fn stop_or_remove(
        &self,
        found: Option<(String, Container)>,
        state: &str,
        enabled: Option<bool>,
    ) -> Result<bool, Failure> {
        let Some((name, found)) = found else { return Ok(false) };
        let mut off = found.spec.clone();
        if let Some(enabled) = enabled {
            off.set_enabled(enabled);
        }
        let changes = state == "absent" || found.running || !off.is_equivalent(&found.spec);
        if self.ctx.check || !changes {
            return Ok(changes);
        }
        if found.running {
            self.run_ok(&["stop", "-t", &STOP_SECONDS.to_string(), &name])?;
        }
        if state == "absent" {
            self.run_ok(&["rm", "-f", &name])?;
            if self.inspect(&self.old_name())?.is_some() {
                self.run_ok(&["rm", "-f", &self.old_name()])?;
            }
            // the container of RKE that saves snapshots of this member
            if self.inspect("etcd-rolling-snapshots")?.is_some() {
                self.run_ok(&["rm", "-f", "etcd-rolling-snapshots"])?;
            }
        } else if !off.is_equivalent(&found.spec) {
            self.replace(Some((name, Container { running: false, ..found })), &off, false)?;
        }
        Ok(true)
    }
}

/// A static pod. kubelet runs it as long as its manifest is in the directory that kubelet watches.
struct Pod {
    manifest: PathBuf,
    data: Option<PathBuf>,
}

impl Pod {
    fn of(process: &Args, data: Option<&str>) -> Pod {
        let name = process.nonempty("name").unwrap_or("/etc/kubernetes/manifests/etcd.yaml");
        Pod { manifest: PathBuf::from(name), data: data.map(PathBuf::from) }
    }

    /// The path of a stopped pod's manifest: next to the directory that kubelet watches, on the same file system.
    fn parked_path(&self) -> PathBuf {
        let name =
            self.manifest.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        let above = self.manifest.parent().and_then(Path::parent).unwrap_or(Path::new("/"));
        above.join(format!("{name}.parked"))
    }

    fn set_state(&self, ctx: &Ctx, process: &Args, state: &str) -> Result<Outcome, Failure> {
        let parked = self.parked_path();
        let trouble = |what: &str, error: &std::io::Error| {
            crate::system::files::io_failure(what, &self.manifest.to_string_lossy(), error)
        };
        let outcome = |changed| {
            Outcome::changed_if(changed)
                .with("name", self.manifest.to_string_lossy().into_owned())
                .with("state", state.to_owned())
        };
        let exists = self.manifest.exists();
        if matches!(state, "stopped" | "absent") {
            if exists && !ctx.check {
                std::fs::rename(&self.manifest, &parked)
                    .map_err(|error| trouble("could not move", &error))?;
            }
            // also if an interrupted run has moved the manifest
            if !ctx.check {
                self.wait_until_stopped(ctx)?;
            }
            return Ok(outcome(exists));
        }
        if state == "started" && exists {
            return Ok(outcome(false));
        }
        let from = if exists { &self.manifest } else { &parked };
        let mut text = match std::fs::read_to_string(from) {
            Ok(text) => text,
            Err(_) => new_manifest(process)?.ok_or_else(|| {
                Failure::new(format!(
                    "neither {} nor {} exists: create the manifest as on the other members, for example with kubeadm",
                    self.manifest.display(),
                    parked.display()
                ))
            })?,
        };
        if ctx.check {
            return Ok(outcome(true));
        }
        for (flag, value) in pairs(process, "flags") {
            text = set_manifest_flag(&text, &flag, &value);
        }
        if let Some(image) = process.nonempty("image") {
            text = set_manifest_image(&text, image);
        }
        if exists {
            std::fs::rename(&self.manifest, &parked).map_err(|error| trouble("could not move", &error))?;
            self.wait_until_stopped(ctx)?;
        }
        write_started_settings(ctx, process)?;
        // write to a file that kubelet ignores, then rename it, so that kubelet never reads an incomplete manifest
        let part = parked.with_extension("part");
        if parked.exists() {
            // for its mode
            std::fs::copy(&parked, &part).map_err(|error| trouble("could not copy", &error))?;
        }
        std::fs::write(&part, text).map_err(|error| trouble("could not write", &error))?;
        std::fs::rename(&part, &self.manifest).map_err(|error| trouble("could not move", &error))?;
        if parked.exists() {
            std::fs::remove_file(&parked).map_err(|error| trouble("could not remove", &error))?;
        }
        Ok(outcome(true))
    }

    /// Waits until kubelet has stopped the pod: no process uses its data any more.
    fn wait_until_stopped(&self, ctx: &Ctx) -> Result<(), Failure> {
        let Some(data) = &self.data else { return Ok(()) };
        let began = Instant::now();
        while super::etcd_facts::is_held(data) {
            if began.elapsed() > KUBELET_TIMEOUT {
                return Err(Failure::new(format!(
                    "the pod still runs {} s after its manifest was moved to {}: check that the kubelet is running",
                    KUBELET_TIMEOUT.as_secs(),
                    self.parked_path().display()
                )));
            }
            ctx.sleep(Duration::from_millis(500))?;
        }
        Ok(())
    }
}

/// The flags of etcd in a manifest, in order.
pub(crate) fn manifest_flags(text: &str) -> Vec<String> {
    let item = |line: &str| {
        let word = line.trim().strip_prefix("- ")?.trim().trim_matches(['"', '\'']).to_owned();
        word.starts_with("--").then_some(word)
    };
    text.lines().filter_map(item).collect()
}

/// Sets a flag of etcd in a manifest. A flag that it does not have is inserted after the first one.
fn set_manifest_flag(text: &str, flag: &str, value: &str) -> String {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let word_of = |line: &str| {
        line.trim().strip_prefix("- ").map(|word| word.trim().trim_matches(['"', '\'']).to_owned())
    };
    let indent = |line: &str| line[..line.len() - line.trim_start().len()].to_owned();
    let set = |line: &str| format!("{}- --{flag}={value}", indent(line));
    let is_flag = |line: &String| word_of(line).is_some_and(|word| word.starts_with(&format!("--{flag}=")));
    if let Some(at) = lines.iter().position(is_flag) {
        lines[at] = set(&lines[at]);
    } else if let Some(at) =
        lines.iter().position(|line| word_of(line).is_some_and(|word| word.starts_with("--")))
    {
        let line = set(&lines[at]);
        lines.insert(at + 1, line);
    }
    lines.join("\n") + "\n"
}

/// Sets the image in a manifest.
fn set_manifest_image(text: &str, image: &str) -> String {
    let line = |line: &str| match line.trim().strip_prefix("image:") {
        Some(_) => format!("{}image: {image}", &line[..line.len() - line.trim_start().len()]),
        None => line.to_owned(),
    };
    text.lines().map(line).collect::<Vec<_>>().join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A manifest of kubeadm, shortened.
    const MANIFEST: &str = "apiVersion: v1\nkind: Pod\nspec:\n  containers:\n  - command:\n    - etcd\n    - --name=one\n    - \
         --data-dir=/var/lib/etcd\n    - --initial-cluster-state=new\n    image: registry/etcd:3.5.9-0\n  hostNetwork: true\n";

    #[test]
    fn flags_and_image_of_a_manifest_are_changed() {
        let words = manifest_flags(MANIFEST);
        assert_eq!(container::flag(&words, "data-dir").as_deref(), Some("/var/lib/etcd"));
        let text = set_manifest_flag(
            &set_manifest_flag(MANIFEST, "initial-cluster-state", "existing"),
            "force-new-cluster",
            "true",
        );
        assert!(text.contains("    - --initial-cluster-state=existing\n"));
        assert!(!text.contains("state=new"));
        assert!(text.contains("    - --force-new-cluster=true\n"));
        assert!(set_manifest_image(&text, "etcd:2").contains("    image: etcd:2\n"));
    }

    #[test]
    fn manifest_of_a_stopped_pod_is_next_to_the_watched_directory() {
        let dir = tempfile::tempdir().unwrap();
        let manifests = dir.path().join("manifests");
        std::fs::create_dir(&manifests).unwrap();
        let pod = Pod { manifest: manifests.join("etcd.yaml"), data: None };
        assert_eq!(pod.parked_path(), dir.path().join("etcd.yaml.parked"));
    }
}
