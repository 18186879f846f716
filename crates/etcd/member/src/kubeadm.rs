//! The certificates of a control plane of kubeadm, besides those of etcd.

use base64::Engine as _;
use quorate_pki::cert::Certificate;
use quorate_value::FileId;
use std::path::Path;

/// The directory of kubeadm's files.
const DIRECTORY: &str = "/etc/kubernetes";

/// The kubelet renews it by itself, at the latest when a tenth of its time is left.
const KUBELET: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

const FILES: [&str; 9] = [
    "pki/ca.crt",
    "pki/front-proxy-ca.crt",
    KUBELET,
    "pki/apiserver.crt",
    "pki/apiserver-kubelet-client.crt",
    "pki/front-proxy-client.crt",
    "admin.conf",
    "controller-manager.conf",
    "scheduler.conf",
];

/// When the first of them expires, in seconds since 1970, and its file.
pub fn first_end() -> Option<(i64, String)> {
    let end = |name: &&str| {
        let path = Path::new(DIRECTORY).join(name);
        let text = std::fs::read_to_string(&path).ok()?;
        let pem = if name.ends_with(".conf") { in_kubeconfig(&text)? } else { text.into_bytes() };
        let Certificate { not_before, not_after, .. } = Certificate::load(&pem).ok()?;
        let renews_itself =
            *name == KUBELET && not_after - quorate_pki::times::now() > (not_after - not_before).max(0) / 10;
        (!renews_itself).then(|| (not_after, path.display().to_string()))
    };
    FILES.iter().filter_map(end).min_by_key(|(end, _)| *end)
}

fn in_kubeconfig(text: &str) -> Option<Vec<u8>> {
    let root = quorate_yaml::parse(text, FileId::default()).ok()?.root.to_value();
    let user = root.get("users")?.as_list()?.first()?.get("user")?;
    base64::engine::general_purpose::STANDARD.decode(user.get("client-certificate-data")?.as_str()?).ok()
}
