//! Refuses to start a member whose data was deleted: it would vote again under its old ID, without knowing its earlier
//! votes and writes. Together with an outdated member, it could elect a leader that lacks acknowledged writes.
//!
//! In: a task that starts etcd. Out: nothing, or a [`RefusedStep`]. The host is queried first, and the cluster only if
//! the data is missing.
//!
//! Not here: members that Quorate's roles start, because their units refuse to start without data.

use super::cluster::{Cluster, GuardContext};
use super::reach::{ClusterConnections, HelperRoute};
use super::recognise::Subject;
use super::shell::DetectedAction;
use super::{Observation, RefusedStep};
use crate::run::actions::ActionCall;
use crate::run::actions::etcd::host;
use quorate_etcd::{MemberRole, TargetMember};
use quorate_value::Value;

/// Returns the reason why the member on this host must not start with its current data.
pub(super) async fn refusal(
    call: &ActionCall<'_>,
    context: &GuardContext,
    cluster: &Cluster,
    action: &DetectedAction,
    name: &str,
) -> Option<RefusedStep> {
    let Subject::Unit(unit) = &action.subject else { return None };
    if call.check || call.module.ends_with("etcd_service") || unit.contains(['*', '?', '[']) {
        return None;
    }
    // if the host does not answer, the start is not refused
    let facts = host::data_of(call, unit).await?;
    if facts.get("blank").and_then(Value::as_bool) != Some(true) {
        return None;
    }
    let through = HelperRoute::new(call.target.clone(), call.become_.cloned());
    let mut reach = ClusterConnections::new(context, cluster, Some(through));
    let id = served_member_id(&reach.observe().await, name)?;
    let data = facts.get("data").and_then(Value::as_str).unwrap_or("its data directory").to_owned();
    let message = format!(
        "starting etcd on {name}: {data} has no data, and member {id} of cluster \"{}\" would vote without knowing its earlier votes",
        cluster.name()
    );
    let book = cluster.policy.playbook.replacen("etcd.yml", "etcd-replace.yml", 1);
    let facts = vec![
        format!("replace the member:  quorate play {book} -l {name}"),
        format!(
            "or manually:  etcdctl member remove {id}, then etcdctl member add, then start etcd with \
             initial-cluster-state: existing"
        ),
    ];
    Some(RefusedStep::of("G0122", message, facts))
}

/// The ID of the host's member, if the member list shows that it has run before.
fn served_member_id(seen: &Observation, host: &str) -> Option<String> {
    let member = seen.find(&TargetMember::host(host)).filter(|member| member.role != MemberRole::Unlisted)?;
    (!member.client_urls.is_empty()).then(|| member.id.map(|id| id.to_string())).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::guard::question::tests::seen;

    #[test]
    fn only_members_that_have_run_are_refused() {
        let mut cluster = seen("av+ bv+ cv-");
        assert_eq!(served_member_id(&cluster, "c"), None, "announced, never started");
        cluster.members[2].client_urls = vec!["https://c:2379".into()];
        assert_eq!(served_member_id(&cluster, "c").as_deref(), Some("3"));
        let mut cluster = seen("au- bu- cu-");
        cluster.members[2].client_urls = vec!["https://c:2379".into()];
        assert_eq!(served_member_id(&cluster, "c"), None, "nobody lists it: a new cluster");
    }
}
