//! The fact cache, which keeps facts for later runs of Quorate and of Ansible.
//!
//! **Invariants.** A secret is still one when it is read again. Text from a host never becomes a template. A cache that cannot
//! be read is an error, and does not look empty.

mod files;
mod plugin;

use files::Files;
use plugin::Plugin;
use quorate_playbook::settings::Settings;
use quorate_value::{Dict, Key, Value};
use std::path::Path;

/// In the cache: the fact with the names of facts that contain secrets. Ansible treats it as an ordinary fact.
const SECRET: &str = "_quorate_secret";

/// In the cache: the places of other text that output masks, such as facts of a task with `no_log`. Each is a list of
/// keys.
const MASKED: &str = "_quorate_masked";

#[derive(Debug)]
pub(super) enum FactCache {
    Files(Files),
    Plugin(Box<Plugin>),
}

impl FactCache {
    /// The cache that the settings select. `None` if facts are kept only in memory.
    pub(super) fn of(settings: &Settings, playbook_dir: &Path) -> Option<Self> {
        let name = settings.text("CACHE_PLUGIN");
        match name.trim_start_matches("ansible.builtin.").trim_start_matches("ansible.legacy.") {
            "" | "memory" => None,
            "jsonfile" => Files::of(settings).map(Self::Files),
            _ => Some(Self::Plugin(Box::new(Plugin::new(name, settings, playbook_dir)))),
        }
    }

    /// The cached facts of a host. `None` if there are none, or if they have expired.
    pub(super) fn load(&self, host: &str) -> Result<Option<Dict>, String> {
        let stored = match self {
            Self::Files(files) => files.load(host)?,
            Self::Plugin(plugin) => plugin.load(host)?,
        };
        Ok(stored.as_ref().and_then(Value::as_dict).map(with_secrets_marked))
    }

    pub(super) fn store(&self, host: &str, facts: &Dict) -> Result<(), String> {
        let facts = Value::dict(with_secrets_listed(facts));
        match self {
            Self::Files(files) => files.store(host, &facts).map_err(|error| error.to_string()),
            Self::Plugin(plugin) => plugin.store(host, facts),
        }
    }

    pub(super) fn forget(&self, host: &str) -> Result<(), String> {
        match self {
            Self::Files(files) => files.forget(host).map_err(|error| error.to_string()),
            Self::Plugin(plugin) => plugin.forget(host),
        }
    }
}

fn is_fact(key: &Key) -> bool {
    !matches!(key.as_str(), Some(SECRET | MASKED))
}

/// Adds [`SECRET`] and [`MASKED`].
fn with_secrets_listed(facts: &Dict) -> Dict {
    let mut facts = facts.clone();
    facts.retain(|key, _| is_fact(key));

    let secret: Vec<Value> =
        facts.iter().filter(|(_, value)| value.holds_secret()).map(|(key, _)| key.to_value()).collect();
    let mut masked = Vec::new();
    find_masked(&Value::dict(facts.clone()), &mut Vec::new(), &mut masked);

    for (name, list) in [(SECRET, secret), (MASKED, masked)] {
        if !list.is_empty() {
            facts.insert(name, Value::list(list));
        }
    }
    facts
}

/// The other direction.
fn with_secrets_marked(stored: &Dict) -> Dict {
    let secret = stored.get(SECRET).and_then(Value::as_list).unwrap_or_default();
    let marked = |(key, value): (&Key, &Value)| {
        let is_secret = secret.iter().any(|name| name.as_str() == key.as_str());
        (key.clone(), if is_secret { quorate_playbook::secrets::values(value) } else { value.clone() })
    };
    let facts: Dict = stored.iter().filter(|(key, _)| is_fact(key)).map(marked).collect();

    let masked = stored.get(MASKED).and_then(Value::as_list).unwrap_or_default();
    let texts = masked.iter().filter_map(|place| text_at(&facts, place.as_list()?));
    let texts: Dict = texts.enumerate().map(|(at, text)| (Key::from(at.to_string()), text.clone())).collect();
    quorate_playbook::secrets::of_host(|| quorate_playbook::secrets::register_facts(&texts));
    facts
}

/// Finds the strings that output masks, although they are not marked as secret.
fn find_masked(value: &Value, place: &mut Vec<Value>, found: &mut Vec<Value>) {
    let mut within = |key: Value, item: &Value| {
        place.push(key);
        find_masked(item, place, found);
        place.pop();
    };
    match value {
        Value::List(items) => items.iter().enumerate().for_each(|(at, item)| within(Value::from(at), item)),
        Value::Dict(entries) => entries.iter().for_each(|(key, item)| within(key.to_value(), item)),
        Value::Str(text) if !text.is_secret() && quorate_playbook::secrets::contains_secret(text) => {
            found.push(Value::list(place.clone()));
        }
        _ => {}
    }
}

/// The string at a place that [`find_masked`] has found.
fn text_at<'a>(facts: &'a Dict, place: &[Value]) -> Option<&'a Value> {
    let (first, rest) = place.split_first()?;
    let mut value = facts.get(first.as_str()?)?;
    for key in rest {
        value = match (value, key) {
            (Value::List(items), Value::Int(at)) => items.get(usize::try_from(*at).ok()?)?,
            (value, key) => value.get(key.as_str()?)?,
        };
    }
    Some(value).filter(|value| value.as_str().is_some())
}
