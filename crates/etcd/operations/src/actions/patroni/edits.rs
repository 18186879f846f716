//! Checks the restarts after an edit of [`adopted`](super::adopted), and takes the edit back if they fail.
//!
//! **Invariant:** only edits that were never verified are taken back, and only if `patronictl` still works with the former files.

use super::Work;
use super::machine::Machine;
use super::verify::{self, Check, Fault, INTERVAL};
use quorate_host::clients::variables_file;
use quorate_observe::patroni::editor::{Edit, Editor};
use quorate_observe::patroni::host::Instance;
use quorate_observe::session::message;
use quorate_run::task::TaskFailure;
use std::time::Instant;

impl Work<'_> {
    /// Takes over the edits that an interrupted run has not verified. A file that was written since has no rollback.
    pub(super) async fn continue_edits(&mut self, instance: &Instance) -> Result<(), TaskFailure> {
        if self.call.check {
            return Ok(());
        }

        let own = instance.is_edited.then_some(&instance.editor);
        let editors = own.into_iter().chain(instance.is_vip_edited.then_some(&instance.vip_editor));
        let host = &instance.host;
        for path in &editors.flat_map(Editor::paths).collect::<Vec<_>>() {
            match self.on(host).kept(path).await.map_err(TaskFailure::action)? {
                Some(kept) if kept.tried.as_ref() == Some(&kept.present) => {
                    self.edited.insert((host.clone(), path.clone()));
                }
                Some(_) => {
                    self.on(host).drop_rollback(&[path]).await.map_err(TaskFailure::action)?;
                }
                None => {}
            }
        }
        Ok(())
    }

    /// What does not work in PostgreSQL, by the trials of `pgsql.yml` with the files of these Patronis.
    pub(super) async fn try_replication(&self, instances: &[Instance]) -> Vec<Fault> {
        let hosts: Vec<String> = instances.iter().filter(|it| it.runs()).map(|it| it.host.clone()).collect();
        let mut machines = Machine::all(&self.context, &hosts, &[], &[]).await.unwrap_or_default();
        for Machine { host, report, .. } in &mut machines {
            report.vip_managers.clear();
            for patroni in &mut report.patronis {
                patroni.is_ours = instances.iter().any(|it| it.host == *host && it.config == patroni.config);
            }
        }

        let mut faults = verify::try_all(&self.context, &machines).await.faults;
        faults.retain(|it| {
            matches!(it.check, Check::Postgres | Check::Files | Check::Replication(_) | Check::Stream)
        });
        let unread = hosts.iter().filter(|host| machines.iter().all(|it| it.host != **host));
        faults.extend(unread.map(|host| Fault::new(host, Check::Report, "its host does not answer")));
        faults
    }

    /// Waits until all works that did `before` the restarts.
    pub(super) async fn check_replication(
        &mut self,
        instances: &[Instance],
        before: &[Fault],
    ) -> Result<(), TaskFailure> {
        let was_down = |host: &String| Fault::new(host, Check::Postgres, "").is_among(before);
        let began = Instant::now();
        loop {
            let mut faults = self.try_replication(instances).await;
            faults.retain(|it| {
                let needs_stopped_one = matches!(&it.check, Check::Replication(to) if was_down(to));
                it.check == Check::Report || !it.is_among(before) && !was_down(&it.host) && !needs_stopped_one
            });
            if faults.is_empty() {
                return Ok(());
            }
            if faults.iter().any(Fault::is_final) || self.is_over(began, self.timeout) {
                self.broken
                    .extend(faults.iter().filter(|it| it.check != Check::Report).map(|it| it.host.clone()));
                let faults = verify::explain(&self.context, &faults).await;
                return Err(TaskFailure::action(format!("since Patroni has restarted, {faults}")));
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// If a host does not work with its edited files, gives all hosts their former ones. `before` are the Patronis as they
    /// were found. Returns the failure with what became of the edit.
    pub(super) async fn take_edits_back(&mut self, before: &[Instance], failure: TaskFailure) -> TaskFailure {
        let has_restarted = |host: &String| {
            self.restarted.iter().any(|it| it.get("host").and_then(|it| it.as_str()) == Some(host))
        };
        let is_to_blame = |(host, _): &(String, String)| self.broken.contains(host) && has_restarted(host);
        let mut has_harmed = self.edited.iter().any(is_to_blame);
        for earlier in
            before.iter().filter(|it| it.runs() && self.edited.iter().any(|(host, _)| *host == it.host))
        {
            has_harmed |= earlier.again(&self.context).await.is_ok_and(|now| !now.runs());
        }
        if self.call.run.is_interrupted() || !has_harmed {
            return failure;
        }

        let end = match Box::pin(self.put_back(before)).await {
            Ok(()) => "All hosts have their former settings for etcd again, and work with them".to_owned(),
            Err(why) => format!("The rollback has failed: {}", message(&why)),
        };
        TaskFailure::action(format!("{}. {end}", message(&failure)))
    }

    async fn put_back(&mut self, before: &[Instance]) -> Result<(), TaskFailure> {
        let edited = std::mem::take(&mut self.edited);
        for instance in before {
            let (files, mut former) = (self.on(&instance.host), Vec::new());
            let own = [instance.editor.paths(), vec![variables_file(&instance.editor.unit)]].concat();
            for (_, path) in edited.iter().filter(|(host, path)| *host == instance.host && own.contains(path))
            {
                let text = files.kept(path).await.map_err(TaskFailure::action)?.map(|it| it.former);
                former.push(Edit { path: path.clone(), text: text.unwrap_or_default() });
            }
            if !former.is_empty() {
                instance.try_edits(&self.context, &former).await?;
            }
        }
        for (host, path) in &edited {
            self.on(host).put_back(path).await.map_err(TaskFailure::action)?;
        }

        let (mut instances, mut outdated) = (Vec::new(), Vec::new());
        for earlier in before {
            let mut now = earlier.again(&self.context).await?;
            let has_exited = earlier.runs() && !now.runs();
            if has_exited {
                now.restart_patroni(&self.context).await?;
                now = now.again(&self.context).await?;
            }
            let has_read_edit =
                now.process != earlier.process || earlier.knows_config && now.editor != earlier.editor;
            outdated.push((!has_exited && has_read_edit).then_some("its edit was taken back"));
            instances.push(now);
        }
        self.restart_patronis(&instances, outdated, false).await?;

        for (now, earlier) in instances.iter().zip(before) {
            let process = earlier.vip.as_ref().and_then(|vip| vip.process);
            if let Some(vip) = now.vip.as_ref().filter(|vip| {
                process.is_some() && (vip.process != process || now.vip_editor != earlier.vip_editor)
            }) {
                now.restart_vip_manager(&self.context, vip).await?;
            }
        }
        self.resume(&instances).await
    }
}
