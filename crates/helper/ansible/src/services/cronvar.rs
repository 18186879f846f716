//! `cronvar`: manages a variable of a crontab.
//!
//! **Invariant:** only the line of the task's variable changes.
//!
//! Not here: jobs (`cron`).

use super::cron::Crontab;
use super::cron::table::variable_name;
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::Value;

/// The `cronvar` module.
pub struct Cronvar;

static SPEC: Spec = Spec::new("cronvar", "Sets or removes a variable in a crontab.")
    .collection("community.general")
    .params(&[
        Param::str("name").required().doc("Name of the variable."),
        Param::str("value").doc("Value of the variable."),
        Param::str("insertafter").doc("Insert a new variable after this one."),
        Param::str("insertbefore").doc("Insert a new variable before this one."),
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the variable should exist."),
        Param::str("user").doc("User whose crontab is changed. Default: the user who runs the task."),
        Param::str("cron_file")
            .doc("A file in `/etc/cron.d` (or an absolute path) instead of a user's crontab."),
        Param::bool("backup").default_bool(false).doc("Keep a copy of the previous file."),
    ]);

impl Module for Cronvar {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn edits_a_file(&self) -> bool {
        true
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let name = args.text("name");
        let wanted = match (args.text("state"), args.str("value")) {
            ("absent", _) => None,
            (_, Some(value)) => Some(value),
            (_, None) => return Err(Failure::new("You must specify 'value' to insert a new cron variable")),
        };
        let crontab = Crontab::of(args);
        let before = crontab.read(ctx)?.unwrap_or_default();
        let mut lines: Vec<String> = before.lines().map(str::to_owned).collect();
        edit_lines(&mut lines, name, wanted, args.str("insertafter"), args.str("insertbefore"))?;
        let after: String = lines.iter().map(|line| format!("{line}\n")).collect();
        let changed = after != before;
        let variables: Value = lines.iter().filter_map(|line| variable_name(line)).collect();
        let mut outcome = Outcome::changed_if(changed).with("vars", variables);
        if let Some(file) = args.str("cron_file") {
            outcome.set("cron_file", file);
        }
        if changed && !ctx.check {
            if args.bool("backup")
                && let Some(copy) = crontab.backup(&before)?
            {
                outcome.set("backup_file", copy);
            }
            crontab.write(ctx, &after)?;
        }
        Ok(outcome)
    }
}

/// Sets or removes a variable; `wanted` is its value, `None` removes it.
fn edit_lines(
    lines: &mut Vec<String>,
    name: &str,
    wanted: Option<&str>,
    after: Option<&str>,
    before: Option<&str>,
) -> Result<(), Failure> {
    let at = |lines: &[String], name: &str| lines.iter().position(|line| variable_name(line) == Some(name));
    let Some(value) = wanted else {
        lines.retain(|line| variable_name(line) != Some(name));
        return Ok(());
    };
    let line = format!("{name}={}", if value.is_empty() { "\"\"" } else { value });
    if let Some(at) = at(lines, name) {
        let old = lines[at].split_once('=').map_or("", |(_, old)| old.trim());
        let bare = old.strip_prefix('"').and_then(|old| old.strip_suffix('"')).unwrap_or(old);
        if bare != value {
            lines[at] = line;
        }
        return Ok(());
    }
    let place = match (after, before) {
        (Some(other), _) => at(lines, other).map(|at| at + 1),
        (None, Some(other)) => at(lines, other),
        (None, None) => Some(0),
    };
    let missing =
        || Failure::new(format!("Variable named '{}' not found.", after.or(before).unwrap_or_default()));
    lines.insert(place.ok_or_else(missing)?, line);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[rustfmt::skip] // read in columns
    #[test]
    fn variable_is_inserted_changed_and_removed() {
        for (before, name, value, after, expected) in [
            ("# c\nA=1",     "B", Some("2"),   None,      "B=2\n# c\nA=1"),
            ("A=1\n5 * * *", "B", Some("2 3"), Some("A"), "A=1\nB=2 3\n5 * * *"),
            ("A = \"1 2\"",  "A", Some("1 2"), None,      "A = \"1 2\""),
            ("A=1",          "A", Some(""),    None,      "A=\"\""),
            ("A=1\nB=2",     "A", None,        None,      "B=2"),
        ] {
            let mut lines: Vec<String> = before.lines().map(str::to_owned).collect();
            edit_lines(&mut lines, name, value, after, None).unwrap();
            assert_eq!(lines.join("\n"), expected, "{before:?} {name}");
        }
        assert!(edit_lines(&mut Vec::new(), "A", Some("1"), Some("B"), None).is_err());
    }
}
