argument_specs:
  main:
    author: The Quorate project
    short_description: A member of an etcd cluster
    description:
      - Installs etcd, issues its certificates from the inventory's private CA, and bootstraps a cluster or joins one.
      - Tags select parts of the role; see tasks/main.yml.
    options:
      etcd_cluster:
        type: str
        required: true
        description: Name of the host's cluster. All hosts of group `etcd` with the same name form one cluster.
      etcd_seq:
        type: int
        required: true
        description: Number of the host, unique in its cluster. Its member is named `<cluster>-<seq>`.
      etcd_host_count:
        type: int
        description: Number of all hosts of the cluster. A job of AWX creates, restores or recovers a cluster only if its inventory has so many.
      etcd_zone:
        type: str
        description: Location of the host, such as a site or a rack. etcd-check.yml reports which of them must not fail.
      etcd_init:
        type: str
        choices: [new, existing]
        default: new
        description: Bootstrap a new cluster, or join an existing one after `etcdctl member add`.
      etcd_address:
        type: str
        description: Address at which clients and other members connect. By default `ansible_host`, or else the host's name.
      etcd_peer_address:
        type: str
        description: Address at which other members connect, if they have a network of their own. By default `etcd_address`.
      etcd_peer_tls:
        type: bool
        description: Whether the members use TLS with each other. By default `etcd_tls`, from which it may differ only with `etcd_keep`.
      etcd_port:
        type: int
        default: 2379
        description: Port for clients.
      etcd_peer_port:
        type: int
        default: 2380
        description: Port for other members.
      etcd_firewall:
        type: str
        default: check
        choices: [check, open, ignore]
        description: With check, the ports are tried before a member is created. With open, they are also opened to the members and the known clients, in ufw, firewalld or nftables.
      etcd_listen:
        type: list
        elements: str
        default: []
        description: "IP addresses to listen on for clients, and whole URLs for further ports. Empty: etcd_address and 127.0.0.1, or all IPv4 addresses if etcd_address is a name."
      etcd_peer_listen:
        type: list
        elements: str
        default: []
        description: "IP addresses to listen on for other members. Empty: etcd_peer_address, or all IPv4 addresses if that is a name."
      etcd_tls:
        type: bool
        default: true
        description: Use TLS on both ports, with certificates of the inventory's CA.
      etcd_token:
        type: str
        default: "{{ etcd_cluster | default('') }}"
        description: How etcd's initial-cluster-token begins. The time of the founding follows, so that each cluster has an ID of its own.
      etcd_server_ca_file:
        type: str
        default: ""
        description: "PEM file on the controller with a company's root CA, which signs only the certificates of the client port. Empty: none."
      etcd_sans:
        type: list
        elements: str
        default: []
        description: Additional names in the host's certificate, as `IP:…` or `DNS:…`.
      etcd_clean:
        type: bool
        description: >-
          With true, etcd.yml purges a running cluster, after a snapshot, and creates a new one. With false, `-t etcd_clean` and
          `quorate destroy` are refused. Without a value, etcd.yml applies the inventory to a running cluster.
      etcd_safeguard:
        type: bool
        default: false
        description: Never purge a running cluster, even if etcd_clean is true. Only `-t etcd_purge` overrides it.
      etcd_keep:
        type: bool
        default: false
        description: The member was not set up by Quorate. Its unit, files and certificates are not changed.
      etcd_backup_dir:
        type: path
        default: "{{ inventory_dir }}/files/backup/{{ etcd_cluster }}"
        description: Folder on the controller for snapshots.
      etcd_backup_passphrase:
        type: path
        default: ""
        description: File on the controller with a passphrase, which encrypts all snapshots. Without it, they are not encrypted.
      etcd_backup_kubernetes:
        type: bool
        default: false
        description: Whether `etcd-backup.yml` also saves the PKI and the encryption configuration of the API servers in the group `etcd_clients`. Needs `etcd_backup_passphrase`.
      etcd_backup_keep:
        type: int
        default: 14
        description: Number of snapshots of a cluster that etcd-backup.yml keeps.
      etcd_backup_retention:
        type: dict
        default: { hourly: 24, daily: 14, weekly: 8 }
        description: Also keep the last snapshot of each of so many hours, days and weeks.
      etcd_backup_compress:
        type: bool
        default: false
        description: Compress snapshots with gzip.
      etcd_backup_from:
        type: str
        default: ""
        description: "Host whose member sends the snapshot of etcd-backup.yml. Empty: one whose data agrees with another's."
      etcd_backup_max_age:
        type: int
        default: 0
        description: Minimum age in seconds of the newest snapshot for etcd-backup.yml to save a new one.
      etcd_backup_before:
        type: int
        default: 3600
        description: Before members are added or removed, a snapshot is saved, unless the newest is younger than this many seconds. With 0, none is saved.
      etcd_purge_keep:
        type: int
        default: 3
        description: Number of purged data directories to keep on a host. The last copy of the data is always kept.
      etcd_runtime:
        type: str
        choices: [systemd, podman, docker, staticpod, statefulset, process]
        default: systemd
        description: Process manager of the member. Pods of a StatefulSet are hosts with `ansible_connection` kubectl. `process` needs no privileges, and is for trying Quorate out.
      etcd_prefix:
        type: str
        default: ""
        description: For the runtime `process`, the folder with all files of the member. They belong to the user who runs the tasks.
      etcd_image:
        type: str
        default: ""
        description: Image of the container. A container with a different image is recreated.
      etcd_container:
        type: str
        default: etcd
        description: Name of the container.
      etcd_published:
        type: bool
        default: true
        description: >-
          Whether the member's address and ports can be used outside the network of its container. If not, Quorate connects from
          inside that network, through the host.
      etcd_unit:
        type: str
        default: etcd
        description: Name of the systemd unit, for members that Quorate did not set up (`etcd_keep`).
      etcd_manifest:
        type: path
        default: /etc/kubernetes/manifests/etcd.yaml
        description: Manifest of the static pod.
      etcd_source:
        type: str
        choices: [package, release, file]
        default: package
        description: "Source of etcd's programs: the hosts' package repositories, an official release (etcd_release_url), or the tarballs in etcd_files. Containers use etcd_image instead."
      etcd_version:
        type: str
        default: ""
        description: Release for new members, and the target of etcd-upgrade.yml, such as 3.6.14.
      etcd_release_url:
        type: str
        default: https://github.com/etcd-io/etcd/releases/download
        description: URL, or folder on the controller, with a folder for each release, such as v3.6.14, that contains the official tarballs and SHA256SUMS.
      etcd_files:
        type: list
        elements: path
        default: []
        description: Official tarballs on the controller, one for each CPU architecture, with their original names.
      etcd_release_checksums:
        type: list
        elements: str
        default: []
        description: SHA-256 of tarballs of your own that have the name of a tested release. Any other one with such a name has to be the official one.
      etcd_release_cache:
        type: path
        default: "{{ lookup('ansible.builtin.env', 'XDG_CACHE_HOME') or lookup('ansible.builtin.env', 'HOME') ~ '/.cache' }}/quorate/etcd"
        description: Folder on the controller for downloaded releases.
      etcd_packages:
        type: list
        elements: str
        default: "{{ ['etcd'] if etcd_by_dnf else ['etcd-server', 'etcd-client'] }}"
        description: Packages with etcd and etcdctl. By default `etcd-server` and `etcd-client`, on the Red Hat family `etcd`.
      etcd_debs:
        type: list
        elements: path
        default: []
        description: Package files on the controller (.deb or .rpm), for hosts whose repositories do not have the cluster's version.
      etcd_data:
        type: path
        default: /data/etcd
        description: Data directory of the member.
      etcd_wal:
        type: str
        default: ""
        description: "Directory of the write-ahead log (`wal-dir`) of a member in a unit. Empty: in etcd_data. Only a new member can get another one."
      etcd_metrics:
        type: str
        default: http://127.0.0.1:2381
        description: URL for metrics and health checks, without TLS.
      etcd_targets:
        type: path
        default: /etc/prometheus/targets/etcd
        description: Directory on the hosts of group infra for Prometheus's targets.
      etcd_heartbeat_interval:
        type: int
        default: 100
        description: Milliseconds between heartbeats of the leader. At least the slowest round trip between members.
      etcd_election_timeout:
        type: int
        default: 1000
        description: Milliseconds without a heartbeat until a new leader is elected. At least ten times the slowest round trip between members.
      etcd_quota:
        type: str
        default: 2147483648
        description: Maximum size of the database, in bytes or with a unit, such as 8G. If one member exceeds it, the whole cluster refuses writes.
      etcd_compaction:
        type: str
        default: "24h"
        description: Age at which old revisions of keys are deleted, such as 24h.
      etcd_compaction_mode:
        type: str
        default: periodic
        choices: [periodic, revision]
        description: With `revision`, `etcd_compaction` is the number of revisions to keep.
      etcd_log_level:
        type: str
        choices: [debug, info, warn, error, panic, fatal]
        default: info
        description: Log level of etcd.
      etcd_log_outputs:
        type: list
        elements: str
        default: []
        description: "etcd's log-outputs, such as `[stderr]`. Empty: the journal."
      etcd_cipher_suites:
        type: list
        elements: str
        default: []
        description: "Cipher suites for TLS 1.2, by their Go names. Empty: Go's defaults."
      etcd_extra_config:
        type: dict
        default: {}
        description: Other settings of etcd's configuration file. Settings that the member's version does not have are refused.
      etcd_limit_nofile:
        type: int
        default: 65536
        description: Maximum number of open files of the unit. Each client connection needs one.
      etcd_memory_max:
        type: str
        default: ""
        description: "Maximum memory of the unit, in the format of systemd's MemoryMax, such as 4G. Empty: no limit."
      etcd_nice:
        type: int
        default: -5
        description: Scheduling priority of the unit, from -20 (highest) to 19.
      etcd_oom_score_adjust:
        type: int
        default: -999
        description: How likely the kernel kills etcd if the host runs out of memory, from -1000 (never) to 1000.
      etcd_launch_timeout:
        type: int
        default: 120
        description: Seconds to wait for a member that makes no progress. If you set it, it limits the whole wait.
      pki_dir:
        type: path
        default: "{{ inventory_dir }}/files/pki"
        description: Folder on the controller for the CA, keys and certificates.
      etcd_min_free:
        type: int
        default: 1024
        description: Minimum free space for the data directory, in MiB.
      etcd_max_skew:
        type: int
        default: 60
        description: Seconds by which a host's clock may differ from the controller's.
      etcd_bound:
        type: bool
        default: true
        description: Stop if a PostgreSQL primary could step down. With `false`, this is only reported.
  converge:
    short_description: Carry out an operation
    description:
      - Asks the planner for the next step of `sync`, `add`, `replace`, `remove`, `move`, `restart`, `upgrade`, `restore` or `recover`, and runs it.
    options:
      etcd_sync_destroy:
        type: int
        default: 1
        description: Maximum number of members that one run may remove. With 0 in the inventory, each removal needs `--remove-members`.
      etcd_sync_create:
        type: bool
        default: false
        description: Create an empty cluster if no host has data, even if snapshots of a cluster with this name exist, or it was last seen on other hosts.
      etcd_sync_rename:
        type: bool
        default: false
        description: Give running members the names that `etcd_cluster` and `etcd_seq` now give them. Snapshots with the old name of the cluster stay where they are.
      etcd_sync_confirmed:
        type: bool
        default: false
        description: On a terminal, do not wait ten seconds before a member is removed.
      etcd_learner:
        type: bool
        description: "Whether the member stays a learner: a copy of the data without a vote."
      etcd_replace_intact:
        type: bool
        description: Replace a member although its data is intact.
      etcd_allow_outage:
        type: bool
        description: Allow a cluster of one or two voters to be unavailable during a step, as `--allow outage` does.
      etcd_allow_lost_rows:
        type: bool
        description: Allow an instance of PostgreSQL that may lack confirmed rows to become the primary, as `--allow lost-rows` does.
      etcd_allow_degraded:
        type: bool
        description: Allow a step on a member while another one is not healthy, as `--allow degraded` does.
      etcd_allow_shrink:
        type: bool
        default: true
        description: Allow fewer than three voters.
      etcd_from:
        type: str
        description: Present host of the member.
      etcd_to:
        type: str
        description: New host of the member.
      etcd_by:
        type: str
        description: "`learner`: add a new member, then remove the old one. `data`: copy the data, and keep the member's ID. By default `learner`."
      etcd_since:
        type: float
        description: Restart only members that have not restarted since this time, in seconds since 1970.
      etcd_downgrade:
        type: bool
        default: false
        description: Whether etcd_version may be one minor version older than the cluster's. etcd supports this from 3.6 on.
      etcd_snapshot:
        type: str
        description: Snapshot, a file on the controller or in the off-site location.
      etcd_restore:
        type: str
        default: ""
        description: Name of the cluster, to confirm the restore.
      etcd_restore_token:
        type: str
        description: A word that was not used before, to restore the same snapshot once more.
      etcd_restore_bare:
        type: bool
        default: false
        description: The snapshot is a copy of a member's `member/snap/db`, which has no hash.
      etcd_restore_new_ca:
        type: bool
        default: false
        description: Create a new CA if the project has none, even if a vault has the old one. All clients need new certificates then.
      etcd_restore_bump:
        type: str
        default: auto
        description: With `auto`, the revision becomes higher than any before, so that watchers notice the restore. A number is added to the snapshot's revision instead.
      etcd_recover:
        type: str
        default: ""
        description: Name of the cluster, to confirm its recovery.
      etcd_fenced:
        type: str
        default: ""
        description: Unreachable hosts, separated by commas, to confirm that etcd is stopped there, and stays stopped. A member that is not in the inventory is named by its address.
      etcd_recover_copy:
        type: bool
        default: true
        description: Keep a copy of the data from which the new cluster is created.
      etcd_new_addresses:
        type: bool
        default: false
        description: Write the new addresses of hosts into the settings and certificates of imported members.
      etcd_pod:
        type: str
        description: Name of the pod. By default `ansible_kubectl_pod`, or else the host's name.
      etcd_pod_container:
        type: str
        description: Container of etcd. By default `ansible_kubectl_container`, or else the one that looks like it.
      etcd_statefulset:
        type: str
        description: StatefulSet of the pod. By default the pod's name without its number.
      etcd_kubectl:
        type: list
        elements: str
        description: "`kubectl` with its options. By default those of the connection `kubectl`."
      etcd_pod_timeout:
        type: int
        default: 180
        description: Seconds to wait until the pod has ended, and until its member serves.
  health:
    short_description: Report the state of an etcd cluster
    description:
      - Checks quorum, versions, clocks, disks, round trips, space, alarms, certificates and clients. Changes nothing.
    options:
      etcd_check_fail:
        type: bool
        default: false
        description: Fail if anything is wrong. Without a quorum, the run always fails.
      etcd_check_fsync:
        type: float
        default: 0.01
        description: Seconds that a write to the log may take on average.
      etcd_check_days:
        type: int
        default: 30
        description: Days that a certificate must still be valid.
      etcd_check_space:
        type: int
        default: 80
        description: Maximum use of the quota, in percent.
      etcd_check_free:
        type: int
        default: 5
        description: Minimum free space on the data's disk, in percent. 2 GiB are always enough.
      etcd_check_compare:
        type: int
        default: 256
        description: Maximum size of a database, in MiB, to compare the data of the members. Larger databases are not compared, since that slows the members down.
      etcd_check_skew:
        type: float
        default: 1
        description: Seconds by which the clocks of a host and the controller may differ.
