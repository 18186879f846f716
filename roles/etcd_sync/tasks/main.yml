- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- ansible.builtin.import_tasks: steps.yml
