//! `quorate help`: prints the list of commands, the help of one command, or the meaning of a message code.

use super::status;
use crate::codes::CODES;
use crate::report::display;

/// All commands, each with a short description.
pub(super) const HELP: &str =
    "quorate: Ansible-style playbooks for the lifecycle of etcd clusters and their clients

  quorate play PLAYBOOK…        run playbooks                        ansible-playbook
  quorate run PATTERN -a ARGS   run one module on many hosts         ansible
  quorate inventory             show the inventory                   ansible-inventory
  quorate vault                 encrypt and decrypt files, strings   ansible-vault
  quorate doc [NAME]            describe modules, filters, lookups   ansible-doc
  quorate config                show settings and their sources      ansible-config
  quorate galaxy                install and build roles, collections ansible-galaxy
  quorate plan PLAYBOOK…        show what `play` would change, without changing anything
  quorate status [CLUSTER…]     show the state of each cluster, and what to do next
  quorate doctor [HOST…]        find out why a cluster is slow, full or down; needs only ssh
  quorate backups [CLUSTER…]    list the snapshots on this controller and in the second location
  quorate du [PREFIX]           show what fills the store: current values, history and free pages
  quorate undo PREFIX           bring back deleted or changed keys, and keep all other writes
  quorate etcdctl WORDS…        run etcdctl on a member's host, with its certificates
  quorate history               list, show and compare recorded runs; `play --resume RUN` resumes one
  quorate graph PLAYBOOK        show the order of tasks, and why hosts wait
  quorate explain VAR|HOST|TASK show where a value comes from, or why a task waits
  quorate check [PATH…]         find errors in playbooks, roles and inventories
  quorate init [FOLDER]         create a project: inventory, playbooks and roles for a cluster
  quorate init --bare [FOLDER]  the same without a copy of the playbooks and roles: the program has them
  quorate init --update         give a project the playbooks and roles of this release
  quorate import HOST           write the inventory of a running cluster
  quorate lsp                   run the language server for editors: diagnostics, definitions, hover, rename, completion
  quorate schema WHAT           print the JSON Schema of playbooks or inventories, for editors
  quorate completions SHELL     print completions for bash, zsh or fish
  quorate man FOLDER            write manual pages
  quorate fleet play|join|…     share one run among several controllers through etcd
  quorate lab up|ssh|down|…     boot the hosts of an inventory as systemd containers on this computer
  quorate help COMMAND|CODE     explain a command or a message code

Cluster operations, for inventory.yml, with -i INVENTORY, or most with --host HOST alone (`quorate help replace` explains one,
`quorate plan replace HOST` shows what it would change):
  quorate sync | restart [HOST] | add HOST | remove HOST | replace HOST | move [OLD NEW] | set NAME=VALUE
          upgrade RELEASE | backup | restore FILE | recover | renew | auth | client NAME | defrag | reboot [HOST] | monitor | destroy

Called through a symlink with a name from the right column, Quorate behaves like that Ansible command: same flags, output and
exit codes.";

/// Names of all commands, for `did you mean`.
pub(super) const COMMANDS: &[&str] = &[
    "play",
    "run",
    "inventory",
    "vault",
    "doc",
    "config",
    "galaxy",
    "plan",
    "graph",
    "status",
    "doctor",
    "backups",
    "du",
    "undo",
    "etcdctl",
    "history",
    "explain",
    "check",
    "init",
    "import",
    "lsp",
    "schema",
    "completions",
    "man",
    "lab",
    "fleet",
    "help",
    "version",
];

/// The help for the only refusal whose code is a word.
const LOCKED: &str = "locked: Another run holds the lock of the cluster, or no member grants it.\n\n\
Wait until that run has ended, and run the command again. `quorate status` names the run. The lock of a run that was \
killed expires within 15 seconds.";

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    let Some(word) = args.first() else {
        display::out(HELP);
        return status::DONE;
    };
    let code = word.to_uppercase();
    if let Some((code, what, remedy)) = CODES.iter().find(|(known, ..)| *known == code) {
        display::out(&format!("{code}: {what}\n\n{remedy}"));
        return status::DONE;
    }
    if word == "locked" {
        display::out(LOCKED);
        return status::DONE;
    }
    if code.len() == 5 && code.starts_with(['E', 'G', 'W']) && code[1..].bytes().all(|b| b.is_ascii_digit()) {
        display::err(&format!("error: there is no message with the code {code}"));
        return status::USAGE;
    }
    let mut words = args.to_vec();
    words.push("--help".into());
    let is_command =
        COMMANDS.iter().copied().chain(crate::etcd::commands::operations::names()).any(|name| name == word);
    if is_command && !matches!(word.as_str(), "help" | "version") {
        return super::command(&words);
    }
    super::report_unknown(Some(word))
}
