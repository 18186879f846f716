//! Applies the results of tasks: registered variables, facts, hosts, includes, statistics.
//!
//! **Invariant:** a host that is still at an earlier task sees the variables as they were before the change.

use super::batch::Batch;
use super::includes::IncludeRequest;
use super::runner::Runner;
use super::task::{PROJECTIONS, PlayEffect, TaskResult, registered, reported, with_newer_keys};
use quorate_inventory::{HashBehaviour, combine_into};
use quorate_playbook::diag::Diag;
use quorate_playbook::program::Step;
use quorate_playbook::settings::release::Change;
use quorate_report::{Event, ReportedResult, Status};
use quorate_value::{BigInt, Dict, Value};
use quorate_vars::{InventoryAddition, TaskScope};
use std::collections::HashSet;
use std::sync::Arc;

/// What the registered result of a loop, or of a task with `changed_when`, is since ansible-core 2.21.
fn newer_result(value: &Value, done: &TaskResult) -> Value {
    let mut result = value.as_dict().cloned().unwrap_or_default();
    if done.looped {
        with_newer_keys(&mut result, done.status);
    } else if done.status != Status::Skipped && !result.contains_key("changed_when_result") {
        result.insert("changed_when_result", result.get("changed").cloned().unwrap_or_default());
    }
    Value::dict(result)
}

impl Runner {
    /// Applies the result of a task: registered variables, facts, hosts, includes, statistics.
    pub(super) fn apply(
        &mut self,
        batch: &mut Batch,
        index: usize,
        step: &Arc<Step>,
        name: &Arc<str>,
        done: &TaskResult,
    ) -> Result<(), Diag> {
        let once = batch.schedule.applies_to_all(step);
        let shared = self.run.shared.clone();
        let all_hosts: Vec<Arc<str>> = if once { batch.names.to_vec() } else { vec![name.clone()] };
        self.keep_versions(batch, index, done, &all_hosts);
        // a `run_once` task sets the variables of its own host for all hosts
        let shares = !done.effects.iter().any(|effect| matches!(effect, PlayEffect::FactsStayHere));
        let affected =
            |host| if shares && host == name { all_hosts.as_slice() } else { std::slice::from_ref(host) };
        for effect in &done.effects {
            match effect {
                // a task that has failed, even in one item or with `ignore_errors`, changes no variable, host or group
                _ if done.status == Status::Failed && !matches!(effect, PlayEffect::Expand(_)) => {}
                PlayEffect::Set { host, vars, cacheable } => {
                    quorate_playbook::secrets::of_host(|| quorate_playbook::secrets::register_named(vars));
                    for host in affected(host) {
                        for (key, value) in vars {
                            shared.set(host, &key.json_text(), value.clone());
                            if *cacheable {
                                shared.set_cacheable(host, &key.json_text(), value.clone());
                            }
                        }
                    }
                }
                PlayEffect::Facts { host, facts } => {
                    for host in affected(host) {
                        shared.add_facts(host, facts);
                        if step.module() == "gather_facts" {
                            shared.set_facts_gathered(host);
                        }
                    }
                }
                PlayEffect::Include { host, vars } => {
                    for host in affected(host) {
                        shared.include(host, vars);
                    }
                }
                PlayEffect::AddHost { name, groups, vars } => {
                    let shown = quorate_report::display::one_line(name);
                    let text = format!("creating host via 'add_host': hostname={shown}");
                    self.emit(batch, step.id, Event::Verbose(2, text));
                    let addition = InventoryAddition::Host {
                        name: name.clone(),
                        groups: groups.clone(),
                        vars: vars.clone(),
                    };
                    shared
                        .add(addition)
                        .map_err(|e| Diag::error("E0210", e.to_string()).at(step.task.span))?;
                }
                PlayEffect::GroupBy { host, group, parents } => {
                    let addition = InventoryAddition::Group {
                        host: host.to_string(),
                        group: group.clone(),
                        parents: parents.clone(),
                    };
                    shared
                        .add(addition)
                        .map_err(|e| Diag::error("E0210", e.to_string()).at(step.task.span))?;
                }
                PlayEffect::Expand(expand) => {
                    // with `run_once`, the included tasks run only on this host
                    batch.includes.push(IncludeRequest {
                        host: index,
                        step: step.clone(),
                        expand: (**expand).clone(),
                    });
                }
                PlayEffect::Stats { data, per_host, aggregate } => {
                    self.stats(name, data, *per_host, *aggregate);
                }
                PlayEffect::ResetConnection => self.run.pool.request_reset(name),
                PlayEffect::FactsStayHere => {}
            }
        }
        if let Some(variable) = &done.register
            && (done.status != Status::Unreachable || done.ignored)
        {
            let mut value = registered(&done.result);
            quorate_playbook::secrets::of_host(|| quorate_playbook::secrets::register_named(&value));
            // a loop has a false `failed` only if its own result has, as since ansible-core 2.21
            if done.looped && done.result.get("failed") != Some(&Value::Bool(false)) {
                value.remove("failed");
                if done.status == Status::Failed || done.result.get("failed").is_some_and(Value::is_truthy) {
                    value.insert("failed", true);
                }
            }
            let has = |change| shared.settings.release.is_some_and(|release| release.has(change));
            let skips_itself = || {
                matches!(step.module(), "script" | "unarchive") && !done.looped && value.contains_key("msg")
            };
            if done.status == Status::Skipped
                && (has(Change::ResultKeys) || has(Change::SkippedActions) && skips_itself())
            {
                value.insert("failed", false);
            }
            // the results of these modules contain text from the playbook, which may have templates
            let written = matches!(step.module(), "set_fact" | "include_vars");
            let value = if written { Value::dict(value) } else { untrusted(&value, done.looped) };
            if (done.looped || step.task.changed_when.is_some())
                && let scope = TaskScope::new(&shared, &batch.vars, name, Some(step))
                && scope.may_expect(Change::ResultKeys)
            {
                scope.add_variant(Change::ResultKeys, variable, &value, newer_result(&value, done));
            }
            for host in &all_hosts {
                shared.set(host, variable, value.clone());
            }
        }
        if step.task.projections().is_some()
            && let Some(Value::Dict(values)) = done.result.get(PROJECTIONS)
        {
            quorate_playbook::secrets::of_host(|| quorate_playbook::secrets::register_named(values));
            for host in &all_hosts {
                values.iter().for_each(|(name, value)| shared.set(host, &name.json_text(), value.clone()));
            }
        }
        Ok(())
    }

    /// Called before a task changes variables: keeps the old values for hosts that are still at earlier tasks.
    fn keep_versions(&self, batch: &mut Batch, index: usize, done: &TaskResult, hosts_of_task: &[Arc<str>]) {
        let at = batch.schedule.position_of(index);
        if batch.free || !batch.schedule.others_up_to(at) {
            return;
        }
        let others = done.effects.iter().filter_map(|effect| match effect {
            PlayEffect::Set { host, .. }
            | PlayEffect::Facts { host, .. }
            | PlayEffect::Include { host, .. } => Some(host),
            _ => None,
        });
        let changes = done.register.is_some()
            || done.result.contains_key(PROJECTIONS)
            || others.clone().next().is_some();
        let hosts: HashSet<&Arc<str>> = hosts_of_task.iter().filter(|_| changes).chain(others).collect();
        for host in hosts {
            self.run.shared.save_version(host, at);
            batch.versions.entry(at).or_default().insert(host.clone());
        }
    }

    /// `set_stats`.
    fn stats(&mut self, host: &Arc<str>, data: &Dict, per_host: bool, aggregate: bool) {
        let key = if per_host { host.to_string() } else { "_run".to_owned() };
        let mut own = self.recap.custom.get(&key).and_then(Value::as_dict).cloned().unwrap_or_default();
        for (name, value) in data {
            let merged = match own.get_key(name) {
                Some(old) if aggregate => aggregated(old, value),
                _ => value.clone(),
            };
            own.insert(name.clone(), merged);
        }
        if !per_host {
            self.recap.artifacts = own.clone();
        }
        self.recap.custom.insert(key, own);
    }

    /// Reports the result of a task on a host.
    pub(super) fn emit_result(
        &mut self,
        batch: &mut Batch,
        step: &Arc<Step>,
        name: &Arc<str>,
        done: &TaskResult,
    ) {
        let no_log = done.result.get("_ansible_no_log").is_some_and(Value::is_truthy);
        let outcome = ReportedResult {
            host: name.clone(),
            delegate: done.delegate.clone(),
            status: done.status,
            result: Arc::new(reported(&done.result, no_log)),
            ignored: done.ignored,
            error: done.error.clone().filter(|_| !done.looped),
        };
        let expands = done.effects.iter().any(|effect| matches!(effect, PlayEffect::Expand(_)));
        if !expands {
            let event = Event::Result { step: step.clone(), looped: done.looped, outcome };
            self.emit(batch, step.id, event);
        }
    }
}

/// Combines two values of one statistic: numbers are added, lists and strings are joined, mappings are merged. As in
/// ansible-core, the new value is ignored if its type differs from that of the old one.
fn aggregated(old: &Value, new: &Value) -> Value {
    match (old, new) {
        (Value::Dict(old), Value::Dict(new)) => {
            let mut sum = (**old).clone();
            combine_into(&mut sum, new, HashBehaviour::Merge);
            Value::dict(sum)
        }
        (Value::List(old), Value::List(new)) => {
            Value::list(old.iter().chain(new.iter()).cloned().collect::<Vec<_>>())
        }
        (Value::Float(old), Value::Float(new)) => Value::Float(old + new),
        (Value::Str(old), Value::Str(new)) => Value::from(format!("{}{}", old.as_str(), new.as_str())),
        (Value::Bool(_), Value::Bool(_)) | (Value::Int(_) | Value::Big(_), Value::Int(_) | Value::Big(_)) => {
            Value::integer(integer(old) + integer(new))
        }
        _ => old.clone(),
    }
}

/// An integer of any size. Booleans are 0 or 1, as in Python.
fn integer(value: &Value) -> BigInt {
    match value {
        Value::Bool(set) => BigInt::from(i64::from(*set)),
        Value::Int(number) => BigInt::from(*number),
        Value::Big(number) => (**number).clone(),
        _ => BigInt::default(),
    }
}

/// Converts a result to a variable. Its text is never rendered as a template, except for the items of a loop, which
/// come from the playbook.
fn untrusted(result: &Dict, looped: bool) -> Value {
    let of_item = |item: &Value| {
        let name = item.get("ansible_loop_var").and_then(Value::as_str);
        let (Some(entries), Some(name)) = (item.as_dict(), name) else { return item.untrusted() };
        let entries = entries.iter().map(|(key, value)| {
            let own = key.as_str() == Some(name);
            (key.clone(), if own { value.clone() } else { value.untrusted() })
        });
        Value::dict(entries.collect())
    };
    let entries = result.iter().map(|(key, value)| match value {
        Value::List(items) if looped && key.as_str() == Some("results") => {
            (key.clone(), items.iter().map(of_item).collect::<Value>())
        }
        _ => (key.clone(), value.untrusted()),
    });
    Value::dict(entries.collect())
}
