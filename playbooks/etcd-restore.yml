#!/usr/bin/env -S quorate play
#
#   ./etcd-restore.yml -e etcd_snapshot=FILE                             report what would happen, and change nothing
#   ./etcd-restore.yml -e etcd_snapshot=FILE -e etcd_restore=CLUSTER     restore the whole cluster from this snapshot
#   … -e etcd_restore_bare=true                                          FILE is a copy of a stopped member's
#                                                                        member/snap/db, which has no hash
#   … -e etcd_restore_token=NAME                                         begin again, instead of finishing an interrupted restore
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
  vars:
    quorate_locks: false    # the planner takes the lock, once the steps are confirmed
    # The path may be relative to the current folder or to the inventory's.
    etcd_restore_source: "{{ [etcd_snapshot, inventory_dir ~ '/' ~ etcd_snapshot] | select('exists') | first | default(etcd_snapshot) }}"
    etcd_restore_file: "{{ etcd_file.src }}"    # after a download from the off-site location
    # The new data, until it is moved into place. In check mode, the data of an earlier run is not really deleted.
    etcd_restore_staged: "{{ etcd_beside }}.{{ 'planned' if ansible_check_mode else 'restored' }}"
  tasks:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: assert
      vars:
        etcd_pods: true

    - name: Check that the run names a snapshot
      ansible.builtin.assert:
        that: etcd_snapshot is defined
        fail_msg: "name the snapshot: -e etcd_snapshot=FILE. Nothing was changed"
        quiet: true

    - name: Verify the snapshot
      etcd_snapshot_copy:
        src: "{{ etcd_restore_source }}"
        passphrase_file: "{{ etcd_backup_passphrase or omit }}"
        bare: "{{ etcd_restore_bare }}"
      register: etcd_file
      run_once: true

    - name: Warn if the primary of an imported Patroni may step down
      ansible.builtin.include_role:
        name: etcd
        tasks_from: postgres/away
      vars:
        etcd_bound: false
      when: etcd_postgres | length == 0 and groups['etcd_clients'] is defined and not etcd_runner.has_manifest

    - block:
        - ansible.builtin.import_role:
            name: etcd
            tasks_from: converge
          vars:
            etcd_request:
              request: restore
              hosts: "{{ etcd_here }}"
              snapshot: "{{ etcd_file }}"
              confirm: "{{ etcd_restore }}"
              fenced: "{{ etcd_fenced }}"
              token: "{{ etcd_restore_token | default('') }}"
              raise_revision: "{{ etcd_restore_bump == 'auto' }}"
            # without etcd_version, members keep their version, since an older one might not be able to read the snapshot
            etcd_program_kept: "{{ etcd_version | string == '' }}"
      always:
        - name: Leave no manifest parked
          ansible.builtin.include_role:
            name: etcd_kubeadm
            tasks_from: unpark
          when: etcd_stops_kubernetes | default(false)

    - ansible.builtin.import_role:
        name: etcd_auth
        tasks_from: due
      vars:
        etcd_auth_of_new_data: "{{ etcd_file.auth }}"
      when: etcd_restore | default('') == etcd_cluster

- ansible.builtin.import_playbook: etcd-clients.yml
  when: groups['etcd_clients_due'] is defined

- ansible.builtin.import_playbook: etcd-auth-due.yml

- ansible.builtin.import_playbook: etcd-member-timers.yml
  vars:
    etcd_timers_may_fail: true
  when: groups['etcd_clients_due'] is defined and etcd_restore | default('') == etcd_cluster

- ansible.builtin.import_playbook: etcd-verify.yml
  when: groups['etcd_clients_due'] is defined and etcd_restore | default('') == etcd_cluster

- name: etcd-restore record the end
  hosts: etcd
  gather_facts: false
  become: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: steps/restore/done
      when: groups['etcd_clients_due'] is defined and etcd_restore | default('') == etcd_cluster
