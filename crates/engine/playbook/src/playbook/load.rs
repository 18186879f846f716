//! Loads playbooks: reads files, follows static imports and roles, and checks all keys.
//!
//! In: paths, and a way to render names before any host is known (`import_*`, role names). Out: [`Play`]s, or all
//! errors that were found. Values stay as written.
//!
//! **Invariant:** loading opens no connections and changes nothing.
//!
//! Not here: conversion to steps, selection by tags (`program`), dynamic includes during a run (they load their files
//! with this module).

use super::actions::takes_free_form;
use super::kv;
use super::model::*;
use crate::diag::Diag;
use crate::os::plain_io;
use crate::settings::release::{Change, Release};
use quorate_value::{Dict, FileId, Key, Span, Str, Value};
use quorate_yaml::Node;
use std::collections::HashMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// What the loader needs from the rest of the program.
pub trait LoaderEnv: Send + Sync {
    /// Decrypts the content of a file if it is encrypted; otherwise, returns it unchanged.
    fn decrypt(&self, path: &Path, bytes: Vec<u8>) -> Result<Vec<u8>, Diag>;

    /// How duplicate keys are handled: `warn`, `error` or `ignore` (`DUPLICATE_YAML_DICT_KEY`).
    fn duplicate_keys(&self) -> String;
    /// How two definitions of one variable are combined.
    fn hash_behaviour(&self) -> quorate_inventory::HashBehaviour;
    /// Renders a name that must be known before any host is, with these variables (nearest first) and the extra
    /// variables.
    fn render_static(&self, value: &Value, vars: &[Arc<Dict>]) -> Result<Value, Diag>;
    /// Resolves a short, old or full name of a module or action to the full name of the one that runs; `None` if it
    /// does not exist.
    fn resolve_action(&self, name: &str, collections: &[String]) -> Option<String>;
    /// The known names of modules and actions, for suggestions.
    fn action_names(&self) -> Vec<String>;
    /// Whether `with_NAME` is valid: the lookup is built in, or exists as a plug-in.
    fn has_lookup(&self, name: &str) -> bool;
    /// Whether an invalid `with_NAME` is an error (`INVALID_TASK_ATTRIBUTE_FAILED`).
    fn unknown_loops_fail(&self) -> bool;
    /// Whether deprecated modules get a warning (`DEPRECATION_WARNINGS`).
    fn warns_of_deprecations(&self) -> bool;
    /// The playbook of the program that a playbook in this folder means by a name such as `quorate.etcd.pgsql`.
    fn built_in_playbook(&self, _name: &str, _dir: &Path) -> Result<Option<PathBuf>, Diag> {
        Ok(None)
    }
    /// The known names of lookups, for suggestions.
    fn lookup_names(&self) -> Vec<&'static str>;
    /// Registers a folder of modules or plug-ins. Called for each such folder of a role or playbook.
    fn add_library(&self, dir: &Path);
    /// Whether a name refers to a module or an action plug-in of the project.
    fn is_own_action(&self, name: &str) -> bool;
    /// Whether the project's release of ansible-core has a change. If the project may expect it, this warns.
    fn meets(&self, change: Change, at: Span) -> bool;
    /// The project's release of ansible-core, if it names one.
    fn release(&self) -> Option<Release>;
    /// The warning that the project may expect a change, although it names no release.
    fn expectation(&self, change: Change) -> Option<String>;
    /// Whether a module in Python runs a task instead of this built-in one, because only that knows its arguments.
    fn installed_takes_over(&self, native: &quorate_module::spec::Spec, args: &Dict) -> bool;
}

/// The folders where roles and collections are searched.
#[derive(Debug, Clone, Default)]
pub struct SearchPaths {
    /// The folder of the first playbook.
    pub playbook_dir: PathBuf,
    /// `roles_path` of the configuration.
    pub roles: Vec<PathBuf>,
    /// The installed collections.
    pub collections: Arc<super::Collections>,
    /// `private_role_vars`: whether only the role itself can use its variables, unless the role is used as public.
    pub private_roles: bool,
}

/// The name of the installed collection that contains a file.
fn collection_of(file: &Path) -> Option<String> {
    let mut parts = file.iter().skip_while(|part| *part != "ansible_collections").skip(1);
    let name = format!("{}.{}", parts.next()?.to_str()?, parts.next()?.to_str()?);
    parts.next().map(|_| name)
}

/// Loads playbooks and roles. Each file is read only once.
pub struct Loader {
    env: Arc<dyn LoaderEnv>,
    paths: SearchPaths,
    files: Mutex<HashMap<OsString, Arc<Node>>>,
    /// Paths of folders without symbolic links, by the original path.
    real_dirs: Mutex<HashMap<OsString, Option<PathBuf>>>,
    /// The files that are encrypted.
    vaulted: Mutex<std::collections::HashSet<FileId>>,
    identities: Mutex<HashMap<String, u32>>,
    warnings: Mutex<Vec<Diag>>,
    /// Errors that did not stop the loading, if all errors are wanted.
    mistakes: Option<Mutex<Vec<Diag>>>,
}

/// The context of the tasks that are being loaded.
#[derive(Clone, Default)]
pub struct LoadContext {
    /// The folder of the file being read.
    pub dir: PathBuf,
    /// The folders in the names by which that file was reached: `b` and `a/b`, if `a/one.yml` has included `b/two.yml`.
    pub via: Arc<[PathBuf]>,
    /// The folder of the playbook that has the play; empty for that of the first playbook.
    pub beside: PathBuf,
    /// The folder of the role that contains the tasks.
    pub role_dir: Option<PathBuf>,
    /// The roles that contain the tasks, outermost first.
    pub parents: Vec<Arc<RoleUse>>,
    /// How many of `parents` were already running when a dynamic include led to these tasks.
    pub running_parents: usize,
    /// Variables that static names can use, nearest first.
    pub vars: Vec<Arc<Dict>>,
    /// Whether these are handlers.
    pub handlers: bool,
    /// Whether a dynamic include within the role has led to these tasks.
    pub is_included: bool,
    /// The `collections` that apply.
    pub collections: Vec<String>,
}

impl LoadContext {
    /// The context of the file that a task includes or imports by this name.
    #[must_use]
    pub fn through(&self, name: &str) -> Self {
        let folder = Path::new(name).parent().unwrap_or(Path::new(""));
        let mut via = vec![folder.to_path_buf()];
        via.extend(self.via.iter().map(|outer| outer.join(folder)));
        via.dedup();
        LoadContext { via: via.into(), ..self.clone() }
    }
}

/// The files of a role that replace its `main` files.
#[derive(Debug, Clone, Default)]
pub struct RoleFrom {
    /// `tasks_from`
    pub tasks: Option<String>,
    /// `vars_from`
    pub vars: Option<String>,
    /// `defaults_from`
    pub defaults: Option<String>,
    /// `handlers_from`
    pub handlers: Option<String>,
}

/// The variables that an entry of `roles:` or of `dependencies:` passes to its role.
#[derive(Debug, Clone, Default)]
pub struct RoleArguments {
    /// Keys beside the role's name.
    pub params: Dict,
    /// `vars`
    pub vars: Dict,
}

/// The keys that a task can have, except for those that all share.
const TASK_KEYS: [&str; 21] = [
    "action",
    "args",
    "async",
    "changed_when",
    "collections",
    "delay",
    "environment",
    "failed_when",
    "local_action",
    "loop",
    "loop_control",
    "module_defaults",
    "name",
    "notify",
    "poll",
    "register",
    "retries",
    "tags",
    "until",
    "vars",
    "when",
];

/// The keys that a play can have, except for those that all share.
const PLAY_KEYS: [&str; 25] = [
    "name",
    "hosts",
    "vars",
    "vars_files",
    "vars_prompt",
    "gather_facts",
    "gather_subset",
    "gather_timeout",
    "fact_path",
    "serial",
    "strategy",
    "order",
    "max_fail_percentage",
    "force_handlers",
    "validate_argspec",
    "pre_tasks",
    "roles",
    "tasks",
    "post_tasks",
    "handlers",
    "tags",
    "environment",
    "module_defaults",
    "collections",
    "user",
];

type Loaded<T> = Result<T, Diag>;

impl Loader {
    /// Creates a loader for one run.
    pub fn new(env: Arc<dyn LoaderEnv>, paths: SearchPaths) -> Self {
        Loader {
            env,
            paths,
            files: Mutex::default(),
            real_dirs: Mutex::default(),
            vaulted: Mutex::default(),
            identities: Mutex::default(),
            warnings: Mutex::default(),
            mistakes: None,
        }
    }

    /// A loader that has read no file yet. With it, a file can be read early, although a task may still change it.
    #[must_use]
    pub fn detached(&self) -> Self {
        Loader::new(self.env.clone(), self.paths.clone())
    }

    /// Makes the loader continue after errors, so that an error in one play, role or task does not hide errors in
    /// others.
    #[must_use]
    pub fn keep_going(mut self) -> Self {
        self.mistakes = Some(Mutex::default());
        self
    }

    /// Returns the errors that were collected, and clears the list.
    pub fn take_mistakes(&self) -> Vec<Diag> {
        let list = self.mistakes.as_ref().map(|list| list.lock().expect("no panic while noting"));
        list.map(|mut list| std::mem::take(&mut *list)).unwrap_or_default()
    }

    /// Records an error if all errors are wanted. Otherwise, returns it to stop the loading.
    fn record_error(&self, result: Loaded<()>) -> Loaded<()> {
        match (result, &self.mistakes) {
            (Err(diag), Some(list)) => {
                list.lock().expect("no panic while noting").push(diag);
                Ok(())
            }
            (result, _) => result,
        }
    }

    /// All YAML files that have been read.
    pub fn files(&self) -> Vec<(PathBuf, Arc<Node>)> {
        let files = self.files.lock().expect("no panic while reading");
        files.iter().map(|(path, node)| (path.into(), node.clone())).collect()
    }

    /// Returns the warnings that were collected, and clears the list.
    pub fn take_warnings(&self) -> Vec<Diag> {
        std::mem::take(&mut self.warnings.lock().expect("no panic while warning"))
    }

    /// The folders where roles and collections are searched.
    pub fn paths(&self) -> &SearchPaths {
        &self.paths
    }

    /// Reads a YAML file, and decrypts it if necessary. Each file is read only once.
    pub fn yaml(&self, path: &Path) -> Loaded<Arc<Node>> {
        if let Some(node) = self.files.lock().expect("no panic while reading").get(path.as_os_str()) {
            return Ok(node.clone());
        }
        let bytes = quorate_value::read(path).map_err(|e| cannot_read(path, &e))?;
        self.parsed(path, bytes)
    }

    /// Reads the first of these files that exists, and returns its path, too. Opening them without a check gives better
    /// errors.
    fn first_existing(
        &self,
        candidates: impl IntoIterator<Item = PathBuf>,
    ) -> Loaded<Option<(Arc<Node>, PathBuf)>> {
        use std::io::ErrorKind::{IsADirectory, NotADirectory, NotFound};
        for path in candidates {
            let known = self.files.lock().expect("no panic while reading").get(path.as_os_str()).cloned();
            if let Some(node) = known {
                return Ok(Some((node, path)));
            }
            match quorate_value::read(&path) {
                Ok(bytes) => return Ok(Some((self.parsed(&path, bytes)?, path))),
                Err(e) if matches!(e.kind(), NotFound | NotADirectory | IsADirectory) => {}
                Err(e) => return Err(cannot_read(&path, &e)),
            }
        }
        Ok(None)
    }

    /// Checks that a YAML file can be decrypted and parsed. It is not kept, since a task may change it before it is needed.
    pub fn check_yaml(&self, path: &Path) -> Loaded<()> {
        let bytes = quorate_value::read(path).map_err(|e| cannot_read(path, &e))?;
        self.document(path, bytes).map(drop)
    }

    /// The document in a file, and whether the file is encrypted.
    fn document(&self, path: &Path, bytes: Vec<u8>) -> Loaded<(quorate_yaml::Document, bool)> {
        let vaulted = bytes.starts_with(b"$ANSIBLE_VAULT");
        let bytes = self.env.decrypt(path, bytes)?;
        let text = String::from_utf8(bytes).map_err(|e| not_utf8(path, e.as_bytes(), vaulted))?;
        // The plain text of an encrypted file is never shown in a diagnostic.
        let shown: Arc<str> = if vaulted { "".into() } else { text.as_str().into() };
        let full = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
        let file = FileId::register(&full, shown);
        if vaulted {
            self.vaulted.lock().expect("no panic while reading").insert(file);
        }
        Ok((quorate_yaml::parse(&text, file).map_err(|e| yaml_diag(&e))?, vaulted))
    }

    fn parsed(&self, path: &Path, bytes: Vec<u8>) -> Loaded<Arc<Node>> {
        let (document, vaulted) = self.document(path, bytes)?;
        for warning in &document.warnings {
            let mut diag = Diag::warning("W0101", warning.to_string()).at(warning.span());
            if let quorate_yaml::YamlWarning::DuplicateKey { key, .. } = warning {
                diag.ansible = Some(format!("Found duplicate mapping key '{key}'."));
                match self.env.duplicate_keys().as_str() {
                    "ignore" => continue,
                    "error" => {
                        diag.severity = crate::diag::Severity::Error;
                        return Err(diag);
                    }
                    _ => {}
                }
            }
            if let Some((span, what)) = warning.related() {
                diag.related.push((span, what.to_owned()));
            }
            self.warn(diag);
        }
        if vaulted {
            // Masks plays, tasks, and the other files of roles. Variables are masked when they are read as such.
            crate::secrets::register_tasks(&document.root.to_value());
        } else {
            crate::secrets::register_written(&document.root);
        }
        let node = Arc::new(document.root);
        self.files.lock().expect("no panic while reading").insert(path.into(), node.clone());
        Ok(node)
    }

    /// Reads a variables file: a mapping, or an empty file.
    pub fn vars_file(&self, path: &Path) -> Loaded<Dict> {
        self.variables_of(path, false)
    }

    /// Reads a file of `vars_files`. It can also contain a list of mappings.
    pub fn play_vars_file(&self, path: &Path) -> Loaded<Dict> {
        self.variables_of(path, true)
    }

    fn variables_of(&self, path: &Path, lists: bool) -> Loaded<Dict> {
        let node = self.yaml(path)?;
        match self.variables(&node) {
            Value::Null => Ok(Dict::new()),
            Value::Dict(entries) => Ok(Arc::unwrap_or_clone(entries)),
            // Later mappings override earlier ones.
            Value::List(items) if lists && items.iter().all(|item| matches!(item, Value::Dict(_))) => {
                let mut all = Dict::new();
                items.iter().filter_map(Value::as_dict).for_each(|entries| all.update(entries));
                Ok(all)
            }
            _ => {
                let mut diag =
                    Diag::error("E0103", format!("{} must contain a mapping of variables", path.display()))
                        .at(node.span)
                        .label(format!("found {}", node.describe()));
                diag.ansible = Some("Invalid variable file contents.".into());
                diag.ansible_help = Some(
                    "Variable files must contain either a dictionary of variables, or a list of dictionaries.",
                );
                Err(diag)
            }
        }
    }

    /// The values of a variables file. If the file is encrypted, all of them are secret.
    fn variables(&self, node: &Node) -> Value {
        let value = node.to_value();
        if !self.vaulted.lock().expect("no panic while reading").contains(&node.span.file) {
            return value;
        }
        crate::secrets::values(&value)
    }

    fn warn(&self, diag: Diag) {
        self.warnings.lock().expect("no panic while warning").push(diag);
    }

    /// Loads a playbook with everything that it imports.
    pub fn playbook(&self, path: &Path) -> Result<Vec<Play>, Vec<Diag>> {
        let (plays, errors) = self.playbook_with_mistakes(path);
        if errors.is_empty() { Ok(plays) } else { Err(errors) }
    }

    /// Like [`Self::playbook`], but if there are errors, also returns the plays that could be loaded.
    pub fn playbook_with_mistakes(&self, path: &Path) -> (Vec<Play>, Vec<Diag>) {
        let mut plays = Vec::new();
        let mut errors = Vec::new();
        self.playbook_into(path, &Keywords::default(), &[], &mut plays, &mut errors, 0);
        errors.extend(self.take_mistakes());
        (plays, errors)
    }

    fn playbook_into(
        &self,
        path: &Path,
        outer: &Keywords,
        outer_vars: &[Arc<Dict>],
        plays: &mut Vec<Play>,
        errors: &mut Vec<Diag>,
        depth: usize,
    ) {
        let node = match self.yaml(path) {
            Ok(node) => node,
            Err(diag) => return errors.push(diag),
        };
        if depth > 100 {
            return errors.push(
                Diag::error(
                    "E0110",
                    format!("{} imports itself, directly or through other files", path.display()),
                )
                .at(node.span),
            );
        }
        let Some(items) = node.as_sequence() else {
            return errors.push(
                Diag::error("E0104", "a playbook must be a list of plays")
                    .at(node.span)
                    .as_ansible(
                        format!(
                            "A playbook must be a list of plays, got a {} instead: {}",
                            python_class(&node.to_value()),
                            absolute(path)
                        ),
                        node.span,
                    )
                    .label(format!("found {}", node.describe()))
                    .help(if is_inventory(&node) {
                        "this looks like an inventory: pass it with -i, and the playbook without -i"
                    } else {
                        "start each play with `- hosts: …`"
                    }),
            );
        };
        if items.is_empty() {
            let message = format!("A playbook must contain at least one play: {}", path.display());
            return errors.push(Diag::error("E0104", message).at(node.span));
        }
        let dir = path.parent().unwrap_or(Path::new("")).to_path_buf();
        self.register_plugins(&dir);
        for item in items {
            let Some(mapping) = item.as_mapping() else {
                errors.push(
                    Diag::error(
                        "E0104",
                        "playbook entries must be either valid plays or 'import_playbook' statements",
                    )
                    .at(item.span)
                    .label(format!("found {}", item.describe())),
                );
                continue;
            };
            let import =
                ["import_playbook", "ansible.builtin.import_playbook", "ansible.legacy.import_playbook"]
                    .iter()
                    .find_map(|key| mapping.entry(key));
            let result = match import {
                Some(entry) => {
                    self.import_playbook(item, &entry.value, &dir, outer, outer_vars, plays, errors, depth)
                }
                None => self.play(item, path, outer, outer_vars).map(|play| plays.push(play)),
            };
            if let Err(diag) = result {
                errors.push(diag);
            }
        }
    }

    #[expect(clippy::too_many_arguments, reason = "it passes on all arguments of `playbook_into`")]
    fn import_playbook(
        &self,
        item: &Node,
        name: &Node,
        dir: &Path,
        outer: &Keywords,
        outer_vars: &[Arc<Dict>],
        plays: &mut Vec<Play>,
        errors: &mut Vec<Diag>,
        depth: usize,
    ) -> Loaded<()> {
        let mut keywords = Keywords::default();
        let mut vars = Dict::new();
        for (key, entry) in item.as_mapping().into_iter().flat_map(quorate_yaml::Mapping::iter) {
            let Some(key) = key.as_str() else { continue };
            match key {
                "name"
                | "import_playbook"
                | "ansible.builtin.import_playbook"
                | "ansible.legacy.import_playbook" => {}
                "vars" => vars = vars_of(&entry.value)?,
                "tags" => keywords.tags = tags_of(&entry.value)?,
                "when" => keywords.when = conditions_of(&entry.value),
                other => {
                    return Err(unknown_key(
                        other,
                        "a PlaybookInclude",
                        &entry.key,
                        &["name", "import_playbook", "vars", "tags", "when"],
                    ));
                }
            }
        }
        let mut all_vars: Vec<Arc<Dict>> = vec![Arc::new(vars)];
        all_vars.extend(outer_vars.iter().cloned());
        let name_value = self.env.render_static(&name.to_value(), &all_vars)?;
        let Some(text) = name_value.as_str() else {
            return Err(Diag::error("E0105", "playbook import parameter must be a string").at(name.span));
        };
        let path =
            if let Some(path) = self.env.built_in_playbook(text, dir).map_err(|diag| diag.at(name.span))? {
                path
            } else if text.matches('.').count() >= 2 && !text.contains('/') {
                self.paths.collections.file(text, "playbooks").unwrap_or_else(|| dir.join(text))
            } else {
                dir.join(text)
            };
        if !path.exists() {
            return Err(missing_file(&path, name.span, "playbook"));
        }
        let path = crate::without_detours(path);
        self.playbook_into(&path, &keywords.inside(outer), &all_vars, plays, errors, depth + 1);
        Ok(())
    }

    /// Registers the folders of plug-ins in a folder. Reading the folder once is faster than a check for each of them.
    fn register_plugins(&self, dir: &Path) {
        let here = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
        for entry in here.read_dir().into_iter().flatten().flatten() {
            let name = entry.file_name();
            if name.to_str().is_some_and(|name| name == "library" || name.ends_with("_plugins")) {
                self.env.add_library(&dir.join(name));
            }
        }
    }

    fn play(&self, node: &Node, file: &Path, outer: &Keywords, outer_vars: &[Arc<Dict>]) -> Loaded<Play> {
        let mapping = node.as_mapping().expect("the caller looked");
        let mut vars = Dict::new();
        let mut keywords = Keywords::default();
        let Some(hosts) = mapping.entry("hosts") else {
            let action = mapping
                .iter()
                .filter_map(|(k, e)| k.as_str().map(|k| (k, e)))
                .find(|(k, _)| !play_keys().contains(k) && self.env.resolve_action(k, &[]).is_some());
            return Err(if let Some((name, entry)) = action {
                Diag::error("E0107", format!("'{name}' is not a valid attribute for a Play"))
                    .at(entry.key.span)
                    .label("this is a task, and a playbook is a list of plays")
                    .help("put it below `tasks:` in a play that has `hosts:`")
            } else {
                let mut diag = Diag::error("E0106", "the field 'hosts' is required but was not set")
                    .at(node.span)
                    .label("this play has no `hosts`");
                diag.ansible = Some("The field 'hosts' is required but was not set.".to_owned());
                diag
            });
        };
        let hosts_value = hosts.value.to_value();
        let empty = match &hosts_value {
            Value::Null => true,
            Value::Str(text) => text.is_empty(),
            Value::List(items) => items.is_empty(),
            _ => false,
        };
        if empty {
            return Err(Diag::error("E0106", "Hosts list cannot be empty. Please check your playbook")
                .at(hosts.key.span)
                .ansible_at(Span::default()));
        }
        let mut play = Play {
            hosts_span: hosts.value.span,
            hash_behaviour: self.env.hash_behaviour(),
            ..Play::of(node.span, file.to_path_buf(), hosts_value)
        };
        // Variables first, since static names below can use them.
        for (key, entry) in mapping.iter() {
            match key.as_str() {
                Some("vars") => vars.update(&self.read_vars(&entry.value, "Play")?),
                Some("collections") => keywords.collections = Some(Arc::new(words_of(&entry.value)?)),
                _ => {}
            }
        }
        // the playbook of a collection finds its roles and modules by their short names
        if let Some(own) = collection_of(file) {
            Arc::make_mut(keywords.collections.get_or_insert_default()).insert(0, own);
        }
        // `vars` of an `import_playbook` override the play's own, and those of the outermost import override all others
        for outer in outer_vars {
            vars.update(outer);
        }
        play.vars = Arc::new(vars);
        let folder = file.parent().unwrap_or(Path::new(""));
        let beside = self.foreign_playbook_dir(folder);
        let mut vars = vec![play.vars.clone()];
        if !beside.as_os_str().is_empty() {
            vars.push(Arc::new(quorate_value::dict! {"playbook_dir" => beside.display().to_string()}));
        }
        let around = LoadContext {
            dir: folder.to_path_buf(),
            beside,
            vars,
            collections: keywords.collections.as_deref().cloned().unwrap_or_default(),
            ..LoadContext::default()
        };
        let mut lists: [(&str, Option<&Node>); 5] =
            [("pre_tasks", None), ("roles", None), ("tasks", None), ("post_tasks", None), ("handlers", None)];
        for (key, entry) in mapping.iter() {
            let Some(key) = key.as_str() else {
                return Err(Diag::error("E0107", "a key of a play must be a string").at(entry.key.span));
            };
            let value = || entry.value.to_value();
            match key {
                "hosts" | "vars" | "collections" => {}
                "name" => play.name = text_of(&entry.value)?,
                "vars_files" => {
                    play.vars_files = match value() {
                        Value::Null => Vec::new(),
                        Value::List(items) => items.to_vec(),
                        other => vec![other],
                    };
                }
                "vars_prompt" => play.vars_prompt = prompts_of(&entry.value)?,
                "gather_facts" => play.gather_facts = Some(value()),
                "gather_subset" => play.gather_subset = Some(value()),
                "gather_timeout" => play.gather_timeout = Some(value()),
                "fact_path" => play.fact_path = Some(value()),
                "serial" => play.serial = list_of(value()),
                "strategy" => play.strategy = Some(value()),
                "order" => play.order = Some(value()),
                "max_fail_percentage" => play.max_fail_percentage = Some(value()),
                "force_handlers" => play.force_handlers = Some(value()),
                "validate_argspec" => play.validate_argspec = Some(value()),
                "user" if mapping.entry("remote_user").is_some() => {
                    return Err(Diag::error(
                        "E0107",
                        "both 'user' and 'remote_user' are set for this play. The use of 'user' is deprecated, and should be removed",
                    )
                    .at(entry.key.span));
                }
                "user" => keywords.set(InheritedKeyword::RemoteUser, value()),
                "pre_tasks" | "roles" | "tasks" | "post_tasks" | "handlers" => {
                    if let Some(slot) = lists.iter_mut().find(|(name, _)| *name == key) {
                        slot.1 = Some(&entry.value);
                    }
                }
                other => {
                    let known = !matches!(other, "when" | "notify" | "delegate_to" | "delegate_facts");
                    let read = match known.then(|| self.keyword(&mut keywords, other, &entry.value)) {
                        Some(Ok(true)) => Ok(()),
                        Some(Err(diag)) => Err(diag),
                        _ => Err(unknown_key(other, "a Play", &entry.key, &play_keys())),
                    };
                    self.record_error(read)?;
                }
            }
        }
        play.keywords = keywords.inside(outer);
        for (name, node) in lists {
            let Some(node) = node else { continue };
            let around = LoadContext { handlers: name == "handlers", ..around.clone() };
            let here = |diag: Diag| if diag.span == node.span { diag.ansible_at(play.span) } else { diag };
            match name {
                "pre_tasks" => play.pre_tasks = self.entries(node, &around, name).map_err(here)?,
                "tasks" => play.tasks = self.entries(node, &around, name).map_err(here)?,
                "post_tasks" => play.post_tasks = self.entries(node, &around, name).map_err(here)?,
                "handlers" => play.handlers = self.entries(node, &around, name).map_err(here)?,
                _ => play.roles = self.play_roles(node, &around)?,
            }
        }
        Ok(play)
    }

    fn play_roles(&self, node: &Node, around: &LoadContext) -> Loaded<Vec<TaskEntry>> {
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

    /// The absolute path of a playbook's folder, or an empty path for the first playbook: the value for
    /// [`LoadContext::similar_files`].
    pub fn foreign_playbook_dir(&self, folder: &Path) -> PathBuf {
        let full = crate::whole_folder(folder);
        if full == self.paths.playbook_dir { PathBuf::new() } else { full }
    }

    /// The folder of the playbook that contains these tasks.
    fn beside<'a>(&'a self, around: &'a LoadContext) -> &'a Path {
        if around.beside.as_os_str().is_empty() { &self.paths.playbook_dir } else { &around.beside }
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
        let meta_value = meta.as_ref().map(|node| node.to_value()).unwrap_or_default();
        let mut specs =
            meta_value.get("argument_specs").and_then(Value::as_dict).cloned().unwrap_or_default();
        if let Some((node, _)) = self.role_part(&path, "meta", Some("argument_specs"))?
            && let Some(found) = node.to_value().get("argument_specs").and_then(Value::as_dict)
        {
            specs = found.clone();
        }
        let collections = meta.as_ref().and_then(|node| node.get("collections")).map(words_of).transpose()?;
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
            is_of_quorate: meta_value.get("galaxy_info").and_then(|info| info.get("author")?.as_str())
                == Some("The Quorate project"),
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

    /// Reads one of the shared keywords, and checks the groups of `module_defaults`; false if the key is not one.
    fn keyword(&self, keywords: &mut Keywords, key: &str, node: &Node) -> Loaded<bool> {
        let is_keyword = read_keyword(keywords, key, node)?;
        if key == "module_defaults" {
            let names = keywords.module_defaults.iter().filter_map(Value::as_dict).flat_map(Dict::keys);
            for group in names.filter_map(|name| name.as_str()?.strip_prefix("group/")) {
                self.group(group, node.span)?;
            }
        }
        Ok(is_keyword)
    }

    /// The modules in a group of `module_defaults`.
    pub fn group(&self, name: &str, span: Span) -> Loaded<Arc<std::collections::BTreeSet<String>>> {
        self.paths.collections.group(name).ok_or_else(|| {
            let owner = if name.contains('.') { "" } else { "ansible.builtin." };
            let text = format!("could not resolve the module_defaults group {owner}{name}");
            Diag::error("E0140", text.clone())
                .at(span)
                .help("install the collection, and use a name from `action_groups` in its meta/runtime.yml")
                .as_ansible(format!("Error loading module_defaults: {text}"), Span::default())
        })
    }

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
        if around.vars.len() > 200 {
            return Err(Diag::error(
                "E0134",
                format!("{} imports itself, directly or through other files", path.display()),
            )
            .at(task.span));
        }
        self.task_file(&path, &LoadContext { vars, ..around.through(name.trim()) })
    }

    fn import_role(&self, task: &Task, around: &LoadContext) -> Loaded<Arc<RoleUse>> {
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

    /// The full name of a module; `None` if it does not exist.
    pub fn resolve_action(&self, name: &str, collections: &[String]) -> Option<String> {
        self.env.resolve_action(name, collections)
    }

    /// Whether a name refers to a module or an action plug-in of the project, even if there is a built-in one.
    pub fn is_own_action(&self, name: &str) -> bool {
        self.env.is_own_action(name)
    }

    /// See [`LoaderEnv::release`].
    pub fn release(&self) -> Option<Release> {
        self.env.release()
    }

    /// See [`LoaderEnv::expectation`].
    pub fn expectation(&self, change: Change) -> Option<String> {
        self.env.expectation(change)
    }

    /// See [`LoaderEnv::installed_takes_over`].
    pub fn installed_takes_over(&self, native: &quorate_module::spec::Spec, args: &Dict) -> bool {
        self.env.installed_takes_over(native, args)
    }

    /// Reads `vars:` of a play, block or task, and warns of reserved names.
    fn read_vars(&self, node: &Node, of: &str) -> Loaded<Dict> {
        let vars = vars_of(node).map_err(|diag| match diag.code {
            "E0150" => {
                diag.as_ansible(format!("Vars in a {of} must be specified as a dictionary."), node.span)
            }
            _ => diag,
        })?;
        let maps = node.as_sequence().unwrap_or_else(|| std::slice::from_ref(node));
        for entry in maps.iter().filter_map(Node::as_mapping).flat_map(quorate_yaml::Mapping::iter) {
            // Tasks and blocks have no variables with these two names.
            let dropped = |name: &str| of != "Play" && matches!(name, "tags" | "when");
            if let Some(name) = entry.0.as_str().filter(|name| is_reserved(name) && !dropped(name)) {
                let text = format!("Found variable using reserved name '{name}'.");
                self.warn(Diag::warning("W0103", text).at(entry.1.key.span));
            }
        }
        Ok(vars)
    }

    /// Loads a task.
    pub fn task(&self, node: &Node, around: &LoadContext) -> Loaded<Arc<Task>> {
        let mapping = node.as_mapping().expect("the caller looked");
        // Created inside the `Arc`: a task is large, and moving it there later would be slow.
        let mut made = Arc::new(Task::plain("", "", Dict::new(), node.span));
        let task = Arc::get_mut(&mut made).expect("nobody else has it yet");
        task.via.clone_from(&around.via);
        let mut candidates: Vec<(&str, &quorate_yaml::MappingEntry)> = Vec::new();
        let (mut extra_args, mut no_lookup) = (None, None);
        for (key, entry) in mapping.iter() {
            let Some(key) = key.as_str() else {
                return Err(Diag::error("E0107", "a key of a task must be a string").at(entry.key.span));
            };
            let value = || entry.value.to_value();
            match key {
                "name" => {
                    task.name = text_of(&entry.value)
                        .map_err(|diag| invalid_name_type(diag, &entry.value, node.span))?;
                }
                "vars" => task.vars = Arc::new(self.read_vars(&entry.value, "Task")?),
                "args" => extra_args = Some(&entry.value),
                "loop" => {
                    self.check_single_loop(task, entry)?;
                    task.looped = Some(Loop {
                        lookup: None,
                        items: value(),
                        span: entry.key.span,
                        place: entry.value.span,
                    });
                }
                "loop_control" => task.loop_control = Arc::new(loop_control_of(&entry.value)?),
                "register" => task.register = Some(value()),
                "until" => task.until = conditions_of(&entry.value),
                "retries" => task.retries = Some(value()),
                "delay" => task.delay = Some(value()),
                "async" => task.async_seconds = Some(value()),
                "poll" => task.poll = Some(value()),
                "changed_when" => task.changed_when = Some(conditions_of(&entry.value)),
                "failed_when" => task.failed_when = Some(conditions_of(&entry.value)),
                "listen" => task.listen = list_of(value()),
                "action" | "local_action" => candidates.push((key, entry)),
                _ if key.starts_with("with_") => {
                    if !self.env.has_lookup(&key["with_".len()..]) {
                        no_lookup.get_or_insert((key, entry));
                        continue;
                    }
                    self.check_single_loop(task, entry)?;
                    let lookup = Some(key["with_".len()..].to_owned());
                    task.looped =
                        Some(Loop { lookup, items: value(), span: entry.key.span, place: entry.value.span });
                }
                _ => {
                    if !self.keyword(&mut task.keywords, key, &entry.value)? {
                        candidates.push((key, entry));
                    }
                }
            }
        }
        if !task.listen.is_empty() && !around.handlers {
            return Err(Diag::error("E0135", "'listen' is not a valid attribute for a Task")
                .at(mapping.entry("listen").map_or(node.span, |e| e.key.span))
                .help("`listen` is only valid for handlers"));
        }
        let own = task.keywords.collections.clone();
        let collections = own.as_deref().unwrap_or(&around.collections);
        let (key, entry) = self.pick_action(node, candidates, collections)?;
        let key = self.in_place_of_include(key, node, &entry.value).unwrap_or(key);
        // An unknown module is reported before errors in its arguments.
        let direct = !matches!(key, "action" | "local_action") && !key.contains("{{");
        let named = if direct { self.env.resolve_action(key, collections) } else { None };
        if direct && named.is_none() {
            let typed = match entry.value.to_value() {
                Value::Null | Value::Str(_) | Value::Dict(_) => None,
                _ => Some(unexpected_type(&entry.value)),
            };
            let unknown = self.unknown_action(key, collections, entry.key.span, node.span);
            return Err(match typed {
                Some(text) => unknown.as_ansible(text, node.span),
                None => unknown,
            });
        }
        self.read_action(task, key, entry)?;
        if let Some(extra) = extra_args {
            merge_args(task, extra)?;
        }
        let name = task.action.name.clone();
        let given = task.action.args.as_dict().into_iter().flat_map(Dict::keys);
        if let Some(own) = given.filter_map(Key::as_str).find(|key| key.starts_with("_ansible_")) {
            let text = format!(
                "Invalid parameter specified beginning with keyword '_ansible_' for action '{}': '{own}'. The prefix '_ansible_' is reserved for internal use only.",
                name.as_str()
            );
            return Err(Diag::error("E0145", text).at(node.span));
        }
        task.action.written = name.clone();
        let named = named.filter(|_| name.as_str() == key);
        match named.or_else(|| self.env.resolve_action(&name, collections)) {
            Some(resolved) => task.action.name = Str::new(&resolved).at(name.span()),
            None if name.contains("{{") => {}
            None => return Err(self.unknown_action(&name, collections, entry.key.span, node.span)),
        }
        if let Some(text) = self
            .paths
            .collections
            .deprecation(&name, collections)
            .filter(|_| self.env.warns_of_deprecations())
        {
            self.warn(Diag::warning("W0140", text).at(name.span()));
        }
        // Errors in the action are reported before errors in the loop.
        if let Some((key, entry)) = no_lookup.filter(|_| !self.env.unknown_loops_fail()) {
            let text = format!("Ignoring invalid attribute: {key}");
            self.warn(Diag::warning("W0101", text).at(entry.key.span));
        } else if let Some((key, entry)) = no_lookup {
            let loops: Vec<String> =
                self.env.lookup_names().iter().map(|name| format!("with_{name}")).collect();
            let known: Vec<&str> = loops.iter().map(String::as_str).chain(task_keys()).collect();
            let text = format!(
                "'{key}' is not a valid attribute for a Task\nThis error can be suppressed as a warning using the \"invalid_task_attribute_failed\" configuration"
            );
            return Err(unknown_key(key, "a Task", &entry.key, &known).as_ansible(text, entry.key.span));
        }
        if let Some(register) = &task.register {
            check_register(register, mapping.entry("register").map_or(node.span, |e| e.value.span))?;
        }
        task.find_own_result_use();
        let short = short_name(&task.action.name);
        let lacks = |names: &[&str]| {
            let args = task.action.args.as_dict();
            args.is_some_and(|args| !names.iter().any(|name| args.contains_key(name)))
        };
        match short {
            "include_role" if lacks(&["name", "role", "_variable_params"]) => {
                Err(Diag::error("E0124", "'name' is a required field for include_role.").at(node.span))
            }
            "include_tasks" if lacks(&["_raw_params", "file", "_variable_params"]) => {
                Err(Diag::error("E0133", "No file specified for include_tasks").at(node.span))
            }
            "include_role" | "import_role" => {
                let args = task.action.args.as_dict().cloned().unwrap_or_default();
                check_role_args(task, &args).map(|()| made)
            }
            _ => Ok(made),
        }
    }

    fn check_single_loop(&self, task: &Task, entry: &quorate_yaml::MappingEntry) -> Loaded<()> {
        match &task.looped {
            None => Ok(()),
            Some(first) => {
                let name = entry.key.as_str().unwrap_or_default();
                let mut diag = Diag::error("E0137", "duplicate loop in task").at(entry.key.span).as_ansible(
                    format!("duplicate loop in task: {}", name.strip_prefix("with_").unwrap_or(name)),
                    task.span,
                );
                diag.related.push((first.span, "the other loop".into()));
                Err(diag)
            }
        }
    }

    fn pick_action<'n>(
        &self,
        node: &Node,
        candidates: Vec<(&'n str, &'n quorate_yaml::MappingEntry)>,
        collections: &[String],
    ) -> Loaded<(&'n str, &'n quorate_yaml::MappingEntry)> {
        let known = |key: &str| {
            matches!(key, "action" | "local_action") || self.env.resolve_action(key, collections).is_some()
        };
        match candidates.as_slice() {
            [] => Err(Diag::error("E0138", "no module/action detected in task.")
                .at(node.span)
                .label("this task has no module")),
            [one] => Ok(*one),
            many => {
                let actions: Vec<_> = many.iter().filter(|(key, _)| known(key)).collect();
                match actions.as_slice() {
                    [] => Err(self.unknown_action(many[0].0, collections, many[0].1.key.span, node.span)),
                    [action] => {
                        let (key, entry) =
                            many.iter().find(|(key, _)| *key != action.0).expect("several candidates");
                        let conflict = format!("conflicting action statements: {}, {}", many[0].0, many[1].0);
                        Err(unknown_key(key, "a Task", &entry.key, &task_keys())
                            .as_ansible(conflict, node.span))
                    }
                    [first, second, ..] => {
                        let mut diag = Diag::error(
                            "E0139",
                            format!("conflicting action statements: {}, {}", first.0, second.0),
                        )
                        .at(second.1.key.span)
                        .ansible_at(node.span)
                        .label("a task can have only one module");
                        diag.related.push((first.1.key.span, "the other module".into()));
                        Err(diag)
                    }
                }
            }
        }
    }

    /// The action that does what `include` did in the project's release.
    fn in_place_of_include(&self, key: &str, task: &Node, file: &Node) -> Option<&'static str> {
        if short_name(key) != "include" || !self.env.release()?.has(Change::Include) {
            return None;
        }
        let mut keys = task.as_mapping()?.iter().filter_map(|(key, _)| key.as_str());
        let is_dynamic = keys.any(|key| key == "loop" || key.starts_with("with_"))
            || file.as_text().is_none_or(Str::is_template);
        Some(if is_dynamic { "ansible.builtin.include_tasks" } else { "ansible.builtin.import_tasks" })
    }

    fn unknown_action(&self, name: &str, collections: &[String], span: Span, task: Span) -> Diag {
        if short_name(name) == "include" {
            return Diag::error("E0157", "`include` is no longer a module")
                .at(span)
                .help("write `include_tasks` (read during the run) or `import_tasks` (read before the run), or set `ansible_release = 2.15` under [quorate] in ansible.cfg")
                .as_ansible("The 'ansible.builtin.include' action plugin has been removed. Use include_tasks or import_tasks instead. This feature was removed from ansible-core in a release after 2023-05-16.", task);
        }
        if let Some(text) = self.paths.collections.removal(name, collections) {
            return Diag::error("E0140", text).at(span).ansible_at(task);
        }
        let mut known = self.env.action_names();
        known.extend(task_keys().iter().map(|key| (*key).to_owned()));
        Diag::error(
            "E0140",
            format!("couldn't resolve module/action '{name}'. This often indicates a misspelling, missing collection, or incorrect module path."),
        )
        .at(span)
        .ansible_at(task)
        .did_you_mean(name, known)
    }

    fn read_action(&self, task: &mut Task, key: &str, entry: &quorate_yaml::MappingEntry) -> Loaded<()> {
        let value = entry.value.to_value();
        if key == "local_action" {
            task.keywords.set(InheritedKeyword::DelegateTo, Value::from("localhost"));
        }
        if key == "action" || key == "local_action" {
            match value {
                Value::Str(text) => {
                    let (name, rest) = split_action(text.as_str().trim());
                    task.action.name = with_marks(&text, name).at(entry.value.span);
                    let rest = with_marks(&text, rest.trim());
                    task.action.args = self
                        .free_args(name, &rest, entry.value.span)
                        .map_err(|diag| diag.ansible_at(task.span))?;
                }
                Value::Dict(entries) => {
                    let mut args = Arc::unwrap_or_clone(entries);
                    if let Some(inner) = args.get("args").and_then(Value::as_dict).cloned() {
                        args.remove("args");
                        args.update(&inner);
                    }
                    let Some(name) = args.remove("module").and_then(|v| v.as_text().cloned()) else {
                        return Err(
                            Diag::error("E0138", "no module/action detected in task.").at(entry.value.span)
                        );
                    };
                    let (module, rest) = split_action(name.as_str().trim());
                    task.action.name = with_marks(&name, module).at(entry.value.span);
                    if rest.is_empty() {
                        task.action.args = Value::dict(args);
                    } else {
                        let mut parsed =
                            self.free_args(module, &with_marks(&name, rest.trim()), entry.value.span)?;
                        if let Value::Dict(parsed) = &mut parsed {
                            Arc::make_mut(parsed).update(&args);
                        }
                        task.action.args = parsed;
                    }
                }
                _ => {
                    return Err(Diag::error("E0141", "unexpected parameter type in action")
                        .at(entry.value.span)
                        .as_ansible(unexpected_type(&entry.value), task.span)
                        .label(format!("found {}", entry.value.describe())));
                }
            }
            return Ok(());
        }
        task.action.name = Str::new(key).at(entry.key.span);
        task.action.args = match value {
            Value::Null => Value::dict(Dict::new()),
            Value::Dict(entries) => Value::Dict(entries),
            Value::Str(text) => {
                self.free_args(key, &text, entry.value.span).map_err(|diag| diag.ansible_at(task.span))?
            }
            Value::List(items) if takes_free_form(key) => {
                Value::from(quorate_value::dict! {"_raw_params" => Value::List(items)})
            }
            Value::Bool(_) | Value::Int(_) | Value::Float(_) | Value::Big(_) if takes_free_form(key) => {
                let text = entry.value.as_scalar().map(|s| s.text().to_owned()).unwrap_or_default();
                Value::from(
                    quorate_value::dict! {"_raw_params" => Value::Str(Str::written(&text, entry.value.span))},
                )
            }
            _ => {
                return Err(Diag::error(
                    "E0141",
                    format!("unexpected parameter type in action: {}", entry.value.describe()),
                )
                .at(entry.value.span)
                .as_ansible(unexpected_type(&entry.value), task.span)
                .help(format!("write the arguments of `{key}` as a mapping")));
            }
        };
        Ok(())
    }

    /// Creates a task from the command line: a module, and its arguments as one value.
    pub fn adhoc(&self, module: &str, args: Value, span: Span) -> Loaded<Task> {
        let mut task = Task::plain("", module, Dict::new(), span);
        task.action.args = match args {
            Value::Str(text) if text.is_empty() => Value::dict(Dict::new()),
            Value::Str(text) => self.free_args(module, &text, span)?,
            other => other,
        };
        match self.env.resolve_action(module, &[]) {
            Some(resolved) => task.action.name = Str::new(&resolved).at(span),
            None => return Err(self.unknown_action(module, &[], span, span)),
        }
        Ok(task)
    }

    fn free_args(&self, module: &str, text: &Str, span: Span) -> Loaded<Value> {
        let raw = takes_free_form(module);
        if !raw && is_one_template(text) {
            // One variable with all arguments: `module: "{{ args }}"`.
            return Ok(Value::Str(text.clone()));
        }
        let args = kv::parse_kv(text, is_shell_like(module)).map_err(|e| {
            // The message contains the arguments.
            let shown = crate::secrets::value_at(span, text.to_string());
            let message = e.to_string().replace(text.as_str(), &shown);
            Diag::error("E0142", message.as_str())
                .at(span)
                .as_ansible(format!("Error loading tasks: {message}"), span)
                .help("quote the whole value, or write the arguments as a mapping")
        })?;
        crate::secrets::register_named(&args);
        Ok(Value::dict(args))
    }
}

/// A part of `text`, with the marks of `text`.
fn with_marks(text: &Str, part: &str) -> Str {
    let out = Str::new(part).at(text.span());
    let out = if text.is_trusted() { out.trusted() } else { out };
    if text.is_secret() { out.secret() } else { out }
}

/// Splits a text into the module and the rest. Blanks inside a template do not separate them.
fn split_action(text: &str) -> (&str, &str) {
    let mut depth = 0usize;
    for (at, c) in text.char_indices() {
        let rest = &text[at..];
        if rest.starts_with("{{") {
            depth += 1;
        } else if rest.starts_with("}}") {
            depth = depth.saturating_sub(1);
        } else if c.is_whitespace() && depth == 0 {
            return (&text[..at], &text[at..]);
        }
    }
    (text, "")
}

/// Whether the text of a module is a command line, not a list of pairs.
fn is_shell_like(module: &str) -> bool {
    matches!(short_name(module), "command" | "shell" | "script" | "raw" | "win_command" | "win_shell")
}

/// Ansible's message for a task file that does not contain a list.
pub const NO_TASKS: &str = "included task files must contain a list of tasks";

/// Whether a text is one template and nothing else: `"{{ args }}"` replaces all arguments.
pub fn is_one_template(text: &str) -> bool {
    let text = text.trim();
    text.starts_with("{{") && text.ends_with("}}") && !text[2..].contains("{{")
}

/// `ansible.builtin.copy` and `ansible.legacy.copy` are `copy`; other collections keep their names.
pub fn short_name(name: &str) -> &str {
    name.strip_prefix("ansible.builtin.").or_else(|| name.strip_prefix("ansible.legacy.")).unwrap_or(name)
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

/// `register` is a name, or a mapping of names to expressions.
fn check_register(register: &Value, span: Span) -> Loaded<()> {
    let invalid = |name: &Value| {
        let kind = if matches!(name, Value::Str(_)) {
            String::new()
        } else {
            format!(" of type '{}'", name.type_name())
        };
        let text = format!(
            "Invalid 'register' specified: Invalid variable name '{}'{kind}.",
            quorate_value::str_of(name)
        );
        Err(Diag::error("E0136", text)
            .help("Variable names must be strings starting with a letter or underscore character, and contain only letters, numbers and underscores.")
            .at(span))
    };
    let Value::Dict(projections) = register else {
        let is_name = register.as_str().is_some_and(|name| is_identifier(name) || name.contains("{{"));
        return if is_name { Ok(()) } else { invalid(register) };
    };
    for (name, expression) in projections.iter() {
        if !name.as_str().is_some_and(is_identifier) {
            return invalid(&name.to_value());
        }
        if !expression.as_text().is_some_and(|text| text.is_trusted() && !text.trim_start().starts_with("{{"))
        {
            return Err(Diag::error(
                "E0136",
                format!("`{}` in `register` must be an expression", name.json_text()),
            )
            .help("write it as text, without `{{ }}`: `_task.result.stdout`")
            .at(super::span_of(expression, span)));
        }
    }
    Ok(())
}

fn check_role_args(task: &Task, args: &Dict) -> Loaded<()> {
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

/// All keys that a task can have, except for its module.
pub fn task_keys() -> Vec<&'static str> {
    let mut keys = TASK_KEYS.to_vec();
    keys.extend(InheritedKeyword::ALL.iter().map(|(_, name)| *name));
    keys
}

/// All keys that a play can have: its own, and the keywords that its tasks inherit.
pub fn play_keys() -> Vec<&'static str> {
    let inherited = InheritedKeyword::ALL
        .iter()
        .filter(|(kw, _)| !matches!(kw, InheritedKeyword::DelegateTo | InheritedKeyword::DelegateFacts));
    let mut keys = PLAY_KEYS.to_vec();
    keys.extend(inherited.map(|(_, name)| *name));
    keys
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

fn unknown_key(key: &str, of: &str, node: &Node, known: &[&str]) -> Diag {
    let known: Vec<&str> =
        known.iter().copied().chain(InheritedKeyword::ALL.iter().map(|(_, n)| *n)).collect();
    Diag::error("E0107", format!("'{key}' is not a valid attribute for {of}"))
        .at(node.span)
        .did_you_mean(key, known)
}

/// Reads one of the shared keywords; false if the key is not one.
fn read_keyword(keywords: &mut Keywords, key: &str, node: &Node) -> Loaded<bool> {
    if let Some(kw) = InheritedKeyword::named(key) {
        let value = node.to_value();
        if !value.is_null() {
            keywords.set(kw, value);
        }
        return Ok(true);
    }
    match key {
        "tags" => keywords.tags = tags_of(node)?,
        "when" => keywords.when = conditions_of(node),
        "environment" => keywords.environment = list_of(node.to_value()),
        "module_defaults" => keywords.module_defaults = list_of(node.to_value()),
        "notify" => keywords.notify = list_of(node.to_value()),
        "collections" => keywords.collections = Some(Arc::new(words_of(node)?)),
        _ => return Ok(false),
    }
    Ok(true)
}

fn sequence<'n>(node: &'n Node, what: &str) -> Loaded<&'n [Node]> {
    if node.is_null() {
        return Ok(&[]);
    }
    node.as_sequence().ok_or_else(|| {
        let mut diag = Diag::error("E0130", format!("`{what}` must be a list"))
            .at(node.span)
            .label(format!("found {}", node.describe()));
        let value = node.to_value();
        diag.ansible = Some(format!(
            "A malformed block was encountered while loading {what}: {} should be a list or None but is {}",
            quorate_value::str_of(&value),
            python_class(&value)
        ));
        diag
    })
}

fn vars_of(node: &Node) -> Loaded<Dict> {
    let mut vars = Dict::new();
    let maps: Vec<&Node> = match node.as_sequence() {
        Some(items) => items.iter().collect(),
        None => vec![node],
    };
    for map in maps.into_iter().filter(|node| !node.is_null()) {
        let Some(mapping) = map.as_mapping() else {
            return Err(Diag::error(
                "E0150",
                "Vars in a playbook must be specified as a dictionary, or a list of dictionaries",
            )
            .at(map.span)
            .label(format!("found {}", map.describe())));
        };
        for (key, entry) in mapping.iter() {
            match key.as_str() {
                Some(name) if is_identifier(name) => {
                    vars.insert(name, entry.value.to_value());
                }
                _ => {
                    let shown = entry.key.as_scalar().map(|s| s.text().to_owned()).unwrap_or_default();
                    return Err(Diag::error(
                        "E0151",
                        format!("Invalid variable name in vars specified: '{shown}'"),
                    )
                    .at(entry.key.span)
                    .label("letters, digits and underscores, not starting with a digit"));
                }
            }
        }
    }
    Ok(vars)
}

/// Refuses a role that is inside itself without an end. A condition can end a dynamic include, but not an import.
fn check_depth(name: &str, path: &Path, around: &LoadContext) -> Loaded<()> {
    const MAX_DEPTH: usize = 500;
    let imported = around.parents.get(around.running_parents..).unwrap_or_default();
    if imported.len() > 50 || imported.iter().filter(|parent| parent.role.path == path).count() > 20 {
        return Err(Diag::error("E0122", format!("role '{name}' depends on itself")));
    }

    if around.parents.len() >= MAX_DEPTH {
        let message = format!("role '{name}' is included inside {MAX_DEPTH} other roles, which is the limit");
        return Err(
            Diag::error("E0122", message).help("end the repetition with `when`, or use `loop` or `until`")
        );
    }
    Ok(())
}

/// Whether a name is that of a keyword of plays and tasks, or of a function in templates. A variable with this name
/// hides it, or is hidden by it.
pub fn is_reserved(name: &str) -> bool {
    const FUNCTIONS: [&str; 12] = [
        "cycler",
        "dict",
        "joiner",
        "lipsum",
        "lookup",
        "namespace",
        "now",
        "omit",
        "q",
        "query",
        "range",
        "undef",
    ];
    let keyword =
        TASK_KEYS.contains(&name) || PLAY_KEYS.contains(&name) || InheritedKeyword::named(name).is_some();
    // As in Ansible, these are not reserved.
    (keyword && !matches!(name, "vars" | "gather_subset" | "user"))
        || matches!(name, "block" | "rescue" | "always" | "with_")
        || FUNCTIONS.contains(&name)
}

/// Whether a name is valid for a variable: an identifier that has no fixed meaning in templates.
pub fn is_identifier(name: &str) -> bool {
    // Words with a fixed meaning in templates.
    const VALUES: [&str; 7] = ["true", "false", "none", "True", "False", "None", "not"];
    let mut chars = name.chars();
    chars.next().is_some_and(|c| c.is_ascii_alphabetic() || c == '_')
        && chars.all(|c| c.is_ascii_alphanumeric() || c == '_')
        && !VALUES.contains(&name)
}

fn text_of(node: &Node) -> Loaded<Option<Str>> {
    match node.to_value() {
        Value::Null => Ok(None),
        Value::Str(text) => Ok(Some(text)),
        Value::List(_) | Value::Dict(_) => Err(Diag::error("E0152", "a name must be a string").at(node.span)),
        // YAML reads these as booleans: `name: No` gives no name, and `name: Yes` gives `True`.
        Value::Bool(true) => Ok(Some(Str::written("True", node.span))),
        Value::Int(number) if number != 0 => Ok(node.as_scalar().map(|s| Str::written(s.text(), node.span))),
        _ => Ok(None),
    }
}

fn tags_of(node: &Node) -> Loaded<Vec<Str>> {
    let mut tags = Vec::new();
    for item in list_of(node.to_value()) {
        match item {
            Value::Str(text) if text.is_template() => tags.push(text),
            Value::Str(text) => {
                tags.extend(text.split(',').map(|t| with_marks(&text, t.trim())).filter(|t| !t.is_empty()));
            }
            Value::Int(number) => tags.push(Str::from(number.to_string())),
            other => {
                return Err(Diag::error(
                    "E0153",
                    format!("tags must be specified as a list of strings, found {}", other.type_name()),
                )
                .at(node.span)
                .as_ansible("tags must be specified as a list", node.span));
            }
        }
    }
    Ok(tags)
}

fn conditions_of(node: &Node) -> Vec<Value> {
    list_of(node.to_value())
}

fn list_of(value: Value) -> Vec<Value> {
    match value {
        Value::Null => Vec::new(),
        Value::List(items) => Arc::unwrap_or_clone(items),
        one => vec![one],
    }
}

fn words_of(node: &Node) -> Loaded<Vec<String>> {
    list_of(node.to_value())
        .into_iter()
        .map(|value| match value {
            Value::Str(text) => Ok(text.as_str().to_owned()),
            other => {
                Err(Diag::error("E0154", format!("expected a list of names, found {}", other.type_name()))
                    .at(node.span))
            }
        })
        .collect()
}

fn loop_control_of(node: &Node) -> Loaded<LoopControl> {
    const KEYS: [&str; 7] =
        ["loop_var", "index_var", "label", "pause", "extended", "extended_allitems", "break_when"];
    let mut control = LoopControl::default();
    let Some(mapping) = node.as_mapping() else {
        return Err(Diag::error("E0155", "the `loop_control` value must be specified as a dictionary and cannot be a variable itself (though it can contain variables)").at(node.span));
    };
    for (key, entry) in mapping.iter() {
        let value = entry.value.to_value();
        match key.as_str().unwrap_or_default() {
            "loop_var" => control.loop_var = value,
            "index_var" => control.index_var = Some(value),
            "label" => control.label = Some(value),
            "pause" => control.pause = Some(value),
            "extended" => control.extended = Some(value),
            "extended_allitems" => control.extended_allitems = Some(value),
            "break_when" => control.break_when = list_of(value),
            other => return Err(unknown_key(other, "a LoopControl", &entry.key, &KEYS)),
        }
    }
    Ok(control)
}

fn prompts_of(node: &Node) -> Loaded<Vec<VarsPrompt>> {
    let mut prompts = Vec::new();
    for item in sequence(node, "vars_prompt")? {
        let Some(mapping) = item.as_mapping() else {
            return Err(Diag::error(
                "E0156",
                "Invalid vars_prompt data structure, expected a list of mappings",
            )
            .at(item.span));
        };
        let text = |key: &str| mapping.get(key).and_then(Node::as_str).map(str::to_owned);
        let flag = |key: &str, otherwise: bool| {
            mapping.get(key).and_then(|n| n.to_value().to_bool_loose()).unwrap_or(otherwise)
        };
        let Some(name) = mapping.get("name").and_then(Node::as_text) else {
            return Err(Diag::error("E0156", "Invalid vars_prompt data structure, missing 'name' key")
                .at(item.span)
                .ansible_at(node.span));
        };
        for (key, entry) in mapping.iter() {
            const KEYS: [&str; 9] =
                ["name", "prompt", "default", "private", "confirm", "encrypt", "salt_size", "salt", "unsafe"];
            let key = key.as_str().unwrap_or_default();
            if !KEYS.contains(&key) {
                return Err(unknown_key(key, "vars_prompt", &entry.key, &KEYS));
            }
        }
        prompts.push(VarsPrompt {
            name: name.clone(),
            prompt: mapping.get("prompt").and_then(Node::as_text).cloned(),
            default: mapping.get("default").map(Node::to_value).filter(|v| !v.is_null()),
            private: flag("private", true),
            confirm: flag("confirm", false),
            encrypt: text("encrypt"),
            salt: text("salt"),
            salt_size: mapping.get("salt_size").and_then(|n| n.to_value().as_int()),
            unsafe_text: flag("unsafe", false),
        });
    }
    Ok(prompts)
}

fn merge_args(task: &mut Task, node: &Node) -> Loaded<()> {
    match (node.to_value(), &mut task.action.args) {
        (Value::Null, _) => {}
        (Value::Dict(extra), Value::Dict(args)) => {
            let mut merged = (*extra).clone();
            merged.update(args);
            *args = Arc::new(merged);
        }
        (Value::Str(text), Value::Dict(args)) if text.is_template() => {
            Arc::make_mut(args).insert("_variable_params", Value::Str(text));
        }
        (Value::Dict(extra), Value::Str(text)) if text.is_template() => {
            let mut merged = (*extra).clone();
            merged.insert("_variable_params", Value::Str(text.clone()));
            task.action.args = Value::dict(merged);
        }
        _ => {
            return Err(Diag::error(
                "E0144",
                "Complex args must be a dictionary or variable string ('{{ var }}')",
            )
            .at(node.span)
            .label(format!("found {}", node.describe())));
        }
    }
    Ok(())
}

fn not_utf8(path: &Path, bytes: &[u8], vaulted: bool) -> Diag {
    let text = if vaulted { "".into() } else { String::from_utf8_lossy(bytes) };
    let file = FileId::register(path, text.into());
    match quorate_yaml::decode(bytes, file) {
        Err(error) => {
            let mut diag = Diag::error("E0102", error.message().to_owned()).at(error.span());
            diag.help = error.help().map(str::to_owned);
            diag
        }
        Ok(_) => Diag::error("E0102", format!("{} is not UTF-8 text", path.display())),
    }
}

/// Whether a document has groups that contain hosts.
fn is_inventory(node: &Node) -> bool {
    let group = |node: &Node| {
        let parts = node.as_mapping();
        parts.is_some_and(|parts| {
            parts.iter().any(|(key, _)| matches!(key.as_str(), Some("hosts" | "children")))
        })
    };
    node.as_mapping().is_some_and(|groups| groups.iter().any(|(_, entry)| group(&entry.value)))
}

fn cannot_read(path: &Path, error: &std::io::Error) -> Diag {
    let text = format!("cannot read {}: {}", path.display(), plain_io(error));
    if error.kind() == std::io::ErrorKind::InvalidData {
        return Diag::error("E0102", text);
    }
    let diag = Diag::error("E0101", text);
    let names = path.parent().and_then(|dir| {
        std::fs::read_dir(if dir.as_os_str().is_empty() { Path::new(".") } else { dir }).ok()
    });
    match (path.file_name(), names) {
        (Some(name), Some(entries)) => {
            let names = entries.filter_map(Result::ok).map(|e| e.file_name().to_string_lossy().into_owned());
            diag.did_you_mean(&name.to_string_lossy(), names)
        }
        _ => diag,
    }
}

/// The files in the folder of `wanted`, with names in the same form as `wanted`, for suggestions.
pub fn similar_files(dir: &Path, wanted: &str) -> Vec<String> {
    let folder = Path::new(wanted).parent().unwrap_or(Path::new(""));
    // With an empty path, reading the working directory would fail.
    let place = Path::new(".").join(dir).join(folder);
    let entries = std::fs::read_dir(place).into_iter().flatten().filter_map(Result::ok);
    entries.map(|entry| folder.join(entry.file_name()).display().to_string()).collect()
}

fn missing_file(path: &Path, span: Span, what: &str) -> Diag {
    let mut diag = cannot_read(path, &std::io::Error::from(std::io::ErrorKind::NotFound));
    diag.message = format!("Could not find or access '{}' ({what})", path.display());
    let full = absolute(path);
    diag.ansible = Some(format!(
        "Unable to retrieve file contents.\nCould not find or access '{full}' on the Ansible Controller.\nIf you are using a module and expect the file to exist on the remote, see the remote_src option: [Errno 2] No such file or directory: '{full}'\n"
    ));
    diag.span = span;
    diag.ansible_at(Span::default())
}

fn absolute(path: &Path) -> String {
    std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf()).display().to_string()
}

/// The type of a value from a file, as Ansible's messages name it.
fn python_class(value: &Value) -> String {
    let name = match value {
        Value::Int(_) | Value::Big(_) => "Int",
        Value::Float(_) => "Float",
        Value::Str(_) => "Str",
        Value::List(_) => "List",
        Value::Dict(_) => "Dict",
        other => return format!("<class '{}'>", other.type_name()),
    };
    format!("<class 'ansible.module_utils._internal._datatag._AnsibleTagged{name}'>")
}

fn invalid_name_type(diag: Diag, value: &Node, at: Span) -> Diag {
    let class = python_class(&value.to_value());
    diag.as_ansible(
        format!("The field 'name' is supposed to be a string type, however the incoming data structure is a {class}"),
        at,
    )
}

fn unexpected_type(node: &Node) -> String {
    format!("unexpected parameter type in action: {}", python_class(&node.to_value()))
}

/// Converts an error of the YAML parser to a diagnostic.
pub fn yaml_diag(error: &quorate_yaml::YamlError) -> Diag {
    let mut diag = Diag::error("E0100", error.message().to_owned()).at(error.span());
    if let Some((span, what)) = error.related() {
        diag.related.push((span, what.to_owned()));
    }
    diag.help = error.help().map(str::to_owned);
    let (words, help) = ansible_message(error);
    diag.ansible = words.map(|words| format!("YAML parsing failed: {words}."));
    diag.ansible_help = help;
    diag
}

/// The message of Ansible's commands about invalid YAML, and the lines below the message.
fn ansible_message(error: &quorate_yaml::YamlError) -> (Option<String>, Option<&'static str>) {
    use quorate_yaml::Typo;
    let known = |words: &str, help| (Some(words.to_owned()), help);
    match error.typo() {
        Some(Typo::Colon) => known(
            "Colons in unquoted values must be followed by a non-space character",
            Some(
                "For example:\n\n    raw: echo 'name: ansible'\n\nShould be:\n\n    raw: \"echo 'name: ansible'\"\n",
            ),
        ),
        Some(Typo::Template) => known(
            "This may be an issue with missing quotes around a template block",
            Some("For example:\n\n    raw: {{ some_var }}\n\nShould be:\n\n    raw: \"{{ some_var }}\"\n"),
        ),
        Some(Typo::Quote { within: false }) => known(
            "Values starting with a quote must end with the same quote",
            Some("For example:\n\n    raw: \"foo\" in bar\n\nShould be:\n\n    raw: '\"foo\" in bar'\n"),
        ),
        Some(Typo::Quote { within: true }) => known(
            "Values starting with a quote must end with the same quote, and not contain that quote",
            Some(
                "For example:\n\n    raw: \"foo\" in \"bar\"\n\nShould be:\n\n    raw: '\"foo\" in \"bar\"'\n",
            ),
        ),
        Some(Typo::Tab) => known("Tabs are usually invalid in YAML", None),
        None => {
            let words = error.libyaml().map(|words| {
                let mut words = words.to_owned();
                words[..1].make_ascii_uppercase();
                words
            });
            (words, None)
        }
    }
}

fn walk(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).into_iter().flatten().filter_map(Result::ok) {
        let path = entry.path();
        if path.is_dir() {
            found.extend(walk(&path));
        } else {
            found.push(path);
        }
    }
    found
}

fn yaml_stems(dir: &Path) -> Vec<String> {
    walk(dir)
        .iter()
        .filter_map(|path| path.strip_prefix(dir).ok())
        .map(|path| path.with_extension("").to_string_lossy().into_owned())
        .collect()
}
