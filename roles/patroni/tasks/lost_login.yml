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
