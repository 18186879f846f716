//! `slurp`: a file's content in the result, in Base64 or as text.

use base64::Engine as _;
use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::{LARGEST_OUTPUT, errno};
use std::fs::File;
use std::io::{ErrorKind, Read as _};

/// The `slurp` module.
pub struct Slurp;

static SPEC: Spec = Spec::new("slurp", "Returns the content of a file on the host, in Base64.")
    .check(CheckSupport::Exact)
    .params(&[
        Param::path("src").required().aliases(&["path"]).doc("File to read."),
        Param::bool("armor")
            .newer()
            .default_bool(true)
            .doc("Returns the content in Base64. If false, returns it as text."),
    ]);

impl Module for Slurp {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("src");
        let failed = |error: std::io::Error| {
            Failure::new(match error.kind() {
                ErrorKind::NotFound => format!("File not found: {path}"),
                ErrorKind::PermissionDenied => format!("File is not readable: {path}"),
                ErrorKind::IsADirectory => format!("Source is a directory and must be a file: {path}"),
                _ => format!("Unable to slurp file: {}", errno(&error)),
            })
        };
        // what is read from a pipe or a device is gone
        if !std::path::Path::new(path).is_file() {
            ctx.end_if_tentative()?;
        }
        let file = File::open(path).map_err(failed)?;
        let limit = LARGEST_OUTPUT as u64;
        let mut size = file.metadata().map_err(failed)?.len();
        let mut bytes = Vec::new();
        // Some files, such as those in `/proc`, have more content than their size says.
        if size <= limit {
            size = file.take(limit + 1).read_to_end(&mut bytes).map_err(failed)? as u64;
        }
        if size > limit {
            return Err(Failure::new(format!(
                "{path} is larger than {} MB, the maximum for a result: use the module `fetch`",
                limit >> 20
            )));
        }
        let (content, encoding) = if args.bool("armor") {
            (base64::engine::general_purpose::STANDARD.encode(bytes), "base64")
        } else {
            (quorate_value::raw::decode(&bytes), "utf-8")
        };
        Ok(Outcome::ok().with("content", content).with("source", path).with("encoding", encoding))
    }
}
