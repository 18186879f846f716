//! Decides whether a task needs the module in Python that is installed on the controller, although Quorate has a module
//! of that name: collections get new parameters and choices before Quorate does.
//!
//! In: the arguments of a task, rendered or as written; the parameters of the built-in module; the `options` in the
//! documentation of the installed one.
//!
//! Not here: reading that documentation (`plugins`), running the module (`quorate_run`).

use quorate_module::spec::{Param, Spec};
use quorate_playbook::playbook::actions;
use quorate_value::{Dict, Value, str_of};

/// Whether the built-in module lacks one of the arguments, or a choice for one, and a module in Python could replace it.
pub(super) fn is_wanted(native: &Spec, args: &Dict) -> bool {
    let is_lacking = !are_known(&|| native.all_params(), args);
    // the arguments of an action are not those of the module with its name
    let is_action = || {
        [native.name, &format!("{}.{}", native.collection, native.name)].into_iter().any(actions::is_action)
    };
    is_lacking && !native.any_params && !native.free_form && !is_action()
}

fn are_known<I: Iterator<Item = &'static Param>>(params: &dyn Fn() -> I, args: &Dict) -> bool {
    args.iter().all(|(key, value)| {
        let name = key.as_str().unwrap_or_default();
        let is_named = |param: &&Param| {
            param.name == name
                || param.aliases.contains(&name)
                || param.deprecated_aliases.iter().any(|(alias, ..)| *alias == name)
        };
        params().find(is_named).is_some_and(|param| {
            (param.choices.is_empty() || is_chosen(value, &|choice| param.choices.contains(&choice)))
                && (param.options.is_empty()
                    || mappings(value).all(|inner| are_known(&|| param.options.iter(), inner)))
        })
    })
}

/// Whether the documented options of a module have all arguments and their choices.
pub(super) fn accepts(options: &Dict, args: &Dict) -> bool {
    args.iter().all(|(key, value)| {
        let has_alias = |option: &&Value| {
            option
                .get("aliases")
                .and_then(Value::as_list)
                .is_some_and(|names| names.contains(&key.to_value()))
        };
        options.get_key(key).or_else(|| options.values().find(has_alias)).is_some_and(|option| {
            let is_choice = |choice: &str| match option.get("choices") {
                Some(Value::List(choices)) => choices.iter().any(|known| str_of(known) == choice),
                Some(Value::Dict(described)) => described.contains_key(choice),
                _ => true,
            };
            let inner = option.get("suboptions").and_then(Value::as_dict);
            is_chosen(value, &is_choice)
                && inner.is_none_or(|inner| mappings(value).all(|args| accepts(inner, args)))
        })
    })
}

/// Whether a value may be among the choices. Modules convert other values than text first, and split lists at commas.
fn is_chosen(value: &Value, is_choice: &dyn Fn(&str) -> bool) -> bool {
    items(value)
        .iter()
        .filter_map(Value::as_text)
        .all(|text| text.is_template() || text.split(',').all(is_choice))
}

fn items(value: &Value) -> &[Value] {
    value.as_list().unwrap_or(std::slice::from_ref(value))
}

fn mappings(value: &Value) -> impl Iterator<Item = &Dict> {
    items(value).iter().filter_map(Value::as_dict)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    fn spec(name: &str) -> &'static Spec {
        quorate_module::catalogue::find(name).unwrap().spec()
    }

    #[test]
    fn only_unknown_names_and_choices_ask_for_the_installed_module() {
        let ini_file = spec("community.general.ini_file");
        assert!(!is_wanted(ini_file, &dict! {"path" => "/a", "state" => "absent", "mode" => "0600"}));
        assert!(is_wanted(ini_file, &dict! {"path" => "/a", "state" => "newer"}));
        assert!(is_wanted(ini_file, &dict! {"path" => "/a", "newer" => true}));
        assert!(!is_wanted(spec("copy"), &dict! {"dest" => "/a", "newer" => true}));
    }

    #[test]
    fn installed_module_must_know_all_arguments() {
        let options = dict! {
            "path" => dict! {"aliases" => Value::list([Value::from("name")])},
            "format" => dict! {"choices" => Value::list([Value::from("newer")])},
            "inner" => dict! {"suboptions" => dict! {"size" => Dict::new()}},
        };
        assert!(accepts(
            &options,
            &dict! {"name" => "/a", "format" => "newer", "inner" => dict! {"size" => 1i64}}
        ));
        assert!(!accepts(&options, &dict! {"pth" => "/a", "format" => "newer"}));
        assert!(!accepts(&options, &dict! {"format" => "other"}));
        assert!(!accepts(&options, &dict! {"inner" => dict! {"sise" => 1i64}}));
    }
}
