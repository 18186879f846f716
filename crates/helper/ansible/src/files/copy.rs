//! `copy`: copies files and directories to the host. The controller also runs it for `template`.
//!
//! In: content by its hash (`_content`), text (`content`), a file of the host (`remote_src`), or a directory tree
//! (`_manifest`). Out: the same result as Ansible's action and module return together.
//!
//! **Invariant:** content that the destination already has is neither requested from the controller nor written.
//!
//! Not here: finding and reading files on the controller, rendering templates.

mod diff;
mod remote;
pub(crate) mod single;
mod tree;

use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome, files};
use quorate_protocol::hash_from_hex;
use quorate_value::{Value, to_json};
use single::{CopyDestination, CopySource, copy_file};
use std::path::Path;

/// The `copy` module.
pub struct Copy;

static SPEC: Spec = Spec::new("copy", "Copies files and directories to the host.")
    .check(CheckSupport::Exact).params(&[
        Param::path("dest").required().doc("Destination path on the host. If it is a directory or ends in `/`, the file keeps its name."),
        Param::path("src").doc("File or directory to copy, on the controller unless `remote_src` is true. With a trailing `/`, only the content of the directory is copied."),
        Param::str("content").no_log_false().doc("Content of the file, instead of `src`."),
        Param::bool("remote_src").default_bool(false).doc("Whether `src` is on the host. If false, it is on the controller."),
        Param::bool("backup").default_bool(false).doc("Keeps a copy of a replaced file, with the time in its name."),
        Param::bool("force").default_bool(true).doc("Replaces files that differ. If false, only missing files are created."),
        Param::str("validate").doc("Command that must accept the new file before it replaces the old one; `%s` is the path of the new file."),
        Param::raw("directory_mode").doc("Permission bits of new directories."),
        Param::bool("follow").default_bool(false).doc("If the destination is a symbolic link, writes to its target instead of replacing the link."),
        Param::bool("local_follow").doc("Follows symbolic links in the source directory instead of copying them as links."),
        Param::bool("decrypt").hidden().doc("Decrypts a vaulted file on the controller, which is the default."),
        Param::str("checksum").doc("Expected SHA-1 checksum of the content."),
        Param::str("_original_basename").doc("Name of the source file; set by the controller."),
        Param::str("_content").hidden().doc("Hash of the content; set by the controller."),
        quorate_module::newer::PARAM,
        quorate_module::newer::OLDER,
        Param::int("_size").hidden().doc("Size of the content; set by the controller."),
        Param::str("_checksum").hidden().doc("SHA-1 of the content; set by the controller."),
        Param::str("_source").hidden().doc("Source of the content, for messages; set by the controller."),
        Param::list("_manifest", ParamType::Dict).hidden().doc("Entries of a directory tree; set by the controller."),
    ])
    .files()
    .diff();

impl Module for Copy {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        if args.has("_manifest") {
            return tree::copy_tree(args, ctx);
        }
        if args.bool("remote_src") {
            ctx.end_if_tentative()?;
            return from_host(args, ctx);
        }
        let dest = args.text("dest");
        if let Some(hash) = args.str("_content") {
            let hash =
                hash_from_hex(hash).ok_or_else(|| Failure::new("invalid `_content`: expected a hash"))?;
            let source = CopySource::Content { hash, size: args.int("_size").map(|size| size as u64) };
            let from_text = args.has("content") || args.nonempty("_original_basename").is_none();
            let sum = args.str("_checksum");
            return from_controller(args, ctx, dest, &source, from_text)
                .map_err(|failure| failure.or_with("checksum", sum));
        }
        if let Some(content) = args.value("content") {
            let text = match content {
                Value::Str(text) => text.as_str().to_owned(),
                other => to_json(other),
            };
            let sum = files::Algorithm::Sha1.digest(text.as_bytes());
            return from_controller(args, ctx, dest, &CopySource::Text(text), true)
                .map_err(|failure| failure.or_with("checksum", sum));
        }
        Err(Failure::new("src (or content) is required"))
    }
}

/// Copies content that the controller provides.
fn from_controller(
    args: &Args,
    ctx: &Ctx,
    dest: &str,
    source: &CopySource,
    from_text: bool,
) -> Result<Outcome, Failure> {
    // without `force`, a link to a directory counts as the file that exists
    let is_kept_link = !args.bool("force") && !args.bool("follow") && Path::new(dest).is_symlink();
    let into_directory = dest.ends_with('/') || Path::new(dest).is_dir() && !is_kept_link;
    if into_directory && from_text {
        return Err(Failure::new("can not use content with a dir as dest"));
    }
    let name = args.text("_original_basename");
    let dest =
        if into_directory { format!("{}/{name}", dest.trim_end_matches('/')) } else { dest.to_owned() };
    let settings = CopyDestination {
        make_parents: into_directory,
        shown_source: args.str("_source").map(str::to_owned),
        after_header: args.str("_source").filter(|_| !from_text).unwrap_or(&dest).to_owned(),
        dest,
        ..CopyDestination::of(args)
    };
    let outcome = copy_file(&settings, source, ctx)?;
    // a file that is kept is named as in the task
    Ok(if settings.force || outcome.is_changed() { outcome } else { outcome.with("dest", args.text("dest")) })
}

/// Copies a file or directory of the host.
fn from_host(args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
    let Some(src) = args.str("src") else { return Err(Failure::new("src (or content) is required")) };
    let Ok(metadata) = std::fs::metadata(src) else {
        return Err(Failure::new(format!("Source {src} not found")));
    };
    if metadata.is_dir() {
        return remote::copy_directory(args, ctx, src);
    }
    if !metadata.is_file() {
        return Err(Failure::new(format!("Cannot copy invalid source '{src}': not a file")));
    }
    remote::copy_file(args, ctx, src, &metadata)
}
