//! The remedies for what etcd and Patroni have really printed. See `tests/recorded/README.md`.

#[path = "../../../../tests/recorded/recordings.rs"]
mod recordings;

use quorate_planner::clients::Obstacle;
use quorate_planner::remedies::{OF_CLIENTS, OF_ETCD, OF_REQUESTS, find};
use recordings::Recording;

#[test]
fn errors_of_etcd_have_their_remedies() {
    for etcd in Recording::all("etcd") {
        for (situation, remedy) in [
            ("empty certificate", "put back that key"),
            ("key of another certificate", "put back that key"),
            ("name not in initial-cluster", "each member once"),
            ("URL twice in initial-cluster", "each member once"),
            ("URL missing in initial-cluster", "each member once"),
            ("other URL in initial-cluster", "each member once"),
            ("join with too many members", "member add"),
            ("join with another member", "member add"),
            ("nobody to join", "members that run"),
            ("no advertised URL", "advertise-client-urls"),
            ("name in a listen URL", "0.0.0.0"),
            ("wrong value", "correct the value"),
            ("wrong scheme", "correct the value"),
            ("wrong type in the file", "correct the value"),
            ("stray word", "correct the value"),
            ("directory of a proxy", "`proxy`"),
            ("https without a certificate", "for each https URL"),
            ("peers' https without a certificate", "for each https URL"),
            ("no SRV records", "correct that name"),
            ("discovery beside initial-cluster", "for discovery"),
            ("data in use", "the other etcd"),
            ("port in use", "only one program"),
            ("foreign address", "an address that its host has"),
            ("full disk", "make room"),
            ("read-only disk", "check the mount"),
            ("data of another user", "give its user access"),
            ("peer of another CA", "the same CA"),
            ("peer without clientAuth", "serverAuth and clientAuth"),
            ("peer with another address", "with this address"),
            ("peer with only a name", "with this address"),
            ("peer with another CN", "peer-cert-allowed-cn"),
            ("peer without TLS", "the same scheme"),
            ("join by https at a port without TLS", "the same scheme"),
            ("join by http at a proxy with TLS", "the same scheme"),
            ("join at an address that the certificate lacks", "with this address"),
            ("join with a failing resolver", "correct that name"),
            ("unknown token of discovery", "for discovery"),
            ("discovery does not serve", "for discovery"),
            ("log in use", "the other etcd"),
            ("database of another user", "give its user access"),
            ("variable in a value", "write the value itself"),
            ("variable of a pod in a value", "write the value itself"),
        ] {
            let messages = etcd.lines(situation).iter().filter_map(|line| quorate_host::log::parse(line));
            let found: Vec<_> = messages.filter_map(|(.., text)| find(OF_ETCD, &text)).collect();
            let are_right = !found.is_empty() && found.iter().all(|it| it.contains(remedy));
            assert!(are_right, "{}: {situation}: {found:?}", etcd.name);
        }
        // 3.4 with zap crashes instead.
        let found = find(OF_ETCD, &etcd.text("log at a mount point"));
        let has_remedy = found.is_some_and(|it| it.contains("below the mount point"));
        assert_eq!(has_remedy, etcd.name != "etcd 3.4", "{}: {found:?}", etcd.name);
    }
}

#[test]
fn errors_of_patroni_have_their_remedies() {
    for patroni in Recording::all("patroni") {
        for (situation, remedy) in [
            ("no data and no leader", "it has no data"),
            ("tag nofailover", "nofailover"),
            ("no watchdog", "watchdog.mode"),
            ("pre_promote fails", "pre_promote"),
            ("replica is behind", "start the former primary"),
            ("data of another cluster", "another PostgreSQL cluster"),
            ("no store", "python-etcd"),
            ("unknown name of etcd", "correct that name"),
            ("no programs", "bin_dir"),
            ("no programs in PATH", "bin_dir"),
            ("data but no programs", "bin_dir"),
            ("other files in data_dir", "an empty directory"),
            ("no watchdog at the first start", "watchdog.mode"),
            ("older timeline", "start the former primary"),
            ("data_dir at a mount point", "lost+found"),
            ("data_dir in a folder of root", "give its user access"),
            ("closed data_dir", "give its user access"),
            ("data_dir of root", "the privileges"),
            ("no postgres", "bin_dir"),
            ("no postgres in PATH", "bin_dir"),
            ("postgres of another architecture", "the architecture of its host"),
            ("no packages", "install that package"),
        ] {
            let found = patroni.lines(situation).iter().rev().find_map(|line| find(OF_CLIENTS, line));
            assert!(found.is_some_and(|it| it.contains(remedy)), "{}: {situation}: {found:?}", patroni.name);
        }
        assert_eq!(find(OF_CLIENTS, &patroni.text("optional watchdog")), None, "{}", patroni.name);
    }
}

/// A repeated request fails with the words of the C library, as that of Patroni does.
#[test]
fn errors_of_the_network_have_their_remedies() {
    for patroni in Recording::all("patroni") {
        for (situation, remedy) in
            [("no route to etcd", "open the way"), ("no resolver", "correct that name")]
        {
            let found = find(OF_REQUESTS, &patroni.text(situation));
            assert!(found.is_some_and(|it| it.contains(remedy)), "{}: {situation}: {found:?}", patroni.name);
        }
    }
}

#[test]
fn log_of_patroni_shows_what_keeps_it_from_etcd() {
    for patroni in Recording::all("patroni") {
        for (situation, obstacle) in [
            ("no etcd", None),
            ("no login", Some(Obstacle::NoLogin)),
            ("no v2 API", Some(Obstacle::NoGateway)),
            ("missing certificate", Some(Obstacle::Unreadable)),
            ("unreadable key", Some(Obstacle::Unreadable)),
            ("etcd of another CA", Some(Obstacle::Distrusts)),
            ("certificate of another CA", Some(Obstacle::Rejected)),
            ("no certificate", Some(Obstacle::Rejected)),
            ("etcd of another CA, with pyOpenSSL", Some(Obstacle::Distrusts)),
            ("certificate of another CA, with pyOpenSSL", Some(Obstacle::Rejected)),
            ("no certificate, with pyOpenSSL", Some(Obstacle::Rejected)),
            ("newest etcd, certificate of another CA", Some(Obstacle::Rejected)),
            ("newest etcd, certificate of another CA, with pyOpenSSL", Some(Obstacle::Rejected)),
            ("newest etcd, no certificate", Some(Obstacle::Rejected)),
            ("newest etcd, no certificate, with pyOpenSSL", Some(Obstacle::Rejected)),
            ("certificate with a CN", Some(Obstacle::CommonName)),
        ] {
            assert_eq!(Obstacle::in_log(&patroni.text(situation)), obstacle, "{}: {situation}", patroni.name);
        }
    }
}
