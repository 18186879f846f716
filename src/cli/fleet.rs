//! `quorate fleet`: several controllers share one run through etcd.
//!
//! `play` leads a run, `join` works for the leader, `status` lists the controllers.

use super::error::CommandError;
use super::{common, play};
use clap::{Parser, Subcommand};
use quorate_etcd::{Access, ClientIdentity, Endpoint, EtcdLogin};
use quorate_fleet::{self as fleet, FleetAddress, FleetState, JoinOptions, Lead};
use quorate_report::display;
use quorate_run::Run;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use zeroize::Zeroizing;

/// Share one run among several controllers through etcd: one leads the run, the others connect to its hosts.
#[derive(Debug, Parser)]
#[command(
    name = "quorate fleet",
    disable_version_flag = true,
    after_help = "This command is deprecated, and keeps working. For several controllers, run Quorate in jobs of AWX or ansible-runner instead.\n\nExamples:\n  quorate fleet join --etcd https://10.10.10.10:2379 --cacert ca.crt --cert fleet.crt --key fleet.key\n  quorate fleet play site.yml -i hosts.yml --etcd https://10.10.10.10:2379 --cacert ca.crt --cert fleet.crt --key fleet.key\n  quorate fleet status --etcd https://10.10.10.10:2379 --cacert ca.crt --cert fleet.crt --key fleet.key"
)]
struct Args {
    #[command(subcommand)]
    what: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lead a run; takes the arguments of `quorate play`
    Play {
        #[command(flatten)]
        etcd_args: EtcdArgs,
        /// Name of this controller
        #[arg(long, value_name = "NAME", help_heading = "Fleet")]
        name: Option<String>,
        /// Do not connect to hosts from this controller
        #[arg(long, help_heading = "Fleet")]
        only_lead: bool,
        /// Wait if another controller leads
        #[arg(long, help_heading = "Fleet")]
        wait: bool,
        #[command(flatten)]
        play: Box<play::PlayArgs>,
    },
    /// Connect to hosts for the leading controller, until Ctrl-C
    Join {
        #[command(flatten)]
        etcd_args: EtcdArgs,
        /// Name of this controller
        #[arg(long, value_name = "NAME", help_heading = "Fleet")]
        name: Option<String>,
        /// Address to listen on for connections from the leading controller
        #[arg(long, value_name = "ADDRESS:PORT", default_value = "0.0.0.0:0", help_heading = "Fleet")]
        listen: std::net::SocketAddr,
        /// Address for connections from the leading controller (default: the address from which this one reaches etcd)
        #[arg(long, value_name = "HOST[:PORT]", help_heading = "Fleet")]
        address: Option<String>,
        /// Weight of this controller when hosts are distributed
        #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000), help_heading = "Fleet")]
        carries: u32,
        /// Join over plain HTTP. Every machine on the network path can then run commands on the hosts
        #[arg(long, help_heading = "Fleet")]
        without_tls: bool,
    },
    /// Show the controllers of the fleet, and the hosts of each
    Status {
        #[command(flatten)]
        etcd_args: EtcdArgs,
    },
}

/// The etcd cluster through which the controllers of a fleet coordinate.
#[derive(Debug, Clone, clap::Args)]
struct EtcdArgs {
    /// Client URLs of the etcd cluster that the fleet uses, separated by commas
    #[arg(long, value_name = "URL", value_delimiter = ',', required = true, help_heading = "Fleet")]
    etcd: Vec<String>,
    /// CA certificate of the etcd cluster
    #[arg(long, value_name = "FILE", help_heading = "Fleet")]
    cacert: Option<PathBuf>,
    /// Client certificate
    #[arg(long, value_name = "FILE", requires_all = ["key", "cacert"], help_heading = "Fleet")]
    cert: Option<PathBuf>,
    /// Key of the client certificate
    #[arg(long, value_name = "FILE", requires = "cert", help_heading = "Fleet")]
    key: Option<PathBuf>,
    /// Name of the etcd user, unless the client certificate determines it
    #[arg(long, value_name = "USER", requires = "etcd_password_file", help_heading = "Fleet")]
    etcd_user: Option<String>,
    /// File with the password of the etcd user
    #[arg(long, value_name = "FILE", requires = "etcd_user", help_heading = "Fleet")]
    etcd_password_file: Option<PathBuf>,
    /// Name of the fleet, if the etcd cluster serves several
    #[arg(long, value_name = "FLEET", default_value = "main", help_heading = "Fleet")]
    fleet: String,
}

impl EtcdArgs {
    fn meeting(&self) -> Result<FleetAddress, CommandError> {
        let mut endpoints = Vec::new();
        for url in &self.etcd {
            endpoints.push(url.parse::<Endpoint>().map_err(|e| {
                CommandError::start(format!(
                    "--etcd: {}",
                    quorate_playbook::secrets::without_passwords(&e.to_string())
                ))
            })?);
        }
        if self.fleet.is_empty() || self.fleet.contains(['/', ' ']) {
            return Err(CommandError::start("--fleet: a name must not contain a slash or a space"));
        }
        let read = |path: &PathBuf| {
            std::fs::read(path).map(Zeroizing::new).map_err(|e| {
                CommandError::start(format!("{}: {}", path.display(), quorate_playbook::os::plain_io(&e)))
            })
        };
        let unusable = |e: &dyn std::fmt::Display| CommandError::start(format!("the certificates: {e}"));
        let identity = match (&self.cacert, &self.cert, &self.key) {
            (Some(ca), Some(cert), Some(key)) => {
                let made = ClientIdentity::new(&read(ca)?, &read(cert)?, Zeroizing::new(read(key)?.to_vec()));
                Some(made.map_err(|e| unusable(&e))?)
            }
            (Some(ca), ..) => Some(ClientIdentity::trust_only(&read(ca)?).map_err(|e| unusable(&e))?),
            _ => None,
        };
        let tls = endpoints.iter().find(|endpoint| endpoint.to_string().starts_with("https"));
        if let (Some(endpoint), None) = (tls, &identity) {
            return Err(CommandError::start(format!(
                "{endpoint} uses TLS: pass the CA with --cacert FILE (and a client certificate with --cert and --key)"
            )));
        }
        let mut access = Access::direct(identity);
        if let (Some(user), Some(file)) = (&self.etcd_user, &self.etcd_password_file) {
            let text = Zeroizing::new(
                String::from_utf8_lossy(&read(file)?).trim_end_matches(['\n', '\r']).to_owned(),
            );
            access.login = Some(EtcdLogin::new(user.clone(), text));
        }
        Ok(FleetAddress { endpoints, access, name: self.fleet.clone() })
    }
}

pub(super) fn command() -> clap::Command {
    <Args as clap::CommandFactory>::command()
}

/// Runs the command and returns its exit status.
pub(super) fn main(args: &[String]) -> u8 {
    let args = match super::parsed::<Args>("quorate fleet", args, false) {
        Ok(args) => args,
        Err(status) => return status,
    };
    match args.what {
        Action::Play { etcd_args, name, only_lead, wait, mut play } => {
            let meeting = match etcd_args.meeting() {
                Ok(meeting) => meeting,
                Err(cannot) => return super::finish(Err::<(), _>(cannot), false),
            };
            let name = name.unwrap_or_else(fleet::own_name);
            let leading = LeadOptions { meeting, name, works: (!only_lead).then_some(1), wait };
            play::run_args(&mut play, false, Some(leading))
        }
        Action::Join { etcd_args, name, listen, address, carries, without_tls } => {
            let name = name.unwrap_or_else(fleet::own_name);
            let done = etcd_args
                .meeting()
                .and_then(|meeting| if without_tls { Ok(meeting) } else { require_tls(meeting) })
                .and_then(|meeting| join(&meeting, name, listen, address.as_deref(), carries));
            super::finish(done, false)
        }
        Action::Status { etcd_args } => super::finish(status(&etcd_args), false),
    }
}

/// How this controller leads a run.
pub(super) struct LeadOptions {
    meeting: FleetAddress,
    name: String,
    works: Option<u32>,
    wait: bool,
}

impl LeadOptions {
    /// Makes this controller the leader of the fleet for a run. If it loses the connection to the fleet's etcd cluster,
    /// the run is interrupted.
    pub(super) async fn lead(&self, run: &Arc<Run>) -> Result<(), CommandError> {
        let say = Box::new(|text: &str| display::warning(text));
        let lead =
            Lead::take(&self.meeting, &self.name, self.works, self.wait, say).await.map_err(|why| {
                CommandError::new(super::status::OUT_OF_DATE, format!("{why}\nno host was touched"))
            })?;
        run.pool.led_by(lead.clone());
        let watched = Arc::downgrade(run);
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(Duration::from_millis(500)).await;
                let Some(run) = watched.upgrade() else { return };
                if lead.is_over() {
                    return;
                }
                if lead.is_lost() {
                    display::err(
                        "the fleet's etcd cluster no longer responds: another controller may lead now, so no more tasks are started",
                    );
                    run.interrupt();
                    return;
                }
            }
        });
        Ok(())
    }
}

/// Rejects plain HTTP, except on loopback addresses: a client that can write to the fleet's etcd cluster can run
/// commands on the hosts. Without TLS, every machine on the network path can.
fn require_tls(meeting: FleetAddress) -> Result<FleetAddress, CommandError> {
    let open = meeting.endpoints.iter().find(|endpoint| {
        let local = |host: &str| {
            host == "localhost" || host.parse::<std::net::IpAddr>().is_ok_and(|address| address.is_loopback())
        };
        !endpoint.to_string().starts_with("https") && !local(&endpoint.address().host)
    });
    match open {
        None => Ok(meeting),
        Some(endpoint) => Err(CommandError::start(format!(
            "{endpoint} is plain HTTP: every machine on the network path could run commands on the hosts of this fleet\nuse an https URL with --cacert, --cert and --key; on an isolated network, --without-tls joins without TLS"
        ))),
    }
}

fn join(
    meeting: &FleetAddress,
    name: String,
    listen: std::net::SocketAddr,
    address: Option<&str>,
    carries: u32,
) -> Result<(), CommandError> {
    let cwd = std::env::current_dir()
        .map_err(|e| CommandError::start(format!("cannot read the working directory: {e}")))?;
    let settings = quorate_playbook::settings::Settings::load(&quorate_playbook::environment, &cwd)?;
    let runtime = common::runtime()?;
    let done = runtime.block_on(async {
        let cannot = |e: std::io::Error| {
            CommandError::start(format!("cannot listen on {listen}: {}", quorate_playbook::os::plain_io(&e)))
        };
        let listener = tokio::net::TcpListener::bind(listen).await.map_err(cannot)?;
        let port = listener.local_addr().map_err(cannot)?.port();
        let address = match address {
            Some(address) if has_port(address) => address.to_owned(),
            Some(address) => format!("{address}:{port}"),
            None if !listen.ip().is_unspecified() => std::net::SocketAddr::new(listen.ip(), port).to_string(),
            None => std::net::SocketAddr::new(own_address(meeting).await?, port).to_string(),
        };
        let offer = JoinOptions { name, listener, address, carries };
        let stop = async {
            let term = async {
                match tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate()) {
                    Ok(mut term) => drop(term.recv().await),
                    Err(_) => std::future::pending().await,
                }
            };
            tokio::select! {
                _ = tokio::signal::ctrl_c() => {}
                () = term => {}
            }
        };
        let pool = Arc::new(common::pool(&settings));
        fleet::work(meeting, offer, pool, &|text| display::out(text), stop).await.map_err(CommandError::start)
    });
    runtime.shutdown_timeout(Duration::from_millis(200));
    done
}

/// Whether an address has a port: `host:port` or `[IPv6]:port`. An IPv6 address without a port also contains colons.
fn has_port(address: &str) -> bool {
    let Some((host, port)) = address.rsplit_once(':') else { return false };
    port.parse::<u16>().is_ok() && (!host.contains(':') || host.ends_with(']'))
}

/// The address of this machine on a connection to the fleet's etcd cluster.
async fn own_address(meeting: &FleetAddress) -> Result<std::net::IpAddr, CommandError> {
    for endpoint in &meeting.endpoints {
        let to = endpoint.address();
        if let Ok(Ok(stream)) = tokio::time::timeout(
            Duration::from_secs(3),
            tokio::net::TcpStream::connect((to.host.as_str(), to.port)),
        )
        .await
            && let Ok(own) = stream.local_addr()
        {
            return Ok(own.ip());
        }
    }
    Err(CommandError::start("cannot use the fleet's etcd: cannot connect to any endpoint"))
}

fn status(etcd_args: &EtcdArgs) -> Result<String, CommandError> {
    let meeting = etcd_args.meeting()?;
    let runtime = common::runtime()?;
    let picture = runtime.block_on(fleet::read_state(&meeting)).map_err(CommandError::start)?;
    runtime.shutdown_timeout(Duration::from_millis(200));
    Ok(shown(&meeting.name, &picture))
}

/// The output of `status`.
fn shown(name: &str, picture: &FleetState) -> String {
    let mut out = match &picture.lead {
        Some(lead) => format!("fleet {name}: {} leads run {}\n", lead.name, lead.run),
        None => format!("fleet {name}: no leader\n"),
    };
    if picture.workers.is_empty() {
        out.push_str("\nthe fleet has no controller; `quorate fleet join` adds one\n");
    }
    for (id, worker) in &picture.workers {
        let hosts: Vec<&str> = picture
            .hosts
            .iter()
            .filter(|(_, by)| by.as_ref() == Some(id))
            .map(|(host, _)| host.as_str())
            .collect();
        let place = worker.address.as_deref().unwrap_or("leading");
        let mut notes = String::new();
        if picture.shunned.contains(id) {
            notes.push_str(", cut off from the leading controller");
        }
        if picture.lead.as_ref().is_some_and(|lead| lead.helper != worker.helper) {
            notes.push_str(", another build of Quorate: gets no hosts");
        }
        let count = hosts.len();
        let some: Vec<&str> = hosts.into_iter().take(8).collect();
        let more =
            if count > some.len() { format!(" and {} more", count - some.len()) } else { String::new() };
        out.push_str(&format!(
            "\n{} ({place}), weight {}{notes}\n  hosts ({count}){}{}{more}\n",
            worker.name,
            worker.carries,
            if count > 0 { ": " } else { "" },
            some.join(", ")
        ));
    }
    let free = picture.hosts.iter().filter(|(_, by)| by.is_none()).count();
    if free > 0 {
        out.push_str(&format!("\nhosts without a controller: {free}\n"));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_fleet::{LeadEntry, WorkerEntry};

    #[test]
    fn ports_and_ipv6_addresses_are_distinguished() {
        for (text, has) in
            [("a:7077", true), ("a", false), ("::1", false), ("[::1]:7077", true), ("[::1]", false)]
        {
            assert_eq!(has_port(text), has, "{text}");
        }
    }

    #[test]
    fn fleet_over_plain_http_is_rejected() {
        let meeting = |url: &str| FleetAddress {
            endpoints: vec![url.parse().unwrap()],
            access: Access::direct(None),
            name: "main".into(),
        };
        for (url, accepted) in [
            ("https://10.0.0.1:2379", true),
            ("http://127.0.0.1:2379", true),
            ("http://[::1]:2379", true),
            ("http://10.0.0.1:2379", false),
        ] {
            assert_eq!(require_tls(meeting(url)).is_ok(), accepted, "{url}");
        }
    }

    #[test]
    fn status_lists_hosts_of_each_worker() {
        let worker = |name: &str, address: Option<&str>, helper: &str| WorkerEntry {
            name: name.into(),
            address: address.map(str::to_owned),
            key: String::new(),
            carries: 1,
            helper: helper.into(),
        };
        let picture = FleetState {
            lead: Some(LeadEntry {
                name: "a".into(),
                run: "7f".into(),
                key: String::new(),
                helper: "x".into(),
            }),
            workers: vec![
                ("1".into(), worker("a", None, "x")),
                ("2".into(), worker("b", Some("10.0.0.2:7077"), "x")),
                ("3".into(), worker("c", Some("10.0.0.3:7077"), "y")),
            ],
            hosts: vec![
                ("h1".into(), Some("2".into())),
                ("h2".into(), Some("1".into())),
                ("h3".into(), None),
            ],
            shunned: vec!["2".into()],
        };
        let screen = shown("main", &picture);
        assert_eq!(
            screen,
            "fleet main: a leads run 7f\n\na (leading), weight 1\n  hosts (1): h2\n\n\
             b (10.0.0.2:7077), weight 1, cut off from the leading controller\n  hosts (1): h1\n\n\
             c (10.0.0.3:7077), weight 1, another build of Quorate: gets no hosts\n  hosts (0)\n\nhosts without a controller: 1\n"
        );
        let no_lead = FleetState { lead: None, workers: Vec::new(), hosts: Vec::new(), shunned: Vec::new() };
        assert!(shown("main", &no_lead).contains("no leader"));
    }
}
