//! Rewrites the commands in a message for users of AWX, who can only choose a playbook, a limit and variables.
//!
//! The command line's own parser reads each command, so both mean the same. One that no playbook stands for stays as it is.

use super::table::Argument;
use super::{OPERATIONS, POSITIONAL, variable};
use crate::cli::common::CommonArgs;
use crate::cli::play;
use clap::FromArgMatches as _;

/// `cluster` is the name that confirms an operation.
pub(crate) fn for_a_job(text: &str, cluster: &str) -> String {
    let (mut done, mut rest) = (String::new(), text);
    while let Some(at) = rest.find("quorate ") {
        let (before, from) = rest.split_at(at);
        let ends = ["\n", "`", ". ", ", ", "; ", " (", ")"].into_iter().filter_map(|end| from.find(end));
        let command = from[..ends.min().unwrap_or(from.len())].trim_end_matches('.');

        done += before;
        done += job(command, cluster).as_deref().unwrap_or(command);
        rest = &from[command.len()..];
    }
    done + rest
}

fn job(command: &str, cluster: &str) -> Option<String> {
    let words = quorate_system::shlex::split(command).ok()?;
    let name = words.get(1)?;
    if name == "status" || name == "doctor" {
        let limit = words.iter().skip_while(|word| *word != "-l").nth(1);
        return (words.len() == 2 || words[2].starts_with('-'))
            .then(|| described("etcd-check.yml", limit.cloned().as_slice(), &[]));
    }

    let operation = OPERATIONS.iter().find(|operation| operation.name == name)?;
    let matches = operation.command(play::command()).try_get_matches_from(&words[1..]).ok()?;
    let CommonArgs { mut limit, extra_vars, .. } = CommonArgs::from_arg_matches(&matches).ok()?;
    let given: Vec<&str> =
        matches.get_many::<String>(POSITIONAL).into_iter().flatten().map(String::as_str).collect();

    let mut variables: Vec<String> = operation.sets.iter().copied().map(str::to_owned).collect();
    match (&operation.argument, &given[..]) {
        (_, []) => {}
        (Argument::Hosts { .. }, _) => limit.insert(0, given.join(",")),
        (Argument::Value { variable, .. }, [value]) => variables.push(format!("{variable}={value}")),
        (Argument::FromTo, [from, to]) => {
            variables.extend([variable("etcd_from", from), variable("etcd_to", to)]);
        }
        _ => return None,
    }
    for flag in operation.flags {
        variables.extend(flag.variables(&matches, || Ok(cluster.to_owned())).ok()?);
    }
    variables.extend(extra_vars);

    // A job has each variable once, with its last value.
    let by_name: indexmap::IndexMap<_, _> =
        variables.iter().map(|set| (set.split('=').next(), set.as_str())).collect();
    Some(described(
        operation.playbook_for(&matches, &given),
        &limit,
        &by_name.into_values().collect::<Vec<_>>(),
    ))
}

fn described(playbook: &str, limit: &[String], variables: &[&str]) -> String {
    let name = playbook.trim_end_matches(".yml").replace('-', "_");
    let options = match (limit.join(",").as_str(), variables.join(" ").as_str()) {
        ("", "") => String::new(),
        (hosts, "") => format!(" with the limit {hosts}"),
        ("", variables) => format!(" with the variables {variables}"),
        (hosts, variables) => format!(" with the limit {hosts} and the variables {variables}"),
    };
    format!("the playbook quorate.etcd.{name}{options}")
}

#[cfg(test)]
mod tests {
    #[test]
    fn commands_become_playbooks_with_limits_and_variables() {
        for (text, job) in [
            ("Next: quorate sync -i /gone/hosts", "Next: @sync"),
            (
                "quorate replace a --discard-data. Or: quorate remove a",
                "@replace with the limit a and the variables etcd_replace_intact=true. Or: @rm with the limit a",
            ),
            (
                "quorate restore s3://far/last.db --yes",
                "@restore with the variables etcd_snapshot=s3://far/last.db etcd_restore=shop",
            ),
            ("quorate renew --ca", "@cert with the variables etcd_cert=ca"),
            ("`quorate doctor` finds it", "`@check` finds it"),
            ("quorate status -l a", "@check with the limit a"),
            ("quorate undo /a --from x; quorate ", "quorate undo /a --from x; quorate "),
        ] {
            assert_eq!(super::for_a_job(text, "shop"), job.replace('@', "the playbook quorate.etcd.etcd_"));
        }
    }
}
