//! What a pool needs from the lead of a fleet, whose other controllers hold the connections to the hosts.

use crate::{Become, Channel, ConnectError, Link, Pool, Target};
use futures::future::BoxFuture;
use quorate_value::Dict;
use serde::{Deserialize, Serialize};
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

/// The etcd entry of a worker.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WorkerEntry {
    /// The name that is shown to users.
    pub name: String,
    /// The `host:port` at which the leader reaches it; `None` for the leader itself, which needs no connection.
    pub address: Option<String>,
    /// Its public key.
    pub key: String,
    /// Its capacity in relation to the other workers.
    pub carries: u32,
    /// The hash of the helper that it copies to hosts.
    pub helper: String,
}

/// The etcd entry of the leader.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LeadEntry {
    /// The name that is shown to users.
    pub name: String,
    /// The ID of its run.
    pub run: String,
    /// Its public key.
    pub key: String,
    /// The hash of its helper; workers with another helper get no hosts.
    pub helper: String,
}

/// The state of a fleet at one moment.
pub struct FleetState {
    /// The leader, if there is one.
    pub lead: Option<LeadEntry>,
    /// The workers by ID.
    pub workers: Vec<(String, WorkerEntry)>,
    /// The hosts that the leader's run needs, each with the ID of the worker that has it.
    pub hosts: Vec<(String, Option<String>)>,
    /// The IDs of the workers that the leader cannot reach.
    pub shunned: Vec<String>,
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
    fn fleet_state(&self) -> FleetState;
    fn is_lost(&self) -> bool;
    fn is_over(&self) -> bool;
    fn job_outcome(&self, target: &Target, escalation: Option<&Become>, name: &str) -> WorkerOutcome;
}
