//! The clients of a cluster as `quorate status` shows them: PostgreSQL clusters, API servers, authentication and the backup timer.
//!
//! Not here: their faults, which come from the planner.

use quorate_planner::clients::apps::App;
use quorate_planner::clients::kubernetes::{ApiServer, ApiState};
use quorate_planner::clients::{
    Api, Clients, ClusterKeys, FirstCertificate, Patroni, UnitState, WantedClients,
};
use quorate_planner::known::dotted;
use serde::Serialize;
use unicode_width::UnicodeWidthStr as _;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(super) struct ClientsStatus {
    /// Whether clients have to log in; `None` if that is unknown.
    auth: Option<bool>,
    /// The inventory sets `etcd_auth`.
    #[serde(skip)]
    has_auth: bool,
    /// The schedule of the backup timer on this controller.
    backup_timer: Option<String>,
    postgres: Vec<PostgresStatus>,
    api_servers: Vec<ApiStatus>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    apps: Vec<App>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) first_certificate: Option<FirstCertificate>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct ApiStatus {
    host: String,
    /// `ready`, `not ready` or `stopped`.
    state: &'static str,
    endpoints: Vec<String>,
    /// Days until the first certificate of kubeadm's control plane expires.
    certificate_days: Option<i64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct PostgresStatus {
    cluster: String,
    paused: bool,
    instances: Vec<InstanceStatus>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct InstanceStatus {
    host: String,
    name: String,
    /// `leader` or `replica`; `standby` for the leader of a standby cluster; `none` if it has no key in etcd.
    role: &'static str,
    state: String,
    /// The release of Patroni.
    version: Option<String>,
    /// `v2` or `v3`.
    api: &'static str,
    endpoints: Vec<String>,
    user: Option<String>,
    virtual_ip: bool,
    /// How many bytes a replica is behind the primary, by their last reports.
    lag: Option<u64>,
    /// For the leader, the seconds since the last promotion in its cluster.
    promoted: Option<u64>,
}

impl ClientsStatus {
    pub(super) fn of(clients: &Clients, wanted: &WantedClients) -> Self {
        let cluster = |patronis: &Vec<&Patroni>| PostgresStatus {
            cluster: patronis[0].scope().to_owned(),
            paused: patronis.iter().find_map(|it| clients.settings(it)).is_some_and(|it| it.pause.is_some()),
            instances: (patronis.iter().copied())
                .chain(clients.drained_patronis().filter(|it| it.prefix == patronis[0].prefix))
                .map(|it| instance(clients, it))
                .collect(),
        };
        ClientsStatus {
            auth: clients.auth.as_ref().map(|auth| auth.enabled),
            has_auth: wanted.auth.is_some(),
            backup_timer: clients.timer.as_ref().map(|timer| timer.schedule.clone()),
            postgres: clients.clusters().iter().map(cluster).collect(),
            api_servers: clients.api_servers.iter().map(api_status).collect(),
            apps: wanted.apps.clone(),
            first_certificate: clients.first_certificate.clone(),
        }
    }

    /// The lines of the text, each with its label.
    pub(super) fn lines(&self) -> Vec<(&'static str, String)> {
        let mut lines = Vec::new();
        lines.extend(
            self.backup_timer.iter().map(|schedule| ("timer", format!("saves a backup: {schedule}"))),
        );
        let auth = self.auth.filter(|is_on| *is_on || self.has_auth);
        lines.extend(auth.map(|is_on| ("auth", if is_on { "on" } else { "off" }.to_owned())));
        for cluster in &self.postgres {
            lines.push((
                "patroni",
                format!("{}{}", cluster.cluster, if cluster.paused { ", PAUSED" } else { "" }),
            ));
            let width = cluster.instances.iter().map(|it| it.host.width()).max().unwrap_or(0);
            lines.extend(cluster.instances.iter().map(|it| {
                let (role, version) = (it.role, it.version.as_deref().unwrap_or("-"));
                let address = if it.virtual_ip { ", has the virtual IP" } else { "" };
                let lag = it.lag.filter(|bytes| *bytes >= 1 << 20);
                let lag = lag.map_or_default(|bytes| format!(", {} behind", quorate_planner::size(bytes)));
                let promoted = it.promoted.filter(|seconds| *seconds < 24 * 3600);
                let promoted = promoted
                    .map_or_default(|seconds| format!(", promoted {} ago", crate::cli::units::age(seconds)));
                (
                    "",
                    format!(
                        "{:<width$}  {role:<7}  {version:<5}  {}{address}{lag}{promoted}",
                        it.host, it.state
                    ),
                )
            }));
        }
        for (at, server) in self.api_servers.iter().enumerate() {
            let line =
                format!("{}  API server {}, uses {}", server.host, server.state, server.endpoints.join(", "));
            let certificates = match server.certificate_days {
                Some(..0) => "; certificates EXPIRED".to_owned(),
                Some(days) => format!("; certificates: {days} days"),
                None => String::new(),
            };
            lines.push((if at == 0 { "kube" } else { "" }, line + &certificates));
        }
        for (at, app) in self.apps.iter().enumerate() {
            let certificate = match app.certificate_days {
                Some(..0) => "certificate EXPIRED".to_owned(),
                Some(days) => format!("certificate: {days} days"),
                None => "no certificate on this controller".to_owned(),
            };
            lines.push((if at == 0 { "apps" } else { "" }, format!("{}  {certificate}", app.name)));
        }
        lines
    }
}

fn api_status(server: &ApiServer) -> ApiStatus {
    let state = match server.state {
        ApiState::Ready => "ready",
        ApiState::NotReady(_) => "not ready",
        ApiState::LeftStopped | ApiState::Stopped => "stopped",
    };
    ApiStatus {
        host: server.host.clone(),
        state,
        endpoints: server.endpoints.clone(),
        certificate_days: server.expiry.as_ref().map(|it| it.days),
    }
}

fn instance(clients: &Clients, patroni: &Patroni) -> InstanceStatus {
    let key = clients.key(patroni);
    let is_overdue = clients.keys.get(&patroni.prefix).is_some_and(|keys| keys.is_overdue(&patroni.name));
    let is_read = patroni.api == Api::V3 && clients.keys.contains_key(&patroni.prefix);
    let state = match (patroni.state, key) {
        _ if !patroni.runs() && clients.drained.contains_key(&patroni.host) => "DRAINED",
        (UnitState::Stopped, _) => "STOPPED",
        (UnitState::Failed, _) => "FAILED",
        _ if patroni.waits.is_some() => "WAITS FOR ETCD",
        (_, Some(_)) if is_overdue => "DOES NOT RENEW ITS KEY",
        (_, Some(key)) => key.state.as_str(),
        (UnitState::Unreachable, None) => "UNREACHABLE",
        (UnitState::Running, None) if is_read => "NO KEY IN ETCD",
        (UnitState::Running, None) => "started",
    };
    let promoted = if clients.leads(patroni) {
        clients
            .keys
            .get(&patroni.prefix)
            .and_then(|keys| Some(keys.promotions.last().filter(|_| patroni.primary)?.0))
    } else {
        None
    };
    InstanceStatus {
        host: patroni.host.clone(),
        name: patroni.name.clone(),
        role: match () {
            () if clients.leads_standby(patroni) => "standby",
            () if clients.leads(patroni) => "leader",
            () if key.is_some() || !is_read && clients.streams(patroni) => "replica",
            () => "none",
        },
        state: state.to_owned(),
        version: Some(dotted(clients.release(patroni))).filter(|it| !it.is_empty()),
        api: if patroni.api == Api::V2 { "v2" } else { "v3" },
        endpoints: patroni.endpoints.clone(),
        user: patroni.user.clone(),
        lag: (clients
            .keys
            .get(&patroni.prefix)
            .and_then(ClusterKeys::position)
            .zip(key.and_then(|key| key.position)))
        .map(|(primary, own)| primary.saturating_sub(own)),
        promoted: promoted.map(|since| since.as_secs()),
        virtual_ip: patroni.vip.as_ref().is_some_and(|vip| vip.has_address),
    }
}
