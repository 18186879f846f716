# Reports which data of a cluster is left, and creates a new cluster from the newest.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- ansible.builtin.import_role:
    name: etcd
    tasks_from: converge
  vars:
    etcd_request:
      request: recover
      hosts: "{{ etcd_here }}"
      confirm: "{{ etcd_recover }}"
      fenced: "{{ etcd_fenced }}"
      copy_data: "{{ etcd_recover_copy }}"
