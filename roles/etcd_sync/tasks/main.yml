- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars:
    etcd_pods: true
    etcd_processes: true

- name: Check the address of the only node of kubeadm
  ansible.builtin.include_role:
    name: etcd_kubeadm
    tasks_from: same_address
  when: etcd_runner.has_manifest and etcd_hosts | length == 1

- ansible.builtin.import_tasks: steps.yml
