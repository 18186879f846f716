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
  tasks:
    # The steps until clients have to be updated. None of them changes the cluster.
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: assert
      vars:
        etcd_pods: true
        etcd_processes: true

    - name: Check that -l names the members to remove
      ansible.builtin.assert:
        that: ansible_limit | default('') != ''
        fail_msg: >-
          this run would remove all members of {{ etcd_cluster }}. Nothing was changed. Name the members to remove with -l HOST. To
          destroy the whole cluster: {{ lookup('quorate.command', 'destroy') }}
        quiet: true

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: converge
      vars:
        etcd_request: &request
          request: remove
          hosts: "{{ ansible_play_hosts_all }}"
          pause: true

- ansible.builtin.import_playbook: etcd-clients.yml

- name: etcd-rm
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  vars:
    quorate_drained: include
  tasks:
    # The member leaves the cluster first, then its host: the data of a member of the cluster is never changed.
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: converge
      vars:
        etcd_request: { <<: *request, pause: false }

- ansible.builtin.import_playbook: etcd-stale.yml

- ansible.builtin.import_playbook: etcd-verify.yml
