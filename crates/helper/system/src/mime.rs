//! Asks `file` for the types of files. It takes many times as long to load its rules as to apply them, so one process
//! answers all questions of a helper, and ends with it.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;

/// The options that make it print `PATH: TYPE; charset=CHARSET`.
pub const OPTIONS: [&str; 2] = ["--mime-type", "--mime-encoding"];
/// An answer may have several lines, so the one about this file marks its end.
const MARK: &str = "/dev/null";

/// The running process, and its program.
static RUNNING: Mutex<Option<(Child, String)>> = Mutex::new(None);

/// What `program` prints about a path. `None` if it has to be started for this path alone.
pub fn ask(program: &str, path: &str) -> Option<String> {
    if !path.starts_with('/') || path.contains(char::is_control) || path.starts_with(MARK) {
        return None;
    }
    let mut running = RUNNING.try_lock().ok()?;
    if running.is_none() {
        let mut command = Command::new(program);
        command.args(OPTIONS).args(["--no-buffer", "--files-from", "-"]).current_dir("/");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        *running = Some((super::process::start(&mut command).ok()?, program.to_owned()));
    }
    let (child, _) = running.as_mut().filter(|(_, started)| started == program)?;
    let answer = exchange(child, path);
    if answer.is_none() {
        child.kill().and_then(|()| child.wait()).ok();
    }
    answer
}

fn exchange(child: &mut Child, path: &str) -> Option<String> {
    let mut input = child.stdin.as_ref()?;
    input.write_all(format!("{path}\n{MARK}\n").as_bytes()).ok()?;
    let mut answer = String::new();
    for line in BufReader::new(child.stdout.as_mut()?).split(b'\n') {
        let line = String::from_utf8_lossy(&line.ok()?).into_owned();
        if line.starts_with(MARK) {
            return Some(answer);
        }
        answer = answer + &line + "\n";
    }
    None
}

#[cfg(test)]
mod tests {
    #[test]
    fn one_process_answers_each_question_in_whole() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("file");
        let script = "#!/bin/sh\nwhile read -r path; do echo \"$path: $$\"; [ \"$path\" != /fat ] || echo more; done\n";
        crate::process::write_program(&program, &mut script.as_bytes()).unwrap();
        let mut command = std::process::Command::new(&program);
        command.stdin(super::Stdio::piped()).stdout(super::Stdio::piped());
        let mut child = crate::process::start(&mut command).unwrap();
        let pid = child.id();
        assert_eq!(super::exchange(&mut child, "/fat"), Some(format!("/fat: {pid}\nmore\n")));
        assert_eq!(super::exchange(&mut child, "/a b"), Some(format!("/a b: {pid}\n")));
        child.wait().unwrap();
        assert_eq!(super::exchange(&mut child, "/a"), None);
    }
}
