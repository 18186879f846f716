//! What the shipped roles need from the crates for etcd, which submit it to the linker.

use super::TaskScope;
use quorate_playbook::diag::Diag;
use quorate_template::{Caller, LookupCall};
use quorate_value::Value;

pub type Lookup = fn(&TaskScope, &LookupCall, &dyn Caller) -> quorate_template::Result<Vec<Value>>;

pub struct Extension {
    /// More lookups, by their names.
    pub lookups: &'static [(&'static str, Lookup)],
    /// Runs before the first task, for a host of each play that has a shipped role.
    pub prepare: fn(&TaskScope) -> Result<(), Diag>,
}

linked::collect!(Extension);

pub fn lookup(name: &str) -> Option<Lookup> {
    let mut all = linked::iter::<Extension>().flat_map(|extension| extension.lookups);
    all.find(|(known, _)| *known == name).map(|(_, lookup)| *lookup)
}

pub fn prepare(scope: &TaskScope) -> Result<(), Diag> {
    linked::iter::<Extension>().try_for_each(|extension| (extension.prepare)(scope))
}
