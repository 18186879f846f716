//! Tests of messages and conversions. The expected texts are recorded from ansible-core 2.19.

use super::*;
use crate::spec::{Param, RequiredIf};
use quorate_value::{dict, repr};

fn check_args(params: &'static [Param], rules: ParamRules, given: Dict) -> String {
    let spec = Spec::new("m", "").params(params).rules(rules);
    let home = [("HOME".to_owned(), "/root".to_owned())];
    let checked = check(&spec, "m", &given, CheckedOn::Host(&home));
    match checked.error {
        Some(complaint) => complaint.msg,
        None => repr(&Value::dict(checked.args)),
    }
}

fn convert_one(kind: ParamType, value: impl Into<Value>) -> String {
    let home = [("HOME".to_owned(), "/root".to_owned())];
    match convert(kind, &value.into(), CheckedOn::Host(&home)) {
        Ok(value) => repr(&value),
        Err(error) => error.to_string(),
    }
}

#[test]
fn values_are_converted_as_in_ansible_core() {
    assert_eq!(convert_one(ParamType::Int, "x"), "\"'x'\" cannot be converted to an int");
    assert_eq!(convert_one(ParamType::Int, "1.5"), "\"'1.5'\" cannot be converted to an int");
    assert_eq!(convert_one(ParamType::Int, "1.0"), "1");
    assert_eq!(
        convert_one(ParamType::Int, Value::list([Value::Int(1)])),
        "\"[1]\" cannot be converted to an int"
    );
    assert_eq!(convert_one(ParamType::Float, "x"), "<class 'str'> cannot be converted to a float");
    assert_eq!(convert_one(ParamType::Bool, "yes"), "True");
    assert_eq!(convert_one(ParamType::Bool, Value::list([])), "<class 'list'> cannot be converted to a bool");
    assert_eq!(convert_one(ParamType::List, "x,y"), "['x', 'y']");
    assert_eq!(convert_one(ParamType::List, 3i64), "['3']");
    assert_eq!(
        convert_one(ParamType::List, Value::from(Dict::new())),
        "<class 'dict'> cannot be converted to a list"
    );
    assert_eq!(convert_one(ParamType::Dict, "x=1,y=2"), "{'x': '1', 'y': '2'}");
    assert_eq!(convert_one(ParamType::Dict, "x=1 y=\"2 3\""), "{'x': '1', 'y': '2 3'}");
    assert_eq!(convert_one(ParamType::Dict, r#"{"x": 1}"#), "{'x': 1}");
    assert_eq!(convert_one(ParamType::Dict, "{'x': 1, 'y': [1, None]}"), "{'x': 1, 'y': [1, None]}");
    assert_eq!(convert_one(ParamType::Dict, "{x"), "unable to evaluate string as dictionary");
    assert_eq!(convert_one(ParamType::Dict, "xx"), "dictionary requested, could not parse JSON or key=value");
    assert_eq!(convert_one(ParamType::Str, Value::from(dict! {"a" => true})), "\"{'a': True}\"");
    assert_eq!(convert_one(ParamType::Str, 1.5), "'1.5'");
    assert_eq!(convert_one(ParamType::JsonArg, Value::from(dict! {"a" => 1i64})), "'{\"a\": 1}'");
    assert_eq!(convert_one(ParamType::Json, 3i64), "<class 'int'> cannot be converted to a json string");
    assert_eq!(convert_one(ParamType::Bytes, "1K"), "1024");
    assert_eq!(convert_one(ParamType::Bytes, "1.5Mb"), "<class 'str'> cannot be converted to a Byte value");
    assert_eq!(convert_one(ParamType::Bits, "1Mb"), "1048576");
    assert_eq!(convert_one(ParamType::Path, "~/x/$HOME"), "'/root/x//root'");
    assert_eq!(convert_one(ParamType::Path, "$nope/${nope2}"), "'$nope/${nope2}'");
}

const AB: &[Param] = &[Param::str("a"), Param::str("b"), Param::str("c")];

#[test]
fn rules_between_parameters_are_checked() {
    let both = ParamRules { mutually_exclusive: &[&["a", "b"], &["b", "c"]], ..ParamRules::NONE };
    assert_eq!(
        check_args(AB, both, dict! {"a" => 1i64, "b" => 2i64}),
        "parameters are mutually exclusive: a|b"
    );
    assert_eq!(
        check_args(AB, both, dict! {"a" => 1i64, "b" => 2i64, "c" => 3i64}),
        "parameters are mutually exclusive: a|b, b|c"
    );
    let one_of = ParamRules { required_one_of: &[&["a", "b"]], ..ParamRules::NONE };
    assert_eq!(check_args(AB, one_of, dict! {}), "one of the following is required: a, b");
    let together = ParamRules { required_together: &[&["a", "b", "c"]], ..ParamRules::NONE };
    assert_eq!(check_args(AB, together, dict! {"a" => 1i64}), "parameters are required together: a, b, c");
    const NEEDS: &[RequiredIf] = &[RequiredIf::str("a", "1", &["b", "c"])];
    let needs = ParamRules { required_if: NEEDS, ..ParamRules::NONE };
    assert_eq!(
        check_args(AB, needs, dict! {"a" => 1i64}),
        "a is 1 but all of the following are missing: b, c"
    );
    const ANY: &[RequiredIf] = &[RequiredIf::str("a", "1", &["b", "c"]).any()];
    let any = ParamRules { required_if: ANY, ..ParamRules::NONE };
    assert_eq!(check_args(AB, any, dict! {"a" => 1i64}), "a is 1 but any of the following are missing: b, c");
    let by = ParamRules { required_by: &[("a", &["b", "c"])], ..ParamRules::NONE };
    assert_eq!(check_args(AB, by, dict! {"a" => 1i64}), "missing parameter(s) required by 'a': b, c");
}

#[test]
fn names_choices_defaults_and_types_are_checked() {
    const NAMES: &[Param] = &[Param::str("a").required(), Param::str("b").aliases(&["bb", "b2"])];
    assert_eq!(check_args(NAMES, ParamRules::NONE, dict! {}), "missing required arguments: a");
    assert_eq!(
        check_args(NAMES, ParamRules::NONE, dict! {"a" => 1i64, "z" => 3i64, "y" => 3i64}),
        "Unsupported parameters for (m) module: y, z. Supported parameters include: a, b (b2, bb)."
    );
    assert_eq!(
        check_args(NAMES, ParamRules::NONE, dict! {"a" => 1i64, "b2" => 2i64}),
        "{'a': '1', 'b2': 2, 'b': '2'}"
    );
    const STATE: &[Param] = &[Param::str("state").choices(&["x", "no"]).default_str("x")];
    assert_eq!(check_args(STATE, ParamRules::NONE, dict! {"state" => false}), "{'state': 'no'}");
    assert_eq!(
        check_args(STATE, ParamRules::NONE, dict! {"state" => "q"}),
        "value of state must be one of: x, no, got: q"
    );
    const MANY: &[Param] = &[Param::list("a", ParamType::Str).choices(&["a", "b"])];
    assert_eq!(
        check_args(MANY, ParamRules::NONE, dict! {"a" => "a,c,d"}),
        "value of a must be one or more of: a, b. Got no match for: c, d"
    );
    const NUMBER: &[Param] = &[Param::list("a", ParamType::Int)];
    assert_eq!(
        check_args(NUMBER, ParamRules::NONE, dict! {"a" => "1,y"}),
        "Elements value for option 'a' is of type str and we were unable to convert to int: \"'y'\" cannot be converted to an int"
    );
    const INT: &[Param] = &[Param::int("a")];
    assert_eq!(
        check_args(INT, ParamRules::NONE, dict! {"a" => "x"}),
        "argument 'a' is of type str and we were unable to convert to int: \"'x'\" cannot be converted to an int"
    );
}

#[test]
fn options_of_mappings_are_checked() {
    const INNER: &[Param] = &[
        Param::int("x").required(),
        Param::str("y").choices(&["q"]).aliases(&["yy"]),
        Param::str("p").no_log(),
    ];
    const OUTER: &[Param] = &[Param::new("o", ParamType::Dict).options(INNER)];
    let o = |entries: Dict| dict! {"o" => entries};
    assert_eq!(check_args(OUTER, ParamRules::NONE, o(dict! {})), "missing required arguments: x found in o");
    assert_eq!(
        check_args(OUTER, ParamRules::NONE, o(dict! {"x" => "k"})),
        "argument 'x' is of type str found in 'o'. and we were unable to convert to int: \"'k'\" cannot be converted to an int"
    );
    assert_eq!(
        check_args(OUTER, ParamRules::NONE, o(dict! {"x" => "1", "y" => "z"})),
        "value of y must be one of: q, got: z found in o"
    );
    assert_eq!(
        check_args(OUTER, ParamRules::NONE, o(dict! {"x" => "1", "zz" => "z"})),
        "Unsupported parameters for (m) module: o.zz. Supported parameters include: p, x, y (yy)."
    );
    assert_eq!(
        check_args(OUTER, ParamRules::NONE, dict! {"o" => "x=1"}),
        "{'o': {'x': 1, 'y': None, 'p': None}}"
    );
    assert_eq!(check_args(OUTER, ParamRules::NONE, dict! {}), "{'o': None}");
    const FILL: &[Param] =
        &[Param::new("o", ParamType::Dict).options(&[Param::int("x").default_int(3)]).apply_defaults()];
    assert_eq!(check_args(FILL, ParamRules::NONE, dict! {}), "{'o': {'x': 3}}");
}

#[test]
fn secrets_are_collected_and_hints_given() {
    const PARAMS: &[Param] = &[Param::str("token").no_log(), Param::str("state")];
    static SPEC: Spec = Spec::new("m", "").params(PARAMS);
    let checked = check(&SPEC, "m", &dict! {"token" => "s3", "stat" => "x"}, CheckedOn::Controller);
    assert!(checked.secrets.contains("s3"));
    assert_eq!(checked.error.unwrap().hint.unwrap(), "did you mean `state` instead of `stat`?");
}

#[test]
fn converted_text_stays_secret() {
    let home = [("HOME".to_owned(), "/root".to_owned())];
    for (kind, text) in [
        (ParamType::Path, "~/key"),
        (ParamType::Path, "$HOME/key"),
        (ParamType::Dict, "a=key"),
        (ParamType::Dict, r#"{"a": "key"}"#),
        (ParamType::Dict, "{'a': ['key', None]}"),
        (ParamType::List, "a,key"),
        (ParamType::Json, " key"),
    ] {
        let secret = Value::from(text).secret();
        let converted = convert(kind, &secret, CheckedOn::Host(&home)).unwrap();
        assert!(converted.holds_secret(), "{text} as {}", kind.name());
        assert!(!convert(kind, &Value::from(text), CheckedOn::Host(&home)).unwrap().holds_secret(), "{text}");
    }
    static SPEC: Spec = Spec::new("m", "").params(&[Param::path("a"), Param::list("b", ParamType::Path)]);
    let mut args = dict! {"a" => Value::from("key").secret(), "b" => Value::from("key,x").secret()};
    make_paths_absolute(&SPEC, &mut args, std::path::Path::new("/here"));
    assert!(args.values().all(Value::holds_secret));
}

#[test]
fn names_and_paths_are_never_options() {
    const NAMES: &[Param] = &[Param::str("a").operand(), Param::list("b", ParamType::Str).operand()];
    for given in [dict! {"a" => "--x"}, dict! {"b" => "y, -x"}, dict! {"b" => vec![Value::from("-x")]}] {
        let message = check_args(NAMES, ParamRules::NONE, given);
        assert!(message.contains("must not begin with `-`"), "{message}");
    }
    assert_eq!(check_args(NAMES, ParamRules::NONE, dict! {"a" => "x-y"}), "{'a': 'x-y', 'b': None}");
    assert_eq!(convert_one(ParamType::Path, "--x=y/z"), "'./--x=y/z'");
    assert_eq!(convert_one(ParamType::Path, "-"), "'-'");
}
