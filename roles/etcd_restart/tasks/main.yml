- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars:
    etcd_pods: "{{ etcd_since is not defined }}"    # the start time of etcd in a pod is unknown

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
