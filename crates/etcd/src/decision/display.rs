//! The messages of denials.

use std::fmt;

use super::{Advice, Denial, DenialReason, WantedOperation};
use crate::id::ClusterId;

fn ids(ids: &[ClusterId]) -> String {
    ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(" and ")
}

impl fmt::Display for DenialReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TwoClusters(all) => write!(f, "the hosts belong to different clusters: {}", ids(all)),
            Self::ListsDiffer => f.write_str(
                "the members return different member lists. If this does not end within seconds, find out which list is \
                 wrong: `etcdctl member list` shows the list of each member",
            ),
            Self::InDoubt(hosts) => {
                write!(f, "no answer from {}, which may have data that the cluster needs", hosts.join(", "))
            }
            Self::ForeignData(host, id) => write!(f, "the data on {host} belongs to another cluster: {id}"),
            Self::NoQuorum => f.write_str("the cluster has no quorum"),
            Self::OnlyDown(hosts) => {
                write!(
                    f,
                    "a majority of the members still has its data, so nothing is lost: {}",
                    hosts.join(", ")
                )
            }
            Self::Disaster => f.write_str("too few hosts for a quorum still have their data"),
            Self::NothingLeft => f.write_str("no host has any data"),
            Self::Pending(member) => {
                write!(f, "etcd allows one learner at a time, and {member} is already a learner")
            }
            Self::Broken(members) => write!(f, "members are not healthy: {}", members.join(", ")),
            Self::NotReady(host, why) => write!(f, "no member can run on {host}: {why}"),
            Self::Alarm => f.write_str("an alarm is raised in the cluster"),
            Self::Stays(members) => {
                write!(f, "members outside the inventory would remain: {}", members.join(", "))
            }
            Self::Exists(all) => write!(f, "the hosts already have data of a cluster: {}", ids(all)),
            Self::LastVoter => f.write_str("no voter would remain"),
            Self::WouldLoseQuorum => f.write_str("the remaining members would have no quorum"),
            Self::Outage => f.write_str("a cluster of one or two voters is unavailable during a restart"),
            Self::RemovedAhead(host) => {
                write!(f, "the newest data is on {host}, whose member was removed from the cluster")
            }
            Self::Confirm(host) => {
                write!(f, "the newest data is on {host}; a recovery discards the data of the other hosts")
            }
        }
    }
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::First(WantedOperation::Create { .. }) => f.write_str("create a new cluster"),
            Self::First(WantedOperation::BringUp { hosts }) => {
                write!(f, "start the members on {}", hosts.join(", "))
            }
            Self::First(WantedOperation::Replace { host }) => write!(f, "replace the member on {host}"),
            Self::First(WantedOperation::Remove { hosts }) => write!(f, "remove {} first", hosts.join(", ")),
            Self::First(WantedOperation::Restart { .. }) => {
                f.write_str("accept the outage: -e etcd_allow_outage=true")
            }
            Self::First(WantedOperation::Purge { hosts }) => {
                write!(f, "stop these members and move their data aside: {}", hosts.join(", "))
            }
            Self::First(WantedOperation::Recover { survivor: Some(host), .. }) => {
                write!(f, "confirm that the new cluster is created from the data on {host}")
            }
            Self::First(WantedOperation::Recover { .. }) => {
                f.write_str("create a new cluster from the data that is left")
            }
            Self::Repair(host) => {
                write!(f, "repair {host}: check its connection, disk, clock and certificate")
            }
            Self::Choose(_) => {
                f.write_str("find out which cluster the clients use, and move the data of the others aside")
            }
            Self::ClearAlarm => f.write_str("clear the alarm first"),
            Self::Restore => f.write_str("restore a snapshot"),
        }
    }
}

impl fmt::Display for Denial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.why)?;
        for (at, advice) in self.advice.iter().enumerate() {
            write!(f, "{}{advice}", if at == 0 { ". Next: " } else { "; or " })?;
        }
        Ok(())
    }
}

impl std::error::Error for Denial {}
