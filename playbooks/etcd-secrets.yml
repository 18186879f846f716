#!/usr/bin/env -S quorate play
#
#   ./etcd-secrets.yml      list the keys and passwords that the hosts use and this copy of the project lacks; changes nothing
#
# Git ignores files/pki and files/secrets, so a new clone has neither. The project's README.md shows how to keep them in a vault.
---
- name: etcd-secrets
  hosts: etcd:pgsql
  gather_facts: false
  become: true
  ignore_unreachable: true
  vars:
    quorate_locks: false
    quorate_beyond_limit: true
  tasks:
    - name: Check that the controller has the keys and passwords that are in use
      etcd_client_plan:
        request: secrets
      run_once: true
      any_errors_fatal: true
