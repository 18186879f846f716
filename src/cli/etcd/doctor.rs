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
use super::hosted;
use crate::cli::common::{self, CommonArgs, Project};
use crate::cli::error::CommandError;
use crate::cli::status;
use crate::cli::waiting;
use clap::Parser;
use futures::future::join_all;
use quorate_doctor::{Cluster, Diagnosis, Emphasis};
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::discovery::{self, Group};
use quorate_report::display::{self, Tone};
use std::path::Path;
use std::time::Duration;

/// Find out why an etcd cluster is slow, full or down, what has happened to it, and what will fail later. Needs only ssh, and changes nothing.
#[derive(Debug, Parser)]
#[command(
    name = "quorate doctor",
    disable_version_flag = true,
    after_help = "Exit status: 0 no problem was found (there may be advice), 10 there are findings, 4 no host could be examined, 1 the hosts have no etcd.\n\nExamples:\n  quorate doctor db1.example.com\n  quorate doctor admin@10.10.10.10 --report etcd.html\n  quorate doctor --statefulset milvus/milvus-etcd\n  quorate doctor --seconds 60       # in a project, for a problem that comes and goes\n  quorate doctor --since 3d         # what has happened over the weekend\n\nOne host is enough, also if no member runs: the others are found from there. The login needs root, or sudo."
)]
struct Args {
    /// Hosts with a member or a Patroni, or clusters of the project. Default: all clusters of the project
    #[arg(value_name = "HOST", value_delimiter = ',')]
    hosts: Vec<String>,
    /// The same, as the other commands take it
    #[arg(long, value_name = "HOST", value_delimiter = ',', hide = true)]
    host: Vec<String>,
    /// If the hosts have several clusters: examine only the one with this peer URL
    #[arg(long, value_name = "URL")]
    peer_url: Option<quorate_cluster::Endpoint>,
    /// Measure for so long
    #[arg(long, value_name = "SECONDS", default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// Show what has happened since then: an age such as 2h or 7d, or a time such as 03:00 or '2027-01-04 22:00'
    #[arg(long, value_name = "TIME", default_value = "1d", value_parser = age)]
    since: Option<Duration>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Also write all readings to a file for a bug report, without values of keys or secrets
    #[arg(long, value_name = "FILE")]
    readings: Option<std::path::PathBuf>,
    #[command(flatten)]
    shape: CommonArgs,
}

/// An age, or that of a local time. A time of day means the last one that has passed.
fn age(text: &str) -> Result<Duration, String> {
    let now = jiff::ZonedDateTime::now();
    let local =
        |time: jiff::civil::DateTime| Some(time.to_zoned_datetime(now.time_zone().clone()).ok()?.timestamp());
    let of_day = || {
        let time: jiff::civil::Time = text.parse().ok().filter(|_| text.contains(':'))?;
        local(if time <= now.time() { now.date() } else { now.date().yesterday().ok()? }.to_datetime(time))
    };
    match text.parse().ok().or_else(|| local(text.parse().ok()?)).or_else(of_day) {
        Some(then) => {
            now.timestamp().duration_since(then).try_into().map_err(|_| "that is in the future".to_owned())
        }
        None => super::operations::duration(text).map_err(|_| {
            "expected an age such as 2h or 7d, or a time such as 03:00 or '2027-01-04 22:00'".to_owned()
        }),
    }
}

pub(crate) fn command() -> clap::Command {
    let shown = ["report", "timeout", "private_key", "ssh_common_args", "ask_pass", "ask_become_pass"];
    let command = super::store::without_run_options(<Args as clap::CommandFactory>::command());
    let command = shown.iter().fold(command, |command, id| command.mut_arg(*id, |arg| arg.hide(false)));
    let [set, context] = super::import::statefulset::options();
    command.args([set.conflicts_with_all(["hosts", "inventory"]), context]).mut_arg("report", |arg| {
        arg.help("Also write an HTML page with charts, without values of keys or secrets")
    })
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    crate::cli::run(crate::cli::parsed_with(command(), args, &["events", "junit"]), doctor)
}

/// The project of this folder, or one that has only these hosts.
pub(super) fn project(shape: &CommonArgs, hosts: &[String]) -> Result<Project, CommandError> {
    let has_inventory = !shape.inventory.is_empty() || Path::new("inventory.yml").exists();
    if hosts.is_empty() && !has_inventory && !Path::new("ansible.cfg").exists() {
        return Err(CommandError::usage(
            "no host was given, and this folder has no project: quorate doctor HOST [-u USER]",
        ));
    }
    let mut shape = CommonArgs { become_: true, report: None, ..shape.clone() };
    if !has_inventory && !hosts.is_empty() {
        shape.inventory.push(format!("{},", hosts.join(",")));
    }
    super::clusters::project(&shape)
}

/// Examines the clusters of these hosts for another command.
pub(super) async fn examine_hosts(
    project: &Project,
    context: &EtcdContext,
    shape: &CommonArgs,
    hosts: &[String],
    peer_url: Option<quorate_cluster::Endpoint>,
) -> Result<Vec<Cluster>, CommandError> {
    let args = Args {
        hosts: hosts.to_vec(),
        host: Vec::new(),
        peer_url,
        seconds: 1,
        since: None,
        json: false,
        readings: None,
        shape: shape.clone(),
    };
    examine_all(&args, project, context).await
}

fn doctor(mut args: Args) -> Result<u8, CommandError> {
    args.hosts.append(&mut args.host);
    hosted::split_user(&mut args.hosts, &mut args.shape)?;
    let project = project(&args.shape, &args.hosts)?;
    if args.hosts.is_empty() {
        super::foreign::adapt(&project)?;
    }
    let runtime = common::runtime()?;
    let clusters = runtime.block_on(async {
        let run = common::silent_run(&project);
        let clusters = examine_all(&args, &project, &clusters::context(&run)).await;
        run.pool.close().await;
        clusters
    });
    runtime.shutdown_timeout(Duration::from_millis(200));
    let clusters = clusters?;
    let diagnoses: Vec<Diagnosis> = clusters.iter().map(quorate_doctor::diagnose).collect();
    let code = show(&args, &project, &diagnoses)?;
    if let Some(path) = &args.readings {
        write_readings(path, clusters, &diagnoses)?;
    }
    Ok(code)
}

/// A named host may have a client of any of the clusters, also if a package has started an etcd there.
fn share_hosts(groups: &mut [discovery::Group], named: &[String]) {
    let hosts_of = |group: &discovery::Group| -> Vec<String> {
        group.members.iter().map(|member| member.host.name.clone()).chain(group.idle.clone()).collect()
    };
    let reached: Vec<String> = groups.iter().flat_map(hosts_of).collect();

    for group in groups {
        let own = hosts_of(group);
        group.idle.extend(named.iter().filter(|host| reached.contains(host) && !own.contains(host)).cloned());
    }
}

/// Writes a line for each cluster, with the input of the rules and their result.
fn write_readings(path: &Path, clusters: Vec<Cluster>, diagnoses: &[Diagnosis]) -> Result<(), CommandError> {
    let mut text = String::new();
    for (cluster, diagnosis) in clusters.into_iter().zip(diagnoses) {
        let content = serde_json::json!({"cluster": cluster.for_others(), "diagnosis": diagnosis});
        text += &quorate_observe::record::line(&content).map_err(CommandError::start)?;
        text.push('\n');
    }
    write(path, &text)
}

fn write(path: &Path, text: &str) -> Result<(), CommandError> {
    quorate_report::file::write(path, text)
        .map_err(|error| CommandError::start(format!("cannot write {}: {error}", path.display())))?;
    display::err(&format!("wrote {}", path.display()));
    Ok(())
}

async fn examine_all(
    args: &Args,
    project: &Project,
    context: &EtcdContext,
) -> Result<Vec<Cluster>, CommandError> {
    let times = examine::Times {
        window: Duration::from_secs(args.seconds),
        past: args.since,
        began: std::time::Instant::now(),
    };
    let progress = super::store::Progress::new("examining the hosts");
    let work = async {
        let configured = configured(args, project, context)?;
        if configured.is_empty() {
            let mut groups = discovery::from_any_hosts(context, &args.hosts).await?;
            if let Some(peer) = &args.peer_url {
                groups = vec![super::import::choose(groups, Some(peer)).map_err(CommandError::start)?];
            }
            let idle: Vec<String> = groups.iter().flat_map(|it| it.idle.clone()).collect();
            for host in &idle {
                display::warning(&format!("{host} has no member of etcd"));
            }
            share_hosts(&mut groups, &args.hosts);
            return Ok(join_all(groups.into_iter().map(|group| async {
                let login = context.run.shared.options.login.clone();
                let options = selecting(args, &group, &idle) + &login;
                let other_hosts = group.idle.iter().filter(|it| !idle.contains(it)).cloned().collect();
                let cluster = examine::found(context, group, times).await;
                Cluster {
                    project: quorate_doctor::Project {
                        is_missing: true,
                        options,
                        login,
                        other_hosts,
                        ..cluster.project
                    },
                    ..cluster
                }
            }))
            .await);
        }
        let options = quorate_observe::context::cluster::inventories(context);
        let mut all = join_all(configured.iter().map(|one| examine::configured(context, one, times))).await;
        for cluster in &mut all {
            cluster.project.options.clone_from(&options);
        }
        Ok(all)
    };
    let ticks = async {
        for tick in 0_u64..=u64::MAX {
            progress.show(|| format!("{} s", tick / 2));
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    };
    if std::io::IsTerminal::is_terminal(&std::io::stderr()) {
        return tokio::select! {
            all = work => all,
            () = ticks => Ok(Vec::new()),
        };
    }

    // programs read JSON from both streams
    if args.json {
        return work.await;
    }
    waiting::on_hosts(context, &args.hosts, "the examination of the members and their hosts", work).await
}

/// The clusters of the project that the arguments name. None if an argument is unknown there.
fn configured(
    args: &Args,
    project: &Project,
    context: &EtcdContext,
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

/// The options with which operations find the same cluster. They name all its hosts, since a member list may lack some,
/// and the `idle` ones, whose clients have no key while etcd is down.
fn selecting(args: &Args, group: &Group, idle: &[String]) -> String {
    let as_typed = |name: &String| {
        args.hosts.iter().find(|it| it.starts_with(&format!("{name}:"))).unwrap_or(name).clone()
    };
    let mut hosts: Vec<String> =
        group.members.iter().map(|it| &it.host.name).chain(idle).map(as_typed).collect();
    hosts.dedup();
    let peer = group.members.iter().any(|it| it.has_neighbours).then(|| group.members[0].selector());
    hosted::selecting(&hosts, peer.as_ref())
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
        let texts: Vec<String> = diagnoses.iter().map(|it| quorate_doctor::text(it, &paint)).collect();
        display::out(&quorate_report::wrap::fitted(&texts.join("\n\n")));
    }
    if let Some(path) = &args.shape.report {
        let page = quorate_doctor::page(diagnoses, now);
        write(path, &quorate_playbook::secrets::scrub(&page))?;
    }
    Ok(if diagnoses.iter().all(|it| it.findings.is_empty()) { status::DONE } else { status::CHANGES_PENDING })
}
