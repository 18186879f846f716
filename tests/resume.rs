//! Runs that are killed, and resumed: nothing is lost, and only what was in flight happens twice.

use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

const PLAY: &str = r#"
- hosts: all
  gather_facts: false
  tasks:
    - name: Begin
      shell: echo begin-{{ inventory_hostname }} >> log; echo of-{{ inventory_hostname }}
      register: one
      notify: restart
    - name: Keep
      set_fact: {kept: "{{ one.stdout }}"}
    - include_tasks: more.yml
      loop: [1, 2, 3]
      loop_control: {loop_var: turn}
    - name: For all
      shell: echo once >> log
      run_once: true
    - block:
        - shell: "echo try-{{ kept }} >> log; false"
      rescue:
        - shell: "echo rescue-{{ kept }} >> log"
    - name: End
      shell: "echo end-{{ kept }} >> log"
  handlers:
    - name: restart
      shell: echo handler-{{ kept }} >> log
"#;
const MORE: &str = "- shell: \"sleep 0.02; echo more-{{ turn }}-{{ kept }} >> log\"\n";

fn quorate(dir: &Path, args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command
        .args(args)
        .current_dir(dir)
        .env_clear()
        .env("PATH", "/usr/bin:/bin")
        .env("HOME", dir.join("home"));
    command.env("LC_ALL", "C.UTF-8").stdin(Stdio::null());
    command
}

fn printed(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

fn stage(dir: &Path) {
    std::fs::create_dir(dir.join("home")).unwrap();
    std::fs::write(dir.join("p.yml"), PLAY).unwrap();
    std::fs::write(dir.join("more.yml"), MORE).unwrap();
}

const ARGS: &[&str] = &["play", "p.yml", "-i", "a,b,c,", "-c", "local"];

/// Every line that a whole run writes, in any order.
fn whole() -> Vec<String> {
    let mut lines = vec!["once".to_owned()];
    for host in ["a", "b", "c"] {
        lines.push(format!("begin-{host}"));
        for what in ["more-1", "more-2", "more-3", "try", "rescue", "end", "handler"] {
            lines.push(format!("{what}-of-{host}"));
        }
    }
    lines.sort();
    lines
}

fn log(dir: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(dir.join("log")).unwrap_or_default();
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    lines.sort();
    lines
}

#[test]
fn killed_run_can_be_resumed() {
    // moments from before the first task to after the last one
    for (round, millis) in [20u64, 45, 70, 95, 120, 150, 180, 220, 260, 320].into_iter().enumerate() {
        let dir = tempfile::tempdir().unwrap();
        stage(dir.path());
        let mut kills = 0;
        let ahead = round % 2 == 0;
        let quorate = |dir: &Path, args: &[&str]| {
            let mut command = quorate(dir, args);
            if !ahead {
                command.env("QUORATE_BATCH", "off");
            }
            command
        };
        let mut began = quorate(dir.path(), ARGS);
        loop {
            let mut child = began.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
            std::thread::sleep(Duration::from_millis(millis));
            if child.try_wait().unwrap().is_some() || kills == 3 {
                let ended = child.wait_with_output().unwrap();
                // killed when it had ended, and was only about to leave
                let over = printed(&ended).contains("has finished") && kills > 0;
                assert!(ended.status.success() || over, "round {round}, {kills} kills: {}", printed(&ended));
                break;
            }
            // SIGKILL
            child.kill().unwrap();
            child.wait().unwrap();
            kills += 1;
            // what was in flight ends by itself
            std::thread::sleep(Duration::from_millis(60));
            let runs = quorate(dir.path(), &["history"]).output().unwrap();
            let broke_off = printed(&runs).contains("killed");
            let mut done = log(dir.path());
            done.dedup();
            if !broke_off && done == whole() {
                // it had ended, and was only about to leave
                break;
            }
            began = if broke_off {
                quorate(dir.path(), &["play", "--resume", "last"])
            } else {
                quorate(dir.path(), ARGS)
            };
        }
        let mut once = log(dir.path());
        let all = once.len();
        once.dedup();
        assert_eq!(once, whole(), "round {round}, {kills} kills");
        // three hosts, each with one task that runs
        assert!(
            all - once.len() <= 3 * kills,
            "round {round}: {} twice after {kills} kills",
            all - once.len()
        );
    }
}

/// On hosts with a helper: many tasks and items are on their way when the controller dies, and their hosts continue for
/// a moment. What they have done by then is not done again, and what it changed still notifies.
const AHEAD: &str = r#"
- hosts: all
  gather_facts: false
  tasks:
    - name: Items
      shell: echo item-{{ inventory_hostname }}-{{ item }} >> log; sleep 0.01
      args: {chdir: "{{ playbook_dir }}"}
      loop: "{{ range(25) | list }}"
      register: items
    - {name: File 1, copy: {dest: "{{ playbook_dir }}/{{ inventory_hostname }}.1", content: x}, notify: told}
    - {name: File 2, copy: {dest: "{{ playbook_dir }}/{{ inventory_hostname }}.2", content: x}, notify: told}
    - {name: File 3, copy: {dest: "{{ playbook_dir }}/{{ inventory_hostname }}.3", content: x}, notify: told}
    - {name: File 4, copy: {dest: "{{ playbook_dir }}/{{ inventory_hostname }}.4", content: x}, notify: told}
    - name: Alone
      shell: echo alone-{{ inventory_hostname }}-{{ items.results | length }} >> log
      args: {chdir: "{{ playbook_dir }}"}
    - name: More
      shell: echo more-{{ inventory_hostname }}-{{ item }} >> log; sleep 0.01
      args: {chdir: "{{ playbook_dir }}"}
      loop: "{{ range(25) | list }}"
  handlers:
    - name: told
      shell: echo told-{{ inventory_hostname }} >> log
      args: {chdir: "{{ playbook_dir }}"}
"#;

/// A container engine whose containers are this machine: hosts with a helper, and nothing to set up. Gives the path.
fn engine(at: &Path) -> String {
    let engine = at.join("docker");
    std::fs::write(&engine, "#!/bin/sh\nwhile [ \"$1\" != sh ]; do shift; done\nexec \"$@\"\n").unwrap();
    std::fs::set_permissions(&engine, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    format!("{}:/usr/bin:/bin", at.display())
}

/// Commands whose results are in no journal when the controller is killed.
const APART: &str = r#"
- hosts: all
  gather_facts: false
  tasks:
    - name: Kept
      shell: echo kept >> log
      args: {chdir: "{{ playbook_dir }}"}
    - name: Hidden
      shell: echo hidden >> log; echo quite-hidden
      args: {chdir: "{{ playbook_dir }}"}
      register: hidden
      no_log: true
    - name: Tried
      shell: "echo tried >> log; n=$(grep -c tried log); [ $n != 2 ] || until [ -e go ]; do sleep 0.02; done; [ $n -ge 4 ]"
      args: {chdir: "{{ playbook_dir }}"}
      register: tried
      until: tried.rc == 0
      retries: 9
      delay: 0
    - name: Apart
      shell: "echo apart >> log; until [ -e end ]; do sleep 0.02; done"
      args: {chdir: "{{ playbook_dir }}"}
      async: 60
      poll: 1
    - name: Told
      shell: echo {{ hidden.stdout }}-{{ tried.attempts }} >> log
      args: {chdir: "{{ playbook_dir }}"}
"#;

#[test]
fn hidden_results_and_detached_jobs_are_taken_from_the_host() {
    let dir = tempfile::tempdir().unwrap();
    let at = dir.path();
    std::fs::create_dir(at.join("home")).unwrap();
    std::fs::write(at.join("p.yml"), APART).unwrap();
    let path = engine(at);
    let run = |args: &[&str]| {
        let mut command = quorate(at, args);
        command.env("PATH", &path).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    };
    let count = |what: &str| log(at).iter().filter(|line| *line == what).count();
    // killed in the second attempt, and while the detached job runs
    let mut args = vec!["play", "p.yml", "-i", "a,", "-c", "docker"];
    for (line, times) in [("tried", 2), ("apart", 1)] {
        let mut child = run(&args).spawn().unwrap();
        while count(line) < times {
            assert!(child.try_wait().unwrap().is_none(), "{}", printed(&child.wait_with_output().unwrap()));
            std::thread::sleep(Duration::from_millis(10));
        }
        child.kill().unwrap();
        child.wait().unwrap();
        std::fs::write(at.join("go"), "").unwrap();
        args = vec!["play", "--resume", "last"];
    }
    std::fs::write(at.join("end"), "").unwrap();
    let ended = run(&args).output().unwrap();
    assert!(ended.status.success(), "{}", printed(&ended));
    assert!(!printed(&ended).contains("quite-hidden"), "{}", printed(&ended));
    // the first two attempts were of the run that died; the resumed ones counted from one
    assert_eq!((count("kept"), count("hidden"), count("apart")), (1, 1, 1));
    assert_eq!((count("tried"), count("quite-hidden-2")), (4, 1), "{:?}", log(at));
}

/// Runs a task and then one that fails, and resumes the run. Returns the log after each of both runs, and how the second has ended.
fn resume_after(task: &str, between: impl Fn(&Path)) -> (Vec<String>, Vec<String>, Output) {
    let dir = tempfile::tempdir().unwrap();
    let at = dir.path();
    stage(at);
    let play = format!(
        "- hosts: all\n  gather_facts: false\n  tasks:\n  - {{name: Pay, register: paid, {task}}}\n  - shell: test -e go && echo then >>log\n"
    );
    std::fs::write(at.join("p.yml"), play).unwrap();
    let first = quorate(at, &["play", "p.yml", "-i", "a,", "-c", "local"]).output().unwrap();
    assert_eq!(first.status.code(), Some(2), "{task}: {}", printed(&first));
    let before = log(at);
    std::fs::write(at.join("go"), "").unwrap();
    between(at);
    let second = quorate(at, &["play", "--resume", "last"]).output().unwrap();
    (before, log(at), second)
}

#[test]
fn finished_command_is_replayed_from_its_host() {
    for (task, rest) in [
        ("shell: echo paid >>log, no_log: true", &["then"][..]),
        ("shell: echo paid >>log; false, no_log: true, failed_when: false", &["then"]),
        ("shell: echo paid >>log, no_log: true, until: paid.rc == 0", &["then"]),
        ("shell: echo paid >>log, no_log: true, async: 60, poll: 1", &["then"]),
        (
            "shell: '{{ item }} && echo {{ item | length }} >>log', no_log: true, loop: [':', test -e go]",
            &["10", "then"],
        ),
    ] {
        let (mut wanted, after, second) = resume_after(task, |_| ());
        assert_eq!(wanted.len(), 1, "{task}");
        wanted.extend(rest.iter().map(ToString::to_string));
        assert_eq!((after, second.status.code()), (wanted, Some(0)), "{task}: {}", printed(&second));
    }
}

#[test]
fn finished_command_without_a_result_is_refused() {
    let lose_results: fn(&Path) = |at| std::fs::remove_dir_all(at.join("home/.cache/quorate")).unwrap();
    let cases: [(&str, fn(&Path)); 5] = [
        ("shell: echo paid >>log; seq 300000", |_| ()),
        ("shell: echo paid >>log, no_log: true, ignore_errors: true, failed_when: false", lose_results),
        ("shell: 'echo paid >>log # {{ now().timestamp() }}', no_log: true", |_| ()),
        ("raw: echo paid >>log, no_log: true", |_| ()),
        ("raw: '{{ item }} && echo paid >>log', loop: [':', test -e go]", |_| ()),
    ];
    for (task, between) in cases {
        let (_, after, second) = resume_after(task, between);
        let text = printed(&second);
        assert_eq!((after, second.status.code()), (vec!["paid".to_owned()], Some(7)), "{task}: {text}");
        assert!(text.contains("on a, the task `Pay`") && text.contains("--start-over"), "{task}: {text}");
    }
}

#[test]
fn random_fact_is_refused_and_a_repeatable_one_is_set_again() {
    for (value, status) in [
        ("lookup('password', '/dev/null')", 7),
        ("1000000 | random", 7),
        ("lookup('community.general.random_string')", 7),
        ("lookup('password', 'kept')", 0),
        ("1000000 | random(seed=inventory_hostname)", 0),
    ] {
        let (_, after, second) = resume_after(&format!("set_fact: {{word: \"{{{{ {value} }}}}\"}}"), |_| ());
        let text = printed(&second);
        assert_eq!((after.is_empty(), second.status.code()), (status == 7, Some(status)), "{value}: {text}");
        assert_eq!(text.contains("has set a random value"), status == 7, "{value}: {text}");
    }
}

/// The journal has nothing of the command: only the host knows that it runs, and then that it has finished.
#[test]
fn command_that_outlives_the_controller_is_not_started_again() {
    let dir = tempfile::tempdir().unwrap();
    let at = dir.path();
    stage(at);
    let task = "{shell: 'echo paid >>log; while [ $(wc -l <log) = 1 -a ! -e go ]; do sleep 0.05; done; seq 300000', args: {chdir: '{{ playbook_dir }}'}}";
    std::fs::write(at.join("p.yml"), format!("[{{hosts: all, gather_facts: false, tasks: [{task}]}}]"))
        .unwrap();
    let path = engine(at);
    let mut first = quorate(at, &["play", "p.yml", "-i", "a,", "-c", "docker"]);
    let mut child = first.env("PATH", &path).stdout(Stdio::null()).spawn().unwrap();
    while lines(at) == 0 {
        assert!(child.try_wait().unwrap().is_none(), "the run has ended early");
        std::thread::sleep(Duration::from_millis(10));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    for state in ["is still running", "has finished, but its result is not recorded"] {
        let ended = quorate(at, &["play", "--resume", "last"]).env("PATH", &path).output().unwrap();
        assert!(ended.status.code() == Some(7) && printed(&ended).contains(state), "{}", printed(&ended));
        std::fs::write(at.join("go"), "").unwrap();
    }
    assert_eq!(log(at), ["paid"]);
}

#[test]
fn host_that_is_lost_before_it_reports_its_results_is_not_taken_for_one_without() {
    let dir = tempfile::tempdir().unwrap();
    let at = dir.path();
    stage(at);
    let tasks = "{shell: 'echo paid >>{{ playbook_dir }}/log', no_log: true}, {shell: 'test -e {{ playbook_dir }}/go'}";
    std::fs::write(at.join("p.yml"), format!("[{{hosts: all, gather_facts: false, tasks: [{tasks}]}}]"))
        .unwrap();
    let path = engine(at);
    let run = |args: &[&str]| quorate(at, args).env("PATH", &path).output().unwrap();
    assert_eq!(run(&["play", "p.yml", "-i", "a,", "-c", "docker"]).status.code(), Some(2));

    // the input of the helper ends with the question for its results
    let whole = std::fs::read_to_string(at.join("docker")).unwrap();
    let cut = "exec \"$@\" < <(perl -e 'syswrite STDOUT, $_ while sysread(STDIN, $_, 65536) && !/seals.{0,20}[0-9a-f]{64}/s')";
    std::fs::write(at.join("docker"), whole.replace("/bin/sh", "/bin/bash").replace("exec \"$@\"", cut))
        .unwrap();
    std::fs::write(at.join("go"), "").unwrap();
    let lost = printed(&run(&["play", "--resume", "last"]));
    assert!(lost.contains("the host has not reported its results") && lost.contains("try again"), "{lost}");

    std::fs::write(at.join("docker"), whole).unwrap();
    let ended = run(&["play", "--resume", "last"]);
    assert_eq!((log(at), ended.status.code()), (vec!["paid".to_owned()], Some(0)), "{}", printed(&ended));
}

#[test]
fn delegated_facts_stay_with_their_host() {
    const DELEGATES: &str = r"
- hosts: all
  gather_facts: false
  tasks:
    - {set_fact: {mark: set}, run_once: true, delegate_to: a, delegate_facts: true}
    - shell: touch reached; until [ -e go ]; do sleep 0.02; done
    - shell: echo {{ inventory_hostname }}-{{ mark | default('unset') }} >>log
";
    let dir = tempfile::tempdir().unwrap();
    let at = dir.path();
    stage(at);
    std::fs::write(at.join("p.yml"), DELEGATES).unwrap();
    let mut child = quorate(at, ARGS).stdout(Stdio::null()).spawn().unwrap();
    while !at.join("reached").exists() {
        assert!(child.try_wait().unwrap().is_none(), "the run has ended early");
        std::thread::sleep(Duration::from_millis(10));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    std::fs::write(at.join("go"), "").unwrap();
    let ended = quorate(at, &["play", "--resume", "last"]).output().unwrap();
    assert_eq!(log(at), ["a-set", "b-unset", "c-unset"], "{}", printed(&ended));
}

/// How much has been done so far.
fn lines(at: &Path) -> usize {
    std::fs::read_to_string(at.join("log")).map_or(0, |log| log.lines().count())
}

#[test]
fn pipelined_results_are_not_repeated() {
    let mut wanted = Vec::new();
    for host in ["a", "b"] {
        wanted.extend([format!("alone-{host}-25"), format!("told-{host}")]);
        for item in 0..25 {
            wanted.extend([format!("item-{host}-{item}"), format!("more-{host}-{item}")]);
        }
    }
    wanted.sort();
    let mut killed = 0;
    for (round, first) in [0, 1, 4, 11, 18, 26, 37, 50].into_iter().enumerate() {
        let dir = tempfile::tempdir().unwrap();
        let at = dir.path();
        std::fs::create_dir(at.join("home")).unwrap();
        std::fs::write(at.join("p.yml"), AHEAD).unwrap();
        let path = engine(at);
        let args = ["play", "p.yml", "-i", "a,b,", "-c", "docker"];
        let run = |args: &[&str]| {
            let mut command = quorate(at, args);
            command.env("PATH", &path).stdout(Stdio::piped()).stderr(Stdio::piped());
            command
        };
        let mut next = run(&args);
        let mut kills = 0;
        let last = loop {
            let mut child = next.spawn().unwrap();
            // by what has been done, not by the clock: a fast machine is not done before, a slow one has begun
            let enough = lines(at) + first + 6 * kills as usize;
            while lines(at) < enough && child.try_wait().unwrap().is_none() {
                std::thread::sleep(Duration::from_millis(2));
            }
            if kills == 3 || child.try_wait().unwrap().is_some() {
                let ended = child.wait_with_output().unwrap();
                let over = printed(&ended).contains("has finished") && kills > 0;
                assert!(ended.status.success() || over, "round {round}, {kills} kills: {}", printed(&ended));
                break printed(&ended);
            }
            child.kill().unwrap();
            child.wait().unwrap();
            kills += 1;
            let broke_off = printed(&run(&["history"]).output().unwrap()).contains("killed");
            next = if broke_off { run(&["play", "--resume", "last"]) } else { run(&args) };
        };
        let all = log(at);
        let mut once = all.clone();
        once.dedup();
        assert_eq!(once, wanted, "round {round}, {kills} kills");
        let twice = all.len() - once.len();
        // one in flight a host
        assert!(twice as u64 <= 2 * kills, "round {round}: {twice} twice after {kills} kills");
        let left = || -> Vec<_> {
            let files = std::fs::read_dir(at.join("home/.cache/quorate")).unwrap().flatten();
            files.map(|e| e.file_name()).filter(|n| n.to_string_lossy().starts_with("kept")).collect()
        };
        // a host that the last run had nothing to ask of keeps what it has for some days
        let spoke = ["a", "b"].iter().all(|host| last.contains(&format!("changed: [{host}]")));
        // the helper deletes them when its connection ends, and nothing waits for that
        let ended = (0..200).any(|_| {
            left().is_empty() || {
                std::thread::sleep(Duration::from_millis(50));
                false
            }
        });
        assert!(!spoke || ended, "a run that has ended well leaves nothing: {:?}\n{last}", left());
        killed += kills;
    }
    assert!(killed > 4, "only {killed} kills");
}

#[test]
fn run_resumes_from_a_journal_torn_at_any_byte() {
    let dir = tempfile::tempdir().unwrap();
    stage(dir.path());
    let run = quorate(dir.path(), ARGS).output().unwrap();
    assert!(run.status.success(), "{}", printed(&run));
    let runs = dir.path().join("home/.local/state/quorate/runs");
    let journal = std::fs::read_dir(&runs)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .find(|path| path.extension().is_some_and(|e| e == "run"))
        .unwrap();
    let bytes = std::fs::read(&journal).unwrap();
    let id = journal.file_stem().unwrap().to_string_lossy().rsplit('-').next().unwrap().to_owned();
    let mut cuts: Vec<usize> = (1..14).map(|part| bytes.len() * part / 14).collect();
    cuts.push(bytes.len() - 1);
    for cut in cuts {
        for entry in std::fs::read_dir(&runs).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|e| e == "run") {
                std::fs::remove_file(path).unwrap();
            }
        }
        std::fs::write(&journal, &bytes[..cut]).unwrap();
        std::fs::remove_file(dir.path().join("log")).ok();
        let again = quorate(dir.path(), &["play", "--resume", &id]).output().unwrap();
        assert!(again.status.success(), "cut at {cut}: {}", printed(&again));
        let left = log(dir.path());
        let all = whole();
        // replayed tasks do not run again, and the others run once
        assert!(left.iter().all(|line| all.contains(line)), "cut at {cut}: {left:?}");
        let mut once = left.clone();
        once.dedup();
        assert_eq!(once, left, "cut at {cut}");
        if cut + 1 == bytes.len() {
            assert!(left.is_empty(), "everything stands: {left:?}");
        }
    }
}

#[test]
fn secrets_are_in_no_journal() {
    let dir = tempfile::tempdir().unwrap();
    let at = dir.path();
    std::fs::create_dir(at.join("home")).unwrap();
    std::fs::write(at.join("vault-pass"), "open sesame now\n").unwrap();
    let mut vault =
        quorate(at, &["vault", "encrypt_string", "--vault-password-file", "vault-pass", "Sw0rdfish-7"]);
    let vaulted = String::from_utf8(vault.output().unwrap().stdout).unwrap();
    let vaulted = vaulted.trim().replace('\n', "\n      ");
    std::fs::write(
        at.join("p.yml"),
        format!(
            r#"
- hosts: all
  gather_facts: false
  vars:
    plain_word: {vaulted}
  tasks:
    - name: Says it
      shell: "echo is {{{{ plain_word }}}}"
      register: said
    - name: Hides it
      shell: "echo Hidden-Word-9"
      no_log: true
      register: hidden
    - name: Given
      shell: "echo {{{{ given }}}}"
      no_log: true
      register: third
    - name: Reads them
      shell: "test '{{{{ said.stdout }}}}' = 'is Sw0rdfish-7' -a '{{{{ hidden.stdout }}}}' = Hidden-Word-9"
    - name: Fails
      shell: "echo Sw0rdfish-7 >&2; test -e go"
"#
        ),
    )
    .unwrap();
    let args = [
        "play",
        "p.yml",
        "-i",
        "a,",
        "-c",
        "local",
        "--vault-password-file",
        "vault-pass",
        "-e",
        "given=Extra-Word-5",
    ];
    let run = quorate(at, &args).output().unwrap();
    assert_eq!(run.status.code(), Some(2), "{}", printed(&run));
    let mut seen = 0;
    for entry in std::fs::read_dir(at.join("home/.local/state/quorate/runs")).unwrap() {
        let bytes = std::fs::read(entry.unwrap().path()).unwrap();
        for secret in ["Sw0rdfish-7", "Hidden-Word-9", "Extra-Word-5", "open sesame now"] {
            let found = bytes.windows(secret.len()).any(|window| window == secret.as_bytes());
            assert!(!found, "{secret} is in a journal");
        }
        seen += usize::from(bytes.windows(5).any(|window| window == b"Fails"));
    }
    assert_eq!(seen, 1);
    // the host has the results that the journal lacks, and the run ends
    std::fs::write(at.join("go"), "").unwrap();
    let again = quorate(at, &["play", "--resume", "last", "-e", "given=Extra-Word-5"]).output().unwrap();
    assert!(again.status.success(), "{}", printed(&again));
    let text = printed(&again);
    assert!(text.contains("TASK [Says it]") && text.contains("TASK [Hides it]"), "{text}");
    assert!(!text.contains("TASK [Reads them]") && text.contains("TASK [Fails]"), "{text}");
}

#[test]
fn history_has_the_lines_that_a_run_changed() {
    let dir = tempfile::tempdir().unwrap();
    stage(dir.path());
    let file = dir.path().join("app.conf");
    let book = "- hosts: localhost\n  connection: local\n  gather_facts: false\n  tasks:\n    - name: Write it\n      copy: { dest: \"{{ file }}\", content: \"size: 7\\nlimit: {{ limit }}\\npassword: pw-{{ limit }}\\n\" }\n";
    std::fs::write(dir.path().join("conf.yml"), book).unwrap();
    for limit in ["1000", "9000", "9000"] {
        let (file, limit) = (format!("file={}", file.display()), format!("limit={limit}"));
        let ended = quorate(dir.path(), &["play", "conf.yml", "-e", &file, "-e", &limit]).output().unwrap();
        assert!(ended.status.success(), "{}", printed(&ended));
        assert!(!printed(&ended).contains("+limit"), "nobody asked for differences: {}", printed(&ended));
    }
    let runs = printed(&quorate(dir.path(), &["history"]).output().unwrap());
    let ids: Vec<&str> = runs.lines().skip(1).filter_map(|line| line.split_whitespace().next()).collect();
    let shown = |id: &str| printed(&quorate(dir.path(), &["history", id]).output().unwrap());
    assert!(!shown(ids[0]).contains("limit: "), "the last run changed nothing: {}", shown(ids[0]));
    let text = shown(ids[1]);
    assert!(text.contains("-limit: 1000\n") && text.contains("+limit: 9000\n"), "{text}");
    assert!(!text.contains("size") && !text.contains("pw-"), "{text}");
}
