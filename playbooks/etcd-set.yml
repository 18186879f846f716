#!/usr/bin/env -S quorate play
#
#   ./etcd-set.yml -e etcd_settings=quota-backend-bytes=8G                       show the lines that would change in the files of an imported cluster
#   ./etcd-set.yml -e etcd_settings=quota-backend-bytes=8G -e etcd_set=CLUSTER   change them, and restart the members one by one
---
- name: etcd-set
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  vars:
    quorate_locks: "{{ etcd_set | default('') | string == etcd_cluster | default('') | string }}"
    quorate_drained: refuse
  roles:
    - etcd_set

- ansible.builtin.import_playbook: etcd-verify.yml
  when: etcd_set_plan.confirm == ''
