//! Certificates that do not work, or soon will not.

use quorate_host::Runtime;
use quorate_host::surroundings::Certificate;
use quorate_planner::facts::Health;
use quorate_planner::{Cure, Kind};

use super::obstacles::Obstacle;
use crate::cause::{Cause, Flaw};
use crate::cluster::{Cluster, Member};
use crate::repair::{FileRepair, Repair, Source};
use crate::setup::{TLS, is_loopback};
use crate::treatment::{Finding, Look, Step, Treat as _, finding};
use crate::units::{DAY, date};

/// etcd reads its certificate for each connection, so a wrong one harms at once. It reads its CA only when it starts.
pub(super) fn obstacle(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let own = member.state.certificates.iter().find_map(|it| own_problem(cluster, member, it));
    let mut obstacle = other_ca(cluster, member)
        .or(own.map(|it| Obstacle { is_immediate: true, ..it }))
        .or_else(|| unread_ca(cluster, member))?;
    if obstacle.fix.is_none() && !obstacle.finding.advice.cures() && cluster.manages(&member.label) {
        obstacle.finding = obstacle.finding.operate(cluster, Cure::Renew);
    }
    Some(obstacle)
}

/// The member does not serve, and has started before its file with CAs was written.
fn unread_ca(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let (setting, fix) = match cluster.health(member) {
        Health::Rejects(_) => ("trusted-ca-file", vec![Repair::START]),
        // the start follows by itself
        Health::NotServing(_) => ("peer-trusted-ca-file", Vec::new()),
        _ => return None,
    };
    let path = member.setup.path(setting).filter(|path| member.state.newer.contains(path))?;
    let is_rejected = !member.logged(120.0, &["unknown authority"]).is_empty();
    (is_rejected && !cluster.manages(&member.label)).then(|| Obstacle {
        is_immediate: true,
        ..Obstacle::new(Cause::UnreadCa(path))
            .fixed_by(fix)
            .or_look("restart the members one after another; to see whom this one rejects", Look::Log)
    })
}

fn own_problem(cluster: &Cluster, member: &Member, certificate: &Certificate) -> Option<Obstacle> {
    let (setup, path) = (&member.setup, &certificate.path);
    let is = |name: &str| setup.path(name).as_ref() == Some(path);
    let new = |cause| {
        let purpose = "have the cluster's CA issue a new one; to see the present one";
        Obstacle::new(cause).or_look(purpose, Look::Certificate(path.clone()))
    };
    let flawed = |flaw| new(Cause::Certificate(path.clone(), flaw));
    let Some(end) = certificate.not_after else { return Some(flawed(Flaw::Unreadable)) };
    if end <= cluster.now {
        let mut obstacle = new(Cause::Expired(path.clone())).shown_by(format!("it expired on {}", date(end)));
        (obstacle.finding, obstacle.fix) = renew(cluster, member, certificate, obstacle.finding);
        return Some(obstacle);
    }
    if certificate.not_before > cluster.now + 60 {
        return Some(flawed(Flaw::NotYetValid(certificate.not_before)));
    }
    if certificate.key_matches == Some(false) {
        let key = certificate.key.as_ref()?;
        let mut obstacle = if certificate.lacks_key {
            let purpose = "put the key there, or remove its passphrase with `openssl pkey`; to see the file";
            flawed(Flaw::NoKey(key.clone())).or_look(purpose, Look::Listing(key.clone()))
        } else {
            flawed(Flaw::OtherKey(key.clone()))
        };
        let Some(right) = &certificate.found_key else { return Some(obstacle) };
        obstacle = obstacle.shown_by(format!("{right} has its key"));
        let needs_file = |other: &Certificate| {
            other.path == *key || other.key.as_ref() == Some(key) && other.key_matches == Some(true)
        };
        if !member.state.certificates.iter().any(needs_file) {
            return Some(
                obstacle.fixed_by(vec![FileRepair::Copy { from: right.clone(), to: key.clone() }.into()]),
            );
        }
        let [_, name, _] =
            TLS.iter().find(|[cert, name, _]| is(cert) && setup.path(name).as_ref() == Some(key))?;
        let source = setup.source(name).filter(|_| setup.next(name) == Some(key));
        let fix = source.filter(|_| setup.configuration.is_none()).and_then(|_| setup.set(name, Some(right)));
        let purpose = format!("set {name} to {right}; to find its line");
        let search =
            Look::Line { text: key.clone(), file: setup.source(name).unwrap_or("/dev/null").to_owned() };
        return Some(obstacle.fixed_by(fix).or_look(&purpose, search));
    }
    let has_others = cluster.inventory.hosts.len() > 1;
    if is("peer-cert-file") && has_others && certificate.trusted == Some(false) {
        return Some(flawed(Flaw::NotSigned).shown_by(format!("its issuer is {}", certificate.issuer)));
    }
    if is("peer-cert-file")
        && has_others
        && !certificate.for_clients
        && setup.path("peer-trusted-ca-file").is_some()
        && setup.next("peer-client-cert-file").is_none()
    {
        return Some(flawed(Flaw::NotForClients));
    }
    let urls = [("peer-cert-file", setup.peer()), ("cert-file", setup.client())];
    let url = urls.into_iter().find(|(name, url)| {
        let is_verified =
            url.to_string().starts_with("https") && !is_loopback(url) && (*name == "cert-file" || has_others);
        is(name) && is_verified && !certificate.names.iter().any(|it| covers(it, &url.address().host))
    })?;
    let names = if certificate.names.is_empty() { "none".to_owned() } else { certificate.names.join(", ") };
    Some(flawed(Flaw::LacksName(url.1.address().host.clone())).shown_by(format!("its names: {names}")))
}

/// Whether a name in a certificate, such as `DNS:*.example.com`, stands for a host.
fn covers(name: &str, host: &str) -> bool {
    let name = name.split_once(':').map_or(name, |(_, name)| name).to_lowercase();
    let is_same_address = name.parse::<std::net::IpAddr>().is_ok_and(|ip| host.parse() == Ok(ip));
    name == host
        || is_same_address
        || name.strip_prefix("*.").is_some_and(|domain| host.split_once('.').is_some_and(|it| it.1 == domain))
}

fn peer_ca(member: &Member) -> Option<&Certificate> {
    let path = member.setup.path("peer-trusted-ca-file")?;
    member.state.certificates.iter().find(|it| it.path == path && !it.keys.is_empty())
}

/// The member trusts none of the CAs that two others have in common.
fn other_ca(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let own = peer_ca(member)?;
    let shares = |one: &Certificate, other: &Certificate| one.keys.iter().any(|key| other.keys.contains(key));
    let others: Vec<(&Member, &Certificate)> =
        cluster.others(member).filter_map(|it| Some((it, peer_ca(it)?))).collect();
    let [(first, theirs), (second, same), ..] = others[..] else { return None };
    if !shares(theirs, same) || others.iter().any(|(_, it)| shares(own, it)) {
        return None;
    }
    let mut obstacle = Obstacle::new(Cause::OtherCa(own.path.clone()));
    obstacle.finding.evidence.push(format!(
        "{} and {} trust {}; this is {}, with another key",
        first.label, second.label, theirs.issuer, own.issuer
    ));
    let path = member.setup.path("peer-cert-file");
    if let Some(signed) = member
        .state
        .certificates
        .iter()
        .find(|it| Some(&it.path) == path.as_ref() && it.trusted == Some(true))
    {
        obstacle = obstacle
            .provided(&format!("first have their CA issue {}, which this one has signed", signed.path));
    }

    let source = Source::File { host: first.label.clone(), path: theirs.path.clone() };
    let obstacle = obstacle.fixed_by(vec![Repair::Certify(own.path.clone(), source)]);
    Some(Obstacle { is_immediate: !cluster.is_healthy(member), ..obstacle })
}

/// A finding with its operation, or else with the repairs that it still needs, if there are any.
type Renewal = (Finding, Option<Vec<Repair>>);

fn renew(cluster: &Cluster, member: &Member, certificate: &Certificate, finding: Finding) -> Renewal {
    let (setup, path) = (&member.setup, &certificate.path);
    let is = |name: &str| setup.path(name).as_ref() == Some(path);
    let side =
        ["", "peer-", "client-", "peer-client-"].into_iter().find(|side| is(&format!("{side}cert-file")));
    let is_ca = side.is_none();
    let can_sign = !cluster.project.is_missing && !cluster.inventory.lacks_ca_key
        || setup.launcher.runtime == Runtime::StaticPod && path.starts_with("/etc/kubernetes/pki/etcd/");
    if cluster.manages(&member.label) || !is_ca && can_sign {
        return (finding.operate(cluster, if is_ca { Cure::RenewCa } else { Cure::Renew }), None);
    }
    match side.and_then(|side| setup.path(&format!("{side}key-file"))) {
        Some(key) => sign_again(cluster, member, certificate, key, finding),
        None => (finding, None),
    }
}

fn sign_again(
    cluster: &Cluster,
    member: &Member,
    certificate: &Certificate,
    key: String,
    mut finding: Finding,
) -> Renewal {
    let signs = |it: &&Certificate| {
        it.issuer == certificate.issuer && it.key_matches.is_none() && it.found_key.is_some()
    };
    let signer = [member]
        .into_iter()
        .chain(cluster.others(member))
        .find_map(|it| Some((it, it.state.certificates.iter().find(signs)?)));
    let (host, ca, ca_key) = match signer {
        Some((host, ca)) => {
            (Some(host.label.clone()), ca.path.clone(), ca.found_key.clone().unwrap_or_default())
        }
        None if member.setup.is_quorates() => {
            let mut there = Cluster { project: crate::Project::default(), ..cluster.clone() };
            there.inventory.lacks_ca_key = false;
            let finding = finding.provided("in the folder of its project, which has the CA");
            return (finding.operate(&there, Cure::Renew), None);
        }
        None => {
            finding = finding.provided("in a folder with the CA as ca.crt and ca.key");
            (None, "ca.crt".to_owned(), "ca.key".to_owned())
        }
    };
    (finding, Some(vec![Repair::Certify(certificate.path.clone(), Source::Signed { key, host, ca, ca_key })]))
}

/// Makes one finding of the certificates that have ended, or soon will, and that are signed again without a restart.
pub(super) fn together(findings: Vec<Finding>) -> Vec<Finding> {
    let has_ended = |it: &Finding| match it.reason.root() {
        Cause::Expired(_) | Cause::ClientExpired(_) => Some(true),
        Cause::Expiring { .. } => Some(false),
        _ => None,
    };
    let signs = |step: &Step| {
        let is_signing = |repair: &Repair| matches!(repair, Repair::Certify(_, Source::Signed { .. }));
        matches!(step, Step::Repair { repairs, interrupts: false, .. } if repairs.iter().all(is_signing))
    };
    let is_signed =
        |it: &Finding| has_ended(it).is_some() && it.advice.cures() && it.advice.steps.iter().all(signs);
    let mut groups: Vec<Vec<Finding>> = Vec::new();
    for new in findings {
        let fits = |it: &Finding| {
            is_signed(it)
                && (it.kind, has_ended(it), &it.advice.condition)
                    == (new.kind, has_ended(&new), &new.advice.condition)
        };
        match groups.iter_mut().find(|group| is_signed(&new) && fits(&group[0])) {
            Some(group) => group.push(new),
            None => groups.push(vec![new]),
        }
    }
    let unite = |mut group: Vec<Finding>| {
        if group.len() == 1 {
            return group.remove(0);
        }
        let reason = Cause::SeveralCertificates { have_expired: has_ended(&group[0]) == Some(true) };
        let evidence = group.iter().map(|it| format!("{}: {}", it.hosts.join(", "), it.reason)).collect();
        let mut all = Finding { reason, evidence, ..group.remove(0) };
        for other in group {
            super::add_new(&mut all.hosts, other.hosts);
            all.advice.steps.extend(other.advice.steps);
        }
        all
    };
    groups.into_iter().map(unite).collect()
}

/// Each certificate, or each CA, that ends as soon as the one which the planner has found.
pub(super) fn expiring(cluster: &Cluster, of_cas: bool) -> Vec<Finding> {
    let one = |member: &Member, certificate: &Certificate| {
        let end = cluster.inventory.limits.early_end(certificate.not_after, cluster.now);
        let (path, end) = (certificate.path.clone(), end.filter(|end| *end > cluster.now)?);
        let left = format!("in {} days, members and clients will reject it", (end - cluster.now) / DAY);
        let finding =
            finding(Kind::Later, Cause::Expiring { path: path.clone(), end }).on(member).shown_by([left]);
        let (finding, fix) = renew(cluster, member, certificate, finding);
        let finding = finding.repair(cluster, member, &fix.unwrap_or_default());
        let purpose = "replace the CA, and all certificates that it has signed; to see the present one";
        Some(if finding.advice.cures() {
            finding
        } else {
            finding.look(member, purpose, Look::Certificate(path))
        })
    };
    let all = cluster
        .members
        .iter()
        .flat_map(|member| member.state.certificates.iter().map(move |it| (member, it)));
    all.filter(|(_, it)| it.key.is_none() == of_cas).filter_map(|(member, it)| one(member, it)).collect()
}

/// A client's certificate that has expired, with its cure.
pub(super) fn of_client(cluster: &Cluster, member: &Member, certificate: &Certificate) -> Option<Finding> {
    let finding = finding(Kind::Later, Cause::ClientExpired(certificate.path.clone())).on(member);
    let finding = finding.provided("unless no client uses it");
    let (finding, fix) = sign_again(cluster, member, certificate, certificate.key.clone()?, finding);
    Some(finding.repair(cluster, member, &fix.unwrap_or_default()))
}
