# Each file of tasks that writes on a member's host begins with this check, since a tag may select it alone.
- name: Check that no other tool has set the member up
  ansible.builtin.assert:
    that: etcd_refusal.ownership == ''
    fail_msg: "{{ etcd_refusal.ownership }}"
    quiet: true
