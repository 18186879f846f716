# The playbook updates the clients next, and leaves out hosts with etcd_leaving.
- name: Record whether clients must not use the member
  ansible.builtin.set_fact:
    etcd_leaving: "{{ inventory_hostname in etcd_next.without }}"

- name: Record that the clients have to be updated
  ansible.builtin.group_by:
    key: etcd_clients_due
  changed_when: false
