//! `etcd_snapshot` and `etcd_restore`: save and restore the data of a cluster.
//!
//! **Invariant:** a snapshot file whose name does not end with `.part` is complete, and its hash was verified. A data
//! directory with its final name is a complete restore of exactly the snapshot and the token in its marker file.

use super::session::{EtcdSession, to_failure};
use crate::run::actions::incoming::IncomingFile;
use crate::run::actions::{ActionCall, remote};
use crate::run::task::TaskFailure;
use quorate_agent::args::Args;
use quorate_etcd::snapshot::{SnapshotInfo, save};
use quorate_etcd::{EtcdError, MemberCondition, MemberRole, Observation, SeenMember};
use quorate_value::{Dict, Value, dict, str_of};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

pub(super) async fn snapshot(call: &ActionCall<'_>) -> Result<Dict, TaskFailure> {
    let mut session = EtcdSession::open(call).await?;
    let dest = session.args.text("dest").to_owned();
    let directory = dest.ends_with('/') || Path::new(&dest).is_dir();
    let passphrase = passphrase(&session.args)?;
    let suffix = if passphrase.is_some() { "db.vault" } else { "db" };
    let name = session.cluster.name().to_owned();
    let path = if directory {
        Path::new(&dest).join(format!("{name}-{}.{suffix}", stamp(SystemTime::now())))
    } else {
        PathBuf::from(&dest)
    };
    let seen = session.look().await;
    if directory {
        let max_age = Duration::from_secs(session.args.int("max_age").unwrap_or(0).max(0) as u64);
        let ids: Vec<String> = seen.cluster_ids.iter().map(ToString::to_string).collect();
        let newest = newest(Path::new(&dest), &name, &ids);
        if let Some((newest, age)) = newest.filter(|(_, age)| *age <= max_age) {
            return Ok(
                dict! {"changed" => false, "dest" => newest.display().to_string(), "age" => age.as_secs() as i64},
            );
        }
    }
    let member = source(&session, &seen)?;
    if call.check {
        return Ok(dict! {"changed" => true, "dest" => path.display().to_string(), "from" => member.label()});
    }
    let io = |error: std::io::Error| TaskFailure::action(format!("{}: {error}", path.display()));
    if let Some(parent) = path.parent().filter(|parent| !parent.as_os_str().is_empty() && !parent.exists()) {
        std::fs::create_dir_all(parent).map_err(io)?;
        std::fs::set_permissions(parent, std::fs::Permissions::from_mode(0o700)).map_err(io)?;
    }
    let part = PathBuf::from(format!("{}.part", path.display()));
    let info = match write(&session, &member, &part).await {
        Ok(info) => info,
        Err(failure) => {
            let _gone = std::fs::remove_file(&part);
            return Err(failure);
        }
    };
    let sha256 = match passphrase {
        None => file_hash(&part).map_err(io)?,
        Some(secret) => {
            let plain = zeroize::Zeroizing::new(std::fs::read(&part).map_err(io)?);
            let text = quorate_vault::encrypt(&plain, &secret, None)
                .map_err(|error| TaskFailure::action(format!("{}: {error}", path.display())))?;
            write_private(&part, text.as_bytes()).map_err(io)?;
            file_hash(&part).map_err(io)?
        }
    };
    std::fs::rename(&part, &path).map_err(io)?;
    let mut result = dict! {
        "cluster" => info.cluster.to_string(), "member" => info.member.to_string(), "version" => &info.version,
        "revision" => info.revision, "bytes" => info.bytes as i64, "sha256" => &sha256, "db_sha256" => &info.sha256,
    };
    let beside = PathBuf::from(format!("{}.json", path.display()));
    let style = quorate_value::JsonStyle { indent: Some(2), sort_keys: false, ascii: false, compact: false };
    write_private(&beside, format!("{}\n", style.write(&Value::dict(result.clone()))).as_bytes())
        .map_err(io)?;
    if let Some(parent) = path.parent() {
        let parent = if parent.as_os_str().is_empty() { Path::new(".") } else { parent };
        std::fs::File::open(parent).and_then(|dir| dir.sync_all()).map_err(io)?;
    }
    let mut removed = Vec::new();
    if let Some(keep) = session.args.int("keep").filter(|_| directory) {
        for old in list_snapshots(Path::new(&dest), &name).into_iter().skip(keep.max(1) as usize) {
            std::fs::remove_file(&old).map_err(io)?;
            let _may_lack_one = std::fs::remove_file(format!("{}.json", old.display()));
            removed.push(Value::from(old.display().to_string()));
        }
    }
    result.insert("changed", true);
    result.insert("dest", path.display().to_string());
    result.insert("from", member.label());
    result.insert("removed", Value::list(removed));
    Ok(result)
}

pub(super) fn passphrase(args: &Args) -> Result<Option<quorate_vault::VaultPassword>, TaskFailure> {
    let Some(file) = args.nonempty("passphrase_file") else { return Ok(None) };
    let bytes = std::fs::read(file)
        .map(zeroize::Zeroizing::new)
        .map_err(|error| TaskFailure::action(format!("passphrase_file: cannot use {file}: {error}")))?;
    let text = std::str::from_utf8(&bytes).map_or(bytes.as_slice(), |text| text.trim_end().as_bytes());
    if text.is_empty() {
        return Err(TaskFailure::action(format!("passphrase_file: {file} is empty")));
    }
    quorate_vault::VaultPassword::new(text)
        .map(Some)
        .map_err(|error| TaskFailure::action(format!("passphrase_file: cannot use {file}: {error}")))
}

/// The member that sends the snapshot: the follower that is furthest ahead, else the leader, else a voter without
/// quorum, else a learner.
fn source(session: &EtcdSession<'_>, seen: &Observation) -> Result<SeenMember, TaskFailure> {
    if let Some(host) = session.args.nonempty("host") {
        let member =
            seen.members.iter().find(|member| member.host.as_deref() == Some(host) && member.id.is_some());
        return member
            .cloned()
            .ok_or_else(|| TaskFailure::action(format!("{host} is not a member of the cluster")));
    }
    let rank = |member: &&SeenMember| {
        let status = member.status.as_ref();
        let class = match (member.role, &member.condition) {
            (MemberRole::Voter, MemberCondition::Healthy) => 0,
            (MemberRole::Voter, _) => 1,
            _ => 2,
        };
        let leads = member.id.is_some() && member.id == seen.leader;
        (class, leads, std::cmp::Reverse(status.map_or(0, |status| status.raft_applied)))
    };
    let answering = seen.members.iter().filter(|member| member.status.is_some() && member.id.is_some());
    answering.min_by_key(rank).cloned().ok_or_else(|| {
        TaskFailure::action(format!("no member answers: {}", seen.members_line(std::time::Instant::now())))
    })
}

async fn write(
    session: &EtcdSession<'_>,
    member: &SeenMember,
    part: &Path,
) -> Result<SnapshotInfo, TaskFailure> {
    let client = session.client(member).await?;
    let io = |error: std::io::Error| TaskFailure::action(format!("{}: {error}", part.display()));
    let size = client.status().await.map_err(to_failure)?.db_size;
    let folder = part.parent().unwrap_or(Path::new("."));
    let mut file = IncomingFile::new(open(part).map_err(io)?, size, folder)
        .map_err(|error| io(std::io::Error::other(error)))?;
    let info = save(&client, &mut file, |_| {}).await.map_err(|error| match error {
        EtcdError::Local(why) => TaskFailure::action(format!("{}: {why}", part.display())),
        other => to_failure(other),
    })?;
    file.sync().await.map_err(io)?;
    Ok(info)
}

fn open(path: &Path) -> std::io::Result<std::fs::File> {
    let _stale = std::fs::remove_file(path);
    std::fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)
}

fn write_private(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    use std::io::Write as _;
    let mut file = open(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

fn file_hash(path: &Path) -> std::io::Result<String> {
    use sha2::Digest as _;
    let mut hash = sha2::Sha256::new();
    let mut file = std::fs::File::open(path)?;
    let mut buffer = vec![0; 1 << 16];
    loop {
        match std::io::Read::read(&mut file, &mut buffer)? {
            0 => break,
            count => hash.update(&buffer[..count]),
        }
    }
    Ok(quorate_agent::protocol::hex(&hash.finalize()))
}

/// Snapshots of this cluster in a directory, the newest first. Their names begin with the cluster's name and a time.
fn list_snapshots(dir: &Path, cluster: &str) -> Vec<PathBuf> {
    let is_one = |name: &str| {
        let rest = name.strip_prefix(cluster).and_then(|rest| rest.strip_prefix('-')).unwrap_or_default();
        let rest = rest.strip_suffix(".db").or_else(|| rest.strip_suffix(".db.vault")).unwrap_or_default();
        rest.len() == 16 && rest.bytes().all(|byte| byte.is_ascii_digit() || byte == b'T' || byte == b'Z')
    };
    let mut found: Vec<PathBuf> = std::fs::read_dir(dir)
        .into_iter()
        .flatten()
        .flatten()
        .filter(|entry| entry.file_name().to_str().is_some_and(is_one))
        .map(|entry| entry.path())
        .collect();
    found.sort();
    found.reverse();
    found
}

/// A snapshot on the controller, with the facts from the JSON file beside it.
pub(crate) struct StoredSnapshot {
    pub(crate) path: PathBuf,
    pub(crate) age: Duration,
    pub(crate) bytes: u64,
    pub(crate) version: Option<String>,
    pub(crate) revision: Option<i64>,
}

/// The facts that [`snapshot`] stored beside a file. For a decrypted file, those of the encrypted one.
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

/// Shell script that restores a snapshot on the host. It is one script, so that incomplete data never has the final
/// name.
const RESTORE: &str = r#"set -eu
data=$1 snapshot=$2 sum=$3 name=$4 peer=$5 cluster=$6 token=$7 bump=$8 skip=$9 owner=${10} unit=${11} check=${12}
image=${13} runtime=${14}
# official releases have their programs there, and sudo of Red Hat's family leaves it out
PATH=$PATH:/usr/local/bin
say() { echo "$*" >&2; exit 3; }
[ -f "$snapshot" ] || say "$snapshot does not exist"
found=$(sha256sum <"$snapshot"); found=${found%% *}
[ -z "$sum" ] || [ "$sum" = "$found" ] || say "$snapshot has the SHA-256 $found, not $sum"
mark="$found $token"
if [ -e "$data/.restored" ] && [ "$(cat "$data/.restored")" = "$mark" ]; then echo same; exit; fi
if [ -n "$unit" ] && [ -d /run/systemd/system ] && systemctl is-active -q "$unit"; then say "$unit is running: stop it first"; fi
if [ -e "$data" ] && [ -n "$(ls -A "$data")" ]; then say "$data is not empty: move it aside first"; fi
if [ -n "$image" ]; then
  above=$(dirname "$data") beside=$(dirname "$snapshot")
  # both directories under the paths they have here; etcdutl is not in images of 3.4
  inside() { entry=$1; shift; "$runtime" run --rm --network=host -v "$above:$above" $([ "$beside" = "$above" ] || echo "-v $beside:$beside") --env=ETCDCTL_API=3 --entrypoint="$entry" "$image" "$@"; }
  if inside etcdutl version >/dev/null 2>&1; then tool="inside etcdutl"
  elif inside etcdctl version >/dev/null 2>&1; then tool="inside etcdctl"
  else say "the image $image has neither etcdutl nor etcdctl, or cannot be run"; fi
elif command -v etcdutl >/dev/null; then tool=etcdutl
elif command -v etcdctl >/dev/null; then tool=etcdctl; export ETCDCTL_API=3
else say "neither etcdutl nor etcdctl is installed"; fi
more=
if [ "$skip" = yes ]; then more=--skip-hash-check=true; fi
if [ "$bump" = auto ]; then
  if $tool snapshot restore --help 2>&1 | grep -q -- --bump-revision; then bump=1000000000; else bump=0; fi
fi
if [ "$bump" != 0 ]; then
  $tool snapshot restore --help 2>&1 | grep -q -- --bump-revision || say "$tool cannot raise revisions: this needs etcdutl 3.5.10 or later"
  more="$more --bump-revision $bump --mark-compacted"
fi
[ "$check" = no ] || { echo would; exit; }
new=$data.restoring
rm -rf "$new"
mkdir -p "$(dirname "$data")"
$tool snapshot restore "$snapshot" --data-dir "$new" --name "$name" --initial-advertise-peer-urls "$peer" \
  --initial-cluster "$cluster" --initial-cluster-token "$token" $more
echo "$mark" >"$new/.restored"
chown -R "$owner:$owner" "$new"
chmod 0700 "$new"
sync -f "$new"
[ ! -e "$data" ] || rmdir "$data"
mv -T "$new" "$data"
echo done
"#;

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
