//! `postgresql_ping`: checks whether a server accepts connections, and returns its version.

use crate::databases::psql::{self, LOGIN, PsqlConnection, SqlError};
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::{Dict, Value, dict};

/// The `postgresql_ping` module.
pub struct PostgresqlPing;

static SPEC: Spec = Spec::new("postgresql_ping", "Checks whether a PostgreSQL server accepts connections.")
    .collection("community.postgresql")
    .visible_to_others()
    .params(
        &const {
            psql::with_login::<1, { 1 + LOGIN }>([Param::str("login_db")
                .aliases(&["db"])
                .doc("Database to connect to.")])
        },
    );

impl Module for PostgresqlPing {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let server = PsqlConnection::of(args, ctx, args.nonempty("login_db").unwrap_or("postgres"))?;
        match server.run("select version();") {
            Ok(text) => Ok(Outcome::ok()
                .with("is_available", true)
                .with("conn_err_msg", "")
                .with("server_version", version(text.trim()))),
            Err(SqlError::Connection(why)) => Ok(Outcome::ok()
                .with("is_available", false)
                .with("conn_err_msg", why.as_str())
                .with("server_version", Dict::new())
                .warn(format!("PostgreSQL server is unavailable: {why}"))),
            Err(trouble) => Err(trouble.failure("")),
        }
    }
}

/// The result of `version()`, with the numbers of the version.
pub(crate) fn version(raw: &str) -> Dict {
    let full = raw.split_whitespace().nth(1).unwrap_or_default();
    let mut numbers = full.split('.').map(|part| part.parse::<i64>().ok());
    let mut next = || numbers.next().flatten().map_or(Value::Null, Value::Int);
    dict! {"raw" => raw, "full" => full, "major" => next(), "minor" => next()}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_numbers_are_parsed() {
        let raw = "PostgreSQL 15.18 (Debian 15.18-0+deb12u1) on x86_64-pc-linux-gnu";
        assert_eq!(version(raw), dict! {"raw" => raw, "full" => "15.18", "major" => 15i64, "minor" => 18i64});
    }
}
