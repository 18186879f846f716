//! Finds the endpoints in the files of clients, for `status` and `doctor`.
//!
//! In: the inventory's groups `etcd`, `pgsql` and `etcd_clients`. Out: [`HostAnswers`] by host.
//!
//! The files in which clients have endpoints are those of the role `etcd_clients`.
//!
//! **Invariant:** the script changes nothing and prints no secret, only endpoints and paths.

use super::host_script::{self, ScriptError};
use super::init;
use crate::cli::error::CommandError;
use crate::connect::quote;
use crate::etcd::context::cluster::GuardContext;
use crate::etcd::looking::clients::{self, script};
use crate::etcd::looking::facts::Patience;
use crate::vars::render;
use futures::future::join_all;
use quorate_etcd::{ClusterSpec, MemberRole, Observation};
use quorate_planner::clients::endpoints::{self, ClientEndpoint, Keeper, pair};
use quorate_value::{FileId, Value, str_of};
use std::collections::{BTreeMap, BTreeSet};

const HOSTS: &str = "etcd:pgsql:etcd_clients";

/// For each host, the endpoints in its files, or the reason why they are unknown.
#[derive(Debug, Default)]
pub(super) struct HostAnswers(pub(super) BTreeMap<String, Result<Vec<ClientEndpoint>, ScriptError>>);

impl HostAnswers {
    /// The endpoints that belong to no member, but once belonged to this cluster. `others` are the URLs of other clusters.
    pub(super) fn stale(
        &self,
        spec: &ClusterSpec,
        seen: &Observation,
        others: &[String],
    ) -> Vec<ClientEndpoint> {
        // without a quorum, the member list may be out of date
        if !seen.commits() {
            return Vec::new();
        }
        let pairs = |urls: &[String]| urls.iter().map(|url| pair(url)).collect();
        let (own, others) = (pairs(&client_urls(seen)), pairs(others));
        let wanted = spec.members.iter().map(|member| pair(&member.client.to_string())).collect();
        let stale =
            self.0.values().flatten().flat_map(|found| endpoints::stale(found, &own, &others, &wanted));
        stale.cloned().collect()
    }
}

pub(super) fn client_urls(seen: &Observation) -> Vec<String> {
    let members = seen.members.iter().filter(|member| member.role != MemberRole::Unlisted);
    members.flat_map(|member| member.client_urls.clone()).collect()
}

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

/// The hosts of the inventory that may have clients.
pub(super) fn hosts(guard: &GuardContext) -> Vec<String> {
    let inventory = guard.run.shared.inventory();
    inventory.select(HOSTS).hosts.into_iter().map(|id| inventory.host_name(id).to_string()).collect()
}

/// Runs the script on all of [`hosts`], without the helper.
pub(super) async fn of_inventory(guard: &GuardContext) -> Result<HostAnswers, CommandError> {
    let (hosts, limit) = (hosts(guard), Patience::REPORT.host);
    if hosts.is_empty() {
        return Ok(HostAnswers::default());
    }
    // the last argument of `sh -c` becomes `$1`
    let script = format!("sh -c {} sh {}", quote(HOST_FACTS), quote(&patterns(guard, &hosts)));
    let mut outputs = host_script::run(&guard.run, "status", HOSTS, &script, limit).await?;
    let answers = hosts.into_iter().map(|host| {
        let output = outputs.remove(&host).unwrap_or(Err(ScriptError::Timeout(limit)));
        let keeper = |file: &str| clients::keeper(guard, &host, file);
        let answer = output.and_then(|text| read(&host, &text, &keeper).ok_or(ScriptError::NoAnswer));
        (host, answer)
    });
    Ok(HostAnswers(answers.collect()))
}

/// Runs the script on these hosts, which need not be in the inventory. Those that do not answer are left out. `keeper`
/// takes a host and a file.
pub(super) async fn of_hosts(
    guard: &GuardContext,
    hosts: &[String],
    keeper: impl Fn(&str, &str) -> Keeper,
) -> HostAnswers {
    let patterns = patterns(guard, hosts);
    let answer = async |host: &String| {
        let arguments = [patterns.as_str()];
        let output = script::run_openly(guard, host, HOST_FACTS, &arguments);
        let text = tokio::time::timeout(Patience::REPORT.host, output).await.ok()?.ok()?;
        Some((host.clone(), Ok(read(host, &text, &|file| keeper(host, file))?)))
    };
    HostAnswers(join_all(hosts.iter().map(answer)).await.into_iter().flatten().collect())
}

/// Parses the output of the script; `None` if it is incomplete.
fn read(host: &str, text: &str, keeper: &dyn Fn(&str) -> Keeper) -> Option<Vec<ClientEndpoint>> {
    let endpoint = |line: &str| {
        let mut parts = line.strip_prefix("named ")?.splitn(3, ' ');
        let (line, endpoint, file) = (parts.next()?.parse().ok()?, pair(parts.next()?), parts.next()?);
        Some(ClientEndpoint {
            host: host.to_owned(),
            file: file.to_owned(),
            line,
            endpoint,
            keeper: keeper(file),
        })
    };
    let lines = text.lines().map(str::trim_end);
    lines.clone().any(|line| line == "done").then(|| lines.filter_map(endpoint).collect())
}

/// Patterns of the files in which clients on these hosts have endpoints, from the variables of the role `etcd_clients`.
fn patterns(guard: &GuardContext, hosts: &[String]) -> String {
    let defaults = "roles/etcd_clients/defaults/main.yml";
    let text = init::PROJECT.iter().find(|(path, _)| *path == defaults).map_or("", |(_, text)| *text);
    let parsed = quorate_yaml::parse(text, FileId::default()).map(|document| document.root.to_value());
    let Ok(Value::Dict(defaults)) = parsed else { return String::new() };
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
    Vec::from_iter(files).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incomplete_output_is_rejected() {
        let text = "named 17 10.0.0.3:2379 /etc/patroni/a b.yml\r\n";
        assert_eq!(read("pg", text, &|_| Keeper::Owner), None);
        let found = read("pg", &format!("{text}done\n"), &|_| Keeper::Owner).unwrap();
        assert_eq!(found[0].to_string(), "pg: /etc/patroni/a b.yml:17 names 10.0.0.3:2379");
    }

    #[test]
    fn script_finds_endpoints_outside_of_comments() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("client.yml");
        std::fs::write(&file, "# old: 10.0.0.9:2379\nhosts: a.example:2379,[fe80::1]:2379\n").unwrap();
        let run =
            std::process::Command::new("sh").args(["-c", HOST_FACTS, "sh"]).arg(&file).output().unwrap();
        let answer = read("pg", &String::from_utf8_lossy(&run.stdout), &|_| Keeper::Owner).unwrap();
        let found: Vec<(u64, &str)> =
            answer.iter().map(|client| (client.line, client.endpoint.as_str())).collect();
        assert_eq!(found, [(2, "a.example:2379"), (2, "[fe80::1]:2379")]);
    }
}
