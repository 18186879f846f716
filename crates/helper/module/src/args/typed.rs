//! Typed access to checked arguments.

use crate::files::WantedAttributes;
use crate::spec::{FILE_PARAMS, Spec};
use quorate_value::{Dict, Value, str_of};

/// Arguments that passed [`super::check`]. They contain every parameter of the module's table; the value is null if the
/// task has none.
///
/// To read a name that is not in the table, or with another type than in the table, is a bug in the module; the methods
/// then return the same as for an absent argument.
#[derive(Debug, Clone)]
pub struct Args {
    values: Dict,
    spec: &'static Spec,
}

impl Args {
    /// Wraps arguments that [`super::check`] has returned for this module.
    pub fn new(values: Dict, spec: &'static Spec) -> Self {
        Args { values, spec }
    }

    /// All arguments, absent ones as null.
    pub fn all(&self) -> &Dict {
        &self.values
    }

    /// The value of an argument; `None` if it is absent or null.
    pub fn value(&self, name: &str) -> Option<&Value> {
        self.values.get(name).filter(|value| !value.is_null())
    }

    /// Whether an argument has a value, from the task or by default.
    pub fn has(&self, name: &str) -> bool {
        self.value(name).is_some()
    }

    /// A string; `None` if absent.
    pub fn str(&self, name: &str) -> Option<&str> {
        self.value(name).and_then(Value::as_str)
    }

    /// A string; empty if absent. For parameters that are required or have a default.
    pub fn text(&self, name: &str) -> &str {
        self.str(name).unwrap_or("")
    }

    /// A string; `None` if absent or empty.
    pub fn nonempty(&self, name: &str) -> Option<&str> {
        self.str(name).filter(|text| !text.is_empty())
    }

    /// A boolean; `false` if absent.
    pub fn bool(&self, name: &str) -> bool {
        self.flag(name).unwrap_or(false)
    }

    /// A boolean; `None` if absent.
    pub fn flag(&self, name: &str) -> Option<bool> {
        self.value(name).and_then(Value::to_bool_loose)
    }

    /// An integer; `None` if absent.
    pub fn int(&self, name: &str) -> Option<i64> {
        match self.value(name)? {
            Value::Int(number) => Some(*number),
            Value::Bool(flag) => Some(i64::from(*flag)),
            _ => None,
        }
    }

    /// A number; `None` if absent.
    pub fn float(&self, name: &str) -> Option<f64> {
        match self.value(name)? {
            Value::Float(number) => Some(*number),
            Value::Int(number) => Some(*number as f64),
            _ => None,
        }
    }

    /// A list; empty if absent.
    pub fn list(&self, name: &str) -> &[Value] {
        self.value(name).and_then(Value::as_list).unwrap_or_default()
    }

    /// The items of a list as strings; empty if absent.
    pub fn strings(&self, name: &str) -> Vec<String> {
        self.list(name).iter().map(str_of).collect()
    }

    /// A mapping; `None` if absent.
    pub fn dict(&self, name: &str) -> Option<&Dict> {
        self.value(name).and_then(Value::as_dict)
    }

    /// The items of a list of mappings, each as separate arguments.
    pub fn dicts(&self, name: &str) -> Vec<Args> {
        self.list(name)
            .iter()
            .filter_map(Value::as_dict)
            .map(|entries| Args { values: entries.clone(), spec: self.spec })
            .collect()
    }

    /// A mapping as separate arguments; `None` if absent.
    pub fn sub(&self, name: &str) -> Option<Args> {
        self.dict(name).map(|entries| Args { values: entries.clone(), spec: self.spec })
    }

    /// `mode`, `owner`, `group` and the other file parameters, for modules with [`Spec::files`].
    pub fn wanted_attributes(&self) -> WantedAttributes {
        debug_assert!(self.spec.files, "only modules with file parameters have them");
        debug_assert!(FILE_PARAMS.iter().all(|param| self.values.contains_key(param.name)));
        WantedAttributes {
            mode: self.value("mode").cloned(),
            owner: self.str("owner").map(str::to_owned),
            group: self.str("group").map(str::to_owned),
            attributes: self.str("attributes").map(str::to_owned),
            context: [self.str("seuser"), self.str("serole"), self.str("setype"), self.str("selevel")]
                .map(|part| part.map(str::to_owned)),
            unsafe_writes: self.bool("unsafe_writes"),
        }
    }
}
