- ansible.builtin.import_role:
    name: patroni
    tasks_from: members

- ansible.builtin.import_role:
    name: patroni
    tasks_from: secrets

- name: Write vip-manager's configuration
  ansible.builtin.template:
    src: vip-manager.yml.j2
    dest: /etc/default/vip-manager.yml
    mode: "{{ '0600' if pg_etcd_user else '0644' }}"
  register: pg_vip_conf
