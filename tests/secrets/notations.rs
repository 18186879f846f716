//! Secrets in every notation in which output can contain them, and text that has to stay readable.

use super::{common, vaulted};
use std::path::Path;
use std::process::{Command, Stdio};

/// A project with a vault, and the programs.
struct Project {
    programs: tempfile::TempDir,
    place: tempfile::TempDir,
}

impl Project {
    fn new(vault: &str, files: &[(&str, &str)]) -> Self {
        let (programs, place) = (common::programs(), tempfile::tempdir().unwrap());
        std::fs::write(place.path().join("password"), "vaults-Secret-18\n").unwrap();
        vaulted(place.path(), programs.path(), "vault.yml", vault);
        for (name, text) in files {
            let path = place.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        Project { programs, place }
    }

    fn path(&self) -> &Path {
        self.place.path()
    }

    /// Runs a command, and returns its output and the content of its report, events and JUnit file.
    fn run(&self, line: &str) -> String {
        let output = Command::new(self.programs.path().join("quorate"))
            .args(line.split(' '))
            .current_dir(self.path())
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("HOME", self.path().join("home"))
            .env("LC_ALL", "C.UTF-8")
            .env("ANSIBLE_VAULT_PASSWORD_FILE", self.path().join("password"))
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let mut shown = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        for file in ["run.html", "run.jsonl", "run.xml"] {
            let text = std::fs::read_to_string(self.path().join(file)).unwrap_or_default();
            assert!(!file.ends_with("jsonl") || text.lines().all(is_json), "stars are text: {text}");
            shown.push_str(&text);
        }
        shown
    }
}

fn is_json(line: &str) -> bool {
    serde_json::from_str::<serde_json::Value>(line).is_ok()
}

/// The lines that contain a part of a secret, also inside Base64.
fn leaks<'a>(shown: &'a str, parts: &[&str]) -> Vec<&'a str> {
    let is_leak = |line: &&str| {
        let all = format!("{line}\n{}", super::decoded(line));
        parts.iter().any(|part| all.contains(part))
    };
    shown.lines().filter(is_leak).collect()
}

const VAULT: &str = r#"
pw: 'Jm5\Yx7cBq9$Fv1&Tn"Kp8<Zt2'
words: maple river stone candle orbit velvet harbor lantern copper meadow kelp ferry tulip anchor
settings: |
  # of the service
  MODE=standalone
  B="VTJXPnCZa-cSCCEYuy"
"#;

const PLAY: &str = r#"
- hosts: localhost
  gather_facts: false
  vars_files: [vault.yml]
  tasks:
    - command: echo {{ pw | replace('"', '') }}
    - shell: |
        bash -c 'export -p; printf "%q\n" "$PW"'; echo "$WORDS" | fold -s -w 30
      environment: {PW: "{{ pw }}", WORDS: "{{ words }}"}
    - copy: {content: "{{ {'a': pw, 'wallet': words} | to_nice_yaml }}", dest: "{{ playbook_dir }}/yaml"}
    - copy: {content: "{{ {'a': pw} | to_json }}", dest: "{{ playbook_dir }}/json"}
    - slurp: {src: "{{ playbook_dir }}/json"}
    - lineinfile: {path: "{{ playbook_dir }}/a.xml", line: "<b>{{ pw | replace('&', '&amp;') | replace('<', '&lt;') | replace('>', '&gt;') }}</b>"}
    - command: echo {{ pw | urlencode }} {{ pw | e | quote }}
    - command: cat
      args: {stdin: "{{ words | wordwrap(20) }}"}
    - shell: "{{ settings }}\necho it is $B, standalone"
    - copy: {src: key, dest: "{{ playbook_dir }}/copied", mode: "0600"}
    - slurp: {src: "{{ playbook_dir }}/copied"}
    - copy: {src: change.patch, dest: "{{ playbook_dir }}/patched"}
    - command: cat {{ playbook_dir }}/patched
    - debug: {msg: x}
      loop: ["{{ pw }}"]
      loop_control: {label: "part {{ item[:9] }}"}
    - debug: {msg: "cannot log in as joe with {{ pw }}, see the firewall"}
"#;

#[test]
fn vaulted_text_is_masked_in_all_notations() {
    let patch = "--- a\n+++ b\n@@ -1 +1 @@\n-x\n+k34eXEbF4-Wks4mQph\n";
    let project =
        Project::new(VAULT, &[("a.xml", "<a><b>old</b></a>\n"), ("patched", "x\n"), ("play.yml", PLAY)]);
    vaulted(project.path(), project.programs.path(), "change.patch", patch);
    // A key that is not text.
    std::fs::write(project.path().join("key"), b"\xff\xfe\x80Kq7Wz3Xn8Lp5Rt2V\x90\x91\x92").unwrap();
    project.run("vault encrypt key");
    assert!(std::fs::read(project.path().join("key")).unwrap().starts_with(b"$ANSIBLE_VAULT"));
    let shown = project.run("play play.yml -v -D --report run.html --events run.jsonl --junit run.xml");
    assert!(shown.contains("failed=0"), "{shown}");
    let parts = ["Jm5", "7cBq9", "Fv1", "Kp8", "kelp ferry", "candle orbit", "VTJXPn", "Kq7Wz3", "k34eXEbF4"];
    assert_eq!(leaks(&shown, &parts), Vec::<&str>::new());
    for text in ["it is ********, standalone", "cannot log in as joe with ********, see the firewall"] {
        assert!(shown.contains(text), "readable: {text}\n{shown}");
    }
}

const BESIDE: &str = r#"
- hosts: localhost
  gather_facts: false
  vars_files: [plain.yml]
  tasks:
    - command: "printf 'Authorization: Bearer Wz5Kd8-Pq01'"
    - copy: {content: "machine h login joe password Wz5Kd8-Pq02\n", dest: "{{ playbook_dir }}/netrc"}
    - copy: {content: "<user><password>Wz5Kd8-Pq03</password></user>\n", dest: "{{ playbook_dir }}/xml"}
    - sysctl: {name: DB_PASSWORD, value: Wz5Kd8-Pq04, sysctl_file: "{{ playbook_dir }}/settings", reload: false}
    - expect: {command: echo x, responses: {"(?i)password for .*": Wz5Kd8-Pq05}}
    - debug: {msg: "{{ user_passwords.joe }}"}
    - command: cat {{ playbook_dir }}/app.conf
    - command: echo username=joe,password=Wz5Kd8-Pq06,uid=5
    - command: echo http://Qm4Tz9Lk2Vw8xRbT@127.0.0.1:9/f
    - openssl_privatekey: {path: "{{ playbook_dir }}/k", size: 1024}
    - openssl_privatekey_info: {path: "{{ playbook_dir }}/k", return_private_key_data: true}
      register: key
    - debug: {msg: "prime {{ key.private_data.p }}"}
    - debug: {msg: "installing 15.4-1.pgdg with wildcard-tls-2024"}
"#;

#[test]
fn plain_secrets_are_masked_beside_their_names() {
    let project = Project::new(
        "a: 1\n",
        &[
            (
                "plain.yml",
                "user_passwords: {joe: correcthorse}\npackage_pin: 15.4-1.pgdg\ntls_secret: wildcard-tls-2024\n",
            ),
            ("app.conf", "db_password=swordfishes\n"),
            ("play.yml", BESIDE),
        ],
    );
    let shown = project.run("play play.yml -vvv -D --report run.html --events run.jsonl --junit run.xml");
    assert!(shown.contains("failed=0"), "{shown}");
    let parts = ["Wz5Kd8", "correcthorse", "swordfishes", "Qm4Tz9"];
    assert_eq!(leaks(&shown, &parts), Vec::<&str>::new());
    assert!(shown.contains("prime ********"), "{shown}");
    assert!((1..10).all(|digit| !shown.contains(&format!("\"p\": {digit}"))), "{shown}");
    assert!(shown.contains("installing 15.4-1.pgdg with wildcard-tls-2024"), "{shown}");
}

#[test]
fn text_beside_a_run_has_no_secrets() {
    let facts = "- hosts: localhost\n  gather_facts: false\n  tasks: [{set_fact: {code: Wz5Kd8-Pq1, some: {deep: [Wz5Kd8-Pq2]}, cacheable: true}, no_log: true}]\n";
    let cached = "- hosts: localhost\n  gather_facts: false\n  tasks: [{debug: {msg: 'codes {{ code }} {{ some.deep[0] }}'}}]\n";
    let project = Project::new(
        "a: 1\n",
        &[
            ("ansible.cfg", "[defaults]\nfact_caching = jsonfile\nfact_caching_connection = facts\n"),
            ("facts.yml", facts),
            ("cached.yml", cached),
            ("roles/r/tasks/main.yml", "- debug: {msg: '{{ r_code }}'}\n"),
            (
                "roles/r/meta/argument_specs.yml",
                "argument_specs: {main: {options: {r_code: {type: str, no_log: true}}}}\n",
            ),
            ("role.yml", "- {hosts: localhost, roles: [{role: r, r_code: Wz5Kd8-Pq3}]}\n"),
            (
                "wrong.yml",
                "- hosts: localhost\n  tasks:\n    - file: {path: /x, state: Wz5Kd8-Pq4}\n      no_log: true\n",
            ),
            ("inventory.sh", "#!/bin/sh\necho 'login failed: db_password=Wz5Kd8-Pq5' >&2\nexit 1\n"),
        ],
    );
    let script = project.path().join("inventory.sh");
    std::fs::set_permissions(script, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    for (line, readable) in [
        ("play facts.yml", "ok=1"),
        ("play cached.yml", "codes ********"),
        ("explain r_code role.yml", "role.yml:1"),
        ("play wrong.yml", "E0147"),
        ("play cached.yml -i inventory.sh", "login failed"),
    ] {
        let shown = project.run(line);
        assert!(shown.contains(readable), "{line}: {shown}");
        assert_eq!(leaks(&shown, &["Wz5Kd8"]), Vec::<&str>::new(), "{line}");
    }
}

#[test]
fn names_of_hosts_stay_readable() {
    let play = "- hosts: all\n  gather_facts: false\n  vars_files: [vault.yml]\n  tasks: [{debug: {msg: 'host {{ db_host }}, password {{ pw }}'}}, {debug: {var: db_host}}]\n";
    let project = Project::new(
        "db_host: db1.example.org\ndomain: example.org\npw: Kd83-Lw2Vx9Tz\n",
        &[("play.yml", play)],
    );
    let shown = project.run("play play.yml -i db1.example.org, -c local");
    for text in [
        "ok: [db1.example.org]",
        "host db1.example.org, password ********",
        "\"db_host\": \"********\"",
        "db1.example.org            : ok=2",
    ] {
        assert!(shown.contains(text), "{text}: {shown}");
    }
}

#[test]
fn secrets_that_look_like_words_or_have_unusual_names_are_masked() {
    let play = r#"
- hosts: all
  gather_facts: false
  vars: {mysql_password_root: Rt7-quince, secret_key_base: 9f86d081884c, url: "https://joe:medlarjelly@db/"}
  tasks:
    - {command: cat word, register: word, no_log: true}
    - {slurp: {src: phrase}, register: phrase, no_log: true}
    - debug: {msg: "{{ word.stdout }}, {{ phrase.content | b64decode | trim }}"}
    - debug: {msg: "{{ mysql_password_root }} {{ secret_key_base }} {{ url | urlsplit('password') }} shown"}
"#;
    let files = [("play.yml", play), ("word", "damsonplumcheese\n"), ("phrase", "sloe gin in winter\n")];
    let shown = Project::new("a: 1", &files)
        .run("play play.yml -i h1, -c local -vv --report run.html --events run.jsonl --junit run.xml");
    assert!(shown.contains("******** ******** ******** shown"), "{shown}");
    assert_eq!(leaks(&shown, &["quince", "9f86d081884c", "medlar", "damson", "sloe gin"]), [""; 0]);
}
