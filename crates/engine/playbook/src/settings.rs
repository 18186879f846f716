//! Configuration: `ansible.cfg` and the `ANSIBLE_*` variables, which are read once.
//!
//! In: environment, working directory, home directory, `/etc`. Out: [`Settings`], with the source of each value. Rules:
//! Ansible's "Configuring Ansible" and "Ansible Configuration Settings". The same function converts every value,
//! whether it is from a file, a variable or the default ([`Reader::read`]).

mod ignored;
mod ini;
mod keys;
pub mod release;

pub use keys::{KEYS, SettingKey, SettingType};

pub use ini::{IniError, parse_ini};

use quorate_inventory::HashBehaviour;
use quorate_value::ini::Ini;
use quorate_value::{Dict, Value};
use quorate_yaml::one_typo;
use std::collections::{BTreeSet, HashMap};
use std::path::{Component, Path, PathBuf};

/// The sections and keys of the settings that only Quorate has.
pub const OWN_KEYS: [(&str, &str); 2] = [release::KEY, ORIGINAL_MODULES];
const ORIGINAL_MODULES: (&str, &str) = ("quorate", "original_modules");

/// The source of a value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum SettingSource {
    /// The setting is not set: this is the default.
    #[default]
    Default,
    /// An environment variable.
    Env(&'static str),
    /// A configuration file.
    File(PathBuf),
}

/// The settings of a run.
#[derive(Debug, Clone, Default)]
pub struct Settings {
    /// The file that was read, if any.
    pub config_file: Option<PathBuf>,
    /// `inject_facts_as_vars`: whether facts are also separate variables.
    pub inject_facts: bool,
    /// `hash_behaviour = merge`: whether mappings from several levels are merged.
    pub merges: bool,
    /// Whether the host `10.10.10.10` has the short name `10`, as in ansible-core.
    pub short_names_for_addresses: bool,
    /// `ansible_release`: the release of ansible-core for which the project was written.
    pub release: Option<release::Release>,
    /// `original_modules`: the built-in modules whose originals run in their place, or `all`.
    pub original_modules: Vec<String>,
    /// `jinja2_native`, which has an effect only up to ansible-core 2.18.
    pub jinja2_native: bool,
    /// Warnings about the configuration.
    pub warnings: Vec<String>,
    /// Unknown sections and keys that differ from a known one by a single typo.
    pub slips: Vec<String>,
    values: HashMap<&'static str, Setting>,
    /// The file's entries, by section and key.
    file: Ini,
}

/// A value, converted to its type.
#[derive(Debug, Clone, Default)]
struct Setting {
    /// The text. For a list: its items, joined.
    text: String,
    /// The items of a list.
    items: Vec<String>,
    source: SettingSource,
}

/// Why the settings cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// The file cannot be read.
    #[error("cannot read {}: {}", path.display(), crate::os::plain_io(error))]
    Read {
        /// The file.
        path: PathBuf,
        /// The system's error.
        error: std::io::Error,
    },
    /// A line of the file is invalid.
    #[error("{file}:{}: {}", problem.line, problem.text)]
    Line {
        /// The file.
        file: String,
        /// The line number, and what is wrong with the line.
        problem: IniError,
    },
    /// A setting has an invalid value.
    #[error("Config '{name}' from '{from}' has an invalid value: {problem}")]
    Value {
        /// Ansible's name of the setting.
        name: &'static str,
        /// The environment variable or the file that contains the value.
        from: String,
        /// What is wrong with the value.
        problem: InvalidValue,
    },
}

/// Why a text is not a value of its setting.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidValue {
    /// The setting needs an integer.
    #[error("Invalid value provided for 'integer': '{0}'")]
    NotInteger(String),
    /// The setting needs one of these choices.
    #[error("'{0}' is not one of {choices}", choices = .1.join(", "))]
    NotAChoice(String, &'static [&'static str]),
    /// The setting needs a release of ansible-core.
    #[error("'{0}' is not a release of ansible-core from {oldest} to {newest}", oldest = release::Release::OLDEST, newest = release::Release::NEWEST)]
    NotARelease(String),
}

/// How a warning about a host pattern is handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PatternMismatch {
    /// It is shown.
    Warned,
    /// It is an error, and ends the run.
    Refused,
    /// It is ignored.
    Silent,
}

impl Settings {
    /// How this warning is handled. `HOST_PATTERN_MISMATCH` decides for patterns that match no host.
    pub fn mismatch(&self, warning: &quorate_inventory::InventoryWarning) -> PatternMismatch {
        match self.text("HOST_PATTERN_MISMATCH") {
            _ if !matches!(warning, quorate_inventory::InventoryWarning::NoMatch { .. }) => {
                PatternMismatch::Warned
            }
            "error" => PatternMismatch::Refused,
            "ignore" => PatternMismatch::Silent,
            _ => PatternMismatch::Warned,
        }
    }

    /// Reads the configuration. `env` returns environment variables.
    pub fn load(env: &dyn Fn(&str) -> Option<String>, cwd: &Path) -> Result<Self, SettingsError> {
        let mut warnings = Vec::new();
        let file = find(env, cwd, &mut warnings);
        let bytes = match &file {
            Some(path) => {
                std::fs::read(path).map_err(|error| SettingsError::Read { path: path.clone(), error })?
            }
            None => Vec::new(),
        };
        let place = file.as_ref().map_or_default(|path| path.display().to_string());
        let ini =
            parse_ini(&bytes).map_err(|problem| SettingsError::Line { file: place.clone(), problem })?;
        let base = file.as_ref().and_then(|f| f.parent()).unwrap_or(cwd).to_path_buf();
        let mut values: HashMap<&'static str, Setting> = HashMap::new();
        // The home directory first: default paths can be inside it.
        let (home, others): (Vec<&SettingKey>, Vec<&SettingKey>) =
            KEYS.iter().partition(|key| key.name == "ANSIBLE_HOME");
        for key in home.into_iter().chain(others) {
            // An empty number or path is not a value: `ansible-config init` writes these for settings that are not set.
            let is_set = |value: &str| {
                !value.is_empty() || !matches!(key.shape, SettingType::Number | SettingType::Path)
            };
            let from_env = (key.env.iter())
                .filter_map(|name| Some((*name, env(name).filter(|value| is_set(value))?)))
                .min_by_key(|(name, _)| !name.starts_with("ANSIBLE_SSH_"))
                .map(|(name, value)| (value, SettingSource::Env(name)));
            let from_file = || {
                let (_, value) = (key.ini.iter())
                    .filter_map(|(section, name)| Some((*section, ini::get(&ini, section, name)?)))
                    .filter(|(_, value)| is_set(value))
                    .min_by_key(|(section, _)| *section == "defaults")?;
                Some((value.to_owned(), SettingSource::File(file.clone().unwrap_or_default())))
            };
            let (raw, source) = from_env.or_else(from_file).unwrap_or_else(|| {
                let moved = values.get("ANSIBLE_HOME").filter(|home| home.source != SettingSource::Default);
                let default = match moved {
                    Some(home) if matches!(key.shape, SettingType::Path | SettingType::PathSpec) => {
                        key.default.replace("~/.ansible", &home.text)
                    }
                    _ => key.default.to_owned(),
                };
                (default, SettingSource::Default)
            });
            let from_file = matches!(source, SettingSource::File(_));
            let reader = Reader { env, cwd, base: if from_file { &base } else { cwd }, from_file };
            let setting =
                reader.read(key, &raw).map(|(text, items)| Setting { text, items, source: source.clone() });
            let setting = setting.map_err(|problem| {
                let from = match &source {
                    SettingSource::Env(name) => format!("env: {name}"),
                    SettingSource::File(path) => path.display().to_string(),
                    SettingSource::Default => "default".to_owned(),
                };
                SettingsError::Value { name: key.name, from, problem }
            })?;
            if from_file && is_path(key.shape) && raw.contains(['"', '\'']) {
                let name = key.ini.first().map_or(key.name, |(_, name)| name);
                warnings.push(format!(
                    "{place}: the quotes in `{name} = {raw}` are part of the path, as in Ansible: remove them"
                ));
            }
            if from_file
                && let Some((_, comment)) = raw.split_once(" #").filter(|(value, _)| !value.is_empty())
            {
                let name = key.ini.first().map_or(key.name, |(_, name)| name);
                warnings.push(format!(
                    "{place}: `#{comment}` is part of the value of `{name}`: a comment after a value must begin with ` ;`"
                ));
            }
            values.insert(key.name, setting);
        }
        let slips = find_typos(&ini).into_iter().map(|typo| format!("{place}: {typo}")).collect();
        let mut settings =
            Settings { config_file: file, warnings, slips, values, file: ini, ..Settings::default() };
        settings.inject_facts = settings.flag("INJECT_FACTS_AS_VARS");
        settings.merges = settings.text("DEFAULT_HASH_BEHAVIOUR") == "merge";
        settings.short_names_for_addresses = true;
        let given = |variable: &str, (section, key)| {
            let of_variable =
                env(variable).filter(|text| !text.is_empty()).map(|text| (text, format!("env: {variable}")));
            of_variable.or_else(|| Some((settings.written(section, key)?.to_owned(), place.clone())))
        };
        let native = given("ANSIBLE_JINJA2_NATIVE", ("defaults", "jinja2_native"));
        let originals = given("QUORATE_ORIGINAL_MODULES", ORIGINAL_MODULES).unwrap_or_default().0;
        if let Some((text, from)) = given(release::VARIABLE, release::KEY) {
            let Some(release) = release::Release::parse(&text).filter(|release| release.is_known()) else {
                return Err(SettingsError::Value {
                    name: release::KEY.1,
                    from,
                    problem: InvalidValue::NotARelease(text),
                });
            };
            settings.release = Some(release);
        }
        settings.original_modules =
            originals.replace(',', " ").split_whitespace().map(str::to_owned).collect();
        settings.jinja2_native = native.is_some_and(|(text, _)| is_true(&text));
        Ok(settings)
    }

    /// How two definitions of one variable are combined.
    pub fn hash_behaviour(&self) -> HashBehaviour {
        if self.merges { HashBehaviour::Merge } else { HashBehaviour::Replace }
    }

    /// Adds variables to earlier ones of the same level, as `hash_behaviour` says.
    pub fn combine(&self, earlier: &mut Dict, later: &Dict) {
        quorate_inventory::combine_into(earlier, later, self.hash_behaviour());
    }

    /// The value as text.
    pub fn text(&self, name: &str) -> &str {
        self.values.get(name).map_or("", |setting| &setting.text)
    }

    /// The value as text; `None` if it is empty.
    pub fn some(&self, name: &str) -> Option<&str> {
        Some(self.text(name)).filter(|text| !text.is_empty())
    }

    /// The value of a flag; false if it is neither true nor false.
    pub fn flag(&self, name: &str) -> bool {
        let text = self.text(name);
        // For `NO_COLOR`, any text means true.
        is_true(text)
            || (name == "ANSIBLE_NOCOLOR" && !text.is_empty() && Value::from(text).to_bool_loose().is_none())
    }

    /// The value as a number.
    pub fn number(&self, name: &str) -> Option<i64> {
        self.text(name).parse().ok()
    }

    /// The items of a list.
    pub fn list(&self, name: &str) -> Vec<String> {
        let items = self.values.get(name).map_or_default(|setting| setting.items.as_slice());
        items.iter().filter(|word| !word.is_empty()).cloned().collect()
    }

    /// The items of a list of paths.
    pub fn paths(&self, name: &str) -> Vec<PathBuf> {
        self.list(name).into_iter().map(PathBuf::from).collect()
    }

    /// The value in its type; `None` if there is no such setting.
    pub fn value(&self, name: &str) -> Option<Value> {
        let key = KEYS.iter().find(|key| key.name == name)?;
        let setting = self.values.get(name)?;
        Some(typed(key, &setting.text, &setting.items))
    }

    /// The text in the file for a section and a key, whether or not it is a known setting.
    pub fn written(&self, section: &str, key: &str) -> Option<&str> {
        ini::get(&self.file, section, key).map(unquoted)
    }

    /// The value of a key of the file with its quotes, if it has any.
    pub fn quoted(&self, section: &str, key: &str) -> Option<&str> {
        ini::get(&self.file, section, key).filter(|written| unquoted(written) != *written)
    }

    /// The source of a value.
    pub fn source(&self, name: &str) -> &SettingSource {
        self.values.get(name).map_or(&SettingSource::Default, |setting| &setting.source)
    }
}

fn typed(key: &SettingKey, text: &str, items: &[String]) -> Value {
    match key.shape {
        SettingType::List | SettingType::PathList | SettingType::PathSpec => {
            items.iter().map(Value::from).collect()
        }
        _ if text.is_empty() => Value::Null,
        SettingType::Number => text.parse::<i64>().map_or_else(|_| Value::from(text), Value::from),
        SettingType::Flag => Value::Bool(is_true(text)),
        SettingType::Text | SettingType::Path => Value::from(text),
    }
}

impl SettingKey {
    /// The default value in its type. Paths are not expanded.
    pub fn default_value(&self) -> Value {
        let separator = if self.shape == SettingType::PathSpec { ':' } else { ',' };
        let items: Vec<String> =
            self.default.split(separator).filter(|item| !item.is_empty()).map(str::to_owned).collect();
        typed(self, self.default, &items)
    }
}

/// Whether ansible-core's `boolean` treats the text as true. Everything else is false.
fn is_true(text: &str) -> bool {
    matches!(text.trim().to_lowercase().as_str(), "y" | "yes" | "on" | "1" | "true" | "t")
}

fn is_path(shape: SettingType) -> bool {
    matches!(shape, SettingType::Path | SettingType::PathList | SettingType::PathSpec)
}

/// Converts texts to values of each type.
struct Reader<'a> {
    env: &'a dyn Fn(&str) -> Option<String>,
    cwd: &'a Path,
    /// The folder to which paths are relative.
    base: &'a Path,
    /// Whether the text is from a file: there, quotes around a string are removed; in a variable, they are part of the
    /// value.
    from_file: bool,
}

impl Reader<'_> {
    /// The text and the items of a value, or why the value is invalid.
    fn read(&self, key: &SettingKey, raw: &str) -> Result<(String, Vec<String>), InvalidValue> {
        let items = |items: Vec<String>, separator: &str| Ok((items.join(separator), items));
        let text = match key.shape {
            SettingType::Text if self.from_file => unquoted(raw).to_owned(),
            SettingType::Text | SettingType::Flag => raw.to_owned(),
            SettingType::Number | SettingType::Path if raw.is_empty() => String::new(),
            SettingType::Number => match whole_number(raw) {
                Some(number) => number.to_string(),
                None => return Err(InvalidValue::NotInteger(raw.to_owned())),
            },
            SettingType::Path => self.path(raw),
            // An empty list, not a list with one empty item.
            SettingType::List | SettingType::PathList | SettingType::PathSpec
                if raw.is_empty() && key.default.is_empty() =>
            {
                String::new()
            }
            SettingType::List => {
                return items(raw.split(',').map(|word| unquoted(word.trim()).to_owned()).collect(), ",");
            }
            SettingType::PathList => {
                return items(raw.split(',').map(|path| self.path(path.trim())).collect(), ",");
            }
            SettingType::PathSpec => return items(raw.split(':').map(|path| self.path(path)).collect(), ":"),
        };
        if !key.choices.is_empty() && !key.choices.contains(&text.as_str()) {
            return Err(InvalidValue::NotAChoice(text, key.choices));
        }
        Ok((text, Vec::new()))
    }

    /// Expands variables and `~` in a path. The result is absolute, without `.` and `..`.
    fn path(&self, written: &str) -> String {
        let path = self.with_variables(&written.replace("{{CWD}}", &self.cwd.display().to_string()));
        let home = |user: &str| match user {
            "" => Some((self.env)("HOME").unwrap_or_else(|| "/root".into())),
            user => quorate_system::users::by_name(user).map(|user| user.home),
        };
        let path = match path.strip_prefix('~') {
            Some(rest) => {
                let (user, rest) = rest.split_once('/').unwrap_or((rest, ""));
                home(user).map_or_else(|| path.clone(), |home| format!("{home}/{rest}"))
            }
            None => path,
        };
        let mut clean = PathBuf::new();
        for part in self.base.join(path).components() {
            match part {
                Component::ParentDir => drop(clean.pop()),
                Component::CurDir => {}
                part => clean.push(part),
            }
        }
        clean.display().to_string()
    }

    /// Replaces `$NAME` and `${NAME}` by environment variables. Unknown ones stay unchanged.
    fn with_variables(&self, text: &str) -> String {
        let mut out = String::with_capacity(text.len());
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            out.push_str(before);
            let braced = after.strip_prefix('{').and_then(|inner| inner.split_once('}'));
            let (name, after) = braced.unwrap_or_else(|| {
                let end = after.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(after.len());
                after.split_at(end)
            });
            if let Some(value) = (self.env)(name).filter(|_| !name.is_empty()) {
                out.push_str(&value);
                rest = after;
            } else {
                out.push('$');
                rest = &rest[before.len() + 1..];
            }
        }
        out + rest
    }
}

/// The text without matching quotes around it.
fn unquoted(text: &str) -> &str {
    let inner = |quote: char| text.strip_prefix(quote)?.strip_suffix(quote);
    inner('"').or_else(|| inner('\'')).unwrap_or(text)
}

/// Parses a whole number as ansible-core does: `20`, `1_000`, `20.0`, `1e2`.
fn whole_number(text: &str) -> Option<i64> {
    let text = text.trim();
    let digits = text.replace('_', "");
    let fits = !text.starts_with('_') && !text.ends_with('_') && !text.contains("__");
    digits.parse().ok().filter(|_| fits).or_else(|| {
        let decimal = text.starts_with(|c: char| c.is_ascii_digit() || matches!(c, '+' | '-' | '.'));
        let number: f64 = text.parse().ok().filter(|_| decimal)?;
        (number.fract() == 0.0 && number.abs() < 1e15).then_some(number as i64)
    })
}

/// Finds the configuration file: `ANSIBLE_CONFIG`, the working directory (unless all users can write there), the home
/// directory, `/etc`.
fn find(env: &dyn Fn(&str) -> Option<String>, cwd: &Path, warnings: &mut Vec<String>) -> Option<PathBuf> {
    use std::os::unix::fs::PermissionsExt as _;
    if let Some(path) = env("ANSIBLE_CONFIG").filter(|p| !p.is_empty()) {
        let mut path = PathBuf::from(Reader { env, cwd, base: cwd, from_file: false }.path(&path));
        if path.is_dir() {
            path = path.join("ansible.cfg");
        }
        return path.exists().then_some(path);
    }
    let local = cwd.join("ansible.cfg");
    if local.exists() {
        let open = std::fs::metadata(cwd).is_ok_and(|meta| meta.permissions().mode() & 0o002 != 0);
        if !open {
            return Some(local);
        }
        warnings.push(format!(
            "Ansible is being run in a world writable directory ({}), ignoring it as an ansible.cfg source.",
            cwd.display()
        ));
    }
    let home = env("HOME").map(|home| PathBuf::from(home).join(".ansible.cfg"));
    home.into_iter().chain([PathBuf::from("/etc/ansible/ansible.cfg")]).find(|path| path.exists())
}

/// Unknown sections and keys that differ from a known one by a single typo.
fn find_typos(ini: &Ini) -> Vec<String> {
    let known = || KEYS.iter().flat_map(|key| key.ini.iter().copied()).chain(OWN_KEYS);
    let is_section = |name: &str| known().any(|(section, _)| section == name);
    let mut found = BTreeSet::new();
    let names =
        ini.sections.iter().flat_map(|(name, own)| own.entries.keys().map(move |key| (&**name, &**key)));
    for (section, key) in names {
        if !is_section(section) {
            let near = known().map(|(known, _)| known).find(|known| one_typo(section, known));
            found.extend(
                near.map(|near| format!("the section [{section}] has no effect: did you mean [{near}]?")),
            );
        } else if !known().any(|it| it == (section, key)) {
            let near = known().find(|(place, known)| *place == section && one_typo(key, known));
            found.extend(
                near.map(|(_, near)| format!("`{key}` in [{section}] has no effect: did you mean `{near}`?")),
            );
        }
    }
    found.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelt_settings_are_reported() {
        let typos = |text: &str| find_typos(&parse_ini(text.as_bytes()).unwrap()).join("\n");
        assert_eq!(
            typos("[defaults]\nforkz = 4"),
            "`forkz` in [defaults] has no effect: did you mean `forks`?"
        );
        assert_eq!(
            typos("[default]\nforks = 4\ntimeout=1"),
            "the section [default] has no effect: did you mean [defaults]?"
        );
        assert_eq!(
            typos("[defaults]\nforks = 4\nmine = 1\n[mine]\nforkz = 1\n[ssh_connection]\nretries = 2"),
            ""
        );
    }

    #[test]
    fn environment_overrides_file_and_file_overrides_default() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(
            dir.path().join("ansible.cfg"),
            "[defaults]\nforks = 20 ; many\nroles_path = roles:/x\n",
        )
        .unwrap();
        let env = |name: &str| match name {
            "ANSIBLE_TIMEOUT" => Some("7".to_owned()),
            "ANSIBLE_CONFIG" => Some(dir.path().join("ansible.cfg").display().to_string()),
            _ => None,
        };
        let settings = Settings::load(&env, Path::new("/")).unwrap();
        assert_eq!(settings.number("DEFAULT_FORKS"), Some(20));
        assert_eq!(settings.number("DEFAULT_TIMEOUT"), Some(7));
        assert_eq!(settings.source("DEFAULT_TIMEOUT"), &SettingSource::Env("ANSIBLE_TIMEOUT"));
        assert_eq!(settings.paths("DEFAULT_ROLES_PATH"), [dir.path().join("roles"), PathBuf::from("/x")]);
        assert_eq!(settings.text("DEFAULT_STRATEGY"), "linear");
    }

    /// The expected values are those of ansible-core 2.19.
    #[test]
    fn values_are_read_by_their_types() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("ansible.cfg");
        let base = dir.path().display().to_string();
        let read = |section: &str, key: &str, name: &str, text: &str, by_env: Option<&str>| {
            let content = if by_env.is_some() {
                "[defaults]\n".into()
            } else {
                format!("[{section}]\n{key} = {text}\n")
            };
            std::fs::write(&path, content).unwrap();
            let env = |asked: &str| match asked {
                "ANSIBLE_CONFIG" => Some(path.display().to_string()),
                "HOME" => Some("/home/me".to_owned()),
                "PLACE" => Some("/place".to_owned()),
                asked if Some(asked) == by_env => Some(text.to_owned()),
                _ => None,
            };
            let settings = Settings::load(&env, Path::new("/now"));
            settings
                .map(|settings| quorate_value::repr(&settings.value(name).unwrap()).replace(&base, "BASE"))
                .map_err(|error| error.to_string())
        };
        for (name, text, file, variable) in [
            ("DEFAULT_REMOTE_USER", "\"root\"", "'root'", "'\"root\"'"),
            ("DEFAULT_REMOTE_USER", "'root'", "'root'", "\"'root'\""),
            ("DEFAULT_REMOTE_USER", "\"a b\" c", "'\"a b\" c'", "'\"a b\" c'"),
            ("DEFAULT_REMOTE_USER", "$PLACE", "'$PLACE'", "'$PLACE'"),
            ("DEFAULT_FORKS", "20.0", "20", "20"),
            ("DEFAULT_FORKS", "1_0", "10", "10"),
            ("DEFAULT_FORKS", "1e2", "100", "100"),
            ("DEFAULT_BECOME", "On", "True", "True"),
            ("DEFAULT_BECOME", "\"yes\"", "False", "False"),
            ("DEFAULT_LOG_PATH", "$PLACE/x", "'/place/x'", "'/place/x'"),
            ("DEFAULT_LOG_PATH", "${PLACE}/x", "'/place/x'", "'/place/x'"),
            ("DEFAULT_LOG_PATH", "$NOWHERE/x", "'BASE/$NOWHERE/x'", "'/now/$NOWHERE/x'"),
            ("DEFAULT_LOG_PATH", "~/x", "'/home/me/x'", "'/home/me/x'"),
            ("DEFAULT_LOG_PATH", "~root/x", "'/root/x'", "'/root/x'"),
            ("DEFAULT_LOG_PATH", "{{CWD}}/x", "'/now/x'", "'/now/x'"),
            ("DEFAULT_LOG_PATH", "a/../x/./y//z", "'BASE/x/y/z'", "'/now/x/y/z'"),
            ("DEFAULT_LOG_PATH", "\"~/x\"", "'BASE/\"~/x\"'", "'/now/\"~/x\"'"),
            (
                "DEFAULT_ROLES_PATH",
                "a::~/b:$PLACE",
                "['BASE/a', 'BASE', '/home/me/b', '/place']",
                "['/now/a', '/now', '/home/me/b', '/place']",
            ),
            ("DEFAULT_HOST_LIST", "a , /b:/c", "['BASE/a', '/b:/c']", "['/now/a', '/b:/c']"),
            ("CALLBACKS_ENABLED", "\"a\", b", "['a', 'b']", "['a', 'b']"),
            ("DEFAULT_GATHERING", "smart", "'smart'", "'smart'"),
        ] {
            let key = KEYS.iter().find(|key| key.name == name).unwrap();
            let (section, ini) = key.ini[0];
            assert_eq!(read(section, ini, name, text, None).as_deref(), Ok(file), "{name} = {text}");
            assert_eq!(
                read(section, ini, name, text, Some(key.env[0])).as_deref(),
                Ok(variable),
                "{name}: {text}"
            );
        }
        for (name, text, why) in [
            ("DEFAULT_FORKS", "2.5", "Invalid value provided for 'integer': '2.5'"),
            ("DEFAULT_FORKS", "\"20\"", "Invalid value provided for 'integer': '\"20\"'"),
            ("DEFAULT_FORKS", "nan", "Invalid value provided for 'integer': 'nan'"),
            ("DEFAULT_GATHERING", "Smart", "'Smart' is not one of implicit, explicit, smart"),
        ] {
            let key = KEYS.iter().find(|key| key.name == name).unwrap();
            let error = read(key.ini[0].0, key.ini[0].1, name, text, Some(key.env[0])).unwrap_err();
            assert_eq!(
                error,
                format!("Config '{name}' from 'env: {}' has an invalid value: {why}", key.env[0])
            );
        }
    }

    #[test]
    fn quotes_in_paths_are_reported() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("ansible.cfg"), "[defaults]\nroles_path = \"roles\"\n").unwrap();
        let path = dir.path().join("ansible.cfg").display().to_string();
        let env = |name: &str| (name == "ANSIBLE_CONFIG").then(|| path.clone());
        let settings = Settings::load(&env, Path::new("/")).unwrap();
        assert_eq!(
            settings.warnings,
            [format!(
                "{path}: the quotes in `roles_path = \"roles\"` are part of the path, as in Ansible: remove them"
            )]
        );
    }
}
