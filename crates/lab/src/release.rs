//! The release of the distribution that a host runs, and its apt sources.
//!
//! In: the apt sources of this machine. Out: the same sources for another release, if the mirror has it and its
//! signature can be checked.
//!
//! Not here: parsing apt's source files (`base`).

use crate::command::program;
use crate::error::IoContext;
use crate::{LabError, Result};
use std::fs;
use std::path::Path;

/// The code name of this machine's release.
pub(crate) fn own() -> Result<String> {
    let text = fs::read_to_string("/etc/os-release").at("read", "/etc/os-release")?;
    let value = text.lines().find_map(|l| l.strip_prefix("VERSION_CODENAME="));
    let suite = value.map(|v| v.trim_matches('"').to_owned()).filter(|v| !v.is_empty());
    suite.ok_or_else(|| LabError::NoMirror { suite: "unknown".into() })
}

/// Whether this is a valid code name. It becomes a word in a source line.
pub(crate) fn is_name(release: &str) -> bool {
    release.starts_with(|c: char| c.is_ascii_lowercase())
        && release.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
}

/// Replaces the release in a source line: `bookworm-updates` becomes `trixie-updates`.
pub(crate) fn renamed(line: &str, own: &str, release: &str) -> String {
    let words = line.split(' ').map(|word| match word.strip_prefix(own) {
        Some(rest) if rest.is_empty() || rest.starts_with('-') => format!("{release}{rest}"),
        _ => word.to_owned(),
    });
    words.collect::<Vec<_>>().join(" ")
}

/// The lines that apt can use. Archives of third parties may not have the release yet.
pub(crate) fn usable(lines: Vec<String>, release: &str, scratch: &Path) -> Result<Vec<String>> {
    let (mut usable, mut refusal) = (Vec::new(), None);
    for line in lines {
        match fetch_index(&line, scratch)? {
            Answer::Usable => usable.push(line),
            // an image without security updates would differ from real hosts, so a missing key is an error
            Answer::Unsigned(why) => return Err(LabError::ReleaseKey { release: release.to_owned(), why }),
            Answer::Unusable(why) => refusal = refusal.or(Some(why)),
        }
    }
    let has_release =
        usable.iter().any(|line| line.split(' ').any(|word| word == release) && line.contains(" main"));
    if has_release {
        return Ok(usable);
    }
    let why = refusal.unwrap_or_else(|| "no apt source of this machine's own release is configured".into());
    Err(LabError::NoRelease { release: release.to_owned(), why })
}

enum Answer {
    Usable,
    Unsigned(String),
    Unusable(String),
}

/// Runs this machine's apt to fetch the signed index of one source line, in a separate directory.
fn fetch_index(line: &str, scratch: &Path) -> Result<Answer> {
    let lists = scratch.join("lists");
    fs::create_dir_all(lists.join("partial")).at("create", &lists)?;
    let sources = scratch.join("sources.list");
    fs::write(&sources, format!("{line}\n")).at("write", &sources)?;
    let mut command = program("apt-get");
    command.args(["-q", "update", "-o", "Dir::Etc::sourceparts=/dev/null", "-o", "APT::Sandbox::User=root"]);
    command.arg("-o").arg(format!("Dir::Etc::sourcelist={}", sources.display()));
    command.arg("-o").arg(format!("Dir::State::lists={}", lists.display()));
    for index in ["Packages", "Translations", "DEP-11", "DEP-11-icons-small", "DEP-11-icons", "Contents-deb"]
    {
        command.arg("-o").arg(format!("Acquire::IndexTargets::deb::{index}::DefaultEnabled=false"));
    }
    let output = command.env("LC_ALL", "C").output().at("start", "apt-get")?;
    fs::remove_dir_all(&lists).at("remove", &lists)?;
    Ok(if output.status.success() {
        Answer::Usable
    } else {
        classify_error(&String::from_utf8_lossy(&output.stderr))
    })
}

fn classify_error(stderr: &str) -> Answer {
    let found = |words: &[&str]| stderr.lines().find(|line| words.iter().any(|word| line.contains(word)));
    let text = |line: &str| line.trim_start_matches(['E', 'W', ':', ' ']).trim_end_matches('.').to_owned();
    if let Some(line) = found(&["NO_PUBKEY", "EXPKEYSIG", "REVKEYSIG", "KEYEXPIRED"]) {
        return Answer::Unsigned(text(line));
    }
    let line = found(&["does not have a Release file", "is not signed"]).or_else(|| stderr.lines().next());
    Answer::Unusable(text(line.unwrap_or("apt-get update failed")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sources_are_renamed_by_whole_suites() {
        let line = "deb [signed-by=/keys/bookworm.gpg] http://bookworm.example/debian bookworm-security main";
        assert_eq!(
            renamed(line, "bookworm", "trixie"),
            "deb [signed-by=/keys/bookworm.gpg] http://bookworm.example/debian trixie-security main"
        );
        assert_eq!(renamed("deb http://m noble main", "noble", "plucky"), "deb http://m plucky main");
    }

    #[test]
    fn a_missing_key_is_distinguished_from_a_missing_release() {
        let key = "W: GPG error: http://m trixie InRelease: The following signatures couldn't be verified because the public \
                   key is not available: NO_PUBKEY 6ED0\nE: The repository 'http://m trixie InRelease' is not signed.\n";
        assert!(matches!(classify_error(key), Answer::Unsigned(why) if why.contains("NO_PUBKEY 6ED0")));
        let none = "E: The repository 'http://m nosuch Release' does not have a Release file.\n";
        let Answer::Unusable(why) = classify_error(none) else { panic!("it is not a question of keys") };
        assert_eq!(why, "The repository 'http://m nosuch Release' does not have a Release file");
    }

    #[test]
    fn a_release_is_one_lowercase_word() {
        for name in ["trixie", "noble", "sid"] {
            assert!(is_name(name), "{name}");
        }
        for name in ["", "13", "Trixie", "trixie main", "../trixie", "trixie\n"] {
            assert!(!is_name(name), "{name}");
        }
    }
}
