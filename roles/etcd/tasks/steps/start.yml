- ansible.builtin.import_role:
    name: etcd
  vars:
    etcd_init: existing
