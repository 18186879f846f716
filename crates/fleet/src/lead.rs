//! The controller that leads a run: it runs the playbook and reaches each host through the worker that has claimed it.
//!
//! In: a host's [`Target`]. Out: a [`Link`], through a worker or directly; and the [`WorkerOutcome`] of the jobs that
//! were running on a host when its worker was lost.
//!
//! **Invariant:** on each host, at most one helper per run and user starts jobs: a new one first waits until its
//! predecessor has ended.

use super::relay::{self, HostRequest, SentBecome, SentTarget};
use super::{
    Etcd, FleetAddress, FleetError, FleetState, LEASE_SECONDS, LeadEntry, USER, WorkerEntry, entry_json,
    new_id, new_key, parse_entry, parse_public_key,
};
use futures::future::BoxFuture;
use quorate_connect::{Become, Channel, ConnectError, ConnectStage, Link, Pool, Target};
use quorate_connect::{FleetLead, WorkerOutcome};
use quorate_etcd::lock::{EtcdLock, LockError};
use quorate_etcd::mirror::{Mirror, MirroredKeys};
use quorate_value::{Dict, Value};
use russh::client;
use russh::keys::{PrivateKey, PrivateKeyWithHashAlg, PublicKey, PublicKeyOrCertificate};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use tokio::sync::{OnceCell, watch};

/// How long it may take until a worker claims a host.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(45);
/// How long it may take to connect to a worker.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(8);
/// How many workers in a row may be lost while they have the same host, before the host counts as lost.
const MAX_WORKER_CHANGES: usize = 8;

type Jobs = HashMap<String, Option<Dict>>;
type LinkKey = (Target, Option<Become>);

/// Why there is no connection to a worker.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
enum WorkerError {
    #[error("it has published no address")]
    NoAddress,
    #[error("its public key is invalid")]
    InvalidKey,
    #[error("{0} does not answer")]
    Timeout(String),
    /// The message of the operating system or of the SSH library.
    #[error("{0}")]
    Transport(String),
    #[error("the SSH handshake failed, or its key is not the published one")]
    Handshake,
    #[error("it rejected this controller's key")]
    Rejected,
    #[error("the connection closes as soon as it is open")]
    Closed,
}

/// A connection to a worker. `gone` is set when it must no longer be used.
struct Session {
    handle: client::Handle<WorkerKeyVerifier>,
    gone: watch::Sender<bool>,
}

impl Session {
    async fn request(&self, request: &HostRequest, host: &str) -> Result<Channel, ConnectError> {
        let lost = |_| {
            ConnectError::new(
                ConnectStage::Lost,
                format!("lost the connection to the controller that handles {host}"),
            )
        };
        let channel = self.handle.channel_open_session().await.map_err(lost)?;
        let mut gone = self.gone.subscribe();
        let leave = async move {
            gone.wait_for(|gone| *gone).await.ok();
        };
        relay::send_request(channel.into_stream(), request, host, leave).await
    }
}

/// Accepts a worker only if it has the key that it has published.
struct WorkerKeyVerifier(PublicKey);

impl client::Handler for WorkerKeyVerifier {
    type Error = russh::Error;

    async fn check_server_key(&mut self, server_key: &PublicKeyOrCertificate) -> Result<bool, Self::Error> {
        let PublicKeyOrCertificate::PublicKey { key, .. } = server_key else { return Ok(false) };
        Ok(key.key_data() == self.0.key_data())
    }
}

/// The leader's side of a fleet.
pub struct Lead {
    etcd: Arc<Etcd>,
    run: String,
    seen: watch::Receiver<Arc<MirroredKeys>>,
    _mirror: Mirror,
    lock: Mutex<Option<EtcdLock>>,
    lease: quorate_etcd::kv::LeaseId,
    /// If this controller also works: its ID as a worker, its entry in etcd, and the task that claims hosts.
    worker: Mutex<Option<(String, EtcdLock, tokio::task::JoinHandle<()>)>>,
    own_id: Option<String>,
    key: Arc<PrivateKey>,
    sessions: Mutex<HashMap<String, Arc<OnceCell<Result<Arc<Session>, WorkerError>>>>>,
    wanted: Mutex<HashMap<String, Arc<OnceCell<()>>>>,
    shunned: Mutex<HashSet<String>>,
    /// Helpers that have been started before, so that the next one for the same target has to take over.
    started_helpers: Mutex<HashSet<LinkKey>>,
    job_outcomes: Mutex<HashMap<LinkKey, Jobs>>,
    seal: OnceLock<[u8; 32]>,
    own_seal: [u8; 32],
    notify: Box<dyn Fn(&str) + Send + Sync>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

enum Holder {
    ThisController,
    Worker(String, WorkerEntry),
}

impl FleetLead for Lead {
    fn fleet_state(&self) -> FleetState {
        Lead::fleet_state(self)
    }

    fn link<'a>(
        &'a self,
        pool: &'a Pool,
        target: &'a Target,
        escalation: Option<&'a Become>,
    ) -> BoxFuture<'a, Result<Arc<Link>, ConnectError>> {
        Box::pin(self.link(pool, target, escalation))
    }

    fn command<'a>(
        &'a self,
        target: &'a Target,
        line: &'a str,
    ) -> BoxFuture<'a, Result<Option<Channel>, ConnectError>> {
        Box::pin(self.command(target, line))
    }

    fn reset<'a>(&'a self, host: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(self.reset(host))
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.end())
    }

    fn seal_with(&self, seal: [u8; 32]) {
        self.seal_with(seal);
    }

    fn result_key(&self) -> [u8; 32] {
        self.result_key()
    }

    fn is_lost(&self) -> bool {
        self.is_lost()
    }

    fn is_over(&self) -> bool {
        self.is_over()
    }

    fn job_outcome(&self, target: &Target, escalation: Option<&Become>, name: &str) -> WorkerOutcome {
        self.job_outcome(target, escalation, name)
    }
}

impl Lead {
    /// Makes this controller the leader of a fleet. If there is another leader, waits for its end (`wait`) or returns
    /// an error with its name. With `works`, this controller also claims hosts itself, with that capacity in relation
    /// to the other workers.
    pub async fn take(
        meeting: &FleetAddress,
        name: &str,
        works: Option<u32>,
        wait: bool,
        notify: Box<dyn Fn(&str) + Send + Sync>,
    ) -> Result<Arc<Self>, FleetError> {
        let (key, text) = new_key()?;
        let run = new_id()?;
        let helper = quorate_protocol::packed::own().name.to_owned();
        let mirror = meeting.mirror().await?;
        let leads =
            LeadEntry { name: name.to_owned(), run: run.clone(), key: text.clone(), helper: helper.clone() };
        let etcd = Etcd::new(meeting);
        let value = entry_json(&leads);
        let mut waits = false;
        let lead = loop {
            match EtcdLock::take(
                &meeting.endpoints,
                &meeting.access,
                &etcd.key("lead"),
                &value,
                LEASE_SECONDS,
            )
            .await
            {
                Ok(lead) => break lead,
                Err(LockError::Held { owner }) => {
                    let leader = parse_entry::<LeadEntry>(owner.as_bytes()).map_or(owner, |leads| leads.name);
                    let led = FleetError::Led { fleet: meeting.name.clone(), leader };
                    if !wait {
                        return Err(led);
                    }
                    if !std::mem::replace(&mut waits, true) {
                        notify(&format!("{led}; waiting"));
                    }
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                Err(error) => return Err(error.into()),
            }
        };
        let worker = match works {
            None => None,
            Some(carries) => {
                let me = WorkerEntry { name: name.to_owned(), address: None, key: text, carries, helper };
                let id = new_id()?;
                let entry = etcd.key(&format!("workers/{id}"));
                let lock = EtcdLock::take(
                    &meeting.endpoints,
                    &meeting.access,
                    &entry,
                    &entry_json(&me),
                    LEASE_SECONDS,
                )
                .await?;
                let claims = super::claim_hosts(etcd.clone(), id.clone(), lock.lease(), mirror.receiver());
                Some((id, lock, tokio::spawn(claims)))
            }
        };
        let made = Arc::new(Lead {
            seen: mirror.receiver(),
            _mirror: mirror,
            run,
            lease: lead.lease(),
            lock: Mutex::new(Some(lead)),
            own_id: worker.as_ref().map(|(id, ..)| id.clone()),
            worker: Mutex::new(worker),
            key,
            sessions: Mutex::default(),
            wanted: Mutex::default(),
            shunned: Mutex::default(),
            started_helpers: Mutex::default(),
            job_outcomes: Mutex::default(),
            seal: OnceLock::new(),
            own_seal: quorate_playbook::os::random()?,
            etcd,
            notify,
        });
        tokio::spawn(forget_lost_workers(Arc::downgrade(&made), made.seen.clone()));
        Ok(made)
    }

    /// Sets the key with which hosts encrypt the results that they keep: the seal of the run's journal.
    pub fn seal_with(&self, seal: [u8; 32]) {
        self.seal.set(seal).ok();
    }

    /// The key with which hosts encrypt the results that they keep; a random one if there is no journal.
    pub fn result_key(&self) -> [u8; 32] {
        self.seal.get().copied().unwrap_or(self.own_seal)
    }

    /// Whether another controller may be the leader by now. Then no new work may start.
    pub fn is_lost(&self) -> bool {
        lock(&self.lock).as_ref().is_some_and(EtcdLock::is_lost)
    }

    /// Whether the run has ended and this controller no longer leads.
    pub fn is_over(&self) -> bool {
        lock(&self.lock).is_none()
    }

    /// The current state of the fleet.
    pub fn fleet_state(&self) -> FleetState {
        super::state_of(&self.seen.borrow())
    }

    /// Gives up the lead, so that the workers release the hosts.
    pub async fn end(&self) {
        let sessions: Vec<_> = lock(&self.sessions).drain().collect();
        for (_, session) in sessions {
            if let Some(Ok(session)) = session.get() {
                session.gone.send_replace(true);
                session.handle.disconnect(russh::Disconnect::ByApplication, "", "").await.ok();
            }
        }
        let (lead, worker) = (lock(&self.lock).take(), lock(&self.worker).take());
        if let Some((_, entry, claims)) = worker {
            claims.abort();
            entry.release().await.ok();
        }
        if let Some(lead) = lead {
            lead.release().await.ok();
        }
    }

    /// Announces to the workers that the run needs a host.
    async fn want(&self, host: &str) -> Result<(), ConnectError> {
        let cell = lock(&self.wanted).entry(host.to_owned()).or_default().clone();
        let put = async || self.etcd.put(&format!("runs/{}/wanted/{host}", self.run), "", self.lease).await;
        cell.get_or_try_init(put).await.map(drop).map_err(|error| {
            ConnectError::new(ConnectStage::Helper, format!("cannot use the fleet's etcd: {error}"))
        })
    }

    fn holder_in(&self, seen: &MirroredKeys, host: &str) -> Option<Holder> {
        let kv = seen.keys.get(&format!("runs/{}/hosts/{host}", self.run))?;
        let id = String::from_utf8_lossy(&kv.value).into_owned();
        if self.own_id.as_ref() == Some(&id) {
            return Some(Holder::ThisController);
        }
        let worker = parse_entry::<WorkerEntry>(&seen.keys.get(&format!("workers/{id}"))?.value)?;
        (!lock(&self.shunned).contains(&id)).then_some(Holder::Worker(id, worker))
    }

    /// The controller that has a host; waits until one has claimed it.
    async fn holder(&self, host: &str) -> Result<Holder, ConnectError> {
        self.want(host).await?;
        let mut seen = self.seen.clone();
        let claimed = async {
            loop {
                let now = seen.borrow_and_update().clone();
                if let Some(holder) = self.holder_in(&now, host) {
                    return Some(holder);
                }
                if seen.changed().await.is_err() {
                    return None;
                }
            }
        };
        let holder = tokio::time::timeout(CLAIM_TIMEOUT, claimed).await.ok().flatten();
        holder.ok_or_else(|| {
            ConnectError::new(ConnectStage::Helper, format!("no controller of the fleet has taken {host}")).help(
                "`quorate fleet status` lists the controllers; to add one, run `quorate fleet join` on it",
            )
        })
    }

    async fn session(&self, id: &str, worker: &WorkerEntry) -> Result<Arc<Session>, WorkerError> {
        for last in [false, true] {
            let cell = lock(&self.sessions).entry(id.to_owned()).or_default().clone();
            let session = cell.get_or_init(async || self.connect(worker).await).await.clone();
            match &session {
                Ok(open) if !open.handle.is_closed() && !*open.gone.borrow() => return session,
                Err(_) if last => return session,
                _ => {}
            }
            let mut sessions = lock(&self.sessions);
            if sessions.get(id).is_some_and(|known| Arc::ptr_eq(known, &cell)) {
                sessions.remove(id);
            }
        }
        Err(WorkerError::Closed)
    }

    async fn connect(&self, worker: &WorkerEntry) -> Result<Arc<Session>, WorkerError> {
        let address = worker.address.as_deref().ok_or(WorkerError::NoAddress)?;
        let key = parse_public_key(&worker.key).ok_or(WorkerError::InvalidKey)?;
        let connecting = async {
            let stream = tokio::net::TcpStream::connect(address)
                .await
                .map_err(|e| WorkerError::Transport(quorate_playbook::os::plain_io(&e)))?;
            let config = client::Config {
                nodelay: true,
                keepalive_interval: Some(Duration::from_secs(4)),
                keepalive_max: 2,
                ..client::Config::default()
            };
            let mut handle = client::connect_stream(Arc::new(config), stream, WorkerKeyVerifier(key))
                .await
                .map_err(|_| WorkerError::Handshake)?;
            let offer = PrivateKeyWithHashAlg::new(self.key.clone(), None);
            let authentication = handle
                .authenticate_publickey(USER, offer)
                .await
                .map_err(|e| WorkerError::Transport(e.to_string()))?;
            if !authentication.success() {
                return Err(WorkerError::Rejected);
            }
            Ok(Arc::new(Session { handle, gone: watch::Sender::new(false) }))
        };
        tokio::time::timeout(ANSWER_TIMEOUT, connecting)
            .await
            .unwrap_or_else(|_| Err(WorkerError::Timeout(address.to_owned())))
    }

    /// Stops using a worker, so that other controllers take over its hosts.
    async fn stop_using(&self, id: &str, worker: &WorkerEntry, why: &str) {
        if !lock(&self.shunned).insert(id.to_owned()) {
            return;
        }
        (self.notify)(&format!(
            "{} is no longer used ({why}); other controllers take over its hosts",
            worker.name
        ));
        self.forget(id);
        self.etcd.put(&format!("runs/{}/shunned/{id}", self.run), "", self.lease).await.ok();
        let hosts = self.fleet_state().hosts.into_iter().filter(|(_, by)| by.as_deref() == Some(id));
        let release = hosts.map(async |(host, _)| self.etcd.release(&self.run, &host, id).await.is_ok());
        futures::future::join_all(release).await;
    }

    /// Closes the connection to a worker, and with it everything that runs over it.
    fn forget(&self, id: &str) {
        let session = lock(&self.sessions).remove(id);
        if let Some(Ok(session)) = session.as_ref().and_then(|cell| cell.get()) {
            session.gone.send_replace(true);
        }
    }

    /// Sends a request to the worker that has a host; returns `None` if this controller has the host.
    async fn open(
        &self,
        host: &str,
        request: &HostRequest,
    ) -> Result<Option<(String, Channel)>, ConnectError> {
        let mut last = None;
        for _ in 0..MAX_WORKER_CHANGES {
            let Holder::Worker(id, worker) = self.holder(host).await? else { return Ok(None) };
            let session = match self.session(&id, &worker).await {
                Ok(session) => session,
                Err(why) => {
                    self.stop_using(&id, &worker, &why.to_string()).await;
                    continue;
                }
            };
            match session.request(request, host).await {
                Ok(channel) => return Ok(Some((id, channel))),
                // the worker is lost, and not its host
                Err(error) if session.handle.is_closed() || *session.gone.borrow() => last = Some(error),
                Err(error) => return Err(error),
            }
        }
        Err(last.unwrap_or_else(|| {
            ConnectError::new(
                ConnectStage::Helper,
                format!("several controllers in a row were lost while they handled {host}"),
            )
        }))
    }

    /// Starts a command line on a host; returns `None` if this controller has the host.
    async fn command(&self, target: &Target, line: &str) -> Result<Option<Channel>, ConnectError> {
        let request = HostRequest::Command(SentTarget::of(target), line.to_owned());
        Ok(self.open(&target.host, &request).await?.map(|(_, channel)| channel))
    }

    /// Makes the worker that has the host connect again for the next request.
    async fn reset(&self, host: &str) {
        if lock(&self.wanted).contains_key(host) {
            self.open(host, &HostRequest::Reset(host.to_owned())).await.ok();
        }
    }

    /// Starts a helper on a host through the worker that has the host.
    async fn link(
        &self,
        pool: &Pool,
        target: &Target,
        escalation: Option<&Become>,
    ) -> Result<Arc<Link>, ConnectError> {
        let key = (target.clone(), escalation.cloned());
        let mut last = None;
        for _ in 0..MAX_WORKER_CHANGES {
            let request = HostRequest::Helper(SentTarget::of(target), escalation.map(SentBecome::of));
            let (by, channel) = match self.open(&target.host, &request).await? {
                Some((id, channel)) => (Some(id), channel),
                None => (None, pool.helper(target, escalation).await?),
            };
            let made = match Link::handshake(channel, &target.host).await {
                Ok(link) => self.take_over_jobs(&key, Arc::new(link)).await,
                Err(error) => Err(error),
            };
            match made {
                Ok(link) => return Ok(link),
                Err(error) if by.is_some_and(|id| !self.is_connected(&id)) => last = Some(error),
                Err(error) => return Err(error),
            }
        }
        Err(last.unwrap_or_else(|| {
            ConnectError::new(
                ConnectStage::Lost,
                format!("several controllers in a row were lost while they handled {}", target.host),
            )
        }))
    }

    fn is_connected(&self, id: &str) -> bool {
        let sessions = lock(&self.sessions);
        let Some(Ok(session)) = sessions.get(id).and_then(|cell| cell.get()) else { return false };
        !session.handle.is_closed() && !*session.gone.borrow()
    }

    /// If there was another helper for this target, waits until it has ended, and reads the results that it has kept.
    async fn take_over_jobs(&self, key: &LinkKey, link: Arc<Link>) -> Result<Arc<Link>, ConnectError> {
        if lock(&self.started_helpers).insert(key.clone()) {
            return Ok(link);
        }
        let seal = Value::from(quorate_protocol::hex(&self.result_key()));
        let args = quorate_value::dict! {"seals" => Value::list(vec![seal]), "take_over" => true};
        let job = quorate_protocol::Job { module: "_kept".into(), args, ..Default::default() };
        let answer = link.run(job, Vec::new(), None).await.map_err(|error| match error {
            quorate_connect::JobError::Lost(error) => error,
            error @ quorate_connect::JobError::TimedOut(_) => {
                ConnectError::new(ConnectStage::Lost, error.to_string())
            }
        })?;
        let mut jobs = Jobs::new();
        for entry in answer.get("kept").and_then(Value::as_list).unwrap_or_default() {
            let Some(entry) = entry.as_dict() else { continue };
            let name = entry.get("name").and_then(Value::as_str);
            let result = entry.get("result").and_then(Value::as_dict);
            let (Some(name), Some(result)) = (name, result) else { continue };
            if result.contains_key(quorate_protocol::result_store::BEGUN) {
                jobs.entry(name.to_owned()).or_default();
            } else {
                jobs.insert(name.to_owned(), Some(result.clone()));
            }
        }
        lock(&self.job_outcomes).entry(key.clone()).or_default().extend(jobs);
        Ok(link)
    }

    /// The outcome of a job that was running when the connection to its host was lost.
    pub fn job_outcome(&self, target: &Target, escalation: Option<&Become>, name: &str) -> WorkerOutcome {
        let mut outcomes = lock(&self.job_outcomes);
        let jobs = outcomes.get_mut(&(target.clone(), escalation.cloned()));
        match jobs.and_then(|jobs| jobs.remove(name)) {
            Some(Some(result)) => WorkerOutcome::Ended(result),
            Some(None) => WorkerOutcome::Unknown,
            None => WorkerOutcome::Never,
        }
    }
}

/// Closes the connections to workers that are no longer in etcd.
async fn forget_lost_workers(lead: std::sync::Weak<Lead>, mut seen: watch::Receiver<Arc<MirroredKeys>>) {
    while seen.changed().await.is_ok() {
        let now = seen.borrow_and_update().clone();
        let Some(lead) = lead.upgrade() else { return };
        let known: Vec<String> = lock(&lead.sessions).keys().cloned().collect();
        for id in known.iter().filter(|id| !now.keys.contains_key(&format!("workers/{id}"))) {
            lead.forget(id);
        }
    }
}
