//! Finds the certificate of a cluster's clients that expires first.
//!
//! **Invariant:** a host's own file counts, since the controller's copy may have been renewed without it.
//!
//! Not here: the certificates of applications (`apps`) and of Kubernetes, which `status` shows by themselves.

use super::certificates::{self, Holder};
use super::group;
use crate::context::cluster::{Cluster, EtcdContext, flag};
use crate::inventory;
use crate::pigsty::Checkout;
use futures::future::join_all;
use quorate_cluster::{Observation, Scheme};
use quorate_pki::cert::Certificate;
use quorate_pki::times;
use quorate_planner::clients::{FirstCertificate, Patroni, UnitState};
use std::time::Duration;

/// How long a host may take to show a file.
const FOR_HOST: Duration = Duration::from_secs(5);

/// The first of Patroni's, vip-manager's, etcdctl's, Prometheus's and the operator's.
pub(super) async fn first(
    context: &EtcdContext,
    cluster: &Cluster,
    seen: &Observation,
    patronis: &[Patroni],
) -> Option<FirstCertificate> {
    let member = cluster.spec.members.first()?;
    let scope = context.scope(&member.host);
    let mut all: Vec<(String, String, String)> = Vec::new();
    for patroni in patronis {
        let credentials =
            [&patroni.credentials].into_iter().chain(patroni.vip.as_ref().map(|it| &it.credentials));
        let files = credentials.flat_map(|it| &it.certificate);
        all.extend(files.map(|file| (patroni.host.clone(), file.path.clone(), file.text.clone())));
    }

    // the files of the roles are not read with their programs' settings
    let of_roles = patronis.iter().filter(|it| it.managed && it.state != UnitState::Unreachable);
    let mut holders: Vec<(String, Holder)> = of_roles.map(|it| (it.host.clone(), Holder::Patroni)).collect();
    if member.client.scheme() == Scheme::Https && !flag(&scope, "etcd_keep") && !Checkout::is_used(context) {
        let operator = std::fs::read_to_string(&cluster.pki.cert).unwrap_or_default();
        all.push(("the controller".to_owned(), crate::backups::relative(&cluster.pki.cert), operator));

        let answering = seen.members.iter().filter(|it| it.status.is_some()).filter_map(|it| it.host.clone());
        let pki = certificates::folder(&scope, "pki_dir", "files/pki");
        let mut monitors = group(context, "infra");
        monitors.retain(|host| pki.join(format!("etcd/{host}-prometheus.crt")).exists());
        holders.extend(answering.filter(|host| context.has_host(host)).map(|host| (host, Holder::Etcdctl)));
        holders.extend(monitors.into_iter().map(|host| (host, Holder::Prometheus)));
    }
    let found = join_all(holders.into_iter().map(|(host, holder)| on_host(context, host, holder))).await;
    all.extend(found.into_iter().flatten());

    let dated = |(host, path, pem): (String, String, String)| {
        Some((Certificate::load(pem.as_bytes()).ok()?.not_after, host, path))
    };
    let (ends, host, path) = all.into_iter().filter_map(dated).min()?;
    let is_due = inventory::limits(&scope).early_end(Some(ends), times::now()).is_some();
    Some(FirstCertificate { host, path, ends, days: (ends - times::now()).div_euclid(86_400), is_due })
}

/// The host, and the path and the text of its certificate.
async fn on_host(context: &EtcdContext, host: String, holder: Holder) -> Option<(String, String, String)> {
    let (_, path) = certificates::places(&context.scope(&host)).into_iter().find(|(it, _)| *it == holder)?;
    let pem = certificates::on_host(context, &host, FOR_HOST).await.certificates.remove(&holder)?;
    Some((host, path, pem))
}
