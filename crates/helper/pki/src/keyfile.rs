//! Private keys in files: PKCS#1, SEC1, PKCS#8 and raw, with and without encryption.

use super::der::{self, DerReader};
use super::key::{Curve, PrivateKey, SecretBytes};
use super::{PkiError, cipher, pem};
use zeroize::Zeroizing;

/// The format of a private key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyFormat {
    /// The old format: PKCS#1 for RSA, SEC1 for elliptic curves.
    Pkcs1,
    /// PKCS#8.
    Pkcs8,
    /// Only the bytes of the secret.
    Raw,
}

/// Why a private key could not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LoadError {
    /// A passphrase is needed but was not given, or the other way round.
    #[error("Wrong or empty passphrase provided for private key")]
    Passphrase,
    /// Any other reason.
    #[error("Wrong passphrase provided for private key, or private key cannot be parsed: {0}")]
    Unreadable(PkiError),
}

impl From<LoadError> for PkiError {
    fn from(error: LoadError) -> Self {
        PkiError(error.to_string())
    }
}

impl From<PkiError> for LoadError {
    fn from(trouble: PkiError) -> Self {
        LoadError::Unreadable(trouble)
    }
}

impl From<der::DerError> for LoadError {
    fn from(error: der::DerError) -> Self {
        LoadError::Unreadable(error.into())
    }
}

/// Detects the format of a file by its first line.
pub fn format_of(content: &[u8]) -> KeyFormat {
    let text = String::from_utf8_lossy(content);
    let Some(label) = text.lines().find_map(|line| line.trim().strip_prefix("-----BEGIN ")) else {
        return KeyFormat::Raw;
    };
    match label.trim_end_matches('-') {
        "PRIVATE KEY" | "ENCRYPTED PRIVATE KEY" => KeyFormat::Pkcs8,
        label if label.ends_with("PRIVATE KEY") => KeyFormat::Pkcs1,
        _ => KeyFormat::Raw,
    }
}

/// Reads a private key from PEM.
pub fn load(content: &[u8], passphrase: Option<&str>) -> Result<PrivateKey, LoadError> {
    let blocks = pem::parse(content)?;
    let block = blocks.into_iter().find(|block| block.label.ends_with("PRIVATE KEY")).ok_or_else(|| {
        LoadError::Unreadable(PkiError::new("Valid PEM but no BEGIN/END delimiters for a private key found. Are you sure this is a private key?"))
    })?;
    if let Some(passphrase) = passphrase
        && let Some(decrypted) = cipher::decrypt_old(&block, passphrase.as_bytes())
    {
        // With a wrong passphrase, the padding may still be valid by chance.
        return parse_old_format(&block.label, &decrypted?)
            .map_err(|_| LoadError::Unreadable(PkiError::new(cipher::WRONG)));
    }
    let encrypted = block.header("DEK-Info").is_some() || block.label == "ENCRYPTED PRIVATE KEY";
    if encrypted != passphrase.is_some() {
        return Err(LoadError::Passphrase);
    }
    let data = Zeroizing::new(block.data);
    match (block.label.as_str(), passphrase) {
        ("ENCRYPTED PRIVATE KEY", Some(passphrase)) => {
            let mut whole = der::one(&data, der::SEQUENCE)?.inside();
            let decrypted = cipher::decrypt(whole.sequence()?, passphrase.as_bytes(), whole.octets()?)?;
            load_pkcs8(&decrypted).map_err(LoadError::Unreadable)
        }
        ("PRIVATE KEY", _) => load_pkcs8(&data).map_err(LoadError::Unreadable),
        (label, _) => parse_old_format(label, &data).map_err(LoadError::Unreadable),
    }
}

fn parse_old_format(label: &str, data: &[u8]) -> Result<PrivateKey, PkiError> {
    match label {
        "RSA PRIVATE KEY" => pkcs1(data),
        "EC PRIVATE KEY" => sec1(data, None),
        other => Err(PkiError(format!("keys of type \"{other}\" are not supported"))),
    }
}

/// Reads a private key from PKCS#8.
pub fn load_pkcs8(data: &[u8]) -> Result<PrivateKey, PkiError> {
    let mut whole = der::one(data, der::SEQUENCE)?.inside();
    whole.small()?;
    let mut algorithm = whole.sequence()?;
    let oid = algorithm.oid()?;
    let secret = whole.octets()?;
    let raw = || -> Result<SecretBytes, PkiError> {
        let inner = der::one(secret, der::OCTETS)?.body;
        if inner.len() == 32 {
            Ok(Zeroizing::new(inner.to_vec()))
        } else {
            Err(PkiError::new("Invalid private key"))
        }
    };
    match oid.as_str() {
        "1.2.840.113549.1.1.1" => pkcs1(secret),
        "1.2.840.10045.2.1" => {
            let named = algorithm.oid()?;
            let curve = Curve::by_oid(&named)
                .ok_or_else(|| PkiError(format!("the curve {named} is not supported")))?;
            sec1(secret, Some(curve))
        }
        "1.3.101.112" => Ok(PrivateKey::Ed25519(raw()?)),
        "1.3.101.110" => Ok(PrivateKey::X25519(raw()?)),
        other => Err(PkiError(format!("keys of type {other} are not supported"))),
    }
}

fn pkcs1(data: &[u8]) -> Result<PrivateKey, PkiError> {
    let mut numbers = der::one(data, der::SEQUENCE)?.inside();
    if numbers.small()? != 0 {
        return Err(PkiError::new("RSA keys with more than two primes are not supported"));
    }
    let (n, e, d) = (numbers.unsigned()?, numbers.unsigned()?, numbers.unsigned()?);
    PrivateKey::from_rsa(n, e, d, [numbers.unsigned()?, numbers.unsigned()?])
}

fn sec1(data: &[u8], outer: Option<Curve>) -> Result<PrivateKey, PkiError> {
    let mut parts = der::one(data, der::SEQUENCE)?.inside();
    parts.small()?;
    let number = parts.octets()?;
    let mut curve = outer;
    if let Some(parameters) = parts.optional(der::explicit(0))? {
        let named = DerReader::new(parameters.body).oid()?;
        curve = Some(
            Curve::by_oid(&named).ok_or_else(|| PkiError(format!("the curve {named} is not supported")))?,
        );
    }
    let curve = curve.ok_or_else(|| PkiError::new("the key does not specify its curve"))?;
    let number = der::strip(number);
    let missing = curve.size().checked_sub(number.len()).ok_or_else(|| PkiError::new("Invalid EC key"))?;
    let mut secret = Zeroizing::new(vec![0; missing]);
    secret.extend_from_slice(number);
    curve.public(&secret)?;
    Ok(PrivateKey::Ec(curve, secret))
}

/// Reads a private key from its raw bytes.
pub fn load_raw(content: &[u8], kind: &str) -> Result<PrivateKey, PkiError> {
    let secret = || -> Result<SecretBytes, PkiError> {
        if content.len() == 32 {
            Ok(Zeroizing::new(content.to_vec()))
        } else {
            Err(PkiError::new("An X25519/Ed25519 private key is 32 bytes long"))
        }
    };
    match kind {
        "Ed25519" => Ok(PrivateKey::Ed25519(secret()?)),
        "X25519" => Ok(PrivateKey::X25519(secret()?)),
        _ => Err(PkiError::new("Cannot load raw key")),
    }
}

fn sec1_der(curve: Curve, secret: &[u8], with_curve: bool) -> Result<SecretBytes, PkiError> {
    let mut parts = vec![der::small(1), der::octets(secret)];
    if with_curve {
        parts.push(der::tlv(der::explicit(0), &der::oid(curve.oid())));
    }
    parts.push(der::tlv(der::explicit(1), &der::bits(&curve.public(secret)?)));
    Ok(Zeroizing::new(der::sequence(&parts)))
}

fn pkcs1_der(key: &rsa::RsaPrivateKey) -> Result<SecretBytes, PkiError> {
    let numbers = PrivateKey::rsa_numbers(key)?;
    let mut parts = vec![der::small(0)];
    parts.extend(numbers.all.iter().map(|number| der::unsigned(number)));
    Ok(Zeroizing::new(der::sequence(&parts)))
}

/// The key as PKCS#8.
pub fn pkcs8_der(key: &PrivateKey) -> Result<SecretBytes, PkiError> {
    let (algorithm, secret) = match key {
        PrivateKey::Rsa(key) => (vec![der::oid("1.2.840.113549.1.1.1"), der::null()], pkcs1_der(key)?),
        PrivateKey::Ec(curve, secret) => {
            (vec![der::oid("1.2.840.10045.2.1"), der::oid(curve.oid())], sec1_der(*curve, secret, false)?)
        }
        PrivateKey::Ed25519(seed) => (vec![der::oid("1.3.101.112")], Zeroizing::new(der::octets(seed))),
        PrivateKey::X25519(secret) => (vec![der::oid("1.3.101.110")], Zeroizing::new(der::octets(secret))),
    };
    Ok(Zeroizing::new(der::sequence(&[der::small(0), der::sequence(&algorithm), der::octets(&secret)])))
}

/// Writes a private key in this format. With a passphrase, it is encrypted.
pub fn save(key: &PrivateKey, format: KeyFormat, passphrase: Option<&str>) -> Result<SecretBytes, PkiError> {
    let cannot = |name: &str| {
        PkiError(format!(
            "Cryptography backend cannot serialize the private key in the required format \"{name}\""
        ))
    };
    let text = match (format, key) {
        (KeyFormat::Raw, PrivateKey::Ed25519(secret) | PrivateKey::X25519(secret))
            if passphrase.is_none() =>
        {
            return Ok(secret.clone());
        }
        (KeyFormat::Raw, _) => return Err(cannot("raw")),
        (KeyFormat::Pkcs8, _) => {
            let data = pkcs8_der(key)?;
            match passphrase {
                None => pem::write("PRIVATE KEY", &[], &data),
                Some(passphrase) => {
                    let (algorithm, encrypted) = cipher::encrypt(passphrase.as_bytes(), 2048, &data)?;
                    pem::write(
                        "ENCRYPTED PRIVATE KEY",
                        &[],
                        &der::sequence(&[algorithm, der::octets(&encrypted)]),
                    )
                }
            }
        }
        (KeyFormat::Pkcs1, PrivateKey::Rsa(_) | PrivateKey::Ec(..)) => {
            let (label, data) = match key {
                PrivateKey::Rsa(key) => ("RSA PRIVATE KEY", pkcs1_der(key)?),
                PrivateKey::Ec(curve, secret) => ("EC PRIVATE KEY", sec1_der(*curve, secret, true)?),
                _ => return Err(cannot("pkcs1")),
            };
            match passphrase {
                None => pem::write(label, &[], &data),
                Some(passphrase) => cipher::encrypt_old(label, passphrase.as_bytes(), &data)?,
            }
        }
        (KeyFormat::Pkcs1, _) => return Err(cannot("pkcs1")),
    };
    Ok(Zeroizing::new(text.into_bytes()))
}
