argument_specs:
  main:
    author: The Quorate project
    short_description: Copy, test and report snapshots of an etcd cluster
    options:
      etcd_backup_copy:
        type: str
        default: ""
        description: "Off-site location for snapshots: a folder on the controller, HOST:FOLDER (with rsync), or s3://BUCKET/FOLDER (with rclone)."
      etcd_backup_copy_keep:
        type: int
        default: "{{ etcd_backup_keep }}"
        description: Number of snapshots to keep in the off-site location.
      etcd_backup_copy_retention:
        type: dict
        default: "{{ etcd_backup_retention }}"
        description: Hours, days and weeks whose last snapshot is kept in the off-site location, too.
      etcd_backup_copy_plain:
        type: bool
        default: false
        description: Copy plain snapshots to the off-site location, although that is another machine, or earlier ones are encrypted.
      etcd_backup_accept:
        type: bool
        default: false
        description: Confirm that the present data is right, although the cluster had another ID or a higher revision before. Pass it to one run, and do not put it into the inventory.
      etcd_backup_keys:
        type: bool
        default: true
        description: Save an encrypted archive of the project's keys and passwords with encrypted snapshots.
      etcd_backup_test:
        type: bool
        default: false
        description: Restore the newest snapshot into a temporary member, and read its keys.
      etcd_backup_test_host:
        type: str
        default: "{{ etcd_here | last }}"
        description: Host of the cluster that runs the temporary member.
      etcd_backup_test_port:
        type: int
        default: 23790
        description: Port of the temporary member, on the loopback address. It also uses the next port.
      etcd_backup_textfile_dir:
        type: path
        default: ""
        description: Directory of node_exporter's textfile collector on the controller, for the age of the newest snapshot.
      etcd_backup_s3_endpoint:
        type: str
        default: ""
        description: "URL of S3-compatible storage. Empty: AWS."
      etcd_backup_s3_region:
        type: str
        default: ""
        description: Region of the bucket.
      etcd_backup_s3_access_key:
        type: str
        default: ""
        description: "Access key. Empty: the controller's AWS credentials."
      etcd_backup_s3_secret_key:
        type: str
        default: ""
        description: Secret key; keep it in a vault.
      etcd_backup_s3_ca_file:
        type: path
        default: ""
        description: File on the controller with the endpoint's CA, if the system does not trust it.
      etcd_backup_s3_options:
        type: dict
        default: {}
        description: More options of rclone's backend s3, by their names in rclone's configuration, such as `server_side_encryption` and `sse_kms_key_id`.
      etcd_backup_on_members:
        type: raw
        default: ""
        description: "The members save one snapshot in each such period, such as 15m, 1h or 1d. `quorate sync` applies it. False removes their timers. If it is empty, each member that Quorate has set up, and that has no other timer, saves one an hour on its own host."
      etcd_backup_recipients:
        type: list
        elements: str
        default: []
        description: Public keys of age, to which the members encrypt snapshots. So does the controller, unless it has a passphrase.
      etcd_backup_identity:
        type: str
        default: ""
        description: File on the controller with a private key of age. Only commands that read a snapshot need it.
      etcd_backup_trust:
        type: str
        default: ""
        description: The names of archives of keys or files that may be unpacked although they have no seal, separated by commas.
      etcd_backup_host_s3_access_key:
        type: str
        default: ""
        description: The access key that the members' timers use. It needs no permission to delete. If it is empty, they use `etcd_backup_s3_access_key`.
      etcd_backup_host_s3_secret_key:
        type: str
        default: ""
        description: The secret of that key.
      etcd_backup_host_dir:
        type: str
        default: "/var/backups/quorate/{{ etcd_cluster }}"
        description: Folder for snapshots on each member's host.
      etcd_backup_host_percent:
        type: int
        default: 20
        description: The snapshots on a member's host take at most this part of the space that would be free without them. The oldest ones are dropped first.
      etcd_backup_host_textfile_dir:
        type: str
        default: ""
        description: "Directory of node_exporter's textfile collector on each member's host. Empty: the timers write no metrics."
      etcd_backup_schedule:
        type: str
        default: hourly
        description: "Schedule of the timer, in the format of systemd's OnCalendar. Empty: remove the timer."
      etcd_backup_timeout:
        type: int
        default: 7200
        description: Seconds after which a run of the timer is ended.
      etcd_backup_defrag:
        type: bool
        default: false
        description: After each backup of the timer, defragment the members that have many free pages.
      etcd_backup_renew:
        type: bool
        default: false
        description: With each run of the timer, renew the certificates that expire within pki_renew_days.
      etcd_backup_options:
        type: str
        default: ""
        description: Additional options for `quorate play`, which the timer runs.
      etcd_backup_arguments:
        type: list
        elements: str
        default: []
        description: The same as a list of words. `quorate backup --every` sets it to its other flags.
