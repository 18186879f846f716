# Puts the hosts into the group etcd_sync_locking whose members refuse a Patroni, a vip-manager or an API server.
- name: Try the logins of the clients at each member
  etcd_plan:
    request: served
  register: etcd_served
  when:
    - groups.pgsql is defined or groups.etcd_clients is defined
    - etcd_runtime | default('') != 'statefulset' and not etcd_leaving | default(false)

- name: Record that the member gets its settings before the clients are updated
  ansible.builtin.group_by:
    key: etcd_sync_locking
  changed_when: false
  when: etcd_served.locks_out | default(false)
