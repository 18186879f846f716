//! Access to keys and leases through one member, with timeouts and classified errors.
//!
//! Keys and values are plain bytes. Transactions use the builders of the client library, which are re-exported here.

use serde::Serialize;

pub use etcd_client::{Compare, CompareOp, GetOptions, PutOptions, Txn, TxnOp, TxnOpResponse};

use crate::client::MemberClient;
use crate::error::{Answer, EtcdError};
use crate::ops::{OperationResult, done_if};

/// A key with its value and revisions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct KeyValue {
    /// The key.
    pub key: Vec<u8>,
    /// The value.
    pub value: Vec<u8>,
    /// The revision at which it was created.
    pub create_revision: i64,
    /// The revision of its last change.
    pub mod_revision: i64,
    /// The number of changes since its creation, starting at 1.
    pub version: i64,
    /// The lease that the key is attached to, if any. etcd deletes the key with the lease.
    pub lease: Option<LeaseId>,
}

/// The ID of a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize)]
pub struct LeaseId(i64);

impl LeaseId {
    /// The number to send to etcd.
    pub const fn raw(self) -> i64 {
        self.0
    }
}

/// The consistency of a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadConsistency {
    /// Returns every write that was acknowledged before the read began. Needs a quorum.
    Linearizable,
    /// Returns the data of this member, which may be outdated. Works without a quorum.
    Serializable,
}

/// The result of a transaction.
#[derive(Debug, Clone)]
pub struct TxnDone {
    /// Whether all comparisons were true.
    pub succeeded: bool,
    /// The revision after the transaction.
    pub revision: i64,
    /// The results of the branch that was executed.
    pub responses: Vec<TxnOpResponse>,
}

impl From<&etcd_client::KeyValue> for KeyValue {
    fn from(kv: &etcd_client::KeyValue) -> Self {
        Self {
            key: kv.key().to_vec(),
            value: kv.value().to_vec(),
            create_revision: kv.create_revision(),
            mod_revision: kv.mod_revision(),
            version: kv.version(),
            lease: Some(kv.lease()).filter(|lease| *lease != 0).map(LeaseId),
        }
    }
}

impl MemberClient {
    /// Returns the key, or `None` if it does not exist.
    pub async fn get(&self, key: &[u8], read: ReadConsistency) -> Result<Option<KeyValue>, EtcdError> {
        let found = self.range(key, read, None).await?;
        Ok(found.into_iter().next())
    }

    /// Returns all keys that begin with `prefix`, in order. An empty prefix returns every key.
    pub async fn get_prefix(&self, prefix: &[u8], read: ReadConsistency) -> Result<Vec<KeyValue>, EtcdError> {
        let options = etcd_client::GetOptions::new();
        let options = if prefix.is_empty() { options.with_all_keys() } else { options.with_prefix() };
        self.range(prefix, read, Some(options)).await
    }

    /// Returns the number of keys that begin with `prefix`, which must not be empty. No key is transferred.
    pub async fn count_prefix(&self, prefix: &[u8]) -> Result<u64, EtcdError> {
        let mut client = self.raw();
        let options = etcd_client::GetOptions::new().with_prefix().with_count_only();
        let answer = self.call("Range", self.deadlines().write, client.get(prefix, Some(options))).await?;
        Ok(u64::try_from(answer.count()).unwrap_or(0))
    }

    /// Returns the names of the first `limit` keys from `from` to before `to`. No value is transferred.
    pub async fn key_names(&self, from: &[u8], to: &[u8], limit: u16) -> Result<Vec<Vec<u8>>, EtcdError> {
        let options = etcd_client::GetOptions::new().with_range(to).with_keys_only().with_limit(limit.into());
        let found = self.range(from, ReadConsistency::Serializable, Some(options)).await?;
        Ok(found.into_iter().map(|it| it.key).collect())
    }

    /// Counts all keys, as this member has them. No key is transferred.
    pub async fn count_keys(&self) -> Result<i64, EtcdError> {
        let mut client = self.raw();
        let options = etcd_client::GetOptions::new().with_all_keys().with_count_only().with_serializable();
        Ok(self.call("Range", self.deadlines().read, client.get("", Some(options))).await?.count())
    }

    async fn range(
        &self,
        key: &[u8],
        read: ReadConsistency,
        options: Option<etcd_client::GetOptions>,
    ) -> Result<Vec<KeyValue>, EtcdError> {
        let mut client = self.raw();
        let options = options.unwrap_or_default();
        let options = match read {
            ReadConsistency::Linearizable => options,
            ReadConsistency::Serializable => options.with_serializable(),
        };
        let answer = self.call("Range", self.deadlines().read, client.get(key, Some(options))).await?;
        Ok(answer.kvs().iter().map(KeyValue::from).collect())
    }

    /// Sets a key, attached to a lease if one is given. Returns the new revision.
    pub async fn put(&self, key: &[u8], value: &[u8], lease: Option<LeaseId>) -> Result<i64, EtcdError> {
        let mut client = self.raw();
        let options = lease.map(|lease| etcd_client::PutOptions::new().with_lease(lease.0));
        let answer = self.call("Put", self.deadlines().write, client.put(key, value, options)).await?;
        Ok(answer.header().map_or(0, etcd_client::ResponseHeader::revision))
    }

    /// Deletes one key. Returns [`OperationResult::Already`] if it did not exist.
    pub async fn delete(&self, key: &[u8]) -> Result<OperationResult, EtcdError> {
        let deleted = self.delete_range(key, None).await?;
        Ok(if deleted == 0 { OperationResult::Already } else { OperationResult::Now })
    }

    /// Deletes all keys that begin with `prefix`, which must not be empty. Returns the number of deleted keys.
    pub async fn delete_prefix(&self, prefix: &[u8]) -> Result<u64, EtcdError> {
        if prefix.is_empty() {
            return Err(EtcdError::Local("an empty prefix would delete every key".to_owned()));
        }
        self.delete_range(prefix, Some(etcd_client::DeleteOptions::new().with_prefix())).await
    }

    async fn delete_range(
        &self,
        key: &[u8],
        options: Option<etcd_client::DeleteOptions>,
    ) -> Result<u64, EtcdError> {
        let mut client = self.raw();
        let answer = self.call("DeleteRange", self.deadlines().write, client.delete(key, options)).await?;
        Ok(u64::try_from(answer.deleted()).unwrap_or(0))
    }

    /// Runs a transaction: comparisons, then one of two lists of operations, all at one revision.
    pub async fn txn(&self, txn: Txn) -> Result<TxnDone, EtcdError> {
        let mut client = self.raw();
        let answer = self.call("Txn", self.deadlines().write, client.txn(txn)).await?;
        Ok(TxnDone {
            succeeded: answer.succeeded(),
            revision: answer.header().map_or(0, etcd_client::ResponseHeader::revision),
            responses: answer.op_responses(),
        })
    }

    /// Creates a lease with a time to live of `ttl` seconds.
    pub async fn lease_grant(&self, ttl: u32) -> Result<LeaseId, EtcdError> {
        let mut client = self.raw();
        let answer =
            self.call("LeaseGrant", self.deadlines().write, client.lease_grant(i64::from(ttl), None)).await?;
        Ok(LeaseId(answer.id()))
    }

    /// Renews a lease once. Returns [`Answer::LeaseNotFound`] if the lease has expired or was revoked.
    pub async fn lease_keep_alive(&self, lease: LeaseId) -> Result<(), EtcdError> {
        let mut client = self.raw();
        let renew = async {
            // opening the stream sends one renewal and reads its answer
            match client.lease_keep_alive(lease.0).await {
                Ok(_opened) => Ok(true),
                // the client library returns this error if the answer has no time to live
                Err(etcd_client::Error::LeaseKeepAliveError(_)) => Ok(false),
                Err(error) => Err(error),
            }
        };
        let renewed = self.call("LeaseKeepAlive", self.deadlines().write, renew).await?;
        if renewed { Ok(()) } else { Err(EtcdError::Says { answer: Answer::LeaseNotFound }) }
    }

    /// The time until a lease expires, in whole seconds, and the time for which it was granted. `None` if it has expired.
    pub async fn lease_time_left(
        &self,
        lease: LeaseId,
    ) -> Result<Option<(std::time::Duration, std::time::Duration)>, EtcdError> {
        let mut client = self.raw();
        let request = client.lease_time_to_live(lease.0, None);
        let answer = self.call("LeaseTimeToLive", self.deadlines().read, request).await?;
        let seconds = |number| u64::try_from(number).ok().map(std::time::Duration::from_secs);
        Ok(seconds(answer.ttl()).zip(seconds(answer.granted_ttl())))
    }

    /// Revokes a lease, which deletes its keys. Returns [`OperationResult::Already`] if the lease does not exist.
    pub async fn lease_revoke(&self, lease: LeaseId) -> Result<OperationResult, EtcdError> {
        let mut client = self.raw();
        let revoke = client.lease_revoke(lease.0);
        done_if(self.call("LeaseRevoke", self.deadlines().write, revoke).await, &Answer::LeaseNotFound)
    }
}
