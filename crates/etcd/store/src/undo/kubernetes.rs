//! The keys of Kubernetes, and the deletions of its namespaces in a history.
//!
//! Kubernetes first marks an object, and deletes it later. A value with that mark must not come back, since it would be
//! deleted again. So a deletion begins with the mark.

use super::object::Metadata;
use crate::database::{Change, Database};
use std::collections::HashMap;
use std::{fmt, io};

pub(super) const ROOT: &str = "/registry/";
/// The resource of a namespace's own key.
pub const NAMESPACES: &str = "namespaces";

/// A namespace, or an object in one, as `kubectl` names it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name<'a> {
    /// The plural of its kind, with the group of a custom resource.
    pub resource: String,
    /// The namespace.
    pub namespace: &'a str,
    /// Its own name.
    pub name: &'a str,
}

impl<'a> Name<'a> {
    /// `None` for all other keys. The value is not needed, which may be encrypted.
    pub fn of(key: &'a [u8]) -> Option<Self> {
        let parts: Vec<&str> =
            std::str::from_utf8(key.strip_prefix(ROOT.as_bytes())?).ok()?.split('/').collect();
        let (resource, namespace, name) = match parts[..] {
            [NAMESPACES, name] => (NAMESPACES.into(), name, name),
            ["services", "specs", namespace, name] => ("services".into(), namespace, name),
            ["services", "endpoints", namespace, name] => ("endpoints".into(), namespace, name),
            ["controllers", namespace, name] => ("replicationcontrollers".into(), namespace, name),
            ["ingress", namespace, name] => ("ingresses".into(), namespace, name),
            [group, resource, namespace, name] if group.contains('.') => {
                (format!("{resource}.{group}"), namespace, name)
            }
            [resource, namespace, name] if !resource.contains('.') => (resource.into(), namespace, name),
            _ => return None,
        };
        Some(Self { resource, namespace, name })
    }

    /// Events expire, and the holder of a lease writes it itself.
    pub(super) fn is_transient(&self) -> bool {
        matches!(self.resource.as_str(), "events" | "leases")
    }
}

impl fmt::Display for Name<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&crate::key_text(format!("{}/{}", self.resource, self.name).as_bytes()))
    }
}

/// Whether a list for this prefix leaves the key out: undo writes no lease, and an address only follows its Service.
pub(crate) fn is_noise(key: &[u8], prefix: &[u8]) -> bool {
    let folders: [&[u8]; 2] = [b"/registry/leases/", b"/registry/ipaddresses/"];
    folders.iter().any(|folder| key.starts_with(folder) && !prefix.starts_with(folder))
}

/// The deletion of a namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deletion {
    /// The namespace.
    pub name: String,
    /// The revision of the first mark that the history has.
    pub marked: i64,
    /// When it was requested, in seconds since 1970.
    pub time: i64,
    /// How many objects it has deleted in this history.
    pub objects: u64,
    /// Whether the namespace itself is gone.
    pub is_complete: bool,
}

/// Follows the changes of a history, the oldest first.
#[derive(Default)]
pub(crate) struct Tracker {
    deletions: Vec<Deletion>,
    /// The index of each deletion that is under way, by its namespace.
    open: HashMap<String, usize>,
}

impl Tracker {
    /// The index of the deletion that this change is a part of.
    pub(crate) fn add(
        &mut self,
        database: &Database,
        key: &[u8],
        change: &Change,
    ) -> io::Result<Option<usize>> {
        let Some(name) = Name::of(key) else { return Ok(None) };
        let is_namespace = name.resource == NAMESPACES;
        if is_namespace && !change.deleted {
            match Metadata::of(&database.value(change)?).deletion_timestamp {
                None => drop(self.open.remove(name.name)),
                Some(_) if self.open.contains_key(name.name) => {}
                Some(time) => {
                    self.open.insert(name.name.to_owned(), self.deletions.len());
                    let (name, marked) = (name.name.to_owned(), change.revision);
                    self.deletions.push(Deletion {
                        name,
                        marked,
                        time: time.seconds,
                        objects: 0,
                        is_complete: false,
                    });
                }
            }
        }
        let Some(&index) = self.open.get(name.namespace) else { return Ok(None) };
        if change.deleted && is_namespace {
            self.open.remove(name.name);
            self.deletions[index].is_complete = true;
        } else if change.deleted && !name.is_transient() {
            self.deletions[index].objects += 1;
        }
        Ok(Some(index))
    }
}

/// The deletions of namespaces that have touched a key with this prefix, the newest first.
pub fn deletions(database: &Database, prefix: &[u8]) -> io::Result<Vec<Deletion>> {
    let (mut tracker, mut touched) = (Tracker::default(), std::collections::BTreeSet::new());
    if prefix.starts_with(ROOT.as_bytes()) || ROOT.as_bytes().starts_with(prefix) {
        database.changes(&|_| {}, |key, change| {
            touched.extend(tracker.add(database, key, &change)?.filter(|_| key.starts_with(prefix)));
            Ok(())
        })?;
    }
    Ok(touched.into_iter().rev().map(|index| tracker.deletions[index].clone()).collect())
}

/// Lets each deletion of objects begin where the first of them was marked.
pub(crate) fn begin_with_marks(database: &Database, events: &mut [crate::history::Event]) -> io::Result<()> {
    let mut events: Vec<_> = events
        .iter_mut()
        .filter(|event| event.deleted && event.prefix.starts_with(ROOT.as_bytes()))
        .collect();
    if events.is_empty() {
        return Ok(());
    }
    let mut marks: HashMap<Vec<u8>, i64> = HashMap::new();
    let visit = |key: &[u8], change: Change| {
        if events.iter().all(|event| !key.starts_with(&event.prefix)) {
            return Ok(());
        }
        if !change.deleted && Metadata::of(&database.value(&change)?).is_marked() {
            marks.entry(key.to_vec()).or_insert(change.revision);
        } else if let Some(marked) = marks.remove(key).filter(|_| change.deleted) {
            for event in &mut events {
                if key.starts_with(&event.prefix) && (event.first..=event.last).contains(&change.revision) {
                    event.first = event.first.min(marked);
                }
            }
        }
        Ok(())
    };
    database.changes(&|_| {}, visit).map(drop)
}
