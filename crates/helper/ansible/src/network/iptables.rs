//! `iptables`: manages rules, chains and policies of the packet filter.
//!
//! **Invariant:** the arguments of a rule have the same order as in Ansible, so that `-C` finds rules that Ansible has
//! created.

use quorate_module::args::Args;
use quorate_module::spec::{ConstValue, Param, ParamType, RequiredIf, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::Output;
use quorate_value::Value;

/// The `iptables` module.
pub struct Iptables;

static SPEC: Spec =
    Spec::new("iptables", "Manages rules, chains and policies of the packet filter (iptables).")
        .params(&[
            Param::str("table")
                .choices(&["filter", "nat", "mangle", "raw", "security"])
                .default_str("filter")
                .doc("Table that contains the chain."),
            Param::str("state")
                .choices(&["absent", "present"])
                .default_str("present")
                .doc("Whether the rule should exist."),
            Param::str("action")
                .choices(&["append", "insert"])
                .default_str("append")
                .doc("Where to add a new rule: `append` at the end of the chain, `insert` at the beginning or at `rule_num`."),
            Param::str("ip_version")
                .choices(&["ipv4", "ipv6", "both"])
                .default_str("ipv4")
                .doc("IP version of the packets."),
            Param::str("chain").operand().doc("Name of the chain."),
            Param::str("rule_num").operand().doc("Position of a new rule in the chain, with `action: insert`."),
            Param::str("protocol")
                .doc("The protocol, such as `tcp`. A `!` in front of this and most other values negates the match."),
            Param::str("wait").operand().doc("Seconds to wait while another program changes the packet filter."),
            Param::str("source").doc("Source addresses."),
            Param::str("to_source").doc("New source address, for `jump: SNAT`."),
            Param::str("destination").doc("Destination addresses."),
            Param::str("to_destination").doc("New destination address, for `jump: DNAT`."),
            Param::list("match", ParamType::Str).default(ConstValue::List(&[])).doc("Match extensions to load, such as `comment`."),
            Param::new("tcp_flags", ParamType::Dict)
                .options(&[
                    Param::list("flags", ParamType::Str).doc("Flags to check."),
                    Param::list("flags_set", ParamType::Str).doc("Flags that must be set. The other flags in `flags` must be unset."),
                ])
                .doc("TCP flags to check, and which of them must be set."),
            Param::str("jump").doc("What to do with the packet: a target, such as `ACCEPT`, or a chain."),
            Param::str("gateway").doc("Address to which `jump: TEE` sends a copy of the packet."),
            Param::str("log_prefix").doc("Text at the beginning of each log line."),
            Param::str("log_level")
                .choices(&[
                    "0", "1", "2", "3", "4", "5", "6", "7", "emerg", "alert", "crit", "error", "warning",
                    "notice", "info", "debug",
                ])
                .doc("Level of the log lines."),
            Param::str("goto").doc("Chain in which to continue, without returning to this one."),
            Param::str("in_interface").doc("Interface on which the packet arrives."),
            Param::str("out_interface").doc("Interface through which the packet leaves."),
            Param::str("fragment").doc("Matches only the second and further fragments of fragmented packets."),
            Param::str("set_counters").doc("Packet and byte counters of the new rule."),
            Param::str("source_port").doc("Source port, or range of ports."),
            Param::str("destination_port").doc("Destination port, or range of ports."),
            Param::list("destination_ports", ParamType::Str).default(ConstValue::List(&[])).doc("Several destination ports or ranges."),
            Param::str("to_ports").doc("New destination port or range, for `jump: REDIRECT`."),
            Param::str("set_dscp_mark").doc("DSCP value to set in the packet."),
            Param::str("set_dscp_mark_class").doc("DSCP class to set in the packet."),
            Param::str("comment").doc("Comment to store in the rule."),
            Param::list("ctstate", ParamType::Str).default(ConstValue::List(&[])).doc("Connection states to match, such as `ESTABLISHED`."),
            Param::str("src_range").doc("A range of source addresses."),
            Param::str("dst_range").doc("A range of destination addresses."),
            Param::str("match_set").doc("Name of an `ipset` set to match."),
            Param::str("match_set_flags")
                .choices(&["src", "dst", "src,dst", "dst,src", "src,src", "dst,dst"])
                .doc("Which addresses of the packet to look up in the set."),
            Param::str("limit").doc("Maximum average rate of matches, such as `10/minute`."),
            Param::str("limit_burst").doc("Number of matches before the limit applies."),
            Param::str("uid_owner").doc("User whose process sent the packet."),
            Param::str("gid_owner").doc("Group whose process sent the packet."),
            Param::str("reject_with").doc("Type of error packet that `jump: REJECT` sends."),
            Param::str("icmp_type").doc("ICMP type to match."),
            Param::str("syn")
                .choices(&["ignore", "match", "negate"])
                .default_str("ignore")
                .doc("`match`: only packets that open a TCP connection; `negate`: only all other packets."),
            Param::bool("flush").default_bool(false).doc("Deletes all rules of the chain or of the table."),
            Param::str("policy")
                .choices(&["ACCEPT", "DROP", "QUEUE", "RETURN"])
                .doc("Policy of the chain, for packets that no rule matches."),
            Param::bool("chain_management").default_bool(false).doc("Creates or deletes the chain itself."),
            Param::bool("numeric").default_bool(false).doc("Lists rules without resolving names."),
        ])
        .mutually_exclusive(&[&["set_dscp_mark", "set_dscp_mark_class"], &["flush", "policy"]])
        .required_if(&[
            RequiredIf::str("jump", "TEE", &["gateway"]),
            RequiredIf::str("jump", "tee", &["gateway"]),
            RequiredIf::bool("flush", false, &["chain"]),
        ])
        .required_by(&[("set_dscp_mark", &["jump"]), ("set_dscp_mark_class", &["jump"])]);

impl Module for Iptables {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let jump = args.str("jump");
        if (args.has("log_prefix") || args.has("log_level")) && jump.is_some_and(|jump| jump != "LOG") {
            return Err(Failure::new("Logging options can only be used with the LOG jump target."));
        }
        let rule = rule_args(args);
        let programs: &[&str] = match args.text("ip_version") {
            "ipv4" => &["iptables"],
            "ipv6" => &["ip6tables"],
            _ => &["iptables", "ip6tables"],
        };
        let mut changed = false;
        for name in programs {
            let filter = Filter { args, ctx, program: ctx.program(name)?, rule: &rule };
            changed |= filter.apply()?;
        }
        let given = |name: &str| args.value(name).cloned().unwrap_or(Value::Null);
        Ok(Outcome::changed_if(changed)
            .with("ip_version", given("ip_version"))
            .with("table", given("table"))
            .with("chain", given("chain"))
            .with("flush", args.bool("flush"))
            .with("rule", rule.join(" "))
            .with("state", given("state"))
            .with("chain_management", args.bool("chain_management"))
            .with("wait", given("wait")))
    }
}

struct Filter<'a> {
    args: &'a Args,
    ctx: &'a Ctx,
    program: String,
    rule: &'a [String],
}

impl Filter<'_> {
    fn run(&self, verb: &str, position: Option<&str>, rule: bool) -> Result<(String, Output), Failure> {
        let mut command = self.ctx.command([self.program.as_str(), "-t", self.args.text("table"), verb]);
        if let Some(chain) = self.args.str("chain") {
            command = command.arg(chain);
        }
        command = command.args(position);
        if let (Some(seconds), true) = (self.args.str("wait"), verb != "-L") {
            command = command.args(["-w", seconds]);
        }
        if rule {
            command = command.args(self.rule.iter().cloned());
        }
        if verb == "-P" {
            command = command.args(self.args.str("policy"));
        }
        if verb == "-L" && self.args.bool("numeric") {
            command = command.arg("-n");
        }
        command = command.env("LC_ALL", "C");
        Ok((command.display(), self.ctx.run(&command)?))
    }

    fn run_ok(&self, verb: &str, position: Option<&str>, rule: bool) -> Result<String, Failure> {
        let (line, output) = self.run(verb, position, rule)?;
        if output.ok() {
            return Ok(output.stdout_text());
        }
        Err(Failure::of_command(output.stderr_text().trim_end(), &output).with("cmd", line))
    }

    /// Applies the task's settings. Returns whether anything has changed.
    fn apply(&self) -> Result<bool, Failure> {
        let (args, apply) = (self.args, !self.ctx.check);
        let present = args.text("state") == "present";
        if args.bool("flush") {
            if apply {
                self.run_ok("-F", None, false)?;
            }
            return Ok(true);
        }
        if let Some(policy) = args.str("policy") {
            let listed = self.run_ok("-L", None, false)?;
            let current = listed
                .lines()
                .next()
                .and_then(|line| line.split_once("(policy "))
                .and_then(|(_, rest)| rest.split([' ', ')']).next())
                .ok_or_else(|| Failure::new("Can't detect current policy"))?;
            if current != policy && apply {
                self.run_ok("-P", None, false)?;
            }
            return Ok(current != policy);
        }
        if self.rule.is_empty() {
            let exists = self.run("-L", None, false)?.1.ok();
            if exists != present && args.bool("chain_management") && apply {
                self.run_ok(if present { "-N" } else { "-X" }, None, false)?;
            }
            return Ok(exists != present);
        }
        let exists = self.run("-C", None, true)?.1.ok();
        if exists != present && apply {
            let position = args.str("rule_num");
            match (present, args.text("action")) {
                (false, _) => self.run_ok("-D", None, true)?,
                (true, "insert") => self.run_ok("-I", position, true)?,
                (true, _) => self.run_ok("-A", None, true)?,
            };
        }
        Ok(exists != present)
    }
}

/// The arguments of the rule.
fn rule_args(args: &Args) -> Vec<String> {
    let mut rule = Rule { args, words: Vec::new() };
    let matches = args.strings("match");
    let is_loaded = |name: &str| matches.iter().any(|it| it == name);
    for (name, flag) in [("protocol", "-p"), ("source", "-s"), ("destination", "-d")] {
        rule.param(name, flag);
    }
    for name in &matches {
        rule.load(name);
    }
    if let Some(flags) = args.sub("tcp_flags")
        && args.dict("tcp_flags").is_some_and(|d| !d.is_empty())
        && flags.has("flags")
        && flags.has("flags_set")
    {
        rule.push(&["--tcp-flags", &flags.strings("flags").join(","), &flags.strings("flags_set").join(",")]);
    }
    rule.param("jump", "-j");
    if args.str("jump").is_some_and(|jump| jump.eq_ignore_ascii_case("tee")) {
        rule.param("gateway", "--gateway");
    }
    rule.param("log_prefix", "--log-prefix");
    rule.param("log_level", "--log-level");
    rule.param("to_destination", "--to-destination");
    if !args.list("destination_ports").is_empty() {
        rule.load("multiport");
        rule.push(&["--dports", &args.strings("destination_ports").join(",")]);
    }
    for (name, flag) in [
        ("to_source", "--to-source"),
        ("goto", "-g"),
        ("in_interface", "-i"),
        ("out_interface", "-o"),
        ("fragment", "-f"),
        ("set_counters", "-c"),
        ("source_port", "--source-port"),
        ("destination_port", "--destination-port"),
        ("to_ports", "--to-ports"),
    ] {
        rule.param(name, flag);
    }
    for (name, flag) in [("set_dscp_mark", "--set-dscp"), ("set_dscp_mark_class", "--set-dscp-class")] {
        if args.has(name) {
            rule.param(name, flag);
            rule.push(&["-j", "DSCP"]);
        }
    }
    match args.text("syn") {
        "match" => rule.push(&["--syn"]),
        "negate" => rule.push(&["!", "--syn"]),
        _ => {}
    }
    let states = args.strings("ctstate").join(",");
    if !states.is_empty() {
        if is_loaded("state") && !is_loaded("conntrack") {
            rule.push(&["--state", &states]);
        } else {
            if !is_loaded("conntrack") {
                rule.load("conntrack");
            }
            rule.push(&["--ctstate", &states]);
        }
    }
    if args.has("src_range") || args.has("dst_range") {
        if !is_loaded("iprange") {
            rule.load("iprange");
        }
        rule.param("src_range", "--src-range");
        rule.param("dst_range", "--dst-range");
    }
    if args.has("match_set") {
        if !is_loaded("set") {
            rule.load("set");
        }
        rule.param("match_set", "--match-set");
        rule.words.extend(args.str("match_set_flags").map(str::to_owned));
    }
    if args.has("limit") || args.has("limit_burst") {
        rule.load("limit");
        rule.param("limit", "--limit");
        rule.param("limit_burst", "--limit-burst");
    }
    for (name, flag) in [("uid_owner", "--uid-owner"), ("gid_owner", "--gid-owner")] {
        if args.has(name) {
            rule.load("owner");
            rule.param(name, flag);
        }
    }
    if args.has("reject_with") {
        if !args.has("jump") {
            rule.push(&["-j", "REJECT"]);
        }
        rule.param("reject_with", "--reject-with");
    }
    rule.param("icmp_type", "--icmp-type");
    if args.has("comment") {
        rule.load("comment");
        rule.param("comment", "--comment");
    }
    rule.words
}

struct Rule<'a> {
    args: &'a Args,
    words: Vec<String>,
}

impl Rule<'_> {
    fn push(&mut self, words: &[&str]) {
        self.words.extend(words.iter().map(|&word| word.to_owned()));
    }

    fn load(&mut self, extension: &str) {
        self.push(&["-m", extension]);
    }

    /// Adds `FLAG value`, or `! FLAG value` if the value starts with `!`.
    fn param(&mut self, name: &str, flag: &str) {
        let Some(value) = self.args.str(name) else { return };
        match value.strip_prefix('!') {
            Some(value) => self.push(&["!", flag, value.trim_start()]),
            None => self.push(&[flag, value]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::{Dict, dict};

    fn words(given: Dict) -> String {
        let checked = quorate_module::args::check(
            &SPEC,
            "iptables",
            &given,
            quorate_module::args::CheckedOn::Controller,
        );
        assert_eq!(checked.error, None);
        rule_args(&Args::new(checked.args, &SPEC)).join(" ")
    }

    fn list(items: &[&str]) -> Value {
        items.iter().copied().collect()
    }

    #[test]
    fn rule_arguments_have_the_same_order_as_in_ansible() {
        let all = dict! {
            "chain" => "INPUT", "protocol" => "tcp", "destination_ports" => list(&["22", "80:90"]),
            "ctstate" => list(&["NEW", "EST"]), "syn" => "match", "jump" => "LOG", "log_prefix" => "p",
            "log_level" => "4", "limit" => "2/s", "limit_burst" => "3", "in_interface" => "!eth0",
            "source" => "!1.2.3.4", "fragment" => "f", "set_counters" => "1 2", "match" => list(&["set"]),
            "match_set" => "a", "match_set_flags" => "src",
            "tcp_flags" => dict! {"flags" => list(&["ALL"]), "flags_set" => list(&["ACK", "RST"])},
            "uid_owner" => "!1", "gid_owner" => "2", "icmp_type" => "8", "src_range" => "1-2",
            "dst_range" => "3-4", "to_ports" => "8", "to_source" => "s", "to_destination" => "d",
            "gateway" => "g", "goto" => "gg", "out_interface" => "o", "set_dscp_mark" => "8",
            "destination" => "dd", "source_port" => "9", "destination_port" => "10", "comment" => "cc",
        };
        assert_eq!(
            words(all),
            "-p tcp ! -s 1.2.3.4 -d dd -m set --tcp-flags ALL ACK,RST -j LOG --log-prefix p --log-level 4 --to-destination d -m multiport --dports 22,80:90 --to-source s -g gg ! -i eth0 -o o -f f -c 1 2 --source-port 9 --destination-port 10 --to-ports 8 --set-dscp 8 -j DSCP --syn -m conntrack --ctstate NEW,EST -m iprange --src-range 1-2 --dst-range 3-4 --match-set a src -m limit --limit 2/s --limit-burst 3 -m owner ! --uid-owner 1 -m owner --gid-owner 2 --icmp-type 8 -m comment --comment cc"
        );
        let loaded = dict! {
            "chain" => "INPUT", "protocol" => "!tcp", "jump" => "SET", "match_set" => "!a",
            "match_set_flags" => "src", "set_dscp_mark_class" => "x", "ctstate" => list(&["NEW"]),
            "match" => list(&["conntrack", "iprange", "owner"]), "syn" => "negate", "src_range" => "1",
            "uid_owner" => "3",
        };
        assert_eq!(
            words(loaded),
            "! -p tcp -m conntrack -m iprange -m owner -j SET --set-dscp-class x -j DSCP ! --syn --ctstate NEW --src-range 1 -m set ! --match-set a src -m owner --uid-owner 3"
        );
        assert_eq!(words(dict! {"chain" => "INPUT", "reject_with" => "x"}), "-j REJECT --reject-with x");
        assert_eq!(words(dict! {"chain" => "INPUT", "policy" => "DROP"}), "");
    }
}
