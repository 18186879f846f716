//! Shell patterns with the rules of Python's `fnmatch`.

/// Whether a text matches a pattern with `*`, `?`, `[seq]` and `[!seq]`.
pub fn fnmatch(text: &str, pattern: &str) -> bool {
    let (text, pattern): (Vec<char>, Vec<char>) = (text.chars().collect(), pattern.chars().collect());
    let (mut t, mut p) = (0, 0);
    let mut star: Option<(usize, usize)> = None;
    while t < text.len() {
        let step = match pattern.get(p) {
            Some('*') => {
                star = Some((p, t));
                p += 1;
                continue;
            }
            Some('?') => Some(1),
            Some('[') => class(&pattern[p..], text[t]),
            Some(c) => (*c == text[t]).then_some(1),
            None => None,
        };
        match (step, star) {
            (Some(length), _) => {
                p += length;
                t += 1;
            }
            (None, Some((at, from))) => {
                p = at + 1;
                t = from + 1;
                star = Some((at, from + 1));
            }
            (None, None) => return false,
        }
    }
    pattern[p..].iter().all(|c| *c == '*')
}

/// Compares a character with the `[...]` at the start of the pattern. Returns the length of the class if it matches.
fn class(pattern: &[char], c: char) -> Option<usize> {
    let negated = pattern.get(1) == Some(&'!');
    let start = if negated { 2 } else { 1 };
    let Some(length) = pattern.iter().skip(start + 1).position(|c| *c == ']') else {
        return (c == '[').then_some(1);
    };
    let end = start + 1 + length;
    let inside = &pattern[start..end];
    let mut matched = false;
    let mut at = 0;
    while at < inside.len() {
        if at + 2 < inside.len() && inside[at + 1] == '-' {
            matched |= inside[at] <= c && c <= inside[at + 2];
            at += 3;
        } else {
            matched |= inside[at] == c;
            at += 1;
        }
    }
    (matched != negated).then_some(end + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_in_python() {
        let cases = [
            ("w*", "web1", true),
            ("w*b", "web1", false),
            ("*eb*", "web1", true),
            ("?eb1", "web1", true),
            ("[we]eb1", "web1", true),
            ("web[!1]", "web1", false),
            ("web[!1]", "web2", true),
            ("web[1:-1]", "web1", true),
            ("web[-2:]", "web2", true),
            ("a[]]b", "a]b", true),
            ("a[b", "a[b", true),
            ("web[3-1]", "web2", false),
            ("a[0-9]", "a1", true),
            ("a[!0-9]", "ab", true),
            ("*", "", true),
            ("**a", "ba", true),
            ("web[!]", "web[!]", true),
        ];
        for (pattern, name, expected) in cases {
            assert_eq!(fnmatch(name, pattern), expected, "{pattern} {name}");
        }
    }
}
