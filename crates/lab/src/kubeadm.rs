//! Makes the hosts of a lab a control plane of kubeadm, with the real kubelet, containerd and API server.
//!
//! The steps are shell scripts in `assets/kubeadm`. They get Kubernetes from conda-forge, and build the images from its programs.

use crate::command::{program, search_path, tail};
use crate::error::IoContext as _;
use crate::{Lab, LabError, Result, paths};
use std::fs;
use std::path::Path;

const ASSETS: [(&str, &str); 6] = [
    ("steps.sh", include_str!("../assets/kubeadm/steps.sh")),
    ("programs", include_str!("../assets/kubeadm/programs")),
    ("newer-etcd", include_str!("../assets/kubeadm/newer-etcd")),
    ("container-packages", include_str!("../assets/kubeadm/container-packages")),
    ("node.yml", include_str!("../assets/kubeadm/node.yml")),
    ("kubeadm.yml", include_str!("../assets/kubeadm/kubeadm.yml")),
];

/// Checks that Kubernetes has been downloaded, or can be.
pub fn check_kubeadm() -> Result<()> {
    let has_micromamba = search_path().iter().any(|folder| folder.join("micromamba").exists());
    let is_there = paths::data_dir()?.join("kubernetes/releases").exists();
    if has_micromamba || is_there { Ok(()) } else { Err(LabError::NoMicromamba) }
}

impl Lab {
    /// Makes these hosts control-plane nodes, unless they are. `quorate` is the program. Prints progress to standard error.
    pub fn kubeadm(&self, hosts: &[String], quorate: &Path) -> Result<()> {
        let state = self.state()?;
        let hosts = hosts.iter().map(|name| state.host(&self.paths, name)).collect::<Result<Vec<_>>>()?;
        let base = state.base_of(hosts.first().ok_or(LabError::NoHosts)?);
        let (assets, log) = (self.paths.run.join("kubeadm"), self.paths.run.join("kubeadm.log"));
        fs::create_dir_all(&assets).at("create", &assets)?;
        for (name, text) in ASSETS {
            fs::write(assets.join(name), text).at("write", assets.join(name))?;
        }
        let status = program("bash")
            .args([
                "-o",
                "pipefail",
                "-c",
                ". ./steps.sh; stacked \"$@\" 3>&2 >../kubeadm.log 2>&1 </dev/null",
                "bash",
            ])
            .args(hosts.iter().map(|host| host.ip().to_string()))
            .current_dir(&assets)
            .envs([("quorate", quorate), ("cache", &paths::data_dir()?), ("base", base)])
            .env("lab", self.name())
            .status()
            .at("run", "bash")?;
        if status.success() { Ok(()) } else { Err(LabError::Kubeadm { tail: tail(&log, 15), log }) }
    }
}
