# Alerts for etcd clusters. `action` is the command to run; replace HOST with the member's host in the inventory. The labels cls
# (cluster), ins (member) and ip come from the targets that etcd.yml writes.
groups:
  - name: etcd
    rules:
      # No voter has a leader. Members are not counted, because a learner that is down cannot be told from a voter. A learner
      # starts no election, so it keeps a leader that is gone.
      - alert: EtcdNoQuorum
        expr: |
          count by (cls) (up{job="etcd"})
          unless on (cls) (etcd_server_has_leader{job="etcd"} == 1 unless etcd_server_is_learner{job="etcd"} == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "etcd cluster {{ $labels.cls }} has no quorum"
          description: Clients can neither write nor read reliably. PostgreSQL primaries under Patroni step down unless failsafe_mode is on.
          action: "Start the hosts, then run quorate sync. If their data is lost: quorate recover shows what is left, and changes nothing"
      - alert: EtcdMemberDown
        expr: up{job="etcd"} == 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "etcd member {{ $labels.ins }} ({{ $labels.ip }}) does not answer"
          description: The cluster tolerates one failure fewer.
          action: "quorate doctor names the cause. If the host or its data is lost: quorate replace HOST"
      - alert: EtcdMemberHasNoLeader
        expr: etcd_server_has_leader{job="etcd"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "etcd member {{ $labels.ins }} has no leader"
          description: The member has lost its connection to the others, and does not answer clients.
          action: "quorate doctor reports members that cannot connect to each other. All members need access to each other's peer port (etcd_peer_port)"
      - alert: EtcdNotScraped
        expr: absent(up{job="etcd"})
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Prometheus scrapes no etcd member
          description: None of the other alerts for etcd can fire.
          action: "quorate monitor writes the targets, the certificate and the scrape job again"
      - alert: EtcdLeaderChanges
        expr: max by (cls) (increase(etcd_server_leader_changes_seen_total{job="etcd"}[15m])) >= 4
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd cluster {{ $labels.cls }} changed its leader {{ $value | humanize }} times in 15 minutes"
          description: Each change stops writes for up to twice the election timeout. Slow disks or a slow network are the usual causes.
          action: "quorate doctor measures disks and round trips, and reports those that are too slow for etcd_heartbeat_interval"
      - alert: EtcdProposalsFail
        expr: sum by (cls) (increase(etcd_server_proposals_failed_total{job="etcd"}[15m])) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd cluster {{ $labels.cls }} rejected {{ $value | humanize }} writes in 15 minutes"
          description: Writes fail during elections, and without a quorum.
          action: "quorate doctor"
      - alert: EtcdDiskSlow
        expr: |
          histogram_quantile(0.99, sum by (cls, ins, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd"}[5m]))) > 0.1
          or histogram_quantile(0.99, sum by (cls, ins, le) (rate(etcd_disk_backend_commit_duration_seconds_bucket{job="etcd"}[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "the disk of etcd member {{ $labels.ins }} is slow: a write takes {{ $value | humanizeDuration }}"
          description: If writes take longer than the heartbeat interval (100 ms), the cluster loses its leader. Less than 10 ms is good.
          action: "Use a separate disk for etcd (etcd_data). To move the member to a faster host: quorate move HOST NEW"
      - alert: EtcdNetworkSlow
        expr: histogram_quantile(0.99, sum by (cls, ins, le) (rate(etcd_network_peer_round_trip_time_seconds_bucket{job="etcd"}[5m]))) > 0.15
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "round trips from etcd member {{ $labels.ins }} to other members take {{ $value | humanizeDuration }}"
          description: If heartbeats arrive too late, the cluster elects a new leader.
          action: "Set etcd_heartbeat_interval to the slowest round trip, and etcd_election_timeout to ten times that. Then: quorate sync"
      - alert: EtcdQuotaNearlyUsed
        expr: etcd_mvcc_db_total_size_in_bytes{job="etcd"} / etcd_server_quota_backend_bytes{job="etcd"} > 0.8
        for: 10m
        labels: { severity: warning }
        annotations: &space
          summary: "the database of etcd member {{ $labels.ins }} uses {{ $value | humanizePercentage }} of its quota"
          description: At 100 % the whole cluster refuses writes (alarm NOSPACE).
          action: "quorate du shows what fills the database, and quorate defrag releases free pages. If that is not enough, increase etcd_quota, then run: quorate sync. To clear the alarm: quorate defrag --clear-alarm"
      - alert: EtcdQuotaUsed
        expr: etcd_mvcc_db_total_size_in_bytes{job="etcd"} / etcd_server_quota_backend_bytes{job="etcd"} > 0.95
        for: 1m
        labels: { severity: critical }
        annotations: *space
      - alert: EtcdStoreFragmented
        expr: |
          etcd_mvcc_db_total_size_in_bytes{job="etcd"} - etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd"} > 100 * 1024 * 1024
          and etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd"} / etcd_mvcc_db_total_size_in_bytes{job="etcd"} < 0.5
        for: 1h
        labels: { severity: info }
        annotations:
          summary: "less than half of the database of etcd member {{ $labels.ins }} is in use"
          description: The file keeps its size until it is defragmented.
          action: "quorate defrag"
      - alert: EtcdReleasesDiffer
        expr: count by (cls) (count by (cls, server_version) (etcd_server_version{job="etcd"})) > 1
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "members of etcd cluster {{ $labels.cls }} have had different versions for a day"
          description: An upgrade was not finished. New features stay off until all members have the new version.
          action: "quorate upgrade VERSION continues where it stopped"
      - alert: EtcdFilesNearlyUsed
        expr: process_open_fds{job="etcd"} / process_max_fds{job="etcd"} > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "etcd member {{ $labels.ins }} uses {{ $value | humanizePercentage }} of its limit of open files"
          description: Each client connection needs one. At the limit, new clients are rejected.
          action: "Increase etcd_limit_nofile, then run: quorate sync"
  # These metrics are written by playbooks, for node_exporter's textfile collector: see etcd_textfile_dir and etcd_backup_textfile_dir.
  - name: etcd-files
    rules:
      - alert: EtcdCertificateEnds
        expr: etcd_certificate_not_after_seconds - time() < 30 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "certificate {{ $labels.file }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: After that, members and clients reject each other's connections.
          action: "quorate renew renews certificates without a restart. If the file is ca.crt: quorate renew --ca"
      - alert: EtcdBackupIsOld
        expr: time() - etcd_backup_last_success_timestamp_seconds > 26 * 3600 unless on (cluster) etcd_backup_timer_period_seconds
        labels: { severity: warning }
        annotations:
          summary: "the newest snapshot of etcd cluster {{ $labels.cluster }} is {{ $value | humanizeDuration }} old"
          description: Backups or their copies fail, or their timer does not run.
          action: "quorate backup saves one now, and reports errors. To set up the timer again: quorate backup --every 1h"
      - alert: EtcdBackupIsMissing
        expr: count by (cls) (up{job="etcd"}) unless on (cls) label_replace(etcd_backup_last_success_timestamp_seconds or etcd_backup_timer_period_seconds, "cls", "$1", "cluster", "(.*)")
        for: 26h
        labels: { severity: warning }
        annotations:
          summary: "no backup of etcd cluster {{ $labels.cls }} is reported"
          description: No backup has ever succeeded, or the controller's metrics are not collected.
          action: "quorate backup --every 1h sets up backups, and reports errors. Their metrics need etcd_backup_textfile_dir"
      - alert: EtcdBackupIsLate
        expr: time() - max by (cluster) (etcd_backup_timer_newest_timestamp_seconds) > 2 * max by (cluster) (etcd_backup_timer_period_seconds)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "the members of etcd cluster {{ $labels.cluster }} have no intact backup of the last two periods"
          description: Their timers fail or do not run, or the copies are missing or truncated.
          action: "quorate status names the cause, and quorate sync runs the timers again"
      - alert: EtcdBackupFails
        expr: etcd_backup_timer_failed == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "the last backup of etcd cluster {{ $labels.cluster }} on {{ $labels.instance }} has failed"
          description: The other members may still save snapshots.
          action: "quorate status names the cause, and quorate sync runs the timers again"
      - alert: EtcdHasOtherData
        expr: max by (cluster) (etcd_backup_timer_other_data) == 1 or max by (cluster) (etcd_backup_other_data) == 1
        labels: { severity: critical }
        annotations:
          summary: "etcd cluster {{ $labels.cluster }} is not the cluster that it was"
          description: It has another ID, or its revision has fallen, as after a start with an empty disk. No snapshot of the earlier data expires.
          action: "quorate status names the snapshot to restore. If the present data is right: quorate backup --accept-data"
      - alert: EtcdBackupIsNotTested
        expr: time() - etcd_backup_last_test_timestamp_seconds > 7 * 86400
        labels: { severity: warning }
        annotations:
          summary: "the last test restore of a snapshot of etcd cluster {{ $labels.cluster }} was {{ $value | humanizeDuration }} ago"
          description: It is unknown whether the newest snapshots can be restored.
          action: "quorate backup --test"

  # The job etcd_patroni scrapes the REST API of each Patroni. Its labels are cls (the scope), prefix (of its keys) and ins (the instance).
  - name: patroni
    rules:
      # Before Patroni 3.0, the metric of a primary has the name patroni_master.
      - record: ins:patroni_primary
        expr: max by (cls, prefix, ins) ({__name__=~"patroni_(primary|master)", job="etcd_patroni"})
      # A failover takes up to ttl, which is 30 s by default.
      - alert: PostgresNoPrimary
        expr: |
          count by (cls, prefix) (up{job="etcd_patroni", ins!=""})
          unless on (cls, prefix) (ins:patroni_primary == 1 or patroni_standby_leader{job="etcd_patroni"} == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "PostgreSQL cluster {{ $labels.cls }} has no primary"
          description: No Patroni of it reports a primary, so applications probably cannot write.
          action: "quorate doctor names the cause"
      - alert: PostgresTwoPrimaries
        expr: sum by (cls, prefix) (ins:patroni_primary) > 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "PostgreSQL cluster {{ $labels.cls }} has more than one primary"
          description: Writes that go to the wrong one will be lost.
          action: "quorate status names the one to stop, with the command"
      # Patroni reports whether a replica streams since 3.0.4. Before, a replica counts if it runs.
      - alert: PostgresReplicaMissing
        expr: |
          up{job="etcd_patroni", ins!=""}
          unless on (cls, prefix, ins) (
            ins:patroni_primary == 1 or patroni_standby_leader{job="etcd_patroni"} == 1
            or (patroni_replica{job="etcd_patroni"} == 1 unless patroni_postgres_streaming{job="etcd_patroni"} == 0)
          )
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.ins }} of PostgreSQL cluster {{ $labels.cls }} is neither a primary nor a replica that streams"
          description: The cluster has one instance fewer that can take over.
          action: "quorate doctor names the cause. If the host is new: quorate play pgsql.yml"
      # Operations of Quorate pause a cluster for a short time.
      - alert: PostgresPaused
        expr: max by (cls, prefix) (patroni_is_paused{job="etcd_patroni"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "PostgreSQL cluster {{ $labels.cls }} is paused"
          description: It has no failover.
          action: "quorate status shows who has paused it, and how to end the pause"
      # Also if the probe itself fails.
      - alert: PostgresVirtualIpLost
        expr: up{job="etcd_patroni", vip!=""} unless postgres_virtual_ip_up{job="etcd_patroni"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "no host answers at {{ $labels.vip }}, the virtual IP of PostgreSQL cluster {{ $labels.cls }}"
          description: Applications that connect to this address cannot reach the database.
          action: "quorate status shows each vip-manager, and the command that helps"
