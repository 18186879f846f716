//! Password hashes of web servers: Apache's MD5; MD5, SHA-256 and SHA-512 of `crypt`; SHA-1; plain text.
//!
//! **Invariant:** salts are random numbers of the system. The format of a hash decides how it is verified.

use base64::Engine as _;
use quorate_module::Failure;
use quorate_value::crypt::{DIGITS, md5, sha256, sha512};
use sha1::Digest as _;

/// Hashes a password.
pub(super) fn hash(scheme: &str, password: &str) -> Result<String, Failure> {
    Ok(match scheme {
        "apr_md5_crypt" => md5("$apr1$", password.as_bytes(), &salt(8)?),
        "md5_crypt" => md5("$1$", password.as_bytes(), &salt(8)?),
        "sha256_crypt" => sha256(password.as_bytes(), &salt(16)?, 535_000),
        "sha512_crypt" => sha512(password.as_bytes(), &salt(16)?, 656_000),
        "ldap_sha1" => ldap_sha1(password),
        "plaintext" => password.to_owned(),
        "bcrypt" | "des_crypt" | "bsdi_crypt" | "portable_bcrypt" | "host_apache_22" | "host_apache_24"
        | "apache_22" | "apache_24" | "linux_apache_22" | "linux_apache_24" | "sha1_crypt" => {
            return Err(Failure::new(format!(
                "the hash scheme {scheme} is not supported: use apr_md5_crypt, md5_crypt, sha256_crypt, sha512_crypt, ldap_sha1 or plaintext"
            )));
        }
        other => {
            return Err(Failure::new(format!("\"no crypt handler found for algorithm: '{other}'\"")));
        }
    })
}

/// Whether a hash belongs to this password. False for formats that this module does not support.
pub(super) fn verify(password: &str, hash: &str) -> bool {
    let salt_of =
        |prefix: &str| hash.strip_prefix(prefix).and_then(|rest| rest.split('$').next()).unwrap_or_default();
    let expected = if hash.starts_with("$apr1$") {
        md5("$apr1$", password.as_bytes(), salt_of("$apr1$"))
    } else if hash.starts_with("$1$") {
        md5("$1$", password.as_bytes(), salt_of("$1$"))
    } else if let Some(rest) = hash.strip_prefix("$5$") {
        let (rounds, salt) = rounds_and_salt(rest);
        sha256(password.as_bytes(), trim_salt(salt), rounds)
    } else if let Some(rest) = hash.strip_prefix("$6$") {
        let (rounds, salt) = rounds_and_salt(rest);
        sha512(password.as_bytes(), trim_salt(salt), rounds)
    } else if hash.starts_with("{SHA}") {
        ldap_sha1(password)
    } else if hash.starts_with('$') {
        return false; // unsupported format: the caller replaces the hash
    } else {
        password.to_owned()
    };
    expected == hash
}

fn salt(length: usize) -> Result<String, Failure> {
    let mut bytes = vec![0; length];
    getrandom::fill(&mut bytes).map_err(|error| Failure::new(error.to_string()))?;
    Ok(bytes.iter().map(|byte| char::from(DIGITS[usize::from(byte % 64)])).collect())
}

fn ldap_sha1(password: &str) -> String {
    let digest = sha1::Sha1::digest(password.as_bytes());
    format!("{{SHA}}{}", base64::engine::general_purpose::STANDARD.encode(digest))
}

fn rounds_and_salt(rest: &str) -> (u32, &str) {
    match rest.strip_prefix("rounds=").and_then(|rest| rest.split_once('$')) {
        Some((rounds, rest)) => (rounds.parse().unwrap_or(5000), rest.split('$').next().unwrap_or_default()),
        None => (5000, rest.split('$').next().unwrap_or_default()),
    }
}

/// The first 16 characters of a salt; `crypt` ignores the rest.
fn trim_salt(salt: &str) -> &str {
    salt.get(..16).unwrap_or(salt)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hashes are from the original programs.
    #[test]
    fn hashes_of_other_programs_are_verified() {
        for (password, hash) in [
            ("p", "$apr1$N/fCfT6g$EZbCrGO.i4zLwUqC8U8cE0"),
            ("Hello world!", "$5$saltstring$5B8vYYiY.CVt1RlTTf8KbXBH3hsxY/GNooZaBBGWEc5"),
            ("Hello world!", "$5$rounds=10000$saltstringsaltst$3xv.VbSHBb41AL9AvLeujZkZRBAwqFMz2.opqey6IcA"),
            (
                "Hello world!",
                "$6$saltstring$svn8UoSVapNtMuq1ukKS4tPQd8iKwSMHWjl/O817G3uBnIFNjnQJuesI68u4OTLiBFdcbYEdFCoEOfaS35inz1",
            ),
            ("p", "{SHA}UWuXg/ylF+7L0dBk2i0WUxCxl1k="),
            ("plain", "plain"),
        ] {
            assert!(verify(password, hash), "{hash}");
            assert!(!verify("other", hash), "{hash}");
        }
    }

    #[test]
    fn new_hashes_are_verified() {
        for scheme in ["apr_md5_crypt", "md5_crypt", "ldap_sha1", "plaintext"] {
            let hash = hash(scheme, "secret").unwrap();
            assert!(verify("secret", &hash) && !verify("Secret", &hash), "{scheme}");
        }
        assert!(hash("nonsense", "x").is_err());
    }
}
