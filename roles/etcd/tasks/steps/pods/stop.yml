- name: Hold the pod of the member that is not healthy
  etcd_pod:
    state: held
    timeout: "{{ etcd_pod_timeout | default(omit) }}"
  vars:
    etcd_allow_degraded: true   # the cluster loses nothing
