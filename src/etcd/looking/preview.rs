//! What a preview has seen. It changes nothing, so it asks each member and each host once, and waits for no time-out twice.
//!
//! **Invariant:** a task that runs for real, also in a preview (`check_mode: false`), gets no earlier answer.

use super::facts::Answer;
use crate::etcd::context::cluster::GuardContext;
use quorate_etcd::observe::Memory;
use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Instant;

/// The reports on members with their times, by host and question.
type Reports = HashMap<(String, String), (Answer, Instant)>;

#[derive(Default)]
pub(crate) struct Preview {
    members: Memory,
    reports: Mutex<Reports>,
    began: OnceLock<Instant>,
}

impl Preview {
    /// `None` unless this step is part of a preview.
    pub(crate) fn of(context: &GuardContext) -> Option<&Self> {
        context.run.etcd().preview.get().filter(|_| context.is_check).map(|preview| &**preview)
    }

    /// When the first observation began. All waits for an election count from then.
    pub(crate) fn began(&self) -> Instant {
        *self.began.get_or_init(Instant::now)
    }

    /// What the members have answered.
    pub(super) fn members(&self) -> &Memory {
        self.began();
        &self.members
    }

    /// The earlier answer of a host to a question, or else the one that `ask` gets.
    pub(super) async fn report(&self, asked: (String, String), ask: impl Future<Output = Answer>) -> Answer {
        let earlier = self.reports().get(&asked).filter(|(_, at)| at.elapsed() < Memory::VALID_FOR).cloned();
        if let Some((answer, _)) = earlier {
            return answer;
        }
        let answer = ask.await;
        self.reports().insert(asked, (answer.clone(), Instant::now()));
        answer
    }

    /// Members and hosts are asked again.
    pub(crate) fn forget(&self) {
        self.members.forget();
        self.reports().clear();
    }

    fn reports(&self) -> MutexGuard<'_, Reports> {
        self.reports.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
