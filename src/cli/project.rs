//! The folder of a project, and which playbook a name means there: the project's own, or else the program's.
//!
//! Not here: the files in the program (`vars::shipped`).

pub(crate) mod copy;

use super::error::CommandError;
use quorate_playbook::diag::Diag;
use quorate_system::shlex::quote;
use quorate_vars::shipped;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

const COLLECTION: &str = "quorate.etcd.";

/// The top folder of a project has one of these.
const LANDMARKS: [&str; 5] = ["ansible.cfg", ".git", "inventories", "playbooks", "templates"];

/// The folder of the project with these inventories: that of the first one, or up to two above it, as for
/// `inventories/prod/hosts.yml`. Without an inventory file, it is the working directory.
pub(crate) fn folder(inventories: &[String]) -> PathBuf {
    let Some(first) = inventories.iter().map(Path::new).find(|source| source.exists()) else {
        return quorate_playbook::whole_folder(Path::new(""));
    };
    let first = quorate_playbook::without_detours(quorate_playbook::whole_folder(first));
    let own = first.parent().filter(|_| !first.is_dir()).unwrap_or(&first);
    let is_private = |folder: &&Path| folder.metadata().is_ok_and(|about| about.mode() & 0o002 == 0);
    let is_top = |folder: &&Path| LANDMARKS.iter().any(|name| folder.join(name).exists());
    own.ancestors().take(3).take_while(is_private).find(is_top).unwrap_or(own).to_path_buf()
}

/// The folder of the project with the playbooks in `dir`. The `ansible.cfg` beside copied playbooks marks no project.
pub(crate) fn folder_of_playbooks(dir: &Path) -> PathBuf {
    let found = folder(&[quorate_playbook::whole_folder(dir).display().to_string()]);
    match found.parent() {
        Some(above) if found.ends_with("playbooks") && copy::is_in(above) => above.to_owned(),
        _ => found,
    }
}

/// Fails if the project of these inventories has a copy of the roles, or that of the working directory has.
pub(crate) fn refuse_copy(inventories: &[String]) -> Result<(), Diag> {
    if crate::cli::etcd::hosted::has_written(inventories) {
        return Ok(());
    }
    copy::refuse(&folder(inventories))?;
    copy::refuse(&quorate_playbook::whole_folder(Path::new("")))
}

/// Whether a folder has the usual place of an environment, such as `inventories/prod`.
pub(crate) fn is_environment(folder: &Path) -> bool {
    let names = ["inventories", "inventory", "environments"];
    folder.parent().is_some_and(|parent| names.iter().any(|name| parent.ends_with(name)))
}

/// Warns if the inventory is one file of an environment that has its hosts in one file, and its cluster in another.
pub(crate) fn warn_of_half_an_environment(inventories: &[impl AsRef<Path>]) {
    let [file] = inventories else { return };
    let Ok(file) = std::path::absolute(file) else { return };
    let Some(folder) = file.parent().filter(|folder| file.is_file() && is_environment(folder)) else {
        return;
    };
    let has = |name: &str| folder.join(name).is_file();
    if has("inventory.yml") && ["hosts", "hosts.ini", "hosts.yml", "hosts.yaml"].into_iter().any(has) {
        quorate_report::display::warning(&format!(
            "only {} is read, and not the inventory file beside it. To read both, pass the folder: -i {}",
            file.file_name().unwrap_or_default().display(),
            quote(&folder.to_string_lossy())
        ));
    }
}

/// The path of a playbook in `playbooks/`, or else in the working directory.
fn own_playbook(name: &str) -> Option<PathBuf> {
    [Path::new("playbooks").join(name), PathBuf::from(name)].into_iter().find(|path| path.is_file())
}

/// Whether a playbook of the project imports the program's one of the same name, as those of `quorate init` do.
pub(super) fn imports_namesake(playbook: &Path) -> bool {
    let name = full_name(&playbook.file_name().unwrap_or_default().to_string_lossy());
    let is_import = |line: &str| line.contains("import_playbook") && line.contains(&name);
    std::fs::read_to_string(playbook).is_ok_and(|text| text.lines().any(is_import))
}

/// The name by which `import_playbook` finds one of the program's playbooks, in the form that collections have.
pub(crate) fn full_name(file: &str) -> String {
    format!("{COLLECTION}{}", file.trim_end_matches(".yml").replace('-', "_"))
}

/// The playbook that a playbook in `dir` imports by such a name.
pub(super) fn imported_playbook(name: &str, dir: &Path) -> Result<Option<PathBuf>, Diag> {
    if !name.starts_with(COLLECTION) || dir.join(name).exists() {
        return Ok(None);
    }
    let Some(file) = shipped::playbooks().find(|file| full_name(file) == name) else {
        let unknown = Diag::error("E0101", format!("Quorate has no playbook `{name}`"));
        return Err(unknown.did_you_mean(name, shipped::playbooks().map(full_name)));
    };

    copy::refuse(&folder_of_playbooks(dir))?;
    shipped::folder()
        .map(|folder| Some(folder.join(file)))
        .map_err(|error| Diag::error("E0101", cannot_unpack(&error)))
}

/// The unpacked playbooks of the program.
pub(super) fn shipped_folder() -> Result<&'static Path, CommandError> {
    shipped::folder().map_err(|error| CommandError::start(cannot_unpack(&error)))
}

fn cannot_unpack(error: &std::io::Error) -> String {
    format!(
        "cannot unpack Quorate's playbooks in {error}. Set XDG_CACHE_HOME to a folder that you can write to"
    )
}

/// The playbook of the program that a path means. That is `NAME` or `playbooks/NAME` if it does not exist, and the file
/// in the program's sources. Timers name the playbook of an operation by its absolute path in the project.
pub(super) fn shipped_playbook(path: &Path) -> Result<Option<PathBuf>, CommandError> {
    let Some(name) = shipped::playbooks().find(|name| path.ends_with(name)) else { return Ok(None) };
    let parent = path.strip_prefix(".").unwrap_or(path).parent().unwrap_or(Path::new(""));

    let is_meant = if path.exists() {
        let folder = quorate_playbook::without_detours(quorate_playbook::whole_folder(parent));
        folder.ends_with("playbooks") && folder.parent().is_some_and(copy::has_sources)
    } else {
        let is_in_project = parent.as_os_str().is_empty()
            || parent == Path::new("playbooks")
            || (parent.is_absolute() && name.starts_with("etcd-"));
        let is_mistyped = path.is_relative()
            && own_playbook(name).is_some_and(|own| !imports_namesake(&own))
            && !copy::is_in(Path::new("."))
            && !copy::has_sources(Path::new("."));
        is_in_project && !is_mistyped && !path.with_extension("yaml").exists()
    };
    is_meant.then(|| Ok(shipped_folder()?.join(name))).transpose()
}

/// The playbook of an operation, as an argument of `quorate play`.
pub(crate) fn operation_playbook(name: &str, inventories: &[String]) -> Result<PathBuf, CommandError> {
    if crate::cli::etcd::hosted::has_written(inventories) {
        return Ok(shipped_folder()?.join(name));
    }
    match own_playbook(name) {
        Some(own) if quorate_inventory::is_for_quorate(&own) => Ok(own),
        // a repository for Ansible may have an etcd-restore.yml that asks nothing
        Some(_) => Ok(shipped_folder()?.join(name)),
        None => Ok(Path::new("playbooks").join(name)),
    }
}

/// Fails if a playbook of the program must not run for the project in this folder.
pub(super) fn allow_shipped(project: &Path, playbook: &Path) -> Result<(), CommandError> {
    let mut timed =
        ["etcd-backup.yml", "etcd-defrag.yml", "etcd-cert.yml"].iter().map(|name| project.join(name));
    match timed.find(|own| playbook.ends_with("etcd-timer.yml") && own.exists() && !imports_namesake(own)) {
        Some(own) => Err(CommandError::start(format!(
            "the timer would run your {} in place of Quorate's playbook of that name; nothing was run. Rename the file",
            own.display()
        ))),
        None => Ok(()),
    }
}
