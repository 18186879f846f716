# The lab: `quorate lab up` boots every host of this file as a systemd machine on this computer.
# It is also the shortest complete example: what is not here has a default (roles/*/defaults/main.yml).
all:
  children:
    # One member a host. Hosts that share etcd_cluster are one cluster; for a second one, make two groups
    # below `etcd` (children), each with its own etcd_cluster.
    etcd:
      hosts:
        10.10.10.10: { etcd_seq: 1 }
        10.10.10.11: { etcd_seq: 2 }
        10.10.10.12: { etcd_seq: 3 }
      # etcd_safeguard refuses each purge but that of -t etcd_purge.
      vars: { etcd_cluster: etcd, etcd_safeguard: true }

    # PostgreSQL: one group a cluster, below `pgsql`. pg_role says who starts first, not who leads later.
    pgsql:
      children:
        pg-test:
          hosts:
            10.10.10.20: { pg_seq: 1, pg_role: primary }
            10.10.10.21: { pg_seq: 2, pg_role: replica }
          vars:
            pg_cluster: pg-test
            pg_vip_address: 10.10.10.2/24   # follows the primary
            pg_vip_interface: eth0

    # Admin hosts: etcdctl is set up here as the operator, and Prometheus finds its targets.
    infra:
      hosts:
        10.10.10.9:
