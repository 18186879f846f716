//! Who holds the lock of a cluster, and through which members it is reached.
//!
//! Not here: acquiring and releasing it, which the guard does.

use crate::reach::ClusterConnections;
use quorate_cluster::kv::ReadConsistency;
use quorate_cluster::{Endpoint, MemberRole, Observation};
use std::time::Duration;

/// The key that runs lock before they change a cluster.
pub const KEY: &str = "quorate/lock";
/// Maximum time to read a lock or to release all, so that this does not delay a report or the end of the run.
pub const RELEASE_TIMEOUT: Duration = Duration::from_secs(3);

/// The other run that holds the cluster's lock, if the lock can be read.
pub async fn other_run(reach: &ClusterConnections, seen: &Observation) -> Option<String> {
    if !seen.commits() {
        return None;
    }
    let read = async {
        let client = reach.any_voter(seen).await.ok()?;
        client.get(KEY.as_bytes(), ReadConsistency::Linearizable).await.ok()?
    };
    let owner = quorate_store::key_text(&tokio::time::timeout(RELEASE_TIMEOUT, read).await.ok()??.value);
    let is_own = owner == identity() || crate::parent::identity() == Some(owner.as_str());
    (!is_own && !is_dead(&owner)).then(|| shown(&owner).to_owned())
}

/// An owner without the part that is meant for [`is_dead`].
pub fn shown(owner: &str) -> &str {
    owner.rsplit_once(" [").map_or(owner, |(words, _)| words)
}

/// The endpoints for the lock: healthy voters first, from the nearest one on, then the others.
pub fn endpoints(spec: &quorate_cluster::ClusterSpec, seen: &Observation) -> Vec<Endpoint> {
    let of = |host: &Option<String>| {
        let known = spec.members.iter().find(|member| Some(&member.host) == host.as_ref());
        known.map(|member| member.client.clone())
    };
    let mut healthy: Vec<_> =
        seen.voters().filter(|voter| voter.condition == quorate_cluster::MemberCondition::Healthy).collect();
    healthy.sort_by_key(|voter| voter.status.as_ref().map(|status| status.took));
    let mut all: Vec<Endpoint> = healthy
        .into_iter()
        .filter_map(|voter| {
            of(&voter.host).or_else(|| voter.client_urls.iter().find_map(|url| url.parse().ok()))
        })
        .collect();
    let learner = |host: &str| {
        seen.members.iter().any(|m| m.role == MemberRole::Learner && m.host.as_deref() == Some(host))
    };
    let rest = spec.members.iter().filter(|member| !learner(&member.host));
    for endpoint in rest.map(|member| member.client.clone()) {
        if !all.contains(&endpoint) {
            all.push(endpoint);
        }
    }
    all
}

/// Who runs this process, and where.
pub(crate) fn user() -> String {
    let user = ["SUDO_USER", "USER", "LOGNAME"].iter().find_map(|name| std::env::var(name).ok());
    let user = user.unwrap_or_else(|| "root".into());
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    format!("{user} on {}", host.trim())
}

/// Identifies this process, for other users and for [`is_dead`].
pub fn identity() -> String {
    let pid = std::process::id();
    let machine = machine().unwrap_or_default();
    let began = start_time(pid).unwrap_or_default();
    format!("{}, process {pid} [{machine}/{pid}/{began}]", user())
}

/// Identifies the kernel and the PID namespace of this process.
fn machine() -> Option<String> {
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let space = std::fs::read_link("/proc/self/ns/pid").ok()?;
    let space: String = space.to_string_lossy().chars().filter(char::is_ascii_digit).collect();
    Some(format!("{}.{space}", boot.trim()))
}

/// The start time of a process in clock ticks; `None` if the process does not exist.
fn start_time(pid: u32) -> Option<String> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // the process name may have spaces and brackets, so the fields are counted after its closing bracket
    let state = stat.rsplit_once(')')?.1;
    let mut fields = state.split_whitespace();
    if fields.next() == Some("Z") {
        return None;
    }
    fields.nth(18).map(str::to_owned)
}

/// The machine, the process and its start time in an [`identity`].
fn parts(owner: &str) -> Option<(&str, u32, &str)> {
    let mut parts = owner.rsplit_once('[')?.1.strip_suffix(']')?.rsplitn(3, '/');
    let (start, pid, place) = (parts.next()?, parts.next()?, parts.next()?);
    Some((place, pid.parse().ok()?, start))
}

/// The process in an [`identity`].
pub fn process_of(owner: &str) -> Option<u32> {
    parts(owner).map(|(_, pid, _)| pid)
}

/// Whether the owner was a process on this machine that no longer exists.
pub fn is_dead(owner: &str) -> bool {
    parts(owner).is_some_and(|(place, pid, start)| {
        !start.is_empty() && machine().as_deref() == Some(place) && start_time(pid).as_deref() != Some(start)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn running_processes_are_not_dead() {
        assert!(!is_dead(&identity()));
        assert!(!is_dead("somebody"));
        assert!(!is_dead("x [other-machine/1/5]"));
        assert!(!is_dead("x [//]"));
    }

    #[test]
    fn a_process_that_ended_is_dead() {
        let mut child = std::process::Command::new("sleep").arg("60").spawn().unwrap();
        let pid = child.id();
        let owner = format!("x [{}/{pid}/{}]", machine().unwrap(), start_time(pid).unwrap());
        assert!(!is_dead(&owner));
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(is_dead(&owner));
        let other_start = format!("x [{}/{}/1]", machine().unwrap(), std::process::id());
        assert!(is_dead(&other_start), "its number belongs to somebody else by now");
    }
}
