//! Asks Patroni to move a primary.
//!
//! Not here: whether a replica can take over (`quorate_postgres`), and the wait for the new primary.

use super::host::Instance;
use crate::context::cluster::EtcdContext;
use quorate_planner::clients::Patroni;
use quorate_value::quote::shell;

/// Asks for a switchover to the `candidate`. Returns the last sentence of `patronictl`, whose exit status does not show
/// whether it was done.
pub async fn request(context: &EtcdContext, primary: &Instance, candidate: &str) -> String {
    let printed = primary.patronictl(context, &words(primary, candidate)).await;
    let printed = printed.unwrap_or_else(|error| error.to_string());
    printed.lines().rfind(|line| !line.starts_with(['+', '|'])).unwrap_or_default().to_owned()
}

/// With Citus, this command does not take the group from the file; the prefix ends with it.
fn words(primary: &Patroni, candidate: &str) -> String {
    let group = match primary.prefix.trim_end_matches('/').rsplit_once('/') {
        Some((_, group)) if primary.has_group => format!(" --group {}", shell(group)),
        _ => String::new(),
    };
    format!("switchover --force{group} --candidate {}", shell(candidate))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn switchover_names_the_group_of_citus_and_the_candidate() {
        let words = |prefix: &str, has_group, candidate| {
            words(&Patroni { prefix: prefix.to_owned(), has_group, ..Patroni::default() }, candidate)
        };
        assert_eq!(words("/service/shop/0/", true, "b"), "switchover --force --group 0 --candidate b");
        assert_eq!(words("/service/7/", false, "a b"), "switchover --force --candidate 'a b'");
    }
}
