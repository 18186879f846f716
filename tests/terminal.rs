//! What a person at a terminal sees: the program runs on a pseudo-terminal, an emulator reads the screen.

use std::path::Path;
use std::process::{Command, Stdio};

const PLAY: &str = r#"
- name: etcd
  hosts: all
  gather_facts: false
  tasks:
    - name: Look
      command: "true"
      changed_when: false
    - name: Wait a little
      command: sleep 0.6
    - name: Fail here
      shell: "echo no room on /var >&2; exit {{ 1 if inventory_hostname != 'c' else 0 }}"
"#;

/// The screen at the end, and everything that was ever written to it.
fn screen(dir: &Path, columns: u16, env: &[(&str, &str)], command: &str) -> (String, Vec<u8>) {
    let sized = format!("stty cols {columns} rows 40; {command}");
    let run = Command::new("script")
        .args(["-qec", &sized, "/dev/null"])
        .current_dir(dir)
        .env_clear()
        .env("PATH", "/usr/bin:/bin")
        .env("HOME", dir)
        .env("TERM", "xterm-256color")
        .env("LC_ALL", "C.UTF-8")
        .env("NO_COLOR", "1")
        .envs(env.iter().copied())
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let mut terminal = vt100::Parser::new(40.try_into().unwrap(), columns.try_into().unwrap(), 0);
    terminal.process(&run.stdout);
    (tidy(&terminal.screen().contents(), dir), run.stdout)
}

/// Times and names of runs are chance.
fn tidy(text: &str, dir: &Path) -> String {
    let text = text.replace(&dir.canonicalize().unwrap().display().to_string(), "HERE");
    let names = fancy_regex::Regex::new(r"(run |--resume )[0-9a-f]{4,}").unwrap();
    let times = fancy_regex::Regex::new(r"\d+\.\ds").unwrap();
    let text = names.replace_all(&text, "${1}RUN").into_owned();
    let text = times.replace_all(&text, "N.Ns").into_owned();
    text.lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
}

fn stage() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("p.yml"), PLAY).unwrap();
    dir
}

const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");

#[test]
fn operation_shows_its_task_while_it_runs_and_leaves_only_its_lines() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("etcd-sync.yml"), format!("#!/usr/bin/env -S quorate play\n{PLAY}"))
        .unwrap();
    let (text, written) = screen(dir.path(), 80, &[], &format!("{PROGRAM} sync -i a,b,c, -c local"));
    assert!(String::from_utf8_lossy(&written).contains(" Wait a little ("), "{text}");
    let lines: Vec<&str> =
        text.lines().filter(|line| !line.starts_with("  help") && !line.is_empty()).collect();
    assert_eq!(lines[0], "changed: Wait a little (3 hosts)", "{text}");
    assert!(
        text.contains("no room on /var") && text.contains("in the task: Fail here\n  on a b\n"),
        "{text}"
    );
    assert!(!text.contains("Look") && lines.last().unwrap().starts_with("not finished;"), "{text}");
}

#[test]
fn a_run_on_a_terminal() {
    let dir = stage();
    let command = format!("{PROGRAM} play p.yml -i a,b,c, -c local");
    let (text, bytes) = screen(dir.path(), 100, &[], &command);
    let wanted = "
p.yml · etcd (3 hosts) · run RUN
✓              Look                                          3 ok                     N.Ns
✓              Wait a little                                 3 changed                N.Ns
✗              Fail here                                     1 changed  2 FAILED      N.Ns
    a b:
      error[E0411]: Module failed: non-zero return code
      stderr:
        no room on /var
      Origin: HERE/p.yml:11:7

       9     - name: Wait a little
      10       command: sleep 0.6
      11     - name: Fail here
               ^ column 7
      help: its output is in `stderr` and `stdout`. `failed_when` sets what counts as a failure
";
    assert!(text.starts_with(wanted.trim_end_matches('\n')), "{text}");
    assert!(text.contains("PLAY RECAP ***") && text.contains("slowest: Wait a little on "), "{text}");
    assert!(text.contains("--resume RUN"), "{text}");
    let all = String::from_utf8_lossy(&bytes).into_owned();
    assert!(all.contains("3 running"), "what runs was shown: {all}");
    assert!(!text.contains("running"), "and is gone: {text}");
    assert!(!all.contains("\x1b[0;3"), "no colour where none is wanted: {all}");
}

#[test]
fn lines_fit_into_80_columns() {
    let dir = stage();
    let (text, _) = screen(dir.path(), 80, &[], &format!("{PROGRAM} play p.yml -i a,b,c, -c local"));
    let task = text.lines().find(|line| line.contains("Wait a little")).unwrap();
    assert!(task.contains("3 changed") && task.chars().count() < 80, "{text}");
    let row = "a : ok=2 changed=1 unreachable=0 failed=1 skipped=0 rescued=0 ignored=0";
    assert!(text.lines().any(|line| line == row), "the recap is not wrapped: {text}");
}

#[test]
fn sentences_are_not_filled_with_spaces_for_ansible_runner() {
    let dir = stage();
    let is_filled = |env| {
        let (_, bytes) = screen(dir.path(), 40, env, &format!("{PROGRAM} help E0316"));
        String::from_utf8_lossy(&bytes).lines().any(|line| line.trim().contains("  "))
    };
    assert!(is_filled(&[]));
    assert!(!is_filled(&[("AWX_ISOLATED_DATA_DIR", "artifacts/1")]));
}

#[test]
fn plain_output_has_no_live_view() {
    let dir = stage();
    let play = "p.yml -i a,b,c, -c local";
    let link = dir.path().join("ansible-playbook");
    std::os::unix::fs::symlink(PROGRAM, &link).unwrap();
    for (env, command) in [
        (&[][..], format!("{PROGRAM} play --plain {play}")),
        (&[("TERM", "dumb")][..], format!("{PROGRAM} play {play}")),
        (&[][..], format!("{} {play}", link.display())),
        (&[][..], format!("{PROGRAM} play {play} | cat")),
    ] {
        let (_, bytes) = screen(dir.path(), 100, env, &command);
        let text = String::from_utf8_lossy(&bytes).replace('\r', "");
        assert!(text.contains("TASK [Look] ***") && text.contains("ok: [a]"), "{command}: {text}");
        assert!(!text.contains('\x1b'), "{command}: {text}");
    }
}

const LONG: &str = r#"
- name: etcd
  hosts: all
  gather_facts: false
  tasks:
    - name: Long
      shell: "echo begin >> log; sleep {{ 1.5 if inventory_hostname == 'a' else 1 }}; echo end >> log"
    - name: Next
      shell: echo next >> log
"#;

/// The program on a terminal, with a user at the keyboard.
struct Session {
    child: std::process::Child,
    printed: std::sync::Arc<std::sync::Mutex<Vec<u8>>>,
    reader: std::thread::JoinHandle<()>,
}

impl Session {
    fn sit(dir: &Path, command: &str) -> Session {
        use std::io::Read as _;
        let mut child = Command::new("script")
            .args(["-qec", &format!("stty cols 100 rows 40; exec {command}"), "/dev/null"])
            .current_dir(dir)
            .env_clear()
            .env("PATH", format!("{}:/usr/bin:/bin", dir.display()))
            .env("HOME", dir)
            .env("TERM", "xterm-256color")
            .env("LC_ALL", "C.UTF-8")
            .env("NO_COLOR", "1")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let printed = std::sync::Arc::new(std::sync::Mutex::new(Vec::new()));
        let (mut from, to) = (child.stdout.take().unwrap(), printed.clone());
        let reader = std::thread::spawn(move || {
            let mut piece = [0u8; 4096];
            while let Ok(n @ 1..) = from.read(&mut piece) {
                to.lock().unwrap().extend_from_slice(&piece[..n]);
            }
        });
        Session { child, printed, reader }
    }

    fn printed(&self) -> String {
        String::from_utf8_lossy(&self.printed.lock().unwrap()).into_owned()
    }

    fn ctrl_c(&mut self) {
        use std::io::Write as _;
        let keys = self.child.stdin.as_mut().unwrap();
        keys.write_all(b"\x03").unwrap();
        keys.flush().unwrap();
    }

    fn wait_for(&self, what: &str, is: impl Fn(&str) -> bool) {
        for _ in 0..1200 {
            if is(&self.printed()) {
                return;
            }
            std::thread::sleep(std::time::Duration::from_millis(50));
        }
        panic!("{what} did not come: {}", self.printed());
    }

    fn end(mut self) -> (Option<i32>, String) {
        let status = self.child.wait().unwrap();
        self.reader.join().unwrap();
        (status.code(), String::from_utf8_lossy(&self.printed.lock().unwrap()).into_owned())
    }
}

fn long() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("p.yml"), LONG).unwrap();
    dir
}

fn lines(dir: &Path, line: &str) -> usize {
    std::fs::read_to_string(dir.join("log")).unwrap_or_default().lines().filter(|l| *l == line).count()
}

#[test]
fn ctrl_c_once_finishes_what_is_in_flight() {
    for connection in ["local", "docker"] {
        finishes_what_is_in_flight(connection);
    }
}

/// `docker`: an engine whose containers are this machine, so hosts have a helper.
fn finishes_what_is_in_flight(connection: &str) {
    let dir = long();
    let at = dir.path();
    std::fs::write(at.join("docker"), "#!/bin/sh\nwhile [ \"$1\" != sh ]; do shift; done\nexec \"$@\"\n")
        .unwrap();
    std::fs::set_permissions(at.join("docker"), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    std::fs::write(at.join("p.yml"), LONG.replace("echo ", "cd {{ playbook_dir }}; echo ")).unwrap();
    let mut session = Session::sit(at, &format!("{PROGRAM} play p.yml -i a,b, -c {connection}"));
    session.wait_for("the task", |_| lines(at, "begin") == 2);
    session.ctrl_c();
    session.wait_for("the answer", |printed| {
        printed.contains("finishing the running tasks (press Ctrl-C again to stop at once)")
    });
    let (code, printed) = session.end();
    assert_eq!(code, Some(99), "{printed}");
    assert_eq!((lines(at, "end"), lines(at, "next")), (2, 0), "{printed}");
    assert!(
        printed.contains("2 changed") && printed.contains("PLAY RECAP"),
        "what was done is said: {printed}"
    );
    assert!(printed.contains("stopped; to continue where it ended (2 results are kept)"), "{printed}");
    assert!(!printed.contains("FAILED"), "{printed}");
    let (code, printed) = Session::sit(at, &format!("{PROGRAM} play --resume last")).end();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!((lines(at, "begin"), lines(at, "next")), (2, 2), "{printed}");
}

#[test]
fn ctrl_c_twice_stops_at_once() {
    let dir = long();
    let at = dir.path();
    std::fs::write(at.join("p.yml"), LONG.replace("sleep {{", "sleep 60{{")).unwrap();
    let mut session = Session::sit(at, &format!("{PROGRAM} play p.yml -i a,b, -c local"));
    session.wait_for("the task", |_| lines(at, "begin") == 2);
    session.ctrl_c();
    session.wait_for("the answer", |printed| printed.contains("finishing the running tasks"));
    session.ctrl_c();
    let (code, printed) = session.end();
    assert_eq!(code, Some(99), "{printed}");
    assert!(printed.contains("interrupted; resume with `quorate play --resume "), "{printed}");
    let screen = {
        let mut terminal = vt100::Parser::new(40.try_into().unwrap(), 100.try_into().unwrap(), 0);
        terminal.process(printed.as_bytes());
        terminal.screen().contents()
    };
    assert!(!screen.contains("2 running"), "the live lines are gone: {screen}");
    assert_eq!((lines(at, "end"), lines(at, "next")), (0, 0), "{printed}");
    // nothing that was begun continues
    let mine = at.canonicalize().unwrap();
    let left = std::fs::read_dir("/proc")
        .unwrap()
        .flatten()
        .filter(|entry| std::fs::read_link(entry.path().join("cwd")).is_ok_and(|cwd| cwd == mine));
    let left: Vec<_> = left.map(|entry| std::fs::read_to_string(entry.path().join("cmdline"))).collect();
    assert!(left.is_empty(), "{left:?}");
}

#[test]
fn ctrl_c_under_ansibles_name_behaves_like_ansible() {
    let dir = long();
    let at = dir.path();
    let link = at.join("ansible-playbook");
    std::os::unix::fs::symlink(PROGRAM, &link).unwrap();
    let mut session = Session::sit(at, &format!("{} p.yml -i a,b, -c local", link.display()));
    session.wait_for("the task", |_| lines(at, "begin") == 2);
    session.ctrl_c();
    let (code, printed) = session.end();
    assert_eq!(code, Some(99), "{printed}");
    assert!(printed.contains("[ERROR]: User interrupted execution"), "{printed}");
    assert_eq!(lines(at, "next"), 0, "{printed}");
}

/// Many hosts are as many results, but no more lines than one reads.
#[test]
fn a_run_over_many_hosts_stays_readable() {
    let dir = tempfile::tempdir().unwrap();
    let play = "- hosts: all\n  gather_facts: false\n  tasks:\n    - name: Write\n      copy: {dest: \"{{ playbook_dir }}/{{ inventory_hostname }}\", content: x}\n    - name: Fail on many\n      shell: \"echo no room on {{ inventory_hostname }} >&2; exit 1\"\n      when: inventory_hostname is match('h0')\n";
    std::fs::write(dir.path().join("p.yml"), play).unwrap();
    let hosts: Vec<String> = (0..300).map(|n| format!("h{n:03}")).collect();
    std::fs::write(dir.path().join("hosts"), hosts.join("\n")).unwrap();
    let command = format!("{PROGRAM} play p.yml -i hosts -c local --report run.html");
    let (text, _) = screen(dir.path(), 110, &[], &command);
    assert!(text.lines().any(|line| line.starts_with('✗') && line.contains("Fail on many")), "{text}");
    assert!(text.contains("200 skipped  100 FAILED"), "{text}");
    assert_eq!(text.matches("no room on HOST").count(), 1, "{text}");
    let rows: Vec<String> =
        text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    let row = |begins: &str| rows.iter().any(|row| row.starts_with(begins));
    assert!(row("h000 and 99 more : ok=1 changed=1 unreachable=0 failed=1 "), "{text}");
    assert!(row("h100 and 199 more : ok=1 changed=1 unreachable=0 failed=0 "), "{text}");
    assert!(text.contains("\n300 hosts: 100 FAILED\n"), "{text}");
    assert!(text.contains("  HERE/HOST  h"), "{text}");
    assert!(text.lines().count() < 40, "{text}");
    let report = std::fs::read_to_string(dir.path().join("run.html")).unwrap();
    assert!(report.len() < 300_000, "{}", report.len());
    assert!(report.contains(">h100 and 199 more</th>") && report.contains("h099</p></details>"));
}
