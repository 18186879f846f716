//! Passwords on their way: typed on a terminal, in a URL, and in an editor.

use super::{common, vaulted};
use quorate_system::process::Cancel;
use quorate_system::pty::{PtyAction, run_on_terminal};
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

pub(super) fn program(programs: &Path, place: &Path, line: &str) -> Command {
    let mut command = Command::new(programs.join("quorate"));
    command
        .args(line.split(' '))
        .current_dir(place)
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .env("HOME", place.join("home"))
        .env("LC_ALL", "C.UTF-8")
        .env("TERM", "xterm");
    command
}

const ASKS: &str = r#"
- hosts: h1
  gather_facts: false
  vars_prompt: [{name: answer, prompt: First question, private: true}]
  tasks:
    - pause: {prompt: Second question, echo: false}
      register: typed
    - debug: {msg: "{{ answer }} {{ typed.user_input }}"}
    - assert: {that: "(answer ~ typed.user_input) | length == 28"}
"#;

/// Both are typed as soon as the question can be read: the echo is off by then.
#[test]
fn hidden_answers_are_not_seen() {
    let programs = common::programs();
    let place = tempfile::tempdir().unwrap();
    std::fs::write(place.path().join("play.yml"), ASKS).unwrap();
    std::fs::write(place.path().join("hosts"), "h1 ansible_connection=local\n").unwrap();
    for line in ["play play.yml -i hosts", "play play.yml -i hosts -v --plain"] {
        let mut answers =
            vec![("Second question:", "Typed-s3cr3t-2\n"), ("First question:", "Typed-s3cr3t-1\n")];
        let mut answer = |printed: &[u8]| match answers.last().copied() {
            Some((question, text)) if String::from_utf8_lossy(printed).contains(question) => {
                answers.pop();
                PtyAction::Type(text.as_bytes().to_vec())
            }
            _ => PtyAction::Wait,
        };
        let command = program(programs.path(), place.path(), line);
        let talk =
            run_on_terminal(command, true, Some(Duration::from_secs(30)), &Cancel::default(), &mut answer)
                .unwrap();
        let printed = String::from_utf8_lossy(&talk.printed);
        assert_eq!(talk.rc, Some(0), "{line}: {printed}");
        assert!(!printed.contains("s3cr3t"), "{line}: {printed}");
    }
}

/// Serves files to those who have the login. `login` is encoded with Base64. While a client waits for an answer, the
/// command lines of all processes are sent to `seen`.
fn serve(folder: std::path::PathBuf, login: &'static str, seen: std::sync::mpsc::Sender<String>) -> u16 {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut request = Vec::new();
            let mut bytes = [0; 1024];
            while !request.windows(4).any(|end| end == b"\r\n\r\n") {
                match stream.read(&mut bytes) {
                    Ok(count) if count > 0 => request.extend_from_slice(&bytes[..count]),
                    _ => break,
                }
            }
            let request = String::from_utf8_lossy(&request);
            let path = request.split(['?', ' ']).nth(1).unwrap_or_default().trim_start_matches('/');
            let file = std::fs::read(folder.join(path));
            let (status, body) = match file {
                _ if !request.contains(&format!("Basic {login}\r\n")) => {
                    ("401 Unauthorized\r\nWWW-Authenticate: Basic realm=\"x\"", Vec::new())
                }
                Ok(body) => ("200 OK", body),
                Err(_) => ("404 Not Found", Vec::new()),
            };
            seen.send(command_lines()).ok();
            let head =
                format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", body.len());
            stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(&body)).ok();
        }
    });
    port
}

fn command_lines() -> String {
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let lines = processes.filter_map(|entry| std::fs::read(entry.path().join("cmdline")).ok());
    lines.map(|line| String::from_utf8_lossy(&line).replace('\0', " ") + "\n").collect()
}

#[test]
fn login_of_a_git_url_is_in_no_process_list() {
    // `joe:Url s3cr3t`, and a token, which has no password
    for (login, encoded) in
        [("joe:Url%20s3cr3t", "am9lOlVybCBzM2NyM3Q="), ("T0ken-s3cr3t", "VDBrZW4tczNjcjN0Og==")]
    {
        clone_with_login(login, encoded);
    }
}

fn clone_with_login(login: &str, encoded: &'static str) {
    let programs = common::programs();
    let place = tempfile::tempdir().unwrap();
    let at = |name: &str| place.path().join(name);
    let script = "git init -q w && cd w && echo 1 > f && git add f && git -c user.name=a -c user.email=a@b commit -qm 1 \
                  && cd .. && git clone -q --bare w x.git && git -C x.git update-server-info";
    let made = Command::new("sh").args(["-c", script]).current_dir(place.path()).status().unwrap();
    assert!(made.success(), "the test needs git");
    let (sender, during_requests) = std::sync::mpsc::channel();
    let port = serve(place.path().to_path_buf(), encoded, sender);
    let url = format!("http://{login}@127.0.0.1:{port}/x.git");
    let play = format!(
        "- hosts: h1\n  gather_facts: false\n  tasks: [{{git: {{repo: '{url}', dest: '{{{{ playbook_dir }}}}/got'}}}}]\n"
    );
    std::fs::write(at("play.yml"), play).unwrap();
    std::fs::write(at("hosts"), "h1 ansible_connection=local\n").unwrap();
    // the second run fetches
    for changed in ["changed=1", "changed=0"] {
        let out = std::fs::File::create(at("out")).unwrap();
        let mut run = program(programs.path(), place.path(), "play play.yml -i hosts --plain")
            .stdin(Stdio::null())
            .stderr(out.try_clone().unwrap())
            .stdout(out)
            .spawn()
            .unwrap();
        let mut seen = String::new();
        while run.try_wait().unwrap().is_none() {
            seen.push_str(&command_lines());
            std::thread::sleep(Duration::from_millis(5));
        }
        seen.extend(during_requests.try_iter());
        let out = std::fs::read_to_string(at("out")).unwrap();
        assert!(out.contains(changed), "{out}");
        // the list also has the processes of other tests, with their secrets
        let secret = login.rsplit(':').next().unwrap();
        let has_secret = |line: &&str| line.contains(secret) || line.contains(&secret.replace("%20", " "));
        let lines: Vec<&str> = seen.lines().filter(has_secret).collect();
        assert!(lines.is_empty(), "{}", lines.join("\n"));
        assert!(seen.contains(&format!("http://127.0.0.1:{port}/x.git")), "git was seen");
    }
    assert_eq!(std::fs::read_to_string(at("got/f")).unwrap(), "1\n");
    let config = std::fs::read_to_string(at("got/.git/config")).unwrap();
    assert!(config.contains(&url), "`git pull` works there without Quorate: {config}");
}

#[test]
fn text_in_an_editor_is_removed_when_a_signal_ends_the_command() {
    let programs = common::programs();
    let place = tempfile::tempdir().unwrap();
    let at = |name: &str| place.path().join(name);
    std::fs::write(at("password"), "vaults-password\n").unwrap();
    vaulted(place.path(), programs.path(), "v.yml", "edited: text\n");
    let before = std::fs::read(at("v.yml")).unwrap();
    std::fs::write(at("editor"), "echo more >> \"$1\"; printf %s \"$1\" > there; exec sleep 20\n").unwrap();
    for (signal, status) in [("HUP", 129), ("TERM", 143)] {
        let mut edit =
            program(programs.path(), place.path(), "vault edit v.yml --vault-password-file password")
                .env("EDITOR", "sh editor")
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap();
        let plain = loop {
            match std::fs::read_to_string(at("there")) {
                Ok(path) if !path.is_empty() => break path,
                _ => std::thread::sleep(Duration::from_millis(20)),
            }
        };
        assert!(Path::new(&plain).exists());
        Command::new("kill").args([format!("-{signal}"), edit.id().to_string()]).status().unwrap();
        assert_eq!(edit.wait().unwrap().code(), Some(status), "{signal}");
        assert!(!Path::new(&plain).parent().unwrap().exists(), "{signal} leaves {plain}");
        std::fs::remove_file(at("there")).unwrap();
    }
    assert_eq!(std::fs::read(at("v.yml")).unwrap(), before, "the vault is unchanged");
}
