//! Renewing certificates, and replacing a cluster's CA: which stages a run has, and what forbids it.
//!
//! In: the request, the files of the CA on the controller, and what is known of one member and of its cluster. Out: the
//! [`Stages`], or a [`CertificateRefusal`].
//!
//! **Invariant:** a CA is replaced member by member only while all voters are healthy and trust the same one. Otherwise
//! handshakes fail anyway, and all members get the new one at once.
//!
//! Not here: the stages themselves (`roles/etcd_cert`).

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::command::{RENEW, RENEW_CA, SYNC};
use crate::urls::ListedCluster;
use crate::{Advice, Cure, Request};

/// A certificate that ends within so many days is renewed: every one.
const ALWAYS: u32 = 36500;

/// What is known about the certificates of one member.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct CertificateInput {
    /// Its host.
    pub host: String,
    /// `etcd_cert`.
    pub mode: String,
    /// `etcd_tls`.
    pub tls: bool,
    /// The hosts of the cluster that are not in the run.
    pub rest: Vec<String>,
    /// `pki_renew_days`.
    pub renew_days: u32,
    /// `pki_dir`.
    pub directory: String,
    /// The names of the files in it.
    pub files: Vec<String>,
    /// `pki_ca_file` names a CA of others.
    pub is_external: bool,
    /// The CA has expired.
    pub has_expired: bool,
    /// The end of its validity.
    pub not_after: String,
    /// The host has a member's configuration.
    pub is_configured: bool,
    /// Another tool has issued its certificates.
    pub is_foreign: bool,
    /// Its certificates, as far as they are known.
    pub certificates: Vec<String>,
    /// Other programs on its host that use its CA.
    pub ca_users: Vec<String>,
    /// A member trusts none of the CAs on the controller.
    pub is_distrusted: bool,
    /// The controller lacks the certificates of the members, as after an import.
    #[serde(default)]
    pub lacks_members: bool,
    /// The hosts of the cluster that are in the run.
    pub here: Vec<String>,
    /// The cluster.
    pub cluster: ListedCluster,
}

/// The stages of a run, in their order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Stages {
    /// All members stop, and start with a new CA.
    pub at_once: bool,
    /// Members restart one after another.
    pub rolls: bool,
    /// Create a second CA, which all members trust.
    pub trusts: bool,
    /// Members that trust only the old CA are restarted first, after an interrupted run.
    pub catches_up: bool,
    /// The second CA signs from now on.
    pub switches: bool,
    /// Issue certificates.
    pub issues: bool,
    /// Those that end within so many days.
    pub renew_days: u32,
    /// The hosts that get them one after another, so that a certificate that does not work affects only one member.
    /// Without a quorum, all get theirs at once.
    pub turns: Vec<String>,
    /// Members trust only the new CA.
    pub drops: bool,
}

impl Stages {
    /// What the run stops, and whom it locks out, if the members stop trusting their present CA.
    pub fn warning(&self, cluster: &str, hosts: &[&str]) -> Option<String> {
        let hosts = hosts.join(", ");
        let stops = match (self.at_once, self.drops) {
            (true, _) => format!(
                "all its members ({hosts}) stop at once, since the controller has no CA that works with them, and there is \
                 no rollback. If a colleague or a vault has the keys of this project, copy these instead"
            ),
            (false, true) => format!("its members ({hosts}) restart one by one"),
            (false, false) => return None,
        };
        Some(format!(
            "cluster {cluster} gets a new CA, and {stops}. The Patronis, vip-managers and Prometheus of the inventory \
             get new certificates. Every other client, and every other copy of this project, is locked out until it has the \
             new CA and a new certificate"
        ))
    }
}

/// Why no certificate is changed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the sentence of each variant explains it and its fields")]
pub enum CertificateRefusal {
    NoTls,
    InvalidMode,
    OutsideRun(Vec<String>),
    NoMember(String),
    NotListed(String),
    CaOfOthers { host: String, users: Vec<String> },
    UnknownFiles(String),
    CaExpired(String),
    NoKey { directory: String, is_foreign: bool },
    ExternalCa,
    NotHealthy(String),
    NoNewCa,
}

impl CertificateRefusal {
    /// The operation that leads out, which is not checked yet.
    pub fn cure(&self) -> Option<Advice> {
        let (condition, request) = match self {
            Self::NoMember(_) => ("to create its member, with certificates", Request::SYNC),
            Self::NotListed(host) => {
                ("to give it a member instead", Request::Add { hosts: vec![host.clone()] })
            }
            _ => return None,
        };
        Some(Advice::new(Some(condition), Cure::Request(request)))
    }
}

impl fmt::Display for CertificateRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&match self {
            Self::NoTls => "the cluster does not use TLS (etcd_tls: false), so it has no certificates".to_owned(),
            Self::InvalidMode => "invalid etcd_cert: expected renew, ca, ca_trust, ca_issue or ca_drop".to_owned(),
            Self::OutsideRun(hosts) => format!(
                "a CA is replaced for all members together, but {} is not in this run: run it without -l",
                hosts.join(", ")
            ),
            Self::NoMember(host) => format!("{host} has no etcd"),
            Self::NotListed(host) => format!(
                "{host} is in the inventory, but not a member. If its member was moved or removed, delete the host there"
            ),
            Self::CaOfOthers { host, users } => format!(
                "{host}: Quorate does not replace the CA of this cluster, since {}. Replace it with the tool that set \
                 the cluster up (RKE: `rke cert rotate --rotate-ca`; kubeadm: \"Manual Rotation of CA Certificates\" in \
                 the manual of Kubernetes). To renew only the certificates: {RENEW}",
                if users.is_empty() {
                    "another tool has issued its certificates (if it was Quorate, delete etcd_keep from the inventory)".to_owned()
                } else {
                    format!("{} would not trust the new one", users.join(", "))
                }
            ),
            Self::UnknownFiles(host) => format!(
                "{host}: cannot determine which certificates its member uses, since Quorate did not set it up. List the \
                 files of its cert-file and peer-cert-file in the inventory: etcd_cert_paths: [PATH, …]"
            ),
            Self::CaExpired(when) => format!(
                "the CA expired{}{when}: the certificates that it signed are no longer valid, and members stay connected \
                 only until one of them restarts. To replace the CA, with an outage of seconds: {RENEW_CA}",
                if when.is_empty() { "" } else { " on " }
            ),
            Self::NoKey { directory, is_foreign } => format!(
                "{directory}/ca.key does not exist, and is needed to sign certificates. Put the key there for this run, \
                 and run the same command again. {}",
                if *is_foreign {
                    "kubeadm has it in /etc/kubernetes/pki/etcd/ca.key, RKE in the file cluster.rkestate".to_owned()
                } else {
                    format!("If the key is lost, replace the CA with {RENEW_CA}, which restarts the members one by one")
                }
            ),
            Self::ExternalCa => format!(
                "this cluster uses an external CA (pki_ca_file), which Quorate cannot replace. Put the certificates of \
                 the old and the new CA into that file, then run {RENEW}, and {SYNC}"
            ),
            Self::NotHealthy(why) => format!(
                "not every member is healthy: {why}. A member that does not get the new CA could no longer connect to \
                 the others"
            ),
            Self::NoNewCa => {
                let trust = RENEW.arg("-e").arg("etcd_cert=ca_trust");
                format!("there is no new CA to issue certificates. First run {trust}")
            }
        })
    }
}

/// Whether a member trusts CAs, but none of those on the controller. There are two while the CA is replaced.
pub fn distrusts(trusted: &str, ours: &str) -> bool {
    let (trusted, ours) = (bodies(trusted), bodies(ours));
    !trusted.is_empty() && !trusted.iter().any(|it| ours.contains(it))
}

/// Whether a file of CAs lacks one of those in another.
pub fn lacks_one(trusted: &str, wanted: &str) -> bool {
    let trusted = bodies(trusted);
    bodies(wanted).iter().any(|it| !trusted.contains(it))
}

fn bodies(pem: &str) -> Vec<String> {
    let bodies =
        pem.split("-----BEGIN CERTIFICATE-----").skip(1).filter_map(|rest| rest.split("-----").next());
    bodies.map(|body| body.split_whitespace().collect()).collect()
}

impl CertificateInput {
    /// Decides on the stages.
    pub fn decide(&self) -> Result<Stages, CertificateRefusal> {
        use CertificateRefusal as Refusal;
        let (mode, host) = (self.mode.as_str(), self.host.clone());
        let has = |name: &str| self.files.iter().any(|it| it == name);
        let changes_ca = ["ca", "ca_trust", "ca_issue", "ca_drop"].contains(&mode);
        // an interrupted run leaves the expired CA beside the new one
        let is_old = self.has_expired || has("ca.expired.crt");
        // the first stage needs certificates of the old CA
        let cannot_roll = self.lacks_members && !has("ca.key") && !self.is_external;
        let at_once = is_old || mode == "ca" && (cannot_roll || self.is_distrusted || !self.cluster.quorum);
        let rolls = changes_ca && !at_once;
        // without a member, its files are unknown, or a new certificate cannot be tested
        let needs_member = if self.is_foreign {
            self.certificates.is_empty()
        } else {
            !self.is_configured || mode == "renew"
        };
        let refusals = [
            (!self.tls).then_some(Refusal::NoTls),
            (!changes_ca && !["", "renew"].contains(&mode)).then_some(Refusal::InvalidMode),
            (changes_ca && !self.rest.is_empty()).then(|| Refusal::OutsideRun(self.rest.clone())),
            (needs_member && self.cluster.lacks(&host)).then(|| Refusal::NotListed(host.clone())),
            (!self.is_configured).then(|| Refusal::NoMember(host.clone())),
            (changes_ca && (self.is_foreign || !self.ca_users.is_empty()))
                .then(|| Refusal::CaOfOthers { host: host.clone(), users: self.ca_users.clone() }),
            (self.is_foreign && self.certificates.is_empty()).then(|| Refusal::UnknownFiles(host.clone())),
            (is_old && mode != "ca").then(|| {
                Refusal::CaExpired(if self.has_expired { self.not_after.clone() } else { String::new() })
            }),
            (mode == "renew" && !self.is_external && !has("ca.key"))
                .then(|| Refusal::NoKey { directory: self.directory.clone(), is_foreign: self.is_foreign }),
            (rolls && self.is_external).then_some(Refusal::ExternalCa),
            self.cluster.trouble().filter(|_| rolls).map(Refusal::NotHealthy),
            (mode == "ca_issue" && !has("ca.next.crt")).then_some(Refusal::NoNewCa),
        ];
        if let Some(refusal) = refusals.into_iter().flatten().next() {
            return Err(refusal);
        }
        let includes = |stage: &str| rolls && (mode == "ca" || mode == stage);
        Ok(Stages {
            at_once,
            rolls,
            trusts: includes("ca_trust"),
            catches_up: mode == "ca_issue",
            switches: includes("ca_issue"),
            issues: includes("ca_issue") || !changes_ca,
            renew_days: if mode.is_empty() { self.renew_days } else { ALWAYS },
            turns: self.here.iter().filter(|_| self.cluster.quorum).cloned().collect(),
            drops: includes("ca_drop"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decide(mode: &str, change: impl FnOnce(&mut CertificateInput)) -> Result<Stages, CertificateRefusal> {
        let mut input = CertificateInput {
            host: "a".into(),
            mode: mode.into(),
            tls: true,
            renew_days: 30,
            files: vec!["ca.key".into(), "ca.next.crt".into()],
            is_configured: true,
            ..CertificateInput::default()
        };
        input.cluster.quorum = true;
        change(&mut input);
        input.decide()
    }

    #[test]
    fn each_mode_has_its_stages() {
        let stages = |mode| {
            decide(mode, |_| ()).map(|it| (it.trusts, it.switches, it.issues, it.drops, it.renew_days))
        };
        assert_eq!(stages(""), Ok((false, false, true, false, 30)));
        assert_eq!(stages("renew"), Ok((false, false, true, false, ALWAYS)));
        assert_eq!(stages("ca"), Ok((true, true, true, true, ALWAYS)));
        assert_eq!(stages("ca_trust"), Ok((true, false, false, false, ALWAYS)));
        assert_eq!(stages("ca_issue"), Ok((false, true, true, false, ALWAYS)));
        assert_eq!(stages("ca_drop"), Ok((false, false, false, true, ALWAYS)));
    }

    #[test]
    fn members_that_cannot_connect_get_a_new_ca_at_once() {
        let changes: [fn(&mut CertificateInput); 4] = [
            |it| it.has_expired = true,
            |it| it.files.push("ca.expired.crt".into()),
            |it| it.is_distrusted = true,
            |it| it.cluster.quorum = false,
        ];
        for change in changes {
            assert_eq!(
                decide("ca", change),
                Ok(Stages { at_once: true, renew_days: ALWAYS, ..Stages::default() })
            );
        }
        let turns = |quorum| {
            decide("renew", |it| (it.here, it.cluster.quorum) = (vec!["a".into()], quorum)).unwrap().turns
        };
        assert_eq!((turns(true).len(), turns(false).len()), (1, 0));
        assert!(decide("renew", changes[3]).is_ok_and(|it| it.issues && !it.at_once));
    }

    fn on_host(host: &str) -> ListedCluster {
        serde_json::from_value(serde_json::json!({"quorum": true, "members": [{"host": host}]})).unwrap()
    }

    #[test]
    fn each_obstacle_is_refused() {
        let refusal =
            |mode, change: fn(&mut CertificateInput)| format!("{:?}", decide(mode, change).unwrap_err());
        for (found, name) in [
            (refusal("", |it| it.tls = false), "NoTls"),
            (refusal("all", |_| ()), "InvalidMode"),
            (refusal("ca", |it| it.rest.push("b".into())), "OutsideRun"),
            (refusal("", |it| it.is_configured = false), "NoMember"),
            (refusal("", |it| (it.is_foreign, it.cluster) = (true, on_host("b"))), "NotListed"),
            (refusal("", |it| (it.is_foreign, it.cluster) = (true, on_host(""))), "UnknownFiles"),
            (refusal("ca", |it| it.is_foreign = true), "CaOfOthers"),
            (refusal("ca_drop", |it| it.ca_users.push("kube-apiserver".into())), "CaOfOthers"),
            (refusal("", |it| it.is_foreign = true), "UnknownFiles"),
            (refusal("renew", |it| it.has_expired = true), "CaExpired"),
            (refusal("renew", |it| it.files.clear()), "NoKey"),
            (refusal("ca", |it| it.is_external = true), "ExternalCa"),
            (refusal("ca_trust", |it| it.cluster.quorum = false), "NotHealthy"),
            (refusal("ca_issue", |it| it.files.clear()), "NoNewCa"),
        ] {
            assert!(found.starts_with(name), "{found}, not {name}");
        }
    }

    #[test]
    fn advice_depends_on_who_has_issued_the_certificates() {
        let says = |mode, change: fn(&mut CertificateInput), text| {
            let message = decide(mode, change).unwrap_err().to_string();
            assert!(message.contains(text), "{message}");
        };
        says("ca", |it| it.is_foreign = true, "another tool has issued");
        says("ca", |it| it.ca_users.push("kubelet".into()), "kubelet would not trust");
        says("", |it| (it.has_expired, it.not_after) = (true, "Monday".into()), "the CA expired on Monday:");
        says("", |it| it.files.push("ca.expired.crt".into()), "the CA expired:");
        says("renew", |it| it.files.clear(), "If the key is lost");
        says(
            "renew",
            |it| (it.files, it.is_foreign, it.certificates) = (vec![], true, vec!["a.crt".into()]),
            "kubeadm has it",
        );
    }
}
