# Adds members: prepares the host, announces a learner, starts it, waits until it has caught up, and promotes it.
#
#   etcd_on        the hosts to add, all of which run this role. Default: each host adds itself
#   etcd_learner   true: the member stays a learner, a live copy of the data without a vote
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars:
    etcd_processes: true

- ansible.builtin.import_role:
    name: etcd
    tasks_from: converge
  vars:
    etcd_request:
      request: add
      hosts: "{{ etcd_on | default([inventory_hostname]) }}"

# With -t, only the tagged tasks of the role etcd run on the host.
- name: Run the selected tasks of the role etcd
  ansible.builtin.include_role:
    name: etcd
  vars:
    etcd_init: existing
  when: "'all' not in ansible_run_tags"
  tags: always
