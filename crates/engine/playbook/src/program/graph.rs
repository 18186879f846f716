//! The graph of a play: which step comes before which, and why.
//!
//! In: a program and its barriers. Out: a `petgraph` graph. Its nodes are the steps (one node for all hosts), and each
//! edge has a reason that is shown to the user. The scheduler finds the barriers with it, and `quorate graph` draws it.
//!
//! **Invariant:** every edge leads forward in the program, so the graph has no cycle. Hosts wait for each other before
//! a step exactly if it has an incoming [`EdgeReason::Barrier`] edge.
//!
//! A graph with one node per step and host would have the same information: a [`EdgeReason::Order`] edge applies to each host
//! alone, a [`EdgeReason::Barrier`] edge to all hosts together. With one node per step, the size is the same for 3 hosts and
//! for 3,000.
//!
//! Not here: scheduling (`run`), drawing (`draw`).

use super::barriers::{Barrier, BarrierRules, barriers};
use super::steps::{Program, SlotContent, Step};
use crate::playbook::InheritedKeyword;
use petgraph::Direction;
use petgraph::stable_graph::{NodeIndex, StableDiGraph};
use petgraph::visit::{EdgeRef as _, IntoEdgeReferences as _};
use quorate_value::{Str, Value, str_of};
use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

/// What a node of the graph represents.
#[derive(Debug, Clone)]
pub enum GraphNode {
    /// A task, for every host that it is for.
    Step(Arc<Step>),
    /// Notified handlers run here.
    Handlers,
}

/// Why one point comes before another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EdgeReason {
    /// On each host, tasks run in the order they are written.
    Order,
    /// All hosts wait until every host has come this far.
    Barrier(Barrier),
    /// The later step reads a variable that the earlier one sets.
    Reads(String),
    /// The earlier step notifies a handler that runs at the later point.
    Notifies(String),
    /// `rescue` runs only if the block failed.
    Rescues,
}

impl EdgeReason {
    /// The reason, as shown to the user.
    pub fn reason(&self) -> String {
        match self {
            EdgeReason::Order => "same host, in order".into(),
            EdgeReason::Barrier(barrier) => format!("all hosts: {}", barrier.reason()),
            EdgeReason::Reads(name) => format!("reads `{name}`"),
            EdgeReason::Notifies(name) => format!("notifies `{name}`"),
            EdgeReason::Rescues => "only if the block failed".into(),
        }
    }
}

/// The graph of one play (or of one batch of it).
#[derive(Debug, Default)]
pub struct PlayGraph {
    dag: StableDiGraph<GraphNode, EdgeReason>,
    /// The node of each position; markers of blocks have no node.
    at: Vec<Option<NodeIndex>>,
    /// The positions that have a barrier, in order.
    barriers_at: Vec<usize>,
}

impl PlayGraph {
    /// Creates the graph with the edges for order and barriers. That is enough for a run; [`PlayGraph::explain`] adds
    /// the others.
    pub fn new(program: &Program, barriers: &[Option<Barrier>]) -> Self {
        let mut graph = PlayGraph::default();
        graph.add_nodes(program, 0..program.len());
        graph.barriers_at = graph.connect(program, 0..program.len(), barriers);
        graph
    }

    /// Adds the slots that have been inserted into the program. Of the others, it reads only the points beside them.
    pub fn insert(&mut self, program: &Program, new: Range<usize>, rules: &BarrierRules) {
        self.add_nodes(program, new.clone());

        // the next point has another one before it now
        let next = (new.end..program.len()).find(|position| self.at[*position].is_some());
        if let Some(node) = next.and_then(|position| self.at[position]) {
            let edges: Vec<_> =
                self.dag.edges_directed(node, Direction::Incoming).map(|edge| edge.id()).collect();
            for edge in edges {
                self.dag.remove_edge(edge);
            }
        }

        let changed = new.start..next.map_or(new.end, |position| position + 1);
        let from = self.point_before(new.start).unwrap_or(0);
        let barriers = barriers(&program[from..changed.end], rules);
        let positions = self.connect(program, changed.clone(), &barriers[new.start - from..]);

        let first = self.barriers_at.partition_point(|position| *position < new.start);
        self.barriers_at[first..].iter_mut().for_each(|position| *position += new.len());
        let end = self.barriers_at.partition_point(|position| *position < changed.end);
        self.barriers_at.splice(first..end, positions);
    }

    fn add_nodes(&mut self, program: &Program, new: Range<usize>) {
        let nodes = program[new.clone()].iter().map(|slot| match &slot.node {
            SlotContent::Step(step) => Some(self.dag.add_node(GraphNode::Step(step.clone()))),
            SlotContent::Flush => Some(self.dag.add_node(GraphNode::Handlers)),
            _ => None,
        });
        self.at.splice(new.start..new.start, nodes);
    }

    /// Adds the edges that lead to these positions, for each of which `barriers` has an entry. Returns those with a barrier.
    fn connect(
        &mut self,
        program: &Program,
        positions: Range<usize>,
        barriers: &[Option<Barrier>],
    ) -> Vec<usize> {
        let mut with_barrier = Vec::new();
        for (position, barrier) in positions.zip(barriers) {
            let Some(node) = self.at[position] else { continue };
            with_barrier.extend(barrier.map(|_| position));

            let Some(previous) = self.point_before(position) else { continue };
            let Some(before) = self.at[previous] else { continue };
            // after an empty `rescue`, `always` follows the body
            let is_section =
                |node: &&SlotContent| matches!(node, SlotContent::Rescue(_) | SlotContent::Always(_));
            let why = match program[previous..position].iter().map(|slot| &slot.node).rfind(is_section) {
                Some(SlotContent::Rescue(_)) => EdgeReason::Rescues,
                _ => EdgeReason::Order,
            };

            self.dag.add_edge(before, node, why);
            if let Some(barrier) = barrier {
                self.dag.add_edge(before, node, EdgeReason::Barrier(*barrier));
            }
        }
        with_barrier
    }

    /// The position of the last point before this position.
    fn point_before(&self, position: usize) -> Option<usize> {
        self.at[..position].iter().rposition(Option::is_some)
    }

    /// The first position after `position` that has a barrier.
    pub fn next_barrier(&self, position: usize) -> Option<usize> {
        self.barriers_at.get(self.barriers_up_to(position) as usize).copied()
    }

    /// The barrier between a position and the point before it, if there is one.
    pub fn barrier(&self, position: usize) -> Option<Barrier> {
        let node = (*self.at.get(position)?)?;
        self.dag.edges_directed(node, Direction::Incoming).find_map(|edge| match edge.weight() {
            EdgeReason::Barrier(barrier) => Some(*barrier),
            _ => None,
        })
    }

    /// The number of barriers up to and including a position.
    pub fn barriers_up_to(&self, position: usize) -> u32 {
        self.barriers_at.partition_point(|at| *at <= position) as u32
    }

    /// Adds the edges that only explain something: reads of variables, and notifications.
    pub fn explain(mut self, handlers: &[Arc<Step>]) -> Self {
        let nodes: Vec<NodeIndex> = self.at.iter().copied().flatten().collect();
        let mut set_by: HashMap<String, NodeIndex> = HashMap::new();
        let mut notified: Vec<(NodeIndex, String)> = Vec::new();
        let mut edges = Vec::new();
        for node in nodes {
            match &self.dag[node] {
                GraphNode::Handlers => {
                    for (from, name) in notified.drain(..) {
                        edges.push((from, node, EdgeReason::Notifies(name)));
                    }
                }
                GraphNode::Step(step) => {
                    let mut read = BTreeSet::new();
                    step_words(step, &mut |word| {
                        if set_by.contains_key(word) {
                            read.insert(word.to_owned());
                        }
                    });
                    for name in read {
                        edges.push((set_by[&name], node, EdgeReason::Reads(name)));
                    }
                    for name in variables_set_by(step) {
                        set_by.insert(name, node);
                    }
                    for name in &step.keywords.notify {
                        for name in strings_of(name) {
                            // Only names that a handler has.
                            if handlers.is_empty()
                                || handlers.iter().any(|handler| is_notified_by(handler, &name))
                            {
                                notified.push((node, name));
                            }
                        }
                    }
                }
            }
        }
        for (from, to, why) in edges {
            self.dag.add_edge(from, to, why);
        }
        self.drop_idle_flushes();
        self
    }

    /// Removes the points where no handlers can run, because no step notifies one. The steps before and after such a
    /// point are connected.
    fn drop_idle_flushes(&mut self) {
        for slot in &mut self.at {
            let Some(node) = *slot else { continue };
            let notified = self
                .dag
                .edges_directed(node, Direction::Incoming)
                .any(|edge| matches!(edge.weight(), EdgeReason::Notifies(_)));
            if notified || !matches!(self.dag[node], GraphNode::Handlers) {
                continue;
            }
            let before: Vec<NodeIndex> = self.dag.neighbors_directed(node, Direction::Incoming).collect();
            let after: Vec<(NodeIndex, EdgeReason)> = self
                .dag
                .edges_directed(node, Direction::Outgoing)
                .map(|edge| (edge.target(), edge.weight().clone()))
                .collect();
            if let Some(&from) = before.first() {
                for (to, why) in after {
                    self.dag.add_edge(from, to, why);
                }
            }
            self.dag.remove_node(node);
            *slot = None;
        }
    }

    /// The points in the order of the program.
    pub fn points(&self) -> impl Iterator<Item = (usize, &GraphNode)> {
        self.at.iter().copied().flatten().map(|node| (node.index(), &self.dag[node]))
    }

    /// The edges, each from an earlier to a later point.
    pub fn edges(&self) -> impl Iterator<Item = (usize, usize, &EdgeReason)> {
        self.dag.edge_references().map(|edge| (edge.source().index(), edge.target().index(), edge.weight()))
    }

    /// The points before a point, with the reasons, nearest first.
    pub fn before(&self, point: usize) -> Vec<(usize, &EdgeReason)> {
        let mut reasons: Vec<_> = self
            .dag
            .edges_directed(NodeIndex::new(point), Direction::Incoming)
            .map(|edge| (edge.source().index(), edge.weight()))
            .collect();
        reasons.sort_by_key(|(from, _)| std::cmp::Reverse(*from));
        reasons
    }
}

/// The names of the variables that a step sets for later ones.
fn variables_set_by(step: &Step) -> Vec<String> {
    let mut names: Vec<String> = step.task.registered_names();
    if step.module() == "set_fact"
        && let Some(args) = step.task.action.args.as_dict()
    {
        names.extend(
            args.keys().filter_map(|key| key.as_str()).filter(|k| *k != "cacheable").map(String::from),
        );
    }
    names
}

fn strings_of(value: &Value) -> Vec<String> {
    match value {
        Value::List(items) => items.iter().map(str_of).collect(),
        one => vec![str_of(one)],
    }
}

fn is_notified_by(handler: &Step, name: &str) -> bool {
    let plain = handler.task.name.as_ref().map(Str::as_str);
    plain == Some(name)
        || handler.title() == name
        || handler.task.listen.iter().flat_map(strings_of).any(|listen| listen == name)
}

/// Calls `found` with every word of a step that may be a variable: in arguments, conditions and loops.
pub fn step_words(step: &Step, found: &mut dyn FnMut(&str)) {
    for value in step.templated_values().into_iter().chain(step.keywords.get(InheritedKeyword::DelegateTo)) {
        words(value, found);
    }
    if let Some(name) = step.task.name.as_ref().filter(|name| name.is_template()) {
        words(&Value::Str(name.clone()), found);
    }
}

/// Calls `found` with every word in the text of a value.
pub fn words(value: &Value, found: &mut dyn FnMut(&str)) {
    match value {
        Value::Str(text) => text
            .as_str()
            .split(|c: char| !(c.is_alphanumeric() || c == '_'))
            .filter(|word| word.starts_with(|c: char| c.is_alphabetic() || c == '_'))
            .for_each(found),
        Value::List(items) => items.iter().for_each(|item| words(item, found)),
        Value::Dict(entries) => entries.iter().for_each(|(key, item)| {
            if let Some(key) = key.as_str().filter(|key| key.contains("{{")) {
                words(&Value::from(key), found);
            }
            words(item, found);
        }),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::super::steps::{Slot, StepContext, implicit_step};
    use super::*;
    use crate::playbook::Task;
    use crate::program::steps::BlockId;
    use quorate_value::{Dict, Span, dict};

    fn step(name: &str, module: &str, args: Dict, change: impl FnOnce(&mut Task)) -> Slot {
        let mut task = Task::plain(name, module, args, Span::default());
        change(&mut task);
        Slot {
            node: SlotContent::Step(implicit_step(task, &Arc::new(StepContext::default()), Vec::new())),
            only: None,
        }
    }

    fn edges(graph: &PlayGraph) -> Vec<String> {
        let mut all: Vec<String> =
            graph.edges().map(|(from, to, why)| format!("{from}→{to} {}", why.reason())).collect();
        all.sort();
        all
    }

    #[test]
    fn edges_have_reasons() {
        let program = vec![
            step("look", "stat", Dict::new(), |task| task.register = Some(Value::from("seen"))),
            step("write", "copy", dict! {"content" => "{{ seen.stat.size }}"}, |task| {
                task.keywords.notify = vec![Value::from("again")];
            }),
            Slot { node: SlotContent::Flush, only: None },
        ];
        let barriers = vec![None, None, Some(Barrier::Linear)];
        let graph = PlayGraph::new(&program, &barriers).explain(&[]);
        assert!(!petgraph::algo::is_cyclic_directed(&graph.dag));
        assert_eq!(
            edges(&graph),
            [
                "0→1 reads `seen`",
                "0→1 same host, in order",
                "1→2 all hosts: the strategy is linear",
                "1→2 notifies `again`",
                "1→2 same host, in order",
            ]
        );
        assert_eq!(graph.next_barrier(0), Some(2));
        assert_eq!(graph.next_barrier(2), None);
    }

    #[test]
    fn inserted_slots_give_the_graph_of_the_whole_program() {
        let block = BlockId { number: 1, is_nested: false };
        let mark = |node| Slot { node, only: None };
        let task = |module| step(module, module, Dict::new(), |_| ());
        let part = vec![
            mark(SlotContent::Open(block)),
            task("set_fact"),
            task("debug"),
            mark(SlotContent::Rescue(block)),
            task("include_tasks"),
            mark(SlotContent::Always(block)),
            mark(SlotContent::Close(block)),
        ];
        let described = |graph: &PlayGraph| {
            let reasons = |node: &NodeIndex| {
                let position = |point| graph.at.iter().position(|it| *it == Some(NodeIndex::new(point)));
                let edges = graph.before(node.index()).into_iter();
                edges.map(|(from, why)| (position(from), why.reason())).collect::<BTreeSet<_>>()
            };
            (graph.at.iter().flatten().map(reasons).collect::<Vec<_>>(), graph.barriers_at.clone())
        };

        let rules = BarrierRules::default();
        for new in [part.clone(), vec![task("debug")], vec![mark(SlotContent::Flush)]] {
            for at in 0..=part.len() {
                let mut graph = PlayGraph::new(&part, &barriers(&part, &rules));
                let program = [&part[..at], &new, &part[at..]].concat();
                graph.insert(&program, at..at + new.len(), &rules);

                let whole = PlayGraph::new(&program, &barriers(&program, &rules));
                assert_eq!(described(&graph), described(&whole), "{} slots at {at}", new.len());
            }
        }
    }

    #[test]
    fn rescue_follows_only_a_failure() {
        let block = BlockId { number: 1, is_nested: false };
        let mark = |node| Slot { node, only: None };
        let program = vec![
            mark(SlotContent::Open(block)),
            step("try", "command", Dict::new(), |_| ()),
            mark(SlotContent::Rescue(block)),
            step("repair", "command", Dict::new(), |_| ()),
            mark(SlotContent::Always(block)),
            step("end", "command", Dict::new(), |_| ()),
            mark(SlotContent::Close(block)),
        ];
        let graph = PlayGraph::new(&program, &[None; 7]);
        assert_eq!(edges(&graph), ["0→1 only if the block failed", "1→2 same host, in order"]);
        assert_eq!(graph.before(1), [(0, &EdgeReason::Rescues)]);
    }
}
