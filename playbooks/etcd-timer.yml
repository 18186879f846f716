#!/usr/bin/env -S quorate play
#
#   ./etcd-timer.yml                                  let a systemd timer on the controller run etcd-backup.yml
#   ./etcd-timer.yml -e etcd_backup_schedule=daily    set its schedule, in the format of systemd's OnCalendar (default: hourly)
#   ./etcd-timer.yml -e etcd_backup_schedule=''       remove the timer
#
# Variables in the inventory set what each run does: etcd_backup_retention, etcd_backup_copy, etcd_backup_test,
# etcd_backup_textfile_dir. With etcd_backup_defrag and etcd_backup_renew, a run also defragments members that have many free
# pages, and renews certificates that expire soon; run this playbook again after you change these two.
---
- name: etcd-timer
  hosts: etcd
  gather_facts: false
  vars:
    quorate_locks: false
  tasks:
    - ansible.builtin.import_role:
        name: etcd_backup
        tasks_from: timer
