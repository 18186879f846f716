#!/usr/bin/env -S quorate play
#
#   ./etcd-upgrade.yml -e etcd_version=3.5                     upgrade by one minor version, from the hosts' package repositories
#   ./etcd-upgrade.yml -e etcd_version=3.5 -e '{etcd_debs: [files/etcd-server.deb, files/etcd-client.deb]}'
#                                                              the same, with package files on the controller
#   ./etcd-upgrade.yml -e etcd_source=release -e etcd_version=3.5.33
#                                                              the same, with an official release that the controller downloads
#   ./etcd-upgrade.yml -e etcd_version=3.6 -e etcd_downgrade=true
#                                                              downgrade by one minor version, which etcd supports from 3.6 on
#
# First, a snapshot is saved. Then followers are upgraded one by one, and the leader last; each has to catch up before the next
# one restarts. Members of two versions can run together for hours. If the run is interrupted, the same command finishes it.
---
- name: etcd-upgrade
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - name: Check that a service manager runs the member
      ansible.builtin.assert:
        that: etcd_runtime | default('') != 'process'
        fail_msg: "this playbook does not support etcd_runtime process: it needs a service manager. Use hosts with systemd. Nothing was changed"
        quiet: true

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: converge
      vars:
        etcd_request:
          request: upgrade
          hosts: "{{ etcd_here }}"
          downgrade: "{{ etcd_downgrade }}"
        etcd_backup_before: 3600    # the snapshot is the only rollback to most versions

- ansible.builtin.import_playbook: etcd-verify.yml
