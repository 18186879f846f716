//! Reads one instance of PostgreSQL on its host, as a part of the helper.
//!
//! In: its data directory, and the login of its superuser. Out: a [`Database`], whether the instance runs or not.
//!
//! **Invariants.** Nothing is written. The password is in no command line.
//!
//! Not here: finding the directory in Patroni's settings (`crates/etcd/member/src/examiner/clients`).

mod server;
mod wal;

pub use server::Login;

use quorate_postgres::Database;
use server::Server;
use std::path::Path;

/// A state in `pg_control`, where it follows the identifier and two versions.
const IN_CRASH_RECOVERY: u32 = 4;

/// An instance as its host sees it.
pub struct Found {
    pub database: Database,
    /// It has started, and neither stops nor recovers from a crash.
    pub runs: bool,
    /// Its process exists, and is no replica.
    pub is_primary: bool,
}

/// Reads the instance with this data directory. `settings` is the directory of its `postgresql.conf`.
pub fn read(data: &Path, settings: &Path, login: &Login) -> Found {
    let control = std::fs::read(data.join("global/pg_control")).unwrap_or_default();
    let server = Server::of(data);
    // After a crash of a backend, the status in postmaster.pid stays `ready`.
    let has_crashed = control.get(16..20) == Some(&IN_CRASH_RECOVERY.to_ne_bytes());
    let serving = server.as_ref().filter(|server| server.has_started && !has_crashed);

    let is_standby = ["standby.signal", "recovery.conf"].iter().any(|name| data.join(name).exists());
    let wal = data.join(if data.join("pg_xlog").exists() { "pg_xlog" } else { "pg_wal" });
    let files = [data.join("recovery.conf"), settings.join("postgresql.conf")];
    let database = Database {
        identifier: control.first_chunk().copied().map(u64::from_ne_bytes),
        is_standby,
        upstream: files.iter().find_map(|path| upstream(&text(path))).filter(|_| is_standby),
        log: wal::read(&wal),
        room: rustix::fs::statvfs(&wal).ok().map(|disk| disk.f_bavail * disk.f_frsize),
        view: serving.map(|server| server.ask(login)),
    };
    Found { database, runs: serving.is_some(), is_primary: server.is_some() && !is_standby }
}

fn text(path: &Path) -> String {
    String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).into_owned()
}

/// The server in `primary_conninfo`, as Patroni writes that setting.
fn upstream(settings: &str) -> Option<String> {
    let line = settings.lines().rev().find_map(|line| line.strip_prefix("primary_conninfo"))?;
    let value = |name: &str| line.split([' ', '\'']).find_map(|word| word.strip_prefix(name));
    let (host, port) = (value("host=")?, value("port=").unwrap_or("5432"));
    Some(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn database_runs_only_between_its_start_and_a_crash() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("global")).unwrap();
        let write = |name, bytes: &[u8]| std::fs::write(dir.path().join(name), bytes).unwrap();

        for (release, status, state, runs) in [
            ("15", "ready   ", 6_u32, true),
            ("15", "standby ", 5, true),
            ("15", "ready   ", 4, false),
            ("15", "starting", 6, false),
            ("15", "stopping", 6, false),
            ("15", "", 6, false),
            ("9.6", "", 6, true),
        ] {
            write("PG_VERSION", release.as_bytes());
            write("postmaster.pid", format!("{}{}{status}", std::process::id(), "\n".repeat(7)).as_bytes());
            write("global/pg_control", &[&[0; 16][..], &state.to_ne_bytes()].concat());
            assert_eq!(
                read(dir.path(), dir.path(), &Login::default()).runs,
                runs,
                "{release} {status} {state}"
            );
        }
    }

    #[test]
    fn upstream_is_the_last_one_and_has_brackets_for_ipv6() {
        let settings =
            "primary_conninfo = 'host=a'\nprimary_conninfo = 'user=r host=fd::1 port=5433 sslmode=prefer'\n";
        assert_eq!(upstream(settings).as_deref(), Some("[fd::1]:5433"));
        assert_eq!(upstream("primary_conninfo = 'host=a'").as_deref(), Some("a:5432"));
        assert_eq!(upstream("# primary_conninfo = 'host=a'\nprimary_conninfo = ''"), None);
    }
}
