//! `tempfile`: a new temporary file or directory.

use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::errno;
use std::io::{ErrorKind, Read as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Component, Path, PathBuf};

/// The `tempfile` module.
pub struct TempFile;

static SPEC: Spec =
    Spec::new("tempfile", "Creates a temporary file or directory that only its owner can read.")
        .params(&[
            Param::str("state")
                .choices(&["file", "directory"])
                .default_str("file")
                .doc("Whether to create a file or a directory."),
            Param::path("path").doc("Directory to create it in. Default: the system's temporary directory."),
            Param::str("prefix").default_str("ansible.").doc("Start of the name."),
            Param::str("suffix").default_str("").doc("End of the name."),
        ])
        .check(CheckSupport::None);

impl Module for TempFile {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let directory = match args.nonempty("path") {
            Some(path) => path.to_owned(),
            None => ctx.env("TMPDIR").unwrap_or_else(|| "/tmp".into()),
        };
        let directory = absolute(Path::new(ctx.cwd.as_deref().unwrap_or(".")).join(directory));
        for part in ["prefix", "suffix"] {
            if args.text(part).contains('/') {
                return Err(Failure::new(format!("{part} must be a valid file name component")));
            }
        }
        for _ in 0..100 {
            let name = format!("{}{}{}", args.text("prefix"), random_name(), args.text("suffix"));
            let path = format!("{}/{name}", directory.trim_end_matches('/'));
            let made = if args.text("state") == "directory" {
                std::fs::DirBuilder::new().mode(0o700).create(&path)
            } else {
                std::fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path).map(drop)
            };
            match made {
                Ok(()) => return Ok(Outcome::changed().with("path", path)),
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                Err(error) => return Err(Failure::new(format!("{}: '{path}'", errno(&error)))),
            }
        }
        Err(Failure::new(format!("could not find an unused name in {directory}")))
    }
}

/// A path from the root, without `.` and `..`. Links stay as they are.
fn absolute(path: PathBuf) -> String {
    let mut plain = PathBuf::new();
    for part in std::path::absolute(&path).unwrap_or(path).components() {
        if part == Component::ParentDir {
            plain.pop();
        } else {
            plain.push(part);
        }
    }
    plain.to_string_lossy().into_owned()
}

/// Eight random characters that cannot be guessed.
fn random_name() -> String {
    const LETTERS: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz_01234";
    let mut bytes = [0; 8];
    let read = std::fs::File::open("/dev/urandom").and_then(|mut random| random.read_exact(&mut bytes));
    if read.is_err() {
        // Without a random device, the name can be guessed. It is still only used if it is free.
        bytes = (std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as u64).to_le_bytes();
    }
    bytes.iter().map(|byte| char::from(LETTERS[usize::from(byte % 32)])).collect()
}
