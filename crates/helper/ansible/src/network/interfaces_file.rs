//! `interfaces_file`: manages an option of an interface in `/etc/network/interfaces`.
//!
//! **Invariant:** only lines of the task's option change.

use crate::text::edit;
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome, files};
use quorate_value::{Dict, Value, dict};

/// The `interfaces_file` module.
pub struct InterfacesFile;

static SPEC: Spec = Spec::new(
    "interfaces_file",
    "Sets or removes an option of a network interface in `/etc/network/interfaces`.",
)
.collection("community.general")
.params(&[
    Param::path("dest").default_str("/etc/network/interfaces").doc("The file to change."),
    Param::str("iface").doc("Name of the interface. It must already be in the file."),
    Param::str("address_family").doc("`inet` or `inet6`, if the file has the interface for both."),
    Param::str("option")
        .doc("Name of the option. `method` is the last word of the interface's `iface` line."),
    Param::str("value").doc("Value of the option."),
    Param::bool("backup").default_bool(false).doc("Keep a copy of the previous file."),
    Param::str("state")
        .choices(&["present", "absent"])
        .default_str("present")
        .doc("Whether the option should exist."),
])
.required_by(&[("option", &["iface"])])
.files();

/// Options that an interface can have several times, each with another value.
const REPEATED: &[&str] = &["up", "down", "pre-up", "post-up"];

/// Words at the beginning of lines that are not options.
const KEYWORDS: &[&str] = &[
    "iface",
    "auto",
    "mapping",
    "source",
    "source-directory",
    "source-dir",
    "rename",
    "no-auto-down",
    "no-scripts",
];

impl Module for InterfacesFile {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("dest");
        let present = args.text("state") == "present";
        if present && args.has("option") && !args.has("value") {
            return Err(Failure::new("Value must be set if option is defined and state is 'present'"));
        }
        let before =
            files::read_text(path).map_err(|error| files::io_failure("could not read", path, &error))?;
        let mut lines = edit::lines(&before);
        if let (Some(iface), Some(option)) = (args.str("iface"), args.str("option")) {
            let change = OptionChange {
                iface,
                family: args.str("address_family"),
                option,
                value: args.str("value"),
                present,
            };
            if !change.edit(&mut lines) {
                return Err(Failure::new(format!("Error: interface {iface} not found")));
            }
        }
        let after = lines.concat();
        let changed = after != before;
        let mut outcome = Outcome::changed_if(changed).with("dest", path).with("ifaces", interfaces(&lines));
        let wanted = args.wanted_attributes();
        if changed && !ctx.check {
            if args.bool("backup")
                && let Some(copy) = files::backup(path)?
            {
                outcome.set("backup_file", copy);
            }
            edit::write(path, &after, &wanted, ctx)?;
        }
        if wanted.apply(path, ctx, None)? {
            outcome.set_changed(true);
        }
        Ok(outcome)
    }
}

/// The first word of a line and the rest; `None` for comments and empty lines.
fn split_line(line: &str) -> Option<(&str, &str)> {
    let line = line.trim();
    if line.is_empty() || line.starts_with('#') {
        return None;
    }
    Some(line.split_once(char::is_whitespace).map_or((line, ""), |(word, rest)| (word, rest.trim())))
}

fn is_keyword(word: &str) -> bool {
    KEYWORDS.contains(&word) || word.starts_with("allow-")
}

struct OptionChange<'a> {
    iface: &'a str,
    family: Option<&'a str>,
    option: &'a str,
    value: Option<&'a str>,
    present: bool,
}

impl OptionChange<'_> {
    /// Changes the lines. Returns false if the interface does not exist.
    fn edit(&self, lines: &mut Vec<String>) -> bool {
        let mut stanzas = Vec::new();
        for (at, line) in lines.iter().enumerate() {
            let Some(("iface", rest)) = split_line(line) else { continue };
            let mut words = rest.split_whitespace();
            if words.next() == Some(self.iface)
                && self.family.is_none_or(|family| words.next() == Some(family))
            {
                let end = lines[at + 1..]
                    .iter()
                    .position(|line| split_line(line).is_some_and(|(word, _)| is_keyword(word)));
                stanzas.push((at, end.map_or(lines.len(), |end| at + 1 + end)));
            }
        }
        let Some(&(head, end)) = stanzas.last() else { return false };
        if self.option == "method" {
            if let (true, Some(value), Some(method)) =
                (self.present, self.value, lines[head].split_whitespace().nth(3))
            {
                let at = lines[head].rfind(method).unwrap_or(0);
                let end = at + method.len();
                lines[head].replace_range(at..end, value);
            }
            return true;
        }
        let is_option = |at: &usize| split_line(&lines[*at]).is_some_and(|(word, _)| word == self.option);
        let found: Vec<usize> =
            stanzas.iter().flat_map(|(head, end)| head + 1..*end).filter(is_option).collect();
        let value_at = |at: usize| split_line(&lines[at]).map_or("", |(_, value)| value);
        let repeated = REPEATED.contains(&self.option);
        if !self.present {
            let wanted = self.value.filter(|_| repeated);
            let removed: Vec<usize> =
                found.into_iter().filter(|at| wanted.is_none_or(|wanted| value_at(*at) == wanted)).collect();
            removed.into_iter().rev().for_each(|at| drop(lines.remove(at)));
            return true;
        }
        let value = self.value.unwrap_or_default();
        match found.last() {
            Some(_) if repeated && found.iter().any(|at| value_at(*at) == value) => {}
            Some(&last) if !repeated => {
                let old = value_at(last).to_owned();
                if old != value {
                    let at = if old.is_empty() {
                        lines[last].trim_end().len()
                    } else {
                        lines[last].rfind(&old).unwrap_or(0)
                    };
                    let gap = if old.is_empty() { " " } else { "" };
                    lines[last].replace_range(at..at + old.len(), &format!("{gap}{value}"));
                }
            }
            _ => {
                // insert after the last line of the same option, or else after the last option, indented like it
                let last = found.last().copied();
                let last =
                    last.or_else(|| (head + 1..end).rev().find(|at| split_line(&lines[*at]).is_some()));
                let indent = last.map_or("    ", |at| {
                    let line = &lines[at];
                    &line[..line.len() - line.trim_start().len()]
                });
                let new = format!("{indent}{} {value}\n", self.option);
                let at = last.unwrap_or(head);
                if !lines[at].ends_with('\n') {
                    lines[at].push('\n');
                }
                lines.insert(at + 1, new);
            }
        }
        true
    }
}

/// The interfaces in the file with their options.
fn interfaces(lines: &[String]) -> Dict {
    let mut all = Dict::new();
    let mut current: Option<(String, Dict)> = None;
    for (word, rest) in lines.iter().filter_map(|line| split_line(line)) {
        if is_keyword(word) {
            all.extend(current.take());
            if word == "iface" {
                let mut words = rest.split_whitespace();
                let mut next = || words.next().unwrap_or_default().to_owned();
                let name = next();
                let mut options = dict! {"address_family" => next(), "method" => next()};
                for option in REPEATED {
                    options.insert(*option, Vec::<Value>::new());
                }
                current = Some((name, options));
            }
        } else if let Some((_, options)) = &mut current {
            match options.get(word).and_then(Value::as_list).map(<[Value]>::to_vec) {
                Some(mut several) if REPEATED.contains(&word) => {
                    several.push(Value::from(rest));
                    options.insert(word, several);
                }
                _ => drop(options.insert(word, rest)),
            }
        }
    }
    all.extend(current);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[rustfmt::skip] // read in columns
    #[test]
    fn options_are_added_changed_and_removed() {
        for (before, option, value, present, after) in [
            ("iface e inet static\n  address   1\n", "address", Some("2"), true, "iface e inet static\n  address   2\n"),
            ("iface e inet static\n  address 1\n\n\nauto f\n", "mtu", Some("2"), true, "iface e inet static\n  address 1\n  mtu 2\n\n\nauto f\n"),
            ("iface e inet static", "mtu", Some("2"), true, "iface e inet static\n    mtu 2\n"),
            ("iface e inet static\n\tup a\n\tmtu 1\n", "up", Some("b"), true, "iface e inet static\n\tup a\n\tup b\n\tmtu 1\n"),
            ("iface e inet static\n\tup a\n\tup b\n", "up", Some("a"), true, "iface e inet static\n\tup a\n\tup b\n"),
            ("iface e inet static\n\tup a\n\tup b\n", "up", Some("a"), false, "iface e inet static\n\tup b\n"),
            ("iface e inet static\n\tdns a\n\tdns b\n", "dns", None, false, "iface e inet static\n"),
            ("iface  e  inet  static\n", "method", Some("dhcp"), true, "iface  e  inet  dhcp\n"),
        ] {
            let mut lines = edit::lines(before);
            assert!(OptionChange { iface: "e", family: None, option, value, present }.edit(&mut lines));
            assert_eq!(lines.concat(), after, "{before:?} {option}");
        }
        let mut lines = edit::lines("iface e inet static\n");
        assert!(!OptionChange { iface: "e", family: Some("inet6"), option: "mtu", value: None, present: false }.edit(&mut lines));
    }
}
