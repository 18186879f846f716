# Permanent learners join afterwards, like any other new member.
- ansible.builtin.import_role:
    name: etcd
  vars:
    etcd_clean: false
    etcd_init: new
    etcd_hosts: "{{ etcd_next.hosts }}"
