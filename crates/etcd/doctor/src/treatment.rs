//! A finding of `doctor`: the planner's type, with a [`Cause`] and a [`Treatment`].
//!
//! **Invariant:** a step that changes something is added only if the planner, or the repair's own check, accepts it.
//!
//! Not here: the text of the steps (`written`).

use quorate_planner::{Advice, Cure, Kind, advise};

use crate::cause::Cause;
use crate::cluster::{Cluster, Member};
use crate::repair::Repair;

pub(crate) type Finding = quorate_planner::Finding<Cause, Treatment>;

/// What the user does about a finding.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Treatment {
    /// What the user has to be sure of before the command, or what the command is for.
    pub(crate) condition: Option<String>,
    /// The parts of that command.
    pub(crate) steps: Vec<Step>,
    /// The condition says what usually helps with the words that a program has logged.
    pub(crate) has_remedy: bool,
}

/// A part of a command. `host` is the label of a member.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Step {
    Operation(Advice),
    /// With `interrupts`, it restarts a member that votes, so it is safe only alone.
    Repair {
        host: String,
        repairs: Vec<Repair>,
        interrupts: bool,
    },
    /// Only shows more.
    Look {
        host: String,
        look: Look,
    },
    /// A command of the planner that only shows more, changes only the project, or is a guess.
    Closer(Advice),
    Status,
    /// The log of a host's pod, or what Kubernetes says about one that it does not start.
    Pod {
        host: String,
    },
    /// Log in to a host that could not be examined.
    Login {
        host: String,
    },
    /// Examine the cluster again, with the files of a client.
    Again,
    /// Examine it again in the same way.
    Repeat,
}

/// What to look at on a host. A `String` is a path, unless it has a name.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Look {
    Log,
    RecentJournal,
    Unit,
    Command,
    /// The files that name its data directory.
    Starter,
    Programs,
    Release(String),
    Listing(String),
    Line {
        text: String,
        file: String,
    },
    Copies(String),
    Difference(String, String),
    Certificate(String),
    KubeadmCertificates,
    Addresses,
    Listener(u16),
    Clients(u16),
    Resolution {
        name: String,
    },
    Path {
        address: String,
        port: u16,
    },
    Processes,
    Memory,
    Steal,
    Disks,
    Mount(String),
    Inodes(String),
    Usage {
        mount: String,
        size: u64,
    },
}

impl Treatment {
    /// Whether it removes the cause. Otherwise it shows what only the user can change.
    pub(crate) fn cures(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Operation(_) | Step::Repair { .. }))
    }

    pub(crate) fn interrupts(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Repair { interrupts: true, .. }))
    }

    /// Whether it has this operation, under any condition.
    pub(crate) fn runs(&self, advice: &Advice) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Operation(own) if own.cure == advice.cure))
    }

    fn add(&mut self, step: Step) {
        if !self.cures() {
            self.steps.clear();
        }
        self.steps.push(step);
    }
}

/// A finding without hosts, evidence and treatment.
pub(crate) fn finding(kind: Kind, cause: Cause) -> Finding {
    Finding { kind, reason: cause, hosts: Vec::new(), evidence: Vec::new(), advice: Treatment::default() }
}

/// How the rules complete a finding.
pub(crate) trait Treat {
    fn on(self, member: &Member) -> Self;

    fn provided(self, condition: impl Into<String>) -> Self;

    /// Adds repairs of a member's host, if all of them are accepted.
    fn repair(self, cluster: &Cluster, member: &Member, repairs: &[Repair]) -> Self;

    /// Adds an operation, if the planner accepts it.
    fn operate(self, cluster: &Cluster, cure: Cure) -> Self;

    /// Adds the planner's advice.
    fn follow(self, advice: &Advice) -> Self;

    /// Sets a command that only shows more. `purpose` says what the user does with that.
    fn look(self, member: &Member, purpose: &str, look: Look) -> Self;

    /// Sets the only step.
    fn only(self, step: Step) -> Self;
}

impl Treat for Finding {
    fn on(mut self, member: &Member) -> Self {
        self.hosts.push(member.label.clone());
        self
    }

    fn provided(mut self, condition: impl Into<String>) -> Self {
        self.advice.condition = Some(condition.into());
        self
    }

    fn repair(mut self, cluster: &Cluster, member: &Member, repairs: &[Repair]) -> Self {
        if let Err(why) = repairs.iter().try_for_each(|repair| repair.check(cluster, member)) {
            return self.look(
                member,
                &format!("no command is safe now, since {why}; its log may say more"),
                Look::Log,
            );
        }
        let interrupts = repairs.iter().any(|repair| repair.interrupts(cluster, member));
        if !repairs.is_empty() {
            self.advice.add(Step::Repair {
                host: member.label.clone(),
                repairs: repairs.to_vec(),
                interrupts,
            });
        }
        self
    }

    fn operate(self, cluster: &Cluster, cure: Cure) -> Self {
        match advise(&cluster.facts, &cluster.inventory, cure.clone()) {
            Ok(advice) => self.follow(&advice),
            Err(Some(reason)) => {
                self.provided(format!("`{cure}` would be refused: {reason}")).only(Step::Status)
            }
            Err(None) => self.only(Step::Status),
        }
    }

    fn follow(mut self, advice: &Advice) -> Self {
        let mut conditions: Vec<&str> =
            self.advice.condition.as_deref().into_iter().chain(advice.condition).collect();
        conditions.dedup();
        self.advice.condition = Some(conditions.join("; ")).filter(|all| !all.is_empty());
        self.advice.add(Step::Operation(Advice { condition: None, is_tentative: false, ..advice.clone() }));
        self
    }

    fn look(self, member: &Member, purpose: &str, look: Look) -> Self {
        self.provided(purpose).only(Step::Look { host: member.label.clone(), look })
    }

    fn only(mut self, step: Step) -> Self {
        self.advice.steps = vec![step];
        self
    }
}
