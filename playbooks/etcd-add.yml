#!/usr/bin/env -S quorate play
#
#   ./etcd-add.yml -l 10.0.0.4        add the host as a member, and update all clients
#   ./etcd-add.yml -l 'new*'          several hosts, one after another
#
# First add the host to the inventory, with an etcd_seq that no other member has. With `etcd_learner: true` it stays a learner.
# If the run is interrupted, the same command finishes it.
---
- name: etcd-add
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: assert
      vars:
        etcd_processes: true

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: converge
      vars:
        etcd_request:
          request: add
          hosts: "{{ ansible_play_hosts_all }}"

- ansible.builtin.import_playbook: etcd-clients.yml

- ansible.builtin.import_playbook: etcd-stale.yml

- ansible.builtin.import_playbook: etcd-member-timers.yml

- ansible.builtin.import_playbook: etcd-verify.yml
