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
use quorate_cluster::Endpoint;
use quorate_observe::discovery;
use quorate_value::quote::shell;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

/// What a command does to the cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    KeepsMembers,
    /// It needs the key of a client.
    Renews,
    /// It may take any member out of the member list.
    Rebuilds,
    // These do so for the hosts that they name.
    Adds,
    Removes,
    Replaces,
}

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

/// The same for a command that does not work with pods.
pub(super) fn with_host_options(command: Command) -> Command {
    crate::cli::hide_options(with_options(command), &["statefulset", "context"])
}

/// The options that select a cluster by its hosts, each with a space in front.
pub(super) fn selecting(hosts: &[String], peer: Option<&Endpoint>) -> String {
    let peer = peer.map_or_default(|peer| format!(" --peer-url {}", shell(&peer.to_string())));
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

/// Calls `act` with the options, in which an inventory stands for `--host` or `--statefulset`.
pub(super) fn run(
    matches: &ArgMatches,
    mut shape: CommonArgs,
    purpose: Purpose,
    is_real: bool,
    act: impl FnOnce(CommonArgs) -> Result<u8, CommandError>,
) -> Result<u8, CommandError> {
    if let Some(set) = statefulset::Named::of(matches) {
        shape.inventory = vec![inventory_of_pods(&set, matches, purpose)?];
        return act(shape);
    }
    if !matches.contains_id("host") {
        return act(shape);
    }

    let site = prepare(matches, &mut shape, purpose)?;
    let rebuilds = is_real && !matches!(purpose, Purpose::KeepsMembers | Purpose::Renews);
    let was_unfinished = site.unfinished.exists();
    if rebuilds {
        write(&site.unfinished, &site.hosts.join("\n"))?;
    }
    if purpose == Purpose::Renews {
        site.forget_keys();
        import::write_keys(&site.pki, site.keys.as_ref())?;
    }

    let code = crate::cli::finish(act(shape), false);

    if purpose == Purpose::Renews {
        site.forget_keys();
    }
    let is_over = code == status::DONE || code == status::CHANGES_PENDING && !was_unfinished;
    if is_over && rebuilds {
        std::fs::remove_file(&site.unfinished).ok();
    }
    Ok(code)
}

/// The same for a command that is no operation, and whose `main` reads its own words. That reports wrong ones.
pub(crate) fn look(command: Command, words: &[String], main: impl Fn(&[String]) -> u8) -> u8 {
    // `doctor` examines hosts without an inventory
    let imports_hosts = command.get_name() != "quorate doctor";
    let full = short::expand_options(&command, words);
    let Ok(matches) = command.no_binary_name(true).try_get_matches_from(&full) else { return main(words) };
    if !(matches.contains_id("statefulset") || imports_hosts && matches.contains_id("host")) {
        return main(words);
    }

    let act = |shape: CommonArgs| {
        let mut options = vec![format!("--inventory={}", shape.inventory[0])];
        if !matches.contains_id("user") {
            options.extend(shape.user.map(|user| format!("-u{user}")));
        }
        Ok(main(&[options, without_options(&full)].concat()))
    };
    let shape = CommonArgs::from_arg_matches(&matches).map_err(CommandError::usage);
    crate::cli::finish(shape.and_then(|shape| run(&matches, shape, Purpose::KeepsMembers, false, act)), false)
}

/// Writes the inventory of a StatefulSet, and returns its path.
fn inventory_of_pods(
    set: &statefulset::Named,
    matches: &ArgMatches,
    purpose: Purpose,
) -> Result<String, CommandError> {
    let found = set.read()?;
    let is_unknown = |host: &&str| !found.pods.iter().any(|pod| pod == host);
    if purpose == Purpose::Replaces
        && let Some(host) = named_hosts(matches, purpose).into_iter().find(is_unknown)
    {
        return Err(without_member(purpose, host, &found.pods));
    }

    let inventory = private_folder(&found.key)?.join("inventory.yml");
    write(&inventory, &found.inventory(true))?;
    Ok(inventory.display().to_string())
}

/// The single hosts whose members an operation changes.
fn named_hosts(matches: &ArgMatches, purpose: Purpose) -> Vec<&str> {
    if !matches!(purpose, Purpose::Adds | Purpose::Removes | Purpose::Replaces) {
        return Vec::new();
    }
    let given = matches.get_many::<String>(operations::POSITIONAL).into_iter().flatten();
    let is_host = |name: &&str| discovery::is_host_name(name) && !["all", "etcd"].contains(name);
    given.flat_map(|hosts| hosts.split(',')).filter(is_host).collect()
}

/// The refusal of an operation on a host that is none of the cluster's `hosts`.
fn without_member(purpose: Purpose, host: &str, hosts: &[String]) -> CommandError {
    let mut message =
        format!("{host} is no host of this cluster, which has {}. Nothing was changed", hosts.join(", "));
    if let (Purpose::Adds, Some(first)) = (purpose, hosts.first()) {
        message = format!(
            "{message}\nIf etcd is set up there for this cluster, name that host in --host, too. A new host needs an \
             inventory: run `quorate import {first}`, give the host a line with `etcd_keep: false`, and run `quorate add {host}`"
        );
    }
    CommandError::start(message)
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
fn prepare(matches: &ArgMatches, shape: &mut CommonArgs, purpose: Purpose) -> Result<Site, CommandError> {
    let mut hosts: Vec<String> = matches.get_many("host").into_iter().flatten().cloned().collect();
    let (peer, had_user) = (matches.get_one::<Endpoint>("peer-url"), shape.user.clone());
    split_user(&mut hosts, shape)?;
    if had_user.is_some() && had_user != shape.user {
        return Err(CommandError::usage("-u and --host name different users"));
    }

    let port = peer.map_or_default(|peer| format!("-{}", peer.address()));
    let name = format!("{}{port}", hosts[0]).replace([':', '[', ']', '%'], "-");
    let folder = folder().join(&name);
    let (inventory, unfinished) = (folder.join("inventory.yml"), folder.join("unfinished"));
    let earlier = std::fs::read_to_string(&unfinished).unwrap_or_default();
    let earlier: Vec<String> =
        earlier.lines().filter(|host| discovery::is_host_name(host)).map(str::to_owned).collect();
    let wanted = import::Wanted { hosts: &hosts, earlier: &earlier, peer, cluster: None, keys: None };
    let (mut found, keys) = import::examine(shape, wanted)?;
    found.adopted = true;

    let (present, mut removed) = (found.hosts(), Vec::new());
    for host in named_hosts(matches, purpose) {
        let is_in = |hosts: &[String]| hosts.iter().any(|known| known == host);
        match purpose {
            Purpose::Adds if is_in(&present) => found.make_voter(host),
            _ if is_in(&present) => {}
            Purpose::Removes if is_in(&earlier) => removed.push(host.to_owned()),
            _ => return Err(without_member(purpose, host, &present)),
        }
    }

    private_folder(&name)?;
    write(&inventory, &found.inventory_for(&selecting(&hosts, peer), &removed))?;
    shape.inventory = vec![inventory.display().to_string()];
    Ok(Site { hosts: [found.machines(), removed].concat(), unfinished, pki: folder.join("files/pki"), keys })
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
