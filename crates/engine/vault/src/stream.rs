//! Writes and reads a vault in pieces, so that it may be too large for memory.
//!
//! **Invariant:** [`VaultReader`] returns no byte before the HMAC of the whole vault has matched.

use crate::crypt::{BLOCK, Cipher, Keys, random_salt};
use crate::envelope::{self, COLUMNS, Digits, PIECE, unhex};
use crate::{VaultError, VaultPassword, VaultSecrets};
use ctr::cipher::{StreamCipher as _, StreamCipherSeek as _};
use hmac::{Hmac, Mac as _};
use quorate_value::hex;
use sha2::Sha256;
use std::io::{self, BufRead, BufReader, Read, Seek, Write};

/// The longest header, salt or HMAC, in bytes.
const MAX_LINE: u64 = 4096;

/// The text of a vault that is being written.
pub struct Encryption {
    header: String,
    salt: Vec<u8>,
    cipher: Cipher,
    mac: Hmac<Sha256>,
    plain_bytes: u64,
    column: usize,
}

impl Encryption {
    /// Begins a vault. The format is 1.2 with an id, and 1.1 without one or with `default`, as in ansible-core.
    ///
    /// The salt is random unless the caller has one (ansible-core's `VAULT_ENCRYPT_SALT`), with which equal text gives an equal
    /// vault. Anyone who sees two vaults with the same salt can tell whether their texts are equal.
    pub fn new(secret: &VaultPassword, id: Option<&str>, salt: Option<&[u8]>) -> Result<Self, VaultError> {
        if secret.is_empty() {
            return Err(VaultError::EmptySecret);
        }

        let header = envelope::header(id)?;
        let salt = match salt {
            Some(salt) => salt.to_vec(),
            None => random_salt()?.to_vec(),
        };
        let keys = Keys::derive(secret, &salt);
        Ok(Encryption { header, salt, cipher: keys.cipher(), mac: keys.mac(&[]), plain_bytes: 0, column: 0 })
    }

    /// The whole vault of these bytes.
    pub fn of(mut self, plain: &[u8]) -> String {
        let mut text = self.head();
        // a byte becomes four digits, and a line of them ends with a newline
        text.reserve((plain.len() + BLOCK) * 4 * (COLUMNS + 1) / COLUMNS + 2);
        plain.chunks(PIECE).for_each(|piece| self.push(piece, &mut text));
        self.finish(&mut text);

        let head = self.head();
        text.replace_range(..head.len(), &head);
        text
    }

    /// The text before the ciphertext. It has the HMAC, so it is written again at the end, with the same length.
    fn head(&mut self) -> String {
        let mut text = format!("{}\n", self.header);
        let mac = self.mac.clone().finalize().into_bytes();
        self.column = 0;
        self.push_payload(&format!("{}\n{}\n", hex(&self.salt), hex(&mac)), &mut text);
        text
    }

    /// Appends the text for the next piece.
    fn push(&mut self, plain: &[u8], text: &mut String) {
        let mut piece = plain.to_vec();
        self.cipher.apply_keystream(&mut piece);
        self.mac.update(&piece);
        self.plain_bytes += piece.len() as u64;
        self.push_payload(&hex(&piece), text);
    }

    /// Appends the padding, and ends the last line.
    fn finish(&mut self, text: &mut String) {
        let padding = BLOCK - (self.plain_bytes % BLOCK as u64) as usize;
        self.push(&vec![padding as u8; padding], text);
        text.extend((self.column > 0).then_some('\n'));
    }

    fn push_payload(&mut self, payload: &str, text: &mut String) {
        let digits = hex(payload.as_bytes());
        let mut rest = digits.as_str();
        while !rest.is_empty() {
            let line;
            (line, rest) = rest.split_at(rest.len().min(COLUMNS - self.column));
            text.push_str(line);
            self.column = (self.column + line.len()) % COLUMNS;
            text.extend((self.column == 0).then_some('\n'));
        }
    }
}

/// Encrypts what is written to it. The vault is complete after [`VaultWriter::finish`].
pub struct VaultWriter<W> {
    out: W,
    encryption: Encryption,
}

impl<W: Write + Seek> VaultWriter<W> {
    /// Begins a vault of the format 1.1 at the start of `out`.
    pub fn new(out: W, secret: &VaultPassword) -> io::Result<Self> {
        Self::with(out, Encryption::new(secret, None, None).map_err(io::Error::other)?)
    }

    /// The same with an id or a salt.
    pub fn with(out: W, encryption: Encryption) -> io::Result<Self> {
        let mut writer = Self { out, encryption };
        writer.write_head()?;
        Ok(writer)
    }

    /// Writes the padding and the HMAC.
    pub fn finish(mut self) -> io::Result<W> {
        let mut text = String::new();
        self.encryption.finish(&mut text);
        self.out.write_all(text.as_bytes())?;
        self.write_head()?;
        Ok(self.out)
    }

    fn write_head(&mut self) -> io::Result<()> {
        self.out.rewind()?;
        self.out.write_all(self.encryption.head().as_bytes())
    }
}

impl<W: Write + Seek> Write for VaultWriter<W> {
    fn write(&mut self, plain: &[u8]) -> io::Result<usize> {
        let piece = &plain[..plain.len().min(PIECE)];
        let mut text = String::with_capacity(5 * piece.len());
        self.encryption.push(piece, &mut text);
        self.out.write_all(text.as_bytes()).map(|()| piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Reads the plain text of a vault.
pub struct VaultReader<R> {
    ciphertext: io::Take<Ciphertext<R>>,
    cipher: Cipher,
}

impl<R: Read + Seek> VaultReader<R> {
    /// Reads the vault once, to find the password that fits. An error that is not one of `from` wraps a [`VaultError`].
    pub fn open(mut from: R, secrets: &VaultSecrets) -> io::Result<Self> {
        let (head, mut ciphertext) = Head::read(&mut from)?;
        let candidates = secrets.candidates(&head.id).map_err(io::Error::other)?;
        let keys = candidates.iter().map(|(_, secret)| Keys::derive(secret, &head.salt));
        let mut tries: Vec<_> = keys.map(|keys| (keys.mac(&[]), keys)).collect();
        let (mut length, mut last, mut buffer) = (0_u64, [0], vec![0; PIECE]);
        while let count @ 1.. = ciphertext.read(&mut buffer)? {
            for (mac, _) in &mut tries {
                mac.update(&buffer[..count]);
            }
            (length, last) = (length + count as u64, [buffer[count - 1]]);
        }
        let fits =
            tries.into_iter().find_map(|(mac, keys)| mac.verify_slice(&head.mac).is_ok().then_some(keys));
        let Some(keys) = fits else {
            let tried = candidates.iter().map(|(id, _)| (*id).to_owned()).collect();
            return Err(io::Error::other(VaultError::WrongSecret { id: head.id, tried }));
        };
        let mut at_end = keys.cipher();
        at_end.seek(length.saturating_sub(1));
        at_end.apply_keystream(&mut last);
        let kept = length.checked_sub(last[0].into()).filter(|_| (1..=BLOCK).contains(&last[0].into()));
        let kept = kept.ok_or_else(|| damaged("the padding is invalid"))?;
        Ok(Self { ciphertext: Head::read(from)?.1.take(kept), cipher: keys.cipher() })
    }
}

impl<R: Read> Read for VaultReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.ciphertext.read(buffer)?;
        self.cipher.apply_keystream(&mut buffer[..count]);
        Ok(count)
    }
}

/// The ciphertext is in hexadecimal within the payload, which is in hexadecimal itself.
type Ciphertext<R> = Unhex<BufReader<Unhex<BufReader<R>>>>;

/// What a vault has before its ciphertext.
struct Head {
    id: String,
    salt: Vec<u8>,
    mac: Vec<u8>,
}

impl Head {
    fn read<R: Read + Seek>(mut from: R) -> io::Result<(Self, Ciphertext<R>)> {
        fn line(from: impl BufRead) -> io::Result<Vec<u8>> {
            let mut line = Vec::new();
            from.take(MAX_LINE).read_until(b'\n', &mut line)?;
            if line.ends_with(b"\n") { Ok(line) } else { Err(damaged("it ends before its ciphertext")) }
        }
        from.rewind()?;
        let mut from = BufReader::with_capacity(PIECE, from);
        // `vault_id` wants a payload behind the header
        let header = format!("{}00", String::from_utf8_lossy(&line(&mut from)?));
        let id = envelope::vault_id(&header).map_err(io::Error::other)?;
        let mut payload = BufReader::with_capacity(PIECE, Unhex::new(from));
        let mut part =
            || unhex(&line(&mut payload)?).ok_or_else(|| damaged("the salt or the HMAC is invalid"));
        let (salt, mac) = (part()?, part()?);
        Ok((Head { id, salt, mac }, Unhex::new(payload)))
    }
}

/// Converts hexadecimal digits to bytes, and skips white space.
struct Unhex<R> {
    from: R,
    digits: Digits,
    /// The bytes of the last piece.
    bytes: io::Cursor<Vec<u8>>,
}

impl<R> Unhex<R> {
    fn new(from: R) -> Self {
        Unhex { from, digits: Digits::default(), bytes: io::Cursor::default() }
    }
}

impl<R: BufRead> Read for Unhex<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.bytes.fill_buf()?.is_empty() {
            let piece = self.from.fill_buf()?;
            if piece.is_empty() {
                return if self.digits.is_empty() { Ok(0) } else { Err(damaged("it ends within a byte")) };
            }
            let (used, bytes) = (piece.len(), self.digits.decode(piece));
            let bytes = bytes.ok_or_else(|| damaged("it has a character that is not a hexadecimal digit"))?;
            self.bytes = io::Cursor::new(bytes);
            self.from.consume(used);
        }
        self.bytes.read(buffer)
    }
}

fn damaged(why: &'static str) -> io::Error {
    io::Error::other(VaultError::Damaged(why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_have_the_format_of_other_vaults() {
        let secret = VaultPassword::new(b"right").unwrap();
        let mut secrets = VaultSecrets::new();
        secrets.push("other", VaultPassword::new(b"wrong").unwrap());
        secrets.push("this", secret.clone());
        for length in [0, 15, 16, 75, PIECE + 1] {
            let plain: Vec<u8> = (0..length).map(|at| (at % 251) as u8).collect();
            let mut writer = VaultWriter::new(io::Cursor::new(Vec::new()), &secret).unwrap();
            let salt = writer.encryption.salt.clone();
            plain.chunks(PIECE + 7).for_each(|piece| writer.write_all(piece).unwrap());
            let mut vault = writer.finish().unwrap().into_inner();
            assert_eq!(vault, Encryption::new(&secret, None, Some(&salt)).unwrap().of(&plain).as_bytes());
            let mut read = Vec::new();
            VaultReader::open(io::Cursor::new(&vault), &secrets).unwrap().read_to_end(&mut read).unwrap();
            assert_eq!(read, plain);
            assert_eq!(*crate::decrypt(str::from_utf8(&vault).unwrap(), &secrets).unwrap(), plain);
            vault.truncate(vault.len() - 5);
            assert!(VaultReader::open(io::Cursor::new(&vault), &secrets).is_err());
        }
    }
}
