//! `etcd_host_facts`: returns what decides whether a host can run a member. `crates/etcd/role` judges it.

use super::etcd_facts::free_bytes;
use super::etcd_survey::{access, listening_ports};
use crate::args::Args;
use crate::module::{Ctx, Failure, Module, Outcome};
use crate::spec::{Param, ParamType, Spec};
use crate::system::{netlink, pki::times, users};
use quorate_value::Value;
use rustix::fs::Access;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The `etcd_host_facts` module.
pub struct EtcdHostFacts;

static SPEC: Spec = Spec::new(
    "etcd_host_facts",
    "Returns what decides whether a host can run an etcd member: its `clock`, and what the parameters ask for.",
)
.collection("quorate.etcd")
.params(&[
    Param::path("data").doc(
        "The data directory. Returns the `free` bytes for it, the `strangers` in it, and the directories that are `read_only`.",
    ),
    Param::path("configuration")
        .doc("A configuration file of etcd. Returns its data directory as `elsewhere`, if that has data and is not `data`."),
    Param::str("user").doc("Returns the directory above `data` that this user cannot enter as `closed`, and whether `data` has a member or belongs to this user as `is_for_etcd`."),
    Param::list("ports", ParamType::Int).doc("Returns those at which a program listens as `taken`."),
    Param::path("ca").doc("A file with CAs. Returns its text as `trusts`, and the programs of Kubernetes that use it as `ca_users`."),
    Param::list("peers", ParamType::Str)
        .doc("Addresses of other hosts. Returns the `addresses` of this host, and the `sources` of its connections to them."),
]);

/// What etcd, the file system and the roles create in a data directory.
const EXPECTED: [&str; 6] = ["member", "fixtures", ".restored", ".moving", ".aside", "lost+found"];
/// How the names begin that a salvage or an interrupted join leaves there.
const BESIDE_MEMBER: [&str; 3] = ["member.damaged-", "member.salvage-", "member.joining"];

impl Module for EtcdHostFacts {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let mut facts = Outcome::ok().with("clock", times::now());
        if let Some(data) = args.nonempty("data").map(Path::new) {
            facts = facts
                .with("free", free_bytes(data))
                .with("strangers", list(strangers(data).into_iter().take(3)))
                .with("is_for_etcd", is_for_etcd(data, args.nonempty("user")))
                .with("read_only", list(read_only(data)))
                .with("closed", args.nonempty("user").and_then(|user| closed(user, data)).unwrap_or_default())
                .with("elsewhere", args.nonempty("configuration").and_then(|file| elsewhere(file, data)));
        }
        if args.has("ports") {
            let (asked, all) = (args.strings("ports"), listening_ports());
            facts = facts.with("taken", list(all.iter().map(u16::to_string).filter(|it| asked.contains(it))));
        }
        if let Some(ca) = args.nonempty("ca") {
            facts = facts.with("trusts", certificates(ca)).with("ca_users", list(ca_users(ca)));
        }
        if args.has("peers") {
            let addresses = netlink::addresses().unwrap_or_default();
            let sources: BTreeSet<String> =
                args.strings("peers").iter().filter_map(|it| source(it)).collect();
            facts = facts
                .with("addresses", list(addresses.iter().map(|it| it.local.to_string())))
                .with("sources", list(sources));
        }
        Ok(facts)
    }
}

fn list(texts: impl IntoIterator<Item = String>) -> Value {
    texts.into_iter().map(Value::from).collect()
}

fn strangers(data: &Path) -> BTreeSet<String> {
    let entries = std::fs::read_dir(data).into_iter().flatten().flatten();
    let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
    let is_ours =
        |name: &str| EXPECTED.contains(&name) || BESIDE_MEMBER.iter().any(|start| name.starts_with(start));
    names.filter(|name| !is_ours(name)).collect()
}

fn is_for_etcd(data: &Path, user: Option<&str>) -> bool {
    let owner = data.metadata().ok().map(|directory| directory.uid());
    data.join("member/snap").is_dir()
        || user.and_then(users::by_name).is_some_and(|user| Some(user.uid) == owner)
}

fn read_only(data: &Path) -> BTreeSet<String> {
    let existing = data.ancestors().find(|path| path.exists()).unwrap_or(data);
    let needed = [Path::new("/etc"), Path::new("/var/lib"), existing].into_iter();
    needed
        .filter(|it| rustix::fs::access(*it, Access::WRITE_OK).is_err())
        .map(|it| it.display().to_string())
        .collect()
}

fn closed(user: &str, data: &Path) -> Option<String> {
    let refusals = access(Some(user), &[], &[data.to_str()?.to_owned()], &[]);
    let mut places =
        refusals.as_array()?.iter().filter(|it| it["at"] != it["path"]).filter_map(|it| it["at"].as_str());
    places.find(|at| !Path::new(at).starts_with(data)).map(str::to_owned)
}

fn elsewhere(configuration: &str, data: &Path) -> Option<String> {
    let there = quorate_settings::readable_part(&std::fs::read(configuration).ok()?).remove("data-dir")?;
    let is_same = std::fs::canonicalize(&there).ok() == std::fs::canonicalize(data).ok();
    (Path::new(&there).join("member").is_dir() && !is_same).then_some(there)
}

/// The certificates in a file, which may also have a key.
pub(super) fn certificates(path: &str) -> String {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let blocks = text.split_inclusive("-----END CERTIFICATE-----");
    let blocks = blocks.filter_map(|block| block.rfind("-----BEGIN CERTIFICATE-----").map(|at| &block[at..]));
    blocks.collect::<Vec<_>>().join("\n")
}

fn ca_users(ca: &str) -> BTreeSet<String> {
    let flag = format!("={ca}");
    let user = |process: std::fs::DirEntry| {
        let read = |name| std::fs::read_to_string(process.path().join(name)).ok();
        let name = read("comm").filter(|name| name.starts_with("kube"))?;
        read("cmdline")?.contains(&flag).then(|| name.trim().to_owned())
    };
    std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(user).collect()
}

/// The address from which this host would connect to another one. No packet is sent.
pub(crate) fn source(peer: &str) -> Option<String> {
    let peer: IpAddr = peer.parse().ok()?;
    let any = if peer.is_ipv4() { IpAddr::from(Ipv4Addr::UNSPECIFIED) } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((peer, 2380)).ok()?;
    Some(socket.local_addr().ok()?.ip().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_others_and_another_data_directory_are_found() {
        let dir = tempfile::tempdir().unwrap();
        let (old, new, file) = (dir.path().join("old"), dir.path().join("new"), dir.path().join("etcd.conf"));
        for folder in [old.join("member"), old.join("photos"), new.join("lost+found")] {
            std::fs::create_dir_all(folder).unwrap();
        }
        assert_eq!((strangers(&old), strangers(&new).len()), (["photos".to_owned()].into(), 0));
        std::fs::write(&file, format!("data-dir: \"{}\"\n", old.display())).unwrap();
        let found = |data: &Path| elsewhere(file.to_str().unwrap(), data);
        assert_eq!((found(&old.join(".")), found(&new)), (None, Some(old.display().to_string())));
    }

    #[test]
    fn key_beside_a_certificate_is_not_returned() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let pem = |label: &str| format!("-----BEGIN {label}-----\nAA\n-----END {label}-----");
        std::fs::write(&file, [pem("PRIVATE KEY"), pem("CERTIFICATE"), pem("PRIVATE KEY")].join("\n"))
            .unwrap();
        assert_eq!(certificates(file.path().to_str().unwrap()), pem("CERTIFICATE"));
    }

    #[test]
    fn only_addresses_have_a_source() {
        assert_eq!([source("127.0.0.1"), source("localhost")], [Some("127.0.0.1".to_owned()), None]);
    }
}
