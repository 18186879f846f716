//! Takes etcd's program out of an image that the host has. It needs nothing else of the image.

use crate::modules::etcd_service::pod::with_mounted;
use quorate_host::Runtime;
use quorate_module::Ctx;
use quorate_system::process::{Output, write_program};
use std::fs::{File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// The room that a program needs, in bytes.
pub(super) const LARGEST_PROGRAM: u64 = 64 << 20;
/// Where images have a program that their command names without a path.
const FOLDERS: [&str; 4] = ["/usr/local/bin", "/usr/bin", "/opt/bitnami/etcd/bin", "/bin"];

/// Copies the program into a directory, and opens it.
pub(super) fn program(
    ctx: &Ctx,
    runtime: Runtime,
    image: &str,
    named: &str,
    directory: &Path,
) -> Option<File> {
    let copy = directory.join("etcd");
    let paths: Vec<String> = if named.starts_with('/') {
        vec![named.to_owned()]
    } else {
        FOLDERS.map(|folder| format!("{folder}/{named}")).into()
    };
    let from_mount = |root: &str| {
        paths
            .iter()
            .find_map(|path| write_program(&copy, &mut File::open(format!("{root}{path}")).ok()?).ok())
    };
    let from_engine = |engine: &str| {
        let run = |words: &[&str]| {
            ctx.run(&ctx.command([engine]).args(words.iter().copied())).ok().filter(Output::ok)
        };
        run(&["image", "inspect", "--", image])?;
        // it is never started, and its command does not look like that of a member
        let id = run(&["create", "--network=none", "--entrypoint=none", "--", image])?.stdout_text();
        let copied =
            paths.iter().find_map(|path| run(&["cp", &format!("{}:{path}", id.trim()), copy.to_str()?]));
        run(&["rm", "--volumes", id.trim()]);
        copied.map(drop)
    };
    match runtime {
        // podman has the images of CRI-O
        Runtime::StaticPod => with_mounted(ctx, image, from_mount)
            .or_else(|| ["podman", "docker"].into_iter().find_map(from_engine)),
        engine => from_engine(engine.name()),
    }?;
    // a link of the image would lead to a file of the host
    (!copy.is_symlink()).then_some(())?;
    std::fs::set_permissions(&copy, Permissions::from_mode(0o755)).ok()?;
    File::open(copy).ok()
}
