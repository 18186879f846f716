//! Changes the settings for etcd in the file of a Patroni or vip-manager that Quorate did not install. All other lines,
//! comments and line ends stay as they are.

use std::ops::Range;

use quorate_value::encoding::without_mark;
use quorate_value::{Value, to_json};

/// The comment on each changed line, which is only for people.
pub const MARK: &str = "# changed by Quorate";

/// The names of vip-manager's list of members: the present one, and those of earlier releases.
pub const VIP_LISTS: [&str; 3] = ["dcs-endpoints", "endpoint", "endpoints"];

/// The lines with their ends, and the index of the one that begins a section. `None` unless the section has the block
/// style.
fn section<'a>(text: &'a str, name: &str) -> Option<(Vec<&'a str>, usize)> {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let begins = |line: &&str| without_mark(line).strip_prefix(name).is_some_and(is_blank);
    let at = lines.iter().position(begins)?;
    Some((lines, at))
}

fn is_blank(line: &str) -> bool {
    line.trim().is_empty() || line.trim_start().starts_with('#')
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start_matches(' ').len()
}

fn end(line: &str) -> &str {
    &line[line.trim_end_matches(['\r', '\n']).len()..]
}

/// Whether a section begins on a line of its own.
pub fn has_block(text: &str, name: &str) -> bool {
    section(text, &format!("{name}:")).is_some()
}

/// The configuration with these lines in place of those of an entry at the top.
pub fn with_entry(text: &str, name: &str, new: &str) -> Option<String> {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let own = place(&entries(&lines).collect::<Vec<_>>(), &[name])?;
    let new = if end(lines[0]) == "\r\n" { new.replace('\n', "\r\n") } else { new.to_owned() };
    Some(lines[..own.start].concat() + &new + &lines[own.end..].concat())
}

/// The configuration in which the section `etcd3` is a comment. Patroni has ignored it beside a section `etcd`.
pub fn without_etcd3(text: &str) -> String {
    let mut is_ignored = false;
    let commented = text.split_inclusive('\n').map(|line| {
        is_ignored = line.starts_with("etcd3:") || is_ignored && (is_blank(line) || indent(line) > 0);
        if is_ignored && !is_blank(line) { format!("# {line}") } else { line.to_owned() }
    });
    commented.collect()
}

/// The configuration with the section `etcd` in place of the section `etcd3`.
pub fn with_etcd3(text: &str) -> Option<String> {
    let text = &without_etcd3(text);
    let (mut lines, at) = section(text, "etcd:")?;
    let renamed =
        format!("{}  {MARK}{}", lines[at].trim_end().replacen("etcd:", "etcd3:", 1), end(lines[at]));
    lines[at] = &renamed;
    Some(lines.concat())
}

/// The configuration with these members in the section `etcd3`. `None` unless that has the block style.
pub fn with_hosts(text: &str, hosts: &[String]) -> Option<String> {
    File::Patroni.with(text, "hosts", Some(&quoted(&hosts.join(","))))
}

/// The configuration of a vip-manager with these URLs.
pub fn with_dcs_endpoints(text: &str, urls: &[String]) -> Option<String> {
    let urls: Vec<String> = urls.iter().map(|url| quoted(url)).collect();
    File::VipManager.with(text, "dcs-endpoints", Some(&format!("[{}]", urls.join(", "))))
}

/// Whose configuration a text is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum File {
    /// Patroni's, with the settings for etcd in the section `etcd3`.
    Patroni,
    /// vip-manager's, which has no sections.
    VipManager,
}

impl File {
    /// The names of its settings for the CA, the certificate, the key, the user and the password.
    pub fn access(self) -> [&'static str; 5] {
        match self {
            Self::Patroni => ["cacert", "cert", "key", "username", "password"],
            Self::VipManager => {
                ["etcd-ca-file", "etcd-cert-file", "etcd-key-file", "etcd-user", "etcd-password"]
            }
        }
    }

    /// The configuration with this text for a setting for etcd, or without the setting if the text is empty.
    pub fn with_setting(self, text: &str, name: &str, value: &str) -> Option<String> {
        self.with(text, name, (!value.is_empty()).then(|| quoted(value)).as_deref())
    }

    /// A new setting comes before the list of members, and a new list replaces all forms of it. The value is YAML.
    fn with(self, text: &str, name: &str, value: Option<&str>) -> Option<String> {
        let (lines, mapping, list): (_, Vec<_>, &[&str]) = if self == Self::Patroni {
            let (lines, header) = section(text, "etcd3:")?;
            let below = entries(&lines).filter(|(at, _)| *at > header);
            let mapping = below.take_while(|(_, line)| indent(line) > 0).collect();
            (lines, mapping, &["hosts", "host", "url"])
        } else {
            let lines: Vec<&str> = text.split_inclusive('\n').collect();
            let mapping = entries(&lines).filter(|(_, line)| line.trim_end() != "---").collect();
            (lines, mapping, &VIP_LISTS)
        };

        let (&(first, line), names) = (mapping.first()?, if list.contains(&name) { list } else { &[name] });
        let old: Vec<Range<usize>> = names.iter().filter_map(|name| place(&mapping, &[name])).collect();
        let at = old.first().cloned().or_else(|| place(&mapping, list)).map_or(first, |it| it.start);
        let ending = Some(end(lines[0])).filter(|it| !it.is_empty()).unwrap_or("\n");
        let new = value.map(|value| format!("{}{name}: {value}  {MARK}{ending}", " ".repeat(indent(line))));

        let mut edited = String::new();
        for (index, line) in lines.iter().enumerate() {
            edited.extend(new.as_deref().filter(|_| index == at));
            edited.extend((!old.iter().any(|it| it.contains(&index))).then_some(*line));
        }
        Some(edited)
    }

    /// The configuration with new addresses in place of old ones. The lines that name an instance stay, since its keys
    /// and its replication slot have that name.
    pub fn with_addresses(self, text: &str, moved: &[(&str, &str)]) -> String {
        let is_of_word = |sign: char| sign.is_alphanumeric() || matches!(sign, '.' | '-' | '_');
        let mut edited = String::new();
        for line in text.split_inclusive('\n') {
            let mut rest = line;
            while let Some(first) = rest.chars().next() {
                let before = &line[..line.len() - rest.len()];
                let is_address = |(old, _): &&(&str, &str)| {
                    let Some(after) = rest.strip_prefix(old) else { return false };
                    let is_longer = before.ends_with(is_of_word)
                        || after.starts_with(is_of_word)
                        || old.contains(':') && (before.ends_with(':') || after.starts_with(':'));
                    let is_in_url = before.trim_end_matches('[').ends_with("//");
                    let is_meant = self == Self::Patroni
                        && !before.ends_with('/')
                        && !["name:", "scope:"].iter().any(|key| line.starts_with(key));
                    !is_longer && (is_in_url || is_meant)
                };
                let (old, new) = moved.iter().find(is_address).copied().unwrap_or_else(|| {
                    let sign = &rest[..first.len_utf8()];
                    (sign, sign)
                });
                edited.push_str(new);
                rest = &rest[old.len()..];
            }
        }
        edited
    }
}

fn quoted(text: &str) -> String {
    to_json(&Value::from(text))
}

/// The lines that are not blank, with their indexes.
fn entries<'a>(lines: &[&'a str]) -> impl Iterator<Item = (usize, &'a str)> {
    lines.iter().copied().enumerate().filter(|(_, line)| !is_blank(line))
}

/// The lines of the entry of a mapping that has one of the `keys`.
fn place(mapping: &[(usize, &str)], keys: &[&str]) -> Option<Range<usize>> {
    let depth = indent(mapping.first()?.1);
    let has_key = |line: &str| {
        line.get(depth..).and_then(|it| it.split_once(':')).is_some_and(|(key, _)| keys.contains(&key))
    };
    let mut rest = mapping.iter().skip_while(|(_, line)| !has_key(line));
    let first = rest.next()?.0;
    let items = rest.take_while(|(_, line)| {
        indent(line) > depth || ["- ", "]", "}"].iter().any(|it| line.trim_start().starts_with(it))
    });
    Some(first..items.last().map_or(first, |(at, _)| *at) + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_section_etcd3_gives_way() {
        let moved = with_etcd3("etcd3:\n  host: a\n\netcd:\n  host: b\n").unwrap();
        assert_eq!(moved, format!("# etcd3:\n#   host: a\n\netcd3:  {MARK}\n  host: b\n"));
    }

    #[test]
    fn only_the_section_is_renamed() {
        let text = "# etcd:\r\netcd: # old\r\n  host: a\r\ntags:\r\n  etcd:\r\n";
        let renamed = format!("# etcd:\r\netcd3: # old  {MARK}\r\n  host: a\r\ntags:\r\n  etcd:\r\n");
        assert_eq!(with_etcd3(text), Some(renamed));
        assert_eq!(with_etcd3("etcd: {host: a}\n"), None);
    }

    #[test]
    fn each_form_of_vip_managers_list_is_replaced() {
        let around = |list: &str| format!("---\n# dcs-endpoints: x\ndcs-endpoints:{list}\n  # more\nip: y\n");
        let expected = around(&format!(" [\"b\", \"c\"]  {MARK}"));
        for list in [" a,d", "\n- a\n- d", "\n  - a", " [\n  a\n]"] {
            assert_eq!(
                with_dcs_endpoints(&around(list), &["b".into(), "c".into()]).as_ref(),
                Some(&expected),
                "{list}"
            );
        }
    }

    #[test]
    fn setting_is_replaced_or_added_in_its_section() {
        let around = |lines: &str| format!("restapi:\n  cert: own\netcd3:\n{lines}  hosts: a\n  cacert: x\n");
        let expected = around(&format!("  cert: \"#\\\"\"  {MARK}\n"));
        for lines in ["", "  cert: old\n", "  cert:\n    old\n"] {
            assert_eq!(File::Patroni.with_setting(&around(lines), "cert", "#\"").as_ref(), Some(&expected));
        }
        assert_eq!(
            File::VipManager.with_setting("---\ndcs-endpoints:\n- a", "etcd-user", "u"),
            Some(format!("---\netcd-user: \"u\"  {MARK}\ndcs-endpoints:\n- a"))
        );
    }

    #[test]
    fn whole_addresses_move_once_and_names_stay() {
        let moved = [("10.0.0.1", "10.0.0.2"), ("10.0.0.2", "10.0.0.3"), ("db1", "pg1"), ("fd::1", "fd::9")];
        for (file, old, new) in [
            (
                File::Patroni,
                "  hosts: 10.0.0.1:1,10.0.0.2:1,10.0.0.12:1",
                "  hosts: 10.0.0.2:1,10.0.0.3:1,10.0.0.12:1",
            ),
            (File::Patroni, "  - host all all 10.0.0.1/32 md5 # ä", "  - host all all 10.0.0.2/32 md5 # ä"),
            (File::Patroni, "name: db1\n  a: db1:1 /data/db1 db1.x", "name: db1\n  a: pg1:1 /data/db1 db1.x"),
            (File::Patroni, "  a: '[fd::1]:1,[fd::1:5]:1'", "  a: '[fd::9]:1,[fd::1:5]:1'"),
            (File::VipManager, "trigger-value: db1\n- http://db1:1", "trigger-value: db1\n- http://pg1:1"),
        ] {
            assert_eq!(file.with_addresses(old, &moved), new);
        }
    }

    #[test]
    fn each_form_of_the_list_is_replaced() {
        let hosts = ["b:1".to_owned(), "[::2]:1".to_owned()];
        let around =
            |list: &str| format!("etcd3:\n  protocol: https\n{list}\n  # CA\n  cacert: x\nctl:\n  host: y\n");
        let expected = around(&format!("  hosts: \"b:1,[::2]:1\"  {MARK}"));
        for list in
            ["  host: a:1", "  hosts:\n  - a:1\n\n  - c:1", "  hosts:\n    - a:1", "  hosts: [a:1,\n    c:1]"]
        {
            assert_eq!(with_hosts(&around(list), &hosts).as_ref(), Some(&expected), "{list}");
        }
        assert_eq!(with_hosts(&around("  url: https://a:1\n  host: b"), &hosts), Some(expected));
    }
}
