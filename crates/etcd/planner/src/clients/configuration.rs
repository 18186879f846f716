//! Changes the settings for etcd in the file of a Patroni or vip-manager that Quorate did not install. All other lines,
//! comments and line ends stay as they are.

/// The comment on each changed line, which is only for people.
pub const MARK: &str = "# changed by Quorate";

/// The lines with their ends, and the index of the one that begins a section. `None` unless the section has the block
/// style.
fn section<'a>(text: &'a str, name: &str) -> Option<(Vec<&'a str>, usize)> {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let begins = |line: &&str| line.trim_start_matches('\u{feff}').strip_prefix(name).is_some_and(is_blank);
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

/// The configuration with the section `etcd` renamed to `etcd3`. A section `etcd3`, which Patroni has ignored beside
/// the other, becomes a comment.
pub fn with_etcd3(text: &str) -> Option<String> {
    let mut is_ignored = false;
    let commented = text.split_inclusive('\n').map(|line| {
        is_ignored = line.starts_with("etcd3:") || is_ignored && (is_blank(line) || indent(line) > 0);
        if is_ignored && !is_blank(line) { format!("# {line}") } else { line.to_owned() }
    });
    let text = &commented.collect::<String>();

    let (mut lines, at) = section(text, "etcd:")?;
    let renamed =
        format!("{}  {MARK}{}", lines[at].trim_end().replacen("etcd:", "etcd3:", 1), end(lines[at]));
    lines[at] = &renamed;
    Some(lines.concat())
}

/// The configuration with these members in the section `etcd3`. `None` unless it has `host` or `hosts` there.
pub fn with_hosts(text: &str, hosts: &[String]) -> Option<String> {
    let (lines, header) = section(text, "etcd3:")?;
    let entries = entries(&lines).filter(|(at, _)| *at > header).take_while(|(_, line)| indent(line) > 0);
    replace(&lines, entries, &["hosts:", "host:"], &format!("\"{}\"", hosts.join(",")))
}

/// The configuration of a vip-manager with these URLs. `None` unless it has `dcs-endpoints`.
pub fn with_dcs_endpoints(text: &str, urls: &[String]) -> Option<String> {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    replace(&lines, entries(&lines), &["dcs-endpoints:"], &format!("[\"{}\"]", urls.join("\", \"")))
}

/// The lines that are not blank, with their indexes.
fn entries<'a>(lines: &[&'a str]) -> impl Iterator<Item = (usize, &'a str)> {
    lines.iter().copied().enumerate().filter(|(_, line)| !is_blank(line))
}

/// Replaces the entry of a mapping that has one of the `keys` by one with the first key.
fn replace<'a>(
    lines: &[&str],
    mapping: impl Iterator<Item = (usize, &'a str)>,
    keys: &[&str],
    value: &str,
) -> Option<String> {
    let entries: Vec<(usize, &str)> = mapping.collect();
    let depth = indent(entries.first()?.1);
    let is_list = |line: &str| keys.iter().any(|key| line.get(depth..).is_some_and(|it| it.starts_with(key)));
    let mut rest = entries.iter().skip_while(|(_, line)| !is_list(line));
    let first = rest.next()?.0;
    let items = rest.take_while(|(_, line)| {
        indent(line) > depth || ["- ", "]"].iter().any(|it| line.trim_start().starts_with(it))
    });
    let last = items.last().map_or(first, |(at, _)| *at);
    let line = format!("{}{} {value}  {MARK}{}", " ".repeat(depth), keys[0], end(lines[0]));
    Some(lines[..first].concat() + &line + &lines[last + 1..].concat())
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
        assert_eq!(with_dcs_endpoints("ip: y\n", &[]), None);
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
        assert_eq!(with_hosts(&around("  url: https://a:1"), &hosts), None);
    }
}
