//! The rollback of a file that Quorate changes, for members and clients alike.
//!
//! Until a change has passed its check, `FILE.former` has the last version that was verified, and `FILE.tried` the one that
//! the change has written. Both outlast a killed run and a reboot.
//!
//! **Invariant:** a rollback belongs to one change. Once something else has written the file, it is not valid.
//!
//! Not here: the checks, and the restart after a rollback (`etcd_fallback` for members, the controller for clients).

use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes, io_failure};
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::Value;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

/// The kept versions of one file.
pub(crate) struct Rollback {
    pub(crate) file: String,
    former: String,
    tried: String,
}

pub(crate) fn with_mode(mode: &str) -> WantedAttributes {
    WantedAttributes { mode: Some(mode.into()), ..WantedAttributes::default() }
}

/// `None` if the file does not exist.
pub(crate) fn read(path: &str) -> Result<Option<String>, Failure> {
    match files::read_text(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        text => text.map(Some).map_err(|error| io_failure("could not read", path, &error)),
    }
}

fn remove(path: &str) -> Result<(), Failure> {
    files::remove_tree(Path::new(path)).map_err(|error| io_failure("could not delete", path, &error))
}

impl Rollback {
    pub(crate) fn of_client(path: &str) -> Self {
        Self::with_prefix(files::real_path(path), "")
    }

    /// The names begin with a dot. Otherwise the kubelet, or a pattern in `EnvironmentFile`, would read these files, too.
    pub(crate) fn of_member(path: &str) -> Self {
        Self::of_entry(&files::real_path(path))
    }

    /// The same for a change that replaces a link, and not its target.
    pub(crate) fn of_entry(path: &str) -> Self {
        Self::with_prefix(path.to_owned(), ".")
    }

    fn with_prefix(file: String, prefix: &str) -> Self {
        let (folder, name) = file.rsplit_once('/').unwrap_or((".", &file));
        let [former, tried] = ["former", "tried"].map(|suffix| format!("{folder}/{prefix}{name}.{suffix}"));
        Self { file, former, tried }
    }

    /// Keeps the present version, unless an earlier one is kept, for a change that is about to write `text`.
    pub(crate) fn keep(&self, text: &str) -> Result<(), Failure> {
        files::write_text(&self.tried, text, &with_mode("0600"))?;
        match fs::hard_link(&self.file, &self.former) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => {
                Err(io_failure("could not write", &self.former, &error))
            }
            _ => Ok(()),
        }
    }

    /// Writes the file, with its rollback. A full disk fails before the kept versions change.
    pub(crate) fn replace(&self, text: &str, wanted: &WantedAttributes) -> Result<(), Failure> {
        let mut next = files::Replacement::of(&self.file, wanted)?;
        std::io::Write::write_all(next.file(), &quorate_value::raw::encode(text))
            .map_err(|error| io_failure("could not write", &self.file, &error))?;
        self.keep(text)?;
        next.commit()
    }

    pub(crate) fn exists(&self) -> bool {
        Path::new(&self.former).exists()
    }

    /// Whether the file is as a change has left it that has not passed its check. Otherwise, what is kept is dropped.
    pub(crate) fn validate(&self) -> Result<bool, Failure> {
        let is_valid = self.exists() && read(&self.tried)? == read(&self.file)?;
        if !is_valid {
            self.forget()?;
        }
        Ok(is_valid)
    }

    /// The file keeps its former time, so a program that has not restarted since need not.
    pub(crate) fn put_back(&self) -> Result<(), Failure> {
        fs::rename(&self.former, &self.file)
            .map_err(|error| io_failure("could not put back", &self.file, &error))?;
        self.forget()
    }

    pub(crate) fn forget(&self) -> Result<(), Failure> {
        [&self.former, &self.tried]
            .into_iter()
            .filter(|path| Path::new(path).exists())
            .try_for_each(|it| remove(it))
    }
}

/// What runs for a job with the name [`quorate_host::ROLLBACK`]: the controller changes the files of clients with it.
pub(crate) struct ClientFiles;

static SPEC: Spec = Spec::new("rollback", "").params(&[
    Param::str("state").required().choices(&["read", "replaced", "put_back", "dropped"]),
    Param::list("paths", quorate_module::spec::ParamType::Str).required(),
    Param::str("text"),
    Param::bool("is_secret").default_bool(false),
]);

impl Module for ClientFiles {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let mut outcome = Outcome::ok();
        for rollback in args.strings("paths").iter().map(|path| Rollback::of_client(path)) {
            match args.text("state") {
                "read" => {
                    let Rollback { file, former, tried } = &rollback;
                    for (name, path) in [("present", file), ("former", former), ("tried", tried)] {
                        outcome = outcome.with(name, read(path)?.map_or_default(Value::from));
                    }
                }
                "replaced" => {
                    create_for_postgres(&rollback.file)?;
                    let wanted = args.bool("is_secret").then(|| with_mode("0600"));
                    rollback.replace(args.text("text"), &wanted.unwrap_or_default())?;
                }
                "put_back" => rollback.put_back()?,
                _ => rollback.forget()?,
            }
        }
        Ok(outcome)
    }
}

/// The rollback of a new file is an empty one.
fn create_for_postgres(path: &str) -> Result<(), Failure> {
    let Some(folder) = Path::new(path).parent().filter(|_| !Path::new(path).exists()) else { return Ok(()) };
    if !folder.exists() {
        fs::create_dir_all(folder)
            .and_then(|()| fs::set_permissions(folder, std::os::unix::fs::PermissionsExt::from_mode(0o755)))
            .map_err(|error| io_failure("could not write", path, &error))?;
    }
    files::write(path, b"", &WantedAttributes { group: Some("postgres".into()), ..with_mode("0640") })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edited(folder: &Path, texts: &[&str]) -> Rollback {
        let path = folder.join("etcd.env");
        fs::write(&path, b"verified \xe9").unwrap();
        let rollback = Rollback::of_member(path.to_str().unwrap());
        for text in texts {
            rollback.replace(text, &WantedAttributes::default()).unwrap();
        }
        rollback
    }

    fn names(folder: &Path) -> Vec<String> {
        let names = fs::read_dir(folder).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
        names.collect::<std::collections::BTreeSet<_>>().into_iter().collect()
    }

    #[test]
    fn second_unchecked_edit_keeps_the_verified_version() {
        let folder = tempfile::tempdir().unwrap();
        let rollback = edited(folder.path(), &["first", "second"]);
        assert_eq!(names(folder.path()), [".etcd.env.former", ".etcd.env.tried", "etcd.env"]);

        assert!(rollback.validate().unwrap());
        rollback.put_back().unwrap();
        assert_eq!(fs::read(&rollback.file).unwrap(), b"verified \xe9");
        assert_eq!(names(folder.path()), ["etcd.env"]);
    }

    #[test]
    fn edit_of_the_owner_ends_the_rollback() {
        let folder = tempfile::tempdir().unwrap();
        let rollback = edited(folder.path(), &["first"]);
        fs::write(&rollback.file, "by hand").unwrap();

        assert!(!rollback.validate().unwrap());
        assert_eq!(names(folder.path()), ["etcd.env"]);
    }
}
