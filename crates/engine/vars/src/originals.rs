//! Decides whether a task runs Quorate's own module, or its original in Python.
//!
//! In: the setting `original_modules`, the installed collections, the arguments of a task. Out: the reason for the original.
//!
//! Not here: Quorate's own roles, for which no caller asks; arguments that only the original has (`installed`); running it.

use super::SharedVars;
use quorate_module::spec::Spec;
use quorate_module::{Module, catalogue};
use quorate_playbook::playbook::{actions, short_name};
use quorate_value::{Dict, Value};

/// The release of each collection with which the built-in modules are compared. `tests/oracle/install` has the same ones.
const COMPARED: [(&str, &str); 3] =
    [("ansible.posix", "2.1.0"), ("community.crypto", "3.0.5"), ("community.general", "11.4.2")];

/// The tasks whose original is an action plug-in, each with the modules that do its work. The originals of other actions
/// need a connection of their own.
const PLUGINS: [(&str, &[&str]); 9] = [
    ("assemble", &["assemble"]),
    ("copy", &["copy"]),
    ("package", &["package", "apt", "dnf"]),
    ("script", &["script"]),
    ("service", &["service", "systemd_service", "sysvinit"]),
    ("shell", &["shell"]),
    ("template", &["template"]),
    ("unarchive", &["unarchive"]),
    ("uri", &["uri"]),
];

/// A built-in module whose original can run in its place.
#[derive(Debug, Clone)]
pub struct Replaceable {
    /// The full name of the original.
    pub name: String,
    /// Whether the original is an action plug-in.
    pub is_plugin: bool,
    /// The names that choose it in the setting.
    chosen_by: Vec<&'static str>,
    spec: Option<&'static Spec>,
}

impl Replaceable {
    /// By any name of a task's module.
    pub fn of(name: &str) -> Option<Self> {
        let name = short_name(name);
        let spec = catalogue::find(if name == "gather_facts" { "setup" } else { name }).map(Module::spec);
        if let Some((_, modules)) = PLUGINS.iter().find(|(plugin, _)| *plugin == name) {
            let name = format!("ansible.builtin.{name}");
            return Some(Replaceable { name, is_plugin: true, chosen_by: modules.to_vec(), spec });
        }
        let spec =
            spec.filter(|spec| !spec.name.starts_with("quorate_") && !spec.name.starts_with("etcd_"))?;
        let name = format!("{}.{}", spec.collection, spec.name);
        (!actions::is_action(short_name(&name))).then(|| Replaceable {
            name,
            is_plugin: false,
            chosen_by: vec![spec.name],
            spec: Some(spec),
        })
    }
}

/// Why the original runs.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Reason {
    /// The setting chooses it.
    #[error("original_modules chooses it")]
    Setting,
    /// Its collection has another release.
    #[error("{collection} {installed} is installed, and Quorate's own was compared with {compared}")]
    Release {
        /// The collection.
        collection: &'static str,
        /// The release that the project has.
        installed: String,
        /// The release that the comparisons cover.
        compared: &'static str,
    },
    /// The built-in module lacks a parameter, or refuses a value.
    #[error("Quorate's own does not support these arguments")]
    Arguments,
}

impl SharedVars {
    /// Why the original runs a task with these arguments. `None` if the built-in module does. Only the setting
    /// chooses an original that is not installed.
    pub fn reason_for_original(&self, module: &Replaceable, args: &Dict) -> Option<Reason> {
        let is_chosen = |name: &String| {
            name == "all"
                || Replaceable::of(name).is_some_and(|it| module.chosen_by.contains(&it.chosen_by[0]))
        };
        if self.settings.original_modules.iter().any(is_chosen) {
            return Some(Reason::Setting);
        }
        let spec = module.spec.filter(|_| self.plugins.can_run())?;
        self.other_release(module).or_else(|| {
            let is_wanted = self.plugins.takes_over(spec, args)
                || (has_refused_value(spec, args) && self.plugins.has("module", &module.name));
            is_wanted.then_some(Reason::Arguments)
        })
    }

    /// The reason, if the module is installed in a release that it was not compared with.
    pub fn other_release(&self, module: &Replaceable) -> Option<Reason> {
        let spec = module.spec?;
        let (collection, compared) = COMPARED.into_iter().find(|(name, _)| *name == spec.collection)?;
        let installed = self.loader().paths().collections.release(&module.name)?;
        (installed != compared).then_some(Reason::Release { collection, installed, compared })
    }
}

fn has_refused_value(spec: &Spec, args: &Dict) -> bool {
    spec.params.iter().any(|param| match (param.refused, args.get(param.name)) {
        (Some([]), Some(value)) => value.to_bool_loose().unwrap_or_else(|| value.is_truthy()),
        (Some(values), Some(Value::Str(value))) => values.contains(&value.as_str()),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    #[test]
    fn each_name_of_a_module_leads_to_its_original() {
        for (name, original) in [
            ("systemd", Some(("ansible.builtin.systemd_service", false))),
            ("ansible.builtin.sysctl", Some(("ansible.posix.sysctl", false))),
            ("gather_facts", Some(("ansible.builtin.setup", false))),
            ("ansible.legacy.template", Some(("ansible.builtin.template", true))),
            ("synchronize", None),
            ("async_status", None),
            ("etcd_service", None),
            ("debug", None),
        ] {
            let found = Replaceable::of(name);
            assert_eq!(found.as_ref().map(|it| (it.name.as_str(), it.is_plugin)), original, "{name}");
        }
    }

    #[test]
    fn only_refused_values_ask_for_the_original() {
        let refuses = |name, args| has_refused_value(catalogue::find(name).unwrap().spec(), &args);
        assert!(refuses("openssl_privatekey", dict! {"type" => "Ed448"}));
        assert!(!refuses("openssl_privatekey", dict! {"type" => "ECC", "curve" => "secp256r1"}));
        assert!(
            refuses("uri", dict! {"use_gssapi" => "yes"}) && refuses("get_url", dict! {"ciphers" => "HIGH"})
        );
        assert!(!refuses("uri", dict! {"use_gssapi" => "no", "ciphers" => Value::Null}));
    }

    #[test]
    fn each_collection_of_a_built_in_module_has_a_compared_release() {
        for module in catalogue::names().filter_map(Replaceable::of) {
            let collection = module.spec.unwrap().collection;
            let is_listed = COMPARED.iter().any(|(name, _)| *name == collection);
            assert!(is_listed || collection == "ansible.builtin", "{}", module.name);
        }
    }
}
