//! Diagnoses as one HTML page with charts. It has no script, and loads nothing.

use crate::diagnosis::{Diagnosis, Row};
use crate::metrics::Percentiles;
use crate::units::ms;
use crate::written::Written;
use quorate_planner::Kind;
use quorate_planner::size;

/// The page. `now` is in seconds since 1970.
pub fn page(diagnoses: &[Diagnosis], now: i64) -> String {
    let time = jiff::Timestamp::from_second(now).unwrap_or_default().strftime("%Y-%m-%d %H:%M UTC");
    format!(
        "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">\
         <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\
         <title>quorate doctor, {time}</title><style>{}</style><main>{}\
         <footer>Written by <code>quorate doctor</code> on {time}. The page has no values of keys.</footer></main></html>\n",
        include_str!("page.css"),
        join(diagnoses.iter().map(cluster)),
    )
}

fn join(parts: impl Iterator<Item = String>) -> String {
    parts.collect()
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

fn class(finding: &Written) -> &'static str {
    match finding.kind {
        Kind::Down | Kind::Full | Kind::Slow => "urgent",
        Kind::Later | Kind::Unknown => "warning",
        Kind::Advice => "advice",
    }
}

fn cluster(diagnosis: &Diagnosis) -> String {
    let first = diagnosis.findings.first();
    let row = |(at, row): (usize, &[String; 8])| {
        let tag = if at == 0 { "th" } else { "td" };
        format!("<tr>{}</tr>", join(row.iter().map(|cell| format!("<{tag}>{}</{tag}>", escape(cell)))))
    };
    let latency = |title: &str, of: fn(&Row) -> Option<Percentiles>| latencies(title, &diagnosis.members, of);
    let timeline =
        diagnosis.timeline.as_ref().map(crate::timeline::Timeline::lines).map(|(heading, lines)| {
            (heading.trim_end_matches(':').to_owned(), lines.into_iter().map(|(line, _)| line).collect())
        });
    let charts = [
        latency("fsync of the log", |it| it.fsync_ms),
        latency("Commit of the database", |it| it.commit_ms),
        latency("Round trip to the other members", |it| it.round_trip_ms),
        stores(diagnosis),
        contents(diagnosis),
        elections(&diagnosis.elections),
    ];
    format!(
        "<header class=\"{}\"><h1>{}: {}</h1>{}<p>{}</p></header>{}<h2>Members</h2><div class=\"scroll\"><table>{}</table></div>\
         <h2>Measurements</h2><div class=\"charts\">{}</div>{}{}",
        first.map_or("good", class),
        escape(&diagnosis.cluster),
        diagnosis.summary(),
        join(diagnosis.service.lines().iter().map(|(line, _)| format!("<p>{}</p>", escape(line)))),
        match diagnosis.findings.len() {
            0 => diagnosis.all_clear(),
            1 => "1 finding".to_owned(),
            count => format!("{count} findings, the most urgent first"),
        },
        join(
            diagnosis
                .findings
                .iter()
                .map(finding)
                .chain(diagnosis.appendix().iter().chain(&timeline).map(list))
        ),
        join(diagnosis.table().iter().enumerate().map(row)),
        charts.concat(),
        if diagnosis.advice.is_empty() { "" } else { "<h2>Advice</h2>" },
        join(diagnosis.advice.iter().map(finding)),
    )
}

fn finding(finding: &Written) -> String {
    format!(
        "<article class=\"{}\"><h2><span>{}</span> {}</h2><ul>{}</ul><p>{}</p><pre>{}</pre></article>",
        class(finding),
        finding.title(),
        escape(&finding.headline()),
        join(finding.evidence.iter().map(|it| format!("<li>{}</li>", escape(it)))),
        escape(&finding.lead()),
        escape(&finding.command.join(" &&\n")),
    )
}

fn list((heading, lines): &(String, Vec<String>)) -> String {
    let items = join(lines.iter().map(|line| format!("<li>{}</li>", escape(line))));
    format!("<article class=\"advice\"><h2>{}</h2><ul>{items}</ul></article>", escape(heading))
}

/// A bar: its name, the lengths of its dark and its light part as shares of the width, and its numbers.
type Bar = (String, f64, f64, String);

fn chart(title: &str, key: &str, bars: &[Bar]) -> String {
    let bar = |(name, dark, light, numbers): &Bar| {
        let (dark, light) = (dark.clamp(0.0, 1.0) * 100.0, light.clamp(0.0, 1.0) * 100.0);
        format!(
            "<div>{}</div><div class=\"bar\"><i style=\"width:{light:.1}%\"></i><b style=\"width:{dark:.1}%\"></b></div><div>{numbers}</div>",
            escape(name)
        )
    };
    if bars.is_empty() {
        return String::new();
    }
    format!(
        "<figure><figcaption><h3>{title}</h3>{key}</figcaption><div class=\"bars\">{}</div></figure>",
        join(bars.iter().map(bar))
    )
}

fn latencies(title: &str, rows: &[Row], of: fn(&Row) -> Option<Percentiles>) -> String {
    let length = |ms: f64| (ms.max(0.1).log10() + 1.1) / 5.1;
    let bar = |row: &Row| {
        of(row).map(|it| {
            (row.host.clone(), length(it.p50), length(it.p99), format!("{} / {}", ms(it.p50), ms(it.p99)))
        })
    };
    chart(
        title,
        "median (dark) and 99th percentile; logarithmic, up to 10 s",
        &rows.iter().filter_map(bar).collect::<Vec<_>>(),
    )
}

fn stores(diagnosis: &Diagnosis) -> String {
    let bar = |row: &Row| {
        let bytes = row.store_bytes?;
        Some((
            row.host.clone(),
            bytes as f64 / row.quota_bytes as f64,
            0.0,
            format!("{} of {}", size(bytes), size(row.quota_bytes)),
        ))
    };
    chart("Database", "its size, of the quota", &diagnosis.members.iter().filter_map(bar).collect::<Vec<_>>())
}

fn contents(diagnosis: &Diagnosis) -> String {
    let Some(contents) = &diagnosis.contents else { return String::new() };
    let share =
        |bytes: u64| bytes as f64 / (contents.current + contents.history + contents.free).max(1) as f64;
    let prefixes = contents.prefixes.iter().map(|(name, current, history)| {
        (
            name.clone(),
            share(*current),
            share(current + history),
            format!("{} / {}", size(*current), size(*history)),
        )
    });
    let free = ("free pages".to_owned(), 0.0, share(contents.free), size(contents.free));
    chart(
        "What fills the database",
        "current values (dark) and history",
        &prefixes.chain([free]).collect::<Vec<_>>(),
    )
}

fn elections(ages: &[f64]) -> String {
    let minute = |minute: u32| {
        let count = ages.iter().filter(|age| (*age / 60.0) as u32 == minute).count();
        (
            format!("{minute} to {} min ago", minute + 1),
            count as f64 / ages.len() as f64,
            0.0,
            count.to_string(),
        )
    };
    let bars: Vec<Bar> = (0..10).filter(|_| !ages.is_empty()).map(minute).collect();
    chart("Elections", "in each of the last ten minutes, without planned ones", &bars)
}
