# The steps until clients have to be updated, or until none is left. With -t etcd_diff, or any other tag, they are only shown.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: converge
  vars:
    etcd_request:
      request: sync
      hosts: "{{ etcd_here }}"
      allow_destroy: "{{ etcd_sync_destroy }}"
      show: "{{ 'etcd_diff' in ansible_run_tags or 'all' not in ansible_run_tags }}"
      pause: true
