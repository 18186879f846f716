//! `mysql_query`: runs SQL queries and returns their rows.

use crate::databases::mysql::{self, LOGIN, MysqlLogin, literal};
use crate::databases::sql;
use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::{Value, repr, str_of};

/// The `mysql_query` module.
pub struct MysqlQuery;

static SPEC: Spec = Spec::new("mysql_query", "Runs queries on a MySQL or MariaDB server.")
    .collection("community.mysql")
    .visible_to_others()
    .check(CheckSupport::None)
    .params(
        &const {
            mysql::with_login::<6, { 6 + LOGIN }>([
                Param::raw("query").required().doc("A query, or a list of queries."),
                Param::list("positional_args", ParamType::Raw).doc("Values for each `%s` of the query."),
                Param::new("named_args", ParamType::Dict).doc("Values for each `%(name)s` of the query."),
                Param::str("login_db").doc("Database to use."),
                Param::bool("single_transaction")
                    .default_bool(false)
                    .doc("Run all queries in one transaction, instead of committing each one."),
                Param::new("session_vars", ParamType::Dict)
                    .doc("Session variables to set before the queries."),
            ])
        },
    )
    .mutually_exclusive(&[&["positional_args", "named_args"]]);

/// Statements that always count as a change. Other statements that write count as a change if they affect rows.
const DDL: &[&str] = &["CREATE", "DROP", "ALTER", "RENAME", "TRUNCATE"];

impl Module for MysqlQuery {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let queries: Vec<String> = match args.value("query") {
            Some(Value::List(items)) => items.iter().map(str_of).collect(),
            Some(Value::Str(text)) => vec![text.to_string()],
            other => {
                let kind = other.map_or("none", Value::type_name);
                return Err(Failure::new(format!(
                    "the query option value must be a string or list, passed <class '{kind}'>"
                )));
            }
        };
        let mut server = MysqlLogin::of(args, args.nonempty("login_db"))?.server(args, ctx)?;
        let values = args.value("positional_args").or(args.value("named_args")).map_or("None".into(), repr);
        let failure = |query: &str, why: &str| {
            Failure::new(format!("Cannot execute SQL '{query}' args [{values}]: {why}"))
        };
        let single = args.bool("single_transaction");
        let mode = if single { "SET autocommit = 0" } else { "SET autocommit = 1" };
        server.query(mode).map_err(|trouble| failure(mode, &trouble.to_string()))?;
        let (mut results, mut counts, mut times, mut executed) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        let mut changed = false;
        for query in &queries {
            let filled = fill_query(query, args).map_err(|error| failure(query, &error.to_string()))?;
            let start = std::time::Instant::now();
            // on an error, the connection ends, which rolls back the transaction
            let answer = server.query(&filled).map_err(|trouble| failure(query, &trouble.to_string()))?;
            times.push(Value::Float((start.elapsed().as_secs_f64() * 1e6).round() / 1e3));
            let word = first_word(&filled);
            let writes = !matches!(word.as_str(), "SELECT" | "SHOW" | "SET" | "DESCRIBE" | "EXPLAIN" | "USE");
            changed |= DDL.contains(&word.as_str()) || writes && answer.count() > 0;
            counts.push(Value::Int(i64::try_from(answer.count()).unwrap_or(i64::MAX)));
            results.push(answer.records().into_iter().map(Value::dict).collect::<Value>());
            executed.push(Value::from(filled));
        }
        if single {
            server.query("COMMIT").map_err(|trouble| failure("COMMIT", &trouble.to_string()))?;
        }
        Ok(Outcome::changed_if(changed)
            .with("executed_queries", executed)
            .with("query_result", results)
            .with("rowcount", counts)
            .with("execution_time_ms", times))
    }
}

/// The first word of a statement after comments, in upper case.
fn first_word(statement: &str) -> String {
    let mut rest = statement.trim_start();
    loop {
        let end = match rest {
            _ if rest.starts_with("/*") => rest.find("*/").map(|at| at + 2),
            _ if rest.starts_with("-- ") || rest.starts_with('#') => rest.find('\n'),
            _ => break,
        };
        rest = rest[end.unwrap_or(rest.len())..].trim_start();
    }
    rest.trim_start_matches('(')
        .split(|c: char| !c.is_ascii_alphabetic())
        .next()
        .unwrap_or_default()
        .to_uppercase()
}

/// Converts a value of the task to SQL.
fn to_sql(value: &Value) -> String {
    match value {
        Value::Null => "NULL".into(),
        Value::Bool(flag) => i64::from(*flag).to_string(),
        Value::Int(_) | Value::Big(_) => str_of(value),
        // with an exponent, SQL reads the number as a floating-point number instead of an exact decimal
        Value::Float(_) => {
            let text = str_of(value);
            if text.contains('e') { text } else { text + "e0" }
        }
        Value::List(items) => format!("({})", items.iter().map(to_sql).collect::<Vec<_>>().join(",")),
        other => literal(&str_of(other)),
    }
}

/// Inserts the values into the query. Without values, `%` has no special meaning.
fn fill_query(query: &str, args: &Args) -> Result<String, sql::FillError> {
    let (named, positional) = (args.dict("named_args"), args.list("positional_args"));
    if named.is_none_or(quorate_value::Dict::is_empty) && positional.is_empty() {
        return Ok(query.to_owned());
    }
    sql::fill(query, args, to_sql, "not enough arguments for format string")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_word_is_found_after_comments() {
        for (text, word) in [
            ("  /* a */ select 1", "SELECT"),
            ("-- x\n# y\nDrop table t", "DROP"),
            ("(select 1)", "SELECT"),
            ("-- x", ""),
        ] {
            assert_eq!(first_word(text), word, "{text}");
        }
    }

    #[test]
    fn values_are_converted_to_sql() {
        let list: Value = [1i64, 2].into_iter().map(Value::Int).collect();
        for (value, expected) in [
            (Value::Null, "NULL"),
            (Value::Bool(true), "1"),
            (Value::Float(1.5), "1.5e0"),
            (Value::from("it's"), "'it\\'s'"),
            (list, "(1,2)"),
        ] {
            assert_eq!(to_sql(&value), expected);
        }
    }
}
