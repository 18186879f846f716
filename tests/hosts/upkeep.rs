//! The modules, the order of the tasks of an upgrade, and playbooks without a cluster.

use crate::site::Site;

pub(crate) const CASES: &[crate::Case] = crate::cases![
    modules_change_only_what_differs,
    upgrade_host_by_host,
    every_playbook_says_that_nobody_answers
];

fn modules_change_only_what_differs() {
    let site = Site::with_cluster(3, "");
    site.write("modules.yml", include_str!("modules.yml"));
    site.here("quorate play modules.yml -i inventory.yml");
}

fn upgrade_host_by_host() {
    let site = Site::with_cluster(4, "");
    // the controller's own network leads to the packages
    let mut download = std::process::Command::new(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/crates/lab/assets/kubeadm/newer-etcd"
    ));
    assert!(download.arg(site.folder().join("debs")).status().expect("the script").success());
    let packages = r#"-e "{etcd_debs: [$(ls $PWD/debs/*.deb | paste -sd,)]}""#;
    site.refuses("etcd-upgrade -e etcd_version=3.6", "more than one minor");
    site.refuses(
        "etcd-upgrade -e etcd_version=3.3",
        "cannot be downgraded to 3.3.*restore a snapshot.*Nothing was changed",
    );
    let upgrade = format!("etcd-upgrade -e etcd_version=3.5 {packages}");
    site.under_load("$A $B $C", || {
        // a host that boots meanwhile must not come back with the next release
        let run = site.play(&upgrade);
        let is_install = |line: &str| line.contains("Install packages from the controller");
        let tasks = run
            .text
            .lines()
            .filter(|line| line.starts_with("TASK") && (is_install(line) || line.contains(" is back")));
        assert_eq!(tasks.map(is_install).collect::<Vec<_>>(), [true, false].repeat(3), "{}", run.text);
    });
    assert_eq!(site.etcdctl("endpoint status --cluster").count(r", 3\.5\."), 3);
    site.changes_nothing(&upgrade);
    site.refuses("etcd-upgrade -e etcd_version=3.4", "cannot be downgraded to 3.4.*quorate backups");
    // the repositories of a new host have the older release
    site.list("$A $B $C $D", "");
    site.try_play("etcd-add -l $D").fails().says("etcd accepts no member with an older release");
    site.is_whole("$A $B $C");
    site.play(&format!("etcd-add -l $D {packages}"));
    site.is_whole("$A $B $C $D");
}

fn every_playbook_says_that_nobody_answers() {
    let site = Site::with_cluster(3, "");
    site.play("etcd -t etcd_purge");
    for (line, words) in [
        ("etcd-restart", "no host .*has .*data"),
        ("etcd-check", "no quorum.*connection refused"),
        ("etcd-alarm", "no quorum"),
        ("etcd-defrag", "no member .*answers"),
        ("etcd-cert", "has no etcd"),
        ("etcd-upgrade -e etcd_version=3.5", "no host .*has .*data"),
        ("etcd-backup", "no member answers"),
    ] {
        site.refuses(line, words);
    }
}
