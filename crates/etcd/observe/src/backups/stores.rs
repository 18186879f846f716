//! Saves the data of a member that does not answer, from the files on its host: its store as a snapshot, or all files as an archive.
//!
//! **Invariant:** a snapshot gets its name only if all of its pages can be read. It lacks entries that only the member's log
//! has; a member that was stopped in order has none that were confirmed.

use super::hosts::{self, field};
use crate::context::cluster::EtcdContext;
use quorate_cluster::snapshot::SnapshotInfo;
use quorate_cluster::{ClusterId, MemberId};
use quorate_protocol::{Job, hex};
use quorate_store::Scratch;
use quorate_store::database::Database;
use quorate_store::file::{self, Facts, Format, Writer};
use quorate_value::{Dict, Value, dict};
use std::io::{Seek as _, Write as _};
use std::path::{Path, PathBuf};

/// A store with keys, in a data directory of a host.
#[derive(Debug, Clone)]
pub struct Store {
    pub host: String,
    pub data: String,
    pub revision: i64,
    /// The lowest and the highest revision that the member may reach with its log.
    pub logged: (i64, i64),
    /// Zero if the log is in another directory.
    pub cluster: ClusterId,
    member: MemberId,
}

impl Store {
    /// The store in a data directory; `None` if there is none, or if no key was ever written to it.
    pub async fn find(context: &EtcdContext, host: &str, data: &str) -> Result<Option<Self>, String> {
        Ok(Self::find_with_log(context, host, data).await?.filter(|store| store.revision > 1))
    }

    /// The same, also if only the log has keys.
    pub async fn find_with_log(
        context: &EtcdContext,
        host: &str,
        data: &str,
    ) -> Result<Option<Self>, String> {
        let found = Box::pin(hosts::run(context, host, Self::question(data), Vec::new())).await?;
        Ok(Self::of(host, data, &found))
    }

    /// The job that reads a data directory.
    pub fn question(data: &str) -> Job {
        job("etcd_log", dict! {"data" => data, "state" => "read"})
    }

    /// The store in the result of that job.
    pub fn of(host: &str, data: &str, found: &Dict) -> Option<Self> {
        let revision = found.get("revision").and_then(Value::as_int).unwrap_or(0);
        let logged = |nth: usize| found.get("logged")?.as_list()?.get(nth)?.as_int();
        let logged = (logged(0).unwrap_or(revision), logged(1).unwrap_or(revision));
        let id = |name| u64::from_str_radix(field(found, name), 16).unwrap_or(0);
        let (cluster, member) = (ClusterId::new(id("cluster")), MemberId::new(id("member")));
        let (host, data) = (host.to_owned(), data.to_owned());
        (revision.max(logged.1) > 1).then_some(Self { host, data, revision, logged, cluster, member })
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
            .map_err(|error| format!("the database in {}:{}: {error}", self.host, self.data))
    }
}

/// Saves the store and the log in a data directory as a compressed archive, whether they can be read or not.
pub async fn save_files(
    context: &EtcdContext,
    (host, data): (&str, &str),
    folder: &Path,
    format: &Format,
) -> Result<PathBuf, String> {
    let time = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%S%.3fZ");
    let name = format!("deleted-{}-{time}.tar.gz", host.replace('/', "_"));
    let path = folder.join(format!("{name}{}", format.suffix_of_encryption()));
    let archive = format!("/var/tmp/quorate-{name}");
    let run = |module, args| Box::pin(hosts::run(context, host, job(module, args), Vec::new()));
    let save = async {
        run(quorate_host::VOLUME, dict! {"action" => "pack", "data" => data, "archive" => &archive}).await?;
        let format = Format { compress: false, ..format.clone() };
        let mut writer = Writer::create(&path, &format, 0).map_err(|error| error.to_string())?;
        hosts::download(context, host, &archive, &mut writer).await?;
        writer.finish_other().map_err(|error| error.to_string())
    };
    let saved = Box::pin(save).await;
    saved
        .and(run("ansible.builtin.file", dict! {"path" => &archive, "state" => "absent"}).await)
        .map(|_| path)
}

fn job(module: &str, args: Dict) -> Job {
    Job { module: module.to_owned(), args, ..Job::default() }
}
