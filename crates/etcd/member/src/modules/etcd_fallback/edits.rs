//! The rollback of what `quorate set` has written into the files of a member.
//!
//! **Invariant:** unlike an edit of the user, which stays, such an edit is taken back in its file.

use super::WayBack;
use super::former::Former;
use super::unit;
use crate::examiner::settings::StartSettings;
use crate::modules::etcd_service::pod::ManifestFile;
use crate::modules::etcd_service::{self, Change};
use crate::rollback::Rollback;
use quorate_host::Runtime;
use quorate_module::{Failure, Outcome};

impl WayBack<'_> {
    /// Of each file with its settings.
    fn rollbacks(&self) -> Vec<Rollback> {
        if self.runtime == Runtime::StaticPod {
            return vec![Rollback::of_member(self.member.unit)];
        }
        let next = StartSettings::of(self.ctx, &self.member.details, self.name);
        next.sources.iter().map(String::as_str).chain(next.config_file()).map(Rollback::of_member).collect()
    }

    /// The kubelet applies an edit at once, so it is the restart that writes the flags of a static pod.
    pub(super) fn keep_manifest(&self) -> Result<(), Failure> {
        let (manifest, rollback) =
            (ManifestFile(self.member.unit.into()), Rollback::of_member(self.member.unit));
        let Some(text) = manifest.changed_by(self.process) else { return Ok(()) };
        manifest.unpark()?;
        rollback.validate()?;
        rollback.keep(&text)
    }

    pub(super) fn confirm_edits(&self) -> Result<(), Failure> {
        self.rollbacks().iter().try_for_each(Rollback::forget)
    }

    /// Returns the files that have their former text again.
    pub(super) fn put_edits_back(&self) -> Result<Vec<String>, Failure> {
        if self.runtime == Runtime::StaticPod && Rollback::of_member(self.member.unit).exists() {
            // The restart may have failed half-way.
            ManifestFile(self.member.unit.into()).unpark()?;
        }
        let mut files = Vec::new();
        for rollback in self.rollbacks() {
            if rollback.validate()? {
                rollback.put_back()?;
                files.push(rollback.file);
            }
        }
        if !files.is_empty() && self.runtime == Runtime::Systemd {
            unit::reload(self.ctx)?;
        }
        Ok(files)
    }

    /// Starts the member with the `files` that were put back.
    pub(super) fn restart_with(&self, files: &[String], former: Option<&Former>) -> Result<Outcome, Failure> {
        let files = files.join(" and ");
        let mut why = former.map_or_default(|it| it.differences.clone());
        why.extend(why.is_empty().then(|| format!("{files} was changed")));
        why.extend(self.last_complaint().map(|words| format!("its log: {words}")));

        let mut next = format!("The edit of {files} was taken back");
        if self.runtime == Runtime::Systemd {
            // The files also have an edit of the user, which the restart has applied.
            let differs = |former: &&Former| {
                !self.differences(former, &self.as_written(former).0, &[], false).is_empty()
            };
            if let Some(former) = former.filter(differs) {
                unit::install(self.ctx, self.name, former)?;
                next = format!("{}. {next}", unit::advice(self.name));
            }
            unit::restart(self.ctx, self.name)?;
        } else {
            let change = Change { no_block: true, ..Change::default() };
            etcd_service::runtime(self.ctx, self.process, self.member.unit).start(&change, true)?;
        }
        Ok(Outcome::changed().with("why", why.join("; ")).with("next", next))
    }
}
