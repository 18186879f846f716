//! Small playbooks, compared as text with what ansible-core 2.19 prints. Each case is two tests.
//!
//! `ansible::FILE::TITLE`: the output is what ansible-core prints. `order::FILE::TITLE`: on hosts that have a helper, the
//! output is the same with tasks sent ahead as without.
//!
//! In: `tests/differential/playbooks/*.txt`. `gen_playbooks.py` writes some of them; others, such as `examples.txt`, are
//! edited by hand. A case begins with `== TITLE`;
//! `@ PATH` begins a file of it, `> ARGS` is the command line (`--env NAME=VALUE` sets a variable), `| ` precedes lines
//! of standard output, `! ` those of standard error if the play does not begin, and `? N` is the exit status.
//! All hosts are the controller itself, so nothing but this program takes part. `order` hides that from Quorate: a case that
//! looks up a file which its hosts write has `-e ansible_connection=local`.
//!
//! `~` before the output marks a case in which the output is known to differ; that it does is checked, too.
//!
//! `QUORATE_RECORD=DIR cargo test --test playbooks` records the cases with the ansible-core whose programs are in that
//! folder; `QUORATE_ONLY=WORD|WORD` only those with one of the words in their files. Each file is a test then.
//! Files whose names end with `newer` have the output of ansible-core 2.22, those with `older` that of 2.16: they are recorded
//! only with `QUORATE_FILE=newer` or `older`, and then no other file is. `gen_parameters.py` writes `parameters_*.txt`, and
//! `--print-cases` of the random generators `random_*.txt`; these have no test of the order.
//!
//! This program has a list of tests of its own (`main`): a function with `#[test]` does not run here.

mod case;
#[path = "../common/mod.rs"]
mod common;

use case::{Case, HOSTS, perform, read};
use libtest_mimic::{Arguments, Failed, Trial};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

fn main() -> ExitCode {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/differential/playbooks");
    let mut files: Vec<PathBuf> =
        std::fs::read_dir(&dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.extension().is_some_and(|e| e == "txt"));
    files.sort();
    let record = std::env::var_os("QUORATE_RECORD").map(PathBuf::from);
    let arguments = Arguments::from_args();
    // nextest starts this program for each test, which needs only its own file
    let own = arguments.filter.as_ref().filter(|_| arguments.exact).and_then(|test| test.split("::").nth(1));
    let mut trials = Vec::new();
    for file in files {
        let name = file.file_stem().unwrap().to_string_lossy().into_owned();
        if own.is_some_and(|own| own != name) {
            continue;
        }
        let cases = read(&std::fs::read_to_string(&file).unwrap());
        if let Some(programs) = record.clone() {
            // only another release of ansible-core can record these cases
            let own = std::env::var("QUORATE_FILE").ok();
            if own.map_or(name.ends_with("newer") || name.ends_with("older"), |own| !name.ends_with(&own)) {
                continue;
            }
            trials.push(Trial::test(name, move || {
                rewrite(&file, cases, &programs);
                Ok(())
            }));
            continue;
        }
        for case in cases {
            let title = format!("{name}::{}", case.title);
            let case = Arc::new(case);
            let same = Arc::clone(&case);
            trials.push(Trial::test(format!("ansible::{title}"), move || as_recorded(&same)));
            if !name.starts_with("parameters_") && !name.starts_with("random_") {
                trials.push(Trial::test(format!("order::{title}"), move || same_in_any_order(&case)));
            }
        }
    }
    assert!(record.is_some() || own.is_some() || trials.len() >= 600, "only {} tests", trials.len());
    libtest_mimic::run(&arguments, trials).exit_code()
}

fn difference(before: &str, after: &str) -> Failed {
    similar::TextDiff::from_lines(before, after).unified_diff().context_radius(2).to_string().into()
}

/// The output is what ansible-core printed.
fn as_recorded(case: &Case) -> Result<(), Failed> {
    let printed = perform(case, common::programs().path(), HOSTS, &[]);
    match (printed == case.expected, case.differs) {
        (true, true) => Err("the output is the same now: remove the `~`".into()),
        (false, false) => Err(difference(&case.expected, &printed)),
        _ => Ok(()),
    }
}

/// With each task after the end of the one before it, and with tasks sent ahead while one host is slow.
fn same_in_any_order(case: &Case) -> Result<(), Failed> {
    let programs = common::programs();
    let hosts = case::with_a_helper(programs.path());
    // one place for the helper, so that each test does not unpack its own
    let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("cache").display().to_string();
    let print = |batch: &str, slow: &str| {
        let env = [("QUORATE_BATCH", batch), ("SLOW", slow), ("XDG_CACHE_HOME", &cache)];
        perform(case, programs.path(), &hosts, &env)
    };
    // one of the hosts is slow, another one in each case
    let slow = ["h1", "h2", "h3"][case.title.bytes().map(usize::from).sum::<usize>() % 3];
    let (one_by_one, ahead) = (print("off", ""), print("on", slow));
    if one_by_one == ahead { Ok(()) } else { Err(difference(&one_by_one, &ahead)) }
}

/// Records the cases of a file again.
fn rewrite(file: &Path, mut cases: Vec<Case>, programs: &Path) {
    let only = std::env::var("QUORATE_ONLY").ok();
    for case in &mut cases {
        let files: String = case.files.iter().map(|(_, text)| text.as_str()).collect();
        if only.as_ref().is_none_or(|only| only.split('|').any(|word| files.contains(word))) {
            case.expected = perform(case, programs, HOSTS, &[]);
        }
    }
    let text: Vec<String> = cases.iter().map(Case::written).collect();
    std::fs::write(file, text.join("\n")).unwrap();
}
