//! Private keys in files: PKCS#1, SEC1, PKCS#8 and raw, with and without encryption.
//!
//! The crates `pkcs8`, `rsa` and `sec1` read and write the structures; this file chooses among them.

use super::key::{Curve, EC, ED25519, PrivateKey, RSA, SecretBytes, X25519};
use super::{PkiError, cipher, der, pem};
use pkcs8::der::asn1::{AnyRef, OctetStringRef};
use pkcs8::der::{Decode as _, Encode as _};
use pkcs8::{AlgorithmIdentifierRef, EncryptedPrivateKeyInfoRef, ObjectIdentifier, PrivateKeyInfoRef};
use rsa::PrivateKey as RsaPrivateKey;
use rsa::pkcs1::{DecodeRsaPrivateKey as _, EncodeRsaPrivateKey as _};
use sec1::{EcParameters, EcPrivateKey};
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

/// Fails if `content`, which gave this error, may be a key that other programs read. Without it, a module may replace the
/// content: it has no key, or one with another passphrase. A damaged key cannot be told from one in an unknown form.
pub fn refuse_to_replace(content: &[u8], name: &str, error: &LoadError) -> Result<(), PkiError> {
    let has = |mark: &str| content.windows(mark.len()).any(|it| it == mark.as_bytes());
    let why = match error {
        LoadError::Unreadable(why) if why.0 != cipher::WRONG => why,
        _ => return Ok(()),
    };
    let file = quorate_system::shlex::quote(name);
    let command = if has(OPENSSH_LABEL) {
        // it writes the default encryption
        (why.0 != IS_OF_OPENSSH).then(|| format!("ssh-keygen -p -f {file}"))
    } else if is_der(content) {
        Some(format!("openssl pkey -inform DER -in {file} -out NEW"))
    } else if has("PRIVATE KEY") {
        let (tool, cipher) = (
            if why.0 == IS_EXPLICIT { "ec -param_enc named_curve" } else { "pkey" },
            if has("ENCRYPTED") { " -aes256" } else { "" },
        );
        Some(format!("openssl {tool} -in {file}{cipher} -out NEW"))
    } else if has("PuTTY-User-Key-File") {
        Some(format!("puttygen {file} -O private-openssh -o NEW"))
    } else {
        return Ok(());
    };

    let why = if why.0 == pem::NOT_PEM { "it is not in the usual PEM form" } else { &why.0 };
    let why = why.trim_end_matches(cipher::CONVERSION);
    let cure = command.map_or_default(|it| format!(" To convert it: `{it}`."));
    Err(PkiError(format!(
        "The private key in {name} cannot be read, and was not replaced: {why}.{cure} To get a new key, set `force: true` or \
         `regenerate: always`"
    )))
}

const OPENSSH_LABEL: &str = "OPENSSH PRIVATE KEY";
const IS_OF_OPENSSH: &str = "it is in OpenSSH's format, for which there is the module openssh_keypair. `ssh-keygen -y -f FILE` \
                             prints its public key, and `ssh-keygen -p -m PKCS8 -f FILE` converts an RSA or ECDSA key";
const IS_EXPLICIT: &str = "it has the parameters of its curve in place of the name, which is not supported";

fn is_der(data: &[u8]) -> bool {
    let mut reader = der::DerReader::new(data);
    // each form of a key begins with a version or an algorithm
    reader.sequence().is_ok_and(|inside| matches!(inside.peek(), Some(der::INTEGER | der::SEQUENCE)))
        && reader.is_empty()
}

fn invalid(why: impl std::fmt::Display) -> PkiError {
    PkiError(format!("Invalid private key: {why}"))
}

/// Detects the format of a file by the label of its key. Other blocks may come first, such as the parameters of a curve.
pub fn format_of(content: &[u8]) -> KeyFormat {
    let text = String::from_utf8_lossy(content);
    match text
        .lines()
        .find_map(|line| line.trim().strip_prefix("-----BEGIN ")?.strip_suffix("PRIVATE KEY-----"))
    {
        Some("" | "ENCRYPTED ") => KeyFormat::Pkcs8,
        Some(_) => KeyFormat::Pkcs1,
        None => KeyFormat::Raw,
    }
}

/// Reads a private key from PEM.
pub fn load(content: &[u8], passphrase: Option<&str>) -> Result<PrivateKey, LoadError> {
    let blocks = pem::parse(content)?;
    let block = blocks.into_iter().find(|block| block.label.ends_with("PRIVATE KEY")).ok_or_else(|| {
        LoadError::Unreadable(PkiError::new("Valid PEM but no BEGIN/END delimiters for a private key found. Are you sure this is a private key?"))
    })?;
    if block.label == OPENSSH_LABEL {
        return Err(PkiError::new(IS_OF_OPENSSH).into());
    }
    let encrypted = block.header("DEK-Info").is_some() || block.label == "ENCRYPTED PRIVATE KEY";
    if encrypted != passphrase.is_some() {
        return Err(LoadError::Passphrase);
    }
    let Some(passphrase) = passphrase.map(str::as_bytes) else {
        return Ok(parse(&block.label, &Zeroizing::new(block.data))?);
    };

    let decrypted = cipher::decrypt_old(&block, passphrase).unwrap_or_else(|| {
        let key = EncryptedPrivateKeyInfoRef::from_der(&block.data).map_err(cipher::unsupported)?;
        cipher::decrypt(&key.encryption_algorithm, passphrase, key.encrypted_data.as_bytes())
    })?;
    // With a wrong passphrase, the padding may still be valid by chance.
    if !is_der(&decrypted) {
        return Err(PkiError::new(cipher::WRONG).into());
    }
    Ok(parse(&block.label, &decrypted)?)
}

/// Reads the plain content of a PEM block.
fn parse(label: &str, data: &[u8]) -> Result<PrivateKey, PkiError> {
    let key = match label {
        "PRIVATE KEY" | "ENCRYPTED PRIVATE KEY" => load_pkcs8(data),
        "RSA PRIVATE KEY" => pkcs1(data),
        "EC PRIVATE KEY" => sec1(data, None),
        other => Err(PkiError(format!("keys of type \"{other}\" are not supported"))),
    };
    key.map_err(|error| {
        let prime_field = der::oid("1.2.840.10045.1.1");
        let is_explicit = data.windows(prime_field.len()).any(|it| it == prime_field);
        if is_explicit { PkiError::new(IS_EXPLICIT) } else { error }
    })
}

/// Reads a private key from PKCS#8.
pub fn load_pkcs8(data: &[u8]) -> Result<PrivateKey, PkiError> {
    let key = PrivateKeyInfoRef::from_der(data).map_err(invalid)?;
    let secret = key.private_key.as_bytes();
    let raw = || <&OctetStringRef>::from_der(secret).map(OctetStringRef::as_bytes).map_err(invalid);
    match key.algorithm.oid.to_string().as_str() {
        RSA => pkcs1(secret),
        EC => sec1(secret, Some(key.algorithm.parameters_oid().map_err(invalid)?)),
        ED25519 => load_raw(raw()?, "Ed25519"),
        X25519 => load_raw(raw()?, "X25519"),
        other => Err(PkiError(format!("keys of type {other} are not supported"))),
    }
}

fn pkcs1(data: &[u8]) -> Result<PrivateKey, PkiError> {
    match RsaPrivateKey::from_pkcs1_der(data) {
        Err(rsa::pkcs1::Error::Version) => {
            Err(PkiError::new("RSA keys with more than two primes are not supported"))
        }
        read => Ok(PrivateKey::Rsa(Box::new(read.map_err(invalid)?))),
    }
}

/// `outer` is the curve that PKCS#8 names around the key.
fn sec1(data: &[u8], outer: Option<ObjectIdentifier>) -> Result<PrivateKey, PkiError> {
    let key = EcPrivateKey::from_der(data).map_err(invalid)?;
    let named = key.parameters.and_then(EcParameters::named_curve).or(outer);
    let named = named.ok_or_else(|| PkiError::new("the key does not specify its curve"))?.to_string();
    let curve =
        Curve::by_oid(&named).ok_or_else(|| PkiError(format!("the curve {named} is not supported")))?;
    PrivateKey::from_ec(curve, key.private_key)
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

fn oid(dotted: &str) -> Result<ObjectIdentifier, PkiError> {
    ObjectIdentifier::new(dotted).map_err(invalid)
}

fn sec1_der(curve: Curve, secret: &[u8], parameters: Option<EcParameters>) -> Result<SecretBytes, PkiError> {
    let public = curve.public(secret)?;
    let key = EcPrivateKey { private_key: secret, parameters, public_key: Some(&public) };
    key.to_der().map(Zeroizing::new).map_err(invalid)
}

fn pkcs1_der(key: &RsaPrivateKey) -> Result<SecretBytes, PkiError> {
    Ok(key.to_pkcs1_der().map_err(invalid)?.to_bytes())
}

/// The key as PKCS#8.
pub fn pkcs8_der(key: &PrivateKey) -> Result<SecretBytes, PkiError> {
    let named;
    let (kind, parameters, secret) = match key {
        PrivateKey::Rsa(key) => (RSA, Some(AnyRef::NULL), pkcs1_der(key)?),
        PrivateKey::Ec(curve, secret) => {
            named = oid(curve.oid())?;
            (EC, Some(AnyRef::from(&named)), sec1_der(*curve, secret, None)?)
        }
        PrivateKey::Ed25519(seed) => (ED25519, None, Zeroizing::new(der::octets(seed))),
        PrivateKey::X25519(secret) => (X25519, None, Zeroizing::new(der::octets(secret))),
    };
    let algorithm = AlgorithmIdentifierRef { oid: oid(kind)?, parameters };
    let key = PrivateKeyInfoRef::new(algorithm, OctetStringRef::new(&secret).map_err(invalid)?);
    key.to_der().map(Zeroizing::new).map_err(invalid)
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
                None => pem::write("PRIVATE KEY", &data),
                Some(passphrase) => {
                    let key = PrivateKeyInfoRef::from_der(&data).map_err(invalid)?;
                    let encrypted = key.encrypt_with_params(cipher::new_parameters(2048)?, passphrase);
                    pem::write("ENCRYPTED PRIVATE KEY", encrypted.map_err(invalid)?.as_bytes())
                }
            }
        }
        (KeyFormat::Pkcs1, PrivateKey::Rsa(_) | PrivateKey::Ec(..)) => {
            let (label, data) = match key {
                PrivateKey::Rsa(key) => ("RSA PRIVATE KEY", pkcs1_der(key)?),
                PrivateKey::Ec(curve, secret) => {
                    ("EC PRIVATE KEY", sec1_der(*curve, secret, Some(oid(curve.oid())?.into()))?)
                }
                _ => return Err(cannot("pkcs1")),
            };
            match passphrase {
                None => pem::write(label, &data),
                Some(passphrase) => cipher::encrypt_old(label, passphrase.as_bytes(), &data)?,
            }
        }
        (KeyFormat::Pkcs1, _) => return Err(cannot("pkcs1")),
    };
    Ok(Zeroizing::new(text.into_bytes()))
}
