use super::*;
use crate::endpoint::Endpoint;
use crate::fixture::{peer, see};
use crate::observe::SpecMember;

/// The plan for a cluster in the fixture's notation, and an inventory with verdicts: `h1=live h2=absent`.
fn plan_for(cluster: &str, inventory: &str, allow: usize) -> String {
    let mut desired = DesiredState { allow_destroy: allow, ..DesiredState::default() };
    let mut members = Vec::new();
    for word in inventory.split_whitespace() {
        let (host, verdict) = word.split_once('=').expect("host=verdict");
        let (verdict, learner) = verdict.strip_suffix("/learner").map_or((verdict, false), |v| (v, true));
        if learner {
            desired.learners.push(host.to_owned());
        }
        let verdict = match verdict {
            "live" => Liveness::Live,
            "dormant" => Liveness::Dormant,
            "remnant" => Liveness::Remnant,
            "absent" => Liveness::Absent,
            _ => Liveness::Unknown,
        };
        desired.verdicts.insert(host.to_owned(), verdict);
        let client: Endpoint = format!("http://{host}:2379").parse().unwrap();
        members.push(SpecMember { host: host.to_owned(), name: None, client, peer: peer(host) });
    }
    let spec = ClusterSpec { name: "etcd".into(), members };
    let plan = plan(&spec, &see(cluster), &desired);
    let steps: Vec<String> =
        plan.todo.iter().map(|todo| format!("{:?} {}", todo.change, todo.name)).collect();
    match plan.problem {
        Some(problem) => format!("NO: {problem}"),
        None => steps.join(", "),
    }
}

#[test]
#[rustfmt::skip] // read in columns
fn differences() {
    let cases = [
        // nothing to do
        ("h1=leader h2=ok h3=ok",                        "h1=live h2=live h3=live",              ""),
        ("h1=leader h2=ok h3=learner",                   "h1=live h2=live h3=live/learner",      ""),
        // no member runs
        ("h1=out:down h2=out:down h3=out:down",          "h1=absent h2=absent h3=absent",        "Create h1, Create h2, Create h3"),
        ("h1=out:down h2=out:down h3=out:down",          "h1=dormant h2=dormant h3=dormant",     "Start h1, Start h2, Start h3"),
        ("h1=out:down h2=out:down h3=out:down",          "h1=dormant h2=dormant h3=absent",      "Start h1, Start h2"),
        // additions and removals
        ("h1=leader h2=ok h3=ok",                        "h1=live h2=live h3=live h4=absent",    "Add h4"),
        ("h1=leader h2=ok h3=foreign",                   "h1=live h2=live",                      "Remove h3"),
        ("h1=leader h2=ok h3=foreign:down",              "h1=live h2=live",                      "RemoveDead h3"),
        ("h1=leader h2=ok h3=foreign",                   "h1=live h2=live h4=absent",            "Add h4, Remove h3"),
        ("h1=leader h2=ok h3=foreign:down",              "h1=live h2=live h4=absent",            "RemoveDead h3, Add h4"),
        // interrupted changes
        ("h1=leader h2=ok h3=unstarted",                 "h1=live h2=live h3=absent",            "Add h3"),
        ("h1=leader h2=ok h3=learnerunstarted",          "h1=live h2=live h3=remnant",           "Add h3"),
        ("h1=leader h2=ok h3=learner",                   "h1=live h2=live h3=live",              "Add h3"),
        // members that are down
        ("h1=leader h2=ok h3=down",                      "h1=live h2=live h3=dormant",           "Start h3"),
        ("h1=leader h2=ok h3=down",                      "h1=live h2=live h3=absent",            "Replace h3"),
        ("h1=leader h2=ok h3=gone",                      "h1=live h2=live h3=unknown",           ""),
        ("h1=leader h2=ok h3=down",                      "h1=live h2=live h3=absent h4=absent",  "Replace h3, Add h4"),
    ];
    for (cluster, inventory, expected) in cases {
        assert_eq!(plan_for(cluster, inventory, 1), expected, "{cluster} against {inventory}");
    }
}

#[test]
fn risky_plans_need_confirmation() {
    let two = ("h1=leader h2=ok h3=foreign h4=foreign h5=ok", "h1=live h2=live h5=live");
    assert!(plan_for(two.0, two.1, 1).starts_with("NO: this run would remove 2 members"));
    assert_eq!(plan_for(two.0, two.1, 2), "Remove h3, Remove h4");
}

#[test]
fn forbidden_plans_are_refused() {
    let no = |cluster, inventory| {
        let answer = plan_for(cluster, inventory, 9);
        assert!(answer.starts_with("NO: "), "{cluster} against {inventory}: {answer}");
    };
    no("h1=leader h2=ok h3=ok", "h1=live h2=live h3=live h4=unknown");
    no("h1=leader h2=ok h3=ok h4=out:other", "h1=live h2=live h3=live h4=live");
    no("h1=noread h2=down h3=down", "h1=live h2=absent h3=absent");
    no("h1=out:down h2=out:gone h3=out:gone", "h1=dormant h2=unknown h3=unknown");
}

#[test]
fn no_empty_cluster_hides_the_loss_of_one_that_has_a_snapshot() {
    let members = ["h1", "h2"].map(|host| SpecMember {
        host: host.to_owned(),
        name: None,
        client: format!("http://{host}:2379").parse().unwrap(),
        peer: peer(host),
    });
    let spec = ClusterSpec { name: "etcd".into(), members: members.into() };
    let verdicts = ["h1", "h2"].map(|host| (host.to_owned(), Liveness::Absent));
    let mut desired = DesiredState { verdicts: verdicts.into(), ..DesiredState::default() };
    let seen = see("h1=out:down h2=out:down");
    assert_eq!(plan(&spec, &seen, &desired).todo.len(), 2);
    desired.snapshot = Some("files/backup/etcd/etcd-20260101T000000Z.db".into());
    let refused = plan(&spec, &seen, &desired);
    assert!(refused.todo.is_empty());
    assert!(refused.problem.is_some_and(|why| why.contains("etcd-20260101T000000Z.db")));
}

#[test]
fn members_that_run_are_not_lost() {
    let says = |cluster, words: &str| {
        let answer = plan_for(cluster, "h1=live h2=live h3=live", 9);
        assert!(answer.starts_with("NO: ") && answer.contains(words), "{cluster}: {answer}");
    };
    says("h1=badtls h2=badtls h3=badtls", "the certificates are wrong, not the data");
    says("h1=noread h2=noread h3=noread", "etcd-move.yml changes the addresses");
}

#[test]
fn a_snapshot_restored_on_one_host_is_named() {
    let mut seen = see("h1=leader h2=ok h3=ok");
    seen.cluster_ids = vec![ClusterId::new(1), ClusterId::new(2)];
    let data_of = [("h1", 1), ("h2", 1), ("h3", 2)].map(|(host, id)| (host.to_owned(), ClusterId::new(id)));
    let problem =
        several_clusters(&seen, &DesiredState { data_of: data_of.into(), ..DesiredState::default() });
    assert!(problem.starts_with("h3 runs a separate cluster"), "{problem}");
    let problem = several_clusters(&seen, &DesiredState::default());
    assert!(problem.starts_with("the members belong to different clusters"), "{problem}");
}
