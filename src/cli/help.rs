//! `quorate help`: prints the list of commands, the help of one command, or the meaning of a message code.

use super::command::{self, Command};
use super::status;
use quorate_playbook::codes::CODES;
use quorate_report::display;

/// All commands, each with a short description.
pub(super) const HELP: &str =
    "quorate: Ansible-style playbooks for the lifecycle of etcd clusters and their clients

Begin:
  quorate init [FOLDER]         create a project: inventory.yml, ./etcd.yml and ./pgsql.yml
  quorate import HOST           write the inventory of a running cluster
  quorate play PLAYBOOK…        run playbooks; ./etcd.yml -t TAG -l HOST does that, too
  quorate sync                  make the cluster and its clients match the inventory

Look, without changing anything:
  quorate status [CLUSTER…]     show the state of each cluster, and what to do next
  quorate doctor [HOST…]        find out why a cluster is slow, full or down; needs only ssh
  quorate plan PLAYBOOK…        show what a playbook or a command would change
  quorate graph PLAYBOOK        show what each tag may change, and where hosts wait
  quorate check [PATH…]         find errors in playbooks, roles and inventories

Change a cluster (that of inventory.yml, of -i INVENTORY, or for most commands of --host HOST):
  quorate add HOST              add a member
  quorate remove HOST           remove a member
  quorate replace HOST          replace a member whose data is lost
  quorate move [OLD NEW]        move a member to another host, or all to other URLs
  quorate restart [HOST]        restart the members, one at a time
  quorate reboot [HOST]         reboot their hosts, or patch them with a playbook, one at a time
  quorate drain HOST            take a host out of service
  quorate undrain HOST          bring it back
  quorate set NAME=VALUE        change a setting of imported members
  quorate upgrade VERSION       upgrade etcd
  quorate renew                 renew certificates
  quorate auth                  turn authentication on or off, as the inventory has it
  quorate client NAME           give an application its certificate and login
  quorate monitor               set up Prometheus, with alerts
  quorate destroy               remove the whole cluster, after a last snapshot

Keep the data:
  quorate backup                save a snapshot, now or regularly
  quorate backups [CLUSTER…]    list the snapshots on this controller and in the off-site location
  quorate undo PREFIX           bring back deleted or changed keys, and keep all other writes
  quorate restore FILE          replace all data by a snapshot
  quorate recover               rebuild a cluster that has lost its majority
  quorate du [PREFIX]           show what fills the database: values, history and free pages
  quorate defrag                give the free pages back
  quorate etcdctl WORDS…        run etcdctl on a member's host, with its certificates
  quorate patronictl WORDS…     run patronictl beside a Patroni that works, with its file

Work with playbooks:
  quorate run PATTERN -a ARGS   run one module on many hosts
  quorate inventory             show the inventory
  quorate vault                 encrypt and decrypt files and strings
  quorate doc [NAME]            describe modules, filters, lookups and variables
  quorate config                show settings and their sources
  quorate galaxy                install and build roles and collections
  quorate explain VAR|HOST|TASK show where a value comes from, or why a task waits
  quorate history               list, show and compare runs; `play --resume RUN` resumes one
  quorate lab up|ssh|down|…     boot the hosts of an inventory as containers on this computer

More: completions, lsp, man, schema. `quorate help WORD` explains a command or a message code.
For scripts, each operation takes --json, --dry-run, --yes and --allow WHAT.

Called through a symlink with the name of one of Ansible's commands, such as ansible-playbook,
Quorate has its flags, output and exit statuses.";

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
        display::out(&quorate_report::wrap::fitted(&format!("{code}: {what}\n\n{remedy}")));
        return status::DONE;
    }
    if word == "locked" {
        display::out(&quorate_report::wrap::fitted(LOCKED));
        return status::DONE;
    }
    if code.len() == 5 && code.starts_with(['E', 'G', 'W']) && code[1..].bytes().all(|b| b.is_ascii_digit()) {
        display::err(&format!("error: there is no message with the code {code}"));
        return status::USAGE;
    }
    let mut words = args.to_vec();
    words.push("--help".into());
    if Command::named(word).and_then(Command::definition).is_some() {
        return command::run(&words);
    }
    command::report_unknown(Some(word))
}
