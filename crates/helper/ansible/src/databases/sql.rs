//! Inserts values into SQL, like Python's database clients.

use quorate_module::args::Args;
use quorate_value::Value;

/// Why values cannot be inserted into a query, with the messages of Python's database clients.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FillError {
    /// The query has more `%s` than there are positional values. Each client has a different message.
    #[error("{0}")]
    TooFew(&'static str),
    /// There are more positional values than the query has `%s`.
    #[error("not all arguments converted during string formatting")]
    TooMany,
    /// There is no value for `%(name)s`.
    #[error("'{0}'")]
    Unnamed(String),
    /// A `%` does not belong to a placeholder.
    #[error("a `%` that is not part of a placeholder must be written as `%%`")]
    Percent,
}

/// Replaces the placeholders of a query with `named_args` and `positional_args`. `sql` formats a value, and `too_few`
/// is the client's message if a positional value is missing.
pub fn fill(
    query: &str,
    args: &Args,
    sql: fn(&Value) -> String,
    too_few: &'static str,
) -> Result<String, FillError> {
    let (named, positional) = (args.dict("named_args"), args.list("positional_args"));
    let mut positional = positional.iter();
    let mut out = String::new();
    let mut rest = query;
    while let Some(at) = rest.find('%') {
        out.push_str(&rest[..at]);
        rest = &rest[at + 1..];
        if let Some(after) = rest.strip_prefix('%') {
            out.push('%');
            rest = after;
        } else if let Some(after) = rest.strip_prefix('s') {
            out.push_str(&sql(positional.next().ok_or(FillError::TooFew(too_few))?));
            rest = after;
        } else if let Some((name, after)) = rest.strip_prefix('(').and_then(|rest| rest.split_once(")s")) {
            let value =
                named.and_then(|named| named.get(name)).ok_or_else(|| FillError::Unnamed(name.to_owned()))?;
            out.push_str(&sql(value));
            rest = after;
        } else {
            return Err(FillError::Percent);
        }
    }
    if positional.next().is_some() {
        return Err(FillError::TooMany);
    }
    Ok(out + rest)
}
