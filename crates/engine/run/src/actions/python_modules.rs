//! Runs Python modules that use Ansible's libraries, if ansible-core is installed on the controller.
//!
//! In: a file of a `library/` folder, or the name of a module in an installed collection. Out: a standalone program
//! with a placeholder for the arguments, which the helper runs (`crates/helper/ansible/src/commands/foreign.rs`). The script
//! `python_modules.py` runs in ansible-core's Python on the controller and lets ansible-core pack the module. The host
//! needs Python, too. Everything else works without Python and ansible-core.
//!
//! Not here: filters, tests and lookups in Python (`quorate_vars::Plugins`), action plug-ins (`action_plugins`).

use super::{ActionCall, TaskFailure};
use quorate_value::{Value, dict, to_json};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use tokio::io::AsyncWriteExt as _;

const SCRIPT: &str = include_str!("python_modules.py");

/// The packed modules of a run. Each module is packed once.
#[derive(Debug, Default)]
pub(crate) struct Payloads(tokio::sync::Mutex<Packed>);

#[derive(Debug, Default)]
struct Packed {
    /// Packed modules by their file, or by their name if they are in a collection.
    by_file: std::collections::HashMap<PathBuf, Arc<str>>,
    /// Whether a warning has said that a module needs Python on the hosts.
    announced: bool,
}

/// Packs the module in a file. `None` if the controller has no ansible-core.
pub(super) async fn pack_file(
    call: &ActionCall<'_>,
    name: &str,
    path: &Path,
) -> Result<Option<Arc<str>>, TaskFailure> {
    pack(call, name, Some(path)).await
}

/// Packs a module of a collection. `None` if the controller has no ansible-core, or if that does not find the module.
pub(super) async fn pack_installed(
    call: &ActionCall<'_>,
    name: &str,
) -> Result<Option<Arc<str>>, TaskFailure> {
    pack(call, name, None).await
}

async fn pack(
    call: &ActionCall<'_>,
    name: &str,
    file: Option<&Path>,
) -> Result<Option<Arc<str>>, TaskFailure> {
    let Some(python) = quorate_vars::python() else { return Ok(None) };
    // modules of collections are stored by name
    let path = file.unwrap_or(Path::new(name));
    let mut packed = call.run.payloads.0.lock().await;
    if let Some(found) = packed.by_file.get(path) {
        return Ok(Some(found.clone()));
    }
    let failure_because = |why: &str| {
        let mut failure = TaskFailure::action(format!(
            "cannot pack the Python module {name} ({}) with the ansible-core of {}: {why}",
            file.map_or_else(|| "from a collection".to_owned(), |path| path.display().to_string()),
            python.display()
        ));
        failure.help = Some(
            "rewrite the module as a standalone program: a shebang line, arguments from a file, a result in JSON on standard output"
                .into(),
        );
        failure
    };
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
    // `module_utils/` of the playbook, and beside the folder that contains the module
    let mut beside: Vec<PathBuf> = vec![call.run.shared.options.playbook_dir.join("module_utils")];
    beside.extend(absolute.parent().and_then(Path::parent).map(|dir| dir.join("module_utils")));
    beside.extend(call.run.shared.settings.paths("DEFAULT_MODULE_UTILS_PATH"));
    let beside = beside.iter().filter(|dir| dir.is_dir()).map(|dir| Value::from(dir.display().to_string()));
    let request = dict! {
        "name" => name, "path" => file.map(|_| absolute.display().to_string()).unwrap_or_default(), "mark" => "the arguments of the task",
        "place" => quorate_protocol::PLACE, "module_utils" => beside.collect::<Value>(),
        "collections" => quorate_vars::collection_paths(&call.run.shared.options.playbook_dir, &call.run.shared.settings),
    };
    let request = to_json(&Value::dict(request));
    let run_script = async {
        let mut child = tokio::process::Command::new(&python)
            .args(["-c", &quorate_vars::bridge::with_values(SCRIPT)])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        if let Some(mut stdin) = child.stdin.take() {
            stdin.write_all(request.as_bytes()).await?;
        }
        child.wait_with_output().await
    };
    let output = tokio::time::timeout(std::time::Duration::from_mins(2), run_script)
        .await
        .map_err(|_| failure_because("timed out after two minutes"))?
        .map_err(|e| failure_because(&quorate_playbook::os::plain_io(&e)))?;
    // exit status 4: no collection has the module, or ansible-core is too old to find it
    if file.is_none() && output.status.code() == Some(4) {
        return Ok(None);
    }
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(failure_because(
            stderr.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("no reason was given"),
        ));
    }
    let text = String::from_utf8(output.stdout)
        .map_err(|_| failure_because("the packed module is not UTF-8 text"))?;
    let Some((version, payload)) = text.split_once('\n') else {
        return Err(failure_because("ansible-core returned nothing"));
    };
    quorate_vars::bridge::warn_if_untested(version);
    if !packed.announced {
        packed.announced = true;
        call.run.emit(quorate_report::Event::Warning(format!(
            "{name} is a Python module: it is packed by ansible-core {version} on this controller, and needs Python on the hosts."
        )));
    }
    let payload: Arc<str> = payload.into();
    packed.by_file.insert(path.to_path_buf(), payload.clone());
    Ok(Some(payload))
}
