//! Tests of registered results: `failed`, `changed`, `skipped`, ...

use super::{Test, test};
use crate::error::{Error, Result};
use crate::eval::{ArgValues, Vm};
use crate::rt::V;

pub(super) static TESTS: [Test; 15] = [
    test("change", changed),
    test("changed", changed),
    test("failed", failed),
    test("failure", failed),
    test("finished", finished),
    test("reachable", reachable),
    test("skip", skipped),
    test("skipped", skipped),
    test("started", started),
    test("succeeded", succeeded),
    test("success", succeeded),
    test("successful", succeeded),
    test("timedout", timedout),
    test("unreachable", unreachable),
    test("vault_encrypted", vault_encrypted),
];

fn only_argument(args: ArgValues, name: &'static str) -> Result<V> {
    let [value] = args.bind(name, ["result"], 1)?;
    Ok(value.unwrap_or(V::Null))
}

/// A field of a result. Returns an error if the value is not a result.
fn field(vm: &Vm, result: &V, test: &str, name: &str) -> Result<Option<V>> {
    match result {
        V::Dict(map) => map.get_str(vm, name),
        V::Object(_) => {
            let found = crate::ops::element(vm, result, &V::str(name))?;
            Ok(found)
        }
        V::Undefined(error) => Err((**error).clone()),
        _ => Err(Error::runtime(format!("The '{test}' test expects a dictionary"))),
    }
}

fn is_true(vm: &Vm, value: Option<V>) -> Result<bool> {
    value.map_or(Ok(false), |value| vm.truth(&value))
}

fn failed(vm: &Vm, args: ArgValues) -> Result<bool> {
    let result = only_argument(args, "failed")?;
    let found = field(vm, &result, "failed", "failed")?;
    is_true(vm, found)
}

fn succeeded(vm: &Vm, args: ArgValues) -> Result<bool> {
    let result = only_argument(args, "success")?;
    let found = field(vm, &result, "failed", "failed")?;
    Ok(!is_true(vm, found)?)
}

fn unreachable(vm: &Vm, args: ArgValues) -> Result<bool> {
    let result = only_argument(args, "unreachable")?;
    let found = field(vm, &result, "unreachable", "unreachable")?;
    is_true(vm, found)
}

fn reachable(vm: &Vm, args: ArgValues) -> Result<bool> {
    let result = only_argument(args, "reachable")?;
    let found = field(vm, &result, "unreachable", "unreachable")?;
    Ok(!is_true(vm, found)?)
}

fn timedout(vm: &Vm, args: ArgValues) -> Result<bool> {
    let result = only_argument(args, "timedout")?;
    let found = field(vm, &result, "timedout", "timedout")?;
    match found {
        Some(period @ (V::Dict(_) | V::Object(_))) => {
            let period = field(vm, &period, "timedout", "period")?;
            is_true(vm, period)
        }
        other => is_true(vm, other),
    }
}

fn changed(vm: &Vm, args: ArgValues) -> Result<bool> {
    let result = only_argument(args, "changed")?;
    if let Some(found) = field(vm, &result, "changed", "changed")? {
        return vm.truth(&found);
    }
    // a loop's result without `changed`: true if any of its items has changed
    let Some(items @ V::List(_)) = field(vm, &result, "changed", "results")? else { return Ok(false) };
    for item in vm.iterate(&items)? {
        if let V::Dict(_) = &item {
            let found = field(vm, &item, "changed", "changed")?;
            if is_true(vm, found)? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

fn skipped(vm: &Vm, args: ArgValues) -> Result<bool> {
    let result = only_argument(args, "skipped")?;
    let found = field(vm, &result, "skipped", "skipped")?;
    is_true(vm, found)
}

fn finished(vm: &Vm, args: ArgValues) -> Result<bool> {
    let result = only_argument(args, "finished")?;
    match field(vm, &result, "finished", "finished")? {
        // a task that did not run in the background has finished
        None => Ok(true),
        found => is_true(vm, found),
    }
}

fn started(vm: &Vm, args: ArgValues) -> Result<bool> {
    let result = only_argument(args, "started")?;
    match field(vm, &result, "started", "started")? {
        None => Ok(true),
        found => is_true(vm, found),
    }
}

fn vault_encrypted(vm: &Vm, args: ArgValues) -> Result<bool> {
    let value = only_argument(args, "vault_encrypted")?;
    match &value {
        V::Str(text) => Ok(text.is_vaulted()),
        other => {
            let _ = vm;
            Ok(matches!(other, V::Lazy(_)))
        }
    }
}
