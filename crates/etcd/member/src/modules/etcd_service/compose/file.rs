//! Writes a setting of etcd into the text of a compose file.
//!
//! **Invariant:** a text is returned only if it reads as the old one with just that setting changed. So a line that
//! several services share through an anchor is never changed, and comments stay.

use quorate_settings::{Settings, flags, variable};
use quorate_value::{FileId, to_json};
use quorate_yaml::{Node, ParseOptions};
use serde_json::Value as Json;

/// A new value for a service.
pub(super) struct Setting<'a> {
    pub(super) service: &'a str,
    /// The name of its flag.
    pub(super) name: &'a str,
    pub(super) value: &'a str,
    /// etcd gets it as a flag now. Otherwise it becomes a variable.
    pub(super) is_flag: bool,
}

/// What a file says.
#[derive(Debug, PartialEq)]
struct Meaning {
    flags: Settings,
    variables: Settings,
    /// All but the command and the environment of the service.
    rest: Json,
}

fn parse(text: &str) -> Option<Node> {
    let options = ParseOptions { trusted: false, local_tags: true };
    Some(quorate_yaml::parse_with(text, FileId::default(), options).ok()?.root)
}

fn plain(value: &Json) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

impl Setting<'_> {
    fn meaning(&self, text: &str) -> Option<Meaning> {
        let mut rest: Json = serde_json::from_str(&to_json(&parse(text)?.to_value())).ok()?;
        let service = rest.get_mut("services")?.get_mut(self.service)?.as_object_mut()?;
        let mut items = |key: &str| match service.remove(key) {
            Some(Json::Array(items)) => items.iter().map(plain).collect(),
            Some(Json::Object(all)) => {
                all.iter().map(|(name, value)| format!("{name}={}", plain(value))).collect()
            }
            Some(Json::String(text)) => vec![text],
            _ => Vec::new(),
        };
        let command = [items("entrypoint"), items("command")].concat().join(" ").replace(['"', '\''], "");
        let words: Vec<String> = command.split_whitespace().map(str::to_owned).collect();
        let pair = |item: &String| {
            let (name, value) = item.split_once('=').unwrap_or((item, "$"));
            (name.to_owned(), value.to_owned())
        };
        let variables = items("environment").iter().map(pair).collect();
        Some(Meaning { flags: flags(&words), variables, rest })
    }

    /// Its name as it is written, and the settings of its kind.
    fn among<'m>(&self, meaning: &'m mut Meaning) -> (String, &'m mut Settings) {
        if self.is_flag {
            (self.name.to_owned(), &mut meaning.flags)
        } else {
            (variable(self.name), &mut meaning.variables)
        }
    }

    pub(super) fn has_service(&self, text: &str) -> bool {
        self.meaning(text).is_some()
    }

    pub(super) fn is_in(&self, text: &str) -> bool {
        self.meaning(text).is_some_and(|mut meaning| {
            let (name, settings) = self.among(&mut meaning);
            settings.contains_key(&name)
        })
    }

    /// The text with this value. `None` also if Compose takes the old one from a variable.
    pub(super) fn write(&self, text: &str) -> Option<String> {
        let mut wanted = self.meaning(text)?;
        let (name, settings) = self.among(&mut wanted);
        let candidates: Vec<String> = match settings.insert(name.clone(), self.value.to_owned()) {
            Some(old) if old.contains('$') => return None,
            Some(old) => replacements(text, &name, &old, self.value).collect(),
            None if self.is_flag => return None,
            None => self.added(text).into_iter().collect(),
        };
        candidates.into_iter().find(|new| self.meaning(new).as_ref() == Some(&wanted))
    }

    /// The text with the variable above the service's first one.
    fn added(&self, text: &str) -> Option<String> {
        let (root, name, value) = (parse(text)?, variable(self.name), self.value);
        let service = root.get("services")?.get(self.service)?;
        let first_key = |node: &Node| {
            node.as_mapping()?
                .iter()
                .map(|(_, it)| it.key.span.line)
                .filter(|line| *line >= node.span.line)
                .min()
        };
        let (line, new) = match service.get("environment") {
            Some(list) if list.as_sequence().is_some() => {
                (list.as_sequence()?.first()?.span.line, vec![format!("- {name}={value}")])
            }
            Some(mapping) => (first_key(mapping)?, vec![format!("{name}: \"{value}\"")]),
            None => (first_key(service)?, vec!["environment:".to_owned(), format!("  {name}: \"{value}\"")]),
        };
        let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
        let at = (line as usize).checked_sub(1)?;
        let indent = " ".repeat(lines.get(at)?.chars().take_while(|c| *c == ' ').count());
        let end = if text.contains("\r\n") { "\r\n" } else { "\n" };
        lines.splice(at..at, new.iter().map(|line| format!("{indent}{line}{end}")));
        Some(lines.concat())
    }
}

/// For each place of a name, the text in which the first `old` after it is `new`.
pub(crate) fn replacements<'a>(
    text: &'a str,
    name: &'a str,
    old: &'a str,
    new: &'a str,
) -> impl Iterator<Item = String> {
    text.match_indices(name).filter_map(move |(at, _)| {
        let (head, tail) = text.split_at(at + name.len());
        tail.contains(old).then(|| format!("{head}{}", tail.replacen(old, new, 1)))
    })
}

/// The lines that only one of two texts has, each with its mark.
pub(super) fn difference(old: &str, new: &str) -> Vec<String> {
    let only_in = |mark: char, text: &str, other: &str| {
        let mut others: Vec<&str> = other.lines().collect();
        let is_own =
            |line: &&str| others.iter().position(|it| it == line).map(|at| others.remove(at)).is_none();
        text.lines().filter(is_own).map(|line| format!("{mark} {}", line.trim())).collect::<Vec<_>>()
    };
    [only_in('-', old, new), only_in('+', new, old)].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lines that change in a file with this service `etcd` below another one.
    fn changed(service: &str, is_flag: bool) -> Option<Vec<String>> {
        let text = format!(
            "x-shared: &shared\n  environment:\n    - ETCD_MAX_WALS=5\nservices:\n  other:\n    <<: *shared\n    \
             command: etcd --max-wals=5\n  etcd:\n    image: etcd  # max-wals 5\n{service}"
        );
        let new = Setting { service: "etcd", name: "max-wals", value: "7", is_flag }.write(&text)?;
        assert!(
            new.contains("command: etcd --max-wals=5\n  etcd:\n") && new.contains("# max-wals 5\n"),
            "{new}"
        );
        Some(difference(&text, &new))
    }

    #[test]
    fn value_is_changed_where_it_is_written() {
        for (service, is_flag, line) in [
            ("    command: etcd -name 5 -max-wals 5\n", true, "+ command: etcd -name 5 -max-wals 7"),
            ("    command: >\n      etcd\n      --max-wals=5\n", true, "+ --max-wals=7"),
            ("    command: [etcd, --max-wals, \"5\"]\n", true, "+ command: [etcd, --max-wals, \"7\"]"),
            ("    environment:\n      - ETCD_MAX_WALS=5 # few\n", false, "+ - ETCD_MAX_WALS=7 # few"),
            ("    environment: {ETCD_MAX_WALS: '5'}\n", false, "+ environment: {ETCD_MAX_WALS: '7'}"),
        ] {
            let lines = changed(service, is_flag).unwrap();
            assert_eq!((lines.len(), lines[1].as_str()), (2, line));
        }
    }

    #[test]
    fn missing_setting_becomes_a_variable() {
        assert_eq!(changed("    environment:\n    - A=b\n", false).unwrap(), ["+ - ETCD_MAX_WALS=7"]);
        assert_eq!(changed("    environment:\n      A: b\n", false).unwrap(), ["+ ETCD_MAX_WALS: \"7\""]);
        assert_eq!(changed("", false).unwrap(), ["+ environment:", "+ ETCD_MAX_WALS: \"7\""]);
    }

    #[test]
    fn shared_and_computed_values_stay() {
        assert_eq!(changed("    <<: *shared\n", false), None);
        assert_eq!(changed("    environment:\n      - ETCD_MAX_WALS=${WALS}\n", false), None);
        assert_eq!(changed("    environment:\n      - ETCD_MAX_WALS\n", false), None);
        assert_eq!(changed("", true), None, "the image or a script has the flag");
    }
}
