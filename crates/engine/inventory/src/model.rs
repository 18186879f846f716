//! Groups and hosts, and their membership.
//!
//! In: calls of the sources during loading, of `add_host` and `group_by` during a run. Out: members, depths, order.
//!
//! **Invariant:** groups form no cycle; `all` and `ungrouped` always exist; IDs stay valid as long as the inventory
//! exists.
//!
//! Not here: precedence of variables (`merge`), host patterns (`pattern`).

use crate::error::InventoryWarning;
use crate::merge::{GroupSet, Memoized};
use crate::options::InventoryOptions;
use crate::skipped::{MaybeHost, Skipped};
use crate::var_files::VarFiles;
use crate::vars::Vars;
use indexmap::{IndexMap, IndexSet};
use quorate_value::{Dict, Key, Span, Value};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

/// The ID of a host in one inventory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct HostId(pub(crate) u32);

/// The ID of a group in one inventory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct GroupId(pub(crate) u32);

/// Names of the local machine, which exist even if no inventory defines them.
pub const LOCALHOST: [&str; 3] = ["127.0.0.1", "localhost", "::1"];

/// The first ID of implicit hosts.
pub(crate) const FIRST_IMPLICIT: u32 = u32::MAX - 3;

/// A host.
#[derive(Debug)]
pub struct Host {
    pub(crate) name: Arc<str>,
    /// Groups that contain the host directly, without their parents.
    pub(crate) groups: Vec<GroupId>,
    pub(crate) vars: Vars,
    pub(crate) implicit: bool,
    /// The source that defined it first.
    pub(crate) source: Option<Arc<InventorySource>>,
    pub(crate) span: Span,
    /// Index into `Inventory::sets`.
    pub(crate) set: usize,
    pub(crate) merged: OnceLock<Memoized<Dict>>,
}

impl Host {
    /// The name, `inventory_hostname`.
    pub fn name(&self) -> &Arc<str> {
        &self.name
    }

    /// Whether no inventory defines it: an implicit `localhost`.
    pub fn is_implicit(&self) -> bool {
        self.implicit
    }

    /// The position where the inventory first mentions it.
    pub fn span(&self) -> Span {
        self.span
    }

    /// Variables that inventory sources set for the host (without `host_vars/` and its groups).
    pub fn vars(&self) -> &Vars {
        &self.vars
    }
}

/// A group.
#[derive(Debug, Default)]
pub struct Group {
    pub(crate) name: Arc<str>,
    pub(crate) children: IndexSet<GroupId>,
    pub(crate) parents: Vec<GroupId>,
    pub(crate) hosts: IndexSet<HostId>,
    pub(crate) vars: Vars,
    pub(crate) depth: u32,
    pub(crate) priority: i64,
}

impl Group {
    /// Its name.
    pub fn name(&self) -> &Arc<str> {
        &self.name
    }

    /// Its children, in order.
    pub fn children(&self) -> impl Iterator<Item = GroupId> {
        self.children.iter().copied()
    }

    /// Its parents.
    pub fn parents(&self) -> &[GroupId] {
        &self.parents
    }

    /// The hosts that are directly in the group, without those of its children.
    pub fn own_hosts(&self) -> impl Iterator<Item = HostId> {
        self.hosts.iter().copied()
    }

    /// Variables that inventory sources set for the group (without `group_vars/`).
    pub fn vars(&self) -> &Vars {
        &self.vars
    }

    /// The length of the longest path from `all`.
    pub fn depth(&self) -> u32 {
        self.depth
    }

    /// `ansible_group_priority`, 1 unless set.
    pub fn priority(&self) -> i64 {
        self.priority
    }
}

/// A source of hosts and groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InventorySource {
    /// The absolute path, or the list of hosts as given.
    pub text: String,
    /// The directory whose `group_vars/` and `host_vars/` are used; `None` for lists of hosts.
    pub directory: Option<PathBuf>,
}

/// Groups, hosts and their variables.
#[derive(Debug)]
pub struct Inventory {
    pub(crate) groups: IndexMap<Arc<str>, Group>,
    pub(crate) hosts: IndexMap<Arc<str>, Host>,
    pub(crate) implicit: Vec<Host>,
    /// The host that `localhost`, `127.0.0.1` and `::1` refer to if no host has that exact name.
    pub(crate) localhost: OnceLock<HostId>,
    pub(crate) sets: IndexMap<Vec<GroupId>, GroupSet>,
    pub(crate) sources: Vec<Arc<InventorySource>>,
    pub(crate) options: InventoryOptions,
    pub(crate) files: VarFiles,
    pub(crate) warnings: Vec<InventoryWarning>,
    pub(crate) skipped: Vec<Skipped>,
    pub(crate) maybe_hosts: Vec<MaybeHost>,
    /// The source that is being read; new hosts refer to it.
    pub(crate) current_source: Option<Arc<InventorySource>>,
    pub(crate) magic_groups: OnceLock<Value>,
}

impl Inventory {
    /// An inventory that contains only `all`, `ungrouped` and the implicit localhost.
    pub fn new(options: InventoryOptions) -> Self {
        let mut inventory = Inventory {
            groups: IndexMap::new(),
            hosts: IndexMap::new(),
            implicit: Vec::new(),
            localhost: OnceLock::new(),
            sets: IndexMap::new(),
            sources: Vec::new(),
            files: VarFiles::new(&options),
            options,
            warnings: Vec::new(),
            skipped: Vec::new(),
            maybe_hosts: Vec::new(),
            current_source: None,
            magic_groups: OnceLock::new(),
        };
        inventory.clear();
        inventory
    }

    /// The host with this ID.
    pub fn host(&self, id: HostId) -> &Host {
        match id.0.checked_sub(FIRST_IMPLICIT) {
            Some(implicit) => &self.implicit[implicit as usize],
            None => &self.hosts[id.0 as usize],
        }
    }

    pub(crate) fn host_mut(&mut self, id: HostId) -> &mut Host {
        match id.0.checked_sub(FIRST_IMPLICIT) {
            Some(implicit) => &mut self.implicit[implicit as usize],
            None => &mut self.hosts[id.0 as usize],
        }
    }

    /// The group with this ID.
    pub fn group(&self, id: GroupId) -> &Group {
        &self.groups[id.0 as usize]
    }

    /// The name of a host.
    pub fn host_name(&self, id: HostId) -> &Arc<str> {
        &self.host(id).name
    }

    /// The host with this name. `localhost`, `127.0.0.1` and `::1` always exist.
    pub fn host_id(&self, name: &str) -> Option<HostId> {
        self.hosts.get_index_of(name).map(|index| HostId(index as u32)).or_else(|| {
            let place = LOCALHOST.iter().position(|local| *local == name)?;
            Some(*self.localhost.get_or_init(|| HostId(FIRST_IMPLICIT + place as u32)))
        })
    }

    /// The group with this name.
    pub fn group_id(&self, name: &str) -> Option<GroupId> {
        self.groups.get_index_of(name).map(|index| GroupId(index as u32))
    }

    /// All hosts in order, without the implicit ones.
    pub fn hosts(&self) -> impl ExactSizeIterator<Item = HostId> + use<> {
        (0..self.hosts.len() as u32).map(HostId)
    }

    /// All groups, in order.
    pub fn groups(&self) -> impl ExactSizeIterator<Item = GroupId> + use<> {
        (0..self.groups.len() as u32).map(GroupId)
    }

    /// The group `all`, which contains all others.
    pub fn all(&self) -> GroupId {
        GroupId(0)
    }

    /// The group `ungrouped`, for hosts that are in no other group.
    pub fn ungrouped(&self) -> GroupId {
        GroupId(1)
    }

    /// The options of the inventory.
    pub fn options(&self) -> &InventoryOptions {
        &self.options
    }

    /// The hosts of a group and all its descendants, in Ansible's order: direct members first, then level by level.
    pub fn hosts_of(&self, of: GroupId) -> Vec<HostId> {
        let mut order = IndexSet::from([of]);
        let mut next = 0;
        while let Some(&group) = order.get_index(next) {
            order.extend(self.group(group).children.iter().copied());
            next += 1;
        }
        let mut hosts = IndexSet::new();
        for group in order {
            hosts.extend(self.group(group).hosts.iter().copied());
        }
        // `all` does not contain implicit hosts, even if `group_by` added them to a group.
        hosts.into_iter().filter(|host| of != self.all() || !self.host(*host).is_implicit()).collect()
    }

    /// All ancestors of a group, without the group itself.
    pub(crate) fn ancestors(&self, group: GroupId) -> IndexSet<GroupId> {
        let mut found: IndexSet<GroupId> = self.group(group).parents.iter().copied().collect();
        let mut next = 0;
        while let Some(&group) = found.get_index(next) {
            found.extend(self.group(group).parents.iter().copied());
            next += 1;
        }
        found
    }

    /// The groups of a host with all their ancestors, in the order in which their variables are merged.
    pub fn groups_of(&self, host: HostId) -> &[GroupId] {
        &self.set_of(host).groups
    }

    /// `group_names`: the groups of a host with all their ancestors except `all`, sorted by name.
    pub fn group_names(&self, host: HostId) -> &Value {
        &self.set_of(host).names
    }

    pub(crate) fn set_of(&self, host: HostId) -> &GroupSet {
        &self.sets[self.host(host).set]
    }

    /// `groups`: every group with the names of its hosts.
    pub fn groups_value(&self) -> &Value {
        self.magic_groups.get_or_init(|| {
            let names = |group| -> Value {
                self.hosts_of(group)
                    .into_iter()
                    .map(|host| Value::from(self.host_name(host).as_ref()))
                    .collect()
            };
            Value::dict(
                self.groups().map(|group| (Key::Str(self.group(group).name.clone()), names(group))).collect(),
            )
        })
    }
}
