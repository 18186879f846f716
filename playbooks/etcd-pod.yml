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
  any_errors_fatal: true
  tasks:
    - name: Check that the host is a pod, and that -l names it
      ansible.builtin.assert:
        that: etcd_runtime | default('') == 'statefulset' and (ansible_limit | default('') != '' or ansible_play_hosts_all | length == 1)
        fail_msg: >-
          {{ 'name the pod with -l HOST' if etcd_runtime | default('') == 'statefulset'
             else inventory_hostname ~ ' is not a pod of a StatefulSet: use quorate replace instead' }}. Nothing was changed
        quiet: true

- ansible.builtin.import_playbook: etcd-replace.yml
