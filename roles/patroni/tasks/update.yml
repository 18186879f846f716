# Gives a Patroni and a vip-manager that pgsql.yml has set up the present members of etcd, and their login.
- ansible.builtin.import_tasks: conf.yml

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
