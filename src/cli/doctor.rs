//! `quorate doctor`: finds out why a cluster is slow, full or down, and what will fail later.
//!
//! In: one or more hosts, or a project. Out: text, JSON or a page. The exit status shows whether anything was found.
//!
//! **Invariants.** It needs only ssh: members are queried through their own hosts, with a certificate from there that
//! stays in memory. Nothing is changed on a host or in a cluster.
//!
//! Not here: any judgement (`quorate_doctor`).

mod examine;

use super::clusters::{self, ConfiguredCluster};
use super::common::{self, CommonArgs, Project};
use super::error::CommandError;
use super::{operations, status};
use crate::report::display::{self, Tone};
use crate::run::etcd::discovery::{self, Group, NothingFound};
use crate::run::guard::cluster::GuardContext;
use clap::Parser;
use futures::future::join_all;
use quorate_agent::system::shlex::quote;
use quorate_doctor::{Cluster, Diagnosis, Emphasis};
use std::path::Path;
use std::time::Duration;

/// Find out why an etcd cluster is slow, full or down, and what will fail later. Needs only ssh, and changes nothing.
#[derive(Debug, Parser)]
#[command(
    name = "quorate doctor",
    disable_version_flag = true,
    after_help = "Exit status: 0 no problem was found (there may be advice), 10 there are findings, 4 no host could be examined, 1 the hosts have no etcd.\n\nExamples:\n  quorate doctor db1.example.com\n  quorate doctor admin@10.10.10.10 --report etcd.html\n  quorate doctor --seconds 60       # in a project, for a problem that comes and goes\n\nOne host is enough, also if no member runs: the others are found from there. The login needs root, or sudo."
)]
struct Args {
    /// Hosts with a member, or clusters of the project. Default: all clusters of the project
    #[arg(value_name = "HOST", value_delimiter = ',')]
    hosts: Vec<String>,
    /// Measure for so long
    #[arg(long, value_name = "SECONDS", default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    shape: CommonArgs,
}

pub(super) fn command() -> clap::Command {
    let shown = ["report", "timeout", "private_key", "ssh_common_args", "ask_pass", "ask_become_pass"];
    let command = super::store::without_run_options(<Args as clap::CommandFactory>::command());
    let command = shown.iter().fold(command, |command, id| command.mut_arg(*id, |arg| arg.hide(false)));
    command.mut_arg("report", |arg| {
        arg.help("Also write an HTML page with charts, without values of keys or secrets")
    })
}

/// Runs the command and returns its exit status.
pub(super) fn main(args: &[String]) -> u8 {
    super::run(super::parsed_with(command(), args, &["events", "junit"]), doctor)
}

fn doctor(mut args: Args) -> Result<u8, CommandError> {
    for host in &mut args.hosts {
        if let Some((user, name)) = host.clone().rsplit_once('@') {
            (args.shape.user, *host) = (Some(user.to_owned()), name.to_owned());
        }
        if !discovery::is_host_name(host) {
            return Err(CommandError::usage(format!("`{host}` is neither an address nor a host name")));
        }
    }
    let playbook = operations::find_playbook(Path::new("."), "etcd-check.yml");
    let has_inventory =
        playbook.is_some() || !args.shape.inventory.is_empty() || Path::new("inventory.yml").exists();
    if args.hosts.is_empty() && !has_inventory && !Path::new("ansible.cfg").exists() {
        return Err(CommandError::usage(
            "no host was given, and this folder has no project: quorate doctor HOST [-u USER]",
        ));
    }
    let mut shape = CommonArgs { become_: true, report: None, ..args.shape.clone() };
    if !has_inventory && !args.hosts.is_empty() {
        shape.inventory.push(format!("{},", args.hosts.join(",")));
    }
    let project = common::project(&shape, playbook.as_deref(), false, (&[], &[]))?;
    let runtime = common::runtime()?;
    let clusters = runtime.block_on(async {
        let run = common::start_silent(&project);
        let clusters = examine_all(&args, &project, &clusters::context(&run), playbook.is_some()).await;
        run.pool.close().await;
        clusters
    });
    runtime.shutdown_timeout(Duration::from_millis(200));
    show(&args, &project, &clusters?.iter().map(quorate_doctor::diagnose).collect::<Vec<_>>())
}

async fn examine_all(
    args: &Args,
    project: &Project,
    context: &GuardContext,
    has_playbooks: bool,
) -> Result<Vec<Cluster>, CommandError> {
    let window = Duration::from_secs(args.seconds);
    let progress = super::store::Progress::new("examining the hosts");
    let work = async {
        let configured = configured(args, project, context)?;
        if configured.is_empty() {
            let groups = discovery::from_hosts(context, &args.hosts).await.map_err(|why| match why {
                NothingFound::NoHost(_) => CommandError::new(status::UNREACHABLE, why.to_string()),
                NothingFound::NoMember(_) => CommandError::start(why),
            })?;
            for host in groups.iter().flat_map(|it| &it.idle) {
                display::warning(&format!("{host} has no member of etcd"));
            }
            return Ok(join_all(groups.into_iter().map(|group| async {
                let project = new_project(args, &group);
                Cluster { project, ..examine::found(group, window).await }
            }))
            .await);
        }
        let options =
            [crate::run::guard::cluster::inventories(context), connection_options(&args.shape)].concat();
        let mut all = join_all(configured.iter().map(|one| examine::configured(context, one, window))).await;
        for cluster in &mut all {
            cluster.project.options.clone_from(&options);
            cluster.project.entry.extend(
                (!has_playbooks && Path::new("inventory.yml").exists()).then(|| "quorate init".to_owned()),
            );
        }
        Ok(all)
    };
    let ticks = async {
        for tick in 0_u64.. {
            progress.show(|| format!("{} s", tick / 2));
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    };
    let is_on_terminal = std::io::IsTerminal::is_terminal(&std::io::stderr());
    tokio::select! {
        all = work => all,
        () = ticks, if is_on_terminal => Ok(Vec::new()),
    }
}

/// The clusters of the project that the arguments name. None if an argument is unknown there.
fn configured(
    args: &Args,
    project: &Project,
    context: &GuardContext,
) -> Result<Vec<ConfiguredCluster>, CommandError> {
    let all = clusters::selected(project, context, &[]);
    if args.hosts.is_empty() {
        return all;
    }
    let has = |one: &ConfiguredCluster, name: &String| {
        one.cluster.name() == name || one.cluster.spec.members.iter().any(|it| it.host == *name)
    };
    let mut all = all.unwrap_or_default();
    let knows_all = args.hosts.iter().all(|name| all.iter().any(|one| has(one, name)));
    all.retain(|one| knows_all && args.hosts.iter().any(|name| has(one, name)));
    Ok(all)
}

fn connection_options(shape: &CommonArgs) -> String {
    let key =
        shape.private_key.as_ref().and_then(|key| Some(std::path::absolute(key).ok()?.display().to_string()));
    let values =
        [("-u", &shape.user), ("--private-key", &key), ("--ssh-common-args", &shape.ssh_common_args)];
    let values =
        values.iter().filter_map(|(option, value)| Some(format!(" {option} {}", quote(value.as_ref()?))));
    let flags = [(" -k", shape.ask_pass), (" -K", shape.ask_become_pass)].into_iter().filter(|it| it.1);
    values.chain(flags.map(|(flag, _)| flag.to_owned())).collect()
}

/// The commands that create a project for a cluster, so that operations can run.
fn new_project(args: &Args, group: &Group) -> quorate_doctor::Project {
    let (first, peer) = (&group.members[0], group.members[0].setup.peer());
    // not the cluster's ID: all clusters that a package has started with its defaults have the same one
    let (mut folder, mut choice) = (format!("etcd-{}", first.host.name), String::new());
    if group.members.iter().any(|it| it.has_neighbours) {
        let address = peer.address();
        folder += &if address.host == first.host.name {
            format!("-{}", address.port)
        } else {
            format!("-{address}")
        };
        choice = format!(" --peer-url {}", quote(&peer.to_string()));
    }
    let folder = folder.replace([':', '[', ']'], "-");
    let as_typed = |name: &String| {
        args.hosts.iter().find(|it| it.starts_with(&format!("{name}:"))).unwrap_or(name).clone()
    };
    let hosts: Vec<String> = group.members.iter().map(|it| as_typed(&it.host.name)).collect();
    let options = connection_options(&args.shape);
    let mut entry = vec![format!("cd {folder}")];
    if !Path::new(&folder).join("playbooks").exists() {
        entry.insert(0, format!("quorate init {folder}"));
    }
    if !Path::new(&folder).join("inventory.yml").exists() {
        entry.insert(
            0,
            format!("quorate import {}{choice}{options} -o {folder}/inventory.yml", hosts.join(" ")),
        );
    }
    quorate_doctor::Project { entry, options, ..Default::default() }
}

fn show(args: &Args, project: &Project, diagnoses: &[Diagnosis]) -> Result<u8, CommandError> {
    let now = jiff::Timestamp::now().as_second();
    if args.json {
        let document = serde_json::json!({"format": 1, "at": now, "clusters": diagnoses});
        display::out(&serde_json::to_string_pretty(&document).map_err(CommandError::start)?);
    } else {
        let paint = |emphasis, text: &str| {
            let tone = match emphasis {
                Emphasis::Good => Tone::Ok,
                Emphasis::Urgent => Tone::Error,
                Emphasis::Warning => Tone::Warning,
            };
            project.look.paint(tone, text)
        };
        display::out(
            &diagnoses.iter().map(|it| quorate_doctor::text(it, &paint)).collect::<Vec<_>>().join("\n\n"),
        );
    }
    if let Some(path) = &args.shape.report {
        let page = quorate_doctor::page(diagnoses, now);
        crate::report::file::write(path, &crate::secrets::scrub(&page))
            .map_err(|error| CommandError::start(format!("cannot write {}: {error}", path.display())))?;
        display::err(&format!("wrote {}", path.display()));
    }
    Ok(if diagnoses.iter().all(|it| it.findings.is_empty()) { status::DONE } else { status::CHANGES_PENDING })
}
