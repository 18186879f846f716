#!/usr/bin/env -S quorate play
#
#   ./etcd-recover.yml                              the majority is lost: report which data is left, and what would be lost.
#                                                   Changes nothing
#   ./etcd-recover.yml -e etcd_recover=CLUSTER      create a new cluster from the surviving member with the newest data, then add
#                                                   the other hosts again, one by one
#   … -e etcd_fenced=10.0.0.2,10.0.0.3              confirm that etcd is stopped on these unreachable hosts, and stays stopped:
#                                                   a member that came back would be a second cluster
#   … -e etcd_recover_copy=false                    keep no copy of the survivor's data, if its disk has no room for one
#
# This is the last resort. If a majority still has its data, the playbook refuses: start those members instead, which loses
# nothing. If the run is interrupted, the same command finishes it.
---
- name: etcd-recover
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  vars:
    quorate_locks: false    # the planner takes the lock, once the steps are confirmed
  tasks:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: assert
      vars:
        etcd_pods: true

    - name: Record whether the host is off, so that no task waits for it
      ansible.builtin.set_fact:
        etcd_is_off: "{{ inventory_hostname in [etcd_fenced] | flatten | join(',') | split(',') | map('trim') }}"

    - name: Check whether the only node of kubeadm has a new address
      ansible.builtin.include_role:
        name: etcd_kubeadm
        tasks_from: find_address
      when: etcd_runner.has_manifest and etcd_hosts | length == 1 and not etcd_is_off

    - block:
        - ansible.builtin.import_role:
            name: etcd
            tasks_from: converge
          vars:
            etcd_request:
              request: recover
              hosts: "{{ etcd_here }}"
              confirm: "{{ etcd_recover }}"
              fenced: "{{ etcd_fenced }}"
              copy_data: "{{ etcd_recover_copy }}"
      always:
        - name: Leave no manifest parked
          ansible.builtin.include_role:
            name: etcd_kubeadm
            tasks_from: unpark
          when: etcd_stops_kubernetes | default(false)

    - when: etcd_recover != ''
      block:
        - ansible.builtin.import_role:
            name: etcd
            tasks_from: kubernetes_ready
          when: inventory_hostname == etcd_speaker

        - name: Finish the change of the address
          ansible.builtin.include_role:
            name: etcd_kubeadm
            tasks_from: publish_address
          when: etcd_former_address.stdout | default('') != ''

        - name: Record whether clients must not use the host
          ansible.builtin.set_fact:
            etcd_leaving: "{{ etcd_is_off and inventory_hostname not in hostvars[etcd_speaker].etcd_for_kubernetes.members | map(attribute='host') }}"

    - ansible.builtin.import_role:
        name: etcd_auth
        tasks_from: due
      vars:
        etcd_auth_of_new_data: "{{ etcd_hosts | map('extract', hostvars) | selectattr('etcd_survivor.auth', 'defined') | map(attribute='etcd_survivor.auth') | first | default(none) }}"
      when: etcd_recover | default('') == etcd_cluster

- ansible.builtin.import_playbook: etcd-clients.yml
  when: etcd_recover | default('') != ''

- ansible.builtin.import_playbook: etcd-auth-due.yml

- ansible.builtin.import_playbook: etcd-member-timers.yml
  vars:
    etcd_timers_may_fail: true
  when: etcd_recover | default('') == etcd_cluster and not etcd_is_off

- ansible.builtin.import_playbook: etcd-verify.yml
  when: etcd_recover | default('') != ''
