//! Finds the containers of etcd, and what etcd gets there, also if a script starts it.
//!
//! In: the output of `inspect`. Out: launchers. A container is known by its process, else by the last start in its log,
//! else by its command or its image.
//!
//! **Invariant:** nothing is run in a container, so it needs no shell.

use super::installation::{is_member, is_setting, launcher, variables};
use super::{Process, answer, entries, now, output};
use crate::modules::etcd_service::container::{Container, ContainerSpec};
use quorate_host::installation::{self, ClosedDirectory, Launcher};
use quorate_host::{Runtime, Unread};
use quorate_module::Ctx;
use quorate_settings::{is_server, server_command};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Variables that only a server has. Clients have others that begin with `ETCD_`.
const OF_SERVERS: [&str; 4] = ["listen-client-urls", "advertise-client-urls", "data-dir", "initial-cluster"];

/// What a start has given etcd.
#[derive(Debug, Default, PartialEq, Eq)]
struct Start {
    /// Empty if they are not known.
    words: Vec<String>,
    variables: BTreeMap<String, String>,
}

/// The containers of etcd, each with its process.
pub(super) fn find(ctx: &Ctx, tool: &str) -> Result<Vec<(Launcher, Option<Process>)>, Unread> {
    let listed = answer(ctx, &[tool, "ps", "--all", "--no-trunc", "--format", "{{.ID}} {{.Names}}"]);
    let Some(listed) = listed.known()? else { return Ok(Vec::new()) };
    let ids = listed.lines().filter(|line| !line.contains(" k8s_")).filter_map(|line| line.split(' ').next());
    let ids: Vec<&str> =
        ids.filter(|id| id.len() > 11 && id.chars().all(|c| c.is_ascii_hexdigit())).collect();
    let inspect = |ids: &[&str]| {
        let printed =
            output(ctx, &[&[tool, "container", "inspect"], ids].concat()).known()?.unwrap_or_default();
        let all = serde_json::Deserializer::from_str(&printed).into_iter::<Vec<Json>>().next();
        all.and_then(Result::ok)
            .ok_or_else(|| Unread::Unfinished(format!("{tool} has not described its containers")))
    };
    let members = members();
    let one = |found: Json| {
        let text = json!([found]).to_string();
        let container = Container::parse(&text)?;
        let process = process_in(&container, &members);
        // a host may have many containers, and reading a log takes long
        let may_be_etcd = text.to_lowercase().contains("etcd") && !is_steady(&container);
        let start = (process.is_some() || may_be_etcd).then(|| last_start(ctx, tool, &container, process))?;
        (start.is_some() || is_meant_for_etcd(&container))
            .then(|| (describe(tool, &container, start), process))
    };
    let at_once = |all: Vec<Json>| {
        std::thread::scope(|scope| {
            let threads: Vec<_> = all.into_iter().map(|found| scope.spawn(|| one(found))).collect();
            threads.into_iter().filter_map(|thread| thread.join().ok()?).collect::<Vec<_>>()
        })
    };
    let described = ids.chunks(25).map(inspect).collect::<Result<Vec<_>, Unread>>()?;
    Ok(described.into_iter().flat_map(at_once).collect())
}

/// Whether a container has run for so long that a script would have started etcd.
fn is_steady(container: &Container) -> bool {
    let started = container.started.parse::<jiff::Timestamp>();
    container.pid != 0 && started.is_ok_and(|started| now() - started.as_second() as f64 > 60.0)
}

/// The command, the variables and the directories of the host with which etcd starts in a container.
pub(crate) fn launch_in(ctx: &Ctx, tool: &str, container: &Container) -> ContainerSpec {
    let start = || last_start(ctx, tool, container, process_in(container, &members()));
    launch(container, container.spec.has_script().then(start).flatten())
}

fn members() -> Vec<Process> {
    Process::all().into_iter().filter(|it| is_member(*it)).collect()
}

/// The member that descends from the container's first process, and is not in another container inside it.
fn process_in(container: &Container, members: &[Process]) -> Option<Process> {
    let first = Some(Process(container.pid)).filter(|first| first.0 > 1)?;
    let parent = |process: &Process| process.stat().get(1)?.parse().ok().map(Process);
    let is_its = |member: &Process| {
        std::iter::successors(Some(*member), parent).take(32).any(|ancestor| ancestor == first)
            && member.link("ns/mnt") == first.link("ns/mnt")
    };
    members.iter().copied().find(is_its)
}

fn last_start(ctx: &Ctx, tool: &str, container: &Container, process: Option<Process>) -> Option<Start> {
    let of_process = process
        .map(|it| Start { words: it.words("cmdline"), variables: variables(it).into_iter().collect() });
    // a member that fails at each start may have ended meanwhile
    if let Some(start) = of_process.filter(|start| !start.words.is_empty()) {
        return Some(start);
    }
    if !container.spec.has_script() {
        return None;
    }
    let log = |options: &[&str]| {
        logged_start(output(ctx, &[&[tool, "logs"], options, &["--", &container.id]].concat()).seen()?)
    };
    let beginning = || {
        let until = container
            .started
            .parse::<jiff::Timestamp>()
            .ok()?
            .checked_add(jiff::SignedDuration::from_mins(2))
            .ok()?;
        log(&["--since", &container.started, "--until", &until.to_string()])
    };
    // the engine reads the whole log to find a time
    let is_likely = container.name.contains("etcd") || container.spec.image.contains("etcd");
    let logged = log(&["--tail", "500"]).or_else(|| is_likely.then(beginning)?)?;
    Some(Start { variables: settings(&container.spec).chain(logged.variables).collect(), ..logged })
}

/// What etcd has logged about its flags and variables. Releases before 3.5 log no flags.
fn logged_start(log: &str) -> Option<Start> {
    let mut start: Option<Start> = None;
    for line in log.lines() {
        let entry: Json = serde_json::from_str(line).unwrap_or_default();
        let plain = || line.split_once("recognized and used environment variable ")?.1.split_once('=');
        let variable = entry["variable-name"].as_str().zip(entry["variable-value"].as_str()).or_else(plain);
        let words: Vec<String> = serde_json::from_value(entry["args"].clone()).unwrap_or_default();
        if let Some((name, value)) = variable.filter(|(name, _)| is_setting(name)) {
            start.get_or_insert_default().variables.insert(name.to_owned(), value.to_owned());
        } else if server_command(&words).is_some() {
            start.get_or_insert_default().words = words;
        }
    }
    start
}

fn settings(spec: &ContainerSpec) -> impl Iterator<Item = (String, String)> {
    let all = spec.env.iter().filter_map(|pair| pair.split_once('=')).filter(|(name, _)| is_setting(name));
    all.map(|(name, value)| (name.to_owned(), value.to_owned()))
}

/// For a container in which etcd has not been seen. Its script may fail before it starts etcd.
fn is_meant_for_etcd(container: &Container) -> bool {
    let spec = &container.spec;
    let name =
        spec.image.rsplit('/').next().and_then(|name| name.split([':', '@']).next()).unwrap_or_default();
    let is_other =
        |word: &String| ["etcdctl", "etcdutl", "grpc-proxy", "gateway"].iter().any(|it| word.contains(it));
    let has_settings = OF_SERVERS.iter().any(|name| spec.flag(name).is_some());
    let has_image = name.split('-').any(is_server) && !spec.argv.iter().any(is_other);
    server_command(&spec.argv).is_some_and(|words| !spec.has_script() || words.len() > 1 || has_settings)
        || has_image && (has_settings || container.is_restarting)
}

fn launch(container: &Container, start: Option<Start>) -> ContainerSpec {
    let own = &container.spec;
    let start = start.filter(|_| own.has_script());
    let Start { words, variables } =
        start.unwrap_or_else(|| Start { words: Vec::new(), variables: settings(own).collect() });
    let mut spec = ContainerSpec {
        argv: if words.is_empty() { own.argv.clone() } else { words },
        env: variables.iter().map(|(name, value)| format!("{name}={value}")).collect(),
        mounts: container.volumes.iter().map(|(source, inside)| format!("{source}:{inside}")).collect(),
        ..ContainerSpec::default()
    };
    if own.has_script() && ["data-dir", "config-file"].iter().all(|name| spec.flag(name).is_none()) {
        spec.env.extend(data_directory(container).map(|path| format!("ETCD_DATA_DIR={}", path.display())));
    }
    spec
}

/// The path in the container of the only data of etcd that is in a mount, or right below it.
fn data_directory(container: &Container) -> Option<PathBuf> {
    let below = |(source, inside): &(String, String)| {
        let all = [PathBuf::from(source)].into_iter().chain(entries(source).into_iter().take(100));
        let is_data = |path: &PathBuf| {
            !path.to_string_lossy().contains(".purged-") && path.join("member/snap").is_dir()
        };
        let inside = |path: PathBuf| {
            Some(Path::new(inside).join(path.strip_prefix(source).ok()?).components().collect())
        };
        all.filter(is_data).filter_map(inside).collect::<Vec<PathBuf>>()
    };
    // a look at a network file system may hang, so the mounts of other programs are left alone
    let has_name = |(source, inside): &&(String, String)| {
        [source, inside, &container.spec.image].iter().any(|it| it.contains("etcd"))
    };
    let mut all: Vec<PathBuf> = container.volumes.iter().filter(has_name).flat_map(below).collect();
    all.pop().filter(|_| all.is_empty())
}

/// The directory of the host in which the container's user cannot write the data, by its owner and its mode.
fn closed_directory(container: &Container, launch: &ContainerSpec) -> Option<ClosedDirectory> {
    let user = container.spec.options.iter().find_map(|option| option.strip_prefix("--user="))?;
    let (uid, gid) = user.split_once(':').unwrap_or((user, "0"));
    let (uid, gid): (u32, u32) = (uid.parse().ok().filter(|uid| *uid != 0)?, gid.parse().ok()?);
    let data = PathBuf::from(match (launch.flag("data-dir"), container.volumes.as_slice()) {
        (Some(inside), _) => launch.on_host(&inside)?,
        (None, [(only, _)]) if Path::new(only).is_dir() => only.clone(),
        (None, _) => return None,
    });
    let member = data.join("member");
    let existing = data.ancestors().find(|path| path.exists())?;
    let rights = |path: &Path| {
        let file = path.metadata().ok()?;
        let shift = if file.uid() == uid {
            6
        } else if file.gid() == gid {
            3
        } else {
            0
        };
        (file.mode() >> shift & 7 != 7)
            .then(|| format!("owner {} and mode {:04o}", file.uid(), file.mode() & 0o7777))
    };
    let (path, rights) = [existing, &member].into_iter().find_map(|path| Some((path, rights(path)?)))?;
    let (path, user) = (path.display().to_string(), format!("{uid}:{gid}"));
    Some(ClosedDirectory { path, user, rights, has_data: member.is_dir() })
}

fn describe(tool: &str, container: &Container, start: Option<Start>) -> Launcher {
    let launch = launch(container, start);
    let properties = [
        ("Result", if container.is_out_of_memory { "oom-kill" } else { "" }),
        ("Image", &container.spec.image),
        ("Network", &container.spec.network),
        ("WorkingDirectory", &container.directory),
        ("SubState", if container.is_restarting { "auto-restart" } else { "" }),
    ];
    Launcher {
        mounts: container.volumes.clone(),
        container: Some(installation::Container {
            is_active: container.running || container.is_restarting,
            names: container.names.clone(),
            closed: closed_directory(container, &launch),
            published: container.published.iter().map(|(outer, _)| *outer).collect(),
        }),
        properties: properties.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        ..launcher(if tool == "docker" { Runtime::Docker } else { Runtime::Podman }, &container.name, &launch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Output of Docker 20.10 for a service of Compose whose image starts etcd by two scripts, shortened.
    const SCRIPTED: &str = r#"{
        "Id": "fe49009815205a12", "Name": "/apisix_etcd_1",
        "Path": "/opt/bitnami/scripts/etcd/entrypoint.sh", "Args": ["/opt/bitnami/scripts/etcd/run.sh"],
        "State": {"Running": true, "Restarting": true, "OOMKilled": false, "Pid": 0, "StartedAt": "2026-12-30T06:23:30.508002778Z"},
        "HostConfig": {"Binds": ["apisix_etcd_data:/bitnami/etcd:rw"], "NetworkMode": "apisix_default",
          "PortBindings": {"2379/tcp": [{"HostIp": "", "HostPort": "12379"}]}},
        "Mounts": [{"Type": "volume", "Name": "apisix_etcd_data", "Source": "/var/lib/docker/volumes/apisix_etcd_data/_data",
          "Destination": "/bitnami/etcd", "RW": true}],
        "Config": {"Hostname": "fe4900981520", "User": "1001", "Image": "bitnami/etcd:3.5", "WorkingDir": "",
          "Env": ["ETCD_ROOT_PASSWORD=secret", "ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379", "PATH=/usr/local/bin:/bin"]},
        "NetworkSettings": {"Networks": {"apisix_default": {"IPAMConfig": null, "Aliases": ["etcd"], "IPAddress": "172.18.0.2"}}}
    }"#;
    /// The beginning of its log.
    const LOG: &str = r#"{"level":"info","msg":"recognized and used environment variable","variable-name":"ETCD_DATA_DIR","variable-value":"/bitnami/etcd/data"}
{"level":"info","caller":"etcdmain/etcd.go:73","msg":"Running: ","args":["etcd","--name=a"]}
{"level":"warn","msg":"failed to start etcd","error":"cannot access data directory: mkdir /bitnami/etcd/data: permission denied"}"#;

    fn container(change: impl FnOnce(&mut Json)) -> Container {
        let mut found: Json = serde_json::from_str(SCRIPTED).unwrap();
        change(&mut found);
        Container::parse(&json!([found]).to_string()).unwrap()
    }

    #[test]
    fn log_shows_what_a_script_has_given_etcd() {
        let spec = launch(&container(|_| ()), logged_start(LOG));
        assert_eq!(spec.flag("name").as_deref(), Some("a"));
        let data = spec.on_host(&spec.flag("data-dir").unwrap());
        assert_eq!(data.as_deref(), Some("/var/lib/docker/volumes/apisix_etcd_data/_data/data"));
        let old =
            logged_start("2020-01-01 I | pkg/flags: recognized and used environment variable ETCD_NAME=b");
        assert_eq!(old.unwrap().variables["ETCD_NAME"], "b");
        assert_eq!(
            logged_start("{\"msg\":\"Running: \",\"args\":[\"milvus\",\"run\"]}\nconnecting to etcd"),
            None
        );
    }

    #[test]
    fn launcher_has_names_and_ports_but_no_password() {
        let described = json!(describe("docker", &container(|_| ()), None));
        assert_eq!(
            described["container"]["names"],
            json!(["etcd", "172.18.0.2", "fe4900981520", "apisix_etcd_1"])
        );
        assert_eq!(described["container"]["published"], json!([12379]));
        assert_eq!(described["variables"], json!([["ETCD_LISTEN_CLIENT_URLS", "http://0.0.0.0:2379"]]));
    }

    #[test]
    fn data_and_its_rights_are_found_in_the_volume_without_a_log() {
        let volume = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(volume.path().join("data/member/snap")).unwrap();
        let other = volume.path().metadata().unwrap();
        let found = container(|it| {
            it["Mounts"][0]["Source"] = json!(volume.path());
            it["Config"]["User"] = json!(format!("{}:{}", other.uid() + 1, other.gid() + 1));
        });
        let spec = launch(&found, None);
        assert_eq!(spec.flag("data-dir").as_deref(), Some("/bitnami/etcd/data"));
        assert_eq!(Path::new(&closed_directory(&found, &spec).unwrap().path), volume.path().join("data"));
    }

    #[test]
    fn clients_are_not_taken_for_members() {
        assert!(is_meant_for_etcd(&container(|_| ())));
        assert!(!is_meant_for_etcd(&container(|it| it["Config"]["Image"] = json!("apache/apisix"))));
        assert!(!is_meant_for_etcd(&container(|it| it["Args"] = json!(["etcdctl", "member", "list"]))));
        let waits = json!({"Path": "sh", "Args": ["-c", "ping etcd"], "Config": {"Image": "busybox"}});
        assert!(!is_meant_for_etcd(&container(|it| *it = waits)));
    }

    #[test]
    fn script_gets_a_new_setting_as_a_variable_and_an_old_one_where_it_is() {
        let mut spec =
            container(|it| (it["Path"], it["Args"]) = (json!("sh"), json!(["-c", "exec etcd --max-wals 5"])))
                .spec;
        spec.set_flag("max-wals", "7");
        spec.set_flag("log-level", "warn");
        assert_eq!(spec.argv, ["sh", "-c", "exec etcd --max-wals 7"]);
        assert_eq!(spec.env.last().map(String::as_str), Some("ETCD_LOG_LEVEL=warn"));
    }
}
