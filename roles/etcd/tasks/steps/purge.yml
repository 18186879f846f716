- vars:
    etcd_init: existing
    etcd_purges_host: true
    etcd_removing: true
    etcd_leaves_files: "{{ etcd_keep | bool }}"    # files of others may also serve another cluster, or a client
  block:
    - ansible.builtin.import_tasks: ../observe.yml
    - ansible.builtin.import_tasks: ../purge.yml
