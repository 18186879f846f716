//! Splits the text of a template into tokens: delimiters, whitespace control, strings and numbers as in Jinja2.
//!
//! In: text and a [`TemplateSyntax`]. Out: [`Token`]s with byte spans into the text.
//!
//! Not here: the grammar (`parser`).

use crate::error::{Error, Result, TemplateErrorKind, TemplatePosition};
use num_bigint::BigInt;
use quorate_value::{Span, Str, Value, str_repr};
use std::sync::Arc;

/// The syntax of a template: delimiters, whitespace, extensions. The `template` module and `#jinja2:` can change it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct TemplateSyntax {
    /// `{%`
    pub block_start: String,
    /// `%}`
    pub block_end: String,
    /// `{{`
    pub variable_start: String,
    /// `}}`
    pub variable_end: String,
    /// `{#`
    pub comment_start: String,
    /// `#}`
    pub comment_end: String,
    /// Prefix of line statements; empty if there are none.
    pub line_statement: String,
    /// Prefix of line comments; empty if there are none.
    pub line_comment: String,
    /// Whether the newline after a block is removed.
    pub trim_blocks: bool,
    /// Whether blanks before a block are removed if it begins its line.
    pub lstrip_blocks: bool,
    /// Whether the newline at the end of the text is kept.
    pub keep_trailing_newline: bool,
    /// The line end in the output.
    pub newline_sequence: String,
    /// Whether `\n` in a string inside `{{ }}` means a newline. In templates from YAML it does not: the backslash
    /// stays.
    pub escapes_in_output: bool,
    /// Whether `{% do %}` is supported (the extension `jinja2.ext.do`).
    pub do_statement: bool,
    /// Whether `{% break %}` and `{% continue %}` are supported (the extension `jinja2.ext.loopcontrols`).
    pub loop_controls: bool,
}

impl Default for TemplateSyntax {
    /// The style of templates in YAML.
    fn default() -> Self {
        TemplateSyntax {
            block_start: "{%".into(),
            block_end: "%}".into(),
            variable_start: "{{".into(),
            variable_end: "}}".into(),
            comment_start: "{#".into(),
            comment_end: "#}".into(),
            line_statement: String::new(),
            line_comment: String::new(),
            trim_blocks: true,
            lstrip_blocks: false,
            keep_trailing_newline: false,
            newline_sequence: "\n".into(),
            escapes_in_output: false,
            do_statement: false,
            loop_controls: false,
        }
    }
}

impl TemplateSyntax {
    /// The style of template files, for the `template` module and lookup.
    pub fn file() -> Self {
        TemplateSyntax { escapes_in_output: true, ..TemplateSyntax::default() }
    }

    /// The style after a first line `#jinja2: key: value, ...`, and the byte at which the template begins after it.
    pub(crate) fn with_header(&self, text: &str) -> Result<(TemplateSyntax, usize)> {
        let mut style = self.clone();
        if !text.starts_with(Str::TEMPLATE_HEADER) {
            return Ok((style, 0));
        }
        let bad = |what: String| Error::new(TemplateErrorKind::Syntax, what);
        let Some(end) = text.find('\n') else {
            return Err(bad("Missing newline after '#jinja2:' override.".to_owned()));
        };
        for pair in split_pairs(&text[Str::TEMPLATE_HEADER.len()..end]) {
            let Some((key, value)) = pair.split_once(':') else {
                return Err(bad(format!(
                    "failed to parse jinja2 override {}. Did you use something different from colon as key-value separator?",
                    str_repr(pair.trim())
                )));
            };
            let (key, value) = (key.trim(), value.trim());
            let unquoted = ['"', '\''].iter().find_map(|q| value.strip_prefix(*q)?.strip_suffix(*q));
            let text = unquoted
                .map_or_else(|| value.to_owned(), |inner| inner.replace("\\n", "\n").replace("\\r", "\r"));
            let flag = || match text.as_str() {
                "True" | "true" => Ok(true),
                "False" | "false" => Ok(false),
                _ => Err(bad(format!("{key} must be True or False"))),
            };
            match key {
                "block_start_string" => style.block_start = text,
                "block_end_string" => style.block_end = text,
                "variable_start_string" => style.variable_start = text,
                "variable_end_string" => style.variable_end = text,
                "comment_start_string" => style.comment_start = text,
                "comment_end_string" => style.comment_end = text,
                "line_statement_prefix" => style.line_statement = text,
                "line_comment_prefix" => style.line_comment = text,
                "newline_sequence" => style.newline_sequence = text,
                "trim_blocks" => style.trim_blocks = flag()?,
                "lstrip_blocks" => style.lstrip_blocks = flag()?,
                "keep_trailing_newline" => style.keep_trailing_newline = flag()?,
                other => return Err(bad(format!("Invalid '#jinja2:' override key {}.", str_repr(other)))),
            }
        }
        Ok((style, end + 1))
    }
}

/// Splits a text at the commas that are not in quotes.
fn split_pairs(text: &str) -> Vec<&str> {
    let mut out = Vec::new();
    let (mut start, mut quote) = (0, None);
    for (at, c) in text.char_indices() {
        match (c, quote) {
            ('"' | '\'', None) => quote = Some(c),
            (c, Some(open)) if c == open => quote = None,
            (',', None) => {
                out.push(&text[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    out.push(&text[start..]);
    out
}

/// The kind of a token, with its value.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum TokenKind {
    Data(Arc<str>),
    VariableBegin,
    VariableEnd,
    BlockBegin,
    BlockEnd,
    Name(Arc<str>),
    Text(Arc<str>),
    Number(Value),
    Op(&'static str),
    Eof,
}

/// A token and its position in bytes.
#[derive(Debug, Clone)]
pub(crate) struct Token {
    pub(crate) tok: TokenKind,
    pub(crate) start: usize,
    pub(crate) end: usize,
}

impl TokenKind {
    /// The kind as Jinja2's messages name it.
    pub(crate) fn describe(&self) -> String {
        match self {
            TokenKind::Data(_) => "template data / text".into(),
            TokenKind::VariableBegin => "begin of print statement".into(),
            TokenKind::VariableEnd => "end of print statement".into(),
            TokenKind::BlockBegin => "begin of statement block".into(),
            TokenKind::BlockEnd => "end of statement block".into(),
            TokenKind::Name(name) => name.to_string(),
            TokenKind::Text(_) => "string".into(),
            TokenKind::Number(Value::Float(_)) => "float".into(),
            TokenKind::Number(_) => "integer".into(),
            TokenKind::Op(op) => (*op).into(),
            TokenKind::Eof => "end of template".into(),
        }
    }
}

/// The longest operators come first, so that `//` is not read as two `/`.
const OPERATORS: [&str; 27] = [
    "==", "!=", ">=", "<=", "//", "**", "+", "-", "/", "*", "%", "~", "[", "]", "(", ")", "{", "}", ">", "<",
    "=", ".", ":", "|", ",", ";", "!",
];

/// Reads the tokens of the template that begins at this byte. All lines must end with `\n`.
///
/// An error comes with the tokens before it, because the parser may find an earlier error in them.
pub(crate) fn tokenize(text: &Arc<str>, style: &TemplateSyntax, begin: usize) -> (Vec<Token>, Option<Error>) {
    let mut lexer = Lexer {
        text,
        style,
        at: begin,
        out: Vec::new(),
        line_starting: true,
        kind: TemplateErrorKind::Syntax,
    };
    let error = lexer.root().err();
    lexer.push(TokenKind::Eof, text.len(), text.len());
    (lexer.out, error)
}

/// Reads the tokens of a bare expression, as in `when`.
pub(crate) fn tokenize_expression(text: &Arc<str>, style: &TemplateSyntax) -> (Vec<Token>, Option<Error>) {
    let kind = TemplateErrorKind::ExpressionSyntax;
    let mut lexer = Lexer { text, style, at: 0, out: Vec::new(), line_starting: true, kind };
    let error = lexer.code(None, true).err();
    lexer.push(TokenKind::Eof, text.len(), text.len());
    (lexer.out, error)
}

struct Lexer<'a> {
    text: &'a Arc<str>,
    style: &'a TemplateSyntax,
    at: usize,
    out: Vec<Token>,
    line_starting: bool,
    kind: TemplateErrorKind,
}

/// The kind of a tag that begins.
#[derive(Clone, Copy, PartialEq)]
enum Begin {
    Variable,
    Block,
    Comment,
    /// A line statement.
    Line,
    /// A line comment.
    LineComment,
}

impl Lexer<'_> {
    fn push(&mut self, tok: TokenKind, start: usize, end: usize) {
        self.out.push(Token { tok, start, end });
    }

    fn fail<T>(&self, message: impl Into<String>, start: usize, end: usize) -> Result<T> {
        let text = Arc::clone(self.text);
        let place = TemplatePosition { template: None, origin: Span::default(), text, start, end };
        Err(Error::new(self.kind.clone(), message).at(|| place))
    }

    fn rest(&self) -> &str {
        &self.text[self.at..]
    }

    /// Finds the next tag: its first byte, its kind, and the byte after its opening delimiter. If two delimiters begin
    /// at the same byte, the longer one counts.
    fn next_begin(&self, from: usize) -> Option<(usize, Begin, usize)> {
        let tags = [
            (Begin::Comment, self.style.comment_start.as_str()),
            (Begin::Block, self.style.block_start.as_str()),
            (Begin::Variable, self.style.variable_start.as_str()),
            (Begin::Line, self.style.line_statement.as_str()),
            (Begin::LineComment, self.style.line_comment.as_str()),
        ];
        // one search for all delimiters: for each tag, a search for one that never comes would read the whole rest
        let firsts = tags.map(|(_, delimiter)| delimiter.chars().next());
        self.text[from..].match_indices(|c| firsts.contains(&Some(c))).find_map(|(found, _)| {
            let at = from + found;
            let there = tags.into_iter().filter_map(|(begin, delimiter)| {
                let is_there = !delimiter.is_empty() && self.text[at..].starts_with(delimiter);
                let start = is_there.then(|| self.tag_start(from, at, begin)).flatten()?;
                Some((start, begin, at + delimiter.len()))
            });
            there.min_by_key(|(start, _, after)| (*start, std::cmp::Reverse(*after)))
        })
    }

    /// The first byte of a tag whose delimiter is at `at`: the blanks before a line statement or comment belong to it.
    /// `None` for a line statement that is not the first text of its line.
    fn tag_start(&self, from: usize, at: usize, begin: Begin) -> Option<usize> {
        if !matches!(begin, Begin::Line | Begin::LineComment) {
            return Some(at);
        }
        let start = from + self.text[from..at].trim_end_matches([' ', '\t', '\u{b}']).len();
        let first = start == 0 || self.text[..start].ends_with('\n');
        // a comment may follow a statement on its line
        (first || begin == Begin::LineComment).then_some(start)
    }

    fn data(&mut self, start: usize, end: usize) {
        if start >= end {
            return;
        }
        let mut text = &self.text[start..end];
        // without `keep_trailing_newline`, the last newline of the template is removed
        if end == self.text.len() && !self.style.keep_trailing_newline {
            text = text.strip_suffix('\n').unwrap_or(text);
        }
        if text.is_empty() {
            return;
        }
        let newline = self.style.newline_sequence.as_str();
        let data = if newline == "\n" { Arc::from(text) } else { Arc::from(text.replace('\n', newline)) };
        self.push(TokenKind::Data(data), start, end);
    }

    /// The end of the data before a tag, after whitespace control.
    fn trimmed_end(&self, start: usize, end: usize, sign: Option<u8>, begin: Begin) -> usize {
        let text = &self.text[start..end];
        if sign == Some(b'-') {
            return start + text.trim_end().len();
        }
        if sign != Some(b'+') && self.style.lstrip_blocks && begin != Begin::Variable {
            let line = text.rfind('\n').map_or(0, |newline| newline + 1);
            if (line > 0 || self.line_starting) && text[line..].chars().all(char::is_whitespace) {
                return start + line;
            }
        }
        end
    }

    fn root(&mut self) -> Result<()> {
        while self.at < self.text.len() {
            let start = self.at;
            let Some((tag, begin, after)) = self.next_begin(start) else {
                self.data(start, self.text.len());
                self.at = self.text.len();
                break;
            };
            let sign = self.text.as_bytes().get(after).copied().filter(|b| matches!(b, b'-' | b'+'));
            let end = self.trimmed_end(start, tag, sign, begin);
            self.data(start, end);
            self.at = after + usize::from(sign.is_some());
            match begin {
                Begin::Comment => self.comment(tag)?,
                Begin::LineComment => {
                    self.at += self.rest().find('\n').unwrap_or(self.rest().len());
                    self.line_starting = false;
                }
                Begin::Line => {
                    self.push(TokenKind::BlockBegin, tag, self.at);
                    self.code(Some(Begin::Line), true)?;
                    self.line_starting = self.text[..self.at].ends_with('\n');
                }
                Begin::Variable => {
                    self.push(TokenKind::VariableBegin, tag, self.at);
                    self.code(Some(Begin::Variable), self.style.escapes_in_output)?;
                    self.line_starting = self.text[..self.at].ends_with('\n');
                }
                Begin::Block => {
                    if let Some(body) = self.keyword_tag(self.at, "raw", false) {
                        self.raw(tag, body)?;
                    } else {
                        self.push(TokenKind::BlockBegin, tag, self.at);
                        self.code(Some(Begin::Block), true)?;
                    }
                    self.line_starting = self.text[..self.at].ends_with('\n');
                }
            }
        }
        Ok(())
    }

    /// If `raw %}` or `endraw %}` is at `at`, the byte after it and its whitespace control.
    fn keyword_tag(&self, at: usize, word: &str, trim: bool) -> Option<usize> {
        let rest = &self.text[at..];
        let inner = rest.trim_start().strip_prefix(word)?.trim_start();
        let position = self.text.len() - inner.len();
        let end = self.style.block_end.as_str();
        if let Some(after) = inner.strip_prefix('-').and_then(|r| r.strip_prefix(end)) {
            return Some(self.text.len() - after.trim_start().len());
        }
        if let Some(after) = inner.strip_prefix('+').and_then(|r| r.strip_prefix(end)).filter(|_| trim) {
            return Some(self.text.len() - after.len());
        }
        inner.strip_prefix(end)?;
        let mut position = position + end.len();
        if trim && self.style.trim_blocks && self.text[position..].starts_with('\n') {
            position += 1;
        }
        Some(position)
    }

    fn raw(&mut self, tag: usize, body: usize) -> Result<()> {
        let mut from = body;
        // like Jinja2, accept an unclosed `raw` if nothing follows
        if body == self.text.len() {
            self.at = body;
            return Ok(());
        }
        while let Some(found) = self.text[from..].find(&self.style.block_start) {
            let open = from + found;
            let inside = open + self.style.block_start.len();
            let sign = self.text.as_bytes().get(inside).copied().filter(|b| matches!(b, b'-' | b'+'));
            if let Some(after) = self.keyword_tag(inside + usize::from(sign.is_some()), "endraw", true) {
                self.line_starting = self.text[..body].ends_with('\n');
                let end = self.trimmed_end(body, open, sign, Begin::Block);
                self.data(body, end);
                self.at = after;
                return Ok(());
            }
            from = inside;
        }
        self.fail("Missing end of raw directive", tag, body)
    }

    fn comment(&mut self, tag: usize) -> Result<()> {
        let end = self.style.comment_end.as_str();
        let Some(found) = self.rest().find(end) else {
            return self.fail("Missing end of comment tag", tag, self.at);
        };
        let body_end = self.at + found;
        let sign = self.text[..body_end].bytes().next_back().filter(|_| found > 0);
        let mut after = body_end + end.len();
        match sign {
            Some(b'-') => after = self.text.len() - self.text[after..].trim_start().len(),
            Some(b'+') => {}
            _ if self.style.trim_blocks && self.text[after..].starts_with('\n') => after += 1,
            _ => {}
        }
        self.at = after;
        self.line_starting = self.text[..after].ends_with('\n');
        Ok(())
    }

    /// If the tag ends here, the length of its closing delimiter, and the byte after the whitespace that is removed.
    fn tag_end(&self, begin: Begin) -> Option<(usize, usize)> {
        let rest = self.rest();
        if begin == Begin::Line {
            // blank lines after a line statement belong to it
            let blank = rest.len() - rest.trim_start().len();
            let eaten = if blank == rest.len() { blank } else { rest[..blank].rfind('\n')? + 1 };
            return Some((eaten, self.at + eaten));
        }
        let end = match begin {
            Begin::Variable => self.style.variable_end.as_str(),
            _ => self.style.block_end.as_str(),
        };
        if let Some(after) = rest.strip_prefix('-').and_then(|r| r.strip_prefix(end)) {
            return Some((1 + end.len(), self.text.len() - after.trim_start().len()));
        }
        if begin == Begin::Block
            && let Some(after) = rest.strip_prefix('+').and_then(|r| r.strip_prefix(end))
        {
            return Some((1 + end.len(), self.text.len() - after.len()));
        }
        let after = rest.strip_prefix(end)?;
        let eats = usize::from(begin == Begin::Block && self.style.trim_blocks && after.starts_with('\n'));
        Some((end.len(), self.text.len() - after.len() + eats))
    }

    /// Reads tokens up to the end of the tag, or of the text.
    fn code(&mut self, begin: Option<Begin>, escapes: bool) -> Result<()> {
        let mut open: Vec<&'static str> = Vec::new();
        loop {
            let rest = self.rest();
            if begin != Some(Begin::Line) || !open.is_empty() || self.tag_end(Begin::Line).is_none() {
                self.at += rest.len() - rest.trim_start().len();
            }
            let start = self.at;
            if open.is_empty()
                && let Some(begin) = begin
                && let Some((length, next)) = self.tag_end(begin)
            {
                let tok = if begin == Begin::Variable { TokenKind::VariableEnd } else { TokenKind::BlockEnd };
                self.push(tok, start, start + length);
                self.at = next;
                return Ok(());
            }
            if open.is_empty() && begin.is_none() && self.rest().starts_with(&self.style.variable_end) {
                self.at += self.style.variable_end.len();
                self.push(TokenKind::VariableEnd, start, self.at);
                continue;
            }
            let Some(first) = self.rest().chars().next() else { return Ok(()) };
            if first == '\'' || first == '"' {
                self.string(first, escapes)?;
            } else if first.is_ascii_digit() {
                self.number()?;
            } else if first == '_' || first.is_alphabetic() {
                let name = self.rest();
                let length = name.find(|c: char| !(c == '_' || c.is_alphanumeric())).unwrap_or(name.len());
                let name = Arc::from(&name[..length]);
                self.at += length;
                self.push(TokenKind::Name(name), start, self.at);
            } else {
                let operator = OPERATORS.iter().find(|op| self.rest().starts_with(**op));
                match operator.copied() {
                    Some(op) if op != "!" => {
                        self.balance(op, &mut open)?;
                        self.at += op.len();
                        self.push(TokenKind::Op(op), start, self.at);
                    }
                    _ => {
                        let position = self.text[..start].chars().count();
                        let shown = str_repr(&first.to_string());
                        return self.fail(
                            format!("unexpected char {shown} at {position}"),
                            start,
                            start + first.len_utf8(),
                        );
                    }
                }
            }
        }
    }

    fn balance(&self, op: &'static str, open: &mut Vec<&'static str>) -> Result<()> {
        let closer = match op {
            "(" => ")",
            "[" => "]",
            "{" => "}",
            ")" | "]" | "}" => {
                return match open.pop() {
                    None => self.fail(format!("unexpected '{op}'"), self.at, self.at + 1),
                    Some(expected) if expected != op => {
                        self.fail(format!("unexpected '{op}', expected '{expected}'"), self.at, self.at + 1)
                    }
                    Some(_) => Ok(()),
                };
            }
            _ => return Ok(()),
        };
        open.push(closer);
        Ok(())
    }

    fn string(&mut self, quote: char, escapes: bool) -> Result<()> {
        let start = self.at;
        let bytes = self.text.as_bytes();
        let mut end = start + 1;
        let mut plain = true;
        loop {
            match bytes.get(end) {
                None => {
                    let position = self.text[..start].chars().count();
                    let shown = str_repr(&quote.to_string());
                    return self.fail(
                        format!("unexpected char {shown} at {position}"),
                        start,
                        self.text.len(),
                    );
                }
                Some(b'\\') => {
                    plain = false;
                    end += 2;
                }
                Some(&b) if b as char == quote => break,
                Some(_) => end += 1,
            }
        }
        let body = &self.text[start + 1..end];
        let value = if plain || !escapes {
            Arc::from(body)
        } else {
            match unescape(body) {
                Ok(text) => Arc::from(text),
                Err(TruncatedEscape(letter)) => {
                    let message =
                        format!("'unicodeescape' codec can't decode bytes: truncated \\{letter} escape");
                    return self.fail(message, start, end + 1);
                }
            }
        };
        self.at = end + 1;
        self.push(TokenKind::Text(value), start, end + 1);
        Ok(())
    }

    fn number(&mut self) -> Result<()> {
        let start = self.at;
        let rest = self.rest();
        // in `d.0.1`, the indexes 0 and 1 follow each other; this is not the number 0.1
        let after_dot = self.text[..start].ends_with('.');
        let (length, value) = if let Some(length) = float_length(rest).filter(|_| !after_dot) {
            let digits = rest[..length].replace('_', "");
            (length, Value::Float(digits.parse().unwrap_or(f64::INFINITY)))
        } else {
            let (length, radix) = integer_length(rest);
            let digits = rest[if radix == 10 { 0 } else { 2 }..length].replace('_', "");
            match BigInt::parse_bytes(digits.as_bytes(), radix) {
                Some(number) => (length, Value::integer(number)),
                None => return self.fail("invalid number", start, start + length),
            }
        };
        self.at += length;
        self.push(TokenKind::Number(value), start, self.at);
        Ok(())
    }
}

/// The length of a number's digits, with single underscores between them.
fn digits(text: &str, allowed: impl Fn(u8) -> bool) -> usize {
    let bytes = text.as_bytes();
    let mut at = 0;
    while at < bytes.len() {
        if allowed(bytes[at]) {
            at += 1;
        } else if at > 0 && bytes[at] == b'_' && bytes.get(at + 1).is_some_and(|&b| allowed(b)) {
            at += 2;
        } else {
            break;
        }
    }
    at
}

fn float_length(text: &str) -> Option<usize> {
    let digit = |b: u8| b.is_ascii_digit();
    let mut length = digits(text, digit);
    let mut float = false;
    if text[length..].starts_with('.') {
        let fraction = digits(&text[length + 1..], digit);
        if fraction > 0 {
            length += 1 + fraction;
            float = true;
        }
    }
    if text[length..].starts_with(['e', 'E']) {
        let sign = usize::from(text[length + 1..].starts_with(['+', '-']));
        let exponent = digits(&text[length + 1 + sign..], digit);
        if exponent > 0 {
            length += 1 + sign + exponent;
            float = true;
        }
    }
    float.then_some(length)
}

fn integer_length(text: &str) -> (usize, u32) {
    let bytes = text.as_bytes();
    if bytes[0] == b'0' {
        let radix = match bytes.get(1).map(u8::to_ascii_lowercase) {
            Some(b'x') => 16,
            Some(b'o') => 8,
            Some(b'b') => 2,
            _ => return (digits(text, |b| b == b'0'), 10),
        };
        let body = text[2..].strip_prefix('_').unwrap_or(&text[2..]);
        let length = digits(body, |b| (b as char).is_digit(radix));
        if length > 0 {
            return (text.len() - body.len() + length, radix);
        }
        return (1, 10);
    }
    (digits(text, |b| b.is_ascii_digit()), 10)
}

/// The letter of an escape such as `\x` that has too few digits.
#[derive(Debug)]
struct TruncatedEscape(char);

/// Replaces escapes like Python's `unicode-escape`. Unknown escapes stay as they are.
fn unescape(text: &str) -> Result<String, TruncatedEscape> {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(found) = rest.find('\\') {
        out.push_str(&rest[..found]);
        rest = &rest[found + 1..];
        let Some(c) = rest.chars().next() else {
            out.push('\\');
            break;
        };
        rest = &rest[c.len_utf8()..];
        match c {
            '\n' => {}
            '\\' | '\'' | '"' => out.push(c),
            'a' => out.push('\u{7}'),
            'b' => out.push('\u{8}'),
            'f' => out.push('\u{c}'),
            'n' => out.push('\n'),
            'r' => out.push('\r'),
            't' => out.push('\t'),
            'v' => out.push('\u{b}'),
            'x' | 'u' | 'U' => {
                let width = match c {
                    'x' => 2,
                    'u' => 4,
                    _ => 8,
                };
                let code = rest.get(..width).filter(|hex| hex.bytes().all(|b| b.is_ascii_hexdigit()));
                let code = code.and_then(|hex| u32::from_str_radix(hex, 16).ok());
                let Some(code) = code else {
                    return Err(TruncatedEscape(c));
                };
                match (char::from_u32(code), code) {
                    (Some(c), _) => out.push(c),
                    // Python's code for a byte of invalid UTF-8
                    (None, 0xdc80..=0xdcff) => {
                        out.push_str(&quorate_value::raw::decode(&[(code - 0xdc00) as u8]));
                    }
                    // a Rust string cannot have other lone surrogates
                    _ => out.push('\u{fffd}'),
                }
                rest = &rest[width..];
            }
            '0'..='7' => {
                let more = rest.bytes().take(2).take_while(|b| (b'0'..=b'7').contains(b)).count();
                let code = u32::from_str_radix(&format!("{c}{}", &rest[..more]), 8).unwrap_or(0);
                out.push(char::from_u32(code).unwrap_or('\u{fffd}'));
                rest = &rest[more..];
            }
            other => {
                out.push('\\');
                out.push(other);
            }
        }
    }
    out.push_str(rest);
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str, style: &TemplateSyntax) -> String {
        match tokenize(&crate::engine::normalize_line_ends(&Arc::from(text)), style, 0) {
            (_, Some(error)) => error.detail().to_owned(),
            (tokens, None) => tokens
                .iter()
                .map(|token| match &token.tok {
                    TokenKind::Data(text) => format!("{text:?}"),
                    TokenKind::Text(text) => format!("'{text}'"),
                    TokenKind::Number(number) => quorate_value::repr(number),
                    TokenKind::VariableBegin => "{{".into(),
                    TokenKind::VariableEnd => "}}".into(),
                    TokenKind::BlockBegin => "{%".into(),
                    TokenKind::BlockEnd => "%}".into(),
                    TokenKind::Eof => String::new(),
                    other => other.describe(),
                })
                .collect::<Vec<_>>()
                .join(" "),
        }
    }

    #[test]
    fn whitespace_control_removes_blanks_and_newlines() {
        let plain = TemplateSyntax::default();
        let strip = TemplateSyntax { lstrip_blocks: true, ..TemplateSyntax::default() };
        for (style, text, expected) in [
            (&plain, "{% if x %}\ny\n", r#"{% if x %} "y" "#),
            (&plain, "a {%- if x -%} \n b", r#""a" {% if x %} "b" "#),
            (&plain, "a\n  {% x +%}\nb", r#""a\n  " {% x %} "\nb" "#),
            (&strip, "a\n  {% x %}\nb", r#""a\n" {% x %} "b" "#),
            (&strip, "a\n  {%+ x %}\nb", r#""a\n  " {% x %} "b" "#),
            (&strip, "  {{ x }}", r#""  " {{ x }} "#),
            (&strip, "  {# c #}\n  {% x %}", r"{% x %} "),
            (&plain, "a{# c -#}  b", r#""a" "b" "#),
            (&plain, "{% raw %}\n{{ x }}\n{% endraw %}\ny", r#""\n{{ x }}\n" "y" "#),
            (&plain, "{%- raw -%} {{ x }} {%- endraw -%} y", r#""{{ x }}" "y" "#),
            (&plain, "a\r\nb\r\n", r#""a\nb" "#),
        ] {
            assert_eq!(shown(text, style), expected, "{text:?}");
        }
    }

    #[test]
    fn numbers_and_strings_are_read_as_in_python() {
        let file = TemplateSyntax::file();
        for (text, expected) in [
            ("{{ 1_000 0x1F 0b11 0o17 1e3 1.5e-3 00 }}", "{{ 1000 31 3 15 1000.0 0.0015 0 }} "),
            ("{{ a.0.1 }}", "{{ a . 0 . 1 }} "),
            (r"{{ 'a\n\x41\u00e9\101\q' }}", "{{ 'a\nAéA\\q' }} "),
            ("{{ {'a': {}} }}", "{{ { 'a' : { } } }} "),
            ("{{ 99999999999999999999 }}", "{{ 99999999999999999999 }} "),
        ] {
            assert_eq!(shown(text, &file), expected);
        }
        assert_eq!(shown(r"{{ 'a\n' }}", &TemplateSyntax::default()), "{{ 'a\\n' }} ");
    }

    #[test]
    fn syntax_errors_have_jinjas_messages() {
        for (text, expected) in [
            ("{{ 1 $ }}", "unexpected char '$' at 5"),
            ("{{ 'abc }}", "unexpected char \"'\" at 3"),
            ("{{ (1 }}", "unexpected '}', expected ')'"),
            ("{{ 1) }}", "unexpected ')'"),
            ("{# foo", "Missing end of comment tag"),
            ("{% raw %}x", "Missing end of raw directive"),
        ] {
            assert_eq!(shown(text, &TemplateSyntax::default()), expected);
        }
    }

    #[test]
    fn delimiters_can_be_changed() {
        let style = TemplateSyntax {
            variable_start: "[[".into(),
            variable_end: "]]".into(),
            block_start: "<%".into(),
            block_end: "%>".into(),
            ..TemplateSyntax::default()
        };
        assert_eq!(shown("{{ a }}[[ b[0] ]]<% if x %>", &style), r#""{{ a }}" {{ b [ 0 ] }} {% if x %} "#);
    }
}
