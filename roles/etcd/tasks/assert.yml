# Finds errors in the inventory, without a connection to the hosts.
- name: Check the inventory
  ansible.builtin.assert:
    that: etcd_refusal.inventory == ''
    fail_msg: "{{ etcd_refusal.inventory }}"
    quiet: true

# For typos and wrong types in any version; tasks/settings.yml checks the settings of the member's version.
- name: Check the names and types in etcd_extra_config
  etcd_settings:
    settings: "{{ etcd_extra_config }}"

- name: Warn about risks in the inventory
  ansible.builtin.debug:
    msg: "{{ etcd_warnings }}"
  vars:
    quorate_summary: true
  when: etcd_warnings != ''
