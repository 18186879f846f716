//! Runs plays in order: their hosts and batches, counts, the exit status.
//!
//! In: plays as loaded. Out: events in linear order, counts by host, an exit status.
//!
//! Not here: running a batch (`batch`), scheduling (`schedule`).

use super::Run;
use super::batch::Batch;
use super::schedule::{Rules, Schedule};
use crate::compile::{CompiledPlay, PlayCompiler, batch_sizes, in_order, name_of};
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::{InheritedKeyword, Play, TaskEntry};
use quorate_playbook::program::barriers::BarrierRules;
use quorate_playbook::program::{Program, StepContext, StepId, TagFilter};
use quorate_report::{Event, Recap};
use quorate_value::{Dict, Value, str_of};
use quorate_vars::{PlayVars, TaskScope, render};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, PoisonError};

/// A playbook that has been read.
pub struct Playbook {
    /// The path as given by the user.
    pub path: String,
    /// Its plays.
    pub plays: Vec<Play>,
}

/// Runs playbooks and counts the results.
pub struct Runner {
    pub(super) run: Arc<Run>,
    pub(super) compiler: PlayCompiler,
    start_at: Option<String>,
    /// The number of the play with the task of `--start-at-task`, after it was reached.
    started: Option<u32>,
    /// `--step`: ask before each task.
    pub asks: bool,
    /// Whether any play so far had hosts.
    pub met_hosts: bool,
    /// Rendered names of steps for the journal, if the names are templates.
    pub(super) titles: HashMap<StepId, String>,
    /// Counts so far.
    pub recap: Recap,
    pub(super) failed: HashSet<Arc<str>>,
    pub(super) unreachable: HashSet<Arc<str>>,
    /// Hosts on which a `rescue` handled another host's failure: they have not failed, but take no part in later plays.
    pub(super) excluded: HashSet<Arc<str>>,
    /// Handlers that were reported as unusable.
    pub(super) reported_unusable: HashSet<String>,
    /// Whether a play has ended the run, for example because of `any_errors_fatal`.
    ended_run: bool,
    /// Whether an error in the playbook has ended the run. There is no recap then, as in ansible-core.
    pub(super) aborted: bool,
    /// Whether `end_play` has ended the play, so that its other batches do not run.
    pub(super) ended_play: bool,
    /// Answers to `vars_prompt`, by the play's index in the playbook.
    prompted: HashMap<usize, Dict>,
    /// The play's number within the run.
    pub(super) number: u32,
    /// How often a host has run a task in this play: by host, place of the task, and whether it ran as a handler.
    pub(super) occurrences: HashMap<(Arc<str>, String, bool), u32>,
}

impl Runner {
    /// A runner for one command.
    pub fn new(
        run: Arc<Run>,
        tags: TagFilter,
        limit: Option<quorate_inventory::Limit>,
        start_at: Option<String>,
    ) -> Self {
        let report = {
            let run = run.clone();
            Arc::new(move |event| run.emit(event))
        };
        Runner {
            compiler: PlayCompiler::new(run.shared.clone(), tags, limit, report),
            run,
            start_at,
            started: None,
            asks: false,
            met_hosts: false,
            titles: HashMap::new(),
            recap: Recap::default(),
            failed: HashSet::new(),
            unreachable: HashSet::new(),
            excluded: HashSet::new(),
            reported_unusable: HashSet::new(),
            ended_run: false,
            aborted: false,
            ended_play: false,
            prompted: HashMap::new(),
            number: 0,
            occurrences: HashMap::new(),
        }
    }

    /// Sets the answers to the `vars_prompt` of a play, given by its index in the playbook.
    pub fn answers(&mut self, play: usize, answers: Dict) {
        self.prompted.insert(play, answers);
    }

    /// The exit status: 1 for an error in the playbook, 2 if a host failed, 4 if one was unreachable.
    pub fn status(&self) -> u8 {
        let strict = !self.run.shared.options.ansible_mode;
        if self.aborted {
            1
        } else if strict
            && !self.unreachable.is_empty()
            && self.recap.hosts.values().all(|host| host.failed == 0)
        {
            // `any_errors_fatal` marks the other hosts as failed, but no task has failed on them
            4
        } else if !self.failed.is_empty()
            // for ansible-core, a play that ended for all hosts is a failure, even if hosts were only unreachable
            || (self.ended_run && (!strict || self.unreachable.is_empty()))
        {
            2
        } else if !self.unreachable.is_empty() {
            4
        } else {
            0
        }
    }

    /// Hosts that have failed or could not be reached, by name.
    pub fn lost_hosts(&self) -> std::collections::BTreeSet<Arc<str>> {
        self.failed.iter().chain(&self.unreachable).cloned().collect()
    }

    /// Checks before the first of several playbooks that the variables of all of them can be read. A single playbook is
    /// checked when it begins.
    pub fn check_playbooks(&self, playbooks: &[Playbook]) -> Result<(), Diag> {
        if playbooks.len() < 2 {
            return Ok(());
        }
        self.check_plays(&playbooks.iter().flat_map(|playbook| &playbook.plays).collect::<Vec<_>>())
    }

    /// Checks that the variables of these plays can be read, and that their plug-ins can run.
    fn check_plays(&self, plays: &[&Play]) -> Result<(), Diag> {
        let found = self.compiler.unusable_plugins(plays, false);
        let mut errors = found.own.into_iter().chain(found.installed);
        if !self.run.shared.options.lenient {
            errors.next().map_or(Ok(()), Err)?;
        }
        for warning in errors.chain(found.warnings) {
            quorate_report::display::warning(&warning.one_line());
        }
        self.run.shared.check_sources(plays.iter().copied(), self.compiler.limit.as_ref())
    }

    /// Runs every play of a playbook.
    pub async fn playbook(&mut self, playbook: &Playbook) -> Result<(), Diag> {
        self.check_plays(&playbook.plays.iter().collect::<Vec<_>>())?;
        self.run.emit(Event::PlaybookStarted { path: playbook.path.clone(), plays: playbook.plays.len() });
        for (index, play) in playbook.plays.iter().enumerate() {
            let answers = self.prompted.remove(&index).unwrap_or_default();
            if self.play(play, answers).await? || self.run.is_interrupted() {
                break;
            }
        }
        Ok(())
    }

    /// Reports the end of the run, with the counts of all hosts.
    pub fn finish(&mut self) {
        if self.aborted {
            return;
        }
        let recap = self.recap.clone();
        self.run.emit(Event::Finished(recap));
    }

    /// The hosts of a play, in its order: first without the hosts that have failed before, then all.
    pub fn hosts_of(&self, play: &Play, scope: &TaskScope) -> Result<(Vec<Arc<str>>, Vec<Arc<str>>), Diag> {
        let matched = self.compiler.hosts(play, scope)?;
        Ok((matched.iter().filter(|name| !self.is_lost(name)).cloned().collect(), matched))
    }

    /// Whether a host is excluded from later plays.
    fn is_lost(&self, name: &Arc<str>) -> bool {
        self.failed.contains(name) || self.unreachable.contains(name) || self.excluded.contains(name)
    }

    /// Runs a play. Returns whether the run ends after it.
    async fn play(&mut self, play: &Play, answers: Dict) -> Result<bool, Diag> {
        self.number += 1;
        self.occurrences.clear();
        let mut vars = PlayVars::new(play);
        self.run.shared.begin_play(&vars.dir);
        let is_first_play = self.number == 1;
        if !is_first_play {
            // earlier plays may have written variable files, such as the address of a new machine
            self.run.shared.inventory_mut().expire_vars();
        }
        vars.prompted = Arc::new(answers);
        let vars = Arc::new(vars);
        let localhost: Arc<str> = Arc::from("localhost");
        let scope = TaskScope::new(&self.run.shared, &vars, &localhost, None);
        let named = self.compiler.matched(play, &scope)?;
        self.run.shared.keep_sources(&named, is_first_play)?;
        let named = self.run.supervisor.in_service(&self.run, &vars, named).await?;
        let matched = in_order(play, &scope, named.clone())?;
        let name = name_of(play, &scope);
        *self.written_play() = written(play, &vars, &named);
        if let Some(journal) = self.run.journal.get() {
            journal.play(self.number, &name);
        }
        let check = play
            .keywords
            .get(InheritedKeyword::CheckMode)
            .and_then(Value::to_bool_loose)
            .unwrap_or(self.run.shared.options.check);
        if matched.is_empty() {
            self.run.emit(Event::PlayStarted { name, check });
            self.run.emit(Event::NoHostsMatched);
            return Ok(false);
        }
        self.met_hosts = true;
        // variables such as `ansible_play_hosts` have the order of the inventory, not that of the play
        let named = Arc::new(named);
        *vars.all_hosts.write().unwrap_or_else(PoisonError::into_inner) = named.clone();
        let reset_alive = |runner: &Self| {
            let alive = named.iter().filter(|name| !runner.is_lost(name)).cloned().collect();
            *vars.alive.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(alive);
        };
        reset_alive(self);
        let sizes = batch_sizes(play, &scope, matched.len())?;
        let mut rest = matched.as_slice();
        for size in sizes {
            let (all, after) = rest.split_at(size.min(rest.len()));
            rest = after;
            let batch: Vec<Arc<str>> = all.iter().filter(|h| !self.is_lost(h)).cloned().collect();
            // the live view shows the number of hosts in its first line
            if let Some(running) = self.run.running.get() {
                running.batch(batch.len());
            }
            self.written_play().insert("batch", host_list(&batch));
            self.run.emit(Event::PlayStarted { name: name.clone(), check });
            // all hosts have failed before
            if batch.is_empty() {
                continue;
            }
            let ended_run = self.batch(play, &vars, &batch).await?;
            // a host that `end_host` has stopped is in `ansible_play_hosts` again for later batches
            if !vars.absences.read().unwrap_or_else(PoisonError::into_inner).is_empty() {
                reset_alive(self);
            }
            if std::mem::take(&mut self.ended_play) {
                return Ok(ended_run);
            }
            if ended_run {
                self.ended_run = true;
                return Ok(true);
            }
            let lost = batch.iter().filter(|h| self.is_lost(h)).count();
            if lost >= all.len() || self.run.is_interrupted() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn written_play(&self) -> std::sync::MutexGuard<'_, Dict> {
        self.run.shared.written_play.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a batch of hosts. Returns whether the run ends after it.
    async fn batch(&mut self, play: &Play, vars: &Arc<PlayVars>, names: &[Arc<str>]) -> Result<bool, Diag> {
        // as in ansible-core, excluded hosts count as failed as soon as there is another batch or play
        self.failed.extend(std::mem::take(&mut self.excluded));
        let names = Arc::new(names.to_vec());
        *vars.batch.write().unwrap_or_else(PoisonError::into_inner) = names.clone();
        vars.absences.write().unwrap_or_else(PoisonError::into_inner).clear();
        vars.export_roles(play);
        self.run.pool.expect(names.len());
        self.run.shared.read_vars_files(play, vars, &names, |text| self.run.emit(Event::Warning(text)))?;
        let mut batch = self.prepare(play, vars, &names)?;
        let ended = self.run_batch(&mut batch).await;
        for (host, counts) in batch.counts() {
            self.recap.hosts.entry(host.clone()).or_default().add(counts);
        }
        ended?;
        if batch.exceeded_failures() {
            // as in ansible-core: once for the percentage, and once because no host is left
            self.run.emit(Event::NoHostsRemaining);
            self.run.emit(Event::NoHostsRemaining);
        }
        Ok(batch.ends_run())
    }

    /// Emits the warnings that were collected by code without access to events.
    pub(super) fn flush_notices(&self) {
        let notices =
            std::mem::take(&mut *self.run.shared.notices.lock().unwrap_or_else(PoisonError::into_inner));
        for notice in notices {
            self.run.emit(notice);
        }
    }

    /// Compiles the play for a batch, and collects the settings that affect its run.
    fn prepare(
        &mut self,
        play: &Play,
        vars: &Arc<PlayVars>,
        names: &Arc<Vec<Arc<str>>>,
    ) -> Result<Batch, Diag> {
        let settings = self.run.shared.settings.clone();
        let scope = TaskScope::new(&self.run.shared, vars, &names[0], None);
        let mut keywords = play.keywords.clone();
        if keywords.get(InheritedKeyword::AnyErrorsFatal).is_none() && settings.flag("ANY_ERRORS_FATAL") {
            keywords.set(InheritedKeyword::AnyErrorsFatal, Value::Bool(true));
        }
        let base = StepContext::of_play(keywords);
        let (program, handlers) = self.compile(play, vars, &base, &scope)?;
        let (strategy, free) = self.compiler.strategy(play, &scope)?;
        let max_fail = max_fail_percentage(play, &scope)?;
        let force_handlers = match &play.force_handlers {
            Some(value) => value.to_bool_loose().unwrap_or(false),
            None => self.run.shared.options.force_handlers || settings.flag("DEFAULT_FORCE_HANDLERS"),
        };
        let barriers =
            BarrierRules { play: base.keywords.clone(), none: free, counts_failures: max_fail.is_some() };
        let rules = Rules {
            barriers,
            free,
            forks: self.run.shared.options.forks.max(1),
            force_handlers,
            max_fail,
            pipelines: self.pipelines() && !super::debugger::possible(&self.run, &strategy, &program),
            asks: self.asks,
            ansible_compat: self.run.shared.options.ansible_mode,
        };
        let debugs = super::debugger::debugs_all_tasks(&self.run, &strategy);
        let schedule = Schedule::new(program, handlers, rules, names.len());
        Ok(Batch::new(vars.clone(), names.clone(), schedule, free, debugs))
    }

    /// Compiles a play. With `--start-at-task`, plays before the one with this task are empty.
    fn compile(
        &mut self,
        play: &Play,
        vars: &Arc<PlayVars>,
        base: &StepContext,
        scope: &TaskScope,
    ) -> Result<(Program, Program), Diag> {
        // plays after the one with the task run completely
        let begun = self.started.is_some_and(|number| number != self.number);
        let start_at = self.start_at.as_deref().filter(|_| !begun);
        let CompiledPlay { program, handlers, starts_here } =
            self.compiler.compile(play, vars, base, scope, start_at)?;
        if start_at.is_none() {
            return Ok((program, handlers));
        }
        if !starts_here {
            return Ok((Program::new(), Program::new()));
        }
        self.started = Some(self.number);
        Ok((program, handlers))
    }

    /// Whether tasks may be sent ahead of their turn.
    pub(super) fn pipelines(&self) -> bool {
        // resumed runs and saved plans need each result before the next task begins; so does verbose output, to keep its
        // lines in order
        quorate_playbook::environment("QUORATE_BATCH").as_deref() != Some("off")
            && !self.asks
            && self.run.resume.get().is_none()
            && self.run.saved_plan.get().is_none()
            && self.run.shared.options.verbosity < 3
            && self.run.shared.settings.number("TASK_TIMEOUT").is_none_or(|seconds| seconds == 0)
    }
}

fn max_fail_percentage(play: &Play, scope: &TaskScope) -> Result<Option<f64>, Diag> {
    let Some(value) = &play.max_fail_percentage else { return Ok(None) };
    let span = quorate_playbook::playbook::span_of(value, play.span);
    let value = render::value(scope, value).map_err(|e| Diag::error("E0204", e.to_string()).at(span))?;
    let text = str_of(&value);
    let number = text.trim().trim_end_matches('%').parse::<f64>();
    number.map(Some).map_err(|_| Diag::error("E0204", format!("`{text}` is not a percentage")).at(span))
}

/// What callbacks in Python can ask a play, before its first batch.
fn written(play: &Play, vars: &PlayVars, hosts: &[Arc<str>]) -> Dict {
    // ansible-core makes one block of the tasks between two blocks
    let is_block = |entry: &TaskEntry| matches!(entry, TaskEntry::Block(_));
    let blocks = [&play.pre_tasks, &play.tasks, &play.post_tasks]
        .into_iter()
        .flat_map(|entries| entries.chunk_by(|one, next| !is_block(one) && !is_block(next)))
        .map(|entries| match entries {
            [TaskEntry::Block(block)] => block.body.len() + block.rescue.len() + block.always.len(),
            tasks => tasks.len(),
        });
    quorate_value::dict! {
        "hosts" => play.hosts.clone(), "vars" => Value::Dict(vars.vars.clone()), "all" => host_list(hosts),
        "batch" => host_list(&[]), "blocks" => blocks.map(Value::from).collect::<Value>(),
    }
}

fn host_list(hosts: &[Arc<str>]) -> Value {
    hosts.iter().map(|host| Value::from(&**host)).collect()
}
