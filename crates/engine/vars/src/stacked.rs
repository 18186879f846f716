//! The variables that a host sets, stored so that a copy for slower hosts costs little.
//!
//! A change after a copy goes into a new layer, and layers of similar size are joined. So a change costs a logarithm of
//! the number of variables, not their number.

use quorate_value::{Dict, Value};
use std::sync::Arc;

/// A shared layer of up to this size is copied for a change.
const SMALL: usize = 16;

/// A mapping in layers; later ones win.
#[derive(Debug, Default, Clone)]
pub struct StackedVars(Vec<Arc<Dict>>);

impl StackedVars {
    /// Sets a variable. Copies keep their values.
    pub fn insert(&mut self, name: &str, value: Value) {
        while let [.., below, top] = &mut self.0[..]
            && (Arc::strong_count(below) == 1 || top.len() * 2 > below.len())
        {
            Arc::make_mut(below).update(top);
            self.0.pop();
        }
        match self.0.last_mut() {
            Some(top) if Arc::strong_count(top) == 1 || top.len() <= SMALL => {
                Arc::make_mut(top).insert(name, value);
            }
            _ => self.0.push(Arc::new(quorate_value::dict! {name => value})),
        }
    }

    /// The layers, the newest first.
    pub fn layers(&self) -> impl Iterator<Item = &Dict> {
        self.0.iter().rev().map(|layer| &**layer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_keep_their_values_and_layers_stay_few() {
        let (mut vars, mut copies) = (StackedVars::default(), Vec::new());
        for number in 0..2000 {
            vars.insert(&format!("v{number}"), Value::Int(number));
            vars.insert("last", Value::Int(number));
            copies.push(vars.clone());
        }
        for (number, copy) in (0..).zip(&copies) {
            let get = |name: &str| copy.layers().find_map(|layer| layer.get(name));
            assert_eq!(get("last"), Some(&Value::Int(number)));
            assert_eq!(get(&format!("v{}", number / 2)), Some(&Value::Int(number / 2)));
            assert!(get(&format!("v{}", number + 1)).is_none() && copy.0.len() <= 12);
        }
    }
}
