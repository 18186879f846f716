//! Keeps packed modules for later runs, since ansible-core needs longer to start than most tasks take.
//!
//! **Invariants.** An entry counts only while none of the files and folders that it depends on has changed, appeared or gone.
//! It has the module's code, and never a task's arguments. Without a usable cache, each run packs its modules.

use super::Answer;
use crate::actions::files::Stamp;
use quorate_value::{Value, from_json_str};
use sha2::{Digest as _, Sha256};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// The age at which an entry is deleted, so that those of projects which are gone do not stay.
const LIFE: Duration = Duration::from_hours(30 * 24);

/// The file for one request. It has a line with the [`state`] of its sources, and then what the script has printed.
pub(super) struct Entry {
    folder: PathBuf,
    name: String,
}

impl Entry {
    pub(super) fn of(python: &Path, script: &str, request: &str) -> Self {
        let is_setting =
            |name: &[u8]| name.starts_with(b"ANSIBLE_") || name.starts_with(b"PYTHON") || name == b"HOME";
        let mut settings: Vec<_> =
            std::env::vars_os().filter(|(name, _)| is_setting(name.as_encoded_bytes())).collect();
        settings.sort();

        let name = digest(&(python, script, request, settings, std::env::current_dir().ok()));
        Self { folder: quorate_vars::shipped::cache().join("modules"), name }
    }

    pub(super) fn read(&self) -> Option<String> {
        quorate_vars::shipped::create_private(&self.folder).ok()?;
        let stored = std::fs::read_to_string(self.folder.join(&self.name)).ok()?;

        let (former, text) = stored.split_once('\n')?;
        (state(text, SystemTime::now())? == former).then(|| text.to_owned())
    }

    /// Stores the output of a script that has begun at this time.
    pub(super) fn write(&self, text: &str, began: SystemTime) {
        let Some(state) = state(text, began) else { return };
        if let Err(error) = self.replace(&format!("{state}\n{text}")) {
            tracing::debug!("cannot write to {}: {error}", self.folder.display());
        }
    }

    fn replace(&self, text: &str) -> io::Result<()> {
        quorate_vars::shipped::create_private(&self.folder)?;
        for other in self.folder.read_dir()?.flatten() {
            let age = other.metadata().ok().and_then(|about| about.modified().ok()?.elapsed().ok());
            if age.is_some_and(|age| age > LIFE) {
                // another run may have deleted it
                std::fs::remove_file(other.path()).ok();
            }
        }

        let mut file = tempfile::NamedTempFile::new_in(&self.folder)?;
        file.write_all(text.as_bytes())?;
        file.persist(self.folder.join(&self.name))?;
        Ok(())
    }
}

/// A digest of an output and of the stamps of its sources. `None` if one of these is too new for a stamp.
fn state(text: &str, read_at: SystemTime) -> Option<String> {
    let sources = from_json_str(Answer::of(text)?.sources).ok()?;

    let mut stamps = Vec::new();
    for path in sources.as_list()?.iter().filter_map(Value::as_str).map(Path::new) {
        let stamp = Stamp::of(path, read_at);
        if stamp.is_none() && path.exists() {
            return None;
        }
        stamps.push(stamp);
    }
    Some(digest(&(stamps, Sha256::digest(text).as_slice())))
}

fn digest(parts: &impl std::fmt::Debug) -> String {
    quorate_protocol::hex(&Sha256::digest(format!("{parts:?}")))
}
