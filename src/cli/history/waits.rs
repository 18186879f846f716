//! How long each host worked and waited during a run, and for which task of which host it waited longest.

use super::{columns, seconds};
use quorate_journal::{RecordedResult, RecordedRun};
use std::collections::BTreeMap;

/// Gaps between tasks below so many milliseconds are the time that the controller itself needs, not waits.
const MIN_WAIT: u64 = 200;
/// Without `--all`, at most so many hosts are listed.
const MAX_HOSTS: usize = 20;

/// A time, in milliseconds, in which a host had no task.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Wait {
    took: u64,
    /// The host that ended last before this one continued, and its task.
    last: Option<(String, String)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Times {
    host: String,
    worked: u64,
    waited: u64,
    longest: Option<Wait>,
}

fn times(run: &RecordedRun) -> Vec<Times> {
    let mut hosts: BTreeMap<&str, Vec<&RecordedResult>> = BTreeMap::new();
    for entry in run.entries.iter().filter(|entry| !entry.replayed) {
        hosts.entry(&entry.host).or_default().push(entry);
    }
    let mut ends: Vec<&RecordedResult> = hosts.values().flatten().copied().collect();
    ends.sort_by_key(|entry| entry.to);
    let one = |(host, mut entries): (&str, Vec<&RecordedResult>)| {
        entries.sort_by_key(|entry| (entry.from, entry.to));
        let (mut worked, mut waited, mut longest): (u64, u64, Option<Wait>) = (0, 0, None);
        let mut idle_since = entries.first().map_or(0, |entry| entry.from);
        for entry in entries {
            let gap = entry.from.saturating_sub(idle_since);
            if gap >= MIN_WAIT {
                waited += gap;
                if longest.as_ref().is_none_or(|wait| wait.took < gap) {
                    let before = ends.partition_point(|other| other.to <= entry.from);
                    let last = ends[..before]
                        .iter()
                        .rev()
                        .take_while(|other| other.to > idle_since)
                        .find(|other| other.host != host);
                    let last = last.map(|last| (last.host.clone(), last.title.clone()));
                    longest = Some(Wait { took: gap, last });
                }
            }
            worked += entry.to.saturating_sub(entry.from.max(idle_since));
            idle_since = idle_since.max(entry.to);
        }
        Times { host: host.to_owned(), worked, waited, longest }
    };
    let mut all: Vec<Times> = hosts.into_iter().map(one).collect();
    all.sort_by_key(|times| std::cmp::Reverse(times.worked));
    all
}

/// A table with a row for each host, the one that worked longest first. Empty if there is only one host, which waits
/// for no other.
pub(super) fn table(run: &RecordedRun, all: bool) -> String {
    let times = times(run);
    if times.len() < 2 {
        return String::new();
    }
    let listed = if all { times.len() } else { times.len().min(MAX_HOSTS) };
    let rows: Vec<[String; 4]> = times[..listed]
        .iter()
        .map(|times| {
            let longest = times.longest.as_ref().map_or_else(String::new, |wait| match &wait.last {
                Some((host, title)) => format!("{} for {host}: {title}", seconds(wait.took)),
                None => seconds(wait.took),
            });
            [times.host.clone(), seconds(times.worked), seconds(times.waited), longest]
        })
        .collect();
    let mut out = format!("\n{}", columns(&["host", "worked", "waited", "longest wait"], &rows));
    if times.len() > listed {
        out.push_str(&format!("and {} more hosts; --all lists them\n", times.len() - listed));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_journal::fixture::successful_tasks;

    #[test]
    fn host_waits_for_the_one_that_ends_last() {
        let run = successful_tasks(&[
            ("a", "Install", 0, 1000),
            ("b", "Install", 0, 4000),
            ("c", "Install", 0, 2000),
            ("a", "Start", 4000, 4500),
            ("b", "Start", 4010, 4600),
        ]);
        let wait = Wait { took: 3000, last: Some(("b".into(), "Install".into())) };
        let a = times(&run).into_iter().find(|times| times.host == "a");
        assert_eq!(a, Some(Times { host: "a".into(), worked: 1500, waited: 3000, longest: Some(wait) }));
        assert_eq!(
            table(&run, false),
            "
host  worked  waited  longest wait
b     4.6s    0.0s
c     2.0s    0.0s
a     1.5s    3.0s    3.0s for b: Install
"
        );
    }
}
