//! Asks the hosts of a cluster what has happened there, and lets them note the runs that change it.
//!
//! Not here: the order and the meaning of the events (`quorate_doctor::timeline`).

use crate::clients::script;
use crate::context::cluster::EtcdContext;
use crate::discovery::Found;
use crate::discovery::host::PATIENCE;
use crate::patroni::host::Instance;
use crate::{inventory, lock, report};
use futures::future::join_all;
use quorate_doctor::timeline::{HostLog, Past, Promotion};
use quorate_host::events::{Program, Source, TAG, Wanted};
use quorate_host::{Question, Reading, Runtime};
use quorate_planner::clients::Clients;
use std::collections::BTreeMap;
use std::time::Duration;

/// The events of the last `period` on the hosts of these members and clients.
pub async fn collect(
    context: &EtcdContext,
    members: &[Found],
    (instances, clients): (&[Instance], &Clients),
    period: Duration,
) -> Past {
    let mut hosts = BTreeMap::<&str, Vec<Source>>::new();
    for Found { host, setup, .. } in members {
        let (runtime, name) = (setup.launcher.runtime, setup.launcher.name.clone());
        let source = Source { program: Program::Etcd, runtime, name, files: setup.log_files() };
        hosts.entry(&host.name).or_default().push(source);
    }
    let is_client =
        |it: &&Instance| clients.patronis.iter().any(|own| own.host == it.host && own.key() == it.key());
    for instance in instances.iter().filter(is_client) {
        let unit = |program, name: &str, files| Source {
            program,
            runtime: Runtime::Systemd,
            name: name.to_owned(),
            files,
        };
        let sources = hosts.entry(&instance.host).or_default();
        sources.push(unit(
            Program::Patroni,
            instance.unit_name(),
            Vec::from_iter(instance.traced.log.clone()),
        ));
        sources.extend(instance.vip.iter().map(|vip| unit(Program::VipManager, &vip.unit, Vec::new())));
    }

    let now = || jiff::Timestamp::now().as_duration().as_secs_f64();
    let ask = async |(host, sources): (&str, Vec<Source>)| {
        let (at, wanted) = (now(), Wanted { seconds: period.as_secs(), sources });
        let of_host = |it: &&Instance| it.host == host;
        let scope = instances.iter().filter(is_client).find(of_host).map(|it| it.scope().to_owned());
        // It has a finding of its own, and is not waited for again.
        let log = if context.run.pool.running(host).is_none() {
            Reading::unavailable("the host does not answer")
        } else {
            match report::ask(
                context,
                host,
                Question { events: Some(wanted), ..Question::default() },
                PATIENCE,
            )
            .await
            {
                Ok(report) => report.events.unwrap_or_else(Reading::unasked),
                Err(why) => Reading::unavailable(why.to_string()),
            }
        };
        HostLog { host: host.to_owned(), at, scope, log }
    };

    let began = now();
    let mut promotions = Vec::new();
    for (prefix, keys) in &clients.keys {
        let own = || clients.patronis.iter().filter(|it| it.prefix == *prefix);
        let Some(scope) = own().next().map(|it| it.scope().to_owned()) else { continue };
        promotions.extend(keys.promotions.iter().filter(|(age, _)| *age < period).map(|(age, name)| {
            Promotion {
                at: began - age.as_secs_f64(),
                scope: scope.clone(),
                host: own().find(|it| it.name == *name).map_or(name, |it| &it.host).clone(),
            }
        }));
    }
    Past {
        since: began - period.as_secs_f64(),
        offset: jiff::ZonedDateTime::now().offset().seconds(),
        logs: join_all(hosts.into_iter().map(ask)).await,
        promotions,
        is_partial: false,
    }
}

/// This run, as the journals of hosts name it. Of its command, only the names of the operation and of its tags are no secret.
fn run_name(context: &EtcdContext) -> String {
    let mut words = std::env::args_os()
        .map(|word| word.to_string_lossy().rsplit('/').next().unwrap_or_default().to_owned());
    let (program, rest): (_, Vec<String>) = (words.next().unwrap_or_default(), words.collect());
    let is_name = |word: &&String| word.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    let is_playbook = |word: &&String| word.ends_with(".yml") || word.ends_with(".yaml");
    let first = rest.first().filter(is_name).filter(|word| !word.starts_with('-'));
    let after_option = |at: usize| at > 0 && rest[at - 1].starts_with('-');
    let plain = rest.iter().enumerate().filter(|(at, _)| !after_option(*at)).map(|(_, word)| word);
    let playbook = plain.filter(is_name).find(is_playbook).filter(|it| first != Some(it));

    let mut command: Vec<&str> =
        [Some(&program), first, playbook].into_iter().flatten().map(String::as_str).collect();
    let tags = context.run.shared.options.run_tags.join(",");
    command.extend(["-t", &tags].into_iter().filter(|_| !["", "all"].contains(&tags.as_str())));
    format!("`{}` by {}", command.join(" "), lock::shown(&lock::identity()))
}

/// Whether runs are noted on a host.
pub fn has_journal(context: &EtcdContext, host: &str) -> bool {
    let runtime = inventory::runtime_of(context, host);
    runtime.has_host() && runtime != Runtime::Process
}

/// Writes a line about this run to the journals of these hosts, as far as it is logged in there. A failure changes nothing.
pub async fn note_run(context: &EtcdContext, hosts: &[String], lead: &str) {
    let line = format!("{lead}{}", run_name(context));
    let is_open = |host: &&String| has_journal(context, host) && context.run.pool.running(host).is_some();
    let write = |host| script::run(context, host, r#"logger -t "$1""#, &[TAG], &line);
    let all = join_all(hosts.iter().filter(is_open).map(|host| write(host)));
    let _written = tokio::time::timeout(lock::RELEASE_TIMEOUT, all).await;
}
