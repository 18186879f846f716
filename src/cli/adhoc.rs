//! `quorate run` and `ansible`: one module on many hosts.

use super::common::{self, CommonArgs};
use super::error::CommandError;
use super::status;
use clap::Parser;
use quorate_playbook::playbook::{Play, TaskEntry};
use quorate_playbook::program::TagFilter;
use quorate_playbook::settings::PatternMismatch;
use quorate_report::display;
use quorate_run::{Playbook, Runner};
use quorate_value::{FileId, JsonStyle, Span, Str, Value, dict};
use std::path::Path;
use std::sync::Arc;

/// Run one module on many hosts.
#[derive(Debug, Parser)]
#[command(
    name = "quorate run",
    disable_version_flag = true,
    after_help = "Examples:\n  quorate run etcd -m ping\n  quorate run etcd -f 1 -b -a 'systemctl restart etcd'"
)]
struct Args {
    /// Hosts to run on, as a pattern
    #[arg(required_unless_present = "version", value_name = "PATTERN")]
    pattern: Option<String>,
    /// Module to run
    #[arg(short, long, value_name = "MODULE")]
    module_name: Option<String>,
    /// Arguments of the module
    #[arg(short, long, value_name = "ARGS", default_value = "", allow_hyphen_values = true)]
    args: String,
    /// Run in the background, for at most this many seconds
    #[arg(short = 'B', long, value_name = "SECONDS")]
    background: Option<u64>,
    /// Seconds between two polls of a background task
    #[arg(short = 'P', long, value_name = "SECONDS")]
    poll: Option<u64>,
    /// Print one line for each host
    #[arg(short, long)]
    one_line: bool,
    /// Write results to files in this directory
    #[arg(short, long, value_name = "DIR")]
    tree: Option<String>,
    /// Folder with the roles and group_vars to use
    #[arg(long, value_name = "DIR")]
    playbook_dir: Option<String>,
    /// List the hosts, without running anything
    #[arg(long)]
    list_hosts: bool,
    /// Maximum duration of the task, in seconds
    #[arg(long, value_name = "SECONDS", hide = true)]
    task_timeout: Option<u64>,
    /// Print the version
    #[arg(long)]
    version: bool,
    /// Let `debug` print secrets, such as the values of vaults. Logs and reports still mask them
    #[arg(long, help_heading = "Output")]
    show_secrets: bool,
    #[command(flatten)]
    shape: CommonArgs,
}

pub(super) fn command() -> clap::Command {
    <Args as clap::CommandFactory>::command()
}

/// Runs the command and returns its exit status.
pub fn main(args: &[String], ansible: bool) -> u8 {
    let name = if ansible { "ansible" } else { "quorate run" };
    let args = match super::parsed::<Args>(name, args, ansible) {
        Ok(args) => args,
        Err(status) => return status,
    };
    if args.version {
        return super::print_version(name);
    }
    match adhoc(&args, ansible) {
        Ok(code) => code,
        Err(cannot) => cannot.report(ansible),
    }
}

fn adhoc(args: &Args, ansible: bool) -> Result<u8, CommandError> {
    let pattern = args.pattern.clone().unwrap_or_default();
    let dir = args.playbook_dir.as_ref().map(|dir| Path::new(dir).join("adhoc.yml"));
    quorate_playbook::secrets::set_debug_shows(args.show_secrets);
    let mut project = common::project(&args.shape, dir.as_deref(), ansible, (&[], &[]))?;
    project.output.verbosity = project.shared.options.verbosity;
    let strict = !ansible && !args.shape.lenient;
    let only_localhost = ansible && common::only_localhost(&project, &pattern);
    let selected = {
        let inventory = project.shared.inventory();
        if strict {
            let never = |_: &str, _: &[String]| false;
            let mut diags =
                super::unknown_names::unknown_hosts(&project, "", std::slice::from_ref(&pattern), &never);
            diags.extend(super::unknown_names::unknown_hosts(&project, "-l: ", &args.shape.limit, &never));
            if !diags.is_empty() {
                let colour = project.look.colour;
                return Err(CommandError::from_diags(status::CANNOT_START, &diags, colour));
            }
        }
        let selection = inventory.select_within(&pattern, project.limit.as_ref());
        for warning in &selection.warnings {
            let text = warning.to_string();
            match project.shared.settings.mismatch(warning) {
                PatternMismatch::Refused => return Err(CommandError::start(text)),
                PatternMismatch::Silent => {}
                PatternMismatch::Warned => display::warning(&text),
            }
        }
        selection.hosts.iter().map(|id| inventory.host_name(*id).to_string()).collect::<Vec<_>>()
    };
    if args.list_hosts {
        display::out(&format!("  hosts ({}):", selected.len()));
        for host in &selected {
            display::out(&format!("    {host}"));
        }
        return Ok(status::DONE);
    }
    project.require_whole_inventory()?;
    if selected.is_empty()
        && strict
        && let Some(text) = common::without_inventory(&project)
    {
        return Err(CommandError::start(text));
    }
    if selected.is_empty() && strict {
        let why = match args.shape.limit.as_slice() {
            [] => format!("`{pattern}` matches no hosts"),
            limit => format!("no host is in both `{pattern}` and -l {}", limit.join(",")),
        };
        let diag = quorate_playbook::diag::Diag::error("E0302", why)
            .note("`quorate inventory --graph` shows all hosts and groups");
        return Err(CommandError::from_diag(&diag, project.look.colour));
    }
    if selected.is_empty() {
        if !only_localhost {
            display::warning("No hosts matched, nothing to do");
        }
        return Ok(status::DONE);
    }
    let module = args
        .module_name
        .clone()
        .unwrap_or_else(|| project.shared.settings.text("DEFAULT_MODULE_NAME").to_owned());
    if args.args.trim().is_empty()
        && matches!(
            module.as_str(),
            "command" | "shell" | "raw" | "script" | "ansible.builtin.command" | "ansible.builtin.shell"
        )
    {
        let text = if ansible {
            format!("No argument passed to {module} module")
        } else {
            "nothing to run: pass a command with -a, or a module with -m (`quorate doc -l` lists them)".into()
        };
        return Err(CommandError::usage(text));
    }
    let text: Arc<str> = format!("- {module}: {}\n", args.args).into();
    let file = FileId::register(Path::new(quorate_report::ADHOC), text.clone());
    let span = Span::new(file, 1, 3);
    let mut task = match parse_task(&module, &args.args, file, &project)? {
        Ok(task) => task,
        // ansible-core runs a task with an unknown module, and it fails on each host
        Err(diag) if ansible && diag.code == "E0140" => {
            let why = format!("Task failed: Cannot resolve '{module}' to an action or module.");
            display::out(&format!("[ERROR]: {why}\n"));
            let style = JsonStyle { indent: Some(4), ..JsonStyle::default() };
            for host in &selected {
                let result = style.write(&Value::dict(dict! { "changed" => false, "msg" => why.as_str() }));
                display::out(&format!("{host} | FAILED! => {result}"));
            }
            return Ok(2);
        }
        Err(diag) => {
            return Err(CommandError::from_diags(status::DOES_NOT_COMPILE, &[diag], project.look.colour));
        }
    };
    if strict {
        let mistakes = super::check::check_task(&project, &text, file);
        if !mistakes.is_empty() {
            return Err(CommandError::from_diags(status::DOES_NOT_COMPILE, &mistakes, project.look.colour));
        }
    }
    if let Some(seconds) = args.task_timeout {
        task.keywords.set(quorate_playbook::playbook::InheritedKeyword::Timeout, Value::from(seconds));
    }
    if let Some(seconds) = args.background {
        task.async_seconds = Some(Value::from(seconds));
        task.poll = Some(Value::from(args.poll.unwrap_or(15)));
    }
    let play = Play {
        name: Some(Str::new("Ansible Ad-Hoc")),
        gather_facts: Some(Value::Bool(false)),
        tasks: vec![TaskEntry::Task(Arc::new(task))],
        ..Play::of(
            span,
            dir.unwrap_or_else(|| project.shared.options.playbook_dir.join("adhoc.yml")),
            Value::from(pattern.as_str()),
        )
    };
    project
        .shared
        .written_play
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner)
        .insert("module", module.as_str());
    let runtime = common::runtime()?;
    let code = runtime.block_on(async {
        let run = common::minimal_run(&project, args.one_line, args.tree.as_deref());
        common::watch_interrupts(&run);
        let mut runner = Runner::new(run.clone(), TagFilter::default(), project.limit.clone(), None);
        let book = Playbook { path: "__adhoc_playbook__".into(), plays: vec![play] };
        let outcome = runner.playbook(&book).await;
        run.etcd.close().await;
        run.pool.close().await;
        if let Err(diag) = outcome {
            let text =
                if ansible { super::play::ansible_error(&diag) } else { diag.render(project.look.colour) };
            let status = if ansible && diag.is_of_the_language() { 4 } else { status::CANNOT_START };
            return Err(CommandError::rendered(status, text));
        }
        runner.finish();
        if run.is_interrupted() {
            return Ok(status::INTERRUPTED);
        }
        Ok(if run.etcd.guard.refused() && !ansible && runner.status() == 2 {
            status::REFUSED
        } else {
            runner.status()
        })
    });
    runtime.shutdown_timeout(std::time::Duration::from_millis(200));
    code
}

fn parse_task(
    module: &str,
    text: &str,
    file: FileId,
    project: &common::Project,
) -> Result<Result<quorate_playbook::playbook::Task, quorate_playbook::diag::Diag>, CommandError> {
    let trimmed = text.trim();
    let json = || quorate_value::from_json_str(trimmed).map(|value| value.trusted());
    let written = Value::Str(Str::written(text, Span::new(file, 1, 3)));
    let value = if !trimmed.starts_with('{') || trimmed.starts_with("{{") {
        written
    } else if matches!(quorate_playbook::playbook::short_name(module), "command" | "shell" | "raw" | "script")
    {
        // `{ cd /; ls; }` is a shell command
        json().ok().filter(|value| value.as_dict().is_some_and(|args| !args.is_empty())).unwrap_or(written)
    } else {
        json()
            .or_else(|_| quorate_yaml::parse(trimmed, file).map(|doc| doc.root.to_value()))
            .map_err(|e| CommandError::start(e.report()))?
    };
    Ok(project.shared.loader().adhoc(module, value, Span::new(file, 1, 3)))
}
