//! Finds secrets in a text in whatever notation the text has them: inside quotes of JSON, YAML, Python and shells, in
//! markup, in URLs and forms, in Base64, folded into lines, and without the quotes that a shell has removed.
//!
//! In: secrets, and a text. Out: ranges in the text. No notation changes letters and digits. So the text is searched
//! for one run of them from each secret, the *seed*, and the rest of the secret is compared only next to a seed. This
//! costs less than a search for each notation of each secret.

use super::named::is_mixed;
use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind};
use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use quorate_value::raw;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

/// The longest seed. The rest of a longer run is compared like the rest of the secret.
const MAX_SEED: usize = 16;

/// The shortest seed that is also searched for inside Base64, where it has fewer distinctive letters.
const MIN_IN_BASE64: usize = 4;

/// The longest text that is found in all notations. Of a longer one, such as a whole file, the lines are secrets, too.
const MAX_LENGTH: usize = 4096;

/// Decodes Base64 that ends anywhere.
static ANY_END: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// A part of a secret that is the same in all notations.
#[derive(Debug, Clone)]
pub(super) struct Seed {
    pattern: Arc<str>,
    secret: Arc<str>,
    /// The range of the part in the secret.
    at: Range<usize>,
    form: Form,
    /// Whether the secret is found even if its quotes and backslashes are missing, because a shell has removed them. Not
    /// if the rest is a plain word.
    loose: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    Plain,
    /// The seed is inside Base64, this number of bytes after the start of a group of three.
    Base64(usize),
}

/// The seeds of a secret. `uses` counts how many secrets have a seed, so that lines with the same words have different
/// ones.
pub(super) fn seeds(secret: &str, uses: &mut BTreeMap<Arc<str>, usize>) -> Vec<Seed> {
    let text: Arc<str> = secret.into();
    let bare = secret.replace(is_quoting, "");
    let loose = bare.len() >= 8 && bare.len() < secret.len() && is_mixed(&bare);
    let seed = |pattern: &str, at: &Range<usize>, form| Seed {
        pattern: pattern.into(),
        secret: text.clone(),
        at: at.clone(),
        form,
        loose,
    };
    let at = best_run(secret, uses);
    let plain = seed(&secret[at.clone()], &at, Form::Plain);
    *uses.entry(plain.pattern.clone()).or_default() += 1;
    let mut seeds = vec![plain];
    // Letters outside ASCII are numbers in JSON, in URLs and in markup.
    if let Some(first) = secret[at.clone()].chars().next().filter(|c| !c.is_ascii()) {
        let at = at.start..at.start + first.len_utf8();
        let number = u32::from(first);
        let in_url: String = secret[at.clone()].bytes().map(|byte| format!("%{byte:02X}")).collect();
        let forms = [format!("{number:04x}"), format!("{number:04X}"), in_url.to_lowercase(), in_url];
        seeds.extend(forms.iter().chain([&number.to_string()]).map(|form| seed(form, &at, Form::Plain)));
    }
    let at = if at.len() >= MIN_IN_BASE64 { at } else { longest(secret, |c| !"\\\"'&<>".contains(c)) };
    let bytes = raw::encode(&secret[at.clone()]);
    for offset in 0..3 {
        let all: Vec<u8> = std::iter::repeat_n(0, offset).chain(bytes.iter().copied()).collect();
        let letters = STANDARD_NO_PAD.encode(&all);
        // Letters that also contain bits of the neighbouring bytes are omitted.
        let own = &letters[(offset * 8).div_ceil(6)..all.len() * 8 / 6];
        if own.len() >= MIN_IN_BASE64 {
            let for_urls = own.replace('+', "-").replace('/', "_");
            seeds.push(seed(own, &at, Form::Base64(offset)));
            seeds.extend((for_urls != own).then(|| seed(&for_urls, &at, Form::Base64(offset))));
        }
    }
    seeds
}

/// The best run of a secret: one that no other secret has, with a digit or a capital letter, and long.
fn best_run(secret: &str, uses: &BTreeMap<Arc<str>, usize>) -> Range<usize> {
    let ascii = runs(secret, |c| c.is_ascii_alphanumeric() || c == '_');
    let others = runs(secret, |c| !c.is_ascii() && c.is_alphanumeric());
    let score = |run: &Range<usize>| {
        let text = &secret[run.clone()];
        let is_long = text.len() >= MIN_IN_BASE64 && text.is_ascii();
        let used = uses.get(text).copied().filter(|_| is_long).unwrap_or_default();
        let is_mixed = text.contains(|c: char| !c.is_ascii_lowercase());
        (is_long, Reverse(used), text.len() + 4 * usize::from(is_mixed))
    };
    ascii.chain(others).max_by_key(score).unwrap_or(0..secret.len())
}

/// The longest run of letters for which `is_same` is true.
fn longest(secret: &str, is_same: impl Fn(char) -> bool) -> Range<usize> {
    runs(secret, is_same).max_by_key(Range::len).unwrap_or(0..secret.floor_char_boundary(MAX_SEED))
}

/// The runs of letters for which `is_same` is true. Of a long run, only the end.
fn runs(secret: &str, is_same: impl Fn(char) -> bool) -> impl Iterator<Item = Range<usize>> {
    let runs = secret.split(move |c| !is_same(c)).filter(|run| !run.is_empty());
    runs.map(|run| {
        let end = run.as_ptr() as usize - secret.as_ptr() as usize + run.len();
        secret.ceil_char_boundary(end - run.len().min(MAX_SEED))..end
    })
}

/// A prepared search for secrets.
pub(super) struct SecretSearch {
    pub(super) seeds: Vec<Seed>,
    patterns: AhoCorasick,
    /// The same search, three times as fast. Since its preparation takes longer, it is prepared only for much text.
    fast: OnceLock<AhoCorasick>,
    /// The number of bytes that were searched.
    searched: AtomicUsize,
}

impl SecretSearch {
    pub(super) fn new(seeds: Vec<Seed>) -> Self {
        let patterns = prepare(&seeds, None);
        SecretSearch { seeds, patterns, fast: OnceLock::new(), searched: AtomicUsize::new(0) }
    }

    fn patterns(&self, length: usize) -> &AhoCorasick {
        /// The number of bytes after which the fast search has paid for its preparation.
        const MUCH: usize = 2 << 20;
        /// The largest number of seeds for the fast search, which needs some kilobytes for each.
        const MAX_SEEDS: usize = 2000;
        let searched = self.searched.fetch_add(length, Ordering::Relaxed) + length;
        if searched < MUCH || self.seeds.len() > MAX_SEEDS {
            return &self.patterns;
        }
        self.fast.get_or_init(|| prepare(&self.seeds, Some(AhoCorasickKind::DFA)))
    }

    /// The ranges of all secrets in a text, in any order.
    pub(super) fn find(&self, text: &str) -> Vec<Range<usize>> {
        let mut found: Vec<Range<usize>> = Vec::new();
        let mut last = (usize::MAX, 0);
        for hit in self.patterns(text.len()).find_overlapping_iter(text) {
            let id = hit.pattern().as_usize();
            // The next letter of a run, as in `AAAAAAAA`.
            if last.0 == id && hit.start() < last.1 {
                continue;
            }
            let seed = &self.seeds[id];
            let range = match seed.form {
                Form::Plain => seed.expand(text, hit.range()),
                Form::Base64(offset) => seed.expand_base64(text, hit.range(), offset),
            };
            if let Some(range) = range {
                last = (id, range.end);
                found.push(range);
            }
        }
        found
    }
}

fn prepare(seeds: &[Seed], kind: Option<AhoCorasickKind>) -> AhoCorasick {
    let patterns = seeds.iter().map(|seed| seed.pattern.as_bytes());
    let search = AhoCorasick::builder().match_kind(MatchKind::Standard).kind(kind).build(patterns);
    search.expect("the number of secrets is limited")
}

impl Seed {
    /// The range of the whole secret around its seed in a text; `None` if the text there is not the secret.
    fn expand(&self, text: &str, seed: Range<usize>) -> Option<Range<usize>> {
        let bytes = text.as_bytes();
        let own = &self.secret.as_bytes()[self.at.clone()];
        let seed = if bytes[seed.clone()] == *own { seed } else { self.notation_around(bytes, &seed)? };
        if !self.is_possible(bytes, seed.clone()) {
            return None;
        }
        let mut end = self.rest(bytes, seed.end, &self.secret[self.at.end..], Direction::On)?;
        let mut start = self.rest(bytes, seed.start, &self.secret[..self.at.start], Direction::Back)?;
        // An escape is masked as a whole. Otherwise, JSON would be invalid.
        if matches!(bytes[start], b'\\' | b'"' | b'\'') {
            start -= slashes(bytes[..start].iter().rev());
        }
        if bytes[end - 1] == b'\\' {
            end += slashes(&bytes[end..]);
            // The last backslash belongs to the quote behind it.
            let is_odd = slashes(bytes[..end].iter().rev()) % 2 == 1;
            end -= usize::from(is_odd && bytes.get(end) == Some(&b'"'));
        }
        // `{"a": "secret", "words": …}` is not a list with `secret words`.
        let ends_with_key = bytes[end..].starts_with(b"\":") && text[start..end].contains("\",");
        (!ends_with_key).then_some(start..end)
    }

    /// The notation of a letter outside ASCII around its number.
    fn notation_around(&self, text: &[u8], number: &Range<usize>) -> Option<Range<usize>> {
        let letter = self.secret[self.at.clone()].chars().next()?;
        let starts = number.start.saturating_sub(3)..=number.start;
        starts.rev().find_map(|start| {
            let (c, end) = notation(text, start)?;
            (c == letter && end >= number.end).then_some(start..end)
        })
    }

    /// Like [`Seed::expand`], for a seed inside Base64: decodes the letters around it.
    fn expand_base64(&self, text: &str, seed: Range<usize>, offset: usize) -> Option<Range<usize>> {
        /// The number of letters on each side that are enough to see that most texts are not the secret.
        const NEAR: usize = 32;
        let near = Decoded::around(text, &seed, offset, NEAR)?;
        if self.secret.is_ascii() && !self.is_possible(&near.plain, near.at..near.at + self.at.len()) {
            return None;
        }
        let Decoded { plain, at, start, missing } =
            Decoded::around(text, &seed, offset, 8 * self.secret.len() + 8)?;
        let before = raw::decode(&plain[..at]);
        let place = before.len()..before.len() + self.at.len();
        let plain = before + &raw::decode(&plain[at..]);
        if plain.get(place.clone())? != &self.secret[self.at.clone()] {
            return None;
        }
        let found = self.expand(&plain, place)?;
        let [first, last] = [found.start, found.end].map(|at| raw::encode(&plain[..at]).len() * 8);
        // Every letter with bits of the secret is masked, even if it also has bits of a neighbouring byte.
        Some(start + (first / 6).saturating_sub(missing)..start + last.div_ceil(6) - missing)
    }

    /// Whether the text around a seed can be the secret. This is a fast check of the first difference on each side: the
    /// text must have a notation there.
    fn is_possible(&self, text: &[u8], seed: Range<usize>) -> bool {
        let secret = self.secret.as_bytes();
        let (before, after) = (&secret[..self.at.start], &secret[self.at.end..]);
        let (text_before, text_after) = (&text[..seed.start], text.get(seed.end..).unwrap_or_default());
        let is_near = |signs: &[u8], part: &[u8]| part.iter().any(|byte| signs.contains(byte));

        let same = after.iter().zip(text_after).take_while(|(own, other)| own == other).count();
        let follows = self.is_notation(after.get(same), text_after.get(same), same.checked_sub(1).map(|at| after[at]))
            // `&` and `%` are also the first letters of their notations.
            || is_near(b"&%", &after[same.saturating_sub(4)..same]);

        let pairs = before.iter().rev().zip(text_before.iter().rev());
        let same = pairs.take_while(|(own, other)| own == other).count();
        let (own, other) = (before.len() - same, text_before.len() - same);
        let precedes = || {
            let [own_byte, other_byte] =
                [(before, own), (text_before, other)].map(|(part, at)| at.checked_sub(1).map(|at| &part[at]));
            self.is_notation(own_byte, other_byte, before.get(own).copied())
                || is_near(b"&%\\", &text_before[other.saturating_sub(MAX_NOTATION)..other])
        };
        follows && precedes()
    }

    /// Whether a text can have a notation of a byte of the secret. `last` is the byte that was compared before it.
    fn is_notation(&self, own: Option<&u8>, other: Option<&u8>, last: Option<u8>) -> bool {
        let (Some(own), Some(other)) = (own, other) else { return true };
        let is_blank = own.is_ascii_whitespace() || last.is_some_and(|last| last.is_ascii_whitespace());
        match other {
            b'\\' | b'"' | b'\'' | b'&' | b'%' => true,
            b' ' | b'\n' | b'\r' | b'\t' | b'+' | b'-' | b',' if is_blank => true,
            _ => self.loose && is_quoting(char::from(*own)),
        }
    }

    /// Compares the rest of the secret with a text, and returns the position in the text where the secret ends.
    fn rest(&self, text: &[u8], at: usize, secret: &str, way: Direction) -> Option<usize> {
        match way {
            Direction::On if text[at..].starts_with(secret.as_bytes()) => Some(at + secret.len()),
            Direction::Back if text[..at].ends_with(secret.as_bytes()) => Some(at - secret.len()),
            _ if self.secret.len() > MAX_LENGTH => None,
            Direction::On => self.compare(text, at, secret.trim_end().chars(), way),
            Direction::Back => self.compare(text, at, secret.trim_start().chars().rev(), way),
        }
    }

    fn compare(
        &self,
        text: &[u8],
        mut at: usize,
        secret: impl Iterator<Item = char>,
        way: Direction,
    ) -> Option<usize> {
        let mut secret = secret.peekable();
        while let Some(c) = secret.next() {
            let next = if c == ' ' {
                while secret.next_if_eq(&' ').is_some() {}
                let next = secret.peek().copied();
                after_signs(text, at, true, way, |at| gap(text, at, next, way))
            } else if let Some(escape) = escape(c) {
                after_signs(text, at, true, way, |at| line_end(text, at, c, escape, way))
            } else {
                // A quote at the end of the secret is not behind the one that ends the string.
                let inside = !matches!(c, '"' | '\'') || secret.peek().is_some();
                after_signs(text, at, inside, way, |at| letter(text, at, c, way))
            };
            match next {
                Some(next) => at = next,
                None if self.loose && is_quoting(c) => {}
                None => return None,
            }
        }
        Some(at)
    }
}

/// The plain text of the Base64 around a seed.
struct Decoded {
    plain: Vec<u8>,
    /// The position of the seed in the plain text.
    at: usize,
    /// The position of the first letter in the text.
    start: usize,
    /// The number of letters that are missing before the first one: a text can start inside a group of four.
    missing: usize,
}

impl Decoded {
    /// Decodes up to `reach` letters on each side of a seed, which is `offset` bytes after the start of a group.
    fn around(text: &str, seed: &Range<usize>, offset: usize, reach: usize) -> Option<Decoded> {
        let bytes = text.as_bytes();
        let is_letter =
            |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'-' | b'_');
        let letters = bytes[..seed.start].iter().rev().take(reach).take_while(is_letter).count();
        let end = seed.end + bytes[seed.end..].iter().take(reach).take_while(is_letter).count();
        let lead = (offset * 8).div_ceil(6);
        let missing = lead.saturating_sub(letters);
        let start = seed.start - (letters - (letters + missing - lead) % 4);
        let mut word = Vec::with_capacity(missing + end - start);
        word.resize(missing, b'A');
        word.extend(bytes[start..end].iter().map(|byte| match byte {
            b'-' => b'+',
            b'_' => b'/',
            byte => *byte,
        }));
        if word.len() % 4 == 1 {
            word.pop();
        }
        let plain = ANY_END.decode(word).ok()?;
        let at = (seed.start - start + missing) / 4 * 3 + offset;
        (at <= plain.len()).then_some(Decoded { plain, at, start, missing })
    }
}

/// The direction of a comparison, away from the seed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    On,
    Back,
}

/// The longest notation of one letter: `&amp;amp;quot;`.
const MAX_NOTATION: usize = 16;

/// The position after (or before) a letter, if the text has it there in any notation.
fn letter(text: &[u8], at: usize, c: char, way: Direction) -> Option<usize> {
    let mut plain = [0; 4];
    let plain = c.encode_utf8(&mut plain).as_bytes();
    match way {
        // `&` is also the start of `&amp;`.
        Direction::On => match notation(text, at) {
            Some((found, end)) if found == c => Some(end),
            _ => text[at..].starts_with(plain).then(|| at + plain.len()),
        },
        Direction::Back if text[..at].ends_with(plain) => Some(at - plain.len()),
        Direction::Back => notation_before(text, at).filter(|(found, _)| *found == c).map(|(_, start)| start),
    }
}

/// What `find` finds at a position, or after the backslashes (and, if `inside`, the quotes) that a notation has added
/// there.
fn after_signs(
    text: &[u8],
    mut at: usize,
    inside: bool,
    way: Direction,
    find: impl Fn(usize) -> Option<usize>,
) -> Option<usize> {
    /// The most signs between two letters: `'"'"'` in JSON that is inside JSON.
    const MAX_SIGNS: usize = 32;
    for _ in 0..MAX_SIGNS {
        if let Some(found) = find(at) {
            return Some(found);
        }
        let (sign, next) = match way {
            Direction::On => notation(text, at).or_else(|| Some((char::from(*text.get(at)?), at + 1))),
            Direction::Back => notation_before(text, at)
                .or_else(|| at.checked_sub(1).map(|before| (char::from(text[before]), before))),
        }?;
        if sign != '\\' && !(inside && is_quoting(sign)) {
            return None;
        }
        at = next;
    }
    None
}

fn is_quoting(c: char) -> bool {
    matches!(c, '\\' | '"' | '\'')
}

/// The letter whose notation starts at a position, as in `&amp;`, `%26` or `\u0026`, and the end of the notation.
fn notation(text: &[u8], at: usize) -> Option<(char, usize)> {
    let hex = |at: usize, length: usize| {
        let digits = std::str::from_utf8(text.get(at..at + length)?).ok()?;
        u32::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with('+'))
    };
    match text.get(at)? {
        b'&' => {
            let mut name = at + 1;
            // Markup inside markup: `&amp;lt;`.
            while text[name..].starts_with(b"amp;") {
                name += 4;
            }
            let length = text[name..].iter().take(8).position(|byte| *byte == b';');
            let c = length.and_then(|length| match &text[name..name + length] {
                b"lt" => Some('<'),
                b"gt" => Some('>'),
                b"quot" => Some('"'),
                b"apos" => Some('\''),
                [b'#', b'x' | b'X', digits @ ..] => hex(name + 2, digits.len()).and_then(char::from_u32),
                [b'#', digits @ ..] => {
                    std::str::from_utf8(digits).ok()?.parse().ok().and_then(char::from_u32)
                }
                _ => None,
            });
            match c {
                Some(c) => Some((c, name + length? + 1)),
                None => (name > at + 1).then_some(('&', name)),
            }
        }
        b'%' => {
            let mut bytes = Vec::new();
            let mut end = at;
            while bytes.len() < 4 && text.get(end) == Some(&b'%') {
                bytes.push(u8::try_from(hex(end + 1, 2)?).ok()?);
                end += 3;
                if let Ok(c) = std::str::from_utf8(&bytes) {
                    return Some((c.chars().next()?, end));
                }
            }
            None
        }
        b'\\' => {
            let start = at + slashes(&text[at..]);
            let code = hex(start + 1, 4).filter(|_| text[start] == b'u')?;
            if let Some(c) = char::from_u32(code) {
                return Some((c, start + 5));
            }
            // the first half of a letter with a large number
            let next = start + 5 + slashes(text.get(start + 5..)?);
            let half = hex(next + 1, 4).filter(|half| text[next] == b'u' && *half >= 0xdc00)?;
            let code = 0x10000 + ((code - 0xd800) << 10) + (half - 0xdc00);
            Some((char::from_u32(code)?, next + 5))
        }
        _ => None,
    }
}

/// Like [`notation`], for a notation that ends at a position. Returns its start.
fn notation_before(text: &[u8], end: usize) -> Option<(char, usize)> {
    if !matches!(text[..end].last()?, b';' | b'0'..=b'9' | b'a'..=b'f' | b'A'..=b'F') {
        return None;
    }
    let starts = (end.saturating_sub(MAX_NOTATION)..end).rev();
    starts.into_iter().find_map(|start| {
        let (c, at) = notation(&text[..end], start)?;
        (at == end).then_some((c, start))
    })
}

/// The letter after the backslash in the notation of a line end or a tab.
fn escape(c: char) -> Option<u8> {
    [('\n', b'n'), ('\r', b'r'), ('\t', b't')]
        .into_iter()
        .find(|(own, _)| *own == c)
        .map(|(_, escape)| escape)
}

/// Like [`letter`], for a line end or a tab. A text of several lines is not found as a list, since its lines are
/// secrets, too, if they are long enough.
fn line_end(text: &[u8], at: usize, c: char, escape: u8, way: Direction) -> Option<usize> {
    let escaped = || match way {
        Direction::On => {
            let end = at + slashes(text.get(at..)?);
            (end > at && text.get(end) == Some(&escape)).then_some(end + 1)
        }
        Direction::Back => {
            let end = at.checked_sub(1).filter(|end| text[*end] == escape)?;
            Some(end - slashes(text[..end].iter().rev())).filter(|start| *start < end)
        }
    };
    letter(text, at, c, way).or_else(escaped)
}

/// The position after (or before) the text that a notation has instead of a blank: `+` or `%20` in URLs, a line end and
/// the indentation (and the sign of a diff) if the text was folded, and the end of one list item and the start of the
/// next if it was split. `next` is the letter of the secret behind the blank.
fn gap(text: &[u8], at: usize, next: Option<char>, way: Direction) -> Option<usize> {
    const MAX_GAP: usize = 64;
    match way {
        Direction::On => Some(end_of_gap(text, at, next)).filter(|end| *end > at),
        // The usual case. A letter after a backslash can be a line end.
        Direction::Back
            if at > 2
                && text[at - 1] == b' '
                && text[at - 2].is_ascii_alphanumeric()
                && text[at - 3] != b'\\' =>
        {
            Some(at - 1)
        }
        Direction::Back => {
            (at.saturating_sub(MAX_GAP)..at).find(|start| end_of_gap(&text[..at], *start, next) == at)
        }
    }
}

fn end_of_gap(text: &[u8], start: usize, next: Option<char>) -> usize {
    let mut at = start;
    let is_line_end = next.and_then(escape).is_some();
    while let Some(&byte) = text.get(at).filter(|byte| !is_line_end || **byte == b' ') {
        let starts_line = || text[..at].ends_with(b"\n") || text[..at].ends_with(b"\\n");
        at += match (blank(text, at), byte) {
            (_, b'\\') if next == Some('\\') => break,
            (0, b'+' | b'-') if next != Some(char::from(byte)) && starts_line() => 1,
            (0, b'+') if next != Some('+') && text[start..at].iter().all(|byte| *byte == b'+') => 1,
            (0, b'\\' | b'"' | b'\'') => match end_of_separator(text, at) {
                Some(end) => end - at,
                None => break,
            },
            (0, _) => break,
            (length, _) => length,
        };
    }
    at
}

/// The length of the notation of a blank or a line end; 0 if there is none.
fn blank(text: &[u8], at: usize) -> usize {
    match text.get(at) {
        Some(b' ' | b'\n' | b'\r' | b'\t') => 1,
        Some(b'%') if matches!(notation(text, at), Some((' ' | '\n' | '\r' | '\t', _))) => 3,
        Some(b'\\') => {
            let slashes = slashes(&text[at..]);
            match text.get(at + slashes) {
                Some(b'n' | b'r' | b't') => slashes + 1,
                Some(b' ' | b'\n') => slashes,
                _ => 0,
            }
        }
        _ => 0,
    }
}

/// The end of `", "` between two items of a list.
fn end_of_separator(text: &[u8], at: usize) -> Option<usize> {
    let quote = |at: usize| {
        let at = at + slashes(&text[at..]);
        matches!(text.get(at), Some(b'"' | b'\'')).then_some(at + 1)
    };
    let mut at = quote(at).filter(|at| text.get(*at) == Some(&b','))? + 1;
    loop {
        match blank(text, at) {
            0 => return quote(at),
            length => at += length,
        }
    }
}

/// The number of backslashes at the start of a text.
fn slashes<'a>(text: impl IntoIterator<Item = &'a u8>) -> usize {
    text.into_iter().take_while(|byte| **byte == b'\\').count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::Value;

    fn found(secret: &str, text: &str) -> Vec<String> {
        let search = SecretSearch::new(seeds(secret, &mut BTreeMap::new()));
        search.find(text).into_iter().map(|range| text[range].to_owned()).collect()
    }

    fn json(text: &str) -> String {
        serde_json::Value::from(text).to_string()
    }

    fn json_of_ascii(text: &str) -> String {
        quorate_value::JsonStyle { ascii: true, ..Default::default() }.write(&Value::from(text))
    }

    fn python(text: &str) -> String {
        quorate_value::repr(&Value::from(text))
    }

    fn single_quotes(text: &str) -> String {
        format!("'{}'", text.replace('\'', "'\\''"))
    }

    fn python_shlex(text: &str) -> String {
        format!("'{}'", text.replace('\'', "'\"'\"'"))
    }

    fn double_quotes(text: &str) -> String {
        let escaped = |c: char| if "\\\"$`".contains(c) { format!("\\{c}") } else { c.to_string() };
        format!("\"{}\"", text.chars().map(escaped).collect::<String>())
    }

    fn yaml(text: &str) -> String {
        format!("'{}'", text.replace('\'', "''"))
    }

    fn markup(text: &str) -> String {
        text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
    }

    fn markup_in_quotes(text: &str) -> String {
        markup(text).replace('"', "&quot;").replace('\'', "&#39;")
    }

    fn form(text: &str) -> String {
        let byte = |byte: u8| match byte {
            b' ' => "+".to_owned(),
            byte if byte.is_ascii_alphanumeric() || b"_.-~".contains(&byte) => char::from(byte).to_string(),
            byte => format!("%{byte:02X}"),
        };
        text.bytes().map(byte).collect()
    }

    fn regex(text: &str) -> String {
        let escaped =
            |c: char| if c.is_ascii_punctuation() && c != '_' { format!("\\{c}") } else { c.into() };
        text.chars().map(escaped).collect()
    }

    fn folded(text: &str) -> String {
        text.replace(' ', "\n    ")
    }

    fn items(text: &str) -> String {
        json(text).replace(' ', "\",\n    \"")
    }

    const NOTATIONS: [fn(&str) -> String; 13] = [
        json,
        json_of_ascii,
        python,
        single_quotes,
        python_shlex,
        double_quotes,
        yaml,
        markup,
        markup_in_quotes,
        form,
        regex,
        folded,
        items,
    ];

    /// Generated passwords and phrases with all signs that a notation changes.
    fn secrets() -> impl Iterator<Item = String> {
        const LETTERS: &str = "abcXYZ0189abcXYZ0189'\"\\&<>$%+/!;`ü €-_.";
        let mut state = 7_u64;
        let mut random = move |below: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as usize % below
        };
        let letters: Vec<char> = LETTERS.chars().collect();
        let text = move |_| (0..8 + random(16)).map(|_| letters[random(letters.len())]).collect::<String>();
        // These can also be notations of the blank.
        let is_ambiguous = |text: &String| ["\\ ", "+ ", " +"].iter().any(|sign| text.contains(sign));
        let has_letters = |text: &String| text.chars().filter(char::is_ascii_alphanumeric).count() > 3;
        let is_secret = move |text: &String| has_letters(text) && !is_ambiguous(text);
        (0..400).map(text).filter(is_secret).map(|text| text.trim().to_owned())
    }

    #[test]
    fn secrets_are_found_in_all_notations() {
        use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
        for secret in secrets() {
            for notation in NOTATIONS {
                let once = notation(&secret);
                let plain = once.trim_matches(['"', '\'']);
                let is_found = |text: &str| {
                    let found = found(&secret, text);
                    assert_eq!(found.len(), 1, "{secret:?} in {text:?}");
                    found[0].len()
                };
                // At the ends, a quote that belongs to the secret can look like one that surrounds it.
                assert!(is_found(&format!("x {once} y")) + 4 >= plain.len(), "{secret:?} in {once}");
                is_found(&json(&json(&format!("a\n{once}"))));
                // Without a longer run of letters, only some notations are found inside Base64.
                let runs = secret.split(|c: char| !c.is_ascii_alphanumeric());
                let is_long = runs.into_iter().any(|run| run.len() >= MIN_IN_BASE64);
                for offset in (0..3).filter(|_| is_long) {
                    let text = format!("{}{once}, more", &"abc"[..offset]);
                    is_found(&STANDARD.encode(&text));
                    is_found(&URL_SAFE_NO_PAD.encode(&text));
                }
            }
        }
    }

    #[test]
    fn secrets_are_found_without_their_quotes() {
        for (secret, text) in [
            (r"Jm5\Yx7cBq9Fv", "Jm5Yx7cBq9Fv"),
            ("Jm5'Yx7c\"Bq9Fv", "Jm5Yx7cBq9Fv"),
            ("maple river stone", r#"["maple", "river", "stone"]"#),
            ("maple river stone", "+a: maple river\n+  stone"),
            ("port=1\n  maple\triver", r#"{"a": "port=1\n  maple\triver"}"#),
            ("port=1\nmaple river", r#""{\"a\": \"port=1\\nmaple river\"}""#),
        ] {
            assert_eq!(found(secret, text).len(), 1, "{secret} in {text}");
        }
        for (secret, text) in [
            (r#""state": "present""#, "state: present"),
            ("\"present\"", "present"),
            ("maple river stone", "maple stone river"),
            ("secret words", r#"{"a": "secret", "words": 1}"#),
            ("a 'b' c1d2e3f4", "a b c1d2e3f4"),
            ("port=1\nmaple river", r#"["port=1", "maple river"]"#),
            ("port=1\nmaple river", "+port=1\n+maple river"),
        ] {
            assert_eq!(found(secret, text), Vec::<String>::new(), "{secret} in {text}");
        }
    }

    #[test]
    fn masked_json_is_valid() {
        for secret in secrets() {
            let text = json(&format!("{secret}\n{secret}"));
            for text in [json(&text), text, json_of_ascii(&secret)] {
                let mut shown = text.clone();
                let mut found = SecretSearch::new(seeds(&secret, &mut BTreeMap::new())).find(&text);
                found.sort_by_key(|range| std::cmp::Reverse(range.start));
                for range in found {
                    shown.replace_range(range, "********");
                }
                assert!(serde_json::from_str::<String>(&shown).is_ok(), "{secret:?}: {shown}");
            }
        }
    }
}
