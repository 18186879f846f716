//! Runs modules on hosts; also actions that consist mainly of a module or a command: `raw`, `reboot`, `gather_facts`.

use super::{ActionCall, ActionResult, stored_results};
use crate::compile::plugins::uses_ansible_libraries;
use crate::task::{TaskFailure, connection_failure};
use quorate_connect::{Blob, JobError, Link};
use quorate_module::newer;
use quorate_playbook::playbook::number;
use quorate_playbook::settings::release::{Change, Release};
use quorate_protocol::{AsyncSpec, Job, hex};
use quorate_system::clock;
use quorate_value::quote::shell_always;
use quorate_value::{Dict, Str, Value, dict, str_of};
use quorate_vars::{OwnAction, bridge, render};
use std::borrow::Cow;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The connection to the helper for this call.
pub(super) async fn link(call: &ActionCall<'_>) -> Result<Arc<Link>, TaskFailure> {
    call.run.pool.end_other_users(call.target, call.become_).await;
    call.run.pool.link(call.target, call.become_).await.map_err(|error| connection_failure(call.step, &error))
}

/// The failure of a task whose helper did not answer.
pub(super) fn run_failure(call: &ActionCall<'_>, error: JobError) -> TaskFailure {
    match error {
        JobError::Lost(error) => connection_failure(call.step, &error),
        JobError::TimedOut(limit) => {
            TaskFailure::action(format!("timed out after {} seconds", limit.as_secs()))
        }
    }
}

fn job(call: &ActionCall<'_>, name: &str, args: Dict) -> Job {
    job_at(call, call.target, name, args)
}

fn job_at(call: &ActionCall<'_>, target: &quorate_connect::Target, name: &str, args: Dict) -> Job {
    // with a local connection, relative paths start at the folder of the playbook
    let local = target.kind == quorate_connect::ConnectionKind::Local;
    let for_journal = name == "ansible.builtin.copy" && super::files::diff_only_for_journal(call, &args);
    Job {
        cwd: local.then(|| call.run.shared.playbook_dir().display().to_string()),
        module: name.to_owned(),
        args,
        check: call.check,
        tmp: target.remote_tmp.clone(),
        diff: call.diff || for_journal,
        largest_diff: for_journal.then_some(quorate_journal::changes::LARGEST).or_else(|| {
            call.run.shared.settings.number("MAX_FILE_SIZE_FOR_DIFF").and_then(|it| it.try_into().ok())
        }),
        environment: call.environment.clone(),
        no_log: call.no_log,
        verbosity: call.run.shared.options.verbosity,
        ..Job::default()
    }
}

/// Runs a module of the helper at once, without check mode: for modules that only read, or that handle check mode
/// themselves.
pub async fn module_now(call: &ActionCall<'_>, name: &str, args: Dict) -> Result<Dict, TaskFailure> {
    let job = Job { check: false, ..job(call, name, args) };
    link(call).await?.run(job, Vec::new(), None).await.map_err(|e| run_failure(call, e))
}

/// Runs a module on the host, also in the background (`async`).
pub async fn module(
    call: &ActionCall<'_>,
    name: &str,
    args: Dict,
    blobs: Vec<Blob>,
) -> Result<Dict, TaskFailure> {
    module_from(call, name, own_module(call, name), args, blobs).await
}

/// The same, with the file of the module if the built-in one must not run.
pub(super) async fn module_from(
    call: &ActionCall<'_>,
    name: &str,
    own: Option<std::path::PathBuf>,
    args: Dict,
    blobs: Vec<Blob>,
) -> Result<Dict, TaskFailure> {
    let is_foreign = own.is_some() || needs_installed_module(call, name, &args);
    let url = url_with_login(name, &args);
    let changes = changes_of_module(name).iter().filter(|(change, _)| {
        let applies = *change != Change::DirectoryMode || args.contains_key("directory_mode");
        applies && !is_foreign && call.scope.is_concerned(*change)
    });
    let changes: Vec<_> = changes.collect();
    let mut args = args;
    for (change, parameter) in &changes {
        args.insert(*parameter, call.scope.follows(*change));
    }
    let mut result = run_module(call, name, own, is_foreign, args, blobs).await?;
    let differs = if changes.is_empty() { None } else { result.remove(newer::DIFFERS) };
    let differs = differs.as_ref().and_then(Value::as_str);
    if let Some((change, _)) = changes.iter().find(|(_, parameter)| Some(*parameter) == differs) {
        call.scope.warn_of(*change, call.step.task.span);
    }
    mask_secrets(&mut result, url.as_deref());
    remove_internals(&mut result, is_foreign);
    quorate_module::add_lines(&mut result);
    Ok(result)
}

/// Whether only the module of the controller's ansible-core can run a task: Quorate has none, or its own lacks an argument.
fn needs_installed_module(call: &ActionCall<'_>, name: &str, args: &Dict) -> bool {
    let Some(native) = quorate_module::catalogue::find(name) else { return true };
    call.run.shared.plugins.takes_over(native.spec(), args)
}

/// What a built-in module does differently in other releases of ansible-core, each with the parameter that selects it.
fn changes_of_module(module: &str) -> &'static [(Change, &'static str)] {
    const NEWER: &str = newer::PARAM.name;
    const OLDER: &str = newer::OLDER.name;
    match quorate_playbook::playbook::short_name(module) {
        "copy" => &[(Change::DirectoryMode, NEWER), (Change::KeptAttributes, OLDER)],
        "git" => &[(Change::LocalCommits, NEWER)],
        "lineinfile" | "replace" => &[(Change::LineEnds, NEWER)],
        _ => &[],
    }
}

/// The URL from which a module downloads, if it may have a password.
fn url_with_login(module: &str, args: &Dict) -> Option<String> {
    let parameter = match quorate_playbook::playbook::short_name(module) {
        "apt" => "deb",
        "apt_key" | "get_url" | "uri" => "url",
        "rpm_key" => "key",
        "unarchive" => "src",
        _ => return None,
    };
    args.get(parameter)?.as_str().filter(|url| url.contains('@')).map(str::to_owned)
}

/// Masks the password of the module's URL in its result, and the secrets that a module of ansible-core 2.22 names there.
fn mask_secrets(result: &mut Dict, url: Option<&str>) {
    let mut short = Vec::new();
    if let Some(secrets) = result.remove("_ansible_new_secrets") {
        quorate_playbook::secrets::of_host(|| short = bridge::register_secrets(&secrets));
    }
    if url.is_none() && short.is_empty() {
        return;
    }
    let without_login = |text: &Str| match url.map(|url| quorate_playbook::secrets::without_login(text, url))
    {
        Some(Cow::Owned(masked)) if text.is_secret() => Str::from(masked).secret(),
        Some(Cow::Owned(masked)) => Str::from(masked),
        _ => text.clone(),
    };
    let masked = |value: &Value| bridge::without_secrets(&value.map_text(&without_login), &short);
    *result = result.iter().map(|(key, value)| (key.clone(), masked(value))).collect();
}

/// Removes entries from a module's result that only the controller may set: those that control the output, and new
/// hosts and groups. From modules that are not part of Quorate (`foreign`), also the facts about the interpreter.
/// ansible-core removes the same entries.
fn remove_internals(result: &mut Dict, foreign: bool) {
    let is_internal = |name: &str| {
        (name.starts_with("_ansible_") && name != quorate_module::FAILURE_KIND)
            || matches!(name, "add_host" | "add_group")
    };
    let mut warnings = Vec::new();
    result.retain(|key, value| {
        let internal = key.as_str().is_some_and(is_internal);
        if internal {
            let text = format!(
                "Removed unexpected internal key in module return: {} = {}",
                key.json_text(),
                str_of(value)
            );
            warnings.push(Value::from(text));
        }
        !internal
    });
    if foreign && let Some(Value::Dict(facts)) = result.get("ansible_facts") {
        let is_discovered =
            |name: &str| name.strip_prefix("ansible_").unwrap_or(name).starts_with("discovered_interpreter_");
        let mut facts = Dict::clone(facts);
        facts.retain(|key, _| !key.as_str().is_some_and(is_discovered));
        result.insert("ansible_facts", facts);
    }
    if !warnings.is_empty() {
        if let Some(Value::List(own)) = result.get("warnings") {
            warnings.extend(own.iter().cloned());
        }
        result.insert("warnings", Value::list(warnings));
    }
}

async fn run_module(
    call: &ActionCall<'_>,
    name: &str,
    own: Option<std::path::PathBuf>,
    is_foreign: bool,
    args: Dict,
    blobs: Vec<Blob>,
) -> Result<Dict, TaskFailure> {
    let short = quorate_playbook::playbook::short_name(name);
    let (mut job, mut blobs) = (job(call, name, args), blobs);
    job.watch = call.run.supervisor.watch(call);
    match short {
        _ if is_foreign || short == "pip" => job.python = interpreter(call, "python")?,
        // facts need no Python, and the variable may depend on them
        "setup" => job.python = interpreter(call, "python").unwrap_or_default(),
        "shell" if job.args.get("executable").is_none_or(Value::is_null) => {
            let configured = || call.run.shared.settings.text("DEFAULT_EXECUTABLE").to_owned();
            let shell = host_variable(call, "ansible_shell_executable")?.unwrap_or_else(configured);
            if shell != "/bin/sh" && !shell.is_empty() && !shell.contains(' ') {
                job.args.insert("executable", shell);
            }
        }
        _ => {}
    }
    let async_dir = (call.async_.is_some() || short == "async_status")
        .then(|| async_dir(call))
        .transpose()?
        .unwrap_or_default();
    if short == "async_status" && !job.args.contains_key("_async_dir") {
        job.args.insert("_async_dir", &async_dir);
    }
    // the arguments were rendered without other hosts' state: begin again
    if call.scope.view.as_ref().is_some_and(|view| view.needs_others()) {
        return Err(TaskFailure::default());
    }
    let names = stored_results::names(call, &job);
    if is_foreign {
        let found = match own {
            Some(path) => Some(foreign(call, short, &path).await?),
            None => super::python_modules::pack_installed(call, name)
                .await?
                .map(|payload| program(short, payload.as_bytes())),
        };
        let Some((program, blob)) = found else {
            let mut failure = TaskFailure::action(format!("Quorate does not have the module {short}."));
            failure.help = Some(
                "use a module that `quorate doc -l` lists, or skip the task with `when`; to run the module itself, install ansible-core and its collection on this controller, and Python on the host"
                    .into(),
            );
            return Err(failure);
        };
        let given = std::mem::replace(&mut job.args, program);
        job.args.insert("_arguments", given);
        job.args.insert("_version", call.run.shared.settings.release.unwrap_or(Release::USUAL).full());
        job.module = "quorate_foreign".into();
        blobs.push(blob);
    }
    call.run.emit(quorate_report::Event::Verbose(
        3,
        format!(
            "<{}> EXEC /bin/sh -c '{}'",
            call.target.address,
            quorate_connect::shown_command(call.become_, name)
        ),
    ));
    job.keep = stored_results::request(call, names.clone());
    let detached = call.async_.filter(|_| !call.check && call.module != "async_status");
    if let (Some(pipelined), None) = (call.pipelined, detached) {
        // Another program's result may set facts or mean a failure, and later tasks may read the controller's files.
        if is_foreign || call.target.kind == quorate_connect::ConnectionKind::Local {
            pipelined.forbid_next();
        }
        let link = if pipelined.is_own_turn() {
            link(call).await?
        } else {
            // no new connection before the task's turn
            let Some(link) = call.run.pool.ready(call.target, call.become_) else {
                pipelined.defer();
                return Err(TaskFailure::default());
            };
            link
        };
        if let Some(result) = stored_results::earlier_result(call, &link, names.as_ref()).await? {
            return Ok(result);
        }
        return match pipelined.run(call.run, &link, job, blobs).await {
            Some(result) => result.map_err(|e| run_failure(call, e)),
            None => Err(TaskFailure::default()),
        };
    }
    let link = link(call).await?;
    let Some((limit, poll)) = detached else {
        return link.run(job, blobs, None).await.map_err(|e| run_failure(call, e));
    };
    let mut jid = format!("j{}.{}", rand_digits(), std::process::id());
    job.async_ = Some(AsyncSpec { jid: jid.clone(), limit, dir: Some(async_dir.clone()) });
    // each status replaces the one before on the host, so a resumed run continues with the last one
    let keep = job.keep.clone();
    let mut started = match stored_results::earlier_result(call, &link, names.as_ref()).await? {
        Some(status) if status.get("finished").is_some_and(Value::is_truthy) => return Ok(status),
        Some(status) => {
            jid = status.get("ansible_job_id").map_or_default(str_of);
            status
        }
        None => link.run(job, blobs, None).await.map_err(|e| run_failure(call, e))?,
    };
    if started.get("failed").is_some_and(Value::is_truthy) || poll == 0 {
        started.insert("changed", true);
        return Ok(started);
    }
    let deadline = clock::deadline(Duration::from_secs(limit.saturating_add(poll)));
    let pause = clock::whole_pause(poll.max(1) as f64)
        .map_err(|why| TaskFailure::task(call.step, vec![(why.to_string(), call.step.task.span)]))?;
    let report = |what: &str, more: &str| {
        let host = call.host;
        call.run.emit(quorate_report::Event::Verbose(0, format!("ASYNC {what} on {host}: jid={jid}{more}")));
    };
    loop {
        tokio::time::sleep(pause).await;
        let status = Job {
            check: false,
            keep: keep.clone(),
            ..self::job(
                call,
                "ansible.builtin.async_status",
                dict! {"jid" => &jid, "_async_dir" => &async_dir},
            )
        };
        match link.run(status, Vec::new(), None).await {
            Ok(result) if result.get("finished").is_some_and(Value::is_truthy) => {
                let cleanup = Job {
                    check: false,
                    ..self::job(
                        call,
                        "ansible.builtin.async_status",
                        dict! {"jid" => &jid, "_async_dir" => &async_dir, "mode" => "cleanup"},
                    )
                };
                link.run(cleanup, Vec::new(), None).await.ok();
                let failed = result.get("failed").is_some_and(Value::is_truthy)
                    || result.get("rc").and_then(Value::as_int).is_some_and(|rc| rc != 0);
                report(if failed { "FAILED" } else { "OK" }, "");
                return Ok(result);
            }
            Ok(_) => report("POLL", " started=True finished=False"),
            Err(error) if Instant::now() > deadline => return Err(run_failure(call, error)),
            Err(_) => {}
        }
        if Instant::now() > deadline {
            report("FAILED", "");
            let mut failure = TaskFailure::action(format!(
                "async task did not complete within the requested time - {limit}s"
            ));
            failure.result.insert("ansible_job_id", &jid);
            return Err(failure);
        }
    }
}

/// Runs a module of the helper on a machine that may not be that of the call.
pub(super) async fn module_at(
    call: &ActionCall<'_>,
    target: &quorate_connect::Target,
    become_: Option<&quorate_connect::Become>,
    name: &str,
    args: Dict,
) -> Result<Dict, TaskFailure> {
    let link =
        call.run.pool.link(target, become_).await.map_err(|error| connection_failure(call.step, &error))?;
    let job = job_at(call, target, name, args);
    link.run(job, Vec::new(), None).await.map_err(|error| run_failure(call, error))
}

/// `shutdown`: starts it, and does not wait.
pub(super) async fn shutdown(call: &ActionCall<'_>) -> ActionResult {
    if call.target.kind == quorate_connect::ConnectionKind::Local {
        let mut failure =
            TaskFailure::action("Running shutdown with local connection would shutdown the control node.");
        failure.result.insert("elapsed", 0i64);
        failure.result.insert("shutdown", false);
        return Err(failure);
    }
    let known = ["delay", "msg", "search_paths"];
    if let Some(name) =
        call.args.keys().map(|key| key.json_text().into_owned()).find(|it| !known.contains(&it.as_str()))
    {
        return Err(TaskFailure::action(format!("Invalid options for community.general.shutdown: {name}")));
    }
    if call.check {
        return Ok((dict! {"changed" => true, "elapsed" => 0i64, "shutdown" => true}, Vec::new()));
    }
    let minutes = (call.args.get("delay").and_then(number).unwrap_or(0.0) / 60.0) as i64;
    let message = call
        .args
        .get("msg")
        .filter(|v| v.is_truthy())
        .map_or_else(|| "Shut down initiated by Ansible".to_owned(), str_of);
    let paths: Vec<String> = match call.args.get("search_paths").and_then(Value::as_list) {
        Some(paths) => paths.iter().map(str_of).collect(),
        None => ["/sbin", "/usr/sbin", "/usr/local/sbin"].map(str::to_owned).to_vec(),
    };
    let when = if minutes > 0 { format!("+{minutes}") } else { "now".into() };
    let line = format!(
        "PATH=\"$PATH:{}\"; command -v shutdown >/dev/null || exit 127; shutdown -h {when} {}",
        paths.join(":"),
        quoted_message(&message)
    );
    let command = format!("shutdown -h {when} \"{message}\"");
    match run_line(call, &line).await {
        Ok(output) if output.rc == 127 => {
            return Err(TaskFailure::action(format!(
                "Could not find command \"shutdown\" in search paths: {}",
                paths.join(", ")
            )));
        }
        Ok(output) if output.rc != 0 && output.rc != 255 && output.rc != 143 => {
            let mut failure = TaskFailure::action(format!(
                "Shutdown command failed, error was: {}",
                format!("{} {}", output.stdout.trim(), output.stderr.trim()).trim()
            ));
            failure.result.insert("shutdown", false);
            return Err(failure);
        }
        // the shutdown may close the connection
        Ok(_) | Err(_) => {}
    }
    Ok((dict! {"changed" => true, "shutdown" => true, "shutdown_command" => command}, Vec::new()))
}

/// The project's own file for the module of a task, or for the module that its action has chosen.
fn own_module(call: &ActionCall<'_>, name: &str) -> Option<std::path::PathBuf> {
    let own = &call.run.shared.plugins.own;
    if matches!(call.module.as_str(), "gather_facts" | "package" | "service") {
        return own.file("module", name.rsplit('.').next()?);
    }
    let OwnAction::Module(file) = own.action(&call.step.task.action.written)? else { return None };
    Some(file)
}

/// Prepares a module file for the helper: arguments and content. Modules that use Ansible's libraries are packed by
/// ansible-core first.
async fn foreign(
    call: &ActionCall<'_>,
    name: &str,
    path: &std::path::Path,
) -> Result<(Dict, Blob), TaskFailure> {
    let bytes = std::fs::read(path).map_err(|e| {
        TaskFailure::action(format!(
            "could not read {}: {}",
            path.display(),
            quorate_playbook::os::plain_io(&e)
        ))
    })?;
    let packed = match std::str::from_utf8(&bytes) {
        Ok(text) if uses_ansible_libraries(text) => {
            super::python_modules::pack_file(call, name, path).await?
        }
        _ => None,
    };
    if let Some(payload) = packed {
        return Ok(program(name, payload.as_bytes()));
    }
    if std::str::from_utf8(&bytes).is_ok_and(uses_ansible_libraries) {
        let mut failure = TaskFailure::action(format!(
            "the module {name} ({}) is written in Python with Ansible's libraries, which Quorate does not copy to hosts",
            path.display()
        ));
        failure.help = Some(
            "install ansible-core on this controller, which packs such modules, or rewrite the module as a standalone program: a shebang line, arguments from a file, a result in JSON on standard output"
                .into(),
        );
        return Err(failure);
    }
    Ok(program(name, &with_interpreter(call, bytes)?))
}

/// A variable of the host on which the task runs, rendered.
fn host_variable(call: &ActionCall<'_>, name: &str) -> Result<Option<String>, TaskFailure> {
    let of_delegate = call.delegated.map(|host| call.scope.of_delegate(host));
    let scope = of_delegate.as_ref().unwrap_or(call.scope);
    let Some(raw) = scope.locals.get(name).cloned().or_else(|| scope.lookup(name)) else { return Ok(None) };
    let value = render::value(scope, &raw).map_err(|e| {
        let text = format!("Error while resolving value for '{name}': {e}");
        TaskFailure::task(call.step, vec![(text, call.step.task.span)]).because(&e)
    })?;
    Ok((!matches!(value, Value::Null | Value::Omit)).then(|| str_of(&value)))
}

/// The directory on the host for the results of background tasks.
fn async_dir(call: &ActionCall<'_>) -> Result<String, TaskFailure> {
    let configured = || call.run.shared.settings.text("ASYNC_DIR").to_owned();
    Ok(host_variable(call, "ansible_async_dir")?.unwrap_or_else(configured))
}

/// The interpreter that is set for a language. `None` if the host chooses it.
fn interpreter(call: &ActionCall<'_>, language: &str) -> Result<Option<String>, TaskFailure> {
    let configured = call.run.shared.settings.some("INTERPRETER_PYTHON").filter(|_| language == "python");
    let line =
        host_variable(call, &format!("ansible_{language}_interpreter"))?.or(configured.map(str::to_owned));
    Ok(line.filter(|line| !line.is_empty() && line != "auto" && !line.starts_with("auto_")))
}

/// A script with the host's interpreter in its first line.
fn with_interpreter(call: &ActionCall<'_>, mut bytes: Vec<u8>) -> Result<Vec<u8>, TaskFailure> {
    if let Ok(text) = std::str::from_utf8(&bytes) {
        // `ansible_bash_interpreter` replaces the program of the first line
        if let Some(line) = text.lines().next().filter(|line| line.starts_with("#!")) {
            let words: Vec<&str> = line[2..].split_whitespace().collect();
            let base = |word: &str| word.rsplit('/').next().unwrap_or(word).to_owned();
            let (program, rest) = match words.as_slice() {
                [env, program, rest @ ..] if base(env) == "env" => (base(program), rest),
                [program, rest @ ..] => (base(program), rest),
                [] => (String::new(), &[][..]),
            };
            let family = if program.starts_with("python") { "python" } else { program.as_str() };
            if let Some(wanted) = interpreter(call, family)? {
                let mut first = format!("#!{wanted}");
                for word in rest {
                    first.push_str(&format!(" {word}"));
                }
                bytes = format!("{first}{}", &text[line.len()..]).into_bytes();
            }
        }
    }
    Ok(bytes)
}

/// The arguments and the content with which the helper runs a program as a module.
fn program(name: &str, bytes: &[u8]) -> (Dict, Blob) {
    let hash = quorate_protocol::hash_of(bytes);
    let blob = Blob { hash, source: quorate_connect::BlobSource::Bytes(bytes.to_vec().into()) };
    (dict! {"_content" => hex(&hash), "_name" => name}, blob)
}

fn rand_digits() -> u64 {
    use std::hash::{BuildHasher as _, Hasher as _};
    std::collections::hash_map::RandomState::new().build_hasher().finish() % 1_000_000_000_000
}

/// `raw`: runs a command over the connection, without the helper.
pub(super) async fn raw(call: &ActionCall<'_>) -> ActionResult {
    let command = call.args.get("_raw_params").map_or_default(str_of);
    let executable = call.args.get("executable").filter(|v| v.is_truthy()).map(str_of);
    if call.check {
        return Ok((dict! {"changed" => false, "skipped" => true}, Vec::new()));
    }
    stored_results::refuse_if_finished(call)?;
    let mut line = String::new();
    for (key, value) in &call.environment {
        line.push_str(&format!("{key}={} ", shell_always(value)));
    }
    let line = if line.is_empty() { command } else { format!("{line}sh -c {}", shell_always(&command)) };
    let line = if call.target.kind == quorate_connect::ConnectionKind::Local {
        let folder = call.run.shared.playbook_dir().display().to_string();
        format!("cd {} 2>/dev/null; {line}", shell_always(&folder))
    } else {
        line
    };
    let output = call
        .run
        .pool
        .raw(call.target, call.become_, &line, executable.as_deref())
        .await
        .map_err(|error| connection_failure(call.step, &error))?;
    let mut result = dict! {
        "changed" => true, "rc" => output.rc, "stdout" => output.stdout.replace("\r\n", "\n"), "stderr" => output.stderr.replace("\r\n", "\n"),
    };
    if output.rc != 0 {
        result.insert("msg", "non-zero return code");
        result.insert("failed", true);
    }
    Ok((result, Vec::new()))
}

/// The message for `shutdown`, which would read one that begins with `-` as an option.
fn quoted_message(message: &str) -> String {
    let quoted = shell_always(message);
    if message.starts_with('-') { format!("-- {quoted}") } else { quoted }
}

/// `gather_facts`: runs the `setup` module.
pub(super) async fn gather_facts(call: &ActionCall<'_>) -> ActionResult {
    let mut args = call.args.clone();
    args.remove("parallel");
    let result = module(call, "ansible.builtin.setup", args, Vec::new()).await?;
    Ok((result, Vec::new()))
}

/// A fact that was gathered before, of the host on which the task runs: with `delegate_to`, that is another one.
fn fact(call: &ActionCall<'_>, name: &str) -> Result<Option<String>, TaskFailure> {
    let host = call.delegated.unwrap_or(call.host);
    let view = call.scope.view.as_ref();
    if host != call.host.as_ref() && view.is_some_and(|view| view.before_others()) {
        // begin again when the other host has ended the earlier tasks
        return Err(TaskFailure::default());
    }
    let vars = call.run.shared.host(host);
    let vars = vars.read().unwrap_or_else(std::sync::PoisonError::into_inner);
    Ok(vars.at(view.and_then(|view| view.at())).facts.get(name).map(str_of))
}

/// The module for a package manager. `None` if the name is not that of a package manager: it may come from a host, which
/// must not choose any other module.
fn package_module(manager: &str) -> Option<&'static str> {
    let known = match quorate_playbook::playbook::short_name(manager) {
        "apt" => "ansible.builtin.apt",
        "dnf" | "dnf5" | "yum" => "ansible.builtin.dnf",
        "pip" => "ansible.builtin.pip",
        "apk" | "community.general.apk" => "community.general.apk",
        "rhel_rpm_ostree" | "ansible.posix.rhel_rpm_ostree" => "ansible.posix.rhel_rpm_ostree",
        _ => return None,
    };
    Some(known)
}

/// `package`: runs the module for the host's package manager.
pub(crate) async fn package(call: &ActionCall<'_>) -> ActionResult {
    let mut args = call.args.clone();
    let wanted = args.remove("use").map(|v| str_of(&v)).filter(|v| v != "auto");
    let known = match choice(call, wanted, "ansible_package_use")? {
        Some(manager) => Some(manager),
        None => fact(call, "pkg_mgr")?,
    };
    let manager = if let Some(manager) = known {
        manager
    } else {
        call.run_alone()?;
        let setup = dict! {"gather_subset" => Value::list([Value::from("!all"), Value::from("!min"), Value::from("pkg_mgr")]), "filter" => "ansible_pkg_mgr"};
        let facts = module(call, "ansible.builtin.setup", setup, Vec::new()).await?;
        facts
            .get("ansible_facts")
            .and_then(|f| f.get("ansible_pkg_mgr").cloned())
            .map_or_default(|v| str_of(&v))
    };
    let Some(name) = package_module(&manager) else {
        let message = format!("Could not find a matching action for the \"{manager}\" package manager.");
        return Err(super::files::invalid(call, &message));
    };
    let result = module(call, name, args, Vec::new()).await?;
    Ok((result, Vec::new()))
}

/// The parameter `use`, or else the choice that a variable makes. Variables of the task's host do not apply to the host
/// to which the task is delegated.
fn choice(call: &ActionCall<'_>, given: Option<String>, name: &str) -> Result<Option<String>, TaskFailure> {
    if given.is_some() {
        return Ok(given);
    }
    let written = match call.delegated {
        Some(_) => call.step.task.vars.get(name).cloned(),
        None => call.scope.lookup(name),
    };
    let Some(written) = written else { return Ok(None) };
    let value = render::value(call.scope, &written).map_err(|error| {
        let context = format!("Error while resolving value for '{name}': ");
        TaskFailure::template(call.step, &context, &error, call.step.task.span)
    })?;
    Ok(Some(str_of(&value)).filter(|text| !text.is_empty() && text != "auto"))
}

/// `service`: runs the `systemd` module if the host uses systemd, otherwise the module `service`.
pub async fn service(call: &ActionCall<'_>) -> ActionResult {
    let mut args = call.args.clone();
    let wanted = args.get("use").map(str_of).filter(|v| v != "auto" && !v.is_empty());
    let manager = match choice(call, wanted, "ansible_service_mgr_use")? {
        Some(manager) => Some(manager),
        None => fact(call, "service_mgr")?,
    };
    if manager.as_deref() == Some("systemd") {
        args.remove("use");
        for unused in ["pattern", "runlevel", "sleep", "arguments", "args"] {
            if args.remove(unused).is_some() {
                call.run_alone()?;
                let text = format!("Ignoring \"{unused}\" as it is not used in \"systemd\"");
                call.run.emit(quorate_report::Event::Warning(text));
            }
        }
        let result = module(call, "ansible.builtin.systemd", args, Vec::new()).await?;
        return Ok((result, Vec::new()));
    }
    // this module finds the service manager itself
    let result = module(call, "ansible.builtin.service", args, Vec::new()).await?;
    Ok((result, Vec::new()))
}

/// `wait_for_connection`: waits until a helper answers.
pub(super) async fn wait_for_connection(call: &ActionCall<'_>) -> ActionResult {
    super::control::check_parameters(call, &["connect_timeout", "delay", "sleep", "timeout"])?;
    let seconds = |name: &str, otherwise: f64| call.args.get(name).and_then(number).unwrap_or(otherwise);
    if call.check {
        return Ok((dict! {"changed" => false, "skipped" => true}, Vec::new()));
    }
    let (timeout, delay, sleep) = (seconds("timeout", 600.0), seconds("delay", 0.0), seconds("sleep", 1.0));
    let started = Instant::now();
    if delay > 0.0 {
        let delay = clock::whole_pause(delay)
            .map_err(|why| TaskFailure::task(call.step, vec![(why.to_string(), call.step.task.span)]))?;
        tokio::time::sleep(delay).await;
    }
    wait_for_ping(
        call,
        clock::limit(timeout),
        clock::limit(sleep.max(0.05)),
        seconds("connect_timeout", 5.0),
    )
    .await
    .map_err(|why| {
        let mut failure = TaskFailure::action(format!("timed out waiting for ping module test: {why}"));
        failure.result.insert("elapsed", started.elapsed().as_secs());
        failure
    })?;
    Ok((dict! {"changed" => false, "elapsed" => started.elapsed().as_secs()}, Vec::new()))
}

/// Why a host does not answer `ping`.
#[derive(Debug, thiserror::Error)]
enum PingError {
    #[error(transparent)]
    Connect(quorate_connect::ConnectError),
    #[error(transparent)]
    Job(quorate_connect::JobError),
}

/// Connects again and again until `ping` succeeds. Returns the last error if `limit` is over.
async fn wait_for_ping(
    call: &ActionCall<'_>,
    limit: Duration,
    pause: Duration,
    connect: f64,
) -> Result<Dict, PingError> {
    let deadline = clock::deadline(limit);
    let mut target = call.target.clone();
    target.timeout = clock::limit(connect.max(1.0));
    loop {
        call.run.pool.reset(&call.target.host).await;
        let why = match call.run.pool.link(&target, call.become_).await {
            Ok(link) => match link
                .run(
                    job(call, "ansible.builtin.ping", Dict::new()),
                    Vec::new(),
                    Some(Duration::from_secs(30)),
                )
                .await
            {
                Ok(result) => return Ok(result),
                Err(error) => PingError::Job(error),
            },
            Err(error) => PingError::Connect(error),
        };
        if Instant::now() >= deadline || call.run.is_interrupted() {
            return Err(why);
        }
        tokio::time::sleep(pause).await;
    }
}

async fn run_line(
    call: &ActionCall<'_>,
    line: &str,
) -> Result<quorate_connect::RawOutput, quorate_connect::ConnectError> {
    call.run.pool.raw(call.target, call.become_, line, None).await
}

/// A command line that looks for its programs in these folders first.
fn with_paths_first(paths: &str, line: &str) -> String {
    format!("PATH={}:\"$PATH\"; {line}", shell_always(paths))
}

/// `reboot`: starts it, then waits until the boot ID has changed and a test command succeeds.
pub(super) async fn reboot(call: &ActionCall<'_>) -> ActionResult {
    if call.target.kind == quorate_connect::ConnectionKind::Local {
        let mut failure =
            TaskFailure::action("Running reboot with local connection would reboot the control node.");
        failure.result.insert("elapsed", 0i64);
        failure.result.insert("rebooted", false);
        return Err(failure);
    }
    if call.check {
        return Ok((dict! {"changed" => true, "elapsed" => 0i64, "rebooted" => true}, Vec::new()));
    }
    stored_results::refuse_if_finished(call)?;
    let seconds = |names: [&str; 2], otherwise: f64| {
        names.iter().find_map(|name| call.args.get(name)).and_then(number).unwrap_or(otherwise)
    };
    let timeout = seconds(["reboot_timeout", "reboot_timeout_sec"], 600.0);
    let pre = seconds(["pre_reboot_delay", "pre_reboot_delay_sec"], 0.0);
    let post = seconds(["post_reboot_delay", "post_reboot_delay_sec"], 0.0);
    let connect = seconds(["connect_timeout", "connect_timeout_sec"], 5.0);
    let text = |name: &str, otherwise: &str| {
        call.args.get(name).filter(|v| v.is_truthy()).map_or_else(|| otherwise.to_owned(), str_of)
    };
    let boot_id = text("boot_time_command", "cat /proc/sys/kernel/random/boot_id");
    let test = text("test_command", "whoami");
    let message = text("msg", "Reboot initiated by Ansible");
    let started = Instant::now();
    let before = run_line(call, &boot_id).await.map_err(|error| connection_failure(call.step, &error))?;
    if before.rc != 0 {
        return Err(TaskFailure::action(format!(
            "failed to get host boot time info, rc: {}, stdout: {}, stderr: {}",
            before.rc, before.stdout, before.stderr
        )));
    }
    let minutes = (pre / 60.0) as i64;
    let line = match call.args.get("reboot_command").filter(|v| v.is_truthy()).map(str_of) {
        Some(line) => line,
        None => format!(
            "shutdown -r {} {}",
            if minutes > 0 { format!("+{minutes}") } else { "now".into() },
            quoted_message(&message)
        ),
    };
    let line = match call.args.get("search_paths").filter(|paths| paths.is_truthy()) {
        Some(Value::List(paths)) => {
            with_paths_first(&paths.iter().map(str_of).collect::<Vec<_>>().join(":"), &line)
        }
        Some(path) => with_paths_first(&str_of(path), &line),
        None => line,
    };
    // otherwise, a `su` process with a helper of another user would delay the shutdown by 90 s, until systemd kills it
    call.run.pool.end_helpers(&call.target.host).await;
    match run_line(call, &line).await {
        Ok(output) if output.rc != 0 && output.rc != 255 && output.rc != 143 => {
            let mut failure = TaskFailure::action(format!(
                "Reboot command failed. Error was: '{}, {}'",
                output.stdout.trim(),
                output.stderr.trim()
            ));
            failure.result.insert("rebooted", false);
            return Err(failure);
        }
        // the reboot may close the connection
        Ok(_) | Err(_) => {}
    }
    let deadline = clock::deadline(clock::limit(timeout));
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        call.run.pool.reset(&call.target.host).await;
        let mut target = call.target.clone();
        target.timeout = clock::limit(connect.max(1.0));
        let after = call.run.pool.raw(&target, call.become_, &boot_id, None).await;
        if after.is_ok_and(|output| output.rc == 0 && output.stdout != before.stdout) {
            break;
        }
        if Instant::now() > deadline {
            let mut failure = TaskFailure::action(format!(
                "Timed out waiting for last boot time check (timeout={})",
                timeout as i64
            ));
            failure.result.insert("rebooted", true);
            failure.result.insert("elapsed", started.elapsed().as_secs());
            return Err(failure);
        }
    }
    if post > 0.0 {
        tokio::time::sleep(clock::limit(post)).await;
    }
    loop {
        if run_line(call, &test).await.is_ok_and(|output| output.rc == 0) {
            break;
        }
        if Instant::now() > deadline {
            return Err(TaskFailure::action(format!(
                "Timed out waiting for post-reboot test command (timeout={})",
                timeout as i64
            )));
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
        call.run.pool.reset(&call.target.host).await;
    }
    Ok((dict! {"changed" => true, "elapsed" => started.elapsed().as_secs(), "rebooted" => true}, Vec::new()))
}
