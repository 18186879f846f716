//! `quorate status`: shows the state of the clusters of an inventory, and what to do next. It changes nothing.
//!
//! In: an inventory. Out: a block of text for each cluster, or JSON. The exit status shows whether anything is wrong.
//!
//! Problems and their commands come from the planner, on the facts that operations use. At the same time,
//! each host reports the endpoints in the configuration of clients (`client_files`).
//!
//! **Invariant:** a host that does not answer delays the output by seconds, and never hides the answers of others.
//!
//! Not here: measurements of disks, clocks and the network, which `quorate doctor` makes on the hosts.

mod clients;
mod judge;
mod show;

use super::client_files::{self, HostAnswers};
use super::clusters::{self, ConfiguredCluster};
use crate::cli::common::{self, CommonArgs, Project};
use crate::cli::error::CommandError;
use crate::cli::waiting;
use clap::Parser;
use judge::{Backup, ClusterStatus};
use quorate_cluster::{Observation, Scheme, SpecMember};
use quorate_observe::backups::{Backups, FOR_REPORT};
use quorate_observe::context::cluster::{Cluster, EtcdContext, inventories};
use quorate_observe::discovery::host::Host;
use quorate_observe::facts::{self, Patience};
use quorate_observe::reach::{ClusterConnections, Fallback};
use quorate_observe::{self as observe, discovery, inventory};
use quorate_operations::EtcdRun;
use quorate_pki::cert::Certificate;
use quorate_planner::clients::{Clients, Fault, WantedClients};
use quorate_planner::facts::MemberReport;
use quorate_planner::{Facts, Finding, Inventory, Reason};
use quorate_report::display;
use std::time::{Duration, Instant};

/// With `--watch`, the files of clients are read at this interval. The members are queried more often.
const HOSTS_INTERVAL: Duration = Duration::from_mins(1);
/// The maximum time to wait for the facts of a host.
const HOST_TIMEOUT: Duration = Patience::REPORT.host;

/// Show the state of each etcd cluster: members, versions, alarms, certificates, backups, clients and next steps.
#[derive(Debug, Parser)]
#[command(
    name = "quorate status",
    disable_version_flag = true,
    after_help = "Exit status: 0 nothing has to be done (there may be advice), 10 something has to be done, 2 a cluster has no quorum, 4 no member of a cluster answered.\n\nExamples:\n  quorate status\n  quorate status etcd-prod --watch\n  quorate status --json | jq '.clusters[].next'\n\nTo find out why a cluster is slow, full or down: quorate doctor"
)]
struct Args {
    /// Show only these clusters
    #[arg(value_name = "CLUSTER")]
    clusters: Vec<String>,
    /// Update the output at this interval, until Ctrl-C
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "2", value_parser = clap::value_parser!(u64).range(1..))]
    watch: Option<u64>,
    /// Print JSON; with --watch, one line each time
    #[arg(long)]
    json: bool,
    /// Query only the members, without ssh; omits certificates, configurations and clients
    #[arg(long)]
    members_only: bool,
    #[command(flatten)]
    shape: CommonArgs,
}

pub(crate) fn command() -> clap::Command {
    let command = crate::cli::hide_options(
        super::hosted::with_options(<Args as clap::CommandFactory>::command()),
        &crate::cli::RUN_OPTIONS,
    )
    .mut_arg("ask_become_pass", |arg| arg.hide(false));
    crate::cli::hide_options(command, &["become_", "become_user", "become_method", "module_path", "lenient"])
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    crate::cli::run(crate::cli::parsed_read_only(command(), args), |args: Args| overview(&args))
}

/// A cluster of the inventory, how its members are reached, and their last answers.
struct Watched {
    cluster: Cluster,
    reach: ClusterConnections,
    seen: Option<Observation>,
    /// What the planner has got.
    known: (Facts, Inventory),
    /// The bytes that the values of a full database need, as the first look has found them.
    values: Option<u64>,
    /// The planner's findings.
    problems: Vec<Finding>,
    /// The clients, and what the inventory says about them; `None` if the hosts were not asked.
    clients: Option<(Clients, WantedClients)>,
    backups: Backups,
    /// The project has a vault with keys.
    has_vault: bool,
    lacks_keys: Option<Fault>,
}

fn overview(args: &Args) -> Result<u8, CommandError> {
    let mut shape = args.shape.clone();
    shape.become_ = true;
    let project = super::clusters::project(&shape)?;
    super::foreign::adapt(&project)?;
    let runtime = common::runtime()?;
    let code = runtime.block_on(async {
        let run = common::silent_run(&project);
        let done = show_states(args, &project, &run).await;
        run.pool.close().await;
        done
    });
    runtime.shutdown_timeout(Duration::from_millis(200));
    code
}

/// Queries the clusters and prints their state: once, or with `--watch` until Ctrl-C.
async fn show_states(args: &Args, project: &Project, run: &EtcdRun) -> Result<u8, CommandError> {
    let guard = clusters::context(run);
    let mut watched = watched_clusters(args, project, &guard)?;
    let inventory = inventories(&guard);
    let mut answers = HostAnswers::default();
    let mut hosts_queried: Option<Instant> = None;
    let mut hosts = Vec::new();
    if !args.members_only {
        hosts.extend(
            watched.iter().flat_map(|one| &one.cluster.spec.members).map(|member| member.host.clone()),
        );
    }

    loop {
        let members = futures::future::join_all(watched.iter_mut().map(|one| async {
            let seen = if args.members_only {
                let seen = observe(one, args.watch.is_none()).await;
                let cluster = quorate_cluster::facts::cluster_facts(&seen, one.cluster.policy.max_lag, None);
                one.known = (Facts { cluster, ..Facts::default() }, inventory::of(&guard, &one.cluster));
                one.problems = quorate_planner::findings(&one.known.0, &one.known.1);
                one.problems.retain(|problem| matches!(*problem.reason, Reason::Due(_)));
                seen
            } else {
                examine(one, &guard, if args.watch.is_none() { facts::SHORT_SETTLE } else { Duration::ZERO })
                    .await
            };
            one.seen = Some(match &one.seen {
                Some(before) => seen.with_earlier_answers(before),
                None => seen,
            });
        }));
        let asks_hosts = !args.members_only && hosts_queried.is_none_or(|at| at.elapsed() >= HOSTS_INTERVAL);
        let look = async {
            if asks_hosts {
                hosts_queried = Some(Instant::now());
                answers = tokio::join!(members, client_files::of_inventory(&guard)).1;
            } else {
                members.await;
            }
        };
        // programs read JSON from both streams, and `--watch` shows the time of its last look
        if args.json || args.watch.is_some() {
            Box::pin(look).await;
        } else {
            waiting::on_hosts(&guard, &hosts, "the answers of the members and their hosts", look).await;
        }

        let clusters = cluster_states(&watched, &answers, &inventory);
        let code = show::code(&clusters);
        let Some(seconds) = args.watch else {
            display::out(&if args.json {
                show::json(&clusters, true)
            } else {
                quorate_report::wrap::fitted(&show::text(&clusters, project.look))
            });
            return Ok(code);
        };
        if args.json {
            display::out(&show::json(&clusters, false));
        } else {
            show::redraw(&clusters, project.look, seconds);
        }
        tokio::select! {
            () = tokio::time::sleep(Duration::from_secs(seconds)) => {}
            _ = tokio::signal::ctrl_c() => {
                if !args.json {
                    show::print_last(&clusters, project.look);
                }
                return Ok(code);
            }
        }
    }
}

/// Queries members, hosts and clients. An election may take the time `settle`.
async fn examine(one: &mut Watched, guard: &EtcdContext, settle: Duration) -> Observation {
    let patience = Patience { settle, ..Patience::REPORT };
    let ((), (mut facts, seen), inspected) = tokio::join!(
        one.backups.list_copies(FOR_REPORT),
        facts::collect(guard, &one.cluster, &mut one.reach, patience),
        observe::clients::inspect(guard, one.cluster.name(), &[], HOST_TIMEOUT)
    );
    for member in one.reach.spec.members.iter().filter(|it| it.client.scheme() == Scheme::Https) {
        let answers =
            seen.members.iter().any(|it| it.host.as_ref() == Some(&member.host) && it.via.is_some());
        let is_unknown =
            facts.hosts.get(&member.host).is_none_or(|it| it.next_start.certificate_ends.is_none());
        if answers
            && is_unknown
            && facts.statefulset.is_none()
            && guard.run.pool.running(&member.host).is_some()
        {
            let end = certificate_of_process(guard, member).await;
            let blank = || MemberReport { clock: judge::now(), ..MemberReport::default() };
            facts.hosts.entry(member.host.clone()).or_insert_with(blank).next_start.certificate_ends = end;
        }
    }
    // with `--watch`, a backup is read again only if the data has changed
    for (name, host) in &mut facts.hosts {
        let before = one
            .known
            .0
            .hosts
            .get(name)
            .filter(|before| before.data == host.data && before.log_runs == host.log_runs);
        host.salvage = host.salvage.take().or_else(|| before?.salvage.clone());
    }
    observe::salvage::consider(guard, &one.cluster, &mut facts).await;
    if one.seen.is_none() {
        one.values = observe::advice::values(&facts, &one.reach, &seen).await;
    }
    facts.cluster.values = one.values;
    let inventory = inventory::of(guard, &one.cluster);
    let (inventory, clients) = tokio::join!(
        Box::pin(one.backups.with_evidence(inventory, (&facts, &seen), &one.reach)),
        Box::pin(inspected.complete(guard, &one.cluster, &one.reach, &seen, HOST_TIMEOUT))
    );
    one.known = (facts, inventory);
    one.lacks_keys = observe::advice::lacking_keys(guard, &one.cluster, &one.reach, &one.backups);
    one.problems = quorate_planner::findings(&one.known.0, &one.known.1);
    one.clients = Some((clients, observe::clients::wanted(guard, &one.cluster)));
    seen
}

/// When the certificate of a member expires whose next start is unknown.
async fn certificate_of_process(guard: &EtcdContext, member: &SpecMember) -> Option<i64> {
    let found =
        discovery::member_at(guard, Host::open(guard, &member.host).await.ok()?, &member.peer).await?;
    let pem = found.host.read(&found.setup.readable(found.setup.current("cert-file")?)?).await.ok()?;
    Some(Certificate::load(&pem).ok()?.not_after)
}

/// Queries only the members. If it `waits`, an election may end first.
async fn observe(one: &mut Watched, waits: bool) -> Observation {
    let began = Instant::now();
    loop {
        let seen = one.reach.observe().await;
        if !waits || !one.cluster.may_be_electing(&seen) || began.elapsed() >= facts::SHORT_SETTLE {
            return seen;
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

fn cluster_states(watched: &[Watched], answers: &HostAnswers, inventory: &str) -> Vec<ClusterStatus> {
    let all_clusters: Vec<&Observation> = watched.iter().filter_map(|one| one.seen.as_ref()).collect();
    let one = |one: &Watched| {
        let seen = one.seen.as_ref()?;
        let saved = one.backups.catalogue(Some(seen));
        let backup = saved.of_this_life().next();
        let facts = judge::ClusterFacts {
            cluster: &one.cluster,
            seen,
            all_clusters: &all_clusters,
            answers,
            problems: &one.problems,
            knows_hosts: one.clients.is_some(),
            clients: one.clients.as_ref(),
            access_problem: one.reach.trouble.as_deref(),
            lacks_keys: one.lacks_keys.as_ref(),
            hosts: &one.known.0.hosts,
            advise: &|cure| quorate_planner::advise(&one.known.0, &one.known.1, cure),
            has_vault: one.has_vault,
            older_backup: backup.is_none()
                && one.known.1.evidence.other_data.is_none()
                && saved.best().is_some_and(|it| it.flaw.is_none()),
            backup: backup.map(|it| Backup {
                file: one.backups.name(it),
                age: it.age().as_secs(),
                other_container: one.backups.other_container(&it.facts.source),
            }),
            backup_trouble: one.backups.report(&saved),
            inventory,
        };
        Some(judge::judge(&facts))
    };
    watched.iter().filter_map(one).collect()
}

/// The clusters that the command line selects.
fn watched_clusters(
    args: &Args,
    project: &Project,
    guard: &EtcdContext,
) -> Result<Vec<Watched>, CommandError> {
    let found = clusters::selected(project, guard, &args.clusters)?;
    let one = |ConfiguredCluster { cluster, backups }| {
        let reach = ClusterConnections::new(guard, &cluster, None).or(Fallback::Hosts);
        let has_vault = observe::advice::has_vault(guard, &cluster);
        Watched {
            reach,
            cluster,
            seen: None,
            known: Default::default(),
            lacks_keys: None,
            values: None,
            problems: Vec::new(),
            clients: None,
            backups,
            has_vault,
        }
    };
    Ok(found.into_iter().map(one).collect())
}

#[cfg(test)]
mod tests;
