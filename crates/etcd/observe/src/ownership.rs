//! Decides what a run may do to a member that another tool has set up, and with that tool's inventory.
//!
//! In: the author that the member's host names, and the host's variables. Out: a refusal, or none.
//!
//! **Invariant:** such files are replaced only if the user has decided so. An inventory that merely has the host is no
//! decision: it may be the other tool's own.
//!
//! Not here: who the author is (`crates/etcd/member/src/examiner/author.rs`).

use crate::context::cluster::{expression, value};
use quorate_vars::TaskScope;
use std::io::BufRead as _;

/// The variable by which `quorate import` marks its inventories. Its value is the format, 1.
const IMPORTED_FORMAT: &str = "quorate_imported";
/// Inventories of earlier releases lack that variable. This is how their first line continues.
const IMPORTED: [&str; 2] = [", as it was found running.", ", imported from its running members."];

/// Why a run must not write the files of this host's member, which `author` has set up.
pub fn refusal(scope: &TaskScope, author: &str) -> Option<String> {
    // With true, the roles leave the files alone. False is a takeover.
    if scope.is_given("etcd_keep") || is_imported(scope) {
        return None;
    }

    let host = &scope.host;
    Some(format!(
        "the member on {host} was set up by {author}, and Quorate rewrites only its own files. Nothing was changed. To work \
         with the member as it is, set `etcd_keep: true`. To let Quorate replace its files, run `quorate import {host}` in \
         an empty folder, and set `etcd_keep: false` there"
    ))
}

/// An imported inventory has the members' own settings, and up to 0.6.0, deleting its `etcd_keep` was the takeover.
pub(crate) fn is_imported(scope: &TaskScope) -> bool {
    if scope.is_given(IMPORTED_FORMAT) {
        return value(scope, IMPORTED_FORMAT).is_some_and(|it| it.is_truthy());
    }

    let Some(path) = expression(scope, "{{ inventory_file }}") else { return false };
    let Ok(file) = std::fs::File::open(path) else { return false };

    let mut comments = std::io::BufReader::new(file).lines().map_while(Result::ok).take(10);
    comments.any(|line| line.contains("# Cluster ") && IMPORTED.iter().any(|words| line.contains(words)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::cluster::tests::context;

    #[test]
    fn only_a_decision_of_the_user_is_a_takeover() {
        let hosts = "etcd: { hosts: { a: { etcd_seq: 1 } }, vars: { etcd_cluster: etcd } }\n";
        let refusal = |inventory: &str, extra: &[&str]| {
            let dir = tempfile::tempdir().unwrap();
            refusal(&context(dir.path(), inventory, extra).scope("a"), "Pigsty")
        };

        let text = refusal(hosts, &[]).unwrap();
        assert!(text.contains("set up by Pigsty") && text.contains("quorate import a"), "{text}");
        assert_eq!(refusal(hosts, &["etcd_keep=false"]), None);
        let stored = include_str!("../../../../tests/stored/imported.yml").replace("10.10.10.11", "a");
        assert_eq!(refusal(&stored.replace("etcd_keep: true", "").replace("# Cluster", "#"), &[]), None);
        assert_eq!(refusal(&hosts.replace("vars: {", "vars: { quorate_imported: 1,"), &[]), None);
        assert_eq!(refusal(&format!("# Cluster etcd, as it was found running. More.\n{hosts}"), &[]), None);
        assert_eq!(
            refusal(&format!("# Cluster etcd, imported from its running members.\n{hosts}"), &[]),
            None
        );
    }
}
