//! A lock for operators: a key in the cluster, attached to a lease, which expires if its owner dies.
//!
//! In: the cluster's endpoints and a description of the owner. Out: a [`EtcdLock`], which renews its lease through any
//! member that answers. So it survives restarts of single members. [`EtcdLock::is_lost`] shows whether the renewal has
//! failed.
//!
//! Not here: the lock for a cluster that does not exist yet (a file lock on the controller).

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::client::{Access, MemberClient};
use crate::endpoint::Endpoint;
use crate::error::{Answer, EtcdError};
use crate::kv::{Compare, CompareOp, LeaseId, ReadConsistency, Txn, TxnOp};

/// Why the lock could not be acquired.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LockError {
    /// Another client holds the lock.
    #[error("held by {owner}")]
    Held {
        /// The description that the holder has written.
        owner: String,
    },
    /// No member answered.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
}

/// An acquired lock. Dropping it stops the renewal, so others can acquire the lock after the lease has expired.
/// [`EtcdLock::release`] frees it at once.
#[derive(Debug)]
pub struct EtcdLock {
    lease: LeaseId,
    endpoints: Vec<Endpoint>,
    access: watch::Sender<Access>,
    validity: Arc<LeaseValidity>,
    renewal: JoinHandle<()>,
}

/// The validity of the lease. It is counted from the time when the last renewal was sent, so that it never ends later
/// than etcd's count.
#[derive(Debug)]
struct LeaseValidity {
    ttl: Duration,
    renewed: Mutex<Option<Instant>>,
}

impl LeaseValidity {
    fn renew(&self, sent: Option<Instant>) {
        *self.renewed.lock().expect("no holder of this lock panics") = sent;
    }

    fn has_expired(&self) -> bool {
        let renewed = *self.renewed.lock().expect("no holder of this lock panics");
        renewed.is_none_or(|at| at.elapsed() >= self.ttl)
    }
}

impl EtcdLock {
    /// Acquires the lock `key`, or returns its holder. `owner` is shown to other users: user, host and run. `ttl` is
    /// the lease's time to live in seconds.
    pub async fn take(
        endpoints: &[Endpoint],
        access: &Access,
        key: &str,
        owner: &str,
        ttl: u32,
    ) -> Result<Self, LockError> {
        let client = Box::pin(any_voter(endpoints, access)).await?;
        let granted = Instant::now();
        let lease = client.lease_grant(ttl).await?;
        let free = Compare::create_revision(key, CompareOp::Equal, 0);
        let put = TxnOp::put(key, owner, Some(etcd_client::PutOptions::new().with_lease(lease.raw())));
        let taken = client.txn(Txn::new().when([free]).and_then([put])).await;
        let holder = match taken {
            Ok(done) if done.succeeded => None,
            Ok(_) => Some(client.get(key.as_bytes(), ReadConsistency::Linearizable).await?),
            // The transaction may have succeeded: then the key has this lease.
            Err(error) if error.outcome_unknown() => {
                match client.get(key.as_bytes(), ReadConsistency::Linearizable).await {
                    Ok(Some(kv)) if kv.lease == Some(lease) => None,
                    Ok(other) => Some(other),
                    Err(_) => return Err(error.into()),
                }
            }
            Err(error) => return Err(error.into()),
        };
        if let Some(holder) = holder {
            // This lease is not needed. If revoking it fails, it expires.
            let _revoked = client.lease_revoke(lease).await;
            let owner = holder.map_or_else(
                || "another client, which has just released it".to_owned(),
                |kv| String::from_utf8_lossy(&kv.value).into_owned(),
            );
            return Err(LockError::Held { owner });
        }
        let validity = Arc::new(LeaseValidity {
            ttl: Duration::from_secs(u64::from(ttl)),
            renewed: Mutex::new(Some(granted)),
        });
        let (access, latest) = watch::channel(access.clone());
        let renewal = tokio::spawn(renew(endpoints.to_vec(), latest, lease, Arc::clone(&validity)));
        Ok(Self { lease, endpoints: endpoints.to_vec(), access, validity, renewal })
    }

    /// Later connections use these certificates and this login: its holder may have replaced the earlier ones.
    pub fn continue_with(&self, access: &Access) {
        self.access.send_replace(access.clone());
    }

    /// Whether the lease may have expired. Then nothing may be done any more that needs the lock.
    pub fn is_lost(&self) -> bool {
        self.validity.has_expired()
    }

    /// Releases the lock by revoking its lease.
    pub async fn release(self) -> Result<(), EtcdError> {
        self.renewal.abort();
        let access = self.access.borrow().clone();
        let client = Box::pin(any_voter(&self.endpoints, &access)).await?;
        client.lease_revoke(self.lease).await.map(drop)
    }
}

impl Drop for EtcdLock {
    fn drop(&mut self) {
        self.renewal.abort();
    }
}

/// Takes the lock `key` away from an owner that is known to be dead, by revoking its lease. If another owner holds the
/// lock by now, nothing changes.
pub async fn evict(endpoints: &[Endpoint], access: &Access, key: &str, owner: &str) -> Result<(), EtcdError> {
    let client = Box::pin(any_voter(endpoints, access)).await?;
    match client.get(key.as_bytes(), ReadConsistency::Linearizable).await? {
        Some(kv) if kv.value == owner.as_bytes() => match kv.lease {
            Some(lease) => client.lease_revoke(lease).await.map(drop),
            None => client.delete(key.as_bytes()).await.map(drop),
        },
        _ => Ok(()),
    }
}

/// Returns a client of the first member that answers a linearizable read.
pub async fn any_voter(endpoints: &[Endpoint], access: &Access) -> Result<MemberClient, EtcdError> {
    let mut last = EtcdError::Local("no endpoint of the cluster is known".to_owned());
    for endpoint in endpoints {
        let client = match MemberClient::connect(endpoint, access).await {
            Ok(client) => client,
            // what a member has answered says more than that another one is down
            Err(_) if last.answer().is_some() => continue,
            Err(error) => {
                last = error;
                continue;
            }
        };
        match client.linearizable_read().await {
            Ok(_) => return Ok(client),
            // a member waits for the quorum before it checks the user's permission
            Err(error) if error.denies_access() => return Ok(client),
            Err(error) => last = error,
        }
    }
    Err(last)
}

/// Renews the lease three times within its time to live, through any member that answers.
async fn renew(
    endpoints: Vec<Endpoint>,
    access: watch::Receiver<Access>,
    lease: LeaseId,
    validity: Arc<LeaseValidity>,
) {
    let mut members = endpoints.iter().cycle();
    let mut client: Option<MemberClient> = None;
    while !validity.has_expired() {
        tokio::time::sleep(validity.ttl / 3).await;
        while !validity.has_expired() {
            if client.is_none() {
                let Some(endpoint) = members.next() else { return };
                let access = access.borrow().clone();
                client = MemberClient::connect(endpoint, &access).await.ok();
            }
            let sent = Instant::now();
            let answer = match &client {
                Some(member) => {
                    tokio::time::timeout(validity.ttl / 6, member.lease_keep_alive(lease)).await.ok()
                }
                None => None,
            };
            match answer {
                Some(Ok(())) => {
                    validity.renew(Some(sent));
                    break;
                }
                Some(Err(error)) if error.is_answer(&Answer::LeaseNotFound) => {
                    validity.renew(None);
                    return;
                }
                _ => client = None,
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}
