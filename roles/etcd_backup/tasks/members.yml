# Also makes the defaults of the role etcd known.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: copier
  when: etcd_backup_on_members is truthy and ':' in (etcd_backup_copy | string).split('/')[0]

- name: Apply the backup timer of the member
  etcd_backup_timer:
  throttle: 1    # a first run saves a snapshot, which slows its member down
