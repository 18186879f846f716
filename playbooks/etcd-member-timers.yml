#!/usr/bin/env -S quorate play
#
#   ./etcd-member-timers.yml      give each member the backup timer that etcd_backup_on_members demands, or remove it
#
# Each timer runs once, and one whose run fails is not set up or changed. etcd-sync.yml, etcd-auth.yml, etcd-cert.yml and
# etcd-client.yml end with this playbook, so that the backups have the project's latest keys. etcd-add.yml,
# etcd-replace.yml and etcd-migrate.yml run it for the new member.
---
- name: etcd-member-timers
  hosts: etcd
  gather_facts: false
  become: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_backup
        tasks_from: members
      when: etcd_runtime | default('') != 'process'
