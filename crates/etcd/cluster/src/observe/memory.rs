//! What members have answered, for a caller that changes nothing, and so need not ask or wait again.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::client::{Access, EtcdLogin};
use crate::endpoint::Endpoint;
use crate::error::EtcdError;
use crate::id::MemberId;
use crate::observation::EndpointProbe;
use crate::tls::ClientIdentity;

/// The answers of members, each for the credentials with which it was asked for.
#[derive(Default)]
pub struct Memory {
    probes: Mutex<Vec<Entry>>,
    peers: Mutex<Vec<(Endpoint, Peers, Instant)>>,
}

/// The members to which one is connected; `None` if it has not answered.
type Peers = Option<Vec<MemberId>>;

struct Entry {
    endpoint: Endpoint,
    credentials: (Option<ClientIdentity>, Option<EtcdLogin>),
    vantages: Vec<String>,
    probe: EndpointProbe,
    at: Instant,
}

impl Memory {
    /// An older answer is asked for again, so that a caller who waits sees what others have changed.
    pub const VALID_FOR: Duration = Duration::from_secs(15);

    /// All members are asked again.
    pub fn forget(&self) {
        locked(&self.probes).clear();
        locked(&self.peers).clear();
    }

    /// The members that have not answered are asked again.
    pub fn forget_failures(&self) {
        locked(&self.probes).retain(|entry| entry.probe.grpc.is_ok());
    }

    /// What a member has answered about its connections; `None` if it was not asked.
    pub(crate) fn recall_peers(&self, endpoint: &Endpoint) -> Option<Peers> {
        let all = locked(&self.peers);
        let (_, peers, at) = all.iter().find(|(asked, ..)| asked == endpoint)?;
        (at.elapsed() < Self::VALID_FOR).then(|| peers.clone())
    }

    pub(crate) fn note_peers(&self, endpoint: &Endpoint, peers: Peers) {
        let mut all = locked(&self.peers);
        all.retain(|(asked, ..)| asked != endpoint);
        all.push((endpoint.clone(), peers, Instant::now()));
    }

    /// A member that was not reached is asked again from a vantage point that was not tried.
    pub(super) fn recall(&self, endpoint: &Endpoint, access: &Access) -> Option<EndpointProbe> {
        let all = locked(&self.probes);
        let fits = |entry: &&Entry| {
            let is_unreached = matches!(entry.probe.grpc, Err(EtcdError::Unreachable { .. }));
            let has_new_way =
                access.dialers.iter().any(|way| !entry.vantages.iter().any(|it| it == way.name()));
            entry.endpoint == *endpoint
                && entry.credentials.0 == access.identity
                && entry.credentials.1 == access.login
                && entry.at.elapsed() < Self::VALID_FOR
                && !(is_unreached && has_new_way)
        };
        all.iter().rfind(fits).map(|entry| entry.probe.clone())
    }

    pub(super) fn note(&self, endpoint: Endpoint, access: &Access, probe: EndpointProbe) {
        let credentials = (access.identity.clone(), access.login.clone());
        let vantages = access.dialers.iter().map(|way| way.name().to_owned()).collect();
        let mut all = locked(&self.probes);
        all.retain(|entry| entry.at.elapsed() < Self::VALID_FOR);
        all.push(Entry { endpoint, credentials, vantages, probe, at: Instant::now() });
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::{ClusterSpec, SpecMember, observe_with};
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[tokio::test]
    async fn member_is_asked_again_only_with_other_credentials_or_after_forgetting() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url: Endpoint = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let connections = Arc::new(AtomicUsize::new(0));
        let counted = connections.clone();
        tokio::spawn(async move {
            while let Ok(_closed_afterwards) = listener.accept().await {
                counted.fetch_add(1, Ordering::SeqCst);
            }
        });
        let member = SpecMember { host: "a".to_owned(), name: None, client: url.clone(), peer: url };
        let (spec, memory) = (ClusterSpec { name: "c".to_owned(), members: vec![member] }, Memory::default());
        let connects = async |access: &Access| {
            connections.store(0, Ordering::SeqCst);
            observe_with(&spec, access, Some(&memory)).await;
            connections.load(Ordering::SeqCst) > 0
        };
        let plain = Access::direct(None);
        let login = Access { login: Some(EtcdLogin::new("root", "x".to_owned().into())), ..plain.clone() };
        assert_eq!(
            [connects(&plain).await, connects(&plain).await, connects(&login).await],
            [true, false, true]
        );
        memory.forget();
        assert!(connects(&plain).await);

        let three = ClusterSpec { members: vec![spec.members[0].clone(); 3], ..spec.clone() };
        let asks_for_peers = async || {
            connections.store(0, Ordering::SeqCst);
            crate::links::Connections::read(&three, &plain, Some(&memory)).await;
            connections.load(Ordering::SeqCst) > 0
        };
        assert_eq!([asks_for_peers().await, asks_for_peers().await], [true, false]);
        memory.forget();
        assert!(asks_for_peers().await);
    }
}
