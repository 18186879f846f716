//! The rule that decides which instance may become the primary. Switchovers, starts, restores of etcd and all advice ask it.
//!
//! **Invariant:** an instance may if it has every confirmed row, a data directory of this cluster, and the means to hold the
//! virtual IP. Beside a leader, that leader's view shows which replicas have the rows. Without one, the logs and the key `sync` do.

use crate::{Address, Cluster, Instance, State, Synchronous};
use serde::{Deserialize, Serialize};

/// Why an instance may not become the primary. Each names instances by their hosts.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the message documents each variant")]
pub enum Objection {
    #[error("{0} has the tag nofailover, or failover_priority 0")]
    NoFailover(String),
    #[error("{0} has the tag nosync")]
    NoSync(String),
    #[error("{0} has no database")]
    NoData(String),
    #[error("the database on {0} has another system identifier than the others")]
    OtherData(String),
    #[error("Patroni does not run on {0}")]
    NoPatroni(String),
    #[error("no vip-manager would give {0} the virtual IP")]
    NoAddress(String),
    #[error("{0} is on a timeline that the primary has left")]
    Diverged(String),
    #[error("{0} does not stream from the primary")]
    NoStream(String),
    #[error("cannot determine whether {0} streams, since PostgreSQL has not answered")]
    UnknownStream(String),
    #[error("{host} is {bytes} bytes behind, more than maximum_lag_on_failover")]
    Lags { host: String, bytes: u64 },
    #[error("{0} is not a synchronous replica")]
    NotSynchronous(String),
    #[error("a primary still runs on {0}")]
    BesidePrimary(String),
    #[error("{host} lacks {bytes} bytes of the WAL that {newer} has")]
    Behind { host: String, newer: String, bytes: u64 },
    #[error("{host} may lack rows that are on {}, whose data was not seen", .unseen.join(" or "))]
    MayBeBehind { host: String, unseen: Vec<String> },
}

impl Objection {
    /// Whether a person has chosen that.
    pub fn is_intended(&self) -> bool {
        matches!(self, Self::NoFailover(_) | Self::NoSync(_))
    }

    /// Whether it may end within some of Patroni's cycles.
    pub fn may_pass(&self) -> bool {
        matches!(self, Self::Lags { .. } | Self::NotSynchronous(_))
    }
}

impl Cluster {
    /// Checks that an instance may take over from the leader, or become the primary of a cluster without one.
    pub fn check_promotion(&self, candidate: &Instance) -> Result<(), Objection> {
        let (host, is_seen) = (candidate.host.clone(), candidate.state != State::Unseen);
        if candidate.no_failover {
            return Err(Objection::NoFailover(host));
        }
        if candidate.no_sync && self.is_synchronous {
            return Err(Objection::NoSync(host));
        }
        if is_seen && !candidate.has_patroni {
            return Err(Objection::NoPatroni(host));
        }

        match self.leader() {
            Some(leader) => self.check_stream(leader, candidate)?,
            None => self.check_rows(candidate)?,
        }
        let needs_address = self.instances.iter().any(|instance| instance.address == Address::Held);
        if is_seen && needs_address && candidate.address == Address::Unmanaged {
            return Err(Objection::NoAddress(host));
        }
        Ok(())
    }

    /// The instances that may take over, the best first; or else the objection to each.
    pub fn successors(&self) -> Result<Vec<&Instance>, Vec<Objection>> {
        let leader = self.leader().map(|leader| &leader.name);
        let (mut accepted, mut objections) = (Vec::new(), Vec::new());
        for candidate in self.instances.iter().filter(|instance| Some(&instance.name) != leader) {
            match self.check_promotion(candidate) {
                Ok(()) => accepted.push(candidate),
                Err(objection) => objections.push(objection),
            }
        }
        accepted.sort_by_key(|candidate| {
            (candidate.state == State::Unseen, self.sender_to(candidate).and_then(|sender| sender.lag))
        });
        if accepted.is_empty() { Err(objections) } else { Ok(accepted) }
    }

    /// A leader that stops sends the rest of its log to the replicas that stream.
    fn check_stream(&self, leader: &Instance, candidate: &Instance) -> Result<(), Objection> {
        let host = candidate.host.clone();
        if candidate.state != State::Unseen {
            self.check_data(candidate)?;
        }
        match self.streams(candidate) {
            Some(true) => {}
            _ if self.divergence(candidate).is_some() => return Err(Objection::Diverged(host)),
            Some(false) => return Err(Objection::NoStream(host)),
            None => return Err(Objection::UnknownStream(host)),
        }

        let sender = self.sender_to(candidate);
        if let Some(bytes) = sender.and_then(|sender| sender.lag).filter(|bytes| *bytes > self.max_lag) {
            return Err(Objection::Lags { host, bytes });
        }
        let is_recorded =
            self.record.is_none() || self.sync().is_some_and(|sync| sync.has_standby(&candidate.name));
        let is_awaited =
            leader.database.seen().is_none() || sender.is_some_and(|sender| sender.is_synchronous);
        if self.is_synchronous && !(is_recorded && is_awaited) {
            return Err(Objection::NotSynchronous(host));
        }
        Ok(())
    }

    fn check_data(&self, instance: &Instance) -> Result<(), Objection> {
        match instance.database.identifier {
            None => Err(Objection::NoData(instance.host.clone())),
            Some(_) if self.has_own_data(instance) => Ok(()),
            Some(_) => Err(Objection::OtherData(instance.host.clone())),
        }
    }

    /// The other instances that have rows of this cluster, or may have.
    fn rivals<'a>(&'a self, own: &'a Instance) -> impl Iterator<Item = &'a Instance> {
        let may_have_rows = |other: &&Instance| other.state == State::Unseen || self.has_own_data(other);
        self.instances.iter().filter(move |other| other.name != own.name).filter(may_have_rows)
    }

    fn check_no_other_primary(&self, own: &Instance) -> Result<(), Objection> {
        let timeline = |instance: &Instance| instance.database.log.as_ref().map(|log| log.timeline);
        let is_current =
            |other: &&Instance| other.state == State::Primary && timeline(other) >= timeline(own);
        self.rivals(own)
            .find(is_current)
            .map_or(Ok(()), |other| Err(Objection::BesidePrimary(other.host.clone())))
    }

    /// Checks that an instance of a cluster without a leader has every confirmed row.
    pub fn check_rows(&self, own: &Instance) -> Result<(), Objection> {
        let host = own.host.clone();
        if own.state == State::Unseen {
            return Err(Objection::UnknownStream(host));
        }
        self.check_data(own)?;
        self.check_no_other_primary(own)?;

        let is_primary = own.state == State::Primary;
        let (log, mut unseen, mut behind) = (own.database.log.as_ref(), Vec::new(), None);
        for other in self.rivals(own) {
            match log.zip(other.database.log.as_ref()) {
                // The replica of a running primary may have been read a moment later.
                Some((own, others)) if is_primary && own.timeline == others.timeline => {}
                // What a promotion has left behind was given up then, and later rows are on the new timeline.
                Some((own, others)) if own.timeline > others.timeline && others.has_diverged_from(own) => {}
                Some((own, others)) => {
                    let lacked = (others.timeline, own.lacks(others), &other.host);
                    behind = behind.max(Some(lacked).filter(|(_, bytes, _)| *bytes > 0));
                }
                None => unseen.push(other.host.clone()),
            }
        }
        if let Some((_, bytes, newer)) = behind {
            return Err(Objection::Behind { host, newer: newer.clone(), bytes });
        }

        let is_vouched = self.sync().is_some_and(|sync| sync.vouches_for(&own.name));
        // Without a position, no primary has written to this etcd since it was restored or rebuilt, so its history is no proof.
        let record = self.record.as_ref().filter(|record| record.position.is_some());
        let is_last_primary = match record.zip(log) {
            Some((record, log)) => {
                !own.database.is_standby && record.timeline.is_none_or(|timeline| timeline <= log.timeline)
            }
            None => is_primary,
        };
        if unseen.is_empty() || is_vouched || is_last_primary {
            Ok(())
        } else {
            Err(Objection::MayBeBehind { host, unseen })
        }
    }

    /// The instances of a cluster without a leader that are known to have every confirmed row, the last primary first.
    pub fn complete(&self) -> Vec<&Instance> {
        let mut all: Vec<&Instance> =
            self.instances.iter().filter(|own| self.check_rows(own).is_ok()).collect();
        all.sort_by_key(|instance| (instance.state != State::Primary, instance.database.is_standby));
        all
    }

    /// Checks that the start of an instance's Patroni cannot lose a row, whatever Patroni then decides.
    pub fn check_start(&self, own: &Instance) -> Result<(), Objection> {
        if own.database.identifier.is_none() {
            // Without a leader to copy from, it may found another database.
            let is_first = self.leader().is_none()
                && self.instances.iter().any(|other| other.database.identifier.is_some());
            return if is_first && own.state != State::Unseen { self.check_data(own) } else { Ok(()) };
        }
        self.check_data(own)?;
        if self.leader().is_some() {
            return Ok(());
        }

        self.check_no_other_primary(own)?;
        // Patroni acts only once it has read the key, so one that Quorate cannot read protects, too.
        let is_protected = self.is_synchronous && (self.record.is_none() || self.sync().is_some());
        if is_protected { Ok(()) } else { self.check_rows(own) }
    }

    /// Checks that no Patroni would promote an instance that lacks rows, if etcd lost what Patroni has recorded.
    pub fn check_forgetting(&self) -> Result<(), Objection> {
        let serves = |instance: &Instance| instance.state == State::Primary && instance.has_patroni;
        if self.leader().is_some() || self.instances.iter().any(serves) {
            return Ok(());
        }

        let competes = |instance: &&Instance| {
            instance.has_patroni && !instance.no_failover && self.has_own_data(instance)
        };
        // Patroni compares the positions of those that run.
        if self.complete().into_iter().filter(competes).any(Instance::runs) {
            return Ok(());
        }
        self.instances.iter().filter(competes).try_for_each(|instance| self.check_rows(instance))?;

        // A new key `sync` has to follow from the hosts alone.
        let missing = Self { record: None, ..self.clone() }.missing_rows().filter(|_| self.is_synchronous);
        missing.map_or(Ok(()), |rows| Err(Objection::MayBeBehind { host: rows.best, unseen: rows.unseen }))
    }

    /// The key `sync` for a cluster without a primary that has lost it. Patroni would promote the first instance that starts.
    pub fn missing_sync(&self) -> Option<Synchronous> {
        let has_primary =
            self.leader().is_some() || self.instances.iter().any(|instance| instance.state == State::Primary);
        if !self.is_synchronous || self.sync().is_some() || has_primary {
            return None;
        }
        let mut names = self.complete().into_iter().map(|instance| instance.name.clone());
        Some(Synchronous { leader: names.next()?, standbys: names.collect(), quorum: 0 })
    }

    /// If the cluster has no leader, and no instance that was seen is known to have every confirmed row.
    pub fn missing_rows(&self) -> Option<MissingRows> {
        if self.leader().is_some() || !self.complete().is_empty() {
            return None;
        }
        self.instances.iter().find_map(|best| {
            let Err(Objection::MayBeBehind { host, unseen }) = self.check_rows(best) else { return None };
            let reported = self.record.as_ref().and_then(|record| record.position).unwrap_or(0);
            let known_loss = best.database.log.as_ref().map_or(0, |log| reported.saturating_sub(log.end));
            Some(MissingRows { unseen, best: host, known_loss })
        })
    }

    /// Whether a replica can stop now without holding up commits. Patroni gives up the synchronous role first, but only if
    /// the key `sync` names it, and the primary waits for a new replica some time before it records that.
    pub fn may_stop(&self, own: &Instance) -> bool {
        let is_awaited = self.sender_to(own).is_some_and(|sender| sender.is_synchronous);
        let is_settled =
            |sync: &Synchronous| sync.has_standby(&own.name) || !sync.standbys.is_empty() && !is_awaited;
        !self.is_synchronous
            || own.leads
            || own.no_sync
            || self.streams(own) != Some(true)
            || self.sync().is_some_and(is_settled)
    }
}

/// The newest rows may be only on hosts that were not seen.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingRows {
    /// Those hosts.
    pub unseen: Vec<String>,
    /// The host that has the most rows of the others.
    pub best: String,
    /// The bytes of the log that it lacks by the primary's last report. It may lack more.
    pub known_loss: u64,
}
