#!/usr/bin/env -S quorate play
#
#   ./etcd-stale.yml      report which clients still use a removed member: host, file and line. Changes nothing
#
# Checks etcdctl's environment, the files of Patroni, vip-manager, kube-apiserver, RKE, CoreDNS and Traefik, and those in
# etcd_client_more and etcd_stale_files. Every playbook that adds or removes a member ends with this check. -l is ignored.
---
- name: etcd-stale get the members
  hosts: etcd
  gather_facts: false
  become: true
  ignore_unreachable: true
  vars:
    quorate_locks: false
    quorate_drained: spare
    quorate_beyond_limit: true
  tasks:
    - name: Get the members of the cluster
      etcd_info:
        recent: true
      register: etcd_now
      failed_when: false

- name: etcd-stale
  hosts: etcd:pgsql:etcd_clients
  gather_facts: false
  become: true
  ignore_unreachable: true
  vars:
    quorate_locks: false
    quorate_beyond_limit: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_clients
        tasks_from: stale

    - name: Report clients that still use removed members
      ansible.builtin.debug:
        msg: "{{ [inventory_hostname] | product(etcd_stale) | map('join', ': ') | list }}"
      when: etcd_stale != []
