//! The project's own modules and plug-ins: which files exist, and which names they define. Nothing is run here.
//!
//! In: folders beside playbooks, in roles, and those of the settings. Out: the file for a kind and a name.
//!
//! **Invariant:** an own module or plug-in wins over a built-in one, unless its name is written with a collection.
//!
//! Not here: running them (`plugins`, `source_plugins`, `run::actions::python_modules`).

use quorate_playbook::playbook::actions::is_action;
use quorate_playbook::settings::Settings;
use quorate_value::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

/// Each kind, its folder beside a playbook or in a role, and the setting with more folders.
const KINDS: [(&str, &str, &str); 11] = [
    ("module", "library", "DEFAULT_MODULE_PATH"),
    ("module_utils", "module_utils", "DEFAULT_MODULE_UTILS_PATH"),
    ("action", "action_plugins", "DEFAULT_ACTION_PLUGIN_PATH"),
    ("callback", "callback_plugins", "DEFAULT_CALLBACK_PLUGIN_PATH"),
    ("connection", "connection_plugins", "DEFAULT_CONNECTION_PLUGIN_PATH"),
    ("filter", "filter_plugins", "DEFAULT_FILTER_PLUGIN_PATH"),
    ("inventory", "inventory_plugins", "DEFAULT_INVENTORY_PLUGIN_PATH"),
    ("lookup", "lookup_plugins", "DEFAULT_LOOKUP_PLUGIN_PATH"),
    ("strategy", "strategy_plugins", "DEFAULT_STRATEGY_PLUGIN_PATH"),
    ("test", "test_plugins", "DEFAULT_TEST_PLUGIN_PATH"),
    ("vars", "vars_plugins", "DEFAULT_VARS_PLUGIN_PATH"),
];

/// Files beside modules that are not modules.
const NOT_MODULES: [&str; 12] =
    ["bak", "ini", "md", "orig", "ps1", "pyc", "retry", "rst", "swp", "txt", "yaml", "yml"];

/// Modules, each with an action that runs it. The action's arguments are understood only by the built-in module.
const NEED_BUILT_IN: [(&str, &str); 6] = [
    ("assemble", "assemble"),
    ("copy", "copy"),
    ("command", "shell"),
    ("copy", "template"),
    ("unarchive", "unarchive"),
    ("uri", "uri"),
];

/// The folders of a project's modules and plug-ins.
#[derive(Debug, Default)]
pub struct OwnPlugins(RwLock<Vec<Folder>>);

#[derive(Debug)]
struct Folder {
    kind: &'static str,
    path: PathBuf,
    /// Folders of the settings are searched last.
    is_configured: bool,
    files: BTreeMap<String, PathBuf>,
}

/// What the project has for the action of a task.
#[derive(Debug)]
pub enum OwnAction {
    /// A module, which runs on the host.
    Module(PathBuf),
    /// An action plug-in, which runs on the controller.
    Plugin(PathBuf),
    /// Something that Quorate cannot run, with the reason.
    Unsupported(String),
}

impl OwnPlugins {
    /// Finds the modules and plug-ins of `-M`, of the settings, and beside the playbook.
    pub fn new(settings: &Settings, playbook_dir: &Path, modules: &[PathBuf]) -> Self {
        let own = OwnPlugins::default();
        for dir in modules {
            own.insert("module", dir, false);
        }
        for (kind, folder, setting) in KINDS {
            own.insert(kind, &playbook_dir.join(folder), false);
            for dir in settings.paths(setting) {
                own.insert(kind, &dir, true);
            }
        }
        own
    }

    /// Adds a folder of a playbook or a role. Returns its kind, if it has plug-ins and was not known before.
    pub fn add(&self, dir: &Path) -> Option<&'static str> {
        let (kind, ..) = KINDS.iter().find(|(_, folder, _)| dir.ends_with(folder))?;
        self.insert(kind, dir, false).then_some(*kind)
    }

    fn insert(&self, kind: &'static str, dir: &Path, is_configured: bool) -> bool {
        let Ok(path) = dir.canonicalize() else { return false };
        if self.folders().iter().any(|known| known.kind == kind && known.path == path) {
            return false;
        }
        let mut files = BTreeMap::new();
        collect(kind, &path, 0, &mut files);
        // libraries of modules may all be in packages
        if files.is_empty() && kind != "module_utils" {
            return false;
        }
        if matches!(kind, "filter" | "test" | "lookup") {
            for name in files.keys() {
                quorate_template::prefer_plugin(kind, name);
            }
        }
        let folder = Folder { kind, path, is_configured, files };
        self.0.write().unwrap_or_else(PoisonError::into_inner).push(folder);
        true
    }

    fn folders(&self) -> RwLockReadGuard<'_, Vec<Folder>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// The file of a module or plug-in. `None` for a name with a collection.
    pub fn file(&self, kind: &str, name: &str) -> Option<PathBuf> {
        let name = name.strip_prefix("ansible.legacy.").unwrap_or(name);
        let folders = self.folders();
        let having = folders.iter().filter(|folder| folder.kind == kind && folder.files.contains_key(name));
        having.min_by_key(|folder| folder.is_configured)?.files.get(name).cloned()
    }

    /// The names and files of all plug-ins of a kind.
    pub fn all(&self, kind: &str) -> Vec<(String, PathBuf)> {
        let folders = self.folders();
        folders.iter().filter(|folder| folder.kind == kind).flat_map(|folder| folder.files.clone()).collect()
    }

    /// The folders of a kind, in the order in which they are searched.
    pub fn folders_of(&self, kind: &str) -> Vec<PathBuf> {
        let folders = self.folders();
        let mut found: Vec<&Folder> = folders.iter().filter(|folder| folder.kind == kind).collect();
        found.sort_by_key(|folder| folder.is_configured);
        found.into_iter().map(|folder| folder.path.clone()).collect()
    }

    /// Whether there is a plug-in of this kind.
    pub fn has_any(&self, kind: &str) -> bool {
        self.folders().iter().any(|folder| folder.kind == kind)
    }

    /// The kind and the path of each folder that ansible-core does not know from the settings.
    pub fn folders_to_add(&self) -> Value {
        let pair =
            |it: &Folder| Value::list([Value::from(it.kind), Value::from(it.path.display().to_string())]);
        self.folders().iter().filter(|folder| !folder.is_configured).map(pair).collect()
    }

    /// What the project has for an action, by its name in the task. As in ansible-core, an action plug-in wins over a
    /// module, also a built-in one such as `debug`.
    pub fn action(&self, written: &str) -> Option<OwnAction> {
        if self.folders().is_empty() {
            return None;
        }
        if let Some(file) = self.file("action", written) {
            if matches!(written, "ara_label" | "ara_playbook" | "ara_record") {
                return Some(OwnAction::Unsupported(format!(
                    "`{written}` needs ARA's callback in its own process, which Quorate cannot do; the variables ara_playbook_labels and ara_playbook_name work"
                )));
            }
            return Some(OwnAction::Plugin(file));
        }
        let short = quorate_playbook::playbook::short_name(written);
        if let Some((module, _)) = NEED_BUILT_IN.iter().find(|(_, action)| *action == short) {
            let file = self.file("module", module)?;
            return Some(OwnAction::Unsupported(format!(
                "`{written}` would have to run {} instead of the built-in module `{module}`, which Quorate cannot do",
                file.display()
            )));
        }
        if is_action(short) && !short.starts_with("etcd_") {
            return None;
        }
        self.file("module", if short == "command" { short } else { written }).map(OwnAction::Module)
    }
}

/// Adds the plug-ins in a folder. Modules may be in folders below it.
fn collect(kind: &str, dir: &Path, depth: usize, found: &mut BTreeMap<String, PathBuf>) {
    let mut paths: Vec<PathBuf> =
        dir.read_dir().into_iter().flatten().flatten().map(|it| it.path()).collect();
    paths.sort();
    let (dirs, files): (Vec<_>, Vec<_>) = paths.into_iter().partition(|path| path.is_dir());
    for path in files {
        let Some(stem) = path.file_stem().and_then(|stem| stem.to_str()) else { continue };
        let ending = path.extension().and_then(|ending| ending.to_str()).unwrap_or_default();
        let fits = if kind == "module" { !NOT_MODULES.contains(&ending) } else { ending == "py" };
        if !fits || stem.starts_with('.') || stem == "__init__" || path.to_string_lossy().ends_with('~') {
            continue;
        }
        let names = match kind {
            "filter" | "test" => defined_names(kind, &std::fs::read_to_string(&path).unwrap_or_default()),
            _ => vec![stem.to_owned()],
        };
        // a file whose names are not known still makes its folder count
        for name in if names.is_empty() { vec![path.display().to_string()] } else { names } {
            found.entry(name).or_insert_with(|| path.clone());
        }
    }
    for dir in dirs.iter().filter(|_| kind == "module" && depth < 4) {
        if !dir.file_name().is_some_and(|name| name.to_string_lossy().starts_with(['.', '_'])) {
            collect(kind, dir, depth + 1, found);
        }
    }
}

/// The names that a file of filters or tests defines, as far as its text shows them: the keys in the mapping that
/// `filters()` or `tests()` returns, written as `'name': function` or `name=function`.
fn defined_names(kind: &str, text: &str) -> Vec<String> {
    let Some((_, method)) = text.split_once(&format!("def {kind}s(")) else { return Vec::new() };
    let is_inside = |line: &&str| {
        (line.is_empty() || line.starts_with([' ', '\t', '#'])) && !line.trim_start().starts_with("def ")
    };
    let mut lines: Vec<&str> =
        method.lines().take(1).chain(method.lines().skip(1).take_while(is_inside)).collect();
    // the mapping may be a variable outside of the method
    let returned = lines.iter().find_map(|line| line.trim().strip_prefix("return "));
    let returned = returned
        .map(|name| name.trim_start_matches("self."))
        .filter(|name| quorate_playbook::playbook::is_identifier(name));
    if let Some((_, value)) = returned.and_then(|name| text.split_once(&format!("{name} = "))) {
        lines.extend(value.split(['}', ')']).next());
    }
    let entries = lines.iter().flat_map(|line| line.split([',', '{', '(']));
    let key = |entry: &str| {
        let (key, _) = entry.trim().split_once([':', '='])?;
        let bare = key.trim().trim_matches(['\'', '"']);
        let is_key = bare.len() < key.trim().len() || entry.contains(&format!("{bare}="));
        (is_key && quorate_playbook::playbook::is_identifier(bare)).then(|| bare.to_owned())
    };
    entries.filter_map(key).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_filters_are_found_in_their_mapping_only() {
        for text in [
            "def f(x): return {'default': 1}\nclass F:\n  def filters(self):\n    return {\n  'a': f,\n  \"b\" : g}\n  def h(self): return {'int': 1}",
            "class F:\n  def filters(self): return dict(a=f, b=g)\nX = {'list': 1}",
            "ALL = {\n 'a': f,\n 'b': g,\n}\nclass F:\n  def filters(self):\n    return ALL\n",
        ] {
            assert_eq!(defined_names("filter", text), ["a", "b"], "{text}");
        }
    }
}
