# Three variables are required and have no default:
#
#   pg_cluster   name of the PostgreSQL cluster; all hosts of group `pgsql` with the same name form one cluster
#   pg_seq       number of the host, unique in its cluster; its instance is named <cluster>-<seq>
#   pg_role      primary or replica: the primary initializes the cluster. Later, Patroni decides which instance is the primary
#
# One is optional:
#
#   pg_address   address at which clients and replicas connect. Default: ansible_host, or else the host's name

pg_version: "{{ pg_found.version | default({'12': 15, '13': 17, '22': 14, '24': 16, '26': 18, '8': 17, '9': 17, '10': 17}[ansible_facts.distribution_major_version] | default(15)) }}"  # major version; by default, that of the cluster's data; for a new cluster, that of Debian's and Ubuntu's repositories, and 17 on the Red Hat family
pg_port: 5432               # port of PostgreSQL
pg_api_port: 8008           # port of Patroni's REST API
pg_data: /data/postgres     # data directory
pg_parameters: {}           # parameters of PostgreSQL, for all instances of the cluster
pg_synchronous: true        # with two or more instances, each commit waits for a replica; false: a failover can lose confirmed rows
pg_client_networks: [samenet]  # networks from which clients may log in with a password, as in pg_hba.conf

# Passwords are generated in the first run, and saved on the controller in pg_secrets. A password that is in use is never generated again.
pg_secrets: "{{ inventory_dir }}/files/secrets"
pg_superuser_password: "{{ lookup('ansible.builtin.password', pg_secrets ~ '/' ~ pg_cluster ~ '-superuser') if (pg_secrets ~ '/' ~ pg_cluster ~ '-superuser') is file else pg_no_password }}"
pg_replication_password: "{{ lookup('ansible.builtin.password', pg_secrets ~ '/' ~ pg_cluster ~ '-replication') if (pg_secrets ~ '/' ~ pg_cluster ~ '-replication') is file else pg_no_password }}"
pg_api_password: "{{ lookup('ansible.builtin.password', pg_secrets ~ '/' ~ pg_cluster ~ '-api') if (pg_secrets ~ '/' ~ pg_cluster ~ '-api') is file else pg_no_password }}"  # of the user patroni in Patroni's REST API

# Patroni's timeouts, in s: the primary refreshes its lock every loop_wait seconds, retries for retry_timeout seconds, and the lock
# expires after ttl seconds. Rule: loop_wait + 2 × retry_timeout ≤ ttl. An outage of etcd must be shorter than retry_timeout.
pg_ttl: 30
pg_loop_wait: 10
pg_retry_timeout: 10

pg_launch_timeout: 180      # s to wait until the cluster has a primary, and for a new replica whose copy does not progress

# ── etcd ────────────────────────────────────────────────────────────────────────────────────────────────────
pg_etcd_cluster: "{{ groups['etcd'] | map('extract', hostvars, 'etcd_cluster') | min }}"  # the etcd cluster of the inventory that Patroni uses
pg_namespace: /pg           # prefix of Patroni's keys in etcd
# Patroni's user in etcd. Patroni uses the JSON gateway, where etcd does not authenticate by certificate. With `etcd_auth: true`, playbooks create it.
pg_etcd_user: "{{ 'patroni' if pg_etcd_auth else '' }}"
pg_etcd_password: "{{ lookup('ansible.builtin.password', pg_secrets ~ '/' ~ pg_etcd_cluster ~ '-patroni') if pg_etcd_auth and (pg_secrets ~ '/' ~ pg_etcd_cluster ~ '-patroni') is file else pg_no_password }}"
pki_dir: "{{ inventory_dir }}/files/pki"    # folder on the controller for the CA, keys and certificates (role pki)
