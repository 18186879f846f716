//! The planner's faults of clients, with the same cures as `quorate status` prints.

use quorate_planner::clients::Fault;
use quorate_planner::{Kind, advise};

use crate::cause::Cause;
use crate::cluster::Cluster;
use crate::treatment::{Finding, Step, Treatment};

pub(super) fn findings(cluster: &Cluster, found: &[Finding]) -> Vec<Finding> {
    // while etcd takes no writes, clients only show the symptoms
    if !cluster.facts.has_quorum() || cluster.facts.cluster.no_space {
        return Vec::new();
    }
    let finding = |fault: &Fault| {
        let known = fault.finding(&|cure| advise(&cluster.facts, &cluster.inventory, cure));
        let step = match known.advice.advice().cloned() {
            Some(advice) if fault.cure().is_some() && !fault.lacks_cause() => Step::Operation(advice),
            Some(advice) => Step::Closer(advice),
            None => Step::Repeat,
        };
        let purpose = match step {
            Step::Repeat => Some("once you have corrected that"),
            _ => fault.lacks_cause().then_some("it helps only if the client has missed a change"),
        };
        let advice =
            Treatment { condition: known.advice.remark().or(purpose.map(str::to_owned)), steps: vec![step] };
        let reason = Cause::Client(fault.clone());
        (known.kind != Kind::Advice || matches!(fault, Fault::Unread(_) | Fault::Unlisted(_))).then_some(
            Finding { kind: known.kind, reason, hosts: known.hosts, evidence: known.evidence, advice },
        )
    };
    let is_new = |fault: &&Fault| {
        !found.iter().any(|it| matches!(&it.reason, Cause::KubeadmCertificates(own) if own == *fault))
    };
    cluster.clients.iter().filter(is_new).filter_map(finding).collect()
}
