- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars:
    etcd_pods: true
    etcd_processes: true

- ansible.builtin.include_role:
    name: etcd_bound

- ansible.builtin.import_role:
    name: etcd
    tasks_from: converge
  vars:
    etcd_request:
      request: restart
      hosts: "{{ etcd_here }}"
      since: "{{ etcd_since | default('') }}"
