//! DER and formats that contain it. The first byte chooses whether the rest is a certificate, a request, a key, or PEM.
#![no_main]

use libfuzzer_sys::fuzz_target;
use quorate_pki::cert::{Certificate, SigningRequest};
use quorate_pki::general::Encoding;
use quorate_pki::show::{self, FingerprintSet};
use quorate_pki::{chain, keyfile, pem};

fn certificate(certificate: &Certificate) {
    for encoding in [Encoding::AsIs, Encoding::Ascii, Encoding::Unicode] {
        let _shown = show::certificate(certificate, encoding, FingerprintSet::One);
    }
    let again = Certificate::load(certificate.to_pem().as_bytes()).expect("what we write, we read");
    assert_eq!(*certificate, again);
    let _chain = chain::verify(std::slice::from_ref(certificate), &[again], certificate.not_before);
}

fuzz_target!(|bytes: &[u8]| {
    let Some((kind, der)) = bytes.split_first() else { return };
    match kind % 5 {
        0 => Certificate::load(der).iter().for_each(certificate),
        1 => {
            let Ok(request) = SigningRequest::load(der) else { return };
            let _shown = show::request(&request, Encoding::Unicode, FingerprintSet::One);
        }
        3 => {
            let Ok(key) = keyfile::load_pkcs8(der) else { return };
            show::private_key(&key, FingerprintSet::One).expect("a key that was read has a public half");
        }
        4 => {
            let encrypted = pem::write("ENCRYPTED PRIVATE KEY", der);
            let _key = keyfile::load(encrypted.as_bytes(), Some("password"));
        }
        _ => {
            let _blocks = pem::parse(der);
            let _key = keyfile::load(der, None);
            let _chain = chain::load_all(der);
        }
    }
});
