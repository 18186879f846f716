//! The format of records in an append-only file: length (`u32`, little-endian), checksum (the first 8 bytes of the
//! SHA-256 hash), payload.
//!
//! **Invariant:** if the writer is killed at any byte, a reader gets all records that were written completely, and
//! nothing else.

use sha2::{Digest as _, Sha256};

/// The first bytes of every journal; the number is the version of the format.
pub(super) const MAGIC: &[u8] = b"quorate run 1\n";
/// The longest payload, in bytes. A record with a larger length is damaged.
const LONGEST: usize = 64 * 1024 * 1024;
/// The bytes before the payload: length and checksum.
const HEAD: usize = 12;

/// Encodes a record as it is written to the file.
pub(super) fn encode(payload: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(HEAD + payload.len());
    out.extend_from_slice(&u32::try_from(payload.len()).unwrap_or(u32::MAX).to_le_bytes());
    out.extend_from_slice(&Sha256::digest(payload)[..8]);
    out.extend_from_slice(payload);
    out
}

/// The payloads of a journal up to the first incomplete or damaged record. `None` if the bytes are not a journal.
pub(super) fn complete_records(bytes: &[u8]) -> Option<Vec<&[u8]>> {
    let mut rest = bytes.strip_prefix(MAGIC)?;
    let mut out = Vec::new();
    while rest.len() >= HEAD {
        let length = u32::from_le_bytes([rest[0], rest[1], rest[2], rest[3]]) as usize;
        if length > LONGEST {
            break;
        }
        let Some(payload) = rest.get(HEAD..HEAD + length) else { break };
        if Sha256::digest(payload)[..8] != rest[4..HEAD] {
            break;
        }
        out.push(payload);
        rest = &rest[HEAD + length..];
    }
    Some(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_cut_at_any_byte_keeps_the_records_before_the_cut() {
        let records: Vec<Vec<u8>> = vec![b"one".to_vec(), Vec::new(), vec![7; 300], b"last".to_vec()];
        let mut file = MAGIC.to_vec();
        let mut ends = Vec::new();
        for record in &records {
            file.extend(encode(record));
            ends.push(file.len());
        }
        for cut in 0..=file.len() {
            let read = complete_records(&file[..cut]);
            if cut < MAGIC.len() {
                assert!(read.is_none(), "{cut}");
                continue;
            }
            let complete = ends.iter().filter(|end| **end <= cut).count();
            assert_eq!(
                read.unwrap(),
                records[..complete].iter().map(Vec::as_slice).collect::<Vec<_>>(),
                "{cut}"
            );
        }
    }

    #[test]
    fn reading_stops_at_the_first_damaged_record() {
        let mut file = MAGIC.to_vec();
        for record in [&b"one"[..], b"two", b"three"] {
            file.extend(encode(record));
        }
        for at in MAGIC.len()..file.len() {
            let mut broken = file.clone();
            broken[at] ^= 0x55;
            let read = complete_records(&broken).unwrap();
            let damaged = (at - MAGIC.len()) / (HEAD + 3);
            assert_eq!(read.len(), damaged.min(2), "byte {at}");
        }
    }
}
