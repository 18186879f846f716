//! Replaces `/usr/sbin/policy-rc.d` while packages are installed. The exit code of this program decides whether
//! packages may start services.
//!
//! **Invariant:** an existing file is restored when [`PolicyRcD`] is dropped, also if the task fails or is cancelled.

use quorate_module::Failure;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

const FILE: &str = "/usr/sbin/policy-rc.d";

/// Restores the original state when dropped.
pub(super) enum PolicyRcD {
    Untouched,
    New,
    Replaced(PathBuf),
}

impl PolicyRcD {
    /// Replaces the program by one that ends with this exit code; does nothing if there is none.
    pub(super) fn set(code: Option<i64>) -> Result<PolicyRcD, Failure> {
        let Some(code) = code else { return Ok(PolicyRcD::Untouched) };
        let fail =
            |what: &str, error: std::io::Error| Failure::new(format!("Fail to {what} {FILE}: {error}"));
        let exists = fs::symlink_metadata(FILE).is_ok();
        let saved = PathBuf::from(format!("{FILE}.quorate-{}", std::process::id()));
        if exists {
            fs::rename(FILE, &saved).map_err(|error| fail("move", error))?;
        }
        let guard = if exists { PolicyRcD::Replaced(saved) } else { PolicyRcD::New };
        fs::write(FILE, format!("#!/bin/sh\nexit {code}\n")).map_err(|error| fail("create", error))?;
        fs::set_permissions(FILE, fs::Permissions::from_mode(0o755))
            .map_err(|error| fail("make executable", error))?;
        Ok(guard)
    }
}

impl Drop for PolicyRcD {
    fn drop(&mut self) {
        let restored = match self {
            PolicyRcD::Untouched => Ok(()),
            PolicyRcD::New => fs::remove_file(FILE),
            PolicyRcD::Replaced(saved) => fs::rename(saved, FILE),
        };
        // `drop` cannot report an error
        restored.ok();
    }
}
