#!/usr/bin/env -S quorate play
#
#   ./etcd-migrate.yml -e etcd_from=10.0.0.3 -e etcd_to=10.0.0.6               add a new member, then remove the old one
#   ./etcd-migrate.yml -e etcd_from=10.0.0.3 -e etcd_to=10.0.0.6 -e etcd_by=data  copy the data and keep the member's id: for
#                                                                    stores that are too large to send from the leader
#
# Both hosts must be in the inventory; delete the line of the old one afterwards. If the run is interrupted, the same
# command finishes it.
---
- name: etcd-migrate
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_migrate
        tasks_from: check

- ansible.builtin.import_playbook: etcd-clients.yml

- name: etcd-migrate remove the old member
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles:
    - etcd_migrate

- ansible.builtin.import_playbook: etcd-stale.yml

- ansible.builtin.import_playbook: etcd-verify.yml

- ansible.builtin.import_playbook: etcd-member-timers.yml
  when: etcd_backup_on_members | default(false) is truthy and inventory_hostname == etcd_to
