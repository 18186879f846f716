//! Restoring a whole cluster from a snapshot.
//!
//! * The restored data is created beside the old on all voters before any member stops, and no member starts before all
//!   have it in place. Data carries the [`Mark`] of its restore, which tells a later run what is left to do.
//! * A token gives the cluster and its members their IDs. Once they have voted, the token is not used again: data made
//!   from the snapshot would have no record of these votes.
//! * All members get the same revision, and it is higher than any that clients have seen.

use std::collections::BTreeMap;
use std::fmt;

use quorate_host::revision::{JUMP, unseen};

use super::{Planned, ROOM_FOR_LOG};
use crate::clients::secrets::{UNPACK, VAULT};
use crate::command::RECOVER;
use crate::facts::{CONFIGURATION, Health, Mark, MemberReport, Process, SalvageSource};
use crate::risk::NEW_CA;
use crate::state::{Data, Host, State};
use crate::{Circumstances, Hazard, ProjectKeys, Reason, Release, Request, Restore, Runtime, Step};

const OTHERWISE: &str = "To create a new CA instead, which locks all present clients out";

/// Why a snapshot is not restored.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the sentence of each variant explains it and its fields")]
pub enum RestoreRefusal {
    NoAnswerFrom(String),
    KeysInVault,
    KeysUnreadable(String),
    NotWhole(Vec<String>),
    Gone(Vec<String>),
    RestoredBefore { changed: Vec<String>, token: String },
    OlderRelease { saved_by: Release, wanted: Release },
    MixedSources { official: Vec<String>, others: Vec<String>, saved_by: Option<Release> },
}

impl fmt::Display for RestoreRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&match self {
            Self::NoAnswerFrom(host) => format!(
                "{host} does not answer, and all members are restored together: start the host, or repair ssh to it. \
                 If it is off and stays off, delete it from the inventory"
            ),
            Self::Gone(hosts) => format!(
                "the data that this run has restored is gone from {}, so no member is stopped for it. If a start script has \
                 replaced it, turn that off. Then run the same command again",
                hosts.join(", ")
            ),
            Self::KeysInVault => {
                format!("the cluster's CA is still in {VAULT}. Unpack it first: {UNPACK}. {OTHERWISE}: {NEW_CA}")
            }
            Self::KeysUnreadable(why) => format!(
                "the project lacks the cluster's CA, and cannot read the keys that were saved with the snapshot \
                 ({why}). Put that file beside the snapshot, and add --passphrase-file FILE. {OTHERWISE}: {NEW_CA}"
            ),
            Self::NotWhole(members) => format!(
                "the inventory lacks members that run ({}), and they would be a second cluster: add them to the \
                 inventory, or stop them for good",
                members.join(", ")
            ),
            Self::RestoredBefore { changed, token } => format!(
                "it was already restored from this snapshot, and the data of {} has changed since. To restore the \
                 snapshot again: -e etcd_restore_token={token}",
                changed.join(", ")
            ),
            Self::OlderRelease { saved_by, wanted } => format!(
                "the snapshot was saved by etcd {saved_by}, but etcd_version is {wanted}, which may not be able to \
                 read it. Restore it with -e etcd_version={saved_by}, or use a snapshot from before the upgrade"
            ),
            Self::MixedSources { official, others, saved_by } => format!(
                "there is an official release of etcd on {}, but {} would get the package, since the inventory does \
                 not set etcd_version. Set the same version for all members: -e etcd_source=release -e \
                 etcd_version={}",
                official.join(", "),
                others.join(", "),
                saved_by.map_or("3.X.Y".to_owned(), |it| it.to_string())
            ),
        })
    }
}

/// How far the restore with one token has come.
struct Progress<'a> {
    token: String,
    /// Voters whose data directory has its data.
    placed: Vec<Host<'a>>,
    /// The other voters.
    due: Vec<Host<'a>>,
    /// Its members have elected a leader, so no more data may be made with the token.
    has_served: bool,
}

fn names(hosts: &[Host<'_>]) -> Vec<String> {
    hosts.iter().map(Host::name).collect()
}

fn staged<'a>(host: &Host<'a>) -> Option<&'a Mark> {
    host.facts?.staged.as_ref()
}

fn placed<'a>(host: &Host<'a>) -> Option<&'a Mark> {
    host.facts.filter(|it| it.data.as_ref().is_some_and(|data| data.damage.is_none()))?.restored.as_ref()
}

impl<'a> State<'a> {
    /// Returns the request that confirms the steps, if they are only shown.
    pub(super) fn restore(&mut self, request: &Restore) -> Result<Option<Request>, Reason> {
        for host in &self.hosts {
            match host.facts {
                _ if host.wanted.outside_run => return Err(Reason::OutsideRun(host.name())),
                None => return Err(RestoreRefusal::NoAnswerFrom(host.name()).into()),
                Some(MemberReport { unmounted: Some(_), other_directory: None, .. }) => {
                    super::check_mounted(host)?;
                }
                // it has passed before its data was staged, and its configuration may be new since then
                Some(facts) if facts.staged.is_some() && facts.unmounted.is_none() => {}
                Some(_) => self.check_directory(host)?,
            }
        }
        match &request.circumstances.keys {
            ProjectKeys::InVault => return Err(RestoreRefusal::KeysInVault.into()),
            ProjectKeys::Unreadable(why) => return Err(RestoreRefusal::KeysUnreadable(why.clone()).into()),
            _ => {}
        }
        let progress = self.restore_progress(request)?;
        self.check_staged_data(&progress)?;
        if !progress.due.is_empty() {
            self.check_restore(request, &progress)?;
        }
        if self.done.is_empty() {
            self.notes.extend(self.describe_restore(request, &progress));
        }
        let voters: Vec<String> =
            self.hosts.iter().filter(|host| !host.wanted.learner).map(Host::name).collect();
        let runs = progress.placed.iter().all(|host| host.process == Process::Running);
        if !request.confirmed && progress.due.is_empty() && runs {
            return Ok(None);
        }
        // no step writes their settings again
        for host in progress.placed.iter().filter(|host| host.process != Process::Running) {
            self.check_start(host, false)?;
            // a clone has the mark of the restore, too
            if matches!(host.data, Data::CopyOf(_)) && progress.due.is_empty() {
                return Err(self.data_problem(host));
            }
        }
        self.push_preparation(Step::PrepareRestore(voters.clone()));
        if progress.due.is_empty() {
            self.push_once(Step::StartRestored(voters));
        } else {
            self.replace_data(request, &progress);
            self.push(Step::StartRestored(voters));
        }
        self.finish_restore(request);
        Ok((!request.confirmed)
            .then(|| Request::Restore(Box::new(Restore { confirmed: true, ..request.clone() }))))
    }

    /// Finds the restore that this request continues, or begins a new one.
    fn restore_progress(&self, request: &Restore) -> Result<Progress<'a>, Reason> {
        // a run has its token from the moment it has chosen one
        let chosen = self.done.iter().find_map(|step| match step {
            Step::Stage { token, .. } => Some(token.clone()),
            _ => None,
        });
        let token = chosen.or(request.token.clone()).or_else(|| self.earlier_token(request));
        let progress = self.progress_with(request, token.unwrap_or_else(|| request.new_token.clone()));
        let cluster = |host: &Host<'a>| host.log().map(|log| log.cluster);
        // it has never had data of the restored cluster
        let is_waiting = |host: &&Host<'a>| {
            staged(host).is_some_and(|mark| mark.token == progress.token)
                && (cluster(host).is_none() || progress.placed.iter().all(|it| cluster(it) != cluster(host)))
        };
        let changed: Vec<String> =
            progress.due.iter().filter(|host| !is_waiting(host)).map(Host::name).collect();
        // new data has to get the revision, the members and the addresses of the data that is in place
        let has_moved = self.hosts.iter().any(|host| self.has_moved(host));
        let voters = progress.placed.len() + progress.due.len();
        let fits = |host: &Host<'_>| {
            let listed = host.facts.and_then(|it| it.data.as_ref()).map_or(0, |data| data.members.len());
            !has_moved
                && [0, voters].contains(&listed)
                && placed(host).is_some_and(|it| it.revision.is_some())
        };
        let continues =
            if progress.has_served { changed.is_empty() } else { progress.placed.iter().all(fits) };
        if progress.due.is_empty() || continues {
            return Ok(progress);
        }
        // a second run of the same command must not cost a working cluster its writes
        if self.facts.cluster.commits() || request.token.is_some() {
            return Err(RestoreRefusal::RestoredBefore { changed, token: request.new_token.clone() }.into());
        }
        Ok(self.progress_with(request, request.new_token.clone()))
    }

    /// Checks that the data which this run has prepared still exists, beside the old data or in its place.
    fn check_staged_data(&self, progress: &Progress<'_>) -> Planned {
        let was_staged = |host: &Host<'_>| {
            self.done
                .iter()
                .any(|step| matches!(step, Step::Stage { hosts, .. } if hosts.contains(&host.wanted.name)))
        };
        let has_mark = |host: &Host<'_>| {
            let marks = host.facts.into_iter().flat_map(|facts| facts.staged.iter().chain(&facts.restored));
            marks.into_iter().any(|mark| mark.token == progress.token)
        };

        let gone: Vec<String> =
            progress.due.iter().filter(|host| was_staged(host) && !has_mark(host)).map(Host::name).collect();
        if gone.is_empty() { Ok(()) } else { Err(RestoreRefusal::Gone(gone).into()) }
    }

    /// The token with which most hosts have data of this snapshot: what one host has must not cost the cluster its writes.
    /// Of two that are equally common, the one whose data is not in place yet is the later one.
    /// A restore that has finished wherever its data is in place is not continued.
    fn earlier_token(&self, request: &Restore) -> Option<String> {
        let mut counts: BTreeMap<&String, (usize, bool)> = BTreeMap::new();
        for facts in self.hosts.iter().filter_map(|host| host.facts) {
            let [in_place, beside] = [&facts.restored, &facts.staged].map(|mark| {
                mark.as_ref().filter(|it| it.snapshot == request.snapshot.sha256).map(|it| &it.token)
            });
            for token in beside.into_iter().chain(in_place.filter(|it| Some(*it) != beside)) {
                let (hosts, is_staged) = counts.entry(token).or_default();
                (*hosts, *is_staged) = (*hosts + 1, *is_staged || Some(token) == beside);
            }
        }
        counts.retain(|token, _| {
            let marks = self.hosts.iter().filter_map(|host| host.facts?.restored.as_ref());
            let mut own = marks.filter(|mark| mark.token == **token).peekable();
            own.peek().is_none() || !own.all(|mark| mark.is_finished)
        });
        counts.into_iter().max_by_key(|(_, weight)| *weight).map(|(token, _)| token.clone())
    }

    fn progress_with(&self, request: &Restore, token: String) -> Progress<'a> {
        let is_ours = |mark: &Mark| mark.snapshot == request.snapshot.sha256 && mark.token == token;
        let is_placed =
            |host: &Host<'a>| placed(host).is_some_and(is_ours) && !staged(host).is_some_and(is_ours);
        // restored data has only entries of the first term; damage may hide later ones
        let has_served = |host: &Host<'a>| {
            host.facts.and_then(|it| it.restored.as_ref()).is_some_and(is_ours)
                && (placed(host).is_none() || host.log().is_none_or(|log| log.term > 1))
        };
        let voters = self.hosts.iter().filter(|host| !host.wanted.learner).cloned();
        let (placed, due) = voters.partition(is_placed);
        Progress { has_served: self.hosts.iter().any(has_served), token, placed, due }
    }

    fn check_restore(&self, request: &Restore, progress: &Progress<'_>) -> Planned {
        let strangers = self.members.iter().filter(|it| it.host.is_none() && it.health.answers());
        let strangers: Vec<String> = strangers.map(crate::facts::Member::label).collect();
        if !strangers.is_empty() {
            return Err(RestoreRefusal::NotWhole(strangers).into());
        }
        // the members that answer have no quorum, so the others may have one, behind a cut in the network
        let (silent, answers) = (self.silent(), self.facts.cluster.ports.values().any(Health::answers));
        if answers && silent.len() >= self.need() && !silent.iter().all(|it| request.fenced.contains(it)) {
            return Err(Reason::NotFenced(silent));
        }
        let (snapshot, voters) = (&request.snapshot, progress.placed.len() + progress.due.len());
        if let Some((saved_by, wanted)) =
            snapshot.release.zip(request.release).filter(|(by, to)| to.minor < by.minor)
        {
            return Err(RestoreRefusal::OlderRelease { saved_by, wanted }.into());
        }
        let units =
            self.hosts.iter().filter(|it| it.wanted.runtime == Runtime::Systemd && !it.wanted.keeps_files);
        let (official, others): (Vec<Host<'_>>, Vec<Host<'_>>) = units
            .filter(|it| !it.wanted.learner)
            .cloned()
            .partition(|it| it.facts.is_some_and(|it| it.has_official_release));
        if request.release.is_none() && !official.is_empty() && !others.is_empty() {
            let (official, others) = (names(&official), names(&others));
            return Err(RestoreRefusal::MixedSources { official, others, saved_by: snapshot.release }.into());
        }
        for (host, facts) in progress.due.iter().filter_map(|host| Some((host, host.facts?))) {
            if keeps_settings(host, facts) {
                if let Some(hazard) = Hazard::of(&facts.next_start, voters, Some(snapshot.size)) {
                    return Err(Reason::Hazard { host: host.name(), hazard });
                }
            } else if let Some(quota) = host.wanted.quota.filter(|quota| (1..snapshot.size).contains(quota)) {
                return Err(Reason::QuotaTooSmall { quota, size: snapshot.size });
            }
            // data that an earlier run has created is deleted first
            let needed = snapshot.size * if facts.staged.is_some() { 1 } else { 2 } + ROOM_FOR_LOG;
            if let Some(free) = facts.free.filter(|free| *free < needed && self.needs_staging(progress)) {
                return Err(Reason::NoRoom { host: host.name(), free, needed, copy: false });
            }
        }
        Ok(())
    }

    fn needs_staging(&self, progress: &Progress<'_>) -> bool {
        !progress.has_served && !self.done.iter().any(|step| matches!(step, Step::Stage { .. }))
    }

    /// Adds the steps until all voters have the restored data.
    fn replace_data(&mut self, request: &Restore, progress: &Progress<'_>) {
        let due = names(&progress.due);
        if self.needs_staging(progress) {
            let in_place = progress.placed.iter().filter_map(|host| placed(host)?.revision).max();
            let revision = request.raises.then(|| in_place.unwrap_or_else(|| self.new_revision(request)));
            self.push(Step::Stage { hosts: due.clone(), token: progress.token.clone(), revision });
        }
        // no member of the old cluster may start again beside the new one
        for host in self.hosts.clone() {
            if host.wanted.learner && !progress.has_served && (host.has_process() || host.log().is_some()) {
                self.push(Step::Abandon(host.name()));
            }
        }
        let stop = Step::StopForRestore(due.clone());
        if progress.due.iter().any(Host::has_process) || !self.done.contains(&stop) {
            self.push(stop);
        }
        self.push(Step::PutInPlace(due));
    }

    /// The highest revision that members or their stores show.
    fn known_revision(&self) -> Option<i64> {
        let stored = self.hosts.iter().filter_map(|host| host.facts?.data.as_ref()?.revision);
        // a damaged store may have any number
        stored.chain(self.facts.cluster.revision).filter(|revision| *revision < 1 << 62).max()
    }

    fn new_revision(&self, request: &Restore) -> i64 {
        unseen(self.known_revision().max(request.snapshot.revision).unwrap_or(0), request.now)
    }

    /// Adds the steps after the start: alarms that were in the snapshot, clients, and learners.
    fn finish_restore(&mut self, request: &Restore) {
        let (alarms, is_planned) = (&request.snapshot.alarms, !self.steps.is_empty());
        let has_one_state = self.facts.cluster.differing.as_ref().is_some_and(Vec::is_empty);
        let is_new = self.steps.iter().any(|step| matches!(step, Step::PutInPlace(_)));
        if !alarms.corrupt.is_empty() && (is_new || self.corrupt && has_one_state) {
            self.push_once(Step::ClearCorrupt);
        }
        if alarms.no_space && (is_planned || self.facts.cluster.no_space) {
            self.push_once(Step::ClearNoSpace);
        }
        self.push_once(Step::FinishRestore);
        for host in self.hosts.clone().iter().filter(|host| host.wanted.learner) {
            if self.entry(&host.wanted.name).is_some_and(|it| it.served) {
                continue;
            }
            // clients need the restored cluster more than its learner
            let restored = self.clone();
            if let Err(reason) = self.add_learner_again(host) {
                *self = restored;
                self.notes.push(format!(
                    "WARNING: the learner on {} cannot join afterwards: {reason}",
                    host.name()
                ));
            }
        }
    }

    fn add_learner_again(&mut self, host: &Host<'_>) -> Planned {
        if host.wanted.keeps_files && host.definition() != crate::facts::Definition::Present {
            self.check_kept_unit(host)?;
        }
        self.check_quota(host)?;
        if !matches!(host.data, Data::Missing | Data::StoreOnly | Data::Blank | Data::Own) {
            return Err(self.data_problem(host));
        }
        self.push_preparation(Step::Prepare(host.name()));
        self.push_arrival(&host.wanted.name)
    }

    /// What the restore costs.
    fn describe_restore(&self, request: &Restore, progress: &Progress<'_>) -> Vec<String> {
        let snapshot = &request.snapshot;
        if progress.due.is_empty() || progress.has_served {
            return vec![format!(
                "WARNING: an earlier run has already restored the cluster from this snapshot. This run only finishes it, and \
                 ALL WRITES SINCE THEN ARE KEPT. To restore the snapshot again: -e etcd_restore_token={}",
                request.new_token
            )];
        }
        let Circumstances { foreign, options, .. } = &request.circumstances;
        let is_of_this_cluster =
            foreign.is_empty() && self.members.iter().any(|it| snapshot.members.contains(&it.id));
        let writes = self.known_revision().zip(snapshot.revision).map(|(now, then)| now - then);
        let loss = match writes.filter(|writes| is_of_this_cluster && (0..JUMP).contains(writes)) {
            Some(0) if self.quorum => "the cluster has taken no write since".to_owned(),
            Some(1) if self.quorum => "the one later write is lost".to_owned(),
            Some(writes) if self.quorum => format!("the {writes} later writes are lost"),
            Some(writes @ 2..) => format!("at least {writes} later writes are lost"),
            _ if !foreign.is_empty() => "all present keys are lost".to_owned(),
            _ => "every later write is lost".to_owned(),
        };
        let directories: Vec<String> =
            self.hosts.iter().map(|host| format!("{}:{}", host.name(), host.wanted.data)).collect();
        let mut notes = vec![
            format!(
                "this replaces the data of cluster {} in {}",
                self.inventory.cluster,
                directories.join(", ")
            ),
            format!("the snapshot was saved at {}; {loss}", snapshot.saved),
        ];
        notes.extend(request.circumstances.notes());
        if let Some(host) = self.survivor().filter(|_| !self.quorum && foreign.is_empty())
            && let Some(salvage) = host.salvage()
            && let Some(saved) =
                snapshot.revision.map(i64::unsigned_abs).filter(|saved| *saved < salvage.highest)
        {
            let is_certain = salvage.lowest > saved && salvage.source != SalvageSource::Pages;
            notes.push(format!(
                "WARNING: a salvage {} more: the snapshot has revision {saved}, and the damaged data of {} can be rebuilt \
                 up to {}. To see how: {}",
                if is_certain { "keeps" } else { "may keep" },
                host.name(),
                super::recover::end(salvage),
                RECOVER.with_options(options)
            ));
        }
        if self.quorum && !request.confirmed {
            notes.push(format!(
                "to bring back only some keys, and keep all other writes: quorate undo PREFIX --from {}{options}",
                snapshot.file
            ));
        }
        if !snapshot.alarms.corrupt.is_empty() {
            notes.push(
                "WARNING: the alarm CORRUPT was raised when this snapshot was saved, so it may have wrong data. An \
                 older snapshot is safer"
                    .to_owned(),
            );
        }
        if !self.silent().is_empty() {
            notes.push(format!(
                "WARNING: the old cluster has members on {}, which are not in the inventory: etcd must stay stopped there",
                self.silent().join(", ")
            ));
        }
        if !request.raises {
            notes.push(
                "WARNING: if the revision is lower than before, restart the clients that watch keys, first the API \
                 servers of Kubernetes"
                    .to_owned(),
            );
        }
        notes
    }
}

impl Circumstances {
    fn notes(&self) -> impl Iterator<Item = String> {
        let foreign = (!self.foreign.is_empty()).then(|| {
            format!(
                "WARNING: the snapshot is from ANOTHER CLUSTER, or from other hosts: its members were at {}. Check \
                 the file and the inventory (-i)",
                self.foreign.join(", ")
            )
        });
        let keys = match &self.keys {
            ProjectKeys::Saved(archive) => Some(format!("the keys and passwords that the project lacks come from {archive}")),
            ProjectKeys::OtherCa => Some(
                "WARNING: the snapshot was saved with another CA than the project has: it is from another project, or \
                 from before a change of the CA. The members keep the project's CA"
                    .to_owned(),
            ),
            ProjectKeys::NewCa => Some(
                "WARNING: the project has no CA, so the cluster gets a NEW CA, and every client needs a new \
                 certificate. Users keep their passwords. If a copy of files/pki and files/secrets exists, put it back \
                 first"
                    .to_owned(),
            ),
            _ => None,
        };
        let v2 = (self.v2_keys > 0).then(|| {
            format!(
                "WARNING: all keys of the v2 API are lost (at least {}), since no snapshot has them",
                self.v2_keys
            )
        });
        [foreign, keys, v2].into_iter().flatten()
    }
}

/// Whether the member starts with its present settings, because Quorate does not write them.
fn keeps_settings(host: &Host<'_>, facts: &MemberReport) -> bool {
    let is_ours = facts.next_start.config_file.as_deref() == Some(CONFIGURATION);
    host.wanted.keeps_files || host.wanted.runtime != Runtime::Systemd && facts.configured && !is_ours
}
