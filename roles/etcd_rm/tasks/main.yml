# Removes the member from the cluster first, then from its host: the data of a member of the cluster is never changed.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: converge
  vars:
    etcd_request:
      request: remove
      hosts: "{{ etcd_on | default([inventory_hostname]) }}"
