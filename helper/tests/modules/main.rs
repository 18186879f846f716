//! Tests of modules: each runs a job on real files and checks its result.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on should stop where it stands")]

mod catalogue;
mod command;
mod containers;
mod copy;
mod crypto;
mod damaged;
mod detached;
mod forecast;
mod recorded;
mod unarchive;

use quorate_helper as _;
use quorate_module::{NoContent, run_local};
use quorate_protocol::Job;
use quorate_system::process::Cancel;
use quorate_value::{Dict, Value};
use std::sync::Arc;

/// Runs a module in diff mode.
pub fn run(module: &str, args: Dict) -> Dict {
    job(Job { module: module.into(), args, diff: true, ..Job::default() })
}

/// Runs a module in check mode and diff mode.
pub fn check(module: &str, args: Dict) -> Dict {
    job(Job { module: module.into(), args, check: true, diff: true, ..Job::default() })
}

/// Runs a job without content.
pub fn job(job: Job) -> Dict {
    run_local(&job, Arc::new(NoContent), &Cancel::default()).expect("no module panics")
}

/// A string in a result; the test fails if it is missing.
pub fn text<'a>(result: &'a Dict, key: &str) -> &'a str {
    result.get(key).and_then(Value::as_str).unwrap_or_else(|| panic!("no text `{key}` in {result:?}"))
}

/// A boolean in a result; false if it is missing.
pub fn flag(result: &Dict, key: &str) -> bool {
    result.get(key).is_some_and(Value::is_truthy)
}

/// A secret path stays secret in the result, where it has another form than in the task.
#[test]
fn an_expanded_path_stays_secret() {
    let args = quorate_value::dict! {"path" => Value::from("$BELOW/private").secret(), "state" => "absent"};
    let environment = vec![("BELOW".to_owned(), "/no/such/folder".to_owned())];
    let result = job(Job { module: "file".into(), args, environment, ..Job::default() });
    let path = result.get("path").unwrap();
    assert_eq!(path.as_str(), Some("/no/such/folder/private"));
    assert!(path.holds_secret());
}

/// The programs of these modules would read the name as an option. Some of them run commands for an option.
#[test]
fn a_name_is_never_an_option() {
    for module in ["apt", "debconf", "dnf", "group", "hostname", "modprobe", "sysvinit", "timezone", "user"] {
        let result = check(module, quorate_value::dict! {"name" => "--help"});
        assert!(text(&result, "msg").starts_with("value of name must not begin with `-`"), "{result:?}");
    }
    let result = check(
        "service",
        quorate_value::dict! {"name" => "--status-all", "state" => "started", "use" => "sysvinit"},
    );
    assert!(text(&result, "msg").contains("--status-all"), "{result:?}");
    assert!(flag(&result, "failed"), "{result:?}");
}
