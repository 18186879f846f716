//! `debconf`: sets the answers to the questions that packages ask during their installation.
//!
//! **Invariant:** a result never has a password.

use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_value::{Dict, Value, dict, str_of};

/// The `debconf` module.
pub struct Debconf;

static SPEC: Spec = Spec::new("debconf", "Sets answers to the configuration questions of Debian packages.")
    .diff()
    .check(CheckSupport::Exact)
    .params(&[
        Param::str("name").operand().required().aliases(&["pkg"]).doc("Name of the package."),
        Param::str("question")
            .aliases(&["selection", "setting"])
            .doc("Name of the question. Without one, the current answers are returned."),
        Param::str("vtype")
            .choices(&[
                "boolean",
                "error",
                "multiselect",
                "note",
                "password",
                "seen",
                "select",
                "string",
                "text",
                "title",
            ])
            .doc("Type of the question."),
        Param::raw("value").aliases(&["answer"]).doc("The answer. For `multiselect`, a list."),
        Param::bool("unseen").default_bool(false).doc("Do not mark the question as seen."),
    ])
    .required_together(&[&["question", "vtype", "value"]]);

const OMITTED: &str = "(password omitted)";

impl Module for Debconf {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let name = args.text("name");
        let shown = ctx.run_ok(
            &ctx.command([ctx.program("debconf-show")?.as_str(), name]).env("LC_ALL", "C"),
            "debconf-show failed",
        )?;
        let mut before = parse_answers(&shown.stdout_text());
        let Some(question) = args.str("question") else {
            return Ok(Outcome::ok().with("current", before).msg(""));
        };
        let kind = args.text("vtype");
        if let Some((at, item)) = args
            .value("value")
            .filter(|_| kind == "multiselect")
            .and_then(Value::as_list)
            .and_then(|items| items.iter().enumerate().find(|(_, item)| item.as_str().is_none()))
        {
            return Err(Failure::new(format!(
                "Invalid value provided for 'multiselect': sequence item {at}: expected str instance, {} found",
                item.type_name()
            )));
        }
        let mut given = args.value("value").cloned().unwrap_or_default();
        // as in ansible-core, a list is sorted only if the question is known
        if let Some(items) = given.as_list().filter(|_| before.contains_key(question)) {
            let mut items = items.to_vec();
            items.sort_by_key(str_of);
            given = Value::list(items);
        }
        let value = format_answer(&given, kind);
        let secret = kind == "password";
        let current = if secret { read_hidden_answer(ctx, question)? } else { answer(&before, question) };
        if current
            .as_deref()
            .is_some_and(|current| is_same_answer(args.value("value"), current, &value, kind))
        {
            return Ok(Outcome::ok().with("current", before).msg(""));
        }
        if !ctx.check {
            let mut command = ctx.command([ctx.program("debconf-set-selections")?]).env("LC_ALL", "C");
            if args.bool("unseen") {
                command = command.arg("-u");
            }
            let output = ctx.run(&command.input(format!("{name} {question} {kind} {value}\n")))?;
            if !output.ok() {
                return Err(Failure::new(output.stderr_text()));
            }
        }
        let shown =
            |text: &str| if secret && !text.is_empty() { OMITTED.to_owned() } else { text.to_owned() };
        let old = shown(current.as_deref().unwrap_or(""));
        // as in ansible-core: `previous` has only this question if it was known, otherwise all answers of the package
        let previous = if before.contains_key(question) {
            dict! {question => old.as_str()}
        } else {
            before.insert(question, "");
            before
        };
        let is_list = ctx.check && kind == "multiselect";
        let after = dict! {question => if is_list { given } else { Value::from(shown(&value)) }};
        Ok(Outcome::changed()
            .msg("")
            .with("current", after.clone())
            .with("previous", previous)
            .diff(Diff::dicts(dict! {question => old}, after)))
    }
}

/// Parses the output of `debconf-show`, with lines such as `* question: answer`.
fn parse_answers(text: &str) -> Dict {
    text.lines()
        .filter_map(|line| {
            let line = line.trim_start_matches('*').trim();
            let (question, answer) = line.split_once(':')?;
            Some((question.to_owned(), Value::from(answer.trim())))
        })
        .collect()
}

fn answer(answers: &Dict, question: &str) -> Option<String> {
    answers.get(question).map(str_of)
}

/// Reads the answer to a question of type `password`, which `debconf-show` does not print.
fn read_hidden_answer(ctx: &Ctx, question: &str) -> Result<Option<String>, Failure> {
    let Some(program) = ctx.which("debconf-communicate") else { return Ok(None) };
    let output = ctx.run(&ctx.command([program]).input(format!("GET {question}\n")).env("LC_ALL", "C"))?;
    let text = output.stdout_text();
    Ok(text.trim_end_matches('\n').strip_prefix("0 ").map(str::to_owned))
}

/// Formats an answer for debconf.
fn format_answer(value: &Value, kind: &str) -> String {
    match value {
        other if kind == "boolean" => str_of(other).to_lowercase(),
        Value::List(items) => items.iter().map(str_of).collect::<Vec<_>>().join(", "),
        other => str_of(other),
    }
}

/// Whether the current answer is the wanted one. The order of a list does not matter.
fn is_same_answer(given: Option<&Value>, current: &str, wanted: &str, kind: &str) -> bool {
    if kind == "multiselect" && given.is_some_and(|value| value.as_list().is_some()) {
        let set = |text: &str| {
            let mut parts: Vec<String> = text.split(',').map(|part| part.trim().to_owned()).collect();
            parts.sort();
            parts
        };
        return set(current) == set(wanted);
    }
    if kind == "boolean" { current.to_lowercase() == wanted } else { kind != "seen" && current == wanted }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_of_debconf_show_is_parsed() {
        let found = parse_answers("* tzdata/Areas: Etc\n  tzdata/Zones/US:\n  foo/pw: (password omitted)\n");
        assert_eq!(answer(&found, "tzdata/Areas").as_deref(), Some("Etc"));
        assert_eq!(answer(&found, "tzdata/Zones/US").as_deref(), Some(""));
        assert_eq!(answer(&found, "gone"), None);
    }

    #[test]
    fn equal_answers_are_recognized() {
        let list = Value::list(vec![Value::from("b"), Value::from("a")]);
        for (given, current, kind, expected) in [
            (Value::from("x"), "x", "string", true),
            (Value::from("x"), "y", "string", false),
            (Value::from(true), "true", "boolean", true),
            (Value::from("yes"), "true", "boolean", false),
            (list, "a, b", "multiselect", true),
            (Value::from("b, a"), "a, b", "multiselect", false),
        ] {
            let wanted = format_answer(&given, kind);
            assert_eq!(is_same_answer(Some(&given), current, &wanted, kind), expected, "{wanted} {current}");
        }
    }
}
