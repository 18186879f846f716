//! The releases of ansible-core, and the table of what differs between them. The page of the manual is written from it.
//!
//! Source: the changelogs and porting guides of ansible-core, and runs of each release.
//!
//! Not here: the warnings for projects that name no release (`crates/engine/vars/src/releases.rs`).

use std::fmt;

/// The section and the key of the setting in `ansible.cfg`.
pub const KEY: (&str, &str) = ("quorate", "ansible_release");
/// The environment variable of the setting.
pub const VARIABLE: &str = "QUORATE_ANSIBLE_RELEASE";

/// A release of ansible-core 2. It is displayed without its patch level.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Release {
    /// 16 in 2.16.20.
    pub minor: u16,
    /// 20 in 2.16.20.
    pub patch: u16,
}

/// The patch level that a release has if it is named without one.
const PATCHES: [(u16, u16); 9] =
    [(14, 18), (15, 13), (16, 20), (17, 14), (18, 19), (19, 14), (20, 10), (21, 6), (22, 0)];

impl Release {
    /// The oldest release that a project can name.
    pub const OLDEST: Release = Release::of(14);
    /// The release that Quorate follows if the project names none.
    pub const USUAL: Release = Release::of(19);
    /// The newest release that a project can name, and with which plug-ins are tested.
    pub const NEWEST: Release = Release::of(22);

    /// The last known patch level of a release.
    pub const fn of(minor: u16) -> Release {
        let mut at = 0;
        while at < PATCHES.len() && PATCHES[at].0 != minor {
            at += 1;
        }
        Release { minor, patch: if at < PATCHES.len() { PATCHES[at].1 } else { 0 } }
    }

    /// Reads `2.16`, `2.16.3` or `2.22.0rc1`.
    pub fn parse(text: &str) -> Option<Release> {
        let mut parts = text.trim().strip_prefix("2.")?.split('.');
        let minor = parts.next()?.parse().ok()?;
        let Some(patch) = parts.next() else { return Some(Release::of(minor)) };
        Some(Release { minor, patch: patch.split(char::is_alphabetic).next()?.parse().ok()? })
    }

    /// Whether a project can name it.
    pub fn is_known(self) -> bool {
        (Release::OLDEST.minor..=Release::NEWEST.minor).contains(&self.minor)
    }

    /// The version with its patch level.
    pub fn full(self) -> String {
        format!("{self}.{}", self.patch)
    }

    /// Whether it differs from [`Release::USUAL`] in this way.
    pub fn has(self, change: Change) -> bool {
        // The last patch level of 2.16 has the filters of 2.19.
        if change == Change::NullPassesFilters && self.minor == 16 && self.patch >= 20 {
            return false;
        }
        let row = change.row();
        row.until.is_some_and(|last| self.minor <= last) || row.since.is_some_and(|first| self.minor >= first)
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "2.{}", self.minor)
    }
}

/// A row of [`CHANGES`].
#[derive(Debug)]
pub struct ChangeRow {
    /// The last of the old releases that have the change.
    until: Option<u16>,
    /// The first of the new releases that have it.
    since: Option<u16>,
    /// What these releases do. Warnings have this sentence, too.
    pub there: &'static str,
    /// What [`Release::USUAL`] does.
    pub usually: &'static str,
}

impl ChangeRow {
    /// The releases in words.
    pub fn releases(&self) -> String {
        let (old, new) = (
            self.until.map(|last| format!("up to 2.{last}")),
            self.since.map(|first| format!("from 2.{first}")),
        );
        old.into_iter().chain(new).collect::<Vec<_>>().join(", ")
    }
}

macro_rules! changes {
    ($($name:ident $until:expr, $since:expr, $there:literal, $usually:literal;)*) => {
        /// A way in which some releases differ from [`Release::USUAL`].
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Change {
            $(#[doc = $there] $name,)*
        }

        /// All changes, in the order of [`Change`].
        pub static CHANGES: [ChangeRow; [$($there),*].len()] =
            [$(ChangeRow { until: $until, since: $since, there: $there, usually: $usually },)*];
    };
}

impl Change {
    /// Its releases and its description.
    pub fn row(self) -> &'static ChangeRow {
        &CHANGES[self as usize]
    }
}

// `ResultsAreText` selects the dialect of templates, which also has the three changes after it.
changes! {
    Include Some(15), None,
        "`include` is an action that includes or imports tasks",
        "it is an error";
    UncountedRoles Some(16), None,
        "`include_role` is neither printed as `included` nor counted in the recap",
        "it counts as `ok`";
    HandledFailures Some(16), None,
        "a failure that has a `rescue` or an `always` does not end other hosts, in spite of `any_errors_fatal`; after one with `run_once`, all hosts run the `rescue`",
        "`any_errors_fatal` fails all hosts at once, and after `run_once`, the other hosts fail without the `rescue`";
    QuotedHeader Some(16), None,
        "quotes around the value of `ansible_managed` in `ansible.cfg` are a part of it",
        "they are removed";
    KeptAttributes Some(16), None,
        "a file that `copy` with `remote_src` replaces keeps its mode and its owner",
        "it gets the mode of the source, and belongs to the user who copies";
    ResultsAreText Some(18), None,
        "a template's number and its null become text, and its text becomes a list, a mapping or a boolean if it looks like one",
        "the result of a single expression keeps its type, and text stays text";
    OctalModes Some(18), None,
        "a template such as `{{ 640 }}` is the mode 0640",
        "it is the decimal number 640, which is the mode 1200";
    LooseConditions Some(18), None,
        "a condition can have any type, and `{{ … }}` can be a part of it",
        "both are errors";
    UndefinedParts Some(18), None,
        "for `default` and `is defined`, a variable with an undefined part or index is undefined; `is string` and similar tests of an undefined value are false",
        "only that part is undefined; the others are errors";
    BooleanFacts Some(18), None,
        "`set_fact` turns the words true, false, yes and no into booleans",
        "they stay text, which counts as true";
    SingleTerms Some(18), None,
        "a text, a number or null among the lists of `with_nested` and `with_together` is one element",
        "a text is the list of its letters, and the others are errors";
    MappingTerms Some(18), None,
        "a mapping after `with_items`, `with_nested`, `with_together`, `with_vars`, `with_varnames` or `with_env` stands for its keys",
        "it is one element";
    NullPassesFilters Some(18), None,
        "the filters `bool` and `from_yaml_all` return null for null, except in 2.16.20",
        "they return false and an empty list";
    FirstFoundInFiles Some(18), None,
        "the lookup `first_found` also searches `files`",
        "it does so only in `with_first_found`";
    SkippedActions Some(18), None,
        "check mode skips `assemble`, and the result of a skipped `script` or `unarchive` has `failed`",
        "`assemble` reports its change, as it always does in `quorate plan`; those results lack `failed`";
    UnsafeText Some(18), None,
        "a value with `!unsafe`, such as an answer in a survey of AWX, is text",
        "it becomes a number or a boolean if it looks like one, even in quotes";
    PlainFactCache Some(18), None,
        "the fact cache has plain JSON under the name of each host",
        "it has tagged values under `s1_HOST`";
    VaultTextInYaml Some(18), Some(21),
        "`to_yaml` and `to_nice_yaml` write the plain text of a vaulted value",
        "they write its ciphertext";
    LineEnds None, Some(20),
        "`lineinfile` and `replace` turn CRLF into LF in the whole file",
        "other lines keep their ends";
    DirectoryMode None, Some(21),
        "`copy` with `remote_src` gives the top folder its `directory_mode`",
        "a new folder has the mode of its source";
    FirstFoundFolder None, Some(21),
        "the lookup `first_found` searches `templates`, `vars` or `files`, according to the task",
        "it does so only in `with_first_found`";
    IgnoredErrors None, Some(21),
        "an invalid `ignore_errors` is false, and a loop is ignored if one of its failures is",
        "an invalid value is true, and a loop is ignored only if all of its failures are";
    MissingRoleFiles None, Some(21),
        "a missing file of `tasks_from`, `vars_from` or `defaults_from` fails the task of `include_role`",
        "it is ignored if the role lacks that folder; otherwise, it ends `ansible-playbook` unless `rescuable` is set";
    OwnResultInVariables None, Some(21),
        "a variable that a task's conditions read can use `_task`",
        "`_task` is defined only if the task names it, too";
    ResultKeys None, Some(21),
        "results have `changed_when_result` and `break_when_result`; loops and skipped tasks have `failed`; loops have no false `skipped` and no `invocation`",
        "the other way round";
    BreakErrors None, Some(21),
        "an error in `break_when` fails its item, and the loop keeps the results of its items",
        "the loop fails as a whole, without these results";
    LocalCommits None, Some(22),
        "`git` without `force` fails if the branch in `version` has commits that only the host has",
        "the branch is reset, and loses these commits";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_is_read_with_or_without_its_patch_level() {
        let full = |text| Release::parse(text).map(Release::full);
        assert_eq!(full("2.16").as_deref(), Some("2.16.20"));
        assert_eq!(full("2.16.3").as_deref(), Some("2.16.3"));
        assert_eq!(full("2.23.0rc1").as_deref(), Some("2.23.0"));
        assert_eq!([full("16"), full("2."), full("2.x"), full("2.16.x"), full("9.1")], [const { None }; 5]);
    }

    #[test]
    fn usual_release_has_no_change() {
        let usual = Release::USUAL.minor;
        assert!(
            CHANGES.iter().all(|row| row.until < Some(usual) && row.since.is_none_or(|first| first > usual))
        );
    }
}
