#!/usr/bin/env -S quorate play
#
# The part of etcd.yml, etcd-restore.yml and etcd-recover.yml that turns authentication on, if the data of a cluster lacks what the
# inventory demands. roles/etcd_auth/tasks/due.yml finds these clusters. By itself, this playbook does nothing: use etcd-auth.yml.
---
- ansible.builtin.import_playbook: etcd-auth.yml
  vars:
    etcd_auth_optional: true
    etcd_auth_logins_of: etcd_auth_due_logins
    quorate_beyond_limit: false
  when: groups.etcd_auth_due is defined
