//! A unit as systemd would have it after reading its files again.
//!
//! In: what `systemctl show` prints of the loaded unit. Out: the same lines for the unit in the files.

use quorate_system::shlex;

/// The keys of a unit that are read from its files, each with its property.
const KEYS: [(&str, &str); 6] = [
    ("ExecStart", "ExecStart"),
    ("Environment", "Environment"),
    ("EnvironmentFile", "EnvironmentFiles"),
    ("User", "User"),
    ("Group", "Group"),
    ("WorkingDirectory", "WorkingDirectory"),
];

/// Returns the properties, and the lines of the files that have no command and no variables.
pub(super) fn properties(
    loaded: &str,
    unit: &str,
    read: impl Fn(&str) -> Option<String>,
) -> (String, Vec<String>) {
    let values = |name: &'static str| {
        loaded
            .lines()
            .filter_map(move |line| line.strip_prefix(name)?.strip_prefix('='))
            .flat_map(str::split_whitespace)
    };
    let name = unit.trim_end_matches(".service");
    let new =
        std::fs::read_dir(format!("/etc/systemd/system/{name}.service.d")).into_iter().flatten().flatten();
    let mut drop_ins: Vec<String> =
        new.map(|entry| entry.path().display().to_string()).filter(|path| path.ends_with(".conf")).collect();
    drop_ins.extend(values("DropInPaths").map(str::to_owned));
    // of two with one name, that in /etc counts
    drop_ins.sort_by(|one, other| one.rsplit('/').next().cmp(&other.rsplit('/').next()));
    drop_ins.dedup_by(|one, other| one.rsplit('/').next() == other.rsplit('/').next());
    let own = Some(format!("/etc/systemd/system/{name}.service"))
        .filter(|path| read(path).is_some_and(|text| !text.is_empty()));
    let fragment = own.or(values("FragmentPath").next().map(str::to_owned)).unwrap_or_default();
    let (mut set, mut others) = (Vec::<(&str, String)>::new(), Vec::new());
    for text in [&fragment].into_iter().chain(&drop_ins).filter_map(|path| read(path)) {
        let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
        for line in
            lines.collect::<Vec<_>>().join("\n").replace("\\\n", " ").lines().filter(|line| !line.is_empty())
        {
            let (key, value) =
                line.split_once('=').map_or((line, ""), |(key, value)| (key.trim(), value.trim()));
            if !["ExecStart", "Environment"].contains(&key) {
                others.push(line.to_owned());
            }
            if let Some((_, property)) = KEYS.into_iter().find(|(known, _)| *known == key) {
                let is_list = key.starts_with("Environment") && !value.is_empty();
                set.retain(|(other, _)| *other != property || is_list);
                set.extend((!value.is_empty()).then(|| (property, shown(key, &specified(value, name)))));
            }
        }
    }
    let is_replaced = |line: &str| {
        let property = line.split('=').next().unwrap_or_default();
        KEYS.iter().any(|(_, known)| *known == property)
            || ["NeedDaemonReload", "FragmentPath", "DropInPaths"].contains(&property)
    };
    set.extend([("FragmentPath", fragment), ("DropInPaths", drop_ins.join(" "))]);
    let lines = set.into_iter().map(|(property, value)| format!("{property}={value}"));
    let kept = loaded.lines().filter(|line| !is_replaced(line)).map(str::to_owned);
    (lines.chain(kept).collect::<Vec<_>>().join("\n"), others)
}

/// A value as `systemctl show` prints it.
fn shown(key: &str, value: &str) -> String {
    match key {
        "ExecStart" => {
            let command = value.trim_start_matches(['-', '+', '!', ':']);
            format!(
                "{{ argv[]={} ; }}",
                shlex::split(command).map_or(command.to_owned(), |words| words.join(" "))
            )
        }
        "EnvironmentFile" => value.trim_start_matches('-').to_owned(),
        _ => value.to_owned(),
    }
}

/// A value in which the specifiers that units of etcd use are replaced.
fn specified(value: &str, unit: &str) -> String {
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default().trim().to_owned();
    let (prefix, instance) = unit.split_once('@').unwrap_or((unit, ""));
    let (mut text, mut chars) = (String::new(), value.chars());
    while let Some(c) = chars.next() {
        let Some(specifier) = (c == '%').then(|| chars.next()).flatten() else {
            text.push(c);
            continue;
        };
        text += &match specifier {
            'H' => read("/proc/sys/kernel/hostname"),
            'l' => read("/proc/sys/kernel/hostname").split('.').next().unwrap_or_default().to_owned(),
            'm' => read("/etc/machine-id"),
            'n' => format!("{unit}.service"),
            'N' => unit.to_owned(),
            'p' => prefix.to_owned(),
            'i' | 'I' => instance.to_owned(),
            'E' => "/etc".to_owned(),
            'S' => "/var/lib".to_owned(),
            'd' => format!("/run/credentials/{unit}.service"),
            '%' => "%".to_owned(),
            other => format!("%{other}"),
        };
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_files_replace_the_command_and_add_variables() {
        let read = |path: &str| match path {
            "/unit" => Some("[Service]\nUser=a\nEnvironment=A=%p\nExecStart=/bin/old\n".to_owned()),
            "/x.conf" => Some(
                "ExecStart=\nExecStart=-/bin/etcd \\\n# a remark\n  '--name=b'\nEnvironment=B=1\n".to_owned(),
            ),
            _ => None,
        };
        let loaded =
            "FragmentPath=/unit\nDropInPaths=/x.conf\nUser=old\nNeedDaemonReload=yes\nDynamicUser=no";
        let (properties, others) = properties(loaded, "made-up@one", read);
        let expected =
            "User=a\nEnvironment=A=made-up\nExecStart={ argv[]=/bin/etcd --name=b ; }\nEnvironment=B=1\n";
        assert_eq!(properties, format!("{expected}FragmentPath=/unit\nDropInPaths=/x.conf\nDynamicUser=no"));
        assert_eq!(others, ["[Service]", "User=a"]);
    }
}
