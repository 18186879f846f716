//! Places text into other languages: POSIX shells and URLs.
//!
//! In: any text. Out: a form that the other language reads as exactly this text, and never as syntax.

use std::fmt::Write as _;

/// One word for a shell, as Python's `shlex.quote` writes it: in quotes only if it needs them. For text that users see,
/// which must be the same as with Ansible.
pub fn shell(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "@%+=:,./-_".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) { text.to_owned() } else { in_quotes(text, "'\"'\"'") }
}

/// One word for a shell, always in quotes, so that `a=b` or `if` is no syntax at the start of a command either.
pub fn shell_always(text: &str) -> String {
    in_quotes(text, "'\\''")
}

fn in_quotes(text: &str, quote: &str) -> String {
    format!("'{}'", text.replace('\'', quote))
}

/// Percent-encodes text. For a `form`, a blank becomes `+`, and slashes are encoded, too.
pub fn url(text: &str, form: bool) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_' | b'.' | b'-' | b'~' => out.push(char::from(byte)),
            b'/' if !form => out.push('/'),
            b' ' if form => out.push('+'),
            byte => write!(out, "%{byte:02X}").expect("writing to a string cannot fail"),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shell_reads_each_word_as_its_text() {
        for text in ["", "plain", "it's", "a b\n$(id) `id` \\ \"q\" * ~ #", "''", "ü;|&"] {
            let script = format!("printf '[%s]' {} {}", shell(text), shell_always(text));
            let output = std::process::Command::new("sh").args(["-c", &script]).output().unwrap();
            assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("[{text}][{text}]"));
        }
    }

    #[test]
    fn forms_encode_blanks_and_slashes_differently() {
        assert_eq!(url("a b/ü&", false), "a%20b/%C3%BC%26");
        assert_eq!(url("a b/ü&", true), "a+b%2F%C3%BC%26");
    }
}
