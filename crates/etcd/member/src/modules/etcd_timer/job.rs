//! One run of a member's backup timer: saves the period's snapshot unless it exists, copies it, and deletes old ones.
//!
//! **Invariants:** a snapshot has its name only after all its keys were read, and leaves the host only encrypted. The snapshots
//! stay within their budget. A new job, and one whose last run has failed, saves a snapshot in any case, and so shows that it works.

use super::member::{Member, Process};
use super::{ERROR, PROVEN, TRIES, Timer, delete, identity, put};
use flate2::{Compression, write::GzEncoder};
use jiff::Timestamp;
use quorate_backups::catalogue::{self, Catalogue, Entry, Listing, Origin, Owner};
use quorate_backups::file::{self, Facts, Source};
use quorate_backups::identity::{Event, Identity, Sighting};
use quorate_backups::location::{Location, S3Settings};
use quorate_backups::retention::Retention;
use quorate_backups::room::Budget;
use quorate_backups::timer::Job;
use quorate_backups::{copies, encryption};
use quorate_data::bolt::remains;
use quorate_protocol::{hash_of, hex};
use std::cell::Cell;
use std::fs::{self, File};
use std::io::{self, BufReader, Read as _, Seek as _, Write as _};
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

/// With this argument and a cluster's name, the helper runs the job of that cluster's timer.
pub const FLAG: &str = "--etcd-backup";
/// What stays on the host of the snapshots that are copied.
const COPIED: Retention = Retention { newest: 2, hourly: 0, daily: 0, weekly: 0 };
/// The snapshot of a period is among so many of the newest.
const RECENT: usize = 20;

/// The main function of a run.
pub fn main() -> ExitCode {
    let timer = Timer { cluster: std::env::args().nth(2).unwrap_or_default() };
    // counted first, since a run may be killed
    file::write_whole(&timer.path(TRIES), (timer.tries() + 1).to_string().as_bytes()).ok();
    match timer
        .job()
        .and_then(|job| Run::new(&timer, &job).carry_out())
        .and_then(|()| [ERROR, TRIES].iter().try_for_each(|name| delete(&timer.path(name))))
    {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            log(&error.to_string());
            file::write_whole(&timer.path(ERROR), error.to_string().as_bytes()).ok();
            ExitCode::FAILURE
        }
    }
}

fn log(line: &str) {
    writeln!(io::stdout(), "{line}").ok();
}

struct Run<'a> {
    timer: &'a Timer,
    job: &'a Job,
    folder: &'a Path,
    owner: Owner,
    second: Option<Location>,
    /// The member has answered with other data than the cluster had before.
    has_other_data: Cell<bool>,
}

impl<'a> Run<'a> {
    fn new(timer: &'a Timer, job: &'a Job) -> Self {
        let ca_file =
            if job.s3_ca.is_empty() { String::new() } else { timer.path("ca.crt").display().to_string() };
        let s3 = S3Settings { ca_file, ..job.s3.clone() };
        let second = job.policy.copy.as_ref().map(|place| Location::new(place, &s3, Vec::new()).on_member());
        let (name, source) = (timer.cluster.clone(), job.source.clone());
        let identity = identity::read(Path::new(&job.policy.data));
        let owner = Owner { name, peers: source.peers, ca: source.ca, identity, ..Owner::default() };
        Self {
            timer,
            job,
            folder: Path::new(&job.policy.folder),
            owner,
            second,
            has_other_data: Cell::default(),
        }
    }

    fn carry_out(&self) -> io::Result<()> {
        let (proven, hash) = (self.timer.path(PROVEN), hash_of(&serde_json::to_vec(self.job)?));
        let is_proven = fs::read(&proven).is_ok_and(|known| known == hash);
        delete(&proven)?;
        // a run that is killed leaves no metric, and the alert needs one
        if self.timer.metrics(self.job).is_some_and(|path| !path.exists()) {
            self.write_metrics(0, false)?;
        }
        let process = Process::with_data(&self.job.policy.data);
        let saved = self.in_work_folder(|work| {
            let Some(process) = &process else {
                log("the member does not run, so this host saves no snapshot");
                return Ok(());
            };
            self.save_if_due(process, work, is_proven)
        });
        let mut outcome = saved.and(self.copy_and_expire());
        if outcome.is_ok() && self.job.encrypts() {
            outcome = self.in_work_folder(|work| self.encrypt_earlier(work));
        }
        if self.job.policy.metrics.is_some() {
            let all = self.catalogue();
            let counts = |entry: &&Entry| is_sound(entry) && entry.is_copy == self.second.is_some();
            self.write_metrics(
                all.entries.iter().find(counts).map_or(0, |entry| entry.time.as_second()),
                outcome.is_err(),
            )?;
        }
        outcome.and_then(|()| {
            if is_proven || process.is_some() { file::write_whole(&proven, &hash) } else { Ok(()) }
        })
    }

    /// Gives `task` an empty folder for incomplete files, and deletes it afterwards.
    fn in_work_folder(&self, task: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
        let work = self.folder.join(format!(".{}.part", self.owner.name));
        fs::remove_dir_all(&work).ok();
        fs::create_dir_all(&work)
            .map_err(|error| io::Error::other(format!("cannot create {}: {error}", work.display())))?;
        task(&work).and(fs::remove_dir_all(&work))
    }

    /// If the off-site location cannot be listed, the copy reports why.
    fn catalogue(&self) -> Catalogue {
        let there = self.second.as_ref().and_then(|second| second.read_newest(&self.owner.name, RECENT).ok());
        Catalogue::read(self.folder, self.owner.clone(), &there.unwrap_or_default())
    }

    fn save_if_due(&self, process: &Process, work: &Path, is_proven: bool) -> io::Result<()> {
        let period = |time: Timestamp| time.as_second().checked_div(self.job.policy.period as i64);
        let (now, plain) = (period(Timestamp::now()), work.join("snapshot"));
        let Catalogue { entries: known, owner: Owner { identity, .. }, .. } = self.catalogue();
        let download = |member: Member<'_>| -> io::Result<Option<(Timestamp, Facts)>> {
            let Some(mut facts) = member.status()? else {
                log("the member is a learner, so this host saves no snapshot");
                return Ok(None);
            };
            let seen = Sighting::now(Event::Seen, facts.cluster.clone(), facts.revision);
            if let Some(Sighting { id, revision, .. }) =
                identity.expected_instead_of(&seen).filter(|_| !facts.no_quorum)
            {
                self.has_other_data.set(true);
                log(&format!(
                    "this is not the cluster that it was, with the ID {id} and revision {revision}, so no snapshot of \
                     that one expires. `quorate status` shows how to restore it"
                ));
            }
            let is_enough = |entry: &&Entry| {
                let is_current = !entry.facts.no_quorum || entry.facts.revision >= facts.revision;
                is_sound(entry)
                    && period(entry.time) >= now
                    && entry.facts.cluster == facts.cluster
                    && is_current
            };
            if let Some(entry) = known.iter().find(is_enough).filter(|_| is_proven) {
                log(&format!("this period has its snapshot: {}", entry.name));
                return Ok(None);
            }
            self.make_room(facts.bytes)?;
            facts.no_quorum = facts.no_quorum || !member.catches_up();
            let mut time = Timestamp::now();
            while !self.job.policy.owns(time) || self.path_at(time).exists() {
                std::thread::sleep(Duration::from_millis(200));
                time = Timestamp::now();
            }
            member.save(&plain).map(|()| Some((time, facts)))
        };
        let mut errors: Vec<String> = Vec::new();
        for credentials in &self.job.credentials {
            match download(Member { process, endpoint: &self.job.policy.endpoint, credentials }) {
                Ok(Some((time, facts))) => {
                    return self.keep(&plain, &self.path_at(time), facts, identity.condensed());
                }
                Ok(None) => return Ok(()),
                Err(error) => errors.push(error.to_string()),
            }
        }
        errors.dedup();
        let mut why = errors.join("; ");
        if ["permission denied", "user name", "user not found", "authentication failed"]
            .iter()
            .any(|text| why.contains(text))
        {
            why.push_str(". A snapshot needs the role root: set root's password in etcd_root_password");
        }
        Err(io::Error::other(why))
    }

    fn path_at(&self, time: Timestamp) -> std::path::PathBuf {
        let suffix = if self.job.encrypts() { ".gz.age" } else { ".gz" };
        self.folder.join(file::name(&self.owner.name, time, suffix))
    }

    fn here(&self) -> Catalogue {
        Catalogue::read(self.folder, self.owner.clone(), &Listing::default())
    }

    /// Drops the oldest snapshots until there is room for one of a store with this size.
    fn make_room(&self, store: u64) -> io::Result<()> {
        let Some(free) = file::free_bytes(self.folder) else { return Ok(()) };
        let (here, needed) = (self.here(), self.job.policy.budget.needed(store));
        let dropped = Budget::making_room(&here, free, needed).ok_or_else(|| {
            io::Error::other(format!(
                "{} has {} MiB free, and a snapshot needs {} MiB, with the room that stays free for etcd (etcd_min_free): \
                 make room, or change etcd_backup_host_dir",
                self.folder.display(),
                free >> 20,
                needed >> 20
            ))
        })?;
        self.drop_for_space(&dropped)
    }

    fn drop_for_space(&self, entries: &[&Entry]) -> io::Result<()> {
        entries.iter().try_for_each(|entry| {
            log(&format!("dropped {} for space", entry.name));
            file::remove(&self.folder.join(&entry.name))
        })
    }

    /// Creates a file with what `content` writes, encrypted if the job has a key.
    fn write(
        &self,
        path: &Path,
        content: impl FnOnce(&mut dyn io::Write) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut out = file::create_private(path)?;
        let recipients = match &self.job.key {
            Some(key) => out.write_all(key.vault.as_bytes()).map(|()| std::slice::from_ref(&key.public))?,
            None => self.job.policy.recipients.as_slice(),
        };
        if recipients.is_empty() {
            content(&mut out)?;
        } else {
            let mut encrypted = encryption::encrypt(recipients, &mut out)?;
            content(&mut encrypted)?;
            encrypted.finish()?;
        }
        out.sync_all()
    }

    /// Encrypts the snapshots that were saved before the job had a key.
    fn encrypt_earlier(&self, work: &Path) -> io::Result<()> {
        let (here, part) = (self.here(), work.join("earlier"));
        for entry in here.originals().filter(|it| !it.is_encrypted && it.origin == Origin::Own) {
            let plain = self.folder.join(&entry.name);
            // a file that the user has decrypted is theirs
            if plain.extension().is_none_or(|end| end != "gz") {
                continue;
            }
            self.write(&part, |out| io::copy(&mut File::open(&plain)?, out).map(drop))?;
            let (path, mut facts) = (file::with_suffix(&plain, ".age"), entry.facts.clone());
            // one that has changed since it was saved must not look intact afterwards
            if file::hash_of(&plain)? == facts.sha256 {
                (facts.sha256, facts.file_bytes) = (file::hash_of(&part)?, Some(part.metadata()?.len()));
            }
            facts.write(&path)?;
            fs::rename(&part, path)?;
            File::open(self.folder)?.sync_all()?;
            file::remove(&plain)?;
        }
        Ok(())
    }

    /// Verifies a plain snapshot, and writes it to `path`, compressed, and encrypted if the job has a key.
    fn keep(&self, plain: &Path, path: &Path, facts: Facts, identity: Identity) -> io::Result<()> {
        let damaged = |why: &dyn std::fmt::Display| {
            io::Error::other(format!(
                "the snapshot was not kept: {why}. To repair the member: quorate replace HOST --discard-data"
            ))
        };
        let mut from = File::open(plain)?;
        fs::remove_file(plain)?;
        let (bytes, mut expected) = (from.metadata()?.len(), [0; 32]);
        let hash = file::sha256((&from).take(bytes.saturating_sub(32)), &|_| {})?;
        if from.read_exact(&mut expected).is_err() || hash != expected {
            return Err(io::Error::other("the hash at the end of the snapshot does not match its content"));
        }
        facts.damage.as_ref().map_or(Ok(()), |why| Err(damaged(why)))?;
        let store = remains::verify(&from).map_err(|error| damaged(&error))?;
        let (revision, compacted) = (store.revision as i64, Some(store.compacted() as i64));
        let part = plain.with_extension("gz");
        self.write(&part, |out| compress(from, out))?;
        let facts = Facts {
            sha256: file::hash_of(&part)?,
            db_sha256: hex(&hash),
            file_bytes: Some(part.metadata()?.len()),
            verified: true,
            source: Source { identity, ..self.job.source.clone() },
            revision,
            bytes,
            compacted,
            ..facts
        };
        facts.write(path)?;
        fs::rename(part, path)?;
        log(&format!("saved {}, revision {revision}", path.display()));
        File::open(self.folder)?.sync_all()
    }

    fn copy_and_expire(&self) -> io::Result<()> {
        let copy = |to: &Location| {
            let policy = copies::Policy { retention: self.job.policy.copy_retention, plain: Some(false) };
            let sync = || copies::sync(self.folder, &self.owner, to, policy, false);
            // another member may have written the same archive at that moment
            sync()
                .or_else(|_| sync())
                .map_err(|error| io::Error::other(format!("cannot copy snapshots to {to}: {error}")))
        };
        let synced = self.second.as_ref().map(copy).transpose();
        let mut retention = self.job.policy.retention;
        if let Ok(Some(synced)) = &synced {
            retention = COPIED;
            for line in
                synced.copied.iter().map(|name| format!("copied {name}")).chain(synced.undeleted.clone())
            {
                log(&line);
            }
        }
        for entry in catalogue::expired(self.here().originals(), &retention) {
            file::remove(&self.folder.join(&entry.name))?;
        }
        if let Some(free) = file::free_bytes(self.folder) {
            self.drop_for_space(&self.job.policy.budget.exceeding(&self.here(), free))?;
        }
        synced.map(drop)
    }

    /// `newest` is the time of the cluster's newest intact copy, whichever member has saved it.
    fn write_metrics(&self, newest: i64, has_failed: bool) -> io::Result<()> {
        let metric = |(name, value): (&str, i64)| {
            let name = format!("etcd_backup_timer_{name}");
            format!("# TYPE {name} gauge\n{name}{{cluster=\"{}\"}} {value}\n", self.owner.name)
        };
        let all = [
            ("newest_timestamp_seconds", newest),
            ("period_seconds", self.job.policy.period as i64),
            ("failed", has_failed.into()),
            ("other_data", self.has_other_data.get().into()),
        ];
        self.timer
            .metrics(self.job)
            .map_or(Ok(()), |path| put(&path, all.map(metric).concat().as_bytes(), 0o644))
    }
}

fn compress(mut from: File, to: impl io::Write) -> io::Result<()> {
    let mut out = GzEncoder::new(to, Compression::fast());
    from.rewind()?;
    io::copy(&mut BufReader::with_capacity(file::PIECE, from), &mut out)?;
    out.finish().map(drop)
}

fn is_sound(entry: &Entry) -> bool {
    entry.is_usable() && entry.origin == Origin::Own && entry.facts.verified
}
