//! The request `pigsty`: lets a playbook of Pigsty write the files of members or of clients.
//!
//! In: the name of a line, and its hosts. Out: the command line that ran; in check mode, with its differences.
//!
//! **Invariant:** the playbook runs in a process of its own, as under `ansible-playbook`, so it sees no variable of our roles.
//!
//! Not here: the lines (`quorate_observe::pigsty`), and when they run (`roles/etcd/tasks/pigsty`).

mod playbook;

use futures::future::join_all;
use playbook::{Outcome, Playbook};
use quorate_observe::clients::{group, postgres_of_others};
use quorate_observe::context::cluster::{EtcdContext, flag, value};
use quorate_observe::patroni::host::{self, Instance};
use quorate_observe::patroni::keys;
use quorate_observe::pigsty::{Checkout, Line, expires_within};
use quorate_observe::session::EtcdSession;
use quorate_planner::certificates::distrusts;
use quorate_planner::clients::endpoints::pair;
use quorate_planner::clients::{UnitState, departure};
use quorate_planner::{Facts, Plan, Removal, Step};
use quorate_run::FailureCause;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict, str_of};
use std::collections::BTreeSet;

/// Refuses a plan that Pigsty's variables forbid, or that its playbooks could not finish.
pub(super) fn check(session: &EtcdSession<'_>, facts: &Facts, plan: &Plan) -> Result<(), TaskFailure> {
    let scope = session.call.scope;
    let Some(checkout) = Checkout::of(scope) else { return Ok(()) };
    let refuse = |why: String| Err(TaskFailure::action(why).because(FailureCause::Refused));

    let removes = plan.steps.iter().any(|step| {
        matches!(step, Step::RemoveMember { why: Removal::Requested | Removal::NotInInventory { .. }, .. })
    });
    if removes && checkout.generation.guards_removal && flag(scope, "etcd_safeguard") {
        return refuse(
            "in this version of Pigsty, etcd_safeguard forbids the removal of a member. Nothing was changed. To remove it \
             all the same: -e etcd_safeguard=false"
                .into(),
        );
    }
    if removes && flag(scope, "etcd_rm_pkg") {
        return refuse(
            "etcd_rm_pkg is on, but Quorate removes no package. Nothing was changed. To keep the package: -e \
             etcd_rm_pkg=false"
                .into(),
        );
    }
    if removes && value(scope, "etcd_rm_data").is_some() && !flag(scope, "etcd_rm_data") {
        return refuse(
            "etcd_rm_data is off, but Quorate renames the data directory of a member that it removes. Nothing was changed. \
             To allow that: -e etcd_rm_data=true"
                .into(),
        );
    }

    if !plan.steps.iter().any(|step| matches!(step, Step::Prepare(_))) {
        return Ok(());
    }
    let folder = checkout.folder.join("files/pki/ca");
    let ca = std::fs::read_to_string(folder.join("ca.crt")).unwrap_or_default();
    let mut with_data = facts.hosts.values().filter(|report| report.data.is_some());
    let is_strange = with_data.any(|report| distrusts(report.trusts.as_deref().unwrap_or_default(), &ca));
    if is_strange || !folder.join("ca.key").is_file() {
        return refuse(format!(
            "a new member needs a certificate, but {} does not have the cluster's CA with its key. Nothing was changed. \
             Copy ca.crt and ca.key there, from the checkout that created the cluster",
            folder.display()
        ));
    }
    Ok(())
}

/// Which files Pigsty writes.
#[derive(serde::Deserialize)]
pub(super) struct Files {
    line: Purpose,
    #[serde(default)]
    hosts: Vec<String>,
    /// Hosts that the files must not list as members.
    #[serde(default)]
    without: Vec<String>,
    /// A certificate that expires within so many days is issued again.
    #[serde(default)]
    renew_days: i64,
}

#[derive(serde::Deserialize)]
#[serde(rename_all = "snake_case")]
enum Purpose {
    Setup,
    Members,
    Admins,
    Certificate,
    Clients,
}

pub(super) async fn write_files(session: &mut EtcdSession<'_>, files: Files) -> Result<Dict, TaskFailure> {
    let checkout = Checkout::of(session.call.scope)
        .ok_or_else(|| TaskFailure::action("the request `pigsty` works only in a checkout of Pigsty"))?;
    let (lines, Files { line, hosts, without, renew_days }) = (checkout.generation, files);

    let mut writer =
        Writer { session, checkout, without, report: Vec::new(), preview: Vec::new(), warnings: Vec::new() };
    match line {
        Purpose::Setup => writer.install(lines.setup, &hosts).await?,
        Purpose::Members => writer.render(lines.members, &hosts).await?,
        Purpose::Admins => writer.update_admins(&hosts).await,
        Purpose::Certificate => writer.renew(&hosts, renew_days).await?,
        Purpose::Clients => writer.update_clients().await?,
    }

    let Writer { report, preview, warnings, .. } = writer;
    let list = |texts: &[String]| texts.iter().map(Value::from).collect::<Value>();
    session.call.run.summary.add(session.call.scope, &list(&report));

    let mut result = dict! {"changed" => !report.is_empty(), "warnings" => list(&warnings)};
    if session.call.check && !report.is_empty() {
        result.insert("diff", dict! {"prepared" => preview.join("\n") + "\n"});
    }
    Ok(result)
}

/// Runs lines, and collects what the user has to know.
struct Writer<'a, 'b> {
    session: &'a mut EtcdSession<'b>,
    checkout: Checkout,
    without: Vec<String>,
    /// The lines that change something.
    report: Vec<String>,
    /// The same, each followed by its differences.
    preview: Vec<String>,
    warnings: Vec<String>,
}

impl Writer<'_, '_> {
    fn playbook(&self, line: Line, hosts: &[String]) -> Playbook {
        Playbook {
            checkout: self.checkout.clone(),
            line,
            hosts: hosts.to_vec(),
            cluster: self.session.cluster.name().to_owned(),
            without: self.without.clone(),
        }
    }

    /// For a line whose tasks need the files of its earlier tasks, so that it cannot run in check mode.
    async fn install(&mut self, line: Line, hosts: &[String]) -> Result<(), TaskFailure> {
        if !self.session.call.check {
            return self.render(line, hosts).await;
        }
        self.record(&self.playbook(line, hosts), &[]);
        Ok(())
    }

    fn record(&mut self, playbook: &Playbook, differences: &[String]) {
        self.report.push(format!("Pigsty: {playbook}"));
        self.preview.push(playbook.to_string());
        self.preview.extend_from_slice(differences);
    }

    async fn run(&self, playbook: &Playbook, is_preview: bool) -> Result<Outcome, TaskFailure> {
        playbook.run(&EtcdContext::of(self.session.call), is_preview).await.map_err(|why| {
            TaskFailure::action(format!(
                "Pigsty's playbook has failed: {playbook}: {why}. Correct that, then run the same command again"
            ))
        })
    }

    async fn render(&mut self, line: Line, hosts: &[String]) -> Result<(), TaskFailure> {
        if hosts.is_empty() {
            return Ok(());
        }
        let playbook = self.playbook(line, hosts);
        let outcome = self.run(&playbook, self.session.call.check).await?;
        if outcome.has_changed {
            self.record(&playbook, &outcome.differences);
        }
        self.warnings
            .extend(outcome.ignored.iter().map(|why| format!("{playbook} ignores a failure of {why}")));
        Ok(())
    }

    /// On an admin host with a member, the line for members has written etcdctl's environment.
    async fn update_admins(&mut self, members: &[String]) {
        let (context, lines) = (EtcdContext::of(self.session.call), self.checkout.generation);
        let (admins, listed) = (group(&context, "infra"), group(&context, "etcd"));
        let without = self.without.clone();
        let mut others = admins.clone();
        others.retain(|host| !listed.contains(host) || without.contains(host));

        for (line, hosts) in
            [(lines.monitoring, members), (lines.patronictl, &admins), (lines.etcdctl, &others)]
        {
            if let Err(failure) = self.render(line, hosts).await {
                let why = failure.result.get("msg").map_or_default(str_of);
                self.warnings.push(format!("an admin host was not updated. {why}"));
            }
        }
    }

    /// Pigsty issues a certificate only if the controller has none.
    async fn renew(&mut self, hosts: &[String], days: i64) -> Result<(), TaskFailure> {
        let mut members = self.session.cluster.spec.members.clone();
        members.retain(|member| hosts.contains(&member.host));

        for member in members {
            let name = member.name.unwrap_or_default();
            let path = self.checkout.folder.join(format!("files/pki/etcd/{name}.crt"));
            let cannot = |error| TaskFailure::action(format!("cannot replace {}: {error}", path.display()));
            let old = std::fs::read(&path).unwrap_or_default();

            if !self.session.call.check && !old.is_empty() && expires_within(&old, days) {
                std::fs::remove_file(&path).map_err(cannot)?;
            }
            let issued = self.install(self.checkout.generation.certificate, &[member.host]).await;
            if !path.exists() && !old.is_empty() {
                std::fs::write(&path, &old).map_err(cannot)?;
            }
            issued?;
        }
        Ok(())
    }

    /// The line applies all edits of the inventory to a Patroni, so it runs only where the endpoints are wrong, and only
    /// if nothing else would change. Otherwise the next task edits the lists in place.
    async fn update_clients(&mut self) -> Result<(), TaskFailure> {
        let context = EtcdContext::of(self.session.call);
        let without = self.without.clone();
        let staying =
            self.session.cluster.spec.members.iter().filter(|member| !without.contains(&member.host));
        let wanted: Vec<String> = staying.map(|member| pair(&member.client.to_string())).collect();

        let differs = |endpoints: &[String]| BTreeSet::from_iter(endpoints) != BTreeSet::from_iter(&wanted);
        let before = patronis(&context, &postgres_of_others(&context)).await?;
        let mut hosts = Vec::new();
        for instance in &before {
            if differs(&instance.endpoints)
                || instance.vip.as_ref().is_some_and(|vip| differs(&vip.endpoints))
            {
                hosts.push(instance.host.clone());
            }
        }
        hosts.dedup();

        if hosts.is_empty() {
            return Ok(());
        }

        let playbook = self.playbook(self.checkout.generation.clients, &hosts);
        let preview = self.run(&playbook, true).await?;
        let present =
            before.iter().flat_map(|it| it.vip.iter().flat_map(|vip| &vip.endpoints).chain(&it.endpoints));
        let lists: Vec<&str> = present.chain(&wanted).map(String::as_str).chain(["dcs-endpoints"]).collect();
        let has_other_edits = preview.changes_lines_without(&lists);
        if has_other_edits {
            let note = format!(
                "Patroni and vip-manager on {} get only the new members, since {playbook} would apply other edits, too",
                hosts.join(", ")
            );
            self.report.push(note.clone());
            self.preview.push(note);
        }
        if self.session.call.check {
            if !has_other_edits {
                self.record(&playbook, &preview.differences);
            }
            self.preview
                .push("then Patroni and vip-manager restart there, while PostgreSQL keeps running".into());
        }
        if has_other_edits || self.session.call.check {
            return Ok(());
        }

        self.render(playbook.line, &hosts).await?;
        let after = patronis(&context, &hosts).await?;

        // Otherwise the next task would edit these files.
        let seen = self.session.reach.observe().await;
        let known = keys::known(&self.session.reach.spec, Some(&seen));
        for instance in &after {
            let mut programs = instance.vip_program().into_iter().chain([instance.program()]);
            if let Some(program) = programs.find(|it| departure::endpoints(*it, &known, &wanted).is_some()) {
                return Err(TaskFailure::action(format!(
                    "{program} does not have the endpoints {} after Pigsty's playbook has run. Let its template list the \
                     hosts of the group etcd, or set pg_vip_enabled for a vip-manager; then run the same command again",
                    wanted.join(", ")
                )));
            }
        }
        Ok(())
    }
}

/// The Patronis on those of these hosts that answer, and are not drained.
async fn patronis(context: &EtcdContext, hosts: &[String]) -> Result<Vec<Instance>, TaskFailure> {
    let answers = join_all(hosts.iter().map(|name| Instance::inspect(context, name))).await;

    let mut all = Vec::new();
    for (name, answer) in hosts.iter().zip(answers) {
        all.extend(answer.map_err(|error| host::cannot_inspect(name, &error))?);
    }
    all.retain(|it| it.state != UnitState::Unreachable && context.memory.drains.of(&it.host).is_none());
    Ok(all)
}
