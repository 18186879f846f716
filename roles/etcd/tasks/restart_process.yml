- name: Restart etcd on {{ etcd_turn }}
  etcd_service:
    state: restarted
    no_block: true
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"
