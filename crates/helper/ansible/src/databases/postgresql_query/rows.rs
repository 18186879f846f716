//! Parses what `psql` printed for a query: types, rows as CSV, status, and time.

use quorate_value::{Dict, Value, from_json_str};

/// The text that `psql` prints for NULL.
pub(super) const NULL: &str = "\u{1a}";

/// The result of one query.
#[derive(Debug, Default, PartialEq)]
pub(super) struct QueryResult {
    /// Rows, each as a mapping.
    pub(super) rows: Vec<Value>,
    /// `SELECT 2`, `CREATE TABLE`, …
    pub(super) status: String,
    /// Number of rows that were returned or affected.
    pub(super) count: i64,
    /// Time in milliseconds.
    pub(super) time: f64,
}

impl QueryResult {
    /// Whether the status means that something may have changed.
    pub(super) fn changes(&self) -> bool {
        let word = self.status.split(' ').next().unwrap_or_default();
        match word {
            "SELECT" | "SHOW" => false,
            "INSERT" | "UPDATE" | "DELETE" | "MERGE" => self.count > 0,
            _ => true,
        }
    }
}

/// Parses the results between the markers. `first_words` has the first word of the last statement of each query.
pub(super) fn read(stdout: &str, marker: &str, first_words: &[String]) -> Vec<QueryResult> {
    let mut answers: Vec<QueryResult> = Vec::new();
    let mut types = Vec::new();
    let mut parts = stdout.split(marker).skip(1);
    while let Some(part) = parts.next() {
        let (word, text) = part.split_once('\n').unwrap_or((part, ""));
        let word = word.split_whitespace().next();
        // Each statement adds a line with its time. A row may look like such a line, too.
        let (text, time) = without_time(text, if word == Some("query") { usize::MAX } else { 1 });
        let head = first_words.get(answers.len().saturating_sub(1)).map_or("", String::as_str);
        match (word, answers.last_mut()) {
            (Some("query"), _) => answers.push(QueryResult { time, ..QueryResult::default() }),
            (Some("types"), _) => types = columns(&text),
            (Some("rows"), Some(answer)) => {
                answer.time += time;
                // The text after the next marker is the number of rows.
                let count = parts.next().unwrap_or_default();
                let count = count.split_whitespace().nth(1).and_then(|count| count.parse().ok());
                finish(answer, &types, &text, count.unwrap_or(0), head);
            }
            _ => {}
        }
    }
    answers
}

/// Removes the lines that `\timing` adds at the end of a text, at most `most`. Returns the text and the total time.
fn without_time(text: &str, most: usize) -> (String, f64) {
    let mut lines: Vec<&str> = text.split_inclusive('\n').collect();
    let mut time = 0.0;
    for _ in 0..most {
        let spent =
            lines.last().and_then(|line| line.strip_prefix("Time: ")?.split(' ').next()?.parse::<f64>().ok());
        let Some(spent) = spent else { break };
        time += spent;
        lines.pop();
    }
    (lines.concat(), time)
}

/// Names and types of the columns. Empty for a statement without rows.
fn columns(text: &str) -> Vec<(String, String)> {
    records(text)
        .into_iter()
        .filter_map(|record| match <[String; 2]>::try_from(record) {
            Ok([name, kind]) => Some((name, kind)),
            Err(_) => None,
        })
        // The message is "The command has no result, or the result has no columns."
        .filter(|(name, _)| name != "The command has no result")
        .collect()
}

fn finish(answer: &mut QueryResult, types: &[(String, String)], text: &str, count: i64, head: &str) {
    answer.count = count;
    if types.is_empty() {
        text.trim().clone_into(&mut answer.status);
        return;
    }
    let mut found = records(text);
    // `psql` does not report the number of rows for these statements.
    let counted = !matches!(head, "SHOW" | "EXPLAIN" | "CALL");
    if !counted {
        answer.count = found.len() as i64;
    }
    // The status follows the rows that an INSERT, UPDATE or DELETE returns.
    if counted
        && found.len() as i64 > count
        && let Some(status) = found.pop()
    {
        answer.status = status.join(",");
    } else {
        answer.status = match head {
            _ if !counted => head.to_owned(),
            "FETCH" => format!("FETCH {count}"),
            _ => format!("SELECT {count}"),
        };
    }
    answer.rows = found
        .into_iter()
        .map(|record| {
            let cells = types.iter().zip(record);
            cells.map(|((name, kind), text)| (name.as_str(), typed(kind, text))).collect::<Dict>().into()
        })
        .collect();
}

/// Parses CSV.
fn records(text: &str) -> Vec<Vec<String>> {
    let (mut all, mut record, mut cell, mut quoted) = (Vec::new(), Vec::new(), String::new(), false);
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '"' if quoted && chars.peek() == Some(&'"') => {
                chars.next();
                cell.push('"');
            }
            '"' => quoted = !quoted,
            ',' if !quoted => record.push(std::mem::take(&mut cell)),
            '\n' if !quoted => {
                record.push(std::mem::take(&mut cell));
                all.push(std::mem::take(&mut record));
            }
            c => cell.push(c),
        }
    }
    all
}

/// Converts text from the server to a value of its type.
fn typed(kind: &str, text: String) -> Value {
    if text == NULL {
        return Value::Null;
    }
    if let Some(kind) = kind.strip_suffix("[]") {
        let mut chars = text.chars().peekable();
        return array(kind, &mut chars).unwrap_or(Value::from(text));
    }
    let base = kind.split('(').next().unwrap_or(kind);
    match base {
        "smallint" | "integer" | "bigint" | "oid" => text.parse().map_or(Value::from(text), Value::Int),
        "real" | "double precision" | "numeric" => text.parse().map_or(Value::from(text), Value::Float),
        "boolean" => Value::Bool(text == "t"),
        "json" | "jsonb" => from_json_str(&text).unwrap_or(Value::from(text)),
        _ if base.starts_with("timestamp") => Value::from(iso_time(&text)),
        _ => Value::from(text),
    }
}

/// Converts `2024-01-02 03:04:05.5+02` to ISO 8601. Fractions of a second get six digits.
fn iso_time(text: &str) -> String {
    let Some((date, time)) = text.split_once(' ') else { return text.to_owned() };
    let (clock, zone) = time.split_at(time.find(['+', '-']).unwrap_or(time.len()));
    let clock = match clock.split_once('.') {
        Some((clock, fraction)) => format!("{clock}.{fraction:0<6}"),
        None => clock.to_owned(),
    };
    let zone = if zone.len() == 3 { format!("{zone}:00") } else { zone.to_owned() };
    format!("{date}T{clock}{zone}")
}

/// Parses an array such as `{1,{2,3},"a b",NULL}`.
fn array(kind: &str, chars: &mut std::iter::Peekable<std::str::Chars<'_>>) -> Option<Value> {
    if chars.next()? != '{' {
        return None;
    }
    let mut items = Vec::new();
    loop {
        match *chars.peek()? {
            '}' => {
                chars.next();
                return Some(Value::list(items));
            }
            ',' => drop(chars.next()),
            '{' => items.push(array(kind, chars)?),
            '"' => {
                chars.next();
                let mut text = String::new();
                loop {
                    match chars.next()? {
                        '"' => break,
                        '\\' => text.push(chars.next()?),
                        c => text.push(c),
                    }
                }
                items.push(typed(kind, text));
            }
            _ => {
                let mut text = String::new();
                while let Some(c) = chars.next_if(|c| !matches!(c, ',' | '}')) {
                    text.push(c);
                }
                items.push(if text == "NULL" { Value::Null } else { typed(kind, text) });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    #[test]
    fn results_are_parsed() {
        let stdout = "Timing is on.\nBEGIN\nTime: 2.000 ms\nM query\nTime: 1.500 ms\nM types\na,integer\n\"b,c\",text[]\nTime: 3.0 ms\n\
                    M rows\n1,\"{\"\"x y\"\",NULL}\"\n\u{1a},{}\nTime: 2.250 ms\nM count 2\n\
                    M query\nM types\nThe command has no result, or the result has no columns.\nM rows\nCREATE TABLE\nM count 0\n\
                    M query\nM types\na,integer\nM rows\n7\nINSERT 0 1\nTime: 1.0 ms\nM count 1\n\
                    M query\nM types\nwork_mem,text\nM rows\n4kB\nM count 0\n\
                    M end\nCOMMIT\n";
        let first_words = ["SELECT", "CREATE", "INSERT", "SHOW"].map(str::to_owned);
        let answers = read(stdout, "M", &first_words);
        let list = |items: Vec<Value>| Value::list(items);
        assert_eq!(
            answers[0],
            QueryResult {
                rows: vec![
                    dict! {"a" => 1i64, "b,c" => list(vec![Value::from("x y"), Value::Null])}.into(),
                    dict! {"a" => Value::Null, "b,c" => list(vec![])}.into(),
                ],
                status: "SELECT 2".into(),
                count: 2,
                time: 3.75,
            }
        );
        assert_eq!(
            (answers[1].status.as_str(), answers[1].rows.len(), answers[1].changes()),
            ("CREATE TABLE", 0, true)
        );
        assert_eq!(
            (answers[2].status.as_str(), answers[2].rows.len(), answers[2].changes()),
            ("INSERT 0 1", 1, true)
        );
        assert_eq!(answers[3].rows, [Value::from(dict! {"work_mem" => "4kB"})]);
        assert_eq!((answers[3].status.as_str(), answers[3].changes()), ("SHOW", false));
        assert!(!answers[0].changes());
    }

    #[test]
    fn values_have_the_types_of_their_columns() {
        for (kind, text, expected) in [
            ("numeric(5,2)", "1.50", Value::Float(1.5)),
            ("boolean", "f", Value::Bool(false)),
            ("jsonb", "{\"a\": [1]}", dict! {"a" => Value::list([Value::Int(1)])}.into()),
            (
                "timestamp with time zone",
                "2024-01-02 03:04:05.5+02",
                Value::from("2024-01-02T03:04:05.500000+02:00"),
            ),
            ("timestamp without time zone", "2024-01-02 03:04:05", Value::from("2024-01-02T03:04:05")),
            ("character varying(3)", "7", Value::from("7")),
        ] {
            assert_eq!(typed(kind, text.into()), expected, "{kind}");
        }
    }
}
