//! Finds the handlers that a task notifies: by name, by role and name, or by topic.
//!
//! Source: "Handlers" of Ansible's documentation.

use super::batch::Batch;
use super::runner::Runner;
use super::task::TaskResult;
use crate::program::Step;
use crate::report::Event;
use crate::vars::{TaskScope, render};
use quorate_value::{Span, Str, Value, str_of};
use std::collections::HashSet;
use std::sync::Arc;

/// A handler's number, its name without and with its role, its topics.
type HandlerTitles = (usize, String, String, Vec<String>);

impl Runner {
    /// Records the handlers that a task notifies. Returns false if one of them does not exist, and the run has to end.
    pub(super) fn notify_all(
        &mut self,
        batch: &mut Batch,
        index: usize,
        step: &Arc<Step>,
        done: &TaskResult,
    ) -> bool {
        if done.notify.is_empty() {
            return true;
        }
        let titles = self.handler_titles(batch, &batch.names[index]);
        let mut all_exist = true;
        for handler in &done.notify {
            all_exist &= self.notify(batch, index, step, &titles, handler);
        }
        all_exist
    }

    /// The names and topics by which each handler can be notified, with templates rendered for a host.
    fn handler_titles(&self, batch: &Batch, name: &Arc<str>) -> Vec<HandlerTitles> {
        batch
            .handlers
            .iter()
            .enumerate()
            .map(|(number, handler)| {
                let scope = TaskScope::new(&self.run.shared, &batch.vars, name, Some(handler));
                let text = |value: &Str| {
                    render::value(&scope, &Value::Str(value.clone())).map(|v| str_of(&v)).unwrap_or_default()
                };
                let plain = handler.task.name.as_ref().map(text).unwrap_or_default();
                let full = match &handler.context.role {
                    Some(role) => format!("{} : {plain}", role.role.name),
                    None => plain.clone(),
                };
                // ansible-core does not render templates in topics
                let mut listens: Vec<String> = handler
                    .task
                    .listen
                    .iter()
                    .flat_map(|v| match v {
                        Value::List(items) => items.iter().map(str_of).collect::<Vec<_>>(),
                        other => vec![str_of(other)],
                    })
                    .collect();
                if let Some(role) = &handler.context.role {
                    // topics can also be written with the role in front; of a collection's role, with its full or short
                    // name
                    let named: Vec<String> = listens
                        .iter()
                        .flat_map(|topic| {
                            [role.role.name.as_ref(), role.role.short_name()]
                                .map(|r| format!("{r} : {topic}"))
                        })
                        .collect();
                    listens.extend(named);
                    if role.role.collection && !plain.is_empty() {
                        listens.push(format!("{} : {plain}", role.role.short_name()));
                    }
                }
                (number, plain, full, listens)
            })
            .collect()
    }

    /// Records a handler for a host. Returns false if it does not exist, and the run has to end.
    fn notify(
        &mut self,
        batch: &mut Batch,
        index: usize,
        step: &Arc<Step>,
        titles: &[HandlerTitles],
        wanted: &str,
    ) -> bool {
        let name = batch.names[index].clone();
        let mut found = Vec::new();
        // If several handlers have this name, the last role or play with handlers wins, and in it the first handler.
        let mut searched: Vec<&HandlerTitles> = Vec::with_capacity(titles.len());
        let source = |number: usize| batch.handlers[number].context.role.as_ref().map(Arc::as_ptr);
        for group in titles.chunk_by(|a, b| source(a.0) == source(b.0)).rev() {
            searched.extend(group);
        }
        for (number, plain, full, listens) in &searched {
            if plain.is_empty() && listens.is_empty() {
                self.warn_if_unusable(batch, step, &name, *number);
            }
            if !plain.is_empty() && (plain == wanted || full == wanted) {
                found.push(*number);
                break;
            }
        }
        let mut seen: HashSet<&str> = HashSet::new();
        for (number, plain, _, listens) in &searched {
            if listens.iter().any(|topic| topic == wanted) && (plain.is_empty() || seen.insert(plain)) {
                found.push(*number);
            }
        }
        if found.is_empty() {
            let known: Vec<String> = titles
                .iter()
                .flat_map(|(_, plain, full, listens)| {
                    let mut all = vec![plain.clone(), full.clone()];
                    all.extend(listens.iter().cloned());
                    all
                })
                .filter(|n| !n.is_empty())
                .collect();
            let near = quorate_yaml::nearest(wanted, known.iter().map(String::as_str))
                .first()
                .map(|n| format!(" Did you mean '{n}'?"))
                .unwrap_or_default();
            let message = format!(
                "The requested handler '{wanted}' was not found in either the main handlers list nor in the listening handlers list"
            );
            // Ansible's message has no full stop
            let whole = near.is_empty() && self.run.shared.options.ansible_mode;
            let message = if whole { message } else { format!("{message}.{near}") };
            if self.run.shared.settings.flag("ERROR_ON_MISSING_HANDLER") {
                let place =
                    if self.run.shared.options.ansible_mode { Span::default() } else { step.task.span };
                let text = format!("[ERROR]: {message}\n{}", crate::report::origin(place));
                self.run.emit(Event::Refused { text: text.trim_end().to_owned() });
                self.aborted = true;
                batch.schedule.abort();
                return false;
            }
            self.run.emit(Event::Warning(message));
            return true;
        }
        for number in found {
            if batch.schedule.notify(index, number) {
                let handler = batch.handlers[number].title();
                let event = Event::Notified { wanted: wanted.to_owned(), handler, host: name.clone() };
                self.emit(batch, step.id, event);
            }
        }
        true
    }

    /// Warns that a handler cannot be notified if its name cannot be rendered.
    fn warn_if_unusable(&mut self, batch: &mut Batch, step: &Step, host: &Arc<str>, number: usize) {
        let handler = &batch.handlers[number];
        let Some(written) = handler.task.name.as_ref() else { return };
        let scope = TaskScope::new(&self.run.shared, &batch.vars, host, Some(handler));
        if let Err(error) = render::value(&scope, &Value::Str(written.clone())) {
            let text = format!(
                "Handler '{}' is unusable because it has no listen topics and the name could not be templated (host-specific variables are not supported in handler names). The error: {}",
                written.as_str(),
                error.detail()
            );
            if self.reported_unusable.insert(text.clone()) {
                self.emit(batch, step.id, Event::Warning(text));
            }
        }
    }
}
