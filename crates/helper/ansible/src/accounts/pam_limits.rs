//! `pam_limits`: limits of users and groups in `limits.conf`.

use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};

/// The `pam_limits` module.
pub struct PamLimits;

static SPEC: Spec = Spec::new("pam_limits", "Sets resource limits for users and groups.")
    .collection("community.general")
    .diff()
    .params(&[
        Param::str("domain")
            .required()
            .doc("Who the limit is for: a user, `@group`, `*`, or a range of user IDs."),
        Param::str("limit_type")
            .required()
            .choices(&["hard", "soft", "-"])
            .doc("Type of the limit. `-` sets both the soft and the hard limit."),
        Param::str("limit_item")
            .required()
            .choices(&[
                "core",
                "data",
                "fsize",
                "memlock",
                "nofile",
                "rss",
                "stack",
                "cpu",
                "nproc",
                "as",
                "maxlogins",
                "maxsyslogins",
                "priority",
                "locks",
                "sigpending",
                "msgqueue",
                "nice",
                "rtprio",
                "chroot",
            ])
            .doc("Resource to limit, such as `nofile`."),
        Param::str("value")
            .required()
            .doc("The limit: a number, or `unlimited`, `infinity` or `-1` for no limit."),
        Param::bool("use_max").default_bool(false).doc("Keeps an existing limit if it is greater."),
        Param::bool("use_min").default_bool(false).doc("Keeps an existing limit if it is smaller."),
        Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous file."),
        Param::str("dest").default_str("/etc/security/limits.conf").doc("File to change."),
        Param::str("comment").default_str("").doc("Comment at the end of the line."),
    ]);

impl Module for PamLimits {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn edits_a_file(&self) -> bool {
        true
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        if args.bool("use_max") && args.bool("use_min") {
            return Err(Failure::new("Cannot use use_min and use_max at the same time."));
        }
        if number(args.text("value")).is_none() {
            return Err(Failure::new(
                "Argument 'value' must be one of 'unlimited', 'infinity', '-1' or a number.",
            ));
        }
        let path = args.text("dest");
        let before = match files::read_text(path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
            Err(error) => return Err(files::io_failure("could not read", path, &error)),
        };
        let key = [args.text("domain"), args.text("limit_type"), args.text("limit_item")];
        let prefer = match (args.bool("use_max"), args.bool("use_min")) {
            (true, _) => Prefer::Greater,
            (_, true) => Prefer::Smaller,
            _ => Prefer::Given,
        };
        let (after, line) = changed_file(&before, key, args.text("value"), prefer, args.text("comment"));
        let changed = after != before;
        let mut outcome = Outcome::changed_if(changed).msg(line);
        if changed {
            if !ctx.check {
                if args.bool("backup")
                    && let Some(copy) = files::backup(path)?
                {
                    outcome.set("backup_file", copy);
                }
                files::write_text(path, &after, &WantedAttributes::default())?;
            }
            outcome = outcome.diff(Diff::texts(before, after));
        }
        Ok(outcome)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Prefer {
    Given,
    Greater,
    Smaller,
}

/// A limit as a number that can be compared. Unlimited is the largest one.
fn number(text: &str) -> Option<i64> {
    match text {
        "unlimited" | "infinity" | "-1" => Some(i64::MAX),
        text => text.parse().ok(),
    }
}

/// Returns the file's text with the limit set, and the line with the limit.
fn changed_file(text: &str, key: [&str; 3], value: &str, prefer: Prefer, comment: &str) -> (String, String) {
    let line_of = |value: &str, comment: &str| {
        let comment = if comment.is_empty() { String::new() } else { format!("\t#{comment}") };
        format!("{}\t{value}{comment}\n", key.join("\t"))
    };
    let mut out = String::new();
    let mut found: Option<String> = None;
    for line in text.lines() {
        let (entry, old_comment) = line.split_once('#').unwrap_or((line, ""));
        let words: Vec<&str> = entry.split_whitespace().collect();
        let is_entry = words.len() == 4 && words[..3] == key;
        if !is_entry || found.is_some() {
            out.push_str(line);
            out.push('\n');
            continue;
        }
        let old = words[3];
        let keep = match (prefer, number(old), number(value)) {
            (Prefer::Greater, Some(old), Some(new)) => old >= new,
            (Prefer::Smaller, Some(old), Some(new)) => old <= new,
            _ => old == value,
        };
        let comment = if comment.is_empty() { old_comment.trim() } else { comment };
        let new = if keep && comment == old_comment.trim() {
            format!("{line}\n")
        } else {
            line_of(if keep { old } else { value }, comment)
        };
        out.push_str(&new);
        found = Some(new);
    }
    if let Some(line) = found {
        (out, line)
    } else {
        let line = line_of(value, comment);
        out.push_str(&line);
        (out, line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[rustfmt::skip] // aligned as a table
    #[test]
    fn limits_are_set() {
        let key = ["joe", "soft", "nofile"];
        for (before, value, prefer, comment, after) in [
            ("",                                      "64", Prefer::Given,   "",    "joe\tsoft\tnofile\t64\n"),
            ("joe soft nofile 64\n",                  "64", Prefer::Given,   "",    "joe soft nofile 64\n"),
            ("joe soft nofile 64\n",                  "70", Prefer::Greater, "hey", "joe\tsoft\tnofile\t70\t#hey\n"),
            ("joe soft nofile unlimited\n",           "70", Prefer::Greater, "",    "joe soft nofile unlimited\n"),
            ("joe soft nofile unlimited\n",           "70", Prefer::Smaller, "",    "joe\tsoft\tnofile\t70\n"),
            ("#joe soft nofile 1\nann - core 0\n# End of file\n", "64", Prefer::Given, "", "#joe soft nofile 1\nann - core 0\n# End of file\njoe\tsoft\tnofile\t64\n"),
        ] {
            assert_eq!(changed_file(before, key, value, prefer, comment).0, after, "{before:?}");
        }
    }
}
