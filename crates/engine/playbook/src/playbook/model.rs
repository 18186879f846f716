//! The model of a playbook as written: plays, blocks, tasks, roles and handlers, with their positions.
//!
//! In: nothing. Out: plain data. Values stay as written, with their templates; nothing is rendered or run here.
//!
//! Keywords follow Ansible's "Playbook Keywords" page.

use quorate_value::{Dict, Span, Str, Value};
use std::path::PathBuf;
use std::sync::{Arc, LazyLock};

/// Keywords that a child inherits from its parent, unless it sets them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InheritedKeyword {
    /// `become`
    Become,
    /// `become_user`
    BecomeUser,
    /// `become_method`
    BecomeMethod,
    /// `become_flags`
    BecomeFlags,
    /// `become_exe`
    BecomeExe,
    /// `check_mode`
    CheckMode,
    /// `diff`
    Diff,
    /// `connection`
    Connection,
    /// `port`
    Port,
    /// `remote_user`
    RemoteUser,
    /// `no_log`
    NoLog,
    /// `run_once`
    RunOnce,
    /// `ignore_errors`
    IgnoreErrors,
    /// `ignore_unreachable`
    IgnoreUnreachable,
    /// `any_errors_fatal`
    AnyErrorsFatal,
    /// `throttle`
    Throttle,
    /// `timeout`
    Timeout,
    /// `debugger`
    Debugger,
    /// `delegate_to`
    DelegateTo,
    /// `delegate_facts`
    DelegateFacts,
}

impl InheritedKeyword {
    /// All inherited keywords with their names.
    pub const ALL: [(InheritedKeyword, &'static str); 20] = [
        (InheritedKeyword::Become, "become"),
        (InheritedKeyword::BecomeUser, "become_user"),
        (InheritedKeyword::BecomeMethod, "become_method"),
        (InheritedKeyword::BecomeFlags, "become_flags"),
        (InheritedKeyword::BecomeExe, "become_exe"),
        (InheritedKeyword::CheckMode, "check_mode"),
        (InheritedKeyword::Diff, "diff"),
        (InheritedKeyword::Connection, "connection"),
        (InheritedKeyword::Port, "port"),
        (InheritedKeyword::RemoteUser, "remote_user"),
        (InheritedKeyword::NoLog, "no_log"),
        (InheritedKeyword::RunOnce, "run_once"),
        (InheritedKeyword::IgnoreErrors, "ignore_errors"),
        (InheritedKeyword::IgnoreUnreachable, "ignore_unreachable"),
        (InheritedKeyword::AnyErrorsFatal, "any_errors_fatal"),
        (InheritedKeyword::Throttle, "throttle"),
        (InheritedKeyword::Timeout, "timeout"),
        (InheritedKeyword::Debugger, "debugger"),
        (InheritedKeyword::DelegateTo, "delegate_to"),
        (InheritedKeyword::DelegateFacts, "delegate_facts"),
    ];

    /// The keyword with this name.
    pub fn named(name: &str) -> Option<InheritedKeyword> {
        InheritedKeyword::ALL.iter().find(|(_, n)| *n == name).map(|(kw, _)| *kw)
    }
}

/// Keywords that plays, blocks, roles and tasks have in common.
#[derive(Debug, Clone, Default)]
pub struct Keywords {
    /// The inherited keywords. Most tasks set one or two of them.
    simple: Vec<(InheritedKeyword, Value)>,
    /// `tags`, as written: strings (with commas) and lists.
    pub tags: Vec<Str>,
    /// `when`, outermost first.
    pub when: Vec<Value>,
    /// `environment`, outermost first.
    pub environment: Vec<Value>,
    /// `module_defaults`, outermost first.
    pub module_defaults: Vec<Value>,
    /// `notify`.
    pub notify: Vec<Value>,
    /// `collections`.
    pub collections: Option<Arc<Vec<String>>>,
}

fn names_of_set<const N: usize>(keywords: [(&'static str, bool); N]) -> impl Iterator<Item = &'static str> {
    keywords.into_iter().filter_map(|(name, is_set)| is_set.then_some(name))
}

impl Keywords {
    /// The value of a keyword, as written.
    pub fn get(&self, kw: InheritedKeyword) -> Option<&Value> {
        self.simple.iter().find(|(keyword, _)| *keyword == kw).map(|(_, value)| value)
    }

    /// The names of the keywords that are set.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        // without `..`, so that a new keyword cannot be left out
        let Keywords { simple, tags, when, environment, module_defaults, notify, collections } = self;
        let inherited = simple.iter().map(|(keyword, _)| {
            InheritedKeyword::ALL.iter().find(|(known, _)| known == keyword).map_or("", |(_, name)| *name)
        });
        inherited.chain(names_of_set([
            ("tags", !tags.is_empty()),
            ("when", !when.is_empty()),
            ("environment", !environment.is_empty()),
            ("module_defaults", !module_defaults.is_empty()),
            ("notify", !notify.is_empty()),
            ("collections", collections.is_some()),
        ]))
    }

    /// Sets the value of a keyword.
    pub fn set(&mut self, kw: InheritedKeyword, value: Value) {
        match self.simple.iter_mut().find(|(keyword, _)| *keyword == kw) {
            Some((_, before)) => *before = value,
            None => self.simple.push((kw, value)),
        }
    }

    /// These keywords combined with those of a parent: single values and `notify` override the parent's, other lists are
    /// added after them.
    #[must_use]
    pub fn inside(&self, outer: &Keywords) -> Keywords {
        let join = |a: &[Value], b: &[Value]| a.iter().chain(b).cloned().collect::<Vec<_>>();
        let inherited = outer.simple.iter().filter(|(kw, _)| self.get(*kw).is_none());
        let mut tags = outer.tags.clone();
        tags.extend(self.tags.iter().filter(|tag| !outer.tags.contains(tag)).cloned());
        Keywords {
            simple: self.simple.iter().chain(inherited).cloned().collect(),
            tags,
            when: join(&outer.when, &self.when),
            environment: join(&outer.environment, &self.environment),
            module_defaults: join(&outer.module_defaults, &self.module_defaults),
            notify: if self.notify.is_empty() { &outer.notify } else { &self.notify }.clone(),
            collections: self.collections.clone().or_else(|| outer.collections.clone()),
        }
    }
}

/// What a task does: a module and its arguments, as written.
#[derive(Debug, Clone)]
pub struct TaskAction {
    /// The full name of the module. Until it is resolved, the name as written (`copy`, `ansible.builtin.copy`,
    /// `community.general.ini_file`).
    pub name: Str,
    /// The name as written, which is the title of a task without a name.
    pub written: Str,
    /// The arguments: a mapping (`_raw_params` has free-form text), or a template that evaluates to one.
    pub args: Value,
}

/// `loop` or one of `with_*`.
#[derive(Debug, Clone)]
pub struct Loop {
    /// The lookup of `with_*`; `None` for `loop`.
    pub lookup: Option<String>,
    /// The items, as written.
    pub items: Value,
    /// The position of its keyword.
    pub span: Span,
    /// The position of the items.
    pub place: Span,
}

/// `loop_control`.
#[derive(Debug, Clone)]
pub struct LoopControl {
    /// The name of the variable for the item. Templates are allowed.
    pub loop_var: Value,
    /// The name of the variable for the index, which is counted from 0.
    pub index_var: Option<Value>,
    /// What output shows for an item.
    pub label: Option<Value>,
    /// Seconds between items.
    pub pause: Option<Value>,
    /// Whether the variable `ansible_loop` exists.
    pub extended: Option<Value>,
    /// Whether `ansible_loop.allitems` exists.
    pub extended_allitems: Option<Value>,
    /// Conditions that end the loop after an item.
    pub break_when: Vec<Value>,
}

impl LoopControl {
    /// The defaults. All callers share one value.
    pub fn plain() -> Arc<Self> {
        static PLAIN: LazyLock<Arc<LoopControl>> = LazyLock::new(Arc::default);
        PLAIN.clone()
    }
}

impl Default for LoopControl {
    fn default() -> Self {
        LoopControl {
            loop_var: Value::from("item"),
            index_var: None,
            label: None,
            pause: None,
            extended: None,
            extended_allitems: None,
            break_when: Vec::new(),
        }
    }
}

/// How much of its own result a task reads in the variable `_task`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum OwnResultUse {
    /// Nothing.
    None,
    /// The result, or that of the last item.
    Last,
    /// `_task.loop_result`, too.
    AllItems,
}

impl OwnResultUse {
    /// What the expressions and templates in a value read.
    fn of(value: &Value) -> Self {
        match value {
            Value::Str(text) => {
                let is_word = |c: char| c.is_alphanumeric() || c == '_';
                let is_name = |(at, _): (usize, &str)| !text[..at].ends_with(is_word);
                if !text.contains("_task") || !text.match_indices("_task").any(is_name) {
                    OwnResultUse::None
                } else if text.contains("loop_result") {
                    OwnResultUse::AllItems
                } else {
                    OwnResultUse::Last
                }
            }
            Value::List(items) => Self::of_all(items.iter()),
            Value::Dict(entries) => Self::of_all(entries.values()),
            _ => OwnResultUse::None,
        }
    }

    fn of_all<'a>(values: impl Iterator<Item = &'a Value>) -> Self {
        values.map(Self::of).max().unwrap_or(OwnResultUse::None)
    }
}

/// A task or a handler.
#[derive(Debug, Clone)]
pub struct Task {
    /// The folders in the names by which its file was reached: see `LoadContext::via`.
    pub via: Arc<[PathBuf]>,
    /// The start of the task.
    pub span: Span,
    /// The name, as written.
    pub name: Option<Str>,
    /// The module and its arguments.
    pub action: TaskAction,
    /// The keywords of the task, without inherited ones.
    pub keywords: Keywords,
    /// `vars`.
    pub vars: Arc<Dict>,
    /// `loop`, `with_*`.
    pub looped: Option<Loop>,
    /// `loop_control`.
    pub loop_control: Arc<LoopControl>,
    /// `register`: a name, or a mapping of names to expressions.
    pub register: Option<Value>,
    /// How much of its own result the task reads as `_task`.
    pub own_result: OwnResultUse,
    /// `until`.
    pub until: Vec<Value>,
    /// `retries`.
    pub retries: Option<Value>,
    /// `delay`, seconds.
    pub delay: Option<Value>,
    /// `async`, seconds.
    pub async_seconds: Option<Value>,
    /// `poll`, seconds.
    pub poll: Option<Value>,
    /// `changed_when`.
    pub changed_when: Option<Vec<Value>>,
    /// `failed_when`.
    pub failed_when: Option<Vec<Value>>,
    /// `listen` (handlers).
    pub listen: Vec<Value>,
}

impl Task {
    /// The names of the keywords that it sets, of those that only a task has. `loop` also stands for `with_*` and `loop_var`.
    pub fn keyword_names(&self) -> impl Iterator<Item = &'static str> {
        // without `..`, so that a new keyword cannot be left out
        let Task {
            via: _,
            span: _,
            action: _,
            keywords: _,
            own_result: _,
            name,
            vars,
            looped,
            loop_control,
            register,
            until,
            retries,
            delay,
            async_seconds,
            poll,
            changed_when,
            failed_when,
            listen,
        } = self;
        let LoopControl { loop_var: _, index_var, label, pause, extended, extended_allitems, break_when } =
            &**loop_control;
        names_of_set([
            ("name", name.is_some()),
            ("vars", !vars.is_empty()),
            ("loop", looped.is_some()),
            ("index_var", index_var.is_some()),
            ("label", label.is_some()),
            ("pause", pause.is_some()),
            ("extended", extended.is_some()),
            ("extended_allitems", extended_allitems.is_some()),
            ("break_when", !break_when.is_empty()),
            ("register", register.is_some()),
            ("until", !until.is_empty()),
            ("retries", retries.is_some()),
            ("delay", delay.is_some()),
            ("async", async_seconds.is_some()),
            ("poll", poll.is_some()),
            ("changed_when", changed_when.is_some()),
            ("failed_when", failed_when.is_some()),
            ("listen", !listen.is_empty()),
        ])
    }

    /// The names and expressions of `register`, if it is a mapping.
    pub fn projections(&self) -> Option<&Dict> {
        self.register.as_ref()?.as_dict()
    }

    /// The names in `register`, as written.
    pub fn registered_names(&self) -> Vec<String> {
        match self.projections() {
            Some(projections) => projections.keys().map(|name| name.json_text().into_owned()).collect(),
            None => self.register.iter().map(quorate_value::str_of).collect(),
        }
    }

    /// Finds out how much of its own result the task reads.
    pub(super) fn find_own_result_use(&mut self) {
        let judging = [&self.changed_when, &self.failed_when].into_iter().flatten().flatten();
        let after = judging.chain(&self.until).chain(&self.loop_control.break_when).chain(self.vars.values());
        // an item sees the result of the one before
        let before = self.keywords.when.iter().chain([&self.action.args]).filter(|_| self.looped.is_some());
        let projected =
            self.projections().map(|all| OwnResultUse::of_all(all.values()).max(OwnResultUse::Last));
        self.own_result =
            OwnResultUse::of_all(after.chain(before)).max(projected.unwrap_or(OwnResultUse::None));
    }

    /// Creates a task that has only a name, a module and arguments.
    pub fn plain(name: &str, module: &str, args: Dict, span: Span) -> Self {
        Task {
            via: Arc::default(),
            span,
            name: (!name.is_empty()).then(|| Str::new(name)),
            action: TaskAction {
                name: Str::new(module).at(span),
                written: Str::new(module).at(span),
                args: Value::dict(args),
            },
            keywords: Keywords::default(),
            vars: Arc::default(),
            looped: None,
            loop_control: LoopControl::plain(),
            register: None,
            own_result: OwnResultUse::None,
            until: Vec::new(),
            retries: None,
            delay: None,
            async_seconds: None,
            poll: None,
            changed_when: None,
            failed_when: None,
            listen: Vec::new(),
        }
    }
}

/// `block`, `rescue`, `always`.
#[derive(Debug, Clone)]
pub struct Block {
    /// The start of the block.
    pub span: Span,
    /// The name.
    pub name: Option<Str>,
    /// The keywords of the block, without inherited ones.
    pub keywords: Keywords,
    /// `vars`.
    pub vars: Arc<Dict>,
    /// `block`.
    pub body: Vec<TaskEntry>,
    /// `rescue`.
    pub rescue: Vec<TaskEntry>,
    /// `always`.
    pub always: Vec<TaskEntry>,
}

/// An entry of a list of tasks.
#[derive(Debug, Clone)]
pub enum TaskEntry {
    /// A task.
    Task(Arc<Task>),
    /// A block. A static import is replaced by a block, too, with the keywords of the import.
    Block(Arc<Block>),
    /// The tasks of a role (from `roles:`, a dependency, or `import_role`).
    Role(Arc<RoleUse>),
}

/// A role on disk. It is read only once.
#[derive(Debug, Clone)]
pub struct Role {
    /// The name by which it was requested (`etcd`, `ns.coll.role`).
    pub name: String,
    /// Whether the name includes a collection. The name of a role without a collection can have dots, too.
    pub collection: bool,
    /// The folder.
    pub path: PathBuf,
    /// `meta/main.yml`: `allow_duplicates`.
    pub allow_duplicates: bool,
    /// `meta/main.yml`: `collections`.
    pub collections: Option<Arc<Vec<String>>>,
    /// `meta/argument_specs.yml` (or in `meta/main.yml`), by entry point.
    pub argument_specs: Dict,
    /// Whether it is one of Quorate's roles.
    pub is_of_quorate: bool,
}

impl Role {
    /// The name without the collection.
    pub fn short_name(&self) -> &str {
        if self.collection { self.name.rsplit('.').next().unwrap_or(&self.name) } else { &self.name }
    }
}

/// One use of a role, with its parameters.
#[derive(Debug, Clone)]
pub struct RoleUse {
    /// The role.
    pub role: Arc<Role>,
    /// The position where it is used.
    pub span: Span,
    /// The same for all uses of a role by the same name and with the same parameters in a play: they run once per host,
    /// unless the role allows duplicates.
    pub identity: u32,
    /// Keywords next to the role's name.
    pub keywords: Keywords,
    /// Parameters: keys beside the role's name that are not keywords.
    pub params: Arc<Dict>,
    /// `vars:` beside the role's name. Unlike parameters, they rank below `set_fact` and `include_vars`.
    pub given_vars: Arc<Dict>,
    /// `defaults/` (or `defaults_from`).
    pub defaults: Arc<Dict>,
    /// `vars/` (or `vars_from`).
    pub vars: Arc<Dict>,
    /// The roles that contain this use, outermost first.
    pub parents: Vec<Arc<RoleUse>>,
    /// Dependencies, then the role's own tasks.
    pub tasks: Vec<TaskEntry>,
    /// The number of entries at the start of `tasks` that are roles on which this one depends.
    pub dependencies: usize,
    /// The role's handlers.
    pub handlers: Vec<TaskEntry>,
    /// Whether the other tasks of the play can use the role's variables.
    pub public: bool,
    /// The entry point: `main`, or the stem of `tasks_from`.
    pub entry: String,
    /// Whether its arguments are checked against its specification (`rolespec_validate`).
    pub validates: bool,
    /// Whether it is used by `import_role` or `include_role`, not by `roles:`.
    pub from_task: bool,
}

impl RoleUse {
    /// The roles whose tasks include or import this one or a parent of it, the nearest first.
    pub fn includers(&self) -> impl Iterator<Item = &RoleUse> {
        let parents = || self.parents.iter().rev().map(|parent| &**parent);
        let children = std::iter::once(self).chain(parents());
        parents().zip(children).filter(|(_, child)| child.from_task).map(|(parent, _)| parent)
    }
}

/// `vars_prompt`, one entry.
#[derive(Debug, Clone)]
pub struct VarsPrompt {
    /// The variable.
    pub name: Str,
    /// The text of the prompt.
    pub prompt: Option<Str>,
    /// The value if the user enters nothing.
    pub default: Option<Value>,
    /// Whether the input is hidden.
    pub private: bool,
    /// Whether the user has to enter the value twice.
    pub confirm: bool,
    /// The scheme with which the value is hashed.
    pub encrypt: Option<String>,
    /// The salt for the hash.
    pub salt: Option<String>,
    /// The length of a random salt.
    pub salt_size: Option<i64>,
    /// Whether the value is used unchanged, even if it contains a template.
    pub unsafe_text: bool,
}

/// A play.
#[derive(Debug, Clone)]
pub struct Play {
    /// How the variables of its roles are combined.
    pub hash_behaviour: quorate_inventory::HashBehaviour,
    /// The start of the play.
    pub span: Span,
    /// The playbook file that contains it.
    pub file: PathBuf,
    /// `name`.
    pub name: Option<Str>,
    /// `hosts`, as written.
    pub hosts: Value,
    /// The position of `hosts`.
    pub hosts_span: Span,
    /// The keywords of the play, and of the `import_playbook` that imported it.
    pub keywords: Keywords,
    /// `vars`.
    pub vars: Arc<Dict>,
    /// `vars_files`: each item is a path or a list of alternatives.
    pub vars_files: Vec<Value>,
    /// `vars_prompt`.
    pub vars_prompt: Vec<VarsPrompt>,
    /// `gather_facts`.
    pub gather_facts: Option<Value>,
    /// `gather_subset`.
    pub gather_subset: Option<Value>,
    /// `gather_timeout`.
    pub gather_timeout: Option<Value>,
    /// `fact_path`.
    pub fact_path: Option<Value>,
    /// `serial`.
    pub serial: Vec<Value>,
    /// `strategy`.
    pub strategy: Option<Value>,
    /// `order`.
    pub order: Option<Value>,
    /// `max_fail_percentage`.
    pub max_fail_percentage: Option<Value>,
    /// `force_handlers`.
    pub force_handlers: Option<Value>,
    /// `validate_argspec`.
    pub validate_argspec: Option<Value>,
    /// `pre_tasks`.
    pub pre_tasks: Vec<TaskEntry>,
    /// `roles`.
    pub roles: Vec<TaskEntry>,
    /// `tasks`.
    pub tasks: Vec<TaskEntry>,
    /// `post_tasks`.
    pub post_tasks: Vec<TaskEntry>,
    /// `handlers` of the play. The handlers of its roles are in the roles.
    pub handlers: Vec<TaskEntry>,
}

impl Play {
    /// Its sections in the order in which their imported roles count. As in ansible-core, `tasks` come last.
    pub fn importing_sections(&self) -> [&[TaskEntry]; 4] {
        [&self.roles, &self.pre_tasks, &self.post_tasks, &self.tasks]
    }

    /// Creates a play that has only `hosts`.
    pub fn of(span: Span, file: PathBuf, hosts: Value) -> Self {
        Self {
            span,
            file,
            name: None,
            hosts,
            hosts_span: span,
            keywords: Keywords::default(),
            vars: Arc::default(),
            vars_files: Vec::new(),
            vars_prompt: Vec::new(),
            gather_facts: None,
            gather_subset: None,
            gather_timeout: None,
            fact_path: None,
            serial: Vec::new(),
            strategy: None,
            order: None,
            max_fail_percentage: None,
            force_handlers: None,
            validate_argspec: None,
            hash_behaviour: quorate_inventory::HashBehaviour::Replace,
            pre_tasks: Vec::new(),
            roles: Vec::new(),
            tasks: Vec::new(),
            post_tasks: Vec::new(),
            handlers: Vec::new(),
        }
    }
}
