# Switches from the programs of an official release back to those of the package.
- name: Remove the programs of the official release from the path
  ansible.builtin.file:
    path: "{{ etcd_top }}{{ item }}"
    state: absent
  loop: [/usr/local/bin/etcd, /usr/local/bin/etcdctl, /usr/local/bin/etcdutl, /opt/etcd/current]

- name: Use the programs of the package for the member
  ansible.builtin.set_fact:
    etcd_program: "{{ etcd_top }}/usr/bin/etcd"
  when: not ansible_check_mode
