- ansible.builtin.import_role:
    name: patroni
    tasks_from: found

- name: Check that the host can have the virtual IP
  ansible.builtin.assert:
    that: pg_found.vip_refusals == []
    fail_msg: "{{ inventory_hostname }}: {{ pg_found.vip_refusals | join('; and ') }}. vip-manager's files were not changed"
    quiet: true
  any_errors_fatal: true
