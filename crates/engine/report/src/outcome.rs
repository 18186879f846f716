//! The outcome of a task on a host: its result, the part of it that is registered, and changes to the play.

use crate::{ErrorChain, Status};
use quorate_value::{Dict, Str};
use std::sync::Arc;

/// A change that a task makes to the play, besides its result.
#[derive(Debug, Clone)]
pub enum PlayEffect {
    /// `set_fact`: sets variables of a host.
    Set {
        /// The host.
        host: Arc<str>,
        /// The variables.
        vars: Dict,
        /// Whether they are stored as facts, too.
        cacheable: bool,
    },
    /// Facts that a module returned.
    Facts {
        /// The host they are about.
        host: Arc<str>,
        /// The facts by name.
        facts: Dict,
    },
    /// `include_vars`: adds variables to a host.
    Include {
        /// The host.
        host: Arc<str>,
        /// The variables.
        vars: Dict,
    },
    /// `add_host`: adds a host to the inventory.
    AddHost {
        /// The host's name.
        name: String,
        /// The groups that it joins.
        groups: Vec<String>,
        /// The host's variables.
        vars: Dict,
    },
    /// `group_by`: adds a host to a group.
    GroupBy {
        /// The host.
        host: Arc<str>,
        /// The group.
        group: String,
        /// The group's parent groups.
        parents: Vec<String>,
    },
    /// A dynamic include of tasks or of a role.
    Expand(Box<RenderedInclude>),
    /// `set_stats`: sets statistics.
    Stats {
        /// The values.
        data: Dict,
        /// Whether the values belong to the host, not to the whole run.
        per_host: bool,
        /// Whether the values are combined with earlier ones: numbers are added up, lists and mappings are extended.
        aggregate: bool,
    },
    /// The connection must be closed and opened again.
    ResetConnection,
    /// The task has delegated its facts to its own host, so `run_once` does not give them to the others.
    FactsStayHere,
}

/// A dynamic include, with its templates rendered.
#[derive(Debug, Clone)]
pub struct RenderedInclude {
    /// The rendered arguments.
    pub args: Dict,
    /// Variables that only the included tasks see, such as `item`.
    pub locals: Dict,
    /// The label of the loop item.
    pub label: Option<Str>,
}

/// The key of a result with the variables of a `register` that is a mapping.
pub const PROJECTIONS: &str = "_ansible_projections";

/// The outcome of a task on a host.
#[derive(Debug, Clone)]
pub struct TaskResult {
    /// The status.
    pub status: Status,
    /// The whole result, including internal keys; see [`registered`].
    pub result: Arc<Dict>,
    /// Whether the task has a loop.
    pub looped: bool,
    /// Whether it is a failure that `ignore_errors` or `ignore_unreachable` covers.
    pub ignored: bool,
    /// Changes to the play.
    pub effects: Vec<PlayEffect>,
    /// The error messages of a failure, with their positions.
    pub error: Option<Arc<ErrorChain>>,
    /// The host that the task was delegated to, as shown in output.
    pub delegate: Option<String>,
    /// Handlers to notify.
    pub notify: Vec<String>,
    /// The variable that receives the result.
    pub register: Option<String>,
}

impl TaskResult {
    /// The outcome of a task that failed before it did anything.
    pub fn failure(result: Dict, error: ErrorChain) -> Self {
        TaskResult {
            status: Status::Failed,
            result: Arc::new(result),
            looped: false,
            ignored: false,
            effects: Vec::new(),
            error: Some(Arc::new(error)),
            delegate: None,
            notify: Vec::new(),
            register: None,
        }
    }
}

/// The part of a result that is registered: without `invocation` and internal keys, and with `failed: false` if the
/// task has neither failed nor been skipped.
pub fn registered(result: &Dict) -> Dict {
    let mut kept: Dict = result
        .iter()
        .filter(|(key, _)| {
            !key.as_str().is_some_and(|k| k.starts_with("_ansible_") || k == "invocation" || k == "_cause")
        })
        .map(|(k, v)| (k.clone(), v.clone()))
        .collect();
    if !kept.contains_key("failed") && kept.get("skipped").is_none_or(|v| !v.is_truthy()) {
        kept.insert("failed", false);
    }
    kept
}
