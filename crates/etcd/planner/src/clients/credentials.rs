//! Whether a change of the CA, or of a user, would cut a Patroni or a vip-manager off.
//!
//! Each rule returns one sentence for each such client, with what the user has to do first.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::LazyLock;

use super::apps::App;
use super::{Clients, Owner, Program, departure};
use crate::certificates::distrusts;

/// A hash of a password, with a key that only this process has. So the facts have no secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fingerprint(u64);

impl Fingerprint {
    /// That of a password.
    pub fn of(password: &str) -> Self {
        static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);
        Self(KEY.hash_one(password))
    }
}

/// A file with certificates on the host of a client.
#[derive(Debug, Clone, Default)]
pub struct PemFile {
    /// Its path.
    pub path: String,
    /// The certificates; empty if they were not read.
    pub text: String,
    /// It has changed since the program read it.
    pub is_unread: bool,
}

/// What a client connects with.
#[derive(Debug, Clone, Default)]
pub struct Credentials {
    /// The password of its user.
    pub password: Option<Fingerprint>,
    /// The CAs that it trusts.
    pub ca: Option<PemFile>,
    /// Its certificate.
    pub certificate: Option<PemFile>,
}

impl Credentials {
    /// From the settings of a client.
    pub fn new(password: Option<&str>, ca: Option<String>, certificate: Option<String>) -> Self {
        let file = |path| PemFile { path, ..PemFile::default() };
        Self { password: password.map(Fingerprint::of), ca: ca.map(file), certificate: certificate.map(file) }
    }

    /// Whether a file has changed since the program read it.
    pub fn are_unread(&self) -> bool {
        self.ca.iter().chain(&self.certificate).any(|file| file.is_unread)
    }

    /// Both files, if their paths are absolute.
    pub fn files(&mut self) -> impl Iterator<Item = &mut PemFile> {
        self.ca.iter_mut().chain(&mut self.certificate).filter(|file| file.path.starts_with('/'))
    }
}

/// The user that Quorate creates for the Patronis of others whose keys have this prefix.
pub fn own_user(prefix: &str) -> String {
    format!("patroni{}", prefix.trim_end_matches('/').replace('/', "-"))
}

/// Whether an operation can edit the file of a program, and restart it.
fn follows(program: &Program<'_>) -> bool {
    program.patroni.owner == Owner::Imported
        && program.has_access
        && (!program.is_patroni || super::operations::restartable(program.patroni).is_ok())
}

/// The programs that only their owner can change.
fn by_hand(clients: &Clients) -> impl Iterator<Item = Program<'_>> {
    clients.found().filter(|it| !follows(it))
}

/// If the CA is replaced in one run. That `has_stages` unless the old CA is lost or has expired.
pub fn cut_off_by_ca(clients: &Clients, apps: &[App], has_stages: bool) -> Vec<String> {
    let hosts = |is_patroni| {
        by_hand(clients).filter(move |it| it.is_patroni == is_patroni).map(|it| it.patroni.host.as_str())
    };
    let kinds: [(&str, Vec<&str>); 3] = [
        ("Patroni on", hosts(true).chain(clients.registered().map(|it| it.host.as_str())).collect()),
        ("vip-manager on", hosts(false).collect()),
        ("The application", apps.iter().map(|app| app.name.as_str()).collect()),
    ];
    let cure = if has_stages {
        "use three runs, with -e etcd_cert=ca_trust, ca_issue and ca_drop, and give it the CA after the first, and a new \
         certificate after the second"
    } else {
        "it is locked out until you give it that CA and a new certificate, which `quorate client NAME` writes"
    };
    let named = kinds.iter().filter(|(_, names)| !names.is_empty());
    named
        .map(|(kind, names)| format!("{kind} {} would not get the new CA: {cure}", names.join(", ")))
        .collect()
}

/// If the members get certificates of the CA `new`, which is one of `both`. A client that trusts neither of them verifies
/// the members by a company's CA.
pub fn cut_off_by_issue(clients: &Clients, both: &str, new: &str) -> Vec<String> {
    let why = |it: Program<'_>| match it.credentials.ca.as_ref().filter(|file| !file.text.is_empty()) {
        None => Some(format!("{it} names no file of CAs that can be read: check that it trusts the new CA")),
        Some(file) if distrusts(&file.text, both) => None,
        Some(file) if distrusts(&file.text, new) => {
            Some(format!("{it} does not trust the new CA: copy the project's ca.crt to {}", file.path))
        }
        Some(file) => unread(it, file),
    };
    by_hand(clients).filter(|it| it.has_tls).filter_map(why).collect()
}

/// If the members accept only certificates for which `is_new` is true.
pub fn cut_off_by_drop(clients: &Clients, is_new: impl Fn(&str) -> bool) -> Vec<String> {
    let why = |it: Program<'_>| match it.credentials.certificate.as_ref()? {
        file if is_new(&file.text) => unread(it, file),
        file => Some(format!(
            "{it} has no certificate of the new CA in {}: give it one, which `quorate client NAME` writes",
            file.path
        )),
    };
    by_hand(clients).filter(|it| it.has_tls).filter_map(why).collect()
}

fn unread(program: Program<'_>, file: &PemFile) -> Option<String> {
    file.is_unread
        .then(|| format!("{program} has started before {} was written: {}", file.path, program.restart()))
}

/// If authentication is turned on, and these `users` exist then.
pub fn cut_off_by_auth(clients: &Clients, users: &[String]) -> Vec<String> {
    let why = |it: Program<'_>| match it.user.filter(|_| it.knows_config || follows(&it)) {
        _ if follows(&it) && it.credentials.password.is_none() => None,
        Some(user) if follows(&it) && user == own_user(&it.patroni.prefix) => None,
        Some(user) if users.iter().any(|it| it == user) => None,
        Some(user) => Some(format!("{it} logs in as {user}, which is no user: add it to etcd_users")),
        None => Some(format!(
            "{it} has not started with a login: give it the name and the password of a user in etcd_users, {}and {}",
            if it.is_patroni {
                "and a certificate without a common name (`quorate client NAME --login password --prefix NAMESPACE` makes all three), "
            } else {
                ""
            },
            it.restart()
        )),
    };
    clients.found().filter_map(why).chain(departure::unlisted(clients)).collect()
}

/// If a user gets this password, or is deleted. `follows` says whether the roles give the programs that they have set up
/// on a host a login that works afterwards.
pub fn cut_off_by_user(
    clients: &Clients,
    user: &str,
    password: Option<Fingerprint>,
    follows: impl Fn(&str) -> bool,
) -> Vec<String> {
    let is_cut_off = |it: &Program<'_>| {
        let keeps_login = password
            .is_some_and(|new| it.credentials.password.is_none_or(|own| own == new && it.knows_config));
        it.user == Some(user) && !(keeps_login || it.managed && follows(&it.patroni.host))
    };
    let change = if password.is_some() { "would get another password" } else { "would be deleted" };
    let why = |it: Program<'_>| {
        let cure = if it.managed {
            "change its login only with pg_etcd_user and pg_etcd_password".to_owned()
        } else {
            format!("first add another user, give it that login, and {}", it.restart())
        };
        format!("{it} logs in as {user}, which {change}: {cure}")
    };
    clients.programs().filter(is_cut_off).map(why).collect()
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{clients, names};
    use super::*;

    /// An imported Patroni and its vip-manager, which log in as `db`.
    fn found(credentials: Credentials) -> Clients {
        let mut it = clients().patronis.remove(0);
        (it.managed, it.has_tls, it.user, it.credentials) =
            (false, true, Some("db".into()), credentials.clone());
        let vip = it.vip.as_mut().unwrap();
        (vip.endpoints, vip.knows_config) = (names("a:1"), true);
        (vip.has_tls, vip.user, vip.credentials) = (true, Some("db".into()), credentials);
        Clients { patronis: vec![it], ..Clients::default() }
    }

    fn pem(bodies: &str) -> String {
        bodies.split_whitespace().flat_map(|it| ["-----BEGIN CERTIFICATE-----", it, "-----END"]).collect()
    }

    #[test]
    fn stages_of_a_new_ca_wait_for_the_files_of_both_programs() {
        for (bodies, is_unread, by_issue, by_drop) in [
            ("old", false, 2, 2),
            ("new", false, 0, 0),
            ("new", true, 2, 2),
            ("company", false, 0, 2),
            ("", false, 2, 2),
        ] {
            let file = Some(PemFile { path: "/f".into(), text: pem(bodies), is_unread });
            let clients = found(Credentials { password: None, ca: file.clone(), certificate: file });
            assert_eq!(cut_off_by_issue(&clients, &pem("old new"), &pem("new")).len(), by_issue, "{bodies}");
            assert_eq!(cut_off_by_drop(&clients, |it| it == pem("new")).len(), by_drop, "{bodies}");
        }
    }

    #[test]
    fn authentication_waits_for_logins_of_users_that_exist() {
        let mut clients = found(Credentials::default());
        assert_eq!(["db", "other"].map(|user| cut_off_by_auth(&clients, &names(user)).len()), [0, 2]);
        clients.patronis[0].user = None;
        assert!(
            cut_off_by_auth(&clients, &names("db"))
                .concat()
                .starts_with("Patroni on p has not started with a login")
        );
    }

    #[test]
    fn programs_whose_files_can_be_edited_hold_nothing_up() {
        let file = Some(PemFile { path: "/f".into(), text: pem("old"), is_unread: false });
        let mut clients = found(Credentials { password: None, ca: file.clone(), certificate: file });
        let counts = |clients: &Clients| {
            [
                cut_off_by_ca(clients, &[], true).len(),
                cut_off_by_issue(clients, &pem("old new"), &pem("new")).len(),
                cut_off_by_drop(clients, |_| false).len(),
                cut_off_by_auth(clients, &[]).len(),
            ]
        };
        assert_eq!(counts(&clients), [2; 4]);

        (clients.patronis[0].owner, clients.patronis[0].has_access) = (Owner::Imported, true);
        clients.patronis[0].vip.as_mut().unwrap().has_access = true;
        assert_eq!(counts(&clients), [0; 4]);

        // a login that the owner has chosen is not replaced
        clients.patronis[0].credentials.password = Some(Fingerprint::of("word"));
        assert_eq!(counts(&clients), [0, 0, 0, 1]);
        clients.patronis[0].user = Some("patroni-pg-db".into());
        clients.patronis[0].prefix = "/pg/db/".into();
        assert_eq!(counts(&clients), [0; 4]);

        clients.patronis[0].keeps_postgres = false;
        assert_eq!(counts(&clients), [1; 4]);
    }

    #[test]
    fn user_in_use_stays_and_keeps_its_password() {
        for (own, user, new, count) in [
            (Some("a"), "db", Some("a"), 0),
            (Some("a"), "db", Some("b"), 2),
            (None, "db", Some("b"), 0),
            (None, "db", None, 2),
            (Some("a"), "other", None, 0),
        ] {
            let clients = found(Credentials::new(own, None, None));
            assert_eq!(
                cut_off_by_user(&clients, user, new.map(Fingerprint::of), |_| true).len(),
                count,
                "{own:?} {new:?}"
            );
        }
    }
}
