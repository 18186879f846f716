//! A host of the group `pgsql` as it is now, and the two files that `pgsql.yml` has written there.
//!
//! Not here: Patronis of others, which [`Instance`](quorate_observe::patroni::host::Instance) reads in all their forms.

use futures::future::join_all;
use quorate_host::Question;
use quorate_host::clients::{Activity, Patroni, PostgresClients, Service, VipManager};
use quorate_observe::clients::script;
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::patroni::network::address;
use quorate_observe::report;
use quorate_run::task::TaskFailure;
use quorate_value::{FileId, Value, str_of};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// The time in which a host outside of the play has to answer.
const PATIENCE: Duration = Duration::from_secs(20);

/// A host that has answered.
#[derive(Clone, Default)]
pub(super) struct Machine {
    pub(super) host: String,
    pub(super) report: PostgresClients,
    /// The addresses to which names lead there.
    pub(super) names: BTreeMap<String, Vec<IpAddr>>,
}

impl Machine {
    /// Those of `hosts` that answer. The `required` ones must.
    pub(super) async fn all(
        context: &EtcdContext,
        hosts: &[String],
        required: &[String],
        names: &[String],
    ) -> Result<Vec<Self>, TaskFailure> {
        let ask = |host| {
            let question = Question { postgres: true, names: names.to_vec(), ..Question::default() };
            let limit = if required.contains(host) { script::TIMEOUT } else { PATIENCE };
            report::ask(context, host, question, limit)
        };

        let mut all = Vec::new();
        for (host, answer) in hosts.iter().zip(join_all(hosts.iter().map(ask)).await) {
            match answer {
                Ok(it) => {
                    all.push(Self {
                        host: host.clone(),
                        report: it.postgres.unwrap_or_default(),
                        names: it.names,
                    });
                }
                Err(why) if required.contains(host) => {
                    return Err(TaskFailure::action(format!("cannot inspect Patroni on {host}: {why}")));
                }
                Err(_) => {}
            }
        }
        Ok(all)
    }

    /// The settings in etcd, as the best informed of these instances has last seen them.
    pub(super) fn cluster_settings(machines: &[Self]) -> Settings {
        let best = machines.iter().max_by_key(|it| (it.is_primary(), it.has_data(), it.runs_patroni()));
        Settings::of(best.and_then(Self::patroni).map_or("", |it| &it.postgres.settings))
    }

    pub(super) fn patroni(&self) -> Option<&Patroni> {
        self.report.patronis.iter().find(|it| it.is_ours)
    }

    pub(super) fn vip_manager(&self) -> Option<&VipManager> {
        self.report.vip_managers.iter().find(|it| it.is_ours)
    }

    /// Patroni's file; empty if the host has none.
    pub(super) fn patroni_text(&self) -> &str {
        self.patroni().and_then(|it| it.texts.first()).map_or("", |text| text)
    }

    /// vip-manager's file; empty if the host has none.
    pub(super) fn vip_text(&self) -> &str {
        self.vip_manager().map_or("", |it| &it.text)
    }

    pub(super) fn runs_patroni(&self) -> bool {
        self.patroni().and_then(|it| it.service.as_ref()).is_some_and(runs)
    }

    pub(super) fn runs_postgres(&self) -> bool {
        self.patroni().is_some_and(|it| it.postgres.runs)
    }

    pub(super) fn is_primary(&self) -> bool {
        self.patroni().is_some_and(|it| it.postgres.is_primary)
    }

    pub(super) fn has_data(&self) -> bool {
        self.patroni().is_some_and(|it| it.postgres.database.identifier.is_some())
    }

    /// Whether any Patroni or its PostgreSQL may use its ports at any moment.
    pub(super) fn is_in_service(&self) -> bool {
        self.report.patronis.iter().any(|it| it.postgres.runs || it.service.as_ref().is_none_or(runs))
    }

    /// Whether any vip-manager of the host is set up for this address.
    pub(super) fn manages(&self, address: IpAddr) -> bool {
        self.report.vip_managers.iter().any(|it| Settings::of(&it.text).virtual_ip() == Some(address))
    }

    /// The addresses for an address or a name.
    pub(super) fn resolve(&self, name: &str) -> Vec<IpAddr> {
        match address(name) {
            Some(address) => vec![address],
            None => self.names.get(name).cloned().unwrap_or_default(),
        }
    }
}

pub(super) fn runs(service: &Service) -> bool {
    service.activity == Activity::Running
}

/// The settings in a file of Patroni or vip-manager. A file that is not valid has none.
#[derive(PartialEq)]
pub(super) struct Settings(Value);

impl Settings {
    pub(super) fn of(text: &str) -> Self {
        Self(quorate_yaml::parse(text, FileId::default()).map_or_default(|it| it.root.to_value()))
    }

    pub(super) fn is_valid(&self) -> bool {
        self.0.as_dict().is_some()
    }

    /// The settings below a path.
    pub(super) fn part(&self, path: &str) -> Self {
        Self(self.get(path).cloned().unwrap_or_default())
    }

    pub(super) fn get(&self, path: &str) -> Option<&Value> {
        path.split('.').try_fold(&self.0, |value, name| value.get(name)).filter(|it| !it.is_null())
    }

    /// A setting, by a path such as `restapi.listen`; empty if it is missing.
    pub(super) fn text(&self, path: &str) -> String {
        self.get(path).map_or_default(str_of)
    }

    pub(super) fn texts(&self, path: &str) -> Vec<String> {
        self.get(path).and_then(Value::as_list).unwrap_or_default().iter().map(str_of).collect()
    }

    /// A setting of the form `HOST:PORT`.
    pub(super) fn socket(&self, path: &str) -> Option<(String, u16)> {
        let text = self.text(path);
        let (host, port) = text.rsplit_once(':')?;
        Some((host.trim_matches(['[', ']']).to_owned(), port.parse().ok()?))
    }

    /// vip-manager's address.
    pub(super) fn virtual_ip(&self) -> Option<IpAddr> {
        address(&self.text("ip"))
    }
}
