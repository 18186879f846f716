//! The keywords of playbooks: where each is allowed, and what it does.
//!
//! **Invariant:** the places of a keyword are exactly those in which the loader accepts it. `tests/docs.rs` tries every
//! example in every place.

use quorate_value::{Value, dict};

/// A keyword. <https://docs.ansible.com/ansible/latest/reference_appendices/playbooks_keywords.html>
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cli) struct Keyword {
    pub(in crate::cli) name: &'static str,
    /// Letters of [`PLACES`].
    places: &'static str,
    pub(in crate::cli) kind: &'static str,
    pub(in crate::cli) text: &'static str,
    /// A line of YAML.
    pub(in crate::cli) example: &'static str,
}

const PLACES: [(char, &str); 5] =
    [('P', "Play"), ('R', "Role"), ('B', "Block"), ('T', "Task"), ('H', "Handler")];

impl Keyword {
    /// The places in which the keyword is allowed: `Play`, `Role`, `Block`, `Task`, `Handler`.
    pub(in crate::cli) fn places(&self) -> impl Iterator<Item = &'static str> + use<> {
        let places = self.places;
        PLACES.into_iter().filter(|(letter, _)| places.contains(*letter)).map(|(_, place)| place)
    }

    /// The data that `ansible-doc -t keyword` prints for it, and the example.
    pub(super) fn page(&self) -> Value {
        let places: Value = self.places().map(Value::from).collect();
        Value::dict(dict! {
            "applies_to" => places, "description" => self.text, "example" => self.example, "type" => self.kind,
        })
    }
}

/// All keywords, sorted by name.
pub(in crate::cli) fn all() -> impl Iterator<Item = Keyword> {
    include_str!("keywords.txt").lines().filter_map(|line| {
        let mut cells = line.split('\t');
        let mut next = || cells.next();
        Some(Keyword { name: next()?, places: next()?, kind: next()?, text: next()?, example: next()? })
    })
}

#[cfg(test)]
mod tests {
    use quorate_playbook::playbook::{play_keys, task_keys};
    use std::collections::BTreeSet;

    #[test]
    fn every_keyword_has_a_line() {
        let described: BTreeSet<&str> = super::all().map(|keyword| keyword.name).collect();
        assert_eq!(described.len(), include_str!("keywords.txt").lines().count(), "a line is cut short");
        let known: BTreeSet<&str> = play_keys().into_iter().chain(task_keys()).collect();
        let missing: Vec<_> = known.difference(&described).collect();
        assert!(missing.is_empty(), "without a line in keywords.txt: {missing:?}");
    }
}
