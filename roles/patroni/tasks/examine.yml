# Sets pg_found: what only the host can tell, and the mistakes of the inventory. Nothing is changed.
- name: Examine the hosts of the cluster
  etcd_patroni:
    state: examined
    hosts: "{{ pg_hosts }}"
    "on": ["{{ inventory_hostname }}"]
  register: pg_found

- name: Check that no other tool has set up Patroni or vip-manager
  ansible.builtin.assert:
    that: pg_found.owner_refusal == ''
    fail_msg: "{{ inventory_hostname }}: {{ pg_found.owner_refusal }}"
    quiet: true
