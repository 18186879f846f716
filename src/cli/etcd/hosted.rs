//! `--host HOST` and `--statefulset NAME`: run a command on the cluster of a host or of pods, without a project.
//!
//! In: a command line with that option. Out: the same with `-i`, for an inventory that is imported anew each time.
//!
//! **Invariants.** The inventory has `etcd_keep`, and only `renew` copies a key, for as long as it runs. An operation
//! that has not ended may have taken hosts out of the member list, so they are remembered until one ends well.

use super::import::{self, statefulset};
use super::operations;
use crate::cli::common::CommonArgs;
use crate::cli::error::CommandError;
use crate::cli::{short, status};
use clap::{Arg, ArgAction, ArgMatches, Command, FromArgMatches as _};
use quorate_etcd::Endpoint;
use quorate_looking::discovery;
use quorate_value::quote::shell;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

/// The operations that need nothing but what the hosts have.
pub(super) const OPERATIONS: [&str; 11] =
    ["sync", "restart", "add", "remove", "replace", "backup", "restore", "recover", "defrag", "set", "renew"];
/// Those of them that take members out of the member list.
const REBUILDING: [&str; 6] = ["sync", "add", "remove", "replace", "restore", "recover"];
const OPTIONS: [&str; 4] = ["--host", "--peer-url", "--statefulset", "--context"];

/// Adds these options to a command.
pub(super) fn with_options(command: Command) -> Command {
    let host =
        Arg::new("host").long("host").value_name("HOST").value_delimiter(',').action(ArgAction::Append);
    let peer = Arg::new("peer-url").long("peer-url").value_name("URL").value_parser(str::parse::<Endpoint>);
    let [set, context] = statefulset::options();
    command.next_help_heading("Without a project").args([
        host.conflicts_with("inventory")
            .help("Work on the cluster of this host; the other hosts are found from there"),
        peer.requires("host")
            .help("If the host has several clusters: the peer URL of a member of the one that is meant"),
        set.conflicts_with_all(["inventory", "host"]),
        context,
    ])
}

/// The options that select a cluster by its hosts, each with a space in front.
pub(super) fn selecting(hosts: &[String], peer: Option<&Endpoint>) -> String {
    let peer = peer.map(|peer| format!(" --peer-url {}", shell(&peer.to_string()))).unwrap_or_default();
    format!(" --host {}{peer}", shell(&hosts.join(",")))
}

/// Checks the names of hosts, and takes the user from one such as `admin@db1`.
pub(super) fn split_user(hosts: &mut [String], shape: &mut CommonArgs) -> Result<(), CommandError> {
    for host in hosts {
        if let Some((user, name)) = host.clone().rsplit_once('@') {
            (shape.user, *host) = (Some(user.to_owned()), name.to_owned());
        }
        if !discovery::is_host_name(host) {
            return Err(CommandError::usage(format!("`{host}` is neither an address nor a host name")));
        }
    }
    Ok(())
}

fn folder() -> PathBuf {
    quorate_journal::state_folder().join("hosts")
}

/// Whether an inventory stands for `--host`. The variables and playbooks of the working directory do not apply to it.
pub(crate) fn has_written(inventories: &[String]) -> bool {
    inventories.iter().any(|source| std::path::Path::new(source).starts_with(folder()))
}

/// Calls `act` with the command line, in which an inventory has replaced `--host`.
pub(crate) fn run(words: &[String], act: impl FnOnce(&[String]) -> u8) -> u8 {
    let Some((names, rest, matches)) = parse(words) else { return act(words) };
    let operation = names.last().map_or("", String::as_str);
    if let Some(set) = statefulset::Named::of(&matches) {
        let done = set.read().and_then(|found| {
            let named = named_hosts(&matches, operation);
            if let Some(host) =
                named.iter().find(|host| operation == "replace" && !found.pods.iter().any(|pod| pod == *host))
            {
                return Err(without_member(operation, host, &found.pods));
            }
            let inventory = private_folder(&found.key)?.join("inventory.yml");
            write(&inventory, &found.inventory(true))?;
            Ok(act(
                &[names, &[format!("--inventory={}", inventory.display())], &without_options(&rest)].concat()
            ))
        });
        return crate::cli::finish(done, false);
    }
    let done = prepare(&matches, operation).and_then(|site| {
        let rebuilds = REBUILDING.contains(&names[0].as_str()) && !matches.get_flag("check");
        let was_unfinished = site.unfinished.exists();
        if rebuilds {
            write(&site.unfinished, &site.hosts.join("\n"))?;
        }
        let renews = operation == "renew";
        if renews {
            site.forget_keys();
            import::write_keys(&site.pki, site.keys.as_ref())?;
        }
        let code = act(&[names, &site.options, &without_options(&rest)].concat());
        if renews {
            site.forget_keys();
        }
        let is_over = code == status::DONE || code == status::CHANGES_PENDING && !was_unfinished;
        if is_over && rebuilds {
            std::fs::remove_file(&site.unfinished).ok();
        }
        Ok(code)
    });
    crate::cli::finish(done, false)
}

/// The single hosts whose members an operation changes.
fn named_hosts<'a>(matches: &'a ArgMatches, operation: &str) -> Vec<&'a str> {
    if !["add", "remove", "replace"].contains(&operation) {
        return Vec::new();
    }
    let given = matches.get_many::<String>(operations::POSITIONAL).into_iter().flatten();
    let is_host = |name: &&str| discovery::is_host_name(name) && !["all", "etcd"].contains(name);
    given.flat_map(|hosts| hosts.split(',')).filter(is_host).collect()
}

/// The refusal of an operation on a host that is none of the cluster's `hosts`.
fn without_member(operation: &str, host: &str, hosts: &[String]) -> CommandError {
    let mut message =
        format!("{host} is no host of this cluster, which has {}. Nothing was changed", hosts.join(", "));
    if let ("add", Some(first)) = (operation, hosts.first()) {
        message = format!(
            "{message}\nIf etcd is set up there for this cluster, name that host in --host, too. A new host needs an \
             inventory: run `quorate import {first}`, give the host a line with `etcd_keep: false`, and run `quorate add {host}`"
        );
    }
    CommandError::start(message)
}

/// The name of a command with `--host`, such as `plan restart`, its other words, and their meaning. The command itself
/// reports a wrong command line.
fn parse(words: &[String]) -> Option<(&[String], Vec<String>, ArgMatches)> {
    words.iter().find(|word| word.starts_with("--h") || word.starts_with("--st"))?;
    let (names, rest) = words.split_at_checked(if words[0] == "plan" { 2 } else { 1 })?;
    let command = match names {
        [_, name] => operations::for_plan(name)?,
        _ => crate::cli::commands().into_iter().find(|(name, _)| *name == names[0])?.1,
    };
    command.get_arguments().find(|arg| arg.get_id() == "statefulset").filter(|_| names[0] != "import")?;
    let rest = short::expand_options(&command, rest);
    let matches = command.try_get_matches_from([&names[..1], &rest].concat()).ok()?;
    // `doctor` examines hosts without an inventory
    (matches.contains_id("statefulset") || matches.contains_id("host") && names[0] != "doctor")
        .then_some((names, rest, matches))
}

fn without_options(words: &[String]) -> Vec<String> {
    let (mut kept, mut rest) = (Vec::new(), words.iter());
    while let Some(word) = rest.next() {
        match word.split_once('=') {
            None if word == "--" => kept.extend([word].into_iter().chain(&mut rest).cloned()),
            None if OPTIONS.contains(&word.as_str()) => drop(rest.next()),
            Some((name, _)) if OPTIONS.contains(&name) => {}
            _ => kept.push(word.clone()),
        }
    }
    kept
}

/// A cluster whose inventory is written.
struct Site {
    /// The options that replace `--host`.
    options: Vec<String>,
    hosts: Vec<String>,
    /// The file with the hosts of an operation that has not ended.
    unfinished: PathBuf,
    pki: PathBuf,
    /// A client's certificate from a host.
    keys: Option<discovery::credentials::ClientKeys>,
}

impl Site {
    fn forget_keys(&self) {
        for name in import::KEY_FILES {
            std::fs::remove_file(self.pki.join(name)).ok();
        }
    }
}

/// A learner stays one, unless the operation adds its host.
fn prepare(matches: &ArgMatches, operation: &str) -> Result<Site, CommandError> {
    let mut shape = CommonArgs::from_arg_matches(matches).map_err(CommandError::usage)?;
    let mut hosts: Vec<String> = matches.get_many("host").into_iter().flatten().cloned().collect();
    let (peer, had_user) = (matches.get_one::<Endpoint>("peer-url"), shape.user.clone());
    split_user(&mut hosts, &mut shape)?;
    if had_user.is_some() && had_user != shape.user {
        return Err(CommandError::usage("-u and --host name different users"));
    }
    let port = peer.map(|peer| format!("-{}", peer.address())).unwrap_or_default();
    let name = format!("{}{port}", hosts[0]).replace([':', '[', ']', '%'], "-");
    let folder = folder().join(&name);
    let (inventory, unfinished) = (folder.join("inventory.yml"), folder.join("unfinished"));
    let earlier = std::fs::read_to_string(&unfinished).unwrap_or_default();
    let earlier: Vec<String> =
        earlier.lines().filter(|host| discovery::is_host_name(host)).map(str::to_owned).collect();
    let wanted = import::Wanted { hosts: &hosts, earlier: &earlier, peer, cluster: None, keys: None };
    let (mut found, keys) = import::examine(&shape, wanted)?;
    found.adopted = true;
    let (present, mut removed) = (found.hosts(), Vec::new());
    for host in named_hosts(matches, operation) {
        let is_in = |hosts: &[String]| hosts.iter().any(|known| known == host);
        match operation {
            "add" if is_in(&present) => found.make_voter(host),
            _ if is_in(&present) => {}
            "remove" if is_in(&earlier) => removed.push(host.to_owned()),
            _ => return Err(without_member(operation, host, &present)),
        }
    }
    private_folder(&name)?;
    write(&inventory, &found.inventory_for(&selecting(&hosts, peer), &removed))?;
    let mut options = vec![format!("--inventory={}", inventory.display())];
    options.extend(shape.user.filter(|_| had_user.is_none()).map(|user| format!("--user={user}")));
    Ok(Site {
        options,
        hosts: [found.machines(), removed].concat(),
        unfinished,
        pki: folder.join("files/pki"),
        keys,
    })
}

/// Creates the folder for the inventory of one cluster.
fn private_folder(name: &str) -> Result<PathBuf, CommandError> {
    let folder = folder().join(name);
    let created = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&folder);
    created.map_err(|error| CommandError::start(format!("cannot create {}: {error}", folder.display())))?;
    Ok(folder)
}

fn write(path: &std::path::Path, text: &str) -> Result<(), CommandError> {
    quorate_report::file::replace(path, text)
        .map_err(|error| CommandError::start(format!("cannot write {}: {error}", path.display())))
}
