//! All tests (`x is name`), with a file for each group.

mod address;
mod files;
mod jinja;
mod protomatter;
mod results;
mod version;

pub(crate) use version::loose;

use crate::error::Result;
use crate::eval::{ArgValues, Vm};
use std::collections::HashMap;
use std::sync::LazyLock;

/// An entry in the table of tests.
pub(crate) struct Test {
    pub(crate) name: &'static str,
    /// Whether it is called with undefined arguments. If not, its result is undefined, too.
    pub(crate) accepts_undefined: bool,
    /// `None` for a plug-in of the main program.
    pub(crate) run: Option<fn(&Vm, ArgValues) -> Result<bool>>,
}

impl std::fmt::Debug for Test {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

/// An entry for a test that does not accept undefined arguments.
const fn test(name: &'static str, run: fn(&Vm, ArgValues) -> Result<bool>) -> Test {
    Test { name, accepts_undefined: false, run: Some(run) }
}

static FAMILIES: [&[Test]; 6] =
    [&address::TESTS, &files::TESTS, &jinja::TESTS, &protomatter::TESTS, &results::TESTS, &version::TESTS];

static TABLE: LazyLock<HashMap<&'static str, &'static Test>> =
    LazyLock::new(|| FAMILIES.iter().flat_map(|family| family.iter()).map(|t| (t.name, t)).collect());

/// Finds a test by its name, also as `ansible.builtin.x`.
pub(crate) fn find(name: &str) -> Option<&'static Test> {
    let ours = TABLE.get(name).or_else(|| TABLE.get(name.strip_prefix("ansible.builtin.")?)).copied();
    ours.filter(|_| !crate::foreign::is_preferred("test", name)).or_else(|| crate::foreign::test(name))
}

pub(crate) fn names() -> Vec<&'static str> {
    let mut names: Vec<_> = TABLE
        .keys()
        .copied()
        .filter(|name| name.starts_with(char::is_alphabetic) && !name.contains("._"))
        .collect();
    names.sort_unstable();
    names
}
