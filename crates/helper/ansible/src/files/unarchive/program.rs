//! Runs `tar` or `unzip`, for options that only these programs support.

use super::{Job, Unpacked};
use crate::files::archives::ArchiveFormat;
use quorate_module::{Failure, Outcome};
use quorate_system::process::errno;
use quorate_system::scratch::Scratch;
use quorate_value::{Value, dict};
use std::fs::File;
use std::io::{Seek as _, SeekFrom};
use std::path::Path;

pub(super) fn run(job: &Job<'_>) -> Result<Outcome, Failure> {
    // an archive from the controller is deleted when `_scratch` is dropped
    let (src, _scratch) = archive_file(job)?;
    let zip = job.format == ArchiveFormat::Zip;
    let program = job.ctx.program(if zip { "unzip" } else { "tar" }).map_err(|failure| {
        let options = job.options.unknown.join(" ");
        Failure::new(format!("{}; it is needed for the options {options}", failure.message()))
    })?;
    let extra = job.args.strings("extra_opts");
    let mut outcome = Outcome::changed()
        .with("handler", job.format.handler())
        .with("src", job.src.as_str())
        .with("dest", job.dest.as_str());
    let list: Vec<String>;
    let extract: Vec<String> = if zip {
        list = vec![program.clone(), "-Z1".into(), src.clone()];
        let mut words = vec![program, "-o".into()];
        words.extend(extra);
        words.extend([src, "-d".into(), job.dest.clone()]);
        for pattern in job.args.strings("exclude") {
            words.extend(["-x".into(), pattern]);
        }
        words
    } else {
        let common = |verb: &str| {
            let mut words = vec![program.clone(), verb.to_owned(), "-C".into(), job.dest.clone()];
            words.extend(compression(job.format).map(str::to_owned));
            words.extend(extra.iter().cloned());
            words.extend(
                job.args.strings("exclude").into_iter().map(|pattern| format!("--exclude={pattern}")),
            );
            words.extend(["-f".into(), src.clone()]);
            let include = job.args.strings("include");
            // names in the archive that begin with `-` are not options
            words.extend(include.iter().any(|name| name.starts_with('-')).then(|| "--".to_owned()));
            words.extend(include);
            words
        };
        let same = job.ctx.run(&job.ctx.command(common("--diff")).env("LC_ALL", "C"))?;
        list = common("--list");
        let wanted = [
            ("Uid", job.wanted.owner.is_some()),
            ("Gid", job.wanted.group.is_some()),
            ("Mode", job.wanted.mode.is_some()),
        ];
        let is_wanted = |line: &str| {
            wanted.iter().any(|(part, is_set)| *is_set && line.ends_with(&format!(": {part} differs")))
        };
        if same.ok()
            || same.rc == 1 && same.stdout_text().lines().all(is_wanted) && same.stderr_text().is_empty()
        {
            outcome.set_changed(false);
            finish(job, &list, &mut outcome)?;
            return Ok(outcome);
        }
        common("--extract")
    };
    if job.ctx.check {
        return Ok(outcome);
    }
    let output = job.ctx.run(&job.ctx.command(&extract).env("LC_ALL", "C"))?;
    let results = dict! {
        "cmd" => extract.iter().map(String::as_str).collect::<Value>(),
        "rc" => output.rc, "out" => output.stdout_text(), "err" => output.stderr_text(),
    };
    if !output.ok() {
        return Err(Failure::new(format!("failed to unpack {} to {}", job.src, job.dest))
            .with("extract_results", results));
    }
    finish(job, &list, &mut outcome)?;
    Ok(outcome.with("extract_results", results))
}

/// Gives the task's owner, group and mode to the files that this command lists, as far as they are in the destination,
/// and adds them to the result.
fn finish(job: &Job<'_>, list: &[String], outcome: &mut Outcome) -> Result<(), Failure> {
    let command =
        job.ctx.command(list).env("TAR_OPTIONS", "--show-transformed-names --quoting-style=literal");
    let (names, dest) = (job.ctx.run(&command)?.stdout_text(), Path::new(&job.dest));
    let is_inside = |path: &Path| {
        let real = path.file_name().and(path.parent()).and_then(|parent| parent.canonicalize().ok());
        real.zip(dest.canonicalize().ok()).is_some_and(|(parent, dest)| parent.starts_with(dest))
    };
    let mut unpacked =
        Unpacked { has_dest: names.lines().any(|name| matches!(name, "" | "./")), ..Unpacked::default() };
    for path in
        names.lines().map(|name| dest.join(name.trim_start_matches('/'))).filter(|path| is_inside(path))
    {
        unpacked.add_top_directory(&job.dest, &path);
        unpacked.paths.insert(path.components().collect());
    }
    unpacked.paths.retain(|path| is_inside(path));
    if job.apply_attributes(&unpacked)? {
        outcome.set_changed(true);
    }
    if job.args.bool("list_files") {
        outcome.set("files", names.lines().collect::<Value>());
    }
    Ok(())
}

fn compression(format: ArchiveFormat) -> Option<&'static str> {
    match format {
        ArchiveFormat::Gzip => Some("-z"),
        ArchiveFormat::Bzip2 => Some("-j"),
        ArchiveFormat::Xz => Some("-J"),
        ArchiveFormat::Zstd => Some("--zstd"),
        ArchiveFormat::Tar | ArchiveFormat::Zip => None,
    }
}

/// The path of the archive, for a program. The archive can be in a [`Scratch`].
fn archive_file(job: &Job<'_>) -> Result<(String, Option<Scratch>), Failure> {
    if !job.args.has("_content") {
        return Ok((job.src.clone(), None));
    }
    let written = (|| {
        let mut from = job.body.open()?;
        let size = from.seek(SeekFrom::End(0))?;
        from.rewind()?;
        let scratch = Scratch::preferring(job.ctx.remote_tmp().as_deref(), size)?;
        let path = scratch.write("archive", &[])?;
        std::io::copy(&mut from, &mut File::options().write(true).open(&path)?)?;
        Ok((path, Some(scratch)))
    })();
    written.map_err(|error| Failure::new(format!("could not write {}: {}", job.src, errno(&error))))
}
