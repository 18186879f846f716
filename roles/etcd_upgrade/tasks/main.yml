- name: Check that a service manager runs the member
  ansible.builtin.assert:
    that: etcd_runtime | default('') != 'process'
    fail_msg: "this playbook does not support etcd_runtime process: it needs a service manager. Use hosts with systemd. Nothing was changed"
    quiet: true

- ansible.builtin.import_role:
    name: etcd
    tasks_from: converge
  vars:
    etcd_request:
      request: upgrade
      hosts: "{{ etcd_here }}"
      downgrade: "{{ etcd_downgrade }}"
    etcd_backup_before: 3600    # the snapshot is the only way back to most releases
