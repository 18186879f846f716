//! Gives a start the files that its unit would give it: credentials, bound paths, and none of those that it hides.

use super::launch::Launch;
use crate::examiner::settings::twin::Twin;
use rustix::fs::{StatVfsMountFlags, statvfs};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The error names a file that the unit keeps etcd from reading or writing.
pub(super) fn apply(twin: &Twin, launch: &mut Launch) -> Result<(), String> {
    // The configuration file names the others.
    for _ in 0..2 {
        for path in launch.named_files().iter().map(|path| launch.inside(path)).collect::<Vec<_>>() {
            if identity(&twin.view(&path)) != identity(&path) && !launch.files.contains_key(&path) {
                let content = std::fs::read(twin.view(&path))
                    .map_err(|_| format!("its unit does not give it {}", path.display()))?;
                launch.files.insert(path, content);
            }
        }
    }

    let (data, log) = launch.directories();
    let is_created = |path: &Path| twin.directories.iter().any(|directory| path.starts_with(directory));
    launch.gets_directory = is_created(&launch.inside(&data)) && launch.identity.uid == 0;
    launch.created = twin.directories.iter().filter(|path| !path.exists()).cloned().collect();

    for path in [launch.inside(&data), launch.inside(&log)].into_iter().chain(launch.log_files()) {
        let nearest = path.ancestors().find_map(|above| statvfs(twin.view(above)).ok());
        if nearest.is_some_and(|system| system.f_flag.contains(StatVfsMountFlags::RDONLY))
            && !is_created(&path)
        {
            return Err(format!(
                "{} is read-only for its unit: check the mount, ProtectSystem and ReadWritePaths",
                path.display()
            ));
        }
    }
    Ok(())
}

fn identity(path: &Path) -> Option<(u64, u64)> {
    path.metadata().ok().map(|file| (file.dev(), file.ino()))
}
