- ansible.builtin.import_tasks: ../../restore/guard.yml

- name: Hold the pod
  etcd_pod:
    state: held
    timeout: "{{ etcd_pod_timeout | default(omit) }}"
