- name: Stop the member that is not healthy
  etcd_service:
    state: stopped
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"
  vars:
    etcd_allow_degraded: true   # the cluster loses nothing
