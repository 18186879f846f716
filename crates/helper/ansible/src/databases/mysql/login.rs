//! The server and the user: from the task's parameters, otherwise from the option file of MySQL's clients.

use super::{MysqlConnection, MysqlError};
use quorate_http::{HttpStream, TlsOptions};
use quorate_module::args::Args;
use quorate_module::spec::{Param, joined};
use quorate_module::{Ctx, Failure};
use quorate_value::{Value, str_of};
use std::collections::HashMap;
use std::time::Duration;

/// Number of parameters that describe a connection.
pub const LOGIN: usize = 11;

/// The parameters of a module, followed by those of the connection.
pub const fn with_login<const OWN: usize, const ALL: usize>(own: [Param; OWN]) -> [Param; ALL] {
    const LOGIN_PARAMS: [Param; LOGIN] = [
        Param::str("login_user").doc("User to connect as. Default: `root`."),
        Param::str("login_password").no_log().doc("Password of the user."),
        Param::str("login_host").default_str("localhost").doc("Host name or address of the server."),
        Param::int("login_port").default_int(3306).doc("Port of the server."),
        Param::str("login_unix_socket").doc("Unix socket of the server, instead of host and port."),
        Param::int("connect_timeout").default_int(30).doc("Timeout in seconds for the connection attempt."),
        Param::path("config_file").default_str("~/.my.cnf").doc(
            "Option file with defaults for the login in its `[client]` section. An empty string \
             means no file.",
        ),
        Param::path("ca_cert")
            .aliases(&["ssl_ca"])
            .doc("File with the CA certificates to check the server's certificate against."),
        Param::path("client_cert").aliases(&["ssl_cert"]).doc("File with the client certificate."),
        Param::path("client_key").aliases(&["ssl_key"]).doc("File with the key of the client certificate."),
        Param::bool("check_hostname").doc("Whether the server's certificate must match its host name."),
    ];
    joined(own, LOGIN_PARAMS)
}

/// A server, and the user as whom to connect.
pub struct MysqlLogin {
    /// User name.
    pub user: String,
    /// Password.
    pub password: String,
    /// Host of the server.
    pub host: String,
    /// Port of the server.
    pub port: u16,
    /// Unix socket of the server, instead of host and port.
    pub socket: Option<String>,
    /// Default database.
    pub database: Option<String>,
    /// TLS settings, if the task uses TLS.
    pub tls: Option<TlsOptions>,
    /// The option file that was read.
    pub file: Option<String>,
    timeout: Duration,
}

impl MysqlLogin {
    /// Reads the login from the task's parameters and the option file.
    pub fn of(args: &Args, database: Option<&str>) -> Result<MysqlLogin, Failure> {
        let file = args.nonempty("config_file").filter(|path| std::path::Path::new(path).exists());
        let known = match file {
            Some(path) => client_section(&std::fs::read_to_string(path).map_err(|error| {
                let why = quorate_system::process::errno(&error);
                Failure::new(format!("could not read {path}: {why}"))
            })?),
            None => HashMap::new(),
        };
        let pick = |name: &str, key: &str| {
            args.nonempty(name)
                .map(str::to_owned)
                .or_else(|| known.get(key).filter(|it| !it.is_empty()).cloned())
        };
        let (ca, cert, key) =
            (pick("ca_cert", "ssl-ca"), pick("client_cert", "ssl-cert"), pick("client_key", "ssl-key"));
        let checked = args.flag("check_hostname");
        let tls =
            (ca.is_some() || cert.is_some() || key.is_some() || checked == Some(true)).then(|| TlsOptions {
                // Without a CA, the certificate is not checked, as in the original modules.
                insecure: ca.is_none(),
                any_name: checked == Some(false),
                ca_path: ca,
                more_roots: Vec::new(),
                client_cert: cert,
                client_key: key,
            });
        let port = args.int("login_port").unwrap_or(3306);
        Ok(MysqlLogin {
            user: pick("login_user", "user").unwrap_or_else(|| "root".into()),
            password: pick("login_password", "password").unwrap_or_default(),
            host: args.nonempty("login_host").unwrap_or("localhost").to_owned(),
            port: u16::try_from(port)
                .map_err(|_| Failure::new(format!("`login_port` {port} is not a valid port")))?,
            socket: pick("login_unix_socket", "socket"),
            database: database.map(str::to_owned),
            tls,
            file: file.map(str::to_owned),
            timeout: Duration::from_secs(args.int("connect_timeout").unwrap_or(30).max(1).unsigned_abs()),
        })
    }

    /// Connects and sets `session_vars`. With `check_implicit_admin`, tries `root` without a password first.
    pub fn server(mut self, args: &Args, ctx: &Ctx) -> Result<MysqlConnection, Failure> {
        let admin = args.flag("check_implicit_admin") == Some(true);
        let implicit = admin.then(|| {
            let (user, password) =
                (std::mem::replace(&mut self.user, "root".into()), std::mem::take(&mut self.password));
            let server = MysqlConnection::connect(&self, ctx).ok();
            (self.user, self.password) = (user, password);
            server
        });
        let mut server = match implicit.flatten() {
            Some(server) => server,
            None => MysqlConnection::connect(&self, ctx).map_err(|trouble| {
                let file = args.text("config_file");
                Failure::new(format!(
                    "unable to connect to database, check login_user and login_password are correct or {file} has the credentials. Exception message: {trouble}"
                ))
            })?,
        };
        for (name, value) in args.dict("session_vars").into_iter().flatten() {
            let value = match value {
                Value::Int(_) | Value::Float(_) | Value::Bool(_) => str_of(value),
                other => super::literal(&str_of(other)),
            };
            let statement = format!("SET SESSION {} = {value}", super::ident(&name.json_text()));
            server
                .query(&statement)
                .map_err(|trouble| Failure::new(format!("Cannot execute SQL '{statement}': {trouble}")))?;
        }
        Ok(server)
    }

    pub(super) fn open(&self, ctx: &Ctx) -> Result<(HttpStream, bool), MysqlError> {
        let stream = match &self.socket {
            Some(path) => HttpStream::unix(path, self.timeout, &ctx.cancel),
            None => HttpStream::tcp(&self.host, self.port, self.timeout, &ctx.cancel),
        };
        let stream = stream.map_err(|error| self.unreachable(&quorate_system::process::errno(&error)))?;
        Ok((stream, self.socket.is_some()))
    }

    pub(super) fn unreachable(&self, why: &str) -> MysqlError {
        MysqlError::new(2003, format!("Can't connect to MySQL server on '{}' ({why})", self.host))
    }
}

/// The options in the section `[client]` of an option file.
fn client_section(text: &str) -> HashMap<String, String> {
    let mut inside = false;
    let mut found = HashMap::new();
    for line in text.lines().map(str::trim) {
        if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            inside = name.0 == "client";
        } else if inside && !line.starts_with(['#', ';', '!']) {
            let (key, value) = line.split_once('=').unwrap_or((line, ""));
            let value = value.trim();
            let bare = ['"', '\''].iter().find_map(|quote| value.strip_prefix(*quote)?.strip_suffix(*quote));
            found.insert(key.trim().replace('_', "-"), bare.unwrap_or(value).to_owned());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_section_is_parsed() {
        let found = client_section(
            "[mysqld]\nuser=mysql\n[client]\n# me\nuser = bob\npassword=\"a=b #c\"\nssl_ca='/x'\nquick\n[mysql]\nuser=x",
        );
        let get = |key: &str| found.get(key).map(String::as_str);
        assert_eq!(
            (get("user"), get("password"), get("ssl-ca"), get("quick")),
            (Some("bob"), Some("a=b #c"), Some("/x"), Some(""))
        );
    }
}
