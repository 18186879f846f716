//! The computed variables of the smaller roles: for backups, alarms, users, defragmentation, checks and `sync`.

use crate::vars::{Result, Vars, text};
use quorate_planner::reports::{ClusterView, Paths};
use quorate_value::Value;
use serde::Serialize;

pub(crate) fn backup_note(vars: &Vars<'_>) -> Result<String> {
    let saved = vars.value("etcd_backup")?;
    let part = |name| saved.get(name).map(text);
    let details = part("revision")
        .zip(part("from"))
        .map(|(revision, from)| format!(", revision {revision}, from {from}"));
    Ok(format!(
        "newest snapshot of {}: {}{}",
        vars.text("etcd_cluster")?,
        part("dest").unwrap_or_default(),
        details.unwrap_or_default()
    ))
}

/// Whether `etcd-alarm.yml` compacts the store. With CORRUPT it does not: the final check names the member to replace.
pub(crate) fn frees_space(vars: &Vars<'_>) -> Result<bool> {
    let alarms = vars.read::<ClusterView>("etcd_alarms")?.alarms.concat();
    Ok(alarms.contains("NOSPACE") && !alarms.contains("CORRUPT"))
}

#[derive(Debug, Serialize)]
pub(crate) struct Users {
    names: Vec<String>,
    state: &'static str,
}

/// etcdctl's user is deleted with its member, and so is a user with the member's own name, which earlier releases created.
pub(crate) fn etcdctl_users(vars: &Vars<'_>) -> Result<Users> {
    let member = vars.text("etcd_auth_member")?;
    Ok(if vars.flag("etcd_leaving")? {
        Users { names: vec![format!("{member}-etcdctl"), member], state: "absent" }
    } else {
        Users { names: vec![member + "-etcdctl"], state: "present" }
    })
}

/// The bytes that this host's member writes to a new file beside the old one when it is defragmented; 0 if it does not answer.
pub(crate) fn defrag_bytes(vars: &Vars<'_>) -> Result<i64> {
    let (cluster, members) = (vars.read::<ClusterView>("etcd_before")?, vars.members()?);
    let entry = members.get(&vars.host()?).and_then(|member| cluster.member_at(&member.peer));
    Ok(entry.map_or(0, |it| it.status.db_in_use))
}

/// The certificates whose dates `etcd-check.yml` judges.
pub(crate) fn checked_certificates(vars: &Vars<'_>) -> Result<Vec<String>> {
    let Paths { ca, cert, .. } = vars.read("etcd_paths")?;
    Ok(if vars.flag("etcd_tls")? {
        [ca, cert, vec!["/etc/etcd/client.crt".to_owned()]].concat()
    } else {
        Vec::new()
    })
}

/// Why `etcd-check.yml` fails. Without a quorum, no client can write, so it always does.
pub(crate) fn check_failure(vars: &Vars<'_>) -> Result<String> {
    if let Some(refusal) = vars.lacks(&["etcd_now", "etcd_findings"])? {
        return Ok(refusal);
    }

    let (cluster, findings) = (vars.read::<ClusterView>("etcd_now")?, vars.texts("etcd_findings")?);
    Ok(if !cluster.unknown.is_empty() {
        format!("the state of cluster {} is unknown: {}", vars.text("etcd_cluster")?, cluster.unknown)
    } else if !cluster.quorum {
        format!("cluster {} has no quorum: {}", vars.text("etcd_cluster")?, cluster.why.join("; "))
    } else if !vars.flag("etcd_check_fail")? {
        String::new()
    } else if findings.is_empty() && !cluster.alarms.is_empty() {
        [cluster.alarms, cluster.why].concat().join("; ")
    } else {
        findings.join("; ")
    })
}

/// Why the host of a removed member is not purged; empty if it is.
pub(crate) fn gone_kept(vars: &Vars<'_>) -> Result<String> {
    let (host, seen, known) =
        (vars.host()?, vars.value("etcd_gone_seen")?, vars.text("etcd_gone_not_purged")?);
    let is = |name| seen.get(name).is_some_and(Value::is_truthy);
    Ok(if !known.is_empty() {
        known
    } else if is("unreachable") {
        format!("its host {host} is unreachable")
    } else if is("failed") {
        format!("etcd still runs on its host {host}")
    } else if seen.get("log").and_then(|log| log.get("member")).map(text) == Some(vars.text("etcd_gone_id")?)
    {
        String::new()
    } else {
        format!("{} on its host {host} does not have its data", vars.text("etcd_gone_data")?)
    })
}
