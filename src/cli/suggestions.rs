//! Words that users may type as a command, and the commands that do what they mean.
//!
//! In: a word that is not a command. Out: lines to choose from. Nothing is run: the user sees first what each command
//! does.

/// Words that mean the same, and commands for them, each with a description.
type Guess = (&'static [&'static str], &'static [(&'static str, &'static str)]);

#[rustfmt::skip] // read in columns
const GUESSES: &[Guess] = &[
    (&["create", "bootstrap", "install", "deploy", "apply", "converge", "up", "reconfigure", "edit", "configure"], &[
        ("quorate plan sync", "show what would change to match the inventory"),
        ("quorate sync", "make these changes: create clusters, and add, remove and restart members")]),
    (&["members", "member", "health", "healthy", "info", "list", "ls", "ps", "show", "top", "watch", "endpoint", "state"], &[
        ("quorate status", "show members, versions, certificates, backups, and what to do next"),
        ("quorate status --watch", "show the same, and keep it up to date")]),
    (&["diagnose", "debug", "test", "verify", "metrics", "perf", "slow", "latency", "bench", "benchmark"], &[
        ("quorate doctor HOST", "find out why a cluster is slow, full or down, and what will fail later"),
        ("quorate status", "show the state of the members")]),
    (&["monitoring", "prometheus", "alerts"], &[("quorate monitor", "let Prometheus scrape the members, and give it alert rules")]),
    (&["ping"], &[("quorate run etcd -m ping", "check that every host can be reached")]),
    (&["log", "logs", "journal", "journalctl"], &[
        ("quorate run HOST -b -a 'journalctl -u etcd -n 50 --no-pager'", "show the log of a member"),
        ("quorate history", "list the runs of Quorate")]),
    (&["ssh", "shell", "exec", "command", "cmd"], &[("quorate run HOST -b -a 'COMMAND'", "run a command on a host, or on a group")]),
    (&["start"], &[("quorate sync", "start stopped members, and replace lost ones")]),
    (&["stop", "halt", "shutdown", "down", "disable"], &[
        ("quorate run HOST -b -m systemd -a 'name=etcd state=stopped'", "stop a member, unless the cluster would lose quorum"),
        ("quorate remove HOST", "remove the member from the cluster permanently")]),
    (&["leader", "move-leader", "elect"], &[
        ("quorate status", "show which member leads"),
        ("quorate run HOST -m etcd_leader -a to=HOST", "move the leadership to a member")]),
    (&["get", "put", "keys", "key", "read", "write"], &[
        ("quorate etcdctl get KEY", "read a key, with etcdctl on a member's host"),
        ("quorate etcdctl get --prefix /", "read all keys"),
        ("quorate etcdctl put KEY VALUE", "write a key")]),
    (&["cert", "certs", "certificate", "certificates", "tls", "ca", "rotate"], &[
        ("quorate renew", "issue new certificates for all members; add --ca for a new CA")]),
    (&["space", "compact", "quota", "defragment", "vacuum"], &[
        ("quorate du", "show what fills the database"),
        ("quorate defrag", "release free space in the database, one member at a time")]),
    (&["alarm", "alarms", "disarm"], &[("quorate defrag --clear-alarm", "free space after a NOSPACE alarm, and clear the alarm")]),
    (&["purge", "clean", "wipe", "teardown", "uninstall", "reset"], &[
        ("quorate destroy", "show what the removal of the whole cluster deletes, and ask"),
        ("quorate remove HOST", "remove one member")]),
    (&["downgrade"], &[("quorate upgrade VERSION --downgrade", "go back one minor version, which etcd supports from 3.6 on")]),
    (&["rollback", "revert", "back"], &[
        ("quorate undo PREFIX", "bring back deleted or changed keys, and keep all other writes"),
        ("quorate history last", "show what the last run changed, including the lines of files"),
        ("quorate sync", "undo a setting, after you restore its old value in the inventory"),
        ("quorate restore FILE", "return the data to a snapshot; later writes are lost")]),
    (&["resume", "continue", "retry", "again"], &[("quorate play --resume last", "continue the last run where it ended")]),
    (&["snapshot", "snapshots", "dump", "export", "save"], &[
        ("quorate backup", "save a snapshot in files/backup"),
        ("quorate backups", "list the snapshots on this controller")]),
    (&["report"], &[
        ("quorate history show last --report report.html", "write the report of the last run"),
        ("quorate play PLAYBOOK --report report.html", "run a playbook, and write its report")]),
    (&["load", "rewind"], &[("quorate restore FILE", "restore a snapshot; later writes are lost")]),
    (&["update", "version-up"], &[
        ("quorate upgrade VERSION", "upgrade etcd, one member at a time"),
        ("quorate sync", "apply changed settings and members")]),
    (&["migrate"], &[("quorate move OLD NEW", "move a member to another host")]),
    (&["delete", "del", "rm", "evict", "leave"], &[("quorate remove HOST", "remove a member from the cluster")]),
    (&["join", "scale", "grow", "expand", "new"], &[("quorate add HOST", "add a host of the inventory as a member")]),
    (&["learner"], &[("quorate play playbooks/etcd-learner.yml -l HOST", "add a member without a vote")]),
    (&["lint", "validate", "syntax"], &[("quorate check", "find mistakes in playbooks, roles and inventories")]),
    (&["diff", "drift", "preview", "dry-run", "compare"], &[
        ("quorate plan sync", "show how the clusters differ from the inventory"),
        ("quorate history last", "show what the last run changed, including the lines of files")]),
    (&["hosts", "groups"], &[("quorate inventory --graph", "show hosts and groups")]),
    (&["facts", "setup", "gather"], &[("quorate run HOST -m setup", "show the facts of a host")]),
    (&["user", "users", "login", "password"], &[("quorate auth", "set up etcd users, roles and authentication from the inventory")]),
    (&["clients", "endpoints"], &[("quorate client NAME", "give an application a certificate and a user"), ("quorate play etcd.yml -t etcd_refresh", "update the lists of members that clients use")]),
    (&["heal", "fix", "repair"], &[
        ("quorate status", "show problems, each with the command that fixes it"),
        ("quorate recover", "rebuild a cluster that has lost most of its members")]),
    (&["playbook"], &[("quorate play PLAYBOOK", "run a playbook")]),
];

/// The commands that a word may mean, as lines with their descriptions; `None` for any other word.
pub(super) fn commands_for(word: &str) -> Option<String> {
    let word = word.to_lowercase();
    let (_, commands) = GUESSES.iter().find(|(words, _)| words.contains(&word.as_str()))?;
    let width = commands.iter().map(|(command, _)| command.chars().count()).max()?;
    let one = |(command, does): &(&str, &str)| match width {
        // the description of a long command is on the next line
        60.. => format!("  {command}\n      {does}"),
        _ => format!("  {command:<width$}   {does}"),
    };
    Some(commands.iter().map(one).collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_guess_leads_to_commands_that_exist() {
        let mut seen = std::collections::HashSet::new();
        for (words, commands) in GUESSES {
            for word in *words {
                assert!(seen.insert(*word), "{word} is there twice");
                let known = crate::cli::command::Command::named(word).is_some();
                assert!(!known, "{word}");
            }
            for (command, _) in *commands {
                let mut parts = command.split(' ').skip(1);
                let name = parts.next().unwrap_or_default();
                let known = crate::cli::command::Command::named(name).is_some();
                assert!(known, "{command}");
                for playbook in parts.filter(|part| part.starts_with("playbooks/")) {
                    assert!(
                        quorate_vars::shipped::PROJECT.iter().any(|(path, _)| *path == playbook),
                        "{command}"
                    );
                }
            }
        }
    }
}
