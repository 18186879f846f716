//! Tests of the steps that concern a member through its files or its container runtime.

use super::tests::effects;
use super::*;

/// The combined effect: `stop`, `restart`, `restart~` if the step returns before it takes effect, or nothing. `M` in
/// the arguments stands for the directory of the manifests.
fn effect(runtime: &str, module: &str, args: &[(&str, &str)]) -> &'static str {
    let mut all = Dict::new();
    for (name, value) in args {
        all.insert(*name, value.replace('M', "/etc/kubernetes/manifests"));
    }
    let paths = ["/data/etcd", "/var/lib/etcd", MANIFEST].map(str::to_owned);
    let action = combined_action(&effects(runtime, module, &all), &[], &paths);
    match action.map(|action| (action.kind, action.returns_early)) {
        None => "",
        Some((DetectedEffect::Stop, _)) => "stop",
        Some((DetectedEffect::Restart, false)) => "restart",
        Some((DetectedEffect::Restart, true)) => "restart~",
        Some(_) => "other",
    }
}

fn check(runtime: &str, expected: &str, scripts: &[&str]) {
    let differs = |script: &&&str| effect(runtime, "shell", &[("cmd", script)]) != expected;
    let wrong: Vec<_> = scripts.iter().filter(differs).collect();
    assert!(wrong.is_empty(), "not `{expected}` with {runtime}: {wrong:#?}");
}

#[test]
fn removing_manifest_or_data_stops_a_static_pod() {
    check(
        "staticpod",
        "stop",
        &[
            "mv M/etcd.yaml /root/",
            "mv -t /root M/etcd.yaml",
            "mv M/*.yaml /root/",
            "mv M/{etcd,kube-apiserver}.yaml /root/",
            "mv M /root/",
            "mv $(ls M/e*) /root/",
            "cd M && mv etcd.yaml ..",
            "cd /etc/kubernetes; rm manifests/e*",
            "d=M; rm -f \"${d}/etcd.yaml\"",
            "for f in kube-apiserver etcd; do mv M/$f.yaml /tmp; done",
            "for f in M/*; do mv $f /tmp; done",
            "mv M/$name /tmp",
            "ls M/*.yaml | xargs -I{} mv {} /tmp",
            "find M -name '*.yaml' -exec mv {} /tmp \\;",
            "find /var/lib/etcd -type f -delete",
            "cd /var/lib/etcd && rm -rf *",
            "rm /var/lib/etcd/member/snap/db",
            "rm -rf /var/lib/etcd/default",
            "kubeadm reset -f",
            "sudo kubeadm --v=5 reset phase remove-etcd-member",
            "systemctl stop etcd; truncate -s 0 /var/lib/etcd/member/snap/db",
        ],
    );
}

#[test]
fn purges_searches_and_overwrites_count_as_deletions() {
    let deletes =
        |module, args: Dict| effects("systemd", module, &args).iter().any(crate::last_copy::is_deletion);
    for (script, expected) in [
        ("find /data -mindepth 1 -delete", true),
        ("find /data -type f -exec rm {} +", true),
        ("apt-get -y purge etcd-server", true),
        ("apt remove --purge etcd-server", true),
        ("dpkg -P etcd-server", true),
        ("dd if=/dev/zero of=/var/lib/etcd/member/snap/db", true),
        ("truncate -s 0 /data/etcd/member/snap/db", true),
        (": >/data/etcd/member/snap/db", true),
        ("find /data -mtime +30 -delete", false),
        ("find /var -type l -delete", false),
        ("apt-get remove etcd-server", false),
        ("apt-get -s purge etcd-server", false),
        ("apt-get purge etcd-client", false),
        ("date >/data/etcd/notes", false),
    ] {
        assert_eq!(deletes("shell", dict! {"cmd" => script}), expected, "{script}");
    }
    for purge in [true, false] {
        assert_eq!(
            deletes("apt", dict! {"name" => "etcd-server", "state" => "absent", "purge" => purge}),
            purge
        );
    }
}

#[test]
fn unknown_commands_that_name_the_member_may_stop_it() {
    check(
        "staticpod",
        "restart~",
        &[
            "sed -i s/10000/5000/ M/etcd.yaml",
            "cp /root/etcd.yaml M/etcd.yaml",
            "cp /root/etcd.yaml M/",
            "cp M/etcd.yaml M/etcd.yaml.bak",
            "rsync -a /backup/ M",
            "tar xf /root/all.tar -C /etc/kubernetes",
            "echo '# x' >>M/etcd.yaml",
            "cat /root/new | tee M/etcd.yaml",
            "yq -i '.a = 1' M/etcd.yaml",
            "python3 -c \"open('M/etcd.yaml', 'w')\"",
            "/usr/local/bin/tune --file=M/etcd.yaml",
            "mv M/etcd.yaml /root; sleep 20; mv /root/etcd.yaml M",
            "kubeadm init phase etcd local",
            "ctr -n k8s.io tasks kill 3f2a",
            "pkill containerd-shim",
        ],
    );
    check(
        "staticpod",
        "restart",
        &[
            "kubeadm upgrade node",
            "kubeadm upgrade apply v1.34.3 -y",
            "crictl ps --name etcd -q | xargs crictl stop",
            "crictl ps -q | xargs -r crictl stop",
            "crictl pods | grep kube-system | cut -c-13 | xargs crictl stopp",
            "crictl rmp -fa",
            "crictl stop 3f2a",
            "chown -R root /var/lib/etcd",
            "bash /root/reset.sh /var/lib/etcd",
        ],
    );
    check(
        "docker",
        "restart",
        &["docker stop $(docker ps -q)", "docker rm -f 3f2a9c", "docker compose down"],
    );
}

#[test]
fn commands_that_read_or_concern_others_are_no_stop() {
    check(
        "staticpod",
        "",
        &[
            "cat M/etcd.yaml | grep image: >/tmp/image",
            "sed -n 1,5p M/etcd.yaml",
            "cp M/etcd.yaml /root/",
            "cp -a /var/lib/etcd/member /backup/",
            "tar czf /backup/etcd.tgz /var/lib/etcd M",
            "du -sh /var/lib/etcd; ls -l M; test -f M/etcd.yaml",
            "etcdctl snapshot save /var/lib/etcd/snapshot.db && mv /var/lib/etcd/snapshot.db /backup",
            "find /var/lib/etcd -name '*.bak' -delete",
            "find M -type f -exec sha256sum {} +",
            "chown -R etcd:etcd /var/lib/etcd; chmod 0700 /var/lib/etcd; chmod 600 M/*",
            "mv M/kube-*.yaml /root/",
            "cp /root/kube-vip.yaml M/",
            "rm M/etcd.yaml.bak",
            "cd M && sed -i s/a/b/ kube-apiserver.yaml",
            "cd /var/lib/etcd; du -s .; cd /tmp/build; rm -rf *",
            "cat >/etc/backup.conf <<END\nsource: /var/lib/etcd\nEND\nsystemctl restart backup",
            "sh -c 'df \"$1\"' sh /var/lib/etcd",
            "tar xzf /tmp/tools.tgz -C /",
            "cd /etc/kubernetes; tar xf keys.tar -C /tmp",
            "d=$(mktemp -d); rm -rf $d/* $(pwd)/*",
            "rm -rf $(find /var -name '*.tmp'); grep -rl old /var/lib | xargs rm",
            "kubeadm upgrade plan",
            "kubeadm certs renew all",
            "kubeadm token create --print-join-command",
            "kubeadm init phase upload-certs --upload-certs",
            "kubeadm upgrade node phase kubelet-config",
            "kubeadm reset --dry-run",
            "crictl ps -a; crictl logs 3f2a; crictl rmi --prune; crictl rm -a",
            "crictl pods --name 'kube-apiserver*' -q | xargs -I% -r bash -c 'crictl stopp % && crictl rmp %'",
            "ctr -n k8s.io images rm old:1",
            "systemctl restart containerd kubelet",
        ],
    );
    check(
        "docker",
        "",
        &["docker stop -t 100 web", "docker ps -q -f name=k8s_kube-proxy | xargs docker rm -f"],
    );
    check("systemd", "", &["kubeadm reset -f", "crictl rmp -fa", "mv M/*.yaml /root/"]);
}

#[test]
fn any_module_that_writes_the_manifest_restarts_the_pod() {
    for (module, args, expected) in [
        ("lineinfile", &[("path", "M/etcd.yaml")][..], "restart~"),
        ("community.general.xml", &[("dest", "M//etcd.yaml")], "restart~"),
        ("template", &[("src", "pod.j2"), ("dest", "M/etcd.yaml")], "restart~"),
        ("copy", &[("src", "files/etcd.yaml"), ("dest", "M")], "restart~"),
        ("unarchive", &[("dest", "/etc/kubernetes")], "restart~"),
        ("file", &[("path", "M"), ("state", "absent")], "stop"),
        ("command", &[("cmd", "mv etcd.yaml .."), ("chdir", "M")], "stop"),
        ("copy", &[("src", "kube-vip.yaml"), ("dest", "M/")], ""),
        ("file", &[("path", "M/etcd.yaml"), ("mode", "0600")], ""),
        ("file", &[("path", "/var/lib/etcd"), ("state", "directory")], ""),
        ("slurp", &[("path", "M/etcd.yaml")], ""),
        ("lineinfile", &[("path", "M/kube-apiserver.yaml")], ""),
    ] {
        assert_eq!(effect("staticpod", module, args), expected, "{module} {args:?}");
    }
}

#[test]
fn variables_that_grow_do_not_take_much_memory() {
    let script = format!("a={{x,y}}/$a; {} rm -rf /tmp/$a", "a=$a$a$a;".repeat(200));
    assert_eq!(effect("staticpod", "shell", &[("cmd", &script)]), "");
}
