//! Code that the modules for text files share: reads a file, checks the new text, and replaces the file.
//!
//! **Invariant:** bytes that are no characters in the file's encoding stay unchanged if another part of it is edited.

use crate::files::copy::single::run_validate;
use quorate_module::args::Args;
use quorate_module::files::{self, Replacement, WantedAttributes};
use quorate_module::spec::Param;
use quorate_module::{Ctx, Failure};
use quorate_value::encoding::Codec;
use quorate_value::{Dict, Value, dict};
use std::io::Write as _;
use std::path::Path;

/// The parameter of [`FileText::read_encoded`].
pub(crate) const ENCODING: Param = Param::str("encoding")
    .newer()
    .default_str("utf-8")
    .doc("Character set of the file, such as `latin-1` or `utf-16`.");

/// The text of a file. Bytes that are no characters in its encoding are kept in it, as [`raw`] describes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FileText<'a> {
    pub(crate) text: String,
    codec: Codec<'a>,
}

impl<'a> FileText<'a> {
    /// Reads a file as [`files::read_text`] does; the text is empty if `exists` is false.
    pub(crate) fn read(path: &str, exists: bool) -> Result<Self, Failure> {
        let text = if exists { files::read_text(path) } else { Ok(String::new()) };
        let text = text.map_err(|error| files::io_failure("could not read", path, &error))?;
        Ok(FileText { text, codec: Codec::UTF_8 })
    }

    /// The same in the character set of the parameter [`ENCODING`]. As in ansible-core, UTF-16 can be edited as bytes.
    pub(crate) fn read_encoded(path: &str, exists: bool, args: &'a Args) -> Result<Self, Failure> {
        let codec = Codec::named(args.text("encoding")).map_err(|error| Failure::new(error.to_string()))?;
        if !exists {
            return Ok(FileText { text: String::new(), codec });
        }
        let bytes = std::fs::read(path).map_err(|error| files::io_failure("could not read", path, &error))?;
        let text = codec.decode_keeping(&bytes).map_err(|error| Failure::new(error.in_file(path)))?;
        Ok(FileText { text, codec })
    }

    /// The text with LF at the end of each line, if the task follows ansible-core 2.20 or newer.
    pub(crate) fn with_line_ends(mut self, args: &Args) -> Self {
        if quorate_module::newer::is_followed(args) && self.text.contains('\r') {
            self.text = self.text.replace("\r\n", "\n").replace('\r', "\n");
        }
        self
    }

    /// The entry of `diff` for the new text. Both texts are empty unless the task runs in diff mode.
    pub(crate) fn diff(&self, path: &str, after: &str, ctx: &Ctx) -> Dict {
        let shown = |side: &str| if ctx.diff { side.to_owned() } else { String::new() };
        let header = format!("{path} (content)");
        dict! {
            "before" => shown(&self.text), "after" => shown(after),
            "before_header" => header.as_str(), "after_header" => header.as_str(),
        }
    }

    /// Replaces the file if `validate` accepts the new text. Returns the path of the backup if the task requests one.
    /// If the path is a symbolic link, its target is replaced.
    pub(crate) fn replace(
        &self,
        path: &str,
        after: &str,
        exists: bool,
        args: &Args,
        ctx: &Ctx,
    ) -> Result<Option<String>, Failure> {
        if !exists {
            make_parent(path)?;
        }
        self.replace_at(path, &files::real_path(path), after, args, ctx)
    }

    /// Like [`FileText::replace`], but it replaces `target`, even if that is a link. The backup is beside `path`.
    pub(crate) fn replace_at(
        &self,
        path: &str,
        target: &str,
        after: &str,
        args: &Args,
        ctx: &Ctx,
    ) -> Result<Option<String>, Failure> {
        let bytes = self.codec.encode(after).map_err(|error| Failure::new(error.in_file(path)))?;
        let backup =
            if args.bool("backup") && Path::new(path).exists() { files::backup(path)? } else { None };
        write_at(target, &bytes, args.nonempty("validate"), &args.wanted_attributes(), ctx)?;
        Ok(backup)
    }
}

/// Splits text into lines, each with its newline.
pub(crate) fn lines(text: &str) -> Vec<String> {
    text.split_inclusive('\n').map(str::to_owned).collect()
}

fn write_at(
    path: &str,
    content: &[u8],
    validate: Option<&str>,
    wanted: &WantedAttributes,
    ctx: &Ctx,
) -> Result<(), Failure> {
    if let Some(template) = validate.filter(|template| !template.contains("%s")) {
        return Err(Failure::new(format!("validate must contain %s: {template}")));
    }
    let mut replacement = Replacement::of(
        path,
        &WantedAttributes { unsafe_writes: wanted.unsafe_writes, ..WantedAttributes::default() },
    )?;
    replacement
        .file()
        .write_all(content)
        .map_err(|error| files::io_failure("could not write", path, &error))?;
    if let Some(template) = validate {
        let output = run_validate(template, replacement.temporary(), ctx)?;
        if !output.ok() {
            let msg = format!("failed to validate: rc:{} error:{}", output.rc, output.stderr_text());
            return Err(Failure::new(msg));
        }
    }
    replacement.commit()
}

/// Creates the missing directories of a path: everything before its last slash.
pub(crate) fn make_parent(path: &str) -> Result<(), Failure> {
    let Some((parent, _)) = path.rsplit_once('/').filter(|(parent, _)| !parent.is_empty()) else {
        return Ok(());
    };
    std::fs::create_dir_all(parent).map_err(|error| {
        let errno = quorate_system::process::errno(&error);
        Failure::new(format!("Error creating {parent} ({errno})"))
    })
}

/// Sets the attributes of the file. Returns whether anything has changed, the message extended by this change, and the
/// entry of `diff` for the attributes.
pub(crate) fn settle(
    path: &str,
    wanted: &WantedAttributes,
    changed: bool,
    msg: &str,
    ctx: &Ctx,
) -> Result<(bool, String, Dict), Failure> {
    let (mut before, mut after) = (Dict::new(), Dict::new());
    let header = format!("{path} (file attributes)");
    let differs = wanted.apply(path, ctx, Some((&mut before, &mut after)))?;
    let mut diff = dict! {"before_header" => header.as_str(), "after_header" => header.as_str()};
    if differs {
        diff.insert("before", before);
        diff.insert("after", after);
    }
    let msg = match (differs, changed) {
        (true, true) => format!("{msg} and ownership, perms or SE linux context changed"),
        (true, false) => format!("{msg}ownership, perms or SE linux context changed"),
        (false, _) => msg.to_owned(),
    };
    Ok((changed || differs, msg, diff))
}

/// Makes `diff` from the differences of content and attributes.
pub(crate) fn both(content: Dict, attributes: Dict) -> Value {
    Value::list([Value::from(content), Value::from(attributes)])
}

/// Returns a failure, with ansible-core's `rc`, if the path is a directory.
pub(crate) fn no_directory(path: &str) -> Result<(), Failure> {
    if Path::new(path).is_dir() {
        return Err(Failure::new(format!("Path {path} is a directory !")).with("rc", 256i64));
    }
    Ok(())
}
