# Removes the member, moves its data aside, and adds a new member.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: converge
  vars:
    etcd_request:
      request: replace
      hosts: "{{ etcd_on | default([inventory_hostname]) }}"
      discard_data: "{{ etcd_replace_intact | default(false) }}"
