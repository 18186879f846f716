use super::*;
use crate::ClusterId;
use crate::fixture::see;
use crate::observation::assemble::alarm;
use std::time::Duration;

fn conditions(seen: &Observation) -> String {
    let word = |member: &SeenMember| {
        let condition = member.condition.to_string();
        let first = condition.split(" (").next().unwrap_or_default().to_owned();
        format!("{}:{first}", member.label())
    };
    seen.members.iter().map(word).collect::<Vec<_>>().join(" ")
}

#[rustfmt::skip] // read in columns
const CONDITIONS: &[(&str, &str)] = &[
    ("h1=leader h2 h3",                   "h1:healthy h2:healthy h3:healthy"),
    ("h1=leader h2 h3=down",              "h1:healthy h2:healthy h3:DOWN"),
    ("h1=leader h2 h3=silent",            "h1:healthy h2:healthy h3:SILENT"),
    ("h1=leader h2 h3=joining",           "h1:healthy h2:healthy h3:WAITING"),
    ("h1=leader h2 h3=gone",              "h1:healthy h2:healthy h3:UNREACHABLE"),
    ("h1=leader h2 h3=badtls",            "h1:healthy h2:healthy h3:UNKNOWN"),
    ("h1=leader h2 h3=stranger",          "h1:healthy h2:healthy h3:UNKNOWN"),
    ("h1=leader h2 h3=corrupt",           "h1:healthy h2:healthy h3:CORRUPT"),
    ("h1=leader h2 h3=unstarted",         "h1:healthy h2:healthy h3:NOT STARTED"),
    ("h1=leader h2=learner",              "h1:healthy h2:healthy"),
    ("h1=leader h2=learner:unstarted",    "h1:healthy h2:NOT STARTED"),
    ("h1=noread h2=down h3=down",         "h1:NOT SERVING h2:DOWN h3:DOWN"),
    ("h1=denied h2=denied h3=denied",     "h1:UNKNOWN h2:UNKNOWN h3:UNKNOWN"),
    // a denial comes only after the linearizable read has succeeded
    ("h1=leader h2=anonymous h3=secretive", "h1:healthy h2:healthy h3:healthy"),
    ("h1=leader h2=forbidden h3",         "h1:healthy h2:healthy h3:healthy"),
    ("h1=leader h2 h3=foreign",           "h1:healthy h2:healthy h3:healthy"),
];

#[test]
fn probes_result_in_conditions() {
    for (cluster, expected) in CONDITIONS {
        assert_eq!(conditions(&see(cluster)), *expected, "{cluster}");
    }
}

#[test]
fn members_to_start_for_a_quorum() {
    for (cluster, down) in [
        ("h1=leader h2 h3=down", ""),
        ("h1=noread h2=down h3=learner", "h2"),
        ("h1=down h2=noread h3=down", ""),
        ("h1=noread h2=down h3=down", "h2 h3"),
        ("h1=noread h2=gone h3=gone", ""),
        ("h1=down", ""),
    ] {
        assert_eq!(see(cluster).resting_majority(&TargetMember::host("h1")).join(" "), down, "{cluster}");
    }
}

#[rustfmt::skip] // read in columns
const VIEWS: &[(&str, ListAgreement)] = &[
    ("h1=leader h2 h3",              ListAgreement::Agreed { by: 3, of: 3 }),
    ("h1=leader h2 h3=down",         ListAgreement::Agreed { by: 2, of: 3 }),
    ("h1=noread h2=down h3=down",    ListAgreement::Partial { by: 1, of: 3 }),
    // a learner does not confirm the list, and does not count
    ("h1=leader h2=learner",         ListAgreement::Agreed { by: 1, of: 1 }),
    ("h1=joining h2=joining h3=down", ListAgreement::Partial { by: 0, of: 3 }),
    ("h1=down h2=down h3=gone",      ListAgreement::Missing),
    // a member that lags behind does not confirm the list
    ("h1=leader h2/h1,h2 h3",        ListAgreement::Agreed { by: 2, of: 3 }),
    ("h1=leader h2/h1,h2 h3=down",   ListAgreement::Partial { by: 1, of: 3 }),
    // a removed member still returns its last list, but is not a voter in that list
    ("h1=leader h2 h3=out",          ListAgreement::Agreed { by: 2, of: 2 }),
];

#[test]
fn member_lists_need_a_quorum() {
    for (cluster, expected) in VIEWS {
        assert_eq!(see(cluster).view, *expected, "{cluster}");
    }
}

#[test]
fn leader_and_lag_are_reported() {
    let seen = see("h1=ok h2=leader h3=ok-12");
    assert_eq!((seen.leader, seen.leader_known_by), (Some(MemberId::new(2)), 3));
    let lags: Vec<_> = seen.members.iter().map(|member| member.lag).collect();
    assert_eq!(lags, [Some(0), Some(0), Some(12)]);
    let lost = see("h1=noread h2=down h3=down");
    assert_eq!((lost.leader, lost.commits()), (None, false));
}

#[test]
fn two_cluster_ids_are_both_reported() {
    let seen = see("h1=leader h2 h3=other");
    assert_eq!(seen.cluster_ids, [ClusterId::new(0xa), ClusterId::new(0xb)]);
}

#[test]
fn alarms_are_read_from_status() {
    let seen = see("h1=leader h2=full h3");
    assert_eq!(seen.member_with_alarm(Alarm::NoSpace), Some(MemberId::new(2)));
    assert_eq!(seen.member_with_alarm(Alarm::Corrupt), None);
    assert_eq!(alarm("etcdserver: no leader"), None);
    assert_eq!(
        alarm("memberID:10501334649042878790 alarm:CORRUPT "),
        Some((MemberId::new(0x91bc_3c39_8fb3_c146), Alarm::Corrupt))
    );
}

#[test]
fn members_line_has_roles_and_conditions() {
    let seen = see("h1=leader h2 h3=down h4=learner h5=out:down");
    assert_eq!(
        seen.members_line(seen.taken),
        "h1 leader healthy · h2 voter healthy · h3 voter DOWN (connection refused) · h4 learner healthy · \
         h5 not a member DOWN (connection refused)"
    );
}

#[test]
fn how_long_a_member_has_been_silent_is_remembered() {
    let before = see("h1=leader h2 h3");
    let then = before.taken;
    let now = see("h1=leader h2 h3=down").with_earlier_answers(&before);
    let line = now.members_line(then + Duration::from_secs(41));
    assert!(line.ends_with("h3 voter DOWN (no answer for 41 s)"), "{line}");
}

#[test]
fn json_has_hex_ids_and_no_clock_of_this_process() {
    let json = serde_json::to_value(see("h1=leader h2=learner h3=down")).unwrap();
    assert_eq!(json["members"][0]["id"], "1");
    assert_eq!(json["members"][1]["role"], "learner");
    assert_eq!(json["members"][0]["condition"], "healthy");
    assert!(json.get("taken").is_none());
}

#[test]
fn names_that_members_give_themselves_are_one_line() {
    for (name, shown) in [
        ("etcd-1", "etcd-1"),
        ("straße 1", "straße 1"),
        ("m1\u{1b}[2J\n  run\u{202e}: x\u{9b}", "m1\u{fffd}[2J\u{fffd}  run\u{fffd}: x\u{fffd}"),
    ] {
        assert_eq!(one_line(name), shown);
    }
}
