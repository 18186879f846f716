//! The commands that the messages of an operation advise, each with the words that lead to it.
//!
//! **Invariant:** a command is listed only as the program has written it, and whole. No text is guessed to be one, so a host
//! cannot add a command, and one with a placeholder is left out.

use indexmap::{IndexMap, IndexSet};
use serde_json::{Value, json};

const PLACEHOLDERS: [&str; 8] = ["HOST", "FILE", "SNAPSHOT", "PREFIX", "NAME", "VERSION", "OLD", "ID"];

/// Those of the `commands` that the messages have, in the order of the messages.
pub(super) fn find<'a>(
    messages: impl Iterator<Item = &'a String>,
    commands: &IndexSet<String>,
) -> Vec<Value> {
    let is_complete = |command: &&String| !command.split(' ').any(|word| PLACEHOLDERS.contains(&word));
    let mut found = IndexMap::new();
    for message in messages {
        let mut places: Vec<(usize, &str)> = commands
            .iter()
            .filter(is_complete)
            .flat_map(|command| message.match_indices(command.as_str()))
            .filter(|(at, command)| ends_command(&message[at + command.len()..]))
            .collect();
        places.sort_unstable();
        for (at, command) in places {
            found.entry(command).or_insert_with(|| last_sentence(&message[..at]));
        }
    }
    found.into_iter().map(|(run, why)| json!({"why": why, "run": run})).collect()
}

/// Whether the text after a command has no more of its arguments.
fn ends_command(rest: &str) -> bool {
    matches!(rest, "" | ".")
        || ["\n", ", ", "; ", ". ", ".\n", "`", ")"].iter().any(|end| rest.starts_with(end))
}

fn last_sentence(text: &str) -> &str {
    let text = text.trim_end_matches([' ', '\n', ':', '`']);
    let line = text.rsplit('\n').next().unwrap_or(text);
    line.rsplit(". ").next().unwrap_or(line).trim()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_commands_of_the_program_are_listed() {
        let commands = ["quorate sync", "quorate replace a", "quorate remove HOST"].map(str::to_owned).into();
        for (message, expected) in [
            (
                "a is down. Next, if its data is lost: quorate replace a",
                json!([{"why": "Next, if its data is lost", "run": "quorate replace a"}]),
            ),
            (
                "nothing was changed. To go on:\n  quorate sync",
                json!([{"why": "To go on", "run": "quorate sync"}]),
            ),
            ("run quorate sync --clients, or quorate replace a.example", json!([])),
            ("use quorate remove HOST. The log says: quorate destroy", json!([])),
        ] {
            assert_eq!(json!(find([message.to_owned()].iter(), &commands)), expected, "{message}");
        }
    }
}
