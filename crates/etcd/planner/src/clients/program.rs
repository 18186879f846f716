//! Patroni and vip-manager as one kind of client, for the rules that apply to both.

use std::fmt;

use super::credentials::Credentials;
use super::endpoints::{Known, spellings};
use super::{Api, Clients, ClusterKeys, Owner, Patroni, Seen, UnitState, Unknown};

/// A Patroni or its vip-manager. The fields mean what those of [`Patroni`] do.
#[derive(Debug, Clone, Copy)]
pub struct Program<'a> {
    pub(super) patroni: &'a Patroni,
    pub(super) is_patroni: bool,
    pub(super) managed: bool,
    pub(super) endpoints: &'a [String],
    pub(super) has_tls: bool,
    pub(super) has_list: bool,
    pub(super) has_access: bool,
    pub(super) knows_config: bool,
    pub(super) user: Option<&'a str>,
    pub(super) credentials: &'a Credentials,
}

impl fmt::Display for Program<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", if self.is_patroni { "Patroni" } else { "vip-manager" }, self.patroni.host)
    }
}

impl Program<'_> {
    /// Whether one of its endpoints leads to one of `members`.
    pub fn reaches(&self, known: &Known, members: &[String]) -> bool {
        self.patroni.reaches(known, self.endpoints, members)
    }

    /// Whether one of its endpoints is that of a member, and not of a proxy.
    pub fn is_direct(&self, known: &Known) -> bool {
        !self.patroni.reached(known, self.endpoints).is_empty()
    }

    /// How the user restarts it without harm.
    pub(super) fn restart(&self) -> &'static str {
        if self.is_patroni { "restart it while its cluster is paused" } else { "restart it" }
    }

    fn astray(&self, belongs: bool) -> Astray {
        Astray { program: self.to_string(), endpoints: self.endpoints.join(", "), belongs }
    }
}

impl Patroni {
    /// The Patroni itself.
    pub fn program(&self) -> Program<'_> {
        Program {
            patroni: self,
            is_patroni: true,
            managed: self.managed,
            endpoints: &self.endpoints,
            has_tls: self.has_tls,
            has_list: self.has_list,
            has_access: self.has_access,
            knows_config: self.knows_config,
            user: self.user.as_deref(),
            credentials: &self.credentials,
        }
    }

    /// Whether etcd has the keys of its cluster, but not its own.
    fn is_missing_in(&self, keys: &ClusterKeys) -> bool {
        keys.settings.is_some() && !keys.members.contains_key(&self.name)
    }

    /// Whether it is missing in these keys, and is not connected to another etcd either.
    pub fn has_lost(&self, keys: &ClusterKeys) -> bool {
        let mut own = self.endpoints.iter().flat_map(|it| spellings(it, &self.addresses));
        self.runs() && self.is_missing_in(keys) && !own.any(|it| self.connections.contains(&it))
    }

    /// Its vip-manager, if that has neither the endpoint of a member nor a connection.
    pub fn astray_vip_manager(&self, known: &Known) -> Option<Astray> {
        // if Patroni has no connection either, the host may be unable to list them
        let is_idle = !self.connections.is_empty()
            && self.vip.as_ref().is_some_and(|vip| vip.state == UnitState::Running && !vip.is_connected);
        self.vip_program()
            .filter(|vip| is_idle && !vip.managed && !vip.is_direct(known))
            .map(|vip| vip.astray(true))
    }

    /// Its vip-manager, if that uses etcd.
    pub fn vip_program(&self) -> Option<Program<'_>> {
        self.vip.as_ref().filter(|vip| !vip.endpoints.is_empty()).map(|vip| Program {
            patroni: self,
            is_patroni: false,
            managed: vip.managed,
            endpoints: &vip.endpoints,
            has_tls: vip.has_tls,
            has_list: vip.has_list,
            has_access: vip.has_access,
            knows_config: vip.knows_config,
            user: vip.user.as_deref(),
            credentials: &vip.credentials,
        })
    }
}

/// A running program that has no endpoint of a member, and shows no sign of another way to the cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
#[error(
    "{program} runs, but does not use this cluster: none of its endpoints ({endpoints}) is a member's. Correct them, and \
     restart it. If it is meant to use another cluster, set etcd_client_of for its host, or take the host out of the group \
     etcd_clients"
)]
pub struct Astray {
    pub(super) program: String,
    endpoints: String,
    /// etcd has the keys of its PostgreSQL cluster.
    pub(super) belongs: bool,
}

impl Clients {
    /// The Patronis that run, and all vip-managers: a stopped one is known only if it starts with its host.
    pub(super) fn programs(&self) -> impl Iterator<Item = Program<'_>> {
        let running = self.patronis.iter().filter(|it| it.runs()).map(Patroni::program);
        running.chain(self.patronis.iter().filter_map(Patroni::vip_program))
    }

    /// Those whose files no role writes.
    pub(super) fn found(&self) -> impl Iterator<Item = Program<'_>> {
        self.programs().filter(|it| !it.managed)
    }

    /// Adds a Patroni that was found on a host, unless it belongs to another etcd cluster. The keys are read already.
    pub fn add(&mut self, patroni: &Patroni, known: &Known, uses_cluster: bool) {
        let keys = self.keys.get(&patroni.prefix);
        let unknown = |seen| Unknown { host: patroni.host.clone(), owner: patroni.owner, seen };
        if uses_cluster || keys.is_some_and(|keys| patroni.has_key_in(keys)) {
            self.unknown.extend(patroni.astray_vip_manager(known).map(Seen::Astray).map(unknown));
            self.patronis.push(patroni.clone());
            return;
        }

        // Another project's Patroni may use any etcd: only the keys of its PostgreSQL cluster show that it uses this one.
        let is_here = keys.is_some_and(|keys| keys.settings.is_some());
        let is_expected = match patroni.owner {
            Owner::Quorate | Owner::Imported => true,
            Owner::Project => is_here || keys.is_none() && patroni.state == UnitState::Unreachable,
            Owner::Unlisted => false,
        };
        if !is_expected || patroni.api == Api::V2 {
            self.unknown.extend(patroni.is_stuck().then(|| unknown(Seen::Stuck(patroni.endpoints.clone()))));
        } else if patroni.runs() {
            let astray = keys.map(|keys| patroni.program().astray(patroni.is_missing_in(keys)));
            self.unknown.extend(astray.map(Seen::Astray).map(unknown));
        } else if patroni.state == UnitState::Unreachable || is_here && patroni.starts_at_boot {
            self.patronis.push(patroni.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{clients, keys, known, names, view};
    use super::super::{Fault, Severity, WantedClients, faults};
    use super::*;

    fn worst(clients: &Clients) -> Option<Severity> {
        faults(clients, &WantedClients::default()).first().map(Fault::severity)
    }

    #[test]
    fn patroni_without_a_key_is_broken_if_its_cluster_is_here() {
        for (owner, state, is_here, severity) in [
            (Owner::Imported, UnitState::Running, true, Some(Severity::Broken)),
            (Owner::Imported, UnitState::Running, false, Some(Severity::Omitted)),
            (Owner::Imported, UnitState::Stopped, true, Some(Severity::Broken)),
            (Owner::Imported, UnitState::Stopped, false, None),
            (Owner::Project, UnitState::Unreachable, true, Some(Severity::Broken)),
            (Owner::Project, UnitState::Running, true, Some(Severity::Broken)),
            (Owner::Project, UnitState::Running, false, None),
            (Owner::Unlisted, UnitState::Running, true, None),
        ] {
            let mut clients = clients();
            let replica = Patroni { owner, state, ..clients.patronis.remove(1) };
            view(&mut clients, 0).senders.clear();
            keys(&mut clients).members.remove("r");
            keys(&mut clients).settings.take_if(|_| !is_here);
            clients.add(&replica, &known(), false);
            assert_eq!(worst(&clients), severity, "{owner:?} {state:?} {is_here}");
        }
    }

    #[test]
    fn vip_manager_needs_a_member_or_a_connection() {
        for (endpoint, is_connected, works) in
            [("a:1", false, true), ("x:1", true, true), ("x:1", false, false)]
        {
            let mut clients = clients();
            let mut replica = Patroni { connections: names("a:1"), ..clients.patronis.remove(1) };
            let vip = replica.vip.as_mut().unwrap();
            (vip.endpoints, vip.is_connected) = (names(endpoint), is_connected);
            clients.add(&replica, &known(), true);
            assert_eq!(worst(&clients).is_none(), works, "{endpoint} {is_connected}");
        }
    }
}
