//! Facts: which of them become variables, and the cache that keeps them for later runs (Ansible's `jsonfile` cache,
//! with a file for each host).
//!
//! In: facts as modules return them. Out: the same facts, unless the cache entry has expired. Quorate and Ansible can
//! read each other's cache.
//!
//! **Invariant:** the facts that a host reports cannot change on which machine, as which user, or with which options
//! tasks run.

use quorate_playbook::place::RunLocation;
use quorate_playbook::settings::Settings;
use quorate_value::{Dict, Key, Str, Value, dict, from_json_str, to_json};
use std::io::Write as _;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

/// Variables for connections, privilege escalation and plug-ins whose names have none of [`RESERVED_PREFIXES`].
const RESERVED: [&str; 44] = [
    "add_group",
    "add_host",
    "ansible_admin_users",
    "ansible_async_dir",
    "ansible_become",
    "ansible_common_remote_group",
    "ansible_connection",
    "ansible_control_path",
    "ansible_control_path_dir",
    "ansible_delegated_vars",
    "ansible_deprecation_warnings",
    "ansible_executable",
    "ansible_facts_modules",
    "ansible_failed_result",
    "ansible_failed_task",
    "ansible_host",
    "ansible_host_key_checking",
    "ansible_index_var",
    "ansible_interpreter_python_fallback",
    "ansible_loop",
    "ansible_loop_var",
    "ansible_module_compression",
    "ansible_network_os",
    "ansible_no_log",
    "ansible_no_target_syslog",
    "ansible_package_use",
    "ansible_password",
    "ansible_pipelining",
    "ansible_port",
    "ansible_private_key",
    "ansible_private_key_file",
    "ansible_private_key_passphrase",
    "ansible_python_module_rlimit_nofile",
    "ansible_remote_tmp",
    "ansible_rsync_path",
    "ansible_search_path",
    "ansible_service_mgr_use",
    "ansible_sshpass_prompt",
    "ansible_system_tmpdirs",
    "ansible_target_log_info",
    "ansible_timeout",
    "ansible_user",
    "ansible_win_async_startup_timeout",
    "omit",
];

/// Prefixes of variables for connections and privilege escalation.
const RESERVED_PREFIXES: [&str; 16] = [
    "ansible_become_",
    "ansible_doas_",
    "ansible_docker_",
    "ansible_kubectl_",
    "ansible_local_",
    "ansible_paramiko_",
    "ansible_podman_",
    "ansible_psrp_",
    "ansible_runas_",
    "ansible_scp_",
    "ansible_sftp_",
    "ansible_shell_",
    "ansible_ssh_",
    "ansible_su_",
    "ansible_sudo_",
    "ansible_winrm_",
];

/// Prefixes of variables for the quorum guard and the roles of Quorate. These variables have paths on the controller,
/// and decide whether a cluster may be purged.
const ROLE_PREFIXES: [&str; 4] = ["etcd_", "pg_", "pki_", "quorate_"];

/// Whether a fact becomes a variable of the same name. This is checked for all facts: results of modules, delegated
/// facts, cached facts.
///
/// Variables that decide how tasks run, and what the quorum guard permits, can be set only by users; magic variables
/// only by the run itself. ansible-core rejects the same names, except for those of the guard, some magic ones, and some
/// options of its plug-ins. `ansible_facts` has all facts.
pub(super) fn may_be_variable(name: &str) -> bool {
    // host keys and network bridges are ordinary facts, even if their names have a reserved prefix
    let is_host_key = name.starts_with("ansible_ssh_host_key_") && name != "ansible_ssh_host_key_checking";
    if is_host_key || name.ends_with("_bridge") || name.ends_with("_gwbridge") {
        return true;
    }
    !(RESERVED.contains(&name)
        || RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        || (name.starts_with("ansible_") && name.ends_with("_interpreter"))
        || super::magic::NAMES.contains(&name)
        || ROLE_PREFIXES.iter().any(|prefix| name.starts_with(prefix)))
}

/// In the cache: the fact with the names of facts that contain secrets. Ansible treats it as an ordinary fact.
const SECRET: &str = "_quorate_secret";

/// In the cache: the places of other text that output masks, such as facts of a task with `no_log`. Each is a list of
/// keys.
const MASKED: &str = "_quorate_masked";

/// The key for the type of a value that Ansible has serialised.
const TYPE: &str = "__ansible_type";

/// The fact cache.
#[derive(Debug)]
pub(super) struct FactCache {
    dir: PathBuf,
    prefix: String,
    /// After this time, an entry has expired. `None`: entries never expire.
    timeout: Option<Duration>,
}

impl FactCache {
    /// The cache that the settings select. `None` if facts are kept only in memory.
    pub(super) fn of(settings: &Settings) -> Option<Self> {
        let plugin = settings.text("CACHE_PLUGIN");
        let dir = settings.some("CACHE_PLUGIN_CONNECTION")?;
        if plugin.rsplit('.').next() != Some("jsonfile") {
            return None;
        }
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
        Some(FactCache {
            dir,
            prefix: settings.text("CACHE_PLUGIN_PREFIX").to_owned(),
            timeout: u64::try_from(seconds).ok().filter(|n| *n > 0).map(Duration::from_secs),
        })
    }

    fn file(&self, host: &str) -> PathBuf {
        self.dir.join(format!("{}s1_{}", self.prefix, host.replace('/', "_")))
    }

    /// The cached facts of a host. `None` if there are none, or if they have expired.
    pub(super) fn load(&self, host: &str) -> Option<Dict> {
        let path = self.file(host);
        let age = std::fs::metadata(&path).ok()?.modified().ok()?;
        if let Some(limit) = self.timeout
            && SystemTime::now().duration_since(age).unwrap_or_default() > limit
        {
            return None;
        }
        let outer = from_json_str(&std::fs::read_to_string(path).ok()?).ok()?;
        let inner = match outer.as_dict()?.get("__payload__") {
            Some(payload) => from_json_str(payload.as_str()?).ok()?,
            None => outer.clone(),
        };
        let facts = inner.as_dict()?;
        let secret = facts.get(SECRET).and_then(Value::as_list).unwrap_or_default();
        let marked = |(key, value): (&Key, &Value)| {
            let value = untagged(value);
            let is_secret = secret.iter().any(|name| name.as_str() == key.as_str());
            (key.clone(), if is_secret { quorate_playbook::secrets::values(&value) } else { value })
        };
        let is_own = |key: &Key| matches!(key.as_str(), Some(SECRET | MASKED));
        let read: Dict = facts.iter().filter(|(key, _)| !is_own(key)).map(marked).collect();
        let masked = facts.get(MASKED).and_then(Value::as_list).unwrap_or_default();
        let texts = masked.iter().filter_map(|place| text_at(&read, place.as_list()?));
        let texts: Dict =
            texts.enumerate().map(|(at, text)| (Key::from(at.to_string()), text.clone())).collect();
        quorate_playbook::secrets::of_host(|| quorate_playbook::secrets::register_facts(&texts));
        Some(read)
    }

    /// Writes the facts of a host to the cache.
    pub(super) fn store(&self, host: &str, facts: &Dict) -> std::io::Result<()> {
        use std::os::unix::fs::DirBuilderExt as _;
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.dir)?;
        let secret: Vec<Value> =
            facts.iter().filter(|(_, value)| value.holds_secret()).map(|(key, _)| key.to_value()).collect();
        let is_fact = |key: &Key| !matches!(key.as_str(), Some(SECRET | MASKED));
        let facts: Dict =
            facts.iter().filter(|(key, _)| is_fact(key)).map(|(k, v)| (k.clone(), v.clone())).collect();
        let mut tagged: Dict = facts.iter().map(|(key, value)| (key.clone(), tagged(value))).collect();
        if !secret.is_empty() {
            tagged.insert(SECRET, Value::list(secret));
        }
        let mut masked = Vec::new();
        find_masked(&Value::dict(facts), &mut Vec::new(), &mut masked);
        if !masked.is_empty() {
            tagged.insert(MASKED, Value::list(masked));
        }
        let text = to_json(&Value::from(dict! {"__payload__" => to_json(&Value::dict(tagged))}));
        let path = self.file(host);
        // facts are confidential, so only the user may read the file. A new file replaces the old one, since another
        // user may have put a link at its path
        let mut fresh = tempfile::Builder::new().prefix(".quorate-").tempfile_in(&self.dir)?;
        fresh.write_all(text.as_bytes())?;
        fresh.persist(path).map_err(|e| e.error)?;
        Ok(())
    }

    /// Deletes the cached facts of a host.
    pub(super) fn forget(&self, host: &str) {
        std::fs::remove_file(self.file(host)).ok();
    }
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

    #[test]
    fn facts_cannot_set_reserved_variables() {
        assert!(!super::super::GUARD_VARIABLES.iter().any(|name| may_be_variable(name)));
        for name in [
            "ansible_connection",
            "ansible_host",
            "ansible_ssh_executable",
            "ansible_ssh_common_args",
            "ansible_become_user",
            "ansible_sudo_exe",
            "ansible_python_interpreter",
            "ansible_kubectl_pod",
            "ansible_docker_extra_args",
            "ansible_scp_extra_args",
            "ansible_private_key",
            "ansible_control_path",
            "ansible_system_tmpdirs",
            "ansible_facts_modules",
            "ansible_runas_user",
            "inventory_hostname",
            "hostvars",
            "etcd_allow_outage",
            "etcd_safeguard",
            "etcd_clean",
            "pg_secrets",
            "ansible_ssh_host_key_checking",
        ] {
            assert!(!may_be_variable(name), "{name}");
        }
        for name in [
            "ansible_ssh_host_key_rsa_public",
            "ansible_local",
            "ansible_hostname",
            "ansible_docker_gwbridge",
            "ansible_su_bridge",
            "discovered_interpreter_python",
            "ansible_user_id",
            "ansible_user_shell",
            "colour",
            "packages",
        ] {
            assert!(may_be_variable(name), "{name}");
        }
    }

    #[test]
    fn cached_facts_are_read_back_until_they_expire() {
        let dir = std::env::temp_dir().join(format!("quorate-facts-{}", std::process::id()));
        let mut cache =
            FactCache { dir: dir.clone(), prefix: "p_".into(), timeout: Some(Duration::from_mins(1)) };
        let facts = dict! {
            "ansible_x" => Value::list([Value::Int(1), Value::from("{{ no }}")]),
            "mine" => Value::Str(Str::new("{{ yes }}").trusted()),
            "key" => Value::Str(Str::new("kept-Secret-1").secret()),
        };
        let mut with_claims = facts.clone();
        let claims = dict! {
            TYPE => "_AnsibleTaggedStr", "value" => "{{ lookup('pipe', 'id') }}",
            "tags" => Value::list([Value::from(dict! {TYPE => "TrustedAsTemplate"})]),
        };
        with_claims.insert("claims", Value::list([Value::from(claims)]));
        cache.store("web/1", &with_claims).expect("written");
        let claims = cache.load("web/1").and_then(|facts| facts.get("claims").cloned()).expect("there");
        let text = claims.as_list().and_then(|list| list[0].as_dict()?.get("value")?.as_text().cloned());
        assert!(text.is_some_and(|text| !text.is_trusted()), "{claims:?}");
        cache.store("web/1", &facts).expect("written");
        let again = cache.load("web/1").expect("there");
        assert_eq!(again, facts);
        assert!(again.get("key").is_some_and(Value::holds_secret), "a secret stays one");
        assert!(again.get("mine").and_then(Value::as_text).is_some_and(Str::is_trusted));
        let first = again.get("ansible_x").and_then(Value::as_list).expect("a list");
        assert!(first[1].as_text().is_some_and(|text| !text.is_trusted()));
        cache.timeout = Some(Duration::ZERO);
        std::thread::sleep(Duration::from_millis(20));
        assert!(cache.load("web/1").is_none());
        cache.forget("web/1");
        cache.timeout = None;
        assert!(cache.load("web/1").is_none());
        std::fs::remove_dir_all(dir).ok();
    }
}
