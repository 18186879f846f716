//! Leaves each variable that Quorate reads from the roles out of a project's copy. What a computation does without its
//! inputs is tested in `crates/etcd/role`.

#![expect(clippy::unwrap_used, reason = "helpers of tests fail by panic, as tests do")]

use quorate_role::inputs::{INPUTS, IfMissing, Input, Source, missing};
use regex::Regex;
use serde_json::json;
use std::process::Command;
use tempfile::TempDir;

struct Project(TempDir);

impl Project {
    fn new() -> Self {
        let project = Self(tempfile::tempdir().unwrap());
        project.quorate(&["init", ".", "--host", "h1"]);
        project
    }

    fn quorate(&self, words: &[&str]) -> String {
        let output =
            Command::new(env!("CARGO_BIN_EXE_quorate")).args(words).current_dir(&self.0).output().unwrap();
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    }

    fn play(&self, part: &str, entry: &serde_json::Value) -> String {
        let playbook = json!([{"hosts": "localhost", "gather_facts": false, part: [entry]}]);
        std::fs::write(self.0.path().join("own.yml"), playbook.to_string()).unwrap();
        self.quorate(&["play", "own.yml", "-i", "localhost,", "-c", "local", "--no-journal"])
    }

    /// Renames a variable throughout the file that sets it, and returns the former text of that file.
    fn rename(&self, input: &Input) -> String {
        let path = self.0.path().join(input.setter());
        let former = std::fs::read_to_string(&path).unwrap();
        let name = Regex::new(&format!(r"\b{}\b", input.name)).unwrap();
        std::fs::write(path, name.replace_all(&former, "${0}_of_mine").as_ref()).unwrap();
        former
    }
}

fn warning(input: &Input) -> String {
    format!("{} no longer sets `{}`, which Quorate reads", input.setter(), input.name)
}

fn is_set_by_a_role(input: &&Input) -> bool {
    matches!(input.source, Source::File(file) | Source::NewerFile(file) if file.contains('/'))
}

#[test]
fn check_names_each_input_that_a_role_no_longer_sets() {
    let project = Project::new();
    for input in INPUTS.iter().filter(is_set_by_a_role) {
        project.rename(input);
    }

    let printed = project.quorate(&["check", "roles"]);
    let unnamed: Vec<String> =
        INPUTS.iter().filter(is_set_by_a_role).map(warning).filter(|it| !printed.contains(it)).collect();
    assert_eq!(unnamed, Vec::<String>::new());
}

#[test]
fn nothing_runs_without_an_input_whose_absence_could_be_an_answer() {
    let project = Project::new();
    let play = || project.play("roles", &json!({"role": "pki", "when": false}));
    assert!(play().contains("PLAY RECAP"));

    let could_be_an_answer =
        |input: &&Input| input.if_missing != IfMissing::Fails && matches!(input.source, Source::File(_));
    let inputs: Vec<&Input> = INPUTS.iter().filter(is_set_by_a_role).filter(could_be_an_answer).collect();
    assert!(inputs.len() > 40, "{inputs:?}");

    for input in inputs {
        let former = project.rename(input);
        let printed = play();
        assert!(printed.contains(&format!("error[E0315]: {}", warning(input))), "{}:\n{printed}", input.name);
        assert!(!printed.contains("PLAY RECAP"), "{}:\n{printed}", input.name);
        std::fs::write(project.0.path().join(input.setter()), former).unwrap();
    }
}

#[test]
fn patroni_is_neither_examined_nor_changed_without_an_input() {
    let tasks: [(_, &[&str]); 3] = [
        (json!({"state": "examined", "hosts": []}), &["pg_dialled", "pg_name"]),
        (
            json!({"state": "configured", "hosts": []}),
            &["pg_ca_text", "pg_certificate_text", "pg_key_text", "pg_patroni_text", "pg_etcd_managed"],
        ),
        (
            json!({"state": "configured", "hosts": [], "program": "vip-manager"}),
            &["pg_vip_text", "pg_vip_unit_text"],
        ),
    ];
    let project = Project::new();

    for (arguments, names) in tasks {
        let without = |absent: &str| {
            let present = names.iter().filter(|name| **name != absent);
            let variables: serde_json::Map<_, _> =
                present.map(|name| ((*name).to_owned(), json!(""))).collect();
            project.play("tasks", &json!({"etcd_patroni": arguments, "vars": variables}))
        };

        let whole = without("");
        assert!(whole.contains("PLAY RECAP") && !whole.contains("has to set"), "{whole}");
        for name in names {
            let printed = without(name);
            assert!(printed.contains(&missing(name)) && printed.contains("failed=1"), "{name}:\n{printed}");
        }
    }
}
