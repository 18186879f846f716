//! Patroni and vip-manager on a host: what their processes know, and their restarts.
//!
//! Patroni reads the endpoints of etcd only when it starts, and does not report them. So it knows those in its configuration
//! if it started after the file was written, or if a record from the last check has this process with these settings.
//!
//! **Invariant:** Patroni is ended by SIGKILL. After SIGTERM it stops PostgreSQL, unless it has read the pause from etcd,
//! which a Patroni that has lost etcd cannot do.

use super::keys::MARK;
use crate::run::actions::ActionCall;
use crate::run::actions::etcd::context;
use crate::run::guard::cluster::text;
use crate::run::task::TaskFailure;
use quorate_agent::protocol::{Job, hex};
use quorate_value::{FileId, Value, dict, str_of, to_json};
use sha2::{Digest as _, Sha256};
use std::collections::HashMap;
use std::time::Duration;

pub(super) const CONFIG: &str = "/etc/patroni/config.yml";
/// Has etcd's history at the last check, and a digest of Patroni's process and settings.
const RECORD: &str = "/var/lib/quorate/patroni";
/// The unit that ends a pause if the controller does not.
const TIMER: &str = "quorate-resume-patroni";
/// The longest time that a script may take.
const SCRIPT_TIMEOUT: Duration = Duration::from_mins(1);

/// The state of a systemd unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UnitState {
    /// It runs, or systemd is starting it again.
    Running,
    Stopped,
    Failed,
    Unreachable,
}

impl UnitState {
    fn of(active_state: &str) -> Self {
        match active_state {
            "active" | "activating" | "reloading" => UnitState::Running,
            "failed" => UnitState::Failed,
            _ => UnitState::Stopped,
        }
    }
}

/// vip-manager on a host.
#[derive(Debug, Clone)]
pub(super) struct VipManager {
    pub(super) state: UnitState,
    has_address: bool,
}

impl VipManager {
    /// What is wrong with it. If it is stopped on the primary's host, that counts as intended.
    pub(super) fn fault(&self, is_primary: bool) -> Option<&'static str> {
        match (self.state, is_primary, self.has_address) {
            (_, false, true) => Some("the host has the virtual IP, but not the primary"),
            (UnitState::Failed, ..) => Some("it has failed"),
            (UnitState::Running, true, false) => Some("the host has the primary, but not the virtual IP"),
            _ => None,
        }
    }
}

/// A host with Patroni.
#[derive(Debug, Clone)]
pub(super) struct Instance {
    pub(super) host: String,
    /// The prefix of its cluster's keys, with `/` at the end.
    pub(super) prefix: String,
    pub(super) name: String,
    pub(super) patroni: UnitState,
    /// Whether `pgsql.yml` has written its configuration.
    pub(super) managed: bool,
    /// Whether PostgreSQL runs as a primary.
    pub(super) primary: bool,
    /// `etcd3.hosts` of its configuration.
    pub(super) endpoints: Vec<String>,
    /// Whether the process has the section `etcd3` as it is in the file now.
    pub(super) knows_config: bool,
    /// etcd's history when the clients last worked.
    pub(super) history: Option<String>,
    /// Whether it has the file with which roles of earlier releases mark their pause.
    pub(super) has_pause_file: bool,
    pub(super) vip: Option<VipManager>,
    /// Whether PostgreSQL keeps running if Patroni ends.
    keeps_postgres: bool,
    digest: String,
    recorded: String,
}

impl Instance {
    /// Inspects a host. `None` if it has no Patroni that uses etcd's v3 API.
    pub(super) async fn inspect(call: &ActionCall<'_>, host: &str) -> Result<Option<Self>, TaskFailure> {
        let printed = match run(call, host, include_str!("inspect.sh"), &[CONFIG, RECORD]).await {
            Ok(printed) => printed,
            Err(ScriptError::Unreachable(_)) => return Ok(Self::of_inventory(call, host)),
            Err(error) => {
                return Err(TaskFailure::action(format!("cannot inspect Patroni on {host}: {error}")));
            }
        };
        let Some((facts, file)) = printed.split_once("\n\n") else { return Ok(None) };
        // the parser's message could have a password
        let config = quorate_yaml::parse(file, FileId::default())
            .map_err(|_| TaskFailure::action(format!("{CONFIG} on {host} is not valid YAML: correct it")))?;
        let facts = facts.lines().filter_map(|line| line.split_once('=')).collect();
        let managed = file.lines().next().is_some_and(|line| line.contains("written by pgsql.yml"));
        Ok(Self::of(host, &facts, &config.root.to_value(), managed))
    }

    fn of(host: &str, facts: &HashMap<&str, &str>, config: &Value, managed: bool) -> Option<Self> {
        let fact = |name| facts.get(name).copied().unwrap_or_default();
        let etcd = config.get("etcd3")?;
        let endpoints = match etcd.get("hosts").or_else(|| etcd.get("host")) {
            Some(Value::List(items)) => items.iter().map(str_of).collect(),
            other => {
                other.map(str_of).unwrap_or_default().split(',').map(|it| it.trim().to_owned()).collect()
            }
        };
        let namespace = config.get("namespace").map_or_else(|| "service".to_owned(), str_of);
        let digest = hex(&Sha256::digest(format!("{} {}", fact("process"), to_json(etcd))));
        let record = fact("record").split_once(' ');
        Some(Instance {
            host: host.to_owned(),
            prefix: format!("/{namespace}/{}", str_of(config.get("scope")?))
                .split('/')
                .filter(|part| !part.is_empty())
                .fold("/".to_owned(), |path, part| path + part + "/"),
            name: str_of(config.get("name")?),
            patroni: UnitState::of(fact("patroni")),
            managed,
            primary: facts.contains_key("primary"),
            endpoints,
            knows_config: facts.contains_key("knows_config") || record.is_some_and(|it| it.1 == digest),
            history: record.map(|it| it.0.to_owned()),
            has_pause_file: facts.contains_key("pause_file"),
            vip: facts.get("vip_manager").map(|state| VipManager {
                state: UnitState::of(state),
                has_address: facts.contains_key("address"),
            }),
            keeps_postgres: fact("kill_mode") == "process",
            digest,
            recorded: fact("record").to_owned(),
        })
    }

    /// The Patroni of an unreachable host, with the names that the role `patroni` gives it.
    fn of_inventory(call: &ActionCall<'_>, host: &str) -> Option<Self> {
        let scope = context(call).scope(host);
        let cluster = text(&scope, "pg_cluster")?;
        let config = dict! {
            "namespace" => text(&scope, "pg_namespace").unwrap_or_else(|| "/pg".into()),
            "name" => format!("{cluster}-{}", text(&scope, "pg_seq")?),
            "scope" => cluster,
            "etcd3" => Value::Null,
        };
        let instance = Self::of(host, &HashMap::new(), &Value::dict(config), false)?;
        Some(Instance { patroni: UnitState::Unreachable, ..instance })
    }

    /// Whether Patroni runs.
    pub(super) fn runs(&self) -> bool {
        self.patroni == UnitState::Running
    }

    /// Checks that PostgreSQL would keep running, and that a new Patroni process could read its keys.
    pub(super) async fn check_restart(&self, call: &ActionCall<'_>) -> Result<(), TaskFailure> {
        let host = &self.host;
        if !self.keeps_postgres {
            return Err(TaskFailure::action(format!(
                "Patroni on {host} has to restart, but its unit would stop PostgreSQL, too. Set KillMode=process with \
                 `systemctl edit patroni`"
            )));
        }
        let script = r#"command -v patronictl >/dev/null || exit 0
            user=$(systemctl show --value -p User patroni); cd /
            runuser -u "${user:-root}" -- timeout 45 patronictl -c "$1" list -f json >/dev/null"#;
        run(call, host, script, &[CONFIG]).await.map(drop).map_err(|error| {
            TaskFailure::action(format!(
                "Patroni on {host} was not restarted, since it could not use etcd afterwards: {error}. Check that the host \
                 reaches {}, and the login: `patronictl -c {CONFIG} list` has to work there",
                self.endpoints.join(", ")
            ))
        })
    }

    /// Restarts Patroni, and leaves PostgreSQL running.
    pub(super) async fn restart_patroni(&self, call: &ActionCall<'_>) -> Result<(), TaskFailure> {
        let script = r#"process=$(systemctl show --value -p MainPID patroni)
            if [ "$process" != 0 ] && kill -9 "$process"; then while [ -d "/proc/$process" ]; do sleep 0.1; done; fi
            systemctl reset-failed patroni; systemctl start patroni"#;
        self.restart(call, "Patroni", script).await
    }

    pub(super) async fn restart_vip_manager(&self, call: &ActionCall<'_>) -> Result<(), TaskFailure> {
        self.restart(call, "vip-manager", "systemctl reset-failed vip-manager; systemctl restart vip-manager")
            .await
    }

    async fn restart(&self, call: &ActionCall<'_>, what: &str, script: &str) -> Result<(), TaskFailure> {
        run(call, &self.host, script, &[]).await.map(drop).map_err(|error| {
            TaskFailure::action(format!(
                "cannot restart {what} on {}: {error}. Fix the cause that `journalctl -u {}` shows there",
                self.host,
                what.to_lowercase()
            ))
        })
    }

    /// Sets a timer that ends a playbook's pause.
    pub(super) async fn set_timer(&self, call: &ActionCall<'_>, after: Duration) {
        let script = r#"systemctl stop "$1.timer" "$1.service" 2>/dev/null
            systemd-run --quiet --collect --unit="$1" --on-active="$2" --timer-property=AccuracySec=1s sh -c "$3""#;
        let ctl = format!("timeout 60 patronictl -c {CONFIG}");
        let resume = format!(
            "{ctl} show-config | grep -q '^{MARK}:' && {ctl} edit-config --force --quiet -s pause=null -s {MARK}=null"
        );
        self.try_run(call, script, &[TIMER, &after.as_secs().to_string(), &resume]).await;
    }

    /// Removes the timer and the file of a pause that has ended.
    pub(super) async fn forget_pause(&self, call: &ActionCall<'_>) {
        self.try_run(call, r#"rm -f "$2.paused"; systemctl stop "$1.timer""#, &[TIMER, CONFIG]).await;
    }

    /// Records that the running processes work with this history of etcd, and with the present configuration.
    pub(super) async fn record(&self, call: &ActionCall<'_>, history: &str) {
        if self.managed
            && let Ok(Some(now)) = Self::inspect(call, &self.host).await
        {
            let line = format!("{history} {}", if now.knows_config { &now.digest } else { "" });
            if line != now.recorded {
                let script = r#"mkdir -p "${1%/*}" && umask 077 && printf '%s\n' "$2" >"$1""#;
                self.try_run(call, script, &[RECORD, &line]).await;
            }
        }
    }

    /// Runs a script whose failure does no harm: other hosts have a timer, too, and a missing record costs a restart.
    async fn try_run(&self, call: &ActionCall<'_>, script: &str, args: &[&str]) {
        if self.patroni != UnitState::Unreachable
            && let Err(error) = run(call, &self.host, script, args).await
        {
            tracing::debug!("{}: {error}", self.host);
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum ScriptError {
    #[error("{0}")]
    Unreachable(String),
    #[error("{0}")]
    Failed(String),
}

/// Runs a shell script on a host, also in check mode, and returns its output.
async fn run(call: &ActionCall<'_>, host: &str, script: &str, args: &[&str]) -> Result<String, ScriptError> {
    let scope = context(call).scope(host);
    let (target, become_) = crate::run::target::resolve(call.run, &scope, &scope, call.step, Some(host))
        .map_err(|error| ScriptError::Failed(error.text))?;
    let link = call.run.pool.link(&target, become_.as_ref()).await;
    let link = link.map_err(|error| ScriptError::Unreachable(error.message))?;
    let argv: Value = ["sh", "-c", script, "sh"].iter().chain(args).map(|it| Value::from(*it)).collect();
    let job = Job {
        module: "ansible.builtin.command".into(),
        args: dict! {"argv" => argv, "expand_argument_vars" => false},
        no_log: true,
        ..Job::default()
    };
    let result = link.run(job, Vec::new(), Some(SCRIPT_TIMEOUT)).await;
    let result = result.map_err(|_| ScriptError::Unreachable("the host does not answer".into()))?;
    let part = |name| result.get(name).map(str_of).unwrap_or_default();
    match (part("rc").as_str(), part("stderr").lines().last()) {
        ("0", _) => Ok(part("stdout")),
        (_, Some(line)) => Err(ScriptError::Failed(line.to_owned())),
        ("124", None) => Err(ScriptError::Failed("no answer in time".into())),
        (_, None) => Err(ScriptError::Failed(part("msg"))),
    }
}
