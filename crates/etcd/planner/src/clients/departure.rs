//! Which endpoints a Patroni gets, and whether it would be cut off if others go away.
//!
//! **Invariant:** a live Patroni whose way to the cluster is unknown counts as cut off.

use std::slice::from_ref;

use super::apps::App;
use super::endpoints::{Known, is_loopback};
use super::{Clients, Patroni, operations};

/// The list for a Patroni that has to use these members; `None` if it keeps its own. Endpoints that stay keep their
/// spelling.
pub fn endpoints(patroni: &Patroni, known: &Known, members: &[String]) -> Option<Vec<String>> {
    let mut list = patroni.endpoints.clone();
    // it uses a proxy
    if patroni.reached(known, &list).is_empty() {
        return None;
    }
    list.retain(|it| patroni.reaches(known, from_ref(it), members));
    // it is meant to use only the member on its own host
    if list == patroni.endpoints && list.iter().all(|it| is_loopback(it)) {
        return None;
    }
    list.extend(
        members.iter().filter(|it| !patroni.reaches(known, &patroni.endpoints, from_ref(it))).cloned(),
    );
    (list != patroni.endpoints).then_some(list)
}

/// The Patronis that would be cut off if only these members stay, each with the cure.
pub fn cut_off(clients: &Clients, known: &Known, staying: &[String]) -> Vec<String> {
    let why = |it: &Patroni| {
        let (host, has) = (&it.host, it.endpoints.join(", "));
        match () {
            () if it.reaches(known, &it.endpoints, staying) => None,
            () if it.reached(known, &it.endpoints).is_empty() => Some(format!(
                "Patroni on {host} reaches etcd by an address that is no member's ({has}): check that it leads to {}",
                staying.join(", ")
            )),
            () if !it.has_list => Some(format!(
                "Patroni on {host} knows only {has}, and not from a list in its file that can be updated: once {} can be \
                 used (`quorate add` adds a member), set its endpoints to that, and restart it while its cluster is paused",
                staying.join(", ")
            )),
            () => operations::restartable(it).err().map(|refusal| refusal.to_string()),
        }
    };
    others(clients).filter_map(why).chain(unlisted(clients)).collect()
}

/// The same if the members get these endpoints instead of their present ones.
pub fn cut_off_by_move(clients: &Clients, known: &Known, new: &[String], has_tls: bool) -> Vec<String> {
    let follows =
        |it: &Patroni| it.knows_config && it.has_tls == has_tls && it.reaches(known, &it.endpoints, new);
    let why = |it: &Patroni| {
        format!(
            "Patroni on {} has not started with the new URLs: set its endpoints to {} and its protocol to {}, and restart it \
             while its cluster is paused",
            it.host,
            new.join(", "),
            if has_tls { "https" } else { "http" }
        )
    };
    others(clients).filter(|it| !follows(it)).map(why).chain(unlisted(clients)).collect()
}

/// The same if the CA is replaced in one run.
pub fn cut_off_by_ca(clients: &Clients, apps: &[App]) -> Vec<String> {
    let hosts = others(clients).map(|it| &it.host).chain(clients.unlisted.iter().map(|it| &it.address));
    let hosts = hosts.cloned().collect::<Vec<_>>().join(", ");
    let apps = apps.iter().map(|app| app.name.as_str()).collect::<Vec<_>>().join(", ");
    let why = |(kind, names): (&str, String)| {
        format!(
            "{kind} {names} would not get the new CA: use three runs, with -e etcd_cert=ca_trust, ca_issue and ca_drop, and \
         give it the CA after the first, and a new certificate after the second"
        )
    };
    [("Patroni on", hosts), ("The application", apps)]
        .into_iter()
        .filter(|(_, names)| !names.is_empty())
        .map(why)
        .collect()
}

/// The same if authentication is turned on.
pub fn cut_off_by_auth(clients: &Clients) -> Vec<String> {
    let why = |patroni: &Patroni| {
        format!(
            "Patroni on {} has not started with a login: give it the name and the password of a user in etcd_users, and a \
             certificate without a common name, and restart it while its cluster is paused",
            patroni.host
        )
    };
    others(clients)
        .filter(|patroni| patroni.user.is_none() || !patroni.knows_config)
        .map(why)
        .chain(unlisted(clients))
        .collect()
}

/// The running Patronis whose files no role writes.
fn others(clients: &Clients) -> impl Iterator<Item = &Patroni> {
    clients.patronis.iter().filter(|it| it.runs() && !it.managed)
}

fn unlisted(clients: &Clients) -> impl Iterator<Item = String> {
    clients.unlisted.iter().map(|it| {
        format!(
            "Patroni at {} ({}) cannot be updated: its host has to be in the group etcd_clients and to answer, and a \
             systemd unit has to run it",
            it.address, it.key
        )
    })
}

#[cfg(test)]
mod tests {
    use super::super::Unlisted;
    use super::super::fixture::{clients, known, names};
    use super::*;

    /// An imported Patroni on the host `a`, which also has the name `store`.
    fn patroni(endpoints: &str) -> Patroni {
        let (endpoints, addresses) = (names(endpoints), vec![("store".into(), "a".into())]);
        Patroni {
            host: "a".into(),
            managed: false,
            has_list: true,
            endpoints,
            addresses,
            ..clients().patronis.remove(0)
        }
    }

    fn only(patroni: Patroni) -> Clients {
        Clients { patronis: vec![patroni], ..Clients::default() }
    }

    #[test]
    fn list_gains_and_loses_members() {
        for (has, members, gets) in [
            ("store:1", "a:1 b:1", Some("store:1 b:1")),
            ("store:1 gone:1", "b:1", Some("b:1")),
            ("localhost:1", "b:1", Some("b:1")),
            ("b:1 store:1", "a:1 b:1", None),
            ("localhost:1", "a:1 b:1", None),
            ("proxy:1", "b:1", None),
        ] {
            assert_eq!(endpoints(&patroni(has), &known(), &names(members)), gets.map(names), "{has}");
        }
    }

    #[test]
    fn patroni_that_cannot_follow_is_cut_off() {
        let why = |clients: Clients| cut_off(&clients, &known(), &names("b:1")).concat();
        assert_eq!(why(only(patroni("store:1"))), "");
        assert_eq!(why(only(Patroni { has_list: false, ..patroni("a:1 b:1") })), "");
        assert!(why(only(Patroni { has_list: false, ..patroni("store:1") })).contains("knows only store:1"));
        assert!(why(only(Patroni { keeps_postgres: false, ..patroni("a:1") })).contains("KillMode"));
        assert!(why(only(patroni("proxy:1"))).contains("no member's (proxy:1)"));
        let unlisted = vec![Unlisted { key: "/k".into(), address: "x".into() }];
        assert!(why(Clients { unlisted, ..clients() }).starts_with("Patroni at x (/k) cannot be updated"));
    }

    #[test]
    fn authentication_waits_for_the_login_of_an_imported_patroni() {
        let is_cut_off = |user: Option<&str>| {
            !cut_off_by_auth(&only(Patroni { user: user.map(Into::into), ..patroni("a:1") })).is_empty()
        };
        assert!(is_cut_off(None) && !is_cut_off(Some("db")));
    }

    #[test]
    fn move_waits_for_a_restart_with_the_new_urls() {
        let follows = |it, has_tls| cut_off_by_move(&only(it), &known(), &names("a:2"), has_tls).is_empty();
        assert!(follows(patroni("a:2"), false));
        assert!(!follows(patroni("a:2"), true) && !follows(patroni("a:1"), false));
        assert!(!follows(Patroni { knows_config: false, ..patroni("a:2") }, false));
    }
}
