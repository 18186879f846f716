//! A name that users of the last release rely on still exists, or the changelog has its upgrade step: modules with their
//! parameters and types, options of commands, filters, tests, lookups, keywords, error codes, playbooks, tags, and variables.
//!
//! The names of the release are read from its reference and its roles. Today's are read from those, and from the program.

use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

/// The commit of the last release.
const RELEASE: &str = "416bfcab";

fn page(root: &Path, name: &str) -> String {
    std::fs::read_to_string(root.join(format!("docs/reference/{name}.md"))).unwrap()
}

fn names_of_release(root: &Path) -> BTreeSet<String> {
    let mut names = names_in_files(root, &["filters", "tests", "lookups", "keywords"]);
    for (module, line) in lines_with_headings(&page(root, "modules")) {
        names.insert(format!("module {module}"));
        if let Some(row) = line.strip_prefix("| `") {
            let cells: Vec<&str> = row.split('|').collect();
            let spellings = cells[0].split('`').step_by(2).filter(|name| !name.trim().is_empty());
            names.extend(spellings.map(|name| format!("module {module}: {name} ({})", cells[1].trim())));
        }
    }
    for (command, line) in lines_with_headings(&page(root, "commands")) {
        names.extend(options(command, line));
    }
    names
}

fn names_of_today(root: &Path) -> BTreeSet<String> {
    let mut names = names_in_files(root, &[]);
    let doc = |words: &[&str]| -> serde_json::Map<String, Value> {
        serde_json::from_str(&printed(&[&["doc", "--json"], words].concat())).unwrap()
    };
    for kind in ["filter", "test", "lookup", "keyword"] {
        let listed = doc(&["--list", "--type", kind]);
        names.extend(
            listed.keys().map(|name| format!("{kind}s: {}", name.trim_start_matches("ansible.builtin."))),
        );
    }
    let modules = doc(&["--list"]);
    for (name, described) in doc(&modules.keys().map(String::as_str).collect::<Vec<_>>()) {
        let module = format!("{}.{name}", described["doc"]["collection"].as_str().unwrap());
        names.insert(format!("module {module}"));
        add_parameters(&format!("module {module}: "), "", &described["doc"]["options"], &mut names);
    }
    for command in page(root, "commands").lines().filter_map(|line| line.strip_prefix("## quorate ")) {
        let help = printed(&command.split(' ').chain(["--help"]).collect::<Vec<_>>());
        names.extend(help.lines().flat_map(|line| options(&format!("quorate {command}"), line)));
    }
    names
}

fn printed(words: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate")).args(words).output().unwrap();
    assert!(output.status.success(), "{words:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn add_parameters(label: &str, within: &str, parameters: &Value, names: &mut BTreeSet<String>) {
    for (name, parameter) in parameters.as_object().into_iter().flatten() {
        let kinds: Vec<&str> =
            ["type", "elements"].iter().filter_map(|key| parameter[key].as_str()).collect();
        let name = format!("{within}{name}");
        let aliases = parameter["aliases"].as_array().into_iter().flatten().filter_map(Value::as_str);
        names
            .extend(aliases.chain([name.as_str()]).map(|it| format!("{label}{it} ({})", kinds.join(" of "))));
        add_parameters(label, &format!("{name}."), &parameter["suboptions"], names);
    }
}

/// The options in a line of a command's help. Their descriptions have a deeper indentation.
fn options(command: &str, line: &str) -> Vec<String> {
    if !line.starts_with("  ") || line.starts_with("       ") {
        return Vec::new();
    }
    let words = line.split([' ', ',']).filter(|word| !word.is_empty());
    let options = words.take_while(|word| word.starts_with('-'));
    options.map(|option| format!("{command} {}", option.trim_end_matches('.'))).collect()
}

/// The names in the playbooks, in the roles, and in the tables that each release has, or these pages.
fn names_in_files(root: &Path, pages: &[&str]) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for name in [pages, &["errors", "variables"]].concat() {
        for line in page(root, name).lines() {
            let first = line.strip_prefix("| ").and_then(|row| row.split(" |").next()).unwrap_or_default();
            let is_code = first.len() == 5 && first.bytes().skip(1).all(|byte| byte.is_ascii_digit());
            let found = first.split('`').skip(1).step_by(2).chain(is_code.then_some(first));
            names.extend(found.map(|found| format!("{name}: {found}")));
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
                }
            }
        }
    }
}

fn released_files() -> tempfile::TempDir {
    let archive = Command::new("git")
        .args(["archive", RELEASE, "docs/reference", "playbooks", "roles"])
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
fn released_names_still_exist_or_are_in_the_changelog() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let (then, now) = (names_of_release(released_files().path()), names_of_today(root));
    for name in [
        "module quorate.etcd.etcd_service: process.swap (dict)",
        "quorate play --forks",
        "filters: abs",
        "errors: E0100",
        "playbook etcd.yml",
        "tag etcd_conf",
        "variables: etcd_safeguard",
    ] {
        assert!(then.contains(name), "this test no longer finds names such as `{name}`");
    }

    let changelog = std::fs::read_to_string(root.join("CHANGELOG.md")).unwrap();
    let unreleased = changelog.split("\n## ").nth(1).unwrap();
    let is_explained = |name: &str| {
        let name = name.split(" (").next().unwrap();
        // the options of a command go with it
        let command = name.split(" -").next().unwrap();
        let is_left = now.iter().any(|other| other.starts_with(&format!("{command} -")));
        // and the parameters of a module with that
        let module = name.split(':').next().unwrap();
        let name = if name.starts_with("module ") && !now.contains(module) { module } else { name };
        let word = if name.contains(" -") && !is_left { command } else { name.rsplit(' ').next().unwrap() };
        unreleased.contains(&format!("{word}`"))
    };
    let gone: Vec<&String> = then.difference(&now).filter(|name| !is_explained(name)).collect();
    assert!(gone.is_empty(), "these names of {RELEASE} are gone, and the changelog lacks them: {gone:#?}");
}
