# etcdctl's user on the host of the member `etcd_auth_member`: the common name of its certificate.
- name: Create or delete the user of etcdctl
  etcd_user:
    name: "{{ item }}"
    state: "{{ users.state }}"
    roles: [root]
    append: true
  loop: "{{ users.names }}"
  vars:
    users: "{{ lookup('quorate.etcd', 'etcdctl_users') }}"
