//! The risks that a user can accept, and the way in which a message offers one.
//!
//! At a shell, that is `--allow NAME`. Jobs and Ansible's commands get the variable for which it stands.

use std::fmt;

/// Something that Quorate refuses to do unless the user accepts it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Risk {
    /// The value of `--allow`.
    pub name: &'static str,
    /// The option, with its value, that means the same.
    pub stands_for: [&'static str; 2],
    /// What may happen.
    pub meaning: &'static str,
}

macro_rules! risks {
    ($($constant:ident $name:literal $option:literal $value:literal $meaning:literal;)*) => {
        $(
            #[doc = concat!("`--allow ", $name, "`")]
            pub const $constant: Risk = Risk { name: $name, stands_for: [$option, $value], meaning: $meaning };
        )*
        /// All risks.
        pub const ALL: &[Risk] = &[$($constant),*];
    };
}

risks! {
    OUTAGE "outage" "-e" "etcd_allow_outage=true" "A cluster without a spare member or replica is down for a while";
    DEGRADED "degraded" "-e" "etcd_allow_degraded=true" "A member stops or leaves while another one is not healthy";
    SHRINK "shrink" "-e" "etcd_allow_shrink=true" "Fewer than three voters remain";
    FAILOVER "failover" "-e" "etcd_bound=false" "A PostgreSQL primary may step down";
    LOST_ROWS "lost-rows" "-e" "etcd_allow_lost_rows=true" "A replica that lacks rows may become the primary";
    BROKEN_CLIENTS "broken-clients" "-e" "etcd_client_ready=false" "Clients that do not work, or get locked out, stop nothing";
    EMPTY_CLUSTER "empty-cluster" "-e" "etcd_sync_create=true" "An empty cluster is created, although an earlier one had data";
    NEW_KEYS "new-keys" "-e" "pki_new_keys=true" "A host gets a new key if the project lacks its present one";
    NEW_CA "new-ca" "-e" "etcd_restore_new_ca=true" "A project without its CA gets a new one, which locks clients out";
    NO_COPY "no-copy" "-e" "etcd_recover_copy=false" "No copy is kept of the data from which a cluster is recovered";
    QUORUM_LOSS "quorum-loss" "--override-guard" "quorum" "The guard lets a step break the quorum, and records that";
}

impl Risk {
    /// The risk with this value of `--allow`.
    pub fn named(name: &str) -> Option<Self> {
        ALL.iter().copied().find(|risk| risk.name == name)
    }
}

/// What the audience adds to its command to accept the risk.
impl fmt::Display for Risk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if crate::command::audience().is_some_and(|audience| audience.needs_variables()) {
            f.write_str(&self.stands_for.join(" "))
        } else {
            write!(f, "--allow {}", self.name)
        }
    }
}
