//! The helper that is in the program. The crate `quorate-packed` submits it to the linker, so that a change of a module
//! does not compile the engine again.

/// A helper, compressed with gzip.
pub struct PackedHelper {
    /// The architecture, as `uname -m` prints it.
    pub arch: &'static str,
    /// The beginning of its hash.
    pub name: &'static str,
    /// The name of the file with the same helper for another architecture, which stands for `ARCH`.
    pub file: &'static str,
    pub bytes: &'static [u8],
}

linked::collect!(PackedHelper);

pub fn own() -> &'static PackedHelper {
    linked::iter::<PackedHelper>().next().expect("the program links quorate-packed")
}
