#!/usr/bin/env -S quorate play
#
#   ./etcd-check.yml                         report the state of the cluster: quorum and fault tolerance, versions, clocks, disks,
#                                            round trips, space, alarms, certificates, clients. Changes nothing
#   ./etcd-check.yml -e etcd_check_fail=true fail if anything is wrong
---
- name: etcd-check
  hosts: etcd
  gather_facts: false
  become: true
  vars:
    quorate_locks: false
  tasks:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: health

- name: etcd-check find clients that use removed members
  hosts: pgsql:etcd_clients:!etcd
  gather_facts: false
  become: true
  ignore_unreachable: true
  vars:
    quorate_locks: false
    quorate_beyond_limit: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_clients
        tasks_from: stale

    - name: Report clients that still use removed members
      ansible.builtin.debug:
        msg: "{{ etcd_stale }}"
      when: etcd_stale | length > 0

    - name: Fail if clients still use removed members (with etcd_check_fail)
      ansible.builtin.assert:
        that: not etcd_check_fail | default(false) | bool or etcd_stale | length == 0
        fail_msg: "{{ etcd_stale | join('; ') }}"
        quiet: true
      vars:
        quorate_code: E0431
