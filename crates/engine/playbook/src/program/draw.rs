//! Draws the graph of a play: as text for a terminal, in DOT, or in Mermaid.
//!
//! In: graphs, each with a title. Out: text. The engine does not use it.

use super::critical::{PathPoint, longest};
use super::graph::{EdgeReason, GraphNode, PlayGraph};
use std::collections::{HashMap, HashSet};
use std::fmt::Write as _;

/// A graph with its title.
#[derive(Debug)]
pub struct Drawing {
    /// The play's name.
    pub title: String,
    /// Its hosts.
    pub hosts: Vec<String>,
    /// Its graph.
    pub graph: PlayGraph,
    /// The ID of the run with the durations, and the critical path; `None` if the playbook has not run yet.
    pub critical: Option<(String, Vec<PathPoint>)>,
}

impl Drawing {
    /// The points on the critical path, if it is known.
    fn on_path(&self) -> HashSet<usize> {
        self.critical
            .iter()
            .flat_map(|(_, links)| links)
            .filter(|link| link.took > 0)
            .map(|link| link.point)
            .collect()
    }
}

/// Writes the critical path as text.
fn critical(out: &mut String, picture: &Drawing, numbers: &HashMap<usize, usize>) {
    let points: HashMap<usize, &GraphNode> = picture.graph.points().collect();
    let Some((run, links)) = &picture.critical else {
        // Without durations, all steps count the same, and each host runs all of them.
        let rescues =
            |id: usize| picture.graph.before(id).iter().any(|(_, why)| **why == EdgeReason::Rescues);
        let steps = points.keys().filter(|id| !rescues(**id)).count();
        let _ = writeln!(
            out,
            "     critical path: {steps} steps, one after another; after a run, their durations are shown here"
        );
        return;
    };
    let seconds = |ms: u64| format!("{:.1} s", ms as f64 / 1000.0);
    let _ = writeln!(
        out,
        "     critical path: {}, based on the durations in run {run}:",
        seconds(links.iter().map(|link| link.took).sum())
    );
    let shown = longest(&links.iter().map(|link| link.took).collect::<Vec<_>>());
    for at in &shown {
        let link = &links[*at];
        let _ = writeln!(
            out,
            "{:>9} {} · {}  {}",
            numbers.get(&link.point).copied().unwrap_or_default(),
            points.get(&link.point).map_or_default(|point| label(point)),
            link.host,
            seconds(link.took)
        );
    }
    if links.len() > shown.len() {
        let _ = writeln!(out, "          and {} shorter steps", links.len() - shown.len());
    }
}

fn label(point: &GraphNode) -> String {
    match point {
        GraphNode::Step(step) => step.title(),
        GraphNode::Handlers => "notified handlers".into(),
    }
}

fn module(point: &GraphNode) -> &str {
    match point {
        GraphNode::Step(step) => step.module(),
        GraphNode::Handlers => "",
    }
}

fn is_required(why: &EdgeReason) -> bool {
    matches!(why, EdgeReason::Order | EdgeReason::Barrier(_) | EdgeReason::Rescues)
}

/// A list from top to bottom: each step, with the steps whose results it reads.
pub fn text(pictures: &[Drawing]) -> String {
    let mut out = String::new();
    for (number, picture) in pictures.iter().enumerate() {
        if number > 0 {
            out.push('\n');
        }
        let hosts = match picture.hosts.len() {
            0 => "no hosts".to_owned(),
            1..=6 => picture.hosts.join(" "),
            n => format!("{} … ({n} hosts)", picture.hosts[..4].join(" ")),
        };
        let _ = writeln!(out, "{} · {hosts}", picture.title);
        let steps = picture.graph.points().count();
        let numbers: HashMap<usize, usize> =
            picture.graph.points().enumerate().map(|(number, (id, _))| (id, number + 1)).collect();
        for (id, point) in picture.graph.points() {
            let before = picture.graph.before(id);
            let module = match module(point) {
                "" => String::new(),
                module => format!("  [{module}]"),
            };
            let _ = write!(out, "{:>4} {}{module}", numbers[&id], label(point));
            let mut notes: Vec<String> = Vec::new();
            for (from, why) in before.iter().rev() {
                match why {
                    EdgeReason::Reads(name) => {
                        notes.push(format!("reads `{name}` from step {}", numbers[from]));
                    }
                    EdgeReason::Notifies(name) => {
                        notes.push(format!("`{name}` notified by step {}", numbers[from]));
                    }
                    EdgeReason::Rescues => notes.push(why.reason()),
                    EdgeReason::Order | EdgeReason::Barrier(_) => {}
                }
            }
            if !notes.is_empty() {
                let _ = write!(out, "  ← {}", notes.join(", "));
            }
            out.push('\n');
        }
        let waits = if picture.graph.edges().any(|(_, _, why)| matches!(why, EdgeReason::Barrier(_))) {
            "each begins when the one before has ended on all hosts"
        } else {
            "no host waits for another"
        };
        let _ = writeln!(out, "     {steps} steps; {waits}");
        if steps > 0 && !picture.hosts.is_empty() {
            critical(&mut out, picture, &numbers);
        }
    }
    out
}

fn quoted(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', " ")
}

/// The graph for Graphviz, with a cluster for each play.
pub fn dot(pictures: &[Drawing]) -> String {
    let mut out =
        String::from("digraph playbook {\n  rankdir=TB;\n  node [shape=box, fontname=\"sans-serif\"];\n");
    for (number, picture) in pictures.iter().enumerate() {
        let path = picture.on_path();
        let _ = writeln!(out, "  subgraph cluster_{number} {{\n    label=\"{}\";", quoted(&picture.title));
        for (id, point) in picture.graph.points() {
            let shape = if matches!(point, GraphNode::Handlers) { ", style=rounded" } else { "" };
            let weight = if path.contains(&id) { ", color=red, penwidth=2" } else { "" };
            let _ = writeln!(out, "    p{number}n{id} [label=\"{}\"{shape}{weight}];", quoted(&label(point)));
        }
        out.push_str("  }\n");
        for (from, to, why) in sorted(&picture.graph) {
            let style = match why {
                EdgeReason::Order => "color=gray",
                EdgeReason::Barrier(_) => "color=black, penwidth=2",
                EdgeReason::Rescues => "color=red",
                EdgeReason::Reads(_) | EdgeReason::Notifies(_) => "style=dashed, constraint=false",
            };
            let _ = writeln!(
                out,
                "  p{number}n{from} -> p{number}n{to} [label=\"{}\", {style}];",
                quoted(&why.reason())
            );
        }
    }
    out.push_str("}\n");
    out
}

/// The graph in Mermaid, which code hosting sites can display.
pub fn mermaid(pictures: &[Drawing]) -> String {
    let escape = |text: &str| {
        text.replace('"', "#quot;")
            .replace('`', "'")
            .replace('<', "#lt;")
            .replace('>', "#gt;")
            .replace('\n', " ")
    };
    let mut out = String::from("flowchart TB\n");
    for (number, picture) in pictures.iter().enumerate() {
        let _ = writeln!(out, "  subgraph play{number}[\"{}\"]", escape(&picture.title));
        for (id, point) in picture.graph.points() {
            let (open, close) = if matches!(point, GraphNode::Handlers) { ("([", "])") } else { ("[", "]") };
            let _ = writeln!(out, "    p{number}n{id}{open}\"{}\"{close}", escape(&label(point)));
        }
        out.push_str("  end\n");
        let path = picture.on_path();
        for (id, _) in picture.graph.points().filter(|(id, _)| path.contains(id)) {
            let _ = writeln!(out, "  style p{number}n{id} stroke:#c00,stroke-width:3px");
        }
        for (from, to, why) in sorted(&picture.graph) {
            let arrow = match why {
                EdgeReason::Barrier(_) => "==>",
                EdgeReason::Order | EdgeReason::Rescues => "-->",
                EdgeReason::Reads(_) | EdgeReason::Notifies(_) => "-.->",
            };
            let _ = writeln!(out, "  p{number}n{from} {arrow}|\"{}\"| p{number}n{to}", escape(&why.reason()));
        }
    }
    out
}

/// Edges from top to bottom. After a barrier, the edge for the plain order is omitted.
fn sorted(graph: &PlayGraph) -> Vec<(usize, usize, &EdgeReason)> {
    let mut edges: Vec<_> = graph.edges().collect();
    let behind_barrier: std::collections::HashSet<usize> = edges
        .iter()
        .filter(|(_, _, why)| matches!(why, EdgeReason::Barrier(_)))
        .map(|(_, to, _)| *to)
        .collect();
    edges.retain(|(_, to, why)| **why != EdgeReason::Order || !behind_barrier.contains(to));
    edges.sort_by_key(|(from, to, why)| (*to, *from, !is_required(why), why.reason()));
    edges
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::playbook::Task;
    use crate::program::Barrier;
    use crate::program::steps::{Slot, SlotContent, StepContext, implicit_step};
    use quorate_value::{Dict, Span, Value};
    use std::sync::Arc;

    fn picture() -> Drawing {
        let step = |name: &str, register: Option<&str>, when: &str| {
            let mut task = Task::plain(name, "ansible.builtin.command", Dict::new(), Span::default());
            task.register = register.map(Value::from);
            task.vars = Arc::new(quorate_value::dict! {"x" => when});
            Slot {
                node: SlotContent::Step(implicit_step(task, &Arc::new(StepContext::default()), Vec::new())),
                only: None,
            }
        };
        let program = vec![step("Say \"hi\"", Some("said"), ""), step("Go <on>", None, "{{ said.rc }}")];
        let graph = PlayGraph::new(&program, &[None, Some(Barrier::Linear)]).explain(&[]);
        Drawing { title: "etcd".into(), hosts: vec!["a".into(), "b".into()], graph, critical: None }
    }

    #[test]
    fn all_graph_formats_have_the_same_edges() {
        let all = [picture()];
        assert_eq!(
            text(&all),
            "etcd · a b\n   1 Say \"hi\"  [command]\n   2 Go <on>  [command]  ← reads `said` from step 1\n     2 steps; each begins when the one before has ended on all hosts\n     critical path: 2 steps, one after another; after a run, their durations are shown here\n"
        );
        let dot = dot(&all);
        assert!(dot.contains("p0n0 [label=\"Say \\\"hi\\\"\"]"), "{dot}");
        assert!(dot.contains("p0n0 -> p0n1 [label=\"reads `said`\", style=dashed"), "{dot}");
        let mermaid = mermaid(&all);
        assert!(mermaid.contains("p0n0[\"Say #quot;hi#quot;\"]"), "{mermaid}");
        assert!(mermaid.contains("p0n0 ==>|\"all hosts: the strategy is linear\"| p0n1"), "{mermaid}");
    }

    #[test]
    fn the_critical_path_is_drawn() {
        let mut picture = picture();
        // `a` is slow in the first step, `b` in the second, and there is a barrier between them.
        let took = |id: usize, _: &GraphNode, host: &str| {
            Some(match (id, host) {
                (0, "a") => 2000,
                (1, "b") => 3000,
                _ => 10,
            })
        };
        let links = crate::program::critical::expected(&picture.graph, &picture.hosts, &took);
        picture.critical = Some(("7f3a".into(), links));
        let all = [picture];
        let text = text(&all);
        assert!(
            text.ends_with("     critical path: 5.0 s, based on the durations in run 7f3a:\n        1 Say \"hi\" · a  2.0 s\n        2 Go <on> · b  3.0 s\n"),
            "{text}"
        );
        assert!(dot(&all).contains("p0n1 [label=\"Go <on>\", color=red, penwidth=2];"), "{}", dot(&all));
        assert!(mermaid(&all).contains("style p0n0 stroke:#c00"), "{}", mermaid(&all));
    }
}
