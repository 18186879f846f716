//! The planner's faults of clients, with the same cures as `quorate status` prints.

use quorate_host::clients::ClientTrace;
use quorate_planner::clients::{Fault, Severity};
use quorate_planner::{Kind, advise};

use crate::cause::Cause;
use crate::cluster::Cluster;
use crate::treatment::{Finding, Step, Treat as _, Treatment};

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
    let mut faults: Vec<&Fault> = cluster.clients.iter().filter(is_new).collect();

    // If the planner knows only symptoms, the clients' own requests may show their cause.
    let is_named = faults.iter().any(|fault| fault.severity() == Severity::Broken && !fault.lacks_cause());
    let mut all: Vec<Finding> =
        cluster.traces.iter().filter(|_| !is_named).filter_map(failed_request).collect();
    if !all.is_empty() && all.len() == cluster.traces.len() {
        // The roles know the right settings for their own clients.
        faults.retain(|fault| !fault.lacks_cause() || !cluster.project.is_missing && fault.cure().is_some());
    }
    all.extend(faults.into_iter().filter_map(finding));
    all
}

/// Parts of the answers to a request, each with what the user does.
const REMEDIES: [(&str, &str); 8] = [
    ("timed out", "open the way from its host to that port"),
    ("refused", "give it the address and the port of a member, or open that port"),
    (
        "no answer in HTTP/1",
        "give it the scheme of that port, such as `protocol: https`, or the port for HTTP",
    ),
    ("private key", "give it a key in PEM without a passphrase"),
    ("user name is empty", "give it the name and the password of a user of etcd"),
    ("authentication failed", "correct its user or its password"),
    ("permission denied", "let its user of etcd read and write its keys"),
    ("cannot read", "let its user read that file"),
];

fn failed_request((client, trace): &(String, ClientTrace)) -> Option<Finding> {
    let why = trace.failure.clone()?;
    let remedy =
        REMEDIES.iter().find(|(sign, _)| why.contains(sign)).map_or("correct that", |(_, remedy)| remedy);
    let found = crate::treatment::finding(Kind::Down, Cause::RequestFails { client: client.clone(), why });
    Some(
        found
            .provided(format!("{remedy}, and restart it if its settings change; to check"))
            .only(Step::Repeat),
    )
}
