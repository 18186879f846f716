//! What the fields of `etcd_do` and the other conditions of the roles mean, for `quorate explain`.

use crate::{certificates, cluster, configuration, process, programs, tasks};

/// Declares the result of a computation. The comment of each field is also its explanation for users, and names the
/// inputs that decide it in backticks.
macro_rules! decisions {
    ($(#[doc = $about:literal])* $name:ident { $($(#[doc = $line:literal])+ $field:ident: $type:ty,)+ }) => {
        $(#[doc = $about])*
        #[derive(Debug, serde::Serialize)]
        pub(crate) struct $name {
            $($(#[doc = $line])+ $field: $type,)+
        }

        impl $name {
            pub(crate) const FIELDS: crate::decisions::Fields = &[$((stringify!($field), concat!($($line),+)),)+];
        }
    };
}
pub(crate) use decisions;

/// The name and the meaning of each field.
pub(crate) type Fields = &'static [(&'static str, &'static str)];

/// The keys of `etcd_do`, in the order of a run. One whose value has no fields has a field without a name.
#[rustfmt::skip]
const ALL: &[(&str, Fields)] = &[
    ("main", tasks::Main::FIELDS),
    ("check", tasks::Check::FIELDS),
    ("download", programs::Download::FIELDS),
    ("settings", programs::Settings::FIELDS),
    ("purge", tasks::Purge::FIELDS),
    ("saved", tasks::Saved::FIELDS),
    ("install", programs::Install::FIELDS),
    ("upgrade", programs::Upgrade::FIELDS),
    ("given", &[("", "The sentence on the version in `etcd_given`, for one host of a new cluster to print.")]),
    ("release", programs::Release::FIELDS),
    ("dir", tasks::Dir::FIELDS),
    ("conf", configuration::Conf::FIELDS),
    ("names", certificates::Names::FIELDS),
    ("etcdctl", certificates::Etcdctl::FIELDS),
    ("admin_files", cluster::AdminFiles::FIELDS),
    ("certificate_files", &[("", "The keys and certificates to copy to `etcd_paths`. A container of others keeps `etcd_their_certs` if they work.")]),
    ("launch", tasks::Launch::FIELDS),
    ("run", tasks::Run::FIELDS),
    ("api_servers", &[("", "The hosts that may have an API server of Kubernetes, each with the endpoints of `etcd_members` that it would use.")]),
    ("api_revision", &[("", "The lowest revision of a healthy member in `etcd_for_kubernetes`.")]),
    ("kubelet_note", &[("", "Why a start may take minutes, if `etcd_runtime` is a static pod.")]),
];

/// The other variables whose fields are conditions.
#[rustfmt::skip]
const OTHERS: &[(&str, Fields)] = &[
    ("etcd_runner", process::Traits::FIELDS),
    ("etcd_setup", &[
        ("applies", "`etcd_cluster_seen` runs, and neither `etcd_clean` nor a tag orders a purge, so the run applies the inventory."),
        ("purge", "The member is stopped, and its data is moved aside. That needs `etcd_may_clean`."),
        ("joins", "The member starts without data, and `etcd_cluster_seen` has it in the member list."),
        ("founds", "The member starts without data, and creates a cluster together with others."),
        ("token", "The inventory's token, with the time of the founding, so that each cluster has an ID of its own."),
        ("is_new_cluster", "Not all first members of the cluster have been healthy yet."),
        ("refusal", "Why the run must end before it changes anything, by `etcd_init`, `etcd_seen` and `etcd_cluster_seen`; empty if it may continue."),
        ("code", "The code of that refusal, if the safeguard is its cause."),
        ("start_refusal", "Why the member must not start, as when it would found a second cluster; empty if it may."),
        ("configuration_refusal", "Why the configuration must not be written, as for an `etcd_quota` below the size of the database; empty if it may."),
    ]),
    ("etcd_refusal", &[
        ("inventory", "Which variable has an invalid value; empty if none has."),
        ("data", "Why `etcd_data` does not fit the mounts of a container or pod of others; empty if it does."),
        ("ownership", "Why the files that another tool has set up must stay, by `etcd_seen` and `etcd_keep`; empty if the run may write them."),
        ("urls", "Why a running member would be lost to others with its new URLs; empty if it would not."),
        ("trust", "Why the host would reject its certificates, by the clock and the CAs in `etcd_trusts`; empty if it accepts them."),
        ("restore", "Why a member of another tool would not start with restored data, by `etcd_unit_is`; empty if it would."),
        ("host", "What is wrong with the clock, the free space or the ports in `etcd_host`; empty if nothing is."),
        ("ca", "Why the CA in `etcd_ca` cannot issue certificates; empty if it can."),
    ]),
    ("pg_found", &[
        ("refusals", "What keeps the instance from working on this host as the inventory has it."),
        ("vip_refusals", "The same for the virtual IP."),
        ("owner_refusal", "Why Patroni or vip-manager belongs to another tool; empty if it does not."),
        ("mistakes", "The mistakes of the whole cluster, by their variable."),
        ("runs", "PostgreSQL runs on the host."),
        ("copies", "The instance has no data, and another one has or may have, so it starts only once that one leads."),
        ("starts_first", "It has the newest rows of a cluster without a primary, or else it is the inventory's primary."),
        ("starts_any_time", "Its start need not wait for another instance."),
        ("start_refusal", "Why Patroni must not start there; empty if it may."),
        ("tls", "How far PostgreSQL's TLS may go in this round, so that no replica is locked out."),
        ("demands_password", "Patroni's REST API may demand its password, since all instances send it."),
        ("is_last_stage", "TLS and that password are as the inventory has them, so no further round is due."),
        ("version", "The major version of the cluster's data, if a host has any."),
        ("interface", "The interface for the virtual IP; empty without such an address."),
        ("virtual_ip", "The address that vip-manager has now, if the host has one."),
        ("api_listener", "The address on which Patroni's REST API has to listen."),
        ("client_networks", "The networks of clients as PostgreSQL reads them."),
        ("replicators", "The addresses of other instances that these networks do not admit."),
    ]),
];

/// A value that Quorate computes for the tasks of the roles.
#[derive(Debug)]
pub struct Decision {
    /// Such as `etcd_do.conf.founds_unit`.
    pub name: String,
    /// Its rule in words.
    pub meaning: &'static str,
}

/// The variables that have decisions as their fields.
pub fn variables() -> impl Iterator<Item = &'static str> {
    std::iter::once("etcd_do").chain(OTHERS.iter().map(|(name, _)| *name))
}

/// The decision with this name, or all below it, such as those of `etcd_do.conf`.
#[must_use]
pub fn below(name: &str) -> Vec<Decision> {
    let mut found = Vec::new();
    let of_tasks = ALL.iter().map(|(key, fields)| (format!("etcd_do.{key}"), fields));
    for (variable, fields) in of_tasks.chain(OTHERS.iter().map(|(name, fields)| ((*name).to_owned(), fields)))
    {
        for (field, meaning) in *fields {
            let whole = format!("{variable}.{field}");
            if format!("{whole}.").starts_with(&format!("{name}.")) {
                found
                    .push(Decision { name: whole.trim_end_matches('.').to_owned(), meaning: meaning.trim() });
            }
        }
    }
    found
}
