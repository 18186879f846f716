//! Finds the members on hosts, follows their member lists to the other hosts, and sorts them into clusters.

use super::host::{Host, PATIENCE, Route, Routes, Unexamined};
use crate::cli::error::CommandError;
use crate::cli::status;
use crate::report::display;
use crate::run::guard::cluster::{self, GuardContext};
use futures::future::join_all;
use quorate_doctor::setup::{Configuration, Setup, is_loopback, urls};
use quorate_doctor::survey::{ClientFiles, Runtime};
use quorate_etcd::{Access, ClientIdentity, Endpoint, MemberClient};
use quorate_planner::facts::HostFacts;
use quorate_value::{Value, dict};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;

/// A running member returns its list at once, if at all.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);

/// A member on a host.
pub(super) struct Found {
    pub(super) host: Arc<Host>,
    pub(super) label: String,
    pub(super) setup: Setup,
    pub(super) files: Option<ClientFiles>,
    pub(super) identity: Option<ClientIdentity>,
    /// It has answered a request with that identity.
    pub(super) answers: bool,
    /// The peer URLs of its cluster.
    peers: Vec<Endpoint>,
    /// The facts with verified data, which take long.
    verified: OnceCell<Option<HostFacts>>,
}

/// The members of one cluster.
#[derive(Default)]
pub(super) struct Group {
    pub(super) members: Vec<Found>,
    /// Members whose hosts could not be examined, or have nothing of etcd, each with its peer URL.
    pub(super) missing: Vec<(Endpoint, Result<Arc<Host>, Unexamined>)>,
    /// Other hosts that the user has named, and that could not be examined.
    pub(super) unexamined: Vec<Unexamined>,
}

/// Whether a text can be a host. Anything else, also in a member list, could be an option or a pattern.
pub(super) fn is_host_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == ':')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "_.-:%".contains(c))
}

/// The clusters that have a member on one of these hosts.
pub(super) async fn from_hosts(context: &GuardContext, given: &[String]) -> Result<Vec<Group>, CommandError> {
    let mut hosts: Vec<(String, Result<Arc<Host>, Unexamined>)> = Vec::new();
    let (mut found, mut next): (Vec<Found>, _) = (Vec::new(), given.to_vec());
    while !next.is_empty() {
        let is_first = hosts.is_empty();
        let visit = async |name: &String| {
            let host = Arc::new(Host::open(context, name).await?);
            let mut members = members_on(context, &host).await;
            join_all(members.iter_mut().map(Found::find_peers)).await;
            Ok::<_, Unexamined>((host, members))
        };
        for (name, visited) in next.iter().zip(join_all(next.iter().map(visit)).await) {
            let (host, mut members) =
                visited.map_or_else(|why| (Err(why), Vec::new()), |(host, all)| (Ok(host), all));
            let is_same = |(_, other): &(String, Result<Arc<Host>, _>)| matches!((other, &host), (Ok(a), Ok(b)) if a.survey.machine == b.survey.machine);
            // other clusters on the hosts that were found are not examined
            members.retain(|it| is_first || found.iter().any(|known| known.belongs_with(it)));
            found.extend(members.into_iter().filter(|_| !hosts.iter().any(is_same)));
            hosts.push((name.clone(), host));
        }
        let peers = found.iter().flat_map(|it| &it.peers).filter(|url| !found.iter().any(|it| it.is_at(url)));
        next = peers
            .map(|url| url.address().host.clone())
            .filter(|name| is_host_name(name) && hosts.iter().all(|it| it.0 != *name))
            .collect();
        next.sort();
        next.dedup();
    }
    if found.is_empty() {
        return Err(nothing_found(&hosts));
    }
    let mut groups = sorted(found);
    for group in &mut groups {
        let listed =
            group.members.iter().max_by_key(|it| (it.answers, it.peers.len())).map(|it| it.peers.clone());
        for url in
            listed.unwrap_or_default().into_iter().filter(|url| !group.members.iter().any(|it| it.is_at(url)))
        {
            let host = hosts.iter().find(|(name, _)| *name == url.address().host);
            group.missing.extend(host.map(|(_, host)| (url.clone(), host.clone())));
        }
    }
    let is_placed =
        |name: &String| groups.iter().any(|it| it.missing.iter().any(|(url, _)| url.address().host == *name));
    let others: Vec<_> = hosts.iter().filter(|(name, _)| given.contains(name) && !is_placed(name)).collect();
    for (name, host) in others {
        match host {
            Err(why) => groups[0].unexamined.push(why.clone()),
            Ok(host)
                if groups
                    .iter()
                    .flat_map(|it| &it.members)
                    .any(|it| it.host.survey.machine == host.survey.machine) => {}
            Ok(_) => display::warning(&format!("{name} has no member of etcd")),
        }
    }
    Ok(groups)
}

fn sorted(found: Vec<Found>) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for member in found {
        let related = groups.extract_if(.., |group| group.members.iter().any(|it| it.belongs_with(&member)));
        let mut members: Vec<Found> = related.flat_map(|group| group.members).collect();
        members.push(member);
        members.sort_by(|a, b| (a.label.len(), &a.label).cmp(&(b.label.len(), &b.label)));
        groups.push(Group { members, ..Group::default() });
    }
    groups.sort_by_key(|group| std::cmp::Reverse(group.members.len()));
    for group in &mut groups {
        let names: Vec<String> = group.members.iter().map(|it| it.host.name.clone()).collect();
        for member in group
            .members
            .iter_mut()
            .filter(|it| names.iter().filter(|name| **name == it.host.name).count() > 1)
        {
            member.label = format!("{}/{}", member.host.name, member.setup.name());
        }
    }
    groups
}

fn nothing_found(hosts: &[(String, Result<Arc<Host>, Unexamined>)]) -> CommandError {
    let line = |(name, host): &(String, Result<Arc<Host>, Unexamined>)| match host
        .as_ref()
        .map(|it| &it.survey.distribution)
    {
        Ok(Some(tool)) => {
            format!("\n  {name}: {tool} has etcd in its own process, and Quorate does not support that")
        }
        Ok(None) => format!("\n  {name}: no process, unit, container, manifest or data directory of etcd"),
        Err((_, why, _)) => format!("\n  {name}: {why}"),
    };
    let lines: String = hosts.iter().map(line).collect();
    if hosts.iter().any(|(_, host)| host.is_ok()) {
        return CommandError::start(format!("no member of etcd was found{lines}"));
    }
    let help = "the login needs root or sudo: -u USER sets it, and -K asks for the password of sudo";
    CommandError::new(status::UNREACHABLE, format!("no host could be examined{lines}\n{help}"))
}

/// The members on a host, each with a client's certificate from there, or else with that of the operator.
pub(super) async fn members_on(context: &GuardContext, host: &Arc<Host>) -> Vec<Found> {
    let mut setups: Vec<Setup> = host.survey.launchers.iter().cloned().map(Setup::new).collect();
    for setup in &mut setups {
        let Some(path) = setup.path("config-file").or_else(|| setup.readable(setup.next("config-file")?))
        else {
            continue;
        };
        let bytes = host.read(&path).await;
        let text =
            bytes.as_ref().map(|bytes| String::from_utf8_lossy(bytes).into_owned()).unwrap_or_default();
        setup.configure(Configuration {
            path,
            text,
            settings: bytes
                .and_then(|bytes| quorate_settings::from_file(&bytes).map_err(|error| error.to_string())),
        });
    }
    let operator = crate::run::guard::reach::identity(&cluster::pki(&context.scope(&host.name))).0;
    let complete = async |setup: Setup| {
        let path = |name: &str| setup.readable(setup.current(name)?);
        let known = ["", "peer-"].iter().filter_map(|side| {
            let [cert, key, ca] =
                ["cert-file", "key-file", "trusted-ca-file"].map(|name| path(&format!("{side}{name}")));
            Some(Value::from(dict! {"path" => cert?, "key" => key, "ca" => ca}))
        });
        let args = dict! {"gather" => "client", "certificates" => known.collect::<Value>()};
        let files: Option<ClientFiles> = host.survey(args, PATIENCE).await.ok().flatten();
        let identity = match &files {
            Some(files) if files.pair.is_some() || operator.is_none() => host.identity(files).await,
            _ => operator.clone(),
        };
        Found {
            host: host.clone(),
            label: host.name.clone(),
            setup,
            files,
            identity,
            answers: false,
            peers: Vec::new(),
            verified: OnceCell::new(),
        }
    };
    let members = Setup::members(setups, &host.survey.directories);
    join_all(
        members
            .into_iter()
            .filter(|it| it.pid().is_some() || host.survey.distribution.is_none())
            .map(complete),
    )
    .await
}

impl Found {
    fn is_at(&self, url: &Endpoint) -> bool {
        let set = urls(self.setup.next("initial-advertise-peer-urls"));
        set.iter().chain([&self.setup.peer()]).any(|own| own.address() == url.address())
    }

    fn belongs_with(&self, other: &Self) -> bool {
        let lists = |one: &Self, other: &Self| {
            one.peers
                .iter()
                .any(|url| other.is_at(url) && (!is_loopback(url) || one.host.name == other.host.name))
        };
        lists(self, other) || lists(other, self)
    }

    /// Its client URL as one of the whole cluster, in which several members may advertise `localhost`.
    pub(super) fn client(&self) -> Endpoint {
        let (client, peer) = (self.setup.client(), self.setup.peer());
        if is_loopback(&client) {
            Endpoint::new(client.scheme(), &peer.address().host, client.address().port)
        } else {
            client
        }
    }

    pub(super) fn routes(&self) -> [Route; 2] {
        // the advertised address may be that of a NAT, or be closed by a firewall that the rules will find
        let advertised = self.setup.client();
        let listened = urls(self.setup.current("listen-client-urls"))
            .into_iter()
            .filter(|_| self.setup.launcher.running.as_ref().is_none_or(|it| it.root.is_none()));
        let any = listened
            .into_iter()
            .find(|it| it.address().host == "0.0.0.0" && it.address().port == advertised.address().port);
        let route = |public: Endpoint, local: Endpoint| Route {
            host: self.host.clone(),
            public: public.address().clone(),
            local: local.address().clone(),
        };
        [route(self.client(), any.unwrap_or(advertised)), route(self.setup.peer(), self.setup.peer())]
    }

    pub(super) fn access(&self) -> Access {
        Routes(self.routes().into()).access(self.identity.clone())
    }

    /// Reads the member list from the member, else from its log. A list of one may be the fault itself.
    async fn find_peers(&mut self) {
        let list = async { MemberClient::connect(&self.client(), &self.access()).await?.member_list().await };
        let listed: Vec<Vec<String>> = match tokio::time::timeout(LIST_TIMEOUT, list).await {
            Ok(Ok(list)) if self.setup.pid().is_some() => {
                self.answers = true;
                list.members.into_iter().map(|it| it.peer_urls).collect()
            }
            _ => self
                .facts(true)
                .await
                .and_then(|it| it.data)
                .into_iter()
                .flat_map(|it| it.members)
                .map(|it| it.peer_urls)
                .collect(),
        };
        self.peers = listed.iter().filter_map(|urls| urls.first()?.parse().ok()).collect();
        if self.peers.len() < 2 {
            self.peers.extend(self.setup.first_peers());
        }
    }

    /// The planner's facts about its host.
    pub(super) async fn facts(&self, verifies: bool) -> Option<HostFacts> {
        let launcher = &self.setup.launcher;
        let (runtime, name) = match launcher.runtime {
            Runtime::Process => ("systemd", "etcd-without-unit"),
            _ => (self.runtime().name(), launcher.name.as_str()),
        };
        let query = async |depth: &str| {
            let args = dict! {"unit" => name, "data" => self.setup.data()?, "process" => dict! {"runtime" => runtime, "name" => name}, "inspect" => depth};
            crate::run::etcd::facts::parse(
                self.host.run("etcd_facts", args, PATIENCE).await.ok()?.get("host")?,
            )
        };
        if verifies {
            self.verified.get_or_init(|| query("data")).await.clone()
        } else {
            query("settings").await
        }
    }

    pub(super) fn runtime(&self) -> quorate_planner::Runtime {
        match self.setup.launcher.runtime {
            Runtime::Systemd | Runtime::Process => quorate_planner::Runtime::Systemd,
            Runtime::Docker => quorate_planner::Runtime::Docker,
            Runtime::Podman => quorate_planner::Runtime::Podman,
            Runtime::StaticPod => quorate_planner::Runtime::StaticPod,
        }
    }
}
