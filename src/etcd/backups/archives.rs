//! What is saved beside an encrypted snapshot: the project's keys, and the files of members that Quorate did not set up.

use super::{Backups, FOR_HOST, hosts, timer};
use crate::etcd::guard::cluster::flag;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::future::join_all;
use quorate_etcd::SpecMember;
use quorate_store::archive;
use quorate_store::catalogue::{Catalogue, Entry, Origin};
use quorate_store::file::{Format, Source};
use quorate_store::keys::Keys;
use quorate_value::{Value, dict};
use std::collections::BTreeMap;
use std::io;
use zeroize::Zeroizing;

impl Backups {
    /// What the facts of a new snapshot say about the project. If it is encrypted, the archives are saved, too; for one
    /// that fails, `warn` gets the reason.
    pub(crate) async fn source(&self, format: &Format, warn: impl Fn(String)) -> Source {
        if !format.encrypts() {
            return self.bare_source();
        }
        let all = self.catalogue(None);
        let last =
            all.originals().find(|entry| entry.is_usable() && entry.facts.source.archives().next().is_some());
        let last = last.map(|entry| entry.facts.source.clone()).unwrap_or_default();
        let save =
            |tar: &[u8], last: Option<&str>| archive::save(tar, &self.folder, &self.owner.name, format, last);
        Box::pin(self.archive(&last, save, warn)).await.0
    }

    /// The newest snapshot that was saved with the keys of this project.
    pub(crate) fn with_keys<'a>(&self, all: &'a Catalogue) -> Option<&'a Entry> {
        all.entries.iter().find(|entry| {
            let has_our_ca = self.owner.ca.is_none() || entry.facts.source.ca == self.owner.ca;
            entry.flaw.is_none()
                && entry.origin != Origin::Other
                && entry.facts.keys().is_some()
                && has_our_ca
        })
    }

    /// Writes those of its keys and passwords that the project lacks, and returns a report.
    pub(crate) async fn unpack_keys(&self) -> Result<String, String> {
        let (all, cluster) = (self.catalogue(None), &self.owner.name);
        let entry = self.with_keys(&all).ok_or_else(|| {
            format!("no backup of cluster {cluster} has the keys of this project; only encrypted backups include them")
        })?;
        let name = self.name(entry);
        let snapshot = match super::remote(&name) {
            Some((place, file)) => self.fetch(place, file).await?,
            None => name.clone().into(),
        };
        let archive = snapshot.with_file_name(entry.facts.keys().unwrap_or_default());
        let failed =
            |error: io::Error| format!("cannot unpack the keys that were saved with {name}: {error}");
        let keys =
            self.secrets(&archive).and_then(|secrets| Keys::open(&archive, &secrets)).map_err(failed)?;
        let written = keys
            .missing(&self.keys)
            .into_iter()
            .map(|(path, _)| format!("wrote {}\n", super::relative(&path)));
        let written: Vec<String> = written.collect();
        let unpacked = keys.unpack(&self.keys);
        for folder in self.keys.iter().map(|(_, folder)| folder).chain([&self.folder]) {
            quorate_inventory::keep_out_of_git(&super::project(&self.scope()), folder)
                .map_err(|error| format!("cannot make git ignore {}: {error}", folder.display()))?;
        }
        unpacked.map_err(failed)?;
        Ok(format!("{}the project has all keys and passwords that were saved with {name}", written.concat()))
    }

    fn bare_source(&self) -> Source {
        Source { peers: self.owner.peers.clone(), ca: self.owner.ca.clone(), ..Source::default() }
    }

    /// Passes each `.tar` to `save`, with the name that `last` has for it. That name stays if the files cannot be read.
    /// Also returns the hash of each host's files.
    pub(super) async fn archive(
        &self,
        last: &Source,
        save: impl Fn(&[u8], Option<&str>) -> io::Result<String>,
        warn: impl Fn(String),
    ) -> (Source, BTreeMap<String, String>) {
        let (mut source, mut hashes) = (self.bare_source(), BTreeMap::new());
        if self.keys.is_empty() {
            return (source, hashes);
        }
        let keys = Keys::collect(&self.keys)
            .and_then(|keys| keys.tar()?.map(|tar| save(&tar, last.keys.as_deref())).transpose());
        let keys = keys.inspect_err(|error| {
            warn(format!("the project's keys and passwords are not saved with this snapshot: {error}"));
        });
        source.keys = keys.ok().flatten().or(last.keys.clone());
        let mut imported: Vec<&SpecMember> = self.members.iter().collect();
        imported.retain(|member| {
            self.context.has_host(&member.host) && flag(&self.context.scope(&member.host), "etcd_keep")
        });
        let answers =
            join_all(imported.iter().map(|member| hosts::within(FOR_HOST, self.files_of(member)))).await;
        for (SpecMember { host, .. }, answer) in imported.into_iter().zip(answers) {
            let last = last.hosts.get(host);
            let saved = answer.and_then(|(tar, hash)| {
                hashes.insert(host.clone(), hash);
                save(&tar, last.map(String::as_str)).map_err(|error| error.to_string())
            });
            let saved = saved.inspect_err(|why| {
                warn(format!("the present unit, settings and certificates of {host} are not saved: {why}"));
            });
            source.hosts.extend(saved.ok().or(last.cloned()).map(|name| (host.clone(), name)));
        }
        (source, hashes)
    }

    /// The `.tar` of a member's files and of etcdctl's certificates, and the hash of the former.
    async fn files_of(&self, member: &SpecMember) -> Result<(Zeroizing<Vec<u8>>, String), String> {
        let variables = Box::pin(timer::credentials(&self.context, member)).await?.into_iter().flatten();
        let more: Value = variables
            .filter(|(name, _)| name.ends_with("CERT") || name.ends_with("KEY"))
            .map(|(_, path)| Value::from(path))
            .collect();
        let result =
            hosts::module(&self.context, &member.host, "etcd_files", dict! {"more" => more}, false).await?;
        let tar = STANDARD.decode(hosts::field(&result, "archive")).map_err(|error| error.to_string())?;
        Ok((tar.into(), hosts::field(&result, "hash").to_owned()))
    }
}
