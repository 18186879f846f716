//! "Did you mean": finds the known names that are most similar to an unknown one.

use quorate_value::edit_distance;

/// The candidates that are similar enough to `name` to be the intended one: at most three, the most similar first.
///
/// The limit is one edit for names with up to four letters, two for up to eight, and three for longer names. Case and
/// separators do not count, so `ignore-errors` finds `ignore_errors`.
pub fn nearest<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    // Longer names are cut off: time and memory grow with the square of the length.
    const LONGEST: usize = 100;
    let fold = |text: &str| -> Vec<char> {
        let folded = text.chars().filter(|c| !matches!(c, '_' | '-' | ' ')).flat_map(char::to_lowercase);
        folded.take(LONGEST).collect()
    };
    let wanted = fold(name);
    if wanted.is_empty() {
        return Vec::new();
    }
    let limit = match wanted.len() {
        0..=4 => 1,
        5..=8 => 2,
        _ => 3,
    };
    let mut found: Vec<(usize, &str)> = Vec::new();
    for candidate in candidates {
        let folded = fold(candidate);
        if candidate == name || folded.len().abs_diff(wanted.len()) > limit {
            continue;
        }
        let edits = edit_distance(&wanted, &folded);
        // More than half of the name must be the same; otherwise, `a` would be similar to `b`.
        if edits <= limit && edits * 2 < wanted.len().max(folded.len()).max(1) {
            found.push((edits, candidate));
        }
    }
    found.sort_by(|a, b| a.0.cmp(&b.0).then_with(|| a.1.cmp(b.1)));
    found.dedup();
    let best = found.first().map_or(0, |(edits, _)| *edits);
    found.into_iter().filter(|(edits, _)| *edits <= best + 1).map(|(_, name)| name).take(3).collect()
}

/// Whether two names differ by one letter, or by two swapped neighbours.
pub fn one_typo(a: &str, b: &str) -> bool {
    let (a, b): (Vec<char>, Vec<char>) = (a.chars().collect(), b.chars().collect());
    if a.len().abs_diff(b.len()) > 1 {
        return false;
    }
    let same = a.iter().zip(&b).take_while(|(x, y)| x == y).count();
    let (x, y) = (&a[same..], &b[same..]);
    match (x, y) {
        ([], []) => false,
        _ if x.len() > y.len() => x[1..] == *y,
        _ if x.len() < y.len() => *x == y[1..],
        ([_, rest @ ..], [_, other @ ..]) => {
            // Two names that differ in one digit are both intended, such as etcd1 and etcd2.
            let digits = x[0].is_ascii_digit() && y[0].is_ascii_digit();
            let swapped = x.len() > 1 && x[0] == y[1] && x[1] == y[0] && x[2..] == y[2..];
            (rest == other && !digits) || swapped
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_nearest_name() {
        let keys = [
            "name",
            "hosts",
            "become",
            "become_user",
            "ignore_errors",
            "when",
            "with_items",
            "tags",
            "register",
        ];
        for (typed, expected) in [
            ("nmae", vec!["name"]),
            ("host", vec!["hosts"]),
            ("ignore-errors", vec!["ignore_errors"]),
            ("become_usr", vec!["become_user"]),
            ("Register", vec!["register"]),
            ("wehn", vec!["when"]),
            ("xyz", vec![]),
            ("", vec![]),
            ("a", vec![]),
            ("tag", vec!["tags"]),
        ] {
            assert_eq!(nearest(typed, keys), expected, "{typed}");
        }
    }

    #[test]
    fn single_typos_are_recognized() {
        for (a, b, expected) in [
            ("etcd_safegaurd", "etcd_safeguard", true),
            ("etcd_inti", "etcd_init", true),
            ("etcd_ini", "etcd_init", true),
            ("etcd_initt", "etcd_init", true),
            ("etcd_xnit", "etcd_init", true),
            ("etcd_init", "etcd_init", false),
            ("etcd_1", "etcd_2", false),
            ("etcd_data", "etcd_port", false),
        ] {
            assert_eq!(one_typo(a, b), expected, "{a} {b}");
            assert_eq!(one_typo(b, a), expected, "{b} {a}");
        }
    }
}
