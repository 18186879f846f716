//! `etcd_snapshot` and `etcd_snapshot_sync`: save a snapshot on the controller, and copy snapshots to an off-site location.
//!
//! **Invariant:** older snapshots are deleted only for one that is complete and not damaged, and whose member is not known
//! to differ from the others.
//!
//! Not here: the files and their formats (`quorate_store`).

use super::snapshot::passphrase;
use futures::future::{join_all, try_join_all};
use quorate_cluster::{ClusterId, EtcdError, MemberCondition, Observation};
use quorate_module::args::Args;
use quorate_observe::EtcdCall;
use quorate_observe::backups::stores::Store;
use quorate_observe::backups::{Backups, identity, s3_settings};
use quorate_observe::clients::certificates::project;
use quorate_observe::context::cluster::{Cluster, EtcdContext, flag, inventories};
use quorate_observe::inventory;
use quorate_observe::senders::Sender;
use quorate_observe::session::{EtcdSession, to_failure};
use quorate_observe::transfer::watched;
use quorate_planner::clients::secrets::VAULT;
use quorate_planner::command::Command;
use quorate_report::Event;
use quorate_run::FailureCause;
use quorate_run::task::TaskFailure;
use quorate_store::catalogue::{self, Catalogue, Entry, Flaw, Owner};
use quorate_store::copies::{self, Policy};
use quorate_store::file::{self, Facts, Format, Source, Writer};
use quorate_store::location::Location;
use quorate_store::retention::Retention;
use quorate_value::{Dict, Value, dict};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

pub(super) async fn snapshot(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    let mut session = EtcdSession::open(call).await?;
    if session.args.has("stopped") {
        return Box::pin(Backup::of(&session)?.complete(&session.args.strings("stopped"))).await;
    }

    let seen = session.look().await;
    let mut backup = Backup::of(&session)?;

    let rescue = backup.all.lasting_location().map_err(refused)?;
    let has_other_data = backup.check_data(&seen).await?;

    let before = backup.all.catalogue(Some(&seen));
    if let Some(newest) = before.of_this_life().next().filter(|newest| backup.is_served_by(newest)) {
        let path = backup.dest.join(&newest.name).display().to_string();
        let age = newest.age().as_secs() as i64;
        return Ok(dict! {"changed" => false, "dest" => path, "age" => age, "other_data" => has_other_data});
    }

    let senders = Sender::all(&session.reach, &seen, session.args.nonempty("host"))
        .await
        .map_err(TaskFailure::action)?;
    let Backup { dest, format, .. } = &backup;
    let name = session.cluster.name();
    let reserved;
    let path = if !backup.is_folder {
        dest.to_path_buf()
    } else if call.check {
        dest.join(format.name(name, jiff::Timestamp::now()))
    } else {
        reserved = format.reserve(dest, name).await.map_err(|error| failed_at(dest, &error))?;
        reserved.0.clone()
    };
    let mut result = dict! {
        "changed" => true, "dest" => path.display().to_string(), "from" => senders[0].member.label(),
        "other_data" => has_other_data,
    };
    if call.check {
        return Ok(result);
    }

    // Older snapshots expire only when the new one is sound, and in a place that lasts.
    file::remove_parts(&backup.all.folder, name);
    let (mut from, mut facts) = Box::pin(backup.save_from_one(senders, &path)).await?;
    if backup.retention.is_some() && !seen.commits() && session.args.nonempty("host").is_none() {
        (from, facts) = Box::pin(backup.add_later_writes(&seen, &path, (from, facts))).await;
    }
    if let Some(location) = rescue {
        backup.rescue(&path, &location, None)?;
    }
    warnings(&before, &facts, format).for_each(|text| backup.warn(text));
    let removed = backup.expire(&seen, &path)?;

    result.update(&dict! {
        "from" => from, "cluster" => facts.cluster, "member" => facts.member, "version" => facts.version,
        "revision" => facts.revision, "bytes" => facts.bytes as i64, "sha256" => facts.sha256, "db_sha256" => facts.db_sha256,
        "removed" => removed.iter().map(|old| Value::from(old.display().to_string())).collect::<Value>(),
    });
    Ok(result)
}

fn is_of_cluster(store: &Store, saved: &Facts) -> bool {
    store.cluster == ClusterId::new(0) || store.cluster.to_string() == saved.cluster
}

/// The store that is furthest, if it has later writes than a snapshot.
fn newer_store<'a>(stores: &'a [Store], saved: &Facts) -> Option<&'a Store> {
    stores.iter().filter(|store| store.revision > saved.revision).max_by_key(|store| store.revision)
}

/// What one call saves, and where.
struct Backup<'a> {
    session: &'a EtcdSession<'a>,
    all: Backups,
    dest: &'a Path,
    is_folder: bool,
    format: Format,
    retention: Option<Retention>,
    /// The user confirms that the present data is right.
    accepts_data: bool,
}

impl<'a> Backup<'a> {
    fn of(session: &'a EtcdSession<'a>) -> Result<Self, TaskFailure> {
        let args = &session.args;
        let dest = Path::new(args.text("dest"));
        let is_folder = args.text("dest").ends_with('/') || dest.is_dir();
        let mut all = Backups::of(&EtcdContext::of(session.call), &session.cluster);

        // The name of a file shows its format.
        let mut format = all.format(args.bool("compress"), passphrase(args)?).map_err(TaskFailure::action)?;
        if !is_folder && !args.text("dest").ends_with(".age") {
            format.recipients.clear();
        }

        // Keys are saved only with the project's own backups.
        let folder = if is_folder { dest } else { dest.parent().unwrap_or(dest) };
        if std::path::absolute(folder).ok() != std::path::absolute(&all.folder).ok() {
            folder.clone_into(&mut all.folder);
            all.keys.clear();
        }

        let retention = (args.has("keep") && is_folder).then(|| retention(args));
        let accepts_data = args.has("keep") && flag(session.call.scope, "etcd_backup_accept");
        Ok(Self { session, all, dest, is_folder, format, retention, accepts_data })
    }

    fn warn(&self, text: String) {
        self.session.call.run.emit(Event::Warning(text));
    }

    /// Checks that the members have the data of one cluster. Returns whether that is other data than before.
    async fn check_data(&mut self, seen: &Observation) -> Result<bool, TaskFailure> {
        let EtcdSession { call, args, .. } = self.session;

        // The snapshot of an operation, which deletes none, may precede the cure.
        if args.has("keep") {
            if args.nonempty("host").is_none() {
                check_one_cluster(seen).map_err(refused)?;
            }
            Box::pin(self.all.ask_timers()).await;
        }

        if self.accepts_data && !call.check {
            if !seen.commits() {
                return Err(self.session.without_quorum(seen));
            }
            Box::pin(self.all.begin_life(seen)).await;
        }

        let Some(data) = Box::pin(self.all.other_data(seen)).await else { return Ok(false) };
        self.warn(identity::warning(data, &inventories(&EtcdContext::of(call))));
        Ok(true)
    }

    fn is_served_by(&self, earlier: &Entry) -> bool {
        let max_age = Duration::from_secs(self.session.args.int("max_age").unwrap_or(0).max(0) as u64);
        let is_protected = earlier.is_encrypted || !self.format.encrypts();
        self.is_folder && !self.accepts_data && earlier.age() < max_age && is_protected
    }

    /// Saves the snapshot of a member that agrees with the others, and of the next one if that is damaged.
    async fn save_from_one(
        &self,
        mut senders: Vec<Sender>,
        path: &Path,
    ) -> Result<(String, Facts), TaskFailure> {
        loop {
            let checked = Sender::compare(&senders).await;
            if let Some(finding) = checked.finding {
                if checked.disputed && self.retention.is_some() {
                    return Err(TaskFailure::action(format!(
                        "{finding}. No snapshot was saved, and none was deleted. To save that of one member: -e \
                     etcd_backup_from=HOST"
                    )));
                }
                self.warn(finding);
            }

            let sender = senders.remove(checked.chosen);
            let facts = save(self.session.call, &sender, path, &self.format, &self.all).await?;
            let Some(damage) = &facts.damage else { return Ok((sender.member.label(), facts)) };

            let finding = format!("the snapshot of {} cannot be read: {damage}", sender.member.label());
            if senders.is_empty() && self.retention.is_some() {
                file::remove(path).map_err(|error| failed_at(path, &error))?;
                return Err(TaskFailure::action(format!(
                    "{finding}. No snapshot was saved, and none was deleted. The member may not start again. Beside a \
                 healthy majority, replace it; otherwise restore one of the snapshots that `quorate backups` lists"
                )));
            }
            let repair = Command::fixed("replace HOST --discard-data");
            self.warn(format!("{finding}. To repair the member: {repair}"));
            // an operation that saves a snapshot first may be the cure
            if senders.is_empty() {
                return Ok((sender.member.label(), facts));
            }
        }
    }

    /// Without a quorum, the member that has sent the snapshot may lack confirmed writes. Replaces it with the store of a member
    /// that does not answer, if that is further, and reports what may still be missing.
    async fn add_later_writes(
        &self,
        seen: &Observation,
        path: &Path,
        mut saved: (String, Facts),
    ) -> (String, Facts) {
        let context = EtcdContext::of(self.session.call);
        let answers = |host: &String| {
            seen.members.iter().any(|it| it.host.as_ref() == Some(host) && it.status.is_some())
        };
        let hosts = self.session.cluster.spec.members.iter().map(|it| &it.host).filter(|host| !answers(host));
        let find = async |host: &String| {
            if !inventory::runtime_of(&context, host).has_host() {
                return (host.clone(), None);
            }
            let found = Store::find_with_log(&context, host, &inventory::data(&context.scope(host))).await;
            (host.clone(), found.ok().flatten().filter(|store| is_of_cluster(store, &saved.1)))
        };
        let found = join_all(hosts.map(find)).await;

        let stores: Vec<Store> = found.iter().filter_map(|(_, store)| store.clone()).collect();
        if let Some(newest) = newer_store(&stores, &saved.1) {
            match newest.save(&context, path, &self.format, saved.1.clone()).await {
                Ok(facts) => saved = (newest.host.clone(), facts),
                Err(why) => self.warn(why),
            }
        }

        let may_have_more =
            |store: Option<&Store>| store.is_none_or(|it| it.revision.max(it.logged.1) > saved.1.revision);
        let doubtful: Vec<&str> = found
            .iter()
            .filter(|(_, store)| may_have_more(store.as_ref()))
            .map(|(host, _)| &**host)
            .collect();
        if !doubtful.is_empty() {
            self.warn(format!(
                "cluster {} has no quorum, and the snapshot may lack confirmed writes of {}. It has the data of {}",
                self.session.cluster.name(),
                doubtful.join(", "),
                saved.0
            ));
        }
        saved
    }

    /// Gives the snapshot the writes that these members have taken before they stopped.
    async fn complete(&self, stopped: &[String]) -> Result<Dict, TaskFailure> {
        let context = EtcdContext::of(self.session.call);
        let missing = || TaskFailure::action(format!("{} is no snapshot of Quorate's", self.dest.display()));
        let saved = file::facts(self.dest).ok_or_else(missing)?;

        let find =
            async |host: &String| Store::find(&context, host, &inventory::data(&context.scope(host))).await;
        let stores = try_join_all(stopped.iter().map(find)).await.map_err(TaskFailure::action)?;
        let stores: Vec<Store> =
            stores.into_iter().flatten().filter(|it| is_of_cluster(it, &saved)).collect();
        let Some(newest) = newer_store(&stores, &saved) else {
            return Ok(dict! {"changed" => false, "revision" => saved.revision});
        };

        let incomplete = saved.sha256.clone();
        let facts =
            newest.save(&context, self.dest, &self.format, saved).await.map_err(TaskFailure::action)?;
        if let Some(location) = self.all.lasting_location().map_err(refused)? {
            self.rescue(self.dest, &location, Some(&incomplete))?;
        }
        // The task that has saved the snapshot has reported the change.
        Ok(dict! {"changed" => false, "revision" => facts.revision, "from" => &newest.host})
    }

    /// Copies a snapshot out of a folder that ends with the job.
    fn rescue(&self, path: &Path, location: &Location, replaced: Option<&str>) -> Result<(), TaskFailure> {
        let allows_plain = flag(self.session.call.scope, "etcd_backup_copy_plain");
        let copied = tokio::task::block_in_place(|| {
            copies::copy_one(path, &self.all.owner, location, allows_plain, replaced)
        });
        copied.map(drop).map_err(|error| {
            TaskFailure::action(format!(
                "the snapshot is deleted with this job, and cannot be copied to {location}: {error}"
            ))
        })
    }

    /// Deletes the snapshots that are due, and returns their paths.
    fn expire(&self, seen: &Observation, new: &Path) -> Result<Vec<PathBuf>, TaskFailure> {
        let Some(retention) = self.retention else { return Ok(Vec::new()) };
        let all = self.all.catalogue(Some(seen));
        let expired = catalogue::expired(all.originals(), &retention);
        let mut due: Vec<PathBuf> = expired.iter().map(|it| all.folder.join(&it.name)).collect();

        // The new one is not the newest if the clock was set back a little.
        due.retain(|old| old != new);
        for old in &due {
            file::remove(old).map_err(|error| failed_at(old, &error))?;
        }
        Ok(due)
    }
}

fn refused(why: String) -> TaskFailure {
    TaskFailure::action(why).because(FailureCause::Refused)
}

fn failed_at(path: &Path, error: &std::io::Error) -> TaskFailure {
    TaskFailure::action(format!("{}: {error}", path.display()))
}

/// Checks that the hosts that answer are of one cluster. An etcd that a package has started, and that is unused, is none.
fn check_one_cluster(seen: &Observation) -> Result<(), String> {
    let mut clusters: BTreeMap<ClusterId, (Vec<String>, i64)> = BTreeMap::new();
    for (member, status) in seen.members.iter().filter_map(|member| Some((member, member.status.as_ref()?))) {
        if !status.cluster.is_unused(1, status.revision) {
            let (members, revision) = clusters.entry(status.cluster).or_default();
            members.push(member.label());
            *revision = status.revision.max(*revision);
        }
    }
    if clusters.len() < 2 {
        return Ok(());
    }
    let each = clusters
        .iter()
        .map(|(id, (members, revision))| format!("{id} with revision {revision} on {}", members.join(", ")));
    Err(format!(
        "the members form {} clusters: {}. No snapshot was saved, and none was deleted. To save the data that clients \
         need: -e etcd_backup_from=HOST",
        clusters.len(),
        each.collect::<Vec<_>>().join("; ")
    ))
}

/// What the user has to know about a new snapshot, and about those `before` it.
fn warnings(before: &Catalogue, facts: &Facts, format: &Format) -> impl Iterator<Item = String> {
    let future = before.originals().find(|it| it.flaw == Some(Flaw::Future)).map(|it| {
        format!(
            "{} is dated in the future, so it neither counts nor expires: check the controller's clock",
            it.name
        )
    });
    let was_encrypted = before.originals().find(|it| it.is_usable()).is_some_and(|it| it.is_encrypted);
    let plain = (was_encrypted && !format.encrypts()).then(|| {
        "this snapshot is not encrypted, unlike the one before: set etcd_backup_passphrase in the inventory".to_owned()
    });
    let unverified = (!facts.verified && facts.damage.is_none()).then(|| {
        "only the hash of this snapshot is verified: set TMPDIR to a folder with room for twice the database"
            .to_owned()
    });
    let v2 = (facts.source.v2_keys > 0).then(|| {
        format!(
            "the cluster has keys of the v2 API (at least {}). No snapshot has them, so a restore loses them",
            facts.source.v2_keys
        )
    });
    [future, plain, unverified, v2].into_iter().flatten()
}

/// Saves the snapshot of one member, with its facts.
async fn save(
    call: &EtcdCall<'_>,
    from: &Sender,
    path: &Path,
    format: &Format,
    backups: &Backups,
) -> Result<Facts, TaskFailure> {
    let (Sender { member, client, .. }, name) = (from, &backups.owner.name);
    let local = |why: &dyn std::fmt::Display| TaskFailure::action(format!("{}: {why}", path.display()));
    let size = member.status.as_ref().map_or(0, |status| status.db_size);
    let received = AtomicU64::new(0);
    let progress = |bytes: u64| received.store(bytes, Ordering::Relaxed);
    let (what, bytes) =
        (format!("saving a snapshot of {name}"), || (received.load(Ordering::Relaxed), Some(size)));
    let mut writer = Writer::create(path, format, size).map_err(|error| local(&error))?;
    let download = file::download(client, &mut writer, &progress);
    let info = watched(call.run, &what, bytes, download).await?.map_err(|error| match error {
        EtcdError::Local(why) => local(&why),
        other => to_failure(other),
    })?;
    let v2_keys = from.v2_keys().await.unwrap_or(0);
    let source = backups.source(format, |text| call.run.emit(Event::Warning(text))).await;
    let identity = backups.catalogue(None).owner.identity.condensed();
    let finish = || {
        let facts = writer.finish(&info, Source { v2_keys, identity, ..source })?;
        if matches!(member.condition, MemberCondition::Healthy | MemberCondition::Stranger(_)) {
            return Ok(facts);
        }
        let facts = Facts { no_quorum: true, ..facts };
        facts.write(path).map(|()| facts)
    };
    tokio::task::block_in_place(finish).map_err(|error: std::io::Error| local(&error))
}

pub(super) async fn sync(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    let args = super::checked(call)?;
    let s3 = s3_settings(call.scope, |name| args.text(&format!("s3_{name}")).to_owned());
    let (from, dest) = (Path::new(args.text("src")), args.text("dest"));
    let location = Location::new(dest, &s3, call.environment.clone());
    let (context, name) = (EtcdContext::of(call), args.text("cluster"));
    let scope = context.scope(call.host);
    let backups =
        Cluster::of(&context, call.host).filter(|it| it.name() == name).map(|it| Backups::of(&context, &it));
    let has_recipients =
        |backups: &Backups| backups.format(false, None).is_ok_and(|format| format.encrypts());
    let encrypts = args.bool("encrypted_only") || backups.as_ref().is_some_and(has_recipients);
    let lacks_keys = backups.as_ref().is_some_and(|it| it.owner.ca.is_some() && !it.keys.is_empty())
        && !encrypts
        && !project(&scope).join(VAULT).is_file();
    let owner = backups.map_or_else(|| Owner { name: name.to_owned(), ..Owner::default() }, |it| it.owner);
    let plain = if encrypts { Some(false) } else { flag(&scope, "etcd_backup_copy_plain").then_some(true) };
    let sync =
        || copies::sync(from, &owner, &location, Policy { retention: retention(&args), plain }, call.check);
    let synced = tokio::task::block_in_place(sync).map_err(|error| {
        TaskFailure::action(format!(
            "the snapshot is saved on the controller, but cannot be copied to {dest}: {error}"
        ))
    })?;
    let some = |names: &[String]| match names {
        [.., last] if names.len() > 3 => format!("{} snapshots, such as {last}", names.len()),
        _ => names.join(", "),
    };
    let notes = [
        (&synced.withheld, format!("in {}, so not copied to {dest}", from.display())),
        (&synced.plain_there, format!("in {dest} from before the passphrase was set")),
    ];
    let notes = notes.iter().filter(|(names, _)| !names.is_empty());
    let notes = notes
        .map(|(names, place)| Value::from(format!("WARNING: not encrypted, and {place}: {}", some(names))));
    let notes = notes.chain(lacks_keys.then(|| {
        Value::from(format!(
            "{dest} lacks the project's keys, which are copied only encrypted: set etcd_backup_passphrase"
        ))
    }));
    let hidden =
        (!synced.deleted.is_empty()).then(|| tokio::task::block_in_place(|| location.hidden(name))).flatten();
    let notes =
        notes.chain(synced.undeleted.iter().chain(&hidden).map(|why| Value::from(format!("WARNING: {why}"))));
    let list = |names: &[String]| names.iter().map(Value::from).collect::<Value>();
    Ok(dict! {
        "changed" => synced.copied.len() + synced.deleted.len() > 0, "copied" => list(&synced.copied),
        "deleted" => list(&synced.deleted), "withheld" => list(&synced.withheld), "notes" => notes.collect::<Value>(),
    })
}

fn retention(args: &Args) -> Retention {
    let count = |args: &Args, name: &str| args.int(name).unwrap_or(0).max(0) as usize;
    let tiers = args.sub("retention");
    let [hourly, daily, weekly] =
        ["hourly", "daily", "weekly"].map(|name| tiers.as_ref().map_or(0, |tiers| count(tiers, name)));
    Retention { newest: count(args, "keep"), hourly, daily, weekly }
}
