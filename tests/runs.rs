//! Runs on hosts that are this machine: how often controller and host wait for each other, and modules written in Python.

#[path = "playbooks/case.rs"]
mod case;
mod common;

use case::{Case, HOSTS, perform};
use std::path::{Path, PathBuf};

/// A run on hosts behind a slow link. `HOME` in its tasks is a new folder.
#[derive(Clone, Copy)]
struct Far<'a> {
    head: &'a str,
    tasks: &'a str,
    /// The expected number of jobs in each round trip of a host. If there is none, nothing is sent ahead.
    jobs: &'a str,
    command: &'a str,
}

const ONE_HOST: Far<'_> = Far { head: "hosts: h1", tasks: "", jobs: "1", command: "play" };
const TWO_HOSTS: Far<'_> = Far { head: "hosts: all", ..ONE_HOST };

/// All units run. Any other command leaves a file with its name in `HOME`.
const SYSTEMCTL: &str = "#!/bin/sh\ncase $1 in show) printf 'LoadState=loaded\\nActiveState=active\\n' ;; *) touch HOME/$1 ;; esac\n";

impl Far<'_> {
    /// Returns the output, the round trips of all hosts, and the names of the files in `HOME`.
    fn run(self) -> (String, usize, Vec<String>) {
        use std::os::unix::fs::PermissionsExt as _;
        let Far { head, tasks, jobs, command } = self;
        let (programs, home) = (common::programs(), tempfile::tempdir().unwrap());
        let with_home = |text: &str| text.replace("HOME", &home.path().display().to_string());

        let link = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/differential/slow_link.py");
        std::os::unix::fs::symlink(link, programs.path().join("docker")).unwrap();
        std::fs::remove_file(programs.path().join("ansible-playbook")).unwrap();
        let quorate = format!("#!/bin/sh\nexec quorate {command} \"$@\"\n");
        for (name, text) in [("systemctl", with_home(SYSTEMCTL)), ("ansible-playbook", quorate)] {
            std::fs::write(programs.path().join(name), text).unwrap();
            std::fs::set_permissions(programs.path().join(name), std::fs::Permissions::from_mode(0o755))
                .unwrap();
        }

        let handlers = "[{name: known, debug: {msg: a}}, {name: '{{ 1 }}', listen: topic, debug: {msg: b}}]";
        let play = format!("- {head}\n  gather_facts: false\n  handlers: {handlers}\n  tasks:\n{tasks}");
        let case = Case {
            title: String::new(),
            files: vec![
                ("play.yml".into(), with_home(&play)),
                ("date.j2".into(), "{% if template_run_date %}a{% endif %}".into()),
                ("library/ping".into(), "#!/bin/sh\necho '{\"ansible_facts\": {\"ends\": true}}'\n".into()),
            ],
            args: "--forks 5".into(),
            expected: String::new(),
            differs: false,
        };
        let log = programs.path().join("link");
        let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("cache");
        let env = [
            ("XDG_CACHE_HOME", cache.to_str().unwrap()),
            ("LINK_LOG", log.to_str().unwrap()),
            ("LINK_DELAY", "0.1"),
            ("LINK_CUTS", home.path().to_str().unwrap()),
            ("LINK_HOLD", if jobs.is_empty() { "0" } else { jobs }),
            ("QUORATE_BATCH", if jobs.is_empty() { "off" } else { "on" }),
        ];
        let hosts = "h1 ansible_connection=docker\nh2 ansible_connection=docker\n";
        let printed = perform(&case, programs.path(), hosts, &env);

        // until the helpers have exited
        std::fs::File::open(&log).expect(&printed).lock().unwrap();
        let files =
            std::fs::read_dir(&home).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        (printed, std::fs::read_to_string(log).unwrap().lines().count(), files.collect())
    }

    /// The round trips of these tasks, which have to succeed.
    fn trips(self, tasks: &str, jobs: &str) -> usize {
        let (printed, trips, _) = Far { tasks, jobs, ..self }.run();
        assert!(!printed.contains("\n? "), "{printed}");
        trips
    }
}

/// Tasks and items that change nothing cost one round trip together.
#[test]
fn many_tasks_are_one_round_trip() {
    let safe = [
        "changed_when: false",
        "changed_when: true, notify: [known, topic]",
        "failed_when: false",
        "when: 1 == 1, tags: a, vars: {a: 1}",
        "ignore_errors: true, no_log: true",
        "environment: {A: b}, check_mode: false, diff: true",
    ];
    let task = |i: usize| {
        format!(
            "  - {{file: {{path: HOME, state: directory}}, register: seen{i}, {}}}\n",
            safe[i % safe.len()]
        )
    };
    let tasks: String = (0..12).map(task).collect();
    let looped = "  - stat: {path: '/{{ item }}'}\n    loop: '{{ range(12) | list }}'\n";
    assert_eq!((ONE_HOST.trips(&tasks, ""), ONE_HOST.trips(looped, "")), (12, 12));
    assert_eq!((ONE_HOST.trips(&tasks, "12"), ONE_HOST.trips(looped, "12")), (1, 1));
    // a task that reads what another registers waits for it, and only for it
    let reads = tasks + "  - debug: {msg: '{{ seen3.path }}'}\n  - stat: {path: '{{ seen3.path }}'}\n";
    assert_eq!(ONE_HOST.trips(&reads, "12,1"), 2);
}

#[test]
fn loops_and_skipped_tasks_need_no_round_trips_of_their_own() {
    let loops = "
  - {file: {path: HOME, state: directory}, loop: [1, 2, 3], notify: known}
  - {file: {path: HOME/none, state: touch}, loop: []}
  - {find: {paths: HOME, patterns: '{{ item }}'}, loop: [a, b, c], when: item != 'a'}
  - {stat: {path: HOME}, loop: [7]}
";
    assert_eq!((ONE_HOST.trips(loops, "6"), TWO_HOSTS.trips(loops, "6")), (1, 2));

    let skipped = "
  - stat: {path: /}
  - {include_tasks: missing.yml, when: false}
  - {command: 'false', until: false, delegate_to: h2, when: false}
  - {command: 'false', loop: [1, 2], when: false}
  - stat: {path: /}
";
    assert_eq!((ONE_HOST.trips(skipped, "2"), TWO_HOSTS.trips(skipped, "2")), (1, 2));
}

#[test]
fn each_change_waits_for_the_result_before_it() {
    let tasks = "  - command: 'true'\n  - {shell: 'true', any_errors_fatal: true}\n  - systemd: {name: web, state: restarted}\n";
    assert_eq!(ONE_HOST.trips(tasks, "1,2,1"), 3);
    assert_eq!(TWO_HOSTS.trips(tasks, "1,1,1"), 6);
}

#[test]
fn a_host_that_is_cut_off_begins_no_further_change() {
    let cut = "  - command: touch HOME/cut-h1\n";
    let cases = [
        format!("{cut}  - command: touch HOME/after\n"),
        format!("{cut}  - file: {{path: HOME/after, state: directory}}\n"),
        "  - {command: 'touch HOME/{{ item }}', loop: [cut-h1, after]}\n".to_owned(),
    ];
    for head in ["hosts: h1", "hosts: h1\n  strategy: free"] {
        for tasks in &cases {
            let (printed, _, files) = Far { head, tasks, ..ONE_HOST }.run();
            assert!(printed.contains("unreachable=1"), "{printed}");
            assert_eq!(files, ["cut-h1"], "{printed}");
        }
    }
}

#[test]
fn jobs_that_only_read_are_sent_ahead() {
    assert_eq!(ONE_HOST.trips("  - stat: {path: /}\n  - getent: {database: passwd, key: root}\n", "2"), 1);

    let changes = "  - command: touch HOME/a\n  - file: {path: HOME/b, state: directory}\n".repeat(2);
    let (printed, trips, files) =
        Far { tasks: &changes, jobs: "4", command: "play --check", ..ONE_HOST }.run();
    assert_eq!((trips, files.len()), (1, 0), "{printed}");
}

#[test]
fn the_clock_and_files_are_read_at_the_turn_of_their_task() {
    for read in ["now()", "'%s' | strftime", "lookup('file', 'play.yml') | length", "'/' is exists"] {
        let tasks = format!("  - stat: {{path: /}}\n  - stat: {{path: \"/{{{{ {read} }}}}\"}}\n");
        assert_eq!(ONE_HOST.trips(&tasks, "1,1"), 2, "{read}");
    }
    assert_eq!(ONE_HOST.trips(&"  - template: {src: date.j2, dest: HOME/a}\n".repeat(3), "1,1,1"), 3);
}

#[test]
fn a_wait_of_one_host_discards_the_early_answers_of_another() {
    for wait in [
        "stat: {path: HOME/late}, register: late, until: late.stat.exists, retries: 60, delay: 1",
        "wait_for: {path: HOME/late}",
    ] {
        let tasks = format!(
            "
  - shell: (sleep 1; touch HOME/late) >/dev/null 2>&1 &
  - stat: {{path: /}}
  - {{{wait}, when: inventory_hostname == 'h1'}}
  - {{stat: {{path: HOME/late}}, register: seen}}
  - assert: {{that: seen.stat.exists}}
"
        );
        TWO_HOSTS.trips(&tasks, "1");
    }
}

/// No task has anything to do.
const SECOND_RUN: &str = "
  - systemd: {name: web, state: started}
  - {stat: {path: /}, register: top, failed_when: not top.stat.exists}
  - {file: {path: HOME, state: directory}, any_errors_fatal: true, notify: \"{{ 'known' }}\"}
  - {systemd: {name: '{{ item }}', state: started}, loop: [a, b, c], loop_control: {label: '{{ item }}'}}
  - file: {path: /usr/..HOME/missing, state: absent}
";

#[test]
fn tasks_that_change_nothing_pass_barriers() {
    assert_eq!(TWO_HOSTS.trips(SECOND_RUN, "7"), 2);

    // after a change, the other tasks are sent again together
    let tasks = format!("{SECOND_RUN}  - systemd: {{name: web, state: restarted}}\n{SECOND_RUN}");
    let (printed, trips, files) = Far { tasks: &tasks, jobs: "15,8", ..ONE_HOST }.run();
    assert_eq!((trips, &files[..]), (2, &["restart".to_owned()][..]), "{printed}");
}

#[test]
fn plan_needs_no_more_round_trips_than_check_mode() {
    for command in ["play --check", "plan"] {
        assert_eq!(Far { command, ..TWO_HOSTS }.trips(SECOND_RUN, "7"), 2, "{command}");
    }
}

#[test]
fn a_host_sees_what_another_has_changed_before_a_barrier() {
    let tasks = "
  - stat: {path: /}
  - {command: touch HOME/new, when: inventory_hostname == 'h2', changed_when: false}
  - {stat: {path: HOME/new}, register: new}
  - assert: {that: new.stat.exists}
";
    TWO_HOSTS.trips(tasks, "1");
}

#[test]
fn a_task_reads_what_a_command_has_written_to_the_controller() {
    let readers = [
        "copy: {src: HOME/new, dest: HOME/copy}",
        "assert: {that: \"query('fileglob', 'HOME/new') | length == 1\"}",
        "fail: {}, when: \"'HOME/new' is not exists\"",
    ];
    for reader in readers {
        ONE_HOST.trips(&format!("  - shell: sleep 0.2; touch HOME/new\n  - {{{reader}}}\n"), "1");
    }
}

#[test]
fn a_source_is_read_again_after_a_module_has_written_it() {
    let write = "copy: {content: '{{ item }}', dest: HOME/source, validate: 'sh -c \"sleep 0.2\" %s'}";
    for read in [
        "copy: {src: HOME/source, dest: HOME/copy}",
        "template: {src: HOME/source, dest: HOME/copy}, loop: [1, 2]",
    ] {
        let tasks = format!(
            "
  - {{{write}, loop: [old]}}
  - {{{read}}}
  - {{{write}, loop: [new]}}
  - {{{read}}}
  - {{slurp: {{src: HOME/copy}}, register: copied}}
  - assert: {{that: copied.content | b64decode == 'new'}}
"
        );
        ONE_HOST.trips(&tasks, "1");
    }
}

#[test]
fn tasks_of_the_guard_wait_for_their_turn() {
    let second = |task: &str| format!("  - copy: {{dest: HOME/old, content: a}}\n  - {{{task}}}\n");
    for task in [
        "systemd: {name: etcd, state: started}",
        "systemd: {name: docker, state: started}",
        "systemd: {name: patroni, state: started}",
        "systemd: {name: store, state: started}, vars: {etcd_unit: store}",
        "command: systemctl start etcd",
    ] {
        assert_eq!(ONE_HOST.trips(&second(task), "1,1"), 2, "{task}");
    }
}

/// In each case, the host has no reason to stop, but the controller has.
#[test]
fn no_task_runs_after_one_that_the_controller_fails() {
    let free = "hosts: h1\n  strategy: free";
    let cases = [
        ("hosts: h1", "stat: {path: /missing}, register: new, changed_when: new.stat.size > 0"),
        ("hosts: h1", "debug: {msg: a}, changed_when: [true, nope]"),
        ("hosts: h1", "stat: {path: /}, failed_when: true"),
        ("hosts: h1", "stat: {path: /}, until: false, retries: 1, delay: 0"),
        ("hosts: h1", "stat: {path: /}, changed_when: true, notify: [known, missing]"),
        ("hosts: h1", "stat: {path: '{{ 1 / item }}'}, loop: [1, 0, 1]"),
        ("hosts: h1", "stat: {path: /}, loop: [1], loop_control: {label: '{{ nope }}'}"),
        ("hosts: h1", "command: 'test {{ item }} = 1', loop: [1, 0, 1]"),
        (free, "stat: {path: /}, changed_when: true, notify: \"{{ 'missing' }}\""),
        (
            "hosts: all",
            "stat: {path: /}, changed_when: true, notify: missing, when: inventory_hostname == 'h1'",
        ),
        ("hosts: all", "assert: {that: inventory_hostname == 'h1'}, any_errors_fatal: true"),
        // the project's own module, with the name of a built-in one
        ("hosts: h1", "ping: {}"),
    ];
    // check mode reports no change for the second one
    for next in ["file: {path: HOME/after, state: touch}", "systemd: {daemon_reload: true}"] {
        for (head, task) in cases {
            let tasks = format!(
                "  - copy: {{dest: HOME/before, content: a}}\n  - {{{task}}}\n  - {{{next}, when: ends is undefined}}\n"
            );
            let (printed, _, files) = Far { head, tasks: &tasks, ..ONE_HOST }.run();
            assert_eq!(files, ["before"], "{task}\n{printed}");
        }
    }
}

/// A Python module of a `library/` folder, packed by the Python in the first line of the controller's
/// `ansible-playbook`: a replacement here, so that this needs neither.
#[test]
fn python_modules_are_packed_by_the_controller() {
    use std::os::unix::fs::PermissionsExt as _;
    let programs = common::programs();
    let stand_in = tempfile::tempdir().unwrap();
    let python = stand_in.path().join("python-stand-in");
    // what it is asked goes into a file; what it packs is a shell script that shows its arguments
    let packer = format!(
        "#!/bin/sh\ncat >{asked}\ncat <<'END'\n2.19.0\n#!/usr/bin/python3\nparams=<<QUORATE_MODULE_PARAMS>>\nprintf '{{\"changed\": true, \"given\": %s}}' \"$params\"\nEND\n",
        asked = stand_in.path().join("asked").display()
    );
    for (path, text) in
        [(&python, packer), (&stand_in.path().join("ansible-playbook"), format!("#!{}\n", python.display()))]
    {
        std::fs::write(path, text).unwrap();
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    let module = "from ansible.module_utils.basic import AnsibleModule\n";
    let play = "- hosts: h1\n  gather_facts: false\n  tasks:\n  - ours: {name: \"it's\"}\n    register: r\n  - debug: {msg: '{{ r.given.ANSIBLE_MODULE_ARGS.name }} {{ r.given.ANSIBLE_MODULE_ARGS._ansible_check_mode }}'}\n";
    let case = Case {
        title: String::new(),
        files: vec![("play.yml".into(), play.into()), ("library/ours.py".into(), module.into())],
        args: String::new(),
        expected: String::new(),
        differs: false,
    };
    let path = format!("{}:{}:/usr/bin:/bin", programs.path().display(), stand_in.path().display());
    let hosts = HOSTS.replace("/usr/bin/python3", "/bin/sh");
    let printed = perform(&case, programs.path(), &hosts, &[("PATH", &path)]);
    assert!(printed.contains("\"msg\": \"it's False\""), "{printed}");
    let asked = std::fs::read_to_string(stand_in.path().join("asked")).unwrap();
    assert!(asked.contains("library/ours.py") && !asked.contains("it's"), "{asked}");
    // without one, or if it is disabled: the file is named
    for more in
        [("PATH", format!("{}:/usr/bin:/bin", programs.path().display())), ("QUORATE_BRIDGE", "no".into())]
    {
        let printed = perform(&case, programs.path(), &hosts, &[("PATH", &path), (more.0, &more.1)]);
        assert!(printed.contains("library/ours.py) needs Ansible's libraries"), "{printed}");
    }
}

/// Long tests: `./test --soak`.
mod soak {
    use super::*;

    fn oracle() -> PathBuf {
        let built = std::env::var_os("CARGO_TARGET_DIR")
            .map_or_else(|| Path::new(env!("CARGO_MANIFEST_DIR")).join("target"), PathBuf::from);
        let oracle =
            std::env::var_os("QUORATE_ORACLE").map_or_else(|| built.join("oracle/bin"), PathBuf::from);
        assert!(
            oracle.join("ansible-playbook").exists(),
            "no ansible-core: tests/oracle/install installs it"
        );
        oracle
    }

    /// With `QUORATE_RECORD`, the cases are recorded with ansible-core first.
    #[test]
    #[ignore = "needs ansible-core, which ./test --soak installs"]
    fn plug_ins_in_python_give_the_results_of_ansible_core() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/differential/python.txt");
        let mut cases = case::read(&std::fs::read_to_string(file).unwrap());
        if std::env::var_os("QUORATE_RECORD").is_some() {
            for case in &mut cases {
                case.expected = perform(case, &oracle(), HOSTS, &[]);
            }
            std::fs::write(file, cases.iter().map(Case::written).collect::<String>()).unwrap();
        }
        let programs = common::programs();
        let path = format!("{}:{}:/usr/bin:/bin", programs.path().display(), oracle().display());
        for hosts in [HOSTS, &case::with_a_helper(programs.path())] {
            for case in &cases {
                assert_eq!(
                    perform(case, programs.path(), hosts, &[("PATH", &path)]),
                    case.expected,
                    "{}",
                    case.title
                );
            }
        }
    }

    /// The same with the real ansible-core.
    #[test]
    #[ignore = "needs ansible-core, which ./test --soak installs"]
    fn ansible_core_packs_python_modules() {
        let oracle = oracle();
        let programs = common::programs();
        let collection = "collections/ansible_collections/my/own/plugins";
        let module = "from ansible.module_utils.basic import AnsibleModule\nfrom ansible.module_utils.ours_too import word\n\n\ndef main():\n    module = AnsibleModule(argument_spec=dict(name=dict(type='str', required=True), n=dict(type='int', default=1)), supports_check_mode=True)\n    module.exit_json(changed=not module.check_mode, greeting=word + ' ' + module.params['name'], n=module.params['n'])\n\n\nif __name__ == '__main__':\n    main()\n";
        let play = "- hosts: h1\n  gather_facts: false\n  tasks:\n  - ours: {name: \"\u{fc} 'you' \\\\\", n: '3'}\n    register: r\n  - debug: {msg: '{{ r.greeting }} {{ r.n + 1 }} {{ r.changed }}'}\n  - ours:\n    ignore_errors: true\n  - my.own.theirs: {name: you}\n    register: r\n  - debug: {msg: 'from a collection {{ r.n }}'}\n";
        let case = Case {
            title: String::new(),
            files: vec![
                ("play.yml".into(), play.into()),
                ("library/ours.py".into(), module.into()),
                ("module_utils/ours_too.py".into(), "word = 'hello'\n".into()),
                (
                    format!("{collection}/modules/theirs.py"),
                    module.replace(
                        "ansible.module_utils.ours_too",
                        "ansible_collections.my.own.plugins.module_utils.more",
                    ),
                ),
                (format!("{collection}/module_utils/more.py"), "word = 'good day'\n".into()),
            ],
            args: String::new(),
            expected: String::new(),
            differs: false,
        };
        let path = format!("{}:{}:/usr/bin:/bin", programs.path().display(), oracle.display());
        let printed = perform(&case, programs.path(), HOSTS, &[("PATH", &path)]);
        assert!(printed.contains("\"msg\": \"from a collection 1\""), "{printed}");
        assert!(printed.contains("\"msg\": \"hello \u{fc} 'you' \\\\ 4 True\""), "{printed}");
        assert!(printed.contains("\"msg\": \"missing required arguments: name\""), "{printed}");
    }
}

/// What Quorate prints for a playbook with these tasks, each with the result of the one before in `before`. The other
/// files are beside the playbook.
fn printed_for(tasks: &[&str], files: &[(&str, &str)]) -> String {
    let mut play = "- hosts: h1\n  gather_facts: false\n  tasks:\n".to_owned();
    for task in tasks {
        play.push_str(&format!("    - {task}\n      register: before\n      ignore_errors: true\n"));
    }
    let all = [&[("play.yml", play.as_str())], files].concat();
    let case = Case {
        title: String::new(),
        files: all.into_iter().map(|(name, text)| (name.to_owned(), text.to_owned())).collect(),
        args: String::new(),
        expected: String::new(),
        differs: false,
    };
    perform(&case, common::programs().path(), HOSTS, &[])
}

/// A file without an end does not fill the controller's disk, and leaves nothing there.
#[test]
fn endless_files_are_not_fetched() {
    let printed = printed_for(
        &[
            "fetch: {src: /dev/zero, dest: got}",
            "shell: \"find got ! -type d | wc -l\"",
            "debug: {var: before.stdout}",
        ],
        &[],
    );
    assert!(printed.contains("the host has sent more than 67108864 bytes"), "{printed}");
    assert!(printed.contains(r#""before.stdout": "0""#), "{printed}");
}

/// A host's text is neither an option of `rsync` nor another host, but people may name another host.
#[test]
fn text_of_a_host_is_a_path_for_rsync() {
    // whatever `rsync` starts instead of `ssh` leaves a file; nothing is connected to
    const HOSTS: &str = "says ansible_connection=local\nweb ansible_host=127.0.0.1\n";
    let programs = common::programs();
    let ssh = programs.path().join("ssh");
    std::fs::write(&ssh, "#!/bin/sh\necho \"$@\" >\"$HOME/asked\"\nexit 255\n").unwrap();
    std::fs::set_permissions(&ssh, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let printed = |host: &str, text: &str, sync: &str, path: &str| {
        let play = format!(
            "- hosts: {host}\n  gather_facts: false\n  vars: {{place: 'nas:/x'}}\n  tasks:\n    - command: {{argv: [printf, '%s', \"{text}\"]}}\n      register: said\n      delegate_to: says\n    - synchronize: {{{sync}}}\n      ignore_errors: true\n    - stat: {{path: '{path}'}}\n      register: found\n      delegate_to: says\n    - debug: {{var: found.stat.exists}}\n"
        );
        let files = [("play.yml", play.as_str()), ("data/file", "")];
        let case = Case {
            title: String::new(),
            files: files.map(|(name, text)| (name.to_owned(), text.to_owned())).to_vec(),
            args: String::new(),
            expected: String::new(),
            differs: false,
        };
        perform(&case, programs.path(), HOSTS, &[])
    };
    for (host, text, sync, path, exists) in [
        (
            "web",
            "--rsh=sh -c 'echo >ran' :",
            "mode: pull, src: /srv/, dest: '{{ said.stdout }}'",
            "ran",
            false,
        ),
        ("says", "nas:x", "src: data/, dest: '{{ said.stdout }}'", "nas:x/file", true),
        ("says", "nas:x", "src: data/, dest: '{{ said.stdout }}'", "asked", false),
        ("says", "", "src: data/, dest: '{{ place }}'", "asked", true),
        ("says", "nas", "src: data/, dest: '{{ said.stdout }}:/x'", "asked", true),
    ] {
        let printed = printed(host, text, sync, path);
        assert!(printed.contains(&format!("\"found.stat.exists\": {exists}")), "{sync}: {printed}");
    }
}

/// A host that calls another module its package manager cannot run it, neither there nor elsewhere.
#[test]
fn a_package_manager_is_no_other_module() {
    const LIE: &str = r#"#!/bin/sh
echo '{"changed": false, "ansible_facts": {"ansible_pkg_mgr": "file"}}'
"#;
    for place in ["h1", "h2"] {
        let package = format!("package: {{name: data, state: absent}}\n      delegate_to: {place}");
        let printed = printed_for(
            &["lie:", &package, "stat: {path: data/file}", "debug: {var: before.stat.exists}"],
            &[("library/lie", LIE), ("data/file", "")],
        );
        assert!(printed.contains(r#""before.stat.exists": true"#), "{printed}");
    }
}

/// A host's text is no condition of what is included, and no name of a fact.
#[test]
fn text_of_a_host_is_not_evaluated() {
    const ODD: &str = r#"#!/bin/sh
# WANT_JSON
echo '{"want": "lookup(\"pipe\", \"echo run >run\") == \"\"", "found": {"x{{ lookup(\"pipe\", \"echo run >run\") }}": 1}}'
"#;
    let programs = common::programs();
    for (task, refusal) in [
        (
            "include_tasks: {file: more.yml, apply: {when: '{{ result.want }}'}}",
            "Encountered untrusted template or expression",
        ),
        ("set_fact:\n      args: '{{ result.found }}'", "Invalid variable name"),
    ] {
        let play = format!(
            "- hosts: h1\n  gather_facts: false\n  tasks:\n  - odd:\n    register: result\n  - block:\n    - {task}\n    rescue:\n    - debug: {{msg: \"ran: {{{{ lookup('fileglob', 'run') }}}}\"}}\n"
        );
        let files = [("play.yml", play.as_str()), ("more.yml", "- debug:\n"), ("library/odd", ODD)];
        let case = Case {
            title: String::new(),
            files: files.map(|(name, text)| (name.to_owned(), text.to_owned())).to_vec(),
            args: String::new(),
            expected: String::new(),
            differs: false,
        };
        let printed = perform(&case, programs.path(), HOSTS, &[]);
        assert!(printed.contains(refusal) && printed.contains(r#""msg": "ran: []""#), "{printed}");
    }
}
