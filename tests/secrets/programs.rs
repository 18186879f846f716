//! What the programs that tasks run get as arguments, which every user of a host can read, and what stays on a host
//! when a run is killed.

use super::passwords::program;
use super::{common, vaulted};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

fn write_program(path: &Path, text: &str) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, text).unwrap();
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
}

/// The files below a folder that contain a text.
fn files_with(text: &str, folder: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            found.extend(files_with(text, &path));
        } else if std::fs::read(&path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text)) {
            found.push(path.display().to_string());
        }
    }
    found
}

#[test]
fn files_with_secrets_are_deleted_when_a_run_is_killed() {
    let programs = common::programs();
    let place = tempfile::tempdir().unwrap();
    let at = |name: &str| place.path().join(name);
    std::fs::write(at("password"), "vaults-password\n").unwrap();
    vaulted(place.path(), programs.path(), "vault.yml", "key: argument-Secret-41\n");
    let begin = format!("touch {}/begun; sleep 3", place.path().display());
    let script = format!("#!/bin/sh\n# script-Secret-42\n{begin}\n");
    vaulted(place.path(), programs.path(), "script.sh", &script);
    write_program(&at("library/slow"), &format!("#!/bin/sh\n{begin}; echo '{{}}'\n"));
    std::fs::create_dir(at("tmp")).unwrap();
    let user = std::fs::metadata(at("tmp")).unwrap().uid();
    let memory = Path::new("/dev/shm").join(format!("quorate-{user}"));
    for task in ["script: script.sh", "slow: {a: '{{ key }}'}"] {
        let play = format!(
            "- hosts: localhost\n  gather_facts: false\n  vars_files: [vault.yml]\n  tasks: [{{{task}}}]\n"
        );
        std::fs::write(at("play.yml"), play).unwrap();
        for signal in ["TERM", "KILL"] {
            let mut run =
                program(programs.path(), place.path(), "play play.yml --vault-password-file password")
                    .env("TMPDIR", at("tmp"))
                    .stdin(Stdio::null())
                    .stdout(Stdio::null())
                    .stderr(Stdio::null())
                    .spawn()
                    .unwrap();
            let end = Instant::now() + Duration::from_secs(30);
            while !at("begun").exists() {
                assert!(Instant::now() < end, "{task} does not begin");
                std::thread::sleep(Duration::from_millis(10));
            }
            Command::new("kill").args([format!("-{signal}"), run.id().to_string()]).status().unwrap();
            run.wait().unwrap();
            let left = || [files_with("-Secret-4", &at("tmp")), files_with("-Secret-4", &memory)].concat();
            while !left().is_empty() {
                assert!(Instant::now() < end, "{task}, {signal}: {:?}", left());
                std::thread::sleep(Duration::from_millis(10));
            }
            std::fs::remove_file(at("begun")).unwrap();
        }
    }
}

const PLAY: &str = r#"
- hosts: here
  gather_facts: false
  ignore_errors: true
  vars_files: [vault.yml]
  vars: {url: "https://joe:{{ key }}@127.0.0.1:9/"}
  tasks:
    - pip: {name: "{{ url }}x.whl", extra_args: "-i {{ url }}", executable: "{{ playbook_dir }}/bin/pip"}
    - ansible.posix.mount: {src: //h/x, path: "{{ playbook_dir }}/m", fstype: cifs, opts: "username=joe,password={{ key }}", state: ephemeral}
- hosts: box
  gather_facts: false
  vars_files: [vault.yml]
  tasks:
    - raw: echo "$KEY" > {{ playbook_dir }}/box
      environment: {KEY: "{{ key }}"}
"#;

/// Each program writes its arguments to one file, and what it gets in another way to a second one.
#[test]
fn secrets_are_no_arguments_of_programs() {
    let programs = common::programs();
    let place = tempfile::tempdir().unwrap();
    let at = |name: &str| place.path().join(name);
    std::fs::write(at("password"), "vaults-password\n").unwrap();
    vaulted(place.path(), programs.path(), "vault.yml", "key: argument-Secret-43\n");
    std::fs::write(at("play.yml"), PLAY).unwrap();
    std::fs::write(at("hosts"), "here ansible_connection=local\nbox ansible_connection=docker\n").unwrap();
    for (name, then) in [
        ("pip", "[ \"$1\" != install ] || { echo \"pip $PIP_INDEX_URL $(cat)\" >> got; }"),
        ("mount", "echo \"mount $PASSWD $(cat \"$2\")\" >> got"),
        ("mount.cifs", ""),
        ("docker", "shift 3; exec \"$@\""),
    ] {
        let text = format!(
            "#!/bin/sh\necho \"{name} $*\" >> {0}/arguments\ncd {0}\n{then}\n",
            place.path().display()
        );
        write_program(&at("bin").join(name), &text);
    }
    let path = format!("{}:{}", at("bin").display(), std::env::var("PATH").unwrap());
    let run = program(programs.path(), place.path(), "play play.yml -i hosts --vault-password-file password")
        .env("PATH", path)
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&run.stdout) + String::from_utf8_lossy(&run.stderr);
    let read = |name: &str| std::fs::read_to_string(at(name)).unwrap_or_default();
    let (arguments, got) = (read("arguments"), read("got"));
    for name in ["pip", "mount", "docker"] {
        assert!(
            arguments.lines().any(|line| line.starts_with(&format!("{name} "))),
            "{name}: {arguments}\n{printed}"
        );
    }
    let leaks: Vec<&str> = arguments.lines().filter(|line| line.contains("Secret-43")).collect();
    assert!(leaks.is_empty(), "{}", leaks.join("\n"));
    let url = "https://joe:argument-Secret-43@127.0.0.1:9/";
    for expected in [
        format!("pip {url} {url}x.whl\n"),
        format!("mount argument-Secret-43 //h/x {}/m cifs username=joe 0 0\n", place.path().display()),
    ] {
        assert!(got.contains(&expected), "{expected}{got}\n{printed}");
    }
    assert_eq!(read("box"), "argument-Secret-43\n", "{printed}");
}
