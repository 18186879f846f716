//! Vaults that are too large for memory: the same format, written and read in pieces.
//!
//! **Invariant:** [`VaultReader`] returns no byte before the HMAC of the whole vault has matched.

use crate::crypt::{BLOCK, Cipher, Keys, SALT_BYTES};
use crate::envelope::{self, COLUMNS, unhex};
use crate::{VaultError, VaultPassword, VaultSecrets};
use ctr::cipher::{StreamCipher as _, StreamCipherSeek as _};
use hmac::{Hmac, Mac as _};
use quorate_value::hex;
use sha2::Sha256;
use std::io::{self, BufRead, BufReader, Read, Seek, Write};

/// The most bytes that are converted at once.
const PIECE: usize = 64 << 10;
/// The longest header, salt or HMAC, in bytes.
const MAX_LINE: u64 = 4096;

/// Encrypts what is written to it. The vault is complete after [`VaultWriter::finish`].
pub struct VaultWriter<W> {
    out: W,
    salt: [u8; SALT_BYTES],
    cipher: Cipher,
    mac: Hmac<Sha256>,
    plain_bytes: u64,
    column: usize,
}

impl<W: Write + Seek> VaultWriter<W> {
    /// Begins a vault of the format 1.1 at the start of `out`.
    pub fn new(out: W, secret: &VaultPassword) -> io::Result<Self> {
        let mut salt = [0; SALT_BYTES];
        getrandom::fill(&mut salt)
            .map_err(|error| io::Error::other(VaultError::Random(error.to_string())))?;
        let keys = Keys::derive(secret, &salt);
        let mut writer =
            Self { out, salt, cipher: keys.cipher(), mac: keys.mac(&[]), plain_bytes: 0, column: 0 };
        // the HMAC comes before the ciphertext, so it is written again at the end
        writer.write_head(&[0; 32])?;
        Ok(writer)
    }

    /// Writes the padding and the HMAC.
    pub fn finish(mut self) -> io::Result<W> {
        let padding = BLOCK - (self.plain_bytes % BLOCK as u64) as usize;
        self.write_all(&vec![padding as u8; padding])?;
        if self.column > 0 {
            self.out.write_all(b"\n")?;
        }
        let mac = self.mac.clone().finalize().into_bytes();
        self.write_head(&mac)?;
        Ok(self.out)
    }

    fn write_head(&mut self, mac: &[u8]) -> io::Result<()> {
        self.out.rewind()?;
        self.column = 0;
        writeln!(self.out, "{}", envelope::header(None).map_err(io::Error::other)?)?;
        self.write_payload(&format!("{}\n{}\n", hex(&self.salt), hex(mac)))
    }

    fn write_payload(&mut self, payload: &str) -> io::Result<()> {
        let digits = hex(payload.as_bytes());
        let (mut rest, mut lines) =
            (digits.as_bytes(), Vec::with_capacity(digits.len() + digits.len() / COLUMNS + 1));
        while !rest.is_empty() {
            let line;
            (line, rest) = rest.split_at(rest.len().min(COLUMNS - self.column));
            lines.extend_from_slice(line);
            self.column = (self.column + line.len()) % COLUMNS;
            lines.extend((self.column == 0).then_some(b'\n'));
        }
        self.out.write_all(&lines)
    }
}

impl<W: Write + Seek> Write for VaultWriter<W> {
    fn write(&mut self, plain: &[u8]) -> io::Result<usize> {
        let mut piece = plain[..plain.len().min(PIECE)].to_vec();
        self.cipher.apply_keystream(&mut piece);
        self.mac.update(&piece);
        self.plain_bytes += piece.len() as u64;
        self.write_payload(&hex(&piece)).map(|()| piece.len())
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
        let mut payload = BufReader::with_capacity(PIECE, Unhex { from, high: None });
        let mut part =
            || unhex(&line(&mut payload)?).ok_or_else(|| damaged("the salt or the HMAC is invalid"));
        let (salt, mac) = (part()?, part()?);
        Ok((Head { id, salt, mac }, Unhex { from: payload, high: None }))
    }
}

/// Converts hexadecimal digits to bytes, and skips white space.
struct Unhex<R> {
    from: R,
    /// The first digit of the next byte.
    high: Option<u8>,
}

impl<R: BufRead> Read for Unhex<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut count = 0;
        while count == 0 && !buffer.is_empty() {
            let digits = self.from.fill_buf()?;
            if digits.is_empty() {
                return self.high.map_or(Ok(0), |_| Err(damaged("it ends within a byte")));
            }
            let used = digits.len().min(buffer.len());
            for &digit in &digits[..used] {
                let value = match digit {
                    b'0'..=b'9' => digit - b'0',
                    b'a'..=b'f' => digit - b'a' + 10,
                    b'A'..=b'F' => digit - b'A' + 10,
                    b'\n' | b'\r' | b' ' | b'\t' => continue,
                    _ => return Err(damaged("it has a character that is not a hexadecimal digit")),
                };
                self.high = match self.high {
                    None => Some(value),
                    Some(high) => {
                        buffer[count] = high << 4 | value;
                        count += 1;
                        None
                    }
                };
            }
            self.from.consume(used);
        }
        Ok(count)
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
            let salt = writer.salt;
            plain.chunks(PIECE + 7).for_each(|piece| writer.write_all(piece).unwrap());
            let mut vault = writer.finish().unwrap().into_inner();
            assert_eq!(vault, crate::encrypt_with_salt(&plain, &secret, None, &salt).unwrap().as_bytes());
            let mut read = Vec::new();
            VaultReader::open(io::Cursor::new(&vault), &secrets).unwrap().read_to_end(&mut read).unwrap();
            assert_eq!(read, plain);
            vault.truncate(vault.len() - 5);
            assert!(VaultReader::open(io::Cursor::new(&vault), &secrets).is_err());
        }
    }
}
