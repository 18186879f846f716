//! A play as a list of steps, with markers for blocks. Each host goes through it from top to bottom.
//!
//! In: entries as loaded, and their context. Out: [`Slot`]s. After a failure, a host only jumps forward (to `rescue`,
//! to `always`, out of a block). So the positions in the list put everything that happens in a play in order.
//!
//! **Invariant:** every [`SlotContent::Open`] is followed by the `Rescue`, `Always` and `Close` of the same block, in this
//! order.
//!
//! Not here: waiting between hosts (`barriers`), running (`run`).

use super::TagFilter;
use crate::playbook::{Keywords, RoleUse, Task, TaskEntry, short_name};
use quorate_value::{Dict, Str, Value};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// The ID of a step, unique within a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct StepId(pub u32);

/// The ID of a block, unique within a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct BlockId {
    /// Its number.
    pub number: u32,
    /// Whether it is inside another block, an import or an include.
    pub is_nested: bool,
}

static NEXT_ID: AtomicU32 = AtomicU32::new(1);

fn next_id() -> u32 {
    NEXT_ID.fetch_add(1, Ordering::Relaxed)
}

/// A part of a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlockSection {
    /// `block`
    Body,
    /// `rescue`
    Rescue,
    /// `always`
    Always,
}

/// What entries inherit from the entries that contain them: keywords and variables.
#[derive(Debug, Clone, Default)]
pub struct StepContext {
    /// Keywords of all entries that contain these.
    pub keywords: Arc<Keywords>,
    /// Those of the play alone.
    pub play_keywords: Arc<Keywords>,
    /// The role whose tasks these are, if any.
    pub role: Option<Arc<RoleUse>>,
    /// Variables of the blocks and imports that contain these, nearest first.
    pub block_vars: Vec<Arc<Dict>>,
    /// Variables of the dynamic includes that contain these, nearest first. They override registered variables.
    pub include_params: Vec<Arc<Dict>>,
    /// Whether these are handlers.
    pub handlers: bool,
    /// The block that lists these itself, if it has a `rescue` or an `always`.
    pub own_block: Option<BlockId>,
    /// Whether these are inside a block, an import or an include.
    pub is_nested: bool,
    /// The number of dynamic includes that contain these.
    pub include_depth: usize,
    /// Whether these are inside a dynamic include whose condition reads `ansible_check_mode`. No plan can predict them.
    pub depends_on_check_mode: bool,
}

impl StepContext {
    /// The context of a play's own entries.
    pub fn of_play(keywords: Keywords) -> StepContext {
        let keywords = Arc::new(keywords);
        StepContext { play_keywords: keywords.clone(), keywords, ..StepContext::default() }
    }

    /// What the tasks and handlers of a role inherit if it is used here.
    pub fn in_role(&self, role: &Arc<RoleUse>) -> StepContext {
        let mut inner = self.clone();
        inner.keywords = Arc::new(role.keywords.inside(&self.keywords));
        inner.role = Some(role.clone());

        // the parameters of a role win over the variables with which it includes another one
        let outer = self.role.as_ref().filter(|it| role.from_task && !it.params.is_empty());
        inner.include_params.splice(0..0, outer.map(|it| it.params.clone()));
        inner
    }

    /// What the handlers of a role inherit if this role imports it: the keywords of the play, of `roles` and of
    /// `dependencies`. As in ansible-core, the tasks and blocks around the importing role do not count.
    pub fn for_handlers_in(&self, role: &Arc<RoleUse>) -> StepContext {
        let entries = role.parents.iter().chain([role]);
        let keywords =
            entries.fold(self.play_keywords.clone(), |outer, it| Arc::new(it.keywords.inside(&outer)));
        StepContext { keywords, block_vars: Vec::new(), include_params: Vec::new(), ..self.clone() }
    }
}

/// A task with everything that it inherits.
#[derive(Debug, Clone)]
pub struct Step {
    /// The ID.
    pub id: StepId,
    /// The task as written.
    pub task: Arc<Task>,
    /// Own and inherited keywords.
    pub keywords: Arc<Keywords>,
    /// What it inherits. Dynamic includes start with this context.
    pub context: Arc<StepContext>,
    /// Own and inherited tags.
    pub tags: Vec<String>,
    /// Whether the engine added it (fact gathering, validation of arguments), not the user.
    pub implicit: bool,
}

impl Step {
    /// A copy of the step with a new ID, for hosts that reach it after the others have finished it.
    pub fn with_new_id(&self) -> Arc<Step> {
        Arc::new(Step { id: StepId(next_id()), ..self.clone() })
    }

    /// The names of its own and its inherited keywords.
    pub fn keyword_names(&self) -> impl Iterator<Item = &'static str> {
        self.keywords.names().chain(self.task.keyword_names())
    }

    /// The tag that was written closest to the task, and so describes it best.
    pub fn closest_tag(&self) -> Option<&str> {
        self.tags.iter().map(String::as_str).rfind(|tag| !matches!(*tag, "always" | "never"))
    }

    /// The module, without `ansible.builtin.`.
    pub fn module(&self) -> &str {
        short_name(&self.task.action.name)
    }

    /// The title in the output: the name as written or else the module, after the name of the role. May contain
    /// templates.
    pub fn title(&self) -> String {
        if let Some(name) = self.given_name() {
            return self.title_with_role(name);
        }
        let written = self.task.action.written.as_str();
        match self.task.action.args.as_dict().filter(|_| self.module() == "include_role") {
            Some(args) => {
                let role = args.get("name").or_else(|| args.get("role")).map(quorate_value::str_of);
                format!("{written} : {}", role.unwrap_or_default())
            }
            None => self.title_with_role(written),
        }
    }

    /// A name after that of the role. `include_role` belongs to no role.
    pub fn title_with_role(&self, name: &str) -> String {
        match &self.context.role {
            Some(role) if self.module() != "include_role" => format!("{} : {name}", role.role.name),
            _ => name.to_owned(),
        }
    }

    /// The title in lists of tasks. If the task has no name, the role is omitted.
    pub fn title_in_lists(&self) -> String {
        if self.given_name().is_some() { self.title() } else { self.task.action.written.as_str().to_owned() }
    }

    /// Whether this result says that a file or role could not be included.
    pub fn could_not_include(&self, result: &quorate_value::Dict) -> bool {
        matches!(self.module(), "include_tasks" | "include_role") && result.contains_key("reason")
    }

    /// The name in the playbook, if the task has one.
    pub fn given_name(&self) -> Option<&str> {
        self.task.name.as_ref().map(Str::as_str).filter(|name| !name.is_empty())
    }

    /// All values that may contain templates: arguments, loop, conditions, and the variables of the task and of the
    /// blocks around it.
    pub fn templated_values(&self) -> Vec<&Value> {
        let task = &self.task;
        let mut values: Vec<&Value> = vec![&task.action.args];
        values.extend(task.looped.iter().map(|looped| &looped.items));
        values.extend(self.keywords.when.iter());
        values.extend(self.keywords.environment.iter());
        values.extend(task.until.iter());
        values.extend(task.changed_when.iter().flatten());
        values.extend(task.failed_when.iter().flatten());
        values.extend(task.vars.values());
        values.extend(self.context.block_vars.iter().flat_map(|vars| vars.values()));
        values
    }

    /// The folder of the file that contains the task.
    pub fn dir(&self) -> PathBuf {
        quorate_value::source_of(self.task.span.file)
            .and_then(|source| source.path.parent().map(PathBuf::from))
            .unwrap_or_default()
    }
}

/// The content of a position.
#[derive(Debug, Clone)]
pub enum SlotContent {
    /// A task.
    Step(Arc<Step>),
    /// The start of a block.
    Open(BlockId),
    /// The start of its `rescue`, which may be empty.
    Rescue(BlockId),
    /// The start of its `always`, which may be empty.
    Always(BlockId),
    /// The end of the block.
    Close(BlockId),
    /// Notified handlers run here.
    Flush,
    /// The end of a role.
    RoleEnd(Arc<RoleUse>),
}

/// A position in the program.
#[derive(Debug, Clone)]
pub struct Slot {
    /// The content.
    pub node: SlotContent,
    /// The hosts that run it (by index in the play's batch); `None` for all. Dynamic includes can apply to some hosts
    /// only.
    pub only: Option<Arc<BTreeSet<usize>>>,
}

/// A program: positions from top to bottom.
pub type Program = Vec<Slot>;

/// Converts entries to a program with the tasks that `tags` selects. Handlers are always included.
pub fn flatten(
    entries: &[TaskEntry],
    context: &StepContext,
    tags: &TagFilter,
    render_tags: &dyn Fn(&[Str], &StepContext) -> Vec<String>,
) -> Program {
    let mut flattener = Flattener { tags, render_tags, out: Vec::new() };
    flattener.entries(entries, &StepContext { own_block: None, ..context.clone() });
    flattener.out
}

struct Flattener<'a> {
    tags: &'a TagFilter,
    render_tags: &'a dyn Fn(&[Str], &StepContext) -> Vec<String>,
    out: Program,
}

impl Flattener<'_> {
    fn push(&mut self, node: SlotContent) {
        self.out.push(Slot { node, only: None });
    }

    fn entries(&mut self, entries: &[TaskEntry], context: &StepContext) {
        // The tasks of a list share their context.
        let shared = Arc::new(context.clone());
        for entry in entries {
            match entry {
                TaskEntry::Task(task) => self.task(task, &shared),
                TaskEntry::Block(block) => {
                    let mut inner = StepContext { own_block: None, ..context.clone() };
                    inner.is_nested = true;
                    inner.keywords = Arc::new(block.keywords.inside(&context.keywords));
                    if !block.vars.is_empty() {
                        inner.block_vars.insert(0, block.vars.clone());
                    }
                    if block.rescue.is_empty() && block.always.is_empty() {
                        self.entries(&block.body, &inner);
                        continue;
                    }
                    let id = BlockId { number: next_id(), is_nested: context.is_nested };
                    inner.own_block = Some(id);
                    let before = self.out.len();
                    self.push(SlotContent::Open(id));
                    self.entries(&block.body, &inner);
                    self.push(SlotContent::Rescue(id));
                    self.entries(&block.rescue, &inner);
                    self.push(SlotContent::Always(id));
                    self.entries(&block.always, &inner);
                    self.push(SlotContent::Close(id));
                    if !self.out[before..].iter().any(|slot| matches!(slot.node, SlotContent::Step(_))) {
                        self.out.truncate(before);
                    }
                }
                TaskEntry::Role(role) => {
                    let mut inner = StepContext { own_block: None, ..context.in_role(role) };
                    inner.is_nested |= role.from_task;
                    let before = self.out.len();
                    let (dependencies, own) = role.tasks.split_at(role.dependencies);
                    self.entries(dependencies, &inner);
                    if let Some(step) = self.validation(role, &inner) {
                        self.push(SlotContent::Step(step));
                    }
                    self.entries(own, &inner);
                    if self.out.len() > before || self.is_all_of_a_rescue(&inner) {
                        self.push(SlotContent::RoleEnd(role.clone()));
                    }
                }
            }
        }
    }

    /// Whether a role without a task to run begins a `rescue`. For ansible-core, its end is a task with the tag
    /// `always`, so the failure counts as rescued.
    fn is_all_of_a_rescue(&self, context: &StepContext) -> bool {
        matches!(self.out.last(), Some(Slot { node: SlotContent::Rescue(_), .. })) && {
            let mut tags = (self.render_tags)(&context.keywords.tags, context);
            tags.push("always".into());
            self.tags.selects(&tags)
        }
    }

    /// The step that validates the arguments of a role, if the role has a specification.
    fn validation(&self, role: &Arc<RoleUse>, context: &StepContext) -> Option<Arc<Step>> {
        let spec = role
            .role
            .argument_specs
            .get(&role.entry)?
            .as_dict()
            .filter(|spec| role.validates && !spec.is_empty())?;
        let options = spec.get("options").cloned().unwrap_or_else(|| Value::dict(Dict::new()));
        let mut title = format!("Validating arguments against arg spec '{}'", role.entry);
        if let Some(about) = spec.get("short_description").and_then(Value::as_str) {
            title.push_str(&format!(" - {about}"));
        }
        let mut tags = (self.render_tags)(&context.keywords.tags, context);
        if !tags.iter().any(|tag| tag == "always") {
            tags.push("always".into());
        }
        if !self.tags.selects(&tags) {
            return None;
        }
        // For a role of a collection: the last part of its name.
        let short = match &role.role.name {
            name if role.role.collection => name.rsplit('.').next().unwrap_or(name),
            name => name,
        };
        let about = quorate_value::dict! {
            "type" => "role", "name" => short, "argument_spec_name" => role.entry.as_str(),
            "path" => role.role.path.display().to_string(),
        };
        // The specification is data: templates in it are not rendered.
        let args = quorate_value::dict! {
            "argument_spec" => options.untrusted(), "provided_arguments" => Dict::new(), "validate_args_context" => about,
        };
        let task = Task::plain(&title, "ansible.builtin.validate_argument_spec", args, role.span);
        Some(implicit_step(task, &Arc::new(context.clone()), tags))
    }

    fn task(&mut self, task: &Arc<Task>, context: &Arc<StepContext>) {
        let keywords = Arc::new(task.keywords.inside(&context.keywords));
        let tags = (self.render_tags)(&keywords.tags, context);
        if !context.handlers && !self.tags.selects(&tags) {
            return;
        }
        let step = Step {
            id: StepId(next_id()),
            task: task.clone(),
            keywords,
            context: context.clone(),
            tags,
            implicit: false,
        };
        self.push(SlotContent::Step(Arc::new(step)));
    }
}

/// Creates a step that the engine adds itself.
pub fn implicit_step(task: Task, context: &Arc<StepContext>, tags: Vec<String>) -> Arc<Step> {
    let keywords = Arc::new(task.keywords.inside(&context.keywords));
    Arc::new(Step {
        id: StepId(next_id()),
        task: Arc::new(task),
        keywords,
        context: context.clone(),
        tags,
        implicit: true,
    })
}
