//! Flags and environment variables. A flag comes before a variable, and the last of two equal flags counts.

use crate::Settings;

/// Whether a flag takes no value from the next word.
pub fn is_switch(flag: &str) -> bool {
    crate::releases::known(flag).is_some_and(|row| row.1 == crate::releases::Kind::Bool)
}

/// The environment variable for a flag.
pub fn variable(flag: &str) -> String {
    format!("ETCD_{}", flag.to_uppercase().replace('-', "_"))
}

/// Whether a file has the name of etcd's server, such as `etcd` or `etcd-3.5.9`.
pub fn is_server(program: &str) -> bool {
    let rest = program.rsplit('/').next().and_then(|name| name.strip_prefix("etcd"));
    rest.is_some_and(|rest| rest.chars().all(|c| c.is_ascii_digit() || "-_.v".contains(c)))
}

/// The program and its flags among the words of a command line or a script.
pub fn server_command(words: &[String]) -> Option<Vec<String>> {
    let is_script = words.iter().take(3).any(|word| word == "-c");
    let split = words.iter().flat_map(|word| word.split(move |c: char| is_script && c.is_whitespace()));
    let words: Vec<&str> = split.filter(|word| !word.is_empty() && *word != "\\").collect();
    let is_program = |at: &usize| {
        let is_value = *at > 0
            && words[at - 1].starts_with("--")
            && !words[at - 1].contains('=')
            && words[at - 1] != "--";
        let is_executed = *at > 0 && words[at - 1] == "exec";
        let has_flags = words
            .get(at + 1)
            .is_none_or(|next| next.starts_with(['-', '$']) || (is_executed && is_redirection(next)));
        is_server(words[*at]) && has_flags && !is_value
    };
    let start = (0..words.len()).find(is_program)?;
    let is_part = |at: &usize| {
        words[*at].starts_with(['-', '$']) || words[at - 1].starts_with('-') && !words[at - 1].contains('=')
    };
    let flags = (start + 1..words.len()).take_while(is_part);
    Some([start].into_iter().chain(flags).map(|at| words[at].to_owned()).collect())
}

fn is_redirection(word: &str) -> bool {
    word.trim_start_matches(['1', '2', '&']).starts_with(['>', '<'])
}

/// The settings of a program with these flags and this environment.
pub fn from_command(command: &[String], variables: &[(String, String)]) -> Settings {
    let variable = |(name, value): &(String, String)| {
        Some((name.strip_prefix("ETCD_")?.to_lowercase().replace('_', "-"), value.clone()))
    };
    let mut settings: Settings = variables.iter().filter_map(variable).collect();
    settings.extend(flags(command));
    settings
}

/// The flags of a command line, with one or two dashes.
pub fn flags(command: &[String]) -> Settings {
    let (mut words, mut flags) = (command.iter().peekable(), Settings::new());
    while let Some(word) = words.next() {
        let Some(flag) = word.strip_prefix('-').map(|flag| flag.trim_start_matches('-')) else { continue };
        let (name, value) = flag.split_once('=').unwrap_or_else(|| {
            (
                flag,
                words.next_if(|it| !it.starts_with('-') && !is_switch(flag)).map_or("true", String::as_str),
            )
        });
        flags.insert(name.to_owned(), value.to_owned());
    }
    flags
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tools_of_etcd_are_not_its_server() {
        assert!(["etcd", "/opt/bin/etcd", "/usr/bin/etcd-v3.5.9"].into_iter().all(is_server));
        assert!(!["/usr/bin/etcdctl", "etcd-backup", "/etcd/run", "etcd.conf"].into_iter().any(is_server));
    }

    #[test]
    fn last_flag_comes_before_earlier_ones_and_variables() {
        let words = ["etcd", "--name=a", "-name", "b", "--force-new-cluster", "$@"].map(str::to_owned);
        let variables =
            [("ETCD_NAME", "c"), ("ETCD_DATA_DIR", "/d")].map(|(name, value)| (name.into(), value.into()));
        assert_eq!(from_command(&words, &variables).values().collect::<Vec<_>>(), ["/d", "true", "b"]);
    }
}
