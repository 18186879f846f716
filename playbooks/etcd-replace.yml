#!/usr/bin/env -S quorate play
#
#   ./etcd-replace.yml -l 10.0.0.4      replace a dead member whose host was rebuilt, or whose data is lost: the old member is
#                                       removed, and the host gets a new one, as a learner until it has caught up
#
# If the data is intact, start the member instead: etcd-sync.yml. To replace it all the same:
# -e etcd_replace_intact=true. If the run is interrupted, the same command finishes it.
---
- name: etcd-replace check the member
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  vars:
    quorate_drained: spare
  tasks:
    # The steps until clients have to be updated. None of them changes the cluster.
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: assert
      vars:
        etcd_pods: true
        etcd_processes: true

    - name: Check that -l names the member
      ansible.builtin.assert:
        that: ansible_limit | default('') != '' or ansible_play_hosts_all | length == 1
        fail_msg: name the member with -l HOST. Nothing was changed
        quiet: true

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: converge
      vars:
        etcd_request: &request
          request: replace
          hosts: "{{ ansible_play_hosts_all }}"
          discard_data: "{{ etcd_replace_intact | default(false) }}"
          pause: true

- ansible.builtin.import_playbook: etcd-clients.yml
  when: groups['etcd_clients_due'] is defined

- name: etcd-replace
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    # Removes the member, moves its data aside, and adds a new member.
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: converge
      vars:
        etcd_request: { <<: *request, pause: false }

- ansible.builtin.import_playbook: etcd-clients.yml

- ansible.builtin.import_playbook: etcd-stale.yml

- ansible.builtin.import_playbook: etcd-member-timers.yml

- ansible.builtin.import_playbook: etcd-verify.yml
