//! A unit's files and their lines. What a line means is left to systemd (`twin.rs`).

use super::UnitVersion;
use crate::examiner::entries;

/// What `systemctl show` prints of a unit.
#[derive(Clone, Copy)]
pub(super) struct Shown<'a>(pub(super) &'a str);

impl<'a> Shown<'a> {
    pub(super) fn values(self, name: &'static str) -> impl Iterator<Item = &'a str> {
        self.0.lines().filter_map(move |line| line.strip_prefix(name)?.strip_prefix('='))
    }

    pub(super) fn value(self, name: &'static str) -> &'a str {
        self.values(name).next().unwrap_or_default()
    }

    /// Its files with variables, each with whether it may be missing.
    pub(super) fn environment_files(self) -> Vec<(String, bool)> {
        let mut files = Vec::new();
        for (pattern, rest) in
            self.values("EnvironmentFiles").filter_map(|line| line.split_once(" (ignore_errors="))
        {
            let mut paths = quorate_system::glob::glob(pattern, None);
            paths.sort();
            if paths.is_empty() {
                paths.push(pattern.into());
            }
            files.extend(paths.iter().map(|path| (path.display().to_string(), rest.starts_with("yes"))));
        }
        files
    }

    /// The unit's own file, and then its drop-ins.
    pub(super) fn files(self, unit: &str, version: UnitVersion) -> Vec<String> {
        let own = format!("/etc/systemd/system/{}.service", unit.trim_end_matches(".service"));
        let mut fragment = self.value("FragmentPath").to_owned();
        let mut drop_ins = Vec::new();
        if version == UnitVersion::Written {
            let all = entries(format!("{own}.d")).into_iter().map(|path| path.display().to_string());
            drop_ins.extend(all.filter(|path| path.ends_with(".conf")));
            if std::path::Path::new(&own).is_file() {
                fragment = own;
            }
        }

        // Of two with one name, that in /etc counts.
        drop_ins.extend(self.value("DropInPaths").split_whitespace().map(str::to_owned));
        drop_ins.sort_by(|one, other| one.rsplit('/').next().cmp(&other.rsplit('/').next()));
        drop_ins.dedup_by(|one, other| one.rsplit('/').next() == other.rsplit('/').next());
        [fragment].into_iter().chain(drop_ins).filter(|path| !path.is_empty()).collect()
    }
}

/// A line of a unit with its continuations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Line {
    pub(crate) is_of_service: bool,
    pub(crate) key: String,
    pub(crate) value: String,
}

pub(crate) fn lines(text: &str) -> Vec<Line> {
    let (mut all, mut whole, mut is_of_service) = (Vec::new(), String::new(), false);
    for line in text.lines().filter(|line| !line.trim_start().starts_with(['#', ';'])).chain([""]) {
        let backslashes = line.len() - line.trim_end_matches('\\').len();
        if backslashes % 2 == 1 {
            whole.extend([&line[..line.len() - 1], " "]);
            continue;
        }

        let whole = std::mem::take(&mut whole) + line;
        if whole.trim_start().starts_with('[') {
            is_of_service = whole.trim() == "[Service]";
        } else if !whole.trim().is_empty() {
            let (key, value) = whole.split_once('=').unwrap_or((&whole, ""));
            all.push(Line {
                is_of_service,
                key: key.trim().to_owned(),
                value: value.trim_start().to_owned(),
            });
        }
    }
    all
}

/// Whether a file with variables has only lines such as `NAME=value` and `NAME="value"`, which can mean only one thing.
pub(super) fn is_plain(text: &str) -> bool {
    let is_assignment = |(name, value): (&str, &str)| {
        let value = value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(value);
        name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') && !value.contains(['"', '\'', '\\'])
    };
    let is_remark = |line: &str| line.is_empty() || line.starts_with('#') && !line.ends_with('\\');
    text.lines().all(|line| is_remark(line) || line.split_once('=').is_some_and(is_assignment))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_continues_past_a_remark_but_not_past_a_space() {
        let found = lines("[Unit]\nA=1\n[Service]\nB=x \\\n# remark\ny \\ \n--c=2\n");
        let parts: Vec<_> = found.iter().map(|line| (line.is_of_service, &*line.key, &*line.value)).collect();
        assert_eq!(parts, [(false, "A", "1"), (true, "B", "x  y \\ "), (true, "--c", "2")]);
    }
}
