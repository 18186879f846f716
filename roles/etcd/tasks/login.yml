# etcdctl's user for a member that joins or leaves by etcd.yml alone. The other operations leave that to the role etcd_clients.
- name: Create or delete etcdctl's user, if authentication is on
  ansible.builtin.include_role:
    name: etcd_auth
    tasks_from: member
    apply:
      tags: always
  vars:
    etcd_auth_member: "{{ etcd_me.name }}"
    etcd_leaving: "{{ etcd_removing }}"
  when:
    - etcd_auth | default(false) | bool and not etcd_keep | bool
    - etcd_next is not defined
    - etcd_known.quorum and (etcd_rest | length > 0 or not etcd_removing)
