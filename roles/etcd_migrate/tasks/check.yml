# The steps until clients have to be updated: then the new host has a healthy member.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- name: Check etcd_from, etcd_to and etcd_by
  ansible.builtin.assert:
    that:
      - etcd_from is defined and etcd_to is defined
      - etcd_from | default('') != etcd_to | default('')
      - etcd_from | default('') in groups['etcd'] and etcd_to | default('') in groups['etcd']
      - etcd_by | default('learner') in ['learner', 'data']
    fail_msg: >-
      name two different hosts of the inventory: -e etcd_from=HOST -e etcd_to=HOST [-e etcd_by=learner|data]. Nothing was changed
    quiet: true

- name: Check that both hosts belong to the same cluster
  ansible.builtin.assert:
    that: hostvars[etcd_from].etcd_cluster == hostvars[etcd_to].etcd_cluster
    fail_msg: "{{ etcd_from }} and {{ etcd_to }} belong to different clusters. Nothing was changed"
    quiet: true

- when: etcd_from in etcd_hosts
  block:
    - ansible.builtin.include_role:
        name: etcd_bound

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: converge
      vars:
        etcd_request:
          request: migrate
          hosts: "{{ etcd_here }}"
          from: "{{ etcd_from }}"
          to: "{{ etcd_to }}"
          by: "{{ etcd_by | default('learner') }}"
          pause: true
