//! `firewalld`: manages services, ports, rules and zones of firewalld with `firewall-cmd`, or with
//! `firewall-offline-cmd` if the daemon does not run.

use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::str_of;

/// The `firewalld` module.
pub struct Firewalld;

static SPEC: Spec = Spec::new("firewalld", "Manages services, ports, rules and zones of firewalld.")
    .collection("ansible.posix")
    .params(&[
        Param::str("service").doc("Name of a service, as `firewall-cmd --get-services` shows it."),
        Param::str("protocol").doc("A protocol, such as `vrrp`."),
        Param::str("port").doc("A port or a range of ports, with the protocol: `2379-2380/tcp`."),
        Param::list("port_forward", ParamType::Dict)
            .options(&[
                Param::str("port").required().doc("Port on which the traffic arrives."),
                Param::str("proto").required().choices(&["udp", "tcp"]).doc("Protocol of the traffic."),
                Param::str("toport").required().doc("Port to which the traffic is forwarded."),
                Param::str("toaddr").doc("Address to which the traffic is forwarded."),
            ])
            .doc("A port whose traffic is forwarded to another port or address."),
        Param::str("rich_rule").doc("A rule in the rich language of firewalld."),
        Param::str("source").doc("A network that belongs to the zone."),
        Param::str("interface").doc("An interface that belongs to the zone."),
        Param::str("icmp_block").doc("An ICMP type to block."),
        Param::bool("icmp_block_inversion")
            .doc("Whether the zone allows only the ICMP types in its block list, instead of blocking them."),
        Param::bool("forward").doc("Whether traffic passes between the interfaces of the zone."),
        Param::bool("masquerade").doc("Whether the zone masquerades outgoing traffic."),
        Param::str("target")
            .choices(&["default", "ACCEPT", "DROP", "%%REJECT%%"])
            .doc("What to do with traffic that no rule matches."),
        Param::str("zone").doc("The zone. Default: firewalld's default zone."),
        Param::bool("permanent").default_bool(false).doc("Changes the permanent configuration."),
        Param::bool("immediate")
            .default_bool(false)
            .doc("Changes the running configuration. Always the case if `permanent` is false."),
        Param::str("state").required().choices(&["absent", "disabled", "enabled", "present"]).doc(
            "`enabled` or `disabled` for a setting of a zone, `present` or `absent` for the zone itself.",
        ),
        Param::int("timeout")
            .default_int(0)
            .doc("Seconds after which firewalld removes the setting again; 0 means never."),
        Param::bool("offline").default_bool(false).doc(
            "If firewalld does not run, changes only the permanent configuration, even with `immediate`.",
        ),
    ])
    .mutually_exclusive(&[&[
        "icmp_block",
        "icmp_block_inversion",
        "service",
        "protocol",
        "port",
        "port_forward",
        "rich_rule",
        "interface",
        "forward",
        "masquerade",
        "source",
        "target",
    ]])
    .required_by(&[("interface", &["zone"]), ("target", &["zone"])])
    .visible_to_others();

impl Module for Firewalld {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let online = ctx.run(&ctx.command([ctx.program("firewall-cmd")?]).arg("--state"))?.ok();
        let permanent = args.bool("permanent");
        let mut immediate = args.bool("immediate") || !permanent;
        if !online {
            if immediate && !(permanent && args.bool("offline")) {
                return Err(Failure::new(
                    "firewall is not currently running, unable to perform immediate actions without a running firewall daemon",
                ));
            }
            immediate = false;
        } else if args.bool("offline") && !permanent {
            return Err(Failure::new("offline cannot be enabled unless permanent changes are allowed"));
        }
        let firewall = FirewallCmd { ctx, online };
        let zone = match args.nonempty("zone") {
            Some(zone) => zone.to_owned(),
            None => firewall.output_of(false, &["--get-default-zone"])?,
        };
        let mut messages = vec![
            match (permanent, immediate) {
                (true, true) => "Permanent and Non-Permanent(immediate) operation",
                (true, false) => "Permanent operation",
                (false, _) => "Non-permanent operation",
            }
            .to_owned(),
        ];
        let changed = if let Some(setting) = Setting::of(args)? {
            let state = args.text("state");
            if matches!(state, "absent" | "present") && setting.option != "target" {
                return Err(Failure::new(
                    "absent and present state can only be used in zone level operations",
                ));
            }
            setting.apply(&firewall, args, &zone, permanent, immediate)?
        } else {
            set_zone_state(&firewall, args, &zone, permanent, immediate)?
        };
        messages.extend(changed.clone());
        if !online {
            messages.push("(offline operation: only on-disk configs were altered)".into());
        }
        Ok(Outcome::changed_if(changed.is_some()).msg(messages.join(", ")))
    }
}

/// Runs `firewall-cmd`, or `firewall-offline-cmd` if the daemon does not run.
struct FirewallCmd<'a> {
    ctx: &'a Ctx,
    online: bool,
}

impl FirewallCmd<'_> {
    fn run(&self, permanent: bool, words: &[&str]) -> Result<quorate_system::process::Output, Failure> {
        let program = self.ctx.program(if self.online { "firewall-cmd" } else { "firewall-offline-cmd" })?;
        let option = (permanent && self.online).then_some("--permanent");
        let command = self.ctx.command([program]).args(option).args(words.iter().copied());
        self.ctx.run(&command.env("LC_ALL", "C"))
    }

    fn output_of(&self, permanent: bool, words: &[&str]) -> Result<String, Failure> {
        let output = self.run(permanent, words)?;
        if output.ok() {
            return Ok(output.stdout_text().trim().to_owned());
        }
        Err(failure(&output))
    }

    /// The result of a `--query-…` option: the exit status is 0 for yes, 1 for no, anything else for an error.
    fn has(&self, permanent: bool, words: &[&str]) -> Result<bool, Failure> {
        let output = self.run(permanent, words)?;
        match output.rc {
            0 => Ok(true),
            1 => Ok(false),
            _ => Err(failure(&output)),
        }
    }
}

fn failure(output: &quorate_system::process::Output) -> Failure {
    let (out, err) = (output.stdout_text(), output.stderr_text());
    let text = if err.trim().is_empty() { out } else { err };
    let why = text.trim().trim_start_matches("Error: ");
    Failure::of_command(format!("ERROR: Exception caught: {why}"), output)
}

/// A setting of a zone.
struct Setting {
    /// The option, as in `--add-OPTION`.
    option: &'static str,
    /// The value, as in `--add-OPTION=VALUE`; switches have none.
    value: Option<String>,
    /// Whether the zone should have the setting with `state: enabled`. False for switches such as `masquerade: false`.
    present: bool,
}

impl Setting {
    fn of(args: &Args) -> Result<Option<Self>, Failure> {
        let valued = [
            ("service", "service"),
            ("protocol", "protocol"),
            ("port", "port"),
            ("rich_rule", "rich-rule"),
            ("source", "source"),
            ("interface", "interface"),
            ("icmp_block", "icmp-block"),
            ("target", "target"),
        ];
        for (name, option) in valued {
            if let Some(value) = args.nonempty(name) {
                if option == "port" && !value.contains('/') {
                    return Err(Failure::new("improper port format (missing protocol?)"));
                }
                return Ok(Some(Self { option, value: Some(value.to_owned()), present: true }));
            }
        }
        let switches = [
            ("icmp_block_inversion", "icmp-block-inversion"),
            ("forward", "forward"),
            ("masquerade", "masquerade"),
        ];
        for (name, option) in switches {
            if let Some(present) = args.flag(name) {
                return Ok(Some(Self { option, value: None, present }));
            }
        }
        let forwards = args.dicts("port_forward");
        let [forward] = forwards.as_slice() else {
            if forwards.is_empty() {
                return Ok(None);
            }
            return Err(Failure::new("Only one port forward supported at a time"));
        };
        let (port, proto, to) = (forward.text("port"), forward.text("proto"), forward.text("toport"));
        let value = format!("port={port}:proto={proto}:toport={to}:toaddr={}", forward.text("toaddr"));
        Ok(Some(Self { option: "forward-port", value: Some(value), present: true }))
    }

    /// Changes the setting if necessary. Returns the message about the change, or `None` if nothing has changed.
    fn apply(
        &self,
        firewall: &FirewallCmd<'_>,
        args: &Args,
        zone: &str,
        permanent: bool,
        immediate: bool,
    ) -> Result<Option<String>, Failure> {
        let wanted = matches!(args.text("state"), "enabled" | "present") == self.present;
        let zone_word = format!("--zone={zone}");
        if self.option == "target" {
            return self.set_target(firewall, zone, permanent, wanted);
        }
        let word = |verb: &str| match &self.value {
            Some(value) => format!("--{verb}-{}={value}", self.option),
            None => format!("--{verb}-{}", self.option),
        };
        // an interface is in one zone at a time, so it is moved
        let add = if self.option == "interface" { "change" } else { "add" };
        let verb = if wanted { add } else { "remove" };
        let mut changed = false;
        for in_permanent_config in
            [permanent.then_some(true), immediate.then_some(false)].into_iter().flatten()
        {
            if firewall.has(in_permanent_config, &[&zone_word, &word("query")])? == wanted {
                continue;
            }
            changed = true;
            if !firewall.ctx.check {
                let mut words = vec![zone_word.clone(), word(verb)];
                if let Some(seconds) =
                    args.int("timeout").filter(|&it| it > 0 && !in_permanent_config && wanted)
                {
                    words.push(format!("--timeout={seconds}"));
                }
                firewall
                    .output_of(in_permanent_config, &words.iter().map(String::as_str).collect::<Vec<_>>())?;
            }
        }
        let state = args.text("state");
        let value = self.value.as_deref().unwrap_or_default();
        let (action, preposition) = if wanted { ("Added", "to") } else { ("Removed", "from") };
        Ok(changed.then(|| match self.option {
            "source" => format!("{action} {value} {preposition} zone {zone}"),
            "interface" if wanted => format!("Changed {value} to zone {zone}"),
            "interface" => format!("Removed {value} from zone {zone}"),
            "masquerade" | "forward" => format!("{action} {} {preposition} zone {zone}", self.option),
            "icmp-block-inversion" => {
                format!("Changed icmp-block-inversion {} to {state}", str_of(&self.present.into()))
            }
            "rich-rule" => format!("Changed rich_rule {value} to {state}"),
            "forward-port" => format!("Changed port_forward {value} to {state}"),
            option => format!("Changed {option} {value} to {state}"),
        }))
    }

    /// Changes the target of a zone, which is only in the permanent configuration. If it is removed, the target is
    /// `default`.
    fn set_target(
        &self,
        firewall: &FirewallCmd<'_>,
        zone: &str,
        permanent: bool,
        wanted: bool,
    ) -> Result<Option<String>, Failure> {
        if !permanent {
            return Err(Failure::new("Zone targets must be permanent. Set the \"permanent\" flag."));
        }
        let zone_word = format!("--zone={zone}");
        let wanted_target = self.value.as_deref().unwrap_or("default");
        let now = firewall.output_of(true, &[&zone_word, "--get-target"])?;
        // some versions print `%%REJECT%%`, others `REJECT`
        let is = |target: &str| now.trim_matches('%') == target.trim_matches('%');
        if wanted == is(wanted_target) {
            return Ok(None);
        }
        let next = if wanted { wanted_target } else { "default" };
        if !firewall.ctx.check {
            firewall.output_of(true, &[&zone_word, &format!("--set-target={next}")])?;
        }
        Ok(Some(if wanted {
            format!("Set zone {zone} target to {wanted_target}")
        } else {
            format!("Reset zone {zone} target to default")
        }))
    }
}

/// Creates or deletes the zone itself: `present` or `absent` without a setting.
fn set_zone_state(
    firewall: &FirewallCmd<'_>,
    args: &Args,
    zone: &str,
    permanent: bool,
    immediate: bool,
) -> Result<Option<String>, Failure> {
    let wanted = match args.text("state") {
        "present" => true,
        "absent" => false,
        _ => {
            return Err(Failure::new(
                "`state: enabled` and `state: disabled` need a setting to change, such as `service` or `port`",
            ));
        }
    };
    if immediate || !permanent {
        return Err(Failure::new(
            "Zone operations must be permanent. Make sure you didn't set the 'permanent' flag to 'false' or the 'immediate' flag to 'true'.",
        ));
    }
    if args.nonempty("zone").is_none() {
        return Err(Failure::new("`state: present` and `state: absent` need `zone`"));
    }
    let present = firewall.output_of(true, &["--get-zones"])?.split_whitespace().any(|it| it == zone);
    if present == wanted {
        return Ok(None);
    }
    if !firewall.ctx.check {
        let verb = if wanted { "new" } else { "delete" };
        firewall.output_of(true, &[&format!("--{verb}-zone={zone}")])?;
    }
    let action = if wanted { "Added" } else { "Removed" };
    Ok(Some(format!("{action} zone {zone}, Changed zone {zone} to {}", args.text("state"))))
}
