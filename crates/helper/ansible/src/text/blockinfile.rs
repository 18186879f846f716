//! `blockinfile`: manages a block of lines between two marker lines.

use super::edit::{self, FileText};
use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};

use quorate_module::regex::{Regex, RegexFlags};
use quorate_value::Value;
use std::path::Path;

/// The `blockinfile` module.
pub struct BlockInFile;

static SPEC: Spec = Spec::new(
    "blockinfile",
    "Inserts, updates or removes a block of lines in a text file, between two marker lines.",
)
.check(CheckSupport::Exact).params(&[
    Param::path("path").required().aliases(&["dest", "destfile", "name"]).doc("The file to change."),
    Param::str("state")
        .choices(&["absent", "present"])
        .default_str("present")
        .doc("Whether the block should exist."),
    Param::str("marker")
        .default_str("# {mark} ANSIBLE MANAGED BLOCK")
        .doc("Template for the two marker lines; `{mark}` is replaced with `marker_begin` or `marker_end`."),
    Param::str("marker_begin").default_str("BEGIN").doc("Text for `{mark}` in the line above the block."),
    Param::str("marker_end").default_str("END").doc("Text for `{mark}` in the line below the block."),
    Param::str("block")
        .aliases(&["content"])
        .default_str("")
        .doc("The lines of the block. If empty, the block is removed."),
    Param::str("insertafter").doc("Regular expression: a new block is inserted after the last match. `EOF`: at the end of the file."),
    Param::str("insertbefore").doc("Regular expression: a new block is inserted before the last match. `BOF`: at the beginning of the file."),
    Param::bool("create").default_bool(false).doc("Creates the file if it does not exist."),
    Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous file."),
    edit::ENCODING,
    Param::str("validate").doc("Command that must accept the new file before it replaces the old one; `%s` is the path of the new file."),
    Param::bool("append_newline").default_bool(false).doc("Inserts an empty line below the block if there is none."),
    Param::bool("prepend_newline").default_bool(false).doc("Inserts an empty line above the block if there is none."),
])
.mutually_exclusive(&[&["insertbefore", "insertafter"]])
.files()
.diff();

impl Module for BlockInFile {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn edits_a_file(&self) -> bool {
        true
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("path");
        edit::no_directory(path)?;
        let exists = Path::new(path).exists();
        if !exists && !args.bool("create") {
            return Err(Failure::new(format!("Path {path} does not exist !")).with("rc", 257i64));
        }
        if !exists && args.text("state") == "absent" {
            ctx.end_if_tentative()?;
            if !ctx.check {
                edit::make_parent(path)?;
            }
            return Ok(Outcome::ok().msg(format!("File {path} not present")));
        }
        let text = FileText::read_encoded(path, exists, args)?;
        let block = Block::from_args(args)?;
        let after = block.edit(&text.text)?;
        let (changed, msg) = if exists && after == text.text {
            (false, "")
        } else if !exists {
            (true, "File created")
        } else if block.lines.is_empty() {
            (true, "Block removed")
        } else {
            (true, "Block inserted")
        };
        let diff = text.diff(path, &after, ctx);
        let backup =
            if changed && !ctx.check { text.replace(path, &after, exists, args, ctx)? } else { None };
        if ctx.check && !exists {
            return Ok(Outcome::changed_if(changed).msg(msg).with("diff", Value::from(diff)));
        }
        let (changed, msg, attributes) = edit::settle(path, &args.wanted_attributes(), changed, msg, ctx)?;
        let outcome = Outcome::changed_if(changed).msg(msg).with("diff", edit::both(diff, attributes));
        Ok(match backup {
            Some(copy) => outcome.with("backup_file", copy),
            None => outcome,
        })
    }
}

struct Block {
    begin: String,
    end: String,
    /// The marker lines and the lines between them, each with its newline; empty if the block should be removed.
    lines: Vec<String>,
    insert: Insert,
    blank_after: bool,
    blank_before: bool,
}

/// ansible-core's module takes a carriage return without a line feed for the end of a line, too.
fn split_at_lone_returns(line: &str) -> Vec<String> {
    let mut parts: Vec<String> = line.split_inclusive('\r').map(str::to_owned).collect();
    if let [.., before, last] = parts.as_mut_slice()
        && last == "\n"
    {
        before.push('\n');
        parts.pop();
    }
    parts
}

enum Insert {
    Begin,
    End,
    After(Regex, bool),
    Before(Regex, bool),
}

impl Block {
    fn from_args(args: &Args) -> Result<Block, Failure> {
        let mark = |which: &str| args.text("marker").replace("{mark}", args.text(which)) + "\n";
        let (begin, end) = (mark("marker_begin"), mark("marker_end"));
        let present = args.text("state") == "present";
        let content = args.text("block");
        let mut lines = Vec::new();
        if present && !content.is_empty() {
            lines.push(begin.clone());
            lines.extend(edit::lines(content));
            if let Some(last) = lines.last_mut().filter(|last| !last.ends_with('\n')) {
                last.push('\n');
            }
            lines.push(end.clone());
        }
        let compile = |pattern: &str| {
            let multiline = pattern.starts_with("(?")
                && pattern.split(')').next().is_some_and(|flags| flags.contains('m'));
            Ok::<_, Failure>((Regex::new(pattern, RegexFlags::default())?, multiline))
        };
        let insert = match (args.str("insertafter"), args.str("insertbefore")) {
            (None | Some("EOF"), None) => Insert::End,
            (_, Some("BOF")) => Insert::Begin,
            (Some(pattern), _) => {
                compile(pattern).map(|(regex, multiline)| Insert::After(regex, multiline))?
            }
            (None, Some(pattern)) => {
                compile(pattern).map(|(regex, multiline)| Insert::Before(regex, multiline))?
            }
        };
        let blank = |name: &str| present && args.bool(name);
        Ok(Block {
            begin,
            end,
            lines,
            insert,
            blank_after: blank("append_newline"),
            blank_before: blank("prepend_newline"),
        })
    }

    /// Returns the text with the block inserted, replaced or removed.
    fn edit(&self, text: &str) -> Result<String, Failure> {
        let mut lines: Vec<String> = text.split_inclusive('\n').flat_map(split_at_lone_returns).collect();
        let last = |wanted: &str| lines.iter().rposition(|line| line == wanted);
        let mut at = match (last(&self.begin), last(&self.end)) {
            (Some(begin), Some(end)) => {
                let (from, to) = (begin.min(end), begin.max(end));
                lines.drain(from..=to);
                from
            }
            _ => self.insert_position(text, &lines)?,
        };
        if let Some(before) =
            at.checked_sub(1).and_then(|at| lines.get_mut(at)).filter(|line| !line.ends_with('\n'))
        {
            before.push('\n');
        }
        if self.blank_before && at > 0 && lines[at - 1] != "\n" {
            lines.insert(at, "\n".into());
            at += 1;
        }
        lines.splice(at..at, self.lines.iter().cloned());
        let below = at + self.lines.len();
        if self.blank_after && lines.get(below).is_some_and(|line| line != "\n") {
            lines.insert(below, "\n".into());
        }
        Ok(lines.concat())
    }

    /// The index of the line before which a new block is inserted.
    fn insert_position(&self, text: &str, lines: &[String]) -> Result<usize, Failure> {
        let (regex, multiline, after) = match &self.insert {
            Insert::Begin => return Ok(0),
            Insert::End => return Ok(lines.len()),
            Insert::After(regex, multiline) => (regex, *multiline, true),
            Insert::Before(regex, multiline) => (regex, *multiline, false),
        };
        if multiline {
            // a pattern with the flag `m` is searched in the whole text; the last match counts
            let (mut from, mut found) = (0, None);
            while let Some(hit) = regex.search_from(text, from)? {
                found = Some(if after { hit.end() } else { hit.start() });
                from = hit.end().max(hit.start() + 1);
                if from > text.len() || !text.is_char_boundary(from) {
                    break;
                }
            }
            return Ok(match found {
                None => lines.len(),
                // after the line in which the match ends; as in ansible-core, one line later if the match includes
                // its newline
                Some(offset) => (text[..offset].matches('\n').count() + usize::from(after)).min(lines.len()),
            });
        }
        let mut found = None;
        for (number, line) in lines.iter().enumerate() {
            if regex.found_in(line)? {
                found = Some(number);
            }
        }
        Ok(found.map_or(lines.len(), |number| number + usize::from(after)))
    }
}
