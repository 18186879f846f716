//! The rules for members that are pods of a StatefulSet.
//!
//! **Invariant:** no step and no advice changes what the StatefulSet determines: releases, settings, certificates and the
//! number of members.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::facts::{Member, PodReport, Process};
use crate::setting::Setting;
use crate::state::{Data, Host, State};
use crate::{Advice, Cure, Facts, Finding, Plan, Reason, Request, Runtime, Step};

/// A StatefulSet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetFacts {
    /// Its namespace and its name, with a slash between them.
    pub name: String,
    /// The words that run kubectl in its namespace.
    pub kubectl: Vec<String>,
    /// The object that controls it.
    pub owner: Option<String>,
    /// Its pods that the inventory lacks.
    pub unlisted: Vec<String>,
    /// The hosts of the inventory that are none of its pods.
    pub surplus: Vec<String>,
}

/// What is wrong with pods. A `String` is a host, unless the sentence says otherwise.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the sentence of each variant explains it and its fields")]
pub enum PodTrouble {
    Held(String),
    FellBack(String),
    Waits { host: String, why: String },
    NotReady { host: String, why: String },
    Apart(Vec<String>),
    Damaged(Vec<(String, String)>),
    NoSalvage,
    LosesData(String),
    RestoresItself,
    OtherReplicas(Box<SetFacts>),
    Owned(String),
    SettingsInManifest(Vec<Setting>),
    CertificatesInSecret,
}

impl From<PodTrouble> for Reason {
    fn from(trouble: PodTrouble) -> Self {
        Self::Pods(trouble)
    }
}

impl fmt::Display for PodTrouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&match self {
            Self::Held(host) => {
                format!("a run of Quorate holds the pod of {host}. If that run was interrupted, the same command finishes it")
            }
            Self::FellBack(host) => format!(
                "etcd of {host} runs with its former settings in a substitute, since it did not serve with those of its \
                 StatefulSet: correct these first"
            ),
            Self::Waits { host, why } => format!("Kubernetes does not run the member of {host}: {why}"),
            Self::NotReady { host, why } => format!("the pod of {host} is not ready, so its Service sends no client to it: {why}"),
            Self::Apart(hosts) => format!(
                "the pods form two clusters, and a Service sends clients to both: {} did not join the others",
                hosts.join(", ")
            ),
            Self::Damaged(all) => {
                let each: Vec<String> = all.iter().map(|(host, why)| format!("{host} ({why})")).collect();
                format!("the cluster has no quorum, and all data that is left is damaged: {}", each.join(", "))
            }
            Self::NoSalvage => "no volume has data that a member can start with, or that can be salvaged".to_owned(),
            Self::LosesData(host) => format!(
                "a new pod of {host} would have no data, since that is in no PersistentVolumeClaim: give the StatefulSet a \
                 volumeClaimTemplate"
            ),
            Self::RestoresItself => {
                "the pods have ETCD_DISASTER_RECOVERY, so their start script would replace the data by the chart's own snapshot \
                 while there is no quorum. Turn it off (disasterRecovery.enabled in the values of the chart), let Kubernetes \
                 create the pods again, and repeat this command"
                    .to_owned()
            }
            Self::OtherReplicas(set) => format!(
                "the StatefulSet {0} and the inventory differ in {1}: correct the inventory, or write it again with \
                 quorate import --statefulset {0}",
                set.name,
                [&set.unlisted[..], &set.surplus].concat().join(", ")
            ),
            Self::Owned(owner) => format!(
                "the operator of {owner} owns these pods, and would work against a change: make it through that object"
            ),
            Self::SettingsInManifest(settings) => {
                let each = settings.iter().map(|it| match quorate_settings::variable(&it.name) {
                    variable if it.value.is_empty() => format!("remove --{} (or the variable {variable})", it.name),
                    variable => format!("set --{it} (or the variable {variable})"),
                });
                let caution = if settings.iter().any(|it| it.name == "quota-backend-bytes") {
                    ". If a preStop hook removes members, they cannot join a full database again: also set updateStrategy \
                     to OnDelete, and then use `quorate restart`, which avoids the hook"
                } else {
                    ""
                };
                format!(
                    "the StatefulSet determines the settings: {} in its manifest, or in the values of its chart{caution}",
                    each.collect::<Vec<_>>().join(" and ")
                )
            }
            Self::CertificatesInSecret => {
                "the certificates are in a Secret of the StatefulSet: renew them there. etcd reads a new certificate by \
                 itself, and a new CA after a restart"
                    .to_owned()
            }
        })
    }
}

impl PodTrouble {
    pub(crate) fn hosts(&self) -> Vec<String> {
        match self {
            Self::Held(host)
            | Self::FellBack(host)
            | Self::Waits { host, .. }
            | Self::NotReady { host, .. }
            | Self::LosesData(host) => vec![host.clone()],
            Self::Apart(hosts) => hosts.clone(),
            Self::Damaged(all) => all.iter().map(|(host, _)| host.clone()).collect(),
            Self::NoSalvage
            | Self::RestoresItself
            | Self::OtherReplicas(_)
            | Self::Owned(_)
            | Self::SettingsInManifest(_)
            | Self::CertificatesInSecret => Vec::new(),
        }
    }

    pub(crate) fn is_acute(&self) -> bool {
        matches!(
            self,
            Self::Held(_)
                | Self::FellBack(_)
                | Self::Waits { .. }
                | Self::NotReady { .. }
                | Self::Apart(_)
                | Self::Damaged(_)
        )
    }

    /// Its cure, if a report cannot know what that will find.
    pub(crate) fn question(&self, state: &State<'_>) -> Option<Advice> {
        (matches!(self, Self::Held(_) | Self::Damaged(_)) && state.asks_volumes()).then(|| {
            state.advice(Some("to see what the volumes have"), Cure::Request(Request::SHOW_RECOVERY))
        })
    }

    /// Its other cures, best first.
    pub(crate) fn cures(&self, state: &State<'_>) -> Vec<Advice> {
        let is_unused = |host: &Host<'_>| host.data != Data::Foreign || host.is_unused();
        // the data that answers may be the wrong one
        let has_data = state.hosts.iter().any(|host| host.data == Data::Own && !host.is_unused());
        let (condition, request) = match self {
            Self::NoSalvage => {
                return vec![
                    state
                        .advice(Some("if the data is lost"), Cure::Restore(state.inventory.snapshot.clone())),
                ];
            }
            Self::Held(_) | Self::FellBack(_) if state.quorum => (None, Request::SYNC),
            Self::Apart(_) if !state.quorum => (None, Request::SHOW_RECOVERY),
            Self::Apart(_) if state.hosts.iter().all(is_unused) => (None, Request::SYNC),
            Self::Apart(hosts) if has_data => (
                Some("if all that clients have written to these pods may be lost"),
                Request::Replace { hosts: hosts.clone(), discard_data: true },
            ),
            _ => return Vec::new(),
        };
        vec![state.advice(condition, Cure::Request(request))]
    }
}

impl<'a> Host<'a> {
    pub(crate) fn runtime(&self) -> Runtime {
        self.wanted.runtime
    }

    pub(crate) fn pod(&self) -> Option<&'a PodReport> {
        self.facts?.pod.as_ref()
    }

    /// Why Kubernetes does not run its member.
    fn why_idle(&self) -> Option<PodTrouble> {
        let pod = self.pod()?;
        if pod.fell_back && self.process == Process::Running {
            return Some(PodTrouble::FellBack(self.name()));
        }
        if pod.is_held || pod.has_substitute {
            return Some(PodTrouble::Held(self.name()));
        }
        Some(PodTrouble::Waits { host: self.name(), why: pod.waits.clone()? })
    }

    fn is_apart(&self) -> bool {
        self.runtime().starts_unasked() && self.data == Data::Foreign
    }

    /// Whether [`State::pod_troubles`] names it.
    pub(crate) fn has_pod_trouble(&self) -> bool {
        self.is_apart() || self.why_idle().is_some()
    }

    /// Whether its data is in a pod or a container, and was not read. It then counts as having the data of its member.
    pub(crate) fn is_unread(&self) -> bool {
        self.facts.is_some_and(|it| it.is_unread) || self.pod().is_some_and(|pod| pod.is_unread)
    }
}

impl State<'_> {
    pub(crate) fn any_runtime(&self, has: fn(Runtime) -> bool) -> bool {
        self.hosts.iter().map(Host::runtime).any(has)
    }

    /// The pods that run another cluster, or have its data.
    pub(crate) fn pods_apart(&self) -> Vec<String> {
        self.hosts.iter().filter(|host| host.is_apart()).map(Host::name).collect()
    }

    /// Without a member list, a pod that runs and does not answer may be the whole cluster.
    pub(crate) fn silent_pods(&self) -> impl Iterator<Item = (String, String)> {
        let is_silent = |host: &&Host<'_>| {
            host.is_unread() && host.process == Process::Running && self.facts.cluster.members.is_empty()
        };
        self.hosts
            .iter()
            .filter(is_silent)
            .map(|host| (host.name(), "etcd runs, but does not answer".to_owned()))
    }

    /// Whether this operation has held its pod, and emptied its volume.
    pub(crate) fn was_abandoned(&self, host: &Host<'_>) -> bool {
        self.done.iter().chain(&self.steps).any(|step| *step == Step::Abandon(host.name()))
    }

    fn check_replicas(&self) -> Result<(), Reason> {
        let set =
            self.facts.statefulset.clone().filter(|set| !set.unlisted.is_empty() || !set.surplus.is_empty());
        set.map_or(Ok(()), |set| Err(PodTrouble::OtherReplicas(set.into()).into()))
    }

    /// What only pods can have. It comes before all else, since it explains why their members do not serve.
    pub(crate) fn pod_troubles(&self) -> Vec<Reason> {
        let mut reasons: Vec<Reason> =
            self.hosts.iter().filter_map(Host::why_idle).map(Reason::Pods).collect();

        let apart = self.pods_apart();
        if !apart.is_empty() {
            reasons.push(PodTrouble::Apart(apart).into());
        }

        reasons.extend(self.check_replicas().err());
        reasons
    }

    /// Whether those troubles tell why there is no quorum. A pod that is held shows neither process nor data.
    pub(crate) fn pods_explain_outage(&self, cause: &Reason) -> bool {
        let is_held = self.hosts.iter().any(|host| matches!(host.why_idle(), Some(PodTrouble::Held(_))));
        match cause {
            Reason::Pods(PodTrouble::Apart(_)) => true,
            Reason::OnlyStopped(hosts) => is_held || self.named(hosts).iter().all(Host::has_pod_trouble),
            Reason::MajorityLost { .. } | Reason::NothingLeft(_) | Reason::Pods(PodTrouble::Damaged(_)) => {
                is_held
            }
            _ => false,
        }
    }

    /// The damage that only the logs of pods show. A recovery reads their volumes, and so knows what can be salvaged.
    pub(crate) fn damage_by_logs(&self) -> Option<Reason> {
        let by_log = |host: &Host<'_>| {
            let facts = host.facts.filter(|facts| facts.pod.is_some() && !facts.store)?;
            Some((host.name(), facts.data.as_ref()?.damage.clone()?))
        };
        let damaged: Vec<_> = self.hosts.iter().filter_map(by_log).collect();
        (!damaged.is_empty()).then(|| PodTrouble::Damaged(damaged).into())
    }

    /// What forbids the deletion of pods with these problems, which each cure needs.
    pub(crate) fn obstacle_to_deletion(&self, reasons: &[Reason]) -> Option<Reason> {
        let broken: Vec<String> =
            reasons.iter().filter(|reason| reason.is_acute()).flat_map(Reason::hosts).collect();
        if broken.is_empty() { None } else { self.check_deletion(&broken).err() }
    }

    /// Adds a step that gives hosts programs and certificates, unless their runtime does that.
    pub(crate) fn push_preparation(&mut self, step: Step) {
        if !self.any_runtime(Runtime::has_fixed_setup) {
            self.push_once(step);
        }
    }

    /// Whether these pods may be deleted.
    fn check_deletion<'b>(&self, hosts: impl IntoIterator<Item = &'b String>) -> Result<(), Reason> {
        if let Some(owner) = self.facts.statefulset.as_ref().and_then(|set| set.owner.clone()) {
            return Err(PodTrouble::Owned(owner).into());
        }
        let loses_data =
            |name: &&String| self.host(name).and_then(Host::pod).is_some_and(|pod| pod.loses_data);
        hosts
            .into_iter()
            .find(loses_data)
            .map_or(Ok(()), |host| Err(PodTrouble::LosesData(host.clone()).into()))
    }

    /// Whether pods may start while the others have no quorum.
    fn check_start_script(&self) -> Result<(), Reason> {
        if self.hosts.iter().filter_map(Host::pod).any(|pod| pod.restores_itself) {
            return Err(PodTrouble::RestoresItself.into());
        }
        Ok(())
    }

    fn check_deletion_of_all(&self) -> Result<(), Reason> {
        self.check_deletion(self.hosts.iter().map(|host| &host.wanted.name))
    }

    /// Whether a report sends the user to the preview of a recovery, since only that reads the volumes. A held pod has
    /// no log, and a log does not say what can be salvaged.
    pub(crate) fn asks_volumes(&self) -> bool {
        let is_open = |host: &Host<'_>| {
            host.pod()
                .is_some_and(|pod| pod.is_held || pod.has_substitute || matches!(host.data, Data::Damaged(_)))
        };
        !self.quorum && self.hosts.iter().any(is_open) && self.check_deletion_of_all().is_ok()
    }

    /// The facts if the held pods whose volumes were not read have no data. A cure has to be accepted then, too.
    pub(crate) fn with_empty_volumes(&self) -> Option<Facts> {
        let is_unknown = |pod: &PodReport| pod.is_held && pod.is_unread;
        self.hosts.iter().filter_map(Host::pod).find(|pod| self.quorum && is_unknown(pod))?;
        let mut facts = self.facts.clone();
        let pods = facts.hosts.values_mut().filter_map(|host| host.pod.as_mut());
        pods.filter(|pod| is_unknown(pod)).for_each(|pod| pod.is_unread = false);
        Some(facts)
    }

    /// The refusal, unless it is what such a preview has found out.
    pub(crate) fn unless_previewed(&self, request: &Request, refusal: Finding) -> Result<Plan, Finding> {
        if !(matches!(request, Request::Recover { confirmed: false, .. }) && self.asks_volumes()) {
            return Err(refusal);
        }
        Ok(Plan { notes: crate::operations::survey(self), instead: Some(refusal), ..Plan::default() })
    }

    /// Whether pods allow the command of a cure. If it would change the StatefulSet, the error says what to change there.
    pub(crate) fn allows_cure(&self, cure: &Cure) -> Result<bool, Reason> {
        use Request::{Add, Migrate, Remove, Upgrade};
        match cure {
            _ if !self.any_runtime(Runtime::has_fixed_setup) => Ok(true),
            Cure::Set(settings) => Err(PodTrouble::SettingsInManifest(settings.clone()).into()),
            Cure::Renew | Cure::RenewCa | Cure::RenewExpiring => Err(PodTrouble::CertificatesInSecret.into()),
            Cure::Restore(_) => {
                self.check_deletion_of_all().and_then(|()| self.check_start_script()).map(|()| true)
            }
            // no member can join a full store, and no store is defragmented while a member is missing
            Cure::Request(Remove { .. }) => Ok(self.facts.cluster.no_space),
            Cure::Request(Add { .. } | Upgrade { .. } | Migrate { .. }) | Cure::NewAddresses => Ok(false),
            _ => Ok(true),
        }
    }

    /// The pods of a second cluster stop together, since each of them disputes the member list.
    pub(crate) fn stop_pods_apart(&mut self) {
        for host in self.named(&self.pods_apart()).iter().filter(|host| host.has_process()) {
            self.push(Step::StopOtherCluster(host.name()));
        }
    }

    /// Ends the holds that an earlier operation has left on healthy members.
    pub(crate) fn end_holds(&mut self) {
        let is_left = |host: &&Host<'_>| {
            let is_free = |pod: &PodReport| {
                pod.is_held && !pod.has_substitute || pod.has_substitute && self.broken_voters().is_empty()
            };
            host.pod().is_some_and(is_free)
                && self.entry(&host.wanted.name).is_some_and(Member::is_healthy)
                && !host.wanted.outside_run
                && !self.steps.iter().any(|step| step.hosts().contains(&host.wanted.name))
        };
        let left: Vec<String> = self.hosts.iter().filter(is_left).map(Host::name).collect();
        self.steps.extend(left.into_iter().map(|host| Step::Start(vec![host])));
    }

    /// Checks that the StatefulSet allows the steps.
    pub(crate) fn check_statefulset(&self, request: &Request) -> Result<(), Reason> {
        if self.steps.is_empty() {
            return if matches!(request, Request::Sync { .. }) { self.check_replicas() } else { Ok(()) };
        }
        self.check_deletion(self.steps.iter().flat_map(Step::hosts))?;

        let starts_without_quorum = |step: &Step| match step {
            Step::ForceNew { .. } | Step::StartRestored(_) => true,
            Step::Start(_) => !self.facts.has_quorum(),
            Step::Restart(_) => self.voters().count() <= 2,
            _ => false,
        };
        if self.steps.iter().any(starts_without_quorum) {
            self.check_start_script()?;
        }

        match request {
            Request::Restart { .. } | Request::Replace { .. } | Request::Remove { .. } => Ok(()),
            _ => self.check_replicas(),
        }
    }
}
