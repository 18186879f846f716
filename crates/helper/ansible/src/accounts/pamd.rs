//! `pamd`: the rules of a PAM service.
//!
//! **Invariant:** comments, `@include` lines and rules that the task does not select stay as they are, in their order.

use crate::text::edit;
use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{Param, ParamType, RequiredIf, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::clock;
use quorate_system::process::errno;

/// The `pamd` module.
pub struct Pamd;

const TYPES: &[&str] =
    &["account", "-account", "auth", "-auth", "password", "-password", "session", "-session"];
const NEW: &[&str] = &["new_control", "new_type", "new_module_path"];
const ARGUMENTS: &[&str] = &["module_arguments"];

static SPEC: Spec = Spec::new("pamd", "Changes the rules of a PAM service.")
    .collection("community.general")
    .params(&[
        Param::str("name").required().doc("Name of the service, which is also the name of its file."),
        Param::str("type").required().choices(TYPES).doc("Type of the existing rule."),
        Param::str("control").required().doc("Control value of the existing rule, such as `required`."),
        Param::str("module_path").required().doc("Module of the existing rule, such as `pam_unix.so`."),
        Param::str("new_type").choices(TYPES).doc("Type of the new rule, or new type of the existing rule."),
        Param::str("new_control")
            .doc("Control value of the new rule, or new control value of the existing rule."),
        Param::str("new_module_path").doc("Module of the new rule, or new module of the existing rule."),
        Param::list("module_arguments", ParamType::Str)
            .doc("Arguments of the module. Put an argument that has spaces in square brackets."),
        Param::str("state")
            .choices(&["absent", "before", "after", "args_absent", "args_present", "updated"])
            .default_str("updated")
            .doc(
                "Whether to change or remove the rule, add another before or after it, or edit its \
                 arguments.",
            ),
        Param::path("path").default_str("/etc/pam.d").doc("Directory with the files of the services."),
        Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous file."),
    ])
    .required_if(&[
        RequiredIf::str("state", "args_present", ARGUMENTS),
        RequiredIf::str("state", "args_absent", ARGUMENTS),
        RequiredIf::str("state", "before", NEW),
        RequiredIf::str("state", "after", NEW),
    ]);

impl Module for Pamd {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let path = format!("{}/{}", args.text("path").trim_end_matches('/'), args.text("name"));
        let text = files::read_text(&path).map_err(|error| {
            Failure::new(format!(
                "Unable to open/read PAM module file {path} with error {}: '{path}'.",
                errno(&error)
            ))
        })?;
        let mut lines: Vec<Line> = text.lines().map(Line::parse).collect();
        let count = change(&mut lines, args)?;
        let mut copy = None;
        if count > 0 && !ctx.check {
            if args.bool("backup") {
                copy = files::backup(&path)?;
            }
            let now = clock::datetime(&clock::now()).replace(' ', "T");
            edit::write(&path, &written(&lines, &now), &WantedAttributes::default(), ctx)?;
        }
        Ok(Outcome::changed_if(count > 0)
            .with("change_count", count as i64)
            .with("backupdest", copy.unwrap_or_default()))
    }
}

/// A line in the file of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Line {
    Rule { kind: String, control: String, module: String, arguments: Vec<String> },
    Other(String),
}

impl Line {
    fn parse(line: &str) -> Line {
        let words = words(line);
        match words.as_slice() {
            [kind, control, module, arguments @ ..] if TYPES.contains(&kind.as_str()) => Line::Rule {
                kind: kind.clone(),
                control: control.clone(),
                module: module.clone(),
                arguments: arguments.to_vec(),
            },
            _ => Line::Other(line.to_owned()),
        }
    }

    /// Whether this is the rule with this type, control and module, whatever its arguments are.
    fn is_rule_of(&self, wanted: [&str; 3]) -> bool {
        matches!(self, Line::Rule { kind, control, module, .. } if [kind, control, module] == wanted)
    }

    fn text(&self) -> String {
        match self {
            Line::Other(text) => text.clone(),
            Line::Rule { kind, control, module, arguments } => {
                let line = format!("{kind:<10} {control} {module} {}", arguments.join(" "));
                line.trim_end().to_owned()
            }
        }
    }
}

/// Splits a line at blanks outside brackets.
fn words(line: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut inside = false;
    for c in line.trim().chars() {
        inside = match c {
            '[' => true,
            ']' => false,
            _ => inside,
        };
        match words.last_mut() {
            Some(word) if !c.is_whitespace() || inside => word.push(c),
            Some(word) if !word.is_empty() => words.push(String::new()),
            _ => {}
        }
    }
    words.retain(|word| !word.is_empty());
    words
}

/// Changes the rules as requested. Returns the number of rules that changed.
fn change(lines: &mut Vec<Line>, args: &Args) -> Result<usize, Failure> {
    let selected = [args.text("type"), args.text("control"), args.text("module_path")];
    let new = [args.text("new_type"), args.text("new_control"), args.text("new_module_path")];
    let arguments = args.strings("module_arguments");
    let arguments: Vec<String> = arguments.iter().flat_map(|argument| words(argument)).collect();
    let state = args.text("state");
    if state == "args_present" && arguments.iter().any(|argument| argument.starts_with('[')) {
        return Err(Failure::new(
            "Unable to process bracketed '[' complex arguments with 'args_present'. Please use 'updated'.",
        ));
    }
    let mut count = 0;
    match state {
        "absent" => {
            let before = lines.len();
            lines.retain(|line| !line.is_rule_of(selected));
            count = before - lines.len();
        }
        "before" | "after" => {
            let rule =
                Line::Rule { kind: new[0].into(), control: new[1].into(), module: new[2].into(), arguments };
            let mut at = 0;
            while at < lines.len() {
                let is_rule = |line: &&Line| matches!(line, Line::Rule { .. });
                let neighbour = match state {
                    "before" => lines[..at].iter().rev().find(is_rule),
                    _ => lines[at + 1..].iter().find(is_rule),
                };
                if lines[at].is_rule_of(selected) && !neighbour.is_some_and(|line| line.is_rule_of(new)) {
                    lines.insert(if state == "before" { at } else { at + 1 }, rule.clone());
                    count += 1;
                    at += 1;
                }
                at += 1;
            }
        }
        _ => {
            for line in lines.iter_mut().filter(|line| line.is_rule_of(selected)) {
                let old = line.clone();
                let Line::Rule { kind, control, module, arguments: own } = line else { continue };
                match state {
                    "args_absent" => own.retain(|argument| !arguments.contains(argument)),
                    "args_present" => arguments.iter().for_each(|argument| add(own, argument)),
                    _ => {
                        for (place, new) in [kind, control, module].into_iter().zip(new) {
                            if !new.is_empty() {
                                new.clone_into(place);
                            }
                        }
                        if args.has("module_arguments") {
                            own.clone_from(&arguments);
                        }
                    }
                }
                count += usize::from(*line != old);
            }
        }
    }
    Ok(count)
}

/// Adds an argument. If there is one with the same name, it gets the new value.
fn add(arguments: &mut Vec<String>, new: &str) {
    if arguments.iter().any(|argument| argument == new) {
        return;
    }
    let same = |argument: &&mut String| {
        new.split_once('=')
            .is_some_and(|(name, _)| argument.split_once('=').is_some_and(|(own, _)| own == name))
    };
    match arguments.iter_mut().rev().find(same) {
        Some(argument) => new.clone_into(argument),
        None => arguments.push(new.to_owned()),
    }
}

const STAMP: &str = "# Updated by Ansible - ";

/// The text of the file, with the time of the change in the second line, as Ansible writes it.
fn written(lines: &[Line], now: &str) -> String {
    let mut texts: Vec<String> = lines.iter().map(Line::text).collect();
    if texts.get(1).is_some_and(|line| line.starts_with(STAMP)) {
        texts.remove(1);
    }
    texts.insert(texts.len().min(1), format!("{STAMP}{now}"));
    texts.iter().map(|line| format!("{line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::{Dict, Value, dict};

    fn changed(before: &str, given: Dict) -> (String, usize) {
        let mut all =
            dict! {"name" => "x", "type" => "auth", "control" => "required", "module_path" => "a.so"};
        all.update(&given);
        let checked =
            quorate_module::args::check(&SPEC, "pamd", &all, quorate_module::args::CheckedOn::Controller);
        assert_eq!(checked.error, None);
        let mut lines: Vec<Line> = before.lines().map(Line::parse).collect();
        let count = change(&mut lines, &Args::new(checked.args, &SPEC)).unwrap();
        (lines.iter().map(Line::text).collect::<Vec<_>>().join("\n"), count)
    }

    #[test]
    fn rules_are_changed() {
        let list = |items: &[&str]| items.iter().copied().collect::<Value>();
        let new = dict! {"new_type" => "auth", "new_control" => "[a=1 b=2]", "new_module_path" => "n.so"};
        let with = |state: &str| {
            let mut all = new.clone();
            all.insert("state", state);
            all
        };
        for (before, given, after, count) in [
            (
                "auth required a.so x # c",
                dict! {"new_control" => "sufficient"},
                "auth       sufficient a.so x # c",
                1,
            ),
            ("auth required a.so x y", dict! {"module_arguments" => "y"}, "auth       required a.so y", 1),
            ("auth required a.so x", dict! {"module_arguments" => "x"}, "auth       required a.so x", 0),
            (
                "auth required a.so x=1 y",
                dict! {"state" => "args_present", "module_arguments" => list(&["x=2", "y", "z"])},
                "auth       required a.so x=2 y z",
                1,
            ),
            (
                "auth required a.so x=1 y",
                dict! {"state" => "args_absent", "module_arguments" => "y"},
                "auth       required a.so x=1",
                1,
            ),
            (
                "# c\nauth required a.so",
                with("before"),
                "# c\nauth       [a=1 b=2] n.so\nauth       required a.so",
                1,
            ),
            (
                "auth required a.so\n\n# c\nauth [a=1 b=2] n.so x",
                with("after"),
                "auth       required a.so\n\n# c\nauth       [a=1 b=2] n.so x",
                0,
            ),
            ("auth required a.so\n@include x", dict! {"state" => "absent"}, "@include x", 1),
        ] {
            assert_eq!(changed(before, given), (after.to_owned(), count), "{before}");
        }
    }

    #[test]
    fn time_of_the_change_is_in_the_second_line() {
        let lines = |text: &str| text.lines().map(Line::parse).collect::<Vec<_>>();
        assert_eq!(written(&lines("#%PAM-1.0\n# x"), "NOW"), "#%PAM-1.0\n# Updated by Ansible - NOW\n# x\n");
        assert_eq!(
            written(&lines("# a\n# Updated by Ansible - old\n# x"), "NOW"),
            "# a\n# Updated by Ansible - NOW\n# x\n"
        );
    }
}
