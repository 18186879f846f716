//! Converts a value to the type of a parameter, as ansible-core's `check_type_*` functions do.

use crate::spec::ParamType;
use quorate_system::users;
use quorate_value::{Dict, Span, Str, Value, from_json_str, literal, repr, str_of, to_json};

/// Where arguments are checked. Decides whether paths are expanded and which environment variables are read.
#[derive(Debug, Clone, Copy)]
pub enum CheckedOn<'a> {
    /// On the controller: paths stay as written, no environment is read.
    Controller,
    /// On the host: variables of the task's `environment` come before those of the helper process.
    Host(&'a [(String, String)]),
}

impl CheckedOn<'_> {
    /// The value of an environment variable; always `None` on the controller.
    pub fn var(&self, name: &str) -> Option<String> {
        match self {
            CheckedOn::Controller => None,
            CheckedOn::Host(task) => task
                .iter()
                .rev()
                .find(|(key, _)| key == name)
                .map(|(_, value)| value.clone())
                .or_else(|| std::env::var(name).ok()),
        }
    }

    /// Expands `$VAR`, `${VAR}`, `~` and `~user` in a path. On the controller, the path is returned as written.
    pub fn expand_path(&self, path: &str) -> String {
        if matches!(self, CheckedOn::Controller) {
            return path.to_owned();
        }
        let path = expand_vars(path, &|name| self.var(name));
        let Some(rest) = path.strip_prefix('~') else { return path };
        let (user, tail) = rest.find('/').map_or((rest, ""), |at| rest.split_at(at));
        let home = if user.is_empty() {
            self.var("HOME").or_else(|| users::current().map(|own| own.home))
        } else {
            users::by_name(user).map(|user| user.home)
        };
        match home {
            Some(home) => {
                let joined = format!("{}{tail}", home.trim_end_matches('/'));
                if joined.is_empty() { "/".into() } else { joined }
            }
            None => path,
        }
    }
}

/// Replaces `$NAME` and `${NAME}`; unknown variables stay as written.
pub fn expand_vars(text: &str, var: &dyn Fn(&str) -> Option<String>) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('$') {
        out.push_str(&rest[..at]);
        let after = &rest[at + 1..];
        let (name, length) = if let Some(inner) = after.strip_prefix('{') {
            match inner.find('}') {
                Some(end) => (&inner[..end], end + 3),
                None => ("", 1),
            }
        } else {
            let end = after.find(|c: char| !(c.is_ascii_alphanumeric() || c == '_')).unwrap_or(after.len());
            (&after[..end], end + 1)
        };
        match (!name.is_empty()).then(|| var(name)).flatten() {
            Some(value) => out.push_str(&value),
            None => out.push_str(&rest[at..at + length]),
        }
        rest = &rest[at + length..];
    }
    out + rest
}

/// Why a value cannot be converted to a parameter's type. The text is the last part of ansible-core's message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConvertError {
    /// A string or number that is not a valid boolean.
    #[error(
        "The value '{0}' is not a valid boolean. Valid booleans include: 0, 1, 'y', 'true', 'yes', 'no', 'f', 't', 'off', 'on', '1', '0', 'n', 'false'"
    )]
    Boolean(String),
    /// Not an integer; the value as Python's `repr` prints it.
    #[error("\"{0}\" cannot be converted to an int")]
    Integer(String),
    /// Values of this type cannot be converted to the other type.
    #[error("<class '{from}'> cannot be converted to a {to}")]
    Type {
        /// Python's name of the value's type.
        from: &'static str,
        /// The parameter's type.
        to: &'static str,
    },
    /// Begins with `{`, but is neither JSON nor a Python dictionary.
    #[error("unable to evaluate string as dictionary")]
    Literal,
    /// A part of `key=value` text has no `=`.
    #[error("unable to evaluate string in the \"key=value\" format as dictionary")]
    KeyValue,
    /// Text without `{` at the start and without `=`.
    #[error("dictionary requested, could not parse JSON or key=value")]
    Dictionary,
}

/// Converts a value to `kind`.
pub fn convert(kind: ParamType, value: &Value, place: CheckedOn<'_>) -> Result<Value, ConvertError> {
    let wrong_type = |to| ConvertError::Type { from: value.type_name(), to };
    match kind {
        ParamType::Raw => Ok(value.clone()),
        ParamType::Str => Ok(to_text(value)),
        ParamType::Path => Ok(match to_text(value) {
            Value::Str(text) => {
                let expanded = with_folder(place.expand_path(&text), place);
                if expanded == text.as_str() { Value::Str(text) } else { derived(&text, expanded) }
            }
            other => other,
        }),
        ParamType::Bool => match value {
            Value::Bool(_) => Ok(value.clone()),
            Value::Str(_) | Value::Int(_) | Value::Float(_) | Value::Big(_) => {
                value.to_bool_loose().map(Value::Bool).ok_or_else(|| ConvertError::Boolean(str_of(value)))
            }
            _ => Err(wrong_type("bool")),
        },
        ParamType::Int => to_integer(value).ok_or_else(|| ConvertError::Integer(repr(value))),
        ParamType::Float => match value {
            Value::Float(_) => Ok(value.clone()),
            Value::Int(number) => Ok(Value::Float(*number as f64)),
            Value::Bool(flag) => Ok(Value::Float(f64::from(u8::from(*flag)))),
            Value::Str(text) => text.trim().parse().map(Value::Float).map_err(|_| wrong_type("float")),
            _ => Err(wrong_type("float")),
        },
        ParamType::List => match value {
            Value::List(_) => Ok(value.clone()),
            Value::Str(text) => {
                Ok(Value::list(text.split(',').map(|part| derived(text, part)).collect::<Vec<_>>()))
            }
            Value::Int(_) | Value::Float(_) | Value::Bool(_) | Value::Big(_) => {
                Ok(Value::list([to_text(value)]))
            }
            _ => Err(wrong_type("list")),
        },
        ParamType::Dict => match value {
            Value::Dict(_) => Ok(value.clone()),
            Value::Str(text) => parse_dict(text).map(|it| if text.is_secret() { it.secret() } else { it }),
            _ => Err(wrong_type("dict")),
        },
        ParamType::Json | ParamType::JsonArg => match value {
            Value::Str(text) => Ok(derived(text, text.trim())),
            Value::List(_) | Value::Dict(_) => {
                let json = Str::from(to_json(value));
                Ok(Value::Str(if value.holds_secret() { json.secret() } else { json }))
            }
            _ => Err(wrong_type("json string")),
        },
        ParamType::Bytes => size(&str_of(value), 'B').map(Value::Int).ok_or_else(|| wrong_type("Byte value")),
        ParamType::Bits => size(&str_of(value), 'b').map(Value::Int).ok_or_else(|| wrong_type("Bit value")),
    }
}

fn to_text(value: &Value) -> Value {
    match value {
        Value::Str(_) => value.clone(),
        Value::Null => Value::empty(),
        other if other.holds_secret() => Value::Str(Str::from(str_of(other)).secret()),
        other => Value::from(str_of(other)),
    }
}

/// On a host, adds the folder to a relative path that begins with `-`: programs would read it as an option.
fn with_folder(path: String, place: CheckedOn<'_>) -> String {
    let is_option = path.starts_with('-') && path != "-" && matches!(place, CheckedOn::Host(_));
    if is_option { format!("./{path}") } else { path }
}

/// A string that was made from `original`: it is secret if that is.
pub(super) fn derived(original: &Str, text: impl Into<Str>) -> Value {
    let text = text.into();
    Value::Str(if original.is_secret() { text.secret() } else { text })
}

fn to_integer(value: &Value) -> Option<Value> {
    match value {
        Value::Int(_) | Value::Big(_) | Value::Bool(_) => Some(value.clone()),
        Value::Float(number) if number.fract() == 0.0 && number.abs() < 9e18 => {
            Some(Value::Int(*number as i64))
        }
        Value::Str(text) => {
            let text = text.trim().replace('_', "");
            if let Ok(number) = text.parse::<i64>() {
                return Some(Value::Int(number));
            }
            let number: f64 = text.parse().ok()?;
            (number.fract() == 0.0 && number.abs() < 9e18).then_some(Value::Int(number as i64))
        }
        _ => None,
    }
}

fn parse_dict(text: &str) -> Result<Value, ConvertError> {
    if text.starts_with('{') {
        return match from_json_str(text) {
            Ok(value @ Value::Dict(_)) => Ok(value),
            _ => match literal::value(text, Span::default()) {
                // The text may have come from a host.
                value @ Value::Dict(_) => Ok(value.untrusted()),
                _ => Err(ConvertError::Literal),
            },
        };
    }
    if text.contains('=') {
        return Ok(Value::dict(parse_kv(text)?));
    }
    Err(ConvertError::Dictionary)
}

/// Parses text such as `a=1, b="2 3"`. Pairs are separated by commas or spaces outside quotes; all values are strings.
pub fn parse_kv(text: &str) -> Result<Dict, ConvertError> {
    let mut fields = Vec::new();
    let (mut field, mut quote, mut escaped) = (String::new(), None, false);
    for c in text.trim().chars() {
        if escaped {
            field.push(c);
            escaped = false;
        } else if c == '\\' {
            escaped = true;
        } else if quote == Some(c) {
            quote = None;
        } else if quote.is_none() && (c == '"' || c == '\'') {
            quote = Some(c);
        } else if quote.is_none() && (c == ',' || c == ' ') {
            if !field.trim().is_empty() {
                fields.push(std::mem::take(&mut field));
            }
            field.clear();
        } else {
            field.push(c);
        }
    }
    if !field.trim().is_empty() {
        fields.push(field);
    }
    fields
        .iter()
        .map(|field| {
            let (key, value) = field.split_once('=').ok_or(ConvertError::KeyValue)?;
            Ok((key.to_owned(), Value::from(value)))
        })
        .collect()
}

/// Parses a size such as `10M`, `1.5 GB` or `3`. `unit` is `'B'` for bytes or `'b'` for bits.
pub fn size(text: &str, unit: char) -> Option<i64> {
    let text = text.trim();
    let split = text.find(|c: char| !(c.is_ascii_digit() || c == '.')).unwrap_or(text.len());
    let number: f64 = text[..split].parse().ok()?;
    let suffix = text[split..].trim();
    let Some(first) = suffix.chars().next() else { return Some(round_half_even(number)) };
    let power = match first.to_ascii_uppercase() {
        'B' => 0,
        'K' => 1,
        'M' => 2,
        'G' => 3,
        'T' => 4,
        'P' => 5,
        'E' => 6,
        'Z' => 7,
        'Y' => 8,
        _ => return None,
    };
    let rest = if power == 0 { suffix } else { &suffix[1..] };
    let word = if unit == 'B' { "byte" } else { "bit" };
    let good = rest.is_empty()
        || rest.chars().eq([unit])
        || (rest.to_lowercase().starts_with(word) && rest.chars().all(|c| c.is_ascii_alphabetic()));
    good.then(|| round_half_even(number * 1024f64.powi(power)))
}

/// Rounds as Python's `int(round(x))` does: halves to the even neighbour.
fn round_half_even(number: f64) -> i64 {
    let floor = number.floor();
    let fraction = number - floor;
    let up = fraction > 0.5 || (fraction == 0.5 && floor % 2.0 != 0.0);
    floor as i64 + i64::from(up)
}
