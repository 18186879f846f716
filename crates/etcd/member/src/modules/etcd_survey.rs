//! `etcd_survey`: shows what the examiner finds of the etcd members of a host, or around one of them.
//!
//! Out: `survey`, which is a part of a [`quorate_host::HostReport`].

mod ports;

use crate::examiner::{examine, view};
use quorate_host::Question;
use quorate_host::question::{CertificateFiles, Measuring};
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};

/// The `etcd_survey` module.
pub struct EtcdSurvey;

static SPEC: Spec = Spec::new(
    "etcd_survey",
    "Finds the etcd members of a host, or measures the files, disk, load and network of one of them.",
)
.collection("quorate.etcd")
.params(&[
    Param::str("gather").choices(&["members", "client", "listen", "ports", "filters", "change", "state"]).default_str("state").doc(
        "`members`: processes, units, containers, manifests and data directories of etcd. `client`: the paths of a client \
         certificate near `certificates`, of its key and of its CA. `listen`: answer at the ports in `listen` until \
         the next such call, and return those that were free. `ports`: only try `ports`. `filters`: the rules that drop \
         packets. `change`: the lines that `flags` would change in the compose files of a container. `state`: all that the other parameters ask for.",
    ),
    Param::str("runtime").doc("What runs the member: `systemd`, `podman`, `docker` or `staticpod`. With it, the log is read."),
    Param::str("name").doc("Name of the unit or container."),
    Param::new("flags", ParamType::Dict).doc("New settings of etcd, by the names of their flags."),
    Param::int("pid").doc("The member's process."),
    Param::str("user").doc("The user that the member starts as. Default: root."),
    Param::list("groups", ParamType::Str).doc("Its group, and further groups, if they are not only those of the user."),
    Param::list("data", ParamType::Path).doc("The data directory, then the directory of the log if it is separate."),
    Param::list("reads", ParamType::Path).doc("Files that the member must be able to read."),
    Param::list("sources", ParamType::Path).doc("Files in which its settings are written."),
    Param::list("logs", ParamType::Path).doc("Files to which the member logs."),
    Param::list("command", ParamType::Str).doc("The command of the next start. Its program is asked for its version."),
    Param::list("certificates", ParamType::Dict)
        .options(&[
            Param::path("path").required().doc("File with a certificate."),
            Param::path("key").no_log_false().doc("File with its key."),
            Param::path("ca").doc("File with the CAs that should have signed it."),
        ])
        .doc("Certificates to describe."),
    Param::list("peers", ParamType::Str).doc("URLs to which round trips are measured."),
    Param::list("ports", ParamType::Str).doc("URLs to which one connection is tried."),
    Param::list("listen", ParamType::Int).doc("Ports that other hosts are about to try."),
    Param::int("seconds").default_int(1).doc("How long to measure."),
    Param::new("sent", ParamType::Float).doc("The controller's time, which is returned beside that of the host."),
]);

impl Module for EtcdSurvey {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (ask, none) = (|question| examine(ctx, &question), Question::default());
        let survey = match args.text("gather") {
            "members" => view(&ask(Question { installation: true, ..none })?.installation),
            "client" => view(&ask(Question { client_files: certificates(args), ..none })?.client_files),
            "ports" => view(&ask(Question { ports: args.strings("ports"), ..none })?.ports),
            "filters" => view(&ask(Question { filters: true, ..none })?.filters),
            "listen" => view(&ports::listen(&args.strings("listen"))),
            "change" => view(&super::etcd_service::difference(ctx, args)?),
            _ => {
                let mut report = ask(Question { surroundings: Some(measuring(args)), ..none })?;
                // Playbooks get the fields of the filters also if they have not asked for them.
                if let Some(found) = report.surroundings.as_mut().filter(|_| !args.has("runtime")) {
                    found.filters =
                        quorate_host::Reading::Seen(quorate_host::surroundings::Filters::default());
                }
                view(&report.surroundings)
            }
        };
        Ok(Outcome::ok().with("survey", survey))
    }
}

fn certificates(args: &Args) -> Vec<CertificateFiles> {
    let files = |one: &Args| {
        let [key, ca] = ["key", "ca"].map(|name| one.nonempty(name).map(str::to_owned));
        CertificateFiles { path: one.text("path").to_owned(), key, ca }
    };
    args.dicts("certificates").iter().map(files).collect()
}

fn measuring(args: &Args) -> Measuring {
    Measuring {
        runtime: args
            .str("runtime")
            .map(|name| quorate_host::Runtime::named(name).unwrap_or(quorate_host::Runtime::Process)),
        name: args.text("name").to_owned(),
        pid: args.int("pid"),
        user: args.nonempty("user").map(str::to_owned),
        groups: args.strings("groups"),
        data: args.strings("data"),
        reads: args.strings("reads"),
        sources: args.strings("sources"),
        logs: args.strings("logs"),
        program: args.strings("command").into_iter().next(),
        certificates: certificates(args),
        peers: args.strings("peers"),
        ports: args.strings("ports"),
        seconds: args.int("seconds").unwrap_or(1).max(0).unsigned_abs(),
        sent: args.float("sent"),
    }
}
