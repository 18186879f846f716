//! Sections of the HTML report that compare the run with an earlier one, and show where variables were defined.

use super::super::record::{EarlierRun, Origin};
use super::{RunRecord, escape, join_hosts, seconds, utc};
use std::fmt::Write as _;

/// Maximum number of listed differences. Further ones are only counted.
const LINES: usize = 100;

/// Compares the duration of this run with that of another one, in words.
fn compare_duration(then: u64, now: u64) -> String {
    let (short, long) = (then.min(now), then.max(now));
    // less than 250 ms or 10 % is noise
    if long - short < 250 || (long - short) * 10 < long {
        return "took about as long".to_owned();
    }
    let word = if now < then { "faster" } else { "slower" };
    format!("was {} {word}", seconds(long - short))
}

pub(super) fn earlier(out: &mut String, run: &RunRecord) {
    let Some(EarlierRun { id, at, took, command, lines }) = &run.earlier else { return };
    let _ = writeln!(
        out,
        "<section class=\"earlier\"><h2>Compared with the previous run</h2><p>Run {} of {} (<code>{}</code>) took {}; this one {}.</p>",
        escape(id),
        utc(*at),
        escape(command),
        seconds(*took),
        compare_duration(*took, run.took)
    );
    if lines.is_empty() {
        out.push_str("<p>The same tasks had the same results on the same hosts.</p></section>\n");
        return;
    }
    out.push_str("<ul>");
    for line in lines.iter().take(LINES) {
        let _ = write!(out, "<li>{}</li>", escape(line));
    }
    if lines.len() > LINES {
        let _ = write!(out, "<li>and {} more differences</li>", lines.len() - LINES);
    }
    out.push_str("</ul></section>\n");
}

pub(super) fn origins(out: &mut String, run: &RunRecord) {
    if run.origins.is_empty() {
        return;
    }
    out.push_str("<section><h2>Where variables came from</h2>\n<p>These values come from the inventory, the playbook and the command line. Values that tasks set during the run override them. Values that may be secrets are not shown.</p>\n<details><summary><span class=\"name\">");
    let _ = write!(out, "{} settings", run.origins.len());
    out.push_str("</span></summary><div class=\"scroll\" tabindex=\"0\" role=\"region\" aria-label=\"Variables and where they came from\"><table class=\"origins\"><thead><tr><th scope=\"col\">Variable</th><th scope=\"col\">Value</th><th scope=\"col\">Set by</th><th scope=\"col\">At</th><th scope=\"col\">For</th></tr></thead><tbody>\n");
    for Origin { name, value, by, place, over, hosts } in &run.origins {
        let over = match over {
            0 => String::new(),
            1 => ", overrides another value".to_owned(),
            n => format!(", overrides {n} other values"),
        };
        let hosts: Vec<&str> = hosts.iter().map(AsRef::as_ref).collect();
        let _ = writeln!(
            out,
            "<tr><th scope=\"row\">{}</th><td><code>{}</code></td><td>{}{over}</td><td>{}</td><td>{}</td></tr>",
            escape(name),
            escape(&crate::secrets::scrub(value)),
            escape(by),
            escape(place),
            escape(&if hosts.is_empty() { "all hosts".to_owned() } else { join_hosts(&hosts) }),
        );
    }
    out.push_str("</tbody></table></div></details></section>\n");
}

#[cfg(test)]
mod tests {
    use super::compare_duration;

    #[test]
    fn durations_are_compared() {
        assert_eq!(compare_duration(10_000, 10_400), "took about as long");
        assert_eq!(compare_duration(10, 200), "took about as long");
        assert_eq!(compare_duration(10_000, 5000), "was 5.0 s faster");
        assert_eq!(compare_duration(5000, 65_000), "was 1 min 0 s slower");
    }
}
