//! `lineinfile`: manages a line of a text file.

use super::edit::{self, FileText};
use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome, newer};

use quorate_module::regex::{Regex, RegexError, RegexFlags, RegexMatch};
use quorate_value::{Dict, Value};
use std::path::Path;

/// The `lineinfile` module.
pub struct LineInFile;

static SPEC: Spec = Spec::new("lineinfile", "Adds, replaces or removes a line in a text file.")
    .check(CheckSupport::Exact).params(&[
        Param::path("path").required().aliases(&["dest", "destfile", "name"]).doc("The file to change."),
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the line should exist."),
        Param::str("regexp")
            .aliases(&["regex"])
            .doc("Regular expression for the line to replace (the last match) or the lines to remove (all matches)."),
        Param::str("search_string").doc("Text in the line to replace or the lines to remove."),
        Param::str("line")
            .aliases(&["value"])
            .doc("The new line. With `backrefs`, it can refer to groups of `regexp`."),
        Param::bool("backrefs")
            .default_bool(false)
            .doc("Replaces `\\1`, `\\2` and so on in `line` with the groups of `regexp`. Changes nothing if `regexp` does not match."),
        Param::str("insertafter")
            .doc("Regular expression: a new line is inserted after the last match. `EOF`: at the end of the file."),
        Param::str("insertbefore")
            .doc("Regular expression: a new line is inserted before the last match. `BOF`: at the beginning of the file."),
        Param::bool("create").default_bool(false).doc("Creates the file if it does not exist."),
        Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous file."),
        edit::ENCODING,
        newer::PARAM,
        Param::bool("firstmatch")
            .default_bool(false)
            .doc("Uses the first matching line instead of the last."),
        Param::str("validate")
            .doc("Command that must accept the new file before it replaces the old one; `%s` is the path of the new file."),
    ])
    .mutually_exclusive(&[
        &["insertbefore", "insertafter"],
        &["regexp", "search_string"],
        &["backrefs", "search_string"],
    ])
    .files()
    .diff();

impl Module for LineInFile {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn edits_a_file(&self) -> bool {
        true
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("path");
        edit::no_directory(path)?;
        let outcome =
            if args.text("state") == "present" { present(path, args, ctx) } else { absent(path, args, ctx) }?;
        let empty = |name: &str| args.str(name) == Some("");
        let words = if empty("regexp") {
            Some(("regular expression", "'^'"))
        } else if empty("search_string") {
            Some(("search string", "'^' with regexp"))
        } else {
            None
        };
        Ok(match words {
            Some((what, _)) => outcome.warn(format!(
                "The {what} is an empty string, which will match every line in the file. This may have unintended consequences, such as replacing the last line in the file rather than appending.{}",
                if what == "regular expression" { " If this is desired, use '^' to match every line in the file and avoid this warning." } else { "" },
            )),
            None => outcome,
        })
    }
}

/// The line to find, and the position of a new line.
struct Search {
    regexp: Option<Regex>,
    text: Option<String>,
    insert: Insert,
    first: bool,
    backrefs: bool,
}

#[derive(Debug, Clone)]
enum Insert {
    Begin,
    End,
    After(Regex),
    Before(Regex),
}

/// How the lines have changed.
#[derive(Debug, PartialEq, Eq)]
enum Edit {
    Nothing,
    Replaced,
    Added,
}

impl Search {
    fn of(args: &Args) -> Result<Search, Failure> {
        let compile = |pattern: &str| Regex::new(pattern, RegexFlags::default());
        let insert = match (args.nonempty("insertafter"), args.nonempty("insertbefore")) {
            (Some("EOF") | None, None) => Insert::End,
            (Some("BOF"), _) | (_, Some("BOF")) => Insert::Begin,
            (Some(pattern), _) => Insert::After(compile(pattern)?),
            (None, Some(pattern)) => Insert::Before(compile(pattern)?),
        };
        Ok(Search {
            regexp: args.str("regexp").map(compile).transpose()?,
            text: args.str("search_string").map(str::to_owned),
            insert,
            first: args.bool("firstmatch"),
            backrefs: args.bool("backrefs"),
        })
    }
}

fn trim_newline(line: &str) -> &str {
    line.trim_end_matches(['\r', '\n'])
}

/// Replaces a matching line or inserts a new one.
fn edit_lines(lines: &mut Vec<String>, line: &str, search: &Search) -> Result<Edit, RegexError> {
    let mut matched: Option<(usize, Option<RegexMatch>)> = None;
    for (number, current) in lines.iter().enumerate() {
        let found = match (&search.regexp, &search.text) {
            (Some(regexp), _) => regexp.search(current)?.map(Some),
            (None, Some(text)) => current.contains(text.as_str()).then_some(None),
            (None, None) => None,
        };
        if let Some(found) = found {
            matched = Some((number, found));
            if search.first {
                break;
            }
        }
    }
    let (mut replace_at, mut insert_at) = (matched.as_ref().map(|(number, _)| *number), None);
    if matched.is_none() {
        for (number, current) in lines.iter().enumerate() {
            if trim_newline(current) == line {
                replace_at = Some(number);
            } else if let Insert::After(regexp) | Insert::Before(regexp) = &search.insert
                && regexp.found_in(current)?
            {
                insert_at = Some(number + usize::from(matches!(search.insert, Insert::After(_))));
                if search.first {
                    break;
                }
            }
        }
    }
    if let Some(number) = replace_at {
        let mut new = match &matched {
            Some((_, Some(found))) if search.backrefs => found.expand(line)?,
            _ => line.to_owned(),
        };
        if !new.ends_with('\n') {
            new.push('\n');
        }
        if lines[number] == new {
            return Ok(Edit::Nothing);
        }
        lines[number] = new;
        return Ok(Edit::Replaced);
    }
    if search.backrefs {
        return Ok(Edit::Nothing);
    }
    let new = format!("{line}\n");
    match (&search.insert, insert_at) {
        (Insert::Begin, _) => lines.insert(0, new),
        (Insert::End, _) | (_, None) => {
            if lines.last().is_some_and(|last| !last.ends_with(['\n', '\r'])) {
                lines.push("\n".into());
            }
            lines.push(new);
        }
        (Insert::After(_), Some(at)) if at == lines.len() => {
            if trim_newline(&lines[at - 1]) == line {
                return Ok(Edit::Nothing);
            }
            if !lines[at - 1].ends_with(['\n', '\r']) {
                lines[at - 1].push('\n');
            }
            lines.push(new);
        }
        (Insert::After(_), Some(at)) if trim_newline(&lines[at]) == line => return Ok(Edit::Nothing),
        (Insert::After(_) | Insert::Before(_), Some(at)) => lines.insert(at, new),
    }
    Ok(Edit::Added)
}

fn present(path: &str, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
    if args.bool("backrefs") && !args.has("regexp") {
        return Err(Failure::new("regexp is required with backrefs=true"));
    }
    let Some(line) = args.str("line") else {
        return Err(Failure::new("line is required with state=present"));
    };
    let exists = Path::new(path).exists();
    if !exists && !args.bool("create") {
        return Err(Failure::new(format!("Destination {path} does not exist !")).with("rc", 257i64));
    }
    let text = FileText::read_encoded(path, exists, args)?.with_line_ends(args);
    let mut lines = edit::lines(&text.text);
    let search = Search::of(args)?;
    let edited = edit_lines(&mut lines, line, &search)?;
    let msg = match edited {
        Edit::Nothing => "",
        Edit::Replaced => "line replaced",
        Edit::Added => "line added",
    };
    let after = lines.concat();
    finish(path, args, ctx, &text, &after, edited != Edit::Nothing, msg, exists)
}

fn absent(path: &str, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
    if !["regexp", "search_string", "line"].into_iter().any(|name| args.has(name)) {
        return Err(Failure::new("one of line, search_string, or regexp is required with state=absent"));
    }
    if !Path::new(path).exists() {
        return Ok(Outcome::ok().msg("file not present"));
    }
    let text = FileText::read_encoded(path, true, args)?.with_line_ends(args);
    let search = Search::of(args)?;
    let line = args.str("line");
    let (mut remaining, mut found) = (String::new(), Vec::new());
    for current in edit::lines(&text.text) {
        let is_match = match (&search.regexp, &search.text) {
            (Some(regexp), _) => regexp.found_in(&current)?,
            (None, Some(wanted)) => current.contains(wanted.as_str()),
            (None, None) => line == Some(trim_newline(&current)),
        };
        if is_match {
            found.push(current);
        } else {
            remaining.push_str(&current);
        }
    }
    let msg = if found.is_empty() { String::new() } else { format!("{} line(s) removed", found.len()) };
    let outcome = finish(path, args, ctx, &text, &remaining, !found.is_empty(), &msg, true)?;
    Ok(outcome.with("found", found.len()))
}

#[expect(clippy::too_many_arguments, reason = "it is the common end of `present` and `absent`")]
fn finish(
    path: &str,
    args: &Args,
    ctx: &Ctx,
    text: &FileText<'_>,
    after: &str,
    changed: bool,
    msg: &str,
    exists: bool,
) -> Result<Outcome, Failure> {
    let diff = text.diff(path, after, ctx);
    let backup = if changed && !ctx.check { text.replace(path, after, exists, args, ctx)? } else { None };
    let backup = backup.unwrap_or_default();
    if ctx.check && !exists {
        ctx.end_if_tentative()?;
        return Ok(Outcome::changed_if(changed)
            .msg(msg)
            .with("backup", backup)
            .with("diff", Value::from(diff)));
    }
    let (changed, msg, attributes): (bool, String, Dict) =
        edit::settle(path, &args.wanted_attributes(), changed, msg, ctx)?;
    Ok(newer::report(Outcome::changed_if(changed), args, || text.text.contains('\r'))
        .msg(msg)
        .with("backup", backup)
        .with("diff", edit::both(diff, attributes)))
}
