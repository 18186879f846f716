//! Tests that are scripts: of the site, of the report in a browser, and of everything that needs real hosts.
//!
//! `gate::…` runs with `./test`, `soak::…` with `./test --soak`. Both install what the scripts need; without them these
//! tests are ignored, since most boot hosts as root. A script that cannot do its work fails.

use libtest_mimic::{Arguments, Trial};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// The only test of the gate that gets the newest etcd at hand.
const DEFAULTS: &str = "gate::hosts::life_with_the_defaults_and_the_newest_releases";

/// The name of a test, and its command line below `tests/`. Every program in `tests/lab` is a test of the soak as well.
const SCRIPTS: &[(&str, &[&str])] = &[
    ("gate::wrapper", &["wrapper/run"]),
    ("gate::schemas", &["schemas"]),
    ("gate::settings", &["settings/run"]),
    ("gate::templates", &["roles/templates"]),
    ("gate::modules_equal_their_originals", &["modules/run"]),
    ("gate::hosts::modules_equal_their_originals", &["lab/modules"]),
    ("gate::site", &["site"]),
    ("gate::packages", &["packages", "--contents"]),
    ("gate::pre_commit_hook", &["hook"]),
    ("gate::alerts_and_dashboard", &["monitoring/run"]),
    ("gate::report_in_a_browser", &["browser/run"]),
    ("gate::worlds_without_hosts", &["worlds/selftest/run"]),
    (
        "gate::hosts::rolling_restart_keeps_the_quorum",
        &[
            "worlds/run",
            "origin=quorate size=3 release=3.5 login=certificates project=file clients=writer event=converge \
             then event=restart-ad-hoc then event=stopped tries=restart-another says=without.a.quorum.*nothing.was.changed",
        ],
    ),
    (
        "gate::hosts::cluster_grows_is_restored_and_survives_a_killed_creation",
        &[
            "worlds/run",
            "origin=quorate login=certificates project=file event=add-by-hand then event=add-by-hand \
             then event=restore-only-a-whole-file then event=create killed=Start.etcd",
        ],
    ),
    (
        DEFAULTS,
        &[
            "worlds/run",
            "setup=defaults clients=pgsql event=replace then event=drain then event=pg-primary-killed then event=restore",
        ],
    ),
    (
        "gate::hosts::life_with_the_oldest_releases",
        &[
            "worlds/run",
            "origin=quorate size=3 login=certificates project=file clients=pgsql event=replace then event=drain \
             then event=pg-primary-killed then event=restore",
        ],
    ),
    ("soak::lab::adopted_v2_gone", &["lab/adopted", "v2-gone"]),
    ("gate::main_job_without_privileges", &["lab/loopback"]),
    ("gate::hosts::clients_survive_a_move_by_tags", &["lab/procedures"]),
    ("gate::hosts::cluster_of_another_tool_keeps_its_quorum_and_its_files", &["lab/imported"]),
    ("gate::hosts::playbooks_of_another_project_move_its_members", &["lab/pigsty"]),
    ("gate::hosts::hostile_host_changes_no_connection_file_or_command", &["lab/hostile"]),
    (
        "gate::hosts::imported_member_is_salvaged_over_ssh",
        &["worlds/run", "origin=yaml login=both access=rejects event=log-cut"],
    ),
    (
        "gate::hosts::full_store_of_the_package_is_cured",
        &["worlds/run", "origin=package login=password event=full"],
    ),
    (
        "gate::hosts::restore_through_a_bastion_spares_the_neighbour",
        &["worlds/run", "origin=flags beside=cluster release=3.5 access=bastion event=restore"],
    ),
    ("soak::worlds", &["worlds/run", "--jobs=4"]),
    ("soak::heavy_worlds", &["worlds/run", "heavy.txt"]),
    ("soak::worlds_of_the_defaults", &["worlds/run", "--jobs=4", "defaults.txt"]),
    ("soak::abandoned_worlds", &["worlds/run", "--jobs=4", "abandoned.txt"]),
    ("soak::new_worlds", &["worlds/run", "--shrink", "--new=50"]),
    ("soak::report_in_a_browser", &["browser/run"]),
    ("soak::modules_and_the_oracle", &["modules/run", "--live"]),
    ("soak::modules_and_the_oracle_on_a_host", &["lab/modules", "--live"]),
    ("soak::chaos", &["chaos/run"]),
    ("soak::packages", &["packages"]),
    ("soak::ansible_lint", &["ansible-lint"]),
];

/// What the suites in `tests/lab` call.
const TOOLS: [&str; 1] = ["page.py"];

fn main() -> ExitCode {
    let mut scripts: Vec<(String, Vec<String>)> = Vec::new();
    for (name, command) in SCRIPTS {
        scripts.push(((*name).to_owned(), command.iter().map(|word| (*word).to_owned()).collect()));
    }
    for entry in std::fs::read_dir(tests().join("lab")).expect("the suites on hosts").flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let runs =
            entry.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o100 != 0);
        if runs && !TOOLS.contains(&name.as_str()) {
            scripts.push((format!("soak::lab::{}", name.replace('-', "_")), vec![format!("lab/{name}")]));
        }
    }
    assert!(scripts.len() > SCRIPTS.len() + 10, "suites are missing: {scripts:?}");
    let trials = scripts.into_iter().map(|(name, command)| {
        Trial::test(name.clone(), move || run(&name, &command)).with_ignored_flag(true)
    });
    libtest_mimic::run(&Arguments::from_args(), trials.collect()).exit_code()
}

fn tests() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests")
}

fn run(name: &str, command: &[String]) -> Result<(), libtest_mimic::Failed> {
    let [script, arguments @ ..] = command else { return Err("no script".into()) };
    let path = tests().join(script);
    let mut command = Command::new(&path);
    let chosen = std::env::var_os("QUORATE").filter(|_| name.starts_with("soak::"));
    command.args(arguments).env("QUORATE", chosen.unwrap_or(env!("CARGO_BIN_EXE_quorate").into()));
    if name.starts_with("gate::") {
        // its worlds may have other releases, so they do not count for a release
        command.env("QUORATE_LAB_GATE", "1").env_remove("QUORATE_RIGHT_WORLDS");
        if name != DEFAULTS {
            command.env_remove("QUORATE_ETCD_RELEASES");
        }
    }
    let status = command.status().map_err(|error| format!("{}: {error}", path.display()))?;
    if status.success() { Ok(()) } else { Err(format!("tests/{script}: {status}").into()) }
}
