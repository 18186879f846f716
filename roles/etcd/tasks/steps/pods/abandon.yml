- name: Check with the guard that the old cluster may stop
  etcd_guard:
    step: purge
    hosts: "{{ etcd_next.reachable }}"
    fenced: "{{ etcd_next.fenced }}"

- name: Hold the pod, and move the files on its volume aside
  etcd_pod:
    state: emptied
    timeout: "{{ etcd_pod_timeout | default(omit) }}"
