//! The commands that only show something on a member's host.

use quorate_host::Runtime;

use super::word;
use crate::setup::Setup;
use crate::treatment::Look;

pub(super) fn command(setup: &Setup, look: &Look) -> String {
    match look {
        Look::Log => log(setup),
        Look::RecentJournal => "journalctl --since -10min --no-pager".to_owned(),
        Look::Unit => format!("systemctl status --no-pager {}", word(&setup.launcher.name)),
        Look::Command => "pgrep -a etcd".to_owned(),
        Look::Starter => {
            format!("grep -rlsF -e {} /etc /opt /root /usr/local", word(&setup.data().unwrap_or_default()))
        }
        Look::Programs => "find / -xdev -name \"etcd*\" -type f -perm -100".to_owned(),
        Look::Release(program) => format!("{} --version", word(program)),
        Look::Listing(path) => format!("ls -l {}", word(path)),
        Look::Line { text, file } => format!("grep -nF -e {} {}", word(text), word(file)),
        Look::Copies(path) => {
            format!("find / -xdev -name {}", word(&format!("{}*", path.rsplit('/').next().unwrap_or(path))))
        }
        Look::Difference(one, other) => format!("diff {} {}", word(one), word(other)),
        Look::Certificate(path) => format!("openssl x509 -noout -text -in {}", word(path)),
        Look::KubeadmCertificates => "kubeadm certs check-expiration".to_owned(),
        Look::Addresses => "ip -brief address".to_owned(),
        Look::Listener(port) => format!("ss -ltnp sport = :{port}"),
        Look::Clients(port) => format!("ss -tnpi sport = :{port}"),
        Look::Resolution { name } => format!("getent hosts {}", word(name)),
        Look::Path { address, port } => {
            format!("tracepath -n -p {port} {0} || ip route get {0}", word(address))
        }
        Look::Processes => "ps -ef --forest".to_owned(),
        Look::Memory => "ps -eo rss,pid,comm --sort -rss".to_owned(),
        Look::Steal => "vmstat 1 10".to_owned(),
        Look::Disks => "df -hT".to_owned(),
        Look::Mount(point) => format!("findmnt {}", word(point)),
        Look::Inodes(mount) => format!("du --inodes -x -d 3 -t 1000 {}", word(mount)),
        Look::Usage { mount, size } => {
            format!("du -axh -d 3 -t {}M {}", (size / (20 << 20)).clamp(1, 100), word(mount))
        }
    }
}

fn log(setup: &Setup) -> String {
    let name = word(&setup.launcher.name);
    match (setup.launcher.runtime, setup.launcher.running.as_ref().and_then(|it| it.output.as_ref())) {
        (_, Some(file)) => format!("tail -n 50 {}", word(file)),
        (Runtime::Systemd, _) => format!("journalctl -u {name} -n 50 --no-pager"),
        (Runtime::Docker, _) => format!("docker logs --tail 50 {name}"),
        (Runtime::Podman, _) => format!("podman logs --tail 50 {name}"),
        (Runtime::StaticPod | Runtime::StatefulSet, _) => {
            "sh -c \"tail -n 50 /var/log/pods/kube-system_etcd*/*/*.log\"".to_owned()
        }
        (Runtime::Process, _) => "journalctl -g etcd -n 50 --no-pager".to_owned(),
    }
}
