- name: Move the files on the volume aside, and the new data into place
  etcd_pod:
    state: restored
    timeout: "{{ etcd_pod_timeout | default(omit) }}"
