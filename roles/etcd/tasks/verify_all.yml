# Fails unless the cluster and its clients work.
#
#   etcd_verify_by_hand   true: members are changed with etcdctl, so the steps that are still to come are named
#   etcd_verify_purged    hosts whose members this run has purged
- ansible.builtin.import_tasks: verify.yml

- name: Check that the clients work
  etcd_client_plan:
    request: verify
    applied: "{{ etcd_verify_applied | default(false) }}"
    by_hand: "{{ etcd_verify_by_hand | default(omit) }}"
    timeout: "{{ etcd_client_timeout | default(60) }}"
    required: "{{ etcd_client_ready | default(true) }}"
  vars:
    quorate_summary: true
  when: etcd_verified is not skipped
