//! One property of all modules that edit text: an edit changes its own line, and no byte of another one.
//!
//! The files are random, with fixed seeds. They mix ASCII, UTF-8, and bytes that are not UTF-8.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on should stop where it stands")]

use quorate_helper as _;
use quorate_module::{NoContent, run_local};
use quorate_protocol::Job;
use quorate_system::process::Cancel;
use quorate_value::{Dict, Value};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;

/// A task, and a file that it changes.
struct Edit {
    module: &'static str,
    /// The arguments, in JSON. `DIR` is the folder of the file.
    args: &'static str,
    /// The name of the file.
    file: &'static str,
    /// A line that the task must leave alone. `~` stands for a random word, and `%` for the number of the line.
    other: &'static str,
    /// The lines that the task is about, before and after it.
    own: (&'static str, &'static str),
}

const fn edit(
    module: &'static str,
    args: &'static str,
    other: &'static str,
    own: (&'static str, &'static str),
) -> Edit {
    Edit { module, args, file: "f", other, own }
}

#[rustfmt::skip] // read in rows
const EDITS: &[Edit] = &[
    edit("replace", r#"{"path": "DIR/f", "regexp": "^city=Orl.ans", "replace": "city=Zürich"}"#, "a=~", ("city=Orléans", "city=Zürich")),
    edit("replace", r#"{"path": "DIR/f", "regexp": "^city=\\w+", "replace": "city=Bern"}"#, "a=~\r", ("city=Orléans", "city=Bern")),
    edit("replace", r#"{"path": "DIR/f", "regexp": "^city=A", "replace": "city=B", "encoding": "cp1253"}"#, "a=~", ("city=A", "city=B")),
    edit("lineinfile", r#"{"path": "DIR/f", "regexp": "^city=Orl[éè]ans", "line": "city=Zürich"}"#, "a=~\r", ("city=Orléans", "city=Zürich")),
    edit("lineinfile", r#"{"path": "DIR/f", "regexp": "^city=", "line": "city=B", "encoding": "latin-1"}"#, "a=~", ("city=A", "city=B")),
    edit("blockinfile", r##"{"path": "DIR/f", "marker": "# {mark} é", "block": "Zürich"}"##, "a=~\r", ("# BEGIN é\nBern\n# END é", "# BEGIN é\nZürich\n# END é")),
    edit("ini_file", r#"{"path": "DIR/f", "section": "é", "option": "city", "value": "Zürich"}"#, "a% = ~", ("[é]\ncity = Bern", "[é]\ncity = Zürich")),
    edit("cron", r#"{"cron_file": "DIR/f", "user": "root", "name": "é", "job": "/new"}"#, "0 3 * * * root /srv/~", ("#Ansible: é\n* * * * * root /old", "#Ansible: é\n* * * * * root /new")),
    edit("cron", r#"{"name": "é", "job": "/new"}"#, "0 3 * * * /srv/~", ("#Ansible: é\n* * * * * /old", "#Ansible: é\n* * * * * /new")),
    edit("sysctl", r#"{"sysctl_file": "DIR/f", "name": "a.b", "value": "2", "reload": false}"#, "# ~", ("a.b=1", "a.b=2")),
    edit("known_hosts", r#"{"path": "DIR/f", "name": "h", "state": "absent"}"#, "other% ssh-ed25519 AAAA ~", ("h ssh-ed25519 AAAA", "")),
    edit("authorized_key", r#"{"path": "DIR/f", "user": "root", "manage_dir": false, "key": "ssh-ed25519 AAAA", "state": "absent"}"#, "ssh-ed25519 BBB% ~", ("ssh-ed25519 AAAA jörg", "")),
    edit("mount", r#"{"fstab": "DIR/f", "path": "/no/such", "state": "absent_from_fstab"}"#, "/dev/a /srv/~ ext4 defaults 0 0", ("/dev/b /no/such ext4 defaults 0 0", "")),
    Edit { file: "r/config", ..edit("git", r#"{"dest": "DIR/r", "bare": true, "repo": "http://u:p@new/r"}"#, "[o%]\n\tcity = ~", ("[remote \"origin\"]\n\turl = http://old/r", "[remote \"origin\"]\n\turl = http://u:p@new/r")) },
    Edit { file: "f.repo", ..edit("yum_repository", r#"{"reposdir": "DIR", "file": "f", "name": "r", "state": "absent"}"#, "[o%]\nname = ~\n", ("[r]\nname = é\n", "")) },
];

/// Those of modules that use the machine's own files. For them, `DIR` is `/etc` in a namespace.
#[rustfmt::skip] // read in rows
const EDITS_IN_ETC: &[Edit] = &[
    Edit { file: "apt/sources.list", ..edit("apt_repository", r#"{"repo": "deb http://a b c", "state": "absent", "update_cache": false}"#, "deb http://o% b c # ~", ("deb http://a b c", "")) },
    edit("etcd_setting", r#"{"settings": {"name": "b"}}"#, "# ~", ("ETCD_NAME=a", "ETCD_NAME=b")),
];

/// The parts of words: Latin-1, the first bytes of longer characters, and characters that Quorate uses for such bytes.
const PARTS: &[&[u8]] = &[
    b"a",
    b"\xfc",
    b"\xe9",
    b"\x80",
    b"\xff\xfe",
    b"\xe2\x82",
    b"\xf4\x8f",
    b"\xaa",
    "é".as_bytes(),
    "€".as_bytes(),
    "👍".as_bytes(),
    "\u{10ffe9}".as_bytes(),
    "\u{fffd}".as_bytes(),
    "\u{feff}".as_bytes(),
];

struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % limit
    }

    fn line(&mut self, pattern: &str, number: usize) -> Vec<u8> {
        let pattern = pattern.replace('%', &number.to_string());
        let (before, after) = pattern.split_once('~').unwrap();
        let mut line = format!("{before}x").into_bytes();
        for _ in 0..=self.below(4) {
            line.extend(PARTS[self.below(PARTS.len())]);
        }
        line.extend(format!("x{after}\n").bytes());
        line
    }
}

/// Runs a module. Its programs are stand-ins that only use the files in the folder; `git` is the real one without a network.
fn run(module: &str, args: &str, folder: &Path) -> Dict {
    let place = folder.to_str().unwrap();
    let args = quorate_value::from_json_str(&args.replace("DIR", place)).unwrap().as_dict().unwrap().clone();
    let environment = vec![("PATH".to_owned(), format!("{place}:/usr/bin:/bin"))];
    let job = Job { module: module.into(), args, environment, ..Job::default() };
    run_local(&job, Arc::new(NoContent), &Cancel::default()).unwrap()
}

fn folder_with_programs() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let crontab = r#"if [ "$1" = -l ]; then cat "${0%/*}/f"; else cat >"${0%/*}/f"; fi"#;
    let git =
        r#"case " $* " in *" fetch "*) exit; esac; PATH=${PATH#*:} GIT_ALLOW_PROTOCOL=file exec git "$@""#;
    let mut init = std::process::Command::new("git");
    assert!(
        init.args(["init", "--quiet", "--bare"]).arg(folder.path().join("r")).status().unwrap().success()
    );
    for (name, script) in [
        ("crontab", crontab),
        ("git", git),
        ("sysctl", "exit 1"),
        (
            "systemctl",
            "echo 'EnvironmentFiles=/etc/f (ignore_errors=no)'; echo 'ExecStart={ argv[]=/no/etcd ; }'",
        ),
    ] {
        let path = folder.path().join(name);
        std::fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    folder
}

fn is_set(result: &Dict, key: &str) -> bool {
    result.get(key).is_some_and(Value::is_truthy)
}

#[test]
fn an_edit_changes_only_its_own_lines() {
    check(EDITS, folder_with_programs().path());
}

#[test]
#[ignore = "needs root"]
fn an_edit_in_etc_changes_only_its_own_lines() {
    const MARK: &str = "/etc/quorate-test-of-edits";
    if Path::new(MARK).exists() {
        return check(EDITS_IN_ETC, Path::new("/etc"));
    }
    let folder = folder_with_programs();
    let script = format!(
        r#"mkdir "$1/apt" && mount --bind "$1" /etc && mount -t tmpfs none /run && touch {MARK} && exec "$0" --ignored in_etc"#
    );
    let mut command = std::process::Command::new("unshare");
    command.args(["--mount", "sh", "-c", &script]).arg(std::env::current_exe().unwrap()).arg(folder.path());
    let output = command.output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains("ok. 1 passed"), "{printed}{}", String::from_utf8_lossy(&output.stderr));
}

fn check(edits: &[Edit], folder: &Path) {
    let mut wrong = Vec::new();
    for edit in edits {
        let path = folder.join(edit.file);
        wrong.extend((0..20).find_map(|seed| {
            let mut random = Random(seed);
            let others: Vec<Vec<u8>> =
                (0..=random.below(4)).map(|number| random.line(edit.other, number)).collect();
            let (above, below) = others.split_at(random.below(others.len() + 1));
            let file = |own: &str| {
                let own = if own.is_empty() { String::new() } else { format!("{own}\n") };
                [above.concat(), own.into_bytes(), below.concat()].concat()
            };
            std::fs::write(&path, file(edit.own.0)).unwrap();
            let results = [(); 2].map(|()| run(edit.module, edit.args, folder));
            let outcomes =
                results.each_ref().map(|result| (is_set(result, "failed"), is_set(result, "changed")));
            let written = std::fs::read(&path).unwrap();
            let (found, expected) = (written, file(edit.own.1));
            (found != expected || outcomes != [(false, true), (false, false)]).then(|| {
                let (found, expected) = (found.escape_ascii(), expected.escape_ascii());
                format!(
                    "{} {}, seed {seed}:\n  {found}, not\n  {expected}\n  {results:?}",
                    edit.module, edit.args
                )
            })
        }));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_file_in_utf16_is_refused() {
    let folder = folder_with_programs();
    // these modules edit it as bytes, as in ansible-core, or leave that to another program
    let is_left_out = |edit: &Edit| {
        matches!(edit.module, "replace" | "lineinfile" | "blockinfile" | "git") || !edit.args.contains("DIR")
    };
    for edit in EDITS.iter().filter(|edit| !is_left_out(edit)) {
        let path = folder.path().join(edit.file);
        let bytes: Vec<u8> =
            format!("\u{feff}{}\r\n", edit.own.0).encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(&path, &bytes).unwrap();
        let result = run(edit.module, edit.args, folder.path());
        let message = result.get("msg").and_then(Value::as_str).unwrap_or_default();
        assert!(is_set(&result, "failed") && message.contains("UTF-16"), "{}: {result:?}", edit.module);
        assert_eq!(std::fs::read(&path).unwrap(), bytes, "{}", edit.module);
    }
}

/// The expected texts are those of ansible-core 2.19.
#[test]
fn blockinfile_ends_a_line_at_a_lone_carriage_return() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("f");
    for (before, after) in [
        ("a\rb\r\nc\r", "a\r\nBEGIN\nnew\nEND\nb\r\nc\r"),
        ("a\rBEGIN\nold\nEND\n", "a\r\nBEGIN\nnew\nEND\n"),
    ] {
        std::fs::write(&path, before).unwrap();
        run(
            "blockinfile",
            r#"{"path": "DIR/f", "marker": "{mark}", "block": "new", "insertafter": "^a"}"#,
            folder.path(),
        );
        assert_eq!(std::fs::read_to_string(&path).unwrap(), after);
    }
}

#[test]
fn each_module_that_edits_a_file_is_tested() {
    for module in quorate_ansible::MODULES.iter().filter(|module| module.edits_a_file()) {
        let name = module.spec().name;
        assert!(
            EDITS.iter().chain(EDITS_IN_ETC).any(|edit| edit.module == name),
            "{name} has no row in EDITS"
        );
    }
}
