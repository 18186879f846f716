//! Precedence of variables: merges levels 3 to 10 of Ansible's precedence once per host, and shares the result.
//!
//! From the lowest precedence to the highest: inventory group variables (parents before children; by depth,
//! `ansible_group_priority`, name), `group_vars/all` next to the inventory, then next to the playbook, `group_vars/*`
//! next to the inventory, then next to the playbook, inventory host variables, `host_vars/*` next to the inventory,
//! then next to the playbook.
//!
//! Hosts in the same groups share the merged group variables. A host without host variables shares the whole result.
//!
//! **Invariant:** [`Inventory::host_vars`] has the value of the definition that wins according to
//! [`Inventory::explain`]. Checked in `tests/it/laws.rs`.

use crate::error::{InventoryError, InventoryWarning};
use crate::model::{GroupId, HostId, Inventory};
use crate::var_files::{FileVars, VarsDirectory};
use crate::var_sources::Owners;
use crate::vars::{HashBehaviour, Vars, combine_into};
use quorate_value::{Dict, Key, Span, Value};
use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// A value that is computed once, or the error.
pub(crate) type Memoized<T> = Result<Arc<T>, Arc<InventoryError>>;

/// What hosts in exactly the same groups have in common.
#[derive(Debug)]
pub(crate) struct GroupSet {
    /// The groups and their ancestors, in the order of merging.
    pub(crate) groups: Arc<[GroupId]>,
    /// `group_names`.
    pub(crate) names: Value,
    pub(crate) merged: OnceLock<Memoized<Dict>>,
}

/// A level of precedence, lowest first. The numbers are those of Ansible's documentation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PrecedenceLevel {
    /// Group variables in an inventory file or script.
    InventoryGroup = 3,
    /// `group_vars/all` next to the inventory.
    InventoryGroupVarsAll = 4,
    /// `group_vars/all` next to the playbook.
    PlaybookGroupVarsAll = 5,
    /// `group_vars/*` next to the inventory.
    InventoryGroupVars = 6,
    /// `group_vars/*` next to the playbook.
    PlaybookGroupVars = 7,
    /// Host variables in an inventory file or script, and those of `add_host`.
    InventoryHost = 8,
    /// `host_vars/*` next to the inventory.
    InventoryHostVars = 9,
    /// `host_vars/*` next to the playbook.
    PlaybookHostVars = 10,
}

impl PrecedenceLevel {
    /// The number in Ansible's list of 22.
    pub fn number(self) -> u8 {
        self as u8
    }
}

impl std::fmt::Display for PrecedenceLevel {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            PrecedenceLevel::InventoryGroup => "inventory group variables",
            PrecedenceLevel::InventoryGroupVarsAll => "inventory group_vars/all",
            PrecedenceLevel::PlaybookGroupVarsAll => "playbook group_vars/all",
            PrecedenceLevel::InventoryGroupVars => "inventory group_vars",
            PrecedenceLevel::PlaybookGroupVars => "playbook group_vars",
            PrecedenceLevel::InventoryHost => "inventory host variables",
            PrecedenceLevel::InventoryHostVars => "inventory host_vars",
            PrecedenceLevel::PlaybookHostVars => "playbook host_vars",
        })
    }
}

/// One definition of a variable for a host.
#[derive(Debug, Clone, PartialEq)]
pub struct Definition {
    /// The level of precedence.
    pub level: PrecedenceLevel,
    /// The group or host for which the variable is defined.
    pub owner: Arc<str>,
    /// The value.
    pub value: Value,
    /// The position of the variable's name. Unknown for variables of scripts and `add_host`.
    pub span: Span,
    /// The file, for variables in `group_vars/` and `host_vars/`; the source for scripts.
    pub path: Option<PathBuf>,
    /// Whether this definition determines the value. With `hash_behaviour = merge`, every merged mapping does.
    pub wins: bool,
}

/// Variables of one level for one group or host.
enum Layer<'a> {
    Inventory(PrecedenceLevel, &'a Arc<str>, &'a Vars),
    File(PrecedenceLevel, &'a Arc<str>, Arc<FileVars>),
}

impl Layer<'_> {
    fn vars(&self) -> &Vars {
        match self {
            Layer::Inventory(_, _, vars) => vars,
            Layer::File(_, _, file) => &file.vars,
        }
    }
}

impl Inventory {
    /// The variables of a host from the inventory, `group_vars/` and `host_vars/`. They are merged once and shared.
    ///
    /// Magic variables (`inventory_hostname`, `groups`, …) are not included: see [`Inventory::magic_vars`].
    pub fn host_vars(&self, host: HostId) -> Result<Arc<Dict>, Arc<InventoryError>> {
        self.host(host).merged.get_or_init(|| self.merge_host(host)).clone()
    }

    /// `inventory_hostname`, `inventory_hostname_short`, `inventory_file`, `inventory_dir`, `group_names` of a host.
    pub fn magic_vars(&self, id: HostId) -> Dict {
        let host = self.host(id);
        let short = host.name.split('.').next().unwrap_or_default();
        let mut magic = Dict::with_capacity(5);
        magic.insert("inventory_hostname", host.name.as_ref());
        magic.insert("inventory_hostname_short", short);
        magic.insert("group_names", self.group_names(id).clone());
        let source = host.source.as_ref();
        magic.insert(
            "inventory_file",
            source.map(|source| source.text.as_str()).map_or(Value::Null, Value::from),
        );
        let directory = source.and_then(|source| source.directory.as_ref());
        magic.insert(
            "inventory_dir",
            directory.map_or(Value::Null, |path| Value::from(path.to_string_lossy().as_ref())),
        );
        magic
    }

    /// All definitions of a variable for a host, lowest precedence first.
    pub fn explain(&self, host: HostId, name: &str) -> Result<Vec<Definition>, Arc<InventoryError>> {
        let mut layers = self.group_layers(self.groups_of(host))?;
        layers.extend(self.host_layers(host)?);
        let mut found = Vec::new();
        for layer in &layers {
            let Some((value, span)) = layer.vars().get(name) else { continue };
            let (level, owner, path) = match layer {
                Layer::Inventory(level, owner, _) => (*level, Arc::clone(owner), None),
                Layer::File(level, owner, file) => (*level, Arc::clone(owner), Some(file.path.clone())),
            };
            found.push(Definition { level, owner, value: value.clone(), span, path, wins: false });
        }
        let merges = self.options.hash_behaviour == HashBehaviour::Merge;
        let mut mappings = true;
        for (place, definition) in found.iter_mut().rev().enumerate() {
            mappings &= matches!(definition.value, Value::Dict(_));
            definition.wins = place == 0 || (merges && mappings);
        }
        Ok(found)
    }

    /// Names of all variables that any inventory source or variable file of any host defines, with their positions.
    pub fn all_definitions(&self) -> Result<Vec<(Key, Span)>, Arc<InventoryError>> {
        let mut seen = HashSet::new();
        let mut found = Vec::new();
        let mut add_layers = |layers: Vec<Layer<'_>>| {
            for layer in layers {
                for (key, _, span) in layer.vars().iter() {
                    if seen.insert((key.clone(), span)) {
                        found.push((key.clone(), span));
                    }
                }
            }
        };
        add_layers(self.group_layers(&self.groups().collect::<Vec<_>>())?);
        for host in self.hosts() {
            add_layers(self.host_layers(host)?);
        }
        Ok(found)
    }

    /// Reads all variable files, and returns their errors, each once.
    pub fn check_vars(&self) -> Vec<Arc<InventoryError>> {
        let mut errors: Vec<Arc<InventoryError>> = Vec::new();
        let mut record = |result: Result<(), Arc<InventoryError>>| {
            if let Err(error) = result
                && !errors.iter().any(|known| known.located() == error.located())
            {
                errors.push(error);
            }
        };
        for base in self.vars_directories() {
            for group in self.groups.keys() {
                record(self.files.of(base, VarsDirectory::Group, group).map(drop));
            }
            for host in self.hosts.keys() {
                record(self.files.of(base, VarsDirectory::Host, host).map(drop));
            }
        }
        self.hosts().for_each(|host| record(self.host_vars(host).map(drop)));
        errors
    }

    /// Replaces the directory of the playbook, whose `group_vars/` and `host_vars/` are used.
    pub fn set_playbook_dir(&mut self, dir: PathBuf) {
        self.options.playbook_dir = Some(dir);
        self.sets.values_mut().for_each(|set| set.merged = OnceLock::new());
        self.hosts.values_mut().chain(&mut self.implicit).for_each(|host| host.merged = OnceLock::new());
    }

    /// Keeps the variables that these hosts and their groups have from files, even if the files change later. Returns
    /// whether there are some that were not kept before.
    pub fn keep_vars(&mut self, hosts: &[HostId]) -> bool {
        let sets: HashSet<usize> = hosts.iter().map(|host| self.host(*host).set).collect();
        let groups = sets.into_iter().flat_map(|set| self.sets[set].groups.iter().copied());
        let groups: BTreeSet<GroupId> = groups.chain([self.all()]).collect();
        let groups: Vec<_> = groups.into_iter().map(|group| self.group(group).name.clone()).collect();
        let hosts: Vec<_> = hosts.iter().map(|host| self.host(*host).name.clone()).collect();
        let mut has_grown = false;
        for base in self.vars_directories().map(Path::to_path_buf).collect::<Vec<_>>() {
            has_grown |= self.files.keep(&base, VarsDirectory::Group, &groups);
            has_grown |= self.files.keep(&base, VarsDirectory::Host, &hosts);
        }
        has_grown
    }

    /// Discards all variables from files that are not [kept](Self::keep_vars). They are read again when they are needed.
    pub fn expire_vars(&mut self) {
        self.files.expire();
        let may_change = |kind| {
            let tests: Vec<_> =
                self.vars_directories().map(|base| self.files.may_change(base, kind)).collect();
            move |name: &str| tests.iter().any(|may_change| may_change(name))
        };
        let sets: Vec<bool> = {
            let may_change = may_change(VarsDirectory::Group);
            let may_change = |group: &GroupId| may_change(&self.group(*group).name);
            self.sets.values().map(|set| set.groups.iter().chain([&self.all()]).any(may_change)).collect()
        };
        let hosts: Vec<bool> = {
            let may_change = may_change(VarsDirectory::Host);
            let all = self.hosts.values().chain(&self.implicit);
            all.map(|host| sets[host.set] || may_change(&host.name)).collect()
        };
        for (set, _) in self.sets.values_mut().zip(sets).filter(|(_, expires)| *expires) {
            set.merged = OnceLock::new();
        }
        let all = self.hosts.values_mut().chain(&mut self.implicit);
        for (host, _) in all.zip(hosts).filter(|(_, expires)| *expires) {
            host.merged = OnceLock::new();
        }
    }

    /// Warnings about the variable files that were read so far. Each is returned only once.
    pub fn take_vars_warnings(&self) -> Vec<InventoryWarning> {
        self.files.take_warnings()
    }

    /// Variables of a group from sources and files, without those of its parents (for `--graph --vars`, `--export`).
    pub fn group_vars(&self, group: GroupId) -> Result<Dict, Arc<InventoryError>> {
        let entry = self.group(group);
        let mut merged = entry.vars.values().clone();
        for base in self.vars_directories() {
            for (_, file) in self.vars_below(base, Owners::Groups(&[group]))? {
                combine_into(&mut merged, file.vars.values(), self.options.hash_behaviour);
            }
        }
        Ok(merged)
    }

    /// Variables of a host from sources and files, without those of its groups (for `--export`).
    pub fn own_host_vars(&self, host: HostId) -> Result<Dict, Arc<InventoryError>> {
        let mut merged = Dict::new();
        for layer in self.host_layers(host)? {
            combine_into(&mut merged, layer.vars().values(), self.options.hash_behaviour);
        }
        Ok(merged)
    }

    fn merge_host(&self, host: HostId) -> Memoized<Dict> {
        let set = self.set_of(host);
        let base = set.merged.get_or_init(|| self.merge_groups(&set.groups)).clone()?;
        let layers = self.host_layers(host)?;
        if layers.is_empty() {
            return Ok(base);
        }
        let mut merged = if base.is_empty() { Dict::new() } else { Dict::clone(&base) };
        for layer in &layers {
            combine_into(&mut merged, layer.vars().values(), self.options.hash_behaviour);
        }
        Ok(Arc::new(merged))
    }

    fn merge_groups(&self, groups: &[GroupId]) -> Memoized<Dict> {
        let mut merged = Dict::new();
        for layer in self.group_layers(groups)? {
            combine_into(&mut merged, layer.vars().values(), self.options.hash_behaviour);
        }
        Ok(Arc::new(merged))
    }

    fn group_layers(&self, groups: &[GroupId]) -> Result<Vec<Layer<'_>>, Arc<InventoryError>> {
        let mut layers = Vec::new();
        // The variables of `all` apply to every host, also to the implicit localhost, which is in no group.
        let all = [self.all()];
        let others: Vec<GroupId> = groups.iter().copied().filter(|group| *group != self.all()).collect();
        for group in all.iter().chain(&others) {
            let group = self.group(*group);
            if !group.vars.is_empty() {
                layers.push(Layer::Inventory(PrecedenceLevel::InventoryGroup, &group.name, &group.vars));
            }
        }
        let inventories: Vec<&Path> = self.inventory_bases().collect();
        let playbook: Vec<&Path> = self.options.playbook_dir.iter().map(PathBuf::as_path).collect();
        for (level, bases, groups) in [
            (PrecedenceLevel::InventoryGroupVarsAll, &inventories, &all[..]),
            (PrecedenceLevel::PlaybookGroupVarsAll, &playbook, &all[..]),
            (PrecedenceLevel::InventoryGroupVars, &inventories, &others[..]),
            (PrecedenceLevel::PlaybookGroupVars, &playbook, &others[..]),
        ] {
            for base in bases {
                let files = self.vars_below(base, Owners::Groups(groups))?;
                layers.extend(files.into_iter().map(|(name, file)| Layer::File(level, name, file)));
            }
        }
        Ok(layers)
    }

    fn host_layers(&self, id: HostId) -> Result<Vec<Layer<'_>>, Arc<InventoryError>> {
        let host = self.host(id);
        let mut layers = Vec::new();
        if !host.vars.is_empty() {
            layers.push(Layer::Inventory(PrecedenceLevel::InventoryHost, &host.name, &host.vars));
        }
        let playbook = self.options.playbook_dir.iter().map(PathBuf::as_path);
        let bases = self
            .inventory_bases()
            .map(|base| (PrecedenceLevel::InventoryHostVars, base))
            .chain(playbook.map(|base| (PrecedenceLevel::PlaybookHostVars, base)));
        for (level, base) in bases {
            let files = self.vars_below(base, Owners::Host(id))?;
            layers.extend(files.into_iter().map(|(name, file)| Layer::File(level, name, file)));
        }
        Ok(layers)
    }

    /// Directories of inventory sources, in order. A repeated directory counts at its last position.
    fn inventory_bases(&self) -> impl Iterator<Item = &Path> {
        let directories = || self.sources.iter().filter_map(|source| source.directory.as_deref());
        directories()
            .enumerate()
            .filter(move |(place, base)| !directories().skip(place + 1).any(|later| later == *base))
            .map(|(_, base)| base)
    }

    /// Directories that can contain `group_vars/` and `host_vars/`: those of the inventory, then that of the playbook.
    pub(crate) fn vars_directories(&self) -> impl Iterator<Item = &Path> {
        self.inventory_bases().chain(self.options.playbook_dir.as_deref())
    }
}
