//! What a pool needs from the lead of a fleet, whose other controllers hold the connections to the hosts.

use crate::{Become, Channel, ConnectError, Link, Pool, Target};
use futures::future::BoxFuture;
use quorate_value::Dict;
use std::sync::Arc;

/// The outcome of a job that was sent to a host through a worker that was lost.
#[derive(Debug, Clone)]
pub enum WorkerOutcome {
    /// The job ended with this result.
    Ended(Dict),
    /// The job started, but its result is unknown.
    Unknown,
    /// The job did not start.
    Never,
}

/// `quorate_fleet::Lead` implements and describes these.
pub trait FleetLead: Send + Sync {
    fn link<'a>(
        &'a self,
        pool: &'a Pool,
        target: &'a Target,
        escalation: Option<&'a Become>,
    ) -> BoxFuture<'a, Result<Arc<Link>, ConnectError>>;
    fn command<'a>(
        &'a self,
        target: &'a Target,
        line: &'a str,
    ) -> BoxFuture<'a, Result<Option<Channel>, ConnectError>>;
    fn reset<'a>(&'a self, host: &'a str) -> BoxFuture<'a, ()>;
    fn end(&self) -> BoxFuture<'_, ()>;
    fn seal_with(&self, seal: [u8; 32]);
    fn result_key(&self) -> [u8; 32];
    fn is_lost(&self) -> bool;
    fn is_over(&self) -> bool;
    fn job_outcome(&self, target: &Target, escalation: Option<&Become>, name: &str) -> WorkerOutcome;
}
