//! `etcd_snapshot_copy`: verifies a snapshot on the controller, and copies it to a host.
//!
//! **Invariant:** the hash is verified before the snapshot is copied, and an encrypted snapshot is decrypted only into a
//! file without a name.

use super::snapshot::{passphrase, stamp};
use quorate_connect::{Blob, BlobSource, Link, OnDisk};
use quorate_data::{alarms, auth, bolt, revision};
use quorate_observe::backups::{self, saved_at};
use quorate_observe::context::cluster::Cluster;
use quorate_observe::{EtcdCall, inventory};
use quorate_protocol::hex;
use quorate_run::actions::files;
use quorate_run::task::TaskFailure;
use quorate_store::file::OpenError;
use quorate_store::opened::{HASH, Opened};
use quorate_value::{Dict, Value, dict};
use quorate_vault::VaultSecrets;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The size of etcd's database is a multiple of this.
const SECTOR: u64 = 512;

pub(super) async fn copy(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    let args = super::checked(call)?;
    let path = &*on_controller(call, args.text("src")).await?;
    let wrong = |text: &str| TaskFailure::action(format!("{} {text}", path.display()));
    let io = |error: std::io::Error| wrong(&format!("cannot be read: {error}"));
    let mut secrets = call.run.shared.vault.clone();
    if !backups::add_identity(&mut secrets, call.scope, path).map_err(io)?
        && quorate_store::file::is_encrypted(path).unwrap_or(false)
        && let Some(secret) = passphrase(&args)?
    {
        secrets.push("default", secret);
    }

    let opened = open(call, path, &secrets).await.map_err(|error| wrong(&error.to_string()))?;
    let (plain, size) = (&opened.plain, opened.size);
    let unnamed = PathBuf::from(format!("/proc/self/fd/{}", plain.file.as_raw_fd()));
    let from = if plain.is_copy { &unnamed } else { path };
    let meta = std::fs::metadata(path).map_err(io)?;

    let bare = args.bool("bare");
    if !bare && size % SECTOR != HASH {
        return Err(wrong(
            "has no hash at its end: it is truncated, or a copy of member/snap/db (to restore such a copy: --bare, \
             or -e etcd_restore_bare=true for the playbook)",
        ));
    }
    if !bare && !opened.hash_matches {
        return Err(wrong("is damaged: the hash at its end does not match its content"));
    }
    if let Some(damage) = opened.damage.as_ref().filter(|_| args.nonempty("dest").is_none()) {
        return Err(wrong(&format!("cannot be read: {damage}")));
    }

    let release = quorate_store::file::facts(path).map(|facts| facts.version);
    let (members, peers) = members(&plain.file);
    let saved = saved_at(path).and_then(|at| at.try_into().ok()).or_else(|| meta.modified().ok()).map(stamp);
    let mut result = dict! {
        "changed" => false, "src" => path.display().to_string(), "size" => size as i64, "sha256" => hex(&opened.sha256),
        "encrypted" => plain.encrypted, "saved" => saved.unwrap_or_default(), "release" => release.unwrap_or_default(),
        "revision" => revision::read(from).ok(), "alarms" => alarms::read(&plain.file).ok().and_then(|it| serde_json::to_value(it).ok()).map(Value::from),
        "auth" => auth::is_enabled(&plain.file).ok(), "members" => members, "peers" => peers, "store_size" => bolt::size(&plain.file).unwrap_or(size) as i64,
    };
    let Some(dest) = args.nonempty("dest") else {
        let settings = tokio::task::block_in_place(|| quorate_observe::patroni::saved::read(&plain.file));
        result.insert("patroni", settings.ok());
        return Ok(result);
    };
    if !inventory::runtime_of(&super::context(call), call.host).has_host() {
        let link = quorate_observe::pods::stand_in(&super::context(call), call.host).await;
        sending(call, link.as_deref(), size, super::pod::send(call, &plain.file, dest)).await?;
        result.update(&dict! {"changed" => true, "dest" => dest});
        return Ok(result);
    }
    let to = dict! {"dest" => dest, "mode" => "0600"};
    let blob =
        Blob { source: BlobSource::File(OnDisk::without_sums(from)), ..files::blob(call, from).await? };
    let link = call.run.pool.link(call.target, call.become_).await.ok();
    let copied = sending(call, link.as_deref(), size, files::put(call, to, blob, size)).await?;
    if copied.get("failed").is_some_and(Value::is_truthy) {
        return Ok(copied);
    }
    result.insert("changed", copied.get("changed").cloned());
    result.insert("dest", dest);
    Ok(result)
}

async fn open(call: &EtcdCall<'_>, path: &Path, secrets: &VaultSecrets) -> Result<Arc<Opened>, OpenError> {
    let mut last = call.memory.snapshot.lock().await;
    let opened = match last.take().filter(|opened| opened.is_of(path)) {
        Some(opened) => opened,
        None => Arc::new(tokio::task::block_in_place(|| Opened::new(path, secrets))?),
    };
    Ok(last.insert(opened).clone())
}

/// Shows how much of a snapshot has gone over a link.
async fn sending<T>(
    call: &EtcdCall<'_>,
    link: Option<&Link>,
    size: u64,
    work: impl Future<Output = Result<T, TaskFailure>>,
) -> Result<T, TaskFailure> {
    let sent = || link.map_or(0, Link::bytes_sent);
    let (before, what) = (sent(), format!("copying the snapshot to {}", call.host));
    quorate_observe::transfer::watched(call.run, &what, || ((sent() - before).min(size), Some(size)), work)
        .await?
}

/// The path of a snapshot, which is downloaded first if it is in an off-site location.
async fn on_controller(call: &EtcdCall<'_>, name: &str) -> Result<PathBuf, TaskFailure> {
    let context = super::context(call);
    let (Some((place, file)), Some(cluster)) = (backups::remote(name), Cluster::of(&context, call.host))
    else {
        return Ok(name.into());
    };
    let fetched = backups::Backups::of(&context, &cluster).fetch(place, file).await;
    fetched.map_err(|error| TaskFailure::action(format!("cannot download {name}: {error}")))
}

/// The IDs and the peer URLs of the members in a database, as far as it can be read.
fn members(database: &std::fs::File) -> (Value, Value) {
    let (mut ids, mut peers) = (Vec::new(), std::collections::BTreeSet::new());
    let _read = bolt::for_each_entry(database, "members", |entry| {
        ids.extend(u64::from_str_radix(&String::from_utf8_lossy(entry.key), 16).map(|id| format!("{id:x}")));
        let member: serde_json::Value = serde_json::from_slice(entry.value)?;
        peers.extend(member["peerURLs"][0].as_str().map(str::to_owned));
        Ok(())
    });
    (ids.into_iter().map(Value::from).collect(), peers.into_iter().map(Value::from).collect())
}
