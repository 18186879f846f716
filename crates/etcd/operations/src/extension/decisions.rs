//! Lookups of the etcd roles: `quorate.etcd_setup`, `quorate.etcd_arrival`, `quorate.etcd_departure` and
//! `quorate.etcd_recovery`.
//!
//! In: a mapping from the role. Out: a mapping for its tasks. The rules are in [`quorate_planner`]. Only copies of older
//! roles use the last three.

use quorate_planner::Doubt;
use quorate_planner::released::{ArrivalInput, DepartureInput, RecoveryInput};
use quorate_planner::setup::{Purpose, SetupInput, SetupRefusal};
use quorate_template::{LookupCall, Result};
use quorate_value::{Value, dict, from_json_str, str_of, to_json};
use quorate_vars::{TaskScope, job, lookup_failed as failed, specified};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::path::Path;

/// Converts the first term to the input of a decision.
fn input<T: DeserializeOwned>(call: &LookupCall) -> Result<T> {
    let given = call.terms.first().map(to_json).unwrap_or_default();
    serde_json::from_str(&given).map_err(|e| failed(call, e.to_string()))
}

/// Converts a decision to the result of a lookup.
fn output(call: &LookupCall, decision: &impl Serialize) -> Result<Vec<Value>> {
    let text = serde_json::to_string(decision).map_err(|e| failed(call, e.to_string()))?;
    Ok(vec![from_json_str(&text).map_err(|e| failed(call, e.to_string()))?])
}

/// Decides what `etcd.yml` does with the member on a host, or why it refuses.
pub(super) fn setup(scope: &TaskScope, call: &LookupCall) -> Result<Vec<Value>> {
    let mut input: SetupInput = input(call)?;
    if input.may_purge
        && let Some(protection) = quorate_looking::ownership::protection(scope)
    {
        (input.may_purge, input.protection) = (false, protection);
    }

    let setup = input.decide();
    let text = |refusal: &SetupRefusal| {
        refusal.cause(&input) + &refusal.cure(&input.host).map(|cure| cure.sentence("")).unwrap_or_default()
    };
    // for the check of the advice, when an assertion fails with one of these texts
    let typed = |refusal: &SetupRefusal| {
        Value::from(
            serde_json::json!({"text": text(refusal), "cause": refusal.cause(&input), "reason": refusal}),
        )
    };
    let of_job = check_job(scope, &input, setup.founds || setup.purge).err();
    let refusal = setup.refusal.as_ref().map(text).or_else(|| of_job.clone());
    let start_refusal = setup.start_refusal.as_ref().map(text).or(of_job);

    Ok(vec![Value::from(dict! {
        "purge" => setup.purge, "has_data" => setup.has_data, "joins" => setup.joins, "founds" => setup.founds,
        "is_new_cluster" => setup.is_new_cluster,
        "has_served" => setup.has_served, "last_copies" => setup.last_copies,
        "asks_neighbours" => setup.asks_neighbours, "refusal" => refusal.unwrap_or_default(),
        "start_refusal" => start_refusal.unwrap_or_default(),
        "refusals" => setup.refusal.iter().chain(&setup.start_refusal).map(typed).collect::<Value>(),
        "configuration_refusal" => setup.configuration_refusal.map(|it| it.to_string()).unwrap_or_default(),
    })])
}

/// Checks that a job creates no cluster from a slice of its inventory, and no CA whose key it cannot keep.
fn check_job(scope: &TaskScope, input: &SetupInput, creates: bool) -> std::result::Result<(), String> {
    if !creates || input.existing || input.purpose != Purpose::Build {
        return Ok(());
    }
    if job::may_lack_hosts(scope) {
        return Err(Doubt::MayLackHosts.to_string());
    }

    let read = |name| specified::read(scope, name).ok().flatten().filter(Value::is_truthy);
    match (read("etcd_tls"), read("pki_dir"), read("pki_ca_file")) {
        (Some(_), Some(folder), None) if !Path::new(&str_of(&folder)).join("ca.crt").exists() => {
            job::check_new_secret(&Path::new(&str_of(&folder)).join("ca.key"))
        }
        _ => Ok(()),
    }
}

/// Decides whether a host can become a member of a running cluster, or replace one.
pub(super) fn arrival(call: &LookupCall) -> Result<Vec<Value>> {
    output(call, &input::<ArrivalInput>(call)?.decide())
}

/// Decides whether members can be removed from a running cluster.
pub(super) fn departure(call: &LookupCall) -> Result<Vec<Value>> {
    output(call, &input::<DepartureInput>(call)?.decide())
}

/// Decides from which data `etcd-recover.yml` creates a new cluster, or why it refuses.
pub(super) fn recovery(call: &LookupCall) -> Result<Vec<Value>> {
    output(call, &input::<RecoveryInput>(call)?.decide())
}
