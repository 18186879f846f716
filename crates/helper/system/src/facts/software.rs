//! Facts about installed software: Python, systemd, Facter, Ohai.

use super::FactSource;
use quorate_value::{Dict, Key, Value, dict, from_json_str};

/// The path and version of the host's Python; `None` if it has none.
pub fn python_version(host: &FactSource) -> Option<(String, String)> {
    let candidates =
        ["/usr/bin/python3", "/usr/libexec/platform-python", "/usr/bin/python", "/usr/local/bin/python3"];
    let chosen = host.python.iter().rfind(|word| !word.starts_with('-'));
    let chosen = chosen.and_then(|name| crate::process::which(name, &[]));
    chosen.as_deref().into_iter().chain(candidates.into_iter().filter(|path| host.exists(path))).find_map(
        |path| {
            Some((path.to_owned(), host.output_of(path, &["-V"])?.trim().strip_prefix("Python ")?.to_owned()))
        },
    )
}

/// The fact `python`; nothing if the host has no Python.
pub fn python(host: &FactSource) -> Dict {
    let Some((path, version)) = python_version(host) else { return Dict::new() };
    let numbers: Vec<i64> = version
        .split('.')
        .map(|part| part.chars().take_while(char::is_ascii_digit).collect::<String>().parse().unwrap_or(0))
        .collect();
    let number = |at: usize| numbers.get(at).copied().unwrap_or(0);
    let level = match version.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.').chars().next() {
        Some('a') => "alpha",
        Some('b') => "beta",
        Some('r') => "candidate",
        _ => "final",
    };
    dict! {
        "python" => dict! {
            "executable" => path,
            "type" => "cpython",
            "has_sslcontext" => true,
            "version" => dict! {
                "major" => number(0), "minor" => number(1), "micro" => number(2),
                "releaselevel" => level, "serial" => 0i64,
            },
            "version_info" => vec![
                Value::from(number(0)), Value::from(number(1)), Value::from(number(2)),
                Value::from(level), Value::from(0i64),
            ],
        },
    }
}

/// The fact `systemd`: its version and features.
pub fn systemd(host: &FactSource) -> Dict {
    if !host.exists("/run/systemd/system") {
        return Dict::new();
    }
    let Some(text) = host.output_of("systemctl", &["--version"]) else { return Dict::new() };
    let mut lines = text.lines();
    let version = lines
        .next()
        .and_then(|line| line.split_whitespace().nth(1))
        .and_then(|text| text.parse::<i64>().ok());
    match version {
        Some(version) => dict! {
            "systemd" => dict! {"version" => version, "features" => lines.next().unwrap_or_default()},
        },
        None => Dict::new(),
    }
}

/// The facts of another program that gathers facts, such as Facter. The program's name becomes the prefix of each fact.
pub fn program_facts(host: &FactSource, program: &str, arguments: &[&str]) -> Dict {
    let Some(Value::Dict(facts)) =
        host.output_of(program, arguments).and_then(|text| from_json_str(&text).ok())
    else {
        return Dict::new();
    };
    facts
        .iter()
        .map(|(key, value)| (Key::from(format!("{program}_{}", key.json_text())), value.clone()))
        .collect()
}
