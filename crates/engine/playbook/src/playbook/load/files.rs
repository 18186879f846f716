//! Reads the YAML files of a project, each one once, and the variables in them.
//!
//! Not here: what the files of plays and tasks mean.

use super::messages::{cannot_read, not_utf8, yaml_diag};
use super::{Loaded, Loader};
use crate::diag::Diag;
use quorate_value::{Dict, FileId, Value};
use quorate_yaml::Node;
use std::path::{Path, PathBuf};
use std::sync::Arc;

impl Loader {
    /// All YAML files that have been read.
    pub fn files(&self) -> Vec<(PathBuf, Arc<Node>)> {
        let files = self.files.lock().expect("no panic while reading");
        files.iter().map(|(path, node)| (path.into(), node.clone())).collect()
    }

    /// Reads a YAML file, and decrypts it if necessary. Each file is read only once.
    pub fn yaml(&self, path: &Path) -> Loaded<Arc<Node>> {
        if let Some(node) = self.files.lock().expect("no panic while reading").get(path.as_os_str()) {
            return Ok(node.clone());
        }
        let bytes = quorate_value::read(path).map_err(|e| cannot_read(path, &e))?;
        self.parsed(path, bytes)
    }

    /// Reads the first of these files that exists, and returns its path, too. Opening them without a check gives better
    /// errors.
    pub(super) fn first_existing(
        &self,
        candidates: impl IntoIterator<Item = PathBuf>,
    ) -> Loaded<Option<(Arc<Node>, PathBuf)>> {
        use std::io::ErrorKind::{IsADirectory, NotADirectory, NotFound};
        for path in candidates {
            let known = self.files.lock().expect("no panic while reading").get(path.as_os_str()).cloned();
            if let Some(node) = known {
                return Ok(Some((node, path)));
            }
            match quorate_value::read(&path) {
                Ok(bytes) => return Ok(Some((self.parsed(&path, bytes)?, path))),
                Err(e) if matches!(e.kind(), NotFound | NotADirectory | IsADirectory) => {}
                Err(e) => return Err(cannot_read(&path, &e)),
            }
        }
        Ok(None)
    }

    /// Checks that a YAML file can be decrypted and parsed. It is not kept, since a task may change it before it is needed.
    pub fn check_yaml(&self, path: &Path) -> Loaded<()> {
        let bytes = quorate_value::read(path).map_err(|e| cannot_read(path, &e))?;
        self.document(path, bytes).map(drop)
    }

    /// The document in a file, and whether the file is encrypted.
    fn document(&self, path: &Path, bytes: Vec<u8>) -> Loaded<(quorate_yaml::Document, bool)> {
        let vaulted = bytes.starts_with(b"$ANSIBLE_VAULT");
        let bytes = self.env.decrypt(path, bytes)?;
        let text = String::from_utf8(bytes).map_err(|e| not_utf8(path, e.as_bytes(), vaulted))?;
        // The plain text of an encrypted file is never shown in a diagnostic.
        let shown: Arc<str> = if vaulted { "".into() } else { text.as_str().into() };
        let full = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
        let file = FileId::register(&full, shown);
        if vaulted {
            self.vaulted.lock().expect("no panic while reading").insert(file);
        }
        Ok((quorate_yaml::parse(&text, file).map_err(|e| yaml_diag(&e))?, vaulted))
    }

    fn parsed(&self, path: &Path, bytes: Vec<u8>) -> Loaded<Arc<Node>> {
        let (document, vaulted) = self.document(path, bytes)?;
        for warning in &document.warnings {
            let mut diag = Diag::warning("W0101", warning.to_string()).at(warning.span());
            if let quorate_yaml::YamlWarning::DuplicateKey { key, .. } = warning {
                diag.ansible = Some(format!("Found duplicate mapping key '{key}'."));
                match self.env.duplicate_keys().as_str() {
                    "ignore" => continue,
                    "error" => {
                        diag.severity = crate::diag::Severity::Error;
                        return Err(diag);
                    }
                    _ => {}
                }
            }
            if let Some((span, what)) = warning.related() {
                diag.related.push((span, what.to_owned()));
            }
            self.warn(diag);
        }
        if vaulted {
            // Masks plays, tasks, and the other files of roles. Variables are masked when they are read as such.
            crate::secrets::register_tasks(&document.root.to_value());
        } else {
            crate::secrets::register_written(&document.root);
        }
        let node = Arc::new(document.root);
        self.files.lock().expect("no panic while reading").insert(path.into(), node.clone());
        Ok(node)
    }

    /// Reads a variables file: a mapping, or an empty file.
    pub fn vars_file(&self, path: &Path) -> Loaded<Dict> {
        self.variables_of(path, false)
    }

    /// Reads a file of `vars_files`. It can also contain a list of mappings.
    pub fn play_vars_file(&self, path: &Path) -> Loaded<Dict> {
        self.variables_of(path, true)
    }

    fn variables_of(&self, path: &Path, lists: bool) -> Loaded<Dict> {
        let node = self.yaml(path)?;
        match self.variables(&node) {
            Value::Null => Ok(Dict::new()),
            Value::Dict(entries) => Ok(Arc::unwrap_or_clone(entries)),
            // Later mappings override earlier ones.
            Value::List(items) if lists && items.iter().all(|item| matches!(item, Value::Dict(_))) => {
                let mut all = Dict::new();
                items.iter().filter_map(Value::as_dict).for_each(|entries| all.update(entries));
                Ok(all)
            }
            _ => {
                let mut diag =
                    Diag::error("E0103", format!("{} must contain a mapping of variables", path.display()))
                        .at(node.span)
                        .label(format!("found {}", node.describe()));
                diag.ansible = Some("Invalid variable file contents.".into());
                diag.ansible_help = Some(
                    "Variable files must contain either a dictionary of variables, or a list of dictionaries.",
                );
                Err(diag)
            }
        }
    }

    /// The values of a variables file. If the file is encrypted, all of them are secret.
    pub(super) fn variables(&self, node: &Node) -> Value {
        let value = node.to_value();
        if !self.vaulted.lock().expect("no panic while reading").contains(&node.span.file) {
            return value;
        }
        crate::secrets::values(&value)
    }
}

pub(super) fn absolute(path: &Path) -> String {
    std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf()).display().to_string()
}

pub(super) fn walk(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).into_iter().flatten().filter_map(Result::ok) {
        let path = entry.path();
        if path.is_dir() {
            found.extend(walk(&path));
        } else {
            found.push(path);
        }
    }
    found
}

pub(super) fn yaml_stems(dir: &Path) -> Vec<String> {
    walk(dir)
        .iter()
        .filter_map(|path| path.strip_prefix(dir).ok())
        .map(|path| path.with_extension("").to_string_lossy().into_owned())
        .collect()
}
