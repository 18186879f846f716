//! Puts the helper, which `build.rs` has compiled and compressed, into the program that links this crate.

linked::submit!(quorate_protocol::packed::PackedHelper {
    arch: env!("QUORATE_HELPER_ARCH"),
    name: env!("QUORATE_HELPER_NAME"),
    file: env!("QUORATE_HELPER_FILE"),
    bytes: include_bytes!(concat!(env!("OUT_DIR"), "/helper.gz")),
});
