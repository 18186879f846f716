//! `etcd_snapshot_copy`: verifies a snapshot on the controller, and copies it to a host.
//!
//! **Invariant:** the hash is verified before the snapshot is copied, and an encrypted snapshot is decrypted only into a
//! file without a name.

use super::snapshot::{passphrase, stamp};
use quorate_connect::Link;
use quorate_data::{alarms, bolt, revision};
use quorate_looking::backups::{self, saved_at};
use quorate_looking::context::cluster::Cluster;
use quorate_looking::{EtcdCall, inventory};
use quorate_protocol::hex;
use quorate_run::actions::files;
use quorate_run::task::TaskFailure;
use quorate_store::database::{self, Database};
use quorate_value::{Dict, Value, dict};
use sha2::Digest as _;
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;

/// Length of the hash at the end of a snapshot, in bytes. It covers everything before it.
const HASH: usize = 32;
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
    let plain = super::backup::unpacked(path, &secrets).await.map_err(|error| wrong(&error.to_string()))?;
    let unnamed = PathBuf::from(format!("/proc/self/fd/{}", plain.file.as_raw_fd()));
    let from = if plain.is_copy { &unnamed } else { path };
    let (meta, size) = (std::fs::metadata(path).map_err(io)?, plain.file.metadata().map_err(io)?.len());
    let bare = args.bool("bare");
    database::page_size(&plain.file).map_err(io)?;
    let digests = tokio::task::block_in_place(|| digests(std::fs::File::open(from)?, size)).map_err(io)?;
    if !bare && size % SECTOR != HASH as u64 {
        return Err(wrong(
            "has no hash at its end: it is truncated, or a copy of member/snap/db (to restore such a copy: -e \
             etcd_restore_bare=true)",
        ));
    }
    if !bare && !digests.hash_matches {
        return Err(wrong("is damaged: the hash at its end does not match its content"));
    }
    if args.nonempty("dest").is_none() {
        tokio::task::block_in_place(|| Database::new(plain.file.try_clone()?)?.check()).map_err(io)?;
    }
    let release = quorate_store::file::facts(path).map(|facts| facts.version);
    let (members, peers) = members(&plain.file);
    let saved = saved_at(path).map(std::time::SystemTime::from).or_else(|| meta.modified().ok()).map(stamp);
    let mut result = dict! {
        "changed" => false, "src" => path.display().to_string(), "size" => size as i64, "sha256" => digests.whole,
        "encrypted" => plain.encrypted, "saved" => saved.unwrap_or_default(), "release" => release.unwrap_or_default(),
        "revision" => revision::read(from).ok(), "alarms" => alarms::read(&plain.file).ok().and_then(|it| serde_json::to_value(it).ok()).map(Value::from),
        "members" => members, "peers" => peers, "store_size" => bolt::size(&plain.file).unwrap_or(size) as i64,
    };
    let Some(dest) = args.nonempty("dest") else {
        let settings = tokio::task::block_in_place(|| quorate_looking::patroni::saved::read(&plain.file));
        result.insert("patroni", settings.ok());
        return Ok(result);
    };
    if !inventory::runtime_of(&super::context(call), call.host).has_host() {
        let link = quorate_looking::pods::stand_in(&super::context(call), call.host).await;
        sending(call, link.as_deref(), size, super::pod::send(call, &plain.file, dest)).await?;
        result.update(&dict! {"changed" => true, "dest" => dest});
        return Ok(result);
    }
    let to = dict! {"dest" => dest, "mode" => "0600"};
    let blob = files::blob(call, from).await?;
    let link = call.run.pool.link(call.target, call.become_).await.ok();
    let copied = sending(call, link.as_deref(), size, files::put(call, to, blob, size)).await?;
    if copied.get("failed").is_some_and(Value::is_truthy) {
        return Ok(copied);
    }
    result.insert("changed", copied.get("changed").cloned());
    result.insert("dest", dest);
    Ok(result)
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
    quorate_looking::transfer::watched(call.run, &what, || ((sent() - before).min(size), Some(size)), work)
        .await?
}

/// The path of a snapshot, which is downloaded first if it is in a second location.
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

struct Digests {
    /// SHA-256 of the whole file.
    whole: String,
    /// Whether the last bytes are the SHA-256 of the others.
    hash_matches: bool,
}

/// Computes both hashes in one pass.
fn digests(mut from: impl std::io::Read, size: u64) -> std::io::Result<Digests> {
    let (mut whole, mut content) = (sha2::Sha256::new(), sha2::Sha256::new());
    let mut left = size.saturating_sub(HASH as u64);
    let mut last = Vec::with_capacity(HASH);
    let mut buffer = vec![0; 1 << 16];
    loop {
        let count = from.read(&mut buffer)?;
        if count == 0 {
            break;
        }
        let read = &buffer[..count];
        whole.update(read);
        let inside = usize::try_from(left).map_or(count, |left| left.min(count));
        content.update(&read[..inside]);
        last.extend_from_slice(&read[inside..]);
        left -= inside as u64;
    }
    Ok(Digests { whole: hex(&whole.finalize()), hash_matches: content.finalize()[..] == last[..] })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;

    #[test]
    fn hash_is_verified_for_any_size_of_reads() {
        let mut snapshot: Vec<u8> = (0..200_000u32).flat_map(u32::to_le_bytes).collect();
        let hash = sha2::Sha256::digest(&snapshot);
        snapshot.extend_from_slice(&hash);
        let size = snapshot.len() as u64;
        let whole = hex(&sha2::Sha256::digest(&snapshot));
        let found = digests(&snapshot[..], size).unwrap();
        assert_eq!((found.hash_matches, found.whole), (true, whole));
        // the boundary between content and hash is inside one read
        let (front, back) = snapshot.split_at(snapshot.len() - 7);
        assert!(digests(front.chain(back), size).unwrap().hash_matches);
        snapshot[5] ^= 1;
        assert!(!digests(&snapshot[..], size).unwrap().hash_matches);
        assert!(!digests(&b"short"[..], 5).unwrap().hash_matches);
    }
}
