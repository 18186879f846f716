//! Finds the inventory names of a batch that are the same machine.
//!
//! Hosts may run at different speeds only if none of them can see the changes of another. So names that lead to the
//! same machine run step by step together, as with the linear strategy. The controller is a machine, too: every host
//! reads files from it (`src`, lookups), so a play that also changes the controller runs in linear order.
//!
//! In: connection settings from variables, keywords and configuration. Out: a group for each host that shares its
//! machine.
//!
//! Not recognised: aliases in an ssh configuration, several names that DNS resolves to the same address, containers
//! that share a volume.

use quorate_playbook::playbook::{InheritedKeyword, Keywords};
use quorate_value::{Value, str_of};
use quorate_vars::{TaskScope, render};
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

/// A machine, as far as names and addresses identify it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Machine {
    Controller,
    /// The kind of connection, the address, the port.
    Other(String, String, String),
}

/// Hosts of a batch that share a machine with others, and the positions of each group.
#[derive(Debug, Default)]
pub(super) struct Machines {
    /// Whether a host of the play is the controller, whose files templates read.
    pub(super) controller: bool,
    /// For each host: its group, if it shares its machine.
    group: Vec<Option<usize>>,
    /// For each group: the number of active hosts at each position.
    positions: Vec<BTreeMap<usize, usize>>,
}

impl Machines {
    /// Finds the machines of a batch's hosts. `hosts` has the variables of each host.
    pub(super) fn of<'a>(hosts: impl Iterator<Item = TaskScope> + 'a, keywords: &Keywords) -> Self {
        let this_machine = Controller::read();
        let machines: Vec<Machine> = hosts.map(|scope| machine(&scope, keywords, &this_machine)).collect();
        let controller = machines.contains(&Machine::Controller);
        let mut names: HashMap<&Machine, Vec<usize>> = HashMap::new();
        for (index, machine) in machines.iter().enumerate() {
            names.entry(machine).or_default().push(index);
        }
        let mut group = vec![None; machines.len()];
        let mut positions = Vec::new();
        for hosts in names.into_values().filter(|hosts| hosts.len() > 1) {
            for host in hosts {
                group[host] = Some(positions.len());
            }
            positions.push(BTreeMap::new());
        }
        Machines { controller, group, positions }
    }

    /// For tests: each host is the machine with the given number.
    #[cfg(test)]
    pub(super) fn numbered(machines: &[usize]) -> Self {
        let shared = |number: &usize| machines.iter().filter(|other| *other == number).count() > 1;
        Machines {
            controller: false,
            group: machines.iter().map(|number| shared(number).then_some(*number)).collect(),
            positions: vec![BTreeMap::new(); machines.iter().max().map_or(0, |last| last + 1)],
        }
    }

    /// Whether a host shares its machine.
    pub(super) fn is_shared(&self, host: usize) -> bool {
        self.group.get(host).copied().flatten().is_some()
    }

    /// Records that a host has moved from one position to another. `None` means that it is not in the play.
    pub(super) fn moved(&mut self, host: usize, from: Option<usize>, to: Option<usize>) {
        let Some(group) = self.group.get(host).copied().flatten() else { return };
        let positions = &mut self.positions[group];
        if let Some(from) = from
            && let Some(count) = positions.get_mut(&from)
        {
            *count -= 1;
            if *count == 0 {
                positions.remove(&from);
            }
        }
        if let Some(to) = to {
            *positions.entry(to).or_default() += 1;
        }
    }

    /// Whether all hosts that share the host's machine have reached `position`.
    pub(super) fn may_begin(&self, host: usize, position: usize) -> bool {
        let Some(group) = self.group.get(host).copied().flatten() else { return true };
        self.positions[group].first_key_value().is_none_or(|(lowest, _)| *lowest >= position)
    }
}

/// The addresses of the controller, and its `/etc/hosts`.
struct Controller {
    own: Vec<IpAddr>,
    /// The names in `/etc/hosts`, in lower case.
    names: HashMap<String, IpAddr>,
}

/// The names in the text of a hosts file. If several lines have the same name, the first one counts.
fn names_of(hosts: &str) -> HashMap<String, IpAddr> {
    let mut names = HashMap::new();
    for line in hosts.lines() {
        let mut words = line.split('#').next().unwrap_or_default().split_whitespace();
        let Some(address) = words.next().and_then(|word| word.parse().ok()) else { continue };
        for name in words {
            names.entry(name.to_lowercase()).or_insert(address);
        }
    }
    names
}

impl Controller {
    /// Addresses and the hosts file of this machine.
    fn read() -> Self {
        let addresses = quorate_system::netlink::addresses().unwrap_or_default();
        let hosts = std::fs::read_to_string("/etc/hosts").unwrap_or_default();
        Controller {
            own: addresses.into_iter().map(|address| address.local).collect(),
            names: names_of(&hosts),
        }
    }

    /// The normalised form of an address, for comparisons. Names in `/etc/hosts` are replaced by their address.
    fn address(&self, written: &str) -> String {
        let plain = written.trim().trim_start_matches('[').trim_end_matches(']').to_lowercase();
        let address = plain.parse::<IpAddr>().ok().or_else(|| self.names.get(&plain).copied());
        address.map_or(plain, |address| address.to_string())
    }

    fn has_address(&self, address: &str) -> bool {
        let own = |address: IpAddr| address.is_loopback() || self.own.contains(&address);
        address == "localhost" || address.parse().is_ok_and(own)
    }
}

/// Determines the machine of a host from its connection settings.
fn machine(scope: &TaskScope, keywords: &Keywords, controller: &Controller) -> Machine {
    let rendered = |written: &Value| {
        let value = render::value(scope, written).ok()?;
        (!matches!(value, Value::Null | Value::Omit)).then(|| str_of(&value))
    };
    let text = |names: &[&str]| rendered(&names.iter().find_map(|name| scope.lookup(name))?);
    let keyword = |kw: InheritedKeyword| rendered(keywords.get(kw)?);
    let shared = &scope.shared;
    let implicit = {
        let inventory = shared.inventory();
        inventory.host_id(&scope.host).is_some_and(|id| inventory.host(id).is_implicit())
    };
    let connection = text(&["ansible_connection"])
        .or_else(|| implicit.then(|| "local".to_owned()))
        .or_else(|| keyword(InheritedKeyword::Connection))
        .or_else(|| shared.options.connection.connection.clone())
        .unwrap_or_else(|| shared.settings.text("DEFAULT_TRANSPORT").to_owned());
    let kind = connection.rsplit('.').next().unwrap_or(&connection);
    if kind == "local" {
        return Machine::Controller;
    }
    let named = text(quorate_vars::aliases::HOST).unwrap_or_else(|| scope.host.as_ref().to_owned());
    if !matches!(kind, "ssh" | "smart" | "paramiko" | "paramiko_ssh" | "openssh") {
        // containers and pods are distinguished by their names
        let inner = text(&["ansible_kubectl_pod"]).unwrap_or(named);
        return Machine::Other(
            kind.to_owned(),
            inner,
            text(&["ansible_kubectl_container"]).unwrap_or_default(),
        );
    }
    let port = text(quorate_vars::aliases::PORT)
        .or_else(|| keyword(InheritedKeyword::Port))
        .or_else(|| shared.settings.number("DEFAULT_REMOTE_PORT").map(|port| port.to_string()))
        .unwrap_or_else(|| "22".to_owned());
    let address = controller.address(&named);
    // another port of the controller's own address leads into a container or a virtual machine
    if port == "22" && controller.has_address(&address) {
        return Machine::Controller;
    }
    Machine::Other("ssh".to_owned(), address, port)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_on_one_machine_wait_for_each_other() {
        let mut machines = Machines {
            controller: false,
            group: vec![Some(0), None, Some(0)],
            positions: vec![BTreeMap::new()],
        };
        for host in 0..3 {
            machines.moved(host, None, Some(0));
        }
        machines.moved(0, Some(0), Some(1));
        assert!(!machines.may_begin(0, 1) && machines.may_begin(1, 7));
        machines.moved(2, Some(0), Some(1));
        assert!(machines.may_begin(0, 1));
        // a host that is out of the play delays no other
        machines.moved(2, Some(1), None);
        assert!(machines.may_begin(0, 1));
    }

    #[test]
    fn equal_addresses_match_in_any_notation() {
        let names = names_of("10.0.0.7 db1 db1.example # old");
        let controller = Controller { own: vec!["10.0.0.5".parse().unwrap()], names };
        assert_eq!(controller.address("[FE80::0001]"), "fe80::1");
        assert_eq!(controller.address("DB1"), controller.address("10.0.0.7"));
        assert!(
            controller.has_address("10.0.0.5")
                && controller.has_address("127.0.1.1")
                && !controller.has_address("db2")
        );
    }
}
