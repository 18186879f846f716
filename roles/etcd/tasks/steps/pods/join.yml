- name: Record that the host has a member again
  ansible.builtin.set_fact:
    etcd_leaving: false

- name: Write the log of the new member, and let its pod start
  etcd_pod:
    state: joined
    timeout: "{{ etcd_pod_timeout | default(omit) }}"
