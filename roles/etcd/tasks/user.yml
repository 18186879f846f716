- name: Check whether the user etcd exists
  ansible.builtin.command: id etcd
  register: etcd_user_id
  changed_when: false
  failed_when: false
  check_mode: false

- name: Create the user etcd, as the package does
  ansible.builtin.user:
    name: etcd
    system: true
    home: /var/lib/etcd
    create_home: false
    shell: /usr/sbin/nologin
  when: etcd_user_id.rc != 0
