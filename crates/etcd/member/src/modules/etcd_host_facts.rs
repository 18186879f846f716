//! `etcd_host_facts`: shows the examiner's [`quorate_host::Site`]. `crates/etcd/role` judges it.

use crate::examiner::site::{self, Wanted};
use crate::examiner::view;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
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
    Param::str("shared_at").doc("The address of a plain process. Ports of other addresses, and directories of the system, do not concern it."),
    Param::path("ca").doc("A file with CAs. Returns its text as `trusts`, and the programs of Kubernetes that use it as `ca_users`."),
    Param::list("peers", ParamType::Str)
        .doc("Addresses of other hosts. Returns the `addresses` of this host, and the `sources` of its connections to them."),
    Param::str("package").doc(
        "The package of etcd. Returns its version as `packaged`, if it is installed or may be too old, and as `forbids_priority` whether a unit with a negative `Nice` would not start.",
    ),
]);

/// The fields that each parameter asks for.
const FIELDS: [(&str, &[&str]); 5] = [
    ("data", &["free", "strangers", "is_for_etcd", "read_only", "closed", "elsewhere"]),
    ("ports", &["taken"]),
    ("ca", &["trusts", "ca_users"]),
    ("peers", &["addresses", "sources"]),
    ("package", &["packaged", "forbids_priority"]),
];

impl Module for EtcdHostFacts {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let list = |name| args.has(name).then(|| args.strings(name));
        let mut site = site::examine(&Wanted {
            data: args.nonempty("data").map(Path::new),
            configuration: args.nonempty("configuration"),
            user: args.nonempty("user"),
            ports: list("ports"),
            shared_at: args.nonempty("shared_at"),
            ca: args.nonempty("ca"),
            peers: list("peers"),
        });
        if let Some(package) = args.nonempty("package") {
            site.packaged = site::packaged(ctx, package);
            site.forbids_priority = site::forbids_priority(ctx);
        }

        let site = view(&site);
        let asked = FIELDS.iter().filter(|(name, _)| args.has(name) && args.str(name) != Some(""));
        let fields = ["clock"].iter().chain(asked.flat_map(|(_, fields)| *fields));
        Ok(fields.fold(Outcome::ok(), |facts, name| facts.with(*name, site.get(name).cloned())))
    }
}
