//! `fetch`, the part on the host: returns the checksums of a file. The controller then reads the file if it needs it.

use quorate_module::args::Args;
use quorate_module::files::Algorithm;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::errno;
use std::io::ErrorKind;

/// The `fetch` module.
pub struct Fetch;

static SPEC: Spec = Spec::new("fetch", "Copies a file from the host to the controller.").params(&[
    Param::path("src").required().doc("Path of the file on the host."),
    Param::str("dest")
        .required()
        .doc("Directory on the controller. The file is saved in it as `HOST/PATH`, unless `flat` is true."),
    Param::bool("flat")
        .default_bool(false)
        .doc("Saves the file as `dest`, without host name and path. If `dest` ends in `/`, the file keeps its name."),
    Param::bool("fail_on_missing").default_bool(true).doc("Fails if the file does not exist."),
    Param::bool("validate_checksum").default_bool(true).doc("Compares checksums after the transfer."),
]);

impl Module for Fetch {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("src");
        let fail_or_ignore = |msg: &str| {
            if args.bool("fail_on_missing") {
                Err(Failure::new(msg).with("file", path))
            } else {
                Ok(Outcome::ok().msg(format!("{msg}, not transferring, ignored")).with("file", path))
            }
        };
        match std::fs::metadata(path) {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                return fail_or_ignore("the remote file does not exist");
            }
            Err(error) => return fail_or_ignore(&format!("cannot read the remote file: {}", errno(&error))),
            Ok(metadata) if metadata.is_dir() => {
                return fail_or_ignore("remote file is a directory, fetch cannot work on directories");
            }
            Ok(_) => {}
        }
        let sums = Algorithm::Sha1.digest_file(path).and_then(|sha1| {
            Ok((sha1, Algorithm::Md5.digest_file(path)?, Algorithm::Sha256.digest_file(path)?))
        });
        match sums {
            Ok((sha1, md5, sha256)) => Ok(Outcome::ok()
                .with("src", path)
                .with("checksum", sha1)
                .with("md5sum", md5)
                .with("_sha256", sha256)
                .with("size", std::fs::metadata(path).map_or_default(|metadata| metadata.len()))),
            Err(error) => fail_or_ignore(&format!("cannot read the remote file: {}", errno(&error))),
        }
    }
}
