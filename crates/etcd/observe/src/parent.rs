//! What a playbook that another run has started, in a process of its own, knows about that run and reports to it.
//!
//! Not here: how it is started (`quorate_operations::plan::child`), and how it ends with that run (`cli::play::parent`).

use quorate_run::actions::ActionCall;
use quorate_value::{Value, str_of};
use quorate_vars::{SharedVars, render};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Mutex, OnceLock, PoisonError};

/// The variable of the environment with the [`identity`](crate::lock::identity) of that run.
pub const IDENTITY: &str = "QUORATE_PARENT";
/// The one with a file to which the playbook appends the path and the digest of each input, as a line of JSON.
pub const INPUTS: &str = "QUORATE_PARENT_INPUTS";

/// The files that tasks have taken from the controller.
static SOURCES: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// The run that has started this one. Its locks count as those of this one.
pub fn identity() -> Option<&'static str> {
    static PARENT: OnceLock<Option<String>> = OnceLock::new();
    PARENT.get_or_init(|| quorate_playbook::environment(IDENTITY)).as_deref()
}

/// Notes the file that a task takes from the controller. The engine knows only those that it parses.
pub fn note_source(call: &ActionCall<'_>) {
    if identity().is_none() {
        return;
    }
    let argument = |name| call.args.get(name).map(str_of);
    let name = if call.module == "script" {
        let line = argument("_raw_params").or_else(|| argument("cmd")).unwrap_or_default();
        quorate_system::shlex::split(&line).unwrap_or_default().into_iter().next()
    } else {
        let takes_files = ["assemble", "ansible.posix.patch", "copy", "template", "unarchive"];
        let is_remote = call.args.get("remote_src").and_then(Value::to_bool_loose) == Some(true);
        argument("src").filter(|_| takes_files.contains(&call.module.as_str()) && !is_remote)
    };
    let kind = if call.module == "template" { "templates" } else { "files" };
    let path =
        name.and_then(|name| std::path::absolute(render::find_file(call.scope, kind, &name).ok()?).ok());
    SOURCES.lock().unwrap_or_else(PoisonError::into_inner).extend(path);
}

/// Those of [`note_source`].
pub fn sources() -> Vec<PathBuf> {
    SOURCES.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect()
}

/// A digest of the extra variables, which such a playbook gets, and of these files. No guess of a password can be checked against it.
pub fn digest(shared: &SharedVars, files: &[(String, String)]) -> String {
    let variables = quorate_value::repr(&Value::dict((*shared.extra).clone()));
    let words: Vec<String> = files.iter().map(|(_, digest)| digest.clone()).chain([variables]).collect();
    // Without a state folder, no turn is recorded either.
    quorate_journal::digest_of(&words).unwrap_or_else(|_| "unknown".to_owned())
}
