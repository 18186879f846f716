//! `rpm_key`: the keys that rpm trusts, managed with `rpm` and `gpg`.

use crate::network::web;
use quorate_http as http;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use std::io::Read as _;

/// The `rpm_key` module.
pub struct RpmKey;

static SPEC: Spec = Spec::new("rpm_key", "Adds or removes a public key that rpm verifies packages with.")
    .params(&[
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the key should exist."),
        Param::str("key")
            .required()
            .no_log_false()
            .doc("URL or path of the key. To remove a key, its ID is enough."),
        Param::list("fingerprint", ParamType::Str).doc("Accepted fingerprints of the key."),
        Param::bool("validate_certs").default_bool(true).doc("Whether the server's certificate is checked."),
    ]);

impl Module for RpmKey {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let rpm = ctx.program("rpm")?;
        let gpg = ctx.which("gpg").or_else(|| ctx.which("gpg2"));
        let gpg =
            gpg.ok_or_else(|| Failure::new("rpm_key requires a command-line gpg or gpg2, none found"))?;
        let key = args.text("key");
        let present = args.text("state") == "present";
        let url = ["http://", "https://", "ftp://", "file://"].iter().any(|scheme| key.starts_with(scheme));
        let content = if url {
            Some(download(key, args, ctx)?)
        } else if std::path::Path::new(key).is_file() {
            Some(
                std::fs::read(key)
                    .map_err(|error| quorate_module::files::io_failure("could not read", key, &error))?,
            )
        } else {
            None
        };
        let (id, prints) = match &content {
            Some(bytes) => {
                if !String::from_utf8_lossy(bytes).contains("-----BEGIN PGP PUBLIC KEY BLOCK-----") {
                    return Err(Failure::new(format!("Not a public key: {key}")));
                }
                describe(&gpg, bytes, ctx)?
            }
            None if is_id(key) => (key.trim().trim_start_matches("0x").to_lowercase(), Vec::new()),
            None => return Err(Failure::new(format!("Not a valid key {key}"))),
        };
        let wanted: Vec<String> =
            args.strings("fingerprint").iter().map(|print| print.replace(' ', "").to_uppercase()).collect();
        if content.is_some() && !wanted.is_empty() && !wanted.iter().any(|print| prints.contains(print)) {
            return Err(Failure::new(format!(
                "The specified fingerprint, '{}', does not match any key fingerprints in '{}'",
                args.strings("fingerprint").join(", "),
                prints.join(", ")
            )));
        }
        let existing = installed(&rpm, &gpg, &id, ctx)?;
        if existing.is_some() == present {
            return Ok(Outcome::ok());
        }
        if !ctx.check {
            let output = if present {
                let bytes = content
                    .ok_or_else(|| Failure::new("When importing a key, a valid file must be given"))?;
                let path = ctx.temporary_directory()?.join(format!("rpm-key-{}", std::process::id()));
                std::fs::write(&path, bytes).map_err(|error| {
                    quorate_module::files::io_failure("could not write", &path.to_string_lossy(), &error)
                })?;
                let output = ctx.run(&ctx.command([rpm.as_str(), "--import"]).arg(&path));
                std::fs::remove_file(&path).ok(); // the key has been imported
                output?
            } else {
                let package = existing.unwrap_or_default();
                ctx.run(&ctx.command([rpm.as_str(), "--erase", "--allmatches", &package]))?
            };
            if !output.ok() {
                return Err(Failure::of_command(output.stderr_text(), &output));
            }
        }
        Ok(Outcome::changed())
    }
}

fn is_id(text: &str) -> bool {
    let digits = text.trim().trim_start_matches("0x").replace(' ', "");
    matches!(digits.len(), 8 | 16) && digits.bytes().all(|b| b.is_ascii_hexdigit())
}

fn download(url: &str, args: &Args, ctx: &Ctx) -> Result<Vec<u8>, Failure> {
    if let Some(path) = url.strip_prefix("file://") {
        return std::fs::read(path)
            .map_err(|error| quorate_module::files::io_failure("could not read", path, &error));
    }
    let mut request = web::plain_request(ctx, url);
    request.tls.insecure = !args.bool("validate_certs");
    let trouble = |why: String| Failure::new(format!("failed to fetch key at {url} , error was: {why}"));
    let response = http::fetch(&request).map_err(|it| trouble(web::failure(&it).message().to_owned()))?;
    if !response.is_good() {
        return Err(trouble(response.message()));
    }
    let mut body = response.body;
    let mut bytes = Vec::new();
    body.read_to_end(&mut bytes).map_err(|error| trouble(error.to_string()))?;
    Ok(bytes)
}

/// The ID and the fingerprints of a key.
fn describe(gpg: &str, bytes: &[u8], ctx: &Ctx) -> Result<(String, Vec<String>), Failure> {
    let words = [
        gpg,
        "--no-tty",
        "--batch",
        "--with-colons",
        "--fixed-list-mode",
        "--import-options",
        "import-show",
        "--dry-run",
        "--import",
    ];
    let output = ctx.run(&ctx.command(words).input(bytes).env("LC_ALL", "C"))?;
    let text = output.stdout_text();
    let field = |kind: &str, at: usize| {
        let mut found = Vec::new();
        for line in text.lines().filter(|line| line.starts_with(kind)) {
            found.extend(line.split(':').nth(at).map(str::to_owned));
        }
        found
    };
    let id = field("pub:", 4).first().cloned().ok_or_else(|| Failure::new("Unexpected gpg output"))?;
    Ok((id.to_lowercase(), field("fpr:", 9)))
}

/// The package that represents an installed key.
fn installed(rpm: &str, gpg: &str, id: &str, ctx: &Ctx) -> Result<Option<String>, Failure> {
    let short = &id[id.len().saturating_sub(8)..];
    let listed = ctx.run(&ctx.command([rpm, "-q", "gpg-pubkey"]))?;
    if !listed.ok() {
        return Ok(None); // no key is installed
    }
    for package in listed.stdout_text().split_whitespace() {
        if package.starts_with(&format!("gpg-pubkey-{short}-")) {
            return Ok(Some(package.to_owned()));
        }
        // The ID may be that of a subkey.
        let shown = ctx.run(&ctx.command([rpm, "-q", package, "--qf", "%{description}"]))?;
        let words = [gpg, "--no-tty", "--batch", "--with-colons", "--fixed-list-mode"];
        let keys = ctx.run(&ctx.command(words).input(shown.stdout.clone()).env("LC_ALL", "C"))?;
        let matches_id = keys.stdout_text().lines().any(|line| {
            (line.starts_with("pub:") || line.starts_with("sub:"))
                && line.split(':').nth(4).is_some_and(|key| key.to_lowercase().ends_with(id))
        });
        if matches_id {
            return Ok(Some(package.to_owned()));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_ids_are_recognised() {
        for (text, expected) in [("DEADBEEF", true), ("0xdeadbeef", true), ("/etc/x", false), ("1234", false)]
        {
            assert_eq!(is_id(text), expected, "{text}");
        }
    }
}
