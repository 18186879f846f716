//! Checks whether certificates lead to a trusted CA.

use super::cert::Certificate;
use super::{PkiError, ext, pem};

/// Reads all certificates of a PEM file.
pub fn load_all(content: &[u8]) -> Result<Vec<Certificate>, PkiError> {
    let blocks = pem::parse(content)?;
    let labels = ["CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE"];
    let chosen = blocks.iter().filter(|block| labels.contains(&block.label.as_str()));
    chosen.map(|block| Ok(Certificate::read(&block.data)?)).collect()
}

fn is_ca(certificate: &Certificate) -> bool {
    match ext::find(&certificate.extensions, ext::BASIC) {
        Some(extension) => ext::read_basic(&extension.value).is_ok_and(|(ca, _)| ca),
        None => certificate.version < 3,
    }
}

fn signs(issuer: &Certificate, certificate: &Certificate) -> bool {
    issuer.subject == certificate.issuer && certificate.signed.is_signed_by(&issuer.public).unwrap_or(false)
}

/// Finds the chain from the first of `shown` to one of `roots`, and returns it with both. All its certificates must be
/// valid at `now`, in seconds since the epoch.
pub fn verify(shown: &[Certificate], roots: &[Certificate], now: i64) -> Result<Vec<Certificate>, PkiError> {
    let first = shown.first().ok_or_else(|| PkiError::new("there is no certificate to verify"))?;
    let mut chain = vec![first.clone()];
    loop {
        let last = chain.last().expect("the way has a beginning");
        if last.not_after < now {
            return Err(PkiError::new("certificate has expired"));
        }
        if last.not_before > now {
            return Err(PkiError::new("certificate is not yet valid"));
        }
        if roots.iter().any(|root| root.signed.der == last.signed.der) {
            return Ok(chain);
        }
        let own = last.subject == last.issuer;
        let anchor = roots.iter().find(|root| signs(root, last) && is_ca(root));
        let between =
            || shown[1..].iter().find(|other| signs(other, last) && is_ca(other) && !chain.contains(other));
        match anchor.or_else(between) {
            Some(next) if chain.len() < 10 => chain.push(next.clone()),
            Some(_) => return Err(PkiError::new("certificate chain too long")),
            None if own && chain.len() == 1 => return Err(PkiError::new("self-signed certificate")),
            None if own => return Err(PkiError::new("self-signed certificate in certificate chain")),
            None => return Err(PkiError::new("unable to get local issuer certificate")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chain_must_end_at_a_trusted_ca() {
        macro_rules! made {
            ($name:literal) => {
                Certificate::load(include_bytes!(concat!(
                    "../../../../helper/tests/modules/crypto/made/",
                    $name
                )))
                .unwrap()
            };
        }
        let (ca, leaf, other) = (made!("p256.ca.crt"), made!("p256.leaf.crt"), made!("rsa2048.ca.crt"));
        let (then, late, early) = (1_800_000_000, 4_000_000_000, 1_000_000_000);
        let verdict = |shown: &[Certificate], roots: &[Certificate], now| {
            verify(shown, roots, now).map(|chain| chain.len()).map_err(|trouble| trouble.0)
        };
        let both = [leaf.clone(), ca.clone()];
        assert_eq!(verdict(&both, std::slice::from_ref(&ca), then), Ok(2));
        assert_eq!(verdict(&both[..1], std::slice::from_ref(&ca), then), Ok(2));
        assert_eq!(
            verdict(&both, std::slice::from_ref(&leaf), then),
            Ok(1),
            "the certificate itself is trusted"
        );
        let roots = [other];
        for (shown, roots, now, why) in [
            (&both[..], &roots[..], then, "self-signed certificate in certificate chain"),
            (&both[..1], &roots[..], then, "unable to get local issuer certificate"),
            (&both[1..], &roots[..], then, "self-signed certificate"),
            (&both[..], &both[1..], late, "certificate has expired"),
            (&both[..], &both[1..], early, "certificate is not yet valid"),
        ] {
            assert_eq!(verdict(shown, roots, now), Err(why.to_owned()));
        }
    }
}
