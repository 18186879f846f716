//! `known_hosts`: manages the host keys that `ssh` trusts.
//!
//! This module reads and writes the file itself, also with hashed names, so it does not need `ssh-keygen`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_value::Value;
use std::path::Path;

/// The `known_hosts` module.
pub struct KnownHosts;

static SPEC: Spec = Spec::new("known_hosts", "Adds or removes SSH host keys.").diff().params(&[
    Param::str("name")
        .required()
        .aliases(&["host"])
        .doc("The host, in the format of the file: `name` or `[name]:port`."),
    Param { no_log: Some(false), ..Param::str("key") }.doc(
        "The key, as a complete line of the file. Without it, `state: absent` removes all keys of the host.",
    ),
    Param::path("path").default_str("~/.ssh/known_hosts").doc("Path of the file."),
    Param::bool("hash_host").default_bool(false).doc("Write the host name as a hash."),
    Param::str("state")
        .choices(&["absent", "present"])
        .default_str("present")
        .doc("Whether the key should exist."),
]);

impl Module for KnownHosts {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn edits_a_file(&self) -> bool {
        true
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let host = args.text("name").to_lowercase();
        let key = args.str("key").map(str::trim).filter(|key| !key.is_empty());
        let present = args.text("state") == "present";
        if host.contains(',') {
            return Err(Failure::new(
                "Comma separated list of names is not supported. Please pass a single name to lookup in the known_hosts file.",
            ));
        }
        if present && key.is_none() {
            return Err(Failure::new("No key specified when adding a host"));
        }
        let entries = key.map(|key| check_keys(&host, key)).transpose()?.unwrap_or_default();
        let path = args.text("path");
        let before = match files::read_text(path) {
            Ok(text) => Some(text),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
            Err(error) => return Err(files::io_failure("could not read", path, &error)),
        };
        let text = before.as_deref().unwrap_or("");
        let after = if present {
            entries.iter().fold(text.to_owned(), |text, (names, key)| {
                with_key(&text, &host, names, key, args.bool("hash_host").then(|| salt(ctx)))
            })
        } else if entries.is_empty() {
            without_key(text, &host, None)
        } else {
            entries.iter().fold(text.to_owned(), |text, (_, key)| without_key(&text, &host, Some(key)))
        };
        let changed = after != text;
        if changed && !ctx.check {
            let new = before.is_none();
            if let Some(parent) = Path::new(path).parent().filter(|parent| new && !parent.exists()) {
                return Err(Failure::new(format!(
                    "Failed to create {path}: {} does not exist",
                    parent.display()
                )));
            }
            files::write_text(path, &after, &WantedAttributes::default())?;
        }
        let mut outcome = Outcome::changed_if(changed);
        if !(ctx.check && changed) {
            outcome = outcome
                .with("name", args.text("name"))
                .with("key", args.str("key").map_or(Value::Null, Value::from))
                .with("path", path)
                .with("hash_host", args.bool("hash_host"))
                .with("state", args.text("state"));
        }
        let header = if before.is_some() { path } else { "/dev/null" };
        // the difference is always reported; as in ansible-core, it is empty if keys are removed without `key`
        let shown = if present || key.is_some() { after } else { text.to_owned() };
        Ok(outcome.diff(Diff::texts(text, shown).headers(header, path)))
    }
}

/// The keys of a host in the output of `ssh-keyscan` or in a single line, each as (names, key).
fn check_keys(host: &str, text: &str) -> Result<Vec<(String, String)>, Failure> {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let (mut good, mut first_error) = (Vec::new(), None);
    for line in lines {
        match check_key(host, line) {
            Ok(entry) => good.push(entry),
            Err(failure) => first_error = first_error.or(Some(failure)),
        }
    }
    match first_error {
        Some(first_error) if good.is_empty() => Err(first_error),
        _ if good.is_empty() => Err(Failure::new("No key specified when adding a host")),
        _ => Ok(good),
    }
}

/// Splits a line into the names (after a marker, if there is one) and the key with its type.
fn check_key(host: &str, line: &str) -> Result<(String, String), Failure> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let (marker, words) = match words.split_first() {
        Some((marker, rest)) if marker.starts_with('@') => (format!("{marker} "), rest),
        _ => (String::new(), words.as_slice()),
    };
    let [names, kind, key, ..] = words else {
        return Err(Failure::new("Host parameter does not match hashed host field in supplied key"));
    };
    if STANDARD.decode(key).is_err() {
        return Err(Failure::new(format!("the {kind} key is not valid Base64")));
    }
    if !names_match(names, host) {
        return Err(Failure::new("Host parameter does not match hashed host field in supplied key"));
    }
    Ok((format!("{marker}{names}"), words[1..].join(" ")))
}

/// Whether a field with names, hashed or not, contains this host.
fn names_match(names: &str, host: &str) -> bool {
    if let Some(rest) = names.strip_prefix("|1|") {
        let Some((salt, hash)) = rest.split_once('|') else { return false };
        let Ok(salt) = STANDARD.decode(salt) else { return false };
        return STANDARD.encode(hmac_sha1(&salt, host.as_bytes())) == hash;
    }
    names.split(',').any(|name| {
        name.eq_ignore_ascii_case(host)
            || name.contains(['*', '?']) && quorate_system::glob::fnmatch(host, &name.to_lowercase())
    })
}

/// The marker, the names, and the type and key of a line.
fn parts(line: &str) -> Option<(Option<&str>, &str, [&str; 2])> {
    let trimmed = line.trim();
    if trimmed.is_empty() || trimmed.starts_with('#') {
        return None;
    }
    let words: Vec<&str> = trimmed.split_whitespace().collect();
    let (marker, words) = match words.split_first()? {
        (marker, rest) if marker.starts_with('@') => (Some(*marker), rest),
        _ => (None, words.as_slice()),
    };
    match words {
        [names, kind, key, ..] => Some((marker, names, [kind, key])),
        _ => None,
    }
}

/// The text of the file with this key. With a salt, the name is hashed.
fn with_key(text: &str, host: &str, names: &str, key: &str, salt: Option<[u8; 20]>) -> String {
    let mut wanted = key.split_whitespace();
    let (kind, bytes) = (wanted.next().unwrap_or(""), wanted.next().unwrap_or(""));
    let field = match salt {
        Some(salt) => {
            format!("|1|{}|{}", STANDARD.encode(salt), STANDARD.encode(hmac_sha1(&salt, host.as_bytes())))
        }
        None => names.to_owned(),
    };
    let new_line = format!("{field} {key}\n");
    let mut out = String::new();
    let mut done = false;
    for line in text.lines() {
        match parts(line) {
            Some((None, listed, [listed_kind, listed_key]))
                if names_match(listed, host) && listed_kind == kind =>
            {
                // replace another key of this type; keep the same key if its name is hashed or not as requested
                let hashed = listed.starts_with("|1|");
                let alone = !listed.contains(',');
                if listed_key == bytes && (hashed == salt.is_some() || !alone) {
                    out.push_str(line);
                    out.push('\n');
                } else if !done {
                    out.push_str(&new_line);
                }
                done = true;
            }
            _ => {
                out.push_str(line);
                out.push('\n');
            }
        }
    }
    if !done {
        out.push_str(&new_line);
    }
    out
}

/// The text of the file without this key of the host, or without all its keys.
fn without_key(text: &str, host: &str, key: Option<&str>) -> String {
    let wanted: Option<Vec<&str>> = key.map(|key| key.split_whitespace().take(2).collect());
    let mut out = String::new();
    for line in text.lines() {
        let removed = parts(line).is_some_and(|(_, names, listed)| {
            names_match(names, host) && wanted.as_ref().is_none_or(|wanted| wanted.as_slice() == listed)
        });
        if !removed {
            out.push_str(line);
            out.push('\n');
        }
    }
    // do not add a missing newline at the end if no key was removed
    if !text.is_empty() && !text.ends_with('\n') && out.trim_end_matches('\n') == text {
        text.to_owned()
    } else {
        out
    }
}

fn salt(_: &Ctx) -> [u8; 20] {
    let mut salt = [0; 20];
    // if the kernel has no random numbers, a constant salt works, too: it only makes hashes of the same name differ
    getrandom::fill(&mut salt).ok();
    salt
}

fn hmac_sha1(key: &[u8], text: &[u8]) -> Vec<u8> {
    use hmac::{KeyInit as _, Mac as _};
    let mut mac = hmac::Hmac::<sha1::Sha1>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.update(text);
    mac.finalize().into_bytes().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPVTtj+UwP36yBsNTlEz6G0idpl3xhB6zklqZp73g6LF";

    #[test]
    fn hashed_names_and_patterns_match() {
        assert!(names_match("|1|duI+FtDesQ/a2hsSCzx8PHcI34g=|AYcPYnmdU6M0cagaFazg8U63TOU=", "h2"));
        assert!(!names_match("|1|duI+FtDesQ/a2hsSCzx8PHcI34g=|AYcPYnmdU6M0cagaFazg8U63TOU=", "h3"));
        for (names, host, expected) in
            [("a,b", "b", true), ("[h]:2222", "[h]:2222", true), ("*.lan", "x.lan", true), ("a", "ab", false)]
        {
            assert_eq!(names_match(names, host), expected, "{names}");
        }
    }

    #[test]
    fn keys_are_added_changed_and_removed() {
        let other = "ssh-ed25519 AAAA";
        let one = with_key("# c\n", "h1", "h1", KEY, None);
        assert_eq!(one, format!("# c\nh1 {KEY}\n"));
        assert_eq!(with_key(&one, "h1", "h1", KEY, None), one);
        let two = with_key(&one, "h1", "h1", other, None);
        assert_eq!(two, format!("# c\nh1 {other}\n"));
        let hashed = with_key(&one, "h1", "h1", KEY, Some([7; 20]));
        assert!(hashed.contains("|1|") && !hashed.contains("h1 "));
        assert_eq!(with_key(&hashed, "h1", "h1", KEY, Some([8; 20])), hashed);
        assert_eq!(without_key(&hashed, "h1", None), "# c\n");
        assert_eq!(without_key(&one, "h1", Some(other)), one);
        let rsa = format!("{one}h1 ssh-rsa BBBB\n");
        assert_eq!(without_key(&rsa, "h1", Some(KEY)), "# c\nh1 ssh-rsa BBBB\n");
    }

    #[test]
    fn keyscan_output_is_parsed() {
        let printed = format!("# h1:22 SSH-2.0-OpenSSH_9.2\nh1 {KEY}\nh1 ssh-rsa AAAA\nh2 ssh-rsa BBBB\n");
        let entries = check_keys("h1", &printed).unwrap();
        let text =
            entries.iter().fold(String::new(), |text, (names, key)| with_key(&text, "h1", names, key, None));
        assert_eq!(text, format!("h1 {KEY}\nh1 ssh-rsa AAAA\n"));
        assert!(check_keys("h3", &printed).is_err() && check_keys("h1", "# nothing").is_err());
    }

    #[test]
    fn invalid_keys_are_refused() {
        assert!(check_key("h1", &format!("hx {KEY}")).is_err());
        assert!(check_key("h1", "h1 ssh-rsa").is_err());
        assert_eq!(check_key("h1", &format!("h1 {KEY} one")).unwrap().1, format!("{KEY} one"));
    }
}
