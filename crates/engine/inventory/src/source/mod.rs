//! Loads sources into an inventory: files, directories, scripts and lists of hosts, as given with `-i`.
//!
//! In: the values of `-i`, in order. Out: a [`LoadedInventory`] inventory with all errors and warnings.
//!
//! **Invariant:** if a source cannot be read, the other sources are still loaded, and their errors are reported.
//!
//! Not here: `group_vars/` and `host_vars/` (`var_files`).

mod constructed;
mod generator;
mod host_list;
mod ini;
mod plugin;
pub(crate) mod script;
mod toml;
mod yaml;

pub(crate) use script::decode as decode_script_value;

use crate::error::{FailedAttempt, InventoryError, InventoryWarning, SourceFailure, nearest};
use crate::model::{Inventory, InventorySource};
use crate::options::{InventoryOptions, InventoryPlugin};
use crate::range::{MOST_NAMES, RangeError, expand_host};
use crate::skipped::Skipped;
use quorate_value::{FileId, Span};
use quorate_yaml::{Document, YamlError};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An inventory, and the errors and warnings of its sources.
#[derive(Debug)]
pub struct LoadedInventory {
    /// The inventory. It always contains `all`, `ungrouped` and the implicit localhost.
    pub inventory: Inventory,
    /// Sources that could not be read. Ansible warns of them and continues.
    pub failures: Vec<SourceFailure>,
    /// Warnings in order. [`InventoryWarning::Unparsed`] and [`InventoryWarning::NothingParsed`] represent failures.
    pub warnings: Vec<InventoryWarning>,
    /// Whether any source could be read.
    pub parsed: bool,
}

impl Inventory {
    /// Reads sources in order. Without sources, the inventory has only the implicit localhost.
    pub fn load(sources: &[impl AsRef<str>], options: InventoryOptions) -> LoadedInventory {
        let mut loader = Loader { inventory: Inventory::new(options), failures: Vec::new(), partial: false };
        let mut parsed = false;
        for source in sources {
            parsed |= loader.top_level(source.as_ref());
        }
        let Loader { mut inventory, failures, partial } = loader;
        inventory.current_source = None;
        if parsed {
            inventory.reconcile();
            inventory.warn_of_shared_names();
            inventory.separate_files();
        } else if partial {
            inventory.update_all_group_sets();
        } else {
            inventory.clear();
        }
        let mut warnings = std::mem::take(&mut inventory.warnings);
        let reported =
            failures.iter().map(Skipped::of_failure).chain(warnings.iter().filter_map(Skipped::of_warning));
        inventory.skipped.splice(0..0, reported);
        if !parsed {
            warnings.push(InventoryWarning::NothingParsed);
        }
        LoadedInventory { inventory, failures, warnings, parsed }
    }
}

struct Loader {
    inventory: Inventory,
    failures: Vec<SourceFailure>,
    /// Whether an INI file has hosts before its first error. As in Ansible, plays that name their groups run on these
    /// hosts.
    partial: bool,
}

/// The result of reading a source with one plugin.
enum Outcome {
    /// The plugin does not read such files.
    NotApplicable,
    Parsed,
    Failed(Vec<InventoryError>),
}

impl From<Vec<InventoryError>> for Outcome {
    fn from(errors: Vec<InventoryError>) -> Self {
        if errors.is_empty() { Outcome::Parsed } else { Outcome::Failed(errors) }
    }
}

impl Loader {
    fn top_level(&mut self, text: &str) -> bool {
        if text.contains(',') && !Path::new(text).exists() {
            let source = Arc::new(InventorySource { text: text.to_owned(), directory: None });
            self.inventory.sources.push(source.clone());
            return self.host_list(text, source);
        }
        let path = absolute(text);
        let directory = if path.is_dir() { Some(path.clone()) } else { path.parent().map(Path::to_path_buf) };
        let source = InventorySource { text: path.to_string_lossy().into_owned(), directory };
        self.inventory.sources.push(Arc::new(source));
        self.path(&path, text, 0)
    }

    fn host_list(&mut self, text: &str, source: Arc<InventorySource>) -> bool {
        self.inventory.current_source = Some(source);
        let plugins = self.inventory.options.enabled.clone();
        let mut attempts = Vec::new();
        for plugin in plugins {
            let errors = match plugin {
                InventoryPlugin::HostList => host_list::apply(&mut self.inventory, text, false),
                InventoryPlugin::AdvancedHostList => host_list::apply(&mut self.inventory, text, true),
                InventoryPlugin::External => match external(&mut self.inventory, None, text) {
                    Some(errors) => errors,
                    None => continue,
                },
                _ => continue,
            };
            if errors.is_empty() {
                return true;
            }
            attempts.push(FailedAttempt { plugin: plugin.name(), errors });
        }
        self.fail(text.to_owned(), attempts);
        false
    }

    fn fail(&mut self, source: String, attempts: Vec<FailedAttempt>) {
        self.inventory.warnings.push(InventoryWarning::Unparsed { source_text: source.clone() });
        self.failures.push(SourceFailure { source, attempts });
    }

    fn path(&mut self, path: &Path, text: &str, depth: u32) -> bool {
        if path.is_dir() {
            return self.directory(path, depth);
        }
        let shown = path.to_string_lossy().into_owned();
        if !path.exists() {
            let siblings = std::fs::read_dir(path.parent().unwrap_or(Path::new("/"))).into_iter().flatten();
            let names: Vec<String> =
                siblings.flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            let nearest = nearest(name, names.iter().map(String::as_str));
            let error = InventoryError::Missing { source_text: text.to_owned(), nearest };
            self.fail(shown, vec![FailedAttempt { plugin: "auto", errors: vec![error] }]);
            return false;
        }
        let directory = path.parent().map(Path::to_path_buf);
        self.inventory.current_source = Some(Arc::new(InventorySource { text: shown.clone(), directory }));
        let mut file = File { path, text: None, document: None };
        let hosts = self.inventory.hosts.len();
        let mut attempts: Vec<FailedAttempt> = Vec::new();
        for plugin in self.inventory.options.enabled.clone() {
            match self.attempt(plugin, &mut file) {
                Outcome::NotApplicable => {}
                Outcome::Parsed => {
                    if let Some(Err(error)) = &file.document
                        && path.extension().is_some_and(|extension| extension == "yml" || extension == "yaml")
                        && plugin == InventoryPlugin::Ini
                        && let Some(span) = error.span()
                    {
                        let what = "this is not valid YAML, so the file is read as INI".to_owned();
                        self.inventory.skipped.push(Skipped { what, span });
                    }
                    return true;
                }
                Outcome::Failed(errors) => {
                    self.partial |= plugin == InventoryPlugin::Ini && self.inventory.hosts.len() > hosts;
                    // Another plugin would misread a file that is meant for this one.
                    let is_final = matches!(errors[0], InventoryError::External { .. });
                    attempts.push(FailedAttempt { plugin: plugin.name(), errors });
                    if is_final {
                        break;
                    }
                }
            }
        }
        // The plugin that fits the file name best comes first: the message that a YAML file is not INI would help no
        // user.
        let extension = path.extension().and_then(|extension| extension.to_str()).unwrap_or_default();
        let yaml_like = file.looks_like_yaml();
        attempts.sort_by_key(|attempt| match (attempt.plugin, extension) {
            ("python" | "script", _) => 0,
            ("toml", "toml") => 1,
            // `auto` comes first for files with a `plugin:` key; it ignores all others.
            ("auto", _) => 1,
            ("yaml", "yml" | "yaml" | "json") => 2,
            ("yaml", _) if yaml_like => 2,
            ("ini", _) => 3,
            _ => 4,
        });
        self.fail(shown, attempts);
        false
    }

    fn directory(&mut self, path: &Path, depth: u32) -> bool {
        let mut names: Vec<String> = match std::fs::read_dir(path) {
            Ok(entries) => {
                entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect()
            }
            Err(error) => {
                let error = InventoryError::Read { path: path.to_path_buf(), problem: error.to_string() };
                self.fail(
                    path.to_string_lossy().into_owned(),
                    vec![FailedAttempt { plugin: "auto", errors: vec![error] }],
                );
                return false;
            }
        };
        names.sort_unstable();
        let options = &self.inventory.options;
        let patterns: Vec<_> = options
            .ignored_patterns
            .iter()
            .filter_map(|pattern| crate::pattern::regex(pattern).ok())
            .collect();
        names.retain(|name| {
            let ignored = name.starts_with('.')
                || matches!(name.as_str(), "host_vars" | "group_vars" | "vars_plugins")
                || crate::private::is_private(path, name)
                || script::is_for_quorate(&path.join(name))
                || options.ignored_extensions.iter().any(|extension| name.ends_with(extension.as_str()))
                || patterns.iter().any(|pattern| pattern.is_match(name).unwrap_or(false));
            !ignored
        });
        let mut parsed = false;
        // A symbolic link to a parent directory would cause endless recursion.
        if depth < 40 {
            for name in names {
                let below = path.join(name);
                let shown = below.to_string_lossy().into_owned();
                parsed |= self.path(&below, &shown, depth + 1);
            }
        }
        if !parsed {
            self.inventory
                .warnings
                .push(InventoryWarning::Unparsed { source_text: path.to_string_lossy().into_owned() });
        }
        parsed
    }

    fn attempt(&mut self, plugin: InventoryPlugin, file: &mut File<'_>) -> Outcome {
        // Some systems write names in capitals: `HOSTS.YML`.
        let extension = file.path.extension().map(|extension| extension.to_string_lossy().to_lowercase());
        let extension = extension.as_deref();
        let ends_as = |known: &[String]| {
            extension
                .is_none_or(|extension| known.iter().any(|known| known.strip_prefix('.') == Some(extension)))
        };
        let inventory = &mut self.inventory;
        match plugin {
            InventoryPlugin::HostList | InventoryPlugin::AdvancedHostList => Outcome::NotApplicable,
            InventoryPlugin::Script if script::is_script(file.path) => {
                script::apply(inventory, file.path).into()
            }
            InventoryPlugin::Script => Outcome::NotApplicable,
            InventoryPlugin::External => external(inventory, None, &file.path.to_string_lossy())
                .map_or(Outcome::NotApplicable, Outcome::from),
            InventoryPlugin::Toml | InventoryPlugin::Ini
                if (extension == Some("toml")) != (plugin == InventoryPlugin::Toml) =>
            {
                Outcome::NotApplicable
            }
            InventoryPlugin::Toml => match file.utf8(inventory) {
                Ok((text, id)) => toml::apply(inventory, &text, id).into(),
                Err(error) => Outcome::Failed(vec![error]),
            },
            InventoryPlugin::Ini => match file.text(inventory) {
                Ok(Text { text, id, wrong }) => {
                    let parsed = ini::parse(&text, id);
                    match wrong {
                        // The first words of a YAML file must not be added as hosts.
                        _ if !parsed.errors.is_empty() && file.looks_like_yaml() => {
                            return Outcome::Failed(parsed.errors);
                        }
                        Some(error) if !ini::only_in_comments(&text) => {
                            inventory.warnings.push(InventoryWarning::NotUtf8 {
                                path: file.path.to_path_buf(),
                                span: error.span(),
                                problem: error.message().to_owned(),
                            });
                        }
                        _ => {}
                    }
                    ini::apply(inventory, parsed).into()
                }
                Err(error) => Outcome::Failed(vec![error]),
            },
            InventoryPlugin::Auto | InventoryPlugin::Constructed | InventoryPlugin::Generator => {
                if plugin == InventoryPlugin::Auto && !matches!(extension, Some("yml" | "yaml")) {
                    return Outcome::NotApplicable;
                }
                if plugin != InventoryPlugin::Auto
                    && !(ends_as(&inventory.options.yaml_extensions) || extension == Some("config"))
                {
                    return Outcome::NotApplicable;
                }
                let Ok(document) = file.document(inventory) else { return Outcome::NotApplicable };
                let Some(node) = document.root.get("plugin") else { return Outcome::NotApplicable };
                let name = node.as_str().unwrap_or_default();
                let is_own =
                    inventory.options.plugins.as_ref().is_some_and(|it| it.has_own_inventory_plugin(name));
                if plugin == InventoryPlugin::Auto
                    && (is_own || InventoryPlugin::named(name).is_none())
                    && let Some(errors) =
                        external(inventory, Some((name, node.span)), &file.path.to_string_lossy())
                {
                    return errors.into();
                }
                match InventoryPlugin::named(name) {
                    Some(named) if plugin != InventoryPlugin::Auto && named != plugin => {
                        Outcome::NotApplicable
                    }
                    Some(InventoryPlugin::Constructed) => {
                        constructed::apply(inventory, &document.root).into()
                    }
                    Some(InventoryPlugin::Generator) => generator::apply(inventory, &document.root).into(),
                    Some(InventoryPlugin::Yaml) => yaml::apply(inventory, &document.root).into(),
                    Some(_) => Outcome::Failed(vec![InventoryError::Plugin {
                        span: node.span,
                        name: name.to_owned(),
                        problem: "does not support files with a `plugin` key".into(),
                    }]),
                    None => Outcome::Failed(vec![InventoryError::UnknownPlugin {
                        span: node.span,
                        name: name.to_owned(),
                        nearest: nearest(name, ["constructed", "generator"]),
                    }]),
                }
            }
            InventoryPlugin::Yaml if !ends_as(&inventory.options.yaml_extensions) => Outcome::NotApplicable,
            InventoryPlugin::Yaml => match file.document(inventory) {
                Ok(document) => {
                    let Document { root, warnings } = &*document;
                    // A `plugin:` that `auto` could not load is not a group.
                    if root.get("plugin").is_some_and(|plugin| plugin.as_str().is_some()) {
                        return Outcome::NotApplicable;
                    }
                    if root.is_null() {
                        return Outcome::Failed(vec![InventoryError::Shape {
                            span: root.span,
                            what: "a YAML inventory".into(),
                            wanted: "a mapping of groups",
                            found: "an empty value".into(),
                            hint: None,
                        }]);
                    }
                    inventory.warnings.extend(warnings.iter().cloned().map(InventoryWarning::Yaml));
                    yaml::apply(inventory, root).into()
                }
                Err(error) => Outcome::Failed(vec![error]),
            },
        }
    }
}

/// A file that several plugins may read. Its content is read only once.
struct File<'a> {
    path: &'a Path,
    text: Option<Result<Text, InventoryError>>,
    document: Option<Result<Arc<Document>, InventoryError>>,
}

/// The text of a file. Bytes that are not UTF-8 are represented as [`quorate_value::raw`] describes.
#[derive(Clone)]
struct Text {
    text: Arc<str>,
    id: FileId,
    /// The error for the first byte that is not UTF-8.
    wrong: Option<YamlError>,
}

impl File<'_> {
    fn text(&mut self, inventory: &Inventory) -> Result<Text, InventoryError> {
        let path = self.path;
        self.text.get_or_insert_with(|| read(path, inventory)).clone()
    }

    /// The text; an error if it is not UTF-8.
    fn utf8(&mut self, inventory: &Inventory) -> Result<(Arc<str>, FileId), InventoryError> {
        let Text { text, id, wrong, .. } = self.text(inventory)?;
        wrong.map_or(Ok((text, id)), |error| Err(error.into()))
    }

    fn document(&mut self, inventory: &Inventory) -> Result<Arc<Document>, InventoryError> {
        if self.document.is_none() {
            let (text, id) = self.utf8(inventory)?;
            let parsed = quorate_yaml::parse(&text, id).map(Arc::new).map_err(InventoryError::Yaml);
            self.document = Some(parsed);
        }
        self.document.clone().unwrap_or_else(|| Err(YamlError::new(Span::default(), "not read").into()))
    }

    /// Whether the text is a YAML mapping or list, or looks like an attempt to write one.
    fn looks_like_yaml(&self) -> bool {
        match &self.document {
            Some(Ok(document)) => document.root.as_scalar().is_none(),
            _ => {
                self.text.as_ref().and_then(|text| text.as_ref().ok()).is_some_and(|Text { text, .. }| {
                    let first =
                        text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'));
                    first.is_some_and(|line| {
                        line.ends_with(':') || line == "---" || line.starts_with('{') || line.contains(": ")
                    })
                })
            }
        }
    }
}

/// Reads a source with a plug-in in Python, and returns the errors. `None` if there is no such plug-in, or if none of
/// the enabled ones accepts the source.
fn external(
    inventory: &mut Inventory,
    named: Option<(&str, Span)>,
    source: &str,
) -> Option<Vec<InventoryError>> {
    let (name, span) = named.unzip();
    match inventory.options.plugins.as_ref()?.inventory(name, source) {
        Ok(groups) => Some(script::apply_listed(inventory, Path::new(source), groups?)),
        Err(error) => Some(vec![InventoryError::External {
            span: span.unwrap_or_default(),
            problem: error.to_string(),
        }]),
    }
}

fn read(path: &Path, inventory: &Inventory) -> Result<Text, InventoryError> {
    let bytes = quorate_value::read(path)
        .map_err(|error| InventoryError::Read { path: path.to_path_buf(), problem: error.to_string() })?;
    if bytes.starts_with(b"$ANSIBLE_VAULT") {
        let problem = |problem: String| InventoryError::Vault { path: path.to_path_buf(), problem };
        let Some(decrypt) = &inventory.options.decrypt else {
            return Err(problem("no vault password was given".into()));
        };
        let text = decrypt.decrypt(&bytes, path).map_err(|cause| problem(cause.to_string()))?;
        // The plain text is not registered, since registered text can be shown to the user.
        return Ok(Text { text: Arc::from(text), id: FileId::register(path, Arc::from("")), wrong: None });
    }
    let text: Arc<str> = Arc::from(quorate_value::raw::decode(&bytes));
    let shown = if quorate_value::raw::has_invalid_bytes(&text) {
        Arc::from(String::from_utf8_lossy(&bytes))
    } else {
        text.clone()
    };
    let id = FileId::register(path, shown);
    Ok(Text { text, id, wrong: quorate_yaml::decode(&bytes, id).err() })
}

/// Makes a path absolute, and resolves `~`, `.` and `..` without following links.
fn absolute(text: &str) -> PathBuf {
    let home = || std::env::var_os("HOME").map(PathBuf::from);
    let path = match text.strip_prefix("~/") {
        Some(rest) => home().map_or_else(|| PathBuf::from(text), |home| home.join(rest)),
        None if text == "~" => home().unwrap_or_else(|| PathBuf::from(text)),
        None => PathBuf::from(text),
    };
    let path = std::path::absolute(&path).unwrap_or(path);
    let mut clean = PathBuf::new();
    for part in path.components() {
        match part {
            std::path::Component::ParentDir => {
                clean.pop();
            }
            part => clean.push(part),
        }
    }
    clean
}

/// Expands the host entries of one source, and counts the hosts that its ranges have made.
#[derive(Default)]
struct HostEntries(usize);

impl HostEntries {
    /// The names and the port of an entry. Errors get its position.
    fn expand(&mut self, text: &str, span: Span) -> Result<(Vec<String>, Option<u32>), InventoryError> {
        let error = |problem| InventoryError::Range { span, pattern: text.to_owned(), problem };
        if !text.contains('[') {
            return expand_host(text).map_err(error);
        }

        if self.0 <= MOST_NAMES {
            let (names, port) = expand_host(text).map_err(error)?;
            self.0 += names.len();
            if self.0 <= MOST_NAMES {
                return Ok((names, port));
            }
        }
        Err(error(RangeError::TooManyInAll))
    }
}
