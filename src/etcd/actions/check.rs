//! `etcd_check`: judges what the tasks of `etcd-check.yml` have measured, and compares the data of small stores.
//!
//! Not here: the rules (`quorate_doctor::check`).

use super::cluster::differing_voters;
use super::session::EtcdSession;
use crate::etcd::advice;
use crate::etcd::facts::Patience;
use crate::etcd::guard::cluster::{GuardContext, inventories};
use crate::run::actions::ActionCall;
use crate::run::task::TaskFailure;
use quorate_doctor::check::{Known, Measured};
use quorate_etcd::TargetMember;
use quorate_value::{Dict, Value, dict, to_json};

pub(super) async fn check(call: &ActionCall<'_>) -> Result<Dict, TaskFailure> {
    let mut session = EtcdSession::open(call).await?;
    let measured: Measured =
        serde_json::from_str(&to_json(session.args.value("measured").unwrap_or(&Value::Null)))
            .map_err(|error| TaskFailure::action(format!("measured: {error}")))?;
    let limit = (session.args.int("compare").unwrap_or(0).max(0) as u64).saturating_mul(1 << 20);
    let context = GuardContext::of(call);
    let (facts, inventory, seen) =
        Box::pin(advice::known(&context, &session.cluster, &mut session.reach, Patience::REPORT)).await;
    let mut differing = Vec::new();
    if measured.largest_store().is_some_and(|size| size < limit) {
        let ids = differing_voters(&session.reach, &seen).await.unwrap_or_default();
        differing.extend(ids.into_iter().filter_map(|id| Some(seen.find(&TargetMember::Id(id))?.label())));
    }
    let report = measured.judge(&Known {
        facts,
        inventory,
        differing,
        options: inventories(&context),
        now: jiff::Timestamp::now().as_second(),
    });
    let mut findings = Dict::new();
    for (host, found) in report.findings {
        findings.insert(host.as_str(), found.into_iter().collect::<Value>());
    }
    Ok(
        dict! {"changed" => false, "findings" => findings, "lines" => report.lines.into_iter().collect::<Value>()},
    )
}
