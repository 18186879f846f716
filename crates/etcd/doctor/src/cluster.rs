//! All that is known about one cluster: the input of the rules.

use quorate_planner::clients::service::Service;
use quorate_planner::facts::{Health, MemberReport, Process};
use quorate_planner::{Advice, Cure, Due, Facts, Inventory, Reason};
use serde::{Deserialize, Serialize};

use crate::metrics::Window;
use crate::setup::{Setup, is_loopback, urls};
use quorate_host::surroundings::{Group, Line, Load, Surroundings};
use quorate_host::{Reading, Runtime, Unread};

/// A finding of the planner.
pub(crate) type Planned = quorate_planner::Finding;

/// A cluster, with or without a project.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default)]
pub struct Cluster {
    /// The members that were found on hosts.
    pub members: Vec<Member>,
    /// Hosts that could not be examined.
    pub unexamined: Vec<Unexamined>,
    /// The planner's facts. Its hosts are the labels of `members`.
    pub facts: Facts,
    /// The project's inventory, or one that describes what was found.
    pub inventory: Inventory,
    /// Where operations run.
    pub project: Project,
    /// Whether its clients are served.
    pub service: Service,
    /// What is wrong with its clients.
    pub clients: Vec<quorate_planner::clients::Fault>,
    /// What a later fault would do to them.
    pub risks: Vec<quorate_planner::clients::risks::Risk>,
    /// What the clients say that do not work, by their names.
    pub traces: Vec<(String, quorate_host::clients::ClientTrace)>,
    /// The planner's findings, which the rules fill in.
    #[serde(skip)]
    pub planned: Vec<Planned>,
    /// What fills the store, if it is full.
    pub contents: Reading<Contents>,
    /// The members whose data differs from that of the majority.
    pub differing: Reading<Vec<String>>,
    /// What has happened to it; `None` if that was not asked.
    pub past: Option<crate::timeline::Past>,
    /// The controller's time, in seconds since 1970.
    pub now: i64,
}

impl Default for Cluster {
    fn default() -> Self {
        Self {
            members: Vec::new(),
            unexamined: Vec::new(),
            facts: Facts::default(),
            inventory: Inventory::default(),
            project: Project::default(),
            service: Service::default(),
            clients: Vec::new(),
            risks: Vec::new(),
            traces: Vec::new(),
            planned: Vec::new(),
            contents: Reading::unasked(),
            differing: Reading::unasked(),
            past: None,
            now: 0,
        }
    }
}

/// A host that could not be examined.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Unexamined {
    /// Its name.
    pub host: String,
    /// The reason.
    pub why: String,
    /// The command that logs in there.
    pub shell: Shell,
    /// It has answered, so its member may run.
    pub is_up: bool,
}

/// Where the commands of Quorate run.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Project {
    /// There is none, so the options name hosts.
    pub is_missing: bool,
    /// The options of each command, each with a space in front.
    pub options: String,
    /// The age of the project's newest snapshot, in seconds.
    pub backup: Option<u64>,
    /// What is wrong with its snapshots or their copies, whether a backup is known to have failed, and the cure.
    #[serde(skip)]
    pub backup_trouble: Option<(String, bool, Option<Cure>)>,
    /// Those of the options that only say how to log in.
    pub login: String,
    /// The hosts that the user has named, and that have a member of another cluster.
    pub other_hosts: Vec<String>,
}

/// How the user runs a command as root on a host.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Shell {
    /// Such as `ssh admin@db1`; empty on the controller itself.
    pub login: String,
    /// The same without a terminal, if `login` opens one on which sudo asks for its password.
    pub without_terminal: Option<String>,
    /// Whether commands need `sudo`.
    pub sudo: bool,
}

/// A member on its host.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default)]
pub struct Member {
    /// Its host, and its name if the host has several members.
    pub label: String,
    /// How to run a command there.
    pub shell: Shell,
    /// How it is set up.
    pub setup: Setup,
    /// Why its host may have more that starts etcd.
    pub unread: Vec<Unread>,
    /// Its surroundings.
    pub state: Surroundings,
    /// Whether its next start would work.
    pub trial: quorate_settings::trial::Trial,
    /// The same with the settings that the cures give it. An error is why `quorate set` would not write them.
    pub cured: Option<Result<quorate_settings::trial::Trial, String>>,
    /// Its metrics.
    pub metrics: Reading<Window>,
    /// Its answer to a request for its status.
    pub status: Option<Status>,
    /// The least and the most seconds by which its clock is ahead of the controller's.
    pub clock: Option<(f64, f64)>,
}

impl Default for Member {
    fn default() -> Self {
        Self {
            label: String::new(),
            shell: Shell::default(),
            setup: Setup::default(),
            unread: Vec::new(),
            state: Surroundings::unasked(),
            trial: quorate_settings::trial::Trial::NotNeeded,
            cured: None,
            metrics: Reading::unasked(),
            status: None,
            clock: None,
        }
    }
}

/// The status of a member.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// Its release of etcd.
    pub release: String,
    /// The revision of its data.
    pub revision: i64,
    /// Bytes of its store.
    pub size: u64,
    /// Those of them that are not free pages.
    pub in_use: u64,
}

/// What fills a store, in bytes.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Contents {
    /// The present values of keys.
    pub current: u64,
    /// Earlier values.
    pub history: u64,
    /// Free pages.
    pub free: u64,
    /// The number of keys.
    pub keys: u64,
    /// The number of leases.
    pub leases: u64,
    /// The largest prefixes, each with its current values and its history.
    pub prefixes: Vec<(String, u64, u64)>,
    /// The key with the most changes, and their number.
    pub most_rewritten: Option<(String, u64)>,
}

impl Cluster {
    /// The cluster with its measurements among the planner's facts, and with the planner's findings.
    pub(crate) fn measured(&self) -> Self {
        let mut facts = Facts { is_diagnosed: true, ..self.facts.clone() };
        let largest = facts.cluster.stores.values().max_by_key(|store| store.size);
        facts.cluster.values =
            self.contents.seen().zip(largest).map(|(it, store)| it.needed(store.size, store.in_use));
        for member in &self.members {
            let quota = member.metric("etcd_server_quota_backend_bytes").map(|quota| quota as u64);
            facts
                .hosts
                .entry(member.label.clone())
                .and_modify(|host| host.running_quota = quota.or(host.running_quota));
        }
        let mut measured =
            Self { planned: quorate_planner::findings(&facts, &self.inventory), facts, ..self.clone() };

        // A drained host is down on purpose.
        measured.members.retain(|it| !self.facts.drained.contains_key(&it.label));
        measured.unexamined.retain(|it| !self.facts.drained.contains_key(&it.host));
        measured
    }

    /// The same without what the rules do not read, and what may have the secrets of other programs.
    #[must_use]
    pub fn for_others(mut self) -> Self {
        let is_read = |line: &str| {
            line.starts_with(['[', '#']) && !line.contains('=')
                || ["ETCD_", "--", "ExecStart="].iter().any(|it| line.contains(it))
        };
        for file in self.members.iter_mut().flat_map(|member| &mut member.setup.launcher.files) {
            file.text =
                file.text.lines().flat_map(|line| [if is_read(line) { line } else { "" }, "\n"]).collect();
        }
        for member in &mut self.members {
            member.setup.launcher.commands = vec![member.setup.command.clone()];
            if let Reading::Seen(window) = &mut member.metrics {
                window.before.shrink();
                window.after.shrink();
            }
        }
        self.clients.retain(|fault| fault.severity() != quorate_planner::clients::Severity::Advice);
        self
    }

    /// Whether the findings need [`Cluster::contents`].
    pub fn is_store_full(&self) -> bool {
        let is_full = |known: &Planned| {
            matches!(*known.reason, Reason::NoSpace { .. } | Reason::Due(Due::NearQuota { .. }))
        };
        self.measured().planned.iter().any(is_full)
    }

    /// The planner's cures for its findings of one kind, unless it refers to `doctor` in any case.
    fn cures(&self, is_meant: impl Fn(&Planned) -> bool) -> impl Iterator<Item = &Advice> {
        let all = self.planned.iter().filter(move |known| is_meant(known)).flat_map(|known| &known.advice);
        all.filter(|advice| advice.cure != Cure::Diagnose)
    }

    /// The one of them that `status` prints.
    pub(crate) fn cure_of_status(&self, is_meant: impl Fn(&Planned) -> bool) -> Option<&Advice> {
        self.cures(is_meant).find(|advice| !advice.is_tentative)
    }

    /// The operation that brings back a stopped member.
    pub(crate) fn start<'a>(&'a self, host: &'a str) -> Option<&'a Advice> {
        let is_meant = move |known: &Planned| match *known.reason {
            Reason::Stopped { .. } | Reason::OnlyStopped(_) => known.concerns(host),
            Reason::NotCreated => true,
            _ => false,
        };
        self.cures(is_meant).next()
    }

    pub(crate) fn member(&self, label: &str) -> Option<&Member> {
        self.members.iter().find(|it| it.label == label)
    }

    pub(crate) fn others<'a>(&'a self, member: &'a Member) -> impl Iterator<Item = &'a Member> {
        self.members.iter().filter(|it| it.label != member.label)
    }

    pub(crate) fn health(&self, member: &Member) -> &Health {
        self.facts.cluster.ports.get(&member.label).unwrap_or(&Health::Unreachable)
    }

    pub(crate) fn is_healthy(&self, member: &Member) -> bool {
        matches!(self.health(member), Health::Healthy | Health::Behind(_))
    }

    pub(crate) fn host(&self, member: &Member) -> Option<&MemberReport> {
        self.facts.hosts.get(&member.label)
    }

    /// Whether the member may start: with its own whole data, or without any because it has never run.
    pub(crate) fn has_usable_data(&self, member: &Member) -> bool {
        let log = |it: &Member| self.host(it)?.data.as_ref()?.log.filter(|log| log.index > 0);
        let Some(facts) = self.host(member) else { return false };
        let entry = self.entry(&member.label);
        let Some(own) = log(member) else {
            let is_new = self.unexamined.is_empty()
                && self.members.iter().all(|it| it.setup.stored.is_none() && it.setup.spare.is_empty());
            return facts.is_unread || !facts.store && entry.map_or(is_new, |it| !it.served);
        };
        let alike = self.members.iter().filter_map(log).filter(|it| it.cluster == own.cluster).count();
        let is_listed = entry.map_or(self.facts.cluster.members.is_empty(), |it| it.id == own.member);
        facts.data.as_ref().is_some_and(|it| it.damage.is_none())
            && is_listed
            && alike * 2 > self.members.iter().filter_map(log).count()
    }

    /// Whether it has no process, or one that ends again and again.
    pub(crate) fn is_down(&self, member: &Member) -> bool {
        let has_ended = match &member.state.load {
            Reading::Seen(load) => load.ended,
            Reading::Absent => true,
            Reading::Unknown(_) => member.setup.pid().is_none(),
        };
        let is_starting = self.host(member).is_some_and(|it| it.process == Process::Running)
            && member.last_error().is_none();
        !self.is_healthy(member) && has_ended && !(is_starting && member.setup.pid().is_none())
    }

    /// Whether it runs with the data of another cluster than the one that has the quorum.
    pub(crate) fn is_foreign(&self, member: &Member) -> bool {
        let open = member.setup.launcher.running.as_ref().and_then(|running| running.data.as_ref()?.cluster);
        self.facts.has_quorum() && open.zip(self.facts.cluster.id).is_some_and(|(own, main)| own != main)
    }

    /// Whether a project writes the files of this member.
    pub(crate) fn manages(&self, label: &str) -> bool {
        self.inventory.hosts.iter().any(|it| it.name == label && !it.keeps_files)
    }

    /// The member's peer URLs in the member list, or in that of its log if no member answers.
    pub(crate) fn listed_urls(&self, member: &Member) -> Option<&[String]> {
        if let Some(entry) = self.entry(&member.label) {
            return Some(&entry.peer_urls);
        }
        let data = self.host(member)?.data.as_ref().filter(|_| self.facts.cluster.members.is_empty())?;
        let id = data.log?.member;
        Some(&data.members.iter().find(|logged| logged.id == id)?.peer_urls)
    }

    /// The member's entry in the member list.
    pub(crate) fn entry(&self, label: &str) -> Option<&quorate_planner::facts::Member> {
        self.facts.cluster.members.iter().find(|it| it.host.as_deref() == Some(label))
    }
}

impl Member {
    pub(crate) fn load(&self) -> Option<&Load> {
        self.state.load.seen()
    }

    pub(crate) fn frozen_group(&self) -> Option<&Group> {
        self.load()?.groups.iter().find(|group| group.frozen)
    }

    /// Whether a package has started it as a cluster of its own, before it was configured for one with others.
    pub(crate) fn has_founded_alone(&self) -> bool {
        let stored = urls(self.setup.stored.as_ref().and_then(|data| data.peer.as_deref()));
        stored.first().is_some_and(is_loopback)
            && self.setup.first_peers().len() > 1
            && self.setup.launcher.runtime == Runtime::Systemd
    }

    pub(crate) fn metric(&self, name: &str) -> Option<f64> {
        self.metrics.seen()?.after.get(name)
    }

    /// The lines of its log that were seen.
    pub(crate) fn lines(&self) -> &[Line] {
        self.state.log.seen().map_or(&[], Vec::as_slice)
    }

    /// The lines of its log since it last began to serve clients.
    pub(crate) fn log_since_ready(&self) -> &[Line] {
        self.lines().rsplit(|line| quorate_host::log::shows_service(&line.text)).next().unwrap_or_default()
    }

    pub(crate) fn last_error(&self) -> Option<&Line> {
        self.log_since_ready().iter().rfind(|line| line.fatal)
    }

    /// The lines of the last `seconds` that have one of these texts.
    pub(crate) fn logged(&self, seconds: f64, texts: &[&str]) -> Vec<&Line> {
        let matches = |line: &&Line| {
            line.age.is_some_and(|age| age < seconds) && texts.iter().any(|text| line.text.contains(text))
        };
        self.lines().iter().filter(matches).collect()
    }
}
