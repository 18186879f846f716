//! Moves the Patronis of a cluster from etcd's v2 API to `etcd3`: `state: etcd3`.
//!
//! **Invariants.** The keys of the v2 API stay paused for as long as any Patroni may use `etcd3`, and the primary moves first.
//! So wherever the run ends, no replica is promoted.

use super::Work;
use futures::future::join_all;
use quorate_observe::clients::script::ScriptError;
use quorate_observe::patroni::editor::Edit;
use quorate_observe::patroni::host::Instance;
use quorate_observe::patroni::keys;
use quorate_observe::patroni::pause::{remove_timers, set_timers};
use quorate_observe::session::{PAUSE, message};
use quorate_planner::clients::operations::{self, Refusal};
use quorate_planner::clients::{Api, Obstacle, Patroni, PauseOwner};
use quorate_run::task::TaskFailure;
use quorate_value::quote::shell;
use quorate_value::{Dict, FileId, from_json_str, str_of};
use std::time::{Duration, Instant};

impl Work<'_> {
    pub(super) async fn move_to_etcd3(&mut self, instances: &[Instance]) -> Result<(), TaskFailure> {
        let old: Vec<&Instance> = instances.iter().filter(|it| it.api == Api::V2).collect();
        if old.is_empty() && !instances.iter().any(|it| it.is_edited) {
            return Ok(());
        }
        let is_gone = self.is_v2_gone(&old).await;
        let primary = self.check_move(instances, &old, is_gone).await?;
        for instance in &old {
            let named = |it: Edit| format!("rename `etcd` to `etcd3` in {} on {}", it.path, instance.host);
            self.changes.extend(renamed(instance)?.into_iter().map(named));
        }
        if self.call.check {
            return Ok(());
        }
        if is_gone {
            self.pause_without_v2(instances, &instances[primary]).await?;
        } else if !old.is_empty() {
            self.pause_v2(&old, &instances[primary]).await?;
        }
        let mut order: Vec<&Instance> = instances.iter().collect();
        order.swap(0, primary);
        self.edited.clear();
        let moved = self.restart_with_etcd3(&order).await;

        // A move that an earlier run has begun can only be finished: the pause in the v3 API may have ended since.
        if let Err(failure) = &moved
            && old.len() == instances.len()
            && !is_gone
            && !self.call.run.is_interrupted()
        {
            let end = match Box::pin(self.return_to_v2(&order)).await {
                Ok(()) => "All hosts use the v2 API again".to_owned(),
                Err(why) => format!("The rollback has failed: {}", message(&why)),
            };
            return Err(TaskFailure::action(format!("{}. {end}", message(failure))));
        }
        moved.and(self.resume(instances).await)?;
        for instance in instances {
            let paths = instance.again(&self.context).await?.editor.paths();
            let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
            self.on(&instance.host).drop_rollback(&paths).await.map_err(TaskFailure::action)?;
        }

        // a vip-manager that has found no key may have given up
        let (instances, history) =
            (self.inspect_again(instances.to_vec()).await?, self.store.history().await?);
        self.place_address(&instances, &history).await
    }

    /// Whether the members no longer serve the v2 API to any of these.
    async fn is_v2_gone(&self, old: &[&Instance]) -> bool {
        let answers = join_all(old.iter().map(|it| it.patronictl(&self.context, "list -f json"))).await;
        let is_missing = |why: &ScriptError| Obstacle::in_log(&why.to_string()) == Some(Obstacle::NoGateway);
        !old.is_empty() && answers.iter().all(|it| it.as_ref().is_err_and(is_missing))
    }

    /// Then no Patroni is promoted there. The v3 API gets the settings that the first one has last seen, with a pause.
    async fn pause_without_v2(
        &mut self,
        instances: &[Instance],
        first: &Instance,
    ) -> Result<(), TaskFailure> {
        self.warn("the move has no rollback, since the members no longer serve the v2 API".to_owned());
        if instances.iter().all(|it| it.api == Api::V2) {
            let settings = first.dynamic.clone().ok_or_else(|| {
                TaskFailure::action(format!(
                    "the data directory on {} lacks patroni.dynamic.json, which has the cluster's settings",
                    first.host
                ))
            })?;
            self.store.put_settings(&first.prefix, settings).await?;
        }
        self.pause(instances).await
    }

    /// Checks everything before the first change, and returns the index of the primary. If the v2 API `is_gone`, that may
    /// have stepped down. It then follows no other instance.
    async fn check_move(
        &mut self,
        instances: &[Instance],
        old: &[&Instance],
        is_gone: bool,
    ) -> Result<usize, TaskFailure> {
        let mut listed = Vec::new();
        if let Some(first) = old.first().filter(|_| !is_gone) {
            let printed =
                first.patronictl(&self.context, "list -f json").await.map_err(|it| failed(first, &it))?;
            let rows = from_json_str(&printed).ok().and_then(|rows| Some(rows.as_list()?.to_vec()));
            let rows = rows.ok_or_else(|| failed(first, &ScriptError::Failed("it prints no list".into())))?;
            listed.extend(rows.iter().filter_map(|row| row.get("Member").map(str_of)));
        }
        let keys = self.store.read(&instances[0].prefix).await?;
        let patronis: Vec<&Patroni> = instances.iter().map(|it| &it.facts).collect();
        let has_none = is_gone && keys.leader.is_none() && !instances.iter().any(|it| it.primary);
        let primary = match operations::check_etcd3(&patronis, &listed, &keys) {
            Err(Refusal::NoPrimary(_)) if has_none => Ok(instances
                .iter()
                .position(|it| it.database.seen().is_none_or(|view| !view.receives))
                .unwrap_or(0)),
            checked => checked,
        };
        let primary = primary.map_err(|refusal| TaskFailure::action(refusal.to_string()))?;
        for instance in old {
            let edits = renamed(instance)?;
            if !self.call.check {
                instance.try_edits(&self.context, &edits).await?;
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

    async fn wait_for_v2_pause(&self, old: &[&Instance], limit: Duration) -> Result<(), TaskFailure> {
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
                for edit in renamed(instance)? {
                    let files = self.on(&instance.host);
                    // what an earlier change has kept is no rollback for this one
                    files.drop_rollback(&[&edit.path]).await.map_err(TaskFailure::action)?;
                    files.edit(&instance.editor, &edit).await.map_err(TaskFailure::action)?;
                    self.edited.insert((instance.host.clone(), edit.path));
                }
            }
            let now = instance.again(&self.context).await?;
            let mut outdated = vec![None; moved.len()];
            outdated.push((!now.knows_config).then_some("it has started with the v2 API"));
            moved.push(now);
            self.restart_patronis(&moved, outdated, true).await?;
        }
        Ok(())
    }

    /// Takes the move back, on the primary last. Its timer then ends the pause in the v2 API, by the rule for all pauses.
    async fn return_to_v2(&mut self, order: &[&Instance]) -> Result<(), TaskFailure> {
        let (edited, primary) = (std::mem::take(&mut self.edited), order[0]);
        for instance in order.iter().rev().filter(|it| edited.iter().any(|(host, _)| *host == it.host)) {
            for (host, path) in edited.iter().filter(|(host, _)| *host == instance.host) {
                self.on(host).put_back(path).await.map_err(TaskFailure::action)?;
            }
            self.announce_restart(instance, "its edit was taken back");
            instance.restart_patroni(&self.context).await?;
        }

        self.guard.postgres.forget(self.store.session.cluster.name(), &primary.prefix);
        let all: Vec<Instance> = order.iter().map(|it| (*it).clone()).collect();
        remove_timers(&self.context, &all).await;
        set_timers(&self.context, &all[..1], &all, Duration::from_secs(1)).await;

        let (began, ttl) = (Instant::now(), primary.settings.unwrap_or_default().ttl);
        loop {
            let now = self.inspect_again(all.clone()).await?;
            let is_paused =
                |it: &Instance| it.settings.is_none_or(|it| it.pause == Some(PauseOwner::Quorate));
            let Some(late) =
                now.iter().zip(&all).find(|(now, was)| was.runs() && (!now.runs() || is_paused(now)))
            else {
                return Ok(());
            };
            if self.is_over(began, self.timeout + 2 * ttl) {
                return Err(TaskFailure::action(format!(
                    "Patroni on {} does not work yet, or is still paused. See `journalctl -u {}` there",
                    late.0.host,
                    shell(late.0.unit_name())
                )));
            }
            tokio::time::sleep(PAUSE * 3).await;
        }
    }

    async fn show_config(&self, instance: &Instance) -> Result<Dict, TaskFailure> {
        let printed =
            instance.patronictl(&self.context, "show-config").await.map_err(|it| failed(instance, &it))?;
        let parsed = quorate_yaml::parse(&printed, FileId::default()).ok();
        let settings = parsed.and_then(|it| it.root.to_value().as_dict().cloned());
        settings.ok_or_else(|| failed(instance, &ScriptError::Failed("it prints no settings".into())))
    }
}

fn renamed(instance: &Instance) -> Result<Vec<Edit>, TaskFailure> {
    instance.editor.with_etcd3().ok_or_else(|| {
        TaskFailure::action(format!(
            "Patroni on {} has its section `etcd` from a script or another place that cannot be edited. Move that section into \
             its file",
            instance.host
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
