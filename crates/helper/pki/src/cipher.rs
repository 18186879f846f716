//! Encryption of private keys with a passphrase: PKCS#8 (PBES2), and OpenSSL's old format with PEM headers.

use super::der::{self, DerReader};
use super::key::SecretBytes;
use super::{PkiError, pem, random};
use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockModeDecrypt as _, BlockModeEncrypt as _, KeyIvInit as _};
use md5::Digest as _;
use zeroize::Zeroizing;

const PBES2: &str = "1.2.840.113549.1.5.13";
const PBKDF2: &str = "1.2.840.113549.1.5.12";
const SCRYPT: &str = "1.3.6.1.4.1.11591.4.11";
const HMAC_SHA256: &str = "1.2.840.113549.2.9";
const AES256: &str = "2.16.840.1.101.3.4.1.42";

/// The message for a wrong passphrase.
pub const WRONG: &str = "Incorrect password, could not decrypt key";

fn wrong() -> PkiError {
    PkiError::new(WRONG)
}

/// A cipher in CBC mode.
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
    /// RC2 with 40 or 128 bits, only for reading old files.
    Rc2,
}

impl Cipher {
    fn by_oid(oid: &str) -> Option<Cipher> {
        Some(match oid {
            "2.16.840.1.101.3.4.1.2" => Cipher::Aes128,
            "2.16.840.1.101.3.4.1.22" => Cipher::Aes192,
            AES256 => Cipher::Aes256,
            "1.2.840.113549.3.7" => Cipher::Des3,
            _ => return None,
        })
    }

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
            Cipher::Aes128 | Cipher::Rc2 => 16,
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
            Cipher::Rc2 => with!(rc2::Rc2),
        }))
    }
}

fn encrypt_aes256(key: &[u8], iv: &[u8], data: &[u8]) -> Vec<u8> {
    cbc::Encryptor::<aes::Aes256>::new_from_slices(key, iv)
        .expect("key and vector have the cipher's lengths")
        .encrypt_padded_vec::<Pkcs7>(data)
}

/// Encrypts data with triple DES, for old programs.
pub fn encrypt_des3(key: &[u8], iv: &[u8], data: &[u8]) -> Vec<u8> {
    cbc::Encryptor::<des::TdesEde3>::new_from_slices(key, iv)
        .expect("key and vector have the cipher's lengths")
        .encrypt_padded_vec::<Pkcs7>(data)
}

/// Derives a key from a passphrase with PBKDF2.
pub fn pbkdf2(
    prf: &str,
    passphrase: &[u8],
    salt: &[u8],
    rounds: u32,
    length: usize,
) -> Result<SecretBytes, PkiError> {
    let mut key = Zeroizing::new(vec![0; length]);
    match prf {
        "1.2.840.113549.2.7" => pbkdf2::pbkdf2_hmac::<sha1::Sha1>(passphrase, salt, rounds, &mut key),
        "1.2.840.113549.2.8" => pbkdf2::pbkdf2_hmac::<sha2::Sha224>(passphrase, salt, rounds, &mut key),
        HMAC_SHA256 => pbkdf2::pbkdf2_hmac::<sha2::Sha256>(passphrase, salt, rounds, &mut key),
        "1.2.840.113549.2.10" => pbkdf2::pbkdf2_hmac::<sha2::Sha384>(passphrase, salt, rounds, &mut key),
        "1.2.840.113549.2.11" => pbkdf2::pbkdf2_hmac::<sha2::Sha512>(passphrase, salt, rounds, &mut key),
        other => {
            return Err(PkiError(format!("key derivation with the hash function {other} is not supported")));
        }
    }
    Ok(key)
}

/// Decrypts data. `algorithm` is the content of the AlgorithmIdentifier that describes the encryption.
pub fn decrypt(
    mut algorithm: DerReader<'_>,
    passphrase: &[u8],
    data: &[u8],
) -> Result<SecretBytes, PkiError> {
    let oid = algorithm.oid()?;
    if oid != PBES2 {
        return Err(PkiError(format!("the encryption algorithm {oid} is not supported")));
    }
    let mut parameters = algorithm.sequence()?;
    let mut kdf = parameters.sequence()?;
    let mut scheme = parameters.sequence()?;
    let cipher_oid = scheme.oid()?;
    let cipher = Cipher::by_oid(&cipher_oid)
        .ok_or_else(|| PkiError(format!("the cipher {cipher_oid} is not supported")))?;
    let iv = scheme.octets()?;
    let kdf_oid = kdf.oid()?;
    let mut values = kdf.sequence()?;
    let salt = values.octets()?;
    // The parameters come from a file. They are limited, so that a key derivation cannot take hours.
    let bounded = |number: u64, most: u64| -> Result<u32, PkiError> {
        if (1..=most).contains(&number) {
            Ok(number as u32)
        } else {
            Err(PkiError::new("the cost of the key derivation exceeds the limit"))
        }
    };
    let key = match kdf_oid.as_str() {
        PBKDF2 => {
            let rounds = bounded(values.small()?, 10_000_000)?;
            if values.peek() == Some(der::INTEGER) {
                values.small()?;
            }
            let prf = match values.optional(der::SEQUENCE)? {
                Some(prf) => prf.inside().oid()?,
                None => "1.2.840.113549.2.7".into(),
            };
            pbkdf2(&prf, passphrase, salt, rounds, cipher.key_length())?
        }
        SCRYPT => {
            let cost = bounded(values.small()?, 1 << 20)?;
            let (block, parallel) = (bounded(values.small()?, 64)?, bounded(values.small()?, 64)?);
            let costly = || PkiError::new("the parameters of the key derivation are invalid");
            if !cost.is_power_of_two() {
                return Err(costly());
            }
            // This allows 1 GiB of memory, or the time that it takes to fill it.
            bounded(u64::from(cost) * u64::from(block) * u64::from(parallel), 1 << 23)?;
            let settings =
                scrypt::Params::new(cost.trailing_zeros() as u8, block, parallel).map_err(|_| costly())?;
            let mut key = Zeroizing::new(vec![0; cipher.key_length()]);
            scrypt::scrypt(passphrase, salt, &settings, &mut key).map_err(|_| costly())?;
            key
        }
        other => return Err(PkiError(format!("the key derivation function {other} is not supported"))),
    };
    cipher.decrypt(&key, iv, data)
}

/// Encrypts data with AES-256 and a key from PBKDF2. Returns the AlgorithmIdentifier and the encrypted data.
pub fn encrypt(passphrase: &[u8], rounds: u32, data: &[u8]) -> Result<(Vec<u8>, Vec<u8>), PkiError> {
    let (salt, iv) = (random::<16>()?, random::<16>()?);
    let key = pbkdf2(HMAC_SHA256, passphrase, &salt, rounds, 32)?;
    let prf = der::sequence(&[der::oid(HMAC_SHA256), der::null()]);
    let kdf = der::sequence(&[der::octets(&salt), der::small(rounds.into()), prf]);
    let scheme = der::sequence(&[der::oid(AES256), der::octets(&iv)]);
    let parameters = der::sequence(&[der::sequence(&[der::oid(PBKDF2), kdf]), scheme]);
    Ok((der::sequence(&[der::oid(PBES2), parameters]), encrypt_aes256(&key, &iv, data)))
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
pub fn encrypt_old(label: &str, passphrase: &[u8], data: &[u8]) -> Result<String, PkiError> {
    let iv = random::<16>()?;
    let encrypted = encrypt_aes256(&old_key(passphrase, &iv[..8], 32), &iv, data);
    let hex = super::hex_upper(&iv);
    let info = format!("AES-256-CBC,{hex}");
    Ok(pem::write(label, &[("Proc-Type", "4,ENCRYPTED"), ("DEK-Info", &info)], &encrypted))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The crate `pkcs8` takes at most 32 bytes.
    #[test]
    fn salt_may_be_long() {
        let kdf = der::sequence(&[der::oid(PBKDF2), der::sequence(&[der::octets(&[7; 64]), der::small(1)])]);
        let scheme = der::sequence(&[der::oid(AES256), der::octets(&[0; 16])]);
        let algorithm = [der::oid(PBES2), der::sequence(&[kdf, scheme])].concat();
        let key = pbkdf2::pbkdf2_hmac_array::<sha1::Sha1, 32>(b"password", &[7; 64], 1);

        let encrypted = encrypt_aes256(&key, &[0; 16], b"key");
        assert_eq!(*decrypt(DerReader::new(&algorithm), b"password", &encrypted).unwrap(), b"key");
    }

    #[test]
    fn key_derivation_cost_is_limited() {
        let error_for = |kdf: &str, numbers: &[u64]| {
            let numbers: Vec<u8> = numbers.iter().flat_map(|number| der::small(*number)).collect();
            let values = der::sequence(&[der::octets(b"salt"), numbers]);
            let scheme = der::sequence(&[der::oid(AES256), der::octets(&[0; 16])]);
            let parameters = der::sequence(&[der::sequence(&[der::oid(kdf), values]), scheme]);
            let algorithm = [der::oid(PBES2), parameters].concat();
            decrypt(DerReader::new(&algorithm), b"password", &[0; 16]).unwrap_err().0
        };
        let costly = "the cost of the key derivation exceeds the limit";
        assert_eq!(error_for(SCRYPT, &[1 << 20, 64, 1]), costly, "8 GiB");
        assert_eq!(error_for(SCRYPT, &[1 << 14, 8, 65]), costly);
        assert_eq!(error_for(SCRYPT, &[1 << 4, 8, 1]), WRONG);
        assert_eq!(error_for(PBKDF2, &[50_000_001]), costly);
        assert_eq!(error_for(PBKDF2, &[1]), WRONG);
    }
}
