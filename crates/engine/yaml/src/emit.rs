//! Writes values as YAML, as `yaml.dump(…, Dumper=AnsibleDumper, allow_unicode=True)` does.
//!
//! In: a [`Value`] and an [`EmitStyle`]. Out: the same bytes as from ansible-core's `to_yaml` and `to_nice_yaml`.
//! Checked in `tests/it/emit.rs` against tables generated with ansible-core.
//!
//! Values that are shared in memory are written each time; anchors are never used. Encrypted values stay ciphertext
//! with the tag `!vault`.

use crate::libyaml::{EmitEvent, Emitter, Layout, ScalarStyle};
use crate::node::tag;
use crate::scalar::{self, ScalarTag};
use quorate_value::{Dict, Key, Str, Value, compare, float_repr};
use std::cmp::Ordering;

/// Layout of the YAML text. The names are those of `yaml.dump`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EmitStyle {
    /// Spaces per level. libyaml accepts 2 to 9, and uses 2 for any other number.
    pub indent: Option<i32>,
    /// The column at which long strings are folded; 80 if absent. A negative number disables folding.
    pub width: Option<i32>,
    /// Whether keys are sorted. If they cannot be compared, they keep their order.
    pub sort_keys: bool,
    /// Whether collections are written in flow style (`[a, b]`). If absent, only those that contain nothing but plain
    /// scalars.
    pub default_flow_style: Option<bool>,
    /// The style of all scalars, such as double quotes; if absent, libyaml chooses.
    pub default_style: Option<ScalarStyle>,
    /// Whether the text starts with a `---` line.
    pub explicit_start: bool,
    /// Whether the text ends with a `...` line.
    pub explicit_end: bool,
    /// Whether characters outside ASCII are written as they are, not as escapes.
    pub allow_unicode: bool,
    /// Whether strings with several lines are written as `|` blocks.
    pub literal_blocks: bool,
    /// Whether such blocks lose the blanks and invisible characters that would force quotes instead of a block.
    pub tidy_blocks: bool,
    /// Whether to write YAML's canonical form: with tags, double quotes, and one entry per line.
    pub canonical: bool,
    /// Whether untrusted strings that look like templates get the tag `!unsafe`.
    pub mark_unsafe: bool,
}

/// Whether a string looks like a template, but is from an untrusted source.
pub fn is_unsafe(text: &Str) -> bool {
    !text.is_trusted() && ["{{", "{%", "{#"].iter().any(|mark| text.contains(mark))
}

impl Default for EmitStyle {
    /// The style of Ansible's `to_yaml`.
    fn default() -> Self {
        EmitStyle {
            indent: None,
            width: None,
            sort_keys: true,
            default_flow_style: None,
            default_style: None,
            explicit_start: false,
            explicit_end: false,
            allow_unicode: true,
            literal_blocks: false,
            tidy_blocks: false,
            canonical: false,
            mark_unsafe: false,
        }
    }
}

impl EmitStyle {
    /// The style of Ansible's `to_nice_yaml`.
    pub fn nice() -> Self {
        EmitStyle { indent: Some(4), default_flow_style: Some(false), ..EmitStyle::default() }
    }
}

/// Why a value cannot be written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EmitError {
    /// The value contains `omit`, which has no form in YAML.
    #[error("`omit` cannot be written as YAML")]
    Omit,
    /// The value nests too deep for any parser.
    #[error("more than {MAX_LEVELS} levels of nesting")]
    TooDeep,
    /// libyaml rejected the value, for this reason.
    #[error("cannot write YAML: {0}")]
    Refused(String),
}

/// The deepest nesting that is written. PyYAML fails much earlier, at Python's recursion limit.
const MAX_LEVELS: usize = 1000;

/// Writes the value as one YAML document.
pub fn to_yaml(value: &Value, style: &EmitStyle) -> Result<String, EmitError> {
    let layout = Layout {
        indent: style.indent.unwrap_or(0),
        width: style.width.unwrap_or(0),
        unicode: style.allow_unicode,
        explicit_start: style.explicit_start,
        explicit_end: style.explicit_end,
        canonical: style.canonical,
    };
    let astral = (style.allow_unicode && any_text(value, &|text| text.chars().any(is_astral)))
        .then(|| Astral::for_value(value));
    let mut writer = Writer { emitter: Emitter::new(layout)?, style, astral };
    writer.value(value, 0)?;
    let text = writer.emitter.finish()?;
    Ok(match writer.astral {
        Some(astral) => astral.restore(&text),
        None => text,
    })
}

struct Writer<'s> {
    emitter: Emitter,
    style: &'s EmitStyle,
    astral: Option<Astral>,
}

fn is_astral(c: char) -> bool {
    c as u32 > 0xffff
}

fn any_text(value: &Value, test: &impl Fn(&str) -> bool) -> bool {
    match value {
        Value::Str(text) | Value::Vault(text) => test(text),
        Value::List(items) => items.iter().any(|item| any_text(item, test)),
        Value::Dict(entries) => {
            entries.iter().any(|(key, value)| key.as_str().is_some_and(test) || any_text(value, test))
        }
        _ => false,
    }
}

/// Placeholder for characters beyond U+FFFF. The libyaml in PyYAML's releases escapes them as `\U0001F600`, newer
/// versions write them as they are. So each one is replaced by two characters that every libyaml escapes, with the same
/// number of columns. In the output, the escaped placeholder is replaced by the character's escape.
struct Astral {
    placeholder: [char; 2],
    escaped: String,
    /// The characters that the placeholders replace, in the order of the output.
    replaced: Vec<char>,
}

impl Astral {
    /// Chooses a placeholder that cannot be confused with any string in the value.
    fn for_value(value: &Value) -> Self {
        let pick = |c1: u32| {
            let placeholder = ['\u{fffe}', char::from_u32(c1).expect("control characters are characters")];
            Astral { placeholder, escaped: format!("\\uFFFE\\x{c1:02X}"), replaced: Vec::new() }
        };
        let free = (0x90..=0x9f).map(pick).find(|astral| {
            let raw: String = astral.placeholder.iter().collect();
            // A string with the text `\uFFFE` and the placeholder's second character is written almost like the
            // placeholder.
            let mixed = format!("uFFFE{}", astral.placeholder[1]);
            let taken =
                |text: &str| [&raw, &mixed, &astral.escaped].iter().any(|it| text.contains(it.as_str()));
            !any_text(value, &taken)
        });
        free.unwrap_or_else(|| pick(0x80))
    }

    fn hide(&mut self, text: &str) -> String {
        let mut out = String::with_capacity(text.len() + 1);
        for c in text.chars() {
            if is_astral(c) {
                out.extend(self.placeholder);
                self.replaced.push(c);
            } else {
                out.push(c);
            }
        }
        out
    }

    fn restore(&self, text: &str) -> String {
        let mut parts = text.split(&self.escaped);
        let mut out = parts.next().unwrap_or("").to_owned();
        for (part, c) in parts.zip(&self.replaced) {
            out += &format!("\\U{:08X}", *c as u32);
            out += part;
        }
        out
    }
}

impl Writer<'_> {
    fn put(&mut self, output: &EmitEvent<'_>) -> Result<(), EmitError> {
        self.emitter.write(output)
    }

    fn value(&mut self, value: &Value, level: usize) -> Result<(), EmitError> {
        if level > MAX_LEVELS {
            return Err(EmitError::TooDeep);
        }
        match value {
            Value::Null => self.scalar(ScalarTag::Null, "null"),
            Value::Bool(flag) => self.scalar(ScalarTag::Bool, if *flag { "true" } else { "false" }),
            Value::Int(number) => self.scalar(ScalarTag::Int, &number.to_string()),
            Value::Big(number) => self.scalar(ScalarTag::Int, &number.to_string()),
            Value::Float(number) => self.scalar(ScalarTag::Float, &float_text(*number)),
            Value::Str(text) if text.is_date() => self.scalar(ScalarTag::Timestamp, text),
            Value::Str(text) if self.style.mark_unsafe && is_unsafe(text) => self.put(&EmitEvent::Scalar {
                tag: tag::UNSAFE,
                text,
                plain: false,
                quoted: false,
                style: Some(ScalarStyle::SingleQuoted),
            }),
            Value::Str(text) => self.scalar(ScalarTag::Str, text),
            Value::Vault(text) => self.put(&EmitEvent::Scalar {
                tag: tag::VAULT,
                text,
                plain: false,
                quoted: false,
                style: Some(ScalarStyle::Literal),
            }),
            Value::Omit => Err(EmitError::Omit),
            Value::List(items) => {
                let flow = self.flow(items.iter());
                self.put(&EmitEvent::SequenceStart { flow })?;
                for item in items.iter() {
                    self.value(item, level + 1)?;
                }
                self.put(&EmitEvent::SequenceEnd)
            }
            Value::Dict(entries) => {
                let flow = self.flow(entries.values());
                self.put(&EmitEvent::MappingStart { flow })?;
                for (key, value) in self.ordered(entries) {
                    self.value(&key.to_value(), level + 1)?;
                    self.value(value, level + 1)?;
                }
                self.put(&EmitEvent::MappingEnd)
            }
        }
    }

    /// Returns whether a collection is written in flow style. Without a default, it is if all its values are scalars
    /// without a special style. Keys are always scalars, so they are not checked.
    fn flow<'v>(&self, mut children: impl Iterator<Item = &'v Value>) -> bool {
        self.style.default_flow_style.unwrap_or_else(|| {
            let styled = self.style.default_style.is_some_and(|style| style != ScalarStyle::Plain);
            children
                .all(|child| !styled && !matches!(child, Value::List(_) | Value::Dict(_) | Value::Vault(_)))
        })
    }

    fn ordered<'v>(&self, entries: &'v Dict) -> Vec<(&'v Key, &'v Value)> {
        let mut pairs: Vec<_> = entries.iter().collect();
        if self.style.sort_keys {
            // Python sorts only if every comparison works. Keys of the same kind can always be compared.
            let kind = |key: &Key| match key {
                Key::Str(_) => 0,
                Key::Null => 2,
                Key::Int(_) | Key::Bool(_) | Key::Float(_) => 1,
            };
            if pairs.windows(2).all(|pair| kind(pair[0].0) == kind(pair[1].0)) {
                pairs.sort_by(|(a, _), (b, _)| match (a, b) {
                    (Key::Str(a), Key::Str(b)) => a.cmp(b),
                    (a, b) => compare(&a.to_value(), &b.to_value()).unwrap_or(Ordering::Equal),
                });
            }
        }
        pairs
    }

    fn scalar(&mut self, kind: ScalarTag, text: &str) -> Result<(), EmitError> {
        let tag = match kind {
            ScalarTag::Null => "tag:yaml.org,2002:null",
            ScalarTag::Bool => "tag:yaml.org,2002:bool",
            ScalarTag::Int => "tag:yaml.org,2002:int",
            ScalarTag::Float => "tag:yaml.org,2002:float",
            ScalarTag::Timestamp => "tag:yaml.org,2002:timestamp",
            _ => "tag:yaml.org,2002:str",
        };
        // A plain scalar needs no tag if its text resolves to the same kind; a quoted one, if it is a string.
        let plain = scalar::resolve(text) == kind;
        let quoted = kind == ScalarTag::Str;
        let hidden = self.astral.as_mut().map(|astral| astral.hide(text));
        let text = hidden.as_deref().unwrap_or(text);
        let literal = self.style.literal_blocks && text.contains('\n');
        let tidy = (literal && self.style.tidy_blocks).then(|| tidied(text));
        let text = tidy.as_deref().unwrap_or(text);
        let style = if literal { Some(ScalarStyle::Literal) } else { self.style.default_style };
        self.put(&EmitEvent::Scalar { tag, text, plain, quoted, style })
    }
}

/// Removes what prevents a `|` block from a text with several lines: tabs (replaced by spaces), blanks at the ends of
/// lines, and invisible characters. Line breaks at the end are removed, too.
fn tidied(text: &str) -> String {
    let lines = text.lines().map(|line| {
        let mut out = String::with_capacity(line.len());
        let mut column = 0;
        for c in line.chars() {
            let blanks = 8 - column % 8;
            match c {
                '\t' => {
                    out.extend(std::iter::repeat_n(' ', blanks));
                    column += blanks;
                }
                c if c.is_control() => {}
                c => {
                    out.push(c);
                    column += 1;
                }
            }
        }
        out.truncate(out.trim_end_matches(' ').len());
        out
    });
    lines.collect::<Vec<_>>().join("\n").trim_end_matches('\n').to_owned()
}

/// Python's `repr` of the number, with the decimal point that YAML 1.1 requires before an exponent.
fn float_text(number: f64) -> String {
    let text = float_repr(number);
    match text.as_str() {
        "nan" => ".nan".to_owned(),
        "inf" => ".inf".to_owned(),
        "-inf" => "-.inf".to_owned(),
        _ if !text.contains('.') => text.replacen('e', ".0e", 1),
        _ => text,
    }
}
