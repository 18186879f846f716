//! Elliptic curves for ECDSA.

use super::super::PkiError;
use super::SecretBytes;
use zeroize::Zeroizing;

/// An elliptic curve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Curve {
    /// NIST P-256.
    P256,
    /// NIST P-384.
    P384,
    /// NIST P-521.
    P521,
    /// secp256k1.
    K256,
}

/// Curve, name, object identifier, and size in bits.
const TABLE: &[(Curve, &str, &str, usize)] = &[
    (Curve::P256, "secp256r1", "1.2.840.10045.3.1.7", 256),
    (Curve::P384, "secp384r1", "1.3.132.0.34", 384),
    (Curve::P521, "secp521r1", "1.3.132.0.35", 521),
    (Curve::K256, "secp256k1", "1.3.132.0.10", 256),
];

/// Compiles the same code with the crate of each curve.
macro_rules! with_curve {
    ($curve:expr, $name:ident => $body:expr) => {
        match $curve {
            Curve::P256 => {
                use p256 as $name;
                $body
            }
            Curve::P384 => {
                use p384 as $name;
                $body
            }
            Curve::P521 => {
                use p521 as $name;
                $body
            }
            Curve::K256 => {
                use k256 as $name;
                $body
            }
        }
    };
}

fn invalid_key() -> PkiError {
    PkiError::new("Invalid EC key")
}

impl Curve {
    fn row(self) -> &'static (Curve, &'static str, &'static str, usize) {
        TABLE.iter().find(|row| row.0 == self).expect("every curve has its row")
    }

    /// Finds a curve by its name.
    pub fn named(name: &str) -> Option<Curve> {
        TABLE.iter().find(|row| row.1 == name).map(|row| row.0)
    }

    /// Finds a curve by its object identifier.
    pub fn by_oid(oid: &str) -> Option<Curve> {
        TABLE.iter().find(|row| row.2 == oid).map(|row| row.0)
    }

    /// Name.
    pub fn name(self) -> &'static str {
        self.row().1
    }

    /// Object identifier.
    pub fn oid(self) -> &'static str {
        self.row().2
    }

    /// Length of a secret number, in bits.
    pub fn bits(self) -> usize {
        self.row().3
    }

    /// Length of a coordinate, in bytes.
    pub fn size(self) -> usize {
        self.bits().div_ceil(8)
    }

    /// Generates a secret number.
    pub fn generate(self) -> Result<SecretBytes, PkiError> {
        loop {
            let mut bytes: SecretBytes = Zeroizing::new(vec![0; self.size()]);
            getrandom::fill(&mut bytes)
                .map_err(|error| PkiError(format!("could not get random numbers: {error}")))?;
            if self == Curve::P521 {
                bytes[0] &= 1;
            }
            // Almost every random number is a valid key. If this one is not, draw another.
            if self.public(&bytes).is_ok() {
                return Ok(bytes);
            }
        }
    }

    /// The public point for a secret number, uncompressed.
    pub fn public(self, secret: &[u8]) -> Result<Vec<u8>, PkiError> {
        with_curve!(self, curve => {
            let key = curve::ecdsa::SigningKey::from_slice(secret).map_err(|_| invalid_key())?;
            Ok(key.verifying_key().to_sec1_point(false).as_bytes().to_vec())
        })
    }

    /// The uncompressed form of a point; `None` if it is not on the curve.
    pub fn point(self, bytes: &[u8]) -> Option<Vec<u8>> {
        with_curve!(self, curve => {
            let key = curve::ecdsa::VerifyingKey::from_sec1_bytes(bytes).ok()?;
            Some(key.to_sec1_point(false).as_bytes().to_vec())
        })
    }

    /// Adds zeros in front of a digest that is shorter than the curve's crate requires. They do not change its value.
    fn padded(self, digest: &[u8]) -> Vec<u8> {
        let least = self.size().div_ceil(2) + 1;
        let mut out = vec![0; least.saturating_sub(digest.len())];
        out.extend_from_slice(digest);
        out
    }

    /// Signs a digest. Returns the signature as DER.
    pub fn sign(self, secret: &[u8], digest: &[u8]) -> Result<Vec<u8>, PkiError> {
        use p256::ecdsa::signature::hazmat::PrehashSigner as _;
        with_curve!(self, curve => {
            let key = curve::ecdsa::SigningKey::from_slice(secret).map_err(|_| invalid_key())?;
            let signature: curve::ecdsa::Signature = key.sign_prehash(&self.padded(digest)).map_err(|_| invalid_key())?;
            Ok(signature.to_der().as_bytes().to_vec())
        })
    }

    /// Whether the signature of a digest was made with the key that belongs to this point.
    pub fn verify(self, point: &[u8], digest: &[u8], signature: &[u8]) -> bool {
        use p256::ecdsa::signature::hazmat::PrehashVerifier as _;
        with_curve!(self, curve => {
            let Ok(key) = curve::ecdsa::VerifyingKey::from_sec1_bytes(point) else { return false };
            let Ok(signature) = curve::ecdsa::Signature::from_der(signature) else { return false };
            // Each signature has two valid forms. One crate accepts only the one with the smaller number.
            let signature = signature.normalize_s();
            key.verify_prehash(&self.padded(digest), &signature).is_ok()
        })
    }
}
