//! Asks a running server for its [`View`], with the `psql` of its own release.

use super::text;
use quorate_postgres::View;
use quorate_system::process::Command;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The time for one connection with its query.
const LIMIT: Duration = Duration::from_secs(6);

/// The superuser in Patroni's settings.
#[derive(Default)]
pub struct Login<'a> {
    pub user: Option<&'a str>,
    pub password: Option<&'a str>,
}

/// A process of PostgreSQL, from its `postmaster.pid`.
pub(crate) struct Server {
    pub(crate) has_started: bool,
    process: PathBuf,
    /// The owner of that file.
    user: u32,
    port: String,
    /// The directory of its socket, and its address.
    hosts: Vec<String>,
}

impl Server {
    pub(crate) fn of(data: &Path) -> Option<Self> {
        let path = data.join("postmaster.pid");
        let (file, user) = (text(&path), std::fs::symlink_metadata(&path).ok()?.uid());
        let line =
            |number: usize| file.lines().nth(number - 1).map(str::trim).filter(|line| !line.is_empty());
        let process = PathBuf::from(format!("/proc/{}", line(1)?.parse::<u32>().ok()?));

        let socket = line(5).map(|folder| data.join(folder).display().to_string());
        let address = line(6).map(|address| match address {
            "*" | "0.0.0.0" => "127.0.0.1".to_owned(),
            "::" => "::1".to_owned(),
            other => other.to_owned(),
        });
        // The status is missing early in a start, and before PostgreSQL 10.
        let is_old = || text(&data.join("PG_VERSION")).starts_with("9.");
        process.is_dir().then(|| Self {
            has_started: line(8).map_or_else(is_old, |status| matches!(status, "ready" | "standby")),
            process,
            user,
            port: line(4).unwrap_or("5432").to_owned(),
            hosts: socket.into_iter().chain(address).collect(),
        })
    }

    /// Patroni itself logs in by the socket or by the address, so `pg_hba.conf` admits one of them.
    pub(crate) fn ask(&self, login: &Login) -> Result<View, String> {
        let unreadable = |error: std::io::Error| format!("its process cannot be examined: {error}");
        let owner = std::fs::metadata(&self.process).map_err(unreadable)?;
        if owner.uid() != self.user || self.user == 0 {
            return Err("postmaster.pid names a process that is not PostgreSQL".to_owned());
        }
        let psql = std::fs::read_link(self.process.join("exe")).map_err(unreadable)?.with_file_name("psql");

        // The program is the owner's choice, so it runs with the owner's rights. runuser would log a session each time.
        let mut words = vec![psql.display().to_string()];
        if rustix::process::geteuid().as_raw() != owner.uid() {
            let (user, group) = (format!("--reuid={}", owner.uid()), format!("--regid={}", owner.gid()));
            words.splice(..0, ["setpriv".to_owned(), user, group, "--init-groups".to_owned()]);
        }

        let mut first_error = None;
        for host in &self.hosts {
            let command = Command::new(&words)
                .args(["-XAtqw", "-v", "ON_ERROR_STOP=1", "-d", "postgres", "-p", &self.port, "-h", host])
                .args(["-U", login.user.unwrap_or("postgres")])
                .env("PGPASSWORD", login.password.unwrap_or_default())
                .env("PGAPPNAME", "quorate")
                .env("PGCLIENTENCODING", "UTF8")
                .env("LC_ALL", "C")
                .directory("/")
                .input(include_str!("view.sql"))
                .timeout(LIMIT);
            let output = command.run_quietly().map_err(|failure| format!("psql fails: {failure}"))?;
            if output.timed_out {
                return Err(format!("no answer within {} s", LIMIT.as_secs()));
            }
            if output.ok() {
                let answer = output.stdout_text();
                return serde_json::from_str(answer.trim())
                    .map_err(|error| format!("its answer is not understood: {error}"));
            }
            first_error
                .get_or_insert_with(|| output.stderr_text().lines().next().unwrap_or_default().to_owned());
        }
        Err(first_error.unwrap_or_else(|| "it listens nowhere".to_owned()))
    }
}
