//! Keeps a task from deleting the last copy of a cluster's data unnoticed.
//!
//! In: a task that deletes a data directory, whether its member runs or not. Out: nothing, if another host keeps the data;
//! else a refusal with `etcd_safeguard`, and without it a snapshot on the controller.
//!
//! **Invariant:** a host that cannot be examined never counts as one that keeps the data.
//!
//! Not here: the purges of Quorate's own roles, which move the data aside, and whether the quorum survives (`admission`).

use crate::recognise::{DetectedEffect, Subject};
use crate::shell::DetectedAction;
use crate::{Guard, GuardRequest, group};
use futures::future::join_all;
use quorate_etcd::{ClusterId, Observation, SeenMember};
use quorate_looking::EtcdCall;
use quorate_looking::backups::stores::Store;
use quorate_looking::backups::{Backups, relative};
use quorate_looking::context::cluster::EtcdContext;
use quorate_looking::context::refusal::RefusedStep;
use quorate_looking::senders::Sender;
use quorate_playbook::program::StepId;
use quorate_report::Event;
use quorate_store::file::{self, Facts, Format, Source, Writer};
use quorate_vars::specified;
use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::OnceCell;

const CODE: &str = "G0126";

/// A step, the item of its loop, and the hosts on which it deletes data.
type Key = (StepId, usize, BTreeSet<String>);

/// The answers of a run. All hosts of a step get the same, so none deletes its data while that of another is being saved.
#[derive(Default)]
pub(crate) struct Answers(Mutex<HashMap<Key, Arc<OnceCell<Result<(), RefusedStep>>>>>);

/// The data directories that these actions delete. Debian's package has its data in the directory `default`.
pub(crate) fn deleted_directories(detected: &[DetectedAction], data: &[String]) -> Vec<String> {
    let deletes = |path: &&String| {
        let is_deletion = |it: &&DetectedAction| it.kind == DetectedEffect::Stop && !it.keeps_files;
        detected
            .iter()
            .filter(is_deletion)
            .any(|it| it.subject == Subject::Path(path.trim_end_matches('/').to_owned()))
    };
    with_default(data.iter().filter(deletes))
}

fn with_default<'a>(directories: impl Iterator<Item = &'a String>) -> Vec<String> {
    let both: BTreeSet<String> =
        directories.flat_map(|path| [path.clone(), format!("{path}/default")]).collect();
    both.into_iter().collect()
}

impl Guard {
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
            None => BTreeSet::from([host]),
        };
        let key = (call.step.id, call.nth, hosts.clone());
        let answer =
            self.last_copies.0.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default().clone();

        let mut deletion =
            Deletion { guard: self, call, context: EtcdContext::of(call), request, hosts, directories };
        answer.get_or_init(|| Box::pin(deletion.answer())).await.clone()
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
    let max_lag = quorate_etcd::GuardPolicy::default().max_lag;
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
    async fn answer(&mut self) -> Result<(), RefusedStep> {
        let seen = match &mut self.request {
            Some(request) => Some(request.look().await),
            None => None,
        };
        if seen.as_ref().is_some_and(|seen| keeps_voter(seen, |host| self.hosts.contains(host))) {
            return Ok(());
        }

        let (stores, unread) = self.stores(&self.hosts, self.directories).await;
        let newest = stores.into_iter().max_by_key(|store| store.revision);
        match &newest {
            Some(store) if self.is_kept_elsewhere(store).await => return Ok(()),
            None if unread.is_empty() => return Ok(()),
            _ => {}
        }

        let hosts = self.hosts.iter().cloned().collect::<Vec<_>>().join(", ");
        let what = format!("{} deletes the last copy of etcd's data, on {hosts}", self.call.title());
        let is_protected = specified::read(self.call.scope, "etcd_safeguard")
            .map_or(true, |it| it.is_some_and(|it| it.is_truthy()));
        if is_protected {
            let cure = "to delete it all the same, after a snapshot is saved:  -e etcd_safeguard=false";
            return self.refuse(
                format!("{what}, but etcd_safeguard is on"),
                [unread, vec![cure.to_owned()]].concat(),
            );
        }

        let Some(newest) = newest else {
            self.warn(format!("{what}. It cannot be saved: {}", unread.join("; ")));
            return Ok(());
        };
        if self.call.check {
            self.warn(format!("{what}. A run without --check first saves a snapshot"));
            return Ok(());
        }
        match self.save(&newest, seen.as_ref()).await {
            Ok(path) => {
                self.warn(format!("{what}. It is saved in {}", relative(&path)));
                Ok(())
            }
            Err(why) => {
                let cure = "to keep it on the host, move the directory instead of deleting it";
                self.refuse(format!("{what}, and it cannot be saved: {why}"), vec![cure.to_owned()])
            }
        }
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

    /// The stores in these directories of these hosts, and why others cannot be read.
    async fn stores(&self, hosts: &BTreeSet<String>, directories: &[String]) -> (Vec<Store>, Vec<String>) {
        let places = hosts.iter().flat_map(|host| directories.iter().map(move |data| (host, data)));
        let found = join_all(places.map(async |(host, data)| {
            Store::find(&self.context, host, data).await.map_err(|why| format!("{host}: {why}"))
        }))
        .await;
        let unread: BTreeSet<String> = found.iter().filter_map(|it| it.clone().err()).collect();
        (found.into_iter().flatten().flatten().collect(), unread.into_iter().collect())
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
        stores.iter().any(|other| other.cluster == store.cluster && other.revision >= store.revision)
    }

    /// Saves the data beside the cluster's backups. Another tool's project gets no file, since git might take it.
    async fn save(&self, store: &Store, seen: Option<&Observation>) -> Result<PathBuf, String> {
        let declared = self.request.as_ref().filter(|request| request.is_declared);
        let (folder, name, format, source) = match declared.map(|it| Backups::of(&self.context, &it.cluster))
        {
            Some(backups) => (
                backups.folder.clone(),
                backups.owner.name.clone(),
                backups.usual_format()?,
                backups.bare_source(),
            ),
            None => (
                quorate_journal::state_folder().join("deleted"),
                store.cluster.to_string(),
                Format::default(),
                Source::default(),
            ),
        };
        if quorate_vars::job::is_transient(&folder) {
            return Err(format!("{} is deleted when this job ends", folder.display()));
        }
        let (path, _reserved) =
            format.reserve(&folder, &name).await.map_err(|error| format!("{}: {error}", folder.display()))?;
        quorate_vars::keep_out_of_git(self.call.scope);

        // The files of a member that runs change while they are read.
        let senders = match (&self.request, seen) {
            (Some(request), Some(seen)) => {
                Sender::all(&request.reach, seen, Some(&store.host)).await.unwrap_or_default()
            }
            _ => Vec::new(),
        };
        let Some(Sender { client, member, .. }) = senders.first().filter(|it| it.member.status.is_some())
        else {
            return store
                .save(&self.context, &path, &format, Facts { source, ..Facts::default() })
                .await
                .map(|_| path);
        };
        let size = member.status.as_ref().map_or(0, |status| status.db_size);
        let mut writer = Writer::create(&path, &format, size).map_err(|error| error.to_string())?;
        let info = file::download(client, &mut writer, &|_| {}).await.map_err(|error| error.to_string())?;
        tokio::task::block_in_place(|| writer.finish(&info, source)).map_err(|error| error.to_string())?;
        Ok(path)
    }
}
