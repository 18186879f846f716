//! `etcd_snapshot` and `etcd_snapshot_sync`: save a snapshot on the controller, and copy snapshots to a second location.
//!
//! **Invariant:** older snapshots are deleted only for one that is complete, and whose member is not known to differ
//! from the others.
//!
//! Not here: the files and their formats (`quorate_store`).

use super::session::{EtcdSession, to_failure};
use super::snapshot::{newest, passphrase};
use crate::report::Event;
use crate::run::actions::ActionCall;
use crate::run::guard::reach::ClusterConnections;
use crate::run::task::TaskFailure;
use quorate_agent::args::Args;
use quorate_etcd::snapshot::{Agreement, agreement};
use quorate_etcd::{EtcdError, MemberClient, MemberCondition, MemberRole, Observation, SeenMember};
use quorate_store::file::{self, Format, OpenError, Plain, Writer};
use quorate_store::location::{Location, S3Settings};
use quorate_store::retention::Retention;
use quorate_value::{Dict, Value, dict};
use quorate_vault::VaultSecrets;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// Seconds between two reports of progress.
const REPORT_EVERY: u64 = 10;

pub(super) async fn snapshot(call: &ActionCall<'_>) -> Result<Dict, TaskFailure> {
    let mut session = EtcdSession::open(call).await?;
    let seen = session.look().await;
    let (args, name) = (&session.args, session.cluster.name());
    let dest = Path::new(args.text("dest"));
    let is_folder = args.text("dest").ends_with('/') || dest.is_dir();
    let format = Format { compress: args.bool("compress"), passphrase: passphrase(args)? };
    let max_age = Duration::from_secs(args.int("max_age").unwrap_or(0).max(0) as u64);
    let ids: Vec<String> = seen.cluster_ids.iter().map(ToString::to_string).collect();
    let is_enough = |(path, age): &(PathBuf, Duration)| {
        *age <= max_age && (format.passphrase.is_none() || file::is_encrypted(path).unwrap_or(false))
    };
    if let Some((path, age)) = is_folder.then(|| newest(dest, name, &ids)).flatten().filter(is_enough) {
        return Ok(
            dict! {"changed" => false, "dest" => path.display().to_string(), "age" => age.as_secs() as i64},
        );
    }
    let retention = args.has("keep").then(|| retention(args)).filter(|_| is_folder);
    let mut senders =
        Sender::all(&session.reach, &seen, args.nonempty("host")).await.map_err(TaskFailure::action)?;
    let checked = if call.check { Checked::default() } else { Sender::compare(&senders).await };
    if let Some(finding) = checked.finding {
        if checked.disputed && retention.is_some() {
            return Err(TaskFailure::action(format!(
                "{finding}. No snapshot was saved, and none was deleted. To save that of one member: -e \
                 etcd_backup_from=HOST"
            )));
        }
        call.run.emit(Event::Warning(finding));
    }
    let Sender { member, client } = senders.swap_remove(checked.chosen);
    let path = if is_folder { dest.join(format.name(name, jiff::Timestamp::now())) } else { dest.to_owned() };
    let mut result =
        dict! {"changed" => true, "dest" => path.display().to_string(), "from" => member.label()};
    if call.check {
        return Ok(result);
    }
    let local = |why: &dyn std::fmt::Display| TaskFailure::action(format!("{}: {why}", path.display()));
    let size = member.status.as_ref().map_or(0, |status| status.db_size);
    let (began, reported) = (Instant::now(), AtomicU64::new(0));
    let progress = |bytes: u64| {
        let turn = began.elapsed().as_secs() / REPORT_EVERY;
        if reported.swap(turn, Ordering::Relaxed) < turn {
            let all = size >> 20;
            call.run.emit(Event::Verbose(
                0,
                format!("saving a snapshot of {name}: {} of {all} MiB", bytes >> 20),
            ));
        }
    };
    let mut writer = Writer::create(&path, &format, size).map_err(|error| local(&error))?;
    let info = file::download(&client, &mut writer, &progress).await.map_err(|error| match error {
        EtcdError::Local(why) => local(&why),
        other => to_failure(other),
    })?;
    let facts = tokio::task::block_in_place(|| writer.finish(&info)).map_err(|error| local(&error))?;
    let mut expired =
        retention.map(|retention| retention.split(file::list(dest, name)).1).unwrap_or_default();
    // it is the oldest one if the clock was set back
    expired.retain(|old| *old != path);
    for old in &expired {
        file::remove(old).map_err(|error| TaskFailure::action(format!("{}: {error}", old.display())))?;
    }
    result.update(&dict! {
        "cluster" => facts.cluster, "member" => facts.member, "version" => facts.version, "revision" => facts.revision,
        "bytes" => facts.bytes as i64, "sha256" => facts.sha256, "db_sha256" => facts.db_sha256,
        "removed" => expired.iter().map(|old| Value::from(old.display().to_string())).collect::<Value>(),
    });
    Ok(result)
}

pub(super) async fn sync(call: &ActionCall<'_>) -> Result<Dict, TaskFailure> {
    let args = super::checked(call)?;
    let s3 = s3_settings(|name| args.text(&format!("s3_{name}")).to_owned());
    let (from, dest) = (Path::new(args.text("src")), args.text("dest"));
    let location = Location::new(dest, &s3, call.environment.clone());
    let sync = || {
        location.sync(from, args.text("cluster"), &retention(&args), args.bool("encrypted_only"), call.check)
    };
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
    let list = |names: &[String]| names.iter().map(Value::from).collect::<Value>();
    Ok(dict! {
        "changed" => synced.copied.len() + synced.deleted.len() > 0, "copied" => list(&synced.copied),
        "deleted" => list(&synced.deleted), "withheld" => list(&synced.withheld), "notes" => notes.collect::<Value>(),
    })
}

/// Opens a snapshot file. The tasks of several hosts share the unpacked copy, which is as large as the store.
pub(super) async fn unpacked(path: &Path, secrets: &VaultSecrets) -> Result<Arc<Plain>, OpenError> {
    static LAST: tokio::sync::Mutex<Option<(PathBuf, Weak<Plain>)>> = tokio::sync::Mutex::const_new(None);
    let mut last = LAST.lock().await;
    if let Some(plain) =
        last.as_ref().filter(|(known, _)| known == path).and_then(|(_, plain)| plain.upgrade())
    {
        return Ok(plain);
    }
    let plain = Arc::new(tokio::task::block_in_place(|| file::open(path, secrets, &|_| {}))?);
    *last = Some((path.to_owned(), Arc::downgrade(&plain)));
    Ok(plain)
}

/// The settings with the names `endpoint`, `region`, `access_key`, `secret_key` and `ca_file`.
pub(crate) fn s3_settings(setting: impl Fn(&str) -> String) -> S3Settings {
    let [endpoint, region, access_key, secret_key, ca_file] =
        ["endpoint", "region", "access_key", "secret_key", "ca_file"].map(setting);
    S3Settings { endpoint, region, access_key, secret_key, ca_file }
}

fn retention(args: &Args) -> Retention {
    let count = |args: &Args, name: &str| args.int(name).unwrap_or(0).max(0) as usize;
    let tiers = args.sub("retention");
    let [hourly, daily, weekly] =
        ["hourly", "daily", "weekly"].map(|name| tiers.as_ref().map_or(0, |tiers| count(tiers, name)));
    Retention { newest: count(args, "keep"), hourly, daily, weekly }
}

/// A member that can send a snapshot.
pub(crate) struct Sender {
    pub(crate) member: SeenMember,
    pub(crate) client: MemberClient,
}

/// The result of [`Sender::compare`].
#[derive(Default)]
pub(crate) struct Checked {
    /// The place of the best sender.
    pub(crate) chosen: usize,
    /// Whether its data differs from that of all the others.
    pub(crate) disputed: bool,
    /// What the user has to know about members whose data differs.
    pub(crate) finding: Option<String>,
}

impl Sender {
    /// The members that answer, or the one on `host`; at least one. Followers come first, the one that is furthest ahead
    /// before the others; then the leader, voters without quorum, and learners.
    pub(crate) async fn all(
        reach: &ClusterConnections,
        seen: &Observation,
        host: Option<&str>,
    ) -> Result<Vec<Sender>, String> {
        let is_wanted = |member: &&SeenMember| {
            member.id.is_some()
                && host.map_or(member.status.is_some(), |host| member.host.as_deref() == Some(host))
        };
        let mut members: Vec<&SeenMember> = seen.members.iter().filter(is_wanted).collect();
        members.sort_by_key(|member| {
            let applied = member.status.as_ref().map_or(0, |status| status.raft_applied);
            let is_healthy = member.condition == MemberCondition::Healthy;
            (
                member.role != MemberRole::Voter,
                !is_healthy,
                member.id == seen.leader,
                std::cmp::Reverse(applied),
            )
        });
        let mut why = if let Some(host) = host {
            format!("{host} is not a member of the cluster")
        } else {
            let trouble = reach.trouble.as_ref().map(|text| format!(" ({text})")).unwrap_or_default();
            format!("no member answers{trouble}: {}", seen.members_line(Instant::now()))
        };
        let mut senders = Vec::new();
        for member in members {
            let known = reach.spec.members.iter().find(|spec| Some(&spec.host) == member.host.as_ref());
            let listed = || member.client_urls.iter().find_map(|url| url.parse().ok());
            let Some(url) = known.map(|spec| spec.client.clone()).or_else(listed) else { continue };
            match MemberClient::connect(&url, &reach.access).await {
                Ok(client) => senders.push(Sender { member: member.clone(), client }),
                Err(error) => why = error.to_string(),
            }
        }
        if senders.is_empty() { Err(why) } else { Ok(senders) }
    }

    /// Finds the first sender whose data is the same as that of another one.
    pub(crate) async fn compare(senders: &[Sender]) -> Checked {
        let clients: Vec<&MemberClient> = senders.iter().map(|sender| &sender.client).collect();
        let labels = |places: &[usize]| {
            places.iter().map(|at| senders[*at].member.label()).collect::<Vec<_>>().join(", ")
        };
        match agreement(&clients, 2).await {
            Agreement::Unknown => Checked::default(),
            Agreement::Agrees { member, differing, .. } => {
                let finding = (!differing.is_empty()).then(|| {
                    format!(
                        "the data of {} differs from that of the other members, so the snapshot comes from {}. To \
                         repair the member: quorate replace HOST --discard-data",
                        labels(&differing),
                        labels(&[member])
                    )
                });
                Checked { chosen: member, disputed: false, finding }
            }
            Agreement::Disputed(members) => {
                let finding =
                    format!("{} have different data, and no majority shows which is right", labels(&members));
                Checked { chosen: members[0], disputed: true, finding: Some(finding) }
            }
        }
    }
}
