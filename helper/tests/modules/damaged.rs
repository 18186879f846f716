//! Tests that no parser panics on damaged data. Each file is cut off at each byte and changed at each byte; it may be
//! read or rejected. The files are the seeds of `fuzz/run`.

use quorate_ansible::files::archives;
use quorate_data::wal;
use quorate_pki::cert::{Certificate, SigningRequest};
use quorate_pki::general::Encoding;
use quorate_pki::{keyfile, show};
use std::io::Cursor;
use std::path::Path;

fn seed(name: &str) -> Vec<u8> {
    std::fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("../fuzz/seeds").join(name)).unwrap()
}

/// For each byte of the data: two versions with another value of this byte, and one that is cut off before it.
fn damaged(whole: &[u8]) -> impl Iterator<Item = Vec<u8>> + '_ {
    (0..whole.len()).flat_map(|at| {
        let changed = [0xff, whole[at].wrapping_add(1)].map(|byte| {
            let mut bytes = whole.to_vec();
            bytes[at] = byte;
            bytes
        });
        changed.into_iter().chain([whole[..at].to_vec()])
    })
}

#[test]
fn damaged_certificates_do_not_panic() {
    let whole = &seed("certificates/certificate")[1..];
    let subject = Certificate::load(whole).unwrap().subject;
    let mut read = 0;
    for bytes in damaged(whole) {
        let Ok(certificate) = Certificate::load(&bytes) else { continue };
        read += usize::from(certificate.subject == subject);
        let _shown = show::certificate(&certificate, Encoding::Unicode, show::FingerprintSet::One);
        assert_eq!(Certificate::load(certificate.to_pem().as_bytes()).unwrap(), certificate);
    }
    assert!(read > whole.len(), "most bytes are a key, a name or a signature");
}

#[test]
fn damaged_requests_and_keys_do_not_panic() {
    for bytes in damaged(&seed("certificates/request")[1..]) {
        let Ok(request) = SigningRequest::load(&bytes) else { continue };
        let _shown = show::request(&request, Encoding::Unicode, show::FingerprintSet::One);
    }
    let key = &seed("certificates/key")[1..];
    assert!(keyfile::load_pkcs8(key).is_ok());
    for bytes in damaged(key) {
        let Ok(key) = keyfile::load_pkcs8(&bytes) else { continue };
        assert!(key.public().is_ok());
    }
}

#[test]
fn damaged_archives_do_not_panic() {
    for (name, members) in
        [("gzip", 4), ("bzip2", 4), ("xz", 4), ("zstd", 4), ("zip", 3), ("long", 1), ("pax", 1)]
    {
        let count = |bytes: Vec<u8>| {
            let Some(format) = archives::recognise(&mut Cursor::new(&bytes))? else { return Ok(0) };
            let mut count = 0;
            archives::for_each_entry(format, Box::new(Cursor::new(bytes)), &mut |_, content| {
                count += 1;
                std::io::copy(content, &mut std::io::sink()).map(drop)
            })?;
            std::io::Result::Ok(count)
        };
        let whole = seed(&format!("archives/{name}"));
        assert_eq!(count(whole.clone()).unwrap(), members, "{name}");
        for bytes in damaged(&whole) {
            let _count = count(bytes);
        }
    }
}

#[test]
fn damaged_etcd_logs_do_not_panic() {
    let dir = tempfile::tempdir().unwrap();
    let whole = &seed("etcd/segment")[1..];
    let mut readable = 0;
    for bytes in damaged(whole) {
        std::fs::write(dir.path().join("0000000000000000-0000000000000000.wal"), bytes).unwrap();
        let Ok((_, after)) = wal::commit(dir.path()) else { continue };
        readable += 1;
        assert_eq!(wal::end(dir.path()), Some(after));
    }
    assert!(readable > 0, "what is cut off at its end can be continued");
}
