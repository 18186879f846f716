//! Errors of templates: kind, message, position, and the variables through which the position was reached.
//!
//! Out: [`Error`]. Its `Display` is the message of ansible-core 2.19, so that users can search for it. The position,
//! the chain of variables and similar names are separate fields.
//!
//! **Invariant:** if a secret was read, messages that may quote a value are hidden.

use quorate_value::Span;
use std::sync::Arc;

/// The result of everything in this crate.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The kind of a plug-in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PluginKind {
    Filter,
    Test,
}

impl PluginKind {
    /// The kind as a word.
    pub fn word(self) -> &'static str {
        match self {
            PluginKind::Filter => "filter",
            PluginKind::Test => "test",
        }
    }
}

/// The kind of an error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TemplateErrorKind {
    /// The template has a syntax error.
    Syntax,
    /// An expression (`when`, `that`, ...) has a syntax error.
    ExpressionSyntax,
    /// Something undefined was used. `default` and `is defined` handle this.
    Undefined,
    /// An error that Python would raise: a wrong type, a division by zero, a missing argument.
    Runtime,
    /// The same in a bare expression.
    ExpressionRuntime,
    /// A filter failed. The value is the filter's full name.
    Filter(Arc<str>),
    /// A test failed. The value is the test's full name.
    Test(Arc<str>),
    /// A lookup failed. The value is the lookup's name.
    Lookup(Arc<str>),
    /// The lookup does not exist.
    NoPlugin,
    /// A variable depends on itself, or templates are nested too deeply.
    Recursion,
    /// The result of a condition is not a boolean.
    Conditional,
    /// The result of the whole template is `omit`, but a value is needed.
    Omitted,
    /// Text cannot be encrypted or decrypted.
    Vault,
    /// A vaulted variable cannot be decrypted.
    Undecryptable,
    /// The same in a bare expression.
    UndecryptableExpression,
    /// The text came from a host or a command, so it must not be used as a template.
    Untrusted,
}

/// A position in a template.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TemplatePosition {
    /// The template's name, if it is a file.
    pub template: Option<Arc<str>>,
    /// The position in a source file at which the template's text begins, if it is known.
    pub origin: Span,
    /// The template's text.
    pub text: Arc<str>,
    /// The first byte of the part with the error.
    pub start: usize,
    /// The byte after that part.
    pub end: usize,
}

impl TemplatePosition {
    /// Line and column in the template's text, both counted from 1, the column in characters.
    pub fn position(&self) -> (u32, u32) {
        let before = self.text.get(..self.start.min(self.text.len())).unwrap_or(&self.text);
        let line = before.bytes().filter(|&b| b == b'\n').count();
        let column = before.rsplit('\n').next().map_or(0, |last| last.chars().count());
        (line as u32 + 1, column as u32 + 1)
    }

    /// The part of the template with the error.
    pub fn snippet(&self) -> &str {
        self.text.get(self.start..self.end).unwrap_or("")
    }
}

/// A variable through which the error was reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ErrorOrigin {
    /// The variable's name; `None` for an element of a list or mapping.
    pub variable: Option<Arc<str>>,
    /// The position of the variable's template.
    pub defined: Span,
}

/// An error in a template or in its input.
#[derive(Clone)]
pub struct Error(Box<Inner>);

#[derive(Clone)]
struct Inner {
    kind: TemplateErrorKind,
    detail: String,
    place: Option<TemplatePosition>,
    name: Option<Arc<str>>,
    plugin: Option<(PluginKind, Arc<str>)>,
    similar: Vec<String>,
    via: Vec<ErrorOrigin>,
    secret: bool,
    intro: &'static str,
}

impl Error {
    /// Creates an error without a position.
    pub fn new(kind: TemplateErrorKind, detail: impl Into<String>) -> Self {
        Error(Box::new(Inner {
            kind,
            detail: detail.into(),
            place: None,
            name: None,
            plugin: None,
            similar: Vec::new(),
            via: Vec::new(),
            secret: false,
            intro: "",
        }))
    }

    /// Creates an error that Python would raise while the template runs.
    pub fn runtime(detail: impl Into<String>) -> Self {
        Error::new(TemplateErrorKind::Runtime, detail)
    }

    /// Creates an error about something undefined.
    pub fn undefined(detail: impl Into<String>) -> Self {
        Error::new(TemplateErrorKind::Undefined, detail)
    }

    /// Creates the error that the variable `name` does not exist.
    pub fn unknown_variable(name: &str) -> Self {
        let mut error = Error::undefined(format!("'{name}' is undefined"));
        error.0.name = Some(Arc::from(name));
        error
    }

    /// The kind of the error.
    pub fn kind(&self) -> &TemplateErrorKind {
        &self.0.kind
    }

    /// Whether the error is about something undefined.
    pub fn is_undefined(&self) -> bool {
        self.0.kind == TemplateErrorKind::Undefined
    }

    /// The message without Ansible's introduction. It must not be shown if [`Error::is_secret`] is true.
    pub fn detail(&self) -> &str {
        &self.0.detail
    }

    /// The introduction before the message, which names the operation.
    pub fn intro(&self) -> &str {
        self.0.intro
    }

    /// The position of the error.
    pub fn place(&self) -> Option<&TemplatePosition> {
        self.0.place.as_ref()
    }

    /// The variable that does not exist.
    pub fn name(&self) -> Option<&str> {
        self.0.name.as_deref()
    }

    /// The filter or test that does not exist.
    pub fn unknown_plugin(&self) -> Option<(PluginKind, &str)> {
        self.0.plugin.as_ref().map(|(plugin, name)| (*plugin, &**name))
    }

    /// Existing names that are similar to the missing one, best first.
    pub fn similar(&self) -> &[String] {
        &self.0.similar
    }

    /// The variables through which the error was reached, innermost first.
    pub fn via(&self) -> &[ErrorOrigin] {
        &self.0.via
    }

    /// Whether a secret was read before the error, so that the message may quote it.
    pub fn is_secret(&self) -> bool {
        self.0.secret
    }

    /// Sets the position, if there is none yet.
    #[must_use]
    pub fn at(mut self, place: impl FnOnce() -> TemplatePosition) -> Self {
        if self.0.place.is_none() {
            self.0.place = Some(place());
        }
        self
    }

    /// Sets the position at which the template's text begins, if it is not known yet.
    #[must_use]
    pub(crate) fn written_at(mut self, span: Span) -> Self {
        if let Some(place) = &mut self.0.place
            && !place.origin.is_known()
        {
            place.origin = span;
        }
        self
    }

    /// Sets the template's name, if there is none yet.
    #[must_use]
    pub(crate) fn in_template(mut self, name: &Arc<str>) -> Self {
        if let Some(place) = &mut self.0.place
            && place.template.is_none()
        {
            place.template = Some(Arc::clone(name));
        }
        self
    }

    /// Adds a variable through which the error was reached.
    #[must_use]
    pub fn through(mut self, via: ErrorOrigin) -> Self {
        self.0.via.push(via);
        self
    }

    /// Sets the names that are similar to the missing one.
    #[must_use]
    pub fn with_similar(mut self, similar: Vec<String>) -> Self {
        self.0.similar = similar;
        self
    }

    /// Sets the filter or test that does not exist.
    #[must_use]
    pub fn without(mut self, plugin: PluginKind, name: Arc<str>) -> Self {
        self.0.plugin = Some((plugin, name));
        self
    }

    /// Sets the variable that the error is about.
    #[must_use]
    pub fn named(mut self, name: Arc<str>) -> Self {
        self.0.name = Some(name);
        self
    }

    /// Changes the kind.
    #[must_use]
    pub fn with_kind(mut self, kind: TemplateErrorKind) -> Self {
        self.0.kind = kind;
        self
    }

    /// Sets the introduction before the message.
    #[must_use]
    pub(crate) fn introduced(mut self, intro: &'static str) -> Self {
        self.0.intro = intro;
        self
    }

    /// Records that a secret was read before the error.
    #[must_use]
    pub fn secret(mut self) -> Self {
        self.0.secret = true;
        self
    }
}

impl std::fmt::Display for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // names of variables are not secret, but any other message may quote a value
        let detail = match self.0.kind {
            TemplateErrorKind::Undefined
            | TemplateErrorKind::Syntax
            | TemplateErrorKind::ExpressionSyntax
            | TemplateErrorKind::NoPlugin
            | TemplateErrorKind::Recursion => self.0.detail.as_str(),
            _ if self.0.secret => "<message hidden: it may contain a secret>",
            _ => self.0.detail.as_str(),
        };
        f.write_str(self.0.intro)?;
        match &self.0.kind {
            TemplateErrorKind::Syntax => write!(f, "Syntax error in template: {detail}"),
            TemplateErrorKind::ExpressionSyntax => match &self.0.place {
                Some(place) if ["{{", "{%", "{#"].iter().any(|tag| place.text.contains(tag)) => write!(
                    f,
                    "Syntax error in expression. Template delimiters are not supported in expressions: {detail}"
                ),
                _ => write!(f, "Syntax error in expression: {detail}"),
            },
            TemplateErrorKind::ExpressionRuntime => write!(f, "Error rendering expression: {detail}"),
            TemplateErrorKind::Runtime => write!(f, "Error rendering template: {detail}"),
            TemplateErrorKind::Undecryptable => {
                write!(f, "Error rendering template: Attempt to use undecryptable variable: {detail}")
            }
            TemplateErrorKind::UndecryptableExpression => {
                write!(f, "Error rendering expression: Attempt to use undecryptable variable: {detail}")
            }
            TemplateErrorKind::Filter(name) => write!(f, "The filter plugin '{name}' failed: {detail}"),
            TemplateErrorKind::Test(name) => write!(f, "The test plugin '{name}' failed: {detail}"),
            TemplateErrorKind::Lookup(name) => write!(f, "The lookup plugin '{name}' failed: {detail}"),
            TemplateErrorKind::Recursion => write!(f, "Recursive loop detected in template: {detail}"),
            TemplateErrorKind::Undefined
            | TemplateErrorKind::NoPlugin
            | TemplateErrorKind::Conditional
            | TemplateErrorKind::Omitted
            | TemplateErrorKind::Vault
            | TemplateErrorKind::Untrusted => f.write_str(detail),
        }
    }
}

impl std::fmt::Debug for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}: {self}", self.0.kind)?;
        if let Some(place) = &self.0.place {
            let (line, column) = place.position();
            write!(f, " at {line}:{column}")?;
        }
        Ok(())
    }
}

impl std::error::Error for Error {}

impl From<quorate_value::encoding::CodecError> for Error {
    fn from(error: quorate_value::encoding::CodecError) -> Self {
        Error::runtime(error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_count_characters() {
        let place = TemplatePosition {
            template: None,
            origin: Span::default(),
            text: Arc::from("ä\nöx"),
            start: 5,
            end: 6,
        };
        assert_eq!(place.position(), (2, 2));
        assert_eq!(place.snippet(), "x");
    }

    #[test]
    fn messages_that_may_quote_a_secret_are_hidden() {
        let error = Error::runtime("invalid literal 'hunter2'").secret();
        assert!(!error.to_string().contains("hunter2") && !format!("{error:?}").contains("hunter2"));
        assert!(Error::unknown_variable("x").secret().to_string().contains("'x' is undefined"));
    }
}
