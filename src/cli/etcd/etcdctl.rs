//! `quorate etcdctl`: runs etcdctl on the host of a member, with the certificates and endpoints configured there.
//!
//! In: options that select the inventory and the connection, mixed with the arguments for etcdctl. Out: the bytes that
//! etcdctl prints, as it prints them, and its exit status.
//!
//! **Invariants:** command lines on the host, which every user there can read, contain no password. Standard input is
//! read only if etcdctl reads it, so the command works in a `while read` loop. etcdctl ends with this process.

mod call;

use super::clusters;
use crate::cli::common::{self, CommonArgs, Project};
use crate::cli::error::CommandError;
use crate::cli::status;
use call::Call;
pub(super) use call::RUN;
use clap::Parser;
use quorate_connect::Channel;
use quorate_observe::context::cluster::{self, EtcdContext};
use quorate_observe::reach::{ClusterConnections, Fallback};
use quorate_report::display;
use std::collections::BTreeMap;
use std::io::{IsTerminal as _, Read as _};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// The exit status of a program that SIGPIPE has ended.
const BROKEN_PIPE: u8 = 141;
/// The largest piece of input or output, in bytes.
const PIECE: usize = 64 << 10;

/// Run etcdctl on the host of a member, with its certificates. Input, output and exit status are those of etcdctl.
#[derive(Debug, Parser)]
#[command(
    name = "quorate etcdctl",
    disable_version_flag = true,
    after_help = "etcdctl runs on the first host of the cluster whose member serves; -l chooses another host or cluster. File names in ARGS are those of that host. --user is the login for etcd, -u the one for the host.\n\nExamples:\n  quorate etcdctl member list\n  quorate etcdctl --host db1 member list\n  quorate etcdctl get --prefix /app/ -w json | jq .count\n  quorate etcdctl put /app/config <config.yml\n  quorate etcdctl watch --prefix /app/\n  quorate etcdctl -l 10.0.0.12 endpoint status"
)]
struct Args {
    /// Command and options for etcdctl; `quorate etcdctl help` lists them
    #[arg(value_name = "ARGS")]
    words: Vec<String>,
    #[command(flatten)]
    shape: CommonArgs,
}

/// Options of runs that this command does not have.
pub(super) const NOT_OWN: [&str; 14] = [
    "allow",
    "check",
    "diff",
    "forks",
    "verbose",
    "become_",
    "module_path",
    "flush_cache",
    "override_guard",
    "report",
    "events",
    "junit",
    "plain",
    "no_color",
];

pub(crate) fn command() -> clap::Command {
    let command = crate::cli::hide_options(<Args as clap::CommandFactory>::command(), &NOT_OWN);
    super::hosted::with_host_options(command.mut_arg("user", |arg| arg.long("remote-user").alias(None)))
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    let (mut own, words) = split(args);
    if words.first().is_none_or(|word| word == "--help" || word == "-h") {
        own.push("--help".into());
    }
    super::hosted::look(command(), &own, |own| {
        crate::cli::run(crate::cli::parsed_with(command(), own, &[]), |args: Args| {
            etcdctl(args.shape, &words)
        })
    })
}

/// Splits a command line into Quorate's options and the arguments for etcdctl. Behind etcdctl's command, `--limit` is
/// an option of etcdctl, and so is `-i` behind `txn` and `watch`.
fn split(args: &[String]) -> (Vec<String>, Vec<String>) {
    let command = command();
    let (mut own, mut words) = (Vec::new(), Vec::<String>::new());
    let mut rest = args.iter().cloned();
    while let Some(word) = rest.next() {
        if word == "--" {
            words.extend((!words.is_empty()).then_some(word));
            words.extend(rest);
            break;
        }
        let name = if word.starts_with("--") { word.split('=').next() } else { word.get(..2) };
        let name = name.unwrap_or_default();
        let is_theirs = words.last().is_some_and(|last| last == "--password")
            || matches!(
                (name, call::positional(&words).first()),
                ("--limit", Some(_)) | ("-i", Some(&"txn" | &"watch"))
            );
        let option =
            command.get_arguments().filter(|arg| !NOT_OWN.contains(&arg.get_id().as_str())).find(|arg| {
                let mut long = arg.get_long().into_iter().chain(arg.get_all_aliases().unwrap_or_default());
                long.any(|long| name.strip_prefix("--") == Some(long))
                    || arg.get_short().is_some_and(|short| name == format!("-{short}"))
            });
        match option.filter(|_| !is_theirs) {
            Some(option) => {
                let has_next = option.get_action().takes_values() && name == word;
                own.push(word);
                own.extend(has_next.then(|| rest.next()).flatten());
            }
            None => words.push(word),
        }
    }
    (own, words)
}

fn etcdctl(mut shape: CommonArgs, words: &[String]) -> Result<u8, CommandError> {
    let ask = |prompt: &str| {
        std::io::stdin().is_terminal().then(|| quorate_report::ask::password(prompt).ok()).flatten()
    };
    let call = Call::of(words, ask)?;
    shape.become_ = true;
    shape.subject = common::Subject::ClusterOfProject;
    let project = super::clusters::project(&shape)?;
    super::foreign::adapt(&project)?;
    let runtime = common::runtime()?;
    let code = runtime.block_on(async {
        let run = common::silent_run(&project);
        let done = async {
            let channel = start(&project, &clusters::context(&run), &call).await?;
            relay(channel, "etcdctl", call.input.as_deref(), call.reads_input()).await
        };
        let done = done.await;
        run.pool.close().await;
        done
    });
    runtime.shutdown_timeout(Duration::from_millis(200));
    code
}

/// Starts etcdctl on the first host that can be reached, if possible one whose member serves. Hosts of other clusters than the first host's are not tried.
async fn start(project: &Project, context: &EtcdContext, call: &Call) -> Result<Channel, CommandError> {
    let mut hosts: Vec<String> = {
        let inventory = project.shared.inventory();
        let selected = inventory.select_within("etcd", project.limit.as_ref()).hosts;
        selected.into_iter().map(|id| inventory.host_name(id).to_string()).collect()
    };
    let cluster_of = |host: &String| cluster::text(&context.scope(host), "etcd_cluster");
    let Some(cluster) = hosts.first().map(cluster_of) else {
        return Err(CommandError::start(common::without_inventory(project).unwrap_or_else(|| {
            "no host of the group `etcd` is selected; `quorate inventory --graph` shows the hosts that -l can choose"
                .into()
        })));
    };
    let all = hosts.len();
    hosts.retain(|host| cluster_of(host) == cluster);
    if hosts.len() < all {
        let name = cluster.unwrap_or_default();
        display::err(&format!("note: this is cluster {name}; -l HOST chooses another one of the inventory"));
    }
    Box::pin(serving_first(context, &mut hosts)).await;

    let mut reasons = Vec::new();
    for host in &hosts {
        let scope = context.scope(host);
        let (target, escalation) =
            quorate_run::target::resolve(&context.run, &scope, &scope, &context.step, None)
                .map_err(|error| CommandError::start(format!("{host}: {}", error.text)))?;
        let profile = quorate_observe::inventory::path(&scope, "/etc/profile.d/etcdctl.sh");
        let script =
            call.script(&profile, &Box::pin(found_settings(context, host)).await.unwrap_or_default());
        let error = match context.run.pool.pipe(&target, escalation.as_ref(), &script).await {
            Ok(channel) => return Ok(channel),
            Err(error) => error,
        };
        let help = error.help.as_ref().map_or_default(|help| format!("\n    {help}"));
        let reason = format!("{host}: {}{help}", error.message);
        if !error.is_unreachable() {
            return Err(CommandError::new(status::FAILED, reason));
        }
        reasons.push(reason);
    }
    Err(CommandError::new(
        status::UNREACHABLE,
        format!("no host can be reached:\n  {}", reasons.join("\n  ")),
    ))
}

/// Moves the hosts of healthy voters to the front. Another host may be purged, or not be set up yet.
async fn serving_first(context: &EtcdContext, hosts: &mut [String]) {
    let [first, _, ..] = &*hosts else { return };
    let Some(cluster) = cluster::Cluster::of(context, first) else { return };

    let seen = ClusterConnections::new(context, &cluster, None).or(Fallback::Hosts).observe().await;
    let serves = |host: &String| {
        seen.voters().any(|it| it.host.as_ref() == Some(host) && it.serves(cluster.policy.max_lag))
    };
    hosts.sort_by_key(|host| !serves(host));
}

/// etcdctl's variables for an imported member: its endpoint, the first certificate on its host, and a login.
async fn found_settings(context: &EtcdContext, host: &str) -> Option<BTreeMap<String, String>> {
    let imported =
        cluster::Cluster::of(context, host).filter(|_| cluster::flag(&context.scope(host), "etcd_keep"))?;
    let member = imported.spec.members.iter().find(|member| member.host == host)?;
    let ways = quorate_observe::backups::timer::credentials(context, member).await.ok()?;
    let mut variables = ways.into_iter().min_by_key(|way| !way.contains_key("ETCDCTL_USER"))?;
    if let Some(password) = variables.remove("ETCDCTL_PASSWORD") {
        variables.get_mut("ETCDCTL_USER")?.extend([":", &password]);
    }
    variables.insert("ETCDCTL_ENDPOINTS".to_owned(), member.client.to_string());
    Some(variables)
}

/// Connects this process's streams to those of the script, and returns its exit status. `input` replaces standard input.
pub(super) async fn relay(
    channel: Channel,
    program: &str,
    input: Option<&str>,
    reads_input: bool,
) -> Result<u8, CommandError> {
    let Channel { stdin, stdout, stderr, ending } = channel;
    let (sender, pieces) = tokio::sync::mpsc::channel(4);
    if let Some(input) = input {
        sender.send(Ok(input.as_bytes().to_vec())).await.ok();
    } else if reads_input {
        let sender = sender.clone();
        // a read of standard input cannot be cancelled, so it has a thread that ends with the process
        std::thread::spawn(move || {
            let mut buffer = vec![0; PIECE];
            loop {
                let piece = match std::io::stdin().read(&mut buffer) {
                    Ok(0) => return,
                    Err(error) if error.kind() == std::io::ErrorKind::Interrupted => continue,
                    read => read.map(|count| buffer[..count].to_vec()),
                };
                if sender.blocking_send(piece).is_err() {
                    return;
                }
            }
        });
    }
    drop(sender);
    let output = async {
        let copies = (tokio::spawn(copy(stdout, std::io::stdout())), copy(stderr, std::io::stderr()));
        let out = async { copies.0.await.map_err(std::io::Error::other)? };
        match tokio::try_join!(out, copies.1) {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(BROKEN_PIPE),
            Err(error) => {
                Err(CommandError::start(format!("cannot pass on the output of {program}: {error}")))
            }
            Ok(_) => ending.await.and_then(|code| u8::try_from(code).ok()).ok_or_else(|| {
                let why = format!("the connection broke while {program} ran, so its result is unknown");
                CommandError::new(status::UNREACHABLE, why)
            }),
        }
    };
    tokio::select! {
        done = output => done,
        error = feed(stdin, pieces) => Err(CommandError::start(format!("cannot read standard input: {error}"))),
    }
}

/// Sends the input as [`Call::script`] reads it, then keeps the stream open. Returns only if the input cannot be read:
/// then its end is not sent, so etcdctl does not store a part of it.
async fn feed(
    mut to: impl AsyncWrite + Unpin,
    mut pieces: tokio::sync::mpsc::Receiver<std::io::Result<Vec<u8>>>,
) -> std::io::Error {
    loop {
        let piece = match pieces.recv().await.transpose() {
            Ok(piece) => piece.unwrap_or_default(),
            Err(error) => return error,
        };
        let frame = [format!("{}\n", piece.len()).as_bytes(), &piece].concat();
        // if etcdctl has ended, its output and its exit status show why
        if to.write_all(&frame).await.is_err() || to.flush().await.is_err() || piece.is_empty() {
            return std::future::pending().await;
        }
    }
}

async fn copy(mut from: impl AsyncRead + Unpin, mut to: impl std::io::Write) -> std::io::Result<()> {
    let mut buffer = vec![0; PIECE];
    loop {
        match from.read(&mut buffer).await? {
            0 => return Ok(()),
            count => {
                tokio::task::block_in_place(|| to.write_all(&buffer[..count]).and_then(|()| to.flush()))?;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_options_are_found_at_any_position() {
        for (line, own, words) in [
            ("-i prod.yml get --prefix /a", "-i prod.yml", "get --prefix /a"),
            ("get k --inventory=p -lh2 -K", "--inventory=p -lh2 -K", "get k"),
            ("--limit h2 get --limit 3 k", "--limit h2", "get --limit 3 k"),
            ("-w json -u admin --user me:x get k", "-u admin", "-w json --user me:x get k"),
            ("-i p txn -i --vault-password-file f", "-i p --vault-password-file f", "txn -i"),
            ("put k -- -i", "", "put k -- -i"),
            ("get k --password -k", "", "get k --password -k"),
            ("-i p -- get k", "-i p", "get k"),
        ] {
            let split = split(&line.split(' ').map(str::to_owned).collect::<Vec<_>>());
            assert_eq!((split.0.join(" ").as_str(), split.1.join(" ").as_str()), (own, words), "{line}");
        }
    }
}
