//! The start of a TLS handshake, as far as it shows a server's certificates and proves that the server has their key.
//!
//! In: a connection. Out: the certificates that the server sends. Supports TLS 1.2 (with ECDHE) and 1.3.
//!
//! **Invariant:** only messages of the handshake are sent. The connection cannot be used afterwards.
//!
//! Not here: the check whether the certificates lead to a CA (`chain`).

use super::cert::Certificate;
use super::der;
use super::key::Digest;
use super::{PkiError, random};
use aes_gcm::aead::{Aead as _, KeyInit as _, Payload};
use hmac::Mac as _;
use std::io::{Read, Write};

/// Maximum size of a handshake, in bytes. Even with many certificates, real ones are smaller.
const MAX_SIZE: usize = 4 << 20;

const CLIENT_HELLO: u8 = 1;
const SERVER_HELLO: u8 = 2;
const CERTIFICATE: u8 = 11;
const SERVER_KEY_EXCHANGE: u8 = 12;
const SERVER_DONE: u8 = 14;
const CERTIFICATE_VERIFY: u8 = 15;
const HELLO_RETRY: [u8; 32] = [
    0xcf, 0x21, 0xad, 0x74, 0xe5, 0x9a, 0x61, 0x11, 0xbe, 0x1d, 0x8c, 0x02, 0x1e, 0x65, 0xb8, 0x91, 0xc2,
    0xa2, 0x11, 0x16, 0x7a, 0xbb, 0x8c, 0x5e, 0x07, 0x9e, 0x09, 0xe2, 0xc8, 0xa8, 0x33, 0x9c,
];

/// The certificates of a server.
#[derive(Debug, Clone)]
pub struct ServerCertificates {
    /// Its certificate, followed by those that lead to a CA.
    pub certificates: Vec<Certificate>,
    /// Whether the server signed this handshake with the key of its certificate.
    pub holds_key: bool,
}

fn list16(items: &[u8]) -> Vec<u8> {
    let mut out = (items.len() as u16).to_be_bytes().to_vec();
    out.extend_from_slice(items);
    out
}

fn extension(number: u16, body: &[u8]) -> Vec<u8> {
    [number.to_be_bytes().to_vec(), list16(body)].concat()
}

/// Reads the fields of a message.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], PkiError> {
        let (head, tail) = self
            .0
            .split_at_checked(length)
            .ok_or_else(|| PkiError::new("the server sent an incomplete TLS message"))?;
        self.0 = tail;
        Ok(head)
    }

    fn number(&mut self, bytes: usize) -> Result<usize, PkiError> {
        Ok(self.take(bytes)?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
    }

    fn sized(&mut self, bytes: usize) -> Result<&'a [u8], PkiError> {
        let length = self.number(bytes)?;
        self.take(length)
    }
}

/// The private keys that the client uses for the key agreement.
struct KeyShares {
    x25519: x25519_dalek::StaticSecret,
    p256: p256::SecretKey,
}

impl KeyShares {
    fn new() -> Result<KeyShares, PkiError> {
        let p256 = loop {
            // Almost every random number is a valid key. If this one is not, draw another.
            if let Ok(key) = p256::SecretKey::from_slice(&random::<32>()?) {
                break key;
            }
        };
        Ok(KeyShares { x25519: x25519_dalek::StaticSecret::from(random::<32>()?), p256 })
    }

    fn shares(&self) -> Vec<u8> {
        let share = |group: u16, key: &[u8]| [group.to_be_bytes().to_vec(), list16(key)].concat();
        let x25519 = x25519_dalek::PublicKey::from(&self.x25519).to_bytes();
        use p256::elliptic_curve::sec1::ToSec1Point as _;
        let p256 = self.p256.public_key().to_sec1_point(false);
        [share(0x001d, &x25519), share(0x0017, p256.as_bytes())].concat()
    }

    fn agree(&self, group: usize, theirs: &[u8]) -> Result<Vec<u8>, PkiError> {
        let bad = || PkiError::new("the server sent an invalid key share");
        match group {
            0x001d => {
                let theirs = <[u8; 32]>::try_from(theirs).map_err(|_| bad())?;
                Ok(self.x25519.diffie_hellman(&theirs.into()).as_bytes().to_vec())
            }
            0x0017 => {
                let theirs = p256::PublicKey::from_sec1_bytes(theirs).map_err(|_| bad())?;
                let shared = p256::ecdh::diffie_hellman(self.p256.to_nonzero_scalar(), theirs.as_affine());
                Ok(shared.raw_secret_bytes().to_vec())
            }
            _ => Err(bad()),
        }
    }
}

fn client_hello(
    server_name: Option<&str>,
    client: &[u8; 32],
    key_shares: &KeyShares,
) -> Result<Vec<u8>, PkiError> {
    #[rustfmt::skip]
    const SUITES: [u8; 22] = [
        0x13, 0x01, // TLS 1.3: AES-128-GCM, which every server must support
        0xc0, 0x2b, 0xc0, 0x2f, 0xc0, 0x2c, 0xc0, 0x30, 0xcc, 0xa9, 0xcc, 0xa8, // TLS 1.2, ECDHE
        0xc0, 0x09, 0xc0, 0x13, 0xc0, 0x0a, 0xc0, 0x14,
    ];
    #[rustfmt::skip]
    const SCHEMES: [u8; 24] = [
        0x04, 0x03, 0x05, 0x03, 0x06, 0x03, 0x08, 0x04, 0x08, 0x05, 0x08, 0x06,
        0x08, 0x07, 0x04, 0x01, 0x05, 0x01, 0x06, 0x01, 0x02, 0x03, 0x02, 0x01,
    ];
    let mut extensions = Vec::new();
    if let Some(name) = server_name {
        let entry = [vec![0], list16(name.as_bytes())].concat();
        extensions.push(extension(0, &list16(&entry)));
    }
    extensions.push(extension(10, &list16(&[0x00, 0x1d, 0x00, 0x17, 0x00, 0x18, 0x00, 0x19])));
    extensions.push(extension(11, &[1, 0]));
    extensions.push(extension(13, &list16(&SCHEMES)));
    extensions.push(extension(43, &[4, 3, 4, 3, 3]));
    extensions.push(extension(51, &list16(&key_shares.shares())));
    extensions.push(extension(0xff01, &[0]));
    let session = random::<32>()?;
    let body = [
        &[3, 3],
        client.as_slice(),
        &[32],
        &session,
        &list16(&SUITES),
        &[1, 0],
        &list16(&extensions.concat()),
    ]
    .concat();
    Ok(message(CLIENT_HELLO, &body))
}

fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    let mut out = (body.len() as u32).to_be_bytes().to_vec();
    out[0] = kind;
    out.extend_from_slice(body);
    out
}

fn hmac(key: &[u8], data: &[u8]) -> Vec<u8> {
    let mut mac = hmac::Hmac::<sha2::Sha256>::new_from_slice(key).expect("keys of any length are fine");
    mac.update(data);
    mac.finalize().into_bytes().to_vec()
}

/// HKDF-Expand-Label of TLS 1.3. One block is enough for the lengths that are used here.
fn expand(secret: &[u8], label: &str, context: &[u8], length: usize) -> Vec<u8> {
    let label = format!("tls13 {label}");
    let info = [
        (length as u16).to_be_bytes().to_vec(),
        vec![label.len() as u8],
        label.into_bytes(),
        vec![context.len() as u8],
        context.to_vec(),
        vec![1],
    ]
    .concat();
    let mut out = hmac(secret, &info);
    out.truncate(length);
    out
}

/// Decrypts the server's part of the handshake.
struct Decryptor {
    cipher: aes_gcm::Aes128Gcm,
    iv: Vec<u8>,
    count: u64,
}

impl Decryptor {
    fn new(shared: &[u8], transcript: &[u8]) -> Decryptor {
        let nothing = Digest::Sha256.of(&[]);
        let early = hmac(&[0; 32], &[0; 32]);
        let secret = hmac(&expand(&early, "derived", &nothing, 32), shared);
        let traffic = expand(&secret, "s hs traffic", &Digest::Sha256.of(transcript), 32);
        let key = expand(&traffic, "key", &[], 16);
        Decryptor {
            cipher: aes_gcm::Aes128Gcm::new_from_slice(&key).expect("the key has the cipher's length"),
            iv: expand(&traffic, "iv", &[], 12),
            count: 0,
        }
    }

    /// Decrypts a record, and returns its inner type and its content.
    fn decrypt_record(&mut self, header: &[u8], data: &[u8]) -> Result<(u8, Vec<u8>), PkiError> {
        let mut nonce = [0; 12];
        nonce[4..].copy_from_slice(&self.count.to_be_bytes());
        for (byte, mask) in nonce.iter_mut().zip(&self.iv) {
            *byte ^= mask;
        }
        self.count += 1;
        let payload = Payload { msg: data, aad: header };
        let mut content = self
            .cipher
            .decrypt(&nonce.into(), payload)
            .map_err(|_| PkiError::new("the server's response cannot be decrypted"))?;
        while content.last() == Some(&0) {
            content.pop();
        }
        let kind = content.pop().unwrap_or_default();
        Ok((kind, content))
    }
}

/// Reads handshake messages from TLS records.
struct Messages<'a, S> {
    stream: &'a mut S,
    decryptor: Option<Decryptor>,
    buffered: Vec<u8>,
    /// Number of bytes that have been received.
    received: usize,
}

impl<S: Read> Messages<'_, S> {
    /// Returns the next message, including its header.
    fn next(&mut self) -> Result<Vec<u8>, PkiError> {
        loop {
            if let Some(header) = self.buffered.first_chunk::<4>() {
                let length = 4 + header[1..].iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte));
                if length > 1 << 20 {
                    return Err(PkiError::new("the server sent a TLS message that is too long"));
                }
                if self.buffered.len() >= length {
                    return Ok(self.buffered.drain(..length).collect());
                }
            }
            self.read_record()?;
        }
    }

    fn read_record(&mut self) -> Result<(), PkiError> {
        let failed = |error: std::io::Error| match error.kind() {
            std::io::ErrorKind::UnexpectedEof => PkiError::new("the server closed the connection"),
            std::io::ErrorKind::WouldBlock | std::io::ErrorKind::TimedOut => {
                PkiError::new("The handshake operation timed out")
            }
            _ => PkiError(crate::system::process::errno(&error)),
        };
        let mut header = [0; 5];
        self.stream.read_exact(&mut header).map_err(failed)?;
        let length = usize::from(header[3]) << 8 | usize::from(header[4]);
        self.received += header.len() + length;
        if self.received > MAX_SIZE {
            return Err(PkiError::new("the server's handshake is too long"));
        }
        if header[1] != 3 || length > (1 << 14) + 256 {
            return Err(PkiError::new("the server does not use TLS on this port"));
        }
        let mut body = vec![0; length];
        self.stream.read_exact(&mut body).map_err(failed)?;
        let (kind, content) = match (&mut self.decryptor, header[0]) {
            (Some(decryptor), 23) => decryptor.decrypt_record(&header, &body)?,
            (_, kind) => (kind, body),
        };
        match kind {
            20 => {}
            22 => self.buffered.extend(content),
            21 => {
                let number = content.get(1).copied().unwrap_or_default();
                return Err(PkiError(format!("the server refused the TLS handshake (alert {number})")));
            }
            other => {
                return Err(PkiError(format!("the server sent an unexpected TLS record of type {other}")));
            }
        }
        Ok(())
    }
}

/// The AlgorithmIdentifier of a TLS signature scheme.
fn algorithm(scheme: usize) -> Option<Vec<u8>> {
    let plain = |oid: &str| der::sequence(&[der::oid(oid)]);
    let pss = |digest: Digest| {
        let hash = der::tlv(der::explicit(0), &der::sequence(&[der::oid(digest.oid())]));
        der::sequence(&[der::oid("1.2.840.113549.1.1.10"), der::sequence(&[hash])])
    };
    Some(match scheme {
        0x0403 => plain("1.2.840.10045.4.3.2"),
        0x0503 => plain("1.2.840.10045.4.3.3"),
        0x0603 => plain("1.2.840.10045.4.3.4"),
        0x0203 => plain("1.2.840.10045.4.1"),
        0x0401 => plain("1.2.840.113549.1.1.11"),
        0x0501 => plain("1.2.840.113549.1.1.12"),
        0x0601 => plain("1.2.840.113549.1.1.13"),
        0x0201 => plain("1.2.840.113549.1.1.5"),
        0x0804 => pss(Digest::Sha256),
        0x0805 => pss(Digest::Sha384),
        0x0806 => pss(Digest::Sha512),
        0x0807 => plain("1.3.101.112"),
        _ => return None,
    })
}

fn is_signed(certificates: &[Certificate], scheme: usize, signature: &[u8], signed: &[u8]) -> bool {
    let Some((certificate, algorithm)) = certificates.first().zip(algorithm(scheme)) else { return false };
    certificate.public.verify(&algorithm, signed, signature).unwrap_or(false)
}

fn certificates(mut list: Fields<'_>, with_extensions: bool) -> Result<Vec<Certificate>, PkiError> {
    let mut all = Vec::new();
    while !list.0.is_empty() {
        all.push(Certificate::read(list.sized(3)?)?);
        if with_extensions {
            list.sized(2)?;
        }
    }
    if all.is_empty() { Err(PkiError::new("the server sent no certificate")) } else { Ok(all) }
}

/// Starts a handshake, and returns the server's certificates.
pub fn read_certificates(
    stream: &mut (impl Read + Write),
    server_name: Option<&str>,
) -> Result<ServerCertificates, PkiError> {
    let client = random::<32>()?;
    let key_shares = KeyShares::new()?;
    let hello = client_hello(server_name, &client, &key_shares)?;
    let record = [&[22, 3, 1], list16(&hello).as_slice()].concat();
    stream.write_all(&record).map_err(|error| PkiError(crate::system::process::errno(&error)))?;
    let mut messages = Messages { stream, decryptor: None, buffered: Vec::new(), received: 0 };
    let answer = messages.next()?;
    let mut transcript = [hello, answer.clone()].concat();
    let mut fields = Fields(&answer);
    if fields.number(1)? != usize::from(SERVER_HELLO) {
        return Err(PkiError::new("the server did not begin the TLS handshake with a ServerHello"));
    }
    fields.take(3)?;
    fields.take(2)?;
    let server = fields.take(32)?;
    if server == HELLO_RETRY {
        return Err(PkiError::new("the server supports neither X25519 nor P-256"));
    }
    fields.sized(1)?;
    let suite = fields.number(2)?;
    fields.take(1)?;
    let (mut modern, mut share) = (false, None);
    if !fields.0.is_empty() {
        let mut extensions = Fields(fields.sized(2)?);
        while !extensions.0.is_empty() {
            let number = extensions.number(2)?;
            let mut body = Fields(extensions.sized(2)?);
            match number {
                43 => modern = body.number(2)? == 0x0304,
                51 => share = Some((body.number(2)?, body.sized(2)?)),
                _ => {}
            }
        }
    }
    if !modern {
        return look_1_2(&mut messages, &client, server);
    }
    let (group, theirs) = share.ok_or_else(|| PkiError::new("the server sent no key share"))?;
    if suite != 0x1301 {
        return Err(PkiError::new("the server selected a cipher that was not offered"));
    }
    messages.decryptor = Some(Decryptor::new(&key_shares.agree(group, theirs)?, &transcript));
    let mut shown = Vec::new();
    loop {
        let message = messages.next()?;
        let mut fields = Fields(&message[4..]);
        match message[0] {
            CERTIFICATE => {
                fields.sized(1)?;
                shown = certificates(Fields(fields.sized(3)?), true)?;
            }
            CERTIFICATE_VERIFY => {
                let (scheme, signature) = (fields.number(2)?, fields.sized(2)?);
                let mut signed = vec![0x20; 64];
                signed.extend_from_slice(b"TLS 1.3, server CertificateVerify\0");
                signed.extend(Digest::Sha256.of(&transcript));
                let holds_key = is_signed(&shown, scheme, signature, &signed);
                return Ok(ServerCertificates { certificates: shown, holds_key });
            }
            20 => return Err(PkiError::new("the server sent no certificate")),
            _ => {}
        }
        transcript.extend(&message);
    }
}

fn look_1_2<S: Read>(
    messages: &mut Messages<'_, S>,
    client: &[u8],
    server: &[u8],
) -> Result<ServerCertificates, PkiError> {
    let mut shown = ServerCertificates { certificates: Vec::new(), holds_key: false };
    loop {
        let message = messages.next()?;
        let body = &message[4..];
        let mut fields = Fields(body);
        match message[0] {
            CERTIFICATE => shown.certificates = certificates(Fields(fields.sized(3)?), false)?,
            SERVER_KEY_EXCHANGE => {
                fields.take(3)?;
                fields.sized(1)?;
                let length = body.len() - fields.0.len();
                let (scheme, signature) = (fields.number(2)?, fields.sized(2)?);
                let signed = [client, server, &body[..length]].concat();
                shown.holds_key = is_signed(&shown.certificates, scheme, signature, &signed);
            }
            SERVER_DONE if shown.certificates.is_empty() => {
                return Err(PkiError::new("the server sent no certificate"));
            }
            SERVER_DONE => return Ok(shown),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::key::PrivateKey;
    use super::super::{cert, keyfile};
    use super::*;

    const CERTIFICATE_PEM: &[u8] = include_bytes!("../../../tests/modules/crypto/made/p256.leaf.crt");
    const KEY_PEM: &[u8] = include_bytes!("../../../tests/modules/crypto/made/p256.key");

    /// A TLS 1.2 server in memory, which signs with `key`.
    struct Server {
        key: PrivateKey,
        answer: std::io::Cursor<Vec<u8>>,
    }

    impl Read for Server {
        fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
            self.answer.read(buffer)
        }
    }

    impl Write for Server {
        fn write(&mut self, hello: &[u8]) -> std::io::Result<usize> {
            let (client, server) = (&hello[11..43], [7; 32]);
            let certificate = cert::Certificate::load(CERTIFICATE_PEM).unwrap().signed.der;
            let size = |bytes: &[u8]| (bytes.len() as u32).to_be_bytes()[1..].to_vec();
            let list = [size(&certificate), certificate].concat();
            let parameters = [vec![3, 0, 0x1d, 32], vec![9; 32]].concat();
            let signed = [client, server.as_slice(), &parameters].concat();
            let (_, signature) = self.key.sign(Digest::Sha256, &signed).unwrap();
            let answer = [
                message(SERVER_HELLO, &[&[3, 3], server.as_slice(), &[0, 0xc0, 0x2b, 0]].concat()),
                message(CERTIFICATE, &[size(&list), list].concat()),
                message(SERVER_KEY_EXCHANGE, &[parameters, vec![4, 3], list16(&signature)].concat()),
                message(SERVER_DONE, &[]),
            ]
            .concat();
            // The records are small, so that messages span several of them.
            let records: Vec<u8> =
                answer.chunks(50).flat_map(|chunk| [vec![22, 3, 3], list16(chunk)].concat()).collect();
            self.answer = std::io::Cursor::new(records);
            Ok(hello.len())
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    fn server(key: PrivateKey) -> Server {
        Server { key, answer: std::io::Cursor::default() }
    }

    #[test]
    fn server_presents_its_certificate_and_proves_its_key() {
        let mut real = server(keyfile::load(KEY_PEM, None).unwrap());
        let shown = read_certificates(&mut real, Some("n1")).unwrap();
        assert!(shown.holds_key);
        assert_eq!(shown.certificates[0].subject.display(), "CN=n1");
        let mut copy = server(
            PrivateKey::generate(super::super::key::KeySpec::Ec(super::super::key::Curve::P256)).unwrap(),
        );
        assert!(!read_certificates(&mut copy, None).unwrap().holds_key, "a certificate alone proves nothing");
    }

    #[test]
    fn server_without_tls_is_reported() {
        struct Other(std::io::Cursor<&'static [u8]>);
        impl Read for Other {
            fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
                self.0.read(buffer)
            }
        }
        impl Write for Other {
            fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
                Ok(bytes.len())
            }
            fn flush(&mut self) -> std::io::Result<()> {
                Ok(())
            }
        }
        for (bytes, why) in [
            (&b"HTTP/1.1 400 Bad Request\r\n"[..], "the server does not use TLS on this port"),
            (&[21, 3, 3, 0, 2, 2, 40], "the server refused the TLS handshake (alert 40)"),
            (&[], "the server closed the connection"),
            (&[22, 3, 3, 0, 4, 2, 0, 0, 0], "the server sent an incomplete TLS message"),
        ] {
            assert_eq!(read_certificates(&mut Other(std::io::Cursor::new(bytes)), None).unwrap_err().0, why);
        }
    }

    #[test]
    fn handshake_size_is_limited() {
        /// Sends a ServerHello, and then the same small message again and again.
        struct Endless(Vec<u8>, usize);
        impl Read for Endless {
            fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
                buffer.iter_mut().for_each(|byte| {
                    *byte = self.0[self.1];
                    // Repeat the last record.
                    self.1 = if self.1 + 1 == self.0.len() { self.0.len() - 9 } else { self.1 + 1 };
                });
                Ok(buffer.len())
            }
        }
        impl Write for Endless {
            fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
                Ok(bytes.len())
            }
            fn flush(&mut self) -> std::io::Result<()> {
                Ok(())
            }
        }
        let hello = message(SERVER_HELLO, &[&[3, 3], [7; 32].as_slice(), &[0, 0xc0, 0x2b, 0]].concat());
        let records = [vec![22, 3, 3], list16(&hello), vec![22, 3, 3], list16(&message(0, &[]))].concat();
        assert_eq!(
            read_certificates(&mut Endless(records, 0), None).unwrap_err().0,
            "the server's handshake is too long"
        );
    }
}
