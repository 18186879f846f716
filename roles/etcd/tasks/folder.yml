# If etcd_data were changed for an existing member, it would keep running, but would not find its data at its next start.
- name: Find the data directory of the member
  etcd_host_facts:
    data: "{{ etcd_data }}"
    configuration: "{{ etcd_top }}/etc/etcd/etcd.conf"
  register: etcd_folder
  ignore_unreachable: true
  any_errors_fatal: false   # otherwise an unreachable host would end the play for all hosts, without a message

- name: Check that etcd_data is this directory
  ansible.builtin.assert:
    that: there == ''
    fail_msg: >-
      {{ inventory_hostname }}: the member has its data in {{ there }}, but etcd_data is {{ etcd_data }}: it would not find its data at its next start.
      /etc/etcd/etcd.conf was not changed. Set `etcd_data: {{ there }}` in the inventory. To use another directory, remove the member and add it again
    quiet: true
  vars:
    there: "{{ etcd_folder.elsewhere | default('', true) }}"   # an unreachable host has no result, and fail_msg is rendered in any case
