//! What keeps clients from a member that serves etcdctl on its host. Until a client is seen to suffer, it is only advice.

use quorate_planner::Kind;
use quorate_planner::clients::Severity;
use quorate_planner::endpoint::Endpoint;

use crate::cause::{Cause, Flaw};
use crate::cluster::{Cluster, Member};
use crate::repair::Repair;
use crate::setup::{is_loopback, urls};
use crate::treatment::{Finding, Look, Treat as _, finding};

pub(super) fn findings(cluster: &Cluster) -> Vec<Finding> {
    let suffers = cluster.clients.iter().any(|fault| fault.severity() == Severity::Broken);
    let kind = if suffers { Kind::Down } else { Kind::Advice };
    let members = cluster.members.iter().filter(|it| cluster.is_healthy(it) && !cluster.manages(&it.label));
    members
        .flat_map(|it| [only_inside(cluster, it, kind), advertised(cluster, it, kind), certificate(it, kind)])
        .flatten()
        .collect()
}

fn only_inside(cluster: &Cluster, member: &Member, kind: Kind) -> Option<Finding> {
    let setup = Some(&member.setup).filter(|setup| setup.has_own_network())?;
    let listed = setup.current("listen-client-urls").unwrap_or("http://localhost:2379");
    let own = urls(Some(listed));
    let is_inside =
        |url: &Endpoint| is_loopback(url) && !["0.0.0.0", "::"].contains(&url.address().host.as_str());
    let first = own.first().filter(|_| own.iter().all(is_inside))?;
    let at = |host: &str| Endpoint::new(first.scheme(), host, first.address().port).to_string();
    let settings =
        [("listen-client-urls", at("0.0.0.0")), ("advertise-client-urls", at(&setup.launcher.name))];
    let finding = finding(kind, Cause::OnlyInside).on(member).shown_by([format!("it listens at {listed}")]);
    let finding = finding.provided("unless its clients share the network of that container");
    // `set` would create the container again
    if setup.path("data-dir").is_none() || cluster.members.len() > 1 {
        let flags = settings.map(|(name, value)| format!("--{name}={value}")).join(" ");
        let purpose =
            format!("keep its data in a volume, and start it with {flags}; to see how it is started");
        return Some(finding.look(member, &purpose, Look::Command));
    }
    Some(super::set_everywhere(cluster, finding, &settings))
}

fn advertised(cluster: &Cluster, member: &Member, kind: Kind) -> Option<Finding> {
    let (setup, name) = (&member.setup, "advertise-client-urls");
    let is_own = |url: &Endpoint| is_loopback(url) && url.address().host != "0.0.0.0";
    let published = urls(setup.current(name));
    let first =
        published.first().filter(|_| published.iter().all(is_own) && setup.launcher.container.is_none())?;
    let open = urls(setup.current("listen-client-urls")).into_iter().find(|url| !is_own(url))?;
    let host = match open.address().host.as_str() {
        "0.0.0.0" | "::" => {
            let all = member.state.addresses.iter().filter(|it| !it.is_loopback()).map(ToString::to_string);
            all.min_by_key(|address| *address != member.label)?
        }
        host => host.to_owned(),
    };
    let wanted = Endpoint::new(open.scheme(), &host, open.address().port).to_string();
    let finding = finding(kind, Cause::AdvertisesItself(first.to_string())).on(member);
    let finding = finding.shown_by([format!("it listens at {open}")]);
    Some(match setup.set(name, Some(&wanted)) {
        Some(edit) => finding.provided("it restarts the member").repair(
            cluster,
            member,
            &[edit, vec![Repair::START]].concat(),
        ),
        None => finding.look(
            member,
            &format!("start it with --{name}={wanted}; to see how it is started"),
            Look::Command,
        ),
    })
}

/// The gateway connects to its own member, with the server's certificate.
fn certificate(member: &Member, kind: Kind) -> Option<Finding> {
    let setup = &member.setup;
    let has_gateway =
        setup.current("enable-grpc-gateway").map_or(setup.configuration.is_none(), quorate_settings::is_true);
    let is_checked =
        setup.current("trusted-ca-file").is_some() && setup.current("client-cert-file").is_none();
    let path = setup.path("cert-file").filter(|_| has_gateway && is_checked)?;
    member
        .state
        .certificates
        .iter()
        .find(|it| it.path == path && it.not_after.is_some() && !it.for_clients)?;
    let purpose = "have the cluster's CA issue one with serverAuth and clientAuth; to see the present one";
    let finding = finding(kind, Cause::Certificate(path.clone(), Flaw::NotForGateway)).on(member);
    Some(finding.look(member, purpose, Look::Certificate(path)))
}
