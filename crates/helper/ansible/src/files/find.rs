//! `find`: lists files by name, age, size, mode and content.

use super::stat::{describe, names, permissions};
use quorate_module::args::Args;
use quorate_module::files::{Algorithm, parse_mode, permission_bits};
use quorate_module::regex::{Regex, RegexFlags};
use quorate_module::spec::{CheckSupport, ConstValue, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::glob::fnmatch;
use quorate_system::process::errno;
use quorate_value::encoding::Codec;
use quorate_value::{Dict, Value, raw, str_repr};
use std::fs::{DirEntry, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The `find` module.
pub struct Find;

static SPEC: Spec = Spec::new("find", "Lists files by name, age, size, mode and content.").check(CheckSupport::Exact).params(&[
    Param::list("paths", ParamType::Path).required().aliases(&["name", "path"]).doc("Directories to search."),
    Param::list("patterns", ParamType::Str).aliases(&["pattern"]).default(ConstValue::List(&[])).doc("Names to find: shell patterns, or regular expressions with `use_regex`."),
    Param::list("excludes", ParamType::Str).aliases(&["exclude"]).doc("Names to leave out, in the same format as `patterns`."),
    Param::str("contains").doc("Regular expression for the content of files. It must match at the start of a line; with `read_whole_file`, anywhere in the file."),
    Param::bool("read_whole_file").default_bool(false).doc("Matches `contains` against the whole file."),
    Param::str("file_type").choices(&["any", "directory", "file", "link"]).default_str("file").doc("Type of the files to find."),
    Param::str("age").doc("Minimum age in seconds, or with a unit: `s`, `m`, `h`, `d` or `w`. A negative value is a maximum age."),
    Param::str("age_stamp").choices(&["atime", "ctime", "mtime"]).default_str("mtime").doc("Time from which `age` is counted."),
    Param::str("size").doc("Minimum size in bytes, or with a unit: `b`, `k`, `m`, `g` or `t`. A negative value is a maximum size."),
    Param::bool("recurse").default_bool(false).doc("Also searches subdirectories."),
    Param::int("depth").doc("Maximum number of directory levels to search, with `recurse`."),
    Param::bool("hidden").default_bool(false).doc("Includes names that start with a dot."),
    Param::bool("follow").default_bool(false).doc("Follows symbolic links to directories, with `recurse`."),
    Param::bool("get_checksum").default_bool(false).doc("Returns the checksum of each file."),
    Param::str("checksum_algorithm").aliases(&["checksum", "checksum_algo"]).choices(&["md5", "sha1", "sha224", "sha256", "sha384", "sha512"]).default_str("sha1").doc("Algorithm of the checksum."),
    Param::bool("use_regex").default_bool(false).doc("Treats `patterns` and `excludes` as regular expressions."),
    Param::raw("mode").doc("Permission bits of the files to find, octal or symbolic."),
    Param::bool("exact_mode").default_bool(true).doc("Requires exactly the bits of `mode`. If false, one of these bits is enough."),
    Param::int("limit").doc("Stops after this number of matches."),
    Param::str("encoding").doc("Character set of the files that `contains` searches. Files that are not valid in it are skipped. Default: UTF-8, with invalid bytes ignored."),
]);

impl Module for Find {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let mut search = Search::of(args, ctx)?;
        for path in args.strings("paths") {
            search.search_path(&path)?;
        }
        let msg = if search.limit_reached() {
            "Limit of matches reached"
        } else if search.skipped.is_empty() {
            "All paths examined"
        } else {
            "Not all paths examined, check warnings for details"
        };
        let mut outcome = Outcome::ok().msg(msg);
        for warning in search.warnings {
            outcome = outcome.warn(warning);
        }
        Ok(outcome
            .with("matched", search.found.len())
            .with("files", search.found)
            .with("examined", search.examined)
            .with("skipped_paths", search.skipped))
    }
}

enum NamePattern {
    Shell(String),
    Regex(Regex),
}

impl NamePattern {
    fn list(patterns: &[String], regex: bool) -> Result<Vec<NamePattern>, Failure> {
        let name = |pattern: &String| {
            if !regex {
                return Ok(NamePattern::Shell(pattern.clone()));
            }
            Ok(NamePattern::Regex(Regex::new(pattern, RegexFlags::default())?))
        };
        patterns.iter().map(name).collect()
    }

    fn matches(&self, name: &str) -> bool {
        match self {
            NamePattern::Shell(pattern) => fnmatch(name, pattern),
            NamePattern::Regex(regex) => regex.matches_start(name).unwrap_or(false),
        }
    }
}

struct Search<'a> {
    args: &'a Args,
    ctx: &'a Ctx,
    names: Vec<NamePattern>,
    excludes: Vec<NamePattern>,
    age: Option<i64>,
    size: Option<i64>,
    contains: Option<Regex>,
    now: f64,
    found: Vec<Value>,
    examined: usize,
    skipped: Dict,
    warnings: Vec<String>,
}

/// Parses a number with an optional unit, such as `-3d` or `10m`.
fn quantity(text: &str, units: &[(char, i64)]) -> Option<i64> {
    let text = text.to_lowercase();
    let (number, factor) = match text.chars().next_back() {
        Some(last) if !last.is_ascii_digit() => {
            let factor = units.iter().find(|(unit, _)| *unit == last)?.1;
            (&text[..text.len() - last.len_utf8()], factor)
        }
        _ => (text.as_str(), 1),
    };
    number.parse::<i64>().ok()?.checked_mul(factor)
}

const TIMES: &[(char, i64)] = &[('s', 1), ('m', 60), ('h', 3600), ('d', 86400), ('w', 604_800)];
const SIZES: &[(char, i64)] = &[('b', 1), ('k', 1 << 10), ('m', 1 << 20), ('g', 1 << 30), ('t', 1 << 40)];

impl<'a> Search<'a> {
    fn of(args: &'a Args, ctx: &'a Ctx) -> Result<Search<'a>, Failure> {
        let regex = args.bool("use_regex");
        let mut patterns = args.strings("patterns");
        if patterns.is_empty() {
            patterns.push(if regex { ".*" } else { "*" }.into());
            ctx.record_resolved("patterns", patterns.iter().map(String::as_str).collect::<Value>());
        }
        let read = |name: &str, units| match args.str(name) {
            None => Ok(None),
            Some(text) => quantity(text, units)
                .map(Some)
                .ok_or_else(|| Failure::new(format!("failed to process {name}")).with(name, text)),
        };
        if let Some(limit) = args.int("limit").filter(|limit| *limit <= 0) {
            return Err(Failure::new(format!("limit cannot be {limit} (use None for unlimited)")));
        }
        let contains = args.str("contains").map(|pattern| Regex::new(pattern, RegexFlags::default()));
        Ok(Search {
            names: NamePattern::list(&patterns, regex)?,
            excludes: NamePattern::list(&args.strings("excludes"), regex)?,
            age: read("age", TIMES)?,
            size: read("size", SIZES)?,
            contains: contains.transpose()?,
            now: std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64(),
            args,
            ctx,
            found: Vec::new(),
            examined: 0,
            skipped: Dict::new(),
            warnings: Vec::new(),
        })
    }

    fn search_path(&mut self, path: &str) -> Result<(), Failure> {
        if !Path::new(path).is_dir() {
            self.skip(path, format!("{} is not a directory", str_repr(path)));
            return Ok(());
        }
        self.directory(path, 1)
    }

    fn skip(&mut self, path: &str, why: String) {
        self.warnings.push(format!("Skipped '{path}' path due to this access issue: {why}\n"));
        self.skipped.insert(path, why);
    }

    fn limit_reached(&self) -> bool {
        self.args.int("limit").is_some_and(|limit| self.found.len() as i64 >= limit)
    }

    fn directory(&mut self, path: &str, depth: i64) -> Result<(), Failure> {
        self.ctx.check_cancelled()?;
        let entries: Vec<DirEntry> = match std::fs::read_dir(path) {
            Ok(entries) => entries.flatten().collect(),
            Err(error) => {
                let why = format!("{}: '{path}'", errno(&error));
                self.skip(path, why);
                return Ok(());
            }
        };
        self.examined += entries.len();
        if self.args.int("depth").is_some_and(|most| most > 0 && depth > most) {
            return Ok(());
        }
        let join = |entry: &DirEntry| {
            format!("{}/{}", path.trim_end_matches('/'), entry.file_name().to_string_lossy())
        };
        let (directories, others): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|entry| entry.path().is_dir());
        for entry in others.iter().chain(&directories) {
            self.check_entry(&join(entry), &entry.file_name().to_string_lossy());
            if self.limit_reached() {
                return Ok(());
            }
        }
        if self.args.bool("recurse") {
            for entry in &directories {
                let link = entry.file_type().is_ok_and(|kind| kind.is_symlink());
                if (!link || self.args.bool("follow")) && depth < 1000 {
                    self.directory(&join(entry), depth + 1)?;
                    if self.limit_reached() {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }

    fn check_entry(&mut self, path: &str, name: &str) {
        if name.starts_with('.') && !self.args.bool("hidden") {
            return;
        }
        let metadata = match std::fs::symlink_metadata(path) {
            Ok(metadata) => metadata,
            Err(error) => {
                let why = format!("{}: '{path}'", errno(&error));
                return self.skip(path, why);
            }
        };
        let kind = metadata.file_type();
        let type_matches = match self.args.text("file_type") {
            "directory" => kind.is_dir(),
            "file" => kind.is_file(),
            "link" => kind.is_symlink(),
            _ => true,
        };
        let name_matches = self.names.iter().any(|pattern| pattern.matches(name))
            && !self.excludes.iter().any(|pattern| pattern.matches(name));
        if !(type_matches && name_matches && self.old_enough(&metadata) && self.has_mode(&metadata)) {
            return;
        }
        let strict = self.args.text("file_type") == "file";
        if kind.is_file() && !self.large_enough(&metadata) || strict && !self.content_matches(path) {
            return;
        }
        let mut entry = describe(path, &metadata);
        entry.remove("exists");
        let [user, group] = names(&metadata);
        for (key, name) in [("gr_name", group), ("pw_name", user)] {
            if let Some(name) = name {
                entry.insert(key, name);
            }
        }
        entry.update(&permissions(&metadata));
        if kind.is_file() && self.args.bool("get_checksum") {
            let algorithm = Algorithm::named(self.args.text("checksum_algorithm")).unwrap_or(Algorithm::Sha1);
            entry.insert("checksum", algorithm.digest_file(path).ok());
        }
        self.found.push(Value::from(entry));
    }

    fn old_enough(&self, metadata: &Metadata) -> bool {
        let Some(age) = self.age else { return true };
        let stamp = match self.args.text("age_stamp") {
            "atime" => metadata.atime(),
            "ctime" => metadata.ctime(),
            _ => metadata.mtime(),
        };
        let old = self.now - stamp as f64;
        if age >= 0 { old >= age.abs() as f64 } else { old <= age.abs() as f64 }
    }

    fn large_enough(&self, metadata: &Metadata) -> bool {
        let Some(size) = self.size else { return true };
        let length = metadata.len() as i64;
        if size >= 0 { length >= size } else { length <= -size }
    }

    fn has_mode(&self, metadata: &Metadata) -> bool {
        let bits = match self.args.value("mode") {
            None => return true,
            Some(Value::Int(bits)) => *bits as u32,
            Some(value) => match parse_mode(&quorate_value::str_of(value), 0, metadata.is_dir(), 0) {
                Some(bits) => bits,
                None => return false,
            },
        };
        let now = permission_bits(metadata);
        if self.args.bool("exact_mode") { now == bits } else { now & bits != 0 }
    }

    fn content_matches(&mut self, path: &str) -> bool {
        let Some(regex) = &self.contains else { return true };
        let Ok(bytes) = std::fs::read(path) else { return false };
        let text = match self.args.nonempty("encoding") {
            None => Ok(raw::decode(&bytes)),
            Some(name) => Codec::named(name).map_err(|error| error.to_string()).and_then(|codec| {
                codec.decode(&bytes).map_err(|_| {
                    format!(
                        "Failed to read the file {path} due to an encoding error. current encoding: {name}"
                    )
                })
            }),
        };
        let text = match text {
            Ok(text) => text,
            Err(why) => {
                self.skip(&Path::new(path).parent().unwrap_or(Path::new("/")).to_string_lossy(), why);
                return false;
            }
        };
        if self.args.bool("read_whole_file") {
            return regex.found_in(&text).unwrap_or(false);
        }
        text.split_inclusive('\n').any(|line| regex.matches_start(line).unwrap_or(false))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_and_sizes_are_parsed() {
        for (text, units, expected) in [
            ("10", TIMES, Some(10)),
            ("2d", TIMES, Some(172_800)),
            ("-1W", TIMES, Some(-604_800)),
            ("1m", SIZES, Some(1 << 20)),
            ("1x", SIZES, None),
            ("", SIZES, None),
        ] {
            assert_eq!(quantity(text, units), expected, "{text}");
        }
    }
}
