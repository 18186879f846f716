argument_specs:
  main:
    author: The Quorate project
    short_description: A PostgreSQL instance with Patroni, which uses an etcd cluster
    options:
      pg_cluster:
        type: str
        required: true
        description: Name of the PostgreSQL cluster. All hosts of group `pgsql` with the same name form one cluster.
      pg_seq:
        type: int
        required: true
        description: Number of the host, unique in its cluster. Its instance is named `<cluster>-<seq>`.
      pg_role:
        type: str
        required: true
        choices: [primary, replica]
        description: The primary initializes the cluster. Later, Patroni decides which instance is the primary.
      pg_version:
        type: int
        default: "{{ pg_found.version | default({'12': 15, '13': 17, '22': 14, '24': 16, '26': 18, '8': 17, '9': 17, '10': 17}[ansible_facts.distribution_major_version] | default(15)) }}"
        description: Major version of PostgreSQL. By default that of the cluster's data, or else that of the distribution.
      pg_address:
        type: str
        description: Address at which clients and replicas connect. By default `ansible_host`, or else the host's name.
      pg_port:
        type: int
        default: 5432
        description: Port of PostgreSQL.
      pg_api_port:
        type: int
        default: 8008
        description: Port of Patroni's REST API.
      pg_data:
        type: path
        default: /data/postgres
        description: Data directory of PostgreSQL.
      pg_parameters:
        type: dict
        default: {}
        description: Parameters of PostgreSQL, for all instances of the cluster.
      pg_synchronous:
        type: bool
        default: true
        description: With two or more instances, each commit waits for a replica. With `false`, a failover can lose confirmed rows.
      pg_client_networks:
        type: list
        elements: str
        default: [samenet]
        description: Networks from which clients may log in with a password, as in `pg_hba.conf`. The instances of the inventory may always replicate.
      pg_ttl:
        type: int
        default: 30
        description: Seconds until the primary's lock expires. At least `pg_loop_wait` + 2 × `pg_retry_timeout`.
      pg_loop_wait:
        type: int
        default: 10
        description: Seconds between Patroni's checks, in which the primary refreshes its lock.
      pg_retry_timeout:
        type: int
        default: 10
        description: Seconds for which Patroni retries an operation on etcd or PostgreSQL.
      pg_launch_timeout:
        type: int
        default: 180
        description: Seconds to wait until the cluster has a primary, and for a new replica whose copy does not progress.
      pg_etcd_cluster:
        type: str
        default: "{{ groups['etcd'] | map('extract', hostvars, 'etcd_cluster') | min }}"
        description: Name of the etcd cluster that Patroni uses.
      pg_namespace:
        type: str
        default: /pg
        description: Prefix of Patroni's keys in etcd.
      pg_etcd_user:
        type: str
        default: "{{ 'patroni' if pg_etcd_auth else '' }}"
        description: Patroni's user in etcd. With `etcd_auth`, it is `patroni` by default, and playbooks create it.
      pg_etcd_password:
        type: str
        no_log: true
        default: "{{ lookup('ansible.builtin.password', pg_secrets ~ '/' ~ pg_etcd_cluster ~ '-patroni') if pg_etcd_auth and (pg_secrets ~ '/' ~ pg_etcd_cluster ~ '-patroni') is file else pg_no_password }}"
        description: Password of Patroni's user in etcd. By default, a random one in `pg_secrets`.
      pki_dir:
        type: path
        default: "{{ inventory_dir }}/files/pki"
        description: Folder on the controller for the CA, keys and certificates.
  conf:
    short_description: Write Patroni's configuration
    options:
      pg_secrets:
        type: path
        default: "{{ inventory_dir }}/files/secrets"
        description: Folder on the controller for generated passwords.
      pg_superuser_password:
        type: str
        no_log: true
        description: Password of the PostgreSQL user `postgres`. By default, a random one in `pg_secrets`.
      pg_replication_password:
        type: str
        no_log: true
        description: Password of the PostgreSQL user for replication. By default, a random one in `pg_secrets`.
      pg_api_password:
        type: str
        no_log: true
        description: Password of the user `patroni` in Patroni's REST API. By default, a random one in `pg_secrets`.
