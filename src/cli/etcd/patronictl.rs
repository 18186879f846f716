//! `quorate patronictl`: runs patronictl beside a Patroni that works, with its file, its variables and its user.
//!
//! In: options that select the inventory and the connection, then the arguments for patronictl. Out: what patronictl
//! prints, and its exit status.
//!
//! **Invariant:** of several PostgreSQL clusters, none is chosen by chance.

use super::clusters;
use super::etcdctl::{NOT_OWN, RUN, relay};
use crate::cli::common::{self, CommonArgs, Project};
use crate::cli::error::CommandError;
use crate::cli::status;
use clap::Parser;
use quorate_connect::Channel;
use quorate_observe::clients;
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::facts::Patience;
use quorate_observe::patroni::host::Instance;
use quorate_planner::clients::Patroni;
use quorate_system::shlex::join;
use std::collections::BTreeSet;
use std::time::Duration;

/// The commands of patronictl that may ask a question, or read a file from standard input.
const READING: [&str; 8] =
    ["edit-config", "failover", "flush", "reinit", "reload", "remove", "restart", "switchover"];

/// Run patronictl on the host of a Patroni that works, with its file. Output and exit status are those of patronictl.
#[derive(Debug, Parser)]
#[command(
    name = "quorate patronictl",
    disable_version_flag = true,
    after_help = "Quorate's options come before the command of patronictl. If the inventory has several PostgreSQL clusters, name one in ARGS, or choose a host with -l. There is no terminal on the host, so edit-config needs -s, -p or --apply.\n\nExamples:\n  quorate patronictl list\n  quorate patronictl --host db1 list\n  quorate patronictl history pg-shop\n  quorate patronictl -i prod.yml switchover --force\n  quorate patronictl -l 10.0.0.21 edit-config --force -s ttl=40"
)]
struct Args {
    /// Command and options for patronictl; `quorate patronictl -- --help` lists them
    #[arg(value_name = "ARGS", required = true, trailing_var_arg = true)]
    words: Vec<String>,
    #[command(flatten)]
    shape: CommonArgs,
}

pub(crate) fn command() -> clap::Command {
    super::hosted::with_host_options(crate::cli::hide_options(
        <Args as clap::CommandFactory>::command(),
        &NOT_OWN,
    ))
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    crate::cli::run(crate::cli::parsed_read_only(command(), args), patronictl)
}

fn patronictl(Args { words, mut shape }: Args) -> Result<u8, CommandError> {
    shape.become_ = true;
    shape.subject = common::Subject::ClusterOfProject;
    let project = clusters::project(&shape)?;
    super::foreign::adapt(&project)?;
    let has = |word: &str| words.iter().any(|it| it == word);
    let reads_input = READING.iter().any(|it| has(it)) && (!has("--force") || has("-"));

    let runtime = common::runtime()?;
    let code = runtime.block_on(async {
        let run = common::silent_run(&project);
        let context = clusters::context(&run);
        let done =
            async { relay(start(&project, &context, &words).await?, "patronictl", None, reads_input).await };
        let done = Box::pin(done).await;
        run.pool.close().await;
        done
    });
    runtime.shutdown_timeout(Duration::from_millis(200));
    code
}

async fn start(project: &Project, context: &EtcdContext, words: &[String]) -> Result<Channel, CommandError> {
    let selected: Vec<String> = {
        let inventory = project.shared.inventory();
        let hosts = inventory.select_within("all", project.limit.as_ref()).hosts;
        hosts.into_iter().map(|id| inventory.host_name(id).to_string()).collect()
    };
    let mut instances: Vec<Instance> = Vec::new();
    for cluster in clients::clusters(context) {
        let inspected = clients::inspect(context, cluster.name(), &[], Patience::REPORT.host).await;
        instances.extend(inspected.instances().iter().filter(|it| selected.contains(&it.host)).cloned());
    }
    let instance = &instances[choose(&instances.iter().map(|it| &it.facts).collect::<Vec<_>>(), words)?];

    let failed = |why: &str| CommandError::new(status::FAILED, format!("{}: {why}", instance.host));
    let program = instance.command.as_ref().ok_or_else(|| failed("patronictl is not installed"))?;
    let scope = context.scope(&instance.host);
    let (target, escalation) =
        quorate_run::target::resolve(&context.run, &scope, &scope, &context.step, None)
            .map_err(|error| failed(&error.text))?;
    let script = format!("cd /\nset -- {program} {}\n{RUN}", join(words));
    context.run.pool.pipe(&target, escalation.as_ref(), &script).await.map_err(|error| failed(&error.message))
}

/// The index of the Patroni beside which these arguments run.
fn choose(all: &[&Patroni], words: &[String]) -> Result<usize, CommandError> {
    let is_named = |it: &Patroni| words.iter().any(|word| word == it.scope());
    let names_one = all.iter().any(|it| is_named(it));
    let meant = || all.iter().enumerate().filter(|(_, it)| !names_one || is_named(it));

    let clusters: BTreeSet<&str> = meant().map(|(_, it)| it.scope()).collect();
    if clusters.len() > 1 {
        let names = Vec::from_iter(clusters).join(", ");
        return Err(CommandError::usage(format!(
            "there are several PostgreSQL clusters ({names}): name one after the command, or choose a host with -l"
        )));
    }

    // patronictl needs only etcd, so it also works beside a Patroni that is stopped.
    let answering = meant().filter(|(_, it)| it.state != quorate_planner::clients::UnitState::Unreachable);
    match answering.min_by_key(|(_, it)| (it.obstacle.is_some(), it.is_stuck(), !it.runs())) {
        Some((at, _)) => Ok(at),
        None if all.is_empty() => Err(CommandError::start(
            "no Patroni was found on the selected hosts; `quorate status` shows the clients, and the hosts that do not answer",
        )),
        None => Err(CommandError::new(status::UNREACHABLE, "no host of this PostgreSQL cluster answers")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_planner::clients::UnitState::{Running, Stopped, Unreachable};

    #[test]
    fn working_instance_of_the_named_cluster_is_chosen() {
        let all = [("/pg/a/", Unreachable), ("/pg/a/", Stopped), ("/pg/a/", Running), ("/pg/b/", Running)]
            .map(|(prefix, state)| Patroni { prefix: prefix.into(), state, ..Patroni::default() });
        let chosen = |count: usize, word: &str| {
            choose(&all.iter().take(count).collect::<Vec<_>>(), &["pause".into(), word.into()]).ok()
        };
        assert_eq!([chosen(4, "a"), chosen(4, "b"), chosen(4, "--wait")], [Some(2), Some(3), None]);
        assert_eq!([chosen(3, "--wait"), chosen(2, "a"), chosen(1, "a")], [Some(2), Some(1), None]);
    }
}
