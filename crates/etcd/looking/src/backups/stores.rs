//! Saves the store of a member that does not answer as a snapshot, from the files on its host.
//!
//! **Invariant:** a file gets its name only if all of its pages can be read.
//!
//! Not here: entries that only the member's log has. A member that was stopped in order has none that were confirmed.

use super::hosts::{self, field};
use crate::context::cluster::EtcdContext;
use quorate_etcd::snapshot::SnapshotInfo;
use quorate_etcd::{ClusterId, MemberId};
use quorate_protocol::{Job, hex};
use quorate_store::Scratch;
use quorate_store::database::Database;
use quorate_store::file::{self, Facts, Format, Writer};
use quorate_value::{Value, dict};
use std::io::{Seek as _, Write as _};
use std::path::Path;

/// A store with keys, in a data directory of a host.
#[derive(Debug, Clone)]
pub struct Store {
    pub host: String,
    data: String,
    pub revision: i64,
    /// Zero if the log is in another directory.
    pub cluster: ClusterId,
    member: MemberId,
}

impl Store {
    /// The store in a data directory; `None` if there is none, or if no key was ever written to it.
    pub async fn find(context: &EtcdContext, host: &str, data: &str) -> Result<Option<Self>, String> {
        let job = Job {
            module: "etcd_log".to_owned(),
            args: dict! {"data" => data, "state" => "read"},
            ..Job::default()
        };
        let found = Box::pin(hosts::run(context, host, job, Vec::new())).await?;

        let revision = found.get("revision").and_then(Value::as_int).unwrap_or(0);
        let id = |name| u64::from_str_radix(field(&found, name), 16).unwrap_or(0);
        let (cluster, member) = (ClusterId::new(id("cluster")), MemberId::new(id("member")));
        Ok((revision > 1).then(|| Self {
            host: host.to_owned(),
            data: data.to_owned(),
            revision,
            cluster,
            member,
        }))
    }

    /// Writes it to `path`, in place of a snapshot that is there. `known` has what its files do not show, such as the release.
    pub async fn save(
        &self,
        context: &EtcdContext,
        path: &Path,
        format: &Format,
        known: Facts,
    ) -> Result<Facts, String> {
        let mut copy = Scratch::new().map_err(|error| error.to_string())?;
        hosts::download(context, &self.host, &format!("{}/member/snap/db", self.data), &mut copy).await?;

        let write = || {
            let database = Database::new(copy.into_file())?;
            let revision = database.check()?;

            let mut store = database.file();
            store.rewind()?;
            let hash = file::sha256(store, &|_| {})?;
            store.rewind()?;
            let mut writer = Writer::create(path, format, database.bytes)?;
            let bytes = std::io::copy(&mut store, &mut writer)? + hash.len() as u64;
            writer.write_all(&hash)?;

            let cluster = known.cluster.parse().unwrap_or(self.cluster);
            let (member, version, sha256) = (self.member, known.version, hex(&hash));
            writer.finish(&SnapshotInfo { cluster, member, version, revision, bytes, sha256 }, known.source)
        };
        tokio::task::block_in_place(write)
            .map_err(|error| format!("the store in {}:{}: {error}", self.host, self.data))
    }
}
