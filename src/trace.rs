//! A trace for developers on standard error, enabled by `QUORATE_LOG`.
//!
//! `QUORATE_LOG=debug` traces this program, `QUORATE_LOG=quorate_connect=trace,tonic=info` single modules and
//! libraries.
//!
//! **Invariant:** events contain hosts, tasks, modules and times, never arguments or results. In addition, `display`
//! masks known secrets in all that it writes.

use quorate_report::display;
use std::io;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// The environment variable that enables the trace and selects its events.
const VARIABLE: &str = "QUORATE_LOG";

/// Starts the trace if `QUORATE_LOG` is set.
pub(crate) fn start() {
    let Some(wanted) = quorate_playbook::environment(VARIABLE).filter(|wanted| !wanted.trim().is_empty())
    else {
        return;
    };
    match targets(wanted.trim()) {
        Some(targets) => {
            let lines = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(Lines);
            tracing_subscriber::registry().with(targets).with(lines).init();
        }
        None => display::warning(&format!(
            "{VARIABLE}={wanted}: use error, warn, info, debug or trace, or MODULE=LEVEL,MODULE=LEVEL; nothing is traced"
        )),
    }
}

/// Parses the value of `QUORATE_LOG`. A level without a module applies to this program, not to its libraries.
fn targets(wanted: &str) -> Option<Targets> {
    if let Ok(level) = wanted.parse::<LevelFilter>() {
        return Some(Targets::new().with_target("quorate", level));
    }
    let pairs = wanted.split(',').all(|pair| pair.contains('='));
    wanted.parse::<Targets>().ok().filter(|_| pairs)
}

/// Writes lines through `display`, as all other output.
struct Lines;

impl io::Write for Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        display::err(String::from_utf8_lossy(line).trim_end());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl MakeWriter<'_> for Lines {
    type Writer = Lines;

    fn make_writer(&self) -> Lines {
        Lines
    }
}

#[cfg(test)]
mod tests {
    use super::targets;
    use tracing_subscriber::filter::LevelFilter;

    #[test]
    fn level_without_module_excludes_libraries() {
        let debug = targets("debug").unwrap();
        assert!(debug.would_enable("quorate_connect", &tracing::Level::DEBUG));
        assert!(!debug.would_enable("hyper", &tracing::Level::ERROR));
        assert_eq!(targets("quorate_run=trace,tonic=info").unwrap().iter().count(), 2);
        assert_eq!(targets("off").unwrap().iter().next().map(|(_, level)| level), Some(LevelFilter::OFF));
        assert!(targets("verbose").is_none() && targets("quorate=loud").is_none());
    }
}
