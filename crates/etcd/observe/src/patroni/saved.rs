//! Patroni's settings and system identifier in a snapshot, and where they differ from the present ones.

use super::host::Instance;
use super::keys::{MARK, printable};
use quorate_value::{Dict, Value, from_json_str, to_json};
use std::collections::{BTreeMap, BTreeSet};

/// The keys `config` and `initialize` in a snapshot, for the result of `etcd_snapshot_copy`. Settings may have passwords.
pub fn read(snapshot: &std::fs::File) -> std::io::Result<Value> {
    let mut found = Dict::new();
    for (key, value) in quorate_data::patroni::settings(snapshot)? {
        let value = Value::from(value);
        found.insert(key.as_str(), if key.ends_with("config") { value.secret() } else { value });
    }
    Ok(Value::dict(found))
}

/// What [`read`] has found.
#[derive(Default, serde::Deserialize)]
#[serde(from = "Option<BTreeMap<String, String>>")]
pub struct Saved(pub BTreeMap<String, String>);

/// A snapshot whose keys cannot be read has none.
impl From<Option<BTreeMap<String, String>>> for Saved {
    fn from(keys: Option<BTreeMap<String, String>>) -> Self {
        Self(keys.unwrap_or_default())
    }
}

impl Saved {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn get(&self, prefix: &str, name: &str) -> Option<&String> {
        self.0.get(&format!("{prefix}{name}"))
    }

    pub fn settings(&self, prefix: &str) -> Option<Dict> {
        from_json_str(self.get(prefix, "config")?).ok()?.as_dict().cloned()
    }

    /// Where the snapshot differs from what the Patronis of a cluster have.
    pub(crate) fn differences(&self, instances: &[Instance]) -> Vec<String> {
        let Some(now) = source(instances) else { return Vec::new() };
        let mut found = Vec::new();
        if let Some((then, now)) = self.get(&now.prefix, "initialize").zip(now.identifier.as_ref())
            && then != now
        {
            found.push(format!("the system identifier ({then}, now {now})"));
        }
        if let Some((then, now)) = self.settings(&now.prefix).zip(now.dynamic.as_ref()) {
            compare("", &then, now, &mut found);
        }
        found
    }
}

/// Adds the settings that differ. Texts are not shown, since they may have passwords.
fn compare(path: &str, then: &Dict, now: &Dict, found: &mut Vec<String>) {
    let names: BTreeSet<&str> = then.into_iter().chain(now).filter_map(|(name, _)| name.as_str()).collect();
    let shown = |value: Option<&Value>| match value {
        None => Some("not set".to_owned()),
        Some(value) => (value.as_str().is_none() && value.as_list().is_none()).then(|| to_json(value)),
    };
    for name in
        names.into_iter().filter(|it| ![MARK, super::wal::MARK].contains(it) && then.get(it) != now.get(it))
    {
        let (path, values) = (printable(&format!("{path}{name}")), [then.get(name), now.get(name)]);
        match (values.map(|it| it?.as_dict()), values.map(shown)) {
            ([None, None], [Some(then), Some(now)]) => found.push(format!("{path} ({then}, now {now})")),
            ([None, None], _) => found.push(path),
            ([then, now], _) => {
                compare(&(path + "."), then.unwrap_or(&Dict::new()), now.unwrap_or(&Dict::new()), found);
            }
        }
    }
}

/// The instance with data whose state is the most recent.
pub fn source(instances: &[Instance]) -> Option<&Instance> {
    instances.iter().filter(|it| it.identifier.is_some()).max_by_key(|it| (it.runs(), it.primary))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_are_named_without_their_texts() {
        let [then, now] = [
            r#"{"ttl": 30, "loop_wait": 5, "postgresql": {"command": "secret"}}"#,
            r#"{"ttl": 20, "loop_wait": 5, "pause": true}"#,
        ]
        .map(|it| from_json_str(it).unwrap());
        let mut found = Vec::new();
        compare("", then.as_dict().unwrap(), now.as_dict().unwrap(), &mut found);
        assert_eq!(found, ["pause (not set, now true)", "postgresql.command", "ttl (30, now 20)"]);
    }
}
