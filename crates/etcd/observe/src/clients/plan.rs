//! `etcd_client_plan`: collects facts about the clients, and returns what the planner decides. It changes no host.
//!
//! Lines in the result `report` are repeated after the recap if the task has `vars: {quorate_summary: true}`.

use super::verify::Check;
use super::{apps, auth, clusters, inspect, postgres_hosts, review, script, secrets, turns, verify, voter};
use crate::context::cluster::{Cluster, EtcdContext, inventories, value};
use crate::context::request::{self, yes};
use crate::patroni::host::Instance;
use crate::patroni::keys;
use crate::round::Round;
use crate::session::EtcdSession;
use crate::{EtcdCall, advice};
use quorate_planner::Release;
use quorate_planner::clients::endpoints::{self, ClientEndpoint, Stale, pair};
use quorate_planner::clients::{Fault, Owner, UnitState, WantedClients, faults, operations};
use quorate_run::FailureCause;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict};
use serde::Deserialize;
use std::collections::BTreeSet;

/// What a task asks. Unless `required` is off, a check fails the task.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Checks that the controller has the keys and passwords that are in use, or only the key `leaf` below `pki_dir`.
    Secrets { leaf: Option<String> },
    /// The lines in `found`, each as `FILE|LINE|HOST:PORT`, that name a member which no cluster in `seen` has.
    Stale { found: Vec<String>, seen: Vec<SeenCluster> },
    /// The `turns` in which these hosts reboot, or are drained for a `playbook`.
    Reboot { hosts: Vec<String>, playbook: Option<String> },
    /// Records that the task's host has had its turn in this `round`.
    Rebooted { round: String, is_last: bool },
    /// The one turn in which a host is drained; with `inputs`, for the playbook that has this digest.
    Drain { hosts: Vec<String>, inputs: Option<String> },
    /// The `turns` in which these hosts come back.
    Undrain { hosts: Vec<String> },
    /// The `steps` of the role `etcd_auth` that prepare authentication on these hosts.
    Auth { hosts: Vec<String> },
    /// Those that turn it on or off.
    AuthSwitch { hosts: Vec<String> },
    /// Whether it is `enabled`.
    AuthState,
    /// The applications in `etcd_apps`. Unless `required`, users are not looked at, and the cluster need not answer.
    Apps {
        #[serde(default = "yes")]
        required: bool,
    },
    /// Writes `etcd_app` into the inventory.
    AppRecord,
    /// Connects with the files of `etcd_app`.
    AppLogin,
    /// The hosts on which Patroni runs, and their `targets` for Prometheus.
    Hosts,
    /// The `certificates` of the Patronis and vip-managers that `pgsql.yml` has not set up, and the `hosts` of these Patronis.
    Certificates,
    /// The `restarts` of vip-managers that are older than a member, or of all if the members on `hosts` have just stopped.
    Watches { hosts: Vec<String> },
    /// Checks that each client would work with a new CA.
    Ca,
    /// Checks that no Patroni needs URLs that the inventory no longer has.
    Move,
    /// Checks that no primary steps down while one member restarts.
    Restart { required: bool },
    /// Checks that no primary steps down while all members are stopped.
    Outage { required: bool },
    /// Checks that PostgreSQL loses no rows if etcd starts empty.
    Rebuild,
    /// Checks that the clients work with this release of etcd.
    Upgrade { release: String },
    /// Checks that each Patroni renews its key, exactly the primary has the virtual IP, and API servers are ready.
    Verify {
        /// Also checks that authentication is as the inventory has it, and reports what else differs.
        applied: bool,
        /// Names the commands that give the clients the present members.
        #[serde(default)]
        by_hand: bool,
        timeout: u64,
        required: bool,
    },
    /// Waits until the Patronis on `hosts` work and replicate, and unless they count `alone`, all others.
    Ready { hosts: Vec<String>, alone: bool, timeout: u64 },
}

/// A result of `etcd_info`, which is empty if that has failed.
#[derive(Deserialize)]
pub struct SeenCluster {
    quorum: Option<bool>,
    members: Option<Vec<SeenMember>>,
}

#[derive(Deserialize)]
struct SeenMember {
    client_urls: Option<Vec<String>>,
}

pub async fn plan(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    let mut result = Box::pin(answer(call, request::read(&call.args, "request")?)).await?;
    if let Some(report) = result.get("report") {
        call.run.summary.add(call.scope, report);
    }
    result.insert("changed", result.get("changed").is_some_and(Value::is_truthy));
    Ok(result)
}

async fn answer(call: &EtcdCall<'_>, request: Request) -> Result<Dict, TaskFailure> {
    let (context, open) = (&EtcdContext::of(call), || Box::pin(EtcdSession::open(call)));
    let report = match request {
        Request::Secrets { leaf } => {
            return secrets::check(context, call.scope, leaf.as_deref()).await.map(|()| Dict::new());
        }
        Request::Reboot { hosts, playbook } => {
            return Box::pin(turns::reboot(context, call.scope, hosts, playbook.as_deref())).await;
        }
        Request::Rebooted { round, is_last } => {
            match Round::named(&round) {
                _ if call.check => {}
                round if is_last => round.end(),
                round => round.note(&[call.host.to_string()]),
            }
            Vec::new()
        }
        Request::Drain { hosts, inputs } => {
            return Box::pin(turns::drain(context, call.scope, &hosts, inputs.as_deref())).await;
        }
        Request::Undrain { hosts } => return Box::pin(turns::undrain(context, call.scope, &hosts)).await,
        Request::Auth { hosts } => return auth::prepare(&mut open().await?, hosts).await,
        Request::AuthSwitch { hosts } => return auth::switch(&mut open().await?, hosts).await,
        Request::AuthState => {
            let (client, _) = open().await?.any_voter().await?;
            return Ok(
                dict! {"enabled" => super::auth_state(&client, None).await.is_some_and(|auth| auth.enabled)},
            );
        }
        Request::Apps { required } => return apps::plan(&mut open().await?, required).await,
        Request::AppRecord => return apps::record(&open().await?),
        Request::Hosts => return Ok(super::targets::plan(context, open().await?.cluster.name()).await),
        Request::Certificates => return Ok(certificates(&mut open().await?, context).await),
        Request::Watches { hosts } => return Ok(super::watches::plan(&mut open().await?, &hosts).await),
        Request::Stale { found, seen } => Box::pin(stale(context, call.host, &found, &seen)).await,
        Request::AppLogin => apps::login(&mut open().await?).await?,
        Request::Ca => super::credentials::new_ca(&mut open().await?).await?,
        Request::Move => review::move_urls(&mut open().await?).await?,
        Request::Restart { required } => restart(&mut open().await?, context, required).await?,
        Request::Outage { required } => outage(&mut open().await?, context, required).await?,
        Request::Rebuild => review::other_data(&mut open().await?, None).await?,
        Request::Upgrade { release } => upgrade(&mut open().await?, context, &release).await?,
        Request::Verify { applied, by_hand, timeout, required } => {
            let check = Check { applied, by_hand, required, timeout, ..Check::default() };
            verify::verify(&mut open().await?, &check).await?
        }
        Request::Ready { hosts, alone, timeout } => {
            let check = Check { hosts, alone, is_reboot: true, required: true, timeout, ..Check::default() };
            verify::verify(&mut open().await?, &check).await?
        }
    };
    Ok(dict! {"report" => list(&report)})
}

/// The certificates of Patronis and vip-managers that `pgsql.yml` has not issued. Patroni reads its own for each connection,
/// vip-manager only when it starts.
async fn certificates(session: &mut EtcdSession<'_>, context: &EtcdContext) -> Dict {
    let inspected = inspect(context, session.cluster.name(), &[], script::TIMEOUT).await;
    let seen = session.look().await;
    let (mut found, mut hosts) = (Vec::new(), Vec::new());
    for patroni in inspected.with_keys(&session.reach, &seen).await.patronis {
        if patroni.owner == Owner::Project {
            continue;
        }
        if !patroni.managed {
            hosts.push(Value::dict(dict! {"host" => &patroni.host, "has_tls" => patroni.has_tls}));
        }
        for (path, _) in &patroni.certificates {
            let vip = patroni.vip.as_ref().filter(|it| {
                it.process.is_some()
                    && it.credentials.certificate.as_ref().is_some_and(|file| file.path == *path)
            });
            let unit = vip.map_or("", |it| it.unit.as_str());
            found.push(Value::dict(dict! {"host" => &patroni.host, "path" => path, "restart" => unit}));
        }
    }
    dict! {"certificates" => Value::list(found), "hosts" => Value::list(hosts)}
}

pub(super) fn list(texts: &[String]) -> Value {
    texts.iter().map(Value::from).collect()
}

pub(super) fn refused(reason: impl std::fmt::Display) -> TaskFailure {
    TaskFailure::action(reason.to_string()).because(FailureCause::Refused)
}

fn if_required(required: bool, checked: Result<(), operations::Refusal>) -> Result<(), TaskFailure> {
    if required { checked.map_err(refused) } else { Ok(()) }
}

/// Compares the timeouts of each PostgreSQL cluster with an election: those in etcd, or else those of the inventory.
async fn restart(
    session: &mut EtcdSession<'_>,
    context: &EtcdContext,
    required: bool,
) -> Result<Vec<String>, TaskFailure> {
    let seen = session.look().await;
    let client = voter(&session.reach, &seen).await;
    let (mut prefixes, mut report) = (BTreeSet::new(), Vec::new());
    for host in postgres_hosts(context, session.cluster.name()) {
        let Some(patroni) =
            Instance::of_inventory(context, &host).filter(|it| prefixes.insert(it.prefix.clone()))
        else {
            continue;
        };
        let stored = match &client {
            Some(client) => keys::read(client, &patroni.prefix).await.ok().and_then(|keys| keys.settings),
            None => None,
        };
        let settings =
            stored.or_else(|| keys::settings(&inventory_timeouts(context, &host))).unwrap_or_default();
        let election = session.cluster.election;
        if_required(required, operations::check_restart(patroni.scope(), settings, election))?;
        report.push(format!(
            "PostgreSQL cluster {} can work without etcd for {} s; a restart of a member interrupts etcd for {} s at most",
            patroni.scope(),
            operations::tolerance(&settings).as_secs_f64(),
            operations::interruption(election).as_secs_f64()
        ));
    }
    Ok(report)
}

fn inventory_timeouts(context: &EtcdContext, host: &str) -> Dict {
    let (scope, mut timeouts) = (context.scope(host), Dict::new());
    for name in ["ttl", "loop_wait", "retry_timeout"] {
        timeouts.insert(name, value(&scope, &format!("pg_{name}")).unwrap_or(Value::Null));
    }
    timeouts
}

async fn outage(
    session: &mut EtcdSession<'_>,
    context: &EtcdContext,
    required: bool,
) -> Result<Vec<String>, TaskFailure> {
    let inspected = inspect(context, session.cluster.name(), &[], script::TIMEOUT).await;
    let seen = session.look().await;
    let clients = inspected.with_keys(&session.reach, &seen).await;
    let checked = operations::check_outage(&clients);
    let accepted = match &checked {
        Err(operations::Refusal::NoFailsafe { scope, .. }) => Some(format!(
            "WARNING: the primary of PostgreSQL cluster {scope} may step down while all members are stopped: its \
             failsafe_mode is off, and it is not paused"
        )),
        Err(operations::Refusal::BeforeFailsafe { scope, .. }) => Some(format!(
            "WARNING: the primary of PostgreSQL cluster {scope} may step down while all members are stopped: its \
             Patroni has no failsafe_mode, and it is not paused"
        )),
        _ => None,
    };
    if_required(required, checked)?;
    let mut silent = postgres_hosts(context, session.cluster.name());
    let unreachable = clients.patronis.iter().filter(|it| it.state == UnitState::Unreachable);
    silent.extend(unreachable.filter(|it| it.owner != Owner::Quorate).map(|it| it.host.clone()));
    silent.retain(|host| {
        !clients.patronis.iter().any(|it| it.host == *host && it.runs() && clients.settings(it).is_some())
    });
    let warning = format!(
        "WARNING: Patroni does not answer on {}: a PostgreSQL primary may step down while all members of {} are stopped",
        silent.join(", "),
        session.cluster.name()
    );
    let addresses = faults(&clients, &WantedClients::default()).into_iter();
    let addresses =
        addresses.filter(|it| matches!(it, Fault::VipNeedsLeader(_))).map(|it| format!("WARNING: {it}"));
    Ok(accepted.into_iter().chain((!silent.is_empty()).then_some(warning)).chain(addresses).collect())
}

/// Also checks Patronis on the hosts of members, whether or not the inventory has them as clients.
async fn upgrade(
    session: &mut EtcdSession<'_>,
    context: &EtcdContext,
    release: &str,
) -> Result<Vec<String>, TaskFailure> {
    let members: Vec<String> = session.cluster.spec.members.iter().map(|it| it.host.clone()).collect();
    let inspected = inspect(context, session.cluster.name(), &members, script::TIMEOUT).await;
    let seen = session.look().await;
    let clients = inspected.with_keys(&session.reach, &seen).await;
    let release =
        Release::parse(release).ok_or_else(|| refused(format!("`{release}` is no version of etcd 3")))?;
    let is_accepted =
        value(session.call.scope, "etcd_client_ready").and_then(|it| it.to_bool_loose()) == Some(false);
    let warnings = match operations::check_upgrade(&clients, release, &inventories(context)) {
        Err(refusal @ operations::Refusal::LocksOut { .. }) if is_accepted => Ok(vec![refusal.to_string()]),
        checked => checked,
    };
    Ok(warnings.map_err(refused)?.iter().map(|warning| format!("WARNING: {warning}")).collect())
}

/// The lines of a host's files that have the endpoint of a removed member.
async fn stale(context: &EtcdContext, host: &str, found: &[String], seen: &[SeenCluster]) -> Vec<String> {
    let endpoint = |text: &String| {
        let mut parts = text.rsplitn(3, '|');
        let (endpoint, line) = (pair(parts.next()?), parts.next()?.parse().ok()?);
        let file = parts.next()?.to_owned();
        Some(ClientEndpoint {
            host: host.to_owned(),
            keeper: super::keeper(context, host, &file),
            file,
            line,
            endpoint,
            addresses: Vec::new(),
        })
    };
    let mut found: Vec<ClientEndpoint> = found.iter().filter_map(endpoint).collect();
    // a plan has the members of afterwards, but the files are those of now
    if found.is_empty() || context.run.forecast.get().is_some_and(|it| it.changes_members()) {
        return Vec::new();
    }
    super::add_addresses(context, host, &mut found).await;
    let agreed = seen.iter().filter(|it| it.quorum == Some(true));
    let urls =
        agreed.flat_map(|it| it.members.iter().flatten()).flat_map(|it| it.client_urls.iter().flatten());
    let members = urls.map(|url| pair(url)).collect();
    let clusters = clusters(context);
    let urls = |cluster: &Cluster| {
        cluster.spec.members.iter().map(|it| pair(&it.client.to_string())).collect::<Vec<_>>()
    };
    let stale =
        endpoints::stale(&found, &members, &BTreeSet::new(), &clusters.iter().flat_map(urls).collect());
    let has_quorum = |cluster: &&Cluster| urls(cluster).iter().any(|url| members.contains(url));
    let Some(cluster) = clusters.iter().find(has_quorum).or(clusters.first()) else { return Vec::new() };
    let faults = Stale::faults(&stale.into_iter().cloned().collect::<Vec<_>>());
    let mut lines = Vec::new();
    for (fault, next) in faults.iter().zip(advice::for_faults(context, cluster, &faults).await) {
        let Fault::Stale(stale) = fault else { continue };
        lines.extend(stale.lines.iter().map(|it| {
            format!(
                "{}:{} names {}, which is not a member{}{next}",
                it.file,
                it.line,
                it.endpoint,
                stale.by_hand()
            )
        }));
    }
    lines
}
