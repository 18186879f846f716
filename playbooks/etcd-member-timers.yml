#!/usr/bin/env -S quorate play
#
#   ./etcd-member-timers.yml      give each member the backup timer that etcd_backup_on_members demands, or the default one
#
# Each timer runs once, and one whose run fails is not set up or changed. The playbooks that create, add, move or restore members run
# this one, and so do those that change keys, so that the backups have the latest. It comes before their last check, whose
# advice a later change would outdate.
#
#   etcd_timers_may_fail   true after a restore or a recovery, since the off-site location may be lost, too: a failure is a warning
---
- name: etcd-member-timers
  hosts: etcd
  gather_facts: false
  become: true
  vars:
    quorate_drained: spare
  tasks:
    - ansible.builtin.import_role:
        name: etcd_backup
        tasks_from: members
      when: etcd_runtime | default('') != 'process'
