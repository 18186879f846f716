- ansible.builtin.import_tasks: ../observe.yml
  vars:
    etcd_init: existing

- ansible.builtin.import_tasks: ../restart.yml
  vars:
    etcd_turn: "{{ inventory_hostname }}"
    etcd_shows_changes: true
