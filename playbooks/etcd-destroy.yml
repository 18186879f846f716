#!/usr/bin/env -S quorate play
#
#   ./etcd-destroy.yml                            report what would be deleted, and change nothing
#   ./etcd-destroy.yml -e etcd_destroy=CLUSTER    save a snapshot, and remove all members of this cluster from their hosts
#
# It refuses while etcd_safeguard is true. The data directories are renamed, not deleted. If the run is interrupted, the same
# command finishes it.
---
- name: etcd-destroy
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  vars:
    quorate_locks: "{{ etcd_destroy | default('') | string == etcd_cluster | default('') | string }}"
    quorate_drained: refuse
  roles:
    - etcd_destroy
