# Updates Patroni and vip-manager, on hosts that pgsql.yml has set up, and makes the running programs follow. PostgreSQL keeps its primary and its connections.
- ansible.builtin.import_role:
    name: patroni
    tasks_from: look

- name: Report a Patroni that pgsql.yml did not set up
  ansible.builtin.debug:
    msg: "/etc/patroni/config.yml on {{ inventory_hostname }} was not written by pgsql.yml, and was not updated: check the etcd endpoints in it"
  vars:
    quorate_summary: true
  when: pg_config_from.stdout | default('') == 'others'

- ansible.builtin.import_role:
    name: patroni
    tasks_from: update
  when: pg_config_from.stdout | default('') == 'pgsql.yml'

- ansible.builtin.import_role:
    name: patroni
    tasks_from: follow
  vars:
    # a recovery keeps the cluster's ID, but may take revisions back, and ends all logins
    pg_follow_restart: "{{ etcd_recover | default('') != '' }}"
  when: pg_cluster is defined
