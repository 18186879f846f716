//! Ansible's cache `jsonfile`: a file for each host, in the format of the project's release.

use quorate_playbook::place::RunLocation;
use quorate_playbook::settings::Settings;
use quorate_playbook::settings::release::Change;
use quorate_value::{Str, Value, dict, from_json_str, to_json};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;
use std::time::Duration;

/// The key for the type of a value that Ansible has serialised.
const TYPE: &str = "__ansible_type";

#[derive(Debug)]
pub(crate) struct Files {
    dir: PathBuf,
    prefix: String,
    /// After this time, an entry has expired. `None`: entries never expire.
    timeout: Option<Duration>,
    /// [`Change::PlainFactCache`].
    is_plain: bool,
}

impl Files {
    pub(super) fn of(settings: &Settings) -> Option<Self> {
        let dir = settings.some("CACHE_PLUGIN_CONNECTION")?;
        let dir = match dir.strip_prefix("~/") {
            Some(rest) => quorate_playbook::home().join(rest),
            None => PathBuf::from(dir),
        };
        // hosts of a lab have the names of real hosts, but different facts
        let dir = match RunLocation::here() {
            RunLocation::Hosts => dir,
            RunLocation::Lab(name) => dir.join(format!("lab-{name}")),
        };

        let seconds = settings.number("CACHE_PLUGIN_TIMEOUT").unwrap_or(86_400);
        Some(Files {
            dir,
            prefix: settings.text("CACHE_PLUGIN_PREFIX").to_owned(),
            timeout: u64::try_from(seconds).ok().filter(|n| *n > 0).map(Duration::from_secs),
            is_plain: settings.release.is_some_and(|release| release.has(Change::PlainFactCache)),
        })
    }

    fn file(&self, host: &str) -> PathBuf {
        let schema = if self.is_plain { "" } else { "s1_" };
        self.dir.join(format!("{}{schema}{}", self.prefix, host.replace('/', "_")))
    }

    pub(super) fn load(&self, host: &str) -> Result<Option<Value>, String> {
        let path = self.file(host);
        let failed = |why: &dyn std::fmt::Display| {
            format!("cannot read the cached facts in {}: {why}", path.display())
        };
        let age = match path.metadata().and_then(|file| file.modified()) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            written => written.map_err(|error| failed(&error))?.elapsed().unwrap_or_default(),
        };
        if self.timeout.is_some_and(|limit| age >= limit) {
            return Ok(None);
        }

        let text = std::fs::read_to_string(&path).map_err(|error| failed(&error))?;
        self.parse(&text).map(Some).ok_or_else(|| failed(&"the file is damaged. Gather the facts again"))
    }

    fn parse(&self, text: &str) -> Option<Value> {
        let outer = from_json_str(text).ok()?;
        if self.is_plain {
            return Some(outer);
        }
        match outer.get("__payload__") {
            Some(payload) => Some(untagged(&from_json_str(payload.as_str()?).ok()?)),
            None => Some(untagged(&outer)),
        }
    }

    pub(super) fn store(&self, host: &str, facts: &Value) -> std::io::Result<()> {
        let content = if self.is_plain {
            facts.clone()
        } else {
            dict! {"__payload__" => to_json(&tagged(facts))}.into()
        };

        // Facts are confidential, so only the user may read the file. A new file replaces the old one, since another
        // user may have put a link at its path.
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.dir)?;
        let mut fresh = tempfile::Builder::new().prefix(".quorate-").tempfile_in(&self.dir)?;
        fresh.write_all(to_json(&content).as_bytes())?;
        fresh.persist(self.file(host))?;
        Ok(())
    }

    pub(super) fn forget(&self, host: &str) -> std::io::Result<()> {
        match std::fs::remove_file(self.file(host)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            other => other,
        }
    }
}

/// Serialises a value with Ansible's tags, so that text from the playbook is still trusted as a template when it is
/// read from the cache. If a host sent a mapping that looks like such a tag, its type is removed; otherwise its text
/// would become trusted.
fn tagged(value: &Value) -> Value {
    match value {
        Value::Str(text) if text.is_trusted() => Value::from(dict! {
            "value" => text.as_str(),
            "tags" => Value::list([Value::from(dict! {TYPE => "TrustedAsTemplate"})]),
            TYPE => "_AnsibleTaggedStr",
        }),
        Value::List(items) => items.iter().map(tagged).collect(),
        Value::Dict(entries) => {
            let own = entries.iter().filter(|(key, _)| key.as_str() != Some(TYPE));
            Value::dict(own.map(|(key, value)| (key.clone(), tagged(value))).collect())
        }
        other => other.clone(),
    }
}

/// Reads a value with Ansible's tags.
fn untagged(value: &Value) -> Value {
    match value {
        Value::Dict(entries) => {
            let kind = entries.get(TYPE).and_then(Value::as_str);
            let inner = entries.get("value");
            if let (Some(kind), Some(inner)) = (kind, inner)
                && kind.starts_with("_AnsibleTagged")
            {
                let tags = entries.get("tags").and_then(Value::as_list).unwrap_or_default();
                let trusted = tags.iter().any(|tag| {
                    tag.as_dict().and_then(|t| t.get(TYPE)).and_then(Value::as_str)
                        == Some("TrustedAsTemplate")
                });
                return match inner {
                    Value::Str(text) if trusted => Value::Str(Str::new(text).trusted()),
                    other => untagged(other),
                };
            }
            Value::dict(entries.iter().map(|(k, v)| (k.clone(), untagged(v))).collect())
        }
        Value::List(items) => items.iter().map(untagged).collect(),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cache::FactCache;

    fn cache(dir: &tempfile::TempDir, timeout: Option<Duration>, is_plain: bool) -> FactCache {
        FactCache::Files(Files { dir: dir.path().into(), prefix: "p_".into(), timeout, is_plain })
    }

    #[test]
    fn cached_facts_are_read_back_until_they_expire() {
        let facts = dict! {
            "ansible_x" => "{{ no }}",
            "mine" => Value::Str(Str::new("{{ yes }}").trusted()),
            "key" => Value::Str(Str::new("kept-Secret-1").secret()),
        };
        for (is_plain, file) in [(false, "p_s1_web_1"), (true, "p_web_1")] {
            let dir = tempfile::tempdir().unwrap();
            let lasting = cache(&dir, None, is_plain);
            lasting.store("web/1", &facts).unwrap();
            assert!(dir.path().join(file).exists());

            let again = lasting.load("web/1").unwrap().unwrap();
            let is_trusted = |name| again.get(name).and_then(Value::as_text).unwrap().is_trusted();
            assert_eq!(again, facts);
            assert!(again.get("key").unwrap().holds_secret());
            assert_eq!((is_trusted("ansible_x"), is_trusted("mine")), (false, !is_plain));

            assert_eq!(cache(&dir, Some(Duration::ZERO), is_plain).load("web/1"), Ok(None));
            lasting.forget("web/1").unwrap();
            assert_eq!(lasting.load("web/1"), Ok(None));
        }
    }

    #[test]
    fn host_cannot_claim_that_its_text_is_a_template() {
        let claim = dict! {
            TYPE => "_AnsibleTaggedStr", "value" => "{{ lookup('pipe', 'id') }}",
            "tags" => Value::list([Value::from(dict! {TYPE => "TrustedAsTemplate"})]),
        };
        for is_plain in [false, true] {
            let dir = tempfile::tempdir().unwrap();
            let cache = cache(&dir, None, is_plain);
            cache.store("a", &dict! {"claims" => Value::list([claim.clone().into()])}).unwrap();

            let again = cache.load("a").unwrap().unwrap();
            let claim = &again.get("claims").and_then(Value::as_list).unwrap()[0];
            assert!(!claim.get("value").and_then(Value::as_text).unwrap().is_trusted());
        }
    }

    #[test]
    fn damaged_file_is_an_error_and_a_missing_one_is_none() {
        let folder = tempfile::tempdir().unwrap();
        let files = Files { dir: folder.path().into(), prefix: String::new(), timeout: None, is_plain: true };
        assert_eq!(files.load("a"), Ok(None));
        std::fs::write(files.file("a"), "{\"cut").unwrap();
        assert!(files.load("a").unwrap_err().contains("damaged"));
    }
}
