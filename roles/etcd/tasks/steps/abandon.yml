- name: Check with the guard that the old cluster may stop
  etcd_guard:
    step: purge
    hosts: "{{ etcd_next.reachable }}"
    fenced: "{{ etcd_next.fenced }}"

- ansible.builtin.import_tasks: ../place.yml
- ansible.builtin.import_tasks: ../patience.yml
- ansible.builtin.import_tasks: ../kubernetes_stop.yml

# no member of the old cluster may start again beside the new one
- name: Stop and disable the old member
  etcd_service:
    state: stopped
    kill: true
    enabled: false
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"

- name: Move the data of the old member aside
  etcd_volume:
    action: empty
    data: "{{ etcd_data }}"
    process: "{{ etcd_process }}"
    removes: "{{ etcd_data }}/member"
