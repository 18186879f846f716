//! `apt_key`: manages the keys that apt trusts, with `apt-key` if it is installed, otherwise with `gpg`.

use crate::network::web;
use quorate_http as http;
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::{Command, Output};
use quorate_value::Value;
use std::io::Read as _;

/// The `apt_key` module.
pub struct AptKey;

static SPEC: Spec = Spec::new("apt_key", "Adds or removes a signing key that apt trusts.")
    .params(&[
        Param::str("id").doc("Key ID or fingerprint."),
        Param::str("url").doc("URL to download the key from."),
        Param::str("data").doc("The key itself, as text."),
        Param::path("file").doc("Path of a file on the host that contains the key."),
        Param::path("keyring").doc("Path of the keyring to change. Default: apt's main keyring."),
        Param::bool("validate_certs")
            .default_bool(true)
            .doc("Whether to verify the TLS certificate of the URL's server."),
        Param::str("keyserver").doc("Key server to download the key from."),
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the key should exist."),
    ])
    .mutually_exclusive(&[&["data", "file", "keyserver", "url"]]);

/// The ID of a key in three lengths.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Id {
    /// The last 8 digits.
    short: String,
    /// All digits that are known, up to the 40 of the fingerprint.
    fingerprint: String,
    /// The last 16 digits.
    key: String,
}

impl Id {
    fn parse(text: &str) -> Option<Id> {
        let key: String = text.trim().to_uppercase().replace(' ', "");
        let key = key.strip_prefix("0X").unwrap_or(&key).to_owned();
        if !matches!(key.len(), 8 | 16 | 18 | 40) && key.len() < 8
            || !key.bytes().all(|b| b.is_ascii_hexdigit())
        {
            return None;
        }
        let end = |length: usize| key[key.len().saturating_sub(length)..].to_owned();
        Some(Id { short: end(8), fingerprint: key.clone(), key: end(16) })
    }
}

impl Module for AptKey {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let keys = Keys { args, ctx, gpg: ctx.program("gpg")?, apt_key: ctx.which("apt-key") };
        if keys.apt_key.is_none() && args.str("keyring").is_none() {
            return Err(Failure::new(
                "`apt-key` is not installed on this host: set `keyring`, or use deb822_repository with `signed_by`",
            ));
        }
        let given = args.str("id");
        let present = args.text("state") == "present";
        let shown = |outcome: Failure| outcome.with("id", given.map_or(Value::Null, Value::from));
        let mut id = match given {
            Some(text) => Some(Id::parse(text).ok_or_else(|| shown(Failure::new("Invalid key_id")))?),
            None => None,
        };
        let mut data = None;
        if id.is_none() || present && (args.has("url") || args.has("data")) {
            let bytes = keys.read_key()?;
            if id.is_none() {
                let Some((name, content)) = &bytes else {
                    return Err(shown(Failure::new("Invalid key_id")));
                };
                id = Some(keys.id_in(name, content)?);
            }
            data = bytes;
        }
        let id = id.expect("either given or found in the key");
        let before = keys.list()?;
        let has = |list: &[String]| {
            list.iter().any(|it| *it == id.short || *it == id.key || it.ends_with(&id.fingerprint))
        };
        let exists = has(&before);
        let list = |list: &[String]| list.iter().map(String::as_str).collect::<Value>();
        let outcome = |changed: bool, after: Option<&[String]>| {
            let mut outcome = Outcome::changed_if(changed)
                .with("id", given.map_or_else(|| Value::from(id.short.as_str()), Value::from))
                .with("short_id", id.short.as_str())
                .with("fp", id.fingerprint.as_str())
                .with("key_id", id.key.as_str())
                .with("before", list(&shorts(&before)));
            if let Some(after) = after {
                outcome.set("after", list(&shorts(after)));
            }
            outcome
        };
        if exists == present {
            return Ok(outcome(false, None));
        }
        if ctx.check {
            return Ok(outcome(true, None));
        }
        if present {
            match (args.str("keyserver"), &data) {
                (Some(server), _) => keys.import(server, &id)?,
                (None, Some((_, content))) => keys.add(content)?,
                (None, None) => {
                    let (_, content) =
                        keys.read_key()?.ok_or_else(|| Failure::new("No key to add was given"))?;
                    keys.add(&content)?;
                }
            }
        } else {
            keys.remove(&id)?;
        }
        let after = keys.list()?;
        if has(&after) != present {
            let msg = if present {
                format!(
                    "apt-key did not return an error, but failed to add the key (check that the id is correct and *not* a subkey) {}",
                    id.fingerprint
                )
            } else {
                format!("apt-key did not return an error, but the key was not removed {}", id.fingerprint)
            };
            return Err(Failure::new(msg).with("id", id.short.as_str()));
        }
        Ok(outcome(true, Some(&after)))
    }
}

fn shorts(fingerprints: &[String]) -> Vec<String> {
    fingerprints
        .iter()
        .map(|fingerprint| fingerprint[fingerprint.len().saturating_sub(8)..].to_owned())
        .collect()
}

/// The IDs of public keys and their subkeys in the output of `gpg --with-colons`; the fingerprint if the output has it.
fn parse_key_list(text: &str) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    let mut needs_fingerprint = false;
    for line in text.lines() {
        let fields: Vec<&str> = line.split(':').collect();
        match fields.as_slice() {
            ["pub" | "sub", _, _, _, key, ..] => {
                found.push((*key).to_owned());
                needs_fingerprint = true;
            }
            ["fpr", _, _, _, _, _, _, _, _, fingerprint, ..] if needs_fingerprint => {
                if let Some(last) = found.last_mut() {
                    (*fingerprint).clone_into(last);
                }
                needs_fingerprint = false;
            }
            _ => {}
        }
    }
    found
}

struct Keys<'a> {
    args: &'a Args,
    ctx: &'a Ctx,
    gpg: String,
    apt_key: Option<String>,
}

impl Keys<'_> {
    /// The command `apt-key` with the arguments `apt`; if it is not installed, `gpg` with the arguments `gpg`.
    fn tool(&self, gpg: &[&str], apt: &[&str]) -> Command {
        let command = match (&self.apt_key, self.args.str("keyring")) {
            (Some(program), Some(ring)) => {
                self.ctx.command([program.as_str(), "--keyring", ring]).args(apt.iter().copied())
            }
            (Some(program), None) => self.ctx.command([program.as_str()]).args(apt.iter().copied()),
            (None, ring) => self
                .ctx
                .command([
                    self.gpg.as_str(),
                    "--batch",
                    "--no-default-keyring",
                    "--keyring",
                    ring.unwrap_or_default(),
                ])
                .args(gpg.iter().copied()),
        };
        command.env("LC_ALL", "C").env("LANG", "C").env("APT_KEY_DONT_WARN_ON_DANGEROUS_USAGE", "1")
    }

    fn list(&self) -> Result<Vec<String>, Failure> {
        let words = [
            "--with-colons",
            "--with-fingerprint",
            "--fixed-list-mode",
            "--list-keys",
            "--keyid-format=long",
        ];
        let apt = ["adv", "--list-public-keys", "--keyid-format=long", "--with-colons", "--with-fingerprint"];
        let output = self.ctx.run(&self.tool(&words, &apt))?;
        if !output.ok() && self.apt_key.is_some() {
            return Err(failure(&output, "Unable to list public keys".into()));
        }
        Ok(parse_key_list(&output.stdout_text()))
    }

    /// The source of the key for messages, and its content; `None` if the task has no key.
    fn read_key(&self) -> Result<Option<(String, Vec<u8>)>, Failure> {
        if let Some(url) = self.args.str("url") {
            let mut request = web::plain_request(self.ctx, url);
            request.tls.insecure = !self.args.bool("validate_certs");
            let download_error =
                |why: String| Failure::new(format!("Failed to download key at {url}: {why}"));
            let response =
                http::fetch(&request).map_err(|it| download_error(web::failure(&it).message().to_owned()))?;
            if !response.is_good() {
                return Err(download_error(response.message()));
            }
            let mut body = response.body;
            let mut bytes = Vec::new();
            body.read_to_end(&mut bytes).map_err(|error| download_error(error.to_string()))?;
            return Ok(Some((url.to_owned(), bytes)));
        }
        if let Some(data) = self.args.str("data") {
            return Ok(Some(("inline data".into(), data.as_bytes().to_vec())));
        }
        if let Some(path) = self.args.str("file") {
            let bytes = std::fs::read(path)
                .map_err(|_| Failure::new(format!("Unable to extract key from '{path}'")))?;
            return Ok(Some((path.to_owned(), bytes)));
        }
        Ok(None)
    }

    fn id_in(&self, name: &str, content: &[u8]) -> Result<Id, Failure> {
        let words = [
            self.gpg.as_str(),
            "--with-colons",
            "--with-fingerprint",
            "--dry-run",
            "--import-options",
            "import-show",
            "--import",
        ];
        let output = self.ctx.run(&self.ctx.command(words).input(content).env("LC_ALL", "C"))?;
        parse_key_list(&output.stdout_text())
            .first()
            .and_then(|fingerprint| Id::parse(fingerprint))
            .ok_or_else(|| failure(&output, format!("Unable to extract key from '{name}'")))
    }

    fn import(&self, server: &str, id: &Id) -> Result<(), Failure> {
        let words = ["adv", "--no-tty", "--keyserver", server, "--recv", &id.fingerprint];
        let gpg = ["--keyserver", server, "--recv-keys", &id.fingerprint];
        for _ in 0..5 {
            let output = self.ctx.run(&self.tool(&gpg, &words))?;
            if output.ok() {
                return Ok(());
            }
            if !output.stderr_text().contains("timed out") {
                return Err(failure(
                    &output,
                    format!("Error fetching key {} from keyserver: {server}", id.fingerprint),
                ));
            }
        }
        Err(Failure::new(format!("Error fetching key {} from keyserver: {server}", id.fingerprint)))
    }

    fn add(&self, content: &[u8]) -> Result<(), Failure> {
        let output = self.ctx.run(&self.tool(&["--import"], &["add", "-"]).input(content))?;
        if output.ok() {
            Ok(())
        } else {
            Err(failure(&output, "Unable to add a key from binary data".into()))
        }
    }

    fn remove(&self, id: &Id) -> Result<(), Failure> {
        let output = self
            .ctx
            .run(&self.tool(&["--yes", "--delete-keys", &id.fingerprint], &["del", &id.fingerprint]))?;
        if output.ok() {
            Ok(())
        } else {
            Err(failure(&output, format!("Unable to remove a key with id {}", id.fingerprint)))
        }
    }
}

fn failure(output: &Output, msg: String) -> Failure {
    Failure::new(msg).with("stdout", output.stdout_text()).with("stderr", output.stderr_text())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_ids_are_parsed() {
        let id = Id::parse("0x1234 5678").unwrap();
        assert_eq!(
            (id.short.as_str(), id.fingerprint.as_str(), id.key.as_str()),
            ("12345678", "12345678", "12345678")
        );
        let id = Id::parse("36A1D7869245C8950F966E92D8576A8BA88D21E9").unwrap();
        assert_eq!((id.short.as_str(), id.key.as_str()), ("A88D21E9", "D8576A8BA88D21E9"));
        assert_eq!(Id::parse("zz"), None);
    }

    #[test]
    fn output_of_gpg_is_parsed() {
        let text = "tru::1\npub:-:4096:1:D8576A8BA88D21E9:1:::-:\nfpr:::::::::36A1D7869245C8950F966E92D8576A8BA88D21E9:\nsub:-:1:1:AAAA:\nfpr:::::::::BBBB:\n";
        assert_eq!(parse_key_list(text), ["36A1D7869245C8950F966E92D8576A8BA88D21E9", "BBBB"]);
        assert_eq!(shorts(&parse_key_list(text)), ["A88D21E9", "BBBB"]);
    }
}
