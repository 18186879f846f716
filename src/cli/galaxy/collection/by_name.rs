//! Gets the collections that are requested by name, and the dependencies of all collections, from Galaxy servers.
//!
//! **Invariant:** a download is used only if it has the checksum, the name and the version that the server has listed.

use super::{Metadata, PreparedCollection, checksum, installed_at, is_name, prepare, unless_ignored};
use crate::cli::error::CommandError;
use crate::cli::galaxy::resolve::{Index, Need, resolve};
use crate::cli::galaxy::server::{Release, Server};
use crate::cli::galaxy::version::Version;
use crate::cli::galaxy::{Directories, Requirement};
use quorate_report::display;
use std::collections::HashMap;
use std::path::Path;
use std::rc::Rc;

/// Downloads to `work` what is missing for the `named` collections and for those that are `given` as files.
pub(super) fn download(
    place: &Directories<'_>,
    root: &Path,
    named: &[Requirement],
    given: &[PreparedCollection],
    work: &Path,
) -> Result<Vec<PreparedCollection>, CommandError> {
    let mut sources = Sources {
        place,
        root,
        named,
        given,
        servers: HashMap::new(),
        listed: HashMap::new(),
        releases: HashMap::new(),
    };
    let of_files = given.iter().map(|one| (one.about.full(), None));
    let by_name = named.iter().map(|one| (one.source.clone(), one.version.clone()));
    let mut needs = Vec::new();
    for (name, range) in of_files.chain(by_name) {
        let need = Need { name, range: range.unwrap_or_else(|| "*".into()), by: None };
        // with `--ignore-errors`, one that cannot be installed does not stop the others
        let alone = if place.args.ignore_errors {
            resolve(&mut sources, std::slice::from_ref(&need)).map(drop)
        } else {
            Ok(())
        };
        needs.extend(unless_ignored(place.args, &need.name, alone.map(|()| Some(need.clone())))?);
    }
    let mut ready = Vec::new();
    for (name, version) in resolve(&mut sources, &needs)? {
        let stays = !sources.is_forced(&name)
            && sources.installed(&name).is_some_and(|there| there.version == version);
        if !stays && sources.given(&name).is_none() {
            ready.extend(unless_ignored(place.args, &name, sources.download(&name, &version, work))?);
        }
    }
    Ok(ready)
}

/// Where collections can come from: the command line, the directories of installed ones, and servers.
struct Sources<'a> {
    place: &'a Directories<'a>,
    root: &'a Path,
    named: &'a [Requirement],
    given: &'a [PreparedCollection],
    /// The servers, by the `source` of a requirement.
    servers: HashMap<Option<String>, Vec<Rc<Server>>>,
    /// The versions of each collection, the newest first, each with the first server that has it.
    listed: HashMap<String, Vec<(String, Rc<Server>)>>,
    releases: HashMap<(String, String), Rc<Release>>,
}

impl Sources<'_> {
    fn given(&self, name: &str) -> Option<&Metadata> {
        self.given.iter().map(|one| &one.about).find(|about| about.full() == name)
    }

    fn installed(&self, name: &str) -> Option<Metadata> {
        let elsewhere =
            || self.place.paths.iter().find_map(|path| installed_at(&path.join("ansible_collections"), name));
        is_name(name).then(|| installed_at(self.root, name).or_else(elsewhere))?
    }

    fn is_forced(&self, name: &str) -> bool {
        let args = self.place.args;
        args.force_with_deps || (args.force && self.named.iter().any(|one| one.source == name))
    }

    fn listed(&mut self, name: &str) -> Result<&[(String, Rc<Server>)], CommandError> {
        if !is_name(name) {
            return Err(CommandError::start(format!("'{name}' is not a valid collection name")));
        }
        if !self.listed.contains_key(name) {
            let own = self.named.iter().find(|one| one.source == name).and_then(|one| one.server.clone());
            if !self.servers.contains_key(&own) {
                let servers = self.place.servers.list(name, own.as_deref())?;
                self.servers.insert(own.clone(), servers.into_iter().map(Rc::new).collect());
            }
            let mut listed = Vec::new();
            for server in &self.servers[&own] {
                listed.extend(
                    server.collection_versions(name)?.into_iter().map(|version| (version, server.clone())),
                );
            }
            listed.sort_by_cached_key(|(version, _)| std::cmp::Reverse(Version::parse(version)));
            listed.dedup_by(|a, b| a.0 == b.0);
            self.listed.insert(name.to_owned(), listed);
        }
        Ok(&self.listed[name])
    }

    fn release(&mut self, name: &str, version: &str) -> Result<(Rc<Server>, Rc<Release>), CommandError> {
        let found = self.listed(name)?.iter().find(|(listed, _)| listed == version);
        let (_, server) =
            found.cloned().ok_or_else(|| CommandError::start(format!("no server has {name}:{version}")))?;
        let key = (name.to_owned(), version.to_owned());
        if !self.releases.contains_key(&key) {
            self.releases.insert(key.clone(), Rc::new(server.collection(name, version)?));
        }
        Ok((server, self.releases[&key].clone()))
    }

    fn download(
        &mut self,
        name: &str,
        version: &str,
        work: &Path,
    ) -> Result<Vec<PreparedCollection>, CommandError> {
        self.place.servers.require_no_signatures()?;
        let (server, release) = self.release(name, version)?;
        let archive = work.join(format!("{name}.tar.gz"));
        display::out(&format!("Downloading {name}:{version}"));
        server.download(&release.url, &archive)?;
        let wrong = |what: &str| {
            CommandError::start(format!(
                "the download of {name}:{version} has {what}; try again, or use another server"
            ))
        };
        let sum = checksum(&archive).map_err(CommandError::start)?;
        if release.sha256.as_ref().is_some_and(|listed| !listed.eq_ignore_ascii_case(&sum)) {
            return Err(wrong("a wrong checksum"));
        }
        let file = Requirement { source: archive.display().to_string(), ..Requirement::default() };
        let found = prepare(&file, &work.join(name.replace('.', "-")), self.place)?;
        match &found[..] {
            [one] if one.about.full() == name && one.about.version == version => Ok(found),
            _ => Err(wrong("another collection in it")),
        }
    }
}

impl Index for Sources<'_> {
    fn at_hand(&self, name: &str) -> Option<String> {
        let stays = !self.is_forced(name) && (!self.place.args.upgrade || self.place.args.offline);
        let installed = || self.installed(name).filter(|_| stays).map(|there| there.version);
        self.given(name).map(|about| about.version.clone()).or_else(installed)
    }

    fn versions(&mut self, name: &str, with_pre_releases: bool) -> Result<Vec<String>, CommandError> {
        if self.given(name).is_some() {
            return Ok(Vec::new());
        }
        let takes_all = with_pre_releases || self.place.args.pre;
        let installed = self.installed(name).filter(|_| !self.is_forced(name)).map(|there| there.version);
        let listed = self.listed(name)?.iter().map(|(version, _)| version.clone());
        let wanted =
            listed.filter(|version| Version::parse(version).is_some_and(|it| takes_all || it.is_release()));
        // `--upgrade` keeps an installed version that is newer than all others
        let mut versions: Vec<String> = wanted.chain(installed).collect();
        versions.sort_by_cached_key(|version| std::cmp::Reverse(Version::parse(version)));
        versions.dedup();
        Ok(versions)
    }

    fn dependencies(&mut self, name: &str, version: &str) -> Result<Vec<(String, String)>, CommandError> {
        if self.place.args.no_deps {
            return Ok(Vec::new());
        }
        let installed =
            self.installed(name).filter(|there| there.version == version && !self.is_forced(name));
        match self.given(name).or(installed.as_ref()) {
            Some(about) => Ok(about.dependencies.clone()),
            None => Ok(self.release(name, version)?.1.dependencies.clone()),
        }
    }
}
