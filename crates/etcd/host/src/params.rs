//! The parameters that modules on hosts and on the controller share.

use quorate_module::spec::{Param, ParamType};

/// The parameters that describe how a member's process runs.
pub const PROCESS: &[Param] = &[
    Param::str("runtime")
        .default_str("systemd")
        .choices(&["systemd", "podman", "docker", "staticpod", "statefulset", "process"])
        .doc("What runs etcd. `statefulset` is only for the module `etcd_pod`."),
    Param::str("name").default_str("etcd").doc("Name of the unit or container, path of the static pod's manifest, or prefix of a plain process."),
    Param::str("image").doc("Image of the container."),
    Param::list("argv", ParamType::Str).doc("Program and arguments for a new container."),
    Param::list("mounts", ParamType::Str).doc("Mounts of the container, in the format of `--volume`."),
    Param::str("network").default_str("host").doc("Network of the container."),
    Param::str("restart").default_str("always").doc("Restart policy of the container."),
    Param::list("options", ParamType::Str).doc("Additional options for `podman create` or `docker create`."),
    Param::new("like", ParamType::Dict).doc(
        "A process as `etcd_live` returns it. If this host has no container or manifest yet, the new one is an exact copy of it, with all its privileges. For processes of other hosts, prefer `like_most`.",
    ),
    Param::new("swap", ParamType::Dict).doc("Words to replace in `like`, each with its value for this host."),
    Param::list("like_most", ParamType::Dict).doc(
        "Processes of members on other hosts, each as `process.shape` in the result of `etcd_live`. If this host has no container or manifest yet, the new one gets what most of them have in common: image, flags, network, limits, and mounts of directories of etcd and its certificates. `swap` in a process contains words to replace, each with its value for this host.",
    ),
    Param::new("flags", ParamType::Dict).doc("Flags to set for etcd, in containers and pods that Quorate did not create. An empty value removes its flag. For a container of Compose, they are written into its file."),
    Param::str("mark").doc("Shell command that prints the settings with which etcd starts. Its output is written to `/run/etcd/started`."),
];
