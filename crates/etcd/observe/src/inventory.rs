//! The planner's [`Inventory`], from the variables of the role `etcd`.
//!
//! `quorate status` runs no role, so the role's defaults are repeated here; a test compares them.

use super::backups::Backups;
use crate::context::cluster::{Cluster, EtcdContext, expression, flag, text, value};
use quorate_planner::{DEFAULT_QUOTA, Evidence, Inventory, Limits, Runtime, WantedHost};
use quorate_value::{Dict, dict};
use quorate_vars::{TaskScope, job, specified};

const DATA: &str = "/data/etcd";
const MANIFEST: &str = "/etc/kubernetes/manifests/etcd.yaml";

/// The inventory of a cluster, with all its hosts in the run.
pub fn of(context: &EtcdContext, cluster: &Cluster) -> Inventory {
    let host = |member: &quorate_cluster::SpecMember| {
        let scope = context.scope(&member.host);
        let is_fixed = runtime(&scope).has_fixed_setup();
        let keeps_files = is_fixed || flag(&scope, "etcd_keep");
        WantedHost {
            name: member.host.clone(),
            member: member.name.clone().unwrap_or_default(),
            client: member.client.to_string(),
            peer: member.peer.to_string(),
            data: data(&scope),
            runtime: runtime(&scope),
            quota: match scope.lookup("etcd_quota") {
                _ if is_fixed => None,
                Some(_) => expression(&scope, "{{ etcd_quota | string | human_to_bytes }}")
                    .and_then(|it| it.parse().ok()),
                None => Some(DEFAULT_QUOTA),
            },
            learner: flag(&scope, "etcd_learner"),
            keeps_files,
            is_prepared_by_owner: super::pigsty::Checkout::of(&scope).is_some(),
            may_purge: !is_fixed && may_purge(&scope),
            takes_packages: runtime(&scope) == Runtime::Systemd
                && text(&scope, "etcd_source").is_none_or(|source| source == "package"),
            image: text(&scope, "etcd_image").unwrap_or_default(),
            outside_run: false,
        }
    };
    let first = cluster.spec.members.first().map(|member| context.scope(&member.host));
    Backups::of(context, cluster).inform(Inventory {
        cluster: cluster.name().to_owned(),
        hosts: cluster.spec.members.iter().map(host).collect(),
        allow_outage: cluster.policy.allow_outage,
        allow_degraded: cluster.policy.allow_degraded,
        limits: first.as_ref().map_or_default(limits),
        lacks_ca: !cluster.pki.ca.exists(),
        lacks_ca_key: !cluster.pki.ca.with_extension("key").exists()
            && first.as_ref().and_then(|scope| text(scope, "pki_ca_file")).is_none_or(|file| file.is_empty()),
        has_neighbours: super::clients::group(context, "etcd").len() > cluster.spec.members.len(),
        rewrites_addresses: first.as_ref().is_some_and(|scope| flag(scope, "etcd_new_addresses")),
        may_rename: first.as_ref().is_some_and(|scope| flag(scope, "etcd_sync_rename")),
        confirms_removals: first.as_ref().and_then(|scope| text(scope, "etcd_sync_destroy")).as_deref()
            == Some("0"),
        evidence: Evidence {
            skipped: skipped(context),
            may_lack_hosts: first.as_ref().is_some_and(job::may_lack_hosts),
            keeps_absent_members: first.as_ref().is_some_and(job::has_generated_inventory)
                && !context.run.shared.extra.contains_key("etcd_sync_destroy"),
            ..Evidence::default()
        },
        allow_shrink: first.is_some_and(|scope| unless_off(&scope, "etcd_allow_shrink")),
        override_guard: cluster.policy.override_quorum,
        ..Inventory::default()
    })
}

/// Whether the user has ordered that data on the host is purged, and no variable protects it. One that cannot be read does.
fn may_purge(scope: &TaskScope) -> bool {
    let is = |name: &str, wanted: bool| {
        specified::read(scope, name)
            .is_ok_and(|value| value.and_then(|it| it.as_bool()).unwrap_or(false) == wanted)
    };
    is("etcd_clean", true) && is("etcd_safeguard", false) && is("etcd_keep", false)
}

/// The first part of the inventory that was skipped or overridden, after its position.
pub fn skipped(context: &EtcdContext) -> Option<String> {
    let part = context.run.shared.inventory().skipped().into_iter().next()?;
    let place = quorate_playbook::diag::short_place(part.span);
    Some(format!("{}: {}", place.trim_end_matches(":0:0"), part.what))
}

pub(crate) fn limits(scope: &TaskScope) -> Limits {
    fn number<T: std::str::FromStr>(scope: &TaskScope, name: &str, default: T) -> T {
        value(scope, name)
            .and_then(|value| quorate_value::str_of(&value).trim().parse().ok())
            .unwrap_or(default)
    }
    let usual = Limits::default();
    Limits {
        days: number(scope, "etcd_check_days", usual.days),
        space: number(scope, "etcd_check_space", usual.space),
        free: number(scope, "etcd_check_free", usual.free),
        skew: number(scope, "etcd_check_skew", usual.skew),
    }
}

/// A boolean whose default is true.
pub fn unless_off(scope: &TaskScope, name: &str) -> bool {
    value(scope, name).and_then(|value| value.to_bool_loose()).unwrap_or(true)
}

pub fn data(scope: &TaskScope) -> String {
    text(scope, "etcd_data").unwrap_or_else(|| DATA.to_owned())
}

pub fn runtime(scope: &TaskScope) -> Runtime {
    text(scope, "etcd_runtime").and_then(|name| Runtime::named(&name)).unwrap_or_default()
}

/// The same by the name of a host. The members that a task lists need not be in the inventory.
pub fn runtime_of(context: &EtcdContext, host: &str) -> Runtime {
    if context.has_host(host) { runtime(&context.scope(host)) } else { Runtime::default() }
}

/// Whether the members of a cluster have hosts to log in to.
pub fn has_hosts(context: &EtcdContext, spec: &quorate_cluster::ClusterSpec) -> bool {
    spec.members.first().is_none_or(|member| runtime_of(context, &member.host).has_host())
}

/// Where a path of the role is on this host.
pub fn path(scope: &TaskScope, of_role: &str) -> String {
    let prefix = (runtime(scope) == Runtime::Process).then(|| text(scope, "etcd_prefix")).flatten();
    prefix.unwrap_or_default() + of_role
}

/// The arguments by which modules find the member of a host.
pub fn process_arguments(scope: &TaskScope) -> Dict {
    let quorate_host::question::Member { runtime, name, data } = member(scope);
    dict! {"unit" => &name, "data" => data, "process" => dict! {"runtime" => runtime.name(), "name" => &name}}
}

/// The same for the examiner.
pub fn member(scope: &TaskScope) -> quorate_host::question::Member {
    let runtime = runtime(scope);
    let name = match runtime {
        Runtime::Systemd if flag(scope, "etcd_keep") => text(scope, "etcd_unit"),
        Runtime::Systemd | Runtime::StatefulSet => None,
        Runtime::Podman | Runtime::Docker => text(scope, "etcd_container"),
        Runtime::Process => text(scope, "etcd_prefix"),
        Runtime::StaticPod => Some(text(scope, "etcd_manifest").unwrap_or_else(|| MANIFEST.to_owned())),
    };
    let name = name.unwrap_or_else(|| "etcd".to_owned());
    quorate_host::question::Member { runtime, name, data: data(scope) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_those_of_the_roles() {
        let text = include_str!("../../../../roles/etcd/defaults/main.yml");
        let defaults = quorate_yaml::parse(text, quorate_value::FileId::default()).unwrap().root.to_value();
        let names = ["etcd_data", "etcd_quota", "etcd_manifest", "etcd_unit", "etcd_container"];
        let values = names.map(|name| quorate_value::str_of(defaults.get(name).unwrap()));
        assert_eq!(values, [DATA, &DEFAULT_QUOTA.to_string(), MANIFEST, "etcd", "etcd"]);
    }
}
