//! `stat`: the properties of a path.

use quorate_module::args::Args;
use quorate_module::files::{self, Algorithm};
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::clock::seconds;
use quorate_system::process::errno;
use quorate_system::{mime, users};
use quorate_value::{Dict, Value, dict};
use rustix::fs::Access;
use std::fs::Metadata;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};

/// The `stat` module.
pub struct Stat;

static SPEC: Spec = Spec::new("stat", "Returns the properties of a file, directory or link.")
    .check(CheckSupport::Exact)
    .params(&[
        Param::path("path").required().aliases(&["dest", "name"]).doc("Path of the file, directory or link."),
        Param::bool("follow")
            .default_bool(false)
            .doc("Returns the properties of a link's target instead of those of the link."),
        Param::bool("get_checksum").default_bool(true).doc("Computes the checksum of a regular file."),
        Param::bool("get_mime")
            .aliases(&["mime", "mime_type", "mime-type"])
            .default_bool(true)
            .doc("Gets the MIME type and the character set with the program `file`."),
        Param::bool("get_attributes")
            .aliases(&["attr", "attributes"])
            .default_bool(true)
            .doc("Gets the file system attributes (`lsattr`)."),
        Param::bool("get_selinux_context")
            .newer()
            .default_bool(false)
            .doc("Gets the SELinux label as a list: user, role, type and range."),
        Param::str("checksum_algorithm")
            .aliases(&["checksum", "checksum_algo"])
            .choices(&["md5", "sha1", "sha224", "sha256", "sha384", "sha512"])
            .default_str("sha1")
            .doc("Algorithm of the checksum."),
    ]);

impl Module for Stat {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("path");
        let result =
            if args.bool("follow") { std::fs::metadata(path) } else { std::fs::symlink_metadata(path) };
        let metadata = match result {
            Ok(metadata) => metadata,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                let stat = dict! {"exists" => false};
                return Ok(Outcome::ok().with("changed", false).with("stat", stat));
            }
            Err(error) => {
                let text = errno(&error);
                return Err(Failure::new(text.split_once("] ").map_or(text.as_str(), |(_, text)| text)));
            }
        };
        let mut stat = describe(path, &metadata);
        stat.update(&permissions(&metadata));
        stat.insert("blocks", metadata.blocks());
        stat.insert("block_size", metadata.blksize());
        stat.insert("device_type", metadata.rdev());
        let access = |access: Access| rustix::fs::access(path, access).is_ok();
        stat.insert("readable", access(Access::READ_OK));
        stat.insert("writeable", access(Access::WRITE_OK));
        stat.insert("executable", access(Access::EXEC_OK));
        if metadata.file_type().is_symlink() {
            stat.insert("lnk_source", files::real_path(path));
            if let Ok(target) = std::fs::read_link(path) {
                stat.insert("lnk_target", target.to_string_lossy().into_owned());
            }
        }
        for (key, name) in ["pw_name", "gr_name"].into_iter().zip(names(&metadata)) {
            if let Some(name) = name {
                stat.insert(key, name);
            }
        }
        if metadata.is_file() && args.bool("get_checksum") && access(Access::READ_OK) {
            let algorithm = Algorithm::named(args.text("checksum_algorithm")).unwrap_or(Algorithm::Sha1);
            stat.insert("checksum", algorithm.digest_file(path).ok());
        }
        if args.bool("get_selinux_context") {
            stat.insert("selinux_context", selinux_context(path, args.bool("follow")));
        }
        if args.bool("get_mime") {
            let (mimetype, charset) = mime(path, ctx);
            stat.insert("mimetype", mimetype);
            stat.insert("charset", charset);
        }
        if args.bool("get_attributes") {
            let flags = if metadata.file_type().is_symlink() { None } else { files::read_flags(path).ok() };
            stat.insert(
                "version",
                flags.and_then(|_| files::generation(path)).map(|number| number.to_string()),
            );
            let names: Value = flags.map_or_default(files::attribute_names).into_iter().collect();
            stat.insert("attributes", names);
            stat.insert("attr_flags", flags.map_or_default(files::attribute_flags));
        }
        Ok(Outcome::ok().with("changed", false).with("stat", stat))
    }
}

/// The properties of a path up to its times, which also begin the entries in the result of `find`. The order of the
/// keys is Ansible's: it is visible in loops over such entries.
pub fn describe(path: &str, metadata: &Metadata) -> Dict {
    let kind = metadata.file_type();
    dict! {
        "exists" => true,
        "path" => path,
        "mode" => format!("{:04o}", files::permission_bits(metadata)),
        "isdir" => kind.is_dir(), "ischr" => kind.is_char_device(), "isblk" => kind.is_block_device(),
        "isreg" => kind.is_file(), "isfifo" => kind.is_fifo(), "islnk" => kind.is_symlink(),
        "issock" => kind.is_socket(),
        "uid" => metadata.uid(), "gid" => metadata.gid(), "size" => metadata.size(),
        "inode" => metadata.ino(), "dev" => metadata.dev(), "nlink" => metadata.nlink(),
        "atime" => seconds(metadata.atime(), metadata.atime_nsec()),
        "mtime" => seconds(metadata.mtime(), metadata.mtime_nsec()),
        "ctime" => seconds(metadata.ctime(), metadata.ctime_nsec()),
    }
}

/// Each permission bit as a boolean.
pub fn permissions(metadata: &Metadata) -> Dict {
    let mode = files::permission_bits(metadata);
    let bit = |bit: u32| mode & bit != 0;
    dict! {
        "wusr" => bit(0o200), "rusr" => bit(0o400), "xusr" => bit(0o100),
        "wgrp" => bit(0o020), "rgrp" => bit(0o040), "xgrp" => bit(0o010),
        "woth" => bit(0o002), "roth" => bit(0o004), "xoth" => bit(0o001),
        "isuid" => bit(0o4000), "isgid" => bit(0o2000),
    }
}

/// The names of the owner and of the group; `None` if an ID has no name.
pub fn names(metadata: &Metadata) -> [Option<String>; 2] {
    [
        users::by_uid(metadata.uid()).map(|user| user.name),
        users::group_by_gid(metadata.gid()).map(|group| group.name),
    ]
}

/// The parts of the label; three times nothing if there is none.
fn selinux_context(path: &str, follows: bool) -> Value {
    let path = if follows { files::real_path(path) } else { path.to_owned() };
    match files::selinux_enabled().then(|| files::selinux_context(path.as_ref())).flatten() {
        Some(label) => label.splitn(4, ':').map(Value::from).collect(),
        None => Value::list(vec![Value::Null; 3]),
    }
}

fn mime(path: &str, ctx: &Ctx) -> (String, String) {
    let unknown = || ("unknown".to_owned(), "unknown".to_owned());
    let Some(program) = ctx.which("file") else { return unknown() };
    let alone = || {
        let output = ctx.run(&ctx.command([program.as_str()]).args(mime::OPTIONS).args(["--", path])).ok()?;
        output.ok().then(|| output.stdout_text())
    };
    // variables such as MAGIC change its answer
    let text = ctx
        .environment
        .is_empty()
        .then(|| mime::ask(&program, path))
        .flatten()
        .or_else(alone)
        .unwrap_or_default();
    let answer = text.trim_end().rsplit_once(": ").map_or("", |(_, answer)| answer);
    match answer.split_once("; charset=") {
        Some((mimetype, charset)) => (mimetype.to_owned(), charset.to_owned()),
        None => unknown(),
    }
}
