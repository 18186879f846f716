#!/usr/bin/env -S quorate play
#
#   ./etcd.yml                                  create the cluster; an existing one is purged and rebuilt, unless etcd_safeguard is on
#   ./etcd.yml -t etcd_clean                    remove the cluster, unless etcd_safeguard: true or etcd_clean: false protects it
#   ./etcd.yml -t etcd_purge [-l host]          remove the cluster, or one member of it, even if these two protect it
#   ./etcd.yml -l host -e etcd_init=existing    start a member that was announced with `etcdctl member add`
#   ./etcd.yml -e etcd_init=existing            apply the settings of the inventory; restart, one by one, only members that need it
#   ./etcd.yml -t etcd_conf                     update /etc/etcd/etcd.conf, without a restart
#   ./etcd.yml -t etcd_cert                     issue and renew certificates, without a restart
#   ./etcd.yml -t etcd_env                      update /etc/profile.d/etcdctl.sh
#   ./etcd.yml -t etcd_launch                   start stopped members, and restart those that run with an old configuration
---
- name: etcd
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true    # members of a cluster are changed together: if one fails, the run stops for all of them
  roles:
    - etcd
  post_tasks:
    - name: Give a member that has joined its backup timer
      ansible.builtin.include_role:
        name: etcd_backup
        tasks_from: members
        apply:
          tags: always
      when: etcd_backup_on_members | default(false) is truthy and etcd_joining
      tags: etcd_launch

    - name: Record that the cluster begins a new life
      etcd_plan:
        request: begin
      when: etcd_new and inventory_hostname == etcd_speaker
      tags: etcd_launch

    - name: Find the Patronis of an earlier cluster
      etcd_client_plan:
        request: hosts
      register: etcd_earlier_clients
      when: etcd_new and inventory_hostname == etcd_speaker
      tags: etcd_launch

    - name: Record that these Patronis have to be updated
      ansible.builtin.add_host:
        name: "{{ item }}"
        groups: etcd_rebuilt_clients
      loop: "{{ ansible_play_hosts | map('extract', hostvars) | map(attribute='etcd_earlier_clients.hosts', default=[]) | flatten }}"
      changed_when: false
      tags: etcd_launch

- name: etcd update Patroni and vip-manager after a rebuild
  hosts: etcd_rebuilt_clients
  gather_facts: true
  gather_subset: ['!all', '!min', distribution]
  become: true
  tags: etcd_launch
  vars:
    quorate_beyond_limit: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_clients
        tasks_from: pgsql

- ansible.builtin.import_playbook: etcd-verify.yml
  vars:
    etcd_verify_by_hand: true
  tags: etcd_launch

# If members are removed for good, the others and their clients have to work.
- name: etcd-verify the remaining members
  hosts: etcd
  gather_facts: false
  become: true
  tags: [never, etcd_clean, etcd_purge]
  vars:
    etcd_verify_by_hand: true
    etcd_verify_purged: "{{ etcd_here }}"
    etcd_leaves_others: "{{ etcd_removing and 'etcd_launch' not in ansible_run_tags and etcd_rest != [] }}"
  tasks:
    - name: Restart the vip-managers that have lost their watch
      ansible.builtin.include_role:
        name: etcd_bound
        tasks_from: watches
      vars:
        etcd_stopped: "{{ etcd_here }}"
      when: etcd_leaves_others and inventory_hostname == etcd_speaker and etcd_patronis != []

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: verify_all
      when: etcd_leaves_others and etcd_known.live | default(true)

    # For example, what a failed creation has left is purged host by host.
    - name: Say that the other hosts were not checked
      ansible.builtin.debug:
        msg: "No member of cluster {{ etcd_cluster }} has answered, so its state is unknown. Next: quorate status"
      when: etcd_leaves_others and not etcd_known.live | default(true)
