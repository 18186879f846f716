//! Reads common YAML line by line, without the YAML parser: block mappings of simple scalars.
//!
//! In: text. Out: a [`PlainValue`] equal to what `quorate-yaml` reads from the same text, with the same positions; `None` if
//! the text is not simple enough. Single entries with lists, flow collections, block scalars or tags are read by
//! `quorate-yaml`.
//!
//! `quorate-yaml` reads simple text line by line, too, but its nodes have ends, styles and sizes, which inventories do
//! not need: for 300,000 variables, it takes twice as long. The rules that both readers share are in
//! [`quorate_yaml::simple`].
//!
//! **Invariant:** text that this module reads is valid YAML without warnings, and `quorate-yaml` reads the same from
//! it. Checked by the tests below.

use quorate_value::{Dict, FileId, Key, Span, Str, Value};
use quorate_yaml::simple::{
    LONGEST_KEY, MAX_DEPTH, Quoted, characters_are_plain, is_comment_or_nothing, is_item, quoted,
};
use quorate_yaml::{Node, NodeKind};
use std::borrow::Cow;
use std::collections::HashMap;

/// A value with the positions of its keys.
#[derive(Debug, Clone)]
pub(crate) enum PlainValue {
    /// A scalar and its start.
    Scalar(Value, Span),
    /// A mapping and its start.
    Map(Vec<PlainEntry>, Span),
    /// A node that `quorate-yaml` read from a part of the text, and the number of lines before that part.
    Node(Node, u32),
}

/// A key and its value.
#[derive(Debug, Clone)]
pub(crate) struct PlainEntry {
    pub(crate) key: Key,
    /// The start of the key.
    pub(crate) span: Span,
    pub(crate) value: PlainValue,
}

fn shift_span(span: Span, lines: u32) -> Span {
    if span.line == 0 { span } else { Span { line: span.line + lines, ..span } }
}

impl PlainValue {
    /// The entries, if this is a mapping.
    pub(crate) fn entries(&self) -> Option<Cow<'_, [PlainEntry]>> {
        match self {
            PlainValue::Map(entries, _) => Some(Cow::Borrowed(entries)),
            PlainValue::Scalar(..) => None,
            PlainValue::Node(node, lines) => {
                let mapping = node.as_mapping()?;
                let entries = mapping.iter().map(|(key, entry)| PlainEntry {
                    key: key.clone(),
                    span: shift_span(entry.key.span, *lines),
                    value: PlainValue::Node(entry.value.clone(), *lines),
                });
                Some(Cow::Owned(entries.collect()))
            }
        }
    }

    /// The entries if this is a mapping; otherwise the tree itself.
    pub(crate) fn into_entries(self) -> Result<Vec<PlainEntry>, PlainValue> {
        match self {
            PlainValue::Map(entries, _) => Ok(entries),
            other => other.entries().map(Cow::into_owned).ok_or(other),
        }
    }

    /// The value that Ansible would load.
    pub(crate) fn into_value(self) -> Value {
        match self {
            PlainValue::Scalar(value, _) => value,
            PlainValue::Map(entries, _) => Value::dict(
                entries.into_iter().map(|entry| (entry.key, entry.value.into_value())).collect::<Dict>(),
            ),
            PlainValue::Node(node, 0) => node.to_value(),
            PlainValue::Node(node, lines) => shift_value(&node.to_value(), lines),
        }
    }

    /// The start of the value.
    pub(crate) fn span(&self) -> Span {
        match self {
            PlainValue::Scalar(_, span) | PlainValue::Map(_, span) => *span,
            PlainValue::Node(node, lines) => shift_span(node.span, *lines),
        }
    }

    /// The text, if the value is a string.
    pub(crate) fn as_str(&self) -> Option<&str> {
        match self {
            PlainValue::Scalar(value, _) => value.as_str(),
            PlainValue::Map(..) => None,
            PlainValue::Node(node, _) => node.as_str(),
        }
    }

    /// Whether the value is null.
    pub(crate) fn is_null(&self) -> bool {
        match self {
            PlainValue::Scalar(value, _) => value.is_null(),
            PlainValue::Map(..) => false,
            PlainValue::Node(node, _) => node.is_null(),
        }
    }

    /// Whether the value is a list.
    pub(crate) fn is_list(&self) -> bool {
        matches!(self, PlainValue::Node(node, _) if matches!(node.kind, NodeKind::Sequence(_)))
    }

    /// Describes the value in a message.
    pub(crate) fn describe(&self) -> &'static str {
        match self {
            PlainValue::Node(node, _) => node.describe(),
            PlainValue::Map(..) => "a mapping",
            PlainValue::Scalar(value, _) => quorate_yaml::describe_scalar(value),
        }
    }
}

fn shift_value(value: &Value, lines: u32) -> Value {
    match value {
        Value::Vault(text) => Value::Vault(text.clone().at(shift_span(text.span(), lines))),
        Value::List(items) => items.iter().map(|item| shift_value(item, lines)).collect(),
        Value::Dict(entries) => {
            Value::dict(entries.iter().map(|(key, value)| (key.clone(), shift_value(value, lines))).collect())
        }
        Value::Str(text) => Value::Str(text.clone().at(shift_span(text.span(), lines))),
        other => other.clone(),
    }
}

/// Reads a text whose root is a mapping; `None` if it is not simple enough.
pub(crate) fn read(text: &str, file: FileId) -> Option<PlainValue> {
    if !characters_are_plain(text) {
        return None;
    }
    let mut reader = Reader {
        text,
        at: 0,
        number: 0,
        ahead: None,
        file,
        keys: HashMap::new(),
        seen_in: Vec::new(),
        mappings: 0,
        shapes: Vec::new(),
    };
    if let Some(line) = reader.peek()
        && line.indent == 0
        && line.text.strip_prefix("---").is_some_and(|rest| rest.trim_matches(' ').is_empty())
    {
        reader.skip(&line);
    }
    let first = reader.peek()?;
    let tree = reader.mapping(first.indent, 0)?;
    reader.peek().is_none().then_some(tree)
}

/// A line that is neither blank nor a comment.
#[derive(Clone, Copy)]
struct Line<'a> {
    /// The text from its first character on.
    text: &'a str,
    indent: usize,
    number: u32,
    /// Byte offsets of the line's start and of the next line's start.
    start: usize,
    next: usize,
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
    /// The number of lines before `at`.
    number: u32,
    /// The next line, if it has already been read.
    ahead: Option<Line<'a>>,
    file: FileId,
    /// Keys that have occurred; later ones share their text.
    keys: HashMap<&'a str, KnownKey<'a>>,
    /// For each key by number, the mapping in which it occurred last, among those that are being read.
    seen_in: Vec<u32>,
    /// The number of mappings that have been started.
    mappings: u32,
    /// The keys of the last mapping at each depth: the next one often has the same keys.
    shapes: Vec<Vec<KnownKey<'a>>>,
}

#[derive(Clone)]
struct KnownKey<'a> {
    text: &'a str,
    /// Whether it is written without quotes.
    plain: bool,
    number: usize,
    key: Key,
}

impl KnownKey<'_> {
    /// Whether a line starts with this key and its colon.
    fn begins(&self, line: &str) -> bool {
        let rest =
            line.strip_prefix(self.text).filter(|_| self.plain).and_then(|rest| rest.strip_prefix(':'));
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    }
}

impl<'a> Reader<'a> {
    /// The next line that is neither blank nor a comment. It is not consumed.
    fn peek(&mut self) -> Option<Line<'a>> {
        if self.ahead.is_some() {
            return self.ahead;
        }
        loop {
            let rest = &self.text.as_bytes()[self.at..];
            if rest.is_empty() {
                return None;
            }
            let indent = rest.iter().take_while(|b| **b == b' ').count();
            let end = indent + memchr::memchr(b'\n', &rest[indent..]).unwrap_or(rest.len() - indent);
            let next = (self.at + end + 1).min(self.text.len());
            if indent == end || rest[indent] == b'#' {
                self.at = next;
                self.number += 1;
                continue;
            }
            let text = &self.text[self.at + indent..self.at + end];
            self.ahead = Some(Line { text, indent, number: self.number + 1, start: self.at, next });
            return self.ahead;
        }
    }

    fn skip(&mut self, line: &Line<'a>) {
        self.at = line.next;
        self.number = line.number;
        self.ahead = None;
    }

    fn span(&self, line: &Line<'a>, offset: usize) -> Span {
        let before = &line.text[..offset];
        let column = if before.is_ascii() { offset } else { before.chars().count() };
        Span::new(self.file, line.number, (line.indent + column) as u32 + 1)
    }

    fn mapping(&mut self, indent: usize, depth: u32) -> Option<PlainValue> {
        if depth > MAX_DEPTH {
            return None;
        }
        let depth_index = depth as usize;
        if self.shapes.len() <= depth_index {
            self.shapes.resize(depth_index + 1, Vec::new());
        }
        let shape = std::mem::take(&mut self.shapes[depth_index]);
        let mut keys: Vec<KnownKey<'a>> = Vec::with_capacity(shape.len());
        // The values of `seen_in` before this mapping. They are restored at its end, since an outer mapping may have
        // the same keys.
        let mut before: Vec<u32> = Vec::with_capacity(shape.len());
        let mut entries: Vec<PlainEntry> = Vec::with_capacity(shape.len());
        self.mappings += 1;
        let mapping = self.mappings;
        let start = self.peek()?;
        let start = self.span(&start, 0);
        while let Some(line) = self.peek() {
            if line.indent < indent {
                break;
            }
            if line.indent > indent {
                return None;
            }
            let (known, after) = match shape.get(keys.len()).filter(|known| known.begins(line.text)) {
                Some(known) => (known.clone(), known.text.len() + 1),
                None => {
                    let (name, after) = split_key(line.text)?;
                    (KnownKey { plain: !line.text.starts_with(['"', '\'']), ..self.known_key(name) }, after)
                }
            };
            let seen = std::mem::replace(&mut self.seen_in[known.number], mapping);
            if seen == mapping {
                return None;
            }
            before.push(seen);
            let key = known.key.clone();
            keys.push(known);
            let span = self.span(&line, 0);
            let value = self.value(&line, after, depth)?;
            entries.push(PlainEntry { key, span, value });
        }
        for (known, seen) in keys.iter().zip(before) {
            self.seen_in[known.number] = seen;
        }
        self.shapes[depth_index] = keys;
        Some(PlainValue::Map(entries, start))
    }

    fn known_key(&mut self, text: &'a str) -> KnownKey<'a> {
        let number = self.keys.len();
        let known = self.keys.entry(text).or_insert_with(|| KnownKey {
            text,
            plain: true,
            number,
            key: Key::from(text),
        });
        if known.number == number {
            self.seen_in.push(0);
        }
        known.clone()
    }

    fn value(&mut self, line: &Line<'a>, after: usize, depth: u32) -> Option<PlainValue> {
        let rest = &line.text[after..];
        let blank = rest.len() - rest.trim_start_matches(' ').len();
        let offset = after + blank;
        let text = line.text[offset..].trim_end_matches(' ');
        let tree = match text.as_bytes().first() {
            None | Some(b'#') => return self.value_below(line, after, depth),
            Some(quote @ (b'"' | b'\'')) => {
                let (Quoted::Borrowed(inside), end) = quoted(text, *quote)? else { return None };
                if !is_comment_or_nothing(&text[end..]) {
                    return None;
                }
                let span = self.span(line, offset);
                PlainValue::Scalar(Value::Str(Str::written(inside, span)), span)
            }
            Some(b'{') => match self.flow(line, offset, text) {
                Some(tree) => tree,
                None => return self.read_with_parser(line),
            },
            Some(b'[' | b'!' | b'|' | b'>') => return self.read_with_parser(line),
            Some(b'&' | b'*' | b'%' | b'@' | b'`' | b',' | b']' | b'}' | b'?' | b':' | b'<' | b'=') => {
                return None;
            }
            Some(b'-') if matches!(text.as_bytes().get(1), None | Some(b' ' | b'-')) => return None,
            Some(_) => {
                let text = text.find(" #").map_or(text, |at| text[..at].trim_end_matches(' '));
                if text.contains(": ") || text.ends_with(':') {
                    return None;
                }
                let span = self.span(line, offset);
                PlainValue::Scalar(scalar(text, span)?, span)
            }
        };
        self.skip(line);
        // A line with more indentation would continue the scalar.
        if self.peek().is_some_and(|next| next.indent > line.indent) {
            return None;
        }
        Some(tree)
    }

    /// Reads the value on the lines below its key; null if there is none.
    fn value_below(&mut self, line: &Line<'a>, after: usize, depth: u32) -> Option<PlainValue> {
        let (at, number) = (self.at, self.number);
        self.skip(line);
        let next = self.peek();
        match next {
            Some(next) if next.indent >= line.indent && is_item(next.text) => {
                (self.at, self.number, self.ahead) = (at, number, None);
                self.read_with_parser(line)
            }
            Some(next) if next.indent > line.indent => self.mapping(next.indent, depth + 1),
            _ => Some(PlainValue::Scalar(Value::Null, self.span(line, after))),
        }
    }

    /// Reads the lines of a key and its value with `quorate-yaml`.
    fn read_with_parser(&mut self, line: &Line<'a>) -> Option<PlainValue> {
        let lines_before = line.number - 1;
        self.skip(line);
        let mut items = None;
        while let Some(next) = self.peek() {
            let item = is_item(next.text);
            let belongs = next.indent > line.indent
                || (next.indent == line.indent && item && *items.get_or_insert(true));
            if !belongs {
                break;
            }
            items.get_or_insert(item);
            self.skip(&next);
        }
        let document = quorate_yaml::parse(&self.text[line.start..self.at], self.file).ok()?;
        if !document.warnings.is_empty() {
            return None;
        }
        let mapping = document.root.as_mapping()?;
        let (_, entry) = mapping.iter().next().filter(|_| mapping.len() == 1)?;
        Some(PlainValue::Node(entry.value.clone(), lines_before))
    }

    /// Reads `{ name: value, … }` on one line, if it contains only words and numbers.
    fn flow(&mut self, line: &Line<'a>, offset: usize, text: &'a str) -> Option<PlainValue> {
        let end = text.find('}')?;
        if !is_comment_or_nothing(&text[end + 1..]) {
            return None;
        }
        let inside = &text[1..end];
        let mut entries: Vec<PlainEntry> = Vec::new();
        let mut at = offset + 1;
        if !inside.trim_matches(' ').is_empty() {
            for part in inside.split(',') {
                let blank = part.len() - part.trim_start_matches(' ').len();
                let start = at + blank;
                at += part.len() + 1;
                let part = part.trim_matches(' ');
                let (name, value) = part.split_once(": ")?;
                let is_word = |text: &str| {
                    text.bytes().all(|b| b.is_ascii_alphanumeric() || b"_./-".contains(&b))
                        && text
                            .bytes()
                            .next()
                            .is_some_and(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b'/')
                };
                let value_start = start + part.len() - value.trim_start_matches(' ').len();
                let value = value.trim_matches(' ');
                if !is_word(name) || !is_word(value) || !is_text(name) {
                    return None;
                }
                let key = self.known_key(name).key;
                if entries.iter().any(|entry| entry.key == key) {
                    return None;
                }
                let span = self.span(line, value_start);
                let value = PlainValue::Scalar(scalar(value, span)?, span);
                entries.push(PlainEntry { key, span: self.span(line, start), value });
            }
        }
        Some(PlainValue::Map(entries, self.span(line, offset)))
    }
}

/// The key of a line, and the offset after its colon.
fn split_key(text: &str) -> Option<(&str, usize)> {
    let (name, after) = match text.as_bytes()[0] {
        quote @ (b'"' | b'\'') => {
            let (Quoted::Borrowed(name), end) = quoted(text, quote)? else { return None };
            (name, text[end..].starts_with(':').then_some(end)?)
        }
        b'0'..=b'9' | b'A'..=b'Z' | b'a'..=b'z' | b'_' => {
            let allowed = |b: &u8| b.is_ascii_alphanumeric() || b"_.-[]/".contains(b);
            let bytes = text.as_bytes();
            let mut end = 0;
            while end < bytes.len() {
                // A colon without a space or line end after it is part of the key, as in `web[1:3]`.
                let ends = bytes[end] == b':' && bytes.get(end + 1).is_none_or(|b| *b == b' ');
                if ends || !(allowed(&bytes[end]) || bytes[end] == b':') {
                    break;
                }
                end += 1;
            }
            let name = &text[..end];
            (bytes.get(end) == Some(&b':') && is_text(name)).then_some((name, end))?
        }
        _ => return None,
    };
    let rest = &text[after + 1..];
    (name.len() <= LONGEST_KEY && (rest.is_empty() || rest.starts_with(' '))).then_some((name, after + 1))
}

/// Whether a plain scalar that starts with a letter, a digit or `_` is a string in YAML 1.1. False also for strings
/// that are hard to recognise.
fn is_text(text: &str) -> bool {
    match text.as_bytes().first() {
        None => false,
        Some(b'0'..=b'9') => is_dotted(text),
        Some(_) => bool_or_null(text).is_none(),
    }
}

/// Whether the text looks like `10.1.2.3`: with two or more dots, it is not a number.
fn is_dotted(text: &str) -> bool {
    text.bytes().filter(|b| *b == b'.').count() > 1 && text.bytes().all(|b| b.is_ascii_digit() || b == b'.')
}

/// The boolean or null that a word represents in YAML 1.1, if any.
fn bool_or_null(text: &str) -> Option<Value> {
    if text.len() > 5 {
        return None;
    }
    Some(match text {
        "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => Value::Bool(true),
        "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => Value::Bool(false),
        "null" | "Null" | "NULL" | "~" => Value::Null,
        _ => return None,
    })
}

/// Reads a plain scalar. Difficult ones are read by `quorate-yaml`.
fn scalar(text: &str, span: Span) -> Option<Value> {
    let first = *text.as_bytes().first()?;
    if first.is_ascii_alphabetic() || first == b'_' || first == b'/' || first >= 0x80 {
        return Some(bool_or_null(text).unwrap_or_else(|| Value::Str(Str::written(text, span))));
    }
    if first.is_ascii_digit() {
        let digits = text.bytes().all(|b| b.is_ascii_digit());
        if digits && text.len() < 19 && (first != b'0' || text.len() == 1) {
            return text.parse().ok().map(Value::Int);
        }
        if is_dotted(text) {
            return Some(Value::Str(Str::written(text, span)));
        }
    }
    let document = quorate_yaml::parse(text, span.file).ok()?;
    match &document.root.as_scalar()?.value {
        // Dates are strings without a position.
        Value::Str(read) if read.span().line == 0 => Some(Value::Str(read.clone())),
        Value::Str(read) => Some(Value::Str(read.clone().at(span))),
        Value::Vault(_) => None,
        other => Some(other.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use quorate_value::repr;

    /// Writes everything that must be the same in both results.
    fn dump_tree(tree: &PlainValue, out: &mut String) {
        match tree.entries() {
            Some(entries) => {
                for entry in entries.iter() {
                    let Span { line, column, .. } = entry.span;
                    out.push_str(&format!("{:?}@{line}:{column}(", entry.key));
                    dump_tree(&entry.value, out);
                    out.push(')');
                }
            }
            None => dump_value(&tree.clone().into_value(), out),
        }
    }

    fn dump_value(value: &Value, out: &mut String) {
        match value {
            Value::Str(text) | Value::Vault(text) => {
                let Span { line, column, .. } = text.span();
                out.push_str(&format!("{}@{line}:{column} {}", repr(value), text.is_trusted()));
            }
            Value::List(items) => items.iter().for_each(|item| dump_value(item, out)),
            Value::Dict(entries) => entries.iter().for_each(|(key, value)| {
                out.push_str(&format!("{key:?}="));
                dump_value(value, out);
            }),
            other => out.push_str(&format!("{} {}", other.type_name(), repr(other))),
        }
        out.push(';');
    }

    /// Returns whether this module can read the text. Panics if `quorate-yaml` reads something else.
    fn agrees(text: &str) -> bool {
        let Some(tree) = read(text, FileId::default()) else { return false };
        let document = match quorate_yaml::parse(text, FileId::default()) {
            Ok(document) => document,
            Err(error) => panic!("{}\n---\n{text}\n---", error.report()),
        };
        assert!(document.warnings.is_empty(), "{:?}\n{text}", document.warnings);
        let (mut ours, mut theirs) = (String::new(), String::new());
        dump_tree(&tree, &mut ours);
        dump_tree(&PlainValue::Node(document.root, 0), &mut theirs);
        assert_eq!(ours, theirs, "\n---\n{text}\n---");
        true
    }

    #[test]
    fn simple_yaml_is_read_line_by_line() {
        let cases = [
            "a: 1\n",
            "---\na: b\n",
            "all:\n  hosts:\n    web[01:03].x:\n    10.0.0.1: { seq: 1, name: x }\n    h: {}\n  vars:\n    x: 'y z'\n",
            "a:\n  - 1\n  - {b: c}\nb:\n- x\n- y\nc: [1, 2]\n",
            "a: |\n  text\n\n  more\nb: >-\n  folded\n  text\nc: 1\n",
            "a: \"q\" # c\nb: x # c\nc: # c\nd: a#b\n# c\n  # c\n",
            "a: yes\nb: No\nc: ~\nd: null\ne: 0644\nf: 1.5\ng: 12:30\nh: 2020-01-01\ni: 1_000\nj: 0x1F\nk: -5\nl: .5\n",
            "a: http://x/y?z=1\nb: {{x}}\n",
            "\"a b\": 1\n'c': 2\n",
            "a: é\nüb: 1\n",
            "  a: 1\n  b:\n      c: 2\n",
            "a: !vault |\n  x\nb: !unsafe '{{ y }}'\n",
            "a: -x\nb: --\n",
            "k: 10.0.0.0/8\nv: 1.2.3\nw: 1.2.3-4\n",
        ];
        let read: Vec<bool> = cases.iter().map(|text| agrees(text)).collect();
        let expected =
            [true, true, true, true, true, true, true, false, true, false, true, true, false, true];
        assert_eq!(read, expected);
    }

    #[test]
    fn other_yaml_is_left_to_the_parser() {
        for text in [
            "",
            "# c\n",
            "- a\n",
            "a\n",
            "a: 1\na: 2\n",
            "a: &x 1\nb: *x\n",
            "a:\n  b: 1\n c: 2\n",
            "a: b: c\n",
            "a: b\n  c\n",
            "a:\n  b\n",
            "a: 'x\n  y'\n",
            "a: \"\\n\"\n",
            "a:\t1\n",
            "a: 1\r\nb: 2\n",
            "a: 1\n---\nb: 2\n",
            "a: 1\n...\n",
            "%YAML 1.1\n---\na: 1\n",
            "<<: {a: 1}\n",
            "? a\n: b\n",
            "yes: 1\n",
            "1: 2\n",
            "a: {b: 1, b: 2}\n",
            "a: @x\n",
            "a: 'it''s'\n",
        ] {
            assert!(read(text, FileId::default()).is_none(), "{text}");
        }
    }

    fn line() -> impl Strategy<Value = (usize, String, &'static str, String)> {
        let key = prop_oneof![
            12 => prop::sample::select(vec!["a", "b", "c", "hosts", "web[1:3]", "10.0.0.1", "\"q k\"", "'s'", "a.b-c_d", "a/b", "n", "1.2.3"]),
            1 => prop::sample::select(vec![
                "yes", "1", "- a", "-", "? k", "<<", "a b", "é", "x:y", "- - a", "#c", "---", "...", "[a]", "{a", "&x k",
                "!t k", "1.5", "0x1", "null", "a",
            ]),
        ];
        let value = prop_oneof![
            12 => prop::sample::select(vec![
                "", "", "", "1", "text", "two words", "'q'", "\"d\"", "{ k: v }", "{k: v, l: 2}", "{}", "[]", "[a, {b: c}]", "|", ">-",
                "!vault z", "!unsafe u", "# c", "v # c", "-a", "yes", "NO", "~", "0644", "1.5", "1e3", "12:30:45", "2020-01-01", "0x1F",
                "10.0.0.1", "é", "\"a\" # c", "{a: 1} # c", "a#b", "http://a/b", "1,2", "_x", "/p/q", "{ k: yes, m: 1.5 }",
                "9999999999999999999", "1_0", ".inf", "v #c",
            ]),
            1 => prop::sample::select(vec![
                "'it''s'", "\"\\t\"", "{ }", "[a,", "{a: b", "|+", "&x y", "*x", "a: b", "a:", ":a", "- a", "? a", "%x", "'a' b",
                "\"a\"#c", "{a: 1}x", "<<", "=", "{ k: }", "{ k: v, }", "{ k v }", "{ 1: v }", "a\u{85}b", "\u{1F600}", "\t", "x\ty",
            ]),
        ];
        let shape = prop_oneof![9 => Just(": "), 1 => prop::sample::select(vec![":", "", ":  "])];
        let indent = prop::sample::select(vec![0usize, 0, 2, 2, 4, 4, 6, 1]);
        (indent, key, shape, value).prop_map(|(indent, key, shape, value)| {
            let shape = if value.is_empty() && shape == ": " { ":" } else { shape };
            (indent, key.to_owned(), shape, value.to_owned())
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases.max(3000), ..ProptestConfig::default() })]

        #[test]
        fn random_lines_are_read_as_by_the_parser(lines in prop::collection::vec(line(), 1..6)) {
            let text: Vec<String> = lines
                .into_iter()
                .map(|(indent, key, shape, value)| format!("{}{key}{shape}{value}\n", " ".repeat(indent)))
                .collect();
            agrees(&text.concat());
        }

        /// Mostly valid nesting and keys, so that most of the text is read line by line.
        #[test]
        fn mostly_valid_text_is_read_as_by_the_parser(lines in prop::collection::vec((0usize..3, line()), 1..8)) {
            let mut text = String::from("top:\n");
            let mut depth = 1;
            for (number, (down, (_, key, shape, value))) in lines.into_iter().enumerate() {
                let indent = " ".repeat(2 * depth);
                let key = if key.len() < 3 { format!("{key}{number}") } else { key };
                text.push_str(&format!("{indent}{key}{shape}{value}\n"));
                if value == "|" || value == ">-" {
                    text.push_str(&format!("{indent}  some text\n\n{indent}  # more: of it\n"));
                }
                depth = if value.is_empty() { depth + 1 } else { depth.saturating_sub(down).max(1) };
            }
            agrees(&text);
        }

        #[test]
        fn random_text_is_read_as_by_the_parser(text in "([ab:\\-#'\"{}\\[\\],|>&*! \n0-9]{0,40})") {
            agrees(&text);
        }
    }
}
