//! The text format of a vault: a header line, then the payload in hexadecimal, in lines of 80 digits.
//!
//! The header is `$ANSIBLE_VAULT;1.1;AES256` or `$ANSIBLE_VAULT;1.2;AES256;id`. A vault without an id has the id
//! `default`.

use crate::VaultError;

const MAGIC: &str = "$ANSIBLE_VAULT";
pub(crate) const COLUMNS: usize = 80;
/// The most bytes that are converted at once.
pub const PIECE: usize = 64 << 10;

/// The id of vaults whose header has none.
pub(crate) const DEFAULT_ID: &str = "default";

/// The id in a vault's header.
pub type VaultId = String;

/// Whether text is a vault. As in ansible-core, it must be ASCII and start with `$ANSIBLE_VAULT`.
pub fn is_vault(text: &str) -> bool {
    text.starts_with(MAGIC) && text.is_ascii()
}

/// The id of a vault; `default` if its header has none.
pub fn vault_id(text: &str) -> Result<VaultId, VaultError> {
    Envelope::parse(text).map(|envelope| envelope.id.to_owned())
}

pub(crate) struct Envelope<'t> {
    pub(crate) id: &'t str,
    pub(crate) payload: Vec<u8>,
}

impl<'t> Envelope<'t> {
    pub(crate) fn parse(text: &'t str) -> Result<Self, VaultError> {
        let text = text.trim_start();
        if !text.starts_with(MAGIC) {
            return Err(VaultError::NotAVault);
        }
        let (header, body) = text.split_once('\n').unwrap_or((text, ""));
        let mut parts = header.split(';').map(str::trim).skip(1);
        let version = parts.next().ok_or(VaultError::Damaged("the header has no format version"))?;
        let cipher = parts.next().ok_or(VaultError::Damaged("the header has no cipher"))?;
        let id = parts.next().filter(|id| !id.is_empty()).unwrap_or(DEFAULT_ID);
        if !matches!(version, "1.1" | "1.2") {
            return Err(VaultError::UnsupportedVersion(version.to_owned()));
        }
        if cipher != "AES256" {
            return Err(VaultError::UnsupportedCipher(cipher.to_owned()));
        }
        let payload = unhex(body.as_bytes()).ok_or_else(|| {
            let odd = body.bytes().filter(|byte| !byte.is_ascii_whitespace()).count() % 2 == 1;
            VaultError::NotHex(if odd { "Odd-length string" } else { "Non-hexadecimal digit found" })
        })?;
        if payload.is_empty() {
            return Err(VaultError::Damaged("there is no data after the header"));
        }
        Ok(Envelope { id, payload })
    }
}

pub(crate) fn header(id: Option<&str>) -> Result<String, VaultError> {
    match id.filter(|id| *id != DEFAULT_ID) {
        None => Ok(format!("{MAGIC};1.1;AES256")),
        Some(id)
            if id.is_empty() || id.contains(|c: char| c == ';' || c.is_whitespace() || !c.is_ascii()) =>
        {
            Err(VaultError::BadId(id.to_owned()))
        }
        Some(id) => Ok(format!("{MAGIC};1.2;AES256;{id}")),
    }
}

/// Parses hexadecimal digits and skips white space, because vaults in YAML are indented. `None` if there is another
/// character or an odd number of digits.
pub(crate) fn unhex(text: &[u8]) -> Option<Vec<u8>> {
    let (mut digits, mut bytes) = (Digits::default(), Vec::with_capacity(text.len() / 2));
    for piece in text.chunks(PIECE) {
        bytes.extend_from_slice(&digits.decode(piece)?);
    }
    digits.is_empty().then_some(bytes)
}

/// The digits that have not been converted yet. Between two pieces of a text, that is at most one.
#[derive(Default)]
pub(crate) struct Digits(Vec<u8>);

impl Digits {
    /// The bytes that the next piece of a text completes. `None` if it has anything but digits and white space.
    pub(crate) fn decode(&mut self, piece: &[u8]) -> Option<Vec<u8>> {
        // most blocks have no white space, and the processor examines and copies such a block in one step
        let (blocks, rest) = piece.as_chunks::<16>();
        for block in blocks {
            if block.iter().fold(u8::MAX, |least, byte| least.min(*byte)) <= b' ' {
                self.push_digits(block);
            } else {
                self.0.extend_from_slice(block);
            }
        }
        self.push_digits(rest);

        let even = self.0.len() / 2 * 2;
        let bytes = quorate_value::unhex(&self.0[..even]);
        self.0.drain(..even);
        bytes
    }

    fn push_digits(&mut self, text: &[u8]) {
        text.split(u8::is_ascii_whitespace).for_each(|digits| self.0.extend_from_slice(digits));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
