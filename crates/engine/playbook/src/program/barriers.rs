//! Barriers: positions that a host may pass only when all other hosts have reached them.
//!
//! In: a program and its strategy. Out: the barrier before each position, if any.
//!
//! **Invariant:** with the linear strategy, each step has a barrier. Hosts can meet in ways that no playbook shows, such
//! as a shared folder, so no step is exempt because of what it does.
//!
//! Not here: jobs that change nothing, which are sent past a barrier (`run::ahead`); `serial` batches and the guard's
//! decisions (`run`).

use super::steps::{Slot, SlotContent};
use crate::playbook::{InheritedKeyword, Keywords};
use std::sync::Arc;

/// Why hosts wait for each other at a position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Barrier {
    /// A step begins when the one before has ended on all hosts.
    Linear,
    /// One failure ends the play for all hosts.
    ErrorsFatal,
}

impl Barrier {
    /// The reason, as shown to the user.
    pub fn reason(self) -> &'static str {
        match self {
            Barrier::Linear => "the strategy is linear",
            Barrier::ErrorsFatal => "one failure ends the play",
        }
    }
}

/// What determines the barriers of a play, besides its steps.
#[derive(Debug, Clone, Default)]
pub struct BarrierRules {
    /// Keywords of the play itself.
    pub play: Arc<Keywords>,
    /// Whether no position has a barrier (strategies `free` and `host_pinned`).
    pub none: bool,
    /// Whether `max_fail_percentage` is set.
    pub counts_failures: bool,
}

/// The barrier before each position.
pub fn barriers(program: &[Slot], rules: &BarrierRules) -> Vec<Option<Barrier>> {
    let before = |slot: &Slot| {
        let keywords = match &slot.node {
            SlotContent::Step(step) => &step.keywords,
            SlotContent::Flush => &rules.play,
            SlotContent::Open(_)
            | SlotContent::Rescue(_)
            | SlotContent::Always(_)
            | SlotContent::Close(_)
            | SlotContent::RoleEnd(_) => return None,
        };
        let fatal = keywords.get(InheritedKeyword::AnyErrorsFatal);
        let is_fatal = rules.counts_failures
            || fatal.is_some_and(|it| it.to_bool_loose() != Some(false) && !it.is_null());
        Some(if is_fatal { Barrier::ErrorsFatal } else { Barrier::Linear })
    };
    program.iter().map(|slot| before(slot).filter(|_| !rules.none)).collect()
}
