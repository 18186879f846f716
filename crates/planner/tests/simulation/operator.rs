//! A user who runs commands on the world, and a transcript of what they answer.

use crate::raft::{World, index};
use quorate_planner::facts::Health;
use quorate_planner::{Operation, Plan, Problem, Reason, Request, Step, findings};

/// How a command has ended.
#[derive(Debug)]
pub(crate) enum End {
    Done,
    /// The plan is shown, and this request confirms it.
    Shown(Request),
    Interrupted,
    Refused(Problem),
    /// A step has failed on a host.
    Failed,
}

pub(crate) struct Operator {
    pub(crate) world: World,
    /// Faults, commands and answers, in the form of a scenario.
    pub(crate) transcript: Vec<String>,
    /// The names of all reasons and steps that have occurred.
    pub(crate) seen: Vec<String>,
}

/// The name of a variant.
fn variant(value: &impl std::fmt::Debug) -> String {
    format!("{value:?}").chars().take_while(char::is_ascii_alphanumeric).collect()
}

/// The request of a command line, and the hosts that it runs on.
fn parse(line: &str, world: &World) -> (Request, Vec<String>) {
    let words: Vec<&str> = line.split(' ').collect();
    let after = |flag: &str| words.iter().position(|word| *word == flag).map(|at| words[at + 1]);
    let split = |text: Option<&str>| {
        text.into_iter().flat_map(|it| it.split(',')).map(str::to_owned).collect::<Vec<_>>()
    };
    let mut hosts: Vec<String> =
        words[2..].iter().take_while(|word| !word.starts_with('-')).map(|it| (*it).to_owned()).collect();
    let run = [hosts.clone(), split(after("-l"))].concat();
    if hosts.is_empty() {
        hosts = world.listed().into_iter().map(crate::raft::name).collect();
    }
    let request = match words[1] {
        "add" => Request::Add { hosts },
        "replace" => Request::Replace { hosts, discard_data: words.contains(&"--discard-data") },
        "remove" => Request::Remove { hosts },
        "restart" => Request::Restart { hosts, since: None },
        "sync" => Request::Sync {
            destroy: after("-e").map_or(1, |it| it["etcd_sync_destroy=".len()..].parse().unwrap()),
        },
        _ => Request::Recover {
            confirmed: words.contains(&"--yes"),
            fenced: split(after("--fenced")),
            copy: after("-e").is_none(),
        },
    };
    (request, run)
}

impl Operator {
    /// A healthy cluster of so many voters, with a write, and three more hosts that the inventory lacks.
    pub(crate) fn with_cluster(voters: usize, dice: Option<crate::raft::SeededRandom>) -> Self {
        let mut it =
            Self { world: World::new(voters + 3, voters, dice), transcript: Vec::new(), seen: Vec::new() };
        it.run("quorate sync", None);
        it.world.write();
        it.transcript = vec![format!("cluster {voters}")];
        it
    }

    pub(crate) fn fault(&mut self, line: &str) {
        self.transcript.push(line.to_owned());
        self.world.fault(line);
    }

    fn print(&mut self, line: impl std::fmt::Display) {
        self.transcript.push(format!("    {line}"));
    }

    fn print_problem(&mut self, prefix: &str, problem: &Problem) {
        self.seen.push(variant(&problem.reason));
        self.print(format!("{prefix}{}", problem.reason));
        if let Some(advice) = &problem.advice {
            self.print(format!(
                "  next{}: {}",
                advice.condition.map(|it| format!(", {it}")).unwrap_or_default(),
                advice.cure
            ));
        }
    }

    pub(crate) fn status(&mut self) -> Vec<Problem> {
        self.transcript.push("quorate status".into());
        let problems = findings(&self.world.facts(), &self.world.inventory(&[]));
        for problem in &problems {
            self.print_problem("", problem);
        }
        problems
    }

    /// Runs a command as `roles/etcd/tasks/converge.yml` does. The controller is killed after `cut` steps.
    pub(crate) fn run(&mut self, command: &str, cut: Option<usize>) -> End {
        self.transcript.push(command.to_owned());
        let (request, run) = parse(command, &self.world);
        let members = self.world.facts().cluster.members;
        let had_hashes = !members.is_empty() && members.iter().all(|it| it.health == Health::Healthy);
        let mut operation = Operation::new(request.clone());
        let (mut first, mut notes): (Option<Plan>, Vec<String>) = (None, Vec::new());
        loop {
            let count = operation.done().len();
            let plan = match operation.next(&self.world.facts(), &self.world.inventory(&run)) {
                Ok(plan) => plan,
                Err(problem) => {
                    // the first plan may end with starts, and a recovery with its survivor
                    // and alarms, hashes and connections are only known of members that run
                    let is_full = matches!(
                        (&*problem.reason, operation.done().last()),
                        (Reason::NoSpace { .. }, Some(Step::ForceNew { .. }))
                    );
                    let has_joined = operation.done().iter().any(|step| matches!(step, Step::Join(_)));
                    let is_cut = has_joined && matches!(*problem.reason, Reason::Cut(_));
                    let is_news = is_full || is_cut || self.world.corrupt && !had_hashes;
                    if !is_news
                        && first.is_some_and(|first| {
                            first.steps.len() > count
                                && !matches!(first.steps[0], Step::Start(_) | Step::Stop(_))
                        })
                    {
                        self.world
                            .violations
                            .push(format!("the operation is refused half-way: {}", problem.reason));
                    }
                    self.print_problem("refused: ", &problem);
                    return End::Refused(problem);
                }
            };
            for note in plan.notes.iter().filter(|note| !notes.contains(note)).cloned().collect::<Vec<_>>() {
                self.print(format!("note: {note}"));
                notes.push(note);
            }
            if let Some(confirm) = plan.confirm {
                plan.steps.iter().for_each(|step| self.print(format!("would {step}")));
                self.print(format!("  next: {confirm}"));
                return End::Shown(confirm);
            }
            let Some(step) = plan.steps.first().cloned() else { return End::Done };
            if cut == Some(count) {
                self.transcript.push("# the controller is killed".into());
                return End::Interrupted;
            }
            if matches!(step, Step::Abandon(_) | Step::ForceNew { .. }) && first.is_none() {
                self.accept_recovery(&request, &plan);
            }
            first.get_or_insert(plan);
            self.seen.push(variant(&step));
            self.print(&step);
            let had_leader = self.world.leader().is_some();
            let result = self.world.carry_out(&step);
            if had_leader && self.world.leader().is_none() {
                self.world.violations.push(format!("the cluster has lost its quorum by: {step}"));
            }
            if let Err(why) = result {
                self.print(format!("failed: {why}"));
                return End::Failed;
            }
            self.world.write();
        }
    }

    /// The user keeps the fenced hosts off, and accepts the loss that the plan names: what no whole disk of a member has.
    fn accept_recovery(&mut self, request: &Request, plan: &Plan) {
        let Request::Recover { fenced, .. } = request else { return };
        for host in fenced {
            self.world.fault(&format!("gone {}", host.split('-').next().unwrap()));
        }
        if !plan.notes.iter().any(|note| note.ends_with("a recovery loses no writes")) {
            let survivor = plan
                .steps
                .iter()
                .find(|step| matches!(step, Step::ForceNew { .. }))
                .map(|step| index(&step.hosts()[0]));
            let members = self
                .world
                .disk(survivor.unwrap())
                .members_at(self.world.disk(survivor.unwrap()).log.len())
                .unwrap()
                .clone();
            self.world.give_up_writes(|host, disk| {
                !host.gone && !disk.damaged && members.iter().any(|it| it.id == disk.member)
            });
        }
    }
}
