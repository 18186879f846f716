//! Mistakes in the inventory, and differences between the inventory and a member that no playbook may simply apply.
//!
//! Each refusal is a message for the user, which is empty if the run may continue.

mod values;

use crate::cluster::Listen;
use crate::reports::Output;
use crate::vars::{Result, Vars, flag, is_name, text, unique, without};
use quorate_planner::PodTrouble;
use quorate_planner::Runtime;
use quorate_planner::command::{MOVE, SYNC, UPGRADE};
use quorate_planner::endpoint::Address;
use quorate_planner::reports::ClusterView;
use quorate_planner::setting::Setting;

type Check = fn(&Vars<'_>) -> Result<Option<String>>;

/// What is wrong with the inventory. `quorate check` has no run: it passes the values that it knows in `quorate_written`, and
/// gets each mistake with its variables.
pub(crate) fn inventory_refusal(vars: &Vars<'_>) -> Result<serde_json::Value> {
    Ok(match vars.value("quorate_written")?.as_dict() {
        Some(written) => serde_json::to_value(values::certain_mistakes(written))?,
        None => refusal_of_run(vars)?.into(),
    })
}

/// The first mistakes in the inventory. They are found without a connection to the hosts.
fn refusal_of_run(vars: &Vars<'_>) -> Result<String> {
    // Ansible removes a host that failed in an earlier play from this one, and the others would be changed without it
    let lost = without(vars.texts("etcd_here")?, &vars.texts("ansible_play_hosts")?);
    if !lost.is_empty() {
        return Ok(format!(
            "{} failed earlier in this run, and the members of a cluster are changed together. Fix the error there, then \
             run the same command again",
            lost.join(", ")
        ));
    }

    let checks: [Check; 6] = [values::seq, numbers, peers, init, runtime, peer_tls];
    for check in checks {
        if let Some(mistake) = check(vars)? {
            return Ok(format!("{mistake}. Nothing was changed"));
        }
    }

    let mistakes = values::mistakes(vars)?;
    Ok(if mistakes.is_empty() {
        String::new()
    } else {
        format!("{}. Nothing was changed", mistakes.join("; "))
    })
}

fn numbers(vars: &Vars<'_>) -> Result<Option<String>> {
    let (hosts, members) = (vars.texts("etcd_hosts")?, vars.members()?);
    let seqs = vars.0.of_hosts(&hosts, "etcd_seq")?;
    let addresses = hosts.iter().map(|host| members.get(host).map_or_default(|it| it.address.clone()));
    if unique(seqs.iter().map(text)).len() == hosts.len() && unique(addresses.clone()).len() == hosts.len() {
        return Ok(None);
    }
    let rows = hosts
        .iter()
        .zip(&seqs)
        .zip(addresses)
        .map(|((host, seq), address)| format!("{host} {} {address}", text(seq)));
    let (cluster, rows) = (vars.text("etcd_cluster")?, rows.collect::<Vec<_>>().join(", "));
    Ok(Some(format!("cluster {cluster}: two hosts have the same etcd_seq or the same address: {rows}")))
}

/// A member with a peer URL on loopback, or with that of another member, starts. Its peers then take themselves or the other
/// one for it.
fn peers(vars: &Vars<'_>) -> Result<Option<String>> {
    let is_loopback = |address: &str| Address { host: address.to_owned(), port: 0 }.is_loopback();
    let members = vars.members()?;

    for (host, member) in &members {
        let is_hidden = is_loopback(&member.peer_address()) && !is_loopback(&member.address);
        for (other_host, other) in members.iter().filter(|(other, _)| *other != host) {
            if other.peer == member.peer || is_hidden && !is_loopback(&other.peer_address()) {
                return Ok(Some(format!(
                    "{other_host} cannot reach the member on {host} at {}: set etcd_peer_address to an address that only \
                     {host} has, or remove it",
                    member.peer
                )));
            }
        }
    }
    Ok(None)
}

fn init(vars: &Vars<'_>) -> Result<Option<String>> {
    let here = vars.texts("etcd_here")?;
    let joining = vars.hosts_with(&here, "etcd_init", |it| text(it) == "existing")?;
    let cluster = vars.text("etcd_cluster")?;
    Ok((!joining.is_empty() && joining != here).then(|| {
        format!(
            "cluster {cluster}: etcd_init is `new` on some hosts of this run and `existing` on others; limit the run to \
             the hosts that join with -l"
        )
    }))
}

fn runtime(vars: &Vars<'_>) -> Result<Option<String>> {
    let name = vars.text("etcd_runtime")?;
    let asked = |name: &str| vars.text(name).ok().filter(|value| !value.is_empty());
    let why = match Runtime::named(&name) {
        None => "expected systemd, podman, docker, staticpod, statefulset or process".to_owned(),
        Some(Runtime::Process) if !vars.flag("etcd_processes")? => {
            "it needs a service manager. Use hosts with systemd".to_owned()
        }
        Some(runtime) if runtime.has_host() || vars.flag("etcd_pods")? => return Ok(None),
        Some(_) => match asked("etcd_settings").and_then(|all| Setting::parse_all(&all).ok()) {
            Some(settings) => return Ok(Some(PodTrouble::SettingsInManifest(settings).to_string())),
            None if asked("etcd_cert").is_some() => {
                return Ok(Some(PodTrouble::CertificatesInSecret.to_string()));
            }
            None if asked("etcd_version").is_some() => format!(
                "the StatefulSet determines the version: set the image of etcd {} in its manifest, or in the values \
                 of its chart, at most one minor version ahead",
                vars.text("etcd_version")?
            ),
            None => format!(
                "the StatefulSet creates its pods, with their volumes and flags. For other members, change `replicas` in \
                 its manifest, or in the values of its chart, and then run {SYNC}"
            ),
        },
    };
    Ok(Some(format!("this playbook does not support etcd_runtime {name}: {why}")))
}

pub(crate) fn is_image(name: &str) -> bool {
    is_name(name, "._/:@-")
}

fn peer_tls(vars: &Vars<'_>) -> Result<Option<String>> {
    let host = vars.host()?;
    let given =
        vars.0.of_hosts(std::slice::from_ref(&host), "etcd_peer_tls")?.pop().filter(|value| !value.is_null());
    let differs = given.is_some_and(|value| Some(flag(&value)) != vars.flag("etcd_tls").ok());
    Ok((differs && !vars.flag("etcd_keep")?).then(|| {
        format!(
            "{host}: etcd_peer_tls differs from etcd_tls, but Quorate sets a member up with TLS on both ports or on \
             neither. Set it up yourself, and give it `etcd_keep: true`"
        )
    }))
}

/// What the inventory allows but should not have, for one host of the cluster to print.
pub(crate) fn inventory_warnings(vars: &Vars<'_>) -> Result<String> {
    let mut warnings = Vec::new();
    if vars.is_speaker()? {
        let version = vars.text("etcd_version")?;
        if vars.text("etcd_source")? != "package"
            && crate::programs::minor(&version).is_some_and(|minor| minor < 5)
        {
            warnings.push(format!(
                "WARNING: etcd {version} gets no more fixes, not even for security. Upgrade to the newest 3.5: {}",
                UPGRADE.arg("3.5")
            ));
        }
        let voters = without(vars.texts("etcd_hosts")?, &vars.texts("etcd_learners")?).len();
        // during a move, the inventory has the old host and the new one
        if voters.is_multiple_of(2) && vars.text("etcd_from")?.is_empty() {
            warnings.push(format!(
                "WARNING: cluster {} has {voters} voters in the inventory. An even number of voters tolerates no more \
                 failures than one voter fewer: add or remove one.",
                vars.text("etcd_cluster")?
            ));
        }
    }
    Ok(warnings.join(" "))
}

/// A container or pod that Quorate did not create keeps its mounts, so the inventory has to follow them.
pub(crate) fn data_refusal(vars: &Vars<'_>) -> Result<String> {
    if let Some(refusal) = vars.lacks(&["etcd_seen"])? {
        return Ok(refusal);
    }

    let (there, data) = (vars.seen()?.process.data, vars.text("etcd_data")?);
    if there.is_empty() || there == data || !vars.flag("etcd_foreign")? {
        return Ok(String::new());
    }
    Ok(format!(
        "{}: {} has its data in {there}, but etcd_data is {data}. Nothing was changed. Set `etcd_data: {there}` in the inventory",
        vars.host()?,
        crate::process::process_name(vars)?
    ))
}

/// The files of a member that another tool has set up stay, unless the run purges that member.
pub(crate) fn owner_refusal(vars: &Vars<'_>) -> Result<String> {
    if let Some(refusal) = vars.lacks(&["etcd_seen"])? {
        return Ok(refusal);
    }

    let refusal = vars.seen()?.owner_refusal;
    if refusal.is_empty() || vars.flag("etcd_is_purged")? {
        return Ok(String::new());
    }

    // A join over the data of a removed member is checked before its purge.
    let is_replaced = vars.is_existing()? && vars.flag("etcd_purges_host")?;
    Ok(if is_replaced { String::new() } else { refusal })
}

/// With another `wal-dir` in its configuration, a member would start without its log.
fn log_refusal(vars: &Vars<'_>) -> Result<Option<String>> {
    let there = vars.seen()?.process.wal;
    let wanted = vars.text("etcd_wal")?;
    let usual = format!("{}/member/wal", vars.text("etcd_data")?);
    let [present, next] =
        [&there, &wanted].map(|log| std::path::Path::new(if log.is_empty() { &usual } else { log }));
    if present == next || !vars.is_unit()? || vars.flag("etcd_keep")? || !vars.setup()?.has_data {
        return Ok(None);
    }
    Ok(Some(format!(
        "{}: its log is in {}, but etcd would look in {}. Nothing was changed. Set `etcd_wal: \"{there}\"` in the inventory",
        vars.host()?,
        present.display(),
        next.display()
    )))
}

/// With other URLs in its configuration, a running member would be lost to clients and members after its next start.
pub(crate) fn urls_refusal(vars: &Vars<'_>) -> Result<String> {
    // The URLs of a member that another tool has set up say nothing about the inventory's.
    let refusal = owner_refusal(vars)?;
    if !refusal.is_empty() {
        return Ok(refusal);
    }
    if let Some(refusal) = log_refusal(vars)? {
        return Ok(refusal);
    }

    let seen = vars.seen()?;
    let settings = quorate_settings::readable_part(seen.file("etcd.conf").unwrap_or_default().as_bytes());
    let urls = |keys: [&str; 2]| -> Vec<String> {
        let lists = keys.iter().filter_map(|key| settings.get(*key));
        lists.flat_map(|list| list.split(',')).map(str::to_owned).collect()
    };
    let listens = urls(["listen-client-urls", "listen-peer-urls"]);
    let is_exempt =
        listens.is_empty() || !seen.is_live() || vars.flag("etcd_moving")? || vars.flag("etcd_foreign")?;
    if is_exempt || !vars.setup()?.has_data {
        return Ok(String::new());
    }
    let (me, own) = (vars.me()?, vars.read::<Listen>("etcd_listen_urls")?);
    let (mine, own) = (vec![me.endpoint, me.peer.clone()], [own.client, own.peer].concat());
    let published = urls(["advertise-client-urls", "initial-advertise-peer-urls"]);
    let scheme_and_port = |url: &String| {
        (
            quorate_planner::endpoint::has_tls(url),
            quorate_planner::endpoint::Endpoint::of_listener(url).map(|url| url.address().port),
        )
    };
    let has_ports =
        mine.iter().all(|url| listens.iter().any(|it| scheme_and_port(it) == scheme_and_port(url)));
    let has_all = |these: &[String], among: &[String]| these.iter().all(|url| among.contains(url));
    // etcd-move.yml has not finished: the member listens at the inventory's URLs and at others, which it publishes
    let is_open = !published.is_empty()
        && !has_all(&mine, &published)
        && has_all(&own, &listens)
        && !has_all(&listens, &own);
    // the inventory has another address; etcd-sync.yml updates it if the old one is gone
    let is_elsewhere = !published.is_empty()
        && !published.contains(&me.peer)
        && !vars.flag("etcd_readdress")?
        && vars.entry()?.is_none();
    if has_ports && !is_open && !is_elsewhere {
        return Ok(String::new());
    }
    Ok(format!(
        "etcd on {} runs with {}, but the inventory has {} (etcd_tls, etcd_address, etcd_port, etcd_peer_port). Nothing \
         was changed. To {}, run {MOVE}",
        vars.host()?,
        if published.is_empty() { listens } else { published }.join(", "),
        mine.join(", "),
        if is_open {
            "finish the move that was started"
        } else {
            "change the URLs of a running cluster without an outage"
        }
    ))
}

/// A member that Quorate did not set up gets new data and nothing else. So it has to start with this data as it is configured.
pub(crate) fn restore_refusal(vars: &Vars<'_>) -> Result<String> {
    if let Some(refusal) = vars.lacks(&["etcd_seen", "etcd_unit_is", "etcd_before"])? {
        return Ok(refusal);
    }

    let (process, unit, peer) =
        (vars.seen()?.process, vars.read::<Output>("etcd_unit_is")?.stdout, vars.me()?.peer);
    let other = if quorate_planner::endpoint::has_tls(&peer) {
        peer.replace("https:", "http:")
    } else {
        peer.replace("http:", "https:")
    };
    let (why, cure) = if unit.contains("missing") || !vars.is_unit()? && !process.exists {
        let name = crate::process::process_name(vars)?;
        (
            format!(
                "{name} does not exist, and Quorate does not create it for a member that it did not set up"
            ),
            "Put it back, or create it as on the other members, with its certificates",
        )
    } else if vars.read::<ClusterView>("etcd_before")?.member_at(&other).is_some() {
        (
            format!(
                "the other members connect to it at {other}, but the restored member list would have {peer}"
            ),
            "Restore a cluster with TLS on only one of its ports with `etcdutl snapshot restore` on each host",
        )
    } else {
        return Ok(String::new());
    };
    Ok(format!("{}: {why}. Nothing was changed. {cure}", vars.host()?))
}
