//! Encryption of private keys with a passphrase: PKCS#8 (PBES2), and OpenSSL's old format with PEM headers.

use super::key::SecretBytes;
use super::{PkiError, pem, random};
use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockModeDecrypt as _, BlockModeEncrypt as _, KeyIvInit as _};
use md5::Digest as _;
use pkcs8::pkcs5::pbes2::{Kdf, Parameters};
use pkcs8::pkcs5::{self, EncryptionScheme};
use zeroize::Zeroizing;

/// The message for a wrong passphrase.
pub const WRONG: &str = "Incorrect password, could not decrypt key";

pub(crate) const CONVERSION: &str = "; `openssl pkcs8 -topk8` converts a key";

fn wrong() -> PkiError {
    PkiError::new(WRONG)
}

/// The parameters of a key derivation come from a file. They are limited, so that it cannot take hours.
fn too_costly() -> PkiError {
    PkiError::new("the cost of the key derivation exceeds the limit")
}

/// A cipher in CBC mode, for the old formats.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cipher {
    /// AES with 128 bits.
    Aes128,
    /// AES with 192 bits.
    Aes192,
    /// AES with 256 bits.
    Aes256,
    /// Triple DES.
    Des3,
}

impl Cipher {
    fn named(name: &str) -> Option<Cipher> {
        Some(match name {
            "AES-128-CBC" => Cipher::Aes128,
            "AES-192-CBC" => Cipher::Aes192,
            "AES-256-CBC" => Cipher::Aes256,
            "DES-EDE3-CBC" => Cipher::Des3,
            _ => return None,
        })
    }

    fn key_length(self) -> usize {
        match self {
            Cipher::Aes128 => 16,
            Cipher::Aes192 | Cipher::Des3 => 24,
            Cipher::Aes256 => 32,
        }
    }

    /// Decrypts data. An error means that the key is wrong.
    pub fn decrypt(self, key: &[u8], iv: &[u8], data: &[u8]) -> Result<SecretBytes, PkiError> {
        macro_rules! with {
            ($cipher:ty) => {
                cbc::Decryptor::<$cipher>::new_from_slices(key, iv)
                    .map_err(|_| wrong())?
                    .decrypt_padded_vec::<Pkcs7>(data)
                    .map_err(|_| wrong())?
            };
        }
        Ok(Zeroizing::new(match self {
            Cipher::Aes128 => with!(aes::Aes128),
            Cipher::Aes192 => with!(aes::Aes192),
            Cipher::Aes256 => with!(aes::Aes256),
            Cipher::Des3 => with!(des::TdesEde3),
        }))
    }
}

fn encrypt_aes256(key: &[u8], iv: &[u8], data: &[u8]) -> Vec<u8> {
    cbc::Encryptor::<aes::Aes256>::new_from_slices(key, iv)
        .expect("key and vector have the cipher's lengths")
        .encrypt_padded_vec::<Pkcs7>(data)
}

/// The error for parameters of an encryption that the crate `pkcs8` does not take.
pub(crate) fn unsupported(why: impl std::fmt::Display) -> PkiError {
    PkiError(format!("its encryption is damaged or not supported ({why}){CONVERSION}"))
}

/// Decrypts data that was encrypted with PBES2.
pub fn decrypt(scheme: &EncryptionScheme, passphrase: &[u8], data: &[u8]) -> Result<SecretBytes, PkiError> {
    let is_affordable = match scheme.pbes2().map(|parameters| &parameters.kdf) {
        Some(Kdf::Pbkdf2(kdf)) => (1..=10_000_000).contains(&kdf.iteration_count),
        // This allows 1 GiB of memory, or the time that it takes to fill it.
        Some(Kdf::Scrypt(kdf)) => {
            let blocks = u64::from(kdf.block_size) * u64::from(kdf.parallelization);
            blocks <= 1 << 12 && (1..=1 << 23).contains(&kdf.cost_parameter.saturating_mul(blocks))
        }
        _ => return Err(unsupported(scheme.oid())),
    };
    if !is_affordable {
        return Err(too_costly());
    }
    scheme.decrypt(passphrase, data).map(Zeroizing::new).map_err(|error| match error {
        pkcs5::Error::DecryptFailed => wrong(),
        other => unsupported(other),
    })
}

/// AES-256 with a key from PBKDF2, and a new salt.
pub(crate) fn new_parameters(rounds: u32) -> Result<Parameters, PkiError> {
    Parameters::generate_pbkdf2_sha256_aes256cbc(rounds, &random::<16>()?, random()?).map_err(not_encrypted)
}

fn not_encrypted(why: impl std::fmt::Display) -> PkiError {
    PkiError(format!("could not encrypt: {why}"))
}

/// Derives the key for OpenSSL's old format, by repeated MD5.
fn old_key(passphrase: &[u8], salt: &[u8], length: usize) -> SecretBytes {
    let mut key = Zeroizing::new(Vec::new());
    let mut last: Vec<u8> = Vec::new();
    while key.len() < length {
        let mut hasher = md5::Md5::new();
        hasher.update(&last);
        hasher.update(passphrase);
        hasher.update(salt);
        last = hasher.finalize().to_vec();
        key.extend_from_slice(&last);
    }
    key.truncate(length);
    key
}

/// Decrypts a PEM block with the header `DEK-Info`. `None` if the block does not have it.
pub fn decrypt_old(block: &pem::PemBlock, passphrase: &[u8]) -> Option<Result<SecretBytes, PkiError>> {
    let info = block.header("DEK-Info")?;
    let decrypt = || {
        let (name, iv) =
            info.split_once(',').ok_or_else(|| PkiError::new("the header DEK-Info is invalid"))?;
        let cipher = Cipher::named(name.trim())
            .ok_or_else(|| PkiError(format!("the cipher {name} is not supported")))?;
        let iv = super::from_colons(iv.trim())?;
        let salt = iv.get(..8).ok_or_else(wrong)?;
        cipher.decrypt(&old_key(passphrase, salt, cipher.key_length()), &iv, &block.data)
    };
    Some(decrypt())
}

/// Encrypts data to a PEM block in OpenSSL's old format.
pub fn encrypt_old(label: &'static str, passphrase: &[u8], data: &[u8]) -> Result<String, PkiError> {
    let iv = random::<16>()?;
    let encrypted = encrypt_aes256(&old_key(passphrase, &iv[..8], 32), &iv, data);
    let headers = format!("\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,{}\n\n", super::hex_upper(&iv));
    Ok(pem::write(label, &encrypted).replacen('\n', &headers, 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::der;
    use pkcs8::der::Decode as _;

    const PBES2: &str = "1.2.840.113549.1.5.13";
    const PBKDF2: &str = "1.2.840.113549.1.5.12";
    const SCRYPT: &str = "1.3.6.1.4.1.11591.4.11";
    const AES256: &str = "2.16.840.1.101.3.4.1.42";

    fn error_for(kdf: &str, salt: &[u8], numbers: &[u64]) -> String {
        let numbers: Vec<u8> = numbers.iter().flat_map(|number| der::small(*number)).collect();
        let kdf = der::sequence(&[der::oid(kdf), der::sequence(&[der::octets(salt), numbers])]);
        let cipher = der::sequence(&[der::oid(AES256), der::octets(&[0; 16])]);
        let algorithm = der::sequence(&[der::oid(PBES2), der::sequence(&[kdf, cipher])]);
        EncryptionScheme::from_der(&algorithm)
            .map_err(unsupported)
            .and_then(|scheme| decrypt(&scheme, b"password", &[0; 16]))
            .unwrap_err()
            .0
    }

    #[test]
    fn long_salt_is_refused_with_the_cure() {
        assert!(error_for(PBKDF2, &[7; 64], &[1]).ends_with("`openssl pkcs8 -topk8` converts a key"));
    }

    #[test]
    fn key_derivation_cost_is_limited() {
        let costly = too_costly().0;
        assert_eq!(error_for(SCRYPT, b"salt", &[1 << 20, 64, 1]), costly, "8 GiB");
        assert_eq!(error_for(SCRYPT, b"salt", &[1 << 14, 8, 65]), costly);
        assert_eq!(error_for(SCRYPT, b"salt", &[0, 8, 1]), costly);
        assert_eq!(error_for(SCRYPT, b"salt", &[1 << 4, 8, 1]), WRONG);
        assert_eq!(error_for(PBKDF2, b"salt", &[50_000_001]), costly);
        assert_eq!(error_for(PBKDF2, b"salt", &[1]), WRONG);
    }
}
