//! `firewalld_info`: returns the zones of firewalld and their settings, from `firewall-cmd`.

use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::{Dict, Value, dict};

/// The `firewalld_info` module.
pub struct FirewalldInfo;

static SPEC: Spec = Spec::new("firewalld_info", "Returns the zones of firewalld and their settings.")
    .collection("ansible.posix")
    .params(&[
        Param::bool("active_zones")
            .default_bool(false)
            .doc("Returns only zones that have interfaces or sources."),
        Param::list("zones", ParamType::Str).doc("Returns only these zones."),
    ]);

impl Module for FirewalldInfo {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let program = ctx.program("firewall-cmd")?;
        let output_of = |words: &[&str]| {
            let command = ctx.command([program.as_str()]).args(words.iter().copied()).env("LC_ALL", "C");
            let output = ctx.run(&command)?;
            if output.ok() {
                return Ok(output.stdout_text().trim_end().to_owned());
            }
            let printed = output.stderr_text() + &output.stdout_text();
            Err(Failure::of_command(
                format!("cannot get the settings of firewalld: {}", printed.trim()),
                &output,
            ))
        };
        let active = args.bool("active_zones");
        let known: Vec<String> = if active {
            // indented lines have the interfaces and sources of a zone
            let zone = |line: &str| line.split_whitespace().next().unwrap_or_default().to_owned();
            output_of(&["--get-active-zones"])?
                .lines()
                .filter(|line| !line.starts_with(' '))
                .map(zone)
                .collect()
        } else {
            output_of(&["--get-zones"])?.split_whitespace().map(str::to_owned).collect()
        };
        let requested = args.strings("zones");
        let (found, undefined): (Vec<String>, Vec<String>) = if active || requested.is_empty() {
            (known, Vec::new())
        } else {
            requested.into_iter().partition(|zone| known.contains(zone))
        };
        let mut zones = Dict::new();
        for zone in &found {
            zones.insert(zone.as_str(), parse_zone(&output_of(&[&format!("--zone={zone}"), "--list-all"])?));
        }
        let info = dict! {
            "version" => output_of(&["--version"])?,
            "default_zone" => output_of(&["--get-default-zone"])?,
            "zones" => zones
        };
        let texts = |texts: &[String]| texts.iter().map(String::as_str).collect::<Value>();
        Ok(Outcome::ok()
            .with("active_zones", active)
            .with("collected_zones", texts(&found))
            .with("undefined_zones", texts(&undefined))
            .with("firewalld_info", info))
    }
}

/// Parses the output of `--list-all` for a zone.
fn parse_zone(text: &str) -> Dict {
    let mut found = Dict::new();
    let mut lines = text.lines().skip(1).peekable();
    while let Some(line) = lines.next() {
        let Some((name, value)) = line.trim().split_once(':') else { continue };
        let (name, value) = (name.replace(['-', ' '], "_"), value.trim());
        // rules are on separate, indented lines
        let mut indented = Vec::new();
        while let Some(line) = lines.next_if(|line| line.starts_with('\t')) {
            indented.push(line.trim());
        }
        let words = || value.split_whitespace();
        let parts = |text: &str, separator: char| text.split(separator).map(Value::from).collect::<Value>();
        let value: Value = match name.as_str() {
            "target" => value.trim_matches('%').into(),
            "icmp_block_inversion" | "forward" | "masquerade" => (value == "yes").into(),
            "ports" | "source_ports" => words().map(|port| parts(port, '/')).collect(),
            "forward_ports" => {
                let rules = words().chain(indented.iter().copied());
                let fields = |rule: &str| {
                    rule.split(':')
                        .map(|field| field.split_once('=').map_or(field, |(_, value)| value))
                        .collect::<Vec<_>>()
                        .join("\t")
                };
                rules.map(|rule| parts(&fields(rule), '\t')).collect()
            }
            "rich_rules" => indented.iter().copied().chain((!value.is_empty()).then_some(value)).collect(),
            "interfaces" | "sources" | "services" | "protocols" | "icmp_blocks" => words().collect(),
            // newer versions of firewalld print more settings, which the original module does not return
            _ => continue,
        };
        found.insert(name, value);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::to_json;

    #[test]
    fn printed_zones_are_parsed() {
        let text = "public (active)\n  target: default\n  ingress-priority: 0\n  icmp-block-inversion: no\n  interfaces: eth0 eth1\n  sources: \n  services: ssh dhcpv6-client\n  ports: 80/tcp 2379-2380/tcp\n  protocols: \n  forward: yes\n  masquerade: no\n  forward-ports: \n\tport=80:proto=tcp:toport=8080:toaddr=10.0.0.1\n  source-ports: \n  icmp-blocks: echo-request\n  rich rules: \n\trule family=\"ipv4\" source address=\"10.0.0.0/8\" accept\n\trule protocol value=\"icmp\" reject";
        assert_eq!(
            to_json(&Value::dict(parse_zone(text))),
            r#"{"target": "default", "icmp_block_inversion": false, "interfaces": ["eth0", "eth1"], "sources": [], "services": ["ssh", "dhcpv6-client"], "ports": [["80", "tcp"], ["2379-2380", "tcp"]], "protocols": [], "forward": true, "masquerade": false, "forward_ports": [["80", "tcp", "8080", "10.0.0.1"]], "source_ports": [], "icmp_blocks": ["echo-request"], "rich_rules": ["rule family=\"ipv4\" source address=\"10.0.0.0/8\" accept", "rule protocol value=\"icmp\" reject"]}"#
        );
    }
}
