# Checks the host. Changes nothing.
- name: Read the clock, the free space and the used ports of the host
  etcd_host_facts:
    data: "{{ etcd_data }}"
    ports: ["{{ etcd_port }}", "{{ etcd_peer_port }}"]
    user: etcd
    ca: "{{ etcd_paths.ca | first | default('/etc/etcd/ca.crt') }}"
  register: etcd_host

- name: Check the host
  ansible.builtin.assert:
    that: etcd_refusal.host == ''
    fail_msg: "{{ etcd_refusal.host }}"
    quiet: true
