//! `etcd_plan` with `request: set`: finds where the members of an imported cluster have a setting, and plans its change.
//!
//! In: `etcd_settings`. Out: the lines that would change, the edits of each host, and the order of the restarts.
//!
//! **Invariants.** Nothing is changed. A member whose file is right still restarts if its process has another value.

use super::clients::script;
use super::discovery::{self, Found, host::Host};
use super::facts::{self, Patience};
use super::{inventory, operation};
use crate::etcd::actions::session::EtcdSession;
use crate::etcd::guard::cluster::{GuardContext, inventories, text};
use crate::run::FailureCause;
use crate::run::task::TaskFailure;
use futures::future::join_all;
use quorate_doctor::setup::{Edit, Setup};
use quorate_doctor::survey::Runtime;
use quorate_etcd::SpecMember;
use quorate_planner::Facts;
use quorate_planner::Upkeep;
use quorate_planner::setting::Setting;
use quorate_value::{Dict, Value, dict};

/// What one host needs.
#[derive(Default)]
struct Change {
    edits: Vec<Edit>,
    /// What the user sees of it; empty if the member runs with the settings.
    lines: Vec<String>,
}

pub(super) async fn plan(session: &mut EtcdSession<'_>) -> Result<Dict, TaskFailure> {
    let (context, on) = (GuardContext::of(session.call), session.args.strings("on"));
    let inventory = inventory::of(&context, &session.cluster);
    let (name, what) = (&inventory.cluster, format!("change the settings of cluster {}", inventory.cluster));
    let refused =
        |why: String| TaskFailure::action(format!("cannot {what}: {why}")).because(FailureCause::Refused);
    let settings = Setting::parse_all(&text(session.call.scope, "etcd_settings").unwrap_or_default())
        .map_err(refused)?;
    let variables: Vec<String> = settings.iter().map(as_variable).collect();
    if let Some(own) = inventory.hosts.iter().find(|host| on.contains(&host.name) && !host.keeps_files) {
        let (host, lines, options) = (&own.name, variables.join(", "), inventories(&context));
        return Err(refused(format!(
            "the files of {host} are written from the inventory. Put {lines} there. Next: quorate sync{options}"
        )));
    }
    let (facts, _) =
        facts::collect(&context, &session.cluster, &mut session.reach, Patience::OPERATION).await;
    let members: Vec<&SpecMember> =
        session.cluster.spec.members.iter().filter(|it| on.contains(&it.host)).collect();
    let changes = join_all(members.iter().map(|member| change(&context, member, &settings, &facts))).await;
    let (mut report, mut edits, mut due) = (Vec::new(), Dict::new(), Vec::new());
    for (SpecMember { host, .. }, change) in members.into_iter().zip(changes) {
        let change = change.map_err(|why| refused(format!("{host}: {why}")))?;
        let edit = |edit: Edit| Value::from(dict! {"path" => edit.path, "script" => edit.script});
        edits.insert(host.as_str(), change.edits.into_iter().map(edit).collect::<Value>());
        due.extend((!change.lines.is_empty()).then(|| host.clone()));
        // as one message, since equal messages are printed only once
        report.extend((!change.lines.is_empty()).then(|| change.lines.join("\n")));
    }
    let mut turns = Upkeep::Set(settings.clone())
        .plan(&facts, &inventory, &due)
        .map_err(|problem| operation::refusal(session, &what, &problem, true))?;
    let mut confirm = String::new();
    if !turns.is_empty() {
        report.push(format!("restart {}, one after another", turns.join(", ")));
        report.push("if another tool writes these files, change the setting there, too".to_owned());
        if session.args.nonempty("confirm") != Some(name) {
            confirm = format!("etcd_set={name}");
            let option = if context.run.summary.ends_with_command() {
                String::new()
            } else {
                format!(" -e {confirm}")
            };
            report.push(format!("nothing was changed. To carry out these steps:{option}"));
            turns.clear();
        }
    }
    let largest = facts.cluster.stores.values().map(|store| store.size).max();
    let has_room = facts.hosts.values().all(|host| {
        Some(host.next_start.quota.unwrap_or(quorate_planner::DEFAULT_QUOTA))
            > largest.map(|size| size / 10 * 11)
    });
    let list = |texts: Vec<String>| texts.into_iter().collect::<Value>();
    let mut flags = Dict::new();
    for setting in &settings {
        flags.insert(setting.name, setting.value.as_str());
    }
    Ok(dict! {
        "changed" => false, "edits" => edits, "turns" => list(turns), "report" => list(report), "confirm" => confirm,
        "flags" => flags,
        "clears_alarm" => facts.cluster.no_space && has_room && due.is_empty(),
        "suffix" => copy_suffix(),
    })
}

/// A setting as a line of an inventory.
fn as_variable(setting: &Setting) -> String {
    let Setting { name, value } = setting;
    setting
        .variable()
        .map_or(format!("`etcd_extra_config: {{{name}: {value}}}`"), |name| format!("`{name}: {value}`"))
}

async fn change(
    context: &GuardContext,
    member: &SpecMember,
    settings: &[Setting],
    facts: &Facts,
) -> Result<Change, String> {
    let name = &member.host;
    let host = Host::open(context, name).await.map_err(|failed| failed.why)?;
    let Found { host, setup, .. } =
        discovery::member_at(context, host, &member.peer).await.ok_or("no member was found")?;
    let (unit, launcher) = (inventory::process_arguments(&context.scope(name)), setup.launcher_name());
    let is_listed = unit.get("unit").and_then(Value::as_str) == Some(&setup.launcher.name);
    if !is_listed && setup.launcher.runtime != Runtime::StaticPod {
        return Err(format!(
            "its member runs as {launcher}, and only a static pod, and the unit or container in the inventory can be changed"
        ));
    }
    check_together(&setup, settings)?;
    let sets = |name: &str| settings.iter().any(|setting| setting.name == name);
    let needs_mode =
        sets("auto-compaction-retention") && !sets("auto-compaction-mode") && setup.lacks_compaction_mode();
    let mode = needs_mode.then(|| Setting { name: "auto-compaction-mode", value: "periodic".to_owned() });
    let settings: Vec<Setting> = mode.into_iter().chain(settings.iter().cloned()).collect();
    let mut change = Change::default();
    let mut due: Vec<&Setting> =
        settings.iter().filter(|setting| !has(setup.next(setting.name), setting)).collect();
    if setup.has_settings_in_container() {
        change.lines = discovery::container::difference(&host, &setup, &std::mem::take(&mut due)).await?;
    }
    for setting in due {
        let unknown = format!(
            "no line was found in which {} can be set: change it by hand, and run this command again",
            setting.name
        );
        let edit = setup.edit(setting.name, Some(&setting.value)).ok_or(&unknown)?;
        change.lines.extend(difference(context, name, &edit).await?.ok_or(unknown)?);
        change.edits.push(edit);
    }
    let is_outdated = match &setup.configuration {
        // a process does not show what it has read from a file
        Some(file) => {
            let written = script::run(context, name, r#"stat -L -c %Y -- "$1""#, &[&file.path], "").await;
            let written = written.map_err(|why| why.to_string())?.trim().parse::<i64>().ok();
            written > facts.hosts.get(name).and_then(|host| Some(host.started? + 1))
        }
        None => settings.iter().any(|setting| !has(setup.current(setting.name), setting)),
    };
    if change.lines.is_empty() && is_outdated {
        change
            .lines
            .push(format!("{name}: the files have these settings, but the member has not restarted since"));
    }
    Ok(change)
}

/// Whether a member's value is that of the setting. etcd reads `True` as `true`.
fn has(value: Option<&str>, setting: &Setting) -> bool {
    let is_flag = setting.value.parse::<bool>().is_ok();
    value.is_some_and(|value| value == setting.value || is_flag && value.eq_ignore_ascii_case(&setting.value))
}

/// The end of the name of a file's copy.
pub(super) fn copy_suffix() -> String {
    jiff::Timestamp::now().strftime(".before-%Y%m%dT%H%M%SZ").to_string()
}

/// The lines that an edit would change, below the name of its file; `None` if there are none.
pub(super) async fn difference(
    context: &GuardContext,
    host: &str,
    edit: &Edit,
) -> Result<Option<Vec<String>>, String> {
    let mut texts = Vec::new();
    for script in ["", edit.script.as_str()] {
        let edited = script::run_openly(context, host, r#"sed -e "$1" -- "$2""#, &[script, &edit.path]).await;
        texts.push(edited.map_err(|why| why.to_string())?);
    }
    let only_in = |mark: char, text: &str, other: &str| -> Vec<String> {
        let lines = text.lines().filter(|line| !other.lines().any(|kept| kept == *line));
        lines.map(|line| format!("  {mark} {}", line.trim())).collect()
    };
    let (old, new) = (&texts[0], &texts[1]);
    Ok((old != new).then(|| {
        [vec![format!("{host}: {}", edit.path)], only_in('-', old, new), only_in('+', new, old)].concat()
    }))
}

/// Checks the settings that etcd accepts only in certain pairs.
fn check_together(setup: &Setup, settings: &[Setting]) -> Result<(), String> {
    let new = |name: &str| {
        settings.iter().find(|setting| setting.name == name).map(|setting| setting.value.as_str())
    };
    let number = |name: &str, present: u64| new(name).and_then(|value| value.parse().ok()).unwrap_or(present);
    let (heartbeat, election) = setup.timing(Setup::next);
    let (heartbeat, election) =
        (number("heartbeat-interval", heartbeat), number("election-timeout", election));
    if !(heartbeat.saturating_mul(5)..=50_000).contains(&election) {
        return Err(format!(
            "election-timeout would be {election}: etcd demands at least 5 heartbeats of {heartbeat} ms, and at most 50000"
        ));
    }
    let (mode, retention) = (new("auto-compaction-mode"), new("auto-compaction-retention"));
    let counts_revisions = mode.or(setup.next("auto-compaction-mode")) == Some("revision");
    if mode.is_some() && retention.is_none()
        || counts_revisions && retention.is_some_and(|value| value.ends_with(['h', 'm', 's']))
    {
        return Err("auto-compaction-retention is a time with auto-compaction-mode=periodic, and a number with revision: set both".to_owned());
    }
    Ok(())
}
