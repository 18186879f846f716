# etcd exits if it does not support a flag.
- name: Test the flags with the new release
  etcd_release_facts:
    process: "{{ etcd_process }}"
    program: "{{ etcd_program }}"
    flags: true
  register: etcd_flags

- name: Check that the new release supports the flags
  ansible.builtin.assert:
    that: etcd_flags.refusal == ''
    fail_msg: >-
      {{ inventory_hostname }}: etcd {{ etcd_version }} does not support a flag of {{ etcd_process.name }}: {{ etcd_flags.refusal }}.
      This member was not restarted. Remove the flag there, then run the same command again
    quiet: true
