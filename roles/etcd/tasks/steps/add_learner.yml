- name: Announce the member
  etcd_member:
    state: present
