# Checks the free space for files that a step writes beside the data of a running member.
#
#   etcd_room       size of the files in bytes
#   etcd_room_for   the step, for the message, such as `defragmenting the database`
- name: Get the free space beside the data
  etcd_host_facts:
    data: "{{ etcd_data }}"
  register: etcd_free

- name: Check that there is enough free space
  ansible.builtin.assert:
    that: lookup('quorate.etcd', 'room_refusal') == ''
    fail_msg: "{{ lookup('quorate.etcd', 'room_refusal') }}"
    quiet: true
