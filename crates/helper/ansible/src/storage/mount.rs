//! `mount`: mounts and unmounts file systems, and manages their entries in `fstab`.
//!
//! **Invariant:** `fstab` is replaced atomically, and its other lines stay as they are.

use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{Param, RequiredIf, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::facts::hardware::mount_entries;
use quorate_system::process::{Command, Output, errno};
use quorate_system::scratch::Scratch;
use quorate_value::dict;
use std::path::Path;

/// The `mount` module.
pub struct Mount;

static SPEC: Spec = Spec::new("mount", "Mounts and unmounts file systems, and manages their entries in `fstab`.")
    .collection("ansible.posix")
    .params(&[
        Param::path("path").required().aliases(&["name"]).doc("The mount point."),
        Param::str("src").doc("The device, share or directory to mount."),
        Param::str("fstype").doc("The file system's type."),
        Param::str("opts").doc("Mount options."),
        Param::bool("opts_no_log").default_bool(false).doc("Hides the mount options in results."),
        Param::str("dump").default_str("0").doc("Whether `dump` backs up the file system: 0 or 1."),
        Param::str("passno").default_str("0").doc("Order in which `fsck` checks the file system at boot; 0 means never."),
        Param::str("state")
            .required()
            .choices(&["absent", "absent_from_fstab", "mounted", "present", "unmounted", "remounted", "ephemeral"])
            .doc("`mounted`: in `fstab` and mounted; `present`: in `fstab`; `ephemeral`: mounted, without `fstab`; `absent`: if it is in `fstab`, removed there, unmounted, and the mount point deleted; `unmounted`: unmounted, without a change of `fstab`."),
        Param::str("fstab").doc("Path of the file to use instead of `/etc/fstab`."),
        Param::bool("boot").default_bool(true).doc("Mounts the file system at boot. If false, adds the option `noauto`."),
        Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous `fstab`."),
    ])
    .required_if(&[
        RequiredIf::str("state", "mounted", &["src", "fstype"]),
        RequiredIf::str("state", "present", &["src", "fstype"]),
        RequiredIf::str("state", "ephemeral", &["src", "fstype"]),
    ]);

impl Module for Mount {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let fstab = args.str("fstab").unwrap_or("/etc/fstab");
        let path = args.text("path");
        if fstab.is_empty() || path.is_empty() {
            return Err(Failure::new("`path` and `fstab` must not be empty"));
        }
        // an empty field would shift the later ones
        let mut options = args.nonempty("opts").unwrap_or("defaults").to_owned();
        if !args.bool("boot") && !options.split(',').any(|option| option == "noauto") {
            options += ",noauto";
        }
        let entry = Entry {
            path,
            src: args.text("src"),
            fstype: args.text("fstype"),
            options: &options,
            dump: args.nonempty("dump").unwrap_or("0"),
            passno: args.nonempty("passno").unwrap_or("0"),
        };
        let mut task = Task { args, ctx, fstab, entry, backup: String::new() };
        let changed = match args.text("state") {
            "present" => task.write_entry()?,
            "absent_from_fstab" => task.remove_entry()?,
            "absent" => task.remove()?,
            "unmounted" => task.unmount()?,
            "mounted" => task.ensure_mounted()?,
            "remounted" => task.remount()?,
            _ => task.mount_ephemeral()?,
        };
        let backup = std::mem::take(&mut task.backup);
        let mut outcome = Outcome::changed_if(changed).with_all(dict! {
            "name" => path,
            "opts" => if args.bool("opts_no_log") { "VALUE_SPECIFIED_IN_NO_LOG_PARAMETER" } else { options.as_str() },
            "dump" => args.text("dump"),
            "passno" => args.text("passno"),
            "fstab" => fstab,
            "boot" => if args.bool("boot") { "yes" } else { "no" },
            "backup_file" => backup,
        });
        for key in ["src", "fstype"] {
            if let Some(value) = args.str(key) {
                outcome.set(key, value);
            }
        }
        Ok(outcome)
    }
}

/// A line of `fstab`.
#[derive(Debug, Clone, Copy)]
struct Entry<'a> {
    path: &'a str,
    src: &'a str,
    fstype: &'a str,
    options: &'a str,
    dump: &'a str,
    passno: &'a str,
}

impl Entry<'_> {
    fn line(&self) -> String {
        let words = [
            escape(self.src),
            escape(self.path),
            self.fstype.into(),
            escape(self.options),
            self.dump.into(),
            self.passno.into(),
        ];
        words.join(" ")
    }
}

fn escape(text: &str) -> String {
    text.replace(' ', "\\040")
}

/// Escapes all characters that separate fields or lines of `fstab`.
fn escape_all(text: &str) -> String {
    text.replace('\\', "\\134").replace(' ', "\\040").replace('\t', "\\011").replace('\n', "\\012")
}

fn with_password(command: Command, password: Option<&str>) -> Command {
    match password {
        Some(password) => command.env("PASSWD", password),
        None => command,
    }
}

struct Task<'a> {
    args: &'a Args,
    ctx: &'a Ctx,
    fstab: &'a str,
    entry: Entry<'a>,
    backup: String,
}

impl Task<'_> {
    fn change_fstab(&mut self, change: impl Fn(&str) -> String) -> Result<bool, Failure> {
        let before = match files::read_text(self.fstab) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
            Err(error) => return Err(files::io_failure("could not read", self.fstab, &error)),
        };
        let after = change(&before);
        if after == before {
            return Ok(false);
        }
        if !self.ctx.check {
            if self.args.bool("backup")
                && let Some(copy) = files::backup(self.fstab)?
            {
                self.backup = copy;
            }
            files::write_text(self.fstab, &after, &WantedAttributes::default())?;
        }
        Ok(true)
    }

    fn write_entry(&mut self) -> Result<bool, Failure> {
        let entry = self.entry;
        self.change_fstab(|text| with_entry(text, &entry))
    }

    fn remove_entry(&mut self) -> Result<bool, Failure> {
        let entry = self.entry;
        self.change_fstab(|text| without_entry(text, &entry))
    }

    /// The device that is mounted at the path. If there are several, the last one, which hides the others.
    fn mounted_device(&self) -> Option<String> {
        let table = std::fs::read_to_string("/proc/self/mounts").unwrap_or_default();
        let path = files::real_path(self.entry.path);
        mount_entries(&table).into_iter().rev().find(|entry| entry.mount == path).map(|entry| entry.device)
    }

    fn command(&self, words: &[&str]) -> Result<Command, Failure> {
        let program = self.ctx.program(words[0])?;
        Ok(self.ctx.command([program]).args(words[1..].iter().copied()).env("LC_ALL", "C"))
    }

    fn run(&self, words: &[&str]) -> Result<Output, Failure> {
        self.ctx.run(&self.command(words)?)
    }

    /// The options without the password of a CIFS share, and the password. `mount` passes the options to `mount.cifs`
    /// as an argument, which every user of the host can read, but `mount.cifs` also accepts a password in its
    /// environment.
    fn without_password<'o>(&self, options: &'o str, fstype: &str) -> (String, Option<&'o str>) {
        let helper =
            ["cifs", "smb3"].contains(&fstype) && self.ctx.which(&format!("mount.{fstype}")).is_some();
        let password = |option: &'o str| {
            let (name, value) = option.split_once('=')?;
            (helper && ["pass", "password"].contains(&name)).then_some(value)
        };
        let others: Vec<&str> = options.split(',').filter(|option| password(option).is_none()).collect();
        (others.join(","), options.rsplit(',').find_map(password))
    }

    /// The option `-T FILE` if the task uses another file than `/etc/fstab`.
    fn fstab_option(&self) -> Vec<&str> {
        if self.args.has("fstab") { vec!["-T", self.fstab] } else { vec![] }
    }

    fn remove(&mut self) -> Result<bool, Failure> {
        let changed = self.remove_entry()?;
        // what `fstab` lacks stays mounted
        if changed {
            self.unmount()?;
        }
        // delete the mount point; this fails if it is not empty
        if changed && !self.ctx.check && Path::new(self.entry.path).is_dir() {
            std::fs::remove_dir(self.entry.path)
                .map_err(|error| Failure::new(format!("Error rmdir {}: {error}", self.entry.path)))?;
        }
        Ok(changed)
    }

    fn unmount(&self) -> Result<bool, Failure> {
        if self.mounted_device().is_none() {
            return Ok(false);
        }
        if !self.ctx.check {
            let output = self.run(&["umount", self.entry.path])?;
            if !output.ok() {
                return Err(self.failure("unmounting", &output));
            }
        }
        Ok(true)
    }

    fn failure(&self, what: &str, output: &Output) -> Failure {
        let printed = output.stdout_text() + &output.stderr_text();
        Failure::new(format!("Error {what} {}: {printed}", self.entry.path))
    }

    /// Creates the mount point if it does not exist. Returns whether this was necessary.
    fn create_mount_point(&self) -> Result<bool, Failure> {
        if Path::new(self.entry.path).exists() {
            return Ok(false);
        }
        if !self.ctx.check {
            std::fs::create_dir_all(self.entry.path)
                .map_err(|error| Failure::new(format!("Error making dir {}: {error}", self.entry.path)))?;
        }
        Ok(true)
    }

    fn ensure_mounted(&mut self) -> Result<bool, Failure> {
        let created = self.create_mount_point()?;
        let before = files::read_text(self.fstab).unwrap_or_default();
        let written = self.write_entry()?;
        let mounted = self.mounted_device().is_some();
        if self.ctx.check {
            return Ok(created || written || !mounted);
        }
        let mut changed = created || written;
        let output = match (mounted, written) {
            (true, false) => return Ok(changed),
            (true, true) => {
                let mut words = vec!["mount", "-o", "remount"];
                words.extend(self.fstab_option());
                words.push(self.entry.path);
                let output = self.run(&words)?;
                if output.ok() {
                    output
                } else {
                    // some file systems cannot be remounted, so unmount and mount them
                    self.run(&["umount", self.entry.path])?;
                    self.mount()?
                }
            }
            (false, _) => self.mount()?,
        };
        changed |= !mounted;
        if output.ok() {
            return Ok(changed);
        }
        // restore `fstab` and remove the new directory if the file system cannot be mounted
        if written {
            files::write_text(self.fstab, &before, &WantedAttributes::default())?;
        }
        if created {
            std::fs::remove_dir(self.entry.path).ok(); // the failure below has the error that matters
        }
        Err(self.failure("mounting", &output))
    }

    fn mount(&self) -> Result<Output, Failure> {
        let mut words = vec!["mount"];
        words.extend(self.fstab_option());
        words.push(self.entry.path);
        self.run(&words)
    }

    fn remount(&self) -> Result<bool, Failure> {
        if !self.ctx.check {
            let mut words = vec!["mount", "-o"];
            let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap_or_default();
            let path = files::real_path(self.entry.path);
            let mounted = mount_entries(&mounts).into_iter().rfind(|entry| entry.mount == path);
            let fstype = mounted.map_or_default(|entry| entry.fstype);
            let (options, password) = self.without_password(self.args.text("opts"), &fstype);
            let options = if options.is_empty() { "remount".into() } else { format!("remount,{options}") };
            words.push(&options);
            words.extend(self.fstab_option());
            words.push(self.entry.path);
            let output = self.ctx.run(&with_password(self.command(&words)?, password))?;
            if !output.ok() {
                return Err(self.failure("remounting", &output));
            }
        }
        Ok(true)
    }

    fn mount_ephemeral(&self) -> Result<bool, Failure> {
        let current = self.mounted_device();
        if let Some(device) = current.as_ref().filter(|device| device.as_str() != self.entry.src) {
            return Err(Failure::new(format!(
                "Ephemeral mount point is already mounted with a different source: {device}"
            )));
        }
        self.create_mount_point()?;
        if !self.ctx.check {
            let given = self.args.nonempty("opts").unwrap_or("defaults");
            let (options, password) = self.without_password(given, self.entry.fstype);
            let options = if options.is_empty() { "defaults" } else { &options };
            // `mount` reads the options from a separate `fstab`, since they can contain a password
            let failed = |error: std::io::Error| {
                Failure::new(format!("could not write the mount options: {}", errno(&error)))
            };
            let scratch = Scratch::new(0).map_err(failed)?;
            let fields = [self.entry.src, self.entry.path, self.entry.fstype, options].map(escape_all);
            let line = format!("{} 0 0\n", fields.join(" "));
            let fstab = scratch.write("fstab", line.as_bytes()).map_err(failed)?;
            let mut words = vec!["mount", "-T", &fstab];
            if current.is_some() {
                words.extend(["-o", "remount"]);
            }
            words.push(self.entry.path);
            let output = self.ctx.run(&with_password(self.command(&words)?, password))?;
            if !output.ok() {
                return Err(self.failure("mounting", &output));
            }
        }
        Ok(true)
    }
}

/// Whether a line of `fstab` has the same mount point. Swap has none, so its device is compared.
fn is_same_mount(line: &str, entry: &Entry<'_>) -> bool {
    let Some(found) = mount_entries(line).into_iter().next() else { return false };
    if entry.path == "none" || entry.fstype == "swap" && found.fstype == "swap" {
        return found.mount == entry.path && found.device == entry.src;
    }
    found.mount == entry.path
}

fn with_entry(text: &str, entry: &Entry<'_>) -> String {
    let wanted = entry.line();
    let mut lines: Vec<String> = Vec::new();
    let mut done = false;
    for line in text.lines() {
        let is_own = is_same_mount(line, entry);
        done |= is_own;
        let stays = !is_own || line.split_whitespace().eq(wanted.split_whitespace());
        lines.push(if stays { line.to_owned() } else { wanted.clone() });
    }
    if !done {
        lines.push(wanted);
    }
    lines.iter().map(|line| format!("{line}\n")).collect()
}

fn without_entry(text: &str, entry: &Entry<'_>) -> String {
    text.lines().filter(|line| !is_same_mount(line, entry)).map(|line| format!("{line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENTRY: Entry<'_> = Entry {
        path: "/mnt/a b",
        src: "/dev/sdb1",
        fstype: "ext4",
        options: "defaults",
        dump: "0",
        passno: "2",
    };

    #[test]
    fn entries_are_added_changed_and_removed() {
        let base = "# mine\n/dev/sda1 / ext4 defaults 0 1\n";
        let one = with_entry(base, &ENTRY);
        assert_eq!(one, format!("{base}/dev/sdb1 /mnt/a\\040b ext4 defaults 0 2\n"));
        assert_eq!(with_entry(&one, &ENTRY), one);
        let spaced = one.replace("ext4 defaults 0 2", "ext4\tdefaults  0 2");
        assert_eq!(with_entry(&spaced, &ENTRY), spaced, "only the words count");
        let changed = with_entry(&one, &Entry { options: "noatime", ..ENTRY });
        assert!(changed.contains("ext4 noatime 0 2") && changed.starts_with(base));
        assert_eq!(without_entry(&changed, &ENTRY), base);
    }

    #[test]
    fn swap_entries_are_compared_by_device() {
        let swap =
            Entry { path: "none", src: "/dev/b", fstype: "swap", options: "sw", dump: "0", passno: "0" };
        let text = "/dev/a none swap sw 0 0\n";
        let both = with_entry(text, &swap);
        assert_eq!(both, "/dev/a none swap sw 0 0\n/dev/b none swap sw 0 0\n");
        assert_eq!(without_entry(&both, &swap), text);
    }
}
