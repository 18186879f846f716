# vip-manager before 2.6 never watches again once etcd has cancelled its watch, as it does after a member's stop if the history was compacted.
#
#   etcd_stopped           the hosts whose members have just stopped. Without it, only vip-managers that are older than a member restart
#   etcd_watched_cluster   the cluster, for a host that has no member
- name: Find the vip-managers that may have lost their watch
  etcd_client_plan:
    request: watches
    cluster: "{{ etcd_watched_cluster | default(omit) }}"
    hosts: "{{ etcd_stopped | default([]) }}"
  register: etcd_watches

- name: Restart vip-manager, since versions before 2.6 do not watch again after a member has stopped
  ansible.builtin.systemd_service:
    name: "{{ item.unit }}"
    state: restarted
  loop: "{{ etcd_watches.restarts | default([]) }}"
  loop_control:
    label: "{{ item.host }}"
  delegate_to: "{{ item.host }}"
  become: true
