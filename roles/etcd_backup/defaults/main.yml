# What etcd-backup.yml does with a snapshot after it has saved it on the controller. For the folder, and the number of snapshots to
# keep, see etcd_backup_dir and etcd_backup_keep (roles/etcd).
etcd_backup_copy: ""        # off-site location for snapshots: a folder on the controller, HOST:FOLDER (with rsync), or s3://BUCKET/FOLDER (with rclone)
etcd_backup_copy_keep: "{{ etcd_backup_keep }}"   # number of snapshots to keep there
etcd_backup_copy_retention: "{{ etcd_backup_retention }}"   # hours, days and weeks whose last snapshot is kept there, too
etcd_backup_copy_plain: false # true: copy plain snapshots, although they leave the controller, or earlier ones are encrypted
etcd_backup_accept: false   # true: the present data is right, although the cluster had another ID or a higher revision before
etcd_backup_keys: true      # true: each encrypted snapshot has an encrypted archive of the project's keys and passwords
etcd_backup_test: false     # true: restore the newest snapshot into a temporary member, and read its keys
etcd_backup_test_host: "{{ etcd_here | last }}"   # host of the cluster that runs the temporary member
etcd_backup_test_port: 23790                      # its port, on the loopback address; it also uses the next port
etcd_backup_textfile_dir: ""  # directory of node_exporter's textfile collector on the controller, for the age of the newest snapshot; empty: not reported

# ── S3-compatible storage ───────────────────────────────────────────────────────────────────────────────────
etcd_backup_s3_endpoint: ""   # such as https://minio.example:9000; empty: AWS, in etcd_backup_s3_region
etcd_backup_s3_region: ""
etcd_backup_s3_access_key: "" # empty: the controller's AWS credentials: AWS_ACCESS_KEY_ID, ~/.aws/credentials, or the role of the machine
etcd_backup_s3_secret_key: ""
etcd_backup_s3_ca_file: ""    # file on the controller with the endpoint's CA, if the system does not trust it
etcd_backup_s3_options: {}    # more options of rclone's backend s3, such as { server_side_encryption: "aws:kms" }

# ── Timers on the members (etcd-sync.yml) ───────────────────────────────────────────────────────────────────
etcd_backup_on_members: ""  # the members save one snapshot in each such period, such as 1h; false removes their timers; empty: one an hour, which stays on the host
etcd_backup_recipients: []  # public keys of age, to which snapshots are encrypted
etcd_backup_identity: ""    # file on the controller with a private key of age; commands that read a snapshot need it, and archives are sealed with it
etcd_backup_trust: ""       # archives without a seal that may be unpacked, separated by commas; a refusal names them
etcd_backup_host_s3_access_key: ""  # a key for the members alone, which need not delete; empty: etcd_backup_s3_access_key
etcd_backup_host_s3_secret_key: ""
etcd_backup_host_dir: "/var/backups/quorate/{{ etcd_cluster }}"   # folder for snapshots on each member's host
etcd_backup_host_percent: 20  # the snapshots there take at most this part of the space that would be free without them
etcd_backup_host_textfile_dir: ""   # directory of node_exporter's textfile collector there; empty: no metrics

# ── The timer (etcd-timer.yml) ──────────────────────────────────────────────────────────────────────────────
etcd_backup_schedule: hourly  # schedule, in the format of systemd's OnCalendar; empty: remove the timer
etcd_backup_timeout: 7200   # s after which a run of the timer is ended
etcd_backup_defrag: false     # true: after each backup, defragment the members that have many free pages (etcd-defrag.yml)
etcd_backup_renew: false      # true: each run also renews the certificates that expire within pki_renew_days (etcd-cert.yml)
etcd_backup_options: ""       # additional options for `quorate play`, such as --vault-password-file FILE
etcd_backup_arguments: []   # the same as a list of words; `quorate backup --every` sets it to its other flags
