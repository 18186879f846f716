#!/usr/bin/env -S quorate play
#
#   ./etcd-backup.yml                                          save a snapshot on the controller, and verify its hash
#   ./etcd-backup.yml -e etcd_backup_passphrase=FILE           encrypt it; etcd-restore.yml takes the same variable
#   ./etcd-backup.yml -e etcd_backup_max_age=3600              only if the newest snapshot is older than an hour
#
# Variables of roles/etcd_backup make it also copy snapshots to another place, restore the newest one as a test, and report its
# age to monitoring. etcd-timer.yml runs it regularly.
#
# The .json file beside each snapshot contains its cluster, member, revision, version and SHA-256. A snapshot contains every
# secret in the database: encrypt it, or keep it where only you can read it.
---
- name: etcd-backup
  hosts: etcd
  gather_facts: false
  become: true
  vars:
    quorate_locks: false
  tasks:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: assert
      vars:
        etcd_pods: true
        etcd_processes: true

    - when: inventory_hostname == etcd_speaker
      block:
        - name: Save a snapshot
          etcd_snapshot:
            dest: "{{ etcd_backup_dir }}/"
            keep: "{{ etcd_backup_keep }}"
            retention: "{{ etcd_backup_retention }}"
            compress: "{{ etcd_backup_compress }}"
            host: "{{ etcd_backup_from or omit }}"
            max_age: "{{ etcd_backup_max_age }}"
            passphrase_file: "{{ etcd_backup_passphrase or omit }}"
          register: etcd_backup

        - name: Report where the snapshot is
          ansible.builtin.debug:
            msg: "{{ lookup('quorate.etcd', 'backup_note') }}"
          vars:
            quorate_summary: true

        - name: Save the keys of Kubernetes
          ansible.builtin.include_role:
            name: etcd
            tasks_from: kubernetes_keys
          when: etcd_backup_kubernetes | bool

        - name: Copy, test and report the snapshot
          ansible.builtin.include_role:
            name: etcd_backup
          when:
            - not ansible_check_mode
            - etcd_backup_copy | default('') != '' or etcd_backup_test | default(false) | bool or etcd_backup_textfile_dir | default('') != ''
