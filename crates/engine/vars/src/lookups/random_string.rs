//! The lookup `community.general.random_string`: a random text with a minimum number of characters of each kind.

use super::{failed, flag, option};
use crate::password::random_pick;
use base64::Engine as _;
use quorate_template::{LookupCall, Result, seeded_picks};
use quorate_value::{Value, str_of};

const PUNCTUATION: &str = "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~";

pub(super) fn random_string(call: &LookupCall) -> Result<Vec<Value>> {
    let text = |name: &str| option(call, name).map(str_of);
    let count = |name: &str, otherwise: usize| {
        match option(call, name).map(str_of) {
        None => Ok(otherwise),
        Some(written) => written.trim().parse().map_err(|_| {
            let why = format!(
                "Config '{name}' for 'community.general.random_string' lookup plugin from 'Direct' has an invalid value: Invalid value provided for 'int': '{written}'"
            );
            failed(call, why)
        }),
    }
    };
    let similar = if flag(call, "ignore_similar_chars", false) {
        text("similar_chars").unwrap_or_else(|| "il1LoO0".into())
    } else {
        String::new()
    };
    let kept = |letters: &str| letters.chars().filter(|c| !similar.contains(*c)).collect::<Vec<char>>();
    let upper = kept(&('A'..='Z').collect::<String>());
    let lower = kept(&('a'..='z').collect::<String>());
    let numbers = kept("0123456789");
    let special = kept(&text("override_special").unwrap_or_else(|| PUNCTUATION.into()));
    let any = match text("override_all") {
        Some(letters) => kept(&letters),
        None => [("upper", &upper), ("lower", &lower), ("numbers", &numbers), ("special", &special)]
            .into_iter()
            .filter(|(name, _)| flag(call, name, true))
            .flat_map(|(_, letters)| letters.iter().copied())
            .collect(),
    };
    // the alphabet for each character; those for the minimum numbers come first
    let mut letters: Vec<&[char]> = Vec::new();
    for (name, alphabet) in
        [("min_numeric", &numbers), ("min_lower", &lower), ("min_upper", &upper), ("min_special", &special)]
    {
        letters.extend(std::iter::repeat_n(alphabet.as_slice(), count(name, 0)?));
    }
    let more = count("length", 8)?.saturating_sub(letters.len());
    letters.extend(std::iter::repeat_n(any.as_slice(), more));
    if letters.iter().any(|alphabet| alphabet.is_empty()) {
        return Err(failed(call, "Available characters cannot be None, please change constraints"));
    }
    let drawn: Vec<char> = if let Some(seed) = text("seed") {
        let picks = seeded_picks(&seed, letters.iter().map(|alphabet| alphabet.len()));
        letters.iter().zip(picks).map(|(alphabet, at)| alphabet[at]).collect()
    } else {
        let mut drawn = letters
            .iter()
            .map(|alphabet| random_pick(alphabet.len()).map(|at| alphabet[at]))
            .collect::<Result<Vec<_>>>()?;
        for at in (1..drawn.len()).rev() {
            drawn.swap(at, random_pick(at + 1)?);
        }
        drawn
    };
    let drawn: String = drawn.into_iter().collect();
    Ok(vec![Value::from(if flag(call, "base64", false) {
        base64::engine::general_purpose::STANDARD.encode(drawn)
    } else {
        drawn
    })])
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::{Dict, dict};

    fn drawn(options: Dict) -> std::result::Result<String, String> {
        let call = LookupCall { name: "random_string".into(), terms: Vec::new(), options };
        random_string(&call).map(|found| str_of(&found[0])).map_err(|error| error.detail().to_owned())
    }

    /// The expected values are those of the plug-in in community.general.
    #[test]
    fn text_for_a_seed_equals_that_of_ansible() {
        for (options, expected) in [
            (dict! { "length" => 12i64 }, "=o//9Ix.6\\5w"),
            (dict! { "length" => 12i64, "base64" => true }, "PW8vLzlJeC42XDV3"),
            (dict! { "length" => 6i64, "min_numeric" => 2i64 }, "59/9Ix"),
            (
                dict! { "length" => "6", "min_numeric" => 1i64, "min_upper" => 1i64, "min_lower" => 1i64, "min_special" => 1i64 },
                "5tT}Ix",
            ),
            (dict! { "override_special" => "-_" }, "o9Ix65wV"),
            (dict! { "override_all" => "abc" }, "cbccbabc"),
            (dict! { "special" => false, "upper" => false, "ignore_similar_chars" => true }, "xmwwsc38"),
        ] {
            let mut options = options;
            options.insert("seed", "x");
            assert_eq!(drawn(options).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn minimum_numbers_of_characters_are_respected() {
        let text = drawn(dict! { "length" => 4i64, "min_numeric" => 2i64, "min_upper" => 2i64 }).unwrap();
        assert_eq!(text.chars().filter(char::is_ascii_digit).count(), 2, "{text}");
        assert_eq!(text.chars().filter(char::is_ascii_uppercase).count(), 2, "{text}");
        let nothing = dict! { "upper" => false, "lower" => false, "numbers" => false, "special" => false };
        assert_eq!(
            drawn(nothing).unwrap_err(),
            "Available characters cannot be None, please change constraints"
        );
    }
}
