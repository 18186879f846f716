etcd_textfile_dir: ""       # directory of node_exporter's textfile collector on the hosts, for expiry dates; on Debian /var/lib/prometheus/node-exporter. Empty: none
etcd_cert_paths: []         # with etcd_keep: certificates on the host to renew, besides those in the member's settings
etcd_cert_confirmed: false  # true: do not ask on a terminal before the CA is replaced
