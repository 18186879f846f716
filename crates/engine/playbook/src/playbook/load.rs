//! Loads playbooks: reads files, follows static imports and roles, and checks all keys.
//!
//! In: paths, and a way to render names before any host is known (`import_*`, role names). Out: [`Play`]s, or all
//! errors that were found. Values stay as written.
//!
//! **Invariant:** loading opens no connections and changes nothing.
//!
//! Not here: conversion to steps, selection by tags (`program`), dynamic includes during a run (they load their files
//! with this module).

mod blocks;
mod files;
mod keywords;
mod messages;
mod plays;
mod roles;
mod tasks;

use super::model::RoleUse;
use crate::diag::Diag;
use crate::settings::release::{Change, Release};
use quorate_value::{Dict, FileId, Span, Value};
use quorate_yaml::Node;
use std::collections::HashMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

pub use blocks::NO_TASKS;
pub use keywords::{is_identifier, is_reserved};
pub use messages::{similar_files, yaml_diag};
pub use plays::play_keys;
pub use tasks::task_keys;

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
    /// Fails if a role must not run. Its tasks are not loaded yet.
    fn admit_role(&self, _used: &super::RoleUse) -> Result<(), Diag> {
        Ok(())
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
    /// The task files that were imported on the way from the play, or from the last dynamic include.
    pub imported: Vec<PathBuf>,
    /// How many task files and roles that play or include has imported so far, on all its ways.
    pub imports: Arc<AtomicUsize>,
    /// Variables that static names can use, nearest first.
    pub vars: Vec<Arc<Dict>>,
    /// Whether these are handlers.
    pub handlers: bool,
    /// Whether a dynamic include within the role has led to these tasks.
    pub is_included: bool,
    /// The `collections` that apply.
    pub collections: Vec<String>,
}

/// The most imports of a play, and the most plays of a playbook with imports. Files that each import the next one twice reach any number.
const MOST_IMPORTS: usize = 20_000;

impl LoadContext {
    /// Counts the import of a task file or a role.
    fn count_import(&self, code: &'static str) -> Result<(), Diag> {
        if self.imports.fetch_add(1, Ordering::Relaxed) < MOST_IMPORTS {
            return Ok(());
        }
        Err(Diag::error(code, format!("more than {MOST_IMPORTS} task files and roles are imported, which is the limit"))
            .help("check for files and roles that import the same one several times, or use `include_tasks` and `include_role`"))
    }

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
        list.map_or_default(|mut list| std::mem::take(&mut *list))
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

    /// Returns the warnings that were collected, and clears the list.
    pub fn take_warnings(&self) -> Vec<Diag> {
        std::mem::take(&mut self.warnings.lock().expect("no panic while warning"))
    }

    /// The folders where roles and collections are searched.
    pub fn paths(&self) -> &SearchPaths {
        &self.paths
    }

    fn warn(&self, diag: Diag) {
        self.warnings.lock().expect("no panic while warning").push(diag);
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
}

/// Whether a text is one template and nothing else: `"{{ args }}"` replaces all arguments.
pub fn is_one_template(text: &str) -> bool {
    let text = text.trim();
    text.starts_with("{{") && text.ends_with("}}") && !text[2..].contains("{{")
}

/// `ansible.builtin.copy` and `ansible.legacy.copy` are `copy`; other collections keep their names.
pub fn short_name(name: &str) -> &str {
    name.strip_prefix("ansible.builtin.").or_else(|| name.strip_prefix("ansible.legacy.")).unwrap_or(name)
}
