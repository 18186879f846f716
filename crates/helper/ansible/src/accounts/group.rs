//! `group`: manages a group.
//!
//! Runs `groupadd`, `groupmod` and `groupdel`, the same commands of libuser (`lgroupadd`, …), or BusyBox's `addgroup`
//! and `delgroup`.

use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, RequiredIf, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::users::{self, UserGroup};

/// The `group` module.
pub struct GroupModule;

static SPEC: Spec = Spec::new("group", "Creates, changes or removes a group.")
    .check(CheckSupport::Exact).params(&[
        Param::str("name").operand().required().doc("Name of the group."),
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the group should exist."),
        Param::bool("force")
            .default_bool(false)
            .doc("Delete the group even if it is the primary group of a user. Needs a `groupdel` that supports `--force`."),
        Param::int("gid").doc("GID of the group."),
        Param::bool("system")
            .default_bool(false)
            .doc("Create a system group. Has no effect on an existing group."),
        Param::bool("local")
            .default_bool(false)
            .doc("Use the commands of libuser, which change only local files."),
        Param::bool("non_unique").default_bool(false).doc("Allow a GID that another group already has."),
        Param::int("gid_min").doc("Smallest GID for a new group, instead of the one in `/etc/login.defs`."),
        Param::int("gid_max").doc("Largest GID for a new group, instead of the one in `/etc/login.defs`."),
    ])
    .required_if(&[RequiredIf::bool("non_unique", true, &["gid"])]);

impl Module for GroupModule {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let name = args.text("name");
        for limit in ["gid_min", "gid_max"] {
            if args.bool("local") && args.has(limit) {
                return Err(Failure::new(format!("'{limit}' can not be used with 'local'")));
            }
        }
        let existing = find_group(name, args.bool("local"));
        let toolset = Toolset::of(ctx, args.bool("local"));
        let command = command(args, existing.as_ref(), toolset);
        let changed = command.is_some();
        if let Some(command) = command {
            if ctx.check && (existing.is_none() || args.text("state") == "absent") {
                return Ok(Outcome::changed());
            }
            if !ctx.check {
                apply(ctx, name, &command)?;
            }
        }
        let mut outcome = Outcome::changed_if(changed).with("name", name).with("state", args.text("state"));
        if args.text("state") == "present"
            && let Some(group) = find_group(name, args.bool("local"))
        {
            outcome.set("gid", group.gid);
            outcome.set("system", args.bool("system"));
        }
        Ok(outcome)
    }
}

fn find_group(name: &str, local: bool) -> Option<UserGroup> {
    if local {
        users::groups().into_iter().find(|group| group.name == name)
    } else {
        users::group_by_name(name)
    }
}

/// The project whose commands are used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Toolset {
    Shadow,
    Libuser,
    BusyBox,
}

impl Toolset {
    fn of(ctx: &Ctx, local: bool) -> Toolset {
        if local {
            Toolset::Libuser
        } else if ctx.which("groupadd").is_none() && ctx.which("addgroup").is_some() {
            Toolset::BusyBox
        } else {
            Toolset::Shadow
        }
    }
}

fn apply(ctx: &Ctx, name: &str, words: &[String]) -> Result<(), Failure> {
    let program = ctx.program(&words[0])?;
    let output = ctx.run(&ctx.command([program]).args(&words[1..]).env("LC_ALL", "C"))?;
    if output.ok() { Ok(()) } else { Err(Failure::new(output.stderr_text()).with("name", name)) }
}

/// The command that changes the group as requested; `None` if nothing has to change.
fn command(args: &Args, existing: Option<&UserGroup>, toolset: Toolset) -> Option<Vec<String>> {
    let prefix = if toolset == Toolset::Libuser { "l" } else { "" };
    let name = args.text("name").to_owned();
    let gid = args.int("gid");
    let mut words: Vec<String> = Vec::new();
    match (args.text("state"), existing) {
        ("absent", None) => return None,
        ("absent", Some(_)) if toolset == Toolset::BusyBox => words.push("delgroup".into()),
        ("absent", Some(_)) => {
            words.push(format!("{prefix}groupdel"));
            words.extend((args.bool("force") && toolset == Toolset::Shadow).then(|| "-f".into()));
        }
        (_, None) if toolset == Toolset::BusyBox => {
            words.push("addgroup".into());
            words.extend(gid.into_iter().flat_map(|gid| ["-g".into(), gid.to_string()]));
            words.extend(args.bool("system").then(|| "-S".into()));
        }
        (_, None) => {
            words.push(format!("{prefix}groupadd"));
            words.extend(gid.into_iter().flat_map(|gid| ["-g".into(), gid.to_string()]));
            words.extend((gid.is_some() && args.bool("non_unique")).then(|| "-o".into()));
            words.extend(args.bool("system").then(|| "-r".into()));
            for (key, limit) in [("GID_MIN", "gid_min"), ("GID_MAX", "gid_max")] {
                words.extend(
                    args.int(limit).into_iter().flat_map(|limit| ["-K".into(), format!("{key}={limit}")]),
                );
            }
        }
        (_, Some(group)) => {
            let gid = gid.filter(|gid| *gid != i64::from(group.gid))?;
            words.extend([format!("{prefix}groupmod"), "-g".into(), gid.to_string()]);
            words.extend(args.bool("non_unique").then(|| "-o".into()));
        }
    }
    words.push(name);
    Some(words)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_module::args::{CheckedOn, check, parse_kv};

    #[rustfmt::skip] // read in columns
    #[test]
    fn only_necessary_commands_run() {
        use Toolset::*;
        for (task, line, toolset, expected) in [
            ("name=g",                               "",        Shadow,  "groupadd g"),
            ("name=g",                               "g:x:5:",  Shadow,  ""),
            ("name=g gid=7 system=yes",              "",        Shadow,  "groupadd -g 7 -r g"),
            ("name=g gid=7 non_unique=yes",          "",        Shadow,  "groupadd -g 7 -o g"),
            ("name=g system=yes gid_min=3 gid_max=4", "",       Shadow,  "groupadd -r -K GID_MIN=3 -K GID_MAX=4 g"),
            ("name=g gid=5",                         "g:x:5:",  Shadow,  ""),
            ("name=g gid=6",                         "g:x:5:",  Shadow,  "groupmod -g 6 g"),
            ("name=g gid=6 non_unique=yes",          "g:x:5:",  Shadow,  "groupmod -g 6 -o g"),
            ("name=g state=absent",                  "g:x:5:",  Shadow,  "groupdel g"),
            ("name=g state=absent force=yes",        "g:x:5:",  Shadow,  "groupdel -f g"),
            ("name=g state=absent",                  "",        Shadow,  ""),
            ("name=g local=yes",                     "",        Libuser, "lgroupadd g"),
            ("name=g local=yes state=absent force=yes", "g:x:5:", Libuser, "lgroupdel g"),
            ("name=g gid=7 system=yes",              "",        BusyBox, "addgroup -g 7 -S g"),
            ("name=g state=absent",                  "g:x:5:",  BusyBox, "delgroup g"),
        ] {
            let checked = check(&SPEC, "group", &parse_kv(task).unwrap(), CheckedOn::Host(&[]));
            let args = Args::new(checked.args, &SPEC);
            let made = command(&args, UserGroup::parse(line).as_ref(), toolset);
            assert_eq!(made.unwrap_or_default().join(" "), expected, "{task} with {line:?}");
        }
    }
}
