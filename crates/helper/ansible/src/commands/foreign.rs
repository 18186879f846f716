//! Runs modules that are separate programs: scripts and binaries from a `library/` directory.
//!
//! In: the program (content by hash) and the task's arguments. Out: the JSON object that the program has printed; other
//! text around it is ignored. Arguments are passed as in Ansible's "Developing modules": as a file with `k=v` pairs, as
//! a JSON file if the program contains `WANT_JSON` or is a binary, or in place of a placeholder in the program's text.
//!
//! Not here: finding the program, changing its first line, and packing Python modules (the controller does this).

mod warm;

pub use warm::stop_interpreters;

use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_protocol::{Hash, PLACE, hash_from_hex};
use quorate_system::process::{CommandFailure, Output, errno, write_program};
use quorate_system::scratch::Scratch;
use quorate_system::shlex;
use quorate_value::{Dict, JsonStyle, Value, dict, from_json_str, str_of, to_json};
use std::path::PathBuf;

/// The module that runs such programs.
pub struct Foreign;

/// The placeholder for the arguments in a script.
const JSON_ARGS_PLACEHOLDER: &str = "<<INCLUDE_ANSIBLE_MODULE_JSON_ARGS>>";

static SPEC: Spec =
    Spec::new("quorate_foreign", "Runs a module from a `library/` directory as a separate program.")
        .params(&[
            Param::str("_content").hidden().doc("Hash of the program; set by the controller."),
            Param::str("_name").hidden().doc("The module's name; set by the controller."),
            Param::str("_version").hidden().doc("`ansible_version.full`; set by the controller."),
            Param::raw("_arguments").hidden().doc("The task's arguments; set by the controller."),
        ])
        .check(CheckSupport::Full);

impl Module for Foreign {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let name = args.nonempty("_name").unwrap_or("module").to_owned();
        let mut module_args = args.value("_arguments").and_then(Value::as_dict).cloned().unwrap_or_default();
        let shown = Value::from(dict! {"module_args" => module_args.clone()});
        for (key, value) in [
            ("_ansible_check_mode", Value::Bool(ctx.check)),
            ("_ansible_diff", Value::Bool(ctx.diff)),
            ("_ansible_no_log", Value::Bool(ctx.no_log)),
            ("_ansible_verbosity", Value::Int(i64::from(ctx.verbosity))),
            ("_ansible_debug", Value::Bool(false)),
            ("_ansible_module_name", Value::from(name.as_str())),
            ("_ansible_version", Value::from(args.text("_version"))),
        ] {
            module_args.insert(key, value);
        }
        if let Some(folder) = ctx.remote_tmp() {
            module_args.insert("_ansible_remote_tmp", folder.display().to_string());
        }
        let hash = args.str("_content").and_then(hash_from_hex);
        let hash =
            hash.ok_or_else(|| Failure::new("the controller did not send the program of this module"))?;
        let mut body = Vec::new();
        std::io::Read::read_to_end(&mut ctx.content(&hash)?.open().map_err(|e| copy_failure(&e))?, &mut body)
            .map_err(|e| copy_failure(&e))?;

        let text = std::str::from_utf8(&body).ok();
        let packed = text.filter(|text| text.contains(PLACE));
        let is_packed = packed.is_some();
        let output = match packed {
            Some(text) => run_packed(&name, hash, text, module_args, ctx)?,
            None => run_standalone(&name, &body, module_args, ctx)?,
        };

        let (stdout, stderr) = (output.stdout_text(), output.stderr_text());
        if is_packed && output.rc == 127 && stdout.is_empty() {
            return Err(Failure::new(format!(
                "the module {name} needs Python, which this host does not have: {}",
                stderr.trim()
            ))
            .with("rc", 127i64));
        }
        if quorate_value::is_json_too_large(&stdout) {
            return Err(quorate_module::too_large());
        }
        let Some((found, trailing)) = find_result(&stdout) else {
            if quorate_value::json_depth(&stdout) > quorate_value::MAX_DEPTH {
                return Err(Failure::new(format!(
                    "the result of this task has more than {} levels, which is the maximum",
                    quorate_value::MAX_DEPTH
                )));
            }
            return Err(Failure::new(
                "Module result deserialization failed: No start of json char found. See stdout/stderr for the returned output.",
            )
            .with("module_stdout", stdout)
            .with("module_stderr", stderr)
            .with("rc", output.rc)
            .with("invocation", shown));
        };
        let found = messages_to_text(found);
        let changed = found.get("changed").is_some_and(Value::is_truthy);
        let has_invocation = found.contains_key("invocation");
        let mut outcome = Outcome::changed_if(changed).with_all(found);
        outcome.set_changed(changed);
        if !trailing.is_empty() {
            outcome = outcome.warn(format!("Module invocation had junk after the JSON data: {trailing}"));
        }
        if is_packed && has_invocation {
            return Ok(outcome.plain());
        }
        Ok(outcome.with("invocation", shown).plain())
    }
}

/// Runs a module that ansible-core has packed: in a warm interpreter if that is possible, or else as a script.
fn run_packed(name: &str, hash: Hash, text: &str, args: Dict, ctx: &Ctx) -> Result<Output, Failure> {
    let plain = |value: &Value| JsonStyle { ascii: false, ..JsonStyle::default() }.write(value);
    let arguments = plain(&Value::dict(dict! {"ANSIBLE_MODULE_ARGS" => args}));
    let python = ctx.python().unwrap_or_else(|| vec!["/usr/bin/env".into(), "python3".into()]);
    let failure = |error| run_failure(error, &python.join(" "));

    let task = warm::PackedTask { python: &python, hash, text, arguments: &arguments };
    if let Some(output) = task.run(ctx).map_err(failure)? {
        return Ok(output);
    }

    // a JSON string is also a valid Python literal, so encode the JSON text as JSON again
    let script = text.replace(PLACE, &plain(&Value::from(arguments)));
    let (_scratch, program) = write_module(name, script.as_bytes(), ctx)?;
    ctx.command(&python).arg(program).may_start_session().run(&ctx.cancel).map_err(failure)
}

/// Runs a module that is a complete program.
fn run_standalone(name: &str, body: &[u8], args: Dict, ctx: &Ctx) -> Result<Output, Failure> {
    let json = to_json(&Value::dict(args.clone()));
    let text = std::str::from_utf8(body).ok();
    let (filled, arguments) = match text {
        Some(text) if text.contains(JSON_ARGS_PLACEHOLDER) => {
            (Some(text.replace(JSON_ARGS_PLACEHOLDER, &json)), None)
        }
        Some(text) if !text.contains("WANT_JSON") => (None, Some(to_pairs(&args))),
        _ => (None, Some(json)),
    };

    let (scratch, program) = write_module(name, filled.as_ref().map_or(body, String::as_bytes), ctx)?;
    let mut argv = vec![program.clone().into_os_string()];
    if rustix::fs::access(&program, rustix::fs::Access::EXEC_OK).is_err() {
        // the folder is mounted noexec
        argv.splice(0..0, text.into_iter().flat_map(interpreter).map(Into::into));
    }
    if let Some(arguments) = arguments {
        argv.push(scratch.write("args", arguments.as_bytes()).map_err(|e| copy_failure(&e))?.into());
    }

    let interpreter = text.and_then(|text| interpreter(text).next()).unwrap_or(name);
    ctx.command(argv).may_start_session().run(&ctx.cancel).map_err(|error| run_failure(error, interpreter))
}

/// Writes a module into a private folder, which is deleted when it is dropped.
fn write_module(name: &str, mut bytes: &[u8], ctx: &Ctx) -> Result<(Scratch, PathBuf), Failure> {
    let scratch =
        Scratch::preferring(ctx.remote_tmp().as_deref(), bytes.len() as u64).map_err(|e| copy_failure(&e))?;
    let program = scratch.path().join(name.rsplit('/').next().unwrap_or("module"));
    write_program(&program, &mut bytes).map_err(|e| copy_failure(&e))?;
    Ok((scratch, program))
}

fn run_failure(error: CommandFailure, interpreter: &str) -> Failure {
    match error {
        CommandFailure::Cancelled => Failure::new("cancelled"),
        CommandFailure::Start(error) if error.kind() == std::io::ErrorKind::NotFound => {
            Failure::new(format!("The module interpreter '{interpreter}' was not found.")).with("rc", 127i64)
        }
        error => Failure::new(format!("could not run the module: {error}")),
    }
}

fn copy_failure(error: &std::io::Error) -> Failure {
    Failure::new(format!("could not copy the module to the host: {}", errno(error)))
}

/// Formats arguments as `key='value' …`, quoted as for a shell.
fn to_pairs(args: &Dict) -> String {
    let pair = |(key, value): (&quorate_value::Key, &Value)| {
        format!("{}={}", key.json_text(), shlex::quote(&str_of(value)))
    };
    args.iter().map(pair).collect::<Vec<_>>().join(" ")
}

/// Converts the messages of packed Python modules to text. In ansible-core 2.19, their warnings, deprecations and
/// exceptions are mappings with a type.
fn messages_to_text(mut found: Dict) -> Dict {
    let kind = |value: &Value| value.get(TYPE_KEY).map_or_default(str_of);
    for key in ["warnings", "deprecations"] {
        let Some(Value::List(items)) = found.get(key) else { continue };
        let plain = items.iter().map(|item| match kind(item).as_str() {
            "WarningSummary" => Value::from(event_text(item)),
            "DeprecationSummary" => deprecation(item),
            _ => item.clone(),
        });
        let plain: Vec<Value> = plain.collect();
        found.insert(key, plain);
    }
    if let Some(exception) = found.get("exception").filter(|it| kind(it) == "ErrorSummary").cloned() {
        found.remove("exception");
        let mut event = exception.get("event").cloned().unwrap_or_default();
        if !found.contains_key("msg") {
            found.insert("msg", format!("Task failed: Module failed: {}", event_text(&exception)));
        }
        let mut causes = Vec::new();
        while let Some(next) = event.get("chain").and_then(|chain| chain.get("event")).cloned() {
            causes.push(next.get("msg").map_or_default(str_of));
            event = next;
        }
        if !causes.is_empty() {
            found.insert("_cause", causes.join(": "));
        }
    }
    found
}

/// The key with the type of such a mapping.
const TYPE_KEY: &str = "__ansible_type";

/// The text of a warning or an exception, followed by its help text.
fn event_text(summary: &Value) -> String {
    let part = |name: &str| summary.get("event").and_then(|event| event.get(name)).filter(|it| !it.is_null());
    let words: Vec<String> = [part("msg"), part("help_text")].into_iter().flatten().map(str_of).collect();
    words.join(" ")
}

/// Converts a deprecation to the format of results: message, version or date, and the collection that removes the
/// feature.
fn deprecation(summary: &Value) -> Value {
    let event =
        |name: &str| summary.get("event").and_then(|event| event.get(name)).filter(|it| !it.is_null());
    let mut plain = dict! {"msg" => event("msg").map_or_default(str_of)};
    if let Some(help) = event("help_text") {
        plain.insert("help_text", help.clone());
    }
    for key in ["version", "date"] {
        if let Some(value) = summary.get(key).filter(|value| !value.is_null()) {
            plain.insert(key, value.clone());
        }
    }
    let source = |name: &str| summary.get("deprecator").and_then(|source| source.get(name)).cloned();
    if let Some(name) = source("resolved_name").filter(|name| !name.is_null()).map(|name| str_of(&name)) {
        let collection = name.splitn(3, '.').take(2).collect::<Vec<_>>().join(".");
        let kind = source("type").and_then(|kind| kind.get("value").cloned()).unwrap_or_default();
        plain.insert("collection_name", collection);
        plain.insert("deprecator", dict! {"resolved_name" => name, "type" => kind});
    }
    Value::from(plain)
}

/// The interpreter in the first line of a script, and its arguments.
fn interpreter(text: &str) -> impl Iterator<Item = &str> {
    text.lines().next().and_then(|line| line.strip_prefix("#!")).unwrap_or_default().split_whitespace()
}

/// Finds the JSON object in the output of a module. Also returns the text after it.
fn find_result(stdout: &str) -> Option<(Dict, String)> {
    let start = stdout.split_inclusive('\n').scan(0, |at, line| {
        let here = *at;
        *at += line.len();
        Some((here, line))
    });
    let start = start.filter(|(_, line)| line.starts_with('{')).map(|(at, _)| at).next()?;
    let lines: Vec<&str> = stdout[start..].lines().collect();
    let last = lines.iter().rposition(|line| line.trim_end().ends_with('}'))?;
    match from_json_str(&lines[..=last].join("\n")) {
        Ok(Value::Dict(found)) => {
            let trailing = lines[last + 1..].join("\n").trim().to_owned();
            Some((std::sync::Arc::unwrap_or_clone(found), trailing))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_around_the_result_is_ignored() {
        for (stdout, expected) in [
            ("{\"a\": 1}", Some("")),
            ("hello\n[ a list ]\n{\"a\": 1}\n", Some("")),
            ("{\n\"a\":\n1}\nmore\n", Some("more")),
            ("nothing", None),
            ("{\"a\": ", None),
        ] {
            let found = find_result(stdout);
            assert_eq!(found.as_ref().map(|(_, trailing)| trailing.as_str()), expected, "{stdout}");
            if let Some((found, _)) = found {
                assert_eq!(found, dict! {"a" => 1i64});
            }
        }
    }

    #[test]
    fn messages_of_packed_modules_are_converted_to_text() {
        let printed = r#"{
            "warnings": [{"event": {"msg": "take care", "help_text": "so", "__ansible_type": "Event"}, "__ansible_type": "WarningSummary"}, "plain"],
            "deprecations": [{"event": {"msg": "old"}, "version": "9", "__ansible_type": "DeprecationSummary",
                "deprecator": {"resolved_name": "a.b.c", "type": {"value": "module", "__ansible_type": "PluginType"}}}],
            "exception": {"event": {"msg": "no", "chain": {"event": {"msg": "why"}}}, "__ansible_type": "ErrorSummary"}}"#;
        let Ok(Value::Dict(found)) = from_json_str(printed) else { panic!("no JSON") };
        let expected = r#"{"warnings": ["take care so", "plain"], "deprecations": [{"msg": "old", "version": "9",
            "collection_name": "a.b", "deprecator": {"resolved_name": "a.b.c", "type": "module"}}],
            "msg": "Task failed: Module failed: no", "_cause": "why"}"#;
        assert_eq!(Value::dict(messages_to_text((*found).clone())), from_json_str(expected).unwrap());
    }

    #[test]
    fn arguments_are_quoted() {
        assert_eq!(to_pairs(&dict! {"a" => "b c", "d" => true}), "a='b c' d=True");
    }
}
