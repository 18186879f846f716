- name: Check that each instance has a unique pg_seq
  ansible.builtin.assert:
    that: seqs | unique | length == seqs | length
    fail_msg: "cluster {{ pg_cluster }}: two hosts have the same pg_seq: {{ pg_hosts | zip(seqs) | map('join', ' ') | join(', ') }}"
    quiet: true
  vars:
    seqs: "{{ pg_hosts | map('extract', hostvars, 'pg_seq') | map('string') | list }}"

- name: Check that one host initializes the cluster
  ansible.builtin.assert:
    that: pg_hosts | map('extract', hostvars, 'pg_role') | select('equalto', 'primary') | length == 1
    fail_msg: "cluster {{ pg_cluster }}: exactly one host must have `pg_role: primary`"
    quiet: true

- name: Check that the inventory has the etcd cluster
  ansible.builtin.assert:
    that: pg_etcd_hosts | length > 0
    fail_msg: "pg_etcd_cluster is {{ pg_etcd_cluster }}, but no host of group etcd has this etcd_cluster"
    quiet: true

# Otherwise the lock could expire while the primary still tries to refresh it, and there could be two primaries for a moment.
- name: Check Patroni's timeouts
  ansible.builtin.assert:
    that: pg_loop_wait | int + 2 * pg_retry_timeout | int <= pg_ttl | int
    fail_msg: "pg_loop_wait {{ pg_loop_wait }} + 2 × pg_retry_timeout {{ pg_retry_timeout }} is more than pg_ttl {{ pg_ttl }}: increase pg_ttl"
    quiet: true

# If Patroni has a login, but authentication is off, Patroni does not start.
- ansible.builtin.import_tasks: members.yml

- name: Check that authentication is on in etcd if etcd_auth is true
  ansible.builtin.assert:
    that: not pg_etcd_auth_wanted or pg_auth_on.was_enabled | default(false)
    fail_msg: >-
      {{ pg_auth_on.msg if pg_auth_on.was_enabled is not defined else
         'etcd_auth is true, but etcd cluster ' ~ pg_etcd_cluster ~ ' does not authenticate its clients yet. Nothing was changed. Run quorate auth first' }}
    quiet: true

- name: Check that a job of ansible-runner can keep new passwords
  etcd_client_plan:
    request: secrets
  run_once: true
  when: lookup('ansible.builtin.env', 'AWX_ISOLATED_DATA_DIR') != ''

- ansible.builtin.import_tasks: check.yml

- ansible.builtin.import_role:
    name: vip_manager
    tasks_from: check

- name: Try the ports between the instances
  etcd_patroni:
    state: reachable
    cluster: "{{ pg_etcd_cluster }}"
    hosts: "{{ pg_hosts }}"
    "on": "{{ pg_here }}"
  any_errors_fatal: true
  when: inventory_hostname == pg_speaker and pg_hosts | length > 1
