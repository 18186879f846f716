//! `etcd_restore`, and the snapshots that are saved on the controller.
//!
//! **Invariant:** a data directory with its final name is a complete restore of exactly the snapshot and the token in
//! its marker file.

use crate::run::actions::{ActionCall, remote};
use crate::run::task::TaskFailure;
use quorate_agent::args::Args;
use quorate_value::{Dict, Value, dict, str_of};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

pub(super) fn passphrase(args: &Args) -> Result<Option<quorate_vault::VaultPassword>, TaskFailure> {
    let read = |file| quorate_store::file::read_passphrase(Path::new(file));
    args.nonempty("passphrase_file")
        .map(read)
        .transpose()
        .map_err(|error| TaskFailure::action(error.to_string()))
}

/// Snapshots of this cluster in a directory, the newest first. Their names begin with the cluster's name and a time.
fn list_snapshots(dir: &Path, cluster: &str) -> Vec<PathBuf> {
    let mut found = quorate_store::file::list(dir, cluster);
    found.sort();
    found.into_iter().rev().map(|(_, path)| path).collect()
}

/// A snapshot on the controller, with the facts from the JSON file beside it.
pub(crate) struct StoredSnapshot {
    pub(crate) path: PathBuf,
    pub(crate) age: Duration,
    pub(crate) bytes: u64,
    pub(crate) version: Option<String>,
    pub(crate) revision: Option<i64>,
}

/// The facts that `etcd_snapshot` stored beside a file. For a decrypted file, those of the encrypted one.
pub(super) fn stored_facts(path: &Path) -> Option<Value> {
    let beside = |end: &str| std::fs::read_to_string(format!("{}{end}", path.display())).ok();
    let text = beside(".json").or_else(|| beside(".vault.json"))?;
    quorate_value::from_json_str(&text).ok()
}

/// The snapshots of a cluster in a directory, the newest first, including those that were saved before it was purged.
pub(crate) fn stored(dir: &Path, cluster: &str) -> Vec<StoredSnapshot> {
    let one = |path: PathBuf| {
        let file = std::fs::metadata(&path).ok()?;
        let facts = stored_facts(&path);
        let field = |key: &str| facts.as_ref()?.as_dict()?.get(key).cloned();
        Some(StoredSnapshot {
            age: age(&path),
            bytes: file.len(),
            version: field("version").map(|version| str_of(&version)),
            revision: field("revision").and_then(|revision| str_of(&revision).parse().ok()),
            path,
        })
    };
    with_purged(dir, cluster).into_iter().filter_map(one).collect()
}

/// The newest snapshot of the cluster with one of these IDs, and its age. A cluster with the same name that was purged
/// or restored since has another ID. If no member returns an ID, only the name is compared.
pub(crate) fn newest(dir: &Path, cluster: &str, ids: &[String]) -> Option<(PathBuf, Duration)> {
    let is_ours = |path: &PathBuf| {
        let facts = stored_facts(path);
        let id = facts.as_ref().and_then(|facts| facts.as_dict()?.get("cluster")?.as_str());
        ids.is_empty() || id.is_some_and(|id| ids.iter().any(|own| own == id))
    };
    let path = with_purged(dir, cluster).into_iter().find(is_ours)?;
    let age = age(&path);
    Some((path, age))
}

/// The newest snapshot of a cluster, unless it was saved when the cluster was purged.
pub(crate) fn newest_unless_purged(dir: &Path, cluster: &str) -> Option<String> {
    let newest = with_purged(dir, cluster).into_iter().next()?;
    let purged = newest.file_name()?.to_str()?.starts_with(&format!("{cluster}-purged-"));
    (!purged).then(|| newest.display().to_string())
}

/// The snapshots of a cluster, including those that were saved before it was purged, the newest first.
fn with_purged(dir: &Path, cluster: &str) -> Vec<PathBuf> {
    let mut found = list_snapshots(dir, cluster);
    found.extend(list_snapshots(dir, &format!("{cluster}-purged")));
    found.sort_by_cached_key(|path| std::cmp::Reverse(saved_at(path)));
    found
}

/// The time in a file's name. The time of the file itself changes when it is copied or decrypted.
pub(crate) fn saved_at(path: &Path) -> Option<jiff::Timestamp> {
    let name = path.file_name()?.to_str()?;
    let stamp = name.split_once(".db")?.0.rsplit('-').next()?;
    jiff::civil::DateTime::strptime("%Y%m%dT%H%M%SZ", stamp)
        .ok()?
        .to_zoned(jiff::tz::TimeZone::UTC)
        .ok()
        .map(|at| at.timestamp())
}

fn age(path: &Path) -> Duration {
    let since = saved_at(path).map(|at| jiff::Timestamp::now().duration_since(at));
    since.and_then(|age| Duration::try_from(age).ok()).unwrap_or_default()
}

/// A time in the format of file names: `20261121T134501Z`.
pub(super) fn stamp(at: SystemTime) -> String {
    let at = jiff::Timestamp::try_from(at).unwrap_or_default();
    at.strftime("%Y%m%dT%H%M%SZ").to_string()
}

const RESTORE: &str = include_str!("restore.sh");

pub(super) async fn restore(call: &ActionCall<'_>) -> Result<Dict, TaskFailure> {
    let args = super::checked(call)?;
    let data = args.text("data");
    let bump = args.text("bump");
    if bump != "auto" && (bump.is_empty() || !bump.bytes().all(|byte| byte.is_ascii_digit())) {
        return Err(TaskFailure::action(format!("bump must be `auto` or a whole number, not `{bump}`")));
    }
    let mut words: Vec<String> = vec!["sh".into(), "-c".into(), RESTORE.into(), "restore".into()];
    words.extend(
        [
            data,
            args.text("snapshot"),
            args.text("sha256"),
            args.text("name"),
            args.text("peer"),
            args.text("initial_cluster"),
            args.text("token"),
        ]
        .map(str::to_owned),
    );
    words.push(args.text("bump").to_owned());
    words.push(if args.bool("skip_hash_check") { "yes" } else { "no" }.to_owned());
    words.push(args.text("owner").to_owned());
    words.push(args.text("unit").to_owned());
    words.push(if call.check { "yes" } else { "no" }.to_owned());
    words.push(args.text("image").to_owned());
    words.push(args.text("runtime").to_owned());
    let argv: Value = words.iter().map(Value::from).collect();
    let answer = remote::module_now(call, "command", dict! {"argv" => argv}).await?;
    let text = |name: &str| answer.get(name).map(str_of).unwrap_or_default();
    let failed = answer.get("rc").map(str_of).is_none_or(|rc| rc != "0");
    if failed {
        let said = text("stderr");
        let lines: Vec<&str> = said.lines().filter(|line| !line.trim().is_empty()).collect();
        let last = lines.iter().rev().take(3).rev().copied().collect::<Vec<_>>().join(" ");
        let last = if last.is_empty() { text("msg") } else { last };
        return Err(TaskFailure::action(format!("cannot restore {data}: {last}")));
    }
    let mut result = dict! {"changed" => text("stdout").lines().last() != Some("same"), "data" => data};
    if !call.check {
        // this is also needed if an earlier run has created the data, because that run may have been interrupted before
        // this step
        let hidden =
            remote::module_now(call, "etcd_log", dict! {"data" => data, "state" => "restored"}).await?;
        if hidden.get("failed").is_some_and(Value::is_truthy) {
            let why = hidden.get("msg").map(str_of).unwrap_or_default();
            return Err(TaskFailure::action(format!("{data} was restored, but cannot be used yet: {why}")));
        }
        result.insert("hidden", hidden.get("hidden").cloned());
    }
    Ok(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_the_calendar() {
        let at = |seconds| stamp(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds));
        assert_eq!(at(0), "19700101T000000Z");
        assert_eq!(at(951_782_399), "20000228T235959Z");
        assert_eq!(at(951_782_400), "20000229T000000Z");
        assert_eq!(at(1_795_268_701), "20261121T134501Z");
        assert_eq!(at(4_107_542_400), "21000301T000000Z");
    }

    #[test]
    fn only_our_snapshots_are_counted() {
        let dir = tempfile::tempdir().unwrap();
        for name in [
            "a-20260101T000000Z.db",
            "a-20260102T000000Z.db.vault",
            "a-20260102T000000Z.db.vault.json",
            "a-20260103T000000Z.db.part",
            "b-20260104T000000Z.db",
            "a-b-20260104T000000Z.db",
            "a-notes.db",
        ] {
            std::fs::write(dir.path().join(name), "").unwrap();
        }
        let names: Vec<String> = list_snapshots(dir.path(), "a")
            .iter()
            .map(|path| path.file_name().unwrap().to_string_lossy().into_owned())
            .collect();
        assert_eq!(names, ["a-20260102T000000Z.db.vault", "a-20260101T000000Z.db"]);

        std::fs::write(dir.path().join("a-20260101T000000Z.db.json"), r#"{"cluster": "1f"}"#).unwrap();
        std::fs::write(dir.path().join("a-20260102T000000Z.db.vault.json"), r#"{"cluster": "2f"}"#).unwrap();
        let newest = |ids: &[&str]| {
            let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
            newest(dir.path(), "a", &ids)
                .map(|(path, _)| path.file_name().unwrap().to_string_lossy().into_owned())
        };
        assert_eq!(
            newest(&["1f"]).as_deref(),
            Some("a-20260101T000000Z.db"),
            "the newer one is of a cluster that was purged"
        );
        assert_eq!(newest(&["3f"]), None);
        assert_eq!(newest(&[]).as_deref(), Some("a-20260102T000000Z.db.vault"), "nobody answers");
    }
}
