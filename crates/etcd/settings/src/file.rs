//! etcd's configuration file, read as etcd reads it.
//!
//! In: the bytes of the file. Out: the settings by the names of their flags.
//!
//! etcd converts the first YAML document to JSON, and matches its keys without regard to case. It accepts UTF-16, a
//! byte-order mark, any line ends, and keys that it does not know.

use crate::Settings;
use crate::releases::{Kind, known};
use quorate_value::{FileId, Value, encoding, str_of};
use quorate_yaml::{Node, ParseOptions};
use std::collections::BTreeMap;

/// Settings that etcd reads only in the sections for TLS.
const TLS: [&str; 7] = [
    "auto-tls",
    "client-cert-file",
    "client-key-file",
    "cert-file",
    "key-file",
    "trusted-ca-file",
    "client-cert-auth",
];
/// Settings that are whole numbers. etcd also accepts them in a form such as `8e9`.
const NUMBERS: [&str; 3] = ["quota-backend-bytes", "heartbeat-interval", "election-timeout"];

/// Why etcd cannot start with a configuration file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FileError {
    /// The message of the parser.
    #[error("the configuration file of etcd is not valid YAML: {0}")]
    Yaml(String),
    /// It is a list or a scalar.
    #[error("the configuration file of etcd is not a mapping")]
    Shape,
}

/// The settings in a file that may have a mistake. It still shows where its member has its data and its ports.
pub fn readable_part(bytes: &[u8]) -> Settings {
    from_file(bytes).unwrap_or_else(|_| {
        let top = bytes.split(|byte| *byte == b'\n').filter(|line| !line.starts_with(b" "));
        top.filter_map(|line| from_file(line).ok()).flatten().collect()
    })
}

/// The settings in a configuration file.
pub fn from_file(bytes: &[u8]) -> Result<Settings, FileError> {
    let bytes = encoding::to_utf8(bytes).map_err(|why| FileError::Yaml(why.to_string()))?;
    let text = first_document(&String::from_utf8_lossy(&bytes));
    let options = ParseOptions { trusted: false, local_tags: false };
    let root = quorate_yaml::parse_with(&text, FileId::default(), options)
        .map_err(|e| FileError::Yaml(e.to_string()))?
        .root;
    if root.as_mapping().is_none() && !root.is_null() {
        return Err(FileError::Shape);
    }
    let mut settings = BTreeMap::new();
    for (name, node) in entries(&root) {
        match name.as_str() {
            "client-transport-security" | "peer-transport-security" => {
                let prefix = if name.starts_with("peer") { "peer-" } else { "" };
                let known = entries(node).filter(|(name, _)| TLS.contains(&name.as_str()));
                settings.extend(
                    known.filter_map(|(name, node)| Some((format!("{prefix}{name}"), value(&name, node)?))),
                );
            }
            other if TLS.contains(&other.trim_start_matches("peer-")) => {}
            _ => settings.extend(value(&name, node).map(|value| (name, value))),
        }
    }
    Ok(settings)
}

/// The text up to the end of its first document, with LF as line ends.
fn first_document(text: &str) -> String {
    let is_marker = |line: &str, marker: &str| {
        line.strip_prefix(marker).is_some_and(|rest| rest.is_empty() || rest.starts_with([' ', '\t']))
    };
    let mut has_begun = false;
    let lines = encoding::lines(text).take_while(|line| {
        let ends = has_begun && (is_marker(line, "---") || is_marker(line, "..."));
        has_begun |= !line.trim().is_empty() && !line.trim_start().starts_with(['#', '%']);
        !ends
    });
    lines.flat_map(|line| [line, "\n"]).collect()
}

/// The entries of a mapping with keys in lower case, in the order in which etcd applies them.
fn entries(node: &Node) -> impl Iterator<Item = (String, &Node)> {
    let all = node.as_mapping().into_iter().flat_map(quorate_yaml::Mapping::iter);
    let sorted: BTreeMap<String, &Node> =
        all.map(|(key, entry)| (key.json_text().into_owned(), &entry.value)).collect();
    sorted.into_iter().map(|(name, node)| (name.to_lowercase(), node))
}

fn value(name: &str, node: &Node) -> Option<String> {
    if known(name).is_some_and(|row| row.1 == Kind::List) {
        return Some(node.to_value().as_list()?.iter().map(str_of).collect::<Vec<_>>().join(","));
    }
    node.as_scalar().filter(|_| !node.is_null())?;
    let text = match node.to_value() {
        Value::Bool(flag) => flag.to_string(),
        other => str_of(&other),
    };
    let number = text.replace('_', "").parse::<f64>().ok().filter(|_| NUMBERS.contains(&name));
    Some(number.map_or(text, |number| format!("{number:.0}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_gives_the_same_settings() {
        let plain = "name: a\nquota-backend-bytes: 8000000000\nclient-transport-security:\n  cert-file: /c\n";
        let expected = from_file(plain.as_bytes()).unwrap();
        assert_eq!(expected.values().collect::<Vec<_>>(), ["/c", "a", "8000000000"]);
        let marked = format!("\u{feff}{plain}");
        let texts = [
            marked.clone(),
            plain.trim_end().to_owned(),
            plain.replace('\n', "\r\n"),
            plain.replace('\n', "\r"),
            plain.replace("8000000000", "8e9"),
            plain.replace("8000000000", "8_000_000_000 # 8 GB"),
            plain.replace("name:", "Name:").replace("cert-file", "CERT-FILE"),
            format!("%YAML 1.1\n# member a\n---\n{plain}---\nname: [other\n"),
            format!("name: old\n{plain}cert-file: /ignored\nunknown: {{name: b}}\nwal-dir:\n"),
            format!("common: &all {{name: a}}\n<<: *all\n{}", plain.replace("name: a\n", "")),
            "{\n\t\"name\":\"a\",\n\t\"quota-backend-bytes\":\t8.0e+9,\n\t\"client-transport-security\": {\"cert-file\": \"/c\"}\n}".to_owned(),
        ];
        let wide =
            [u16::to_le_bytes, u16::to_be_bytes].map(|order| marked.encode_utf16().flat_map(order).collect());
        for bytes in texts.map(String::into_bytes).iter().chain(&wide) {
            assert_eq!(from_file(bytes).as_ref(), Ok(&expected), "{}", String::from_utf8_lossy(bytes));
        }
        assert_eq!(from_file(b"# nothing\n"), Ok(BTreeMap::new()));
    }

    #[test]
    fn booleans_are_spelled_as_in_flags() {
        assert_eq!(from_file(b"a: true\nb: Off").unwrap().values().collect::<Vec<_>>(), ["true", "false"]);
    }

    #[test]
    fn peers_have_their_own_section() {
        let text =
            b"client-transport-security: {cert-file: /c}\npeer-transport-security:\n  cert-file: '/p'\n";
        let settings = from_file(text).unwrap();
        assert_eq!([&settings["cert-file"], &settings["peer-cert-file"]], ["/c", "/p"]);
    }

    #[test]
    fn one_mistake_hides_no_other_setting() {
        let text = b"name: [a\ndata-dir: \"/data\"\nother:\n  wal-dir: /no\n";
        assert!(from_file(text).is_err());
        assert_eq!(readable_part(text), Settings::from([("data-dir".into(), "/data".into())]));
    }
}
