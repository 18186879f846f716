//! The task debugger: `debugger:`, `strategy: debug`, `ANSIBLE_ENABLE_TASK_DEBUGGER`.
//!
//! In: a step that has ended on a host, and the user's commands from standard input. Out: a [`DebuggerChoice`].
//!
//! Source: "Debugging tasks" of Ansible's documentation.

use super::Run;
use super::task::{TaskResult, registered};
use quorate_playbook::playbook::{InheritedKeyword, Task};
use quorate_playbook::program::Step;
use quorate_report::{Status, display};
use quorate_value::{Dict, Str, Value, dict, repr, str_of};
use quorate_vars::{PlayVars, TaskScope, render};
use std::sync::Arc;

/// The user's decision.
pub(super) enum DebuggerChoice {
    /// Keep the result and continue.
    Continue,
    /// Run this step, which the user may have changed.
    Redo(Arc<Step>),
    /// End the run.
    Quit,
}

const HELP: &str = "\nDocumented commands (type help <topic>):\n========================================\n\
    EOF  c  continue  h  help  p  pprint  q  quit  r  redo  u  update_task\n";

/// Whether any task of a play can start the debugger.
pub(super) fn possible(run: &Run, strategy: &str, program: &quorate_playbook::program::Program) -> bool {
    debugs_all_tasks(run, strategy)
        || program.iter().any(|slot| match &slot.node {
            quorate_playbook::program::SlotContent::Step(step) => {
                step.keywords.get(InheritedKeyword::Debugger).is_some()
            }
            _ => false,
        })
}

/// Whether failures of all tasks start the debugger.
pub(super) fn debugs_all_tasks(run: &Run, strategy: &str) -> bool {
    strategy.rsplit('.').next() == Some("debug") || run.shared.settings.flag("ENABLE_TASK_DEBUGGER")
}

/// Whether this result of a step starts the debugger.
pub(super) fn is_enabled_for(
    run: &Run,
    scope: &TaskScope,
    step: &Step,
    done: &TaskResult,
    debugs_all_tasks: bool,
) -> bool {
    let ignored = run.shared.settings.flag("TASK_DEBUGGER_IGNORE_ERRORS")
        && step
            .keywords
            .get(InheritedKeyword::IgnoreErrors)
            .is_some_and(|v| render::flag(scope, v).unwrap_or(false));
    let failed = done.status == Status::Failed && !ignored;
    let unreachable = done.status == Status::Unreachable;
    let word = step
        .keywords
        .get(InheritedKeyword::Debugger)
        .and_then(|v| render::value(scope, v).ok())
        .map(|v| str_of(&v));
    match word.as_deref() {
        Some("always") => true,
        Some("never") => false,
        Some("on_failed") => failed,
        Some("on_unreachable") => unreachable,
        Some("on_skipped") => done.status == Status::Skipped,
        _ => debugs_all_tasks && (failed || unreachable),
    }
}

/// Reads and runs the user's commands until one of them is a decision.
pub(super) fn prompt_for_decision(
    run: &Arc<Run>,
    play: &Arc<PlayVars>,
    host: &Arc<str>,
    step: &Arc<Step>,
    title: &str,
    done: &TaskResult,
) -> DebuggerChoice {
    let mut edited = step.clone();
    let mut args = step.task.action.args.clone();
    let mut vars = (*step.task.vars).clone();
    loop {
        display::prompt(&format!("[{host}] TASK: {title} (debug)> "));
        let mut line = String::new();
        if !matches!(std::io::stdin().read_line(&mut line), Ok(n) if n > 0) {
            return DebuggerChoice::Quit;
        }
        let line = line.trim();
        let (word, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
        match word {
            "" => {}
            "c" | "continue" => return DebuggerChoice::Continue,
            "q" | "quit" | "EOF" => return DebuggerChoice::Quit,
            "r" | "redo" => return DebuggerChoice::Redo(with_changes(step, args, vars)),
            "u" | "update_task" => edited = with_changes(step, args.clone(), vars.clone()),
            "h" | "help" | "?" => display::out(HELP),
            "p" | "pprint" => {
                let scope = TaskScope::new(&run.shared, play, host, Some(&edited));
                display::out(&expression_output(scope, &edited, &args, host, title, done, rest.trim()));
            }
            _ => {
                let scope = TaskScope::new(&run.shared, play, host, Some(&edited));
                if let Err(why) = assign(scope, &mut args, &mut vars, line) {
                    display::out(&why.to_string());
                }
            }
        }
    }
}

/// The step with other arguments and variables.
fn with_changes(step: &Step, args: Value, vars: Dict) -> Arc<Step> {
    let mut task: Task = (*step.task).clone();
    task.action.args = args;
    task.vars = Arc::new(vars);
    Arc::new(Step { task: Arc::new(task), ..step.clone() })
}

/// Python's message for an unknown name, as Ansible's debugger prints it.
fn name_error(word: &str) -> String {
    let name: String = word.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
    format!("***NameError:NameError(\"name '{name}' is not defined\")")
}

/// The output of `p EXPRESSION`.
fn expression_output(
    mut scope: TaskScope,
    step: &Step,
    args: &Value,
    host: &str,
    title: &str,
    done: &TaskResult,
    what: &str,
) -> String {
    match what {
        "task" => return format!("TASK: {title}"),
        "host" => return host.to_owned(),
        "result" => return format!("<{title} on {host}>"),
        _ => {}
    }
    let root: String = what.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
    let expression = match root.as_str() {
        "task_vars" => format!("vars{}", &what[root.len()..]),
        "task" | "host" | "result" => what.to_owned(),
        _ if root.starts_with(|c: char| c.is_alphabetic() || c == '_') => return name_error(&root),
        _ => what.to_owned(),
    };
    let result = Value::dict(registered(&done.result));
    let name = step.task.name.as_ref().map_or(Value::Null, |name| Value::from(name.as_str()));
    scope.locals.insert("host", dict! {"name" => host});
    scope.locals.insert("result", dict! {"_result" => result.clone(), "_return_data" => result});
    // arguments are shown as written, without rendering their templates
    scope.locals.insert(
        "task",
        dict! {"args" => args.untrusted(), "name" => name, "vars" => Value::dict((*step.task.vars).clone()).untrusted(), "action" => step.module()},
    );
    match render::expression(&scope, &Str::new(&expression).trusted()) {
        Ok(value) => repr(&value),
        Err(error) if error.is_undefined() => {
            let key = error.to_string();
            let key = key.rsplit("attribute ").next().unwrap_or_default().trim_end_matches('.').to_owned();
            format!("***KeyError:KeyError({key})")
        }
        Err(error) => format!("***{error}"),
    }
}

/// Why a line is no assignment, as Ansible's debugger prints it.
#[derive(Debug, thiserror::Error)]
enum AssignError {
    /// The line, which begins with an unknown name.
    #[error("{}", name_error(.0))]
    Name(String),
    #[error("***SyntaxError:SyntaxError('invalid syntax')")]
    Syntax,
    #[error("***{0}")]
    Expression(#[from] quorate_template::Error),
}

/// Runs `task.args["name"] = expression` or `task_vars["name"] = expression`.
fn assign(scope: TaskScope, args: &mut Value, vars: &mut Dict, line: &str) -> Result<(), AssignError> {
    let (is_argument, rest) = if let Some(rest) = line.strip_prefix("task.args") {
        (true, rest)
    } else if let Some(rest) = line.strip_prefix("task_vars") {
        (false, rest)
    } else {
        return Err(AssignError::Name(line.to_owned()));
    };
    let rest = rest.trim_start().strip_prefix('[').ok_or(AssignError::Syntax)?;
    let quote = rest.chars().next().filter(|c| matches!(c, '\'' | '"')).ok_or(AssignError::Syntax)?;
    let (key, rest) = rest[1..].split_once(quote).ok_or(AssignError::Syntax)?;
    let rest = rest.trim_start().strip_prefix(']').ok_or(AssignError::Syntax)?.trim_start();
    let written = rest.strip_prefix('=').ok_or(AssignError::Syntax)?.trim();
    let value = render::expression(&scope, &Str::new(written).trusted())?;
    // a user at this prompt may write templates
    let value = value.trusted();
    if is_argument {
        if !matches!(args, Value::Dict(_)) {
            *args = Value::dict(Dict::new());
        }
        if let Value::Dict(entries) = args {
            Arc::make_mut(entries).insert(key, value);
        }
    } else {
        vars.insert(key, value);
    }
    Ok(())
}
