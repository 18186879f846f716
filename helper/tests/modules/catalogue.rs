//! The names and parameters of all modules.

use quorate_module::catalogue::all;
use quorate_module::spec::{ConstValue, Param};
use std::collections::BTreeSet;

#[test]
fn names_and_aliases_are_unique() {
    let names: Vec<_> = all().map(|module| module.spec().name).collect();
    let mut seen = BTreeSet::new();
    for module in all() {
        for name in std::iter::once(module.spec().name).chain(module.spec().aliases.iter().copied()) {
            assert!(seen.insert(name), "{name} twice");
        }
    }
    assert_ne!(names, [""; 0]);
}

#[test]
fn every_parameter_is_documented_and_consistent() {
    fn check_param(module: &str, param: &Param) {
        assert!(!param.doc.is_empty(), "{module}.{} has no documentation", param.name);
        assert!(
            !(param.required && param.default != ConstValue::None),
            "{module}.{}: required with a default",
            param.name
        );
        if let (ConstValue::Str(text), false) = (param.default, param.choices.is_empty()) {
            assert!(param.choices.contains(&text), "{module}.{}: default is not a choice", param.name);
        }
        param.options.iter().for_each(|option| check_param(module, option));
    }
    for module in all() {
        let spec = module.spec();
        assert!(!spec.summary.is_empty(), "{} has no summary", spec.name);
        spec.all_params()
            .filter(|p| !p.name.starts_with('_'))
            .for_each(|param| check_param(spec.name, param));
    }
}
