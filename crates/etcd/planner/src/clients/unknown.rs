//! The clients of which too little is known to check or to change them.
//!
//! **Invariant:** a client that was not seen, or not understood, has a record here. It never counts as absent.

use super::{Astray, Clients, Fault, Unlisted};

/// Who writes the files of a client, by the place of its host in the inventory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Owner {
    /// `pgsql.yml`: the group `pgsql`.
    Quorate,
    /// The user, who lets Quorate change the settings for etcd: the group `etcd_clients`.
    Imported,
    /// Another project, such as Pigsty: the host has `pg_cluster` and `pg_seq` in any other group.
    Project,
    /// The inventory does not have the host as a client.
    #[default]
    Unlisted,
}

/// A client in an unknown state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unknown {
    /// Its host in the inventory, or the address in its key.
    pub host: String,
    /// Who writes its files.
    pub owner: Owner,
    /// What was seen of it.
    pub seen: Seen,
}

/// What was seen of an [`Unknown`] client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Seen {
    /// Its host does not answer, and the inventory does not say what runs there.
    Nothing,
    /// The examination of its host has failed for this reason.
    Failure(String),
    /// Only the key of this name in etcd.
    Key(String),
    /// Settings that do not show whether it depends on the cluster.
    Settings {
        /// `Patroni` or `vip-manager`.
        program: &'static str,
        /// What is unclear.
        why: String,
        /// The endpoints of etcd that it names, as `host:port`.
        endpoints: Vec<String>,
    },
    /// It runs, and has no way to the cluster.
    Astray(Astray),
    /// A Patroni that does not work, with these endpoints, of which none is a member's.
    Stuck(Vec<String>),
}

impl Unknown {
    /// The prefix of its cluster's keys, and its name there, if it has a key.
    fn place(&self) -> Option<(&str, &str)> {
        let Seen::Key(key) = &self.seen else { return None };
        let (folder, name) = key.rsplit_once("/members/")?;
        Some((key.get(..=folder.len())?, name))
    }

    /// The prefix of its cluster's keys, if it has a key.
    pub fn prefix(&self) -> Option<&str> {
        self.place().map(|(prefix, _)| prefix)
    }

    /// Its name, if it has a key.
    pub fn name(&self) -> Option<&str> {
        self.place().map(|(_, name)| name)
    }

    /// How it is reported.
    pub fn fault(&self) -> Fault {
        let host = self.host.clone();
        match self.seen.clone() {
            Seen::Nothing => Fault::Silent(host),
            Seen::Failure(why) => Fault::Uninspected { host, why },
            Seen::Key(key) => Fault::Unlisted(Unlisted { key, address: host }),
            Seen::Settings { program, why, .. } => {
                Fault::NotUnderstood { program: program.into(), host, why }
            }
            Seen::Astray(astray) => Fault::Astray(astray),
            Seen::Stuck(endpoints) => Fault::Stray { host, endpoints: endpoints.join(", ") },
        }
    }
}

impl From<Unlisted> for Unknown {
    fn from(Unlisted { key, address }: Unlisted) -> Self {
        Self { host: address, owner: Owner::Unlisted, seen: Seen::Key(key) }
    }
}

impl Clients {
    /// The Patronis of which only a key is known.
    pub fn registered(&self) -> impl Iterator<Item = &Unknown> {
        self.unknown.iter().filter(|it| matches!(it.seen, Seen::Key(_)))
    }
}
