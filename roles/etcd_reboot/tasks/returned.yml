- ansible.builtin.import_tasks: ready.yml

- name: Keep no more WAL for the replica
  etcd_patroni:
    cluster: "{{ item.name }}"
    hosts: "{{ item.patronis }}"
    state: returned
  when: inventory_hostname in item.patronis
  loop: "{{ etcd_turn_of.clusters }}"
  loop_control:
    label: "{{ item.name }}"
