- vars:
    etcd_init: existing
    etcd_purges_host: true
    etcd_removing: false
  block:
    - ansible.builtin.import_tasks: ../observe.yml
    - ansible.builtin.import_tasks: ../purge.yml
