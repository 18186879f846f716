//! The catalogue of the codes that messages have: what each code means, and what to do.
//!
//! `quorate help CODE` prints its entries, and `docs/reference/errors.md` is generated from it. A diagnostic without a
//! suggestion gets the one from the catalogue.
//!
//! **Invariant:** the catalogue has exactly the codes that messages can have. Checked below by searching the sources.
//! The cases in `tests/cli/codes.txt` cause a message with each code (for codes of the guard: the cases in
//! `crates/etcd/cluster`).

/// A code, its meaning, and what to do.
pub type Code = (&'static str, &'static str, &'static str);

/// All codes.
#[rustfmt::skip] // a table
pub const CODES: &[Code] = &[
    ("E0100", "The file is not valid YAML.", "Check the place that is shown; the line before it is often the cause."),
    ("E0101", "A file cannot be read.", "Check its path and its permissions."),
    ("E0102", "A file is not UTF-8 text.", "Save it as UTF-8. For a binary file, use the module `copy`."),
    ("E0103", "A variables file does not contain a mapping.", "Write `name: value` lines."),
    ("E0104", "A playbook must be a list of plays.", "Start each play with `- hosts: …`. A list of tasks belongs in a role, or below `tasks:`."),
    ("E0105", "`import_playbook` needs the path of one playbook.", "Write `- import_playbook: other.yml`."),
    ("E0106", "A play has no `hosts`.", "Add `hosts: …`."),
    ("E0107", "Unknown keyword in a play, block, role or task.", "Check its spelling and its indentation: a keyword with the wrong indentation belongs to another play, block or task."),
    ("E0110", "A playbook imports itself, directly or through other playbooks, or it has too many imports.", "Remove one of the imports."),
    ("E0111", "An encrypted file cannot be decrypted.", "Pass its password: --vault-password-file, --vault-id or -J."),
    ("E0112", "The name of an import depends on a host. Imports are read before any host is known.", "Use `include_tasks` or `include_role`, or set the variable with -e."),
    ("E0120", "An entry of `roles` has no role name.", "Write the name, or `role: name` with its parameters."),
    ("E0121", "The role was not found.", "Check its name, `roles/` beside the playbook, and `roles_path` (`quorate config dump`)."),
    ("E0122", "A role depends on itself, directly or through other roles, or a play has too many roles.", "Remove one of the dependencies from meta/main.yml."),
    ("E0123", "A role does not have this file, or the file has the wrong content.", "Check `tasks_from`, `vars_from` and similar options."),
    ("E0124", "`import_role` and `include_role` need the name of a role.", "Write `name: ROLE` below it."),
    ("E0125", "An import or include has an unknown option.", "To set keywords for its tasks, write them next to the import or include, or below `apply`."),
    ("E0130", "Tasks must be a list of mappings.", "Start each task with `- name: …`."),
    ("E0131", "`rescue` and `always` are only valid beside `block`.", "Put the tasks that they apply to below `block:`."),
    ("E0132", "An import cannot have a loop: it is read once, before the run.", "Use `include_tasks` or `include_role` with `loop`."),
    ("E0133", "`import_tasks` has no file name.", "Write `- import_tasks: file.yml`."),
    ("E0134", "A task file imports itself, directly or through other files, or a play has too many imports.", "Use `include_tasks` with a condition, or remove one of the imports."),
    ("E0135", "`listen` is only valid for handlers.", "Move the task below `handlers`, or remove `listen`."),
    ("E0136", "The name in `register` is not a valid variable name.", "Use letters, digits and underscores, and do not start with a digit."),
    ("E0137", "A task has both `loop` and `with_…`.", "Keep one of them."),
    ("E0138", "A task has no module.", "Add a module, or check its spelling and its indentation."),
    ("E0139", "A task has two modules.", "Split it into two tasks."),
    ("E0140", "The module was not found.", "Check its spelling. `quorate doc -l` lists the built-in modules."),
    ("E0141", "The arguments of a module have the wrong type.", "Write them as a mapping below the module, or as name=value."),
    ("E0142", "The arguments of a module cannot be split into name=value pairs.", "Check quotes and braces."),
    ("E0143", "The module does not accept free-form arguments.", "Write name=value, or a mapping."),
    ("E0144", "`args` must be a mapping.", "Write `name: value` lines below it."),
    ("E0145", "The module has no argument with this name.", "Check its spelling. `quorate doc MODULE` lists the arguments."),
    ("E0146", "A required argument is missing.", "Add it. `quorate doc MODULE` explains it."),
    ("E0147", "An argument has a value that the module does not accept.", "Use one of the listed values, or a value of the right type."),
    ("E0150", "`vars` must be a mapping.", "Write `name: value` lines below it."),
    ("E0151", "A variable name is not valid.", "Use letters, digits and underscores, and do not start with a digit."),
    ("E0152", "A name must be a string.", "Put it in quotes."),
    ("E0153", "Tags must be a string or a list of strings.", "Put numbers and booleans in quotes."),
    ("E0154", "A list of names is expected.", "Write `[a, b]`, or one name."),
    ("E0155", "`loop_control` must be a mapping.", "Write `loop_var`, `label` and similar options below it."),
    ("E0156", "`vars_prompt` must be a list of mappings, each with a `name`.", "Write `- name: …` below it."),
    ("E0157", "`include` was removed from Ansible.", "Use `include_tasks` (read during the run) or `import_tasks` (read before the run)."),
    ("E0158", "A handler must be a single task: no role, and no block inside a block.", "Use `include_tasks` as the handler."),
    ("E0160", "A template or condition has a syntax error, or uses an unknown filter or test.", "Check the text before the place shown: a quote, bracket or block may be unclosed, or a word may be missing."),
    ("E0200", "The `hosts` of a play cannot be resolved.", "In `hosts`, use only extra variables and variables of the playbook, not variables of hosts."),
    ("E0201", "The value of `order` is not valid.", "Use inventory, reverse_inventory, sorted, reverse_sorted or shuffle."),
    ("E0202", "A file in `vars_files` does not exist.", "Check its path, relative to the playbook. From a list of paths, the first one that exists is used."),
    ("E0203", "The strategy is unknown.", "Use linear, free or host_pinned."),
    ("E0204", "`max_fail_percentage` is not a number.", "Write a number from 0 to 100."),
    ("E0205", "`gather_facts` is neither true nor false.", "Write true or false."),
    ("E0206", "`serial` is not a valid batch size.", "Write a number, a percentage, or a list of those."),
    ("E0207", "A host pattern matches no host, and the setting host_pattern_mismatch makes that an error.", "Check the name, or change the setting to `warning`."),
    ("E0208", "The playbook needs a plug-in or a module in Python that cannot run.", "Install ansible-core on the controller, or replace the plug-in. With --lenient the run begins, and the task fails when it is reached."),
    ("E0209", "A setting would change the results of tasks, and Quorate cannot honour it.", "Follow the advice in the warning about that setting, and remove it. With --lenient the run goes on without it."),
    ("E0210", "A host or group cannot be added.", "Check its name and its parents: a group cannot be its own parent."),
    ("E0220", "A condition cannot be evaluated.", "Correct the expression at the place shown. Put strings inside an expression in quotes."),
    ("E0221", "`end_role` is used outside a role.", "Use `end_play`, or move the task into a role."),
    ("E0222", "The inventory cannot be reloaded.", "Check what has changed in it since the run began."),
    ("E0223", "The `meta` action is unknown.", "`quorate doc meta` lists the valid actions."),
    ("E0224", "`throttle` is not a valid number of hosts.", "Write a number; 0 means no limit."),
    ("E0230", "An included file does not exist.", "Check its path: the role's folders are searched first, then the playbook's folder."),
    ("E0231", "`apply` must be a mapping of task keywords.", "Write the keywords below it."),
    ("E0232", "Includes are nested too deeply, as when a file includes itself without an end.", "End the repetition with `when`, or use `loop` or `until`."),
    ("E0300", "The inventory does not exist. (Quorate run as `ansible-playbook` only warns.)", "Check -i, and `inventory` in ansible.cfg."),
    ("E0301", "-e needs name=value or @file.", "Write @ in front of a file name."),
    ("E0302", "A host pattern matches no host.", "Check its spelling. `quorate inventory --graph` shows all hosts and groups."),
    ("E0303", "An inventory, or a variables file beside it, cannot be parsed.", "Correct the file at the place shown."),
    ("E0304", "Two members of an etcd cluster have the same number (`etcd_seq`).", "Give each member its own number. Use one that no member of the cluster had before."),
    ("E0305", "Two groups assign a host to different etcd clusters.", "Remove the host from one of the groups."),
    ("E0306", "A member of an etcd cluster has no number (`etcd_seq`).", "Give it a number that no member of the cluster had before."),
    ("E0307", "Two members of an etcd cluster have the same address.", "List each machine once, or correct `ansible_host` or `etcd_address`."),
    ("E0308", "The inventory has a value that a role refuses.", "Correct it. `quorate doc -t role ROLE` describes the variables of a role."),
    ("E0310", "No task has a tag that was given with -t or --skip-tags.", "Check its spelling. --list-tags lists all tags."),
    ("E0311", "-e sets a variable that nothing reads.", "Check its spelling, or remove it. The playbook, its roles and templates and the inventory were searched."),
    ("E0312", "No task has the name that was given with --start-at-task.", "Check its spelling. --list-tasks lists all tasks."),
    ("E0313", "The inventory sets a variable that nothing uses, and that is nearly one of a Quorate role.", "Correct its name; `quorate schema inventory` lists all names. A variable that a template, a task or a role of the project uses may have any name."),
    ("E0314", "A run would purge a running member, and its command line looks like a mistake: -l or -t is empty, -t names a host, no expression reads a variable of -e, or the playbook belongs to another project than the inventory.", "Correct the option that the message names. If the command is right as it is, add --lenient."),
    ("E0316", "The project has a copy of Quorate's roles. The roles come from the program, and the defaults of the copy may protect a cluster, so the project runs neither with it nor without it.", "Run `quorate init` in the project. It removes the unchanged files, moves edited templates to `templates/`, and lists your other edits."),
    ("E0400", "A variable is not defined for this host.", "Set it in the inventory, in `vars` or with -e, or use the filter `default('')`. `quorate explain NAME` shows every definition. The task changed nothing."),
    ("E0401", "A value has no attribute or item with this name.", "Show the value with `debug: var=NAME`. For an attribute that may be missing, use the filter `default(…)`. The task changed nothing."),
    ("E0402", "A template or a keyword of a task could not be rendered.", "The place shown is the template, and the last line of the message is the cause. The task changed nothing."),
    ("E0403", "A condition is neither true nor false.", "Write a comparison, or a test such as `is truthy`."),
    ("E0410", "A module failed on the host.", "The message states the cause. `quorate doc MODULE` explains what the module needs, and -vvv shows its arguments."),
    ("E0411", "A command ended with a status other than 0.", "Its output is in `stderr` and `stdout`. `failed_when` sets what counts as a failure."),
    ("E0412", "A file on the controller does not exist.", "Check its path: the role's folders are searched first, then the playbook's folder. For a file on the host, use `remote_src: true`."),
    ("E0413", "The task's `failed_when` is true.", "Compare the result that is shown with the condition in the task."),
    ("E0414", "The task exceeded its `timeout`.", "Find out what it waits for on the host, or raise `timeout`."),
    ("E0415", "A disk is full.", "Find the full disk on the machine that the message names (df -h; df -i), free some space, then run the same command again."),
    ("E0416", "The task's user does not have permission.", "Run the task as root (`become: true`, or -b). If it already runs as root, check for a read-only file system or an immutable file."),
    ("E0417", "Another program uses the address or port.", "Find it on the host: ss -ltnp"),
    ("E0418", "A systemd unit did not reach the requested state.", "Read its log on the host: journalctl -u UNIT"),
    ("E0419", "An etcd member did not become healthy in time.", "Read its log on its host: journalctl -n 50 -u etcd. To see which program uses its ports: ss -ltnp"),
    ("E0420", "`loop` must be a list.", "Use a list. The filter `dict2items` turns a mapping into one; write a single value as [value]."),
    ("E0421", "An `assert` of the playbook failed.", "The message shows the condition that is not true, with the values of its variables if they are short."),
    ("E0422", "A `fail` task ended the playbook on purpose.", "The message comes from the playbook. The task's `when` shows the condition."),
    ("E0430", "An operation on an etcd cluster was refused.", "The message names the cause and the cure. `quorate status` shows the cluster, and what to do next."),
    ("E0431", "An etcd cluster or one of its clients does not work as it should after an operation, or in a check.", "`quorate status` shows the cluster, and what to do next."),
    ("E0500", "The host name cannot be resolved.", "Check the name, or set `ansible_host` to its address."),
    ("E0501", "The host's SSH server does not answer.", "Check that the host is up and the port is right. The command in the message shows the details."),
    ("E0502", "The host's key is not known, or differs from the known one.", "Accept a new key on a terminal, or add it to known_hosts. If the key has changed because the host was rebuilt, remove the old key (ssh-keygen -R HOST). Otherwise find out which machine has this address."),
    ("E0503", "SSH authentication failed.", "Check the user (-u, `ansible_user`) and the key (--private-key). The command in the message shows which keys are tried."),
    ("E0504", "Privilege escalation failed.", "Pass the password (-K), or allow it in the host's sudoers."),
    ("E0505", "Privilege escalation took too long.", "Check for a login script that waits for input, or raise `ansible_ssh_timeout`."),
    ("E0506", "The helper could not be copied to the host or started there.", "It needs a folder that belongs to the user, with a few megabytes of free space: ~/.cache, /var/tmp, /tmp, /dev/shm or `remote_tmp`. The first one that works is used. If all are mounted noexec, the host needs Perl or Python, and must allow programs in memory."),
    ("E0507", "The connection broke while a task was running.", "Check that the host is up, then continue: quorate play --resume last"),
    ("W0140", "A collection has deprecated this module.", "Use the module that the message names before you update the collection."),
    ("W0145", "A module ignores an unknown argument.", "Remove it, or correct its name. `quorate doc MODULE` lists the arguments."),
    ("W0161", "A template or a condition means something else with another release of ansible-core.", "Rewrite it, or set `ansible_release` under [quorate] in ansible.cfg to the release for which the project was written."),
    ("W0208", "A callback plug-in in Python is not loaded.", "Install ansible-core on the controller, or read the events of the run from the file of --events."),
    ("W0310", "The inventory sets a variable that nothing reads, but a variable with a similar name is read: probably a typo. Or it has the prefix of a Quorate role, such as `etcd_`, and no role has it.", "Correct the name. A variable of another project has no effect here."),
    ("W0311", "A task reads a variable that no file of the project defines.", "Correct the name, define it, or pass it with -e."),
    ("W0313", "The inventory has `etcd_clean: true`, so each run of etcd.yml purges the cluster, unless `etcd_safeguard` protects it.", "Delete the line. To rebuild a cluster once, pass `-e etcd_clean=true`."),
    ("G0101", "The last check of the cluster's state is too old.", "No action is needed: Quorate checks the state again. If the message appears again, the members respond slowly."),
    ("G0102", "The step would leave the cluster without a quorum.", "First restart the members that are down; the message lists them."),
    ("G0103", "The cluster has no leader at the moment.", "Wait for the leader election. If it does not end, read the members' logs."),
    ("G0104", "The cluster has already lost its quorum.", "Bring back members until a majority is healthy."),
    ("G0105", "The members belong to two different clusters.", "Find out which cluster is the right one before you stop anything."),
    ("G0106", "The members disagree about the member list.", "Wait until they agree. If they do not, read their logs."),
    ("G0107", "Another member of the cluster is being stopped or removed.", "No action is needed: the step waits until that has ended."),
    ("G0108", "An earlier step of this run left the cluster in an unexpected state.", "Check the member that the message names, then run the playbook again."),
    ("G0109", "Another member is not healthy, and this step would weaken the cluster further.", "Bring back the member that the message names, or replace it: quorate replace HOST. To continue anyway: --allow degraded, or the variable etcd_allow_degraded=true"),
    ("G0110", "The cluster is too small to continue without this member.", "Grow the cluster to 3 members first; if the outage is acceptable: --allow outage, or the variable etcd_allow_outage=true"),
    ("G0111", "A new voter would raise the quorum before it has started.", "Add it as a learner, start it, then promote it."),
    ("G0112", "The learner is too far behind to be promoted.", "Wait until it has caught up."),
    ("G0113", "An etcd alarm is active.", "NOSPACE: `quorate defrag --clear-alarm` frees space and clears the alarm. CORRUPT: replace the member that differs."),
    ("G0114", "The last voter cannot be removed.", "To delete the whole cluster: quorate destroy"),
    ("G0115", "Another member is being added.", "Wait until it has joined, or remove it."),
    ("G0116", "A step for the whole cluster leaves out some members.", "Run it on all hosts of the cluster."),
    ("G0117", "It cannot be determined whether etcd runs on this host.", "Make the host reachable, or make sure that it is switched off for good."),
    ("G0118", "The step is for a member that is not in the cluster.", "Check etcd_seq, addresses and `etcdctl member list`."),
    ("G0119", "With fewer members, the cluster tolerates fewer failures.", "To remove the member anyway: --allow shrink, or the variable etcd_allow_shrink=true"),
    ("G0120", "On this version of etcd, changing the addresses of a learner makes it a voter.", "Promote it first, or remove it and add it again."),
    ("G0121", "One command stops several members of a cluster.", "Stop one pod at a time, or use `quorate restart`."),
    ("G0122", "A member would start under its old identity, but without its data.", "Replace the member: quorate replace HOST"),
    ("G0123", "A member would not start again, as a trial has shown, or it would start with a setting that harms its cluster: `force-new-cluster`, a quota below the size of its store, or an expired certificate.", "Correct the setting in the file that the message names."),
    ("G0124", "A host that is to be purged is the machine of a member, under another name.", "Delete the second name from the inventory."),
    ("G0125", "The playbook has ignored the refusal to stop a member, and would now delete its files.", "Remove the cause of the earlier refusal."),
    ("G0126", "A task would delete the last copy of a cluster's data, and `etcd_safeguard` is on, or no snapshot of it can be saved.", "If the data is to go, add `-e etcd_safeguard=false`: the guard then saves a snapshot first. A task that moves the data is not refused."),
    ("G0127", "A task would take an instance of PostgreSQL away, but no replica can take over from it, or one that the run has restarted does not work again.", "Repair the replica that the message names. If the outage is acceptable: --allow outage, or the variable etcd_allow_outage=true. To continue without that replica: --allow degraded"),
    ("G0130", "A host is drained, and the run would have to change it.", "Bring the host back with `quorate undrain HOST`, and run the command again."),
    ("G0131", "The run would destroy a cluster that is protected, by `etcd_safeguard` or because it was imported.", "If its data is to go, first end the protection in the inventory, as the message says."),
    ("W0303", "An inventory has a key that is probably a mistake.", "Correct the key, or delete it."),
    ("W0103", "A variable has the same name as a playbook keyword or a template function.", "Give it another name."),
    ("W0101", "A YAML file has something that is probably a mistake, such as a duplicate key.", "Correct it; if a key occurs twice, delete the wrong one."),
];

/// What to do about a code, as a phrase that follows `help: `.
pub fn remedy(code: &str) -> Option<String> {
    let (_, _, text) = CODES.iter().find(|(known, ..)| *known == code)?;
    Some(fragment(text))
}

/// Makes a phrase of a sentence, to follow `help: `: without a capital at the start and a full stop at the end.
pub fn fragment(sentence: &str) -> String {
    let mut text = sentence.strip_suffix('.').unwrap_or(sentence).to_owned();
    // Names and flags keep their case.
    if text.starts_with(|c: char| c.is_ascii_uppercase())
        && text.chars().nth(1).is_some_and(char::is_lowercase)
    {
        text[..1].make_ascii_lowercase();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::path::Path;

    /// Collects the codes in the sources: `"E0101"` and similar text, except in tests.
    fn used(dir: &Path, out: &mut BTreeSet<String>) {
        for entry in std::fs::read_dir(dir).unwrap().flatten() {
            let path = entry.path();
            if path.is_dir() {
                used(&path, out);
                continue;
            }
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            if !name.ends_with(".rs") || name.ends_with("tests.rs") || name == "codes.rs" {
                continue;
            }
            let text = std::fs::read_to_string(&path).unwrap();
            let text = text.split("#[cfg(test)]").next().unwrap_or_default();
            for quote in ["\"", "["] {
                for (at, _) in text.match_indices(quote) {
                    let code: String = text[at + 1..].chars().take(5).collect();
                    if code.starts_with(['E', 'G', 'W'])
                        && code[1..].bytes().all(|b| b.is_ascii_digit())
                        && code.len() == 5
                    {
                        out.insert(code);
                    }
                }
            }
        }
    }

    #[test]
    fn catalogue_has_exactly_the_codes_in_use() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
        let mut found = BTreeSet::new();
        used(&root.join("src"), &mut found);
        used(&root.join("crates"), &mut found);
        let known: BTreeSet<String> = CODES.iter().map(|(code, ..)| (*code).to_owned()).collect();
        assert_eq!(found.difference(&known).collect::<Vec<_>>(), Vec::<&String>::new(), "without a page");
        assert_eq!(known.difference(&found).collect::<Vec<_>>(), Vec::<&String>::new(), "never used");
    }
}
