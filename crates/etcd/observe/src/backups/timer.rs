//! `etcd_backup_timer`: gives a member's host the backup timer that the inventory demands, the default one, or none.
//!
//! **Invariants:** the host gets the project's keys, and the files of other hosts, only encrypted, and never a passphrase. The default timer
//! replaces no other, and its host gets neither these nor the key for S3.

use super::{Backups, FOR_HOST, hosts, path, policy, s3_settings};
use crate::context::cluster::{Cluster, EtcdContext};
use crate::discovery::Found;
use crate::discovery::host::Host;
use crate::{EtcdCall, discovery, inventory};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_cluster::{Scheme, SpecMember};
use quorate_planner::command::SYNC;
use quorate_report::Event;
use quorate_run::task::TaskFailure;
use quorate_store::file::{self, Format, Source};
use quorate_store::timer::{Installed, Job, LockedKey, Policy};
use quorate_store::{archive, locked};
use quorate_value::{Dict, Value, dict};
use std::collections::BTreeMap;

/// Variables of etcdctl.
type Variables = BTreeMap<String, String>;

pub async fn apply(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    let (context, host): (_, &str) = (EtcdContext::of(call), call.host);
    let cluster = Cluster::of(&context, host)
        .ok_or_else(|| TaskFailure::action(format!("{host} has no etcd_cluster")))?;
    let backups = Backups::of(&context, &cluster);
    let wanted = backups.policies().map_err(TaskFailure::action)?.into_iter().find(|(name, _)| name == host);
    let args = match wanted.zip(cluster.spec.members.iter().find(|member| member.host == host)) {
        Some(((_, policy), member)) if policy.is_default => {
            // The run has done what it was asked for, and `status` reports a cluster without backups.
            let changed = Box::pin(apply_default(call, &backups, member, policy)).await.unwrap_or_else(|why| {
                call.run.emit(Event::Warning(format!(
                    "{host} may save no snapshots: {why}. Once that cause is removed, run `{SYNC}`. To do without the \
                     members' timers, set etcd_backup_on_members: false"
                )));
                false
            });
            return Ok(dict! {"changed" => changed});
        }
        Some(((_, policy), member)) => {
            Box::pin(arguments(call, &backups, member, policy)).await.map_err(TaskFailure::action)?
        }
        // an inventory that was imported says nothing about timers, and must not end the backups
        None if policy::text(call.scope, "etcd_backup_on_members").is_ok_and(|period| period.is_some())
            && inventory::runtime(call.scope).has_host() =>
        {
            dict! {"state" => "absent"}
        }
        None => return Ok(dict! {"changed" => false}),
    };
    let result =
        hosts::module(&context, host, "etcd_timer", args, call.check).await.map_err(TaskFailure::action)?;
    Ok(dict! {"changed" => result.get("changed").cloned()})
}

/// Returns whether the host has changed.
async fn apply_default(
    call: &EtcdCall<'_>,
    backups: &Backups,
    member: &SpecMember,
    policy: Policy,
) -> Result<bool, String> {
    let (context, host) = (&backups.context, &member.host);
    let installed = backups.installed_timer(host, FOR_HOST).await?;
    if installed.as_ref().is_some_and(|timer| !timer.policy.is_default) {
        return Ok(false);
    }

    let opened = Host::open(context, host).await.map_err(|failed| failed.why)?;
    let Some(found) = discovery::member_at(context, opened, &member.peer).await else {
        // The real run may set this member up first.
        return Ok(call.check && installed.is_none());
    };

    // With only its own address, the job stays the same when other members come and go.
    let peers = super::address(&member.peer).into_iter().collect();
    let source = Source { peers, ..backups.bare_source() };
    let credentials = credentials_of(context, member, Some(found)).await;
    let key = key(call, &policy, installed)?;
    let args = present(call, backups, &Job { policy, source, credentials, key, ..Job::default() });
    let result = hosts::module(context, host, "etcd_timer", args, call.check).await?;
    Ok(result.get("changed").is_some_and(Value::is_truthy))
}

/// The key for the inventory's passphrase, unless the timer has public keys.
fn key(
    call: &EtcdCall<'_>,
    policy: &Policy,
    installed: Option<Installed>,
) -> Result<Option<LockedKey>, String> {
    const PASSPHRASE: &str = "etcd_backup_passphrase";
    if !policy.recipients.is_empty() || policy::text(call.scope, PASSPHRASE)?.is_none() {
        return Ok(None);
    }
    // on the command line of a restore, it is the passphrase of that one snapshot
    let opens_snapshot =
        ["etcd_snapshot", PASSPHRASE].iter().all(|name| call.run.shared.extra.contains_key(name));
    let present = match installed {
        Some(timer) if opens_snapshot => return Ok(timer.key),
        other => other.and_then(|timer| timer.key),
    };
    let passphrase = file::read_passphrase(&path(call.scope, PASSPHRASE).unwrap_or_default());
    passphrase.and_then(|it| locked::key_for(&it, present)).map(Some).map_err(|error| error.to_string())
}

/// The arguments of `etcd_timer` that install this job.
fn present(call: &EtcdCall<'_>, backups: &Backups, job: &Job) -> Dict {
    dict! {
        "state" => "present", "cluster" => &backups.owner.name, "job" => serde_json::json!(job).to_string(),
        "rename" => super::flag(call.scope, "etcd_sync_rename"),
        "identity" => serde_json::json!(backups.owner.identity.condensed()).to_string(),
    }
}

/// The arguments of `etcd_timer` for a timer that the inventory asks for.
async fn arguments(
    call: &EtcdCall<'_>,
    backups: &Backups,
    member: &SpecMember,
    policy: Policy,
) -> Result<Dict, String> {
    let format = Format { recipients: policy.recipients.clone(), ..Format::default() };
    let save = |tar: &[u8], _: Option<&str>, seal: Option<&str>| {
        static TURN: std::sync::Mutex<()> = std::sync::Mutex::new(());
        let _turn = TURN.lock();
        if call.check {
            return Ok(archive::name_for_age(&backups.owner.name, tar, &format.recipients, seal.is_some()));
        }
        archive::save(tar, &backups.folder, &backups.owner.name, &format, None, seal)
    };
    // for an empty name, the host keeps the archive that it has
    let unknown = Source {
        keys: (!backups.keys.is_empty()).then(String::new),
        hosts: backups.members.iter().map(|member| (member.host.clone(), String::new())).collect(),
        ..Source::default()
    };
    let (source, mut hashes) = if policy.has_archives() {
        backups.archive(&unknown, save, |text| call.run.emit(Event::Warning(text))).await
    } else {
        (backups.bare_source(), BTreeMap::new())
    };
    let content =
        |name: &str| Some((name.to_owned(), STANDARD.encode(std::fs::read(backups.folder.join(name)).ok()?)));
    let archives: BTreeMap<String, String> = source.archives().filter_map(content).collect();
    let setting = |name: &str| policy::text(call.scope, &format!("etcd_backup_s3_{name}"));
    for name in ["endpoint", "region", "access_key", "secret_key", "ca_file", "options"] {
        setting(name)?;
    }
    let mut s3 = s3_settings(call.scope, |name| setting(name).ok().flatten().unwrap_or_default());
    if let Some(key) = policy::text(call.scope, "etcd_backup_host_s3_access_key")? {
        let secret = policy::text(call.scope, "etcd_backup_host_s3_secret_key")?;
        let missing = "etcd_backup_host_s3_access_key needs etcd_backup_host_s3_secret_key";
        (s3.access_key, s3.secret_key) = (key, secret.ok_or(missing)?);
    }
    // the host gets the content
    s3.ca_file.clear();
    let s3_ca = path(call.scope, "etcd_backup_s3_ca_file").map(std::fs::read_to_string).transpose();
    let s3_ca =
        s3_ca.map_err(|error| format!("cannot read etcd_backup_s3_ca_file: {error}"))?.unwrap_or_default();
    let credentials = credentials(&backups.context, member).await?;
    let key = key(call, &policy, backups.installed_timer(&member.host, FOR_HOST).await?)?;
    let job = Job { policy, source, s3, s3_ca, credentials, key, files: hashes.remove(&member.host) };
    let mut args = present(call, backups, &job);
    args.insert("archives", serde_json::json!(archives).to_string());
    Ok(args)
}

/// The ways in which etcdctl on a member's host may be accepted. A password comes last, since a login needs a quorum.
pub async fn credentials(context: &EtcdContext, member: &SpecMember) -> Result<Vec<Variables>, String> {
    let host = Host::open(context, &member.host).await.map_err(|failed| failed.why)?;
    Ok(credentials_of(context, member, discovery::member_at(context, host, &member.peer).await).await)
}

async fn credentials_of(context: &EtcdContext, member: &SpecMember, found: Option<Found>) -> Vec<Variables> {
    let (files, login) = match found {
        Some(found) => found.credential_files().await,
        None => (Vec::new(), None),
    };
    let variable = |(name, value): (&str, String)| (format!("ETCDCTL_{name}"), value);
    let mut certificates: Vec<Variables> = Vec::new();
    for files in files.into_iter().filter(|_| member.client.scheme() == Scheme::Https) {
        let pair = files.pair.into_iter().flat_map(|(cert, key)| [("CERT", cert), ("KEY", key)]);
        certificates.push(pair.chain([("CACERT", files.ca)]).map(variable).collect());
    }
    certificates.dedup();
    if certificates.is_empty() {
        certificates.push(Variables::new());
    }
    // the members that Quorate sets up with TLS have a certificate with all permissions
    let scope = context.scope(&member.host);
    let may_need_root = super::flag(&scope, "etcd_keep") || member.client.scheme() != Scheme::Https;
    let root = may_need_root
        .then(|| super::text(&scope, "etcd_root_password"))
        .flatten()
        .filter(|password| !password.is_empty());
    let logins = root.map(|password| ("root".to_owned(), password.into())).into_iter().chain(login);
    let mut all = certificates.clone();
    for (user, password) in logins {
        let login = [("USER", user), ("PASSWORD", String::clone(&password))].map(variable);
        all.extend(certificates.iter().map(|files| files.clone().into_iter().chain(login.clone()).collect()));
    }
    all
}
