//! `etcd_patroni`: makes running Patronis and vip-managers use an etcd cluster as it is now, and pauses PostgreSQL
//! clusters.
//!
//! In: hosts with Patroni. Out: what was restarted, and why.
//!
//! **Invariants:** PostgreSQL is never stopped. The primary's Patroni restarts only while its cluster is paused, or has no
//! settings in etcd yet. A pause by an operator is kept. Any other pause ends: here ([`pause`], `guard::watch`), in the next run, or by a timer
//! on the hosts. Every wait has a deadline.
//!
//! Not here: the processes on hosts ([`host`]), Patroni's keys ([`keys`]), changes to configurations that Quorate did not
//! write ([`adopted`]), and which Patroni restarts next (`quorate_planner::clients`). The steps of `pgsql.yml` are
//! [`examine`], [`roll`] and [`verify`]; its roles render the files.

mod access;
mod adopted;
mod away;
mod change;
mod copy;
mod dynamic;
mod edits;
mod etcd3;
mod examine;
mod files;
mod machine;
mod network;
mod parameters;
mod pause;
mod request;
mod restored;
mod roll;
pub(crate) mod rollback;
mod stages;
mod start;
mod verify;

pub(crate) use request::Request;

use crate::inputs::require;
use futures::future::join_all;
use quorate_guard::Guard;
use quorate_observe::context::cluster::{EtcdContext, text, value};
use quorate_observe::patroni::host::{self, Instance, Survey};
use quorate_observe::patroni::keys::Store;
use quorate_observe::session::{EtcdSession, PAUSE, message};
use quorate_observe::{EtcdCall, clients, drain};
use quorate_planner::clients::endpoints::pair;
use quorate_planner::clients::progress::{Progress, Verdict, needs_pause, next_restart};
use quorate_planner::clients::{Api, Clients, ClusterKeys, Seen, UnitState, auth, operations};
use quorate_planner::command::{REFRESH, STATUS};
use quorate_planner::known::PatroniFault;
use quorate_planner::risk::BROKEN_CLIENTS;
use quorate_run::task::TaskFailure;
use quorate_value::quote::shell;
use quorate_value::{Dict, Value, dict, str_of};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The time that vip-manager gets to move the address, after its start or a switchover.
const VIP_DELAY: Duration = Duration::from_secs(2);
/// How often a Patroni that has started, and does not work yet, is examined for a connection to a learner.
const LEARNER_CHECK: Duration = Duration::from_secs(4);

pub(super) async fn patroni(call: &EtcdCall<'_>, guard: &Guard) -> Result<Dict, TaskFailure> {
    let mut request = quorate_observe::context::request::read(&call.args, "state")?;
    if let Request::Configured { hosts, .. }
    | Request::Verified { hosts, .. }
    | Request::Reachable { hosts, .. } = &mut request
    {
        let drained = clients::group(&EtcdContext::of(call), drain::GROUP);
        hosts.retain(|host| !drained.contains(host));
    }

    let request = &request;
    match request {
        Request::Examined { hosts, on } => {
            require(call.scope, &["pg_dialled", "pg_name"])?;
            Box::pin(examine::examined(call, hosts, on)).await
        }
        Request::Verified { hosts, on, timeout, required } => {
            Box::pin(verify::verified(call, hosts.clone(), on, Duration::from_secs(*timeout), *required))
                .await
        }
        Request::Copied { timeout } => {
            Box::pin(copy::copied(call, guard, Duration::from_secs(*timeout))).await
        }
        Request::Explained { unit } => {
            let errors = verify::last_errors(&EtcdContext::of(call), call.host, unit).await;
            Ok(dict! {"changed" => false, "last_errors" => errors})
        }
        _ => Box::pin(with_cluster(call, guard, request)).await,
    }
}

/// The requests that need the etcd cluster.
async fn with_cluster(call: &EtcdCall<'_>, guard: &Guard, request: &Request) -> Result<Dict, TaskFailure> {
    let session = EtcdSession::open(call).await?;
    let needs_no_host = matches!(request, Request::Restored { snapshot, .. } if !snapshot.patroni.is_empty());
    if request.hosts().is_empty() && !needs_no_host {
        return Ok(dict! {"changed" => false, "changes" => Value::list(Vec::new())});
    }

    let seconds = |seconds: u64| Duration::from_secs(seconds.clamp(1, 86_400));
    let required = request.is_required();
    let mut work = Work {
        guard,
        call,
        request,
        context: EtcdContext::of(call),
        adopts: matches!(
            request,
            Request::Working { adopt: true, .. }
                | Request::Paused { adopt: true, .. }
                | Request::Etcd3 { .. }
        ),
        timeout: seconds(request.timeout()),
        resume_after: seconds(request.resume_after()),
        restart: matches!(
            request,
            Request::Working { restart: true, .. } | Request::Configured { restart: true, .. }
        ),
        endpoints: match request {
            Request::Working { uses, .. } => uses.iter().map(|it| pair(it)).collect(),
            _ => Vec::new(),
        },
        store: Store::new(session),
        armed: None,
        unread: None,
        changes: Vec::new(),
        restarted: Vec::new(),
        rewritten: Vec::new(),
        edited: BTreeSet::new(),
        broken: Vec::new(),
        warnings: Vec::new(),
    };

    match request {
        Request::Reachable { hosts, on } => {
            return Box::pin(examine::reachable(&work.store.session, hosts, on)).await;
        }
        Request::Configured { program, hosts, on, .. } => {
            require(call.scope, &program.inputs())?;
            return Box::pin(work.roll(*program, hosts, on)).await;
        }
        _ => {}
    }

    let mut found = work.find(request.hosts(), required).await?;
    if matches!(request, Request::Idle { .. }) {
        let known = work.store.known();
        let ours = found.iter().filter(|it| it.uses(&known, true) && !call.check);
        tokio::time::sleep(ours.map(host::Instance::repeats_with_login).max().unwrap_or_default()).await;
        return Ok(dict! {"changed" => false});
    }

    if matches!(request, Request::Paused { member: Some(_), .. }) && !found.is_empty() && !call.check {
        // otherwise the guard would wait during the pause
        tokio::time::sleep(guard.cooldown(work.store.session.cluster.name())).await;
    }

    // A cluster that does not answer matters only if a Patroni uses it.
    let failure = if found.is_empty() { None } else { work.store.connect().await.err() };
    found
        .retain(|it| it.api == Api::V3 || matches!(request, Request::Working { .. } | Request::Etcd3 { .. }));
    let mut clusters = work.clusters(found).await;
    if let Some(failure) = failure.filter(|_| !clusters.is_empty()) {
        let why = format!("cannot read Patroni's keys: {}", message(&failure));
        if call.check {
            return Ok(dict! {"changed" => false, "skipped" => true, "msg" => why});
        }
        let may_fail = matches!(request, Request::Paused { optional: true, .. } | Request::Resumed { .. });
        if required && !may_fail && clusters.values().flatten().any(|it| it.runs()) {
            return Err(TaskFailure::action(format!("{why}. `{STATUS}` shows what to do")));
        }
        work.warnings.push(why);
        clusters.clear();
    }

    if let Request::Restored { snapshot, .. } = request {
        Box::pin(work.fill_settings(&std::mem::take(&mut clusters), &snapshot.patroni)).await?;
    }
    let mut problems = Box::pin(work.bring_to(&clusters)).await;
    if !required {
        work.warnings.append(&mut problems);
    }
    work.result(&problems)
}

/// The state of one call. Its methods get the instances of one PostgreSQL cluster, at least one.
struct Work<'a> {
    guard: &'a Guard,
    call: &'a EtcdCall<'a>,
    request: &'a Request,
    context: EtcdContext,
    store: Store<'a>,
    /// Whether Patronis that `pgsql.yml` has not set up are changed and restarted, too.
    adopts: bool,
    timeout: Duration,
    resume_after: Duration,
    /// Whether all running clients restart.
    restart: bool,
    /// The members that clients have to use, as `host:port`; empty if any will do.
    endpoints: Vec<String>,
    /// When the timers that end the pause were set.
    armed: Option<Instant>,
    /// A host that was not read, and whose Patroni the inventory does not name.
    unread: Option<String>,
    changes: Vec<String>,
    /// For the line of a tag: each with `service` and `host`.
    restarted: Vec<Value>,
    /// In check mode, the hosts on which this call would have edited Patroni's settings.
    rewritten: Vec<String>,
    /// The files of others whose edit is not verified yet, for the present PostgreSQL cluster, each after its host.
    edited: BTreeSet<(String, String)>,
    /// The hosts whose programs were seen not to work.
    broken: Vec<String>,
    warnings: Vec<String>,
}

impl Work<'_> {
    /// The Patronis on these hosts.
    async fn find(&mut self, hosts: &[String], required: bool) -> Result<Vec<Instance>, TaskFailure> {
        let mut found = Vec::new();
        for (host, answer) in
            hosts.iter().zip(join_all(hosts.iter().map(|it| Survey::of(&self.context, it))).await)
        {
            let survey = match answer.map_err(|error| host::cannot_inspect(host, &error)) {
                Ok(survey) => survey,
                Err(failure) if required => return Err(failure),
                Err(failure) => {
                    self.warnings.push(message(&failure));
                    Survey::of_silent(&self.context, host)
                }
            };
            if self.context.memory.drains.of(host).is_some() && !matches!(self.request, Request::Etcd3 { .. })
            {
                found.extend(survey.instances.into_iter().filter(|it| !it.is_off()));
                continue;
            }
            if survey.unknown.iter().any(|it| matches!(it, Seen::Nothing)) {
                self.unread = Some(host.clone());
            }
            found.extend(survey.instances);
        }
        Ok(found)
    }

    /// Brings each PostgreSQL cluster to a state, also if an earlier one has failed. Returns what went wrong.
    async fn bring_to(&mut self, clusters: &BTreeMap<String, Vec<Instance>>) -> Vec<String> {
        let mut problems = Vec::new();
        for instances in clusters.values() {
            self.armed = None;
            if let Some(cure) = self.store.lacks_login(&instances[0].prefix).await {
                let only_checks = matches!(self.request, Request::Working { .. } | Request::Resumed { .. })
                    && !instances.iter().any(|it| self.is_due(it));
                let list = if only_checks { &mut self.warnings } else { &mut problems };
                list.push(format!(
                    "cannot read the keys of PostgreSQL cluster {}: {cure}",
                    instances[0].scope()
                ));
                continue;
            }

            let done = match self.request {
                Request::Paused { member, optional, .. } => {
                    Box::pin(self.hold(instances, member.as_deref(), *optional)).await
                }
                Request::Resumed { .. } => self.end_pause(instances).await,
                Request::LoggedIn { .. } => Box::pin(self.log_in(instances)).await,
                Request::Replica { .. } => Box::pin(self.hand_over(instances)).await,
                Request::Leaving { .. } => Box::pin(self.leave(instances)).await,
                Request::Returned { .. } => Box::pin(self.end_absence(instances)).await,
                Request::Etcd3 { .. } => Box::pin(self.move_to_etcd3(instances)).await,
                _ => Box::pin(self.follow(instances)).await,
            };
            problems.extend(done.err().as_ref().map(message));
        }
        problems
    }

    fn result(&self, problems: &[String]) -> Result<Dict, TaskFailure> {
        let list = |texts: &[String]| texts.iter().map(Value::from).collect::<Value>();
        let mut result = dict! {"changed" => !self.changes.is_empty(), "changes" => list(&self.changes)};
        if !self.restarted.is_empty() {
            result.insert("restarted", Value::list(self.restarted.clone()));
        }
        if !self.warnings.is_empty() {
            result.insert("warnings", list(&self.warnings));
        }
        if problems.is_empty() {
            return Ok(result);
        }

        let anyway = match self.request {
            Request::Replica { .. } | Request::Etcd3 { .. } => String::new(),
            _ => format!(". To continue although these clients do not work: {BROKEN_CLIENTS}"),
        };
        let mut failure =
            TaskFailure::action(format!("{}. Then run the same command again{anyway}", problems.join(". ")));
        failure.result.update(&result);
        Err(failure)
    }

    /// The Patronis that use this etcd cluster, by their prefix. Their endpoints show that, or else their keys.
    async fn clusters(&mut self, found: Vec<Instance>) -> BTreeMap<String, Vec<Instance>> {
        let (known, mut clusters) = (self.store.known(), BTreeMap::<String, Vec<Instance>>::new());
        // a snapshot of another cluster has the keys of that cluster's Patronis
        let listed = clients::hosts(&self.context, self.store.session.cluster.name());
        let postgres = clients::postgres_hosts(&self.context, self.store.session.cluster.name());
        for it in found {
            let may_have_key = listed.contains(&it.host) && self.store.seen().is_some();
            if it.uses(&known, !self.adopts || postgres.contains(&it.host))
                || may_have_key
                    && self
                        .store
                        .read(&it.prefix)
                        .await
                        .is_ok_and(|keys| it.has_key_in(&keys) || self.adopts && it.has_lost(&keys))
            {
                clusters.entry(it.prefix.clone()).or_default().push(it);
            }
        }
        clusters
    }

    /// `state: working`.
    async fn follow(&mut self, all: &[Instance]) -> Result<(), TaskFailure> {
        let (mut instances, demand) = (Vec::new(), Box::pin(self.demand(all)).await?);
        self.edited.clear();
        self.move_addresses(&all[0]).await?;
        for instance in all {
            let instance = Box::pin(self.update(instance, demand.as_ref())).await?;
            instances.push(instance);
        }
        Box::pin(self.start_corrected(&mut instances)).await?;
        instances.iter().try_for_each(|it| self.check_members(it))?;
        instances.retain(|it| it.api == Api::V3);
        if instances.is_empty() {
            return Ok(());
        }
        let (instances, history) = (instances.as_slice(), self.store.history().await?);
        let mut clients = self.clients(instances).await?;
        self.record_rows(&clients).await?;
        self.release_wal(&clients).await?;
        let keys = clients.keys.remove(&instances[0].prefix).unwrap_or_default();
        let outdated: Vec<_> = instances.iter().map(|it| self.outdated(it, &history, &keys)).collect();

        // the roles verify their own changes
        let reads_file =
            |it: &Instance| it.runs() && !it.managed && !it.knows_config && self.writes_file_of(it);
        let is_verified = !self.call.check && (instances.iter().any(reads_file) || !self.edited.is_empty());
        let before = if is_verified { Some(Box::pin(self.try_replication(instances)).await) } else { None };

        let mut restarted = self.restart_patronis(instances, outdated, true).await;
        if let (Ok(()), Some(before)) = (&restarted, &before) {
            restarted = Box::pin(self.check_replication(instances, before)).await;
        }
        if let Err(failure) = restarted {
            restarted = Err(self.take_edits_back(all, failure).await);
        }
        let resumed = self.resume(instances).await;
        restarted.and(resumed)?;
        self.check_wrappers(instances).await?;
        if let Err(failure) = self.place_address(instances, &history).await {
            return Err(self.take_edits_back(all, failure).await);
        }
        for (host, path) in &self.edited {
            self.on(host).drop_rollback(&[path]).await.map_err(TaskFailure::action)?;
        }
        for instance in instances.iter().filter(|_| demand.is_some()) {
            self.sweep(instance).await?;
        }
        if !self.call.check {
            let ours = instances.iter().filter(|it| self.is_in_charge(it));
            join_all(ours.map(|instance| instance.record(&self.context, &history))).await;
        }
        Ok(())
    }

    /// `state: logged_in`. The file is the host's own, so it sets only the password of the user that the inventory has
    /// for this host.
    async fn log_in(&mut self, instances: &[Instance]) -> Result<(), TaskFailure> {
        if !self.store.has_auth().await? {
            return Ok(());
        }
        for instance in instances {
            let (Some(user), Some(password)) = (&instance.user, &instance.password) else { continue };
            let wanted =
                text(&self.context.scope(&instance.host), "pg_etcd_user").filter(|it| !it.is_empty());
            let wanted = wanted.unwrap_or_else(|| "patroni".into());
            if !auth::may_set_password(user, &wanted, &self.store.member_names()) {
                self.warnings.push(format!(
                    "the password of Patroni on {} was not set in etcd, since its user is not the one in pg_etcd_user \
                     ({wanted}), or is not Patroni's alone",
                    instance.host
                ));
            } else if !self.call.check {
                self.store.set_password(user, password).await?;
            }
        }
        self.restart = true;
        self.follow(instances).await
    }

    /// These instances with their present keys.
    async fn clients(&mut self, instances: &[Instance]) -> Result<Clients, TaskFailure> {
        let prefix = &instances[0].prefix;
        Ok(Clients {
            patronis: instances.iter().map(|instance| instance.facts.clone()).collect(),
            keys: [(prefix.clone(), self.store.read(prefix).await?)].into(),
            ..Clients::default()
        })
    }

    /// Fails if a running Patroni knows only members that leave: a restart would not help.
    fn check_members(&mut self, instance: &Instance) -> Result<(), TaskFailure> {
        let (known, host, endpoints) = (self.store.known(), &instance.host, &instance.endpoints);
        if instance.state == UnitState::Failed {
            let unit = shell(instance.unit_name());
            self.warnings
                .push(format!("Patroni on {host} has failed, and was not started: see journalctl -u {unit}"));
        }
        let stays = self.endpoints.is_empty() || instance.reaches(&known, endpoints, &self.endpoints);
        // in check mode, the file was not written
        if stays || self.call.check || !instance.runs() || instance.reached(&known, endpoints).is_empty() {
            return Ok(());
        }
        Err(TaskFailure::action(format!(
            "Patroni on {host} knows only members that leave the cluster ({}). Set `hosts` in {} to {}, and restart \
             Patroni while its cluster is paused",
            endpoints.join(", "),
            instance.config,
            self.endpoints.join(", ")
        )))
    }

    /// Whether this call looks after a Patroni and its vip-manager.
    fn is_in_charge(&self, instance: &Instance) -> bool {
        instance.managed || self.adopts
    }

    /// Pigsty's playbooks leave no mark in the files that they write for Quorate.
    fn lets_pigsty_write(&self) -> bool {
        self.adopts && quorate_observe::pigsty::Checkout::is_used(&self.context)
    }

    fn writes_file_of(&self, instance: &Instance) -> bool {
        instance.managed || instance.is_edited || self.lets_pigsty_write()
    }

    fn may_restart(&self, instance: &Instance) -> bool {
        instance.managed || self.adopts && operations::restartable(instance).is_ok()
    }

    /// The corrections that a Patroni would get at its next start; `None` if this run has not asked its host.
    fn offered_corrections(&self, instance: &Instance) -> Option<Vec<String>> {
        let offered = value(&self.context.scope(&instance.host), "pg_corrections")?;
        Some(offered.as_list()?.iter().map(str_of).collect())
    }

    fn lacks_correction(&self, instance: &Instance, keys: &ClusterKeys) -> bool {
        let offered = self.offered_corrections(instance).unwrap_or_default();
        keys.members
            .get(&instance.name)
            .is_some_and(|key| offered.iter().any(|it| !key.corrections.contains(it)))
    }

    /// A Patroni may run without its wrapper, unless it could then overwrite the key of another primary.
    async fn check_wrappers(&mut self, instances: &[Instance]) -> Result<(), TaskFailure> {
        let keys = self.store.read(&instances[0].prefix).await?;
        let loses_rows = |it: &&Instance| {
            self.offered_corrections(it).is_some()
                && keys.members.len() > 1
                && keys
                    .members
                    .get(&it.name)
                    .is_some_and(|key| key.is_known_to_have(PatroniFault::RetakesLeader))
        };
        match instances.iter().filter(|it| !self.call.check && it.runs()).find(loses_rows) {
            Some(Instance { facts, .. }) => Err(TaskFailure::action(format!(
                "Patroni on {} is older than 3.0.3, and can lose confirmed rows, since its unit does not start \
                 /usr/local/lib/quorate/patroni. Delete the other ExecStart that `systemctl cat patroni` shows there, or \
                 upgrade Patroni",
                facts.host
            ))),
            None => Ok(()),
        }
    }

    /// Whether a plan would have given a Patroni other settings for etcd. It writes no file.
    fn would_reconnect(&self, instance: &Instance) -> bool {
        let by_role =
            matches!(self.request, Request::Working { rewritten, .. } if rewritten.contains(&instance.host));
        self.call.check && (by_role || self.rewritten.contains(&instance.host))
    }

    fn is_restore(&self) -> bool {
        text(self.call.scope, "etcd_restore").as_deref() == Some(self.store.session.cluster.name())
    }

    /// Why a Patroni has to restart even if it works now.
    fn outdated(&self, instance: &Instance, history: &str, keys: &ClusterKeys) -> Option<&'static str> {
        match () {
            () if !instance.runs() || !self.may_restart(instance) => None,
            () if self.restart => Some("its login or its view of etcd may be outdated"),
            () if !instance.knows_config && self.writes_file_of(instance)
                || self.would_reconnect(instance) =>
            {
                Some("it has started with other endpoints or another login")
            }
            () if instance.history.as_ref().is_some_and(|known| known != history)
                || self.call.check && self.is_restore() =>
            {
                Some("etcd was restored or rebuilt")
            }
            () if self.lacks_correction(instance, keys) => Some("it has started without its present wrapper"),
            () => None,
        }
    }

    /// Restarts the Patronis that are outdated or do not work, and waits until all work. With `all`, a Patroni must not run
    /// on an unreachable host.
    async fn restart_patronis(
        &mut self,
        instances: &[Instance],
        outdated: Vec<Option<&'static str>>,
        all: bool,
    ) -> Result<(), TaskFailure> {
        let is_watched = |it: &Instance| it.runs() || all && it.state == UnitState::Unreachable;
        let (watched, mut progress): (Vec<&Instance>, Vec<Progress>) = instances
            .iter()
            .zip(outdated)
            .filter(|(it, _)| is_watched(it))
            .map(|(it, why)| {
                (it, Progress::new(&it.name, it.primary, self.may_restart(it) && it.runs(), why))
            })
            .unzip();
        let (mut since, mut examined) = (Instant::now(), Instant::now());
        loop {
            let keys = self.store.read(&instances[0].prefix).await?;
            for it in &mut progress {
                it.observe(&keys);
            }
            if self.call.check {
                let mut due: Vec<usize> = (0..watched.len()).collect();
                due.sort_by_key(|at| watched[*at].primary);
                for (at, why) in due.into_iter().filter_map(|at| Some((at, progress[at].due()?))) {
                    if keys.pause().is_none() && needs_pause(&progress, at, &keys) {
                        self.announce(watched[at], "pause");
                    }
                    self.announce_restart(watched[at], why);
                    self.changes.push(format!("restart Patroni on {}: {why}", watched[at].host));
                }
                return Ok(());
            }
            if let Some((at, why)) = next_restart(&progress, &keys) {
                let instance = watched[at];
                instance.check_restart(&self.context).await?;
                let is_orphaned = instances.iter().any(|it| it.primary && !it.runs());
                if is_orphaned || needs_pause(&progress, at, &keys) {
                    self.pause(instances).await?;
                }
                let keys = self.store.read(&instance.prefix).await?;
                progress[at].observe(&keys);
                if !progress[at].is_urgent(&keys) && instance.primary {
                    // Patroni disarms its watchdog when it sees the pause
                    self.wait_for_pause(instances).await?;
                }
                self.announce_restart(instance, why);
                instance.restart_patroni(&self.context).await?;
                progress[at].restarted(&keys);
                self.changes.push(format!("restarted Patroni on {}: {why}", instance.host));
                self.restarted.push(dict! {"service" => "patroni", "host" => &instance.host}.into());
                (since, examined) = (Instant::now(), Instant::now());
                continue;
            }
            if examined.elapsed() > LEARNER_CHECK {
                for (instance, _) in watched.iter().zip(&progress).filter(|(_, now)| now.is_starting()) {
                    self.leave_learner(instance).await?;
                }
                examined = Instant::now();
            }
            if self.call.run.is_interrupted() && !progress.iter().all(Progress::is_settled) {
                return Err(TaskFailure::action(format!(
                    "interrupted before Patroni was checked; `{STATUS}` shows it"
                )));
            }
            let is_late = self.is_over(since, self.timeout + 2 * keys.loop_wait());
            let may_recover = !self.call.run.is_interrupted()
                && watched.iter().zip(&progress).any(|(instance, now)| instance.runs() && now.is_overdue());
            if is_late || progress.iter().all(Progress::is_settled) && !may_recover {
                return self.report(&watched, &progress);
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Restarts a Patroni that has chosen a learner. At its start, it takes any member of the member list, whatever its file
    /// has, and then stays with one that rejects each request.
    async fn leave_learner(&self, instance: &Instance) -> Result<(), TaskFailure> {
        let members = self.store.seen().into_iter().flat_map(|seen| &seen.members);
        let learners = members.filter(|member| member.role == quorate_cluster::MemberRole::Learner);
        let urls: Vec<String> =
            learners.flat_map(|member| &member.client_urls).map(|url| pair(url)).collect();
        if urls.is_empty() {
            return Ok(());
        }

        let now = instance.again(&self.context).await?;
        if now.reaches(&self.store.known(), &now.connections, &urls) {
            self.announce_restart(instance, "it has chosen a learner");
            instance.restart_patroni(&self.context).await?;
        }
        Ok(())
    }

    /// Fails for Patronis that do not work, or that run and cannot be updated.
    fn report(&mut self, instances: &[&Instance], progress: &[Progress]) -> Result<(), TaskFailure> {
        let mut problems = Vec::new();
        for (instance, progress) in instances.iter().zip(progress) {
            let host = &instance.host;
            self.broken.extend((progress.verdict != Verdict::Works).then(|| host.clone()));
            match (progress.verdict, instance.runs()) {
                (Verdict::Works, true) if progress.due().is_some() => {
                    problems.push(format!("Patroni on {host} was not restarted yet: see `patronictl list`"));
                }
                (Verdict::Works, true) => {}
                (Verdict::Works, false) => problems.push(format!(
                    "Patroni on {host} runs, but cannot be updated, since the host is unreachable. Make it reachable"
                )),
                (_, false) => self.warnings.push(format!(
                    "{host} is unreachable, so its Patroni was not updated. When the host is back, run {REFRESH}"
                )),
                (Verdict::Undecided(why) | Verdict::Broken(why), true) => problems.push(format!(
                    "Patroni on {host} does not work: {why}. Fix the cause that `journalctl -u patroni` shows there"
                )),
            }
        }
        if problems.is_empty() { Ok(()) } else { Err(TaskFailure::action(problems.join(". "))) }
    }

    /// Waits until the cluster has a primary, and exactly its host has the virtual IP. vip-manager reads the leader key
    /// once and then watches it from that revision, so it restarts if etcd has another history now.
    async fn place_address(&mut self, instances: &[Instance], history: &str) -> Result<(), TaskFailure> {
        let (began, prefix) = (Instant::now(), &instances[0].prefix);
        let is_restore = self.is_restore();
        let mut restarted: Vec<String> = Vec::new();
        let mut since = began;
        let mut instances = instances.to_vec();
        loop {
            let keys = self.store.read(prefix).await?;
            let leader = keys.leader.as_ref().map(|leader| leader.name.as_str());
            // without a running Patroni, or in an operator's pause, no primary is elected
            let elects = instances.iter().any(|it| it.runs()) && keys.pause().is_none();
            let mut problem = None;
            if leader.is_none() && elects && !self.call.check {
                problem = Some(format!(
                    "PostgreSQL cluster {prefix} has no primary. Fix the cause that `patronictl list` and `journalctl -u \
                     patroni` show on {}",
                    instances[0].host
                ));
                (since, instances) = (Instant::now(), self.inspect_again(instances).await?);
            } else {
                // the primary's last, so that two hosts never have the address
                instances.sort_by_key(|it| leader == Some(it.name.as_str()));
                for instance in &instances {
                    let Some(vip) =
                        instance.vip.as_ref().filter(|vip| vip.managed || self.is_in_charge(instance))
                    else {
                        continue;
                    };
                    let host = &instance.host;
                    let wrong = vip.fault(leader == Some(instance.name.as_str()));
                    // one that was just imported has no record yet
                    let is_behind =
                        instance.history.as_ref().map_or(vip.managed || is_restore, |it| it != history);
                    let why = match wrong {
                        _ if vip.state == UnitState::Stopped || restarted.contains(host) => None,
                        _ if !vip.knows_config && (instance.is_vip_edited || self.lets_pigsty_write()) => {
                            Some("it has started with other settings for etcd")
                        }
                        _ if self.request.gift() == Some(access::Gift::Ca)
                            && vip.credentials.are_unread() =>
                        {
                            Some("it has started with other certificates")
                        }
                        _ if (self.restart || is_behind) && !vip.endpoints.is_empty() => {
                            Some("it may watch revisions that etcd no longer has")
                        }
                        Some(fault) if self.call.check || since.elapsed() > VIP_DELAY => Some(fault),
                        _ => None,
                    };
                    if let Some(why) = why {
                        let done = if self.call.check { "restart" } else { "restarted" };
                        if !self.call.check {
                            instance.restart_vip_manager(&self.context, vip).await?;
                            self.restarted.push(dict! {"service" => "vip-manager", "host" => host}.into());
                        }
                        self.changes.push(format!("{done} vip-manager on {host}: {why}"));
                        restarted.push(host.clone());
                        since = Instant::now();
                    }
                    let astray = instance.astray_vip_manager(&self.store.known()).map(|it| it.to_string());
                    self.broken.retain(|it| it != host);
                    self.broken.extend((astray.is_some() || wrong.is_some()).then(|| host.clone()));
                    problem = problem.or(astray).or(wrong.map(|fault| {
                        format!(
                            "vip-manager on {host} does not work: {fault}. Start it, or fix the cause that `journalctl -u \
                             {}` shows there", shell(&vip.unit)
                        )
                    }));
                }
                // right after a restart, the address is still where the old process has left it
                if self.call.check
                    || problem.is_none() && (restarted.is_empty() || since.elapsed() > VIP_DELAY)
                {
                    return Ok(());
                }
                tokio::time::sleep(PAUSE).await;
                instances = self.inspect_again(instances).await?;
            }
            if let Some(problem) =
                problem.filter(|_| self.is_over(began, self.timeout + 2 * keys.loop_wait()))
            {
                return Err(TaskFailure::action(problem));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn inspect_again(&self, instances: Vec<Instance>) -> Result<Vec<Instance>, TaskFailure> {
        join_all(instances.iter().map(|it| it.again(&self.context))).await.into_iter().collect()
    }

    fn announce(&self, instance: &Instance, what: &str) {
        self.guard.postgres.announce(self.call, instance.scope(), what);
    }

    fn announce_restart(&self, instance: &Instance, why: &str) {
        self.announce(instance, &format!("restart of Patroni on {}, since {why}", instance.host));
    }

    /// Prints a warning at once, and not with the result.
    fn warn(&self, text: String) {
        self.call.run.emit(quorate_report::Event::Warning(text));
    }

    fn is_over(&self, began: Instant, limit: Duration) -> bool {
        began.elapsed() >= limit || self.call.run.is_interrupted()
    }
}
