//! `user`: an account, with its groups, home directory, password and SSH key.
//!
//! Reads the state of the account, lets [`commands`] decide which commands are necessary, and runs them: `useradd`,
//! `usermod`, `userdel` and `chage`, the corresponding programs of libuser for `local`, or BusyBox's `adduser`.
//!
//! **Invariant:** passwords and passphrases are never arguments of a program.
//!
//! Not here: the groups themselves (`group`), and authorized keys (`authorized_key`).

mod commands;
mod ssh_key;

use crate::accounts::shadow::{self, Shadow};
use commands::{AccountCommand, AccountCommands, UserAccount};
use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::Output;
use quorate_system::users::{self, User};
use rustix::fs::{Gid, Uid};
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

/// The `user` module.
pub struct UserModule;

static SPEC: Spec =
    Spec::new("user", "Creates, changes or removes a user account.").check(CheckSupport::Exact).params(&[
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the account should exist."),
        Param::str("name").operand().required().aliases(&["user"]).doc("Login name."),
        Param::int("uid").doc("User ID."),
        Param::bool("non_unique")
            .default_bool(false)
            .doc("Allows a user ID that another account already has."),
        Param::str("group").doc("Primary group, by name or number."),
        Param::list("groups", ParamType::Str)
            .doc("Supplementary groups; an empty string removes the user from all of them."),
        Param::str("comment").doc("Full name or description."),
        Param::path("home").doc("Home directory."),
        Param::path("shell").doc("Login shell."),
        Param::str("password").no_log().doc("Hash of the password, as in `/etc/shadow`."),
        Param::str("login_class").doc("BSD only; has no effect on Linux."),
        Param { no_log: Some(false), ..Param::int("password_expire_max") }
            .doc("Days after which the password must be changed."),
        Param { no_log: Some(false), ..Param::int("password_expire_min") }
            .doc("Days that must pass before the password may be changed again."),
        Param { no_log: Some(false), ..Param::int("password_expire_warn") }
            .doc("Days of warning before the password expires."),
        Param { no_log: Some(false), ..Param::int("password_expire_account_disable") }
            .doc("Days from the expiry of the password until the account is disabled."),
        Param::bool("hidden").doc("macOS only; has no effect on Linux."),
        Param::str("seuser").doc("SELinux user of a new account."),
        Param::bool("force").default_bool(false).doc(
            "Removes the account even if it is in use; with `generate_ssh_key`, replaces an \
         existing key.",
        ),
        Param::bool("remove")
            .default_bool(false)
            .doc("With `state: absent`, also deletes the home directory and the mail spool."),
        Param::bool("create_home")
            .default_bool(true)
            .aliases(&["createhome"])
            .doc("Creates the home directory if it does not exist."),
        Param::str("skeleton")
            .doc("Directory whose files are copied into a new home directory. Default: `/etc/skel`."),
        Param::bool("system")
            .default_bool(false)
            .doc("Creates a system account. Has no effect on an existing account."),
        Param::bool("move_home")
            .default_bool(false)
            .doc("If `home` changes, moves the content of the old directory to the new one."),
        Param::bool("append")
            .default_bool(false)
            .doc("Adds `groups` to the user's groups instead of replacing them."),
        Param::bool("generate_ssh_key").default_bool(false).doc("Creates an SSH key if there is none."),
        Param::int("ssh_key_bits").doc("Size of the SSH key, in bits."),
        Param::str("ssh_key_type").default_str("rsa").doc("Type of the SSH key."),
        Param::path("ssh_key_file")
            .doc("File of the SSH key, relative to the home directory. Default: `.ssh/id_TYPE`."),
        Param::str("ssh_key_comment").doc("Comment in the SSH key. Default: `ansible-generated on HOST`."),
        Param::str("ssh_key_passphrase").no_log().doc("Passphrase of the SSH key. Default: none."),
        Param { no_log: Some(false), ..Param::str("update_password") }
            .choices(&["always", "on_create"])
            .default_str("always")
            .doc("`on_create` sets the password of new accounts only."),
        Param::new("expires", ParamType::Float)
            .doc("When the account expires, in seconds since the Unix epoch; a negative number means never."),
        Param { no_log: Some(false), ..Param::bool("password_lock") }.doc("Locks or unlocks the password."),
        Param::bool("local")
            .default_bool(false)
            .doc("Uses the commands of libuser, which change local files only."),
        Param::str("profile").doc("Solaris only; has no effect on Linux."),
        Param::str("authorization").doc("Solaris only; has no effect on Linux."),
        Param::str("role").doc("Solaris only; has no effect on Linux."),
        Param::str("umask").doc("Umask for a new home directory, in octal."),
        Param::int("uid_min").doc("Lowest user ID to choose, instead of the one in `/etc/login.defs`."),
        Param::int("uid_max").doc("Highest user ID to choose, instead of the one in `/etc/login.defs`."),
    ]);

impl Module for UserModule {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        for (name, given) in
            [("umask", args.has("umask")), ("uid_min", args.has("uid_min")), ("uid_max", args.has("uid_max"))]
        {
            if given && args.bool("local") {
                return Err(Failure::new(format!("'{name}' can not be used with 'local'")));
            }
        }
        let mut outcome = match args.text("state") {
            "absent" => absent(args, ctx)?,
            _ => present(args, ctx)?,
        };
        if args.bool("append") && !args.has("groups") {
            // This is Ansible's text, with its missing blank.
            outcome = outcome.warn(
                "'append' is set, but no 'groups' are specified. Use 'groups' for appending new groups.This will change to an error in Ansible 2.14.",
            );
        }
        if args.nonempty("password").is_some_and(shadow::looks_unhashed) {
            outcome = outcome.warn(
                "The input password appears not to have been hashed. The 'password' argument must be encrypted for this module to work properly.",
            );
        }
        Ok(outcome)
    }
}

fn find_user(args: &Args) -> Option<User> {
    let name = args.text("name");
    let local = || users::users().into_iter().find(|user| user.name == name);
    if args.bool("local") { local() } else { users::by_name(name) }
}

fn absent(args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
    let name = args.text("name");
    let outcome = Outcome::ok().with("name", name).with("state", "absent");
    if find_user(args).is_none() {
        return Ok(outcome);
    }
    if ctx.check {
        return Ok(Outcome::changed());
    }
    let words = commands::removal(args, commands::AccountTools::of(ctx, args.bool("local")));
    let output = run(ctx, &words)?;
    if !output.ok() {
        return Err(command_failure(name, &output));
    }
    let mut outcome = with_output(outcome, &[output]);
    outcome.set("force", args.bool("force"));
    outcome.set("remove", args.bool("remove"));
    outcome.set_changed(true);
    Ok(outcome)
}

fn present(args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
    let name = args.text("name");
    let user = find_user(args);
    if ctx.check && user.is_none() {
        // In check mode, its groups may not exist yet, because earlier tasks would create them.
        return Ok(Outcome::changed());
    }
    let tools = commands::AccountTools::of(ctx, args.bool("local"));
    let groups = requested_groups(args)?;
    let account = UserAccount {
        shadow: user.as_ref().and_then(|_| Shadow::of(name)),
        groups: memberships(name, groups.as_deref().unwrap_or_default()),
        primary: requested_primary_group(args)?,
        same_named_group: user.is_none() && !args.has("group") && users::group_by_name(name).is_some(),
        user,
    };
    let mut outcome = Outcome::ok().with("name", name).with("state", "present");
    let existed = account.user.is_some();
    let AccountCommands { list } = commands::decide(args, &account, groups.as_deref(), tools)?;
    if existed {
        outcome.set("append", args.bool("append"));
        outcome.set("move_home", args.bool("move_home"));
    } else {
        outcome.set("system", args.bool("system"));
        outcome.set("create_home", args.bool("create_home"));
    }
    let mut changed = !list.is_empty();
    let mut outputs = Vec::new();
    if !ctx.check {
        if !existed && args.bool("create_home") {
            make_parent(args)?;
        }
        for command in &list {
            let output = match command {
                AccountCommand::Run(words) => run(ctx, words)?,
                AccountCommand::SetPassword(hash) => shadow::set_password(ctx, name, hash)?,
            };
            if !output.ok() {
                return Err(command_failure(name, &output));
            }
            outputs.push(output);
        }
    }
    if let Some(user) = find_user(args) {
        let missing = !Path::new(&user.home).exists();
        if missing && args.bool("create_home") {
            changed = true;
            if !ctx.check {
                make_home(args, &user).map_err(|error| {
                    Failure::new(format!("could not create the home directory {}: {error}", user.home))
                        .with("name", name)
                })?;
            }
        }
        outcome.set("uid", user.uid);
        outcome.set("group", user.gid);
        outcome.set("comment", user.gecos.as_str());
        outcome.set("home", user.home.as_str());
        outcome.set("shell", user.shell.as_str());
        if args.bool("generate_ssh_key") {
            changed |= ssh_key::create(args, ctx, &user, &mut outcome)?;
        }
    }
    if args.has("groups") {
        outcome.set("groups", args.strings("groups").join(","));
    }
    if args.has("password") {
        outcome.set("password", "NOT_LOGGING_PASSWORD");
    }
    outcome.set_changed(changed);
    Ok(with_output(outcome, &outputs))
}

fn command_failure(name: &str, output: &Output) -> Failure {
    Failure::new(output.stderr_text()).with("name", name).with("rc", output.rc)
}

/// Adds the output of the commands to the result, if there is any.
fn with_output(mut outcome: Outcome, outputs: &[Output]) -> Outcome {
    let out: String = outputs.iter().map(Output::stdout_text).collect();
    let err: String = outputs.iter().map(Output::stderr_text).collect();
    if !out.is_empty() {
        outcome.set("stdout", out);
    }
    if !err.is_empty() {
        outcome.set("stderr", err);
    }
    outcome
}

fn run(ctx: &Ctx, words: &[String]) -> Result<Output, Failure> {
    let program = ctx.program(&words[0])?;
    ctx.run(&ctx.command([program]).args(&words[1..]).env("LC_ALL", "C"))
}

/// The names of the requested groups; `None` if the task has no groups.
fn requested_groups(args: &Args) -> Result<Option<Vec<String>>, Failure> {
    if !args.has("groups") {
        return Ok(None);
    }
    let mut names: Vec<String> = Vec::new();
    for requested in args.strings("groups") {
        let requested = requested.trim();
        if requested.is_empty() {
            continue;
        }
        let group = users::group_by_name(requested)
            .or_else(|| requested.parse().ok().and_then(users::group_by_gid))
            .ok_or_else(|| Failure::new(format!("Group {requested} does not exist")))?;
        if !names.contains(&group.name) {
            names.push(group.name);
        }
    }
    Ok(Some(names))
}

fn requested_primary_group(args: &Args) -> Result<Option<u32>, Failure> {
    let Some(requested) = args.str("group") else { return Ok(None) };
    users::group_by_name(requested)
        .or_else(|| requested.parse().ok().and_then(users::group_by_gid))
        .map(|group| Some(group.gid))
        .ok_or_else(|| Failure::new(format!("Group {requested} does not exist")))
}

/// The groups that list this user, of the local ones and those that are requested.
fn memberships(name: &str, requested: &[String]) -> Vec<String> {
    let mut groups = users::groups();
    for requested in requested {
        if !groups.iter().any(|group| group.name == *requested) {
            groups.extend(users::group_by_name(requested));
        }
    }
    groups
        .into_iter()
        .filter(|group| group.members.iter().any(|member| member == name))
        .map(|group| group.name)
        .collect()
}

/// Creates the parent directory of a new home directory. `useradd` creates only the home directory itself.
fn make_parent(args: &Args) -> Result<(), Failure> {
    let Some(parent) = args.str("home").and_then(|home| Path::new(home).parent()) else { return Ok(()) };
    fs::create_dir_all(parent).map_err(|error| {
        Failure::new(format!("could not create {}: {error}", parent.display()))
            .with("name", args.text("name"))
    })
}

/// Creates a home directory from the skeleton. All of it belongs to the user.
fn make_home(args: &Args, user: &User) -> io::Result<()> {
    let home = Path::new(&user.home);
    let skeleton = Path::new(args.nonempty("skeleton").unwrap_or("/etc/skel"));
    if let Some(parent) = home.parent() {
        fs::create_dir_all(parent)?;
    }
    fs::create_dir(home)?;
    fs::set_permissions(home, fs::Permissions::from_mode(0o700))?;
    if skeleton.is_dir() {
        copy_tree(skeleton, home)?;
    }
    change_owner(home, user)?;
    let defs = fs::read_to_string("/etc/login.defs").unwrap_or_default();
    let mode = shadow::home_mode(&defs, args.str("umask").and_then(shadow::octal));
    fs::set_permissions(home, fs::Permissions::from_mode(mode))
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (source, target) = (entry.path(), to.join(entry.file_name()));
        let metadata = fs::symlink_metadata(&source)?;
        if metadata.is_symlink() {
            std::os::unix::fs::symlink(fs::read_link(&source)?, &target)?;
        } else if metadata.is_dir() {
            fs::create_dir(&target)?;
            copy_tree(&source, &target)?;
            fs::set_permissions(&target, fs::Permissions::from_mode(metadata.mode() & 0o7777))?;
        } else if metadata.is_file() {
            fs::copy(&source, &target)?;
        }
    }
    Ok(())
}

fn change_owner(path: &Path, user: &User) -> io::Result<()> {
    let (uid, gid) = (Uid::from_raw(user.uid), Gid::from_raw(user.gid));
    rustix::fs::chownat(rustix::fs::CWD, path, Some(uid), Some(gid), rustix::fs::AtFlags::SYMLINK_NOFOLLOW)?;
    if fs::symlink_metadata(path)?.is_dir() {
        for entry in fs::read_dir(path)? {
            change_owner(&entry?.path(), user)?;
        }
    }
    Ok(())
}
