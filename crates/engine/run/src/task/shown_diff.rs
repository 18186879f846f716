//! The difference of a file in the output, if only one of its texts has the mark of a secret.
//!
//! A text with that mark is masked before the two are compared.
//!
//! **Invariant:** a line with a secret is shown as changed only if it has changed.

use quorate_value::{Dict, Value};
use std::collections::HashMap;

/// A result as the output gets it.
pub fn reported(result: &Dict, no_log: bool) -> Dict {
    let mut shown = super::shown(result, no_log);
    if let Some((plain, masked)) = result.get("diff").zip(shown.get("diff")).filter(|it| it.0.holds_secret())
    {
        let alike = masked_alike(plain, masked);
        shown.insert("diff", alike);
    }
    shown
}

/// The `masked` difference, in which each line that both texts have is masked in both.
fn masked_alike(plain: &Value, masked: &Value) -> Value {
    if let Some((plain, masked)) = plain.as_list().zip(masked.as_list()) {
        return plain.iter().zip(masked).map(|(plain, masked)| masked_alike(plain, masked)).collect();
    }
    let Some(mut alike) = masked.as_dict().cloned() else { return masked.clone() };
    let lines = |diff: &Value, side| -> Vec<String> {
        let text = diff.get(side).and_then(Value::as_str).unwrap_or_default();
        text.split_inclusive('\n').map(str::to_owned).collect()
    };

    for (side, other) in [("after", "before"), ("before", "after")] {
        // a text may be masked as a whole
        let (original, hidden) = (lines(plain, side), lines(masked, side));
        let masks: HashMap<&String, &String> =
            original.iter().zip(&hidden).filter(|it| it.0 != it.1).collect();
        if original.len() == hidden.len()
            && !masks.is_empty()
            && masked.get(other).is_some_and(|it| it.as_str().is_some())
        {
            let text = lines(masked, other);
            let text: String =
                text.iter().map(|line| masks.get(line).copied().unwrap_or(line).as_str()).collect();
            alike.insert(other, text);
        }
    }
    Value::dict(alike)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    #[test]
    fn only_a_new_password_differs() {
        let diff = |before: &str, after: &str| Value::dict(dict! {"before" => before, "after" => after});
        let plain = diff("kept: one\nedited: two\n", "kept: one\nedited: three\n");
        let masked = diff("kept: one\nedited: two\n", "kept: ***\nedited: ***\n");

        assert_eq!(
            masked_alike(&plain, &masked),
            diff("kept: ***\nedited: two\n", "kept: ***\nedited: ***\n")
        );
    }
}
