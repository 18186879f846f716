//! Finds the handlers that a task notifies: by name, by role and name, or by topic.
//!
//! Source: "Handlers" of Ansible's documentation.

use super::batch::Batch;
use super::runner::Runner;
use super::schedule::Included;
use super::task::TaskResult;
use quorate_playbook::program::{SlotContent, Step};
use quorate_report::Event;
use quorate_value::{Span, Str, Value, str_of};
use quorate_vars::{TaskScope, render};
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

/// A handler's number, its name without and with its role, its topics.
type HandlerTitles = (usize, String, String, Vec<String>);

/// A handler's place in a search. If several have a name, the last role or play with handlers wins, and in it the first
/// handler. So this is the number of that role or play, and the handler's number.
type Rank = (Reverse<usize>, usize);

/// The handlers of a batch by what notifies them, so that a notification does not read all of them.
#[derive(Default)]
pub(super) struct HandlerIndex {
    /// The last handler, and its rank.
    last: Option<(Arc<Step>, Rank)>,
    /// For each name that is no template: the first handler with it.
    by_name: HashMap<String, Rank>,
    /// For each topic: the first listener with each such name, and by their numbers those without a name.
    by_topic: HashMap<String, HashMap<(String, Option<usize>), Rank>>,
    /// The handlers whose names are templates.
    templated: BTreeSet<Rank>,
    /// Those of them that have topics. In a collection, the name is one.
    templated_listeners: Vec<Rank>,
}

impl HandlerIndex {
    pub(super) fn new(handlers: &[Arc<Step>]) -> Self {
        let mut index = HandlerIndex::default();
        for handler in handlers {
            index.push(handler);
        }
        index
    }

    fn push(&mut self, handler: &Arc<Step>) {
        let role = |handler: &Step| handler.context.role.as_ref().map(Arc::as_ptr);
        let rank = self.last.as_ref().map_or((Reverse(0), 0), |(last, (Reverse(source), number))| {
            (Reverse(source + usize::from(role(last) != role(handler))), number + 1)
        });
        self.last = Some((handler.clone(), rank));

        let (number, plain, full, listens) =
            titles(rank.1, handler, handler.given_name().unwrap_or_default().to_owned());
        if handler.task.name.as_ref().is_some_and(Str::is_template) {
            self.templated.insert(rank);
            self.templated_listeners.extend((!listens.is_empty()).then_some(rank));
            return;
        }
        let keep_first = |known: &mut Rank| *known = rank.min(*known);
        for topic in listens {
            let listener = (plain.clone(), plain.is_empty().then_some(number));
            keep_first(self.by_topic.entry(topic).or_default().entry(listener).or_insert(rank));
        }
        if !plain.is_empty() {
            for name in [plain, full] {
                keep_first(self.by_name.entry(name).or_insert(rank));
            }
        }
    }

    /// The handlers that a name or topic notifies, and those that nothing can notify. `titles_of` renders their names.
    pub(super) fn find(
        &self,
        wanted: &str,
        titles_of: impl Fn(usize) -> HandlerTitles,
    ) -> (Vec<usize>, Vec<usize>) {
        let (mut named, mut unusable) = (self.by_name.get(wanted).copied(), Vec::new());
        for rank in &self.templated {
            if named.is_some_and(|named| named < *rank) {
                break;
            }
            let (number, plain, full, listens) = titles_of(rank.1);
            if plain.is_empty() && listens.is_empty() {
                unusable.push(number);
            }
            if !plain.is_empty() && (plain == wanted || full == wanted) {
                named = Some(*rank);
            }
        }

        let fixed = self.by_topic.get(wanted).into_iter().flat_map(HashMap::values);
        let listeners: BTreeSet<&Rank> = fixed.chain(&self.templated_listeners).collect();
        let (mut found, mut seen) = (Vec::from_iter(named.map(|rank| rank.1)), HashSet::new());
        for (number, plain, _, listens) in listeners.into_iter().map(|rank| titles_of(rank.1)) {
            if listens.iter().any(|topic| topic == wanted) && (plain.is_empty() || seen.insert(plain)) {
                found.push(number);
            }
        }
        (found, unusable)
    }
}

/// The names and topics by which a handler with this rendered name can be notified.
pub(super) fn titles(number: usize, handler: &Step, plain: String) -> HandlerTitles {
    // ansible-core does not render templates in topics
    let topics = handler.task.listen.iter().flat_map(|it| it.as_list().unwrap_or(std::slice::from_ref(it)));
    let mut listens: Vec<String> = topics.map(str_of).collect();
    let Some(role) = handler.context.role.as_ref().map(|role| &role.role) else {
        return (number, plain.clone(), plain, listens);
    };
    // topics can also be written with the role in front; of a collection's role, with its full or short name
    let with_role =
        |topic: &String| [role.name.as_str(), role.short_name()].map(|role| format!("{role} : {topic}"));
    let named: Vec<String> = listens.iter().flat_map(with_role).collect();
    listens.extend(named);
    if role.collection && !plain.is_empty() {
        listens.push(format!("{} : {plain}", role.short_name()));
    }
    let full = format!("{} : {plain}", role.name);
    (number, plain, full, listens)
}

impl Runner {
    /// Records the handlers that a task notifies. Returns false if one of them does not exist, and the run has to end.
    pub(super) fn notify_all(
        &mut self,
        batch: &mut Batch,
        index: usize,
        step: &Arc<Step>,
        done: &TaskResult,
    ) -> bool {
        let mut all_exist = true;
        for handler in &done.notify {
            all_exist &= self.notify(batch, index, step, handler);
        }
        all_exist
    }

    /// The titles of a handler, with its name rendered for a host.
    fn handler_titles(&self, batch: &Batch, host: &Arc<str>, number: usize) -> HandlerTitles {
        let handler = &batch.handlers[number];
        let scope = TaskScope::new(&self.run.shared, &batch.vars, host, Some(handler));
        let name =
            handler.task.name.as_ref().and_then(|name| render::value(&scope, &Value::Str(name.clone())).ok());
        titles(number, handler, name.as_ref().map_or_default(str_of))
    }

    /// [`HandlerIndex::find`] with the names that the handlers have for a host.
    fn find_handlers(&self, batch: &Batch, host: &Arc<str>, wanted: &str) -> (Vec<usize>, Vec<usize>) {
        batch.handler_index.find(wanted, |number| self.handler_titles(batch, host, number))
    }

    /// Adds the handlers of an include. They take over the pending notifications of their names, so the handler of a role
    /// that is included twice runs once.
    pub(super) fn add_handlers(&self, batch: &mut Batch, included: &mut Included) {
        for slot in &included.handlers {
            if let SlotContent::Step(handler) = &slot.node {
                batch.handler_index.push(handler);
                batch.handlers.push(handler.clone());
            }
        }
        batch.schedule.add_handlers(std::mem::take(&mut included.handlers));
        // handlers that are running have their place in the program already
        let is_handler = |step| batch.schedule.find(step).is_some_and(|(_, step)| step.context.handlers);
        if batch.free || included.slots.iter().any(|(step, _)| is_handler(*step)) {
            return;
        }
        for index in 0..batch.names.len() {
            let mut pending = std::mem::take(&mut batch.notifications[index]);
            pending.retain(|_, handlers| handlers.iter().all(|it| batch.schedule.is_notified(index, *it)));
            pending
                .values()
                .flatten()
                .for_each(|handler| batch.schedule.withdraw_notification(index, *handler));
            for (wanted, handlers) in &mut pending {
                *handlers = self.find_handlers(batch, &batch.names[index], wanted).0;
                for handler in &*handlers {
                    batch.schedule.notify(index, *handler);
                }
            }
            batch.notifications[index] = pending;
        }
    }

    /// Records a handler for a host. Returns false if it does not exist, and the run has to end.
    fn notify(&mut self, batch: &mut Batch, index: usize, step: &Arc<Step>, wanted: &str) -> bool {
        let name = batch.names[index].clone();
        let (found, unusable) = self.find_handlers(batch, &name, wanted);
        for number in unusable {
            self.warn_if_unusable(batch, step, &name, number);
        }
        batch.notifications[index].insert(wanted.to_owned(), found.clone());
        if found.is_empty() {
            let known: Vec<String> = (0..batch.handlers.len())
                .map(|number| self.handler_titles(batch, &name, number))
                .flat_map(|(_, plain, full, listens)| [plain, full].into_iter().chain(listens))
                .filter(|n| !n.is_empty())
                .collect();
            let near = quorate_yaml::nearest(wanted, known.iter().map(String::as_str))
                .first()
                .map_or_default(|n| format!(" Did you mean '{n}'?"));
            let message = format!(
                "The requested handler '{wanted}' was not found in either the main handlers list nor in the listening handlers list"
            );
            // Ansible's message has no full stop
            let whole = near.is_empty() && self.run.shared.options.ansible_mode;
            let message = if whole { message } else { format!("{message}.{near}") };
            if self.run.shared.settings.flag("ERROR_ON_MISSING_HANDLER") {
                let place =
                    if self.run.shared.options.ansible_mode { Span::default() } else { step.task.span };
                let text = format!("[ERROR]: {message}\n{}", quorate_report::origin(place));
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
