//! One start of etcd in a sandbox, until it serves clients or ends.
//!
//! In: a [`Launch`], and a copy of data or none. Out: how it has ended, or why that proves nothing.
//!
//! The member is the only one of its cluster there, since etcd reads some settings only once it has a leader. It always
//! has a log, so it ignores its settings `initial-…` and `discovery…`, as it does at a restart.

use super::launch::{Launch, Program};
use crate::modules::etcd_setting::text;
use quorate_data::wal;
use quorate_host::log::{errors_in, last_words, shows_service};
use quorate_module::Ctx;
use quorate_settings::{Settings, URLS};
use quorate_system::netlink;
use quorate_system::process::is_script;
use quorate_system::sandbox::{self, Layout, OWN, Sandbox, WRITABLE};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{PermissionsExt as _, lchown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// The name of the process, by which a trial is told from a member.
pub(crate) const NAME: &str = "etcd-trial";
/// How long etcd gets to read a large store.
pub(super) const PATIENCE: Duration = Duration::from_mins(10);
/// If it hardly works for so long, it waits for something that does not come.
const IDLE: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(10);
/// Parts of errors that the sandbox may be the cause of.
const OF_SANDBOX: [&str; 7] = [
    "address family not supported",
    "read-only file system",
    "network is unreachable",
    "no space left",
    "lookup ",
    "cannot allocate memory",
    "signal: 9",
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Ending {
    Serves,
    /// With these words.
    Ends(String),
    /// It has neither served nor exited, and this is what is known about that.
    Hangs(String),
}

impl Ending {
    /// `None` if it serves. A start that hangs proves nothing by itself.
    pub(super) fn last_words(self) -> Result<Option<String>, String> {
        match self {
            Self::Serves => Ok(None),
            Self::Ends(words) => Ok(Some(words)),
            Self::Hangs(why) => Err(why),
        }
    }
}

pub(super) struct Attempt<'a> {
    pub(super) ctx: &'a Ctx,
    pub(super) launch: &'a Launch,
    pub(super) mount_point: &'a Path,
    /// How long it may take, even if it keeps working.
    pub(super) patience: Duration,
}

impl Attempt<'_> {
    /// The release of the program, such as `3.5.9`.
    pub(super) fn release(&self) -> Result<String, String> {
        let printed = self.version(&[])?;
        let release = printed.lines().find_map(|line| line.strip_prefix("etcd Version:"));
        release
            .map(|release| release.trim().to_owned())
            .ok_or_else(|| "its program prints no version".to_owned())
    }

    /// What the program prints for `--version` after these flags.
    fn version(&self, flags: &[String]) -> Result<String, String> {
        let arguments = [flags, &["--version".to_owned()]].concat();
        let launch = Launch { arguments, ..self.launch.clone().without_settings() };
        self.in_sandbox(None, |sandbox| {
            if let Ending::Hangs(why) = self.watch(&mut spawn(sandbox, &launch)?.0, &[], String::new)? {
                return Err(io::Error::other(why));
            }
            fs::read_to_string(output())
        })
    }

    /// Whether the program reads a setting from where this start has its settings. It has a variable for each flag, and it
    /// objects to a value of the wrong type only for the keys that it reads.
    pub(super) fn reads(&self, name: &str) -> Result<bool, String> {
        let Some((path, content)) = self.launch.configuration() else {
            return Ok(!self.version(&[format!("--{name}=")])?.contains("provided but not defined"));
        };

        let text = text::in_file(&String::from_utf8_lossy(&content), name, Some("[[1]]"));
        let mut launch = self.launch.clone();
        launch.files.insert(path, text.ok_or("its configuration file has an unusual form")?.into());
        match (Attempt { launch: &launch, ..*self }).start(None)? {
            Ending::Serves => Ok(false),
            Ending::Ends(words) if words.contains("unmarshal") => Ok(true),
            Ending::Ends(words) | Ending::Hangs(words) => Err(words),
        }
    }

    /// Starts it with the directory `member` in `copy`, or with no data.
    pub(super) fn start(&self, copy: Option<&Path>) -> Result<Ending, String> {
        let launch = hurried(self.launch).unwrap_or_else(|| self.launch.clone());
        let (settings, (data, log)) = (launch.settings(), launch.directories());
        let (data, log) = (launch.inside(&data), launch.inside(&log));
        let logs = launch.log_files();
        if urls(&settings, &URLS).any(|(scheme, _)| scheme.starts_with("unix")) {
            return Err(
                "it listens at a Unix socket, and so cannot be kept from those of the host".to_owned()
            );
        }
        let ending = self.in_sandbox(copy, |sandbox| {
            for directory in &launch.created {
                sandbox.vacate(directory)?;
                fs::create_dir_all(directory)?;
                own(directory, &launch)?;
            }
            logs.iter().try_for_each(|path| sandbox.vacate(path))?;
            launch.files.iter().try_for_each(|(path, content)| sandbox.replace(path, content))?;
            give_data(sandbox, &launch, copy.is_some(), &data, &log)?;
            let mut etcd = match spawn(sandbox, &launch) {
                Err(error)
                    if matches!(launch.program, Program::At(_))
                        && !matches!(error.kind(), ErrorKind::OutOfMemory | ErrorKind::Unsupported) =>
                {
                    return Ok(Ending::Ends(format!("its program cannot be started: {error}")));
                }
                started => started?,
            };
            let printed = || {
                let texts = logs.iter().cloned().chain([output()]).filter_map(|path| fs::read(path).ok());
                texts.map(|text| String::from_utf8_lossy(&text).into_owned()).collect::<Vec<_>>().join("\n")
            };
            self.watch(&mut etcd.0, &ports(&settings), printed)
        })?;
        match ending {
            Ending::Ends(words) if OF_SANDBOX.iter().any(|part| words.contains(part)) => {
                Err(format!("it has exited with: {words}"))
            }
            ending => Ok(ending),
        }
    }

    fn in_sandbox<T: Send>(
        &self,
        writable: Option<&Path>,
        work: impl FnOnce(&Sandbox) -> io::Result<T> + Send,
    ) -> Result<T, String> {
        if let Program::At(path) = &self.launch.program
            && is_script(Path::new(path))
        {
            return Err(format!("{path} is a script, and only etcd itself is tried"));
        }

        let mut addresses: Vec<IpAddr> =
            netlink::addresses().unwrap_or_default().iter().map(|it| it.local).collect();
        if self.launch.has_own_network {
            let settings = self.launch.settings();
            addresses =
                urls(&settings, &URLS).filter_map(|(_, place)| socket(place)).map(|it| it.ip()).collect();
        }
        let mounts: Option<Vec<(String, String)>> = self.launch.paths.mounts.clone().map(|mut mounts| {
            // a volume has only a name
            mounts.retain(|(from, _)| from.starts_with('/'));
            mounts.push(("/etc/hosts".into(), "/etc/hosts".into()));
            mounts
        });
        let layout = Layout {
            mount_point: self.mount_point,
            mounts: mounts.as_deref(),
            writable,
            addresses: &addresses,
        };
        sandbox::within(&layout, work).map_err(|error| match error.kind() {
            ErrorKind::Unsupported => "the host cannot confine it, so it was not started".to_owned(),
            _ => format!("it could not be carried out: {error}"),
        })
    }

    /// Waits until etcd answers at all its ports for clients, or has ended.
    fn watch(
        &self,
        etcd: &mut Child,
        ports: &[SocketAddr],
        printed: impl Fn() -> String,
    ) -> io::Result<Ending> {
        let (began, mut last) = (Instant::now(), (Instant::now(), 0));
        while began.elapsed() < self.patience && last.0.elapsed() < IDLE {
            let done = work(etcd);
            if done > last.1 + 100 {
                last = (Instant::now(), done);
            }
            // a port that closes ends the connections that wait there, too
            let answers = |port: &SocketAddr| is_answered(port) && is_answered(port);
            let serves = if ports.is_empty() { shows_service(&printed()) } else { ports.iter().all(answers) };
            if let Some(status) = etcd.try_wait()? {
                return Ok(Ending::Ends(last_words(&printed()).unwrap_or_else(|| status.to_string())));
            } else if serves {
                return Ok(Ending::Serves);
            }
            self.ctx.sleep(PAUSE).map_err(|failure| io::Error::other(failure.message().to_owned()))?;
        }

        let seconds = began.elapsed().as_secs();
        let error = errors_in(&printed()).pop().map_or_default(|words| format!(", and logs: {words}"));
        Ok(Ending::Hangs(format!("etcd has neither served nor exited within {seconds} s{error}")))
    }
}

/// How much a process has worked: the hundredths of a second on a processor, and the pages that it has read from a disk.
fn work(process: &Child) -> u64 {
    let stat = fs::read_to_string(format!("/proc/{}/stat", process.id())).unwrap_or_default();
    let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
    [9, 11, 12].iter().filter_map(|at| fields.get(*at)?.parse::<u64>().ok()).sum()
}

/// The same start with a short election, if etcd would accept the times that it has.
fn hurried(launch: &Launch) -> Option<Launch> {
    let (settings, names) = (launch.settings(), ["heartbeat-interval", "election-timeout"]);
    let time =
        |name: &str, default| settings.get(name).map_or(Some(default), |time| time.parse::<u32>().ok());
    let (heartbeat, election) = (time(names[0], 100)?, time(names[1], 1000)?);
    if let Some((_, content)) = launch.configuration() {
        // etcd refuses a number in quotes or in a list
        let is_quoted =
            |line: &str| names.iter().any(|name| line.starts_with(name)) && line.contains(['"', '\'', '[']);
        quorate_settings::from_file(&content)
            .ok()
            .filter(|_| !String::from_utf8_lossy(&content).lines().any(is_quoted))?;
    }
    (heartbeat > 0 && (heartbeat.saturating_mul(5)..=50_000).contains(&election)).then_some(())?;
    launch.with(names[0], Some("5"))?.with(names[1], Some("25"))
}

/// Puts the copy in the place of the member's data, or else a log that has only the member.
fn give_data(sandbox: &Sandbox, launch: &Launch, has_copy: bool, data: &Path, log: &Path) -> io::Result<()> {
    let member = Path::new(if has_copy { WRITABLE } else { OWN }).join("member");
    if !has_copy {
        wal::rewrite::write_alone(&member)?;
    }
    own(&member, launch)?;
    let is_new = !data.exists();
    sandbox.vacate(data)?;
    if is_new || launch.gets_directory {
        fs::create_dir_all(data)?;
        own(data, launch)?;
    }
    sandbox.attach(&member, &data.join("member"))?;
    if log != data.join("member/wal") {
        sandbox.vacate(log)?;
        sandbox.attach(&member.join("wal"), log)?;
    }
    fs::create_dir_all(launch.inside(""))
        .or_else(|error| if launch.inside("").is_dir() { Ok(()) } else { Err(error) })
}

/// Gives a directory and all in it to the user of a start.
fn own(path: &Path, launch: &Launch) -> io::Result<()> {
    lchown(path, Some(launch.identity.uid), Some(launch.identity.gid))?;
    if path.is_dir() {
        fs::set_permissions(path, fs::Permissions::from_mode(0o700))?;
        fs::read_dir(path)?.try_for_each(|entry| own(&entry?.path(), launch))?;
    }
    Ok(())
}

fn output() -> PathBuf {
    Path::new(OWN).join("output")
}

/// A process that is killed when this is dropped.
struct Started(Child);

impl Drop for Started {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

fn spawn(sandbox: &Sandbox, launch: &Launch) -> io::Result<Started> {
    let mut command = Command::new(match &launch.program {
        Program::At(path) => path.clone(),
        Program::Open(file) => format!("/proc/self/fd/{}", file.as_raw_fd()),
    });
    let of_systemd = ["NOTIFY_SOCKET", "JOURNAL_STREAM"];
    let variables = launch.variables.iter().filter(|(name, _)| !of_systemd.contains(&name.as_str()));
    let printed = File::create(output())?;
    command.arg0(NAME).args(&launch.arguments).env_clear().envs(variables.cloned());
    command.current_dir(Some(launch.inside("")).filter(|it| it.is_dir()).unwrap_or("/".into()));
    command.stdin(Stdio::null()).stdout(printed.try_clone()?).stderr(printed);
    sandbox.start(&mut command, &launch.identity).map(Started)
}

/// The scheme and the rest of each URL in these settings.
fn urls<'a>(settings: &'a Settings, names: &'a [&str]) -> impl Iterator<Item = (&'a str, &'a str)> {
    let lists = names.iter().filter_map(|name| settings.get(*name));
    lists.flat_map(|list| list.split(',')).filter_map(|url| url.trim().split_once("://"))
}

fn socket(place: &str) -> Option<SocketAddr> {
    let mut socket: SocketAddr =
        place.trim_end_matches('/').replace("localhost", "127.0.0.1").parse().ok()?;
    if socket.ip().is_unspecified() {
        socket.set_ip(if socket.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
    }
    Some(socket).filter(|socket| socket.port() != 0)
}

/// Where etcd listens for clients.
fn ports(settings: &Settings) -> Vec<SocketAddr> {
    match settings.get("listen-client-urls").filter(|list| !list.is_empty()) {
        Some(_) => urls(settings, &["listen-client-urls"])
            .filter(|it| it.0.starts_with("http"))
            .filter_map(|it| socket(it.1))
            .collect(),
        None => socket("localhost:2379").into_iter().collect(),
    }
}

/// Whether etcd answers a request or ends the connection. Until it is ready, it leaves connections waiting.
fn is_answered(port: &SocketAddr) -> bool {
    let Ok(mut stream) = TcpStream::connect_timeout(port, PAUSE) else { return false };
    let sent = stream
        .set_read_timeout(Some(5 * PAUSE))
        .and_then(|()| stream.write_all(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n"));
    let answer = sent.and_then(|()| stream.read(&mut [0]));
    !answer.is_err_and(|error| matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut))
}
