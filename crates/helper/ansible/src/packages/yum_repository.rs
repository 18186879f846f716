//! `yum_repository`: a section of a `.repo` file.
//!
//! **Invariant:** the entries of other sections do not change.

use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{Param, ParamType, RequiredIf, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_value::ini::{Dialect, Entry, Ini};
use quorate_value::{Value, str_of};
use std::path::Path;

/// The `yum_repository` module.
pub struct YumRepository;

static SPEC: Spec = Spec::new("yum_repository", "Adds or removes a yum or dnf repository.")
    .params(&[
        Param::str("bandwidth")
            .doc("Available bandwidth in bytes per second; `throttle` may be a percentage of it."),
        Param::list("baseurl", ParamType::Str).doc("URLs of the repository."),
        Param::str("cost")
            .doc("Relative cost of the repository. Repositories with a lower cost are preferred."),
        Param::bool("countme").doc("Reports the age of this system to the repository, anonymously."),
        Param::str("deltarpm_metadata_percentage")
            .doc("Maximum size of delta metadata, in percent of the full metadata."),
        Param::str("deltarpm_percentage")
            .doc("Maximum size of a delta package, in percent of the full package."),
        Param::str("description").doc("Human-readable name of the repository."),
        Param::bool("enabled").doc("Whether the repository is used."),
        Param::bool("enablegroups").doc("Whether the package groups of the repository can be used."),
        Param::list("exclude", ParamType::Str).aliases(&["excludepkgs"]).doc("Packages to ignore."),
        Param::str("failovermethod")
            .choices(&["roundrobin", "priority"])
            .doc("Order in which URLs are tried: random (`roundrobin`) or as listed (`priority`)."),
        Param::str("file").doc("Name of the file, without `.repo`. Default: `name`."),
        Param::str("gpgcakey").no_log_false().doc("URL of the CA's GPG key."),
        Param::bool("gpgcheck").doc("Whether the signatures of packages are checked."),
        Param::list("gpgkey", ParamType::Str)
            .no_log_false()
            .doc("URLs of the GPG keys that packages are signed with."),
        Param::bool("module_hotfixes").doc("Disables modular filtering for the repository."),
        Param::str("http_caching")
            .choices(&["all", "packages", "none"])
            .doc("Which downloads HTTP caches may store."),
        Param::str("include").doc("Another configuration file to include."),
        Param::list("includepkgs", ParamType::Str).doc("Packages to use. All others are ignored."),
        Param::str("ip_resolve")
            .choices(&["4", "6", "IPv4", "IPv6", "whatever"])
            .doc("IP version for name resolution."),
        Param::bool("keepalive").doc("Reuses HTTP connections."),
        Param::str("keepcache").choices(&["0", "1"]).doc("Keeps downloaded packages after installation."),
        Param::str("metadata_expire")
            .doc("How long metadata is valid, in seconds or with a unit, such as `6h`."),
        Param::str("metadata_expire_filter")
            .choices(&["never", "read-only:past", "read-only:present", "read-only:future"])
            .doc("Which commands may use expired metadata."),
        Param::str("metalink").doc("URL of a metalink file: a list of mirrors with checksums."),
        Param::str("mirrorlist").doc("URL of a list of mirrors."),
        Param::str("mirrorlist_expire").doc("How long the list of mirrors is valid, in seconds."),
        Param::str("name").required().doc("ID of the repository."),
        Param::str("password").no_log().doc("Password for the repository."),
        Param::str("priority").doc("Priority of the repository; lower numbers take precedence."),
        Param::bool("protect").doc("Protects the packages from updates by other repositories."),
        Param::str("proxy").doc("URL of the proxy."),
        Param::str("proxy_password").no_log().doc("Password for the proxy."),
        Param::str("proxy_username").doc("User name for the proxy."),
        Param::bool("repo_gpgcheck").doc("Whether the signature of the metadata is checked."),
        Param::path("reposdir").default_str("/etc/yum.repos.d").doc("Directory for the `.repo` file."),
        Param::str("retries").doc("How often a download is attempted."),
        Param::bool("s3_enabled").doc("Enables downloads from S3, which require yum's S3 plug-in."),
        Param::bool("skip_if_unavailable").doc("Continues without the repository if it is unavailable."),
        Param::str("sslcacert")
            .aliases(&["ca_cert"])
            .doc("File or directory with the CA certificates to trust."),
        Param::bool("ssl_check_cert_permissions")
            .doc("Whether to check that the certificate files are readable."),
        Param::str("sslclientcert").aliases(&["client_cert"]).doc("File with the client certificate."),
        Param::str("sslclientkey")
            .aliases(&["client_key"])
            .no_log_false()
            .doc("File with the key of the client certificate."),
        Param::bool("sslverify")
            .aliases(&["validate_certs"])
            .doc("Whether the server's certificate is checked."),
        Param::str("state")
            .choices(&["present", "absent"])
            .default_str("present")
            .doc("Whether the repository should exist."),
        Param::str("throttle")
            .doc("Maximum bandwidth for downloads: bytes per second, or a percentage of `bandwidth`."),
        Param::str("timeout").doc("Seconds after which a connection times out."),
        Param::str("ui_repoid_vars").doc("Variables to append to the repository ID when it is shown."),
        Param::str("username").doc("User name for the repository."),
        Param::bool("async").doc("Downloads packages and metadata in parallel."),
    ])
    .required_if(&[
        RequiredIf::str("state", "present", &["baseurl", "mirrorlist", "metalink"]).any(),
        RequiredIf::str("state", "present", &["description"]),
    ])
    .files()
    .diff();

impl Module for YumRepository {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (name, directory) = (args.text("name"), args.text("reposdir"));
        if !Path::new(directory).is_dir() {
            return Err(Failure::new(format!("Repo directory '{directory}' does not exist.")));
        }
        if args.value("name").is_some_and(|it| str_of(it).contains(['\n', '[', ']'])) {
            return Err(Failure::new("Repo ID must not contain brackets or newlines."));
        }
        let path = format!("{directory}/{}.repo", args.str("file").unwrap_or(name));
        let before = match files::read_text(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
            Err(error) => return Err(files::io_failure("Problem reading file", &path, &error)),
        };
        let present = args.text("state") == "present";
        let mut sections = parse(&before);
        let shown_before = sorted_text(&sections);
        sections.retain(|(section, _)| section != name);
        if present {
            sections.push((name.to_owned(), entries(args)));
        }
        let shown_after = sorted_text(&sections);
        let mut changed = shown_before != shown_after;
        let wanted = args.wanted_attributes();
        if changed && !ctx.check {
            if sections.is_empty() {
                std::fs::remove_file(&path)
                    .map_err(|error| files::io_failure("Cannot remove empty repo file", &path, &error))?;
            } else {
                let text = to_text(&sections, "\n\t");
                files::write_text(
                    &path,
                    &text,
                    &WantedAttributes { unsafe_writes: wanted.unsafe_writes, ..WantedAttributes::default() },
                )?;
            }
        }
        if Path::new(&path).exists() {
            changed |= wanted.apply(&path, ctx, None)?;
        }
        Ok(Outcome::changed_if(changed)
            .with("repo", name)
            .with("state", args.text("state"))
            .diff(Diff::texts(shown_before, shown_after).headers(path.clone(), path)))
    }
}

/// Options, each with the lines of its value.
type Entries = Vec<(String, Vec<String>)>;
type Sections = Vec<(String, Entries)>;

/// The requested entries of the section.
fn entries(args: &Args) -> Entries {
    let mut found = Entries::new();
    for param in SPEC.params {
        let Some(value) = args.value(param.name) else { continue };
        let key = match param.name {
            "state" | "file" | "reposdir" | "name" => continue,
            "description" => "name",
            other => other,
        };
        let lines = match value {
            Value::Bool(flag) => vec![if *flag { "1".to_owned() } else { "0".to_owned() }],
            Value::List(items) => {
                let items: Vec<String> = items.iter().map(str_of).collect();
                // Packages are words in one line, addresses have a line each.
                if matches!(key, "exclude" | "includepkgs") { vec![items.join(" ")] } else { items }
            }
            other => str_of(other).split('\n').map(str::to_owned).collect(),
        };
        found.push((key.to_owned(), lines));
    }
    found.sort();
    found
}

/// The sections of a file. Lines that are neither headers nor entries are dropped.
fn parse(text: &str) -> Sections {
    let entry =
        |(name, entry): (String, Entry)| (name, entry.text().split('\n').map(str::to_owned).collect());
    let sections = Ini::parse(text, Dialect::default()).sections.into_iter();
    sections.map(|(name, section)| (name, section.entries.into_iter().map(entry).collect())).collect()
}

/// All sections and entries sorted by name, to compare and to show them.
fn sorted_text(sections: &Sections) -> String {
    let mut sorted = sections.clone();
    sorted.sort();
    for (_, entries) in &mut sorted {
        entries.sort();
    }
    to_text(&sorted, "\n")
}

fn to_text(sections: &Sections, between: &str) -> String {
    let mut text = String::new();
    for (name, entries) in sections {
        text += &format!("[{name}]\n");
        for (key, values) in entries {
            text += &format!("{key} = {}\n", values.join(between));
        }
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_read_as_they_are_written() {
        let text = "[a]\nbaseurl = http://x\n\thttp://y\nname = A\n\n[b]\nenabled = 1\n\n";
        assert_eq!(to_text(&parse(text), "\n\t"), text);
        assert_eq!(to_text(&parse("# c\n[b]\nX: 1\n[a]\n"), "\n"), "[b]\nx = 1\n\n[a]\n\n");
        assert_eq!(sorted_text(&parse("[b]\nx=1\nc=2\n[a]\n")), "[a]\n\n[b]\nc = 2\nx = 1\n\n");
    }
}
