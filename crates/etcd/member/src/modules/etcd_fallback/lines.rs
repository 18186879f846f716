//! Names the lines of a file that have changed, for what a comparison of settings does not show.

/// Parts of the keys whose values may have a secret.
const PRIVATE: [&str; 4] = ["password", "environment", "credential", "exec"];

/// A sentence for each line that only one of the texts has. Comments are left out, as are the settings in `known`, and
/// those that a member with data ignores.
pub(super) fn changed(path: &str, former: &str, present: &str, known: &[String]) -> Vec<String> {
    let mut all = Vec::new();
    for (text, other, verb) in
        [(present, former, "has the new line"), (former, present, "no longer has the line")]
    {
        for line in text.lines().filter(|line| !other.lines().any(|it| it == *line)) {
            let line = line.trim();
            let key = line.split([':', '=']).next().unwrap_or_default().trim();
            let is_known = |name: &String| name == key || name.strip_prefix("peer-") == Some(key);
            if line.is_empty()
                || line.starts_with('#')
                || key.starts_with("initial-cluster")
                || known.iter().any(is_known)
            {
                continue;
            }

            // A line without such a key may continue one that is private.
            let has_key =
                key != line && key.starts_with(char::is_alphabetic) && key.contains(char::is_lowercase);
            if !has_key || !key.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') {
                all.push(format!("{path} {verb} …"));
            } else if PRIVATE.iter().any(|part| line.to_lowercase().contains(part)) {
                all.push(format!("{path} {verb} `{key}`…"));
            } else {
                all.push(format!("{path} {verb} `{line}`"));
            }
        }
    }
    all.dedup();
    all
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
        let lines = changed("f", "", present, &[]);
        assert!(lines.len() > 2 && !lines.concat().contains("hunter2"), "{lines:?}");
    }
}
