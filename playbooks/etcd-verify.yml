#!/usr/bin/env -S quorate play
#
#   ./etcd-verify.yml      check that each cluster takes a write, that its voters are healthy, and that Patroni, vip-manager and the
#                          API servers of Kubernetes work. Changes no key
#
# Operations end with this check. If it fails, its message names the cause and the next command. With
# -e etcd_allow_degraded=true, a quorum of healthy voters is enough; with -e etcd_client_ready=false, clients are only reported.
---
- name: etcd-verify
  hosts: etcd
  gather_facts: false
  become: true
  vars:
    quorate_locks: false
    quorate_drained: include
  tasks:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: verify_all
