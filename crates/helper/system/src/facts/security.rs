//! Security facts: SELinux, AppArmor, FIPS, capabilities, SSH host keys.

use super::FactSource;
use quorate_value::{Dict, Value, dict};

/// The facts `selinux` and `selinux_python_present`.
pub fn selinux(host: &FactSource) -> Dict {
    let mut facts = dict! {"status" => "disabled"};
    if host.exists("/sys/fs/selinux/policyvers") {
        let config = super::distribution::assignments(&host.read("/etc/selinux/config").unwrap_or_default());
        let setting = |key: &str| config.get(key).map_or("unknown", String::as_str);
        let version = host.line("/sys/fs/selinux/policyvers").and_then(|text| text.parse::<i64>().ok());
        let mode = match host.line("/sys/fs/selinux/enforce").as_deref() {
            Some("1") => "enforcing",
            Some("0") => "permissive",
            _ => "unknown",
        };
        facts = dict! {
            "status" => "enabled",
            "policyvers" => version.map_or(Value::from("unknown"), Value::from),
            "config_mode" => setting("SELINUX"),
            "mode" => mode,
            "type" => setting("SELINUXTYPE"),
        };
    }
    dict! {"selinux" => facts, "selinux_python_present" => true}
}

/// The fact `apparmor`.
pub fn apparmor(host: &FactSource) -> Dict {
    let status = if host.exists("/sys/kernel/security/apparmor") { "enabled" } else { "disabled" };
    dict! {"apparmor" => dict! {"status" => status}}
}

/// The fact `fips`.
pub fn fips(host: &FactSource) -> Dict {
    dict! {"fips" => host.line("/proc/sys/crypto/fips_enabled").as_deref() == Some("1")}
}

/// The facts `system_capabilities` and `system_capabilities_enforced`, if `capsh` is installed.
pub fn capabilities(host: &FactSource) -> Dict {
    let Some(text) = host.output_of("capsh", &["--print"]) else { return Dict::new() };
    let current = text.lines().find_map(|line| line.strip_prefix("Current:")).unwrap_or("").trim();
    if current == "=ep" {
        return dict! {"system_capabilities_enforced" => "False", "system_capabilities" => Value::list(vec![])};
    }
    let list = current.split_once('=').map_or("", |(_, list)| list);
    dict! {
        "system_capabilities_enforced" => "True",
        "system_capabilities" => list.split(',').map(str::trim).collect::<Value>(),
    }
}

/// The facts `ssh_host_key_TYPE_public` and `ssh_host_key_TYPE_public_keytype` for each host key.
pub fn ssh_host_keys(host: &FactSource) -> Dict {
    let mut facts = Dict::new();
    for directory in ["/etc/ssh", "/etc/openssh", "/etc"] {
        for kind in ["dsa", "rsa", "ecdsa", "ed25519"] {
            let Some(line) = host.line(&format!("{directory}/ssh_host_{kind}_key.pub")) else { continue };
            let mut words = line.split_whitespace();
            if let (Some(name), Some(key)) = (words.next(), words.next()) {
                facts.insert(format!("ssh_host_key_{kind}_public"), key);
                facts.insert(format!("ssh_host_key_{kind}_public_keytype"), name);
            }
        }
        if !facts.is_empty() {
            break;
        }
    }
    facts
}
