# The steps until clients have to be updated. None of them changes the cluster.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars:
    etcd_pods: true
    etcd_processes: true

- name: Check that -l names the member
  ansible.builtin.assert:
    that: ansible_limit is defined or ansible_play_hosts_all | length == 1
    fail_msg: name the member with -l HOST. Nothing was changed
    quiet: true

- ansible.builtin.import_role:
    name: etcd
    tasks_from: converge
  vars:
    etcd_request:
      request: replace
      hosts: "{{ etcd_on | default([inventory_hostname]) }}"
      discard_data: "{{ etcd_replace_intact | default(false) }}"
      pause: true
