//! The client certificate for connections to members, and the CA that their certificates are checked with.
//!
//! In: PEM data. Out: two rustls configurations, for gRPC (ALPN `h2`) and for the peer port (HTTP/1.1).
//!
//! **Invariant:** the private key is parsed once, then its PEM data is wiped. No getter, `Debug` or `Display` shows it.
//!
//! etcd requires `clientAuth` among the extended key usages of the certificate, or no extended key usages at all. On
//! the peer port, it compares the client's IP address with the SANs of the certificate; a certificate without SANs is
//! accepted. With `client-cert-auth` on, a certificate with `CN=root` also authenticates as the user `root`. This needs
//! no token, so it still works after the quorum is lost.

mod keys;

use std::fmt;
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use zeroize::Zeroizing;

use crate::endpoint::Address;

/// Why PEM data is not a usable identity. The messages never quote the data.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The CA file has no certificate.
    #[error("the CA file has no certificate")]
    NoCa,
    /// The data is not PEM, or not of the expected kind.
    #[error("cannot read the {what}: {why}")]
    Unreadable {
        /// The CA file, the certificate or the key.
        what: &'static str,
        /// The parser's reason.
        why: String,
    },
    /// The public key in the certificate does not belong to the private key.
    #[error("the client certificate does not belong to the client key")]
    Mismatch,
    /// Any other error of rustls.
    #[error("cannot use the client certificate and key: {0}")]
    Unusable(rustls::Error),
}

/// CA, certificate and key for TLS handshakes. Cheap to clone.
#[derive(Clone)]
pub struct ClientIdentity {
    grpc: Arc<ClientConfig>,
    http: Arc<ClientConfig>,
    certified: bool,
    /// The CA and the certificate, as they were given.
    source: Arc<[u8]>,
}

impl PartialEq for ClientIdentity {
    fn eq(&self, other: &Self) -> bool {
        self.source == other.source
    }
}

impl fmt::Debug for ClientIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientIdentity").field("client_certificate", &self.certified).finish_non_exhaustive()
    }
}

impl ClientIdentity {
    /// Creates an identity that trusts `ca_pem` (one or more certificates) and presents `cert_pem` with `key_pem`
    /// (PKCS#8, SEC1 or PKCS#1).
    pub fn new(ca_pem: &[u8], cert_pem: &[u8], key_pem: Zeroizing<Vec<u8>>) -> Result<Self, IdentityError> {
        let chain = certificates("client certificate", cert_pem)?;
        if chain.is_empty() {
            let why = "it has no certificate".to_owned();
            return Err(IdentityError::Unreadable { what: "client certificate", why });
        }
        let key = PrivateKeyDer::from_pem_slice(&key_pem)
            // the parser's message may quote the key, so it is not used
            .map_err(|_| IdentityError::Unreadable {
                what: "client key",
                why: "it is not a PEM private key".into(),
            })?;
        let builder = Self::builder(ca_pem)?;
        let config = builder.with_client_auth_cert(chain, key).map_err(|error| match error {
            rustls::Error::InconsistentKeys(_) => IdentityError::Mismatch,
            other => IdentityError::Unusable(other),
        })?;
        Ok(Self::from_config(config, ca_pem, cert_pem))
    }

    /// Creates an identity that trusts `ca_pem` and has no client certificate, for clusters with TLS but without client
    /// authentication.
    pub fn trust_only(ca_pem: &[u8]) -> Result<Self, IdentityError> {
        Ok(Self::from_config(Self::builder(ca_pem)?.with_no_client_auth(), ca_pem, b""))
    }

    /// Creates an identity that accepts any server, for members with `auto-tls`. Each of them signs its own certificate,
    /// and a new one with new data, so that no client can verify it.
    pub fn unverified() -> Self {
        let provider = Arc::new(keys::provider());
        let verifier = quorate_pki::unverified::AnyServer(provider.signature_verification_algorithms);
        let builder =
            Self::with_provider(provider).dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        Self::from_config(builder.with_no_client_auth(), b"", b"")
    }

    fn with_provider(
        provider: Arc<CryptoProvider>,
    ) -> rustls::ConfigBuilder<ClientConfig, rustls::WantsVerifier> {
        ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("the provider has cipher suites for TLS 1.2 and 1.3")
    }

    fn builder(
        ca_pem: &[u8],
    ) -> Result<rustls::ConfigBuilder<ClientConfig, rustls::client::WantsClientCert>, IdentityError> {
        let mut roots = RootCertStore::empty();
        let (added, _ignored) = roots.add_parsable_certificates(certificates("CA file", ca_pem)?);
        if added == 0 {
            return Err(IdentityError::NoCa);
        }
        let provider = Arc::new(keys::provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
            .build()
            .map_err(|error| IdentityError::Unreadable { what: "CA file", why: error.to_string() })?;
        Ok(Self::with_provider(provider).with_webpki_verifier(verifier))
    }

    fn from_config(config: ClientConfig, ca_pem: &[u8], cert_pem: &[u8]) -> Self {
        let mut grpc = config.clone();
        grpc.alpn_protocols = vec![b"h2".to_vec()];
        let mut http = config;
        // over HTTP/2, the peer port sends incomplete answers
        http.alpn_protocols = vec![b"http/1.1".to_vec()];
        let source = [ca_pem, cert_pem].join(&0).into();
        Self { grpc: Arc::new(grpc), http: Arc::new(http), certified: !cert_pem.is_empty(), source }
    }

    pub(crate) fn for_grpc(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.grpc)
    }

    pub(crate) fn for_http(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.http)
    }
}

/// The name for which a server certificate must be valid; `None` if the address is neither an IP address nor a DNS
/// name.
pub(crate) fn server_name(address: &Address) -> Option<ServerName<'static>> {
    ServerName::try_from(address.host.clone()).ok()
}

fn certificates(what: &'static str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, IdentityError> {
    CertificateDer::pem_slice_iter(pem)
        .collect::<Result<_, _>>()
        .map_err(|error| IdentityError::Unreadable { what, why: error.to_string() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair(cn: &str) -> (String, String) {
        let key = rcgen::KeyPair::generate().unwrap();
        let mut params = rcgen::CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        params.distinguished_name.push(rcgen::DnType::CommonName, cn);
        (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
    }

    fn key(pem: &str) -> Zeroizing<Vec<u8>> {
        Zeroizing::new(pem.as_bytes().to_vec())
    }

    #[test]
    fn a_pair_that_belongs_together() {
        let (cert, private) = pair("a");
        let identity = ClientIdentity::new(cert.as_bytes(), cert.as_bytes(), key(&private)).unwrap();
        let shown = format!("{identity:?}");
        assert!(!shown.contains("PRIVATE") && !shown.contains(&private[40..60]), "{shown}");
    }

    #[test]
    fn invalid_certificates_are_refused() {
        let (cert, private) = pair("a");
        let (_, other) = pair("b");
        let said = |ca: &str, cert: &str, private: &str| {
            ClientIdentity::new(ca.as_bytes(), cert.as_bytes(), key(private)).unwrap_err().to_string()
        };
        assert_eq!(said(&cert, &cert, &other), "the client certificate does not belong to the client key");
        assert_eq!(said("", &cert, &private), "the CA file has no certificate");
        assert!(said(&cert, "", &private).contains("cannot read the client certificate"));
        assert!(said(&cert, &cert, "SECRETSECRET").contains("cannot read the client key"));
        assert!(!said(&cert, &cert, "SECRETSECRET").contains("SECRET"));
    }
}
