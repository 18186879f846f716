//! Finds a store for a member whose own one is lost, but whose log goes further than any other data: that of another
//! member, or a backup.
//!
//! In: the facts of a cluster without a quorum. Out: the facts as they will be once the host has that store.
//!
//! **Invariant:** no member is stopped before the host has confirmed that the store fits its log.

use super::backups::{self, Backups, FOR_DECISION, hosts};
use super::facts::{self, Patience};
use super::inventory;
use crate::context::cluster::{Cluster, EtcdContext};
use crate::session::EtcdSession;
use quorate_data::bolt::remains;
use quorate_data::salvage::BASE;
use quorate_host::question::Depth;
use quorate_planner::command::RECOVER;
use quorate_planner::facts::{LogEnd, MemberReport, Salvage, SalvageDoubts, SalvageSource};
use quorate_planner::{Facts, Plan, Step};
use quorate_run::task::TaskFailure;
use quorate_store::database::Database;
use quorate_store::file;
use std::fs::File;

/// The result of the search.
#[derive(Default)]
pub struct Base {
    found: Option<Found>,
    /// The stores that could not be read.
    warnings: Vec<String>,
}

struct Found {
    /// The host that needs the store.
    host: String,
    /// Where it comes from, for the preview.
    origin: String,
    file: File,
    /// The last entry that the host then has.
    index: u64,
}

fn log(host: &MemberReport) -> Option<LogEnd> {
    host.data.as_ref()?.log
}

/// The last entry of a state that a host can reach by itself.
fn kept(host: &MemberReport) -> Option<u64> {
    match &host.salvage {
        Some(salvage) => (salvage.source != SalvageSource::Pages).then_some(salvage.index),
        None => Some(host.data.as_ref().filter(|data| data.damage.is_none())?.log?.index),
    }
}

/// For advice: adds what a recovery would find, if no host can be salvaged by itself. A restore would lose more.
pub async fn consider(context: &EtcdContext, cluster: &Cluster, facts: &mut Facts) {
    if facts.hosts.values().all(|host| host.salvage.is_none() && kept(host).is_none()) {
        Box::pin(Base::find(context, cluster, facts)).await;
    }
}

impl Base {
    pub async fn find(context: &EtcdContext, cluster: &Cluster, facts: &mut Facts) -> Self {
        let mut base = Self::default();
        let best = facts.hosts.values().filter_map(kept).max().unwrap_or(0);
        let longest = facts
            .hosts
            .iter()
            .filter_map(|(name, host)| Some((name.clone(), log(host)?, host.log_runs.last()?.1)))
            .filter(|(.., last)| *last > best && !facts.cluster.commits())
            .max_by_key(|(_, end, last)| (end.term, *last));
        let Some((host, end, _)) = longest else { return base };
        // what follows in an older term was never committed
        let may_give = |other: &MemberReport| {
            log(other).is_some_and(|other| other.cluster == end.cluster && other.term <= end.term)
        };
        let others: Vec<String> = facts
            .hosts
            .iter()
            .filter(|(name, other)| **name != host && other.store && may_give(other))
            .map(|(name, _)| name.clone())
            .collect();
        for other in others {
            let store = store_of(context, &other).await;
            if base.offer(facts, &host, best, format!("the database of {other}"), store) {
                return base;
            }
        }
        let mut backups = Backups::of(context, cluster);
        backups.owner.ids = vec![end.cluster.to_string()];
        backups.list_copies(FOR_DECISION).await;
        base.warnings.extend(backups.unlisted().map(|why| format!("cannot list the snapshots in {why}")));
        let newest = backups
            .catalogue(None)
            .of_this_life()
            .find(|entry| !entry.is_stray)
            .map(|entry| backups.name(entry));
        if let Some(name) = newest {
            let store = snapshot(&backups, &name).await;
            base.offer(facts, &host, best, format!("the snapshot {name}"), store);
        }
        base
    }

    /// Takes a store if the host's log continues it beyond the entry `best`.
    fn offer(
        &mut self,
        facts: &mut Facts,
        host: &str,
        best: u64,
        origin: String,
        store: Result<File, String>,
    ) -> bool {
        let warn = |why: &String| self.warnings.push(format!("a salvage may keep more with {origin}: {why}"));
        let (Ok(file), Some(facts)) = (store.inspect_err(warn), facts.hosts.get_mut(host)) else {
            return false;
        };
        let salvage = tokio::task::block_in_place(|| continued(&file, &facts.log_runs));
        let Some(salvage) = salvage.filter(|salvage| salvage.index > best) else { return false };
        self.found = Some(Found { host: host.to_owned(), origin, file, index: salvage.index });
        facts.salvage = Some(salvage);
        true
    }

    fn used_by(&self, plan: &Plan) -> Option<&Found> {
        let found = self.found.as_ref()?;
        plan.steps
            .iter()
            .any(|step| matches!(step, Step::ForceNew { host, .. } if *host == found.host))
            .then_some(found)
    }

    /// What the user has to know, also if the recovery is refused.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// For the preview.
    pub fn note(&self, plan: &Plan) -> Option<String> {
        self.used_by(plan).map(|Found { host, origin, .. }| {
            format!("the copy of the database that {host} gets is {origin}")
        })
    }

    /// Copies the store to the host if the plan needs it, and returns whether it has.
    pub async fn deliver(&self, session: &EtcdSession<'_>, plan: &Plan) -> Result<bool, TaskFailure> {
        let Some(Found { host, origin, file, index }) = self.used_by(plan) else { return Ok(false) };
        let context = EtcdContext::of(session.call);
        let dest = format!("{}/member/{BASE}", inventory::data(&context.scope(host)));
        crate::backups::hosts::send(session.call, file, host, &dest).await?;
        let now = facts::query(&context, &session.cluster, host, Depth::Data, Patience::OPERATION.data).await;
        if now.as_ref().and_then(kept) < Some(*index) {
            return Err(TaskFailure::action(format!(
                "{origin} does not fit the log of {host}. No member was changed. `{RECOVER}` now shows what is \
                 possible without it; to try another one, delete {dest} there"
            )));
        }
        Ok(true)
    }
}

/// The salvage of a sound store with a log that has these parts.
fn continued(file: &File, runs: &[(u64, u64)]) -> Option<Salvage> {
    let store = remains::verify(file).ok().filter(|store| !store.skips)?;
    let (applied, revision) = (store.applied(), store.revision);
    let (_, index) =
        *runs.iter().find(|(first, last)| first.saturating_sub(1) <= applied && applied < *last)?;
    let replayed = index - applied;
    Some(Salvage {
        source: SalvageSource::Base,
        revision,
        replayed,
        index,
        lowest: revision,
        highest: revision.saturating_add(replayed),
        lost: runs.last()?.1.saturating_sub(index),
        doubts: SalvageDoubts::default(),
        // the copy, and the new store
        size: 2 * file.metadata().ok()?.len(),
    })
}

async fn store_of(context: &EtcdContext, host: &str) -> Result<File, String> {
    let mut copy = quorate_store::Scratch::new().map_err(|error| error.to_string())?;
    let path = format!("{}/member/snap/db", inventory::data(&context.scope(host)));
    hosts::download(context, host, &path, &mut copy).await.map(|()| copy.into_file())
}

async fn snapshot(backups: &Backups, name: &str) -> Result<File, String> {
    let path = match backups::remote(name) {
        Some((place, file)) => backups.fetch(place, file).await?,
        None => name.into(),
    };
    tokio::task::block_in_place(|| {
        let secrets = backups.secrets(&path).map_err(|error| error.to_string())?;
        let plain = file::open(&path, &secrets, &|_| {}).map_err(|error| format!("it {error}"))?;
        Database::verified(plain.file, &|_| {})
            .and_then(|database| database.file().try_clone())
            .map_err(|error| error.to_string())
    })
}
