//! Parameters of the etcd modules: one table for checking arguments and for `quorate doc`.
//!
//! Every module that connects to a cluster finds it in the same three ways: `members`, `endpoints`, or the inventory.

use quorate_host::params::PROCESS;
use quorate_module::spec::{CheckSupport, ConstValue, Param, ParamRules, ParamType, RequiredIf, Spec};

/// The parameters of a module, followed by those that select the cluster.
macro_rules! cluster {
    ($($param:expr,)*) => {
        &[
            $($param,)*
            Param::new("members", ParamType::Dict).doc("Members of the cluster: a dictionary of hosts, each with `name`, `endpoint` (client URL) and `peer` (peer URL) of its member. Default: the members of the host's cluster in the inventory, unless `endpoints` is set."),
            Param::list("endpoints", ParamType::Str).doc("Client URLs of one or more members of the cluster. The other members are found in its member list."),
            Param::str("cluster").doc("Name of the cluster: `etcd_cluster` in the inventory. Needed only for a host that belongs to no cluster."),
            Param::path("ca").doc("File on the controller with the CA certificates of the cluster. Default: `etcd_operator.ca`, else `ca.crt` in `pki_dir`."),
            Param::path("cert").doc("File on the controller with the operator's certificate. Default: `etcd_operator.cert`, else `etcd/root.crt` in `pki_dir`."),
            Param::path("key").aliases(&["client_key"]).doc("File on the controller with the operator's private key. Default: `etcd_operator.key`, else `etcd/root.key` in `pki_dir`."),
            Param::str("login_user").doc("etcd user to log in as, if the certificate is not sufficient."),
            Param::str("login_password").no_log().doc("Password of `login_user`."),
        ]
    };
}

const fn module(name: &'static str, summary: &'static str) -> Spec {
    Spec::new(name, summary).collection("quorate")
}

const HOST: Param =
    Param::str("host").doc("Host of the member in the inventory. Default: the host of the task.");
const ID: Param = Param::str("id").doc("ID of the member, in hexadecimal.");
const STATE: &[&str] = &["present", "absent"];

const RETENTION: Param = Param::new("retention", ParamType::Dict)
    .options(&[
        Param::int("hourly").doc("The number of hours for which the last snapshot of each hour is kept."),
        Param::int("daily").doc("Keep the last snapshot of so many days, in UTC."),
        Param::int("weekly").doc("Keep the last snapshot of so many weeks."),
    ])
    .doc(
        "Snapshots to keep besides the newest `keep`. Hours, days and weeks without a snapshot do not count.",
    );

const PERMISSION: &[Param] = &[
    Param::str("key").aliases(&["prefix"]).required().no_log_false().doc("The key, or the first key of a range."),
    Param::str("range_end").doc("End of the range: the first key that is no longer part of it. Mutually exclusive with `recursive`."),
    Param::bool("recursive")
        .default_bool(false)
        .doc("Whether the permission applies to all keys that begin with `key`. With an empty `key`, it applies to every key."),
    Param::str("permission").required().choices(&["read", "write", "readwrite"]).doc("The permission."),
];

/// The specs of all etcd modules.
pub static SPECS: &[Spec] = &[
    module("etcd_check", "Judge the measurements of etcd-check.yml, and return what is wrong").params(cluster![
        Param::new("measured", ParamType::Dict).required().doc("The state of the cluster, and the measurements and limits of its hosts, as that playbook collects them."),
        Param::int("compare").default_int(256).doc("The data of the voters is compared if their databases have fewer MiB than this."),
    ]),
    module("etcd_guard", "Check that members of an etcd cluster can stop without loss of quorum, and allow later tasks to stop them").params(cluster![
        Param::str("step").required().choices(&["purge", "stop", "restart"]).doc("What the later tasks do with these members."),
        Param::list("hosts", ParamType::Str).required().doc("Hosts of the members to check."),
        Param::list("fenced", ParamType::Str).doc("For `purge`: hosts that do not answer, or names of members without a host, that are confirmed to stay off. Their members count as lost."),
    ]),
    module("etcd_health", "Wait until members of an etcd cluster are healthy").params(cluster![
        Param::int("count").doc("Number of started members that the cluster must have."),
        Param::str("expect").default_str("voters").choices(&["voters", "learner"]).doc("`voters`: every member is a voter and answers linearizable reads. `learner`: learners are accepted, too."),
        Param::int("timeout").default_int(60).doc("Seconds to wait."),
    ]),
    module("etcd_info", "Return the state of an etcd cluster").params(cluster![
        Param::int("timeout").default_int(0).doc("Seconds to wait for a quorum, for example during an election. The wait is longer if `etcd_election_timeout` is more than a second. Without a quorum, the module returns the state that it can read."),
        Param::bool("recent").default_bool(false).doc("Whether an observation of the last seconds is enough, if `etcd_plan` has found the cluster healthy with it, and no task has changed anything since."),
        Param::bool("borrow").default_bool(false).doc("Whether to use a certificate or a password from a member's host, if the members accept none of the project."),
        Param::bool("compare").default_bool(false).doc("Whether to compare the data of the voters, too: `differ` lists the voters whose data differs from the majority. Each voter reads its whole database for this."),
    ]),
    module("etcd_live", "Return whether a host has a running etcd member, a stopped one, or only data").params(&[
        Param::str("endpoint").required().doc("Client URL of the member."),
        Param::str("peer").required().doc("Peer URL of the member."),
        Param::str("unit").default_str("etcd").doc("systemd unit of the member."),
        Param::new("process", ParamType::Dict).options(PROCESS).apply_defaults().doc("How the member runs, if it has no systemd unit."),
        Param::path("data").required().doc("Data directory of the member."),
        Param::list("programs", ParamType::Path).doc("Paths of programs on the host. The result `programs` has those that exist, each with its real path."),
        Param::list("files", ParamType::Path).doc("Text files on the host to read. The result `files` has those that exist, each with its text."),
        Param::path("ca").doc("File on the controller with the CA certificates of the cluster."),
        Param::path("cert").doc("File on the controller with the operator's certificate."),
        Param::path("key").doc("File on the controller with the operator's private key."),
    ]),
    module("etcd_member", "Add, promote, update or remove a member of an etcd cluster").params(cluster![
        Param::str("state").default_str("present").choices(&["present", "promoted", "absent", "updated"]).doc("`present`: the member is in the member list. `promoted`: the member is a voter; a learner is promoted as soon as it has caught up. `absent`: the member is not in the member list; a leader hands over its leadership first. `updated`: the peer URL of the member in the member list is `peer`."),
        HOST,
        ID,
        Param::str("peer").doc("Peer URL of the member. For `updated`, the new URL."),
        Param::str("name").doc("Name of the member in etcd."),
        Param::bool("learner").default_bool(true).doc("Whether to add the member as a learner, without a vote. This is the safe way: promote it when it has caught up."),
        Param::int("timeout").default_int(300).doc("Seconds to wait until a learner has caught up."),
    ]),
    module("etcd_leader", "Move the leadership of an etcd cluster").params(cluster![
        Param::str("to").doc("Host of the new leader."),
        Param::list("away_from", ParamType::Str).doc("Hosts that must not lead. Default: the host of the task."),
    ])
    .rules(ParamRules { mutually_exclusive: &[&["to", "away_from"]], ..ParamRules::NONE }),
    module("etcd_pod", "Stop or start the member of a pod in a StatefulSet, and change its data; for the steps of operations").params(cluster![
        Param::str("state").required().choices(&["held", "started", "restarted", "emptied", "joined", "alone", "staged", "restored"]).doc(
            "`held`: the pod ends, and Kubernetes cannot create it again. `started`: ends a hold, and waits until the member serves. `restarted`: both. `emptied`: held, with all files of its volume moved aside. `joined`: started with the log of a member that was just added. `alone`: started as the only member. `staged`: restored data is beside the member's. `restored`: held, with that data in place.",
        ),
        Param::int("timeout").default_int(180).doc("Seconds to wait until the pod has ended, and until its member serves."),
        Param::bool("separate").default_bool(false).doc("Whether the pod runs another cluster, whose quorum does not matter."),
        Param::bool("copy").default_bool(true).doc("For `alone`: whether to keep a copy of the data on the volume."),
        Param::str("snapshot").doc("For `staged`: the `dest` of `etcd_snapshot_copy`."),
        Param::str("sha256").doc("For `staged`: the SHA-256 of that snapshot."),
        Param::bool("bare").default_bool(false).doc("For `staged`: whether it is the copy of a database, without a hash."),
        Param::str("token").no_log_false().doc("For `staged`: the token of the restored cluster."),
        Param::int("revision").default_int(0).doc("For `staged`: the revision to which the data is raised."),
    ]),
    module("etcd_snapshot", "Save a snapshot of an etcd cluster on the controller, and verify it").params(cluster![
        Param::path("dest").required().doc("File on the controller, or a directory (an existing one, or a path that ends with `/`). In a directory, the file name has the cluster's name and the time."),
        HOST.doc("Host of the member that sends the snapshot. Default: the follower with the newest data, among the members whose data is the same as that of another one."),
        Param::int("max_age").default_int(0).doc("Age in seconds. If the directory has a snapshot that is not older, no new one is saved."),
        Param::int("keep").doc("Number of snapshots of the cluster to keep in the directory. Older ones are deleted, unless `retention` keeps them."),
        RETENTION,
        Param::bool("compress").default_bool(false).doc("Whether to compress the snapshot with gzip."),
        Param::path("passphrase_file").doc("File with a passphrase, with which the snapshot is encrypted as an Ansible vault."),
        Param::list("stopped", ParamType::Str).doc("Hosts whose members have stopped since the snapshot in `dest` was saved. If one of their databases has later writes, it replaces that snapshot."),
    ])
    .check(CheckSupport::Partial),
    module("etcd_snapshot_copy", "Verify a snapshot on the controller, and copy it to the host").params(&[
        Param::path("src").required().doc("Snapshot file on the controller or in an off-site location, compressed and encrypted or not."),
        Param::path("dest").doc("Path on the host for the decrypted snapshot. Without it, the snapshot is only verified."),
        Param::path("passphrase_file").doc("File with the passphrase of an encrypted snapshot. The vault passwords of the run are tried, too."),
        Param::bool("bare").default_bool(false).doc("Whether the file is a copy of `member/snap/db` of a stopped member, which has no hash at its end."),
    ]),
    module("etcd_snapshot_sync", "Copy snapshots from the controller to an off-site location, and delete old ones there").params(&[
        Param::path("src").required().doc("Folder on the controller with the snapshots."),
        Param::str("dest").required().doc("A folder on the controller, `HOST:FOLDER` (needs rsync), or `s3://BUCKET/FOLDER` (needs rclone)."),
        Param::str("cluster").required().doc("Name of the cluster, with which the names of its snapshots begin."),
        Param::int("keep").required().doc("Number of the newest snapshots to keep there."),
        RETENTION,
        Param::bool("encrypted_only").default_bool(false).doc("Whether to copy only encrypted snapshots. The result `withheld` lists the others. Otherwise a plain snapshot after encrypted ones is an error, unless `etcd_backup_copy_plain` is true."),
        Param::str("s3_endpoint").doc("URL of S3-compatible storage. Default: AWS."),
        Param::str("s3_region").doc("Region of the bucket."),
        Param::str("s3_access_key").no_log_false().doc("Access key. Default: the controller's AWS credentials."),
        Param::str("s3_secret_key").no_log().doc("Secret key."),
        Param::str("s3_ca_file").doc("File on the controller with the endpoint's CA."),
    ]),
    module("etcd_backup_timer", "Set up the backup timer of a member as `etcd_backup_on_members` demands, or the default one, and run it once, or remove it"),
    module("etcd_restore", "Create the data directory of a member of a new cluster from a snapshot").params(&[
        Param::path("snapshot").required().doc("Snapshot file on the host."),
        Param::str("sha256").doc("Expected SHA-256 of the whole file."),
        Param::path("data").required().doc("Data directory to create. It must be empty or must not exist."),
        Param::str("name").required().doc("The member's name."),
        Param::str("peer").required().doc("Peer URL of the member."),
        Param::str("initial_cluster").required().doc("All members of the new cluster, in the format `name=url,…`; the same on every host."),
        Param::str("token").required().doc("Token from which the ID of the new cluster is computed. Never use a token twice."),
        Param::str("bump").default_str("auto").doc("Number by which all revisions are raised. Older revisions are marked as compacted, so that watchers notice the restore. Needs etcdutl 3.5.10 or later. `auto` is one billion if the installed tool supports it, otherwise 0."),
        Param::bool("skip_hash_check").default_bool(false).doc("Whether to restore without a check of the hash. Needed for a copy of `member/snap/db` of a stopped member, which has no hash."),
        Param::str("owner").default_str("etcd").doc("User and group of the directory."),
        Param::str("unit").default_str("etcd").doc("systemd unit that must not run during the restore. Empty if no unit uses the directory."),
        Param::str("image").doc("Container image with etcdutl or etcdctl, for hosts that have neither."),
        Param::str("runtime").default_str("podman").doc("Program that runs this image: `podman` or `docker`."),
    ]),
    module("etcd_defrag", "Defragment the database of an etcd member, if much of it is free").params(cluster![
        HOST,
        Param::int("min_free_percent").default_int(30).doc("Defragment only if at least this percentage of the database is free."),
        Param::int("min_free_bytes").default_int(100 << 20).doc("Defragment only if at least this number of bytes is free, too."),
    ]),
    module("etcd_compact", "Compact the history of an etcd cluster").params(cluster![
        Param::int("keep").default_int(0).doc("Number of latest revisions to keep."),
    ]),
    module("etcd_alarm", "Disarm alarms of an etcd cluster").params(cluster![
        Param::str("state").default_str("absent").choices(&["absent"]).doc("`absent`: no alarm of this kind is raised."),
        Param::str("alarm").default_str("nospace").choices(&["nospace", "corrupt"]).doc("The kind of alarm. Free space before you disarm NOSPACE, or the next write raises it again."),
        Param::bool("force").default_bool(false).doc("Whether to disarm CORRUPT. Do so only after you have replaced the member whose data differs."),
    ]),
    module("etcd_user", "Manage users of etcd's authentication").params(cluster![
        Param::str("name").required().doc("Name of the user. `root` has all permissions."),
        Param::str("state").default_str("present").choices(STATE).doc("Whether the user exists."),
        Param::str("password").no_log().doc("Password of the user. A user without one can only log in with a certificate that has the user's name as its common name."),
        Param::str("update_password").default_str("always").choices(&["always", "on_create"]).no_log_false().doc("`always`: change the password of an existing user if it differs. `on_create`: set the password only for new users."),
        Param::list("roles", ParamType::Str).doc("Roles of the user. Other roles are revoked, unless `append` is on."),
        Param::bool("append").default_bool(false).doc("Whether the user keeps its other roles."),
    ]),
    module("etcd_role", "Manage roles of etcd's authentication").params(cluster![
        Param::str("name").required().doc("Name of the role."),
        Param::str("state").default_str("present").choices(STATE).doc("Whether the role exists."),
        Param::list("permissions", ParamType::Dict).options(PERMISSION).doc("Permissions of the role. Other permissions are revoked, unless `append` is on."),
        Param::bool("append").default_bool(false).doc("Whether the role keeps its other permissions."),
    ]),
    module("etcd_auth", "Turn etcd's authentication on or off").params(cluster![
        Param::str("state").default_str("enabled").choices(&["enabled", "disabled"]).doc("Whether authentication is on. Before it is turned on, the module checks that root can log in."),
    ]),
    module("etcd_key", "Set or delete a key in etcd").params(&[
        Param::str("name").aliases(&["path"]).required().doc("Name of the key."),
        Param::str("value").no_log_false().doc("Value of the key."),
        Param::str("state").default_str("present").choices(STATE).doc("Whether the key exists."),
        Param::bool("prefix").default_bool(false).doc("For `absent`: whether to delete all keys that begin with `name`."),
        Param::new("members", ParamType::Dict).doc("Members of the cluster: a dictionary of hosts, each with `name`, `endpoint` (client URL) and `peer` (peer URL) of its member. Default: the members of the host's cluster in the inventory, unless `endpoints` is set."),
        Param::list("endpoints", ParamType::Str).doc("Client URLs of one or more members of the cluster. The other members are found in its member list."),
        Param::str("cluster").doc("Name of the cluster: `etcd_cluster` in the inventory. Needed only for a host that belongs to no cluster."),
        Param::path("ca").doc("File on the controller with the CA certificates of the cluster."),
        Param::path("cert").doc("File on the controller with the operator's certificate."),
        Param::path("client_key").doc("File on the controller with the operator's private key."),
        Param::str("login_user").doc("etcd user to log in as, if the certificate is not sufficient."),
        Param::str("login_password").no_log().doc("Password of `login_user`."),
    ])
    .rules(ParamRules { required_if: &[RequiredIf::str("state", "present", &["value"])], ..ParamRules::NONE }),
    module("etcd_lock", "Hold a lock in etcd until the end of the run").params(cluster![
        Param::str("name").default_str("quorate/lock").doc("Key of the lock. The default is the lock that every run takes before it changes the cluster."),
        Param::str("state").default_str("present").choices(STATE).doc("`present`: the run holds the lock. `absent`: the lock is released."),
        Param::int("timeout").default_int(60).doc("Seconds to wait while another run holds the lock."),
    ]),
    Spec::new("etcd_release", "Download the programs of an official etcd release to the controller").collection("quorate").params(&[
        Param::str("version").doc("The version, such as `3.6.14`. `3.6` means the newest 3.6 release that Quorate knows, and that `url` has. Optional with `files`."),
        Param::str("url").default_str("https://github.com/etcd-io/etcd/releases/download").doc("URL, or folder on the controller, that has the releases as `vX.Y.Z/etcd-vX.Y.Z-linux-ARCH.tar.gz`, with `SHA256SUMS` beside each tarball."),
        Param::list("files", ParamType::Path).default(ConstValue::List(&[])).doc("Tarballs on the controller to use instead of `url`, with the file names of the release page. If `SHA256SUMS` exists beside a tarball, its checksum is verified."),
        Param::list("checksums", ParamType::Str).default(ConstValue::List(&[])).doc("SHA-256 of builds of your own. Any other tarball of a release that Quorate knows has to be the official one. The environment variable `QUORATE_ETCD_CHECKSUMS` names more, separated by white space."),
        Param::str("machine").doc("Architecture of the host, as printed by `uname -m`. Default: that of the controller."),
        Param::path("cache").doc("Folder on the controller for the unpacked programs. Existing programs are not downloaded again. Default: that of `etcd_release_cache`."),
    ]),
    Spec::new("etcd_settings", "Check that an etcd version supports settings of the configuration file").collection("quorate").params(&[
        Param::new("settings", ParamType::Dict).required().doc("Settings of the configuration file, with their values."),
        Param::str("version").default_str("").doc("The version, such as `3.6.14`, or the output of `etcd --version`. Without it, a setting is valid if any version supports it."),
        Param::list("command", ParamType::Str).default(ConstValue::List(&[])).doc("Command that prints the version on the host, such as `[etcd, --version]`. Replaces `version`."),
    ]),
];

/// The spec of a module.
pub fn of(module: &str) -> &'static Spec {
    SPECS.iter().find(|spec| spec.name == module).expect("the dispatcher knows only these")
}
