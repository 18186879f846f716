//! The critical path: the chain of tasks on hosts that waited for each other, up to the end.
//!
//! In: when each task ran on each host, and how many barriers came before it. Out: the chain that determined the total
//! duration. For a graph that has not run yet: the same, with the durations of an earlier run.
//!
//! A task on a host waits for the previous task on that host and, after a barrier, for everything that any host did
//! before the barrier. What it really waited for is the one that ended last.

use super::graph::{EdgeReason, GraphNode, PlayGraph};
use std::collections::HashMap;

/// A task on a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimedTask {
    /// The play, and the number of barriers before the task. Everything with a lower stage had ended before the task
    /// started.
    pub stage: (usize, u32),
    /// The number of the host.
    pub host: usize,
    /// When it started, in milliseconds.
    pub from: u64,
    /// When it ended.
    pub to: u64,
}

/// Which pieces determined the total duration, first to last. `pieces` must be in the order of the program.
pub fn path(pieces: &[TimedTask]) -> Vec<usize> {
    let later = |a: Option<usize>, b: Option<usize>| match (a, b) {
        (Some(a), Some(b)) => Some(if pieces[b].to > pieces[a].to { b } else { a }),
        (a, b) => a.or(b),
    };
    let mut before: Vec<Option<usize>> = Vec::with_capacity(pieces.len());
    let mut on_host: HashMap<usize, usize> = HashMap::new();
    // The piece that ended last: in all earlier stages, and in the current one.
    let (mut closed, mut open) = (None, None);
    let mut stage = (0, 0);
    for (number, piece) in pieces.iter().enumerate() {
        if piece.stage > stage {
            stage = piece.stage;
            closed = later(closed, open.take());
        }
        before.push(later(on_host.get(&piece.host).copied(), closed));
        open = later(open, Some(number));
        on_host.insert(piece.host, number);
    }
    let mut at = later(closed, open);
    let mut path = Vec::new();
    while let Some(number) = at {
        path.push(number);
        at = before[number];
    }
    path.reverse();
    path
}

/// How many pieces of a path the output lists. The others are only counted.
pub const NAMED: usize = 12;

/// The longest pieces that took any time, at most [`NAMED`], in the order in which they ran. Returns indices of `took`,
/// which has milliseconds.
pub fn longest(took: &[u64]) -> Vec<usize> {
    let mut longest: Vec<usize> = (0..took.len()).filter(|at| took[*at] > 0).collect();
    longest.sort_by_key(|at| std::cmp::Reverse(took[*at]));
    longest.truncate(NAMED);
    longest.sort_unstable();
    longest
}

/// A point of the graph on a host, with its duration there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PathPoint {
    /// The point.
    pub point: usize,
    /// The host.
    pub host: String,
    /// The duration in milliseconds.
    pub took: u64,
}

/// The critical path of a play, if each point takes as long as in `took` (`None`: it does not run on that host).
pub fn expected(
    graph: &PlayGraph,
    hosts: &[String],
    took: &dyn Fn(usize, &GraphNode, &str) -> Option<u64>,
) -> Vec<PathPoint> {
    let mut now = vec![0u64; hosts.len()];
    let mut pieces = Vec::new();
    let mut points = Vec::new();
    let mut barriers = 0;
    for (id, point) in graph.points() {
        if graph.before(id).iter().any(|(_, why)| matches!(why, EdgeReason::Barrier(_))) {
            barriers += 1;
            let last = now.iter().copied().max().unwrap_or(0);
            now.fill(last);
        }
        for (host, name) in hosts.iter().enumerate() {
            let Some(took) = took(id, point, name) else { continue };
            let from = now[host];
            now[host] += took;
            pieces.push(TimedTask { stage: (0, barriers), host, from, to: now[host] });
            points.push(id);
        }
    }
    path(&pieces)
        .into_iter()
        .map(|number| {
            let piece = pieces[number];
            PathPoint { point: points[number], host: hosts[piece.host].clone(), took: piece.to - piece.from }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn piece(barrier: u32, host: usize, from: u64, to: u64) -> TimedTask {
        TimedTask { stage: (0, barrier), host, from, to }
    }

    #[test]
    fn critical_path_changes_host_at_a_barrier() {
        // Two hosts: the second is slow before the barrier, the first after it.
        let pieces = [
            piece(0, 0, 0, 10),
            piece(0, 1, 0, 30),
            piece(0, 0, 10, 20),
            piece(0, 1, 30, 50),
            piece(1, 0, 50, 90),
            piece(1, 1, 50, 60),
        ];
        assert_eq!(path(&pieces), [1, 3, 4]);
    }

    #[test]
    fn critical_path_without_barriers_stays_on_the_last_host() {
        let pieces = [piece(0, 0, 0, 10), piece(0, 1, 0, 30), piece(0, 0, 10, 45), piece(0, 1, 30, 40)];
        assert_eq!(path(&pieces), [0, 2]);
        assert_eq!(path(&[]), [] as [usize; 0]);
    }
}
