//! `alternatives`: selects the program that runs under a generic name, with `update-alternatives`.

use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_value::{Dict, Value, dict};

/// The `alternatives` module.
pub struct Alternatives;

static SPEC: Spec = Spec::new("alternatives", "Selects the program that runs under a generic name, such as `editor`.")
    .collection("community.general")
    .diff()
    .params(&[
        Param::str("name").required().doc("The generic name, such as `editor`."),
        Param::path("path").doc("Path of the program."),
        Param::path("link").doc("Symbolic link for the generic name, such as `/usr/bin/editor`. Not needed if the name exists."),
        Param::int("priority").doc("Priority of the program for `state: auto`. Default for a new one: 50."),
        Param::str("state").choices(&["present", "selected", "auto", "absent"]).default_str("selected").doc(
            "`present`: the program is registered; `selected`: it is registered and selected; `auto`: the program with the highest priority is selected; `absent`: it is not registered.",
        ),
        Param::str("family").doc("Family that the program belongs to. Only on Red Hat and related systems."),
        Param::list("subcommands", ParamType::Dict)
            .aliases(&["slaves"])
            .options(&[
                Param::str("name").required().doc("Generic name of the additional link."),
                Param::path("path").required().doc("Path of the program or manual page."),
                Param::path("link").required().doc("Symbolic link for the generic name."),
            ])
            .doc("Additional links that change together with this one, such as manual pages."),
    ]);

impl Module for Alternatives {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let program = ctx.which("update-alternatives").map_or_else(|| ctx.program("alternatives"), Ok)?;
        let (name, state) = (args.text("name"), args.text("state"));
        let output = ctx.run(&ctx.command([program.as_str(), "--query", name]).env("LC_ALL", "C"))?;
        let query = QueryOutput::parse(&if output.ok() { output.stdout_text() } else { String::new() });
        let path = match args.str("path") {
            Some(path) => path,
            None if state == "auto" => "",
            None => return Err(Failure::new("`path` is not set")),
        };
        let (steps, after) = plan(args, &query, path)?;
        let mut messages = Vec::new();
        for step in &steps {
            if !ctx.check {
                let output = ctx.run(&ctx.command([&program]).args(&step.words).env("LC_ALL", "C"))?;
                if !output.ok() {
                    return Err(Failure::of_command(output.stderr_text(), &output));
                }
            }
            messages.push(step.message.clone());
        }
        let outcome = Outcome::changed_if(!steps.is_empty()).msg(messages.join(" "));
        Ok(if steps.is_empty() { outcome } else { outcome.diff(Diff::dicts(query.describe(path), after)) })
    }
}

/// The output of `update-alternatives --query`.
#[derive(Debug, Default, PartialEq)]
struct QueryOutput {
    link: Option<String>,
    auto: bool,
    current: Option<String>,
    programs: Vec<(String, i64)>,
}

impl QueryOutput {
    fn parse(text: &str) -> QueryOutput {
        let mut query = QueryOutput::default();
        for line in text.lines() {
            let Some((key, value)) = line.split_once(": ") else { continue };
            match key {
                "Link" => query.link = Some(value.to_owned()),
                "Status" => query.auto = value == "auto",
                "Value" => query.current = Some(value.to_owned()).filter(|value| value != "none"),
                "Alternative" => query.programs.push((value.to_owned(), 0)),
                "Priority" => {
                    if let Some((_, priority)) = query.programs.last_mut() {
                        *priority = value.trim().parse().unwrap_or(0);
                    }
                }
                _ => {}
            }
        }
        query
    }

    fn priority_of(&self, path: &str) -> Option<i64> {
        self.programs.iter().find(|(known, _)| known == path).map(|(_, priority)| *priority)
    }

    fn describe(&self, path: &str) -> Dict {
        match self.priority_of(path) {
            None => dict! {"state" => "absent"},
            Some(priority) => {
                let state =
                    if !self.auto && self.current.as_deref() == Some(path) { "selected" } else { "present" };
                dict! {"link" => self.link.as_deref(), "path" => path, "priority" => priority, "state" => state}
            }
        }
    }
}

/// A call of `update-alternatives` and the message about it.
struct Step {
    words: Vec<String>,
    message: String,
}

/// Decides which calls are necessary. Also returns the state after them, for the difference.
fn plan(args: &Args, query: &QueryOutput, path: &str) -> Result<(Vec<Step>, Dict), Failure> {
    let (name, state) = (args.text("name"), args.text("state"));
    let mut steps = Vec::new();
    let step = |words: &[&str], message: String| Step {
        words: words.iter().map(|word| (*word).to_owned()).collect(),
        message,
    };
    if state == "absent" {
        if query.priority_of(path).is_some() {
            steps
                .push(step(&["--remove", name, path], format!("Remove alternative '{path}' from '{name}'.")));
        }
        return Ok((steps, dict! {"state" => "absent"}));
    }
    let registered = query.priority_of(path);
    let priority = args.int("priority").or(registered).unwrap_or(50);
    let mut after = dict! {"state" => if state == "auto" { "present" } else { state }};
    if !path.is_empty() && (registered.is_none() || registered != Some(priority)) {
        let link = args.str("link").or(query.link.as_deref()).ok_or_else(|| {
            Failure::new("Needed to install the alternative, but unable to do so as we are missing the link")
        })?;
        let mut install = step(
            &["--install", link, name, path, &priority.to_string()],
            format!("Install alternative '{path}' for '{name}'."),
        );
        if let Some(family) = args.str("family") {
            install.words.extend(["--family".to_owned(), family.to_owned()]);
        }
        for subcommand in args.dicts("subcommands") {
            let part = |key: &str| subcommand.text(key).to_owned();
            install.words.extend(["--slave".to_owned(), part("link"), part("name"), part("path")]);
        }
        steps.push(install);
        after.extend(dict! {"link" => link, "path" => path, "priority" => priority, "family" => args.str("family").map_or(Value::Null, Value::from)});
    }
    match state {
        // a new program may be selected at once because of its priority, but only `--set` makes that permanent
        "selected" if query.current.as_deref() != Some(path) || registered.is_none() => {
            steps.push(step(&["--set", name, path], format!("Set alternative '{path}' for '{name}'.")));
        }
        "auto" if !query.auto && !query.programs.is_empty() => {
            steps.push(step(&["--auto", name], format!("Set alternative to auto for '{name}'.")));
        }
        _ => {}
    }
    Ok((steps, after))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_module::args::{CheckedOn, check, parse_kv};

    #[rustfmt::skip] // read in columns
    #[test]
    fn only_necessary_steps_are_planned() {
        const QUERY: &str = "Name: e\nLink: /usr/bin/e\nStatus: manual\nBest: /b\nValue: /a\n\nAlternative: /a\nPriority: 5\n\nAlternative: /b\nPriority: 9\n";
        for (task, query, expected) in [
            ("name=e path=/a",                       QUERY, ""),
            ("name=e path=/b",                       QUERY, "--set e /b"),
            ("name=e path=/b priority=7",            QUERY, "--install /usr/bin/e e /b 7; --set e /b"),
            ("name=e path=/c state=present",         QUERY, "--install /usr/bin/e e /c 50"),
            ("name=e path=/a state=absent",          QUERY, "--remove e /a"),
            ("name=e path=/c state=absent",          QUERY, ""),
            ("name=e path=/a state=auto",            QUERY, "--auto e"),
            ("name=e path=/a link=/l",               "",    "--install /l e /a 50; --set e /a"),
            ("name=e path=/a",                       "",    "Needed to install the alternative, but unable to do so as we are missing the link"),
        ] {
            let checked = check(&SPEC, "alternatives", &parse_kv(task).unwrap(), CheckedOn::Host(&[]));
            let args = Args::new(checked.args, &SPEC);
            let text = match plan(&args, &QueryOutput::parse(query), args.text("path")) {
                Ok((steps, _)) => steps.iter().map(|step| step.words.join(" ")).collect::<Vec<_>>().join("; "),
                Err(failure) => failure.message().to_owned(),
            };
            assert_eq!(text, expected, "{task}");
        }
    }
}
