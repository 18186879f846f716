//! Which releases a minor version such as `3.7` can mean, and what the user has to know about the one that it got.
//!
//! **Invariant:** it means only releases whose checksums are known, whatever the source is. So a mirror cannot slip another one in.

use super::error::ReleaseError;
use jiff::civil::Date;
use quorate_planner::Release;
use quorate_planner::known::KNOWN;
use std::path::Path;

fn is_full(version: &str) -> bool {
    version.split('.').count() == 3 && quorate_planner::clients::release(version).len() == 3
}

/// The newest first. A full version means only itself.
pub(super) fn meanings(version: &str) -> Vec<String> {
    if is_full(version) {
        return vec![version.to_owned()];
    }
    let wanted = Release::parse(version).filter(|it| it.patch.is_none());
    let known = KNOWN.etcd.releases().filter(|it| wanted.is_some_and(|wanted| wanted.covers(*it)));
    known.map(|it| it.to_string()).collect()
}

/// The releases in a folder that is laid out as the release page, the oldest first.
pub(super) fn in_folder(folder: &Path) -> Result<Vec<String>, ReleaseError> {
    let entries = std::fs::read_dir(folder).map_err(ReleaseError::at(folder.display()))?;
    let names =
        entries.flatten().filter_map(|entry| Some(entry.file_name().to_str()?.strip_prefix('v')?.to_owned()));
    let mut there: Vec<String> = names.filter(|version| is_full(version)).collect();
    there.sort_by_key(|version| Release::parse(version));
    Ok(there)
}

/// Why the release that `wanted` has `got` may not be the newest. The source is known to have those in `there`.
pub(super) fn warnings(wanted: &str, got: &str, there: &[String], today: Date) -> Vec<String> {
    let Some(line) = Release::parse(wanted).filter(|it| it.patch.is_none()) else { return Vec::new() };
    let Some(newest) = line.newest() else { return Vec::new() };
    let lacks = (newest.to_string() != got).then(|| {
        format!("etcd {wanted} is {got} here, since etcd_release_url lacks {newest}. Add that, and run `quorate upgrade {wanted}`")
    });
    let unknown =
        there.iter().filter_map(|it| Release::parse(it)).rfind(|it| line.covers(*it) && *it > newest);
    let unknown = unknown.map(|later| {
        format!("etcd {wanted} is {got}, since this Quorate does not know {later}. To install that, give its full number")
    });
    let stale =
        KNOWN.staleness(today).map(|why| format!("{why}. Update Quorate, or give etcd's full version"));
    [lacks, unknown, stale].into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::ToSpan as _;

    #[test]
    fn user_learns_why_a_minor_version_may_not_be_the_newest() {
        let (newest, later) = (meanings("3.7").remove(0), ["3.7.99".to_owned(), "3.8.0".to_owned()]);
        let (today, late) = (KNOWN.checked, KNOWN.checked + 91.days());
        assert_eq!(warnings("3.7", &newest, &later[1..], today), [""; 0]);
        assert_eq!(warnings("3.7.1", "3.7.1", &later, late), [""; 0]);

        for (said, expected) in [
            (warnings("3.7", "3.7.1", &[], today), format!("lacks {newest}")),
            (warnings("3.7", &newest, &later, today), "does not know 3.7.99".to_owned()),
            (warnings("3.7", &newest, &[], late), "91 days ago".to_owned()),
        ] {
            assert!(said.len() == 1 && said[0].contains(&expected), "{said:?}");
        }
    }
}
