//! Recognises a checkout of Pigsty, and gives its variables the meaning that they have there.
//!
//! **Invariant:** nothing is adapted if the user has chosen with `etcd_keep` or `pki_dir`, or if Quorate has a CA there.
//!
//! Not here: the lines of its playbooks (`quorate_observe::pigsty`).

use super::{add, hosts_of, is_set};
use crate::cli::common::Project;
use crate::cli::error::CommandError;
use quorate_observe::pigsty::{Checkout, Generation, VARIABLE};
use quorate_planner::command::Command;
use quorate_report::display;
use quorate_value::{Dict, FileId, Value, dict, str_of};
use std::path::{Path, PathBuf};

/// The playbooks that let Pigsty's write the files. All others that write files are refused.
pub(super) const PROCEDURES: [&str; 8] = [
    "etcd-add.yml",
    "etcd-cert.yml",
    "etcd-clients.yml",
    "etcd-recover.yml",
    "etcd-replace.yml",
    "etcd-restore.yml",
    "etcd-rm.yml",
    "etcd-sync.yml",
];

/// The variables that get the default of Pigsty's role.
const DEFAULTS: [&str; 7] = [
    "etcd_cluster",
    "etcd_data",
    "etcd_election_timeout",
    "etcd_heartbeat_interval",
    "etcd_peer_port",
    "etcd_port",
    "etcd_root_password",
];

struct Found {
    folder: PathBuf,
    /// Such as `v4.5.0`.
    version: String,
    members: Vec<String>,
}

impl Found {
    fn in_project(project: &Project) -> Option<Self> {
        let folder = crate::cli::project::folder(&project.shared.options.sources);
        let is_pigstys = ["etcd.yml", "roles/node_id", "roles/etcd/tasks/config.yml"];
        if !is_pigstys.iter().all(|name| folder.join(name).exists())
            || folder.join("files/pki/ca.crt").exists()
        {
            return None;
        }

        let members = hosts_of(project, "etcd");
        let has_chosen =
            |host: &String| is_set(project, host, "etcd_keep") || is_set(project, host, "pki_dir");
        if members.is_empty() || members.iter().any(has_chosen) {
            return None;
        }

        // The variable of this name in an inventory stays as it is when the checkout is updated.
        let version = defaults(&folder, "infra").get("version").map_or_default(str_of);
        Some(Self { folder, version, members })
    }

    /// With `runs_playbooks`, the roles let Pigsty's playbooks write files.
    fn declare(&self, project: &Project, runs_playbooks: bool) -> Result<(), CommandError> {
        let mut usual = defaults(&self.folder, "etcd");
        usual.retain(|name, _| name.as_str().is_some_and(|name| DEFAULTS.contains(&name)));
        if let Some(quota) = self.quota() {
            usual.insert("etcd_quota", quota);
        }

        for warning in self.lacking_ca().into_iter().chain(self.left_out(project)) {
            display::warning(&warning);
        }

        for host in &self.members {
            let mut variables = usual.clone();
            // `ansible_host` is only for ssh there.
            variables.insert("etcd_address", host);
            if let Some(targets) = self.targets(project, host) {
                variables.insert("etcd_targets", targets);
            }
            variables.retain(|name, _| name.as_str().is_some_and(|name| !is_set(project, host, name)));

            // There, `etcd_learner` lets a member join as a learner. Each does so here, and is then promoted.
            let pki = self.folder.join("files/pki").display().to_string();
            variables.update(&dict! {"etcd_keep" => true, "etcd_learner" => false, "pki_dir" => pki});
            if runs_playbooks {
                variables.insert(VARIABLE, Checkout::variable(&self.folder, &self.version));
            }
            add(project, host, "etcd", variables)?;
        }
        Ok(())
    }

    fn lacking_ca(&self) -> Option<String> {
        let folder = self.folder.join("files/pki/ca");
        (!folder.join("ca.crt").exists()).then(|| {
            format!(
                "{} has no ca.crt. If the cluster exists, copy ca.crt and ca.key there, from the checkout that created it",
                folder.display()
            )
        })
    }

    /// Members in other groups, which Pigsty's `etcd.yml` does not see either.
    fn left_out(&self, project: &Project) -> Option<String> {
        let mut hosts = hosts_of(project, "all");
        hosts.retain(|host| {
            !self.members.contains(host) && project.shared.host_inventory(host).contains_key("etcd_seq")
        });
        let first = hosts.first()?;
        Some(format!(
            "the members on {} are left out, since they are not in the group etcd. To work with them, run in an empty folder: {}",
            hosts.join(", "),
            Command::fixed("import").arg(first).command_line("")
        ))
    }

    /// Pigsty has no variable for it.
    fn quota(&self) -> Option<i64> {
        let read =
            |name: &&str| std::fs::read_to_string(self.folder.join("roles/etcd/templates").join(name)).ok();
        let template = ["etcd.conf", "etcd.conf.j2"].iter().find_map(read)?;
        template.lines().find_map(|line| line.strip_prefix("quota-backend-bytes:")?.trim().parse().ok())
    }

    fn targets(&self, project: &Project, host: &str) -> Option<String> {
        let named = project.shared.host_inventory(host).get("prometheus_sd_dir").map(str_of);
        match named {
            Some(folder) if defaults(&self.folder, "etcd").contains_key("prometheus_sd_dir") => {
                Some(format!("{folder}/etcd"))
            }
            _ => Some(Generation::of(&self.version)?.targets.to_owned()),
        }
    }

    /// Why its playbooks cannot run for this project.
    fn obstacle(&self, project: &Project) -> Option<String> {
        if Generation::of(&self.version).is_none() {
            let version = if self.version.is_empty() { "of an unknown version" } else { &self.version };
            return Some(format!(
                "this is Pigsty {version}, and Quorate knows the playbooks of {} only. Here it runs status, doctor, backup, \
                 restart and defrag, which write none of Pigsty's files",
                Generation::known()
            ));
        }

        let cluster = |host: &String| project.shared.host_inventory(host).get("etcd_cluster").map(str_of);
        if self.members.iter().any(|host| cluster(host) != cluster(&self.members[0])) {
            return Some(
                "the group etcd has several clusters, but Pigsty gives all its hosts to each Patroni".into(),
            );
        }

        let why = quorate_operations::plan::child::asks_for_password(&project.shared)?;
        Some(format!("Pigsty's playbooks run without a terminal, so they {why}"))
    }
}

/// The default variables of a role of the checkout.
fn defaults(folder: &Path, role: &str) -> Dict {
    let text =
        std::fs::read_to_string(folder.join(format!("roles/{role}/defaults/main.yml"))).unwrap_or_default();
    let parsed = quorate_yaml::parse(&text, FileId::default()).map(|document| document.root.to_value());
    parsed.ok().as_ref().and_then(Value::as_dict).cloned().unwrap_or_default()
}

/// For a command that writes no file on a host.
pub(super) fn adapt(project: &Project) -> Result<(), CommandError> {
    let Some(found) = Found::in_project(project) else { return Ok(()) };
    found.declare(project, Generation::of(&found.version).is_some())
}

/// For a playbook that would write files itself.
pub(super) fn refuse(project: &Project, playbook: &Path) -> Result<(), CommandError> {
    let Some(found) = Found::in_project(project) else { return Ok(()) };
    let why = if playbook.ends_with("etcd-monitor.yml") {
        "this is a checkout of Pigsty, whose infra.yml sets up the targets and the alerts".to_owned()
    } else {
        format!(
            "the members were set up by Pigsty, and Quorate does not run this operation with its playbooks\n  \
             for this operation, create an inventory in an empty folder: {}",
            Command::fixed("import").arg(&found.members[0]).command_line("")
        )
    };
    Err(CommandError::start(format!("nothing was run: {why}")))
}

/// For one of [`PROCEDURES`].
pub(super) fn adapt_for_procedure(project: &Project, playbook: &Path) -> Result<(), CommandError> {
    let Some(found) = Found::in_project(project) else { return Ok(()) };

    let lacking_ca = found.lacking_ca().filter(|_| playbook.ends_with("etcd-cert.yml"));
    match found.obstacle(project).or(lacking_ca) {
        Some(why) => Err(CommandError::start(format!("nothing was run: {why}"))),
        None => found.declare(project, true),
    }
}
