etcd_monitor_config: /etc/prometheus/prometheus.yml     # configuration file of Prometheus, on the hosts of group infra
etcd_monitor_dir: /etc/prometheus/etcd                  # directory for its certificate and the alert rules
etcd_monitor_group: prometheus                          # group that may read the key of the certificate
etcd_monitor_probe_port: 2382                           # port on 127.0.0.1 of the probe for virtual IPs
etcd_monitor_dashboards: ""                             # directory from which Grafana loads dashboards; empty: the dashboard is not copied
