//! What keeps a member from starting. The same rules say why a stopped member does not start, and what the next restart
//! of a running one would break.

use std::collections::BTreeSet;
use std::net::IpAddr;

use quorate_host::Runtime;
use quorate_host::surroundings::{Hindrance, Listener, Refusal};
use quorate_planner::endpoint::Endpoint;
use quorate_planner::facts::{Oddity, Process};
use quorate_planner::setting::Setting;
use quorate_planner::{Cure, Hazard, Kind};
use quorate_settings::flags;

use super::{certificates, space};
use crate::cause::Cause;
use crate::cluster::{Cluster, Member};
use crate::repair::{FileRepair, Limit, Repair};
use crate::setup::{TLS, is_loopback, urls};
use crate::treatment::{Finding, Look, Treat as _, finding};
use crate::units::span;

/// Something that a start would fail on.
pub(super) struct Obstacle {
    /// The finding, without kind, host and start.
    pub(super) finding: Finding,
    /// The repairs that remove it.
    pub(super) fix: Option<Vec<Repair>>,
    /// Otherwise: what the user has to do, and the command that helps with it.
    pub(super) look: Option<(String, Look)>,
    /// It harms a running member, too.
    pub(super) is_immediate: bool,
}

impl Obstacle {
    pub(super) fn new(cause: Cause) -> Self {
        Self { finding: finding(Kind::Down, cause), fix: None, look: None, is_immediate: false }
    }

    pub(super) fn shown_by(mut self, evidence: String) -> Self {
        self.finding.evidence.push(evidence);
        self
    }

    pub(super) fn provided(mut self, condition: &str) -> Self {
        self.finding.advice.condition = Some(condition.to_owned());
        self
    }

    pub(super) fn fixed_by(self, fix: impl Into<Option<Vec<Repair>>>) -> Self {
        Self { fix: fix.into(), ..self }
    }

    /// Without its fix, if that is not accepted.
    pub(super) fn checked(self, cluster: &Cluster, member: &Member) -> Self {
        let is_accepted = |fix: &Vec<Repair>| fix.iter().all(|repair| repair.check(cluster, member).is_ok());
        Self { fix: self.fix.filter(is_accepted), ..self }
    }

    pub(super) fn or_look(self, purpose: &str, look: Look) -> Self {
        Self { look: Some((purpose.to_owned(), look)), ..self }
    }
}

type Rule = fn(&Cluster, &Member) -> Option<Obstacle>;

/// In the order in which a start meets them.
pub(super) const RULES: [Rule; 18] = [
    unmounted,
    masked,
    program,
    configuration,
    conflict,
    timing,
    other_directory,
    access,
    closed_volume,
    certificates::obstacle,
    address,
    port,
    unheard,
    other_scheme,
    space::full_disk,
    out_of_memory,
    start_timeout,
    hazard,
];

fn unmounted(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let point = cluster.host(member)?.unmounted.as_ref().filter(|_| !cluster.is_healthy(member))?;
    member.setup.data()?;
    let obstacle = Obstacle::new(Cause::Unmounted(point.clone()));
    Some(Obstacle {
        is_immediate: true,
        ..obstacle
            .shown_by(format!("/etc/fstab has {point}, and /proc/mounts does not"))
            .fixed_by(vec![Repair::Mount(point.clone())])
    })
}

fn masked(_: &Cluster, member: &Member) -> Option<Obstacle> {
    let name = member.setup.is_masked().then_some(&member.setup.launcher.name)?;
    Some(Obstacle::new(Cause::Masked { unit: name.clone() }).fixed_by(vec![Repair::Unmask]))
}

fn program(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let (trial, path) = (member.state.program.as_ref()?, member.setup.command.first()?);
    let minor = |release: &str| release.split('.').nth(1)?.parse::<i64>().ok();
    match trial.problem {
        Some(Hindrance::NotExecutable) => Some(
            Obstacle::new(Cause::NotExecutable(path.clone()))
                .fixed_by(vec![FileRepair::MakeExecutable(path.clone()).into()]),
        ),
        Some(_) => {
            let obstacle = Obstacle::new(Cause::NoProgram(path.clone()));
            Some(
                obstacle
                    .fixed_by(vec![Repair::Reinstall(path.clone())])
                    .or_look("install it again; to find another copy", Look::Programs),
            )
        }
        None => {
            let releases = cluster.members.iter().filter_map(|it| it.status.as_ref()).map(|it| &it.release);
            let (own, oldest) = (trial.release.as_ref()?, releases.min_by_key(|it| minor(it))?);
            let obstacle = Obstacle::new(Cause::CannotJoin {
                program: path.clone(),
                own: own.clone(),
                oldest: oldest.clone(),
            });
            let obstacle = obstacle.shown_by(
                "a member may be one minor version ahead of its cluster, and none behind".to_owned(),
            );
            let purpose = format!("install {oldest} there again; to check the result");
            (!(0..=1).contains(&(minor(own)? - minor(oldest)?)))
                .then(|| obstacle.or_look(&purpose, Look::Release(path.clone())))
        }
    }
}

fn configuration(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let setup = &member.setup;
    let (path, why) = match &setup.configuration {
        Some(file) => (&file.path, file.settings.as_ref().err()?.as_str()),
        None => (&setup.launcher.name, Some(setup.property("Invalid")).filter(|it| !it.is_empty())?),
    };
    let mut obstacle = Obstacle::new(Cause::Unreadable(path.clone())).shown_by(why.to_owned());
    if cluster.manages(&member.label) {
        obstacle.finding = obstacle.finding.operate(cluster, Cure::Configure(Vec::new()));
    }
    let purpose = "correct the file, or put it back; to find it and its copies";
    Some(obstacle.or_look(purpose, Look::Listing(path.rsplit_once('/').map_or(".", |it| it.0).to_owned())))
}

/// Whether its settings, certificates or program may have changed since it has ended with an error.
pub(super) fn is_edited_since_error(member: &Member) -> bool {
    let ages = member.state.edited.zip(member.last_error().and_then(|error| error.age));
    ages.is_none_or(|(edited, ended)| edited < ended)
}

/// etcd refuses a setting that is both a flag and a variable.
fn conflict(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let setup = &member.setup;
    let flags = flags(&setup.command);
    let is_flag = |variable: &&String| {
        flags.contains_key(&variable.trim_start_matches("ETCD_").to_lowercase().replace('_', "-"))
    };
    let is_running = |variable: &String| {
        setup.launcher.running.iter().flat_map(|it| &it.variables).any(|(name, _)| name == variable)
    };
    let is_logged =
        member.last_error().is_some_and(|line| line.text.contains("conflicting environment variable"));
    // a script may have variables that it does not export
    let has_script = setup.launcher.files.iter().any(|file| file.text.starts_with("#!"));
    let set = setup.launcher.variables.iter().filter(|(_, value)| !value.is_empty()).map(|(name, _)| name);
    let variables: BTreeSet<&String> = set
        .filter(is_flag)
        .filter(|it| if cluster.is_down(member) { is_logged } else { !has_script && !is_running(it) })
        .collect();
    let name = |variable: &&String| variable.trim_start_matches("ETCD_").to_lowercase().replace('_', "-");
    let names: Vec<String> = variables.iter().map(name).collect();
    names.first()?;
    // with a file, neither counts
    let value =
        |name: &String| setup.next(name).filter(|_| setup.configuration.is_none()).unwrap_or_default();
    let fix = setup.set_all(names.iter().map(|name| Setting::new(name, value(name))).collect());
    Some(
        Obstacle::new(Cause::FlagsAndVariables { names })
            .provided("to keep the value of the flag, in the variable")
            .fixed_by(fix),
    )
}

fn timing(_: &Cluster, member: &Member) -> Option<Obstacle> {
    let (heartbeat, election) = member.setup.timing(crate::setup::Setup::next);
    let cause = Cause::Timing { heartbeat, election };
    let obstacle =
        Obstacle::new(cause).shown_by("etcd demands at least 5 heartbeats, and at most 50000 ms".to_owned());
    let fix = || member.setup.set("election-timeout", Some(&(heartbeat * 10).min(50_000).to_string()));
    (election < heartbeat * 5 || election > 50_000).then(|| obstacle.fixed_by(fix()))
}

/// The settings name another directory than the one with the member's data.
fn other_directory(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let setup = &member.setup;
    let named = setup.path("data-dir")?;
    let is_ours = |it: &&quorate_host::installation::Directory| match cluster.entry(&member.label) {
        Some(entry) => it.member == Some(entry.id),
        None => cluster.facts.cluster.members.is_empty() && it.name.as_deref() == setup.next("name"),
    };
    let there = match &setup.stored {
        Some(open) if cluster.is_healthy(member) => cluster.host(member).and_then(|host| {
            let is_odd = host.oddities.iter().any(|it| matches!(it, Oddity::StartsElsewhere(_)));
            (is_odd || host.other_directory.is_some() && open.path != named).then_some(open)
        }),
        Some(own) if own.index > 0 && is_ours(&own) || cluster.is_foreign(member) => None,
        _ => setup.spare.iter().find(is_ours),
    }?;
    let obstacle = Obstacle::new(Cause::OtherDirectory { there: there.path.clone(), named });
    let obstacle = obstacle.shown_by(format!(
        "{} was last written {} ago",
        there.path,
        span(there.age.unwrap_or(0.0).max(0.0))
    ));
    let fix = setup.set("data-dir", Some(&there.path)).filter(|_| setup.launcher.runtime == Runtime::Systemd);
    Some(obstacle.provided("if that is the member's latest data, and not a copy").fixed_by(fix))
}

fn access(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let setup = &member.setup;
    let is_configuration = |it: &Refusal| {
        it.problem == Hindrance::Missing
            && setup.configuration.as_ref().is_some_and(|file| file.path == it.path)
    };
    let has_failed_on_data = cluster.is_down(member)
        && member.last_error().zip(setup.data()).is_some_and(|(error, data)| error.text.contains(&data));
    // systemd may create such directories; an unmounted disk is the cause of all that is wrong below it
    let is_excused = |it: &Refusal| {
        it.writes
            && (cluster.host(member).is_some_and(|it| it.unmounted.is_some())
                || setup.stored.is_none()
                    && !has_failed_on_data
                    && !setup.data().is_some_and(|data| it.path.starts_with(&data)))
    };
    let all: Vec<&Refusal> =
        member.state.access.seen()?.iter().filter(|it| !is_configuration(it) && !is_excused(it)).collect();
    let first = all.first()?;
    let (path, user) =
        (&first.path, Some(setup.property("User")).filter(|it| !it.is_empty()).unwrap_or("root"));
    let obstacle = match first.problem {
        Hindrance::NoUser => Obstacle::new(Cause::NoUser { name: path.clone() })
            .fixed_by(vec![FileRepair::AddUser { name: path.clone() }.into()]),
        Hindrance::ReadOnly => {
            let mount = &member.state.disks.first()?.mount;
            let obstacle = Obstacle::new(Cause::ReadOnly(mount.clone()));
            let obstacle = obstacle
                .provided("unless `dmesg` shows errors of that disk, after which the kernel does this");
            obstacle
                .shown_by(format!("{path} cannot be written"))
                .fixed_by(vec![FileRepair::Remount(mount.clone()).into()])
        }
        Hindrance::Immutable => Obstacle::new(Cause::Immutable(path.clone()))
            .fixed_by(vec![FileRepair::MakeMutable(path.clone()).into()]),
        Hindrance::Missing => missing(cluster, member, path),
        Hindrance::Denied | Hindrance::NotExecutable => {
            let mut fix = Vec::new();
            for refusal in all.iter().filter(|it| it.problem == Hindrance::Denied) {
                let grant = grant(cluster, member, refusal, user.to_owned());
                if !fix.contains(&grant) {
                    fix.push(grant);
                }
            }
            let cause = Cause::Denied { user: user.to_owned(), path: path.clone(), writes: first.writes };
            Obstacle::new(cause)
                .shown_by(format!("{} has {}", first.at, first.rights))
                .fixed_by(fix.into_iter().map(Repair::File).collect::<Vec<_>>())
        }
    };
    // etcd reads its certificate for each connection
    Some(Obstacle { is_immediate: !cluster.is_healthy(member), ..obstacle })
}

fn closed_volume(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let closed = member.setup.launcher.container.as_ref()?.closed.as_ref()?;
    // only modes were compared, so the log has to agree
    let is_denied = member.log_since_ready().iter().map(|line| line.text.to_lowercase()).any(|text| {
        // 3.4's old logger leaves out the cause
        ["permission denied", "error listing data dir"].iter().any(|sign| text.contains(sign))
    });
    let (user, path) = (closed.user.clone(), closed.path.clone());
    (is_denied && cluster.is_down(member)).then(|| {
        Obstacle::new(Cause::Denied { user: user.clone(), path: path.clone(), writes: true })
            .shown_by(format!("{path} has {}", closed.rights))
            .fixed_by(vec![FileRepair::OwnDirectory { user, path, all: closed.has_data }.into()])
    })
}

fn grant(cluster: &Cluster, member: &Member, refusal: &Refusal, user: String) -> FileRepair {
    let denied = cluster.host(member).filter(|host| host.store).and_then(|it| it.next_start.denied.as_ref());
    if let Some(denied) = denied.filter(|denied| refusal.at.starts_with(&denied.data)) {
        return FileRepair::OwnData(denied.clone());
    }
    let (setup, path) = (&member.setup, refusal.at.clone());
    // the data directory itself may have files of others
    let mut own =
        setup.path("data-dir").map(|data| format!("{data}/member")).into_iter().chain(setup.path("wal-dir"));
    match own.find(|own| path.starts_with(own)) {
        Some(path) => FileRepair::OwnDirectory { user, path, all: true },
        None if setup.path("data-dir").as_ref() == Some(&path) => {
            FileRepair::OwnDirectory { user, path, all: false }
        }
        None if path != refusal.path => FileRepair::Enter(path),
        // etcd creates its directory there
        None if refusal.writes
            && setup.path("data-dir").is_some_and(|data| data.starts_with(&format!("{path}/"))) =>
        {
            FileRepair::OwnDirectory { user, path, all: false }
        }
        None => FileRepair::OwnFile { user, path },
    }
}

fn missing(cluster: &Cluster, member: &Member, path: &str) -> Obstacle {
    let setup = &member.setup;
    let setting = TLS.as_flattened().iter().find(|name| setup.path(name).as_deref() == Some(path));
    let mut obstacle = Obstacle::new(Cause::MissingFile(path.to_owned()));
    obstacle.finding.evidence.extend(setting.map(|name| format!("{name} names it")));
    let earlier = setting.and_then(|name| {
        setup.set(name, Some(setup.current(name).filter(|it| setup.next(name) != Some(it))?))
    });
    if earlier.is_none() && cluster.manages(&member.label) {
        obstacle.finding = obstacle.finding.operate(cluster, Cure::Configure(Vec::new()));
    }

    obstacle.fixed_by(earlier).or_look("put it back; to find a copy", Look::Copies(path.to_owned()))
}

/// The addresses and ports of the next start, each with its setting.
fn sockets(member: &Member) -> impl Iterator<Item = (&'static str, IpAddr, u16)> {
    let defaults = [
        ("listen-peer-urls", Some("http://localhost:2380")),
        ("listen-client-urls", Some("http://localhost:2379")),
        ("listen-metrics-urls", None),
    ];
    let is_known = member.setup.is_on_host_network() && member.setup.next("name").is_some();
    defaults.into_iter().filter(move |_| is_known).flat_map(|(name, default)| {
        let socket = move |url: Endpoint| {
            Some((
                name,
                url.address().host.replace("localhost", "127.0.0.1").parse().ok()?,
                url.address().port,
            ))
        };
        urls(member.setup.next(name).or(member.setup.current(name)).or(default))
            .into_iter()
            .filter_map(socket)
    })
}

fn address(_: &Cluster, member: &Member) -> Option<Obstacle> {
    let own = Some(&member.state.addresses).filter(|it| !it.is_empty())?;
    let (name, ip, _) =
        sockets(member).find(|(_, ip, _)| !ip.is_unspecified() && !ip.is_loopback() && !own.contains(ip))?;
    let shown: Vec<String> = own
        .iter()
        .filter(|it| !it.is_loopback() && it.is_ipv4() == ip.is_ipv4())
        .map(IpAddr::to_string)
        .collect();
    let obstacle = Obstacle::new(Cause::ForeignAddress { setting: name, address: ip });
    let known = member
        .setup
        .peer()
        .address()
        .host
        .parse::<IpAddr>()
        .ok()
        .filter(|it| own.contains(it) && it.is_ipv4() && ip.is_ipv4());
    let fix = known.and_then(|known| {
        member
            .setup
            .set(name, Some(&member.setup.next(name)?.replace(&format!("/{ip}:"), &format!("/{known}:"))))
    });
    let purpose = match member.setup.stored {
        Some(_) => format!("give the host {ip} again, which the other members know; to see its interfaces"),
        None => {
            format!(
                "set all listen URLs with {ip} to an address of the host, or to 0.0.0.0 behind a NAT; to see its interfaces"
            )
        }
    };
    Some(
        obstacle
            .shown_by(format!("the host has {}", shown.join(", ")))
            .fixed_by(fix)
            .or_look(&purpose, Look::Addresses),
    )
}

fn port(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let taken = |(_, ip, port): (&str, IpAddr, u16)| {
        let overlaps = |it: &&Listener| {
            it.port == port && (it.address == ip || it.address.is_unspecified() || ip.is_unspecified())
        };
        // a member that starts again and again has a new process each time
        let is_other = |it: &&quorate_host::surroundings::Program| {
            Some(it.pid) != member.setup.pid()
                && it.unit.as_ref() != Some(&member.setup.launcher.name)
                && (it.name != "etcd" || member.setup.launcher.runtime == Runtime::Systemd)
        };
        let program = member
            .state
            .listeners
            .iter()
            .filter(overlaps)
            .find_map(|it| it.program.as_ref().filter(is_other))?;
        Some((port, program))
    };
    let (port, program) = sockets(member)
        .find_map(taken)
        .filter(|_| cluster.is_down(member) || member.setup.pid().is_some())?;
    let obstacle = Obstacle::new(Cause::PortTaken(port, program.clone()));
    Some(obstacle.or_look("stop that program, or move it to another port; to see it", Look::Listener(port)))
}

/// The member does not listen where the others look for it.
fn unheard(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let setup = &member.setup;
    let is_refused = |url: &Endpoint| {
        let probes = cluster.others(member).flat_map(|it| it.state.peers.iter().chain(&it.state.ports));
        probes.into_iter().any(|it| it.url == url.to_string() && it.refused > 0)
    };
    let is_unheard = |(name, url): &(&str, Endpoint)| {
        let mut own = sockets(member).filter(|(setting, ..)| setting == name).peekable();
        let is_open = member
            .state
            .listeners
            .iter()
            .any(|it| it.port == url.address().port && !it.address.is_loopback());
        own.peek().is_some()
            && !is_loopback(url)
            && own.all(|(_, ip, port)| ip.is_loopback() || port != url.address().port)
            && (is_open || is_refused(url))
    };
    let (name, url) = [("listen-peer-urls", setup.peer()), ("listen-client-urls", setup.client())]
        .into_iter()
        .find(is_unheard)?;
    let is_immediate =
        !member.state.listeners.iter().any(|it| it.port == url.address().port && !it.address.is_loopback());
    let obstacle = Obstacle::new(Cause::NotListening(url.clone()));
    if name == "listen-peer-urls" && url.address() == setup.client().address() {
        let purpose = "that is its port for clients. Give it its peer port with `etcdctl member update`, and in initial-advertise-peer-urls; to see how it is started";
        return Some(Obstacle { is_immediate: true, ..obstacle.or_look(purpose, Look::Command) });
    }

    let local = url.address().host.parse::<IpAddr>().is_ok_and(|ip| member.state.addresses.contains(&ip));
    let wanted = if local { url.clone() } else { Endpoint::new(url.scheme(), "0.0.0.0", url.address().port) };
    let kept = setup.next(name).filter(|_| local).map_or_default(|it| format!(",{it}"));
    let obstacle = obstacle.shown_by(format!("{name} is {}", setup.next(name).unwrap_or("not set")));
    Some(Obstacle { is_immediate, ..obstacle.fixed_by(setup.set(name, Some(&format!("{wanted}{kept}")))) })
}

/// The others speak to it in the scheme of the member list, which a change of its settings does not reach.
fn other_scheme(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let (setup, name) = (&member.setup, "listen-peer-urls");
    let listed: Endpoint = cluster.listed_urls(member)?.first()?.parse().ok()?;
    let mut own = urls(setup.next(name));
    own.retain(|url| url.address().port == listed.address().port);
    let is_alone = cluster.inventory.hosts.len() == 1 || cluster.manages(&member.label);
    let first = own.first().filter(|_| !is_alone && own.iter().all(|url| url.scheme() != listed.scheme()))?;
    let with_scheme =
        |url: &Endpoint| Endpoint::new(listed.scheme(), &url.address().host, url.address().port).to_string();
    let former: Vec<String> = urls(setup.next(name)).iter().map(with_scheme).collect();
    let evidence = format!("{}: {name} has {first}, and the member list {listed}", member.label);
    let cause = Cause::PeerScheme { own: first.scheme(), listed: listed.scheme() };
    let condition = "to bring it back first, since the member list can only be changed with a quorum, one member at a time";
    let obstacle = Obstacle::new(cause)
        .shown_by(evidence)
        .provided(condition)
        .fixed_by(setup.set(name, Some(&former.join(","))));
    Some(Obstacle { is_immediate: !cluster.is_healthy(member), ..obstacle })
}

fn out_of_memory(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let setup = &member.setup;
    let kills = member.logged(300.0, &["OOM killer", "oom-kill"]).len();
    let limit = setup.property("MemoryMax").parse::<u64>().ok();
    if setup.property("Result") != "oom-kill" && (kills == 0 || limit.is_none() && !cluster.is_down(member)) {
        return None;
    }
    let lift = limit.map(|_| vec![Repair::Lift(Limit::OfUnit, setup.launcher.name.clone())]);
    let obstacle = Obstacle::new(Cause::OutOfMemory { limit }).fixed_by(lift);
    let obstacle = obstacle.shown_by(format!("the {} has failed with oom-kill", setup.launcher_name()));
    Some(Obstacle {
        is_immediate: true,
        ..obstacle.or_look("give it more memory; to see what uses it", Look::Memory)
    })
}

/// etcd tells systemd that it is ready only once it has read all its data, and has caught up with a leader.
fn start_timeout(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let setup = &member.setup;
    let ends = member.logged(600.0, &["start operation timed out"]);
    let last = ends.last().filter(|_| !cluster.is_healthy(member) && member.last_error().is_none())?;
    let limit = Some(setup.property("TimeoutStartUSec")).filter(|it| !["", "infinity"].contains(it))?;
    let obstacle = Obstacle::new(Cause::StartTimeout { limit: limit.to_owned() })
        .shown_by(format!("its journal: {}", last.text));
    if let kind @ ("forking" | "oneshot" | "dbus") = setup.property("Type") {
        let purpose = format!(
            "its unit has Type={kind}, which does not suit etcd: set Type=notify, and start it; to see the unit"
        );
        return Some(Obstacle { is_immediate: true, ..obstacle.or_look(&purpose, Look::Unit) });
    }

    // otherwise it only waits for the others
    let has_leader = cluster.facts.has_quorum() || cluster.inventory.hosts.len() == 1;
    // or more time would not help
    let is_rejected = member.log_since_ready().iter().any(|line| {
        ["rejected connection", "certificate", "mismatch"].iter().any(|sign| line.text.contains(sign))
            && quorate_host::excerpt::is_complaint(&line.text)
    });
    (has_leader && !is_rejected)
        .then(|| Obstacle { is_immediate: true, ..obstacle.fixed_by(vec![Repair::LiftStartTimeout]) })
}

/// The planner's hazards: the member would start, and harm its cluster.
fn hazard(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let (facts, setup) = (cluster.host(member)?, &member.setup);
    let next = quorate_planner::facts::NextStart { expired_certificate: None, ..facts.next_start.clone() };
    let store = facts.data.as_ref().map(|it| it.store_size).filter(|_| !cluster.facts.cluster.no_space);
    let obstacle = match Hazard::of(&next, cluster.inventory.hosts.len(), store)? {
        Hazard::ForcesNewCluster(file) => {
            Obstacle::new(Cause::Hazard(Hazard::ForcesNewCluster(file.clone())))
                .shown_by(format!("{file} sets it"))
                .fixed_by(setup.set("force-new-cluster", None))
        }
        Hazard::Quota { quota, size: store }
            if facts.process != Process::Running
                || member.metric("etcd_server_quota_backend_bytes").is_none_or(|it| it as u64 != quota) =>
        {
            let enough = member
                .metric("etcd_server_quota_backend_bytes")
                .map_or((store * 2).max(2 << 30), |it| it as u64);
            Obstacle::new(Cause::Hazard(Hazard::Quota { quota, size: store }))
                .fixed_by(setup.set("quota-backend-bytes", Some(&enough.to_string())))
        }
        Hazard::Quota { .. } | Hazard::Expired(_) | Hazard::Denied(_) => return None,
    };
    Some(obstacle)
}
