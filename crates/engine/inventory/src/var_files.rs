//! `group_vars/` and `host_vars/`: finds the files of a group or host, and reads them.
//!
//! In: directories of inventory sources and of the playbook. Out: variables per group or host. A file is read when it is
//! needed for the first time. A play may write the files of hosts that only later plays use, so what was read can
//! [expire](VarFiles::expire), unless it is [kept](VarFiles::keep).
//!
//! **Invariant:** a file of a host or group that is not requested is never opened: an encrypted file without its
//! password does not fail a run that does not need it.

use crate::error::{InventoryError, InventoryWarning};
use crate::options::{Decrypt, InventoryOptions};
use crate::skipped::Skipped;
use crate::vars::{HashBehaviour, Vars};
use quorate_value::{FileId, Value};
use quorate_yaml::Document;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{DefaultHasher, Hasher as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

const VAULT_HEADER: &[u8] = b"$ANSIBLE_VAULT";

/// Whether a directory is for groups or for hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum VarsDirectory {
    Group,
    Host,
}

impl VarsDirectory {
    fn directory(self) -> &'static str {
        match self {
            VarsDirectory::Group => "group_vars",
            VarsDirectory::Host => "host_vars",
        }
    }
}

/// Variables of one file.
#[derive(Debug)]
pub(crate) struct FileVars {
    pub(crate) path: PathBuf,
    pub(crate) vars: Vars,
}

impl FileVars {
    /// Whether SOPS has encrypted the values of the file.
    pub(crate) fn is_sops(&self) -> bool {
        fn is_encrypted(value: &Value) -> bool {
            match value {
                Value::Str(text) => text.starts_with("ENC["),
                Value::List(items) => items.iter().any(is_encrypted),
                Value::Dict(entries) => entries.values().any(is_encrypted),
                _ => false,
            }
        }
        let vars = self.vars.values();
        vars.get("sops").is_some_and(|about| about.get("version").is_some())
            && vars.values().any(is_encrypted)
    }
}

type Read = Result<Arc<FileVars>, Arc<InventoryError>>;
type Files = Result<Arc<[Arc<FileVars>]>, Arc<InventoryError>>;

/// A file that was read.
struct Parsed {
    /// The hash of its bytes. If they are the same when it is read again, it is not decrypted and parsed again.
    hash: Option<u64>,
    expired: bool,
    vars: Read,
}

/// The names in a directory, and whether each is a directory.
type Listing = Arc<BTreeMap<String, bool>>;

/// All `group_vars/` and `host_vars/` of an inventory.
pub(crate) struct VarFiles {
    extensions: Vec<String>,
    behaviour: HashBehaviour,
    decrypt: Option<Arc<dyn Decrypt>>,
    listings: RwLock<HashMap<PathBuf, Listing>>,
    read: RwLock<HashMap<PathBuf, Parsed>>,
    /// Variables that no longer change with their files: by directory, then by group or host.
    kept: HashMap<PathBuf, HashMap<Arc<str>, Files>>,
    /// Directories that did not exist when a play began. As in ansible-core, they are ignored from then on.
    absent: HashSet<PathBuf>,
    warnings: Mutex<Vec<InventoryWarning>>,
    skipped: Mutex<Vec<Skipped>>,
}

impl std::fmt::Debug for VarFiles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("VarFiles").finish_non_exhaustive()
    }
}

impl VarFiles {
    pub(crate) fn new(options: &InventoryOptions) -> Self {
        VarFiles {
            extensions: options.vars_extensions.clone(),
            behaviour: options.hash_behaviour,
            decrypt: options.decrypt.clone(),
            listings: RwLock::default(),
            read: RwLock::default(),
            kept: HashMap::new(),
            absent: HashSet::new(),
            warnings: Mutex::default(),
            skipped: Mutex::default(),
        }
    }

    /// The variables for a group or host from the files below `base`, in the order in which they are merged.
    pub(crate) fn of(&self, base: &Path, kind: VarsDirectory, name: &str) -> Files {
        let directory = base.join(kind.directory());
        if let Some(files) = self.kept.get(&directory).and_then(|kept| kept.get(name)) {
            return files.clone();
        }
        let listing = self.listing(&directory, Some(kind));
        // A host name can be text from another host, so it must not lead to files in other directories.
        if listing.is_empty() || name.starts_with('/') || name.split('/').any(|part| part == "..") {
            return Ok(Arc::from([]));
        }
        let mut files = Vec::new();
        let candidates = std::iter::once("").chain(self.extensions.iter().map(String::as_str));
        let mut used: Option<String> = None;
        for extension in candidates {
            let file = format!("{name}{extension}");
            let path = directory.join(&file);
            let is_directory = match listing.get(&file) {
                Some(is_directory) => *is_directory,
                // A name with a slash can refer to a file in a subdirectory.
                None if name.contains('/') && path.exists() => path.is_dir(),
                None => continue,
            };
            if let Some(used) = &used {
                let what = format!("`{file}` is skipped, since `{used}` is beside it");
                self.skip(&what, || Skipped::file(&path, &what));
            } else if is_directory {
                self.collect_files(&path, &mut files, 0);
            } else {
                files.push(path);
            }
            used.get_or_insert(file);
        }
        // Some editors add this ending unseen, and the file may have been meant to protect a cluster.
        for file in self.extensions.iter().map(|extension| format!("{name}{extension}.txt")) {
            if used.is_none() && listing.contains_key(&file) {
                let what = format!("`{file}` is skipped, since its name ends in `.txt`");
                self.skip(&what, || Skipped::file(&directory.join(&file), &what));
            }
        }
        // Only a plug-in reads `NAME.sops.yml`. It is listed, so that the caller notices if none does.
        let prefix = format!("{name}.sops.");
        let for_plugin = listing.range(prefix.clone()..).take_while(|(file, _)| file.starts_with(&prefix));
        let for_plugin =
            for_plugin.filter(|(file, _)| matches!(&file[prefix.len()..], "yml" | "yaml" | "json"));
        let for_plugin = for_plugin.filter_map(|(file, _)| self.file(&directory.join(file)).ok());
        let for_plugin = for_plugin.filter(|file| file.is_sops()).map(Ok);
        files.into_iter().map(|path| self.file(&path)).chain(for_plugin).collect()
    }

    /// Keeps the present variables of these groups or hosts. Returns whether there are some that were not kept before.
    pub(crate) fn keep(&mut self, base: &Path, kind: VarsDirectory, names: &[Arc<str>]) -> bool {
        let directory = base.join(kind.directory());
        if self.absent.contains(&directory) {
            return false;
        }
        if self.listing(&directory, Some(kind)).is_empty() && !directory.is_dir() {
            self.absent.insert(directory);
            return false;
        }
        let mut kept = self.kept.remove(&directory).unwrap_or_default();
        let before = kept.len();
        for name in names {
            kept.entry(name.clone()).or_insert_with(|| self.of(base, kind, name));
        }
        let has_grown = kept.len() > before;
        self.kept.insert(directory, kept);
        has_grown
    }

    /// A test of whether the variables of a group or host from the files below `base` may still change.
    pub(crate) fn may_change(&self, base: &Path, kind: VarsDirectory) -> impl Fn(&str) -> bool + use<'_> {
        let directory = base.join(kind.directory());
        let (is_absent, kept) = (self.absent.contains(&directory), self.kept.get(&directory));
        move |name| !is_absent && kept.is_none_or(|kept| !kept.contains_key(name))
    }

    /// Makes the next request for variables that are not kept read the directories and files again.
    pub(crate) fn expire(&mut self) {
        let listings = self.listings.get_mut().unwrap_or_else(PoisonError::into_inner);
        listings.retain(|directory, _| self.absent.contains(directory));
        for parsed in self.read.get_mut().unwrap_or_else(PoisonError::into_inner).values_mut() {
            parsed.expired = true;
        }
    }

    /// Warnings since the last call.
    pub(crate) fn take_warnings(&self) -> Vec<InventoryWarning> {
        std::mem::take(&mut *self.warnings.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// What has no effect in the files that were read so far.
    pub(crate) fn skipped(&self) -> Vec<Skipped> {
        self.skipped.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Files are read again and again, and each part is listed once.
    fn skip(&self, what: &str, part: impl FnOnce() -> Skipped) {
        let mut all = self.skipped.lock().unwrap_or_else(PoisonError::into_inner);
        if all.iter().all(|known| known.what != what) {
            all.push(part());
        }
    }

    fn warn(&self, warning: InventoryWarning) {
        if let Some(part) = Skipped::of_warning(&warning) {
            self.skip(&part.what.clone(), || part);
        }
        self.warnings.lock().unwrap_or_else(PoisonError::into_inner).push(warning);
    }

    fn listing(&self, directory: &Path, kind: Option<VarsDirectory>) -> Listing {
        if let Some(known) = self.listings.read().unwrap_or_else(PoisonError::into_inner).get(directory) {
            return known.clone();
        }
        let mut found = BTreeMap::new();
        if let Ok(entries) = std::fs::read_dir(directory) {
            for entry in entries.flatten() {
                if let Ok(name) = entry.file_name().into_string() {
                    // `is_dir` of the path follows symbolic links; the entry's file type does not.
                    let is_directory = match entry.file_type() {
                        Ok(kind) if !kind.is_symlink() => kind.is_dir(),
                        _ => entry.path().is_dir(),
                    };
                    found.insert(name, is_directory);
                }
            }
        } else if let Some(kind) = kind
            && directory.exists()
            && !directory.is_dir()
        {
            self.warn(InventoryWarning::NotADirectory {
                name: kind.directory(),
                path: directory.to_path_buf(),
            });
        }
        let found = Arc::new(found);
        let mut listings = self.listings.write().unwrap_or_else(PoisonError::into_inner);
        listings.entry(directory.to_path_buf()).or_insert(found).clone()
    }

    /// Collects all variable files below a directory, sorted by name. The files of a subdirectory are at its position.
    fn collect_files(&self, directory: &Path, files: &mut Vec<PathBuf>, depth: u32) {
        // A symbolic link to a parent directory would cause endless recursion.
        if depth > 40 {
            return;
        }
        for (name, is_directory) in self.listing(directory, None).iter() {
            if name.starts_with('.') || name.ends_with('~') {
                continue;
            }
            let extension = name.rfind('.').filter(|at| *at > 0).map(|at| &name[at..]);
            match (is_directory, extension) {
                (true, None) => self.collect_files(&directory.join(name), files, depth + 1),
                (true, Some(_)) => {}
                (false, Some(extension)) if !self.extensions.iter().any(|known| known == extension) => {}
                (false, _) => files.push(directory.join(name)),
            }
        }
    }

    fn file(&self, path: &Path) -> Read {
        let earlier = match self.read.read().unwrap_or_else(PoisonError::into_inner).get(path) {
            Some(known) if !known.expired => return known.vars.clone(),
            known => known.and_then(|known| Some((known.hash?, known.vars.clone()))),
        };
        let bytes = quorate_value::read(path)
            .map_err(|error| InventoryError::Read { path: path.to_path_buf(), problem: error.to_string() });
        let hash = bytes.as_ref().ok().map(|bytes| {
            let mut hasher = DefaultHasher::new();
            hasher.write(bytes);
            hasher.finish()
        });
        let vars = match earlier {
            Some((before, vars)) if Some(before) == hash => vars,
            _ => bytes
                .and_then(|bytes| self.parse(path, &bytes))
                .map(|vars| Arc::new(FileVars { path: path.to_path_buf(), vars }))
                .map_err(Arc::new),
        };
        let mut all = self.read.write().unwrap_or_else(PoisonError::into_inner);
        // another thread may have read it meanwhile
        if let Some(known) = all.get(path).filter(|known| !known.expired) {
            return known.vars.clone();
        }
        all.insert(path.to_path_buf(), Parsed { hash, expired: false, vars: vars.clone() });
        vars
    }

    fn parse(&self, path: &Path, bytes: &[u8]) -> Result<Vars, InventoryError> {
        let vaulted = bytes.starts_with(VAULT_HEADER);
        let (text, file) = if vaulted {
            let problem = |problem: String| InventoryError::Vault { path: path.to_path_buf(), problem };
            let Some(decrypt) = &self.decrypt else {
                return Err(problem("no vault password was given".into()));
            };
            let text = decrypt.decrypt(bytes, path).map_err(|cause| problem(cause.to_string()))?;
            // The plain text is not registered, since registered text can be shown to the user.
            (Arc::from(text), FileId::register(path, Arc::from("")))
        } else {
            let text: Arc<str> = Arc::from(String::from_utf8_lossy(bytes));
            let file = FileId::register(path, text.clone());
            quorate_yaml::decode(bytes, file)?;
            (text, file)
        };
        let Document { root, warnings } = quorate_yaml::parse(&text, file)?;
        for warning in warnings {
            self.warn(InventoryWarning::Yaml(warning));
        }
        let mut vars = Vars::new();
        if let Some(entries) = root.as_mapping() {
            let entries = entries.iter().map(|(key, entry)| {
                let value = entry.value.to_value();
                (key.clone(), if vaulted { value.secret() } else { value }, entry.key.span)
            });
            vars.set_all(entries.collect(), self.behaviour);
        } else if !root.is_null() {
            return Err(InventoryError::Shape {
                span: root.span,
                what: format!("the variables file `{}`", path.display()),
                wanted: "a mapping",
                found: root.describe().to_owned(),
                hint: Some("Write one `name: value` per line.".into()),
            });
        }
        Ok(vars)
    }
}
