//! Names the lines of a file that have changed, for what a comparison of settings does not show.

/// Parts of the lines that may have a secret.
const PRIVATE: [&str; 4] = ["password", "environment", "credential", "exec"];

/// A sentence for each line that only one of the texts has, except for the settings in `known`, and those that a member with
/// data ignores.
pub(super) fn changed(path: &str, former: &str, present: &str, known: &[String]) -> Vec<String> {
    let is_known = |key: &str| {
        key.starts_with("initial-cluster")
            || known.iter().any(|name| name == key || name.strip_prefix("peer-") == Some(key))
    };

    let mut all = Vec::new();
    for (text, other, verb) in
        [(present, former, "has the new line"), (former, present, "no longer has the line")]
    {
        for line in text.lines().filter(|line| !other.lines().any(|it| it == *line)).map(str::trim) {
            if public_key(line).is_some_and(|key| !is_known(key)) {
                all.push(format!("{path} {verb} `{line}`"));
            }
        }
    }
    all
}

/// The key of a line of a unit or of etcd. `None` for a comment, a variable, and a line that may have or continue a secret.
fn public_key(line: &str) -> Option<&str> {
    let (key, value) = line.split_once([':', '='])?;
    let is_key = key.starts_with(char::is_alphabetic)
        && key.contains(char::is_lowercase)
        && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let is_private = value.contains('=') || PRIVATE.iter().any(|part| line.to_lowercase().contains(part));
    (is_key && !is_private).then_some(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_no_setting_explains_are_named() {
        let former = "# old\nmax-wals: 5\nx:\n  crl-file: /a\ninitial-cluster-state: new\n";
        let present = "max-wals: 7\nx:\n  AllowedCN: root\n\ninitial-cluster-state: existing\n";
        assert_eq!(
            changed("f", former, present, &["max-wals".to_owned()]),
            ["f has the new line `AllowedCN: root`", "f no longer has the line `crl-file: /a`"]
        );
    }

    #[test]
    fn value_that_may_be_a_secret_is_not_shown() {
        let present = "Environment=A=hunter2 \\\n  TOKEN=hunter2\ndiscovery-password: hunter2\nExecStartPre=login \\\n  hunter2\n";
        let present = format!("{present}Enviroment=A=hunter2\nNice=1\n");
        assert_eq!(changed("f", "", &present, &[]), ["f has the new line `Nice=1`"]);
    }
}
