//! `sudoers`: a sudo rule, in a separate file in `/etc/sudoers.d`.

use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{Param, ParamType, RequiredIf, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::Value;
use std::path::Path;

/// The `sudoers` module.
pub struct Sudoers;

static SPEC: Spec = Spec::new("sudoers", "Adds or removes a sudo rule.")
    .collection("community.general")
    .params(&[
        Param::list("commands", ParamType::Str).doc("Commands that may be run; `ALL` for all commands."),
        Param::str("group").doc("Group that may run the commands."),
        Param::str("name").required().doc("Name of the rule's file."),
        Param::bool("noexec").default_bool(false).doc("Prevents the commands from running other programs."),
        Param::bool("nopassword").default_bool(true).doc("Allows running the commands without a password."),
        Param::bool("setenv")
            .default_bool(false)
            .doc("Allows the user to set environment variables for the commands."),
        Param::str("host").default_str("ALL").doc("Host that the rule applies to."),
        Param::str("runas").doc("User to run the commands as."),
        Param::str("sudoers_path").default_str("/etc/sudoers.d").doc("Directory for the rule's file."),
        Param::str("state")
            .choices(&["present", "absent"])
            .default_str("present")
            .doc("Whether the rule should exist."),
        Param::str("user").doc("User who may run the commands."),
        Param::str("validation").choices(&["absent", "detect", "required"]).default_str("detect").doc(
            "Checks the rule with `visudo`: always (`required`), if installed (`detect`), or \
             never (`absent`).",
        ),
    ])
    .mutually_exclusive(&[&["user", "group"]])
    .required_if(&[RequiredIf::str("state", "present", &["commands"])]);

impl Module for Sudoers {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let file = Path::new(args.text("sudoers_path")).join(args.text("name"));
        let path = file.to_string_lossy().into_owned();
        let existing = std::fs::read(&file).ok();
        if args.text("state") == "absent" {
            if existing.is_some() && !ctx.check {
                std::fs::remove_file(&file)
                    .map_err(|error| files::io_failure("could not remove", &path, &error))?;
            }
            return Ok(Outcome::changed_if(existing.is_some()));
        }
        let text = content(args)?;
        let validator = match args.text("validation") {
            "absent" => None,
            "required" => Some(ctx.program("visudo")?),
            _ => ctx.which("visudo"),
        };
        if let Some(visudo) = validator {
            let checked = ctx.run(&ctx.command([visudo.as_str(), "-c", "-f", "-"]).input(text.as_bytes()))?;
            if !checked.ok() {
                return Err(Failure::of_command(
                    format!("Failed to validate sudoers rule:\n{}", checked.stdout_text()),
                    &checked,
                ));
            }
        }
        let has_mode = std::fs::metadata(&file).is_ok_and(|it| files::permission_bits(&it) == 0o440);
        if existing.as_deref() == Some(text.as_bytes()) && has_mode {
            return Ok(Outcome::ok());
        }
        if !ctx.check {
            let wanted = WantedAttributes { mode: Some(Value::from("0440")), ..WantedAttributes::default() };
            files::write_text(&path, &text, &wanted)?;
        }
        Ok(Outcome::changed())
    }
}

fn content(args: &Args) -> Result<String, Failure> {
    let owner = match (args.str("user"), args.str("group")) {
        (Some(user), _) => user.to_owned(),
        (None, Some(group)) => format!("%{group}"),
        (None, None) => return Err(Failure::new("one of the following is required: user, group")),
    };
    let flag = |name: &str, text: &'static str| if args.bool(name) { text } else { "" };
    let runas = args.str("runas").map_or_default(|user| format!("({user})"));
    Ok(format!(
        "{owner} {}={runas}{}{}{} {}\n",
        args.text("host"),
        flag("noexec", "NOEXEC:"),
        flag("nopassword", "NOPASSWD:"),
        flag("setenv", "SETENV:"),
        args.strings("commands").join(", "),
    ))
}
