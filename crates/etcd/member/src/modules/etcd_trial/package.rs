//! Takes etcd's program out of a package that is not installed.

use quorate_module::Ctx;
use std::fs::File;
use std::path::Path;
use std::time::Duration;

/// Each of `packages` is a file of the host, or a name in its repositories.
pub(super) fn program(ctx: &Ctx, packages: &[String], directory: &Path) -> Option<File> {
    let folder = directory.to_str()?;
    let run = |words: &[&str], package: &str| {
        let command = ctx.command(words.iter().copied()).args([package]).directory(folder);
        ctx.run(&command.timeout(Duration::from_mins(10))).ok()
    };
    let (download, unpack) = match ctx.which("dnf") {
        Some(_) => (["dnf", "download"], r#"rpm2archive - <"$0" | tar -xz ./usr/bin/etcd"#),
        None => (["apt-get", "download"], r#"dpkg-deb --fsys-tarfile "$0" | tar -x ./usr/bin/etcd"#),
    };

    let (mut files, names): (Vec<String>, Vec<String>) =
        packages.iter().cloned().partition(|package| package.starts_with('/'));
    for name in &names {
        run(&download, name);
    }
    files.extend(directory.read_dir().ok()?.flatten().map(|entry| entry.path().display().to_string()));

    let program = directory.join("usr/bin/etcd");
    files.iter().find(|file| run(&["sh", "-c", unpack], file).is_some_and(|output| output.ok()))?;
    // a link would lead to a file of the host
    File::open(&program).ok().filter(|_| !program.is_symlink())
}
