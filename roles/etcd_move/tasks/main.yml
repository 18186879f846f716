# Makes the members listen at their old URLs and at those in the inventory. The rules are in crates/etcd/planner/src/urls.rs.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- ansible.builtin.import_role:
    name: etcd
    tasks_from: look
  vars:
    etcd_init: existing

- ansible.builtin.import_role:
    name: etcd
    tasks_from: owner

- name: Get the addresses of the host
  etcd_host_facts:
    peers: "{{ etcd_move_others | map('extract', etcd_members, 'address') | list }}"
  register: etcd_move_addresses

- name: Find the Patronis that pgsql.yml did not set up
  etcd_client_plan:
    request: hosts
  register: etcd_move_clients
  when: inventory_hostname == etcd_speaker and groups['etcd_clients'] is defined

- name: Compare the URLs of the member with the inventory
  etcd_plan:
    request: move
    given: "{{ etcd_move_input }}"
  register: etcd_move_plan

- name: Record the present URLs of the member
  ansible.builtin.set_fact:
    etcd_at: "{{ {'endpoint': etcd_move_old.endpoint, 'peer': etcd_move_old.peer} }}"
    etcd_move_kept: "{{ etcd_me.endpoint == etcd_move_old.endpoint }}"

# An earlier run may have been interrupted.
- name: Check whether the member already answers at its new URL
  etcd_health:
    members: "{{ {inventory_hostname: etcd_me} }}"
    expect: learner
    timeout: 3
    ca: "{{ etcd_operator.ca }}"
    cert: "{{ etcd_operator.cert }}"
    key: "{{ etcd_operator.key }}"
  register: etcd_move_serves
  delegate_to: localhost
  become: false
  failed_when: false
  when: etcd_move_plan.may_be_open

- name: Record that the member answers at its new URL
  ansible.builtin.set_fact:
    etcd_at: "{{ {'endpoint': etcd_me.endpoint, 'peer': etcd_move_old.peer} }}"
  when: etcd_move_serves.members is defined

- name: Report that the cluster already has the new URLs
  ansible.builtin.debug:
    msg: "cluster {{ etcd_cluster }} already has the URLs in the inventory"
  vars:
    quorate_summary: true
  when: inventory_hostname == etcd_speaker and not etcd_move_any

- name: Check that a company's CA has signed what other Patronis need
  ansible.builtin.include_role:
    name: etcd_clients
    tasks_from: signed
  vars:
    etcd_client_needs_tls: true
  when: etcd_move_any and etcd_tls | bool and pki_ca_file | default('') != ''

- ansible.builtin.import_tasks: begin.yml
  when: etcd_move_any
