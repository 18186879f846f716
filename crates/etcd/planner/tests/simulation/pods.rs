//! Members that are pods: Kubernetes starts each one that no run holds, and a report reads no volume.

use crate::raft::{Host, World, name};
use quorate_planner::facts::{DataFacts, Definition, MemberReport, PodReport, Process};
use quorate_planner::{Runtime, SetFacts, Step};

/// What only a pod has.
#[derive(Debug, Clone, Default)]
pub(crate) struct Pod {
    pub(crate) is_held: bool,
    /// Its data is in an `emptyDir`.
    pub(crate) loses_data: bool,
    pub(crate) restores_itself: bool,
    /// No node takes it.
    pub(crate) waits: bool,
    pub(crate) is_unready: bool,
    pub(crate) fell_back: bool,
}

impl Host {
    pub(crate) fn is_pod(&self) -> bool {
        self.runtime == Runtime::StatefulSet
    }
}

impl World {
    pub(crate) fn make_pods(&mut self) {
        self.statefulset = Some(SetFacts { name: "shop/etcd".into(), ..SetFacts::default() });
        self.hosts
            .iter_mut()
            .for_each(|host| (host.runtime, host.keeps_files) = (Runtime::StatefulSet, true));
    }

    /// Does what Kubernetes does.
    pub(crate) fn run_pods(&mut self) {
        for at in 0..self.hosts.len() {
            match &mut self.hosts[at] {
                host if !host.is_pod() || host.off => {}
                host if host.in_set.is_held || host.in_set.waits || !host.listed => {
                    (host.runs, host.loops, host.frozen) = (false, false, false);
                }
                // the others tell it that it has already been bootstrapped
                host if host.disk.is_none() => (host.runs, host.loops) = (true, true),
                host if !host.runs || host.loops => self.start(at, false),
                _ => {}
            }
        }
        self.settle();
    }

    /// Holds and releases pods as the files of `steps/pods` do.
    pub(crate) fn hold_for(&mut self, step: &Step, hosts: &[usize]) {
        for at in hosts.iter().filter(|_| self.statefulset.is_some()) {
            let pod = &mut self.hosts[*at].in_set;
            match step {
                Step::Stop(_)
                | Step::StopOtherCluster(_)
                | Step::MoveAside(_)
                | Step::Abandon(_)
                | Step::StopForRestore(_) => pod.is_held = true,
                Step::Start(_)
                | Step::Restart(_)
                | Step::Join(_)
                | Step::StartRestored(_)
                | Step::ForceNew { .. } => {
                    pod.is_held = false;
                    self.hosts[*at].frozen = false;
                }
                // a start script could use the entry, or the data, that is meant for the next step
                Step::AddLearner(_) | Step::PutInPlace(_) if !pod.is_held => {
                    self.violations.push(format!("the pod h{at} is not held for the step: {step}"));
                }
                Step::Create(_) | Step::Purge(_) | Step::Prepare(_) | Step::UpdateAddress { .. } => {
                    self.violations.push(format!("pods have no such step: {step}"));
                }
                _ => {}
            }
        }
    }

    /// What is known about a pod, of all that its volume has.
    pub(crate) fn as_pod(&self, at: usize, whole: MemberReport) -> MemberReport {
        let (host, Pod { is_held, loses_data, restores_itself, waits, is_unready, fell_back }) =
            (&self.hosts[at], self.hosts[at].in_set.clone());
        let process = match host {
            _ if is_held => Process::Stopped,
            Host { runs: true, loops: false, .. } => Process::Running,
            _ => Process::Looping,
        };
        let is_read = !self.only_looks || self.is_active(at);
        let damage = whole.data.as_ref().and_then(|data| data.damage.clone());
        let has_said = process == Process::Looping && !waits && (damage.is_some() || whole.data.is_none());
        let waits = waits.then(|| "no node takes it".to_owned());
        let pod = Some(PodReport {
            is_held,
            loses_data,
            restores_itself,
            waits,
            fell_back,
            unready: is_unready.then(|| "Readiness probe failed".to_owned()),
            is_unread: !is_read && !has_said,
            ..PodReport::default()
        });
        let definition = Definition::Present;
        if is_read {
            return MemberReport { pod, process, definition, configured: true, ..whole };
        }
        let data =
            damage.filter(|_| has_said).map(|why| DataFacts { damage: Some(why), ..DataFacts::default() });
        let next_start = whole.next_start;
        MemberReport {
            pod,
            process,
            data,
            next_start,
            definition,
            configured: true,
            ..MemberReport::default()
        }
    }

    /// The hosts that the facts ask. Of pods that run several clusters, those of the one with the highest revision.
    pub(crate) fn observed(&self) -> Vec<usize> {
        let mut hosts = self.listed();
        let running = hosts.iter().filter(|at| self.hosts[**at].is_pod() && self.is_active(**at));
        if let Some(main) = running.rev().map(|at| self.disk(*at)).max_by_key(|disk| disk.revision()) {
            hosts.retain(|at| !self.is_active(*at) || self.disk(*at).cluster == main.cluster);
        }
        hosts
    }

    /// The pods whose nodes do not answer, with the reason.
    pub(crate) fn silent_pods(&self) -> impl Iterator<Item = (String, String)> {
        let silent = self.listed().into_iter().filter(|at| self.hosts[*at].is_pod() && self.hosts[*at].off);
        silent.map(|at| (name(at), "its node does not answer".to_owned()))
    }
}
