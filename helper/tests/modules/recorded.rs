//! Compares modules with ansible-core 2.19: the same task in the same directory must have the same results and files.
//!
//! Each line of `recorded.jsonl` is a case: `setup` (shell commands that prepare an empty directory, written as `@@`),
//! `module`, `args`, `check`, and the `results` of two runs. `tree` has the files after them, unless `no_tree` is set.
//! Cases with `root` run only as root. Values that depend on time, file system or user are removed or replaced before
//! the comparison.

use super::{check, job, run};
use quorate_module::regex::{Regex, RegexFlags};
use quorate_protocol::{Job, NOT_RUN};
use quorate_value::{Dict, Value, from_json_str, to_json};
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::OnceLock;

/// Keys that are removed from all results.
const DROPPED: &[&str] = &[
    "stdout_lines",
    "stderr_lines",
    "skipped_paths",
    "_cause",
    "_ansible_failure_kind",
    "hint",
    "deprecations",
    "warnings",
    "invocation",
];
/// Keys that are removed from results of `stat`, since they depend on the file system or installed programs.
const VOLATILE: &[&str] = &[
    "inode",
    "dev",
    "block_size",
    "blocks",
    "device_type",
    "version",
    "attributes",
    "attr_flags",
    "mimetype",
    "charset",
];

struct Environment {
    root: String,
    uid: u32,
    gid: u32,
    user: String,
    group: String,
}

impl Environment {
    fn new(directory: &Path) -> Self {
        let (uid, gid) = (rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw());
        Environment {
            root: std::fs::canonicalize(directory).unwrap().join("d").to_string_lossy().into_owned(),
            uid,
            gid,
            user: quorate_module::files::user_name(uid),
            group: quorate_module::files::group_name(gid),
        }
    }

    fn clean(&self, value: &Value) -> Value {
        match value {
            Value::Dict(entries) => self.clean_dict(entries),
            Value::List(items) => {
                let mut items: Vec<Value> = items.iter().map(|item| self.clean(item)).collect();
                if items.iter().all(|item| item.get("path").is_some()) {
                    items.sort_by_key(|item| item.get("path").and_then(Value::as_str).map(str::to_owned));
                }
                Value::list(items)
            }
            Value::Float(number) if (number - now()).abs() < 1e5 => Value::from("T"),
            Value::Str(text) => Value::from(self.clean_text(text)),
            other => other.clone(),
        }
    }

    fn clean_dict(&self, entries: &Dict) -> Value {
        let has = |key: &str| entries.get(key).is_some_and(Value::is_truthy);
        let state = entries.get("state").and_then(Value::as_str).unwrap_or_default();
        // the size of a directory or link depends on the file system and on the path of the test's directory
        let has_fixed_size = !(has("isdir") || has("islnk") || matches!(state, "directory" | "link"));
        let stat = entries.contains_key("isreg");
        let mut out = Dict::new();
        for (key, value) in entries {
            let name = key.as_str().unwrap_or_default();
            if DROPPED.contains(&name)
                || stat && VOLATILE.contains(&name)
                || !has_fixed_size && name == "size"
            {
                continue;
            }
            let equals = |own: &str| value.as_str() == Some(own);
            let is_own_id = match name {
                "uid" => value.as_int() == Some(i64::from(self.uid)),
                "gid" => value.as_int() == Some(i64::from(self.gid)),
                "owner" | "pw_name" => equals(&self.user),
                "group" | "gr_name" => equals(&self.group),
                _ => false,
            };
            let is_time = matches!(name, "atime" | "mtime" | "ctime")
                && !matches!(value, Value::Float(at) if (at - 1e9).abs() < 1.0);
            out.insert(
                key.clone(),
                if is_own_id {
                    Value::from("ME")
                } else if is_time && matches!(value, Value::Float(_)) {
                    Value::from("T")
                } else {
                    self.clean(value)
                },
            );
        }
        Value::dict(out)
    }

    fn clean_text(&self, text: &str) -> String {
        let text = text.replace(&self.root, "@@");
        let mut text = text;
        for (regex, by) in patterns() {
            text = regex.substitute(by, &text).unwrap().0;
        }
        text
    }

    fn read_tree(&self) -> BTreeMap<String, String> {
        let mut found = BTreeMap::new();
        let mut queue = vec![std::path::PathBuf::from(&self.root)];
        while let Some(directory) = queue.pop() {
            for entry in std::fs::read_dir(directory).unwrap() {
                let path = entry.unwrap().path();
                let metadata = std::fs::symlink_metadata(&path).unwrap();
                let id = |id: u32, own: u32| if id == own { "ME".to_owned() } else { id.to_string() };
                let owner = format!("{}:{}", id(metadata.uid(), self.uid), id(metadata.gid(), self.gid));
                let mut description = format!("{:o} {owner}", metadata.mode());
                if metadata.is_symlink() {
                    description += &format!(" -> {}", std::fs::read_link(&path).unwrap().display());
                } else if metadata.is_file() {
                    let content = String::from_utf8(std::fs::read(&path).unwrap()).unwrap();
                    description += &format!(" n{} {content}", metadata.nlink());
                } else if metadata.is_dir() {
                    queue.push(path.clone());
                }
                let name = path.strip_prefix(&self.root).unwrap().to_string_lossy().into_owned();
                found.insert(self.clean_text(&name), description.replace(&self.root, "@@"));
            }
        }
        found
    }
}

/// Text that contains a time or duration, with its replacement.
fn patterns() -> &'static [(Regex, &'static str)] {
    static PATTERNS: OnceLock<Vec<(Regex, &str)>> = OnceLock::new();
    PATTERNS.get_or_init(|| {
        [
            (r"\.\d+\.\d{4}-\d\d-\d\d@\d\d:\d\d:\d\d~", ".BACKUP~"),
            (r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(\.\d+)?", "TIME"),
            (r"\d:\d\d:\d\d\.\d+", "DELTA"),
        ]
        .map(|(pattern, by)| (Regex::new(pattern, RegexFlags::default()).unwrap(), by))
        .into()
    })
}

fn now() -> f64 {
    std::time::UNIX_EPOCH.elapsed().unwrap().as_secs_f64()
}

fn prepare(root: &str, setup: &str) {
    if Path::new(root).exists() {
        std::fs::remove_dir_all(root).unwrap();
    }
    std::fs::create_dir(root).unwrap();
    // the results were recorded with this umask
    let script = format!("umask 022; cd {root}; {setup}");
    assert!(Command::new("sh").args(["-ec", &script]).status().unwrap().success(), "{setup}");
}

#[test]
fn results_and_files_are_the_same_as_with_ansible_core() {
    let directory = tempfile::tempdir().unwrap();
    let environment = Environment::new(directory.path());
    let root = &environment.root;
    let (mut cases, mut wrong) = (0, Vec::new());
    for line in include_str!("recorded.jsonl").lines() {
        let case = from_json_str(line).unwrap();
        if case.get("root").is_some() && environment.uid != 0 {
            continue;
        }
        let text = |key: &str| case.get(key).and_then(Value::as_str).unwrap().to_owned();
        let args = from_json_str(&to_json(case.get("args").unwrap()).replace("@@", root)).unwrap();
        let args = args.as_dict().unwrap();
        let expected = case.get("results").and_then(Value::as_list).unwrap();
        prepare(root, &text("setup").replace("@@", root));
        let checked = case.get("check") == Some(&Value::Bool(true));
        for (number, expected) in expected.iter().enumerate() {
            let mut result = if checked {
                check(&text("module"), args.clone())
            } else {
                run(&text("module"), args.clone())
            };
            for key in ["failed", "changed"] {
                if !result.contains_key(key) {
                    result.insert(key, false);
                }
            }
            let result = environment.clean(&Value::dict(result));
            let expected = environment.clean(expected);
            if result != expected {
                wrong.push(format!("{line:.200}\n run {number}:\n  is  {result:?}\n  not {expected:?}"));
            }
        }
        // what is inside a repository depends on the version of git
        if case.get("no_tree").is_some() {
            cases += 1;
            continue;
        }
        let tree: BTreeMap<String, String> = case
            .get("tree")
            .and_then(Value::as_dict)
            .unwrap()
            .iter()
            .map(|(name, description)| {
                (name.as_str().unwrap().to_owned(), description.as_str().unwrap().to_owned())
            })
            .collect();
        let found = environment.read_tree();
        if found != tree {
            wrong.push(format!("{line:.200}\n  is  {found:?}\n  not {tree:?}"));
        }
        cases += 1;
    }
    assert!(wrong.is_empty(), "{} of {cases} differ:\n{}", wrong.len(), wrong.join("\n"));
}

/// Tasks for which check mode reports no change, although a real run has an effect or another result.
const UNLIKE_CHECK_MODE: &str = r#"
{"setup": "", "module": "blockinfile", "args": {"path": "@@/new/f", "state": "absent", "create": true}}
{"setup": "", "module": "ini_file", "args": {"path": "@@/new/f", "section": "a", "state": "absent"}}
{"setup": "printf '[a]\\nb = c\\n' >f", "module": "ini_file", "args": {"path": "@@/f", "section": "a", "option": "b", "value": "c", "mode": "0600"}}
{"setup": "", "module": "lineinfile", "args": {"path": "@@/f", "regexp": "a", "line": "b", "backrefs": true, "create": true, "mode": "0600"}}
{"setup": "touch f; chown 54321 f", "root": true, "module": "file", "args": {"path": "@@/f", "owner": "54321"}}
"#;

/// A tentative job changes nothing. If it has a result, the real job has the same one, and changes nothing either.
#[test]
fn a_tentative_job_has_the_result_of_a_real_one_or_none() {
    let directory = tempfile::tempdir().unwrap();
    let environment = Environment::new(directory.path());
    let root = &environment.root;
    let (mut answered, mut not_run) = (0, 0);
    for line in include_str!("recorded.jsonl").lines().chain(UNLIKE_CHECK_MODE.trim().lines()) {
        let case = from_json_str(&line.replace("@@", root)).unwrap();
        let text = |key: &str| case.get(key).and_then(Value::as_str).unwrap();
        let args = case.get("args").and_then(Value::as_dict).unwrap().clone();
        let real = Job { module: text("module").into(), args, diff: true, ..Job::default() };
        if !quorate_module::can_be_tentative(&real) || (case.get("root").is_some() && environment.uid != 0) {
            continue;
        }

        prepare(root, text("setup"));
        for _ in 0..2 {
            let before = environment.read_tree();
            let tentative = job(Job { is_tentative: true, ..real.clone() });
            assert_eq!(environment.read_tree(), before, "{line}");
            let result = job(real.clone());
            if tentative.contains_key(NOT_RUN) {
                not_run += 1;
                continue;
            }
            answered += 1;
            assert_eq!(tentative.get("warnings"), result.get("warnings"), "{line}");
            assert_eq!(environment.clean_dict(&tentative), environment.clean_dict(&result), "{line}");
            assert_eq!(environment.read_tree(), before, "{line}");
        }
    }
    assert!(answered > 300 && not_run > 300, "{answered} answered, {not_run} did not run");

    let file = directory.path().join("made").display().to_string();
    let args = quorate_value::dict! {"argv" => Value::list([Value::from("touch"), Value::from(&file)])};
    let command = job(Job { module: "command".into(), args, is_tentative: true, ..Job::default() });
    assert!(command.contains_key(NOT_RUN) && !Path::new(&file).exists(), "{command:?}");
}
