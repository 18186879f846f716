//! Takes each finding of the planner to the rule that knows more about it, or leaves it out if its cause is known.

use quorate_planner::facts::Oddity;
use quorate_planner::{Cure, Doubt, Due, Kind, Reason, Request};

use super::{certificates, founding, is_acute, later, membership, network, space};
use crate::cause::Cause;
use crate::cluster::{Cluster, Planned};
use crate::treatment::{Finding, Look, Step, Treat as _, finding};

/// Only the planner's doubts, if the repairs of the rules would start members on old data, or disturb another run.
pub(super) fn while_work_is_open(cluster: &Cluster) -> Option<Vec<Finding>> {
    let reasons = || cluster.planned.iter().map(|known| &*known.reason);
    let is_open = reasons().any(Reason::is_acute) && cluster.inventory.evidence.other_run.is_some()
        || reasons().any(|it| matches!(it, Reason::Doubt(Doubt::RestoreCutOff { serves: false, .. })));
    let doubts = cluster.planned.iter().filter(|known| matches!(*known.reason, Reason::Doubt(_)));
    is_open.then(|| doubts.map(|known| Finding { kind: Kind::Down, ..as_it_is(cluster, known) }).collect())
}

/// What `doctor` reports for a finding of the planner, after these.
pub(super) fn with_causes(cluster: &Cluster, known: &Planned, found: &[Finding]) -> Vec<Finding> {
    if is_explained(cluster, known, found) {
        return Vec::new();
    }
    let member = known.hosts.first().and_then(|host| cluster.member(host));
    let measured = match &*known.reason {
        Reason::NoSpace { .. } | Reason::Due(Due::NearQuota { .. }) => {
            Vec::from_iter(space::store(cluster, known))
        }
        Reason::Due(Due::LittleRoom { .. }) => {
            Vec::from_iter(member.and_then(|it| space::little_room(cluster, it)))
        }
        Reason::Due(Due::Disabled(_)) => {
            Vec::from_iter(member.map(|it| later::disabled(cluster, it, known.kind)))
        }
        Reason::Due(Due::Odd { what: Oddity::DataBeside { path, index }, .. }) => {
            Vec::from_iter(member.and_then(|it| later::abandoned_data(cluster, it, path, *index)))
        }
        Reason::Due(Due::Odd { what: Oddity::ClientExpired(certificate), .. }) => {
            Vec::from_iter(member.and_then(|it| certificates::of_client(cluster, it, certificate)))
        }
        Reason::Due(Due::Expiring { .. }) => certificates::expiring(cluster, false),
        Reason::Due(Due::CaExpiring { seconds: 1.., .. }) => certificates::expiring(cluster, true),
        _ => Vec::from_iter(
            founding::instead_of(cluster, known).or_else(|| membership::with_cause(cluster, known)),
        ),
    };
    if measured.is_empty() { vec![as_it_is(cluster, known)] } else { measured }
}

/// Whether one of these findings names its cause, or the rules for a member that is down will.
fn is_explained(cluster: &Cluster, known: &Planned, found: &[Finding]) -> bool {
    let acute = || found.iter().filter(|it| is_acute(it));
    let mut hiding = acute().filter(|it| it.reason.hides_data());
    match &*known.reason {
        Reason::DataLost(host)
        | Reason::LogMissing(host)
        | Reason::Damaged { host, .. }
        | Reason::ForeignData { host, .. }
        | Reason::NotMember(host)
        | Reason::Unmounted { host, .. }
        | Reason::DataElsewhere { host, .. } => hiding.any(|it| it.concerns(host)),
        Reason::MajorityLost { .. } | Reason::NothingLeft(_) | Reason::TwoClusters(_) => {
            hiding.next().is_some()
        }
        Reason::NotServing { member: host, .. }
        | Reason::Frozen(host)
        | Reason::Moved(host)
        | Reason::PeersWithoutTls(host)
        | Reason::Joining(host) => {
            acute().any(|it| it.concerns(host)) || cluster.member(host).is_some_and(|it| cluster.is_down(it))
        }
        Reason::Disconnected(_)
        | Reason::Certificates(_)
        | Reason::CertificatesExpired(_)
        | Reason::Cut(_)
        | Reason::TooFewVisible => acute().next().is_some(),
        Reason::Corrupt(_) => acute().any(|it| matches!(it.reason, Cause::DataDiffers { .. })),
        Reason::Stopped { host, .. } if membership::has_former_data(cluster, host) => false,
        Reason::Stopped { .. } | Reason::OnlyStopped(_) | Reason::Hazard { .. } => {
            known.hosts.iter().all(|host| cluster.member(host).is_some())
        }
        Reason::Unexamined(_) => known.hosts.iter().all(|host| {
            cluster.unexamined.iter().any(|failed| failed.host == *host)
                || acute().any(|it| it.concerns(host))
        }),
        Reason::NotCreated => !cluster.members.is_empty(),
        Reason::Due(Due::Odd { host, what: Oddity::StartsElsewhere(_) }) => {
            found.iter().any(|it| it.concerns(host) && it.reason.hides_data())
        }
        // a restart would fail on what a rule has found
        Reason::Due(Due::Outdated(host)) => found.iter().any(|it| it.concerns(host)),
        Reason::Due(Due::LittleRoom { host, .. }) => {
            found.iter().any(|it| it.concerns(host) && matches!(it.reason.root(), Cause::DiskFull(_)))
        }
        // it only says why a command would be refused
        Reason::KeepsFiles(_) => true,
        _ => false,
    }
}

/// The finding in the planner's own words, which name its hosts.
pub(super) fn as_it_is(cluster: &Cluster, known: &Planned) -> Finding {
    let plain = finding(known.kind, Cause::Planned((*known.reason).clone())).shown_by(known.evidence.clone());
    match &*known.reason {
        // no log knows more
        Reason::Doubt(_) | Reason::NotMember(_) | Reason::NoLogin | Reason::LinksUnknown(_) if known.advice.is_none() => {
            plain.only(Step::Status)
        }
        // etcd keeps its connections, and TCP doubles the pause after each packet that is dropped
        Reason::Disconnected(_) | Reason::Cut(_)
            if known.advice.as_ref().is_none_or(|it| it.cure == Cure::Diagnose) && network::all_connect(cluster) =>
        {
            advised(cluster, known, plain.shown_by(["new connections between their hosts work".to_owned()])).provided(
                "if a firewall was opened just now, wait: old connections take up to two minutes to resume. \
                 Otherwise the log may say more",
            )
        }
        _ => advised(cluster, known, plain),
    }
}

/// Adds the planner's command, or else one that shows more.
pub(super) fn advised(cluster: &Cluster, known: &Planned, mut finding: Finding) -> Finding {
    let Some(advice) = known.advice.as_ref().filter(|advice| advice.cure != Cure::Diagnose) else {
        return match known.hosts.first().and_then(|it| cluster.member(it)).or(cluster.members.first()) {
            Some(member) => finding.look(member, "the log may say more", Look::Log),
            None => match known.hosts.first().filter(|_| cluster.facts.statefulset.is_some()) {
                Some(host) if known.reason.is_acute() => finding.only(Step::Pod { host: host.clone() }),
                _ => finding.only(Step::Status),
            },
        };
    };
    let shows = advice.cure == Cure::Request(Request::SHOW_RECOVERY);
    let usual = shows.then(|| "it shows which data is left, and asks before it changes anything".to_owned());
    let is_guess = advice.is_tentative && cluster.facts.statefulset.is_some();
    let usual =
        usual.or_else(|| is_guess.then(|| "unless the pod's log shows a mistake in its manifest".to_owned()));
    finding.advice.condition = advice.condition.map(str::to_owned).or(finding.advice.condition).or(usual);
    finding.follow(advice)
}
