//! The folders in which Quorate keeps keys, passwords and snapshots beside an inventory. They are not inventory sources,
//! and git must not take them.
//!
//! **Invariant:** the rules of an existing `.gitignore` stay.

use std::io::{self, Write as _};
use std::path::Path;

/// The line before the rules in a `.gitignore`.
const MARK: &str = "# Quorate keeps private keys, passwords or snapshots here.";

/// The folder beside an inventory with what was last seen of its clusters.
pub const IDENTITY_FOLDER: &str = "files/identity";

/// The default places in the folder `files` beside an inventory, as rules of git.
const USUAL: [&str; 4] = ["/pki/", "/secrets/", "/backup/", "/migrate-*"];

fn is_usual(name: &str) -> bool {
    USUAL.iter().any(|rule| rule.trim_matches('/') == name) || name.starts_with("migrate-")
}

fn rules_in(folder: &Path) -> String {
    String::from_utf8_lossy(&std::fs::read(folder.join(".gitignore")).unwrap_or_default()).into_owned()
}

/// Whether an entry of an inventory folder has nothing but private files.
pub(crate) fn is_private(folder: &Path, name: &str) -> bool {
    let path = folder.join(name);
    let has_only_private = |entries: std::fs::ReadDir| {
        let mut names = entries.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned());
        names.all(|name| name.starts_with('.') || is_private(&path, &name))
    };
    (folder.ends_with("files") && (is_usual(name) || name == "keys.vault"))
        || (name == "files" && path.read_dir().is_ok_and(has_only_private))
        || rules_in(&path).contains(&format!("{MARK}\n*\n"))
}

/// Makes git ignore a private folder of the inventory in `project`. A folder that is neither in the project nor in a
/// repository is left alone.
pub fn keep_out_of_git(project: &Path, private: &Path) -> io::Result<()> {
    let (Ok(project), Ok(private)) = (project.canonicalize(), private.canonicalize()) else { return Ok(()) };
    let files = project.join("files");
    let top = private.strip_prefix(&files).ok().and_then(|rest| rest.iter().next()?.to_str());
    if top.is_some_and(is_usual) {
        let above = rules_in(&project);
        let is_missing = |rule: &&str| !above.lines().any(|line| line.strip_prefix("/files") == Some(rule));
        return add_rules(&files, USUAL.into_iter().filter(is_missing));
    }
    if !private.is_dir() || !private.ancestors().any(|it| it == project || it.join(".git").exists()) {
        return Ok(());
    }
    if files.starts_with(&private) {
        return Err(io::Error::other("it has other files of the project, too"));
    }
    add_rules(&private, ["*"].into_iter())
}

fn add_rules<'a>(folder: &Path, rules: impl Iterator<Item = &'a str>) -> io::Result<()> {
    // several hosts may run the same task
    static WRITING: std::sync::Mutex<()> = std::sync::Mutex::new(());
    let _writing = WRITING.lock();
    let old = rules_in(folder);
    let new: Vec<&str> = rules.filter(|rule| !old.lines().any(|line| line == *rule)).collect();
    if new.is_empty() {
        return Ok(());
    }
    let gap = if old.is_empty() { "" } else { "\n" };
    let mut file = std::fs::File::options().append(true).create(true).open(folder.join(".gitignore"))?;
    file.write_all(format!("{gap}{MARK}\n{}\n", new.join("\n")).as_bytes())
}
