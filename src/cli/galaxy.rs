//! `ansible-galaxy` (and `quorate galaxy`): roles and collections from Galaxy servers, URLs, tarballs, directories and git
//! repositories.
//!
//! In: command line, requirements files, `roles_path`, `collections_path`. Out: installed roles and collections.
//!
//! **Invariant:** no server is asked for what is installed already.
//!
//! Source: "Galaxy User Guide" of Ansible's documentation; output as ansible-core 2.19 has it.

mod collection;
mod files;
#[cfg(test)]
mod files_tests;
mod git;
mod resolve;
mod role;
mod server;
mod skeleton;
mod version;

use super::error::CommandError;
use clap::Parser;
use quorate_playbook::settings::Settings;
use quorate_report::display;
use quorate_value::Value;
use server::Servers;
use std::path::{Path, PathBuf};

/// Install, list, build and start roles and collections.
#[derive(Debug, Parser)]
#[command(
    name = "quorate galaxy",
    disable_version_flag = true,
    after_help = "Examples:\n  quorate galaxy role install ./ntp.tar.gz -p roles\n  quorate galaxy install -r requirements.yml\n  quorate galaxy collection install git+file:///srv/git/net.git,v1.2\n  quorate galaxy collection list"
)]
struct Args {
    /// `role` or `collection` (default: `role`), then the action and its names
    #[arg(value_name = "WORD")]
    words: Vec<String>,
    /// Folder to install to
    #[arg(short = 'p', long = "roles-path", visible_alias = "collections-path", value_name = "DIR")]
    path: Option<String>,
    /// File that lists the roles and collections to install
    #[arg(short = 'r', long = "role-file", visible_alias = "requirements-file", value_name = "FILE")]
    requirements: Option<PathBuf>,
    /// Replace what is already installed
    #[arg(short, long)]
    force: bool,
    /// Replace what is already installed, and its dependencies
    #[arg(long)]
    force_with_deps: bool,
    /// Do not install dependencies
    #[arg(short, long)]
    no_deps: bool,
    /// Continue if one cannot be installed
    #[arg(short, long)]
    ignore_errors: bool,
    /// Keep the `.git` folder of roles from git
    #[arg(short = 'g', long)]
    keep_scm_meta: bool,
    /// Install a newer version, if there is one
    #[arg(short = 'U', long)]
    upgrade: bool,
    /// Folder for a new role or collection, or a built archive
    #[arg(long, visible_alias = "output-path", value_name = "DIR")]
    init_path: Option<PathBuf>,
    /// Format of lists: human, json, yaml
    #[arg(long, default_value = "human")]
    format: String,
    /// Galaxy server: a URL, or a name in `server_list`
    #[arg(short, long, value_name = "URL")]
    server: Option<String>,
    /// Do not use the network
    #[arg(long)]
    offline: bool,
    /// Also install pre-releases of collections
    #[arg(long)]
    pre: bool,
    /// Do not check the certificates of servers
    #[arg(short = 'c', long)]
    ignore_certs: bool,
    /// Accepted for compatibility; has no effect
    #[arg(short, long, action = clap::ArgAction::Count)]
    verbose: u8,
    /// Print the version
    #[arg(long)]
    version: bool,
}

pub(super) fn command() -> clap::Command {
    <Args as clap::CommandFactory>::command()
}

/// Runs the command and returns its exit status.
pub(super) fn main(args: &[String], ansible: bool) -> u8 {
    let name = if ansible { "ansible-galaxy" } else { "quorate galaxy" };
    let args = match super::parsed::<Args>(name, args, ansible) {
        Ok(args) => args,
        Err(status) => return status,
    };
    if args.version {
        return super::print_version(name);
    }
    if !ansible {
        quorate_playbook::secrets::mask_plain();
    }
    super::finish(galaxy(&args), ansible)
}

/// The options of an action, and the directories for roles or collections.
struct Directories<'a> {
    args: &'a Args,
    /// The directories to search. The first one is the directory to install to.
    paths: Vec<PathBuf>,
    /// Whether the command line sets these directories.
    named: bool,
    configured: Vec<PathBuf>,
    servers: &'a Servers<'a>,
}

impl<'a> Directories<'a> {
    fn new(args: &'a Args, settings: &Settings, servers: &'a Servers<'a>, key: &str) -> Self {
        let configured = settings.paths(key);
        let named: Vec<PathBuf> = args
            .path
            .iter()
            .flat_map(|path| path.split(':'))
            .filter(|path| !path.is_empty())
            .map(|path| absolute(Path::new(&expand_home(path))))
            .collect();
        let paths = if named.is_empty() { configured.clone() } else { named.clone() };
        Directories { args, paths, named: !named.is_empty(), configured, servers }
    }

    fn target(&self) -> Result<&Path, CommandError> {
        self.paths
            .first()
            .map(PathBuf::as_path)
            .ok_or_else(|| CommandError::start("there is no path to install to"))
    }
}

fn usage(text: impl std::fmt::Display) -> CommandError {
    CommandError::usage(text)
}

fn expand_home(path: &str) -> String {
    match path.strip_prefix("~/") {
        Some(rest) => quorate_playbook::home().join(rest).display().to_string(),
        None => path.to_owned(),
    }
}

fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf())
}

fn galaxy(args: &Args) -> Result<u8, CommandError> {
    let cwd = std::env::current_dir().map_err(|e| CommandError::start(e.to_string()))?;
    let settings = Settings::load(&|name| quorate_playbook::environment(name), &cwd)?;
    let mut words: Vec<&str> = args.words.iter().map(String::as_str).collect();
    let kind = match words.first() {
        Some(&"role") => Some("role"),
        Some(&"collection") => Some("collection"),
        _ => None,
    };
    if kind.is_some() {
        words.remove(0);
    }
    let Some((&action, rest)) = words.split_first() else {
        return Err(usage("an action is missing: install, list, remove, init or build"));
    };
    let servers = Servers::new(args, &settings);
    let roles = Directories::new(args, &settings, &servers, "DEFAULT_ROLES_PATH");
    let collections = Directories::new(args, &settings, &servers, "COLLECTIONS_PATHS");
    match (kind.unwrap_or("role"), action) {
        ("role", "install") => {
            let code = role::install(&roles, rest)?;
            match &args.requirements {
                Some(file) if kind.is_none() => {
                    let list = requirements(file)?;
                    if list.collections.is_empty() {
                        return Ok(code);
                    }
                    if args.path.is_some() {
                        display::warning(&format!(
                            "The requirements file '{}' contains collections which will be ignored. To install these collections run 'ansible-galaxy collection install -r' or to install both at the same time run 'ansible-galaxy install -r' without a custom install path.",
                            absolute(file).display()
                        ));
                        return Ok(code);
                    }
                    Ok(code.max(collection::install(&collections, &[])?))
                }
                _ => Ok(code),
            }
        }
        ("role", "list") => role::list(&roles, rest),
        ("role", "remove") => role::remove(&roles, rest),
        ("role", "init") => skeleton::role(args, rest),
        ("collection", "install") => collection::install(&collections, rest),
        ("collection", "list") => collection::list(&collections, rest),
        ("collection", "build") => collection::build(args, rest),
        ("collection", "init") => skeleton::collection(args, rest),
        (
            kind,
            "delete" | "import" | "info" | "search" | "setup" | "download" | "publish" | "verify" | "login",
        ) => Err(CommandError::start(format!(
            "`galaxy {kind} {action}` is not supported; Quorate has install, list, remove, init and build"
        ))),
        (kind, other) => {
            let known = ["install", "list", "remove", "init", "build"];
            let near = quorate_yaml::nearest(other, known.iter().copied());
            let near = near.first().map_or_else(String::new, |near| format!("; did you mean `{near}`?"));
            Err(usage(format!("`galaxy {kind}` cannot `{other}`{near}")))
        }
    }
}

/// A role or a collection to install, as given on the command line or in a requirements file.
#[derive(Debug, Clone, Default)]
struct Requirement {
    /// Path, URL or name.
    source: String,
    /// The name under which a role is installed.
    name: Option<String>,
    version: Option<String>,
    /// `git`, `file`, `dir`, `subdirs`, `galaxy`, `url`.
    kind: Option<String>,
    /// The Galaxy server of a collection, if it is not one of the usual ones.
    server: Option<String>,
}

/// The content of a requirements file.
#[derive(Debug, Default)]
struct Requirements {
    roles: Vec<Requirement>,
    collections: Vec<Requirement>,
}

/// Reads a requirements file: a list of roles, or a mapping with `roles` and `collections`.
fn requirements(file: &Path) -> Result<Requirements, CommandError> {
    let bytes = std::fs::read(file).map_err(|_| {
        CommandError::start(format!("The requirements file '{}' does not exist.", absolute(file).display()))
    })?;
    let document = quorate_yaml::parse_file(file, &bytes).map_err(|e| {
        CommandError::start(format!("Failed to parse the requirements yml at '{}': {e}", file.display()))
    })?;
    let value = document.root.to_value();
    let mut found = Requirements::default();
    match &value {
        Value::List(entries) => {
            for entry in entries.iter() {
                read_entry(entry, true, file, &mut found.roles)?;
            }
        }
        Value::Dict(parts) => {
            for (key, list) in parts.iter() {
                let roles = match key.json_text().as_ref() {
                    "roles" => true,
                    "collections" => false,
                    other => {
                        return Err(CommandError::start(format!(
                            "Expecting only 'roles' and/or 'collections' as base keys in the requirements file. Found: {other}"
                        )));
                    }
                };
                for entry in list.as_list().unwrap_or_default() {
                    let into = if roles { &mut found.roles } else { &mut found.collections };
                    read_entry(entry, roles, file, into)?;
                }
            }
        }
        Value::Null => {
            return Err(CommandError::start(format!("No requirements found in file '{}'", file.display())));
        }
        _ => {
            return Err(CommandError::start(
                "Expecting requirements file to be a dict or a list.".to_owned(),
            ));
        }
    }
    Ok(found)
}

fn read_entry(
    entry: &Value,
    role: bool,
    file: &Path,
    into: &mut Vec<Requirement>,
) -> Result<(), CommandError> {
    match entry {
        Value::Str(text) => {
            into.push(if role { role::spec(text.as_str()) } else { collection::spec(text.as_str()) });
        }
        Value::Dict(about) => {
            let text = |key: &str| about.get(key).filter(|v| !v.is_null()).map(quorate_value::str_of);
            if let Some(other) = text("include").filter(|_| role) {
                let other = file.parent().unwrap_or(Path::new(".")).join(other);
                into.extend(requirements(&other)?.roles);
                return Ok(());
            }
            let (source, name) = if role {
                (text("src").or_else(|| text("name")), text("name"))
            } else {
                (
                    text("source")
                        .filter(|_| text("type").as_deref() == Some("url"))
                        .or_else(|| text("name")),
                    None,
                )
            };
            let Some(source) = source else {
                let what = if role {
                    "Must specify name or src for role"
                } else {
                    "Collections requirement entry should contain the key name."
                };
                return Err(CommandError::start(what));
            };
            let mut wanted = if role { role::spec(&source) } else { collection::spec(&source) };
            if role && text("scm").is_some() {
                wanted.kind = text("scm");
            }
            wanted.name = name.filter(|_| about.contains_key("src")).or(wanted.name);
            wanted.version = text("version").filter(|v| v != "*").or(wanted.version);
            if !role {
                wanted.kind = text("type").or(wanted.kind);
                wanted.server =
                    text("source").filter(|_| matches!(wanted.kind.as_deref(), None | Some("galaxy")));
            }
            into.push(wanted);
        }
        _ => return Err(CommandError::start("each requirement is a name or a mapping".to_owned())),
    }
    Ok(())
}
