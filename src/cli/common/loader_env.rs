//! Connects the loader of playbooks to a project: its vaults, variables, modules and lookups.

use crate::cli::error::CommandError;
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::actions::Executor;
use quorate_playbook::playbook::{Collections, Loader, LoaderEnv, SearchPaths, elsewhere, short_name};
use quorate_playbook::settings::Settings;
use quorate_playbook::settings::release::{Change, Release};
use quorate_report::display;
use quorate_value::{Dict, FileId, Value};
use quorate_vars::SharedVars;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// The loader of a project.
pub(super) fn loader(shared: &Arc<SharedVars>, paths: SearchPaths) -> Result<Loader, CommandError> {
    let (installed, rejected) = (paths.collections.clone(), rejected(&shared.settings)?);
    let env = ProjectEnv { shared: Arc::downgrade(shared), installed, rejected, hidden: Mutex::default() };
    Ok(Loader::new(Arc::new(env), paths))
}

/// What the loader of playbooks needs from the project: vaults, templates in names of imports, modules and lookups.
struct ProjectEnv {
    shared: std::sync::Weak<SharedVars>,
    installed: Arc<Collections>,
    /// Short names of built-in modules that mean a module of a collection in some task.
    hidden: Mutex<BTreeSet<String>>,
    /// Modules that the file of `plugin_filters_cfg` forbids.
    rejected: Vec<String>,
}

/// The modules that the file of `plugin_filters_cfg` forbids.
/// <https://docs.ansible.com/ansible/latest/reference_appendices/config.html>
fn rejected(settings: &Settings) -> Result<Vec<String>, CommandError> {
    let given = settings.some("PLUGIN_FILTERS_CFG").map(PathBuf::from);
    let path = given.clone().unwrap_or_else(|| "/etc/ansible/plugin_filters.yml".into());
    let Ok(text) = std::fs::read_to_string(&path) else {
        if given.is_some() {
            display::warning(&format!(
                "The plugin filter file, {} does not exist. Skipping.",
                path.display()
            ));
        }
        return Ok(Vec::new());
    };
    let file = FileId::register(&path, text.as_str().into());
    let filters =
        quorate_yaml::parse(&text, file).map_err(|e| CommandError::start(e.report()))?.root.to_value();
    let list = filters.get("module_rejectlist").or_else(|| filters.get("module_blacklist"));
    let names: Vec<String> =
        list.and_then(Value::as_list).unwrap_or_default().iter().map(quorate_value::str_of).collect();
    if names.iter().any(|name| name == "stat") {
        return Err(CommandError::start(format!(
            "The stat module was specified in the module reject list file, {}, but Ansible will not function without the stat module.  Please remove stat from the reject list.",
            path.display()
        )));
    }
    Ok(names)
}

impl LoaderEnv for ProjectEnv {
    fn built_in_playbook(&self, name: &str, dir: &Path) -> Result<Option<PathBuf>, Diag> {
        crate::cli::project::imported_playbook(name, dir)
    }

    fn admit_role(&self, used: &quorate_playbook::playbook::RoleUse) -> Result<(), Diag> {
        crate::cli::project::copy::refuse_role(used)
    }

    fn hash_behaviour(&self) -> quorate_inventory::HashBehaviour {
        self.shared.upgrade().map_or_default(|shared| shared.settings.hash_behaviour())
    }

    fn installed_takes_over(&self, native: &quorate_module::spec::Spec, args: &Dict) -> bool {
        self.shared.upgrade().is_some_and(|shared| shared.plugins.takes_over(native, args))
    }

    fn meets(&self, change: Change, at: quorate_value::Span) -> bool {
        self.shared.upgrade().is_some_and(|shared| shared.meets(change, at))
    }

    fn release(&self) -> Option<Release> {
        self.shared.upgrade()?.settings.release
    }

    fn expectation(&self, change: Change) -> Option<String> {
        self.shared.upgrade()?.releases.expectation(change)
    }

    fn warns_of_deprecations(&self) -> bool {
        self.shared.upgrade().is_some_and(|shared| shared.settings.flag("DEPRECATION_WARNINGS"))
    }

    fn duplicate_keys(&self) -> String {
        let shared = self.shared.upgrade().expect("the run outlives its loader");
        shared.settings.text("DUPLICATE_YAML_DICT_KEY").to_owned()
    }

    fn decrypt(&self, path: &Path, bytes: Vec<u8>) -> Result<Vec<u8>, Diag> {
        if !bytes.starts_with(b"$ANSIBLE_VAULT") {
            return Ok(bytes);
        }
        let shared = self.shared.upgrade().expect("the run outlives its loader");
        quorate_vault::decrypt(&String::from_utf8_lossy(&bytes), &shared.vault)
            .map(|plain| plain.to_vec())
            .map_err(|e| Diag::error("E0111", format!("{e}: {}", path.display())))
    }

    fn render_static(&self, value: &Value, vars: &[Arc<Dict>]) -> Result<Value, Diag> {
        if !matches!(value, Value::Str(text) if text.is_template()) {
            return Ok(value.clone());
        }
        let shared = self.shared.upgrade().expect("the run outlives its loader");
        let play = Arc::new(quorate_vars::PlayVars::default());
        let mut scope = quorate_vars::TaskScope::new(&shared, &play, &Arc::from(""), None);
        for layer in vars.iter().rev() {
            scope.locals.update(layer);
        }
        let extra = shared.extra.clone();
        scope.locals.update(&extra);
        quorate_vars::render::value(&scope, value).map_err(|e| {
            let span = quorate_playbook::playbook::span_of(value, quorate_value::Span::default());
            Diag::error(
                "E0112",
                format!("the name of an import cannot depend on a host, because imports are read before the run: {e}"),
            )
            .at(span)
            .help("use `include_*` instead of `import_*`, or set the variable with -e")
        })
    }

    fn resolve_action(&self, name: &str, collections: &[String]) -> Option<String> {
        if self.rejected.iter().any(|word| quorate_playbook::playbook::short_name(name) == word) {
            return None;
        }
        let built_in = resolve(name);
        // the collections that a play or a role lists come first
        let mut listed =
            collections.iter().take_while(|it| !matches!(it.as_str(), "ansible.builtin" | "ansible.legacy"));
        let in_collection = |collection: &String| self.installed.module(&format!("{collection}.{name}"));
        if !name.contains('.')
            && let Some(full) = listed.find_map(in_collection)
        {
            if built_in.is_some() && resolve(&full).is_none() {
                self.hidden.lock().unwrap_or_else(PoisonError::into_inner).insert(name.to_owned());
            }
            return Some(full);
        }
        built_in
            .or_else(|| self.shared.upgrade()?.plugins.own.action(name).map(|_| name.to_owned()))
            .or_else(|| self.installed.module(name))
            .or_else(|| collections.iter().find_map(in_collection))
            .or_else(|| elsewhere::find(name, collections))
    }

    fn action_names(&self) -> Vec<String> {
        let actions = quorate_playbook::playbook::actions::ACTIONS
            .iter()
            .filter(|action| action.runs != Executor::Host);
        let mut names: Vec<String> = actions.map(|action| action.name.to_owned()).collect();
        names.extend(quorate_module::catalogue::names().map(str::to_owned));
        names
    }

    fn has_lookup(&self, name: &str) -> bool {
        let short = quorate_playbook::playbook::short_name(name);
        // lookups of collections are only searched when they run
        short.contains('.')
            || crate::cli::doc::summaries::LOOKUPS.iter().any(|(known, _)| *known == short)
            || self.shared.upgrade().is_some_and(|shared| shared.plugins.is_there("lookup", short))
    }

    fn unknown_loops_fail(&self) -> bool {
        self.shared.upgrade().is_none_or(|shared| shared.settings.flag("INVALID_TASK_ATTRIBUTE_FAILED"))
    }

    fn lookup_names(&self) -> Vec<&'static str> {
        crate::cli::doc::summaries::LOOKUPS.iter().map(|(name, _)| *name).collect()
    }

    fn add_library(&self, dir: &Path) {
        if let Some(shared) = self.shared.upgrade()
            && shared.plugins.own.add(dir) == Some("vars")
        {
            // the variables of hosts are merged again
            let dir = shared.playbook_dir();
            shared.inventory_mut().set_playbook_dir(dir);
        }
    }

    fn is_own_action(&self, name: &str) -> bool {
        self.shared.upgrade().is_some_and(|shared| shared.plugins.own.action(name).is_some())
            || self.hidden.lock().unwrap_or_else(PoisonError::into_inner).contains(name)
    }
}

/// The full name of a module or action of Quorate; `None` if there is no such module.
fn resolve(name: &str) -> Option<String> {
    // `quorate doc` and the completions have the actions for etcd with this prefix
    let name = name.strip_prefix("quorate.").filter(|name| name.starts_with("etcd_")).unwrap_or(name);
    let short = short_name(name);
    if quorate_playbook::playbook::actions::is_action(short) {
        return Some(if name.contains('.') || short.starts_with("etcd_") {
            name.to_owned()
        } else {
            format!("ansible.builtin.{short}")
        });
    }
    let shutdown = "community.general.shutdown";
    if matches!(name, "shutdown") && quorate_playbook::playbook::actions::is_action(shutdown) {
        return Some(shutdown.to_owned());
    }
    if let Some(module) = quorate_module::catalogue::find(name) {
        let spec = module.spec();
        return Some(if name.contains('.') {
            name.to_owned()
        } else {
            format!("{}.{name}", spec.collection)
        });
    }
    None
}
