//! The hash algorithms of Python's `hashlib`.

use md5::Digest as _;

/// The hash of bytes with an algorithm of Python's `hashlib`; `None` if the algorithm is unknown.
pub(crate) fn digest(algorithm: &str, bytes: &[u8]) -> Option<Vec<u8>> {
    Some(match algorithm {
        "md5" => md5::Md5::digest(bytes).to_vec(),
        "sha1" => sha1::Sha1::digest(bytes).to_vec(),
        "sha224" => sha2::Sha224::digest(bytes).to_vec(),
        "sha256" => sha2::Sha256::digest(bytes).to_vec(),
        "sha384" => sha2::Sha384::digest(bytes).to_vec(),
        "sha3_224" => sha3::Sha3_224::digest(bytes).to_vec(),
        "sha3_256" => sha3::Sha3_256::digest(bytes).to_vec(),
        "sha3_384" => sha3::Sha3_384::digest(bytes).to_vec(),
        "sha3_512" => sha3::Sha3_512::digest(bytes).to_vec(),
        "blake2b" => blake2::Blake2b512::digest(bytes).to_vec(),
        "blake2s" => blake2::Blake2s256::digest(bytes).to_vec(),
        "sha512" => sha2::Sha512::digest(bytes).to_vec(),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn digests_are_correct() {
        let hash = |algorithm| quorate_value::hex(&super::digest(algorithm, b"hello").unwrap());
        assert_eq!(hash("md5"), "5d41402abc4b2a76b9719d911017c592");
        assert_eq!(hash("sha1"), "aaf4c61ddcc5e8a2dabede0f3b482cd9aea9434d");
        assert!(super::digest("crc32", b"").is_none());
    }
}
