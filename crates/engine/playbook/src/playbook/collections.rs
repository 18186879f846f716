//! The installed collections: their folders, and the routing and the groups of their `meta/runtime.yml`.
//!
//! In: folders with collections, and full names. Out: files, and the names that redirects lead to.
//!
//! **Invariant:** the first folder that has a collection hides all later ones. No code of a collection runs here.
//!
//! Source: "Collection structure" and "Module defaults" of Ansible's documentation.

use super::{elsewhere, short_name};
use quorate_module::catalogue;
use quorate_value::Value;
use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The groups that need no collection in their names, each with the collections whose group of that name it extends.
const SHORT_GROUPS: [(&str, &[&str]); 10] = [
    ("acme", &["community.crypto"]),
    ("aws", &["amazon.aws", "community.aws"]),
    ("azure", &["azure.azcollection"]),
    ("cpm", &["wti.remote"]),
    ("docker", &["community.general", "community.docker"]),
    ("gcp", &["google.cloud"]),
    (
        "k8s",
        &[
            "community.kubernetes",
            "community.general",
            "community.kubevirt",
            "community.okd",
            "kubernetes.core",
        ],
    ),
    ("os", &["openstack.cloud"]),
    ("ovirt", &["ovirt.ovirt", "community.general"]),
    ("vmware", &["community.vmware"]),
];

/// The longest chain of redirects that is followed.
const MAX_REDIRECTS: usize = 16;

/// Finds collections and their content.
#[derive(Debug, Default)]
pub struct Collections {
    roots: Vec<PathBuf>,
    python_roots: Option<fn() -> &'static [PathBuf]>,
    found: Mutex<HashMap<String, Arc<Collection>>>,
    groups: Mutex<HashMap<String, Arc<BTreeSet<String>>>>,
}

#[derive(Debug)]
struct Collection {
    folder: PathBuf,
    runtime: OnceLock<Value>,
    release: OnceLock<String>,
}

impl Collection {
    fn at(folder: PathBuf) -> Arc<Self> {
        Arc::new(Collection { folder, runtime: OnceLock::new(), release: OnceLock::new() })
    }

    fn read(&self, name: &str) -> Option<Value> {
        let file = self.folder.join(name);
        Some(quorate_yaml::parse_file(&file, &std::fs::read(&file).ok()?).ok()?.root.to_value())
    }

    /// An entry of `meta/runtime.yml`.
    fn runtime(&self, keys: &[&str]) -> Option<&Value> {
        let all = self.runtime.get_or_init(|| self.read("meta/runtime.yml").unwrap_or_default());
        keys.iter().try_fold(all, |value, key| value.get(key))
    }
}

/// Splits a full name into its collection and the rest.
fn split(name: &str) -> Option<(&str, &str)> {
    let (at, _) = name.match_indices('.').nth(1)?;
    Some((&name[..at], &name[at + 1..]))
}

impl Collections {
    /// `python_roots` is called only for a collection that `roots` lack. `source_tree` is the name and the folder of a
    /// collection that is checked without being installed.
    pub fn new(
        roots: Vec<PathBuf>,
        python_roots: Option<fn() -> &'static [PathBuf]>,
        source_tree: Option<(String, PathBuf)>,
    ) -> Self {
        let found = source_tree.into_iter().map(|(name, folder)| (name, Collection::at(folder))).collect();
        Collections { roots, python_roots, found: Mutex::new(found), groups: Mutex::default() }
    }

    /// The collection of a full name, and the rest of the name. A missing one is searched each time: a task may install it.
    fn of<'a>(&self, full: &'a str) -> Option<(Arc<Collection>, &'a str)> {
        let is_word = |part: &str| !part.is_empty() && !part.contains('/');
        let (name, rest) =
            split(full).filter(|(name, _)| short_name(full) == full && name.split('.').all(is_word))?;
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        if !found.contains_key(name) {
            let below = |root: &PathBuf| {
                let top = if root.ends_with("ansible_collections") { "" } else { "ansible_collections" };
                Some(root.join(top).join(name.replace('.', "/"))).filter(|folder| folder.is_dir())
            };
            let folder =
                self.roots.iter().find_map(below).or_else(|| self.python_roots?().iter().find_map(below))?;
            found.insert(name.to_owned(), Collection::at(folder));
        }
        Some((found.get(name)?.clone(), rest))
    }

    /// Finds `namespace.collection.name` in a folder of that collection, such as `roles` or `playbooks`.
    pub fn file(&self, name: &str, below: &str) -> Option<PathBuf> {
        let (collection, rest) = self.of(name)?;
        let rest = rest.strip_suffix(".yml").or(rest.strip_suffix(".yaml")).unwrap_or(rest).replace('.', "/");
        let with = |ending| collection.folder.join(below).join(format!("{rest}{ending}"));
        ["", ".yml", ".yaml"].into_iter().map(with).find(|path| path.exists())
    }

    fn routing(&self, kind: &str, name: &str, key: &str) -> Option<String> {
        let (collection, rest) = self.of(name)?;
        collection.runtime(&["plugin_routing", kind, rest, key])?.as_str().map(str::to_owned)
    }

    /// The name at the end of all redirects.
    fn redirected(&self, kind: &str, name: &str) -> String {
        let names = std::iter::successors(Some(name.to_owned()), |name| self.routing(kind, name, "redirect"));
        names.take(MAX_REDIRECTS).last().unwrap_or_default()
    }

    fn has(&self, kind: &str, name: &str) -> bool {
        self.of(name).is_some_and(|(collection, rest)| {
            let file = Path::new("plugins").join(kind).join(rest.replace('.', "/") + ".py");
            collection.folder.join(file).is_file()
        })
    }

    /// The release of the collection that has the module with this full name.
    pub fn release(&self, module: &str) -> Option<String> {
        let (collection, _) = self.of(module).filter(|_| self.has("modules", module))?;
        let read = || {
            let about = collection.read("MANIFEST.json").and_then(|it| it.get("collection_info").cloned());
            Some(quorate_value::str_of(about.or_else(|| collection.read("galaxy.yml"))?.get("version")?))
        };
        Some(collection.release.get_or_init(|| read().unwrap_or_else(|| "without a version".into())).clone())
    }

    /// The action plug-in that runs the tasks with this full name.
    pub fn action_plugin(&self, name: &str) -> Option<String> {
        let named = self.routing("modules", name, "action_plugin");
        Some(self.redirected("action", named.as_deref().unwrap_or(name))).filter(|it| self.has("action", it))
    }

    /// The full name of what a task with this full name runs. A redirect may lead to a built-in module.
    pub fn module(&self, name: &str) -> Option<String> {
        if self.action_plugin(name).is_some() {
            return Some(name.to_owned());
        }
        let moved =
            ["action", "modules"].into_iter().map(|kind| self.redirected(kind, name)).find(|it| it != name);
        let found = moved.or_else(|| self.has("modules", name).then(|| name.to_owned()));
        found.filter(|_| self.removal(name, &[]).is_none())
    }

    /// The message for a module that its collection has removed. A short name is searched in the `listed` collections.
    pub fn removal(&self, name: &str, listed: &[String]) -> Option<String> {
        let (name, advice, when) = self.notice(name, listed, "tombstone")?;
        Some(format!("The '{name}' module has been removed.{advice} This feature was removed from {when}."))
    }

    /// The same for a module that it will remove.
    pub fn deprecation(&self, name: &str, listed: &[String]) -> Option<String> {
        let (name, advice, when) = self.notice(name, listed, "deprecation")?;
        Some(format!("{name} has been deprecated.{advice} This feature will be removed from {when}."))
    }

    /// The first name in a chain of redirects whose routing has this key, with the advice and the release. Only collections
    /// that were needed before count: a built-in module starts no search.
    fn notice(&self, name: &str, listed: &[String], key: &str) -> Option<(String, String, String)> {
        let is_found = |full: &String| {
            let found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
            split(full).is_some_and(|(owner, _)| found.contains_key(owner))
        };
        let next = |name: &String| self.routing("modules", name, "redirect").filter(is_found);
        let full =
            listed.iter().map(|owner| format!("{owner}.{name}")).chain([name.to_owned()]).filter(is_found);
        full.flat_map(|name| std::iter::successors(Some(name), next).take(MAX_REDIRECTS)).find_map(|name| {
            let (collection, rest) = self.of(&name)?;
            let entry = ["action", "modules"]
                .into_iter()
                .find_map(|kind| collection.runtime(&["plugin_routing", kind, rest, key]))?;
            let part =
                |key: &str, words: &str| Some(format!("{words}{}", quorate_value::str_of(entry.get(key)?)));
            let release =
                part("removal_version", " version ").or_else(|| part("removal_date", " in a release after "));
            let when = format!("collection '{}'{}", split(&name)?.0, release.unwrap_or_default());
            Some((name.clone(), part("warning_text", " ").unwrap_or_default(), when))
        })
    }

    /// The same text for all full names of one module.
    pub fn identity(&self, name: &str) -> String {
        let built_in = |name: &str| Some(catalogue::find(name)?.spec().name.to_owned());
        built_in(name).unwrap_or_else(|| {
            let name = self.redirected("modules", name);
            built_in(&name).unwrap_or_else(|| short_name(&name).to_owned())
        })
    }

    /// The [identities](Self::identity) of the modules in a group of `module_defaults`. `None` if there is no such group.
    pub fn group(&self, name: &str) -> Option<Arc<BTreeSet<String>>> {
        let mut groups = self.groups.lock().unwrap_or_else(PoisonError::into_inner);
        if !groups.contains_key(name) {
            let mut members = BTreeSet::new();
            self.add_members(name, &mut members, &mut BTreeSet::new())?;
            if members.is_empty() {
                return Some(Arc::default());
            }
            groups.insert(name.to_owned(), Arc::new(members));
        }
        groups.get(name).cloned()
    }

    /// As in ansible-core, a group may extend one that does not exist.
    fn add_members(
        &self,
        group: &str,
        members: &mut BTreeSet<String>,
        seen: &mut BTreeSet<String>,
    ) -> Option<()> {
        if !seen.insert(group.to_owned()) {
            return Some(());
        }
        let Some((owner, short)) = split(short_name(group)) else {
            let (short, owners) = SHORT_GROUPS.iter().find(|(name, _)| *name == short_name(group))?;
            for owner in *owners {
                self.add_members(&format!("{owner}.{short}"), members, seen);
            }
            return Some(());
        };
        let Some((collection, _)) = self.of(group) else {
            // tasks for a well-known collection are loaded without it, and fail if they are reached
            return elsewhere::has_collection(owner).then_some(());
        };
        let full = |name: &str| split(name).map_or_else(|| format!("{owner}.{name}"), |_| name.to_owned());
        let entries =
            [short, group].into_iter().find_map(|name| collection.runtime(&["action_groups", name]))?;
        for entry in entries.as_list().unwrap_or_default() {
            members.extend(entry.as_str().map(|name| self.identity(&full(name))));
            let Some(more) = entry.get("metadata").and_then(|it| it.get("extend_group")) else { continue };
            for name in more.as_list().unwrap_or(std::slice::from_ref(more)).iter().filter_map(Value::as_str)
            {
                self.add_members(&full(name), members, seen);
            }
        }
        Some(())
    }
}
