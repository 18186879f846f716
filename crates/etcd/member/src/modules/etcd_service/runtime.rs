//! What runs a member's process: one interface for units, containers, pods and plain processes.
//!
//! In: the parameter `process` of a module. Out: its [`Runner`].
//!
//! Not here: what each runtime is able to do (`quorate_host::Runtime`).

use super::container::{ContainerSpec, same_image};
use super::engine::Engine;
use super::like;
use super::pod::Pod;
use super::unit::Unit;
use quorate_host::Runtime;
use quorate_module::args::Args;
use quorate_module::{Ctx, Failure, Outcome};
use quorate_system::process::Output;
use quorate_value::{Dict, Value, dict, str_of};
use std::path::Path;

/// What runs a member's process.
pub(crate) trait Runner {
    /// The state in the words of systemd's `ActiveState` (null if unknown), and the settings, with paths of the host.
    fn inspect(&self) -> Result<(Value, Dict), Failure>;

    /// Starts the process. One that runs is stopped first if `again`, and otherwise left as it is.
    fn start(&self, change: &Change<'_>, again: bool) -> Result<Outcome, Failure>;

    /// Stops the process. If `for_good`, nothing is left that would start it again.
    fn stop(&self, change: &Change<'_>, for_good: bool) -> Result<Outcome, Failure>;

    /// Runs a program of the release that the next start would use. `None` if the host does not have it.
    fn run_once(&self, program: &str, arguments: &[&str]) -> Option<Output>;

    /// The user in the settings that `inspect` has returned, as `UID` or `UID:GID`.
    fn user(&self, details: &Dict) -> Option<String> {
        let options = ContainerSpec::from_dict(details.get("shape")?.as_dict()?).options;
        options.iter().rev().find_map(|option| option.strip_prefix("--user=")).map(str::to_owned)
    }
}

/// The options of a start or a stop.
#[derive(Debug, Default)]
pub(crate) struct Change<'a> {
    /// Whether the process starts when the host boots; `None` leaves that as it is.
    pub(crate) enabled: Option<bool>,
    /// Do not wait until the process reports that it is ready.
    pub(crate) no_block: bool,
    /// Stop without SIGTERM, so that clients see a broken connection and not an answer. Only the kubelet stops a pod.
    pub(crate) kill: bool,
    /// A container that is stopped gets the flags for its next start.
    pub(crate) sets_flags: bool,
    /// The member's data directory.
    pub(crate) data: Option<&'a Path>,
}

/// The runtime of a process. `unit` is its name if it is a unit.
pub(crate) fn runtime<'a>(ctx: &'a Ctx, process: &'a Args, unit: &'a str) -> Box<dyn Runner + 'a> {
    match Runtime::of(process.all()).unwrap_or_default() {
        engine @ (Runtime::Podman | Runtime::Docker) => Box::new(Engine::new(ctx, process, engine.name())),
        Runtime::StaticPod => Box::new(Pod::of(ctx, process)),
        Runtime::Process => Box::new(super::plain::Plain { ctx, process }),
        Runtime::StatefulSet => Box::new(super::stand_in::StandIn(ctx)),
        Runtime::Systemd => Box::new(Unit { ctx, name: unit }),
    }
}

pub(super) fn process_name(process: &Args) -> &str {
    process.nonempty("name").unwrap_or("etcd")
}

/// Adds a container's settings, the member's name, and the paths of its data and certificates on the host.
pub(super) fn add_settings(details: &mut Dict, spec: &ContainerSpec) {
    let path = |name: &str| spec.flag(name).and_then(|inside| spec.on_host(&inside));
    let all = |names: [&str; 2]| -> Value {
        let mut paths: Vec<String> = names.into_iter().filter_map(path).collect();
        paths.dedup();
        paths.iter().map(Value::from).collect()
    };
    details.insert("member", spec.flag("name").unwrap_or_default());
    details.insert("data", path("data-dir").unwrap_or_default());
    details.insert("wal", path("wal-dir").unwrap_or_default());
    let files = dict! {
        "ca" => all(["trusted-ca-file", "peer-trusted-ca-file"]), "cert" => all(["cert-file", "peer-cert-file"]),
        "key" => all(["key-file", "peer-key-file"]),
    };
    details.insert("files", files);
    details.insert("shape", spec.to_dict());
}

/// Writes the settings with which the process starts to `/run/etcd/started`, if the task has a command for it.
pub(super) fn write_started_settings(ctx: &Ctx, process: &Args, prefix: &str) -> Result<(), Failure> {
    let Some(command) = process.nonempty("mark") else { return Ok(()) };
    let text = format!(r#"mkdir -p "$1/run/etcd" && {{ {command}; }} >"$1/run/etcd/started""#);
    ctx.run_ok(
        &ctx.command(["sh", "-c", text.as_str(), "sh", prefix]),
        "cannot write the settings of etcd to /run/etcd/started",
    )
    .map(drop)
}

/// The settings that most processes in `like_most` have in common. `None` if the list is empty.
pub(super) fn like_most(process: &Args) -> Result<Option<ContainerSpec>, Failure> {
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

pub(super) fn pairs(process: &Args, name: &str) -> Vec<(String, String)> {
    let dict = process.dict(name).cloned().unwrap_or_default();
    dict.iter().map(|(key, value)| (key.json_text().into_owned(), str_of(value))).collect()
}
