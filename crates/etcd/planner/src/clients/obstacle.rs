//! Why a Patroni cannot use etcd, by the errors in its log and by its settings. Only causes are listed that a restart would not end.

use super::{Api, Clients, KNOWN, Patroni, PatroniFault};

/// A cause, with what the user does about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
#[expect(missing_docs, reason = "the message documents each variant")]
pub enum Obstacle {
    #[error("etcd's JSON gateway is off, which is the default with a configuration file")]
    NoGateway,
    #[error(
        "its user cannot read a file that `cacert`, `cert` or `key` in its configuration names: check their paths, owners and modes"
    )]
    Unreadable,
    #[error(
        "it does not accept the members' certificates: check `cacert` in its configuration, and that they have the names in its endpoints"
    )]
    Distrusts,
    #[error(
        "the members reject its certificate: give it one of their CA. In a project with the CA's key, `quorate client NAME` writes one"
    )]
    Rejected,
    #[error(
        "the members demand a certificate, and it sends none: set `cert` and `key` in its section for etcd"
    )]
    NoCertificate,
    #[error(
        "its certificate has a common name, which etcd's JSON gateway rejects while authentication is on: give it one of the \
         same CA without that name, and set `username` and `password` of an etcd user with its rights in the section `etcd3` \
         of its configuration"
    )]
    CommonName,
    #[error("it uses the v2 API, which these members do not serve")]
    NoV2,
    #[error(
        "etcd demands a login, and it has none: set `username` and `password` in the section `etcd3` of its \
         configuration, and restart it"
    )]
    NoLogin,
    #[error(
        "it has a login, but authentication is off, and it does not recognise that answer of etcd 3.6 and later: delete `username` \
         and `password` in the section `etcd3` of its configuration, or upgrade Patroni to 4.1.1, and restart it"
    )]
    NeedlessLogin,
    #[error(
        "it asks for the member list before it logs in, which this version of etcd refuses: upgrade Patroni to {}",
        PatroniFault::LosesLogin.fix().first_releases()
    )]
    ListsBeforeLogin,
}

/// The errors of TLS have these words both with Python's own library and with pyOpenSSL, which lacks the codes in upper case.
const SIGNS: [(&str, Obstacle); 9] = [
    ("password not set", Obstacle::NoLogin),
    ("404 page not found", Obstacle::NoGateway),
    ("PermissionError", Obstacle::Unreadable),
    ("FileNotFoundError", Obstacle::Unreadable),
    ("certificate verify failed", Obstacle::Distrusts),
    ("alert bad certificate", Obstacle::Rejected),
    ("alert unknown ca", Obstacle::Rejected),
    ("alert certificate ", Obstacle::Rejected),
    ("CommonName of client", Obstacle::CommonName),
];

impl Obstacle {
    /// The one of a Patroni that does not work.
    pub(super) fn of(clients: &Clients, patroni: &Patroni) -> Option<Self> {
        let lacks_login = clients.auth.as_ref().is_some_and(|auth| auth.enabled) && patroni.user.is_none();
        let has_needless_login = clients.auth.as_ref().is_some_and(|auth| !auth.enabled)
            && patroni.user.is_some()
            && clients.releases.iter().any(|it| it.has(&KNOWN.etcd.new_errors))
            && clients.release(patroni) < [4, 1, 1].as_slice();

        match (patroni.api, patroni.obstacle) {
            // the settings on a host that does not answer are unknown
            _ if !patroni.runs() => None,
            (Api::V2, Some(Self::NoGateway)) => Some(Self::NoV2),
            (_, Some(Self::Rejected)) if patroni.credentials.certificate.is_none() => {
                Some(Self::NoCertificate)
            }
            (Api::V3, None) if lacks_login && !patroni.managed => Some(Self::NoLogin),
            (Api::V3, None) if has_needless_login && patroni.waits.is_some() => Some(Self::NeedlessLogin),
            (Api::V3, None) if clients.locks_out(patroni) => Some(Self::ListsBeforeLogin),
            (_, logged) => logged,
        }
    }

    /// The one that a line of the log shows.
    pub fn in_log(line: &str) -> Option<Self> {
        SIGNS.into_iter().find(|(sign, _)| line.contains(sign)).map(|(_, obstacle)| obstacle)
    }
}
