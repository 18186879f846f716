# Also makes the defaults of the role etcd known.
- ansible.builtin.import_role:  # noqa: ignore-errors
    name: etcd
    tasks_from: copier
  ignore_errors: "{{ etcd_timers_may_fail | default(false) }}"    # the timer's first run then reports it
  when: etcd_backup_on_members is truthy and ':' in (etcd_backup_copy | string).split('/')[0]

- name: Apply the backup timer of the member
  etcd_backup_timer:
  throttle: 1    # a first run saves a snapshot, which slows its member down
  register: etcd_timer_applied
  ignore_errors: "{{ etcd_timers_may_fail | default(false) }}"

- name: Warn that the member may save no snapshots
  ansible.builtin.debug:
    msg: >-
      WARNING: {{ inventory_hostname }} may save no snapshots: {{ etcd_timer_applied.msg | trim('.') }}. Once that cause is removed, run
      {{ lookup('quorate.command', 'sync') }}
  vars:
    quorate_summary: true
  when: etcd_timer_applied is failed
