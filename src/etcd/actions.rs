//! The `etcd_*` modules. They connect to etcd clusters over gRPC, from the controller or through helpers on the
//! members' hosts.
//!
//! In: arguments, as described by the tables in [`SPECS`]. Out: the state of the cluster, and what was changed. All of
//! them support check mode.
//!
//! Not here: the guard, which checks every task automatically (`etcd::guard`).

pub(crate) mod backup;
mod check;
pub(crate) mod cluster;
pub(crate) mod copy;
mod keys;
mod live;
mod logins;
mod maintain;
pub(crate) mod member;
pub(crate) mod patroni;
mod pod;
mod rbac;
pub(crate) mod release;
pub(crate) mod settings;
pub(crate) mod snapshot;

use crate::etcd::context::arguments::{checked, endpoint, required};
use crate::etcd::context::cluster::{GuardContext, Pki};
use crate::run::actions::{ActionCall, ActionResult, Function};
use crate::run::task::TaskFailure;
use futures::future::BoxFuture;
use quorate_etcd::Address;
use quorate_value::Dict;
use std::path::PathBuf;

pub use crate::etcd::context::spec::SPECS;

/// The function of each module in [`SPECS`].
pub(crate) const FUNCTIONS: &[(&str, Function)] = &[
    ("etcd_live", |call| boxed(live::live(call))),
    ("etcd_info", |call| boxed(cluster::info(call))),
    ("etcd_check", |call| boxed(check::check(call))),
    ("etcd_health", |call| boxed(cluster::health(call))),
    ("etcd_guard", |call| boxed(cluster::guard(call))),
    ("etcd_member", |call| boxed(member::member(call))),
    ("etcd_leader", |call| boxed(member::leader(call))),
    ("etcd_pod", |call| boxed(pod::pod(call))),
    ("etcd_snapshot", |call| boxed(backup::snapshot(call))),
    ("etcd_snapshot_copy", |call| boxed(copy::copy(call))),
    ("etcd_snapshot_sync", |call| boxed(backup::sync(call))),
    ("etcd_backup_timer", |call| {
        boxed(async move {
            checked(call)?;
            crate::etcd::looking::backups::timer::apply(call).await
        })
    }),
    ("etcd_restore", |call| boxed(snapshot::restore(call))),
    ("etcd_defrag", |call| boxed(maintain::defrag(call))),
    ("etcd_compact", |call| boxed(maintain::compact(call))),
    ("etcd_alarm", |call| boxed(maintain::alarm(call))),
    ("etcd_user", |call| boxed(rbac::user(call))),
    ("etcd_role", |call| boxed(rbac::role(call))),
    ("etcd_auth", |call| boxed(rbac::auth(call))),
    ("etcd_patroni", |call| boxed(patroni::patroni(call))),
    ("etcd_client_plan", |call| {
        boxed(async move { crate::etcd::looking::clients::plan(call, checked(call)?).await })
    }),
    ("etcd_key", |call| boxed(keys::key(call))),
    ("etcd_lock", |call| boxed(keys::lock(call))),
    ("etcd_release", |call| boxed(release::release(call))),
    ("etcd_settings", |call| boxed(settings::settings(call))),
    ("etcd_plan", |call| boxed(crate::etcd::operations::plan(call))),
];

/// Converts the result of a module to that of an action without effects.
fn boxed<'a>(
    work: impl Future<Output = Result<Dict, TaskFailure>> + Send + 'a,
) -> BoxFuture<'a, ActionResult> {
    Box::pin(async { work.await.map(|result| (result, Vec::new())) })
}

/// The paths in the parameters `ca`, `cert` and `key`.
fn pki(call: &ActionCall<'_>) -> Result<Pki, TaskFailure> {
    let path = |name: &str| -> Result<PathBuf, TaskFailure> {
        let text = required(call, name)?;
        Ok(match text.strip_prefix("~/") {
            Some(rest) => crate::home().join(rest),
            None => PathBuf::from(text),
        })
    };
    Ok(Pki { ca: path("ca")?, cert: path("cert")?, key: path("key")? })
}

fn context(call: &ActionCall<'_>) -> GuardContext {
    GuardContext::of(call)
}

/// An address as messages show it.
fn shown(address: &Address) -> String {
    address.to_string()
}
