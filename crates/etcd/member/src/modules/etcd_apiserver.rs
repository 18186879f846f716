//! `etcd_apiserver`: stops, starts and inspects the API server of Kubernetes on a host, with its controller manager and scheduler.
//!
//! They keep copies of etcd's data in memory, so they must not run while that data is replaced.
//!
//! **Invariant:** what is stopped is recorded on the host first, so that any later run starts it again, and nothing else.

use super::etcd_service::container::{self, Container};
use super::etcd_service::kubelet::{has_kubelet, processes};
use super::etcd_service::pod::ManifestFile;
use super::etcd_service::{self, Change};
use quorate_host::Runtime;
use quorate_module::args::Args;
use quorate_module::files::io_failure;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::Output;
use quorate_value::{Dict, Value, dict, from_json_str, str_of};
use std::path::Path;
use std::time::{Duration, Instant};

/// The `etcd_apiserver` module.
pub struct EtcdApiserver;

static SPEC: Spec = Spec::new(
    "etcd_apiserver",
    "Stops or starts the API server, controller manager and scheduler of Kubernetes: static pods, or containers of Docker.",
)
.collection("quorate.etcd")
.params(&[
    Param::str("state").required().choices(&["stopped", "started", "renewed", "read"]).doc("`started` starts only what `stopped` has stopped. `renewed` runs `kubeadm certs renew all`, and restarts the three programs. `read` changes nothing, and returns the `urls` of etcd, the `files` with which it connects there, `is_container`, `state` (`ready`, `not_ready`, `stopped`, or `left_stopped` by this module), `why`, and the `certificate` of kubeadm that expires first, with `certificate_ends`."),
    Param::list("endpoints", ParamType::Str).doc("Endpoints of the etcd cluster as `host:port`. If there are any, an API server that has none of them is not changed."),
    Param::list("urls", ParamType::Str).doc("For `started`: the URLs of etcd for an API server in a container. If it runs with others, it is created again, with all other settings as they are."),
    Param::bool("wait").default_bool(true).doc("Whether to wait until the processes have ended, or until a process of the API server with its present endpoints is ready."),
    Param::int("revision").default_int(0).doc("For `started`: also wait until the cache of the API server has reached this revision of etcd. This needs `kubectl` and the `admin.conf` of kubeadm."),
    Param::int("timeout").default_int(360).doc("Seconds to wait until the API server is ready."),
]);

const PROGRAMS: [&str; 3] = ["kube-controller-manager", "kube-scheduler", API_SERVER];
const API_SERVER: &str = "kube-apiserver";
/// Has the names of the programs that are stopped, one in each line.
const RECORD: &str = "/etc/kubernetes/stopped-for-etcd";
const ADMIN: &str = "/etc/kubernetes/admin.conf";
/// A list from the cache. API servers renew leases every ten seconds, so its revision follows that of etcd.
const CACHED_LIST: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases?resourceVersion=0";

impl Module for EtcdApiserver {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let endpoints = args.strings("endpoints");
        let Some(plane) =
            ControlPlane::find(ctx).filter(|it| endpoints.is_empty() || uses(&it.argv, &endpoints))
        else {
            return Ok(Outcome::ok().with("found", false));
        };
        let changed = match args.text("state") {
            "read" => return Ok(plane.describe()),
            "stopped" => plane.stop(args.bool("wait"))?,
            "renewed" => ctx.check || plane.renew()?,
            _ => plane.start(&args.strings("urls"))?,
        };
        let outcome = Outcome::changed_if(changed).with("found", true);
        if args.text("state") == "stopped" || !args.bool("wait") || ctx.check {
            return Ok(outcome);
        }
        let timeout = Duration::from_secs(args.int("timeout").unwrap_or(0).unsigned_abs());
        Ok(outcome.with("cache", plane.wait_until_ready(args.int("revision").unwrap_or(0), timeout)?))
    }
}

/// Whether an API server with this command line uses one of the endpoints.
fn uses(argv: &[String], endpoints: &[String]) -> bool {
    let is_known = |place: &str| endpoints.iter().any(|it| it == place);
    urls(argv).iter().any(|url| url.trim_end_matches('/').rsplit("//").next().is_some_and(is_known))
}

/// The URLs of etcd in the command line of an API server.
fn urls(argv: &[String]) -> Vec<String> {
    let servers = container::flag(argv, "etcd-servers").unwrap_or_default();
    servers.split(',').map(|url| url.trim().to_owned()).collect()
}

fn manifest(program: &str) -> ManifestFile {
    ManifestFile(format!("/etc/kubernetes/manifests/{program}.yaml").into())
}

/// The programs of Kubernetes on this host.
struct ControlPlane<'a> {
    ctx: &'a Ctx,
    /// They are static pods, and otherwise containers of Docker.
    has_pods: bool,
    /// The command line of the API server.
    argv: Vec<String>,
}

impl<'a> ControlPlane<'a> {
    fn find(ctx: &'a Ctx) -> Option<Self> {
        let pod = manifest(API_SERVER).read().map(|it| it.spec);
        let has_pods = pod.is_some();
        // an interrupted run may have renamed the container
        let names = [API_SERVER.to_owned(), etcd_service::old_name(API_SERVER)];
        let spec = pod.or_else(|| Some(names.iter().find_map(|name| inspect(ctx, name))?.spec))?;
        Some(Self { ctx, has_pods, argv: spec.argv })
    }

    fn is_on(&self, program: &str) -> bool {
        if self.has_pods {
            manifest(program).0.exists()
        } else {
            inspect(self.ctx, program).is_some_and(|it| it.running)
        }
    }

    /// Whether the API server runs, or something is about to start it.
    fn is_meant_to_run(&self) -> bool {
        let may_start =
            || self.ctx.which("kubelet").is_some() || has_kubelet() || !processes(API_SERVER).is_empty();
        self.is_on(API_SERVER) && (!self.has_pods || may_start())
    }

    /// The controller manager and the scheduler read their certificates only when they start.
    fn renew(&self) -> Result<bool, Failure> {
        // after an interruption, only this record shows that the restart is missing
        record(&PROGRAMS.into_iter().filter(|program| self.is_on(program)).collect::<Vec<_>>())?;
        let command = self.ctx.command(["kubeadm", "certs", "renew", "all"]);
        let stopped =
            self.ctx.run_ok(&command, "kubeadm cannot renew the certificates").and_then(|_| self.stop(true));
        self.start(&[]).and(stopped).map(|_| true)
    }

    fn describe(&self) -> Outcome {
        let (state, why) = if recorded().contains(&API_SERVER) {
            ("left_stopped", None)
        } else if self.is_meant_to_run() {
            self.check_ready()
                .map_or_else(|why| ("not_ready", Some(self.with_log(&why))), |()| ("ready", None))
        } else {
            ("stopped", None)
        };
        let urls: Value = urls(&self.argv).iter().map(Value::from).collect();
        let found = Outcome::ok().with("found", true).with("is_container", !self.has_pods);
        let (ends, certificate) = crate::kubeadm::first_end().filter(|_| self.has_pods).unzip();
        let found = found.with("certificate", certificate).with("certificate_ends", ends);
        let file = |name: &str| container::flag(&self.argv, &format!("etcd-{name}file")).map(Value::from);
        let files = dict! {"ca" => file("ca"), "cert" => file("cert"), "key" => file("key")};
        found.with("state", state).with("why", why).with("urls", urls).with("files", files)
    }

    fn with_log(&self, why: &str) -> String {
        let log = if self.has_pods {
            "`journalctl -u kubelet` and /var/log/pods"
        } else {
            "`docker logs kube-apiserver`"
        };
        format!("{why}; see {log} there")
    }

    fn stop_container(&self, name: &str) -> Result<(), Failure> {
        self.ctx.run_ok(&self.ctx.command(["docker", "stop", name]), &format!("cannot stop {name}")).map(drop)
    }

    /// With `flags`, the container is created again. If the new one exits at once, the old one comes back.
    fn start_container(&self, name: &str, flags: Dict) -> Result<(), Failure> {
        let again = !flags.is_empty();
        let process =
            Args::new(dict! {"runtime" => Runtime::Docker.name(), "name" => name, "flags" => flags}, &SPEC);
        etcd_service::runtime(self.ctx, &process, name).start(&Change::default(), again).map(drop)
    }

    /// Returns whether anything had to stop.
    fn stop(&self, waits: bool) -> Result<bool, Failure> {
        let on: Vec<&str> = PROGRAMS.into_iter().filter(|program| self.is_on(program)).collect();
        if self.ctx.check {
            return Ok(!on.is_empty());
        }
        let all = record(&on)?;
        for program in &on {
            if self.has_pods { manifest(program).park() } else { self.stop_container(program) }?;
        }
        for program in all.iter().filter(|_| waits && self.has_pods) {
            let file = manifest(program);
            // the host may also run API servers of other clusters
            let argv = file.read().unwrap_or_default().spec.argv;
            file.wait_until_stopped(self.ctx, || {
                processes(program).iter().any(|(_, words)| words.get(1..) == argv.get(1..))
            })?;
        }
        Ok(!on.is_empty())
    }

    /// Returns whether anything had to start. A container of the API server gets the URLs `wanted`, if there are any.
    fn start(&self, wanted: &[String]) -> Result<bool, Failure> {
        let mut stopped = recorded();
        let is_due = !self.has_pods && !wanted.is_empty() && urls(&self.argv) != wanted;
        let changes = is_due && (stopped.contains(&API_SERVER) || self.is_on(API_SERVER));
        if self.ctx.check || !changes && stopped.is_empty() {
            return Ok(changes || !stopped.is_empty());
        }
        if changes {
            stopped = record(&[API_SERVER])?;
            self.start_container(API_SERVER, dict! {"etcd-servers" => wanted.join(",")})?;
        }
        for program in stopped.iter().rev() {
            if self.has_pods {
                manifest(program).unpark()
            } else {
                self.start_container(program, Dict::new())
            }?;
        }
        std::fs::remove_file(RECORD).map_err(|error| io_failure("could not remove", RECORD, &error))?;
        Ok(true)
    }

    /// Returns the revision of the cache, if this host can read it.
    fn wait_until_ready(&self, revision: i64, timeout: Duration) -> Result<Option<i64>, Failure> {
        let began = Instant::now();
        // one that somebody else has stopped does not come back
        while self.is_meant_to_run() {
            let cached = if revision > 0 { self.cache_revision() } else { self.check_ready().map(|()| None) };
            let why = match cached {
                Ok(Some(cached)) if cached < revision => {
                    format!("its cache has revision {cached}, and etcd has {revision}")
                }
                Ok(cached) => return Ok(cached),
                Err(why) => why,
            };
            if began.elapsed() > timeout {
                return Err(Failure::new(format!(
                    "the API server is not ready after {} s: {}. Then run the same command again. If it is stopped on \
                     purpose: --allow broken-clients",
                    timeout.as_secs(),
                    self.with_log(&why)
                )));
            }
            self.ctx.sleep(Duration::from_secs(3))?;
        }
        Ok(None)
    }

    /// Checks that the API server is ready. After a change of its manifest, the old process answers for a while.
    fn check_ready(&self) -> Result<(), String> {
        if self.has_pods {
            let running = processes(API_SERVER);
            if running.iter().all(|(_, argv)| urls(argv) != urls(&self.argv)) {
                let why = if running.is_empty() {
                    "it does not run"
                } else {
                    "its process has the former endpoints"
                };
                return Err(why.to_owned());
            }
        }
        let url = format!("{}/readyz", own_url(&self.argv));
        // the server is on this host, and curl would obey https_proxy even for 127.0.0.1
        let curl =
            ["curl", "--noproxy", "*", "-gks", "-m", "5", "-o", "/dev/null", "-w", "%{http_code}", &url];
        let code = self.ctx.which("curl").map(|_| self.output(&curl)).transpose()?;
        match code.as_deref() {
            // unlike curl, kubectl verifies the certificate of the server, and shows its own
            Some("200" | "401" | "403") | None if self.has_credentials() => self.get("/readyz").map(drop),
            // if it rejects anonymous requests, or the host has no curl, no more is known than that it runs
            Some("200" | "401" | "403") | None => Ok(()),
            Some(code) => Err(format!("{url} answers {code}")),
        }
    }

    /// The revision of the cache of an API server that is ready; `None` without credentials.
    fn cache_revision(&self) -> Result<Option<i64>, String> {
        self.check_ready()?;
        if !self.has_credentials() {
            return Ok(None);
        }
        let list = from_json_str(&self.get(CACHED_LIST)?).unwrap_or_default();
        let version = list.get("metadata").and_then(|it| str_of(it.get("resourceVersion")?).parse().ok());
        version.map(Some).ok_or_else(|| "it returns a list without a revision".to_owned())
    }

    fn has_credentials(&self) -> bool {
        Path::new(ADMIN).exists() && self.ctx.which("kubectl").is_some()
    }

    fn get(&self, path: &str) -> Result<String, String> {
        let server = format!("--server={}", own_url(&self.argv));
        let options =
            ["--kubeconfig", ADMIN, &server, "--tls-server-name=kubernetes", "--request-timeout=20s"];
        self.output(&[&["kubectl"], &options[..], &["get", "--raw", path]].concat())
    }

    /// The output of a program that asks the API server.
    fn output(&self, words: &[&str]) -> Result<String, String> {
        match self.ctx.run(&self.ctx.command(words.iter().copied())) {
            Ok(output) if output.ok() => Ok(output.stdout_text()),
            Ok(output) if words[0] == "kubectl" => {
                let said = output.stderr_text();
                Err(format!("kubectl fails with {ADMIN}: {:.200}", said.lines().last().unwrap_or_default()))
            }
            Ok(_) => Err(format!("{} does not answer, or is not ready", own_url(&self.argv))),
            Err(_) => Err(format!("cannot run {}, which asks it", words[0])),
        }
    }
}

fn inspect(ctx: &Ctx, name: &str) -> Option<Container> {
    let output = ctx.run(&ctx.command(["docker", "container", "inspect", name])).ok().filter(Output::ok)?;
    Container::parse(&output.stdout_text())
}

fn recorded() -> Vec<&'static str> {
    let text = std::fs::read_to_string(RECORD).unwrap_or_default();
    PROGRAMS.into_iter().filter(|program| text.lines().any(|line| line == *program)).collect()
}

/// Adds programs to the record, and returns all that it has.
fn record(programs: &[&str]) -> Result<Vec<&'static str>, Failure> {
    let before = recorded();
    let all: Vec<&str> =
        PROGRAMS.into_iter().filter(|it| programs.contains(it) || before.contains(it)).collect();
    if all != before {
        let written = std::fs::write(RECORD, all.join("\n") + "\n")
            .and_then(|()| std::fs::File::open(RECORD)?.sync_all());
        written.map_err(|error| io_failure("could not write", RECORD, &error))?;
    }
    Ok(all)
}

/// The URL of an API server on its own host.
fn own_url(argv: &[String]) -> String {
    let address = match container::flag(argv, "bind-address").unwrap_or_default().as_str() {
        "" | "0.0.0.0" | "::" => "127.0.0.1".to_owned(),
        address if address.contains(':') => format!("[{address}]"),
        address => address.to_owned(),
    };
    format!("https://{address}:{}", container::flag(argv, "secure-port").unwrap_or_else(|| "6443".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn api_server_of_another_cluster_is_not_ours() {
        let argv = words(
            "kube-apiserver --etcd-servers-overrides=/events#https://a:2379 --etcd-servers=https://b:2379/,https://[::1]:2379",
        );
        let uses = |endpoints| uses(&argv, &words(endpoints));
        assert_eq!(
            [uses("b:2379"), uses("c:2379 [::1]:2379"), uses("a:2379"), uses("b:237")],
            [true, true, false, false]
        );
    }

    #[test]
    fn api_server_is_asked_where_it_listens() {
        assert_eq!(own_url(&words("kube-apiserver --bind-address=0.0.0.0")), "https://127.0.0.1:6443");
        assert_eq!(
            own_url(&words("kube-apiserver --bind-address fd00::1 --secure-port=443")),
            "https://[fd00::1]:443"
        );
    }
}
