//! The blocks that the role `etcd_monitor` adds to the configuration of Prometheus.

use crate::reports::Slurped;
use crate::vars::{Result, Vars};
use serde::Serialize;

#[derive(Debug, Serialize)]
pub(crate) struct Prometheus {
    rules: String,
    /// The jobs for etcd and for Patroni. A job with the name `etcd` that the file has already is not changed.
    job: String,
}

pub(crate) fn prometheus(vars: &Vars<'_>) -> Result<Prometheus> {
    let file = vars.read::<Slurped<String>>("etcd_monitor_text")?.text().unwrap_or_default();
    let (lines, folder) = (of_others(&file), vars.text("etcd_monitor_dir")?);
    let targets = Some(vars.text("etcd_targets")?).filter(|it| !it.is_empty());
    let targets = targets.as_deref().unwrap_or("/etc/prometheus/targets/etcd");
    let mut job = vec![
        "- job_name: etcd".to_owned(),
        format!("  file_sd_configs: [{{ files: [\"{targets}/*.yml\"] }}]"),
    ];
    job.extend(vars.flag("etcd_monitor_tls")?.then(|| {
        format!("  tls_config: {{ ca_file: {folder}/ca.crt, cert_file: {folder}/client.crt, key_file: {folder}/client.key }}")
    }));
    let is_job = |line: &&str| {
        line.split_once("job_name:").is_some_and(|it| it.1.trim_matches([' ', '\'', '"']) == "etcd")
    };
    if lines.iter().any(is_job) {
        job.clear();
    }
    if vars.flag("etcd_monitor_has_databases")? {
        job.push("- job_name: etcd_patroni".to_owned());
        job.push(format!("  file_sd_configs: [{{ files: [\"{folder}/patroni.json\"] }}]"));
        job.extend(
            vars.flag("etcd_monitor_has_ca")?
                .then(|| format!("  tls_config: {{ ca_file: {folder}/ca.crt }}")),
        );
    }
    Ok(Prometheus {
        rules: block(&lines, "rule_files:", &[format!("- {folder}/rules.yml")]),
        job: if job.is_empty() { String::new() } else { block(&lines, "scrape_configs:", &job) },
    })
}

/// The lines outside of the role's own blocks.
fn of_others(file: &str) -> Vec<&str> {
    let mut is_inside = false;
    let is_outside = |line: &&str| {
        let was_inside = is_inside
            || ["# BEGIN rules for etcd", "# BEGIN job for etcd"].iter().any(|it| line.starts_with(it));
        is_inside = was_inside && !line.starts_with("# END ");
        !was_inside
    };
    file.lines().filter(is_outside).collect()
}

/// An entry for a list, with the indentation of the other entries; with the list's key if the file lacks it.
fn block(lines: &[&str], key: &str, entry: &[String]) -> String {
    let mut list = lines.iter().skip_while(|line| !line.starts_with(key));
    let head = if list.next().is_some() { String::new() } else { format!("{key}\n") };
    let first = list.find(|line| !line.trim().is_empty() && !line.trim_start().starts_with('#'));
    let indent =
        first.and_then(|line| line.split_once("- ")).map(|it| it.0).filter(|it| it.trim().is_empty());
    entry.iter().fold(head, |text, line| text + indent.unwrap_or("  ") + line + "\n")
}
