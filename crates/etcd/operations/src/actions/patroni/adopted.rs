//! Changes the configuration of Patronis and vip-managers that Quorate did not install: their members, and Patroni's API.
//!
//! **Invariants.** Patroni's file is replaced only after `patronictl` has worked with the new one. In a move to `etcd3`, the keys
//! of the v2 API stay paused for good, and the primary moves first. So wherever the run ends, no replica is promoted.

use super::Work;
use quorate_looking::clients::script::ScriptError;
use quorate_looking::patroni::host::Instance;
use quorate_looking::patroni::keys;
use quorate_looking::patroni::pause::set_timers;
use quorate_looking::session::{PAUSE, message};
use quorate_planner::clients::{Api, Patroni, PauseOwner, configuration, departure, operations};
use quorate_run::task::TaskFailure;
use quorate_value::quote::shell;
use quorate_value::{Dict, FileId, from_json_str, str_of};
use std::time::Instant;

impl Work<'_> {
    /// Gives a Patroni the present members. If that fails, it is enough that one of its members stays.
    pub(super) async fn update_members(&mut self, instance: &Instance) -> Result<Instance, TaskFailure> {
        let (known, host) = (self.store.known(), &instance.host);
        let stays = instance.program().reaches(&known, &self.endpoints);
        let Some(mut list) = departure::endpoints(instance.program(), &known, &self.endpoints) else {
            return Ok(instance.clone());
        };
        if instance.has_urls {
            list = list.iter().map(|it| format!("https://{it}")).collect();
        }
        let Some(text) = configuration::with_hosts(&instance.text, &list).filter(|_| instance.has_list)
        else {
            self.warnings.push(format!(
                "Patroni on {host} does not have its endpoints from a list in its file that can be updated: set them to {}",
                list.join(", ")
            ));
            return Ok(instance.clone());
        };
        let written = match operations::restartable(instance) {
            Err(refusal) if instance.runs() => Err(TaskFailure::action(refusal.to_string())),
            _ if self.call.check => Ok(()),
            _ => instance.try_config(&self.context, &text, true).await,
        };
        match written {
            Ok(()) => self.changes.push(format!("set etcd3.hosts in {} on {host}", instance.config)),
            Err(failure) if !stays => return Err(failure),
            Err(failure) => self.warnings.push(message(&failure)),
        }
        instance.again(&self.context).await
    }

    /// Gives its vip-manager the present members. That restarts later, with those that the roles have set up.
    pub(super) async fn update_vip_manager(&mut self, instance: &Instance) -> Result<Instance, TaskFailure> {
        let (known, host) = (self.store.known(), &instance.host);
        let Some((vip, program)) = instance.vip.as_ref().zip(instance.vip_program()) else {
            return Ok(instance.clone());
        };
        let Some(list) =
            departure::endpoints(program, &known, &self.endpoints).filter(|_| self.adopts || !vip.managed)
        else {
            return Ok(instance.clone());
        };
        let scheme = if vip.has_tls { "https" } else { "http" };
        let urls: Vec<String> = list.iter().map(|it| format!("{scheme}://{it}")).collect();
        let written = match quorate_looking::patroni::vip::with_urls(&instance.vip_text, &urls)
            .filter(|_| vip.has_list)
        {
            None => Err("they are not from a list in its file that can be updated".to_owned()),
            Some(_) if !self.is_in_charge(instance) => Err("its host is in the group pgsql".to_owned()),
            Some(_) if self.call.check => Ok(()),
            Some(text) => {
                instance.write(&self.context, &vip.config, &text, "", true).await.map_err(|it| it.to_string())
            }
        };
        if let Err(why) = written {
            let problem = format!(
                "{program} keeps its endpoints: {why}. Set its dcs-endpoints to {} (`systemctl cat {}` shows where), and \
                 restart it",
                urls.join(","),
                shell(&vip.unit)
            );
            if !program.reaches(&known, &self.endpoints) && self.store.session.args.bool("required") {
                return Err(TaskFailure::action(problem));
            }
            self.warnings.push(problem);
            return Ok(instance.clone());
        }
        self.changes.push(format!("set dcs-endpoints in {} on {host}", vip.config));
        instance.again(&self.context).await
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

    /// `state: etcd3`.
    pub(super) async fn move_to_etcd3(&mut self, instances: &[Instance]) -> Result<(), TaskFailure> {
        let old: Vec<&Instance> = instances.iter().filter(|it| it.api == Api::V2).collect();
        if old.is_empty() && !instances.iter().any(|it| it.is_edited) {
            return Ok(());
        }
        let primary = self.check_move(instances, &old).await?;
        self.changes
            .extend(old.iter().map(|it| format!("rename `etcd` to `etcd3` in {} on {}", it.config, it.host)));
        if self.call.check {
            return Ok(());
        }
        if !old.is_empty() {
            self.pause_v2(&old, &instances[primary]).await?;
        }
        let mut order: Vec<&Instance> = instances.iter().collect();
        order.swap(0, primary);
        let moved = self.restart_with_etcd3(&order).await;
        let resumed = self.resume(instances).await;
        moved.and(resumed)
    }

    /// Checks everything before the first change, and returns the index of the primary.
    async fn check_move(&mut self, instances: &[Instance], old: &[&Instance]) -> Result<usize, TaskFailure> {
        let mut listed = Vec::new();
        if let Some(first) = old.first() {
            let printed =
                first.patronictl(&self.context, "list -f json").await.map_err(|it| failed(first, &it))?;
            let rows = from_json_str(&printed).ok().and_then(|rows| Some(rows.as_list()?.to_vec()));
            let rows = rows.ok_or_else(|| failed(first, &ScriptError::Failed("it prints no list".into())))?;
            listed.extend(rows.iter().filter_map(|row| row.get("Member").map(str_of)));
        }
        let keys = self.store.read(&instances[0].prefix).await?;
        let patronis: Vec<&Patroni> = instances.iter().map(|it| &it.facts).collect();
        let primary = operations::check_etcd3(&patronis, &listed, &keys);
        let primary = primary.map_err(|refusal| TaskFailure::action(refusal.to_string()))?;
        for instance in old {
            let text = renamed(instance)?;
            if !self.call.check {
                instance.try_config(&self.context, &text, false).await?;
            }
        }
        Ok(primary)
    }

    /// Pauses the cluster in the v2 API, and copies its settings with that pause to the v3 API.
    async fn pause_v2(&mut self, old: &[&Instance], primary: &Instance) -> Result<(), TaskFailure> {
        let first = old[0];
        let before = keys::settings(&self.show_config(first).await?).unwrap_or_default();
        let is_own = before.pause != Some(PauseOwner::Operator);
        if is_own {
            // Only here: on a replica, the timer would end the pause in the v2 API after the primary has left it.
            let own = std::slice::from_ref(primary);
            set_timers(&self.context, own, own, self.resume_after).await;
            self.set_v2_pause(first, true).await?;
        }
        let paused = self.wait_for_v2_pause(old, self.timeout + 2 * before.loop_wait).await;
        if primary.api == Api::V3 {
            return paused;
        }
        if paused.is_err() && is_own {
            self.set_v2_pause(first, false).await?;
        }
        paused?;
        let settings = self.show_config(first).await?;
        self.store.put_settings(&primary.prefix, settings).await
    }

    async fn set_v2_pause(&self, instance: &Instance, pause: bool) -> Result<(), TaskFailure> {
        let edited = instance.patronictl(&self.context, &keys::edit_pause(pause)).await;
        edited.map(drop).map_err(|error| failed(instance, &error))
    }

    async fn wait_for_v2_pause(
        &self,
        old: &[&Instance],
        limit: std::time::Duration,
    ) -> Result<(), TaskFailure> {
        let began = Instant::now();
        for instance in old {
            while instance.again(&self.context).await?.settings.is_none_or(|it| it.pause.is_none()) {
                if self.is_over(began, limit) {
                    return Err(super::pause::does_not_pause(instance));
                }
                tokio::time::sleep(PAUSE * 3).await;
            }
        }
        Ok(())
    }

    /// Moves one Patroni after another. Each has to work before the file of the next one is changed.
    async fn restart_with_etcd3(&mut self, order: &[&Instance]) -> Result<(), TaskFailure> {
        let mut moved: Vec<Instance> = Vec::new();
        for instance in order {
            if instance.api == Api::V2 {
                instance.try_config(&self.context, &renamed(instance)?, true).await?;
            }
            let now = instance.again(&self.context).await?;
            let mut outdated = vec![None; moved.len()];
            outdated.push((!now.knows_config).then_some("it has started with the v2 API"));
            moved.push(now);
            self.restart_patronis(&moved, outdated, true).await?;
        }
        Ok(())
    }

    async fn show_config(&self, instance: &Instance) -> Result<Dict, TaskFailure> {
        let printed =
            instance.patronictl(&self.context, "show-config").await.map_err(|it| failed(instance, &it))?;
        let parsed = quorate_yaml::parse(&printed, FileId::default()).ok();
        let settings = parsed.and_then(|it| it.root.to_value().as_dict().cloned());
        settings.ok_or_else(|| failed(instance, &ScriptError::Failed("it prints no settings".into())))
    }
}

fn renamed(instance: &Instance) -> Result<String, TaskFailure> {
    configuration::with_etcd3(&instance.text).ok_or_else(|| {
        TaskFailure::action(format!(
            "cannot rename the section `etcd` in {} on {}: write `etcd:` on a line of its own",
            instance.config, instance.host
        ))
    })
}

fn failed(instance: &Instance, error: &ScriptError) -> TaskFailure {
    TaskFailure::action(format!(
        "`patronictl -c {}` fails on {}: {error}",
        shell(&instance.config),
        instance.host
    ))
}
