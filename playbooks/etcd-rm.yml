#!/usr/bin/env -S quorate play
#
#   ./etcd-rm.yml -l 10.0.0.4      update all clients, remove the member from the cluster, and purge its host
#
# The member is removed even if its host does not answer. Afterwards delete the host from the inventory.
# To destroy a whole cluster: etcd.yml -t etcd_purge.
---
- name: etcd-rm check the members
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  vars:
    etcd_on: "{{ ansible_play_hosts_all }}"
  tasks:
    - ansible.builtin.import_role:
        name: etcd_rm
        tasks_from: check

- ansible.builtin.import_playbook: etcd-clients.yml

- name: etcd-rm
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  vars:
    etcd_on: "{{ ansible_play_hosts_all }}"
  roles:
    - etcd_rm

- ansible.builtin.import_playbook: etcd-stale.yml

- ansible.builtin.import_playbook: etcd-verify.yml
