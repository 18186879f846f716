# The checks of prepare.yml that need nothing from the backup. Changes nothing.
- ansible.builtin.import_tasks: ../../place.yml
- ansible.builtin.import_tasks: ../../look.yml
- ansible.builtin.import_tasks: adopted.yml
  when: etcd_adopted and not (etcd_runner.has_manifest and etcd_hosts | length == 1 and not etcd_seen.process.exists)
- ansible.builtin.import_role:
    name: etcd_preflight
    tasks_from: machine
