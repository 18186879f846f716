- name: Check that the host is a pod, and that -l names it
  ansible.builtin.assert:
    that: etcd_runtime == 'statefulset' and (ansible_limit is defined or ansible_play_hosts_all | length == 1)
    fail_msg: >-
      {{ 'name the pod with -l HOST' if etcd_runtime == 'statefulset'
         else inventory_hostname ~ ' is not a pod of a StatefulSet: use quorate replace instead' }}. Nothing was changed
    quiet: true
  vars:
    etcd_runtime: "{{ hostvars[inventory_hostname].etcd_runtime | default('systemd') }}"

- ansible.builtin.import_role:
    name: etcd_replace
    tasks_from: check

- ansible.builtin.import_role:
    name: etcd_replace
