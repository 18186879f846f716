//! Prints the state of clusters as text or JSON, and determines the exit status.

use super::judge::{ClusterState, ClusterStatus, MemberStatus, now};
use crate::cli::status;
use crate::cli::units::age;
use quorate_planner::size;
use quorate_report::display::{self, OutputStyle, Tone};
use serde::Serialize;
use std::io::IsTerminal as _;
use unicode_width::UnicodeWidthStr as _;

/// The version of the JSON format.
const FORMAT: u32 = 1;
/// The text lists at most so many wrong endpoints and unchecked hosts. JSON has all of them.
const MAX_LISTED: usize = 8;

#[derive(Serialize)]
struct Document<'a> {
    format: u32,
    /// Seconds since 1970.
    at: i64,
    clusters: &'a [ClusterStatus],
}

/// A JSON document, on one line unless `pretty`.
pub(super) fn json(clusters: &[ClusterStatus], pretty: bool) -> String {
    let document = Document { format: FORMAT, at: now(), clusters };
    let text =
        if pretty { serde_json::to_string_pretty(&document) } else { serde_json::to_string(&document) };
    text.unwrap_or_else(|error| unreachable!("plain data: {error}"))
}

/// The exit status, which is that of the cluster with the worst state.
pub(super) fn code(clusters: &[ClusterStatus]) -> u8 {
    match clusters.iter().map(|cluster| cluster.state).max() {
        None | Some(ClusterState::Ok) => status::DONE,
        Some(ClusterState::Attention) => status::CHANGES_PENDING,
        Some(ClusterState::Unknown) => status::UNREACHABLE,
        Some(ClusterState::NoQuorum) => status::FAILED,
    }
}

/// Replaces the last output on the terminal. In a file or a pipe, adds another block.
pub(super) fn redraw(clusters: &[ClusterStatus], look: OutputStyle, seconds: u64) {
    let text = text(clusters, look);
    if !std::io::stdout().is_terminal() {
        display::out(&format!("{text}\n"));
        return;
    }
    let rows = display::size().1.saturating_sub(2);
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    if lines.len() > rows {
        lines.truncate(rows.saturating_sub(1));
        lines.push("… more lines than fit on this terminal".into());
    }
    lines.push(look.paint(Tone::Verbose, &format!("updated every {seconds} s; press Ctrl-C to quit")));
    display::region(lines);
}

/// Prints the last state in full, if the output is a terminal.
pub(super) fn print_last(clusters: &[ClusterStatus], look: OutputStyle) {
    if std::io::stdout().is_terminal() {
        display::region(Vec::new());
        display::out(&quorate_report::wrap::fitted(&text(clusters, look)));
    }
}

/// A block for each cluster.
pub(super) fn text(clusters: &[ClusterStatus], look: OutputStyle) -> String {
    clusters.iter().map(|cluster| block(cluster, look)).collect::<Vec<_>>().join("\n\n")
}

fn block(cluster: &ClusterStatus, look: OutputStyle) -> String {
    let (tone, head) = match cluster.state {
        ClusterState::NoQuorum if cluster.absent && cluster.backup.is_some() => {
            (Tone::Warning, "does not exist, but has a snapshot".to_owned())
        }
        ClusterState::NoQuorum if cluster.absent => (Tone::Warning, "does not exist yet".to_owned()),
        ClusterState::NoQuorum => (Tone::Error, "NO QUORUM".to_owned()),
        ClusterState::Unknown => (Tone::Error, "UNKNOWN, no member could be asked".to_owned()),
        state => {
            let tone = if state == ClusterState::Ok { Tone::Ok } else { Tone::Warning };
            let may = quorate_cluster::quorum::margin(cluster.may_fail);
            (tone, format!("{} of {} voters healthy, {may}", cluster.healthy, cluster.voters))
        }
    };
    let served = |(line, is_well): (String, bool)| {
        look.paint(if is_well { Tone::Ok } else { Tone::Error }, &display::one_line(&line))
    };
    let mut out: Vec<String> = cluster.service.lines().into_iter().map(served).collect();
    out.push(look.paint(tone, &format!("{}: {head}", cluster.cluster)));
    out.extend(table(&cluster.members, look));
    let mut line = |name: &str, text: &str| out.push(format!("  {name:<8} {text}"));
    if !cluster.alarms.is_empty() {
        line("alarms", &cluster.alarms.join(", "));
    }
    if let Some(backup) = &cluster.backup {
        let from = backup.other_container.as_ref().map(|name| format!(", but from the container {name}"));
        let of = if cluster.service.databases.is_empty() { "of etcd" } else { "of etcd, not of PostgreSQL" };
        line(
            "backup",
            &format!("{of}: {} ago, {}{}", age(backup.age), backup.file, from.unwrap_or_default()),
        );
    }
    for former in &cluster.set_aside {
        let paths: Vec<String> = former.paths.iter().map(|path| quorate_value::quote::shell(path)).collect();
        // While something is wrong, it may be the only good copy.
        let lead =
            if cluster.state == ClusterState::Ok { "; if it is not needed, run there: rm -r" } else { " in" };
        let text =
            format!("{} has {} of former data{lead} {}", former.host, size(former.bytes), paths.join(" "));
        line("aside", &display::one_line(&text));
    }
    // the table has the members' certificates, which are issued within minutes of the others
    let of_members = cluster.members.iter().filter_map(|member| member.certificate_ends).min();
    if let Some(first) = &cluster.clients.first_certificate
        && of_members.is_some_and(|ends| first.ends < ends - 86400)
    {
        let when =
            if first.days < 0 { "has EXPIRED".to_owned() } else { format!("expires in {} days", first.days) };
        line(
            "expiry",
            &display::one_line(&format!("a client's certificate {when}: {} on {}", first.path, first.host)),
        );
    }
    for (label, text) in cluster.clients.lines() {
        line(label, &text);
    }
    for wrong in cluster.wrong_endpoints.iter().take(MAX_LISTED) {
        line("client", &format!("{wrong}, which is not a member"));
    }
    for host in cluster.not_checked.iter().take(MAX_LISTED) {
        line("no ssh", &format!("{}: {}", host.host, host.why));
    }
    let more = cluster.wrong_endpoints.len().max(cluster.not_checked.len()).saturating_sub(MAX_LISTED);
    if more > 0 {
        line("", &format!("and {more} more; --json shows all of them"));
    }
    if !cluster.next.is_empty() {
        out.push("  next:".into());
    }
    for next in &cluster.next {
        out.push(format!("    {}", next.why));
        out.extend(next.run.iter().map(|run| format!("      {run}")));
    }
    if cluster.state != ClusterState::Ok && !cluster.absent {
        out.push("  `quorate doctor` looks for the causes".into());
    }
    out.join("\n")
}

/// A table of the members. The last column is not padded.
fn table(members: &[MemberStatus], look: OutputStyle) -> Vec<String> {
    let head = ["member", "role", "version", "lag", "size", "certificate", "state"].map(str::to_owned);
    let mut rows = vec![head];
    // without a member list it is unknown which hosts are members
    let listed = members.iter().any(|member| member.role != "none");
    for member in members {
        let dash = |text: Option<String>| text.unwrap_or_else(|| "-".into());
        let state = match &member.condition {
            _ if member.drained && !member.healthy => "drained",
            _ if member.role == "none" && listed => "not a member",
            _ if member.outdated && member.healthy => "healthy, with an older configuration",
            _ if member.full && member.healthy => "healthy, disk full",
            _ if member.slow && member.healthy => "healthy, slow",
            condition => condition,
        };
        let label = member.host.as_ref().unwrap_or(&member.name);
        rows.push([
            label.clone(),
            member.role.to_owned(),
            dash(member.version.clone()),
            dash(member.lag.map(|lag| lag.to_string())),
            dash(member.db_size.map(size)),
            dash(member.certificate_ends.map(days)),
            state.to_owned(),
        ]);
    }
    let width = |at: usize| rows.iter().map(|row| row[at].width()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..6).map(width).collect();
    let lines = rows.iter().enumerate().map(|(number, row)| {
        let mut line = String::from("  ");
        for (cell, width) in row.iter().zip(&widths) {
            line.push_str(cell);
            line.push_str(&" ".repeat(width.saturating_sub(cell.width()) + 2));
        }
        let tone = match number.checked_sub(1).and_then(|at| members.get(at)) {
            None => Tone::Plain,
            Some(member) if member.healthy && !(member.outdated || member.slow || member.full) => Tone::Ok,
            Some(member) if member.healthy => Tone::Warning,
            Some(_) => Tone::Error,
        };
        line + &look.paint(tone, &row[6])
    });
    lines.collect()
}

fn days(ends: i64) -> String {
    match (ends - now()) / 86400 {
        _ if ends <= now() => "EXPIRED".to_owned(),
        0 => "expires today".to_owned(),
        1 => "1 day".to_owned(),
        days => format!("{days} days"),
    }
}
