//! Gives Patronis and vip-managers that Quorate did not install their members, their [`access`], and new addresses.
//!
//! **Invariant:** Patroni's settings are changed only after `patronictl` has worked with the new ones.
//!
//! Not here: where a setting goes ([`Editor`]), and the check of the restarts ([`edits`](super::edits)).

use super::Work;
use super::access::{self, CLOSE, Demand};
use quorate_host::clients::variables_file;
use quorate_observe::patroni::editor::{Edit, Editor, PROTOCOL, Settings};
use quorate_observe::patroni::host::Instance;
use quorate_observe::session::message;
use quorate_planner::Cure;
use quorate_planner::clients::configuration::File;
use quorate_planner::clients::{Api, Program, UnitState, departure, operations};
use quorate_run::task::TaskFailure;
use quorate_value::quote::shell;

impl Work<'_> {
    /// Gives the programs of a host the present members, and what else they lack. Returns them as they are then.
    pub(super) async fn update(
        &mut self,
        instance: &Instance,
        demand: Option<&Demand>,
    ) -> Result<Instance, TaskFailure> {
        let mut instance = instance.clone();
        if self.adopts {
            self.continue_edits(&instance).await?;
            let settings = self.settings(demand, &instance, File::Patroni).await?;
            instance = Box::pin(self.update_patroni(&instance, &settings)).await?;
        }
        let settings = self.settings(demand, &instance, File::VipManager).await?;
        Box::pin(self.update_vip_manager(&instance, &settings)).await
    }

    /// The list that a program gets; `None` if it keeps its own. With another protocol, it is written again.
    fn list_for(&self, program: Program<'_>, own: &[String], settings: &Settings) -> Option<Vec<String>> {
        let new = departure::endpoints(program, &self.store.known(), &self.endpoints);
        new.filter(|_| !self.endpoints.is_empty()).or_else(|| gets_tls(settings).then(|| own.to_vec()))
    }

    /// If only its list cannot be changed, it is enough that one of its members stays.
    async fn update_patroni(
        &mut self,
        instance: &Instance,
        settings: &Settings,
    ) -> Result<Instance, TaskFailure> {
        let (host, list) = (&instance.host, self.list_for(instance.program(), &instance.endpoints, settings));
        let list = list.filter(|_| instance.has_list || !is_only_access(settings));
        if list.is_none() && settings.is_empty() {
            return Ok(instance.clone());
        }

        let Some(edit) = instance.editor.with(list.as_deref(), settings) else {
            self.warnings.push(match (instance.api, list) {
                (Api::V2, _) => format!("Patroni on {host} keeps its settings, since it uses etcd's v2 API. Next: {}", Cure::MoveToEtcd3),
                (_, Some(list)) => format!(
                    "Patroni on {host} has its endpoints from a script or another place that cannot be edited: set them to {}",
                    list.join(", ")
                ),
                (_, None) => format!("Patroni on {host} has its settings for etcd from a script or another place that cannot be edited"),
            });
            return Ok(instance.clone());
        };

        let written = match operations::restartable(instance) {
            Err(refusal) if instance.runs() => Err(TaskFailure::action(refusal.to_string())),
            _ if self.call.check => Ok(()),
            _ => match instance.try_edits(&self.context, std::slice::from_ref(&edit)).await {
                Ok(()) => self
                    .write_edit(host, &instance.editor, &edit, settings)
                    .await
                    .map_err(TaskFailure::action),
                failed => failed,
            },
        };
        let stays = settings.is_empty() && instance.program().reaches(&self.store.known(), &self.endpoints);
        match written {
            Ok(()) => {
                let names = list.map(|_| "hosts").into_iter().chain(settings.iter().map(|it| it.0));
                let names = names.map(|name| format!("etcd3.{name}")).collect();
                self.edited(instance, (File::Patroni, &edit.path), names, settings).await
            }
            Err(failure) if !stays => Err(failure),
            Err(failure) => {
                self.warnings.push(message(&failure));
                Ok(instance.clone())
            }
        }
    }

    /// It restarts later, with those that the roles have set up.
    async fn update_vip_manager(
        &mut self,
        instance: &Instance,
        settings: &Settings,
    ) -> Result<Instance, TaskFailure> {
        let Some((vip, program)) = instance.vip.as_ref().zip(instance.vip_program()) else {
            return Ok(instance.clone());
        };
        let list = self.list_for(program, &vip.endpoints, settings).filter(|_| self.adopts || !vip.managed);
        let list = list.filter(|_| vip.has_list || !is_only_access(settings));
        if list.is_none() && settings.is_empty() {
            return Ok(instance.clone());
        }

        let scheme = if vip.has_tls || gets_tls(settings) { "https" } else { "http" };
        let urls: Vec<String> =
            list.as_ref().unwrap_or(&vip.endpoints).iter().map(|it| format!("{scheme}://{it}")).collect();
        let edit = instance.vip_editor.with(list.as_ref().map(|_| urls.as_slice()), settings);
        let written = match edit.filter(|_| if list.is_some() { vip.has_list } else { vip.has_access }) {
            None => Err("they are from a script or another place that cannot be edited".to_owned()),
            Some(_) if !self.is_in_charge(instance) => Err("its host is in the group pgsql".to_owned()),
            Some(edit) if self.call.check => Ok(edit.path),
            Some(edit) => self
                .write_edit(&instance.host, &instance.vip_editor, &edit, settings)
                .await
                .map(|()| edit.path),
        };
        let why = match written {
            Ok(path) => {
                let own = settings.iter().map(|it| it.0).filter(|name| *name != PROTOCOL);
                let names = list.map(|_| "dcs-endpoints").into_iter().chain(own).map(str::to_owned).collect();
                return self.edited(instance, (File::VipManager, &path), names, settings).await;
            }
            Err(why) => why,
        };

        let problem = format!(
            "{program} keeps its endpoints: {why}. Set its dcs-endpoints to {} (`systemctl cat {}` shows where), and \
                 restart it",
            urls.join(","),
            shell(&vip.unit)
        );
        let stays = settings.is_empty() && program.reaches(&self.store.known(), &self.endpoints);
        if !stays && self.request.is_required() {
            return Err(TaskFailure::action(problem));
        }
        self.warnings.push(problem);
        Ok(instance.clone())
    }

    /// A file that gets a password is closed to others first.
    async fn write_edit(
        &self,
        host: &str,
        editor: &Editor,
        edit: &Edit,
        settings: &Settings,
    ) -> Result<(), String> {
        if settings.iter().any(|it| it.0.ends_with("password")) && editor.paths().contains(&edit.path) {
            self.on(host).run(CLOSE, &[&editor.unit, &edit.path], "").await?;
        }
        self.on(host).edit(editor, edit).await
    }

    /// After `recover --new-addresses`: the settings in etcd may name hosts, too, as in `pg_hba`.
    pub(super) async fn move_addresses(&mut self, instance: &Instance) -> Result<(), TaskFailure> {
        let moved =
            if self.adopts { self.context.memory.take_addresses(&instance.prefix) } else { Vec::new() };
        let moved: Vec<(&str, &str)> = moved.iter().map(|(old, new)| (old.as_str(), new.as_str())).collect();
        if !moved.is_empty() && self.store.move_addresses(&instance.prefix, &moved).await? {
            self.changes.push(format!("set the new addresses in {}config", instance.prefix));
        }
        Ok(())
    }

    /// Records the edit of the settings with these names, and checks that they count.
    async fn edited(
        &mut self,
        instance: &Instance,
        (file, path): (File, &str),
        names: Vec<String>,
        settings: &Settings,
    ) -> Result<Instance, TaskFailure> {
        let (host, names) = (&instance.host, names.join(", "));
        self.changes.push(format!("set {names} in {path} on {host}"));
        if file == File::Patroni && path == variables_file(&instance.editor.unit) {
            self.announce(instance, &format!("new variables for etcd in {path} on {host}; scripts that run patronictl there need them, too"));
        }
        let now = instance.again(&self.context).await?;
        if self.call.check {
            self.rewritten.extend((file == File::Patroni).then(|| host.clone()));
            return Ok(now);
        }

        let program = if file == File::Patroni { Some(now.program()) } else { now.vip_program() };
        let has_list =
            if file == File::Patroni { instance.has_list } else { instance.vip.iter().any(|it| it.has_list) };
        let lacks_members =
            has_list && program.is_some_and(|it| self.list_for(it, &[], &Settings::new()).is_some());
        if !lacks_members && access::has_all(&now, file, settings) {
            self.edited.insert((host.clone(), path.to_owned()));
            return Ok(now);
        }

        self.on(host).put_back(path).await.map_err(TaskFailure::action)?;
        let unit = if file == File::Patroni { &instance.editor.unit } else { &instance.vip_editor.unit };
        Err(TaskFailure::action(format!(
            "{names} in {path} on {host} would have no effect, so that edit was taken back. Move the settings for etcd that \
             `systemctl cat {}` shows there into the program's file",
            shell(unit)
        )))
    }

    /// Starts the Patronis that have failed before Quorate changed their file, the leader first.
    pub(super) async fn start_corrected(&mut self, instances: &mut [Instance]) -> Result<(), TaskFailure> {
        let is_corrected = |it: &Instance| it.state == UnitState::Failed && it.is_edited && !it.knows_config;
        if !self.adopts || self.call.check || !instances.iter().any(is_corrected) {
            return Ok(());
        }

        let leader = self.store.read(&instances[0].prefix).await?.leader.map(|it| it.name);
        instances.sort_by_key(|it| leader.as_ref() != Some(&it.name));
        for instance in instances.iter_mut().filter(|it| is_corrected(it)) {
            instance.restart_patroni(&self.context).await?;
            self.changes
                .push(format!("started Patroni on {}: it had failed with its former file", instance.host));
            *instance = instance.again(&self.context).await?;
        }
        Ok(())
    }

    /// Whether a Patroni or its vip-manager has to get other endpoints, or to restart.
    pub(super) fn is_due(&self, instance: &Instance) -> bool {
        let known = self.store.known();
        let mut programs = instance.vip_program().into_iter().chain([instance.program()]);
        self.restart
            || instance.runs() && !instance.knows_config && self.writes_file_of(instance)
            || !self.endpoints.is_empty()
                && programs.any(|it| departure::endpoints(it, &known, &self.endpoints).is_some())
    }
}

/// Whether these settings are of use without a new list of members.
fn is_only_access(settings: &Settings) -> bool {
    !settings.is_empty() && !gets_tls(settings)
}

fn gets_tls(settings: &Settings) -> bool {
    settings.iter().any(|it| it.0 == PROTOCOL)
}
