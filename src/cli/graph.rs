//! `quorate graph`: shows what the tags and roles of a playbook do, or its steps as a DAG with the reason on each edge. It
//! only reads files.

mod outline;
mod picture;

use super::common::{self, CommonArgs};
use super::error::CommandError;
use clap::Parser;
use quorate_journal::RecordedRun;
use quorate_playbook::program::critical::{self, PathPoint};
use quorate_playbook::program::draw::{self, Drawing};
use quorate_playbook::program::{GraphNode, PlayGraph, TagFilter};
use quorate_report::display;
use quorate_run::Playbook;
use quorate_run::compile::PlayCompiler;
use quorate_vars::{PlayVars, TaskScope, shipped};
use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::Arc;

/// The format of the output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    /// A list for the terminal
    Text,
    /// Graphviz, with each step
    Dot,
    /// Mermaid, with each step
    Mermaid,
    /// An SVG image
    Svg,
}

/// Show what each tag and role may change, and where hosts wait.
#[derive(Debug, Parser)]
#[command(
    name = "quorate graph",
    disable_version_flag = true,
    after_help = "Examples:\n  quorate graph etcd.yml\n  quorate graph etcd.yml -t etcd_config -l 10.10.10.10\n  quorate graph etcd.yml --format svg -o etcd.svg"
)]
struct Args {
    /// Playbook to show
    #[arg(value_name = "PLAYBOOK")]
    playbook: String,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    /// Show each task, with the reasons for their order and the critical path of the last run
    #[arg(long)]
    steps: bool,
    /// File to write to (default: standard output)
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Only tasks with these tags. Repeatable
    #[arg(short, long, value_name = "TAGS", help_heading = "Tasks")]
    tags: Vec<String>,
    /// Skip tasks with these tags. Repeatable
    #[arg(long, value_name = "TAGS", help_heading = "Tasks")]
    skip_tags: Vec<String>,
    #[command(flatten)]
    shape: CommonArgs,
}

pub(crate) fn command() -> clap::Command {
    super::hide_options(<Args as clap::CommandFactory>::command(), &super::RUN_OPTIONS)
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    super::run(super::parsed_read_only(command(), args), |args: Args| graph(&args))
}

fn graph(args: &Args) -> Result<(), CommandError> {
    let path = super::play::locate(&args.playbook, false)?;
    let words = (super::play::filter_words(&args.tags), super::play::filter_words(&args.skip_tags));
    let project = common::project(&args.shape, Some(&path), false, (&words.0, &words.1))?;
    let colour = project.look.colour;
    let plays = common::plays(&project, &path)?;
    let books = [Playbook { path: args.playbook.clone(), plays }];
    let tags: Vec<String> = words.0.iter().chain(&words.1).cloned().collect();
    super::play::refuse_mistakes_in(&project, &books, &tags, None, &args.shape, false)?;
    let [Playbook { plays, .. }] = books;
    let filter = TagFilter::new(&args.tags, &args.skip_tags);
    let compiler = PlayCompiler::printing(&project.shared, filter, project.limit.clone());
    let shows_outline = args.format == Format::Svg || (args.format == Format::Text && !args.steps);
    let recorded = if shows_outline { None } else { quorate_journal::last_of(&path, None) };

    let mut pictures = Vec::new();
    let mut outlines = Vec::new();
    for play in &plays {
        let vars = Arc::new(PlayVars::new(play));
        let scope = TaskScope::new(&project.shared, &vars, &Arc::from("localhost"), None);
        let cannot = |diag: quorate_playbook::diag::Diag| CommandError::from_diag(&diag, colour);
        let hosts = compiler.hosts(play, &scope).map_err(cannot)?;
        let graph = compiler.graph(play, &vars, &hosts).map_err(cannot)?;
        let title =
            play.name.as_ref().map_or_else(|| quorate_value::str_of(&play.hosts), |n| n.as_str().to_owned());
        let hosts: Vec<String> = hosts.iter().map(ToString::to_string).collect();
        let critical = recorded.as_ref().and_then(|recorded| critical(recorded, &graph, &hosts));
        let has_tasks =
            graph.points().any(|(_, point)| matches!(point, GraphNode::Step(step) if !step.implicit));
        let drawing = Drawing { title, hosts, graph, critical };
        // Quorate's own plays without hosts are for rare cases, such as a rebuild
        let is_rare = drawing.hosts.is_empty() && !outlines.is_empty() && shipped::contains(&play.file);
        if shows_outline && has_tasks && !is_rare {
            let outliner = outline::Outliner {
                compiler: &compiler,
                shared: &project.shared,
                vars: &vars,
                by_steps: args.steps,
            };
            outlines.push(outliner.outline(&drawing));
        }
        pictures.push(drawing);
    }

    let outlines = outline::join_tags(outlines);
    let output = match args.format {
        Format::Text if shows_outline => picture::text(&outlines),
        Format::Text => draw::text(&pictures),
        Format::Dot => draw::dot(&pictures),
        Format::Mermaid => draw::mermaid(&pictures),
        Format::Svg => picture::svg(&outlines),
    };
    match &args.output {
        None => display::out(output.trim_end()),
        Some(path) => quorate_report::file::write(path, &quorate_playbook::secrets::scrub(&output))
            .map_err(|e| CommandError::start(format!("cannot write {}: {e}", path.display())))?,
    }
    Ok(())
}

/// The critical path of a play, which determines its duration. It is estimated from the durations in a recorded run,
/// whose ID is also returned. `None` if that run has no task of the play.
fn critical(recorded: &RecordedRun, graph: &PlayGraph, hosts: &[String]) -> Option<(String, Vec<PathPoint>)> {
    // the duration of a dynamically included task counts for the include, that of a handler for the point where
    // handlers run
    let mut at: HashMap<String, usize> = HashMap::new();
    for (id, point) in graph.points() {
        if let GraphNode::Step(step) = point {
            at.entry(quorate_journal::place(step)).or_insert(id);
        }
    }
    let order: HashMap<usize, usize> =
        graph.points().enumerate().map(|(number, (id, _))| (id, number)).collect();
    let points: Vec<(usize, &GraphNode)> = graph.points().collect();
    let mut durations: HashMap<(usize, &str), u64> = HashMap::new();
    let mut current: HashMap<&str, usize> = HashMap::new();
    let mut known: HashMap<usize, (u64, u64)> = HashMap::new();
    for entry in recorded.entries.iter().filter(|entry| !entry.replayed) {
        let point = if let Some(point) = at.get(&entry.key.place).filter(|_| !entry.key.handler) {
            current.insert(&entry.host, *point);
            *point
        } else {
            let Some(last) = current.get(entry.host.as_str()).copied() else { continue };
            let next = order.get(&last).map_or(0, |number| number + 1);
            let flush = |(_, point): &&(usize, &GraphNode)| matches!(point, GraphNode::Handlers);
            match points[next..].iter().find(flush).filter(|_| entry.key.handler) {
                Some((flush, _)) => *flush,
                None => last,
            }
        };
        let duration = entry.to.saturating_sub(entry.from);
        *durations.entry((point, &entry.host)).or_default() += duration;
        let all = known.entry(point).or_default();
        *all = (all.0 + duration, all.1 + 1);
    }
    if durations.is_empty() {
        return None;
    }
    let seen: HashSet<&str> = recorded.entries.iter().map(|entry| entry.host.as_str()).collect();
    let expected = critical::expected(graph, hosts, &|id, _, host| {
        durations.get(&(id, host)).copied().or_else(|| {
            // for a host that was not in that run, take the average of the others
            let (sum, count) = known.get(&id).filter(|_| !seen.contains(host))?;
            Some(sum / count.max(&1))
        })
    });
    Some((recorded.id.clone(), expected))
}
