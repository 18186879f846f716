//! Errors and warnings: the position, what is wrong, and how to correct it.

use quorate_value::Span;
use std::fmt;

/// Why a text cannot be read. `Display` prints only the message; [`YamlError::report`] returns everything.
#[derive(Debug, Clone, PartialEq)]
pub struct YamlError {
    inner: Box<Inner>,
}

#[derive(Debug, Clone, PartialEq)]
struct Inner {
    span: Span,
    message: String,
    context: Option<(Span, String)>,
    hint: Option<String>,
    problem: Option<String>,
    typo: Option<Typo>,
    others: Vec<YamlError>,
}

/// Common mistakes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Typo {
    /// A second `: ` in a value without quotes.
    Colon,
    /// A value that starts with `{{`, without quotes.
    Template,
    /// Text after a closing quote.
    Quote {
        /// Whether the value nevertheless ends with the same quote.
        within: bool,
    },
    /// A tab where YAML allows only spaces.
    Tab,
}

impl YamlError {
    /// Creates an error at a position.
    pub fn new(span: Span, message: impl Into<String>) -> Self {
        let message = message.into();
        YamlError {
            inner: Box::new(Inner {
                span,
                message,
                context: None,
                hint: None,
                problem: None,
                typo: None,
                others: Vec::new(),
            }),
        }
    }

    /// Adds a related position, and says why it is related.
    #[must_use]
    pub fn context(mut self, span: Span, what: impl Into<String>) -> Self {
        self.inner.context = Some((span, what.into()));
        self
    }

    /// Adds the next step to try, as an imperative sentence.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.inner.hint = Some(hint.into());
        self
    }

    /// Adds libyaml's message.
    #[must_use]
    pub(crate) fn problem(mut self, words: &str) -> Self {
        self.inner.problem = Some(words.to_owned());
        self
    }

    #[must_use]
    pub(crate) fn with_typo(mut self, typo: Option<Typo>) -> Self {
        self.inner.typo = typo;
        self
    }

    /// The common mistake that caused the error, if it was recognised.
    pub fn typo(&self) -> Option<Typo> {
        self.inner.typo
    }

    /// The message of libyaml, which other YAML parsers print, too; `None` if only Quorate rejects the text.
    pub fn libyaml(&self) -> Option<&str> {
        self.inner.problem.as_deref()
    }

    /// Combines errors into one: the first, with the others attached to it. Duplicates are dropped.
    pub(crate) fn all(errors: Vec<YamlError>) -> Option<YamlError> {
        let mut errors = errors.into_iter();
        let mut first = errors.next()?;
        for error in errors {
            // A syntax error is often found twice: as an invalid value, and again in the text after it.
            let same = |other: &YamlError| other.span() == error.span() && other.message() == error.message();
            if !same(&first) && !first.inner.others.iter().any(same) {
                first.inner.others.push(error);
            }
        }
        Some(first)
    }

    /// The position of the mistake.
    pub fn span(&self) -> Span {
        self.inner.span
    }

    /// What is wrong: a phrase in lower case, without a full stop.
    pub fn message(&self) -> &str {
        &self.inner.message
    }

    /// A related position, such as that of a quote that is never closed.
    pub fn related(&self) -> Option<(Span, &str)> {
        self.inner.context.as_ref().map(|(span, what)| (*span, what.as_str()))
    }

    /// The next step to try.
    pub fn help(&self) -> Option<&str> {
        self.inner.hint.as_deref()
    }

    /// Further errors in the same text.
    pub fn others(&self) -> &[YamlError] {
        &self.inner.others
    }

    /// The complete error in several lines: position, message, related position, hint, then the other errors.
    pub fn report(&self) -> String {
        use fmt::Write as _;
        let mut out = format!("{}: {}", self.inner.span, self.inner.message);
        if let Some((span, what)) = &self.inner.context {
            let _ = write!(out, "\n{span}: {what}");
        }
        if let Some(hint) = &self.inner.hint {
            let _ = write!(out, "\nhint: {hint}");
        }
        for other in &self.inner.others {
            let _ = write!(out, "\n{}", other.report());
        }
        out
    }
}

impl fmt::Display for YamlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.inner.message)
    }
}

impl std::error::Error for YamlError {}

/// A construct that is valid, but probably a mistake.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum YamlWarning {
    /// A key occurs twice in one mapping; the last value is used.
    DuplicateKey {
        /// The key as text.
        key: String,
        /// The position of the key whose value is discarded.
        first: Span,
        /// The position of the key whose value is used.
        second: Span,
    },
    /// A tag that ansible-core has deprecated.
    DeprecatedTag {
        /// The tag as written.
        tag: String,
        /// The position of the tag.
        span: Span,
        /// What to write instead.
        instead: &'static str,
    },
}

impl YamlWarning {
    /// The position to show.
    pub fn span(&self) -> Span {
        match self {
            YamlWarning::DuplicateKey { second, .. } => *second,
            YamlWarning::DeprecatedTag { span, .. } => *span,
        }
    }

    /// A related position, and why it is related.
    pub fn related(&self) -> Option<(Span, &'static str)> {
        match self {
            YamlWarning::DuplicateKey { first, .. } => Some((*first, "first set here")),
            YamlWarning::DeprecatedTag { .. } => None,
        }
    }
}

impl fmt::Display for YamlWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            YamlWarning::DuplicateKey { key, .. } => {
                write!(f, "the key `{key}` occurs twice in one mapping; the last value is used")
            }
            YamlWarning::DeprecatedTag { tag, instead, .. } => {
                write!(f, "the tag `{tag}` is deprecated; {instead}")
            }
        }
    }
}
