//! `lvg`: manages LVM volume groups with the LVM programs.

use quorate_module::args::Args;
use quorate_module::files::real_path;
use quorate_module::spec::{Param, ParamType, RequiredIf, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::Output;
use quorate_system::shlex;
use std::path::Path;

/// The `lvg` module.
pub struct Lvg;

static SPEC: Spec = Spec::new("lvg", "Creates, changes or removes an LVM volume group.")
    .collection("community.general")
    .params(&[
        Param::str("vg").operand().required().doc("Name of the volume group."),
        Param::list("pvs", ParamType::Str)
            .operand()
            .doc("Devices for the physical volumes of the volume group."),
        Param::str("pesize")
            .default_str("4")
            .doc("Size of the physical extents, in megabytes or with a unit."),
        Param::str("pv_options").default_str("").doc("Options for `pvcreate`."),
        Param::bool("pvresize")
            .default_bool(false)
            .doc("Grows the physical volumes to the size of their devices."),
        Param::str("vg_options").default_str("").doc("Options for `vgcreate`."),
        Param::str("state")
            .choices(&["absent", "present", "active", "inactive"])
            .default_str("present")
            .doc("Whether the volume group should exist and be active."),
        Param::bool("force")
            .default_bool(false)
            .doc("Removes the volume group even if it has logical volumes."),
        Param::bool("reset_vg_uuid").default_bool(false).doc("Gives the volume group a new UUID."),
        Param::bool("reset_pv_uuid").default_bool(false).doc("Gives the physical volumes new UUIDs."),
        Param::bool("remove_extra_pvs")
            .default_bool(true)
            .doc("Removes physical volumes that are not in `pvs`."),
    ])
    .required_if(&[RequiredIf::bool("reset_pv_uuid", true, &["pvs"])])
    .visible_to_others();

impl Module for Lvg {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        Task { args, ctx, vg: args.text("vg") }.run()
    }
}

struct Task<'a> {
    args: &'a Args,
    ctx: &'a Ctx,
    vg: &'a str,
}

impl Task<'_> {
    fn run_lvm(&self, words: &[&str]) -> Result<Output, Failure> {
        let program = self.ctx.program(words[0])?;
        self.ctx
            .run(&self.ctx.command([program.as_str()]).args(words[1..].iter().copied()).env("LC_ALL", "C"))
    }

    fn run_ok(&self, words: &[&str], msg: &str) -> Result<String, Failure> {
        let output = self.run_lvm(words)?;
        if output.ok() {
            return Ok(output.stdout_text());
        }
        Err(Failure::new(msg).with("rc", output.rc).with("err", output.stderr_text()))
    }

    /// All physical volumes, each with its volume group.
    fn physical_volumes(&self) -> Result<Vec<(String, String)>, Failure> {
        let stdout = self.run_ok(
            &["pvs", "--noheadings", "-o", "pv_name,vg_name", "--separator", ";"],
            "Failed executing pvs command.",
        )?;
        Ok(stdout
            .lines()
            .filter_map(|line| line.trim().split_once(';'))
            .map(|(name, vg)| (real_path(name), vg.trim().to_owned()))
            .collect())
    }

    fn run(&self) -> Result<Outcome, Failure> {
        let (args, check) = (self.args, self.ctx.check);
        let state = args.text("state");
        let wanted: Vec<String> = args.strings("pvs").iter().map(|device| real_path(device)).collect();
        for (device, device_arg) in wanted.iter().zip(args.strings("pvs")) {
            if !Path::new(device).exists() {
                return Err(Failure::new(format!("Device {device_arg} not found.")));
            }
        }
        let listed = self.run_ok(
            &["vgs", "--noheadings", "-o", "vg_name,pv_count,lv_count,vg_attr", "--separator", ";"],
            "Failed executing vgs command.",
        )?;
        let existing = listed.lines().find_map(|line| {
            let fields: Vec<String> = line.trim().split(';').map(str::to_owned).collect();
            (fields.first().map(String::as_str) == Some(self.vg)).then_some(fields)
        });
        let Some(fields) = existing else {
            if matches!(state, "absent" | "inactive") {
                return if state == "absent" {
                    Ok(Outcome::ok())
                } else {
                    Err(Failure::new(format!("Volume group {} does not exist.", self.vg)))
                };
            }
            if wanted.is_empty() {
                return Err(Failure::new("No physical volumes given."));
            }
            self.check_unused(&wanted, "")?;
            if !check {
                self.create(&wanted)?;
            }
            return Ok(Outcome::changed());
        };
        if state == "absent" {
            let volumes: i64 = fields.get(2).and_then(|count| count.parse().ok()).unwrap_or(0);
            if volumes > 0 && !args.bool("force") {
                return Err(Failure::new(format!(
                    "Refuse to remove non-empty volume group {} without force=true",
                    self.vg
                )));
            }
            if !check {
                self.run_ok(
                    &["vgremove", "--force", self.vg],
                    &format!("Failed to remove volume group {}", self.vg),
                )?;
            }
            return Ok(Outcome::changed());
        }
        let mut changed = false;
        if matches!(state, "active" | "inactive") {
            changed |= self.activate(state == "active")?;
        }
        let own: Vec<String> = self
            .physical_volumes()?
            .into_iter()
            .filter(|(_, vg)| vg == self.vg)
            .map(|(name, _)| name)
            .collect();
        for (reset, program, devices) in [
            ("reset_vg_uuid", "vgchange", vec![self.vg.to_owned()]),
            ("reset_pv_uuid", "pvchange", wanted.clone()),
        ] {
            if args.bool(reset) {
                changed = true;
                if !check {
                    for device in &devices {
                        self.run_ok(&[program, "-u", device], &format!("{program} failed for {device}"))?;
                    }
                }
            }
        }
        if !wanted.is_empty() {
            changed |= self.set_devices(&own, &wanted)?;
        }
        Ok(Outcome::changed_if(changed))
    }

    /// Returns a failure if a device is in another volume group than `own`.
    fn check_unused(&self, devices: &[String], own: &str) -> Result<(), Failure> {
        for (name, vg) in self.physical_volumes()? {
            if devices.contains(&name) && !vg.is_empty() && vg != own {
                return Err(Failure::new(format!("Device {name} is already in {vg} volume group.")));
            }
        }
        Ok(())
    }

    fn options(&self, name: &str) -> Result<Vec<String>, Failure> {
        Ok(shlex::split(self.args.text(name))?)
    }

    fn create_physical_volumes(&self, devices: &[String]) -> Result<(), Failure> {
        for device in devices {
            let options = self.options("pv_options")?;
            let mut words = vec!["pvcreate"];
            words.extend(options.iter().map(String::as_str));
            words.extend(["-f", device]);
            self.run_ok(&words, &format!("Creating physical volume '{device}' failed"))?;
        }
        Ok(())
    }

    fn create(&self, devices: &[String]) -> Result<(), Failure> {
        self.create_physical_volumes(devices)?;
        let options = self.options("vg_options")?;
        let mut words = vec!["vgcreate"];
        words.extend(options.iter().map(String::as_str));
        words.extend(["-s", self.args.text("pesize"), self.vg]);
        words.extend(devices.iter().map(String::as_str));
        self.run_ok(&words, &format!("Creating volume group '{}' failed", self.vg)).map(drop)
    }

    fn activate(&self, wanted: bool) -> Result<bool, Failure> {
        let stdout =
            self.run_ok(&["lvs", "--noheadings", "-o", "lv_attr", self.vg], "Failed executing lvs command.")?;
        let active = |line: &str| line.trim().as_bytes().get(4) == Some(&b'a');
        let lines: Vec<&str> = stdout.lines().filter(|line| !line.trim().is_empty()).collect();
        if lines.iter().all(|line| active(line) == wanted) {
            return Ok(false);
        }
        if !self.ctx.check {
            let flag = if wanted { "y" } else { "n" };
            self.run_ok(
                &["vgchange", "--activate", flag, self.vg],
                &format!("Failed to change the activation of volume group {}", self.vg),
            )?;
        }
        Ok(true)
    }

    fn set_devices(&self, own: &[String], wanted: &[String]) -> Result<bool, Failure> {
        let add: Vec<String> = wanted.iter().filter(|it| !own.contains(it)).cloned().collect();
        let remove: Vec<String> = if self.args.bool("remove_extra_pvs") {
            own.iter().filter(|it| !wanted.contains(it)).cloned().collect()
        } else {
            Vec::new()
        };
        let mut changed = !add.is_empty() || !remove.is_empty();
        if !add.is_empty() {
            self.check_unused(&add, self.vg)?;
            if !self.ctx.check {
                self.create_physical_volumes(&add)?;
                let mut words = vec!["vgextend", self.vg];
                words.extend(add.iter().map(String::as_str));
                self.run_ok(&words, &format!("Unable to extend {} by {}.", self.vg, add.join(" ")))?;
            }
        }
        if !remove.is_empty() && !self.ctx.check {
            let mut words = vec!["vgreduce", "--force", self.vg];
            words.extend(remove.iter().map(String::as_str));
            self.run_ok(&words, &format!("Unable to reduce {} by {}.", self.vg, remove.join(" ")))?;
        }
        if self.args.bool("pvresize") {
            for device in wanted.iter().filter(|it| own.contains(it)) {
                changed |= self.grow_physical_volume(device)?;
            }
        }
        Ok(changed)
    }

    fn grow_physical_volume(&self, device: &str) -> Result<bool, Failure> {
        let stdout = self.run_ok(
            &[
                "pvs",
                "--noheadings",
                "--units",
                "b",
                "--nosuffix",
                "-o",
                "dev_size,pv_size,pe_start,vg_extent_size",
                "--separator",
                ";",
                device,
            ],
            "Failed executing pvs command.",
        )?;
        let numbers: Vec<i64> =
            stdout.trim().split(';').filter_map(|field| field.trim().parse().ok()).collect();
        let [whole, size, start, extent] = numbers.as_slice() else { return Ok(false) };
        // a device that is larger by less than one extent cannot be used any further
        if whole - (size + start) <= *extent {
            return Ok(false);
        }
        if !self.ctx.check {
            self.run_ok(&["pvresize", device], &format!("Failed executing pvresize {device}"))?;
        }
        Ok(true)
    }
}
