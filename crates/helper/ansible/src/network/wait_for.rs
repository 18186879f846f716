//! `wait_for`: waits for a port, a file, or text in either of them.
//!
//! **Invariant:** ends at `timeout`, and immediately if the job is cancelled.
//!
//! Not here: waiting until the host can be reached (`wait_for_connection`, in the controller).

use quorate_module::args::Args;
use quorate_module::regex::{Regex, RegexFlags, RegexMatch};
use quorate_module::spec::{CheckSupport, ConstValue, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::{clock, resolve};
use quorate_value::{Dict, Value, dict};
use std::io::{self, Read as _};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;
use std::time::{Duration, Instant};

/// The `wait_for` module.
pub struct WaitFor;

static SPEC: Spec = Spec::new("wait_for", "Waits until a port or a file is in the given state.")
    .check(CheckSupport::None)
    .params(&[
        Param::str("host").default_str("127.0.0.1").doc("Host name or address to connect to."),
        Param::int("timeout").default_int(300).doc(
            "Maximum time to wait, in seconds. Without `port` and `path`, the module always waits this long.",
        ),
        Param::int("connect_timeout").default_int(5).doc("Timeout in seconds for each connection attempt."),
        Param::int("delay").default_int(0).doc("Seconds to wait before the first check."),
        Param::int("port").doc("Port to check."),
        Param::list("active_connection_states", ParamType::Str)
            .default(ConstValue::List(&[
                "ESTABLISHED",
                "FIN_WAIT1",
                "FIN_WAIT2",
                "SYN_RECV",
                "SYN_SENT",
                "TIME_WAIT",
            ]))
            .doc("TCP states that count as active connections for `drained`."),
        Param::path("path").doc("File to check."),
        Param::str("search_regex")
            .doc("Regular expression to find in the file, or in the data that the port sends."),
        Param::str("state")
            .choices(&["absent", "drained", "present", "started", "stopped"])
            .default_str("started")
            .doc(
                "`started`/`present`: the port is open or the file exists; `stopped`/`absent`: the \
                 opposite; `drained`: the port has no active connections.",
            ),
        Param::list("exclude_hosts", ParamType::Str)
            .doc("Hosts whose connections do not count for `drained`."),
        Param::int("sleep").default_int(1).doc("Seconds between checks."),
        Param::str("msg").doc("Message to return if the wait times out."),
    ]);

impl Module for WaitFor {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        Wait::new(args, ctx)?.run()
    }
}

struct Wait<'a> {
    args: &'a Args,
    ctx: &'a Ctx,
    pattern: Option<Regex>,
    start: Instant,
    end: Instant,
}

impl<'a> Wait<'a> {
    fn new(args: &'a Args, ctx: &'a Ctx) -> Result<Self, Failure> {
        let failure = |msg: &str| Err(Failure::new(msg).with("elapsed", 0i64));
        let state = args.text("state");
        if args.has("port") && args.has("path") {
            return failure("port and path parameter can not both be passed to wait_for");
        }
        if args.has("path") && matches!(state, "stopped" | "drained") {
            return failure(&format!(
                "state={state} should only be used for checking a port in the wait_for module"
            ));
        }
        if args.has("exclude_hosts") && state != "drained" {
            return failure("exclude_hosts should only be with state=drained");
        }
        for name in args.strings("active_connection_states") {
            if state_number(&name).is_none() {
                return failure(&format!("unknown active_connection_state ({name}) defined"));
            }
        }
        let flags = RegexFlags { multiline: true, dotall: false };
        let pattern = args.str("search_regex").map(|pattern| Regex::new(pattern, flags)).transpose();
        let pattern = pattern.map_err(|why| Failure::new(format!("Invalid regular expression: {why}")))?;
        let start = Instant::now();
        Ok(Wait { args, ctx, pattern, start, end: clock::deadline(seconds(args, "timeout")) })
    }

    fn run(&self) -> Result<Outcome, Failure> {
        let args = self.args;
        let delay = seconds(args, "delay");
        if !delay.is_zero() {
            self.ctx.sleep(delay)?;
        }
        let found = match (args.text("state"), args.int("port"), args.str("path")) {
            (_, None, None) => {
                self.ctx.sleep(seconds(args, "timeout"))?;
                None
            }
            ("absent" | "stopped", port, path) => self.until(|| Ok(self.is_gone(port, path).into()))?,
            ("drained", Some(port), _) => self.until(|| Ok((self.connections(port) == 0).into()))?,
            (_, Some(port), _) => self.until(|| self.port_matches(port))?,
            (_, None, Some(path)) => self.until(|| Ok(self.file_matches(path)))?,
        };
        let (groups, named) = found.as_ref().map_or((vec![], Dict::new()), captured);
        Ok(Outcome::ok().with_all(dict! {
            "state" => args.text("state"),
            "port" => args.int("port"),
            "search_regex" => args.str("search_regex"),
            "match_groups" => groups,
            "match_groupdict" => named,
            "path" => args.str("path"),
            "elapsed" => self.elapsed(),
        }))
    }

    fn elapsed(&self) -> i64 {
        self.start.elapsed().as_secs() as i64
    }

    /// Repeats a check until it succeeds, or fails after the timeout. Returns the match if there is a pattern.
    fn until(&self, check: impl Fn() -> Result<CheckResult, Failure>) -> Result<Option<RegexMatch>, Failure> {
        // The first checks follow each other quickly, so that a service that starts immediately does not delay the task
        // by a second.
        let longest = seconds(self.args, "sleep").max(Duration::from_millis(50));
        let began = Instant::now();
        loop {
            self.ctx.check_cancelled()?;
            match check()? {
                CheckResult::Done => return Ok(None),
                CheckResult::Found(found) => return Ok(Some(found)),
                CheckResult::NotYet => {}
            }
            let left = self.end.saturating_duration_since(Instant::now());
            if left.is_zero() {
                let msg = self.args.str("msg").map_or_else(|| self.timeout_message(), str::to_owned);
                return Err(Failure::new(msg).with("elapsed", self.elapsed()));
            }
            self.ctx.sleep((began.elapsed() / 4).clamp(Duration::from_millis(10), longest).min(left))?;
        }
    }

    fn timeout_message(&self) -> String {
        let args = self.args;
        let (host, path) = (args.text("host"), args.text("path"));
        let place = args.int("port").map(|port| format!("{host}:{port}"));
        let pattern = args.str("search_regex");
        match (args.text("state"), place, pattern) {
            ("absent" | "stopped", Some(place), _) => format!("Timeout when waiting for {place} to stop."),
            ("absent" | "stopped", None, _) => format!("Timeout when waiting for {path} to be absent."),
            ("drained", place, _) => {
                format!("Timeout when waiting for {} to drain", place.unwrap_or_default())
            }
            (_, Some(place), Some(pattern)) => {
                format!("Timeout when waiting for search string {pattern} in {place}")
            }
            (_, Some(place), None) => format!("Timeout when waiting for {place}"),
            (_, None, Some(pattern)) => format!("Timeout when waiting for search string {pattern} in {path}"),
            (_, None, None) => format!("Timeout when waiting for file {path}"),
        }
    }

    fn connect(&self, port: i64) -> io::Result<std::net::TcpStream> {
        let port = u16::try_from(port).map_err(|_| io::Error::from(io::ErrorKind::InvalidInput))?;
        let left = self.end.saturating_duration_since(Instant::now()).max(Duration::from_millis(1));
        resolve::connect(self.args.text("host"), port, seconds(self.args, "connect_timeout").min(left))
    }

    fn is_gone(&self, port: Option<i64>, path: Option<&str>) -> bool {
        match (port, path) {
            (Some(port), _) => self.connect(port).is_err(),
            (None, Some(path)) => std::fs::symlink_metadata(path).is_err(),
            (None, None) => true,
        }
    }

    fn file_matches(&self, path: &str) -> CheckResult {
        let Some(pattern) = &self.pattern else { return Path::new(path).exists().into() };
        let Ok(text) = std::fs::read(path) else { return CheckResult::NotYet };
        search(pattern, &text)
    }

    fn port_matches(&self, port: i64) -> Result<CheckResult, Failure> {
        let Ok(mut stream) = self.connect(port) else { return Ok(CheckResult::NotYet) };
        let Some(pattern) = &self.pattern else { return Ok(CheckResult::Done) };
        let mut received = Vec::new();
        let mut chunk = [0; 1024];
        while Instant::now() < self.end {
            self.ctx.check_cancelled()?;
            let left = self.end.saturating_duration_since(Instant::now());
            let wait = left.clamp(Duration::from_millis(1), Duration::from_millis(100));
            if stream.set_read_timeout(Some(wait)).is_err() {
                return Ok(CheckResult::NotYet);
            }
            match stream.read(&mut chunk) {
                Ok(0) => return Ok(CheckResult::NotYet),
                Ok(count) => received.extend_from_slice(&chunk[..count]),
                Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut) => {
                    continue;
                }
                Err(_) => return Ok(CheckResult::NotYet),
            }
            if let CheckResult::Found(found) = search(pattern, &received) {
                return Ok(CheckResult::Found(found));
            }
        }
        Ok(CheckResult::NotYet)
    }

    /// Number of the port's connections that the task waits for.
    fn connections(&self, port: i64) -> usize {
        let states: Vec<u8> = self
            .args
            .strings("active_connection_states")
            .iter()
            .filter_map(|name| state_number(name))
            .collect();
        let own = resolve::resolve(self.args.text("host")).unwrap_or_default();
        let excluded: Vec<IpAddr> = self
            .args
            .strings("exclude_hosts")
            .iter()
            .flat_map(|host| resolve::resolve(host).unwrap_or_default())
            .collect();
        ["/proc/net/tcp", "/proc/net/tcp6"]
            .iter()
            .filter_map(|table| std::fs::read_to_string(table).ok())
            .map(|table| count(&table, port, &states, &own, &excluded))
            .sum()
    }
}

/// The result of a check.
enum CheckResult {
    NotYet,
    Done,
    Found(RegexMatch),
}

impl From<bool> for CheckResult {
    fn from(is_so: bool) -> Self {
        if is_so { CheckResult::Done } else { CheckResult::NotYet }
    }
}

fn search(pattern: &Regex, text: &[u8]) -> CheckResult {
    // If the search fails on this text, the pattern was not found.
    match pattern.search(&String::from_utf8_lossy(text)) {
        Ok(Some(found)) => CheckResult::Found(found),
        Ok(None) | Err(_) => CheckResult::NotYet,
    }
}

fn seconds(args: &Args, name: &str) -> Duration {
    Duration::from_secs(args.int(name).unwrap_or(0).try_into().unwrap_or(0))
}

/// The groups of a match, in the form of Ansible's result.
fn captured(found: &RegexMatch) -> (Vec<Value>, Dict) {
    (found.groups().map(Value::from).collect(), found.named_groups().collect())
}

/// The kernel's number of a TCP state.
fn state_number(name: &str) -> Option<u8> {
    Some(match name {
        "ESTABLISHED" => 1,
        "SYN_SENT" => 2,
        "SYN_RECV" => 3,
        "FIN_WAIT1" => 4,
        "FIN_WAIT2" => 5,
        "TIME_WAIT" => 6,
        _ => return None,
    })
}

/// Parses an address and a port of the kernel's tables, such as `0100007F:094B`.
fn end_point(text: &str) -> Option<(IpAddr, u16)> {
    let (address, port) = text.split_once(':')?;
    let words: Vec<u32> = (0..address.len() / 8)
        .map(|nth| u32::from_str_radix(&address[nth * 8..nth * 8 + 8], 16).map(u32::swap_bytes))
        .collect::<Result<_, _>>()
        .ok()?;
    let address = match words.as_slice() {
        [v4] => IpAddr::V4(Ipv4Addr::from(*v4)),
        [a, b, c, d] => {
            let joined = [a, b, c, d].iter().fold(0u128, |sum, word| sum << 32 | u128::from(**word));
            let v6 = Ipv6Addr::from(joined);
            v6.to_ipv4_mapped().map_or(IpAddr::V6(v6), IpAddr::V4)
        }
        _ => return None,
    };
    Some((address, u16::from_str_radix(port, 16).ok()?))
}

fn count(table: &str, port: i64, states: &[u8], own: &[IpAddr], excluded: &[IpAddr]) -> usize {
    let any =
        |address: &IpAddr| own.iter().any(|own| own.is_unspecified() && own.is_ipv4() == address.is_ipv4());
    table
        .lines()
        .skip(1)
        .filter(|line| {
            let words: Vec<&str> = line.split_whitespace().collect();
            let [_, local, remote, state, ..] = words.as_slice() else { return false };
            let (Some((local, local_port)), Some((remote, _))) = (end_point(local), end_point(remote)) else {
                return false;
            };
            i64::from(local_port) == port
                && u8::from_str_radix(state, 16).is_ok_and(|state| states.contains(&state))
                && (own.contains(&local) || any(&local))
                && !excluded.contains(&remote)
        })
        .count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_are_counted_by_state_and_address() {
        let table = "  sl  local_address rem_address   st\n   0: 0100007F:094B 00000000:0000 0A 0\n   \
                     1: 0100007F:094B 0100007F:9C40 01 0\n   2: 0100007F:094B 0200000A:9C41 06 0\n   \
                     3: 0100007F:0016 0100007F:9C42 01 0\n";
        let ip = |text: &str| vec![text.parse::<IpAddr>().unwrap()];
        for (own, excluded, expected) in [
            ("127.0.0.1", vec![], 2),
            ("10.9.9.9", vec![], 0),
            ("0.0.0.0", ip("10.0.0.2"), 1),
            ("::", vec![], 0),
        ] {
            assert_eq!(count(table, 2379, &[1, 6], &ip(own), &excluded), expected, "{own}");
        }
    }

    #[test]
    fn end_points_are_parsed() {
        for (text, expected) in [
            ("0100007F:094B", "127.0.0.1 2379"),
            ("00000000000000000000000001000000:0016", "::1 22"),
            ("0000000000000000FFFF00000100007F:0016", "127.0.0.1 22"),
        ] {
            let (address, port) = end_point(text).unwrap();
            assert_eq!(format!("{address} {port}"), expected);
        }
        assert!(end_point("nonsense").is_none());
    }
}
