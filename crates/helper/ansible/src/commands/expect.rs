//! `expect`: runs a command in a terminal and answers its prompts.

use quorate_module::args::Args;
use quorate_module::regex::{Regex, RegexFlags};
use quorate_module::spec::{CheckSupport, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::errno;
use quorate_system::pty::{self, PtyAction};
use quorate_system::{clock, glob, shlex};
use quorate_value::{Value, str_of};
use std::time::{Duration, Instant};

/// The `expect` module.
pub struct Expect;

static SPEC: Spec = Spec::new("expect", "Runs a command in a terminal and answers its prompts.")
    .params(&[
        Param::str("command").required().doc("The command to run."),
        Param::path("chdir").doc("Directory to run the command in."),
        Param::path("creates").doc("Path or pattern. If a matching file exists, the command does not run."),
        Param::path("removes").doc("Path or pattern. If no matching file exists, the command does not run."),
        Param::new("responses", ParamType::Dict)
            .required()
            .doc("Regular expressions for prompts, each with its answer. A list has the answers for repeated prompts, in order."),
        Param::raw("timeout")
            .default_int(30)
            .doc("Seconds to wait for a prompt or for the end of the command; null means no limit."),
        Param::bool("echo").default_bool(false).doc("Includes the answers in the output."),
    ])
    .check(CheckSupport::None);

/// The answers to one kind of prompt.
struct Answer {
    pattern: String,
    regex: Regex,
    /// Whether the task has a list of answers. Each of them is used once; a single answer is used every time.
    is_list: bool,
    texts: Vec<String>,
}

impl Module for Expect {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let line = args.text("command");
        if line.trim().is_empty() {
            return Err(Failure::new("no command given").with("rc", 256i64));
        }
        let chdir = args.str("chdir");
        for (name, skip_if_exists, word) in
            [("creates", true, "exists"), ("removes", false, "does not exist")]
        {
            if let Some(path) = args.str(name)
                && glob::matches_any(path, chdir) == skip_if_exists
            {
                return Ok(Outcome::ok()
                    .with("cmd", line)
                    .with("stdout", format!("skipped, since {path} {word}"))
                    .with("rc", 0i64));
            }
        }
        let timeout = match args.value("timeout") {
            None => None,
            Some(value) => match quorate_module::args::convert(ParamType::Int, value, ctx.checked_on()) {
                Ok(Value::Int(seconds)) => Some(Duration::from_secs(seconds.max(0) as u64)),
                _ => {
                    return Err(Failure::new(format!(
                        "argument 'timeout' is of type {} and we were unable to convert to int",
                        value.type_name()
                    )));
                }
            },
        };
        let mut answers = parse_answers(args)?;
        let words = shlex::split(line)?;
        let missing = || {
            Failure::new(format!(
                "The command was not found or was not executable: {}.",
                words.first().map_or("", String::as_str)
            ))
        };
        let program = words.first().and_then(|word| ctx.which(word)).ok_or_else(missing)?;
        // `setsid` gives the command a controlling terminal, since programs that prompt for passwords open `/dev/tty`
        let mut command = match ctx.which("setsid") {
            Some(setsid) => {
                let mut command = std::process::Command::new(setsid);
                command.args(["-c", &program]);
                command
            }
            None => std::process::Command::new(&program),
        };
        command.args(&words[1..]).envs(ctx.environment.iter().map(|(name, value)| (name, value)));
        if let Some(directory) = chdir.or(ctx.cwd.as_deref()) {
            command.current_dir(directory);
        }
        let (started, clock_start) = (Instant::now(), clock::now());
        let mut unanswered = None;
        let mut answer = |seen: &[u8]| {
            let seen = String::from_utf8_lossy(seen);
            // answer the first prompt in the output first
            let found = answers
                .iter_mut()
                .filter_map(|answer| {
                    let hit = answer.regex.search(&seen).ok().flatten()?;
                    Some((hit.start(), hit.end(), answer))
                })
                .min_by_key(|(start, ..)| *start);
            let Some((start, end, answer)) = found else { return PtyAction::Wait };
            if answer.texts.is_empty() {
                let output = seen[..start].trim_matches(['\r', '\n']).to_owned();
                let matched = seen[start..end].to_owned();
                unanswered = Some(format!(
                    "No remaining responses for '{}', output was '{output}{matched}'",
                    answer.pattern
                ));
                return PtyAction::Stop;
            }
            let text = if answer.is_list { answer.texts.remove(0) } else { answer.texts[0].clone() };
            PtyAction::Type(format!("{}\n", text.trim_end_matches('\n')).into_bytes())
        };
        let talk = pty::run_on_terminal(command, args.bool("echo"), timeout, &ctx.cancel, &mut answer)
            .map_err(|error| Failure::new(errno(&error)))?;
        ctx.check_cancelled()?;
        if let Some(msg) = unanswered {
            return Err(Failure::new(msg));
        }
        let stdout = String::from_utf8_lossy(&talk.printed).trim_end_matches(['\r', '\n']).to_owned();
        let outcome = Outcome::changed()
            .with("cmd", line)
            .with("stdout", stdout)
            .with("rc", talk.rc.map_or(Value::Null, |rc| Value::Int(rc.into())))
            .with("start", clock::datetime(&clock_start))
            .with("end", clock::datetime(&clock::now()))
            .with("delta", clock::delta(started.elapsed()));
        let msg = match talk.rc {
            Some(0) => return Ok(outcome),
            Some(_) => "non-zero return code",
            None => "command exceeded timeout",
        };
        Err(Failure::new(msg).with_all(outcome.into_result()))
    }
}

fn parse_answers(args: &Args) -> Result<Vec<Answer>, Failure> {
    let mut found = Vec::new();
    for (key, value) in args.dict("responses").into_iter().flatten() {
        let pattern = key.json_text().into_owned();
        let regex = Regex::new(&pattern, RegexFlags::default())
            .map_err(|why| Failure::new(format!("'{pattern}' is not a valid regular expression: {why}")))?;
        let (is_list, texts) = match value {
            Value::List(items) => (true, items.iter().map(str_of).collect()),
            one => (false, vec![str_of(one)]),
        };
        found.push(Answer { pattern, regex, is_list, texts });
    }
    Ok(found)
}
