//! Patroni's keys in the database of a stopped etcd member.
//!
//! Patroni's key `leader` contains the name of PostgreSQL's primary, and the instance that finds its own name there
//! becomes the primary. After a restore of etcd, the name is that from the time of the snapshot: a replica could be
//! promoted next to the real primary, and the data written since would be lost. Without the key, Patroni finds the
//! primary by querying all instances.
//!
//! The keys `config` and `initialize` describe the database, which is not restored: with an older system identifier,
//! Patroni stops PostgreSQL. If they are empty, it keeps what it has, and writes that back. They must not be missing,
//! since an instance without data would create a new database then.
//!
//! In: `member/snap/db`, created from a snapshot. Out: the same file with single bytes changed, so that no data moves.
//! All members of a cluster get the same change.

use crate::bolt::{self, BucketEntry};
use crate::wal::{self, ProtobufField};
use quorate_value::from_json_str;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Result;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

/// Keys with names of instances that may be outdated: the primary, a planned switchover, and the synchronous replicas.
const OUTDATED: [&str; 3] = ["leader", "failover", "sync"];
/// The key with the primary's position. Without it, Quorate does not take the history in a snapshot for the present one.
const POSITION: &str = "status";
/// Each directory of a Patroni cluster has this key.
const MARK: &str = "initialize";
/// Settings by which a key `config` is known as Patroni's.
const SETTINGS: [&str; 5] =
    ["standby_cluster", "loop_wait", "failsafe_mode", "maximum_lag_on_failover", "synchronous_mode"];
/// Replaces the first letter of an outdated key.
const HIDDEN: &[u8] = b"-";
/// Replaces the tag of a value in a `mvccpb.KeyValue`: field 15, which etcd skips.
const UNKNOWN_FIELD: u8 = 0x7A;

/// The value of a key, and the offset of its tag in the file.
type Stored = (String, u64);

/// The keys `config` and `initialize` of each Patroni cluster, with their values.
pub fn settings(database: &File) -> Result<BTreeMap<String, String>> {
    Ok(find_settings(database)?.into_iter().map(|(key, (value, _))| (key, value)).collect())
}

/// Empties the keys of [`settings`], and returns their names. With `check`, only returns the names.
pub fn empty_settings(database: &Path, check: bool) -> Result<Vec<String>> {
    let file = File::options().read(true).write(!check).open(database)?;
    let found = find_settings(&file)?;
    if !check {
        for (_, offset) in found.values() {
            file.write_all_at(&[UNKNOWN_FIELD], *offset)?;
        }
        file.sync_all()?;
    }
    Ok(found.into_keys().collect())
}

fn find_settings(file: &File) -> Result<BTreeMap<String, Stored>> {
    let mut folders = BTreeSet::new();
    let all =
        latest(file, |key| key.rsplit_once('/').is_some_and(|(_, name)| name == MARK || name == "config"))?;
    let (identifiers, settings): (Vec<_>, Vec<_>) = all.into_iter().partition(|(key, _)| key.ends_with(MARK));
    let mut found = BTreeMap::new();
    for (key, stored) in identifiers {
        // other programs may have a key of this name, but not with a system identifier
        if stored.0.len() >= 18 && stored.0.bytes().all(|byte| byte.is_ascii_digit()) {
            folders.extend(key.strip_suffix(MARK).map(str::to_owned));
            found.insert(key, stored);
        }
    }
    // the identifier is missing while a cluster is being created, and after `initialize` was deleted to clone it again
    let is_patronis = |(key, stored): &(String, Stored)| {
        key.strip_suffix("config").is_some_and(|it| folders.contains(it))
            || from_json_str(&stored.0).is_ok_and(|it| SETTINGS.iter().any(|name| it.get(name).is_some()))
    };
    found.extend(settings.into_iter().filter(is_patronis));
    Ok(found)
}

/// The wanted keys that exist at the last revision, and have a text.
fn latest(file: &File, is_wanted: impl Fn(&str) -> bool) -> Result<BTreeMap<String, Stored>> {
    let mut found = BTreeMap::new();
    bolt::for_each_entry(file, "key", |entry| {
        if let Some((key, _)) = key_of(entry).filter(|(key, _)| is_wanted(key)) {
            found.remove(key);
            found.extend(value_of(entry).map(|stored| (key.to_owned(), stored)));
        }
        Ok(())
    })?;
    Ok(found)
}

fn value_of(entry: &BucketEntry<'_>) -> Option<Stored> {
    let (_, ProtobufField::Bytes(value)) = wal::fields(entry.value).into_iter().find(|it| it.0 == 5)? else {
        return None;
    };
    // the tag has one byte, and the length seven bits in each
    let header = 2 + value.len().checked_ilog2()? as usize / 7;
    let before = (value.as_ptr().addr() - entry.value.as_ptr().addr()).checked_sub(header)?;
    Some((std::str::from_utf8(value).ok()?.to_owned(), entry.offset + before as u64))
}

/// Hides the outdated keys of each Patroni cluster, and returns their new names. With `check`, only returns the names.
pub fn hide_outdated(database: &Path, check: bool) -> Result<Vec<String>> {
    let file = File::options().read(true).write(!check).open(database)?;
    let (mut folders, mut found) = (BTreeSet::new(), Vec::new());
    bolt::for_each_entry(&file, "key", |entry| {
        let Some((key, offset)) = key_of(entry) else { return Ok(()) };
        let Some((folder, name)) = key.rsplit_once('/') else { return Ok(()) };
        if name == MARK {
            folders.insert(folder.to_owned());
        } else if OUTDATED.contains(&name) || name == POSITION {
            found.push((folder.to_owned(), name.to_owned(), offset + folder.len() as u64 + 1));
        }
        Ok(())
    })?;
    found.retain(|(folder, ..)| folders.contains(folder));
    if !check {
        for (_, _, offset) in &found {
            file.write_all_at(HIDDEN, *offset)?;
        }
        file.sync_all()?;
    }
    let hidden = found.iter().map(|(folder, name, _)| format!("{folder}/-{}", &name[1..]));
    Ok(hidden.collect::<BTreeSet<_>>().into_iter().collect())
}

/// The names of all keys that may be outdated, in each directory that has or had one of them.
pub fn outdated(database: &Path) -> Result<Vec<String>> {
    let found = hide_outdated(database, true)?;
    let folders: BTreeSet<&str> = found.iter().filter_map(|key| Some(key.rsplit_once('/')?.0)).collect();
    Ok(folders.iter().flat_map(|folder| OUTDATED.map(|name| format!("{folder}/{name}"))).collect())
}

/// The key in an entry of etcd's bucket `key`, and its offset in the file. It is the first field of a
/// `mvccpb.KeyValue`.
fn key_of<'a>(entry: &BucketEntry<'a>) -> Option<(&'a str, u64)> {
    let Some((1, ProtobufField::Bytes(key))) = wal::fields(entry.value).into_iter().next() else {
        return None;
    };
    let before = key.as_ptr().addr() - entry.value.as_ptr().addr();
    Some((std::str::from_utf8(key).ok()?, entry.offset + before as u64))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bolt::fixture;

    fn revision(key: &str) -> Vec<u8> {
        let mut value = vec![0x0A, key.len() as u8];
        value.extend_from_slice(key.as_bytes());
        value.extend_from_slice(b"\x10\x02*\x05value");
        value
    }

    fn keys(database: &Path) -> Vec<String> {
        let mut keys = Vec::new();
        bolt::for_each_entry(&File::open(database).unwrap(), "key", |entry| {
            keys.push(key_of(entry).unwrap().0.to_owned());
            Ok(())
        })
        .unwrap();
        keys
    }

    #[test]
    fn only_keys_of_patroni_are_hidden() {
        let dir = tempfile::tempdir().unwrap();
        let before = [
            "/pg/a/leader",
            "/app/leader",
            "/pg/a/initialize",
            "/pg/a/sync",
            "/pg/a/leader",
            "/pg/a/members/leader",
            "/pg/a/config",
            "/pg/b/failover",
            "/pg/b/status",
            "/pg/b/initialize",
            "leader",
            "initialize",
        ];
        let after = [
            "/pg/a/-eader",
            "/app/leader",
            "/pg/a/initialize",
            "/pg/a/-ync",
            "/pg/a/-eader",
            "/pg/a/members/leader",
            "/pg/a/config",
            "/pg/b/-ailover",
            "/pg/b/-tatus",
            "/pg/b/initialize",
            "leader",
            "initialize",
        ];
        for pages in [0, 1, 3] {
            let database = dir.path().join(format!("db{pages}"));
            let values: Vec<Vec<u8>> = before.iter().map(|key| revision(key)).collect();
            std::fs::write(&database, fixture::database("key", &values, pages)).unwrap();
            let hidden = ["/pg/a/-eader", "/pg/a/-ync", "/pg/b/-ailover", "/pg/b/-tatus"];
            assert_eq!(hide_outdated(&database, true).unwrap(), hidden);
            assert_eq!(keys(&database), before, "check mode changes nothing");
            assert_eq!(hide_outdated(&database, false).unwrap(), hidden);
            assert_eq!(keys(&database), after);
            assert!(hide_outdated(&database, false).unwrap().is_empty(), "the second time");
        }
    }

    #[test]
    fn only_the_present_settings_of_patroni_are_emptied() {
        let put = |key: &str, value: &str| {
            let length = match value.len() {
                0 => vec![],
                short @ 1..128 => vec![0x2A, short as u8],
                long => vec![0x2A, long as u8 | 0x80, (long >> 7) as u8],
            };
            [&[0x0A, key.len() as u8], key.as_bytes(), &length, value.as_bytes()].concat()
        };
        let (identifier, long) = ("7000000000000000001", "x".repeat(128));
        let standby = r#"{"standby_cluster":{"host":"a"}}"#;
        let values = [
            put("/pg/a/config", "older"),
            put("/pg/a/initialize", identifier),
            put("/pg/a/config", &long),
            put("/app/initialize", "1700000000"),
            put("/app/config", "kept"),
            put("/pg/deleted/initialize", identifier),
            put("/pg/deleted/initialize", ""),
            put("/pg/new/config", standby),
            put("/web/config", r#"{"ttl":30}"#),
        ];
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, fixture::database("key", &values, 1)).unwrap();
        let before = keys(file.path());
        assert_eq!(
            empty_settings(file.path(), true).unwrap(),
            ["/pg/a/config", "/pg/a/initialize", "/pg/new/config"]
        );
        assert_eq!(
            settings(file.as_file()).unwrap().into_values().collect::<Vec<_>>(),
            [&long, identifier, standby]
        );
        empty_settings(file.path(), false).unwrap();
        let left: Vec<String> = latest(file.as_file(), |_| true).unwrap().into_keys().collect();
        assert_eq!(left, ["/app/config", "/app/initialize", "/web/config"]);
        assert_eq!(keys(file.path()), before);
    }
}
