//! `unarchive`: unpacks an archive into a directory of the host. Tar (plain, gzip, bzip2, xz, zstd) and zip are read
//! here. Programs are only needed for `extra_opts` that only `tar` or `unzip` support.
//!
//! **Invariant:** nothing is written outside the destination, whatever names and links are in the archive.

mod compare;
mod extract;
mod options;
mod program;

use crate::files::archives::{self as archive, ArchiveEntry, ArchiveFormat};
use crate::network::get_url::fetch_file;
use options::UnpackOptions;
use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{ConstValue, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, FileContent, Module, Outcome};
use quorate_protocol::hash_from_hex;
use quorate_system::process::errno;
use quorate_value::{Value, dict};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The `unarchive` module.
pub struct Unarchive;

static SPEC: Spec = Spec::new("unarchive", "Unpacks an archive into a directory on the host.")
    .params(&[
        Param::path("src")
            .required()
            .doc("The archive, on the controller or, with `remote_src`, on the host or at a URL."),
        Param::path("dest").required().doc("Directory to unpack into. It must exist."),
        Param::bool("remote_src").default_bool(false).doc("Whether the archive is already on the host."),
        Param::path("creates").doc("A path, without wildcards. If it exists, nothing is unpacked."),
        Param::bool("list_files")
            .default_bool(false)
            .doc("Returns the names of the files in the archive as `files`."),
        Param::bool("keep_newer")
            .default_bool(false)
            .doc("Keeps existing files that are newer than those in the archive."),
        Param::list("exclude", ParamType::Str)
            .default(ConstValue::List(&[]))
            .doc("Files to leave out, as names or patterns."),
        Param::list("include", ParamType::Str)
            .default(ConstValue::List(&[]))
            .doc("Files to unpack, as names or patterns. All others are left out."),
        Param::list("extra_opts", ParamType::Str)
            .default(ConstValue::List(&[]))
            .doc("More options for `tar` or `unzip`."),
        Param::int("io_buffer_size").default_int(65536).doc("Accepted for compatibility; has no effect."),
        Param::bool("validate_certs")
            .default_bool(true)
            .doc("Whether to verify the certificate of a URL's server."),
        Param::bool("copy")
            .default_bool(true)
            .doc("Whether the archive is on the controller; the opposite of `remote_src`."),
        Param::bool("decrypt")
            .default_bool(true)
            .doc("Decrypts the archive on the controller if it is encrypted with Ansible Vault."),
        Param::str("_content").hidden().doc("Names the archive; set by the controller."),
        Param::int("_size").hidden().doc("Size of the archive; set by the controller."),
        Param::str("_original_basename").hidden().doc("Name of the archive; set by the controller."),
        Param::str("_source").hidden().doc("Where the archive comes from; set by the controller."),
    ])
    .mutually_exclusive(&[&["include", "exclude"]])
    .files()
    .diff();

impl Module for Unarchive {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        if let Some(path) = args.nonempty("creates").filter(|path| Path::new(path).exists()) {
            return Ok(Outcome::ok().with("skipped", true).msg(format!("skipped, since {path} exists")));
        }
        let src = args.text("src");
        let is_url = src.contains("://") && !args.has("_content");
        let download = is_url.then(|| fetch_file(ctx, src, args.bool("validate_certs"))).transpose()?;
        let path = download.as_ref().map(|file| file.path().to_string_lossy());
        Job::of(args, path.as_deref().unwrap_or(src), ctx)?.run()
    }
}

/// The parameters of a task, and the opened archive.
struct Job<'a> {
    args: &'a Args,
    ctx: &'a Ctx,
    body: FileContent,
    src: String,
    dest: String,
    format: ArchiveFormat,
    options: UnpackOptions,
    wanted: WantedAttributes,
}

impl<'a> Job<'a> {
    /// `path` is the archive on the host, unless the controller has sent it.
    fn of(args: &'a Args, path: &str, ctx: &'a Ctx) -> Result<Job<'a>, Failure> {
        let dest = args.text("dest").to_owned();
        let (body, src) = match args.str("_content") {
            Some(hash) => {
                let hash = hash_from_hex(hash).ok_or_else(|| Failure::new("`_content` is not a digest"))?;
                let body = match ctx.remote_tmp() {
                    Some(folder) => ctx.content_at(
                        &hash,
                        &folder.join(format!(".quorate-archive-{}", std::process::id())),
                    )?,
                    None => ctx.content(&hash)?,
                };
                (body, args.str("_source").unwrap_or(args.text("src")).to_owned())
            }
            None => (FileContent::File(PathBuf::from(path)), path.to_owned()),
        };
        let mut reader = body.open().map_err(|error| match error.kind() {
            std::io::ErrorKind::NotFound => Failure::new(format!("Source '{src}' does not exist")),
            std::io::ErrorKind::PermissionDenied => Failure::new(format!("Source '{src}' not readable")),
            _ => Failure::new(format!("Source '{src}' cannot be read: {}", errno(&error))),
        })?;
        if !Path::new(&dest).is_dir() {
            // For files from the controller, Ansible checks this there and has another message.
            return Err(Failure::new(if args.has("_content") {
                format!("dest '{dest}' must be an existing dir")
            } else {
                format!("Destination '{dest}' is not a directory")
            }));
        }
        let unknown = |why: String| {
            Failure::new(format!(
                "Failed to find handler for \"{src}\". Make sure the required command to extract the file is installed.\n{why}"
            ))
        };
        let format =
            archive::recognise(&mut *reader).map_err(|error| unknown(errno(&error)))?.ok_or_else(|| {
                unknown("The file is neither a tar (plain, gzip, bzip2, xz, zstd) nor a zip archive.".into())
            })?;
        let options = UnpackOptions::parse(&args.strings("extra_opts"), format, args);
        Ok(Job { args, ctx, body, src, dest, format, options, wanted: args.wanted_attributes() })
    }

    fn run(self) -> Result<Outcome, Failure> {
        if !self.options.unknown.is_empty() {
            return program::run(&self);
        }
        let mut unpacked = Unpacked::default();
        let mut report = compare::ItemizedChanges::default();
        unpacked.has_dest = self.each(&mut |member, path, content| {
            unpacked.paths.insert(path.components().collect());
            unpacked.add_top_directory(&self.dest, path);
            report.compare(&self, member, path, content)
        })?;
        if !self.args.strings("include").is_empty() && unpacked.paths.is_empty() {
            return Err(Failure::new(format!(
                "Failed to find handler for \"{}\". Make sure the required command to extract the file is installed.\nNothing in the archive matches `include`",
                self.src
            )));
        }
        let mut outcome = Outcome::changed_if(report.differs())
            .with("handler", self.format.handler())
            .with("src", self.src.as_str())
            .with("dest", self.dest.as_str());
        if report.differs() {
            if !self.ctx.check {
                let mut extraction = extract::Extraction::new(&self);
                self.each(&mut |member, path, content| extraction.unpack(member, path, content))?;
                extraction.finish().map_err(|error| self.failure(&error))?;
                outcome.set(
                    "extract_results",
                    dict! {"cmd" => Value::list([]), "rc" => 0i64, "out" => "", "err" => ""},
                );
            }
            if self.format == ArchiveFormat::Zip {
                outcome.set("diff", dict! {"prepared" => report.itemized()});
            }
        }
        let attributes = self.apply_attributes(&unpacked)?;
        outcome.set_changed(report.differs() || attributes);
        if self.args.bool("list_files") {
            outcome.set("files", self.listed()?);
        }
        Ok(outcome)
    }

    /// The result `files`.
    fn listed(&self) -> Result<Value, Failure> {
        let reader = self.body.open().map_err(|error| self.failure(&error))?;
        let mut names = Vec::new();
        archive::for_each_entry(self.format, reader, &mut |member, _| {
            names.extend(self.options.listed_name(&member.name).map(Value::from));
            Ok(())
        })
        .map_err(|error| self.failure(&error))?;
        Ok(Value::list(names))
    }

    /// Calls `visit` for each member that the task selects, with the member's path on the host. Returns whether the whole
    /// name of such a member was stripped, so that it stands for the destination.
    fn each(
        &self,
        visit: &mut dyn FnMut(&ArchiveEntry, &Path, &mut dyn std::io::Read) -> std::io::Result<()>,
    ) -> Result<bool, Failure> {
        let reader = self.body.open().map_err(|error| self.failure(&error))?;
        let mut has_dest = false;
        archive::for_each_entry(self.format, reader, &mut |member, content| {
            if self.ctx.cancel.is_cancelled() {
                return Err(std::io::Error::other("cancelled"));
            }
            has_dest |= self.options.listed_name(&member.name) == Some("");
            match self.options.relative_path(&member.name)? {
                Some(relative) => visit(member, &Path::new(&self.dest).join(relative), content),
                None => Ok(()),
            }
        })
        .map_err(|error| self.failure(&error))?;
        Ok(has_dest)
    }

    fn failure(&self, error: &std::io::Error) -> Failure {
        Failure::new(format!("failed to unpack {} to {}", self.src, self.dest))
            .with("handler", self.format.handler())
            .with("err", errno(error))
            .cause(errno(error))
    }

    /// Sets owner, group and mode as the task requests on everything that came from the archive.
    fn apply_attributes(&self, unpacked: &Unpacked) -> Result<bool, Failure> {
        let mut changed =
            unpacked.has_dest && self.wanted.apply(&files::real_path(&self.dest), self.ctx, None)?;
        for path in &unpacked.paths {
            if std::fs::symlink_metadata(path).is_ok() {
                changed |= self.wanted.apply(&path.to_string_lossy(), self.ctx, None)?;
            }
        }
        Ok(changed)
    }
}

/// Paths of the selected members.
#[derive(Default)]
struct Unpacked {
    paths: BTreeSet<PathBuf>,
    /// Whether one of them is the destination itself.
    has_dest: bool,
}

impl Unpacked {
    /// The first directory of a member gets the attributes, too, even if it has no entry or is not selected.
    fn add_top_directory(&mut self, dest: &str, path: &Path) {
        let below = path.strip_prefix(dest).unwrap_or(path);
        if let (Some(top), true) = (below.components().next(), below.components().count() > 1) {
            self.paths.insert(Path::new(dest).join(top));
        }
    }
}
