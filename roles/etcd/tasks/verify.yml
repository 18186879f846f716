# Fails unless the cluster takes a write and its voters are healthy.
- name: Check that the cluster takes writes, and that its voters are healthy
  etcd_plan:
    request: verify
    by_hand: "{{ etcd_verify_by_hand | default(omit) }}"
    purged: "{{ etcd_verify_purged | default(omit) }}"
  register: etcd_verified
  when: inventory_hostname == etcd_hosts | intersect(ansible_play_hosts) | min

- name: Report the state of the cluster
  ansible.builtin.debug:
    msg: "{{ etcd_verified.state }}"
  vars:
    quorate_summary: "{{ not ansible_check_mode }}"
  when: etcd_verified is not skipped
