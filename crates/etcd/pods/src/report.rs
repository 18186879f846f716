//! The planner's facts about a member, from the specification, the state and the log of its pod.

use quorate_host::member::{DataFacts, Definition as Defined, MemberReport, NextStart, PodReport, Process};
use quorate_pki::chain;

use crate::way_back::FELL_BACK;
use crate::{Definition, Error, Pod, Result, Set, stand_in};

/// A container that has run for fewer seconds may be about to end again.
const YOUNG: i64 = 30;

impl Set {
    /// The facts about the member of a pod. Only if it does not answer, its log is read, and may tell about its data.
    pub async fn report(&self, name: &str, answers: bool) -> Result<MemberReport> {
        let (member, pod) = (self.definition(name).await?, self.running(name).await?);
        let (now, started) = (jiff::Timestamp::now().as_second(), pod.as_ref().and_then(Pod::started));
        let is_held = member.pod.is_held();
        let (mut last_error, mut waits, mut is_removed) = (None, None, false);
        match &pod {
            None => {
                let first = self.blocker(name).await?.map(|(other, _)| format!(" until {other} is ready"));
                waits = Some(format!("the StatefulSet does not create it{}", first.unwrap_or_default()));
            }
            Some(pod) if answers || pod.is_deleted() || started.is_some_and(|at| now - at > YOUNG) => {}
            Some(pod) if pod.container_id().is_empty() => {
                waits = Some(match pod.obstacle() {
                    Some(why) if pod.node().is_empty() => why + &self.if_node_is_lost(&member).await,
                    Some(why) => why,
                    None => {
                        self.warnings(pod).await.pop().unwrap_or_else(|| "it is being created".to_owned())
                    }
                });
            }
            Some(pod) => {
                let log = match self.last_log(pod).await {
                    Err(error @ Error::Forbidden { .. }) => return Err(error),
                    // The kubelet may just have replaced the container. Its data then counts as unread.
                    log => log.unwrap_or_default(),
                };
                last_error = quorate_host::log::last_error_in(&log, started.is_none() && !pod.was_killed());
                waits = pod.obstacle().or(pod.last_end());
                if waits.is_none()
                    && pod.restarts() > 0
                    && quorate_host::log::last_error_in(&log, false).is_none()
                {
                    waits = self.warnings(pod).await.iter().find_map(|warning| failed_probe(warning));
                }
                is_removed = log.contains("permanently removed from the cluster");
            }
        }
        let last_line = match pod.as_ref().filter(|_| !answers && started.is_some()) {
            Some(pod) => {
                self.log(pod, false).await.ok().and_then(|log| quorate_host::log::last_error_in(&log, true))
            }
            None => None,
        };
        let process = match &pod {
            None => Process::Stopped,
            Some(pod) if pod.has_ended() => Process::Stopped,
            Some(_) if started.is_none() || last_error.is_some() || is_removed || waits.is_some() => {
                Process::Looping
            }
            Some(_) => Process::Running,
        };
        let is_empty = last_error.as_deref().is_some_and(quorate_host::log::shows_no_data);
        let damage = last_error.clone().filter(|error| quorate_host::log::shows_damage(error));
        let lives_in_pod =
            |mount| ["emptyDir", "ephemeral"].iter().any(|kind| !member.pod.volume(mount)[kind].is_null());
        let (unready, errors) = self.complaints(pod.as_ref(), answers, now).await;
        let report = PodReport {
            unready,
            errors,
            name: pod.as_ref().map_or(name, Pod::name).to_owned(),
            is_held,
            is_removed,
            last_line,
            fell_back: pod
                .as_ref()
                .is_some_and(|pod| pod.json["metadata"]["annotations"][FELL_BACK].is_string()),
            has_substitute: pod.is_some_and(|pod| pod.name() == stand_in::substitute(name)),
            is_unread: !is_empty && damage.is_none(),
            loses_data: member.data().is_some()
                && member.mounts().is_none_or(|all| all.into_iter().any(lives_in_pod)),
            restores_itself: self.restores_itself(&member),
            waits,
        };
        Ok(MemberReport {
            data: damage.map(|damage| DataFacts { damage: Some(damage), ..DataFacts::default() }),
            pod: Some(report),
            running_quota: Some(
                member.setting("quota-backend-bytes").and_then(|it| it.parse().ok()).unwrap_or(0),
            ),
            next_start: next_start(&member, now),
            definition: Defined::Present,
            configured: true,
            clock: now,
            process,
            started,
            last_error,
            ..MemberReport::default()
        })
    }

    /// [`PodReport::unready`] and [`PodReport::errors`].
    async fn complaints(&self, pod: Option<&Pod>, answers: bool, now: i64) -> (Option<String>, Vec<String>) {
        let Some(pod) = pod.filter(|pod| !(pod.is_deleted() || answers && pod.is_ready())) else {
            return (None, Vec::new());
        };
        let age = pod.started().map_or(0, |started| now - started).max(0).unsigned_abs();
        let unready = self.readiness_of(pod).await.filter(|unready| age > unready.delay.as_secs());

        // The last container that has ended comes last, since it tells most.
        let present = if pod.started().is_some() { Some(self.log(pod, false).await) } else { None };
        let logs: Vec<Result<String>> = present.into_iter().chain([self.last_log(pod).await]).collect();
        let mut errors = quorate_host::log::errors_in(&logs.iter().flatten().cloned().collect::<String>());
        let failure =
            logs.iter().find_map(|log| log.as_ref().err()).filter(|_| !pod.container_id().is_empty());
        errors.extend(failure.map(|error| format!("(not known, since it cannot be read: {error})")));
        (unready.map(|unready| unready.why), errors)
    }

    /// Bitnami's `disasterRecovery.enabled`. A pod that is being deleted comes back as the StatefulSet now describes it.
    fn restores_itself(&self, member: &Definition) -> bool {
        const SWITCH: &str = "ETCD_DISASTER_RECOVERY";
        let containers = crate::items(&self.json["spec"]["template"]["spec"]["containers"]);
        let mut variables = containers.iter().flat_map(|container| crate::items(&container["env"]));
        let of_next = variables
            .rfind(|variable| variable["name"] == SWITCH)
            .and_then(|variable| variable["value"].as_str());
        let of_present =
            if member.pod.is_deleted() && of_next.is_some() { None } else { member.variable(SWITCH) };

        let is_on = |value: &str| ["yes", "true", "1"].contains(&value.to_lowercase().as_str());
        self.replicas().len() > 1 && of_next.into_iter().chain(of_present).any(is_on)
    }

    /// The end of the log of the last container of a pod that has ended.
    async fn last_log(&self, pod: &Pod) -> Result<String> {
        let runs = pod.started().is_some();
        if runs && pod.restarts() == 0 {
            return Ok(String::new());
        }
        self.log(pod, runs).await
    }
}

/// The cause and the cure, if this warning is about a probe on which the kubelet ends the container.
fn failed_probe(warning: &str) -> Option<String> {
    let kind = ["Liveness", "Startup"]
        .into_iter()
        .find(|kind| warning.starts_with(&format!("{kind} probe failed")))?;
    Some(format!(
        "its {} probe kills etcd before that serves. A large database needs more time: give the container a startupProbe with a \
         larger failureThreshold in the manifest",
        kind.to_lowercase()
    ))
}

fn next_start(member: &Definition, now: i64) -> NextStart {
    let ends =
        |path: &String| Some(chain::load_all(member.file(path)?).ok()?.into_iter().map(|it| it.not_after));
    let files = member.start.certificates();
    let first = files.iter().filter_map(|(path, ..)| Some((ends(path)?.next()?, path))).min();
    NextStart {
        force_new_cluster: member.start.is_on("force-new-cluster").then(|| "its StatefulSet".to_owned()),
        quota: member
            .setting("quota-backend-bytes")
            .and_then(|it| it.parse().ok())
            .filter(|quota| *quota > 0),
        certificate_ends: first.map(|(end, _)| end),
        expired_certificate: first.filter(|(end, _)| *end <= now).map(|(_, path)| path.clone()),
        ca_ends: files.iter().filter_map(|(.., ca)| ends(ca.as_ref()?)?.max()).min(),
        ..NextStart::default()
    }
}
