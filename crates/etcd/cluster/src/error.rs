//! Errors of requests to members, classified by what the caller can do next.
//!
//! In: gRPC statuses and broken connections. Out: [`EtcdError`].
//!
//! Answers are recognised by their **message**, because the same refusal has different codes in different calls and
//! releases. If a request may or may not have been carried out, the error is [`EtcdError::Unknown`], and the caller has
//! to read the state of the cluster again.

use std::error::Error as StdError;
use std::time::Duration;

use crate::endpoint::Address;

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EtcdError {
    /// The member refused the request.
    #[error("etcd answered: {answer}")]
    Says {
        /// The refusal.
        answer: Answer,
    },
    /// The request may or may not have been carried out.
    #[error("the outcome of `{call}` is unknown: {why}")]
    Unknown {
        /// The gRPC call.
        call: &'static str,
        /// The reason, such as a timeout.
        why: String,
    },
    /// The connection broke during the request, so it may or may not have been carried out.
    #[error("{address}: the connection broke during `{call}`: {why}")]
    Broken {
        /// The member's address.
        address: Address,
        /// The gRPC call.
        call: &'static str,
        /// The error of the transport.
        why: String,
    },
    /// The host answered that nothing listens on the port.
    #[error("{address}: connection refused")]
    Refused {
        /// The member's address.
        address: Address,
    },
    /// The host could not be reached, but may be running.
    #[error("{address}: {why}")]
    Unreachable {
        /// The member's address.
        address: Address,
        /// The error of the network.
        why: String,
    },
    /// The connection was accepted, but no answer came: the process is frozen, or waits to join a cluster.
    #[error("{address}: accepts connections, but did not answer within {after:?}")]
    Silent {
        /// The member's address.
        address: Address,
        /// How long the client waited.
        after: Duration,
    },
    /// The TLS handshake failed.
    #[error("{address}: TLS: {why}")]
    Tls {
        /// The member's address.
        address: Address,
        /// The reason, from rustls or the server.
        why: String,
    },
    /// The answer does not fit the call.
    #[error("{address}: unexpected answer: {why}")]
    Protocol {
        /// The member's address.
        address: Address,
        /// What is wrong with the answer.
        why: String,
    },
    /// An error on the controller, for example while it writes a snapshot.
    #[error("{0}")]
    Local(String),
}

macro_rules! answers {
    ($($(#[$doc:meta])* $name:ident = $text:literal,)*) => {
        /// A refusal by a member. `Display` prints etcd's text.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum Answer {
            $($(#[$doc])* $name,)*
            /// A text that is not in the table.
            Other {
                /// The name of the gRPC code.
                code: String,
                /// etcd's text.
                message: String,
            },
        }

        impl Answer {
            /// All known texts. A text comes before any text that it contains.
            const TABLE: &'static [(&'static str, Answer)] = &[$(($text, Answer::$name),)*];

            fn text(&self) -> &str {
                match self {
                    $(Self::$name => $text,)*
                    Self::Other { message, .. } => message,
                }
            }
        }
    };
}

answers! {
    /// Promote: the learner has not started or has not caught up.
    LearnerNotInSync = "can only promote a learner member which is in sync with leader",
    /// Promote: the member is already a voter, so nothing has to be done.
    NotALearner = "can only promote a learner member",
    /// The ID is not in the member list. If *add* returns this, the member was added and removed within this second:
    /// wait one second.
    MemberNotFound = "member not found",
    /// The cluster has as many learners as it allows, one by default.
    TooManyLearners = "too many learner members in cluster",
    /// A member with the same peer URL was added within this second, so it exists already.
    MemberExists = "member ID already exist",
    /// Another member has this peer URL, or an earlier attempt to add this one has succeeded.
    PeerUrlExists = "Peer URLs already exists",
    /// etcd does not accept this URL.
    BadMemberUrls = "given member URLs are invalid",
    /// A voter is down, or connected for less than 5 s.
    UnhealthyCluster = "unhealthy cluster",
    /// Too few started members to change the membership.
    NotEnoughStarted = "re-configuration failed due to not enough started members",
    /// The call does not work on a learner.
    NotSupportedForLearner = "rpc not supported for learner",
    /// MoveLeader must be sent to the leader.
    NotLeader = "not leader",
    /// MoveLeader: the given member is a learner or does not exist.
    BadLeaderTransferee = "bad leader transferee",
    /// There is no leader now.
    NoLeader = "no leader",
    /// The alarm NOSPACE is raised.
    NoSpace = "database space exceeded",
    /// The alarm CORRUPT is raised.
    Corrupt = "corrupt cluster",
    /// The revision was compacted away.
    Compacted = "required revision has been compacted",
    /// The revision does not exist yet.
    FutureRevision = "required revision is a future revision",
    /// The lease has expired, was revoked, or never existed.
    LeaseNotFound = "requested lease not found",
    /// A lease with this ID exists.
    LeaseExists = "lease already exists",
    /// The member is overloaded.
    TooManyRequests = "too many requests",
    /// The request exceeds the size limit.
    TooLarge = "request is too large",
    /// AuthEnable before the user `root` exists.
    RootUserMissing = "root user does not exist",
    /// AuthEnable before `root` has the role `root`.
    RootRoleMissing = "root user does not have root role",
    /// Authentication is on, but the request has no user.
    UserNameEmpty = "user name is empty",
    /// The user, or the certificate's CN, does not exist.
    UserNotFound = "user name not found",
    /// The user exists.
    UserExists = "user name already exists",
    /// The role exists.
    RoleExists = "role name already exists",
    /// The role does not exist.
    RoleNotFound = "role name not found",
    /// The user does not have the role.
    RoleNotGranted = "role is not granted to the user",
    /// The role does not have the permission.
    PermissionNotGranted = "permission is not granted to the role",
    /// The user has no permission for this request.
    PermissionDenied = "permission denied",
    /// Wrong user or password.
    AuthFailed = "authentication failed, invalid user ID or password",
    /// The token is unknown or expired.
    InvalidToken = "invalid auth token",
    /// The authentication settings changed during the request.
    OldAuthRevision = "revision of auth store is old",
    /// Authentication is off.
    AuthNotEnabled = "authentication is not enabled",
}

impl std::fmt::Display for Answer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Other { code, message } => write!(f, "{message} ({code})"),
            known => f.write_str(known.text()),
        }
    }
}

/// After an error with one of these texts, the request may or may not have been carried out.
const OUTCOME_OPEN: &[&str] = &[
    "request timed out",
    "context deadline exceeded",
    "leader changed",
    "server stopped",
    "Timeout expired",
];

impl EtcdError {
    /// Whether the request may have been carried out despite the error.
    pub fn outcome_unknown(&self) -> bool {
        matches!(self, Self::Unknown { .. } | Self::Silent { .. } | Self::Broken { .. })
    }

    /// The member's refusal, if it answered.
    pub fn answer(&self) -> Option<&Answer> {
        match self {
            Self::Says { answer } => Some(answer),
            _ => None,
        }
    }

    /// Whether the member answered with this refusal.
    pub fn is_answer(&self, answer: &Answer) -> bool {
        self.answer() == Some(answer)
    }

    /// Whether the member refused the request because authentication is on and the user is missing, wrong or not
    /// permitted.
    pub fn denies_access(&self) -> bool {
        let denials = [
            Answer::UserNameEmpty,
            Answer::UserNotFound,
            Answer::PermissionDenied,
            Answer::InvalidToken,
            Answer::AuthFailed,
        ];
        self.answer().is_some_and(|answer| denials.contains(answer))
    }

    /// Classifies an error of the client library. `call` is the request's name in messages.
    pub(crate) fn from_client(call: &'static str, address: &Address, error: &etcd_client::Error) -> Self {
        match error {
            etcd_client::Error::GRpcStatus(status) => Self::from_status(call, address, status),
            etcd_client::Error::TransportError(error) => Self::from_chain(call, address, error),
            other => Self::Protocol { address: address.clone(), why: other.to_string() },
        }
    }

    /// Classifies a gRPC status from the server or from the transport.
    pub(crate) fn from_status(call: &'static str, address: &Address, status: &tonic::Status) -> Self {
        if let Some(source) = status.source() {
            return Self::from_chain(call, address, source);
        }
        let message = crate::observation::one_line(status.message());
        if OUTCOME_OPEN.iter().any(|text| message.contains(text)) {
            return Self::Unknown { call, why: message };
        }
        let known = Answer::TABLE.iter().find(|(text, _)| message.contains(text));
        let answer = match known {
            Some((_, answer)) => answer.clone(),
            // Before 3.6, a snapshot is refused with the internal error.
            None if message.contains("user not found") => Answer::UserNotFound,
            None => Answer::Other { code: format!("{:?}", status.code()), message },
        };
        Self::Says { answer }
    }

    /// Classifies a transport error. If the connection was never established, the chain contains the error of
    /// [`open`](crate::dial::open). Otherwise the connection broke during a request.
    fn from_chain(call: &'static str, address: &Address, error: &(dyn StdError + 'static)) -> Self {
        let mut next = Some(error);
        let mut words = error.to_string();
        while let Some(error) = next {
            if let Some(ours) = error.downcast_ref::<Self>() {
                return ours.clone();
            }
            words = error.to_string();
            let tls = error
                .downcast_ref::<std::io::Error>()
                .and_then(std::io::Error::get_ref)
                .and_then(|inner| inner.downcast_ref::<rustls::Error>());
            if let Some(tls) = tls {
                // With TLS 1.3, a member rejects the client certificate only after the client has completed its
                // handshake.
                return Self::Tls { address: address.clone(), why: tls.to_string() };
            }
            next = error.source();
        }
        // HTTP/2 keeps only the text of the error that closed the connection.
        if words.contains("received fatal alert") {
            return Self::Tls { address: address.clone(), why: words };
        }
        Self::Broken { address: address.clone(), call, why: words }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recordings::Recording;
    use tonic::{Code, Status};

    fn at() -> Address {
        Address { host: "h".into(), port: 2379 }
    }

    fn sorted(code: Code, message: &str) -> EtcdError {
        EtcdError::from_status("MemberAdd", &at(), &Status::new(code, message))
    }

    /// The error that a member's gateway has passed on.
    fn recorded(etcd: &Recording, situation: &str) -> EtcdError {
        let body: serde_json::Value = serde_json::from_str(&etcd.text(situation)).unwrap();
        let error = if body["error"].is_object() { &body["error"] } else { &body };
        let code = error["code"].as_i64().or(error["grpc_code"].as_i64()).unwrap();
        sorted(Code::from(code as i32), error["message"].as_str().unwrap())
    }

    #[test]
    fn recorded_answers_are_classified() {
        for etcd in Recording::all("etcd") {
            for (_, answer) in Answer::TABLE {
                assert_eq!(
                    recorded(&etcd, &format!("answer: {answer:?}")).answer(),
                    Some(answer),
                    "{}",
                    etcd.name
                );
            }
            for cause in ["timeout", "deadline", "leader changed", "server stopped"] {
                let error = recorded(&etcd, &format!("answer: {cause}"));
                assert!(error.outcome_unknown(), "{}: {cause}", etcd.name);
            }
            for situation in
                ["snapshot without a login", "snapshot without the role root", "snapshot of an unknown user"]
            {
                assert!(recorded(&etcd, situation).denies_access(), "{}: {situation}", etcd.name);
            }
        }
    }

    #[test]
    fn a_timeout_is_unknown_never_failure() {
        for (code, message) in [
            (Code::Unavailable, "etcdserver: request timed out, possibly due to previous leader failure"),
            (Code::Unknown, "context deadline exceeded"),
            (Code::Cancelled, "Timeout expired"),
            (Code::Unavailable, "etcdserver: server stopped"),
        ] {
            assert!(sorted(code, message).outcome_unknown(), "{message}");
        }
    }

    #[test]
    fn unknown_errors_keep_their_text() {
        let error = sorted(Code::Internal, "something new");
        assert_eq!(error.to_string(), "etcd answered: something new (Internal)");
        assert!(!error.outcome_unknown());
    }

    #[test]
    fn no_text_hides_a_longer_one_behind_it() {
        for (index, (text, _)) in Answer::TABLE.iter().enumerate() {
            for (later, _) in &Answer::TABLE[index + 1..] {
                assert!(!later.contains(text), "`{text}` would hide `{later}`");
            }
        }
    }
}
