//! Errors and warnings about inventories.
//!
//! Each has a message, a position, the next step to try, and similar known names. The caller decides whether a source
//! that cannot be read stops the run (Ansible continues with the other sources).

use crate::range::RangeError;
use quorate_value::Span;
use quorate_yaml::YamlError;
use std::path::{Path, PathBuf};

/// Why a part of an inventory cannot be used.
#[derive(Debug, Clone, thiserror::Error)]
pub enum InventoryError {
    /// A file that cannot be read.
    #[error("cannot read `{}`: {problem}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The system's message.
        problem: String,
    },
    /// Invalid YAML.
    #[error("{0}")]
    Yaml(YamlError),
    /// Invalid TOML.
    #[error("invalid TOML: {message}")]
    Toml {
        /// The position.
        span: Span,
        /// The parser's message.
        message: String,
    },
    /// A value of the wrong type.
    #[error("{what} must be {wanted}, not {found}")]
    Shape {
        /// The position.
        span: Span,
        /// The value in words: "`hosts` of group `web`".
        what: String,
        /// The type it must have.
        wanted: &'static str,
        /// The type it has.
        found: String,
        /// What to write instead.
        hint: Option<String>,
    },
    /// An invalid line of an INI file.
    #[error("{message}")]
    Ini {
        /// The position.
        span: Span,
        /// What is wrong.
        message: String,
        /// ansible-core's message.
        ansible: String,
        /// What to write instead.
        hint: Option<String>,
    },
    /// An invalid host range.
    #[error("`{pattern}`: {problem}")]
    Range {
        /// The position.
        span: Span,
        /// The host entry.
        pattern: String,
        /// What is wrong.
        problem: RangeError,
    },
    /// A group that is not defined, but used.
    #[error("{used_in} refers to the group `{name}`, which is not defined")]
    UnknownGroup {
        /// The position.
        span: Span,
        /// The name.
        name: String,
        /// The section that refers to it.
        used_in: String,
        /// Similar names of groups that are defined.
        nearest: Vec<String>,
    },
    /// A group would contain itself.
    #[error("adding group `{child}` as child to `{parent}` creates a recursive dependency loop")]
    Loop {
        /// The position.
        span: Span,
        /// The parent.
        parent: String,
        /// The child.
        child: String,
    },
    /// `ansible_group_priority` is not an integer.
    #[error("`ansible_group_priority` of group `{group}` must be an integer, not `{value}`")]
    Priority {
        /// The position.
        span: Span,
        /// The group.
        group: String,
        /// The invalid value.
        value: String,
    },
    /// An inventory script that failed or returned invalid output.
    #[error("inventory script `{}`: {problem}", path.display())]
    Script {
        /// The script.
        path: PathBuf,
        /// What went wrong.
        problem: String,
    },
    /// An unknown plugin in `plugin:`.
    #[error("the inventory plugin `{name}` was not found")]
    UnknownPlugin {
        /// The position.
        span: Span,
        /// Its name.
        name: String,
        /// Similar names of known plugins.
        nearest: Vec<String>,
    },
    /// A known plugin that cannot load the file.
    #[error("the inventory plugin `{name}` {problem}")]
    Plugin {
        /// The position.
        span: Span,
        /// Its name.
        name: String,
        /// What is wrong, as the end of a sentence that starts with the plugin.
        problem: String,
    },
    /// An expression of `constructed` or `generator` that cannot be evaluated.
    #[error("cannot evaluate `{expression}`{}: {message}", host.as_deref().map_or_default(|host| format!(" for host `{host}`")))]
    Template {
        /// The position.
        span: Span,
        /// The expression.
        expression: String,
        /// The host for which the expression was evaluated, if any.
        host: Option<String>,
        /// The template engine's message.
        message: String,
    },
    /// An encrypted file that cannot be decrypted.
    #[error("cannot decrypt `{}`: {problem}", path.display())]
    Vault {
        /// The file.
        path: PathBuf,
        /// What went wrong.
        problem: String,
    },
    /// A plug-in in Python that cannot run, or has failed.
    #[error("{problem}")]
    External {
        /// The position of its name, if a file has it.
        span: Span,
        /// What went wrong.
        problem: String,
    },
    /// A file of variables that is encrypted with SOPS, and that no vars plug-in has decrypted.
    #[error("`{}` is encrypted with SOPS, and no vars plug-in decrypts it", path.display())]
    Sops {
        /// The file.
        path: PathBuf,
    },
    /// An invalid name of a group or a host.
    #[error("{problem}")]
    Name {
        /// The position.
        span: Span,
        /// What is wrong with it.
        problem: String,
        /// ansible-core's message.
        ansible: String,
    },
    /// A source that is neither a file nor a list of hosts.
    #[error("`{source_text}` is neither a file nor a list of hosts")]
    Missing {
        /// The source as given.
        source_text: String,
        /// Similar names of files in the same directory.
        nearest: Vec<String>,
    },
}

impl InventoryError {
    /// The position of the error, if it has one.
    pub fn span(&self) -> Option<Span> {
        use InventoryError as E;
        let span = match self {
            E::Yaml(error) => error.span(),
            E::Toml { span, .. }
            | E::Shape { span, .. }
            | E::Ini { span, .. }
            | E::Range { span, .. }
            | E::UnknownGroup { span, .. }
            | E::Loop { span, .. }
            | E::Priority { span, .. }
            | E::UnknownPlugin { span, .. }
            | E::Plugin { span, .. }
            | E::Template { span, .. }
            | E::External { span, .. }
            | E::Name { span, .. } => *span,
            E::Read { .. } | E::Script { .. } | E::Vault { .. } | E::Sops { .. } | E::Missing { .. } => {
                return None;
            }
        };
        span.is_known().then_some(span)
    }

    /// The file that the error is about, if the error has no exact position.
    pub fn path(&self) -> Option<&Path> {
        match self {
            InventoryError::Read { path, .. }
            | InventoryError::Script { path, .. }
            | InventoryError::Sops { path }
            | InventoryError::Vault { path, .. } => Some(path),
            _ => None,
        }
    }

    /// The message, preceded by its position if that is known: `group_vars/all.yml:2:1: …`.
    pub fn located(&self) -> String {
        self.span().map_or_else(|| self.to_string(), |span| format!("{span}: {self}"))
    }

    /// The next step to try, as an imperative sentence.
    pub fn hint(&self) -> Option<String> {
        use InventoryError as E;
        match self {
            E::Yaml(error) => error.help().map(str::to_owned),
            E::Shape { hint, .. } | E::Ini { hint, .. } => hint.clone(),
            E::Range { problem, .. } => Some(match problem {
                RangeError::Width => "Write `[001:100]`, or omit the leading zeros.".into(),
                RangeError::TooMany | RangeError::TooManyInAll => "Check the bounds of the range.".into(),
                RangeError::Unclosed => "Close the range with `]`, as in `web[01:10]`.".into(),
                _ => "Write a range as `web[01:10]` or `web[a:c]`, with a step as `web[01:10:2]`.".into(),
            }),
            E::UnknownGroup { name, .. } => {
                Some(format!("Define it with a section `[{name}]`, which may be empty."))
            }
            E::Loop { parent, child, .. } => {
                Some(format!("Remove `{child}` from the children of `{parent}`."))
            }
            E::Vault { .. } => {
                Some("Pass the password with `--vault-password-file` or `--ask-vault-pass`.".into())
            }
            E::Sops { .. } => Some(
                "Name it `….sops.yml`, and set `vars_plugins_enabled = host_group_vars,community.sops.sops` in ansible.cfg.".into(),
            ),
            E::UnknownPlugin { .. } => {
                Some("Install ansible-core and the plug-in's collection on this controller.".into())
            }
            E::Missing { .. } => {
                Some("Check the path; a list of hosts needs a comma, as in `-i host1,`.".into())
            }
            _ => None,
        }
    }

    /// ansible-core's message if it has one, since users and programs may search for it; otherwise the same as
    /// `Display`.
    pub fn ansible_text(&self) -> String {
        use InventoryError as E;
        match self {
            E::Yaml(error) => format!("YAML parsing failed: {error}"),
            E::Ini { ansible, .. } | E::Name { ansible, .. } => ansible.clone(),
            E::Range { problem, .. } => problem.ansible_text(),
            E::UnknownGroup { name, used_in, .. } if used_in.contains(":children]") => {
                format!("Section {} includes undefined group '{name}'.", used_in.trim_matches('`'))
            }
            E::UnknownGroup { name, used_in, .. } => {
                format!("Section {} not valid for undefined group '{name}'.", used_in.trim_matches('`'))
            }
            E::Loop { parent, child, .. } if parent == child => "can't add group to itself".into(),
            E::Loop { parent, child, .. } => {
                format!("Adding group '{child}' as child to '{parent}' creates a recursive dependency loop.")
            }
            E::Priority { value, .. } => format!("invalid literal for int() with base 10: '{value}'"),
            E::Script { problem, .. } => problem.clone(),
            E::Sops { .. } | E::UnknownPlugin { .. } => {
                format!("{self}. {}", self.hint().unwrap_or_default())
            }
            other => other.to_string(),
        }
    }

    /// Known names that are similar to the wrong one.
    pub fn nearest(&self) -> &[String] {
        match self {
            InventoryError::UnknownGroup { nearest, .. }
            | InventoryError::UnknownPlugin { nearest, .. }
            | InventoryError::Missing { nearest, .. } => nearest,
            _ => &[],
        }
    }
}

impl From<YamlError> for InventoryError {
    fn from(error: YamlError) -> Self {
        InventoryError::Yaml(error)
    }
}

/// A failed attempt to read a source with one plugin.
#[derive(Debug, Clone)]
pub struct FailedAttempt {
    /// Ansible's name of the plugin: `yaml`, `ini`, `script`, `toml`, `auto`.
    pub plugin: &'static str,
    /// The errors; never empty.
    pub errors: Vec<InventoryError>,
}

/// A source that could not be read.
#[derive(Debug, Clone)]
pub struct SourceFailure {
    /// The source as given; a path is absolute.
    pub source: String,
    /// The failed attempts. The plugin that fits the file best comes first.
    pub attempts: Vec<FailedAttempt>,
}

impl SourceFailure {
    /// The warnings that ansible-core prints about this source: one for each attempt, in ansible-core's order.
    pub fn ansible_warnings(&self) -> Vec<String> {
        let order = |plugin: &str| {
            ["host_list", "advanced_host_list", "script", "auto", "yaml", "ini", "toml"]
                .iter()
                .position(|known| *known == plugin)
        };
        let mut attempts: Vec<&FailedAttempt> = self.attempts.iter().collect();
        attempts.sort_by_key(|attempt| order(attempt.plugin));
        attempts
            .into_iter()
            .filter_map(|attempt| {
                let error =
                    attempt.errors.iter().find(|error| !matches!(error, InventoryError::Missing { .. }))?;
                let text = error.ansible_text();
                let text = match attempt.plugin {
                    "ini" => format!("Failed to parse inventory: {text}"),
                    "advanced_host_list" => format!("Invalid data from string, could not parse: {text}"),
                    _ => text,
                };
                Some(format!("Failed to parse inventory with '{}' plugin: {text}", attempt.plugin))
            })
            .collect()
    }

    /// The errors that matter to the user: those of the plugin that fits the file best.
    pub fn errors(&self) -> &[InventoryError] {
        self.attempts.first().map_or(&[], |attempt| &attempt.errors)
    }
}

/// Something that works, but is probably a mistake. `Display` gives Ansible's message if Ansible has one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InventoryWarning {
    /// No source could be read.
    #[error("No inventory was parsed, only implicit localhost is available")]
    NothingParsed,
    /// A source that could not be read.
    #[error("Unable to parse {source_text} as an inventory source")]
    Unparsed {
        /// The source.
        source_text: String,
    },
    /// A pattern that matches no host.
    #[error("Could not match supplied host pattern, ignoring: {pattern}")]
    NoMatch {
        /// The pattern.
        pattern: String,
        /// Similar names of hosts and groups.
        nearest: Vec<String>,
    },
    /// A subscript in the old form `web[0-1]`.
    #[error("Use [x:y] inclusive subscripts instead of [x-y] which has been removed")]
    OldSubscript {
        /// The pattern.
        pattern: String,
    },
    /// A name that both a group and a host have.
    #[error("Found both group and host with same name: {name}")]
    GroupAndHost {
        /// The name.
        name: String,
    },
    /// A group name that is not a valid variable name.
    #[error("Invalid characters were found in group names but not replaced, use -vvvv to see details")]
    GroupName {
        /// The name.
        name: String,
        /// The position.
        span: Span,
    },
    /// A group name that was changed into a valid variable name.
    #[error(
        "Invalid characters were found in group names and automatically replaced, use -vvvv to see details"
    )]
    GroupRenamed {
        /// The name as written.
        name: String,
        /// The new name.
        to: String,
        /// The position.
        span: Span,
    },
    /// More than one host named `localhost`, `127.0.0.1` or `::1`.
    #[error("A duplicate localhost-like entry was found ({second}). First found localhost was {first}")]
    SecondLocalhost {
        /// The one that is used as localhost.
        first: String,
        /// The other one.
        second: String,
    },
    /// A group that is neither a mapping nor empty.
    #[error("Skipping '{group}' as this is not a valid group definition")]
    NotAGroup {
        /// The group.
        group: String,
        /// The position.
        span: Span,
    },
    /// An unknown key in a group.
    #[error(
        "Skipping unexpected key ({key}) in group ({group}), only \"vars\", \"children\" and \"hosts\" are valid"
    )]
    UnknownKey {
        /// The group.
        group: String,
        /// The key.
        key: String,
        /// The position.
        span: Span,
        /// Keys that were probably intended.
        nearest: Vec<String>,
    },
    /// A key of a group with a value that is not a mapping.
    #[error("Skipping key ({key}) in group ({group}) as it is not a mapping, it is {found}")]
    NotAMapping {
        /// The group.
        group: String,
        /// The key.
        key: String,
        /// The type of the value.
        found: String,
        /// The position.
        span: Span,
        /// Keys that were probably intended.
        nearest: Vec<String>,
    },
    /// An option in a `plugin:` file that the plugin does not have.
    #[error("the inventory plugin `{plugin}` has no option `{key}`")]
    UnknownOption {
        /// The plugin.
        plugin: &'static str,
        /// The option.
        key: String,
        /// The position.
        span: Span,
        /// Options that were probably intended.
        nearest: Vec<String>,
    },
    /// An invalid host range that is used as a host name.
    #[error("Unable to parse address from hostname, leaving unchanged: {}", problem.ansible_text())]
    RangeAsName {
        /// The name.
        name: String,
        /// The position.
        span: Span,
        /// What is wrong with the range.
        problem: RangeError,
    },
    /// A variable name that templates cannot use.
    #[error("Accepting inventory variable with invalid name '{name}'")]
    VariableName {
        /// The name.
        name: String,
        /// The position.
        span: Span,
    },
    /// A value that includes a comment, because comments are not supported there.
    #[error(
        "the value of `{name}` includes the comment after it: in a `:vars` section, write comments on separate lines"
    )]
    CommentInValue {
        /// The variable.
        name: String,
        /// The position.
        span: Span,
    },
    /// Variables of a host that were set for the group with the same name, as in Ansible.
    #[error("variables of host `{name}` become variables of the group with the same name")]
    HostVarsToGroup {
        /// The name.
        name: String,
        /// The position.
        span: Span,
    },
    /// A warning from the YAML parser.
    #[error("{0}")]
    Yaml(quorate_yaml::YamlWarning),
    /// `group_vars` or `host_vars` is a file.
    #[error("Found {name} that is not a directory, skipping: {}", path.display())]
    NotADirectory {
        /// `group_vars` or `host_vars`.
        name: &'static str,
        /// The path.
        path: PathBuf,
    },
    /// An INI inventory with bytes that are not UTF-8.
    #[error("`{}` is not UTF-8; its invalid bytes are used unchanged", path.display())]
    NotUtf8 {
        /// The file.
        path: PathBuf,
        /// The position of the first of them.
        span: Span,
        /// The decoding error.
        problem: String,
    },
    /// The output of an inventory script on its standard error.
    #[error("{text}")]
    ScriptStderr {
        /// The script.
        path: PathBuf,
        /// The output.
        text: String,
    },
    /// Output of a script in a form that Ansible will not accept in the future.
    #[error("{problem}")]
    ScriptShape {
        /// The script.
        path: PathBuf,
        /// What is wrong with the output.
        problem: String,
    },
}

impl InventoryWarning {
    /// The position to show, if the warning has one.
    pub fn span(&self) -> Option<Span> {
        let span = match self {
            InventoryWarning::GroupName { span, .. }
            | InventoryWarning::GroupRenamed { span, .. }
            | InventoryWarning::NotAGroup { span, .. }
            | InventoryWarning::UnknownKey { span, .. }
            | InventoryWarning::NotAMapping { span, .. }
            | InventoryWarning::UnknownOption { span, .. }
            | InventoryWarning::RangeAsName { span, .. }
            | InventoryWarning::VariableName { span, .. }
            | InventoryWarning::CommentInValue { span, .. }
            | InventoryWarning::HostVarsToGroup { span, .. }
            | InventoryWarning::NotUtf8 { span, .. } => *span,
            InventoryWarning::Yaml(warning) => warning.span(),
            _ => return None,
        };
        span.is_known().then_some(span)
    }

    /// Known names that are similar to the wrong one.
    pub fn nearest(&self) -> &[String] {
        match self {
            InventoryWarning::NoMatch { nearest, .. }
            | InventoryWarning::UnknownKey { nearest, .. }
            | InventoryWarning::UnknownOption { nearest, .. }
            | InventoryWarning::NotAMapping { nearest, .. } => nearest,
            _ => &[],
        }
    }
}

/// The candidates that are similar to `name`, as owned strings.
pub(crate) fn nearest<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    quorate_yaml::nearest(name, candidates).into_iter().map(str::to_owned).collect()
}
