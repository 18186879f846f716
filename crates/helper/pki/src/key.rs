//! Keys: generates them, creates signatures and verifies them.
//!
//! Not here: the formats of private keys in files (`keyfile`).

mod curve;
mod digest;

pub use curve::Curve;
pub use digest::{Digest, FINGERPRINTS, fingerprint};

use super::der::{self, DerError, DerReader};
use super::{PkiError, pem, random};
use rsa::traits::{PrivateKeyParts as _, PublicKeyParts as _};
use rsa::{BoxedUint, Pkcs1v15Sign, PrivateKey as RsaPrivateKey, Pss, PublicKey as RsaPublicKey};
use zeroize::Zeroizing;

pub(crate) const RSA: &str = "1.2.840.113549.1.1.1";
pub(crate) const EC: &str = "1.2.840.10045.2.1";
pub(crate) const ED25519: &str = "1.3.101.112";
pub(crate) const X25519: &str = "1.3.101.110";
const PSS: &str = "1.2.840.113549.1.1.10";

/// Secret bytes, wiped when dropped.
pub type SecretBytes = Zeroizing<Vec<u8>>;

/// The random numbers of the operating system, for the generation of keys.
pub(crate) fn rng() -> getrandom::rand_core::UnwrapErr<getrandom::SysRng> {
    getrandom::rand_core::UnwrapErr(getrandom::SysRng)
}

/// A private key.
#[derive(Clone)]
pub enum PrivateKey {
    /// RSA.
    Rsa(Box<RsaPrivateKey>),
    /// On an elliptic curve: the secret number, with the length of the curve's field.
    Ec(Curve, SecretBytes),
    /// Ed25519: the seed.
    Ed25519(SecretBytes),
    /// X25519: the secret number. This type of key cannot sign.
    X25519(SecretBytes),
}

impl std::fmt::Debug for PrivateKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PrivateKey({})", self.kind())
    }
}

/// The numbers of an RSA key, big-endian.
pub struct RsaNumbers {
    /// Modulus, public exponent, private exponent, both primes, their exponents, and the coefficient.
    pub all: [SecretBytes; 8],
}

/// Type and size of a new key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeySpec {
    /// RSA with this many bits.
    Rsa(usize),
    /// On this elliptic curve.
    Ec(Curve),
    /// Ed25519.
    Ed25519,
    /// X25519.
    X25519,
}

impl PrivateKey {
    /// Generates a key.
    pub fn generate(spec: KeySpec) -> Result<PrivateKey, PkiError> {
        Ok(match spec {
            KeySpec::Rsa(bits) => {
                if bits < 1024 {
                    return Err(PkiError::new("key_size must be at least 1024-bits."));
                }
                let key = RsaPrivateKey::new(&mut rng(), bits);
                PrivateKey::Rsa(Box::new(
                    key.map_err(|error| PkiError(format!("could not generate the RSA key: {error}")))?,
                ))
            }
            KeySpec::Ec(curve) => PrivateKey::Ec(curve, curve.generate()?),
            KeySpec::Ed25519 => PrivateKey::Ed25519(Zeroizing::new(random::<32>()?.to_vec())),
            KeySpec::X25519 => PrivateKey::X25519(Zeroizing::new(random::<32>()?.to_vec())),
        })
    }

    /// Creates a key on a curve from its secret number, which files have with and without leading zeros.
    pub fn from_ec(curve: Curve, number: &[u8]) -> Result<PrivateKey, PkiError> {
        let number = der::strip(number);
        let missing =
            curve.size().checked_sub(number.len()).ok_or_else(|| PkiError::new("Invalid EC key"))?;
        let secret = Zeroizing::new([&vec![0; missing], number].concat());
        curve.public(&secret)?;
        Ok(PrivateKey::Ec(curve, secret))
    }

    /// Ansible's name for the type of key.
    pub fn kind(&self) -> &'static str {
        match self {
            PrivateKey::Rsa(_) => "RSA",
            PrivateKey::Ec(..) => "ECC",
            PrivateKey::Ed25519(_) => "Ed25519",
            PrivateKey::X25519(_) => "X25519",
        }
    }

    /// Whether the key has the given type and size.
    pub fn matches(&self, spec: KeySpec) -> bool {
        match (self, spec) {
            (PrivateKey::Rsa(key), KeySpec::Rsa(bits)) => key.n().bit_width_vartime() as usize == bits,
            (PrivateKey::Ec(curve, _), KeySpec::Ec(wanted)) => *curve == wanted,
            (PrivateKey::Ed25519(_), KeySpec::Ed25519) | (PrivateKey::X25519(_), KeySpec::X25519) => true,
            _ => false,
        }
    }

    /// An RSA key's numbers.
    pub fn rsa_numbers(key: &RsaPrivateKey) -> Result<RsaNumbers, PkiError> {
        let bytes = |number: &BoxedUint| Zeroizing::new(der::strip(&number.to_be_bytes()).to_vec());
        let [p, q] = key.primes() else {
            return Err(PkiError::new("RSA keys with more than two primes are not supported"));
        };
        let missing = || PkiError::new("Invalid private key");
        Ok(RsaNumbers {
            all: [
                Zeroizing::new(key.n_bytes().to_vec()),
                Zeroizing::new(key.e_bytes().to_vec()),
                bytes(key.d()),
                bytes(p.as_ref()),
                bytes(q.as_ref()),
                bytes(key.dp().ok_or_else(missing)?),
                bytes(key.dq().ok_or_else(missing)?),
                bytes(&key.crt_coefficient().ok_or_else(missing)?),
            ],
        })
    }

    /// The public key.
    pub fn public(&self) -> Result<PublicKey, PkiError> {
        let kind = match self {
            PrivateKey::Rsa(key) => PublicKind::Rsa { n: key.n_bytes().to_vec(), e: key.e_bytes().to_vec() },
            PrivateKey::Ec(curve, secret) => PublicKind::Ec { curve: *curve, point: curve.public(secret)? },
            PrivateKey::Ed25519(seed) => PublicKind::Ed25519(
                ed25519_dalek::SigningKey::from_bytes(&*seed32(seed)?).verifying_key().to_bytes(),
            ),
            PrivateKey::X25519(secret) => {
                let secret = x25519_dalek::StaticSecret::from(*seed32(secret)?);
                PublicKind::X25519(x25519_dalek::PublicKey::from(&secret).to_bytes())
            }
        };
        Ok(PublicKey::of(kind))
    }

    /// Checks with a signature whether the public and the private key belong together. `None` if the key cannot sign.
    pub fn is_consistent(&self) -> Option<bool> {
        let public = self.public().ok()?;
        if let PrivateKey::X25519(_) = self {
            None
        } else {
            let (algorithm, signature) = self.sign(Digest::Sha256, b"consistency").ok()?;
            Some(public.verify(&algorithm, b"consistency", &signature).unwrap_or(false))
        }
    }

    /// Signs a message. Returns the AlgorithmIdentifier as DER, and the signature.
    pub fn sign(&self, digest: Digest, message: &[u8]) -> Result<(Vec<u8>, Vec<u8>), PkiError> {
        let failed = |_| PkiError::new("the key cannot create the signature");
        Ok(match self {
            PrivateKey::Rsa(key) => {
                let scheme = Pkcs1v15Sign {
                    hash_len: Some(digest.length()),
                    prefix: digest.prefix().into_boxed_slice(),
                };
                let algorithm = der::sequence(&[der::oid(digest.rsa_oid()), der::null()]);
                (algorithm, key.sign_with_rng(&mut rng(), scheme, &digest.of(message)).map_err(failed)?)
            }
            PrivateKey::Ec(curve, secret) => {
                let algorithm = der::sequence(&[der::oid(digest.ecdsa_oid())]);
                (algorithm, curve.sign(secret, &digest.of(message))?)
            }
            PrivateKey::Ed25519(seed) => {
                use ed25519_dalek::Signer as _;
                let key = ed25519_dalek::SigningKey::from_bytes(&*seed32(seed)?);
                (der::sequence(&[der::oid(ED25519)]), key.sign(message).to_bytes().to_vec())
            }
            PrivateKey::X25519(_) => return Err(PkiError::new("X25519 keys cannot sign")),
        })
    }
}

fn seed32(seed: &[u8]) -> Result<Zeroizing<[u8; 32]>, PkiError> {
    <[u8; 32]>::try_from(seed)
        .map(Zeroizing::new)
        .map_err(|_| PkiError::new("An X25519/Ed25519 private key is 32 bytes long"))
}

fn to_uint(bytes: &[u8]) -> BoxedUint {
    let bytes = der::strip(bytes);
    let bits = (bytes.len().max(1) * 8).next_multiple_of(64) as u32;
    BoxedUint::from_be_slice(bytes, bits).expect("the precision was made for these bytes")
}

/// The type of a public key, with its numbers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PublicKind {
    /// RSA: modulus and exponent, big-endian.
    Rsa {
        /// Modulus.
        n: Vec<u8>,
        /// Exponent.
        e: Vec<u8>,
    },
    /// A point on an elliptic curve, uncompressed.
    Ec {
        /// The curve.
        curve: Curve,
        /// `04`, followed by both coordinates.
        point: Vec<u8>,
    },
    /// Ed25519.
    Ed25519([u8; 32]),
    /// X25519.
    X25519([u8; 32]),
    /// Another type, by Ansible's name for it.
    Other(String),
}

/// A public key and its encoding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublicKey {
    /// Type and numbers.
    pub kind: PublicKind,
    /// SubjectPublicKeyInfo, as DER.
    pub der: Vec<u8>,
}

impl PublicKey {
    /// Encodes a public key.
    pub fn of(kind: PublicKind) -> PublicKey {
        let (algorithm, bytes) = match &kind {
            PublicKind::Rsa { n, e } => (
                der::sequence(&[der::oid(RSA), der::null()]),
                der::sequence(&[der::unsigned(n), der::unsigned(e)]),
            ),
            PublicKind::Ec { curve, point } => {
                (der::sequence(&[der::oid(EC), der::oid(curve.oid())]), point.clone())
            }
            PublicKind::Ed25519(bytes) => (der::sequence(&[der::oid(ED25519)]), bytes.to_vec()),
            PublicKind::X25519(bytes) => (der::sequence(&[der::oid(X25519)]), bytes.to_vec()),
            PublicKind::Other(_) => (Vec::new(), Vec::new()),
        };
        PublicKey { kind, der: der::sequence(&[algorithm, der::bits(&bytes)]) }
    }

    /// Reads a SubjectPublicKeyInfo.
    pub fn read(reader: &mut DerReader<'_>) -> Result<PublicKey, DerError> {
        let whole = reader.expect(der::SEQUENCE)?;
        let mut inside = whole.inside();
        let mut algorithm = inside.sequence()?;
        let oid = algorithm.oid()?;
        let bytes = inside.bits()?;
        let array = || <[u8; 32]>::try_from(bytes).map_err(|_| DerError("invalid key length"));
        let kind = match oid.as_str() {
            RSA => {
                let mut numbers = DerReader::new(bytes).sequence()?;
                PublicKind::Rsa { n: numbers.unsigned()?.to_vec(), e: numbers.unsigned()?.to_vec() }
            }
            EC => {
                let curve =
                    if algorithm.peek() == Some(der::OID) { Curve::by_oid(&algorithm.oid()?) } else { None };
                match curve {
                    Some(curve) => {
                        let point = curve.point(bytes).ok_or(DerError("invalid point on the curve"))?;
                        PublicKind::Ec { curve, point }
                    }
                    None => {
                        return Ok(PublicKey {
                            kind: PublicKind::Other("ECC".into()),
                            der: whole.raw.to_vec(),
                        });
                    }
                }
            }
            ED25519 => PublicKind::Ed25519(array()?),
            X25519 => PublicKind::X25519(array()?),
            other => {
                let name = match other {
                    "1.2.840.10040.4.1" => "DSA".into(),
                    "1.3.101.113" => "Ed448".into(),
                    "1.3.101.111" => "X448".into(),
                    other => format!("unknown ({other})"),
                };
                return Ok(PublicKey { kind: PublicKind::Other(name), der: whole.raw.to_vec() });
            }
        };
        Ok(PublicKey::of(kind))
    }

    /// Ansible's name for the type of key.
    pub fn kind(&self) -> &str {
        match &self.kind {
            PublicKind::Rsa { .. } => "RSA",
            PublicKind::Ec { .. } => "ECC",
            PublicKind::Ed25519(_) => "Ed25519",
            PublicKind::X25519(_) => "X25519",
            PublicKind::Other(name) => name,
        }
    }

    /// The key as PEM.
    pub fn to_pem(&self) -> String {
        pem::write("PUBLIC KEY", &self.der)
    }

    /// The key identifier: the SHA-1 digest of the key's bits.
    pub fn identifier(&self) -> Result<Vec<u8>, DerError> {
        let mut inside = der::one(&self.der, der::SEQUENCE)?.inside();
        inside.take()?;
        Ok(Digest::Sha1.of(inside.bits()?))
    }

    /// Whether the signature of a message was made with this key. `algorithm` is an AlgorithmIdentifier.
    pub fn verify(&self, algorithm: &[u8], message: &[u8], signature: &[u8]) -> Result<bool, PkiError> {
        let mut inside = der::one(algorithm, der::SEQUENCE)?.inside();
        let oid = inside.oid()?;
        let unknown =
            || PkiError(format!("the signature algorithm {} is not supported", super::oid::long(&oid)));
        match &self.kind {
            PublicKind::Rsa { n, e } => {
                let Ok(key) = RsaPublicKey::new_with_size_limits(to_uint(n), to_uint(e), 512..=16384) else {
                    return Ok(false);
                };
                if oid == PSS {
                    let digest = pss_digest(inside)?;
                    macro_rules! check {
                        ($digest:ty) => {{
                            let mut scheme = Pss::<$digest>::new();
                            // The salt may have any length.
                            scheme.salt_len = None;
                            key.verify(scheme, &digest.of(message), signature).is_ok()
                        }};
                    }
                    return Ok(match digest {
                        Digest::Sha256 => check!(sha2::Sha256),
                        Digest::Sha384 => check!(sha2::Sha384),
                        Digest::Sha512 => check!(sha2::Sha512),
                        _ => return Err(unknown()),
                    });
                }
                let digest = Digest::by_rsa_oid(&oid).ok_or_else(unknown)?;
                let scheme = Pkcs1v15Sign {
                    hash_len: Some(digest.length()),
                    prefix: digest.prefix().into_boxed_slice(),
                };
                Ok(key.verify(scheme, &digest.of(message), signature).is_ok())
            }
            PublicKind::Ec { curve, point } => {
                let digest = Digest::by_ecdsa_oid(&oid).ok_or_else(unknown)?;
                Ok(curve.verify(point, &digest.of(message), signature))
            }
            PublicKind::Ed25519(bytes) if oid == ED25519 => {
                use ed25519_dalek::Verifier as _;
                let Ok(key) = ed25519_dalek::VerifyingKey::from_bytes(bytes) else { return Ok(false) };
                let Ok(signature) = ed25519_dalek::Signature::from_slice(signature) else { return Ok(false) };
                Ok(key.verify(message, &signature).is_ok())
            }
            PublicKind::Ed25519(_) | PublicKind::X25519(_) => Ok(false),
            PublicKind::Other(_) => Err(unknown()),
        }
    }
}

fn pss_digest(mut parameters: DerReader<'_>) -> Result<Digest, PkiError> {
    if let Some(mut parameters) = parameters.optional(der::SEQUENCE)?.map(super::der::Tlv::inside)
        && let Some(hash) = parameters.optional(der::explicit(0))?
    {
        let oid = hash.inside().sequence()?.oid()?;
        return Digest::by_oid(&oid).ok_or_else(|| PkiError(format!("the digest {oid} is not supported")));
    }
    Ok(Digest::Sha1)
}
