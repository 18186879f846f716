//! Decides which plain values are secrets, from their names and their form.
//!
//! In: a name, a text. Out: whether the text is masked wherever it occurs. A common word is masked only next to its
//! name; otherwise, the output would be unreadable.

use aho_corasick::AhoCorasick;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{LazyLock, PoisonError, RwLock};

/// What the name of a variable or an argument says about its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SecretKind {
    /// The value is a password, however simple it is.
    Password,
    /// The value is a token or a key, or the name of one: `tls_secret: my-tls-secret`.
    Token,
    /// The value is a PIN if it is a number, and otherwise the pinned version of a package.
    Pin,
}

/// Words at the end of a password's name, and whether other letters may precede the word. For short ones, they may not:
/// `bypass`, `spin`.
const PASSWORDS: [(&str, bool); 10] = [
    ("password", true),
    ("passwd", true),
    ("passphrase", true),
    ("passcode", true),
    ("pass", false),
    ("pwd", false),
    ("pw", false),
    ("psk", false),
    // Redis
    ("requirepass", false),
    ("masterauth", false),
];

/// Words at the end of the name of a token or a key.
const TOKENS: [(&str, bool); 18] = [
    ("secret", true),
    ("token", true),
    ("apikey", true),
    ("api_key", false),
    ("secret_key", false),
    ("secretkey", false),
    ("access_key", false),
    ("accesskey", false),
    ("private_key", false),
    ("encryption_key", false),
    ("signing_key", false),
    ("master_key", false),
    ("auth_key", false),
    ("credential", false),
    ("authorization", false),
    ("cookie", false),
    ("bearer", false),
    // `openssl_privatekey_info`: the numbers of a key
    ("private_data", false),
];

/// Words that may follow these: `db_password_old`, `root_password_hash`.
const QUALIFIERS: [&str; 19] = [
    "old",
    "new",
    "current",
    "previous",
    "next",
    "value",
    "plain",
    "text",
    "string",
    "base64",
    "b64",
    "hash",
    "hashed",
    "prod",
    "production",
    "staging",
    "test",
    "dev",
    "live",
];

/// Names that end like those of secrets, but are not. The token of an etcd cluster only distinguishes it from others.
const EXCEPTIONS: [&str; 6] =
    ["etcd_token", "etcd_restore_token", "cluster_token", "getent_passwd", "update_password", "page_token"];

/// Passwords that are also common words: defaults, states, users. Sorted for the binary search.
const COMMON_WORDS: [&str; 65] = [
    "absent",
    "accepted",
    "administrator",
    "always",
    "anonymous",
    "ansible",
    "authentication",
    "cassandra",
    "changed",
    "cluster",
    "configured",
    "database",
    "default",
    "developer",
    "development",
    "disabled",
    "elasticsearch",
    "enabled",
    "encrypted",
    "example",
    "expired",
    "external",
    "generate",
    "generated",
    "grafana",
    "incorrect",
    "internal",
    "invalid",
    "kubernetes",
    "localhost",
    "mariadb",
    "missing",
    "mongodb",
    "monitoring",
    "nothing",
    "on_create",
    "operator",
    "optional",
    "passphrase",
    "password",
    "postgres",
    "postgresql",
    "present",
    "production",
    "prometheus",
    "provided",
    "quorate",
    "rabbitmq",
    "readonly",
    "redacted",
    "rejected",
    "required",
    "restart",
    "restarted",
    "secret",
    "service",
    "staging",
    "started",
    "sufficient",
    "template",
    "unauthorized",
    "unchanged",
    "undefined",
    "unknown",
    "username",
];

/// Whether a text is one of those words.
pub(super) fn is_common(text: &str) -> bool {
    COMMON_WORDS.binary_search(&text.to_lowercase().as_str()).is_ok()
}

/// Whether a name has a pair of letters that one of the words above has. Most names have none, so this is a fast check.
fn may_be_secret_name(name: &str) -> bool {
    let mut before = 0;
    name.bytes().any(|byte| {
        let pair = [before, byte | 0x20];
        before = pair[1];
        matches!(
            &pair,
            b"ss" | b"wd" | b"pw" | b"ps" | b"pi" | b"ec" | b"ok" | b"ke" | b"cr" | b"au" | b"iv" | b"be"
        )
    })
}

/// For each word above, a part that no separator can divide; and the only letter outside ASCII that `to_lowercase`
/// converts to `k`.
const PARTS: [&str; 14] = [
    "pass",
    "pw",
    "psk",
    "pin",
    "secret",
    "token",
    "key",
    "credential",
    "authorization",
    "masterauth",
    "cookie",
    "bearer",
    "private",
    "\u{212a}",
];

static SEARCH: LazyLock<AhoCorasick> = LazyLock::new(|| {
    let search = AhoCorasick::builder().ascii_case_insensitive(true).build(PARTS);
    search.expect("a few words")
});

/// Whether [`kind`] may find the name of a secret in a text. Most output has none, so this is a fast check.
pub(super) fn may_have_names(text: &str) -> bool {
    SEARCH.is_match(text)
        || (source_count() > 0 && {
            let sources = SOURCES.read().unwrap_or_else(PoisonError::into_inner);
            sources.iter().any(|name| text.contains(name))
        })
}

/// The positions in a text where [`kind`] may find the name of a secret, in order.
pub(super) fn places(text: &str) -> Vec<usize> {
    let mut places: Vec<usize> = SEARCH.find_iter(text).map(|found| found.start()).collect();
    if source_count() > 0 {
        let sources = SOURCES.read().unwrap_or_else(PoisonError::into_inner);
        places.extend(sources.iter().flat_map(|name| text.match_indices(name).map(|(at, _)| at)));
        places.sort_unstable();
    }
    places
}

/// Variables with other names whose value is a password: `ansible_become_password: "{{ admin }}"`.
static SOURCES: RwLock<BTreeSet<String>> = RwLock::new(BTreeSet::new());
static SOURCE_COUNT: AtomicUsize = AtomicUsize::new(0);

/// Records the variable that contains a password, if the template of the password is only this variable.
pub(super) fn record_source(template: &str) {
    let Some(inner) = template.trim().strip_prefix("{{").and_then(|rest| rest.strip_suffix("}}")) else {
        return;
    };
    let name = inner.split('|').next().unwrap_or_default().trim();
    let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    // These can have any value, or occur in every line.
    if is_name
        && !name.starts_with("ansible_")
        && !name.starts_with("inventory_")
        && !matches!(name, "item" | "omit")
    {
        let mut sources = SOURCES.write().unwrap_or_else(PoisonError::into_inner);
        sources.insert(name.to_owned());
        SOURCE_COUNT.store(sources.len(), Ordering::Release);
    }
}

/// The number of such variables.
pub(super) fn source_count() -> usize {
    SOURCE_COUNT.load(Ordering::Acquire)
}

fn is_source(name: &str) -> bool {
    source_count() > 0 && SOURCES.read().unwrap_or_else(PoisonError::into_inner).contains(name)
}

/// The kind of secret in a variable with this name. `None` for other names, such as those of password files, lengths or
/// owners.
pub(super) fn kind(name: &str) -> Option<SecretKind> {
    if is_source(name) {
        return Some(SecretKind::Password);
    }
    if !may_be_secret_name(name) {
        return None;
    }
    // `dbPassword`, `DB-PASSWORD` and `db_passwords_2` are treated as the same name.
    let mut words = String::with_capacity(name.len() + 4);
    let mut lower = false;
    for c in name.chars() {
        if c.is_uppercase() && lower {
            words.push('_');
        }
        lower = c.is_lowercase() || c.is_ascii_digit();
        words.extend(if c.is_alphanumeric() { c } else { '_' }.to_lowercase());
    }
    let mut rest = words.trim_end_matches(|c: char| c.is_ascii_digit() || c == '_');
    while let Some((start, last)) = rest.rsplit_once('_')
        && QUALIFIERS.contains(&last)
    {
        rest = start;
    }
    if EXCEPTIONS.iter().any(|other| rest.ends_with(other)) {
        return None;
    }
    let ends = |rest: &str, words: &[(&str, bool)]| {
        let ends = |(word, within): &(&str, bool)| {
            rest.strip_suffix(word).is_some_and(|start| *within || start.is_empty() || start.ends_with('_'))
        };
        words.iter().any(ends)
    };
    let one = rest.strip_suffix('s').unwrap_or(rest);
    if ends(one, &[("pin", false)]) {
        Some(SecretKind::Pin)
    } else if ends(rest, &PASSWORDS) || (one.len() < rest.len() && one.ends_with("password")) {
        Some(SecretKind::Password)
    } else if ends(rest, &TOKENS) || ends(one, &TOKENS) {
        Some(SecretKind::Token)
    } else {
        None
    }
}

/// Words with which a variable describes a secret, and does not contain it: `password_file`, `token_ttl`.
const ATTRIBUTES: &str = "age algorithm annotation authentication class cmd command complexity count date dir directory \
    duration enabled encryption endpoint engine env expiration expire expires expiry field file filename files format \
    group header host id interval label length lifetime location lock max message method min mode msg name names namespace \
    options owner param path pattern policy prefix prompt provider ref regex regexp result scheme scope script server source \
    src stat store suffix template time timeout ttl type uri url user username var version";

/// Like [`kind`], for a variable or a key of a mapping. There, the word for a secret may also be followed by its purpose:
/// `mysql_password_root`, `secret_key_base`. Such a name proves less, so the value must look like a token.
pub(super) fn kind_of_variable(name: &str) -> Option<SecretKind> {
    kind(name).or_else(|| {
        let name = may_have_names(name).then(|| name.to_lowercase())?;
        let words: Vec<&str> = name.split(['_', '-', '.']).collect();
        let is_secret = |word: &&str| ["password", "passwd", "passphrase", "secret", "token"].contains(word);
        let after = &words[words.iter().position(is_secret)? + 1..];
        let describes = after.iter().any(|word| ATTRIBUTES.split(' ').any(|attribute| attribute == *word));
        let is_exception = EXCEPTIONS.iter().any(|other| name.contains(other));
        (!after.is_empty() && !describes && !is_exception).then_some(SecretKind::Token)
    })
}

/// How many kinds of characters a text has: lower case, upper case, digits, other characters. `-`, `_` and `.` do not
/// count: they are in many names that are not secret.
fn kinds(text: &str) -> usize {
    let kinds: [fn(char) -> bool; 4] = [
        char::is_lowercase,
        char::is_uppercase,
        |c| c.is_ascii_digit(),
        |c| !c.is_alphanumeric() && !c.is_whitespace() && !matches!(c, '-' | '_' | '.'),
    ];
    kinds.iter().filter(|kind| text.contains(**kind)).count()
}

/// Whether a text refers to a value, but is not the value itself: paths, URLs and templates.
pub(super) fn leads_elsewhere(text: &str) -> bool {
    let of_path = |c: char| c.is_alphanumeric() || "/._-~@ ".contains(c);
    text.contains("{{")
        || text.contains("://")
        || (text.starts_with(['/', '~', '.']) && text.chars().all(of_path))
}

/// Whether the value of a variable with the name of a secret is masked wherever it occurs.
pub(super) fn is_value(named: SecretKind, text: &str) -> bool {
    let text = text.trim();
    let count = text.chars().count();
    (6..=4096).contains(&count)
        && !leads_elsewhere(text)
        && match named {
            SecretKind::Password => !is_common(text),
            SecretKind::Token => {
                (kinds(text) >= 2 && !is_name(text))
                    || (count >= 8 && text.chars().all(|c| c.is_ascii_digit()))
            }
            SecretKind::Pin => text.chars().all(|c| c.is_ascii_digit()),
        }
}

/// Whether a key in a mapping of passwords does not belong to a password.
pub(super) fn is_description(name: &str) -> bool {
    matches!(
        name,
        "comment"
            | "encrypted"
            | "file"
            | "group"
            | "host"
            | "login"
            | "name"
            | "path"
            | "role"
            | "state"
            | "type"
            | "user"
            | "username"
    )
}

/// Whether a text looks like the name or the version of a thing, and not like a token: `wildcard-tls-2024`,
/// `15.4-1.pgdg`.
pub(super) fn is_name(text: &str) -> bool {
    let is_part = |part: &str| {
        let digits = part.trim_start_matches(|c: char| c.is_ascii_lowercase());
        let letters = part.len() - digits.len();
        // Numbers up to a date: `backup-20260101`.
        let max_digits = if letters == 0 { 8 } else { 2 };
        letters <= 14 && digits.len() <= max_digits && digits.bytes().all(|c| c.is_ascii_digit())
    };
    text.contains(['-', '_', '.']) && text.split(['-', '_', '.']).all(is_part)
}

/// Whether a text looks like a password, although its name does not say so. Plain words, names and sentences do not.
pub(super) fn is_mixed(text: &str) -> bool {
    let text = text.trim();
    (6..=4096).contains(&text.chars().count())
        && !leads_elsewhere(text)
        && !text.starts_with(['/', '~', '.'])
        && !text.contains(char::is_whitespace)
        && kinds(text) >= 2
}

/// The values in `Cookie` and `Set-Cookie` headers that look generated.
pub(super) fn cookies(text: &str) -> impl Iterator<Item = &str> {
    let pairs = text.split([';', ',']).filter_map(|pair| pair.split_once('='));
    pairs.flat_map(|(_, value)| generated(value))
}

/// The words in a sentence, in JSON or in markup.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_whitespace() || "\"'`{}[](),;:=<>|".contains(c))
}

/// Words in a sentence or in JSON that look like generated passwords, and not like names of hosts or versions.
pub(super) fn generated(line: &str) -> impl Iterator<Item = &str> {
    let is_generated = |word: &&str| match kinds(word) {
        0 | 1 => false,
        2 => word.len() >= 16 && word.chars().all(char::is_alphanumeric),
        _ => word.len() >= 8 && !leads_elsewhere(word) && !word.starts_with(['/', '~', '.']),
    };
    words(line).filter(is_generated)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_secrets_are_named_like_secrets() {
        for name in [
            "db_password",
            "root_pass",
            "dbPassword",
            "DB_PASSWORD",
            "db_password_1",
            "rootpassword",
            "passwords",
            "root_password_hash",
            "requirepass",
            "wifi_psk",
        ] {
            assert_eq!(kind(name), Some(SecretKind::Password), "{name}");
        }
        assert_eq!(kind("bank_pin"), Some(SecretKind::Pin));
        for name in ["token", "API-KEY", "tokens", "AWS_SECRET_ACCESS_KEY", "clientSecret", "Authorization"] {
            assert_eq!(kind(name), Some(SecretKind::Token), "{name}");
        }
        for name in [
            "password_file",
            "token_ttl",
            "bypass",
            "secret_name",
            "etcd_token",
            "update_password",
            "ssh_key",
            "spin",
            "getent_passwd",
            "item",
        ] {
            assert_eq!(kind(name), None, "{name}");
        }
    }

    #[test]
    fn name_of_a_variable_may_end_with_the_purpose_of_its_secret() {
        for name in ["mysql_password_root", "password_admin", "secret_key_base", "TOKEN_GITHUB"] {
            assert_eq!(kind_of_variable(name), Some(SecretKind::Token), "{name}");
        }
        for name in
            ["password_file", "token_ttl", "secret_admin_name", "etcd_token", "etcd_token_old", "tokenizer_x"]
        {
            assert_eq!(kind_of_variable(name), None, "{name}");
        }
    }

    #[test]
    fn fast_check_finds_every_name_of_a_secret() {
        let words = PASSWORDS.iter().chain(&TOKENS).map(|(word, _)| *word);
        for name in words.flat_map(|word| {
            let camel = word.replace("_k", "K");
            [format!("db_{word}"), word.to_uppercase(), word.replace('_', "-"), format!("db{word}s"), camel]
        }) {
            assert!(kind(&name).is_none() || may_have_names(&format!("{name}=x")), "{name}");
        }
        assert!(!may_have_names("state: present\nchanged=3 failed=0"));
    }

    #[test]
    fn variable_that_contains_a_password_is_secret() {
        record_source("{{ admin_entry | default('x') }}");
        record_source("{{ item }}");
        record_source("{{ site }}-{{ number }}");
        assert_eq!(kind("admin_entry"), Some(SecretKind::Password));
        assert_eq!([kind("item"), kind("site"), kind("number")], [None; 3]);
    }

    #[test]
    fn common_words_are_not_masked() {
        assert!(COMMON_WORDS.is_sorted());
        let mixed = |texts: &[&str]| texts.iter().map(|text| is_mixed(text)).collect::<Vec<_>>();
        assert_eq!(mixed(&["hunter2", "Swordfish"]), [true; 2]);
        assert_eq!(
            mixed(&["postgres", "/etc/pw1", "{{ pw1_a }}", "a b1 c2 d3", "my-tls-secret"]),
            [false; 5]
        );
        for password in ["swordfishes", "correct horse battery", "/Sl4shed+Tok3n==", "over-the-hedge"] {
            assert!(is_value(SecretKind::Password, password), "{password}");
        }
        for other in ["postgres", "/etc/pw", "{{ x_password }}", "on_create", "abc"] {
            assert!(!is_value(SecretKind::Password, other), "{other}");
        }
        let tokens = ["Bearer abc123", "abcdef.0123456789abcdef", "550e8400-e29b-41d4-a716-446655440000"];
        let names = ["my-tls-secret", "wildcard-tls-2024", "postgres-credentials-v2", "15.4-1.pgdg"];
        for (text, expected) in tokens.map(|it| (it, true)).into_iter().chain(names.map(|it| (it, false))) {
            assert_eq!(is_value(SecretKind::Token, text), expected, "{text}");
        }
        assert!(is_value(SecretKind::Pin, "55839217") && !is_value(SecretKind::Pin, "15.4-1.pgdg"));
    }

    #[test]
    fn generated_passwords_are_found_in_sentences() {
        let found: Vec<&str> = generated(
            r#"user joe on etcd1.example.org has {"password": "Zk3-qP99x"} since 2026-12-23T10:22:33Z"#,
        )
        .collect();
        assert_eq!(found, ["Zk3-qP99x"]);
    }
}
