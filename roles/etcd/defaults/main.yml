# All variables of the role that an inventory may set. For types and checks, see meta/argument_specs.yml and
# tasks/assert.yml. Two variables are required and have no default:
#
#   etcd_cluster   name of the host's cluster; all hosts of group `etcd` with the same name form one cluster
#   etcd_seq       number of the host, unique in its cluster; its member is named <cluster>-<seq>
#
# These are optional:
#
#   etcd_address   address at which clients and other members connect. Default: ansible_host, or else the host's name
#   etcd_peer_address   address at which other members connect, if they have a network of their own. Default: etcd_address
#   etcd_peer_tls  whether the members of an imported cluster use TLS with each other. Default: etcd_tls
#   etcd_clean     true: etcd.yml saves a snapshot of a running cluster, purges it and creates a new one. false: `-t etcd_clean` and
#                  `quorate destroy` are refused. Default: etcd.yml applies the inventory to a running cluster
#   etcd_host_count   number of all hosts of the cluster; a job of AWX needs it to create, restore or recover one
#   etcd_zone      location of the host (a site, a rack): etcd-check.yml reports which of them must not fail. Default: none

# ── The member ──────────────────────────────────────────────────────────────────────────────────────────────
etcd_init: new              # new: create the cluster, unless it runs. existing: join a running one, after `etcdctl member add`
etcd_port: 2379             # port for clients
etcd_peer_port: 2380        # port for other members
etcd_firewall: check        # check: try the ports before a member is created; open: also open them in ufw, firewalld or nftables; ignore
etcd_listen: []             # IP addresses to listen on for clients; empty: etcd_address and 127.0.0.1 (for a name, 0.0.0.0). ['::']: all addresses, IPv4 too
etcd_peer_listen: []        # the same for other members; empty: etcd_peer_address
etcd_token: "{{ etcd_cluster | default('') }}"  # how initial-cluster-token begins; the time of the founding follows, so that each cluster has an ID of its own
etcd_tls: true              # false: plain HTTP on both ports, without authentication of clients and members; only for an isolated network
etcd_server_ca_file: ""     # PEM file on the controller with a company's root CA, which signs only the certificates of the client port; empty: none
etcd_sans: []               # additional names in the host's certificate, as IP:… or DNS:…

# ── Protection and backups ──────────────────────────────────────────────────────────────────────────────────
etcd_safeguard: false       # true: an order to purge is refused, except `-t etcd_purge`. Set it wherever data matters
etcd_keep: false            # true: the member was not set up by Quorate; its unit, files and certificates are not changed
etcd_backup_dir: "{{ inventory_dir }}/files/backup/{{ etcd_cluster }}"  # folder for snapshots, on the controller
etcd_backup_passphrase: ""  # file on the controller with a passphrase, which encrypts all snapshots; empty: they are not encrypted
etcd_backup_kubernetes: false   # true: etcd-backup.yml also saves the PKI and the encryption configuration of Kubernetes; needs the passphrase
etcd_backup_keep: 14        # number of snapshots of a cluster that etcd-backup.yml keeps
etcd_backup_retention: { hourly: 24, daily: 14, weekly: 8 }  # also keep the last snapshot of each of so many hours, days and weeks
etcd_backup_compress: false # true: compress snapshots with gzip
etcd_backup_from: ""        # host whose member sends the snapshot of etcd-backup.yml; empty: one whose data agrees with another's
etcd_backup_max_age: 0      # s; etcd-backup.yml saves no new snapshot if the newest is younger
etcd_backup_before: 3600    # s; before members are added or removed, a snapshot is saved, unless the newest is younger. 0: none, not even before a purge
etcd_purge_keep: 3          # number of purged data directories to keep on a host; 0: delete them at once. The last copy of the data is always kept

# ── Source of the programs ──────────────────────────────────────────────────────────────────────────────────
etcd_source: package        # package: from the hosts' repositories. release: official tarballs from etcd_release_url. file: the tarballs in etcd_files
etcd_version: ""            # release for new members, such as 3.6.14. Only etcd-upgrade.yml changes the version of members that have data
etcd_release_url: https://github.com/etcd-io/etcd/releases/download  # or a mirror, or a folder on the controller, that contains vX.Y.Z/
etcd_files: []              # official tarballs on the controller, with their original names
etcd_release_checksums: []  # SHA-256 of builds of your own that have the name of a tested release
etcd_release_cache: "{{ lookup('ansible.builtin.env', 'XDG_CACHE_HOME') or lookup('ansible.builtin.env', 'HOME') ~ '/.cache' }}/quorate/etcd"  # folder on the controller for downloaded releases
etcd_packages: "{{ ['etcd'] if etcd_by_dnf else ['etcd-server', 'etcd-client'] }}"  # names of the packages: the first for PGDG and Fedora, the second for Debian and Ubuntu
etcd_debs: []               # package files on the controller, for hosts whose repositories do not have the cluster's version

# ── Paths and addresses ─────────────────────────────────────────────────────────────────────────────────────
etcd_data: /data/etcd       # data directory; best on a separate disk, mounted here or at a parent folder
etcd_wal: ""                # directory of the write-ahead log, for a unit; empty: in etcd_data
etcd_metrics: http://127.0.0.1:2381  # metrics and health, without TLS; the only address that answers while a member waits for its peers
etcd_targets: /etc/prometheus/targets/etcd  # folder on the hosts of group infra for Prometheus's targets (file_sd), one file for each member
pki_dir: "{{ inventory_dir }}/files/pki"    # folder on the controller for the CA, keys and certificates (role pki)

# ── Process manager ─────────────────────────────────────────────────────────────────────────────────────────
etcd_runtime: systemd       # systemd: a unit. podman, docker: a container. staticpod: a static pod of kubelet
                            # statefulset: pods of a StatefulSet, which are hosts with ansible_connection: kubectl
etcd_unit: etcd             # name of the unit, for members that Quorate did not set up (etcd_keep)
etcd_prefix: ""             # for etcd_runtime process: the folder with all files of the member
etcd_image: ""              # image of the container; a container with a different image is recreated
etcd_container: etcd        # name of the container
etcd_published: true        # false: the member's ports exist only in the network of its container
etcd_manifest: /etc/kubernetes/manifests/etcd.yaml  # manifest of the static pod

# ── Settings of etcd ────────────────────────────────────────────────────────────────────────────────────────
# Rule: etcd_heartbeat_interval ≥ the slowest round trip between members, etcd_election_timeout ≥ 10 × that round trip.
etcd_heartbeat_interval: 100    # ms
etcd_election_timeout: 1000     # ms without a heartbeat until a new leader is elected; clients have to wait that long if the leader fails
etcd_quota: 2147483648          # maximum size of the database, in bytes or with a unit, such as 8G; if one member exceeds it, the whole cluster refuses writes
etcd_compaction: 24h            # age at which old revisions of keys are deleted; watchers that keep up do not need them
etcd_compaction_mode: periodic  # revision: etcd_compaction is the number of revisions to keep
etcd_log_level: info            # debug, info, warn, error, panic or fatal
etcd_log_outputs: []            # such as [stderr]; empty: the journal
etcd_cipher_suites: []          # for TLS 1.2, such as [TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256]; empty: Go's defaults
etcd_extra_config: {}           # other settings of etcd's configuration file, such as {snapshot-count: 50000}; checked against the member's version
etcd_launch_timeout: 120        # s to wait for a member that makes no progress. If you set it, it limits the whole wait

# ── Limits of the systemd unit (see systemd.exec and systemd.resource-control) ──────────────────────────────
etcd_limit_nofile: 65536        # open files; each client connection needs one
etcd_memory_max: ""             # maximum memory, such as 4G; the kernel kills a member that uses more. Empty: no limit
etcd_nice: -5                   # scheduling priority, from -20 (highest) to 19
etcd_oom_score_adjust: -999     # how likely the kernel kills etcd if the host runs out of memory, from -1000 (never) to 1000

# ── Checks before a change ──────────────────────────────────────────────────────────────────────────────────
etcd_min_free: 1024      # minimum free space for the data directory, in MiB
etcd_max_skew: 60        # s by which a host's clock may differ from the controller's
etcd_bound: true      # true: stop if a PostgreSQL primary could step down; false: only report it

# ── Operations ──────────────────────────────────────────────────────────────────────────────────────────────
etcd_sync_destroy: 1      # maximum number of members that one run may remove; 0: each removal needs --remove-members
etcd_sync_create: false   # true: create an empty cluster, even if snapshots of a cluster with this name exist, or it was seen on other hosts
etcd_sync_rename: false   # true: running members may get other names
etcd_sync_confirmed: false   # true: on a terminal, do not wait before a member is removed
etcd_downgrade: false    # true: etcd_version may be one minor version older than the cluster's, which etcd supports from 3.6 on
etcd_restore: ""            # name of the cluster, to confirm the restore
etcd_restore_bare: false    # true: the snapshot is a copy of a member's member/snap/db, which has no hash
etcd_restore_new_ca: false  # true: a project without a CA gets a new one, even if a vault has the old one
etcd_restore_bump: auto     # auto: the revision becomes higher than any before. Or a number to add to the snapshot's
etcd_recover: ""      # name of the cluster, to confirm its recovery
etcd_fenced: ""       # unreachable hosts, separated by commas: confirms that etcd is stopped there, and stays stopped
etcd_recover_copy: true   # false: keep no copy of the data from which the new cluster is created, for a disk without room for it
etcd_new_addresses: false   # true: write the new addresses of hosts into the settings and certificates of imported members

# ── etcd-check.yml ──────────────────────────────────────────────────────────────────────────────────────────
etcd_check_fail: false      # true: the run fails if anything is wrong; false: only if there is no quorum
etcd_check_fsync: 0.010     # s that a write to the log may take on average; with ten times that, elections fail
etcd_check_days: 30         # days that certificates must still be valid
etcd_check_space: 80        # maximum use of the quota, in %
etcd_check_free: 5          # minimum free space on the data's disk, in %; 2 GiB are always enough
etcd_check_compare: 256     # MiB; the data of larger databases is not compared, since that slows the members down
etcd_check_skew: 1          # s by which the clocks of a host and the controller may differ
