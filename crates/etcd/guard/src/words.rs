//! Splits shell code into simple commands.
//!
//! In: shell code, or words. Out: its commands without quotes, keywords and wrappers such as `sudo`. The code in
//! `sh -c`, `eval`, `$(…)` and backticks is split, too.
//!
//! **Invariant:** the code is parsed, never executed.
//!
//! Not here: what the commands do ([`shell`](super::shell), [`files`](super::files), [`runtime`](super::runtime)).

use std::iter::Peekable;
use std::str::Chars;

/// Maximum nesting of commands in quotes or wrappers.
const MAX_DEPTH: usize = 5;

/// A program with its arguments.
#[derive(Debug, Clone, Default)]
pub(super) struct SimpleCommand {
    /// Program and arguments. Empty if the command only sets variables or redirects.
    pub(super) words: Vec<String>,
    /// The variables that it sets, with their values.
    pub(super) assignments: Vec<(String, String)>,
    /// The files to which output is redirected.
    pub(super) outputs: Vec<String>,
    /// It reads the output of the command before it.
    pub(super) is_piped: bool,
    /// `xargs` adds arguments from its input.
    pub(super) has_more_arguments: bool,
    /// It is a line of a here-document that is written to a file.
    pub(super) is_text: bool,
}

impl SimpleCommand {
    /// The name of the program, and its arguments.
    pub(super) fn program(&self) -> (&str, &[String]) {
        self.words.split_first().map_or(("", &[]), |(first, rest)| (base(first), rest))
    }
}

/// The commands of shell code.
pub(super) fn of_text(text: &str) -> Vec<SimpleCommand> {
    let mut all = Vec::new();
    add_text(text, &SimpleCommand::default(), MAX_DEPTH, &mut all);
    all
}

/// The commands in words that no shell reads.
pub(super) fn of_words(words: &[String]) -> Vec<SimpleCommand> {
    let mut all = Vec::new();
    add_command(SimpleCommand { words: words.to_vec(), ..SimpleCommand::default() }, MAX_DEPTH, &mut all);
    all
}

/// The last part of a path.
pub(super) fn base(word: &str) -> &str {
    word.rsplit('/').next().unwrap_or(word)
}

/// The words after the options of a wrapper. `with_value` has the options whose value is the next word.
pub(super) fn after_options<'a>(words: &'a [String], with_value: &[&str]) -> &'a [String] {
    let mut at = 0;
    while let Some(word) = words.get(at) {
        if word == "--" {
            return &words[at + 1..];
        }
        if !word.starts_with('-') {
            break;
        }
        at += if with_value.contains(&word.as_str()) { 2 } else { 1 };
    }
    words.get(at..).unwrap_or_default()
}

/// Whether the words have a one-letter option, alone or together with others, or its long form.
pub(super) fn has_option(words: &[String], letters: &[char], long: &str) -> bool {
    words.iter().any(|word| match word.strip_prefix("--") {
        Some(name) => !long.is_empty() && name.split('=').next() == Some(long),
        None => word.starts_with('-') && word.contains(letters),
    })
}

/// Adds the commands of code that the command `outer` runs.
fn add_text(text: &str, outer: &SimpleCommand, depth: usize, all: &mut Vec<SimpleCommand>) {
    let mut nested = Vec::new();
    for mut command in split(text, &mut nested) {
        command.is_piped |= outer.is_piped;
        command.has_more_arguments |= outer.has_more_arguments;
        command.is_text |= outer.is_text;
        add_command(command, depth, all);
    }
    if depth > 0 {
        for inner in nested {
            add_text(&inner, outer, depth - 1, all);
        }
    }
}

fn add_command(mut command: SimpleCommand, depth: usize, all: &mut Vec<SimpleCommand>) {
    const KEYWORDS: [&str; 14] = [
        "if", "then", "else", "elif", "do", "while", "until", "!", "{", "time", "export", "local",
        "readonly", "declare",
    ];
    let is_name =
        |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let mut skipped = 0;
    for word in &command.words {
        match word.split_once('=').filter(|(name, _)| is_name(name)) {
            Some((name, value)) => command.assignments.push((name.to_owned(), value.to_owned())),
            None if KEYWORDS.contains(&word.as_str()) => {}
            None => break,
        }
        skipped += 1;
    }
    command.words.drain(..skipped);
    let (program, rest) = command.program();
    if depth == 0 {
        return all.push(command);
    }
    if let Some(inner) = wrapped(program, rest) {
        let (words, is_xargs) = (inner.to_vec(), program == "xargs");
        command.has_more_arguments |= is_xargs;
        return add_command(SimpleCommand { words, ..command }, depth - 1, all);
    }
    match code(program, rest) {
        Some((text, arguments)) => {
            let words = [&[program.to_owned(), "-c".to_owned()], arguments].concat();
            all.push(SimpleCommand { words, ..command.clone() });
            add_text(&text, &command, depth - 1, all);
        }
        None => all.push(command),
    }
}

/// The command that a wrapper runs.
fn wrapped<'a>(program: &str, rest: &'a [String]) -> Option<&'a [String]> {
    Some(match program {
        "sudo" | "doas" => {
            after_options(rest, &["-u", "-g", "-U", "-C", "-h", "-p", "-r", "-t", "-T", "-D", "-R"])
        }
        "runuser" if rest.first().is_some_and(|word| word == "-u") => after_options(rest, &["-u", "-g"]),
        "env" => after_options(rest, &["-u", "-C"]),
        "nohup" | "setsid" | "exec" | "command" | "builtin" | "busybox" | "systemd-inhibit" | "unshare" => {
            after_options(rest, &[])
        }
        "nice" | "ionice" | "watch" => after_options(rest, &["-n", "-c", "-p", "--interval"]),
        "stdbuf" => after_options(rest, &["-i", "-o", "-e"]),
        "timeout" => after_options(rest, &["-k", "-s"]).get(1..).unwrap_or_default(),
        "flock" => after_options(rest, &["-w", "-E"]).get(1..).unwrap_or_default(),
        "xargs" => after_options(rest, &["-n", "-P", "-I", "-a", "-L", "-d"]),
        "strace" => after_options(rest, &["-o", "-e", "-s"]),
        "nsenter" => after_options(rest, &["-t", "-S", "-G"]),
        "systemd-run" => after_options(rest, &["-p", "-u", "-E", "--unit", "--property"]),
        _ => return None,
    })
}

/// The shell code that a program gets as an argument, and the arguments of that code.
fn code<'a>(program: &str, rest: &'a [String]) -> Option<(String, &'a [String])> {
    match program {
        "sh" | "bash" | "dash" | "ash" | "ksh" | "zsh" | "su" | "runuser" | "script" => {
            let is_option =
                |word: &String| word.starts_with('-') && !word.starts_with("--") && word.ends_with('c');
            let after = &rest[rest.iter().position(is_option)? + 1..];
            let at = after.iter().position(|word| !word.starts_with('-'))?;
            Some((after[at].clone(), &after[at + 1..]))
        }
        "eval" => Some((rest.join(" "), &[])),
        _ => None,
    }
}

/// Splits shell code at its operators. The code inside `$(…)` and backticks is added to `nested`.
fn split(text: &str, nested: &mut Vec<String>) -> Vec<SimpleCommand> {
    let mut out = Splitter::default();
    let mut chars = text.chars().peekable();
    let mut add_nested = |inner: String| {
        let shown = format!("$({inner})");
        nested.push(inner);
        shown
    };
    while let Some(c) = chars.next() {
        match c {
            '\\' => match chars.next() {
                Some('\n') | None => {}
                Some(other) => out.word().push(other),
            },
            '\'' => out.word().extend(chars.by_ref().take_while(|c| *c != '\'')),
            '"' => {
                out.word();
                while let Some(c) = chars.next() {
                    match c {
                        '"' => break,
                        '\\' => out.word().extend(chars.next()),
                        '$' if chars.next_if_eq(&'(').is_some() => {
                            out.word().push_str(&add_nested(parenthesised(&mut chars)));
                        }
                        '`' => out
                            .word()
                            .push_str(&add_nested(chars.by_ref().take_while(|c| *c != '`').collect())),
                        other => out.word().push(other),
                    }
                }
            }
            '$' if chars.next_if_eq(&'(').is_some() => {
                out.word().push_str(&add_nested(parenthesised(&mut chars)));
            }
            '`' => out.word().push_str(&add_nested(chars.by_ref().take_while(|c| *c != '`').collect())),
            '#' if out.word.is_none() => {
                chars.by_ref().take_while(|c| *c != '\n').for_each(drop);
                out.end_line();
            }
            '>' | '<' => out.redirection(c, &mut chars),
            '|' => {
                out.end_command();
                out.command.is_piped = chars.next_if_eq(&'|').is_none();
            }
            '\n' => out.end_line(),
            ';' | '&' | '(' | ')' => out.end_command(),
            c if c.is_whitespace() => out.end_word(),
            c => out.word().push(c),
        }
    }
    out.end_command();
    out.commands
}

/// What the next word is.
#[derive(Default)]
enum WordRole {
    #[default]
    Argument,
    Input,
    Output,
    /// The line that ends a here-document.
    Delimiter,
}

#[derive(Default)]
struct Splitter {
    commands: Vec<SimpleCommand>,
    command: SimpleCommand,
    word: Option<String>,
    role: WordRole,
    /// The delimiter of a here-document that begins with the next line.
    announced: Option<String>,
    /// The delimiter of the here-document that is being read, if it is written to a file.
    text_until: Option<String>,
}

impl Splitter {
    fn word(&mut self) -> &mut String {
        self.word.get_or_insert_default()
    }

    fn end_word(&mut self) {
        let Some(done) = self.word.take() else { return };
        match std::mem::take(&mut self.role) {
            WordRole::Argument => self.command.words.push(done),
            WordRole::Output => self.command.outputs.push(done),
            WordRole::Delimiter => self.announced = Some(done.trim_start_matches('-').to_owned()),
            WordRole::Input => {}
        }
    }

    fn end_command(&mut self) {
        self.end_word();
        self.role = WordRole::Argument;
        if self.command.words.is_empty() && self.command.outputs.is_empty() {
            return;
        }
        let command =
            SimpleCommand { is_text: self.text_until.is_some(), ..std::mem::take(&mut self.command) };
        if command.words.first() == self.text_until.as_ref() {
            self.text_until = None;
        }
        self.commands.push(command);
    }

    fn end_line(&mut self) {
        self.end_command();
        let writes = |last: &SimpleCommand| {
            last.words.iter().any(|word| word == "tee")
                || (last.program().0 == "cat" && !last.outputs.is_empty())
        };
        if let Some(delimiter) = self.announced.take()
            && self.commands.last().is_some_and(writes)
        {
            self.text_until.get_or_insert(delimiter);
        }
    }

    fn redirection(&mut self, first: char, chars: &mut Peekable<Chars<'_>>) {
        // the 2 of `2>` is not a word
        if self.word.as_ref().is_some_and(|word| word.chars().all(|c| c.is_ascii_digit())) {
            self.word = None;
        }
        self.end_word();
        let mut operator = String::from(first);
        operator.extend(std::iter::from_fn(|| chars.next_if(|c| matches!(c, '>' | '<' | '&' | '|'))));
        self.role = match operator.as_str() {
            "<<" => WordRole::Delimiter,
            other if other.contains('>') && !other.ends_with('&') => WordRole::Output,
            _ => WordRole::Input,
        };
    }
}

fn parenthesised(chars: &mut impl Iterator<Item = char>) -> String {
    let mut open = 1;
    chars
        .take_while(|c| {
            match c {
                '(' => open += 1,
                ')' => open -= 1,
                _ => {}
            }
            open > 0
        })
        .collect()
}
