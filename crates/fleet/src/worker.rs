//! A controller that works for a leader: it connects to the hosts that it has claimed, and transfers data between them
//! and the leader.
//!
//! In: the fleet's etcd cluster and the address to listen on. Out: nothing; it works until it is stopped.
//!
//! **Invariant:** only the leader that is in etcd is accepted, with the key that it has published. As soon as this
//! worker may have lost its lease, or there is another leader, it ends everything that runs for the old one.

use super::relay::{self, HostRequest};
use super::{
    Etcd, FleetAddress, FleetError, LEASE_SECONDS, LeadEntry, WorkerEntry, entry_json, new_id, new_key,
    parse_entry, parse_public_key,
};
use quorate_connect::{ConnectError, Pool};
use quorate_etcd::lock::EtcdLock;
use quorate_etcd::mirror::MirroredKeys;
use russh::keys::PublicKey;
use russh::server::{self, Auth, Msg, VerifiedPublicKey};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// How long leaving the fleet may take.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);

/// How a controller joins a fleet as a worker.
pub struct JoinOptions {
    /// The name that is shown to users.
    pub name: String,
    /// The socket on which it accepts the leader's connections.
    pub listener: TcpListener,
    /// The `host:port` at which the leader reaches it.
    pub address: String,
    /// Its capacity in relation to the other workers.
    pub carries: u32,
}

/// Works until `stop` completes.
pub async fn work(
    meeting: &FleetAddress,
    offer: JoinOptions,
    pool: Arc<Pool>,
    notify: &(dyn Fn(&str) + Send + Sync),
    stop: impl Future<Output = ()>,
) -> Result<(), FleetError> {
    let (emit, leave) = watch::channel(false);
    let leases = async {
        let mut joined = false;
        loop {
            match work_for_one_lease(meeting, &offer, &pool, notify, joined, leave.clone()).await {
                Ok(()) if *leave.borrow() => return Ok(()),
                // the lease is lost: join again, and from now on also after errors
                Ok(()) => joined = true,
                Err(error) if !joined => return Err(error),
                Err(_) => tokio::time::sleep(Duration::from_secs(1)).await,
            }
        }
    };
    let mut leases = std::pin::pin!(leases);
    tokio::select! {
        ended = &mut leases => return ended,
        () = stop => drop(emit.send_replace(true)),
    }
    // if etcd does not answer, the lease expires
    tokio::time::timeout(LEAVE_TIMEOUT, leases).await.unwrap_or(Ok(()))
}

/// Works until the lease is lost or `leave` is set.
async fn work_for_one_lease(
    meeting: &FleetAddress,
    offer: &JoinOptions,
    pool: &Arc<Pool>,
    notify: &(dyn Fn(&str) + Send + Sync),
    again: bool,
    mut leave: watch::Receiver<bool>,
) -> Result<(), FleetError> {
    let (key, text) = new_key()?;
    let id = new_id()?;
    let mirror = meeting.mirror().await?;
    let etcd = Etcd::new(meeting);
    let me = WorkerEntry {
        name: offer.name.clone(),
        address: Some(offer.address.clone()),
        key: text,
        carries: offer.carries,
        helper: quorate_protocol::packed::own().name.to_owned(),
    };
    let entry = etcd.key(&format!("workers/{id}"));
    let lock =
        EtcdLock::take(&meeting.endpoints, &meeting.access, &entry, &entry_json(&me), LEASE_SECONDS).await?;
    let what = if again { "has rejoined" } else { "has joined" };
    notify(&format!("{} {what} the fleet `{}` at {}", offer.name, meeting.name, offer.address));
    let config = Arc::new(server::Config {
        keys: vec![(*key).clone()],
        methods: russh::MethodSet::from([russh::MethodKind::PublicKey].as_slice()),
        auth_rejection_time: Duration::from_secs(1),
        inactivity_timeout: None,
        keepalive_interval: Some(Duration::from_secs(4)),
        keepalive_max: 2,
        nodelay: true,
        ..server::Config::default()
    });
    let mut connections = JoinSet::new();
    let (over, ends) = watch::channel(false);
    let mut seen = mirror.receiver();
    // all of these end with the lease
    let mut tasks = JoinSet::new();
    tasks.spawn(super::claim_hosts(etcd.clone(), id.clone(), lock.lease(), mirror.receiver()));
    let mut beat = tokio::time::interval(Duration::from_secs(1));
    let mut last_count = 0;
    let mut other_build_run = String::new();
    while !lock.is_lost() {
        tokio::select! {
            _ = leave.wait_for(|leave| *leave) => break,
            _ = beat.tick() => {
                while connections.try_join_next().is_some() {}
            }
            changed = seen.changed() => {
                if changed.is_err() {
                    break;
                }
                let picture = super::state_of(&seen.borrow_and_update());
                let count = picture.hosts.iter().filter(|(_, by)| by.as_ref() == Some(&id)).count();
                pool.expect(count);
                if count != last_count {
                    notify(&format!("{count} of {} hosts claimed", picture.hosts.len()));
                    last_count = count;
                }
                if let Some(lead) = picture.lead.filter(|lead| lead.helper != me.helper && lead.run != other_build_run) {
                    notify(&format!("{} runs another build of quorate: this controller takes no hosts from it", lead.name));
                    other_build_run = lead.run;
                }
            }
            connection = offer.listener.accept() => {
                let Ok((stream, _)) = connection else {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    continue;
                };
                connections.spawn(receive(stream, config.clone(), mirror.receiver(), pool.clone(), ends.clone()));
            }
        }
    }
    // from now on, the hosts belong to other controllers, so all connections must end
    over.send_replace(true);
    let gone = async { while connections.join_next().await.is_some() {} };
    tokio::time::timeout(Duration::from_secs(2), gone).await.ok();
    tasks.abort_all();
    pool.close().await;
    if *leave.borrow() {
        lock.release().await.ok();
        return Ok(());
    }
    notify(&format!(
        "{} has lost its connection to the fleet's etcd: it releases its hosts and tries to rejoin",
        offer.name
    ));
    Ok(())
}

/// The public key of the current leader.
fn leader_key(seen: &MirroredKeys) -> Option<PublicKey> {
    parse_public_key(&parse_entry::<LeadEntry>(&seen.keys.get("lead")?.value)?.key)
}

/// Serves one connection as long as it comes from the current leader.
async fn receive(
    stream: tokio::net::TcpStream,
    config: Arc<server::Config>,
    seen: watch::Receiver<Arc<MirroredKeys>>,
    pool: Arc<Pool>,
    mut ends: watch::Receiver<bool>,
) {
    stream.set_nodelay(true).ok();
    let work = Arc::new(Mutex::new(JoinSet::new()));
    let admitted: watch::Sender<Option<PublicKey>> = watch::Sender::new(None);
    let known = admitted.subscribe();
    let handler = LeadConnection { seen: seen.clone(), admitted, pool, work: work.clone() };
    let Ok(Ok(session)) =
        tokio::time::timeout(Duration::from_secs(10), server::run_stream(config, stream, handler)).await
    else {
        return;
    };
    let handle = session.handle();
    let over = async {
        let (mut seen, mut known) = (seen, known);
        // disconnect clients that do not authenticate as the leader
        let in_time = tokio::time::timeout(Duration::from_secs(10), known.wait_for(Option::is_some)).await;
        let Some(admitted) = in_time.ok().and_then(|key| key.ok().and_then(|key| key.clone())) else {
            return;
        };
        let other =
            |now: &Arc<MirroredKeys>| leader_key(now).is_none_or(|key| key.key_data() != admitted.key_data());
        seen.wait_for(other).await.ok();
    };
    let over = async {
        tokio::select! {
            () = over => {}
            _ = ends.wait_for(|ends| *ends) => {}
        }
    };
    tokio::select! {
        _ = session => {}
        () = over => {
            work.lock().unwrap_or_else(PoisonError::into_inner).abort_all();
            handle.disconnect(russh::Disconnect::ByApplication, String::new(), String::new()).await.ok();
        }
    }
    work.lock().unwrap_or_else(PoisonError::into_inner).abort_all();
}

struct LeadConnection {
    seen: watch::Receiver<Arc<MirroredKeys>>,
    admitted: watch::Sender<Option<PublicKey>>,
    pool: Arc<Pool>,
    work: Arc<Mutex<JoinSet<()>>>,
}

impl server::Handler for LeadConnection {
    type Error = russh::Error;

    async fn auth_publickey(&mut self, _: &str, key: VerifiedPublicKey<'_>) -> Result<Auth, Self::Error> {
        // the entry of a new leader may arrive a moment after its connection
        let is_lead = |now: &Arc<MirroredKeys>| {
            leader_key(now).is_some_and(|lead| lead.key_data() == key.public_key.key_data())
        };
        let known = tokio::time::timeout(Duration::from_secs(3), self.seen.wait_for(is_lead)).await;
        if !known.is_ok_and(|known| known.is_ok()) {
            return Ok(Auth::reject());
        }
        self.admitted.send_replace(Some(key.public_key.clone()));
        Ok(Auth::Accept)
    }

    async fn channel_open_session(
        &mut self,
        channel: russh::Channel<Msg>,
        reply: server::ChannelOpenHandle,
        _: &mut server::Session,
    ) -> Result<(), Self::Error> {
        reply.accept().await;
        let pool = self.pool.clone();
        let serve = relay::serve(channel.into_stream(), move |request| run_request(pool, request));
        let mut work = self.work.lock().unwrap_or_else(PoisonError::into_inner);
        while work.try_join_next().is_some() {}
        work.spawn(serve);
        Ok(())
    }
}

async fn run_request(
    pool: Arc<Pool>,
    request: HostRequest,
) -> Result<Option<quorate_connect::Channel>, ConnectError> {
    match request {
        HostRequest::Helper(target, escalation) => {
            let (target, escalation) = (target.into_target(), escalation.map(relay::SentBecome::into_become));
            pool.helper(&target, escalation.as_ref()).await.map(Some)
        }
        HostRequest::Command(target, line) => pool.channel(&target.into_target(), &line).await.map(Some),
        HostRequest::Reset(host) => {
            pool.reset(&host).await;
            Ok(None)
        }
    }
}
