//! A play as a few nodes: each has the tasks of one tag, or the neighbouring tasks of one role, with what they may change.
//!
//! Names are those of the play's first host.

use crate::cli::effects::{Effects, MAX_INCLUDE_DEPTH, first_host, included_by, steps_of};
use indexmap::{IndexMap, IndexSet};
use quorate_playbook::program::draw::Drawing;
use quorate_playbook::program::{Barrier, EdgeReason, GraphNode, Step};
use quorate_run::compile::PlayCompiler;
use quorate_value::str_of;
use quorate_vars::{PlayVars, SharedVars};
use std::cmp::Reverse;
use std::sync::Arc;

/// A title names so many hosts.
const MAX_HOSTS: usize = 5;

pub(super) struct Outline {
    pub(super) title: String,
    hosts: Vec<String>,
    pub(super) nodes: Vec<Node>,
}

#[derive(Default)]
pub(super) struct Node {
    pub(super) label: String,
    /// The label is a tag.
    is_tag: bool,
    /// The other tags that all its tasks have, such as one for a group of tags.
    also_by: Vec<String>,
    pub(super) effects: Effects,
    /// The first of its tasks, for a node of which nothing else can be said.
    first_task: String,
    notifies: IndexSet<String>,
}

pub(super) struct Outliner<'a> {
    pub(super) compiler: &'a PlayCompiler,
    pub(super) shared: &'a Arc<SharedVars>,
    pub(super) vars: &'a Arc<PlayVars>,
    /// Each task gets a node of its own.
    pub(super) by_steps: bool,
}

impl Outliner<'_> {
    pub(super) fn outline(&self, play: &Drawing) -> Outline {
        let hosts: Vec<Arc<str>> = play.hosts.iter().map(|host| Arc::from(host.as_str())).collect();
        if hosts.is_empty() {
            return Outline {
                title: format!("{}: no hosts, unless the run adds some", play.title),
                hosts: Vec::new(),
                nodes: Vec::new(),
            };
        }

        let mut nodes: Vec<Node> = Vec::new();
        let mut is_in_step = false;
        for (id, point) in play.graph.points() {
            let GraphNode::Step(step) = point else { continue };
            if step.implicit {
                continue;
            }
            let label = self.label(step);
            let mut node = nodes.pop_if(|last| last.label == label).unwrap_or_else(|| Node {
                label,
                is_tag: !self.by_steps && step.closest_tag().is_some(),
                also_by: step.tags.clone(),
                first_task: name(step),
                ..Node::default()
            });
            node.also_by.retain(|tag| step.tags.contains(tag));
            self.add(&mut node, step, &hosts, 0);
            let is_fatal =
                |(_, why): &(usize, &EdgeReason)| **why == EdgeReason::Barrier(Barrier::ErrorsFatal);
            is_in_step |= play.graph.before(id).iter().any(is_fatal);
            nodes.push(node);
        }

        let hosts = if play.hosts.len() > MAX_HOSTS {
            format!("{} hosts", play.hosts.len())
        } else {
            play.hosts.join(", ")
        };
        let mut title = format!("{}: {hosts}", play.title);
        if is_in_step && play.hosts.len() > 1 {
            title.push_str(" (they wait for each other at each task; one failure stops all)");
        }
        Outline { title, hosts: play.hosts.clone(), nodes }
    }

    fn label(&self, step: &Step) -> String {
        match (step.closest_tag(), &step.context.role) {
            _ if self.by_steps => name(step),
            (Some(tag), _) => tag.to_owned(),
            _ if step.tags.iter().any(|tag| tag == "always") => "always".to_owned(),
            (None, Some(used)) => format!("role {}", used.role.name),
            (None, None) => name(step),
        }
    }

    fn add(&self, node: &mut Node, step: &Arc<Step>, hosts: &[Arc<str>], depth: usize) {
        let Some((host, scope)) = first_host(step, self.shared, self.vars, hosts) else { return };
        node.effects.add(step, &scope);
        node.notifies.extend(step.keywords.notify.iter().map(str_of));

        let Some(written) = included_by(step) else { return };
        let included =
            if depth < MAX_INCLUDE_DEPTH { self.compiler.included(self.vars, &host, step) } else { None };
        match included {
            Some(program) => {
                for inner in steps_of(&program) {
                    self.add(node, inner, hosts, depth + 1);
                }
            }
            None => node.effects.unknown_includes.extend([written]),
        }
    }
}

/// Joins the nodes of each tag on the same hosts, at the place of the one with the most tasks. A play whose nodes have all
/// moved is left out.
pub(super) fn join_tags(mut plays: Vec<Outline>) -> Vec<Outline> {
    let mut parts: IndexMap<(Vec<String>, String), Vec<(usize, usize)>> = IndexMap::new();
    for (number, play) in plays.iter().enumerate() {
        for (at, node) in play.nodes.iter().enumerate().filter(|(_, node)| node.is_tag) {
            parts.entry((play.hosts.clone(), node.label.clone())).or_default().push((number, at));
        }
    }

    for mut places in parts.into_values() {
        places.sort_by_key(|&(play, at)| Reverse(plays[play].nodes[at].effects.tasks));
        let (play, at) = places[0];
        for &(other_play, other_at) in &places[1..] {
            let part = std::mem::take(&mut plays[other_play].nodes[other_at]);
            plays[play].nodes[at].join(part);
        }
    }

    plays.retain_mut(|play| {
        play.nodes.retain(|node| !node.label.is_empty());
        play.hosts.is_empty() || !play.nodes.is_empty()
    });
    plays
}

fn name(step: &Step) -> String {
    step.task.name.as_ref().map_or_else(|| step.module().to_owned(), |name| name.as_str().to_owned())
}

impl Node {
    fn join(&mut self, other: Self) {
        self.also_by.retain(|tag| other.also_by.contains(tag));
        self.effects.join(other.effects);
        self.notifies.extend(other.notifies);
    }

    /// The tags besides its own with which all its tasks run.
    pub(super) fn groups(&self) -> impl Iterator<Item = &str> {
        let others = self.also_by.iter().map(String::as_str);
        others.filter(|tag| self.is_tag && *tag != self.label && !matches!(*tag, "always" | "never"))
    }

    /// What its tasks may do, in lines of about this many characters.
    pub(super) fn lines(&self, width: usize) -> Vec<String> {
        let effects = &self.effects;
        let here = format!("{}/", quorate_playbook::whole_folder(std::path::Path::new("")).display());
        let mut files: Vec<&str> =
            effects.files.iter().map(|path| path.strip_prefix(&here).unwrap_or(path)).collect();
        files.sort_unstable();
        // of the project's own files, such as keys, the folder says enough
        files.dedup_by(|path, folder| {
            !path.starts_with('/') && std::path::Path::new(path).starts_with(folder)
        });
        files.extend(effects.set_by_loop.then_some("…"));
        let mut services: Vec<&str> = effects.units.iter().map(String::as_str).collect();
        services.extend(effects.stops_member.then_some("MAY STOP A MEMBER"));

        let mut lines = listed("files:", files, width);
        lines.extend(listed("services:", services, width));
        lines.extend(listed("notifies:", self.notifies.iter().map(String::as_str), width));
        if lines.is_empty() && self.first_task != self.label {
            lines.push(if effects.tasks > 1 {
                format!("{}, …", self.first_task)
            } else {
                self.first_task.clone()
            });
        }
        if !effects.unknown_includes.is_empty() {
            lines.push("includes tasks that are chosen during the run".to_owned());
        }
        lines
    }
}

/// A heading and its items, broken into lines between items. Without items there is no line.
fn listed<'a>(heading: &str, items: impl IntoIterator<Item = &'a str>, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for item in items {
        match lines.last_mut() {
            None => lines.push(format!("{heading} {item}")),
            Some(line) if line.len() + item.len() + 2 <= width => line.push_str(&format!(", {item}")),
            Some(line) => {
                line.push(',');
                lines.push(format!("{:1$} {item}", "", heading.len()));
            }
        }
    }
    lines
}
