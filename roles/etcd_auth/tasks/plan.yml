# Asks the planner (crates/etcd/planner/src/clients/auth.rs), and includes the file of each step. No file in steps/ has a condition about the cluster.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- name: Plan the steps for authentication
  etcd_client_plan:
    request: "{{ etcd_auth_request }}"
    hosts: "{{ etcd_here }}"
  register: etcd_auth_planned
  when: inventory_hostname == etcd_speaker

- name: Report the clients that need a login
  ansible.builtin.debug:
    msg: "{{ etcd_auth_planned.warnings_of_clients }}"
  vars:
    quorate_summary: true
  when: etcd_auth_planned.warnings_of_clients | default([]) != []

- name: Carry out the steps for authentication
  ansible.builtin.include_tasks:
    file: "steps/{{ etcd_auth_step.name }}.yml"
    apply:
      when: inventory_hostname in etcd_auth_step.hosts
  loop: "{{ etcd_auth_plan.steps }}"
  loop_control:
    loop_var: etcd_auth_step
    label: "{{ etcd_auth_step.name }}"
