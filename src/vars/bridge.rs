//! A process of the controller's ansible-core that runs plug-ins: one line of JSON in, one line out.
//!
//! Not here: what the lines mean (`plugins`, `source_plugins`).

use crate::playbook::Collections;
use crate::settings::Settings;
use quorate_value::{Dict, Value, from_json_str, to_json};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

/// A running script.
#[derive(Debug)]
pub(super) struct Bridge {
    child: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
}

impl Drop for Bridge {
    fn drop(&mut self) {
        // it can be killed at any time, since it has no state to save
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

impl Bridge {
    /// Starts a script, and sends its first line.
    pub(super) fn start(python: &Path, script: &str, first: Dict) -> std::io::Result<Self> {
        let mut child = Command::new(python)
            .args(["-c", script])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let gone = || std::io::Error::other("the process has no pipes");
        let stdin = child.stdin.take().ok_or_else(gone)?;
        let stdout = BufReader::new(child.stdout.take().ok_or_else(gone)?);
        let mut bridge = Bridge { child, stdin, stdout };
        writeln!(bridge.stdin, "{}", to_json(&Value::dict(first)))?;
        Ok(bridge)
    }

    /// Sends a line, and returns the next line of the script.
    pub(super) fn exchange(&mut self, line: Dict) -> std::io::Result<Dict> {
        writeln!(self.stdin, "{}", to_json(&Value::dict(line)))?;
        let mut line = String::new();
        if self.stdout.read_line(&mut line)? == 0 {
            return Err(std::io::Error::other("the process ended"));
        }
        match from_json_str(&line) {
            Ok(Value::Dict(answer)) => Ok(std::sync::Arc::unwrap_or_clone(answer)),
            _ => Err(std::io::Error::other("the answer is not valid JSON")),
        }
    }
}

/// The folders of collections. Those beside the playbook have precedence, as with Ansible.
fn collection_roots(playbook_dir: &Path, settings: &Settings) -> impl Iterator<Item = PathBuf> {
    std::iter::once(playbook_dir.join("collections")).chain(settings.paths("COLLECTIONS_PATHS"))
}

/// The same for a script.
pub(crate) fn collection_paths(playbook_dir: &Path, settings: &Settings) -> Value {
    collection_roots(playbook_dir, settings).map(|dir| Value::from(dir.display().to_string())).collect()
}

/// The collections that ansible-core finds for a playbook.
pub(crate) fn collections(
    playbook_dir: &Path,
    settings: &Settings,
    source_tree: Option<(String, PathBuf)>,
) -> Collections {
    let in_python: fn() -> &'static [PathBuf] = python_packages;
    let in_python = settings.flag("COLLECTIONS_SCAN_SYS_PATH").then_some(in_python);
    Collections::new(collection_roots(playbook_dir, settings).collect(), in_python, source_tree)
}

/// The folders with the packages of ansible-core's Python. The package `ansible` installs its collections there.
fn python_packages() -> &'static [PathBuf] {
    static FOLDERS: std::sync::OnceLock<Vec<PathBuf>> = std::sync::OnceLock::new();
    FOLDERS.get_or_init(|| {
        let script = r"import sys; print(*filter(None, sys.path), sep='\n')";
        let output = python().and_then(|python| Command::new(python).args(["-c", script]).output().ok());
        String::from_utf8_lossy(&output.map(|it| it.stdout).unwrap_or_default())
            .lines()
            .map(PathBuf::from)
            .collect()
    })
}

/// The Python of the controller's ansible-core, found in the first line of the script `ansible-playbook` in `PATH`.
/// `None` if there is none, or if `QUORATE_BRIDGE` is `no`.
pub(crate) fn python() -> Option<PathBuf> {
    if crate::environment("QUORATE_BRIDGE")
        .is_some_and(|setting| matches!(setting.as_str(), "no" | "0" | "false"))
    {
        return None;
    }
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).find_map(|dir| {
        let mut head = [0u8; 256];
        let mut file = std::fs::File::open(dir.join("ansible-playbook")).ok()?;
        let length = std::io::Read::read(&mut file, &mut head).ok()?;
        let first = std::str::from_utf8(head[..length].split(|byte| *byte == b'\n').next()?).ok()?;
        let program = first.strip_prefix("#!")?.split_whitespace().next()?;
        let python = Path::new(program).file_name()?.to_str()?.starts_with("python");
        python.then(|| PathBuf::from(program))
    })
}
