//! The variables that a task on a host sees, and those of `hostvars`.
//!
//! In: the variables of the run, a play, a host and a step. Out: a [`quorate_template::Scope`]. A variable is found
//! without merging or copying the levels.
//!
//! Not here: the order of the levels (`levels`).

use super::levels::{Layers, Level};
use super::magic;
use super::store::{SharedVars, VarsSnapshot};
use super::view::TaskView;
use quorate_inventory::{HashBehaviour, combine_into};
use quorate_playbook::playbook::{Play, RoleUse, TaskEntry};
use quorate_playbook::program::{Step, StepContext};
use quorate_template::{EarlierResults, Scope, Var};
use quorate_value::{Dict, Value};
use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, RwLock};

/// The variables of a play, which all its tasks share.
#[derive(Debug, Default)]
pub struct PlayVars {
    /// The play's name.
    pub name: String,
    /// `vars`.
    pub vars: Arc<Dict>,
    /// `vars_prompt`.
    pub prompted: Arc<Dict>,
    /// `vars_files`, by host: their names may depend on it.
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
    /// Hosts of the current batch that have left `ansible_play_hosts`, each with the last position at which it is there.
    pub absences: RwLock<HashMap<Arc<str>, usize>>,
    /// The folder of the playbook file.
    pub dir: PathBuf,
    /// Whether the playbook is one of Quorate's.
    pub(super) is_of_quorate: bool,
    /// Whether mappings of different levels are merged.
    pub hash_behaviour: HashBehaviour,
    /// How often `absences` has grown.
    absences_version: AtomicUsize,
    /// The lists of hosts that a task has read last.
    host_lists: Mutex<Option<HostLists>>,
}

/// `ansible_play_hosts_all`, `ansible_play_hosts` and `ansible_play_batch`. All hosts read them, so they are kept.
#[derive(Debug, Clone)]
pub(super) struct HostLists {
    /// What they were made from.
    sources: [Arc<Vec<Arc<str>>>; 3],
    /// The position, and the number of changes of presence at that time, if there were any.
    changes: Option<(Option<usize>, usize)>,
    pub(super) all: Value,
    pub(super) alive: Value,
    pub(super) batch: Value,
}

impl PlayVars {
    /// The variables of a play before it begins.
    pub fn new(play: &Play) -> Self {
        let mut roles: Vec<Arc<RoleUse>> = Vec::new();
        collect_roles(&play.roles, &mut roles);
        let vars = PlayVars {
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
            hash_behaviour: play.hash_behaviour,
            is_of_quorate: super::shipped::contains(&play.file),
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
            dir: play.file.parent().map_or_default(PathBuf::from),
            ..PlayVars::default()
        };
        vars.export_roles(play);
        vars
    }

    /// Sets the names and the exported variables of the play's roles. Each batch begins without those that includes
    /// have added.
    pub fn export_roles(&self, play: &Play) {
        let (mut vars, mut defaults) = (Dict::new(), Dict::new());
        for role in roles_of(play).iter().filter(|role| role.public) {
            combine_into(&mut vars, &role.vars, self.hash_behaviour);
            combine_into(&mut defaults, &role.defaults, self.hash_behaviour);
        }
        let named = |entry: &TaskEntry| match entry {
            TaskEntry::Role(role) => Some(role.role.name.clone()),
            _ => None,
        };
        let mut names: Vec<String> = play.roles.iter().filter_map(named).collect();
        for entries in &play.importing_sections()[1..] {
            imported_names(entries, &mut names);
        }
        *self.role_vars.write().unwrap_or_else(std::sync::PoisonError::into_inner) = Arc::new(vars);
        *self.role_defaults.write().unwrap_or_else(std::sync::PoisonError::into_inner) = Arc::new(defaults);
        *self.role_names.write().unwrap_or_else(std::sync::PoisonError::into_inner) = names;
    }

    /// The hosts in `ansible_play_hosts` as of a position. `None`: the current ones.
    pub fn alive_at(&self, position: Option<usize>) -> Arc<Vec<Arc<str>>> {
        let alive = read(&self.alive);
        let absences = self.absences.read().unwrap_or_else(std::sync::PoisonError::into_inner);
        if absences.is_empty() {
            return alive;
        }
        let now: HashSet<&Arc<str>> = alive.iter().collect();
        let was_there = |host: &&Arc<str>| match absences.get(*host) {
            None => now.contains(host),
            Some(last) => position.is_some_and(|position| position <= *last),
        };
        Arc::new(read(&self.all_hosts).iter().filter(was_there).cloned().collect())
    }

    /// The lists of hosts as of a position. `None`: the current ones.
    pub(super) fn host_lists(&self, position: Option<usize>) -> HostLists {
        let sources = [&self.all_hosts, &self.alive, &self.batch].map(read);
        let version = self.absences_version.load(Ordering::Acquire);
        let changes = (version > 0).then_some((position, version));
        let mut kept = self.host_lists.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        kept.take_if(|kept| {
            kept.changes != changes || !kept.sources.iter().zip(&sources).all(|(a, b)| Arc::ptr_eq(a, b))
        });
        let make = || {
            let alive = self.alive_at(position);
            let is_alive: HashSet<&Arc<str>> = alive.iter().collect();
            let value = |name: &Arc<str>| Value::from(name.as_ref());
            HostLists {
                all: sources[0].iter().map(value).collect(),
                alive: alive.iter().map(value).collect(),
                batch: sources[2].iter().filter(|name| is_alive.contains(name)).map(value).collect(),
                sources,
                changes,
            }
        };
        kept.get_or_insert_with(make).clone()
    }

    /// Records that a host is not in `ansible_play_hosts` for tasks after this position, unless it has left before.
    pub fn set_absent(&self, host: &Arc<str>, position: usize) {
        let mut absences = self.absences.write().unwrap_or_else(std::sync::PoisonError::into_inner);
        absences.entry(host.clone()).or_insert(position);
        self.absences_version.fetch_add(1, Ordering::AcqRel);
    }

    /// Makes the variables of the public roles in a dynamic include visible to the rest of the play.
    pub fn publish(&self, entries: &[TaskEntry]) {
        let mut roles = Vec::new();
        collect_imported(entries, &mut roles);
        for role in roles.iter().filter(|role| role.public) {
            for (exported, own) in [(&self.role_vars, &role.vars), (&self.role_defaults, &role.defaults)] {
                let mut exported = exported.write().unwrap_or_else(std::sync::PoisonError::into_inner);
                combine_into(Arc::make_mut(&mut exported), own, self.hash_behaviour);
            }
        }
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
                for list in [&block.body, &block.rescue, &block.always] {
                    imported_names(list, names);
                }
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
                let own = with_imports_first(role, context, out);
                out.extend(own);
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

/// Collects the roles that a role and its dependencies import, and returns the dependencies and the role. In ansible-core,
/// the handlers of all imports come before those of the dependencies.
fn with_imports_first(
    role: &Arc<RoleUse>,
    context: &StepContext,
    out: &mut Vec<(Arc<RoleUse>, StepContext)>,
) -> Vec<(Arc<RoleUse>, StepContext)> {
    let inner = context.in_role(role);
    let (dependencies, own) = role.tasks.split_at(role.dependencies);
    let mut later = Vec::new();
    for entry in dependencies {
        match entry {
            TaskEntry::Role(it) if context.handlers => later.extend(with_imports_first(it, &inner, out)),
            _ => roles_in_context(std::slice::from_ref(entry), &inner, out),
        }
    }
    roles_in_context(own, &if context.handlers { inner.for_handlers_in(role) } else { inner.clone() }, out);
    later.push((role.clone(), inner));
    later
}

/// The roles of a play in the order in which they export their variables: those in `roles`, then the imported ones.
pub fn roles_of(play: &Play) -> Vec<Arc<RoleUse>> {
    let mut roles = Vec::new();
    with_dependencies(&play.roles, &mut roles);
    for entries in play.importing_sections().into_iter().chain([&*play.handlers]) {
        collect_imported(entries, &mut roles);
    }
    roles
}

/// Collects the roles among these entries, each after its dependencies.
fn with_dependencies(entries: &[TaskEntry], out: &mut Vec<Arc<RoleUse>>) {
    for entry in entries {
        if let TaskEntry::Role(role) = entry {
            with_dependencies(&role.tasks[..role.dependencies], out);
            out.push(role.clone());
        }
    }
}

/// Collects the roles that tasks import or include, each after those that it imports, and after its dependencies.
fn collect_imported(entries: &[TaskEntry], out: &mut Vec<Arc<RoleUse>>) {
    for entry in entries {
        match entry {
            TaskEntry::Role(role) => {
                collect_imported(&role.tasks, out);
                if role.from_task {
                    with_dependencies(std::slice::from_ref(entry), out);
                }
            }
            TaskEntry::Block(block) => {
                for entries in [&block.body, &block.rescue, &block.always] {
                    collect_imported(entries, out);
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
    /// The results of variables that the items of a long loop share.
    pub earlier_results: Option<Arc<EarlierResults>>,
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
        let context = step.map_or_default(|step| step.context.clone());
        TaskScope {
            shared: shared.clone(),
            play: play.clone(),
            host: host.clone(),
            step: step.cloned(),
            context,
            locals: Dict::new(),
            delegated: None,
            view: None,
            earlier_results: None,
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

    /// The variables that decide how the task connects to the host to which it is delegated: those of that host, with
    /// those of the task.
    #[must_use]
    pub fn of_delegate(&self, host: &str) -> Self {
        let mut other = TaskScope::new(&self.shared, &self.play, &Arc::from(host), self.step.as_ref());
        other.locals = self.locals.clone();
        other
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
            earlier_results: self.earlier_results.clone(),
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
        self.with_layers(|layers| layers.lookup(name, self.shared.settings.merges))
    }

    /// Called before a file of the controller is read.
    pub(super) fn before_files(&self) {
        self.view.iter().for_each(|view| view.before_files());
    }

    pub(super) fn note_random_value(&self) {
        self.view.iter().for_each(|view| view.note_random_value());
    }

    fn hides(&self, name: &str) -> bool {
        self.view.as_ref().is_some_and(|view| view.hides(name))
    }

    fn with_layers<T>(&self, read: impl FnOnce(&Layers<'_>) -> T) -> T {
        self.own(|host| {
            read(&Layers {
                extra: &self.shared.extra,
                host,
                inventory: &self.inventory,
                play: Some((&self.play, &self.host)),
                context: Some(&self.context),
                task: self.step.as_ref().map(|step| &*step.task.vars),
            })
        })
    }

    /// Calls `visit` for each set of variables, the strongest first: with its level, and its role if it has one.
    pub fn for_each_level(&self, mut visit: impl FnMut(Level, Option<&RoleUse>, &Dict)) {
        self.with_layers(|layers| layers.for_each(&mut visit));
    }

    /// Whether a variable is set by more than the defaults of a role.
    pub fn is_given(&self, name: &str) -> bool {
        let mut is_given = false;
        self.for_each_level(|level, _, vars| {
            is_given |= level != Level::RoleDefaults && vars.contains_key(name);
        });
        is_given
    }

    /// The names of all variables.
    pub fn all_names(&self) -> Vec<Arc<str>> {
        if let Some(view) = &self.view {
            view.before_turn();
        }
        #[expect(
            clippy::redundant_closure_for_method_calls,
            reason = "the method alone has one fixed lifetime"
        )]
        let mut names = self.with_layers(|layers| layers.names());
        names.extend(self.locals.keys().filter_map(|key| key.as_str()).map(Arc::from));
        names.extend(magic::NAMES.iter().map(|name| Arc::from(*name)));
        names.sort();
        names.into_iter().collect()
    }

    /// Facts of the host.
    pub fn facts(&self) -> Arc<Dict> {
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

impl TaskScope {
    /// `hostvars[host][name]` if it is a single value that needs no rendering, and may be read now. Null if it is undefined.
    pub fn plain_of_host(&self, host: &str, name: &str) -> Option<Value> {
        let is_known = self.shared.inventory().host_id(host).is_some();
        if !is_known || self.hides("hostvars") || self.shared.check_readable(host).is_err() {
            return None;
        }
        let value = match HostScope::new(&self.shared, host, self.position()).get(name) {
            None => return Some(Value::Null),
            Some(Var::Lazy(Value::Str(text))) if !text.is_template() => Value::Str(text),
            Some(Var::Lazy(value @ (Value::Bool(_) | Value::Int(_)))) => value,
            Some(_) => return None,
        };
        super::specified::convert(name, value).ok()
    }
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

    fn layers(&self) -> Layers<'_> {
        let (extra, inventory) = (&*self.shared.extra, &*self.inventory);
        Layers { extra, host: &self.vars, inventory, play: None, context: None, task: None }
    }

    fn lookup(&self, name: &str) -> Option<Value> {
        self.layers().lookup(name, self.shared.settings.merges)
    }

    /// The names of all variables.
    pub(super) fn all_names(&self) -> Vec<Arc<str>> {
        let mut names = self.layers().names();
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
