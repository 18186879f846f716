//! Clusters for tests, described by a line of words: `h1=leader h2=ok h3=down`.
//!
//! Each word is a host of the inventory and the result of probing it. The observation is assembled from these results
//! as in production.
//!
//! All members return the same member list, except those with a list of their own after a slash: `h1/h1,~h2,h3#9`. In
//! it, `~` marks a learner, and `#9` another ID than the host's member has.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::endpoint::Endpoint;
use crate::error::{Answer, EtcdError};
use crate::id::{ClusterId, MemberId};
use crate::observation::{EndpointProbe, EndpointResponses, ListedMember, Observation, StatusResponse};
use crate::observe::{ClusterSpec, SpecMember};
use crate::peer_http::PeerMembers;

pub(crate) const INDEX: u64 = 50_000;

struct Word<'a> {
    host: &'a str,
    id: MemberId,
    learner: bool,
    listed: bool,
    in_spec: bool,
    started: bool,
    /// The behaviour of the host's endpoint: `ok`, `leader`, `noread`, `down`, …
    does: &'a str,
    /// Number of entries by which its index differs from that of the others.
    offset: i64,
    /// Its member list, if it differs from that of the others.
    list: Option<&'a str>,
}

fn words(text: &str) -> Vec<Word<'_>> {
    text.split_whitespace()
        .enumerate()
        .map(|(at, word)| {
            let (word, list) = word.split_once('/').map_or((word, None), |(word, list)| (word, Some(list)));
            let (host, mut does) = word.split_once('=').unwrap_or((word, "ok"));
            let mut flag = |name: &str| match does.strip_prefix(name) {
                Some(rest) => {
                    does = rest.strip_prefix(':').unwrap_or(rest);
                    true
                }
                None => false,
            };
            let (foreign, out, learner) = (flag("foreign"), flag("out"), flag("learner"));
            let unstarted = flag("unstarted");
            let (does, offset) = does.split_at(does.find(['-', '+']).unwrap_or(does.len()));
            Word {
                host,
                id: MemberId::new(at as u64 + 1),
                learner,
                listed: !out,
                in_spec: !foreign,
                started: !unstarted,
                does: if unstarted {
                    "down"
                } else if does.is_empty() {
                    "ok"
                } else {
                    does
                },
                offset: if offset.is_empty() { 0 } else { offset.parse().expect("a number") },
                list,
            }
        })
        .collect()
}

pub(crate) fn peer(host: &str) -> Endpoint {
    format!("http://{host}:2380").parse().expect("hosts in tests must be names")
}

fn entry(host: &str, id: MemberId, started: bool, learner: bool) -> ListedMember {
    ListedMember {
        id,
        name: if started { host.to_owned() } else { String::new() },
        peer_urls: vec![peer(host).to_string()],
        client_urls: if started { vec![format!("http://{host}:2379")] } else { vec![] },
        learner,
    }
}

/// The member list that a member returns.
fn list(by: &Word<'_>, all: &[Word<'_>]) -> Vec<ListedMember> {
    let Some(own) = by.list else {
        let listed = all.iter().filter(|word| word.listed);
        return listed.map(|word| entry(word.host, word.id, word.started, word.learner)).collect();
    };
    let one = |text: &str| {
        let (text, learner) = text.strip_prefix('~').map_or((text, false), |rest| (rest, true));
        let (host, id) = text.split_once('#').map_or((text, None), |(host, id)| (host, id.parse().ok()));
        let known = all.iter().find(|word| word.host == host).map(|word| word.id);
        let id = id.map(MemberId::new).or(known).expect("a host of the line, or an ID");
        entry(host, id, true, learner)
    };
    own.split(',').map(one).collect()
}

fn probe(word: &Word<'_>, all: &[Word<'_>]) -> EndpointProbe {
    let address = peer(word.host).address().clone();
    let leader = all.iter().find(|word| word.does == "leader").map(|word| word.id);
    let leader = match word.does {
        "claimant" => Some(word.id),
        "isolated" => None,
        _ => leader,
    };
    let index = INDEX.saturating_add_signed(word.offset);
    let open = || EtcdError::Unknown { call: "Range", why: "no answer".into() };
    let mute = |error, peer| EndpointProbe { grpc: Err(error), peer };
    let answer = |read: Result<(), EtcdError>| {
        let mute = || EtcdError::Says { answer: Answer::NotSupportedForLearner };
        let status = StatusResponse {
            id: if word.does == "stranger" { MemberId::new(99) } else { word.id },
            cluster: ClusterId::new(if word.does == "other" { 0xb } else { 0xa }),
            leader,
            version: "3.5.16".into(),
            revision: 7,
            raft_index: index,
            raft_applied: index,
            raft_term: 3,
            db_size: 1 << 20,
            db_in_use: 1 << 19,
            db_quota: None,
            downgrade: None,
            took: std::time::Duration::ZERO,
            learner: word.learner,
            errors: match word.does {
                "corrupt" => vec![format!("memberID:{} alarm:CORRUPT ", word.id.raw())],
                "full" => vec![format!("memberID:{} alarm:NOSPACE ", word.id.raw())],
                _ => vec![],
            },
        };
        let seen =
            if word.learner && word.list.is_none() { Err(mute()) } else { Ok((word.id, list(word, all))) };
        let read = if word.learner { Err(mute()) } else { read };
        EndpointProbe {
            grpc: Ok(EndpointResponses { via: "controller".into(), status: Ok(status), list: seen, read }),
            peer: None,
        }
    };
    match word.does {
        "ok" | "leader" | "claimant" | "corrupt" | "full" | "stranger" | "other" => answer(Ok(())),
        "anonymous" => answer(Err(EtcdError::Says { answer: Answer::UserNameEmpty })),
        // as etcd 3.5.28 and later answer
        "secretive" => {
            let denial = || EtcdError::Says { answer: Answer::UserNameEmpty };
            let answers = EndpointResponses {
                via: "controller".into(),
                status: Err(denial()),
                list: Ok((word.id, list(word, all))),
                read: Err(denial()),
            };
            EndpointProbe { grpc: Ok(answers), peer: None }
        }
        "denied" => mute(EtcdError::Says { answer: Answer::AuthFailed }, None),
        "forbidden" => answer(Err(EtcdError::Says { answer: Answer::PermissionDenied })),
        "noread" | "isolated" => answer(Err(open())),
        // authentication is on, and the peer port rejects the controller's certificate
        "listless" => {
            let mut probe = answer(Ok(()));
            if let Ok(answers) = &mut probe.grpc {
                answers.list = Err(EtcdError::Says { answer: Answer::UserNameEmpty });
            }
            probe
        }
        "down" => mute(EtcdError::Refused { address }, None),
        "silent" => mute(EtcdError::Silent { address, after: Duration::from_secs(3) }, None),
        "joining" => {
            let members = PeerMembers { cluster: None, members: list(word, all) };
            mute(EtcdError::Silent { address, after: Duration::from_secs(3) }, Some(members))
        }
        "gone" => mute(EtcdError::Unreachable { address, why: "no answer within 2s".into() }, None),
        "badtls" => mute(EtcdError::Tls { address, why: "certificate expired".into() }, None),
        other => panic!("unknown word: {other}"),
    }
}

/// The observation of the cluster that the words describe.
pub(crate) fn see(text: &str) -> Observation {
    let words = words(text);
    let spec = ClusterSpec {
        name: "etcd".into(),
        members: words
            .iter()
            .filter(|word| word.in_spec)
            .map(|word| SpecMember {
                host: word.host.to_owned(),
                name: None,
                client: format!("http://{}:2379", word.host).parse().expect("hosts in tests must be names"),
                peer: peer(word.host),
            })
            .collect(),
    };
    let probes: Vec<EndpointProbe> =
        words.iter().filter(|word| word.in_spec).map(|word| probe(word, &words)).collect();
    let extra: BTreeMap<MemberId, EndpointProbe> =
        words.iter().filter(|word| !word.in_spec).map(|word| (word.id, probe(word, &words))).collect();
    crate::observation::assemble(&spec, &probes, &extra, Instant::now())
}
