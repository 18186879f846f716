//! Runs one line of Pigsty's playbooks, and reads what it has done.

use crate::plan::child::{Child, yaml};
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::pigsty::{Checkout, Line};
use quorate_playbook::secrets::STARS;
use quorate_value::{Dict, Value, dict};
use quorate_vars::SharedVars;
use std::fmt;
use std::os::unix::fs::PermissionsExt as _;

/// A line with its hosts.
pub(super) struct Playbook {
    pub(super) checkout: Checkout,
    pub(super) line: Line,
    pub(super) hosts: Vec<String>,
    pub(super) cluster: String,
    /// Pigsty's templates list all hosts of a group as members, so these hosts are taken out of it.
    pub(super) without: Vec<String>,
}

/// What a line that has ended well has done, or would do.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Outcome {
    pub(super) has_changed: bool,
    /// The changed lines of files.
    pub(super) differences: Vec<String>,
    /// The failures that the playbook ignores.
    pub(super) ignored: Vec<String>,
    /// The other failures.
    failures: Vec<String>,
}

impl fmt::Display for Playbook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, options) = self.line;
        write!(f, "./{name} {} -l {}", options.join(" "), self.hosts.join(","))?;
        if !self.without.is_empty() {
            write!(f, ", without {} in the group etcd", self.without.join(", "))?;
        }
        Ok(())
    }
}

impl Playbook {
    /// The error says why it has failed.
    pub(super) async fn run(&self, context: &EtcdContext, is_preview: bool) -> Result<Outcome, String> {
        let shared = &context.run.shared;
        let private = tempfile::Builder::new().permissions(std::fs::Permissions::from_mode(0o700)).tempdir();
        let folder = private.map_err(|error| format!("cannot create a temporary folder: {error}"))?;
        let events = folder.path().join("events.jsonl");

        let reading = self.checkout.generation.reading.iter().copied().map(Value::from);
        let sources = if self.without.is_empty() {
            shared.options.sources.clone()
        } else {
            let path = folder.path().join("inventory.yml").display().to_string();
            let written = std::fs::write(&path, yaml(self.inventory(shared)?)?);
            written.map_err(|error| format!("cannot write {path}: {error}"))?;
            vec![path]
        };

        let (name, options) = self.line;
        let more = dict! {"quorate_reading" => reading.collect::<Value>()};
        let child = Child::new(shared, &more)?;
        let mut command = child.command(shared, &self.checkout.folder.join(name), &sources)?;
        command
            .args(options)
            .args(["--limit", &self.hosts.join(","), "--diff", "--no-journal", "--events"])
            .arg(&events);
        command.args(is_preview.then_some("--check"));
        // `-t` adds to the tags of this setting, and `all` would purge.
        command.env("ANSIBLE_RUN_TAGS", "always");

        let output = command.output().await;
        let output = output.map_err(|error| format!("cannot start it: {error}"))?;
        let mut outcome = Outcome::of(&std::fs::read_to_string(&events).unwrap_or_default());
        if output.status.success() {
            outcome.differences = differences(&String::from_utf8_lossy(&output.stdout));
            return Ok(outcome);
        }

        if outcome.failures.is_empty() {
            return Err(format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr).trim()));
        }
        Err(outcome.failures.join("; "))
    }

    /// The inventory of the run, in which some hosts are no members.
    fn inventory(&self, shared: &SharedVars) -> Result<Dict, String> {
        let inventory = shared.inventory();
        let mut groups = Dict::new();
        for id in inventory.groups() {
            let group = inventory.group(id);
            let lists_members = ["etcd", &self.cluster].contains(&&**group.name());
            let is_all = id == inventory.all();

            let mut hosts = Dict::new();
            let listed =
                if lists_members || is_all { inventory.hosts_of(id) } else { group.own_hosts().collect() };
            for host in listed {
                let name = inventory.host_name(host).to_string();
                if is_all {
                    hosts.insert(
                        name,
                        Value::dict(inventory.own_host_vars(host).map_err(|it| it.to_string())?),
                    );
                } else if !(lists_members && self.without.contains(&name)) {
                    hosts.insert(name, Value::Null);
                }
            }

            let mut children = Dict::new();
            for child in group.children() {
                let has_one = inventory
                    .hosts_of(child)
                    .into_iter()
                    .any(|host| self.without.iter().any(|name| **name == **inventory.host_name(host)));
                if !(lists_members && has_one) {
                    children.insert(inventory.group(child).name().to_string(), Value::Null);
                }
            }

            let vars = inventory.group_vars(id).map_err(|error| error.to_string())?;
            let entry = dict! {"hosts" => Value::dict(hosts), "children" => Value::dict(children), "vars" => Value::dict(vars)};
            groups.insert(group.name().to_string(), Value::dict(entry));
        }
        Ok(groups)
    }
}

impl Outcome {
    /// Whether a changed line has none of these words.
    pub(super) fn changes_lines_without(&self, words: &[&str]) -> bool {
        let mut lines = self.differences.iter().filter_map(|line| line.strip_prefix(['-', '+']));
        lines.any(|line| !line.trim().is_empty() && !words.iter().any(|word| line.contains(word)))
    }

    /// Reads the file of `--events`. A command that only reads may count as a change for Ansible, so commands are left out.
    fn of(events: &str) -> Self {
        let (mut outcome, mut task) = (Self::default(), serde_json::Value::Null);
        for event in events.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok()) {
            if event["event"] == "task" {
                task = event;
                continue;
            }

            let text = |of: &serde_json::Value, key: &str| of[key].as_str().unwrap_or_default().to_owned();
            let why = format!(
                "`{}` on {}: {}",
                text(&task, "title"),
                text(&event, "host"),
                text(&event, "message")
            );
            let is_command = matches!(text(&task, "module").rsplit('.').next(), Some("command" | "shell"));
            match event["status"].as_str() {
                Some("changed") if !is_command => outcome.has_changed = true,
                Some("failed" | "unreachable") if event["ignored"] == true => outcome.ignored.push(why),
                Some("failed" | "unreachable") => outcome.failures.push(why),
                _ => {}
            }
        }
        outcome
    }
}

/// The changed lines of each file in the output of `--diff`, below the host and the path. The run does not know a password
/// that only the host has, so lines that stay are left out, and so is whatever follows the word. Comments are left out, too,
/// since they have the time.
fn differences(printed: &str) -> Vec<String> {
    let (mut all, mut pending, mut is_password_file) = (Vec::new(), Vec::new(), false);
    for line in printed.lines() {
        if let Some(rest) = line.strip_prefix("changed: [") {
            let host = rest.split(']').next().unwrap_or_default();
            all.extend(pending.drain(..).map(|line: String| match line.strip_prefix("--- before") {
                Some(path) => format!("{host}{path}"),
                None => line,
            }));
        } else if line.starts_with("--- before") {
            is_password_file = line.rsplit('.').next() == Some("pass");
            pending.push(line.to_owned());
        } else if line.starts_with(['-', '+'])
            && !line.starts_with("+++ after")
            && !line[1..].starts_with('#')
        {
            let word = line.to_ascii_lowercase().find("pass").filter(|_| !is_password_file);
            pending.push(match word {
                Some(at) => format!("{}pass{STARS}", &line[..at]),
                None if is_password_file => format!("{}{STARS}", &line[..1]),
                None => line.to_owned(),
            });
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_have_their_host_and_no_password() {
        let printed = "TASK [a] ***\n--- before: /etc/x\n+++ after: /tmp/y\n@@ -1,2 +1,2 @@\n-hosts: a\n+hosts: b\n \
                       stays: p\n-password: old\n\nchanged: [h1] => (item=x)\nok: [h2]\nTASK [b] ***\n\
                       --- before: /etc/etcd.pass\n-old\nchanged: [h1]\n";
        assert_eq!(
            differences(printed),
            ["h1: /etc/x", "-hosts: a", "+hosts: b", "-pass********", "h1: /etc/etcd.pass", "-********"]
        );
    }

    #[test]
    fn a_command_is_no_change_and_an_ignored_failure_is_kept() {
        let events = r#"{"event":"task","title":"size","module":"ansible.builtin.shell"}
            {"event":"result","host":"a","status":"changed","ignored":false,"message":""}
            {"event":"task","title":"target","module":"copy"}
            {"event":"result","host":"a","status":"failed","ignored":true,"message":"no folder"}"#;
        let ignored = vec!["`target` on a: no folder".to_owned()];
        assert_eq!(Outcome::of(events), Outcome { ignored, ..Outcome::default() });
        assert!(Outcome::of(&events.replace("shell", "template")).has_changed);
    }
}
