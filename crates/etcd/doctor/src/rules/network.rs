//! The network between members, as each host has measured it, and their clocks.

use std::net::IpAddr;

use quorate_host::surroundings::Probe;
use quorate_planner::endpoint::Endpoint;
use quorate_planner::{Cure, Kind, Limits, Reason, advise};

use super::set_everywhere;
use crate::cause::{Cause, Trouble};
use crate::cluster::{Cluster, Member};
use crate::firewall::Firewall;
use crate::limits::{far_hosts, longest_round_trip};
use crate::repair::{PacketRule, Repair};
use crate::setup::Setup;
use crate::treatment::{Finding, Look, Step, Treat as _, finding};
use crate::units::ms;

/// A lost first packet is sent again after a second.
const REPEATED_MS: f64 = 900.0;

/// The connections from one member to a port at which another one listens.
#[derive(Clone, Copy)]
struct Way<'a> {
    from: &'a Member,
    to: &'a Member,
    port: u16,
    probe: &'a Probe,
}

impl Way<'_> {
    fn touches(&self, member: &Member) -> bool {
        self.from.label == member.label || self.to.label == member.label
    }

    fn lost(&self) -> usize {
        let in_time = self
            .probe
            .fastest()
            .map_or(0, |fastest| self.probe.ms.iter().filter(|it| **it < fastest + REPEATED_MS).count());
        self.probe.tries - in_time.min(self.probe.tries)
    }
}

pub(super) fn findings(cluster: &Cluster, limits: &Limits) -> Vec<Finding> {
    let peers = ways(cluster, Setup::peer, |it| &it.state.peers);
    let (dead, alive): (Vec<Way<'_>>, Vec<Way<'_>>) =
        peers.into_iter().partition(|it| it.probe.ms.is_empty());
    let network = cut(cluster, &dead).or_else(|| loss(cluster, &alive)).or_else(|| distance(cluster, &alive));
    let network = network
        .or_else(|| large_packets(cluster, &alive))
        .or_else(|| closed_client_port(cluster))
        .or_else(|| unresolved(cluster));
    network.into_iter().chain(cluster.members.iter().filter_map(|it| clock(cluster, it, limits))).collect()
}

/// Whether new connections between all members that run have succeeded.
pub(super) fn all_connect(cluster: &Cluster) -> bool {
    let peers = ways(cluster, Setup::peer, |it| &it.state.peers);
    !peers.is_empty() && peers.iter().all(|it| !it.probe.ms.is_empty())
}

fn ways<'a>(
    cluster: &'a Cluster,
    url: fn(&Setup) -> Endpoint,
    probes: fn(&Member) -> &Vec<Probe>,
) -> Vec<Way<'a>> {
    let mut all = Vec::new();
    for to in cluster.members.iter().filter(|it| it.load().is_some_and(|load| !load.ended)) {
        let url = url(&to.setup);
        let port = url.address().port;
        let listens = to.state.listeners.iter().any(|it| it.port == port && !it.address.is_loopback());
        // the hosts have measured, and they are not in the networks of containers
        if listens && to.setup.is_published(&url) {
            let probe = |from: &'a Member| {
                Some(Way { from, to, port, probe: probes(from).iter().find(|it| it.url == url.to_string())? })
            };
            all.extend(cluster.others(to).filter_map(probe));
        }
    }
    all
}

/// The member that most of the weight of these ways is on. Among equals, one to which they lead.
fn culprit<'a, 'w>(
    cluster: &'a Cluster,
    ways: &[Way<'w>],
    weight: fn(&Way<'w>) -> usize,
) -> Option<&'a Member> {
    let sum = |member: &Member| ways.iter().filter(|it| it.touches(member)).map(weight).sum::<usize>();
    let inbound =
        |member: &Member| ways.iter().filter(|it| it.to.label == member.label).map(weight).sum::<usize>();
    cluster.members.iter().filter(|it| sum(it) > 0).max_by_key(|it| (sum(it), inbound(it)))
}

/// A member that does not serve cannot resolve the name of one that was not examined.
fn unresolved(cluster: &Cluster) -> Option<Finding> {
    cluster.members.iter().filter(|it| !cluster.is_healthy(it) && it.setup.is_on_host_network()).find_map(
        |member| {
            let urls = member.state.ports.iter().filter(|probe| probe.address.is_none());
            let mut names =
                urls.filter_map(|probe| Some(probe.url.parse::<Endpoint>().ok()?.address().host.clone()));
            let name = names.find(|name| cluster.unexamined.iter().any(|failed| failed.host == *name))?;
            let finding = finding(Kind::Down, Cause::Unresolved { name: name.clone() }).on(member);
            Some(finding.look(member, "repair DNS or /etc/hosts; to try it", Look::Resolution { name }))
        },
    )
}

fn cut(cluster: &Cluster, dead: &[Way<'_>]) -> Option<Finding> {
    if let Some(way) = dead.iter().find(|it| it.probe.address.is_none()) {
        let name = way.to.setup.peer().address().host.clone();
        let finding = finding(Kind::Down, Cause::Unresolved { name: name.clone() }).on(way.from);
        let known = cluster
            .members
            .iter()
            .flat_map(|it| &it.state.peers)
            .filter(|it| it.url == way.probe.url)
            .find_map(|it| it.address);
        return Some(match known {
            Some(ip) => finding
                .shown_by([format!("other members resolve it to {ip}")])
                .provided("until DNS is repaired")
                .repair(cluster, way.from, &[Repair::Resolve(name, ip)]),
            None => finding.look(way.from, "repair DNS or /etc/hosts; to try it", Look::Resolution { name }),
        });
    }
    let member = culprit(cluster, dead, |_| 1)?;
    let kind = if dead.iter().all(|it| cluster.is_healthy(it.from) && cluster.is_healthy(it.to)) {
        Kind::Slow
    } else {
        Kind::Down
    };
    let evidence = dead.iter().take(4).map(|it| {
        format!(
            "{} to {}: {} connections {}",
            it.from.label,
            it.probe.url,
            it.probe.tries,
            if it.probe.refused > 0 { "were refused" } else { "got no answer" }
        )
    });
    let finding = finding(kind, Cause::Network(Trouble::Cut)).shown_by(evidence);
    Some(
        filtered(cluster, dead, &finding, Trouble::Cut)
            .or_else(|| opened(cluster, dead, finding.clone(), Trouble::Cut))
            .unwrap_or_else(|| without_filter(finding, dead, member)),
    )
}

/// What else is known about ways that no packet filter of their hosts explains.
fn without_filter(finding: Finding, dead: &[Way<'_>], member: &Member) -> Finding {
    let way = dead.iter().find(|it| it.touches(member)).unwrap_or(&dead[0]);
    let wrong =
        way.probe.address.filter(|it| way.to.state.are_measured() && !way.to.state.addresses.contains(it));
    let open =
        way.from.state.ports.iter().find(|other| other.address == way.probe.address && !other.ms.is_empty());

    let why = match (wrong, open) {
        (Some(ip), _) => format!("{} does not have the address {ip}", way.to.label),
        (None, Some(open)) if way.probe.refused == 0 => format!(
            "{} reaches {}, so only the peer port is blocked: open it in the firewalls or security groups between the hosts",
            way.from.label, open.url
        ),
        _ => "no cause was recognized: look at the packet filters of these hosts, and at the network between them".to_owned(),
    };
    let finding = if dead.iter().all(|it| it.touches(member)) { finding.on(member) } else { finding };
    trace(finding.shown_by([why]), way)
}

/// Hosts have other addresses than the member list. All else that is wrong may follow from that.
pub(super) fn new_addresses(cluster: &Cluster) -> Option<Finding> {
    // behind a NAT, the others reach a member at an address that its host lacks
    let is_reached = |member: &Member| {
        let mut probes = cluster.others(member).flat_map(|other| &other.state.peers);
        cluster.members.len() == 1 && cluster.is_healthy(member)
            || probes.any(|probe| probe.url == member.setup.peer().to_string() && !probe.ms.is_empty())
    };
    let moved = cluster.members.iter().filter(|member| !is_reached(member));
    // Without data, there is no member list.
    cluster.members.iter().find(|member| member.setup.stored.is_some())?;
    let moved: Vec<(&Member, IpAddr)> =
        moved.filter_map(|member| Some((member, member.setup.new_address?))).collect();
    let mut finding = finding(Kind::Down, Cause::NewAddresses);
    finding.evidence.extend(moved.iter().map(|(member, new)| {
        format!("{} is {} in the member list, and has the address {new}", member.label, member.setup.peer())
    }));
    let is_in_inventory = |member: &Member| {
        cluster.inventory.hosts.iter().any(|host| host.peer == member.setup.peer().to_string())
    };
    if moved.iter().any(|(member, _)| is_in_inventory(member)) {
        let condition = "give the hosts their old addresses again, or put the new ones into the inventory";
        return Some(finding.provided(condition).only(Step::Status));
    }
    let problems = &cluster.planned;
    let is_stale = problems.iter().any(|problem| matches!(*problem.reason, Reason::OldAddresses(_)));
    if !is_stale && moved.is_empty() {
        return None;
    }
    if let Err(Some(reason @ Reason::MayHaveMoved(_))) =
        advise(&cluster.facts, &cluster.inventory, Cure::NewAddresses)
    {
        return Some(
            finding.shown_by([reason.to_string()]).provided("once all hosts are named").only(Step::Repeat),
        );
    }
    let first = problems.iter().find(|problem| problem.advice.is_some())?;
    let finding =
        finding.shown_by([first.reason.to_string()]).provided("unless the old addresses can come back");
    Some(finding.follow(first.advice.as_ref()?))
}

fn trace(finding: Finding, way: &Way<'_>) -> Finding {
    let address = way.to.setup.peer().address().host.clone();
    finding.look(way.from, "to follow the packets", Look::Path { address, port: way.port })
}

fn loss(cluster: &Cluster, alive: &[Way<'_>]) -> Option<Finding> {
    let lossy: Vec<Way<'_>> = alive.iter().copied().filter(|it| it.lost() > 0).collect();
    let member = culprit(cluster, &lossy, Way::lost)?;
    let own = alive.iter().filter(|it| it.touches(member));
    let (lost, tries) = own.fold((0, 0), |(lost, tries), it| (lost + it.lost(), tries + it.probe.tries));
    let finding = finding(Kind::Slow, Cause::Network(Trouble::PacketLoss));
    let finding = finding.shown_by([format!(
        "{lost} of {tries} connections to and from {} lost their first packet",
        member.label
    )]);
    let way = lossy.iter().find(|it| it.touches(member)).filter(|_| lost >= 3)?;
    Some(
        filtered(cluster, &lossy, &finding, Trouble::PacketLoss)
            .unwrap_or_else(|| trace(finding.on(member), way)),
    )
}

/// Heartbeats are small, so such members look healthy until a large value or a snapshot has to pass.
fn large_packets(cluster: &Cluster, alive: &[Way<'_>]) -> Option<Finding> {
    let narrow: Vec<Way<'_>> = alive.iter().copied().filter(|way| way.probe.drops_large).collect();
    let member = culprit(cluster, &narrow, |_| 1)?;
    let evidence = narrow.iter().map(|way| {
        format!("{} to {}: a small request is answered, one of 10 kB is not", way.from.label, way.probe.url)
    });
    let cause = Cause::LargePackets;
    Some(trace(finding(Kind::Slow, cause).on(member).shown_by(evidence), narrow.first()?))
}

fn distance(cluster: &Cluster, alive: &[Way<'_>]) -> Option<Finding> {
    let (heartbeat, election) = cluster.members.iter().map(|it| it.setup.timing(Setup::current)).min()?;
    let longest = longest_round_trip(heartbeat, election);
    let worst = alive
        .iter()
        .filter_map(|it| it.probe.fastest())
        .reduce(f64::max)
        .filter(|it| *it > longest.min(30.0))?;
    let slow: Vec<Way<'_>> =
        alive.iter().copied().filter(|it| it.probe.fastest().is_some_and(|it| it > worst / 2.0)).collect();
    let from = |member: &Member| {
        alive.iter().filter(|it| it.from.label == member.label).filter_map(|it| it.probe.fastest()).collect()
    };
    let round_trips: Vec<(&str, Vec<f64>)> =
        cluster.members.iter().map(|it| (it.label.as_str(), from(it))).collect();
    let evidence = slow.iter().take(2).map(|it| {
        format!("{} to {}: {} at best", it.from.label, it.to.label, ms(it.probe.fastest().unwrap_or(0.0)))
    });
    let trouble = Trouble::Slow { ms: worst, heartbeat };
    let cause = Cause::Network(trouble);
    let finding = finding(Kind::Slow, cause).shown_by(evidence);
    if let Some(finding) = slow
        .iter()
        .flat_map(|it| [it.from, it.to])
        .find_map(|it| Some((it, shaper(it)?)))
        .map(|(member, rule)| remove(cluster, finding.clone(), member, &[rule], trouble))
    {
        return Some(finding);
    }
    let finding = Finding {
        hosts: far_hosts(&round_trips, worst / 2.0).into_iter().map(str::to_owned).collect(),
        ..finding
    };
    if worst <= longest {
        return (worst > longest / 2.0).then(|| trace(Finding { kind: Kind::Advice, ..finding }, &slow[0]));
    }
    let heartbeat = ((worst * 1.5) as u64).next_multiple_of(50).min(5000);
    let settings =
        [("heartbeat-interval", heartbeat.to_string()), ("election-timeout", (heartbeat * 10).to_string())];
    Some(set_everywhere(cluster, finding.provided("if the network cannot be made faster"), &settings))
}

/// A firewall that closes all client ports to the other members may be meant; one that closes only one is not.
fn closed_client_port(cluster: &Cluster) -> Option<Finding> {
    let all = ways(cluster, Setup::client, |it| &it.state.ports);
    let is_closed = |member: &&Member| {
        let (to, elsewhere): (Vec<&Way<'_>>, Vec<&Way<'_>>) =
            all.iter().partition(|it| it.to.label == member.label);
        to.len() > 1
            && to.iter().all(|it| it.probe.ms.is_empty())
            && elsewhere.iter().all(|it| !it.probe.ms.is_empty())
    };
    if all.iter().all(|it| it.probe.ms.is_empty()) {
        let finding = finding(Kind::Advice, Cause::Network(Trouble::ClientPorts));
        return Some(
            opened(cluster, &all, finding, Trouble::ClientPorts)?
                .provided("unless that is meant; open it to the hosts of your clients, too"),
        );
    }
    let member = cluster.members.iter().find(is_closed)?;
    let dead: Vec<Way<'_>> = all.iter().copied().filter(|it| it.to.label == member.label).collect();
    let finding = finding(Kind::Down, Cause::Network(Trouble::ClientPort));
    let finding = finding
        .shown_by([format!("the other hosts reach each other's client port, but not {}", dead[0].probe.url)]);
    Some(
        filtered(cluster, &dead, &finding, Trouble::ClientPort)
            .or_else(|| opened(cluster, &dead, finding.clone(), Trouble::ClientPort))
            .unwrap_or_else(|| trace(finding.on(member), &dead[0])),
    )
}

/// A line of a host's packet filter, and what to delete for it.
type Rule = (String, PacketRule);

/// The finding with the rules that explain these ways, if a host at one of their ends has any.
fn filtered(cluster: &Cluster, ways: &[Way<'_>], finding: &Finding, trouble: Trouble) -> Option<Finding> {
    let ends = ways.iter().map(|it| it.to).chain(ways.iter().map(|it| it.from));
    ends.into_iter().find_map(|member| {
        let own = ways.iter().filter(|it| it.touches(member));
        let others = own.flat_map(|it| {
            if it.to.label == member.label { &it.from.state.addresses } else { &it.to.state.addresses }
        });
        let addresses: Vec<String> =
            others.filter(|it| !member.state.addresses.contains(it)).map(IpAddr::to_string).collect();
        let rules = rules(member, ways[0].port, &addresses);
        (!rules.is_empty()).then(|| remove(cluster, finding.clone(), member, &rules, trouble))
    })
}

fn remove(
    cluster: &Cluster,
    mut finding: Finding,
    member: &Member,
    rules: &[Rule],
    trouble: Trouble,
) -> Finding {
    finding.reason = Cause::PacketRule(trouble);
    let repairs: Vec<Repair> = rules.iter().map(|(_, rule)| Repair::Delete(rule.clone())).collect();
    let finding = finding.on(member).shown_by(rules.iter().map(|(line, _)| format!("the rule: {line}")));
    finding
        .provided("until the next boot; change the file that the rule comes from, too")
        .repair(cluster, member, &repairs)
}

fn shaper(member: &Member) -> Option<Rule> {
    let line = member.state.filters.seen()?.tc.first()?;
    Some((
        line.clone(),
        PacketRule::Shaper { device: line.split(" dev ").nth(1)?.split(' ').next()?.to_owned() },
    ))
}

/// The finding that opens the port of these ways, on all hosts whose firewalls deny by default.
fn opened(cluster: &Cluster, ways: &[Way<'_>], mut finding: Finding, trouble: Trouble) -> Option<Finding> {
    for member in &cluster.members {
        let inbound = ways.iter().filter(|it| it.to.label == member.label);
        let Some(firewall) = member.state.filters.seen().and_then(Firewall::of) else { continue };
        let open = |way: &Way<'_>| {
            Some(Repair::Open { firewall: firewall.clone(), port: way.port, from: way.probe.source? })
        };
        let repairs: Vec<Repair> = inbound.filter_map(open).collect();
        if repairs.is_empty() {
            continue;
        }
        finding.reason = Cause::Firewall { name: firewall.name(), port: ways[0].port, trouble };
        finding.advice.condition = firewall.caveat().map(str::to_owned);
        finding = finding.on(member).repair(cluster, member, &repairs);
    }
    Some(finding).filter(|it| it.advice.cures())
}

/// The rules of a host that name the port, or no port and one of the addresses, or that drop a share of all packets.
fn rules(member: &Member, port: u16, addresses: &[String]) -> Vec<Rule> {
    let Some(filters) = member.state.filters.seen() else { return Vec::new() };
    let applies = |line: &str| {
        let mut words = line
            .split([' ', ',', '/', '-'])
            .flat_map(|it| if it.matches(':').count() == 1 { it.split(':').collect() } else { vec![it] });
        let has_port = line.contains("port ") || line.contains("ports ");
        let is_random = line.contains("random") && !has_port;
        is_random
            || words.any(|it| {
                if has_port { it == port.to_string() } else { addresses.iter().any(|address| address == it) }
            })
    };
    let appended = filters.iptables.iter().filter(|it| applies(it) && !it.contains('"'));
    let mut all: Vec<Rule> = appended
        .filter_map(|line| Some((line.clone(), PacketRule::Iptables(line.strip_prefix("-A ")?.to_owned()))))
        .collect();
    // iptables may keep its rules in nftables
    let nft = if all.is_empty() { filters.nft.as_slice() } else { &[] };
    let (mut table, mut chain) = ("", "");
    for line in nft {
        let head = line.split(" {").next().unwrap_or_default();
        match (head.strip_prefix("table "), head.strip_prefix("chain "), line.rsplit_once(" # handle ")) {
            (Some(name), ..) => table = name,
            (_, Some(name), _) => chain = name,
            (_, _, Some((rule, handle))) if applies(rule) => {
                all.push((rule.to_owned(), PacketRule::Nftables(format!("{table} {chain} handle {handle}"))));
            }
            _ => {}
        }
    }
    all.extend(
        filters
            .routes
            .iter()
            .filter(|it| applies(it))
            .map(|line| (line.clone(), PacketRule::Route(line.clone()))),
    );
    all.extend(shaper(member).filter(|(line, _)| line.contains(" loss ")));
    all
}

fn clock(cluster: &Cluster, member: &Member, limits: &Limits) -> Option<Finding> {
    // the least by which two clocks differ for certain
    let gap = |(low, high): (f64, f64), (other_low, other_high): (f64, f64)| {
        (low - other_high).max(0.0) + (high - other_low).min(0.0)
    };
    let own = member.clock?;
    let gaps: Vec<f64> = cluster.others(member).filter_map(|it| Some(gap(own, it.clock?))).collect();
    let differing: Vec<f64> = gaps.iter().copied().filter(|it| it.abs() > limits.skew).collect();
    // the controller decides a tie
    let votes = differing.len() + usize::from(gap(own, (0.0, 0.0)).abs() > limits.skew);
    let skew = differing.first().filter(|_| votes * 2 > gaps.len() + 1)?;
    let cause = Cause::Clock { ahead: *skew };
    let evidence =
        "with more than a second, logs mislead, and certificates may count as not valid".to_owned();
    Some(finding(Kind::Slow, cause).on(member).shown_by([evidence]).repair(
        cluster,
        member,
        &[Repair::SetClock],
    ))
}
