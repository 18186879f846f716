//! Finds what [`roll`](super::roll) has to change on the hosts, and refuses what is sure to fail.
//!
//! In: the texts in the variables of the task, and the files on the hosts. Out: [`Change`]s, in their order.
//!
//! **Invariants.** No file in use is written. What does not work now is no state to roll back to, so it never keeps its cure out. What an
//! interrupted change has kept is dropped or tried before it is used.

use super::Work;
use super::files::{File, Text, Texts};
use super::machine::{Machine, Settings, runs};
use super::stages;
use super::verify::{self, Fault};
use futures::future::{join_all, try_join_all};
use quorate_host::clients::Activity;
use quorate_observe::context::cluster::{flag, text, value};
use quorate_observe::patroni::host::{Instance, cannot_inspect};
use quorate_observe::session::message;
use quorate_run::FailureCause;
use quorate_run::task::TaskFailure;
use quorate_value::{Value, str_of};
use zeroize::Zeroizing;

/// The settings that say which instance a Patroni is. With the former ones, it could start beside the cluster, or without
/// its data.
const IDENTITY: [&str; 5] = ["namespace", "scope", "name", "postgresql.data_dir", "postgresql.bin_dir"];

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Program {
    #[default]
    Patroni,
    VipManager,
}

impl Program {
    /// The variables that a task for it needs. Without its text, a file would be written with no check and no rollback.
    pub(super) fn inputs(self) -> Vec<&'static str> {
        let mut names: Vec<&str> = self.files().iter().map(|file| file.variable()).collect();
        if self == Self::Patroni {
            names.push("pg_etcd_managed");
        }
        names
    }

    fn files(self) -> &'static [File] {
        match self {
            Self::Patroni => &[File::Ca, File::Key, File::Certificate, File::Patroni],
            Self::VipManager => &[File::VipUnit, File::VipManager],
        }
    }
}

/// The change of one host. The three versions have the same files.
#[derive(Default)]
pub(super) struct Change {
    pub(super) host: String,
    /// The last files that were verified.
    pub(super) former: Texts,
    pub(super) present: Texts,
    pub(super) wanted: Texts,
    /// Patroni's settings for etcd, which it gets after the files above.
    pub(super) connection: Option<Connection>,
    /// The change starts its Patroni.
    pub(super) was_stopped: bool,
    /// Its vip-manager runs, or is meant to, and reads one of the files.
    pub(super) restarts_vip: bool,
    /// The files that an earlier run has written, and was killed before it had verified them.
    pub(super) left_over: Vec<File>,
}

/// Two versions of Patroni's file that differ only in the settings for etcd.
pub(super) struct Connection {
    pub(super) former: Text,
    pub(super) wanted: Text,
}

impl Change {
    pub(super) fn has_certificates(&self) -> bool {
        self.wanted.keys().any(|it| it.is_tls())
    }

    fn is_empty(&self) -> bool {
        self.wanted.is_empty() && self.connection.is_none() && self.left_over.is_empty()
    }

    /// The files that get another text, each with the former and the last one.
    pub(super) fn steps(&self) -> Vec<(File, Text, Text)> {
        let (mut former, mut wanted) = (self.former.clone(), self.wanted.clone());
        if let Some(connection) = &self.connection {
            let own = former.get(&File::Patroni).unwrap_or(&connection.former);
            former.insert(File::Patroni, File::Patroni.with_etcd_of(own, &connection.former));
            wanted.insert(File::Patroni, connection.wanted.clone());
        }
        former.into_iter().zip(wanted.into_values()).map(|((file, old), new)| (file, old, new)).collect()
    }
}

/// A configuration of Patroni that names the kept version of the certificates among these files.
fn with_kept(text: &str, files: &[File]) -> Text {
    let paths = files.iter().filter(|it| it.is_tls()).map(|it| it.path());
    paths.fold(Zeroizing::new(text.to_owned()), |text, path| {
        Zeroizing::new(text.replace(path, &format!("{path}.former")))
    })
}

impl Work<'_> {
    /// The changes of these hosts, replicas first. The role may simply write all other files.
    pub(super) async fn find_changes(
        &self,
        program: Program,
        own: &[Machine],
    ) -> Result<Vec<Change>, TaskFailure> {
        if program == Program::Patroni {
            own.iter().try_for_each(|it| self.check_protections(&it.host))?;
        }
        let mut changes = try_join_all(own.iter().map(|it| self.change(program, it))).await?;
        changes.retain(|it| !it.is_empty());

        // A replica that starts without a primary would take over.
        let has_primary = |host: &str| own.iter().any(|it| it.host == host && it.is_primary());
        let founds = |host: &str| text(&self.context.scope(host), "pg_role").as_deref() == Some("primary");
        if own.iter().any(Machine::is_primary) {
            changes.sort_by_key(|it| (has_primary(&it.host), !it.was_stopped));
        } else if changes.iter().any(|it| it.was_stopped && founds(&it.host)) {
            changes.sort_by_key(|it| !founds(&it.host));
        } else if !self.has_primary_elsewhere(&changes).await? {
            changes.retain(|it| !it.was_stopped);
        }

        if program == Program::Patroni && !self.call.check {
            Box::pin(self.try_etcd(own, &mut changes)).await?;
        }
        changes.retain(|it| !it.is_empty());
        Ok(changes)
    }

    /// Refuses a template of the project that cancels a protection.
    fn check_protections(&self, host: &str) -> Result<(), TaskFailure> {
        let scope = self.context.scope(host);
        let (Some(text), Some(found)) = (self.wanted(File::Patroni, host)?, value(&scope, "pg_found")) else {
            return Ok(());
        };
        let is_synchronous = self.request.hosts().len() > 1 && flag(&scope, "pg_synchronous");
        let lacking = stages::lacking(&Settings::of(&text), &found, is_synchronous);
        if lacking.is_empty() {
            return Ok(());
        }
        Err(TaskFailure::action(format!(
            "templates/patroni.yml.j2 lacks settings of the original, so Patroni's files were not changed. To compare them: \
             quorate doc --template patroni.yml.j2 | diff templates/patroni.yml.j2 -\n{}",
            lacking.join("\n")
        ))
        .because(FailureCause::Refused))
    }

    /// Whether a stopped Patroni would find a primary on a host outside of the play.
    async fn has_primary_elsewhere(&self, changes: &[Change]) -> Result<bool, TaskFailure> {
        if !changes.iter().any(|it| it.was_stopped) {
            return Ok(false);
        }
        let all = Machine::all(&self.context, self.request.hosts(), &[], &[]).await?;
        Ok(all.iter().any(Machine::is_primary))
    }

    async fn change(&self, program: Program, machine: &Machine) -> Result<Change, TaskFailure> {
        let host = &machine.host;
        let mut change = Change { host: host.clone(), ..Change::default() };
        let vip_manager = machine.vip_manager().map(|it| &it.service);
        let is_set_up =
            if program == Program::Patroni { machine.patroni().is_some() } else { vip_manager.is_some() };
        if !is_set_up {
            return Ok(change);
        }

        let is_vip_started = vip_manager.is_some_and(|it| it.activity != Activity::Stopped);
        change.was_stopped =
            program == Program::Patroni && !(machine.runs_patroni() && machine.runs_postgres());
        let mut kept = Box::pin(self.left_over(program, host)).await.map_err(TaskFailure::action)?;
        for &file in program.files() {
            let Some(wanted) = self.wanted(file, host)? else { continue };
            self.add_file(&mut change, file, wanted, kept.remove(&file), is_vip_started).await?;
        }

        change.restarts_vip = match program {
            Program::VipManager => is_vip_started,
            Program::Patroni => {
                change.has_certificates()
                    && vip_manager.is_some_and(runs)
                    && machine.vip_text().contains(File::Ca.path())
            }
        };
        if change.was_stopped && !self.may_start(machine, &change) {
            if flag(self.call.scope, "pg_launches") && machine.has_data() && !change.wanted.is_empty() {
                self.warn(format!(
                    "the new files of Patroni on {host} have no rollback, since it has failed with the present ones, or \
                     these are for another instance"
                ));
            }
            return Ok(Change::default());
        }
        Ok(change)
    }

    /// Adds a file to a change, unless the host has it, and that was verified.
    async fn add_file(
        &self,
        change: &mut Change,
        file: File,
        wanted: Text,
        kept: Option<Text>,
        is_vip_started: bool,
    ) -> Result<(), TaskFailure> {
        let host = &change.host;
        let present = self.on(host).read(file.path()).await.map_err(TaskFailure::action)?.unwrap_or_default();
        let former = kept.as_ref().unwrap_or(&present);
        change.left_over.extend(kept.as_ref().map(|_| file));

        // A reload must not give Patroni another login. A program that starts needs the present members.
        let own_part = file.with_etcd_of(&wanted, &present);
        let starts = match file {
            File::Patroni => change.was_stopped && !self.is_ahead(host, &wanted, &present),
            _ => self.restart && is_vip_started,
        };
        let is_due = !file.is_same(if starts { &wanted } else { &own_part }, &present);

        let mut is_unverified = kept.is_some();
        if file == File::Patroni && !change.was_stopped {
            let back = file.with_etcd_of(&wanted, former);
            if !file.is_same(&back, &wanted) {
                change.connection = Some(Connection { former: back, wanted: wanted.clone() });
            }
            // the settings for etcd are written only after all others are verified
            is_unverified &= file.is_same(&file.with_etcd_of(former, &present), former)
                || !file.is_same(&file.with_etcd_of(former, &present), &present);
        }
        if !is_due && !is_unverified {
            return Ok(());
        }

        change.former.insert(file, file.with_etcd_of(former, &present));
        change.wanted.insert(file, if file == File::Patroni && !starts { own_part } else { wanted });
        change.present.insert(file, present);
        Ok(())
    }

    /// Whether the run would start this Patroni anyway, and it could start with its former files, too.
    fn may_start(&self, machine: &Machine, change: &Change) -> bool {
        let service = machine.patroni().and_then(|it| it.service.as_ref());
        let has_worked =
            service.is_some_and(|it| it.activity == Activity::Stopped) || !change.left_over.is_empty();
        let identity = |texts: &Texts| {
            let settings = Settings::of(texts.get(&File::Patroni).map_or("", |text| text));
            IDENTITY.map(|name| settings.text(name))
        };

        let found = value(&self.context.scope(&machine.host), "pg_found").unwrap_or_default();
        flag(self.call.scope, "pg_launches")
            && found.get("starts_any_time").is_some_and(Value::is_truthy)
            && has_worked
            && machine.has_data()
            && identity(&change.former) == identity(&change.wanted)
    }

    /// The role gives etcd a new password only after all Patronis have it.
    fn is_ahead(&self, host: &str, wanted: &str, present: &str) -> bool {
        let password = |text: &str| Zeroizing::new(Settings::of(text).text("etcd3.password"));
        flag(&self.context.scope(host), "pg_etcd_managed") && password(wanted) != password(present)
    }

    /// The text that the task has for a file of a host.
    pub(super) fn wanted(&self, file: File, host: &str) -> Result<Option<Text>, TaskFailure> {
        let path = file.path();
        let value = quorate_vars::specified::read(&self.context.scope(host), file.variable())
            .map_err(|error| TaskFailure::action(format!("cannot render {path} for {host}: {error}")))?;
        let Some(value) = value.filter(|it| !it.is_null()) else { return Ok(None) };
        let text = Zeroizing::new(str_of(&value));

        // a plan issues no certificate
        if file.is_tls() && text.is_empty() {
            return Ok(None);
        }
        // the parser's message could have a password
        if file.is_yaml() && !Settings::of(&text).is_valid() {
            return Err(TaskFailure::action(format!(
                "{path} for {host} would not be valid YAML, and was not changed. Correct its template in the project"
            ))
            .because(FailureCause::Refused));
        }
        Ok(Some(text))
    }

    /// The rollback that an interrupted change has left on a host. What is no longer valid is dropped.
    async fn left_over(&self, program: Program, host: &str) -> Result<Texts, String> {
        let (mut valid, mut outdated) = (Texts::new(), Vec::new());
        for &file in program.files() {
            let Some(kept) = self.on(host).kept(file.path()).await? else { continue };
            match kept.rollback(file) {
                Some(former) => drop(valid.insert(file, former)),
                None => outdated.push(file),
            }
        }

        // A key, its certificate and the CA work only together, and only as long as etcd accepts them.
        let certificates: Vec<File> = valid.keys().copied().filter(|it| it.is_tls()).collect();
        if !certificates.is_empty()
            && (outdated.iter().any(|it| it.is_tls()) || self.are_retired(host, &certificates).await)
        {
            valid.retain(|file, _| !file.is_tls());
            outdated.extend(certificates);
        }

        if !outdated.is_empty() && !self.call.check {
            self.on(host).drop_rollback(&outdated.into_iter().map(File::path).collect::<Vec<_>>()).await?;
        }
        Ok(valid)
    }

    /// Whether Patroni can read its keys with the present version of these files, and not with the kept one.
    async fn are_retired(&self, host: &str, files: &[File]) -> bool {
        let Ok(instance) = self.instance(host).await else { return false };
        let works = async |text: &str| instance.try_config(&self.context, text).await.is_ok();
        !self.call.check && !works(&with_kept(&instance.text, files)).await && works(&instance.text).await
    }

    /// The Patroni that `pgsql.yml` has set up on a host.
    pub(super) async fn instance(&self, host: &str) -> Result<Instance, TaskFailure> {
        let found =
            Instance::inspect(&self.context, host).await.map_err(|error| cannot_inspect(host, &error))?;
        let own = found.into_iter().find(|it| it.managed);
        own.ok_or_else(|| TaskFailure::action(format!("{host} has no Patroni with settings for etcd")))
    }

    /// Leaves certificates and settings for etcd to the role, unless all Patronis can read their keys with the former ones.
    async fn try_etcd(&self, own: &[Machine], changes: &mut [Change]) -> Result<(), TaskFailure> {
        let running = own.iter().filter(|it| it.runs_patroni());
        let has_certificates = changes.iter().any(Change::has_certificates);
        if !has_certificates {
            try_join_all(running.map(|it| self.check_etcd_part(it))).await?;
        }

        let has_way_back = async |change: &Change| {
            if change.connection.is_none() && !change.has_certificates() {
                return true;
            }
            let Ok(instance) = self.instance(&change.host).await else { return false };
            let former = change.connection.as_ref().map_or(&instance.text, |it| &it.former);
            instance.try_config(&self.context, &with_kept(former, &change.left_over)).await.is_ok()
        };
        let tried = join_all(changes.iter().map(has_way_back)).await;
        let without = changes.iter().zip(tried).find(|(_, works)| !works);
        if let Some((change, _)) = without {
            self.warn(format!(
                "Patroni's new certificates and settings for etcd have no rollback, since `patronictl list` fails on {} \
                 with the former ones",
                change.host
            ));
        }
        let works = without.is_none();

        // password.yml and lost_login.yml have the steps for these two
        let needs_role = |change: &Change| {
            change.connection.as_ref().is_some_and(|Connection { former, wanted }| {
                let has_login = |text: &str| !Settings::of(text).text("etcd3.username").is_empty();
                self.is_ahead(&change.host, wanted, former) || has_login(former) && !has_login(wanted)
            })
        };
        let reconnects = works && self.request.is_required() && !changes.iter().any(needs_role);

        for change in changes {
            if !reconnects {
                change.connection = None;
            }
            if !works {
                change.restarts_vip = false;
                for texts in [&mut change.former, &mut change.present, &mut change.wanted] {
                    texts.retain(|file, _| !file.is_tls());
                }
            }
        }
        Ok(())
    }

    /// Refuses settings for etcd with which a running Patroni could not read its keys, while it can with the present ones.
    async fn check_etcd_part(&self, machine: &Machine) -> Result<(), TaskFailure> {
        let (host, present) = (&machine.host, machine.patroni_text());
        let Some(wanted) = self.wanted(File::Patroni, host)? else { return Ok(()) };
        let is_same = Settings::of(&wanted).text("etcd3") == Settings::of(present).text("etcd3");
        if is_same || self.is_ahead(host, &wanted, present) {
            return Ok(());
        }

        let instance = self.instance(host).await?;
        let Err(failure) = instance.try_config(&self.context, &wanted).await else { return Ok(()) };
        if instance.patronictl(&self.context, "list -f json").await.is_err() {
            return Ok(());
        }
        Err(TaskFailure::action(format!(
            "{}. Correct pg_etcd_cluster, pg_etcd_user or pg_etcd_password, or let the host reach the members",
            message(&failure)
        ))
        .because(FailureCause::Refused))
    }

    /// Refuses passwords that PostgreSQL does not have.
    pub(super) async fn check_passwords(
        &self,
        machines: &[Machine],
        changes: &[Change],
        before: &[Fault],
    ) -> Result<(), TaskFailure> {
        let logins = |text: &str| Zeroizing::new(Settings::of(text).text("postgresql.authentication"));
        let mut foreseen = machines.to_vec();
        let mut has_new = false;
        for machine in &mut foreseen {
            let change = changes.iter().find(|it| it.host == machine.host);
            let Some(wanted) = change.and_then(|it| it.wanted.get(&File::Patroni)) else { continue };
            if logins(wanted) != logins(machine.patroni_text())
                && let Some(patroni) = machine.report.patronis.iter_mut().find(|it| it.is_ours)
            {
                (patroni.texts, has_new) = (vec![(**wanted).clone().into()], true);
            }
        }
        if !has_new {
            return Ok(());
        }

        let faults = verify::try_all(&self.context, &foreseen).await.faults;
        let Some(fault) = faults.iter().find(|it| it.is_password() && !it.is_among(before)) else {
            return Ok(());
        };
        Err(TaskFailure::action(format!(
            "with the new password, {fault}. Patroni's files were not changed. Patroni does not change passwords: set the \
             new one first, in psql on the primary with \\password USER, and then run the same command again"
        ))
        .because(FailureCause::Refused))
    }
}
