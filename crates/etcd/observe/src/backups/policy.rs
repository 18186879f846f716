//! Reads from the inventory what the timers on the members have to do.
//!
//! **Invariant:** a variable that cannot be rendered is an error, and never turns a part of the backups off.

use crate::context::cluster::{EtcdContext, flag, value};
use crate::inventory;
use quorate_cluster::SpecMember;
use quorate_host::Runtime;
use quorate_store::encryption;
use quorate_store::location::{HAS_LOGIN, masked_login};
use quorate_store::retention::Retention;
use quorate_store::room::Budget;
use quorate_store::timer::Policy;
use quorate_value::{Value, str_of};
use quorate_vars::{TaskScope, specified};

/// The defaults of `etcd_backup_keep` with `etcd_backup_retention`, and of `etcd_backup_timeout`.
const KEPT: Retention = Retention { newest: 14, hourly: 24, daily: 14, weekly: 8 };
const TIMEOUT: usize = 7200;
/// The period of a timer that the inventory does not ask for, and among how many turns its `etcd_seq` chooses.
const DEFAULT_PERIOD: &str = "1h";
const DEFAULT_TURNS: u64 = 3;

/// A variable, unless it is unset or empty.
fn setting(scope: &TaskScope, name: &str) -> Result<Option<Value>, String> {
    let value = specified::read(scope, name).map_err(|error| format!("{name}: {error}"))?;
    Ok(value.filter(|value| !matches!(value, Value::Null | Value::Omit) && value.as_str() != Some("")))
}

pub(super) fn text(scope: &TaskScope, name: &str) -> Result<Option<String>, String> {
    Ok(setting(scope, name)?.as_ref().map(str_of))
}

fn count(value: &Value, name: &str) -> Result<usize, String> {
    str_of(value).parse().map_err(|_| format!("{name} must be a whole number, not `{}`", str_of(value)))
}

fn folder(scope: &TaskScope, name: &str) -> Result<Option<String>, String> {
    match text(scope, name)? {
        Some(path) if !path.starts_with('/') => Err(format!("{name} must be an absolute path, not `{path}`")),
        path => Ok(path),
    }
}

/// The variables `PREFIX_keep` and `PREFIX_retention`.
fn retention(scope: &TaskScope, prefix: &str, default: Retention) -> Result<Retention, String> {
    let (keep, name) = (format!("{prefix}_keep"), format!("{prefix}_retention"));
    let newest = setting(scope, &keep)?.map_or(Ok(default.newest), |value| count(&value, &keep))?;
    let Some(tiers) = setting(scope, &name)? else { return Ok(Retention { newest, ..default }) };
    let given = ["hourly", "daily", "weekly"].map(|tier| tiers.get(tier));
    if tiers.as_dict().is_none_or(|all| all.len() > given.iter().flatten().count()) {
        return Err(format!(
            "{name} must be a mapping with `hourly`, `daily` or `weekly`, not {}",
            str_of(&tiers)
        ));
    }
    let [hourly, daily, weekly] = given.map(|value| value.map_or(Ok(0), |value| count(value, &name)));
    Ok(Retention { newest, hourly: hourly?, daily: daily?, weekly: weekly? })
}

fn budget(scope: &TaskScope) -> Result<Budget, String> {
    let number = |name: &str, default: u64| {
        setting(scope, name)?.map_or(Ok(default), |value| count(&value, name).map(|number| number as u64))
    };
    let usual = Budget::default();
    match number("etcd_backup_host_percent", usual.percent)? {
        percent @ 1..=100 => Ok(Budget { percent, min_free: number("etcd_min_free", usual.min_free)? }),
        other => Err(format!("etcd_backup_host_percent must be from 1 to 100, not {other}")),
    }
}

/// Whether the inventory has a passphrase or public keys.
pub(super) fn demands_encryption(scope: &TaskScope) -> bool {
    text(scope, "etcd_backup_passphrase") != Ok(None) || !recipients(scope).is_ok_and(|keys| keys.is_empty())
}

/// The public keys in `etcd_backup_recipients`.
pub(super) fn recipients(scope: &TaskScope) -> Result<Vec<String>, String> {
    let listed = |value: Value| {
        value.as_list().map_or_else(|| vec![str_of(&value)], |keys| keys.iter().map(str_of).collect())
    };
    Ok(setting(scope, "etcd_backup_recipients")?.map_or_default(listed))
}

/// The hosts that should have a timer, each with its policy. A learner sends no snapshot.
pub(super) fn of_cluster(
    context: &EtcdContext,
    cluster: &str,
    members: &[SpecMember],
) -> Result<Vec<(String, Policy)>, String> {
    let mut all = Vec::new();
    for member in members.iter().filter(|member| context.has_host(&member.host)) {
        let scope = context.scope(&member.host);
        let policy = match setting(&scope, "etcd_backup_on_members")? {
            _ if flag(&scope, "etcd_learner") => continue,
            Some(period) if period.to_bool_loose() == Some(false) => continue,
            Some(period) => of_member(&scope, cluster, member, Some(&str_of(&period)))?,
            None if is_set_up_by_quorate(&scope) => of_member(&scope, cluster, member, None)?,
            None => continue,
        };
        all.push((member.host.clone(), policy));
    }
    let together: Vec<&mut Policy> =
        all.iter_mut().map(|(_, policy)| policy).filter(|policy| !policy.is_default).collect();
    let members = together.len();
    for (place, policy) in together.into_iter().enumerate() {
        (policy.place, policy.members) = (place as u64, members as u64);
    }
    Ok(all)
}

/// Only such a member gets a timer unasked: a plain process has no systemd, and other tools may have backups of their own.
fn is_set_up_by_quorate(scope: &TaskScope) -> bool {
    let runtime = inventory::runtime(scope);
    let is_of_others = flag(scope, "etcd_keep") || value(scope, "quorate_pigsty").is_some();
    runtime.has_host() && runtime != Runtime::Process && !is_of_others
}

/// Without a `period`, the default timer.
fn of_member(
    scope: &TaskScope,
    cluster: &str,
    member: &SpecMember,
    period: Option<&str>,
) -> Result<Policy, String> {
    if !inventory::runtime(scope).has_host() {
        return Err("etcd_backup_on_members needs hosts with systemd: for a StatefulSet, use `quorate backup --every`".into());
    }
    let (is_default, period) = (period.is_none(), period.unwrap_or(DEFAULT_PERIOD));
    let number = text(scope, "etcd_seq")?.and_then(|number| number.parse::<u64>().ok()).unwrap_or(0);
    let duration = period
        .parse::<jiff::Span>()
        .and_then(|span| span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()));
    let kept = retention(scope, "etcd_backup", KEPT)?;
    let timeout = setting(scope, "etcd_backup_timeout")?
        .map_or(Ok(TIMEOUT), |value| count(&value, "etcd_backup_timeout"))?;
    let policy = Policy {
        period: duration.map_or(0, |duration| duration.as_secs().max(0) as u64),
        members: DEFAULT_TURNS,
        place: number % DEFAULT_TURNS,
        timeout: timeout as u64,
        recipients: recipients(scope)?,
        folder: folder(scope, "etcd_backup_host_dir")?
            .unwrap_or_else(|| format!("/var/backups/quorate/{cluster}")),
        retention: kept,
        budget: budget(scope)?,
        copy: match text(scope, "etcd_backup_copy")? {
            _ if is_default => None,
            Some(place) if masked_login(&place).is_some() => return Err(HAS_LOGIN.into()),
            Some(place) if place.contains(':') => Some(place),
            _ => folder(scope, "etcd_backup_copy")?,
        },
        copy_retention: retention(scope, "etcd_backup_copy", kept)?,
        metrics: folder(scope, "etcd_backup_host_textfile_dir")?,
        endpoint: member.client.to_string(),
        data: inventory::data(scope),
        is_default,
    };
    let folder = std::path::Path::new(&policy.folder);
    if policy.calendar().is_none() {
        return Err(format!(
            "etcd_backup_on_members must be a period of at least 10s that divides a minute, an hour or a day, such as 15m, \
             1h, 6h or 1d, not `{period}`"
        ));
    } else if folder.starts_with(&policy.data)
        || policy.copy.as_ref().is_some_and(|copy| folder == std::path::Path::new(copy))
    {
        return Err(
            "etcd_backup_host_dir must be outside of etcd_data, and another folder than etcd_backup_copy"
                .into(),
        );
    }
    if policy.copy.is_some() || !policy.recipients.is_empty() {
        encryption::encrypt(&policy.recipients, std::io::sink()).map_err(|error| error.to_string())?;
    }
    Ok(policy)
}
