# Updates Patroni and vip-manager while members listen at both URLs. A move to TLS needs their certificates first.
- ansible.builtin.import_role:
    name: patroni
    tasks_from: look

- when: pg_config_from.stdout | default('') == 'pgsql.yml'
  block:
    - ansible.builtin.import_role:
        name: patroni
        tasks_from: cert_issue
    - ansible.builtin.import_role:
        name: patroni
        tasks_from: cert_copy
    # a host that moves may have the address of its instance, too
    - ansible.builtin.import_role:
        name: patroni
        tasks_from: conf

- ansible.builtin.import_role:
    name: etcd_clients
    tasks_from: pgsql
