//! The operations: their playbooks, arguments, flags and help. Each flag sets variables of the playbook.

use crate::cli::etcd::hosted::Purpose;
use quorate_planner::risk::{
    BROKEN_CLIENTS, DEGRADED, EMPTY_CLUSTER, FAILOVER, LOST_ROWS, NEW_CA, NEW_KEYS, NO_COPY, OUTAGE,
    QUORUM_LOSS, Risk, SHRINK,
};
use std::time::Duration;

/// The positional argument of an operation.
pub(super) enum Argument {
    Nothing,
    /// The hosts to work on. If they are not `required`, the default is all hosts.
    Hosts {
        required: bool,
        help: &'static str,
    },
    /// The value of a variable of the playbook. `what` is its name in the help.
    Value {
        variable: &'static str,
        what: &'static str,
        help: &'static str,
    },
    /// Nothing, or the old and the new host of a member.
    FromTo,
}

/// What a flag does.
pub(super) enum Effect {
    /// Sets these variables: `NAME=VALUE …`.
    Sets(&'static str),
    /// Runs this playbook instead of the operation's.
    Runs(&'static str),
    /// Names a host. No playbook runs then, since `set.rs` takes the whole command line.
    Direct,
    /// Sets this variable to the name of the cluster.
    Confirms(&'static str),
    /// Sets this variable to the flag's hosts, separated by commas.
    Hosts(&'static str),
    /// Sets a variable to the flag's value. `what` is its name in the help.
    Value { variable: &'static str, what: &'static str, convert: Convert },
}

type Convert = fn(&str) -> Result<String, String>;

pub(super) struct Flag {
    pub(super) name: &'static str,
    pub(super) effect: Effect,
    pub(super) help: &'static str,
}

pub(crate) struct Operation {
    pub(crate) name: &'static str,
    /// `quorate NAME`.
    pub(super) title: &'static str,
    pub(super) playbook: &'static str,
    pub(super) argument: Argument,
    /// Variables that the operation always sets, unless the command line sets them.
    pub(super) sets: &'static [&'static str],
    pub(super) flags: &'static [Flag],
    /// Set if it needs nothing but what the hosts have, so that it takes `--host`.
    pub(super) without_project: Option<Purpose>,
    /// Whether it also works on the pods of a StatefulSet.
    pub(super) has_pods: bool,
    /// Whether `-l` can only choose a cluster, and not some of its hosts.
    pub(super) is_for_whole_cluster: bool,
    /// What its help offers for `--allow`.
    pub(super) risks: &'static [Risk],
    /// Command lines, without the name of the program.
    pub(super) examples: &'static [&'static str],
    pub(super) about: &'static str,
    pub(super) details: &'static str,
}

macro_rules! operation {
    ($name:literal, $playbook:literal, $($field:ident: $value:expr,)*) => {
        Operation { name: $name, title: concat!("quorate ", $name), playbook: $playbook, $($field: $value,)* ..PLAIN }
    };
}

const OF_RESTARTS: &[Risk] = &[OUTAGE, DEGRADED, FAILOVER, BROKEN_CLIENTS, QUORUM_LOSS];
const OF_NEW_MEMBERS: &[Risk] = &[DEGRADED, FAILOVER, BROKEN_CLIENTS, NEW_KEYS];

const PLAIN: Operation = Operation {
    name: "",
    title: "",
    playbook: "",
    argument: Argument::Nothing,
    sets: &[],
    flags: &[],
    without_project: None,
    has_pods: false,
    is_for_whole_cluster: false,
    risks: OF_RESTARTS,
    examples: &[],
    about: "",
    details: "",
};

const fn flag(name: &'static str, effect: Effect, help: &'static str) -> Flag {
    Flag { name, effect, help }
}

const fn value(variable: &'static str, what: &'static str, convert: Convert) -> Effect {
    Effect::Value { variable, what, convert }
}

const PASSPHRASE: Effect = value("etcd_backup_passphrase", "FILE", |file| Ok(file.to_owned()));

#[rustfmt::skip] // one line for each flag
pub(crate) const OPERATIONS: &[Operation] = &[
    operation!("sync", "etcd-sync.yml",
        without_project: Some(Purpose::Rebuilds),
        about: "Create clusters, and change them to match the inventory",
        flags: &[
            flag("remove-members", value("etcd_sync_destroy", "COUNT", count), "Confirm that so many members may be removed; one needs no confirmation, unless the inventory sets etcd_sync_destroy: 0"),
            flag("yes", Effect::Sets("etcd_sync_confirmed=true"), "On a terminal: do not wait ten seconds before a member is removed"),
            flag("rename", Effect::Sets("etcd_sync_rename=true"), "Confirm that running members get the names that etcd_cluster and etcd_seq now give them"),
            flag("clients", Effect::Runs("etcd-clients.yml"), "Change no member: only update the endpoints of clients, and restart a Patroni or vip-manager that does not work"),
            flag("etcd3", Effect::Runs("pgsql-etcd3.yml"), "Change no member: move each Patroni that uses etcd's v2 API to its section etcd3, while PostgreSQL keeps its primary"),
        ],
        has_pods: true,
        is_for_whole_cluster: true,
        risks: &[OUTAGE, DEGRADED, SHRINK, FAILOVER, BROKEN_CLIENTS, EMPTY_CLUSTER, NEW_KEYS],
        examples: &["sync --dry-run", "sync", "sync --remove-members 2 --yes --json"],
        details: "A new host in the inventory gets a member, and the member of a deleted host is removed. A host that has lost its data gets a new member. If the run is interrupted, the same command finishes it.",
    ),
    operation!("restart", "etcd-restart.yml",
        without_project: Some(Purpose::KeepsMembers),
        about: "Restart members one by one, the leader last",
        argument: Argument::Hosts { required: false, help: "Hosts whose members to restart. Default: all" },
        has_pods: true,
        examples: &["restart", "restart 10.10.10.12", "restart --host 10.10.10.12 --allow outage"],
        details: "The leader first transfers its leadership. A restart that would break the quorum is refused. If the run is interrupted, the same command continues it.",
    ),
    operation!("set", "etcd-set.yml",
        without_project: Some(Purpose::KeepsMembers),
        about: "Change settings of an imported cluster in its own files, and restart its members one by one",
        argument: Argument::Value { variable: "etcd_settings", what: "SETTING", help: "One or more of NAME=VALUE, such as quota-backend-bytes=8G or auto-compaction-retention=24h. NAME= removes a setting" },
        flags: &[
            flag("yes", Effect::Confirms("etcd_set"), "Change them. Without this flag, the command shows the lines that it would change"),
            flag("only", Effect::Direct, "Repair the files of this member alone, and do not restart it. This needs no quorum"),
        ],
        is_for_whole_cluster: true,
        examples: &["set quota-backend-bytes=8G --host 10.10.10.12", "set quota-backend-bytes=8G max-wals= --host 10.10.10.12 --yes"],
        details: "etcd first has to accept the settings in a trial start. A copy of each file stays beside it. If a member does not come back, it gets its old file again, and the command ends. If the run is interrupted, the same command finishes it. For a cluster that Quorate has set up, change the inventory and run `quorate sync`.",
    ),
    operation!("reboot", "etcd-reboot.yml",
        about: "Reboot the machines of etcd and PostgreSQL one by one, for example for a new kernel",
        argument: Argument::Hosts { required: false, help: "Hosts to reboot. Default: all with a member or a Patroni" },
        flags: &[
            flag("playbook", value("etcd_reboot_playbook", "FILE", |file| Ok(file.to_owned())), "Drain each host, run this playbook on it, and reboot it only if it needs that"),
            flag("always", Effect::Sets("etcd_reboot_always=true"), "With --playbook: reboot each host, also if it does not need that"),
        ],
        examples: &["reboot --dry-run", "reboot 10.10.10.12", "reboot --playbook patch.yml"],
        details: "Replicas reboot first, each primary after a switchover, and etcd's leader last. A host is fully back before the next one has its turn. If the playbook fails, its host stays drained. If the run is interrupted, the same command continues it.",
    ),
    operation!("drain", "etcd-drain.yml",
        without_project: Some(Purpose::KeepsMembers),
        about: "Take a host out of service, and keep it out until `quorate undrain`",
        argument: Argument::Hosts { required: true, help: "The host, which has a member or a Patroni" },
        examples: &["drain 10.10.10.12 --dry-run", "drain 10.10.10.12"],
        details: "The primary, the virtual IP and etcd's leader move away. Then its services stop, and no boot, package or run starts them. The command refuses if the other hosts would not serve. If the run is interrupted, the same command finishes it.",
    ),
    operation!("undrain", "etcd-undrain.yml",
        without_project: Some(Purpose::KeepsMembers),
        about: "Bring a drained host back into service",
        argument: Argument::Hosts { required: true, help: "The host" },
        risks: &[DEGRADED, LOST_ROWS, BROKEN_CLIENTS],
        examples: &["undrain 10.10.10.12"],
        details: "The command ends once the member has caught up, and the replica streams. If the run is interrupted, the same command finishes it.",
    ),
    operation!("add", "etcd-add.yml",
        without_project: Some(Purpose::Adds),
        about: "Add a host of the inventory as a member, and update all clients",
        argument: Argument::Hosts { required: true, help: "Hosts to add, one after another" },
        risks: OF_NEW_MEMBERS,
        examples: &["add 10.10.10.13 --dry-run", "add 10.10.10.13"],
        details: "First add the host to the inventory, with an etcd_seq that no other member has. If the run is interrupted, the same command finishes it.",
    ),
    operation!("remove", "etcd-rm.yml",
        without_project: Some(Purpose::Removes),
        about: "Remove a member from its cluster, update all clients, and purge its host",
        argument: Argument::Hosts { required: true, help: "Hosts whose members to remove" },
        has_pods: true,
        risks: &[DEGRADED, SHRINK, FAILOVER, BROKEN_CLIENTS],
        examples: &["remove 10.10.10.13 --dry-run", "remove 10.10.10.13"],
        details: "The member is removed even if its host does not answer. Afterwards delete the host from the inventory.",
    ),
    operation!("replace", "etcd-replace.yml",
        without_project: Some(Purpose::Replaces),
        about: "Replace a dead member with a new one on the same host",
        argument: Argument::Hosts { required: true, help: "Host that was rebuilt, or whose data is lost" },
        flags: &[flag("discard-data", Effect::Sets("etcd_replace_intact=true"), "Replace the member although it still has its data, for example if that is damaged")],
        has_pods: true,
        risks: OF_NEW_MEMBERS,
        examples: &["replace 10.10.10.12", "replace 10.10.10.12 --discard-data"],
        details: "The new member is a learner until it has caught up. If the run is interrupted, the same command finishes it.",
    ),
    operation!("move", "etcd-move.yml",
        about: "Move a member to another host, or a cluster to the URLs in the inventory",
        argument: Argument::FromTo,
        flags: &[flag("with-data", Effect::Sets("etcd_by=data"), "Copy the member's data and keep its ID: for databases that are too large to send from the leader")],
        is_for_whole_cluster: true,
        examples: &["move 10.10.10.12 10.10.10.13", "move --dry-run"],
        details: "With two hosts, both of which must be in the inventory, it adds a member on NEW and removes the one on OLD (playbooks/etcd-migrate.yml). Without hosts, it applies changes of etcd_tls, etcd_address, etcd_port, etcd_peer_port and etcd_listen, without an outage for clients. If the run is interrupted, the same command finishes it.",
    ),
    operation!("upgrade", "etcd-upgrade.yml",
        about: "Upgrade etcd, one member at a time",
        argument: Argument::Value { variable: "etcd_version", what: "VERSION", help: "The version, such as 3.6 or 3.6.14; at most one minor version ahead" },
        flags: &[flag("downgrade", Effect::Sets("etcd_downgrade=true"), "Go back one minor version, which etcd supports from 3.6 on")],
        is_for_whole_cluster: true,
        examples: &["upgrade 3.6 --dry-run", "upgrade 3.6.14", "upgrade 3.5 --downgrade"],
        details: "A snapshot is saved first, and the leader is upgraded last. If the run is interrupted, the same command finishes it.",
    ),
    operation!("backup", "etcd-backup.yml",
        without_project: Some(Purpose::KeepsMembers),
        about: "Save a snapshot of each cluster on the controller, now or regularly",
        flags: &[
            flag("every", value("etcd_backup_schedule", "INTERVAL", schedule), "Set up a systemd timer on the controller that runs this command, which needs sudo there: 15m, 1h, 1d, a value for OnCalendar, or `never` to remove it"),
            flag("passphrase-file", PASSPHRASE, "Encrypt the snapshot with the passphrase in this file"),
            flag("copy-to", value("etcd_backup_copy", "LOCATION", location), "Also copy snapshots to a folder, to HOST:FOLDER or to s3://BUCKET/FOLDER"),
            flag("test", Effect::Sets("etcd_backup_test=true"), "Restore the snapshot into a temporary member, and read its keys"),
            flag("max-age", value("etcd_backup_max_age", "AGE", seconds), "Save none if the newest snapshot is younger than this, such as 1h"),
            flag("accept-data", Effect::Sets("etcd_backup_accept=true"), "Confirm that the present data is right, although the cluster had another ID or a higher revision before. Earlier snapshots expire again"),
        ],
        has_pods: true,
        risks: &[],
        examples: &["backup --json", "backup --every 1h --copy-to s3://backups/etcd --test"],
        details: "A snapshot contains every secret in the database: encrypt it, or keep it where only you can read it. `quorate backups` lists the snapshots. Older ones are deleted as etcd_backup_keep and etcd_backup_retention in the inventory say.\n\nBy default, each member that Quorate has set up also saves one snapshot an hour on its own host. For backups that leave these hosts while the controller is off, set these variables in the inventory, and run `quorate sync`: etcd_backup_on_members (such as 1h), etcd_backup_recipients (a list of public keys from age-keygen), etcd_backup_copy (an off-site location) and, for restores, etcd_backup_identity (the file with the private key). The members copy by themselves, so for HOST:FOLDER, root on each member needs an ssh key and the host key of HOST. Encrypted backups include the CA and the passwords of the project.",
    ),
    operation!("restore", "etcd-restore.yml",
        without_project: Some(Purpose::Rebuilds),
        about: "Restore a whole cluster from a snapshot; every later write is lost",
        argument: Argument::Value { variable: "etcd_snapshot", what: "FILE", help: "The snapshot: a file, HOST:FOLDER/NAME or s3://BUCKET/FOLDER/NAME. `quorate backups` lists them" },
        flags: &[
            flag("yes", Effect::Confirms("etcd_restore"), "Restore it. Without this flag, the command shows what it would do"),
            flag("passphrase-file", PASSPHRASE, "Decrypt the snapshot with the passphrase in this file"),
            flag("fenced", Effect::Hosts("etcd_fenced"), "Confirm that etcd is stopped on this host, which is no longer in the inventory, and stays stopped. Repeatable"),
            flag("bare", Effect::Sets("etcd_restore_bare=true"), "FILE is a copy of a stopped member's member/snap/db, which has no hash"),
        ],
        has_pods: true,
        is_for_whole_cluster: true,
        risks: &[FAILOVER, LOST_ROWS, BROKEN_CLIENTS, NEW_CA, NEW_KEYS],
        examples: &["restore files/backup/etcd/etcd-20261121T134501Z.db", "restore s3://backups/etcd/etcd-20261121T134501Z.db --yes"],
        details: "The old data directories are renamed, not deleted. If the run is interrupted, the same command finishes it. To bring back some keys and keep all other writes, use `quorate undo`.",
    ),
    operation!("recover", "etcd-recover.yml",
        without_project: Some(Purpose::Rebuilds),
        about: "Rebuild a cluster that has lost its majority, from the member with the newest data",
        flags: &[
            flag("yes", Effect::Confirms("etcd_recover"), "Rebuild it. Without this flag, the command shows which data is left"),
            flag("fenced", Effect::Hosts("etcd_fenced"), "Confirm that etcd is stopped on this unreachable host, and stays stopped. Repeatable"),
            flag("new-addresses", Effect::Sets("etcd_new_addresses=true"), "The hosts of an imported cluster have new addresses: write them into its settings and certificates"),
        ],
        has_pods: true,
        is_for_whole_cluster: true,
        risks: &[FAILOVER, LOST_ROWS, BROKEN_CLIENTS, NO_COPY],
        examples: &["recover", "recover --fenced 10.10.10.12 --yes"],
        details: "This is the last resort: writes that the surviving member did not receive are lost. If a majority still has its data, the command refuses. If the run is interrupted, the same command finishes it.",
    ),
    operation!("renew", "etcd-cert.yml",
        without_project: Some(Purpose::Renews),
        about: "Renew all certificates of members and clients now, whatever their dates",
        sets: &["etcd_cert=renew"],
        flags: &[
            flag("expiring", Effect::Sets("etcd_cert="), "Renew only those that expire within pki_renew_days"),
            flag("ca", Effect::Sets("etcd_cert=ca"), "Replace the CA, too, which locks out clients outside the inventory. Members restart twice, one by one; all at once if the CA has expired or is lost"),
            flag("yes", Effect::Sets("etcd_cert_confirmed=true"), "With --ca: do not ask on a terminal"),
            flag("requests", Effect::Runs("etcd-csr.yml"), "Only write signing requests, for a company's CA"),
        ],
        risks: &[OUTAGE, FAILOVER, BROKEN_CLIENTS, NEW_KEYS],
        examples: &["renew --expiring", "renew --ca --dry-run"],
        details: "New certificates need no restart. If the run is interrupted, the same command finishes it.",
    ),
    operation!("auth", "etcd-auth.yml",
        about: "Apply the users, roles and authentication of the inventory",
        is_for_whole_cluster: true,
        risks: &[BROKEN_CLIENTS],
        examples: &["auth --dry-run", "auth"],
        details: "Set etcd_auth, etcd_users and etcd_roles in the inventory first. Authentication is turned on last, so an interrupted run locks no client out; the same command finishes it.",
    ),
    operation!("client", "etcd-client.yml",
        about: "Give an application its certificate, the CA, the endpoints, and a user that is limited to a prefix",
        argument: Argument::Value { variable: "etcd_app", what: "NAME", help: "The name of the application, and of its user in etcd" },
        flags: &[
            flag("prefix", value("etcd_app_prefix", "PREFIX", |prefix| Ok(prefix.to_owned())), "The keys that it may use. Default: /NAME/"),
            flag("permission", value("etcd_app_permission", "WHAT", |word| Ok(word.to_owned())), "What it may do with them: read, write or readwrite (the default)"),
            flag("login", value("etcd_app_login", "HOW", |word| Ok(word.to_owned())), "certificate (the default), or password for libraries that use etcd's JSON gateway"),
            flag("remove", Effect::Sets("etcd_app_state=absent"), "Delete its user and its files"),
        ],
        is_for_whole_cluster: true,
        risks: &[],
        examples: &["client shop", "client reports --prefix /shop/ --permission read"],
        details: "The command records the application in the variable etcd_apps of the inventory, and writes a folder to copy to the application. The prefix is enforced only with `etcd_auth: true`. `quorate renew` renews the certificate in that folder.",
    ),
    operation!("defrag", "etcd-defrag.yml",
        without_project: Some(Purpose::KeepsMembers),
        about: "Give free pages of the database back to the disk, one member at a time",
        flags: &[
            flag("compact", Effect::Sets("etcd_compact=true"), "Compact the history first, so that more pages are free. `quorate undo` then needs a snapshot"),
            flag("all", Effect::Sets("etcd_defrag_percent=0 etcd_defrag_bytes=0"), "Also members with less than 30 % or 100 MiB of free pages"),
            flag("clear-alarm", Effect::Runs("etcd-alarm.yml"), "End the alarm NOSPACE: save a snapshot, compact, defragment all members, and clear the alarm"),
            flag("delete-events", Effect::Runs("etcd-events.yml"), "As --clear-alarm, and after the snapshot, delete all events of Kubernetes"),
        ],
        has_pods: true,
        risks: &[OUTAGE, DEGRADED, FAILOVER, QUORUM_LOSS],
        examples: &["defrag", "defrag --compact --all", "defrag --clear-alarm"],
        details: "A member does not answer while it is defragmented, so the leader first transfers its leadership. `quorate du` shows what fills the database.",
    ),
    operation!("monitor", "etcd-monitor.yml",
        about: "Let Prometheus scrape the members, and give it alert rules",
        risks: &[NEW_KEYS],
        examples: &["monitor --dry-run", "monitor"],
        details: "Prometheus must be installed on the hosts of the inventory's group infra. It gets a certificate, and `quorate sync` keeps its targets up to date. To watch a cluster in the terminal, use `quorate status --watch`.",
    ),
    operation!("destroy", "etcd-destroy.yml",
        about: "Save a snapshot of a cluster, and remove all its members from their hosts",
        flags: &[flag("yes", Effect::Confirms("etcd_destroy"), "Destroy it. Without this flag, the command shows what it would delete")],
        is_for_whole_cluster: true,
        risks: &[FAILOVER],
        examples: &["destroy", "destroy -i staging.yml --yes"],
        details: "The command refuses while etcd_safeguard is true. The data directories are renamed, not deleted, and `quorate restore` brings the cluster back from the snapshot. If the run is interrupted, the same command finishes it. To remove one member, use `quorate remove`.",
    ),
];

fn count(text: &str) -> Result<String, String> {
    text.parse::<u32>().map(|count| count.to_string()).map_err(|_| "expected a whole number".into())
}

/// Parses a duration such as `90s`, `10m`, `1h30m` or `2d`.
pub(in crate::cli::etcd) fn duration(text: &str) -> Result<Duration, String> {
    let span = text.parse::<jiff::Span>().ok();
    let days = jiff::SpanRelativeTo::days_are_24_hours();
    span.and_then(|span| span.to_duration(days).ok()?.try_into().ok())
        .ok_or_else(|| "expected a duration with a unit, such as 90s, 10m, 2h or 1d".into())
}

fn seconds(text: &str) -> Result<String, String> {
    duration(text).map(|duration| duration.as_secs().to_string())
}

/// An off-site location for snapshots. The role takes only an absolute path for a folder.
fn location(text: &str) -> Result<String, String> {
    if let Some((scheme, path)) = text.split_once("://")
        && (scheme != "s3" || path.split('/').next().is_some_and(|bucket| bucket.contains('@')))
    {
        return Err("expected a folder, HOST:FOLDER for ssh, or s3://BUCKET/FOLDER without a login".into());
    }
    if text.split('/').next().is_some_and(|first| first.contains(':')) {
        return Ok(text.to_owned());
    }
    std::path::absolute(text).map(|path| path.display().to_string()).map_err(|error| error.to_string())
}

/// Converts an interval to systemd's `OnCalendar`. Other text is left for systemd to check.
fn schedule(text: &str) -> Result<String, String> {
    const HOUR: u64 = 3600;
    const DAY: u64 = 24 * HOUR;
    const WEEK: u64 = 7 * DAY;
    let Ok(interval) = duration(text) else {
        return Ok(match text {
            "never" | "off" => "",
            "hour" => "hourly",
            "day" => "daily",
            "week" => "weekly",
            other => other,
        }
        .to_owned());
    };
    let divides = |unit: u64, whole: u64| {
        let seconds = interval.as_secs();
        (seconds > 0 && seconds.is_multiple_of(unit) && whole.is_multiple_of(seconds))
            .then_some(seconds / unit)
    };
    match (interval.as_secs(), divides(60, HOUR), divides(HOUR, DAY)) {
        (HOUR, ..) => Ok("hourly".into()),
        (DAY, ..) => Ok("daily".into()),
        (WEEK, ..) => Ok("weekly".into()),
        (_, Some(minutes), _) => Ok(format!("*:0/{minutes}")),
        (_, _, Some(hours)) => Ok(format!("0/{hours}:00")),
        _ => Err("the interval must divide an hour or a day, such as 15m or 6h, or be 1d or 7d".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_become_calendar_events() {
        for (typed, meant) in
            [("15m", "*:0/15"), ("60m", "hourly"), ("6h", "0/6:00"), ("1d", "daily"), ("never", "")]
        {
            assert_eq!(schedule(typed).as_deref(), Ok(meant));
        }
        assert!(schedule("7m").is_err() && schedule("0m").is_err() && schedule("5h").is_err());
    }

    #[test]
    fn flags_set_variables_that_roles_have() {
        let project: String = quorate_vars::shipped::PROJECT.iter().map(|(_, text)| *text).collect();
        for flag in OPERATIONS.iter().flat_map(|operation| operation.flags) {
            let (Effect::Sets(set)
            | Effect::Confirms(set)
            | Effect::Hosts(set)
            | Effect::Value { variable: set, .. }) = flag.effect
            else {
                continue;
            };
            for name in set.split(' ').filter_map(|setting| setting.split('=').next()) {
                assert!(project.contains(&format!("      {name}:\n")), "no role specifies {name}");
            }
        }
    }
}
