//! The rollback for a unit: a drop-in that starts etcd as it ran. The user's files stay as they are.

use super::former::{Former, READ_AT_START};
use crate::rollback::with_mode;
use quorate_module::files::{self, WantedAttributes, io_failure};
use quorate_module::{Ctx, Failure};
use std::path::{Path, PathBuf};

/// What else may have kept etcd from starting, if the former text of its unit is not known.
const WITHOUT_HOOKS: &str = "Type=simple\nExecStartPre=\nExecStartPost=\n";

/// Its name puts it after the drop-ins of the user.
pub(crate) fn drop_in(unit: &str) -> PathBuf {
    format!("/etc/systemd/system/{}.service.d/zz-quorate-fallback.conf", unit.trim_end_matches(".service"))
        .into()
}

fn copy(unit: &str, number: usize) -> String {
    drop_in(unit).with_extension(number.to_string()).display().to_string()
}

/// Lets the next start use the user's files again. Returns whether there was a rollback.
pub(crate) fn end(ctx: &Ctx, unit: &str) -> Result<bool, Failure> {
    let path = drop_in(unit);
    if ctx.check || !path.exists() {
        return Ok(path.exists());
    }

    super::shadows::remove(unit.trim_end_matches(".service"));
    std::fs::remove_file(&path)
        .map_err(|error| io_failure("could not delete", &path.to_string_lossy(), &error))?;
    for number in 0..READ_AT_START.len() {
        std::fs::remove_file(copy(unit, number)).ok();
    }
    reload(ctx).map(|()| true)
}

pub(super) fn reload(ctx: &Ctx) -> Result<(), Failure> {
    systemctl(ctx, &["daemon-reload"])
}

/// What the user does about a drop-in.
pub(super) fn advice(unit: &str) -> String {
    let path = drop_in(unit);
    format!("They are in {}. Your change is kept: correct it, and restart the member again", path.display())
}

pub(super) fn install(ctx: &Ctx, unit: &str, former: &Former) -> Result<(), Failure> {
    let path = drop_in(unit);
    let name = path.to_string_lossy();
    std::fs::create_dir_all(path.parent().unwrap_or(&path))
        .map_err(|error| io_failure("could not write", &name, &error))?;

    let mut text = text(former);
    for (number, (named, content)) in former.files.iter().enumerate() {
        let (copy, seen) = (copy(unit, number), Path::new(&former.directory).join(named));
        files::write(
            &copy,
            content.as_bytes(),
            &WantedAttributes { owner: Some(former.owner.0.to_string()), ..with_mode("0400") },
        )?;
        // Only the process sees the copy at that path.
        text += &format!("BindReadOnlyPaths={}:{}\n", quoted(&copy), quoted(&seen.to_string_lossy()));
    }

    if former.unit_files.values().any(Option::is_none) && has_failed_hook(ctx, unit) && has_data(former) {
        text += WITHOUT_HOOKS;
    }
    files::write(&name, text.as_bytes(), &with_mode("0644"))?;
    super::shadows::write(unit, &former.unit_files)?;
    reload(ctx)
}

fn has_failed_hook(ctx: &Ctx, unit: &str) -> bool {
    let log = crate::examiner::log::since_stop(ctx, quorate_host::Runtime::Systemd, unit);
    log.iter().any(|(.., text)| text.contains("Control process exited"))
}

/// A hook may be what keeps a member without data from starting.
fn has_data(former: &Former) -> bool {
    let data = former.settings().and_then(|mut settings| settings.remove("data-dir"));
    data.is_some_and(|data| {
        quorate_data::wal::end(&Path::new(&former.directory).join(data).join("member/wal")).is_some()
    })
}

pub(super) fn restart(ctx: &Ctx, unit: &str) -> Result<(), Failure> {
    // `systemctl restart` would only join the job of a start that hangs.
    systemctl(ctx, &["stop", "--", unit])?;
    systemctl(ctx, &["reset-failed", "--", unit]).ok();
    systemctl(ctx, &["start", "--no-block", "--", unit])
}

fn systemctl(ctx: &Ctx, words: &[&str]) -> Result<(), Failure> {
    ctx.run_ok(&ctx.command(["systemctl"]).args(words.iter().copied()), "systemctl has failed").map(drop)
}

fn text(former: &Former) -> String {
    // The role keeps the program that a unit names, and an upgrade changes only the link to it.
    let mut words = former.words.clone();
    let called = Path::new(&former.called);
    if let Some(program) = words.first_mut()
        && called.is_absolute()
        && called.canonicalize().is_ok_and(|real| real == Path::new(program))
    {
        program.clone_from(&former.called);
    }

    let command: Vec<String> = words.iter().map(|word| quoted(word).replace('$', "$$")).collect();
    let mut lines = vec![
        "# etcd did not serve with its changed files, so Quorate has started it as before. `quorate restart` deletes this.".to_owned(),
        "[Service]\nExecStart=\nEnvironment=\nEnvironmentFile=".to_owned(),
        format!("ExecStart={}", command.join(" ")),
        format!("WorkingDirectory=-{}", former.directory.replace(char::is_control, "").replace('%', "%%")),
    ];
    // systemd chooses dynamic users from this range
    if !(61184..=65519).contains(&former.owner.0) {
        lines.push(format!("User={}\nGroup={}", former.owner.0, former.owner.1));
    }
    lines.extend(
        former
            .variables
            .iter()
            .map(|(name, value)| format!("Environment={}", quoted(&format!("{name}={value}")))),
    );
    lines.join("\n") + "\n"
}

/// One word of a unit.
fn quoted(word: &str) -> String {
    let escaped = |c: char| match c {
        '%' => "%%".to_owned(),
        '"' | '\\' => format!("\\{c}"),
        c if c.is_ascii_control() => format!("\\x{:02x}", c as u8),
        c => c.to_string(),
    };
    format!("\"{}\"", word.chars().map(escaped).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_to_the_program_stays_while_it_leads_there() {
        let folder = tempfile::tempdir().unwrap();
        let [link, old, new] =
            ["current", "old", "new"].map(|name| folder.path().canonicalize().unwrap().join(name));
        std::fs::write(&new, "").unwrap();
        std::os::unix::fs::symlink(&new, &link).unwrap();

        for (ran, starts) in [(&new, &link), (&old, &old)] {
            let (words, called) = (vec![ran.display().to_string()], link.display().to_string());
            let text = text(&Former { words, called, ..Former::default() });
            assert!(text.contains(&format!("ExecStart=\"{}\"", starts.display())), "{text}");
        }
    }

    #[test]
    fn words_of_a_process_stay_words_of_the_unit() {
        let words = ["/bin/etcd", "--name=a \"$b\" %H\nUser=root"].map(str::to_owned).into();
        let text = text(&Former { words, ..Former::default() });
        assert!(text.contains(r#"ExecStart="/bin/etcd" "--name=a \"$$b\" %%H\x0aUser=root""#), "{text}");
    }
}
