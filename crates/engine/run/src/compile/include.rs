//! The tasks of a dynamic include: `include_tasks` or `include_role`, after its file or role name is rendered.
//!
//! In: an include with its arguments rendered, for one host. Out: the steps to insert after it, and handlers.

use super::PlayCompiler;
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::{
    InheritedKeyword, Keywords, LoadContext, NO_TASKS, RoleArguments, RoleFrom,
};
use quorate_playbook::program::{Program, Step, StepContext, flatten, graph};
use quorate_value::{Dict, Str, Value, str_of};
use quorate_vars::{PlayVars, TaskScope, render, roles_in_context};
use std::path::Path;
use std::sync::Arc;

/// Maximum number of dynamic includes inside each other.
const MAX_DEPTH: usize = 1000;

/// A dynamic include, rendered.
pub struct DynamicInclude<'a> {
    pub step: &'a Arc<Step>,
    /// The file or role.
    pub name: &'a str,
    pub args: &'a Dict,
    /// Loop variables such as `item`, which the included tasks see.
    pub locals: &'a Dict,
}

/// The tasks and handlers of an include.
pub struct IncludedTasks {
    /// The file or role as output names it.
    pub what: String,
    pub program: Program,
    pub handlers: Program,
}

/// The tasks that an include would add for a host. `None` if that is known only during the run: the include has a loop,
/// its arguments cannot be rendered yet, or its file or role cannot be loaded.
pub(super) fn tasks_before_run(
    compiler: &PlayCompiler,
    vars: &Arc<PlayVars>,
    host: &Arc<str>,
    step: &Arc<Step>,
) -> Option<Program> {
    if step.task.looped.is_some() && str_of(&step.task.action.args).contains("{{") {
        return None;
    }
    let scope = TaskScope::new(&compiler.shared, vars, host, Some(step));
    let written = step.task.action.args.as_dict()?;
    let mut args = Dict::new();
    for (key, value) in written {
        // the keywords in `apply` are rendered later, for each included task
        let rendered =
            if key.as_str() == Some("apply") { value.clone() } else { render::value(&scope, value).ok()? };
        args.insert(key.clone(), rendered);
    }
    let include = ["_raw_params", "file", "name", "role"].iter().find_map(|key| args.get(key)).map(str_of)?;
    let include = DynamicInclude { step, name: &include, args: &args, locals: &Dict::new() };
    load(compiler, vars, host, &include).ok().map(|part| part.program)
}

/// Loads the file or role of an include, and lays out its tasks for a host.
pub fn load(
    compiler: &PlayCompiler,
    vars: &Arc<PlayVars>,
    host: &Arc<str>,
    include: &DynamicInclude,
) -> Result<IncludedTasks, Diag> {
    let step = include.step;
    let include_depth = step.context.include_depth + 1;
    if include_depth > MAX_DEPTH {
        let message =
            format!("'{}' is included inside {MAX_DEPTH} other includes, which is the limit", include.name);
        return Err(Diag::error("E0232", message).at(step.task.span));
    }

    let render_tags = compiler.tag_renderer(vars, host);
    let mut context = StepContext { is_nested: true, include_depth, ..(*step.context).clone() };
    for condition in &step.keywords.when {
        graph::words(condition, &mut |word| context.depends_on_check_mode |= word == "ansible_check_mode");
    }
    // included tasks inherit only `apply` and the variables of the include; these take precedence over facts
    if !step.task.vars.is_empty() {
        context.include_params.insert(0, step.task.vars.clone());
        // They are merged with the variables of blocks inside the include, but hide those of the blocks around it.
        if vars.hash_behaviour == quorate_inventory::HashBehaviour::Merge {
            context.block_vars.insert(0, step.task.vars.clone());
        }
    }
    if !include.locals.is_empty() {
        context.include_params.insert(0, Arc::new(include.locals.clone()));
    }
    if let Some(apply) = include.args.get("apply").filter(|v| !v.is_null()) {
        let (keywords, vars) = applied(apply, step)?;
        context.keywords = Arc::new(keywords.inside(&context.keywords));
        if let Some(vars) = vars {
            context.block_vars.insert(0, Arc::new(vars));
        }
    }
    let loader = compiler.shared.loader();
    let role = step.context.role.as_ref();
    let mut collections = context.keywords.collections.as_deref().cloned().unwrap_or_default();
    // includes in a collection's role are searched for in that collection first
    if let Some(own) =
        role.filter(|role| role.role.collection).and_then(|role| role.role.name.rsplit_once('.'))
    {
        collections.insert(0, own.0.to_owned());
    }
    let around = LoadContext {
        dir: step.dir(),
        via: step.task.via.clone(),
        beside: loader.foreign_playbook_dir(&vars.dir),
        role_dir: role.map(|role| role.role.path.clone()),
        parents: role.map_or_default(|role| {
            let mut parents = role.parents.clone();
            parents.push(role.clone());
            parents
        }),
        running_parents: role.map_or(0, |role| role.parents.len() + 1),
        imported: Vec::new(),
        imports: Arc::default(),
        vars: vec![step.task.vars.clone(), vars.vars.clone()],
        handlers: context.handlers,
        is_included: true,
        collections,
    };
    if step.module() == "include_tasks" {
        let wanted = include.name.trim();
        let Some(path) = loader.find_tasks(wanted, &around, false) else {
            let base =
                std::path::absolute(around.dir.join(wanted)).unwrap_or_else(|_| around.dir.join(wanted));
            let base = base.display();
            return Err(Diag::error(
                "E0230",
                format!(
                    "Could not find or access '{base}' on the Ansible Controller: Unable to retrieve file contents.\nCould not find or access '{base}' on the Ansible Controller.\nIf you are using a module and expect the file to exist on the remote, see the remote_src option: [Errno 2] No such file or directory: '{base}'"
                ),
            )
            .at(step.task.span)
            .ansible_at(quorate_value::Span::default())
            .did_you_mean(wanted, yaml_names(&around.dir)));
        };
        let entries = loader.task_file(&path, &around.through(wanted)).map_err(|diag| {
            // ansible-core only fails the task for this error, and prints no position in the file
            if compiler.shared.options.ansible_mode && diag.ansible.as_deref() == Some(NO_TASKS) {
                Diag::error("E0230", NO_TASKS).ansible_at(quorate_value::Span::default())
            } else {
                diag
            }
        })?;
        vars.publish(&entries);
        let program = flatten(&entries, &context, &compiler.tags, &render_tags);
        let handlers = handlers_of(compiler, &context, &entries, &render_tags);
        let what = std::path::absolute(&path).unwrap_or(path).display().to_string();
        return Ok(IncludedTasks { what, program, handlers });
    }
    let text = |key: &str| include.args.get(key).filter(|v| !v.is_null()).map(str_of);
    let flag = |key: &str| include.args.get(key).and_then(Value::to_bool_loose);
    let from = RoleFrom {
        tasks: text("tasks_from"),
        vars: text("vars_from"),
        defaults: text("defaults_from"),
        handlers: text("handlers_from"),
    };
    let settings = &compiler.shared.settings;
    // the default value of this setting does not apply to includes
    let is_set =
        settings.source("DEFAULT_PRIVATE_ROLE_VARS") != &quorate_playbook::settings::SettingSource::Default;
    let public = flag("public").unwrap_or(is_set && !settings.flag("DEFAULT_PRIVATE_ROLE_VARS"));
    let wanted = include.name.to_owned();
    let keywords = Keywords::default();
    let named = match step.task.action.args.get("name").or_else(|| step.task.action.args.get("role")) {
        Some(Value::Str(name)) if name.span().is_known() => name.span(),
        _ => step.task.span,
    };
    let mut given = RoleArguments { vars: (*step.task.vars).clone(), ..RoleArguments::default() };
    given.vars.update(include.locals);
    let used = loader.role(&wanted, named, keywords, given, from, &around, public, true)?;
    // by default, `include_role` runs a role again even if the role itself forbids duplicates
    let allow_duplicates = flag("allow_duplicates").unwrap_or(true);
    let used = if allow_duplicates == used.role.allow_duplicates {
        used
    } else {
        let role = quorate_playbook::playbook::Role { allow_duplicates, ..(*used.role).clone() };
        Arc::new(quorate_playbook::playbook::RoleUse { role: Arc::new(role), ..(*used).clone() })
    };
    let used = match flag("rolespec_validate") {
        Some(false) => Arc::new(quorate_playbook::playbook::RoleUse { validates: false, ..(*used).clone() }),
        _ => used,
    };
    let names = &vars.role_names;
    names.write().unwrap_or_else(std::sync::PoisonError::into_inner).push(used.role.name.clone());
    let wrapped = [quorate_playbook::playbook::TaskEntry::Role(used.clone())];
    vars.publish(&wrapped);
    let program = flatten(&wrapped, &context, &compiler.tags, &render_tags);
    let handlers = handlers_of(compiler, &context, &wrapped, &render_tags);
    let what = wanted;
    Ok(IncludedTasks { what, program, handlers })
}

/// The handlers of all included roles, which are added to those of the play. They see the same variables as the tasks
/// of their role.
pub(super) fn handlers_of(
    compiler: &PlayCompiler,
    context: &StepContext,
    entries: &[quorate_playbook::playbook::TaskEntry],
    render_tags: &dyn Fn(&[Str], &StepContext) -> Vec<String>,
) -> Program {
    let mut roles = Vec::new();
    roles_in_context(entries, &StepContext { handlers: true, ..context.clone() }, &mut roles);
    roles
        .iter()
        .flat_map(|(role, context)| flatten(&role.handlers, context, &compiler.tags, render_tags))
        .collect()
}

/// The keywords and variables of `apply`, which hold for all included tasks.
fn applied(apply: &Value, step: &Step) -> Result<(Keywords, Option<Dict>), Diag> {
    let Value::Dict(entries) = apply else {
        return Err(
            Diag::error("E0231", "Expected a dict for apply but got something else").at(step.task.span)
        );
    };
    let mut keywords = Keywords::default();
    let mut vars = None;
    let list = |value: &Value| match value {
        Value::List(items) => items.to_vec(),
        Value::Null => Vec::new(),
        one => vec![one.clone()],
    };
    for (key, value) in entries.iter() {
        let name = key.json_text();
        if let Some(kw) = InheritedKeyword::named(&name) {
            keywords.set(kw, value.clone());
            continue;
        }
        match name.as_ref() {
            "tags" => {
                keywords.tags = list(value)
                    .iter()
                    .flat_map(|v| str_of(v).split(',').map(|t| Str::new(t.trim())).collect::<Vec<_>>())
                    .collect();
            }
            "when" => keywords.when = list(value),
            "environment" => keywords.environment = list(value),
            "module_defaults" => keywords.module_defaults = list(value),
            "notify" => keywords.notify = list(value),
            "vars" => vars = value.as_dict().cloned(),
            "collections" => keywords.collections = Some(Arc::new(list(value).iter().map(str_of).collect())),
            other => {
                return Err(Diag::error("E0231", format!("'{other}' is not a valid attribute for apply"))
                    .at(step.task.span)
                    .did_you_mean(other, InheritedKeyword::ALL.iter().map(|(_, n)| *n)));
            }
        }
    }
    Ok((keywords, vars))
}

fn yaml_names(dir: &Path) -> Vec<String> {
    std::fs::read_dir(dir)
        .into_iter()
        .flatten()
        .filter_map(Result::ok)
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect()
}
