# New pods that know only each other have formed it. The planner has checked that their data may be moved aside.
- name: Hold the pod of the separate cluster
  etcd_pod:
    state: held
    timeout: "{{ etcd_pod_timeout | default(omit) }}"
    separate: true
