# Starts a new member in a container or static pod that Quorate did not create. Only the flags of the join change.
- name: Check that the member may start without data
  ansible.builtin.assert:
    that: etcd_setup.start_refusal == ''
    fail_msg: "{{ etcd_setup.start_refusal }}"
    quiet: true
  vars:
    quorate_advice: true

- ansible.builtin.import_tasks: dir.yml

- name: Create the directory for the ID of the member
  ansible.builtin.command:
    argv: [mkdir, -m, "0755", /etc/etcd]
    creates: /etc/etcd

- ansible.builtin.import_tasks: joined.yml
- ansible.builtin.import_tasks: wake.yml
