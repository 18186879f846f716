//! The `etcd_*` modules. They connect to etcd clusters over gRPC, from the controller or through helpers on the
//! members' hosts.
//!
//! In: arguments, as described by the tables in [`specs`]. Out: the state of the cluster, and what was changed. All of
//! them support check mode.
//!
//! Not here: the guard, which checks every task automatically (`etcd::guard`).

pub(crate) mod backup;
mod check;
pub mod cluster;
pub mod copy;
mod keys;
mod live;
mod maintain;
pub mod member;
pub(crate) mod patroni;
mod pod;
mod purge;
mod rbac;
mod release;
pub mod settings;
pub(crate) mod snapshot;

use futures::future::BoxFuture;
use quorate_cluster::Address;
use quorate_observe::EtcdCall;
use quorate_observe::context::arguments::{checked, endpoint, required};
use quorate_observe::context::cluster::{EtcdContext, Pki};
use quorate_run::task::TaskFailure;
use quorate_value::Dict;
use std::path::PathBuf;

/// The parameters of each module.
pub fn specs() -> impl Iterator<Item = &'static quorate_module::spec::Spec> {
    use quorate_observe::context::{request, spec};
    request::SPECS.iter().chain(spec::SPECS)
}

type Function =
    for<'a> fn(&'a EtcdCall<'a>, &'a super::supervisor::Etcd) -> BoxFuture<'a, Result<Dict, TaskFailure>>;

/// The function of each module in [`specs`].
pub(crate) const FUNCTIONS: &[(&str, Function)] = &[
    ("etcd_live", |call, _| Box::pin(live::live(call))),
    ("etcd_info", |call, _| Box::pin(cluster::info(call))),
    ("etcd_check", |call, _| Box::pin(check::check(call))),
    ("etcd_health", |call, _| Box::pin(cluster::health(call))),
    ("etcd_guard", |call, etcd| Box::pin(cluster::guard(call, &etcd.guard))),
    ("etcd_member", |call, etcd| Box::pin(member::member(call, &etcd.guard))),
    ("etcd_leader", |call, _| Box::pin(member::leader(call))),
    ("etcd_pod", |call, etcd| Box::pin(pod::pod(call, &etcd.guard))),
    ("etcd_snapshot", |call, _| Box::pin(backup::snapshot(call))),
    ("etcd_snapshot_copy", |call, _| Box::pin(copy::copy(call))),
    ("etcd_snapshot_sync", |call, _| Box::pin(backup::sync(call))),
    ("etcd_backup_timer", |call, _| {
        Box::pin(async move {
            checked(call)?;
            quorate_observe::backups::timer::apply(call).await
        })
    }),
    ("etcd_restore", |call, _| Box::pin(snapshot::restore(call))),
    ("etcd_defrag", |call, etcd| Box::pin(maintain::defrag(call, &etcd.guard))),
    ("etcd_compact", |call, _| Box::pin(maintain::compact(call))),
    ("etcd_alarm", |call, _| Box::pin(maintain::alarm(call))),
    ("etcd_user", |call, _| Box::pin(rbac::user(call))),
    ("etcd_role", |call, _| Box::pin(rbac::role(call))),
    ("etcd_auth", |call, _| Box::pin(rbac::auth(call))),
    ("etcd_patroni", |call, etcd| Box::pin(patroni::patroni(call, &etcd.guard))),
    ("etcd_client_plan", |call, _| Box::pin(quorate_observe::clients::plan(call))),
    ("etcd_key", |call, _| Box::pin(keys::key(call))),
    ("etcd_lock", |call, etcd| Box::pin(keys::lock(call, &etcd.guard))),
    ("etcd_release", |call, _| Box::pin(release::release(call))),
    ("etcd_settings", |call, _| Box::pin(settings::settings(call))),
    ("etcd_plan", |call, etcd| Box::pin(crate::plan::plan(call, &etcd.guard, &etcd.operations))),
];

/// The paths in the parameters `ca`, `cert` and `key`.
fn pki(call: &EtcdCall<'_>) -> Result<Pki, TaskFailure> {
    let path = |name: &str| -> Result<PathBuf, TaskFailure> {
        let text = required(call, name)?;
        Ok(match text.strip_prefix("~/") {
            Some(rest) => quorate_playbook::home().join(rest),
            None => PathBuf::from(text),
        })
    };
    Ok(Pki { ca: path("ca")?, cert: path("cert")?, key: path("key")? }.or_pigstys(call.scope))
}

fn context(call: &EtcdCall<'_>) -> EtcdContext {
    EtcdContext::of(call)
}

/// An address as messages show it.
fn shown(address: &Address) -> String {
    address.to_string()
}
