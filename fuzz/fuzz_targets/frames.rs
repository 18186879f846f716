//! Frames between helper and controller: any bytes are decoded or refused, without allocating more memory than they
//! contain.
#![no_main]

use libfuzzer_sys::fuzz_target;
use quorate_protocol::{Assembler, Reply, Request, read_frame};

fn decode<M: quorate_protocol::Message>(mut bytes: &[u8]) {
    let mut parts = Assembler::default();
    while let Ok(Some(frame)) = read_frame::<M>(&mut bytes) {
        if parts.push(frame).is_err() {
            break;
        }
    }
}

fuzz_target!(|bytes: &[u8]| {
    decode::<Reply>(bytes);
    decode::<Request>(bytes);
});
