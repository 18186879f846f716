# For `promtool test rules`: each alert fires on what it is for, says which command helps, and is silent on a healthy cluster.
rule_files: [../../roles/etcd_monitor/files/etcd.rules.yml]
# few evaluations, since one alert waits for a day
evaluation_interval: 10m
tests:
  - name: a healthy cluster
    interval: 1m
    input_series:
      - { series: 'up{job="etcd", cls="etcd", ins="etcd-1"}', values: "1x60" }
      - { series: 'up{job="etcd", cls="etcd", ins="etcd-2"}', values: "1x60" }
      - { series: 'up{job="etcd", cls="etcd", ins="etcd-3"}', values: "1x60" }
      - { series: 'etcd_server_has_leader{job="etcd", cls="etcd", ins="etcd-1"}', values: "1x60" }
      - { series: 'etcd_server_leader_changes_seen_total{job="etcd", cls="etcd", ins="etcd-1"}', values: "1x30 2x30" }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd", cls="etcd", ins="etcd-1"}', values: "1000000000x60" }
      - { series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd", cls="etcd", ins="etcd-1"}', values: "900000000x60" }
      - { series: 'etcd_server_quota_backend_bytes{job="etcd", cls="etcd", ins="etcd-1"}', values: "2147483648x60" }
    alert_rule_test:
      - { eval_time: 50m, alertname: EtcdNoQuorum, exp_alerts: [] }
      - { eval_time: 50m, alertname: EtcdMemberDown, exp_alerts: [] }
      - { eval_time: 50m, alertname: EtcdMemberHasNoLeader, exp_alerts: [] }
      - { eval_time: 50m, alertname: EtcdNotScraped, exp_alerts: [] }
      - { eval_time: 50m, alertname: EtcdLeaderChanges, exp_alerts: [] }
      - { eval_time: 50m, alertname: EtcdQuotaNearlyUsed, exp_alerts: [] }
      - { eval_time: 50m, alertname: EtcdStoreFragmented, exp_alerts: [] }
      - { eval_time: 50m, alertname: EtcdReleasesDiffer, exp_alerts: [] }
  - name: one member of three is down, then two
    interval: 1m
    input_series:
      - { series: 'up{job="etcd", cls="etcd", ins="etcd-1", ip="10.0.0.1"}', values: "1x60" }
      - { series: 'up{job="etcd", cls="etcd", ins="etcd-2", ip="10.0.0.2"}', values: "1x20 0x40" }
      - { series: 'up{job="etcd", cls="etcd", ins="etcd-3", ip="10.0.0.3"}', values: "0x60" }
      - { series: 'etcd_server_has_leader{job="etcd", cls="etcd", ins="etcd-1", ip="10.0.0.1"}', values: "1x20 0x40" }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="EtcdMemberDown", alertstate="firing"})', eval_time: 10m, exp_samples: [{ labels: "{}", value: 1 }] }
      - { expr: 'count(ALERTS{alertname="EtcdMemberDown", alertstate="firing"})', eval_time: 50m, exp_samples: [{ labels: "{}", value: 2 }] }
    alert_rule_test:
      - { eval_time: 10m, alertname: EtcdNoQuorum, exp_alerts: [] }
      - eval_time: 50m
        alertname: EtcdNoQuorum
        exp_alerts:
          - exp_labels: { severity: critical, cls: etcd }
            exp_annotations:
              summary: etcd cluster etcd has no quorum
              description: Clients can neither write nor read reliably. PostgreSQL primaries under Patroni step down unless failsafe_mode is on.
              action: "Start the hosts, then run quorate sync. If their data is lost: quorate recover shows what is left, and changes nothing"
      - eval_time: 10m
        alertname: EtcdMemberDown
        exp_alerts:
          - exp_labels: { severity: warning, job: etcd, cls: etcd, ins: etcd-3, ip: 10.0.0.3 }
            exp_annotations:
              summary: etcd member etcd-3 (10.0.0.3) does not answer
              description: The cluster tolerates one failure fewer.
              action: "quorate doctor names the cause. If the host or its data is lost: quorate replace HOST"
  - name: learners neither make nor break a quorum
    interval: 1m
    input_series:
      # one of three voters is down, and so is the learner
      - { series: 'up{job="etcd", cls="holds", ins="1"}', values: "1x30" }
      - { series: 'up{job="etcd", cls="holds", ins="2"}', values: "1x30" }
      - { series: 'up{job="etcd", cls="holds", ins="3"}', values: "0x30" }
      - { series: 'up{job="etcd", cls="holds", ins="learner"}', values: "0x30" }
      - { series: 'etcd_server_has_leader{job="etcd", cls="holds", ins="1"}', values: "1x30" }
      - { series: 'etcd_server_is_learner{job="etcd", cls="holds", ins="1"}', values: "0x30" }
      # one of two voters is down, and the learner remembers it as its leader
      - { series: 'up{job="etcd", cls="lost", ins="1"}', values: "1x30" }
      - { series: 'up{job="etcd", cls="lost", ins="2"}', values: "0x30" }
      - { series: 'up{job="etcd", cls="lost", ins="learner"}', values: "1x30" }
      - { series: 'etcd_server_has_leader{job="etcd", cls="lost", ins="1"}', values: "0x30" }
      - { series: 'etcd_server_has_leader{job="etcd", cls="lost", ins="learner"}', values: "1x30" }
      - { series: 'etcd_server_is_learner{job="etcd", cls="lost", ins="learner"}', values: "1x30" }
      - { series: 'up{job="etcd", cls="down", ins="1"}', values: "0x30" }
    promql_expr_test:
      - expr: 'count by (cls) (ALERTS{alertname="EtcdNoQuorum", alertstate="firing"})'
        eval_time: 20m
        exp_samples: [{ labels: '{cls="lost"}', value: 1 }, { labels: '{cls="down"}', value: 1 }]
  - name: a cluster whose backup has never succeeded
    interval: 1m
    input_series:
      - { series: 'up{job="etcd", cls="saved", ins="1"}', values: "1x1680" }
      - { series: 'up{job="etcd", cls="never", ins="1"}', values: "1x1680" }
      - { series: 'etcd_backup_last_success_timestamp_seconds{cluster="saved"}', values: "0+60x1680" }
    promql_expr_test:
      - expr: 'count by (cls) (ALERTS{alertname="EtcdBackupIsMissing", alertstate="firing"})'
        eval_time: 27h
        exp_samples: [{ labels: '{cls="never"}', value: 1 }]
  - name: every other alert, with what it is for
    interval: 1m
    input_series:
      - { series: 'etcd_server_has_leader{job="etcd", cls="a", ins="a-1"}', values: "0x1680" }
      - { series: 'etcd_server_has_leader{job="etcd", cls="a", ins="a-2"}', values: "1x1680" }
      - { series: 'etcd_server_leader_changes_seen_total{job="etcd", cls="a", ins="a-1"}', values: "0+1x1680" }
      - { series: 'etcd_server_proposals_failed_total{job="etcd", cls="a", ins="a-1"}', values: "0+1x1680" }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", cls="a", ins="a-1", le="0.128"}', values: "0x1680" }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", cls="a", ins="a-1", le="0.256"}', values: "0+9x1680" }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", cls="a", ins="a-1", le="+Inf"}', values: "0+9x1680" }
      - { series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", cls="a", ins="a-1", le="0.2048"}', values: "0x1680" }
      - { series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", cls="a", ins="a-1", le="0.4096"}', values: "0+9x1680" }
      - { series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", cls="a", ins="a-1", le="+Inf"}', values: "0+9x1680" }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd", cls="a", ins="a-1"}', values: "2100000000x1680" }
      - { series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd", cls="a", ins="a-1"}', values: "100000000x1680" }
      - { series: 'etcd_server_quota_backend_bytes{job="etcd", cls="a", ins="a-1"}', values: "2147483648x1680" }
      - { series: 'etcd_server_version{job="etcd", cls="a", ins="a-1", server_version="3.5.16"}', values: "1x1680" }
      - { series: 'etcd_server_version{job="etcd", cls="a", ins="a-2", server_version="3.4.23"}', values: "1x1680" }
      - { series: 'process_open_fds{job="etcd", cls="a", ins="a-1"}', values: "60000x1680" }
      - { series: 'process_max_fds{job="etcd", cls="a", ins="a-1"}', values: "65536x1680" }
      - { series: 'etcd_certificate_not_after_seconds{file="/etc/etcd/server.crt", instance="a:9100"}', values: "864000x1680" }
      - { series: 'etcd_backup_last_success_timestamp_seconds{cluster="a"}', values: "0x1680" }
      - { series: 'etcd_backup_last_test_timestamp_seconds{cluster="a"}', values: "-691200x1680" }
      - { series: 'etcd_backup_timer_newest_timestamp_seconds{cluster="b"}', values: "0x1680" }
      - { series: 'etcd_backup_timer_period_seconds{cluster="b"}', values: "3600x1680" }
      - { series: 'etcd_backup_timer_failed{cluster="b"}', values: "1x1680" }
      - { series: 'etcd_backup_timer_other_data{cluster="b"}', values: "1x1680" }
      - { series: 'etcd_backup_other_data{cluster="a"}', values: "1x1680" }
      - { series: 'etcd_backup_other_data{cluster="c"}', values: "0x1680" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 27h
        exp_samples:
          - { labels: '{alertname="EtcdMemberHasNoLeader"}', value: 1 }
          - { labels: '{alertname="EtcdNotScraped"}', value: 1 }
          - { labels: '{alertname="EtcdLeaderChanges"}', value: 1 }
          - { labels: '{alertname="EtcdProposalsFail"}', value: 1 }
          - { labels: '{alertname="EtcdDiskSlow"}', value: 1 }
          - { labels: '{alertname="EtcdNetworkSlow"}', value: 1 }
          - { labels: '{alertname="EtcdQuotaNearlyUsed"}', value: 1 }
          - { labels: '{alertname="EtcdQuotaUsed"}', value: 1 }
          - { labels: '{alertname="EtcdStoreFragmented"}', value: 1 }
          - { labels: '{alertname="EtcdReleasesDiffer"}', value: 1 }
          - { labels: '{alertname="EtcdFilesNearlyUsed"}', value: 1 }
          - { labels: '{alertname="EtcdCertificateEnds"}', value: 1 }
          - { labels: '{alertname="EtcdBackupIsOld"}', value: 1 }
          - { labels: '{alertname="EtcdBackupIsNotTested"}', value: 1 }
          - { labels: '{alertname="EtcdBackupIsLate"}', value: 1 }
          - { labels: '{alertname="EtcdBackupFails"}', value: 1 }
          - { labels: '{alertname="EtcdHasOtherData"}', value: 2 }
  - name: a database that works
    interval: 1m
    input_series:
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "1x60" }
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "1x60" }
      - { series: 'patroni_primary{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "1x60" }
      - { series: 'patroni_primary{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "0x60" }
      - { series: 'patroni_standby_leader{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "0x60" }
      - { series: 'patroni_replica{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'patroni_postgres_streaming{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'patroni_is_paused{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "0x60" }
      - { series: 'postgres_virtual_ip_up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "1x60" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertname=~"Postgres.*", alertstate="firing"})'
        eval_time: 50m
        exp_samples: []
  - name: a standby cluster with Patroni 2
    interval: 1m
    input_series:
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "1x60" }
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "1x60" }
      - { series: 'patroni_master{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "0x60" }
      - { series: 'patroni_master{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "0x60" }
      - { series: 'patroni_standby_leader{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "1x60" }
      - { series: 'patroni_replica{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'patroni_is_paused{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "0x60" }
      - { series: 'postgres_virtual_ip_up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "1x60" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertname=~"Postgres.*", alertstate="firing"})'
        eval_time: 50m
        exp_samples: []
  - name: the primary is gone, and its replica does not take over
    interval: 1m
    input_series:
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "0x60" }
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "1x60" }
      - { series: 'patroni_primary{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "0x60" }
      - { series: 'patroni_replica{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'patroni_postgres_streaming{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'postgres_virtual_ip_up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "1x60" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertname=~"Postgres.*", alertstate="firing"})'
        eval_time: 50m
        exp_samples: [{ labels: '{alertname="PostgresNoPrimary"}', value: 1 }, { labels: '{alertname="PostgresReplicaMissing"}', value: 1 }]
  - name: two primaries
    interval: 1m
    input_series:
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "1x60" }
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "1x60" }
      - { series: 'patroni_primary{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "1x60" }
      - { series: 'patroni_primary{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'patroni_standby_leader{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "0x60" }
      - { series: 'patroni_replica{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "0x60" }
      - { series: 'patroni_postgres_streaming{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'patroni_is_paused{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "0x60" }
      - { series: 'postgres_virtual_ip_up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "1x60" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertname=~"Postgres.*", alertstate="firing"})'
        eval_time: 50m
        exp_samples: [{ labels: '{alertname="PostgresTwoPrimaries"}', value: 1 }]
  - name: a replica does not stream
    interval: 1m
    input_series:
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "1x60" }
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "1x60" }
      - { series: 'patroni_primary{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "1x60" }
      - { series: 'patroni_primary{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "0x60" }
      - { series: 'patroni_standby_leader{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "0x60" }
      - { series: 'patroni_replica{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'patroni_postgres_streaming{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "0x60" }
      - { series: 'patroni_is_paused{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "0x60" }
      - { series: 'postgres_virtual_ip_up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "1x60" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertname=~"Postgres.*", alertstate="firing"})'
        eval_time: 50m
        exp_samples: [{ labels: '{alertname="PostgresReplicaMissing"}', value: 1 }]
  - name: a pause, and a lost virtual IP
    interval: 1m
    input_series:
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "1x60" }
      - { series: 'up{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "1x60" }
      - { series: 'patroni_primary{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "1x60" }
      - { series: 'patroni_primary{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "0x60" }
      - { series: 'patroni_standby_leader{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "0x60" }
      - { series: 'patroni_replica{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'patroni_postgres_streaming{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-2"}', values: "1x60" }
      - { series: 'patroni_is_paused{job="etcd_patroni", cls="db", prefix="/pg/db/", ins="db-1"}', values: "1x60" }
      - { series: 'postgres_virtual_ip_up{job="etcd_patroni", cls="db", vip="10.0.0.2"}', values: "0x60" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertname=~"Postgres.*", alertstate="firing"})'
        eval_time: 50m
        exp_samples: [{ labels: '{alertname="PostgresPaused"}', value: 1 }, { labels: '{alertname="PostgresVirtualIpLost"}', value: 1 }]
