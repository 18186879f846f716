//! What a value contains at any depth: its size, and the kinds of its parts.
//!
//! In: a value. Out: its [`Summary`], which costs nothing for a large part that was summarised before.
//!
//! **Invariant:** a part that occurs several times counts each time, as it does when the value is written as text.

use crate::{Key, Memo, Value};
use std::sync::Arc;

/// The longest text, and the most text in a value that is written, in bytes.
pub const MAX_TEXT: usize = 256 << 20;

/// The most parts of a value that is written as text, and the most items into which a text is split.
pub const MAX_PARTS: usize = 16_000_000;

const SECRET: u8 = 1;
const TRUSTED: u8 = 2;
const TEMPLATE: u8 = 4;
const MARKUP: u8 = 8;
const VAULT: u8 = 16;
const OMIT: u8 = 32;

static SUMMARIES: Memo<(), Summary> = Memo::new();

/// The size of a value, and the kinds of its parts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Summary {
    /// The number of items and entries.
    pub parts: usize,
    /// The length of all texts and keys.
    pub bytes: usize,
    kinds: u8,
}

/// Why a value is not written as text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TooLarge {
    /// It has more than [`MAX_TEXT`] bytes.
    #[error("the value has more than {} MB of text, which is the limit: select a part of it", MAX_TEXT >> 20)]
    Text,
    /// It has more than [`MAX_PARTS`] parts.
    #[error("the value has more than {} million parts, which is the limit: select a part of it", MAX_PARTS / 1_000_000)]
    Parts,
}

impl Summary {
    /// Whether it has secret text, or a vault.
    pub fn has_secret(self) -> bool {
        self.kinds & (SECRET | VAULT) != 0
    }

    /// Whether it has a template.
    pub fn has_template(self) -> bool {
        self.kinds & TEMPLATE != 0
    }

    /// Whether it has text with the mark of Jinja's `Markup`.
    pub fn has_markup(self) -> bool {
        self.kinds & MARKUP != 0
    }

    /// Whether it has anything that must be rendered, decrypted or removed.
    pub fn needs_rendering(self) -> bool {
        self.kinds & (TEMPLATE | VAULT | OMIT) != 0
    }

    /// Whether a template reads it as it is, and reads no secret in it.
    pub fn is_plain(self) -> bool {
        self.kinds & !TRUSTED == 0
    }

    /// A lower bound for the bytes that it takes in a frame.
    pub fn least_size(self) -> usize {
        self.parts.saturating_add(self.bytes)
    }

    pub(crate) fn may_have_trusted(self) -> bool {
        self.kinds & TRUSTED != 0
    }

    fn of_part(key: Option<&Key>, part: &Value) -> Summary {
        let own = Summary { parts: 1, bytes: key.and_then(Key::as_str).map_or(0, str::len), kinds: 0 };
        own.plus(part.summary())
    }

    fn plus(self, other: Summary) -> Summary {
        Summary {
            parts: self.parts.saturating_add(other.parts),
            bytes: self.bytes.saturating_add(other.bytes),
            kinds: self.kinds | other.kinds,
        }
    }
}

impl Value {
    /// Its size, and the kinds of its parts.
    pub fn summary(&self) -> Summary {
        let single = |bytes, kinds| Summary { parts: 0, bytes, kinds };
        match self {
            Value::Str(text) => {
                let kinds = (u8::from(text.is_secret()) * SECRET)
                    | (u8::from(text.is_trusted()) * TRUSTED)
                    | (u8::from(text.is_template()) * TEMPLATE)
                    | (u8::from(text.is_markup()) * MARKUP);
                single(text.len(), kinds)
            }
            Value::Vault(text) => single(text.len(), VAULT),
            Value::Omit => single(0, OMIT),
            // a decimal digit holds a little more than three bits
            Value::Big(number) => single(number.bits() as usize / 4, 0),
            Value::Null | Value::Bool(_) | Value::Int(_) | Value::Float(_) => single(0, 0),
            Value::List(items) => SUMMARIES.get_or(self, (), || {
                items.iter().fold(single(0, 0), |sum, item| sum.plus(Summary::of_part(None, item)))
            }),
            Value::Dict(entries) => SUMMARIES.get_or(self, (), || {
                entries.iter().fold(single(0, 0), |sum, (key, it)| sum.plus(Summary::of_part(Some(key), it)))
            }),
        }
    }

    /// Checks that the value is small enough to be written as text, or sent to a host.
    pub fn check_size(&self) -> Result<(), TooLarge> {
        match self.summary() {
            Summary { bytes, .. } if bytes > MAX_TEXT => Err(TooLarge::Text),
            Summary { parts, .. } if parts > MAX_PARTS => Err(TooLarge::Parts),
            _ => Ok(()),
        }
    }

    /// A list with the items of both lists, or a mapping with the entries of both mappings, of which those of `more` win.
    /// Its summary is known without a walk, so a value that grows step by step is not walked at each step.
    /// It is not copied either, unless another value shares it.
    pub fn joined(self, more: &Value) -> Option<Value> {
        let (sum, mut replaced) = (self.summary().plus(more.summary()), Summary::default());
        let (joined, length) = match (self, more) {
            (Value::List(items), Value::List(more)) => {
                let with_room = |shared: Arc<Vec<Value>>| {
                    let mut copy = Vec::with_capacity(shared.len() + more.len());
                    copy.extend_from_slice(&shared);
                    copy
                };
                let mut all = Arc::try_unwrap(items).unwrap_or_else(with_room);
                all.extend_from_slice(more);
                let length = all.len();
                (Value::list(all), length)
            }
            (Value::Dict(entries), Value::Dict(more)) => {
                let mut all = Arc::unwrap_or_clone(entries);
                for (key, value) in more.iter() {
                    if let Some(old) = all.insert(key.clone(), value.clone()) {
                        replaced = replaced.plus(Summary::of_part(Some(key), &old));
                    }
                }
                let length = all.len();
                (Value::dict(all), length)
            }
            _ => return None,
        };

        // a kind cannot be subtracted, and neither can anything from a sum that has overflowed
        if replaced.is_plain() && sum.least_size() < usize::MAX {
            let summary =
                Summary { parts: sum.parts - replaced.parts, bytes: sum.bytes - replaced.bytes, ..sum };
            SUMMARIES.insert(&joined, (), summary, length);
        }
        Some(joined)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Dict, Str, dict};

    #[test]
    fn shared_parts_count_each_time() {
        let times = |part: &Value, count| Value::list(vec![part.clone(); count]);
        let (text, numbers) = (Value::from("x".repeat(1 << 20)), times(&Value::Int(0), 3999));
        assert_eq!([256, 257].map(|count| times(&text, count).check_size()), [Ok(()), Err(TooLarge::Text)]);
        assert_eq!(
            [4000, 4001].map(|count| times(&numbers, count).check_size()),
            [Ok(()), Err(TooLarge::Parts)]
        );
        assert_eq!((0..80).fold(text, |half, _| times(&half, 2)).check_size(), Err(TooLarge::Text));
    }

    #[test]
    fn joined_mapping_has_the_summary_that_a_walk_finds() {
        let secret = Value::from(Str::new("hidden").secret());
        let mut entries: Dict = (0..100).map(|number| (format!("k{number}"), "text")).collect();
        entries.insert("secret", secret);
        for more in [dict! {"new" => "a"}, dict! {"k7" => Value::list([Value::Omit])}, dict! {"secret" => 1}]
        {
            let joined = Value::dict(entries.clone()).joined(&Value::dict(more)).unwrap();
            assert_eq!(joined.summary(), Value::dict(joined.as_dict().unwrap().clone()).summary());
        }
    }
}
