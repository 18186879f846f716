//! `ini_file`: manages an option or a section of an INI file.
//!
//! **Invariant:** only lines of the task's option or section change. Other comments and empty lines stay.
//! As in ansible-core, a file that is written has LF at the end of each line, and no byte-order mark.

use super::edit::{self, FileText};
use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome, files};
use quorate_value::{Value, str_of};
use std::path::Path;

/// A change even if the section had no lines, as that before the first heading may have.
const SECTION_REMOVED: &str = "section removed";

/// The `ini_file` module.
pub struct IniFile;

static SPEC: Spec = Spec::new("ini_file", "Sets or removes an option or a section of an INI file.")
    .collection("community.general")
    .check(CheckSupport::Exact)
    .params(&[
        Param::path("path").required().aliases(&["dest"]).doc("The file to change."),
        Param::str("section")
            .doc("Name of the section. Without one, the task changes the lines before the first section."),
        Param::list("section_has_values", ParamType::Dict)
            .options(&[
                Param::str("option").required().doc("Name of an option that the section must have."),
                Param::str("value").doc("Value of the option."),
                Param::list("values", ParamType::Str).doc("Values of the option."),
            ])
            .doc("If several sections have the same name, selects the one with these options."),
        Param::str("option")
            .aliases(&["name"])
            .doc("Name of the option. Without one, the task manages the whole section."),
        Param::str("value").doc("Value of the option. Required unless `allow_no_value` is true."),
        Param::list("values", ParamType::Str).doc("Several values of the option, each on a separate line."),
        Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous file."),
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the option or section should exist."),
        Param::bool("exclusive")
            .default_bool(true)
            .doc("Removes other lines of the same option. If false, keeps them."),
        Param::bool("no_extra_spaces").default_bool(false).doc("Writes no spaces around `=`."),
        Param::bool("ignore_spaces")
            .default_bool(false)
            .doc("Accepts an existing line that differs only in spaces around `=`."),
        Param::bool("create").default_bool(true).doc("Creates the file if it does not exist."),
        Param::bool("allow_no_value").default_bool(false).doc("Allows an option without `=` and a value."),
        Param::bool("modify_inactive_option")
            .default_bool(true)
            .doc("Replaces a commented-out line of the option with the new line."),
        Param::bool("follow")
            .default_bool(false)
            .doc("If the path is a symbolic link, writes to its target instead of replacing the link."),
    ])
    .mutually_exclusive(&[&["value", "values"]])
    .files()
    .diff();

impl Module for IniFile {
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
            return Err(Failure::new(format!("Destination {path} does not exist!")).with("rc", 257i64));
        }
        if args.text("state") == "present"
            && !args.has("value")
            && !args.has("values")
            && !args.bool("allow_no_value")
        {
            return Err(Failure::new(
                "Parameter 'value(s)' must be defined if state=present and allow_no_value=False.",
            ));
        }
        if !exists {
            ctx.end_if_tentative()?;
            if !ctx.check {
                edit::make_parent(path)?;
            }
        }
        let text = FileText::read(path, exists)?;
        let change = Change::of(args);
        // as Python reads text: without a byte-order mark, and with one kind of line end
        let before =
            quorate_value::encoding::without_mark(&text.text).replace("\r\n", "\n").replace('\r', "\n");
        let mut lines = edit::lines(&before);
        let msg = change.apply(&mut lines)?;
        let after = lines.concat();
        let changed = after != before || msg == SECTION_REMOVED;
        let msg = if changed { msg } else { "OK" };
        let diff = text.diff(path, if changed { &after } else { &text.text }, ctx);
        let target = if args.bool("follow") { files::real_path(path) } else { path.to_owned() };
        let backup =
            if changed && !ctx.check { text.replace_at(&target, &target, &after, args, ctx)? } else { None };
        let mut outcome =
            Outcome::changed_if(changed).msg(msg).with("path", path).with("diff", Value::from(diff));
        let has_attributes = (!ctx.check || ctx.is_tentative) && Path::new(path).exists();
        if has_attributes && args.wanted_attributes().apply(&target, ctx, None)? {
            outcome.set_changed(true);
        }
        if let Some(copy) = backup {
            outcome.set("backup_file", copy);
        }
        Ok(outcome)
    }
}

/// The change that a task requests.
struct Change {
    section: Option<String>,
    /// Options that the section must have (`section_has_values`).
    required_options: Vec<(String, Vec<String>)>,
    option: Option<String>,
    values: Vec<String>,
    present: bool,
    exclusive: bool,
    no_extra_spaces: bool,
    ignore_spaces: bool,
    inactive: bool,
}

impl Change {
    fn of(args: &Args) -> Change {
        let given = |name: &str| args.str(name).map(str::to_owned);
        let mut values = args.strings("values");
        values.extend(given("value"));
        let mut unique = Vec::new();
        for value in values {
            if !unique.contains(&value) {
                unique.push(value);
            }
        }
        let required_options = args.dicts("section_has_values").into_iter().map(|entry| {
            let mut values: Vec<String> = entry.list("values").iter().map(str_of).collect();
            values.extend(entry.str("value").map(str::to_owned));
            (entry.text("option").to_owned(), values)
        });
        Change {
            section: given("section").filter(|section| !section.is_empty()),
            required_options: required_options.collect(),
            option: given("option"),
            values: unique,
            present: args.text("state") == "present",
            exclusive: args.bool("exclusive"),
            no_extra_spaces: args.bool("no_extra_spaces"),
            ignore_spaces: args.bool("ignore_spaces"),
            inactive: args.bool("modify_inactive_option"),
        }
    }

    fn line(&self, value: Option<&str>) -> String {
        let option = self.option.as_deref().unwrap_or_default();
        match value {
            Some(value) if self.no_extra_spaces => format!("{option}={value}\n"),
            Some(value) => format!("{option} = {value}\n"),
            None => format!("{option}\n"),
        }
    }

    /// Changes the lines, and returns the message of the result.
    fn apply(&self, lines: &mut Vec<String>) -> Result<&'static str, Failure> {
        if lines.is_empty() && self.present && (self.section.is_some() || self.option.is_some()) {
            // as in ansible-core, a new file starts with an empty line, so that it has the same checksum
            lines.push("\n".into());
        }
        if let Some(last) = lines.last_mut().filter(|last| !last.ends_with('\n')) {
            last.push('\n');
        }
        let Some((start, end)) = self.find_section(lines) else {
            if !self.present {
                return Ok("OK");
            }
            if let Some(section) = &self.section {
                lines.push(format!("[{section}]\n"));
            }
            for (option, values) in &self.required_options {
                let change = Change { option: Some(option.clone()), ..self.without_section() };
                lines.extend(values.iter().map(|value| change.line(Some(value))));
            }
            lines.extend(self.new_lines());
            return Ok(if self.option.is_some() { "section and option added" } else { "only section added" });
        };
        Ok(match (&self.option, self.present) {
            (Some(option), true) => self.set_option(option, lines, start, end),
            (Some(option), false) => self.remove_option(option, lines, start, end),
            (None, true) if self.exclusive && !self.values.is_empty() => {
                return Err(Failure::new("A value needs an `option`."));
            }
            (None, true) => "OK",
            (None, false) => {
                lines.drain(start - usize::from(self.section.is_some())..end);
                SECTION_REMOVED
            }
        })
    }

    fn without_section(&self) -> Change {
        Change {
            section: None,
            required_options: Vec::new(),
            option: None,
            values: Vec::new(),
            present: true,
            exclusive: true,
            no_extra_spaces: self.no_extra_spaces,
            ignore_spaces: self.ignore_spaces,
            inactive: false,
        }
    }

    fn new_lines(&self) -> Vec<String> {
        if self.option.is_none() {
            return Vec::new();
        }
        if self.values.is_empty() {
            return vec![self.line(None)];
        }
        self.values.iter().map(|value| self.line(Some(value))).collect()
    }

    /// The range of the section's lines, without its heading.
    fn find_section(&self, lines: &[String]) -> Option<(usize, usize)> {
        // spaces inside the brackets are not part of the name, as in `[ default_sect ]` of OpenSSL
        let heading = |line: &str| {
            let (name, _) = line.strip_prefix('[')?.split_once(']')?;
            Some(name.trim().to_owned())
        };
        let next = |from: usize| {
            lines[from..].iter().position(|line| line.starts_with('[')).map_or(lines.len(), |at| from + at)
        };
        let Some(section) = &self.section else {
            let end = next(0);
            return (!lines.is_empty() || self.required_options.is_empty()).then_some((0, end));
        };
        for (number, line) in lines.iter().enumerate() {
            if heading(line).as_deref() == Some(section.trim()) {
                let end = next(number + 1);
                let has_option = |(option, values): &(String, Vec<String>)| {
                    let found: Vec<&str> = lines[number + 1..end]
                        .iter()
                        .filter_map(|line| option_of(line, option)?.value)
                        .collect();
                    values.iter().all(|value| found.contains(&value.as_str()))
                        && (!values.is_empty()
                            || lines[number + 1..end].iter().any(|line| option_of(line, option).is_some()))
                };
                if self.required_options.iter().all(has_option) {
                    return Some((number + 1, end));
                }
            }
        }
        None
    }

    fn set_option(&self, option: &str, lines: &mut Vec<String>, start: usize, end: usize) -> &'static str {
        let mut wanted: Vec<Option<&str>> = self.values.iter().map(|value| Some(value.as_str())).collect();
        let mut section: Vec<String> = lines[start..end].to_vec();
        let mut others = Vec::new();
        if wanted.is_empty() {
            wanted.push(None);
        }
        for (at, line) in section.iter_mut().enumerate() {
            let Some(found) = option_of(line, option).filter(|it| self.inactive || !it.inactive) else {
                continue;
            };
            // a line with a wanted value stays in its place; an option without a value takes the first line
            let fits = |value: Option<&str>| value.is_none_or(|it| it == found.value.unwrap_or_default());
            let Some(value) = wanted.iter().copied().position(fits).map(|index| wanted.remove(index)) else {
                others.push(at);
                continue;
            };
            if !self.ignore_spaces || found.inactive || found.value != value {
                *line = self.line(value);
            }
        }
        let mut msg = "option changed";
        if self.exclusive && !self.values.is_empty() {
            // the missing values replace the other lines of the option, and the rest of those is deleted
            for at in others {
                section[at] = if wanted.is_empty() { String::new() } else { self.line(wanted.remove(0)) };
            }
        }
        if !wanted.is_empty() {
            msg = "option added";
            // insert new lines after the last line that is neither empty nor a comment
            let at = section
                .iter()
                .rposition(|line| !line.trim().is_empty() && !is_comment(line))
                .map_or(0, |at| at + 1);
            let new: Vec<String> = wanted.into_iter().map(|value| self.line(value)).collect();
            section.splice(at..at, new);
        }
        lines.splice(start..end, section);
        msg
    }

    fn remove_option(&self, option: &str, lines: &mut Vec<String>, start: usize, end: usize) -> &'static str {
        let section: Vec<String> = lines[start..end]
            .iter()
            .filter(|line| {
                option_of(line, option).is_none_or(|found| {
                    let named = self.values.iter().any(|value| value == found.value.unwrap_or_default());
                    found.inactive || !(self.exclusive || named)
                })
            })
            .cloned()
            .collect();
        lines.splice(start..end, section);
        "option changed"
    }
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with(['#', ';'])
}

/// A line that sets an option.
struct Found<'a> {
    value: Option<&'a str>,
    inactive: bool,
}

/// Parses a line that sets this option, also one that is commented out (`inactive`).
fn option_of<'a>(line: &'a str, option: &str) -> Option<Found<'a>> {
    let trimmed = line.trim_start_matches([' ', '\t']);
    let active = trimmed.trim_start_matches(['#', ';']);
    let inactive = active.len() < trimmed.len();
    let rest = active.trim_start_matches([' ', '\t']).strip_prefix(option)?;
    let rest = rest.trim_end_matches(['\r', '\n']);
    match rest.trim_start_matches([' ', '\t']).strip_prefix('=') {
        Some(value) => Some(Found { value: Some(value.trim_matches([' ', '\t'])), inactive }),
        None if rest.trim().is_empty() => Some(Found { value: None, inactive }),
        None => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::{Dict, dict};

    fn edit(before: &str, given: Dict) -> (String, &'static str) {
        let mut all = dict! {"path" => "/x"};
        all.update(&given);
        let checked =
            quorate_module::args::check(&SPEC, "ini_file", &all, quorate_module::args::CheckedOn::Controller);
        assert_eq!(checked.error, None);
        let change = Change::of(&Args::new(checked.args, &SPEC));
        let mut lines = edit::lines(before);
        let msg = change.apply(&mut lines).unwrap();
        (lines.concat(), msg)
    }

    #[test]
    fn options_and_sections_are_added_changed_and_removed() {
        let o = |section: &str, option: &str, value: &str| dict! {"section" => section, "option" => option, "value" => value};
        for (before, given, after, msg) in [
            ("", o("a", "x", "1"), "\n[a]\nx = 1\n", "section and option added"),
            ("[a]\nx = 1\n", o("a", "x", "2"), "[a]\nx = 2\n", "option changed"),
            ("[a]\nx = 1\n\n[b]\n", o("a", "y", "2"), "[a]\nx = 1\ny = 2\n\n[b]\n", "option added"),
            ("[a]\n#x = 1\n", o("a", "x", "2"), "[a]\nx = 2\n", "option changed"),
            ("[a]\nx=1\nx=2\n", o("a", "x", "2"), "[a]\nx = 2\n", "option changed"),
            ("[a]\n", o("b", "x", "2"), "[a]\n[b]\nx = 2\n", "section and option added"),
            ("[a]", o("a", "x", "2"), "[a]\nx = 2\n", "option added"),
            ("[ a ]\nx = 1\n", o("a", "x", "2"), "[ a ]\nx = 2\n", "option changed"),
            ("[a b]\nx = 1\n", o(" a b ", "x", "2"), "[a b]\nx = 2\n", "option changed"),
        ] {
            assert_eq!(edit(before, given), (after.to_owned(), msg), "{before:?}");
        }
        let absent = dict! {"section" => "a", "option" => "x", "state" => "absent"};
        assert_eq!(edit("[a]\nx = 1\ny = 2\n", absent).0, "[a]\ny = 2\n");
        let section = dict! {"section" => "a", "state" => "absent"};
        assert_eq!(edit("[b]\n[a]\nx = 1\n[c]\n", section).0, "[b]\n[c]\n");
        let several = dict! {
            "section" => "a", "option" => "x", "values" => Value::list([Value::from("1"), Value::from("2")]),
        };
        assert_eq!(edit("[a]\nx = 2\nx = 3\n", several.clone()).0, "[a]\nx = 2\nx = 1\n");
        let mut keep = several;
        keep.insert("exclusive", false);
        assert_eq!(edit("[a]\nx = 3\n", keep).0, "[a]\nx = 3\nx = 1\nx = 2\n");
        let no_extra_spaces =
            dict! {"section" => "a", "option" => "x", "value" => "1", "no_extra_spaces" => true};
        assert_eq!(edit("[a]\nx = 1\n", no_extra_spaces).0, "[a]\nx=1\n");
        let ignore_spaces =
            dict! {"section" => "a", "option" => "x", "value" => "1", "ignore_spaces" => true};
        assert_eq!(edit("[a]\nx=1\n", ignore_spaces).0, "[a]\nx=1\n");
        let none = dict! {"option" => "x", "value" => "1"};
        assert_eq!(edit("a = b\n[s]\n", none).0, "a = b\nx = 1\n[s]\n");
        let alone = dict! {"section" => "a", "option" => "skip", "allow_no_value" => true};
        assert_eq!(edit("[a]\n", alone).0, "[a]\nskip\n");
    }
}
