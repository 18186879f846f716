//! Patroni and vip-manager on a host: what their processes know, and their restarts.
//!
//! Patroni reads the endpoints of etcd only when it starts, and does not report them. So it knows those in its configuration
//! if it started after the file was written, or if a record from the last check has this process with these settings.
//!
//! **Invariant:** Patroni is ended by SIGKILL. After SIGTERM it stops PostgreSQL, unless it has read the pause from etcd,
//! which a Patroni that has lost etcd cannot do.

use super::keys::{self, MARK};
use crate::connect::quote;
use crate::run::etcd::clients::script::{self, Printed, ScriptError};
use crate::run::guard::cluster::{GuardContext, text};
use crate::run::task::TaskFailure;
use quorate_agent::protocol::hex;
use quorate_planner::clients::endpoints::{Known, pair};
use quorate_planner::clients::{Api, Patroni, UnitState, VipManager, configuration, operations};
use quorate_value::{FileId, Value, dict, from_json_str, str_of, to_json};
use sha2::{Digest as _, Sha256};
use std::time::Duration;
use zeroize::Zeroizing;

/// The script that finds the Patronis of a host.
pub(crate) const INSPECT: &str = include_str!("inspect.sh");
/// The configuration that `pgsql.yml` writes.
const CONFIG: &str = "/etc/patroni/config.yml";

/// A Patroni with what is needed to change it.
#[derive(Clone)]
pub(crate) struct Instance {
    pub(crate) facts: Patroni,
    /// etcd's history when the clients last worked.
    pub(super) history: Option<String>,
    /// Whether it has the file with which roles of earlier releases mark their pause.
    pub(super) has_pause_file: bool,
    /// Its configuration.
    pub(super) text: Zeroizing<String>,
    /// Its password in etcd.
    pub(super) password: Option<Zeroizing<String>>,
    /// The shell words that run `patronictl` as Patroni's user; `None` if the host does not have it.
    patronictl: Option<String>,
    digest: String,
    recorded: String,
}

impl std::ops::Deref for Instance {
    type Target = Patroni;

    fn deref(&self) -> &Patroni {
        &self.facts
    }
}

fn unit_state(active_state: &str) -> UnitState {
    match active_state {
        "active" | "activating" | "reloading" => UnitState::Running,
        "failed" => UnitState::Failed,
        _ => UnitState::Stopped,
    }
}

/// The endpoints in a list, or in a text with commas.
fn endpoints(value: &Value) -> Vec<String> {
    let list = value
        .as_list()
        .map_or_else(|| str_of(value), |items| items.iter().map(str_of).collect::<Vec<_>>().join(","));
    list.split(',').filter(|it| !it.trim().is_empty()).map(pair).collect()
}

/// The prefix of a cluster's keys, with `/` at both ends.
pub(crate) fn prefix(namespace: &str, scope: &str) -> String {
    let parts = namespace.split('/').chain(scope.split('/')).filter(|part| !part.is_empty());
    parts.fold("/".to_owned(), |path, part| path + part + "/")
}

impl Instance {
    /// The Patronis of a host that use etcd.
    pub(crate) async fn inspect(context: &GuardContext, host: &str) -> Result<Vec<Self>, ScriptError> {
        match script::run(context, host, INSPECT, &[], "").await {
            Ok(printed) => Self::parse(host, &printed),
            Err(ScriptError::Unreachable(_)) => Ok(Self::of_inventory(context, host).into_iter().collect()),
            Err(error) => Err(error),
        }
    }

    /// The same Patroni as it is now.
    pub(super) async fn again(&self, context: &GuardContext) -> Result<Self, TaskFailure> {
        if self.state == UnitState::Unreachable {
            return Ok(self.clone());
        }
        let all =
            Self::inspect(context, &self.host).await.map_err(|error| cannot_inspect(&self.host, &error))?;
        Ok(all.into_iter().find(|it| it.config == self.config).unwrap_or_else(|| self.clone()))
    }

    /// Reads the output of [`INSPECT`].
    pub(crate) fn parse(host: &str, printed: &str) -> Result<Vec<Self>, ScriptError> {
        let lines: Vec<&str> = printed.lines().collect();
        let mut all = Vec::new();
        for lines in lines.chunk_by(|_, next| !next.starts_with("config=")) {
            let facts = Printed::of(lines.iter().copied());
            let text = facts.file("text").unwrap_or_default();
            match quorate_yaml::parse(&text, FileId::default()) {
                Ok(config) => all.extend(Self::of(host, &facts, &config.root.to_value(), &text)),
                // the parser's message could have a password
                Err(_) => {
                    return Err(ScriptError::Failed(format!("{} is not valid YAML", facts.text("config"))));
                }
            }
        }
        Ok(all)
    }

    fn of(host: &str, facts: &Printed, config: &Value, text: &str) -> Option<Self> {
        let (api, etcd) = match config.get("etcd3") {
            Some(section) => (Api::V3, section),
            None => (Api::V2, config.get("etcd")?),
        };
        // a file of the v2 API counts in any case, since it makes an upgrade unsafe
        let named = |name| config.get(name).map(str_of).or_else(|| (api == Api::V2).then(String::new));
        let digest = hex(&Sha256::digest(format!("{} {}", facts.text("InvocationID"), to_json(etcd))));
        let record = facts.text("record").split_once(' ');
        let given = |name| Some(facts.text(name)).filter(|text| !text.is_empty());
        let user = quote(given("User").unwrap_or("root"));
        let patroni = Patroni {
            host: host.to_owned(),
            prefix: prefix(
                &config.get("namespace").map_or_else(|| "service".to_owned(), str_of),
                &named("scope")?,
            ),
            name: named("name")?,
            config: given("config").unwrap_or(CONFIG).to_owned(),
            unit: given("unit").map(str::to_owned),
            state: given("ActiveState").map_or(UnitState::Unreachable, unit_state),
            starts_at_boot: facts.text("UnitFileState") == "enabled",
            keeps_postgres: facts.text("KillMode") == "process",
            managed: facts.has("managed"),
            api,
            endpoints: ["url", "hosts", "host"]
                .iter()
                .find_map(|it| etcd.get(it))
                .map(endpoints)
                .unwrap_or_default(),
            knows_config: facts.has("knows_config") || record.is_some_and(|it| it.1 == digest),
            user: etcd.get("username").map(str_of),
            certified: facts.text("certified").parse().ok(),
            primary: facts.has("primary"),
            replicates: facts.has("replicates"),
            settings: facts
                .file("settings")
                .and_then(|text| keys::settings(from_json_str(&text).ok()?.as_dict()?)),
            vip: given("vip_manager").map(|state| VipManager {
                state: unit_state(state),
                managed: facts.has("vip_managed"),
                uses_v2: facts.has("vip_v2"),
                endpoints: endpoints(&Value::from(facts.text("vip_endpoints"))),
                has_address: facts.has("address"),
            }),
        };
        Some(Instance {
            facts: patroni,
            history: record.map(|it| it.0.to_owned()),
            has_pause_file: facts.has("pause_file"),
            text: Zeroizing::new(text.to_owned()),
            password: etcd.get("password").map(|it| Zeroizing::new(str_of(it))),
            patronictl: given("ctl").map(|ctl| format!("runuser -u {user} -- timeout 45 {}", quote(ctl))),
            digest,
            recorded: facts.text("record").to_owned(),
        })
    }

    /// The Patroni of a host that does not answer, with the names that the role `patroni` gives it.
    pub(crate) fn of_inventory(context: &GuardContext, host: &str) -> Option<Self> {
        let scope = context.scope(host);
        let cluster = text(&scope, "pg_cluster")?;
        let config = dict! {
            "namespace" => text(&scope, "pg_namespace").unwrap_or_else(|| "/pg".into()),
            "name" => format!("{cluster}-{}", text(&scope, "pg_seq")?),
            "scope" => cluster,
            "etcd3" => Value::Null,
        };
        Self::of(host, &Printed::default(), &Value::dict(config), "")
    }

    /// How long it may repeat a request with its present login, whose failure would make its primary step down.
    pub(super) fn repeats_with_login(&self) -> Duration {
        let settings = self.settings.unwrap_or_default();
        let is_at_risk = self.runs() && self.primary && self.user.is_some() && settings.pause.is_none();
        if is_at_risk { settings.retry_timeout + Duration::from_secs(1) } else { Duration::ZERO }
    }

    /// Whether it is a client of the cluster. If the inventory `is_listing` the host as one, a Patroni at the usual
    /// place counts even if it has lost all members.
    pub(crate) fn uses(&self, known: &Known, is_listing: bool) -> bool {
        known.is_used(&self.host, &self.endpoints)
            || is_listing && self.api == Api::V3 && self.config == CONFIG
    }

    /// Whether Quorate has changed lines in a configuration that is not its own.
    pub(super) fn is_changed(&self) -> bool {
        self.text.contains(configuration::MARK)
    }

    /// Runs `patronictl` with these shell words, and returns its output.
    pub(super) async fn patronictl(
        &self,
        context: &GuardContext,
        words: &str,
    ) -> Result<String, ScriptError> {
        let ctl = self
            .patronictl
            .as_ref()
            .ok_or_else(|| ScriptError::Failed("patronictl is not installed".into()))?;
        script::run(context, &self.host, &format!(r#"cd /; {ctl} -c "$1" {words}"#), &[&self.config], "")
            .await
    }

    /// Checks that PostgreSQL would keep running, and that a new Patroni process could read its keys.
    pub(super) async fn check_restart(&self, context: &GuardContext) -> Result<(), TaskFailure> {
        operations::restartable(self).map_err(|refusal| TaskFailure::action(refusal.to_string()))?;
        if self.patronictl.is_none() {
            return Ok(());
        }
        self.patronictl(context, "list -f json").await.map(drop).map_err(|error| {
            TaskFailure::action(format!(
                "Patroni on {} was not restarted, since it could not use etcd afterwards: {error}. Check that the host \
                 reaches {}, and the login: `patronictl -c {} list` has to work there",
                self.host,
                self.endpoints.join(", "),
                self.config
            ))
        })
    }

    /// Checks that `patronictl` works with another configuration. If it `replaces` the present one, that is kept as a
    /// copy.
    pub(super) async fn try_config(
        &self,
        context: &GuardContext,
        text: &str,
        replaces: bool,
    ) -> Result<(), TaskFailure> {
        let ctl = self.patronictl.as_deref().unwrap_or("patronictl");
        let script = format!(
            r#"set -e; cd /; file=$(readlink -f "$1"); new=$(mktemp "$file.XXXXXX"); trap 'rm -f "$new"' EXIT
            cat >"$new"; chmod --reference="$file" "$new"; chown --reference="$file" "$new"
            {ctl} -c "$new" list -f json >/dev/null
            if [ "$2" = true ]; then ln -f "$file" "$file.before-quorate"; sync "$new"; mv -T "$new" "$file"; fi"#
        );
        let done =
            script::run(context, &self.host, &script, &[&self.config, &replaces.to_string()], text).await;
        done.map(drop).map_err(|error| {
            TaskFailure::action(format!(
                "{} on {} was not changed, since `patronictl list` fails with the change: {error}",
                self.config, self.host
            ))
        })
    }

    /// Restarts Patroni, and leaves PostgreSQL running.
    pub(super) async fn restart_patroni(&self, context: &GuardContext) -> Result<(), TaskFailure> {
        let script = r#"process=$(systemctl show --value -p MainPID "$1")
            if [ "$process" != 0 ] && kill -9 "$process"; then while [ -d "/proc/$process" ]; do sleep 0.1; done; fi
            systemctl reset-failed "$1"; systemctl start "$1""#;
        self.restart(context, self.unit_name(), script).await
    }

    pub(super) async fn restart_vip_manager(&self, context: &GuardContext) -> Result<(), TaskFailure> {
        self.restart(context, "vip-manager", r#"systemctl reset-failed "$1"; systemctl restart "$1""#).await
    }

    async fn restart(&self, context: &GuardContext, unit: &str, script: &str) -> Result<(), TaskFailure> {
        script::run(context, &self.host, script, &[unit], "").await.map(drop).map_err(|error| {
            TaskFailure::action(format!(
                "cannot restart {unit} on {}: {error}. Fix the cause that `journalctl -u {unit}` shows there",
                self.host
            ))
        })
    }

    pub(super) fn unit_name(&self) -> &str {
        self.unit.as_deref().unwrap_or("patroni")
    }

    /// The unit that ends a pause if the controller does not.
    fn timer(&self) -> String {
        format!("quorate-resume-{}", self.unit_name().replace('@', "-"))
    }

    /// Sets a timer that ends a playbook's pause.
    pub(super) async fn set_timer(&self, context: &GuardContext, after: Duration) {
        let script = r#"systemctl stop "$1.timer" "$1.service" 2>/dev/null
            systemd-run --quiet --collect --unit="$1" --on-active="$2" --timer-property=AccuracySec=1s sh -c "$3""#;
        let ctl =
            format!("{} -c {}", self.patronictl.as_deref().unwrap_or("patronictl"), quote(&self.config));
        let resume = format!("{ctl} show-config | grep -q '^{MARK}:' && {ctl} {}", keys::edit_pause(false));
        self.try_run(context, script, &[&self.timer(), &after.as_secs().to_string(), &resume]).await;
    }

    /// Removes the timer and the file of a pause that has ended.
    pub(super) async fn forget_pause(&self, context: &GuardContext) {
        self.try_run(
            context,
            r#"rm -f "$2.paused"; systemctl stop "$1.timer""#,
            &[&self.timer(), &self.config],
        )
        .await;
    }

    /// Records that the running processes work with this history of etcd, and with the present configuration.
    pub(super) async fn record(&self, context: &GuardContext, history: &str) {
        let Ok(now) = self.again(context).await else { return };
        let line = format!("{history} {}", if now.knows_config { &now.digest } else { "" });
        if line != now.recorded {
            let script =
                r#"mkdir -p /var/lib/quorate && umask 077 && printf '%s\n' "$2" >"/var/lib/quorate/$1""#;
            self.try_run(context, script, &[self.unit_name(), &line]).await;
        }
    }

    /// Runs a script whose failure does no harm: other hosts have a timer, too, and a missing record costs a restart.
    async fn try_run(&self, context: &GuardContext, script: &str, args: &[&str]) {
        if self.state != UnitState::Unreachable
            && let Err(error) = script::run(context, &self.host, script, args, "").await
        {
            tracing::debug!("{}: {error}", self.host);
        }
    }
}

pub(super) fn cannot_inspect(host: &str, error: &ScriptError) -> TaskFailure {
    TaskFailure::action(format!("cannot inspect Patroni on {host}: {error}"))
}
