//! Reads the recordings of this folder, for the tests of several crates.
#![allow(dead_code, clippy::unwrap_used, reason = "each crate uses a part, and only in tests")]

use std::path::{Path, PathBuf};

/// The minor versions that have to be recorded.
const SUPPORTED: [(&str, &[&str]); 3] = [
    ("etcd", &["3.4", "3.5", "3.6", "3.7"]),
    ("patroni", &["3.0", "3.3", "4.0", "4.1", "5.0"]),
    ("vip-manager", &["2.8", "3.0", "4.2", "5.0", "5.1"]),
];
/// It follows the names of the sections with the old logger of etcd 3.4.
const OLD_LOGGER: &str = " (capnslog)";

/// The root of the repository.
pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .find(|it| it.join("tests/recorded/record").is_file())
        .unwrap()
}

pub(crate) fn path(name: &str) -> PathBuf {
    root().join("tests/recorded").join(name)
}

/// The parts of a file that begin with `== NAME`, without comments.
pub(crate) fn sections(name: &str) -> Vec<(String, Vec<String>)> {
    let text = std::fs::read_to_string(path(name)).unwrap_or_else(|error| panic!("{name}: {error}"));
    let mut all: Vec<(String, Vec<String>)> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with("# ")) {
        match line.strip_prefix("== ") {
            Some(name) => all.push((name.to_owned(), Vec::new())),
            None => all.last_mut().unwrap().1.push(line.to_owned()),
        }
    }
    all
}

/// What one minor version of a program has printed with one logger.
pub(crate) struct Recording {
    /// Such as `etcd 3.6`, or `etcd 3.4 (capnslog)`.
    pub(crate) name: String,
    /// Such as `3.6`.
    pub(crate) version: &'static str,
    /// The situations and their lines.
    pub(crate) sections: Vec<(String, Vec<String>)>,
}

impl Recording {
    /// One for each minor version of `etcd`, `patroni` or `vip-manager`.
    pub(crate) fn all(program: &str) -> Vec<Self> {
        let (_, versions) = SUPPORTED.iter().find(|it| it.0 == program).unwrap();
        let mut all = Vec::new();
        for version in *versions {
            let (name, sections) =
                (format!("{program} {version}"), sections(&format!("{program}-{version}.txt")));
            let (old, usual): (Vec<_>, Vec<_>) =
                sections.into_iter().partition(|it| it.0.ends_with(OLD_LOGGER));
            if !old.is_empty() {
                // What is no log is the same with both loggers.
                let mut sections = usual.clone();
                for (name, lines) in old {
                    sections.iter_mut().find(|it| name.strip_suffix(OLD_LOGGER) == Some(&it.0)).unwrap().1 =
                        lines;
                }
                all.push(Self { name: format!("{name}{OLD_LOGGER}"), version, sections });
            }
            all.push(Self { name, version, sections: usual });
        }
        all
    }

    pub(crate) fn lines(&self, situation: &str) -> &[String] {
        let found = self.sections.iter().find(|it| it.0 == situation);
        &found.unwrap_or_else(|| panic!("{} has no recording of `{situation}`", self.name)).1
    }

    pub(crate) fn text(&self, situation: &str) -> String {
        self.lines(situation).join("\n")
    }
}
