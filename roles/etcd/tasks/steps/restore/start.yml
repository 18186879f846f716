- ansible.builtin.include_role:
    name: etcd_bound
    tasks_from: stopped

# All members at once: the first of three would wait for the second forever.
- name: Start etcd
  etcd_service:
    state: started
    enabled: "{{ omit if etcd_adopted else true }}"
    no_block: true
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"

- name: Wait until the member is healthy
  etcd_health:
    members: "{{ {inventory_hostname: etcd_me} }}"
    # while its API server waits for etcd, a kubelet may need minutes to start a pod
    timeout: "{{ etcd_launch_timeout | int * (3 if etcd_runner.has_manifest else 1) }}"

- name: Set initial-cluster-state to existing
  ansible.builtin.lineinfile:
    path: /etc/etcd/etcd.conf
    regexp: '^initial-cluster-state:'
    line: 'initial-cluster-state: existing'
  when: not etcd_adopted
