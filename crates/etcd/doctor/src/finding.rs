//! A finding: cause, evidence and command.

use std::collections::BTreeSet;

use quorate_planner::clients::Fault;
use quorate_planner::{Advice, Cure, advise};
use serde::{Serialize, Serializer};

use crate::cluster::{Cluster, Member, Shell};
use crate::repair::{self, Repair};

const COPY: &str = "cp -p --backup=numbered";

/// What the user notices. The most urgent kind comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A member does not start, or does not serve clients.
    Down,
    /// The store or the disk is full.
    Full,
    /// Requests are slow, or leaders change.
    Slow,
    /// All works now, but will fail.
    Later,
    /// A part of the cluster could not be examined.
    Unknown,
    /// Nothing has to be done. This does not count for the exit status.
    Advice,
}

impl Kind {
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::Full => "full",
            Self::Slow => "slow",
            Self::Later => "will fail later",
            Self::Unknown => "not examined",
            Self::Advice => "advice",
        }
    }
}

/// Something that is wrong.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// What the user notices.
    pub kind: Kind,
    /// A stable name of the cause, for scripts.
    pub code: &'static str,
    /// The members that it concerns; empty for the whole cluster.
    pub hosts: Vec<String>,
    /// The cause, as a sentence without its hosts.
    pub cause: String,
    /// What shows it.
    pub evidence: Vec<String>,
    /// What the user has to be sure of before the command, or what the command is for.
    pub condition: Option<String>,
    /// The parts of one command line, which `&&` joins.
    #[serde(serialize_with = "one_line")]
    pub command: Vec<String>,
    /// Whether the command removes the cause. Otherwise it shows what only the user can change.
    pub cures: bool,
    /// The command restarts a member that votes, so it is safe only alone.
    #[serde(skip)]
    pub(crate) interrupts: bool,
}

fn one_line<S: Serializer>(parts: &[String], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&parts.join(" && "))
}

impl Finding {
    pub(crate) fn new(kind: Kind, code: &'static str, cause: impl Into<String>) -> Self {
        let (hosts, evidence, command) = (Vec::new(), Vec::new(), Vec::new());
        let (cause, condition) = (cause.into(), None);
        Self { kind, code, hosts, cause, evidence, condition, command, cures: false, interrupts: false }
    }

    pub(crate) fn on(mut self, member: &Member) -> Self {
        self.hosts.push(member.label.clone());
        self
    }

    pub(crate) fn shown_by(mut self, evidence: impl IntoIterator<Item = String>) -> Self {
        self.evidence.extend(evidence);
        self
    }

    pub(crate) fn provided(mut self, condition: impl Into<String>) -> Self {
        self.condition = Some(condition.into());
        self
    }

    /// Adds repairs of a member's host to the cure, if all of them are accepted.
    pub(crate) fn repair(mut self, cluster: &Cluster, member: &Member, repairs: &[Repair]) -> Self {
        if let Err(why) = repairs.iter().try_for_each(|repair| repair.check(cluster, member)) {
            let purpose = format!("no command is safe now, since {why}; its log may say more");
            return self.look(member, &purpose, member.setup.show_log());
        }
        self.interrupts |= repairs.iter().any(|repair| repair.interrupts(cluster, member));
        repair::lines(cluster, member, repairs).into_iter().fold(self, Self::add_to_cure)
    }

    /// Sets the command that `status` has for a fault of a client.
    pub(crate) fn follow_status(self, cluster: &Cluster, fault: &Fault) -> Self {
        let next =
            fault.next(&|cure| advise(&cluster.facts, &cluster.inventory, cure), &cluster.project.options);
        let finding = Self { condition: next.remark, ..self };
        match next.command {
            Some(command) => Self { command: vec![command], cures: fault.cure().is_some(), ..finding },
            None => finding.show_status(cluster),
        }
    }

    fn add_to_cure(mut self, command: String) -> Self {
        if !self.cures {
            self.command.clear();
        }
        self.command.push(command);
        self.cures = true;
        self
    }

    /// Adds an operation to the cure, if the planner accepts it.
    pub(crate) fn operate(self, cluster: &Cluster, cure: Cure) -> Self {
        let command = cure.to_string();
        match advise(&cluster.facts, &cluster.inventory, cure) {
            Ok(advice) => self.follow(cluster, &advice),
            Err(Some(reason)) => {
                self.provided(format!("`{command}` would be refused: {reason}")).show_status(cluster)
            }
            Err(None) => self.show_status(cluster),
        }
    }

    /// Adds the planner's advice to the cure.
    pub(crate) fn follow(mut self, cluster: &Cluster, advice: &Advice) -> Self {
        let mut conditions: Vec<&str> =
            self.condition.as_deref().into_iter().chain(advice.condition).collect();
        conditions.dedup();
        self.condition = Some(conditions.join("; ")).filter(|all| !all.is_empty());
        self.add_to_cure(cluster.project.command(advice))
    }

    pub(crate) fn show_status(self, cluster: &Cluster) -> Self {
        Self { command: vec![format!("quorate status{}", cluster.project.options)], cures: false, ..self }
    }

    /// Sets a command that only shows more. `purpose` says what the user does with that.
    pub(crate) fn look(self, member: &Member, purpose: &str, command: String) -> Self {
        Self { command: vec![member.shell.line(&[command])], cures: false, ..self.provided(purpose) }
    }

    pub(crate) fn concerns(&self, label: &str) -> bool {
        self.hosts.iter().any(|host| host == label)
    }
}

impl Shell {
    /// One command line that runs these commands as root on the host.
    pub(crate) fn line(&self, commands: &[String]) -> String {
        behind(&self.login, self.script(commands))
    }

    /// The same as a part of a pipeline, which `reads` the part before it, and `writes` to the next one. The terminal on
    /// which sudo asks for its password cannot carry data, so that waits in the user's home. It must not be secret.
    pub(crate) fn piped(&self, reads: bool, commands: &[String], writes: bool) -> String {
        let Some(login) = &self.without_terminal else { return self.line(commands) };
        let plain = |script: &str| behind(login, script.to_owned());
        let output = if writes { " >quorate.out" } else { "" };
        let input = if reads { " <quorate.in && rm quorate.in" } else { "" };
        let parts = [
            reads.then(|| plain("cat >quorate.in")),
            Some(behind(&self.login, format!("({}){output}{input}", self.script(commands)))),
            writes.then(|| plain("cat quorate.out && rm quorate.out")),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join(" && ")
    }

    fn script(&self, commands: &[String]) -> String {
        let mut commands = commands.to_vec();
        commands.dedup();
        // of several edits of a file, only the first one copies it
        let mut copies = BTreeSet::new();
        commands.retain(|command| !command.starts_with(COPY) || copies.insert(command.clone()));
        let sudo = if self.sudo { "sudo " } else { "" };
        commands.iter().map(|command| format!("{sudo}{command}")).collect::<Vec<_>>().join(" && ")
    }
}

/// The command that copies a file before it is changed, and keeps earlier copies.
pub(crate) fn keep_copy(path: &str) -> String {
    // the kubelet would take a visible copy for a second manifest
    let copy = path.replacen("/kubernetes/manifests/", "/kubernetes/manifests/.", 1) + ".before-fix";
    format!("{COPY} {} {}", word(path), word(&copy))
}

fn behind(login: &str, script: String) -> String {
    if login.is_empty() { script } else { format!("{login} '{}'", script.replace('\'', "'\\''")) }
}

/// Text as one word for a shell. It has no single quotes if possible, since it will be inside of some.
pub(crate) fn word(text: &str) -> String {
    if !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "_-+=:,./@%".contains(c)) {
        return text.to_owned();
    }
    if text.contains('!') {
        return format!("'{}'", text.replace('\'', "'\\''"));
    }
    let escaped = text.chars().flat_map(|c| "\"$`\\".contains(c).then_some('\\').into_iter().chain([c]));
    format!("\"{}\"", escaped.collect::<String>())
}
