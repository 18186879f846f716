//! Encryption to public keys, in the format of age.
//!
//! The messages of the crate `age` are not used: their translations would make the helper larger.
#![expect(deprecated, reason = "before age 1.3, all keys are of the kind X25519")]

use age::secrecy::ExposeSecret as _;
use age::stream::StreamWriter;
use age::{Identity, Recipient, pq, x25519};
use std::io::{self, BufReader, Read, Write};

/// The beginning of a private key.
pub const PRIVATE: &str = "AGE-SECRET-KEY-";

/// Encrypts what is written. Its output is complete only after `finish`.
pub type Writer<W> = StreamWriter<W>;

/// A new private key, and its public key.
pub fn new_key() -> (String, String) {
    let key = pq::Identity::generate();
    (key.to_string().expose_secret().to_owned(), key.to_public().to_string())
}

/// Encrypts to each of these public keys. An error repeats none of them, since it may be a private one.
pub fn encrypt<W: Write>(recipients: &[String], out: W) -> io::Result<Writer<W>> {
    let wrong = |what: &str| {
        io::Error::other(format!(
            "etcd_backup_recipients has {what}. Create a private key with `age-keygen -o FILE`, and list the public key \
             that `age-keygen -y FILE` prints"
        ))
    };
    let parse = |text: &String| -> io::Result<Box<dyn Recipient>> {
        match (text.trim().parse::<x25519::Recipient>(), text.trim().parse::<pq::Recipient>()) {
            (Ok(key), _) => Ok(Box::new(key)),
            (_, Ok(key)) => Ok(Box::new(key)),
            _ if text.contains(PRIVATE) => Err(wrong("a PRIVATE key, which belongs into no inventory")),
            _ => Err(wrong("an entry that is not a public key of age (age1…)")),
        }
    };
    let keys: Vec<Box<dyn Recipient>> = recipients.iter().map(parse).collect::<io::Result<_>>()?;
    let mistake = if keys.is_empty() { "no key" } else { "both post-quantum and other keys" };
    age::Encryptor::with_recipients(keys.iter().map(AsRef::as_ref))
        .map_err(|_| wrong(mistake))?
        .wrap_output(out)
}

/// Decrypts with any private key in `secrets`, which are the contents of files.
pub fn decrypt<'a, R: Read + 'static>(
    from: R,
    secrets: impl Iterator<Item = &'a [u8]>,
) -> io::Result<Box<dyn Read>> {
    let lines = secrets.filter_map(|bytes| std::str::from_utf8(bytes).ok()).flat_map(str::lines);
    let parse = |line: &str| -> Option<Box<dyn Identity>> {
        match line.parse::<x25519::Identity>() {
            Ok(key) => Some(Box::new(key)),
            Err(_) => Some(Box::new(line.parse::<pq::Identity>().ok()?)),
        }
    };
    let keys: Vec<Box<dyn Identity>> = lines.map(str::trim).filter_map(parse).collect();
    let reader = age::Decryptor::new_buffered(BufReader::new(from))
        .and_then(|file| file.decrypt(keys.iter().map(AsRef::as_ref)));
    let why = match reader {
        Ok(reader) => return Ok(Box::new(reader)),
        Err(_) if keys.is_empty() => "it needs a private key of age",
        Err(age::DecryptError::NoMatchingKeys) => "it was encrypted to another key",
        Err(_) => return Err(io::Error::other("its header is truncated or damaged")),
    };
    Err(io::Error::other(format!("{why}. Name the file with that private key: -e etcd_backup_identity=FILE")))
}
