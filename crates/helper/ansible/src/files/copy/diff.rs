//! The entry `diff` of a result: the old and new content of a file, or the reason why it is not shown.

use quorate_module::Diff;
use quorate_value::{Dict, Value, dict};

/// The old or new content of a file.
pub(super) enum DiffSide {
    /// The file does not exist.
    Absent,
    /// The content.
    Content(Vec<u8>),
    /// The file is larger than this limit, in bytes.
    LargerThan(u64),
}

impl DiffSide {
    /// Reads a file of the host, unless it is larger than `largest` bytes.
    pub(super) fn of_file(path: &str, largest: u64) -> DiffSide {
        match std::fs::metadata(path) {
            Ok(metadata) if metadata.is_file() && metadata.len() > largest => DiffSide::LargerThan(largest),
            Ok(metadata) if metadata.is_file() => {
                std::fs::read(path).map_or(DiffSide::Absent, DiffSide::Content)
            }
            _ => DiffSide::Absent,
        }
    }
}

/// The difference of two contents, as ansible-core reports it: a list with one entry.
pub(super) fn of_content(
    before: DiffSide,
    before_header: &str,
    after: DiffSide,
    after_header: &str,
) -> Value {
    let mut entries: Dict = dict! {};
    match before {
        DiffSide::Absent => {
            entries.insert("before", "");
        }
        DiffSide::LargerThan(largest) => {
            entries.insert("dst_larger", largest);
        }
        DiffSide::Content(bytes) if is_binary(&bytes) => {
            entries.insert("dst_binary", 1i64);
        }
        DiffSide::Content(bytes) => {
            entries.insert("before_header", before_header);
            entries.insert("before", String::from_utf8_lossy(&bytes).into_owned());
        }
    }
    match after {
        DiffSide::Absent => {}
        DiffSide::LargerThan(largest) => {
            entries.insert("src_larger", largest);
        }
        DiffSide::Content(bytes) if is_binary(&bytes) => {
            entries.insert("src_binary", 1i64);
        }
        DiffSide::Content(bytes) => {
            entries.insert("after_header", after_header);
            entries.insert("after", String::from_utf8_lossy(&bytes).into_owned());
        }
    }
    Value::list([Value::from(entries)])
}

fn is_binary(bytes: &[u8]) -> bool {
    bytes.contains(&0)
}

/// The difference of attributes, in the same format as that of `file`.
pub(super) fn of_attributes(before: Dict, after: Dict) -> Value {
    Value::from(Diff::dicts(before, after))
}
