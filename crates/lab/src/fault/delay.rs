//! Network delays: a relay process receives every frame of a host and sends it later.
//!
//! This is needed on kernels without netem. The host's veth moves from the lab's bridge to a separate bridge (`d<n>`).
//! The relay connects the two bridges through two tap devices, `i<n>` on the separate one and `o<n>` on the lab's.

use crate::command;
use crate::error::IoContext;
use crate::paths::Paths;
use crate::state::LabHost;
use crate::{LabError, Result, cgroup};
use std::ffi::OsString;
use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

pub(crate) fn bridge(host: &LabHost) -> String {
    format!("d{}", host.index)
}

pub(crate) fn inner_tap(host: &LabHost) -> String {
    format!("i{}", host.index)
}

pub(crate) fn outer_tap(host: &LabHost) -> String {
    format!("o{}", host.index)
}

fn cgroup_of(paths: &Paths, host: &LabHost) -> Result<PathBuf> {
    Ok(cgroup::labs()?.join(&paths.lab).join(format!("relay-{}", host.index)))
}

/// Delays every frame of the host by this time, in both directions. `helper` is the command that runs the relay.
pub(crate) fn set(paths: &Paths, host: &LabHost, milliseconds: u32, helper: &[OsString]) -> Result<()> {
    clear(paths, host)?;
    let (bridge, inner, outer) = (bridge(host), inner_tap(host), outer_tap(host));
    let batch = format!(
        "link add {bridge} type bridge forward_delay 0 mcast_snooping 0\nlink set {bridge} up\n\
         tuntap add dev {inner} mode tap\nlink set {inner} master {bridge} up\n\
         tuntap add dev {outer} mode tap\nlink set {outer} master br0 up\n"
    );
    command::run_with_input("ip", &["-n", &paths.netns(), "-batch", "-"], &batch)?;

    let cg = cgroup_of(paths, host)?;
    cgroup::make(&cg)?;
    let log_path = paths.run.join(format!("relay-{}.log", host.index));
    let log = fs::File::create(&log_path).at("write", &log_path)?;
    let started = command::program("setsid")
        .arg("--fork")
        .arg("nsenter")
        .arg(format!("--net={}", paths.netns_path().display()))
        .args(helper)
        .arg("relay")
        .arg(cg.join("cgroup.procs"))
        .args([&inner, &outer])
        .arg(milliseconds.to_string())
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(log)
        .status()
        .at("start", "setsid")?;
    // a tap device has a carrier only while the relay has it open
    let joined = || {
        let netns = paths.netns();
        let show = command::run("ip", &["-n", &netns, "-o", "link", "show", "up", "dev", &outer]);
        show.is_ok_and(|text| text.contains("LOWER_UP")) && cgroup::has_processes(&cg)
    };
    if !started.success() || !cgroup::wait_for(Duration::from_secs(5), joined) {
        let why = command::tail(&log_path, 3);
        clear(paths, host)?;
        return Err(LabError::Unavailable { what: "a delay", why });
    }
    attach(paths, host, &bridge)
}

/// Removes the delay, and connects the host to the lab's bridge again.
pub(crate) fn clear(paths: &Paths, host: &LabHost) -> Result<()> {
    attach(paths, host, "br0")?;
    let cg = cgroup_of(paths, host)?;
    cgroup::kill(&cg)?;
    cgroup::remove(&cg)?;
    for device in [inner_tap(host), outer_tap(host), bridge(host)] {
        // these devices exist only while there is a delay
        drop(command::run("ip", &["-n", &paths.netns(), "link", "del", &device]));
    }
    Ok(())
}

/// Whether the relay runs.
pub(crate) fn is_active(paths: &Paths, host: &LabHost) -> Result<bool> {
    Ok(cgroup::has_processes(&cgroup_of(paths, host)?))
}

/// Connects the host's veth to this bridge, now and at its next boot.
fn attach(paths: &Paths, host: &LabHost, bridge: &str) -> Result<()> {
    let file = paths.host_run(&host.id()).join("bridge");
    fs::write(&file, bridge).at("write", &file)?;
    // a host that is off has no veth; its launcher reads the file at the next boot
    drop(command::run("ip", &["-n", &paths.netns(), "link", "set", &host.port(), "master", bridge]));
    Ok(())
}
