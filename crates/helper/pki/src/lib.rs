//! Keys, certificate signing requests and certificates: reads, checks and creates them.
//!
//! In: PEM or DER, and the parameters of a task. Out: PEM, and facts in the form of `community.crypto`.
//!
//! **Invariant:** reading a file never panics. If something in it is not supported, the [`PkiError`] says what.
//! **Invariant:** private parts of keys are wiped from memory when dropped, and are never printed.
//!
//! Not here: files and their attributes (`quorate_module`), and the decision what to change (`quorate_ansible`).

use quorate_module::Failure;

pub mod cert;
pub mod chain;
pub mod cipher;
pub mod der;
pub mod ext;
pub mod general;
pub mod idn;
pub mod key;
pub mod keyfile;
pub mod name;
pub mod oid;
pub mod pem;
pub mod show;
pub mod times;
#[cfg(feature = "https")]
pub mod unverified;

/// Why something could not be read, checked or created. The text becomes the task's message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct PkiError(pub String);

impl PkiError {
    /// An error with this message.
    pub fn new(text: impl Into<String>) -> Self {
        PkiError(text.into())
    }
}

impl From<der::DerError> for PkiError {
    fn from(error: der::DerError) -> Self {
        PkiError(format!("error parsing asn1 value: {error}"))
    }
}

/// Random bytes for keys, salts and serial numbers.
pub fn random<const N: usize>() -> Result<[u8; N], PkiError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes)
        .map_err(|error| PkiError(format!("could not get random numbers: {error}")))?;
    Ok(bytes)
}

/// Bytes as `00:11:22`, the format of fingerprints and identifiers.
pub fn colon_hex(bytes: &[u8]) -> String {
    let parts: Vec<String> = bytes.chunks(1).map(quorate_value::hex).collect();
    parts.join(":")
}

/// Bytes as hexadecimal digits in upper case, without separators.
pub fn hex_upper(bytes: &[u8]) -> String {
    quorate_value::hex(bytes).to_ascii_uppercase()
}

/// Parses bytes in the form `00:11:22` or `001122`.
pub fn from_colons(text: &str) -> Result<Vec<u8>, PkiError> {
    let digits: Vec<u8> = text.bytes().filter(|byte| *byte != b':').collect();
    if !digits.iter().all(u8::is_ascii_hexdigit) {
        return Err(PkiError::new("Non-hexadecimal digit found"));
    }
    quorate_value::unhex(&digits).ok_or_else(|| PkiError::new("Odd-length string"))
}

impl From<PkiError> for Failure {
    fn from(trouble: PkiError) -> Self {
        Failure::new(trouble.0)
    }
}

impl From<keyfile::LoadError> for Failure {
    fn from(error: keyfile::LoadError) -> Self {
        Failure::new(error.to_string())
    }
}
