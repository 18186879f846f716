//! Ansible's filters for lists and mappings: `combine`, `dict2items`, sets, `subelements`, ...

use super::sequence::flag;
use super::value_set::ValueSet;
use super::{Filter, filter};
use crate::ast::Binary;
use crate::error::{Error, Result};
use crate::eval::{ArgValues, Vm, check_parts, count_up_to};
use crate::methods::integer_argument;
use crate::ops;
use crate::rt::{List, Map, V};
use indexmap::IndexMap;
use quorate_value::{Key, Str};
use std::cmp::Ordering;
use std::rc::Rc;

pub(super) static FILTERS: [Filter; 14] = [
    filter("combinations", combinations),
    filter("combine", combine),
    filter("dict2items", dict2items),
    filter("difference", difference),
    filter("extract", extract),
    filter("flatten", flatten),
    filter("intersect", intersect),
    filter("items2dict", items2dict),
    filter("permutations", permutations),
    filter("product", product),
    filter("rekey_on_member", rekey_on_member),
    filter("subelements", subelements),
    filter("symmetric_difference", symmetric_difference),
    filter("union", union),
];

fn dict(entries: IndexMap<Key, V>) -> V {
    V::Dict(Rc::new(Map::own(entries)))
}

fn is_mapping(value: &V) -> bool {
    matches!(value, V::Dict(_) | V::Object(_))
}

fn text(vm: &Vm, value: Option<V>, default: &str) -> Result<Str> {
    value.map_or_else(|| Ok(Str::new(default)), |value| vm.to_text(&value))
}

/// How `combine` merges lists.
#[derive(Clone, Copy, PartialEq)]
enum Merge {
    Replace,
    Keep,
    Append,
    Prepend,
    AppendNew,
    PrependNew,
}

pub(super) fn combine(vm: &Vm, mut args: ArgValues) -> Result<V> {
    let recursive = args.take("recursive");
    let recursive = flag(vm, recursive, false)?;
    let merge = args.take("list_merge");
    let merge = text(vm, merge, "replace")?;
    let merge = match merge.as_str() {
        "replace" => Merge::Replace,
        "keep" => Merge::Keep,
        "append" => Merge::Append,
        "prepend" => Merge::Prepend,
        "append_rp" => Merge::AppendNew,
        "prepend_rp" => Merge::PrependNew,
        _ => {
            return Err(Error::runtime(
                "merge_hash: 'list_merge' argument can only be equal to 'replace', 'keep', 'append', 'prepend', 'append_rp' or 'prepend_rp'",
            ));
        }
    };
    if !args.named.is_empty() {
        return Err(Error::runtime("'recursive' and 'list_merge' are the only valid keyword arguments"));
    }
    let mut all = Vec::new();
    flatten_into(vm, &V::list(args.pos), &V::Int(1), true, &mut all)?;
    let mut all = all.into_iter();
    let Some(first) = all.next() else { return Ok(dict(IndexMap::new())) };
    let mut result = first;
    for next in all {
        result = merge_two(vm, &result, &next, recursive, merge)?;
    }
    Ok(result)
}

fn merge_two(vm: &Vm, low: &V, high: &V, recursive: bool, merge: Merge) -> Result<V> {
    vm.check_stack()?;
    if !is_mapping(low) || !is_mapping(high) {
        return Err(Error::runtime(format!(
            "failed to combine variables, expected dicts but got a '{}' and a '{}'.",
            low.type_name(),
            high.type_name()
        )));
    }
    let mut out: IndexMap<Key, V> = ops::entries_of(vm, low)?.into_iter().collect();
    for (key, value) in ops::entries_of(vm, high)? {
        let Some(old) = out.get(&key) else {
            out.insert(key, value);
            continue;
        };
        let value = if recursive && is_mapping(old) && is_mapping(&value) {
            merge_two(vm, old, &value, true, merge)?
        } else if let (V::List(_) | V::Tuple(_), V::List(_) | V::Tuple(_)) = (old, &value)
            && merge != Merge::Replace
        {
            merge_lists(vm, old, &value, merge)?
        } else {
            value
        };
        out.insert(key, value);
    }
    Ok(dict(out))
}

fn merge_lists(vm: &Vm, low: &V, high: &V, merge: Merge) -> Result<V> {
    let (low, high) = (vm.iterate(low)?, vm.iterate(high)?);
    let without = |items: &[V], gone: &[V]| -> Result<Vec<V>> {
        let mut seen = ValueSet::default();
        for item in gone {
            seen.add(vm, item)?;
        }
        let mut out = Vec::new();
        for item in items {
            if !seen.has(vm, item)? {
                out.push(item.clone());
            }
        }
        Ok(out)
    };
    Ok(V::list(match merge {
        Merge::Keep => low,
        Merge::Append => [low, high].concat(),
        Merge::Prepend => [high, low].concat(),
        Merge::AppendNew => [without(&low, &high)?, high].concat(),
        Merge::PrependNew => {
            let rest = without(&low, &high)?;
            [high, rest].concat()
        }
        Merge::Replace => high,
    }))
}

fn dict2items(vm: &Vm, args: ArgValues) -> Result<V> {
    let [value, key_name, value_name] =
        args.bind("dict_to_list_of_dict_key_value_elements", ["mydict", "key_name", "value_name"], 1)?;
    let value = value.unwrap_or(V::Null);
    if !is_mapping(&value) {
        return Err(Error::runtime(format!(
            "dict2items requires a dictionary, got <class '{}'> instead.",
            value.type_name()
        )));
    }
    let key_name = vm.key(&key_name.unwrap_or_else(|| V::str("key")))?;
    let value_name = vm.key(&value_name.unwrap_or_else(|| V::str("value")))?;
    let entries = ops::entries_of(vm, &value)?.into_iter().map(|(key, value)| {
        let pair = [(key_name.clone(), V::from_finished(&key.to_value())), (value_name.clone(), value)];
        dict(pair.into_iter().collect())
    });
    Ok(V::list(entries.collect()))
}

fn items2dict(vm: &Vm, args: ArgValues) -> Result<V> {
    let [value, key_name, value_name] =
        args.bind("list_of_dict_key_value_elements_to_dict", ["mylist", "key_name", "value_name"], 1)?;
    let value = value.unwrap_or(V::Null);
    if !matches!(value, V::List(_) | V::Tuple(_)) {
        return Err(Error::runtime(format!(
            "items2dict requires a list, got <class '{}'> instead.",
            value.type_name()
        )));
    }
    let (key_name, value_name) =
        (key_name.unwrap_or_else(|| V::str("key")), value_name.unwrap_or_else(|| V::str("value")));
    let mut out = IndexMap::new();
    let items = vm.iterate(&value)?;
    // with numbers as names, the items may be pairs
    let by_number = matches!((&key_name, &value_name), (V::Int(_), V::Int(_)));
    let fits =
        |item: &V| is_mapping(item) || (by_number && matches!(item, V::List(_) | V::Tuple(_) | V::Str(_)));
    if let Some(other) = items.iter().find(|item| !fits(item)) {
        if let V::Undefined(error) = other {
            return Err((**error).clone());
        }
        return Err(Error::runtime(format!(
            "items2dict requires a list of dictionaries, got {} instead.",
            vm.to_repr(&value)?
        )));
    }
    for item in items {
        let found = (ops::element(vm, &item, &key_name)?, ops::element(vm, &item, &value_name)?);
        let (Some(key), Some(value)) = found else {
            if !is_mapping(&item) {
                return Err(Error::runtime(format!("{} index out of range", item.type_name())));
            }
            return Err(Error::runtime(format!(
                "items2dict requires each dictionary in the list to contain the keys '{}' and '{}', got {} instead.",
                vm.to_text(&key_name)?.as_str(),
                vm.to_text(&value_name)?.as_str(),
                vm.to_repr(&value)?
            )));
        };
        out.insert(vm.key(&key)?, value);
    }
    Ok(dict(out))
}

/// Appends the items of a list, and those of the lists in it. `levels` is null for all levels.
fn flatten_into(vm: &Vm, value: &V, levels: &V, skip_nulls: bool, out: &mut Vec<V>) -> Result<()> {
    vm.check_stack()?;
    for item in vm.iterate(value)? {
        let null = match &item {
            V::Null => true,
            V::Str(text) => matches!(text.as_str(), "None" | "null"),
            _ => false,
        };
        if skip_nulls && null {
            continue;
        }

        if !matches!(item, V::List(_) | V::Tuple(_)) {
            out.push(item);
        } else if matches!(levels, V::Null) {
            flatten_into(vm, &item, levels, skip_nulls, out)?;
        } else if ops::order(vm, levels, &V::Int(1), ">=")?.is_some_and(Ordering::is_ge) {
            flatten_into(vm, &item, &ops::binary(vm, Binary::Sub, levels, &V::Int(1))?, skip_nulls, out)?;
        } else {
            out.push(item);
        }
        check_parts(out.len())?;
    }
    Ok(())
}

fn flatten(vm: &Vm, args: ArgValues) -> Result<V> {
    let [value, levels, skip_nulls] = args.bind("flatten", ["mylist", "levels", "skip_nulls"], 1)?;
    let skip_nulls = flag(vm, skip_nulls, true)?;
    let mut out = Vec::new();
    flatten_into(vm, &value.unwrap_or(V::Null), &levels.unwrap_or(V::Null), skip_nulls, &mut out)?;
    Ok(V::list(out))
}

fn two_lists(vm: &Vm, args: ArgValues, function: &'static str) -> Result<(Vec<V>, Vec<V>)> {
    let [a, b] = args.bind(function, ["a", "b"], 2)?;
    Ok((vm.iterate(&a.unwrap_or(V::Null))?, vm.iterate(&b.unwrap_or(V::Null))?))
}

/// The same for a filter that only selects from the first list. If that is empty, the second argument is not read.
fn list_and_others(vm: &Vm, args: ArgValues, function: &'static str) -> Result<(Vec<V>, Vec<V>)> {
    let [a, b] = args.bind(function, ["a", "b"], 2)?;
    let items = vm.iterate(&a.unwrap_or(V::Null))?;
    let others = if items.is_empty() { Vec::new() } else { vm.iterate(&b.unwrap_or(V::Null))? };
    Ok((items, others))
}

fn union(vm: &Vm, args: ArgValues) -> Result<V> {
    let (a, b) = two_lists(vm, args, "union")?;
    distinct(vm, a.into_iter().chain(b), |_| Ok(true))
}

fn distinct(vm: &Vm, items: impl Iterator<Item = V>, keep: impl Fn(&V) -> Result<bool>) -> Result<V> {
    let mut seen = ValueSet::default();
    let mut out = Vec::new();
    for item in items {
        if keep(&item)? && seen.add(vm, &item)? {
            out.push(item);
        }
    }
    Ok(V::list(out))
}

fn seen(vm: &Vm, items: &[V]) -> Result<ValueSet> {
    let mut seen = ValueSet::default();
    for item in items {
        seen.add(vm, item)?;
    }
    Ok(seen)
}

fn intersect(vm: &Vm, args: ArgValues) -> Result<V> {
    let (a, b) = list_and_others(vm, args, "intersect")?;
    let b = seen(vm, &b)?;
    distinct(vm, a.into_iter(), |item| b.has(vm, item))
}

fn difference(vm: &Vm, args: ArgValues) -> Result<V> {
    let (a, b) = list_and_others(vm, args, "difference")?;
    let b = seen(vm, &b)?;
    distinct(vm, a.into_iter(), |item| Ok(!b.has(vm, item)?))
}

fn symmetric_difference(vm: &Vm, args: ArgValues) -> Result<V> {
    let (a, b) = two_lists(vm, args, "symmetric_difference")?;
    let (in_a, in_b) = (seen(vm, &a)?, seen(vm, &b)?);
    distinct(vm, a.into_iter().chain(b), |item| Ok(in_a.has(vm, item)? != in_b.has(vm, item)?))
}

/// Maximum number of rows in a product.
const MAX_ROWS: usize = 1_000_000;

fn rows_fit(rows: usize) -> Result<()> {
    if rows > MAX_ROWS {
        return Err(Error::runtime(format!("the result would have more than {MAX_ROWS} items")));
    }
    Ok(())
}

/// All rows with one element from each column.
pub(crate) fn cartesian(columns: &[Vec<V>]) -> Result<Vec<Vec<V>>> {
    let mut rows = vec![Vec::new()];
    for column in columns {
        rows_fit(rows.len().saturating_mul(column.len()))?;
        rows = rows
            .iter()
            .flat_map(|row| {
                column.iter().map(|item| {
                    let mut row = row.clone();
                    row.push(item.clone());
                    row
                })
            })
            .collect();
    }
    Ok(rows)
}

fn product(vm: &Vm, mut args: ArgValues) -> Result<V> {
    let repeat = args.take("repeat");
    let repeat = count_up_to(repeat.as_ref().map_or(Ok(1), integer_argument)?, 1000)?;
    if let Some((name, _)) = args.named.first() {
        return Err(Error::runtime(format!("product() got an unexpected keyword argument '{name}'")));
    }
    let mut columns = Vec::new();
    for column in &args.pos {
        columns.push(vm.iterate(column)?);
    }
    let columns: Vec<Vec<V>> = std::iter::repeat_n(columns, repeat).flatten().collect();
    Ok(V::list(cartesian(&columns)?.into_iter().map(V::tuple).collect()))
}

fn choose(items: &[V], size: usize, ordered: bool) -> Result<Vec<V>> {
    let mut rows = 1;
    for taken in 0..if ordered { size } else { size.min(items.len() - size) } {
        rows = rows * (items.len() - taken) / if ordered { 1 } else { taken + 1 };
        rows_fit(rows)?;
    }

    let mut out = Vec::with_capacity(rows);
    let mut picked = Vec::new();
    pick(items, size, ordered, &mut picked, &mut out);
    Ok(out)
}

fn pick(items: &[V], size: usize, ordered: bool, picked: &mut Vec<usize>, out: &mut Vec<V>) {
    if picked.len() == size {
        out.push(V::tuple(picked.iter().map(|at| items[*at].clone()).collect()));
        return;
    }
    let start = if ordered { 0 } else { picked.last().map_or(0, |last| last + 1) };
    // a combination needs enough items after this one
    let end = if ordered { items.len() } else { items.len() + picked.len() + 1 - size };
    for at in start..end {
        if ordered && picked.contains(&at) {
            continue;
        }
        picked.push(at);
        pick(items, size, ordered, picked, out);
        picked.pop();
    }
}

fn combinations(vm: &Vm, args: ArgValues) -> Result<V> {
    let [value, size] = args.bind("combinations", ["iterable", "r"], 2)?;
    let items = vm.iterate(&value.unwrap_or(V::Null))?;
    let size = integer_argument(&size.unwrap_or(V::Null))?;
    let size = usize::try_from(size).map_err(|_| Error::runtime("r must be non-negative"))?;
    if size > items.len() {
        return Ok(V::list(Vec::new()));
    }
    Ok(V::list(choose(&items, size, false)?))
}

fn permutations(vm: &Vm, args: ArgValues) -> Result<V> {
    let [value, size] = args.bind("permutations", ["iterable", "r"], 1)?;
    let items = vm.iterate(&value.unwrap_or(V::Null))?;
    let size = match size {
        None | Some(V::Null) => items.len() as i64,
        Some(size) => integer_argument(&size)?,
    };
    let size = usize::try_from(size).map_err(|_| Error::runtime("r must be non-negative"))?;
    if size > items.len() {
        return Ok(V::list(Vec::new()));
    }
    Ok(V::list(choose(&items, size, true)?))
}

fn extract(vm: &Vm, args: ArgValues) -> Result<V> {
    let [item, container, more] = args.bind("extract", ["item", "container", "morekeys"], 2)?;
    let mut path = vec![item.unwrap_or(V::Null)];
    match more {
        None | Some(V::Null) => {}
        Some(V::List(keys)) => path.extend(keys.items(vm)?),
        Some(key) => path.push(key),
    }
    let mut value = container.unwrap_or(V::Null);
    for key in &path {
        value = vm.item(&value, key, || crate::error::TemplatePosition {
            template: None,
            origin: quorate_value::Span::default(),
            text: std::sync::Arc::from(""),
            start: 0,
            end: 0,
        })?;
    }
    Ok(value)
}

fn rekey_on_member(vm: &Vm, args: ArgValues) -> Result<V> {
    let [data, key, duplicates] = args.bind("rekey_on_member", ["data", "key", "duplicates"], 2)?;
    let key = vm.to_text(&key.unwrap_or(V::Null))?;
    let duplicates = text(vm, duplicates, "error")?;
    if !matches!(duplicates.as_str(), "error" | "overwrite") {
        return Err(Error::runtime(format!(
            "duplicates parameter to rekey_on_member has unknown value {}",
            quorate_value::str_repr(&duplicates)
        )));
    }
    let data = data.unwrap_or(V::Null);
    let items = match &data {
        V::Dict(map) => map.entries(vm)?.into_iter().map(|(_, value)| value).collect(),
        V::List(_) | V::Tuple(_) => vm.iterate(&data)?,
        _ => return Err(Error::runtime("Type is not a valid list, set, or dict")),
    };
    let mut out = IndexMap::new();
    for item in items {
        let V::Dict(map) = &item else {
            return Err(Error::runtime("List item is not a valid dict"));
        };
        let Some(new_key) = map.get_str(vm, &key)? else {
            return Err(Error::runtime(format!("Key {} was not found.", quorate_value::str_repr(&key))));
        };
        let new_key = vm.key(&new_key)?;
        if out.contains_key(&new_key) && duplicates.as_str() == "error" {
            return Err(Error::runtime(format!(
                "Key {} is not unique, cannot convert to dict.",
                vm.to_repr(&V::from_finished(&new_key.to_value()))?
            )));
        }
        out.insert(new_key, item);
    }
    Ok(dict(out))
}

fn subelements(vm: &Vm, args: ArgValues) -> Result<V> {
    let [value, path, skip] = args.bind("subelements", ["obj", "subelements", "skip_missing"], 2)?;
    let skip = flag(vm, skip, false)?;
    let value = value.unwrap_or(V::Null);
    let items = match &value {
        V::Dict(map) => map.entries(vm)?.into_iter().map(|(_, value)| value).collect(),
        V::List(_) | V::Tuple(_) => vm.iterate(&value)?,
        _ => return Err(Error::runtime("obj must be a list of dicts or a nested dict")),
    };
    let path = match path.unwrap_or(V::Null) {
        V::Str(text) => text.split('.').map(V::str).collect(),
        list @ (V::List(_) | V::Tuple(_)) => vm.iterate(&list)?,
        _ => return Err(Error::runtime("subelements must be a list or a string")),
    };
    let mut lists = Vec::new();
    for item in items {
        let mut values = item.clone();
        for part in &path {
            let found = if let V::Dict(map) = &values {
                map.get(vm, &vm.key(part)?)?
            } else {
                let shown = vm.to_str(&values)?;
                return Err(Error::runtime(format!(
                    "the key {} should point to a dictionary, got '{shown}'",
                    vm.to_str(part)?
                )));
            };
            values = match found {
                Some(found) => found,
                None if skip => V::list(Vec::new()),
                None => {
                    return Err(Error::runtime(format!(
                        "could not find {} key in iterated item {}",
                        vm.to_repr(part)?,
                        vm.to_repr(&values)?
                    )));
                }
            };
            if let (V::List(list), true) = (&values, skip)
                && list.len() == 0
            {
                break;
            }
        }
        let V::List(list) = &values else {
            return Err(Error::runtime(format!(
                "the key {} should point to a list, got {}",
                path.last().map_or(Ok(String::new()), |last| vm.to_repr(last))?,
                vm.to_repr(&values)?
            )));
        };
        lists.push((item, Rc::clone(list)));
    }
    pair_with_elements(vm, &lists, V::pair).map(V::list)
}

/// Pairs each value with the elements of its list. These are counted first, since a pair takes far more memory.
pub(crate) fn pair_with_elements(vm: &Vm, lists: &[(V, Rc<List>)], pair: fn(V, V) -> V) -> Result<Vec<V>> {
    check_parts(lists.iter().map(|(_, list)| list.len()).sum())?;
    let mut out = Vec::new();
    for (value, list) in lists {
        for element in list.items(vm)? {
            vm.ctx.world.check_memory()?;
            out.push(pair(value.clone(), element));
        }
    }
    Ok(out)
}
