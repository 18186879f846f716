//! The renewal of certificates (the role `etcd_cert`): those that another tool has issued, and the metric of their dates.

use crate::reports::Loop;
use crate::vars::{Result, Vars, text, unique, without};
use quorate_planner::reports::{LiveView, Paths};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const SERVER: &str = "/etc/etcd/server.crt";
const CLIENT: &str = "/etc/etcd/client.crt";

#[derive(Debug, Serialize)]
pub(crate) struct Renewal {
    /// The member's certificates.
    needed: Vec<String>,
    /// Client certificates that are renewed if they exist: kubeadm's for the probes and the API server, and that of etcdctl.
    beside: Vec<String>,
}

pub(crate) fn renewal(vars: &Vars<'_>) -> Result<Renewal> {
    let (seen, is_foreign, mut used) =
        (vars.seen()?, vars.flag("etcd_foreign")?, vars.read::<Paths>("etcd_paths")?.cert);
    used.retain(|path| is_foreign || seen.file("etcd.conf").is_some_and(|conf| conf.contains(path)));
    let needed = unique([used, seen.process.certificates, vars.texts("etcd_cert_paths")?].concat());
    let mut beside = Vec::new();
    if let Some(folder) = needed.first().and_then(|path| std::path::Path::new(path).parent()) {
        let paths =
            [folder.join("healthcheck-client.crt"), folder.with_file_name("apiserver-etcd-client.crt")];
        beside.extend(paths.map(|path| path.display().to_string()));
    }
    beside.extend(needed.iter().any(|it| it == SERVER).then(|| CLIENT.to_owned()));
    Ok(Renewal { beside: without(beside, &needed), needed })
}

/// A certificate to renew.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Present {
    path: String,
    text: String,
    /// It is the operator's, on the controller.
    is_local: bool,
}

fn on_host(vars: &Vars<'_>) -> Result<Vec<Present>> {
    let files = vars.read::<LiveView>("etcd_cert_read")?.files.into_iter().flatten();
    Ok(files.map(|(path, text)| Present { path, text, is_local: false }).collect())
}

pub(crate) fn present_certificates(vars: &Vars<'_>) -> Result<Vec<Present>> {
    let mut all = on_host(vars)?;
    if vars.is_speaker()? {
        let path = vars.value("etcd_operator")?.get("cert").map_or_default(text);
        // a fresh clone has none, and borrows one from a host
        let text = Some(vars.text("etcd_cert_of_operator")?).filter(|text| !text.is_empty());
        all.extend(text.map(|text| Present { path, text: text + "\n", is_local: true }));
    }
    Ok(all)
}

/// The result of `etcd_certificate` or of `x509_certificate_info` in a loop.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Answer<T> {
    item: T,
    not_after: String,
    certificate: String,
    msg: String,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Renewed {
    /// The new text of files on the host, and of those on the controller.
    remote: BTreeMap<String, String>,
    local: BTreeMap<String, String>,
    refusal: String,
}

pub(crate) fn renewed(vars: &Vars<'_>) -> Result<Renewed> {
    let read: Vec<String> = on_host(vars)?.into_iter().map(|it| it.path).collect();
    let lost = without(renewal(vars)?.needed, &read);
    let mut failures: Vec<String> = lost.iter().map(|path| format!("{path}: it cannot be read")).collect();
    let mut renewed = Renewed::default();
    for Answer { item, not_after, certificate, msg } in
        vars.read::<Loop<Answer<Present>>>("etcd_cert_renewed")?.results
    {
        if not_after.is_empty() {
            failures.push(format!("{}: {msg}", item.path));
        } else if !certificate.is_empty() {
            if item.is_local { &mut renewed.local } else { &mut renewed.remote }
                .insert(item.path, certificate);
        }
    }
    if !failures.is_empty() {
        renewed.refusal = format!(
            "{}: cannot renew {}. Nothing was changed. Put the key of the cluster's CA into {}/ca.key for this run, and run \
             the same command again. kubeadm has it in /etc/kubernetes/pki/etcd/ca.key, RKE in the file cluster.rkestate",
            vars.host()?,
            failures.join("; "),
            vars.text("pki_dir")?
        );
    }
    if let Some(refusal) = vars.lacks(&["etcd_cert_renewed"])? {
        renewed.refusal = refusal;
    }
    Ok(renewed)
}

/// `pki_renew_days` for clients: a new CA and `etcd_cert=renew` replace every certificate.
pub(crate) fn client_renew_days(vars: &Vars<'_>) -> Result<i64> {
    let is_forced = ["renew", "ca", "ca_issue"].contains(&vars.text("etcd_cert")?.as_str());
    let given =
        vars.0.of_hosts(&[vars.host()?], "pki_renew_days")?.pop().and_then(|it| text(&it).parse().ok());
    Ok(if is_forced { 36_500 } else { given.unwrap_or(90) })
}

/// The certificates of a member whose dates are exported.
pub(crate) fn monitored_certificates(vars: &Vars<'_>) -> Result<Vec<String>> {
    let found: Vec<String> = on_host(vars)?.into_iter().map(|it| it.path).collect();
    let used = if found.is_empty() { vec![SERVER.to_owned(), CLIENT.to_owned()] } else { found };
    Ok([used, vec!["/etc/etcd/ca.crt".to_owned()]].concat())
}

/// The lines of the metric, one for each certificate that could be read.
pub(crate) fn expiry_metrics(vars: &Vars<'_>) -> Result<Vec<String>> {
    let line = |it: Answer<String>| {
        let time = jiff::civil::DateTime::strptime("%Y%m%d%H%M%SZ", &it.not_after).ok()?;
        let seconds = jiff::tz::Offset::UTC.to_timestamp(time).ok()?.as_second();
        Some(format!("etcd_certificate_not_after_seconds{{file={}}} {seconds}", serde_json::json!(it.item)))
    };
    Ok(vars.read::<Loop<Answer<String>>>("etcd_cert_ends")?.results.into_iter().filter_map(line).collect())
}
