//! Joins the files of a directory for `assemble`, on a host or on the controller.

use crate::regex::{Regex, RegexFlags};
use crate::{Failure, files};
use std::path::Path;

/// Joins the files, with the delimiter between them. Each file and each delimiter starts on a new line.
pub fn join_files(
    src: &str,
    delimiter: Option<&str>,
    pattern: Option<&str>,
    ignore_hidden: bool,
) -> Result<Vec<u8>, Failure> {
    let compile = |pattern| {
        Regex::new(pattern, RegexFlags::default())
            .map_err(|error| Failure::new(format!("Invalid Regexp ({error}) in \"{pattern}\"")))
    };
    let regexp = pattern.map(compile).transpose()?;
    let read_error = |error| files::io_failure("could not read", src, &error);
    let mut names = Vec::new();
    for entry in std::fs::read_dir(src).map_err(read_error)? {
        names.push(entry.map_err(read_error)?.file_name().to_string_lossy().into_owned());
    }
    names.sort();
    let mut content: Vec<u8> = Vec::new();
    let (mut first, mut line_is_open) = (true, false);
    for name in names {
        if let Some(regexp) = &regexp
            && !regexp.found_in(&name)?
        {
            continue;
        }
        let path = format!("{}/{name}", src.trim_end_matches('/'));
        if !Path::new(&path).is_file() || ignore_hidden && name.starts_with('.') {
            continue;
        }
        let fragment =
            std::fs::read(&path).map_err(|error| files::io_failure("could not read", &path, &error))?;
        if line_is_open {
            content.push(b'\n');
        }
        if let (false, Some(delimiter)) = (first, delimiter) {
            content.extend_from_slice(delimiter.as_bytes());
        }
        first = false;
        // an empty file also counts as a line without a newline, as in ansible-core
        line_is_open = !fragment.ends_with(b"\n");
        content.extend(fragment);
    }
    Ok(content)
}

/// Replaces `\n`, `\t`, `\r` and `\\` in a delimiter, as in Python's string literals.
pub fn unescape(text: &str) -> String {
    let mut out = String::new();
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match (c, if c == '\\' { chars.next() } else { None }) {
            ('\\', Some('n')) => out.push('\n'),
            ('\\', Some('t')) => out.push('\t'),
            ('\\', Some('r')) => out.push('\r'),
            ('\\', Some('\\')) => out.push('\\'),
            ('\\', Some(other)) => out.extend(['\\', other]),
            (c, _) => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fragments_start_on_new_lines() {
        let directory = tempfile::tempdir().unwrap();
        let src = directory.path().to_str().unwrap();
        for (name, text) in [(".hidden", ""), ("1", "one\n"), ("2", "two"), ("3", "three\n")] {
            std::fs::write(directory.path().join(name), text).unwrap();
        }
        let joined = |delimiter, hidden| join_files(src, delimiter, None, hidden).unwrap();
        assert_eq!(joined(None, true), b"one\ntwo\nthree\n");
        assert_eq!(joined(None, false), b"\none\ntwo\nthree\n");
        assert_eq!(joined(Some("--\n"), true), b"one\n--\ntwo\n--\nthree\n");
    }
}
