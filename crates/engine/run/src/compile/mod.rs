//! Compiles a play and an inventory to a program: selects the hosts, orders the tasks, loads the includes.
//!
//! In: a play as loaded, variables. Out: [`Program`]s, hosts, graphs. No connection is needed: commands that only read
//! playbooks use no module above this one.
//!
//! Not here: the rules for barriers (`program::barriers`), running (`run`).

mod hosts;
pub mod include;
pub mod plugins;

pub use hosts::{batch_sizes, in_order, name_of};

use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::{Play, Task, span_of};
use quorate_playbook::program::barriers::BarrierRules;
use quorate_playbook::program::steps::{BlockId, implicit_step};
use quorate_playbook::program::{
    PlayGraph, Program, Slot, SlotContent, Step, StepContext, TagFilter, barriers, flatten,
};
use quorate_report::Event;
use quorate_value::{Dict, Str, Value, str_of};
use quorate_vars::{PlayVars, SharedVars, TaskScope, render, roles_in_context};
use std::collections::HashSet;
use std::sync::Arc;

/// Receives the warnings of the compiler.
pub(crate) type WarningSink = Arc<dyn Fn(Event) + Send + Sync>;

/// Compiles the plays of a command.
#[derive(Clone)]
pub struct PlayCompiler {
    /// Settings, inventory, variables.
    pub shared: Arc<SharedVars>,
    /// `--tags` and `--skip-tags`.
    pub tags: TagFilter,
    /// `--limit`
    pub limit: Option<quorate_inventory::Limit>,
    report: WarningSink,
}

/// A compiled play.
pub struct CompiledPlay {
    /// Its tasks.
    pub program: Program,
    /// Its handlers.
    pub handlers: Program,
    /// Whether the play has the task of `--start-at-task`.
    pub(crate) starts_here: bool,
}

impl PlayCompiler {
    /// A compiler that reports warnings to `report`.
    pub fn new(
        shared: Arc<SharedVars>,
        tags: TagFilter,
        limit: Option<quorate_inventory::Limit>,
        report: WarningSink,
    ) -> Self {
        PlayCompiler { shared, tags, limit, report }
    }

    /// A compiler that prints warnings, for commands that only read playbooks.
    pub fn printing(
        shared: &Arc<SharedVars>,
        tags: TagFilter,
        limit: Option<quorate_inventory::Limit>,
    ) -> Self {
        let print = |event: Event| {
            if let Event::Warning(text) = event {
                quorate_report::display::warning(&text);
            }
        };
        PlayCompiler::new(shared.clone(), tags, limit, Arc::new(print))
    }

    /// A compiler that drops warnings.
    pub fn silent(
        shared: &Arc<SharedVars>,
        tags: TagFilter,
        limit: Option<quorate_inventory::Limit>,
    ) -> Self {
        PlayCompiler::new(shared.clone(), tags, limit, Arc::new(|_| ()))
    }

    /// The name of a play's strategy, and whether its hosts continue without waiting for each other.
    pub(crate) fn strategy(&self, play: &Play, scope: &TaskScope) -> Result<(String, bool), Diag> {
        let strategy = match &play.strategy {
            Some(value) => str_of(
                &render::value(scope, value)
                    .map_err(|e| Diag::error("E0203", e.to_string()).at(play.span))?,
            ),
            None => self.shared.settings.text("DEFAULT_STRATEGY").to_owned(),
        };
        let short = strategy.rsplit('.').next().unwrap_or(&strategy);
        let free = is_free(short).ok_or_else(|| {
            Diag::error("E0203", format!("Invalid play strategy specified: {short}"))
                .at(play.strategy.as_ref().map_or(play.span, |v| span_of(v, play.span)))
                .ansible_at(play.span)
                .did_you_mean(short, ["linear", "free", "host_pinned", "debug"])
        })?;
        Ok((strategy, free))
    }

    /// Compiles the tasks and handlers of a play. `start_at` is a name or pattern: if a task matches it, the tasks
    /// before that one are left out, except for fact gathering.
    pub fn compile(
        &self,
        play: &Play,
        vars: &Arc<PlayVars>,
        base: &StepContext,
        scope: &TaskScope,
        start_at: Option<&str>,
    ) -> Result<CompiledPlay, Diag> {
        let render_tags = self.tag_renderer(vars, &scope.host);
        let lay_out = |entries: &[quorate_playbook::playbook::TaskEntry]| {
            flatten(entries, base, &self.tags, &render_tags)
        };
        let mut program: Program = Vec::new();
        let flush = || Slot { node: SlotContent::Flush, only: None };
        for step in [self.facts_step(play, base, scope)?, self.validation_step(play, base, scope)?]
            .into_iter()
            .flatten()
        {
            program.push(Slot { node: SlotContent::Step(step), only: None });
        }
        let facts = program.len();
        program.extend(lay_out(&play.pre_tasks));
        program.push(flush());
        program.extend(lay_out(&play.roles));
        program.extend(lay_out(&play.tasks));
        program.push(flush());
        program.extend(lay_out(&play.post_tasks));
        program.push(flush());
        let starts = start_at.and_then(|name| first_match(&program[facts..], name));
        if let Some(at) = starts {
            let passed: Program = program.drain(facts..facts + at).collect();
            program.splice(facts..facts, open_blocks(passed));
        }
        let handler_context = StepContext { handlers: true, ..base.clone() };
        let mut roles = Vec::new();
        for entries in play.importing_sections() {
            roles_in_context(entries, &handler_context, &mut roles);
        }
        let (imported, listed): (Vec<_>, Vec<_>) =
            roles.iter().partition(|(role, _)| role.parents.iter().chain([role]).any(|it| it.from_task));
        // the order of ansible-core: handlers of the play's roles, of the play, of the roles that tasks import
        let handler_slots = (listed.iter().map(|(role, context)| (&role.handlers, context)))
            .chain([(&play.handlers, &handler_context)])
            .chain(imported.iter().map(|(role, context)| (&role.handlers, context)))
            .flat_map(|(handlers, context)| flatten(handlers, context, &self.tags, &render_tags))
            .collect();
        Ok(CompiledPlay { program, handlers: handler_slots, starts_here: starts.is_some() })
    }

    /// Returns a function that renders tags: templates are evaluated, lists are flattened, duplicates are removed.
    pub(crate) fn tag_renderer(
        &self,
        vars: &Arc<PlayVars>,
        host: &Arc<str>,
    ) -> impl Fn(&[Str], &StepContext) -> Vec<String> + use<> {
        let (shared, vars, host) = (self.shared.clone(), vars.clone(), host.clone());
        move |tags: &[Str], context: &StepContext| {
            let mut out: Vec<String> = Vec::with_capacity(tags.len());
            let mut push = |tag: &str| {
                let tag = tag.trim();
                if !tag.is_empty() && !out.iter().any(|t| t == tag) {
                    out.push(tag.to_owned());
                }
            };
            for tag in tags {
                if !tag.is_template() {
                    push(tag);
                    continue;
                }
                let mut scope = TaskScope::new(&shared, &vars, &host, None);
                scope.context = Arc::new(context.clone());
                match render::value(&scope, &Value::Str(tag.clone())) {
                    Ok(Value::List(items)) => items.iter().for_each(|item| push(&str_of(item))),
                    Ok(other) => str_of(&other).split(',').for_each(&mut push),
                    Err(_) => push(tag),
                }
            }
            out
        }
    }

    fn facts_step(
        &self,
        play: &Play,
        base: &StepContext,
        scope: &TaskScope,
    ) -> Result<Option<Arc<Step>>, Diag> {
        let policy = self.shared.settings.text("DEFAULT_GATHERING");
        let wanted = match &play.gather_facts {
            Some(value) => render::flag(scope, value).map_err(|e| {
                Diag::error("E0205", format!("gather_facts: {e}")).at(span_of(value, play.span))
            })?,
            None => policy != "explicit",
        };
        if !wanted {
            return Ok(None);
        }
        // `smart`: no facts are gathered if those of all hosts are already known
        if policy == "smart" && play.gather_facts.is_none() {
            let all = scope.play.batch.read().unwrap_or_else(std::sync::PoisonError::into_inner).clone();
            let known = |host: &Arc<str>| self.shared.knows_facts(host);
            if !all.is_empty() && all.iter().all(known) {
                return Ok(None);
            }
        }
        let mut args = Dict::new();
        for (name, value, setting) in [
            ("gather_subset", &play.gather_subset, "DEFAULT_GATHER_SUBSET"),
            ("gather_timeout", &play.gather_timeout, "DEFAULT_GATHER_TIMEOUT"),
            ("fact_path", &play.fact_path, ""),
        ] {
            match value {
                Some(value) => {
                    args.insert(name, value.clone());
                }
                None if !setting.is_empty() => {
                    let text = self.shared.settings.text(setting);
                    if !text.is_empty() {
                        let value: Value = if name == "gather_subset" {
                            text.split(',').map(|w| Value::from(w.trim())).collect()
                        } else {
                            Value::from(text)
                        };
                        args.insert(name, value);
                    }
                }
                None => {}
            }
        }
        let tags = implicit_tags(base);
        if !self.tags.selects(&tags) {
            return Ok(None);
        }
        let task = Task::plain("Gathering Facts", "ansible.builtin.gather_facts", args, play.span);
        Ok(Some(implicit_step(task, &Arc::new(base.clone()), tags)))
    }

    /// The step of `validate_argspec`, which checks variables against a specification in `PLAYBOOK.meta.yml`.
    fn validation_step(
        &self,
        play: &Play,
        base: &StepContext,
        scope: &TaskScope,
    ) -> Result<Option<Arc<Step>>, Diag> {
        let Some(written) = &play.validate_argspec else { return Ok(None) };
        let wrong = |why: String| {
            Diag::error("E0205", format!("validate_argspec: {why}")).at(span_of(written, play.span))
        };
        let value = render::value(scope, written).map_err(|e| wrong(e.to_string()))?;
        let tags = implicit_tags(base);
        let name = match value.to_bool_loose() {
            _ if value.is_null() || !self.tags.selects(&tags) => return Ok(None),
            Some(false) => return Ok(None),
            Some(true) if play.name.is_none() => {
                return Err(wrong("the play needs the name of its specification".into()));
            }
            Some(true) => name_of(play, scope),
            None => str_of(&value),
        };
        let [usual, other] = ["meta.yml", "meta.yaml"].map(|extension| play.file.with_extension(extension));
        let file = if other.exists() && !usual.exists() { other } else { usual };
        let about = self.shared.loader().vars_file(&file)?;
        let Some(spec) = about.get("argument_specs").and_then(|specs| specs.get(&name)) else {
            return Err(wrong(format!("{} has no `{name}` below `argument_specs`", file.display())));
        };
        // the specification is data: templates in it are not rendered
        let options = spec.get("options").map_or_else(|| Value::dict(Dict::new()), Value::untrusted);
        let context = quorate_value::dict! {"type" => "play", "name" => &name, "argument_spec_name" => &name};
        let args = quorate_value::dict! {"argument_spec" => options, "validate_args_context" => context};
        let title = format!("Validating arguments against arg spec {name}");
        let task = Task::plain(&title, "ansible.builtin.validate_argument_spec", args, play.span);
        Ok(Some(implicit_step(task, &Arc::new(base.clone()), tags)))
    }

    /// The graph of a play, with the reasons for its edges. A dynamic include is a single step, since its tasks are not
    /// known yet.
    pub fn graph(&self, play: &Play, vars: &Arc<PlayVars>, hosts: &[Arc<str>]) -> Result<PlayGraph, Diag> {
        let host = hosts.first().cloned().unwrap_or_else(|| Arc::from("localhost"));
        let scope = TaskScope::new(&self.shared, vars, &host, None);
        let base = StepContext::of_play(play.keywords.clone());
        let CompiledPlay { program, handlers, .. } = self.compile(play, vars, &base, &scope, None)?;
        let rules = BarrierRules {
            play: base.keywords.clone(),
            none: self.strategy(play, &scope)?.1,
            counts_failures: play.max_fail_percentage.is_some(),
        };
        let barriers = barriers(&program, &rules);
        let handlers: Vec<Arc<Step>> = handlers
            .iter()
            .filter_map(
                |slot| if let SlotContent::Step(step) = &slot.node { Some(step.clone()) } else { None },
            )
            .collect();
        Ok(PlayGraph::new(&program, &barriers).explain(&handlers))
    }

    /// The tasks of a play in the order of the program, for `--list-tasks` and `--list-tags`.
    pub fn outline(&self, play: &Play, vars: &Arc<PlayVars>, host: &Arc<str>) -> Program {
        let base = StepContext::of_play(play.keywords.clone());
        let render_tags = self.tag_renderer(vars, host);
        [&play.pre_tasks, &play.roles, &play.tasks, &play.post_tasks]
            .into_iter()
            .flat_map(|entries| flatten(entries, &base, &self.tags, &render_tags))
            .collect()
    }

    /// The tasks that a dynamic include would add for a host, if they are known before the run.
    pub fn included(&self, vars: &Arc<PlayVars>, host: &Arc<str>, step: &Arc<Step>) -> Option<Program> {
        include::tasks_before_run(self, vars, host, step)
    }
}

/// Whether the hosts of a strategy continue without waiting for each other. `None` if Quorate does not have it.
fn is_free(strategy: &str) -> Option<bool> {
    // the strategies of the Mitogen plug-in have the same order as the built-in ones
    match strategy {
        "linear" | "debug" | "mitogen_linear" => Some(false),
        "free" | "host_pinned" | "mitogen_free" | "mitogen_host_pinned" => Some(true),
        _ => None,
    }
}

/// The first task whose name matches `--start-at-task`. Tasks of a `rescue` section are not considered: without a failure, no
/// host comes there.
fn first_match(program: &[Slot], name: &str) -> Option<usize> {
    let mut rescues = 0_usize;
    program.iter().position(|slot| {
        match &slot.node {
            SlotContent::Rescue(_) => rescues += 1,
            SlotContent::Always(_) => rescues -= 1,
            SlotContent::Step(step) if rescues == 0 => {
                let title = step.title();
                return title == name
                    || step.task.name.as_ref().is_some_and(|n| n.as_str() == name)
                    || quorate_system::glob::fnmatch(&title, name);
            }
            _ => {}
        }
        false
    })
}

/// The markers of the blocks that have not ended at the end of `passed`: the first task is inside them.
fn open_blocks(passed: Program) -> Program {
    let closed: HashSet<BlockId> = passed
        .iter()
        .filter_map(|slot| if let SlotContent::Close(id) = slot.node { Some(id) } else { None })
        .collect();
    let is_open = |slot: &Slot| match slot.node {
        SlotContent::Open(id) | SlotContent::Rescue(id) | SlotContent::Always(id) => !closed.contains(&id),
        _ => false,
    };
    passed.into_iter().filter(is_open).collect()
}

#[cfg(test)]
pub(crate) use hosts::repeated_sizes;

/// The tags of a step that a play has before its tasks.
fn implicit_tags(base: &StepContext) -> Vec<String> {
    let tags: Vec<String> = base.keywords.tags.iter().map(|t| t.as_str().to_owned()).collect();
    if tags.is_empty() { vec!["always".to_owned()] } else { tags }
}
