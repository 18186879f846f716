//! The API servers of Kubernetes as clients: what is wrong with one, and which endpoints it gets when members change.

use super::Fault;
use super::endpoints::{is_loopback, pair};

/// The API server on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiServer {
    /// Its host in the inventory.
    pub host: String,
    /// The members in its manifest or container, as `host:port`.
    pub endpoints: Vec<String>,
    /// Whether it serves.
    pub state: ApiState,
    /// The certificate of kubeadm's control plane that expires first.
    pub expiry: Option<Expiry>,
}

/// The end of a certificate of the control plane.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Expiry {
    /// Its file.
    pub file: String,
    /// Whole days until then; negative if it has expired.
    pub days: i64,
}

impl Expiry {
    /// Both times are in seconds since 1970.
    pub fn new(file: String, end: i64, now: i64) -> Self {
        Self { file, days: end.saturating_sub(now).div_euclid(86_400) }
    }

    /// Whether it is that of a CA, which kubeadm does not renew.
    pub fn is_of_ca(&self) -> bool {
        self.file.ends_with("ca.crt")
    }

    pub(super) fn remedy(&self) -> &'static str {
        if self.is_of_ca() {
            "kubeadm does not renew a CA: follow \"Manual Rotation of CA Certificates\" in the manual of Kubernetes"
        } else {
            "Kubernetes needs `kubeadm certs renew all` and a restart of its control plane there; afterwards, replace your \
             copies of admin.conf"
        }
    }

    /// The fault of its host, within the last 30 days and afterwards.
    pub fn fault(&self, host: &str) -> Option<Fault> {
        (self.days < 30)
            .then(|| Fault::ControlPlaneCertificate { host: host.to_owned(), expiry: self.clone() })
    }
}

impl std::fmt::Display for Expiry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.days {
            ..0 => write!(f, "{} has expired", self.file),
            0 | 1 => write!(f, "{} expires within two days", self.file),
            days => write!(f, "{} expires in {days} days", self.file),
        }
    }
}

/// Whether an API server serves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApiState {
    /// A process with its present endpoints runs, and is ready.
    Ready,
    /// It is meant to run, but is not ready for this reason.
    NotReady(String),
    /// An operation has stopped it, and has not started it again.
    LeftStopped,
    /// Somebody else has stopped it.
    Stopped,
}

impl ApiServer {
    pub(super) fn fault(&self) -> Option<Fault> {
        let host = self.host.clone();
        match &self.state {
            ApiState::Stopped => None,
            ApiState::Ready => self.expiry.as_ref()?.fault(&host),
            ApiState::NotReady(_) if self.expiry.as_ref().is_some_and(|it| it.days < 0) => {
                self.expiry.as_ref()?.fault(&host)
            }
            ApiState::NotReady(why) => Some(Fault::ApiServer { host, why: why.clone() }),
            ApiState::LeftStopped => Some(Fault::ApiServerLeftStopped(host)),
        }
    }
}

/// The member on the host of an API server.
#[derive(Debug, Clone, Copy)]
pub struct Neighbour<'a> {
    /// Its `host:port`.
    pub endpoint: &'a str,
    /// It is a voter, and stays one.
    pub serves: bool,
}

/// What happens to the endpoints of an API server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// It uses only the member on its own host, which stays; or it belongs to another cluster.
    None,
    /// The member on its host is away: it gets the voters until then, and its own endpoint is recorded.
    Borrow {
        /// The URLs that it gets.
        urls: Vec<String>,
        /// The URL to record.
        own: String,
    },
    /// The member on its host is back: it gets this recorded URL again.
    Return(String),
    /// It uses all voters, with these URLs. kubeadm's configuration has the same list.
    Share(Vec<String>),
}

/// Decides on the endpoints of an API server. It has the URLs `present`, of which one is the cluster's if it `is_ours`;
/// `recorded` is that of an earlier [`Change::Borrow`].
pub fn change(
    present: &[String],
    is_ours: bool,
    recorded: Option<&str>,
    neighbour: Option<Neighbour<'_>>,
    voters: &[String],
) -> Change {
    let only = if let [only] = present { Some(only.as_str()) } else { None };
    let local = recorded.or(only).zip(neighbour);
    let local = local.filter(|(url, it)| is_loopback(&pair(url)) || pair(url) == pair(it.endpoint));
    // another order is no reason for a restart
    let is_same = present.len() == voters.len() && voters.iter().all(|url| present.contains(url));
    let urls = if is_same { present } else { voters }.to_vec();
    match local {
        Some((own, neighbour)) if !neighbour.serves => Change::Borrow { urls, own: own.to_owned() },
        Some((own, _)) if recorded.is_some() => Change::Return(own.to_owned()),
        None if is_ours => Change::Share(urls),
        _ => Change::None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOCAL: &str = "https://127.0.0.1:2379";

    fn urls(hosts: &str) -> Vec<String> {
        hosts.split(' ').map(|host| format!("https://{host}:2379")).collect()
    }

    #[test]
    fn server_of_kubeadm_has_other_members_only_while_its_own_is_away() {
        let beside = |serves| Some(Neighbour { endpoint: "c:2379", serves });
        let borrow = |own: &str| Change::Borrow { urls: urls("a b"), own: own.to_owned() };
        let (own, all, others) = (urls("127.0.0.1"), urls("a b c"), urls("a b"));
        assert_eq!(change(&own, false, None, beside(true), &all), Change::None);
        assert_eq!(change(&own, false, None, beside(false), &others), borrow(LOCAL));
        assert_eq!(change(&urls("c"), true, None, beside(false), &others), borrow("https://c:2379"));
        assert_eq!(change(&others, true, Some(LOCAL), beside(false), &others), borrow(LOCAL));
        assert_eq!(change(&others, true, Some(LOCAL), beside(true), &all), Change::Return(LOCAL.into()));
        assert_eq!(change(&others, true, Some(LOCAL), None, &others), Change::Share(others.clone()));
    }

    #[test]
    fn other_servers_get_all_voters_and_keep_their_order() {
        let voters = urls("a b");
        assert_eq!(change(&urls("b a"), true, None, None, &voters), Change::Share(urls("b a")));
        assert_eq!(change(&urls("c b a"), true, None, None, &voters), Change::Share(urls("a b")));
        assert_eq!(change(&urls("x"), false, None, None, &voters), Change::None);
        assert_eq!(change(&urls("127.0.0.1"), false, None, None, &voters), Change::None);
    }

    #[test]
    fn ready_server_with_an_expired_certificate_is_broken() {
        use crate::clients::Severity;
        let severity = |end| {
            let expiry = Some(Expiry::new("admin.conf".into(), end, 0));
            ApiServer { host: "k".into(), endpoints: Vec::new(), state: ApiState::Ready, expiry }
                .fault()
                .map(|it| it.severity())
        };
        assert_eq!(
            [-1, 1, 30 * 86_400].map(severity),
            [Some(Severity::Broken), Some(Severity::Attention), None]
        );
    }
}
