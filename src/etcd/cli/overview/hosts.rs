//! Runs a script on each host, which reports what members cannot: the endpoints that its clients have.
//!
//! In: the inventory's groups `etcd`, `pgsql` and `etcd_clients`. Out: [`HostAnswers`] by host.
//!
//! The files in which clients have endpoints are those of the role `etcd_clients`.
//!
//! **Invariant:** the script changes nothing and prints no secret, only endpoints and paths.

use super::super::host_script::{self, ScriptError};
use super::super::init;
use super::HOST_TIMEOUT;
use crate::cli::error::CommandError;
use crate::connect::quote;
use crate::etcd::guard::cluster::GuardContext;
use crate::vars::render;
use quorate_planner::clients::endpoints::{ClientEndpoint, pair};
use quorate_value::{FileId, Value, str_of};
use std::collections::{BTreeMap, BTreeSet};

const HOSTS: &str = "etcd:pgsql:etcd_clients";

/// The answer of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct HostAnswer {
    pub(super) client_endpoints: Vec<ClientEndpoint>,
    /// The files among these that no command updates.
    pub(super) unmanaged: BTreeSet<String>,
}

/// For each host, the answer, or the reason why there is none.
#[derive(Debug, Default)]
pub(super) struct HostAnswers(pub(super) BTreeMap<String, Result<HostAnswer, ScriptError>>);

/// Shell script that prints a line for each fact. `$1` has the patterns of the files that may contain endpoints.
const HOST_FACTS: &str = r#"for file in $1; do
  [ -f "$file" ] || continue
  awk '!/^[ \t]*(#|\/\/)/ {
    line = $0
    while (match(line, /(\[[0-9A-Fa-f:]+\]|[A-Za-z0-9_.-]+):[0-9]+/)) {
      print "named " FNR " " substr(line, RSTART, RLENGTH) " " FILENAME
      line = substr(line, RSTART + RLENGTH)
    }
  }' "$file"
done
echo done"#;

/// Runs the script on every host of the groups, and waits for at most [`HOST_TIMEOUT`].
pub(super) async fn run_on_hosts(guard: &GuardContext) -> Result<HostAnswers, CommandError> {
    let hosts: Vec<String> = {
        let inventory = guard.run.shared.inventory();
        let selected = inventory.select(HOSTS).hosts;
        selected.into_iter().map(|id| inventory.host_name(id).to_string()).collect()
    };
    if hosts.is_empty() {
        return Ok(HostAnswers::default());
    }
    let files: Vec<String> = client_files(guard, &hosts).into_iter().collect();
    // the last argument of `sh -c` becomes `$1`
    let script = format!("sh -c {} sh {}", quote(HOST_FACTS), quote(&files.join(" ")));
    let mut outputs = host_script::run(&guard.run, "status", HOSTS, &script, HOST_TIMEOUT).await?;
    let answers = hosts.into_iter().map(|host| {
        let output = outputs.remove(&host).unwrap_or(Err(ScriptError::Timeout(HOST_TIMEOUT)));
        let mut answer = output.and_then(|text| read(&text).ok_or(ScriptError::NoAnswer));
        if let Ok(HostAnswer { client_endpoints, unmanaged }) = &mut answer {
            let files = client_endpoints.iter().map(|endpoint| endpoint.file.clone());
            unmanaged.extend(files.filter(|file| !crate::etcd::clients::updates(guard, &host, file)));
        }
        (host, answer)
    });
    Ok(HostAnswers(answers.collect()))
}

/// Parses the output of the script; `None` if it is incomplete.
fn read(text: &str) -> Option<HostAnswer> {
    let mut answer = HostAnswer::default();
    let mut complete = false;
    for line in text.lines().map(str::trim_end) {
        match line.split_once(' ') {
            Some(("named", rest)) => {
                let mut parts = rest.splitn(3, ' ');
                if let (Some(Ok(line)), Some(endpoint), Some(file)) =
                    (parts.next().map(str::parse), parts.next(), parts.next())
                {
                    answer.client_endpoints.push(ClientEndpoint {
                        file: file.to_owned(),
                        line,
                        endpoint: pair(endpoint),
                    });
                }
            }
            _ if line == "done" => complete = true,
            _ => {}
        }
    }
    complete.then_some(answer)
}

/// Patterns of the files in which clients on these hosts have endpoints, from the variables of the role `etcd_clients`.
fn client_files(guard: &GuardContext, hosts: &[String]) -> BTreeSet<String> {
    let defaults = "roles/etcd_clients/defaults/main.yml";
    let text = init::PROJECT.iter().find(|(path, _)| *path == defaults).map_or("", |(_, text)| *text);
    let parsed = quorate_yaml::parse(text, FileId::default()).map(|document| document.root.to_value());
    let Ok(Value::Dict(defaults)) = parsed else { return BTreeSet::new() };
    let mut files = BTreeSet::new();
    for host in hosts {
        let mut scope = guard.scope(host);
        for (name, value) in defaults.iter() {
            let given = name.as_str().and_then(|name| scope.lookup(name));
            scope.locals.insert(name.clone(), given.unwrap_or_else(|| value.clone()));
        }
        let list = |name: &str| {
            let raw = scope.locals.get(name)?;
            render::value(&scope, raw).ok()?.as_list().map(<[Value]>::to_vec)
        };
        let table = |name: &str| {
            list(name)
                .unwrap_or_default()
                .iter()
                .filter_map(|row| row.get("file").map(str_of))
                .collect::<Vec<_>>()
        };
        files.extend(list("etcd_stale_files").unwrap_or_default().iter().map(str_of));
        files.extend(table("etcd_client_table"));
        files.extend(table("etcd_client_more"));
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incomplete_output_is_rejected() {
        let text = "named 17 10.0.0.3:2379 /etc/patroni/a b.yml\r\n";
        assert_eq!(read(text), None);
        let answer = read(&format!("{text}done\n")).unwrap();
        let expected = ClientEndpoint {
            file: "/etc/patroni/a b.yml".into(),
            line: 17,
            endpoint: "10.0.0.3:2379".into(),
        };
        assert_eq!(answer.client_endpoints, [expected]);
    }

    #[test]
    fn script_finds_endpoints_outside_of_comments() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("client.yml");
        std::fs::write(&file, "# old: 10.0.0.9:2379\nhosts: a.example:2379,[fe80::1]:2379\n").unwrap();
        let run =
            std::process::Command::new("sh").args(["-c", HOST_FACTS, "sh"]).arg(&file).output().unwrap();
        let answer = read(&String::from_utf8_lossy(&run.stdout)).unwrap();
        let found: Vec<(u64, &str)> =
            answer.client_endpoints.iter().map(|client| (client.line, client.endpoint.as_str())).collect();
        assert_eq!(found, [(2, "a.example:2379"), (2, "[fe80::1]:2379")]);
    }
}
