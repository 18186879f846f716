# Updates the configuration of a vip-manager that is set up already.
- name: Check whether vip-manager is set up
  ansible.builtin.stat:
    path: /etc/default/vip-manager.yml
    get_checksum: false
  register: pg_vip_file

- ansible.builtin.import_tasks: conf.yml
  when: pg_vip_file.stat.exists | default(false) and pg_vip_address is defined
