//! Messages that are repeated after the recap: those of `debug` tasks with `vars: {quorate_summary: true}`.
//!
//! The output of tasks and the recap may fill several screens, so that users would miss an important message between
//! them. A task can also set `quorate_confirm` to `NAME=VALUE`: the variable with which the same command makes the
//! changes that it has only shown.

use quorate_value::{Value, str_of};
use quorate_vars::{TaskScope, render};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

/// As `quorate_confirm`: changes are pending, and the message names another command for them.
pub const OTHER_COMMAND: &str = "other command";

/// Collects the messages of a run, in their order.
#[derive(Debug, Default)]
pub struct RunSummary {
    messages: Mutex<SummaryMessages>,
    has_command: AtomicBool,
}

/// The collected messages.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct SummaryMessages {
    /// The lines, without duplicates.
    pub lines: Vec<String>,
    /// `NAME=VALUE` of each variable that confirms changes. There may be several, for example one for each cluster.
    pub confirm: Vec<String>,
}

impl RunSummary {
    /// Adds the message of a task if its variable `quorate_summary` is true.
    pub fn add(&self, scope: &TaskScope, message: &Value) {
        let variable = |name: &str| render::value(scope, &scope.lookup(name)?).ok();
        if variable("quorate_summary").and_then(|wanted| wanted.to_bool_loose()) != Some(true) {
            return;
        }
        if scope.view.as_ref().is_some_and(|view| view.before_turn()) {
            return;
        }
        let mut messages = self.messages.lock().unwrap_or_else(PoisonError::into_inner);
        let lines = match message {
            Value::List(lines) => lines.iter().map(str_of).collect(),
            message => vec![str_of(message)],
        };
        for line in lines {
            let line = line.trim_end().to_owned();
            if !messages.lines.contains(&line) {
                messages.lines.push(line);
            }
        }
        if let Some(confirm) = variable("quorate_confirm").map(|confirm| str_of(&confirm))
            && !confirm.is_empty()
            && !messages.confirm.contains(&confirm)
        {
            messages.confirm.push(confirm);
        }
    }

    /// Notes that the caller prints the command that confirms changes, so that messages leave it out.
    pub fn end_with_command(&self) {
        self.has_command.store(true, Ordering::Relaxed);
    }

    /// Whether [`Self::end_with_command`] was called.
    pub fn ends_with_command(&self) -> bool {
        self.has_command.load(Ordering::Relaxed)
    }

    /// Returns the collected messages, and removes them.
    pub fn take(&self) -> SummaryMessages {
        std::mem::take(&mut self.messages.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
