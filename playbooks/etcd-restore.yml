#!/usr/bin/env -S quorate play
#
#   ./etcd-restore.yml -e etcd_snapshot=FILE                             report what would happen, and change nothing
#   ./etcd-restore.yml -e etcd_snapshot=FILE -e etcd_restore=CLUSTER     restore the whole cluster from this snapshot
#   … -e etcd_restore_bare=true                                          FILE is a copy of a stopped member's
#                                                                        member/snap/db, which has no hash
#   … -e etcd_restore_token=NAME                                         restore the same file once more
#
# Every write since the snapshot is lost. The new data directories are created beside the old ones before any member stops; the
# old ones are renamed, not deleted. The cluster gets a new ID, so that members of the old cluster cannot join it. Its revision
# is higher than any before, so that watchers notice the restore. Learners join again, and etcd-clients.yml runs. If the run is
# interrupted, the same command finishes it.
---
- name: etcd-restore
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles:
    - etcd_restore
  tasks:
    - ansible.builtin.import_role:
        name: etcd_auth
        tasks_from: due
      vars:
        etcd_auth_of_new_data: "{{ etcd_file.auth }}"
      when: etcd_restore | default('') == etcd_cluster

    - name: Report that backup timers may be missing
      ansible.builtin.debug:
        msg: if a host was installed again, it has no backup timer until the next `quorate sync`
      vars:
        quorate_summary: true
      when: etcd_backup_on_members | default(false) is truthy and etcd_restore | default('') == etcd_cluster

- ansible.builtin.import_playbook: etcd-clients.yml
  when: groups['etcd_clients_due'] is defined

- ansible.builtin.import_playbook: etcd-auth-due.yml

- ansible.builtin.import_playbook: etcd-verify.yml
  when: groups['etcd_clients_due'] is defined and etcd_restore | default('') == etcd_cluster
