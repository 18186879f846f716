//! Several controllers share one run: one leads it, the others (workers) hold the connections to its hosts.
//!
//! In: an etcd cluster that all of them can reach, and the name of the fleet. Out: for the leader, [`Lead::link`],
//! which replaces its own connections; for a worker, [`work`].
//!
//! The keys in etcd below `/quorate/fleet/NAME/`:
//!
//! | key | content | deleted with |
//! |---|---|---|
//! | `lead` | the leader, its run and public key | the leader's lease |
//! | `workers/ID` | a worker: its address, public key and capacity | the worker's lease |
//! | `runs/RUN/wanted/HOST` | a host that the run needs | the leader's lease |
//! | `runs/RUN/hosts/HOST` | the worker that has the host, claimed by compare-and-swap | the worker's lease |
//! | `runs/RUN/shunned/ID` | a worker that the leader cannot reach | the leader's lease |
//!
//! Data to and from helpers does not go through etcd, but over one SSH connection from the leader to each worker. Both
//! sides create their keys for it when they start and have them only in memory. All clients that can write below that
//! prefix are trusted.
//!
//! Not here: tasks, barriers and the guard. Only the leader has them, so they apply to the whole run.

mod claim;
mod lead;
mod relay;
mod worker;

pub use lead::Lead;
pub use quorate_connect::{FleetState, LeadEntry, WorkerEntry, WorkerOutcome};
pub use worker::{JoinOptions, work};

use claim::Assignments;
use quorate_etcd::kv::{Compare, CompareOp, LeaseId, PutOptions, Txn, TxnOp};
use quorate_etcd::lock::{LockError, any_voter};
use quorate_etcd::mirror::{Mirror, MirroredKeys};
use quorate_etcd::{Access, Endpoint, EtcdError, MemberClient};
use russh::keys::{PrivateKey, PublicKey};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How many seconds the etcd entries of a controller stay after it stops responding.
const LEASE_SECONDS: u32 = 10;
/// How many hosts are claimed or released at the same time.
const MAX_CONCURRENT_CLAIMS: usize = 64;
/// The user name for SSH connections from the leader to a worker, which ignores it.
const USER: &str = "fleet";

/// Why a controller cannot join, lead or read a fleet.
#[derive(Debug, thiserror::Error)]
pub enum FleetError {
    /// Another controller leads.
    #[error("the fleet `{fleet}` is already led by {leader}")]
    Led {
        /// The fleet.
        fleet: String,
        /// The name of the other controller.
        leader: String,
    },
    /// The etcd cluster of the fleet cannot be used.
    #[error("cannot use the fleet's etcd: {0}")]
    Etcd(#[from] EtcdError),
    /// Another worker has the same id.
    #[error("another controller has the same ID in the fleet: {0}")]
    Taken(String),
    /// The system returned no random bytes for keys and IDs.
    #[error("cannot generate a key: {0}")]
    Random(#[from] std::io::Error),
}

impl From<LockError> for FleetError {
    fn from(error: LockError) -> Self {
        match error {
            LockError::Held { owner } => FleetError::Taken(owner),
            LockError::Etcd(error) => FleetError::Etcd(error),
        }
    }
}

/// The etcd cluster and the name of a fleet.
#[derive(Clone)]
pub struct FleetAddress {
    /// Client URLs of the cluster.
    pub endpoints: Vec<Endpoint>,
    /// The credentials for the cluster.
    pub access: Access,
    /// The fleet's name.
    pub name: String,
}

impl FleetAddress {
    fn prefix(&self) -> String {
        format!("/quorate/fleet/{}/", self.name)
    }

    async fn mirror(&self) -> Result<Mirror, EtcdError> {
        Mirror::of(&self.endpoints, &self.access, &self.prefix()).await
    }
}

fn parse_entry<T: for<'a> Deserialize<'a>>(value: &[u8]) -> Option<T> {
    serde_json::from_slice(value).ok()
}

fn entry_json(entry: &impl Serialize) -> String {
    serde_json::to_string(entry).expect("entries are names and numbers")
}

fn parse_public_key(text: &str) -> Option<PublicKey> {
    PublicKey::from_openssh(text).ok()
}

/// Creates a key pair that exists only in this process.
fn new_key() -> std::io::Result<(Arc<PrivateKey>, String)> {
    use russh::keys::ssh_key::private::Ed25519Keypair;
    let seed = zeroize::Zeroizing::new(quorate_playbook::os::random::<32>()?);
    let key = PrivateKey::from(Ed25519Keypair::from_seed(&seed));
    let public = key.public_key().to_openssh().map_err(std::io::Error::other)?;
    Ok((Arc::new(key), public))
}

fn new_id() -> std::io::Result<String> {
    Ok(quorate_protocol::hex(&quorate_playbook::os::random::<6>()?))
}

/// The default name of this controller: its host name and process ID.
pub fn own_name() -> String {
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    format!("{host}-{}", std::process::id())
}

fn state_of(seen: &MirroredKeys) -> FleetState {
    let lead = seen.keys.get("lead").and_then(|kv| parse_entry::<LeadEntry>(&kv.value));
    let workers = seen
        .below("workers/")
        .filter_map(|(id, kv)| Some((id.to_owned(), parse_entry::<WorkerEntry>(&kv.value)?)))
        .collect();
    let run = lead.as_ref().map(|lead| lead.run.clone()).unwrap_or_default();
    let held = |host: &str| {
        let kv = seen.keys.get(&format!("runs/{run}/hosts/{host}"))?;
        Some(String::from_utf8_lossy(&kv.value).into_owned())
    };
    let below = |what: &str| {
        let names: Vec<String> =
            seen.below(&format!("runs/{run}/{what}/")).map(|(name, _)| name.to_owned()).collect();
        names
    };
    let hosts = below("wanted").into_iter().map(|host| (host.clone(), held(&host))).collect();
    FleetState { lead, workers, hosts, shunned: below("shunned") }
}

/// The workers and hosts from which workers compute their claims. Workers that the leader cannot reach, and those
/// with another helper, are left out.
fn assignments(state: &FleetState) -> Assignments {
    let helper = state.lead.as_ref().map(|lead| lead.helper.as_str());
    let usable = state
        .workers
        .iter()
        .filter(|(id, worker)| !state.shunned.contains(id) && Some(worker.helper.as_str()) == helper);
    Assignments {
        workers: usable.map(|(id, worker)| (id.clone(), worker.carries)).collect(),
        wanted: state.hosts.iter().map(|(host, _)| host.clone()).collect(),
        held: state.hosts.iter().filter_map(|(host, by)| Some((host.clone(), by.clone()?))).collect(),
    }
}

/// Reads the state of a fleet.
pub async fn read_state(meeting: &FleetAddress) -> Result<FleetState, FleetError> {
    let mirror = meeting.mirror().await?;
    let seen = mirror.receiver().borrow().clone();
    Ok(state_of(&seen))
}

/// Writes to the fleet's etcd cluster. If a member does not answer, the next attempt uses another one.
struct Etcd {
    meeting: FleetAddress,
    client: tokio::sync::Mutex<Option<MemberClient>>,
}

impl Etcd {
    fn new(meeting: &FleetAddress) -> Arc<Self> {
        Arc::new(Etcd { meeting: meeting.clone(), client: tokio::sync::Mutex::default() })
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.meeting.prefix())
    }

    async fn client(&self) -> Result<MemberClient, EtcdError> {
        let mut client = self.client.lock().await;
        if let Some(client) = &*client {
            return Ok(client.clone());
        }
        let found = Box::pin(any_voter(&self.meeting.endpoints, &self.meeting.access)).await?;
        Ok(client.insert(found).clone())
    }

    /// Sends a transaction, and sends it again after an error. So all transactions here must have the same effect if
    /// they are sent twice, due to their comparisons or their values.
    async fn txn(&self, txn: Txn) -> Result<bool, EtcdError> {
        let first = match self.client().await {
            Ok(client) => client.txn(txn.clone()).await,
            Err(error) => Err(error),
        };
        let done = if let Ok(done) = first {
            done
        } else {
            *self.client.lock().await = None;
            self.client().await?.txn(txn).await?
        };
        Ok(done.succeeded)
    }

    /// Claims a host for a worker if the host is free and needed, and the leader can reach the worker.
    async fn claim(&self, run: &str, host: &str, me: &str, lease: LeaseId) -> Result<bool, EtcdError> {
        let key = self.key(&format!("runs/{run}/hosts/{host}"));
        let free = Compare::create_revision(key.as_str(), CompareOp::Equal, 0);
        let wanted = self.key(&format!("runs/{run}/wanted/{host}"));
        let wanted = Compare::create_revision(wanted, CompareOp::Greater, 0);
        let shunned = self.key(&format!("runs/{run}/shunned/{me}"));
        let not_shunned = Compare::create_revision(shunned, CompareOp::Equal, 0);
        let put = TxnOp::put(key, me, Some(PutOptions::new().with_lease(lease.raw())));
        self.txn(Txn::new().when([free, wanted, not_shunned]).and_then([put])).await
    }

    /// Releases a host if this worker has it.
    async fn release(&self, run: &str, host: &str, of: &str) -> Result<bool, EtcdError> {
        let key = self.key(&format!("runs/{run}/hosts/{host}"));
        let held_by_worker = Compare::value(key.as_str(), CompareOp::Equal, of);
        self.txn(Txn::new().when([held_by_worker]).and_then([TxnOp::delete(key, None)])).await
    }

    async fn put(&self, name: &str, value: &str, lease: LeaseId) -> Result<(), EtcdError> {
        let put = TxnOp::put(self.key(name), value, Some(PutOptions::new().with_lease(lease.raw())));
        self.txn(Txn::new().and_then([put])).await.map(drop)
    }
}

/// Claims and releases hosts until this future is dropped.
async fn claim_hosts(
    etcd: Arc<Etcd>,
    me: String,
    lease: LeaseId,
    mut seen: watch::Receiver<Arc<MirroredKeys>>,
) {
    loop {
        let now = seen.borrow_and_update().clone();
        let picture = state_of(&now);
        let assignments = assignments(&picture);
        let run = picture.lead.map(|lead| lead.run).unwrap_or_default();
        let to_claim = assignments.to_claim(&me);
        let mut failed = false;
        for batch in to_claim.chunks(MAX_CONCURRENT_CLAIMS) {
            let attempts = batch.iter().map(|host| etcd.claim(&run, host, &me, lease));
            failed |= futures::future::join_all(attempts).await.iter().any(Result::is_err);
        }
        // release the hosts that are no longer needed, including those of other runs
        let not_wanted: Vec<(String, String)> = now
            .below("runs/")
            .filter(|(_, kv)| kv.value == me.as_bytes())
            .filter_map(|(rest, _)| {
                let (of, rest) = rest.split_once('/')?;
                let host = rest.strip_prefix("hosts/")?;
                (!now.keys.contains_key(&format!("runs/{of}/wanted/{host}")))
                    .then(|| (of.to_owned(), host.to_owned()))
            })
            .collect();
        for batch in not_wanted.chunks(MAX_CONCURRENT_CLAIMS) {
            let attempts = batch.iter().map(|(run, host)| etcd.release(run, host, &me));
            failed |= futures::future::join_all(attempts).await.iter().any(Result::is_err);
        }
        if failed {
            tokio::time::sleep(Duration::from_millis(500)).await;
        } else if seen.changed().await.is_err() {
            return;
        }
    }
}
