- name: Let the pod start, and wait until its member serves
  etcd_pod:
    state: started
    timeout: "{{ etcd_pod_timeout | default(omit) }}"
