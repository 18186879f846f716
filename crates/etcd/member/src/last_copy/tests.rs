//! Each test runs a script on a data directory with a real database, and reads the archive with tar.

use quorate_value::{Dict, Value, dict, str_of};
use std::path::Path;
use std::process::Command;

const SNAPSHOT: &str = "../../../tests/stored/project/files/backup/etcd/etcd-20270105T200655Z.db.gz";

struct Host(tempfile::TempDir);

impl Host {
    /// `data` has a member, and `before` a copy of it.
    fn new() -> Self {
        let host = Self(tempfile::tempdir().unwrap());
        let snapshot = Path::new(env!("CARGO_MANIFEST_DIR")).join(SNAPSHOT);
        assert!(host.sh(&format!(
            "mkdir -p data/member/snap data/member/wal; cd data/member; zcat {} | head -c -32 >snap/db; echo raft >snap/1-1.snap
            echo first >wal/0-0.wal; echo second >wal/1-9.wal; cp -a ../../data ../../before",
            snapshot.display()
        )));
        host
    }

    fn sh(&self, script: &str) -> bool {
        Command::new("sh").args(["-ec", script]).current_dir(&self.0).status().unwrap().success()
    }

    fn path(&self, name: &str) -> Value {
        self.0.path().join(name).display().to_string().into()
    }

    fn run(&self, script: &str, more: &Dict) -> Dict {
        let mut request = dict! {"data" => Value::list([self.path("data")]), "folder" => self.path("saved")};
        request.update(more);
        let (after, mut result) = (super::watch(&request, true), Dict::new());
        assert!(self.sh(script), "{script}");
        after(&mut result);
        result
    }

    fn has_saved(&self, part: &str) -> bool {
        self.sh(&format!("mkdir back; tar -C back -xf saved/*.tar.gz; diff -r before/{part} back/{part}"))
    }
}

fn warnings(result: &Dict) -> String {
    result.get("warnings").map_or_default(str_of)
}

#[test]
fn deleted_data_is_saved_whatever_has_deleted_it() {
    for script in [
        "rm -r data",
        "find data -mindepth 1 -delete",
        "find data -type f | xargs rm",
        "rm -r data/member/wal",
        "unlink data/member/snap/db",
        "mv data aside; rm -r aside",
        "tar -cf /dev/null --remove-files data",
        "echo other >new; mv new data/member/snap/db",
        "ln -sf /dev/null data/member/snap/db",
        "rm -r data; mkdir -p data/member/wal data/member/snap; cp before/member/snap/db data/member/snap; : >data/member/wal/0-0.wal",
        ": >data/member/snap/db",
        "truncate -s 8192 data/member/snap/db",
        "cp /etc/passwd data/member/snap/db",
        "dd if=/dev/zero of=data/member/snap/db bs=4096 count=4 conv=notrunc status=none",
        "shred -n 1 -u data/member/snap/db",
    ] {
        let host = Host::new();
        let result = host.run(script, &Dict::new());
        assert!(
            warnings(&result).contains("It is saved on the host") && !result.contains_key("failed"),
            "{script}: {result:?}"
        );
        assert!(host.has_saved("member"), "{script}");
    }
}

#[test]
fn database_is_saved_if_all_files_are_overwritten() {
    let host = Host::new();
    host.run("find data -type f -exec shred -n 1 -u {} +", &Dict::new());
    assert!(host.has_saved("member/snap/db"));
}

#[test]
fn overwritten_database_without_a_copy_fails_the_job() {
    let (host, mut result) = (Host::new(), Dict::new());
    let after = super::watch(
        &dict! {"data" => Value::list([host.path("data")]), "folder" => host.path("saved")},
        false,
    );
    assert!(host.sh(": >data/member/snap/db"));
    after(&mut result);
    assert!(result.contains_key("failed") && warnings(&result).contains("was overwritten"), "{result:?}");
    assert!(host.has_saved("member/wal"));
}

#[test]
fn what_etcd_does_to_its_files_is_no_deletion() {
    for script in [
        "! ls -l /proc/$PPID/fd | grep \"$PWD\"",
        "cd data/member/snap; cp db db.tmp; mv db.tmp db",
        "cd data/member/wal; echo third >2-f.wal; rm 0-0.wal 1-9.wal",
        "rm data/member/snap/1-1.snap; echo more >>data/member/wal/1-9.wal",
    ] {
        let host = Host::new();
        assert_eq!(host.run(script, &dict! {"fails" => true}), Dict::new(), "{script}");
        assert!(host.sh("test ! -e saved"));
    }
}

#[test]
fn data_is_followed_to_where_an_earlier_job_has_moved_it() {
    let (host, safeguard) = (Host::new(), dict! {"fails" => true});
    assert_eq!(host.run("mv data aside", &safeguard), Dict::new());
    let result = host.run("rm -r aside", &safeguard);
    assert!(warnings(&result).contains("/aside was deleted") && !result.contains_key("failed"), "{result:?}");
    assert!(host.has_saved("member"));
}

#[test]
fn safeguard_fails_the_job_unless_the_guard_has_judged_it() {
    let host = Host::new();
    let result = host.run("rm -r data", &dict! {"fails" => true});
    assert!(result.get("msg").map_or_default(str_of).contains("etcd_safeguard is on"), "{result:?}");
    assert!(result.contains_key("failed") && host.has_saved("member"));

    let host = Host::new();
    let judged = dict! {"fails" => true, "judged" => Value::list([host.path("data")])};
    assert_eq!(host.run("rm -r data", &judged), Dict::new());
}

#[test]
fn archive_goes_beside_the_data_if_its_folder_cannot_be_written() {
    let host = Host::new();
    host.run("touch saved; rm -r data", &Dict::new());
    assert!(host.sh("rm saved; mkdir saved; mv deleted-*.tar.gz saved") && host.has_saved("member"));
}
