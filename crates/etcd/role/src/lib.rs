//! The computed variables of the etcd roles: `lookup('quorate.etcd', NAME)`.
//!
//! In: the [`Variables`] of a task: the inventory, and results of earlier tasks. Out: one value, such as the members'
//! URLs, the files to copy, or the reason for a refusal. So the role's tasks contain neither rules nor computations.
//!
//! **Invariants.** Pure: no clock, no I/O. A computation reads other variables of the role by their names, so that a role
//! which overrides one (`etcd_here`, `etcd_purges_host`) changes all that depends on it. Each such variable is in [`inputs`].
//!
//! Not here: what happens to a cluster ([`quorate_planner`]), and to a process (`crates/etcd/member/src/modules/etcd_service`).

mod certificates;
mod checks;
mod clients;
mod cluster;
mod configuration;
pub mod decisions;
mod host;
pub mod inputs;
mod kubernetes;
mod monitor;
mod process;
mod programs;
mod renewal;
mod reports;
mod tasks;
#[cfg(test)]
mod tests;
mod upkeep;
mod vars;

use quorate_value::Value;
use vars::Vars;
pub use vars::{Error, Variables};

/// Computes the value with this name.
pub fn compute(name: &str, variables: &dyn Variables) -> Result<Value, Error> {
    let vars = &Vars(variables);
    macro_rules! functions {
        ($($module:ident: $($function:ident)*;)*) => {
            match name {
                $($(stringify!($function) => serde_json::to_value($module::$function(vars)?)?,)*)*
                _ => return Err(format!("Quorate does not compute `{name}`").into()),
            }
        };
    }
    Ok(Value::from(functions! {
        certificates: names etcdctl certificate_files distrusts trust_refusal;
        checks: inventory_refusal inventory_warnings data_refusal owner_refusal urls_refusal restore_refusal;
        cluster: hosts here rest members patroni_members listen_urls learners expected clientless endpoints admins own_admins admin_files postgres postgres_of_others addresses entry;
        configuration: listed corruption_checks keeps_logins lacks_client_ca marks configuration_models conf;
        clients: client_updates api_change unnamed_clients;
        host: host_refusal room_refusal ca_refusal;
        kubernetes: api_servers api_revision kubelet_note;
        monitor: prometheus;
        renewal: renewal present_certificates renewed client_renew_days monitored_certificates expiry_metrics;
        upkeep: backup_note frees_space etcdctl_users defrag_bytes checked_certificates check_failure gone_kept;
        process: runtime process_name models likes join_flags mark paths ids ctl_image image_of_most tool_image fingerprint unchanged_test;
        programs: on_host machine rpms program_there program download install upgrade given release settings;
        tasks: purpose protection main check dir launch run purge saved;
    }))
}
