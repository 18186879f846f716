- vars:
    etcd_init: existing
    etcd_purges_host: true
    etcd_removing: true
  block:
    - ansible.builtin.import_tasks: ../observe.yml
    - ansible.builtin.import_tasks: ../purge.yml
