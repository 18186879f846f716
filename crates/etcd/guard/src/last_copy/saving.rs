//! Saves a cluster's data on the controller, before a task deletes it or stops all members.

use crate::GuardRequest;
use quorate_cluster::Observation;
use quorate_observe::EtcdCall;
use quorate_observe::backups::stores::{self, Store};
use quorate_observe::backups::{Backups, usual_format};
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::senders::Sender;
use quorate_store::file::{self, Facts, Format, Source, Writer};
use std::path::{Path, PathBuf};

/// Where and how data is saved: beside the cluster's backups. Another tool's project gets no file, since git might take it.
pub(super) struct Destination<'a> {
    call: &'a EtcdCall<'a>,
    request: Option<&'a GuardRequest<'a>>,
    folder: PathBuf,
    name: Option<String>,
    format: Format,
    source: Source,
}

impl<'a> Destination<'a> {
    pub(super) fn of(call: &'a EtcdCall<'a>, request: Option<&'a GuardRequest<'a>>) -> Result<Self, String> {
        let declared = request.filter(|request| request.is_declared);
        let backups = declared.map(|it| Backups::of(&EtcdContext::of(call), &it.cluster));
        let (folder, name, format, source) = if let Some(backups) = backups {
            let format = usual_format(&backups.scope())?;
            (backups.folder.clone(), Some(backups.owner.name.clone()), format, backups.bare_source())
        } else {
            let folder = quorate_journal::state_folder().join("deleted");
            (folder, None, usual_format(call.scope)?, Source::default())
        };
        if quorate_vars::job::is_transient(&folder) {
            return Err(format!("{} is deleted when this job ends", folder.display()));
        }
        Ok(Self { call, request, folder, name, format, source })
    }

    pub(super) async fn save_files(&self, host: &str, data: &str) -> Result<PathBuf, String> {
        let context = EtcdContext::of(self.call);
        let saved = stores::save_files(&context, (host, data), &self.folder, &self.format).await;
        quorate_vars::keep_out_of_git(self.call.scope);
        saved
    }

    pub(super) async fn save_store(
        &self,
        store: &Store,
        seen: Option<&Observation>,
    ) -> Result<PathBuf, String> {
        let (path, _reserved) = self.reserve(&store.cluster.to_string()).await?;

        // The files of a member that runs change while they are read.
        let senders = match (self.request, seen) {
            (Some(request), Some(seen)) => {
                Sender::all(&request.reach, seen, Some(&store.host)).await.unwrap_or_default()
            }
            _ => Vec::new(),
        };
        if let Some(sender) = senders.first().filter(|it| it.member.status.is_some()) {
            return self.download(sender, &path).await.map(|_| path);
        }
        let known = Facts { source: self.source.clone(), ..Facts::default() };
        store.save(&EtcdContext::of(self.call), &path, &self.format, known).await.map(|_| path)
    }

    /// Saves a snapshot of the member that is furthest ahead.
    pub(super) async fn save_cluster(
        &self,
        request: &GuardRequest<'_>,
        seen: &Observation,
    ) -> Result<PathBuf, String> {
        let senders = Sender::all(&request.reach, seen, None).await?;
        let revision = |sender: &&Sender| sender.member.status.as_ref().map(|status| status.revision);
        // of equal ones, `max_by_key` takes the last
        let sender = senders.iter().rev().max_by_key(revision).ok_or("no member answers")?;
        let (path, _reserved) = self.reserve(request.cluster.name()).await?;
        let facts = self.download(sender, &path).await?;
        if !seen.commits() {
            Facts { no_quorum: true, ..facts }.write(&path).map_err(|error| error.to_string())?;
        }
        Ok(path)
    }

    /// The path of a new snapshot, and what keeps other runs from taking it. `id` names a cluster that is not declared.
    async fn reserve(&self, id: &str) -> Result<(PathBuf, impl Send + use<>), String> {
        let reserved = self.format.reserve(&self.folder, self.name.as_deref().unwrap_or(id)).await;
        quorate_vars::keep_out_of_git(self.call.scope);
        reserved.map_err(|error| format!("{}: {error}", self.folder.display()))
    }

    async fn download(&self, Sender { client, member, .. }: &Sender, path: &Path) -> Result<Facts, String> {
        let size = member.status.as_ref().map_or(0, |status| status.db_size);
        let mut writer = Writer::create(path, &self.format, size).map_err(|error| error.to_string())?;
        let info = file::download(client, &mut writer, &|_| {}).await.map_err(|error| error.to_string())?;
        tokio::task::block_in_place(|| writer.finish(&info, self.source.clone()))
            .map_err(|error| error.to_string())
    }
}
