//! What can happen to a cluster and to its inventory, in the words of the scenarios.

use crate::raft::{Disk, FIRST_CLUSTER, Host, Payload, Peer, World, index};
use quorate_planner::ProjectKeys;
use quorate_planner::facts::Definition;
use quorate_planner::{Release, Runtime};
use std::rc::Rc;

impl World {
    /// Applies a line such as `stop h1 h2`.
    pub(crate) fn fault(&mut self, line: &str) {
        let (what, rest) = line.split_once(' ').unwrap_or((line, ""));
        match (what, Release::parse(rest)) {
            ("offer", Some(release)) => return self.offered = release,
            ("release", release) => {
                return self.hosts.iter_mut().for_each(|it| (it.release, it.installed) = (release, release));
            }
            _ => {}
        }
        let hosts: Vec<usize> = rest.split_whitespace().map(index).collect();
        match (what, hosts.as_slice()) {
            ("write", []) => return self.write(),
            ("backup", []) => self.save(),
            ("copy-backup", []) => self.copy = Some(Ok("s3://far/last.db".into())),
            ("hide-copies", []) => self.copy = Some(Err("s3://far: no answer".into())),
            ("foreign-backup", []) => self.circumstances.foreign = vec!["staging:2380".into()],
            ("write-v2", []) => self.circumstances.v2_keys = 2,
            ("pack-keys", []) => self.circumstances.keys = ProjectKeys::InVault,
            ("damage-keys", []) => {
                self.circumstances.keys = ProjectKeys::Unreadable("etcd.keys: damaged".into());
            }
            ("lose-keys", []) => self.circumstances.keys = ProjectKeys::NewCa,
            ("skip-line", []) => self.evidence.skipped = Some("inventory.yml:5:3: `h2` is skipped".into()),
            ("generate-inventory", []) => {
                self.evidence.may_lack_hosts = true;
                self.evidence.keeps_absent_members = true;
            }
            ("finish-restore", _) => {
                for host in hosts {
                    self.hosts[host].disk.as_mut().unwrap().is_restore_finished = true;
                }
            }
            ("lose-staged", []) => self.loses_staged = true,
            ("misspell-cluster", []) => self.is_misnamed = true,
            ("confirm-removals", []) => self.confirms_removals = true,
            ("lock", []) => self.evidence.other_run = Some("ann on desk, process 7".into()),
            ("remember-other-name", []) => self.evidence.former_name = Some("main".into()),
            ("remember", _) => {
                self.evidence.former_hosts = hosts.into_iter().map(crate::raft::name).collect();
            }
            ("remember-more-data", []) => {
                let (before, now) = (("a1".into(), 22), ("a1".into(), 1));
                let (time, snapshot) = ("2030-01-01 00:00 UTC".into(), Some("last.db".into()));
                self.evidence.other_data = Some(quorate_planner::OtherData { before, time, now, snapshot });
            }
            ("pods", []) => self.make_pods(),
            ("operator", []) => self.statefulset.as_mut().unwrap().owner = Some("EtcdCluster main".into()),
            ("more-replicas", [pod]) => {
                self.statefulset.as_mut().unwrap().unlisted.push(crate::raft::name(*pod));
            }
            ("measure-disks", []) => self.knows_disks = true,
            ("begin-downgrade", []) => self.downgrade = Some(6),
            ("fragment", []) => self.fragmented = true,
            ("near-quota", []) => self.near_quota = true,
            ("second-cluster", []) => self.has_neighbours = true,
            ("lower-quota", []) => self.low_quota = true,
            ("raise-quota", []) => self.low_quota = false,
            ("forbid-shrinking", []) => self.keeps_size = true,
            ("fill", []) => {
                (self.no_space, self.low_quota) = (true, true);
                self.hosts.iter_mut().for_each(|host| host.low_quota = true);
            }
            ("fill-with-history", []) => (self.no_space, self.has_long_history) = (true, true),
            ("alarm", []) => self.no_space = true,
            // the new host has the etcd_seq of the old one, whose line is deleted
            ("reassign", [old, new]) => {
                (self.hosts[*old].listed, self.hosts[*new].listed, self.hosts[*new].seq) =
                    (false, true, Some(*old));
            }
            ("stage", _) => self.stage(&hosts, "stray", 0),
            ("delay-metrics", [one, other]) => self.unknown_links.push((*one, *other)),
            ("separate", [one, other]) => self.cuts.push((*one.min(other), *one.max(other))),
            ("second-name", [alias, of]) => {
                self.hosts[*alias] = Host { listed: true, alias_of: Some(*of), ..Host::default() }
            }
            ("clone", [new, of]) => {
                self.hosts[*new] =
                    Host { listed: true, disk: self.hosts[*of].disk.clone(), ..Host::default() }
            }
            // etcd refuses it if the others would have no quorum
            ("add-by-hand", [host]) => {
                self.next_id += 1;
                let voter = Peer { id: self.next_id, host: *host, address: 0, learner: false };
                self.change_members(|peers| peers.push(voter)).unwrap();
            }
            ("remove-by-hand", [host]) => {
                let others = self.members().into_iter().filter(|it| !it.learner && it.host != *host);
                let followers = self.leaders.first().map_or_default(|it| it.1.clone());
                let (up, down): (Vec<Peer>, Vec<Peer>) = others.partition(|it| followers.contains(&it.host));
                if up.len() > down.len() {
                    self.change_members(|peers| peers.retain(|it| it.host != *host)).unwrap();
                }
            }
            _ => hosts.iter().for_each(|host| self.host_fault(what, *host)),
        }
        for host in self.hosts.iter_mut().filter(|it| it.disk.is_none() && it.unmounted.is_none()) {
            (host.denied, host.other_directory) = (false, false);
        }
        self.run_pods();
    }

    #[expect(clippy::too_many_lines, reason = "a table with the effect of each fault")]
    fn host_fault(&mut self, what: &str, at: usize) {
        let foreign = self.next_id % FIRST_CLUSTER;
        let has_leader = self.leader().is_some();
        if what == "unlist" {
            let names = self
                .hosts
                .iter_mut()
                .enumerate()
                .filter(|(name, it)| it.alias_of.is_some_and(|of| [*name, of].contains(&at)));
            names.for_each(|(_, it)| *it = Host::default());
        }
        let host = &mut self.hosts[at];
        if [
            "stop",
            "off",
            "gone",
            "lose-data",
            "lose-log",
            "start-blank",
            "unmount",
            "damage",
            "foreign",
            "move",
            "roll-back",
        ]
        .contains(&what)
        {
            (host.runs, host.loops, host.frozen) = (false, false, false);
        }
        match what {
            "off" => host.off = true,
            "gone" => (host.off, host.gone) = (true, true),
            // the unit starts when the host boots
            "on" | "start" if host.is_drained => host.off = false,
            "on" | "start" if !host.gone => {
                host.off = false;
                let is_safe = !host.forces_new
                    && !host.low_quota
                    && host.disk.as_ref().is_some_and(|it| it.cluster >= FIRST_CLUSTER && !it.log.is_empty());
                if what == "start" || is_safe && host.configured {
                    self.start(at, false);
                }
            }
            "stop" | "on" => {}
            "freeze" => host.frozen = host.runs && !host.loops,
            "cut" => host.cut = true,
            "hide" => host.hidden = true,
            "by-hand" => host.by_hand = true,
            "strange-learner" => host.has_strange_learner = true,
            "no-ssh" => host.no_ssh = true,
            "refuse-login" => (host.hidden, host.refuses_login) = (true, true),
            "next-address" => host.has_next_address = true,
            "thaw" => host.frozen = false,
            "heal" => {
                (host.cut, host.hidden) = (false, false);
                self.cuts.retain(|(one, other)| *one != at && *other != at);
            }
            "lose-data" => host.disk = None,
            "lose-log" => host.store_only |= host.disk.take().is_some(),
            // a unit of others starts without its data, again and again
            "start-blank" => {
                host.disk = host.disk.take().map(|disk| Disk {
                    member: disk.member,
                    cluster: disk.cluster,
                    ..Disk::default()
                });
                host.loops = host.disk.is_some() && !host.off;
            }
            "unmount" => host.unmounted = host.unmounted.take().or_else(|| host.disk.take()),
            // the data is on the root disk, and /etc/fstab has a disk for its directory
            "shadow" => host.unmounted = host.disk.clone(),
            "mount" => {
                if let Some(disk) = host.unmounted.take() {
                    (host.disk, host.runs, host.loops) = (Some(disk), false, false);
                }
            }
            // the machine is restored from a backup that lacks the last writes
            "roll-back" => {
                if let Some(disk) = &mut host.disk {
                    let kept = disk.log.iter().rposition(|(_, it)| !matches!(it, Payload::Write(_)));
                    if let Some(length) = kept.map(|at| at + 1).filter(|length| *length < disk.log.len()) {
                        Rc::make_mut(&mut disk.log).truncate(length);
                        (disk.commit, disk.forgot) = (length, Some(disk.vote_term));
                    }
                }
            }
            "damage" => host.disk.iter_mut().for_each(|disk| disk.damaged = true),
            "corrupt" => {
                if let Some(disk) = host.disk.as_mut().filter(|_| host.runs && has_leader) {
                    (disk.differs, self.corrupt) = (true, true);
                }
            }
            // it is a cluster of one with the same name, which would be healthy at once
            "foreign" => {
                let members = Rc::new(vec![Peer {
                    id: 1000 + foreign,
                    host: at,
                    address: host.address,
                    learner: false,
                }]);
                let log = Rc::new(vec![(1, Payload::Members(members)), (2, Payload::Nothing)]);
                host.disk = Some(Disk {
                    member: 1000 + foreign,
                    cluster: foreign,
                    log,
                    commit: 2,
                    vote_term: 2,
                    ..Disk::default()
                });
                self.next_id += 1;
            }
            // elections that an isolated member loses raise its term
            "campaign" => host.disk.iter_mut().filter(|_| host.cut).for_each(|disk| disk.vote_term += 20),
            "move" => host.address += 1,
            "force-flag" => host.forces_new = true,
            "correct-settings" => (host.forces_new, host.low_quota) = (false, false),
            "outdate" => host.outdated = true,
            "expire-soon" => host.expiring = true,
            "ca-expires-soon" => host.ca_expiring = true,
            "next-start-elsewhere" => (host.keeps_files, host.starts_elsewhere) = (true, true),
            "disable-unit" => host.is_disabled = true,
            "old-name" => host.has_old_name = true,
            "raise-quota-in-file" => host.gets_more_room = true,
            "once-full" => host.has_long_history = true,
            "v2-entry" => host.replays_v2 = true,
            "low-quota" => host.low_quota = true,
            "expire" => host.expired = host.configured,
            "founds-alone" => host.founds_alone = true,
            "joins-others" => host.founds_alone = false,
            "chown" => host.denied = host.disk.is_some(),
            "chown-back" => host.denied = false,
            "distrust" => host.distrusts = true,
            "tight" => host.tight = true,
            "full" => host.full = true,
            "own-unit" => (host.keeps_files, host.written_address) = (true, Some(host.address)),
            "keep" => host.keeps_files = true,
            "no-unit" => (host.keeps_files, host.lacks_unit) = (true, true),
            "peers-at-localhost" => (host.keeps_files, host.listens_locally) = (true, true),
            "auto-tls" => (host.keeps_files, host.is_listed_with_tls, host.signs_itself) = (true, true, true),
            "password" => host.demands_login = true,
            "files-with-tls" => (host.keeps_files, host.has_files_with_tls) = (true, true),
            "list-with-tls" => (host.keeps_files, host.is_listed_with_tls) = (true, true),
            "want-tls" => (host.is_listed_with_tls, host.written_address) = (true, Some(host.address)),
            "official" => host.official = true,
            "pin" => host.pinned = true,
            "container" => host.runtime = Runtime::Podman,
            "other-node" => (host.off, host.gone, host.disk) = (false, false, None),
            "hold" => host.in_set.is_held = true,
            "self-restoring" => host.in_set.restores_itself = true,
            "empty-dir" => host.in_set.loses_data = true,
            "unschedulable" => host.in_set.waits = true,
            "fell-back" => host.in_set.fell_back = true,
            "unready" => host.in_set.is_unready = true,
            "image" => host.image = true,
            "kubeadm" => (host.keeps_files, host.pod) = (true, Some(Definition::Present)),
            "no-kubelet" => (host.configured, host.pod) = (false, Some(Definition::NoKubelet)),
            "other-directory" => host.other_directory = host.disk.is_some(),
            "same-directory" => host.other_directory = false,
            "list" => host.listed = true,
            "list-learner" => (host.listed, host.learner) = (true, true),
            "unlist" => host.listed = false,
            "lie" => self.liar = Some(at),
            _ => panic!("unknown fault: {what}"),
        }
    }
}
