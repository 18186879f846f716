//! Chooses the readers of a run's events: the one that prints them, the callbacks, and the events for ansible-runner.

use super::{CommonArgs, Project, about, new_run};
use quorate_operations::EtcdRun;
use quorate_report::runner::RunnerEvents;
use quorate_report::{DefaultCallback, Event, EventSink, ShortView, callbacks, display};
use quorate_run::Run;
use quorate_vars::callbacks::PythonCallbacks;
use std::sync::Arc;

/// The stdout callbacks that are built in.
const PRINTERS: [&str; 7] = ["default", "dense", "json", "live", "minimal", "oneline", "yaml"];

/// Creates a run, whose output is in the format of the stdout callback.
pub(crate) fn run_with_output(project: &Project) -> EtcdRun {
    let in_python = printer_in_python(project);
    let printer: Box<dyn EventSink> = match stdout_callback(project).as_str() {
        "json" => Box::new(callbacks::JsonCallback::default()),
        name @ ("minimal" | "oneline") => minimal_printer(project, name == "oneline"),
        _ => {
            print_config_file(project);
            Box::new(DefaultCallback::new(project.look, project.output))
        }
    };
    new_run(project, Readers { in_python, ..Readers::new(printer) }.joined(project))
}

/// Creates a run with the short output. `is_terse` leaves most of ansible-runner's events out.
pub(crate) fn run_with_view(project: &Project, view: ShortView, is_terse: bool) -> EtcdRun {
    new_run(project, Readers { is_terse, ..Readers::new(Box::new(view)) }.joined(project))
}

/// The stdout callback, if ansible-core has to run it and can.
fn printer_in_python(project: &Project) -> Option<String> {
    foreign_printer(project).filter(|name| can_load(name))
}

/// The stdout callback, unless it is built in.
fn foreign_printer(project: &Project) -> Option<String> {
    let name = written_callback(project);
    (is_own(project, &name) || !PRINTERS.contains(&short(&name))).then_some(name)
}

/// The enabled callbacks that are not built in. The setting may have stdout callbacks, which have no effect there.
fn foreign_enabled(project: &Project) -> Vec<String> {
    let mut names = project.shared.settings.list("CALLBACKS_ENABLED");
    names.retain(|name| built_in(project, name).is_none() && !PRINTERS.contains(&short(name)));
    names
}

/// The callbacks that the settings name, and that only ansible-core can run.
pub(crate) fn configured_in_python(project: &Project) -> Vec<String> {
    foreign_printer(project).into_iter().chain(foreign_enabled(project)).collect()
}

fn built_in(project: &Project, name: &str) -> Option<Box<dyn EventSink>> {
    if is_own(project, name) {
        return None;
    }
    callbacks::configured(name, project.look.columns, &project.shared.settings)
}

fn is_own(project: &Project, name: &str) -> bool {
    project.shared.plugins.own.file("callback", name).is_some()
}

/// Whether a callback that is not built in can run. If not, this warns.
fn can_load(name: &str) -> bool {
    let has_python = quorate_vars::python().is_some();
    if !has_python {
        display::warning(&format!(
            "the callback `{name}` is not loaded: install ansible-core on this controller, or use one that `quorate doc -t callback -l` lists"
        ));
    }
    has_python
}

fn short(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

/// Switches to the live view if standard output is a terminal, and no other output is set.
pub fn start_live_view(project: &Project, run: &Run, shape: &CommonArgs, ansible: bool) {
    use std::io::IsTerminal as _;
    let settings = &project.shared.settings;
    // `dense` is Ansible's callback that redraws one line for each task
    let asked = matches!(stdout_callback(project).as_str(), "live" | "dense");
    let chosen =
        settings.source("DEFAULT_STDOUT_CALLBACK") != &quorate_playbook::settings::SettingSource::Default;
    let dumb = quorate_playbook::environment("TERM").is_none_or(|term| term.is_empty() || term == "dumb");
    let plain = shape.plain
        || dumb
        || is_under_runner(project)
        || project.output.verbosity > 0
        || !std::io::stdout().is_terminal();
    if plain || (!asked && (ansible || chosen)) {
        return;
    }
    let running = Arc::new(quorate_report::RunningSteps::default());
    run.running.set(running.clone()).ok();
    let id = run.journal.get().map(|journal| journal.id.clone());
    let diffs = project.shared.options.diff;
    let live = quorate_report::LiveView::new(project.look, project.output, diffs, id, running);
    *run.events.lock().unwrap_or_else(std::sync::PoisonError::into_inner) =
        Readers::new(Box::new(live)).joined(project);
}

/// Whether ansible-runner has started this command, and expects its events.
pub(crate) fn is_under_runner(project: &Project) -> bool {
    project.shared.settings.text("DEFAULT_STDOUT_CALLBACK") == quorate_report::runner::CALLBACK
}

/// The name of the stdout callback, without its collection.
pub(crate) fn stdout_callback(project: &Project) -> String {
    short(&written_callback(project)).to_owned()
}

/// ansible-runner moves the user's choice to another variable.
fn written_callback(project: &Project) -> String {
    if is_under_runner(project) {
        let usual =
            if quorate_playbook::environment("AD_HOC_COMMAND_ID").is_some() { "minimal" } else { "default" };
        quorate_playbook::environment("ORIGINAL_STDOUT_CALLBACK").unwrap_or_else(|| usual.to_owned())
    } else {
        project.shared.settings.text("DEFAULT_STDOUT_CALLBACK").to_owned()
    }
}

/// As [`run_with_output`], without any output of the run.
pub(crate) fn silent_run(project: &Project) -> EtcdRun {
    new_run(project, Box::new(|_| ()))
}

/// As [`run_with_output`], for ad-hoc commands, which print a block (or a line) for each host. With `tree`, the
/// result of each host is also written to a file in that directory.
pub(crate) fn minimal_run(project: &Project, one_line: bool, tree: Option<&str>) -> EtcdRun {
    let settings = &project.shared.settings;
    let is_chosen = settings.text("DEFAULT_STDOUT_CALLBACK") != "default";
    if !one_line && tree.is_none() && is_chosen && settings.flag("DEFAULT_LOAD_CALLBACK_PLUGINS") {
        return run_with_output(project);
    }

    let beside = Vec::from_iter(tree.map(|dir| callbacks::tree(dir.into())));
    new_run(project, Readers { beside, ..Readers::new(minimal_printer(project, one_line)) }.joined(project))
}

fn minimal_printer(project: &Project, one_line: bool) -> Box<dyn EventSink> {
    print_config_file(project);
    let helps = !project.shared.options.ansible_mode;
    Box::new(quorate_report::MinimalCallback::new(project.look, project.output, one_line, helps))
}

/// The readers that a command has chosen.
struct Readers {
    printer: Box<dyn EventSink>,
    /// The callback that prints in its place.
    in_python: Option<String>,
    beside: Vec<Box<dyn EventSink>>,
    is_terse: bool,
}

impl Readers {
    fn new(printer: Box<dyn EventSink>) -> Self {
        Readers { printer, in_python: None, beside: Vec::new(), is_terse: false }
    }

    /// One function for these, and for the callbacks of the project.
    fn joined(self, project: &Project) -> Box<dyn FnMut(Event) + Send> {
        let Readers { printer, in_python, mut beside, is_terse } = self;

        let names = project.shared.settings.list("CALLBACKS_ENABLED");
        beside.extend(names.iter().filter_map(|name| built_in(project, name)));
        let mut enabled = foreign_enabled(project);
        enabled.retain(|name| can_load(name));

        let mut first: Box<dyn EventSink> =
            Box::new(PythonCallbacks::new(project.shared.clone(), printer, in_python, enabled));
        if is_under_runner(project) {
            first = Box::new(RunnerEvents::new(first).terse(is_terse));
        }
        beside.insert(0, first);

        Box::new(move |event: Event| {
            let event = event.sanitize();
            for reader in &mut beside {
                reader.event(&event);
            }
        })
    }
}

/// Prints the path of the configuration file, as Ansible does with `-v`. Only the first call prints it.
fn print_config_file(project: &Project) {
    static PRINTED: std::sync::Once = std::sync::Once::new();
    let shared = &project.shared;
    if shared.options.ansible_mode && shared.options.verbosity > 0 {
        PRINTED.call_once(|| {
            if shared.options.verbosity > 1 {
                let called = std::env::args().next().unwrap_or_default();
                display::out(&about(called.rsplit('/').next().unwrap_or(&called), &shared.settings));
            }
            match &shared.settings.config_file {
                None => display::out("No config file found; using defaults"),
                Some(file) => display::out(&format!("Using {} as config file", file.display())),
            }
        });
    }
}
