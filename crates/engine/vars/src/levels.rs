//! The levels of precedence of variables, in their order. Lookups, lists of names and `quorate explain` all use it.
//!
//! In: what is known about a host, a play and a task. Out: each set of variables with its level, the strongest first.
//!
//! Source: "Variable precedence: where should I put a variable?" in Ansible's documentation.
//!
//! Not here: the levels inside the inventory (`quorate_inventory::PrecedenceLevel`), magic variables (`magic`).

use super::PlayVars;
use super::store::VarsSnapshot;
use indexmap::IndexSet;
use quorate_inventory::{HashBehaviour, combine_into};
use quorate_playbook::playbook::{RoleUse, TaskEntry};
use quorate_playbook::program::StepContext;
use quorate_value::{Dict, Key, Value};
use std::convert::Infallible;
use std::ops::ControlFlow;
use std::sync::{Arc, PoisonError, RwLock};

/// A level of precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Level {
    /// `-e`
    Extra,
    /// `vars` of a dynamic include, and the item of its loop.
    IncludeParams,
    /// Parameters beside the name of a role.
    RoleParams,
    /// `set_fact` and `register`.
    Set,
    /// `include_vars`
    Included,
    /// `vars` of the task.
    Task,
    /// `vars` of blocks and imports.
    Block,
    /// `vars` beside the name of a role.
    RoleEntry,
    /// `vars/` of a role.
    RoleVars,
    /// `vars_files`
    VarsFiles,
    /// `vars_prompt`
    Prompt,
    /// `vars` of the play.
    Play,
    /// Facts.
    Facts,
    /// The inventory, `group_vars/` and `host_vars/`.
    Inventory,
    /// `defaults/` of a role.
    RoleDefaults,
}

impl Level {
    /// Whether a mapping of this level hides a weaker one, even with `hash_behaviour=merge`.
    fn replaces(self, weaker: Self) -> bool {
        matches!(
            (self, weaker),
            (Self::Set, Self::Set)
                | (Self::IncludeParams, Self::IncludeParams)
                | (Self::Task | Self::Block, Self::Block)
        )
    }

    /// The number in Ansible's list of 22, and the words for it. The inventory has the numbers from 3 to 10.
    pub fn describe(self) -> (u8, &'static str) {
        match self {
            Level::Extra => (22, "command line (-e)"),
            Level::IncludeParams => (21, "vars of an include"),
            Level::RoleParams => (20, "parameters"),
            Level::Set => (19, "set_fact or register"),
            Level::Included => (18, "include_vars"),
            Level::Task => (17, "vars of a task"),
            Level::Block => (16, "vars of a block or import"),
            Level::RoleEntry => (15, "vars beside the name"),
            Level::RoleVars => (15, "vars"),
            Level::VarsFiles => (14, "vars_files of the play"),
            Level::Prompt => (13, "vars_prompt of the play"),
            Level::Play => (12, "vars of the play"),
            Level::Facts => (11, "facts"),
            Level::Inventory => (10, "inventory"),
            Level::RoleDefaults => (2, "defaults"),
        }
    }
}

/// The variables that a task, or `hostvars`, sees.
pub(super) struct Layers<'a> {
    pub(super) extra: &'a Dict,
    pub(super) host: &'a VarsSnapshot,
    pub(super) inventory: &'a Dict,
    /// The play and the name of the host. `hostvars` has no variables of plays.
    pub(super) play: Option<(&'a PlayVars, &'a str)>,
    pub(super) context: Option<&'a StepContext>,
    pub(super) task: Option<&'a Dict>,
}

/// Receives a level, the role of the variables, and the variables. What roles export to the play has no single role.
type Visitor<'a, B> = dyn FnMut(Level, Option<&RoleUse>, &Dict) -> ControlFlow<B> + 'a;

impl Layers<'_> {
    /// Calls `visit` for each set of variables, the strongest first, until it breaks.
    fn walk<B>(&self, visit: &mut Visitor<'_, B>) -> ControlFlow<B> {
        let role = self.context.and_then(|context| context.role.as_deref());
        let parents = || role.into_iter().flat_map(|role| role.parents.iter().rev().map(|parent| &**parent));
        let exported = |lock: &RwLock<Arc<Dict>>| lock.read().unwrap_or_else(PoisonError::into_inner).clone();
        visit(Level::Extra, None, self.extra)?;
        for params in self.context.iter().flat_map(|context| &context.include_params) {
            visit(Level::IncludeParams, None, params)?;
        }
        for role in role.into_iter().chain(parents()) {
            visit(Level::RoleParams, Some(role), &role.params)?;
        }
        for layer in self.host.set.layers() {
            visit(Level::Set, None, layer)?;
        }
        visit(Level::Included, None, &self.host.included)?;
        if let Some(vars) = self.task {
            visit(Level::Task, None, vars)?;
        }
        for vars in self.context.iter().flat_map(|context| &context.block_vars) {
            visit(Level::Block, None, vars)?;
        }
        if let Some(role) = role {
            visit(Level::RoleEntry, Some(role), &role.given_vars)?;
            with_dependencies(role, &mut |role| visit(Level::RoleVars, Some(role), &role.vars))?;
        }
        for parent in parents() {
            visit(Level::RoleVars, Some(parent), &parent.vars)?;
            visit(Level::RoleEntry, Some(parent), &parent.given_vars)?;
        }
        if let Some((play, host)) = self.play {
            visit(Level::RoleVars, None, &exported(&play.role_vars))?;
            let files = play.host_files.read().unwrap_or_else(PoisonError::into_inner).get(host).cloned();
            if let Some(files) = files {
                visit(Level::VarsFiles, None, &files)?;
            }
            visit(Level::Prompt, None, &play.prompted)?;
            visit(Level::Play, None, &play.vars)?;
        }
        visit(Level::Facts, None, &self.host.injected)?;
        visit(Level::Inventory, None, self.inventory)?;
        if let Some(role) = role {
            with_dependencies(role, &mut |role| visit(Level::RoleDefaults, Some(role), &role.defaults))?;
        }
        for parent in parents() {
            visit(Level::RoleDefaults, Some(parent), &parent.defaults)?;
        }
        match self.play {
            Some((play, _)) => visit(Level::RoleDefaults, None, &exported(&play.role_defaults)),
            None => ControlFlow::Continue(()),
        }
    }

    /// The value of a variable. With `merges`, mappings are merged, down to the first level that has another type.
    pub(super) fn lookup(&self, name: &str, merges: bool) -> Option<Value> {
        let mut mappings = Vec::new();
        let mut last_found = None;
        let other = self.walk(&mut |level, _, vars| match vars.get(name) {
            None => ControlFlow::Continue(()),
            Some(_) if last_found.is_some_and(|stronger: Level| stronger.replaces(level)) => {
                ControlFlow::Continue(())
            }
            Some(Value::Dict(entries)) if merges => {
                mappings.push(entries.clone());
                last_found = Some(level);
                ControlFlow::Continue(())
            }
            Some(value) => ControlFlow::Break(value.clone()),
        });
        let Some(lowest) = mappings.pop() else { return other.break_value() };
        let mut all = Arc::unwrap_or_clone(lowest);
        for higher in mappings.iter().rev() {
            combine_into(&mut all, higher, HashBehaviour::Merge);
        }
        Some(Value::dict(all))
    }

    /// The names of all variables, those of the weakest level first.
    pub(super) fn names(&self) -> IndexSet<Arc<str>> {
        let mut levels: Vec<Vec<Arc<str>>> = Vec::new();
        self.for_each(&mut |_, _, vars| {
            levels.push(vars.keys().filter_map(Key::as_str).map(Arc::from).collect());
        });
        levels.into_iter().rev().flatten().collect()
    }

    /// Calls `visit` for each set of variables, the strongest first.
    pub(super) fn for_each(&self, visit: &mut dyn FnMut(Level, Option<&RoleUse>, &Dict)) {
        let ControlFlow::Continue(()) = self.walk::<Infallible>(&mut |level, role, vars| {
            visit(level, role, vars);
            ControlFlow::Continue(())
        });
    }
}

/// Visits a role, then its dependencies, the last one first.
fn with_dependencies<B>(role: &RoleUse, visit: &mut dyn FnMut(&RoleUse) -> ControlFlow<B>) -> ControlFlow<B> {
    visit(role)?;
    for entry in role.tasks[..role.dependencies].iter().rev() {
        if let TaskEntry::Role(dependency) = entry {
            with_dependencies(dependency, visit)?;
        }
    }
    ControlFlow::Continue(())
}
