//! Chooses the lines of a log that tell why a program does not work, and makes them fit to print.

/// The longest message, in characters.
const LONGEST: usize = 400;
/// The most lines that are chosen.
const MOST: usize = 5;
const COMPLAINTS: [&str; 24] = [
    "could not",
    "not usable",
    "too many",
    "code=exited",
    "cannot",
    "critical",
    "denied",
    "error",
    "exceed",
    "exception",
    "fail",
    "fatal",
    "invalid",
    "killed",
    "mismatch",
    "no space",
    "not defined",
    "panic",
    "refus",
    "reject",
    "removed from",
    "timed out",
    "unable",
    "warning",
];
/// These come with each start, election or exit, or are parts of a stack trace, and add nothing.
const ROUTINE: [&str; 11] = [
    "Deprecated '--",
    "vote rejections",
    "status=2/INVALIDARGUMENT",
    ".(*",
    "panic({",
    "Failed with result",
    ": Consumed ",
    "Failed to start",
    "status=1/FAILURE",
    "context canceled",
    "use of closed network",
];
/// The ends of the names whose values are secret.
const SECRET_NAMES: [&str; 8] = [
    "password",
    "passwd",
    "secret",
    "access_key",
    "api_key",
    "authorization",
    "etcdctl_user",
    "session_token",
];

/// Whether a line reports that something has gone wrong.
pub fn is_complaint(line: &str) -> bool {
    let lower = line.to_lowercase();
    COMPLAINTS.iter().any(|word| lower.contains(word)) && !ROUTINE.iter().any(|words| line.contains(words))
}

/// The last lines that differ in more than their numbers and IDs, in their order.
pub fn last_distinct<'a>(lines: impl DoubleEndedIterator<Item = &'a str>) -> Vec<String> {
    let mut seen = std::collections::BTreeSet::new();
    let words = |line: &'a str| -> Vec<&'a str> {
        let all = line.split(|c: char| !c.is_alphanumeric());
        all.filter(|word| !word.is_empty() && !word.contains(char::is_numeric)).collect()
    };
    let mut chosen: Vec<String> =
        lines.rev().filter(|line| seen.insert(words(line))).take(MOST).map(printable).collect();
    chosen.reverse();
    chosen
}

/// The last distinct complaints in the log of any program, and its last line, which may say what it waits for.
pub fn of_log(log: &str) -> Vec<String> {
    let lines = || log.lines().filter(|line| !line.is_empty() && !line.starts_with([' ', '\t']));
    // Patroni tries the drivers of all stores.
    let is_about_etcd = |line: &str| !line.contains("import patroni.dcs.") || line.contains("dcs.etcd");
    let last = lines().rfind(|line| !ROUTINE.iter().any(|words| line.contains(words)));
    last_distinct(lines().filter(|line| is_complaint(line) && is_about_etcd(line)).chain(last))
}

/// The last messages of a log, without stack traces and without the statements that PostgreSQL quotes.
pub fn latest(log: &str) -> Vec<String> {
    let is_message = |line: &&str| {
        !line.is_empty()
            && !line.starts_with([' ', '\t'])
            && !["STATEMENT:", "statement:", "DETAIL:"].iter().any(|it| line.contains(it))
    };
    let mut lines: Vec<String> = log.lines().rev().filter(is_message).take(25).map(printable).collect();
    lines.reverse();
    lines
}

/// A message without colours, control characters and secrets. A long one loses its middle, since the cause comes last.
pub fn printable(message: &str) -> String {
    let mut parts = message.split("\u{1b}[");
    let first = parts.next();
    let rest =
        parts.map(|part| part.split_once(|c: char| c.is_ascii_alphabetic()).map_or("", |(_, text)| text));
    let plain =
        without_secrets(&first.into_iter().chain(rest).collect::<String>().replace(char::is_control, " "));

    let all: Vec<char> = plain.chars().collect();
    if all.len() <= LONGEST {
        return plain;
    }
    let (start, end) = (&all[..LONGEST / 2 - 1], &all[all.len() - LONGEST / 2..]);
    start.iter().chain(&['…']).chain(end).collect()
}

/// A line that ends where the value of a name such as `password` begins.
pub fn without_secrets(line: &str) -> String {
    let lower = line.to_ascii_lowercase();
    let ends =
        SECRET_NAMES.iter().flat_map(|name| lower.match_indices(name)).map(|(at, name)| at + name.len());
    let has_value = |end: &usize| {
        let (before, after) = lower.split_at(*end);
        let is_flag =
            before.rsplit(' ').next().is_some_and(|word| word.starts_with('-')) && after.starts_with(' ');
        is_flag || after.trim_start_matches(['"', '\'', '\\', ' ']).starts_with(['=', ':'])
    };
    ends.filter(has_value).min().map_or_else(|| line.to_owned(), |end| format!("{} ********", &line[..end]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_keeps_its_end_and_loses_colours_and_secrets() {
        assert!(
            printable(&format!("{} member count is unequal", "é".repeat(900))).ends_with("count is unequal")
        );
        assert_eq!(printable("\u{1b}[38;5;6metcd\u{1b}[0m\tfailed"), "etcd failed");
        for line in ["host=a password=hunter2 x", "{'Password': 'hunter2'}", "vip --etcd-password hunter2"] {
            assert!(!printable(line).contains("hunter2"), "{line}");
        }
        assert_eq!(printable("invalid user ID or password"), "invalid user ID or password");
    }

    #[test]
    fn repeated_error_does_not_push_out_an_earlier_one() {
        let repeated: Vec<String> =
            (0..99).map(|number| format!("ERROR: attempt {number} at 0x7f{number}")).collect();
        let log = format!("ERROR: no certificate\nINFO: fine\n{}\nINFO: waiting", repeated.join("\n"));
        assert_eq!(of_log(&log), ["ERROR: no certificate", "ERROR: attempt 98 at 0x7f98", "INFO: waiting"]);
    }
}
