//! `quorate init`: creates a project for a new cluster, with an inventory, playbooks, roles and a configuration.
//!
//! In: flags, or answers at a terminal. Out: files with comments that explain them.
//!
//! **Invariant:** no existing file is changed. If one of the files to write exists, nothing is written; only an existing
//! `README.md` is simply kept. For `--update`, see [`update`].

mod update;

pub(super) use update::note as update_note;

use super::error::CommandError;
use crate::report::display;
use clap::Parser;
use std::collections::BTreeMap;
use std::io::{BufRead as _, IsTerminal as _};
use std::path::{Path, PathBuf};

include!(concat!(env!("OUT_DIR"), "/project.rs"));

/// Create a project: the inventory of a cluster, with the playbooks and roles that run it.
#[derive(Debug, Parser)]
#[command(
    name = "quorate init",
    disable_version_flag = true,
    after_help = "Examples:\n  quorate init\n  quorate init site --host 10.10.10.10,10.10.10.11,10.10.10.12\n  quorate init site --cluster etcd-prod --host db1.example.com --user admin\n  quorate init --update"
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
}

pub(super) fn command() -> clap::Command {
    <Args as clap::CommandFactory>::command()
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    super::run(super::parsed("quorate init", args, false), |args: Args| init(args))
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
    update::refuse_own_roles(&args.folder)?;
    let files = files((!has_inventory).then(|| inventory(&site)));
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
        } else {
            ""
        };
        return Err(CommandError::start(format!(
            "`{first}` already exists{more}; nothing was written. Choose another folder{update}"
        )));
    }
    for (path, text) in &files {
        write(&args.folder.join(path), text)?;
    }
    let readme = args.folder.join(README);
    if readme.symlink_metadata().is_err() {
        write(&readme, &shipped()[README])?;
    }
    let cd = if args.folder == Path::new(".") {
        String::new()
    } else {
        format!("  cd {}\n", args.folder.display())
    };
    if has_inventory {
        display::out(&format!(
            "Created playbooks and roles for inventory.yml.\n\nnext:\n{cd}  quorate check        # find mistakes, without connecting to hosts\n  quorate plan sync    # show what would change\n  quorate status       # show the state of the cluster"
        ));
        return Ok(());
    }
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
        "Created inventory.yml (cluster {}, {} host{}), playbooks and roles. Change inventory.yml as you like.\n{even}\nnext:\n{cd}  quorate plan sync    # show what would change, without changing anything\n  quorate sync         # create the cluster\n  quorate status       # show the state of the cluster",
        site.cluster,
        site.hosts.len(),
        if site.hosts.len() == 1 { "" } else { "s" },
    ));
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

/// The paths and texts of all files of a project. `inventory` is `None` if the project already has one.
fn files(inventory: Option<String>) -> Vec<(PathBuf, String)> {
    let mut files: Vec<(PathBuf, String)> = vec![("ansible.cfg".into(), CONFIGURATION.into())];
    files.extend(inventory.map(|text| (INVENTORY.into(), text)));
    files.push((update::MANIFEST.into(), update::manifest()));
    files.extend(
        shipped().into_iter().filter(|(path, _)| *path != README).map(|(path, text)| (path.into(), text)),
    );
    files
}

/// The files that are the same in all projects of a release, by path.
fn shipped() -> BTreeMap<&'static str, String> {
    let others = [(".gitignore", IGNORED), (README, include_str!("init/README.md"))];
    let text = |path: &str, text: &str| match path {
        "playbooks/ansible.cfg" => text.replace("../inventories/lab.yml", "../inventory.yml"),
        _ => text.to_owned(),
    };
    PROJECT.iter().chain(&others).map(|(path, written)| (*path, text(path, written))).collect()
}

const IGNORED: &str = "# private keys of the CA and the hosts\n/files/pki/\n# generated passwords\n/files/secrets/\n# snapshots, which contain all data of the cluster; data that is moving to another host\n/files/backup/\n/files/migrate-*\n";

const CONFIGURATION: &str = "; Read when Quorate or Ansible runs in this folder.\n[defaults]\ninventory = inventory.yml\nroles_path = roles\nforce_valid_group_names = ignore  ; allow group names such as pg-test\n";

fn quoted(host: &str) -> String {
    // without quotes, YAML would read an IPv6 address as a mapping
    if host.contains(':') { format!("\"{host}\"") } else { host.to_owned() }
}

/// The newest minor release of etcd that Quorate was tested with.
fn newest_release() -> &'static str {
    let newest = crate::run::actions::etcd::release::TESTED.last().copied().unwrap_or_default();
    newest.rsplit_once('.').map_or(newest, |(minor, _)| minor)
}

fn inventory(site: &InventoryValues) -> String {
    let width = site.hosts.iter().map(|host| quoted(host).len()).max().unwrap_or(0) + 1;
    let mut out = format!(
        "# The desired state of cluster {cluster}. Change this file, then change the hosts:
#
#   quorate check        find mistakes, without connecting to hosts
#   quorate plan sync    show what would change
#   quorate sync         create the cluster; later: apply settings, add members for new lines, remove those of deleted lines
#   quorate status       show the state of the cluster
#
# Variables that are not set here have defaults: roles/etcd/defaults/main.yml describes every variable.
all:
  children:

    # Each host runs one member, called {cluster}-<etcd_seq>. etcd_seq is its number in the cluster: never reuse the
    # number of a removed host. Three members tolerate the loss of one, five the loss of two.
    etcd:
      hosts:
",
        cluster = site.cluster
    );
    for (at, host) in site.hosts.iter().enumerate() {
        out.push_str(&format!("        {:<width$} {{ etcd_seq: {} }}\n", quoted(host) + ":", at + 1));
    }
    out.push_str(&format!(
        "      vars:
        etcd_cluster: {cluster}        # hosts with the same value form one cluster

        # Protects a running cluster from playbooks/etcd.yml, which would purge it and create an empty one.
        # Only `-t etcd_purge` overrides the safeguard. Keep it wherever data matters.
        etcd_safeguard: true

        # The controller downloads the official release of etcd and copies it to the hosts. If the download fails, a new
        # cluster gets the package from the hosts' repositories. `quorate sync` prints which one is used.
        etcd_source: release
        etcd_version: \"{release}\"
        etcd_source_fallback: package

        # `quorate backup` saves a snapshot, and `quorate backup --every 1h` does so regularly. The last snapshot of each
        # of so many hours, days and weeks is kept.
        etcd_backup_retention: {{ hourly: 24, daily: 14, weekly: 8 }}
        etcd_backup_compress: true

        # etcd_data: /data/etcd            # best on a separate disk
        # etcd_quota: 2147483648           # bytes, or a size such as 8G; above it, the cluster rejects writes
        # etcd_heartbeat_interval: 100     # ms; at least the slowest round-trip time between members
        # etcd_election_timeout: 1000      # ms; at least ten times that round-trip time
",
        cluster = site.cluster,
        release = newest_release()
    ));
    match &site.user {
        Some(user) => out.push_str(&format!("        ansible_user: {user}              # login user, who may use sudo\n")),
        None => out.push_str("        # ansible_user: admin              # login user, who may use sudo; default: from ~/.ssh/config\n"),
    }
    out.push_str(
        "
    # Hosts for administration: they get etcdctl with the operator's certificate, and the targets for Prometheus.
    infra:
      hosts: {}

    # PostgreSQL with Patroni, which keeps its leader lock in etcd; one group per cluster. See playbooks/pgsql.yml.
    # pgsql:
    #   children:
    #     pg-test:
    #       hosts:
    #         10.10.10.20: { pg_seq: 1, pg_role: primary }
    #         10.10.10.21: { pg_seq: 2, pg_role: replica }
    #       vars: { pg_cluster: pg-test }
",
    );
    out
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
