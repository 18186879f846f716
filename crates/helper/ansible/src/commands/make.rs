//! `make`: runs targets of a makefile.

use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::{Value, str_of};

/// The `make` module.
pub struct Make;

static SPEC: Spec = Spec::new("make", "Runs targets of a makefile.")
    .collection("community.general")
    .params(&[
        Param::str("target").doc("Target to build."),
        Param::list("targets", ParamType::Str).doc("Several targets to build."),
        Param::new("params", ParamType::Dict)
            .doc("Variables for `make`, by name. One without a value is passed as its name only."),
        Param::path("chdir").required().doc("Directory of the makefile."),
        Param::path("file").doc("Path of the makefile, if it does not have a default name."),
        Param::path("make").doc("Path of the `make` program to use."),
        Param::int("jobs").doc("Maximum number of parallel jobs."),
    ])
    .mutually_exclusive(&[&["target", "targets"]])
    .visible_to_others();

impl Module for Make {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let program = match args.str("make") {
            Some(path) => path.to_owned(),
            None => match ctx.which("gmake") {
                Some(path) => path,
                None => ctx.program("make")?,
            },
        };
        let mut words = vec![program];
        let mut flags: Vec<String> = ctx.env("MAKEFLAGS").into_iter().filter(|it| !it.is_empty()).collect();
        if let Some(jobs) = args.int("jobs") {
            words.extend(["-j".into(), jobs.to_string()]);
        }
        if let Some(file) = args.str("file") {
            words.extend(["-f".into(), file.to_owned()]);
        }
        words.extend(args.str("target").map(str::to_owned));
        words.extend(args.strings("targets"));
        // every user of the host can read the arguments, so variables are in the environment
        let mut arguments = words.clone();
        for (key, value) in args.dict("params").into_iter().flatten() {
            let key = key.json_text();
            if value.is_null() {
                words.push(key.clone().into_owned());
                arguments.push(key.into_owned());
                continue;
            }
            let value = str_of(value);
            words.push(format!("{key}={value}"));
            match makeflag(&key, &value) {
                Some(flag) => flags.push(flag),
                None => arguments.push(format!("{key}={value}")),
            }
        }
        let directory = args.text("chdir");
        let run = |option_arg: Option<&str>| {
            let mut line = arguments.clone();
            // insert the option before all other arguments, since one after a target could be read as a target
            if let Some(option) = option_arg {
                line.insert(1, option.into());
            }
            let mut command = ctx.command(line).directory(directory).env("LC_ALL", "C");
            if !flags.is_empty() {
                command = command.env("MAKEFLAGS", flags.join(" "));
            }
            ctx.run(&command)
        };
        // `make -q` runs nothing, and fails if a target is not up to date
        let query = run(Some("-q"))?;
        let command = words.join(" ");
        let mut output = query;
        let changed = !output.ok();
        if !ctx.check && changed {
            output = run(None)?;
            if !output.ok() {
                return Err(
                    Failure::of_command(output.stderr_text().trim_end(), &output).with("cmd", command)
                );
            }
        }
        let trim_lines = |text: String| {
            text.lines().map(str::trim_end).collect::<Vec<_>>().join("\n").trim_end().to_owned()
        };
        let given = |name: &str| args.value(name).cloned().unwrap_or(Value::Null);
        Ok(Outcome::changed_if(changed)
            .with("stdout", trim_lines(output.stdout_text()))
            .with("stderr", trim_lines(output.stderr_text()))
            .with("target", given("target"))
            .with("targets", given("targets"))
            .with("params", given("params"))
            .with("chdir", given("chdir"))
            .with("file", given("file"))
            .with("jobs", given("jobs"))
            .with("command", command))
    }
}

/// A variable as a word of `MAKEFLAGS`, from which `make` reads it like one on its command line. `None` if the name is
/// not that of a simple variable.
fn makeflag(name: &str, value: &str) -> Option<String> {
    if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
        return None;
    }
    let mut word = format!("{name}=");
    for c in value.chars() {
        match c {
            '\\' | ' ' | '\t' => word.extend(['\\', c]),
            '$' => word.push_str("$$"),
            _ => word.push(c),
        }
    }
    Some(word)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_system::process::Command;

    /// Runs `make` with a variable on its command line and in `MAKEFLAGS`.
    #[test]
    fn variables_in_the_environment_are_equal_to_arguments() {
        let place = tempfile::tempdir().unwrap();
        let makefile = "all:\n\t@printf '%s|' \"$$A\" '$(origin A)'\nA = of the file\n";
        std::fs::write(place.path().join("Makefile"), makefile).unwrap();
        for value in ["", "a b", "x $$y \\ \"q\"\t#", "two\nlines"] {
            let make = Command::new(["make"]).directory(place.path());
            let expected = make.clone().arg(format!("A={value}")).run_quietly().expect("make is installed");
            let found = make.env("MAKEFLAGS", makeflag("A", value).unwrap()).run_quietly().unwrap();
            assert_eq!(found.stdout_text(), expected.stdout_text());
            assert!(found.stdout_text().ends_with("|command line|"), "{found:?}");
        }
        assert_eq!(makeflag("A+", "x"), None);
    }
}
