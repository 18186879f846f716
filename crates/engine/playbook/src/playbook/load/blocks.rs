//! Loads lists of tasks: files, blocks and static imports.
//!
//! Not here: a single task ([`tasks`](super::tasks)).

use super::keywords::{sequence, text_of};
use super::messages::{check_imports, missing_file, unknown_key};
use super::{LoadContext, Loaded, Loader, short_name};
use crate::diag::Diag;
use crate::playbook::model::{Block, Keywords, Task, TaskEntry};
use quorate_value::{Dict, Span, Str, Value};
use quorate_yaml::Node;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Ansible's message for a task file that does not contain a list.
pub const NO_TASKS: &str = "included task files must contain a list of tasks";

impl Loader {
    /// Loads a file of tasks, for `include_tasks` and `import_tasks`.
    pub fn task_file(&self, path: &Path, around: &LoadContext) -> Loaded<Vec<TaskEntry>> {
        let node = self.yaml(path)?;
        if !node.is_null()
            && let Err(mut diag) = sequence(&node, "tasks")
        {
            diag.ansible = Some(NO_TASKS.into());
            return Err(diag);
        }
        let dir = path.parent().unwrap_or(Path::new("")).to_path_buf();
        self.entries(&node, &LoadContext { dir, ..around.clone() }, "tasks")
    }

    /// Finds the file that a task in this context includes or imports. If several folders have the name, the choice is
    /// ansible-core's, which is not always the file beside the task. But a file of the playbook never replaces one of a
    /// role: a project's `tasks/start.yml` must not become a step of an etcd operation.
    pub fn find_tasks(&self, name: &str, around: &LoadContext, is_import: bool) -> Option<PathBuf> {
        let (name, top) = (Path::new(name), self.beside(around));
        if name.is_absolute() {
            return name.is_file().then(|| name.to_path_buf());
        }
        let mut dirs = Vec::new();
        if let Some(role) = &around.role_dir {
            let part = if around.handlers { "handlers" } else { "tasks" };
            let mut usual = vec![role.join(part), role.join("tasks")];
            // both `tasks/x.yml` and `x.yml` are valid
            usual.extend((!name.starts_with("..")).then(|| role.clone()));
            if !is_import {
                dirs.extend_from_slice(&usual);
            }
            for via in around.via.iter() {
                if via.as_os_str().is_empty() {
                    dirs.extend_from_slice(&usual);
                } else {
                    dirs.extend([role.join(part).join(via).join(part), role.join(part).join(via)]);
                }
            }
            let is_role_of_task = around.parents.last().is_some_and(|role| role.from_task);
            if let Some(via) = around.via.last().filter(|_| around.is_included && is_role_of_task) {
                dirs.extend([role.join(via).join(part), role.join(via)]);
            }
            dirs.extend(usual);
            dirs.extend(
                crate::whole_folder(&around.dir)
                    .starts_with(crate::whole_folder(role))
                    .then(|| around.dir.clone()),
            );
            dirs.extend([role.clone(), top.join(part)]);
        } else {
            dirs.extend(around.via.iter().flat_map(|via| [top.join(via), top.to_path_buf()]));
        }
        dirs.extend([top.to_path_buf(), around.dir.clone(), top.join("tasks")]);
        let dir = dirs.iter().find(|dir| dir.join(name).is_file())?;
        // a file beside the task keeps the form of its path
        let dir =
            if crate::whole_folder(dir) == crate::whole_folder(&around.dir) { &around.dir } else { dir };
        Some(crate::without_detours(dir.join(name)))
    }

    /// Loads a list of tasks and blocks.
    pub fn entries(&self, node: &Node, around: &LoadContext, what: &str) -> Loaded<Vec<TaskEntry>> {
        let mut entries = Vec::new();
        for item in sequence(node, what)? {
            if item.is_null() {
                continue;
            }
            self.record_error(self.entry_into(item, around, &mut entries))?;
        }
        Ok(entries)
    }

    fn entry_into(&self, node: &Node, around: &LoadContext, out: &mut Vec<TaskEntry>) -> Loaded<()> {
        let Some(mapping) = node.as_mapping() else {
            return Err(Diag::error("E0130", "a task must be a mapping")
                .at(node.span)
                .label(format!("found {}", node.describe()))
                .help("write `- name: …` with a module below it"));
        };
        if mapping.get("block").is_some() {
            out.push(TaskEntry::Block(Arc::new(self.block(node, around)?)));
            return Ok(());
        }
        if let Some(key) = ["rescue", "always"].iter().find_map(|key| mapping.entry(key)) {
            let name = key.key.as_str().unwrap_or_default();
            return Err(Diag::error("E0131", "`rescue` and `always` need a `block`")
                .at(key.key.span)
                .as_ansible(format!("'{name}' keyword cannot be used without 'block'"), node.span));
        }
        let task = self.task(node, around)?;
        let short = short_name(&task.action.name);
        if around.handlers && matches!(short, "include_role" | "import_role") {
            let text = format!("Using '{short}' as a handler is not supported.");
            return Err(Diag::error("E0158", text).at(node.span));
        }
        match short {
            "import_tasks" => {
                let entries = self.import_tasks(&task, around)?;
                out.push(import_block(&task, entries));
            }
            "import_role" => {
                let role = self.import_role(&task, around)?;
                out.push(import_block(&task, vec![TaskEntry::Role(role)]));
            }
            _ => out.push(TaskEntry::Task(task)),
        }
        Ok(())
    }

    fn import_tasks(&self, task: &Task, around: &LoadContext) -> Loaded<Vec<TaskEntry>> {
        let args = task.action.args.as_dict().cloned().unwrap_or_default();
        if let Some(looped) = &task.looped {
            return Err(Diag::error(
                "E0132",
                "You cannot use loops on 'import_tasks' statements. You should use 'include_tasks' instead.",
            )
            .at(looped.span)
            .ansible_at(task.span));
        }
        let mut vars = vec![task.vars.clone()];
        vars.extend(around.vars.iter().cloned());
        let name = args.get("_raw_params").or_else(|| args.get("file")).cloned().unwrap_or_default();
        let name = self.env.render_static(&name, &vars)?;
        let Some(name) = name.as_str().filter(|name| !name.is_empty()) else {
            return Err(Diag::error("E0133", "No file specified for import_tasks").at(task.span));
        };
        let Some(path) = self.find_tasks(name.trim(), around, true) else {
            return Err(missing_file(&around.dir.join(name), task.action.name.span(), "tasks"));
        };
        let imported = [&around.imported[..], &[crate::without_detours(path.clone())]].concat();
        check_imports("E0134", &imported, 200)
            .and_then(|()| around.count_import("E0134"))
            .map_err(|diag| diag.at(task.span))?;
        self.task_file(&path, &LoadContext { imported, vars, ..around.through(name.trim()) })
    }

    fn block(&self, node: &Node, around: &LoadContext) -> Loaded<Block> {
        const KEYS: [&str; 29] = [
            "block",
            "rollback_after",
            "rescue",
            "always",
            "name",
            "vars",
            "when",
            "tags",
            "become",
            "become_user",
            "become_method",
            "become_flags",
            "become_exe",
            "check_mode",
            "diff",
            "connection",
            "port",
            "remote_user",
            "no_log",
            "run_once",
            "ignore_errors",
            "ignore_unreachable",
            "any_errors_fatal",
            "throttle",
            "timeout",
            "debugger",
            "delegate_to",
            "environment",
            "notify",
        ];
        let mut block = Block {
            span: node.span,
            name: None,
            keywords: Keywords::default(),
            vars: Arc::default(),
            body: Vec::new(),
            rescue: Vec::new(),
            always: Vec::new(),
        };
        let mapping = node.as_mapping().expect("the caller looked");
        if around.handlers {
            let inside = ["block", "rescue", "always"].iter().filter_map(|key| mapping.get(key));
            for item in inside.filter_map(Node::as_sequence).flatten() {
                if item.as_mapping().is_some_and(|entries| entries.get("block").is_some()) {
                    return Err(
                        Diag::error("E0158", "Using a block as a handler is not supported.").at(item.span)
                    );
                }
            }
        }
        let mut lists = Vec::new();
        let mut rollback = None;
        if let Some(vars) = mapping.get("vars") {
            block.vars = Arc::new(self.read_vars(vars, "Block")?);
        }
        for (key, entry) in mapping.iter() {
            let Some(key) = key.as_str() else {
                return Err(Diag::error("E0107", "a key of a block must be a string").at(entry.key.span));
            };
            match key {
                "block" | "rescue" | "always" => lists.push((key, &entry.value)),
                "name" => block.name = text_of(&entry.value)?,
                "vars" => {}
                "rollback_after" => rollback = Some((entry.value.to_value(), entry.key.span)),
                other => {
                    if !self.keyword(&mut block.keywords, other, &entry.value)? {
                        return Err(unknown_key(other, "a Block", &entry.key, &KEYS));
                    }
                }
            }
        }
        let mut around = around.clone();
        around.vars.insert(0, block.vars.clone());
        if let Some(collections) = &block.keywords.collections {
            around.collections = collections.to_vec();
        }
        for (key, node) in lists {
            let entries = self.entries(node, &around, key)?;
            match key {
                "block" => block.body = entries,
                "rescue" => block.rescue = entries,
                _ => block.always = entries,
            }
        }
        if let Some((after, span)) = rollback {
            add_rollback(&mut block, &after, span);
        }
        Ok(block)
    }
}

/// The block that replaces a static import: its tasks, with the keywords and variables of the import.
fn import_block(task: &Task, body: Vec<TaskEntry>) -> TaskEntry {
    let keywords = task.keywords.clone();
    TaskEntry::Block(Arc::new(Block {
        span: task.span,
        name: None,
        keywords,
        vars: task.vars.clone(),
        body,
        rescue: Vec::new(),
        always: Vec::new(),
    }))
}

/// Adds the tasks for `rollback_after` to a block: the first one starts the timer, the last ones run the notified
/// handlers and confirm the change over a new connection. If a task between them fails, `rescue` starts with the
/// rollback.
fn add_rollback(block: &mut Block, after: &Value, span: Span) {
    let entry = |name: &str, module: &str, args: Dict| {
        let mut task = Task::plain(name, module, args, span);
        // Runs with every selection of tags, since the change is not safe without it.
        task.keywords.tags.push(Str::new("always"));
        TaskEntry::Task(Arc::new(task))
    };
    let switch = |name: &str, args: Dict| entry(name, "quorate_switch", args);
    let after = after.clone();
    block
        .body
        .insert(0, switch("Arm the rollback", quorate_value::dict! {"state" => "armed", "after" => after}));
    block.body.push(entry(
        "",
        "ansible.builtin.meta",
        quorate_value::dict! {"_raw_params" => "flush_handlers"},
    ));
    block.body.push(switch("Confirm over a fresh connection", quorate_value::dict! {"state" => "confirmed"}));
    let fails = block.rescue.is_empty();
    block
        .rescue
        .insert(0, switch("Roll back", quorate_value::dict! {"state" => "rolled_back", "fails" => fails}));
}
