//! Patroni and vip-manager on a host: what their processes know, and their restarts.
//!
//! Patroni reads the endpoints of etcd only when it starts, and does not report them. So it knows those in its configuration
//! if it started after the file was written, or if a record from the last check has this process with these settings.
//!
//! **Invariant:** Patroni is ended by SIGKILL. After SIGTERM it stops PostgreSQL, unless it has read the pause from etcd,
//! which a Patroni that has lost etcd cannot do.

use super::editor::{Edit, Editor};
use super::keys;
use super::sources::Sources;
use crate::clients::certificates::common_name;
use crate::clients::script::{self, ScriptError};
use crate::context::cluster::{EtcdContext, text};
use crate::report::{self, NoReport};
use quorate_connect::quote;
use quorate_host::Question;
use quorate_host::clients::{
    self as reported, Activity, ClientRequest, PostgresClients, Service, TracedClient, variables_drop_in,
    variables_file,
};
use quorate_host::excerpt::printable;
use quorate_pki::cert::Certificate;
use quorate_pki::times;
use quorate_planner::clients::configuration::File;
use quorate_planner::clients::credentials::Credentials;
use quorate_planner::clients::endpoints::{self, Known, pair};
use quorate_planner::clients::{Api, Obstacle, Patroni, Seen, UnitState, VipManager, operations, release};
use quorate_protocol::hex;
use quorate_run::task::TaskFailure;
use quorate_value::quote::shell;
use quorate_value::{Dict, Value, dict, from_json_str, to_json};
use sha2::{Digest as _, Sha256};
use std::net::IpAddr;
use std::time::Duration;
use zeroize::Zeroizing;

/// The configuration that `pgsql.yml` writes.
const CONFIG: &str = "/etc/patroni/config.yml";
/// Runs a command with Patroni's variables from the process of the unit `$1`, and from the file `$3` if the drop-in `$2`
/// exists. They may have passwords, so they are no arguments of a program.
const WITH_ENVIRONMENT: &str = r#"environ=/proc/$(systemctl show --value -p MainPID "$1")/environ
for name in $(grep -aszo '^PATRONI_[A-Z0-9_]*' "$environ" | tr '\0' ' '); do
  export "$name=$(sed -zn "s/^$name=//p" "$environ" | tr -d '\0')"
done
[ ! -e "$2" ] || [ ! -e "$3" ] || { set -a; . "$3"; unset -v $(sed -n "s/=''\$//p" "$3"); }
shift 3; exec "$@""#;
/// Runs the input, which has passwords, beside a copy `$new` of the file or folder `$1`.
const TRY: &str = r#"set -e; cd /; new=
if [ -n "$1" ]; then
  old=$(readlink -f "$1"); new=$(mktemp -u "$old.XXXXXX"); trap 'rm -rf "$new"' EXIT; cp -aL "$old" "$new"
fi
eval "$(cat)""#;

/// A Patroni with what is needed to change it.
#[derive(Clone)]
pub struct Instance {
    pub facts: Patroni,
    /// etcd's history when the clients last worked.
    pub history: Option<String>,
    /// Whether it has the file with which roles of earlier releases mark their pause.
    pub has_pause_file: bool,
    /// Its configuration.
    pub text: Zeroizing<String>,
    /// Quorate has changed lines in it, although it is not its own.
    pub is_edited: bool,
    /// Changes its settings for etcd, if it is not Quorate's own.
    pub editor: Editor,
    /// The same for its vip-manager.
    pub vip_editor: Editor,
    /// Whether its REST API has TLS.
    pub(crate) api_has_tls: bool,
    /// Its password in etcd.
    pub password: Option<Zeroizing<String>>,
    /// The shell words that run `patronictl` as Patroni's user; `None` if the host does not have it.
    patronictl: Option<String>,
    /// The same without the variables of its process.
    bare_patronictl: String,
    /// The same for a person: with its configuration, and without a time limit.
    pub command: Option<String>,
    /// The settings of its cluster as it last saw them.
    pub dynamic: Option<Dict>,
    /// The system identifier of its data.
    pub identifier: Option<String>,
    /// The path of `pg_hba.conf`, if it has a data directory.
    pub hba_file: Option<String>,
    /// The configuration of its vip-manager.
    pub vip_text: Zeroizing<String>,
    /// Quorate has changed lines in that.
    pub is_vip_edited: bool,
    /// When that has started, in seconds since 1970.
    pub(crate) vip_started: Option<i64>,
    /// Where it logs, and what it asks.
    pub(crate) traced: TracedClient,
    /// The addresses that it gives the others, each after its setting.
    pub(crate) advertised: Vec<(&'static str, String)>,
    /// An address at which it has to listen, and that its host does not have.
    pub lost_address: Option<IpAddr>,
    /// The names of its variables.
    pub(crate) variables: Vec<String>,
    /// What its vip-manager asks, and the answer that it waits for.
    pub(crate) vip_request: Option<(ClientRequest, String)>,
    digest: String,
    recorded: String,
}

impl std::ops::Deref for Instance {
    type Target = Patroni;

    fn deref(&self) -> &Patroni {
        &self.facts
    }
}

pub fn unit_state(service: &Service) -> UnitState {
    match service.activity {
        Activity::Running => UnitState::Running,
        Activity::Failed => UnitState::Failed,
        Activity::Stopped => UnitState::Stopped,
    }
}

fn traced(patroni: &Patroni, config: &Sources, section: &str, service: &Service) -> TracedClient {
    let etcd = |name| config.of_etcd(section, name);
    let scheme = if patroni.has_tls { "https" } else { "http" };
    // Patroni trims only the entries of `hosts`.
    let untrimmed = etcd("host").filter(|host| host.starts_with(' '));
    let endpoints = untrimmed.map_or_else(|| patroni.endpoints.clone(), |host| vec![host]);
    let request = ClientRequest {
        urls: endpoints.iter().map(|endpoint| format!("{scheme}://{endpoint}")).collect(),
        is_v2: patroni.api == Api::V2,
        key: patroni.prefix.clone(),
        ca: etcd("cacert"),
        certificate: etcd("cert"),
        private_key: etcd("key"),
        login: etcd("username").zip(etcd("password").map(Into::into)),
        user: service.user.clone(),
    };
    let log = config.text("log.dir").map(|folder| format!("{folder}/patroni.log"));
    TracedClient {
        unit: patroni.unit.clone(),
        process: patroni.process,
        credentials: request.files(),
        log,
        data: config.text("postgresql.data_dir"),
        pod: None,
        siblings: Vec::new(),
        request: Some(request),
    }
}

/// Without an address of its own for the REST API, Patroni gives the others the one that it listens on.
fn advertised(config: &Sources) -> Vec<(&'static str, String)> {
    let address = |name, port: u16| {
        config.text(name).map(|text| if text.contains(':') { text } else { format!("{text}:{port}") })
    };
    let of_api = match address("restapi.connect_address", 80) {
        None => {
            ("restapi.listen (used since restapi.connect_address is not set)", address("restapi.listen", 80))
        }
        own => ("restapi.connect_address", own),
    };

    let both = [of_api, ("postgresql.connect_address", address("postgresql.connect_address", 5432))];
    both.into_iter().filter_map(|(name, address)| Some((name, address?))).collect()
}

fn lost_address(config: &Sources, own: &[IpAddr]) -> Option<IpAddr> {
    let listed = ["restapi.listen", "postgresql.listen"].map(|name| config.text(name).unwrap_or_default());
    let hosts = listed.iter().flat_map(|it| it.rsplit_once(':').map_or(it.as_str(), |it| it.0).split(','));
    let mut addresses = hosts.filter_map(|it| it.trim_matches([' ', '[', ']']).parse::<IpAddr>().ok());
    addresses.find(|it| !it.is_unspecified() && !it.is_loopback() && !own.contains(it))
}

/// The endpoints in a text with commas.
pub fn pairs(list: &str) -> Vec<String> {
    list.split(',').filter(|it| !it.trim().is_empty()).map(pair).collect()
}

/// The prefix of a cluster's keys, with `/` at both ends.
pub fn prefix(namespace: &str, scope: &str) -> String {
    let parts = namespace.split('/').chain(scope.split('/')).filter(|part| !part.is_empty());
    parts.fold("/".to_owned(), |path, part| path + part + "/")
}

/// The Patronis and vip-managers of a host.
#[derive(Default)]
pub struct Survey {
    pub instances: Vec<Instance>,
    /// What was seen of the programs that are no instance, and may use etcd.
    pub unknown: Vec<Seen>,
}

impl Survey {
    /// Asks a host.
    pub async fn of(context: &EtcdContext, host: &str) -> Result<Self, ScriptError> {
        let question = Question { postgres: true, ..Question::default() };
        match report::ask(context, host, question, script::TIMEOUT).await {
            Ok(report) => {
                let mut survey = Self::of_report(host, &report.postgres.unwrap_or_default())?;
                for instance in &mut survey.instances {
                    if !instance.managed || instance.vip.as_ref().is_some_and(|vip| !vip.managed) {
                        instance.look_up(context).await?;
                    }
                }
                Ok(survey)
            }
            Err(why @ (NoReport::Failed(_) | NoReport::Slow(_))) => Err(ScriptError::Failed(why.to_string())),
            Err(_) => Ok(Self::of_silent(context, host)),
        }
    }

    /// What is known of a host that does not answer.
    pub fn of_silent(context: &EtcdContext, host: &str) -> Self {
        match Instance::of_inventory(context, host) {
            Some(instance) => Self { instances: vec![instance], unknown: Vec::new() },
            None => Self { instances: Vec::new(), unknown: vec![Seen::Nothing] },
        }
    }

    pub(super) fn of_report(host: &str, report: &PostgresClients) -> Result<Self, ScriptError> {
        let mut survey = Self::default();
        for found in &report.patronis {
            let texts: Vec<&str> = found.texts.iter().map(|text| &**text).collect();
            // the parser's message could have a password
            let config = Sources::parse(&texts, (*found.environment).to_owned())
                .ok_or_else(|| ScriptError::Failed(format!("{} is not valid YAML", found.config)))?;
            let instance = Instance::of(host, &report.hostname, found, &config)
                .map(|it| Instance { lost_address: lost_address(&config, &report.addresses), ..it });

            let runs = found.service.as_ref().is_none_or(|service| service.pid.is_some());
            if instance.is_none() && runs && (config.section().is_some() || !config.has_other_store()) {
                let section = config.section().map(|(_, name)| name);
                let lacks = if section.is_some() { "scope" } else { "store that Quorate knows" };
                survey.unknown.push(Seen::Settings {
                    program: "Patroni",
                    why: format!("it runs, but its settings name no {lacks}"),
                    endpoints: section.map_or_default(|name| config.endpoints(name)),
                });
            }
            survey.instances.extend(instance);
        }
        for found in &report.vip_managers {
            survey.unknown.extend(super::vip::attach(&mut survey.instances, found, report));
        }
        Ok(survey)
    }
}

impl Instance {
    /// The Patronis of a host that use etcd.
    pub async fn inspect(context: &EtcdContext, host: &str) -> Result<Vec<Self>, ScriptError> {
        Ok(Survey::of(context, host).await?.instances)
    }

    /// The same as its unit would start it; `None` if it would not use etcd then.
    pub(crate) async fn at_next_start(&self, context: &EtcdContext) -> Result<Option<Self>, ScriptError> {
        let question = Question { postgres: true, at_next_start: true, ..Question::default() };
        let report = report::ask(context, &self.host, question, script::TIMEOUT).await;
        let report = report.map_err(|why| ScriptError::Failed(why.to_string()))?;
        let all = Self::all(&self.host, &report.postgres.unwrap_or_default())?;
        Ok(all.into_iter().find(|it| it.unit == self.unit))
    }

    /// Adds what the configuration only names: the addresses of hosts, and certificates.
    async fn look_up(&mut self, context: &EtcdContext) -> Result<(), ScriptError> {
        let Patroni { host, endpoints, vip, addresses, certificates, credentials, managed, .. } =
            &mut self.facts;
        let all = endpoints.iter().chain(vip.iter().flat_map(|it| &it.endpoints));
        let names: Vec<String> = all.filter_map(|it| endpoints::name(it).map(str::to_owned)).collect();
        let files = credentials.files().chain(vip.iter_mut().flat_map(|it| it.credentials.files()));
        let pem_files: Vec<String> = files.map(|file| file.path.clone()).collect();
        if pem_files.is_empty() && names.is_empty() {
            return Ok(());
        }
        let report =
            report::ask(context, host, Question { pem_files, names, ..Question::default() }, script::TIMEOUT)
                .await;
        let report = report.map_err(|why| ScriptError::Failed(why.to_string()))?;
        for (name, resolved) in &report.names {
            addresses.extend(resolved.iter().map(|address| (name.clone(), address.to_string())));
        }
        // Patroni reads its files for each connection, vip-manager only when it starts
        let read = |credentials: &mut Credentials, started: Option<i64>| {
            for file in credentials.files() {
                let found = report.pem_files.get(&file.path).cloned().unwrap_or_default();
                file.is_unread = started.is_some_and(|started| found.changed > started);
                file.text = found.certificates;
            }
        };
        read(credentials, None);
        if let Some(vip) = vip {
            read(&mut vip.credentials, self.vip_started);
            vip.user = vip.user.take().or_else(|| common_name(&vip.credentials.certificate.as_ref()?.text));
        }
        let own = credentials.certificate.as_ref();
        let of_vip = vip
            .iter()
            .flat_map(|it| &it.credentials.certificate)
            .filter(|it| own.is_none_or(|own| own.path != it.path));
        certificates.extend(own.filter(|_| !*managed).into_iter().chain(of_vip).filter_map(|file| {
            let ends = Certificate::load(file.text.as_bytes()).ok()?.not_after;
            Some((file.path.clone(), (ends - times::now()).div_euclid(86_400)))
        }));
        Ok(())
    }

    /// The same Patroni as it is now. One that was found only by its process has failed if that has ended.
    pub async fn again(&self, context: &EtcdContext) -> Result<Self, TaskFailure> {
        if self.state == UnitState::Unreachable {
            return Ok(self.clone());
        }
        let all =
            Self::inspect(context, &self.host).await.map_err(|error| cannot_inspect(&self.host, &error))?;
        let ended = || {
            let state = if self.runs() { UnitState::Failed } else { self.state };
            Self { facts: Patroni { state, process: None, ..self.facts.clone() }, ..self.clone() }
        };
        Ok(all
            .into_iter()
            .find(|it| it.config == self.config && it.prefix == self.prefix)
            .unwrap_or_else(ended))
    }

    /// The Patronis in the report of a host that use etcd, each with its vip-manager.
    pub fn all(host: &str, report: &PostgresClients) -> Result<Vec<Self>, ScriptError> {
        Ok(Survey::of_report(host, report)?.instances)
    }

    fn of(host: &str, hostname: &str, found: &reported::Patroni, config: &Sources) -> Option<Self> {
        let is_file = found.paths.first() == Some(&found.config);
        let (text, editor) = (found.texts.first().filter(|_| is_file), Editor::of_patroni(found));
        let (service, postgres) = (&found.service.clone().unwrap_or_default(), &found.postgres);
        let (api, section) = config.section()?;
        let etcd = |name| config.of_etcd(section, name);
        // a file of the v2 API counts in any case, since it makes an upgrade unsafe
        let scope = config.text("scope").or_else(|| (api == Api::V2).then(String::new))?;
        let group = config.text("citus.group").unwrap_or_default();
        let written = config.in_files(section).map_or_default(to_json);
        let overrides = service.overrides.as_deref().unwrap_or_default();
        let digest = hex(&Sha256::digest(format!("{} {written}{overrides}", service.invocation)));
        let dynamic = from_json_str(&postgres.settings).ok().and_then(|settings| settings.as_dict().cloned());
        let record = service.record.split_once(' ');
        let user = quote(service.user.as_deref().unwrap_or("root"));
        let has_urls = config.members(section).is_some_and(|it| it.1.contains("https://"));
        let patroni = Patroni {
            host: host.to_owned(),
            prefix: prefix(
                config.text("namespace").as_deref().unwrap_or("service"),
                &format!("{scope}/{group}"),
            ),
            has_group: !group.is_empty(),
            name: config.text("name").unwrap_or_else(|| hostname.to_owned()),
            config: found.config.clone(),
            unit: found.service.as_ref().map(|it| it.unit.clone()),
            state: found.service.as_ref().map_or(UnitState::Running, unit_state),
            starts_at_boot: service.is_enabled,
            keeps_postgres: service.stops_only_main,
            managed: found.is_ours,
            api,
            endpoints: config.endpoints(section),
            has_tls: etcd("protocol").as_deref() == Some("https") || has_urls,
            has_list: editor.has_list(),
            has_access: editor.has_access(),
            connections: service.connections.iter().map(ToString::to_string).collect(),
            api_address: pair(
                &config
                    .text("restapi.connect_address")
                    .or_else(|| config.text("restapi.listen"))
                    .unwrap_or_default(),
            ),
            knows_config: service.knows_config || record.is_some_and(|it| it.1 == digest),
            user: etcd("username"),
            credentials: Credentials::new(etcd("password").as_deref(), etcd("cacert"), etcd("cert")),
            process: service.pid,
            certified: found.certified,
            obstacle: found.error.as_deref().and_then(Obstacle::in_log),
            waits: found.waits.then(|| {
                let line = found.error.as_deref().unwrap_or_default();
                printable(line.split_once("ERROR: ").map_or(line, |it| it.1).trim())
            }),
            fatal: found.fatal.as_deref().map(printable),
            data: postgres.data.clone(),
            is_idle: postgres.data.starts_with('/') && !postgres.runs,
            release: release(&found.release),
            primary: postgres.is_primary,
            is_frozen: found.is_frozen,
            has_watchdog: found.has_watchdog,
            database: postgres.database.clone(),
            endpoint: advertised(config)
                .into_iter()
                .find_map(|(setting, address)| setting.starts_with("postgresql").then_some(address))
                .unwrap_or_default(),
            settings: dynamic.as_ref().and_then(keys::settings),
            ..Patroni::default()
        };
        let environment = (!found.environment.is_empty()).then(|| {
            let unit = &service.unit;
            let words = [WITH_ENVIRONMENT, "sh", unit, &variables_drop_in(unit), &variables_file(unit)];
            format!("sh -c {} ", words.map(quote).join(" "))
        });
        let as_user = format!("{}runuser -u {user} --", environment.unwrap_or_default());
        let program = quote(found.patronictl.as_deref().unwrap_or("patronictl"));
        let folder = config.text("postgresql.config_dir").unwrap_or_else(|| postgres.data.clone());
        let file =
            if found.config.is_empty() { String::new() } else { format!(" -c {}", quote(&found.config)) };
        Some(Instance {
            traced: traced(&patroni, config, section, service),
            variables: found
                .environment
                .split('\0')
                .filter_map(|it| Some(it.split_once('=')?.0.to_owned()))
                .collect(),
            advertised: advertised(config),
            lost_address: None,
            vip_request: None,
            facts: patroni,
            history: record.map(|it| it.0.to_owned()),
            has_pause_file: found.has_pause_file,
            text: Zeroizing::new(text.map_or_default(|it| (**it).to_owned())),
            is_edited: service.is_edited,
            editor,
            vip_editor: Editor::empty(File::VipManager),
            api_has_tls: config.text("restapi.certfile").is_some(),
            password: etcd("password").map(Zeroizing::new),
            patronictl: found.patronictl.as_ref().map(|_| format!("{as_user} timeout 45 {program}")),
            bare_patronictl: format!("runuser -u {user} -- timeout 45 {program}"),
            command: found.patronictl.as_ref().map(|_| format!("{as_user} {program}{file}")),
            hba_file: folder.starts_with('/').then(|| format!("{folder}/pg_hba.conf")),
            dynamic: dynamic.filter(|it| !it.is_empty()),
            identifier: postgres.database.identifier.map(|it| it.to_string()),
            vip_text: Zeroizing::default(),
            is_vip_edited: false,
            vip_started: None,
            digest,
            recorded: service.record.clone(),
        })
    }

    /// The Patroni of a host that does not answer, with the names that the role `patroni` gives it.
    pub fn of_inventory(context: &EtcdContext, host: &str) -> Option<Self> {
        let scope = context.scope(host);
        let cluster = text(&scope, "pg_cluster")?;
        let config = dict! {
            "namespace" => text(&scope, "pg_namespace").unwrap_or_else(|| "/pg".into()),
            "name" => format!("{cluster}-{}", text(&scope, "pg_seq")?),
            "scope" => cluster,
            "etcd3" => Value::Null,
        };
        let found = reported::Patroni { config: CONFIG.to_owned(), ..Default::default() };
        let mut instance = Self::of(host, "", &found, &Sources::of(Value::dict(config)))?;
        instance.facts.state = UnitState::Unreachable;
        Some(instance)
    }

    /// How long it may repeat a request with its present login, whose failure would make its primary step down.
    pub fn repeats_with_login(&self) -> Duration {
        let settings = self.settings.unwrap_or_default();
        let is_at_risk = self.runs() && self.primary && self.user.is_some() && settings.pause.is_none();
        if is_at_risk { settings.retry_timeout + Duration::from_secs(1) } else { Duration::ZERO }
    }

    /// Whether it is a client of the cluster. If the inventory `is_listing` the host as one, a Patroni at the usual
    /// place counts even if it has lost all members.
    pub fn uses(&self, known: &Known, is_listing: bool) -> bool {
        !self.reached(known, &self.endpoints).is_empty()
            || is_listing && self.api == Api::V3 && self.config == CONFIG
    }

    /// Runs `patronictl` with these shell words, and returns its output.
    pub async fn patronictl(&self, context: &EtcdContext, words: &str) -> Result<String, ScriptError> {
        if self.patronictl.is_none() {
            return Err(ScriptError::Failed("patronictl is not installed".into()));
        }
        script::run(context, &self.host, &format!("cd /; {} {words}", self.ctl()), &[], "").await
    }

    /// The shell words that run `patronictl` with its configuration.
    fn ctl(&self) -> String {
        let ctl = self.patronictl.as_deref().unwrap_or("patronictl");
        if self.config.is_empty() { ctl.to_owned() } else { format!("{ctl} -c {}", quote(&self.config)) }
    }

    /// Checks that PostgreSQL would keep running, and that a new Patroni process could read its keys.
    pub async fn check_restart(&self, context: &EtcdContext) -> Result<(), TaskFailure> {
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
                shell(&self.config)
            ))
        })
    }

    /// Checks that `patronictl` works with another text of its file.
    pub async fn try_config(&self, context: &EtcdContext, text: &str) -> Result<(), TaskFailure> {
        self.try_edits(context, &[Edit { path: self.config.clone(), text: text.to_owned().into() }]).await
    }

    /// Checks that `patronictl` works with these edits, on a copy of its configuration.
    pub async fn try_edits(&self, context: &EtcdContext, edits: &[Edit]) -> Result<(), TaskFailure> {
        let mut input = Zeroizing::new(String::new());
        for (name, value) in self.editor.variables_after(edits) {
            input.push_str(&format!("export {}={}\n", quote(&name), quote(&value)));
        }
        for Edit { path, text } in edits.iter().filter(|it| it.path != variables_file(&self.editor.unit)) {
            let part = path.strip_prefix(self.config.trim_end_matches('/')).unwrap_or_default();
            input.push_str(&format!("printf %s {} >\"$new\"{}\n", quote(text), quote(part)));
        }
        input.push_str(&format!(r#"{} ${{new:+-c "$new"}} list -f json >/dev/null"#, self.bare_patronictl));

        script::run(context, &self.host, TRY, &[&self.config], &input).await.map(drop).map_err(|error| {
            let paths: Vec<&str> = edits.iter().map(|it| it.path.as_str()).collect();
            TaskFailure::action(format!(
                "{} on {} was not changed, since `patronictl list` fails with the change: {error}",
                paths.join(" with "),
                self.host
            ))
        })
    }

    /// Restarts Patroni, and leaves PostgreSQL running. Returns once the new process exists: the unit of Patroni 4.1 is
    /// started only when etcd has answered, which a learner never does.
    pub async fn restart_patroni(&self, context: &EtcdContext) -> Result<(), TaskFailure> {
        let script = r#"process=$(systemctl show --value -p MainPID "$1")
            if [ "$process" != 0 ] && kill -9 "$process"; then while [ -d "/proc/$process" ]; do sleep 0.1; done; fi
            systemctl reset-failed "$1"; systemctl start "$1" & starting=$!
            while kill -0 $starting 2>/dev/null; do
                [ "$(systemctl show --value -p MainPID "$1")" = 0 ] || { kill $starting 2>/dev/null; exit 0; }
                sleep 0.1
            done
            wait $starting"#;
        self.restart(context, self.unit_name(), script).await
    }

    pub async fn restart_vip_manager(
        &self,
        context: &EtcdContext,
        vip: &VipManager,
    ) -> Result<(), TaskFailure> {
        self.restart(context, &vip.unit, r#"systemctl reset-failed "$1"; systemctl restart "$1""#).await
    }

    async fn restart(&self, context: &EtcdContext, unit: &str, script: &str) -> Result<(), TaskFailure> {
        script::run(context, &self.host, script, &[unit], "").await.map(drop).map_err(|error| {
            TaskFailure::action(format!(
                "cannot restart {unit} on {}: {error}. Fix the cause that `journalctl -u {}` shows there",
                self.host,
                shell(unit)
            ))
        })
    }

    pub fn unit_name(&self) -> &str {
        self.unit.as_deref().unwrap_or("patroni")
    }

    /// Records that the running processes work with this history of etcd, and with the present configuration.
    pub async fn record(&self, context: &EtcdContext, history: &str) {
        let Ok(now) = self.again(context).await else { return };
        let line = format!("{history} {}", if now.knows_config { &now.digest } else { "" });
        if line != now.recorded && self.state != UnitState::Unreachable {
            let script =
                r#"mkdir -p /var/lib/quorate && umask 077 && printf '%s\n' "$2" >"/var/lib/quorate/$1""#;
            // a missing record only costs a restart
            if let Err(error) = script::run(context, &self.host, script, &[self.unit_name(), &line], "").await
            {
                tracing::debug!("{}: {error}", self.host);
            }
        }
    }
}

pub fn cannot_inspect(host: &str, error: &ScriptError) -> TaskFailure {
    TaskFailure::action(format!("cannot inspect Patroni on {host}: {error}"))
}
