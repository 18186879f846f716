//! Keeps a task from deleting the last copy of a cluster's data unnoticed.
//!
//! In: a task that deletes a data directory, whether its member runs or not. Out: nothing, if another host keeps the data;
//! else a refusal with `etcd_safeguard`, and without it a snapshot on the controller, or an archive of the files. For
//! all other tasks, the helper is told which data to watch (`crates/etcd/member/src/last_copy.rs`).
//!
//! **Invariant:** a host that cannot be examined never counts as one that keeps the data. What cannot be saved is not deleted.
//!
//! Not here: the purges of Quorate's own roles, which move the data aside, and whether the quorum survives (`admission`).

mod saving;

use crate::recognise::{DetectedEffect, Subject};
use crate::shell::DetectedAction;
use crate::{Guard, GuardRequest, group};
use futures::future::join_all;
use quorate_cluster::{ClusterId, Observation, SeenMember};
use quorate_observe::EtcdCall;
use quorate_observe::backups::relative;
use quorate_observe::backups::stores::Store;
use quorate_observe::context::cluster::{EtcdContext, data_directories, text};
use quorate_observe::context::refusal::RefusedStep;
use quorate_playbook::program::StepId;
use quorate_report::Event;
use quorate_run::actions::ActionCall;
use quorate_value::{Dict, Value, dict};
use quorate_vars::{TaskScope, specified};
use saving::Destination;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::OnceCell;

const CODE: &str = "G0126";
/// Where a host saves data that a task has deleted unannounced.
const ON_HOST: &str = "/var/backups/quorate/deleted";

/// A step, the item of its loop, and the hosts on which it deletes data.
type Key = (StepId, usize, BTreeSet<String>);

/// The answers of a run. All hosts of a step get the same, so none deletes its data while that of another is being saved.
#[derive(Default)]
pub(crate) struct Answers {
    all: Mutex<HashMap<Key, Arc<OnceCell<Result<Unsaved, RefusedStep>>>>>,
    /// By the step, the item of its loop, and the host.
    judged: Mutex<HashMap<(StepId, usize, String), Judged>>,
}

/// A task that is known to delete or move data on a host.
#[derive(Default)]
struct Judged {
    deleted: Vec<String>,
    is_saved: bool,
}

impl Answers {
    fn judged(&self) -> MutexGuard<'_, HashMap<(StepId, usize, String), Judged>> {
        self.judged.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn on_host(call: &ActionCall<'_>, host: &str) -> (StepId, usize, String) {
    (call.step.id, call.nth, host.to_owned())
}

fn is_protected(scope: &TaskScope) -> bool {
    specified::read(scope, "etcd_safeguard").map_or(true, |it| it.is_some_and(|it| it.is_truthy()))
}

/// The hosts whose data may be the last copy and is not saved, each with the reason.
type Unsaved = BTreeMap<String, String>;

/// A data directory that cannot be read.
#[derive(Clone)]
struct Unread {
    host: String,
    data: String,
    why: String,
}

/// The data directories that these actions delete. Debian's package has its data in the directory `default`.
pub(crate) fn deleted_directories(detected: &[DetectedAction], data: &[String]) -> Vec<String> {
    let deletes = |path: &&String| {
        let subject = Subject::Path(path.trim_end_matches('/').to_owned());
        detected.iter().any(|it| is_deletion(it) && it.subject == subject)
    };
    with_default(data.iter().filter(deletes))
}

pub(crate) fn is_deletion(action: &DetectedAction) -> bool {
    action.kind == DetectedEffect::Stop && !action.keeps_files && matches!(action.subject, Subject::Path(_))
}

fn with_default<'a>(directories: impl Iterator<Item = &'a String>) -> Vec<String> {
    let both: BTreeSet<String> =
        directories.flat_map(|path| [path.clone(), format!("{path}/default")]).collect();
    both.into_iter().collect()
}

impl Guard {
    /// Which data the helper watches during a task, as `last_copy::watch` on the host takes it.
    pub fn watch(&self, call: &ActionCall<'_>) -> Option<Dict> {
        if call.check || call.scope.is_of_quorate() {
            return None;
        }
        let of_delegate = call.delegated.map(|host| call.scope.of_delegate(host));
        let scope = of_delegate.as_ref().unwrap_or(call.scope);
        let list = |paths: &[String]| paths.iter().map(Value::from).collect::<Value>();
        let key = on_host(call, call.delegated.unwrap_or(call.host));
        let judged = self.last_copies.judged().get(&key).map(|it| list(&it.deleted));
        Some(dict! {
            "data" => list(&with_default(data_directories(scope).iter())), "folder" => ON_HOST,
            "log" => text(scope, "etcd_wal").filter(|path| path.starts_with('/')),
            "fails" => judged.is_none() && is_protected(scope), "judged" => judged,
        })
    }

    /// Records that the guard decides about a task that deletes these directories, or only moves data.
    pub(crate) fn note_judged(&self, call: &ActionCall<'_>, host: &str, deleted: &[String]) {
        self.last_copies.judged().entry(on_host(call, host)).or_default().deleted = deleted.to_vec();
    }

    /// Saves a snapshot before a task stops all members. Returns the sentence about it, if one is due. A stop alone loses no data, so
    /// a failure does not prevent it.
    pub(crate) async fn save_before_outage(
        &self,
        request: &GuardRequest<'_>,
        seen: &Observation,
    ) -> Option<String> {
        let call = request.call;
        let is_saved =
            self.last_copies.judged().get(&on_host(call, &request.host)).is_some_and(|it| it.is_saved);
        let has_keys = seen.members.iter().any(|it| it.status.as_ref().is_some_and(|it| it.revision > 1));
        if is_saved || !has_keys || call.scope.is_of_quorate() {
            return None;
        }
        let saved = async { Destination::of(call, Some(request))?.save_cluster(request, seen).await };
        Some(match Box::pin(saved).await {
            Ok(path) => format!("A snapshot is saved in {}", relative(&path)),
            Err(why) => format!("No snapshot can be saved: {why}"),
        })
    }

    /// Decides about a task that deletes these directories. Without a request, nothing is known of the host's cluster.
    pub(crate) async fn keep_last_copy(
        &self,
        call: &EtcdCall<'_>,
        request: Option<GuardRequest<'_>>,
        directories: &[String],
    ) -> Result<(), RefusedStep> {
        if directories.is_empty() || call.scope.is_of_quorate() {
            return Ok(());
        }

        let host = call.delegated.unwrap_or(call.host).to_owned();
        let hosts = match &request {
            Some(request) => group::expected_hosts(call, &request.cluster, &host),
            None => BTreeSet::from([host.clone()]),
        };
        let key = (call.step.id, call.nth, hosts.clone());
        let answer = self
            .last_copies
            .all
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .entry(key)
            .or_default()
            .clone();

        let mut deletion =
            Deletion { guard: self, call, context: EtcdContext::of(call), request, hosts, directories };
        let unsaved = answer.get_or_init(|| Box::pin(deletion.answer())).await.clone()?;
        match unsaved.get(&host) {
            Some(why) if deletion.reaches_data(&host).await => deletion.refuse_unsaved(why),
            _ => Ok(()),
        }
    }

    /// Whether the run has seen a voter of this cluster serve which it has not touched since.
    fn has_left_voter(&self, cluster: ClusterId, hosts: &BTreeSet<String>) -> bool {
        let clusters = self.shared.clusters.lock().unwrap_or_else(PoisonError::into_inner);
        clusters.values().any(|lock| {
            let state = lock.state();
            let goes = |host: &String| hosts.contains(host) || state.touched.contains_key(host);
            state
                .seen
                .as_ref()
                .is_some_and(|seen| seen.cluster_ids.contains(&cluster) && keeps_voter(seen, goes))
        })
    }
}

/// Whether the cluster takes writes, and has a current voter on a host that keeps its data.
fn keeps_voter(seen: &Observation, goes: impl Fn(&String) -> bool) -> bool {
    let max_lag = quorate_cluster::GuardPolicy::default().max_lag;
    let stays = |voter: &SeenMember| voter.serves(max_lag) && !voter.host.as_ref().is_some_and(&goes);
    seen.commits() && seen.voters().any(stays)
}

/// One task on all hosts on which it deletes data.
struct Deletion<'a> {
    guard: &'a Guard,
    call: &'a EtcdCall<'a>,
    context: EtcdContext,
    request: Option<GuardRequest<'a>>,
    hosts: BTreeSet<String>,
    directories: &'a [String],
}

impl Deletion<'_> {
    async fn answer(&mut self) -> Result<Unsaved, RefusedStep> {
        let seen = match &mut self.request {
            Some(request) => Some(request.look().await),
            None => None,
        };
        if seen.as_ref().is_some_and(|seen| keeps_voter(seen, |host| self.hosts.contains(host))) {
            return Ok(Unsaved::new());
        }

        let (stores, unread) = self.stores(&self.hosts, self.directories).await;
        let newest = stores.iter().max_by_key(|store| (store.logged.0, store.revision));
        match newest {
            Some(store) if self.is_kept_elsewhere(store).await => return Ok(Unsaved::new()),
            None if unread.is_empty() => return Ok(Unsaved::new()),
            _ => {}
        }

        let what = self.what();
        if is_protected(self.call.scope) {
            let cure = "to delete it all the same, after it is saved:  -e etcd_safeguard=false";
            let reasons: BTreeSet<String> =
                unread.iter().map(|it| format!("{}: {}", it.host, it.why)).collect();
            let facts = reasons.into_iter().chain([cure.to_owned()]).collect();
            return self.refuse(format!("{what}, but etcd_safeguard is on"), facts).map(|()| Unsaved::new());
        }
        if self.call.check {
            self.warn(format!("{what}. A run without --check first saves it"));
            return Ok(Unsaved::new());
        }

        // A snapshot lacks what only a log has, and cannot be made of a damaged store.
        let is_snapshot_enough = |store: &&Store| store.logged.1 <= store.revision;
        let (mut saved, mut unsaved) = (Vec::new(), Unsaved::new());
        if let Some(newest) = newest {
            let snapshot = self.save(newest, seen.as_ref()).await;
            if snapshot.is_err() || !is_snapshot_enough(&newest) {
                match self.save_files(&newest.host, &newest.data).await {
                    Ok(path) => saved.push(path),
                    Err(why) => return self.refuse_unsaved(&snapshot.err().unwrap_or(why)).map(|()| unsaved),
                }
            }
            saved.splice(..0, snapshot);
        }
        let may_have_more = |store: &&Store| {
            !is_snapshot_enough(store)
                && newest.is_some_and(|it| !std::ptr::eq(it, *store) && store.logged.1 > it.logged.0)
        };
        let others = stores.iter().filter(may_have_more).map(|store| (&store.host, &store.data));
        for (host, data) in others.chain(unread.iter().map(|it| (&it.host, &it.data))).collect::<Vec<_>>() {
            match self.save_files(host, data).await {
                Ok(path) => saved.push(path),
                Err(why) => drop(unsaved.insert(host.clone(), why)),
            }
        }
        if !saved.is_empty() {
            for host in &self.hosts {
                self.guard.last_copies.judged().entry(on_host(self.call, host)).or_default().is_saved = true;
            }
            let paths: Vec<String> = saved.iter().map(|path| relative(path)).collect();
            self.warn(format!("{what}. It is saved in {}", paths.join(" and ")));
        }
        Ok(unsaved)
    }

    fn what(&self) -> String {
        let hosts = self.hosts.iter().cloned().collect::<Vec<_>>().join(", ");
        format!("{} deletes the last copy of etcd's data, on {hosts}", self.call.title())
    }

    fn refuse_unsaved(&self, why: &str) -> Result<(), RefusedStep> {
        let cure = "to keep it on the host, move the directory instead of deleting it";
        self.refuse(format!("{}, and it cannot be saved: {why}", self.what()), vec![cure.to_owned()])
    }

    /// Whether the task, with its own rights, may find data to delete. Without a connection, it fails by itself.
    async fn reaches_data(&self, host: &str) -> bool {
        let Ok(link) = self.call.run.pool.link(self.call.target, self.call.become_).await else {
            return false;
        };
        for data in self.directories {
            let found = link.run(Store::question(data), Vec::new(), None).await;
            if found.is_ok_and(|it| {
                it.get("failed").is_some_and(Value::is_truthy) || Store::of(host, data, &it).is_some()
            }) {
                return true;
            }
        }
        false
    }

    fn warn(&self, text: String) {
        self.call.run.emit(Event::Warning(text));
    }

    fn refuse(&self, message: String, facts: Vec<String>) -> Result<(), RefusedStep> {
        let refusal = RefusedStep::of(CODE, message, facts);
        if self.call.check {
            self.warn(refusal.check_mode_text());
            return Ok(());
        }
        self.guard.memory.record_refusal();
        Err(refusal)
    }

    /// The stores in these directories of these hosts, and the directories that cannot be read.
    async fn stores(&self, hosts: &BTreeSet<String>, directories: &[String]) -> (Vec<Store>, Vec<Unread>) {
        let places = hosts.iter().flat_map(|host| directories.iter().map(move |data| (host, data)));
        let found = join_all(places.map(async |(host, data)| {
            let unread = |why| Unread { host: host.clone(), data: data.clone(), why };
            Store::find_with_log(&self.context, host, data).await.map_err(unread)
        }))
        .await;
        let unread = found.iter().filter_map(|it| it.clone().err()).collect();
        (found.into_iter().flatten().flatten().collect(), unread)
    }

    /// Whether a host that the task leaves alone has all that a store has.
    async fn is_kept_elsewhere(&self, store: &Store) -> bool {
        let Some(GuardRequest { cluster, .. }) = &self.request else {
            return self.guard.has_left_voter(store.cluster, &self.hosts);
        };
        let members = cluster.spec.members.iter().map(|member| member.host.clone());
        let others =
            members.filter(|host| !self.hosts.contains(host) && self.context.has_host(host)).collect();
        let (stores, _) = self.stores(&others, &with_default(cluster.data.iter())).await;
        stores.iter().any(|other| other.cluster == store.cluster && other.logged.0 >= store.logged.0)
    }

    async fn save_files(&self, host: &str, data: &str) -> Result<PathBuf, String> {
        Destination::of(self.call, self.request.as_ref())?.save_files(host, data).await
    }

    async fn save(&self, store: &Store, seen: Option<&Observation>) -> Result<PathBuf, String> {
        Destination::of(self.call, self.request.as_ref())?.save_store(store, seen).await
    }
}
