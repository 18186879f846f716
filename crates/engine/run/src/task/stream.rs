//! Sends the items of a loop to a host ahead of their turn.
//!
//! In: the items, and the task whose turn may not have come. Out: the attempt of each item, in order, at the item's turn.
//!
//! **Invariant:** an item is evaluated only when the one before has sent its job, and its job follows that one. So if an
//! item is deferred, no later one has changed anything, and all are evaluated again.
//!
//! Not here: which loops may be sent in this way (`ahead::may_stream`), and what follows from an attempt (`looped`).

use super::looped::Items;
use super::{Attempt, TaskExecution};
use crate::ahead::{self, JobSentSignal, PipelinedTask, Window};
use futures::future::{BoxFuture, OptionFuture};
use futures::stream::FuturesOrdered;
use futures::{FutureExt as _, StreamExt as _};
use quorate_vars::{TaskScope, Unknown};
use std::collections::VecDeque;
use tokio::sync::oneshot;

/// The items of a loop that run, or were sent ahead.
pub(super) struct ItemStream<'a> {
    execution: &'a TaskExecution<'a>,
    task: &'a PipelinedTask,
    items: &'a Items<'a>,
    /// What an item must not read before the one before it has ended.
    unknown: Unknown,
    window: Window,
    /// An item has no attempt if it is deferred.
    running: FuturesOrdered<BoxFuture<'a, Option<Attempt>>>,
    /// For each of them: signals that its turn has come.
    turns: VecDeque<oneshot::Sender<()>>,
    /// Receives the signal of the last one.
    last_sent: Option<oneshot::Receiver<JobSentSignal>>,
}

impl<'a> ItemStream<'a> {
    /// `None` if each item has to wait for the one before. `register` is the variable with the result of that one.
    pub(super) fn new(
        execution: &'a TaskExecution<'a>,
        items: &'a Items<'a>,
        register: Option<&str>,
    ) -> Option<Self> {
        let task = execution.pipelined.filter(|_| ahead::may_stream(execution.step))?;
        let variables = register.into_iter().map(str::to_owned).collect();
        Some(ItemStream {
            execution,
            task,
            items,
            unknown: Unknown { variables, ..ahead::unknown_after(execution.step, false) },
            window: task.window()?,
            running: FuturesOrdered::new(),
            turns: VecDeque::new(),
            last_sent: None,
        })
    }

    /// The attempt of the item after those that have ended. `None` if the task is dropped, or if the run is
    /// interrupted before any item `has_run`.
    pub(super) async fn next(&mut self, index: usize, scope: &TaskScope, has_run: bool) -> Option<Attempt> {
        loop {
            if self.running.is_empty() {
                self.push(index, scope, None);
            }
            if let Some(attempt) = self.first(index, scope).await {
                self.window.grow();
                return Some(attempt);
            }

            self.discard().await;
            if self.task.is_dropped() {
                return None;
            }
            if self.execution.run.is_interrupted() && !has_run {
                self.task.withdraw();
                return None;
            }
        }
    }

    /// Gives the first item its turn, and waits for it. Meanwhile, sends further items; after the last, the next task.
    async fn first(&mut self, index: usize, scope: &TaskScope) -> Option<Attempt> {
        let mut has_turn = false;
        loop {
            let next = index + self.running.len();
            let is_last = next == self.items.count();
            let may_send = is_last || self.window.has_room(self.running.len());
            let last_sent = OptionFuture::from(self.last_sent.as_mut().filter(|_| may_send));
            tokio::select! {
                biased;
                () = self.task.wait_for_turn(), if !has_turn => {
                    has_turn = true;
                    if self.task.is_dropped() {
                        return None;
                    }
                    self.turns.pop_front().map(|turn| turn.send(()));
                }
                Some(signal) = last_sent => {
                    self.last_sent = None;
                    match signal {
                        Ok(signal) if is_last => self.task.allow_next(signal),
                        Ok(signal) => self.push(next, scope, Some(signal)),
                        Err(_) => {}
                    }
                }
                attempt = self.running.next() => return attempt.flatten(),
            }
        }
    }

    /// Begins an item. `after` is the signal of the item before, if that has not ended.
    fn push(&mut self, nth: usize, scope: &TaskScope, after: Option<JobSentSignal>) {
        let mut scope = scope.fork();
        for name in self.unknown.variables.iter().filter(|_| after.is_some()) {
            scope.locals.remove(name);
        }
        scope.locals.update(&self.items.locals(nth));

        let ((sent, is_sent), (turn, turn_begins)) = (oneshot::channel(), oneshot::channel());
        let item = self.task.item(after, &self.unknown, turn_begins, |signal| drop(sent.send(signal)));
        scope.view = Some(item.view());
        self.turns.push_back(turn);
        self.last_sent = Some(is_sent);

        let execution = self.execution;
        let attempt = async move {
            let attempt = TaskExecution { pipelined: Some(&item), nth, ..*execution }.item(scope).await;
            item.end_early_part(false).await;
            (!item.is_deferred()).then_some(attempt)
        };
        self.running.push_back(attempt.boxed());
    }

    /// Ends the items that were sent ahead. They are not cancelled, since one may be writing to the connection.
    pub(super) async fn discard(&mut self) {
        if !self.running.is_empty() {
            self.window.shrink();
        }
        self.task.note_repetition();
        self.turns.clear();
        while self.running.next().await.is_some() {}
    }
}
