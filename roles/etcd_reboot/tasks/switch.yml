- name: Switch the primary to a replica
  etcd_patroni:
    cluster: "{{ item.name }}"
    hosts: "{{ item.patronis }}"
    state: replica
  register: etcd_switched
  loop: "{{ etcd_turn_of.clusters }}"
  loop_control:
    label: "{{ item.name }}"

# A replica that does not work may be why its host is drained.
- ansible.builtin.import_tasks: ready.yml
  when: etcd_switched is changed or etcd_drains is not defined

- name: Keep the WAL that the replica will need, and wait until it can stop without holding up commits
  etcd_patroni:
    cluster: "{{ item.name }}"
    hosts: "{{ item.patronis }}"
    state: leaving
  when: inventory_hostname in item.patronis
  loop: "{{ etcd_turn_of.clusters }}"
  loop_control:
    label: "{{ item.name }}"
