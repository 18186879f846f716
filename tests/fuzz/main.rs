//! The fuzz targets read the files that `fuzz/run` begins with, and these files with a few bytes changed.
//!
//! Each target is compiled here as it is: `libfuzzer_sys` is this program.

extern crate self as libfuzzer_sys;

use libtest_mimic::{Arguments, Trial};
use std::path::{Path, PathBuf};

/// How often each file is changed.
const CHANGED: usize = 30;

macro_rules! targets {
    ($($name:ident $file:literal,)*) => {
        $(
            #[path = $file]
            #[allow(unused_attributes, reason = "`no_main` is for the program that libFuzzer has")]
            mod $name;
        )*
        const TARGETS: &[(&str, fn(&[u8]))] = &[$((stringify!($name), $name::read),)*];
    };
}

targets! {
    archives "../../fuzz/fuzz_targets/archives.rs",
    certificates "../../fuzz/fuzz_targets/certificates.rs",
    etcd "../../fuzz/fuzz_targets/etcd.rs",
    frames "../../fuzz/fuzz_targets/frames.rs",
    http "../../fuzz/fuzz_targets/http.rs",
    inventory "../../fuzz/fuzz_targets/inventory.rs",
    pattern "../../fuzz/fuzz_targets/pattern.rs",
    secrets "../../fuzz/fuzz_targets/secrets.rs",
    ssh_config "../../fuzz/fuzz_targets/ssh_config.rs",
    store "../../fuzz/fuzz_targets/store.rs",
    template "../../fuzz/fuzz_targets/template.rs",
    vault "../../fuzz/fuzz_targets/vault.rs",
    words "../../fuzz/fuzz_targets/words.rs",
    yaml "../../fuzz/fuzz_targets/yaml.rs",
}

// behind the targets: they import it
#[macro_export]
macro_rules! fuzz_target {
    (|$bytes:ident: &[u8]| $body:block) => {
        pub(super) fn read($bytes: &[u8]) $body
    };
    (|$text:ident: &str| $body:block) => {
        pub(super) fn read(bytes: &[u8]) {
            if let Ok($text) = std::str::from_utf8(bytes) $body
        }
    };
}

fn files(folder: &str) -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz").join(folder);
    let entries = std::fs::read_dir(&folder).unwrap_or_else(|e| panic!("{}: {e}", folder.display()));
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("a file").path()).collect();
    files.sort();
    files
}

/// The same changes in each run: xorshift, which begins with the length of the file.
fn changed(file: &[u8]) -> impl Iterator<Item = Vec<u8>> + '_ {
    let mut state = file.len() as u64 + 1;
    let mut next = move |below: usize| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state as usize % below.max(1)
    };
    (0..CHANGED).map(move |_| {
        let mut bytes = file.to_vec();
        for _ in 0..=next(4) {
            let at = next(bytes.len());
            if let Some(byte) = bytes.get_mut(at) {
                *byte = next(256) as u8;
            }
        }
        bytes
    })
}

fn main() {
    let mut trials = vec![Trial::test("each_target_is_tested", || {
        let tested: Vec<String> = TARGETS.iter().map(|(name, _)| format!("{name}.rs")).collect();
        let there: Vec<_> = files("fuzz_targets")
            .iter()
            .filter_map(|path| path.file_name()?.to_str().map(str::to_owned))
            .collect();
        assert_eq!(tested, there);
        Ok(())
    })];
    trials.extend(TARGETS.iter().map(|&(name, read)| {
        Trial::test(name, move || {
            let seeds = files(&format!("seeds/{name}"));
            assert_ne!(seeds, [] as [PathBuf; 0]);
            for seed in seeds {
                let file = std::fs::read(&seed).expect("a file of the sources");
                let all = std::iter::once(file.clone()).chain(changed(&file));
                for (number, bytes) in all.enumerate() {
                    std::panic::catch_unwind(|| read(&bytes))
                        .map_err(|_| format!("panics with {}, change {number}", seed.display()))?;
                }
            }
            Ok(())
        })
    }));
    libtest_mimic::run(&Arguments::from_args(), trials).exit();
}
