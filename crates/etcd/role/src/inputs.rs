//! The border between the roles and Rust: each variable that a computation or an action reads from them, declared once.
//!
//! **Invariant:** no check passes because an input is missing. A variable of the role that is missing fails the task. The
//! result of a task is missing until that task has run, so a check that needs it refuses ([`crate::vars::Vars::lacks`]).
//!
//! Not here: the meaning of the inventory's variables, which is in each role's `meta/argument_specs.yml`.

mod table;

use std::collections::HashMap;
use std::sync::LazyLock;

pub use table::INPUTS;

/// A variable that a computation reads.
#[derive(Debug)]
pub struct Input {
    /// Its name.
    pub name: &'static str,
    /// Its type.
    pub kind: Kind,
    /// Who sets it.
    pub source: Source,
    /// What happens without it.
    pub if_missing: IfMissing,
    /// One sentence; empty for a variable of the inventory.
    pub meaning: &'static str,
}

/// The type of an [`Input`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// True or false.
    Flag,
    /// A whole number.
    Number,
    /// A text.
    Text,
    /// A list of texts.
    Texts,
    /// A mapping.
    Mapping,
    /// What a task with this module has registered.
    ResultOf(&'static str),
}

/// Who sets an [`Input`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// The engine, as Ansible does.
    Engine,
    /// The user, or else the defaults of a role.
    Inventory,
    /// This file below `roles/`, or this playbook.
    File(&'static str),
}

/// What a computation does if an [`Input`] is not defined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfMissing {
    /// It fails.
    Fails,
    /// The task that sets it has not run yet, and the checks that depend on it refuse.
    Refuses,
    /// It counts as false, 0 or empty, which is what its absence means.
    IsEmpty,
}

/// The declaration of a variable.
#[must_use]
pub fn input(name: &str) -> Option<&'static Input> {
    static BY_NAME: LazyLock<HashMap<&str, &Input>> =
        LazyLock::new(|| INPUTS.iter().map(|input| (input.name, input)).collect());
    BY_NAME.get(name).copied()
}

/// The sentence for an input that is not defined.
#[must_use]
pub fn missing(name: &str) -> String {
    let setter =
        input(name).map(|input| format!(", which {} has to set,", input.setter())).unwrap_or_default();
    format!("the variable {name}{setter} is not defined")
}

impl Input {
    /// Its type, for people.
    #[must_use]
    pub fn type_name(&self) -> String {
        match self.kind {
            Kind::Flag => "bool".to_owned(),
            Kind::Number => "int".to_owned(),
            Kind::Text => "str".to_owned(),
            Kind::Texts => "list".to_owned(),
            Kind::Mapping => "dict".to_owned(),
            Kind::ResultOf(module) => format!("result of {module}"),
        }
    }

    /// Who sets it, for people.
    #[must_use]
    pub fn setter(&self) -> String {
        match self.source {
            Source::Engine => "Quorate".to_owned(),
            Source::Inventory => "the inventory, or the role's defaults".to_owned(),
            Source::File(file) if file.contains('/') => format!("roles/{file}"),
            Source::File(file) => format!("playbooks/{file}"),
        }
    }
}
