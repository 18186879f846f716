//! `mysql_user`: manages accounts of MySQL and MariaDB with their passwords, privileges and limits.
//!
//! **Invariant:** no result has a password, and check mode runs no statement that changes anything. Whether privileges
//! have changed is read from the server, since a privilege can have several names.

mod account;
mod privileges;

use crate::databases::mysql::{self, LOGIN, MysqlConnection, MysqlError, MysqlLogin, literal};
use account::MysqlAccount;
use privileges::{Privileges, keeps_case};
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::Value;

/// The `mysql_user` module.
pub struct MysqlUser;

static SPEC: Spec = Spec::new("mysql_user", "Creates, changes or removes MySQL and MariaDB accounts.")
    .collection("community.mysql")
    .visible_to_others()
    .params(
        &const {
            mysql::with_login::<25, { 25 + LOGIN }>([
                Param::str("name").required().aliases(&["user"]).doc("Name of the user."),
                Param::str("password").no_log().doc("Password of the account, for the plug-in `mysql_native_password`."),
                Param::bool("encrypted").default_bool(false).doc("Whether `password` is a hash."),
                Param::str("host").default_str("localhost").doc("Host from which the user connects."),
                Param::bool("host_all").default_bool(false).doc("Change the accounts of this name for all hosts."),
                Param::str("state")
                    .choices(&["absent", "present"])
                    .default_str("present")
                    .doc("Whether the account should exist."),
                Param::raw("priv").doc("Privileges: `db.table:SELECT,INSERT/db2.*:ALL`, or a mapping from tables to privileges."),
                Param::bool("append_privs").default_bool(false).doc("Keep existing privileges that are not in `priv`."),
                Param::bool("subtract_privs").default_bool(false).doc("Revoke the privileges in `priv`."),
                Param::new("tls_requires", ParamType::Dict).doc("TLS requirements for connections: `SSL`, `X509`, `SUBJECT`, `ISSUER`, `CIPHER`. If not set, the account has none."),
                Param::bool("sql_log_bin").default_bool(true).doc("Whether to write the change to the binary log."),
                Param::bool("check_implicit_admin").default_bool(false).doc("First try to log in as `root` without a password."),
                Param::str("update_password")
                    .choices(&["always", "on_create", "on_new_username"])
                    .default_str("always")
                    .no_log_false()
                    .doc("When to set the password. `on_new_username` copies the password of an existing account with the same user name."),
                Param::str("plugin").doc("Authentication plug-in of the account."),
                Param::str("plugin_hash_string").no_log().doc("Password hash for the plug-in, stored as it is."),
                Param::str("plugin_auth_string").no_log().doc("Password from which the plug-in computes the hash."),
                Param::str("salt").no_log().doc("Salt for the hash of `plugin_auth_string`: 20 characters, only with caching_sha2_password and sha256_password. Without it, each run sets the password again."),
                Param::new("resource_limits", ParamType::Dict).doc("Limits such as `MAX_USER_CONNECTIONS: 5`."),
                Param::bool("force_context").default_bool(false).doc("Use the database `mysql` for all statements, so that replication filters apply to them."),
                Param::new("session_vars", ParamType::Dict).doc("Session variables to set before the other statements."),
                Param::bool("column_case_sensitive")
                    .doc("Keep the case of column names in `priv`. Default: true if the module is called as `ansible.mysql.mysql_user`, otherwise false."),
                Param::str("password_expire")
                    .choices(&["now", "never", "default", "interval"])
                    .no_log_false()
                    .doc("When the password expires."),
                Param::int("password_expire_interval").no_log_false().doc("Number of days after which the password expires, with `password_expire: interval`."),
                Param::new("attributes", ParamType::Dict).doc("User attributes, on MySQL 8. A null value removes the attribute."),
                Param::bool("locked").doc("Whether the account should be locked."),
            ])
        },
    );

impl Module for MysqlUser {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        if args.bool("append_privs") && args.bool("subtract_privs") {
            return Err(Failure::new("parameters are mutually exclusive: append_privs|subtract_privs"));
        }
        if args.text("password_expire") == "interval"
            && args.int("password_expire_interval").is_none_or(|days| days < 1)
        {
            return Err(Failure::new(
                "password_expire=interval needs password_expire_interval, a number of days",
            ));
        }
        let wanted = match args.value("priv") {
            Some(value) => Some(Privileges::from_task(value, keeps_case(args, &ctx.module))?),
            None => None,
        };
        let mut server =
            MysqlLogin::of(args, args.bool("force_context").then_some("mysql"))?.server(args, ctx)?;
        let failed = |trouble: MysqlError| mysql::failed("", &trouble);
        if !args.bool("sql_log_bin") {
            server.query("SET SESSION sql_log_bin = 0").map_err(failed)?;
        }
        let name = args.text("name");
        let hosts = if args.bool("host_all") {
            let query = format!("SELECT Host FROM mysql.user WHERE User = {}", literal(name));
            server.query(&query).map_err(failed)?.texts().concat()
        } else {
            let host = args.text("host").to_lowercase();
            let query = format!(
                "SELECT Host FROM mysql.user WHERE User = {} AND Host = {}",
                literal(name),
                literal(&host)
            );
            server.query(&query).map_err(failed)?.texts().concat()
        };
        let mut session = Session { server, args, ctx };
        if args.text("state") == "absent" {
            for host in &hosts {
                session.change(&format!("DROP USER {}", account::quoted_name(name, host))).map_err(failed)?;
            }
            let msg = if hosts.is_empty() { "User doesn't exist" } else { "User deleted" };
            return Ok(outcome(args, !hosts.is_empty(), msg, Value::Bool(false), Value::Null));
        }
        if hosts.is_empty() {
            if args.bool("host_all") {
                return Err(Failure::new("host_all parameter cannot be used when adding a user"));
            }
            let account = MysqlAccount { name, host: args.text("host").to_lowercase() };
            let uses_task_password = account.create(&mut session, wanted.as_ref())?;
            let password = if ctx.check { Value::Null } else { Value::Bool(uses_task_password) };
            return Ok(outcome(args, true, "User added", password, Value::Null));
        }
        let (mut msg, mut password, mut changed) = ("User unchanged".to_owned(), false, false);
        let mut attributes = Value::Null;
        for host in hosts {
            let result = MysqlAccount { name, host }.update(&mut session, wanted.as_ref())?;
            changed |= result.changed;
            password |= result.password;
            attributes =
                if result.attributes.is_empty() { Value::Null } else { Value::dict(result.attributes) };
            if let Some(text) = result.msg {
                msg = text;
            }
        }
        Ok(outcome(args, changed, &msg, Value::Bool(password), attributes))
    }
}

fn outcome(args: &Args, changed: bool, msg: &str, password: Value, attributes: Value) -> Outcome {
    Outcome::changed_if(changed)
        .msg(msg)
        .with("user", args.text("name"))
        .with("password_changed", password)
        .with("attributes", attributes)
}

/// The connection to the server, and the task.
struct Session<'a> {
    server: MysqlConnection,
    args: &'a Args,
    ctx: &'a Ctx,
}

impl Session<'_> {
    /// Runs a statement that changes something. Does nothing in check mode.
    fn change(&mut self, statement: &str) -> Result<(), MysqlError> {
        if self.ctx.check { Ok(()) } else { self.server.query(statement).map(drop) }
    }
}
