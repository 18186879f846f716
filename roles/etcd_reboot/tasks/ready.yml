- name: Wait until PostgreSQL works
  etcd_client_plan:
    request: ready
    cluster: "{{ item.name }}"
    hosts: "{{ [inventory_hostname] if etcd_waits_alone else item.patronis }}"
    alone: "{{ etcd_waits_alone }}"
    timeout: "{{ etcd_reboot_timeout }}"
  when: not etcd_waits_alone or inventory_hostname in item.patronis
  loop: "{{ etcd_turn_of.clusters }}"
  loop_control:
    label: "{{ item.name }}"
