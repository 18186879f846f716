//! What `no_log` hides besides results: the lines of the task in source excerpts, and its background jobs.
//!
//! Excerpts can be from files that are not valid YAML. So the lines are not parsed, but compared by their indentation.

use quorate_value::{Span, source_of};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// Background jobs whose task has `no_log`.
static JOBS: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Hides the result of a job, whichever task reads it.
pub fn hide_job(id: &str) {
    JOBS.lock().unwrap_or_else(PoisonError::into_inner).insert(id.to_owned());
}

/// Whether the result of a job is hidden.
pub fn is_hidden_job(id: &str) -> bool {
    JOBS.lock().unwrap_or_else(PoisonError::into_inner).contains(id)
}

/// A line of a source for an excerpt, with the same number of bytes: the values in tasks, blocks and plays with
/// `no_log` are replaced by asterisks.
pub fn without_hidden<'a>(lines: &[&'a str], at: usize) -> Cow<'a, str> {
    let Some(line) = lines.get(at) else { return "".into() };
    if super::masks_plain() && is_hidden(lines, at) { mask_value(line) } else { (*line).into() }
}

/// A value from a playbook for a message: asterisks if it is in a task, a block or a play with `no_log`.
pub fn value_at(span: Span, value: String) -> String {
    let is_hidden = || {
        let source = source_of(span.file)?;
        let lines: Vec<&str> = source.text.lines().collect();
        let at = (span.line as usize).checked_sub(1).filter(|at| *at < lines.len())?;
        Some(is_hidden(&lines, at))
    };
    if super::masks_plain() && is_hidden() == Some(true) { super::STARS.to_owned() } else { value }
}

/// The number of spaces at the start of a line; `None` if the line is empty or only a comment.
fn indent(line: &str) -> Option<usize> {
    let text = line.trim_start();
    (!text.is_empty() && !text.starts_with('#')).then_some(line.len() - text.len())
}

/// The column where the content of a list item starts; `None` if the line is not a list item.
fn item(line: &str) -> Option<usize> {
    let rest = line.trim_start().strip_prefix('-')?;
    rest.starts_with(' ').then(|| line.len() - rest.trim_start().len())
}

fn is_hidden(lines: &[&str], at: usize) -> bool {
    let mut around = usize::MAX;
    (0..=at).rev().any(|number| {
        let Some(indent) = indent(lines[number]).filter(|indent| *indent < around) else { return false };
        around = indent;
        item(lines[number]).is_some_and(|start| has_no_log(&lines[number..], indent, start))
    })
}

/// Whether the list item that starts at the first line has `no_log` itself.
fn has_no_log(lines: &[&str], dash: usize, start: usize) -> bool {
    let flow = lines[0][start..].starts_with('{');
    let own =
        lines.iter().enumerate().take_while(|(n, line)| *n == 0 || indent(line).is_none_or(|at| at > dash));
    own.into_iter().any(|(n, line)| {
        let value = if flow {
            line.split_once("no_log:").map(|(_, value)| value.split([',', '}']).next().unwrap_or_default())
        } else if n == 0 || indent(line) == Some(start) {
            line[start..].strip_prefix("no_log:")
        } else {
            None
        };
        let is_false = |value: &str| {
            let word = value.split('#').next().unwrap_or_default().trim().trim_matches(['"', '\'']);
            matches!(word.to_lowercase().as_str(), "false" | "no" | "off" | "n" | "0")
        };
        value.is_some_and(|value| !is_false(value))
    })
}

/// Masks the value of `key: value`. Names of tasks and plain variables stay readable.
fn mask_value(line: &str) -> Cow<'_, str> {
    let end = line.trim_end().len();
    let start = item(line).or_else(|| indent(line)).unwrap_or(end);
    let key = line[start..end].split_once(": ").map(|(key, _)| key);
    let of_key = |c: char| c.is_alphanumeric() || matches!(c, '_' | '.' | '-');
    let from = match key.filter(|key| key.chars().all(of_key)) {
        Some("no_log" | "register") => return line.into(),
        Some("name") if item(line).is_some() => return line.into(),
        Some(key) => start + key.len() + 2,
        None if line[start..end].ends_with(':') && line[start..end - 1].chars().all(of_key) => {
            return line.into();
        }
        None => start,
    };
    let value = line[from..end].trim_matches(['"', '\'', ' ']);
    let variable = value.strip_prefix("{{").and_then(|rest| rest.strip_suffix("}}"));
    if matches!(value, "true" | "false" | "yes" | "no")
        || variable.is_some_and(|inner| !inner.contains(['"', '\'', '{']))
    {
        return line.into();
    }
    format!("{}{}{}", &line[..from], "*".repeat(end - from), &line[end..]).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_of_tasks_with_no_log_are_not_in_excerpts() {
        let text = "\
- hosts: all
  tasks:
  - name: shown
    copy: {content: open}
  - name: hidden
    copy:
      content: |
        first
        - second
      dest: \"{{ place }}\"
    become: true
    no_log: true
  - {debug: {msg: secret}, no_log: yes}
  - {debug: {msg: open}, no_log: false}
  - block:
      - command: echo secret
        # `no_log` of the block
    no_log: '{{ quiet }}'
";
        let expected = "\
- hosts: all
  tasks:
  - name: shown
    copy: {content: open}
  - name: hidden
    copy:
      content: *
        *****
        - ******
      dest: \"{{ place }}\"
    become: true
    no_log: true
  - ***********************************
  - {debug: {msg: open}, no_log: false}
  - block:
      - command: ***********
        # `no_log` of the block
    no_log: '{{ quiet }}'
";
        let lines: Vec<&str> = text.split_inclusive('\n').collect();
        let shown: String = (0..lines.len())
            .map(|at| if is_hidden(&lines, at) { mask_value(lines[at]) } else { lines[at].into() })
            .collect();
        assert_eq!(shown, expected);
    }
}
