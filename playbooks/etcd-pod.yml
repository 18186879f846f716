#!/usr/bin/env -S quorate play
#
#   ./etcd-pod.yml -l etcd-0      replace a member whose pod belongs to a StatefulSet and has lost its volume, as etcd-replace.yml
#                                 does it
#
# The pods are hosts of the inventory with ansible_connection: kubectl and etcd_runtime: statefulset. If the run is interrupted,
# the same command finishes it.
---
- name: etcd-pod
  hosts: etcd
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  roles:
    - etcd_pod

- ansible.builtin.import_playbook: etcd-verify.yml
