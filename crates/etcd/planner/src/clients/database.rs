//! Puts the reports of hosts and Patroni's keys together as the model of a PostgreSQL cluster.
//!
//! **Invariant:** each instance that any of them names is in the model, be it unseen.
//!
//! Not here: the model and its rule (`quorate_postgres`).

use quorate_postgres::{Address, Cluster, Instance, State, Writes};

use super::{Api, Clients, ClusterKeys, Patroni, UnitState};

/// The host in `host:port`.
pub(super) fn host_of(endpoint: &str) -> &str {
    endpoint.rsplit_once(':').map_or(endpoint, |(host, _)| host).trim_matches(['[', ']'])
}

impl Patroni {
    /// Whether its PostgreSQL runs as a primary, and was not seen to hold or reject writes.
    pub fn may_take_writes(&self) -> bool {
        self.primary && self.instance().writes().is_none_or(|writes| writes == Writes::Work)
    }

    fn instance(&self) -> Instance {
        let is_read = self.data.starts_with('/') || self.database.identifier.is_some();
        let address = match &self.vip {
            Some(vip) if vip.has_address => Address::Held,
            Some(vip) if vip.state == UnitState::Running && vip.other_name.is_none() => Address::Managed,
            _ => Address::Unmanaged,
        };
        Instance {
            name: self.name.clone(),
            host: self.host.clone(),
            endpoint: self.endpoint.clone(),
            state: match () {
                () if self.state == UnitState::Unreachable || !is_read => State::Unseen,
                () if self.is_idle => State::Stopped,
                () if self.primary => State::Primary,
                () => State::Replica,
            },
            has_patroni: self.runs(),
            leads: self.primary,
            address,
            database: self.database.clone(),
            ..Instance::default()
        }
    }
}

fn add_unseen(instances: &mut Vec<Instance>, name: &str, host: &str) {
    if !name.is_empty() && instances.iter().all(|other| !other.name.eq_ignore_ascii_case(name)) {
        let host = if host.is_empty() { name } else { host };
        instances.push(Instance { name: name.to_owned(), host: host.to_owned(), ..Instance::default() });
    }
}

fn add_keys(instances: &mut Vec<Instance>, keys: &ClusterKeys) {
    for (name, key) in &keys.members {
        add_unseen(instances, name, host_of(&key.api_address));
    }
    for name in keys.record.sync.iter().flat_map(|sync| sync.standbys.iter().chain([&sync.leader])) {
        add_unseen(instances, name, "");
    }

    for instance in instances {
        let has_key = keys.leader.as_ref().is_some_and(|leader| leader.name == instance.name);
        instance.leads = has_key && (instance.state != State::Unseen || !keys.lacks_leader());
        if let Some(key) = keys.members.get(&instance.name) {
            (instance.no_failover, instance.no_sync) = (key.no_failover, key.no_sync);
        }
    }
}

impl Clients {
    /// The PostgreSQL cluster whose keys have this prefix.
    pub fn postgres(&self, prefix: &str) -> Cluster {
        let all = self.patronis.iter().chain(self.drained_patronis());
        let patronis: Vec<&Patroni> = all.filter(|patroni| patroni.prefix == prefix).collect();
        let keys = self.keys.get(prefix).filter(|_| patronis.iter().all(|patroni| patroni.api == Api::V3));
        let settings = keys.and_then(|keys| keys.settings);
        let settings =
            settings.or_else(|| patronis.iter().find_map(|patroni| patroni.settings)).unwrap_or_default();

        let mut instances: Vec<Instance> = patronis.iter().map(|patroni| patroni.instance()).collect();
        if let Some(keys) = keys {
            add_keys(&mut instances, keys);
        } else {
            // A replica whose host was not found shows only by its stream.
            let views = patronis.iter().filter_map(|patroni| patroni.database.seen());
            for sender in views.flat_map(|view| &view.senders).filter(|sender| sender.streams) {
                add_unseen(&mut instances, &sender.name, &sender.address);
            }
        }

        let may_be_primary = |instance: &Instance| {
            instance.state == State::Unseen
                || instance.database.identifier.is_some() && !instance.database.is_standby
        };
        if !instances.iter().any(may_be_primary) {
            let is_known = |patroni: &&&Patroni| {
                patronis.iter().any(|other| Some(&other.endpoint) == patroni.database.upstream.as_ref())
            };
            for host in patronis
                .iter()
                .filter(|patroni| !is_known(patroni))
                .filter_map(|patroni| patroni.former_primary())
            {
                add_unseen(&mut instances, host, host);
            }
        }

        Cluster {
            instances,
            record: keys.map(|keys| keys.record.clone()),
            is_synchronous: settings.synchronous && settings.standby.is_none(),
            max_lag: settings.max_lag,
        }
    }

    /// Whether new rows are seen to arrive at the PostgreSQL of a Patroni.
    pub fn streams(&self, patroni: &Patroni) -> bool {
        self.postgres(&patroni.prefix).streams(&patroni.instance()) == Some(true)
    }
}

impl ClusterKeys {
    /// Whether the tags of a replica let it take over.
    pub fn has_candidate(&self) -> bool {
        let cluster =
            Clients { keys: [(String::new(), self.clone())].into(), ..Clients::default() }.postgres("");
        let is_replica = |instance: &&Instance| {
            self.members.contains_key(&instance.name)
                && self.leader.as_ref().is_none_or(|leader| leader.name != instance.name)
        };
        let mut verdicts =
            cluster.instances.iter().filter(is_replica).map(|replica| cluster.check_promotion(replica));
        verdicts.any(|verdict| !verdict.is_err_and(|objection| objection.is_intended()))
    }
}
