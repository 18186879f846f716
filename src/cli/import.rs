//! `quorate import`: writes an inventory that describes a running cluster.
//!
//! In: one or more of its hosts, reached over ssh. Out: an inventory with which the first `etcd-sync.yml` changes
//! nothing.
//!
//! Members are found by their processes, so it does not matter whether a unit, a container or a shell started them.
//! If no member answers, they are found by their manifests, containers, units and logs (`stopped.rs`).
//! Members that Quorate's roles did not set up get `etcd_keep: true`.
//!
//! **Invariant:** nothing is written on the hosts except the helper, and no existing file on the controller is changed.

mod config;
mod found;
mod patroni;
mod stopped;

use super::common::{self, CommonArgs};
use super::error::CommandError;
use super::host_script::{self, ScriptOutputs};
use crate::connect::quote;
use crate::report::display;
use clap::Parser;
use found::{ClientKeys, EtcdProcess, FoundCluster, ProcessError};
use quorate_etcd::{Access, ClientIdentity, Endpoint, EtcdError, MemberClient};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use zeroize::Zeroizing;

/// Create an inventory from a running etcd cluster. Changes nothing on the hosts.
#[derive(Debug, Parser)]
#[command(
    name = "quorate import",
    disable_version_flag = true,
    after_help = "Examples:\n  quorate import 10.10.10.10\n  quorate import etcd1,etcd2 -u admin -o inventories/prod.yml\n\nOne host is enough: the other hosts are found in the cluster's member list."
)]
struct Args {
    /// Hosts of the cluster; one is enough
    #[arg(value_name = "HOST", required = true, value_delimiter = ',')]
    hosts: Vec<String>,
    /// Inventory file to write
    #[arg(short, long, value_name = "FILE", default_value = "inventory.yml")]
    output: PathBuf,
    /// Name of the cluster, if its members' names do not show it
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    /// Folder of the CA and the operator's certificate (default: files/pki beside the inventory)
    #[arg(long, value_name = "FOLDER")]
    pki: Option<PathBuf>,
    /// User to log in as
    #[arg(short, long, value_name = "USER")]
    user: Option<String>,
    /// Private key file
    #[arg(long, value_name = "FILE", alias = "key-file")]
    private_key: Option<PathBuf>,
    /// Additional arguments for ssh
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true)]
    ssh_common_args: Option<String>,
    /// Ask for the connection password
    #[arg(short = 'k', long)]
    ask_pass: bool,
    /// Ask for the privilege escalation password
    #[arg(short = 'K', long)]
    ask_become_pass: bool,
    /// Seconds to wait for a connection
    #[arg(short = 'T', long, value_name = "SECONDS")]
    timeout: Option<u64>,
}

pub(super) fn command() -> clap::Command {
    <Args as clap::CommandFactory>::command()
}

/// The settings in a configuration file of etcd, or why it has none.
pub(super) fn configuration(bytes: &[u8]) -> Result<BTreeMap<String, String>, String> {
    config::settings(bytes).map_err(|error| error.to_string())
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    super::run(super::parsed("quorate import", args, false), |args: Args| import(&args))
}

/// Shell script that prints a line for each fact about each etcd process on a host. It changes nothing. Of files with
/// keys, it prints the paths, but never the content.
const FIND_ETCD: &str = r#"pod=/etc/kubernetes/manifests/etcd.yaml
for p in /proc/[0-9]*; do
  exe=$(readlink "$p/exe" 2>/dev/null) || continue
  case ${exe% (deleted)} in */etcd) ;; */k3s|*/k3s-server) echo 'distribution k3s'; continue ;; */rke2) echo 'distribution RKE2'; continue ;; *) continue ;; esac
  # beside a static pod, the pods of applications may have an etcd, too
  if [ -e $pod ] && grep -q kubepods "$p/cgroup" && [ "$(readlink "$p/ns/net")" != "$(readlink /proc/self/ns/net)" ]; then continue; fi
  echo "process ${p#/proc/}"
  tr '\0' '\n' <"$p/cmdline" | sed 's/^/arg /'
  tr '\0' '\n' <"$p/environ" | grep -E '^ETCD(CTL)?_[A-Z_]*=' | grep -vE '^[A-Z_]*(PASSWORD|USER|TOKEN_SECRET)[A-Z_]*=' | sed 's/^/env /'
  sed 's/^/cgroup /' "$p/cgroup"
  echo "cwd $(readlink "$p/cwd")"
  f=$(tr '\0' '\n' <"$p/cmdline" | sed -n -e 's/^--*config-file=//p' -e '/^--*config-file$/{n;p;}' | tail -1)
  [ -n "$f" ] || f=$(tr '\0' '\n' <"$p/environ" | sed -n 's/^ETCD_CONFIG_FILE=//p' | head -1)
  case $f in /*) at=$p/root$f ;; *) at=$p/cwd/$f ;; esac
  [ -z "$f" ] || printf 'file %s\n' "$f"
  if [ -n "$f" ] && [ -f "$at" ] && content=$(base64 <"$at"); then printf '%s\n' "$content" | sed 's/^/conf /'; fi
  up=$(awk '$1 == "PPid:" { print $2 }' "$p/status")
  for tool in podman docker; do
    command -v $tool >/dev/null 2>&1 || continue
    ids=$($tool ps -q 2>/dev/null)
    [ -z "$ids" ] || $tool inspect --format 'pid {{.State.Pid}} {{.Name}} {{.Config.Image}}{{range .Mounts}} {{.Source}}:{{.Destination}}{{end}}' $ids 2>/dev/null |
      sed -n -e "s#^pid ${p#/proc/} /*#container $tool #p" -e "s#^pid $up /*#container $tool #p"
  done
  if grep -q kubepods "$p/cgroup" && [ -e $pod ]; then echo "container staticpod $pod"; base64 <$pod | sed 's/^/manifest /'; fi
done
if [ -e $pod ] || [ -e /etc/kubernetes/etcd.yaml.parked ]; then echo "defined staticpod $pod"; fi
for tool in podman docker; do
  if $tool container inspect etcd >/dev/null 2>&1; then echo "defined $tool etcd"; fi
done
if systemctl cat etcd.service >/dev/null 2>&1; then echo 'defined systemd etcd'; fi
if docker container inspect kube-apiserver 2>/dev/null | grep -q -e --etcd-servers=; then echo apiserver; fi
if [ -d /var/lib/rancher/k3s/server ]; then echo 'distribution k3s'; fi
if [ -d /var/lib/rancher/rke2/server ]; then echo 'distribution RKE2'; fi
if grep -qs -e --etcd-servers= /etc/kubernetes/manifests/kube-apiserver.yaml /etc/kubernetes/kube-apiserver.yaml.parked; then echo apiserver; fi
if grep -qsi 'written by etcd.yml' /etc/systemd/system/etcd.service && grep -qsi 'written by etcd.yml' /etc/etcd/etcd.conf; then echo ours; fi
if grep -qsi 'written by etcd.yml' /etc/etcd/etcd.conf; then echo configured; fi
cat /etc/profile.d/etcdctl.sh /etc/profile.d/etcd.sh /etc/etcd/etcdctl.env /etc/etcd.env 2>/dev/null | sed -nE "s/^(export )?(ETCDCTL_(CACERT|CERT|KEY|CA_FILE|CERT_FILE|KEY_FILE))=[\"']?([^\"']*)[\"']?\$/ctl \2=\4/p"
echo done"#;

fn import(args: &Args) -> Result<(), CommandError> {
    if args.output.symlink_metadata().is_ok() {
        return Err(CommandError::start(format!(
            "`{}` already exists; nothing was written. Choose another file with -o",
            args.output.display()
        )));
    }
    let dir = args.output.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let pki = args.pki.clone().unwrap_or_else(|| dir.join("files/pki"));
    let runtime = common::runtime()?;
    let mut processes: BTreeMap<String, EtcdProcess> = BTreeMap::new();
    let mut failures: BTreeMap<String, String> = BTreeMap::new();
    let answers = run_on_hosts(args, &runtime, &args.hosts, FIND_ETCD)?;
    record_answers(answers.clone(), &mut processes, &mut failures)?;
    if processes.is_empty() {
        record_answers(stopped::complete(args, &runtime, answers)?, &mut processes, &mut failures)?;
    }
    let Some((first, process)) = processes.iter().next().map(|(host, found)| (host.clone(), found.clone()))
    else {
        let why: Vec<String> = failures.iter().map(|(host, why)| format!("  {host}: {why}")).collect();
        return Err(CommandError::start(format!(
            "no etcd was found; nothing was written\n{}",
            why.join("\n")
        )));
    };
    // the operator's certificate on the controller, or else a client certificate of the host; plain HTTP needs none
    let plain = process.client_url().starts_with("http://");
    let own_keys = read_operator_keys(&pki).filter(|_| !plain);
    let fetched = if own_keys.is_some() || plain {
        None
    } else {
        Some(fetch_client_keys(args, &runtime, &first, &process)?)
    };
    let identity = own_keys
        .as_ref()
        .or(fetched.as_ref())
        .map(|keys| ClientIdentity::new(&keys.ca, &keys.cert, Zeroizing::new(keys.key.to_vec())))
        .transpose()
        .map_err(|e| CommandError::start(format!("cannot use the certificate found on {first}: {e}")))?;
    let access = Access::direct(identity);
    let listed = runtime.block_on(members(&processes, &access));
    let is_down = listed.is_err();
    let members = match listed {
        Ok(members) => members,
        // with a wrong certificate, the inventory would be of no use
        Err((error, true)) => return Err(error),
        Err((error, false)) => stopped::members(args, &runtime, &processes)?.ok_or(error)?,
    };

    // run the script on the hosts of the other members in the member list, too
    let missing: Vec<String> = members
        .iter()
        .filter(|member| !processes.iter().any(|(host, found)| member.is(host, found)))
        .map(|member| member.address.clone())
        .filter(|address| found::is_address(address) && !failures.contains_key(address))
        .collect();
    if !missing.is_empty() {
        let answers = run_on_hosts(args, &runtime, &missing, FIND_ETCD)?;
        let answers = if is_down { stopped::complete(args, &runtime, answers)? } else { answers };
        record_answers(answers, &mut processes, &mut failures)?;
    }
    let outputs =
        run_on_hosts(args, &runtime, &processes.keys().cloned().collect::<Vec<_>>(), &patroni::script())?;
    let patronis = runtime.block_on(patroni::hosts(&outputs, &members, &process.client_url(), &access));
    runtime.shutdown_timeout(std::time::Duration::from_millis(200));

    let mut site = FoundCluster::new(args.cluster.as_deref(), &members, &processes, &failures)?;
    site.user.clone_from(&args.user);
    site.patronis = patronis;
    // without the cluster's CA, Quorate cannot issue certificates, so it must keep the members as they are
    site.adopted |= own_keys.is_none() && !plain;
    let mut written = Vec::new();
    if let Some(keys) = &fetched {
        for (name, bytes, mode) in [
            ("ca.crt", &keys.ca[..], 0o644),
            ("etcd/root.crt", &keys.cert[..], 0o644),
            ("etcd/root.key", &keys.key[..], 0o600),
        ] {
            written.push(create(&pki.join(name), bytes, mode)?);
        }
        if let Err(error) = quorate_inventory::keep_out_of_git(dir, &pki) {
            display::warning(&format!(
                "cannot make git ignore {}: {error}. Add its keys to .gitignore",
                pki.display()
            ));
        }
    }
    let named = args.pki.as_ref().map(|dir| std::path::absolute(dir).unwrap_or_else(|_| dir.clone()));
    written.push(create(&args.output, site.inventory(named.as_deref()).as_bytes(), 0o600)?);
    for path in written {
        display::out(&format!("wrote {}", path.display()));
    }
    display::out(&site.summary());
    let beside = args.output.parent().unwrap_or(Path::new(""));
    let init =
        if beside.join("playbooks/etcd-sync.yml").exists() || Path::new("playbooks/etcd-sync.yml").exists() {
            ""
        } else {
            "  quorate init    # add the playbooks and roles\n"
        };
    if is_down {
        let file = args.output.display();
        display::out(&format!(
            "no member answers, so the member list is from the newest log\n\nnext:\n{init}  quorate status -i {file}    # show what is left"
        ));
        return Ok(());
    }
    display::out(&format!(
        "\nnext:\n{init}  quorate plan sync -i {0}    # should show no changes\n  quorate status \
         -i {0}    # show the state of the cluster",
        args.output.display()
    ));
    Ok(())
}

fn record_answers(
    answers: ScriptOutputs,
    processes: &mut BTreeMap<String, EtcdProcess>,
    failures: &mut BTreeMap<String, String>,
) -> Result<(), CommandError> {
    for (host, answer) in answers {
        match answer.map(|text| EtcdProcess::read(&text)) {
            Ok(Ok(found)) => drop(processes.insert(host, found)),
            // the member runs, so an inventory without its settings would be wrong
            Ok(Err(why)) if !matches!(why, ProcessError::Nothing | ProcessError::Several(_)) => {
                return Err(CommandError::start(format!("{host}: {why}; nothing was written")));
            }
            Ok(Err(why)) => drop(failures.insert(host, why.to_string())),
            Err(why) => drop(failures.insert(host, why.to_string())),
        }
    }
    Ok(())
}

/// The CA certificate, and the operator's certificate and key, if they are in a folder on the controller.
fn read_operator_keys(pki: &Path) -> Option<ClientKeys> {
    let read = |name: &str| std::fs::read(pki.join(name)).ok();
    Some(ClientKeys {
        ca: read("ca.crt")?,
        cert: read("etcd/root.crt")?,
        key: Zeroizing::new(read("etcd/root.key")?),
    })
}

/// Reads a client certificate with its key and its CA certificate from the host.
fn fetch_client_keys(
    args: &Args,
    runtime: &tokio::runtime::Runtime,
    host: &str,
    process: &EtcdProcess,
) -> Result<ClientKeys, CommandError> {
    let mut why = String::from("none is configured there");
    for (ca, cert, key) in process.client_files() {
        // the file as the process sees it, or else on the host: a client's files are often outside of the container
        let read_file = |path: &str| {
            let (inside, outside) = (quote(&format!("/proc/{}/root{path}", process.pid)), quote(path));
            format!("{{ base64 -w0 {inside} 2>/dev/null || base64 -w0 {outside}; }} && echo")
        };
        let script =
            format!("{} && {} && {} && echo done", read_file(&ca), read_file(&cert), read_file(&key));
        let mut answers = run_on_hosts(args, runtime, &[host.to_owned()], &script)?;
        match answers.remove(host) {
            Some(Ok(text)) => {
                let mut parts = text.lines().map(found::decode);
                if let (Some(Some(ca)), Some(Some(cert)), Some(Some(key))) =
                    (parts.next(), parts.next(), parts.next())
                {
                    let keys = ClientKeys { ca, cert, key: Zeroizing::new(key) };
                    match ClientIdentity::new(&keys.ca, &keys.cert, keys.key.clone()) {
                        Ok(_) => return Ok(keys),
                        Err(e) => why = format!("{host}: {e}"),
                    }
                }
            }
            Some(Err(error)) => why = error.to_string(),
            None => {}
        }
    }
    Err(CommandError::start(format!(
        "cannot find a client certificate for the cluster on {host}: {why}. Nothing was written. Put ca.crt, \
         etcd/root.crt and etcd/root.key into a folder, and pass it with --pki"
    )))
}

/// Gets the member list from the cluster. The error comes with whether a member has rejected the controller.
async fn members(
    processes: &BTreeMap<String, EtcdProcess>,
    access: &Access,
) -> Result<Vec<found::FoundMember>, (CommandError, bool)> {
    let (mut why, mut is_rejected) = (String::new(), false);
    for found in processes.values() {
        let url: Endpoint = if let Ok(url) = found.client_url().parse() {
            url
        } else {
            why = format!("`{}` is not a valid client URL", found.client_url());
            continue;
        };
        let list = async { MemberClient::connect(&url, access).await?.member_list().await };
        match list.await {
            Ok(list) => {
                return Ok(list
                    .members
                    .into_iter()
                    .map(|member| {
                        found::FoundMember::new(
                            &member.name,
                            &member.peer_urls,
                            &member.client_urls,
                            member.learner,
                        )
                    })
                    .collect());
            }
            Err(error) => {
                is_rejected |= matches!(error, EtcdError::Tls { .. }) || error.denies_access();
                why = error.to_string();
            }
        }
    }
    Err((
        CommandError::start(format!("cannot get the member list of the cluster: {why}; nothing was written")),
        is_rejected,
    ))
}

/// Runs a script on hosts as root, and returns its output.
fn run_on_hosts(
    args: &Args,
    runtime: &tokio::runtime::Runtime,
    hosts: &[String],
    script: &str,
) -> Result<ScriptOutputs, CommandError> {
    with_hosts(args, runtime, hosts, async |run| {
        host_script::run(run, "import", "all", script, Duration::MAX).await
    })
}

/// Connects to hosts as root for as long as `work` needs them.
fn with_hosts<T>(
    args: &Args,
    runtime: &tokio::runtime::Runtime,
    hosts: &[String],
    work: impl AsyncFnOnce(&std::sync::Arc<crate::run::Run>) -> Result<T, CommandError>,
) -> Result<T, CommandError> {
    let shape = CommonArgs {
        inventory: vec![format!("{},", hosts.join(","))],
        user: args.user.clone(),
        private_key: args.private_key.clone(),
        ssh_common_args: args.ssh_common_args.clone(),
        ask_pass: args.ask_pass,
        ask_become_pass: args.ask_become_pass,
        timeout: args.timeout,
        become_: true,
        ..CommonArgs::default()
    };
    let project = common::project(&shape, None, false, (&[], &[]))?;
    let run = common::start_silent(&project);
    runtime.block_on(async {
        let outputs = work(&run).await;
        run.guard.close().await;
        run.pool.close().await;
        outputs
    })
}

/// Creates a file. If it exists already, that is an error.
fn create(path: &Path, bytes: &[u8], mode: u32) -> Result<PathBuf, CommandError> {
    use std::io::Write as _;
    use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
    let cannot = |e: std::io::Error| CommandError::start(format!("cannot write {}: {e}", path.display()));
    if let Some(dir) = path.parent().filter(|dir| !dir.as_os_str().is_empty()) {
        let mut builder = std::fs::DirBuilder::new();
        builder.recursive(true);
        if mode == 0o600 || dir.ends_with("pki") {
            builder.mode(0o700);
        }
        builder.create(dir).map_err(cannot)?;
    }
    let mut options = std::fs::OpenOptions::new();
    let mut file = options.write(true).create_new(true).mode(mode).open(path).map_err(cannot)?;
    file.write_all(bytes).map_err(cannot)?;
    Ok(path.to_path_buf())
}
