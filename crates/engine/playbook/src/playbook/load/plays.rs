//! Loads playbooks and their plays, and follows `import_playbook`.

use super::files::absolute;
use super::keywords::{conditions_of, list_of, sequence, tags_of, text_of, vars_of, words_of};
use super::messages::{check_imports, missing_file, python_class, unknown_key};
use super::{LoadContext, Loaded, Loader};
use crate::diag::Diag;
use crate::playbook::model::{InheritedKeyword, Keywords, Play, VarsPrompt};
use quorate_value::{Dict, Span, Value};
use quorate_yaml::Node;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The keys that a play can have, except for those that all share.
pub(super) const PLAY_KEYS: [&str; 25] = [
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

impl Loader {
    /// Loads a playbook with everything that it imports.
    pub fn playbook(&self, path: &Path) -> Result<Vec<Play>, Vec<Diag>> {
        let (plays, errors) = self.playbook_with_mistakes(path);
        if errors.is_empty() { Ok(plays) } else { Err(errors) }
    }

    /// Like [`Self::playbook`], but if there are errors, also returns the plays that could be loaded.
    pub fn playbook_with_mistakes(&self, path: &Path) -> (Vec<Play>, Vec<Diag>) {
        let mut plays = Vec::new();
        let mut errors = Vec::new();
        self.playbook_into(path, &Keywords::default(), &[], &mut plays, &mut errors, &[]);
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
        imported: &[PathBuf],
    ) {
        let node = match self.yaml(path) {
            Ok(node) => node,
            Err(diag) => return errors.push(diag),
        };
        if let Err(diag) = check_imports("E0110", imported, 100) {
            return errors.push(diag.at(node.span));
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
                    self.import_playbook(item, &entry.value, &dir, outer, outer_vars, plays, errors, imported)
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
        imported: &[PathBuf],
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
        if plays.len() + errors.len() >= super::MOST_IMPORTS {
            let message =
                format!("the playbook imports more than {} plays, which is the limit", super::MOST_IMPORTS);
            return Err(Diag::error("E0110", message).at(name.span));
        }

        let path = crate::without_detours(path);
        let imported = [imported, std::slice::from_ref(&path)].concat();
        self.playbook_into(&path, &keywords.inside(outer), &all_vars, plays, errors, &imported);
        Ok(())
    }

    /// Registers the folders of plug-ins in a folder. Reading the folder once is faster than a check for each of them.
    pub(super) fn register_plugins(&self, dir: &Path) {
        let here = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
        for entry in here.read_dir().into_iter().flatten().flatten() {
            let name = entry.file_name();
            if name
                .to_str()
                .is_some_and(|name| matches!(name, "library" | "module_utils") || name.ends_with("_plugins"))
            {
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

    /// The absolute path of a playbook's folder, or an empty path for the first playbook: the value for
    /// [`LoadContext::similar_files`].
    pub fn foreign_playbook_dir(&self, folder: &Path) -> PathBuf {
        let full = crate::whole_folder(folder);
        if full == self.paths.playbook_dir { PathBuf::new() } else { full }
    }

    /// The folder of the playbook that contains these tasks.
    pub(super) fn beside<'a>(&'a self, around: &'a LoadContext) -> &'a Path {
        if around.beside.as_os_str().is_empty() { &self.paths.playbook_dir } else { &around.beside }
    }
}

/// The name of the installed collection that contains a file.
fn collection_of(file: &Path) -> Option<String> {
    let file = crate::without_detours(std::path::absolute(file).ok()?);
    let mut parts = file.iter().skip_while(|part| *part != "ansible_collections").skip(1);
    let name = format!("{}.{}", parts.next()?.to_str()?, parts.next()?.to_str()?);
    parts.next().map(|_| name)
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
