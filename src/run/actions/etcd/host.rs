//! Facts that only a member's host has: the credentials that its programs use for etcd, and whether an upgrade of
//! packages would restart the member.
//!
//! In: a task that is about to run there. Out: [`Credentials`], or a yes or no.
//!
//! **Invariant:** the host is only read. The data stays in memory, and is in no result, event or file.

use crate::run::actions::{ActionCall, remote};
use crate::run::guard::cluster::{GuardContext, text};
use crate::run::guard::shell::UpgradedPackages;
use base64::Engine as _;
use quorate_etcd::EtcdLogin;
use quorate_etcd::tls::ClientIdentity;
use quorate_planner::Runtime;
use quorate_value::{Dict, FileId, Value, dict, str_of};
use std::collections::HashMap;
use zeroize::Zeroizing;

/// Credentials that a program on the host uses for etcd.
#[derive(Debug, Clone)]
pub(crate) struct Credentials {
    /// CA, certificate and key.
    pub(crate) identity: Option<ClientIdentity>,
    /// A user of etcd's authentication.
    pub(crate) login: Option<EtcdLogin>,
}

/// Shell script that prints etcdctl's environment in a login shell, then the command line and the environment of each
/// running etcd process.
const CREDENTIALS_SCRIPT: &str = r#"env -i HOME="${HOME:-/root}" PATH="$PATH" timeout 5 sh -lc env </dev/null 2>/dev/null | grep '^ETCDCTL_'
for process in /proc/[0-9]*; do
  [ "$(cat "$process/comm" 2>/dev/null)" = etcd ] || continue
  echo "process $process"
  tr '\0' '\n' <"$process/cmdline"
  echo environment
  tr '\0' '\n' <"$process/environ" | grep '^ETCD_'
done 2>/dev/null
exit 0"#;

/// Credentials for the cluster that exist on this host: first those of etcdctl, then the certificates of the members.
pub(crate) async fn credentials(call: &ActionCall<'_>) -> Vec<Credentials> {
    let Some(text) = run_script(call, CREDENTIALS_SCRIPT, &[]).await else { return Vec::new() };
    let (environment, processes) = parse_output(&text);
    let mut found = Vec::new();
    let variable = |name: &str| environment.get(&format!("ETCDCTL_{name}")).filter(|value| !value.is_empty());
    let login = variable("USER").map(|user| match (user.split_once(':'), variable("PASSWORD")) {
        (Some((user, password)), None) => EtcdLogin::new(user, Zeroizing::new(password.to_owned())),
        (_, password) => EtcdLogin::new(user, Zeroizing::new(password.cloned().unwrap_or_default())),
    });
    let files = [variable("CACERT"), variable("CERT"), variable("KEY")].map(Option::<&String>::cloned);
    let own = identity(call, "", files).await;
    if own.is_some() || login.is_some() {
        found.push(Credentials { identity: own, login });
    }
    for process in processes {
        // the paths inside a container are resolved through the root directory of its process
        let root = format!("{}/root", process.path);
        let mut files = ["trusted-ca-file", "cert-file", "key-file"].map(|name| process.flag(name));
        if let Some(path) = process.flag("config-file") {
            let Some(text) = read_file(call, &format!("{root}{path}")).await else { continue };
            files = client_files(&String::from_utf8_lossy(&text));
        }
        if let Some(own) = identity(call, &root, files).await {
            found.push(Credentials { identity: Some(own), login: None });
        }
    }
    found
}

async fn identity(
    call: &ActionCall<'_>,
    root: &str,
    [ca, cert, key]: [Option<String>; 3],
) -> Option<ClientIdentity> {
    let path =
        |file: Option<String>| file.filter(|file| file.starts_with('/')).map(|file| format!("{root}{file}"));
    let (ca, cert, key) = (path(ca)?, path(cert)?, path(key)?);
    let (ca, cert, key) = tokio::join!(read_file(call, &ca), read_file(call, &cert), read_file(call, &key));
    ClientIdentity::new(&ca?, &cert?, key?).ok()
}

/// `trusted-ca-file`, `cert-file` and `key-file` of the client section in a configuration file.
fn client_files(text: &str) -> [Option<String>; 3] {
    let Ok(document) = quorate_yaml::parse(text, FileId::default()) else { return [None, None, None] };
    let section = document.root.get("client-transport-security");
    ["trusted-ca-file", "cert-file", "key-file"]
        .map(|name| section?.get(name)?.as_str().filter(|path| !path.is_empty()).map(str::to_owned))
}

/// A running etcd process.
#[derive(Debug, Default, PartialEq, Eq)]
struct Process {
    /// `/proc/PID`.
    path: String,
    words: Vec<String>,
    environment: HashMap<String, String>,
}

impl Process {
    /// Returns the value of a flag, from `--name=value`, `--name value` or the variable `ETCD_NAME`.
    fn flag(&self, name: &str) -> Option<String> {
        let bare = |word: &String| word.strip_prefix("--").or(word.strip_prefix('-')).map(str::to_owned);
        let mut words = self.words.iter();
        while let Some(word) = words.next() {
            let Some(word) = bare(word) else { continue };
            match word.split_once('=') {
                Some((flag, value)) if flag == name => return Some(value.to_owned()),
                None if word == name => return words.next().cloned(),
                _ => {}
            }
        }
        self.environment.get(&format!("ETCD_{}", name.replace('-', "_").to_uppercase())).cloned()
    }
}

/// Parses the output of [`CREDENTIALS_SCRIPT`].
fn parse_output(text: &str) -> (HashMap<String, String>, Vec<Process>) {
    let (mut environment, mut processes) = (HashMap::new(), Vec::<Process>::new());
    let mut in_words = false;
    for line in text.lines() {
        if let Some(path) = line.strip_prefix("process ") {
            processes.push(Process { path: path.to_owned(), ..Process::default() });
            in_words = true;
        } else if line == "environment" {
            in_words = false;
        } else if let Some(process) = processes.last_mut().filter(|_| in_words) {
            process.words.push(line.to_owned());
        } else if let Some((name, value)) = line.split_once('=') {
            let into = processes.last_mut().map_or(&mut environment, |process| &mut process.environment);
            into.insert(name.to_owned(), value.to_owned());
        }
    }
    (environment, processes)
}

/// Shell script that prints the packages whose upgrade would restart the member now. Debian's maintainer scripts check
/// `policy-rc.d` first, so this script does, too. `$1` is `given` if the task selects a version, `refreshed` if it
/// updates the package index first, and otherwise empty.
const UPGRADE_SCRIPT: &str = r#"export LC_ALL=C
policy=/usr/sbin/policy-rc.d
if [ -x $policy ]; then $policy etcd.service restart >/dev/null 2>&1; [ $? = 101 ] && exit 0; fi
new=$1; shift
for name in "$@"; do
  if command -v dpkg-query >/dev/null; then
    dpkg-query -W -f='${db:Status-Status}' "$name" 2>/dev/null | grep -qx installed || continue
    [ "$new" = given ] || ! apt-mark showhold "$name" 2>/dev/null | grep -q . || continue
    [ -n "$new" ] || apt-cache policy "$name" | awk '/Installed:/ {has = $2} /Candidate:/ {gets = $2} END {exit has == gets}' || continue
    echo "$name"
  elif command -v rpm >/dev/null; then
    rpm -q "$name" >/dev/null 2>&1 && echo "$name"
  fi
done
exit 0"#;

/// Whether a task that upgrades packages may restart the member on this host.
pub(crate) async fn may_upgrade(
    call: &ActionCall<'_>,
    packages: &UpgradedPackages,
    units: &[String],
) -> bool {
    let mut names = vec!["etcd-server", "etcd"];
    if units.iter().any(|unit| unit == "docker") {
        names.extend(crate::run::guard::shell::DOCKER_PACKAGES);
    }
    let new = match packages {
        UpgradedPackages { has_version: true, .. } => "given",
        UpgradedPackages { refreshed: true, .. } => "refreshed",
        UpgradedPackages { .. } => "",
    };
    let mut words = vec![new];
    words.extend(names);
    // if the host does not answer, the task itself fails
    run_script(call, UPGRADE_SCRIPT, &words).await.is_some_and(|text| !text.trim().is_empty())
}

/// Returns the output of a script on the host, or `None` if it fails.
async fn run_script(call: &ActionCall<'_>, script: &str, words: &[&str]) -> Option<String> {
    let argv: Value = ["sh", "-c", script, "sh"].iter().chain(words).map(|word| Value::from(*word)).collect();
    let result = remote::module_now(call, "command", dict! {"argv" => argv}).await.ok()?;
    (result.get("rc").and_then(Value::as_int) == Some(0))
        .then(|| result.get("stdout").map(str_of).unwrap_or_default())
}

/// Returns the content of a file on the host.
async fn read_file(call: &ActionCall<'_>, path: &str) -> Option<Zeroizing<Vec<u8>>> {
    let result: Dict = remote::module_now(call, "slurp", dict! {"src" => path}).await.ok()?;
    let content = result.get("content").and_then(Value::as_str)?;
    base64::engine::general_purpose::STANDARD.decode(content.trim()).ok().map(Zeroizing::new)
}

/// The command that prints the end of the log of a host's member.
pub(crate) fn log_command(context: &GuardContext, host: &str) -> String {
    let scope = context.scope(host);
    let runtime = text(&scope, "etcd_runtime").and_then(|name| Runtime::named(&name)).unwrap_or_default();
    let name = match runtime {
        Runtime::Systemd => text(&scope, "etcd_unit"),
        Runtime::Podman | Runtime::Docker | Runtime::StaticPod => text(&scope, "etcd_container"),
        Runtime::StatefulSet => {
            let namespace = text(&scope, "ansible_kubectl_namespace").map(|it| format!(" -n {it}"));
            Some(
                text(&scope, "ansible_kubectl_pod").unwrap_or_else(|| host.to_owned())
                    + &namespace.unwrap_or_default(),
            )
        }
    };
    runtime.log_command(host, name.as_deref().unwrap_or("etcd"))
}

/// The result of `etcd_facts`; `None` if the host does not answer.
pub(crate) async fn facts(call: &ActionCall<'_>, args: Dict) -> Option<Dict> {
    remote::module_now(call, "etcd_facts", args).await.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_of_hosts_is_parsed() {
        let text = "ETCDCTL_CERT=/c.crt\nETCDCTL_USER=root:a=b\nprocess /proc/7\n/usr/bin/etcd\n--cert-file=/s.crt\n-key-file\n/s.key\nenvironment\nETCD_TRUSTED_CA_FILE=/ca.crt\nprocess /proc/9\netcd\n--config-file\n/etc/etcd.conf\nenvironment\n";
        let (environment, processes) = parse_output(text);
        assert_eq!(environment["ETCDCTL_USER"], "root:a=b");
        assert_eq!(environment.len(), 2);
        let flag = |at: usize, name: &str| processes[at].flag(name).unwrap_or_default();
        assert_eq!((flag(0, "cert-file"), flag(0, "key-file")), ("/s.crt".into(), "/s.key".into()));
        assert_eq!((flag(0, "trusted-ca-file"), flag(0, "config-file")), ("/ca.crt".into(), String::new()));
        assert_eq!(flag(1, "config-file"), "/etc/etcd.conf");
    }

    #[test]
    fn certificates_for_clients_are_those_of_the_client_section() {
        let text = "name: a\npeer-transport-security: { cert-file: /p.crt }\nclient-transport-security:\n  cert-file: /s.crt\n  key-file: /s.key\n  trusted-ca-file: ''\n";
        assert_eq!(client_files(text), [None, Some("/s.crt".into()), Some("/s.key".into())]);
        assert_eq!(client_files("["), [None, None, None]);
    }
}
