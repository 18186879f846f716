//! Compares what is read of an instance with what a real PostgreSQL says.

#![expect(clippy::unwrap_used, reason = "the helpers of a test")]

use quorate_postgres::{Database, Log};
use quorate_postgres_host::Login;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// Runs a program of the newest PostgreSQL, which refuses root.
fn command(program: &str) -> Command {
    let releases = std::fs::read_dir("/usr/lib/postgresql").unwrap().flatten();
    let program =
        releases.map(|release| release.path().join("bin").join(program)).filter(|path| path.exists()).max();
    let mut command = Command::new("setpriv");
    if rustix::process::geteuid().is_root() {
        command.args(["--reuid=65534", "--regid=65534", "--clear-groups"]);
    }
    command.arg(program.unwrap()).current_dir("/").env("PGUSER", "postgres").env("LC_ALL", "C");
    command
}

fn printed(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

fn soon(what: &str, mut holds: impl FnMut() -> bool) {
    let held = (0..1200).any(|_| {
        std::thread::sleep(Duration::from_millis(100));
        holds()
    });
    assert!(held, "{what}");
}

/// An instance that has only a socket, beside its data directory; and its port.
struct Instance(PathBuf, u16);

impl Instance {
    fn control(&self, words: &[&str]) {
        printed(
            command("pg_ctl").args(words).arg("-D").arg(&self.0).arg("-l").arg(self.0.with_extension("log")),
        );
    }

    fn start(&self) {
        let (folder, port) = (self.0.parent().unwrap().display(), self.1);
        self.control(&[
            "start",
            "-o",
            &format!("-h '' -k {folder} -p {port} -F -c max_wal_size=4MB -c min_wal_size=4MB"),
        ]);
    }

    fn client(&self, program: &str) -> Command {
        let mut client = command(program);
        client.args(["-p", &self.1.to_string(), "-h"]).arg(self.0.parent().unwrap());
        client
    }

    fn psql(&self, sql: &str) -> Command {
        let mut psql = self.client("psql");
        psql.args(["-XAtq", "-c", sql]);
        psql
    }

    fn position(&self, function: &str) -> u64 {
        printed(&mut self.psql(&format!("select {function}() - '0/0'"))).parse().unwrap()
    }

    fn read(&self) -> Database {
        quorate_postgres_host::read(&self.0, &self.0, &Login::default()).database
    }

    fn log(&self) -> Log {
        self.read().log.unwrap()
    }

    fn write(&self, bytes: u32) {
        printed(&mut self.psql(&format!("select pg_logical_emit_message(true, 'a', repeat('x', {bytes}))")));
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        drop(command("pg_ctl").args(["stop", "-m", "immediate", "-D"]).arg(&self.0).output());
    }
}

fn pair(folder: &Path) -> (Instance, Instance) {
    std::fs::set_permissions(folder, std::fs::Permissions::from_mode(0o777)).unwrap();
    let (primary, replica) = (Instance(folder.join("a"), 1), Instance(folder.join("b"), 2));
    printed(command("initdb").args(["-N", "-U", "postgres", "--wal-segsize=1"]).arg(&primary.0));
    primary.start();
    let copy = ["-N", "-R", "-C", "-S", "b", "-c", "fast", "-d", "application_name=b", "-D"];
    printed(primary.client("pg_basebackup").args(copy).arg(&replica.0));
    replica.start();
    (primary, replica)
}

mod gate {
    use super::*;

    #[test]
    #[ignore = "needs PostgreSQL"]
    fn postgres_is_read_as_it_sees_itself() {
        let folder = tempfile::tempdir().unwrap();
        let (primary, replica) = pair(folder.path());
        printed(&mut primary.psql("alter system set synchronous_standby_names = b"));
        primary.control(&["reload"]);
        soon("b is synchronous", || {
            primary.read().seen().unwrap().senders.iter().any(|sender| sender.is_synchronous)
        });

        // The files are used several times, and records span pages and files.
        for bytes in [10, 8100, 2_500_000, 300, 1_048_000, 20_000, 3_000_000, 1, 700_000, 50] {
            primary.write(bytes);
            let before = primary.position("pg_current_wal_flush_lsn");
            let ends = [primary.log().end, replica.log().end];
            let after = primary.position("pg_current_wal_insert_lsn");
            assert!((before..=after).contains(&ends[0]), "{bytes}: {before} {ends:?} {after}");
            assert!(ends[1] <= after && ends[1] + 200 > before, "{bytes}: {before} {ends:?} {after}");
            printed(&mut primary.psql("checkpoint"));
        }
        let (view, of_replica) = (primary.read().view.unwrap().unwrap(), replica.read());
        assert!(
            view.needs_replica && !view.is_read_only && view.waiting == 0 && view.keeps == Some(0),
            "{view:?}"
        );
        assert_eq!(
            (view.senders[0].name.as_str(), view.senders[0].streams, view.slots[0].is_active),
            ("b", true, true)
        );
        assert!(
            of_replica.is_standby && of_replica.seen().is_some_and(|view| view.receives && view.is_read_only)
        );

        replica.control(&["stop"]);
        let mut commit = primary.psql("create table t ()").spawn().unwrap();
        soon("the commit waits", || primary.read().seen().unwrap().waiting == 1);
        primary.control(&["stop", "-m", "immediate"]);
        commit.wait().unwrap();
        let lacked = replica.log().lacks(&primary.log());
        assert!(lacked > 0 && primary.log().lacks(&replica.log()) == 0 && primary.read().view.is_none());

        replica.start();
        replica.control(&["promote"]);
        assert_eq!((replica.log().timeline, replica.log().lacks(&primary.log())), (2, lacked));
        assert!(primary.log().has_diverged_from(&replica.log()));
    }
}
