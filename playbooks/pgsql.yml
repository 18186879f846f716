#!/usr/bin/env -S quorate play
#
#   ./pgsql.yml                      set up PostgreSQL with Patroni, and its virtual IP; needs an etcd cluster (etcd.yml)
#   ./pgsql.yml -t pg_conf           only write Patroni's configuration
#   ./pgsql.yml -t pg_vip_config     only write vip-manager's configuration
#
# The running programs use other members of etcd only after a restart: etcd-clients.yml does both, without a restart of PostgreSQL.
---
- name: pgsql
  hosts: pgsql
  gather_facts: true
  gather_subset: ['!all', '!min', distribution]   # for pg_version
  become: true
  any_errors_fatal: true
  roles:
    - patroni
    - vip_manager
  tasks:
    - ansible.builtin.import_role:
        name: patroni
        tasks_from: follow
      tags: pg_launch
