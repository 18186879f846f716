#!/usr/bin/env -S quorate play
#
#   ./etcd-learner.yml -l 10.0.1.10      add the host as a permanent learner: a live copy of the data, for example at another site
#
# A learner receives every write but has no vote: losing it does not affect the quorum, and its connection may be slow. Clients
# cannot use it. Its host needs `etcd_learner: true` in the inventory; etcd-sync.yml then adds it, too.
# If the site of the voters is lost, etcd-recover.yml creates a cluster from the learner.
---
- name: etcd-learner
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - name: Check that -l names the learner, and that the inventory sets etcd_learner
      ansible.builtin.assert:
        that:
          - ansible_limit | default('') != ''
          - etcd_learner | default(false) | bool
        fail_msg: >-
          {{ 'name the learner with -l HOST' if ansible_limit | default('') == '' else
             'set `etcd_learner: true` for ' ~ inventory_hostname ~ ' in the inventory: without it, the next run of quorate sync gives it a vote' }}.
          Nothing was changed
        quiet: true

- ansible.builtin.import_playbook: etcd-add.yml
