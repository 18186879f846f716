- ansible.builtin.include_role:
    name: etcd_bound
    tasks_from: stopped

# All members at once: the first of three would wait for the second forever.
- name: Start etcd
  etcd_service:
    state: started
    enabled: "{{ etcd_do.conf.enabled }}"
    no_block: true
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"

- name: Wait until the member is healthy
  etcd_health:
    members: "{{ {inventory_hostname: etcd_me} }}"
    timeout: "{{ etcd_do.run.restored_timeout }}"

- name: Set initial-cluster-state to existing
  ansible.builtin.lineinfile:
    path: /etc/etcd/etcd.conf
    regexp: '^initial-cluster-state:'
    line: 'initial-cluster-state: existing'
  when: not etcd_adopted
