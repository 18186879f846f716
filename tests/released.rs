//! Names that users of a release rely on still exist: modules with their parameters and types, options of commands,
//! filters, tests, lookups, keywords, error codes, playbooks, tags, and variables of roles.
//!
//! The names are read from the generated reference and from the roles, as they are now and in the commit of the release.
//! The lookups in a release's roles are evaluated, since projects keep their copies of these roles.

#![expect(clippy::unwrap_used, reason = "helpers of tests fail by panic, as tests do")]

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

/// The commits of all releases.
const RELEASES: [&str; 8] =
    ["560be5c", "1138dc93", "942e5361", "07c674d3", "1f9d8663", "9a18719f", "6670978d", "0a94ae7c"];

fn names(root: &Path) -> BTreeSet<String> {
    let page = |name: &str| std::fs::read_to_string(root.join(format!("docs/reference/{name}.md"))).unwrap();
    let mut names = BTreeSet::new();
    for name in ["filters", "tests", "lookups", "keywords", "errors"] {
        for line in page(name).lines() {
            let first = line.strip_prefix("| ").and_then(|row| row.split(" |").next()).unwrap_or_default();
            let is_code = first.len() == 5 && first.bytes().skip(1).all(|byte| byte.is_ascii_digit());
            let found = first.split('`').skip(1).step_by(2).chain(is_code.then_some(first));
            names.extend(found.map(|found| format!("{name}: {found}")));
        }
    }
    for (module, line) in lines_with_headings(&page("modules")) {
        names.insert(format!("module {module}"));
        if let Some(row) = line.strip_prefix("| `") {
            let cells: Vec<&str> = row.split('|').collect();
            let spellings = cells[0].split('`').step_by(2).filter(|name| !name.trim().is_empty());
            names.extend(spellings.map(|name| format!("module {module}: {name} ({})", cells[1].trim())));
        }
    }
    for (command, line) in lines_with_headings(&page("commands")) {
        // descriptions of options have a deeper indentation
        if line.starts_with("  ") && !line.starts_with("       ") {
            let options = line.split([' ', ',']).filter(|word| !word.is_empty());
            let options = options.take_while(|word| word.starts_with('-'));
            names.extend(options.map(|option| format!("{command} {}", option.trim_end_matches('.'))));
        }
    }
    for folder in ["playbooks", "roles"] {
        add_names_in_yaml(&root.join(folder), &mut names);
    }
    names
}

/// The lines of a page below its headings of the second level, each with its heading.
fn lines_with_headings(page: &str) -> Vec<(&str, &str)> {
    let sections = page.split("\n## ").skip(1).filter_map(|section| section.split_once('\n'));
    sections.flat_map(|(heading, text)| text.lines().map(move |line| (heading, line))).collect()
}

fn add_names_in_yaml(folder: &Path, names: &mut BTreeSet<String>) {
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            add_names_in_yaml(&path, names);
        } else if path.extension().is_some_and(|extension| extension == "yml") {
            if folder.ends_with("playbooks") {
                names.insert(format!("playbook {}", path.file_name().unwrap().display()));
            }
            for line in std::fs::read_to_string(&path).unwrap().lines() {
                let line = line.split('#').next().unwrap_or_default();
                let Some((key, value)) = line.split_once(':') else { continue };
                if key.trim_matches([' ', '-']) == "tags" {
                    let tags = value.split([' ', ',', '[', ']']).filter(|tag| !tag.is_empty());
                    names.extend(tags.map(|tag| format!("tag {tag}")));
                } else if folder.ends_with("defaults") && !key.starts_with(' ') {
                    names.insert(format!("variable {key}"));
                }
            }
        }
    }
}

fn files_of(commit: &str) -> tempfile::TempDir {
    let archive = Command::new("git")
        .args(["archive", commit, "docs/reference", "playbooks", "roles"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    assert!(archive.status.success(), "{}", String::from_utf8_lossy(&archive.stderr));
    let release = tempfile::tempdir().unwrap();
    tar::Archive::new(archive.stdout.as_slice()).unpack(release.path()).unwrap();
    release
}

#[test]
#[ignore = "needs the history of the repository"]
fn names_of_releases_still_exist() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let now = names(root);
    for commit in RELEASES {
        let release = files_of(commit);
        let then = names(release.path());
        for name in [
            "module quorate.etcd.etcd_service: process.swap (dict)",
            "quorate play --forks",
            "filters: abs",
            "errors: E0100",
            "playbook etcd.yml",
            "tag etcd_conf",
            "variable etcd_safeguard",
        ] {
            assert!(then.contains(name), "this test no longer finds names such as `{name}`");
        }
        let gone: Vec<&String> = then.difference(&now).collect();
        assert!(gone.is_empty(), "release {commit} has names that no longer exist: {gone:#?}");
    }
}

fn text_below(folder: &Path) -> String {
    let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths
        .map(|path| if path.is_dir() { text_below(&path) } else { std::fs::read_to_string(path).unwrap() })
        .collect()
}

/// Each lookup of Quorate in these roles that computes a value, and each field of such a value that they read.
fn lookups_in(text: &str) -> BTreeSet<String> {
    let all = |pattern: &str| {
        let pattern = regex::Regex::new(pattern).unwrap();
        pattern.captures_iter(text).map(|found| found[1].to_owned()).collect::<Vec<_>>()
    };
    let variables = all(r#"(?m)^(\w+): "\{\{ lookup\('quorate\.[^)]*\) \}\}""#);
    let mut found = all(r"(lookup\('quorate\.etcd', '\w+'\)(?:\.\w+)?)");
    found.extend(all(&format!(
        r"\b((?:etcd_do\.\w+{})\.\w+\(?)",
        variables.iter().map(|name| format!("|{name}")).collect::<String>()
    )));
    found.into_iter().filter(|expression| !expression.ends_with('(')).chain(variables).collect()
}

#[test]
#[ignore = "needs the history of the repository"]
fn lookups_of_released_roles_have_their_values_and_fields() {
    let mut evaluated = 0;
    for commit in RELEASES {
        let release = files_of(commit);
        let lookups =
            lookups_in(&["roles", "playbooks"].map(|name| text_below(&release.path().join(name))).concat());
        std::fs::write(release.path().join("lookups.yml"), include_str!("released/lookups.yml")).unwrap();
        std::fs::write(release.path().join("inventory.yml"), include_str!("released/inventory.yml")).unwrap();
        let conditions: Vec<String> =
            lookups.iter().map(|lookup| format!("({lookup}) | string is string")).collect();
        let tasks = conditions
            .iter()
            .map(|that| serde_json::json!({"assert": {"that": that, "quiet": true}, "name": that}));
        std::fs::write(release.path().join("evaluate.yml"), tasks.collect::<serde_json::Value>().to_string())
            .unwrap();
        let mut play = Command::new(env!("CARGO_BIN_EXE_quorate"));
        play.args(["play", "lookups.yml", "-i", "inventory.yml", "--no-journal", "--lenient"])
            .current_dir(release.path());
        let output = play.env("ANSIBLE_DISPLAY_OK_HOSTS", "false").output().unwrap();
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success() && printed.contains("ignored=0"), "release {commit}:\n{printed}");
        evaluated += lookups.len();
    }
    assert!(evaluated > 200, "this test finds only {evaluated} lookups and fields");
}

#[test]
#[ignore = "needs the history of the repository"]
fn unedited_roles_of_each_release_set_all_inputs() {
    for commit in RELEASES {
        let release = files_of(commit);
        let mut check = Command::new(env!("CARGO_BIN_EXE_quorate"));
        let output = check.args(["check", "roles"]).current_dir(release.path()).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(printed.contains(" roles, ") && !printed.contains("W0312"), "release {commit}:\n{printed}");
    }
}

/// `init --update` keeps a file that the user has edited.
#[test]
#[ignore = "needs the history of the repository"]
fn file_of_the_last_two_releases_does_not_keep_an_updated_project_from_running() {
    let folder = tempfile::tempdir().unwrap();
    let quorate = |words: &[&str]| {
        let output =
            Command::new(env!("CARGO_BIN_EXE_quorate")).args(words).current_dir(&folder).output().unwrap();
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    };
    quorate(&["init", ".", "--host", "h1"]);
    std::fs::write(
        folder.path().join("own.yml"),
        "[{hosts: localhost, gather_facts: false, roles: [{role: pki, when: false}]}]",
    )
    .unwrap();
    let play = || quorate(&["play", "own.yml", "-i", "localhost,", "-c", "local", "--no-journal"]);

    for commit in &RELEASES[RELEASES.len() - 2..] {
        let release = files_of(commit);
        let roles = ["etcd", "patroni", "vip_manager"].map(|role| release.path().join("roles").join(role));
        let folders = roles.iter().flat_map(|role| [role.join("tasks"), role.join("vars")]);
        for old in folders.flat_map(std::fs::read_dir).flatten().map(|entry| entry.unwrap().path()) {
            let path = folder.path().join(old.strip_prefix(release.path()).unwrap());
            let (Ok(former), Ok(present)) = (std::fs::read(&old), std::fs::read(&path)) else { continue };
            if former != present {
                std::fs::write(&path, former).unwrap();
                let printed = play();
                assert!(printed.contains("PLAY RECAP"), "{} of {commit}:\n{printed}", path.display());
                std::fs::write(&path, present).unwrap();
            }
        }
    }

    std::fs::write(folder.path().join("roles/etcd/tasks/launch.yml"), "[]").unwrap();
    assert!(play().contains("E0315"), "this playbook no longer gets the check of its roles");
}

#[test]
#[ignore = "needs the history of the repository"]
fn each_spelling_of_a_protection_protects_with_the_roles_of_each_release() {
    let protecting = [
        "etcd_safeguard: y",
        "etcd_safeguard: T",
        "etcd_safeguard: 'true '",
        "etcd_safeguard: \"{{ 'y' }}\"",
        "etcd_safeguard: ture",
        "etcd_safeguard: [true]",
        "etcd_safeguard: null",
        "etcd_keep: y",
        "etcd_clean: n",
        "etcd_clean: y",
    ];
    let purging = ["etcd_safeguard: n", "etcd_clean: 'Yes'", "etcd_keep: 0"];
    let mut inventory = "all:\n  vars: {ansible_connection: local, etcd_tls: y}\n  hosts:\n".to_owned();
    for (number, line) in protecting.iter().chain(&purging).enumerate() {
        inventory += &format!("    h{number}: {{{line}, may_clean: {}}}\n", purging.contains(line));
    }
    let in_role = "- assert: {that: [etcd_may_clean == may_clean, hostvars.h0.etcd_tls is true]}";
    let own_play = "- hosts: all\n  gather_facts: false\n  tasks:\n  \
                    - import_role: {name: etcd, tasks_from: probe}\n  - assert: {that: not etcd_tls | bool}";

    for commit in RELEASES.into_iter().chain(["HEAD"]) {
        let release = files_of(commit);
        for (name, text) in
            [("hosts.yml", &*inventory), ("roles/etcd/tasks/probe.yml", in_role), ("own.yml", own_play)]
        {
            std::fs::write(release.path().join(name), text).unwrap();
        }
        let mut play = Command::new(env!("CARGO_BIN_EXE_quorate"));
        play.args(["play", "own.yml", "-i", "hosts.yml", "--no-journal", "--lenient"]);
        let output = play.current_dir(release.path()).output().unwrap();

        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success() && printed.contains("ok=2"), "release {commit}:\n{printed}");
    }
}

/// The compiler checks that each path and method which a release since 0.5.0 has exported still leads somewhere.
#[expect(unused_imports, reason = "to be importable is what is checked")]
const _: () = include!("released/paths.rs");

/// Calls of 0.5.0 whose types have moved to other crates. It is enough that they compile.
const _: () = {
    use quorate::connect::{Pool, fleet};
    use quorate_etcd::observation::EndpointProbe;
    use quorate_etcd::{ClusterSpec, Observation};
    use std::sync::Arc;

    let _ = |pool: &Pool, lead: &Arc<fleet::Lead>| -> Option<fleet::FleetState> {
        pool.led_by(Arc::clone(lead));
        Some(pool.fleet()?.fleet_state())
    };
    let _ = |spec: &ClusterSpec, probes: &[EndpointProbe]| {
        Observation::assemble(spec, probes, &[].into(), std::time::Instant::now())
    };
};
