//! The certificates of a member: their names, the files to copy, and whether the host would accept them.

use crate::cluster::{is_any, is_ip, listeners};
use crate::decisions::decisions;
use crate::reports::{Loop, Stat};
use crate::vars::{Result, Vars, unique};
use quorate_host::Site;
use quorate_planner::command::RENEW_CA;
use quorate_planner::reports::Paths;
use serde::{Deserialize, Serialize};

decisions! {
    /// The names in a member's certificate.
    Names {
        /// The addresses of `etcd_me`, and `etcd_sans`: clients and members connect to these. A company's CA may issue
        /// no certificate for the others.
        needed: Vec<String>,
        /// These, the loopback address, the names of the member and the host, and the addresses of `etcd_listen` and
        /// `etcd_peer_listen`.
        all: Vec<String>,
    }
}

/// All names that a member's certificate would have.
pub(crate) fn all_names(vars: &Vars<'_>) -> Result<Vec<String>> {
    Ok(names(vars)?.all)
}

pub(crate) fn names(vars: &Vars<'_>) -> Result<Names> {
    let (me, host, given) = (vars.me()?, vars.host()?, vars.texts("etcd_sans")?);
    let mut own = vec![me.address.clone(), me.peer_address()];
    own.dedup_by(|peer, client| peer.eq_ignore_ascii_case(client));
    let addresses: Vec<String> = own
        .iter()
        .map(|address| format!("{}:{address}", if is_ip(address) { "IP" } else { "DNS" }))
        .collect();
    let mut all = addresses.clone();
    all.extend(["IP:127.0.0.1".into(), "DNS:localhost".into(), format!("DNS:{}", me.name)]);
    all.extend((!is_ip(&host)).then(|| format!("DNS:{host}")));
    let listens =
        unique([listeners(vars, "etcd_listen")?.1, listeners(vars, "etcd_peer_listen")?.1].concat());
    all.extend(
        listens
            .iter()
            .filter(|it| !is_any(it) && *it != "127.0.0.1" && !own.contains(it))
            .map(|it| format!("IP:{it}")),
    );
    all.extend(given.clone());
    Ok(Names { needed: [addresses, given].concat(), all })
}

decisions! {
    /// The certificate of etcdctl on a member's host.
    Etcdctl {
        /// Its file on the controller, below `pki_dir`.
        present: String,
        /// By `etcd_ctl_certificate`, it has the member's name, as earlier releases issued it.
        shares_name: bool,
        /// The common name that it gets.
        name: String,
    }
}

pub(crate) fn etcdctl(vars: &Vars<'_>) -> Result<Etcdctl> {
    let (folder, host, member) = (vars.text("pki_dir")?, vars.host()?, vars.me()?.name);
    let is_external = !vars.text("pki_ca_file")?.is_empty();
    let present = if is_external {
        Some(vars.text("pki_cert_file")?)
            .filter(|it| !it.is_empty())
            .unwrap_or_else(|| format!("{folder}/signed/etcd-{host}-client.crt"))
    } else {
        format!("{folder}/etcd/{host}-client.crt")
    };
    let shares_name =
        vars.read::<Certificate>("etcd_ctl_certificate")?.subject.get("commonName") == Some(&member);
    Ok(Etcdctl {
        present,
        shares_name,
        name: if shares_name && !is_external { member } else { member + "-etcdctl" },
    })
}

/// A file to copy from `pki_dir`.
#[derive(Debug, Serialize)]
pub(crate) struct Copy {
    src: String,
    dest: String,
    /// `None` for a file of others, which keeps its own.
    #[serde(flatten)]
    rights: Option<Rights>,
}

#[derive(Debug, Serialize)]
struct Rights {
    owner: String,
    group: String,
    mode: &'static str,
}

/// The result of `x509_certificate_info`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Certificate {
    subject: std::collections::BTreeMap<String, String>,
    subject_alt_name: Vec<String>,
    expired: bool,
}

/// The files to copy, keys before certificates. A container or pod that Quorate did not create keeps its certificates
/// if they work, unless the run is there to replace them.
pub(crate) fn certificate_files(vars: &Vars<'_>) -> Result<Vec<Copy>> {
    let (paths, host) = (vars.read::<Paths>("etcd_paths")?, vars.host()?);
    let found = vars.read::<Loop<Stat>>("etcd_their_files")?.results;
    let theirs: Vec<String> = found.into_iter().filter(|it| it.stat.exists).map(|it| it.item).collect();
    let replaces = theirs.is_empty() || vars.flag("etcd_cert_replaces")? || distrusts(vars)?;
    let works =
        paths.key.iter().all(|key| theirs.contains(key)) && valid_certificates(vars)? == paths.cert.len();
    let member = [vars.text("etcd_owner")?, vars.text("etcd_group")?];
    let root = if vars.is_process()? { member.clone() } else { ["root".to_owned(), "root".to_owned()] };
    let folder = vars.path("/etc/etcd")?;
    let own = |name: &str| vec![format!("{folder}/{name}")];
    let table = [
        (format!("etcd/{host}.key"), paths.key.clone(), &member, "0600"),
        (format!("etcd/{host}.crt"), paths.cert.clone(), &member, "0644"),
        (format!("etcd/{host}-client.key"), own("client.key"), &root, "0600"),
        (format!("etcd/{host}-client.crt"), own("client.crt"), &root, "0644"),
        ("ca.crt".to_owned(), unique([paths.ca.clone(), own("ca.crt")].concat()), &root, "0644"),
    ];
    let mut files = Vec::new();
    for (src, places, [owner, group], mode) in table {
        for dest in places {
            let is_theirs = theirs.contains(&dest);
            if !is_theirs || replaces || !(works || paths.ca.contains(&dest)) {
                let rights =
                    (!is_theirs).then(|| Rights { owner: owner.clone(), group: group.clone(), mode });
                files.push(Copy { src: src.clone(), dest, rights });
            }
        }
    }
    Ok(files)
}

/// How many of the member's present certificates are valid for its address.
fn valid_certificates(vars: &Vars<'_>) -> Result<usize> {
    let address = vars.me()?.address;
    let wildcard = format!("DNS:*{}", address.find('.').map_or("", |at| &address[at..]));
    let names = [format!("IP:{address}"), format!("DNS:{address}"), wildcard];
    let all = vars.read::<Loop<Certificate>>("etcd_their_certs")?.results;
    Ok(all
        .iter()
        .filter(|it| !it.expired && it.subject_alt_name.iter().any(|name| names.contains(name)))
        .count())
}

/// Whether the member trusts CAs, but none of those on the controller.
pub(crate) fn distrusts(vars: &Vars<'_>) -> Result<bool> {
    let trusted = vars.read::<Site>("etcd_trusts")?.trusts;
    Ok(quorate_planner::certificates::distrusts(&trusted, &vars.text("etcd_ca_here")?))
}

/// The controller issues certificates, but hosts verify them, with their own clock and their own CA file.
pub(crate) fn trust_refusal(vars: &Vars<'_>) -> Result<String> {
    if let Some(refusal) = vars.lacks(&["etcd_trusts"])? {
        return Ok(refusal);
    }

    let (host, clock) = (vars.host()?, vars.read::<Site>("etcd_trusts")?.clock);
    let behind = vars.number("etcd_clock")?.saturating_sub(clock);
    let days_back = if vars.value("pki_back_days")?.is_null() { 1 } else { vars.number("pki_back_days")? };
    if behind >= days_back.saturating_mul(43_200) || behind <= -30 * 86_400 {
        return Ok(format!(
            "the clock of {host} is {} s {} the controller's: new certificates would not be valid there. Nothing was \
             changed. Correct the clock first",
            behind.unsigned_abs(),
            if behind > 0 { "behind" } else { "ahead of" }
        ));
    }
    let has_member = vars.value("etcd_seen")?.get("wal").is_none_or(quorate_value::Value::is_truthy)
        || vars.seen()?.is_live();
    // the CA of a member that is purged does not matter
    let is_purged = vars.flag("etcd_is_purged")? || !vars.is_existing()? && vars.flag("etcd_may_clean")?;
    if !has_member || is_purged || vars.flag("etcd_ca_anew")? || !distrusts(vars)? {
        return Ok(String::new());
    }

    let (folder, theirs) = (vars.text("etcd_ca_dir")?, vars.read::<Paths>("etcd_paths")?.ca);
    let controller = if vars.text("etcd_ca_here")?.is_empty() {
        format!("does not have it: {folder}/ca.crt is missing")
    } else {
        format!("has another CA in {folder}/ca.crt")
    };
    let source = if vars.flag("etcd_foreign")? {
        ": with RKE they are kube-ca.pem and kube-ca-key.pem, with kubeadm /etc/kubernetes/pki/etcd/ca.crt and ca.key".to_owned()
    } else {
        format!(
            ", from the controller that created the cluster. If they are lost, replace the CA of all members, with an \
             outage of seconds: {RENEW_CA}"
        )
    };
    Ok(format!(
        "etcd on {host} trusts the CA in {}, but the controller {controller}. Nothing was changed. Copy the cluster's \
         ca.crt and ca.key to {folder}{source}",
        theirs.first().map_or("/etc/etcd/ca.crt", String::as_str)
    ))
}
