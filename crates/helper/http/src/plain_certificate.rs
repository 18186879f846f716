//! Server certificates as `openssl x509 -req` makes them without extensions. OpenSSL accepts them and rustls does not:
//! they have version 1, or the host only as their common name.
//!
//! **Invariant:** both are accepted only if no CA of the chain has name constraints, which are not evaluated here.

use quorate_pki::cert::Certificate;
use quorate_pki::general::GeneralName;
use quorate_pki::{chain, der, ext};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error};

const COMMON_NAME: &str = "2.5.4.3";

/// Reads a certificate if it has version 1.
pub(super) fn of_version_1(certificate: &[u8]) -> Option<Certificate> {
    Certificate::read(certificate).ok().filter(|it| it.version == 1 && it.extensions.is_empty())
}

/// The chain from a certificate to a trusted one.
pub(super) fn unconstrained_chain(
    leaf: &Certificate,
    intermediates: &[CertificateDer<'_>],
    trusted: &[CertificateDer<'_>],
    now: UnixTime,
) -> Result<Vec<Certificate>, Error> {
    let read = |all: &[CertificateDer<'_>]| {
        all.iter().filter_map(|it| Certificate::read(it).ok()).collect::<Vec<_>>()
    };
    let shown = [vec![leaf.clone()], read(intermediates)].concat();
    let mut roots = read(trusted);
    // without extensions, only a certificate that has signed itself is a CA
    roots.retain(|root| root.version == 3 || root.subject == root.issuer || root == leaf);
    let found = chain::verify(&shown, &roots, now.as_secs().cast_signed()).map_err(|why| refusal(&why.0))?;
    if found.iter().chain(&shown).any(|it| ext::find(&it.extensions, ext::NAMES).is_some()) {
        return Err(refusal("its CA has name constraints"));
    }
    Ok(found)
}

/// Checks a certificate of version 1, except for its name. It must be trusted, or signed by a trusted CA directly.
pub(super) fn verify_version_1(
    leaf: &Certificate,
    trusted: &[CertificateDer<'_>],
    now: UnixTime,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<(), Error> {
    let used = der::one(&leaf.signed.algorithm, der::SEQUENCE).map_err(|_| CertificateError::BadEncoding)?;
    if !algorithms.all.iter().any(|known| known.signature_alg_id().as_ref() == used.body) {
        return Err(refusal("its signature is too weak"));
    }
    unconstrained_chain(leaf, &[], trusted, now).map(drop)
}

fn refusal(why: &str) -> Error {
    Error::General(format!(
        "{why}. Put the CA that has signed the server's certificate into `ca_path`, or issue a new certificate with the \
         host in its subjectAltName"
    ))
}

/// Whether the common name is that of the host. It counts only without alternative DNS names, and never for an address.
pub(super) fn has_common_name(leaf: &Certificate, host: &ServerName<'_>) -> bool {
    let ServerName::DnsName(host) = host else { return false };
    let host = host.as_ref().to_lowercase();
    let wildcard =
        host.split_once('.').filter(|(_, rest)| rest.contains('.')).map(|(_, rest)| format!("*.{rest}"));
    let lacks_dns = |names: Vec<GeneralName>| !names.iter().any(|name| matches!(name, GeneralName::Dns(_)));
    let mut names =
        leaf.subject.attributes().filter(|it| it.oid == COMMON_NAME).map(|it| it.value.to_lowercase());
    ext::find(&leaf.extensions, ext::ALT_NAME)
        .is_none_or(|it| ext::read_alt_names(&it.value).is_ok_and(lacks_dns))
        && names.any(|name| name == host || Some(name) == wildcard)
}

/// Checks the signature of a TLS 1.2 handshake with the key of a certificate that rustls cannot read.
pub(super) fn verify_tls12_signature(
    message: &[u8],
    leaf: &Certificate,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let read = || {
        let mut parts = der::one(&leaf.public.der, der::SEQUENCE).ok()?.inside();
        Some((parts.expect(der::SEQUENCE).ok()?.body, parts.bits().ok()?))
    };
    let (kind, key) = read().ok_or(CertificateError::BadEncoding)?;
    let mut fitting =
        algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme).flat_map(|(_, all)| *all);
    if fitting.any(|it| {
        it.public_key_alg_id().as_ref() == kind
            && it.verify_signature(key, message, signed.signature()).is_ok()
    }) {
        Ok(HandshakeSignatureValid::assertion())
    } else {
        Err(CertificateError::BadSignature.into())
    }
}
