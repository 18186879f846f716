//! The sentence of each cause, without the hosts that it concerns.

use std::fmt;

use quorate_host::surroundings::Program;
use quorate_planner::Hazard;

use super::{Cause, Filling, Flaw, Freezer, Removal, Stop, Trouble};
use crate::LEFT_OUT;
use crate::units::{date, ms, percent, span};
use quorate_planner::size;

/// Such as `dd (process 7, unit backup)`.
fn describe(program: &Program) -> String {
    let unit = program.unit.as_ref().map_or_default(|unit| format!(", unit {unit}"));
    format!("{} (process {}{unit})", program.name, program.pid)
}

impl fmt::Display for Cause {
    #[expect(clippy::too_many_lines, reason = "a table with one sentence for each variant")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        macro_rules! say {
            ($($text:tt)*) => { write!(f, $($text)*) };
        }
        match self {
            Self::Planned(reason) | Self::NotReached(reason) => reason.fmt(f),
            Self::Client(fault) | Self::KubeadmCertificates(fault) => fault.fmt(f),
            Self::Risk(risk) => risk.fmt(f),
            Self::NoStart(cause) => say!("etcd does not start: {cause}"),
            Self::NextStartFails(cause) => say!("the next start will fail: {cause}"),
            Self::Unmounted(point) => say!("the disk of its data is not mounted at {point}"),
            Self::Masked { unit } => say!("its unit {unit} is masked"),
            Self::NotExecutable(path) => say!("{path} is not executable"),
            Self::NoProgram(path) => say!("its program {path} does not exist"),
            Self::CannotJoin { program, own, oldest } => {
                say!("{program} is etcd {own}, which cannot join a cluster of {oldest}")
            }
            Self::OtherRelease { program, installed, needed } => {
                say!("{program} is etcd {installed}, which does not start with this data of {needed}")
            }
            Self::Unreadable(path) => say!("{path} cannot be read as its configuration"),
            Self::RefusedSettings { names, .. } if names.is_empty() => say!("it refuses its settings"),
            Self::RefusedSettings { names, .. } => say!("it refuses the setting {}", names.join(", ")),
            Self::FlagsAndVariables { names } => match &names[..] {
                [name] => say!(
                    "--{name} is set both as a flag and as the variable {}",
                    quorate_settings::variable(name)
                ),
                _ => say!("--{} are set both as flags and as variables", names.join(", --")),
            },
            Self::Timing { heartbeat, election } => {
                say!(
                    "an election timeout of {election} ms does not suit a heartbeat interval of {heartbeat} ms"
                )
            }
            Self::OtherDirectory { there, named } => say!("its data is in {there}, but data-dir is {named}"),
            Self::NoUser { name } => say!("its user {name} does not exist"),
            Self::ReadOnly(mount) => say!("the file system at {mount} is read-only"),
            Self::Immutable(path) => say!("{path} is marked as immutable"),
            Self::Denied { user, path, writes } => {
                say!("its user {user} may not {} {path}", if *writes { "write to" } else { "read" })
            }
            Self::MissingFile(path) => say!("{path} does not exist"),
            Self::ForeignAddress { setting, address } => {
                say!("{setting} has {address}, which is not an address of the host")
            }
            Self::PortTaken(port, program) => say!("its port {port} is in use by {}", describe(program)),
            Self::NotListening(url) => say!("it does not listen at {url}, where the others look for it"),
            Self::PeerScheme { own, listed } => {
                say!("it listens for other members with {own}, but they use {listed}, as in the member list")
            }
            Self::OutOfMemory { limit: Some(limit) } => {
                say!("the kernel kills it at the unit's memory limit of {}", size(*limit))
            }
            Self::OutOfMemory { limit: None } => say!("the kernel kills it for lack of memory"),
            Self::StartTimeout { limit } => {
                say!(
                    "systemd stops it after its TimeoutStartSec of {limit}, since it has not seen it get ready"
                )
            }
            Self::Hazard(Hazard::ForcesNewCluster(_)) => {
                say!("force-new-cluster would throw all other members out")
            }
            Self::Hazard(Hazard::Quota { quota, size: store }) => say!(
                "a quota of {} is below the {} of the database, so the cluster would refuse all writes",
                size(*quota),
                size(*store)
            ),
            Self::Hazard(hazard) => hazard.fmt(f),
            Self::DiskFull(path) => say!("the disk of {path} is full"),
            Self::Certificate(path, flaw) => match flaw {
                Flaw::Unreadable => say!("{path} has no certificate that can be read"),
                Flaw::NotYetValid(begin) => say!("{path} is not valid before {}", date(*begin)),
                Flaw::NoKey(key) => {
                    say!("{key} has no key for {path} in PEM without a passphrase, which etcd needs")
                }
                Flaw::OtherKey(key) => say!("the key {key} does not belong to {path}"),
                Flaw::NotSigned => say!("the members' CA has not signed {path}"),
                Flaw::NotForClients => {
                    say!("{path} lacks the usage clientAuth, which connections to other members need")
                }
                Flaw::NotForGateway => say!(
                    "{path} lacks the usage clientAuth, so the member rejects its own JSON gateway, which Patroni uses"
                ),
                Flaw::LacksName(host) => say!("{path} is not valid for {host}"),
            },
            Self::Expired(path) => say!("{path} has expired"),
            Self::OtherCa(path) => say!("{path} has another CA than the other members"),
            Self::Expiring { path, end } => say!("{path} expires on {}", date(*end)),
            Self::ClientExpired(path) => say!("{path} has expired, so the clients that use it are rejected"),
            Self::SeveralCertificates { have_expired: true } => say!("several certificates have expired"),
            Self::SeveralCertificates { .. } => say!("several certificates expire soon"),
            Self::UnreadCa(path) => {
                say!("{path} has changed since etcd started, and etcd reads its CAs only then")
            }
            Self::Unfinished => say!("the examination was not finished, so a fault may be hidden"),
            Self::RequestFails { client, why } => say!("{client} does not work with its settings: {why}"),
            Self::ClientSays { client, words } => say!("{client} reports: {words}"),
            Self::FirstStart => say!("etcd has tried to found a new cluster, and has not got that far"),
            Self::FilesDiffer { client, why } => {
                say!(
                    "{client} works, but its files have changed, and with them it would lose this cluster: {why}"
                )
            }
            Self::EndpointDiffers { client, why } => {
                say!("one endpoint of {client} answers unlike the others: {why}")
            }
            Self::ClientsApart { client, why } => say!("{client} does not reach another one: {why}"),
            Self::Killed => say!("something kills etcd again and again"),
            Self::DataUnusable => say!("etcd is not running, and must not start with the data that it has"),
            Self::Exits { error } => say!("etcd exits with an error: {error}"),
            Self::Stopped(Stop::NoKubelet) => say!("etcd is not running, because kubelet is not"),
            Self::Stopped(Stop::ManifestMoved(path)) => {
                say!("etcd is not running: its manifest was moved to {path}")
            }
            Self::Stopped(Stop::NoData) => say!("etcd is not running, and no host has data"),
            Self::Stopped(Stop::ByItself) => say!("etcd has ended by itself, and its data is intact"),
            Self::Stopped(Stop::Unknown) => say!("etcd is not running, and its data is intact"),
            Self::DataLost => say!("its data is lost, so it must not start again as the same member"),
            Self::LogLost => say!("its write-ahead log is lost"),
            Self::DataDiffers { has_alarm } => say!(
                "its data differs from that of the other members{}",
                if *has_alarm { ", so the alarm CORRUPT stops all writes" } else { "" }
            ),
            Self::DataDamaged => say!("etcd does not start: its data is damaged"),
            Self::DataDeleted => say!("its data was deleted or moved while it runs, so it will exit soon"),
            Self::OtherCluster => say!("its data belongs to another cluster"),
            Self::Removed(Removal::AddedAgain) => say!(
                "it was added again, but has started as a former member: with old data, or with initial-cluster-state new"
            ),
            Self::Removed(Removal::WithData) => {
                say!("its member was removed from the cluster, so etcd exits at each start")
            }
            Self::Removed(Removal::WithoutData) => {
                say!("etcd is set up there, but is not in the member list")
            }
            Self::SeparateStores => say!(
                "each host has a database of its own: etcd was started before it was configured, and ignores initial-cluster since"
            ),
            Self::Learner => say!("it is a learner, so it has no vote"),
            Self::NotServing { why } => say!("it does not serve clients: {why}"),
            Self::Hangs => say!("its process exists, but does not answer"),
            Self::HostDown => {
                say!("neither its member nor ssh answers: start the host, or repair the network to it")
            }
            Self::LeftOut => say!("it {LEFT_OUT}"),
            Self::NoSsh => say!("the host could not be examined"),
            Self::NoClientCertificate => {
                say!("no certificate was found that the members accept from a client")
            }
            Self::Paused => say!("something suspends etcd again and again"),
            Self::Frozen(Freezer::Unit) => say!("etcd does not answer: its unit is frozen"),
            Self::Frozen(Freezer::Container) => say!("etcd does not answer: its container is paused"),
            Self::Frozen(Freezer::Cgroup) => say!("etcd does not answer: its cgroup is frozen"),
            Self::Frozen(Freezer::Signal) => say!("etcd does not answer: a signal has suspended its process"),
            Self::OpenFiles => say!("etcd has run out of file descriptors, so it refuses connections"),
            Self::MemoryLimit(limit) => say!("etcd is at its memory limit of {}", size(*limit)),
            Self::LacksMemory { is_swapped: true } => {
                say!("etcd is swapped out, because the host lacks memory")
            }
            Self::LacksMemory { .. } => {
                say!("the host lacks memory, so etcd reads its database from the disk again and again")
            }
            Self::CpuLimit { share } => say!("etcd is throttled to {} of a processor", percent(*share)),
            Self::CpuSteal => say!("the hypervisor gives this machine's processors to others"),
            Self::BusyCpu(program) => say!("{} takes the processors from etcd", describe(program)),
            Self::IoLimit => say!("a limit on its I/O slows etcd down"),
            Self::BusyDisk(program) => say!("{} keeps the disk of etcd busy", describe(program)),
            Self::DiskHangs => say!("its disk does not complete writes"),
            Self::SlowDisk => say!("its disk is too slow for etcd"),
            Self::SlowishDisk => say!("its disk is slower than the 10 ms that etcd recommends"),
            Self::Overloaded { reads_much: true } => say!("clients read very large ranges of keys"),
            Self::Overloaded { .. } => say!("clients send more work than etcd can do"),
            Self::Elections { short_timeout: Some(timeout) } => {
                say!("leaders change, because an election timeout of {timeout} ms is too short")
            }
            Self::Elections { .. } => {
                say!(
                    "leaders change, because members or their network stall at times; none did during this examination"
                )
            }
            Self::Unresolved { name } => say!("it cannot resolve {name}, the name of another member"),
            Self::Network(Trouble::Cut) => say!("members cannot connect to each other"),
            Self::Network(Trouble::PacketLoss) => say!("packets between it and the other members get lost"),
            Self::Network(Trouble::Slow { ms: trip, heartbeat }) => say!(
                "the network is slow: a round trip between members takes {}, with a heartbeat interval of {heartbeat} ms",
                ms(*trip)
            ),
            Self::Network(Trouble::ClientPort) => say!("clients cannot connect to it"),
            Self::Network(Trouble::ClientPorts) => {
                say!("clients on the hosts of members reach only their own")
            }
            Self::PacketRule(Trouble::Cut) => say!("a rule on the host blocks connections between members"),
            Self::PacketRule(Trouble::PacketLoss) => say!("a rule on the host drops packets between members"),
            Self::PacketRule(Trouble::Slow { .. }) => say!("a rule on the host delays packets"),
            Self::PacketRule(_) => say!("a rule on the host blocks its client port"),
            Self::Firewall { name, port, trouble } => {
                say!("the firewall ({name}) does not allow port {port}, so {}", Self::Network(*trouble))
            }
            Self::LargePackets => say!(
                "the path between it and other members drops large packets: lower the MTU of their interfaces, or raise that \
                 of the path"
            ),
            Self::NewAddresses => say!("hosts have new addresses, and the member list has their old ones"),
            Self::Clock { ahead } => {
                say!(
                    "its clock is {} {} the others",
                    span(ahead.abs()),
                    if *ahead > 0.0 { "ahead of" } else { "behind" }
                )
            }
            Self::DiskAlmostFull(path) => say!("the disk of {path} is almost full"),
            Self::Store { has_alarm, filling } => {
                let effect = if *has_alarm {
                    "the cluster refuses writes: the database has reached its quota"
                } else {
                    "the database is close to its quota, at which the cluster refuses writes"
                };
                match filling {
                    Filling::Freed => say!(
                        "the cluster refuses writes: the database has room again, but the alarm was not cleared"
                    ),
                    Filling::MostlyFreePages => say!("{effect}, and most of it is free pages"),
                    Filling::ManyFreePages => say!("{effect}, and has many free pages"),
                    Filling::Values => {
                        say!("{effect}, and current values fill it, so compacting does not help")
                    }
                    Filling::History => say!("{effect}, and most of it is history"),
                    Filling::Unknown => say!("{effect}"),
                }
            }
            Self::AbandonedData { own, other } => {
                say!("it runs with the data in {own}, but {other} has more of this member's data")
            }
            Self::Disabled => say!("etcd will not start after a reboot"),
            Self::SecondManifest { own, copy } => {
                say!("the kubelet reads {copy} as well as {own}, and may run either")
            }
            Self::VolatileData => say!("a reboot will lose its data, which is only in memory"),
            Self::RestartedByApt => say!(
                "needrestart restarts etcd when apt updates a library, even if the cluster then loses its quorum"
            ),
            Self::NoVolume => {
                say!("its data is in no volume, and is lost when its container is created again")
            }
            Self::OnlyInside => say!(
                "it listens only at the loopback address of its container, which no other container and no published port reaches"
            ),
            Self::SmallQuota { own, usual } => {
                say!(
                    "its quota of {} is below the {} of the others, and stops the writes of all",
                    size(*own),
                    size(*usual)
                )
            }
            Self::AdvertisesItself(url) => {
                say!(
                    "it advertises only {url}, so clients on other hosts that follow the member list, such as Patroni, fail"
                )
            }
            Self::NoCompaction => {
                say!("nothing compacts the history, so the database grows until it is full")
            }
            Self::NoLogin => say!("its keys were not read, and the data of its members was not compared"),
            Self::BackupTrouble { why } => say!("{why}"),
            Self::LacksFixes(release) => say!("etcd {release} lacks fixes for its data or its permissions"),
            Self::OldTable(why) => f.write_str(why),
            Self::NoBackup => say!("the cluster seems to have no recent backup"),
        }
    }
}
