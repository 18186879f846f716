# Gives a Patroni and a vip-manager that pgsql.yml has set up the present members of etcd, and their login. Other edits of the inventory
# wait for pgsql.yml, which verifies them.
- ansible.builtin.import_tasks: look.yml

- ansible.builtin.import_tasks: members.yml

- ansible.builtin.import_tasks: secrets.yml

- ansible.builtin.import_tasks: lost_login.yml

- name: Write Patroni's settings for etcd
  ansible.builtin.replace:
    path: /etc/patroni/config.yml
    regexp: "{{ lines }}"
    replace: "{{ lookup('ansible.builtin.template', 'patroni.yml.j2') | regex_search(lines) | default('', true) | replace(backslash, backslash * 2) }}"
  vars:
    lines: '(?m)^etcd3:.*\n(?:(?:#.*\n|\n)*[ -].*\n)*'
    backslash: '\'
  register: pg_conf

- name: Record that Patroni would restart, since a plan does not write its file
  ansible.builtin.set_fact:
    pg_reconnects: true
  when: ansible_check_mode and pg_conf is changed

- ansible.builtin.import_tasks: login.yml

- ansible.builtin.import_tasks: reload.yml

- ansible.builtin.import_tasks: password.yml

- ansible.builtin.import_role:
    name: vip_manager
    tasks_from: update

- ansible.builtin.import_role:
    name: vip_manager
    tasks_from: restart
  when: pg_vip_file.stat.exists | default(false) and pg_vip_address is defined
