- name: Record that the host has a member again
  ansible.builtin.set_fact:
    etcd_leaving: false

- ansible.builtin.import_role:
    name: etcd
  vars:
    etcd_init: existing
    etcd_checked: true
    etcd_prepared: true
    etcd_ca_anew: true
    etcd_admins: []   # clients get the new endpoint after the promotion, since a learner rejects them
