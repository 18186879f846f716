//! The causes that `doctor` names, as data: the planner's reasons, and what only its own measurements show.
//!
//! Not here: their sentences (`sentences`).

mod sentences;

use std::net::IpAddr;

use quorate_host::surroundings::Program;
use quorate_planner::clients::Fault;
use quorate_planner::endpoint::{Endpoint, Scheme};
use quorate_planner::{Doubt, Due, Hazard, Reason};

/// Why something is wrong. A `String` is a path, unless it has a name. The sentence of each variant explains it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Cause {
    /// The planner's reason, to which the rules have nothing to add.
    Planned(Reason),
    Client(Fault),
    Risk(quorate_planner::clients::risks::Risk),
    RequestFails {
        client: String,
        why: String,
    },
    ClientSays {
        client: String,
        words: String,
    },
    ClientsApart {
        client: String,
        why: String,
    },
    FilesDiffer {
        client: String,
        why: String,
    },
    EndpointDiffers {
        client: String,
        why: String,
    },
    // a start, and what it fails on
    NoStart(Box<Cause>),
    NextStartFails(Box<Cause>),
    Unmounted(String),
    Masked {
        unit: String,
    },
    NotExecutable(String),
    NoProgram(String),
    CannotJoin {
        program: String,
        own: String,
        oldest: String,
    },
    OtherRelease {
        program: String,
        installed: String,
        needed: String,
    },
    Unreadable(String),
    RefusedSettings {
        names: Vec<String>,
        is_in_file: bool,
    },
    FlagsAndVariables {
        names: Vec<String>,
    },
    Timing {
        heartbeat: u64,
        election: u64,
    },
    OtherDirectory {
        there: String,
        named: String,
    },
    NoUser {
        name: String,
    },
    ReadOnly(String),
    Immutable(String),
    Denied {
        user: String,
        path: String,
        writes: bool,
    },
    MissingFile(String),
    ForeignAddress {
        setting: &'static str,
        address: IpAddr,
    },
    PortTaken(u16, Program),
    NotListening(Endpoint),
    PeerScheme {
        own: Scheme,
        listed: Scheme,
    },
    OutOfMemory {
        limit: Option<u64>,
    },
    StartTimeout {
        limit: String,
    },
    Hazard(Hazard),
    DiskFull(String),
    // certificates
    Certificate(String, Flaw),
    Expired(String),
    OtherCa(String),
    Expiring {
        path: String,
        end: i64,
    },
    ClientExpired(String),
    SeveralCertificates {
        have_expired: bool,
    },
    UnreadCa(String),
    /// A reading has timed out.
    Unfinished,
    // a member that is down
    Killed,
    DataUnusable,
    FirstStart,
    Exits {
        error: String,
    },
    Stopped(Stop),
    // its data and its membership
    DataLost,
    LogLost,
    DataDiffers {
        has_alarm: bool,
    },
    DataDamaged,
    DataDeleted,
    OtherCluster,
    Removed(Removal),
    SeparateStores,
    Learner,
    // its answers
    NotServing {
        why: String,
    },
    Hangs,
    HostDown,
    LeftOut,
    NoSsh,
    /// The planner's reason for members that do not answer, on hosts that do.
    NotReached(Reason),
    NoClientCertificate,
    // its load
    Paused,
    Frozen(Freezer),
    OpenFiles,
    MemoryLimit(u64),
    LacksMemory {
        is_swapped: bool,
    },
    CpuLimit {
        share: f64,
    },
    CpuSteal,
    BusyCpu(Program),
    IoLimit,
    BusyDisk(Program),
    DiskHangs,
    SlowDisk,
    SlowishDisk,
    Overloaded {
        reads_much: bool,
    },
    Elections {
        short_timeout: Option<u64>,
    },
    // the network
    Unresolved {
        name: String,
    },
    Network(Trouble),
    PacketRule(Trouble),
    Firewall {
        name: &'static str,
        port: u16,
        trouble: Trouble,
    },
    LargePackets,
    NewAddresses,
    Clock {
        ahead: f64,
    },
    // space, and what will fail later
    DiskAlmostFull(String),
    Store {
        has_alarm: bool,
        filling: Filling,
    },
    AbandonedData {
        own: String,
        other: String,
    },
    Disabled,
    SecondManifest {
        own: String,
        copy: String,
    },
    VolatileData,
    NoVolume,
    RestartedByApt,
    SmallQuota {
        own: u64,
        usual: u64,
    },
    AdvertisesItself(String),
    OnlyInside,
    NoCompaction,
    NoLogin,
    BackupTrouble {
        why: String,
    },
    NoBackup,
    LacksFixes(quorate_planner::Release),
    /// With the table's own sentence.
    OldTable(String),
    KubeadmCertificates(Fault),
}

/// What is wrong with a certificate.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Flaw {
    Unreadable,
    NotYetValid(i64),
    OtherKey(String),
    NoKey(String),
    NotSigned,
    NotForClients,
    NotForGateway,
    LacksName(String),
}

/// Why a member is stopped that could start.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Stop {
    NoKubelet,
    ManifestMoved(String),
    NoData,
    ByItself,
    Unknown,
}

/// How a host has come to have no member.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Removal {
    AddedAgain,
    WithData,
    WithoutData,
}

/// What has suspended a member.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Freezer {
    Unit,
    Container,
    Cgroup,
    Signal,
}

/// What connections suffer from.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Trouble {
    Cut,
    PacketLoss,
    Slow { ms: f64, heartbeat: u64 },
    ClientPort,
    ClientPorts,
}

/// What fills a store.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Filling {
    /// Nothing any more.
    Freed,
    MostlyFreePages,
    ManyFreePages,
    Values,
    History,
    Unknown,
}

impl Cause {
    /// Whether it says that something does not work, and not why.
    pub(crate) fn is_symptom(&self) -> bool {
        match self {
            Self::Client(fault) => fault.lacks_cause(),
            other => matches!(
                other,
                Self::NotServing { .. }
                    | Self::Hangs
                    | Self::FirstStart
                    | Self::Planned(Reason::Disconnected(_) | Reason::Cut(_))
            ),
        }
    }

    /// The cause without whether it stops the member now or at its next start.
    pub(crate) fn root(&self) -> &Self {
        match self {
            Self::NoStart(cause) | Self::NextStartFails(cause) => cause,
            _ => self,
        }
    }

    /// Whether the member's data is elsewhere than where it looks.
    pub(crate) fn hides_data(&self) -> bool {
        matches!(self.root(), Self::Unmounted(_) | Self::OtherDirectory { .. })
    }

    /// Whether its cure adds or removes a member.
    pub(crate) fn changes_members(&self) -> bool {
        use Cause::{
            DataDamaged, DataDeleted, DataDiffers, DataLost, HostDown, LogLost, OtherCluster, Removed,
        };
        matches!(
            self,
            DataLost
                | LogLost
                | DataDamaged
                | OtherCluster
                | Removed(_)
                | DataDiffers { .. }
                | DataDeleted
                | HostDown
        )
    }

    /// Its name for scripts, which does not change between releases.
    #[expect(clippy::too_many_lines, reason = "a table with the name of each cause")]
    pub(crate) fn code(&self) -> &'static str {
        match self {
            Self::Planned(reason) => code_of(reason),
            Self::Risk(risk) => risk.code(),
            Self::Client(Fault::OldPatroni(_)) => "old-patroni",
            Self::LacksFixes(_) => "old-etcd",
            Self::OldTable(_) => "old-quorate",
            Self::Client(Fault::TimerStopped(_) | Fault::TimerFailed(_))
            | Self::BackupTrouble { .. }
            | Self::NoBackup => "no-backup",
            Self::Client(
                Fault::Unread(_) | Fault::Unlisted(_) | Fault::Silent(_) | Fault::NotUnderstood { .. },
            ) => "client-not-checked",
            Self::Client(Fault::Drained { .. }) => "drained",
            Self::Client(Fault::TwoPrimaries { .. }) => "two-primaries",
            Self::Client(Fault::TwoHolders { .. }) => "two-holders",
            Self::Client(_) | Self::ClientSays { .. } | Self::ClientsApart { .. } => "client",
            Self::NoStart(cause) | Self::NextStartFails(cause) => cause.code(),
            Self::Unmounted(_) => "unmounted",
            Self::Masked { .. } => "masked",
            Self::NotExecutable(_) | Self::NoProgram(_) => "program",
            Self::CannotJoin { .. } | Self::OtherRelease { .. } => "release",
            Self::Unreadable(_) | Self::RefusedSettings { is_in_file: true, .. } => "configuration",
            Self::RefusedSettings { .. } | Self::FlagsAndVariables { .. } => "flag",
            Self::Timing { .. } => "timing",
            Self::StartTimeout { .. } => "start-timeout",
            Self::OtherDirectory { .. } => "other-directory",
            Self::NoUser { .. }
            | Self::Immutable(_)
            | Self::Denied { .. }
            | Self::Hazard(Hazard::Denied(_)) => "permissions",
            Self::ReadOnly(_) => "read-only",
            Self::MissingFile(_) => "missing-file",
            Self::ForeignAddress { .. } => "address",
            Self::PortTaken(..) => "port",
            Self::NotListening(_) | Self::OnlyInside => "not-listening",
            Self::PeerScheme { .. } => "peer-scheme",
            Self::OutOfMemory { .. } | Self::MemoryLimit(_) => "memory",
            Self::Hazard(Hazard::ForcesNewCluster(_)) => "force-new-cluster",
            Self::Hazard(Hazard::Quota { .. }) | Self::SmallQuota { .. } => "quota",
            Self::DiskFull(_) => "disk-full",
            Self::Certificate(..) => "certificate",
            Self::Expired(_)
            | Self::ClientExpired(_)
            | Self::SeveralCertificates { have_expired: true }
            | Self::Hazard(Hazard::Expired(_)) => "expired",
            Self::OtherCa(_) => "other-ca",
            Self::Expiring { .. } | Self::SeveralCertificates { .. } => "expiring",
            Self::UnreadCa(_) => "unread-ca",
            Self::Unfinished => "not-examined",
            Self::RequestFails { .. } => "request-fails",
            Self::FilesDiffer { .. } => "files-differ",
            Self::EndpointDiffers { .. } => "endpoint-differs",
            Self::FirstStart => "first-start",
            Self::Killed => "killed",
            Self::DataUnusable => "data-unusable",
            Self::Exits { .. } => "exits",
            Self::Stopped(_) => "stopped",
            Self::DataLost | Self::LogLost => "data-lost",
            Self::DataDiffers { .. } => "data-differs",
            Self::DataDamaged => "data-damaged",
            Self::DataDeleted => "data-deleted",
            Self::OtherCluster => "other-cluster",
            Self::Removed(_) => "removed",
            Self::SeparateStores => "separate-stores",
            Self::Learner => "learner",
            Self::NotServing { .. } | Self::Hangs => "not-serving",
            Self::HostDown | Self::LeftOut => "host-down",
            Self::NoSsh => "no-ssh",
            Self::NoClientCertificate => "no-client-certificate",
            Self::Paused => "paused",
            Self::Frozen(_) => "frozen",
            Self::OpenFiles => "open-files",
            Self::LacksMemory { .. } => "swap",
            Self::CpuLimit { .. } => "cpu-limit",
            Self::CpuSteal => "cpu-steal",
            Self::BusyCpu(_) => "busy-cpu",
            Self::IoLimit => "io-limit",
            Self::BusyDisk(_) => "busy-disk",
            Self::DiskHangs => "disk-hangs",
            Self::SlowDisk | Self::SlowishDisk => "slow-disk",
            Self::Overloaded { .. } => "overloaded",
            Self::Elections { .. } => "elections",
            Self::Unresolved { .. } => "name",
            Self::Network(trouble) | Self::PacketRule(trouble) | Self::Firewall { trouble, .. } => {
                match trouble {
                    Trouble::Cut => "cut",
                    Trouble::PacketLoss => "packet-loss",
                    Trouble::Slow { .. } => "slow-network",
                    Trouble::ClientPort => "client-port",
                    Trouble::ClientPorts => "client-ports",
                }
            }
            Self::LargePackets => "mtu",
            Self::NewAddresses => "new-addresses",
            Self::Clock { .. } => "clock",
            Self::DiskAlmostFull(_) => "disk-almost-full",
            Self::Store { filling, .. } => match filling {
                Filling::Freed => "stale-alarm",
                Filling::MostlyFreePages | Filling::ManyFreePages => "free-pages",
                Filling::Values => "current-values",
                Filling::History => "history",
                Filling::Unknown => "quota-reached",
            },
            Self::AbandonedData { .. } => "abandoned-data",
            Self::Disabled => "disabled",
            Self::SecondManifest { .. } => "second-manifest",
            Self::VolatileData | Self::NoVolume => "volatile-data",
            Self::RestartedByApt => "needrestart",
            Self::AdvertisesItself(_) => "advertised-url",
            Self::NoCompaction => "no-compaction",
            Self::NoLogin => "no-login",
            Self::KubeadmCertificates(_) => "kubeadm-certificates",
            Self::NotReached(_) => "not-reached",
        }
    }
}

#[deny(clippy::wildcard_enum_match_arm)]
fn code_of(reason: &Reason) -> &'static str {
    match reason {
        Reason::Doubt(
            Doubt::ReadInPart(_) | Doubt::MayLackHosts | Doubt::MayBeDisabled(_) | Doubt::OtherName { .. },
        ) => "inventory",
        Reason::Doubt(Doubt::OtherHosts { .. }) => "other-hosts",
        Reason::Doubt(Doubt::OtherData(_)) => "other-data",
        Reason::Doubt(Doubt::RestoreCutOff { .. }) => "restore-cut-off",
        Reason::Doubt(Doubt::OtherRun(_)) => "locked",
        Reason::MajorityLost { .. } | Reason::NothingLeft(_) | Reason::NeverStarted(_) => "majority-lost",
        Reason::TwoClusters(_) | Reason::Pods(quorate_planner::PodTrouble::Apart(_)) => "two-clusters",
        Reason::NoAnswer(_) => "host-down",
        Reason::Drained(..) => "drained",
        Reason::FoundsAlone(_) => "founds-alone",
        Reason::Unexamined(_) => "no-ssh",
        Reason::Pods(quorate_planner::PodTrouble::Held(_) | quorate_planner::PodTrouble::FellBack(_)) => {
            "pod-held"
        }
        Reason::Pods(quorate_planner::PodTrouble::Damaged(_)) => "data-damaged",
        Reason::Pods(quorate_planner::PodTrouble::NotReady { .. }) => "pod-not-ready",
        Reason::Pods(_) => "statefulset",
        Reason::Cut(_) => "cut",
        Reason::LinksUnknown(_) => "not-examined",
        Reason::ListensLocally(_) => "not-listening",
        Reason::NoSpace { .. } | Reason::Due(Due::NearQuota { .. }) => "quota-reached",
        Reason::Due(Due::LittleRoom { .. }) => "disk-almost-full",
        Reason::Due(Due::FreePages(_)) => "free-pages",
        Reason::Due(Due::Outdated(_)) => "outdated",
        Reason::Due(Due::Disabled(_)) => "disabled",
        Reason::Due(Due::Odd { what: quorate_planner::facts::Oddity::Crashed(_), .. }) => "crashed",
        Reason::Due(Due::Odd { what: quorate_planner::facts::Oddity::MountedByHand(_), .. }) => {
            "mounted-by-hand"
        }
        Reason::Due(Due::Ignored { .. }) => "ignored-setting",
        Reason::Due(Due::OpenDowngrade(_)) => "open-downgrade",
        Reason::Due(Due::CaExpiring { seconds: ..=0, .. }) => "expired",
        Reason::Due(Due::CaExpiring { .. } | Due::Expiring { .. }) => "expiring",
        Reason::Due(Due::MixedReleases(_)) => "releases",
        Reason::SameMachine { .. }
        | Reason::ListsDiffer(_)
        | Reason::TooFewVisible
        | Reason::NameTaken { .. }
        | Reason::NotCreated
        | Reason::OnlyStopped(_)
        | Reason::Disconnected(_)
        | Reason::SnapshotsUnknown(_)
        | Reason::Certificates(_)
        | Reason::CertificatesExpired(_)
        | Reason::Unreachable(_)
        | Reason::Stopped { .. }
        | Reason::Frozen(_)
        | Reason::NotServing { .. }
        | Reason::DataLost(_)
        | Reason::Damaged { .. }
        | Reason::LogMissing(_)
        | Reason::ForeignData { .. }
        | Reason::Clone { .. }
        | Reason::DataElsewhere { .. }
        | Reason::Unmounted { .. }
        | Reason::Hazard { .. }
        | Reason::NoKubelet(_)
        | Reason::NoUnit(_)
        | Reason::SignsItself(_)
        | Reason::NotMember(_)
        | Reason::NotInInventory(_)
        | Reason::Moved(_)
        | Reason::PeersWithoutTls(_)
        | Reason::OtherScheme { .. }
        | Reason::OtherUrls(_)
        | Reason::OldAddresses(_)
        | Reason::TooSmallToMove(_)
        | Reason::Joining(_)
        | Reason::JoinsFull(_)
        | Reason::NoLogin
        | Reason::Corrupt(_)
        | Reason::OutsideRun(_)
        | Reason::Intact { .. }
        | Reason::KeepsFiles(_)
        | Reason::NotItsUrl(_)
        | Reason::QuotaTooSmall { .. }
        | Reason::NoRoom { .. }
        | Reason::Pending { .. }
        | Reason::Broken(_)
        | Reason::LastVoter
        | Reason::Indispensable(_)
        | Reason::WouldLoseQuorum { .. }
        | Reason::Shrinks { .. }
        | Reason::Outage { .. }
        | Reason::TooManyRemovals { .. }
        | Reason::NotFenced(_)
        | Reason::MayHaveMoved(_)
        | Reason::NotAllHealthy(_)
        | Reason::NoProgress(_)
        | Reason::Restore(_)
        | Reason::Upgrade(_)
        | Reason::Due(Due::Odd { .. })
        | Reason::Migrate(_) => "membership",
    }
}
