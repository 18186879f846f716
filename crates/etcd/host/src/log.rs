//! The lines of a member's log, in one form for all runtimes and releases.
//!
//! **Invariant:** no line that quotes a request is returned, since it has the names of keys.

use serde_json::Value as Json;

use crate::excerpt::{is_complaint, last_distinct, printable};

/// What etcd logs at its start for a variable that it ignores.
pub const UNRECOGNIZED: &str = "unrecognized environment variable";
/// etcd says this only at a start without data.
const WITHOUT_DATA: [&str; 3] =
    ["has already been bootstrapped", "member count is unequal", "[lastIndex(0)]"];
/// Parts of its messages about files that it cannot read.
/// It also says "failed to open database" if it lacks memory or rights, so only the cause after that counts.
const DAMAGED: [&str; 16] = [
    "walpb:",
    "wal: ",
    "snap: ",
    "failed to read WAL",
    "read wal error",
    "failed to recover v3 backend",
    "invalid database",
    "checksum error",
    "freepages",
    "Page expected",
    "has unexpected type/flags",
    "invalid page",
    "invalid freelist",
    "file size too small",
    "cannot use none as id",
    "tocommit",
];

/// The time of a line, whether etcd ended with it, and its message.
pub type Line = (Option<f64>, bool, String);

/// The last error in the log of a container. If that `has_ended` without such a message, its last lines tell most.
pub fn last_error_in(log: &str, has_ended: bool) -> Option<String> {
    let lines: Vec<Line> = log.lines().filter_map(parse).collect();
    let is_removed = lines.iter().find(|(.., text)| text.contains("permanently removed"));
    let last = is_removed
        .or(lines
            .iter()
            .rev()
            .take(5)
            .find(|(.., text)| is_complaint(text))
            .or(lines.last())
            .filter(|_| has_ended))
        .map(|(.., text)| text.replace(char::is_control, " "));
    last_fatal(lines).or(last)
}

/// The last distinct errors in a log.
pub fn errors_in(log: &str) -> Vec<String> {
    let lines: Vec<Line> = log.lines().filter_map(parse).collect();
    last_distinct(
        lines.iter().filter(|(_, fatal, text)| *fatal || is_complaint(text)).map(|(.., text)| text.as_str()),
    )
}

/// The message with which a process that has printed this has ended.
pub fn last_words(printed: &str) -> Option<String> {
    let lines: Vec<Line> = printed.lines().filter_map(parse).collect();
    let first_fatal = lines.iter().find(|(_, fatal, _)| *fatal);
    first_fatal.or(lines.last()).map(|(.., text)| text.replace(char::is_control, " "))
}

/// The last message with which etcd has ended, unless it has served clients since.
pub fn last_fatal(lines: Vec<Line>) -> Option<String> {
    let mut since = lines.into_iter().rev().take_while(|(.., text)| !shows_service(text));
    since.find(|(_, fatal, _)| *fatal).map(|(.., text)| text.replace(char::is_control, " "))
}

/// Whether a text says that etcd has begun to serve clients. Each logger of 3.4 has only one of these lines.
pub fn shows_service(text: &str) -> bool {
    ["ready to serve client requests", "serving client traffic"].iter().any(|words| text.contains(words))
}

/// Whether a member that has ended with this error had no data.
pub fn shows_no_data(error: &str) -> bool {
    WITHOUT_DATA.iter().any(|words| error.contains(words))
}

/// Whether it had data that it could not use.
pub fn shows_damage(error: &str) -> bool {
    // `open /data/member/snap: too many open files` is no error of the package `snap`.
    let has = |words: &&str| error.match_indices(words).any(|(at, _)| !error[..at].ends_with('/'));
    !shows_no_data(error) && DAMAGED.iter().any(has)
}

fn timestamp(text: &str) -> Option<f64> {
    Some(text.parse::<jiff::Timestamp>().ok()?.as_duration().as_secs_f64())
}

/// `None` for noise, and for a line with the names of keys.
pub fn parse(line: &str) -> Option<Line> {
    let (first, rest) = line.split_once(' ').unwrap_or((line, ""));
    let (mut time, line) = match (first.parse::<f64>(), timestamp(first)) {
        (Ok(time), _) => (Some(time), rest.split_once(": ").map_or(rest, |(_, message)| message)),
        (_, Some(time)) => (Some(time), rest.trim_start_matches("stderr F ").trim_start_matches("stdout F ")),
        _ => (None, line),
    };
    let (fatal, message) = if let Ok(entry @ Json::Object(_)) = serde_json::from_str::<Json>(line) {
        time = time.or_else(|| timestamp(entry["ts"].as_str()?));
        let parts: Vec<&str> = ["msg", "error", "took", "environment-variable"]
            .iter()
            .filter_map(|name| entry[name].as_str())
            .collect();
        (
            entry["level"] == "fatal"
                || entry["level"] == "panic"
                || parts.first() == Some(&"failed to verify flags"),
            parts.join(": "),
        )
    } else if let Some((head, message)) = line.split_once(" | ") {
        (head.ends_with(" C") || message.contains("error verifying flags"), message.to_owned())
    } else {
        let starts = [
            "panic: ",
            "fatal error: ",
            "flag provided but not defined",
            "invalid value ",
            "error verifying flags",
            "the data of this member is gone",
        ];
        (
            starts.iter().any(|start| line.starts_with(start))
                || line.contains("Failed at step")
                || line.contains("Failed to load environment"),
            line.to_owned(),
        )
    };
    // the value may be a password
    let message = match message.split_once('=') {
        Some((name, _)) if name.contains(UNRECOGNIZED) => name.to_owned(),
        _ => message,
    };
    // a probe of a port leaves a rejected connection
    let is_probe = message.contains("rejected connection")
        && (message.contains("EOF") || message.contains("reset by peer"));
    let is_noise = message.trim().is_empty()
        || line.starts_with([' ', '\t'])
        || message.contains("and used environment variable");
    let has_keys = message.replace(".key: ", "").contains("key:") || message.contains("request \"");
    (fatal && !has_keys || !(is_probe || is_noise || has_keys)).then(|| (time, fatal, printable(&message)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_of_a_key_is_not_taken_for_the_name_of_one() {
        let denied = "open /etc/etcd/server.key: permission denied";
        assert_eq!(last_words(&format!("2020-01-01 C | {denied}")).as_deref(), Some(denied));
    }

    #[test]
    fn lines_of_all_runtimes_and_releases_get_one_form() {
        let zap = r#"{"level":"fatal","ts":"1970-01-01T01:00:09.000+0100","msg":"failed","error":"in use"}"#;
        for line in [
            zap.to_owned(),
            format!("9.000000 h1 etcd[7]: {zap}"),
            format!("1970-01-01T00:00:09.000000000Z stderr F {zap}"),
            "1970-01-01T00:00:09Z 2020-01-01 10:00:00.1 C | failed: in use".to_owned(),
        ] {
            assert_eq!(parse(&line), Some((Some(9.0), true, "failed: in use".to_owned())), "{line}");
        }
        assert_eq!(
            parse(
                r#"9.0 h1 etcd[7]: 2020-01-01 W | read-only range request "key:\"/secret\"" took too long"#
            ),
            None
        );
    }
}
