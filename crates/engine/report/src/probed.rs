//! Results of `--probe`: for how long the clients of a cluster could not read or write.

use std::time::{Duration, Instant};

/// A request that takes longer is an outage.
const OUTAGE_THRESHOLD: Duration = Duration::from_millis(250);

/// The kind of a client's request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProbeKind {
    /// A linearizable read.
    Read,
    /// A write.
    Write,
}

impl ProbeKind {
    /// The kind as a verb.
    pub fn word(self) -> &'static str {
        match self {
            ProbeKind::Read => "read",
            ProbeKind::Write => "write",
        }
    }
}

/// A period in which requests were not answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outage {
    /// Its start, in milliseconds since the run began.
    pub at: u64,
    /// Its duration in milliseconds.
    pub took: u64,
    /// What the run was doing meanwhile.
    pub during: String,
    /// Whether it continued until the end of the run.
    pub open: bool,
}

/// Results of all requests of one kind.
#[derive(Debug, Clone, Default)]
pub struct RequestCounts {
    /// Number of successful requests.
    pub count: u64,
    /// Duration of the slowest request that was not an outage, in milliseconds.
    pub slowest: u64,
    /// The outages in order.
    pub outages: Vec<Outage>,
    /// The last error, with the endpoint that it came from.
    pub last: String,
    /// The start of the current request, once an attempt of it has failed. Not set before any request has succeeded.
    pub since: Option<Instant>,
}

/// The current state of a cluster for its clients, as a line in the live view.
pub struct ProbeLine {
    pub text: String,
    /// Whether clients cannot read or cannot write.
    pub outage: bool,
}

impl RequestCounts {
    /// Total duration of all outages, in milliseconds.
    pub fn total(&self) -> u64 {
        self.outages.iter().map(|outage| outage.took).sum()
    }

    /// Duration of the longest outage, in milliseconds.
    pub fn longest(&self) -> u64 {
        self.outages.iter().map(|outage| outage.took).max().unwrap_or(0)
    }

    /// Adds a request that took this long. `open` means that it had not been answered when the run ended.
    pub fn note(&mut self, at: u64, took: Duration, during: impl FnOnce() -> String, open: bool) {
        let took_ms = took.as_millis() as u64;
        self.since = None;
        if !open {
            self.count += 1;
        }
        if took > OUTAGE_THRESHOLD {
            self.outages.push(Outage { at, took: took_ms, during: during(), open });
        } else if !open {
            self.slowest = self.slowest.max(took_ms);
        }
    }

    /// How long the current request has been waiting, if that is long enough for an outage.
    pub fn outage(&self) -> Option<Duration> {
        self.since.map(|since| since.elapsed()).filter(|waits| *waits > OUTAGE_THRESHOLD)
    }

    /// The current state in a few words, for the live view.
    pub fn now(&self, kind: ProbeKind) -> String {
        let word = kind.word();
        match self.outage() {
            Some(waits) => format!("CANNOT {word} for {}", seconds(waits.as_millis() as u64)),
            None if self.count == 0 => format!("no {word} yet"),
            None if self.outages.is_empty() => format!("{word}s without a gap"),
            None => format!("{word}s again, {} lost so far", seconds(self.total())),
        }
    }

    /// The result in one sentence.
    pub fn sentence(&self, kind: ProbeKind) -> String {
        let word = kind.word();
        if self.count == 0 {
            let why = if self.last.is_empty() { String::new() } else { format!(": {}", self.last) };
            return format!("no client could {word} during the whole run{why}");
        }
        if self.outages.is_empty() {
            return format!(
                "clients could {word} all the time ({} {word}s, the slowest {} ms)",
                self.count, self.slowest
            );
        }
        let times = match self.outages.len() {
            1 => "once".to_owned(),
            n => format!("{n} times"),
        };
        let mut worst: Vec<&Outage> = self.outages.iter().collect();
        worst.sort_by_key(|outage| std::cmp::Reverse(outage.took));
        let shown = worst.iter().take(3).map(|outage| {
            let during =
                if outage.during.is_empty() { String::new() } else { format!(" ({})", outage.during) };
            let open = if outage.open { " until the end" } else { "" };
            format!("{} at {}{open}{during}", seconds(outage.took), seconds(outage.at))
        });
        format!(
            "clients could not {word} for {} in total, {times} in {} {word}s: {}",
            seconds(self.total()),
            self.count,
            shown.collect::<Vec<_>>().join(", ")
        )
    }
}

fn seconds(ms: u64) -> String {
    format!("{}.{} s", ms / 1000, ms % 1000 / 100)
}

/// The results for a cluster.
#[derive(Debug, Clone)]
pub struct ProbeResults {
    /// The cluster's name.
    pub cluster: String,
    /// Reads.
    pub reads: RequestCounts,
    /// Writes.
    pub writes: RequestCounts,
}

impl ProbeResults {
    /// The results of both kinds of requests.
    pub fn tallies(&self) -> [(ProbeKind, &RequestCounts); 2] {
        [(ProbeKind::Read, &self.reads), (ProbeKind::Write, &self.writes)]
    }

    /// One line for each kind of request.
    pub fn lines(&self) -> Vec<String> {
        self.tallies().map(|(kind, tally)| format!("probe {}: {}", self.cluster, tally.sentence(kind))).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_requests_are_reported_at_once() {
        let mut tally = RequestCounts::default();
        assert_eq!(tally.now(ProbeKind::Write), "no write yet");
        tally.note(0, Duration::from_millis(3), String::new, false);
        assert_eq!(tally.now(ProbeKind::Write), "writes without a gap");
        tally.since = Instant::now().checked_sub(Duration::from_secs(75));
        assert!(
            tally.now(ProbeKind::Write).starts_with("CANNOT write for 75."),
            "{}",
            tally.now(ProbeKind::Write)
        );
        tally.note(100, Duration::from_millis(930), String::new, false);
        assert_eq!(tally.now(ProbeKind::Write), "writes again, 0.9 s lost so far");
    }

    #[test]
    fn report_matches_the_measurement() {
        let mut tally = RequestCounts::default();
        assert_eq!(tally.sentence(ProbeKind::Read), "no client could read during the whole run");
        tally.note(0, Duration::from_millis(3), String::new, false);
        tally.note(100, Duration::from_millis(250), String::new, false);
        assert_eq!(
            tally.sentence(ProbeKind::Read),
            "clients could read all the time (2 reads, the slowest 250 ms)"
        );
        tally.note(12_100, Duration::from_millis(930), || "Restart etcd on b".into(), false);
        tally.note(20_000, Duration::from_millis(400), String::new, true);
        assert_eq!((tally.total(), tally.longest(), tally.count, tally.slowest), (1330, 930, 3, 250));
        assert_eq!(
            tally.sentence(ProbeKind::Write),
            "clients could not write for 1.3 s in total, 2 times in 3 writes: 0.9 s at 12.1 s (Restart etcd on b), 0.4 s at 20.0 s until the end"
        );
    }
}
