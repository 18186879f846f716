//! Reads processes, small files and the output of programs.

use quorate_host::excerpt::printable;
use quorate_host::surroundings::Program;
use quorate_host::{Reading, Unread};
use quorate_module::Ctx;
use quorate_system::process::Output;
use quorate_system::sandbox::Identity;
use rustix::time::{ClockId, clock_gettime};
use std::io::ErrorKind;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// The times that a program such as `journalctl` or `docker` gets at its tries. On a host in trouble, any of them may hang.
const TRIES: [Duration; 2] = [Duration::from_secs(6), Duration::from_secs(30)];

/// Seconds since 1970.
pub(super) fn now() -> f64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs_f64()
}

/// What a program prints on both streams, whatever its status. It is absent if the host lacks the program.
pub(super) fn output(ctx: &Ctx, words: &[&str]) -> Reading<String> {
    run(ctx, words).map(|output| output.stdout_text() + &output.stderr_text())
}

/// The same for a program that has to succeed.
pub(super) fn answer(ctx: &Ctx, words: &[&str]) -> Reading<String> {
    match run(ctx, words) {
        Reading::Seen(output) if !output.ok() => {
            Reading::unavailable(format!("{} fails: {}", words[0], printable(output.stderr_text().trim())))
        }
        other => other.map(|output| output.stdout_text() + &output.stderr_text()),
    }
}

fn run(ctx: &Ctx, words: &[&str]) -> Reading<Output> {
    let Some(program) = words.first().and_then(|name| ctx.which(name)) else { return Reading::Absent };
    for limit in TRIES {
        let command = ctx.command([program.as_str()]).args(words[1..].iter().copied());
        match command.env("LC_ALL", "C").timeout(limit).run(&ctx.cancel) {
            Ok(output) if output.timed_out => {}
            Ok(output) => return Reading::Seen(output),
            Err(error) => return Reading::unavailable(format!("{} cannot run: {error}", words[0])),
        }
    }
    Reading::unfinished(format!("{} has not answered within {} s", words[0], TRIES[1].as_secs()))
}

/// The content of a regular file of at most 1 MiB. A larger one has no settings, and counts as absent.
pub(super) fn content(path: impl AsRef<Path>) -> Reading<Vec<u8>> {
    let path = path.as_ref();
    let is_small = std::fs::metadata(path).map(|file| file.is_file() && file.len() <= 1 << 20);
    let error = match is_small.and_then(|is_small| is_small.then(|| std::fs::read(path)).transpose()) {
        Ok(bytes) => return Ok(bytes).into(),
        Err(error) => error,
    };

    let why = format!("{} cannot be read: {error}", path.display());
    match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::InvalidFilename => Reading::Absent,
        ErrorKind::PermissionDenied => Reading::unavailable(why),
        _ => Reading::unfinished(why),
    }
}

/// The text of a file from which something is concluded; empty if there is none.
pub(super) fn known_text(path: impl AsRef<Path>) -> Result<String, Unread> {
    Ok(String::from_utf8_lossy(&content(path).known()?.unwrap_or_default()).into_owned())
}

/// The same for the kernel's files, which vanish with their processes, and for a search among many files.
pub(crate) fn text(path: impl AsRef<Path>) -> String {
    known_text(path).unwrap_or_default()
}

/// The paths in a directory, sorted.
pub(super) fn entries(directory: impl AsRef<Path>) -> Vec<std::path::PathBuf> {
    let mut paths: Vec<_> =
        std::fs::read_dir(directory).into_iter().flatten().flatten().map(|it| it.path()).collect();
    paths.sort();
    paths
}

/// The last part of a path.
pub(super) fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// A process, as `/proc` shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Process(pub(crate) i64);

impl Process {
    pub(crate) fn all() -> Vec<Self> {
        entries("/proc").iter().filter_map(|path| file_name(path).parse().ok()).map(Self).collect()
    }

    pub(crate) fn read(self, name: &str) -> String {
        text(format!("/proc/{}/{name}", self.0))
    }

    pub(crate) fn link(self, name: &str) -> String {
        std::fs::read_link(format!("/proc/{}/{name}", self.0)).unwrap_or_default().display().to_string()
    }

    pub(super) fn name(self) -> String {
        self.read("comm").trim().to_owned()
    }

    /// The fields of `stat` from the state on.
    pub(crate) fn stat(self) -> Vec<String> {
        let stat = self.read("stat");
        stat.rsplit_once(')').map_or("", |(_, rest)| rest).split_whitespace().map(str::to_owned).collect()
    }

    /// Whether a signal or the freezer of its cgroup has suspended it.
    pub(crate) fn is_frozen(self) -> bool {
        let groups = self.read("cgroup");
        let group = groups.lines().find_map(|line| line.strip_prefix("0::"));
        self.stat().first().is_some_and(|state| state == "T")
            || group.is_some_and(|it| super::load::is_frozen(format!("/sys/fs/cgroup{it}").as_ref()))
    }

    /// When it started, in the kernel's ticks. That tells it from a later process with its ID.
    pub(crate) fn ticks(self) -> Option<u64> {
        self.stat().get(19)?.parse().ok()
    }

    pub(crate) fn identity(self) -> Option<Identity> {
        let status = self.read("status");
        let numbers = |name: &str| -> Vec<u32> {
            let line = status.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
            line.split_whitespace().filter_map(|number| number.parse().ok()).collect()
        };
        Some(Identity {
            uid: *numbers("Uid:").first()?,
            gid: *numbers("Gid:").first()?,
            groups: numbers("Groups:"),
        })
    }

    pub(super) fn cgroup(self) -> String {
        let groups = self.read("cgroup");
        let path = |mark: &str| {
            groups.lines().find_map(|line| Some(format!(":{line}").split_once(mark)?.1.to_owned()))
        };
        // a host may have both versions of cgroups, and use only one
        path(":0::").filter(|path| path != "/").or_else(|| path(":name=systemd:")).unwrap_or_default()
    }

    /// The service of the system that it belongs to.
    pub(crate) fn unit(self) -> Option<String> {
        let group = self.cgroup();
        let unit = group.rsplit('/').next()?.strip_suffix(".service")?;
        (!group.contains("/user.slice/")).then(|| unit.to_owned())
    }

    /// Each open file: its path in `/proc`, and what it is.
    pub(crate) fn open_files(self) -> Vec<(std::path::PathBuf, String)> {
        let target = |path: std::path::PathBuf| {
            let target = std::fs::read_link(&path).ok()?.display().to_string();
            Some((path, target))
        };
        entries(format!("/proc/{}/fd", self.0)).into_iter().filter_map(target).collect()
    }

    pub(super) fn describe(self) -> Program {
        Program { pid: self.0, name: self.name(), unit: self.unit() }
    }

    /// The words of `cmdline` or `environ`.
    pub(crate) fn words(self, file: &str) -> Vec<String> {
        self.read(file).split_terminator('\0').map(str::to_owned).collect()
    }

    /// When it started, in seconds since 1970.
    pub(super) fn started(self) -> Option<i64> {
        self.started_exactly().map(|time| time as i64)
    }

    /// The same to a hundredth of a second.
    pub(super) fn started_exactly(self) -> Option<f64> {
        // In a guest of LXC, `/proc/uptime` begins with the guest, while the ticks of a process begin with the machine.
        let uptime = Duration::try_from(clock_gettime(ClockId::Boottime)).ok()?;
        Some(now() - uptime.as_secs_f64() + self.ticks()? as f64 / 100.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_that_cannot_be_read_is_not_an_empty_one() {
        assert_eq!(content("/proc/self/none"), Reading::Absent);
        // its first page is not mapped
        assert!(matches!(known_text("/proc/self/mem"), Err(Unread::Unfinished(_))));
    }
}
