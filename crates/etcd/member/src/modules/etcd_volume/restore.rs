//! Creates a data directory from a snapshot.
//!
//! **Invariant:** data with a mark is complete and on the disk, and is that of the snapshot and the token in the mark.

use super::files::{create, entries, flush, remove};
use super::places::{MARK, Places};
use super::tool::Tool;
use crate::examiner::shared::unit_properties;
use quorate_module::args::Args;
use quorate_module::{Ctx, Failure, Outcome};
use quorate_system::users;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt as _, lchown};
use std::path::{Path, PathBuf};

/// By so many revisions, `auto` raises all.
const BUMP: &str = "1000000000";

/// Returns whether the data was not there yet.
pub(super) fn on_host(args: &Args, ctx: &Ctx, only_checks: bool) -> Result<bool, Failure> {
    let (data, snapshot) = (Path::new(args.text("data")), args.text("snapshot"));
    let found = quorate_backups::file::hash_of(Path::new(snapshot)).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => Failure::new(format!("{snapshot} does not exist")),
        _ => Failure::new(format!("cannot read {snapshot}: {error}")),
    })?;
    if let Some(sum) = args.nonempty("sha256").filter(|sum| *sum != found) {
        return Err(Failure::new(format!("{snapshot} has the SHA-256 {found}, not {sum}")));
    }

    let text = format!("{found} {}\n", args.text("token"));
    if data.join("member").is_dir() && fs::read_to_string(data.join(MARK)).is_ok_and(|mark| mark == text) {
        return Ok(false);
    }

    let is_active = |unit: &&str| {
        unit_properties(ctx, unit, &["ActiveState"]).is_some_and(|state| state.trim().ends_with("=active"))
    };
    if let Some(unit) = args.nonempty("unit").filter(is_active) {
        return Err(Failure::new(format!("{unit} is running: stop it first")));
    }
    if !entries(data).map_err(failed(data))?.is_empty() {
        return Err(Failure::new(format!("{} is not empty: move it aside first", data.display())));
    }

    Tool::with(ctx, args.text("runtime"), args.text("image"), |tool| {
        let mut options = args.strings("options");
        options.push(format!("--initial-cluster-token={}", args.text("token")));
        options.extend(raising(tool, args.text("bump"))?);
        if only_checks {
            return Ok(true);
        }

        let new = PathBuf::from(format!("{}.restoring", args.text("data").trim_end_matches('/')));
        let above = data.parent().unwrap_or(data);
        remove(&new).and_then(|()| fs::create_dir_all(above)).map_err(failed(data))?;
        tool.restore(snapshot, &new, &options)?;

        let finish = || {
            File::create(new.join(MARK))?;
            give_all(&new, owner(args.text("owner"))?)?;
            fs::set_permissions(&new, Permissions::from_mode(0o700))?;
            mark(&new, &text)?;
            fs::rename(&new, data)?;
            flush(above)
        };
        finish().map(|()| true).map_err(failed(data))
    })
}

/// The same with the tool of a pod's own image. A second call marks the data, once its log has been adapted.
pub(super) fn in_stand_in(places: &Places, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
    let (new, snapshot) = (places.beside(MARK), args.text("snapshot"));
    if let Some(text) = args.nonempty("mark") {
        return mark(&new, text).map(|()| Outcome::changed()).map_err(failed(&new));
    }

    remove(&new).and_then(|()| create(new.parent().unwrap_or(&new))).map_err(failed(&new))?;
    let restored = Tool::with(ctx, "", "", |tool| tool.restore(snapshot, &new, &args.strings("options")));
    fs::remove_file(snapshot).ok();
    restored.map(|()| Outcome::changed().with("data", new.display().to_string()))
}

fn failed(data: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| Failure::new(format!("cannot create {}: {error}", data.display()))
}

fn mark(data: &Path, text: &str) -> io::Result<()> {
    fs::write(data.join(MARK), text)?;
    Ok(rustix::fs::syncfs(File::open(data)?)?)
}

/// The options that raise all revisions.
fn raising(tool: &Tool<'_>, bump: &str) -> Result<Vec<String>, Failure> {
    let by = |number: &str| Ok(vec![format!("--bump-revision={number}"), "--mark-compacted".to_owned()]);
    match (bump, tool.has_option("--bump-revision")) {
        ("" | "0", _) | ("auto", false) => Ok(Vec::new()),
        ("auto", true) => by(BUMP),
        (number, true) => by(number),
        (_, false) => Err(Failure::new(format!(
            "{} cannot raise revisions by a number: this needs etcdutl 3.5.10 or later",
            tool.name
        ))),
    }
}

/// `USER:GROUP`, or one name or number for both. An empty group is that of the user.
fn owner(text: &str) -> io::Result<(u32, u32)> {
    let (user, group) = text.split_once(':').unwrap_or((text, text));
    let uid = user.parse().ok().or_else(|| Some(users::by_name(user)?.uid));
    let gid = match group {
        "" => uid.and_then(users::by_uid).map(|user| user.gid),
        _ => group.parse().ok().or_else(|| Some(users::group_by_name(group)?.gid)),
    };
    uid.zip(gid).ok_or_else(|| io::Error::other(format!("the host has no user and group {text}")))
}

/// A directory comes after what is in it, so that its new owner cannot put a link in the way.
fn give_all(path: &Path, (uid, gid): (u32, u32)) -> io::Result<()> {
    if path.symlink_metadata()?.is_dir() {
        entries(path)?.iter().try_for_each(|entry| give_all(entry, (uid, gid)))?;
    }
    lchown(path, Some(uid), Some(gid))
}
