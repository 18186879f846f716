//! `replace`: replaces all matches of a regular expression in a text file.

use super::edit::{self, FileText};
use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome, newer};

use quorate_module::regex::{Regex, RegexFlags};
use quorate_value::dict;
use std::path::Path;

/// The `replace` module.
pub struct Replace;

static SPEC: Spec = Spec::new("replace", "Replaces every match of a regular expression in a text file.")
    .check(CheckSupport::Exact)
    .params(&[
        Param::path("path").required().aliases(&["dest", "destfile", "name"]).doc("File to change."),
        Param::str("regexp")
            .required()
            .doc("Regular expression for the text to replace; `^` and `$` match at each line."),
        Param::str("replace")
            .default_str("")
            .doc("Replacement. May use groups (`\\1`, `\\g<name>`). If empty, the matches are deleted."),
        Param::str("after").doc("Changes only text after a match of this regular expression."),
        Param::str("before").doc("Changes only text before a match of this regular expression."),
        Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous file."),
        Param::str("validate").doc(
            "Command that must accept the new file before it replaces the old one; `%s` is the \
             path of the new file.",
        ),
        Param::str("encoding")
            .default_str("utf-8")
            .doc("Character set of the file; bytes outside it are kept as they are."),
        newer::PARAM,
    ])
    .files()
    .diff();

impl Module for Replace {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn edits_a_file(&self) -> bool {
        true
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("path");
        edit::no_directory(path)?;
        if !Path::new(path).exists() {
            return Err(Failure::new(format!("Path {path} does not exist !")).with("rc", 257i64));
        }
        let text = FileText::read_encoded(path, true, args)?.with_line_ends(args);
        let section_pattern = match (args.nonempty("after"), args.nonempty("before")) {
            (Some(after), Some(before)) => Some(format!("{after}(?P<subsection>.*?){before}")),
            (Some(after), None) => Some(format!("{after}(?P<subsection>.*)")),
            (None, Some(before)) => Some(format!("(?P<subsection>.*){before}")),
            (None, None) => None,
        };
        let (start, end) = match &section_pattern {
            None => (0, text.text.len()),
            Some(pattern) => {
                let regex = Regex::new(pattern, RegexFlags { dotall: true, ..RegexFlags::default() })?;
                if let Some(found) = regex.search(&text.text)? {
                    found.named("subsection").ok_or_else(|| {
                        Failure::new(format!("`after` and `before` select no text in {pattern}: put alternatives in parentheses"))
                    })?
                } else {
                    let msg =
                        format!("Pattern for before/after params did not match the given file: {pattern}");
                    return Ok(Outcome::ok().msg(msg).with("rc", 0i64));
                }
            }
        };
        let regex = Regex::new(args.text("regexp"), RegexFlags { multiline: true, ..RegexFlags::default() })?;
        let section = &text.text[start..end];
        let (new, count) = regex
            .substitute(args.text("replace"), section)
            .map_err(|why| Failure::new(format!("Unable to process replace due to error: {why}")))?;
        let changed = count > 0 && new != section;
        let msg = if changed { format!("{count} replacements made") } else { String::new() };
        let after = format!("{}{new}{}", &text.text[..start], &text.text[end..]);
        let mut outcome = newer::report(Outcome::ok(), args, || text.text.contains('\r'));
        if changed && ctx.diff {
            outcome.set(
                "diff",
                dict! {
                    "before_header" => path, "before" => text.text.as_str(),
                    "after_header" => path, "after" => after.as_str(),
                },
            );
        }
        if changed
            && !ctx.check
            && let Some(copy) = text.replace(path, &after, true, args, ctx)?
        {
            outcome.set("backup_file", copy);
        }
        let (changed, msg, _) = edit::settle(path, &args.wanted_attributes(), changed, &msg, ctx)?;
        outcome.set_changed(changed);
        Ok(outcome.msg(msg).with("rc", 0i64))
    }
}
