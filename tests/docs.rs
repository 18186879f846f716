//! The documents: links lead somewhere, every page is in the book, commands that are named exist, examples print what they
//! show, and each code of a message has a page and a scene of `tests/cli/codes.txt` that brings it about.

#[path = "playbooks/case.rs"]
mod case;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn pages(dir: &Path, out: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(dir).unwrap().flatten() {
        let path = entry.path();
        if path.is_dir() {
            pages(&path, out);
        } else if path.extension().is_some_and(|ext| ext == "md") {
            out.push(path);
        }
    }
}

/// Text without blocks of code.
fn prose(text: &str) -> String {
    let mut inside = false;
    let lines = text.lines().filter(|line| {
        if line.trim_start().starts_with("```") {
            inside = !inside;
            return false;
        }
        !inside
    });
    lines.map(|line| format!("{line}\n")).collect()
}

/// Targets of `[text](target)`, outside of `code`.
fn links(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for line in prose(text).lines() {
        let mut code = false;
        let plain: String = line
            .chars()
            .map(|c| {
                if c == '`' {
                    code = !code;
                }
                if code && c != '`' { ' ' } else { c }
            })
            .collect();
        for (at, _) in plain.match_indices("](") {
            if let Some(end) = plain[at + 2..].find(')') {
                found.push(line_slice(line, &plain, at + 2, end));
            }
        }
    }
    found
}

fn line_slice(line: &str, plain: &str, at: usize, length: usize) -> String {
    // the two have the same characters up to what is code, so the same columns
    let start = plain[..at].chars().count();
    let count = plain[at..at + length].chars().count();
    line.chars().skip(start).take(count).collect()
}

/// What a heading is called in an address, as mdBook and code hosts have it.
fn anchor(heading: &str) -> String {
    let text: String = heading.trim_start_matches('#').trim().to_lowercase();
    text.chars()
        .filter_map(|c| match c {
            ' ' => Some('-'),
            c if c.is_alphanumeric() || c == '_' || c == '-' => Some(c),
            _ => None,
        })
        .collect()
}

fn anchors(text: &str) -> BTreeSet<String> {
    prose(text).lines().filter(|line| line.starts_with('#')).map(anchor).collect()
}

#[test]
fn links_lead_somewhere() {
    let mut all = ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "tests/PROMISES.md", "tests/INDEX.md"]
        .map(|it| root().join(it))
        .to_vec();
    pages(&root().join("docs"), &mut all);
    assert!(all.len() > 20);
    let mut broken = Vec::new();
    let mut count = 0;
    for page in &all {
        let text = std::fs::read_to_string(page).unwrap();
        for link in links(&text) {
            if link.contains("://") || link.starts_with("mailto:") {
                continue;
            }
            count += 1;
            let (path, part) = link.split_once('#').unwrap_or((&link, ""));
            let target = if path.is_empty() { page.clone() } else { page.parent().unwrap().join(path) };
            let bad = !target.exists()
                || (!part.is_empty()
                    && target.extension().is_some_and(|ext| ext == "md")
                    && !anchors(&std::fs::read_to_string(&target).unwrap()).contains(part));
            if bad {
                broken.push(format!("{}: {link}", page.strip_prefix(root()).unwrap().display()));
            }
        }
    }
    assert!(count > 40, "only {count} links");
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn every_page_is_in_the_book() {
    let docs = root().join("docs");
    let summary = std::fs::read_to_string(docs.join("SUMMARY.md")).unwrap();
    let listed: BTreeSet<PathBuf> = links(&summary).into_iter().map(|link| docs.join(link)).collect();
    let mut there = Vec::new();
    pages(&docs, &mut there);
    there.retain(|path| !path.ends_with("SUMMARY.md"));
    let there: BTreeSet<PathBuf> = there.into_iter().collect();
    assert_eq!(there.difference(&listed).collect::<Vec<_>>(), Vec::<&PathBuf>::new(), "not in SUMMARY.md");
    assert_eq!(
        listed.difference(&there).collect::<Vec<_>>(),
        Vec::<&PathBuf>::new(),
        "in SUMMARY.md and not there"
    );
}

#[test]
fn playbooks_that_are_named_exist() {
    let mut all = Vec::new();
    pages(&root().join("docs"), &mut all);
    let mut seen = 0;
    for page in all.iter().filter(|page| !page.components().any(|part| part.as_os_str() == "reference")) {
        let text = std::fs::read_to_string(page).unwrap();
        for word in text.split(|c: char| !(c.is_alphanumeric() || matches!(c, '-' | '.' | '/' | '_'))) {
            let name = word.strip_prefix("./").or_else(|| word.strip_prefix("playbooks/"));
            let Some(name) = name.filter(|name| name.starts_with("etcd") && name.ends_with(".yml")) else {
                continue;
            };
            seen += 1;
            assert!(root().join("playbooks").join(name).is_file(), "{}: {word}", page.display());
        }
    }
    assert!(seen > 5, "only {seen}");
}

/// The README, the tutorial, the guides and the explanations.
fn written_pages() -> Vec<(PathBuf, String)> {
    let mut all = vec![root().join("README.md")];
    pages(&root().join("docs"), &mut all);
    let read = |path: PathBuf| (path.clone(), std::fs::read_to_string(path).unwrap());
    all.into_iter().map(read).filter(|(_, text)| !text.contains("<!-- Generated")).collect()
}

/// Most commands are also run, by `tests/lab/howtos`.
#[test]
fn options_that_are_named_exist() {
    let mut named = BTreeSet::new();
    for (_, text) in written_pages() {
        for line in text.split(['`', '\n', '|', '#']).filter_map(|part| Some(part.split_once("quorate ")?.1))
        {
            let words: Vec<&str> = line.split(' ').take_while(|word| *word != "--").collect();
            let options =
                words.iter().filter(|word| word.starts_with("--")).filter_map(|it| it.split('=').next());
            let Some(command) = words.first().filter(|word| !word.starts_with('-')) else { continue };
            if !["etcdctl", "galaxy", "lab", "plan", "vault", "history"].contains(command) {
                named.extend(options.map(|option| (command.to_string(), option.to_owned())));
            }
        }
    }
    assert!(named.len() > 15, "{named:?}");
    for (command, option) in named {
        // an unknown option is reported before the unknown one that follows it
        let words = [command.as_str(), &format!("{option}="), "--no-such-option"];
        let run = std::process::Command::new(env!("CARGO_BIN_EXE_quorate")).args(words).output().unwrap();
        let said = String::from_utf8_lossy(&run.stderr);
        let is_unknown = said.contains("is not a command") || said.contains(&format!("argument '{option}'"));
        assert!(!is_unknown, "quorate {command} {option}: {said}");
    }
}

fn assert_current(page: &str, text: &str) {
    let path = root().join(page);
    if std::env::var("QUORATE_RECORD").is_ok_and(|word| word == "self") {
        std::fs::write(&path, text).unwrap();
    }
    let is_current = std::fs::read_to_string(path).is_ok_and(|recorded| recorded == text);
    assert!(is_current, "{page} is old: QUORATE_RECORD=self cargo test --test docs");
}

#[test]
fn the_reference_has_the_tags_of_the_playbooks() {
    let project = tempfile::tempdir().unwrap();
    let inventory = "etcd:\n  vars: {etcd_cluster: etcd}\n  \
                     hosts: {10.10.10.10: {etcd_seq: 1}, 10.10.10.11: {etcd_seq: 2}, 10.10.10.12: {etcd_seq: 3}}\n\
                     pgsql:\n  vars: {pg_cluster: pg, pg_vip_address: 10.10.10.2/24}\n  \
                     hosts: {10.10.10.10: {pg_seq: 1, pg_role: primary}}\n";
    std::fs::write(project.path().join("inventory.yml"), inventory).unwrap();
    let time = regex::Regex::new(r"\d{8}T\d{6}Z").unwrap();
    let printed = |words: &[&str]| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.args(words).current_dir(project.path()).env("XDG_CACHE_HOME", project.path().join("cache"));
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        time.replace_all(&String::from_utf8(output.stdout).unwrap(), "20270101T000000Z").into_owned()
    };

    let mut text = "# Tags\n<!-- Generated from the playbooks. Do not edit this file. -->\n\n\
                    `-t TAG` runs only the tasks with that tag, and those with the tag `always`, which change nothing.\n\
                    `quorate graph PLAYBOOK -t TAG` shows what they may change with your inventory, and `--check --diff` what they would change now.\n"
        .to_owned();
    for playbook in ["etcd.yml", "pgsql.yml"] {
        let source = std::fs::read_to_string(root().join("playbooks").join(playbook)).unwrap();
        let comment = source.lines().skip(2).map_while(|line| line.strip_prefix('#'));
        let usage: String =
            comment.map(|line| format!("{}\n", line.strip_prefix(' ').unwrap_or(line))).collect();
        let graph = printed(&["graph", playbook]);
        text += &format!(
            "\n## {playbook}\n\n```text\n{usage}```\n\nThe tags run in this order:\n\n```text\n{graph}```\n"
        );

        text += "\n| tag | runs tasks of |\n|---|---|\n";
        let listed = printed(&["play", playbook, "--list-tags"]);
        let lists =
            listed.lines().filter_map(|line| line.trim().strip_prefix("TASK TAGS: [")?.strip_suffix(']'));
        let tags: BTreeSet<&str> =
            lists.flat_map(|list| list.split(", ")).filter(|tag| tag.contains('_')).collect();
        for tag in tags {
            let graph = printed(&["graph", playbook, "-t", tag]);
            let labels = graph.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
            let parts: BTreeSet<String> =
                labels.filter(|label| label.contains('_')).map(|label| format!("`{label}`")).collect();
            if parts != BTreeSet::from([format!("`{tag}`")]) {
                text += &format!("| `{tag}` | {} |\n", Vec::from_iter(parts).join(", "));
            }
        }
    }
    assert!(text.contains("/data/etcd") && text.contains("| `etcd_config` |"), "{text}");
    let graph = printed(&["graph", "etcd.yml"]);
    assert_eq!(graph.matches("\n  etcd_launch ").count(), 1, "{graph}");
    assert_current("docs/reference/tags.md", &text);
    assert_current("docs/pictures/etcd.svg", &printed(&["graph", "etcd.yml", "--format", "svg"]));
}

#[test]
fn index_leads_from_each_command_and_tag_to_tests_that_name_it() {
    let read =
        |path: &str| std::fs::read_to_string(root().join(path)).unwrap_or_else(|_| panic!("no file {path}"));
    let commands = read("docs/reference/commands.md");
    let commands =
        commands.lines().filter_map(|line| line.strip_prefix("## quorate ")).filter(|it| !it.contains(' '));
    let mut wanted: BTreeSet<String> = commands.map(str::to_owned).collect();

    let project = tempfile::tempdir().unwrap();
    for playbook in ["etcd.yml", "pgsql.yml"] {
        let mut list = std::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
        list.args(["play", playbook, "--list-tags", "-t", "all,never", "-i", "a,", "--lenient"]);
        let listed =
            list.current_dir(project.path()).env("XDG_CACHE_HOME", project.path()).output().unwrap().stdout;
        let listed = String::from_utf8(listed).unwrap();
        let lists =
            listed.lines().filter_map(|line| line.trim().strip_prefix("TASK TAGS: [")?.strip_suffix(']'));
        wanted.extend(
            lists.flat_map(|list| list.split(", ")).filter(|tag| tag.contains('_')).map(str::to_owned),
        );
    }

    let mut indexed = BTreeSet::new();
    for row in read("tests/INDEX.md").lines().filter(|line| line.starts_with("| `")) {
        let cells: Vec<&str> = row.split('`').skip(1).step_by(2).collect();
        let [name, files @ ..] = &cells[..] else { panic!("{row}") };
        assert!(!files.is_empty(), "{name} has no test");
        for file in files {
            assert!(file.contains(name) || read(file).contains(name), "{file} does not name {name}");
        }
        indexed.insert((*name).to_owned());
    }
    assert_eq!(indexed, wanted);
}

/// Files of the sources that pages name as code. `NAME` stands for any name.
#[test]
fn source_files_that_are_named_exist() {
    let mut all =
        ["ARCHITECTURE.md", "CONTRIBUTING.md", "tests/PROMISES.md"].map(|it| root().join(it)).to_vec();
    pages(&root().join("docs"), &mut all);
    let folders = ["helper/", "benches/", "crates/", "fuzz/", "packaging/", "roles/", "src/", "tests/"];
    let (mut seen, mut missing) = (0, Vec::new());
    for page in &all {
        let text = prose(&std::fs::read_to_string(page).unwrap());
        for code in text.lines().flat_map(|line| line.split('`').skip(1).step_by(2)) {
            let path =
                code.contains('/') && !code.contains(|c: char| c.is_whitespace() || "*<{…".contains(c));
            if !path || code.contains("NAME") || !folders.iter().any(|folder| code.starts_with(folder)) {
                continue;
            }
            seen += 1;
            // a crate is named by its folder below `crates`
            if !root().join(code).exists() && !root().join("crates").join(code).join("Cargo.toml").exists() {
                missing.push(format!("{}: {code}", page.strip_prefix(root()).unwrap().display()));
            }
        }
    }
    assert!(seen > 40, "only {seen}");
    assert!(missing.is_empty(), "{missing:#?}");
}

/// A play with a line of YAML at `place`; nothing else in it has the same key.
fn play_with(place: &str, key: &str, line: &str) -> Option<String> {
    let unless = |own: &str, text: &str| if key == own { String::new() } else { text.to_owned() };
    let ping =
        if matches!(key, "action" | "local_action") { String::new() } else { "ping:\n      ".to_owned() };
    Some(match place {
        "play" => format!("- {}{line}\n", unless("hosts", "hosts: localhost\n  ")),
        "role" => format!("- hosts: localhost\n  roles:\n    - role: empty\n      {line}\n"),
        "block" => {
            let block = unless("block", "block: [{ ping: }]\n      ");
            format!("- hosts: localhost\n  tasks:\n    - {block}{line}\n")
        }
        "task" => format!("- hosts: localhost\n  tasks:\n    - {ping}{line}\n"),
        "handler" => format!("- hosts: localhost\n  handlers:\n    - {ping}{line}\n"),
        _ => return None,
    })
}

#[test]
fn keywords_are_accepted_only_where_documented() {
    let doc = |words: &[&str]| -> serde_json::Map<String, serde_json::Value> {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
        let output = command.args(["doc", "--json", "-t", "keyword"]).args(words).output().unwrap();
        serde_json::from_slice(&output.stdout).unwrap()
    };
    let keywords = doc(&doc(&["--list"]).keys().map(String::as_str).collect::<Vec<_>>());
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(dir.path().join("roles/empty/tasks")).unwrap();
    let run = |file: &str, text: &str, args: &[&str]| {
        std::fs::write(dir.path().join(file), text).unwrap();
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
        let output = command.args(args).arg(file).current_dir(dir.path()).output().unwrap();
        let printed = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8_lossy(&printed).into_owned())
    };
    let (mut good, mut wrong, mut places_of_wrong) = (String::new(), String::new(), Vec::new());
    for (key, page) in &keywords {
        let (places, example) = (page["applies_to"].as_array().unwrap(), page["example"].as_str().unwrap());
        assert!(example.starts_with(&format!("{key}:")), "{key} is shown by `{example}`");
        for place in ["play", "role", "block", "task", "handler"] {
            let play = play_with(place, key, example).unwrap();
            if places.iter().any(|known| known.as_str().unwrap().eq_ignore_ascii_case(place)) {
                good.push_str(&play);
            } else if place != "role" && key != "block" {
                // what a role does not know is a parameter of it, and a `block` makes a block of what was a task
                places_of_wrong.push((wrong.lines().count() + play.lines().count(), key.to_owned(), place));
                wrong.push_str(&play);
            }
        }
    }
    assert!(good.lines().count() > 300 && places_of_wrong.len() > 60, "{good}");
    let (status, printed) = run("good.yml", &good, &["play", "--syntax-check", "-i", "localhost,"]);
    assert_eq!(status, Some(0), "{printed}");
    let (_, printed) = run("wrong.yml", &wrong, &["check"]);
    for (line, key, place) in places_of_wrong {
        assert!(printed.contains(&format!("wrong.yml:{line}:")), "`{key}` passes in a {place}:\n{printed}");
    }
}

/// `filter upper`, the expression, its result: the reference shows exactly what was recorded.
#[test]
fn examples_of_the_reference_have_the_documented_result() {
    let root = root();
    let (mut transcript, mut play) = (String::new(), String::new());
    for file in ["examples.txt", "newer.txt"] {
        let cases = case::read(
            &std::fs::read_to_string(root.join("tests/differential/playbooks").join(file)).unwrap(),
        );
        transcript += &cases[0].expected.replace("\n| ", "\n");
        play += &cases[0].files[0].1;
    }
    let examples = std::fs::read_to_string(root.join("src/cli/doc/examples.txt")).unwrap();
    let examples: Vec<&str> = examples.lines().filter(|line| !line.starts_with('#')).collect();
    assert_eq!(transcript.matches("TASK [").count(), examples.len());
    for example in examples {
        let cells: Vec<&str> = example.split('\t').collect();
        let [name, expression, result] = cells[..] else { panic!("not three cells: {example}") };
        assert!(
            play.contains(&format!(
                "- name: {name}\n      debug:\n        msg: |-\n          {{{{ {expression} }}}}\n"
            )),
            "the case does not ask {name}"
        );
        let (_, answer) = transcript.split_once(&format!("TASK [{name}] ")).unwrap();
        let (answer, _) = answer.split_once("\n}").unwrap();
        let (_, answer) = answer.split_once("ok: [h1] => ").unwrap_or_else(|| panic!("{name} failed"));
        let answer: serde_json::Value = serde_json::from_str(&format!("{answer}}}")).unwrap();
        let result: serde_json::Value = serde_json::from_str(result).unwrap();
        assert_eq!(answer["msg"], result, "{name}");
    }
}

/// The catalogue, one code a row; `docs/reference/errors.md` is written from the program's own table.
const CATALOGUE: &str = include_str!("../docs/reference/errors.md");

/// Every code but the guard's (`crates/etcd/cluster` brings those about) is printed in a scene of `codes.txt` that is named
/// after it.
#[test]
fn every_code_has_a_scene_that_brings_it_about() {
    let scenes = include_str!("cli/codes.txt");
    let codes = CATALOGUE.lines().filter_map(|line| line.strip_prefix("| ")?.split_once(" |"));
    let codes: Vec<&str> = codes.map(|(code, _)| code).filter(|code| code.len() == 5).collect();
    assert!(codes.len() > 80, "{codes:?}");
    let missing: Vec<&&str> = codes
        .iter()
        .filter(|code| !code.starts_with('G'))
        .filter(|code| {
            let scene = scenes
                .trim_start_matches("== ")
                .split("\n== ")
                .find(|scene| scene.lines().next() == Some(**code));
            // the lines that the program printed
            let is_printed = |scene: &str| {
                scene.lines().any(|line| line.starts_with(['!', ' ']) && line.contains(&format!("[{code}]")))
            };
            !scene.is_some_and(is_printed)
        })
        .collect();
    assert!(missing.is_empty(), "no scene of tests/cli/codes.txt brings about {missing:?}");
    let unknown: Vec<&str> = scenes
        .lines()
        .filter_map(|line| line.strip_prefix("== "))
        .filter(|title| !codes.contains(title))
        .collect();
    assert!(unknown.is_empty(), "scenes of codes that no message has: {unknown:?}");
}

/// `quorate help` has a page for each.
#[test]
fn every_code_has_a_page() {
    for line in CATALOGUE.lines() {
        let mut cells = line.trim_matches('|').split(" | ").map(str::trim);
        let (Some(code), Some(what), Some(remedy)) = (cells.next(), cells.next(), cells.next()) else {
            continue;
        };
        if code.len() != 5 || !code[1..].bytes().all(|b| b.is_ascii_digit()) {
            continue;
        }
        let run =
            std::process::Command::new(env!("CARGO_BIN_EXE_quorate")).args(["help", code]).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&run.stdout), format!("{code}: {what}\n\n{remedy}\n"));
        assert!(run.status.success());
    }
}
