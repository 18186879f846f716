//! The authentication plugins of MySQL and MariaDB.

use quorate_pki::der::DerReader;
use quorate_pki::key::{PublicKey, PublicKind, encrypt_oaep};
use quorate_pki::pem;
use sha1::{Digest as _, Sha1};
use sha2::Sha256;

/// The client's response for a server's salt. `None` if the plugin is not supported.
pub(super) fn scramble(plugin: &str, password: &str, salt: &[u8], private: bool) -> Option<Vec<u8>> {
    let password = password.as_bytes();
    let xor = |left: &[u8], right: &[u8]| left.iter().zip(right).map(|(left, right)| left ^ right).collect();
    match plugin {
        "mysql_native_password" | "caching_sha2_password" if password.is_empty() => Some(Vec::new()),
        "mysql_native_password" => {
            let once = Sha1::digest(password);
            let mixed = Sha1::new().chain_update(salt).chain_update(Sha1::digest(once)).finalize();
            Some(xor(&once, &mixed))
        }
        "caching_sha2_password" => {
            let once = Sha256::digest(password);
            let mixed = Sha256::new().chain_update(Sha256::digest(once)).chain_update(salt).finalize();
            Some(xor(&once, &mixed))
        }
        "sha256_password" if password.is_empty() => Some(vec![0]),
        "sha256_password" | "mysql_clear_password" if private => Some([password, &[0]].concat()),
        // Requests the server's public key.
        "sha256_password" => Some(vec![1]),
        // The server identifies the user by the socket.
        "auth_socket" | "unix_socket" => Some(Vec::new()),
        _ => None,
    }
}

/// The password, encrypted with the server's public key.
pub(super) fn encrypted(password: &str, salt: &[u8], pem: &[u8]) -> Option<Vec<u8>> {
    let block = pem::parse(pem).ok()?.into_iter().next()?;
    let key = PublicKey::read(&mut DerReader::new(&block.data)).ok()?;
    let PublicKind::Rsa { n, e } = &key.kind else { return None };
    let text = password.bytes().chain([0]);
    let mixed: Vec<u8> = text.zip(salt.iter().cycle()).map(|(left, right)| left ^ right).collect();
    encrypt_oaep(n, e, &mixed).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_protocol::hex;

    #[test]
    fn passwords_are_scrambled_with_the_salt() {
        let salt: Vec<u8> = (1..=20).collect();
        for (plugin, expected) in [
            ("mysql_native_password", "b32bb3a583e1340c0a1108d58b1be49781ad8c2f"),
            ("caching_sha2_password", "746ebe205d56a0707acb3e796e834e0dd7b1d61743b26bd5202c7a623230c7c9"),
        ] {
            assert_eq!(hex(&scramble(plugin, "secret", &salt, false).unwrap()), expected);
            assert_eq!(scramble(plugin, "", &salt, false), Some(Vec::new()));
        }
        assert_eq!(scramble("sha256_password", "a", &salt, true).unwrap(), b"a\0");
        assert_eq!(scramble("sha256_password", "a", &salt, false).unwrap(), [1]);
        assert_eq!(scramble("mysql_clear_password", "a", &salt, false), None);
    }
}
