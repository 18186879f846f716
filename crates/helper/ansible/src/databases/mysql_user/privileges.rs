//! The privileges of an account: parses those of a task and of the server, and runs the statements that change them.

use super::Session;
use crate::databases::mysql::{MysqlError, ident};
use quorate_module::Failure;
use quorate_module::args::Args;
use quorate_module::renamed::first_name;
use quorate_value::{Value, repr, str_of};

/// Privileges by object, such as `` `db`.* `` or ``PROCEDURE `db`.`name` ``.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Privileges(Vec<(String, Vec<String>)>);

impl Privileges {
    /// Parses the privileges of a task.
    pub(super) fn from_task(value: &Value, keep_case: bool) -> Result<Privileges, Failure> {
        let entries: Vec<(String, String)> = match value {
            Value::Dict(entries) => entries
                .iter()
                .map(|(object, words)| (object.json_text().into_owned(), str_of(words)))
                .collect(),
            Value::Str(text) => {
                let entry = |entry: &str| {
                    let (object, words) = entry.trim().rsplit_once(':').ok_or_else(|| {
                        Failure::new(format!(
                            "invalid priv `{entry}`: expected `database.table:PRIVILEGE,PRIVILEGE`"
                        ))
                    })?;
                    Ok((object.to_owned(), words.to_owned()))
                };
                text.split('/').map(entry).collect::<Result<_, Failure>>()?
            }
            other => {
                let kind = other.type_name();
                return Err(Failure::new(format!(
                    "priv parameter must be str or dict but <class '{kind}'> was passed"
                )));
            }
        };
        let mut all = Privileges::default();
        for (object, words) in entries {
            let object = quote_object(object.trim());
            let words = normalize(&words, keep_case);
            // if several entries have the same object, the last one counts
            match all.0.iter_mut().find(|(known, _)| *known == object) {
                Some(known) => known.1 = words,
                None => all.0.push((object, words)),
            }
        }
        if !all.0.iter().any(|(object, _)| object == "*.*") {
            all.0.push(("*.*".into(), vec!["USAGE".into()]));
        }
        Ok(all)
    }

    /// Parses the output of `SHOW GRANTS` for an account.
    pub(super) fn from_grants(lines: &[String], keep_case: bool) -> Privileges {
        let mut all = Privileges::default();
        for line in lines {
            let Some(rest) = line.strip_prefix("GRANT ") else { continue };
            // the grant of a role has no object
            let Some((words, rest)) = split_outside(rest, " ON ") else { continue };
            let Some((object, account)) = split_outside(rest, " TO ") else { continue };
            if words == "PROXY" {
                continue;
            }
            let mut words = normalize(words, keep_case);
            if account.ends_with("WITH GRANT OPTION") || account.contains(" WITH GRANT OPTION ") {
                words.push("GRANT".into());
            }
            match all.0.iter_mut().find(|(known, _)| known == object) {
                // MySQL 8 lists its newer privileges on a separate line
                Some(known) => {
                    known.1.extend(words);
                    known.1.sort();
                    known.1.dedup();
                }
                None => all.0.push((object.to_owned(), words)),
            }
        }
        all
    }

    fn on_object(&self, object: &str) -> Option<&Vec<String>> {
        self.0.iter().find(|(known, _)| known == object).map(|(_, words)| words)
    }

    /// Grants all these privileges to a new account.
    pub(super) fn grant_all(&self, session: &mut Session<'_>, account: &str) -> Result<(), Failure> {
        self.0.iter().try_for_each(|(object, words)| grant(session, account, object, words))
    }

    /// Decides which privileges must be granted and revoked, by object. `now` are the current privileges.
    fn steps(&self, now: &Privileges, args: &Args) -> Vec<Step> {
        let (append, subtract) = (args.bool("append_privs"), args.bool("subtract_privs"));
        let mut steps = Vec::new();
        if !append && !subtract {
            for (object, words) in &now.0 {
                if self.on_object(object).is_none() {
                    steps.push(Step {
                        object: object.clone(),
                        revoke: words.clone(),
                        whole_object: true,
                        ..Step::default()
                    });
                }
            }
        }
        let has = |words: &[String], word: &String| {
            words.contains(word) || word != "GRANT" && words.iter().any(|known| known == "ALL")
        };
        for (object, words) in &self.0 {
            let Some(known) = now.on_object(object) else {
                if !subtract && words.as_slice() != ["USAGE"] {
                    steps.push(Step {
                        object: object.clone(),
                        grant: words.clone(),
                        whole_object: true,
                        ..Step::default()
                    });
                }
                continue;
            };
            let is_not_usage = |word: &&String| *word != "USAGE";
            let (grant, revoke): (Vec<String>, Vec<String>) = if subtract {
                (
                    Vec::new(),
                    words.iter().filter(|word| known.contains(word)).filter(is_not_usage).cloned().collect(),
                )
            } else if append {
                (
                    words.iter().filter(|word| !has(known, word)).filter(is_not_usage).cloned().collect(),
                    Vec::new(),
                )
            } else {
                let missing: Vec<String> =
                    words.iter().filter(|word| !known.contains(word)).cloned().collect();
                // `ALL` includes every privilege except `GRANT OPTION`
                let extra =
                    known.iter().filter(|word| !has(words, word)).filter(is_not_usage).cloned().collect();
                (missing, extra)
            };
            if !grant.is_empty() || !revoke.is_empty() {
                steps.push(Step { object: object.clone(), grant, revoke, whole_object: false });
            }
        }
        steps
    }

    /// Changes the privileges of an account. Returns a message, and whether the privileges on the server have changed;
    /// `None` if no statement was necessary.
    pub(super) fn apply(
        &self,
        session: &mut Session<'_>,
        account: &str,
    ) -> Result<Option<(String, bool)>, Failure> {
        let before = read_grants(session, account)?;
        let steps = self.steps(&before, session.args);
        let mut message = None;
        for step in &steps {
            revoke(session, account, &step.object, &step.revoke).map_err(|trouble| {
                crate::databases::mysql::failed("Error revoking privileges: ", &trouble)
            })?;
            if !step.grant.is_empty() {
                grant(session, account, &step.object, &step.grant)?;
            }
            let list = |words: &[String]| repr(&words.iter().map(String::as_str).collect::<Value>());
            message = Some(match (step.whole_object, step.grant.is_empty()) {
                (true, true) => "Privileges updated".to_owned(),
                (true, false) => "New privileges granted".to_owned(),
                _ => format!(
                    "Privileges updated: granted {}, revoked {}",
                    list(&step.grant),
                    list(&step.revoke)
                ),
            });
        }
        let Some(message) = message else { return Ok(None) };
        let changed = session.ctx.check || read_grants(session, account)? != before;
        Ok(Some((message, changed)))
    }
}

/// Privileges to grant and revoke on an object.
#[derive(Debug, Default, PartialEq, Eq)]
struct Step {
    object: String,
    grant: Vec<String>,
    revoke: Vec<String>,
    /// Whether the account had no privileges on the object before, or has none afterwards.
    whole_object: bool,
}

/// Whether column names in `priv` keep their case. By default, they do if the module is called by a name of the newer
/// collections, and not by one of `community.mysql`.
pub(super) fn keeps_case(args: &Args, module: &str) -> bool {
    args.flag("column_case_sensitive").unwrap_or_else(|| first_name(module) != module)
}

fn read_grants(session: &mut Session<'_>, account: &str) -> Result<Privileges, Failure> {
    let answer = session.server.query(&format!("SHOW GRANTS FOR {account}"));
    let lines = answer.map_err(|trouble| crate::databases::mysql::failed("", &trouble))?.texts().concat();
    Ok(Privileges::from_grants(&lines, keeps_case(session.args, &session.ctx.module)))
}

fn grant(session: &mut Session<'_>, account: &str, object: &str, words: &[String]) -> Result<(), Failure> {
    let (option, mut words): (Vec<&str>, Vec<&str>) =
        words.iter().map(String::as_str).partition(|word| *word == "GRANT");
    if words.is_empty() {
        words.push("USAGE");
    }
    let end = if option.is_empty() { "" } else { " WITH GRANT OPTION" };
    let listed = words.join(",");
    session.change(&format!("GRANT {listed} ON {object} TO {account}{end}")).map_err(|trouble| {
        Failure::new(format!(
            "Error granting privileges, invalid priv string: {listed} , account: {account}, query: GRANT {listed} ON {object} , exception: {trouble}."
        ))
    })
}

fn revoke(
    session: &mut Session<'_>,
    account: &str,
    object: &str,
    words: &[String],
) -> Result<(), MysqlError> {
    let (option, words): (Vec<&str>, Vec<&str>) =
        words.iter().map(String::as_str).partition(|word| *word == "GRANT");
    if !option.is_empty() {
        session.change(&format!("REVOKE GRANT OPTION ON {object} FROM {account}"))?;
    }
    if !words.is_empty() && words != ["USAGE"] {
        session.change(&format!("REVOKE {} ON {object} FROM {account}", words.join(",")))?;
    }
    Ok(())
}

/// Quotes the names in an object such as `db.table`, which can have `PROCEDURE` or `FUNCTION` in front.
fn quote_object(object: &str) -> String {
    let (kind, name) = match object.split_once(' ') {
        Some((kind, name)) if matches!(kind.to_uppercase().as_str(), "PROCEDURE" | "FUNCTION" | "TABLE") => {
            (format!("{} ", kind.to_uppercase()), name.trim())
        }
        _ => (String::new(), object),
    };
    let part = |part: &str| match part.strip_prefix('`').and_then(|part| part.strip_suffix('`')) {
        _ if part == "*" => part.to_owned(),
        Some(bare) => ident(&bare.replace("``", "`")),
        None => ident(part),
    };
    match split_outside(name, ".") {
        Some((database, table)) => format!("{kind}{}.{}", part(database), part(table)),
        None => format!("{kind}{}", part(name)),
    }
}

/// Normalizes a list of privileges: upper case, `ALL` instead of `ALL PRIVILEGES`, and the columns of each privilege
/// merged and sorted.
fn normalize(words: &str, keep_case: bool) -> Vec<String> {
    let mut found: Vec<(String, Vec<String>)> = Vec::new();
    let mut rest = words;
    while !rest.trim().is_empty() {
        let (word, after) = split_outside(rest, ",").unwrap_or((rest, ""));
        rest = after;
        let (name, columns) = word.split_once('(').unwrap_or((word, ""));
        let name = match name.trim().to_uppercase().as_str() {
            "ALL PRIVILEGES" => "ALL".to_owned(),
            "GRANT OPTION" | "WITH GRANT OPTION" => "GRANT".to_owned(),
            name => name.split_whitespace().collect::<Vec<_>>().join(" "),
        };
        let column = |column: &str| {
            let column = column.trim().trim_matches('`');
            if keep_case { column.to_owned() } else { column.to_uppercase() }
        };
        let columns: Vec<String> = columns
            .trim_end()
            .trim_end_matches(')')
            .split(',')
            .map(column)
            .filter(|it| !it.is_empty())
            .collect();
        match found.iter_mut().find(|(known, had)| *known == name && had.is_empty() == columns.is_empty()) {
            Some(known) => known.1.extend(columns),
            None => found.push((name, columns)),
        }
    }
    let text = |(name, mut columns): (String, Vec<String>)| {
        columns.sort();
        columns.dedup();
        if columns.is_empty() { name } else { format!("{name} ({})", columns.join(", ")) }
    };
    found.into_iter().map(text).collect()
}

/// Splits text at the first separator outside of parentheses and quotes.
fn split_outside<'a>(text: &'a str, separator: &str) -> Option<(&'a str, &'a str)> {
    let (mut depth, mut quote) = (0usize, None);
    for (at, c) in text.char_indices() {
        match (quote, c) {
            (None, _) if depth == 0 && text[at..].starts_with(separator) => {
                return Some((&text[..at], &text[at + separator.len()..]));
            }
            (None, '`' | '\'' | '"') => quote = Some(c),
            (Some(open), _) if open == c => quote = None,
            (None, '(') => depth += 1,
            (None, ')') => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_quoted() {
        for (object, expected) in [
            ("*.*", "*.*"),
            ("app.*", "`app`.*"),
            ("`a.b`.`t`", "`a.b`.`t`"),
            ("a\\_b.*", "`a\\_b`.*"),
            ("procedure app.p", "PROCEDURE `app`.`p`"),
            ("nodot", "`nodot`"),
        ] {
            assert_eq!(quote_object(object), expected);
        }
    }

    #[test]
    fn privileges_are_normalized() {
        for (words, expected) in [
            ("select, insert ", vec!["SELECT", "INSERT"]),
            ("ALL PRIVILEGES,GRANT", vec!["ALL", "GRANT"]),
            ("SELECT(s),SELECT (i, s),UPDATE", vec!["SELECT (I, S)", "UPDATE"]),
            ("SELECT (`i`, `s`)", vec!["SELECT (I, S)"]),
            ("SHOW  VIEW", vec!["SHOW VIEW"]),
        ] {
            assert_eq!(normalize(words, false), expected, "{words}");
        }
        assert_eq!(normalize("select (i)", true), ["SELECT (i)"]);
    }

    #[test]
    fn grants_of_the_server_are_parsed() {
        let lines = [
            "GRANT `reader` TO `bob`@`%`",
            "GRANT USAGE ON *.* TO `bob`@`%` IDENTIFIED BY PASSWORD '*AB' REQUIRE SSL WITH MAX_USER_CONNECTIONS 3",
            "GRANT ALL PRIVILEGES ON `a ON b`.* TO `bob`@`%` WITH GRANT OPTION",
            "GRANT SELECT (`i`), INSERT ON `app`.`t` TO `bob`@`%`",
            "GRANT PROXY ON ''@'%' TO 'bob'@'%' WITH GRANT OPTION",
        ];
        let found = Privileges::from_grants(&lines.map(str::to_owned), false);
        let of = |object: &str| found.on_object(object).map(|words| words.join("|"));
        assert_eq!(found.0.len(), 3);
        assert_eq!(of("*.*").as_deref(), Some("USAGE"));
        assert_eq!(of("`a ON b`.*").as_deref(), Some("ALL|GRANT"));
        assert_eq!(of("`app`.`t`").as_deref(), Some("SELECT (I)|INSERT"));
    }
}
