//! `--diff` output in Ansible's format: unified, with three lines of context and the headers `before` and `after`.

mod lines;

use quorate_value::{Dict, Value, str_of};

/// Renders the `diff` of a result, which is a mapping or a list of mappings.
pub fn render(diff: &Value) -> String {
    render_within(diff, 3)
}

/// Like [`render`], with `context` unchanged lines around each change. Secrets are masked only here, after the texts
/// have been compared: in masked texts, a new password would look the same as the old one.
pub fn render_within(diff: &Value, context: usize) -> String {
    let items: Vec<&Value> = match diff {
        Value::List(items) => items.iter().collect(),
        other => vec![other],
    };
    let text: String =
        items.into_iter().filter_map(Value::as_dict).map(|diff| render_entry(diff, context)).collect();
    crate::secrets::scrub(&text).into_owned()
}

/// Replaces the difference of each file or directory that does not exist yet by one line, which ends with `place`.
pub fn fold_new(text: &str, place: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    let is_header = |at: usize| {
        lines[at].starts_with("--- before") && lines.get(at + 1).is_some_and(|it| it.starts_with("+++ after"))
    };
    let mut starts: Vec<usize> = (0..lines.len()).filter(|at| *at == 0 || is_header(*at)).collect();
    starts.push(lines.len());
    let entry = |range: &[usize]| match &lines[range[0]..range[1]] {
        ["--- before", _, hunk, added @ ..] if hunk.starts_with("@@ -0,0 ") => {
            let count = added.iter().filter(|line| line.starts_with('+')).count();
            format!("new file of {count} line{}{place}\n", if count == 1 { "" } else { "s" })
        }
        entry
            if entry.contains(&r#"-    "state": "absent""#)
                && entry.contains(&r#"+    "state": "directory""#) =>
        {
            format!("new directory{place}\n")
        }
        entry => entry.join("\n") + "\n",
    };
    starts.windows(2).map(entry).collect()
}

fn render_entry(diff: &Dict, context: usize) -> String {
    let mut out = String::new();
    if diff.get("dst_binary").is_some_and(Value::is_truthy) {
        out.push_str("diff skipped: destination file appears to be binary\n");
    }
    if diff.get("src_binary").is_some_and(Value::is_truthy) {
        out.push_str("diff skipped: source file appears to be binary\n");
    }
    if let Some(size) = diff.get("dst_larger") {
        out.push_str(&format!("diff skipped: destination file size is greater than {}\n", str_of(size)));
    }
    if let Some(size) = diff.get("src_larger") {
        out.push_str(&format!("diff skipped: source file size is greater than {}\n", str_of(size)));
    }
    if let (Some(before), Some(after)) = (diff.get("before"), diff.get("after")) {
        let text = |value: &Value| match value {
            Value::Dict(_) | Value::List(_) => {
                let style = quorate_value::JsonStyle {
                    indent: Some(4),
                    sort_keys: true,
                    ..quorate_value::JsonStyle::default()
                };
                style.write(value) + "\n"
            }
            Value::Null => String::new(),
            other => str_of(other),
        };
        let (before, after) = (text(before), text(after));
        let header = |key: &str, word: &str| match diff.get(key) {
            Some(value) if !value.is_null() => format!("{word}: {}", str_of(value)),
            _ => word.to_owned(),
        };
        let headers = (header("before_header", "before"), header("after_header", "after"));
        let unified = unified(&before, &after, (&headers.0, &headers.1), context);
        if !unified.is_empty() {
            out.push_str(&unified);
            out.push('\n');
        }
    }
    if let Some(prepared) = diff.get("prepared") {
        out.push_str(&str_of(prepared));
    }
    out
}

/// A unified diff in the format of Python's `difflib`. Empty if the texts are equal.
pub fn unified(before: &str, after: &str, headers: (&str, &str), context: usize) -> String {
    if before == after {
        return String::new();
    }
    let old: Vec<&str> = before.split_inclusive('\n').collect();
    let new: Vec<&str> = after.split_inclusive('\n').collect();
    let mut out = format!("--- {}\n+++ {}\n", headers.0, headers.1);
    for hunk in lines::hunks(&old, &new, context) {
        let (first, last) = (hunk.first().expect("never empty"), hunk.last().expect("never empty"));
        let range = |start: usize, end: usize| match end - start {
            1 => format!("{}", start + 1),
            0 => format!("{start},0"),
            n => format!("{},{n}", start + 1),
        };
        out.push_str(&format!(
            "@@ -{} +{} @@\n",
            range(first.old.start, last.old.end),
            range(first.new.start, last.new.end)
        ));
        for change in &hunk {
            let sides = if change.same {
                [(' ', &old[change.old.clone()]), ('+', &[][..])]
            } else {
                [('-', &old[change.old.clone()]), ('+', &new[change.new.clone()])]
            };
            for (sign, line) in
                sides.iter().flat_map(|(sign, lines)| lines.iter().map(move |line| (*sign, *line)))
            {
                out.push(sign);
                out.push_str(line.strip_suffix('\n').unwrap_or(line));
                out.push('\n');
                if !line.ends_with('\n') {
                    out.push_str("\\ No newline at end of file\n");
                }
            }
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    #[test]
    fn hunks_are_the_same_as_in_python() {
        let old = "# see man\n\n# global\n# rotate weekly\nweekly\n\n# keep 4\nrotate 4\n";
        let new = "# see man\nweekly\n\nrotate 3\n\ncopytruncate\n# keep 4\nrotate 4\n";
        assert_eq!(
            unified(old, new, ("before", "after"), 3),
            "--- before\n+++ after\n@@ -1,8 +1,8 @@\n # see man\n-\n-# global\n-# rotate weekly\n weekly\n \n+rotate 3\n+\n+copytruncate\n # keep 4\n rotate 4\n"
        );
    }

    #[test]
    fn diffs_have_ansibles_format() {
        let diff = Value::from(dict! {"before" => "", "after" => "hello\n", "after_header" => "/tmp/f"});
        assert_eq!(render(&diff), "--- before\n+++ after: /tmp/f\n@@ -0,0 +1 @@\n+hello\n\n");
        let diff = Value::from(dict! {"before" => "a\nb\n", "after" => "a\nc"});
        assert_eq!(
            render(&diff),
            "--- before\n+++ after\n@@ -1,2 +1,2 @@\n a\n-b\n+c\n\\ No newline at end of file\n\n"
        );
        assert_eq!(render(&Value::from(dict! {"before" => "x", "after" => "x"})), "");
    }
}
