//! The parameters of actions, which run on the controller and are not modules of the helper.
//!
//! Not here: their functions (`run/actions`).

use quorate_module::spec::{CheckSupport, ConstValue, Param, ParamType, Spec};

const fn action(name: &'static str, summary: &'static str, params: &'static [Param]) -> Spec {
    Spec::new(name, summary).params(params)
}

const IMPORT_ROLE: &[Param] = &[
    Param::str("name").aliases(&["role"]).required().doc("Name of the role."),
    Param::str("tasks_from").default_str("main").doc("File in `tasks/` of the role."),
    Param::str("vars_from").default_str("main").doc("File in `vars/` of the role."),
    Param::str("defaults_from").default_str("main").doc("File in `defaults/` of the role."),
    Param::str("handlers_from").default_str("main").doc("File in `handlers/` of the role."),
    Param::bool("allow_duplicates").default_bool(true).doc("Run the role even if it has already run."),
    Param::bool("public").doc("Make the role's variables and defaults visible to the rest of the play."),
    Param::bool("rolespec_validate")
        .default_bool(true)
        .doc("Check the arguments against the `argument_specs` of the role."),
];

/// The parameters of `import_role`, `rescuable` and `apply`.
const INCLUDE_ROLE: [Param; IMPORT_ROLE.len() + 2] = {
    let mut all = [Param::new("apply", ParamType::Dict).doc("Keywords for all tasks of the role."); _];
    let mut at = 0;
    while at < IMPORT_ROLE.len() {
        all[at] = IMPORT_ROLE[at];
        at += 1;
    }
    all[at] = Param::bool("rescuable")
        .default_bool(true)
        .doc("If false, a role that cannot be read ends the run instead of failing the task.");
    all
};

/// The specs of all actions that the helper does not have.
pub(super) static ACTIONS: &[Spec] = &[
    action("add_host", "Add a host to the inventory of this run", &[
        Param::str("name").required().aliases(&["host", "hostname"]).doc("Name of the host, with `:port` if needed."),
        Param::list("groups", ParamType::Str).aliases(&["group", "groupname"]).doc("Groups to add the host to; created if they do not exist. All other parameters become variables of the host."),
    ])
    .any_params(),
    action("assert", "Fail unless all conditions hold", &[
        Param::list("that", ParamType::Str).required().doc("Conditions, as in `when`."),
        Param::str("fail_msg").aliases(&["msg"]).doc("Message if a condition is not met."),
        Param::str("success_msg").doc("Message if all conditions are met."),
        Param::bool("quiet").default_bool(false).doc("Print nothing if all conditions are met."),
    ]),
    action("debug", "Show text or a variable", &[
        Param::str("msg").default_str("Hello world!").doc("Text to show."),
        Param::str("var").doc("Name of the variable to show. Cannot be used with `msg`."),
        Param::int("verbosity").default_int(0).doc("Show the text only with at least this many `-v`."),
    ]),
    action("fail", "Fail with a message", &[
        Param::str("msg").default_str("Failed as requested from task").doc("The message."),
    ]),
    action("gather_facts", "Gather facts, as a play does at its start", &[
        Param::bool("parallel").doc("Accepted for compatibility; facts are gathered in one step."),
    ])
    .any_params(),
    action("group_by", "Group hosts by the values of variables", &[
        Param::str("key").required().doc("Name of the group, usually a template."),
        Param::list("parents", ParamType::Str).default(ConstValue::List(&["all"])).doc("Parent groups of the group."),
    ]),
    action("import_playbook", "Run the plays of another file, which is read before anything runs", &[
        Param::str("_raw_params").required().doc("Path of the playbook, relative to this file. Used instead of a play, not as a task."),
    ])
    .free_form(),
    action("import_role", "Run the tasks of a role, which is read before anything runs", IMPORT_ROLE),
    action("import_tasks", "Run the tasks of a file, which is read before anything runs", &[
        Param::str("file").aliases(&["_raw_params"]).required().doc("Path of the file."),
    ])
    .free_form(),
    action("include_role", "Run the tasks of a role, which is read when this task is reached", &INCLUDE_ROLE),
    action("include_tasks", "Run the tasks of a file, which is read when this task is reached", &[
        Param::str("file").aliases(&["_raw_params"]).required().doc("Path of the file."),
        Param::new("apply", ParamType::Dict).doc("Keywords for all tasks of the file."),
    ])
    .free_form(),
    action("include_vars", "Read variables from files on the controller", &[
        Param::path("file").aliases(&["_raw_params"]).doc("Path of the file."),
        Param::path("dir").doc("Folder to read files from, instead of `file`."),
        Param::str("name").doc("Name of a variable to store the variables in, as a mapping."),
        Param::int("depth").default_int(0).doc("Number of folder levels to read; 0 means all."),
        Param::str("files_matching").doc("Regular expression that file names must match."),
        Param::list("ignore_files", ParamType::Str).doc("Regular expressions for names of files to ignore."),
        Param::list("extensions", ParamType::Str).default(ConstValue::List(&["json", "yaml", "yml"])).doc("Extensions of the files to read."),
        Param::bool("ignore_unknown_extensions").default_bool(false).doc("Ignore files with other extensions. If false, they are an error."),
        Param::str("hash_behaviour").choices(&["replace", "merge"]).doc("Whether to replace existing mappings, or merge with them."),
    ])
    .free_form(),
    action("quorate_switch", "Begin or end a block with `rollback_after`; not for use in playbooks", &[
        Param::str("state").required().doc("`armed`, `confirmed` or `rolled_back`."),
        Param::str("after").doc("Time in which a new connection must succeed."),
        Param::bool("fails").doc("With `rolled_back`: fail, because no `rescue` handles the failure."),
    ]),
    action("meta", "Control the run between tasks", &[
        Param::str("_raw_params")
            .required()
            .choices(&["clear_facts", "clear_host_errors", "end_batch", "end_host", "end_play", "end_role", "flush_handlers", "noop", "refresh_inventory", "reset_connection"])
            .doc("Action to run."),
    ])
    .free_form(),
    action("pause", "Wait for a time, or for input", &[
        Param::int("seconds").doc("Seconds to wait."),
        Param::int("minutes").doc("Minutes to wait. Not together with `seconds`."),
        Param::str("prompt").doc("Question to show; the answer is returned as `user_input`."),
        Param::bool("echo").default_bool(true).doc("Show the input while it is typed."),
    ]),
    action("raw", "Run a command directly over ssh, without Quorate's helper program", &[
        Param::str("_raw_params").aliases(&["free_form"]).required().doc("Command for the host's shell."),
        Param::path("executable").doc("Shell to use instead of the login shell."),
    ])
    .free_form()
    .check(CheckSupport::None),
    action("reboot", "Reboot a host and wait until it is back", &[
        Param::int("reboot_timeout").default_int(600).doc("Seconds to wait for the boot, and again for the test command."),
        Param::int("connect_timeout").doc("Seconds to wait for each connection."),
        Param::int("pre_reboot_delay").default_int(0).doc("Seconds to wait before the reboot."),
        Param::int("post_reboot_delay").default_int(0).doc("Seconds to wait after the reboot, before the test command."),
        Param::list("search_paths", ParamType::Str).doc("Folders in which `shutdown` is searched first."),
        Param::str("test_command").default_str("whoami").doc("Command that succeeds once the host is back."),
        Param::str("msg").default_str("Reboot initiated by Ansible").doc("Message for the users of the host."),
        Param::str("reboot_command").doc("Command to reboot with, instead of the default one."),
        Param::str("boot_time_command").doc("Command whose output differs after each boot."),
    ])
    .check(CheckSupport::Partial),
    action("set_fact", "Set variables of a host", &[
        Param::bool("cacheable").default_bool(false).doc("Cache the variables as facts. All other parameters are the variables to set."),
    ])
    .any_params(),
    action("set_stats", "Set variables that are shown after the run", &[
        Param::new("data", ParamType::Dict).required().doc("The variables."),
        Param::bool("per_host").default_bool(false).doc("Keep the data of each host separately."),
        Param::bool("aggregate").default_bool(true).doc("Add to existing values instead of replacing them."),
    ]),
    action("shutdown", "Shut a host down", &[
        Param::int("delay").default_int(0).doc("Seconds to wait before the shutdown."),
        Param::str("msg").default_str("Shut down initiated by Ansible").doc("Message for the users of the host."),
        Param::list("search_paths", ParamType::Path)
            .default(ConstValue::List(&["/sbin", "/usr/sbin", "/usr/local/sbin"]))
            .doc("Directories to search for the `shutdown` program."),
    ])
    .collection("community.general")
    .check(CheckSupport::Partial),
    action("template", "Create a file from a template", &[
        Param::path("src").required().doc("Path of the template on the controller."),
        Param::path("dest").required().doc("Path of the file on the host."),
        Param::bool("backup").default_bool(false).doc("Keep a copy of the previous file."),
        Param::bool("force").default_bool(true).doc("Replace an existing file."),
        Param::bool("follow").default_bool(false).doc("Follow a symbolic link, and write to its target."),
        Param::str("validate").doc("Command that must accept the new file before it replaces the old one; `%s` is the path of the new file."),
        Param::str("newline_sequence").default_str("\\n").doc("Line ending: `\\n`, `\\r` or `\\r\\n`."),
        Param::str("block_start_string").default_str("{%").doc("Marker at the start of a statement."),
        Param::str("block_end_string").default_str("%}").doc("Marker at the end of a statement."),
        Param::str("variable_start_string").default_str("{{").doc("Marker at the start of an expression."),
        Param::str("variable_end_string").default_str("}}").doc("Marker at the end of an expression."),
        Param::str("comment_start_string").doc("Marker at the start of a comment."),
        Param::str("comment_end_string").doc("Marker at the end of a comment."),
        Param::bool("trim_blocks").default_bool(true).doc("Remove the newline after a statement."),
        Param::bool("lstrip_blocks").default_bool(false).doc("Remove white space before a statement."),
        Param::str("output_encoding").default_str("utf-8").doc("Encoding of the file."),
    ])
    .files()
    .diff(),
    action("validate_argument_spec", "Check variables against a specification", &[
        Param::new("argument_spec", ParamType::Dict).required().doc("The specification."),
        Param::new("provided_arguments", ParamType::Dict).doc("Values that take precedence over variables."),
    ]),
    action("wait_for_connection", "Wait until a host can be reached", &[
        Param::int("timeout").default_int(600).doc("Seconds to wait."),
        Param::int("delay").default_int(0).doc("Seconds before the first try."),
        Param::int("sleep").default_int(1).doc("Seconds between tries."),
        Param::int("connect_timeout").default_int(5).doc("Seconds for each try."),
    ]),
];
