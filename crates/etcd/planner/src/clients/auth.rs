//! Plans authentication: users and roles first, then the logins of clients, and the switch last.
//!
//! **Invariants.** A password of root that is in use is never generated again. No user has the name in a member's
//! certificate: etcd's JSON gateway calls the member with that certificate, so each client of the gateway could act as
//! this user, without a login.

use std::collections::BTreeSet;
use std::fmt;

use super::Clients;

/// The difference of clocks that is allowed for, in seconds.
const CLOCKS: i64 = 60;

/// The state of authentication.
#[derive(Debug, Clone, Default)]
pub struct AuthFacts {
    /// Clients have to log in.
    pub enabled: bool,
    /// The members take the name in a client's certificate as its user. It is known only if a Patroni uses TLS.
    pub takes_certificates: bool,
    /// All users; `None` if the controller may not list them.
    pub users: Option<Vec<String>>,
    /// The members with TLS. They are known only if authentication is on, or is to be turned on.
    pub members: Vec<MemberNames>,
}

/// The names with which programs on a member's host authenticate.
#[derive(Debug, Clone, Default)]
pub struct MemberNames {
    /// The host in the inventory.
    pub host: String,
    /// The name that Quorate gives the member.
    pub member: String,
    /// The user as which the JSON gateway acts; `None` if the gateway is off, or its certificate has no name.
    pub gateway: Option<String>,
    /// etcdctl's certificate has the member's name, as earlier releases issued it.
    pub shares_name: bool,
    /// Why the controller cannot give etcdctl another certificate now.
    pub obstacle: Option<Obstacle>,
}

/// Why the controller has no certificate with another name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// The CA's key is not at this path.
    OfflineCa(String),
    /// An external CA has not signed it yet.
    ExternalCa,
}

impl MemberNames {
    /// What the user has to do before etcdctl can get its own name.
    fn first(&self) -> Option<String> {
        let Self { host, member, .. } = self;
        Some(match self.obstacle.as_ref().filter(|_| self.shares_name)? {
            Obstacle::OfflineCa(key) => format!("put the CA's key back into {key}"),
            Obstacle::ExternalCa => format!(
                "have a certificate with the common name {member}-etcdctl signed for etcd/{host}-client (quorate renew --requests \
                 writes the request)"
            ),
        })
    }
}

/// A JSON gateway through which clients act as a user without a login.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Gateway {
    host: String,
    user: String,
    /// The user has the member's name, so `sync` deletes it.
    is_namesake: bool,
    /// What has to be done before that.
    first: Option<String>,
}

impl Gateway {
    pub(super) fn is_fixed_by_sync(&self) -> bool {
        self.is_namesake
    }
}

impl fmt::Display for Gateway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, user, .. } = self;
        write!(
            f,
            "without a login, any client with a certificate of the cluster's CA has the permissions of the user {user}, through the JSON gateway of {host}"
        )?;
        match &self.first {
            _ if !self.is_namesake => {
                write!(f, ": give that member a certificate whose common name is not a user")
            }
            Some(first) => write!(f, ": first {first}"),
            None => Ok(()),
        }
    }
}

impl AuthFacts {
    fn has_user(&self, name: &str) -> bool {
        self.users.iter().flatten().any(|user| user == name)
    }

    /// The gateways that act as an existing user. Playbooks change users only if the inventory `has_auth`.
    pub(super) fn open_gateways(&self, has_auth: bool) -> Vec<Gateway> {
        let open = |it: &MemberNames| {
            let user = it.gateway.clone().filter(|user| self.has_user(user))?;
            let set = (!has_auth).then(|| "set `etcd_auth: true` in the inventory".to_owned());
            Some(Gateway {
                host: it.host.clone(),
                is_namesake: user == it.member,
                user,
                first: it.first().or(set),
            })
        };
        self.members.iter().filter_map(open).collect()
    }
}

/// An entry of `etcd_users` or `etcd_roles`.
#[derive(Debug, Clone, Default)]
pub struct Entry {
    /// Its name; `None` if it has no valid one.
    pub name: Option<String>,
    /// The names of its fields.
    pub fields: Vec<String>,
}

/// What the inventory says about authentication.
#[derive(Debug, Clone, Default)]
pub struct WantedAuth {
    /// `etcd_cluster`.
    pub cluster: String,
    /// `etcd_auth`; `None` if it is not set to a boolean.
    pub enabled: Option<bool>,
    /// `etcd_tls`.
    pub tls: bool,
    /// `etcd_users`.
    pub users: Vec<Entry>,
    /// `etcd_roles`.
    pub roles: Vec<Entry>,
    /// `etcd_apps` has an application, which has a user of its own.
    pub has_applications: bool,
    /// Hosts of the group `etcd_clients` that use the cluster.
    pub other_clients: Vec<String>,
    /// The path of the operator's certificate, if its common name is not `root`.
    pub other_operator: Option<String>,
    /// The file for the password of root, if neither it nor the variable exists.
    pub missing_root_file: Option<String>,
    /// The hosts of the run, at least one. The first one carries out the steps for the whole cluster.
    pub hosts: Vec<String>,
}

/// Why authentication is not changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the message documents each variant")]
pub enum Refusal {
    #[error(
        "the inventory does not set etcd_auth for cluster {0}: set `etcd_auth: true` (or false) for the cluster"
    )]
    Unset(String),
    #[error(
        "cluster {0} does not use TLS (etcd_tls: false). Passwords would be readable on the network, and playbooks \
         would have no certificate to authenticate with. Authentication needs a cluster with etcd_tls: true"
    )]
    NoTls(String),
    #[error("an entry of etcd_users or etcd_roles has no valid `name`")]
    Unnamed,
    #[error("two entries of etcd_users have the same name, {0}")]
    Twice(String),
    #[error(
        "unknown fields in etcd_users or etcd_roles: `{}`. A user has name, password, roles and state; a role has \
         name, permissions and state", .0.join("`, `")
    )]
    UnknownFields(Vec<String>),
    #[error(
        "etcd_users must not contain {}: this playbook manages root and the users of etcdctl, and any client of the \
         JSON gateway could act as a user with the name of a member", .0.join(", ")
    )]
    Reserved(Vec<String>),
    #[error(
        "etcd_users is empty, but clients on {} (group etcd_clients) use this cluster: they would lose access. Add a \
         user for each client, with the common name of its certificate as `name`. A client with a copy of a member's \
         certificate first needs its own: quorate client NAME -e etcd_auth=false", .0.join(", ")
    )]
    OtherClients(Vec<String>),
    #[error(
        "with authentication on, the operator could not log in, since {0} does not have the common name root. Replace it \
         and its key with a certificate for root from the cluster's CA"
    )]
    Operator(String),
    #[error(
        "root has a password, but {0} does not exist. Copy it from the controller that set the cluster up; \
         etcd-secrets.yml lists all files that this project lacks. To set another password, write it into that file"
    )]
    RootPassword(String),
    #[error(
        "etcdctl on {host} has a certificate with the member's name, which must not be a user: {first}, then run the \
         same command again"
    )]
    SharedName { host: String, first: String },
    #[error("{0}")]
    Gateway(Gateway),
}

/// A file in `roles/etcd_auth/tasks/steps`, and the hosts that carry it out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The name of the file, without its suffix.
    pub name: &'static str,
    /// The hosts.
    pub hosts: Vec<String>,
}

/// The steps before the clients get their logins.
pub fn prepare(facts: &AuthFacts, wanted: &WantedAuth) -> Result<Vec<Step>, Refusal> {
    let enabled = wanted.enabled.ok_or_else(|| Refusal::Unset(wanted.cluster.clone()))?;
    check_entries(facts, wanted)?;
    let once = |is_due: bool| wanted.hosts.iter().take(usize::from(is_due)).cloned().collect();
    if !enabled {
        return Ok(due([("turn_off", once(facts.enabled))]));
    }
    check_switch(facts, wanted)?;
    let on = |has: &dyn Fn(&MemberNames) -> bool| -> Vec<String> {
        let members = facts.members.iter().filter(|it| wanted.hosts.contains(&it.host));
        members.filter(|it| it.first().is_none() && has(it)).map(|it| it.host.clone()).collect()
    };
    let namesakes = on(&|it| facts.has_user(&it.member));
    Ok(due([
        ("root_password", once(wanted.missing_root_file.is_some())),
        ("users", once(true)),
        ("etcdctl_user", wanted.hosts.clone()),
        ("etcdctl_certificate", on(&|it| it.shares_name)),
        // a Patroni that ran when authentication was turned on may never have logged in, since it was not asked to
        ("restart_clients", once(facts.enabled && !namesakes.is_empty())),
        ("delete_namesake", namesakes),
    ]))
}

/// The steps after the clients have got their logins.
pub fn switch(clients: &Clients, wanted: &WantedAuth) -> Vec<Step> {
    let was_on = clients.auth.as_ref().is_some_and(|auth| auth.enabled);
    let hosts = |count: usize, is_due: bool| {
        wanted.hosts.iter().take(count).filter(|_| is_due && wanted.enabled == Some(true)).cloned().collect()
    };
    due([
        ("restart_members", hosts(usize::MAX, !was_on && certified_since(clients).is_some())),
        ("turn_on", hosts(1, !was_on)),
        ("check_clients", hosts(1, was_on)),
    ])
}

/// Members that have started before this time may still have connections with a Patroni's earlier certificate.
pub fn certified_since(clients: &Clients) -> Option<i64> {
    let times = clients.patronis.iter().filter(|it| it.managed).filter_map(|it| it.certified);
    times.max().map(|time| time.saturating_add(CLOCKS))
}

/// Whether the password in a host's own file may be set for `user`: only if that is the user that the inventory has for
/// the host, and not root, one of the `members`, or etcdctl on its host.
pub fn may_set_password(user: &str, wanted: &str, members: &[String]) -> bool {
    let name = user.strip_suffix("-etcdctl").unwrap_or(user);
    user == wanted && user != "root" && members.iter().all(|member| member != name)
}

fn due<const N: usize>(steps: [(&'static str, Vec<String>); N]) -> Vec<Step> {
    steps.into_iter().filter(|it| !it.1.is_empty()).map(|(name, hosts)| Step { name, hosts }).collect()
}

fn check_entries(facts: &AuthFacts, wanted: &WantedAuth) -> Result<(), Refusal> {
    if wanted.users.iter().chain(&wanted.roles).any(|it| it.name.is_none()) {
        return Err(Refusal::Unnamed);
    }
    let (mut names, all) = (BTreeSet::new(), wanted.users.iter().filter_map(|it| it.name.as_ref()));
    for name in all {
        if !names.insert(name.as_str()) {
            return Err(Refusal::Twice(name.clone()));
        }
    }
    let unknown = |entries: &[Entry], known: &[&str]| -> Vec<String> {
        entries.iter().flat_map(|it| &it.fields).filter(|it| !known.contains(&it.as_str())).cloned().collect()
    };
    let mut fields = unknown(&wanted.users, &["name", "password", "roles", "state"]);
    fields.extend(unknown(&wanted.roles, &["name", "permissions", "state"]));
    if !fields.is_empty() {
        return Err(Refusal::UnknownFields(fields));
    }
    let of_members = facts.members.iter().flat_map(|it| {
        [it.member.clone(), format!("{}-etcdctl", it.member)].into_iter().chain(it.gateway.clone())
    });
    let reserved: BTreeSet<String> = of_members.chain(["root".to_owned()]).collect();
    let taken: Vec<String> = reserved.into_iter().filter(|name| names.contains(name.as_str())).collect();
    if taken.is_empty() { Ok(()) } else { Err(Refusal::Reserved(taken)) }
}

/// Checks that authentication locks no client out, and lets none in without a login.
fn check_switch(facts: &AuthFacts, wanted: &WantedAuth) -> Result<(), Refusal> {
    if !wanted.tls {
        return Err(Refusal::NoTls(wanted.cluster.clone()));
    }
    if let Some(path) = wanted.other_operator.clone().filter(|_| !facts.enabled) {
        return Err(Refusal::Operator(path));
    }
    if wanted.users.is_empty() && !wanted.has_applications && !wanted.other_clients.is_empty() {
        return Err(Refusal::OtherClients(wanted.other_clients.clone()));
    }
    if facts.enabled {
        return wanted.missing_root_file.clone().map_or(Ok(()), |file| Err(Refusal::RootPassword(file)));
    }
    if let Some((host, first)) = facts.members.iter().find_map(|it| Some((it.host.clone(), it.first()?))) {
        return Err(Refusal::SharedName { host, first });
    }
    let users = facts.users.iter().flatten().cloned().chain(["root".to_owned()]).collect();
    let then = AuthFacts { users: Some(users), ..facts.clone() };
    then.open_gateways(true)
        .into_iter()
        .find(|it| !it.is_namesake)
        .map_or(Ok(()), |it| Err(Refusal::Gateway(it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    type Change = fn(&mut AuthFacts, &mut WantedAuth);

    fn changed(change: Change) -> (AuthFacts, WantedAuth) {
        let member = |host: &str| MemberNames {
            host: host.into(),
            member: format!("c-{host}"),
            gateway: Some(format!("c-{host}")),
            ..MemberNames::default()
        };
        let mut facts = AuthFacts {
            users: Some(Vec::new()),
            members: vec![member("1"), member("2")],
            ..AuthFacts::default()
        };
        let hosts = vec!["1".into(), "2".into()];
        let mut wanted = WantedAuth { enabled: Some(true), tls: true, hosts, ..WantedAuth::default() };
        change(&mut facts, &mut wanted);
        (facts, wanted)
    }

    fn shown(steps: &[Step]) -> String {
        steps.iter().map(|it| format!("{} {}", it.name, it.hosts.join(","))).collect::<Vec<_>>().join("; ")
    }

    fn user(name: &str) -> Entry {
        Entry { name: Some(name.into()), fields: vec!["name".into()] }
    }

    /// Authentication is on, as an earlier release has left it on host 2.
    fn namesake(facts: &mut AuthFacts) {
        (facts.enabled, facts.users, facts.members[1].shares_name) = (true, Some(vec!["c-2".into()]), true);
    }

    #[test]
    fn steps_and_refusals() {
        #[rustfmt::skip] // read in columns
        let cases: &[(Change, &str)] = &[
            (|_, w| w.missing_root_file = Some("f".into()), "root_password 1; users 1; etcdctl_user 1,2"),
            (|f, w| (f.enabled, w.enabled) = (true, Some(false)), "turn_off 1"),
            (|f, _| namesake(f), "users 1; etcdctl_user 1,2; etcdctl_certificate 2; restart_clients 1; delete_namesake 2"),
            (|f, _| { namesake(f); f.members[1].obstacle = Some(Obstacle::ExternalCa); }, "users 1; etcdctl_user 1,2"),
            (|f, _| { namesake(f); f.enabled = false; f.members[1].obstacle = Some(Obstacle::ExternalCa); }, "! etcdctl on 2 has"),
            (|f, w| (f.enabled, w.missing_root_file) = (true, Some("f".into())), "! root has a password"),
            (|f, _| f.members[0].gateway = Some("root".into()), "! without a login"),
            (|_, w| w.enabled = None, "! the inventory does not set"),
            (|_, w| w.other_operator = Some("f".into()), "! with authentication on, the operator"),
            (|_, w| w.tls = false, "! cluster  does not use TLS"),
            (|_, w| w.other_clients = vec!["k".into()], "! etcd_users is empty"),
            (|_, w| w.users = vec![user("a"), user("a")], "! two entries"),
            (|_, w| w.users = vec![user("c-1")], "! etcd_users must not contain c-1"),
            (|_, w| w.roles = vec![Entry::default()], "! an entry"),
            (|_, w| w.roles = vec![Entry { fields: vec!["roles".into()], ..user("a") }], "! unknown fields"),
        ];
        for (change, expected) in cases {
            let (facts, wanted) = changed(*change);
            match prepare(&facts, &wanted) {
                Ok(steps) => assert_eq!(shown(&steps), *expected),
                Err(refusal) => assert!(format!("! {refusal}").starts_with(expected), "{refusal}"),
            }
        }
    }

    #[test]
    fn members_restart_before_the_switch_only_for_a_patroni() {
        let (wanted, mut clients) = (changed(|_, _| ()).1, super::super::fixture::clients());
        assert_eq!(shown(&switch(&clients, &wanted)), "turn_on 1");
        clients.patronis[0].certified = Some(1);
        assert_eq!(shown(&switch(&clients, &wanted)), "restart_members 1,2; turn_on 1");
        clients.auth.as_mut().unwrap().enabled = true;
        assert_eq!(shown(&switch(&clients, &wanted)), "check_clients 1");
    }

    #[test]
    fn host_sets_only_the_password_of_its_user() {
        let may = |user, wanted| may_set_password(user, wanted, &["c-2".to_owned()]);
        assert!(may("patroni", "patroni") && !may("app", "patroni"));
        assert!(!may("root", "root") && !may("c-2", "c-2") && !may("c-2-etcdctl", "c-2-etcdctl"));
    }

    #[test]
    fn open_gateway_names_the_way_out() {
        let (mut facts, _) = changed(|facts, _| namesake(facts));
        let only = |facts: &AuthFacts, has_auth| facts.open_gateways(has_auth).remove(0).to_string();
        assert!(only(&facts, true).ends_with("user c-2, through the JSON gateway of 2"));
        assert!(only(&facts, false).ends_with("first set `etcd_auth: true` in the inventory"));
        facts.members[1].obstacle = Some(Obstacle::OfflineCa("ca.key".into()));
        assert!(only(&facts, true).ends_with("first put the CA's key back into ca.key"));
        facts.members[1].member = "other".into();
        assert!(only(&facts, true).ends_with("a certificate whose common name is not a user"));
        assert_eq!(super::super::Fault::Gateway(facts.open_gateways(true).remove(0)).cure(), None);
        facts.members[1].gateway = None;
        assert_eq!(facts.open_gateways(true), []);
    }
}
