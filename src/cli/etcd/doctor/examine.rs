//! Examines one cluster: the planner's facts, and at the same time the measurements of all its members.

use crate::cli::etcd::client_files;
use crate::cli::etcd::clusters::ConfiguredCluster;
use crate::cli::etcd::store::Progress;
use futures::future::join_all;
use quorate_cluster::observation::Alarm;
use quorate_cluster::{
    ClusterSpec, Endpoint, GuardPolicy, MemberCondition, MemberRole, Observation, SpecMember, TargetMember,
};
use quorate_doctor::metrics::{Metrics, Window};
use quorate_doctor::setup::{announce_tls, is_loopback, urls};
use quorate_doctor::timeline::Past;
use quorate_doctor::{Cluster, Member, Status};
use quorate_host::question::Measuring;
use quorate_host::surroundings::Surroundings;
use quorate_host::{Question, Reading, Runtime, Unread};
use quorate_observe::backups::{self, FOR_REPORT};
use quorate_observe::clients::Inspected;
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::discovery::credentials::{self, Credentials};
use quorate_observe::discovery::host::{Host, PATIENCE, Routes};
use quorate_observe::discovery::{self, Found, Group};
use quorate_observe::facts::{self, Patience};
use quorate_observe::reach::{ClusterConnections, Fallback, root_login};
use quorate_observe::senders::differing_voters;
use quorate_observe::{clients, contents, events, inventory, trial};
use quorate_planner::clients::endpoints::{Keeper, Stale};
use quorate_planner::clients::risks::risks;
use quorate_planner::clients::service::Service;
use quorate_planner::clients::{Clients, WantedClients, faults};
use quorate_planner::endpoint::Scheme;
use quorate_planner::facts::MemberReport;
use quorate_planner::{Facts, Inventory, WantedHost};
use quorate_store::catalogue::{Catalogue, Entry, Listing, Owner};
use quorate_store::timer::HostTimer;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Larger stores are not compared, since that slows the members down.
const LARGEST_COMPARED: u64 = 256 << 20;
const FOR_COMPARISON: Duration = Duration::from_secs(45);

/// How long the members are measured, and how far back the timeline goes, if there is one.
#[derive(Clone, Copy)]
pub(super) struct Times {
    pub(super) window: Duration,
    pub(super) past: Option<Duration>,
    /// The moment from which `past` counts, since the logs are read only after the measurements.
    pub(super) began: Instant,
}

/// A cluster of the project.
pub(super) async fn configured(context: &EtcdContext, of: &ConfiguredCluster, times: Times) -> Cluster {
    let visit = async |wanted: &SpecMember| {
        Ok(discovery::member_at(context, Host::open(context, &wanted.host).await?, &wanted.peer).await)
    };
    let mut group = Group::default();
    let has_hosts = inventory::has_hosts(context, &of.cluster.spec);
    for visited in join_all(of.cluster.spec.members.iter().filter(|_| has_hosts).map(visit)).await {
        match visited {
            Ok(found) => group.members.extend(found),
            Err(why) => group.unexamined.push(why),
        }
    }
    let mut reach = ClusterConnections::new(context, &of.cluster, None).or(Fallback::Hosts);
    let patience = Patience {
        host: Duration::from_secs(if group.unexamined.is_empty() { 12 } else { 5 }),
        data: PATIENCE,
        settle: Duration::from_secs(3),
        ..Patience::REPORT
    };
    let mut backups = of.backups.clone();
    let ((mut facts, seen), members, files, ()) = tokio::join!(
        facts::collect(context, &of.cluster, &mut reach, patience),
        measure(&group, times.window),
        Box::pin(client_files::of_inventory(context)),
        backups.list_copies(FOR_REPORT)
    );
    quorate_observe::salvage::consider(context, &of.cluster, &mut facts).await;
    let saved = backups.catalogue(Some(&seen));
    let backup = saved.entries.iter().find(|it| it.is_usable()).map(|it| it.age().as_secs());
    let backup_trouble = backups.diagnosis(&saved);
    let inspected = Box::pin(clients::inspect(context, of.cluster.name(), &[], patience.host)).await;
    let found = Box::pin(inspected.complete(context, &of.cluster, &reach, &seen, patience.host)).await;
    let others = clients::clusters(context).into_iter().filter(|it| it.name() != of.cluster.name());
    let others: Vec<String> = others.flat_map(|it| it.spec.members).map(|it| it.client.to_string()).collect();
    let stale = Stale::faults(&files.stale(&of.cluster.spec, &seen, &others));
    let project = quorate_doctor::Project { backup, backup_trouble, ..Default::default() };
    let inventory = backups.with_evidence(inventory::of(context, &of.cluster), (&facts, &seen), &reach).await;
    let keys = Vec::from_iter(quorate_observe::advice::lacking_keys(context, &of.cluster, &reach, &backups));
    let wanted = clients::wanted(context, &of.cluster);
    let clients = [keys, faults(&found, &wanted), stale].concat();
    let (traces, past) = tokio::join!(
        Box::pin(inspected.traces(context, &clients)),
        Box::pin(past(context, &group, (&inspected, &found), times))
    );
    let cluster = Cluster {
        past,
        service: Service::of(&found, &wanted),
        members,
        unexamined: group.unexamined,
        traces,
        clients,
        risks: risks(&found),
        facts,
        inventory,
        project,
        ..Cluster::default()
    };
    complete(cluster, &group.members, &reach, &seen).await
}

/// A cluster without a project.
pub(super) async fn found(context: &EtcdContext, group: Group, times: Times) -> Cluster {
    let mut inventory = describe(&group);
    let own = group.members.iter().map(|it| SpecMember {
        host: it.label.clone(),
        name: Some(it.setup.name().to_owned()),
        client: it.client(),
        peer: it.peer(),
    });
    let usual = group.members[0].client();
    let missing = group.missing.iter().map(|(peer, _)| {
        let host = peer.address().host.clone();
        SpecMember {
            client: Endpoint::new(usual.scheme(), &host, usual.address().port),
            host,
            name: None,
            peer: peer.clone(),
        }
    });
    let spec = ClusterSpec { name: inventory.cluster.clone(), members: own.chain(missing).collect() };
    let best = group.members.iter().max_by_key(|it| {
        (it.answers, it.files.as_ref().is_some_and(|it| it.pair.is_some()), it.identity.is_some())
    });
    let routes = Routes(group.members.iter().flat_map(Found::routes).collect());
    let mut reach =
        ClusterConnections::with_access(spec, routes.access(best.and_then(|it| it.identity.clone())));
    let collect = async {
        let began = Instant::now();
        loop {
            let (facts, seen) = collect(context, &group, &mut reach).await;
            if !facts.is_unsettled() || began.elapsed() > Duration::from_secs(4) {
                break (facts, seen);
            }
            tokio::time::sleep(Duration::from_millis(1500)).await;
        }
    };
    let ((mut facts, seen), members, (project, saved)) =
        tokio::join!(collect, measure(&group, times.window), timers(&group, &mut inventory));
    inventory.evidence.other_data =
        saved.and_then(|all| backups::identity::compare(&all, &seen, name_on_member));
    let unexamined: Vec<quorate_doctor::Unexamined> = group
        .missing
        .iter()
        .filter_map(|(_, host)| host.as_ref().err())
        .chain(&group.unexamined)
        .cloned()
        .collect();
    facts.unexamined = unexamined
        .iter()
        .filter(|failed| failed.is_up)
        .map(|failed| (failed.host.clone(), failed.why.clone()))
        .collect();
    for silent in
        group.members.iter().filter(|it| !facts.hosts.contains_key(&it.label) && it.setup.data().is_some())
    {
        facts.unexamined.insert(silent.label.clone(), "the host has not reported its data".to_owned());
    }
    let mut hosts: Vec<String> =
        group.members.iter().map(|member| member.host.name.clone()).chain(group.idle.clone()).collect();
    let (inspected, found) =
        Box::pin(find_clients(context, &inventory.cluster, &mut hosts, &reach, &seen)).await;
    // the clients that `--host` imports
    let keeper = |host: &str, file: &str| {
        let has_patroni =
            found.patronis.iter().any(|it| it.host == host) && !file.starts_with("/etc/profile.d/");
        if has_patroni || file.starts_with("/etc/kubernetes/") { Keeper::Quorate } else { Keeper::Owner }
    };
    let stale =
        Box::pin(client_files::of_hosts(context, &hosts, keeper)).await.stale(&reach.spec, &seen, &[]);
    let clients = [faults(&found, &WantedClients::default()), Stale::faults(&stale)].concat();
    let (traces, past) = tokio::join!(
        Box::pin(inspected.traces(context, &clients)),
        Box::pin(past(context, &group, (&inspected, &found), times))
    );
    let risks = risks(&found);
    complete(
        Cluster {
            members,
            service: Service::of(&found, &WantedClients::default()),
            clients,
            risks,
            traces,
            past,
            unexamined,
            facts,
            inventory,
            project,
            ..Cluster::default()
        },
        &group.members,
        &reach,
        &seen,
    )
    .await
}

/// Pods have no hosts whose logs could be read.
async fn past(
    context: &EtcdContext,
    group: &Group,
    clients: (&Inspected, &Clients),
    times: Times,
) -> Option<Past> {
    let period = times.past.filter(|_| !group.members.is_empty())? + times.began.elapsed();
    let mut past = events::collect(context, &group.members, (clients.0.instances(), clients.1), period).await;
    past.is_partial = !group.unexamined.is_empty() || group.missing.iter().any(|(_, host)| host.is_err());
    Some(past)
}

/// The clients on these hosts, and on those that the keys of further Patronis name. These are added to the hosts.
async fn find_clients(
    context: &EtcdContext,
    cluster: &str,
    hosts: &mut Vec<String>,
    reach: &ClusterConnections,
    seen: &Observation,
) -> (Inspected, Clients) {
    let mut inspected = Box::pin(clients::inspect(context, cluster, hosts, PATIENCE)).await;
    let last = Box::pin(clients::last_registered(reach, seen)).await;
    let with_keys = async |inspected: &Inspected| {
        let mut found = Box::pin(inspected.with_keys(reach, seen)).await;
        let unseen = last.iter().filter(|key| found.patronis.iter().all(|it| it.key() != key.key));
        found.unknown.extend(unseen.cloned().map(Into::into));
        found
    };
    let found = with_keys(&inspected).await;
    let named = found.registered().map(|it| it.host.clone());
    let named =
        named.chain(found.patronis.iter().filter_map(|patroni| Some(patroni.former_primary()?.to_owned())));
    let named: BTreeSet<String> =
        named.filter(|it| discovery::is_other_machine(it) && !hosts.contains(it)).collect();
    if named.is_empty() {
        return (inspected, found);
    }

    let named = Vec::from_iter(named);
    inspected.extend(Box::pin(clients::inspect(context, cluster, &named, Patience::REPORT.host)).await);
    let found = with_keys(&inspected).await;
    hosts.extend(named.into_iter().filter(|host| found.patronis.iter().any(|it| it.host == *host)));
    (inspected, found)
}

/// What the backup timers of the members have saved. The inventory gets the newest snapshot.
async fn timers(group: &Group, inventory: &mut Inventory) -> (quorate_doctor::Project, Option<Catalogue>) {
    let timers: Vec<HostTimer> =
        join_all(group.members.iter().map(Found::timer)).await.into_iter().flatten().collect();
    let Some(first) = timers.iter().find_map(|timer| timer.installed.as_ref()) else {
        return (quorate_doctor::Project::default(), None);
    };
    let (name, peers, ca) = (first.cluster.clone(), first.source.peers.clone(), first.source.ca.clone());
    let mut owner = Owner { name, peers, ca, ..Owner::default() };
    for timer in timers.iter().flat_map(|timer| &timer.installed) {
        owner.identity.merge(&timer.identity);
    }
    let places: Vec<_> = timers.iter().filter_map(HostTimer::snapshots).collect();
    let all = Catalogue::with_members("".as_ref(), owner, &Listing::default(), &places);
    let newest = all.entries.iter().find(|entry| entry.is_usable() && entry.on_member.is_some());
    let best = all.best().filter(|entry| entry.on_member.is_some());
    inventory.snapshot = best.map(|entry| quorate_value::quote::shell(&name_on_member(entry)));
    let (backup, backup_trouble) =
        (newest.map(|entry| entry.age().as_secs()), backups::report_on_found(&timers, &all));
    (quorate_doctor::Project { backup, backup_trouble, ..Default::default() }, Some(all))
}

fn name_on_member(entry: &Entry) -> String {
    format!("{}/{}", entry.on_member.as_deref().unwrap_or_default(), entry.name)
}

/// An inventory with what was found. Quorate has written none of these hosts' files, as far as it knows.
fn describe(group: &Group) -> Inventory {
    let host = |name: &str, peer: &Endpoint| WantedHost {
        name: name.to_owned(),
        peer: peer.to_string(),
        keeps_files: true,
        ..WantedHost::default()
    };
    let setups = group.members.iter().map(|it| Some(&it.setup)).chain(group.missing.iter().map(|_| None));
    let has_tls = announce_tls(&setups.collect::<Vec<_>>());
    let wanted = |peer: Endpoint| {
        Endpoint::new(
            if has_tls { Scheme::Https } else { peer.scheme() },
            &peer.address().host,
            peer.address().port,
        )
    };
    let own = group.members.iter().map(|it| WantedHost {
        member: it.setup.name().to_owned(),
        data: it.setup.data().unwrap_or_default(),
        runtime: it.setup.runtime(),
        ..host(&it.label, &wanted(it.peer()))
    });
    let mut ids: Vec<_> = group.members.iter().filter_map(|it| it.setup.stored.as_ref()?.cluster).collect();
    let all = ids.clone();
    ids.sort_by_key(|id| all.iter().filter(|it| *it == id).count());
    Inventory {
        cluster: ids.last().map_or("etcd".to_owned(), |id| format!("etcd cluster {id}")),
        hosts: own.chain(group.missing.iter().map(|(peer, _)| host(&peer.address().host, peer))).collect(),
        allow_shrink: true,
        lacks_ca_key: true,
        ..Inventory::default()
    }
}

/// Tries what an operation would: root's password, and then what the hosts have.
async fn log_in(
    context: &EtcdContext,
    group: &Group,
    reach: &mut ClusterConnections,
    seen: &mut Observation,
) {
    let login = root_login(&context.scope(&group.members[0].host.name));
    let root = login.is_some().then_some(Credentials { identity: None, login });
    let of_hosts = join_all(group.members.iter().filter(|it| it.answers).map(credentials::of_host)).await;
    for credentials in root.into_iter().chain(of_hosts.into_iter().flatten()) {
        reach.try_credentials(credentials, seen).await;
    }
}

async fn collect(
    context: &EtcdContext,
    group: &Group,
    reach: &mut ClusterConnections,
) -> (Facts, Observation) {
    let mut seen = reach.observe_with_cuts().await;
    if seen.is_denied {
        Box::pin(log_in(context, group, reach, &mut seen)).await;
        reach.add_cuts(&mut seen).await;
    }
    let of = async |found: &Found| {
        let member = seen.find(&TargetMember::host(&found.label));
        let is_healthy = member
            .is_some_and(|it| it.role != MemberRole::Unlisted && it.condition == MemberCondition::Healthy);
        Some((found.label.clone(), found.facts(!is_healthy).await?))
    };
    let empty = group
        .missing
        .iter()
        .filter(|(_, host)| host.is_ok())
        .map(|(url, _)| (url.address().host.clone(), MemberReport::default()));
    let hosts = join_all(group.members.iter().map(of)).await.into_iter().flatten().chain(empty).collect();
    let differing = match seen.member_with_alarm(Alarm::Corrupt) {
        Some(_) => differing_voters(reach, &seen).await,
        None => None,
    };
    (
        Facts {
            cluster: quorate_cluster::facts::cluster_facts(&seen, GuardPolicy::default().max_lag, differing),
            drained: context.memory.drains.among(reach.spec.members.iter().map(|it| it.host.as_str())),
            hosts,
            ..Facts::default()
        },
        seen,
    )
}

/// Adds what takes the members' own time, and so must not happen while they are measured.
async fn complete(
    mut cluster: Cluster,
    found: &[Found],
    reach: &ClusterConnections,
    seen: &Observation,
) -> Cluster {
    for member in &mut cluster.members {
        let status = seen.find(&TargetMember::host(&member.label)).and_then(|it| it.status.as_ref());
        member.status = status.map(|it| Status {
            release: it.version.clone(),
            revision: it.revision,
            size: it.db_size,
            in_use: it.db_in_use,
        });
    }
    cluster.differing = compare(reach, seen).await;
    if cluster.is_store_full() {
        let progress = Progress::new("reading the keys");
        let contents = contents::of(reach, seen, &|bytes| progress.bytes(bytes)).await;
        cluster.contents =
            contents.map_or_else(|| Reading::unavailable("no snapshot could be read"), Reading::Seen);
    }
    cluster.now = jiff::Timestamp::now().as_second();
    let cures = quorate_doctor::settings_to_try(&cluster);
    let try_cure = async |(member, found): (&mut Member, &Found)| {
        let Some(settings) = cures.get(&member.label) else { return };
        member.cured = Some(found.try_settings(settings).await.map(|result| trial::of_result(Ok(result))));
    };
    join_all(cluster.members.iter_mut().zip(found).map(try_cure)).await;
    cluster
}

/// The members whose data differs from that of the majority.
async fn compare(reach: &ClusterConnections, seen: &Observation) -> Reading<Vec<String>> {
    if seen.voters().count() < 2 {
        return Reading::Absent;
    }
    if seen.members.iter().filter_map(|it| it.status.as_ref()).any(|it| it.db_in_use >= LARGEST_COMPARED) {
        return Reading::unavailable(format!(
            "that slows down stores of over {} MiB",
            LARGEST_COMPARED >> 20
        ));
    }

    match tokio::time::timeout(FOR_COMPARISON, differing_voters(reach, seen)).await {
        Err(_) => {
            Reading::unfinished(format!("they have not answered within {} s", FOR_COMPARISON.as_secs()))
        }
        Ok(None) => Reading::unavailable("not all have returned a hash of the same revision"),
        Ok(Some(all)) if all.len() * 2 >= seen.voters().count() => {
            Reading::unfinished("their hashes differ, and no majority shows which data is right")
        }
        Ok(Some(all)) => Reading::Seen(
            all.into_iter().filter_map(|id| Some(seen.find(&TargetMember::Id(id))?.label())).collect(),
        ),
    }
}

async fn measure(group: &Group, window: Duration) -> Vec<Member> {
    let now = || jiff::Timestamp::now().as_duration().as_secs_f64();
    let one = async |found: &Found| {
        let state = async {
            let sent = now();
            let question =
                Question { surroundings: Some(measuring(group, found, window)), ..Question::default() };
            let report = found.host.ask(question, window + PATIENCE).await;
            match report
                .and_then(|report| report.surroundings.ok_or_else(|| "its answer is empty".to_owned()))
            {
                Ok(state) => (Some((state.clock.ended - now(), state.clock.began - sent)), state),
                Err(why) => (None, Surroundings::unknown(&Unread::Unfinished(why))),
            }
        };
        let ((clock, state), metrics) = tokio::join!(state, metrics(found, window));
        // after the measurements, which it would disturb
        let trial = match found.trial_arguments().filter(|_| clock.is_some()) {
            Some(mut args) => {
                args.insert("cure", true);
                // its cures read the unit again
                args.insert("reload", true);
                trial::of_result(found.host.run("etcd_trial", args, PATIENCE).await)
            }
            None => quorate_settings::trial::Trial::NotNeeded,
        };
        let (label, shell, setup) = (found.label.clone(), found.host.shell.clone(), found.setup.clone());
        let unread = found.host.installation.unread.clone();
        Member { label, shell, setup, unread, state, metrics, status: None, clock, trial, cured: None }
    };
    join_all(group.members.iter().map(one)).await
}

fn measuring(group: &Group, found: &Found, window: Duration) -> Measuring {
    let setup = &found.setup;
    let others = |url: fn(&Found) -> Endpoint| {
        let all =
            group.members.iter().filter(|it| it.label != found.label && it.setup.pid().is_some()).map(url);
        all.filter(|url| !is_loopback(url)).map(|url| url.to_string()).collect()
    };
    // The name of a member that the controller has not found may be unknown to this host, too.
    let missing =
        group.missing.iter().filter(|(peer, _)| peer.address().host.parse::<std::net::IpAddr>().is_err());
    let is_unit = setup.launcher.runtime == Runtime::Systemd;
    let is_plain = |program: &&String| program.starts_with('/') && !program.contains(['$', '`']);
    let program = setup
        .command
        .first()
        .filter(is_plain)
        .filter(|_| is_unit && setup.property("RootDirectory").is_empty());
    let groups =
        ["Group", "SupplementaryGroups"].iter().flat_map(|name| setup.property(name).split_whitespace());
    let user = Some(setup.property("User"))
        .filter(|user| !user.is_empty() && setup.property("DynamicUser") != "yes");
    Measuring {
        runtime: Some(setup.launcher.runtime),
        name: setup.launcher.name.clone(),
        pid: setup.pid(),
        user: user.map(str::to_owned),
        groups: groups.map(str::to_owned).collect(),
        data: setup.data().into_iter().chain(setup.path("wal-dir")).collect(),
        reads: setup.reads(),
        sources: setup.sources(),
        logs: setup.log_files(),
        program: program.cloned(),
        certificates: setup.certificates(),
        peers: others(|it| it.setup.peer()),
        ports: [others(|it| it.setup.client()), missing.map(|(peer, _)| peer.to_string()).collect()].concat(),
        seconds: window.as_secs(),
        sent: None,
    }
}

async fn metrics(found: &Found, window: Duration) -> Reading<Window> {
    if found.setup.pid().is_none() {
        return Reading::Absent;
    }
    let (access, began) = (found.access(), Instant::now());
    let read = async |url: &Endpoint| {
        let answer = quorate_cluster::peer_http::get(url, &access, "/metrics")
            .await
            .ok()
            .filter(|it| it.status == 200)?;
        Some(Metrics::parse(&String::from_utf8_lossy(&answer.body)))
    };
    for url in urls(found.setup.current("listen-metrics-urls")).into_iter().take(1).chain([found.client()]) {
        let Some(before) = read(&url).await else { continue };
        let first = Instant::now();
        tokio::time::sleep(window.saturating_sub(began.elapsed()).max(window / 2)).await;
        for _ in 0..2 {
            if let Some(after) = read(&url).await {
                return Reading::Seen(Window { before, after, seconds: first.elapsed().as_secs_f64() });
            }
        }
        return Reading::unfinished(format!("{url} has stopped answering"));
    }
    Reading::unavailable("no port of the member returns them")
}
