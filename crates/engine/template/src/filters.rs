//! All filters, with a file for each group.
//!
//! A filter gets its input as the first positional argument. If the input is undefined, so is the result, unless the
//! filter accepts undefined arguments. The same holds for an undefined element that a filter uses.

mod address;
mod collection;
mod community;
mod hashing;
mod jinja_text;
mod misc;
pub(crate) mod number;
mod path;
mod protomatter;
mod regex;
mod sequence;
mod serial;
mod url;
mod utils;
mod value_set;

pub(crate) use collection::{cartesian, pair_with_elements};
pub use hashing::{password_hashed, salt_length};
pub(crate) use jinja_text::check_replaced_size;
pub(crate) use protomatter::tags;
pub(crate) use serial::read_json;

use crate::error::Result;
use crate::eval::{ArgValues, Vm};
use crate::rt::V;
use std::collections::HashMap;
use std::sync::LazyLock;

/// An entry in the table of filters.
pub(crate) struct Filter {
    pub(crate) name: &'static str,
    /// Whether it is called with undefined arguments. If not, its result is undefined, too.
    pub(crate) accepts_undefined: bool,
    /// `None` for a plug-in of the main program.
    pub(crate) run: Option<fn(&Vm, ArgValues) -> Result<V>>,
}

impl std::fmt::Debug for Filter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

/// An entry for a filter that does not accept undefined arguments.
const fn filter(name: &'static str, run: fn(&Vm, ArgValues) -> Result<V>) -> Filter {
    Filter { name, accepts_undefined: false, run: Some(run) }
}

static FAMILIES: [&[Filter]; 14] = [
    &address::FILTERS,
    &collection::FILTERS,
    &community::FILTERS,
    &hashing::FILTERS,
    &jinja_text::FILTERS,
    &misc::FILTERS,
    &number::FILTERS,
    &path::FILTERS,
    &protomatter::FILTERS,
    &regex::FILTERS,
    &sequence::FILTERS,
    &serial::FILTERS,
    &url::FILTERS,
    &utils::FILTERS,
];

static TABLE: LazyLock<HashMap<&'static str, &'static Filter>> =
    LazyLock::new(|| FAMILIES.iter().flat_map(|family| family.iter()).map(|f| (f.name, f)).collect());

/// Short names of the filters from collections. If several have the same, the first one in `FAMILIES` gets it.
static SHORT: LazyLock<HashMap<&'static str, &'static Filter>> = LazyLock::new(|| {
    let mut short = HashMap::new();
    for filter in FAMILIES.iter().flat_map(|family| family.iter()) {
        if let Some((collection, name)) = filter.name.rsplit_once('.')
            && collection != "ansible._protomatter"
        {
            short.entry(name).or_insert(filter);
        }
    }
    short
});

/// Finds a filter by its name: `x`, `ansible.builtin.x`, `community.general.x`. Filters of collections also have short
/// names.
pub(crate) fn find(name: &str) -> Option<&'static Filter> {
    ours(name)
        .filter(|_| !crate::foreign::is_preferred("filter", name))
        .or_else(|| crate::foreign::filter(name))
}

fn ours(name: &str) -> Option<&'static Filter> {
    if let Some(found) = TABLE.get(name) {
        return Some(found);
    }
    let Some((collection, short)) = name.rsplit_once('.') else { return SHORT.get(name).copied() };
    match collection {
        "ansible.builtin" => TABLE.get(short).copied(),
        // the filters for addresses moved from `ansible.netcommon` to `ansible.utils`
        "ansible.netcommon" => TABLE.get(format!("ansible.utils.{short}").as_str()).copied(),
        _ => None,
    }
}

pub(crate) fn names() -> Vec<&'static str> {
    let mut names: Vec<_> = TABLE.keys().copied().filter(|name| !name.starts_with("ansible._")).collect();
    names.sort_unstable();
    names
}
