//! `quorate init`: creates a project for a new cluster: an inventory, and two playbooks that import the program's.
//!
//! In: flags, or answers at a terminal. Out: the files of `templates/`, `etcd.yml` and `pgsql.yml`.
//!
//! **Invariants.** No existing file is changed. Each file is written whole or not at all, so the same command finishes what
//! a full disk has stopped.
//!
//! Not here: what it does in a project with a copy of the roles ([`removal`]).

mod removal;

use crate::cli::error::CommandError;
use crate::cli::project;
use clap::Parser;
use quorate_report::display;
use quorate_system::shlex::quote;
use quorate_vars::shipped;
use std::fs::Permissions;
use std::io::{BufRead as _, IsTerminal as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// Create a project: the inventory of a cluster, with ./etcd.yml and ./pgsql.yml.
#[derive(Debug, Parser)]
#[command(
    name = "quorate init",
    disable_version_flag = true,
    after_help = "templates/NAME in the project replaces the shipped template of that name. `quorate doc --template etcd.conf.j2` prints an original.\n\nIn a project with a copy of Quorate's roles, the command removes the unchanged files of that copy, moves edited templates to templates/, and lists your other edits.\n\nExamples:\n  quorate init\n  quorate init inventories/prod --host db1,db2,db3\n  quorate init site --host 10.10.10.10,10.10.10.11,10.10.10.12\n  quorate init site --cluster etcd-prod --host db1.example.com --user admin"
)]
struct Args {
    /// Folder of the project; created if it does not exist. Without --host, an existing inventory.yml is kept
    #[arg(value_name = "FOLDER", default_value = ".")]
    folder: PathBuf,
    /// Hosts of the cluster: addresses or names, separated by commas. Repeatable
    #[arg(long, value_name = "HOST", value_delimiter = ',')]
    host: Vec<String>,
    /// Name of the cluster
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    /// User to log in as
    #[arg(short, long, value_name = "USER")]
    user: Option<String>,
    /// In a folder that has other files, write no ansible.cfg, README.md or playbooks beside a new inventory
    #[arg(long)]
    bare: bool,
}

pub(crate) fn command() -> clap::Command {
    <Args as clap::CommandFactory>::command()
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    crate::cli::run(crate::cli::parsed("quorate init", args, false), |args: Args| init(args))
}

const INVENTORY: &str = "inventory.yml";
const README: &str = "README.md";

/// The values for the inventory.
#[derive(Debug, Default)]
struct InventoryValues {
    cluster: String,
    hosts: Vec<String>,
    user: Option<String>,
}

fn init(args: Args) -> Result<(), CommandError> {
    let folder = args.folder.as_path();
    if project::copy::is_in(folder) {
        return end_copy(&args);
    }

    // `quorate import` writes such an inventory
    let keeps_inventory = args.host.is_empty() && folder.join(INVENTORY).is_file();
    let site = if keeps_inventory { None } else { Some(inventory_values(&args)?) };
    let text = site.as_ref().map(inventory);
    let path = folder.join(INVENTORY);
    if text.as_ref().is_some_and(|text| path.symlink_metadata().is_ok() && !has_text(&path, text)) {
        return Err(CommandError::start(format!(
            "`{}` already exists; nothing was written. Choose another folder, or leave --host out to keep that inventory",
            path.strip_prefix("./").unwrap_or(&path).display()
        )));
    }

    // Ansible would run an executable file in the folder of an environment as an inventory script.
    let is_environment = project::is_environment(folder);
    let spares_repository = args.bare && has_other_files(folder);
    let files = match (is_environment, spares_repository) {
        (false, false) => project_files(),
        (false, true) if keeps_inventory => entry_points(),
        _ => Vec::new(),
    };
    write_missing(folder, files.into_iter().chain(text.map(|text| (INVENTORY, text))))?;

    let (cd, option) = way_to_project(folder);
    let Some(site) = site else {
        display::out(&format!(
            "inventory.yml needs no other files: the playbooks and roles come from the program.\n\n{}",
            next_looks(&cd, &option)
        ));
        return Ok(());
    };
    let mut lines = vec![format!(
        "Created inventory.yml (cluster {}, {}). Change inventory.yml as you like.",
        site.cluster,
        crate::cli::check::count(site.hosts.len(), "host")
    )];
    if spares_repository && !is_environment {
        lines.push(
            "The folder has other files, so it gets no playbooks. The commands below use the built-in ones."
                .into(),
        );
    }
    if let size = site.hosts.len()
        && size.is_multiple_of(2)
    {
        lines.push(format!(
            "\n{size} members tolerate no more failures than {}: use an odd number of hosts.",
            size - 1
        ));
    }
    let commands = first_commands(if is_environment { Path::new(".") } else { folder }, &option);
    display::out(&format!("{}\n\nnext:\n{cd}{commands}", lines.join("\n")));
    Ok(())
}

/// Turns a project with a copy of the roles into a small one.
fn end_copy(args: &Args) -> Result<(), CommandError> {
    if !args.host.is_empty() {
        let project = quorate_playbook::whole_folder(&args.folder);
        return project::copy::refuse(&project).map_err(|diag| CommandError::from_diag(&diag, false));
    }

    let report = removal::remove_copy(&args.folder)?;
    write_missing(&args.folder, project_files())?;
    let (cd, option) = way_to_project(&args.folder);
    display::out(&format!("{report}\n\n{}", next_looks(&cd, &option)));
    Ok(())
}

/// The values from the flags, or else from the terminal.
fn inventory_values(args: &Args) -> Result<InventoryValues, CommandError> {
    let mut site = InventoryValues {
        cluster: args.cluster.clone().unwrap_or_default(),
        hosts: args.host.clone(),
        user: args.user.clone(),
    };
    if site.hosts.is_empty() {
        if !std::io::stdin().is_terminal() {
            return Err(CommandError::usage(
                "no hosts were given: pass --host HOST,HOST,HOST, or run the command in a terminal to be asked for them",
            ));
        }
        ask(&mut site, args.cluster.is_some())?;
    }
    if site.cluster.is_empty() {
        site.cluster = "etcd".into();
    }
    validate(&site)?;
    Ok(site)
}

fn has_text(path: &Path, text: &str) -> bool {
    std::fs::read(path).is_ok_and(|present| present == text.as_bytes())
}

/// Whether a folder has more than an earlier attempt of this command has written.
fn has_other_files(folder: &Path) -> bool {
    let own = project_files();
    let is_own = |path: &Path| own.iter().any(|(name, text)| path.ends_with(name) && has_text(path, text));
    let mut paths = folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    paths.any(|path| !path.ends_with(".git") && !is_own(&path))
}

/// The line that changes to the project's folder, and the option that selects its inventory there. Each may be empty.
fn way_to_project(folder: &Path) -> (String, String) {
    let name = folder.to_string_lossy();
    if project::is_environment(folder) {
        return (String::new(), format!(" -i {}", quote(&name)));
    }

    let cd = if folder == Path::new(".") { String::new() } else { format!("  cd {}\n", quote(&name)) };
    let settings = folder.join("ansible.cfg");
    let has_own_settings =
        settings.exists() && !has_text(&settings, CONFIGURATION) && folder.join(INVENTORY).exists();
    (cd, if has_own_settings { format!(" -i {INVENTORY}") } else { String::new() })
}

/// The commands for a project whose cluster exists.
fn next_looks(cd: &str, option: &str) -> String {
    format!(
        "next:\n{cd}  quorate check{option}        # find mistakes, without connecting to hosts\n  quorate plan sync{option}    # show what would change\n  quorate status{option}       # show the state of the cluster"
    )
}

/// The lines with the commands that create the cluster, for a user in this folder. `option` selects the inventory.
fn first_commands(folder: &Path, option: &str) -> String {
    let main = folder.join("etcd.yml");
    let (playbook, create) = if quorate_inventory::is_for_quorate(&main) {
        ("etcd.yml", "./etcd.yml")
    } else if main.exists() || folder.join("playbooks/etcd.yml").exists() {
        // that playbook is another tool's
        ("sync", "quorate sync")
    } else {
        ("etcd.yml", "quorate play etcd.yml")
    };

    let commands = [
        (format!("quorate plan {playbook}{option}"), "show what would change, without changing anything"),
        (format!("{create}{option}"), "create the cluster"),
        (format!("quorate status{option}"), "show the state of the cluster"),
    ];
    let width = commands[0].0.len();
    commands.map(|(command, what)| format!("  {command:width$}    # {what}")).join("\n")
}

/// The names and texts of the files that all projects have beside their inventory.
fn project_files() -> Vec<(&'static str, String)> {
    let fixed = [("ansible.cfg", CONFIGURATION), (README, include_str!("../../../templates/README.md"))];
    fixed.map(|(name, text)| (name, text.to_owned())).into_iter().chain(entry_points()).collect()
}

/// `etcd.yml` and `pgsql.yml`, each with the usage of the playbook that it imports.
fn entry_points() -> Vec<(&'static str, String)> {
    let entry_point = |name: &'static str| {
        let original =
            shipped::PROJECT.iter().find(|(path, _)| path.strip_prefix("playbooks/") == Some(name));
        let usage = original.and_then(|(_, text)| text.split_once("---\n")).unwrap_or_default().0;
        (name, format!("{usage}---\n- ansible.builtin.import_playbook: {}\n", project::full_name(name)))
    };
    ["etcd.yml", "pgsql.yml"].map(entry_point).into()
}

fn read_answer(question: &str) -> Result<String, CommandError> {
    display::prompt(question);
    let mut text = String::new();
    let read = std::io::stdin().lock().read_line(&mut text);
    match read {
        Ok(n) if n > 0 => Ok(text.trim().to_owned()),
        _ => Err(CommandError::start("no answer was given; nothing was written")),
    }
}

fn ask(site: &mut InventoryValues, has_name: bool) -> Result<(), CommandError> {
    if !has_name {
        site.cluster = read_answer("Name of the cluster [etcd]: ")?;
    }
    while site.hosts.is_empty() {
        let text =
            read_answer("Hosts of the cluster (three or five addresses or names, separated by spaces): ")?;
        site.hosts = text.split([' ', ',']).filter(|host| !host.is_empty()).map(str::to_owned).collect();
    }
    if site.user.is_none() {
        let user = read_answer("User to log in as [from your ssh configuration]: ")?;
        site.user = Some(user).filter(|user| !user.is_empty());
    }
    Ok(())
}

fn validate(site: &InventoryValues) -> Result<(), CommandError> {
    let invalid = |text: String| Err(CommandError::usage(text));
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-');
    if !site.cluster.chars().all(is_allowed) || !site.cluster.starts_with(|c: char| c.is_ascii_alphanumeric())
    {
        return invalid(format!(
            "invalid cluster name `{}`: use only letters, digits, `_`, `.` and `-`, and begin with a letter or a digit",
            site.cluster
        ));
    }
    let mut seen = std::collections::HashSet::new();
    for host in &site.hosts {
        if !host.chars().all(|c| is_allowed(c) || c == ':') || host.is_empty() {
            return invalid(format!("`{host}` is neither an address nor a host name"));
        }
        if !seen.insert(host) {
            return invalid(format!("{host} is given twice, but a host can run only one member"));
        }
    }
    let bad_user = |user: &String| user.is_empty() || user.contains(|c: char| !is_allowed(c));
    if let Some(user) = site.user.as_ref().filter(|user| bad_user(user)) {
        return invalid(format!("`{user}` is not a valid user name"));
    }
    Ok(())
}

const CONFIGURATION: &str = include_str!("../../../templates/ansible.cfg");

fn quoted(host: &str) -> String {
    // without quotes, YAML would read an IPv6 address as a mapping
    if host.contains(':') { format!("\"{host}\"") } else { host.to_owned() }
}

/// The newest minor release of etcd that Quorate was tested with.
fn newest_release() -> String {
    quorate_planner::known::KNOWN
        .etcd
        .releases()
        .next()
        .map_or_default(|newest| format!("3.{}", newest.minor))
}

fn inventory(site: &InventoryValues) -> String {
    let width = site.hosts.iter().map(|host| quoted(host).len()).max().unwrap_or(0) + 1;
    let line = |(host, number): (&String, usize)| {
        format!("        {:<width$} {{ etcd_seq: {number} }}", quoted(host) + ":")
    };
    let hosts: Vec<String> = site.hosts.iter().zip(1..).map(line).collect();
    let user = site.user.as_ref().map_or_default(|user| format!("        ansible_user: {user}\n"));
    include_str!("../../../templates/inventory.yml.in")
        .replace("@CLUSTER@", &site.cluster)
        .replace("@HOSTS@", &hosts.join("\n"))
        .replace("@RELEASE@", &newest_release())
        .replace("@USER@", &user)
}

/// Writes those of the files that the folder lacks.
fn write_missing(
    folder: &Path,
    files: impl IntoIterator<Item = (&'static str, String)>,
) -> Result<(), CommandError> {
    let write = |path: &Path, text: &str| {
        std::fs::create_dir_all(folder)?;
        let mode = if text.starts_with("#!") { 0o755 } else { 0o644 };
        let mut file =
            tempfile::Builder::new().permissions(Permissions::from_mode(mode)).tempfile_in(folder)?;
        file.as_file_mut().write_all(text.as_bytes())?;
        file.persist_noclobber(path).map_err(|failure| failure.error)
    };

    for (name, text) in files {
        let path = folder.join(name);
        if path.symlink_metadata().is_err() {
            write(&path, &text).map_err(|error| {
                CommandError::start(format!(
                    "cannot write {}: {error}. Fix that, then run the same command again",
                    path.display()
                ))
            })?;
        }
    }
    Ok(())
}
