- name: Hold the pod, and move the files on its volume aside
  etcd_pod:
    state: emptied
    timeout: "{{ etcd_pod_timeout | default(omit) }}"
