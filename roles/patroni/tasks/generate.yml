# Generates the passwords that the controller lacks, unless they are in use: Patroni would lose PostgreSQL or etcd with new ones. Needs
# members.yml. A plan saves no password.
- ansible.builtin.import_tasks: look.yml

- name: Check whether the PostgreSQL cluster exists
  etcd_key:
    cluster: "{{ pg_etcd_cluster }}"
    name: "{{ pg_keys }}initialize"
    state: absent
  register: pg_initialized
  check_mode: true    # nothing is deleted
  changed_when: false
  failed_when: false

- name: Check whether Patroni's user exists in etcd
  etcd_user:
    cluster: "{{ pg_etcd_cluster }}"
    name: "{{ pg_etcd_user or 'patroni' }}"
  register: pg_etcd_user_known
  check_mode: true    # nothing is created
  changed_when: false
  failed_when: false

# The message reads no password, not even through `lacking`, or all of it would be masked.
- name: Check that the controller has the passwords that are in use
  ansible.builtin.assert:
    that: item not in lacking
    fail_msg: >-
      {{ pg_secrets }} lacks passwords that are in use: {{ item }}. Patroni's files were not changed. Copy them from the controller that set the cluster
      up, or from /etc/patroni/config.yml on a host of {{ pg_cluster }}. etcd-secrets.yml lists all files that this project lacks. To change Patroni's
      password in etcd, write a new one into its file
    quiet: true
  loop: ["{{ pg_cluster }}-superuser", "{{ pg_cluster }}-replication", "{{ pg_etcd_cluster }}-patroni"]
  vars:
    exists: "{{ pg_initialized.deleted | default(0) > 0 or pg_hosts | map('extract', hostvars) | map(attribute='pg_config_from.stdout', default='') | intersect(['pgsql.yml', 'others']) != [] }}"
    logs_in: "{{ pg_auth_on.was_enabled | default(exists) and pg_etcd_user_known.exists | default(exists) }}"
    lacking: "{{ pg_unsaved | select('match', '.*-(superuser|replication)$' if exists else '$') | list + pg_unsaved | select('match', '.*-patroni$' if logs_in else '$') | list }}"

- name: Generate the passwords
  ansible.builtin.set_fact:
    pg_generated: "{{ lookup('ansible.builtin.password', '/dev/null' if ansible_check_mode else pg_secrets ~ '/' ~ item, length=32, chars=['ascii_letters', 'digits']) }}"
  loop: "{{ pg_unsaved }}"
  no_log: true
