//! What a restore needs besides the data of its snapshot: whose that is, and the keys that its clients trust.
//!
//! In: the snapshot's facts, the project's files, and the members' answers. Out: the planner's [`Circumstances`], and the
//! keys to unpack once the user has confirmed the restore.

use super::backups::{self, Backups, relative};
use super::clients::certificates::project;
use super::inventory::unless_off;
use crate::run::actions::etcd::backup::Sender;
use crate::run::actions::etcd::session::EtcdSession;
use crate::run::guard::cluster::{GuardContext, flag, inventories};
use crate::run::task::TaskFailure;
use quorate_etcd::Observation;
use quorate_planner::clients::secrets::VAULT;
use quorate_planner::{Circumstances, ProjectKeys};
use quorate_store::catalogue::Origin;
use quorate_store::file::{self, Facts};
use quorate_store::keys::Keys;
use quorate_value::{Value, str_of};
use std::path::{Path, PathBuf};

/// Keys that were saved with a snapshot, and the folders of the project that lack some of them.
pub(super) struct SavedKeys(Keys, Vec<(&'static str, PathBuf)>);

impl SavedKeys {
    pub(super) fn unpack(&self) -> Result<(), TaskFailure> {
        let failed = |error| {
            TaskFailure::action(format!("cannot unpack the project's keys: {error}. No host was changed"))
        };
        self.0.unpack(&self.1).map_err(failed)
    }
}

pub(super) async fn circumstances(
    session: &EtcdSession<'_>,
    seen: &Observation,
) -> (Circumstances, Option<SavedKeys>) {
    let context = GuardContext::of(session.call);
    let backups = Backups::of(&context, &session.cluster);
    let field = |name| session.args.value("snapshot").and_then(|it| it.get(name));
    let path = PathBuf::from(field("src").map(str_of).unwrap_or_default());
    let mut facts = file::facts(&path).unwrap_or_default();
    if facts.source.peers.is_empty() {
        let urls = field("peers").and_then(Value::as_list).unwrap_or_default();
        facts.source.peers =
            urls.iter().filter_map(|url| backups::address(&str_of(url).parse().ok()?)).collect();
    }
    let (keys, saved) = keys(session, &backups, &path, &facts);
    let v2_keys = match Sender::all(&session.reach, seen, None).await {
        Ok(members) => members[0].v2_keys().await,
        Err(_) => None,
    };
    let is_foreign = backups.catalogue(Some(seen)).origin(&facts, false) != Origin::Own;
    let found = Circumstances {
        foreign: if is_foreign { facts.source.peers } else { Vec::new() },
        keys,
        v2_keys: v2_keys.unwrap_or(facts.source.v2_keys),
        options: inventories(&context),
    };
    (found, saved)
}

fn keys(
    session: &EtcdSession<'_>,
    backups: &Backups,
    snapshot: &Path,
    facts: &Facts,
) -> (ProjectKeys, Option<SavedKeys>) {
    let scope = GuardContext::of(session.call).scope(session.call.host);
    let (ours, theirs) = (&backups.owner.ca, &facts.source.ca);
    if ours.is_some() && theirs.is_some() && ours != theirs {
        return (ProjectKeys::OtherCa, None);
    }
    let makes_ca = ours.is_none()
        && unless_off(&scope, "etcd_tls")
        && !flag(&scope, "etcd_keep")
        && backups::path(&scope, "pki_ca_file").is_none();
    if makes_ca && flag(&scope, "etcd_restore_new_ca") {
        return (ProjectKeys::NewCa, None);
    }
    let open = |archive: &Path| {
        let mut secrets = session.call.run.shared.vault.clone();
        if let Some(file) = backups::path(&scope, "etcd_backup_passphrase") {
            secrets.push("default", file::read_passphrase(&file)?);
        }
        Keys::open(archive, &secrets)
    };
    // a project that has its CA may keep the CA's key elsewhere on purpose
    let folders: Vec<_> =
        backups.keys.iter().filter(|(name, _)| ours.is_none() || *name != "pki").cloned().collect();
    let is_needed =
        |keys: &Keys| keys.missing(&folders).iter().any(|(path, _)| !makes_ca || path.ends_with("ca.crt"));
    let archive = facts.keys().map(|name| snapshot.with_file_name(name));
    let keys = match archive.map(|it| (relative(&it), open(&it))) {
        Some((name, Ok(keys))) if is_needed(&keys) => {
            return (ProjectKeys::Saved(name), Some(SavedKeys(keys, folders)));
        }
        _ if !makes_ca => ProjectKeys::Present,
        _ if project(&scope).join(VAULT).is_file() => ProjectKeys::InVault,
        Some((name, Err(error))) => ProjectKeys::Unreadable(format!("{name}: {error}")),
        _ => ProjectKeys::NewCa,
    };
    (keys, None)
}
