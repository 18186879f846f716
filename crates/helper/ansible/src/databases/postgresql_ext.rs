//! `postgresql_ext`: an extension of a database.
//!
//! **Invariant:** in check mode, all changes are rolled back.

use crate::databases::psql::{self, LOGIN, PsqlConnection, ident, literal};
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::{Value, str_of};

/// The `postgresql_ext` module.
pub struct PostgresqlExt;

static SPEC: Spec = Spec::new("postgresql_ext", "Installs, updates and removes PostgreSQL extensions.")
    .collection("community.postgresql")
    .visible_to_others()
    .params(
        &const {
            psql::with_login::<7, { 7 + LOGIN }>([
                Param::str("login_db")
                    .required()
                    .aliases(&["db"])
                    .doc("Database to install the extension in."),
                Param::str("name").required().aliases(&["ext"]).doc("Name of the extension."),
                Param::str("schema").doc("Schema for the objects of the extension."),
                Param::str("state")
                    .choices(&["absent", "present"])
                    .default_str("present")
                    .doc("Whether the extension should be installed."),
                Param::bool("cascade")
                    .default_bool(false)
                    .doc("Also installs required extensions, or removes dependent objects."),
                Param::str("version")
                    .doc("Version of the extension; `latest` updates to the newest version."),
                Param::str("comment").doc("Comment on the extension; an empty string removes it."),
            ])
        },
    );

const ERROR_PREFIX: &str = "Management of PostgreSQL extension failed: ";

impl Module for PostgresqlExt {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (database, name) = (args.text("login_db"), args.text("name"));
        let server = PsqlConnection::of(args, ctx, database)?;
        let known = server
            .value(&format!(
                "select json_build_object(\
                 'installed', (select extversion from pg_extension where extname = {name}), \
                 'default', (select default_version from pg_available_extensions where name = {name}), \
                 'comment', (select obj_description(oid, 'pg_extension') from pg_extension where extname = {name}))",
                name = literal(name)
            ))
            .map_err(|trouble| trouble.failure(ERROR_PREFIX))?;
        let text = |key: &str| known.get(key).filter(|it| !it.is_null()).map(str_of);
        let installed = text("installed");
        let statements = plan(args, installed.as_deref(), text("default").as_deref(), text("comment"))?;
        let mut version = installed.clone().unwrap_or_default();
        if !statements.is_empty() {
            // Reads the version after the change, even if check mode rolls it back.
            let version_query =
                format!("SELECT extversion FROM pg_extension WHERE extname = {}", literal(name));
            let all: Vec<String> = statements.iter().cloned().chain([version_query]).collect();
            let stdout =
                server.run(&psql::transaction(ctx, &all)).map_err(|trouble| trouble.failure(ERROR_PREFIX))?;
            stdout.trim().clone_into(&mut version);
        }
        let changed = !statements.is_empty();
        Ok(Outcome::changed_if(changed)
            .with("db", database)
            .with("ext", name)
            .with("prev_version", installed.unwrap_or_default())
            .with("version", version)
            .with("queries", statements.into_iter().map(Value::from).collect::<Vec<_>>()))
    }
}

/// The statements that change the database as requested.
fn plan(
    args: &Args,
    installed: Option<&str>,
    default: Option<&str>,
    comment: Option<String>,
) -> Result<Vec<String>, Failure> {
    let name = ident(args.text("name"));
    let cascade = if args.bool("cascade") { " CASCADE" } else { "" };
    if args.text("state") == "absent" {
        return Ok(installed.map(|_| format!("DROP EXTENSION {name}{cascade}")).into_iter().collect());
    }
    let wanted = args.nonempty("version");
    let mut statements = Vec::new();
    match installed {
        None if default.is_none() => {
            return Err(Failure::new(format!("Extension {} is not available", args.text("name"))));
        }
        None => {
            let schema = args.nonempty("schema").map(|it| format!(" WITH SCHEMA {}", ident(it)));
            let version = wanted.filter(|it| *it != "latest").map(|it| format!(" VERSION {}", literal(it)));
            let (schema, version) = (schema.unwrap_or_default(), version.unwrap_or_default());
            statements.push(format!("CREATE EXTENSION {name}{schema}{version}{cascade}"));
        }
        Some(installed) => match wanted {
            Some("latest") if default.is_some_and(|default| default != installed) => {
                statements.push(format!("ALTER EXTENSION {name} UPDATE"));
            }
            Some(version) if version != "latest" && version != installed => {
                statements.push(format!("ALTER EXTENSION {name} UPDATE TO {}", literal(version)));
            }
            _ => {}
        },
    }
    if let Some(wanted) = args.str("comment").filter(|it| Some(*it) != comment.as_deref().or(Some(""))) {
        statements.push(format!("COMMENT ON EXTENSION {name} IS {}", literal(wanted)));
    }
    Ok(statements)
}
