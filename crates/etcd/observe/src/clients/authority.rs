//! The source of certificates for clients that no role sets up: the project's CA, or what a company's CA has signed.
//!
//! **Invariant:** a certificate that is issued here has no common name, so it is no login, and it opens no port for peers.
//!
//! Not here: the requests for a company's CA, and the checks of its certificates (`roles/etcd_clients/tasks/signed.yml`).

use super::certificates::{all_in, is_signed_by};
use quorate_pki::cert::{Certificate, CertificateFields};
use quorate_pki::general::GeneralName;
use quorate_pki::key::{Curve, Digest, KeySpec, PrivateKey};
use quorate_pki::keyfile::{self, KeyFormat};
use quorate_pki::name::{NameAttribute, X509Name};
use quorate_pki::{PkiError, ext, times};
use quorate_planner::certificates::lacks_one;
use quorate_planner::command::RENEW;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

const CLIENT_AUTH: &str = "1.3.6.1.5.5.7.3.2";

/// The files `ca.crt` and `ca.key`.
pub struct Authority {
    /// The CAs that the members trust; two while one replaces the other.
    pub all: String,
    folder: PathBuf,
    /// A company's CA signs, even if the key of an earlier one is still there.
    is_external: bool,
    /// The one whose key is there.
    signer: Option<(Certificate, PrivateKey)>,
}

impl Authority {
    pub fn in_folder(folder: &Path, is_external: bool) -> Self {
        let all = std::fs::read_to_string(folder.join("ca.crt")).unwrap_or_default();
        let key = std::fs::read(folder.join("ca.key")).ok().filter(|_| !is_external);
        let key = key.and_then(|it| keyfile::load(&Zeroizing::new(it), None).ok());
        let signer = key.and_then(|key| {
            let public = key.public().ok()?;
            Some((all_in(&all).into_iter().find(|it| it.public == public)?, key))
        });
        Self { all, folder: folder.to_owned(), is_external, signer }
    }

    /// What a company's CA has signed for the clients of a host, with its key.
    fn signed_for(&self, host: &str) -> Option<(String, Zeroizing<String>)> {
        let read =
            |suffix| std::fs::read_to_string(self.folder.join(format!("patroni/{host}.{suffix}"))).ok();
        Some((read("crt").filter(|_| self.is_external)?, read("key")?.into()))
    }

    /// Whether a client on this host has to get another certificate than this `chain`, which `is_ours` if Quorate has put it there.
    pub fn would_replace(&self, host: &str, chain: &str, is_ours: bool) -> bool {
        match (self.signed_for(host), &self.signer) {
            (Some((signed, _)), _) => lacks_one(chain, &signed),
            (None, Some((ca, _))) => !is_signed_by(chain, &ca.to_pem()),
            (None, None) => self.is_external && is_ours && !is_signed_by(chain, &self.all),
        }
    }

    /// A certificate for a client on this host, and its key. A new one is valid from `back_days` ago.
    pub fn issue(
        &self,
        host: &str,
        days: i64,
        back_days: i64,
    ) -> Result<(String, Zeroizing<String>), String> {
        let folder = self.folder.display();
        if self.is_external {
            return self.signed_for(host).ok_or_else(|| {
                format!(
                    "a company's CA has to sign it. Run {}, have {folder}/requests/patroni-{host}.csr signed, put the \
                     certificate into {folder}/signed/patroni-{host}.crt, and run the same command again",
                    RENEW.arg("--requests")
                )
            });
        }

        let (ca, ca_key) = self.signer.as_ref().ok_or_else(|| {
            format!("{folder}/ca.key is not the key of the CA. Put that key there for this run")
        })?;
        let seconds = |days: i64| days.clamp(0, 36_500) * 86_400;
        let made = || -> Result<_, PkiError> {
            let key = PrivateKey::generate(KeySpec::Ec(Curve::P256))?;
            let mut extensions = vec![
                ext::key_usage(&["digitalSignature".to_owned()], true)?,
                ext::extended(&[CLIENT_AUTH.to_owned()], false),
                // a peer port rejects a certificate with addresses, unless the connection comes from one of them
                ext::alt_names(&[GeneralName::parse("IP:0.0.0.0", "address")?], false),
            ];
            // the new CA has the name of the old one
            if let Some(identifier) = ext::find(&ca.extensions, ext::SUBJECT_KEY) {
                let key = Some(ext::read_subject_key(&identifier.value)?);
                extensions.push(ext::authority_key(&ext::Authority { key, issuer: None, serial: None }));
            }
            let fields = CertificateFields {
                issuer: &ca.subject,
                // Python 3.13 rejects an empty subject
                subject: &X509Name::of(vec![NameAttribute::named("OU", "client")?]),
                not_before: times::now() - seconds(back_days),
                not_after: times::now() + seconds(days),
                public: &key.public()?,
                extensions: &extensions,
            };
            let certificate = Certificate::make(&fields, ca_key, Digest::Sha256)?.to_pem();
            let key = keyfile::save(&key, KeyFormat::Pkcs8, None)?;
            Ok((certificate, Zeroizing::new(String::from_utf8_lossy(&key).into_owned())))
        };
        made().map_err(|error| error.to_string())
    }
}
