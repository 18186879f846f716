//! Finds secrets beside their names in text that is not encrypted: output, configurations, markup, command lines.
//!
//! In: a text. Out: the values. Each is masked from then on, wherever it occurs. So a value without a clear end, or a
//! plain word that only follows the name of a secret in a sentence, is not a secret.

use super::STARS;
use super::named::{self, SecretKind, generated, is_mixed, is_name, is_value};

/// Words before the secret in the header `Authorization`.
const SCHEMES: [&str; 5] = ["Bearer ", "Basic ", "Token ", "bearer ", "basic "];

/// What is between a name and its value.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Link {
    /// `password=x`, without blanks.
    Equals,
    /// `password = x`, `password: x`, `"password" => "x"`.
    Assigned,
    /// `<password>x</password>`.
    Markup,
    /// `--password x`.
    Option,
    /// `password x`.
    Blank,
}

/// The name of a secret in a text, and the text beside it.
struct Named<'a> {
    kind: SecretKind,
    name: &'a str,
    /// Whether the name is the first word of a line or of an entry.
    starts_entry: bool,
    link: Link,
    text: &'a str,
}

/// The secrets in a text.
pub(super) fn secrets(text: &str) -> Vec<&str> {
    let mut found = Vec::new();
    for_each_name(text, |named| found.extend(named.secret().filter(|value| !value.contains(STARS))));
    found
}

/// All values with the name of a secret, also those with four characters. For a text that is known to contain secrets.
pub(super) fn values(text: &str) -> Vec<&str> {
    let mut found = Vec::new();
    for_each_name(text, |named| {
        let value = quoted(named.text).unwrap_or_else(|| bare(named.text));
        let is_word = value.chars().all(|c| c.is_ascii_lowercase() || c == '*');
        found.extend((named.link != Link::Blank && value.len() >= 4 && !is_word).then_some(value));
    });
    found
}

fn for_each_name<'a>(text: &'a str, mut found: impl FnMut(Named<'a>)) {
    let of_name = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.');
    let mut done = 0;
    for at in named::places(text) {
        if at < done {
            continue;
        }
        let start = text[..at].trim_end_matches(of_name).len();
        let rest = text[at..].trim_start_matches(of_name);
        done = text.len() - rest.len();
        let (before, name) = (&text[..start], &text[start..done]);
        if let Some(kind) = named::kind(name)
            && let Some((link, text)) = linked(before, name, rest).or_else(|| neighbour(rest))
        {
            found(Named { kind, name, starts_entry: starts_entry(before), link, text });
        }
    }
}

/// The text that belongs to a name: `rest` is the text after it.
fn linked<'a>(before: &str, name: &str, rest: &'a str) -> Option<(Link, &'a str)> {
    let closed = rest.trim_start_matches(['"', '\'', '\\', '`', ']']);
    if let Some(value) = closed.strip_prefix('>') {
        return (!before.ends_with('/')).then_some((Link::Markup, value));
    }
    if let Some(value) = closed.strip_prefix('=').filter(|value| !value.starts_with(['=', '>', ' '])) {
        return Some((Link::Equals, value));
    }
    let spaced = closed.trim_start_matches([' ', '\t']);
    if let Some(value) = ["=>", ":=", "=", ":"].iter().find_map(|sign| spaced.strip_prefix(sign)) {
        return Some((Link::Assigned, value.trim_start_matches([' ', '\t'])));
    }
    let link = if name.starts_with("--") { Link::Option } else { Link::Blank };
    (rest.len() > spaced.len() && closed.len() == rest.len()).then_some((link, spaced))
}

/// The value in the next field, if the name is a value itself: `name: DB_PASSWORD`, then `value: x`.
fn neighbour(rest: &str) -> Option<(Link, &str)> {
    let mut rest = rest.trim_start_matches(['"', '\'', '\\']);
    if let Some(tag) = rest.strip_prefix("</") {
        rest = tag.split_once('>')?.1;
    }
    let between = |c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '\\' | ',' | '<');
    let next = rest.trim_start_matches(between);
    // In JSON inside JSON, a line end is `\n`.
    let next = next.strip_prefix('n').map_or(next, |next| next.trim_start_matches(between));
    let rest = next.strip_prefix("value").filter(|_| next.len() < rest.len())?;
    linked("", "value", rest).filter(|(link, _)| *link != Link::Blank)
}

/// Whether a name is the first word of a line or of an entry.
fn starts_entry(before: &str) -> bool {
    let before = before.trim_end_matches([' ', '\t', '"', '\'', '+', '-']);
    before.is_empty() || before.ends_with(['\n', '{', ',', ';', '(', '[', '\\'])
}

impl<'a> Named<'a> {
    /// The value, if it is a secret.
    fn secret(&self) -> Option<&'a str> {
        let Named { kind, link, .. } = *self;
        let text = SCHEMES.iter().find_map(|scheme| self.text.strip_prefix(scheme)).unwrap_or(self.text);
        if link == Link::Markup {
            let (value, after) = text.split_once('<')?;
            return (after.starts_with('/') && is_value(kind, value)).then(|| value.trim());
        }
        // `PASS: test-1` is a test result, not a password.
        let is_short = self.name.len() <= 4 && link != Link::Equals;
        if let Some(value) = quoted(text) {
            let is_password = kind == SecretKind::Password && link != Link::Option && !is_short;
            return ((is_password && is_value(kind, value)) || is_unnamed(kind, value)).then_some(value);
        }
        let value = bare(text);
        if is_short || is_code(value) {
            return None;
        }
        // A sentence can contain any word after `password` or `password:`.
        let is_word = match link {
            Link::Equals | Link::Option => true,
            Link::Assigned => self.starts_entry && ends_entry(&text[value.len()..]),
            Link::Markup | Link::Blank => false,
        };
        let is_secret = match link {
            Link::Blank => generated(value).any(|word| word == value),
            _ => is_unnamed(kind, value),
        };
        let is_plain = || value.chars().all(|c| c.is_ascii_lowercase() || c == '-') && is_value(kind, value);
        let is_password = is_word && kind == SecretKind::Password && value.len() >= 8 && is_plain();
        (is_secret || is_password).then_some(value)
    }
}

/// Whether no other word follows in a line or in an entry.
fn ends_entry(after: &str) -> bool {
    let after = after.trim_start_matches([' ', '\t']);
    after.is_empty() || after.starts_with(['\n', '\r', ',', ';', '}', '"', '\'', '\\', '&'])
}

/// Whether a value looks like a secret even without its name.
fn is_unnamed(kind: SecretKind, value: &str) -> bool {
    match kind {
        SecretKind::Password => is_mixed(value),
        SecretKind::Token => {
            // `token: AccessToken` is the name of a type.
            let is_word = value.len() < 20 && value.chars().all(|c| c.is_ascii_alphabetic() || c == '.');
            is_mixed(value) && !is_name(value) && !is_word
        }
        SecretKind::Pin => is_value(kind, value),
    }
}

/// Whether a value is an expression of a program, as in `password=$PASSWORD` and `password = getpass(prompt)`.
fn is_code(value: &str) -> bool {
    let of_name = |c: char| c.is_ascii_alphabetic() || matches!(c, '_' | '.' | '-' | '>');
    let calls = |after: &str| after.starts_with(['(', '[', '{', ')', '}']);
    match value.strip_prefix('$') {
        Some(name) => {
            let after = name.trim_start_matches(['{', '(']).trim_start_matches(of_name);
            after.is_empty() || calls(after)
        }
        None => calls(value.trim_start_matches(of_name)),
    }
}

/// The text in quotes at the start of a text. The quotes can be escaped: `\"x\"`.
fn quoted(text: &str) -> Option<&str> {
    let open = text.trim_start_matches('\\');
    let slashes = text.len() - open.len();
    let quote = open.chars().next().filter(|c| matches!(c, '"' | '\''))?;
    let inner = &open[1..];
    let ends = inner.match_indices(quote).map(|(end, _)| inner[..end].trim_end_matches('\\').len()..end);
    let end = ends.into_iter().find(|end| end.len() == slashes)?;
    Some(&inner[..end.start]).filter(|text| !text.contains('\n'))
}

/// The value at the start of a text, without quotes: up to a blank, a quote, a tag, or the next option or parameter.
fn bare(text: &str) -> &str {
    let escaped = |at: usize| text[at + 1..].starts_with(['n', 'r', 't', '"', '\'', '\\']);
    let ends = |(at, c): (usize, char)| match c {
        '\\' => escaped(at),
        c => c.is_whitespace() || matches!(c, '"' | '\'' | '<' | '`'),
    };
    let end = text.char_indices().find(|it| ends(*it)).map_or(text.len(), |(at, _)| at);
    let mut value = &text[..end];
    // `password=x,uid=5,rw` and `password=x&user=joe`, but not a password with these signs.
    let is_next = |(at, sign): &(usize, &str)| {
        let word = value[at + 1..].split([',', '&', ';']).next().unwrap_or_default();
        let is_word = |word: &str| word.len() > 1 && word.chars().all(|c| c.is_ascii_lowercase() || c == '_');
        word.is_empty()
            || word.split_once('=').is_some_and(|(name, _)| is_word(name))
            || (*sign == "," && is_word(word))
    };
    let next = value.match_indices([',', '&', ';']).find(is_next);
    if let Some((at, _)) = next {
        value = &value[..at];
    }
    value.trim_end_matches([',', ';', ')', '}', ']', '.', ':'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_found_beside_their_names() {
        for text in [
            "Authorization: Bearer Wz5Kd8-Pq",
            "> authorization: Basic Wz5Kd8-Pq\r\n",
            "curl -H 'X-Auth-Token: Wz5Kd8-Pq' https://h/",
            "machine h login joe password Wz5Kd8-Pq\n",
            "requirepass Wz5Kd8-Pq",
            "mysql --password Wz5Kd8-Pq -u joe",
            "ALTER USER joe PASSWORD 'Wz5Kd8-Pq';",
            "<user><password>Wz5Kd8-Pq</password></user>",
            "<add key=\"password\" value=\"Wz5Kd8-Pq\"/>",
            "<name>db.password</name>\n  <value>Wz5Kd8-Pq</value>",
            "- name: DB_PASSWORD\n  value: Wz5Kd8-Pq\n",
            r#"{"env": [{"name": "DB_PASSWORD", "value": "Wz5Kd8-Pq"}"#,
            r#""{\"password\": \"Wz5Kd8-Pq\"}""#,
            "username=joe,password=Wz5Kd8-Pq,uid=5,rw",
            "{user: joe, password: Wz5Kd8-Pq}",
            "'password' => 'Wz5Kd8-Pq',",
            "http://h/?password=Wz5Kd8-Pq&user=joe",
            "export psk=Wz5Kd8-Pq",
        ] {
            let mut found = secrets(text);
            found.dedup();
            assert_eq!(found, ["Wz5Kd8-Pq"], "{text}");
        }
        for text in [
            "db_password=swordfish\nuser=joe",
            "+db.password = swordfish\n",
            "password: swordfish",
            "<password>swordfish</password>",
            "x --password swordfish y",
            "password=\"swordfish\"",
        ] {
            assert_eq!(secrets(text), ["swordfish"], "{text}");
        }
        assert_eq!(secrets("password=Ab9,x&Kd8;Z"), ["Ab9,x&Kd8;Z"]);
    }

    #[test]
    fn sentences_have_no_secrets() {
        for text in [
            "invalid password: connection refused",
            "password authentication failed for user joe",
            "password: required",
            "PASS: test-1",
            "  --password string   the password of the user",
            "passwd: compat\ngroup: compat",
            "the token expired 2026-12-23T10:22:33Z",
            "password=$DB_PASSWORD and --password ${PASSWORD}",
            "tls_secret: wildcard-tls-2024",
            "package_pin=15.4-1.pgdg",
            "password requisite pam_pwquality.so retry=3",
            "</password> some-text-2 </user>",
            "password_file=/etc/Pw1x",
        ] {
            assert_eq!(secrets(text), Vec::<&str>::new(), "{text}");
        }
    }
}
