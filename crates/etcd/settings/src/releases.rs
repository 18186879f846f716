//! What a release means: which settings it reads, and under which name.
//!
//! In: settings, and a minor release of etcd 3. Out: the [`Changes`] that keep them in effect under that release.
//!
//! Not here: whether etcd accepts a value, which a trial start shows, and what follows for an operation (the planner).

mod table;

pub use table::{KEYS, SECURITY};

use table::{FEATURES, RENAMED, SPELLINGS};

use crate::{Changes, Settings};

/// The type of a value in the configuration file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// `true` or `false`.
    Bool,
    /// A whole number.
    Count,
    /// A mapping.
    Dict,
    /// A list, which a flag has with commas.
    List,
    /// A duration, which is a number of nanoseconds in the file.
    Nanoseconds,
    /// The section with the certificates of a port.
    Security,
    /// A string.
    Text,
}
use Kind::{Bool, Count, List, Nanoseconds, Text};

/// A key, its type, and the first and the last minor release that read it.
pub type Known = (&'static str, Kind, u32, u32);

/// The newest minor release in [`KEYS`].
pub const NEWEST: u32 = 7;
const GATES: &str = "feature-gates";
const EXPERIMENTAL: &str = "experimental-";

/// What becomes of a member's settings under another release.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Carried {
    /// The settings that get another name.
    pub changes: Changes,
    /// Those for which that release has nothing.
    pub ended: Vec<String>,
}

/// The row of a setting by the name of its flag, also of one that the file has in a section for TLS.
pub fn known(name: &str) -> Option<&'static Known> {
    let name = SPELLINGS.iter().find(|(flag, _)| *flag == name).map_or(name, |(_, key)| key);
    let in_section = || SECURITY.iter().find(|row| row.0 == name.trim_start_matches("peer-"));
    KEYS.iter().find(|row| row.0 == name).or_else(in_section)
}

/// Whether some of the releases in the table do not read a setting.
pub fn is_dated(name: &str) -> bool {
    known(name).is_some_and(|row| (row.2, row.3) != (4, NEWEST))
}

/// Whether a release reads a setting; `None` if the table does not have it.
pub fn is_read(name: &str, minor: u32) -> Option<bool> {
    let first = |row: &Known| if table::EARLY_FLAGS.contains(&name) { 4 } else { row.2 };
    known(name).map(|row| (first(row)..=row.3).contains(&minor.min(NEWEST)))
}

/// Finds the settings that a release does not read, and the names that it has for them.
pub fn carry_over(settings: &Settings, minor: u32) -> Carried {
    let (mut carried, reads) = (Carried::default(), |name: &str| is_read(name, minor) == Some(true));
    let mut gates: Vec<String> = Vec::new();
    // the rows for the sections do not say which flags a release has
    let unread = settings.iter().filter(|(name, _)| {
        SECURITY.iter().all(|row| !name.ends_with(row.0)) || name.starts_with(EXPERIMENTAL)
    });
    for (name, value) in unread.filter(|(name, _)| is_read(name, minor) == Some(false)) {
        let mut successors: Vec<(String, &str)> = Vec::new();
        if name == GATES {
            for (gate, value) in value.split(',').filter_map(|gate| gate.trim().split_once('=')) {
                match FEATURES.iter().find(|(flag, feature)| *feature == gate && reads(flag)) {
                    Some((flag, _)) => successors.push(((*flag).to_owned(), value)),
                    None => carried.ended.push(format!("{GATES}={gate}")),
                }
            }
        } else if let Some((_, gate)) = FEATURES.iter().find(|(flag, _)| flag == name && reads(GATES)) {
            gates.push(format!("{gate}={}", crate::is_true(value)));
        } else if let Some(other) = other_names(name).find(|other| reads(other)) {
            successors.push((other, value));
        } else {
            carried.ended.push(name.clone());
            continue;
        }
        carried.changes.push((name.clone(), None));
        successors.retain(|(other, _)| !settings.contains_key(other));
        carried.changes.extend(successors.into_iter().map(|(other, value)| (other, Some(value.to_owned()))));
    }
    let present = settings.get(GATES).filter(|present| !present.is_empty());
    gates.retain(|gate| {
        present.is_none_or(|it| !it.contains(gate.split_inclusive('=').next().unwrap_or(gate)))
    });
    if !gates.is_empty() {
        gates.splice(0..0, present.cloned());
        carried.changes.push((GATES.to_owned(), Some(gates.join(","))));
    }
    carried
}

/// The names that other releases may have for a setting.
fn other_names(name: &str) -> impl Iterator<Item = String> {
    let renamed = RENAMED.iter().filter(move |(old, _)| *old == name).map(|(_, new)| (*new).to_owned());
    let usual = name.strip_prefix(EXPERIMENTAL).map_or(format!("{EXPERIMENTAL}{name}"), str::to_owned);
    renamed.chain([usual])
}

/// A value as a flag or a variable has it.
pub fn as_flag(name: &str, value: &str) -> String {
    let is_duration = known(name).is_some_and(|row| row.1 == Nanoseconds);
    match value.parse::<u64>() {
        Ok(count) if is_duration && count % 1_000_000_000 == 0 => format!("{}s", count / 1_000_000_000),
        Ok(count) if is_duration => format!("{count}ns"),
        _ => value.to_owned(),
    }
}

/// A value as the configuration file has it, in YAML that is JSON, too.
pub fn in_file(name: &str, value: &str) -> String {
    let quoted = |text: &str| quorate_value::to_json(&text.into());
    match known(name).map_or(Text, |row| row.1) {
        Bool if crate::is_true(value) => "true".to_owned(),
        Bool if value.eq_ignore_ascii_case("false") => "false".to_owned(),
        Count | Nanoseconds if value.parse::<i64>().is_ok() => value.to_owned(),
        Nanoseconds => nanoseconds(value).map_or_else(|| quoted(value), |count| count.to_string()),
        List => format!("[{}]", value.split(',').map(quoted).collect::<Vec<_>>().join(", ")),
        _ => quoted(value),
    }
}

/// Parses durations such as `1m30s` and `100ms`, as in etcd's flags.
#[expect(clippy::cast_possible_truncation, reason = "the sum is checked first")]
pub fn nanoseconds(text: &str) -> Option<i64> {
    let mut rest = text.trim();
    let mut sum = 0.0;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit() && c != '.')?;
        let end = rest[digits..].find(|c: char| c.is_ascii_digit()).map_or(rest.len(), |at| digits + at);
        let unit = match &rest[digits..end] {
            "ns" => 1.0,
            "us" | "µs" => 1e3,
            "ms" => 1e6,
            "s" => 1e9,
            "m" => 60e9,
            "h" => 3600e9,
            _ => return None,
        };
        sum += rest[..digits].parse::<f64>().ok()? * unit;
        rest = &rest[end..];
    }
    (sum > 0.0 && sum < 9e18).then_some(sum as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The changes as `quorate set` takes them, and what ends.
    fn carried(settings: &[(&str, &str)], minor: u32) -> String {
        let settings =
            settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let Carried { changes, ended } = carry_over(&settings, minor);
        let changes =
            changes.into_iter().map(|(name, value)| format!("{name}={}", value.unwrap_or_default()));
        changes.chain(ended.into_iter().map(|name| format!("ends {name}"))).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn upgrade_keeps_settings_under_their_new_names() {
        let old = [
            ("experimental-corrupt-check-time", "5m"),
            ("experimental-initial-corrupt-check", "1"),
            ("feature-gates", "LeaseCheckpoint=true"),
            ("name", "a"),
        ];
        assert_eq!(carried(&old, 6), "");
        assert_eq!(
            carried(&old, 7),
            "experimental-corrupt-check-time= corrupt-check-time=5m experimental-initial-corrupt-check= \
             feature-gates=LeaseCheckpoint=true,InitialCorruptCheck=true"
        );
        assert_eq!(carried(&[("enable-v2", "true"), ("unheard-of", "1")], 6), "ends enable-v2");
    }

    #[test]
    fn downgrade_gives_them_their_old_names() {
        let new = [("corrupt-check-time", "5m"), ("feature-gates", "InitialCorruptCheck=true,Other=true")];
        assert_eq!(
            carried(&new, 5),
            "corrupt-check-time= experimental-corrupt-check-time=5m feature-gates= \
             experimental-initial-corrupt-check=true ends feature-gates=Other"
        );
    }

    #[test]
    fn setting_that_has_both_names_keeps_the_value_that_is_read() {
        let both = [("experimental-corrupt-check-time", "5m"), ("corrupt-check-time", "1h")];
        assert_eq!(carried(&both, 7), "experimental-corrupt-check-time=");
    }

    #[test]
    fn values_get_the_form_of_their_place() {
        assert_eq!(as_flag("corrupt-check-time", "43200000000000"), "43200s");
        let in_files = [
            ("corrupt-check-time", "1m"),
            ("auto-compaction-retention", "1"),
            ("log-outputs", "a,b"),
            ("max-wals", "5"),
        ];
        assert_eq!(
            in_files.map(|(name, value)| in_file(name, value)),
            ["60000000000", "\"1\"", "[\"a\", \"b\"]", "5"]
        );
    }
}
