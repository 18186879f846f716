- name: Check with the guard that the old cluster may stop
  etcd_guard:
    step: purge
    hosts: "{{ etcd_next.reachable }}"
    fenced: "{{ etcd_next.fenced }}"

- name: Remove all other members from the survivor's log, and let its pod start
  etcd_pod:
    state: alone
    timeout: "{{ etcd_pod_timeout | default(omit) }}"
    copy: "{{ etcd_next['copy'] }}"
