//! Tests of the lines of an operation.

use super::*;
use crate::playbook::Task;
use crate::program::steps::implicit_step;
use crate::{Counts, ErrorChain};
use quorate_value::{Dict, Span, dict};
use std::sync::Arc;

#[derive(Default)]
struct Scene {
    progress: Progress,
    lines: Vec<Line>,
}

fn outcome(host: &str, status: Status, result: Dict) -> ReportedResult {
    let (host, result) = (host.into(), Arc::new(result));
    ReportedResult { host, delegate: None, status, result, ignored: false, error: None }
}

fn failed(host: &str, code: &'static str, result: Dict) -> ReportedResult {
    let message = format!("Task failed: Action failed: {}", str_of(result.get("msg").unwrap()));
    let links = vec![(message, Span::default())];
    let error = Some(Arc::new(ErrorChain { links, help: None, code: Some(code) }));
    ReportedResult { error, ..outcome(host, Status::Failed, result) }
}

fn list(texts: &[&str]) -> Value {
    texts.iter().map(|text| Value::from(*text)).collect()
}

impl Scene {
    fn task(&mut self, module: &str, title: &str, outcomes: Vec<ReportedResult>) {
        let step = implicit_step(
            Task::plain(title, module, Dict::new(), Span::default()),
            &Arc::default(),
            Vec::new(),
        );
        self.emit(&Event::TaskStarted { step: step.clone(), title: title.into(), check: false });
        for outcome in outcomes {
            self.emit(&Event::Result { step: step.clone(), looped: false, outcome });
        }
    }

    fn on(&mut self, hosts: &str, module: &str, title: &str, status: Status, result: &Dict) {
        self.task(
            module,
            title,
            hosts.split(' ').map(|host| outcome(host, status, result.clone())).collect(),
        );
    }

    fn emit(&mut self, event: &Event) {
        self.lines.extend(self.progress.event(event));
    }

    fn end(&mut self, recap: &Recap) -> Vec<Line> {
        [self.lines.clone(), self.progress.end(&[], recap)].concat()
    }
}

#[test]
fn steps_stand_for_their_tasks_and_the_state_is_kept_for_the_end() {
    let mut scene = Scene::default();
    let report = list(&["a note", "restart h1", "restart h2"]);
    let first = dict! {"title" => "restart h1", "report" => report.clone()};
    scene.on("h1 h2", "quorate.etcd.etcd_plan", "Plan", Status::Ok, &first);
    scene.on("h1", "ansible.builtin.debug", "Report", Status::Ok, &dict! {"msg" => report});
    scene.on("h1", "etcd_service", "Restart", Status::Changed, &Dict::new());
    scene.on("h1 h2", "etcd_plan", "Plan", Status::Ok, &dict! {"title" => "restart h2"});
    scene.on("h1 h2", "etcd_plan", "Plan", Status::Ok, &dict! {"title" => "none"});
    scene.on("h1", "etcd_plan", "Check", Status::Ok, &dict! {"state" => "outdated"});
    scene.on("h2 h1", "copy", "Write", Status::Changed, &Dict::new());
    scene.on("h1", "etcd_plan", "Check", Status::Ok, &dict! {"state" => "healthy"});
    scene.on("h1", "debug", "Report", Status::Ok, &dict! {"msg" => "healthy"});
    let expected = [
        Line::Message("a note".into()),
        Line::Step(1, "restart h1".into()),
        Line::Step(2, "restart h2".into()),
        Line::Change("Write (h1, h2)".into()),
    ];
    assert_eq!(scene.end(&Recap::default()), expected);
    assert_eq!(scene.progress.states(), ["healthy"]);
}

#[test]
fn changes_and_warnings_are_not_repeated_but_restarts_are() {
    let mut scene = Scene::default();
    for _ in 0..2 {
        scene.on("h1 h2 h3", "copy", "Sign", Status::Changed, &dict! {"warnings" => list(&["old"])});
        scene.on("h1", "assert", "Check", Status::Ok, &dict! {"msg" => "All assertions passed"});
        scene.on("h1", "copy", "Skip", Status::Skipped, &Dict::new());
    }
    for _ in 0..2 {
        scene.on("h1", "etcd_service", "Restart h1", Status::Changed, &Dict::new());
    }
    let change = |text: &str| Line::Change(text.into());
    let expected = [
        Line::Warning("WARNING: old".into()),
        change("Sign (3 hosts)"),
        change("Restart h1"),
        change("Restart h1"),
    ];
    assert_eq!(scene.end(&Recap::default()), expected);
}

#[test]
fn hosts_with_the_same_message_share_a_line() {
    let mut scene = Scene::default();
    let old = |host| outcome(host, Status::Ok, dict! {"msg" => format!("{host} is old")});
    scene.task("debug", "Report", vec![old("h1"), old("h2"), old("h3")]);
    let repeated = ["h2 is old".to_owned(), "another one".to_owned()];
    let expected = ["h1 is old (the same for h2, h3)", "another one"];
    assert_eq!(
        scene.progress.end(&repeated, &Recap::default()),
        expected.map(|text| Line::Message(text.into()))
    );
}

#[test]
fn new_files_are_folded_and_changed_ones_are_not() {
    let fold = |before: Value, after: Value| {
        diff::fold_new(&diff::render(&Value::dict(dict! {"before" => before, "after" => after})), ": /x")
    };
    let state = |state: &str| Value::dict(dict! {"path" => "/x", "state" => state});
    assert_eq!(fold("".into(), "a\nb\n".into()), "new file of 2 lines: /x\n");
    assert_eq!(fold(state("absent"), state("directory")), "new directory: /x\n");
    assert!(fold("a\n".into(), "b\n".into()).contains("\n-a\n+b\n"));
    assert_eq!(fold("a".into(), "a".into()), "");
}

#[test]
fn failure_on_the_controller_is_not_put_on_a_host() {
    let mut scene = Scene::default();
    let mut full = failed("h1", "E0415", dict! {"msg" => "no room"});
    full.delegate = Some("localhost".into());
    scene.task("copy", "Write", vec![full]);
    let text = "error[E0415]: no room\n  help: quorate help E0415\n  in the task: Write\n  on the controller, for h1";
    assert_eq!(scene.end(&Recap::default()), [Line::Error(text.into())]);
}

#[test]
fn failures_are_sentences_and_rescued_ones_are_dropped() {
    let mut scene = Scene::default();
    let check = || dict! {"msg" => "etcd_seq is missing", "assertion" => "etcd_seq is defined"};
    scene.task("assert", "Check", vec![failed("h2", "E0421", check()), failed("h1", "E0421", check())]);
    let full = |host| failed(host, "E0415", dict! {"msg" => format!("no room on {host}")});
    scene.task("copy", "Write", vec![full("h3"), full("h4"), full("h5")]);
    scene.task("command", "Try", vec![failed("h5", "E0411", dict! {"msg" => "rescued"})]);
    scene.emit(&Event::Refused { text: "refused[G0102]: no quorum".into() });
    let refused = outcome("h1", Status::Failed, dict! {"msg" => "no quorum", "refused" => "G0102"});
    scene.task("etcd_service", "Restart", vec![refused]);
    let mut recap = Recap::default();
    recap.hosts.insert("h5".into(), Counts { rescued: 2, ..Counts::default() });
    let expected = [
        "refused[G0102]: no quorum",
        "error[E0421]: etcd_seq is missing\n  on h1 h2",
        "error[E0415]: no room on HOST\n  help: quorate help E0415\n  in the task: Write\n  on h3 h4",
    ];
    assert_eq!(scene.end(&recap), expected.map(|text| Line::Error(text.into())));
}
