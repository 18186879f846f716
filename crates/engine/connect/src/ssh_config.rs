//! The options for a host from `ssh_config(5)`, as far as they are supported without OpenSSH.
//!
//! In: the files that `ssh` would read, and its arguments. Out: [`SshOptions`], or `None` if OpenSSH has to connect.
//!
//! **Invariant:** if a directive that is not known here applies to the host, OpenSSH has to connect; its meaning
//! is never guessed.

use super::Target;
use quorate_system::glob::fnmatch;
use std::path::{Path, PathBuf};

/// What to do with the key of a host that is in no `known_hosts` file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnknownHosts {
    /// Accept it and add it to `known_hosts` (`accept-new`, `no`).
    Accept,
    /// Refuse it (`yes`; also `ask`, for which OpenSSH has to connect).
    Refuse,
}

/// The SSH options for one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SshOptions {
    pub address: String,
    pub port: u16,
    pub user: Option<String>,
    /// Private keys, in the order in which they are tried.
    pub identities: Vec<PathBuf>,
    /// Whether to offer no other keys of the agent.
    pub identities_only: bool,
    /// The `known_hosts` files; new keys are added to the first.
    pub known_hosts_files: Vec<PathBuf>,
    pub unknown_hosts: UnknownHosts,
    /// Whether to hash the host names that are added to `known_hosts`.
    pub hash_names: bool,
}

/// A line of the configuration. Earlier lines take precedence.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Line {
    /// `Host` with its patterns: the following lines apply to hosts that match.
    Host(Vec<String>),
    Set(String, Vec<String>),
}

/// The configuration files of the user and the system.
#[derive(Debug, Clone, Default)]
pub struct SshConfigFiles {
    lines: Vec<Line>,
    /// Whether there is a `Match` or a line that cannot be parsed. Then only OpenSSH knows the options of any host.
    unsupported: bool,
    /// Whether includes are nested too deeply, as in files that include each other. `ssh` refuses them; no more are
    /// read.
    too_deep: bool,
}

/// Directives that make no difference to a run without a terminal.
const HARMLESS: &[&str] = &[
    "addkeystoagent",
    "batchmode",
    "checkhostip",
    "clearallforwardings",
    "compression",
    "connectionattempts",
    "connecttimeout",
    "controlmaster",
    "controlpath",
    "controlpersist",
    "enableescapecommandline",
    "escapechar",
    "exitonforwardfailure",
    "fingerprinthash",
    "forwardx11",
    "forwardx11timeout",
    "forwardx11trusted",
    "gssapiauthentication",
    "gssapidelegatecredentials",
    "hostbasedauthentication",
    "ignoreunknown",
    "ipqos",
    "kbdinteractiveauthentication",
    "loglevel",
    "logverbose",
    "nohostauthenticationforlocalhost",
    "numberofpasswordprompts",
    "obscurekeystroketiming",
    "passwordauthentication",
    "rekeylimit",
    "requesttty",
    "sendenv",
    "serveralivecountmax",
    "serveraliveinterval",
    "tcpkeepalive",
    "updatehostkeys",
    "usekeychain",
    "visualhostkey",
];

/// Directives that are harmless only with this value.
const HARMLESS_IF: &[(&str, &str)] = &[
    ("addressfamily", "any"),
    ("canonicalizehostname", "no"),
    ("forwardagent", "no"),
    ("permitlocalcommand", "no"),
    ("proxycommand", "none"),
    ("proxyjump", "none"),
    ("pubkeyauthentication", "yes"),
    ("stdinnull", "no"),
    ("tunnel", "no"),
    ("verifyhostkeydns", "no"),
];

impl SshConfigFiles {
    /// Reads what `ssh` would read: only the file from its arguments, if there is one (`-F`; `none` for no file at
    /// all).
    pub fn named(file: Option<&str>) -> Self {
        let mut files = SshConfigFiles::default();
        match file {
            None => return Self::of_this_machine(),
            Some("none") => {}
            // only `ssh` can report what is wrong with it
            Some(path) => match std::fs::read_to_string(path) {
                Ok(text) => files.parse(&text, &crate::home().join(".ssh"), 0),
                Err(_) => files.unsupported = true,
            },
        }
        files
    }

    /// Reads `~/.ssh/config` and `/etc/ssh/ssh_config`, and the files that they include.
    fn of_this_machine() -> Self {
        let mut files = SshConfigFiles::default();
        let user = crate::home().join(".ssh");
        files.read(&user.join("config"), &user, 0);
        files.lines.push(Line::Host(vec!["*".into()]));
        let machine = Path::new("/etc/ssh");
        files.read(&machine.join("ssh_config"), machine, 0);
        files
    }

    fn read(&mut self, path: &Path, base_dir: &Path, depth: usize) {
        match std::fs::read_to_string(path) {
            Ok(text) => self.parse(&text, base_dir, depth),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(_) => self.unsupported = true,
        }
    }

    fn parse(&mut self, text: &str, base_dir: &Path, depth: usize) {
        let mut block = vec!["*".to_owned()];
        for line in text.lines() {
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let Some((key, words)) = directive(line) else {
                self.unsupported = true;
                continue;
            };
            match key.as_str() {
                "include" if self.too_deep => {}
                "include" if depth >= 16 => (self.unsupported, self.too_deep) = (true, true),
                "match" => self.unsupported = true,
                // in a pattern of ssh, a `[` has no special meaning
                "host" if words.iter().any(|word| word.contains('[')) => self.unsupported = true,
                "host" => {
                    block.clone_from(&words);
                    self.lines.push(Line::Host(words));
                }
                // only at the top level: within a block, the included lines would apply to the hosts of both blocks
                "include" if block == ["*"] => {
                    for pattern in words {
                        let pattern = expand_home(&pattern);
                        let mut found =
                            quorate_system::glob::glob(&pattern, Some(&base_dir.to_string_lossy()));
                        found.sort();
                        for path in found {
                            let path = if path.is_absolute() { path } else { base_dir.join(path) };
                            // a block in the included file ends with the file
                            self.read(&path, base_dir, depth + 1);
                            self.lines.push(Line::Host(block.clone()));
                        }
                    }
                }
                "include" => self.unsupported = true,
                _ => self.lines.push(Line::Set(key, words)),
            }
        }
    }

    /// The options for a target; `None` if only OpenSSH knows them.
    pub fn options_for(&self, target: &Target) -> Option<SshOptions> {
        // with a password, a second attempt by OpenSSH could lock the account
        if self.unsupported || target.password.is_some() || target.ssh_executable.is_some() {
            return None;
        }
        let mut directives = arguments(&target.ssh_args)?;
        if target.host_key_checking == Some(false) {
            directives.push(("stricthostkeychecking".into(), vec!["no".into()]));
        }
        let from_target = [
            ("port", target.port.map(|port| port.to_string())),
            ("user", target.user.clone()),
            ("identityfile", target.private_key.as_ref().map(|key| key.display().to_string())),
        ];
        directives
            .extend(from_target.into_iter().filter_map(|(key, value)| Some((key.to_owned(), vec![value?]))));
        let mut applies = true;
        for line in &self.lines {
            match line {
                Line::Host(patterns) => applies = host_matches(patterns, &target.address),
                Line::Set(key, words) if applies => directives.push((key.clone(), words.clone())),
                Line::Set(..) => {}
            }
        }
        resolve(&directives, &target.address)
    }

    /// Whether the option (in lower case) is set for the host, or for any host if only OpenSSH knows which lines apply.
    fn is_set(&self, wanted: &str, address: &str) -> bool {
        let mut applies = true;
        self.lines.iter().any(|line| match line {
            Line::Host(patterns) => {
                applies = self.unsupported || host_matches(patterns, address);
                false
            }
            Line::Set(key, _) => applies && key == wanted,
        })
    }
}

/// Whether the configuration that `ssh` would read sets this option for the host.
pub fn is_set(key: &str, args: &[String], address: &str) -> bool {
    static FILES: std::sync::OnceLock<SshConfigFiles> = std::sync::OnceLock::new();
    let mut words = args.iter();
    while let Some(word) = words.next() {
        let Some(joined) = word.strip_prefix("-F") else { continue };
        let path = if joined.is_empty() { words.next().map(String::as_str) } else { Some(joined) };
        let path = PathBuf::from(expand_home(path.unwrap_or_default()));
        let mut files = SshConfigFiles::default();
        files.read(&path, &crate::home().join(".ssh"), 0);
        return files.is_set(key, address);
    }
    FILES.get_or_init(SshConfigFiles::of_this_machine).is_set(key, address)
}

/// The jump host or proxy for a host, from the arguments; an empty text if the configuration sets one.
pub fn jump_host(args: &[String], address: &str) -> Option<String> {
    let mut words = args.iter();
    while let Some(word) = words.next() {
        if let Some(jump) = word.strip_prefix("-J") {
            return if jump.is_empty() { words.next().cloned() } else { Some(jump.to_owned()) };
        }
        let Some(joined) = word.strip_prefix("-o") else { continue };
        let option = if joined.is_empty() { words.next().map_or("", String::as_str) } else { joined };
        let (key, value) = option.trim().split_once(['=', ' ']).unwrap_or_default();
        if matches!(key.to_lowercase().as_str(), "proxyjump" | "proxycommand") {
            return Some(value.trim().to_owned()).filter(|value| !value.eq_ignore_ascii_case("none"));
        }
    }
    // only OpenSSH can evaluate it: all jump hosts of the configuration count as the same one
    ["proxyjump", "proxycommand"].iter().any(|key| is_set(key, args, address)).then(String::new)
}

/// The options from these directives, of which the first value counts; `None` if one of them is not supported.
fn resolve(directives: &[(String, Vec<String>)], name: &str) -> Option<SshOptions> {
    let mut options = SshOptions {
        address: name.to_owned(),
        port: 22,
        user: None,
        identities: Vec::new(),
        identities_only: false,
        known_hosts_files: Vec::new(),
        unknown_hosts: UnknownHosts::Refuse,
        hash_names: false,
    };
    let (mut users_files, mut global_files) = (None, None);
    let mut seen: Vec<&str> = Vec::new();
    for (key, words) in directives {
        let first = words.first()?.as_str();
        // only OpenSSH expands tokens such as `%h`
        let plain = || words.iter().all(|word| !word.contains('%') && !word.contains("${"));
        if key == "identityfile" {
            if first.eq_ignore_ascii_case("none") {
                return None;
            }
            options.identities.push(PathBuf::from(expand_home(plain().then_some(first)?)));
            continue;
        }
        if seen.contains(&key.as_str()) {
            continue;
        }
        seen.push(key);
        match key.as_str() {
            "hostname" => plain().then_some(first)?.clone_into(&mut options.address),
            "port" => options.port = first.parse().ok()?,
            "user" => options.user = Some(plain().then_some(first)?.to_owned()),
            "identitiesonly" => options.identities_only = parse_bool(first)?,
            "userknownhostsfile" => users_files = Some(parse_files(words, plain())?),
            "globalknownhostsfile" => global_files = Some(parse_files(words, plain())?),
            "hashknownhosts" => options.hash_names = parse_bool(first)?,
            "stricthostkeychecking" => {
                options.unknown_hosts = match first.to_ascii_lowercase().as_str() {
                    "no" | "off" | "accept-new" => UnknownHosts::Accept,
                    "yes" | "ask" => UnknownHosts::Refuse,
                    _ => return None,
                }
            }
            key if HARMLESS.contains(&key) => {}
            key if HARMLESS_IF.iter().any(|(k, v)| *k == key && first.eq_ignore_ascii_case(v)) => {}
            _ => return None,
        }
    }
    let in_dir = |dir: &Path, names: [&str; 2]| names.map(|name| dir.join(name)).to_vec();
    let home = crate::home().join(".ssh");
    options.known_hosts_files = users_files.unwrap_or_else(|| in_dir(&home, ["known_hosts", "known_hosts2"]));
    options.known_hosts_files.extend(
        global_files
            .unwrap_or_else(|| in_dir(Path::new("/etc/ssh"), ["ssh_known_hosts", "ssh_known_hosts2"])),
    );
    if options.identities.is_empty() {
        options.identities = ["id_rsa", "id_ecdsa", "id_ed25519"].map(|name| home.join(name)).to_vec();
    }
    // `ssh` offers a certificate next to a key before the key; this is not supported here
    let has_certificate = |key: &PathBuf| {
        let mut name = key.clone().into_os_string();
        name.push("-cert.pub");
        Path::new(&name).exists()
    };
    (!options.identities.iter().any(has_certificate) && !options.known_hosts_files.is_empty())
        .then_some(options)
}

fn parse_files(words: &[String], plain: bool) -> Option<Vec<PathBuf>> {
    let named = plain && !words.iter().any(|word| word.eq_ignore_ascii_case("none"));
    named.then(|| words.iter().map(|word| PathBuf::from(expand_home(word))).collect())
}

fn parse_bool(word: &str) -> Option<bool> {
    match word.to_ascii_lowercase().as_str() {
        "yes" | "true" => Some(true),
        "no" | "false" => Some(false),
        _ => None,
    }
}

pub(crate) fn expand_home(path: &str) -> String {
    path.strip_prefix("~/")
        .map_or_else(|| path.to_owned(), |rest| format!("{}/{rest}", crate::home().display()))
}

/// Parses `Key value` or `Key=value`; the words of the value may be quoted.
fn directive(line: &str) -> Option<(String, Vec<String>)> {
    let end = line.find(|c: char| c.is_whitespace() || c == '=')?;
    let (key, rest) = line.split_at(end);
    let rest = rest.trim_start().strip_prefix('=').unwrap_or(rest).trim();
    let words = quorate_system::shlex::split(rest).ok()?;
    let words: Vec<String> = words.into_iter().take_while(|word| !word.starts_with('#')).collect();
    (!words.is_empty()).then(|| (key.to_ascii_lowercase(), words))
}

/// The configuration file from the arguments of `ssh`; the last `-F` counts.
pub fn file_of(words: &[String]) -> Option<&str> {
    let mut file = None;
    let mut words = words.iter();
    while let Some(word) = words.next() {
        match (word.get(..2), word.get(2..)) {
            (Some("-F"), Some("")) => file = words.next().map(String::as_str),
            (Some("-F"), joined) => file = joined,
            // skip their values, which may look like options
            (Some("-o" | "-i" | "-p" | "-l"), Some("")) => drop(words.next()),
            _ => {}
        }
    }
    file
}

/// The arguments of `ssh` as directives; `None` if one of them is not supported.
fn arguments(words: &[String]) -> Option<Vec<(String, Vec<String>)>> {
    let mut directives = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let (letter, joined) = (word.get(..2)?, &word[2..]);
        let mut value = || if joined.is_empty() { words.next().cloned() } else { Some(joined.to_owned()) };
        match letter {
            "-C" | "-q" | "-x" | "-a" | "-T" if joined.is_empty() => {}
            "-o" => directives.push(directive(value()?.trim())?),
            "-i" => directives.push(("identityfile".into(), vec![value()?])),
            "-p" => directives.push(("port".into(), vec![value()?])),
            // the caller has read this file: see [`file_of`]
            "-F" => drop(value()?),
            "-l" => directives.push(("user".into(), vec![value()?])),
            _ => return None,
        }
    }
    Some(directives)
}

/// Whether a `Host` line applies to this name: a pattern matches, and no negated pattern does.
fn host_matches(patterns: &[String], name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let fits = |pattern: &str| fnmatch(&name, &pattern.to_ascii_lowercase());
    let denied = patterns.iter().filter_map(|pattern| pattern.strip_prefix('!')).any(fits);
    !denied && patterns.iter().filter(|pattern| !pattern.starts_with('!')).any(|pattern| fits(pattern))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ConnectionKind;
    use std::time::Duration;

    fn target(args: &str) -> Target {
        Target {
            host: "a".into(),
            kind: ConnectionKind::Ssh,
            address: "db1.example.org".into(),
            port: None,
            user: None,
            private_key: None,
            password: None,
            ssh_args: args.split_whitespace().map(str::to_owned).collect(),
            ssh_executable: None,
            host_key_checking: None,
            timeout: Duration::from_secs(10),
            retries: 0,
            remote_tmp: None,
        }
    }

    fn options_of(text: &str, args: &str) -> Option<SshOptions> {
        let mut files = SshConfigFiles::default();
        files.parse(text, Path::new("/nonexistent"), 0);
        files.options_for(&target(args))
    }

    #[test]
    fn the_first_value_counts_and_blocks_apply_to_their_hosts() {
        let text = "User root\nHost db*.example.org !db2.example.org\n  Port 2222\n  IdentityFile /keys/db\n  User late\n\
                    Host db2.example.org\n  ProxyJump gate\nHost *\n  HashKnownHosts yes\n  IdentityFile=\"/keys/all\"\n  \
                    UserKnownHostsFile /a /b\n";
        let options = options_of(text, "-C -o ServerAliveInterval=5 -l admin").unwrap();
        assert_eq!((options.user.as_deref(), options.port, options.hash_names), (Some("admin"), 2222, true));
        assert_eq!(options.identities, [Path::new("/keys/db"), Path::new("/keys/all")]);
        assert_eq!(options.known_hosts_files[..2], [PathBuf::from("/a"), PathBuf::from("/b")]);
        assert_eq!(options.unknown_hosts, UnknownHosts::Refuse);
    }

    #[test]
    fn unsupported_settings_are_left_to_openssh() {
        for text in [
            "ProxyJump gate",
            "ProxyCommand nc %h %p",
            "Match all\n User x",
            "HostKeyAlias other",
            "Ciphers aes128-ctr",
            "IdentityAgent none",
            "Hostname %h.example.org",
            "IdentityFile ~/.ssh/%r",
            "ForwardAgent yes",
            "PreferredAuthentications password",
            "StrictHostKeyChecking",
            "Port many",
        ] {
            assert_eq!(options_of(text, ""), None, "{text}");
        }
        for args in ["-J gate", "-F", "-4", "-v", "-o ProxyCommand=x", "-o", "-W a:1"] {
            assert_eq!(options_of("", args), None, "{args}");
        }
        assert!(options_of("Host other\n ProxyJump gate\n", "").is_some());
        assert!(options_of("ProxyJump none\nForwardAgent no\n# nothing\nSendEnv LANG LC_*\n", "").is_some());
    }

    #[test]
    fn a_file_in_the_arguments_replaces_the_default_files() {
        let file_of = |text: &str| {
            let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
            super::file_of(&words).map(str::to_owned)
        };
        assert_eq!(file_of("-C -o -Fx -i k"), None);
        assert_eq!(file_of("-F one -p 22 -Ftwo"), Some("two".into()));
        assert_eq!(file_of("-F"), None);
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("config");
        std::fs::write(&path, "Host db*\n Port 2022\n User deploy\n").unwrap();
        let args = format!("-F {}", path.display());
        let options = SshConfigFiles::named(path.to_str()).options_for(&target(&args)).unwrap();
        assert_eq!((options.port, options.user.as_deref()), (2022, Some("deploy")));
        assert_eq!(
            SshConfigFiles::named(Some("/nonexistent/config")).options_for(&target("-F /nonexistent/config")),
            None
        );
        for nothing in ["none", "/dev/null"] {
            assert_eq!(
                SshConfigFiles::named(Some(nothing)).options_for(&target("")).map(|options| options.port),
                Some(22)
            );
        }
    }

    /// Without a limit, a file that includes itself ten times would take forever to read.
    #[test]
    fn files_that_include_themselves_are_left_to_openssh() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("config");
        std::fs::write(&path, format!("Include {}\n", path.display()).repeat(10)).unwrap();
        let files = SshConfigFiles::named(path.to_str());
        assert!(files.lines.len() < 200, "{}", files.lines.len());
        assert_eq!(files.options_for(&target("")), None);
    }

    #[test]
    fn host_key_checking_of_ansible_cfg_applies() {
        let mut files = SshConfigFiles::default();
        files.parse("StrictHostKeyChecking no", Path::new("/"), 0);
        let unknown = |checking, args: &str| {
            files
                .options_for(&Target { host_key_checking: checking, ..target(args) })
                .map(|options| options.unknown_hosts)
        };
        assert_eq!(unknown(None, ""), Some(UnknownHosts::Accept));
        assert_eq!(unknown(None, "-o StrictHostKeyChecking=yes"), Some(UnknownHosts::Refuse));
        assert_eq!(unknown(Some(true), ""), Some(UnknownHosts::Accept));
        assert_eq!(options_of("", "").map(|options| options.unknown_hosts), Some(UnknownHosts::Refuse));
        let asked =
            SshConfigFiles::default().options_for(&Target { host_key_checking: Some(true), ..target("") });
        assert_eq!(asked.map(|options| options.unknown_hosts), Some(UnknownHosts::Refuse));
        let password = Target { password: Some("x".into()), ..target("") };
        assert_eq!(files.options_for(&password), None);
    }

    #[test]
    fn strict_host_key_checking_applies() {
        let checking = |text: &str| {
            let mut files = SshConfigFiles::default();
            files.parse(text, Path::new("/"), 0);
            let options = files.options_for(&Target { host_key_checking: None, ..target("") });
            (
                files.is_set("stricthostkeychecking", "db1.example.com"),
                options.map(|options| options.unknown_hosts),
            )
        };
        assert_eq!(checking(""), (false, Some(UnknownHosts::Refuse)));
        assert_eq!(checking("StrictHostKeyChecking yes\n"), (true, Some(UnknownHosts::Refuse)));
        assert!(checking("Host *.com\n StrictHostKeyChecking ask\n").0);
        assert!(!checking("Host other\n StrictHostKeyChecking yes\n").0);
        // only `ssh` knows to which hosts a `Match` applies
        assert_eq!(checking("Match host x\n StrictHostKeyChecking yes\n"), (true, None));
    }
}
