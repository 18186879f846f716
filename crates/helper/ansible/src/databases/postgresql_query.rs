//! `postgresql_query`: runs SQL, and returns the rows as data.
//!
//! `psql` describes the last statement of a query before running it, so that numbers, booleans, JSON and arrays keep
//! their types. The statements before it are run, too, but their rows are dropped, as in the original module.
//!
//! **Invariant:** all queries of a task are one transaction, unless `autocommit` is set. Check mode rolls it back.

mod rows;

use crate::databases::psql::{self, LOGIN, PsqlConnection, SqlError, literal};
use crate::databases::sql;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::{Dict, Value, repr, str_of, to_json};

/// The `postgresql_query` module.
pub struct PostgresqlQuery;

static SPEC: Spec = Spec::new("postgresql_query", "Runs queries on a PostgreSQL server.")
    .collection("community.postgresql")
    .visible_to_others()
    .params(
        &const {
            psql::with_login::<7, { 7 + LOGIN }>([
                Param::raw("query").doc("Query to run, or a list of queries."),
                Param::list("positional_args", ParamType::Raw)
                    .doc("Values for the `%s` placeholders of the query, in order."),
                Param::new("named_args", ParamType::Dict)
                    .doc("Values for the `%(name)s` placeholders of the query, by name."),
                Param::str("login_db").aliases(&["db"]).doc("Database to connect to."),
                Param::bool("autocommit")
                    .default_bool(false)
                    .doc("Runs the queries outside a transaction, which `VACUUM` requires."),
                Param::str("encoding")
                    .doc("Accepted for compatibility; has no effect: queries and results are in UTF-8."),
                Param::list("search_path", ParamType::Str)
                    .doc("Schemas to search for objects, in this order."),
            ])
        },
    )
    .mutually_exclusive(&[&["positional_args", "named_args"]]);

const NO_DATABASE: &str = "Database name has not been passed, used default database to connect to.";

impl Module for PostgresqlQuery {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        if args.bool("autocommit") && ctx.check {
            return Err(Failure::new("Using autocommit is mutually exclusive with check_mode"));
        }
        let result = run(args, ctx);
        if args.nonempty("login_db").is_some() {
            return result;
        }
        result.map(|outcome| outcome.warn(NO_DATABASE)).map_err(|failure| failure.warn(NO_DATABASE))
    }
}

fn run(args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
    let queries: Vec<String> = match args.value("query") {
        Some(Value::List(items)) => items.iter().map(str_of).collect(),
        Some(other) => vec![str_of(other)],
        None => return Err(Failure::new("missing required arguments: query")),
    };
    let server = PsqlConnection::of(args, ctx, args.nonempty("login_db").unwrap_or("postgres"))?;
    let listed = repr(&queries.iter().map(String::as_str).collect::<Value>());
    let shown_args = args.value("positional_args").or(args.value("named_args")).map_or("None".into(), repr);
    let refused = |query: &str, why: &str| {
        Failure::new(format!("Cannot execute SQL '{query}' {shown_args}: {why}, query list: {listed}"))
    };
    let marker = format!(
        "quorate-{}-{}",
        std::process::id(),
        std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos()
    );
    let mut script = String::from("\\timing on\n");
    if !args.bool("autocommit") {
        script += "BEGIN;\n";
    }
    let path: Vec<String> = args.strings("search_path").iter().map(|schema| psql::ident(schema)).collect();
    if !path.is_empty() {
        script += &format!("SET search_path TO {};\n", path.join(", "));
    }
    let (mut executed, mut first_words) = (Vec::new(), Vec::new());
    for query in &queries {
        let filled = fill(query, args).map_err(|error| refused(query, &error.to_string()))?;
        let statements = split(&filled).ok_or_else(|| refused(query, "syntax error at or near \"\\\""))?;
        let Some((last, others)) = statements.split_last() else {
            return Err(refused(query, "can't execute an empty query"));
        };
        script += &format!("\\echo {marker} query\n\\o /dev/null\n");
        for statement in others {
            script += &format!("{statement}\n;\n");
        }
        script += &format!(
            "\\o\n\\echo {marker} types\n{last}\n\\gdesc\n\\echo {marker} rows\n{last}\n;\n\\echo {marker} count :ROW_COUNT\n"
        );
        first_words.push(first_word(last));
        executed.push(filled);
    }
    script += &format!("\\echo {marker} end\n");
    if !args.bool("autocommit") {
        script += if ctx.check { "ROLLBACK;\n" } else { "COMMIT;\n" };
    }
    let null = format!("null={}", rows::NULL);
    let stdout = server.run_with_options(&["-t", "-P", "format=csv", "-P", &null], &script).map_err(
        |(trouble, stdout)| match trouble {
            SqlError::Statement(why) => {
                let begun = stdout.matches(&format!("{marker} query")).count();
                refused(executed.get(begun.saturating_sub(1)).map_or("", String::as_str), &why)
            }
            other => other.failure(""),
        },
    )?;
    let answers = rows::read(&stdout, &marker, &first_words);
    let mut outcome = Outcome::changed_if(answers.iter().any(rows::QueryResult::changes));
    let last = answers.last();
    let result = |answer: &rows::QueryResult| {
        if answer.rows.is_empty() { Value::dict(Dict::new()) } else { Value::list(answer.rows.clone()) }
    };
    outcome.set("query", executed.last().map_or("", String::as_str));
    outcome.set("query_list", queries.iter().map(String::as_str).collect::<Value>());
    outcome.set("statusmessage", last.map_or("", |answer| answer.status.as_str()));
    outcome.set("query_result", last.map_or(Value::Null, &result));
    outcome.set("query_all_results", answers.iter().map(result).collect::<Vec<_>>());
    outcome.set("rowcount", answers.iter().map(|answer| answer.count).sum::<i64>());
    outcome
        .set("execution_time_ms", answers.iter().map(|answer| Value::Float(answer.time)).collect::<Vec<_>>());
    Ok(outcome)
}

/// The first word of a statement, in upper case.
fn first_word(statement: &str) -> String {
    let mut rest = statement.trim_start();
    loop {
        let comment = if rest.starts_with("--") {
            rest.find('\n').map_or(rest.len(), |at| at + 1)
        } else if rest.starts_with("/*") {
            comment_end(rest, 0)
        } else {
            break;
        };
        rest = rest[comment..].trim_start();
    }
    rest.split(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default().to_uppercase()
}

/// A value of the task as a literal for SQL.
fn sql(value: &Value) -> String {
    match value {
        Value::Null => "NULL".into(),
        Value::Bool(flag) => flag.to_string(),
        Value::Int(_) | Value::Float(_) | Value::Big(_) => str_of(value),
        Value::List(_) => literal(&array(value)),
        Value::Dict(_) => literal(&to_json(value)),
        other => literal(&str_of(other)),
    }
}

/// A list in PostgreSQL's format for arrays.
fn array(value: &Value) -> String {
    match value {
        Value::List(items) => format!("{{{}}}", items.iter().map(array).collect::<Vec<_>>().join(", ")),
        Value::Null => "NULL".into(),
        Value::Bool(flag) => flag.to_string(),
        Value::Int(_) | Value::Float(_) | Value::Big(_) => str_of(value),
        other => format!("\"{}\"", str_of(other).replace('\\', "\\\\").replace('"', "\\\"")),
    }
}

/// Inserts the task's values into a query. Without values, `%` has no special meaning.
fn fill(query: &str, args: &Args) -> Result<String, sql::FillError> {
    if args.dict("named_args").is_none() && !args.has("positional_args") {
        return Ok(query.to_owned());
    }
    sql::fill(query, args, sql, "tuple index out of range")
}

/// Splits a query into statements. Semicolons in quotes and comments do not end a statement. `None` if there is a
/// backslash outside them, which starts a command of `psql`.
fn split(query: &str) -> Option<Vec<&str>> {
    let bytes = query.as_bytes();
    let (mut statements, mut start, mut at, mut empty) = (Vec::new(), 0, 0, true);
    let to = |from: usize, end: &str| {
        query[from..].find(end).map_or(query.len(), |found| from + found + end.len())
    };
    while at < bytes.len() {
        let rest = &query[at..];
        let next = match bytes[at] {
            b'-' if rest.starts_with("--") => to(at, "\n"),
            b'/' if rest.starts_with("/*") => comment_end(query, at),
            b';' => {
                if !empty {
                    statements.push(&query[start..at]);
                }
                (start, empty) = (at + 1, true);
                at += 1;
                continue;
            }
            b'\\' => return None,
            byte if byte.is_ascii_whitespace() => at + 1,
            byte => {
                empty = false;
                match byte {
                    b'\'' => {
                        // `E'…'`, if the `E` is a whole word.
                        let word = query[..at].rsplit(|c: char| !c.is_alphanumeric() && c != '_').next();
                        string_end(bytes, at, matches!(word, Some("e" | "E")))
                    }
                    b'"' => to(at + 1, "\""),
                    b'$' => match dollar_tag(rest) {
                        Some(tag) => to(at + tag.len(), tag),
                        None => at + 1,
                    },
                    // A word is skipped as a whole: a `$` in it does not start a quoted text.
                    _ if byte == b'_' || byte.is_ascii_alphabetic() => {
                        let end = rest.find(|c: char| !(c.is_alphanumeric() || matches!(c, '_' | '$')));
                        at + end.unwrap_or(rest.len())
                    }
                    _ => at + rest.chars().next().map_or(1, char::len_utf8),
                }
            }
        };
        at = next;
    }
    if !empty {
        statements.push(&query[start..]);
    }
    Some(statements)
}

/// The end of the comment that starts at `from`. Such comments can be nested.
fn comment_end(query: &str, from: usize) -> usize {
    let (mut depth, mut at) = (0usize, from);
    while at < query.len() {
        let rest = &query.as_bytes()[at..];
        if rest.starts_with(b"/*") {
            depth += 1;
            at += 2;
        } else if rest.starts_with(b"*/") {
            depth -= 1;
            at += 2;
            if depth == 0 {
                return at;
            }
        } else {
            at += 1;
        }
    }
    query.len()
}

fn string_end(bytes: &[u8], from: usize, escapes: bool) -> usize {
    let mut at = from + 1;
    while at < bytes.len() {
        match bytes[at] {
            b'\\' if escapes => at += 1,
            b'\'' => return at + 1,
            _ => {}
        }
        at += 1;
    }
    bytes.len()
}

/// The tag `$$` or `$tag$` at the start of the text.
fn dollar_tag(text: &str) -> Option<&str> {
    let end = text[1..].find('$')? + 2;
    let name = &text[1..end - 1];
    let good = !name.starts_with(|c: char| c.is_ascii_digit())
        && name.chars().all(|c| c.is_alphanumeric() || c == '_');
    good.then(|| &text[..end])
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    #[test]
    fn statements_end_at_semicolons_outside_text() {
        for (query, expected) in [
            ("select 1", vec!["select 1"]),
            ("select 1; ; select 2;\n", vec!["select 1", " select 2"]),
            (
                "select ';', \"a;b\", $$c;d$$, $x$;$$;$x$ -- ;\n; b",
                vec!["select ';', \"a;b\", $$c;d$$, $x$;$$;$x$ -- ;\n", " b"],
            ),
            (
                "/* ; /* ; */ ; */ select E'\\';' ; a$b;c$",
                vec!["/* ; /* ; */ ; */ select E'\\';' ", " a$b", "c$"],
            ),
            (" -- nothing", vec![]),
            ("select 'é;' as ü", vec!["select 'é;' as ü"]),
        ] {
            assert_eq!(split(query).unwrap(), expected, "{query}");
        }
        assert_eq!(first_word(" -- a\n/* b */ Show x"), "SHOW");
        assert!(split("select 1 \\! ls").is_none());
        assert_eq!(split("select '\\! ls'").unwrap().len(), 1);
    }

    #[test]
    fn values_are_quoted() {
        let filled = |query: &str, given: Dict| {
            let mut all = dict! {"query" => query};
            all.update(&given);
            let checked = quorate_module::args::check(
                &SPEC,
                "postgresql_query",
                &all,
                quorate_module::args::CheckedOn::Controller,
            );
            fill(query, &Args::new(checked.args, &SPEC)).unwrap_or_else(|error| error.to_string())
        };
        let list = |items: Vec<Value>| dict! {"positional_args" => items};
        assert_eq!(filled("a like '%x'", Dict::new()), "a like '%x'");
        assert_eq!(
            filled(
                "%s %s %%",
                list(vec![Value::from("it's"), Value::list([Value::Int(1), Value::from("a\"")])])
            ),
            "'it''s'  E'{1, \"a\\\\\"\"}' %"
        );
        assert_eq!(
            filled("%(a)s %(b)s", dict! {"named_args" => dict! {"a" => true, "b" => Value::Null}}),
            "true NULL"
        );
        assert_eq!(filled("%s", list(vec![])), "tuple index out of range");
        assert_eq!(filled("%(a)s", dict! {"named_args" => dict! {"b" => 1i64}}), "'a'");
    }
}
