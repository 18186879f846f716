//! `quorate init`: creates a project for a new cluster, with an inventory, playbooks, roles and a configuration.
//!
//! In: flags, or answers at a terminal. Out: the files of `templates/`, and a copy of the playbooks and roles.
//!
//! **Invariant:** no existing file is changed. If one of the files to write exists, nothing is written; only an existing
//! `README.md` is simply kept. For `--update`, see [`update`]; for `--bare` in a project with a copy, [`bare`].

mod bare;
mod update;

pub(crate) use update::{copied_from_this_release, release_of_copy};

pub(crate) use quorate_vars::shipped::PROJECT;
pub(super) use update::note as update_note;

use crate::cli::error::CommandError;
use clap::Parser;
use quorate_report::display;
use quorate_system::shlex::quote;
use std::collections::BTreeMap;
use std::io::{BufRead as _, IsTerminal as _};
use std::path::{Path, PathBuf};

/// Create a project: the inventory of a cluster, with the playbooks and roles that run it.
#[derive(Debug, Parser)]
#[command(
    name = "quorate init",
    disable_version_flag = true,
    after_help = "templates/NAME in the project replaces the shipped template of that name. `quorate doc --template etcd.conf.j2` prints an original.\n\nExamples:\n  quorate init\n  quorate init --bare\n  quorate init --bare inventories/prod --host db1,db2,db3\n  quorate init site --host 10.10.10.10,10.10.10.11,10.10.10.12\n  quorate init site --cluster etcd-prod --host db1.example.com --user admin\n  quorate init --update"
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
    /// Give an existing project the playbooks and roles of this release. Files that you have changed stay, and are listed
    #[arg(long, conflicts_with_all = ["host", "cluster", "user"])]
    update: bool,
    /// Write no copy of the playbooks and roles, and remove an unchanged one. They then come from the program, so each upgrade brings its fixes
    #[arg(long, conflicts_with = "update")]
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
    if args.update {
        return update::update(&args.folder).map(|report| display::out(&report));
    }
    if args.bare && args.host.is_empty() && update::has_copied_files(&args.folder) {
        return bare::remove_copy(&args.folder).map(|report| display::out(&report));
    }
    let mut site = InventoryValues {
        cluster: args.cluster.clone().unwrap_or_default(),
        hosts: args.host,
        user: args.user,
    };
    // `quorate import` writes such an inventory
    let has_inventory = site.hosts.is_empty() && args.folder.join(INVENTORY).is_file();
    if site.hosts.is_empty() && !has_inventory {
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
    let mut files = Vec::from_iter((!has_inventory).then(|| (PathBuf::from(INVENTORY), inventory(&site))));
    let is_environment = args.bare && crate::cli::project::is_environment(&args.folder);
    let is_new = !is_environment
        && args
            .folder
            .read_dir()
            .map_or(true, |entries| entries.flatten().all(|entry| entry.file_name() == ".git"));
    // an existing repository keeps its settings
    if is_new || !args.bare {
        files.insert(0, ("ansible.cfg".into(), CONFIGURATION.into()));
    }
    if !args.bare {
        update::refuse_own_roles(&args.folder)?;
        files.extend(copy());
    }
    if has_inventory && !crate::cli::project::has_copy(&args.folder) {
        // a project without a copy has some of them already
        files.retain(|(path, text)| {
            !std::fs::read(args.folder.join(path)).is_ok_and(|old| old == text.as_bytes())
        });
    }
    let existing: Vec<String> = files
        .iter()
        .map(|(path, _)| args.folder.join(path))
        .filter(|path| path.symlink_metadata().is_ok())
        .map(|path| path.strip_prefix("./").unwrap_or(&path).display().to_string())
        .collect();
    if let Some(first) = existing.first() {
        let more = if existing.len() > 1 { ", and so do other files" } else { "" };
        let update = if args.folder.join("playbooks/etcd.yml").exists() {
            ", or update this project's playbooks and roles with --update"
        } else if args.bare || args.folder.join(INVENTORY).exists() {
            ""
        } else {
            ", or write only an inventory with --bare"
        };
        return Err(CommandError::start(format!(
            "`{first}` already exists{more}; nothing was written. Choose another folder{update}"
        )));
    }
    for (path, text) in &files {
        write(&args.folder.join(path), text)?;
    }
    // Ansible would run an executable file in the folder of an environment as an inventory script.
    if is_new || !args.bare || (has_inventory && !is_environment) {
        write_entry_points(&args.folder)?;
    }
    let readme = args.folder.join(README);
    if (is_new || !args.bare) && readme.symlink_metadata().is_err() {
        write(&readme, &shipped()[README])?;
    }
    let cd = if args.folder == Path::new(".") || is_environment {
        String::new()
    } else {
        format!("  cd {}\n", quote(&args.folder.to_string_lossy()))
    };
    let has_own_settings = args.bare
        && !is_new
        && std::fs::read(args.folder.join("ansible.cfg")).is_ok_and(|text| text != CONFIGURATION.as_bytes());
    let option = match (is_environment, has_own_settings) {
        (true, _) => format!(" -i {}", quote(&args.folder.to_string_lossy())),
        (false, true) => " -i inventory.yml".to_owned(),
        (false, false) => String::new(),
    };
    if has_inventory {
        let done = if args.bare {
            "inventory.yml needs no other files: the playbooks and roles come from the program"
        } else {
            "Created playbooks and roles for inventory.yml"
        };
        display::out(&format!(
            "{done}.\n\nnext:\n{cd}  quorate check{option}        # find mistakes, without connecting to hosts\n  quorate plan sync{option}    # show what would change\n  quorate status{option}       # show the state of the cluster"
        ));
        return Ok(());
    }
    let only = if args.bare && !is_new && !is_environment {
        "The folder has other files, so it gets no playbooks. The commands below use the built-in ones.\n"
    } else {
        ""
    };
    let even = if site.hosts.len().is_multiple_of(2) {
        format!(
            "\n{} members tolerate no more failures than {}: use an odd number of hosts.\n",
            site.hosts.len(),
            site.hosts.len() - 1
        )
    } else {
        String::new()
    };
    display::out(&format!(
        "Created inventory.yml (cluster {}, {} host{}){}. Change inventory.yml as you like.\n{only}{even}\nnext:\n{cd}{}",
        site.cluster,
        site.hosts.len(),
        if site.hosts.len() == 1 { "" } else { "s" },
        if args.bare { "" } else { ", playbooks and roles" },
        first_commands(if is_environment { Path::new(".") } else { &args.folder }, &option),
    ));
    Ok(())
}

/// The lines with the commands that create the cluster, for a user in this folder. `option` selects the inventory.
fn first_commands(folder: &Path, option: &str) -> String {
    let main = folder.join("etcd.yml");
    let (playbook, create) = if crate::cli::project::is_for_quorate(&main) {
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

/// Writes `etcd.yml` and `pgsql.yml`, each with the usage of the playbook that it imports, unless the folder has its own.
fn write_entry_points(folder: &Path) -> Result<(), CommandError> {
    for name in ["etcd.yml", "pgsql.yml"] {
        let path = folder.join(name);
        let original = quorate_vars::shipped::PROJECT
            .iter()
            .find(|(path, _)| path.strip_prefix("playbooks/") == Some(name));
        let usage = original.and_then(|(_, text)| text.split_once("---\n")).unwrap_or_default().0;
        if path.symlink_metadata().is_err() {
            let import = crate::cli::project::full_name(name);
            write(&path, &format!("{usage}---\n- ansible.builtin.import_playbook: {import}\n"))?;
        }
    }
    Ok(())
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

/// The paths and texts of a copy of the playbooks and roles, with its manifest.
fn copy() -> impl Iterator<Item = (PathBuf, String)> {
    let files = shipped().into_iter().filter(|(path, _)| *path != README);
    [(update::MANIFEST, update::manifest())].into_iter().chain(files).map(|(path, text)| (path.into(), text))
}

/// The files that are the same in all projects of a release, by path.
fn shipped() -> BTreeMap<&'static str, String> {
    let others = [
        (".gitignore", include_str!("../../../templates/gitignore")),
        (README, include_str!("../../../templates/README.md")),
    ];
    let text = |path: &str, text: &str| match path {
        "playbooks/ansible.cfg" => text.replace("../inventories/lab.yml", "../inventory.yml"),
        _ => text.to_owned(),
    };
    PROJECT.iter().chain(&others).map(|(path, written)| (*path, text(path, written))).collect()
}

const CONFIGURATION: &str = include_str!("../../../templates/ansible.cfg");

fn quoted(host: &str) -> String {
    // without quotes, YAML would read an IPv6 address as a mapping
    if host.contains(':') { format!("\"{host}\"") } else { host.to_owned() }
}

/// The newest minor release of etcd that Quorate was tested with.
fn newest_release() -> &'static str {
    let newest = quorate_operations::actions::release::TESTED.last().copied().unwrap_or_default();
    newest.rsplit_once('.').map_or(newest, |(minor, _)| minor)
}

fn inventory(site: &InventoryValues) -> String {
    let width = site.hosts.iter().map(|host| quoted(host).len()).max().unwrap_or(0) + 1;
    let line = |(host, number): (&String, usize)| {
        format!("        {:<width$} {{ etcd_seq: {number} }}", quoted(host) + ":")
    };
    let hosts: Vec<String> = site.hosts.iter().zip(1..).map(line).collect();
    let user = site.user.as_ref().map(|user| format!("        ansible_user: {user}\n")).unwrap_or_default();
    include_str!("../../../templates/inventory.yml.in")
        .replace("@CLUSTER@", &site.cluster)
        .replace("@HOSTS@", &hosts.join("\n"))
        .replace("@RELEASE@", newest_release())
        .replace("@USER@", &user)
}

fn write(path: &Path, text: &str) -> Result<(), CommandError> {
    use std::io::Write as _;
    use std::os::unix::fs::OpenOptionsExt as _;
    let cannot = |e: std::io::Error| CommandError::start(format!("cannot write {}: {e}", path.display()));
    if let Some(dir) = path.parent() {
        std::fs::create_dir_all(dir).map_err(cannot)?;
    }
    let mode = if text.starts_with("#!") { 0o755 } else { 0o644 };
    let mut options = std::fs::OpenOptions::new();
    // an existing file is not overwritten, and a link is not followed
    let mut file = options.write(true).create_new(true).mode(mode).open(path).map_err(cannot)?;
    file.write_all(text.as_bytes()).map_err(cannot)
}
