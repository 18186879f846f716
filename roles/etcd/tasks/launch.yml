# Starts stopped members, then restarts, one at a time, those that run with an older configuration.
- name: Check that no second cluster is started beside a running one
  ansible.builtin.assert:
    that: etcd_setup.start_refusal == ''
    fail_msg: "{{ etcd_setup.start_refusal }}"
    quiet: true
  vars:
    quorate_advice: true

# At each start, the unit records a hash of its configuration (see etcd.service.j2). The hash does not cover the member lists:
# they change with the inventory, and a member that has data never reads them.
- name: Check whether the member runs with its current configuration
  ansible.builtin.command:
    argv: [sh, -c, "{{ fell_back if etcd_runner.is_unit else '' }}{{ unchecked if etcd_runtime in ['systemd', 'docker', 'podman', 'staticpod'] else '' }}{{ etcd_unchanged_test }}"]
  vars:    # a restart ends the rollback, and makes up for a check that is missing (restart.yml)
    record: "{{ (etcd_process.name | basename | regex_replace('[.]service$', '') ~ '.unchecked') | quote }}"
    unchecked: "[ ! -e /var/lib/quorate/{{ record }} ] && [ ! -e /run/quorate-{{ record }} ] || exec echo stale; "
    fell_back: "[ ! -e /etc/systemd/system/etcd.service.d/zz-quorate-fallback.conf ] || exec echo stale; "
  register: etcd_same
  changed_when: false
  check_mode: false
  when: etcd_do.launch.compares

- name: Record whether the member has to restart
  ansible.builtin.set_fact:
    etcd_stale: "{{ etcd_same.stdout | default('') == 'stale' }}"

# The process has these settings already, as after an edit that was taken back.
- ansible.builtin.include_tasks: write_conf.yml
  when: etcd_conf_waits | default(false) and not etcd_stale

- ansible.builtin.import_tasks: wake.yml
  when: etcd_do.launch.starts

# The first leader is elected at random. With this step, each run ends in the same state.
- name: Make the first member the leader of a new cluster
  etcd_leader:
    to: "{{ etcd_hosts | first }}"
    ca: "{{ etcd_operator.ca }}"
    cert: "{{ etcd_operator.cert }}"
    key: "{{ etcd_operator.key }}"
  changed_when: false
  failed_when: false    # the cluster works with any leader
  when: etcd_do.launch.elects and not ansible_check_mode

- name: Note what the member runs with
  etcd_fallback:
    state: noted
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"
  when: not etcd_foreign and etcd_conf_file.changed | default(true)

# From now on, the data belongs to a cluster: if it is ever lost, the member must not bootstrap another one.
- name: Set initial-cluster-state to existing
  ansible.builtin.lineinfile:
    path: "{{ etcd_top }}/etc/etcd/etcd.conf"
    regexp: '^initial-cluster-state:'
    line: 'initial-cluster-state: existing'
  when:
    - not etcd_foreign
    - "etcd_conf_file.changed | default(true) or 'initial-cluster-state: existing' not in etcd_noted"

# Even if no member has to restart: an earlier run may have been killed and have left PostgreSQL clusters paused.
- ansible.builtin.include_tasks: postgres/resume.yml
  when: etcd_do.launch.resumes_postgres and etcd_do.launch.turns == []    # otherwise the role below does that

- ansible.builtin.include_tasks: postgres/resume.yml
  vars:
    etcd_client_ready: false    # their files are updated afterwards
  when: etcd_do.launch.resumes_after_purge

- ansible.builtin.include_tasks: postgres/check.yml
  when: etcd_do.launch.turns | length > 0

- name: Plan the restarts
  etcd_plan:
    request: configure
    hosts: "{{ etcd_do.launch.turns }}"
  register: etcd_restarts
  when: inventory_hostname == etcd_speaker and etcd_do.launch.turns | length > 0
  any_errors_fatal: true

- name: Restart members that run with an older configuration, one by one
  ansible.builtin.include_tasks: restart.yml
  loop: "{{ hostvars[etcd_speaker].etcd_restarts.turns | default([]) }}"
  loop_control:
    loop_var: etcd_turn
  vars:
    etcd_writes_conf: "{{ etcd_conf_waits | default(false) }}"
