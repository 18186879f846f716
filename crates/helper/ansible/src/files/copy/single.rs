//! Copies a single file.

use super::diff::{self, DiffSide};
use quorate_module::args::Args;
use quorate_module::files::{self, FileKind, Replacement, WantedAttributes};
use quorate_module::{Ctx, Failure, FileContent, Outcome, SeekRead};
use quorate_protocol::{ContentChecksums, Hash, hash_of, hex};
use quorate_system::process::{Output, errno};
use quorate_system::shlex;
use quorate_value::{Dict, Value, dict};
use sha1::Digest as _;
use std::io::{self, Read, Write};
use std::path::Path;

/// The source of the content.
pub(super) enum CopySource {
    /// Content from the controller.
    Content {
        /// The hash of the content.
        hash: Hash,
        /// The size in bytes, if known.
        size: Option<u64>,
    },
    /// Text in the task.
    Text(String),
    /// The path of a file on this host.
    File(String),
}

impl CopySource {
    pub(super) fn hash(&self) -> Result<Hash, Failure> {
        match self {
            CopySource::Content { hash, .. } => Ok(*hash),
            CopySource::Text(text) => Ok(hash_of(text.as_bytes())),
            CopySource::File(path) => {
                files::content_hash(path).map_err(|error| files::io_failure("could not read", path, &error))
            }
        }
    }

    fn size(&self) -> Option<u64> {
        match self {
            CopySource::Content { size, .. } => *size,
            CopySource::Text(text) => Some(text.len() as u64),
            CopySource::File(path) => std::fs::metadata(path).ok().map(|metadata| metadata.len()),
        }
    }

    fn open(&self, ctx: &Ctx) -> Result<Box<dyn SeekRead>, Failure> {
        let opened = match self {
            CopySource::Content { hash, .. } => ctx.content(hash)?.open(),
            CopySource::Text(text) => {
                Ok(Box::new(io::Cursor::new(text.clone().into_bytes())) as Box<dyn SeekRead>)
            }
            CopySource::File(path) => {
                std::fs::File::open(path).map(|file| Box::new(file) as Box<dyn SeekRead>)
            }
        };
        opened.map_err(|error| Failure::new(format!("could not read the content: {}", errno(&error))))
    }

    /// The new content for the difference. Content that is too large to be shown is not requested.
    fn diff_side(&self, ctx: &Ctx) -> Result<DiffSide, Failure> {
        let largest = ctx.largest_diff;
        if self.size().is_some_and(|size| size > largest) {
            return Ok(DiffSide::LargerThan(largest));
        }
        let mut bytes = Vec::new();
        let read = self.open(ctx)?.take(largest.saturating_add(1)).read_to_end(&mut bytes);
        read.map_err(|error| Failure::new(format!("could not read the content: {}", errno(&error))))?;
        Ok(if bytes.len() as u64 > largest {
            DiffSide::LargerThan(largest)
        } else {
            DiffSide::Content(bytes)
        })
    }
}

/// The destination of a file, with the task's settings for it.
#[derive(Clone, Default)]
pub(super) struct CopyDestination {
    pub(super) dest: String,
    /// Whether missing parent directories are created.
    pub(super) make_parents: bool,
    pub(super) directory_mode: Option<Value>,
    /// The value of `src` in the result.
    pub(super) shown_source: Option<String>,
    /// The heading of the new content in a difference.
    pub(super) after_header: String,
    pub(super) wanted: WantedAttributes,
    pub(super) backup: bool,
    pub(super) force: bool,
    pub(super) follow: bool,
    pub(super) validate: Option<String>,
    pub(super) checksum: Option<String>,
    /// Whether the file is one of many: the result then has no checksums, and the job does not wait until
    /// a new file is on the disk.
    pub(super) many: bool,
}

impl CopyDestination {
    /// The task's settings, without a destination.
    pub(super) fn of(args: &Args) -> CopyDestination {
        let mut wanted = args.wanted_attributes();
        if wanted.mode == Some(Value::from("preserve")) {
            wanted.mode = None;
        }
        CopyDestination {
            directory_mode: args.value("directory_mode").cloned(),
            wanted,
            backup: args.bool("backup"),
            force: args.bool("force"),
            follow: args.bool("follow"),
            validate: args.nonempty("validate").map(str::to_owned),
            checksum: args.nonempty("checksum").map(str::to_owned),
            ..CopyDestination::default()
        }
    }

    fn resolve_link(&mut self) {
        if self.follow && FileKind::at(&self.dest) == FileKind::Link && Path::new(&self.dest).exists() {
            self.dest = files::real_path(&self.dest);
        }
    }
}

/// Whether the destination needs no new file. A link that is not followed is replaced, whatever its target contains.
pub(super) fn is_in_place(dest: &str, follow: bool, hash: &Hash, size: Option<u64>) -> bool {
    (follow || FileKind::at(dest) != FileKind::Link) && files::has_content(dest, hash, size)
}

/// Copies content to its destination. The result is the same as that of ansible-core's `copy` from the controller.
pub(super) fn copy_file(
    settings: &CopyDestination,
    source: &CopySource,
    ctx: &Ctx,
) -> Result<Outcome, Failure> {
    let mut settings = settings.clone();
    let given_dest = settings.dest.clone();
    let exists =
        Path::new(&settings.dest).exists() || !settings.follow && Path::new(&settings.dest).is_symlink();
    if !settings.force && exists {
        return Ok(Outcome::ok().with("dest", settings.dest).with("src", settings.shown_source).plain());
    }
    let hash = source.hash()?;
    if is_in_place(&settings.dest, settings.follow, &hash, source.size()) {
        return set_attributes(settings, ctx);
    }
    ctx.end_if_tentative()?;
    let difference = if ctx.diff {
        let before = DiffSide::of_file(&given_dest, ctx.largest_diff);
        Some(diff::of_content(before, &given_dest, source.diff_side(ctx)?, &settings.after_header))
    } else {
        None
    };
    let with_diff = |outcome: Outcome| match difference.clone() {
        Some(difference) => outcome.with("diff", difference),
        None => outcome,
    };
    if ctx.check {
        return Ok(with_diff(Outcome::changed()));
    }
    let written = (|| {
        make_parents(&settings, ctx)?;
        settings.resolve_link();
        write(&settings, source, &hash, ctx)
    })();
    let written = written.map_err(|failure| match &difference {
        Some(difference) => failure.with("diff", difference.clone()),
        None => failure,
    })?;
    let mut outcome = with_diff(Outcome::changed())
        .with("dest", settings.dest)
        .with("src", settings.shown_source.unwrap_or_else(|| temporary_source(&given_dest, ctx)))
        .with("checksum", written.sha1)
        .with("md5sum", written.md5);
    if let Some(backup) = written.backup {
        outcome.set("backup_file", backup);
    }
    Ok(outcome)
}

/// A path as in `src` of ansible-core's result: the temporary file of the content, which no longer exists then.
fn temporary_source(dest: &str, ctx: &Ctx) -> String {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    let extension = Path::new(dest).extension().map_or_default(|it| format!(".{}", it.to_string_lossy()));
    ctx.checked_on().expand_path(&format!(
        "~/.ansible/tmp/ansible-tmp-{}.{}-{}-{}/.source{extension}",
        now.as_secs(),
        now.subsec_micros(),
        std::process::id(),
        now.subsec_nanos(),
    ))
}

/// Sets only the attributes of a file that already has the right content.
pub(super) fn set_attributes(mut settings: CopyDestination, ctx: &Ctx) -> Result<Outcome, Failure> {
    settings.resolve_link();
    let (mut before, mut after) =
        (dict! {"path" => settings.dest.as_str()}, dict! {"path" => settings.dest.as_str()});
    let changed = settings.wanted.apply(&settings.dest, ctx, Some((&mut before, &mut after)))?;
    let sum = if settings.many { None } else { files::Algorithm::Sha1.digest_file(&settings.dest).ok() };
    let outcome = Outcome::changed_if(changed)
        .with("dest", settings.dest.as_str())
        .with("path", settings.dest.as_str())
        .with("checksum", sum);
    Ok(if ctx.diff { outcome.with("diff", diff::of_attributes(before, after)) } else { outcome })
}

/// Checksums of the written content, and the path of the backup if there is one.
pub(super) struct WrittenFile {
    pub(super) sha1: String,
    pub(super) md5: String,
    pub(super) backup: Option<String>,
}

/// Creates missing parent directories of the destination if [`CopyDestination::make_parents`] is set; otherwise, it is a
/// failure if they are missing.
fn make_parents(settings: &CopyDestination, ctx: &Ctx) -> Result<(), Failure> {
    let parent = Path::new(&settings.dest).parent().filter(|parent| !parent.as_os_str().is_empty());
    let Some(parent) = parent else { return Ok(()) };
    if parent.is_dir() {
        return Ok(());
    }
    if !settings.make_parents {
        return Err(Failure::new(format!("Destination directory {} does not exist", parent.display())));
    }
    make_directories(&parent.to_string_lossy(), &settings.wanted, settings.directory_mode.as_ref(), ctx)
}

/// Creates a directory and its missing parents, all with the same attributes.
pub(super) fn make_directories(
    path: &str,
    wanted: &WantedAttributes,
    mode: Option<&Value>,
    ctx: &Ctx,
) -> Result<(), Failure> {
    let wanted = WantedAttributes { mode: mode.cloned(), attributes: None, ..wanted.clone() };
    let mut missing: Vec<_> = Path::new(path).ancestors().take_while(|part| !part.exists()).collect();
    missing.retain(|part| !part.as_os_str().is_empty());
    for part in missing.into_iter().rev() {
        let text = part.to_string_lossy();
        std::fs::create_dir(part)
            .map_err(|error| files::io_failure("could not create directory", &text, &error))?;
        wanted.apply(&text, ctx, None)?;
    }
    Ok(())
}

/// Writes content to a temporary file next to the destination, runs `validate` on it, and moves it to the destination.
pub(super) fn write(
    settings: &CopyDestination,
    source: &CopySource,
    hash: &Hash,
    ctx: &Ctx,
) -> Result<WrittenFile, Failure> {
    if Path::new(&settings.dest).is_dir() {
        return Err(Failure::new(format!("Destination {} is a directory", settings.dest)));
    }
    if let Some(template) = settings.validate.as_deref().filter(|template| !template.contains("%s")) {
        return Err(Failure::new(format!("validate must contain %s: {template}")));
    }
    let mut replacement = Replacement::of_entry(&settings.dest, &settings.wanted)?;
    if settings.many {
        replacement.sync_in_background();
    }
    let sums = write_content(&mut replacement, settings, source, hash, ctx)?;
    if let Some(expected) = settings.checksum.as_deref().filter(|expected| *expected != sums.sha1) {
        return Err(Failure::new("Copied file does not match the expected checksum. Transfer failed.")
            .with("checksum", sums.sha1)
            .with("expected_checksum", expected));
    }
    if let Some(template) = &settings.validate {
        validate(template, replacement.temporary(), ctx)
            .map_err(|failure| failure.with("checksum", sums.sha1.as_str()))?;
    }
    let backup = if settings.backup { files::backup(&settings.dest)? } else { None };
    replacement.commit()?;
    settings.wanted.apply(&settings.dest, ctx, None)?;
    Ok(WrittenFile { sha1: sums.sha1, md5: sums.md5, backup })
}

/// Runs the command of `validate` on a temporary file.
pub(crate) fn run_validate(template: &str, file: &Path, ctx: &Ctx) -> Result<Output, Failure> {
    let words = shlex::split(template)?;
    let path = file.to_string_lossy();
    let words: Vec<String> =
        words.iter().map(|word| ctx.checked_on().expand_path(&word.replace("%s", &path))).collect();
    ctx.run(&ctx.command(&words))
}

fn validate(template: &str, file: &Path, ctx: &Ctx) -> Result<(), Failure> {
    let output = run_validate(template, file, ctx)?;
    if output.ok() {
        return Ok(());
    }
    Err(Failure::new("failed to validate")
        .with("exit_status", output.rc)
        .with("stdout", output.stdout_text())
        .with("stderr", output.stderr_text()))
}

/// Content up to this size, in bytes, is received in memory. Larger content is written directly to a file.
pub(super) const SMALL: u64 = 1 << 20;

/// Writes the content to the temporary file.
fn write_content(
    replacement: &mut Replacement,
    settings: &CopyDestination,
    source: &CopySource,
    hash: &Hash,
    ctx: &Ctx,
) -> Result<ContentChecksums, Failure> {
    let write_error = |error: io::Error| files::io_failure("could not write", &settings.dest, &error);
    let mut from = match source {
        CopySource::Content { hash, size } if size.is_some_and(|size| size > SMALL) => {
            replacement.sync_in_background();
            let mut beside = replacement.temporary().to_path_buf().into_os_string();
            beside.push("~");
            match ctx.content_at(hash, Path::new(&beside))?.into_spool() {
                // the hash was checked while the content arrived
                Ok(spool) if replacement.adopt(spool.path()).is_ok() => {
                    return match spool.sums() {
                        Some(sums) => Ok(sums.clone()),
                        None => copy_data(replacement.file(), &mut io::sink())
                            .map(|(sums, _)| sums)
                            .map_err(write_error),
                    };
                }
                Ok(spool) => FileContent::from(spool),
                Err(body) => body,
            }
            .open()
            .map_err(write_error)?
        }
        other => other.open(ctx)?,
    };
    let (sums, found) = copy_data(&mut from, replacement.file()).map_err(write_error)?;
    if found != *hash {
        let msg = "Copied file does not match the expected checksum. Transfer failed.";
        return Err(Failure::new(msg));
    }
    Ok(sums)
}

/// Copies all data; returns its checksums and its hash.
fn copy_data(from: &mut impl Read, to: &mut impl Write) -> io::Result<(ContentChecksums, Hash)> {
    let (mut sha1, mut md5, mut hash) = (sha1::Sha1::new(), md5::Md5::new(), blake3::Hasher::new());
    let mut chunk = vec![0; 65536];
    loop {
        let count = match from.read(&mut chunk) {
            Ok(0) => break,
            Ok(count) => count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(error),
        };
        sha1.update(&chunk[..count]);
        md5.update(&chunk[..count]);
        hash.update(&chunk[..count]);
        to.write_all(&chunk[..count])?;
    }
    let sums = ContentChecksums { sha1: hex(&sha1.finalize()), md5: hex(&md5.finalize()) };
    Ok((sums, hash.finalize().into()))
}

/// The entries `checksum` and `md5sum` of a result for this file.
pub(super) fn sums_of(path: &str) -> Dict {
    dict! {
        "checksum" => files::Algorithm::Sha1.digest_file(path).ok(),
        "md5sum" => files::Algorithm::Md5.digest_file(path).ok(),
    }
}
