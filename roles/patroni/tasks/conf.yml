- ansible.builtin.import_tasks: look.yml

- name: Check that Patroni's configuration is from pgsql.yml
  ansible.builtin.assert:
    that: pg_config_from.stdout != 'others'
    fail_msg: >-
      {{ inventory_hostname }}: /etc/patroni/config.yml was not written by pgsql.yml, and was not changed. To keep this configuration, move the host from group
      pgsql to group etcd_clients, and add the file to etcd_client_more, so that only its etcd endpoints are updated. To let pgsql.yml configure Patroni, rename the file first
    quiet: true

- ansible.builtin.import_tasks: members.yml

- ansible.builtin.import_tasks: secrets.yml

# Patroni keeps its token at a reload. etcd may reject it even with authentication off, and without a login Patroni cannot get rid of it.
# So reload.yml leaves such a Patroni alone, until follow.yml restarts it.
- name: Check whether Patroni has a login
  ansible.builtin.command:
    argv: [sh, -c, "sed -n '/^etcd3:/,/^[a-z]/p' /etc/patroni/config.yml 2>/dev/null | grep -c '^  username:'; true"]
  register: pg_had_login
  changed_when: false
  check_mode: false

- name: Record that Patroni loses its login
  ansible.builtin.file:
    path: /run/patroni-had-login
    state: touch
    mode: "0644"
  when: pg_had_login.stdout == '1' and not pg_etcd_logs_in

# Patroni reads the endpoints of etcd only when it starts (follow.yml).
- name: Write Patroni's configuration
  ansible.builtin.template:
    src: patroni.yml.j2
    dest: /etc/patroni/config.yml
    owner: root
    group: postgres
    mode: "0640"
  register: pg_conf
