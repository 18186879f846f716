//! The names of modules whose collections were renamed or split.

use std::borrow::Cow;

/// Modules that were moved to another collection: the current and the original beginning of their full names.
const MOVED: &[(&str, &str)] = &[
    ("ansible.mariadb.mariadb_", "community.mysql.mysql_"),
    ("ansible.mysql.mysql_", "community.mysql.mysql_"),
];

/// The name that a module had before its collection was renamed or split. Other names are returned unchanged.
pub fn first_name(name: &str) -> Cow<'_, str> {
    let to_original =
        |(current, original): &(&str, &str)| Some(format!("{original}{}", name.strip_prefix(current)?));
    MOVED.iter().find_map(to_original).map_or(Cow::Borrowed(name), Cow::Owned)
}
