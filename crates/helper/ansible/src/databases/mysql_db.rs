//! `mysql_db`: creates, dumps, imports or removes databases of MySQL and MariaDB.
//!
//! **Invariant:** passwords are never in the arguments of a process, and check mode changes nothing.

use crate::databases::mysql::{self, LOGIN, MysqlConnection, MysqlLogin, ident, literal};
use quorate_module::args::Args;
use quorate_module::spec::{ConstValue, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::shlex::quote;
use quorate_value::Value;

/// The `mysql_db` module.
pub struct MysqlDb;

static SPEC: Spec =
    Spec::new("mysql_db", "Creates, dumps, imports or removes MySQL and MariaDB databases.")
        .collection("community.mysql")
        .visible_to_others()
        .params(
            &const {
                mysql::with_login::<21, { 21 + LOGIN }>([
            Param::list("name", ParamType::Str)
                .required()
                .aliases(&["db"])
                .doc("Name of the database, or a list of names. `all` is possible for dumps and imports."),
            Param::str("state")
                .choices(&["absent", "dump", "import", "present"])
                .default_str("present")
                .doc("Whether the database should exist, or whether to dump or import it. `dump` and `import` always count as a change."),
            Param::str("collation").default_str("").doc("Collation of a new database."),
            Param::str("encoding")
                .default_str("")
                .doc("Character set of a new database, a dump or an import."),
            Param::path("target").doc("Path of the dump file. With the extension `.gz`, `.bz2`, `.xz` or `.zst`, it is compressed."),
            Param::bool("single_transaction").default_bool(false).doc("Dump in one transaction."),
            Param::bool("quick").default_bool(true).doc("Dump tables row by row, without loading them into memory."),
            Param::list("ignore_tables", ParamType::Str)
                .default(ConstValue::List(&[]))
                .doc("Tables to leave out of a dump, as `database.table`."),
            Param::bool("hex_blob").default_bool(false).doc("Dump binary columns in hexadecimal."),
            Param::bool("force").default_bool(false).doc("Continue after an SQL error."),
            Param::int("master_data").default_int(0).doc(
                "Whether a dump contains the replication position: 0 no, 1 as a statement, 2 as a comment.",
            ),
            Param::bool("skip_lock_tables").default_bool(false).doc("Do not lock the tables during a dump."),
            Param::str("dump_extra_args").doc("Additional arguments for `mysqldump`."),
            Param::bool("use_shell").default_bool(false).doc("No effect: the module always handles compressed files correctly."),
            Param::bool("unsafe_login_password")
                .default_bool(false)
                .doc("No effect: the password never appears on a command line."),
            Param::bool("restrict_config_file")
                .default_bool(false)
                .doc("Read only `config_file` for dumps and imports, not the default configuration files."),
            Param::bool("check_implicit_admin")
                .default_bool(false)
                .doc("First try to log in as `root` without a password."),
            Param::bool("config_overrides_defaults").default_bool(false).doc("No effect."),
            Param::path("chdir").doc("Directory in which to run a dump or an import."),
            Param::bool("pipefail")
                .default_bool(false)
                .doc("No effect: an error during a compressed dump always fails the task."),
            Param::bool("sql_log_bin")
                .default_bool(true)
                .doc("Whether to write the change to the binary log."),
        ])
            },
        );

impl Module for MysqlDb {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let names: Vec<String> = args.strings("name").iter().map(|name| name.trim().to_owned()).collect();
        let state = args.text("state");
        let is_transfer = matches!(state, "dump" | "import");
        let all = names.iter().any(|name| name == "all");
        if is_transfer && args.nonempty("target").is_none() {
            return Err(Failure::new(format!("with state={state} target is required")));
        }
        if state == "import" && names.len() > 1 {
            return Err(Failure::new("Multiple databases are not supported with state=import"));
        }
        if all && !is_transfer {
            return Err(Failure::new(
                "name is not allowed to equal 'all' unless state equals import, or dump.",
            ));
        }
        let mut server = MysqlLogin::of(args, None)?.server(args, ctx)?;
        if !args.bool("sql_log_bin") {
            server.query("SET SESSION sql_log_bin = 0").map_err(|trouble| mysql::failed("", &trouble))?;
        }
        let known =
            server.query("SHOW DATABASES").map_err(|trouble| mysql::failed("", &trouble))?.texts().concat();
        // on a case-insensitive file system, the server has names in lower case
        let exists = |name: &String| known.iter().any(|known| known == name);
        let (existing, missing): (Vec<String>, Vec<String>) = names.iter().cloned().partition(exists);
        let outcome = |changed: bool, commands: Vec<String>| {
            let result = Outcome::changed_if(changed)
                .with("db", names.join(" "))
                .with("db_list", names.iter().map(String::as_str).collect::<Value>());
            if ctx.check {
                result
            } else {
                result.with("executed_commands", commands.into_iter().map(Value::from).collect::<Vec<_>>())
            }
        };
        match state {
            "present" => {
                let statements: Vec<String> =
                    missing.iter().map(|name| create_statement(args, name)).collect();
                run_statements(&mut server, ctx, &statements, "error creating database: ")?;
                Ok(outcome(!statements.is_empty(), statements))
            }
            "absent" => {
                let statements: Vec<String> =
                    existing.iter().map(|name| format!("DROP DATABASE {}", ident(name))).collect();
                run_statements(&mut server, ctx, &statements, "error deleting database: ")?;
                Ok(outcome(!statements.is_empty(), statements))
            }
            "dump" => {
                if !all && !missing.is_empty() {
                    return Err(Failure::new(format!(
                        "Cannot dump database(s) '{}' - not found",
                        missing.join("', '")
                    )));
                }
                if ctx.check {
                    return Ok(outcome(true, Vec::new()));
                }
                let command = dump_command(args, ctx, if all { &[] } else { &names })?;
                let text = run_shell(args, ctx, &command)?;
                Ok(outcome(true, vec![command.shown]).msg(text))
            }
            _ => {
                let target = args.text("target");
                if !std::path::Path::new(target).exists() {
                    return Err(Failure::new(format!("target {target} does not exist on the host")));
                }
                if ctx.check {
                    return Ok(outcome(true, Vec::new()));
                }
                let mut commands: Vec<String> = if all {
                    Vec::new()
                } else {
                    missing.iter().map(|name| create_statement(args, name)).collect()
                };
                run_statements(&mut server, ctx, &commands, "error creating database: ")?;
                let command = import_command(args, ctx, names.first().filter(|_| !all).map(String::as_str))?;
                let text = run_shell(args, ctx, &command)?;
                commands.push(command.shown);
                Ok(outcome(true, commands).msg(text))
            }
        }
    }
}

fn create_statement(args: &Args, name: &str) -> String {
    let mut statement = format!("CREATE DATABASE {}", ident(name));
    if let Some(encoding) = args.nonempty("encoding") {
        statement += &format!(" CHARACTER SET {}", literal(encoding));
    }
    if let Some(collation) = args.nonempty("collation") {
        statement += &format!(" COLLATE {}", literal(collation));
    }
    statement
}

fn run_statements(
    server: &mut MysqlConnection,
    ctx: &Ctx,
    statements: &[String],
    what: &str,
) -> Result<(), Failure> {
    for statement in statements.iter().filter(|_| !ctx.check) {
        server.query(statement).map_err(|trouble| mysql::failed(what, &trouble))?;
    }
    Ok(())
}

/// A shell command, with its text for results.
struct Command {
    script: String,
    shown: String,
}

/// The client program with the options for its connection. The password is passed in the environment.
fn client_command(args: &Args, ctx: &Ctx, names: [&str; 2]) -> Result<String, Failure> {
    let program = match ctx.which(names[0]) {
        Some(program) => program,
        None => ctx.program(names[1])?,
    };
    let login = MysqlLogin::of(args, None)?;
    let mut words = vec![program];
    if let Some(file) = &login.file {
        let kind = if args.bool("restrict_config_file") { "file" } else { "extra-file" };
        words.push(format!("--defaults-{kind}={file}"));
    }
    words.push(format!("--user={}", login.user));
    match &login.socket {
        Some(socket) => words.push(format!("--socket={socket}")),
        None => words.extend([
            format!("--host={}", login.host),
            format!("--port={}", login.port),
            "--protocol=TCP".into(),
        ]),
    }
    if let Some(tls) = &login.tls {
        let files = [("ca", &tls.ca_path), ("cert", &tls.client_cert), ("key", &tls.client_key)];
        words
            .extend(files.iter().filter_map(|(name, file)| Some(format!("--ssl-{name}={}", file.as_ref()?))));
    }
    Ok(words.iter().map(|word| quote(word)).collect::<Vec<_>>().join(" "))
}

/// Refuses a database name that MySQL's programs would read as an option.
fn check_name(name: &str) -> Result<(), Failure> {
    if name.starts_with('-') {
        return Err(Failure::new(format!("cannot dump or import `{name}`: its name begins with `-`")));
    }
    Ok(())
}

fn dump_command(args: &Args, ctx: &Ctx, names: &[String]) -> Result<Command, Failure> {
    names.iter().try_for_each(|name| check_name(name))?;
    let mut command = client_command(args, ctx, ["mariadb-dump", "mysqldump"])?;
    if args.bool("force") {
        command += " --force";
    }
    command += &match names {
        [] => " --all-databases".to_owned(),
        [name] => format!(" {}", quote(name)),
        names => {
            format!(" --databases {}", names.iter().map(|name| quote(name)).collect::<Vec<_>>().join(" "))
        }
    };
    for (flag, word) in [
        ("skip_lock_tables", "--skip-lock-tables"),
        ("single_transaction", "--single-transaction=true"),
        ("quick", "--quick"),
        ("hex_blob", "--hex-blob"),
    ] {
        if args.bool(flag) {
            command += &format!(" {word}");
        }
    }
    if let Some(encoding) = args.nonempty("encoding") {
        command += &format!(" --default-character-set={}", quote(encoding));
    }
    for table in args.strings("ignore_tables") {
        command += &format!(" --ignore-table={}", quote(&table));
    }
    if let Some(data @ 1..) = args.int("master_data") {
        command += &format!(" --master-data={data}");
    }
    if let Some(more) = args.nonempty("dump_extra_args") {
        command += &format!(" {more}");
    }
    let target = quote(args.text("target"));
    let Some(compressor) = compressor(args.text("target")) else {
        let shown = format!("{command} > {target}");
        return Ok(Command { script: shown.clone(), shown });
    };
    let compressor = ctx.program(compressor)?;
    // the exit status of a pipe is that of its last program, so pass on the status of the dump separately
    let script = format!(
        "status=$( {{ {{ {command}; echo $? >&3; }} | {compressor} > {target}; }} 3>&1 ); packed=$?; [ \"$status\" = 0 ] && exit $packed; exit $status"
    );
    Ok(Command { script, shown: format!("{command} | {compressor} > {target}") })
}

fn import_command(args: &Args, ctx: &Ctx, name: Option<&str>) -> Result<Command, Failure> {
    let mut command = client_command(args, ctx, ["mariadb", "mysql"])?;
    if args.bool("force") {
        command += " -f";
    }
    if let Some(encoding) = args.nonempty("encoding") {
        command += &format!(" --default-character-set={}", quote(encoding));
    }
    if let Some(name) = name {
        check_name(name)?;
        command += &format!(" --one-database {}", quote(name));
    }
    let target = quote(args.text("target"));
    let shown = match compressor(args.text("target")) {
        Some(compressor) => format!("{} -dc {target} | {command}", ctx.program(compressor)?),
        None => format!("{command} < {target}"),
    };
    Ok(Command { script: shown.clone(), shown })
}

/// The program that compresses files with this extension.
fn compressor(target: &str) -> Option<&'static str> {
    let known = [("gz", "gzip"), ("bz2", "bzip2"), ("xz", "xz"), ("zst", "zstd")];
    let (_, extension) = target.rsplit_once('.')?;
    known.iter().find(|(known, _)| *known == extension).map(|(_, program)| *program)
}

fn run_shell(args: &Args, ctx: &Ctx, command: &Command) -> Result<String, Failure> {
    let login = MysqlLogin::of(args, None)?;
    let mut run = ctx.command(["/bin/sh", "-c", &command.script]);
    if !login.password.is_empty() {
        run = run.env("MYSQL_PWD", login.password);
    }
    if args.nonempty("login_password").is_some() {
        // a password in the user's `~/.my.cnf` would take precedence over that of the task
        run = run.env("HOME", "/");
    }
    if let Some(directory) = args.nonempty("chdir") {
        run = run.directory(directory);
    }
    let output = ctx.run(&run)?;
    if output.ok() {
        Ok(output.stdout_text())
    } else {
        Err(Failure::of_command(output.stderr_text(), &output))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compressed_dumps_select_their_program() {
        for (name, expected) in
            [("/a/b.sql", None), ("a.sql.gz", Some("gzip")), ("a.zst", Some("zstd")), ("gz", None)]
        {
            assert_eq!(compressor(name), expected);
        }
    }
}
