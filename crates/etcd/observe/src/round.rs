//! The hosts that have had their turn in a `restart` or a `reboot` which has not ended, so that the same command continues.
//!
//! **Invariant:** a record that is missing, old or unreadable only lets a host have its turn again. So does one whose
//! playbook has read a file that has changed since.

use sha2::{Digest as _, Sha256};
use std::path::PathBuf;
use std::time::Duration;

/// After so long without a turn, the same command is a new wish.
const LIFETIME: Duration = Duration::from_hours(24);

/// How the line with the digest of a round's work begins.
const WORK: &str = "work ";

/// A file in the user's state folder. Each line has a host, the digest of the work, or the path and the digest of an input as JSON.
pub struct Round(String);

/// The paths and digests in these lines.
pub fn inputs(text: &str) -> Vec<(String, String)> {
    text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

impl Round {
    /// The round that has all of these: its operation, the IDs of its clusters, its hosts, and what it does there.
    pub fn of(parts: &[&str]) -> Self {
        Self(quorate_protocol::hex(&Sha256::digest(parts.join("\0"))[..16]))
    }

    /// The round with this [`name`](Self::name).
    pub fn named(name: &str) -> Self {
        Self(name.replace(|c: char| !c.is_ascii_hexdigit(), ""))
    }

    pub(crate) fn name(&self) -> &str {
        &self.0
    }

    fn path(&self) -> PathBuf {
        quorate_journal::state_folder().join("rounds").join(&self.0)
    }

    /// The lines of a record that is still valid.
    fn lines(&self) -> Vec<String> {
        let age = self.path().metadata().ok().and_then(|file| file.modified().ok()?.elapsed().ok());
        let text = age.filter(|age| *age < LIFETIME).and_then(|_| std::fs::read_to_string(self.path()).ok());
        let text = text.unwrap_or_default();
        let is_valid = quorate_journal::changed(&inputs(&text)).is_empty();
        text.lines().filter(|_| is_valid).map(str::to_owned).collect()
    }

    pub fn done(&self) -> Vec<String> {
        self.lines().into_iter().filter(|line| !line.starts_with(WORK) && inputs(line).is_empty()).collect()
    }

    /// The same, if they have had this work. Other work begins the round again, so that a return to the first skips no host.
    pub(crate) fn done_with(&self, work: &str, is_check: bool) -> Vec<String> {
        let line = format!("{WORK}{}", Self::of(&[work]).0);
        if self.lines().contains(&line) {
            return self.done();
        }
        if !is_check {
            self.end();
            self.note(&[line]);
        }
        Vec::new()
    }

    /// Records the hosts that have passed their checks, or the lines of the [`inputs`] of their playbook.
    pub fn note(&self, lines: &[String]) {
        let (path, mut done) = (self.path(), self.lines());
        done.extend_from_slice(lines);
        done.sort();
        done.dedup();

        let write = || {
            std::fs::create_dir_all(quorate_store::file::folder_of(&path))?;
            quorate_store::file::write_whole(&path, done.join("\n").as_bytes())
        };
        if let Err(error) = write() {
            tracing::debug!(%error, path = %path.display(), "the record of a round");
        }
    }

    pub fn end(&self) {
        std::fs::remove_file(self.path()).ok();
    }

    /// The line for a run that leaves these hosts out.
    pub fn continuation(done: &[String]) -> Option<String> {
        let hosts = done.join(", ");
        (!done.is_empty()).then(|| {
            format!("continues an interrupted run, which has finished {hosts}. To repeat these, name them")
        })
    }
}
