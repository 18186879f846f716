//! Why the planner has taken each step of a run.

use quorate_planner::Explanation;
use quorate_report::display::one_line;

#[derive(serde::Deserialize)]
struct Line {
    explanation: Explanation,
}

/// Empty for a run without an operation.
pub(super) fn section(run: &str) -> String {
    let Ok(path) = quorate_journal::decisions::path(run) else { return String::new() };
    let Ok(text) = std::fs::read_to_string(&path) else { return String::new() };

    // A run that was killed may have left half a line.
    let mut out = format!("\ndecisions, with their facts in {}:\n", path.display());
    for Line { explanation } in text.lines().filter_map(|line| serde_json::from_str(line).ok()) {
        out.extend(explanation.plan.first().map(|step| format!("  {}\n", one_line(step))));
        out.extend(explanation.because.iter().map(|reason| format!("    - {}\n", one_line(reason))));
    }
    out
}
