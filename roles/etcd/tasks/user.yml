- name: Check whether the user etcd exists
  ansible.builtin.getent:
    database: passwd
    key: etcd
    fail_key: false

- name: Create the user etcd, as the package does
  ansible.builtin.user:
    name: etcd
    system: true
    home: /var/lib/etcd
    create_home: false
    shell: /usr/sbin/nologin
  when: ansible_facts.getent_passwd.etcd is none
