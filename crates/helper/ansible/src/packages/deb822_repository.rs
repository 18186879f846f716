//! `deb822_repository`: manages an apt repository in deb822 format, and its signing key.

use crate::network::web;
use quorate_http as http;
use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{ConstValue, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::{Value, str_of};
use std::io::Read as _;
use std::path::Path;

/// The `deb822_repository` module.
pub struct Deb822Repository;

const SOURCES: &str = "/etc/apt/sources.list.d";
const KEYRINGS: &str = "/etc/apt/keyrings";

static SPEC: Spec =
    Spec::new("deb822_repository", "Adds or removes an apt repository in deb822 format.").params(&[
        Param::bool("allow_downgrade_to_insecure")
            .doc("Accepts a repository that was signed before and no longer is."),
        Param::bool("allow_insecure").doc("Accepts a repository without a signature."),
        Param::bool("allow_weak").doc("Accepts weak signatures."),
        Param::list("architectures", ParamType::Str).doc("Architectures whose packages to use, such as `amd64`."),
        Param::bool("by_hash").doc("Downloads the package indexes by their hash."),
        Param::bool("check_date").doc("Whether to reject a release file with a date in the future."),
        Param::bool("check_valid_until").doc("Whether to reject a release file that has expired."),
        Param::list("components", ParamType::Str).doc("Components of the distribution, such as `main`."),
        Param::int("date_max_future").doc("Maximum number of seconds that the date of the release file may be in the future."),
        Param::bool("enabled").doc("Whether apt uses the repository."),
        Param::list("exclude", ParamType::Str).newer().doc("Packages of the repository that apt does not use. Needs apt 3.1."),
        Param::list("include", ParamType::Str).newer().doc("The only packages of the repository that apt uses. Needs apt 3.1."),
        Param::bool("install_python_debian").newer().doc("Has no effect, since no Python is needed."),
        Param::str("inrelease_path").doc("Path of the `InRelease` file, relative to its usual directory."),
        Param::list("languages", ParamType::Str).doc("Languages of the package descriptions to download."),
        Param::str("name").required().doc("Name of the repository and of its file."),
        Param::bool("pdiffs").doc("Whether to download only the changes of the package indexes (PDiffs)."),
        Param::str("signed_by").doc("The signing key: a URL, a path, fingerprints, or the key itself."),
        Param::list("suites", ParamType::Str).doc("Suites, such as `stable`, or exact paths."),
        Param::list("targets", ParamType::Str).doc("Types of index files to download, such as `Packages`."),
        Param::bool("trusted").doc("If true, apt trusts the repository even without a valid signature. If false, apt does not trust it even with one."),
        Param::list("types", ParamType::Str)
            .choices(&["deb", "deb-src"])
            .default(ConstValue::List(&["deb"]))
            .doc("Types of packages: `deb` for binary packages, `deb-src` for source packages."),
        Param::list("uris", ParamType::Str).doc("URLs of the repository."),
        Param::raw("mode").default_str("0644").doc("Permission bits of the repository's file."),
        Param::str("state")
            .choices(&["present", "absent"])
            .default_str("present")
            .doc("Whether the repository should exist."),
    ]).mutually_exclusive(&[&["exclude", "include"]]);

impl Module for Deb822Repository {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let slug = slug(args.text("name"));
        let dest = format!("{SOURCES}/{slug}.sources");
        if args.text("state") == "absent" {
            return remove(&slug, &dest, ctx);
        }
        let mut changed = false;
        let mut key_file = None;
        let mut text = String::new();
        for param in SPEC.params {
            let Some(value) = args.value(param.name) else { continue };
            let rendered = match (param.name, value) {
                ("mode" | "state" | "install_python_debian", _) => continue,
                ("signed_by", value) => {
                    let key = signed_by(&str_of(value), &slug, ctx)?;
                    changed |= key.changed;
                    key_file = key.file;
                    key.text
                }
                (_, Value::Bool(flag)) => if *flag { "yes" } else { "no" }.to_owned(),
                (_, Value::List(items)) => items.iter().map(str_of).collect::<Vec<_>>().join(" "),
                (_, value) => str_of(value),
            };
            text += &field(param.name, &rendered);
        }
        let existing = std::fs::read_to_string(&dest).ok();
        let wanted = WantedAttributes { mode: args.value("mode").cloned(), ..WantedAttributes::default() };
        if existing.as_deref() != Some(&text) {
            changed = true;
            if !ctx.check {
                files::write(&dest, text.as_bytes(), &WantedAttributes::default())?;
            }
        }
        if Path::new(&dest).exists() {
            changed |= wanted.apply(&dest, ctx, None)?;
        }
        Ok(Outcome::changed_if(changed)
            .with("repo", text)
            .with("dest", dest)
            .with("key_filename", key_file.map_or(Value::Null, Value::from)))
    }
}

fn remove(slug: &str, dest: &str, ctx: &Ctx) -> Result<Outcome, Failure> {
    let mut changed = false;
    let (armored, key) = (format!("{KEYRINGS}/{slug}.asc"), format!("{KEYRINGS}/{slug}.gpg"));
    for path in [armored.as_str(), key.as_str(), dest] {
        if Path::new(path).exists() {
            changed = true;
            if !ctx.check {
                std::fs::remove_file(path)
                    .map_err(|error| files::io_failure("could not remove", path, &error))?;
            }
        }
    }
    Ok(Outcome::changed_if(changed).with("repo", Value::Null).with("dest", dest).with("key_filename", key))
}

/// The name of the repository as a file name. Two files for one repository can keep apt from reading any.
fn slug(name: &str) -> String {
    let (mut slug, mut is_in_gap) = (String::new(), false);
    for letter in name.to_lowercase().chars() {
        let is_gap = letter == '_' || letter.is_whitespace();
        if is_gap && !is_in_gap {
            slug.push('-');
        } else if letter.is_ascii_alphanumeric() || letter == '-' {
            slug.push(letter);
        }
        is_in_gap = is_gap;
    }
    slug
}

/// A field of the file, for a parameter and its value.
fn field(param: &str, value: &str) -> String {
    let name = match param {
        "name" => "X-Repolib-Name".to_owned(),
        "uris" => "URIs".to_owned(),
        other => {
            let words = other.split('_').map(|word| {
                let (first, rest) = word.split_at(1);
                first.to_uppercase() + rest
            });
            words.collect::<Vec<_>>().join("-")
        }
    };
    if value.is_empty() {
        return format!("{name}:\n");
    }
    if !value.contains('\n') {
        return format!("{name}: {value}\n");
    }
    let lines = value
        .trim()
        .lines()
        .map(|line| if line.trim().is_empty() { "    .".to_owned() } else { format!("    {}", line.trim()) });
    format!("{name}:\n{}\n", lines.collect::<Vec<_>>().join("\n"))
}

struct SignedBy {
    changed: bool,
    file: Option<String>,
    text: String,
}

/// The value of the field `Signed-By`. A key from a URL is stored in a file.
fn signed_by(source: &str, slug: &str, ctx: &Ctx) -> Result<SignedBy, Failure> {
    let scheme = source.split_once("://").map(|(scheme, _)| scheme);
    if !matches!(scheme, Some("http" | "https" | "ftp" | "file")) || source.trim().contains('\n') {
        let file = Path::new(source).is_file().then(|| source.to_owned());
        return Ok(SignedBy { changed: false, file, text: source.to_owned() });
    }
    let download_error = |why: String| Failure::new(format!("Could not fetch signed_by key: {why}"));
    let key = if let Some(path) = source.strip_prefix("file://") {
        std::fs::read(path).map_err(|error| download_error(quorate_system::process::errno(&error)))?
    } else {
        let response =
            http::fetch(&web::plain_request(ctx, source)).map_err(|it| download_error(it.to_string()))?;
        if !response.is_good() {
            return Err(download_error(response.message()));
        }
        let mut body = response.body;
        let mut bytes = Vec::new();
        body.read_to_end(&mut bytes).map_err(|error| download_error(error.to_string()))?;
        bytes
    };
    let armored = key.starts_with(b"-----BEGIN PGP PUBLIC KEY BLOCK");
    let file = format!("{KEYRINGS}/{slug}.{}", if armored { "asc" } else { "gpg" });
    let mut changed = std::fs::read(&file).ok().as_deref() != Some(&key);
    if changed && !ctx.check {
        std::fs::create_dir_all(KEYRINGS)
            .map_err(|error| files::io_failure("could not create", KEYRINGS, &error))?;
        files::write(&file, &key, &WantedAttributes::default())?;
    }
    if Path::new(&file).exists() {
        changed |= WantedAttributes { mode: Some(Value::from("0644")), ..WantedAttributes::default() }
            .apply(&file, ctx, None)?;
    }
    Ok(SignedBy { changed, file: Some(file.clone()), text: file })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_formatted() {
        assert_eq!(slug("My repo (x)"), "my-repo-x");
        assert_eq!(field("by_hash", "yes"), "By-Hash: yes\n");
        assert_eq!(field("name", "a b"), "X-Repolib-Name: a b\n");
        assert_eq!(field("signed_by", "BEGIN\n\nabc\n"), "Signed-By:\n    BEGIN\n    .\n    abc\n");
    }
}
