#!/usr/bin/env -S quorate play
#
#   ./etcd-alarm.yml      clear the alarm NOSPACE: save a snapshot, compact, defragment, disarm, then test a write
#
# The order matters: an alarm that is disarmed before space is free is raised again at the next write. Afterwards find the
# cause: no compaction (etcd_compaction), leaked leases, or a quota that is too small (etcd_quota).
---
- name: etcd-alarm
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles:
    - etcd_alarm

- ansible.builtin.import_playbook: etcd-verify.yml
