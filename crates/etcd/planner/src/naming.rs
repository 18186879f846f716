//! The name and the URLs of a host's member, from the variables of the inventory: for the roles and for the guard.

/// The variables that may have a member's address, in their order.
const ADDRESSES: [&str; 3] = ["etcd_address", "ansible_host", "ansible_ssh_host"];

/// A member as the inventory describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Naming {
    /// The host in its URL for clients.
    pub address: String,
    /// The host in its URL for other members.
    pub peer_address: String,
    /// Its port for clients.
    pub port: u16,
    /// Its port for other members.
    pub peer_port: u16,
    /// Whether clients use TLS.
    pub has_tls: bool,
    /// Whether other members do.
    pub has_peer_tls: bool,
    /// `etcd_seq`.
    pub seq: Option<String>,
}

impl Naming {
    /// All variables that [`Naming::of`] reads.
    pub const VARIABLES: [&str; 9] = [
        ADDRESSES[0],
        ADDRESSES[1],
        ADDRESSES[2],
        "etcd_peer_address",
        "etcd_port",
        "etcd_peer_port",
        "etcd_seq",
        "etcd_tls",
        "etcd_peer_tls",
    ];

    /// `variable` returns the text of one of the host's variables, and `flag` its truth.
    pub fn of(
        host: &str,
        variable: impl Fn(&str) -> Option<String>,
        flag: impl Fn(&str) -> Option<bool>,
    ) -> Self {
        let text = |name: &str| variable(name).filter(|text| !text.is_empty());
        let port = |name: &str| text(name)?.trim().parse().ok().filter(|port| *port > 0);
        let address = ADDRESSES.into_iter().find_map(text).unwrap_or_else(|| host.to_owned());
        let has_tls = flag("etcd_tls").unwrap_or(true);
        Self {
            has_tls,
            has_peer_tls: flag("etcd_peer_tls").unwrap_or(has_tls),
            peer_address: text("etcd_peer_address").unwrap_or_else(|| address.clone()),
            address,
            port: port("etcd_port").unwrap_or(2379),
            peer_port: port("etcd_peer_port").unwrap_or(2380),
            seq: text("etcd_seq"),
        }
    }

    /// The name of the member.
    pub fn name(&self, cluster: &str) -> Option<String> {
        self.seq.as_ref().map(|seq| format!("{cluster}-{seq}"))
    }

    /// Hosts are sorted by this number.
    pub fn rank(seq: Option<&str>) -> i64 {
        seq.and_then(|seq| seq.parse().ok()).unwrap_or(i64::MAX)
    }
}
