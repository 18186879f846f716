//! Finds the definition of a variable that a task on a host sees: searches Ansible's 22 levels of precedence from the
//! highest to the lowest.
//!
//! In: the levels. Out: a [`quorate_template::Scope`]. A variable is found without merging or copying the levels.
//!
//! Source of the order: "Variable precedence: where should I put a variable?" in Ansible's documentation.

use super::magic;
use super::store::{SharedVars, VarsSnapshot};
use super::view::TaskView;
use crate::playbook::{Play, RoleUse, TaskEntry};
use crate::program::{Step, StepContext};
use quorate_template::{Scope, Var};
use quorate_value::{Dict, Value};
use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::{Arc, RwLock};

/// The variables of a play, which all its tasks share.
#[derive(Debug, Default)]
pub struct PlayVars {
    /// The play's name.
    pub name: String,
    /// `vars`.
    pub vars: Arc<Dict>,
    /// `vars_prompt`.
    pub prompted: Arc<Dict>,
    /// `vars_files` that do not depend on the host.
    pub files: Arc<Dict>,
    /// `vars_files` that depend on the host, by host.
    pub host_files: RwLock<HashMap<Arc<str>, Arc<Dict>>>,
    /// Variables that roles export to the play.
    pub role_vars: RwLock<Arc<Dict>>,
    /// Defaults of the play's roles.
    pub role_defaults: RwLock<Arc<Dict>>,
    /// Names of the play's roles: those in `roles`, then those that tasks import or have included, as often as they do.
    pub role_names: RwLock<Vec<String>>,
    /// Names of the roles that these depend on.
    pub dependency_names: Vec<String>,
    /// All hosts of the play, including those that have failed.
    pub all_hosts: RwLock<Arc<Vec<Arc<str>>>>,
    /// Hosts of the current batch, failed ones included.
    pub batch: RwLock<Arc<Vec<Arc<str>>>>,
    /// Hosts of the play that have not failed.
    pub alive: RwLock<Arc<Vec<Arc<str>>>>,
    /// Hosts of the current batch that have left `ansible_play_hosts` or returned to it: each change with its position,
    /// and whether the host is in the list from then on.
    pub presence_changes: RwLock<HashMap<Arc<str>, Vec<(usize, bool)>>>,
    /// The folder of the playbook file.
    pub dir: PathBuf,
}

impl PlayVars {
    /// The variables of a play before it begins.
    pub fn new(play: &Play) -> Self {
        let mut roles: Vec<Arc<RoleUse>> = Vec::new();
        collect_roles(&play.roles, &mut roles);
        let mut vars = Dict::new();
        let mut defaults = Dict::new();
        for role in roles.iter().filter(|role| role.public) {
            vars.update(&role.vars);
            defaults.update(&role.defaults);
        }
        let mut imported = Vec::new();
        for entries in [&play.pre_tasks, &play.tasks, &play.post_tasks, &play.handlers] {
            collect_roles(entries, &mut imported);
        }
        for role in imported.iter().filter(|role| role.public) {
            vars.update(&role.vars);
            for (key, value) in role.defaults.iter() {
                defaults.insert(key.clone(), value.clone());
            }
        }
        PlayVars {
            // a play without a name has the pattern of its hosts as name
            name: play.name.as_ref().map_or_else(
                || match &play.hosts {
                    Value::List(items) => {
                        items.iter().map(quorate_value::str_of).collect::<Vec<_>>().join(",")
                    }
                    other => quorate_value::str_of(other),
                },
                |name| name.as_str().to_owned(),
            ),
            vars: play.vars.clone(),
            role_vars: RwLock::new(Arc::new(vars)),
            role_defaults: RwLock::new(Arc::new(defaults)),
            role_names: {
                let named = |entry: &TaskEntry| match entry {
                    TaskEntry::Role(role) => Some(role.role.name.clone()),
                    _ => None,
                };
                let mut names: Vec<String> = play.roles.iter().filter_map(named).collect();
                for entries in [&play.pre_tasks, &play.tasks, &play.post_tasks] {
                    imported_names(entries, &mut names);
                }
                RwLock::new(names)
            },
            dependency_names: {
                let direct: Vec<&Arc<RoleUse>> = play
                    .roles
                    .iter()
                    .filter_map(|entry| if let TaskEntry::Role(role) = entry { Some(role) } else { None })
                    .collect();
                let mut names: Vec<String> = Vec::new();
                for role in &roles {
                    let dependency = !direct.iter().any(|known| Arc::ptr_eq(known, role));
                    if dependency && !role.from_task && !names.contains(&role.role.name) {
                        names.push(role.role.name.clone());
                    }
                }
                names
            },
            dir: play.file.parent().map(PathBuf::from).unwrap_or_default(),
            ..PlayVars::default()
        }
    }

    /// The hosts in `ansible_play_hosts` as of a position. `None`: the current ones.
    pub fn alive_at(&self, position: Option<usize>) -> Arc<Vec<Arc<str>>> {
        let alive = read(&self.alive);
        let presence_changes =
            self.presence_changes.read().unwrap_or_else(std::sync::PoisonError::into_inner);
        if presence_changes.is_empty() {
            return alive;
        }
        let now: HashSet<&Arc<str>> = alive.iter().collect();
        let was_there = |host: &&Arc<str>| match presence_changes.get(*host) {
            None => now.contains(host),
            Some(changes) => {
                let seen = |(at, _): &&(usize, bool)| position.is_none_or(|position| *at < position);
                changes.iter().rev().find(seen).is_none_or(|(_, present)| *present)
            }
        };
        Arc::new(read(&self.all_hosts).iter().filter(was_there).cloned().collect())
    }

    /// Records whether a host is in `ansible_play_hosts` for tasks after this position.
    pub fn set_present(&self, host: &Arc<str>, position: usize, present: bool) {
        let mut presence_changes =
            self.presence_changes.write().unwrap_or_else(std::sync::PoisonError::into_inner);
        if !present || presence_changes.contains_key(host) {
            presence_changes.entry(host.clone()).or_default().push((position, present));
        }
    }

    /// Makes the variables of a dynamically included role visible to the rest of the play.
    pub fn publish(&self, role: &RoleUse) {
        let mut vars = self.role_vars.write().unwrap_or_else(std::sync::PoisonError::into_inner);
        Arc::make_mut(&mut vars).update(&role.vars);
        let mut defaults = self.role_defaults.write().unwrap_or_else(std::sync::PoisonError::into_inner);
        Arc::make_mut(&mut defaults).update(&role.defaults);
    }
}

/// Collects the names of roles that tasks import.
fn imported_names(entries: &[TaskEntry], names: &mut Vec<String>) {
    for entry in entries {
        match entry {
            TaskEntry::Role(role) => {
                names.push(role.role.name.clone());
                imported_names(&role.tasks, names);
            }
            TaskEntry::Block(block) => {
                [&block.body, &block.rescue, &block.always]
                    .into_iter()
                    .for_each(|list| imported_names(list, names));
            }
            TaskEntry::Task(_) => {}
        }
    }
}

/// Collects every role in these entries with its context. Dependencies come before the roles that need them.
pub fn roles_in_context(
    entries: &[TaskEntry],
    context: &StepContext,
    out: &mut Vec<(Arc<RoleUse>, StepContext)>,
) {
    for entry in entries {
        match entry {
            TaskEntry::Role(role) => {
                let inner = StepContext {
                    keywords: Arc::new(role.keywords.inside(&context.keywords)),
                    role: Some(role.clone()),
                    ..context.clone()
                };
                roles_in_context(&role.tasks, &inner, out);
                out.push((role.clone(), inner));
            }
            TaskEntry::Block(block) => {
                let mut inner = context.clone();
                inner.keywords = Arc::new(block.keywords.inside(&context.keywords));
                if !block.vars.is_empty() {
                    inner.block_vars.insert(0, block.vars.clone());
                }
                for entries in [&block.body, &block.rescue, &block.always] {
                    roles_in_context(entries, &inner, out);
                }
            }
            TaskEntry::Task(_) => {}
        }
    }
}

/// Collects every role in these entries. Dependencies come before the roles that need them.
pub fn collect_roles(entries: &[TaskEntry], out: &mut Vec<Arc<RoleUse>>) {
    for entry in entries {
        match entry {
            TaskEntry::Role(role) => {
                collect_roles(&role.tasks, out);
                out.push(role.clone());
            }
            TaskEntry::Block(block) => {
                collect_roles(&block.body, out);
                collect_roles(&block.rescue, out);
                collect_roles(&block.always, out);
            }
            TaskEntry::Task(_) => {}
        }
    }
}

fn read<T: Clone>(lock: &RwLock<T>) -> T {
    lock.read().unwrap_or_else(std::sync::PoisonError::into_inner).clone()
}

/// The variables that a task on a host sees.
pub struct TaskScope {
    /// The run.
    pub shared: Arc<SharedVars>,
    /// The play.
    pub play: Arc<PlayVars>,
    /// The host.
    pub host: Arc<str>,
    /// The step. `None` while a play is prepared.
    pub step: Option<Arc<Step>>,
    /// The context of the step, or of the entries that are being compiled.
    pub context: Arc<StepContext>,
    /// Variables with the highest precedence: `item`, `ansible_loop`, the result in `until` and `changed_when`, and
    /// others.
    pub locals: Dict,
    /// The host to which the task is delegated.
    pub delegated: Option<Arc<str>>,
    /// Restricts reads to the state that the task may see. `None`: reads get the current values.
    pub view: Option<Arc<TaskView>>,
    host_vars: Arc<RwLock<super::HostVars>>,
    inventory: Arc<Dict>,
}

impl TaskScope {
    /// The variables of a step on a host.
    pub fn new(
        shared: &Arc<SharedVars>,
        play: &Arc<PlayVars>,
        host: &Arc<str>,
        step: Option<&Arc<Step>>,
    ) -> Self {
        let context = step.map(|step| step.context.clone()).unwrap_or_default();
        TaskScope {
            shared: shared.clone(),
            play: play.clone(),
            host: host.clone(),
            step: step.cloned(),
            context,
            locals: Dict::new(),
            delegated: None,
            view: None,
            host_vars: shared.host(host),
            inventory: shared.host_inventory(host),
        }
    }

    /// Adds a variable to `locals`.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.locals.insert(name, value);
        self
    }

    /// A copy, for an evaluation with other `locals`.
    #[must_use]
    pub fn fork(&self) -> Self {
        TaskScope {
            shared: self.shared.clone(),
            play: self.play.clone(),
            host: self.host.clone(),
            step: self.step.clone(),
            context: self.context.clone(),
            locals: self.locals.clone(),
            delegated: self.delegated.clone(),
            view: self.view.clone(),
            host_vars: self.host_vars.clone(),
            inventory: self.inventory.clone(),
        }
    }

    /// The value as defined, without rendering templates. With `hash_behaviour=merge`, mappings of all levels are
    /// merged.
    pub fn lookup(&self, name: &str) -> Option<Value> {
        if self.hides(name) {
            return None;
        }
        if !self.shared.settings.merges {
            return self.search_levels(name, &|value| Some(value.clone()));
        }
        merge_levels(|accept| self.search_levels(name, accept))
    }

    fn hides(&self, name: &str) -> bool {
        self.view.as_ref().is_some_and(|view| view.hides(name))
    }

    /// Searches the levels from the highest to the lowest, until `accept` returns a value.
    fn search_levels(&self, name: &str, accept: &dyn Fn(&Value) -> Option<Value>) -> Option<Value> {
        let take = |dict: &Dict| dict.get(name).and_then(accept);
        if let Some(value) = take(&self.shared.extra) {
            return Some(value);
        }
        for params in &self.context.include_params {
            if let Some(value) = take(params) {
                return Some(value);
            }
        }
        let role = self.context.role.as_ref();
        if let Some(role) = role {
            let chain = std::iter::once(role).chain(role.parents.iter().rev());
            if let Some(value) = chain.map(|role| &role.params).find_map(|params| take(params)) {
                return Some(value);
            }
        }
        {
            let host = self.host_vars.read().unwrap_or_else(std::sync::PoisonError::into_inner);
            let host = host.at(self.position());
            if let Some(value) = take(&host.set).or_else(|| take(&host.included)) {
                return Some(value);
            }
        }
        if let Some(value) = self.step.as_ref().and_then(|step| take(&step.task.vars)) {
            return Some(value);
        }
        if let Some(value) = self.context.block_vars.iter().find_map(|vars| take(vars)) {
            return Some(value);
        }
        if let Some(role) = role {
            let own = take(&role.vars)
                .or_else(|| dependency(role, &|dep| &dep.vars, name).and_then(|v| accept(&v)));
            let parents = || role.parents.iter().rev().find_map(|role| take(&role.vars));
            if let Some(value) = own.or_else(parents) {
                return Some(value);
            }
        }
        if let Some(value) = take(&*read::<Arc<Dict>>(&self.play.role_vars)) {
            return Some(value);
        }
        let host_files = self.play.host_files.read().unwrap_or_else(std::sync::PoisonError::into_inner);
        if let Some(value) = host_files.get(&self.host).and_then(|files| take(files)) {
            return Some(value);
        }
        drop(host_files);
        if let Some(value) =
            take(&self.play.files).or_else(|| take(&self.play.prompted)).or_else(|| take(&self.play.vars))
        {
            return Some(value);
        }
        let injected = self.own(|host| host.injected.clone());
        if let Some(value) = take(&injected) {
            return Some(value);
        }
        if let Some(value) = take(&self.inventory) {
            return Some(value);
        }
        if let Some(role) = role {
            let own = take(&role.defaults)
                .or_else(|| dependency(role, &|dep| &dep.defaults, name).and_then(|v| accept(&v)));
            let parents = || role.parents.iter().rev().find_map(|role| take(&role.defaults));
            if let Some(value) = own.or_else(parents) {
                return Some(value);
            }
        }
        take(&*read::<Arc<Dict>>(&self.play.role_defaults))
    }

    /// The names of all variables.
    pub fn all_names(&self) -> Vec<Arc<str>> {
        if let Some(view) = &self.view {
            view.before_turn();
        }
        let mut names: HashSet<Arc<str>> = HashSet::new();
        let mut add = |dict: &Dict| names.extend(dict.keys().filter_map(|key| key.as_str()).map(Arc::from));
        add(&self.locals);
        add(&self.shared.extra);
        self.context.include_params.iter().for_each(|d| add(d));
        if let Some(role) = &self.context.role {
            for role in std::iter::once(role).chain(role.parents.iter()) {
                add(&role.params);
                add(&role.vars);
                add(&role.defaults);
            }
        }
        {
            let host = self.host_vars.read().unwrap_or_else(std::sync::PoisonError::into_inner);
            let host = host.at(self.position());
            add(&host.set);
            add(&host.included);
            add(&host.injected);
        }
        if let Some(step) = &self.step {
            add(&step.task.vars);
        }
        self.context.block_vars.iter().for_each(|d| add(d));
        let exported: Arc<Dict> = read(&self.play.role_vars);
        add(&exported);
        {
            let files = self.play.host_files.read().unwrap_or_else(std::sync::PoisonError::into_inner);
            if let Some(files) = files.get(&self.host) {
                add(files);
            }
        }
        add(&self.play.files);
        add(&self.play.prompted);
        add(&self.play.vars);
        add(&self.inventory);
        let defaults: Arc<Dict> = read(&self.play.role_defaults);
        add(&defaults);
        names.extend(magic::NAMES.iter().map(|name| Arc::from(*name)));
        let mut names: Vec<Arc<str>> = names.into_iter().collect();
        names.sort();
        names
    }

    /// Facts of the host.
    pub(super) fn facts(&self) -> Arc<Dict> {
        self.own(|host| host.facts.clone())
    }

    /// The position as of which variables are read. `None`: the current values.
    pub(super) fn position(&self) -> Option<usize> {
        self.view.as_ref().and_then(|view| view.at())
    }

    fn own<T>(&self, read: impl FnOnce(&VarsSnapshot) -> T) -> T {
        read(self.host_vars.read().unwrap_or_else(std::sync::PoisonError::into_inner).at(self.position()))
    }
}

/// Merges the values of all levels, from the highest down to the first one that is not a mapping. `search` searches the
/// levels as [`TaskScope::search_levels`] does.
fn merge_levels(search: impl FnOnce(&dyn Fn(&Value) -> Option<Value>) -> Option<Value>) -> Option<Value> {
    let found = std::cell::RefCell::new(Vec::new());
    search(&|value| {
        found.borrow_mut().push(value.clone());
        (!matches!(value, Value::Dict(_))).then(|| value.clone())
    });
    let mut found = found.into_inner();
    // a mapping replaces a value of another type on a lower level
    if found.len() > 1 && !matches!(found.last(), Some(Value::Dict(_))) {
        found.pop();
    }
    let mut layers = found.into_iter().rev();
    let lowest = layers.next()?;
    let Value::Dict(lowest) = lowest else { return Some(lowest) };
    let mut all = Arc::unwrap_or_clone(lowest);
    for layer in layers {
        if let Value::Dict(layer) = layer {
            quorate_inventory::combine_into(&mut all, &layer, quorate_inventory::HashBehaviour::Merge);
        }
    }
    Some(Value::dict(all))
}

/// A variable of a role's dependencies.
fn dependency(role: &RoleUse, part: &dyn Fn(&RoleUse) -> &Arc<Dict>, name: &str) -> Option<Value> {
    role.tasks.iter().rev().find_map(|entry| match entry {
        TaskEntry::Role(dep) => part(dep).get(name).cloned().or_else(|| dependency(dep, part, name)),
        _ => None,
    })
}

impl Scope for TaskScope {
    fn get(&self, name: &str) -> Option<Var> {
        if let Some(value) = self.locals.get(name) {
            return Some(Var::Lazy(value.clone()));
        }
        if self.hides(name) {
            return None;
        }
        magic::task(self, name)
            .or_else(|| self.lookup(name).map(Var::Lazy))
            .or_else(|| magic::connection(self, name))
    }

    fn names(&self) -> Vec<Arc<str>> {
        self.all_names()
    }
}

/// The variables in `hostvars['name']`: those of the inventory, facts, and set or registered variables, but not those
/// of plays and roles.
pub(super) struct HostScope {
    shared: Arc<SharedVars>,
    host: Arc<str>,
    inventory: Arc<Dict>,
    vars: VarsSnapshot,
    /// The position as of which variables are read. `None`: the current values.
    at: Option<usize>,
}

impl HostScope {
    /// The variables of a host as of a position.
    pub(super) fn new(shared: &Arc<SharedVars>, host: &str, at: Option<usize>) -> Self {
        let vars = shared.host(host);
        let vars = vars.read().unwrap_or_else(std::sync::PoisonError::into_inner).at(at).clone();
        HostScope {
            shared: shared.clone(),
            host: Arc::from(host),
            inventory: shared.host_inventory(host),
            vars,
            at,
        }
    }

    pub(super) fn position(&self) -> Option<usize> {
        self.at
    }

    pub(super) fn host(&self) -> &Arc<str> {
        &self.host
    }

    pub(super) fn shared(&self) -> &Arc<SharedVars> {
        &self.shared
    }

    pub(super) fn facts(&self) -> Arc<Dict> {
        self.vars.facts.clone()
    }

    fn lookup(&self, name: &str) -> Option<Value> {
        if !self.shared.settings.merges {
            return self.search_levels(name, &|value| Some(value.clone()));
        }
        merge_levels(|accept| self.search_levels(name, accept))
    }

    fn search_levels(&self, name: &str, accept: &dyn Fn(&Value) -> Option<Value>) -> Option<Value> {
        let take = |dict: &Dict| dict.get(name).and_then(accept);
        take(&self.shared.extra)
            .or_else(|| take(&self.vars.set))
            .or_else(|| take(&self.vars.included))
            .or_else(|| take(&self.vars.injected))
            .or_else(|| take(&self.inventory))
    }

    /// The names of all variables.
    pub(super) fn all_names(&self) -> Vec<Arc<str>> {
        let mut names: indexmap::IndexSet<Arc<str>> = indexmap::IndexSet::new();
        let vars = &self.vars;
        for dict in [&self.inventory, &vars.injected, &vars.included, &vars.set, &self.shared.extra] {
            names.extend(dict.keys().filter_map(|key| key.as_str()).map(Arc::from));
        }
        names.extend(magic::HOST_NAMES.iter().map(|name| Arc::from(*name)));
        names.into_iter().collect()
    }
}

impl Scope for HostScope {
    fn get(&self, name: &str) -> Option<Var> {
        magic::host(self, name).or_else(|| self.lookup(name).map(Var::Lazy))
    }

    fn names(&self) -> Vec<Arc<str>> {
        self.all_names()
    }
}

/// The variables of a host as a shared pointer, which templates can store.
pub(super) fn shared_scope(shared: &Arc<SharedVars>, host: &str, at: Option<usize>) -> Rc<dyn Scope> {
    Rc::new(HostScope::new(shared, host, at))
}
