//! Results never depend on which host is faster: what ansible-core's linear strategy shows to a task is what it reads.
//!
//! Three hosts, one of them slow. All are this machine behind a stand-in for a container engine, so that each has a
//! helper of its own and gets tasks ahead of their turn.

use std::fmt::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

const HOSTS: [&str; 3] = ["h1", "h2", "h3"];

/// Everybody's `value`, wherever it is written.
const ALL: &str = "{{ groups.all | map('extract', hostvars, 'value') | join(' ') }}";

/// A folder with the program, a container engine whose containers are this machine, and an inventory.
struct Place {
    dir: tempfile::TempDir,
}

impl Place {
    fn new(inventory: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let program = dir.path().join("ansible-playbook");
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_quorate"), program).unwrap();
        let place = Place { dir };
        place.write("docker", "#!/bin/sh\nwhile [ \"$1\" != sh ]; do shift; done\nexec \"$@\"\n");
        let engine = place.path("docker");
        std::fs::set_permissions(engine, std::fs::Permissions::from_mode(0o755)).unwrap();
        place.write("hosts", inventory);
        place
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap_or_else(|_| "no such file".into())
    }

    fn play(&self, text: &str) -> (String, Option<i32>) {
        self.write("play.yml", text);
        let run = Command::new("ansible-playbook")
            .args(["-i", "hosts", "play.yml"])
            .current_dir(self.dir.path())
            .env_clear()
            .env("PATH", format!("{}:/usr/bin:/bin", self.dir.path().display()))
            .env("HOME", self.dir.path())
            .env("LC_ALL", "C.UTF-8")
            .env("ANSIBLE_NOCOLOR", "1")
            .stdin(std::process::Stdio::null())
            .output()
            .unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (text(&run.stdout) + &text(&run.stderr), run.status.code())
    }
}

fn three() -> Place {
    Place::new(
        "h1\nh2\nh3\n[all:vars]\nansible_connection=docker\nansible_python_interpreter=/usr/bin/python3\n",
    )
}

/// A task that takes a moment on one host, and touches nothing but that host.
fn slow(host: &str) -> String {
    format!(
        "  - copy: {{content: '', dest: '{{{{ playbook_dir }}}}/nap-{{{{ inventory_hostname }}}}', validate: \"sh -c 'sleep 0.3' %s\"}}\n    when: inventory_hostname == '{host}'\n"
    )
}

/// Ways to read other hosts' variables: a name, and the task that leaves what it read in `out-NAME-HOST`.
fn readers() -> Vec<(&'static str, String)> {
    let copy = |name: &str, content: &str, more: &str| {
        format!(
            "  - copy:\n      content: \"{content}\"\n      dest: '{{{{ playbook_dir }}}}/out-{name}-{{{{ inventory_hostname }}}}'\n{more}"
        )
    };
    let template =
        "  - template: {src: outer.j2, dest: '{{ playbook_dir }}/out-file-{{ inventory_hostname }}'}\n";
    vec![
        ("direct", copy("direct", ALL, "")),
        ("file", template.into()),
        ("lookup", copy("lookup", "{{ lookup('template', 'outer.j2') | trim }}", "")),
        ("play-vars", copy("play-vars", "{{ of_play }}", "")),
        ("vars-files", copy("vars-files", "{{ of_file }}", "")),
        (
            "include-vars",
            format!("  - include_vars: later.yml\n{}", copy("include-vars", "{{ of_include }}", "")),
        ),
        (
            "set-fact",
            format!("  - set_fact: {{seen: \"{{{{ of_play }}}}\"}}\n{}", copy("set-fact", "{{ seen }}", "")),
        ),
        ("role", "  - import_role: {name: reads}\n".into()),
        ("loop", copy("loop", "{{ item }}", "    loop: ['{{ of_play }}']\n")),
        ("vars", copy("vars", "{{ vars.of_play }}", "")),
        (
            "verdict",
            format!(
                "  - stat: {{path: /etc/hostname}}\n    register: looked\n    failed_when: false\n    changed_when: of_play is search('h1.* h2.* h3')\n{}",
                copy("verdict", "{{ of_play if looked.changed else 'the verdict saw something else' }}", "")
            ),
        ),
    ]
}

fn prepare(place: &Place) {
    place.write("templates/outer.j2", "{% include 'inner.j2' %}");
    place.write("templates/inner.j2", ALL);
    place.write("first.yml", &format!("of_file: \"{ALL}\"\n"));
    place.write("later.yml", &format!("of_include: \"{ALL}\"\n"));
    place.write("roles/reads/defaults/main.yml", &format!("of_role: \"{ALL}\"\n"));
    let task = "- copy:\n    content: \"{{ of_role }}\"\n    dest: '{{ playbook_dir }}/out-role-{{ inventory_hostname }}'\n";
    place.write("roles/reads/tasks/main.yml", task);
}

fn head() -> String {
    format!(
        "- hosts: all\n  gather_facts: false\n  vars_files: [first.yml]\n  vars: {{of_play: \"{ALL}\"}}\n  tasks:\n"
    )
}

#[test]
fn readers_see_what_slower_hosts_set_in_front() {
    let place = three();
    prepare(&place);
    let mut play = head();
    for (nth, (name, task)) in readers().into_iter().enumerate() {
        play += &slow(HOSTS[nth % 3]);
        writeln!(play, "  - set_fact: {{value: '{{{{ inventory_hostname }}}}-{name}'}}").unwrap();
        play += &task;
    }
    let (printed, status) = place.play(&play);
    assert_eq!(status, Some(0), "{printed}");
    for (name, _) in readers() {
        for host in HOSTS {
            let expected = format!("h1-{name} h2-{name} h3-{name}");
            assert_eq!(place.read(&format!("out-{name}-{host}")), expected, "{name} on {host}");
        }
    }
}

#[test]
fn slow_readers_do_not_see_what_faster_hosts_set_behind() {
    let place = three();
    prepare(&place);
    let mut play = head();
    for (nth, (name, task)) in readers().into_iter().enumerate() {
        let host = HOSTS[nth % 3];
        writeln!(play, "  - set_fact: {{value: '{{{{ inventory_hostname }}}}-{name}'}}").unwrap();
        play += &slow(host);
        // only the slow one reads: the others are long at the next tasks
        let conditioned = |line: &str| match line.strip_prefix("  - ") {
            Some(task) => format!("  - when: inventory_hostname == '{host}'\n    {task}\n"),
            None => format!("{line}\n"),
        };
        play.extend(task.lines().map(conditioned));
        play += "  - set_fact: {value: 'too late'}\n";
    }
    let (printed, status) = place.play(&play);
    assert_eq!(status, Some(0), "{printed}");
    for (nth, (name, _)) in readers().into_iter().enumerate() {
        let expected = format!("h1-{name} h2-{name} h3-{name}");
        assert_eq!(place.read(&format!("out-{name}-{}", HOSTS[nth % 3])), expected, "{name}");
    }
}

#[test]
fn play_hosts_are_those_left_at_the_task() {
    let place = three();
    let names = "{{ ansible_play_hosts | join(' ') }} of {{ ansible_play_batch | join(' ') }}";
    let write = |name: &str| {
        format!(
            "  - copy: {{content: \"{names}\", dest: '{{{{ playbook_dir }}}}/{name}-{{{{ inventory_hostname }}}}'}}\n"
        )
    };
    let play = format!(
        "- hosts: all\n  gather_facts: false\n  tasks:\n{}{}{}{}{}",
        slow("h2"),
        write("first"),
        "  - stat: {path: /etc/hostname}\n    failed_when: inventory_hostname == 'h1'\n",
        slow("h2"),
        write("second"),
    );
    let (printed, status) = place.play(&play);
    assert_eq!(status, Some(2), "{printed}");
    for host in HOSTS {
        assert_eq!(place.read(&format!("first-{host}")), "h1 h2 h3 of h1 h2 h3", "{host}");
    }
    for host in ["h2", "h3"] {
        assert_eq!(place.read(&format!("second-{host}")), "h2 h3 of h2 h3", "{host}");
    }
}

/// Hosts see what the others have written to a folder that they share, also if their names do not show that.
#[test]
fn hosts_see_the_earlier_tasks_of_all_in_a_shared_folder() {
    let play = |dir: &Path| {
        let dir = dir.display();
        format!(
            "- hosts: all\n  gather_facts: false\n  tasks:\n{}  - copy: {{content: \"{{{{ inventory_hostname }}}}\", dest: '{dir}/parts/{{{{ inventory_hostname }}}}'}}\n  - find: {{paths: '{dir}/parts'}}\n    register: found\n  - assert: {{that: found.matched == 3, quiet: true}}\n",
            slow("h2")
        )
    };
    let same = "h1 ansible_host=box\nh2 ansible_host=box\nh3 ansible_host=box\n[all:vars]\nansible_connection=docker\nansible_python_interpreter=/usr/bin/python3\n";
    for inventory in [
        same,
        &same.replace(" ansible_host=box", ""),
        "h1\nh2\nh3\n[all:vars]\nansible_connection=local\nansible_python_interpreter=/usr/bin/python3\n",
    ] {
        let place = Place::new(inventory);
        std::fs::create_dir(place.path("parts")).unwrap();
        let (printed, status) = place.play(&play(place.dir.path()));
        assert_eq!(status, Some(0), "{printed}");
    }
}

/// What one host brings to the controller is there for every host's next task; what a lookup runs sees the task's
/// moment.
#[test]
fn files_of_the_controller_are_ordered() {
    let place = three();
    let play = format!(
        "- hosts: all\n  gather_facts: false\n  tasks:\n{}  - fetch: {{src: /etc/hostname, dest: '{{{{ playbook_dir }}}}/buffer/f', flat: true}}\n    when: inventory_hostname == 'h2'\n  - copy: {{src: '{{{{ playbook_dir }}}}/buffer/f', dest: '{{{{ playbook_dir }}}}/copy-{{{{ inventory_hostname }}}}'}}\n{}  - set_fact: {{made: \"{{{{ lookup('pipe', 'echo x >>' ~ playbook_dir ~ '/made-' ~ inventory_hostname) }}}}\"}}\n  - set_fact: {{count: \"{{{{ lookup('pipe', 'ls ' ~ playbook_dir ~ '/made-* | wc -l') }}}}\"}}\n  - assert: {{that: count == '3', quiet: true}}\n",
        slow("h2"),
        slow("h3"),
    );
    let (printed, status) = place.play(&play);
    assert_eq!(status, Some(0), "{printed}");
    for host in HOSTS {
        assert_eq!(place.read(&format!("copy-{host}")), std::fs::read_to_string("/etc/hostname").unwrap());
        assert_eq!(place.read(&format!("made-{host}")), "x\n", "a lookup that leaves a trace runs once");
    }
}

/// A task is named as the first host of the play has it, whichever comes to it first.
#[test]
fn names_of_tasks_are_the_first_hosts() {
    let place = three();
    let play = format!(
        "- hosts: all\n  gather_facts: false\n  tasks:\n{}  - name: look at {{{{ inventory_hostname }}}}\n    stat: {{path: /etc/hostname}}\n",
        slow("h1")
    );
    let (printed, _) = place.play(&play);
    assert!(printed.contains("TASK [look at h1]"), "{printed}");
}
