//! A name that users of the last release rely on still exists, or the changelog has its upgrade step: modules with their
//! parameters and types, options of commands, filters, tests, lookups, keywords, error codes, playbooks, tags, and variables.
//!
//! `released.txt` has the number of that release, and its names. `QUORATE_RECORD=release` writes today's there, if the test passes.

use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

fn page(root: &Path, name: &str) -> String {
    std::fs::read_to_string(root.join(format!("docs/reference/{name}.md"))).unwrap()
}

fn names_of_today(root: &Path) -> BTreeSet<String> {
    let mut names = names_in_files(root);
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

/// The names in the tables of errors and variables, in the playbooks, and in the roles.
fn names_in_files(root: &Path) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for name in ["errors", "variables"] {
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

#[test]
fn released_names_still_exist_or_are_in_the_changelog() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let (record, now) = (root.join("tests/released.txt"), names_of_today(root));
    for name in [
        "module ansible.builtin.copy: dest (path)",
        "quorate play --forks",
        "filters: abs",
        "errors: E0100",
        "playbook etcd.yml",
        "tag etcd_conf",
        "variables: etcd_safeguard",
    ] {
        assert!(now.contains(name), "this test no longer finds names such as `{name}`");
    }

    let recorded = std::fs::read_to_string(&record).unwrap();
    let (release, then) = recorded.split_once('\n').unwrap();
    let changelog = std::fs::read_to_string(root.join("CHANGELOG.md")).unwrap();
    let (unreleased, _) = changelog.split_once(&format!("\n## {release}\n")).unwrap();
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
    let gone: Vec<&str> = then.lines().filter(|name| !now.contains(*name) && !is_explained(name)).collect();
    assert!(gone.is_empty(), "these names of {release} are gone, and the changelog lacks them: {gone:#?}");

    if std::env::var("QUORATE_RECORD").is_ok_and(|word| word == "release") {
        let names = Vec::from_iter(now).join("\n");
        std::fs::write(record, format!("{}\n{names}\n", env!("CARGO_PKG_VERSION"))).unwrap();
    }
}
