- name: Promote the member once it has caught up
  etcd_member:
    state: promoted
