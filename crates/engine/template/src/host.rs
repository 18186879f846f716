//! The interfaces to the caller: its variables ([`Scope`], [`Object`]), and everything outside of templates
//! ([`Surroundings`]).
//!
//! **Invariant:** nothing here or elsewhere in this crate opens a file, reads the environment or starts a process.

use crate::dialect::Dialect;
use crate::error::{Error, Result, TemplateErrorKind};
use crate::lexer::TemplateSyntax;
use quorate_value::{Dict, Key, Span, Str, Value};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

/// The value of a variable.
#[derive(Clone)]
pub enum Var {
    /// Trusted templates in it are rendered when they are read, with the variables of the scope that returned it.
    Lazy(Value),
    /// The same, but with the variables of another scope, such as another host's.
    LazyIn(Value, Rc<dyn Scope>),
    /// A finished value, in which nothing is rendered.
    Final(Value),
    /// A mapping whose values are computed when they are used.
    Object(Rc<dyn Object>),
}

impl<T: Into<Value>> From<T> for Var {
    fn from(value: T) -> Self {
        Var::Lazy(value.into())
    }
}

/// The caller's variables.
pub trait Scope {
    /// The variable with this name. This must be cheap: values are shared, not copied.
    fn get(&self, name: &str) -> Option<Var>;

    /// All names, for `varnames` and for suggestions if a name is mistyped.
    fn names(&self) -> Vec<Arc<str>>;
}

impl Scope for Dict {
    fn get(&self, name: &str) -> Option<Var> {
        Dict::get(self, name).cloned().map(Var::Lazy)
    }

    fn names(&self) -> Vec<Arc<str>> {
        self.keys().filter_map(|key| key.as_str().map(Arc::from)).collect()
    }
}

/// A scope with additional variables, such as `item`, `ansible_loop` or a task's `vars`.
pub struct Layered<'a> {
    /// The additional variables, which take precedence.
    pub over: &'a Dict,
    /// The scope below them.
    pub under: &'a dyn Scope,
}

impl Scope for Layered<'_> {
    fn get(&self, name: &str) -> Option<Var> {
        Dict::get(self.over, name).cloned().map(Var::Lazy).or_else(|| self.under.get(name))
    }

    fn names(&self) -> Vec<Arc<str>> {
        let mut names = Scope::names(self.over);
        names.extend(self.under.names());
        names
    }
}

/// A mapping whose values are computed when they are used: `hostvars`, `vars`, `groups`.
pub trait Object {
    /// The type's name in Python, such as `HostVars`.
    fn type_name(&self) -> &'static str;

    /// The value at a key; `None` if the key does not exist.
    fn get(&self, key: &Key) -> Result<Option<Var>>;

    /// All keys, in order.
    fn keys(&self) -> Vec<Key>;

    /// Whether a key exists.
    fn contains(&self, key: &Key) -> bool {
        self.keys().contains(key)
    }

    /// The error for a missing key.
    fn missing(&self, key: &Key) -> Error {
        Error::undefined(format!(
            "object of type '{}' has no attribute {}",
            self.type_name(),
            quorate_value::repr(&key.to_value())
        ))
    }
}

/// The text of a template file.
#[derive(Debug, Clone)]
pub struct TemplateSource {
    /// Its path, for messages and for relative names in it.
    pub name: Arc<str>,
    /// The text, with its marks.
    pub text: Str,
}

/// A call of a lookup. Its terms and options are finished values.
#[derive(Debug, Clone)]
pub struct LookupCall {
    /// The name as written in the template.
    pub name: Arc<str>,
    /// The positional arguments.
    pub terms: Vec<Value>,
    /// The named arguments, without `wantlist` and `errors`.
    pub options: Dict,
}

/// The template that calls a lookup.
pub trait Caller {
    /// Renders a variable; `None` if it does not exist.
    fn variable(&self, name: &str) -> Result<Option<Value>>;

    /// The names of all variables.
    fn names(&self) -> Vec<Arc<str>>;

    /// Renders the templates in a value with the caller's variables.
    fn render(&self, value: &Value) -> Result<Value>;

    /// Renders a template file. The variables in `over` take precedence over the caller's. The result is text, or a
    /// native value if the template consists of a single expression.
    fn render_file(&self, source: &TemplateSource, style: &TemplateSyntax, over: &Dict) -> Result<Value>;

    /// The same as text, which stays text in every dialect.
    fn render_text(&self, source: &TemplateSource, style: &TemplateSyntax, over: &Dict) -> Result<Value>;
}

/// A message for the user, in addition to the result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// Ansible prints it after `[WARNING]: `.
    Warning(String),
    /// Ansible prints it after `[DEPRECATION WARNING]: `.
    Deprecation(String),
}

/// Everything outside of a template. Each method has a default: it does nothing, or returns nothing or a clear error.
pub trait Surroundings {
    /// Runs a lookup that reads files, commands or configuration. `None` if it does not exist.
    ///
    /// Text in its result is data. Mark it with [`Str::secret`] if it is secret.
    fn lookup(&self, call: &LookupCall, caller: &dyn Caller) -> Option<Result<Vec<Value>>> {
        let _ = (call, caller);
        None
    }

    /// Whether a lookup reads nothing but its arguments and variables, so that a template may use its result again.
    fn is_computation(&self, lookup: &str) -> bool {
        let _ = lookup;
        false
    }

    /// The results of variables that this rendering shares with those for other items of a loop.
    fn earlier_results(&self) -> Option<&crate::EarlierResults> {
        None
    }

    /// Called if the result of the whole rendering is `base` [joined](Value::joined) with `more`. If this returns true, the
    /// caller joins them, and the rendering returns `base`.
    fn joins_later(&self, _base: &Value, _more: &Value) -> bool {
        false
    }

    /// Called if the rendering draws a random value that has no seed.
    fn note_random_value(&self) {}

    /// Called for each round of a loop. An error ends a rendering that is about to exhaust the memory.
    fn check_memory(&self) -> Result<()> {
        Ok(())
    }

    /// Runs a filter or a test that [`crate::more_plugins`] has found. The input is the first term.
    fn plugin(&self, kind: &str, call: &LookupCall, caller: &dyn Caller) -> Option<Result<Value>> {
        let _ = (kind, call, caller);
        None
    }

    /// An environment variable of the controller.
    fn env(&self, name: &str) -> Option<String> {
        let _ = name;
        None
    }

    /// Finds the template for `include`, `import` and `extends`, relative to the template `from`.
    fn template(&self, name: &str, from: Option<&str>) -> Result<Option<TemplateSource>> {
        let _ = (name, from);
        Ok(None)
    }

    /// Decrypts a vaulted string.
    fn decrypt(&self, vaulted: &str) -> Result<Str> {
        let _ = vaulted;
        Err(Error::new(TemplateErrorKind::Undecryptable, "Attempting to decrypt but no vault secrets found."))
    }

    /// The vaulted string for which [`Self::decrypt`] has returned this text.
    fn ciphertext(&self, plain: &Str) -> Option<Str> {
        let _ = plain;
        None
    }

    /// Encrypts text with a password, for the `vault` filter.
    fn encrypt(&self, request: &EncryptRequest<'_>) -> Result<String> {
        let _ = request;
        Err(Error::new(TemplateErrorKind::Vault, "the filter `vault` is not available here"))
    }

    /// Decrypts text with a password, for the `unvault` filter.
    fn decrypt_with(&self, vaulted: &str, password: &str, vault_id: Option<&str>) -> Result<Str> {
        let _ = (vaulted, password, vault_id);
        Err(Error::new(TemplateErrorKind::Vault, "the filter `unvault` is not available here"))
    }

    /// The current time in microseconds since 1970 began in UTC.
    fn now_micros(&self) -> i128 {
        i128::from(jiff::Timestamp::now().as_microsecond())
    }

    /// The name of the controller's time zone, and its offset from UTC in seconds, at a point in time.
    fn local_zone(&self, unix_seconds: i64) -> (String, i32) {
        let Ok(moment) = jiff::Timestamp::from_second(unix_seconds) else {
            return ("UTC".to_owned(), 0);
        };
        let zone = jiff::tz::TimeZone::system();
        let info = zone.to_offset_info(moment);
        (info.abbreviation().to_owned(), info.offset().seconds())
    }

    /// Access to the controller's files, for filters and tests that need it.
    fn files(&self) -> Option<&dyn FileAccess> {
        None
    }

    /// Called when a variable has been read, with its text.
    fn read(&self, name: &str, text: &str) {
        let _ = (name, text);
    }

    /// Called when a template declares a text as a secret. Returns whether it is masked wherever it occurs; if not, the
    /// text gets the mark of a secret.
    fn register_secret(&self, secret: &str) -> bool {
        let _ = secret;
        false
    }

    /// Called when a secret has been converted to another form, such as Base64. The form must be masked separately.
    fn recoded(&self, secret: &str) {
        let _ = secret;
    }

    /// Called when text has been converted to another form. The caller must find out whether it contains a secret
    /// without a mark.
    fn recoded_from(&self, text: &str, form: &str) {
        let _ = (text, form);
    }

    /// The secrets in a text, with or without marks.
    fn secrets_in(&self, text: &str) -> Vec<String> {
        let _ = text;
        Vec::new()
    }

    /// Called when a text has been parsed, with the resulting data.
    fn parsed(&self, value: &Value) {
        let _ = value;
    }

    /// Called when a template that is itself secret has been rendered. Returns whether the result is secret because of
    /// the template's text: true for a vaulted `{{ user }}:word`, because of `word`, but not for a vaulted
    /// `{{ user }}`.
    fn rendered(&self, template: &str, result: &str) -> bool {
        let _ = (template, result);
        false
    }

    /// Called if the template at this position has a result that may be another one in [`Dialect::Text`].
    fn may_differ(&self, at: Span) {
        let _ = at;
    }

    /// Whether the project's release has this rule. It is asked only where that makes a difference.
    fn follows(&self, rule: crate::OlderRule) -> bool {
        let _ = rule;
        false
    }

    /// Called if an older dialect takes a variable as undefined because a part of it is.
    fn undefined_part(&self) {}

    /// Called for each variable that is read by its name, also in `hostvars`. The template gets what this returns.
    fn variable(&self, name: &str, var: Var) -> Var {
        let _ = name;
        var
    }

    /// Whether the value of this variable goes through [`Self::convert`]. A collection has to be rendered whole for that.
    fn converts(&self, _name: &str, _is_collection: bool) -> bool {
        false
    }

    /// Converts the rendered value of a variable to the type that the caller has declared for it.
    fn convert(&self, _name: &str, value: Value) -> Result<Value> {
        Ok(value)
    }

    /// Whether `to_yaml` writes the plain text of a vaulted value by default. Called only for such values.
    fn writes_vault_text(&self) -> bool {
        false
    }

    /// Called with a message for the user.
    fn notice(&self, notice: Notice) {
        drop(notice);
    }
}

/// The arguments of the `vault` filter.
#[derive(Clone, Copy)]
pub struct EncryptRequest<'a> {
    /// The plain text.
    pub plain: &'a str,
    /// The password.
    pub password: &'a str,
    /// The salt; `None` for a random one.
    pub salt: Option<&'a str>,
    /// The vault id in the header.
    pub vault_id: Option<&'a str>,
}

/// Access to the controller's files.
pub trait FileAccess {
    /// Whether the path exists. Follows symbolic links.
    fn exists(&self, path: &Path) -> bool;
    /// Whether it is a regular file. Follows symbolic links.
    fn is_file(&self, path: &Path) -> bool;
    /// Whether it is a directory. Follows symbolic links.
    fn is_dir(&self, path: &Path) -> bool;
    /// Whether the path itself is a symbolic link.
    fn is_link(&self, path: &Path) -> bool;
    /// Whether it is a mount point.
    fn is_mount(&self, path: &Path) -> bool;
    /// Whether both paths lead to the same file; `None` if one of them does not exist.
    fn same_file(&self, a: &Path, b: &Path) -> Option<bool>;
    /// Whether a file begins with these bytes; `None` if it cannot be read.
    fn begins_with(&self, path: &Path, bytes: &[u8]) -> Option<bool>;
    /// The path without symbolic links. Missing parts stay as they are.
    fn real_path(&self, path: &Path) -> PathBuf;
    /// The current directory.
    fn current_dir(&self) -> PathBuf;
    /// The home directory of a user, or of the current user if there is no name.
    fn home(&self, user: Option<&str>) -> Option<PathBuf>;
    /// The paths that match a shell pattern.
    fn glob(&self, pattern: &str) -> Vec<PathBuf>;
}

/// A world in which every method has its default.
pub struct NoSurroundings;

impl Surroundings for NoSurroundings {}

/// The variables and the world for a rendering.
#[derive(Clone, Copy)]
pub struct RenderContext<'a> {
    /// The variables.
    pub scope: &'a dyn Scope,
    /// Everything outside of the template.
    pub world: &'a dyn Surroundings,
    /// The releases of ansible-core whose results it has.
    pub dialect: Dialect,
}

impl<'a> RenderContext<'a> {
    /// A context with these variables, in which no other method of [`Surroundings`] does anything.
    pub fn new(scope: &'a dyn Scope) -> Self {
        RenderContext { scope, world: &NoSurroundings, dialect: Dialect::Current }
    }

    /// The same variables with this world.
    pub fn with_world(self, world: &'a dyn Surroundings) -> Self {
        RenderContext { world, ..self }
    }
}
