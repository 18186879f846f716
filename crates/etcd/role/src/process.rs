//! How a member's process runs: the arguments of `etcd_service`, its files and its user.

use crate::checks::is_image;
use crate::decisions::decisions;
use crate::reports::Loop;
use crate::vars::{Result, Vars, text};
use quorate_planner::Runtime;
use quorate_planner::reports::{LiveView, Paths};
use quorate_value::quote::shell;
use serde_json::{Map, Value as Json, json};

/// The file in which each start records the [`fingerprint`] of its settings.
const STARTED: &str = "/run/etcd/started";
/// The role's unit, and the link that starts it when the host boots.
const UNIT: &str = "/etc/systemd/system/etcd.service";
const ENABLED: &str = "/etc/systemd/system/multi-user.target.wants/etcd.service";
/// The hash leaves out the member lists: they change with the inventory, and a member that has data never reads them.
const HASH: &str = "grep -Ev '^(initial-|#)' | sha256sum";

decisions! {
    /// What tasks have to know about the member's runtime.
    Traits {
        /// `etcd_runtime` is systemd.
        is_unit: bool,
        /// `etcd_runtime` is podman or docker.
        is_container: bool,
        /// `etcd_runtime` is a plain process.
        is_process: bool,
        /// etcd's programs are files of the host.
        has_programs: bool,
        /// A kubelet starts and stops it, when it notices that its manifest has changed.
        has_manifest: bool,
        /// Its host reports on its process, and starts and stops it.
        has_host: bool,
        /// The host that connects to the members. The controller may not be able to resolve the names of pods.
        asked_from: String,
        /// The command that prints the end of the member's log.
        log: String,
    }
}

pub(crate) fn runtime(vars: &Vars<'_>) -> Result<Traits> {
    let (runtime, host) = (vars.runtime()?, vars.host()?);
    let has_host = runtime.has_host();
    Ok(Traits {
        is_unit: runtime == Runtime::Systemd,
        is_container: runtime.is_container(),
        is_process: runtime == Runtime::Process,
        has_programs: runtime.has_programs(),
        has_manifest: runtime == Runtime::StaticPod,
        has_host,
        log: runtime.log_command(&host, &if has_host { process_name(vars)? } else { host.clone() }),
        asked_from: if has_host { "localhost".to_owned() } else { host },
    })
}

/// The name of the unit or container, the path of the manifest, or the prefix.
pub(crate) fn process_name(vars: &Vars<'_>) -> Result<String> {
    match vars.runtime()? {
        Runtime::Podman | Runtime::Docker => vars.text("etcd_container"),
        Runtime::StaticPod => vars.text("etcd_manifest"),
        Runtime::Process => vars.text("etcd_prefix"),
        Runtime::Systemd if vars.flag("etcd_keep")? => vars.text("etcd_unit"),
        Runtime::Systemd | Runtime::StatefulSet => Ok("etcd".to_owned()),
    }
}

/// The hosts whose containers or pods show how a new one should look.
pub(crate) fn models(vars: &Vars<'_>) -> Result<Vec<String>> {
    if vars.runtime()?.has_programs() || !vars.runtime()?.has_host() {
        return Ok(Vec::new());
    }
    vars.hosts_with(&vars.texts("etcd_rest")?, "etcd_is_off", |it| !it.is_truthy())
}

/// The processes of the [`models`], each with the words to replace for this host. A new member gets what most of them
/// have in common (`crates/etcd/member/src/modules/etcd_service/like.rs`). None if most of them are from this role.
pub(crate) fn likes(vars: &Vars<'_>) -> Result<Vec<Map<String, Json>>> {
    let mut all = vars.read::<Loop<LiveView>>("etcd_pattern")?.results;
    all.retain(|it| it.process.exists);
    let count = all.len();
    all.retain(|it| it.process.own == Some(false));
    if all.len() * 2 <= count {
        return Ok(Vec::new());
    }
    let (me, members) = (vars.me()?, vars.members()?);
    // as in the names of RKE's certificates
    let dashed = |address: &str| address.replace(['.', ':'], "-");
    let like = |LiveView { item, process, .. }: LiveView| {
        let model = members.get(&item).cloned().unwrap_or_default();
        let there = model.address.clone();
        let pairs = [
            (model.peer_address(), me.peer_address()),
            (there.clone(), me.address.clone()),
            (dashed(&there), dashed(&me.address)),
            (process.member, me.name.clone()),
        ];
        let swap = pairs.into_iter().filter(|(from, _)| !from.is_empty()).map(|(from, to)| (from, json!(to)));
        process.shape.into_iter().chain([("swap".to_owned(), Json::Object(swap.collect()))]).collect()
    };
    Ok(all.into_iter().map(like).collect())
}

/// The flags that a container or pod of others needs to join. It has no `etcd.conf`.
pub(crate) fn join_flags(vars: &Vars<'_>) -> Result<Json> {
    if !vars.flag("etcd_foreign")? || !vars.setup()?.joins || vars.entry()?.is_none() {
        return Ok(json!({}));
    }
    Ok(json!({"initial-cluster": vars.text("etcd_listed")?, "initial-cluster-state": "existing"}))
}

/// The command that prints the [`fingerprint`] at a start, unless the unit does that itself.
pub(crate) fn mark(vars: &Vars<'_>) -> Result<String> {
    if vars.is_unit()? { Ok(String::new()) } else { fingerprint(vars) }
}

pub(crate) fn paths(vars: &Vars<'_>) -> Result<Paths> {
    if vars.flag("etcd_foreign")? {
        return Ok(vars.seen()?.process.files);
    }
    let folder = vars.path("/etc/etcd")?;
    let own = |name: &str| vec![format!("{folder}/{name}")];
    Ok(Paths { ca: own("ca.crt"), cert: own("server.crt"), key: own("server.key") })
}

/// The user and the group of the member's files. In the role's own containers, etcd runs as root.
pub(crate) fn ids(vars: &Vars<'_>) -> Result<[String; 2]> {
    let is_found = vars.flag("etcd_adopted")? || vars.is_process()?;
    let found = if is_found { vars.seen()?.process.owner } else { String::new() };
    let own = if vars.is_unit()? { ("etcd", "etcd") } else { ("root", "root") };
    let (user, group) = found.split_once(':').unwrap_or(own);
    Ok([user.to_owned(), group.to_owned()])
}

/// The image with etcdctl for a member's host. Its name becomes a part of a shell script.
pub(crate) fn ctl_image(vars: &Vars<'_>) -> Result<String> {
    let own = vars.seen()?.process.shape.get("image").and_then(Json::as_str).map(str::to_owned);
    let given = Some(vars.text("etcd_image")?).filter(|image| !image.is_empty());
    Ok(given.or(own.filter(|image| is_image(image))).unwrap_or_default())
}

/// The image that most members have: no single host decides what runs on an admin host.
pub(crate) fn image_of_most(vars: &Vars<'_>) -> Result<String> {
    let here = vars.0.of_hosts(&vars.texts("etcd_here")?, "etcd_seen.process.shape.image")?;
    let others = vars.read::<Loop<LiveView>>("etcd_pattern")?.results;
    let others = others.iter().filter_map(|it| Some(it.process.shape.get("image")?.as_str()?.to_owned()));
    let all: Vec<String> = here.iter().filter(|it| !it.is_null()).map(text).chain(others).collect();
    let is_of_most =
        |image: &&String| is_image(image) && all.iter().filter(|it| it == image).count() * 2 > all.len();
    Ok(all.iter().find(is_of_most).cloned().unwrap_or_default())
}

/// The image that has etcdutl of the member's release; empty for a unit.
pub(crate) fn tool_image(vars: &Vars<'_>) -> Result<String> {
    let own = vars.seen()?.process.shape.get("image").and_then(Json::as_str).unwrap_or_default().to_owned();
    if vars.runtime()?.is_container() && !vars.flag("etcd_foreign")? {
        vars.text("etcd_image")
    } else {
        Ok(own)
    }
}

fn trusted_cas(vars: &Vars<'_>) -> Result<Vec<String>> {
    Ok(if vars.flag("etcd_tls")? { vars.read::<Paths>("etcd_paths")?.ca } else { Vec::new() })
}

/// The files that etcd reads only when it starts, as words for a shell.
fn read_at_start(vars: &Vars<'_>) -> Result<String> {
    let mut files = trusted_cas(vars)?;
    files.extend((!vars.flag("etcd_foreign")?).then_some(vars.path("/etc/etcd/etcd.conf")?));
    files.extend(vars.is_unit()?.then(|| "/etc/systemd/system/etcd.service".to_owned()));
    Ok(words(&files))
}

fn words(texts: &[String]) -> String {
    texts.iter().map(|text| shell(text)).collect::<Vec<_>>().join(" ")
}

/// The command that prints a hash of what etcd reads only when it starts. It is a line of the unit, so any other text
/// would restart all members.
pub(crate) fn fingerprint(vars: &Vars<'_>) -> Result<String> {
    Ok(format!("{{ {}cat {} /dev/null; }} | {HASH}", print_image(vars)?, read_at_start(vars)?))
}

/// The command that prints the image of a container which the role has created; empty for other members.
fn print_image(vars: &Vars<'_>) -> Result<String> {
    let has_image = vars.runtime()?.is_container() && !vars.flag("etcd_foreign")?;
    Ok(if has_image { format!("echo {}; ", shell(&vars.text("etcd_image")?)) } else { String::new() })
}

/// The command that prints `stale` if the member runs with older settings than those on its host, and `settled` if its
/// unit needs neither a start nor a reload.
pub(crate) fn unchanged_test(vars: &Vars<'_>) -> Result<String> {
    let is_unwritten = vars.is_check_mode()? || vars.flag("etcd_conf_waits")?;
    let now = if is_unwritten && !vars.flag("etcd_foreign")? {
        // the files as they would be written, in a plan or at the member's turn
        let file = |name| Ok(vars.text(name)?.trim_end_matches('\n').to_owned());
        let names = ["etcd_conf_text"].into_iter().chain(vars.is_unit()?.then_some("etcd_unit_text"));
        let files: Result<Vec<String>> = names.map(file).collect();
        format!(
            "{{ {}cat {} /dev/null; printf '%s\\n' {}; }} | {HASH}",
            print_image(vars)?,
            words(&trusted_cas(vars)?),
            words(&files?)
        )
    } else {
        fingerprint(vars)?
    };
    // a member that only the plan has started has no record, and would run with the files that it has
    if vars.seen()?.is_foreseen {
        let at_start = fingerprint(vars)?;
        return Ok(format!(
            "if [ \"$({now})\" = \"$({at_start})\" ]; then echo settled; else echo stale; fi"
        ));
    }
    // a process that Quorate did not start has no record: its start is compared with the files that it reads
    let unmarked = if vars.flag("etcd_foreign")? {
        let (files, started) = (read_at_start(vars)?, shell(&vars.seen()?.process.started));
        format!(
            " || {{ [ ! -e {STARTED} ] && [ -z \"$(find {files} /dev/null -maxdepth 0 -type f -newermt {started} 2>&1)\" ]; }}"
        )
    } else {
        String::new()
    };
    let settled = if vars.is_unit()? {
        format!("[ ! -e {ENABLED} ] || [ -n \"$(find {UNIT}* -newer {STARTED} 2>&1)\" ] || echo settled")
    } else {
        ":".to_owned()
    };
    let record = shell(&vars.path(STARTED)?);
    Ok(format!("if {now} | cmp -s - {record}{unmarked}; then {settled}; else echo stale; fi"))
}
