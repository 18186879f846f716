//! Finds roles, and loads them with their variables and dependencies.
//!
//! Not here: the tasks in their files ([`blocks`](super::blocks)).

use super::files::{walk, yaml_stems};
use super::keywords::{sequence, vars_of, words_of};
use super::{LoadContext, Loaded, Loader, RoleArguments, RoleFrom};
use crate::diag::Diag;
use crate::playbook::model::{InheritedKeyword, Keywords, Role, RoleUse, Task, TaskEntry};
use crate::settings::release::Change;
use quorate_value::{Dict, Key, Span, Str, Value};
use quorate_yaml::Node;
use std::path::{Path, PathBuf};
use std::sync::Arc;

impl Loader {
    pub(super) fn play_roles(&self, node: &Node, around: &LoadContext) -> Loaded<Vec<TaskEntry>> {
        let items = sequence(node, "roles").map_err(|mut diag| {
            diag.ansible = Some("A malformed role declaration was encountered.".to_owned());
            diag
        })?;
        let mut roles = Vec::with_capacity(items.len());
        for item in items {
            let read = self.role_entry(item, around).map(|role| roles.push(TaskEntry::Role(role)));
            self.record_error(read)?;
        }
        Ok(roles)
    }

    /// Loads an item of `roles:` or of a role's dependencies.
    fn role_entry(&self, node: &Node, around: &LoadContext) -> Loaded<Arc<RoleUse>> {
        let mut keywords = Keywords::default();
        let mut given = RoleArguments::default();
        let mut name = None;
        if let Some(mapping) = node.as_mapping() {
            for (key, entry) in mapping.iter() {
                let Some(key) = key.as_str() else {
                    return Err(Diag::error("E0120", "the name of a role parameter must be a string")
                        .at(entry.key.span));
                };
                match key {
                    "role" | "name" => {
                        if name.is_none() || key == "role" {
                            name = Some(entry.value.to_value());
                        }
                    }
                    "src" | "scm" | "version" if name.is_none() => {
                        if key == "src" {
                            name = Some(entry.value.to_value());
                        }
                    }
                    "vars" => given.vars = vars_of(&entry.value)?,
                    "delegate_facts" => keywords.set(InheritedKeyword::DelegateFacts, entry.value.to_value()),
                    other => {
                        if !self.keyword(&mut keywords, other, &entry.value)? {
                            given.params.insert(other, entry.value.to_value());
                        }
                    }
                }
            }
        } else if node.as_scalar().is_some() {
            name = Some(node.to_value());
        }
        let name = name
            .filter(|v| !v.is_null())
            .ok_or_else(|| Diag::error("E0120", "role definitions must contain a role name").at(node.span))?;
        let name = match &name {
            Value::Int(number) => Value::from(number.to_string()),
            other => other.clone(),
        };
        let mut vars = vec![Arc::new(given.params.clone()), Arc::new(given.vars.clone())];
        vars.extend(around.vars.iter().cloned());
        let name = self.env.render_static(&name, &vars)?;
        let Some(name) = name.as_str() else {
            return Err(Diag::error("E0120", "role definitions must contain a role name").at(node.span));
        };
        if name.contains(',') && node.as_mapping().is_none() {
            let text = format!("Invalid old style role requirement: {name}");
            return Err(Diag::error("E0120", text)
                .at(node.span)
                .ansible_at(Span::default())
                .help("write each role as a separate list item"));
        }
        self.role(
            name,
            node.span,
            keywords,
            given,
            RoleFrom::default(),
            around,
            // a dependency exports its variables only if its role does
            around.parents.last().map_or(!self.paths.private_roles, |parent| parent.public),
            false,
        )
    }

    /// Finds the folder of a role. For a role of a collection, also returns its full name: `ns.coll.role`, without the
    /// folders that contain it in the collection.
    pub fn find_role(&self, name: &str, around: &LoadContext) -> Option<(PathBuf, Option<String>)> {
        let last = name.rsplit('.').next().unwrap_or(name);
        let of = |collection: &str| {
            let path = self.paths.collections.file(&format!("{collection}.{name}"), "roles")?;
            Some((path, Some(format!("{collection}.{last}"))))
        };
        // The name of a folder can have dots, too.
        if !name.contains('/')
            && let Some((second, _)) = name.match_indices('.').nth(1)
            && let Some(path) = self.paths.collections.file(name, "roles")
        {
            return Some((path, Some(format!("{}.{last}", &name[..second]))));
        }
        if let Some(found) = around.collections.iter().find_map(|collection| of(collection)) {
            return Some(found);
        }
        let beside = self.beside(around);
        let mut dirs = vec![beside.join("roles")];
        dirs.extend(self.paths.roles.iter().cloned());
        dirs.extend(around.role_dir.as_ref().and_then(|dir| dir.parent()).map(Path::to_path_buf));
        dirs.push(beside.to_path_buf());
        dirs.push(PathBuf::new());
        // The `role_path` of a role and the paths of files that it includes have no symbolic links.
        dirs.into_iter().find_map(|dir| self.real_dir(&dir, name)).map(|path| (path, None))
    }

    /// The path without symbolic links of the folder with this name, if it exists.
    fn real_dir(&self, dir: &Path, name: &str) -> Option<PathBuf> {
        let path = dir.join(name);
        let found = path.symlink_metadata().ok()?;
        let simple = !name.contains('/') && !matches!(name, "" | "." | "..");
        if found.is_dir() && simple {
            let mut known = self.real_dirs.lock().expect("no panic while looking");
            let real = known.entry(dir.into()).or_insert_with(|| {
                let here = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
                here.canonicalize().ok()
            });
            return Some(real.as_ref().map_or(path, |real| real.join(name)));
        }
        path.is_dir().then(|| path.canonicalize().unwrap_or(path))
    }

    /// The names of all roles, for suggestions.
    fn role_names(&self, around: &LoadContext) -> Vec<String> {
        let mut dirs = vec![self.beside(around).join("roles")];
        dirs.extend(self.paths.roles.iter().cloned());
        dirs.extend(around.role_dir.as_ref().and_then(|d| d.parent()).map(Path::to_path_buf));
        let entries =
            dirs.iter().filter_map(|dir| std::fs::read_dir(dir).ok()).flatten().filter_map(Result::ok);
        entries.filter(|e| e.path().is_dir()).map(|e| e.file_name().to_string_lossy().into_owned()).collect()
    }

    /// Loads a role for one use.
    #[expect(clippy::too_many_arguments, reason = "one use of a role has that many sides")]
    pub fn role(
        &self,
        name: &str,
        span: Span,
        keywords: Keywords,
        given: RoleArguments,
        from: RoleFrom,
        around: &LoadContext,
        public: bool,
        from_task: bool,
    ) -> Loaded<Arc<RoleUse>> {
        let Some((path, full)) = self.find_role(name, around) else {
            let searched = self.searched_folders(around, from_task);
            return Err(Diag::error("E0121", format!("the role '{name}' was not found in {searched}"))
                .at(span)
                .did_you_mean(name, self.role_names(around)));
        };
        let name = full.as_deref().unwrap_or(name);
        check_depth(name, &path, around).map_err(|diag| diag.at(span))?;
        self.register_plugins(&path);
        let meta = self.role_part(&path, "meta", None)?.map(|(node, _)| node);
        let meta_value = meta.as_ref().map_or_default(|node| node.to_value());
        let mut specs =
            meta_value.get("argument_specs").and_then(Value::as_dict).cloned().unwrap_or_default();
        if let Some((node, _)) = self.role_part(&path, "meta", Some("argument_specs"))?
            && let Some(found) = node.to_value().get("argument_specs").and_then(Value::as_dict)
        {
            specs = found.clone();
        }
        let collections = meta.as_ref().and_then(|node| node.get("collections")).map(words_of).transpose()?;
        let is_of_quorate = (specs.values().chain(meta_value.get("galaxy_info")))
            .any(|about| about.get("author").and_then(Value::as_str) == Some("The Quorate project"));
        let role = Arc::new(Role {
            name: name.to_owned(),
            collection: full.is_some(),
            path: path.clone(),
            allow_duplicates: meta_value
                .get("allow_duplicates")
                .and_then(Value::to_bool_loose)
                .unwrap_or(false),
            collections: collections.clone().map(Arc::new),
            argument_specs: specs,
            is_of_quorate,
        });
        let defaults = Arc::new(self.role_vars(&path, "defaults", from.defaults.as_deref(), span)?);
        let vars = Arc::new(self.role_vars(&path, "vars", from.vars.as_deref(), span)?);
        let (params, given_vars) = (Arc::new(given.params), Arc::new(given.vars));
        let identity = {
            let key = format!(
                "{name}|{}|{:?}|{:?}|{:?}|{from:?}|{from_task}|{}",
                path.display(),
                quorate_value::to_json(&Value::Dict(params.clone())),
                quorate_value::to_json(&Value::Dict(given_vars.clone())),
                keywords.when.iter().map(quorate_value::repr).collect::<Vec<_>>(),
                keywords.tags.iter().map(Str::as_str).collect::<Vec<_>>().join(","),
            );
            let mut identities = self.identities.lock().expect("no panic while counting");
            let next = u32::try_from(identities.len()).expect("fewer than four billion roles");
            *identities.entry(key).or_insert(next)
        };
        let mut role_use = RoleUse {
            role: role.clone(),
            span,
            identity,
            keywords,
            params: params.clone(),
            given_vars: given_vars.clone(),
            defaults: defaults.clone(),
            vars: vars.clone(),
            parents: around.parents.clone(),
            tasks: Vec::new(),
            dependencies: 0,
            handlers: Vec::new(),
            public,
            entry: from.tasks.as_deref().unwrap_or("main").to_owned(),
            validates: true,
            from_task,
        };
        self.env.admit_role(&role_use)?;
        if let Some(collections) = &role.collections {
            role_use.keywords.collections.get_or_insert_with(|| collections.clone());
        }
        let mut parents = around.parents.clone();
        // For the tasks inside, this use (without its tasks) is a parent.
        parents.push(Arc::new(RoleUse {
            tasks: Vec::new(),
            handlers: Vec::new(),
            ..clone_without_tasks(&role_use)
        }));
        let about = quorate_value::dict! {"role_path" => path.display().to_string(), "role_name" => name};
        let mut inner_vars = vec![params, given_vars, vars, defaults, Arc::new(about)];
        inner_vars.extend(around.vars.iter().cloned());
        let mut collections_in_force = role_use.keywords.collections.as_deref().cloned().unwrap_or_default();
        if full.is_some() {
            let own = name.splitn(3, '.').take(2).collect::<Vec<_>>().join(".");
            collections_in_force.insert(0, own);
        }
        let inner = LoadContext {
            dir: path.join("tasks"),
            via: Arc::default(),
            beside: around.beside.clone(),
            role_dir: Some(path.clone()),
            parents,
            running_parents: around.running_parents,
            imported: around.imported.clone(),
            imports: around.imports.clone(),
            vars: inner_vars,
            handlers: false,
            is_included: false,
            collections: collections_in_force,
        };
        let mut tasks = Vec::new();
        if let Some(dependencies) =
            meta.as_ref().and_then(|node| node.get("dependencies")).filter(|node| !node.is_null())
        {
            for item in sequence(dependencies, "dependencies")? {
                tasks.push(TaskEntry::Role(self.role_entry(item, &inner)?));
            }
        }
        role_use.dependencies = tasks.len();
        match self.role_part(&path, "tasks", from.tasks.as_deref())? {
            Some((node, dir)) => {
                tasks.extend(self.entries(&node, &LoadContext { dir, ..inner.clone() }, "tasks")?);
            }
            None => {
                if let Some(wanted) =
                    from.tasks.as_ref().filter(|_| self.needs_role_file(&path, "tasks", span))
                {
                    return Err(Diag::error(
                        "E0123",
                        format!("Could not find specified file in role: tasks/{wanted}"),
                    )
                    .at(span)
                    .did_you_mean(wanted, yaml_stems(&path.join("tasks"))));
                }
            }
        }
        if let Some((node, dir)) = self.role_part(&path, "handlers", from.handlers.as_deref())? {
            role_use.handlers =
                self.entries(&node, &LoadContext { dir, handlers: true, ..inner }, "handlers")?;
        }
        role_use.tasks = tasks;
        Ok(Arc::new(role_use))
    }

    /// Whether it is an error that a part of a role lacks the file that `tasks_from` or a similar option names.
    fn needs_role_file(&self, role: &Path, part: &str, span: Span) -> bool {
        role.join(part).is_dir() || self.env.meets(Change::MissingRoleFiles, span)
    }

    /// The folders where a role was searched, in the format of Ansible's message.
    fn searched_folders(&self, around: &LoadContext, from_task: bool) -> String {
        let beside = self.beside(around);
        let mut dirs = vec![beside.join("roles")];
        dirs.extend(self.paths.roles.iter().cloned());
        if let Some(dir) = around.role_dir.as_ref().filter(|_| !from_task) {
            let collections = around.collections.iter().map(String::as_str).chain(["ansible.legacy"]);
            dirs.splice(0..0, collections.map(PathBuf::from));
            dirs.extend(dir.parent().map(Path::to_path_buf));
        }
        dirs.push(beside.to_path_buf());
        dirs.iter().map(|dir| dir.display().to_string()).collect::<Vec<_>>().join(":")
    }

    /// Reads `main.yml` (or the requested file) from one part of a role; `None` if it does not exist.
    fn role_part(&self, role: &Path, part: &str, file: Option<&str>) -> Loaded<Option<(Arc<Node>, PathBuf)>> {
        let dir = role.join(part);
        let stem = dir.join(file.unwrap_or("main"));
        let candidates =
            ["", ".yml", ".yaml", ".json"].map(|ext| PathBuf::from(format!("{}{ext}", stem.display())));
        // A file `main` without an extension is accepted, but a folder `main` only for variables.
        let [plain, endings @ ..] = candidates;
        let candidates = endings.into_iter().chain([plain]);
        let outside = file.filter(|file| file.contains("..") || file.starts_with('/'));
        let found = if outside.is_some() {
            let Some(path) = candidates.into_iter().find(|path| path.is_file()) else { return Ok(None) };
            // `tasks_from: ../../elsewhere.yml` is not a file of the role.
            if let (Ok(real), Ok(base)) = (path.canonicalize(), role.canonicalize())
                && !real.starts_with(base.join(part))
            {
                let message = format!(
                    "Failed loading '{}' for role ({}) as it is not inside the expected role path: '{}'",
                    real.display(),
                    role.file_name().unwrap_or_default().to_string_lossy(),
                    base.join(part).display()
                );
                return Err(Diag::error("E0123", message));
            }
            Some((self.yaml(&path)?, path))
        } else {
            self.first_existing(candidates)?
        };
        Ok(found.map(|(node, path)| (node, path.parent().unwrap_or(&dir).to_path_buf())))
    }

    fn role_vars(&self, role: &Path, part: &str, file: Option<&str>, span: Span) -> Loaded<Dict> {
        let dir = role.join(part);
        // Many roles have no such folder.
        if file.is_none() && !dir.is_dir() {
            return Ok(Dict::new());
        }
        let dir = dir.join(file.unwrap_or("main"));
        if dir.is_dir() {
            let mut files: Vec<PathBuf> = walk(&dir);
            files.retain(|path| {
                path.extension().is_none_or(|ext| matches!(ext.to_str(), Some("yml" | "yaml" | "json")))
            });
            files.sort();
            let mut all = Dict::new();
            for path in files {
                quorate_inventory::combine_into(&mut all, &self.vars_file(&path)?, self.env.hash_behaviour());
            }
            return Ok(all);
        }
        match self.role_part(role, part, file)? {
            Some((node, _)) => match self.variables(&node) {
                Value::Null => Ok(Dict::new()),
                Value::Dict(entries) => Ok(Arc::unwrap_or_clone(entries)),
                _ => Err(Diag::error(
                    "E0103",
                    format!("The {part}/main.yml file for role must contain a dictionary of variables"),
                )
                .at(node.span)
                .label(format!("found {}", node.describe()))),
            },
            None => match file.filter(|_| self.needs_role_file(role, part, span)) {
                Some(wanted) => Err(Diag::error(
                    "E0123",
                    format!("Could not find specified file in role: {part}/{wanted}"),
                )
                .at(span)
                .did_you_mean(wanted, yaml_stems(&role.join(part)))),
                None => Ok(Dict::new()),
            },
        }
    }

    pub(super) fn import_role(&self, task: &Task, around: &LoadContext) -> Loaded<Arc<RoleUse>> {
        let args = task.action.args.as_dict().cloned().unwrap_or_default();
        if let Some(looped) = &task.looped {
            return Err(Diag::error(
                "E0132",
                "You cannot use loops on 'import_role' statements. You should use 'include_role' instead.",
            )
            .at(looped.span)
            .ansible_at(task.span));
        }
        let mut vars = vec![task.vars.clone()];
        vars.extend(around.vars.iter().cloned());
        let render = |key: &str| -> Loaded<Option<Value>> {
            args.get(key).map(|value| self.env.render_static(value, &vars)).transpose()
        };
        let from = |key: &str| -> Loaded<Option<String>> {
            Ok(render(key)?.and_then(|value| value.as_str().map(str::to_owned)))
        };
        let name = render("name")?.or(render("role")?);
        let Some(name) = name.as_ref().and_then(Value::as_str).filter(|n| !n.is_empty()) else {
            return Err(Diag::error("E0124", "'name' is a required field for import_role.").at(task.span));
        };
        check_role_args(task, &args)?;
        let roles = RoleFrom {
            tasks: from("tasks_from")?,
            vars: from("vars_from")?,
            defaults: from("defaults_from")?,
            handlers: from("handlers_from")?,
        };
        let allow = args.get("allow_duplicates").and_then(Value::to_bool_loose).unwrap_or(true);
        let public = args.get("public").and_then(Value::to_bool_loose).unwrap_or(!self.paths.private_roles);
        let around = LoadContext { vars, ..around.clone() };
        let named = args.get("name").and_then(Value::as_text).map(Str::span).filter(|span| span.is_known());
        let given = RoleArguments { vars: (*task.vars).clone(), ..RoleArguments::default() };
        let used = self
            .role(name, task.span, Keywords::default(), given, roles, &around, public, true)
            .map_err(|diag| match (diag.code, named) {
                ("E0121", Some(named)) if diag.span == task.span => diag.ansible_at(named),
                _ => diag,
            })?;
        let validates = args.get("rolespec_validate").and_then(Value::to_bool_loose).unwrap_or(true);
        if allow != used.role.allow_duplicates || !validates {
            let mut own = clone_without_tasks(&used);
            own.validates = validates;
            own.role = Arc::new(Role {
                is_of_quorate: own.role.is_of_quorate,
                name: used.role.name.clone(),
                collection: used.role.collection,
                path: used.role.path.clone(),
                allow_duplicates: allow,
                collections: used.role.collections.clone(),
                argument_specs: used.role.argument_specs.clone(),
            });
            own.tasks.clone_from(&used.tasks);
            own.dependencies = used.dependencies;
            own.handlers.clone_from(&used.handlers);
            return Ok(Arc::new(own));
        }
        Ok(used)
    }
}

fn clone_without_tasks(role: &RoleUse) -> RoleUse {
    RoleUse {
        role: role.role.clone(),
        span: role.span,
        identity: role.identity,
        keywords: role.keywords.clone(),
        params: role.params.clone(),
        given_vars: role.given_vars.clone(),
        defaults: role.defaults.clone(),
        vars: role.vars.clone(),
        parents: role.parents.clone(),
        tasks: Vec::new(),
        dependencies: 0,
        handlers: Vec::new(),
        public: role.public,
        entry: role.entry.clone(),
        validates: role.validates,
        from_task: role.from_task,
    }
}

pub(super) fn check_role_args(task: &Task, args: &Dict) -> Loaded<()> {
    const KNOWN: [&str; 12] = [
        "rescuable",
        "name",
        "role",
        "tasks_from",
        "vars_from",
        "defaults_from",
        "handlers_from",
        "public",
        "apply",
        "allow_duplicates",
        "rolespec_validate",
        "_raw_params",
    ];
    for key in args.keys().filter_map(Key::as_str) {
        if !KNOWN.contains(&key) {
            return Err(Diag::error(
                "E0125",
                format!("Invalid options for {}: {key}", task.action.name.as_str()),
            )
            .at(task.span)
            .did_you_mean(key, KNOWN));
        }
    }
    Ok(())
}

/// Refuses a role that is inside itself without an end. A condition can end a dynamic include, but not an import.
fn check_depth(name: &str, path: &Path, around: &LoadContext) -> Loaded<()> {
    const MAX_DEPTH: usize = 500;
    const MAX_IMPORTS: usize = 50;
    let imported = around.parents.get(around.running_parents..).unwrap_or_default();
    let repetitions = imported.iter().filter(|parent| parent.role.path == path).count();
    if repetitions > 20 || (repetitions > 0 && imported.len() > MAX_IMPORTS) {
        return Err(Diag::error("E0122", format!("role '{name}' depends on itself")));
    }
    if imported.len() > MAX_IMPORTS {
        let message = format!(
            "role '{name}' is below more than {MAX_IMPORTS} imports and dependencies of roles, which is the limit"
        );
        return Err(Diag::error("E0122", message).help("use `include_role` in the place of one of them"));
    }

    if around.parents.len() >= MAX_DEPTH {
        let message = format!("role '{name}' is included inside {MAX_DEPTH} other roles, which is the limit");
        return Err(
            Diag::error("E0122", message).help("end the repetition with `when`, or use `loop` or `until`")
        );
    }
    around.count_import("E0122")
}
