- ansible.builtin.include_tasks: ../../postgres/stopped.yml

# With the initial corruption check, members that start together wait 7 s for each other's hash, and then compare nothing. So they
# start in turn, unless reading the database takes longer than that.
- name: Start the members in turn
  ansible.builtin.include_tasks: start_in_turn.yml
  loop: "{{ etcd_here[:-1] }}"
  loop_control:
    loop_var: etcd_starting
  when:
    - etcd_runner.is_unit and not etcd_adopted
    - etcd_corruption_checks | length > 0 and etcd_file.size < '512M' | human_to_bytes

# Without waiting: the first of three would wait for the second forever.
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

# After the next task, the file no longer shows that.
- name: Note what the member runs with
  etcd_fallback:
    state: noted
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"
  when: not etcd_adopted

- name: Set initial-cluster-state to existing
  ansible.builtin.lineinfile:
    path: /etc/etcd/etcd.conf
    regexp: '^initial-cluster-state:'
    line: 'initial-cluster-state: existing'
  when: not etcd_adopted
