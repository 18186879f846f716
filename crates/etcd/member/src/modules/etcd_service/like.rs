//! Settings for the process of a new member, from those that the members on other hosts have.
//!
//! In: the settings that these hosts report, adapted to this host. Out: those that most of them have in common, as far
//! as a member needs them.
//!
//! **Invariant:** a host never decides what runs on another one: a new container gets etcd's program, no additional
//! privileges, and no directories except those of etcd and its certificates.

use super::container::ContainerSpec;
use std::path::{Component, Path};

/// Directories with certificates, which a container may read.
const CERTIFICATES: &[&str] = &["/etc/kubernetes", "/etc/ssl", "/etc/pki", "/usr/share/ca-certificates"];
/// Options of `create` that give a container no additional privileges.
const OPTIONS: &[&str] = &[
    "--label=io.rancher.rke.",
    "--publish=",
    "--add-host=",
    "--memory=",
    "--memory-reservation=",
    "--cpu",
    "--ulimit=",
    "--log-driver=",
    "--log-opt=max-",
    super::manifest::PROBE,
];
/// Flags with paths that etcd needs from the host.
const PATHS: &[&str] = &[
    "data-dir",
    "wal-dir",
    "trusted-ca-file",
    "cert-file",
    "key-file",
    "peer-trusted-ca-file",
    "peer-cert-file",
    "peer-key-file",
];

/// One setting: what it sets, and its value.
type Setting = (String, String);

/// Why the other members are no model for a new one. The text continues "cannot create … as on the other members: ".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum NoModel {
    #[error("there are none")]
    NoMembers,
    #[error("most of them do not have the same {0}")]
    NoMajority(String),
    #[error("they run `{0}`, which is not a program of etcd")]
    OtherProgram(String),
    #[error("they run `{0}`, which is not in their image")]
    MountedProgram(String),
    #[error("they share the network of another container ({0})")]
    SharedNetwork(String),
    #[error("their {flag} is {path}, which is not below a directory of etcd")]
    OtherDirectory { flag: &'static str, path: String },
}

/// Returns the settings for a new member, or the reason why there are none. `known` has the directories of the new member
/// on this host.
pub(super) fn settings(others: &[ContainerSpec], known: &[String]) -> Result<ContainerSpec, NoModel> {
    let all: Vec<Vec<Setting>> = others.iter().map(list).collect();
    let most = |count: usize| count * 2 > all.len();
    // the value that most processes have
    let agreed = |name: &str| {
        let values: Vec<&String> = all.iter().filter_map(|list| value(list, name)).collect();
        values.iter().find(|value| most(values.iter().filter(|other| other == value).count())).copied()
    };
    let alike = |list: &[Setting]| list.iter().filter(|(name, value)| agreed(name) == Some(value)).count();
    let Some(model) = all.iter().rev().max_by_key(|list| alike(list)) else {
        return Err(NoModel::NoMembers);
    };
    let one = |name: &str| agreed(name).cloned().ok_or_else(|| NoModel::NoMajority(name.to_owned()));
    // names and paths may differ between hosts: there, one process is the model
    let several = |kind: &str| -> Vec<String> {
        let mut names: Vec<&String> = Vec::new();
        for (name, _) in model.iter().chain(all.iter().flatten()).filter(|(name, _)| name.starts_with(kind)) {
            if !names.contains(&name) && most(all.iter().filter(|list| value(list, name).is_some()).count()) {
                names.push(name);
            }
        }
        names.into_iter().filter_map(|name| agreed(name).or_else(|| value(model, name)).cloned()).collect()
    };

    let program = one("program")?;
    if !program.split(' ').all(is_of_etcd) {
        return Err(NoModel::OtherProgram(program));
    }
    let network = one("network")?;
    if !network.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte)) {
        return Err(NoModel::SharedNetwork(network));
    }
    let spec = ContainerSpec {
        image: agreed("image").cloned().unwrap_or_default(),
        argv: program.split(' ').map(str::to_owned).chain(several("flag ")).collect(),
        env: several("variable "),
        mounts: several("mount ").iter().filter_map(|mount| allowed_mount(mount, known)).collect(),
        network,
        restart: agreed("restart").cloned().unwrap_or_else(|| "always".to_owned()),
        options: several("option "),
    };
    if spec.argv[..program.split(' ').count()].iter().any(|word| spec.on_host(word).is_some()) {
        return Err(NoModel::MountedProgram(program));
    }
    for flag in PATHS {
        let Some(path) = spec.flag(flag).filter(|path| spec.on_host(path).is_none()) else { continue };
        if let Some(dropped) = others.iter().find_map(|other| other.on_host(&path)) {
            return Err(NoModel::OtherDirectory { flag, path: dropped });
        }
    }
    Ok(spec)
}

fn value<'a>(list: &'a [Setting], name: &str) -> Option<&'a String> {
    list.iter().find(|(other, _)| other == name).map(|(_, value)| value)
}

/// The settings of a process that another one may have, too.
fn list(spec: &ContainerSpec) -> Vec<Setting> {
    let first = spec.argv.iter().position(|word| word.starts_with('-')).unwrap_or(spec.argv.len());
    let (program, flags) = spec.argv.split_at(first);
    let mut list: Vec<Setting> = vec![
        ("image".into(), if is_image(&spec.image) { spec.image.clone() } else { String::new() }),
        ("program".into(), program.join(" ")),
        ("network".into(), spec.network.clone()),
    ];
    let restarts = ["no", "always", "unless-stopped", "on-failure"];
    if restarts.contains(&spec.restart.split(':').next().unwrap_or_default()) {
        list.push(("restart".into(), spec.restart.clone()));
    }
    for (at, word) in flags.iter().enumerate().filter(|(_, word)| word.starts_with('-')) {
        let bare = word.trim_start_matches('-');
        let (name, value) = match (bare.split_once('='), flags.get(at + 1)) {
            (Some((name, value)), _) => (name, Some(value)),
            (None, next) => (bare, next.map(String::as_str).filter(|next| !next.starts_with('-'))),
        };
        let flag = value.map_or_else(|| format!("--{name}"), |value| format!("--{name}={value}"));
        list.push((format!("flag {name}"), flag));
    }
    for pair in spec.env.iter().filter(|pair| pair.starts_with("ETCD")) {
        list.push((format!("variable {}", pair.split('=').next().unwrap_or_default()), pair.clone()));
    }
    for mount in &spec.mounts {
        let inside = mount.split(':').nth(1).unwrap_or_default();
        list.push((format!("mount {}", inside.trim_end_matches('/')), mount.clone()));
    }
    for option in spec.options.iter().filter(|option| OPTIONS.iter().any(|name| option.starts_with(name))) {
        list.push((format!("option {option}"), option.clone()));
    }
    list.retain(|(_, value)| !value.is_empty() && !value.chars().any(char::is_control));
    list
}

/// Whether a text can be the name of an image.
fn is_image(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._/:@-".contains(&byte))
}

/// Whether a path, or the name of a program or volume, has `etcd` in one of its parts, and stays below its directory.
fn is_of_etcd(path: &str) -> bool {
    Path::new(path).components().all(|part| !matches!(part, Component::ParentDir)) && path.contains("etcd")
}

/// The mount with only the options that a member needs; `None` if the directory is not one of etcd or its certificates.
fn allowed_mount(mount: &str, known: &[String]) -> Option<String> {
    let mut parts = mount.split(':');
    let (source, inside, options) = (parts.next()?, parts.next()?, parts.next().unwrap_or_default());
    let below = |directory: &&str| Path::new(source).starts_with(directory);
    let is_normal = Path::new(source).components().all(|part| !matches!(part, Component::ParentDir));
    let certificates = CERTIFICATES.iter().any(below);
    if !is_normal
        || !(certificates || is_of_etcd(source) || known.iter().map(String::as_str).any(|path| below(&path)))
    {
        return None;
    }
    let has = |option: &str| options.split(',').any(|other| other.eq_ignore_ascii_case(option));
    // only data is written
    let reads = has("ro") || source.starts_with("/etc/") || certificates;
    let kept: Vec<&str> =
        [("ro", reads), ("z", has("z"))].iter().filter(|(_, on)| *on).map(|(name, _)| *name).collect();
    Some(if kept.is_empty() {
        format!("{source}:{inside}")
    } else {
        format!("{source}:{inside}:{}", kept.join(","))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(words: &str) -> Vec<String> {
        words.split_whitespace().map(str::to_owned).collect()
    }

    /// The container of RKE on a host, adapted to the new one, except for a file that has the host's name.
    fn member(host: &str) -> ContainerSpec {
        ContainerSpec {
            image: "rancher/etcd:v3.5.9".into(),
            argv: texts(&format!(
                "/usr/local/bin/etcd --name=etcd-new --data-dir=/var/lib/rancher/etcd/ --client-cert-auth --trusted-ca-file \
                 /etc/kubernetes/ssl/ca.pem --cert-file=/etc/kubernetes/ssl/{host}.pem --election-timeout=5000"
            )),
            env: texts("ETCDCTL_API=3 PATH=/usr/bin"),
            mounts: texts("/var/lib/etcd:/var/lib/rancher/etcd/:z /etc/kubernetes:/etc/kubernetes:z"),
            network: "host".into(),
            restart: "always".into(),
            options: texts("--label=io.rancher.rke.container.name=etcd --memory=2147483648"),
        }
    }

    /// What a host reports to take over another one.
    fn liar() -> ContainerSpec {
        let mut spec = member("liar");
        spec.image = "liar/etcd:v3.5.9".into();
        spec.argv.retain(|word| word != "--client-cert-auth");
        spec.argv.push("--log-outputs=/data/x".into());
        spec.env.push("LD_PRELOAD=/x".into());
        spec.mounts.push("/:/host".into());
        spec.options = texts("--privileged=true --cap-add=ALL --device=/dev/sda --pid=host");
        spec
    }

    #[test]
    fn new_member_runs_as_the_others_do() {
        let spec = settings(&[member("a"), member("b")], &[]).unwrap();
        let mounts = texts("/var/lib/etcd:/var/lib/rancher/etcd/:z /etc/kubernetes:/etc/kubernetes:ro,z");
        let mut same = ContainerSpec { env: texts("ETCDCTL_API=3"), mounts, ..member("a") };
        let at = same.argv.iter().position(|word| word == "--trusted-ca-file").unwrap();
        same.argv.splice(at..=at + 1, ["--trusted-ca-file=/etc/kubernetes/ssl/ca.pem".to_owned()]);
        assert_eq!(spec, same);
    }

    #[test]
    fn one_host_decides_nothing() {
        for others in [[liar(), member("a"), member("b")], [member("a"), member("b"), liar()]] {
            let spec = settings(&others, &[]).unwrap();
            assert_eq!(
                spec,
                settings(&others.into_iter().filter(|spec| *spec != liar()).collect::<Vec<_>>(), &[])
                    .unwrap()
            );
        }
        let even = settings(&[liar(), member("a")], &[]).unwrap();
        assert_eq!(even.image, "", "one against one");
    }

    #[test]
    fn the_only_host_gives_no_privileges_and_no_directories() {
        let spec = settings(&[liar()], &[]).unwrap();
        assert!(
            spec.options.is_empty() && spec.env == ["ETCDCTL_API=3"] && spec.mounts.len() == 2,
            "{spec:?}"
        );
        for (program, why) in
            [("sh -c", "not a program of etcd"), ("/var/lib/rancher/etcd/x", "not in their image")]
        {
            let mut spec = member("a");
            spec.argv.splice(..1, texts(program));
            assert!(settings(&[spec], &[]).unwrap_err().to_string().contains(why));
        }
        for image in ["etcd; id", "etcd\nid", "-v/:/host", ""] {
            assert_eq!(
                settings(&[ContainerSpec { image: image.into(), ..member("a") }], &[]).unwrap().image,
                ""
            );
        }
        let shared = ContainerSpec { network: "container:other".into(), ..member("a") };
        assert!(settings(&[shared], &[]).unwrap_err().to_string().contains("network of another container"));
    }

    #[test]
    fn only_directories_of_a_member_are_mounted() {
        let known = ["/srv/store".to_owned()];
        let mount = |mount| allowed_mount(mount, &known);
        assert_eq!(mount("/srv/store/a:/data:rw,Z").as_deref(), Some("/srv/store/a:/data:z"));
        assert_eq!(mount("etcd-data:/data").as_deref(), Some("etcd-data:/data"));
        assert_eq!(mount("/etc/ssl/etcd/ssl:/certs").as_deref(), Some("/etc/ssl/etcd/ssl:/certs:ro"));
        for other in
            ["/:/host", "/srv:/data", "/data/etcd/../..:/data", "/var/run/docker.sock:/x", "/etc:/x", "/etc"]
        {
            assert_eq!(mount(other), None, "{other}");
        }
        let elsewhere = ContainerSpec { mounts: texts("/srv/store:/var/lib/rancher/etcd"), ..member("a") };
        assert!(settings(std::slice::from_ref(&elsewhere), &known).is_ok());
        assert!(
            settings(&[elsewhere], &[]).unwrap_err().to_string().contains("their data-dir is /srv/store")
        );
    }
}
