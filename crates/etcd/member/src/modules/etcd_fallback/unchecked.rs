//! The record of a restart that has not passed its check: what has worked before it, and its rollback.
//!
//! **Invariants.** It outlasts a killed run and a reboot. Its rollback belongs to one change, so it is dropped once the member
//! runs with anything else than that change.

use super::former::Former;
use quorate_module::Failure;
use quorate_module::files::{self, WantedAttributes};
use quorate_settings::Settings;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const FOLDER: &str = "/var/lib/quorate";

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Unchecked {
    /// The process that the restart ends.
    pub(super) process: (i64, u64),
    /// That process has not passed a check either.
    pub(super) is_repeated: bool,
    /// The names of the attempts that have succeeded before.
    pub(super) worked: BTreeSet<String>,
    pub(super) former: Option<Former>,
    /// The settings of the next start, and the texts of its CAs.
    pub(super) settings: Settings,
    pub(super) cas: BTreeSet<String>,
}

/// The second one is for a full disk, whose cure may be the restart. `roles/etcd/tasks/launch.yml` has both, too.
fn places(name: &str) -> [String; 2] {
    // A static pod has the path of its manifest for a name.
    let name = name.rsplit('/').next().unwrap_or(name).trim_end_matches(".service");
    [format!("{FOLDER}/{name}.unchecked"), format!("/run/quorate-{name}.unchecked")]
}

impl Unchecked {
    pub(super) fn exists(name: &str) -> bool {
        places(name).iter().any(|path| Path::new(path).exists())
    }

    /// A damaged record still shows that the check is missing.
    pub(super) fn load(name: &str) -> Option<Self> {
        let bytes = places(name).iter().find_map(|path| fs::read(path).ok())?;
        Some(serde_json::from_slice(&bytes).unwrap_or_default())
    }

    pub(super) fn store(&self, name: &str) -> Result<(), Failure> {
        let private = WantedAttributes { mode: Some("0600".into()), ..WantedAttributes::default() };
        let (bytes, [lasting, in_memory]) = (serde_json::to_vec(self).unwrap_or_default(), places(name));
        fs::create_dir_all(FOLDER).ok();
        files::write(&lasting, &bytes, &private).or_else(|_| {
            fs::remove_file(&lasting).ok();
            files::write(&in_memory, &bytes, &private)
        })
    }

    pub(super) fn forget(name: &str) {
        for path in places(name) {
            fs::remove_file(path).ok();
        }
    }

    /// Its rollback, unless the `running` process shows another change, such as a new CA or another program.
    pub(super) fn rollback(self, running: Option<&Former>) -> Option<Former> {
        let former = self.former?;
        let Some(running) = running else { return Some(former) };

        let has_settings = running
            .settings()
            .is_some_and(|now| quorate_settings::changed_by_restart(&now, &self.settings).is_empty());
        let is_own = running.process == self.process
            || has_settings
                && running.cas().all(|text| self.cas.contains(text))
                && running.words.first() == former.words.first();
        is_own.then_some(former)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn process(id: i64, program: &str, wals: u8, ca: &str) -> Former {
        let words = [program, &format!("--max-wals={wals}"), "--trusted-ca-file=/ca"].map(str::to_owned);
        let files = [("/ca".to_owned(), ca.to_owned())].into();
        Former { process: (id, 1), words: words.into(), files, ..Former::default() }
    }

    #[test]
    fn rollback_ends_with_another_change() {
        for (running, is_valid) in [
            (None, true),
            (Some(process(1, "/etcd", 5, "old")), true),
            (Some(process(2, "/etcd", 6, "old")), true),
            (Some(process(2, "/etcd", 7, "old")), false),
            (Some(process(2, "/etcd", 6, "new")), false),
            (Some(process(2, "/later/etcd", 6, "old")), false),
        ] {
            let record = Unchecked {
                process: (1, 1),
                former: Some(process(1, "/etcd", 5, "old")),
                settings: process(0, "/etcd", 6, "old").launched(),
                cas: ["old".to_owned()].into(),
                ..Unchecked::default()
            };
            assert_eq!(record.rollback(running.as_ref()).is_some(), is_valid, "{running:?}");
        }
    }
}
