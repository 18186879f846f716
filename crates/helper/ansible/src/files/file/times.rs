//! Access and modification times for `file`.

use quorate_module::args::Args;
use quorate_module::{Ctx, Failure, files};
use quorate_system::clock;
use quorate_system::process::errno;
use quorate_value::{Dict, Value};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The wanted value of a time.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Time {
    /// The time does not change.
    Keep,
    /// The current time.
    Now,
    /// Seconds since the epoch.
    At(f64),
}

/// The wanted modification and access times.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Times {
    modification: Time,
    access: Time,
}

impl Times {
    pub(super) fn wanted(args: &Args, state: &str) -> Result<Times, Failure> {
        let read = |name: &str| {
            let text = args.str(name).unwrap_or(if state == "touch" { "now" } else { "preserve" });
            let pattern = args.text(&format!("{name}_format")).to_owned();
            match text {
                "preserve" => Ok(Time::Keep),
                "now" => Ok(Time::Now),
                text => clock::parse(text, &pattern).map(Time::At).map_err(|_| {
                    Failure::new(format!(
                        "Error while obtaining timestamp for time {text} using format {pattern}: time data '{text}' does not match format '{pattern}'"
                    ))
                }),
            }
        };
        Ok(Times { modification: read("modification_time")?, access: read("access_time")? })
    }

    /// Sets both times. Returns whether anything has changed.
    pub(super) fn apply(
        self,
        path: &str,
        follow: bool,
        ctx: &Ctx,
        before: &mut Dict,
        after: &mut Dict,
    ) -> Result<bool, Failure> {
        if self.modification == Time::Keep && self.access == Time::Keep {
            return Ok(false);
        }
        let failed = |error: std::io::Error| {
            Failure::new(format!(
                "Error while updating modification or access time: {}: b'{path}'",
                errno(&error)
            ))
            .with("path", path)
        };
        let metadata = if follow { std::fs::metadata(path) } else { std::fs::symlink_metadata(path) };
        let metadata = metadata.map_err(failed)?;
        let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64();
        let old_modification = clock::seconds(metadata.mtime(), metadata.mtime_nsec());
        let old_access = clock::seconds(metadata.atime(), metadata.atime_nsec());
        let new_time = |time: Time, old: f64| match time {
            Time::Keep => None,
            Time::Now => Some(now),
            Time::At(at) => Some(at).filter(|at| *at != old),
        };
        let (modification, access) =
            (new_time(self.modification, old_modification), new_time(self.access, old_access));
        if modification.is_none() && access.is_none() {
            return Ok(false);
        }
        for (key, old, new_time) in [("mtime", old_modification, modification), ("atime", old_access, access)]
        {
            if let Some(new_time) = new_time {
                before.insert(key, Value::Float(old));
                after.insert(key, Value::Float(new_time));
            }
        }
        if !ctx.check {
            // NaN means the current time, the only time that a user with just write permission can set
            let now =
                |time: Time, at: Option<f64>| if matches!(time, Time::Now) { Some(f64::NAN) } else { at };
            let (access, modification) = (now(self.access, access), now(self.modification, modification));
            files::set_times(Path::new(path), access, modification, follow).map_err(failed)?;
        }
        Ok(true)
    }
}
