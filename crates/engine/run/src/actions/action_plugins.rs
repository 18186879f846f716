//! Runs action plug-ins of projects and collections in the controller's ansible-core, with `action_plugins.py`.
//!
//! In: a call with rendered arguments, and its variables as they are written. Out: the result of the plug-in.
//!
//! **Invariant:** the script has no connection. It requests each module, command and transfer, which runs here after the
//! guard has permitted it. A refusal or a lost host is the result of the task, even if the plug-in catches it.

use super::{ActionCall, ActionResult, PlayEffect, TaskFailure, files, remote};
use quorate_connect::ConnectionKind;
use quorate_playbook::playbook::short_name;
use quorate_report::Event;
use quorate_template::{Scope as _, Var};
use quorate_value::{Dict, Str, Value, dict, str_of};
use quorate_vars::{OwnAction, TaskScope, bridge, render};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout};
use tokio::sync::{Mutex, Semaphore};

/// The number of plug-ins that run at the same time.
const MAX_PROCESSES: usize = 10;

/// The processes of a run.
#[derive(Debug)]
pub(crate) struct Workers {
    idle: Mutex<Vec<Worker>>,
    slots: Semaphore,
}

impl Default for Workers {
    fn default() -> Self {
        Workers { idle: Mutex::default(), slots: Semaphore::new(MAX_PROCESSES) }
    }
}

#[derive(Debug)]
struct Worker {
    child: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
}

impl Drop for Worker {
    /// Also ends the plug-in, which runs in a child of the script.
    fn drop(&mut self) {
        use rustix::process::{Pid, Signal, kill_process_group};
        if let Some(group) = self.child.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            kill_process_group(group, Signal::TERM).ok();
        }
    }
}

impl Worker {
    fn start(python: &Path) -> io::Result<Self> {
        let mut child = tokio::process::Command::new(python)
            .args(["-c", &bridge::with_values(include_str!("action_plugins.py"))])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?;
        let (stdin, stdout) = child.stdin.take().zip(child.stdout.take()).ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Worker { child, stdin, stdout: BufReader::new(stdout) })
    }

    async fn exchange(&mut self, message: Dict) -> io::Result<Dict> {
        self.stdin.write_all((bridge::to_line(message) + "\n").as_bytes()).await?;
        let mut line = String::new();
        self.stdout.read_line(&mut line).await?;
        bridge::from_line(&line)
    }
}

/// The name of the action plug-in that runs a task.
pub(crate) fn of(call: &ActionCall<'_>) -> Option<String> {
    let (shared, action) = (&call.run.shared, &call.step.task.action);
    match shared.plugins.own.action(&action.written) {
        Some(OwnAction::Plugin(_)) => Some(action.written.as_str().to_owned()),
        None if call.module.contains('.') && !crate::compile::plugins::is_built_in(&action.name) => {
            shared.loader().paths().collections.action_plugin(&action.name)
        }
        _ => None,
    }
}

/// Whose plug-in runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// One of a project or a collection.
    Foreign,
    /// The original of a built-in action. Its modules are originals, too, and the guard has permitted the whole task.
    Original,
}

/// Runs a plug-in, and answers its requests.
pub(super) async fn run(call: &ActionCall<'_>, plugin: String, whose: Kind) -> ActionResult {
    // it may read the state of other hosts at any time, and cannot begin again
    if call.scope.view.as_ref().is_some_and(|view| view.before_others()) {
        return Err(TaskFailure::default());
    }
    let cannot = |why: &str| TaskFailure::action(format!("the action plug-in `{plugin}` cannot run: {why}"));
    let broken = |error: io::Error| cannot(&quorate_playbook::os::plain_io(&error));
    let python = bridge::python().ok_or_else(|| cannot("install ansible-core on this controller"))?;
    let workers = &call.run.action_plugins;
    let _slot = workers.slots.acquire().await;
    let idle = workers.idle.lock().await.pop();
    let mut worker = idle.map_or_else(|| Worker::start(&python), Ok).map_err(broken)?;
    let (mut message, mut stopped) = (task(call, &plugin), None);
    message.insert("is_original", whose == Kind::Original);
    let end = loop {
        let request = worker.exchange(message).await.map_err(broken)?;
        message = match request.get("do").and_then(Value::as_str) {
            None => break request,
            Some("evaluate") => evaluate(call.scope, &request),
            Some("decrypted") => {
                request
                    .get("text")
                    .and_then(Value::as_str)
                    .into_iter()
                    .for_each(quorate_playbook::secrets::register_file_text);
                dict! {"value" => Value::Null}
            }
            Some(_) if stopped.is_some() && !request.contains_key("tidies") => {
                dict! {"failed" => "the task has ended"}
            }
            Some(kind) => match on_host(call, kind, &request, whose).await {
                Ok((result, _)) => dict! {"value" => result},
                Err(failure) => {
                    let answer = dict! {"failed" => failure.result.get("msg").cloned()};
                    stopped.get_or_insert(failure);
                    answer
                }
            },
        };
    };
    workers.idle.lock().await.push(worker);
    let printed = end.get("printed").map(str_of).filter(|_| !call.no_log).unwrap_or_default();
    for line in printed.lines().filter(|line| !line.trim().is_empty()) {
        (call.emit)(match line.strip_prefix("[WARNING]: ") {
            Some(text) => Event::Warning(text.to_owned()),
            None => Event::Verbose(0, line.to_owned()),
        });
    }
    match (stopped, end.get("value").and_then(Value::as_dict)) {
        (Some(failure), _) => Err(failure),
        (None, Some(result)) => Ok((result.clone(), registered_variables(call, &end))),
        (None, None) => {
            let why = end.get("failed").map_or_else(|| format!("`{plugin}` returned no mapping"), str_of);
            let mut failure = TaskFailure::task(call.step, vec![(why, call.step.task.span)]);
            if let Some(Value::Dict(result)) = end.get("result") {
                failure.result.update(result);
            }
            Err(failure)
        }
    }
}

/// The effects of a plug-in's calls of `register_host_variables`.
fn registered_variables(call: &ActionCall<'_>, end: &Dict) -> Vec<PlayEffect> {
    let effect = |layer: &str| {
        let vars = end.get("registered")?.get(layer)?.as_dict()?.clone();
        let host = super::control::facts_host(call);
        Some(match layer {
            "CACHEABLE_FACT" => PlayEffect::Facts { host, facts: vars },
            "INCLUDE_VARS" => PlayEffect::Include { host, vars },
            "EPHEMERAL_FACT" => PlayEffect::Set { host, vars, cacheable: false },
            _ => PlayEffect::Set { host: call.host.clone(), vars, cacheable: false },
        })
    };
    ["CACHEABLE_FACT", "INCLUDE_VARS", "EPHEMERAL_FACT", "REGISTER_VARS"]
        .into_iter()
        .filter_map(effect)
        .collect()
}

/// The first message for a task.
fn task(call: &ActionCall<'_>, plugin: &str) -> Dict {
    let (shared, target) = (&call.run.shared, call.target);
    let path = |path: &PathBuf| Value::from(quorate_playbook::whole_folder(path).display().to_string());
    let (limit, poll) = call.async_.unwrap_or_default();
    let action = &call.step.task.action;
    let environment: Dict =
        call.environment.iter().map(|(name, value)| (name.as_str(), Value::from(value))).collect();
    let transport = match &target.kind {
        ConnectionKind::Local => "local",
        other => other.program().unwrap_or("ssh"),
    };
    dict! {
        "plugin" => plugin, "transport" => transport, "variables" => variables(call.scope),
        "collections" => bridge::collection_paths(&shared.options.playbook_dir, &shared.settings),
        "folders" => shared.plugins.own.folders_to_add(), "basedir" => path(&shared.playbook_dir()),
        "search_path" => render::search_path(call.scope).iter().map(path).collect::<Value>(),
        "role" => call.step.context.role.as_ref().map(|role| path(&role.role.path)),
        "vault" => bridge::vault_passwords(&shared.vault), "verbosity" => i64::from(shared.options.verbosity),
        "task" => dict! {
            "action" => if plugin == action.written.as_str() { plugin } else { action.name.as_str() },
            "name" => call.step.given_name(), "args" => call.args.clone(), "delegate_to" => call.delegated,
            "async_val" => limit, "poll" => poll,
            "environment" => Value::list([Value::dict(environment)]),
        },
        "context" => dict! {"remote_addr" => target.address.as_str(), "port" => target.port.map(i64::from)},
        "both" => dict! {
            "check_mode" => call.check, "diff" => call.diff, "no_log" => call.no_log, "connection" => transport,
            "remote_user" => target.user.as_deref(), "become" => call.become_.is_some(),
            "become_user" => call.become_.map(|it| it.user.as_str()), "become_method" => call.become_.map(|it| it.method.as_str()),
        },
    }
}

/// The variables of a task, without those that the script requests when they are read.
fn variables(scope: &TaskScope) -> Dict {
    let value = |name: &str| match scope.get(name)? {
        Var::Lazy(value) | Var::LazyIn(value, _) => decrypted(scope, &value),
        Var::Final(value) => Some(value.untrusted()),
        Var::Object(_) => None,
    };
    scope.names().iter().filter_map(|name| Some((&**name, value(name)?))).collect()
}

/// A value with the text of its vaults. `None` if the password of one is missing.
fn decrypted(scope: &TaskScope, value: &Value) -> Option<Value> {
    match value {
        Value::Vault(_) => render::value(scope, value).ok(),
        Value::List(items) => items.iter().map(|item| decrypted(scope, item)).collect(),
        Value::Dict(entries) => {
            let entries = entries.iter().map(|(key, item)| Some((key.clone(), decrypted(scope, item)?)));
            entries.collect::<Option<Dict>>().map(Value::dict)
        }
        other => Some(other.clone()),
    }
}

/// Evaluates an expression of the script about `hostvars`.
fn evaluate(scope: &TaskScope, request: &Dict) -> Dict {
    let scope = scope.fork().with("quorate_keys", request.get("keys").cloned().unwrap_or_default());
    let text = Str::from(request.get("expression").map_or_default(str_of)).trusted();
    match render::expression(&scope, &text) {
        Ok(value) => dict! {"value" => value},
        Err(error) => dict! {"failed" => error.to_string()},
    }
}

/// Runs a module or a transfer for a plug-in.
async fn on_host(task: &ActionCall<'_>, kind: &str, request: &Dict, whose: Kind) -> ActionResult {
    let flag = |name: &str| request.get(name).is_some_and(Value::is_truthy);
    let name = request.get("name").map_or_default(str_of);
    let mut args = request.get("args").and_then(Value::as_dict).cloned().unwrap_or_default();
    if let Some(module) = quorate_module::catalogue::find(&name).filter(|_| flag("ignores_unknown")) {
        let is_known =
            |key: &str| module.spec().all_params().any(|it| it.name == key || it.aliases.contains(&key));
        args.retain(|key, _| key.as_str().is_some_and(is_known));
    }
    if !matches!(kind, "put" | "fetch") && quorate_playbook::playbook::actions::is_command(short_name(&name))
    {
        super::stored_results::refuse_if_finished(task)?;
    }
    let call = &ActionCall {
        module: short_name(&name).to_owned(),
        module_as_written: name.clone(),
        args,
        check: flag("check"),
        diff: flag("diff"),
        become_: task.become_.filter(|_| flag("become")),
        async_: task.async_.filter(|_| flag("background")),
        pipelined: None,
        ..task.clone()
    };
    let permit = if whose == Kind::Original { None } else { super::permit(call).await? };
    let outcome = match kind {
        "put" => files::copy(call).await,
        "fetch" => files::fetch(call).await,
        _ => {
            let file = request.get("file").and_then(Value::as_str).map(PathBuf::from);
            let result = remote::module_from(call, &name, file, call.args.clone(), Vec::new()).await;
            result.map(|result| (result, Vec::new()))
        }
    };
    match permit {
        Some(permit) => permit.settle(call, outcome).await,
        None => outcome,
    }
}
